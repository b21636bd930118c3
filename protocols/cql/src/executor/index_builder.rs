//! Decides when this node builds secondary indexes.
//!
//! A new index has no entries for rows that already exist. Each node adds the entries for the rows that it stores
//! ([`api::Tables::build_index`]), and then tells the catalog. When all nodes with rows of the table have done so,
//! queries use the index. A node that was down or disconnected builds the index when it returns.

use std::time::Duration;

use api::{Action, Principal, Resource, SchemaChange, Store, completion, future_of};
use core_types::{Error, ErrorKind, TableId};
use protocol_common::Shutdown;
use tokio::sync::broadcast::error::RecvError;

/// Time after which an index is built again if building it has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// An index that this node has not built, with the names of its keyspace and table.
struct UnbuiltIndex {
    keyspace: String,
    table: String,
    id: TableId,
}

/// Builds all indexes that this node has not built yet, and then the new ones, until `shutdown`. Every node with rows
/// has to do this, even if it serves no CQL clients.
pub(crate) async fn build_indexes(store: Store, mut shutdown: Shutdown) {
    let mut events = store.catalog.events();
    loop {
        let is_done = runtime::select! {
            is_done = build_all(&store) => is_done,
            () = shutdown.wait() => return,
        };
        runtime::select! {
            event = events.recv() => if matches!(event, Err(RecvError::Closed)) { return },
            () = runtime::time::sleep(RETRY_PAUSE), if !is_done => {}
            () = shutdown.wait() => return,
        }
    }
}

/// Builds all indexes that this node has not built yet. Returns false if this has failed for one of them, and may
/// succeed later.
pub(super) async fn build_all(store: &Store) -> bool {
    let mut is_done = true;
    for index in unbuilt_indexes(store) {
        match build(store, &index).await {
            // The index was dropped, or its table was dropped or truncated. Truncating a table completes its indexes.
            Ok(()) | Err(Error { kind: ErrorKind::NotFound, .. }) => {}
            Err(error) => {
                let UnbuiltIndex { keyspace, table, .. } = &index;
                tracing::warn!("cannot build an index of {keyspace}.{table}: {error}");
                is_done &= !may_succeed_later(&error);
            }
        }
    }
    is_done
}

fn may_succeed_later(error: &Error) -> bool {
    use ErrorKind::{Bug, Corrupt, Invalid, NotFound, Unsupported};
    !matches!(error.kind, Invalid | NotFound | Unsupported | Corrupt | Bug)
}

fn unbuilt_indexes(store: &Store) -> Vec<UnbuiltIndex> {
    let (schema, local) = (store.catalog.schema(), store.catalog.cluster().local);
    let keyspaces = schema.keyspaces.values().filter(|keyspace| keyspace.ring.regions.contains_key(&local));
    let tables = keyspaces.flat_map(|keyspace| keyspace.tables.values());
    let indexes = tables.flat_map(|table| {
        let unfinished = table.indexes.iter().filter(|index| !index.is_ready);
        unfinished.filter(|index| !index.built_on.contains(&local)).map(|index| UnbuiltIndex {
            keyspace: table.keyspace.clone(),
            table: table.name.clone(),
            id: index.id,
        })
    });
    indexes.collect()
}

/// Builds an index, and records this in the catalog.
async fn build(store: &Store, index: &UnbuiltIndex) -> Result<(), Error> {
    let permit = |action, resource| store.authorizer.authorize(&Principal::Node, action, resource);
    let (done, built) = completion();
    store.tables.build_index(permit(Action::Write, Resource::Table(index.id))?, index.id, done);
    built.await?;
    let change = SchemaChange::SetIndexReady {
        keyspace: index.keyspace.clone(),
        table: index.table.clone(),
        index: index.id,
        node: store.catalog.cluster().local,
    };
    loop {
        let (permit, schema) = (permit(Action::Alter, Resource::Cluster)?, store.catalog.schema());
        let changed = future_of(|done| store.catalog.change_schema(permit, change.clone(), &schema, done));
        match changed.await {
            // The index must not be built again only because the catalog has no leader at the moment.
            Err(error) if may_succeed_later(&error) => runtime::time::sleep(RETRY_PAUSE).await,
            outcome => return outcome.map(drop),
        }
    }
}
