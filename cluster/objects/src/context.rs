//! Holds what the clients and the background work of one node share.

use std::sync::Arc;

use api::{Cluster, NodeState, Store, future_of};
use catalog::{CatalogCommand, CommandProposer, CurrentCatalog, PublishedCatalog};
use core_types::Error;
use futures_util::future::BoxFuture;
use replicated_state::GroupClient;
use rpc::Rpc;
use runtime::{Clock, Entropy};
use tokio::sync::mpsc;

use crate::{
    chunk_service::ChunkService,
    index::{
        Freshness, Index,
        copies::{self, RemovedNodes},
    },
    local::LocalObjects,
    registration::{Registration, Registrations},
};

/// The parts of a node that the objects need.
pub struct ObjectsHost {
    /// The Raft group [`api::OBJECTS_GROUP`].
    pub group: GroupClient,
    /// The store with the topics for events.
    pub store: Store,
    /// The catalog, as this node knows it.
    pub published: Arc<PublishedCatalog>,
    /// Changes the catalog.
    pub catalog: Arc<dyn CommandProposer>,
    /// Sends requests to other nodes, in the message class for chunks.
    pub rpc: Arc<Rpc>,
    /// The node's clock.
    pub clock: Clock,
    /// The node's random numbers.
    pub entropy: Entropy,
}

pub(crate) struct Context {
    pub(crate) host: ObjectsHost,
    pub(crate) local: Arc<LocalObjects>,
    pub(crate) index: Index,
    pub(crate) chunks: ChunkService,
    pub(crate) registrations: Registrations,
    jobs: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
}

impl Context {
    /// Returns the context, and the jobs that the background work must run.
    pub(crate) fn new(
        local: Arc<LocalObjects>,
        host: ObjectsHost,
    ) -> (Context, mpsc::UnboundedReceiver<BoxFuture<'static, ()>>) {
        let index = Index::new(local.kv.client(host.group.clone()), host.clock.clone(), host.entropy.clone());
        let chunks =
            ChunkService::new(local.clone(), host.published.clone(), host.rpc.clone(), host.clock.clone());
        let (jobs, queued) = mpsc::unbounded_channel();
        (Context { host, local, index, chunks, registrations: Registrations::default(), jobs }, queued)
    }

    /// Runs `job` in the background, unless the node is stopping. Needs no async runtime, so `Drop` may call it.
    pub(crate) fn start_job(&self, job: impl Future<Output = ()> + Send + 'static) {
        let _ = self.jobs.send(Box::pin(job));
    }

    pub(crate) fn cluster(&self) -> Arc<Cluster> {
        self.host.published.cluster()
    }

    pub(crate) fn removed_nodes(&self) -> RemovedNodes {
        self.cluster()
            .nodes
            .iter()
            .filter(|node| node.state == NodeState::Removed)
            .map(|node| node.id)
            .collect()
    }

    pub(crate) async fn propose(&self, command: CatalogCommand) -> Result<(), Error> {
        let applied = future_of(|completion| self.host.catalog.propose_command(&command, completion));
        // Every failure becomes `Busy`, because a client can safely retry even if the command was applied.
        applied.await.map(drop).map_err(|cause| Error::busy(cause.message))
    }

    /// Returns the catalog with all commands that were committed before.
    pub(crate) async fn await_catalog(&self) -> Result<CurrentCatalog, Error> {
        future_of(|completion| self.host.catalog.await_committed(completion)).await
    }

    /// Copies the placements of the volumes from the catalog to the index. They never return to an older state,
    /// because the catalog is read after the index.
    pub(crate) async fn copy_placements(&self) -> Result<(), Error> {
        let before = self.index.run_task(Freshness::Current, |it| copies::placements(it)).await?;
        let after = self.await_catalog().await?.cluster().volumes.clone();
        self.index.run_task(Freshness::Local, move |it| copies::set_placements(it, &before, &after)).await
    }

    /// Returns the writer for a new upload. The first upload of a cluster creates the volumes.
    pub(crate) async fn registration(&self) -> Result<Arc<Registration>, Error> {
        let _turn = self.registrations.turn.lock().await;
        if let Some(current) = self.registrations.current() {
            return Ok(current);
        }
        if self.cluster().volumes.is_empty() {
            let current = self.await_catalog().await?;
            if current.cluster().volumes.is_empty() {
                self.propose(CatalogCommand::CreateVolumes(current.place_volumes())).await?;
            }
        }
        self.copy_placements().await?;
        let volumes = self.index.run_task(Freshness::Local, |it| Ok(copies::placements(it)?.len())).await?;
        let registration = self.registrations.create(self.host.entropy.id(), volumes);
        let (id, node) = (registration.id, self.host.published.local);
        self.index.run_task(Freshness::Local, move |it| copies::open_writer(it, id, node)).await?;
        self.registrations.set_current(registration.clone());
        Ok(registration)
    }
}
