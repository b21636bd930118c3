//! Merges the raw answers of several replicas to the same read.
//!
//! The pages of the replicas may end at different positions, because one replica has other rows than another, or more
//! deleted ones. The merged page ends where the first of these pages ends. After this position, a replica may have
//! changes that its answer does not contain.
//!
//! Replicas are usually equal, and comparing their answers is cheap. Only if they differ, a [`MemoryTableStore`] merges
//! them.
//!
//! Replicas purge deletions at different times. If one replica may have purged a deletion, the merge ignores it in all
//! answers, because all replicas have received it. Otherwise, they would send it to each other again and again.
//!
//! [`merge_pages`] merges the answers of nodes that are not replicas of the same rows. They need no repairs.

use std::cmp::Ordering;

use core_types::{
    Mutation, NodeId, Page, PagePosition, PartitionChange, PartitionRows, Row, Slice, TableId, Token,
    token_of,
};

use crate::{
    MemoryTableStore, RawPage, ReadSpec,
    memory_table_store::clip_deletion,
    page_limiter::{PageLimiter, add_row, covered},
};

/// Merged answers of several replicas to a read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MergedAnswer {
    /// The page for the client.
    pub page: Page,
    /// The data that each stale replica lacks in the part of the table that the page covers, including deletions.
    /// Replicas that lack nothing are left out.
    pub repairs: Vec<(NodeId, Vec<Mutation>)>,
}

/// Merges the raw answers of replicas to the same read: the page for the client, and for each stale replica what it
/// lacks.
///
/// `spec` must be the read request that the replicas have answered. The page has at most as many rows and bytes as this
/// request allows. It may have fewer rows, or none, although more pages follow.
pub fn merge_answers(spec: &ReadSpec, answers: Vec<(NodeId, RawPage)>) -> MergedAnswer {
    merge_with(token_of, spec, answers)
}

/// Works like [`merge_answers`], with another function that computes the tokens of partitions.
pub(crate) fn merge_with(
    tokens: fn(&[u8]) -> Token,
    spec: &ReadSpec,
    answers: Vec<(NodeId, RawPage)>,
) -> MergedAnswer {
    let counts = answers.iter().map(|(_, answer)| (answer.scanned_rows, answer.scanned_bytes));
    let (scanned_rows, scanned_bytes) = counts.max().unwrap_or_default();
    let mut merged = ReplicaRead { tokens, spec }.merge(answers);
    (merged.page.scanned_rows, merged.page.scanned_bytes) = (scanned_rows, scanned_bytes);
    merged
}

/// Merges the pages of nodes that store different parts of the selected rows, such as the entries of an index. Several
/// nodes may store the same row.
///
/// The pages must contain all columns. Apart from that, `spec` must be the read request that the nodes have answered.
pub fn merge_pages(spec: &ReadSpec, pages: Vec<Page>) -> Page {
    merge_pages_with(token_of, spec, pages)
}

/// Works like [`merge_pages`], with another function that computes the tokens of partitions.
pub(crate) fn merge_pages_with(tokens: fn(&[u8]) -> Token, spec: &ReadSpec, pages: Vec<Page>) -> Page {
    let scanned_rows = pages.iter().map(|page| page.scanned_rows).sum();
    let scanned_bytes = pages.iter().map(|page| page.scanned_bytes).sum();
    let read = ReplicaRead { tokens, spec };
    let mut answers: Vec<RawPage> = pages.into_iter().map(|page| raw_page(spec.table, page)).collect();
    let end = read.clip_to_shortest(answers.iter_mut());
    Page { scanned_rows, scanned_bytes, ..live_page(spec, read.merged(answers.iter()), end) }
}

/// Converts a page with live rows to mutations that would recreate these rows.
fn raw_page(table: TableId, page: Page) -> RawPage {
    let change = |Row { clustering, cells, elements }| PartitionChange::Row { clustering, cells, elements };
    let mutations = page.partitions.into_iter().map(|PartitionRows { key, rows }| Mutation {
        table,
        key,
        changes: rows.into_iter().map(change).collect(),
    });
    RawPage { mutations: mutations.collect(), resume_from: page.resume_from, ..RawPage::default() }
}

/// A read that several replicas have answered.
struct ReplicaRead<'a> {
    tokens: fn(&[u8]) -> Token,
    spec: &'a ReadSpec,
}

