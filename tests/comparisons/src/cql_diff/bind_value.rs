//! Values of the directive `@ bind`: parses them, and encodes them for the bind markers of a prepared statement.
//!
//! Text, `true`, UUIDs and blobs have one encoding, whatever the type of the marker is. Numbers are encoded as the
//! marker's type, or as `int` and `double` if that type is not a number. A type before the value, as in `(bigint) 5`,
//! replaces the marker's type. A value of a user-defined type is written as a tuple.

use core_types::from_hex;

use super::data_type::DataType;

/// A value for a bind marker.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum BindValue {
    Null,
    /// A value that leaves the column unchanged.
    Unset,
    /// Text, a UUID, a blob or a boolean, encoded.
    Bytes(Vec<u8>),
    Integer(i64),
    Float(f64),
    /// A list, a set or a vector.
    List(Vec<BindValue>),
    Map(Vec<(BindValue, BindValue)>),
    Tuple(Vec<BindValue>),
    Typed(DataType, Box<BindValue>),
}

/// Parses values that are separated by commas.
pub(super) fn parse(text: &str) -> Option<Vec<BindValue>> {
    let list = format!("[{text}]");
    let mut parser = Parser { rest: &list };
    match parser.value()? {
        BindValue::List(values) if parser.rest.is_empty() => Some(values),
        _ => None,
    }
}

struct Parser<'a> {
    rest: &'a str,
}

