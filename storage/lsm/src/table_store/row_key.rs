//! Encodes the keys under which rows are stored. The encoding is order-preserving: rows are ordered by token, then by
//! partition key, then by clustering key.
//!
//! ```text
//! partition = token, 8 bytes big-endian, sign bit flipped | escaped partition key
//! row       = partition | 0x10 | escaped clustering key
//! element   = row | 0x01 | column u32 big-endian | element's key           (reserved for large collections)
//! escaped   = (byte except 0 | 0x00 0xFF)... 0x00 0x01                     (core_types::key_encoding)
//!
//! partition | 0x08                       start of a deletion of the partition
//! partition | 0x11                       end of that deletion, and of every range of rows without an end
//! row with its last byte set to 0x02     the first key after a row and its elements
//! ```
//!
//! An escaped key ends with a terminator, so no escaped key is a prefix of another. The encoded partition is the prefix
//! that prefix filters contain. Each range of clustering keys corresponds to one range of encoded keys.

use std::ops::RangeInclusive;

use bytes::Bytes;
use core_types::{DecodeError, Token, key_encoding};

const PARTITION: u8 = 0x08;
const ROWS: u8 = 0x10;
const END: u8 = 0x11;
/// The last byte of an escaped key.
const TERMINATOR: u8 = 0x01;
const TOKEN_BYTES: usize = 8;

/// The part of a row's key that identifies the partition: the token and the escaped partition key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PartitionKey {
    bytes: Vec<u8>,
}

impl PartitionKey {
    pub(crate) fn new(token: Token, key: &[u8]) -> PartitionKey {
        let mut bytes = Vec::with_capacity(TOKEN_BYTES + key.len() + 8);
        bytes.extend_from_slice(&token_bytes(token));
        key_encoding::put_escaped(&mut bytes, key);
        PartitionKey { bytes }
    }

    /// Returns the key of a row. A range tombstone that starts with this row starts at the same key.
    pub(crate) fn row(&self, clustering: &[u8]) -> Bytes {
        self.row_bytes(clustering).into()
    }

    /// Returns the first key after a row and after the keys that are reserved for its large collections.
    pub(crate) fn behind_row(&self, clustering: &[u8]) -> Bytes {
        let mut bytes = self.row_bytes(clustering);
        if let Some(last) = bytes.last_mut() {
            *last = TERMINATOR + 1;
        }
        bytes.into()
    }

    fn row_bytes(&self, clustering: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.bytes.len() + clustering.len() + 8);
        bytes.extend_from_slice(&self.bytes);
        bytes.push(ROWS);
        key_encoding::put_escaped(&mut bytes, clustering);
        bytes
    }

    /// Returns the key at which a deletion of the whole partition starts.
    pub(crate) fn start(&self) -> Bytes {
        [&self.bytes[..], &[PARTITION]].concat().into()
    }

    /// Returns a lower bound for the keys of all rows in the partition.
    pub(crate) fn rows(&self) -> Bytes {
        [&self.bytes[..], &[ROWS]].concat().into()
    }

    /// Returns the first key after the partition.
    pub(crate) fn end(&self) -> Bytes {
        [&self.bytes[..], &[END]].concat().into()
    }

    /// Returns true if `key` belongs to this partition.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        key.starts_with(&self.bytes)
    }

    /// Decodes the clustering key from the key of a row in this partition.
    pub(crate) fn clustering(&self, key: &[u8]) -> Result<Bytes, DecodeError> {
        const WHAT: &str = "key of a row";
        let at = self.bytes.len();
        if !self.contains(key) || key.get(at) != Some(&ROWS) {
            return Err(DecodeError(WHAT));
        }
        let (clustering, rest) = unescaped(key, at + 1)?;
        if rest == key.len() { Ok(clustering) } else { Err(DecodeError(WHAT)) }
    }
}

fn token_bytes(token: Token) -> [u8; TOKEN_BYTES] {
    let mut bytes = token.to_be_bytes();
    key_encoding::order_signed(&mut bytes);
    bytes
}

