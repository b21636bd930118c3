//! [`MemtableKey`]: a key of a memtable, together with a number that speeds up comparisons.

use std::{borrow::Borrow, cmp::Ordering, fmt};

use bytes::Bytes;

/// A key with its abbreviation, a number made from eight of its bytes (see [`KeyAbbreviator`]). The abbreviation nearly
/// always decides which of two keys is lower, without access to other memory. With abbreviations, writes and lookups
/// take half the time (see `docs/engine.md`).
///
/// These keys sort in *descending* order. A `BTreeMap` searches each node from its start, so a new highest key then needs
/// the fewest comparisons, and not the most.
#[derive(Clone, Debug)]
pub(crate) struct MemtableKey {
    head: u64,
    pub(crate) bytes: Bytes,
}

/// A borrowed key, for lookups.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LookupKey<'k> {
    head: u64,
    bytes: &'k [u8],
}

/// Common view of [`MemtableKey`] and [`LookupKey`], so that they can be compared.
pub(crate) trait AbbreviatedKey: fmt::Debug {
    fn parts(&self) -> (u64, &[u8]);
}

/// Returns the first eight bytes of a key as a big-endian number. Missing bytes count as zeros. The numbers have the
/// same order as the keys, but different keys may have the same number.
pub(crate) fn abbreviate(key: &[u8]) -> u64 {
    match key.first_chunk() {
        Some(head) => u64::from_be_bytes(*head),
        None => key.iter().rfold(0, |number, byte| number >> 8 | u64::from(*byte) << 56),
    }
}

/// Computes the abbreviations of the keys in a memtable. Abbreviations have the same order as the keys, but different
/// keys may have the same abbreviation.
///
/// Keys of tables begin with a token, so their first eight bytes are suitable. Keys of a state machine may have a long
/// common prefix, such as the path of a znode's parent. The abbreviation is then made from the eight bytes after the
/// prefix that most keys share.
#[derive(Debug)]
pub(crate) struct KeyAbbreviator {
    common: Vec<u8>,
}

impl KeyAbbreviator {
    /// Uses the first eight bytes of each key.
    pub(crate) const PLAIN: KeyAbbreviator = KeyAbbreviator { common: Vec::new() };

    /// Creates an abbreviator for a memtable in which most keys lie between `low` and `high`.
    pub(crate) fn between(low: &[u8], high: &[u8]) -> KeyAbbreviator {
        let shared = low.iter().zip(high).take_while(|(a, b)| a == b).count();
        // Digits at the end are not counted as a part of the common prefix. Such digits probably belong to a counter,
        // and will soon change.
        let digits = low[..shared].iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
        KeyAbbreviator { common: low[..shared - digits].to_vec() }
    }

    pub(crate) fn key(&self, bytes: Bytes) -> MemtableKey {
        MemtableKey { head: self.number(&bytes), bytes }
    }

    pub(crate) fn wanted<'k>(&self, bytes: &'k [u8]) -> LookupKey<'k> {
        LookupKey { head: self.number(bytes), bytes }
    }

    /// Returns the abbreviation of a key. Half of all possible numbers are reserved for keys with the common prefix.
    /// All other keys, lower and higher, share a quarter of the numbers. The last quarter is unused.
    fn number(&self, key: &[u8]) -> u64 {
        const HALF: u64 = 1 << 63;
        if self.common.is_empty() {
            return abbreviate(key);
        }
        match key.strip_prefix(&self.common[..]) {
            Some(rest) => abbreviate(&self.common) / 4 + 1 + abbreviate(rest) / 2,
            None if key < &self.common[..] => abbreviate(key) / 4,
            None => abbreviate(key) / 4 + 1 + HALF,
        }
    }
}

impl MemtableKey {
    pub(crate) fn head(&self) -> u64 {
        self.head
    }
}

impl LookupKey<'_> {
    /// Converts this key into a [`MemtableKey`]. `bytes` must be an owned copy of the same key.
    pub(crate) fn owned(&self, bytes: Bytes) -> MemtableKey {
        MemtableKey { head: self.head, bytes }
    }

    pub(crate) fn head(&self) -> u64 {
        self.head
    }
}

impl AbbreviatedKey for MemtableKey {
    fn parts(&self) -> (u64, &[u8]) {
        (self.head, &self.bytes)
    }
}

impl AbbreviatedKey for LookupKey<'_> {
    fn parts(&self) -> (u64, &[u8]) {
        (self.head, self.bytes)
    }
}

impl<'k> Borrow<dyn AbbreviatedKey + 'k> for MemtableKey {
    fn borrow(&self) -> &(dyn AbbreviatedKey + 'k) {
        self
    }
}

impl PartialEq for dyn AbbreviatedKey + '_ {
    fn eq(&self, other: &Self) -> bool {
        self.parts() == other.parts()
    }
}

impl Eq for dyn AbbreviatedKey + '_ {}

impl PartialOrd for dyn AbbreviatedKey + '_ {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for dyn AbbreviatedKey + '_ {
    fn cmp(&self, other: &Self) -> Ordering {
        other.parts().cmp(&self.parts())
    }
}

impl PartialEq for MemtableKey {
    fn eq(&self, other: &MemtableKey) -> bool {
        self.parts() == other.parts()
    }
}

impl Eq for MemtableKey {}

impl PartialOrd for MemtableKey {
    fn partial_cmp(&self, other: &MemtableKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for MemtableKey {
    fn cmp(&self, other: &MemtableKey) -> Ordering {
        other.parts().cmp(&self.parts())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn keys_have_the_reverse_order_of_their_bytes(
            a in prop::collection::vec(0u8..3, 0..12),
            b in prop::collection::vec(0u8..3, 0..12),
            low in prop::collection::vec(0u8..3, 0..9),
            high in prop::collection::vec(0u8..3, 0..9),
            plain: bool,
        ) {
            let heads = if plain { KeyAbbreviator::PLAIN } else { KeyAbbreviator::between(&low, &high) };
            let (key, other) = (heads.key(a.clone().into()), heads.key(b.clone().into()));
            prop_assert_eq!(key.cmp(&other), b.cmp(&a));
            prop_assert_eq!(key == other, a == b);
            let wanted: &dyn AbbreviatedKey = &heads.wanted(&b);
            prop_assert_eq!(Borrow::<dyn AbbreviatedKey>::borrow(&key).cmp(wanted), b.cmp(&a));
            prop_assert!(a > b || key.head() <= other.head());
        }

        #[test]
        fn abbreviations_ascend_for_every_common_prefix(mut keys: [Vec<u8>; 2], common: Vec<u8>, inside: [bool; 2]) {
            for (key, inside) in keys.iter_mut().zip(inside) {
                if inside {
                    key.splice(..0, common.iter().copied());
                }
            }
            keys.sort();
            let heads = KeyAbbreviator { common };
            prop_assert!(heads.number(&keys[0]) <= heads.number(&keys[1]));
        }
    }

    #[test]
    fn names_in_one_directory_have_different_abbreviations() {
        let name = |n: u32| format!("n/locks/a\0lock-{n:010}");
        let heads = KeyAbbreviator::between(name(128).as_bytes(), name(896).as_bytes());
        let number = |n: u32| heads.number(name(n).as_bytes());
        assert!(number(100) < number(1_000) && number(1_000) < number(4_000_000));
    }
}
