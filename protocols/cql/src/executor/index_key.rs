//! Encodes the clustering keys of index entries.
//!
//! ```text
//! key      = value | location | length of value u16
//! value    = as in a clustering key, but only the first 1,024 bytes
//! location = token i64, with the sign bit inverted | partition key, escaped | clustering key
//! ```
//!
//! So entries are sorted by value, and the entries of one value have the order of a token scan. Long values with the
//! same beginning have equal entries.

use bytes::Bytes;
use core_types::{
    Token,
    key_encoding::{after_components, order_signed, prefix_end, put_escaped, take_escaped},
    token_of,
};

use crate::types::{CqlType, Native, keys};

/// Maximum length of a value in an entry, in bytes.
const MAX_VALUE_BYTES: usize = 1024;
/// Length of the mark for the end of an encoded text that is not empty, in bytes.
const END_BYTES: usize = 2;
const TEXT: CqlType = CqlType::Native(Native::Text);

/// Encodes a value as the beginning of an entry's key.
pub(super) fn encoded_value(ty: &CqlType, value: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    keys::put(ty, false, value, &mut out);
    out.truncate(MAX_VALUE_BYTES);
    out
}

/// Encodes the beginning of a text. The keys of all entries for texts with this beginning start with the result.
pub(super) fn encoded_prefix(prefix: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    keys::put(&TEXT, false, prefix, &mut out);
    // Remove the mark for the end of the text.
    out.truncate((out.len() - END_BYTES).min(MAX_VALUE_BYTES));
    out
}

/// Decodes a text that [`encoded_value`] encoded. Returns `None` if only the beginning of the text was encoded.
pub(super) fn decoded_text(value: &[u8]) -> Option<Vec<u8>> {
    let (text, _) = keys::take(&TEXT, false, value).filter(|_| !may_be_cut(value))?;
    Some(text)
}

/// Returns true if other values may have the same encoding, because only the beginning of the value was encoded.
pub(super) fn may_be_cut(value: &[u8]) -> bool {
    value.len() == MAX_VALUE_BYTES
}

/// Returns the location of a row. All locations within a partition begin with the location that has an empty clustering
/// key.
pub(super) fn location(key: &[u8], clustering: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(key.len() + clustering.len() + 12);
    out.extend_from_slice(&first_location(token_of(key)));
    put_escaped(&mut out, key);
    out.extend_from_slice(clustering);
    out
}

/// Returns the lower bound of all locations with this token or a higher one.
pub(super) fn first_location(token: Token) -> [u8; 8] {
    let mut bytes = token.to_be_bytes();
    order_signed(&mut bytes);
    bytes
}

/// Returns the lower bound of all locations after the row with this location. If the row's clustering key is empty,
/// this is the end of the partition.
pub(super) fn after_location(location: &[u8]) -> Vec<u8> {
    after_components(location)
}

/// Returns the partition key and the clustering key of the row at a location. Returns `None` if `location` is invalid.
pub(super) fn row_at(location: &[u8]) -> Option<(Bytes, Bytes)> {
    let (key, clustering) = take_escaped(location.get(8..)?).ok()?;
    Some((key.into(), Bytes::copy_from_slice(clustering)))
}

pub(super) fn entry_key(value: &[u8], location: &[u8]) -> Bytes {
    let len = u16::try_from(value.len()).expect("an encoded value has at most 1,024 bytes");
    [value, location, &len.to_be_bytes()].concat().into()
}

/// Splits the key of an entry into the value and the location. Returns `None` if the key is invalid.
pub(super) fn split_entry_key(key: &[u8]) -> Option<(&[u8], &[u8])> {
    let (rest, len) = key.split_last_chunk::<2>()?;
    rest.split_at_checked(usize::from(u16::from_be_bytes(*len)))
}

/// Returns the upper bound (exclusive) of all entries with this value. Returns `None` if there is no bound.
pub(super) fn after_value(value: &[u8]) -> Option<Vec<u8>> {
    // `after_components` is not sufficient, because a location may begin with the byte 0xff.
    prefix_end(value)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::{collection::vec, prelude::*};

    use super::*;

    /// Returns texts that are often equal, or equal up to the length at which values are cut off.
    fn text() -> impl Strategy<Value = Vec<u8>> {
        let long = (1_000usize..1_040, vec(0u8..3, 0..2));
        let long = long.prop_map(|(len, end)| [vec![b'x'; len], end].concat());
        prop_oneof![vec(0u8..3, 0..3), long]
    }

    fn row() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
        (vec(prop_oneof![0u8..2, any::<u8>()], 1..4), vec(0x10u8..0xf0, 0..3))
    }

    fn encoded(value: &[u8]) -> Vec<u8> {
        encoded_value(&CqlType::Native(Native::Text), value)
    }

    proptest! {
        #[test]
        fn entries_are_sorted_by_value_and_token(values in [text(), text()], rows in [row(), row()]) {
            let encoded = values.each_ref().map(|value| encoded(value));
            let locations = rows.each_ref().map(|(key, clustering)| location(key, clustering));
            let [a, b] = [0, 1].map(|i| entry_key(&encoded[i], &locations[i]));
            prop_assert_eq!(split_entry_key(&a), Some((&encoded[0][..], &locations[0][..])));
            let (key, clustering) = row_at(&locations[0]).unwrap();
            prop_assert_eq!(&(key.to_vec(), clustering.to_vec()), &rows[0]);

            if encoded[0] == encoded[1] {
                prop_assert!(values[0] == values[1] || may_be_cut(&encoded[0]));
                let place = |(key, clustering): &(Vec<u8>, Vec<u8>)| {
                    (token_of(key), key.clone(), clustering.clone())
                };
                prop_assert_eq!(locations[0].cmp(&locations[1]), place(&rows[0]).cmp(&place(&rows[1])));
            } else {
                prop_assert_eq!(a.cmp(&b), values[0].cmp(&values[1]));
            }
            let end = after_value(&encoded[0]).unwrap();
            prop_assert!(a < end);
            prop_assert_eq!(b >= encoded[0] && b < end, encoded[0] == encoded[1]);
        }

        #[test]
        fn prefixes_have_the_entries_of_all_texts_with_this_beginning(
            prefix in text().prop_filter("must not be empty", |prefix| !prefix.is_empty()),
            value in text(),
            row in row(),
        ) {
            let entry = entry_key(&encoded(&value), &location(&row.0, &row.1));
            let from = encoded_prefix(&prefix);
            let is_within = entry >= from && entry < after_value(&from).unwrap();
            if let Some(decoded) = decoded_text(&encoded(&value)) {
                prop_assert_eq!(&decoded, &value);
                prop_assert_eq!(is_within, value.starts_with(&prefix));
            } else {
                prop_assert!(is_within || !value.starts_with(&prefix));
            }
        }

        #[test]
        fn the_bound_after_a_row_is_below_the_next_row(key in vec(any::<u8>(), 1..4), row in 0x10u8..0xef) {
            let [first, second] = [row, row + 1].map(|clustering| location(&key, &[clustering]));
            prop_assert!(first < after_location(&first) && after_location(&first) < second);
            prop_assert!(second < after_location(&location(&key, &[])));
            let entry = entry_key(&encoded(b"x"), &first);
            prop_assert!(entry < [encoded(b"x"), after_location(&first)].concat());
        }

        #[test]
        fn arbitrary_keys_never_panic(key: Vec<u8>) {
            if let Some((_, location)) = split_entry_key(&key) {
                let _ = row_at(location);
            }
        }
    }
}
