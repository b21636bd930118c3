//! Serves clients that speak CQL over Cassandra's native protocol, versions 3 to 5.
//!
//! A request passes through these modules:
//!
//! - [`wire`] decodes the frame of the request.
//! - [`handler`] finds the function for the request's operation in [`ops`].
//! - [`syntax`] parses the statement.
//! - [`planner`] checks the statement against the schema and creates an execution plan, using the data types of
//!   [`types`].
//! - [`executor`] executes the plan over the store.
//!
//! [`system_tables`] answers the queries that drivers send when they connect. `docs/cql/compatibility.md` lists the
//! supported versions and statements, and what is missing.

mod browser;
mod clients;
mod connection;
mod cql_error;
mod errors;
mod event_subscribers;
mod executor;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod handler;
mod keyspace_restore;
mod limits;
mod long_frame;
mod messages;
mod node_events;
mod ops;
mod password_text;
mod plan_cache;
mod planner;
mod prepared_statements;
mod protocol;
mod sai;
mod sasi;
mod schema_events;
mod settings;
mod syntax;
mod system_tables;
mod table_metadata;
mod token_replicas;
mod traces;
mod types;
mod wire;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use api::{Catalog, Store};
use protocol_common::{Authenticator, OperationMetrics};
use runtime::{Clock, Entropy};

pub use keyspace_restore::{
    KeyspaceDefinitions, KeyspaceStep, KeyspaceStepOutcome, MAX_KEYSPACE_STEP_BYTES, RowPartScan,
    check_keyspace_name, execute_keyspace_step,
};
pub use protocol::PROTOCOL;
pub use settings::{Filtering, Settings};

use crate::{
    clients::Clients, event_subscribers::EventSubscribers, executor::Executor, ops::OPERATIONS,
    plan_cache::PlanCache, prepared_statements::PreparedStatements, system_tables::SystemTables,
    traces::Traces,
};

/// Name of the protocol in settings, node addresses, metrics and log lines.
pub const NAME: &str = "cql";

/// State of the server that all CQL connections share.
pub(crate) struct CqlServer {
    catalog: Arc<dyn Catalog>,
    authenticator: Arc<Authenticator>,
    executor: Arc<Executor>,
    statements: Arc<PreparedStatements>,
    traces: Arc<Traces>,
    clients: Arc<Clients>,
    plan_cache: PlanCache,
    subscribers: Arc<EventSubscribers>,
    /// Metrics of each operation, in the order of [`OPERATIONS`].
    metrics: [OperationMetrics; OPERATIONS.len()],
    max_frame_bytes: usize,
}

impl CqlServer {
    fn new(
        store: Store,
        authenticator: Arc<Authenticator>,
        clock: Clock,
        entropy: Entropy,
        settings: &Settings,
    ) -> CqlServer {
        let statements = Arc::new(PreparedStatements::default());
        let traces = Arc::new(Traces::new(clock.clone(), &entropy, store.catalog.cluster().local));
        let clients = Arc::new(Clients::default());
        let system = SystemTables::new(store.clone(), statements.clone(), traces.clone(), clients.clone());
        let system = Arc::new(system);
        let answering = system.clone();
        store.catalog.serve_peers(Arc::new(move |request| answering.answer_peer(request)));
        let catalog = store.catalog.clone();
        let executor =
            Executor::new(store, authenticator.clone(), clock, entropy, settings.executor(), system);
        CqlServer {
            catalog,
            authenticator,
            executor: Arc::new(executor),
            statements,
            traces,
            clients,
            plan_cache: PlanCache::default(),
            subscribers: Arc::default(),
            metrics: OPERATIONS.map(|operation| OperationMetrics::of(NAME, operation.name)),
            max_frame_bytes: settings.frame_bytes(),
        }
    }
}
