//! Describes how a scan finds the rows of a table.

use core_types::ScanDirection;
use sql_types::Datum;

use super::scalar::Scalar;
use crate::schema::Index;

/// A range of an index. The default is the whole table, in the order of its keys.
#[derive(Clone, Debug, Default)]
pub(crate) struct AccessPath {
    /// A condition that does not depend on the row. Unless it holds, the path is not read.
    pub(crate) precondition: Option<Scalar>,
    /// Position of the index in its table.
    pub(crate) index: Option<usize>,
    /// Values of the index's first columns. The primary key continues those of an index that is not unique.
    /// At most one of them is a list.
    pub(crate) equal: Vec<KeyValue>,
    /// Bounds that begin at the next column.
    pub(crate) lower: Option<KeyBound>,
    pub(crate) upper: Option<KeyBound>,
    /// A pattern of `LIKE` for the next column. Only the values that begin like the pattern are read.
    pub(crate) pattern: Option<Scalar>,
    /// `true` if the rows with NULL in the next column are left out.
    pub(crate) skips_nulls: bool,
    pub(crate) direction: ScanDirection,
    /// `true` if the entries of the index have all needed values, so that no row is read.
    pub(crate) is_index_only: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum KeyValue {
    One(Scalar),
    /// An array, each of whose elements is looked up.
    List(Scalar),
    Null,
}

/// One end of a range. A comparison of rows gives it several values.
#[derive(Clone, Debug)]
pub(crate) struct KeyBound {
    pub(crate) values: Vec<Scalar>,
    pub(crate) is_inclusive: bool,
}

impl AccessPath {
    /// Returns whether the path names whole keys of a unique index, each of which has at most one row.
    pub(crate) fn is_lookup(&self, index: &Index) -> bool {
        index.is_unique()
            && self.equal.len() == index.columns.len()
            && !self.equal.iter().any(|equal| matches!(equal, KeyValue::Null))
    }
}

/// Returns the bytes with which all values begin that match a pattern of `LIKE`, unless the pattern is NULL.
pub(crate) fn pattern_prefix(pattern: &Datum) -> Option<Vec<u8>> {
    let mut bytes = match pattern {
        Datum::Bytes(bytes) => bytes.iter().copied(),
        text => text.as_str()?.as_bytes().iter().copied(),
    };
    let literal = || match bytes.next()? {
        b'%' | b'_' => None,
        b'\\' => bytes.next(),
        other => Some(other),
    };
    Some(std::iter::from_fn(literal).collect())
}
