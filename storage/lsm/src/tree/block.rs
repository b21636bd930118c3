//! Blocks of sorted entries: [`BlockBuilder`] encodes them, [`Block`] searches them, and [`BlockCursor`] iterates over
//! them.
//!
//! Each key omits the prefix that it shares with the previous key. A *restart point* is an entry with its whole key, so
//! a search can start there. The module `format` specifies the encoding.
//!
//! The end of a block lists the offsets of its restart points, and an *abbreviated key* for each: the first four bytes
//! after the prefix that the keys of all restart points share. A search first uses this compact list to find the
//! nearest restart points. So a search touches few cache lines, and decodes only the entries near its target.
//!
//! There are two ways to read a block. [`Block::find`] and [`Block::collect`] look up one key without assembling the
//! keys of the entries. Because keys ascend, it is enough to track the length of the prefix that the previous key
//! shares with the wanted key ([`Search`]). A [`BlockCursor`] moves in both directions, and assembles the key of its
//! current entry.

use std::{cmp::Ordering, ops::Range};

use bytes::Bytes;
use core_types::{DecodeError, Decoder, put_varint};

use super::{memtable::VersionList, memtable_key};

/// When the entries from a restart point on take this many bytes, the next entry becomes a restart point. A search
/// reads all entries from a restart point to its target, so these entries should take few cache lines. Without this
/// limit, 16 entries with values of 100 bytes would take 30 cache lines.
const RUN_BYTES: usize = 512;

/// Encodes the payload of a block.
#[derive(Debug)]
pub(crate) struct BlockBuilder {
    /// Maximum number of entries from one restart point to the next.
    interval: usize,
    bytes: Vec<u8>,
    restarts: Vec<u32>,
    /// Number of entries from the last restart point on, including the restart point.
    run_entries: usize,
    entries: usize,
    last_key: Vec<u8>,
}

impl BlockBuilder {
    /// Creates a builder with at most `interval` entries from one restart point to the next. A lower `interval` makes
    /// the block larger. With a higher one, a search has to decode more entries.
    pub(crate) fn new(interval: usize) -> BlockBuilder {
        let bytes = Vec::new();
        let restarts = Vec::new();
        let last_key = Vec::new();
        BlockBuilder { interval, bytes, restarts, run_entries: 0, entries: 0, last_key }
    }

    /// Adds an entry, which must come after the previous one.
    pub(crate) fn push(&mut self, key: &[u8], sequence: u64, value: &[u8]) {
        let mut shared = 0;
        let run = self.bytes.len() - self.restarts.last().map_or(0, |last| *last as usize);
        if self.entries == 0 || self.run_entries == self.interval || run >= RUN_BYTES {
            self.restarts.push(self.bytes.len() as u32);
            self.run_entries = 0;
        } else {
            shared = common(key, &self.last_key);
        }
        for number in [shared as u64, (key.len() - shared) as u64, value.len() as u64] {
            put_varint(&mut self.bytes, number);
        }
        self.bytes.extend_from_slice(&key[shared..]);
        put_varint(&mut self.bytes, sequence);
        self.bytes.extend_from_slice(value);
        self.last_key.truncate(shared);
        self.last_key.extend_from_slice(&key[shared..]);
        self.run_entries += 1;
        self.entries += 1;
    }

    pub(crate) fn len(&self) -> usize {
        self.bytes.len() + 8 * self.restarts.len() + TAIL
    }

    pub(crate) fn entries(&self) -> usize {
        self.entries
    }

    /// Returns the key of the restart point at offset `at`.
    fn restart_key(&self, at: u32) -> &[u8] {
        let mut reader = Decoder::new(&self.bytes[at as usize..]);
        let mut number = || reader.varint(BLOCK.0).expect("the builder has encoded this entry") as usize;
        let _ = number();
        let len = number();
        let _ = number();
        reader.take(len, BLOCK.0).expect("the builder has encoded this entry")
    }

    /// Returns the key that was added last.
    pub(crate) fn last_key(&self) -> &[u8] {
        &self.last_key
    }

