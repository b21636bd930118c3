//! The binary format of values in PostgreSQL's protocol and in `COPY`.

use crate::datum::Datum;
use crate::datum::array::{Dimension, SqlArray, check_dimension_count, element_count};
use crate::datum::padding::write_padded;
use crate::datum::range::SqlRange;
use crate::datum::record::{RecordField, SqlRecord, unreadable_record};
use crate::error::{SqlError, SqlResult};
use crate::json::{Jsonb, validate_json};
use crate::json_path::JsonPath;
use crate::modifier::{MAX_NAME_BYTES, string_value};
use crate::numeric::Numeric;
use crate::scan::{append, check_consumed, decode_utf8, take_array};
use crate::search::{SearchConfig, SearchQuery, SearchVector};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};
use crate::supervision::{check_value_size, count_bytes};
use crate::text::{byte_to_char, char_to_byte};
use crate::{
    Inet, ZonedTime, bits,
    calendar::{Interval, MICROS_PER_DAY, check_date, check_timestamp, is_finite_date, is_finite_timestamp},
    label_path, mac_address, tuple_id, vector,
};

const JSONB_VERSION: u8 = 1;
const NULL_LENGTH: i32 = -1;
const MAX_FIELDS: u32 = 1600;
const MAX_ROW_DEPTH: usize = 16;

/// Reads a value that is not NULL, without applying a modifier.
///
/// Values of users' types are incomplete until [`resolve_user_type`](crate::resolve_user_type) has seen them.
pub fn parse_binary(sql_type: SqlType, bytes: &[u8]) -> SqlResult<Datum> {
    parse_value(sql_type, bytes, 0)
}

