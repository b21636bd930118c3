//! Tests that merged answers of several replicas equal the answers of one store that has received all writes.

use bytes::Bytes;
use core_types::{Cell, ColumnId, MAX_CLUSTERING_KEY_BYTES, Mutation, NodeId, PagePosition, PartitionChange};
use proptest::prelude::*;

use super::{
    any::*,
    model::contains_nothing_after_its_end,
    subject::{Subject, empty, filled, memory},
    twin::joined,
};
use crate::{
    MergedAnswer, RawPage, ReadSpec,
    page_limiter::row_bytes,
    replica_merge::{merge_pages_with, merge_with},
};

/// Reads a page from all replicas, and merges the answers. Also returns the answers.
fn read(replicas: &[Box<dyn Subject>], spec: &ReadSpec) -> (MergedAnswer, Vec<(NodeId, RawPage)>) {
    let answers = replicas.iter().zip(0..).map(|(replica, node)| (NodeId(node), replica.read_raw(spec)));
    let answers: Vec<_> = answers.collect();
    (merge_with(few_tokens, spec, answers.clone()), answers)
}

/// Returns whether a replica's answer already contains a part of a change.
fn is_known(change: &PartitionChange, answer: &PartitionChange) -> bool {
    match (change, answer) {
        (
            PartitionChange::Row { clustering, cells, elements },
            PartitionChange::Row { clustering: row, cells: known_cells, elements: known_elements },
        ) => {
            clustering == row
                && (cells.iter().any(|cell| known_cells.contains(cell))
                    || elements.iter().any(|element| known_elements.contains(element)))
        }
        (
            PartitionChange::DeleteRows { from, to, timestamp, .. },
            PartitionChange::DeleteRows { from: known_from, to: known_to, timestamp: known, .. },
        ) => {
            let overlap = to.as_ref().is_none_or(|to| known_from < to)
                && known_to.as_ref().is_none_or(|known_to| from < known_to);
            overlap && known >= timestamp
        }
        (
            PartitionChange::DeletePartition { timestamp, .. },
            PartitionChange::DeletePartition { timestamp: known, .. },
        ) => known >= timestamp,
        _ => false,
    }
}

/// Returns whether a repair contains something that the replica's answer already contains.
fn repeats(repair: &[Mutation], answer: &RawPage) -> bool {
    repair.iter().any(|mutation| {
        let answers = answer.mutations.iter().filter(|answer| answer.key == mutation.key);
        let known: Vec<_> = answers.flat_map(|answer| &answer.changes).collect();
        mutation.changes.iter().any(|change| known.iter().any(|known| is_known(change, known)))
    })
}

/// Returns whether the page would still reach a limit of bytes without its last row.
fn is_too_long(merged: &MergedAnswer, limit_bytes: usize) -> bool {
    let rows = merged.page.partitions.iter().flat_map(|partition| &partition.rows);
    let sizes: Vec<_> = rows.map(|row| row_bytes(&row.clustering, &row.cells, &row.elements)).collect();
    sizes.len() > 1 && sizes[..sizes.len() - 1].iter().sum::<usize>() >= limit_bytes
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 600, ..ProptestConfig::default() })]

    /// Each write reaches at least one of three replicas. The first mutation reaches the replicas whose bits are set in
    /// the first number of `receivers`, and so on.
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn merged_pages_add_up_to_the_data_of_one_store(
        mutations in mutations(),
        receivers in prop::collection::vec(1u8..8, 60),
        spec in spec(),
        limit_rows in 0usize..5,
        limit_bytes in prop_oneof![Just(usize::MAX), 0usize..100],
        scan_rows in prop_oneof![Just(u64::MAX), 0u64..6],
        with_repairs: bool,
    ) {
        let (mut whole, mut replicas) = (memory(), empty());
        for (mutation, receivers) in mutations.iter().zip(receivers) {
            whole.apply(mutation);
            for (number, replica) in replicas.iter_mut().enumerate() {
                if receivers >> number & 1 == 1 {
                    replica.apply(mutation);
                }
            }
        }
        let mut pages = Vec::new();
        let mut next = Some(ReadSpec { limit_rows, limit_bytes, scan_rows, ..spec.clone() });
        while let Some(spec) = next.take() {
            let (merged, answers) = read(&replicas, &spec);
            let rows: usize = merged.page.partitions.iter().map(|partition| partition.rows.len()).sum();
            prop_assert!(rows <= limit_rows.max(1) && !is_too_long(&merged, limit_bytes));
            prop_assert!(pages.len() < 10_000, "there is always another page");
            for (node, repair) in &merged.repairs {
                prop_assert!(!repair.is_empty() && !repeats(repair, &answers[node.0 as usize].1));
                let resume_from = merged.page.resume_from.clone();
                let covered = RawPage { mutations: repair.clone(), resume_from, ..RawPage::default() };
                prop_assert!(contains_nothing_after_its_end(&covered, &spec));
                if with_repairs {
                    repair.iter().for_each(|mutation| replicas[node.0 as usize].apply(mutation));
                }
            }
            next = merged.page.resume_from.clone().map(|more| ReadSpec { after: Some(more), ..spec });
            pages.push(merged.page);
        }
        prop_assert_eq!(joined(&pages), whole.read(&spec).partitions);
        if with_repairs {
            for replica in &replicas {
                prop_assert_eq!(replica.read_raw(&spec).mutations, whole.read_raw(&spec).mutations);
            }
        }
    }

    /// If all replicas are equal, they need no repairs, and their merged page is the page of one of them.
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn equal_replicas_need_no_repair(mutations in mutations(), spec in spec(), limit_rows in 0usize..5) {
        let replicas = filled(&mutations);
        let spec = ReadSpec { limit_rows, ..spec };
        let (merged, _) = read(&replicas, &spec);
        let page = replicas[0].read(&spec);
        prop_assert!(merged.repairs.is_empty());
        prop_assert_eq!(merged.page.partitions, page.partitions);
        prop_assert_eq!(merged.page.resume_from, page.resume_from);
    }
}

