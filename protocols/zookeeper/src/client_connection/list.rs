//! Lists the open connections of a node.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use runtime::sync::{Mutex, MutexGuard};

use super::ClientConnection;
use crate::watches::ConnectionId;

#[derive(Default)]
pub(crate) struct ConnectionList(Mutex<BTreeMap<ConnectionId, Weak<ClientConnection>>>);

impl ConnectionList {
    pub(super) fn insert(&self, connection: &Arc<ClientConnection>) {
        self.lock().insert(connection.id, Arc::downgrade(connection));
    }

    pub(super) fn remove(&self, id: ConnectionId) {
        self.lock().remove(&id);
    }

    /// Returns the connection with this id if it is still open.
    pub(crate) fn get(&self, id: ConnectionId) -> Option<Arc<ClientConnection>> {
        self.lock().get(&id)?.upgrade()
    }

    /// Returns all open connections, oldest first.
    pub(crate) fn all(&self) -> Vec<Arc<ClientConnection>> {
        self.lock().values().filter_map(Weak::upgrade).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ConnectionId, Weak<ClientConnection>>> {
        self.0.lock()
    }
}
