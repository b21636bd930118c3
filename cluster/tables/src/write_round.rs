//! Waits until enough owners have a write on disk, and then answers the clients.

use std::{mem, slice, sync::Arc, time::Duration};

use api::{Completion, CompletionQueue, on_completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind, Lsn, MemoryReservation, Mutation, NodeId, ReplicaFailures, TableId};
use quorum::{WriteOutcome, WriteRound};
use rpc::ServiceId;
use runtime::sync::{Mutex, MutexGuard};

use crate::{
    context::TablesContext,
    hint_delivery::add_hints,
    replica_writes::planned_schema,
    table_info::{TableInfo, range_of, table_dropped},
    write_messages::StoreRequest,
};

/// Time limit for a write. The same as Cassandra's `write_request_timeout`.
pub(crate) const WRITE_LIMIT: Duration = Duration::from_secs(2);
/// Time limit for an addition to counters. The same as Cassandra's `counter_write_request_timeout`.
pub const COUNTER_LIMIT: Duration = Duration::from_secs(5);

/// A client's request to write, which waits for the owners.
pub(crate) struct ClientWrite {
    pub(crate) round: WriteRound,
    pub(crate) completion: Completion<()>,
    pub(crate) reservation: MemoryReservation,
}

impl ClientWrite {
    /// Answers the client of a write that has failed before it was sent to other nodes.
    pub(crate) fn fail(mut self, context: &TablesContext, cause: &Error) {
        let outcome = match cause.kind {
            ErrorKind::Uncertain { .. } => self.round.timeout(),
            _ => Some(WriteOutcome::Rejected),
        };
        if let Some(outcome) = outcome {
            self.end(context, outcome, Some(cause), &[(context.published.local, cause.kind)]);
        }
    }

    /// Handles the answer of an owner. Returns the outcome of the write as soon as it is known.
    fn on_answer(&mut self, owner: NodeId, answer: &Result<(), Error>) -> Option<WriteOutcome> {
        match answer {
            Ok(()) => self.round.acknowledged(owner),
            Err(cause) if matches!(cause.kind, ErrorKind::Uncertain { .. }) => {
                self.round.replica_failed(owner)
            }
            Err(_) => self.round.replica_rejected(owner),
        }
    }

    /// Answers the client of a write to a table that was dropped meanwhile, so that the write has no effect. If the
    /// table was truncated, the protocol then repeats the write with the new id. So this node must know this id first.
    fn end_after_drop(self, context: &TablesContext, table: TableId) {
        let answer = move |_| self.completion.complete(Err(table_dropped()));
        context.after_drop(table, WRITE_LIMIT, Box::new(answer));
    }

    /// Answers the client. `cause` is the error that has decided the outcome, if there is one. `failed` contains the
    /// owners that have not confirmed the write, each with the kind of its error.
    fn end(
        self,
        context: &TablesContext,
        outcome: WriteOutcome,
        cause: Option<&Error>,
        failed: &[(NodeId, ErrorKind)],
    ) {
        let (received, error) = match outcome {
            WriteOutcome::Done => return context.answer_write(self.completion, self.reservation),
            WriteOutcome::Rejected => {
                (0, cause.cloned().unwrap_or_else(|| Error::busy("every replica has rejected the write")))
            }
            WriteOutcome::Uncertain { received, required } => {
                let timeout = "too few replicas have confirmed the write in time".into();
                let message = cause.map_or(timeout, |cause| cause.message.clone());
                (received, Error::new(ErrorKind::Uncertain { received, required }, message))
            }
        };
        let (required, reasons) = (self.round.required(), failed.to_vec());
        let failures = ReplicaFailures { received, required, reasons };
        self.completion.complete(Err(error.with_replica_failures(failures)));
    }
}

