//! Property tests of the table stores: the order of mutations does not matter, reads agree with a model, the pages of a
//! read together contain all rows, and raw answers of replicas can be merged.

use std::{cmp::Ordering, collections::BTreeMap};

use bytes::Bytes;
use core_types::{
    Cell, ColumnId, Element, Mutation, Page, PagePosition, PartitionChange, PartitionRows, Row, Selection,
    Slice, Token,
};
use proptest::{prelude::*, sample::Index};

use super::{
    any::*,
    subject::{filled, memory},
};
use crate::{RawPage, ReadSpec};

/// Cells by column, and by key if they are elements.
type Cells = BTreeMap<(ColumnId, Option<Bytes>), Cell>;

/// Computes the cells and elements of a row from all changes to its partition. Each has the version that supersedes all
/// others, unless a deletion or the own cell of its column covers it.
fn cells_of(changes: &[&PartitionChange], row: &Bytes) -> Cells {
    let covering = changes.iter().filter_map(|change| match change {
        PartitionChange::DeletePartition { timestamp, .. } => Some(*timestamp),
        PartitionChange::DeleteRows { from, to, timestamp, .. }
            if from <= row && to.as_ref().is_none_or(|to| row < to) =>
        {
            Some(*timestamp)
        }
        _ => None,
    });
    let deleted_at = covering.max().unwrap_or(i64::MIN);
    let mut cells = Cells::new();
    for change in changes {
        if let PartitionChange::Row { clustering, cells: written, elements } = change
            && clustering == row
        {
            let own_cells = written.iter().map(|(column, cell)| ((*column, None), cell));
            let elements =
                elements.iter().map(|element| ((element.column, Some(element.key.clone())), &element.cell));
            for (key, cell) in own_cells.chain(elements).filter(|(_, cell)| cell.timestamp > deleted_at) {
                if cells.get(&key).is_none_or(|current| cell.supersedes(current)) {
                    cells.insert(key, cell.clone());
                }
            }
        }
    }
    let all = cells.clone();
    cells.retain(|(column, element), cell| {
        let own_cell = all.get(&(*column, None));
        element.is_none() || own_cell.is_none_or(|own_cell| own_cell.timestamp < cell.timestamp)
    });
    cells
}

/// Returns the row with these cells and elements.
fn row_of(clustering: &Bytes, found: Cells) -> Row {
    let mut row = Row { clustering: clustering.clone(), cells: Vec::new(), elements: Vec::new() };
    for ((column, element), cell) in found {
        match element {
            None => row.cells.push((column, cell)),
            Some(key) => row.elements.push(Element { column, key, cell }),
        }
    }
    row
}

/// Computes the expected result of a read without limits.
fn model(mutations: &[Mutation], spec: &ReadSpec) -> Vec<PartitionRows> {
    let mut by_position = BTreeMap::<(Token, Bytes), Vec<&PartitionChange>>::new();
    for mutation in mutations {
        let position = (few_tokens(&mutation.key), mutation.key.clone());
        by_position.entry(position).or_default().extend(&mutation.changes);
    }
    let mut partitions = Vec::new();
    for ((token, key), changes) in by_position {
        let (slices, reversed) = match &spec.selection {
            Selection::Partition { key: wanted, slices, reversed } if *wanted == key => {
                (slices.clone(), *reversed)
            }
            Selection::Tokens { first, last } if *first <= token && token <= *last => {
                (vec![Slice::all()], false)
            }
            _ => continue,
        };
        let mut keys: Vec<&Bytes> = changes
            .iter()
            .filter_map(|change| match change {
                PartitionChange::Row { clustering, .. } => Some(clustering),
                _ => None,
            })
            .filter(|row| {
                slices.iter().any(|slice| slice.from <= **row && slice.to.as_ref().is_none_or(|to| *row < to))
            })
            .collect();
        keys.sort();
        keys.dedup();
        if reversed {
            keys.reverse();
        }
        let mut rows = Vec::new();
        for row in keys {
            let mut cells = cells_of(&changes, row);
            cells.retain(|(column, _), cell| {
                cell.is_live(spec.now_seconds) && !spec.dropped_columns.contains(column)
            });
            if !cells.is_empty() {
                cells.retain(|(column, _), _| {
                    spec.columns.as_ref().is_none_or(|columns| columns.contains(column))
                });
                rows.push(row_of(row, cells));
            }
        }
        if !rows.is_empty() {
            partitions.push(PartitionRows { key, rows });
        }
    }
    partitions
}

