//! Implements [`api::Catalog`]: proposes commands to the catalog's Raft group, and reads what this node has applied.

use std::{sync::Arc, time::Duration};

use api::{
    Action, CATALOG_GROUP, Cluster, Completion, MembershipChange, PeerHandler, Permit, Proposal, Resource,
    Schema, SchemaChange, SchemaEvent, on_completion,
};
use bytes::Bytes;
use catalog::{CatalogCommand, CommandProposer, CurrentCatalog, Growth};
use core_types::{Error, NodeId};
use rpc::ServiceId;
use tables::schema_agreement::answer_after_agreement;
use tokio::sync::{broadcast, watch};

use crate::{
    census::report::Reporter, context::NodeContext, event_loop::Event, membership::change,
    protocol_service::ProtocolService, state_machines::StateMachinesHandle,
};

/// Time after which a barrier that has failed is repeated.
const CONFIRMATION_PAUSE: Duration = Duration::from_millis(100);

/// Implements [`api::Catalog`].
#[derive(Clone)]
pub(crate) struct CatalogHandle {
    context: Arc<NodeContext>,
    machines: Arc<StateMachinesHandle>,
    pub(crate) reporter: Reporter,
}

impl CatalogHandle {
    pub(crate) fn new(reporter: Reporter, machines: Arc<StateMachinesHandle>) -> CatalogHandle {
        CatalogHandle { context: reporter.context.clone(), machines, reporter }
    }

    /// Repeats a barrier until it succeeds, after which this node has the [current catalog](catalog::PublishedCatalog::current).
    pub(crate) fn confirm(self: Arc<Self>) {
        self.clone().await_committed(on_completion(move |confirmed| match confirmed {
            Ok(_) => self.context.post(Event::CatalogCurrent),
            // The catalog has no leader, or this node cannot reach it.
            Err(_) => self.context.rpc.clone().after(CONFIRMATION_PAUSE, Box::new(move || self.confirm())),
        }));
    }
}

impl CommandProposer for CatalogHandle {
    fn propose_command(&self, command: &CatalogCommand, completion: Completion<u64>) {
        let growth = command.growth(&self.context.published.schema().access);
        let partitions = match growth {
            Growth::Partitions(count) => match self.context.state_shares.admit_partitions(count) {
                Ok(reservation) => Some(reservation),
                Err(cause) => return completion.complete(Err(cause)),
            },
            Growth::Unlimited | Growth::Definitions => None,
        };
        // Only definitions need room in the catalog's own share.
        let proposal =
            Proposal { frees_memory: growth != Growth::Definitions, ..Bytes::from(command.encode()).into() };
        let applied = on_completion(move |result: Result<Bytes, Error>| {
            drop(partitions);
            completion.complete(result.and_then(|bytes| catalog::decode_result(&bytes)?));
        });
        self.machines.propose_unchecked(CATALOG_GROUP, proposal, applied);
    }

    fn await_committed(&self, completion: Completion<CurrentCatalog>) {
        let published = self.context.published.clone();
        let passed =
            move |passed: Result<(), Error>| completion.complete(passed.map(|()| published.after_barrier()));
        self.machines.barrier_unchecked(CATALOG_GROUP, on_completion(passed));
    }
}

impl api::Catalog for CatalogHandle {
    fn schema(&self) -> Arc<Schema> {
        self.context.published.schema()
    }

    fn cluster(&self) -> Arc<Cluster> {
        self.context.published.cluster()
    }

    fn erasure_rounds(&self) -> watch::Receiver<()> {
        self.context.erasure_rounds.1.clone()
    }

    fn change_schema(
        &self,
        permit: Permit,
        change: SchemaChange,
        planned_on: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        match permit.check(Action::Alter, Resource::Cluster) {
            Ok(()) => {
                let context = self.context.tables.clone();
                let applied = on_completion(move |result: Result<u64, Error>| match result {
                    Ok(_) => answer_after_agreement(&context, context.published.schema(), completion),
                    Err(cause) => completion.complete(Err(cause)),
                });
                self.propose_command(
                    &CatalogCommand::change_schema(change, planned_on, permit.role()),
                    applied,
                );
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
            Ok(()) => change::execute(self.reporter.clone(), Arc::new(self.clone()), change, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        self.context.published.events()
    }

    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        self.context.published.cluster_changes()
    }

    fn call_peer(
        &self,
        permit: Permit,
        to: NodeId,
        request: Bytes,
        timeout: Duration,
        completion: Completion<Bytes>,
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
