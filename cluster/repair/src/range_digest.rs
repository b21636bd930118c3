//! Computes digests of the rows in a range of tokens, so that replicas can be compared without sending their rows.
//!
//! The range is divided into equal parts. The digest of a part is the sum of the hashes of everything that is stored
//! there, including deletions. So it depends neither on the order of the writes nor on compaction. It does not depend
//! on the pages in which a replica reads its rows either, although pages differ between replicas:
//!
//! - A row is always completely in one page.
//! - The deletion of a range of rows is cut where a page ends. Therefore the hash of its beginning is added, and the
//!   hash of its end is subtracted. Where two pieces of a deletion meet, these hashes cancel each other out.
//! - The deletion of a whole partition is in every page with rows of the partition. Only the first one counts.
//!
//! An expired cell counts as deleted. All replicas use the time of the node that compares them.
//!
//! Replicas purge deletions at different times. So what one of them may have purged does not count. The time at which
//! something has died does not count either: it differs if a client has repeated a deletion, and then does no harm.

use bytes::Bytes;
use core_types::{
    Cell, DecodeError, Decoder, Encoder, Mutation, PagePosition, PartitionChange, TableId, Token, token_of,
};
use lsm::{RawPage, ReadSpec};
use tables::raw_pages::page_spec;

/// Maximum number of parts of a range.
pub(crate) const PARTS_MAX: usize = 64;

/// Digests of a range of tokens. A replica computes them in steps. Between these steps, the node that compares the
/// replicas keeps the intermediate result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RangeDigest {
    pub(crate) first: Token,
    /// Last token of the range. If the range contains more than `bytes_wanted` bytes, it is shortened.
    pub(crate) last: Token,
    /// Time that decides which cells have expired, in seconds since 1970.
    now_seconds: u32,
    /// Time in seconds since 1970. The digests ignore deletions and expired cells that died before it.
    pub(crate) purged_before_seconds: u32,
    /// Number of bytes after which the range ends. All partitions with the last token still belong to it.
    bytes_wanted: u64,
    /// Digest of each part.
    sums: Vec<u64>,
    /// Size of the rows that were read so far.
    pub(crate) bytes: u64,
    /// Position at which the last page ended.
    after: Option<PagePosition>,
    /// Token of the last partition that was read, completely or in part.
    last_read: Option<Token>,
    /// `true` if the whole range was read.
    pub(crate) is_complete: bool,
}

impl RangeDigest {
    /// Begins the digests of a range that is divided into `parts` parts, at most [`PARTS_MAX`].
    pub(crate) fn of_parts((first, last): (Token, Token), parts: usize, now_seconds: u32) -> RangeDigest {
        RangeDigest {
            first,
            last,
            now_seconds,
            purged_before_seconds: 0,
            bytes_wanted: u64::MAX,
            sums: vec![0; parts],
            bytes: 0,
            after: None,
            last_read: None,
            is_complete: false,
        }
    }

    /// Begins the digest of the first `bytes_wanted` bytes of a range, or slightly more.
    pub(crate) fn of_beginning(tokens: (Token, Token), bytes_wanted: u64, now_seconds: u32) -> RangeDigest {
        RangeDigest { bytes_wanted, ..RangeDigest::of_parts(tokens, 1, now_seconds) }
    }

    /// Returns whether two replicas store the same in this range. Both digests must be complete.
    pub(crate) fn matches(&self, other: &RangeDigest) -> bool {
        (self.last, &self.sums) == (other.last, &other.sums)
    }

    /// Returns the size of the rows divided by the number of tokens. The digest must be complete.
    pub(crate) fn bytes_per_token(&self) -> f64 {
        self.bytes as f64 / self.width() as f64
    }

    pub(crate) fn next_page(&self, table: TableId) -> ReadSpec {
        page_spec(table, (self.first, self.last), self.after.clone())
    }

    /// Adds the answer to [`RangeDigest::next_page`].
    pub(crate) fn add_page(&mut self, page: RawPage) {
        // The partition that the previous page has begun.
        let begun = self.after.take().filter(|position| position.clustering.is_some());
        for Mutation { table, key, mut changes } in page.mutations {
            changes.retain_mut(|change| change.remove_dead(self.purged_before_seconds));
            if changes.is_empty() {
                continue;
            }
            let token = token_of(&key);
            if let Some(last_read) = self.last_read
                && last_read < token
                && self.bytes >= self.bytes_wanted
            {
                (self.last, self.is_complete) = (last_read, true);
                return;
            }
            self.last_read = Some(token);
            let is_continued = begun.as_ref().is_some_and(|position| position.key == key);
            for change in changes {
                if !is_continued || !matches!(change, PartitionChange::DeletePartition { .. }) {
                    self.add(token, (table, &key), change);
                }
            }
        }
        self.after = page.resume_from;
        self.is_complete = self.after.is_none();
    }

