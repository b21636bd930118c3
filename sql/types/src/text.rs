//! The text format of values, as in PostgreSQL.

mod array;
mod clock;
mod datetime_input;
mod datetime_output;
mod interval_input;
mod interval_output;
mod range;
mod record;
mod scalar;

use core_types::hex_digits;

pub use self::interval_input::parse_zone_interval;
pub(crate) use self::scalar::{byte_to_char, char_to_byte};
use crate::datum::padding::write_padded;
use crate::datum::record::unreadable_record;
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::float_text::{parse_float, write_float};
use crate::json::{Jsonb, validate_json};
use crate::json_path::JsonPath;
use crate::modifier::string_value;
use crate::numeric::Numeric;
use crate::scan::{append, decode_utf8, is_space};
use crate::search::{SearchConfig, SearchQuery, SearchVector};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};
use crate::supervision::count_bytes;
use crate::{
    DateStyle, Inet, ZonedTime, bits, calendar::format_offset, datum::Datum, label_path, mac_address,
    tuple_id, vector,
};

/// Reads a value from its text, without applying a modifier.
pub fn parse_text(sql_type: SqlType, text: &str, environment: &dyn Environment) -> SqlResult<Datum> {
    count_bytes(text.len())?;
    parse_checked(sql_type, decode_utf8(text.as_bytes())?, environment)
}

fn parse_checked(sql_type: SqlType, text: &str, environment: &dyn Environment) -> SqlResult<Datum> {
    let base = sql_type.base;
    if sql_type.is_array {
        return array::parse(text, |element| parse_checked(base.into(), element, environment));
    }
    Ok(match base {
        BaseType::Unknown
        | BaseType::Text
        | BaseType::Varchar
        | BaseType::Bpchar
        | BaseType::Name
        | BaseType::Refcursor
        | BaseType::Citext => string_value(base, text),
        BaseType::Void => Datum::text(""),
        BaseType::Char => byte_to_char(char_to_byte(text)),
        BaseType::Bool => Datum::Bool(scalar::parse_bool(text)?),
        BaseType::Int2 | BaseType::Int4 | BaseType::Int8 | BaseType::Oid => {
            Datum::Int(scalar::parse_integer(base, text)?)
        }
        BaseType::Float4 | BaseType::Float8 => Datum::Float(parse_float(base, text)?),
        BaseType::Numeric => Datum::Numeric(Numeric::parse(text)?),
        BaseType::Bytea => Datum::bytes(scalar::parse_bytea(text)?),
        BaseType::Date | BaseType::Time | BaseType::TimeTz | BaseType::Timestamp | BaseType::TimestampTz => {
            datetime_input::parse(base, text, environment)?
        }
        BaseType::Interval => Datum::Interval(interval_input::parse(text, environment.interval_style())?),
        BaseType::Uuid => Datum::Uuid(scalar::parse_uuid(text)?),
        BaseType::Inet => Inet::parse(text)?.to_datum(),
        BaseType::Cidr => Inet::parse_network(text)?.to_datum(),
        BaseType::Macaddr => mac_address::parse(text)?,
        BaseType::Macaddr8 => mac_address::parse_long(text)?,
        BaseType::Tid => tuple_id::parse(text, environment)?,
        BaseType::Vector => vector::parse(text)?,
        BaseType::Ltree => label_path::parse(text)?,
        BaseType::Lquery => label_path::PathPattern::parse(text)?.to_string().into(),
        BaseType::Bit | BaseType::Varbit => bits::parse(text)?,
        BaseType::Int4Range
        | BaseType::Int8Range
        | BaseType::NumRange
        | BaseType::DateRange
        | BaseType::TsRange
        | BaseType::TsTzRange => {
            range::parse(text, base.range_subtype().unwrap_or(sql_type), environment)?.into()
        }
        BaseType::Int4Multirange
        | BaseType::Int8Multirange
        | BaseType::NumMultirange
        | BaseType::DateMultirange
        | BaseType::TsMultirange
        | BaseType::TsTzMultirange => {
            range::parse_multirange(text, base.range_of_multirange().unwrap_or(sql_type), environment)?
        }
        BaseType::JsonPath => JsonPath::parse(text)?.to_string().into(),
        BaseType::Xid8 => Datum::Int(scalar::parse_integer(BaseType::Int8, text)?),
        BaseType::TsVector => SearchVector::parse(text)?.to_datum()?,
        BaseType::TsQuery => SearchQuery::parse(text, SearchQuery::of_lexeme)?.to_datum()?,
        BaseType::RegConfig => SearchConfig::from_name(text)?.name().into(),
        BaseType::Json => validate_json(text).map(|()| Datum::text(text))?,
        BaseType::Jsonb => Datum::Jsonb(Jsonb::parse(text)?.into()),
        BaseType::RegClass
        | BaseType::RegType
        | BaseType::RegProc
        | BaseType::RegProcedure
        | BaseType::RegRole
        | BaseType::RegNamespace => match text {
            "-" => Datum::Int(0),
            _ if scalar::is_digits(text) => Datum::Int(scalar::parse_integer(BaseType::Oid, text)?),
            _ => environment.object_oid(base, text)?.into(),
        },
        BaseType::Enum(oid) => environment.enum_value(oid, text)?,
        BaseType::Int2Vector => parse_vector(BaseType::Int2, text)?,
        BaseType::OidVector => parse_vector(BaseType::Oid, text)?,
        BaseType::Record => return Err(unreadable_record()),
        BaseType::Composite(oid) => record::parse(text, environment.row_fields(oid)?, environment)?,
    })
}

