//! Defines a statement that is parsed or prepared, with its cached plan.

use std::sync::Arc;

use core_types::MemoryReservation;
use runtime::sync::ConnectionMutex;
use sql_syntax::{
    Dialect,
    ast::{SchemaStatement, Statement},
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType, TypeTree};

use super::{CachedPlan, estimated_memory, templates::FilledTemplate};
use crate::{activity::shown_text, results::ResultColumn};

/// A statement with correct syntax. Its clones share one cached plan.
#[derive(Clone, Debug)]
pub struct ParsedStatement {
    /// `None` for an empty text.
    pub(crate) tree: Option<Arc<Parsed>>,
    /// Holds the statement's literals, if `tree` is that of a template.
    pub(crate) filled: Option<Arc<FilledTemplate>>,
}

#[derive(Debug)]
pub(crate) struct Parsed {
    pub(crate) statement: Statement,
    /// The names of the parameters, in GoogleSQL.
    pub(crate) parameter_names: Vec<String>,
    /// The change stream that the text reads. The statement then only computes the arguments.
    change_stream: Option<String>,
    pub(crate) text_bytes: usize,
    shown_text: Arc<str>,
    pub(crate) plan: ConnectionMutex<Option<(Arc<CachedPlan>, DeclaredTypes)>>,
}

/// The types that a client has declared for the parameters. `None` if the statement cannot have parameters.
pub(crate) type DeclaredTypes = Option<Vec<Option<TypeTree>>>;

/// The kinds of statements that Spanner's requests tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatementKind {
    /// A query.
    Query,
    /// `INSERT`, `UPDATE` or `DELETE`.
    Change,
    /// A change of the schema of the session's database that can run in a transaction.
    Definition,
    /// Any other statement.
    Other,
}

impl ParsedStatement {
    /// Returns the statement of an empty text.
    pub fn empty() -> ParsedStatement {
        ParsedStatement { tree: None, filled: None }
    }

    /// Returns a statement that has no text. A name in it may be longer than the parser allows.
    pub fn of_schema_change(change: SchemaStatement) -> ParsedStatement {
        let shown = shown_text(crate::command_names::command_name(&change));
        ParsedStatement::new(Statement::Schema(Box::new(change)), 0, shown)
    }

    /// Returns the name of each parameter in lower case, if the statement is GoogleSQL.
    pub fn parameter_names(&self) -> &[String] {
        self.tree.as_ref().map_or(&[], |parsed| &parsed.parameter_names)
    }

    /// Returns the name of the change stream that the text reads. Executing the statement only computes that call's arguments.
    pub fn change_stream(&self) -> Option<&str> {
        self.tree.as_ref()?.change_stream.as_deref()
    }

    /// Returns the kind of the statement.
    pub fn kind(&self) -> StatementKind {
        match self.tree.as_ref().map(|parsed| &parsed.statement) {
            Some(Statement::Query(_)) => StatementKind::Query,
            Some(Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_)) => StatementKind::Change,
            Some(Statement::Schema(change)) if crate::command_names::must_run_alone(change).is_none() => {
                StatementKind::Definition
            }
            _ => StatementKind::Other,
        }
    }

    /// Returns the cursor and the number of rows if the statement is `MOVE`. The name may be that of a portal, which
    /// only the protocol knows.
    pub fn moved_cursor(&self) -> Option<(&str, Option<u64>)> {
        match &self.tree.as_ref()?.statement {
            Statement::Fetch { cursor, direction, count, is_move: true } => {
                Some((cursor, direction.next_rows(*count)?))
            }
            _ => None,
        }
    }

    pub(crate) fn new(statement: Statement, text_bytes: usize, shown_text: Arc<str>) -> ParsedStatement {
        ParsedStatement::of_tree(Parsed::new(statement, text_bytes, shown_text))
    }

    pub(crate) fn of_tree(tree: Arc<Parsed>) -> ParsedStatement {
        ParsedStatement { tree: Some(tree), filled: None }
    }
}

impl Parsed {
    pub(crate) fn new(statement: Statement, text_bytes: usize, shown_text: Arc<str>) -> Arc<Parsed> {
        Parsed::in_dialect(Dialect::Postgresql, statement, Vec::new(), text_bytes, shown_text)
    }

