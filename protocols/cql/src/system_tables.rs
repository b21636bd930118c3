//! Implements the system tables, which drivers read when they connect.
//!
//! The rows of system tables are computed from the current schema and cluster for each SELECT, so they are always up to
//! date. `definitions.txt` lists the tables with all columns of Cassandra 5.0. Current drivers do not read all of these
//! columns, but future drivers may.

mod access;
mod clients;
mod cluster;
mod definitions;
mod peer_traces;
mod schema;
mod sizes;
pub(crate) mod trace_messages;
mod traces;
mod values;

use std::sync::Arc;

use api::{Keyspace, Store};
use bytes::Bytes;
use tokio::sync::Semaphore;

use crate::{
    clients::Clients,
    messages::{PendingRows, VirtualTables},
    password_text::has_password,
    prepared_statements::PreparedStatements,
    system_tables::{definitions::Definitions, values::VirtualRow},
    table_metadata::TableMetadata,
    traces::Traces,
};

/// Version of Cassandra that Holdfast reports to drivers, and whose behaviour it follows. Drivers use some features,
/// such as `peers_v2` and virtual tables, only if the version is high enough.
const RELEASE_VERSION: &str = "5.0.6";
/// Supported version of the CQL language.
pub(crate) const CQL_VERSION: &str = "3.4.7";
/// Name of the partitioner, which tells drivers how to compute tokens.
const PARTITIONER: &str = "org.apache.cassandra.dht.Murmur3Partitioner";

/// Computes the rows of the system tables.
pub(crate) struct SystemTables {
    store: Store,
    statements: Arc<PreparedStatements>,
    traces: Arc<Traces>,
    clients: Arc<Clients>,
    definitions: Definitions,
    /// Limits the queries that read traces of other nodes.
    peer_reads: Semaphore,
}

impl SystemTables {
    pub(crate) fn new(
        store: Store,
        statements: Arc<PreparedStatements>,
        traces: Arc<Traces>,
        clients: Arc<Clients>,
    ) -> SystemTables {
        let (definitions, peer_reads) = (definitions::definitions(), Semaphore::new(peer_traces::READS));
        SystemTables { store, statements, traces, clients, definitions, peer_reads }
    }

    /// Creates the system tables of a server with a [`StubStore`](crate::tests::StubStore). Its only table has the
    /// given options.
    #[cfg(test)]
    pub(crate) fn of_stub(options: &[(&str, &str)]) -> SystemTables {
        let store = crate::tests::StubStore::with_options(options).store();
        let local = store.catalog.cluster().local;
        let traces = Traces::new(runtime::Clock::simulated(0), &runtime::Entropy::seeded(1), local);
        SystemTables::new(store, Arc::default(), Arc::new(traces), Arc::default())
    }

    /// Returns the rows of a table that need no request to the store.
    fn computed_rows(&self, metadata: &TableMetadata, keys: Option<&[Bytes]>) -> Vec<VirtualRow> {
        let (catalog, system) = (&self.store.catalog, &self.definitions);
        let version = || catalog.schema().version;
        match (&*metadata.keyspace, &*metadata.name) {
            ("system", "local") => cluster::local(metadata, &catalog.cluster(), version()),
            ("system", "peers") => cluster::peers(metadata, &catalog.cluster(), version()),
            ("system", "peers_v2") => cluster::peers_v2(metadata, &catalog.cluster(), version()),
            ("system", "prepared_statements") => self.prepared_statements(metadata),
            ("system_auth", name) => access::rows(metadata, name, &catalog.schema().access),
            ("system_schema", "keyspaces") => schema::keyspaces(metadata, &catalog.schema(), system),
            ("system_schema", "tables") => schema::tables(metadata, &catalog.schema(), system),
            ("system_schema", "columns") => schema::columns(metadata, &catalog.schema(), system),
            ("system_schema", "dropped_columns") => schema::dropped_columns(metadata, &catalog.schema()),
            ("system_schema", "types") => schema::types(metadata, &catalog.schema()),
            ("system_schema", "indexes") => schema::indexes(metadata, &catalog.schema()),
            ("system_traces", _) => {
                traces::rows(metadata, &self.traces, &catalog.cluster(), keys).flatten().collect()
            }
            ("system_views", "clients") => clients::clients(metadata, &self.clients),
            ("system_virtual_schema", "keyspaces") => schema::virtual_keyspaces(metadata, system),
            ("system_virtual_schema", "tables") => schema::virtual_tables(metadata, system),
            ("system_virtual_schema", "columns") => schema::virtual_columns(metadata, system),
            // The other tables describe functions, views, repairs and other things that Holdfast does not have, so they
            // are empty.
            _ => Vec::new(),
        }
    }

    /// Returns the prepared statements without those that contain a password. The id of a statement is a hash of its
    /// text, with which a reader could quickly find the password by trying many.
    fn prepared_statements(&self, metadata: &TableMetadata) -> Vec<VirtualRow> {
        let row = |(id, keyspace, text): ([u8; 16], Option<Arc<str>>, Arc<str>)| {
            let values = [
                ("prepared_id", values::blob(&id)),
                ("logged_keyspace", keyspace.and_then(|keyspace| values::text(&keyspace))),
                ("query_string", values::text(&text)),
            ];
            values::row(metadata, values)
        };
        let statements = self.statements.list().into_iter();
        statements.filter(|(_, _, text)| !has_password(text)).map(row).collect()
    }
}

impl VirtualTables for SystemTables {
    fn has_keyspace(&self, keyspace: &str) -> bool {
        self.definitions.keys().any(|&(known, _)| known == keyspace)
    }

    fn keyspaces(&self) -> Vec<Keyspace> {
        definitions::keyspaces(&self.definitions)
    }

    fn table(&self, keyspace: &str, name: &str) -> Option<Arc<TableMetadata>> {
        Some(self.definitions.get(&(keyspace, name))?.view.clone())
    }

    fn rows<'a>(&'a self, metadata: &'a TableMetadata, keys: Option<&'a [Bytes]>) -> PendingRows<'a> {
        Box::pin(async move {
            match (&*metadata.keyspace, &*metadata.name) {
                ("system", "size_estimates" | "table_estimates") => {
                    sizes::estimates(metadata, &self.store, keys).await
                }
                ("system_traces", _) => {
                    // The rows of this node may be many, so they take no memory while others are asked.
                    let mut rows = self.peer_traces(metadata, keys).await?;
                    rows.extend(self.computed_rows(metadata, keys));
                    Ok(rows)
                }
                ("system_views", "disk_usage") => sizes::disk_usage(metadata, &self.store).await,
                _ => Ok(self.computed_rows(metadata, keys)),
            }
        })
    }
}

#[cfg(test)]
mod tests;
