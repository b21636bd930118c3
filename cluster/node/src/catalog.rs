//! The catalog: a replicated state machine that contains the nodes, keyspaces, tables and settings of the cluster. The
//! catalog has a Raft group of its own.
//!
//! - [`state`], [`table_alteration`], [`indexes`], [`roles`], [`nodes_and_groups`] and [`announced_nodes`] contain the
//!   data and the rules for changing it.
//! - [`state_machine`] applies commands, [`codec`], [`access_codec`] and [`ring_codec`] encode them, and
//!   [`durable_state`] stores the result. [`outdated_plan`] finds out whether a schema change was planned for an
//!   outdated schema.
//! - [`placement`] and [`reconcile`] decide which commands the cluster needs next. [`join`] decides which nodes may
//!   join.
//! - [`token_placement`] chooses the tokens of a node, and [`ring_placement`] the nodes that store a keyspace.
//!   [`ring_change`] moves a keyspace to other nodes, one step at a time.
//! - [`cluster_settings`] lists the cluster-wide settings. [`mod@backup`] writes and reads backups.
//!
//! This file is the interface for the rest of the node. [`PublishedCatalog`] contains the schema and the cluster as
//! last applied on this node, as immutable values. A reader clones a reference to such a value, and holds no lock
//! afterwards.

mod access_codec;
mod announced_nodes;
mod backup;
mod cluster_settings;
mod codec;
mod durable_state;
mod indexes;
pub(crate) mod join;
pub(crate) mod last_copies;
mod nodes_and_groups;
mod outdated_plan;
mod placement;
pub(crate) mod reconcile;
pub(crate) mod ring_change;
mod ring_codec;
mod ring_placement;
mod roles;
mod state;
mod state_machine;
mod table_alteration;
mod token_placement;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, RwLock},
    time::Duration,
};

use api::{
    AccessChange, Action, Cluster, Completion, CompletionQueue, LiveNode, MembershipChange, PeerHandler,
    Permit, Proposal, Resource, Schema, SchemaChange, SchemaEvent,
};
use core_types::{Error, NodeId};
use rpc::ServiceId;
use tokio::sync::broadcast;

pub(crate) use api::CATALOG_GROUP;
pub use cluster_settings::{CLUSTER_SETTINGS, ClusterSetting};
pub(crate) use cluster_settings::{check as check_setting, move_percent};
pub(crate) use codec::CatalogCommand;
pub(crate) use state_machine::CatalogStateMachine;

use crate::{
    context::NodeContext, membership_change, protocol_service::ProtocolService,
    schema_agreement::answer_after_agreement, state_machines::StateMachinesHandle,
};

/// Number of events that are kept for a slow subscriber. A subscriber that lags behind by more events misses the oldest
/// ones.
const EVENTS_KEPT: usize = 256;

/// Cluster version from which on a single protocol can require a login.
const LOGIN_PER_PROTOCOL_VERSION: u32 = 3;

/// Schema and cluster as last applied on this node.
pub(crate) struct PublishedCatalog {
    /// This node.
    pub(crate) local: NodeId,
    schema: RwLock<Arc<Schema>>,
    cluster: RwLock<Arc<Cluster>>,
    events: broadcast::Sender<SchemaEvent>,
    cluster_changes: broadcast::Sender<Arc<Cluster>>,
}

impl PublishedCatalog {
    pub(crate) fn new(local: NodeId, cluster_name: &str) -> PublishedCatalog {
        let cluster = Cluster { name: cluster_name.to_owned(), local, ..Cluster::default() };
        PublishedCatalog {
            local,
            schema: RwLock::new(Arc::new(Schema::default())),
            cluster: RwLock::new(Arc::new(cluster)),
            events: broadcast::channel(EVENTS_KEPT).0,
            cluster_changes: broadcast::channel(EVENTS_KEPT).0,
        }
    }

