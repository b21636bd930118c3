//! Reads a range of tokens whose rows have different owners.
//!
//! The parts of the range are read one after the other, in the order of their tokens, until the page is full. A later
//! page continues after the position at which this page ended.

use std::{ops::ControlFlow, sync::Arc};

use api::{Completion, Page, PagePosition, Ring, RingRange, Selection, on_completion};
use core_types::{Error, NodeId, Token, token_of};
use lsm::ReadSpec;

use super::{
    ReadJob, is_disk_failure,
    owners::{AskedOwners, OwnersRead},
    replica_request::ReplicaRequest,
};

/// Reads a page of the rows with tokens in `range`.
pub(super) fn read(job: ReadJob, spec: ReadSpec, range: (Token, Token), completion: Completion<Page>) {
    let needs_one = job.info.needs_one(job.level);
    let scan = RangeScan::new(spec, range, job.info.ring.clone(), needs_one.then_some(job.local));
    read_part(job, scan, completion);
}

fn read_part(job: ReadJob, scan: RangeScan, completion: Completion<Page>) {
    let (part, is_own) = scan.next_part();
    let last = part.last;
    let request = Arc::new(ReplicaRequest { job: job.clone(), spec: scan.spec_until(last) });
    let answered = on_completion(move |page: Result<Page, Error>| match page {
        Ok(page) => match scan.add(last, page) {
            ControlFlow::Continue(scan) => read_part(job, scan, completion),
            ControlFlow::Break(page) => completion.complete(Ok(page)),
        },
        // No other node may store the whole part, but each of its ranges may have other owners.
        Err(cause) if is_own && is_disk_failure(&cause) => {
            read_part(job, RangeScan { sole_reader: None, ..scan }, completion);
        }
        Err(cause) => completion.complete(Err(cause)),
    });
    let owners = AskedOwners::Enough { range: part, failed: Vec::new() };
    OwnersRead { request, owners }.begin(answered);
}

/// Joins the pages of the parts of a token range to one page.
struct RangeScan {
    spec: ReadSpec,
    /// First token that was not read yet.
    next: Token,
    last: Token,
    ring: Arc<Ring>,
    /// This node, if one answer suffices. It then reads all neighbouring rows that it stores together.
    sole_reader: Option<NodeId>,
    /// Rows of the parts that were read so far.
    page: Page,
}

impl RangeScan {
    fn new(
        spec: ReadSpec,
        (first, last): (Token, Token),
        ring: Arc<Ring>,
        sole_reader: Option<NodeId>,
    ) -> RangeScan {
        let after = spec.after.as_ref().map(|position| token_of(&position.key));
        let next = after.map_or(first, |after| after.max(first));
        RangeScan { spec, next, last, ring, sole_reader, page: Page::default() }
    }

    /// Returns the part to read next, with the owners that all its rows have in common. Also returns whether this node
    /// can read it alone.
    fn next_part(&self) -> (RingRange, bool) {
        let ranges = &self.ring.ranges;
        let first = self.ring.range_of(self.next);
        let has_rows =
            |range: &RingRange| self.sole_reader.is_some_and(|node| self.ring.readers(range).contains(&node));
        let is_own = has_rows(first);
        let mut part = match is_own {
            true => RingRange::new(first.last, self.ring.readers(first).to_vec()),
            false => first.clone(),
        };
        for range in &ranges[ranges.partition_point(|range| range.last <= first.last)..] {
            let is_joined = if is_own { has_rows(range) } else { range.owner_sets() == first.owner_sets() };
            if part.last >= self.last || !is_joined {
                break;
            }
            part.last = range.last;
            if is_own {
                part.owners.retain(|owner| self.ring.readers(range).contains(owner));
            }
        }
        part.last = part.last.min(self.last);
        (part, is_own)
    }

    /// Returns the request for the next part, which ends with the token `last`.
    fn spec_until(&self, last: Token) -> ReadSpec {
        let read_bytes = usize::try_from(self.page.scanned_bytes).unwrap_or(usize::MAX);
        ReadSpec {
            selection: Selection::Tokens { first: self.next, last },
            limit_rows: self.spec.limit_rows.saturating_sub(self.row_count()),
            limit_bytes: self.spec.limit_bytes.saturating_sub(read_bytes),
            scan_rows: self.spec.scan_rows.saturating_sub(self.page.scanned_rows),
            ..self.spec.clone()
        }
    }

