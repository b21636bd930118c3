//! Makes sure that all nodes know a schema before requests depend on it.
//!
//! - A client learns that its schema change has succeeded once every live node has the new schema. So its next request
//!   can go to any node.
//! - Requests between nodes contain the epoch of their sender's schema. A node that does not have this schema yet waits
//!   for it ([`TablesContext::after_schema`]), because it may not know a new table.
//! - A node that has restarted may have missed changes. It accepts no writes of clients until it has them
//!   ([`catalog::PublishedCatalog::require_current`]), because a row could go to a table that was truncated, and would be lost. Reads
//!   are allowed, so that a node without a majority of the catalog's nodes can still serve its own data.
//! - After a restart, a node first knows only the schema that its files contain. Some steps therefore wait until the
//!   files contain the current schema ([`await_durable_schema`]).

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use api::{CATALOG_GROUP, Completion, Schema, on_completion};
use bytes::Bytes;
use core_types::{Decoder, Encoder, Error, Lsn, NodeId, TableId};
use lsm::{TableStore, tree::TreeId};
use rpc::{Responder, Service, ServiceId};
use runtime::sync::Mutex;
use transport::IncomingMessage;

use crate::{context::TablesContext, host::TablesEvent, schema_waiters::Action};

/// Maximum time to wait until the other nodes have a new schema. Afterwards the client gets its answer nevertheless,
/// because the change has taken effect. Requests that need the new schema wait for it.
const AGREEMENT_LIMIT: Duration = Duration::from_secs(10);
/// Maximum time to wait until files contain the current schema. They never do while the disk is full.
const FLUSH_LIMIT: Duration = Duration::from_secs(10);
/// Time after which a request that has failed is repeated, and between two checks whether files contain the schema.
const PAUSE: Duration = Duration::from_millis(100);

impl TablesContext {
    /// Calls `action` as soon as this node has the schema with this epoch or a later one. If this takes longer than
    /// `limit`, calls it with an error (busy).
    pub fn after_schema(&self, epoch: u64, limit: Duration, action: Action) {
        if self.published.schema().epoch >= epoch {
            return action(Ok(()));
        }
        let mut waiting = self.schema_waiters.lock();
        // The schema may have been published since the first check. Its waiters are called under the same lock.
        if self.published.schema().epoch >= epoch {
            drop(waiting);
            return action(Ok(()));
        }
        waiting.last += 1;
        let key = (epoch, waiting.last);
        waiting.actions.insert(key, action);
        drop(waiting);
        let waiters = self.schema_waiters.clone();
        self.rpc.after(
            limit,
            Box::new(move || {
                let late = waiters.lock().actions.remove(&key);
                if let Some(action) = late {
                    action(Err(Error::busy("this node does not have the current schema yet")));
                }
            }),
        );
    }

    /// Calls `action` as soon as this node knows that a table was dropped, or after `limit`. Another node has just said
    /// so. If the table was truncated or created again, the schema then contains its new id.
    pub(crate) fn after_drop(&self, table: TableId, limit: Duration, action: Action) {
        let schema = self.published.schema();
        if schema.table_of(table).is_some() {
            self.after_schema(schema.epoch + 1, limit, action);
        } else {
            action(Ok(()));
        }
    }
}

/// Calls `done` when this node would still know the current schema after a crash. Fails as busy if this takes too long.
///
/// After a restart, a node first knows only the part of the catalog that its files contain. It gets the rest from the
/// other nodes.
pub fn await_durable_schema(
    context: &Arc<TablesContext>,
    done: impl FnOnce(Result<(), Error>) + Send + 'static,
) {
    if !context.can_have_peers {
        return done(Ok(()));
    }
    let own = context.clone();
    let begin = move |handled: Result<bool, Error>| {
        if let Err(cause) = handled {
            return done(Err(cause));
        }
        let lsm = own.store.lsm();
        let trees = lsm.trees().into_iter().filter(|tree| is_catalog(*tree));
        let changed_at = trees.map(|tree| lsm.tree_applied_lsn(tree)).max().unwrap_or_default();
        let deadline = own.clock.time_since_boot() + FLUSH_LIMIT;
        await_catalog_flush(&own, changed_at, deadline, Box::new(done));
    };
    // The event loop publishes a schema just before it writes it to the tree of the catalog. So the schema is there
    // when the event loop handles the next event, whichever this is.
    context.post(TablesEvent::LeadsCatalog(on_completion(begin)));
}