    fn add(&mut self, token: Token, partition: (TableId, &Bytes), change: PartitionChange) {
        let sum = match change {
            PartitionChange::Row { clustering, mut cells, mut elements } => {
                let now_seconds = self.now_seconds;
                let delete_expired = |cell: &mut Cell| {
                    if !cell.is_live(now_seconds) {
                        *cell = Cell::tombstone(cell.timestamp);
                    }
                };
                cells.iter_mut().for_each(|(_, cell)| delete_expired(cell));
                elements.iter_mut().for_each(|element| delete_expired(&mut element.cell));
                let (hash, bytes) = hash(partition, PartitionChange::Row { clustering, cells, elements });
                self.bytes = self.bytes.saturating_add(bytes);
                hash
            }
            PartitionChange::DeleteRows { from, to, timestamp, .. } => {
                let bound = |from| hash(partition, PartitionChange::delete_rows(from, None, timestamp)).0;
                bound(from).wrapping_sub(to.map_or(0, bound))
            }
            PartitionChange::DeletePartition { timestamp, .. } => {
                let (hash, bytes) = hash(partition, PartitionChange::delete_partition(timestamp));
                self.bytes = self.bytes.saturating_add(bytes);
                hash
            }
        };
        let part = self.part_of(token);
        if let Some(digest) = self.sums.get_mut(part) {
            *digest = digest.wrapping_add(sum);
        }
    }

    /// Returns the number of the part that contains a token.
    fn part_of(&self, token: Token) -> usize {
        let offset = i128::from(token) - i128::from(self.first);
        usize::try_from(offset * self.sums.len() as i128 / self.width()).unwrap_or(usize::MAX)
    }

    /// Returns the first and the last token of a part.
    fn tokens_of(&self, part: usize) -> (Token, Token) {
        let parts = self.sums.len() as i128;
        // The first token whose part has at least this number.
        let begin = |part: usize| (part as i128 * self.width() + parts - 1) / parts + i128::from(self.first);
        (begin(part) as Token, (begin(part + 1) - 1) as Token)
    }

    /// Returns the number of tokens in the range.
    fn width(&self) -> i128 {
        i128::from(self.last) - i128::from(self.first) + 1
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.i64(self.first);
        out.i64(self.last);
        out.u32(self.now_seconds);
        out.u32(self.purged_before_seconds);
        out.u64(self.bytes_wanted);
        out.list(&self.sums, |out, sum| out.u64(*sum));
        out.varint(self.bytes);
        out.option(self.after.as_ref(), |out, position| position.encode(out));
        out.option(self.last_read.as_ref(), |out, token| out.i64(*token));
        out.u8(u8::from(self.is_complete));
    }

    /// Decodes digests that [`RangeDigest::encode`] wrote.
    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<RangeDigest, DecodeError> {
        let digest = RangeDigest {
            first: reader.i64("first token")?,
            last: reader.i64("last token")?,
            now_seconds: reader.u32("time of the comparison")?,
            purged_before_seconds: reader.u32("time of the purge")?,
            bytes_wanted: reader.u64("bytes to read")?,
            sums: reader.list("digests", |reader| reader.u64("digest"))?,
            bytes: reader.varint("bytes read")?,
            after: reader.option("position", PagePosition::decode)?,
            last_read: reader.option("last token read", |reader| reader.i64("last token read"))?,
            is_complete: reader.u8("end of the digests")? != 0,
        };
        if digest.first > digest.last || !(1..=PARTS_MAX).contains(&digest.sums.len()) {
            return Err(DecodeError("range of the digests"));
        }
        Ok(digest)
    }
}

/// Returns the hash of a change, and its size in bytes.
fn hash((table, key): (TableId, &Bytes), change: PartitionChange) -> (u64, u64) {
    let mut out = Encoder::new();
    Mutation { table, key: key.clone(), changes: vec![change] }.encode(&mut out);
    let bytes = out.into_vec();
    // The tokens of partitions are a hash function that all builds share.
    (token_of(&bytes) as u64, bytes.len() as u64)
}

