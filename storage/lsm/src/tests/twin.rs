//! Compares the table store with the in-memory table store. Both stores execute the same random programs, and must
//! return the same answers. The limits are so low that a few writes already create SSTs and levels.

use std::{cell::RefCell, ops::RangeInclusive};

use core_types::{Lsn, Mutation, Page, PartitionChange, PartitionRows, Token};
use proptest::{prelude::*, test_runner::TestRunner};
use runtime::Disk;

use super::{
    any::*,
    subject::{memory, tiny},
};
use crate::{
    MemoryTableStore, ReadSpec, TableStore,
    tree::{Compression, GcHorizon, ReadTier, TreeError, TreeSettings, WorkStatus},
};

/// One step of a random program.
#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "a program has only a few steps")]
enum Step {
    Apply(Vec<Mutation>),
    /// Runs `steps` maintenance steps. If `freeze` is true, first requests a flush of all memtables.
    Work {
        freeze: bool,
        steps: usize,
    },
    /// Compacts the whole tree into one run. With a GC horizon, this also purges older tombstones and expired cells.
    Compact(Option<GcHorizon>),
    /// Removes everything that is stored under these tokens. After `steps` maintenance steps, writes the latest
    /// mutations again, which must be kept.
    Remove {
        ranges: Vec<RangeInclusive<Token>>,
        steps: usize,
    },
    /// Opens the store again, and replays the mutations after the flushed LSN.
    Reopen,
    Read {
        spec: ReadSpec,
        limit_rows: usize,
        limit_bytes: usize,
        scan_rows: u64,
        now: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let limits = (1usize..5, prop_oneof![Just(usize::MAX), 0usize..100]);
    let scan_rows = prop_oneof![Just(u64::MAX), 1u64..6];
    let read = (spec(), limits, scan_rows, any::<bool>()).prop_map(
        |(spec, (limit_rows, limit_bytes), scan_rows, now)| Step::Read {
            spec,
            limit_rows,
            limit_bytes,
            scan_rows,
            now,
        },
    );
    let horizon = (0i64..6, 0u32..12).prop_map(|(before, now)| GcHorizon::by_timestamp(before, now));
    // Some of these ranges are empty, and some contain each other.
    let range = (0u8..4, 0u8..4).prop_map(|(first, last)| few_tokens(&[first])..=few_tokens(&[last]));
    let remove = (prop::collection::vec(range, 1..3), 0usize..4)
        .prop_map(|(ranges, steps)| Step::Remove { ranges, steps });
    prop_oneof![
        8 => prop::collection::vec(mutation(), 0..8).prop_map(Step::Apply),
        3 => (any::<bool>(), 0usize..6).prop_map(|(freeze, steps)| Step::Work { freeze, steps }),
        1 => prop::option::weighted(0.2, horizon).prop_map(Step::Compact),
        1 => remove,
        1 => Just(Step::Reopen),
        4 => read,
    ]
}

fn settings() -> impl Strategy<Value = TreeSettings> {
    let sizes = (64usize..200, 300usize..2500, 2usize..4);
    let cache_bytes = prop_oneof![Just(0usize), Just(1 << 20)];
    (sizes, any::<bool>(), cache_bytes).prop_map(
        |((block_bytes, memtable_bytes, level0_merge_runs), lz4, cache_bytes)| TreeSettings {
            block_bytes,
            memtable_bytes,
            level0_merge_runs,
            cache_bytes,
            compression: if lz4 { Compression::Lz4 } else { Compression::None },
            ..tiny()
        },
    )
}

/// The table store, the in-memory table store, and the log of mutations applied to both.
struct Pair {
    disk: Disk,
    settings: TreeSettings,
    tables: TableStore,
    twin: MemoryTableStore,
    log: Vec<Vec<Mutation>>,
    /// All mutations that were not removed.
    kept: Vec<Mutation>,
    /// The GC horizon up to which the table store may have purged data. The in-memory store still has this data.
    purged: Option<GcHorizon>,
    met: Met,
}

/// Counts what the programs did, to show that they tested enough.
#[derive(Clone, Copy, Debug, Default)]
struct Met {
    rows: usize,
    files: usize,
    purges: usize,
    waits: usize,
}

impl Pair {
    fn new(settings: TreeSettings, seed: u64) -> Pair {
        let (disk, sim) = Disk::simulated(seed);
        sim.set_nowait_miss_percent(20);
        let store = TableStore::with(disk.clone(), settings.clone(), few_tokens).unwrap();
        let twin = memory();
        let (log, kept) = (Vec::new(), Vec::new());
        Pair { disk, settings, tables: store, twin, log, kept, purged: None, met: Met::default() }
    }