/// Calls `done` when files contain all changes of the catalog up to this LSN.
fn await_catalog_flush(context: &Arc<TablesContext>, lsn: Lsn, deadline: Duration, done: Action) {
    let lsm = context.store.lsm();
    if lsm.oldest_unflushed(is_catalog).is_none_or(|oldest| oldest > lsn) {
        return done(Ok(()));
    }
    if context.clock.time_until(deadline).is_zero() {
        return done(Err(Error::busy("the current schema could not be written to files in time")));
    }
    lsm.request_flush_of(is_catalog, lsn);
    context.wake_maintenance();
    let own = context.clone();
    context.rpc.after(PAUSE, Box::new(move || await_catalog_flush(&own, lsn, deadline, done)));
}

fn is_catalog(tree: TreeId) -> bool {
    TableStore::state_machine_of(tree).is_some_and(|(group, _)| group == CATALOG_GROUP)
}

/// Answers the client of a schema change when every live node has `schema`.
pub fn answer_after_agreement(
    context: &Arc<TablesContext>,
    schema: Arc<Schema>,
    completion: Completion<Arc<Schema>>,
) {
    let cluster = context.published.cluster();
    let others = cluster.remaining_nodes().map(|node| node.id).filter(|node| *node != cluster.local);
    let others: Vec<NodeId> = others.filter(|node| context.peers.is_alive(*node)).collect();
    if others.is_empty() {
        return completion.complete(Ok(schema));
    }
    let agreement = Arc::new(Agreement {
        context: context.clone(),
        deadline: context.clock.time_since_boot() + AGREEMENT_LIMIT,
        unconfirmed: AtomicUsize::new(others.len()),
        schema,
        completion: Mutex::new(Some(completion)),
    });
    others.into_iter().for_each(|node| agreement.ask(node));
}

/// A schema change that waits for other nodes.
struct Agreement {
    context: Arc<TablesContext>,
    /// Time since the start of the computer at which the client gets its answer in any case.
    deadline: Duration,
    /// Number of nodes that may not have the schema.
    unconfirmed: AtomicUsize,
    schema: Arc<Schema>,
    completion: Mutex<Option<Completion<Arc<Schema>>>>,
}

impl Agreement {
    /// Asks a node to answer when it has the schema. If only the connection has failed, the node still serves clients,
    /// so it is asked again.
    fn ask(self: &Arc<Self>, node: NodeId) {
        let time_left = self.context.clock.time_until(self.deadline);
        // A node that is down gets the schema when it returns, before it accepts writes.
        if time_left.is_zero() || !self.context.peers.is_alive(node) {
            return self.on_answer();
        }
        let mut request = Encoder::new();
        request.u64(self.schema.epoch);
        let own = self.clone();
        let answered = on_completion(move |answer: Result<Bytes, Error>| match answer {
            Ok(_) => own.on_answer(),
            Err(_) => {
                let rpc = own.context.rpc.clone();
                rpc.after(PAUSE, Box::new(move || own.ask(node)));
            }
        });
        self.context.rpc.call(node, ServiceId::Catalog, request.into_vec().into(), time_left, answered);
    }

    fn on_answer(&self) {
        if self.unconfirmed.fetch_sub(1, Ordering::AcqRel) > 1 {
            return;
        }
        let completion = self.completion.lock().take();
        if let Some(completion) = completion {
            completion.complete(Ok(self.schema.clone()));
        }
    }
}

/// Tells other nodes when this node has a schema.
pub(crate) struct SchemaService {
    pub(crate) context: Arc<TablesContext>,
}

impl Service for SchemaService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let epoch = match Decoder::new(&request).u64("schema epoch") {
            Ok(epoch) => epoch,
            Err(error) => return responder.respond(Err(error.into())),
        };
        drop(request);
        let limit = responder.time_left();
        self.context.after_schema(
            epoch,
            limit,
            Box::new(move |outcome| responder.respond(outcome.map(|()| Bytes::new()))),
        );
    }
}