fn parse_vector(element: BaseType, text: &str) -> SqlResult<Datum> {
    const MAX_ELEMENTS: usize = 1 << 16;
    let words = text.split(is_space).filter(|word| !word.is_empty());
    if words.clone().count() > MAX_ELEMENTS {
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "vector has too many elements"));
    }
    let elements = words.map(|word| scalar::parse_integer(element, word).map(Datum::Int));
    elements.collect::<SqlResult<_>>().map(Datum::vector)
}

/// Appends the text of a value, which is always UTF-8. NULL has no text and appends nothing.
pub fn write_text(datum: &Datum, sql_type: SqlType, environment: &dyn Environment, out: &mut Vec<u8>) {
    if count_bytes(datum.own_bytes()).is_err() {
        return;
    }
    let base = sql_type.base;
    match datum {
        Datum::Null => {}
        Datum::Bool(value) => out.push(if *value { b't' } else { b'f' }),
        Datum::Int(0) if base.is_oid_alias() => out.push(b'-'),
        Datum::Int(oid) if base.is_oid_alias() => match environment.object_name(base, *oid as u32) {
            Some(name) => out.extend_from_slice(name.as_bytes()),
            None => append(out, oid),
        },
        Datum::Int(integer) => append(out, integer),
        Datum::Float(value) => write_float(base, *value, out),
        Datum::Numeric(number) => append(out, number),
        Datum::Padded(text, spaces) => write_padded(text, *spaces, out),
        Datum::Text(text) | Datum::Caseless(text) => out.extend_from_slice(text.as_bytes()),
        Datum::Range(range) => {
            range::write(range, base.range_subtype().unwrap_or(sql_type), environment, out)
        }
        Datum::Enum(value) => out.extend_from_slice(value.label.as_bytes()),
        Datum::Bytes(bytes) if has_own_encoding(base) => {
            write_encoded(datum, bytes, base, out).unwrap_or_default()
        }
        Datum::Bytes(bytes) if environment.escapes_bytes() => {
            for &byte in bytes.iter() {
                match byte {
                    b'\\' => out.extend_from_slice(b"\\\\"),
                    b' '..=b'~' => out.push(byte),
                    _ => append(out, format_args!("\\{byte:03o}")),
                }
            }
        }
        Datum::Bytes(bytes) => {
            out.extend_from_slice(b"\\x");
            out.extend(hex_digits(bytes).map(|digit| digit as u8));
        }
        Datum::Date(_) | Datum::Timestamp(_) | Datum::PreciseTimestamp(..) => {
            write_dated(datum, base, (environment.date_style(), environment), out)
        }
        Datum::Time(time) => datetime_output::write_time(time.unsigned_abs(), out),
        Datum::Interval(interval) => interval_output::write(*interval, environment.interval_style(), out),
        Datum::Uuid(uuid) => scalar::write_uuid(uuid, out),
        Datum::Jsonb(tree) => append(out, tree),
        Datum::Record(record) => record::write(record, environment, out),
        Datum::Array(ranges)
            if let (Some(range_type), false) = (base.range_of_multirange(), sql_type.is_array) =>
        {
            range::write_multirange(ranges, range_type, environment, out)
        }
        Datum::Array(elements) => {
            let write =
                |element: &Datum, out: &mut Vec<u8>| write_text(element, base.into(), environment, out);
            if sql_type.is_array {
                array::write(elements, &write, out);
            } else {
                for (index, element) in elements.iter().enumerate() {
                    out.extend((index > 0).then_some(b' '));
                    write(element, out);
                }
            }
        }
    }
}

