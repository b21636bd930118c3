//! Defines the syntax tree of a CQL statement. The names of keyspaces, tables and columns in the tree are not resolved
//! yet.
//!
//! Unquoted names are converted to lower case. Quoted names are kept as written, without their quotes.

mod access;

pub(crate) use self::access::{AccessStatement, Granted, Password, ResourceExpr, RoleOption};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Statement {
    CreateKeyspace {
        name: String,
        if_not_exists: bool,
        properties: Vec<(String, Property)>,
    },
    AlterKeyspace {
        name: String,
        if_exists: bool,
        properties: Vec<(String, Property)>,
    },
    DropKeyspace {
        name: String,
        if_exists: bool,
    },
    CreateTable(Box<CreateTable>),
    AlterTable {
        table: TableName,
        if_exists: bool,
        alteration: TableAlteration,
    },
    DropTable {
        table: TableName,
        if_exists: bool,
    },
    /// A CREATE TYPE statement. `name` can include the keyspace of the type.
    CreateType {
        name: TableName,
        if_not_exists: bool,
        fields: Vec<(String, TypeExpr)>,
    },
    AlterType {
        name: TableName,
        if_exists: bool,
        alteration: TypeAlteration,
    },
    DropType {
        name: TableName,
        if_exists: bool,
    },
    CreateIndex(Box<CreateIndex>),
    /// A DROP INDEX statement. `name` can include the keyspace of the index.
    DropIndex {
        name: TableName,
        if_exists: bool,
    },
    Truncate(TableName),
    Use(String),
    Describe(Describe),
    Insert(Box<Insert>),
    InsertJson(Box<InsertJson>),
    Update(Box<Update>),
    Delete(Box<Delete>),
    Batch(Box<Batch>),
    Select(Box<Select>),
    Access(AccessStatement),
}

/// The name of a table: `[keyspace.]table`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TableName {
    pub(crate) keyspace: Option<String>,
    pub(crate) name: String,
}

/// The value of a property in `WITH name = value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Property {
    Text(String),
    Map(Vec<(String, String)>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CreateTable {
    pub(crate) table: TableName,
    pub(crate) if_not_exists: bool,
    pub(crate) columns: Vec<ColumnDef>,
    /// Partition key columns and clustering columns of each PRIMARY KEY clause. A valid statement has exactly one such
    /// clause.
    pub(crate) primary_keys: Vec<(Vec<String>, Vec<String>)>,
    pub(crate) properties: Vec<(String, Property)>,
    /// Columns of CLUSTERING ORDER BY, each with a flag that is true for descending order.
    pub(crate) clustering_order: Vec<(String, bool)>,
    pub(crate) compact_storage: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TableAlteration {
    /// `ADD [IF NOT EXISTS] column type [STATIC], ...`.
    Add { if_not_exists: bool, columns: Vec<ColumnDef> },
    /// `DROP [IF EXISTS] column, ... [USING TIMESTAMP t]`.
    Drop { if_exists: bool, columns: Vec<String>, timestamp: Option<i64> },
    /// `RENAME [IF EXISTS] old TO new AND ...`.
    Rename { if_exists: bool, columns: Vec<(String, String)> },
    /// `WITH option = value AND ...`.
    With(Vec<(String, Property)>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TypeAlteration {
    /// `ADD [IF NOT EXISTS] field type`.
    Add { if_not_exists: bool, field: String, ty: TypeExpr },
    /// `RENAME [IF EXISTS] old TO new AND ...`.
    Rename { if_exists: bool, fields: Vec<(String, String)> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CreateIndex {
    pub(crate) name: Option<String>,
    pub(crate) if_not_exists: bool,
    pub(crate) table: TableName,
    /// Targets of the index. Only a statement with exactly one target is valid.
    pub(crate) targets: Vec<IndexedColumn>,
    /// True for `CREATE CUSTOM INDEX`.
    pub(crate) is_custom: bool,
    /// Name of the index implementation, as in `USING 'sai'`.
    pub(crate) using: Option<String>,
    pub(crate) properties: Vec<(String, Property)>,
}

/// The target of an index: `column` or, for example, `keys(column)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IndexedColumn {
    pub(crate) target: IndexTarget,
    pub(crate) column: String,
}

/// The part of a column's values by which an index finds rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IndexTarget {
    /// The value of a column that is not a collection.
    Value,
    /// Each key of a map.
    Keys,
    /// Each value of a map, or each element of a list or set.
    Values,
    /// Each key of a map together with its value.
    Entries,
    /// The whole value of a frozen collection.
    Full,
}

/// A DESCRIBE statement, which shows the schema or facts about the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Describe {
    pub(crate) target: DescribeTarget,
    /// True for `DESCRIBE ... WITH INTERNALS`.
    pub(crate) with_internals: bool,
}

/// The subject of a DESCRIBE statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DescribeTarget {
    /// `CLUSTER`.
    Cluster,
    /// `[FULL] SCHEMA`. The full schema includes the system keyspaces.
    Schema { full: bool },
    /// `KEYSPACES`.
    Keyspaces,
    /// `[ONLY] KEYSPACE [name]`.
    Keyspace { name: Option<String>, only: bool },
    /// The names of all elements of one kind, as in `TABLES`.
    All(ElementKind),
    /// One element, as in `TABLE name`.
    One(ElementKind, TableName),
    /// The keyspace, table or index with this name, as in `DESCRIBE name`.
    Any(TableName),
}

/// The kind of an element that a keyspace can contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ElementKind {
    Table,
    Type,
    Function,
    Aggregate,
    Index,
    View,
}

/// A BATCH statement: several writes that are executed together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Batch {
    pub(crate) kind: BatchKind,
    pub(crate) using: Using,
    /// INSERT, UPDATE and DELETE statements.
    pub(crate) statements: Vec<Statement>,
}