/// Reads page by page until nothing is left, and joins the pages.
fn all_pages(
    read: impl Fn(&ReadSpec) -> Page,
    mut spec: ReadSpec,
) -> Result<Vec<PartitionRows>, TestCaseError> {
    let mut joined = Vec::<PartitionRows>::new();
    for _ in 0..10_000 {
        let page = read(&spec);
        let rows: usize = page.partitions.iter().map(|partition| partition.rows.len()).sum();
        prop_assert!(rows <= spec.limit_rows.max(1));
        prop_assert!(page.scanned_rows <= spec.scan_rows.max(1));
        for partition in page.partitions {
            prop_assert!(!partition.rows.is_empty());
            match joined.last_mut().filter(|last| last.key == partition.key) {
                Some(last) => last.rows.extend(partition.rows),
                None => joined.push(partition),
            }
        }
        spec.after = page.resume_from;
        if spec.after.is_none() {
            return Ok(joined);
        }
    }
    Err(TestCaseError::fail("there is always another page"))
}

fn everything(now_seconds: u32) -> ReadSpec {
    let selection = Selection::Tokens { first: Token::MIN, last: Token::MAX };
    ReadSpec { selection, ..ReadSpec::partition(TABLE, Bytes::new(), now_seconds) }
}

/// Returns true if a page of a raw read contains only changes to rows up to the end of the page.
pub(super) fn contains_nothing_after_its_end(page: &RawPage, spec: &ReadSpec) -> bool {
    let Some(PagePosition { key, clustering }) = &page.resume_from else { return true };
    let reversed = matches!(spec.selection, Selection::Partition { reversed: true, .. });
    let after_last = clustering.as_ref().map(|last| Bytes::from([last, &[0][..]].concat()));
    let before_end = |change: &PartitionChange| match (change, clustering, &after_last) {
        (PartitionChange::Row { clustering, .. }, Some(last), _) if reversed => clustering >= last,
        (PartitionChange::Row { clustering, .. }, Some(last), _) => clustering <= last,
        (PartitionChange::DeleteRows { from, .. }, Some(last), _) if reversed => from >= last,
        (PartitionChange::DeleteRows { to, .. }, _, Some(after_last)) => {
            to.as_ref().is_some_and(|to| to <= after_last)
        }
        _ => true,
    };
    page.mutations.iter().all(|mutation| {
        match (few_tokens(&mutation.key), &mutation.key).cmp(&(few_tokens(key), key)) {
            Ordering::Less => true,
            Ordering::Equal => mutation.changes.iter().all(before_end),
            Ordering::Greater => false,
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn reads_agree_with_the_model(mutations in mutations(), spec in spec()) {
        let expected = model(&mutations, &spec);
        for store in filled(&mutations) {
            let page = store.read(&spec);
            prop_assert_eq!(page.resume_from, None);
            prop_assert_eq!(&page.partitions, &expected);
        }
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn pages_add_up_to_the_whole(
        mutations in mutations(),
        spec in spec(),
        limit_rows in 0usize..5,
        limit_bytes in prop_oneof![Just(usize::MAX), 0usize..100],
        scan_rows in prop_oneof![Just(u64::MAX), 0u64..6],
    ) {
        for store in filled(&mutations) {
            let whole = store.read(&spec).partitions;
            let paged = ReadSpec { limit_rows, limit_bytes, scan_rows, ..spec.clone() };
            prop_assert_eq!(&all_pages(|spec| store.read(spec), paged.clone())?, &whole);
            // Without a limit on scanned rows, a page announces another one only if there are more rows.
            let rows = whole.iter().map(|partition| partition.rows.len()).sum::<usize>();
            let exact = ReadSpec { limit_rows: rows.max(1), limit_bytes: usize::MAX, scan_rows: u64::MAX, ..paged };
            prop_assert_eq!(store.read(&exact).resume_from, None);
        }
    }

    /// All pages of a raw read together contain everything that is stored. This includes deleted rows after the last
    /// live row of a page, and range deletions where there are no rows.
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn raw_pages_add_up_to_the_whole(
        mutations in mutations(),
        spec in spec(),
        limit_rows in 0usize..5,
        scan_rows in prop_oneof![Just(u64::MAX), 0u64..6],
    ) {
        let mut whole = memory();
        filled(&mutations)[0].read_raw(&spec).mutations.iter().for_each(|mutation| whole.apply(mutation));
        for store in filled(&mutations) {
            let mut gathered = memory();
            let mut next = Some(ReadSpec { limit_rows, scan_rows, ..spec.clone() });
            while let Some(spec) = next.take() {
                let page = store.read_raw(&spec);
                page.mutations.iter().for_each(|mutation| gathered.apply(mutation));
                prop_assert!(page.resume_from.is_none() || page.resume_from != spec.after, "each page must make progress");
                prop_assert!(contains_nothing_after_its_end(&page, &spec), "{:?}", page);
                next = page.resume_from.map(|more| ReadSpec { after: Some(more), ..spec });
            }
            prop_assert_eq!(gathered.read_raw(&spec).mutations, whole.read_raw(&spec).mutations);
        }
    }

    /// Applying the mutations in another order, and some of them twice, leads to the same state, including deletions.
    /// All table stores return the same result for a raw read.
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn order_and_repetition_do_not_matter(
        (mutations, shuffled) in mutations().prop_flat_map(|all| (Just(all.clone()), Just(all).prop_shuffle())),
        again in prop::collection::vec(any::<Index>(), 0..5),
    ) {
        let mut one = memory();
        mutations.iter().for_each(|mutation| one.apply(mutation));
        let expected = one.read_raw(&everything(0)).mutations;
        for mut other in filled(&shuffled) {
            if !mutations.is_empty() {
                again.iter().for_each(|index| other.apply(index.get(&mutations)));
            }
            prop_assert_eq!(&other.read_raw(&everything(0)).mutations, &expected);
        }
    }

    /// The result of a raw read from one replica can recreate the replica's data. The merged results of two replicas
    /// equal the result of a replica that has received all mutations.
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn merged_raw_answers_contain_all_mutations(mutations in mutations(), split in any::<u64>(), spec in spec()) {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for (number, mutation) in mutations.iter().enumerate() {
            let replica = split >> (number % 64) & 1 == 0;
            if replica { &mut ours } else { &mut theirs }.push(mutation.clone());
        }
        for ((ours, theirs), whole) in filled(&ours).iter().zip(filled(&theirs)).zip(filled(&mutations)) {
            let mut merged = memory();
            for replica in [ours, &theirs] {
                replica.read_raw(&spec).mutations.iter().for_each(|mutation| merged.apply(mutation));
            }
            prop_assert_eq!(merged.read_raw(&spec).mutations, whole.read_raw(&spec).mutations);
            prop_assert_eq!(merged.read(&spec).partitions, whole.read(&spec).partitions);
        }
        let (mut whole, mut rebuilt) = (memory(), memory());
        mutations.iter().for_each(|mutation| whole.apply(mutation));
        let everything = everything(0);
        whole.read_raw(&everything).mutations.iter().for_each(|mutation| rebuilt.apply(mutation));
        prop_assert_eq!(rebuilt.read_raw(&everything).mutations, whole.read_raw(&everything).mutations);
    }

    /// A read may continue after any position, not only after a position that a page has returned, because clients
    /// choose the position that they send.
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn reads_may_continue_after_any_position(
        mutations in mutations(),
        spec in spec(),
        position in (key(), prop::option::of(clustering())),
    ) {
        let (key, clustering) = position;
        let here = (few_tokens(&key), key.clone());
        let reversed = matches!(spec.selection, Selection::Partition { reversed: true, .. });
        let mut expected = model(&mutations, &spec);
        for partition in &mut expected {
            let there = (few_tokens(&partition.key), partition.key.clone());
            partition.rows.retain(|row| there > here || there == here && clustering.as_ref().is_some_and(|last| {
                if reversed { row.clustering < last } else { row.clustering > last }
            }));
        }
        expected.retain(|partition| !partition.rows.is_empty());
        let spec = ReadSpec { after: Some(PagePosition { key, clustering }), ..spec };
        let stores = filled(&mutations);
        let raw = stores[0].read_raw(&spec).mutations;
        for store in stores {
            prop_assert_eq!(&store.read(&spec).partitions, &expected);
            prop_assert_eq!(&store.read_raw(&spec).mutations, &raw);
        }
    }

    /// Slices that are empty or whose bounds cross contain no rows, and do not cause a panic.
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn slices_with_crossed_bounds_are_empty(
        mutations in mutations(),
        key in key(),
        slice in (clustering(), bound()),
        after in prop::option::of(clustering()),
        reversed: bool,
    ) {
        let (from, to) = slice;
        let crossed = to.as_ref().is_some_and(|to| *to <= from);
        let selection = Selection::Partition { key: key.clone(), slices: vec![Slice { from, to }], reversed };
        let after = after.map(|row| PagePosition { key, clustering: Some(row) });
        let spec = ReadSpec { selection, after, ..everything(0) };
        for store in filled(&mutations) {
            let (page, _) = (store.read(&spec), store.read_raw(&spec));
            prop_assert!(!crossed || page.partitions.is_empty());
        }
    }
}
