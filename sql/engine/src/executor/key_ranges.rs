//! Turns the values of an access path into a range of keys.

use api::KeyInterval;
use core_types::key_encoding::after_components;
use sql_types::Datum;

use crate::{
    index_entries::{index_prefix, order_at},
    plan::{AccessPath, KeyValue, pattern_prefix},
    schema::{Index, Table},
};

/// Number of bytes that end a text in a key.
const TEXT_END_BYTES: usize = 2;

/// The values of the expressions of an [`AccessPath`].
pub(super) struct PathValues {
    pub(super) equal: Vec<Datum>,
    pub(super) lower: Option<Vec<Datum>>,
    pub(super) upper: Option<Vec<Datum>>,
    pub(super) pattern: Option<Datum>,
}

impl PathValues {
    fn bounds(&self) -> impl Iterator<Item = &Vec<Datum>> {
        self.lower.iter().chain(&self.upper)
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.equal.iter().chain(self.bounds().flatten()).chain(&self.pattern).map(Datum::memory_bytes).sum()
    }

    /// Returns `false` if the path compares a column with NULL.
    pub(super) fn can_match(&self, path: &AccessPath) -> bool {
        let compared = self.equal.iter().zip(&path.equal).filter(|(_, kind)| !matches!(kind, KeyValue::Null));
        let first_values = self.bounds().filter_map(|values| values.first());
        !compared.map(|(value, _)| value).chain(first_values).chain(&self.pattern).any(Datum::is_null)
    }

    /// Returns the keys that begin with the equal values, and continue with values within the bounds.
    pub(super) fn range(&self, table: &Table, index: &Index, path: &AccessPath) -> (Vec<u8>, Vec<u8>) {
        let key_of = |values: &[Datum]| index_prefix(table, index, self.equal.iter().chain(values));
        let (is_descending, nulls_first) = order_at(index, self.equal.len());
        let mut ends =
            [self.lower.as_ref().zip(path.lower.as_ref()), self.upper.as_ref().zip(path.upper.as_ref())];
        if is_descending {
            ends.reverse();
        }
        let end = |is_start: bool| {
            let (values, is_inclusive) = match ends[usize::from(!is_start)] {
                // In a comparison of rows, only the values before a NULL can decide.
                Some((values, bound)) => {
                    let known = values.split(Datum::is_null).next().unwrap_or_default();
                    (known, bound.is_inclusive || known.len() < values.len())
                }
                None if path.skips_nulls && nulls_first == is_start => (&[Datum::Null][..], false),
                None => (&[][..], true),
            };
            if is_inclusive == is_start { key_of(values) } else { after_components(&key_of(values)) }
        };
        let (mut from, mut to) = (end(true), end(false));
        if let Some((pattern, prefix)) = self.pattern.as_ref().and_then(|it| Some((it, pattern_prefix(it)?)))
        {
            let prefix = match pattern {
                Datum::Bytes(_) => Datum::bytes(prefix),
                _ => String::from_utf8_lossy(&prefix).into_owned().into(),
            };
            let key = key_of(&[prefix]);
            let KeyInterval { start, end } = KeyInterval::prefix(&key[..key.len() - TEXT_END_BYTES]);
            (to, from) = (end.into_iter().fold(to, Vec::min), from.max(start));
        }
        (from, to)
    }
}