    fn run(&mut self, step: Step) -> Result<(), TestCaseError> {
        match step {
            Step::Apply(mutations) => self.apply(mutations),
            Step::Work { freeze, steps } => {
                if freeze {
                    self.tables.lsm().request_flush(Lsn(self.log.len() as u64));
                }
                for _ in 0..steps {
                    self.tables.lsm().run_maintenance(300, &|_| None).unwrap();
                }
            }
            Step::Compact(horizon) => {
                self.tables.lsm().request_flush(Lsn(self.log.len() as u64));
                self.finish_work(None);
                let horizon = horizon.map(|horizon| self.later(horizon));
                self.tables
                    .lsm()
                    .trees()
                    .into_iter()
                    .for_each(|tree| self.tables.lsm().request_full_compaction(tree));
                self.finish_work(horizon);
                self.purged = horizon.or(self.purged);
                self.met.purges += usize::from(horizon.is_some());
            }
            Step::Remove { ranges, steps } => {
                assert!(self.tables.remove_tokens(TABLE, &ranges, || true));
                self.kept.retain(|mutation| {
                    let token = few_tokens(&mutation.key);
                    !ranges.iter().any(|range| range.contains(&token))
                });
                for _ in 0..steps {
                    self.tables.lsm().run_maintenance(300, &|_| None).unwrap();
                }
                self.apply(self.log.last().cloned().unwrap_or_default());
                self.finish_work(None);
                assert!(!self.tables.is_removing_tokens(TABLE));
                self.twin = memory();
                self.kept.iter().for_each(|mutation| self.twin.apply(mutation));
            }
            Step::Reopen => {
                let flushed = self.tables.lsm().flushed_lsn();
                self.tables = TableStore::with(self.disk.clone(), self.settings.clone(), few_tokens).unwrap();
                for (nth, mutations) in self.log.iter().enumerate().skip(flushed.0 as usize) {
                    self.tables.apply(Lsn(nth as u64 + 1), mutations).unwrap();
                }
            }
            Step::Read { mut spec, limit_rows, limit_bytes, scan_rows, now } => {
                let clock = self.purged.map_or(0, |horizon| horizon.now_seconds);
                spec.now_seconds = spec.now_seconds.max(clock);
                self.met.files += self.tables.lsm().tree_stats(TableStore::table_tree(TABLE)).files;
                self.read(&spec, now)?;
                let paged = ReadSpec { limit_rows, limit_bytes, scan_rows, ..spec };
                self.read_paged(&paged, now)?;
            }
        }
        Ok(())
    }

    /// Applies mutations to both stores. Cells that are older than the last GC horizon are left out, and older
    /// deletions get the timestamp of the horizon, because earlier timestamps must not be written any more.
    fn apply(&mut self, mut mutations: Vec<Mutation>) {
        let before = self.purged.map_or(i64::MIN, |horizon| horizon.before);
        for change in mutations.iter_mut().flat_map(|mutation| &mut mutation.changes) {
            match change {
                PartitionChange::Row { cells, elements, .. } => {
                    cells.retain(|(_, cell)| cell.timestamp >= before);
                    elements.retain(|element| element.cell.timestamp >= before);
                }
                PartitionChange::DeleteRows { timestamp, .. }
                | PartitionChange::DeletePartition { timestamp, .. } => {
                    *timestamp = before.max(*timestamp);
                }
            }
        }
        mutations.iter().for_each(|mutation| self.twin.apply(mutation));
        self.kept.extend_from_slice(&mutations);
        self.log.push(mutations);
        let lsn = Lsn(self.log.len() as u64);
        self.tables.apply(lsn, self.log.last().unwrap()).unwrap();
    }

    /// Returns `horizon`, adjusted so that it is not before the last GC horizon.
    fn later(&self, horizon: GcHorizon) -> GcHorizon {
        let before = self.purged.unwrap_or(horizon);
        GcHorizon::by_timestamp(
            horizon.before.max(before.before),
            horizon.now_seconds.max(before.now_seconds),
        )
    }

    fn finish_work(&self, horizon: Option<GcHorizon>) {
        while self.tables.lsm().run_maintenance(u64::MAX, &|_| horizon).unwrap() == WorkStatus::More {}
    }

    /// Compares a normal read and a raw read of both stores, each as a single page.
    fn read(&mut self, spec: &ReadSpec, now: bool) -> Result<(), TestCaseError> {
        let page = without_counts(self.ask(now, |store, tier| store.read(spec, tier)));
        self.met.rows += page.partitions.iter().map(|partition| partition.rows.len()).sum::<usize>();
        prop_assert_eq!(page, without_counts(self.twin.read(spec)));
        if self.purged.is_none() {
            let page = self.ask(now, |store, tier| store.read_raw(spec, tier));
            prop_assert_eq!(page.mutations, self.twin.read_raw(spec).mutations);
            prop_assert_eq!(page.resume_from, None);
        }
        Ok(())
    }

    fn read_paged(&mut self, spec: &ReadSpec, now: bool) -> Result<(), TestCaseError> {
        let unlimited = (usize::MAX, usize::MAX, u64::MAX);
        let whole = ReadSpec {
            limit_rows: unlimited.0,
            limit_bytes: unlimited.1,
            scan_rows: unlimited.2,
            ..spec.clone()
        };
        let paged = pages(spec, |spec| self.ask(now, |store, tier| store.read(spec, tier)))?;
        prop_assert_eq!(joined(&paged), self.twin.read(&whole).partitions);
        // Without a limit on scanned rows, both stores return the same sequence of pages.
        let exact = ReadSpec { scan_rows: u64::MAX, ..spec.clone() };
        let paged = pages(&exact, |spec| self.ask(now, |store, tier| store.read(spec, tier)))?;
        prop_assert_eq!(paged, pages(&exact, |spec| self.twin.read(spec))?);
        self.read_raw_paged(spec, &exact, &whole, now)
    }

