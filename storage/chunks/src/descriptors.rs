//! Limits the chunk files that transfers keep open, because the WAL must always be able to open its next segment.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// Counts the open files of one folder.
#[derive(Debug)]
pub(crate) struct Descriptors {
    max: usize,
    used: Arc<AtomicUsize>,
}

/// Counts as one open file until it is dropped.
#[derive(Debug)]
pub(crate) struct Descriptor(Arc<AtomicUsize>);

impl Descriptors {
    pub(crate) fn new(max: usize) -> Descriptors {
        Descriptors { max, used: Arc::default() }
    }

    pub(crate) fn for_writing(&self) -> Option<Descriptor> {
        self.take_below(self.max)
    }

    /// Leaves half of the descriptors to writers, because a reader can also open its file for each read.
    pub(crate) fn for_reading(&self) -> Option<Descriptor> {
        self.take_below(self.max / 2)
    }

    fn take_below(&self, max: usize) -> Option<Descriptor> {
        let counted = self.used.fetch_update(Relaxed, Relaxed, |used| (used < max).then_some(used + 1));
        counted.ok().map(|_| Descriptor(self.used.clone()))
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}