/// The kind of a batch. A logged batch is atomic across partitions. In Holdfast, an unlogged batch is atomic too if the
/// same nodes store its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BatchKind {
    Logged,
    Unlogged,
    Counter,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ColumnDef {
    pub(crate) name: String,
    pub(crate) ty: TypeExpr,
    pub(crate) is_static: bool,
}

/// A data type as written in the statement, not resolved yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TypeExpr {
    Named { keyspace: Option<String>, name: String, quoted: bool },
    Generic { name: String, args: Vec<TypeExpr> },
    Vector { element: Box<TypeExpr>, len: u32 },
    Custom(String),
}

/// The USING clause: `USING TIMESTAMP t AND TTL s`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Using {
    pub(crate) timestamp: Option<Term>,
    pub(crate) ttl: Option<Term>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Insert {
    pub(crate) table: TableName,
    pub(crate) columns: Vec<String>,
    pub(crate) values: Vec<Term>,
    pub(crate) if_not_exists: bool,
    pub(crate) using: Using,
}

/// An INSERT whose values are in a JSON object: `INSERT INTO table JSON '{"column": value, ...}'`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InsertJson {
    pub(crate) table: TableName,
    pub(crate) json: JsonSource,
    /// True for `DEFAULT UNSET`: columns that the object does not contain keep their values. Otherwise their values are
    /// deleted.
    pub(crate) default_unset: bool,
    pub(crate) if_not_exists: bool,
    pub(crate) using: Using,
}

/// The source of the JSON in an [`InsertJson`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JsonSource {
    Text(String),
    Marker(Marker),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Update {
    pub(crate) table: TableName,
    pub(crate) using: Using,
    pub(crate) assignments: Vec<Assignment>,
    pub(crate) relations: Vec<Relation>,
    pub(crate) condition: Condition,
}

/// One assignment in the SET clause of an UPDATE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Assignment {
    pub(crate) column: String,
    pub(crate) access: ColumnAccess,
    pub(crate) change: AssignmentChange,
}

/// The part of a column's value that an assignment, a deletion or a condition refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ColumnAccess {
    Whole,
    /// One element of a collection: `c[term]`.
    Element(Box<Term>),
    /// One field of a user-defined type: `c.field`.
    Field(String),
}

