//! Finds entries of serialized collections, for selectors such as `c[1]`, filters such as `c CONTAINS 1`, and IF
//! clauses.

use std::{cmp::Ordering, ops::Range};

use bytes::Bytes;

use crate::types::{
    CqlType, compare,
    composite::{join_collection, join_map, split_collection, split_map},
};

/// The entries of a collection, each with a key and a value. In a set, each element is both the key and the value of
/// its entry. The entries of a list have empty keys.
pub(in crate::executor) struct Entries<'t> {
    key_type: &'t CqlType,
    value_type: &'t CqlType,
    is_map: bool,
    /// Entries in the order of their keys, or of the list.
    entries: Vec<(Bytes, Bytes)>,
}

impl<'t> Entries<'t> {
    /// Splits the serialized value of a collection of the type `ty`. An invalid value has no entries.
    pub(in crate::executor) fn split(ty: &'t CqlType, value: &Bytes) -> Entries<'t> {
        let elements = || split_collection(value).unwrap_or_default().into_iter();
        let (key_type, value_type, entries) = match ty.unfrozen() {
            CqlType::Map(key, element) => (&**key, &**element, split_map(value).unwrap_or_default()),
            CqlType::Set(element) => {
                (&**element, &**element, elements().map(|element| (element.clone(), element)).collect())
            }
            CqlType::List(element) => {
                (&**element, &**element, elements().map(|element| (Bytes::new(), element)).collect())
            }
            other => (other, other, Vec::new()),
        };
        Entries { key_type, value_type, is_map: matches!(ty.unfrozen(), CqlType::Map(..)), entries }
    }

    pub(in crate::executor) fn position(&self, key: &[u8]) -> Option<usize> {
        self.entries.iter().position(|(other, _)| compare(self.key_type, other, key) == Ordering::Equal)
    }

    pub(in crate::executor) fn value(&self, position: usize) -> Option<&Bytes> {
        self.entries.get(position).map(|(_, value)| value)
    }

    /// Returns the positions of the entries whose keys are in `from..=to`. `None` means that there is no bound.
    pub(super) fn between(&self, from: Option<&[u8]>, to: Option<&[u8]>) -> Range<usize> {
        let key_order = |key: &Bytes, bound: &[u8]| compare(self.key_type, key, bound);
        let start = from.map_or(0, |from| {
            self.entries.partition_point(|(key, _)| key_order(key, from) == Ordering::Less)
        });
        let end = to.map_or(self.entries.len(), |to| {
            self.entries.partition_point(|(key, _)| key_order(key, to) != Ordering::Greater)
        });
        start..end.max(start)
    }

    /// Serializes the entries at these positions as a collection of the same type.
    pub(super) fn join(&self, positions: Range<usize>) -> Vec<u8> {
        let entries = &self.entries[positions];
        if self.is_map {
            return join_map(entries);
        }
        join_collection(&entries.iter().map(|(_, value)| value).collect::<Vec<_>>())
    }

    pub(in crate::executor) fn has_value(&self, value: &[u8]) -> bool {
        self.entries.iter().any(|(_, other)| compare(self.value_type, other, value) == Ordering::Equal)
    }

    /// Returns whether any key (if `is_key`) or any value passes `test`.
    pub(super) fn any(&self, is_key: bool, test: impl Fn(&[u8]) -> bool) -> bool {
        self.entries.iter().any(|(key, value)| test(if is_key { key } else { value }))
    }

    pub(super) fn has_entry(&self, key: &[u8], value: &[u8]) -> bool {
        let stored = self.position(key).and_then(|position| self.value(position));
        stored.is_some_and(|stored| compare(self.value_type, stored, value) == Ordering::Equal)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn entries_are_found_by_key_and_value(map: BTreeMap<i8, i8>, key: i8, value: i8, from: Option<i8>, to: Option<i8>) {
            let tinyint = CqlType::Native(crate::types::Native::Tinyint);
            let ty = CqlType::Map(Box::new(tinyint.clone()), Box::new(tinyint));
            let serialized = |entries: Vec<(i8, i8)>| {
                join_map(&entries.iter().map(|(key, value)| (key.to_be_bytes(), value.to_be_bytes())).collect::<Vec<_>>())
            };
            let all = Bytes::from(serialized(map.clone().into_iter().collect()));
            let entries = Entries::split(&ty, &all);

            let found = entries.position(&key.to_be_bytes()).and_then(|position| entries.value(position));
            prop_assert_eq!(found.map(|value| value[0] as i8), map.get(&key).copied());
            prop_assert_eq!(entries.has_value(&value.to_be_bytes()), map.values().any(|other| *other == value));
            prop_assert_eq!(entries.has_entry(&key.to_be_bytes(), &value.to_be_bytes()), map.get(&key) == Some(&value));

            let bound = |bound: Option<i8>| bound.map(i8::to_be_bytes);
            let between = entries.between(bound(from).as_ref().map(|key| &key[..]), bound(to).as_ref().map(|key| &key[..]));
            let within = |key: &i8| from.is_none_or(|from| from <= *key) && to.is_none_or(|to| *key <= to);
            let expected = map.into_iter().filter(|(key, _)| within(key)).collect();
            prop_assert_eq!(entries.join(between), serialized(expected));
        }
    }
}
