//! Starts the server: accepts connections, and does the work that no client has requested.

use std::{sync::Arc, time::Duration};

use api::{Completion, CompletionQueue, Principal, RaftRole, ResourceName, Restoration, StateMachine, Store};
use bytes::Bytes;
use core_types::{Error, GroupId};
use metrics::{Gauge, gauge};
use protocol_common::{
    Authenticator, BoxFuture, DataBrowser, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown,
};
use replicated_state::{GroupClient, jump_ahead};
use runtime::{Clock, Entropy, net::Listener};

use crate::{
    NAME, Settings,
    client_connection::{ConnectionList, Service},
    handler::ZkConnectionHandler,
    ops::OPERATIONS,
    revocation::{close_sessions_of_revoked_users, run_revocation},
    server_state::ServerState,
    session_heartbeats,
    state_machine::ZooKeeperStateMachine,
    transaction::{Transaction, TransactionKind},
    znode_expiry::run_expiry,
};

/// Raft group of the znodes and sessions.
const GROUP: GroupId = GroupId(1);

/// Minimum time between two checks for expired sessions, in milliseconds. A leader that has lost contact with the other
/// nodes checks repeatedly, until it knows whether it is still the leader.
const MIN_CHECK_MS: u64 = 10;

/// Describes this protocol to the `server` crate, including its name and default port.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 2181,
    groups: &[(GROUP, NAME)],
    sends_urls: false,
    is_announced: false,
    has_named_listeners: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("zkCli.sh -server {address}"),
    configure: |section, node| Ok(Box::new(Settings::read(section, node)?)),
};

impl ProtocolSettings for Settings {
    fn state_machine_bytes(&self) -> usize {
        self.cache_bytes
    }

    fn create(mut self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        self.watch_bytes = self.watch_bytes.min(setup.max_lasting_bytes());
        (self.tls, self.connections.quota, self.folders) = (setup.tls, setup.quota, Some(setup.folders));
        Arc::new(create(*self, setup.clock, setup.entropy).1)
    }
}

/// Creates a ZooKeeper server and its state machine. Times come from `clock`, session passwords from `entropy`.
pub(crate) fn create(
    settings: Settings,
    clock: Clock,
    entropy: Entropy,
) -> (Box<dyn StateMachine>, ZooKeeperServer) {
    let server = ZooKeeperServer {
        server: Arc::new(ServerState::new(settings, clock, entropy)),
        connections: Arc::default(),
    };
    (server.state_machine(), server)
}

pub(crate) struct ZooKeeperServer {
    server: Arc<ServerState>,
    connections: Arc<ConnectionList>,
}

impl ProtocolServer for ZooKeeperServer {
    fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        vec![self.state_machine()]
    }

    fn data_browser(&self, host: ProtocolHost, _: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        Some(Arc::new(self.service(host.store, host.authenticator)))
    }

    /// Closes expired sessions and those of dropped users, and deletes expired znodes.
    fn run_background(self: Arc<Self>, host: ProtocolHost, mut shutdown: Shutdown) -> BoxFuture<()> {
        let service = Arc::new(self.service(host.store, host.authenticator));
        Box::pin(async move {
            // An expiry before the jump would take a zxid that the old cluster has given to another transaction.
            runtime::select! {
                () = shutdown.wait() => return,
                () = jump_if_restored(&service) => {}
            }
            // No client could send a heartbeat before now, so every session gets a full timeout.
            let now_ms = service.server.now_ms();
            service.server.lock().sessions.reset_timeouts(now_ms);
            runtime::select! {
                () = shutdown.wait() => {}
                () = run_session_expiry(service.clone()) => {}
                () = close_sessions_of_revoked_users(service.clone()) => {}
                () = run_expiry(service) => {}
            }
        })
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let (limits, tls) = (self.server.settings.connections.clone(), self.server.settings.tls.clone());
        if let Ok(address) = listener.local_addr() {
            // With several listeners, the first one determines the reported port.
            let _ = self.server.port.set(address.port());
        }
        let service = Arc::new(self.service(host.store, host.authenticator));
        let mut stop = shutdown.clone();
        let connections = {
            let service = service.clone();
            let authorizer = service.store.authorizer.clone();
            let setup = ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown };
            protocol_common::serve(setup, move |context| {
                Box::new(ZkConnectionHandler::new(context, service.clone()))
            })
        };
        Box::pin(async move {
            runtime::select! {
                () = stop.wait() => return,
                () = jump_if_restored(&service) => {}
            }
            runtime::select! {
                () = connections => {}
                () = run_revocation(service) => {}
            }
        })
    }
}

impl ZooKeeperServer {
    fn state_machine(&self) -> Box<dyn StateMachine> {
        Box::new(ZooKeeperStateMachine { server: self.server.clone(), connections: self.connections.clone() })
    }

    pub(crate) fn service(&self, store: Store, authenticator: Arc<Authenticator>) -> Service {
        let metrics = OPERATIONS
            .iter()
            .map(|operation| protocol_common::OperationMetrics::of(NAME, operation.name))
            .collect();
        let group = GroupClient::new(&store, GROUP, || ResourceName::Znodes("/".to_owned()));
        let (server, connections) = (self.server.clone(), self.connections.clone());
        Service { server, connections, store, authenticator, group, metrics }
    }
}

