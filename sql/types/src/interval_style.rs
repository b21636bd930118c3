//! Lists the values of the setting `IntervalStyle`.

/// Selects the text format of intervals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IntervalStyle {
    /// Writes `1 year 2 mons 3 days 04:05:06`.
    #[default]
    Postgres,
    /// Writes `@ 1 year 2 mons 3 days 4 hours 5 mins 6 secs`.
    PostgresVerbose,
    /// Writes `+1-2 +3 +4:05:06`. In input, a leading minus applies to all fields if no other field has a sign.
    SqlStandard,
    /// Writes `P1Y2M3DT4H5M6S`.
    Iso8601,
}

impl IntervalStyle {
    /// Finds the style for a value of the setting, in lower case.
    pub fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "postgres" => Self::Postgres,
            "postgres_verbose" => Self::PostgresVerbose,
            "sql_standard" => Self::SqlStandard,
            "iso_8601" => Self::Iso8601,
            _ => return None,
        })
    }
}
