//! Converts the values of multi-cell columns, such as collections that are not frozen, to elements and back. The store
//! keeps each element separately.
//!
//! | column | key of an element | value of an element |
//! |---|---|---|
//! | set | element, as in a clustering key ([`keys`]) | empty |
//! | map | key, as in a clustering key | value |
//! | list | time and random number, see [`ListKeys`] | element |
//! | user-defined type | index of the field (u16) | value of the field |
//! | counter | id of a node (u64) | subtotal of the node (i64) |

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;

use super::{
    CqlType, Native,
    composite::{join_collection, join_map, join_tuple, split_collection, split_map, split_tuple},
    keys,
};

/// Splits a set, map or value of a user-defined type into elements, and returns their keys and values. Null fields are
/// omitted. Returns `None` if `value` is not a valid value, or if `ty` is another type.
pub(crate) fn split_elements(ty: &CqlType, value: &Bytes) -> Option<Vec<(Bytes, Bytes)>> {
    match ty.unfrozen() {
        CqlType::Set(_) => {
            let elements = split_collection(value)?;
            Some(elements.iter().map(|element| (element_key(ty, element), Bytes::new())).collect())
        }
        CqlType::Map(..) => {
            let entries = split_map(value)?;
            Some(entries.into_iter().map(|(key, value)| (element_key(ty, &key), value)).collect())
        }
        CqlType::Udt(_) => {
            let fields = split_tuple(value)?.into_iter().enumerate();
            let element = |(index, value): (usize, Option<Bytes>)| {
                let key = u16::try_from(index).ok()?.to_be_bytes();
                Some((Bytes::copy_from_slice(&key), value?))
            };
            Some(fields.filter_map(element).collect())
        }
        _ => None,
    }
}

/// Returns the key of a set element or of a map entry. `ty` is the type of the set or map, and `value` is the element
/// or the key of the entry.
pub(crate) fn element_key(ty: &CqlType, value: &[u8]) -> Bytes {
    keys::encoded(key_type(ty), value).into()
}

/// Reverses [`element_key`]. Returns `None` if `key` is not a valid key for the type `ty`.
pub(crate) fn value_of_key(ty: &CqlType, key: &[u8]) -> Option<Vec<u8>> {
    let (value, rest) = keys::take(key_type(ty), false, key)?;
    rest.is_empty().then_some(value)
}

/// Returns the type of the elements of a set, or of the keys of a map.
fn key_type(ty: &CqlType) -> &CqlType {
    match ty.unfrozen() {
        CqlType::Set(key) | CqlType::Map(key, _) => key,
        other => other,
    }
}

/// Returns the serialized value of a column with these elements, which must be live and in ascending order. Returns
/// `None` (null) if there are no elements. `forms` has the [written forms](super::written_forms) of their keys.
pub(crate) fn join_elements<'a>(
    ty: &CqlType,
    elements: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    forms: &BTreeMap<&[u8], &Bytes>,
) -> Option<Vec<u8>> {
    let mut elements = elements.peekable();
    elements.peek()?;
    let value_of_key = |ty, key| forms.get(key).map(|form| form.to_vec()).or_else(|| value_of_key(ty, key));
    match ty {
        CqlType::List(_) => Some(join_collection(&elements.map(|(_, value)| value).collect::<Vec<_>>())),
        CqlType::Set(_) => {
            let values = elements.map(|(key, _)| value_of_key(ty, key));
            Some(join_collection(&values.collect::<Option<Vec<_>>>()?))
        }
        CqlType::Map(..) => {
            let entries = elements.map(|(key, value)| Some((value_of_key(ty, key)?, value)));
            Some(join_map(&entries.collect::<Option<Vec<_>>>()?))
        }
        CqlType::Udt(udt) => {
            let mut fields = vec![None; udt.fields.len()];
            for (key, value) in elements {
                let index = u16::from_be_bytes(key.try_into().ok()?);
                // Another client may have added a field to the type after the metadata was read.
                if let Some(field) = fields.get_mut(usize::from(index)) {
                    *field = Some(value);
                }
            }
            Some(join_tuple(&fields))
        }
        CqlType::Native(Native::Counter) => {
            let total = elements.try_fold(0i64, |total, (_, subtotal)| {
                Some(total.wrapping_add(i64::from_be_bytes(subtotal.try_into().ok()?)))
            });
            Some(total?.to_be_bytes().to_vec())
        }
        _ => None,
    }
}

/// Creates keys for list elements. The keys define the order of the elements.
///
/// ```text
/// key = time u64 | random u32 | index u32
/// ```
///
/// The time is in microseconds since 1970, with the highest bit set. In keys of prepended elements, all bits of the
/// time are inverted, so that later elements come first. The random number separates elements that several clients add
/// at the same time.
pub(crate) struct ListKeys {
    time: u64,
    random: u32,
    /// Number of keys that the generator has created.
    used: AtomicUsize,
}