    /// Adds the page of the part that ends with the token `last`. Returns the joined page if it is complete.
    fn add(mut self, last: Token, part: Page) -> ControlFlow<Page, RangeScan> {
        self.page.partitions.extend(part.partitions);
        self.page.resume_from = part.resume_from;
        self.page.scanned_rows += part.scanned_rows;
        self.page.scanned_bytes += part.scanned_bytes;
        if self.page.resume_from.is_some() || last >= self.last {
            return ControlFlow::Break(self.page);
        }
        if self.is_full() {
            // The next page may turn out to be empty.
            self.page.resume_from = self.last_row();
            return ControlFlow::Break(self.page);
        }
        self.next = last + 1;
        ControlFlow::Continue(self)
    }

    /// Returns whether the page has reached a limit. A page without rows is never full, because the next one could not
    /// continue after its last row.
    fn is_full(&self) -> bool {
        let rows = self.row_count();
        let read_bytes = usize::try_from(self.page.scanned_bytes).unwrap_or(usize::MAX);
        rows > 0 && (rows >= self.spec.limit_rows || read_bytes >= self.spec.limit_bytes)
    }

    fn row_count(&self) -> usize {
        self.page.partitions.iter().map(|partition| partition.rows.len()).sum()
    }

    fn last_row(&self) -> Option<PagePosition> {
        let partition = self.page.partitions.last()?;
        let clustering = partition.rows.last()?.clustering.clone();
        Some(PagePosition { key: partition.key.clone(), clustering: Some(clustering) })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use api::{ChangeStage, OwnerChange, PartitionRows, RingChange};
    use bytes::Bytes;
    use core_types::{Cell, ColumnId, MAX_TOKEN, MIN_TOKEN, Mutation, PartitionChange, TableId};
    use lsm::MemoryTableStore;
    use proptest::prelude::*;

    use super::*;

    /// Returns a ring in which each range ends at one of `ends`. `owners` contains numbers whose bits say which nodes
    /// are its old and its new owners. Without a change, only the new ones count.
    fn ring(mut ends: Vec<Token>, owners: &[(u8, u8)], stage: Option<ChangeStage>) -> Arc<Ring> {
        ends.push(MAX_TOKEN);
        ends.sort_unstable();
        ends.dedup();
        let nodes =
            |bits: u8| (0..3).filter(|node| bits >> node & 1 == 1).map(NodeId).collect::<Vec<NodeId>>();
        let range = |(last, (old, new)): (Token, &(u8, u8))| match stage {
            Some(stage) if old != new => {
                let owners = if stage == ChangeStage::Leaving { nodes(*new) } else { nodes(old | new) };
                let change = OwnerChange { old: nodes(*old), new: nodes(*new), is_copied: false };
                RingRange { last, owners, change: Some(change) }
            }
            _ => RingRange::new(last, nodes(*new)),
        };
        Arc::new(Ring {
            ranges: ends.into_iter().zip(owners.iter().cycle()).map(range).collect(),
            change: stage.map(|stage| RingChange::new(stage, BTreeMap::new())),
            ..Ring::of_one(NodeId(0), String::new())
        })
    }

    fn any_stage() -> impl Strategy<Value = Option<ChangeStage>> {
        use ChangeStage::{Copying, Leaving, Preparing, Switching};
        prop::option::of(prop::sample::select(vec![Preparing, Copying, Switching, Leaving]))
    }

    /// Returns a store with `partitions` partitions, each of which has up to three rows. Some rows are deleted.
    fn store(partitions: u16) -> MemoryTableStore {
        let mut store = MemoryTableStore::new();
        for number in 0..partitions {
            let key = Bytes::copy_from_slice(&number.to_be_bytes());
            let row = |row: u8| {
                let value = (number % 5 > 0).then(|| Bytes::from_static(b"v"));
                let cell = Cell { value, ..Cell::live(1, Bytes::new()) };
                let cells = vec![(ColumnId(1), cell)];
                PartitionChange::Row { clustering: vec![row].into(), cells, elements: Vec::new() }
            };
            let changes = (0..=(number % 3) as u8).map(row).collect();
            store.apply(&Mutation { table: TableId(1), key, changes });
        }
        store
    }

    /// Returns all rows of the pages: the key of the partition, and the clustering key.
    fn rows(pages: &[Page]) -> Vec<(Bytes, Bytes)> {
        let partitions = pages.iter().flat_map(|page| &page.partitions);
        let rows_of = |PartitionRows { key, rows }: &PartitionRows| {
            rows.iter().map(|row| (key.clone(), row.clustering.clone())).collect::<Vec<_>>()
        };
        partitions.flat_map(rows_of).collect()
    }

    proptest! {
        #[test]
        fn pages_continue_where_the_previous_one_ended(
            ends: Vec<Token>,
            owners in prop::collection::vec((1u8..8, 1u8..8), 1..9),
            stage in any_stage(),
            partitions in 0u16..60,
            range in any::<(Token, Token)>().prop_map(|(one, other)| (one.min(other), one.max(other))),
            limit_rows in 0usize..9,
            scan_rows in prop_oneof![Just(u64::MAX), 0u64..9],
            is_sole_reader: bool,
        ) {
            let (store, ring) = (store(partitions), ring(ends, &owners, stage));
            let everything = |(first, last)| ReadSpec {
                selection: Selection::Tokens { first, last },
                ..ReadSpec::partition(TableId(1), Bytes::new(), 0)
            };
            let (mut pages, mut after) = (Vec::new(), None);
            loop {
                let spec = ReadSpec { limit_rows, scan_rows, after: after.take(), ..everything(range) };
                let mut scan = RangeScan::new(spec, range, ring.clone(), is_sole_reader.then_some(NodeId(1)));
                let page = loop {
                    let (part, is_own) = scan.next_part();
                    prop_assert!(!part.owners.is_empty() && (!is_own || part.owners.contains(&NodeId(1))));
                    let has_these_owners = |token| {
                        let range = ring.range_of(token);
                        let has_rows = |node| ring.readers(range).contains(node);
                        if is_own {
                            part.owners.iter().all(has_rows)
                        } else {
                            range.owner_sets() == part.owner_sets()
                        }
                    };
                    prop_assert!(has_these_owners(scan.next) && has_these_owners(part.last));
                    let page = store.read(&scan.spec_until(part.last));
                    let mut tokens = page.partitions.iter().map(|partition| token_of(&partition.key));
                    prop_assert!(tokens.all(has_these_owners));
                    match scan.add(part.last, page) {
                        ControlFlow::Continue(next) => scan = next,
                        ControlFlow::Break(page) => break page,
                    }
                };
                let row_count: usize = page.partitions.iter().map(|partition| partition.rows.len()).sum();
                prop_assert!(row_count <= limit_rows.max(1) && page.scanned_rows <= scan_rows.max(1));
                prop_assert!(pages.len() < 1_000, "there is always another page");
                after = page.resume_from.clone();
                pages.push(page);
                if after.is_none() {
                    break;
                }
            }
            prop_assert_eq!(rows(&pages), rows(&[store.read(&everything(range))]));
        }
    }

    /// Returns the last token of each part up to the token 99, and the owners of its rows.
    fn parts(ring: &Arc<Ring>, sole_reader: Option<NodeId>) -> Vec<(Token, Vec<u64>)> {
        let spec = ReadSpec::partition(TableId(1), Bytes::new(), 0);
        let mut scan = RangeScan::new(spec, (MIN_TOKEN, 99), ring.clone(), sole_reader);
        let mut parts = Vec::new();
        loop {
            let (part, _) = scan.next_part();
            parts.push((part.last, part.owners.iter().map(|owner| owner.0).collect()));
            match scan.add(part.last, Page::default()) {
                ControlFlow::Continue(next) => scan = next,
                ControlFlow::Break(_) => return parts,
            }
        }
    }

    #[test]
    fn neighbouring_ranges_with_common_owners_are_one_part() {
        let owners = [0b011, 0b011, 0b110, 0b101].map(|bits| (bits, bits));
        let ring = ring(vec![-10, 0, 10], &owners, None);
        assert_eq!(parts(&ring, None), [(0, vec![0, 1]), (10, vec![1, 2]), (99, vec![0, 2])]);
        assert_eq!(parts(&ring, Some(NodeId(1))), [(10, vec![1]), (99, vec![0, 2])]);
    }

    #[test]
    fn moving_ranges_are_one_part_if_they_have_the_same_old_and_new_owners() {
        let owners = [(0b01, 0b10), (0b01, 0b10), (0b10, 0b01), (0b01, 0b01)];
        let ring = ring(vec![-10, 0, 10], &owners, Some(ChangeStage::Copying));
        assert_eq!(parts(&ring, None), [(0, vec![0, 1]), (10, vec![0, 1]), (99, vec![0])]);
        // The new owner does not have all rows yet.
        assert_eq!(parts(&ring, Some(NodeId(0))), [(0, vec![0]), (10, vec![0, 1]), (99, vec![0])]);
    }
}