/// Returns the token with which a key begins. Missing bytes count as zeros.
pub(crate) fn token_of_key(key: &[u8]) -> Token {
    let mut bytes = [0; TOKEN_BYTES];
    let len = key.len().min(TOKEN_BYTES);
    bytes[..len].copy_from_slice(&key[..len]);
    key_encoding::order_signed(&mut bytes);
    Token::from_be_bytes(bytes)
}

/// Returns the lower bound of all keys with this token.
pub(crate) fn first_key(token: Token) -> Bytes {
    Bytes::copy_from_slice(&token_bytes(token))
}

/// Returns the lower bound of all keys with a later token, or `None` if `token` is the highest possible one.
pub(crate) fn key_after(token: Token) -> Option<Bytes> {
    token.checked_add(1).map(first_key)
}

/// Returns the range of all keys with these tokens.
pub(crate) fn key_range(tokens: &RangeInclusive<Token>) -> (Bytes, Option<Bytes>) {
    (first_key(*tokens.start()), key_after(*tokens.end()))
}

/// Decodes the partition from the key of a row. Returns the encoded partition and the unescaped partition key.
pub(crate) fn partition_of(key: &[u8]) -> Result<(PartitionKey, Bytes), DecodeError> {
    if key.len() < TOKEN_BYTES {
        return Err(DecodeError("token of a key"));
    }
    let (partition, end) = unescaped(key, TOKEN_BYTES)?;
    Ok((PartitionKey { bytes: key[..end].to_vec() }, partition))
}

/// Returns the part of a key that prefix filters contain, which is the encoded partition. Returns `None` if the key
/// does not start with a complete partition.
pub(crate) fn prefix(key: &[u8]) -> Option<&[u8]> {
    let (end, _) = end_of_escaped(key.get(TOKEN_BYTES..)?)?;
    key.get(..TOKEN_BYTES + end)
}

/// Decodes the escaped key that starts at `start`. Returns the decoded key, and the index after the end of the escaped
/// key. The decoded key is a copy: sharing the memory of `key` would need an allocation too, and would keep all of
/// `key` in memory.
fn unescaped(key: &[u8], start: usize) -> Result<(Bytes, usize), DecodeError> {
    const WHAT: &str = "escaped key";
    let mut rest = key.get(start..).ok_or(DecodeError(WHAT))?;
    let (len, zeros) = end_of_escaped(rest).ok_or(DecodeError(WHAT))?;
    // The capacity is exactly the final length. Otherwise, `Bytes` would need another allocation to store the capacity.
    let mut value = Vec::with_capacity(len - 2 - zeros);
    for nth in 0..=zeros {
        let zero = rest.iter().position(|byte| *byte == 0).ok_or(DecodeError(WHAT))?;
        value.extend_from_slice(&rest[..zero]);
        if nth < zeros {
            value.push(0);
        }
        rest = &rest[zero + 2..];
    }
    Ok((value.into(), start + len))
}

