//! Keeps the actions that wait for a newer schema.

use std::collections::BTreeMap;

use core_types::Error;
use runtime::sync::{Mutex, MutexGuard};

/// Function that is called when the schema is known, or with an error if this takes too long.
pub(crate) type Action = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// Actions that wait for a schema.
#[derive(Default)]
pub struct SchemaWaiters(Mutex<Waiting>);

#[derive(Default)]
pub(crate) struct Waiting {
    /// Number of the latest action.
    pub(crate) last: u64,
    /// Actions by the epoch for which they wait, and by number.
    pub(crate) actions: BTreeMap<(u64, u64), Action>,
}

impl SchemaWaiters {
    /// Calls all actions that wait for the schema with this epoch or an earlier one. This schema must be published.
    pub(crate) fn on_published(&self, epoch: u64) {
        let mut waiting = self.lock();
        let later = waiting.actions.split_off(&(epoch + 1, 0));
        let due = std::mem::replace(&mut waiting.actions, later);
        drop(waiting);
        due.into_values().for_each(|action| action(Ok(())));
    }

    /// Drops all actions, because the node stops. They may refer to the node, and would keep its memory in use.
    pub fn close(&self) {
        let waiting = std::mem::take(&mut self.lock().actions);
        drop(waiting);
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock()
    }
}
