//! Defines [`Failure`], an SQL error with its severity, position and context.

use protocol_common::FailureKind;
use sql_types::{SqlError, SqlState};

/// An error that the client gets.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) error: SqlError,
    /// `true` if the connection ends after the error.
    pub(crate) is_fatal: bool,
    /// The place in the query, in characters from 1.
    pub(crate) position: Option<usize>,
    /// The place in the data of COPY, or the number of a parameter.
    pub(crate) context: Option<String>,
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Failure {
        Failure { error, is_fatal: false, position: None, context: None }
    }
}

impl Failure {
    pub(crate) fn new(code: SqlState, message: impl Into<String>) -> Failure {
        SqlError::new(code, message).into()
    }

    pub(crate) fn fatal(code: SqlState, message: impl Into<String>) -> Failure {
        Failure { is_fatal: true, ..Failure::new(code, message) }
    }

    /// Reports bytes that are not a message, or a message that must not come now.
    pub(crate) fn violation(message: impl Into<String>) -> Failure {
        Failure::fatal(SqlState::PROTOCOL_VIOLATION, message)
    }

    /// Converts the error's byte offset in `query` to the position that clients expect.
    pub(crate) fn in_query(self, query: &str) -> Failure {
        let characters_before = |offset| query.char_indices().take_while(|(at, _)| *at < offset).count();
        Failure { position: self.error.position.map(|offset| characters_before(offset) + 1), ..self }
    }

    /// Returns the kind for the metrics. The first two characters of a code are its class.
    pub(crate) fn kind(&self) -> FailureKind {
        match self.error.code {
            SqlState::UNDEFINED_TABLE | SqlState::UNDEFINED_OBJECT | SqlState::INVALID_CATALOG_NAME => {
                FailureKind::NotFound
            }
            SqlState([b'2', b'3', ..] | [b'4', b'0', ..]) | SqlState::LOCK_NOT_AVAILABLE => {
                FailureKind::Conflict
            }
            SqlState([b'2', b'8', ..]) | SqlState::INSUFFICIENT_PRIVILEGE => FailureKind::Denied,
            SqlState::FEATURE_NOT_SUPPORTED => FailureKind::Unsupported,
            SqlState::QUERY_CANCELED => FailureKind::Cancelled,
            SqlState([b'5', b'3', ..]) => FailureKind::Overloaded,
            SqlState([b'5', b'7', ..]) => FailureKind::Unavailable,
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN => FailureKind::Timeout,
            SqlState([b'5', b'8', ..] | [b'X', b'X', ..]) => FailureKind::Internal,
            _ => FailureKind::Invalid,
        }
    }

    pub(crate) fn with_context(self, context: String) -> Failure {
        Failure { context: Some(context), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_characters_from_one() {
        let position = |offset| {
            Failure::from(SqlError::new(SqlState::SYNTAX_ERROR, "").at(offset)).in_query("'é€' x").position
        };
        assert_eq!([0, 8, 9, 100].map(position), [1, 6, 7, 7].map(Some));
    }
}
