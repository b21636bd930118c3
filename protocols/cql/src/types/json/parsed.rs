//! Parses JSON, one level at a time.
//!
//! A parsed list or object contains the texts of its values, which are parsed when they are needed. So the recursion is
//! only as deep as the data type of the value, and numbers keep all their digits.

use std::{collections::BTreeMap, fmt};

use serde_json::{Deserializer, value::RawValue};

use crate::types::java_double;

/// Maximum number of values in a list or object. A parsed value needs much more memory than its text.
const MAX_VALUES: usize = 1 << 20;
/// Maximum number of nested levels of a value that error messages show.
const MAX_SHOWN_LEVELS: usize = 16;

#[derive(Debug)]
pub(crate) enum JsonValue<'t> {
    Null,
    Boolean(bool),
    /// A whole number that fits into 64 bits.
    Whole(i64),
    /// The digits of any other whole number.
    Digits(&'t str),
    Fraction(f64),
    Text(String),
    List(Vec<&'t RawValue>),
    Object(Vec<(String, &'t RawValue)>),
}

impl<'t> JsonValue<'t> {
    /// Parses the first value in a text. Like Cassandra, ignores the text after this value.
    ///
    /// # Errors
    /// Fails if the text does not begin with a value, or if the value is not valid JSON.
    pub(crate) fn first(text: &'t str) -> Result<JsonValue<'t>, String> {
        match Deserializer::from_str(text).into_iter::<&RawValue>().next() {
            Some(Ok(raw)) => JsonValue::of(raw),
            Some(Err(error)) => Err(error.to_string()),
            None => Err("No content to map due to end-of-input".to_owned()),
        }
    }

    /// Parses one level of a value.
    ///
    /// # Errors
    /// Fails if a string contains an invalid escape sequence, or if there are too many values.
    pub(super) fn of(raw: &'t RawValue) -> Result<JsonValue<'t>, String> {
        let value = JsonValue::parse(raw.get()).map_err(|error| error.to_string())?;
        let len = match &value {
            JsonValue::List(values) => values.len(),
            JsonValue::Object(entries) => entries.len(),
            _ => 0,
        };
        if len > MAX_VALUES {
            return Err(format!("a list or object has {len} values, and may have at most {MAX_VALUES}"));
        }
        Ok(value)
    }

    /// Parses one level of a value, whose text is valid JSON.
    fn parse(text: &'t str) -> serde_json::Result<JsonValue<'t>> {
        Ok(match text.as_bytes().first() {
            Some(b'n') => JsonValue::Null,
            Some(b't') => JsonValue::Boolean(true),
            Some(b'f') => JsonValue::Boolean(false),
            Some(b'"') => JsonValue::Text(serde_json::from_str(text)?),
            Some(b'[') => JsonValue::List(serde_json::from_str(text)?),
            Some(b'{') => JsonValue::Object(entries(text)?),
            _ if text.contains(['.', 'e', 'E']) => JsonValue::Fraction(text.parse().unwrap_or(f64::NAN)),
            _ => text.parse::<i64>().map_or(JsonValue::Digits(text), JsonValue::Whole),
        })
    }

    /// Returns the name of the Java class that Cassandra uses for the value. Error messages contain it.
    pub(super) fn class(&self) -> &'static str {
        match self {
            JsonValue::Null => "null",
            JsonValue::Boolean(_) => "java.lang.Boolean",
            JsonValue::Whole(value) if i32::try_from(*value).is_ok() => "java.lang.Integer",
            JsonValue::Whole(_) => "java.lang.Long",
            JsonValue::Digits(_) => "java.math.BigInteger",
            JsonValue::Fraction(_) => "java.lang.Double",
            JsonValue::Text(_) => "java.lang.String",
            JsonValue::List(_) => "java.util.ArrayList",
            JsonValue::Object(_) => "java.util.LinkedHashMap",
        }
    }

    /// Returns the name of the Java class without its package.
    pub(crate) fn kind(&self) -> &'static str {
        self.class().rsplit('.').next().unwrap_or_default()
    }

    /// Prints the value like Java, with at most `levels` levels of nested values.
    fn print(&self, levels: usize, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let inner = |raw: &RawValue, f: &mut fmt::Formatter<'_>| match JsonValue::of(raw) {
            Ok(value) if levels > 0 => value.print(levels - 1, f),
            _ => f.write_str("..."),
        };
        let separator = |index: usize| if index == 0 { "" } else { ", " };
        match self {
            JsonValue::Null => f.write_str("null"),
            JsonValue::Boolean(value) => write!(f, "{value}"),
            JsonValue::Whole(value) => write!(f, "{value}"),
            JsonValue::Digits(digits) => f.write_str(digits),
            JsonValue::Fraction(value) => f.write_str(&java_double(*value)),
            JsonValue::Text(text) => f.write_str(text),
            JsonValue::List(values) => {
                f.write_str("[")?;
                for (index, value) in values.iter().enumerate() {
                    f.write_str(separator(index))?;
                    inner(value, f)?;
                }
                f.write_str("]")
            }
            JsonValue::Object(entries) => {
                f.write_str("{")?;
                for (index, (key, value)) in entries.iter().enumerate() {
                    write!(f, "{}{key}=", separator(index))?;
                    inner(value, f)?;
                }
                f.write_str("}")
            }
        }
    }
}

impl fmt::Display for JsonValue<'_> {
    /// Prints the value like Java. This is not JSON: strings have no quotes, for example.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.print(MAX_SHOWN_LEVELS, f)
    }
}

/// Returns the entries of an object in the order of the text. If a key occurs several times, its last value counts.
fn entries(text: &str) -> serde_json::Result<Vec<(String, &RawValue)>> {
    let by_key: BTreeMap<String, &RawValue> = serde_json::from_str(text)?;
    let mut entries = Vec::from_iter(by_key);
    // The values are parts of `text`, so their addresses have the same order.
    entries.sort_by_key(|(_, value)| value.get().as_ptr());
    Ok(entries)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;

    fn shown(text: &str) -> String {
        let value = JsonValue::first(text).unwrap();
        format!("{} {value}", value.kind())
    }

    #[test]
    fn values_are_shown_like_in_java() {
        let cases = [
            ("-0", "Integer 0"),
            ("2147483648", "Long 2147483648"),
            ("-99999999999999999999", "BigInteger -99999999999999999999"),
            ("1E5", "Double 100000.0"),
            ("1e400", "Double Infinity"),
            (r#" "a\"\u00e9" x"#, "String a\"é"),
            (r#"[1, "a", 2.50, null, true]"#, "ArrayList [1, a, 2.5, null, true]"),
            (r#"{"b": 1, "a": [], "a": {}}"#, "LinkedHashMap {b=1, a={}}"),
        ];
        for (text, expected) in cases {
            assert_eq!(shown(text), expected, "{text}");
        }
    }

    #[test]
    fn invalid_json_is_rejected() {
        for text in ["", " ", "x", "{", "[1,]", r#"{"a" 1}"#, "01", "+1", "1.", "NaN", r#""\ud800""#, "5x"] {
            assert!(JsonValue::first(text).is_err(), "{text}");
        }
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn deep_and_long_values_are_bounded() {
        let deep = shown(&("[".repeat(100_000) + &"]".repeat(100_000)));
        assert_eq!(deep, format!("ArrayList {}...{}", "[".repeat(17), "]".repeat(17)));
        let long = |len: usize| format!("[1{}]", ",1".repeat(len - 1));
        assert!(JsonValue::first(&long(MAX_VALUES)).is_ok());
        assert!(JsonValue::first(&long(MAX_VALUES + 1)).is_err());
    }

    proptest! {
        #[test]
        fn arbitrary_text_never_panics(text: String, json in r#"[\[\]{}",:a0-9.eE\\u -]{0,20}"#) {
            for text in [text, json] {
                if let Ok(value) = JsonValue::first(&text) {
                    let _ = value.to_string();
                }
            }
        }
    }
}
