//! Data types of result columns and bind markers, and the text of their values.

use std::fmt;

use core_types::to_hex;

use super::reader::Reader;

/// A data type (section 4.2.5.2 of the protocol specification).
#[derive(Clone, Debug, PartialEq)]
pub(super) enum DataType {
    /// A type without parameters, with its name in CQL.
    Native(&'static str),
    List(Box<DataType>),
    Set(Box<DataType>),
    Map(Box<DataType>, Box<DataType>),
    Tuple(Vec<DataType>),
    /// A user-defined type, with its full name and its fields.
    User(String, Vec<(String, DataType)>),
    /// A vector of numbers.
    Vector {
        element: &'static str,
        element_bytes: usize,
        length: usize,
    },
    /// Any other type, with the name of Cassandra's Java class.
    Custom(String),
}

/// Ids and names of the types without parameters. `duration` has no id in version 4 of the protocol.
const NATIVE: [(u16, &str); 19] = [
    (0x01, "ascii"),
    (0x02, "bigint"),
    (0x03, "blob"),
    (0x04, "boolean"),
    (0x05, "counter"),
    (0x06, "decimal"),
    (0x07, "double"),
    (0x08, "float"),
    (0x09, "int"),
    (0x0b, "timestamp"),
    (0x0c, "uuid"),
    (0x0d, "text"),
    (0x0e, "varint"),
    (0x0f, "timeuuid"),
    (0x10, "inet"),
    (0x11, "date"),
    (0x12, "time"),
    (0x13, "smallint"),
    (0x14, "tinyint"),
];

/// Package of Cassandra's Java classes for data types.
const PACKAGE: &str = "org.apache.cassandra.db.marshal.";

/// Java class, name and length in bytes of the types whose vectors are decoded.
const VECTOR_ELEMENTS: [(&str, &str, usize); 4] = [
    ("Int32Type", "int", 4),
    ("LongType", "bigint", 8),
    ("FloatType", "float", 4),
    ("DoubleType", "double", 8),
];

impl DataType {
    pub(super) fn decode(reader: &mut Reader<'_>) -> Option<DataType> {
        let boxed = |reader: &mut Reader<'_>| DataType::decode(reader).map(Box::new);
        Some(match reader.short()? {
            0x00 => DataType::of_class(&reader.string()?),
            0x20 => DataType::List(boxed(reader)?),
            0x21 => DataType::Map(boxed(reader)?, boxed(reader)?),
            0x22 => DataType::Set(boxed(reader)?),
            0x30 => {
                let name = reader.full_name()?;
                let count = reader.short()?;
                let fields = (0..count).map(|_| Some((reader.string()?, DataType::decode(reader)?)));
                DataType::User(name, fields.collect::<Option<_>>()?)
            }
            0x31 => {
                let count = reader.short()?;
                DataType::Tuple((0..count).map(|_| DataType::decode(reader)).collect::<Option<_>>()?)
            }
            id => DataType::Native(NATIVE.iter().find(|(known, _)| *known == id)?.1),
        })
    }

    /// Returns the type without parameters that has the name `name` in CQL.
    pub(super) fn named(name: &str) -> Option<DataType> {
        let name = if name == "varchar" { "text" } else { name };
        Some(DataType::Native(NATIVE.iter().find(|(_, known)| *known == name)?.1))
    }

    /// Returns the type that the protocol describes by the name of a Java class.
    fn of_class(class: &str) -> DataType {
        if class.strip_prefix(PACKAGE) == Some("DurationType") {
            return DataType::Native("duration");
        }
        DataType::vector(class).unwrap_or_else(|| DataType::Custom(class.to_owned()))
    }

    fn vector(class: &str) -> Option<DataType> {
        let parameters = class.strip_prefix(PACKAGE)?.strip_prefix("VectorType(")?.strip_suffix(')')?;
        let (element_class, length) = parameters.strip_prefix(PACKAGE)?.split_once(" , ")?;
        let known = VECTOR_ELEMENTS.iter().find(|(class, ..)| *class == element_class);
        let (_, element, element_bytes) = *known?;
        Some(DataType::Vector { element, element_bytes, length: length.parse().ok()? })
    }

    /// Returns the text of a value in the notation of the stories: a CQL constant, or bytes in hex.
    pub(super) fn value_text(&self, value: Option<&[u8]>) -> String {
        match value {
            None => "null".to_owned(),
            Some([]) => "(empty)".to_owned(),
            Some(value) => self.constant(value).unwrap_or_else(|| hex(value)),
        }
    }

