//! Holds what the connections of a node share, and what belongs to one connection.

use std::{collections::BTreeMap, net::IpAddr, pin::Pin, sync::Arc, time::Duration};

use api::{FileCaller, FileClient, OBJECTS_GROUP, ObjectCaller, Principal, Store};
use core_types::{Error, MemoryReservation, MemoryShares};
use protocol_common::{
    Authenticator, ClientOrigin, ConnectionContext, Downloads, Inbox, OperationMetrics, ProtocolSetup,
    Uploads, transfer_memory, wait_for_memory,
};
use runtime::sync::Mutex;

use crate::{
    NAME,
    exception::{self, Exception, Outcome},
    frames::Frame,
};

/// Time for which a request waits for memory. Hadoop's clients wait for a minute.
const MEMORY_LIMIT: Duration = Duration::from_secs(30);

/// Serves one listener.
pub(crate) struct Server {
    pub(crate) name: &'static str,
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) setup: ProtocolSetup,
    pub(crate) transfer_memory: MemoryShares,
    /// Memory for listings and locations. It is separate, so that transfers cannot keep them waiting.
    pub(crate) result_memory: MemoryShares,
    /// The readers of the downloads of WebHDFS that wait for their clients.
    pub(crate) downloads: Arc<Downloads>,
    pub(crate) uploads: Uploads,
    /// Smallest size of a block of a new file, in bytes.
    pub(crate) min_block_bytes: u64,
    /// Metrics of each method and each kind of transfer.
    pub(crate) metrics: BTreeMap<&'static str, OperationMetrics>,
}

impl Server {
    /// Runs the `work` of a request unless this node is cut off. Records the request in the metrics if its `name` is known.
    pub(crate) async fn run_request<T>(
        &self,
        name: &str,
        client: IpAddr,
        work: Pin<&mut impl Future<Output = Outcome<T>>>,
    ) -> Outcome<T> {
        let Some(metrics) = self.metrics.get(name) else { return work.await };
        // A writer keeps its block open for as long as it likes.
        let mut timer = metrics.begin(client).untimed_if(name == "WRITE_BLOCK");
        let outcome = match self.check_majority() {
            Ok(()) => timer.run(work).await,
            Err(exception) => Err(exception),
        };
        timer.finish(outcome.as_ref().err().map(Exception::failure_kind));
        outcome
    }

    /// Sends the client to another node if this one is cut off.
    fn check_majority(&self) -> Outcome<()> {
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
        Ok(if self.authenticator.is_required() {
            Some(self.store.objects()?.signing_key().await?)
        } else {
            None
        })
    }
}

/// A client that has logged in.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) server: Arc<Server>,
    pub(crate) address: IpAddr,
    pub(crate) principal: Principal,
    pub(crate) files: Arc<dyn FileClient>,
}

impl Caller {
    /// Gives a client the file system. `owner` gets its new files.
    pub(crate) fn new(
        server: Arc<Server>,
        (address, is_encrypted): (IpAddr, bool),
        principal: Principal,
        owner: String,
    ) -> Result<Caller, Error> {
        let authorizer = server.store.authorizer.clone();
        let access = ObjectCaller { authorizer, principal: principal.clone(), address, is_encrypted };
        let files = server.store.objects()?.files(FileCaller { access, owner });
        Ok(Caller { server, address, principal, files })
    }

    /// Reserves the memory of a transfer, and waits for it.
    pub(crate) async fn reserve_transfer(&self) -> Result<MemoryReservation, Error> {
        self.reserve(&self.server.transfer_memory, transfer_memory(u64::MAX)).await
    }

    /// Reserves memory for a large result, and waits for it.
    pub(crate) async fn reserve_result(&self, bytes: usize) -> Result<MemoryReservation, Error> {
        self.reserve(&self.server.result_memory, bytes).await
    }

    async fn reserve(&self, shares: &MemoryShares, bytes: usize) -> Result<MemoryReservation, Error> {
        let reserved = wait_for_memory(&shares.of(self.principal.user_name()), bytes, MEMORY_LIMIT).await;
        let name = self.server.name;
        reserved.ok_or_else(|| {
            Error::busy(format!(
                "the node has no memory for this request: see the setting {name}.transfer_memory_bytes"
            ))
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

    /// Returns the address of the client, and whether the connection uses TLS. Only WebHDFS supports TLS.
    pub(crate) fn link(&self) -> (IpAddr, bool) {
        (self.context.peer.ip(), false)
    }

    /// Tells the listener who the client is.
    pub(crate) fn confirm_login(&self, inbox: &Inbox<Frame>, principal: Principal) {
        *self.principal.lock() = Some(principal);
        inbox.report_login();
    }
}
