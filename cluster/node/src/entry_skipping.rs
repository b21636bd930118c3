//! Skips the entry before which a Raft group is halted, on all nodes or on none (ADR 46).
//!
//! ```text
//! 1. check   no replica is past the entry, and at least one is halted before it
//! 2. halt    each node records the skip, and halts its replica
//! 3. halt    again: a replica may have got a state with the entry from one that was not halted yet
//! 4. clear   each replica removes the data of the entry, and continues
//! ```
//! Every node must finish a step before the next one begins. So no replica applies the entry after another one has
//! skipped it. The operator can repeat an interrupted skip.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use api::{Completion, on_completion};
use catalog::record;
use core_types::{Error, GroupId, NodeId};
use multi_raft::replica::{EntryId, SkipStep};
use rpc::{Responder, Service, ServiceId};
use serde::{Deserialize, Serialize};
use transport::IncomingMessage;

use crate::{
    collector::collect,
    context::NodeContext,
    event_loop::Event,
    record_calls::{decode_answer, encode_answer},
};

const STEPS: [SkipStep; 4] = [SkipStep::Check, SkipStep::Halt, SkipStep::Halt, SkipStep::Clear];
/// Time within which all nodes must finish a step.
const STEP_LIMIT: Duration = Duration::from_secs(5);

/// Asks a node to execute a step. Nodes exchange it as a [record].
#[derive(Clone, Copy, Serialize, Deserialize)]
struct StepRequest {
    step: SkipStep,
    entry: EntryId,
}

/// Holds the entry that had halted the replica of a node before a step, or the reason why the step has failed.
type StepResult = Result<Option<EntryId>, Error>;

/// Coordinates the skips of this node's operator, and executes the steps of all coordinators.
#[derive(Clone)]
pub(crate) struct EntrySkipper(pub(crate) Arc<NodeContext>);

impl Service for EntrySkipper {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        match record::decode(&request, "step of a skip") {
            Ok(request) => self.execute(request, encode_answer(responder)),
            Err(cause) => responder.respond(Err(cause.into())),
        }
    }
}

impl EntrySkipper {
    /// Skips the entry at `index` in the log of `group`. The catalog of this node must be current.
    pub(crate) fn skip(self, group: GroupId, index: u64, completion: Completion<()>) {
        // The first step ignores the term, and finds the real one.
        self.run(&STEPS, EntryId { group, index, term: 0 }, completion);
    }

    /// Lets all nodes execute `steps`, one step after the other.
    fn run(self, steps: &'static [SkipStep], entry: EntryId, completion: Completion<()>) {
        let Some((&step, later)) = steps.split_first() else { return completion.complete(Ok(())) };
        let cluster = self.0.published.cluster();
        let nodes: BTreeSet<_> =
            cluster.remaining_nodes().map(|node| node.id).chain([cluster.local]).collect();
        let ask = |node, answer: Completion<StepResult>| {
            self.call(node, StepRequest { step, entry }, on_completion(|result| answer.complete(Ok(result))));
        };
        let own = self.clone();
        collect(&self.0.rpc, STEP_LIMIT, nodes.clone(), ask, move |results| {
            match (halting_entry(&nodes, &results), step) {
                (Ok(Some(halting)), SkipStep::Check) => own.run(later, halting, completion),
                (Ok(None), SkipStep::Check) => completion.complete(Err(Error::invalid(format!(
                    "no replica of Raft group {} is halted before its entry {}; see `holdfast status`",
                    entry.group.0, entry.index
                )))),
                (Ok(_), _) => own.run(later, entry, completion),
                (Err(cause), SkipStep::Check) => completion.complete(Err(cause)),
                (Err(cause), _) => completion.complete(Err(Error::uncertain(format!(
                    "{}; the skip is unfinished, so repeat the command if the group stays halted",
                    cause.message
                )))),
            }
        });
    }

    fn call(&self, node: NodeId, request: StepRequest, completion: Completion<Option<EntryId>>) {
        if node == self.0.published.local {
            return self.execute(request, completion);
        }
        let request = record::encode(&request).into();
        self.0.rpc.call(
            node,
            ServiceId::SkipEntry,
            request,
            STEP_LIMIT,
            decode_answer("result of a step", completion),
        );
    }

    fn execute(&self, StepRequest { step, entry }: StepRequest, completion: Completion<Option<EntryId>>) {
        let context = self.0.clone();
        let group = entry.group;
        let entry = EntryId { group: context.replica_id(group), ..entry };
        let completion = on_completion(move |halting: StepResult| {
            completion.complete(halting.map(|halting| halting.map(|entry| EntryId { group, ..entry })));
        });
        self.0.read_pool.submit(Box::new(move |ready| {
            let record =
                |()| if step == SkipStep::Halt { context.failed_entries.record_skip(entry) } else { Ok(()) };
            match ready.and_then(record) {
                Ok(()) => context.post(Event::Skip { step, entry, completion }),
                Err(cause) => completion.complete(Err(cause)),
            }
        }));
    }
}

/// Returns the entry that has halted any of the replicas. Fails unless all `nodes` have finished the step.
fn halting_entry(nodes: &BTreeSet<NodeId>, results: &BTreeMap<NodeId, StepResult>) -> StepResult {
    let mut halting = None;
    for node in nodes {
        let result = results.get(node).cloned().unwrap_or_else(|| Err(Error::busy("it has not answered")));
        let explain = |cause: Error| {
            Error::new(
                cause.kind,
                format!("all nodes must skip the entry, but node {node} cannot: {}", cause.message),
            )
        };
        halting = halting.or(result.map_err(explain)?);
    }
    Ok(halting)
}
