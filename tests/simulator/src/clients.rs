//! Simulates the clients. Each client performs one operation at a time, records the outcome, and gives up if the answer
//! takes too long.

use std::sync::Arc;

use api::{Completion, CompletionQueue};
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use runtime::sync::Mutex;

use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    history::{Op, OpId, OpKind, OpOutcome},
    register::{SharedRegisters, decode_answer, entry_of},
    run::{Event, Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// Maximum time that a request or an answer takes between a client and a node, in microseconds.
const TRAVEL_US: u64 = 1_000;
/// Minimum time that a client waits after a rejected request, in microseconds.
const REJECTED_PAUSE_US: u64 = 50_000;

/// A simulated client, which performs one operation at a time.
#[derive(Debug, Default)]
pub(crate) struct Client {
    /// Index of the host that receives the client's next request.
    host: usize,
    /// The operation whose outcome the client waits for.
    current: Option<OpId>,
    /// Version from the last answer to this client, no matter which register the answer was about. The client's
    /// compare-and-set requests expect this version.
    version: u64,
}

/// Collects the answers of all nodes. Clones share the same list.
#[derive(Clone, Debug, Default)]
pub(crate) struct CompletedOps(Arc<Mutex<Vec<Answer>>>);

/// An operation, with the outcome that a node reported.
type Answer = (OpId, Result<OpOutcome, Error>);

impl CompletedOps {
    fn put(&self, op: OpId, answer: Result<OpOutcome, Error>) {
        self.0.lock().push((op, answer));
    }

    fn take(&self) -> Vec<Answer> {
        std::mem::take(&mut self.0.lock())
    }
}

impl CompletionQueue<Bytes> for CompletedOps {
    fn complete(&self, tag: u64, answer: Result<Bytes, Error>) {
        self.put(tag, answer.and_then(|bytes| Ok(OpOutcome::Answered(decode_answer(&bytes)?))));
    }
}

/// Performs a linearizable read: waits for a read barrier, and reads the register as soon as the barrier completes.
struct BarrierRead {
    answers: CompletedOps,
    shared_registers: SharedRegisters,
    key: u8,
}

impl CompletionQueue<()> for BarrierRead {
    fn complete(&self, tag: u64, answer: Result<(), Error>) {
        self.answers
            .put(tag, answer.map(|()| OpOutcome::Answered(self.shared_registers.lock().read(self.key))));
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Lets a client start its next operation.
    pub(crate) fn ask(&mut self, client: usize) {
        if !matches!(self.phase, Phase::Storm | Phase::Quorum { .. } | Phase::CatchUp { .. })
            || self.clients[client].current.is_some()
        {
            return;
        }
        let id = self.history.len() as OpId + 1;
        let version = self.clients[client].version;
        let op_kind = match self.entropy.below(20) {
            0..9 => OpKind::Write,
            9..13 => OpKind::CompareAndSet { expected: version },
            _ => OpKind::Read,
        };
        let op = Op {
            id,
            client: client as u32,
            key: self.entropy.below(self.plan.registers.into()) as u8,
            op_kind,
            asked: self.moment,
            answered: u64::MAX,
            outcome: OpOutcome::Unknown,
        };
        let host = self.clients[client].host;
        self.trace.note(self.now_us, "ask", &[id, op.key.into(), host as u64], || {
            let what = match op_kind {
                OpKind::Write => format!("to write {id} to register {}", op.key),
                OpKind::CompareAndSet { expected } => {
                    format!("to write {id} to register {} if it is at version {expected}", op.key)
                }
                OpKind::Read => format!("to read register {}", op.key),
            };
            format!("client {client} asks node {} {what}", self.hosts[host].id)
        });
        self.history.push(op);
        self.asked_of.push(host);
        self.clients[client].current = Some(id);
        self.within(TRAVEL_US, Event::Request { host, op: id });
        self.after(self.plan.patience_us, Event::GiveUp { op: id });
    }

    /// Handles a request that arrives at a host.
    pub(crate) fn request(&mut self, host: usize, id: OpId) {
        if let Some(left_us) = self.pause_left_us(host) {
            self.after(left_us, Event::Request { host, op: id });
            return;
        }
        self.touch(host);
        let op = self.history[id as usize - 1];
        let answers = self.answers.clone();
        let shared_registers = self.hosts[host].shared_registers.clone();
        let Some(node) = &mut self.hosts[host].node else {
            // No node is running on this host.
            self.within(TRAVEL_US, Event::Answer { op: id, outcome: OpOutcome::Rejected });
            return;
        };
        match op.op_kind {
            OpKind::Write | OpKind::CompareAndSet { .. } => {
                node.propose(entry_of(&op), Completion::new(Arc::new(answers), id))
            }
            OpKind::Read => node.barrier(Completion::new(
                Arc::new(BarrierRead { answers, shared_registers, key: op.key }),
                id,
            )),
        }
        self.schedule_event_loop(host);
    }

    /// Takes the answers that nodes have given, and sends them to the clients.
    pub(crate) fn take_answers(&mut self) {
        for (op, answer) in self.answers.take() {
            let host = self.asked_of[op as usize - 1];
            let is_busy = answer.as_ref().is_err_and(|error| error.kind == ErrorKind::Busy);
            self.probes.sometimes(CoveragePoint::DiskFull, is_busy && self.hosts[host].is_full);
            let outcome = answer.unwrap_or_else(|error| match error.kind {
                ErrorKind::Busy | ErrorKind::Unavailable { .. } | ErrorKind::Moved | ErrorKind::Conflict => {
                    OpOutcome::Rejected
                }
                ErrorKind::Uncertain { .. } => OpOutcome::Unknown,
                ErrorKind::Corrupt if self.hosts[host].health == DiskHealth::BitRot => OpOutcome::Unknown,
                _ => {
                    self.violated(format!(
                        "operation {op} failed with an error that no fault explains: {error}"
                    ));
                    OpOutcome::Unknown
                }
            });
            self.within(TRAVEL_US, Event::Answer { op, outcome });
        }
    }

    /// Ends an operation: its client learns the outcome, or gives up waiting. Does nothing if the operation has already
    /// ended.
    pub(crate) fn answered(&mut self, op: OpId, outcome: OpOutcome) {
        let asked = &mut self.history[op as usize - 1];
        let client = asked.client as usize;
        if self.clients[client].current != Some(op) {
            return;
        }
        (asked.answered, asked.outcome) = (self.moment, outcome);
        let asked = *asked;
        self.clients[client].current = None;
        let host = self.asked_of[op as usize - 1];
        let numbers = match outcome {
            OpOutcome::Answered(answer) => [op, 0, answer.index, answer.version],
            OpOutcome::Rejected => [op, 1, 0, 0],
            OpOutcome::Unknown => [op, 2, 0, 0],
        };
        self.trace.note(self.now_us, "answer", &numbers, || match outcome {
            OpOutcome::Answered(answer) => format!(
                "client {client} gets an answer from node {}: operation {op} {} version {}, value {} (entry {})",
                self.hosts[host].id,
                if answer.wrote { "wrote" } else { "found" },
                answer.version,
                answer.value,
                answer.index
            ),
            OpOutcome::Rejected => {
                format!("operation {op} of client {client} was rejected by node {}", self.hosts[host].id)
            }
            OpOutcome::Unknown => format!("client {client} does not learn the outcome of operation {op}"),
        });
        match outcome {
            OpOutcome::Answered(answer) => {
                self.clients[client].version = answer.version;
                self.probes.sometimes(CoveragePoint::WriteAnswered, answer.wrote);
                self.probes.sometimes(CoveragePoint::ReadAnswered, asked.op_kind == OpKind::Read);
                self.probes
                    .sometimes(CoveragePoint::SwapLost, !answer.wrote && asked.op_kind != OpKind::Read);
            }
            OpOutcome::Rejected | OpOutcome::Unknown => {
                self.probes.sometimes(CoveragePoint::Refused, outcome == OpOutcome::Rejected);
                self.probes.sometimes(CoveragePoint::OutcomeUnknown, outcome == OpOutcome::Unknown);
            }
        }
        if !matches!(outcome, OpOutcome::Answered(_)) || self.entropy.below(8) == 0 {
            let live = self.live();
            if !live.is_empty() {
                self.clients[client].host = live[self.entropy.below(live.len() as u64) as usize];
            }
        }
        // After a rejection, the client waits before its next operation.
        let pause_us = if outcome == OpOutcome::Rejected { REJECTED_PAUSE_US } else { 0 };
        let think_us = 1 + self.entropy.below(self.plan.think_us);
        self.after(pause_us + think_us, Event::Ask { client });
    }
}
