//! Ascending keys of a state machine are not rewritten in level 0.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use core_types::Lsn;
use runtime::Disk;

use crate::tree::{
    LsmStore, Overwrite, TreeId, TreeSettings, WorkStatus, WriteBatch, encode_overwrite,
    settings::InjectedBug,
};

#[test]
fn merges_keep_the_ssts_of_ascending_keys_between_other_kinds_of_records() {
    write_ascending_rows(None);
}

#[test]
#[should_panic = "the SSTs of a run do not overlap"]
fn an_output_that_spans_a_kept_sst_is_noticed() {
    write_ascending_rows(Some(InjectedBug::OutputSpansKeptFile));
}

fn write_ascending_rows(injected_bug: Option<InjectedBug>) {
    let settings = TreeSettings {
        injected_bug,
        block_bytes: 512,
        memtable_bytes: 32 << 10,
        file_bytes: 64 << 10,
        ..TreeSettings::default()
    };
    let (disk, tree) = (Disk::in_memory(), TreeId(1));
    let open = || LsmStore::open(disk.clone(), settings.clone(), Arc::new(|_| Arc::new(Overwrite))).unwrap();
    let store = open();
    let mut of_rows = BTreeSet::new();
    for number in 1..=2_000_u64 {
        let mut batch = WriteBatch::new();
        for key in ["applied".to_owned(), format!("row {number:04}"), "state".to_owned()] {
            batch.put(tree, key, encode_overwrite(Some(&[7; 200])));
        }
        store.apply(Lsn(number), batch).unwrap();
        while store.run_maintenance(u64::MAX, &|_| None).unwrap() == WorkStatus::More {
            let runs = store.inner.state().trees[&tree].super_version.runs.clone();
            let files = runs.iter().flat_map(|run| &run.files).map(|file| &file.meta);
            let now = files
                .filter(|file| file.overlaps(b"r", Some(b"s")))
                .map(|file| (file.id, file.from.clone(), file.entries))
                .collect();
            assert!(of_rows.is_subset(&now), "rows are rewritten: {of_rows:?} became {now:?}");
            of_rows = now;
        }
    }
    let runs = store.inner.state().trees[&tree].super_version.runs.len();
    assert!(of_rows.len() > 2 * runs, "runs were merged");
    store.request_flush(Lsn(2_000));
    while store.run_maintenance(u64::MAX, &|_| None).unwrap() == WorkStatus::More {}
    drop(store);
    assert_eq!(open().scan(tree, Bytes::new(), None, false).unwrap().flatten().count(), 2_002);
}