    /// Completes the payload and passes it to `emit`. The builder is empty afterwards.
    pub(crate) fn finish<T>(&mut self, emit: impl FnOnce(&[u8]) -> T) -> T {
        let common = match (self.restarts.first(), self.restarts.last()) {
            (Some(first), Some(last)) => common(self.restart_key(*first), self.restart_key(*last)),
            _ => 0,
        };
        let abbreviated_keys: Vec<u32> = self
            .restarts
            .iter()
            .map(|restart| abbreviate_restart_key(&self.restart_key(*restart)[common..]))
            .collect();
        for number in self.restarts.iter().chain(&abbreviated_keys) {
            self.bytes.extend_from_slice(&number.to_le_bytes());
        }
        for number in [common, self.restarts.len()] {
            self.bytes.extend_from_slice(&(number as u32).to_le_bytes());
        }
        let done = emit(&self.bytes);
        self.bytes.clear();
        self.restarts.clear();
        self.last_key.clear();
        self.entries = 0;
        done
    }
}

/// Size in bytes of the two numbers at the end of a block: the length of the prefix that all restart points share, and
/// the number of restart points.
const TAIL: usize = 8;

/// Returns the first four bytes of a key as a number: the upper half of [`memtable_key::abbreviate`].
fn abbreviate_restart_key(key: &[u8]) -> u32 {
    (memtable_key::abbreviate(key) >> u32::BITS) as u32
}

/// Returns the length of the common prefix of two keys.
pub(crate) fn common(a: &[u8], b: &[u8]) -> usize {
    // Compares eight bytes at a time, because keys of a table share long prefixes.
    let words = a.chunks_exact(8).zip(b.chunks_exact(8)).take_while(|(a, b)| a == b).count() * 8;
    words + a[words..].iter().zip(&b[words..]).take_while(|(a, b)| a == b).count()
}

/// A decoded block. Clones share its memory.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    bytes: Bytes,
    /// Offset at which the entries end and the list of restart points begins.
    end: usize,
    restarts: usize,
    /// Length of the prefix that the keys of all restart points share.
    common: usize,
}

const BLOCK: DecodeError = DecodeError("block");

/// An entry, as offsets into its block.
#[derive(Clone, Debug)]
struct Entry {
    shared: usize,
    /// The part of the key after the shared prefix.
    rest: Range<usize>,
    sequence: u64,
    /// The value. The next entry begins at its end.
    value: Range<usize>,
}

impl Block {
    pub(crate) fn parse(bytes: Bytes) -> Result<Block, DecodeError> {
        let tail = bytes.len().checked_sub(TAIL).ok_or(BLOCK)?;
        let mut reader = Decoder::new(&bytes[tail..]);
        let common = reader.u32(BLOCK.0)? as usize;
        let restarts = reader.u32(BLOCK.0)? as usize;
        let tables = restarts.checked_mul(8).ok_or(BLOCK)?;
        let end = tail.checked_sub(tables).ok_or(BLOCK)?;
        Ok(Block { bytes, end, restarts, common })
    }

    /// Returns the offset of restart point `nth`.
    fn restart(&self, nth: usize) -> Result<usize, DecodeError> {
        Ok(self.table(nth)? as usize)
    }

    /// Returns the `nth` number of the two lists at the end of the block. The first list has the offsets of the restart
    /// points, and the second list has their abbreviated keys.
    fn table(&self, nth: usize) -> Result<u32, DecodeError> {
        let at = self.end + 4 * nth;
        let bytes = self.bytes.get(at..at + 4).and_then(|bytes| bytes.first_chunk());
        Ok(u32::from_le_bytes(*bytes.ok_or(BLOCK)?))
    }