/// Returns once the zxid of this node is ahead of the old cluster, if the cluster was restored or forked.
async fn jump_if_restored(service: &Service) {
    let server = &service.server;
    let encode_jump = |restoration: Restoration, distance| {
        let transaction_kind = TransactionKind::JumpAhead { restoration: restoration.id, distance };
        Transaction::plain((restoration.point_us / 1000) as i64, 0, transaction_kind).encode()
    };
    let has_jumped = |restoration| server.lock().replica.lost_zxids.has_jumped(restoration);
    jump_ahead(&service.store, &service.group, &server.clock, has_jumped, encode_jump).await;
}

/// Closes expired sessions, if this node is the leader. If there are several nodes, also sends the heartbeats of this
/// node's clients to the leader. Never returns.
///
/// If this task wakes up far too late, the whole process was suspended, for example with its machine or by a debugger.
/// The heartbeats that have arrived meanwhile are still in the sockets. So every session gets a full timeout again, as
/// after a restart. Otherwise all sessions would expire at once. A session may expire late, but never early.
pub(crate) async fn run_session_expiry(service: Arc<Service>) {
    let server = service.server.clone();
    let gauges = Gauges::new();
    let mut max_pause_ms = u64::MAX;
    loop {
        let now_ms = server.now_ms();
        if server.lock().sessions.reset_timeouts_if_suspended(now_ms, max_pause_ms) {
            tracing::warn!("the process was suspended, so every session gets a full timeout");
        }
        let wait_ms = expire(&service).min(session_heartbeats::send_heartbeats(&service));
        gauges.set(&server);
        // The time that this iteration has taken must not count as a suspension of the process.
        max_pause_ms = (server.now_ms() - now_ms) + wait_ms + u64::from(server.settings.tick_ms);
        runtime::time::sleep(Duration::from_millis(wait_ms)).await;
    }
}

/// Proposes to close the sessions that have expired. Returns the time until the next check, in milliseconds. One tick
/// is the maximum, because no session has a shorter timeout.
pub(crate) fn expire(service: &Arc<Service>) -> u64 {
    let server = &service.server;
    let now_ms = server.now_ms();
    let (expired, next_ms, checked_ms) = {
        let mut locked = server.lock();
        let state = &mut *locked;
        // Another node may have become the leader, and may have received heartbeats that this node does not know. In a
        // cluster of several nodes, a leader therefore expires sessions only up to the last time at which it was
        // certainly the leader.
        let checked_ms = if state.role == RaftRole::Leader { state.led_ms } else { now_ms };
        let expired = state.sessions.expire(checked_ms);
        // The entry names the session's current connection. If the client reconnects before the entry is applied, the
        // session stays open.
        let on = |session| state.replica.sessions.get(&session).map_or(0, |known| known.connection);
        let expired: Vec<_> = expired.into_iter().map(|session| (session, on(session))).collect();
        (expired, state.sessions.next_deadline_ms(), checked_ms)
    };
    for (session, connection) in expired {
        tracing::debug!(session, "closing an expired session");
        let entry = Transaction {
            connection,
            ..Transaction::plain(server.wall_ms(), session, TransactionKind::CloseSession)
        };
        let result = Arc::new(SessionCloseResult { service: service.clone() });
        service.propose(Principal::Node, &entry, Completion::new(result, session as u64), None);
    }
    let longest_ms = u64::from(server.settings.tick_ms).max(1);
    let shortest_ms = longest_ms.min(MIN_CHECK_MS);
    next_ms.map_or(longest_ms, |next_ms| next_ms.saturating_sub(checked_ms).clamp(shortest_ms, longest_ms))
}

/// Receives the result of closing an expired session.
struct SessionCloseResult {
    service: Arc<Service>,
}

impl CompletionQueue<Bytes> for SessionCloseResult {
    fn complete(&self, tag: u64, answer: Result<Bytes, Error>) {
        if let Err(cause) = answer {
            let session = tag as i64;
            tracing::debug!(session, %cause, "could not close an expired session, will try again");
            let now_ms = self.service.server.now_ms();
            self.service.server.lock().sessions.retry(session, now_ms);
        }
    }
}

/// Metrics about the size of the state, updated about once a tick.
struct Gauges {
    znodes: Gauge,
    ephemerals: Gauge,
    sessions: Gauge,
    watches: Gauge,
}

impl Gauges {
    fn new() -> Gauges {
        Gauges {
            znodes: gauge!("holdfast_zookeeper_znodes"),
            ephemerals: gauge!("holdfast_zookeeper_ephemeral_znodes"),
            sessions: gauge!("holdfast_zookeeper_sessions"),
            watches: gauge!("holdfast_zookeeper_watches"),
        }
    }

    fn set(&self, server: &ServerState) {
        let state = server.lock();
        self.znodes.set(state.replica.tree.size().znodes as f64);
        self.ephemerals.set(state.replica.tree.ephemeral_len() as f64);
        self.sessions.set(state.sessions.len() as f64);
        self.watches.set(state.watches.len() as f64);
    }
}
