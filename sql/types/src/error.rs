//! Errors with the fields that PostgreSQL sends to clients.

use std::fmt;
use std::ops::{Deref, DerefMut};

use crate::sql_state::SqlState;

pub type SqlResult<T> = Result<T, SqlError>;

/// No function builds a value with more bytes than this.
pub const MAX_VALUE_BYTES: usize = 64 << 20;

/// The fields of an error or a notice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorFields {
    pub code: SqlState,
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// The byte offset in the text of the query.
    pub position: Option<usize>,
    pub schema: Option<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub constraint: Option<String>,
    pub data_type: Option<String>,
    /// Names the functions that were running, one in each line and the innermost first.
    pub context: Option<String>,
}

/// An error for a client. The box keeps results small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlError(Box<ErrorFields>);

impl SqlError {
    #[cold]
    pub fn new(code: SqlState, message: impl Into<String>) -> Self {
        Self(Box::new(ErrorFields {
            code,
            message: message.into(),
            detail: None,
            hint: None,
            position: None,
            schema: None,
            table: None,
            column: None,
            constraint: None,
            data_type: None,
            context: None,
        }))
    }

    /// Refuses a feature that PostgreSQL has.
    pub fn unsupported(feature: impl fmt::Display) -> Self {
        Self::new(SqlState::FEATURE_NOT_SUPPORTED, format!("{feature} is not supported"))
    }

    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(SqlState::INTERNAL_ERROR, message)
    }

    pub fn undefined_type(oid: u32) -> Self {
        Self::new(SqlState::UNDEFINED_OBJECT, format!("type with OID {oid} does not exist"))
    }

    pub fn division_by_zero() -> Self {
        Self::new(SqlState::DIVISION_BY_ZERO, "division by zero")
    }

    /// Reports malformed text for a value of the named type.
    pub(crate) fn invalid_text(type_name: impl fmt::Display, text: &str) -> Self {
        let message = format!("invalid input syntax for type {type_name}: \"{text}\"");
        Self::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
    }

    /// Removes the position, because it points into a stored text or a value, and not into the statement.
    pub fn without_position(mut self) -> Self {
        self.position = None;
        self
    }

    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.0.detail = Some(detail.into());
        self
    }

    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = Some(hint.into());
        self
    }

    /// Points to a place in the query, unless the error has a position already.
    pub fn at(mut self, byte_offset: usize) -> Self {
        self.0.position.get_or_insert(byte_offset);
        self
    }

    pub fn with_table(mut self, schema: impl Into<String>, table: impl Into<String>) -> Self {
        self.0.schema = Some(schema.into());
        self.0.table = Some(table.into());
        self
    }

    pub fn with_column(mut self, column: impl Into<String>) -> Self {
        self.0.column = Some(column.into());
        self
    }

    pub fn with_constraint(mut self, constraint: impl Into<String>) -> Self {
        self.0.constraint = Some(constraint.into());
        self
    }
}

impl Deref for SqlError {
    type Target = ErrorFields;

    fn deref(&self) -> &ErrorFields {
        &self.0
    }
}

impl DerefMut for SqlError {
    fn deref_mut(&mut self) -> &mut ErrorFields {
        &mut self.0
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for SqlError {}