    /// Returns a value as a CQL constant. Returns `None` if the value is invalid, and for types whose values are shown
    /// in hex.
    fn constant(&self, value: &[u8]) -> Option<String> {
        let mut reader = Reader(value);
        let text = match self {
            DataType::Native("text" | "ascii") => {
                format!("'{}'", std::str::from_utf8(reader.take(value.len())?).ok()?)
            }
            DataType::Native("int") => reader.int()?.to_string(),
            DataType::Native("bigint" | "counter" | "timestamp") => {
                i64::from_be_bytes(reader.array()?).to_string()
            }
            DataType::Native("double") => f64::from_be_bytes(reader.array()?).to_string(),
            DataType::Native("boolean") => (reader.array::<1>()? != [0]).to_string(),
            DataType::Native(_) | DataType::Custom(_) => return None,
            DataType::List(element) => format!("[{}]", elements(element, &mut reader)?),
            DataType::Set(element) => format!("{{{}}}", elements(element, &mut reader)?),
            DataType::Map(keys, values) => {
                let count = reader.count()?;
                let entries = (0..count).map(|_| {
                    let key = keys.value_text(reader.value()?);
                    Some(format!("{key}: {}", values.value_text(reader.value()?)))
                });
                format!("{{{}}}", joined(entries)?)
            }
            DataType::Tuple(types) => {
                let components = types.iter().map(|ty| Some(ty.value_text(component(&mut reader)?)));
                format!("({})", joined(components)?)
            }
            DataType::User(_, fields) => {
                let fields = fields
                    .iter()
                    .map(|(name, ty)| Some(format!("{name}: {}", ty.value_text(component(&mut reader)?))));
                format!("{{{}}}", joined(fields)?)
            }
            DataType::Vector { element, element_bytes, length } => {
                let element = DataType::Native(element);
                let elements =
                    (0..*length).map(|_| Some(element.value_text(Some(reader.take(*element_bytes)?))));
                format!("[{}]", joined(elements)?)
            }
        };
        reader.0.is_empty().then_some(text)
    }
}

/// Reads a component of a tuple or user-defined type. Components that are missing at the end are null.
fn component<'a>(reader: &mut Reader<'a>) -> Option<Option<&'a [u8]>> {
    if reader.0.is_empty() { Some(None) } else { reader.value() }
}

/// Reads the elements of a list or set.
fn elements(ty: &DataType, reader: &mut Reader<'_>) -> Option<String> {
    let count = reader.count()?;
    joined((0..count).map(|_| Some(ty.value_text(reader.value()?))))
}

fn joined(texts: impl Iterator<Item = Option<String>>) -> Option<String> {
    texts.collect::<Option<Vec<_>>>().map(|texts| texts.join(", "))
}

fn hex(bytes: &[u8]) -> String {
    format!("0x{}", to_hex(bytes))
}

impl fmt::Display for DataType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DataType::Native(name) => f.write_str(name),
            DataType::List(element) => write!(f, "list<{element}>"),
            DataType::Set(element) => write!(f, "set<{element}>"),
            DataType::Map(key, value) => write!(f, "map<{key}, {value}>"),
            DataType::Tuple(types) => {
                let types: Vec<String> = types.iter().map(ToString::to_string).collect();
                write!(f, "tuple<{}>", types.join(", "))
            }
            // As in stories, without the keyspace.
            DataType::User(name, _) => f.write_str(name.rsplit('.').next().unwrap_or(name)),
            DataType::Custom(name) => f.write_str(name),
            DataType::Vector { element, length, .. } => write!(f, "vector<{element}, {length}>"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn values_are_printed_as_constants() {
        let int = || Box::new(DataType::Native("int"));
        let one = [0, 0, 0, 4, 0, 0, 0, 1];
        let list = [&[0, 0, 0, 1][..], &one].concat();
        assert_eq!(DataType::List(int()).value_text(Some(&list)), "[1]");
        assert_eq!(DataType::Set(int()).value_text(Some(&list)), "{1}");
        assert_eq!(DataType::Set(int()).value_text(Some(&list[..9])), "0x000000010000000400");
        let map = [&[0, 0, 0, 1][..], &one, &[0xff; 4]].concat();
        assert_eq!(DataType::Map(int(), int()).value_text(Some(&map)), "{1: null}");
        let pair = DataType::Tuple(vec![*int(), DataType::Native("text")]);
        assert_eq!(pair.value_text(Some(&one)), "(1, null)", "an added component is null in older values");
        assert_eq!(DataType::Native("text").value_text(Some(b"")), "(empty)");
        assert_eq!(DataType::Native("varint").value_text(Some(&[7])), "0x07");
    }

    #[test]
    fn vectors_and_durations_are_recognized_by_their_class() {
        let class = format!("{PACKAGE}VectorType({PACKAGE}Int32Type , 2)");
        let vector = DataType::of_class(&class);
        assert_eq!(vector.to_string(), "vector<int, 2>");
        assert_eq!(vector.value_text(Some(&[0, 0, 0, 1, 0, 0, 0, 2])), "[1, 2]");
        assert_eq!(DataType::of_class(&format!("{PACKAGE}DurationType")), DataType::Native("duration"));
        assert_eq!(DataType::of_class("a.B"), DataType::Custom("a.B".to_owned()));
    }

    #[test]
    fn nested_types_are_decoded() {
        let bytes = [0, 0x21, 0, 0x0d, 0, 0x31, 0, 2, 0, 9, 0, 0x22, 0, 2];
        let mut reader = Reader(&bytes);
        let ty = DataType::decode(&mut reader).unwrap();
        assert_eq!((ty.to_string().as_str(), reader.0.len()), ("map<text, tuple<int, set<bigint>>>", 0));
    }
}