/// Reads a value that lies within `depth` rows.
fn parse_value(sql_type: SqlType, bytes: &[u8], depth: usize) -> SqlResult<Datum> {
    count_bytes(bytes.len())?;
    let base = sql_type.base;
    if sql_type.is_array {
        return parse_array(base.into(), bytes, depth);
    }
    Ok(match base {
        BaseType::Name if bytes.len() > MAX_NAME_BYTES => {
            return Err(SqlError::new(SqlState::NAME_TOO_LONG, "identifier too long"));
        }
        BaseType::Unknown
        | BaseType::Text
        | BaseType::Varchar
        | BaseType::Bpchar
        | BaseType::Name
        | BaseType::Refcursor
        | BaseType::Citext => string_value(base, decode_utf8(bytes)?),
        BaseType::Enum(_) => Datum::text(decode_utf8(bytes)?),
        BaseType::Void => check_consumed(bytes).map(|()| Datum::text(""))?,
        BaseType::Char => byte_to_char(u8::from_be_bytes(exactly(bytes)?)),
        BaseType::Bool => Datum::Bool(exactly(bytes)? != [0]),
        BaseType::Int2 => i16::from_be_bytes(exactly(bytes)?).into(),
        BaseType::Int4 => i32::from_be_bytes(exactly(bytes)?).into(),
        BaseType::Int8 | BaseType::Xid8 => i64::from_be_bytes(exactly(bytes)?).into(),
        BaseType::Oid
        | BaseType::RegClass
        | BaseType::RegType
        | BaseType::RegProc
        | BaseType::RegProcedure
        | BaseType::RegRole
        | BaseType::RegNamespace => u32::from_be_bytes(exactly(bytes)?).into(),
        BaseType::Float4 => Datum::Float(f32::from_be_bytes(exactly(bytes)?).into()),
        BaseType::Float8 => Datum::Float(f64::from_be_bytes(exactly(bytes)?)),
        BaseType::Numeric => Datum::Numeric(Numeric::parse_binary(bytes)?),
        BaseType::Bytea => Datum::bytes(bytes),
        BaseType::Date => {
            let date = i32::from_be_bytes(exactly(bytes)?);
            Datum::Date(if is_finite_date(date) { check_date(date.into())? } else { date })
        }
        BaseType::Time => match i64::from_be_bytes(exactly(bytes)?) {
            time @ 0..=MICROS_PER_DAY => Datum::Time(time),
            _ => return Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "time out of range")),
        },
        BaseType::Timestamp | BaseType::TimestampTz => {
            let micros = i64::from_be_bytes(exactly(bytes)?);
            Datum::Timestamp(if is_finite_timestamp(micros) {
                check_timestamp(micros.into())?
            } else {
                micros
            })
        }
        BaseType::Interval => {
            let bits = i128::from_be_bytes(exactly(bytes)?);
            Datum::Interval(Interval {
                micros: (bits >> 64) as i64,
                days: (bits >> 32) as i32,
                months: bits as i32,
            })
        }
        BaseType::Uuid => Datum::Uuid(exactly(bytes)?),
        BaseType::Inet => {
            Inet::parse_binary(bytes).ok_or_else(|| invalid("invalid external \"inet\" value"))?.to_datum()
        }
        BaseType::Cidr => {
            let network = Inet::parse_binary(bytes).filter(|network| network.to_network() == *network);
            network.ok_or_else(|| invalid("invalid external \"cidr\" value"))?.to_datum()
        }
        BaseType::Macaddr => Datum::bytes(exactly::<6>(bytes)?),
        BaseType::Macaddr8 => {
            mac_address::widen(bytes).ok_or_else(|| invalid("invalid external \"macaddr8\" value"))?
        }
        BaseType::Tid => tuple_id::parse_binary(bytes)?,
        BaseType::Vector => vector::parse_binary(bytes)?,
        BaseType::Ltree => label_path::parse(versioned_text(base, bytes)?)?,
        BaseType::Lquery => label_path::PathPattern::parse(versioned_text(base, bytes)?)?.to_string().into(),
        BaseType::TimeTz => ZonedTime::parse_binary(exactly(bytes)?)?.to_datum(),
        BaseType::Bit | BaseType::Varbit => bits::parse_binary(bytes)?,
        BaseType::Int4Range
        | BaseType::Int8Range
        | BaseType::NumRange
        | BaseType::DateRange
        | BaseType::TsRange
        | BaseType::TsTzRange => parse_range(base.range_subtype().unwrap_or(SqlType::INT4), bytes)?.into(),
        BaseType::TsVector => SearchVector::new(SearchVector::decode(bytes)?.lexemes)?.to_datum()?,
        BaseType::TsQuery => SearchQuery::decode(bytes)?.to_datum()?,
        BaseType::RegConfig => SearchConfig::from_oid(u32::from_be_bytes(exactly(bytes)?))?.name().into(),
        BaseType::Json => {
            decode_utf8(bytes).and_then(|text| validate_json(text).map(|()| Datum::text(text)))?
        }
        BaseType::Jsonb => Datum::Jsonb(Jsonb::parse(versioned_text(base, bytes)?)?.into()),
        BaseType::JsonPath => JsonPath::parse(versioned_text(base, bytes)?)?.to_string().into(),
        BaseType::Int4Multirange
        | BaseType::Int8Multirange
        | BaseType::NumMultirange
        | BaseType::DateMultirange
        | BaseType::TsMultirange
        | BaseType::TsTzMultirange => {
            parse_multirange(base.range_of_multirange().unwrap_or(sql_type), bytes)?
        }
        BaseType::Int2Vector => parse_vector(SqlType::INT2, bytes)?,
        BaseType::OidVector => parse_vector(SqlType::OID, bytes)?,
        BaseType::Record => return Err(unreadable_record()),
        BaseType::Composite(_) => parse_row(bytes, depth + 1)?,
    })
}

fn exactly<const N: usize>(mut bytes: &[u8]) -> SqlResult<[u8; N]> {
    let array = take_array(&mut bytes)?;
    check_consumed(bytes).map(|()| array)
}

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_BINARY_REPRESENTATION, message)
}

/// Returns the text after the version byte, in the binary format of a type such as `jsonb`.
fn versioned_text(base: BaseType, mut bytes: &[u8]) -> SqlResult<&str> {
    match take_array(&mut bytes)? {
        [JSONB_VERSION] => decode_utf8(bytes),
        [version] => Err(invalid(format!("unsupported {} version number {version}", SqlType::from(base)))),
    }
}

fn parse_multirange(range_type: SqlType, mut bytes: &[u8]) -> SqlResult<Datum> {
    let mut ranges = Vec::new();
    for _ in 0..take_array(&mut bytes).map(u32::from_be_bytes)? {
        let Datum::Range(range) = parse_with_length(range_type, &mut bytes, 0)? else {
            return Err(invalid("a multirange cannot contain NULL"));
        };
        ranges.push(SqlRange::clone(&range));
        check_value_size(ranges.len() * size_of::<SqlRange>())?;
    }
    check_consumed(bytes).and_then(|()| SqlRange::multirange(ranges))
}