/// Returns the length of the escaped key at the start of `bytes`, including its terminator, and the number of escaped
/// zeros in it. Returns `None` if `bytes` do not start with an escaped key.
fn end_of_escaped(bytes: &[u8]) -> Option<(usize, usize)> {
    let mut at = 0;
    let mut zeros = 0;
    loop {
        at += bytes[at..].iter().position(|byte| *byte == 0)? + 2;
        match bytes.get(at - 1)? {
            0xff => zeros += 1,
            &TERMINATOR => return Some((at, zeros)),
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::{MAX_CLUSTERING_KEY_BYTES, MAX_PARTITION_KEY_BYTES};
    use proptest::prelude::*;

    use super::*;

    /// Generates short keys from few different bytes, so that equal keys are frequent. Some of these bytes have a
    /// special meaning in escaped keys.
    fn bytes() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop_oneof![0u8..3, Just(0x10), 0xfeu8..], 0..4)
    }

    fn token() -> impl Strategy<Value = Token> {
        prop_oneof![-1i64..2, Just(Token::MIN + 1), Just(Token::MAX)]
    }

    proptest! {
        #[test]
        fn keys_are_in_ring_order(a in (token(), bytes(), bytes()), b in (token(), bytes(), bytes())) {
            let key = |(token, key, row): &(Token, Vec<u8>, Vec<u8>)| PartitionKey::new(*token, key).row(row);
            prop_assert_eq!(key(&a).cmp(&key(&b)), a.cmp(&b));
            let (first, after) = (first_key(b.0), key_after(b.0));
            prop_assert_eq!(key(&a) >= first, a.0 >= b.0);
            prop_assert_eq!(after.is_some_and(|after| key(&a) >= after), a.0 > b.0);
        }

        #[test]
        fn bounds_enclose_their_rows((token, key) in (token(), bytes()), row in bytes(), other in bytes(), element: Vec<u8>) {
            let partition = PartitionKey::new(token, &key);
            let at = partition.row(&row);
            prop_assert!(partition.start() < partition.rows() && partition.rows() < at && at < partition.end());
            prop_assert!(partition.contains(&at));
            prop_assert_eq!(prefix(&at), Some(&partition.bytes[..]));
            let end = partition.end();
            prop_assert_eq!(prefix(&end), Some(&partition.bytes[..]));
            let after = partition.behind_row(&row);
            prop_assert!(at < after);
            // Elements with their own keys are not implemented yet. Their keys will lie between the key of their row
            // and the next row.
            let element = [&at[..], &[1], &element].concat();
            prop_assert!(at < element && after > element);
            let other_at = partition.row(&other);
            prop_assert_eq!(other_at < after, other <= row);
            prop_assert_eq!(element < other_at, row < other);
        }

        #[test]
        fn decoding_returns_the_encoded_keys(token in token(), key in bytes(), row in bytes()) {
            let at = PartitionKey::new(token, &key).row(&row);
            let (partition, found) = partition_of(&at).unwrap();
            prop_assert_eq!(&partition, &PartitionKey::new(token, &key));
            prop_assert_eq!(found, key);
            prop_assert_eq!(partition.clustering(&at).unwrap(), row);
            prop_assert_eq!(prefix(&at), Some(&partition.bytes[..]));
            prop_assert_eq!(token_of_key(&at), token);
        }

        #[test]
        fn arbitrary_keys_are_decoded_or_rejected(bytes: Vec<u8>) {
            let key = Bytes::from(bytes);
            if let Ok((partition, _)) = partition_of(&key) {
                let _ = partition.clustering(&key);
                prop_assert!(prefix(&key).is_some());
            }
        }
    }

    /// Checks the format byte by byte, because existing disks contain keys in this format.
    #[test]
    fn keys_have_the_documented_bytes() {
        let partition = PartitionKey::new(-2, b"a\0b");
        let row = partition.row(b"\x20k");
        assert_eq!(&row[..], b"\x7f\xff\xff\xff\xff\xff\xff\xfea\0\xffb\0\x01\x10\x20k\0\x01");
        assert_eq!(
            &partition.behind_row(b"\x20k")[..],
            b"\x7f\xff\xff\xff\xff\xff\xff\xfea\0\xffb\0\x01\x10\x20k\0\x02"
        );
        assert_eq!(&partition.start()[..], b"\x7f\xff\xff\xff\xff\xff\xff\xfea\0\xffb\0\x01\x08");
        assert_eq!(&partition.end()[..], b"\x7f\xff\xff\xff\xff\xff\xff\xfea\0\xffb\0\x01\x11");
    }

    /// The longest possible key consists of zeros, because each zero takes two bytes when it is escaped.
    #[test]
    fn the_longest_key_has_the_expected_length() {
        let longest =
            PartitionKey::new(0, &vec![0; MAX_PARTITION_KEY_BYTES])
                .row(&vec![0; MAX_CLUSTERING_KEY_BYTES + 1]);
        assert_eq!(longest.len(), 8 + 2 * 65_535 + 2 + 1 + 2 * (176 * 1024 + 1) + 2);
    }
}