/// Appends the text of a date or a timestamp.
fn write_dated(
    datum: &Datum,
    base: BaseType,
    (style, environment): (DateStyle, &dyn Environment),
    out: &mut Vec<u8>,
) {
    if let Datum::Date(date) = datum {
        datetime_output::write_date(*date, style, out);
    } else if let Some((timestamp, _)) = datum.as_timestamp() {
        let zone = (base == BaseType::TimestampTz).then(|| environment.time_zone());
        datetime_output::write_timestamp(timestamp, zone, style, out);
    }
}

/// Returns the text of a date or a timestamp in the format ISO, whatever the session's style is. Other values have none.
pub fn to_iso_text(datum: &Datum, sql_type: SqlType, environment: &dyn Environment) -> Option<String> {
    let mut out = Vec::new();
    write_dated(datum, sql_type.base, (DateStyle::default(), environment), &mut out);
    String::from_utf8(out).ok().filter(|text| !text.is_empty())
}

/// Returns whether this type stores an encoded value in `Datum::Bytes`, as `inet` does.
fn has_own_encoding(base: BaseType) -> bool {
    use BaseType::*;
    matches!(base, Inet | Cidr | Macaddr | Macaddr8 | Tid | TimeTz | TsVector | TsQuery | Vector)
}

/// Appends the text of a value whose type [has its own encoding](has_own_encoding). Returns `None` if the bytes are malformed.
fn write_encoded(datum: &Datum, bytes: &[u8], base: BaseType, out: &mut Vec<u8>) -> Option<()> {
    match base {
        BaseType::Inet => append(out, Inet::from_datum(datum)?),
        BaseType::Cidr => append(out, Inet::from_datum(datum)?.with_prefix()),
        BaseType::TsVector => append(out, SearchVector::decode(bytes).ok()?),
        BaseType::TsQuery => append(out, SearchQuery::decode(bytes).ok()?),
        BaseType::TimeTz => {
            let time = ZonedTime::from_datum(datum)?;
            datetime_output::write_time(time.micros.unsigned_abs(), out);
            append(out, format_offset(time.offset_seconds));
        }
        BaseType::Tid => tuple_id::write(bytes, out),
        BaseType::Vector => vector::write(bytes, out),
        _ => mac_address::write(bytes, out),
    }
    Some(())
}

/// Returns the text of a value, which is empty for NULL.
pub fn to_text(datum: &Datum, sql_type: SqlType, environment: &dyn Environment) -> String {
    let mut out = Vec::new();
    write_text(datum, sql_type, environment, &mut out);
    String::from_utf8(out).unwrap_or_default()
}