/// Returns a completion that passes its answer on to `completion`. If there is no answer within [`COUNTER_LIMIT`], the
/// outcome is reported as uncertain.
///
/// Other owners get an addition to counters only when this node has it on disk, and then have less time. So if the time
/// is up, the disk of this node hangs, and none of the `required` owners has confirmed.
pub(crate) fn limit_counter_time(
    context: &TablesContext,
    required: u32,
    completion: Completion<()>,
) -> Completion<()> {
    let client = Arc::new(Mutex::new(Some(completion)));
    let late_client = Arc::downgrade(&client);
    let complete = |client: &Mutex<Option<Completion<()>>>, answer: Result<(), Error>| {
        let client = client.lock().take();
        if let Some(client) = client {
            client.complete(answer);
        }
    };
    let on_timeout = move || {
        if let Some(client) = late_client.upgrade() {
            let kind = ErrorKind::Uncertain { received: 0, required };
            complete(&client, Err(Error::new(kind, "this node has not confirmed the write in time")));
        }
    };
    context.rpc.after(COUNTER_LIMIT, Box::new(on_timeout));
    on_completion(move |answer: Result<(), Error>| complete(&client, answer))
}

/// A write that this node coordinates.
///
/// The clients are answered as soon as enough owners have the write. The others get it nevertheless: [`Hints`] remember
/// each owner that has not confirmed it.
///
/// [`Hints`]: crate::hints::Hints
pub(crate) struct ReplicatedWrite {
    context: Arc<TablesContext>,
    local: NodeId,
    /// The changes, followed by the mutations that need no hints.
    mutations: Vec<Mutation>,
    /// Number of mutations that need hints.
    changes: usize,
    state: Mutex<State>,
}

struct State {
    /// Clients that wait for further owners.
    clients: Vec<ClientWrite>,
    /// `true` if this node has applied the mutations.
    is_applied: bool,
    /// `true` if another owner does not have the table any more.
    is_dropped: bool,
    /// Owners that have not confirmed the write. They get a hint when this node has applied the write, because hints
    /// refer to what this node stores.
    lacking: Vec<NodeId>,
    /// Owners that have answered with an error, each with the kind of its error.
    failed: Vec<(NodeId, ErrorKind)>,
}

impl ReplicatedWrite {
    /// Creates a write that this node has not applied yet. `entries` need no hints: these are the index entries that
    /// follow from `mutations`, which each owner creates itself, or the record of a batch.
    pub(crate) fn new(
        context: &Arc<TablesContext>,
        local: NodeId,
        mut mutations: Vec<Mutation>,
        entries: Vec<Mutation>,
        clients: Vec<ClientWrite>,
    ) -> Arc<ReplicatedWrite> {
        let changes = mutations.len();
        mutations.extend(entries);
        let (lacking, failed) = (Vec::new(), Vec::new());
        let state = State { clients, is_applied: false, is_dropped: false, lacking, failed };
        let (context, state) = (context.clone(), Mutex::new(state));
        Arc::new(ReplicatedWrite { context, local, mutations, changes, state })
    }

    /// Sends `request`, which contains the write, to all owners except this node.
    pub(crate) fn send(self: &Arc<Self>, owners: &[NodeId], request: &Bytes) {
        for &owner in owners.iter().filter(|owner| **owner != self.local) {
            if self.context.peers.exchanges_rows(owner) {
                let completion: Completion<Bytes> = Completion::new(self.clone(), owner.0);
                self.context.rpc.call(owner, ServiceId::Writes, request.clone(), WRITE_LIMIT, completion);
            } else {
                self.on_answer(owner, Err(Error::busy("the node is down")));
            }
        }
    }

    /// Answers the clients when the time limit has passed. The calls to other nodes have the same limit, but the disk
    /// of this node may hang for longer.
    pub(crate) fn limit_time(self: &Arc<Self>) {
        let write = Arc::downgrade(self);
        let on_timeout = move || {
            let Some(write) = write.upgrade() else { return };
            let mut state = write.lock();
            let (late, failed) = (mem::take(&mut state.clients), state.failed.clone());
            drop(state);
            for mut client in late {
                if let Some(outcome) = client.round.timeout() {
                    client.end(&write.context, outcome, None, &failed);
                }
            }
        };
        self.context.rpc.after(WRITE_LIMIT, Box::new(on_timeout));
    }

    /// Answers the clients with an error, because this node's log has rejected the write before it was sent.
    pub(crate) fn reject(&self, cause: &Error) {
        let clients = mem::take(&mut self.lock().clients);
        clients.into_iter().for_each(|client| client.fail(&self.context, cause));
    }

    /// Applies the write, because its record in this node's log is durable.
    pub(crate) fn on_durable(&self, outcome: Result<Lsn, Error>) {
        self.on_applied(outcome.and_then(|lsn| self.context.apply(lsn, &self.mutations)));
    }

