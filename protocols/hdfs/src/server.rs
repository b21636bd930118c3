//! Holds what the connections of a node share, and what belongs to one connection.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use api::{FileCaller, FileClient, OBJECTS_GROUP, Principal, Store};
use core_types::{Error, MemoryReservation, MemoryShares};
use metrics::Counter;
use protocol_common::{
    Authenticator, ClientOrigin, ConnectionContext, Inbox, ProtocolSetup, wait_for_memory,
};
use runtime::sync::Mutex;

use crate::{
    NAME,
    exception::{self, Exception, Outcome},
    frames::Frame,
};

/// Time for which a request waits for memory. Hadoop's clients wait for a minute.
const MEMORY_LIMIT: Duration = Duration::from_secs(30);

pub(crate) struct Server {
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) setup: ProtocolSetup,
    pub(crate) memory: MemoryShares,
    /// Counter of each method and each kind of transfer.
    pub(crate) counters: BTreeMap<&'static str, Counter>,
    pub(crate) signing_key: OnceLock<[u8; 32]>,
}

impl Server {
    /// Returns the file system as `principal` sees it. `owner` gets its new files.
    pub(crate) fn files(&self, principal: Principal, owner: String) -> Result<Arc<dyn FileClient>, Error> {
        let objects =
            self.store.objects.as_ref().ok_or_else(|| Error::unsupported("this node stores no objects"))?;
        Ok(objects.files(FileCaller { authorizer: self.store.authorizer.clone(), principal, owner }))
    }

    /// Counts a request. Sends its client to another node if this one is cut off.
    pub(crate) fn admit(&self, name: &str) -> Outcome<()> {
        self.counters.get(name).inspect(|counter| counter.increment(1));
        if self.store.is_cut_off_from(OBJECTS_GROUP) {
            return Err(Exception::new(
                exception::STANDBY,
                "This node cannot reach the majority of its cluster: use another node",
            ));
        }
        Ok(())
    }

    /// Returns the key of block tokens. Without logins, tokens need no signature, and there is no key.
    pub(crate) async fn signing_key(&self) -> Result<Option<[u8; 32]>, Error> {
        if self.authenticator.is_required() && self.signing_key.get().is_none() {
            let key = self.files(Principal::Node, String::new())?.signing_key().await?;
            self.signing_key.get_or_init(|| key);
        }
        Ok(self.signing_key.get().copied())
    }

    /// Reserves memory in the share of `principal`, and waits for it.
    pub(crate) async fn reserve(
        &self,
        principal: &Principal,
        bytes: usize,
    ) -> Result<MemoryReservation, Error> {
        let reserved = wait_for_memory(&self.memory.of(principal.user_name()), bytes, MEMORY_LIMIT).await;
        reserved.ok_or_else(|| {
            Error::busy("the node has no memory for this request: see the setting hdfs.transfer_memory_bytes")
        })
    }
}

pub(crate) struct Connection {
    pub(crate) server: Arc<Server>,
    pub(crate) context: ConnectionContext,
    /// The client, as the listener knows it.
    pub(crate) principal: Arc<Mutex<Option<Principal>>>,
}

impl Connection {
    pub(crate) fn origin(&self) -> ClientOrigin {
        ClientOrigin { protocol: NAME, address: self.context.peer.ip() }
    }

    /// Tells the listener who the client is.
    pub(crate) fn confirm_login(&self, inbox: &Inbox<Frame>, principal: Principal) {
        *self.principal.lock() = Some(principal);
        inbox.report_login();
    }
}