fn parse_range(subtype: SqlType, mut bytes: &[u8]) -> SqlResult<SqlRange> {
    let [flags] = take_array(&mut bytes)?;
    let bounds = SqlRange::decode(flags, || parse_with_length(subtype, &mut bytes, 0))?;
    check_consumed(bytes)?;
    bounds.map_or(Ok(SqlRange::EMPTY), |bounds| SqlRange::new(subtype, bounds))
}

fn parse_vector(element_type: SqlType, bytes: &[u8]) -> SqlResult<Datum> {
    let vector = parse_array(element_type, bytes, 0)?;
    let elements = vector.as_array().unwrap_or_default();
    if elements.contains(&Datum::Null) || !matches!(vector.dimensions(), [] | [Dimension { lower: 0, .. }]) {
        return Err(invalid(format!("invalid {}vector data", element_type.name())));
    }
    Ok(vector)
}

fn parse_array(element_type: SqlType, mut bytes: &[u8], depth: usize) -> SqlResult<Datum> {
    let word = |bytes: &mut &[u8]| take_array(bytes).map(i32::from_be_bytes);
    let (count, flags, oid) = (word(&mut bytes)?, word(&mut bytes)?, word(&mut bytes)?.cast_unsigned());
    if !matches!(flags, 0 | 1) {
        return Err(invalid("invalid array flags"));
    }
    if oid != element_type.oid() {
        let name = SqlType::from_oid(oid).map_or("???".into(), |found| found.to_string());
        let expected = format!("{} ({element_type})", element_type.oid());
        let message =
            format!("binary data has array element type {oid} ({name}) instead of expected {expected}");
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
    }
    let count =
        usize::try_from(count).map_err(|_| invalid(format!("invalid number of dimensions: {count}")))?;
    check_dimension_count(count)?;
    let mut dimensions = Vec::new();
    for _ in 0..count {
        let length = word(&mut bytes)?.cast_unsigned() as usize;
        dimensions.push(Dimension { lower: word(&mut bytes)?, length });
    }
    let (mut elements, mut total_bytes) = (Vec::new(), 0);
    for _ in 0..element_count(&dimensions)? {
        let element = parse_with_length(element_type, &mut bytes, depth)?;
        total_bytes += element.memory_bytes();
        check_value_size(total_bytes)?;
        elements.push(element);
    }
    check_consumed(bytes)?;
    SqlArray::new(&dimensions, elements).map(Datum::Array)
}

fn parse_with_length(sql_type: SqlType, bytes: &mut &[u8], depth: usize) -> SqlResult<Datum> {
    match take_array(bytes).map(i32::from_be_bytes)? {
        NULL_LENGTH => Ok(Datum::Null),
        length => {
            let value = bytes.split_off(..length.cast_unsigned() as usize);
            parse_value(sql_type, value.ok_or_else(|| invalid("insufficient data left in message"))?, depth)
        }
    }
}

/// Reads a row whose fields have the types that the data names, and no names.
fn parse_row(mut bytes: &[u8], depth: usize) -> SqlResult<Datum> {
    let count = take_array(&mut bytes).map(u32::from_be_bytes)?;
    if count > MAX_FIELDS || depth > MAX_ROW_DEPTH {
        return Err(invalid("the row has too many fields, or is nested too deeply"));
    }
    let (mut fields, mut values) = (Vec::new(), Vec::new());
    for _ in 0..count {
        let sql_type = SqlType::try_from(take_array(&mut bytes).map(u32::from_be_bytes)?)?;
        fields.push(RecordField { name: String::new(), sql_type, modifier: -1, collation: None });
        values.push(parse_with_length(sql_type, &mut bytes, depth)?);
    }
    check_consumed(bytes)?;
    SqlRecord::new(fields.into(), values).map(Datum::from)
}

