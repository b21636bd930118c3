//! Brings all tables of one range to its new owners.
//!
//! A [survey](super::survey) of all owners decides what each table needs:
//!
//! - If all owners store the same, nothing is sent. Usually, the table is empty in this range.
//! - If the table is small, each owner gets the rows that it lacks.
//! - If the table is large, the new owners load it as files: see [`copy_large_table`].
//!
//! Afterwards, each owner that has taken part has all writes that any of them had accepted before the survey.

use std::{collections::BTreeMap, sync::Arc};

use api::{OwnerChange, Ring};
use core_types::{NodeId, TableId, Token, is_injected};
use lsm::TableStore;
use multi_raft::settings::InjectedBug;

use super::{
    Repairer,
    comparison::Comparison,
    file_load::RemainingRows,
    pacing::Pacer,
    session::{ATTEMPTS, exchange},
    survey::{TABLES_MAX, TableSurvey},
};
use crate::{range_digest::RangeDigest, table_range::TableRange};

/// A range whose owners change.
pub(super) struct MovingRange {
    /// The range. Its field `table` has no meaning.
    pub(super) range: TableRange,
    pub(super) change: OwnerChange,
    /// Ring that contains the range.
    pub(super) ring: Arc<Ring>,
    /// Tables of the keyspace. Tables that are created later need no copying, because all their writes reach the new
    /// owners.
    pub(super) tables: Vec<TableId>,
}

/// Copies all tables of a range. Returns the size of their rows in bytes, or `None` if an owner that is necessary has
/// not taken part until the end.
pub(super) async fn copy_range(repairer: &Arc<Repairer>, moving: &MovingRange) -> Option<u64> {
    let mut bytes = 0;
    for tables in moving.tables.chunks(TABLES_MAX) {
        let range = TableRange { table: tables[0], ..moving.range.clone() };
        let mut comparison = Comparison::new(repairer, &range, ATTEMPTS);
        let answers = comparison.survey(tables).await;
        for (nth, table) in tables.iter().enumerate() {
            if !has_enough_owners(&comparison, moving) {
                return None;
            }
            let surveys: Vec<&TableSurvey> = answers.iter().map(|(_, surveys)| &surveys[nth]).collect();
            comparison.continue_with(*table);
            bytes += copy_table(&mut comparison, moving, &surveys).await;
        }
        if !has_enough_owners(&comparison, moving) {
            return None;
        }
    }
    Some(bytes)
}

fn has_enough_owners(comparison: &Comparison, moving: &MovingRange) -> bool {
    comparison.repairer.is_copied_without(&comparison.absent, &moving.range, &moving.ring)
}

/// Copies one table of a range, and returns the size of its rows in bytes. `surveys` says what the owners store.
async fn copy_table(comparison: &mut Comparison, moving: &MovingRange, surveys: &[&TableSurvey]) -> u64 {
    let repairer = comparison.repairer.clone();
    let settings = &repairer.context.settings;
    let has_acceptors = surveys.iter().any(|survey| survey.has_acceptors)
        && !is_injected!(settings.injected_bug, InjectedBug::DecreesNotSettled);
    if has_acceptors {
        // Must end before the rows are compared: see [`super::decree_settlement`].
        comparison.settle_decrees(&moving.change.old).await;
    }
    let bytes = surveys.iter().map(|survey| survey.digest.bytes).max().unwrap_or(0);
    if bytes >= repairer.settings.file_load_bytes || surveys.iter().any(|survey| !survey.digest.is_complete) {
        let _turn = repairer.large_copies.begin(&repairer.context).await;
        return copy_large_table(comparison, moving).await;
    }
    if has_acceptors || !surveys.windows(2).all(|pair| pair[0].digest.matches(&pair[1].digest)) {
        exchange(comparison, (moving.range.first, moving.range.last)).await;
    }
    bytes
}

