//! Defines the data types of CQL, and converts, validates and compares their values.
//!
//! The whole crate keeps values in the protocol's format. For example, an `int` has four big-endian bytes. So values
//! can be stored and returned without conversion. [`literal`] converts literals to this format. [`validate()`] checks
//! values that clients have sent. [`order`] compares values. [`keys`] encodes clustering keys in an order-preserving
//! way. [`composite`] splits and joins values that consist of other values, and [`elements`] converts them to the
//! elements that the store keeps for collections that are not frozen. [`number`] calculates with numbers. [`json`]
//! converts values to JSON and back.

mod big_decimal;
pub(crate) mod composite;
mod decimal;
mod duration;
pub(crate) mod elements;
mod java_class;
pub(crate) mod json;
pub(crate) mod keys;
mod literal;
mod name;
pub(crate) mod number;
mod order;
pub(crate) mod partition_key;
pub(crate) mod sorted;
mod text;
mod time;
mod tuple_text;
mod user_types;
pub(crate) mod uuid;
mod validate;
mod vint;
pub(crate) mod written_forms;

use std::{mem::discriminant, sync::Arc};

pub(crate) use big_decimal::BigDecimal;
pub(crate) use duration::{moved_by, rounded_down};
pub(crate) use java_class::MARSHAL_PACKAGE;
pub(crate) use literal::{fits, literal_value, preferred_type};
pub(crate) use number::java_double;
pub(crate) use order::compare;
pub(crate) use text::value_text;
pub(crate) use time::{MICROS_PER_SECOND, date_to_millis, micros_to_time, millis_to_date};
#[cfg(test)]
pub(crate) use user_types::tests::type_of;
pub(crate) use validate::validate;

/// A native data type, which is not composed of other types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Native {
    Ascii,
    Bigint,
    Blob,
    Boolean,
    Counter,
    Date,
    Decimal,
    Double,
    Duration,
    Float,
    Inet,
    Int,
    Smallint,
    /// Also called `varchar`.
    Text,
    Time,
    Timestamp,
    Timeuuid,
    Tinyint,
    Uuid,
    Varint,
}

/// A data type of CQL. `Display` prints the type in Cassandra's notation, which [`CqlType::parse`] can parse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CqlType {
    Native(Native),
    List(Box<CqlType>),
    Set(Box<CqlType>),
    Map(Box<CqlType>, Box<CqlType>),
    /// A tuple. Tuples are always frozen, and are printed as `frozen<tuple<...>>`.
    Tuple(Vec<CqlType>),
    /// A user-defined type, identified by its name.
    Udt(Arc<UserType>),
    /// A vector with this number of elements. Vectors are always frozen, but are printed without `frozen`.
    Vector(Box<CqlType>, u32),
    /// A frozen collection or user-defined type, whose value can only be written as a whole. All collections and
    /// user-defined types within it are frozen too. The protocol does not tell clients whether a type is frozen.
    Frozen(Box<CqlType>),
    /// A custom type, identified by the name of its Java class.
    Custom(String),
}

/// A user-defined type. `fields` is empty if only the name of the type is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UserType {
    /// Keyspace of the type. `None` means the keyspace of the table that uses the type.
    pub(crate) keyspace: Option<String>,
    pub(crate) name: String,
    pub(crate) fields: Vec<(String, CqlType)>,
}

impl CqlType {
    pub(crate) const INT: CqlType = CqlType::Native(Native::Int);
    pub(crate) const BIGINT: CqlType = CqlType::Native(Native::Bigint);
    pub(crate) const BOOLEAN: CqlType = CqlType::Native(Native::Boolean);

    /// Returns the protocol's id for the type (section 4.2.5.2 of the specification of version 4). In a message, some
    /// ids are followed by more data: the element types of a collection, tuple or user-defined type, or the class name
    /// of a custom type (id 0).
    pub(crate) fn wire_id(&self) -> u16 {
        match self {
            CqlType::Native(native) => native.wire_id(),
            CqlType::List(_) => 0x20,
            CqlType::Map(..) => 0x21,
            CqlType::Set(_) => 0x22,
            CqlType::Udt(_) => 0x30,
            CqlType::Tuple(_) => 0x31,
            CqlType::Frozen(inner) => inner.wire_id(),
            CqlType::Vector(..) | CqlType::Custom(_) => 0x00,
        }
    }

    /// Returns true if values of type `other` can be assigned to this type, because their bytes are also valid for this
    /// type. The check is needed for function results and for terms with a type hint. This method corresponds to
    /// Cassandra's `isValueCompatibleWith`.
    pub(crate) fn accepts(&self, other: &CqlType) -> bool {
        match (self, other) {
            (CqlType::Native(this), CqlType::Native(other)) => this.accepts(*other),
            (CqlType::Native(Native::Blob), _) => true,
            (CqlType::Custom(this), CqlType::Custom(other)) => this == other,
            // Type hints contain only the names of user-defined types.
            (CqlType::Udt(this), CqlType::Udt(other)) => this.name == other.name,
            (CqlType::Vector(_, this), CqlType::Vector(_, other)) if this != other => false,
            _ => {
                let (this, others) = (self.parts(), other.parts());
                discriminant(self) == discriminant(other)
                    && this.len() >= others.len()
                    && this.iter().zip(others).all(|(this, other)| this.accepts(other))
            }
        }
    }

