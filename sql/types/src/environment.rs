//! The interface through which casts and functions read the state of the session.

use std::sync::Arc;

use crate::calendar::SessionZone;
use crate::date_style::DateStyle;
use crate::datum::Datum;
use crate::datum::record::RecordField;
use crate::error::{SqlError, SqlResult};
use crate::interval_style::IntervalStyle;

use crate::sql_type::BaseType;

/// Gives conversions and functions the session's settings, time, random numbers and names of objects.
///
/// Times are microseconds since 2000-01-01 in UTC.
pub trait Environment: Send + Sync {
    fn time_zone(&self) -> &SessionZone;
    fn interval_style(&self) -> IntervalStyle;
    fn date_style(&self) -> DateStyle {
        DateStyle::default()
    }
    /// Returns whether the text of a `bytea` has the format `escape` instead of `hex`.
    fn escapes_bytes(&self) -> bool {
        false
    }
    /// Returns whether the database has `LC_CTYPE 'C'`, in which only the letters of ASCII have a case.
    fn has_c_locale(&self) -> bool {
        false
    }
    /// Returns whether the database has the dialect GoogleSQL.
    fn is_googlesql(&self) -> bool {
        false
    }

    /// Returns the value of a variable of the session, such as `default_text_search_config`.
    fn variable(&self, _name: &str) -> Option<String> {
        None
    }

    /// Returns a number of 48 bits that names the row with this key until the transaction ends.
    fn number_of_row(&self, _key: &[u8]) -> SqlResult<u64> {
        Err(SqlError::unsupported("the ctid of a row in the binary format"))
    }
    /// Returns the `ctid` of the row that has got this number in the transaction.
    fn row_with_number(&self, _number: u64) -> Option<Datum> {
        None
    }

    fn transaction_time(&self) -> i64;
    fn statement_time(&self) -> i64;
    fn current_time(&self) -> i64;
    fn fill_random(&self, bytes: &mut [u8]);
    /// Returns the name by which a type such as `regclass` shows an OID.
    fn object_name(&self, kind: BaseType, oid: u32) -> Option<String>;
    /// Finds the OID for the text of a type such as `regclass`.
    fn object_oid(&self, kind: BaseType, name: &str) -> SqlResult<u32>;
    /// Returns the fields of a composite type. An environment without a schema has no such types.
    fn row_fields(&self, type_oid: u32) -> SqlResult<Arc<[RecordField]>> {
        Err(SqlError::undefined_type(type_oid))
    }

    /// Finds the value with this label in an enum type. An environment without a schema has no such types.
    fn enum_value(&self, type_oid: u32, _label: &str) -> SqlResult<Datum> {
        Err(SqlError::undefined_type(type_oid))
    }
}
