//! Lists the snapshots that transactions of this node have offered with `pg_export_snapshot`.

use std::{collections::BTreeMap, sync::Arc};

use runtime::sync::Mutex;

/// Has the OID of the database and the timestamp for each random id.
#[derive(Clone, Default)]
pub(crate) struct ExportedSnapshots(Arc<Mutex<BTreeMap<u64, (u32, u64)>>>);

/// Keeps a snapshot in the list until it is dropped.
pub(crate) struct Export {
    list: ExportedSnapshots,
    id: u64,
}

impl ExportedSnapshots {
    pub(crate) fn add(&self, id: u64, database: u32, timestamp: u64) -> Export {
        self.0.lock().insert(id, (database, timestamp));
        Export { list: self.clone(), id }
    }

    /// Returns the timestamp of the snapshot that a client names.
    pub(crate) fn find(&self, name: &str, database: u32) -> Option<u64> {
        let (own, timestamp) = *self.0.lock().get(&u64::from_str_radix(name, 16).ok()?)?;
        (own == database).then_some(timestamp)
    }
}

impl Export {
    pub(crate) fn name(&self) -> String {
        format!("{:016X}", self.id)
    }
}

impl Drop for Export {
    fn drop(&mut self) {
        self.list.0.lock().remove(&self.id);
    }
}