    /// Returns the native type, or `None` if this type is not native.
    pub(crate) fn native(&self) -> Option<Native> {
        match self {
            CqlType::Native(native) => Some(*native),
            _ => None,
        }
    }

    /// Returns the type itself, without `frozen<...>` around it.
    pub(crate) fn unfrozen(&self) -> &CqlType {
        match self {
            CqlType::Frozen(inner) => inner,
            _ => self,
        }
    }

    /// Returns the types of the elements, components or fields of this type.
    pub(crate) fn parts(&self) -> Vec<&CqlType> {
        match self {
            CqlType::Native(_) | CqlType::Custom(_) => Vec::new(),
            CqlType::List(inner)
            | CqlType::Set(inner)
            | CqlType::Vector(inner, _)
            | CqlType::Frozen(inner) => vec![&**inner],
            CqlType::Map(key, value) => vec![&**key, &**value],
            CqlType::Tuple(parts) => parts.iter().collect(),
            CqlType::Udt(udt) => udt.fields.iter().map(|(_, ty)| ty).collect(),
        }
    }

    /// Returns true for lists, sets and maps, whether they are frozen or not.
    pub(crate) fn is_collection(&self) -> bool {
        matches!(self.unfrozen(), CqlType::List(_) | CqlType::Set(_) | CqlType::Map(..))
    }

    /// Returns true if a column of this type consists of several elements, which are written and deleted one by one:
    /// collections and user-defined types that are not frozen, and counters.
    pub(crate) fn is_multi_cell(&self) -> bool {
        match self {
            CqlType::List(_) | CqlType::Set(_) | CqlType::Map(..) | CqlType::Udt(_) => true,
            _ => self.native() == Some(Native::Counter),
        }
    }

    /// Returns true if vectors and functions treat the empty value of this type as null. The empty values of texts,
    /// blobs and composite types are not null.
    pub(crate) fn treats_empty_as_null(&self) -> bool {
        self.native().is_some_and(|native| !matches!(native, Native::Ascii | Native::Blob | Native::Text))
    }

    /// Returns true if the type is `duration` or contains a `duration`. Values of such types cannot be ordered.
    pub(crate) fn references_duration(&self) -> bool {
        self.native() == Some(Native::Duration) || self.parts().into_iter().any(CqlType::references_duration)
    }

    /// Returns true if this type is the user-defined type `name` or contains it.
    pub(crate) fn references_user_type(&self, name: &str) -> bool {
        matches!(self, CqlType::Udt(udt) if udt.name == name)
            || self.parts().into_iter().any(|part| part.references_user_type(name))
    }
}

/// Returns the one of `types` to which the values of all of them can be assigned. Returns `None` if there is none.
pub(crate) fn common_type_of(types: impl IntoIterator<Item = CqlType>) -> Option<CqlType> {
    let types: Vec<CqlType> = types.into_iter().collect();
    types.iter().find(|ty| types.iter().all(|other| ty.accepts(other))).cloned()
}

impl Native {
    /// All native types with their CQL names, sorted by name for a binary search.
    pub(crate) const NAMES: [(Native, &str); 20] = [
        (Native::Ascii, "ascii"),
        (Native::Bigint, "bigint"),
        (Native::Blob, "blob"),
        (Native::Boolean, "boolean"),
        (Native::Counter, "counter"),
        (Native::Date, "date"),
        (Native::Decimal, "decimal"),
        (Native::Double, "double"),
        (Native::Duration, "duration"),
        (Native::Float, "float"),
        (Native::Inet, "inet"),
        (Native::Int, "int"),
        (Native::Smallint, "smallint"),
        (Native::Text, "text"),
        (Native::Time, "time"),
        (Native::Timestamp, "timestamp"),
        (Native::Timeuuid, "timeuuid"),
        (Native::Tinyint, "tinyint"),
        (Native::Uuid, "uuid"),
        (Native::Varint, "varint"),
    ];

    fn accepts(self, other: Native) -> bool {
        use Native as N;
        self == other
            || matches!(
                (self, other),
                (N::Blob, _)
                    | (N::Text, N::Ascii)
                    | (N::Uuid, N::Timeuuid)
                    | (N::Bigint, N::Timestamp)
                    | (N::Timestamp | N::Time, N::Bigint)
                    | (N::Varint, N::Bigint | N::Int | N::Timestamp)
                    | (N::Date, N::Int)
            )
    }

    fn wire_id(self) -> u16 {
        match self {
            Native::Ascii => 0x01,
            Native::Bigint => 0x02,
            Native::Blob => 0x03,
            Native::Boolean => 0x04,
            Native::Counter => 0x05,
            Native::Decimal => 0x06,
            Native::Double => 0x07,
            Native::Float => 0x08,
            Native::Int => 0x09,
            Native::Timestamp => 0x0b,
            Native::Uuid => 0x0c,
            Native::Text => 0x0d,
            Native::Varint => 0x0e,
            Native::Timeuuid => 0x0f,
            Native::Inet => 0x10,
            Native::Date => 0x11,
            Native::Time => 0x12,
            Native::Smallint => 0x13,
            Native::Tinyint => 0x14,
            Native::Duration => 0x15,
        }
    }
}
