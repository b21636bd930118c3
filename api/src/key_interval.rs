//! Intervals of etcd's keys, on which permissions are granted.
//!
//! The text form is `*` for all keys, `/a/*` for the keys that begin with `/a/`, and `/a` for one key. Any other
//! interval is `[/a,/c)`, which contains `/a` but not `/c`, or `[/a,)` if it has no upper bound. In a key, `%` and two
//! hexadecimal digits stand for one byte.

use std::fmt::{self, Write};

use serde::{Deserialize, Serialize};

/// Characters with a meaning in the text form. Keys need escapes for them.
const SPECIAL: &[u8] = b"%*[,";

/// An interval of etcd's keys, in the order of their bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeyInterval {
    /// First key of the interval.
    pub start: Vec<u8>,
    /// First key after the interval, or `None` if there is no upper bound.
    pub end: Option<Vec<u8>>,
}

impl KeyInterval {
    /// Returns the interval of all keys. It begins with the byte 0, as in requests of etcd, because no key is empty.
    pub fn all() -> KeyInterval {
        KeyInterval { start: vec![0], end: None }
    }

    /// Returns the interval that contains only `key`.
    pub fn single(key: &[u8]) -> KeyInterval {
        KeyInterval { start: key.to_vec(), end: Some([key, &[0]].concat()) }
    }

    /// Returns the interval of all keys that begin with `prefix`.
    pub fn prefix(prefix: &[u8]) -> KeyInterval {
        if prefix.is_empty() {
            return KeyInterval::all();
        }
        KeyInterval { start: prefix.to_vec(), end: core_types::key_encoding::prefix_end(prefix) }
    }

    /// Returns whether the interval contains no key.
    pub fn is_empty(&self) -> bool {
        self.end.as_ref().is_some_and(|end| *end <= self.start)
    }

    /// Returns whether `others` together contain all keys of this interval. They must be sorted. An empty interval is
    /// covered if its start is.
    pub(crate) fn is_covered_by<'a>(&self, others: impl IntoIterator<Item = &'a KeyInterval>) -> bool {
        // All keys from the start up to this one are covered.
        let mut covered = &self.start;
        for other in others {
            if other.start > *covered {
                return false;
            }
            match &other.end {
                Some(end) if end <= covered => {}
                Some(end) if self.end.as_ref().is_none_or(|needed| needed > end) => covered = end,
                _ => return true,
            }
        }
        false
    }

    /// Parses the text form. Returns `None` if it is malformed.
    pub(crate) fn parse(text: &str) -> Option<KeyInterval> {
        if let Some(bounds) = text.strip_prefix('[').and_then(|text| text.strip_suffix(')')) {
            let (start, end) = bounds.split_once(',')?;
            let end = Some(parse_key(end)?).filter(|end| !end.is_empty());
            return Some(KeyInterval { start: parse_key(start)?, end });
        }
        match text.strip_suffix('*') {
            Some(prefix) => Some(KeyInterval::prefix(&parse_key(prefix)?)),
            None => parse_key(text).filter(|key| !key.is_empty()).map(|key| KeyInterval::single(&key)),
        }
    }
}

impl fmt::Display for KeyInterval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let KeyInterval { start, end } = self;
        if *self == KeyInterval::all() {
            f.write_char('*')
        } else if *self == KeyInterval::prefix(start) {
            write_key(f, start)?;
            f.write_char('*')
        } else if !start.is_empty() && *self == KeyInterval::single(start) {
            write_key(f, start)
        } else {
            f.write_char('[')?;
            write_key(f, start)?;
            f.write_char(',')?;
            write_key(f, end.as_deref().unwrap_or_default())?;
            f.write_char(')')
        }
    }
}

/// Writes a key with escapes for special characters, and for everything but visible ASCII characters.
fn write_key(f: &mut fmt::Formatter<'_>, key: &[u8]) -> fmt::Result {
    key.iter().try_for_each(|byte| {
        if byte.is_ascii_graphic() && !SPECIAL.contains(byte) {
            f.write_char(char::from(*byte))
        } else {
            write!(f, "%{byte:02X}")
        }
    })
}

/// Parses a key. Returns `None` if a special character or an escape is malformed.
fn parse_key(text: &str) -> Option<Vec<u8>> {
    let mut key = Vec::with_capacity(text.len());
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        key.push(match byte {
            b'%' => {
                let mut digit = || char::from(bytes.next()?).to_digit(16);
                (digit()? * 16 + digit()?) as u8
            }
            _ if SPECIAL.contains(&byte) => return None,
            _ => byte,
        });
    }
    Some(key)
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, option, prelude::*, sample::select};

    use super::*;

    /// Returns intervals of each text form, whose keys often contain special characters.
    fn interval() -> impl Strategy<Value = KeyInterval> {
        let key = |min: usize| vec(prop_oneof![any::<u8>(), select(b"/a%*[,)\0\xff".to_vec())], min..5);
        prop_oneof![
            key(1).prop_map(|key| KeyInterval::single(&key)),
            key(0).prop_map(|prefix| KeyInterval::prefix(&prefix)),
            (key(0), option::of(key(1))).prop_map(|(start, end)| KeyInterval { start, end }),
        ]
    }

    /// Returns intervals whose bounds are keys of one byte below 6.
    fn short_interval() -> impl Strategy<Value = KeyInterval> {
        (0..6u8, option::of(0..6u8))
            .prop_map(|(start, end)| KeyInterval { start: vec![start], end: end.map(|end| vec![end]) })
    }

    proptest! {
        #[test]
        fn intervals_are_printed_and_parsed(interval in interval()) {
            prop_assert_eq!(KeyInterval::parse(&interval.to_string()), Some(interval));
        }

        #[test]
        fn an_interval_is_covered_if_each_of_its_keys_is(
            needed in short_interval(),
            mut granted in vec(short_interval(), 0..6),
        ) {
            granted.sort();
            let has = |interval: &KeyInterval, key: &Vec<u8>| {
                interval.start <= *key && interval.end.as_ref().is_none_or(|end| key < end)
            };
            // No bound is between two of these keys.
            let mut keys = (0..6u8).map(|key| vec![key]);
            let is_covered = keys.all(|key| {
                let is_needed = key == needed.start || has(&needed, &key);
                !is_needed || granted.iter().any(|interval| has(interval, &key))
            });
            prop_assert_eq!(needed.is_covered_by(&granted), is_covered);
        }

        #[test]
        fn a_prefix_contains_the_keys_that_begin_with_it(
            prefix in vec(select(vec![0u8, 1, 0xff]), 0..3),
            key in vec(select(vec![0u8, 1, 0xff]), 1..4),
        ) {
            let is_covered = KeyInterval::single(&key).is_covered_by([&KeyInterval::prefix(&prefix)]);
            prop_assert_eq!(is_covered, key.starts_with(&prefix));
        }
    }

    #[test]
    fn the_text_form_is_that_of_the_documentation() {
        for (interval, text) in [
            (KeyInterval::all(), "*"),
            (KeyInterval::prefix(b"/a/"), "/a/*"),
            (KeyInterval::single(b"/a b"), "/a%20b"),
            (KeyInterval { start: b"/a".to_vec(), end: Some(b"/c".to_vec()) }, "[/a,/c)"),
            (KeyInterval { start: b"/a".to_vec(), end: None }, "[/a,)"),
        ] {
            assert_eq!(interval.to_string(), text);
        }
        for text in ["", "/a*b", "/a,b", "[/a", "[/a)", "%", "%1", "%+1", "%1x"] {
            assert_eq!(KeyInterval::parse(text), None, "{text}");
        }
    }
}