    pub(crate) fn schema(&self) -> Arc<Schema> {
        self.schema.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn cluster(&self) -> Arc<Cluster> {
        self.cluster.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn publish_schema(&self, schema: Arc<Schema>) {
        *self.schema.write().unwrap_or_else(PoisonError::into_inner) = schema;
    }

    /// Publishes what the catalog says about the cluster. The live nodes stay the same.
    fn publish_cluster(&self, cluster: Cluster) {
        self.change_cluster(|before| Cluster { live_nodes: before.live_nodes.clone(), ..cluster });
    }

    /// Publishes which other nodes are alive.
    pub(crate) fn publish_live_nodes(&self, live_nodes: BTreeMap<NodeId, LiveNode>) {
        if self.cluster().live_nodes != live_nodes {
            self.change_cluster(|before| Cluster { live_nodes, ..before.clone() });
        }
    }

    /// Replaces the cluster, and notifies the subscribers if it has changed. Only the event loop calls this method, so
    /// the subscribers see the changes in their order.
    fn change_cluster(&self, change: impl FnOnce(&Cluster) -> Cluster) {
        let before = self.cluster();
        let cluster = change(&before);
        if cluster == *before {
            return;
        }
        let cluster = Arc::new(cluster);
        *self.cluster.write().unwrap_or_else(PoisonError::into_inner) = cluster.clone();
        // Sending fails if there are no subscribers, which is not an error.
        let _ = self.cluster_changes.send(cluster);
    }

    fn announce(&self, event: SchemaEvent) {
        // Sending fails if there are no subscribers, which is not an error.
        let _ = self.events.send(event);
    }
}

/// Implements [`api::Catalog`].
#[derive(Clone)]
pub(crate) struct CatalogHandle {
    context: Arc<NodeContext>,
    machines: Arc<StateMachinesHandle>,
}

impl CatalogHandle {
    pub(crate) fn new(context: Arc<NodeContext>, machines: Arc<StateMachinesHandle>) -> CatalogHandle {
        CatalogHandle { context, machines }
    }

    /// Proposes a command. Completes when the command is applied. The result is the id that the command has assigned,
    /// or 0.
    pub(crate) fn propose_command(&self, command: &CatalogCommand, completion: Completion<u64>) {
        self.propose(command, CommandCompletion::Number(completion));
    }

    fn propose(&self, command: &CatalogCommand, answer: CommandCompletion) {
        let answer =
            Arc::new(CommandAnswer { context: self.context.clone(), answer: Mutex::new(Some(answer)) });
        let proposal =
            Proposal { frees_memory: !command.uses_memory(), ..bytes::Bytes::from(command.encode()).into() };
        self.machines.propose_unchecked(CATALOG_GROUP, proposal, Completion::new(answer, 0));
    }
}

/// Fails if the cluster may have nodes with an older build, which cannot decode the change.
fn check_version(change: &SchemaChange, version: u32) -> Result<(), Error> {
    let is_known = !matches!(change, SchemaChange::ChangeAccess(AccessChange::RequireLogin { .. }))
        || version >= LOGIN_PER_PROTOCOL_VERSION;
    is_known.then_some(()).ok_or_else(|| {
        Error::unsupported(
            "logins for a single protocol need a newer build on all nodes; try again after the upgrade",
        )
    })
}

/// Encodes the catalog as a backup file.
pub(crate) fn backup(published: &PublishedCatalog) -> Vec<u8> {
    backup::write(&published.schema(), &published.cluster())
}

/// Returns the command that restores a backup file.
pub(crate) fn restore_command(file: &[u8]) -> Result<CatalogCommand, Error> {
    backup::read(file).map(CatalogCommand::RestoreBackup)
}

impl api::Catalog for CatalogHandle {
    fn schema(&self) -> Arc<Schema> {
        self.context.published.schema()
    }

    fn cluster(&self) -> Arc<Cluster> {
        self.context.published.cluster()
    }

    fn change_schema(
        &self,
        permit: Permit,
        change: SchemaChange,
        planned_on: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        let can_decode = || check_version(&change, self.context.published.cluster().version);
        match permit.check(Action::Alter, Resource::Cluster).and_then(|()| can_decode()) {
            Ok(()) => {
                let fingerprint = outdated_plan::fingerprint(&change, &planned_on.keyspaces);
                let command = CatalogCommand::ChangeSchema { change, fingerprint, author: permit.role() };
                self.propose(&command, CommandCompletion::Schema(completion));
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn change_membership(
        &self,
        permit: Permit,
        change: MembershipChange,
        completion: Completion<Arc<Cluster>>,
    ) {
        match permit.check(Action::Alter, Resource::Cluster) {
            Ok(()) => membership_change::execute(self.context.clone(), self.clone(), change, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        self.context.published.events.subscribe()
    }

    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        self.context.published.cluster_changes.subscribe()
    }

    fn call_peer(
        &self,
        permit: Permit,
        to: NodeId,
        request: bytes::Bytes,
        timeout: Duration,
        completion: Completion<bytes::Bytes>,
    ) {
        match permit.check(Action::Read, Resource::Cluster) {
            Ok(()) => self.context.rpc.call(to, ServiceId::Protocol, request, timeout, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn serve_peers(&self, handler: PeerHandler) {
        self.context.rpc.register(ServiceId::Protocol, Arc::new(ProtocolService(handler)));
    }
}

/// Completion of a command.
enum CommandCompletion {
    /// Receives the schema after the command.
    Schema(Completion<Arc<Schema>>),
    /// Receives the id that the command has assigned, or 0.
    Number(Completion<u64>),
}

/// Decodes the result of the state machine and completes the command with it.
struct CommandAnswer {
    context: Arc<NodeContext>,
    answer: Mutex<Option<CommandCompletion>>,
}

impl CompletionQueue<bytes::Bytes> for CommandAnswer {
    fn complete(&self, _tag: u64, answer: Result<bytes::Bytes, Error>) {
        let outcome = answer.and_then(|bytes| codec::decode_result(&bytes)?);
        match self.answer.lock().unwrap_or_else(PoisonError::into_inner).take() {
            Some(CommandCompletion::Schema(completion)) => match outcome {
                Ok(_) => answer_after_agreement(&self.context, self.context.published.schema(), completion),
                Err(cause) => completion.complete(Err(cause)),
            },
            Some(CommandCompletion::Number(completion)) => completion.complete(outcome),
            None => {}
        }
    }
}
