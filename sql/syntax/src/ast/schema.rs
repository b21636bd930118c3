//! Statements that change the schema.

use serde::{Deserialize, Serialize};

use super::{
    query::{Expr, QualifiedName, Query, TypeName},
    routine::{FunctionName, FunctionStatement, TriggerChoice, TriggerStatement},
};

#[derive(Clone, Debug, PartialEq)]
pub enum SchemaStatement {
    CreateDatabase {
        /// `true` if only the letters of ASCII have a case.
        has_c_locale: bool,
        name: String,
        /// `true` if only clients of Spanner can use the database, with GoogleSQL.
        is_googlesql: bool,
        owner: Option<RoleName>,
    },
    DropDatabase {
        name: String,
        if_exists: bool,
        /// `true` if connected sessions are no obstacle.
        is_forced: bool,
    },
    /// `ALTER DATABASE` of Spanner. An option without a value gets its default.
    SetDatabaseOptions {
        name: String,
        options: Vec<(String, Option<String>)>,
    },
    CreateSchema {
        /// `None` stands for the name of the owner.
        name: Option<String>,
        if_not_exists: bool,
        owner: Option<RoleName>,
    },
    RenameSchema {
        name: String,
        new_name: String,
    },
    /// `ALTER .. OWNER TO`.
    SetOwner {
        object: NamedDefinition,
        if_exists: bool,
        owner: RoleName,
    },
    SetOwnerOfLargeObject {
        oid: u32,
        owner: RoleName,
    },
    /// `ALTER .. SET SCHEMA`.
    SetSchema {
        object: NamedDefinition,
        if_exists: bool,
        schema: String,
    },
    DropSchema {
        names: Vec<String>,
        if_exists: bool,
        cascade: bool,
    },
    CreateTable(CreateTable),
    CreateTableAs(CreateTableAs),
    /// `CREATE TABLE .. PARTITION OF`. The actions stand for the options of columns and the constraints.
    CreatePartition {
        name: QualifiedName,
        if_not_exists: bool,
        parent: QualifiedName,
        actions: Vec<AlterTableAction>,
        bound: BoundClause,
        key: Option<PartitionKeyClause>,
    },
    /// `ALTER INDEX .. ATTACH PARTITION`.
    AttachIndex {
        name: QualifiedName,
        partition: QualifiedName,
    },
    /// `ALTER DATABASE` with `SET` or `RESET`.
    SetDatabaseDefault {
        name: String,
        change: super::routine::SettingChange,
    },
    /// `ALTER VIEW` with `SET` or `RESET`.
    SetViewOptions {
        name: QualifiedName,
        if_exists: bool,
        options: ViewOptions,
    },
    CreateView(CreateView),
    /// `REFRESH MATERIALIZED VIEW`.
    Refresh {
        name: QualifiedName,
        is_concurrent: bool,
        with_data: bool,
    },
    Policy(PolicyStatement),
    CreateIndex(CreateIndex),
    /// `ALTER INDEX` of GoogleSQL with `ADD STORED COLUMN` or `DROP STORED COLUMN`.
    SetStoredColumn {
        index: QualifiedName,
        column: String,
        is_stored: bool,
    },
    CreateSequence {
        name: QualifiedName,
        if_not_exists: bool,
        options: SequenceOptions,
    },
    AlterSequence {
        name: QualifiedName,
        if_exists: bool,
        options: SequenceOptions,
    },
    CreateExtension {
        name: String,
        if_not_exists: bool,
        schema: Option<String>,
    },
    CreateCollation {
        name: QualifiedName,
        if_not_exists: bool,
        locale: String,
        is_of_icu: bool,
    },
    SetOwnerOfCollation {
        name: QualifiedName,
        owner: RoleName,
    },
    DropCollation {
        names: Vec<QualifiedName>,
        if_exists: bool,
        cascade: bool,
    },
    DropExtension {
        names: Vec<String>,
        if_exists: bool,
    },
    /// `CREATE TYPE .. AS ENUM`.
    CreateEnum {
        name: QualifiedName,
        labels: Vec<String>,
    },
    /// `CREATE TYPE .. AS (..)`. The attributes have only names, types and collations.
    CreateComposite {
        name: QualifiedName,
        attributes: Vec<ColumnDefinition>,
    },
    AddAttribute {
        name: QualifiedName,
        attribute: ColumnDefinition,
    },
    /// `ALTER ATTRIBUTE` with a new type, or without one `DROP ATTRIBUTE`.
    ReplaceAttribute {
        name: QualifiedName,
        attribute: String,
        definition: Option<ColumnDefinition>,
        if_exists: bool,
    },
    RenameAttribute {
        name: QualifiedName,
        attribute: String,
        new_name: String,
    },
    /// `CREATE DOMAIN`, as the definition of a column named `value` with its checks.
    CreateDomain {
        name: QualifiedName,
        value: ColumnDefinition,
        checks: Vec<TableConstraint>,
    },
    /// `ALTER DOMAIN`, as an action on that column.
    AlterDomain {
        name: QualifiedName,
        action: AlterTableAction,
    },
    Function(FunctionStatement),
    Trigger(TriggerStatement),
    /// `ALTER TYPE .. ADD VALUE`.
    AddEnumLabel {
        name: QualifiedName,
        label: String,
        if_not_exists: bool,
        /// The label after `BEFORE` or `AFTER`.
        neighbor: Option<String>,
        is_before: bool,
    },
    /// `ALTER TYPE .. RENAME VALUE`.
    RenameEnumLabel {
        name: QualifiedName,
        label: String,
        new_label: String,
    },
    /// `ALTER TYPE .. RENAME TO`.
    RenameType {
        name: QualifiedName,
        new_name: String,
    },
    DropType {
        /// `true` after `DROP DOMAIN`.
        is_domain: bool,
        names: Vec<QualifiedName>,
        if_exists: bool,
        cascade: bool,
    },
    /// `ALTER TABLE`, or `ALTER VIEW .. RENAME COLUMN`.
    AlterTable {
        kind: RelationKind,
        name: QualifiedName,
        if_exists: bool,
        actions: Vec<AlterTableAction>,
    },
    /// `ALTER TABLE | VIEW | INDEX | SEQUENCE .. RENAME TO`.
    Rename {
        kind: RelationKind,
        name: QualifiedName,
        if_exists: bool,
        new_name: String,
    },
    /// `DROP TABLE | VIEW | INDEX | SEQUENCE`.
    Drop {
        kind: RelationKind,
        /// Marks `DROP INDEX CONCURRENTLY`.
        is_concurrent: bool,
        names: Vec<QualifiedName>,
        if_exists: bool,
        cascade: bool,
    },
    Truncate {
        tables: Vec<QualifiedName>,
        restart_identity: bool,
        cascade: bool,
    },
    Grant(GrantStatement),
    ChangeStream(ChangeStreamStatement),
    /// `COMMENT ON`. A text of `None` removes the comment.
    Comment {
        target: CommentTarget,
        text: Option<String>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationKind {
    Table,
    View,
    MaterializedView,
    Index,
    Sequence,
}

/// The namespace that the parser gives to the name of a temporary relation.
pub const TEMPORARY_NAMESPACE: &str = "pg_temp";

/// The namespace whose tables stand for the topics of Kafka. `INSERT` and `COPY` do not cut their names to 63 bytes.
pub const TOPIC_NAMESPACE: &str = "kafka";

/// The name of the type whose columns can get the timestamp of their commit.
pub const COMMIT_TIMESTAMP_TYPE: &str = "spanner.commit_timestamp";

/// Says what a commit does with a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnCommit {
    PreserveRows,
    DeleteRows,
    Drop,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateView {
    pub name: QualifiedName,
    /// `true` after `OR REPLACE`.
    pub may_replace: bool,
    pub columns: Vec<String>,
    pub query: Box<Query>,
    /// `true` after `SQL SECURITY INVOKER`, or with the option `security_invoker`: readers also need privileges on what the view reads.
    pub is_invoker: bool,
    /// `true` with the option `security_barrier`.
    pub is_barrier: bool,
    /// The text of the query, if it is GoogleSQL.
    pub text: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateTable {
    pub name: QualifiedName,
    pub if_not_exists: bool,
    pub columns: Vec<ColumnDefinition>,
    /// Holds the constraints of the columns and of the table, in the order of the text.
    pub constraints: Vec<TableConstraint>,
    pub models: Vec<LikeClause>,
    pub partition_key: Option<PartitionKeyClause>,
    pub on_commit: Option<OnCommit>,
    pub row_deletion: Option<RowDeletion>,
}

/// `PARTITION BY`.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionKeyClause {
    pub strategy: PartitionStrategy,
    pub values: Vec<Expr>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionStrategy {
    Range,
    List,
    Hash,
}

/// Says which values of the key belong to a partition. `MINVALUE` and `MAXVALUE` look like columns.
#[derive(Clone, Debug, PartialEq)]
pub enum BoundClause {
    Default,
    /// The values after `FROM`, and those after `TO`.
    Range([Vec<Expr>; 2]),
    List(Vec<Expr>),
    Hash {
        modulus: i64,
        remainder: i64,
    },
}

/// `LIKE`, which copies the columns of another relation.
#[derive(Clone, Debug, PartialEq)]
pub struct LikeClause {
    pub model: QualifiedName,
    /// The number of the new table's own columns before the copied ones.
    pub place: usize,
    pub included: Vec<CopiedPart>,
}

/// What `INCLUDING` adds to the names, the types and the `NOT NULL` of copied columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopiedPart {
    Comments,
    Constraints,
    Defaults,
    Generated,
    Identity,
    Indexes,
}

/// `CREATE`, `ALTER` or `DROP POLICY`.
#[derive(Clone, Debug, PartialEq)]
pub struct PolicyStatement {
    pub name: String,
    pub table: QualifiedName,
    pub action: PolicyAction,
}

#[derive(Clone, Debug, PartialEq)]
pub enum PolicyAction {
    Create { is_restrictive: bool, command: PolicyCommand, clauses: PolicyClauses },
    Alter(PolicyClauses),
    Rename(String),
    Drop { if_exists: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PolicyCommand {
    All,
    Select,
    Insert,
    Update,
    Delete,
}

/// The clauses `TO`, `USING` and `WITH CHECK`, as far as a statement has them.
#[derive(Clone, Debug, PartialEq)]
pub struct PolicyClauses {
    pub roles: Vec<RoleName>,
    pub using: Option<Expr>,
    pub check: Option<Expr>,
}

/// A row deletion policy of Spanner: a row expires this number of days after the timestamp in a column.
#[derive(Clone, Debug, PartialEq)]
pub struct RowDeletion {
    pub column: String,
    pub days: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateTableAs {
    pub name: QualifiedName,
    pub if_not_exists: bool,
    pub columns: Vec<String>,
    pub source: TableSource,
    pub with_data: bool,
    pub on_commit: Option<OnCommit>,
    /// `true` after `CREATE MATERIALIZED VIEW`.
    pub is_materialized_view: bool,
}

/// Gives `CREATE TABLE AS` its rows.
#[derive(Clone, Debug, PartialEq)]
pub enum TableSource {
    Query(Box<Query>),
    /// The name after `EXECUTE`.
    Prepared(String),
}

/// Defines a column. Its keys, checks and references become table constraints.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDefinition {
    pub name: String,
    pub type_name: TypeName,
    pub collation: Option<String>,
    /// Is set by an explicit `NOT NULL` only, and not by a primary key, an identity or a serial type.
    pub is_not_null: bool,
    /// `true` after `HIDDEN` of Spanner.
    pub is_hidden: bool,
    pub default: Option<DefaultClause>,
}

/// Says where a column's value comes from when a statement gives none.
#[derive(Clone, Debug, PartialEq)]
pub enum DefaultClause {
    Expression(Expr),
    Identity {
        is_always: bool,
        options: Box<SequenceOptions>,
    },
    /// `GENERATED ALWAYS AS (..) STORED`.
    Generated(Expr),
}

#[derive(Clone, Debug, PartialEq)]
pub struct TableConstraint {
    pub name: Option<String>,
    pub kind: TableConstraintKind,
    pub deferral: Option<Deferral>,
    /// `true` after `NOT VALID`: the rows that exist are not checked.
    pub is_not_valid: bool,
    pub position: usize,
}

/// Says when a constraint with `DEFERRABLE` is checked, unless `SET CONSTRAINTS` chooses another time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deferral {
    InitiallyImmediate,
    InitiallyDeferred,
}

#[derive(Clone, Debug, PartialEq)]
pub enum TableConstraintKind {
    PrimaryKey(Vec<String>),
    /// A primary key of GoogleSQL, with a direction for each column. It may have NULL, which is the least value.
    OrderedKey {
        columns: Vec<String>,
        descending: Vec<bool>,
    },
    /// With `nulls_are_equal`, the constraint has `NULLS NOT DISTINCT`.
    Unique {
        columns: Vec<String>,
        nulls_are_equal: bool,
    },
    Check(Expr),
    ForeignKey(ForeignKeyClause),
    Exclusion(ExclusionClause),
}

/// A foreign key with `MATCH SIMPLE`.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKeyClause {
    pub columns: Vec<String>,
    pub table: QualifiedName,
    /// Empty means the primary key.
    pub referenced_columns: Vec<String>,
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
    /// Marks `INTERLEAVE IN PARENT`, which has no `columns`: the first ones of the primary key refer to the parent.
    pub is_interleave: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReferentialAction {
    NoAction,
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateIndex {
    pub name: Option<String>,
    pub table: QualifiedName,
    pub is_unique: bool,
    /// `true` after `NULLS NOT DISTINCT`.
    pub nulls_are_equal: bool,
    pub is_concurrent: bool,
    pub if_not_exists: bool,
    /// The name after `USING`, unless that is `btree`.
    pub method: Option<String>,
    pub columns: Vec<IndexedColumn>,
    /// The columns of `INCLUDE`.
    pub included: Vec<String>,
    pub predicate: Option<Box<Expr>>,
    /// The table after `INTERLEAVE IN`.
    pub parent: Option<QualifiedName>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ExclusionClause {
    /// The name after `USING`, unless that is `btree`.
    pub method: Option<String>,
    /// Each column with the operator after `WITH`.
    pub columns: Vec<(IndexedColumn, String)>,
    pub included: Vec<String>,
    pub predicate: Option<Box<Expr>>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct IndexedColumn {
    /// A column or any other expression.
    pub value: Expr,
    pub operator_class: Option<String>,
    pub is_descending: bool,
    /// Has the default filled in, which equals `is_descending`.
    pub nulls_first: bool,
}

/// The options of a sequence. The outer `None` means that the statement does not mention the option.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SequenceOptions {
    /// `SEQUENCE NAME`, which only a new identity column may have.
    pub name: Option<QualifiedName>,
    pub type_name: Option<TypeName>,
    pub increment: Option<i64>,
    /// `Some(None)` is `NO MINVALUE`.
    pub min_value: Option<Option<i64>>,
    /// `Some(None)` is `NO MAXVALUE`.
    pub max_value: Option<Option<i64>>,
    pub start: Option<i64>,
    /// `Some(None)` is `RESTART` without a value.
    pub restart: Option<Option<i64>>,
    pub cache: Option<i64>,
    pub cycle: Option<bool>,
    /// Names a table and its column. `Some(None)` is `OWNED BY NONE`.
    pub owned_by: Option<Option<(QualifiedName, String)>>,
    /// `BIT_REVERSED_POSITIVE` of Spanner.
    pub is_bit_reversed: bool,
    /// The first and the last number of `SKIP RANGE`.
    pub skipped: [Option<i64>; 2],
}

#[derive(Clone, Debug, PartialEq)]
pub enum AlterTableAction {
    AddColumn {
        column: ColumnDefinition,
        constraints: Vec<TableConstraint>,
        if_not_exists: bool,
    },
    DropColumn {
        name: String,
        if_exists: bool,
        cascade: bool,
    },
    RenameColumn {
        name: String,
        new_name: String,
    },
    /// `SET DEFAULT`, or `DROP DEFAULT` with `None`.
    SetDefault {
        column: String,
        default: Option<Expr>,
    },
    /// `SET NOT NULL` or `DROP NOT NULL`.
    SetNotNull {
        column: String,
        is_not_null: bool,
    },
    SetType {
        column: String,
        type_name: TypeName,
        collation: Option<String>,
        using: Option<Expr>,
    },
    AddIdentity {
        column: String,
        is_always: bool,
        options: SequenceOptions,
    },
    DropIdentity {
        column: String,
        if_exists: bool,
    },
    /// `SET GENERATED`, `RESTART`, and `SET` with an option of a sequence.
    AlterIdentity {
        column: String,
        is_always: Option<bool>,
        options: SequenceOptions,
    },
    /// A setting of the table or of a column that only tunes PostgreSQL, such as `SET STATISTICS`.
    Tune {
        column: Option<String>,
    },
    /// `ENABLE TRIGGER` or `DISABLE TRIGGER`. `firing` is the letter for `pg_trigger.tgenabled`.
    SetTriggers {
        choice: TriggerChoice,
        firing: char,
    },
    AttachPartition {
        name: QualifiedName,
        bound: BoundClause,
    },
    DetachPartition {
        name: QualifiedName,
        /// Only restricts where the action may stand. The result and the locks are the same.
        is_concurrent: bool,
    },
    /// `ENABLE` or `DISABLE ROW LEVEL SECURITY`.
    EnableRowSecurity(bool),
    /// `FORCE` or `NO FORCE ROW LEVEL SECURITY`.
    ForceRowSecurity(bool),
    AddConstraint(TableConstraint),
    /// Adds, replaces or drops the row deletion policy. `has_one` says whether the table must have one before.
    SetRowDeletion {
        policy: Option<RowDeletion>,
        has_one: bool,
    },
    /// `SET ON DELETE` of an interleaved table.
    SetParentAction(ReferentialAction),
    /// Sets the option `allow_commit_timestamp` of GoogleSQL.
    AllowCommitTimestamp {
        column: String,
        is_allowed: bool,
    },
    ValidateConstraint(String),
    /// `ALTER CONSTRAINT`.
    SetDeferral {
        constraint: String,
        deferral: Option<Deferral>,
    },
    DropConstraint {
        name: String,
        if_exists: bool,
        cascade: bool,
    },
    RenameConstraint {
        name: String,
        new_name: String,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub enum CommentTarget {
    Policy { table: QualifiedName, policy: String },
    Object(NamedDefinition),
    Extension(String),
    Column { table: QualifiedName, column: String },
    Constraint { table: QualifiedName, constraint: String },
    Trigger { table: QualifiedName, trigger: String },
}

/// Names an object that has an owner.
#[derive(Clone, Debug, PartialEq)]
pub enum NamedDefinition {
    Database(String),
    Schema(String),
    Relation(RelationKind, QualifiedName),
    /// Also names a domain.
    Type(QualifiedName),
    Function(FunctionName),
}

/// The kinds of objects that have privileges. A view counts as a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectKind {
    Database,
    Schema,
    Table,
    Sequence,
    Type,
    Function,
}

/// `GRANT` or `REVOKE` of privileges, also after `ALTER DEFAULT PRIVILEGES`.
#[derive(Clone, Debug, PartialEq)]
pub struct GrantStatement {
    pub is_revoke: bool,
    /// The names of the privileges. An empty list means `ALL`.
    pub privileges: Vec<String>,
    /// `Table` also admits sequences that are named one by one.
    pub kind: ObjectKind,
    pub target: GrantTarget,
    pub grantees: Vec<RoleName>,
    pub has_grant_option: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum GrantTarget {
    Named(Vec<NamedDefinition>),
    /// `ALL .. IN SCHEMA`.
    AllIn {
        schemas: Vec<String>,
        /// Chooses functions or procedures, unless both are meant.
        is_procedure: Option<bool>,
    },
    /// The objects that these roles create later, in these schemas or else in any.
    Later {
        creators: Vec<RoleName>,
        schemas: Vec<String>,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub enum RoleName {
    Public,
    CurrentUser,
    SessionUser,
    Named(String),
}

/// `CREATE`, `ALTER` or `DROP` of a change stream of Spanner.
#[derive(Clone, Debug, PartialEq)]
pub struct ChangeStreamStatement {
    pub name: QualifiedName,
    pub action: ChangeStreamAction,
    /// `true` after `IF EXISTS` or `IF NOT EXISTS`.
    pub may_skip: bool,
    /// The `FOR` clause, if the statement sets or drops it.
    pub watched: Option<Watched>,
    /// The options by their names in lower case. `None` restores the default.
    pub options: Vec<(String, Option<String>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeStreamAction {
    Create,
    Alter,
    Drop,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Watched {
    All,
    /// Tables, each with its watched columns unless all are.
    Tables(Vec<(QualifiedName, Option<Vec<String>>)>),
}

/// The options of a view. `None` means that the statement does not mention one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ViewOptions {
    pub is_invoker: Option<bool>,
    pub is_barrier: Option<bool>,
}
