//! Expressions, queries and the statements that change rows. They contain each other.

use super::{googlesql::GoogleSqlExpr, statement::Statement};

/// Names a table, an index, a sequence or a function. The parser checks and removes a leading database name.
#[derive(Clone, Debug, PartialEq)]
pub struct QualifiedName {
    pub schema: Option<String>,
    pub name: String,
    /// `true` after `ONLY`, which leaves out the partitions of a table.
    pub is_only: bool,
    pub position: usize,
}

impl QualifiedName {
    pub fn new(schema: Option<String>, name: String, position: usize) -> Self {
        Self { schema, name, is_only: false, position }
    }
}

/// Names a type.
#[derive(Clone, Debug, PartialEq)]
pub struct TypeName {
    /// Is spelled as in `pg_type.typname`, or is `smallserial`, `serial` or `bigserial`. The qualifier
    /// `pg_catalog` is dropped, and any other stays in front with its dot. The type may not exist.
    pub name: String,
    pub modifiers: Vec<i64>,
    pub is_array: bool,
    pub position: usize,
}

/// An expression. Parentheses get no node of their own.
#[derive(Clone, Debug, PartialEq)]
pub struct Expr {
    pub kind: ExprKind,
    /// Points at the operator if there is one, else at the start. Note that `==` compares positions too.
    pub position: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ExprKind {
    Literal(Literal),
    /// `$n`, from 1 to 65535.
    Parameter(usize),
    /// `column`, `table.column` or `schema.table.column`.
    Column(Vec<String>),
    /// `*`, `table.*` or `schema.table.*`, with the names before the star.
    Star(Vec<String>),
    /// `DEFAULT`. The parser accepts it in any expression, as PostgreSQL's does.
    Default,
    /// A prefix or binary operator, comparisons included. `!=` is spelled `<>`.
    Operator {
        symbol: String,
        left: Option<Box<Expr>>,
        right: Box<Expr>,
    },
    /// Many binary operators in a row, such as `a || b || c`, which apply from the left. None is a comparison.
    Chain {
        first: Box<Expr>,
        links: Vec<ChainLink>,
    },
    And(Vec<Expr>),
    Or(Vec<Expr>),
    Not(Box<Expr>),
    /// An operation whose symbol is written as `OPERATOR(pg_catalog.symbol)`, which rules out the operators of extensions.
    BuiltIn(Box<Expr>),
    Is {
        operand: Box<Expr>,
        test: IsTest,
        is_negated: bool,
    },
    /// `IS [NOT] DISTINCT FROM`.
    IsDistinct {
        left: Box<Expr>,
        right: Box<Expr>,
        is_negated: bool,
    },
    Between {
        operand: Box<Expr>,
        low: Box<Expr>,
        high: Box<Expr>,
        is_negated: bool,
        is_symmetric: bool,
    },
    InList {
        operand: Box<Expr>,
        list: Vec<Expr>,
        is_negated: bool,
    },
    /// `left symbol ANY|ALL (array)`.
    QuantifiedArray {
        left: Box<Expr>,
        symbol: String,
        quantifier: Quantifier,
        array: Box<Expr>,
    },
    /// `left symbol ANY|ALL (query)`. `IN (query)` is `= ANY`, and `NOT IN` is `Not` around that.
    QuantifiedQuery {
        left: Box<Expr>,
        symbol: String,
        quantifier: Quantifier,
        query: Box<Query>,
    },
    Exists(Box<Query>),
    /// A subquery that yields one value.
    Subquery(Box<Query>),
    /// `ARRAY(query)`.
    ArrayQuery(Box<Query>),
    /// `ARRAY[a, b]`. The inner brackets of `ARRAY[[a], [b]]` are arrays too.
    Array(Vec<Expr>),
    /// `ROW(a, b)` or `(a, b)`.
    Row(Vec<Expr>),
    /// `CASE`, whose branches are pairs of `WHEN` and `THEN`.
    Case {
        operand: Option<Box<Expr>>,
        branches: Vec<(Expr, Expr)>,
        otherwise: Option<Box<Expr>>,
    },
    /// `CAST(x AS t)`, `x::t` or `t 'text'`.
    Cast {
        operand: Box<Expr>,
        type_name: Box<TypeName>,
    },
    /// `operand COLLATE name`.
    Collate {
        operand: Box<Expr>,
        name: String,
    },
    /// `array[1][2:3]`, with one subscript for each pair of brackets.
    Subscript {
        array: Box<Expr>,
        subscripts: Vec<Subscript>,
    },
    /// `(row).name`, or `(row).*` without a name.
    Field {
        row: Box<Expr>,
        name: Option<String>,
    },
    /// A call. `COALESCE`, `NULLIF`, `GREATEST`, `LEAST` and special forms such as `EXTRACT` are calls too.
    Call(Box<CallExpr>),
    /// An entry of `GROUP BY` that stands for several grouping sets. A `Row` among the items is one set, or one unit of it.
    GroupingSets {
        kind: GroupingKind,
        items: Vec<Expr>,
    },
    GoogleSql(Box<GoogleSqlExpr>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Subscript {
    Index(Expr),
    /// `lower:upper`, of which each may be left out.
    Slice([Option<Expr>; 2]),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    Null,
    Bool(bool),
    /// Digits with an optional minus. The value may exceed 64 bits.
    Integer(String),
    /// A number with a point or an exponent, and an optional minus.
    Decimal(String),
    String(String),
    /// A bit string: `b` and binary digits, or `x` and hexadecimal ones.
    Bits(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupingKind {
    Rollup,
    Cube,
    /// `GROUPING SETS`.
    Listed,
    /// The whole list after `GROUP BY DISTINCT`.
    Distinct,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsTest {
    Null,
    True,
    False,
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantifier {
    Any,
    All,
}

/// Calls a function, an aggregate or a window function.
#[derive(Clone, Debug, PartialEq)]
pub struct CallExpr {
    pub name: QualifiedName,
    pub arguments: Vec<Expr>,
    /// The names of the last arguments, if these have the form `name => value`.
    pub argument_names: Vec<String>,
    /// `true` if `VARIADIC` stands before the last argument.
    pub is_variadic: bool,
    /// Marks `name(*)`, which has no arguments.
    pub is_star: bool,
    pub is_distinct: bool,
    pub order_by: Vec<OrderItem>,
    /// `true` if `order_by` stands in `WITHIN GROUP`. Its keys are then arguments too.
    pub is_within_group: bool,
    /// `true` if the first item of `order_by` stands for `HAVING MIN` or `HAVING MAX` of GoogleSQL.
    pub has_having: bool,
    pub filter: Option<Expr>,
    pub over: Option<WindowSpec>,
}

/// The content of `OVER (..)`, or of a window that has a name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WindowSpec {
    /// The named window that this one extends.
    pub base: Option<String>,
    /// Marks `OVER name`, which also takes the frame of that window.
    pub is_reference: bool,
    pub partition_by: Vec<Expr>,
    pub order_by: Vec<OrderItem>,
    pub frame: Option<Box<FrameClause>>,
}

/// Says which rows of its partition a window function sees for the current row.
#[derive(Clone, Debug, PartialEq)]
pub struct FrameClause {
    pub shape: FrameShape,
    /// The offsets of the start and of the end.
    pub offsets: [Option<Expr>; 2],
}

/// A frame without the values of its offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameShape {
    pub unit: FrameUnit,
    /// The start and the end.
    pub edges: [FrameEdge; 2],
    pub exclusion: Option<FrameExclusion>,
}

impl Default for FrameShape {
    fn default() -> Self {
        Self {
            unit: FrameUnit::Range,
            edges: [FrameEdge::UnboundedPreceding, FrameEdge::CurrentRow],
            exclusion: None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    Rows,
    Range,
    Groups,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FrameEdge {
    UnboundedPreceding,
    Preceding,
    CurrentRow,
    Following,
    UnboundedFollowing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameExclusion {
    CurrentRow,
    Group,
    Ties,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OrderItem {
    pub expr: Expr,
    pub is_descending: bool,
    /// Has the default filled in, which equals `is_descending`.
    pub nulls_first: bool,
}

/// A query with the clauses that apply to its whole result.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub with: Option<WithClause>,
    pub body: QueryBody,
    pub order_by: Vec<OrderItem>,
    /// `LIMIT ALL` is the literal NULL.
    pub limit: Option<Expr>,
    /// `true` after `FETCH .. WITH TIES`.
    pub has_ties: bool,
    pub offset: Option<Expr>,
    pub locking: Vec<LockingClause>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum QueryBody {
    /// Also stands for `TABLE t`, as `SELECT * FROM t`.
    Select(Box<Select>),
    /// Has at least one row. The rows may differ in length.
    Values(Vec<Vec<Expr>>),
    /// A chain of set operations, which apply from left to right. `rest` is empty only if `first` has clauses of its own.
    SetOperations { first: Box<Query>, rest: Vec<SetOperation> },
    /// An `INSERT`, an `UPDATE` or a `DELETE` inside `WITH`.
    Change(Box<Statement>),
}

/// Combines the rows so far with those of `right`.
#[derive(Clone, Debug, PartialEq)]
pub struct SetOperation {
    pub operator: SetOperator,
    pub is_all: bool,
    pub right: Box<Query>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}

#[derive(Clone, Debug, PartialEq)]
pub struct WithClause {
    pub is_recursive: bool,
    pub tables: Vec<CommonTable>,
}

/// One named query of a `WITH` clause.
#[derive(Clone, Debug, PartialEq)]
pub struct CommonTable {
    pub name: String,
    pub columns: Vec<String>,
    pub query: Box<Query>,
    /// `true` after `AS MATERIALIZED`, which forbids merging the query with its reader.
    pub is_materialized: bool,
    pub position: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Select {
    pub distinct: Distinct,
    /// May be empty.
    pub items: Vec<SelectItem>,
    /// A misplaced `INTO`. The parser turns a statement with a valid one into `CREATE TABLE AS`.
    pub into: Option<QualifiedName>,
    /// Each entry after the first counts as a join towards `MAX_DEPTH`.
    pub from: Vec<FromItem>,
    /// The `WHERE` clause.
    pub filter: Option<Expr>,
    pub group_by: Vec<Expr>,
    pub having: Option<Expr>,
    /// The windows of the `WINDOW` clause, with their names.
    pub windows: Vec<(String, WindowSpec)>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Distinct {
    No,
    Rows,
    On(Vec<Expr>),
}

/// One entry of a select list or of `RETURNING`.
#[derive(Clone, Debug, PartialEq)]
pub struct SelectItem {
    pub expr: Expr,
    pub alias: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum FromItem {
    Table {
        name: QualifiedName,
        alias: Option<TableAlias>,
        /// The name in GoogleSQL's hint `FORCE_INDEX`.
        forced_index: Option<Box<str>>,
    },
    Subquery {
        query: Box<Query>,
        alias: TableAlias,
        is_lateral: bool,
    },
    /// A function, which is always lateral.
    Function {
        call: Box<CallExpr>,
        alias: Option<TableAlias>,
        with_ordinality: bool,
    },
    Join(Box<Join>),
}

impl FromItem {
    /// Returns a position that no other item has. A join has that of its first item.
    pub fn position(&self) -> usize {
        match self {
            FromItem::Table { name, .. } => name.position,
            FromItem::Subquery { alias, .. } => alias.position,
            FromItem::Function { call, .. } => call.name.position,
            FromItem::Join(join) => join.left.position(),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct TableAlias {
    pub name: String,
    pub columns: Vec<String>,
    /// The type of each column, after a function that returns `record`.
    pub types: Vec<TypeName>,
    pub position: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    pub kind: JoinKind,
    pub left: FromItem,
    pub right: FromItem,
    pub condition: JoinCondition,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
}

#[derive(Clone, Debug, PartialEq)]
pub enum JoinCondition {
    /// `CROSS JOIN`, whose kind is `Inner`.
    Cross,
    On(Expr),
    Using(Vec<String>),
    Natural,
}

/// `FOR UPDATE` or one of its weaker forms.
#[derive(Clone, Debug, PartialEq)]
pub struct LockingClause {
    pub strength: LockStrength,
    /// Lists the names after `OF`. Empty means all tables.
    pub tables: Vec<String>,
    pub wait: LockWait,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockStrength {
    KeyShare,
    Share,
    NoKeyUpdate,
    Update,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockWait {
    Wait,
    SkipLocked,
    NoWait,
}

/// Names a column that a statement writes.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnName {
    pub name: String,
    pub position: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Insert {
    pub with: Option<WithClause>,
    pub table: QualifiedName,
    pub alias: Option<String>,
    pub columns: Vec<ColumnName>,
    pub overriding: Option<Overriding>,
    /// `None` stands for `DEFAULT VALUES`.
    pub source: Option<Box<Query>>,
    pub on_conflict: Option<OnConflict>,
    /// The number after `ASSERT_ROWS_MODIFIED` of GoogleSQL.
    pub asserted_rows: Option<Expr>,
    pub returning: Vec<SelectItem>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overriding {
    SystemValue,
    UserValue,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OnConflict {
    /// Is present whenever the action is `Update`.
    pub target: Option<ConflictTarget>,
    pub action: ConflictAction,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ConflictTarget {
    /// The columns and expressions of a unique index, and a condition that implies its predicate.
    Index {
        keys: Vec<Expr>,
        predicate: Option<Expr>,
    },
    Constraint(String),
    PrimaryKey,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ConflictAction {
    Nothing,
    Update { assignments: Vec<Assignment>, filter: Option<Expr> },
}

/// An operator of an [`ExprKind::Chain`], with its right operand.
#[derive(Clone, Debug, PartialEq)]
pub struct ChainLink {
    pub symbol: String,
    pub right: Expr,
    pub position: usize,
}

/// `column = value` after `SET`. The form `(a, b) = (x, y)` becomes several of these.
#[derive(Clone, Debug, PartialEq)]
pub struct Assignment {
    pub column: ColumnName,
    pub value: AssignedValue,
}

#[derive(Clone, Debug, PartialEq)]
pub enum AssignedValue {
    Whole(Expr),
    /// The subscripts of an element of an array or of `jsonb`, and its new value.
    Element(Vec<Expr>, Expr),
    /// The value of one field of a composite column.
    Field(ColumnName, Expr),
    /// The output at `place` of a query, which must have `width` outputs.
    Output {
        query: std::sync::Arc<Query>,
        place: usize,
        width: usize,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub struct Update {
    pub with: Option<WithClause>,
    pub table: QualifiedName,
    pub alias: Option<String>,
    pub assignments: Vec<Assignment>,
    pub from: Vec<FromItem>,
    pub filter: Option<Expr>,
    /// The number after `ASSERT_ROWS_MODIFIED` of GoogleSQL.
    pub asserted_rows: Option<Expr>,
    pub returning: Vec<SelectItem>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Delete {
    pub with: Option<WithClause>,
    pub table: QualifiedName,
    pub alias: Option<String>,
    pub using: Vec<FromItem>,
    pub filter: Option<Expr>,
    /// The number after `ASSERT_ROWS_MODIFIED` of GoogleSQL.
    pub asserted_rows: Option<Expr>,
    pub returning: Vec<SelectItem>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct MergeStatement {
    pub with: Option<WithClause>,
    pub table: QualifiedName,
    pub alias: Option<String>,
    pub source: FromItem,
    pub condition: Expr,
    pub clauses: Vec<MergeClause>,
}

/// `WHEN [NOT] MATCHED`. The first clause that applies to a row decides its action.
#[derive(Clone, Debug, PartialEq)]
pub struct MergeClause {
    pub is_matched: bool,
    pub condition: Option<Expr>,
    pub action: MergeAction,
}

#[derive(Clone, Debug, PartialEq)]
pub enum MergeAction {
    /// Has no values after `DEFAULT VALUES`.
    Insert {
        columns: Vec<ColumnName>,
        overriding: Option<Overriding>,
        values: Vec<Expr>,
    },
    Update(Vec<Assignment>),
    Delete,
    Nothing,
}
