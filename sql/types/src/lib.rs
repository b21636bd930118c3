//! The types and values of SQL, with their formats and casts, as PostgreSQL 15 has them.

mod binary;
mod bits;
pub mod calendar;
mod cast;
mod charset;
mod coercion;
mod date_style;
mod datum;
mod environment;
mod error;
mod float_text;
mod inet;
mod interval_style;
mod json;
pub mod json_path;
mod key;
mod keywords;
pub mod label_path;
mod mac_address;
mod modifier;
mod numeric;
mod quote;
mod scan;
pub mod search;
mod sql_state;
mod sql_type;
mod stored;
mod supervision;
#[cfg(test)]
mod tests;
mod text;
mod tuple_id;
pub mod vector;
mod zoned_time;

pub use binary::{parse_binary, write_binary};
pub use bits::lowest_bits;
pub use calendar::{Interval, SessionZone};
pub use cast::{assign, assign_fields, cast, resolve_user_type};
pub use charset::Charset;
pub use coercion::{CastContext, cast_context, cast_keeps_value, common_type};
pub use date_style::DateStyle;
pub use datum::array::{Dimension, SqlArray, check_dimension_count, element_count};
pub use datum::padding::{drop_padding, keep_padding, pad};
pub use datum::range::{BoundPlace, RangeBound, SqlRange};
pub use datum::record::{RecordField, SqlRecord, TypeTree};
pub use datum::{Datum, EnumValue};
pub use environment::Environment;
pub use error::{ErrorFields, MAX_VALUE_BYTES, SqlError, SqlResult};
pub use inet::Inet;
pub use interval_style::IntervalStyle;
pub use json::{
    JsonText, Jsonb, JsonbObject, MAX_JSON_DEPTH, validate_json, validate_json_escapes, write_json_string,
};
pub use key::{is_key_readable, read_key, timestamp_bits, write_key};
pub use keywords::{WordClass, classify_word, needs_as};
pub use modifier::{MAX_NAME_BYTES, apply_modifier};
pub use numeric::Numeric;
pub use quote::{quote_identifier, quote_literal};
pub use scan::decode_utf8;
pub use sql_state::SqlState;
pub use sql_type::{
    BaseType, COMPOSITE_OIDS, INTERVAL_FIELDS, NO_PRECISION, RANGE_TYPES, SqlType, precision_and_scale,
};
pub use stored::{read_stored, skip_stored, write_stored};
pub use supervision::{
    LONG_WORK_STEPS, WorkStop, check_room, check_value_size, count_bytes, count_long_work, count_steps,
    out_of_query_memory, sort_in_steps, supervise,
};
pub use text::{parse_text, parse_zone_interval, to_iso_text, to_text, write_text};
pub use tuple_id::{numbered_tuple_id, parse_binary_tuple_id};
pub use zoned_time::ZonedTime;