    pub(crate) fn in_dialect(
        dialect: Dialect,
        mut statement: Statement,
        parameter_names: Vec<String>,
        text_bytes: usize,
        shown_text: Arc<str>,
    ) -> Arc<Parsed> {
        Arc::new(Parsed {
            change_stream: sql_syntax::take_stream_query(dialect, &mut statement),
            statement,
            parameter_names,
            text_bytes,
            shown_text,
            plan: ConnectionMutex::new(None),
        })
    }
}

/// The variables that decide the values of dates and times in literals.
pub(crate) const LITERAL_SETTINGS: [&str; 3] = ["TimeZone", "DateStyle", "IntervalStyle"];

/// A statement whose parameters and result columns are known.
#[derive(Clone, Debug)]
pub struct PreparedSql {
    pub(crate) parsed: ParsedStatement,
    pub(crate) declared_types: DeclaredTypes,
    pub(crate) parameter_types: Vec<SqlType>,
    pub(crate) columns: Option<Arc<[ResultColumn]>>,
    /// The values that [`LITERAL_SETTINGS`] had at the preparation, if they matter.
    pub(crate) literal_settings: Option<Arc<[String]>>,
    /// Accounts for the statement as long as a name or a portal refers to it.
    pub(crate) memory: Option<Arc<MemoryReservation>>,
}

/// A prepared statement that a session keeps under a name.
pub(crate) struct NamedStatement {
    pub(crate) prepared: Arc<PreparedSql>,
    /// Time of the preparation, in microseconds since 2000.
    pub(crate) prepared_at: i64,
    /// `true` if `PREPARE` created the statement, `false` if the message Parse did.
    pub(crate) is_from_sql: bool,
    /// Reserves the memory of this entry and its name.
    pub(crate) _memory: MemoryReservation,
}

impl PreparedSql {
    /// Returns a statement without parameters whose result has not been described to the client.
    pub(crate) fn undescribed(parsed: ParsedStatement) -> PreparedSql {
        PreparedSql {
            parsed,
            declared_types: None,
            parameter_types: Vec::new(),
            columns: None,
            literal_settings: None,
            memory: None,
        }
    }

    /// Returns the type of each parameter.
    pub fn parameter_types(&self) -> &[SqlType] {
        &self.parameter_types
    }

    /// Returns the columns of the result, or `None` if the statement returns no rows.
    pub fn columns(&self) -> Option<&[ResultColumn]> {
        self.columns.as_deref()
    }

    /// Returns whether the statement is a query that locks nothing, never waits, and has no effects.
    pub fn is_plain_query(&self) -> bool {
        let Some(parsed) = &self.parsed.tree else { return false };
        matches!(parsed.statement, Statement::Query(_))
            && parsed.plan.lock().as_ref().is_some_and(|(known, _)| known.plan.is_plain_query())
    }

    pub(crate) fn statement(&self) -> Option<&Statement> {
        self.parsed.tree.as_ref().map(|parsed| &parsed.statement)
    }

    pub(crate) fn shown_text(&self) -> Option<Arc<str>> {
        match &self.parsed.filled {
            Some(filled) => Some(filled.shown_text.clone()),
            None => self.parsed.tree.as_ref().map(|parsed| parsed.shown_text.clone()),
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let text_bytes = self.parsed.tree.as_ref().map_or(0, |parsed| parsed.text_bytes);
        estimated_memory(text_bytes) + 32 * self.parameter_types.len()
    }

    /// Fails unless the values of a result have the types that the client expects.
    pub(crate) fn check_columns(&self, columns: Option<&[ResultColumn]>) -> SqlResult<()> {
        let Some(expected) = self.columns() else { return Ok(()) };
        let key = |column: &ResultColumn| (column.sql_type, column.modifier);
        if columns.is_some_and(|columns| columns.iter().map(key).eq(expected.iter().map(key))) {
            return Ok(());
        }
        Err(result_type_changed())
    }
}

/// Returns the error after which drivers prepare a statement again.
fn result_type_changed() -> SqlError {
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, "cached plan must not change result type")
}

pub(crate) fn undefined_statement(name: &str) -> SqlError {
    SqlError::new(
        SqlState::INVALID_SQL_STATEMENT_NAME,
        format!("prepared statement \"{name}\" does not exist"),
    )
}

/// Fails unless `EXECUTE` has an argument for each parameter.
pub(crate) fn check_argument_count(name: &str, given: usize, needed: usize) -> SqlResult<()> {
    let message = || format!("wrong number of parameters for prepared statement \"{name}\"");
    if given == needed { Ok(()) } else { Err(SqlError::new(SqlState::SYNTAX_ERROR, message())) }
}
