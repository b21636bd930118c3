//! Statements, and the parts of those that control the session.

use super::query::{CallExpr, Delete, Expr, Insert, MergeStatement, QualifiedName, Query, TypeName, Update};
use super::routine::SettingChange;
use super::schema::{RoleName, SchemaStatement};

#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    Query(Box<Query>),
    Insert(Box<Insert>),
    Update(Box<Update>),
    Delete(Box<Delete>),
    Merge(Box<MergeStatement>),
    Schema(Box<SchemaStatement>),
    /// `DO`, with its text in PL/pgSQL.
    Do(String),
    Call(Box<CallExpr>),
    /// `CREATE`, `ALTER` or `DROP` of a role or a user. A name of `None` stands for `CURRENT_USER`.
    Role {
        name: Option<String>,
        action: RoleAction,
    },
    /// `BEGIN`, or `START TRANSACTION`, which has its own command tag.
    Begin {
        modes: TransactionModes,
        is_start: bool,
    },
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK` or `ABORT`.
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    /// `SET`. The name is in lower case, and an empty list of values means `DEFAULT`.
    Set {
        name: String,
        values: Vec<String>,
        is_local: bool,
    },
    /// `SET CONSTRAINTS`. An empty list of names means `ALL`.
    SetConstraints {
        names: Vec<QualifiedName>,
        are_deferred: bool,
    },
    SetTransaction(TransactionModes),
    /// `SET TRANSACTION SNAPSHOT`.
    SetSnapshot(String),
    SetSessionCharacteristics(TransactionModes),
    /// `RESET name`, or `RESET ALL` with `None`.
    Reset(Option<String>),
    /// `SHOW name`, or `SHOW ALL` with `None`.
    Show(Option<String>),
    Discard(DiscardTarget),
    /// `PREPARE` of a query, an `INSERT`, an `UPDATE` or a `DELETE`. The text is the whole statement.
    Prepare {
        name: String,
        parameter_types: Vec<TypeName>,
        statement: Box<Statement>,
        text: String,
    },
    Execute {
        name: String,
        arguments: Vec<Expr>,
    },
    /// `DEALLOCATE name`, or `DEALLOCATE ALL` with `None`.
    Deallocate(Option<String>),
    /// `DECLARE` of a cursor.
    Declare {
        name: String,
        query: Box<Query>,
        with_hold: bool,
        can_scroll: bool,
    },
    /// `FETCH` or `MOVE`.
    Fetch {
        cursor: String,
        direction: FetchDirection,
        count: i64,
        is_move: bool,
    },
    /// `CLOSE name`, or `CLOSE ALL` with `None`.
    Close(Option<String>),
    /// `COPY .. FROM STDIN`. An empty list of columns means all columns.
    CopyFrom {
        table: QualifiedName,
        columns: Vec<String>,
        options: CopyOptions,
        filter: Option<Box<Expr>>,
    },
    /// `COPY .. TO STDOUT`. A table becomes the query `SELECT columns FROM table`.
    CopyTo {
        query: Box<Query>,
        options: CopyOptions,
        /// `None` if the statement has a query of its own.
        table: Option<QualifiedName>,
        /// Marks a table without a list of columns. Its generated columns are then left out of the `*`.
        is_whole_table: bool,
    },
    /// `EXPLAIN` of a query, an `INSERT`, an `UPDATE` or a `DELETE`.
    Explain(Box<Statement>, ExplainOptions),
    /// `LOCK TABLE`. Without `waits`, it has `NOWAIT`.
    Lock {
        tables: Vec<QualifiedName>,
        mode: TableLockMode,
        waits: bool,
    },
    Vacuum {
        tables: Vec<QualifiedName>,
        analyzes: bool,
    },
    /// `REINDEX` of an index, of a table, or without a name of the database.
    Reindex {
        name: Option<QualifiedName>,
        is_index: bool,
        is_concurrent: bool,
    },
    /// `COMMIT AND CHAIN` or `ROLLBACK AND CHAIN`.
    Chain {
        commits: bool,
    },
    Analyze(Vec<QualifiedName>),
    /// `ALTER TABLE` or `ALTER INDEX` with `SPLIT AT VALUES`. Each key has values for the first columns of the index.
    Split {
        name: QualifiedName,
        is_index: bool,
        keys: Vec<Vec<Expr>>,
    },
    /// `SHOW RANGES`, of one table or of the whole cluster.
    ShowRanges(Option<QualifiedName>),
    Listen(String),
    /// `None` stands for all channels.
    Unlisten(Option<String>),
    Notify {
        channel: String,
        payload: String,
    },
}

/// Says what the count of `FETCH` means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchDirection {
    /// All rows up to this distance. `i64::MAX` stands for `ALL`.
    Forward,
    Backward,
    /// The row with this number. A negative number counts from the end.
    Absolute,
    /// The row at this distance.
    Relative,
}

impl FetchDirection {
    /// Returns the number of the next rows that a `FETCH` takes, or `None` for all. Returns `None` instead if it needs `SCROLL`.
    pub fn next_rows(self, count: i64) -> Option<Option<u64>> {
        (self == FetchDirection::Forward && count > 0)
            .then_some((count < i64::MAX).then_some(count.unsigned_abs()))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum RoleAction {
    Create(RoleOptions),
    Alter(RoleOptions),
    /// `ALTER ROLE` with `SET` or `RESET`, for one database or for all.
    SetDefault {
        database: Option<String>,
        change: SettingChange,
    },
    Drop {
        if_exists: bool,
    },
    /// `GRANT` or `REVOKE` of roles. The statement has no other name.
    SetMembers {
        roles: Vec<String>,
        members: Vec<RoleName>,
        is_member: bool,
    },
}

impl RoleAction {
    /// Returns the name by which command tags and errors call the statement.
    pub fn command_name(&self) -> &'static str {
        match self {
            RoleAction::Create(_) => "CREATE ROLE",
            RoleAction::Alter(_) | RoleAction::SetDefault { .. } => "ALTER ROLE",
            RoleAction::Drop { .. } => "DROP ROLE",
            RoleAction::SetMembers { is_member: true, .. } => "GRANT ROLE",
            RoleAction::SetMembers { is_member: false, .. } => "REVOKE ROLE",
        }
    }
}

/// The options of a role. `None` means that the statement does not mention the option.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoleOptions {
    pub is_superuser: Option<bool>,
    pub can_login: Option<bool>,
    pub inherits: Option<bool>,
    pub bypasses_policies: Option<bool>,
    pub creates_databases: Option<bool>,
    pub creates_roles: Option<bool>,
    /// The roles after `IN ROLE`.
    pub member_of: Vec<String>,
    /// An empty text removes the password.
    pub password: Option<String>,
}

/// The modes of a transaction. `None` means that the statement does not mention the mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionModes {
    pub isolation: Option<IsolationLevel>,
    pub is_read_only: Option<bool>,
    pub is_deferrable: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    ReadUncommitted,
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscardTarget {
    All,
    Plans,
    Sequences,
    Temporary,
}

/// The options of `COPY`, checked and with the defaults of the format filled in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyOptions {
    pub format: CopyFormat,
    pub delimiter: u8,
    pub null: String,
    pub header: bool,
    pub quote: u8,
    pub escape: u8,
    /// `true` if the header must have the names of the columns.
    pub matches_header: bool,
    /// `None` stands for UTF-8.
    pub charset: Option<sql_types::Charset>,
    /// The options `FORCE_…`, each with its columns. No columns stand for all.
    pub forced: Vec<(CopyForce, Vec<String>)>,
}

/// An option of `COPY` that changes how some columns of CSV are quoted or read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyForce {
    /// Each value except NULL gets quotes.
    Quote,
    /// The text for NULL is a value, also without quotes.
    NotNull,
    /// The text for NULL is NULL, also with quotes.
    Null,
}

impl CopyForce {
    /// Returns the name of the option.
    pub fn name(self) -> &'static str {
        match self {
            CopyForce::Quote => "FORCE_QUOTE",
            CopyForce::NotNull => "FORCE_NOT_NULL",
            CopyForce::Null => "FORCE_NULL",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyFormat {
    #[default]
    Text,
    Csv,
    Binary,
}

/// The mode of `LOCK TABLE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableLockMode {
    AccessShare,
    RowShare,
    RowExclusive,
    ShareUpdateExclusive,
    Share,
    ShareRowExclusive,
    Exclusive,
    AccessExclusive,
}

/// The options of `EXPLAIN`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ExplainOptions {
    /// `true` if the statement runs, and its rows are counted.
    pub analyzes: bool,
    pub shows_costs: bool,
    pub shows_times: bool,
    /// `true` if the time of the whole run is shown.
    pub shows_summary: bool,
    pub is_json: bool,
}

impl Statement {
    /// Returns whether this is a query, an `INSERT`, an `UPDATE`, a `DELETE` or a `MERGE`.
    pub fn is_query_or_change(&self) -> bool {
        matches!(
            self,
            Statement::Query(_)
                | Statement::Insert(_)
                | Statement::Update(_)
                | Statement::Delete(_)
                | Statement::Merge(_)
        )
    }
}
