//! Values of all types, and their order.

pub(crate) mod array;
pub(crate) mod padding;
pub(crate) mod range;
pub(crate) mod record;

use std::cmp::Ordering;
use std::sync::Arc;

use crate::calendar::Interval;
use crate::datum::array::{Dimension, SqlArray};
use crate::datum::range::SqlRange;
use crate::datum::record::SqlRecord;
use crate::error::SqlResult;
use crate::json::Jsonb;
use crate::numeric::Numeric;
use crate::supervision::check_value_size;

/// A value of SQL. Several types share a variant, so code that needs the type gets it separately.
///
/// The order is SQL's sort order among values of one type. NULL is last and equals NULL, NaN is the greatest
/// number, and text is ordered by its bytes. Clones share their content.
#[derive(Clone, Debug, Default)]
pub enum Datum {
    #[default]
    Null,
    Bool(bool),
    /// An integer of any size, or an OID.
    Int(i64),
    /// A `double precision`, or a `real` converted without loss.
    Float(f64),
    Numeric(Numeric),
    /// A value of a text type, `unknown` or `json`. A `char(n)` lacks its trailing spaces. A bit string has the digits 0 and 1.
    Text(Arc<str>),
    /// A `char` whose type has no length, and the number of its trailing spaces. Only its output has them, as it equals the text.
    Padded(Arc<str>, u32),
    /// A `citext`, which compares as its lower case does.
    Caseless(Arc<str>),
    /// A `bytea`, or a value of a type with its own encoding, such as [`Inet`](crate::Inet).
    Bytes(Arc<[u8]>),
    /// Days since 2000-01-01.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since 2000-01-01, which are in UTC for a timestamp with time zone.
    Timestamp(i64),
    /// A timestamp, and the 1 to 999 nanoseconds after it. Only clients of Spanner send such values, and only they see the
    /// nanoseconds. Comparisons use them, and functions drop them.
    PreciseTimestamp(i64, u16),
    Interval(Interval),
    Uuid([u8; 16]),
    /// A `jsonb` document. Build it with [`Datum::jsonb`], which checks the limits.
    Jsonb(Arc<Jsonb>),
    Array(SqlArray),
    Enum(Arc<EnumValue>),
    Record(Arc<SqlRecord>),
    Range(Arc<SqlRange>),
}

const _: () = assert!(size_of::<Datum>() <= 24);

/// A value of an enum type. It holds its rank and label, so sorting and output do not need the schema.
#[derive(Debug)]
pub struct EnumValue {
    /// Orders the values of one type, and never changes.
    pub rank: i64,
    pub label: Box<str>,
}

impl Datum {
    pub fn text(text: impl Into<Arc<str>>) -> Self {
        Self::Text(text.into())
    }

    pub fn bytes(bytes: impl Into<Arc<[u8]>>) -> Self {
        Self::Bytes(bytes.into())
    }

    pub fn enum_value(rank: i64, label: &str) -> Self {
        Self::Enum(Arc::new(EnumValue { rank, label: label.into() }))
    }

    /// Wraps a document, and fails if it is too deep or too large.
    pub fn jsonb(tree: Jsonb) -> SqlResult<Self> {
        tree.check_limits()?;
        Ok(Self::Jsonb(Arc::new(tree)))
    }

    /// Builds an array whose first subscript is 1.
    pub fn array(elements: Vec<Self>) -> Self {
        Self::Array(SqlArray::unchecked(&[Dimension::from_one(elements.len())], elements))
    }

    /// Builds an array whose first subscript is 0, such as an `int2vector`.
    pub fn vector(elements: Vec<Self>) -> Self {
        Self::Array(SqlArray::unchecked(&[Dimension { lower: 0, length: elements.len() }], elements))
    }

    /// Builds a timestamp from microseconds since 2000, and fewer than 1,000 further nanoseconds.
    pub fn timestamp(micros: i64, nanos: u16) -> Self {
        if nanos == 0 { Self::Timestamp(micros) } else { Self::PreciseTimestamp(micros, nanos) }
    }