impl ListKeys {
    /// Creates a generator of keys. `now_micros` must be higher than in all previous calls by the same caller.
    pub(crate) fn new(now_micros: i64, random: u64) -> ListKeys {
        let time = now_micros.max(0) as u64 | 1 << 63;
        ListKeys { time, random: random as u32, used: AtomicUsize::new(0) }
    }

    /// Returns `n` ascending keys, which are above all existing keys.
    pub(crate) fn append(&self, n: usize) -> Vec<Bytes> {
        let used = self.used.fetch_add(n, Ordering::Relaxed);
        (used..used + n).map(|index| self.key(self.time, index as u32)).collect()
    }

    /// Returns `n` ascending keys, which are below all existing keys.
    pub(crate) fn prepend(&self, n: usize) -> Vec<Bytes> {
        let used = self.used.fetch_add(n, Ordering::Relaxed);
        (used..used + n).rev().map(|index| self.key(!self.time, !(index as u32))).collect()
    }

    fn key(&self, time: u64, index: u32) -> Bytes {
        let key = u128::from(time) << 64 | u128::from(self.random) << 32 | u128::from(index);
        Bytes::copy_from_slice(&key.to_be_bytes())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::{collection::vec, option, prelude::*};

    use super::*;
    use crate::types::{
        sorted::{map_value, set_value},
        type_of,
    };

    /// Splits a value into elements, sorts them by key like the store, and joins them again.
    fn stored_and_read(ty: &CqlType, value: &Bytes) -> Option<Bytes> {
        let mut elements = split_elements(ty, value).unwrap();
        elements.sort();
        join_elements(ty, elements.iter().map(|(key, value)| (&key[..], &value[..])), &BTreeMap::new())
            .map(Bytes::from)
    }

    fn texts() -> impl Strategy<Value = Vec<Bytes>> {
        vec(any::<String>().prop_map(Bytes::from), 1..5)
    }

    proptest! {
        #[test]
        fn stored_values_are_read_back(keys in texts(), values in texts(), zip: Option<i32>) {
            let text = CqlType::Native(Native::Text);
            let set = Bytes::from(set_value(&text, keys.clone()));
            prop_assert_eq!(stored_and_read(&type_of("set<text>").unwrap(), &set), Some(set));

            let map = Bytes::from(map_value(&text, keys.into_iter().zip(values)));
            prop_assert_eq!(stored_and_read(&type_of("map<text, text>").unwrap(), &map), Some(map));

            let zip = zip.map(|zip| Bytes::copy_from_slice(&zip.to_be_bytes()));
            let address = Bytes::from(join_tuple(&[Some(Bytes::from_static(b"street")), zip]));
            prop_assert_eq!(stored_and_read(&type_of("address").unwrap(), &address), Some(address));
        }

        #[test]
        fn arbitrary_bytes_never_panic(
            value: Vec<u8>,
            element in option::of((vec(any::<u8>(), 0..9), vec(any::<u8>(), 0..9))),
        ) {
            let value = Bytes::from(value);
            for ty in ["set<int>", "map<text, int>", "address", "list<int>", "counter"] {
                let ty = type_of(ty).unwrap();
                let _ = split_elements(&ty, &value);
                let _ = join_elements(&ty, element.iter().map(|(key, value)| (&key[..], &value[..])), &BTreeMap::new());
            }
        }
    }

    #[test]
    fn columns_without_elements_are_null() {
        for ty in ["set<int>", "map<int, int>", "list<int>", "address", "counter"] {
            assert_eq!(join_elements(&type_of(ty).unwrap(), std::iter::empty(), &BTreeMap::new()), None);
        }
    }

    #[test]
    fn the_value_of_a_counter_is_the_sum_of_its_elements() {
        let subtotals = [5i64, -7, i64::MAX].map(i64::to_be_bytes);
        let node = [0u8; 8];
        let elements = subtotals.iter().map(|subtotal| (&node[..], &subtotal[..]));
        let value = join_elements(&CqlType::Native(Native::Counter), elements, &BTreeMap::new());
        assert_eq!(value, Some((i64::MAX - 2).to_be_bytes().to_vec()));
    }

    #[test]
    fn list_keys_are_above_or_below_all_earlier_keys() {
        let (first, second) = (ListKeys::new(1, u64::MAX), ListKeys::new(2, 0));
        let keys = [second.prepend(2), first.prepend(1), first.append(2), second.append(3)].concat();
        assert!(keys.is_sorted_by(|a, b| a < b));
        assert!(second.prepend(2).iter().all(|key| *key < keys[0]));
        assert!(second.append(2).iter().all(|key| *key > keys[7]));
    }
}
