//! Describes the protocol to the server: its name, its setting, its state machine and its tasks.

use std::{sync::Arc, time::Duration};

use api::{KeyInterval, ResourceName, StateMachine};
use core_types::GroupId;
use protocol_common::{
    BoxFuture, ConnectionLimits, ListenerSetup, OperationMetrics, ProtocolHost, ProtocolServer,
    ProtocolSettings, ProtocolSetup, ProtocolSpec, Shutdown, serve_http, within,
};
use replicated_state::GroupClient;
use runtime::net::Listener;

use crate::{
    requests::{NAME, NoteService},
    state::Notes,
};

const GROUP: GroupId = GroupId(1000);

/// Time between two searches for expired notes.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 7979,
    groups: &[(GROUP, NAME)],
    sends_urls: true,
    is_announced: false,
    has_named_listeners: false,
    has_data_permissions: true,
    has_tls: true,
    example: |address| format!("curl --data hello http://{address}/greeting"),
    configure: |section, _| {
        let mut settings = Settings { ttl_ms: 60_000 };
        section.read("ttl_ms", &mut settings.ttl_ms, within(100, 86_400_000))?;
        Ok(Box::new(settings))
    },
};

struct Settings {
    /// Time for which a note exists after it was written, in milliseconds. Default 60,000; 100 to 86,400,000.
    ttl_ms: u64,
}

impl ProtocolSettings for Settings {
    fn create(self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        Arc::new(NoteServer { notes: Notes::new(setup.clock.clone()), ttl_ms: self.ttl_ms, setup })
    }
}

struct NoteServer {
    notes: Notes,
    ttl_ms: u64,
    setup: ProtocolSetup,
}

impl NoteServer {
    fn service(&self, host: ProtocolHost) -> NoteService {
        let (notes, host_names) = (self.notes.clone(), self.setup.host_names.as_slice().into());
        let all_notes = || ResourceName::Data(NAME.to_owned(), KeyInterval::all());
        let group = GroupClient::new(&host.store, GROUP, all_notes);
        let [reads, writes] = ["read", "write"].map(|operation| OperationMetrics::of(NAME, operation));
        NoteService { host, group, notes, ttl_ms: self.ttl_ms, host_names, reads, writes }
    }
}

impl ProtocolServer for NoteServer {
    fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        vec![Box::new(self.notes.clone())]
    }

    fn run_background(self: Arc<Self>, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let service = self.service(host);
        Box::pin(async move {
            while !shutdown.is_given() {
                service.remove_expired();
                runtime::time::sleep(SEARCH_INTERVAL).await;
            }
        })
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let limits = ConnectionLimits { quota: self.setup.quota.clone(), ..ConnectionLimits::default() };
        let (tls, service) = (self.setup.tls.clone(), Arc::new(self.service(host)));
        let authorizer = service.host.store.authorizer.clone();
        let setup = ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown };
        Box::pin(serve_http(setup, service))
    }
}