/// Returns the ranges of tokens in which the complete digests of several replicas differ, ascending. The digests must
/// have the same range and the same parts.
pub(crate) fn differing_ranges(digests: &[RangeDigest]) -> Vec<(Token, Token)> {
    let Some((one, others)) = digests.split_first() else { return Vec::new() };
    let mut ranges: Vec<(Token, Token)> = Vec::new();
    for part in 0..one.sums.len() {
        if others.iter().all(|other| other.sums.get(part) == one.sums.get(part)) {
            continue;
        }
        let (first, last) = one.tokens_of(part);
        match ranges.last_mut() {
            Some(previous) if previous.1.checked_add(1) == Some(first) => previous.1 = last,
            _ => ranges.push((first, last)),
        }
    }
    ranges
}

#[cfg(test)]
mod tests {
    use core_types::{ColumnId, Element, MAX_TOKEN, MIN_TOKEN};
    use lsm::MemoryTableStore;
    use proptest::prelude::*;

    use super::*;

    const TABLE: TableId = TableId(7);
    const NOW_SECONDS: u32 = 10;
    const ALL: (Token, Token) = (MIN_TOKEN, MAX_TOKEN);

    fn bytes(byte: u8) -> Bytes {
        Bytes::copy_from_slice(&[byte])
    }

    fn cell() -> impl Strategy<Value = Cell> {
        let expiry = prop_oneof![3 => Just((0, 0)), 1 => (1u32..3, 8u32..13)];
        (1i64..6, expiry, prop::option::weighted(0.8, 0u8..3)).prop_map(
            |(timestamp, (ttl, expires), value)| Cell {
                timestamp,
                ttl_seconds: ttl,
                expires_at_seconds: expires,
                value: value.map(bytes),
            },
        )
    }

    fn change() -> impl Strategy<Value = PartitionChange> {
        let cells = prop::collection::vec(((0u32..3).prop_map(ColumnId), cell()), 0..3);
        let element = (0u8..2, cell());
        let element = element.prop_map(|(key, cell)| Element { column: ColumnId(3), key: bytes(key), cell });
        let row = (0u8..8, cells, prop::collection::vec(element, 0..2));
        let row = row.prop_map(|(clustering, cells, elements)| PartitionChange::Row {
            clustering: bytes(clustering),
            cells,
            elements,
        });
        let deletion = (0u8..8, prop::option::of(1u8..4), 1i64..6).prop_map(|(from, length, timestamp)| {
            let to = length.map(|length| bytes(from + length));
            PartitionChange::delete_rows(bytes(from), to, timestamp)
        });
        let whole = (1i64..4).prop_map(PartitionChange::delete_partition);
        prop_oneof![6 => row, 3 => deletion, 1 => whole]
    }

    fn mutations() -> impl Strategy<Value = Vec<Mutation>> {
        let mutation = (0u8..5, change()).prop_map(|(key, change)| Mutation {
            table: TABLE,
            key: bytes(key),
            changes: vec![change],
        });
        prop::collection::vec(mutation, 0..30)
    }