    fn read_raw_paged(
        &mut self,
        spec: &ReadSpec,
        exact: &ReadSpec,
        whole: &ReadSpec,
        now: bool,
    ) -> Result<(), TestCaseError> {
        let mut next = Some(exact.clone()).filter(|_| self.purged.is_none());
        while let Some(spec) = next.take() {
            let page = self.ask(now, |store, tier| store.read_raw(&spec, tier));
            let expected = self.twin.read_raw(&spec);
            prop_assert_eq!((page.mutations, &page.resume_from), (expected.mutations, &expected.resume_from));
            next = page.resume_from.map(|more| ReadSpec { after: Some(more), ..spec });
        }
        // With a limit on scanned rows, the pages of the two stores may end at different rows, but together they
        // contain the same data.
        let mut gathered = memory();
        let mut next = Some(spec.clone());
        while let Some(spec) = next.take() {
            let page = self.ask(now, |store, tier| store.read_raw(&spec, tier));
            page.mutations.iter().for_each(|mutation| gathered.apply(mutation));
            next = page.resume_from.map(|more| ReadSpec { after: Some(more), ..spec });
        }
        prop_assert_eq!(gathered.read(whole).partitions, self.twin.read(whole).partitions);
        if self.purged.is_none() {
            let mut all = memory();
            self.twin.read_raw(whole).mutations.iter().for_each(|mutation| all.apply(mutation));
            prop_assert_eq!(gathered.read_raw(whole).mutations, all.read_raw(whole).mutations);
        }
        Ok(())
    }

    /// Reads as a node does: if `now` is set, first from memory only, then from disk if necessary.
    fn ask<T>(&mut self, now: bool, read: impl Fn(&TableStore, ReadTier) -> Result<T, TreeError>) -> T {
        if now {
            match read(&self.tables, ReadTier::Memory) {
                Err(TreeError::WouldBlock) => self.met.waits += 1,
                result => return result.unwrap(),
            }
        }
        read(&self.tables, ReadTier::Disk).unwrap()
    }
}

/// Returns all pages without their counts, because the two stores scan different numbers of rows.
fn pages(spec: &ReadSpec, mut read: impl FnMut(&ReadSpec) -> Page) -> Result<Vec<Page>, TestCaseError> {
    let mut pages = Vec::new();
    let mut next = Some(spec.clone());
    while let Some(spec) = next.take() {
        let page = read(&spec);
        let rows: usize = page.partitions.iter().map(|partition| partition.rows.len()).sum();
        prop_assert!(rows <= spec.limit_rows.max(1));
        prop_assert!(page.scanned_rows <= spec.scan_rows.max(1));
        prop_assert!(pages.len() < 10_000, "there is always another page");
        next = page.resume_from.clone().map(|more| ReadSpec { after: Some(more), ..spec });
        pages.push(without_counts(page));
    }
    Ok(pages)
}

fn without_counts(page: Page) -> Page {
    Page { scanned_rows: 0, scanned_bytes: 0, ..page }
}

/// Joins the rows of the pages of one read.
pub(super) fn joined(pages: &[Page]) -> Vec<PartitionRows> {
    let mut joined = Vec::<PartitionRows>::new();
    for partition in pages.iter().flat_map(|page| &page.partitions) {
        match joined.last_mut().filter(|last| last.key == partition.key) {
            Some(last) => last.rows.extend(partition.rows.iter().cloned()),
            None => joined.push(partition.clone()),
        }
    }
    joined
}

#[test]
#[ignore = "cargo xtask test --more"]
fn both_table_stores_agree_in_a_few_programs() {
    assert!(compare(100).rows > 0);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn both_table_stores_return_the_same_answers() {
    let met = compare(3_000);
    assert!(met.rows > 10_000 && met.files > 5_000 && met.purges > 200 && met.waits > 2_000, "{met:?}");
}

/// Runs `cases` random programs on both stores.
fn compare(cases: u32) -> Met {
    let mut runner = TestRunner::new(ProptestConfig { cases, ..ProptestConfig::with_source_file(file!()) });
    let program = (settings(), any::<u64>(), prop::collection::vec(step(), 1..40));
    let total = RefCell::new(Met::default());
    runner
        .run(&program, |(settings, seed, steps)| {
            let mut pair = Pair::new(settings, seed);
            steps.into_iter().try_for_each(|step| pair.run(step))?;
            let mut total = total.borrow_mut();
            total.rows += pair.met.rows;
            total.files += pair.met.files;
            total.purges += pair.met.purges;
            total.waits += pair.met.waits;
            Ok(())
        })
        .unwrap();
    total.into_inner()
}