/// The change that an assignment in an UPDATE makes to a column `c`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AssignmentChange {
    /// `c = term`.
    Set(Term),
    /// `c = c + term` and `c += term`.
    Append(Term),
    /// `c = term + c`.
    Prepend(Term),
    /// `c = c - term` and `c -= term`.
    Remove(Term),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Delete {
    pub(crate) table: TableName,
    /// Columns to delete. If empty, whole rows are deleted.
    pub(crate) targets: Vec<ColumnTarget>,
    pub(crate) timestamp: Option<Term>,
    pub(crate) relations: Vec<Relation>,
    pub(crate) condition: Condition,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ColumnTarget {
    pub(crate) column: String,
    pub(crate) access: ColumnAccess,
}

/// The IF clause of a conditional write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    None,
    Exists,
    Columns(Vec<(ColumnTarget, Operator, ConditionValue)>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConditionValue {
    One(Term),
    /// `IN (a, b)`.
    List(Vec<Term>),
    /// `IN ?`.
    Marker(Marker),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Select {
    pub(crate) table: TableName,
    /// True for `SELECT JSON`, which returns each row as a JSON object.
    pub(crate) json: bool,
    pub(crate) distinct: bool,
    /// Selectors with their optional aliases. `None` means `SELECT *`.
    pub(crate) selectors: Option<Vec<(Selector, Option<String>)>>,
    pub(crate) relations: Vec<Relation>,
    pub(crate) group_by: Vec<Selector>,
    /// Columns of ORDER BY, each with a flag that is true for descending order.
    pub(crate) order_by: Vec<(String, bool)>,
    /// The column and the vector of `ORDER BY … ANN OF`.
    pub(crate) nearest: Option<(String, Term)>,
    pub(crate) per_partition_limit: Option<Term>,
    pub(crate) limit: Option<Term>,
    pub(crate) allow_filtering: bool,
}

/// One item of a SELECT clause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    Column(String),
    /// One element of a collection: `c[term]`.
    Element(Box<Selector>, Term),
    /// The elements of a set or map between two keys: `c[a..b]`. Both bounds are optional and inclusive.
    Slice(Box<Selector>, Option<Term>, Option<Term>),
    /// One field of a user-defined type: `c.field`.
    Field(Box<Selector>, String),
    /// A constant, null or a bind marker.
    Literal(Term),
    /// `[a, b]`: a list or a vector.
    List(Vec<Selector>),
    /// `{a, b}`. `{}` can also be an empty map.
    Set(Vec<Selector>),
    /// `{a: b}`: a map, or a value of a user-defined type, whose fields are the keys.
    Map(Vec<(Selector, Selector)>),
    /// `(a, b)`. A single selector in parentheses is a tuple only if a tuple is expected in its place. Otherwise the
    /// parentheses are only part of the name of the result column.
    Tuple(Vec<Selector>),
    /// A selector with a type hint: `(type) a`.
    TypeHint {
        ty: TypeExpr,
        selector: Box<Selector>,
    },
    /// `writetime(c)`. The argument is a column, or an element, slice or field of a column.
    Writetime(Box<Selector>),
    /// `maxwritetime(c)`, with the same arguments as `writetime`.
    MaxWritetime(Box<Selector>),
    /// `ttl(c)`, with the same arguments as `writetime`.
    Ttl(Box<Selector>),
    /// `count(*)` or `count(1)`.
    CountRows,
    /// `CAST(a AS type)`.
    Cast(Box<Selector>, TypeExpr),
    /// A function call, or an arithmetic operator: see [`Arithmetic::function_name`].
    Call {
        name: String,
        args: Vec<Selector>,
    },
}

/// An arithmetic operator with two operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
}

/// An operator in a WHERE or IF clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    Eq,
    Ne,
    Lt,
    Le,
    Gt,
    Ge,
    In,
    Contains,
    ContainsKey,
    Like,
    IsNotNull,
}

/// One relation of a WHERE clause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    Column {
        column: String,
        access: ColumnAccess,
        operator: Operator,
        value: RelationValue,
    },
    /// `(a, b) > (1, 2)`.
    Tuple {
        columns: Vec<String>,
        operator: Operator,
        value: RelationValue,
    },
    /// `token(a, b) > 5`.
    Token {
        columns: Vec<String>,
        operator: Operator,
        value: Term,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RelationValue {
    One(Term),
    /// `IN (a, b)`.
    List(Vec<Term>),
    /// `IN ?`.
    Marker(Marker),
    /// No value, for `IS NOT NULL`.
    None,
}

/// A bind marker: `?` or `:name`. `index` is its position among the markers of the statement, from 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    pub(crate) index: usize,
    pub(crate) name: Option<String>,
}