    /// Narrows the search for a key to a range of restart points, using only their abbreviated keys. Restart points
    /// within this range have the same abbreviated key as `key`. Restart points before the range have lower keys, and
    /// restart points after the range have higher keys.
    fn restarts_near(&self, key: &[u8]) -> Result<(usize, usize), DecodeError> {
        if self.restarts == 0 {
            return Ok((0, 0));
        }
        let first = self.entry(self.restart(0)?)?;
        let shared = self.bytes[first.rest].get(..self.common).ok_or(BLOCK)?;
        let Some(rest) = key.strip_prefix(shared) else {
            return Ok(if key < shared { (0, 0) } else { (self.restarts, self.restarts) });
        };
        let wanted = abbreviate_restart_key(rest);
        let mut low = 0;
        let mut high = self.restarts;
        while low < high {
            let middle = low + (high - low) / 2;
            if self.table(self.restarts + middle)? < wanted { low = middle + 1 } else { high = middle }
        }
        // Usually, at most one restart point has the same abbreviated key.
        let mut end = low;
        while end < self.restarts && self.table(self.restarts + end)? == wanted {
            end += 1;
        }
        Ok((low, end))
    }

    /// Decodes the entry at offset `at`.
    fn entry(&self, at: usize) -> Result<Entry, DecodeError> {
        let bytes = self.bytes.get(at..self.end).ok_or(BLOCK)?;
        let mut reader = Decoder::new(bytes);
        let [shared, rest, value] = match *bytes {
            // Fast path: in nearly all entries, each of the three lengths takes one byte.
            [shared, rest, value, ..] if (shared | rest | value) < 0x80 => {
                reader = Decoder::new(&bytes[3..]);
                [shared, rest, value].map(usize::from)
            }
            _ => [varint(&mut reader)?, varint(&mut reader)?, varint(&mut reader)?],
        };
        let rest_at = self.end - reader.rest().len();
        reader.take(rest, BLOCK.0)?;
        let sequence = reader.varint(BLOCK.0)?;
        let value_at = self.end - reader.rest().len();
        reader.take(value, BLOCK.0)?;
        Ok(Entry { shared, rest: rest_at..rest_at + rest, sequence, value: value_at..value_at + value })
    }

    /// Returns the offset from which to search for (`key`, `sequence`): the last restart point before this position, or
    /// else the first one.
    fn restart_before(&self, key: &[u8], sequence: u64) -> Result<usize, DecodeError> {
        let (mut low, mut high) = self.restarts_near(key)?;
        while low < high {
            let middle = low + (high - low) / 2;
            let entry = self.entry(self.restart(middle)?)?;
            if entry.shared > 0 {
                return Err(BLOCK);
            }
            match compare(&self.bytes[entry.rest], entry.sequence, key, sequence) {
                Ordering::Less => low = middle + 1,
                _ => high = middle,
            }
        }
        if self.restarts == 0 { Ok(self.end) } else { self.restart(low.saturating_sub(1)) }
    }

    /// Returns the value of the first entry at or after (`key`, `sequence`).
    pub(crate) fn find(&self, key: &[u8], sequence: u64) -> Result<Option<&[u8]>, DecodeError> {
        let found = Search::begin(self, key, sequence)?.next()?;
        Ok(found.map(|(entry, _)| &self.bytes[entry.value]))
    }

    /// Adds the values of `key` up to `sequence` to `into`. If the last entry of the block is one of these values,
    /// returns its sequence number, because the next block may contain more values of the key.
    pub(crate) fn collect(
        &self,
        key: &[u8],
        sequence: u64,
        into: &mut VersionList,
    ) -> Result<Option<u64>, DecodeError> {
        let mut search = Search::begin(self, key, sequence)?;
        let mut last = None;
        while let Some((entry, equal)) = search.next()? {
            if !equal {
                return Ok(None);
            }
            last = Some(entry.sequence);
            into.push((entry.sequence, self.bytes.slice(entry.value)));
        }
        Ok(last)
    }
}

fn varint(reader: &mut Decoder<'_>) -> Result<usize, DecodeError> {
    usize::try_from(reader.varint(BLOCK.0)?).map_err(|_| BLOCK)
}

/// Finds the entries at or after (`key`, `sequence`) without assembling their keys. For each entry, the search only
/// determines whether the entry has the wanted key.
struct Search<'a> {
    block: &'a Block,
    key: &'a [u8],
    sequence: u64,
    at: usize,
    /// Length of the common prefix of the wanted key and the previous entry's key.
    matched: usize,
}

