//! Holds a row as a value. All rows have the type `record`, so each one carries the names and types of its fields.

use std::sync::Arc;

use crate::datum::Datum;
use crate::datum::padding::pad;
use crate::error::{SqlError, SqlResult};
use crate::sql_type::{BaseType, SqlType};
use crate::supervision::{check_value_size, count_bytes};

/// Describes one field of a row.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordField {
    pub name: String,
    pub sql_type: SqlType,
    pub modifier: i32,
    /// Name of the collation of a text, unless it is the default one. A stored row does not keep it.
    pub collation: Option<String>,
}

/// A type with the names and types of its fields, if it is `record` or an array of it.
#[derive(Clone, Debug, PartialEq)]
pub struct TypeTree {
    pub sql_type: SqlType,
    pub fields: Vec<(String, TypeTree)>,
}

impl From<SqlType> for TypeTree {
    fn from(sql_type: SqlType) -> Self {
        Self { sql_type, fields: Vec::new() }
    }
}

/// Holds the values of a row. Its order is that of the values, in which NULL is last and equals NULL.
#[derive(Debug)]
pub struct SqlRecord {
    fields: Arc<[RecordField]>,
    values: Box<[Datum]>,
    /// Bounds the number of quotes and backslashes in the row's text.
    quotes: usize,
    /// Estimates the size, with the quotes and the padding that output adds.
    bytes: usize,
}

impl SqlRecord {
    /// Builds a row with one value for each field.
    ///
    /// The text of a row doubles the quotes of the rows within it. The quotes count towards the size of the value, which
    /// thus also limits nesting to about 24 levels.
    pub fn new(fields: Arc<[RecordField]>, values: Vec<Datum>) -> SqlResult<Self> {
        let (mut quotes, mut bytes) = (0, size_of::<Self>());
        for (field, value) in fields.iter().zip(&values) {
            let value_bytes = value.memory_bytes();
            count_bytes(value_bytes)?;
            let own_quotes = quotes_as_item(value);
            quotes += own_quotes;
            bytes += value_bytes + own_quotes + field.width() * value.as_array().map_or(1, <[Datum]>::len);
            check_value_size(bytes)?;
        }
        Ok(Self { fields, values: values.into(), quotes, bytes })
    }

    pub fn values(&self) -> &[Datum] {
        &self.values
    }

    pub fn fields(&self) -> &Arc<[RecordField]> {
        &self.fields
    }

    /// Lists the fields with their values for output, in which a `char(n)` has its trailing spaces.
    pub fn shown(&self) -> impl Iterator<Item = (&RecordField, Datum)> {
        self.fields.iter().zip(&self.values).map(|(field, value)| {
            (field, if field.width() > 0 { pad(value.clone(), field.modifier) } else { value.clone() })
        })
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}

impl RecordField {
    /// Bounds the spaces that a value of this field gets for output.
    fn width(&self) -> usize {
        if self.sql_type.base == BaseType::Bpchar { self.modifier.try_into().unwrap_or(0) } else { 0 }
    }
}

/// Bounds the number of quotes and backslashes that a value has within the text of a row or an array.
fn quotes_as_item(value: &Datum) -> usize {
    let own = match value {
        Datum::Text(text) | Datum::Padded(text, _) | Datum::Caseless(text) => {
            text.bytes().filter(|byte| matches!(byte, b'"' | b'\\')).count()
        }
        // The bytes may be those of a `tsvector`, whose text doubles the backslashes.
        Datum::Bytes(bytes) => 1 + 2 * bytes.iter().filter(|byte| matches!(byte, b'"' | b'\\')).count(),
        Datum::Range(_) => 4,
        Datum::Enum(value) => value.label.len(),
        Datum::Jsonb(tree) => tree.memory_bytes(),
        Datum::Array(elements) => elements.iter().map(quotes_as_item).sum(),
        Datum::Record(record) => record.quotes,
        _ => 0,
    };
    2 * own + 2
}

/// Returns the error for a row from a client, whose fields have no known types.
pub(crate) fn unreadable_record() -> SqlError {
    SqlError::unsupported("input of anonymous composite types")
}