/// A term, which is an expression for a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Term {
    Null,
    Literal(Literal),
    Marker(Marker),
    List(Vec<Term>),
    Set(Vec<Term>),
    Map(Vec<(Term, Term)>),
    Tuple(Vec<Term>),
    Udt(Vec<(String, Term)>),
    /// A function call, or an arithmetic operator: see [`Arithmetic::function_name`].
    Call {
        name: String,
        args: Vec<Term>,
    },
    /// A term with a type hint: `(type) term`.
    TypeHint {
        ty: TypeExpr,
        term: Box<Term>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Literal {
    pub(crate) kind: LiteralKind,
    /// Text of the literal, without quotes.
    pub(crate) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LiteralKind {
    String,
    Integer,
    Uuid,
    Float,
    Boolean,
    Hex,
    Duration,
}

impl LiteralKind {
    /// Returns the name that Cassandra uses for this kind of literal in error messages.
    pub(crate) fn name(self) -> &'static str {
        match self {
            LiteralKind::String => "STRING",
            LiteralKind::Integer => "INTEGER",
            LiteralKind::Uuid => "UUID",
            LiteralKind::Float => "FLOAT",
            LiteralKind::Boolean => "BOOLEAN",
            LiteralKind::Hex => "HEX",
            LiteralKind::Duration => "DURATION",
        }
    }
}

/// Name of the function that stands for a minus sign before a value.
pub(crate) const NEGATION: &str = "_negate";

impl Arithmetic {
    pub(crate) const ALL: [Arithmetic; 5] =
        [Arithmetic::Add, Arithmetic::Subtract, Arithmetic::Multiply, Arithmetic::Divide, Arithmetic::Modulo];

    /// Returns the text of the operator in CQL.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Arithmetic::Add => "+",
            Arithmetic::Subtract => "-",
            Arithmetic::Multiply => "*",
            Arithmetic::Divide => "/",
            Arithmetic::Modulo => "%",
        }
    }

    /// Returns the name of the function that stands for the operator. As in Cassandra, `a + b` is parsed as a call of
    /// the function `_add`, and error messages show this name.
    pub(crate) fn function_name(self) -> &'static str {
        match self {
            Arithmetic::Add => "_add",
            Arithmetic::Subtract => "_substract",
            Arithmetic::Multiply => "_multiply",
            Arithmetic::Divide => "_divide",
            Arithmetic::Modulo => "_modulo",
        }
    }

    /// Returns the operator for a function name such as `_add`. Returns `None` for the names of other functions.
    pub(crate) fn named(function: &str) -> Option<Arithmetic> {
        Arithmetic::ALL.into_iter().find(|operator| operator.function_name() == function)
    }
}

impl IndexTarget {
    /// Returns the keyword before the column in CQL, such as `keys` in `keys(column)`. The text is empty for
    /// [`IndexTarget::Value`].
    pub(crate) fn name(self) -> &'static str {
        match self {
            IndexTarget::Value => "",
            IndexTarget::Keys => "keys",
            IndexTarget::Values => "values",
            IndexTarget::Entries => "entries",
            IndexTarget::Full => "full",
        }
    }
}

impl Operator {
    pub(crate) fn text(self) -> &'static str {
        match self {
            Operator::Eq => "=",
            Operator::Ne => "!=",
            Operator::Lt => "<",
            Operator::Le => "<=",
            Operator::Gt => ">",
            Operator::Ge => ">=",
            Operator::In => "IN",
            Operator::Contains => "CONTAINS",
            Operator::ContainsKey => "CONTAINS KEY",
            Operator::Like => "LIKE",
            Operator::IsNotNull => "IS NOT NULL",
        }
    }

    /// Returns true for the operators that bound a range: `<`, `<=`, `>` and `>=`.
    pub(crate) fn is_range(self) -> bool {
        matches!(self, Operator::Lt | Operator::Le | Operator::Gt | Operator::Ge)
    }
}