impl<'a> Search<'a> {
    fn begin(block: &'a Block, key: &'a [u8], sequence: u64) -> Result<Search<'a>, DecodeError> {
        let at = block.restart_before(key, sequence)?;
        Ok(Search { block, key, sequence, at, matched: 0 })
    }

    /// Returns the next entry at or after the wanted position, and whether it has the wanted key. Returns `None` at the
    /// end of the block. After an entry with another key, this function must not be called again.
    fn next(&mut self) -> Result<Option<(Entry, bool)>, DecodeError> {
        while self.at < self.block.end {
            let entry = self.block.entry(self.at)?;
            self.at = entry.value.end;
            match self.order(&entry) {
                Ordering::Less => {}
                Ordering::Equal if entry.sequence > self.sequence => {}
                order => return Ok(Some((entry, order == Ordering::Equal))),
            }
        }
        Ok(None)
    }

    /// Compares the key of `entry` with the wanted key. All previous entries were before the wanted position.
    fn order(&mut self, entry: &Entry) -> Ordering {
        match entry.shared {
            // The entry is a restart point, or its key differs from the previous key in the first byte.
            0 => self.matched = 0,
            // In the first byte where this key differs from the previous key, the previous key equals the wanted key.
            // Keys ascend, so this key is higher.
            shared if shared < self.matched => return Ordering::Greater,
            // In the byte where the previous key is lower than the wanted key, this key equals the previous key.
            shared if shared > self.matched => return Ordering::Less,
            _ => {}
        }
        let rest = &self.block.bytes[entry.rest.clone()];
        let sought = &self.key[self.matched..];
        let more = common(rest, sought);
        self.matched += more;
        rest[more..].cmp(&sought[more..])
    }
}

/// Moves through the entries of a block in both directions. The cursor has no current entry before the first move, and
/// after it has moved beyond the first or last entry.
#[derive(Debug)]
pub(crate) struct BlockCursor {
    block: Block,
    /// Offset of the current entry.
    at: usize,
    entry: Option<Entry>,
    /// Assembled key of the current entry. Not used if `whole` is true.
    key: Vec<u8>,
    /// True if the current entry is a restart point, so that the block contains its whole key.
    whole: bool,
}

impl BlockCursor {
    /// Creates a cursor without a current entry.
    pub(crate) fn new(block: Block) -> BlockCursor {
        BlockCursor { block, at: 0, entry: None, key: Vec::new(), whole: false }
    }

    /// Switches to another block. The cursor then has no current entry.
    pub(crate) fn reset(&mut self, block: Block) {
        self.block = block;
        self.entry = None;
    }

    /// Clears the current entry.
    pub(crate) fn leave(&mut self) {
        self.entry = None;
    }

    /// Returns the key of the current entry.
    pub(crate) fn key(&self) -> Option<&[u8]> {
        let entry = self.entry.as_ref()?;
        Some(if self.whole { &self.block.bytes[entry.rest.clone()] } else { &self.key })
    }

    /// Returns the sequence number and the value of the current entry.
    pub(crate) fn value(&self) -> Option<(u64, Bytes)> {
        let entry = self.entry.as_ref()?;
        Some((entry.sequence, self.block.bytes.slice(entry.value.clone())))
    }

    /// Moves to the entry at offset `at`, which must be a restart point or the entry after the current one. If `at` is
    /// the end of the entries, the cursor has no current entry afterwards.
    fn enter(&mut self, at: usize) -> Result<(), DecodeError> {
        let before = self.entry.take();
        if at == self.block.end {
            return Ok(());
        }
        let entry = self.block.entry(at)?;
        if entry.shared == 0 {
            self.whole = true;
        } else {
            let before = before.ok_or(BLOCK)?;
            if self.whole {
                self.key.clear();
                self.key.extend_from_slice(&self.block.bytes[before.rest]);
                self.whole = false;
            }
            if entry.shared > self.key.len() {
                return Err(BLOCK);
            }
            self.key.truncate(entry.shared);
            self.key.extend_from_slice(&self.block.bytes[entry.rest.clone()]);
        }
        self.at = at;
        self.entry = Some(entry);
        Ok(())
    }