    /// Returns the arguments of [`Datum::timestamp`], if the value is a timestamp.
    pub fn as_timestamp(&self) -> Option<(i64, u16)> {
        match *self {
            Self::Timestamp(micros) => Some((micros, 0)),
            Self::PreciseTimestamp(micros, nanos) => Some((micros, nanos)),
            _ => None,
        }
    }

    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    pub fn as_bool(&self) -> Option<bool> {
        if let Self::Bool(value) = self { Some(*value) } else { None }
    }

    pub fn as_int(&self) -> Option<i64> {
        if let Self::Int(value) = self { Some(*value) } else { None }
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Self::Text(text) | Self::Padded(text, _) | Self::Caseless(text) = self {
            Some(text)
        } else {
            None
        }
    }

    /// Returns the length of a text or a byte string in bytes, and 0 for other values.
    #[inline]
    pub fn string_bytes(&self) -> usize {
        if let Self::Bytes(bytes) = self { bytes.len() } else { self.as_str().map_or(0, str::len) }
    }

    pub fn as_array(&self) -> Option<&[Self]> {
        if let Self::Array(array) = self { Some(array) } else { None }
    }

    /// Returns the dimensions of an array. Other values have none.
    pub fn dimensions(&self) -> &[Dimension] {
        if let Self::Array(array) = self { array.dimensions() } else { &[] }
    }

    /// Estimates the size in memory, including the datum itself and content that it shares.
    pub fn memory_bytes(&self) -> usize {
        const COUNTER_BYTES: usize = 2 * size_of::<usize>();
        size_of::<Self>()
            + match self {
                Self::Numeric(number) => number.memory_bytes(),
                Self::Text(text) | Self::Caseless(text) => COUNTER_BYTES + text.len(),
                // The spaces count, because the output must fit too.
                Self::Padded(text, spaces) => COUNTER_BYTES + text.len() + *spaces as usize,
                Self::Range(range) => {
                    COUNTER_BYTES
                        + range.bounds().iter().map(|bound| bound.value.memory_bytes()).sum::<usize>()
                }
                Self::Bytes(bytes) => COUNTER_BYTES + bytes.len(),
                Self::Enum(value) => COUNTER_BYTES + size_of::<EnumValue>() + value.label.len(),
                Self::Jsonb(tree) => COUNTER_BYTES + tree.memory_bytes(),
                Self::Array(array) => COUNTER_BYTES + array.memory_bytes(),
                Self::Record(record) => COUNTER_BYTES + record.memory_bytes(),
                _ => 0,
            }
    }

    /// Estimates the size without the values in an array, a row or a document, in constant time.
    pub fn own_bytes(&self) -> usize {
        match self {
            Self::Jsonb(_) | Self::Array(_) | Self::Record(_) => size_of::<Self>(),
            _ => self.memory_bytes(),
        }
    }

    /// Returns whether the value is a text, bytes, `jsonb`, an array or a row of which no clone exists.
    pub fn is_sole_owner(&self) -> bool {
        match self {
            Self::Text(text) | Self::Caseless(text) => Arc::strong_count(text) == 1,
            Self::Bytes(bytes) => Arc::strong_count(bytes) == 1,
            Self::Jsonb(tree) => Arc::strong_count(tree) == 1,
            Self::Array(array) => array.is_sole_owner(),
            Self::Record(record) => Arc::strong_count(record) == 1,
            _ => false,
        }
    }

    /// Replaces each element of an array that is not NULL. Other values stay as they are.
    pub fn map_elements(self, mut change: impl FnMut(Self) -> SqlResult<Self>) -> SqlResult<Self> {
        let Self::Array(array) = self else { return Ok(self) };
        let mut total_bytes = 0;
        let elements = array.iter().map(|element| {
            let changed = if element.is_null() { Self::Null } else { change(element.clone())? };
            total_bytes += changed.memory_bytes();
            check_value_size(total_bytes).map(|()| changed)
        });
        Ok(Self::Array(SqlArray::unchecked(array.dimensions(), elements.collect::<SqlResult<_>>()?)))
    }