/// Appends a value without its length. NULL appends nothing.
pub fn write_binary(datum: &Datum, sql_type: SqlType, out: &mut Vec<u8>) {
    if count_bytes(datum.own_bytes()).is_err() {
        return;
    }
    match (datum, sql_type.base) {
        (Datum::Null, _) => {}
        (Datum::Bool(value), _) => out.push((*value).into()),
        (Datum::Int(integer), BaseType::Int2) => out.extend((*integer as i16).to_be_bytes()),
        (Datum::Int(integer), BaseType::Int8 | BaseType::Xid8)
        | (Datum::Time(integer) | Datum::Timestamp(integer) | Datum::PreciseTimestamp(integer, _), _) => {
            out.extend(integer.to_be_bytes());
        }
        (Datum::Int(integer), _) => out.extend((*integer as i32).to_be_bytes()),
        (Datum::Float(float), BaseType::Float4) => out.extend((*float as f32).to_be_bytes()),
        (Datum::Float(float), _) => out.extend(float.to_be_bytes()),
        (Datum::Numeric(number), _) => number.write_binary(out),
        (Datum::Text(text), BaseType::Char) => out.push(char_to_byte(text)),
        (Datum::Text(digits), BaseType::Bit | BaseType::Varbit) => bits::write_binary(digits, out),
        (Datum::Text(name), BaseType::RegConfig) => {
            out.extend(SearchConfig::from_name(name).map_or(0, SearchConfig::oid).to_be_bytes())
        }
        (Datum::Text(text), BaseType::JsonPath | BaseType::Ltree | BaseType::Lquery) => {
            out.extend([JSONB_VERSION].into_iter().chain(text.bytes()))
        }
        (Datum::Padded(text, spaces), _) => write_padded(text, *spaces, out),
        (Datum::Text(text) | Datum::Caseless(text), _) => out.extend_from_slice(text.as_bytes()),
        (Datum::Range(range), base) => {
            let (flags, values) = range.encode();
            out.push(flags);
            values.for_each(|value| write_with_length(value, base.range_subtype().unwrap_or(sql_type), out));
        }
        (Datum::Bytes(_), BaseType::TimeTz) => {
            ZonedTime::from_datum(datum).into_iter().for_each(|time| time.write_binary(out))
        }
        (Datum::Enum(value), _) => out.extend_from_slice(value.label.as_bytes()),
        (Datum::Bytes(_), base @ (BaseType::Inet | BaseType::Cidr)) => Inet::from_datum(datum)
            .into_iter()
            .for_each(|inet| inet.write_binary(base == BaseType::Cidr, out)),
        (Datum::Bytes(bytes), BaseType::Tid) => tuple_id::write_binary(bytes, out),
        (Datum::Bytes(bytes), BaseType::Vector) => vector::write_binary(bytes, out),
        (Datum::Bytes(bytes), _) => out.extend_from_slice(bytes),
        (Datum::Date(date), _) => out.extend(date.to_be_bytes()),
        (Datum::Interval(interval), _) => {
            out.extend(interval.micros.to_be_bytes());
            out.extend(interval.days.to_be_bytes());
            out.extend(interval.months.to_be_bytes());
        }
        (Datum::Uuid(uuid), _) => out.extend_from_slice(uuid),
        (Datum::Jsonb(tree), _) => {
            out.push(JSONB_VERSION);
            append(out, tree);
        }
        (Datum::Array(ranges), base)
            if let (Some(range_type), false) = (base.range_of_multirange(), sql_type.is_array) =>
        {
            out.extend((ranges.len() as u32).to_be_bytes());
            ranges.iter().for_each(|range| write_with_length(range, range_type, out));
        }
        (Datum::Array(array), _) => write_array(array, sql_type, out),
        (Datum::Record(record), _) => {
            out.extend((record.values().len() as u32).to_be_bytes());
            for (field, value) in record.shown() {
                out.extend(field.sql_type.oid().to_be_bytes());
                write_with_length(&value, field.sql_type, out);
            }
        }
    }
}

fn write_array(array: &SqlArray, sql_type: SqlType, out: &mut Vec<u8>) {
    let element_type = sql_type.element().unwrap_or(sql_type);
    // An empty array has no dimension, but an empty vector has one.
    let of_vector = [Dimension { lower: 0, length: array.len() }];
    let dimensions = if sql_type.is_array { array.dimensions() } else { &of_vector };
    let header = [dimensions.len() as u32, array.iter().any(Datum::is_null).into(), element_type.oid()];
    let bounds =
        dimensions.iter().flat_map(|dimension| [dimension.length as u32, dimension.lower.cast_unsigned()]);
    out.extend(header.into_iter().chain(bounds).flat_map(u32::to_be_bytes));
    array.iter().for_each(|element| write_with_length(element, element_type, out));
}

fn write_with_length(datum: &Datum, sql_type: SqlType, out: &mut Vec<u8>) {
    out.extend(NULL_LENGTH.to_be_bytes());
    if !datum.is_null() {
        let start = out.len();
        write_binary(datum, sql_type, out);
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
}
