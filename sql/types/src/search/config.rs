//! Names the configurations of text search.

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// The configurations that PostgreSQL has, and that are missing here.
const MISSING: &str = "arabic armenian basque catalan danish dutch finnish french german greek hindi hungarian indonesian \
                       irish italian lithuanian nepali norwegian portuguese romanian russian serbian spanish swedish tamil \
                       turkish yiddish";

/// Says how words become lexemes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchConfig {
    /// Changes words to lower case.
    Simple,
    /// Also leaves out the stop words of English, and reduces the other words to their stems.
    English,
}

impl SearchConfig {
    pub const ALL: [Self; 2] = [Self::Simple, Self::English];

    pub fn name(self) -> &'static str {
        if self == Self::Simple { "simple" } else { "english" }
    }

    pub fn oid(self) -> u32 {
        if self == Self::Simple { 3748 } else { 13_164 }
    }

    pub fn from_name(text: &str) -> SqlResult<Self> {
        let lower_case = text.trim().to_ascii_lowercase();
        let name = lower_case.strip_prefix("pg_catalog.").unwrap_or(&lower_case);
        if MISSING.split(' ').any(|missing| missing == name) {
            return Err(SqlError::unsupported(format_args!("text search configuration \"{name}\"")));
        }
        Self::ALL.into_iter().find(|config| config.name() == name).ok_or_else(|| undefined(text))
    }

    pub(crate) fn from_oid(oid: u32) -> SqlResult<Self> {
        Self::ALL.into_iter().find(|config| config.oid() == oid).ok_or_else(|| undefined(&oid.to_string()))
    }
}

fn undefined(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("text search configuration \"{name}\" does not exist"))
}