/// Compares a table piece by piece, and returns the size of its rows in bytes.
///
/// A new owner that lacks most of a piece loads the rest of the range as files. Each file is compared before the next
/// one is loaded, while its rows are still in the memory of the operating system. The comparison brings what the source
/// lacks, and what clients have written meanwhile.
///
/// After an interruption, the pieces that were loaded compare as equal, and loading goes on behind them. So no node has
/// to remember how far it has come.
async fn copy_large_table(comparison: &mut Comparison, moving: &MovingRange) -> u64 {
    let context = comparison.repairer.context.clone();
    comparison.begin().await;
    // New owners that load files, each with the rows that it has not loaded yet.
    let mut loads: BTreeMap<NodeId, Option<RemainingRows>> = BTreeMap::new();
    let (mut first, mut bytes, mut pacer) = (moving.range.first, 0, Pacer::new(&context));
    while comparison.owners.len() > 1 && has_enough_owners(comparison, moving) {
        let unloaded = loads.iter().filter(|(node, _)| comparison.owners.contains(node));
        let unloaded = unloaded.filter_map(|(node, rows)| Some((*node, rows.clone()?)));
        let (behind, ahead): (Vec<_>, Vec<_>) = unloaded.partition(|(_, rows)| first_token(rows) <= first);
        if !behind.is_empty() {
            let with_source =
                |(node, rows)| Some((node, source_for(node, &comparison.owners, moving)?, rows));
            let Some(requests) = behind.into_iter().map(with_source).collect() else {
                // No old owner takes part any more, so the new ones only exchange their rows.
                loads.values_mut().for_each(|rows| *rows = None);
                continue;
            };
            loads.extend(comparison.load_files(requests).await);
            // Loading has pauses of its own.
            pacer = Pacer::new(&context);
            continue;
        }
        let last = ahead.iter().map(|(_, rows)| first_token(rows) - 1).fold(moving.range.last, Token::min);
        let digests = comparison.digest_piece(first, last).await;
        let mut lacking =
            lacking_owners(&digests, &moving.change, comparison.repairer.settings.file_load_bytes);
        lacking.retain(|node| !loads.contains_key(node));
        if !lacking.is_empty() {
            let rows = RemainingRows { from: TableStore::first_key_of(first), last: moving.range.last };
            loads.extend(lacking.into_iter().map(|node| (node, Some(rows.clone()))));
            continue;
        }
        let piece = comparison.find_differences((first, last), &digests).await;
        for tokens in piece.differing {
            exchange(comparison, tokens).await;
        }
        bytes += piece.bytes;
        if piece.last >= moving.range.last {
            break;
        }
        first = piece.last + 1;
        pacer.pause(&context).await;
    }
    bytes
}

fn first_token(rows: &RemainingRows) -> Token {
    TableStore::token_of_key(&rows.from)
}

/// Returns the new owners that store less than half of what an old owner stores in a piece, if that is at least
/// `bytes_min`. The digests end at different tokens, so their bytes per token are compared.
fn lacking_owners(digests: &[(NodeId, RangeDigest)], change: &OwnerChange, bytes_min: u64) -> Vec<NodeId> {
    let (old, new): (Vec<_>, Vec<_>) = digests.iter().partition(|(node, _)| change.old.contains(node));
    let large = old.iter().filter(|(_, digest)| digest.bytes >= bytes_min);
    let complete = large.map(|(_, digest)| digest.bytes_per_token()).fold(0.0, f64::max);
    let lacking = new.iter().filter(|(_, digest)| digest.bytes_per_token() < complete / 2.0);
    lacking.map(|(node, _)| *node).collect()
}

/// Chooses the old owner from which a new one loads files. It should be in the same region, and give up the range: such
/// a node has fewer clients soon. Otherwise, the choice depends on the range, so that the owners share the work.
fn source_for(new_owner: NodeId, present: &[NodeId], moving: &MovingRange) -> Option<NodeId> {
    let MovingRange { range, change, ring, .. } = moving;
    let sources = present.iter().copied().filter(|node| change.old.contains(node));
    sources.min_by_key(|node| {
        let is_far = ring.regions.get(node) != ring.regions.get(&new_owner);
        let order = core_types::token_of(&[range.last.to_le_bytes(), node.0.to_le_bytes()].concat());
        (is_far, change.new.contains(node), order)
    })
}

#[cfg(test)]
mod tests {
    use catalog::testing::ids;
    use core_types::MAX_TOKEN;

    use super::*;
    use crate::table_range::ranges_of;

    fn change(old: &[u64], new: &[u64]) -> OwnerChange {
        OwnerChange { old: ids(old), new: ids(new), is_copied: false }
    }

    #[test]
    fn new_owners_with_less_than_half_of_a_large_piece_load_files() {
        let digest = |node, last, bytes| {
            let mut digest = RangeDigest::of_parts((1, last), 1, 0);
            digest.bytes = bytes;
            (NodeId(node), digest)
        };
        // Node 2 is an old owner that lacks rows. Node 4 has as many bytes as node 1, but in ten times as many tokens.
        let digests = [(1, 100, 1_000), (2, 100, 10), (3, 100, 600), (4, 1_000, 1_000), (5, MAX_TOKEN, 0)];
        let digests = digests.map(|(node, last, bytes)| digest(node, last, bytes));
        let change = change(&[1, 2], &[3, 4, 5]);
        assert_eq!(lacking_owners(&digests, &change, 1_000), ids(&[4, 5]));
        assert_eq!(lacking_owners(&digests, &change, 1_001), []);
    }

    #[test]
    fn files_come_from_the_same_region_and_from_the_owner_that_leaves() {
        let regions =
            [(1, "a"), (2, "a"), (3, "b"), (4, "a")].map(|(node, name)| (NodeId(node), name.to_owned()));
        let ring = Arc::new(Ring { regions: regions.into(), ..Ring::of_one(NodeId(1), String::new()) });
        let range = ranges_of(TableId(1), &ring).next().expect("a ring has a range");
        let moving = MovingRange { range, change: change(&[1, 2, 3], &[1, 4]), ring, tables: Vec::new() };
        let source = |present: &[u64]| source_for(NodeId(4), &ids(present), &moving).map(|node| node.0);
        let sources = [&[1, 2, 3, 4][..], &[1, 3, 4], &[3, 4], &[4]].map(source);
        assert_eq!(sources, [Some(2), Some(1), Some(3), None]);
    }
}
