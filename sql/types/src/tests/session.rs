//! A session for tests, and short ways to name types and values.

use crate::{
    BaseType, Datum, Environment, IntervalStyle, SessionZone, SqlError, SqlResult, SqlState, SqlType,
    parse_text,
};

/// A session in New York at 2020-01-01 03:00 UTC, which knows one object: `thing` with the OID 7.
pub(super) struct TestSession(SessionZone, IntervalStyle);

impl TestSession {
    pub(super) fn new() -> Self {
        Self::with_style(IntervalStyle::Postgres)
    }

    pub(super) fn with_style(style: IntervalStyle) -> Self {
        Self(SessionZone::parse("America/New_York").unwrap(), style)
    }
}

impl Environment for TestSession {
    fn time_zone(&self) -> &SessionZone {
        &self.0
    }

    fn interval_style(&self) -> IntervalStyle {
        self.1
    }

    fn transaction_time(&self) -> i64 {
        631_162_800_000_000
    }

    fn statement_time(&self) -> i64 {
        0
    }

    fn current_time(&self) -> i64 {
        0
    }

    fn fill_random(&self, bytes: &mut [u8]) {
        bytes.fill(0);
    }

    fn object_name(&self, _: BaseType, oid: u32) -> Option<String> {
        (oid == 7).then(|| "thing".into())
    }

    fn object_oid(&self, _: BaseType, name: &str) -> SqlResult<u32> {
        if name == "thing" { Ok(7) } else { Err(SqlError::new(SqlState::UNDEFINED_OBJECT, name)) }
    }
}

pub(super) fn named(type_name: &str) -> SqlType {
    SqlType::from_name(type_name).unwrap()
}

pub(super) fn value(type_name: &str, text: &str) -> SqlResult<Datum> {
    parse_text(named(type_name), text, &TestSession::new())
}
