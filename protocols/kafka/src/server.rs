//! Describes the protocol to the server, accepts connections, and does the work that no client has requested.

use std::sync::{Arc, OnceLock};

use api::{StateMachine, Store};
use core_types::GroupId;
use protocol_common::{
    BoxFuture, DataBrowser, ListenerSetup, NamedListener, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown,
};
use replicated_state::GroupClient;
use runtime::{Clock, Entropy, compute::ComputeQueue, net::Listener, task::cores};

use crate::{
    NAME, connection,
    groups::{GroupCoordinator, GroupStore},
    markers::run_transactions,
    ops::Counters,
    producer_memory::ProducerMemory,
    retention::run_retention,
    service::Service,
    settings::Settings,
    shares::SharePartitions,
    target::all_data,
    topic_metrics::{self, Traffic},
};

/// The protocol, as the server sees it.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 9092,
    groups: &[(crate::RAFT_GROUP, NAME)],
    sends_urls: true,
    is_announced: false,
    has_named_listeners: true,
    has_data_permissions: true,
    has_tls: true,
    example: |address| format!("echo hello | kcat -b {address} -P -t greetings"),
    configure: |section, node| Ok(Box::new(Settings::read(section, node)?)),
};

impl ProtocolSettings for Settings {
    fn state_machine_bytes(&self) -> usize {
        self.state_bytes
    }

    fn create(mut self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        self.producer_bytes = self.producer_bytes.min(setup.max_lasting_bytes());
        (self.tls, self.connections.quota, self.disk) = (setup.tls, setup.quota, Some(setup.disk));
        Arc::new(KafkaServer::new(crate::RAFT_GROUP, *self, setup.clock, setup.entropy))
    }
}

pub(crate) struct KafkaServer {
    raft_group: GroupId,
    settings: Settings,
    pub(crate) clock: Clock,
    pub(crate) entropy: Entropy,
    groups: GroupStore,
    producers: Arc<ProducerMemory>,
    traffic: Arc<Traffic>,
    shares: Arc<SharePartitions>,
    /// Created when the node runs.
    coordinator: OnceLock<Arc<GroupCoordinator>>,
}

impl KafkaServer {
    pub(crate) fn new(
        raft_group: GroupId,
        settings: Settings,
        clock: Clock,
        entropy: Entropy,
    ) -> KafkaServer {
        let (groups, producers) =
            (GroupStore::new(settings.state_bytes), Arc::new(ProducerMemory::new(settings.producer_bytes)));
        KafkaServer {
            raft_group,
            settings,
            clock,
            entropy,
            groups,
            producers,
            traffic: Arc::default(),
            shares: Arc::default(),
            coordinator: OnceLock::new(),
        }
    }

    pub(crate) fn service(
        &self,
        ProtocolHost { store, authenticator, .. }: ProtocolHost,
        shutdown: Shutdown,
    ) -> Service {
        let coordinator = self.coordinator.get_or_init(|| {
            let (raft_group, local) =
                (GroupClient::new(&store, self.raft_group, all_data), store.catalog.cluster().local);
            Arc::new(GroupCoordinator::new(raft_group, local, self.groups.clone(), self.clock.clone()))
        });
        let (settings, clock, entropy) = (self.settings.clone(), self.clock.clone(), self.entropy.clone());
        Service {
            store,
            authenticator,
            coordinator: coordinator.clone(),
            quotas: self.groups.quotas.clone(),
            settings,
            clock,
            entropy,
            shutdown,
            listener: NAME,
            traffic: self.traffic.clone(),
            shares: self.shares.clone(),
            listed_nodes: Default::default(),
            producers: self.producers.clone(),
            codec_threads: Default::default(),
            long_requests: ComputeQueue::new(2 * cores()),
            pattern_threads: ComputeQueue::new(2 * cores()),
        }
    }
}

impl ProtocolServer for KafkaServer {
    fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        vec![Box::new(self.groups.clone())]
    }

    fn data_browser(&self, host: ProtocolHost, shutdown: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        Some(Arc::new(self.service(host, shutdown)))
    }

    /// Removes old records and offsets, and ends the sessions of silent members and the transactions of silent producers.
    fn run_background(self: Arc<Self>, host: ProtocolHost, mut shutdown: Shutdown) -> BoxFuture<()> {
        let service = Arc::new(self.service(host, shutdown.clone()));
        Box::pin(async move {
            runtime::select! {
                () = shutdown.wait() => return service.coordinator.stop(),
                () = service.coordinator.fence_if_restored(&service.store) => {}
            }
            runtime::select! {
                () = shutdown.wait() => service.coordinator.stop(),
                () = service.coordinator.run() => {}
                () = run_retention(&service) => {}
                () = run_transactions(&service) => {}
            }
        })
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let tls = self.settings.tls.clone();
        self.serve_named(NamedListener { name: NAME, listener, tls }, host, shutdown)
    }

    fn render_metrics(&self, store: &Store) -> String {
        topic_metrics::render(store, &self.traffic, self.coordinator.get().map(|own| &**own))
    }

    fn serve_named(
        self: Arc<Self>,
        named: NamedListener,
        host: ProtocolHost,
        shutdown: Shutdown,
    ) -> BoxFuture<()> {
        let (NamedListener { name, listener, tls }, limits) = (named, self.settings.connections.clone());
        let service = Arc::new(Service { listener: name, ..self.service(host, shutdown.clone()) });
        let counters = Arc::new(Counters::new());
        let mut stop = shutdown.clone();
        Box::pin(async move {
            runtime::select! {
                () = stop.wait() => return,
                () = service.coordinator.fence_if_restored(&service.store) => {}
            }
            let authorizer = service.store.authorizer.clone();
            let setup = ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown };
            protocol_common::serve(setup, move |context| {
                connection::start(&context, service.clone(), counters.clone())
            })
            .await;
        })
    }
}