    /// Handles the outcome on this node.
    pub(crate) fn on_applied(&self, applied: Result<(), Error>) {
        if applied.is_ok() {
            let mut state = self.lock();
            state.is_applied = true;
            let lacking = mem::take(&mut state.lacking);
            drop(state);
            lacking.into_iter().for_each(|owner| self.add_hint(owner));
        }
        self.on_answer(self.local, applied);
    }

    fn on_answer(&self, owner: NodeId, answer: Result<(), Error>) {
        let mut outcomes: Vec<WriteOutcome> = Vec::new();
        let mut state = self.lock();
        if let Err(cause) = &answer {
            state.failed.push((owner, cause.kind));
        }
        let ended = state.clients.extract_if(.., |client| {
            let outcome = client.on_answer(owner, &answer);
            outcomes.extend(outcome);
            outcome.is_some()
        });
        let ended: Vec<ClientWrite> = ended.collect();
        state.is_dropped |= matches!(&answer, Err(cause) if cause.kind == ErrorKind::NotFound);
        let dropped = if state.is_dropped { self.only_table() } else { None };
        let lacks_write = answer.is_err() && owner != self.local;
        let needs_hint = lacks_write && state.is_applied;
        if lacks_write && !needs_hint {
            state.lacking.push(owner);
        }
        let has_failed = outcomes.iter().any(|outcome| *outcome != WriteOutcome::Done);
        let failed = if has_failed { state.failed.clone() } else { Vec::new() };
        drop(state);
        if needs_hint {
            self.add_hint(owner);
        }
        for (client, outcome) in ended.into_iter().zip(outcomes) {
            match dropped {
                Some(table) if outcome != WriteOutcome::Done => client.end_after_drop(&self.context, table),
                _ => client.end(&self.context, outcome, answer.as_ref().err(), &failed),
            }
        }
    }

    /// Returns the table that the write changes. Returns `None` if there are several.
    fn only_table(&self) -> Option<TableId> {
        let (first, others) = self.mutations[..self.changes].split_first()?;
        others.iter().all(|mutation| mutation.table == first.table).then_some(first.table)
    }

    fn add_hint(&self, owner: NodeId) {
        add_hints(&self.context, owner, &self.mutations[..self.changes]);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// Receives the answers of the other owners. The tag of an answer is the owner's id.
impl CompletionQueue<Bytes> for ReplicatedWrite {
    fn complete(&self, owner: u64, answer: Result<Bytes, Error>) {
        self.on_answer(NodeId(owner), answer.map(drop));
    }
}

/// Sends a mutation that this node has applied to all other owners of the partition. Answers the clients as soon as
/// enough owners have it. The owners that must confirm it were chosen with the version `ring_version` of the ring, or
/// with later ones.
pub(crate) fn replicate(
    context: &Arc<TablesContext>,
    local: NodeId,
    mutation: Mutation,
    ring_version: u64,
    clients: Vec<ClientWrite>,
) {
    let for_others = replica_request(context, &mutation, ring_version);
    let write = ReplicatedWrite::new(context, local, vec![mutation], Vec::new(), clients);
    write.on_applied(Ok(()));
    if let Some((owners, request)) = for_others {
        write.send(&owners, &request);
    }
}

/// Returns the owners of a partition, and the request with which they store a mutation. Returns `None` if only this
/// node stores the table, or if the table was dropped.
fn replica_request(
    context: &TablesContext,
    mutation: &Mutation,
    ring_version: u64,
) -> Option<(Vec<NodeId>, Bytes)> {
    let owners_of = |info: &TableInfo| {
        if info.is_only_here {
            return None;
        }
        let range = range_of(info, &mutation.key);
        let mut owners = range.owners.clone();
        // Old owners may have to confirm what was planned before the last stage of a change.
        if ring_version < info.ring.version {
            owners.extend(range.old_owners().iter().filter(|node| !range.owners.contains(node)));
        }
        Some(owners)
    };
    let owners = context.with_info(mutation.table, owners_of).ok()??;
    let schema = planned_schema(context, vec![(mutation.table, ring_version)], context.hybrid_now());
    Some((owners, StoreRequest::new(&schema, slice::from_ref(mutation)).bytes))
}