impl ReplicaRead<'_> {
    fn merge(&self, mut answers: Vec<(NodeId, RawPage)>) -> MergedAnswer {
        let end = self.clip_to_shortest(answers.iter_mut().map(|(_, answer)| answer));
        if !are_equal(&answers) {
            remove_purged(&mut answers);
        }
        if are_equal(&answers) {
            let mutations = answers.pop().map(|(_, answer)| answer.mutations).unwrap_or_default();
            return MergedAnswer { page: live_page(self.spec, mutations, end), repairs: Vec::new() };
        }
        self.merge_different(&answers, end)
    }

    /// Clips all answers to the position at which the first of them ends. Returns this position.
    fn clip_to_shortest<'r>(&self, answers: impl Iterator<Item = &'r mut RawPage>) -> Option<PagePosition> {
        let mut answers: Vec<&mut RawPage> = answers.collect();
        let ends = answers.iter().filter_map(|answer| answer.resume_from.as_ref());
        let end = ends.min_by(|one, other| self.compare(one, other)).cloned()?;
        let longer = answers.iter_mut().filter(|answer| answer.resume_from.as_ref() != Some(&end));
        longer.for_each(|answer| self.clip(&mut answer.mutations, &end));
        Some(end)
    }

    /// Merges answers that all end at `end`.
    fn merge_different(&self, answers: &[(NodeId, RawPage)], end: Option<PagePosition>) -> MergedAnswer {
        let mut merged = self.merged(answers.iter().map(|(_, answer)| answer));
        let page = live_page(self.spec, merged.clone(), end);
        if let Some(end) = &page.resume_from {
            self.clip(&mut merged, end);
        }
        let lacks = |answer: &RawPage| self.store(&answer.mutations).not_stored(&merged);
        let repairs = answers.iter().map(|(node, answer)| (*node, lacks(answer)));
        MergedAnswer { page, repairs: repairs.filter(|(_, repair)| !repair.is_empty()).collect() }
    }

    /// Returns everything that the answers contain, with one mutation for each partition.
    fn merged<'r>(&self, answers: impl Iterator<Item = &'r RawPage>) -> Vec<Mutation> {
        let everything = ReadSpec {
            limit_rows: usize::MAX,
            limit_bytes: usize::MAX,
            scan_rows: u64::MAX,
            ..self.spec.clone()
        };
        self.store(answers.flat_map(|answer| &answer.mutations)).read_raw(&everything).mutations
    }

    fn store<'m>(&self, mutations: impl IntoIterator<Item = &'m Mutation>) -> MemoryTableStore {
        let mut store = MemoryTableStore::with(self.tokens);
        mutations.into_iter().for_each(|mutation| store.apply(mutation));
        store
    }

    /// Compares two positions in the order of the read.
    fn compare(&self, one: &PagePosition, other: &PagePosition) -> Ordering {
        let partitions = self.compare_partitions(&one.key, &other.key);
        partitions.then_with(|| match (&one.clustering, &other.clustering) {
            (Some(one), Some(other)) if self.spec.is_reversed() => other.cmp(one),
            (Some(one), Some(other)) => one.cmp(other),
            // A position without a row is the end of its partition.
            (one, other) => one.is_none().cmp(&other.is_none()),
        })
    }

    fn compare_partitions(&self, one: &[u8], other: &[u8]) -> Ordering {
        ((self.tokens)(one), one).cmp(&((self.tokens)(other), other))
    }

    /// Removes the changes after `end`, the last position that a page covers.
    fn clip(&self, mutations: &mut Vec<Mutation>, end: &PagePosition) {
        let reversed = self.spec.is_reversed();
        let last = end.clustering.as_deref();
        let rows = covered(&[Slice::all()], reversed, None, last);
        let contains_row = |clustering: &[u8]| rows.iter().any(|slice| slice.contains(clustering));
        mutations.retain_mut(|mutation| match self.compare_partitions(&mutation.key, &end.key) {
            Ordering::Less => true,
            Ordering::Equal => {
                mutation.changes.retain_mut(|change| match change {
                    PartitionChange::Row { clustering, .. } => contains_row(clustering),
                    change => clip_deletion(change, reversed, None, last),
                });
                !mutation.changes.is_empty()
            }
            Ordering::Greater => false,
        });
    }
}

fn are_equal(answers: &[(NodeId, RawPage)]) -> bool {
    answers.windows(2).all(|pair| pair[0].1.mutations == pair[1].1.mutations)
}

/// Removes everything dead that one of the replicas may have purged.
fn remove_purged(answers: &mut [(NodeId, RawPage)]) {
    let before = answers.iter().map(|(_, answer)| answer.purged_before_seconds).max().unwrap_or(0);
    for (_, RawPage { mutations, .. }) in answers {
        mutations.retain_mut(|mutation| {
            mutation.changes.retain_mut(|change| change.remove_dead(before));
            !mutation.changes.is_empty()
        });
    }
}

/// Returns the live rows of the mutations from a raw read, up to the limits of the page. `end` is the last position
/// that the mutations cover.
fn live_page(spec: &ReadSpec, mutations: Vec<Mutation>, end: Option<PagePosition>) -> Page {
    let mut partitions = Vec::new();
    let mut pager = PageLimiter::new(spec);
    let changes = mutations.into_iter().flat_map(|Mutation { key, changes, .. }| {
        changes.into_iter().map(move |change| (key.clone(), change))
    });
    for (key, change) in changes {
        let PartitionChange::Row { clustering, cells, elements } = change else { continue };
        if !spec.is_live_row(&cells, &elements) {
            continue;
        }
        if pager.is_full() {
            let _ended = pager.end();
            break;
        }
        let mut row = Row { clustering: clustering.clone(), cells, elements };
        spec.retain_returned(&mut row);
        let bytes = add_row(&mut partitions, &key, row);
        pager.count_live_row(bytes, || PagePosition { key, clustering: Some(clustering) });
    }
    Page { partitions, resume_from: pager.resume_from.or(end), ..Page::default() }
}
