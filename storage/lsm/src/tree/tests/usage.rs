//! Shows how to use an LSM store: write, flush, open the store again, and read.

use std::sync::Arc;

use core_types::Lsn;
use runtime::Disk;

use crate::tree::{
    LsmStore, MergeOperators, Overwrite, TreeError, TreeId, TreeSettings, WorkStatus, WriteBatch,
    decode_overwrite, encode_overwrite,
};

#[test]
fn a_flushed_batch_is_read_from_its_sst() -> Result<(), TreeError> {
    let disk = Disk::in_memory();
    let merge_operators: MergeOperators = Arc::new(|_| Arc::new(Overwrite));
    let store = LsmStore::open(disk.clone(), TreeSettings::default(), merge_operators.clone())?;
    let mut batch = WriteBatch::new();
    batch.put(TreeId(1), "key", encode_overwrite(Some(b"value")));
    store.apply(Lsn(1), batch)?;

    store.request_flush(Lsn(1));
    while store.run_maintenance(1 << 20, &|_| None)? == WorkStatus::More {}
    assert_eq!(store.oldest_unflushed(|_| true), None);

    let store = LsmStore::open(disk, TreeSettings::default(), merge_operators)?;
    let value = store.get(TreeId(1), b"key")?.map(decode_overwrite);
    assert_eq!(value, Some(Ok(Some("value".into()))));
    Ok(())
}