    pub(crate) fn first(&mut self) -> Result<(), DecodeError> {
        self.entry = None;
        self.enter(0)
    }

    pub(crate) fn last(&mut self) -> Result<(), DecodeError> {
        self.before(self.block.end)
    }

    pub(crate) fn next(&mut self) -> Result<(), DecodeError> {
        match &self.entry {
            Some(entry) => self.enter(entry.value.end),
            None => Ok(()),
        }
    }

    pub(crate) fn prev(&mut self) -> Result<(), DecodeError> {
        if self.entry.is_some() { self.before(self.at) } else { Ok(()) }
    }

    /// Moves to the entry that ends at offset `end`.
    fn before(&mut self, end: usize) -> Result<(), DecodeError> {
        self.entry = None;
        let mut low = 0;
        let mut high = self.block.restarts;
        while low < high {
            let middle = low + (high - low) / 2;
            if self.block.restart(middle)? < end { low = middle + 1 } else { high = middle }
        }
        let Some(nth) = low.checked_sub(1) else { return Ok(()) };
        self.enter(self.block.restart(nth)?)?;
        while let Some(entry) = &self.entry
            && entry.value.end < end
        {
            self.enter(entry.value.end)?;
        }
        if self.entry.as_ref().is_some_and(|entry| entry.value.end == end) { Ok(()) } else { Err(BLOCK) }
    }

    /// Moves to the entry at a relative byte position in the block: 0 is the first entry, and 1 the last.
    pub(crate) fn seek_share(&mut self, share: f64) -> Result<(), DecodeError> {
        let end = self.block.end.min((self.block.end as f64 * share) as usize + 1);
        self.first()?;
        while self.entry.as_ref().is_some_and(|entry| entry.value.end < end) {
            self.next()?;
        }
        Ok(())
    }

    /// Moves to the first entry at or after (`key`, `sequence`). Within a key, later sequence numbers come first.
    pub(crate) fn seek(&mut self, key: &[u8], sequence: u64) -> Result<(), DecodeError> {
        self.entry = None;
        self.enter(self.block.restart_before(key, sequence)?)?;
        while let (Some(entry), Some(found)) = (&self.entry, self.key())
            && compare(found, entry.sequence, key, sequence) == Ordering::Less
        {
            self.enter(entry.value.end)?;
        }
        Ok(())
    }
}