    fn store<'m>(mutations: impl IntoIterator<Item = &'m Mutation>) -> MemoryTableStore {
        let mut store = MemoryTableStore::new();
        mutations.into_iter().for_each(|mutation| store.apply(mutation));
        store
    }

    /// Completes digests from pages that end after `scan_rows` scanned rows.
    fn complete(mut digest: RangeDigest, store: &MemoryTableStore, scan_rows: u64) -> RangeDigest {
        while !digest.is_complete {
            digest.add_page(store.read_raw(&ReadSpec { scan_rows, ..digest.next_page(TABLE) }));
        }
        digest
    }

    fn everything(store: &MemoryTableStore) -> Vec<Mutation> {
        let page = page_spec(TABLE, ALL, None);
        store.read_raw(&ReadSpec { limit_bytes: usize::MAX, scan_rows: u64::MAX, ..page }).mutations
    }

    /// Returns everything that a store contains. Expired cells are replaced by tombstones.
    fn content(store: &MemoryTableStore) -> Vec<Mutation> {
        let mut mutations = everything(store);
        let delete_expired = |cell: &mut Cell| {
            if !cell.is_live(NOW_SECONDS) {
                *cell = Cell::tombstone(cell.timestamp);
            }
        };
        for change in mutations.iter_mut().flat_map(|mutation| &mut mutation.changes) {
            if let PartitionChange::Row { cells, elements, .. } = change {
                cells.iter_mut().for_each(|(_, cell)| delete_expired(cell));
                elements.iter_mut().for_each(|element| delete_expired(&mut element.cell));
            }
        }
        mutations
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

        /// The second store gets the same mutations in another order, and sometimes one more.
        #[test]
        #[ignore = "cargo xtask test --more"]
        fn digests_are_equal_exactly_if_the_stores_are_equal(
            mutations in mutations(),
            further in prop::option::of(mutations()),
            parts in 1..=PARTS_MAX,
            scan_rows in (1u64..5, 1u64..50),
        ) {
            let further = further.unwrap_or_default();
            let (one, other) = (store(&mutations), store(mutations.iter().rev().chain(further.first())));
            let begin = || RangeDigest::of_parts(ALL, parts, NOW_SECONDS);
            let digests = [complete(begin(), &one, scan_rows.0), complete(begin(), &other, scan_rows.1)];
            let are_equal = content(&one) == content(&other);
            prop_assert_eq!(digests[0].matches(&digests[1]), are_equal);
            let differing = differing_ranges(&digests);
            prop_assert_eq!(differing.is_empty(), are_equal);
            if let Some(Mutation { key, .. }) = further.first().filter(|_| !are_equal) {
                let token = token_of(key);
                prop_assert!(differing.len() == 1 && differing[0].0 <= token && token <= differing[0].1);
            }
        }

        /// The second store has purged what died before a certain time.
        #[test]
        fn what_a_replica_has_purged_does_not_count(
            mutations in mutations(),
            purged_before_seconds in 0u32..30,
            parts in 1..=PARTS_MAX,
            scan_rows in (1u64..5, 1u64..50),
        ) {
            let mut mutations = mutations;
            mutations.iter_mut().zip(1..).for_each(|(mutation, now)| mutation.date_deletions(now));
            let one = store(&mutations);
            let mut left = everything(&one);
            for mutation in &mut left {
                mutation.changes.retain_mut(|change| change.remove_dead(purged_before_seconds));
            }
            let other = store(&left);
            let digest = |store: &MemoryTableStore, scan_rows| {
                let digest = RangeDigest::of_parts(ALL, parts, NOW_SECONDS);
                complete(RangeDigest { purged_before_seconds, ..digest }, store, scan_rows)
            };
            prop_assert!(digest(&one, scan_rows.0).matches(&digest(&other, scan_rows.1)));
        }

        /// Replicas with the same content also divide it in the same way.
        #[test]
        #[ignore = "cargo xtask test --more"]
        fn a_range_can_be_compared_piece_by_piece(
            mutations in mutations(),
            bytes_wanted in 0u64..200,
            scan_rows in (1u64..5, 1u64..50),
        ) {
            let (one, other) = (store(&mutations), store(mutations.iter().rev()));
            let (mut first, mut pieces) = (MIN_TOKEN, 0);
            loop {
                let begin = || RangeDigest::of_beginning((first, MAX_TOKEN), bytes_wanted, NOW_SECONDS);
                let digest = complete(begin(), &one, scan_rows.0);
                prop_assert!(digest.matches(&complete(begin(), &other, scan_rows.1)));
                pieces += 1;
                prop_assert!(pieces <= 6 && digest.first <= digest.last);
                match digest.last.checked_add(1) {
                    Some(next) => first = next,
                    None => break,
                }
            }
        }

        #[test]
        fn every_token_is_in_the_range_of_its_part(tokens: [Token; 3], parts in 1..=PARTS_MAX) {
            let mut tokens = tokens;
            tokens.sort_unstable();
            let digest = RangeDigest::of_parts((tokens[0], tokens[2]), parts, 0);
            let (first, last) = digest.tokens_of(digest.part_of(tokens[1]));
            prop_assert!(first <= tokens[1] && tokens[1] <= last);
            prop_assert_eq!((digest.tokens_of(0).0, digest.tokens_of(parts - 1).1), (tokens[0], tokens[2]));
        }

        #[test]
        #[ignore = "cargo xtask test --more"]
        fn encoding_round_trips(mutations in mutations(), parts in 1..=PARTS_MAX, scan_rows in 1u64..9) {
            let mut digest = RangeDigest::of_parts((-5, MAX_TOKEN), parts, NOW_SECONDS);
            let page = store(&mutations).read_raw(&ReadSpec { scan_rows, ..digest.next_page(TABLE) });
            digest.add_page(page);
            let mut out = Encoder::new();
            digest.encode(&mut out);
            let bytes = out.into_vec();
            prop_assert_eq!(RangeDigest::decode(&mut Decoder::new(&bytes)), Ok(digest));
            for length in 0..bytes.len() {
                prop_assert!(RangeDigest::decode(&mut Decoder::new(&bytes[..length])).is_err());
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = RangeDigest::decode(&mut Decoder::new(&bytes));
        }
    }
}