    /// Orders the variants, which keeps the order total even among values of different types.
    ///
    /// Keys on disk begin with this number.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            Self::Bool(_) => rank::BOOL,
            Self::Int(_) => 0x20,
            Self::Float(_) => 0x30,
            Self::Numeric(_) => 0x38,
            Self::Text(_) | Self::Padded(..) => rank::TEXT,
            Self::Bytes(_) => rank::BYTES,
            Self::Date(_) => rank::DATE,
            Self::Time(_) => rank::TIME,
            Self::Timestamp(_) | Self::PreciseTimestamp(..) => rank::TIMESTAMP,
            Self::Interval(_) => 0x68,
            Self::Uuid(_) => rank::UUID,
            Self::Jsonb(_) => 0x78,
            Self::Array(_) => 0x80,
            Self::Enum(_) => 0x88,
            Self::Record(_) => 0x90,
            Self::Range(_) => 0x98,
            Self::Caseless(_) => 0xa0,
            Self::Null => rank::NULL,
        }
    }
}

/// The ranks of the variants that can be read from keys.
pub(crate) mod rank {
    pub(crate) const BOOL: u8 = 0x08;
    pub(crate) const TEXT: u8 = 0x40;
    pub(crate) const BYTES: u8 = 0x48;
    pub(crate) const DATE: u8 = 0x50;
    pub(crate) const TIME: u8 = 0x58;
    pub(crate) const TIMESTAMP: u8 = 0x60;
    pub(crate) const UUID: u8 = 0x70;
    pub(crate) const NULL: u8 = 0xf0;
}

/// Lists the characters by which a `citext` is compared.
pub(crate) fn folded(text: &str) -> impl Iterator<Item = char> {
    text.chars().filter_map(|character| character.to_lowercase().next())
}

impl Ord for Datum {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Bool(left), Self::Bool(right)) => left.cmp(right),
            (Self::Int(left), Self::Int(right))
            | (Self::Time(left), Self::Time(right))
            | (Self::Timestamp(left), Self::Timestamp(right)) => left.cmp(right),
            (Self::Float(left), Self::Float(right)) => {
                left.partial_cmp(right).unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()))
            }
            (Self::Numeric(left), Self::Numeric(right)) => left.cmp(right),
            (Self::Text(left) | Self::Padded(left, _), Self::Text(right) | Self::Padded(right, _)) => {
                left.cmp(right)
            }
            (Self::Bytes(left), Self::Bytes(right)) => left.cmp(right),
            (Self::Date(left), Self::Date(right)) => left.cmp(right),
            (Self::Interval(left), Self::Interval(right)) => left.cmp(right),
            (Self::Uuid(left), Self::Uuid(right)) => left.cmp(right),
            (Self::Jsonb(left), Self::Jsonb(right)) => left.cmp(right),
            (Self::Array(left), Self::Array(right)) => left.cmp(right),
            (Self::Enum(left), Self::Enum(right)) => left.rank.cmp(&right.rank),
            (Self::Record(left), Self::Record(right)) => left.values().cmp(right.values()),
            (Self::Range(left), Self::Range(right)) => left.places().cmp(&right.places()),
            (Self::Caseless(left), Self::Caseless(right)) => folded(left).cmp(folded(right)),
            _ => (self.rank(), self.as_timestamp()).cmp(&(other.rank(), other.as_timestamp())),
        }
    }
}

impl PartialOrd for Datum {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Datum {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Datum {}

macro_rules! conversions {
    ($($source:ty => $variant:ident,)*) => {$(
        impl From<$source> for Datum {
            fn from(value: $source) -> Self {
                Self::$variant(value.into())
            }
        }
    )*};
}

conversions! {
    bool => Bool,
    i16 => Int,
    i32 => Int,
    i64 => Int,
    u32 => Int,
    f64 => Float,
    Numeric => Numeric,
    &str => Text,
    String => Text,
    Interval => Interval,
    SqlArray => Array,
    SqlRecord => Record,
    SqlRange => Range,
}

impl<T: Into<Datum>> From<Option<T>> for Datum {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}