/// Compares two entries. Keys ascend, and sequence numbers descend within a key.
pub(crate) fn compare(key: &[u8], sequence: u64, other_key: &[u8], other_sequence: u64) -> Ordering {
    key.cmp(other_key).then(other_sequence.cmp(&sequence))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{cmp::Reverse, collections::BTreeMap};

    use proptest::prelude::*;

    use super::*;

    type Entries = BTreeMap<(Vec<u8>, Reverse<u64>), Vec<u8>>;

    fn build(entries: &Entries, interval: usize) -> Block {
        let mut builder = BlockBuilder::new(interval);
        for ((key, sequence), value) in entries {
            builder.push(key, sequence.0, value);
        }
        let len = builder.len();
        let payload = builder.finish(Bytes::copy_from_slice);
        assert_eq!((payload.len(), builder.entries()), (len, 0));
        Block::parse(payload).unwrap()
    }

    fn entry_of(cursor: &BlockCursor) -> Option<(Vec<u8>, u64, Vec<u8>)> {
        let (sequence, value) = cursor.value()?;
        Some((cursor.key()?.to_vec(), sequence, value.to_vec()))
    }

    /// Generates keys from few different bytes. Some of the keys are long, so that they share long prefixes.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let tail = prop::collection::vec(0u8..3, 0..6);
        (tail, prop_oneof![8 => Just(0usize), 1 => 1usize..300, 1 => Just((64 << 10) - 6)]).prop_map(
            |(tail, same)| {
                let mut key = vec![1; same];
                key.extend(tail);
                key
            },
        )
    }

    proptest! {
        #[test]
        #[ignore = "cargo xtask test --long models"]
        fn a_block_returns_its_entries_in_both_directions(
            entries in prop::collection::btree_map(
                (key(), (0u64..400).prop_map(Reverse)),
                prop_oneof![prop::collection::vec(any::<u8>(), 0..4), prop::collection::vec(any::<u8>(), 200)],
                0..60,
            ),
            interval in prop_oneof![Just(1usize), Just(2), Just(16)],
            sought in (key(), 0u64..400),
        ) {
            let entries: Entries = entries;
            let expected: Vec<_> =
                entries.iter().map(|((key, sequence), value)| (key.clone(), sequence.0, value.clone())).collect();
            let block = build(&entries, interval);
            let mut cursor = BlockCursor::new(block.clone());
            let mut forward = Vec::new();
            cursor.first().unwrap();
            while let Some(entry) = entry_of(&cursor) {
                forward.push(entry);
                cursor.next().unwrap();
            }
            prop_assert_eq!(&forward, &expected);
            let mut backward = Vec::new();
            cursor.last().unwrap();
            while let Some(entry) = entry_of(&cursor) {
                backward.push(entry);
                cursor.prev().unwrap();
            }
            backward.reverse();
            prop_assert_eq!(&backward, &expected);

            let positions = expected.iter().map(|entry| (entry.0.clone(), entry.1)).chain([sought]);
            for (key, sequence) in positions {
                let entries_from_here = || entries.range((key.clone(), Reverse(sequence))..);
                cursor.seek(&key, sequence).unwrap();
                let first = entries_from_here().next();
                prop_assert_eq!(entry_of(&cursor).map(|e| (e.0, e.1)), first.map(|(k, _)| (k.0.clone(), k.1.0)));
                cursor.prev().unwrap();
                if first.is_some() {
                    let before = entries.range(..(key.clone(), Reverse(sequence))).next_back();
                    prop_assert_eq!(entry_of(&cursor).map(|e| (e.0, e.1)), before.map(|(k, _)| (k.0.clone(), k.1.0)));
                }
                let found = block.find(&key, sequence).unwrap();
                prop_assert_eq!(found, first.map(|entry| entry.1.as_slice()));
                let mut version_list = VersionList::new();
                let last = block.collect(&key, sequence, &mut version_list).unwrap();
                let of_key: Vec<_> = entries_from_here()
                    .take_while(|entry| entry.0.0 == key)
                    .map(|(key, value)| (key.1.0, Bytes::copy_from_slice(value)))
                    .collect();
                let ends = entries_from_here().all(|entry| entry.0.0 == key);
                prop_assert_eq!(last, of_key.last().filter(|_| ends).map(|version| version.0));
                prop_assert_eq!(version_list.to_vec(), of_key);
            }
        }

        #[test]
        fn arbitrary_bytes_do_not_cause_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..100), restarts in 0u32..4) {
            let mut bytes = bytes;
            bytes.extend_from_slice(&restarts.to_le_bytes());
            if let Ok(block) = Block::parse(bytes.into()) {
                let _ = (block.find(b"k", 3), block.collect(b"k", 3, &mut VersionList::new()));
                let mut cursor = BlockCursor::new(block);
                let _ = cursor.seek(b"k", 3);
                for (begin, step) in [
                    (BlockCursor::first as fn(&mut _) -> _, BlockCursor::next as fn(&mut _) -> _),
                    (BlockCursor::last, BlockCursor::prev),
                ] {
                    let mut steps = 0;
                    if begin(&mut cursor).is_ok() {
                        while cursor.key().is_some() && steps < 200 && step(&mut cursor).is_ok() {
                            steps += 1;
                        }
                    }
                    assert!(steps < 200);
                }
            }
        }

        #[test]
        fn the_common_prefix_is_exact(a in prop::collection::vec(0u8..2, 0..30), b in prop::collection::vec(0u8..2, 0..30)) {
            let naive = a.iter().zip(&b).take_while(|(a, b)| a == b).count();
            prop_assert_eq!(common(&a, &b), naive);
        }
    }
}
