//! Tests that a table is the same after it was copied in chunks, wherever the chunks and the files end.

use bytes::Bytes;
use core_types::{Lsn, MAX_TOKEN, MIN_TOKEN, Mutation, Selection, TableId, Token};
use proptest::prelude::*;
use runtime::Disk;

use super::{
    any::{few_tokens, mutations},
    subject::tiny,
};
use crate::{
    ReadSpec, TableStore,
    tree::{ReadTier, SortedChunk},
};

/// Returns a store with many SSTs that contains these mutations.
fn store_of(mutations: &[Mutation]) -> TableStore {
    let store = TableStore::with(Disk::in_memory(), tiny(), few_tokens).unwrap();
    for (lsn, mutation) in (1..).zip(mutations) {
        store.apply(Lsn(lsn), std::slice::from_ref(mutation)).unwrap();
        store.lsm().run_maintenance(500, &|_| None).unwrap();
    }
    store
}

/// Copies the tokens `first..=last` of a table, with one file for each chunk.
fn copy(from: &TableStore, to: &TableStore, table: TableId, (first, last): (Token, Token), bytes: usize) {
    let mut next_key = Some(TableStore::first_key_of(first));
    while let Some(key) = next_key {
        let sent = from.read_chunk(table, (key, last), bytes).unwrap().encode();
        let chunk = SortedChunk::decode(&sent).unwrap();
        let mut file = to.begin_ingest(table);
        file.add_rows(&chunk).unwrap();
        file.finish().unwrap().install(|| Ok::<(), core_types::Error>(())).unwrap();
        to.lsm().run_maintenance(500, &|_| None).unwrap();
        next_key = chunk.next_key;
    }
}

/// Returns everything that a table stores under the tokens `first..=last`.
fn stored(store: &TableStore, table: TableId, (first, last): (Token, Token)) -> Vec<Mutation> {
    let spec = ReadSpec {
        selection: Selection::Tokens { first, last },
        ..ReadSpec::partition(table, Bytes::new(), 0)
    };
    let page = store.read_raw(&spec, ReadTier::Disk).unwrap();
    assert_eq!(page.resume_from, None);
    page.mutations
}

proptest! {
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn copied_rows_are_merged_like_written_ones(old in mutations(), own in mutations(), bytes in 1..300usize) {
        let (source, target, all) = (store_of(&old), store_of(&own), (MIN_TOKEN, MAX_TOKEN));
        let expected = store_of(&[&own[..], &old].concat());
        for table in source.tables() {
            copy(&source, &target, table, all, bytes);
            prop_assert_eq!(stored(&target, table, all), stored(&expected, table, all));
        }
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn only_the_requested_tokens_are_copied(old in mutations(), bytes in 1..300usize) {
        let (source, target) = (store_of(&old), store_of(&[]));
        if let Some(Mutation { table, key, .. }) = old.first() {
            let tokens = (few_tokens(key), few_tokens(key));
            copy(&source, &target, *table, tokens, bytes);
            prop_assert_eq!(stored(&target, *table, (MIN_TOKEN, MAX_TOKEN)), stored(&source, *table, tokens));
        }
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn the_rows_of_a_chunk_contain_all_its_cells(old in mutations()) {
        let source = store_of(&old);
        for table in source.tables() {
            let chunk = source.read_chunk(table, (TableStore::first_key_of(MIN_TOKEN), MAX_TOKEN), usize::MAX);
            let decoded = store_of(&chunk.unwrap().rows(table).unwrap());
            let all = Selection::Tokens { first: MIN_TOKEN, last: MAX_TOKEN };
            let spec = ReadSpec { selection: all, ..ReadSpec::partition(table, Bytes::new(), 0) };
            let rows = |store: &TableStore| store.read(&spec, ReadTier::Disk).unwrap().partitions;
            prop_assert_eq!(rows(&decoded), rows(&source));
        }
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn arbitrary_chunks_never_panic(entries: Vec<u8>, rest: Vec<u8>) {
        let encoded = [&[entries.len() as u8][..], &entries, &[0, 0]].concat();
        for encoded in [encoded, rest] {
            if let Ok(chunk) = SortedChunk::decode(&encoded.into()) {
                let _ = chunk.rows(TableId(1));
                let _ = store_of(&[]).begin_ingest(TableId(1)).add_rows(&chunk);
            }
        }
    }
}
