//! Names the configurations of text search.

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// The configurations that PostgreSQL has, and that are missing here.
const MISSING: &str = "arabic armenian basque catalan greek hindi indonesian irish lithuanian nepali romanian serbian tamil turkish yiddish";

/// The name and the OID of each configuration.
#[rustfmt::skip]
const CONFIGS: [(&str, u32); 14] = [
    ("simple", 3748), ("danish", 13_160), ("dutch", 13_162), ("english", 13_164), ("finnish", 13_166), ("french", 13_168),
    ("german", 13_170), ("hungarian", 13_176), ("italian", 13_182), ("norwegian", 13_188), ("portuguese", 13_190),
    ("russian", 13_194), ("spanish", 13_198), ("swedish", 13_200),
];

/// Says how words become lexemes. `simple` changes them to lower case. A language also leaves out its stop words, and
/// reduces the other words to their stems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchConfig(usize);

impl SearchConfig {
    pub fn all() -> impl Iterator<Item = Self> {
        (0..CONFIGS.len()).map(Self)
    }

    pub fn name(self) -> &'static str {
        CONFIGS[self.0].0
    }

    pub fn oid(self) -> u32 {
        CONFIGS[self.0].1
    }

    pub fn from_name(text: &str) -> SqlResult<Self> {
        let lower_case = text.trim().to_ascii_lowercase();
        let name = lower_case.strip_prefix("pg_catalog.").unwrap_or(&lower_case);
        if MISSING.split(' ').any(|missing| missing == name) {
            return Err(SqlError::unsupported(format_args!("text search configuration \"{name}\"")));
        }
        Self::all().find(|config| config.name() == name).ok_or_else(|| undefined(text))
    }

    pub(crate) fn from_oid(oid: u32) -> SqlResult<Self> {
        Self::all().find(|config| config.oid() == oid).ok_or_else(|| undefined(&oid.to_string()))
    }
}

fn undefined(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("text search configuration \"{name}\" does not exist"))
}
