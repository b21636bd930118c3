//! Lets the simulator execute requests without sockets, in tasks that its own scheduler polls.

use std::sync::Arc;

use api::{StateMachine, Store};
use bytes::Bytes;
use core_types::GroupId;
use futures_util::FutureExt;
use protocol_common::{
    Authenticator, ConnectionContext, MemoryBudget, Outbox, ProtocolHost, ProtocolServer, ShutdownTrigger,
    shutdown,
};
use runtime::{Clock, Entropy};

use crate::{
    client::Client,
    markers::run_transactions,
    ops::{self, Counters},
    server::KafkaServer,
    service::Service,
    settings::{InjectedKafkaBug, Settings},
    wire::Writer,
};

/// The protocol in a process whose node has not started yet.
pub struct ManualBrokerSetup(KafkaServer);

impl ManualBrokerSetup {
    /// Prepares a broker that keeps its transactions in the Raft group `group`.
    pub fn new(
        group: GroupId,
        clock: Clock,
        entropy: Entropy,
        injected_bug: Option<InjectedKafkaBug>,
    ) -> ManualBrokerSetup {
        let settings = Settings { injected_bug, min_session_timeout_ms: 100, ..Settings::default() };
        ManualBrokerSetup(KafkaServer::new(group, settings, clock, entropy))
    }

    /// Returns the state machine of the Raft group.
    pub fn state_machine(&self) -> Box<dyn StateMachine> {
        self.0.state_machines().remove(0)
    }

    /// Connects the protocol with the store of its node.
    pub fn start(self, store: Store) -> ManualBroker {
        let authenticator = Authenticator::new(&store, self.0.clock.clone(), &self.0.entropy);
        let (trigger, shutdown) = shutdown();
        let host = ProtocolHost { store, authenticator, metrics: Arc::new(String::new) };
        let service = Arc::new(self.0.service(host, shutdown));
        ManualBroker { service, counters: Counters::new(), _trigger: trigger }
    }
}

/// A broker without a listener.
pub struct ManualBroker {
    pub(crate) service: Arc<Service>,
    pub(crate) counters: Counters,
    /// Shuts the broker down when it is dropped.
    _trigger: ShutdownTrigger,
}

/// The state that a broker keeps for one connection.
pub struct ManualBrokerConnection(pub(crate) Arc<Client>);

impl ManualBroker {
    /// Returns the task that ends overdue transactions and sessions.
    pub fn run_background(&self) -> impl Future<Output = ()> + use<> {
        let service = self.service.clone();
        async move { _ = futures_util::future::join(run_transactions(&service), service.coordinator.run()).await }
    }

    /// Opens a connection without a login.
    pub fn connect(&self) -> ManualBrokerConnection {
        let context = ConnectionContext {
            peer: ([127, 0, 0, 1], 0).into(),
            is_encrypted: false,
            certificate: None,
            outbox: Arc::new(Outbox::detached()),
            budget: Arc::new(MemoryBudget::new(self.service.settings.connections.budget_bytes)),
        };
        ManualBrokerConnection(Arc::new(Client::new(self.service.clone(), &context)))
    }

    /// Begins a request, which lacks its length. Returns the future body of the response, if there is one.
    ///
    /// # Panics
    /// If the request is large, or has a compressed batch.
    pub fn execute(
        &self,
        connection: &ManualBrokerConnection,
        request: Bytes,
    ) -> impl Future<Output = Option<Bytes>> + use<> {
        let ops::Execution { response, format: ops::ResponseFormat { version, is_flexible, .. }, .. } =
            ops::begin(&connection.0, request, &self.counters)
                .now_or_never()
                .expect("only large requests and compressed batches wait");
        async move {
            let mut out = Vec::new();
            response.await?.encode(&mut Writer::new(&mut out, version, is_flexible));
            Some(out.into())
        }
    }
}
