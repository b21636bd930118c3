//! Keeps the writer id under which this process creates chunks.
//!
//! The index lists the open writers, and a chunk can enter it only while its writer is open. After a writer is closed,
//! its chunks that the index lacks are garbage. A process therefore *retires* its writer if it cannot remove the chunks
//! of a failed upload itself. The repairer closes all writers of its node that no upload uses any more.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use runtime::sync::Mutex;

/// A writer that the index lists, or is about to list. The repairer closes it after this value is dropped.
pub(crate) struct Registration {
    pub(crate) id: u64,
    /// Number of the volumes that the index has had before this writer. The catalog may have later ones.
    pub(crate) volumes: usize,
    next_chunk: AtomicU64,
}

impl Registration {
    pub(crate) fn next_chunk(&self) -> u64 {
        self.next_chunk.fetch_add(1, Ordering::Relaxed)
    }
}

#[derive(Default)]
pub(crate) struct Registrations {
    current: Mutex<Option<Arc<Registration>>>,
    all: Mutex<BTreeMap<u64, Weak<Registration>>>,
    /// Lets one upload at a time register a writer.
    pub(crate) turn: tokio::sync::Mutex<()>,
}

impl Registrations {
    pub(crate) fn current(&self) -> Option<Arc<Registration>> {
        self.current.lock().clone()
    }

    /// Creates a writer, which the caller adds to the index before it calls [`Registrations::set_current`].
    pub(crate) fn create(&self, id: u64, volumes: usize) -> Arc<Registration> {
        let (registration, mut all) =
            (Arc::new(Registration { id, volumes, next_chunk: AtomicU64::new(0) }), self.all.lock());
        all.retain(|_, known| known.strong_count() > 0);
        all.insert(id, Arc::downgrade(&registration));
        registration
    }

    pub(crate) fn set_current(&self, registration: Arc<Registration>) {
        *self.current.lock() = Some(registration);
    }

    /// Gives further uploads another writer than `id`.
    pub(crate) fn retire(&self, id: u64) {
        self.current.lock().take_if(|current| current.id == id);
    }

    pub(crate) fn is_in_use(&self, id: u64) -> bool {
        self.all.lock().get(&id).is_some_and(|known| known.strong_count() > 0)
    }
}