impl Parser<'_> {
    /// Skips white space, and then `symbol` if it follows. Returns true if `symbol` was skipped.
    fn skips(&mut self, symbol: char) -> bool {
        self.rest = self.rest.trim_start();
        let rest = self.rest.strip_prefix(symbol);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn value(&mut self) -> Option<BindValue> {
        if self.skips('[') {
            self.items(']', Parser::value).map(BindValue::List)
        } else if self.skips('{') {
            self.set_or_map()
        } else if self.skips('(') {
            self.typed_value_or_tuple()
        } else if self.skips('\'') {
            self.text()
        } else {
            self.word()
        }
    }

    /// Parses items that are separated by commas, up to the symbol `end`.
    fn items<T>(&mut self, end: char, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !self.skips(end) {
            if !items.is_empty() && !self.skips(',') {
                return None;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn set_or_map(&mut self) -> Option<BindValue> {
        let items = self.items('}', |parser| {
            let key = parser.value()?;
            let value = if parser.skips(':') { Some(parser.value()?) } else { None };
            Some((key, value))
        })?;
        if items.iter().all(|(_, value)| value.is_none()) {
            return Some(BindValue::List(items.into_iter().map(|(key, _)| key).collect()));
        }
        let entries = items.into_iter().map(|(key, value)| Some((key, value?)));
        entries.collect::<Option<_>>().map(BindValue::Map)
    }

    fn typed_value_or_tuple(&mut self) -> Option<BindValue> {
        if let Some((name, rest)) = self.rest.split_once(')')
            && let Some(ty) = DataType::named(name.trim())
        {
            self.rest = rest.trim_start();
            // Text that would have to be converted, such as `(timestamp) '2024-01-01'`, is not supported.
            if self.rest.starts_with('\'') && !matches!(ty, DataType::Native("text" | "ascii")) {
                return None;
            }
            return Some(BindValue::Typed(ty, Box::new(self.value()?)));
        }
        self.items(')', Parser::value).map(BindValue::Tuple)
    }

    /// Parses the rest of a string. A quote within the string is doubled.
    fn text(&mut self) -> Option<BindValue> {
        let mut text = String::new();
        loop {
            let (part, rest) = self.rest.split_once('\'')?;
            text.push_str(part);
            let Some(rest) = rest.strip_prefix('\'') else {
                self.rest = rest;
                return Some(BindValue::Bytes(text.into_bytes()));
            };
            text.push('\'');
            self.rest = rest;
        }
    }

    fn word(&mut self) -> Option<BindValue> {
        let end = self.rest.find([',', ':', ']', '}', ')', ' ']).unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        match word {
            "null" => Some(BindValue::Null),
            "unset" => Some(BindValue::Unset),
            "true" => Some(BindValue::Bytes(vec![1])),
            "false" => Some(BindValue::Bytes(vec![0])),
            _ => number(word).or_else(|| blob_or_uuid(word).map(BindValue::Bytes)),
        }
    }
}

fn number(word: &str) -> Option<BindValue> {
    let integer = word.parse().ok().map(BindValue::Integer);
    integer.or_else(|| word.parse().ok().map(BindValue::Float))
}

fn blob_or_uuid(word: &str) -> Option<Vec<u8>> {
    match word.strip_prefix("0x") {
        Some(digits) => from_hex(digits),
        None if word.len() == 36 => from_hex(&word.replace('-', "")),
        None => None,
    }
}

/// Encodes the values for markers with these types, as EXECUTE contains them.
pub(super) fn encode(values: &[BindValue], types: &[&DataType]) -> Vec<u8> {
    let mut out = (values.len() as u16).to_be_bytes().to_vec();
    for (at, value) in values.iter().enumerate() {
        value.encode(types.get(at).copied(), &mut out);
    }
    out
}

impl BindValue {
    /// Appends the length of the value and its bytes. `ty` is the expected type, if it is known.
    fn encode(&self, ty: Option<&DataType>, out: &mut Vec<u8>) {
        let mut bytes: Vec<u8> = Vec::new();
        match self {
            BindValue::Null => return out.extend_from_slice(&(-1_i32).to_be_bytes()),
            BindValue::Unset => return out.extend_from_slice(&(-2_i32).to_be_bytes()),
            BindValue::Typed(ty, value) => return value.encode(Some(ty), out),
            BindValue::Bytes(value) => bytes.extend_from_slice(value),
            BindValue::Integer(value) => bytes = integer(*value, ty),
            BindValue::Float(value) => bytes = float(*value, ty),
            BindValue::List(items) => {
                if let Some(DataType::Vector { element, .. }) = ty {
                    let element = DataType::Native(element);
                    for item in items {
                        item.encode_element(&element, &mut bytes);
                    }
                } else {
                    bytes.extend_from_slice(&(items.len() as i32).to_be_bytes());
                    for item in items {
                        item.encode(part(ty, 0), &mut bytes);
                    }
                }
            }
            BindValue::Map(entries) => {
                bytes.extend_from_slice(&(entries.len() as i32).to_be_bytes());
                for (key, value) in entries {
                    key.encode(part(ty, 0), &mut bytes);
                    value.encode(part(ty, 1), &mut bytes);
                }
            }
            BindValue::Tuple(components) => {
                for (at, component) in components.iter().enumerate() {
                    component.encode(part(ty, at), &mut bytes);
                }
            }
        }
        out.extend_from_slice(&(bytes.len() as i32).to_be_bytes());
        out.extend_from_slice(&bytes);
    }

    /// Appends an element of a vector, which has no length.
    fn encode_element(&self, ty: &DataType, out: &mut Vec<u8>) {
        let mut value = Vec::new();
        self.encode(Some(ty), &mut value);
        out.extend_from_slice(&value[size_of::<i32>()..]);
    }
}

/// Returns the type of a part of a value: of the elements of a list or set, of the keys (0) and values (1) of a map, or
/// of one component of a tuple or user-defined type.
fn part(ty: Option<&DataType>, at: usize) -> Option<&DataType> {
    match ty? {
        DataType::List(element) | DataType::Set(element) => Some(element),
        DataType::Map(key, value) => Some(if at == 0 { key } else { value }),
        DataType::Tuple(types) => types.get(at),
        DataType::User(_, fields) => fields.get(at).map(|(_, ty)| ty),
        DataType::Native(_) | DataType::Vector { .. } | DataType::Custom(_) => None,
    }
}

fn integer(value: i64, ty: Option<&DataType>) -> Vec<u8> {
    match ty {
        Some(DataType::Native("tinyint")) => (value as i8).to_be_bytes().to_vec(),
        Some(DataType::Native("smallint")) => (value as i16).to_be_bytes().to_vec(),
        Some(DataType::Native("bigint" | "counter" | "time" | "timestamp")) => value.to_be_bytes().to_vec(),
        Some(DataType::Native("float" | "double")) => float(value as f64, ty),
        Some(DataType::Native("varint")) => varint(value),
        _ => (value as i32).to_be_bytes().to_vec(),
    }
}

fn float(value: f64, ty: Option<&DataType>) -> Vec<u8> {
    match ty {
        Some(DataType::Native("float")) => (value as f32).to_be_bytes().to_vec(),
        _ => value.to_be_bytes().to_vec(),
    }
}

/// Returns the shortest encoding, without leading bytes that only repeat the sign.
fn varint(value: i64) -> Vec<u8> {
    let bytes = value.to_be_bytes();
    let sign = if value < 0 { 0xff } else { 0 };
    let repeated = bytes.windows(2).take_while(|pair| pair[0] == sign && (pair[0] ^ pair[1]) < 0x80).count();
    bytes[repeated..].to_vec()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// Returns the encoded value without its length.
    fn encoded(text: &str, ty: &DataType) -> Vec<u8> {
        encode(&parse(text).unwrap(), &[ty])[6..].to_vec()
    }

    #[test]
    fn values_are_parsed() {
        use BindValue::{Bytes, Float, Integer, List, Map, Null, Tuple, Unset};
        let text = |text: &str| Bytes(text.as_bytes().to_vec());
        assert_eq!(
            parse("5, unset, null, 'it''s', true").unwrap(),
            [Integer(5), Unset, Null, text("it's"), Bytes(vec![1])]
        );
        assert_eq!(parse("0x00fF, -1.5").unwrap(), [Bytes(vec![0, 0xff]), Float(-1.5)]);
        // This blob is as long as a UUID.
        assert_eq!(parse(&format!("0x{}", "ff".repeat(17))).unwrap(), [Bytes(vec![0xff; 17])]);
        assert_eq!(parse("6ab09bec-e68e-48d9-a5f8-97e6fb4c9b47").unwrap().len(), 1);
        assert_eq!(
            parse("[10, 12], {1: 'a'}, ('x', 2)").unwrap(),
            [
                List(vec![Integer(10), Integer(12)]),
                Map(vec![(Integer(1), text("a"))]),
                Tuple(vec![text("x"), Integer(2)])
            ]
        );
        for invalid in ["1 2", "[1", "'x", "1,", "{1: 2, 3}", "0xf", "now()", "1], [2", "(date) 'x'"] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn numbers_have_the_type_of_their_marker() {
        assert_eq!(encoded("5", &DataType::Native("bigint")), [0, 0, 0, 0, 0, 0, 0, 5]);
        assert_eq!(encoded("(int) 5", &DataType::Native("bigint")), [0, 0, 0, 5]);
        assert_eq!(encoded("5", &DataType::Native("text")), [0, 0, 0, 5]);
        assert_eq!(encoded("'four'", &DataType::Native("int")), b"four");
        let varint = |text| encoded(text, &DataType::Native("varint"));
        assert_eq!((varint("127"), varint("128")), (vec![0x7f], vec![0, 0x80]));
        assert_eq!((varint("-1"), varint("-129")), (vec![0xff], vec![0xff, 0x7f]));
    }

    #[test]
    fn elements_of_vectors_have_no_length() {
        let vector = DataType::Vector { element: "float", element_bytes: 4, length: 2 };
        assert_eq!(encoded("[1, 2.0]", &vector), [0x3f, 0x80, 0, 0, 0x40, 0, 0, 0]);
        let list = DataType::List(Box::new(DataType::Native("tinyint")));
        assert_eq!(encoded("[1]", &list), [0, 0, 0, 1, 0, 0, 0, 1, 1]);
    }
}