proptest! {
    /// Each partition is on one or more of three nodes, which are not replicas of the other partitions.
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn pages_of_nodes_with_different_partitions_add_up(
        mutations in mutations(),
        spec in spec(),
        limit_rows in 0usize..5,
        scan_rows in prop_oneof![Just(u64::MAX), 0u64..6],
    ) {
        let (mut whole, mut nodes) = (memory(), empty());
        for mutation in &mutations {
            whole.apply(mutation);
            let receivers = 1 + mutation.key.first().copied().unwrap_or(0) % 7;
            for (number, node) in nodes.iter_mut().enumerate() {
                if receivers >> number & 1 == 1 {
                    node.apply(mutation);
                }
            }
        }
        let mut pages = Vec::new();
        let mut next = Some(ReadSpec { limit_rows, scan_rows, ..spec.clone() });
        while let Some(spec) = next.take() {
            let all_columns = ReadSpec { columns: None, ..spec.clone() };
            let answers = nodes.iter().map(|node| node.read(&all_columns)).collect();
            let page = merge_pages_with(few_tokens, &spec, answers);
            let rows: usize = page.partitions.iter().map(|partition| partition.rows.len()).sum();
            prop_assert!(rows <= limit_rows.max(1));
            prop_assert!(pages.len() < 10_000, "there is always another page");
            next = page.resume_from.clone().map(|more| ReadSpec { after: Some(more), ..spec });
            pages.push(page);
        }
        prop_assert_eq!(joined(&pages), whole.read(&spec).partitions);
    }
}

/// Replica 0 has missed a cell of row `a`, and replica 1 the deletion of row `b`.
#[test]
fn a_stale_replica_gets_only_what_it_lacks() {
    let text = Bytes::from_static;
    let cell = |column, timestamp| (ColumnId(column), Cell::live(timestamp, text(b"v")));
    let row = |clustering, cells| PartitionChange::Row { clustering, cells, elements: Vec::new() };
    let mutation = |changes| Mutation { table: TABLE, key: text(b"k"), changes };
    let deletion = PartitionChange::DeleteRows {
        from: text(b"b"),
        to: Some(text(b"b\0")),
        timestamp: 5,
        died_at_seconds: 30,
    };
    let answer = |node, changes| {
        let mut store = memory();
        store.apply(&mutation(changes));
        (NodeId(node), store.read_raw(&ReadSpec::partition(TABLE, text(b"k"), 0)))
    };
    let answers = vec![
        answer(0, vec![row(text(b"a"), vec![cell(1, 1)]), deletion.clone()]),
        answer(1, vec![row(text(b"a"), vec![cell(1, 1), cell(2, 2)]), row(text(b"b"), vec![cell(1, 3)])]),
    ];
    let merged = merge_with(few_tokens, &ReadSpec::partition(TABLE, text(b"k"), 0), answers);
    let rows = &merged.page.partitions[0].rows;
    assert_eq!((rows.len(), &rows[0].clustering[..], rows[0].cells.len()), (1, &b"a"[..], 2));
    let lacking = |changes| vec![mutation(changes)];
    let repairs =
        [(NodeId(0), lacking(vec![row(text(b"a"), vec![cell(2, 2)])])), (NodeId(1), lacking(vec![deletion]))];
    assert_eq!(merged.repairs, repairs);
}

/// Replica 1 has purged the older one of two deletions, and has missed the other one.
#[test]
fn a_deletion_that_a_replica_may_have_purged_is_not_sent_back() {
    let deleted = |row: &'static [u8], died_at_seconds| {
        let cell = Cell { expires_at_seconds: died_at_seconds, ..Cell::tombstone(5) };
        let cells = vec![(ColumnId(1), cell)];
        PartitionChange::Row { clustering: Bytes::from_static(row), cells, elements: Vec::new() }
    };
    let mutation = |changes| Mutation { table: TABLE, key: Bytes::from_static(b"k"), changes };
    let both = mutation(vec![deleted(b"a", 30), deleted(b"b", 50)]);
    let answers = vec![
        (NodeId(0), RawPage { mutations: vec![both], ..RawPage::default() }),
        (NodeId(1), RawPage { purged_before_seconds: 40, ..RawPage::default() }),
    ];
    let spec = ReadSpec::partition(TABLE, Bytes::from_static(b"k"), 0);
    let merged = merge_with(few_tokens, &spec, answers);
    assert_eq!(merged.repairs, [(NodeId(1), vec![mutation(vec![deleted(b"b", 50)])])]);
}

/// A client may continue a read after a key that is too long to be stored.
#[test]
fn repairs_can_be_stored_wherever_the_read_begins() {
    let key = Bytes::from_static(b"k");
    let mut replicas = empty();
    let deletion =
        PartitionChange::DeleteRows { from: Bytes::new(), to: None, timestamp: 5, died_at_seconds: 30 };
    replicas[0].apply(&Mutation { table: TABLE, key: key.clone(), changes: vec![deletion] });
    let clustering = Some(vec![b'a'; 2 * MAX_CLUSTERING_KEY_BYTES].into());
    let after = Some(PagePosition { key: key.clone(), clustering });
    let (merged, _) = read(&replicas, &ReadSpec { after, ..ReadSpec::partition(TABLE, key, 0) });
    assert_eq!(merged.repairs.len(), 2);
    for (node, repair) in merged.repairs {
        repair.iter().for_each(|mutation| replicas[node.0 as usize].apply(mutation));
    }
}
