//! Simulates the clients that use rows. Each waits for one answer at a time, and gives up if the answer takes too long.
//!
//! The requests go directly to the node, without a network in between. So an operation lasts from the event in which
//! the node gets the request to the event in which the node answers it. An answer that arrives after the client has
//! given up still tells the checkers what has happened.

use core_types::{Error, ErrorKind};

use super::{
    cell_checker::WriteResult,
    partition::{CellId, Partition, cells_of, clustering_of},
    requests::{NextRequest, Purpose, RequestTime, RowAnswer},
};
use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    history::OpId,
    run::{Event, Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// Maximum time until the next request of a client whose node does not run or has rejected a request, in microseconds.
const RETRY_US: u64 = 50_000;

/// A request that a node has not answered yet.
#[derive(Clone, Copy)]
pub(super) struct SentRequest {
    pub(super) client: usize,
    pub(super) host: usize,
    /// Process that got the request.
    pub(super) life: u64,
    pub(super) purpose: Purpose,
    /// Number of owners that must answer.
    owners: usize,
    /// Time of the request in seconds since 1970.
    seconds: u32,
    /// Records whether any disk was damaged when the request was sent. Its node may be replaced before the answer arrives.
    had_damage: bool,
}

/// Kinds of requests that a node answers. Each node must answer all of them after a quorum was repaired.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum ServedKind {
    Write,
    Read,
    Paxos,
}

impl<N: SimulatedNode> Simulation<N> {
    /// Returns the true time in seconds since 1970.
    pub(super) fn true_seconds(&self) -> u32 {
        (self.true_micros() / 1_000_000) as u32
    }

    /// Lets a client send its next request.
    pub(crate) fn ask_for_rows(&mut self, client: usize) {
        if !matches!(self.phase, Phase::Storm | Phase::Quorum { .. }) || self.rows.awaited[client].is_some() {
            return;
        }
        let hosts = self.hosts_for_rows();
        let host = hosts[self.entropy.below(hosts.len() as u64) as usize];
        if self.is_paused(host) || self.hosts[host].node.is_none() {
            return self.within(RETRY_US, Event::AskForRows { client });
        }
        self.touch(host);
        // A client has the clock of its node, unless that may be years off.
        let clock = &self.hosts[host].clock;
        let timestamp =
            if self.plan.has_far_jumps() { self.true_micros() } else { clock.wall_micros() } as i64;
        let now = RequestTime { moment: self.moment, timestamp, seconds: self.true_seconds() };
        let next = self.rows.next_request(client, &self.entropy, now);
        let NextRequest { op, purpose, owners, request } = next;
        let (id, life) = (self.hosts[host].id, self.hosts[host].life);
        self.trace.note(self.now_us, "ask rows", &[op, host as u64], || {
            format!("client {client} of rows asks node {id}, request {op}: {}", request.describe())
        });
        let sent = SentRequest {
            client,
            host,
            life,
            purpose,
            owners,
            seconds: now.seconds,
            had_damage: self.has_damaged_disk(),
        };
        self.rows.sent.insert(op, sent);
        self.rows.awaited[client] = Some(op);
        if let Some(store) = self.hosts[host].node.as_ref().and_then(|node| node.row_store()) {
            request.send(store, op, &self.rows.answers);
        }
        self.schedule_event_loop(host);
        self.after(self.plan.patience_us, Event::GiveUpRows { client, op });
    }

    /// Returns the hosts that a client may ask. After a quorum was repaired, these are the hosts of the core that have
    /// not served clients yet.
    fn hosts_for_rows(&self) -> Vec<usize> {
        if self.phase != Phase::Storm {
            let idle = self.core.iter().copied().filter(|host| !self.serves_rows(*host));
            let idle: Vec<usize> = idle.collect();
            if !idle.is_empty() {
                return idle;
            }
        }
        // A node that replaces another one has no tables, unless rows move. Then it joins the cluster.
        let has_tables = |host: &usize| self.plan.moves_rows() || self.hosts[*host].id <= self.plan.nodes;
        self.live().into_iter().filter(has_tables).collect()
    }

    /// Lets a client stop waiting for the answer to `op`. It sends its next request within `limit_us` microseconds.
    pub(crate) fn stop_waiting_for_rows(&mut self, client: usize, op: OpId, limit_us: u64) {
        if self.rows.awaited[client] == Some(op) {
            self.rows.awaited[client] = None;
            self.within(limit_us, Event::AskForRows { client });
        }
    }

    /// Takes the answers that nodes have given, and passes them to the checkers.
    pub(crate) fn take_row_answers(&mut self) {
        if self.rows.clients() == 0 {
            return;
        }
        for (op, answer) in self.rows.answers.take() {
            let Some(sent) = self.rows.sent.remove(&op) else { continue };
            let id = self.hosts[sent.host].id;
            self.trace.note(self.now_us, "rows", &[op, answer.is_ok().into()], || match &answer {
                Ok(RowAnswer::Written) => format!("node {id} has executed request {op}"),
                Ok(RowAnswer::Found(page)) => format!("node {id} answers request {op}: {page:?}"),
                Ok(RowAnswer::WrittenIf(outcome)) => format!("node {id} answers request {op}: {outcome:?}"),
                Err(error) => format!("request {op} to node {id} fails: {error}"),
            });
            let pause_us = if answer.is_ok() { self.plan.think_us } else { RETRY_US };
            let checked = match answer {
                Ok(answer) => self.check_row_answer(op, sent, answer),
                Err(error) => self.check_row_error(op, sent, &error),
            };
            if let Err(violation) = checked {
                self.violated(violation);
            }
            self.stop_waiting_for_rows(sent.client, op, pause_us);
        }
    }

    fn check_row_answer(&mut self, op: OpId, sent: SentRequest, answer: RowAnswer) -> Result<(), String> {
        if sent.purpose.read_partition().is_some_and(|partition| self.may_be_outdated(partition, sent)) {
            return Ok(());
        }
        let is_majority = sent.owners * 2 > self.rows.owners;
        if is_majority {
            self.rows.served.insert((sent.host, served_kind(sent.purpose)));
        }
        let stored = WriteResult::Stored(sent.owners);
        match (sent.purpose, answer) {
            (Purpose::WriteCells, RowAnswer::Written) => {
                self.probes.sometimes(CoveragePoint::RowsWritten, true);
                self.rows.cells.end_write(op, stored)
            }
            (Purpose::ReadCells(partition), RowAnswer::Found(page)) => {
                self.probes.sometimes(CoveragePoint::RowsRead, true);
                let found = cells_of(partition, &page.partitions)?;
                let end = page.resume_from.and_then(|end| end.clustering);
                let covers = |id: CellId| end.as_ref().is_none_or(|end| clustering_of(id.row) <= *end);
                self.rows.cells.end_read(op, &found, covers, sent.seconds)
            }
            (Purpose::WriteRegister(_), RowAnswer::WrittenIf(outcome)) => {
                let is_applied = outcome.applied;
                self.probes.sometimes(CoveragePoint::ConditionMet, is_applied);
                self.probes.sometimes(CoveragePoint::ConditionNotMet, !is_applied);
                self.rows.registers.on_write(op, is_applied, &outcome.page.partitions, self.moment)
            }
            (Purpose::ReadRegister(_), RowAnswer::Found(page)) => {
                self.rows.registers.on_read(op, &page.partitions, self.moment)
            }
            (Purpose::AddToCounters, RowAnswer::Written) => {
                self.probes.sometimes(CoveragePoint::CounterAdded, true);
                // A node that gets a partition again takes its subtotal from most of the other owners.
                let is_certain = is_majority || !self.rows.moves_rows;
                self.rows.counters.end_write(op, if is_certain { stored } else { WriteResult::Unknown });
                Ok(())
            }
            (Purpose::ReadCounters, RowAnswer::Found(page)) => {
                self.rows.counters.end_read(op, &page.partitions)
            }
            (purpose, _) => Err(format!("request {op} ({purpose:?}) got an answer of another kind")),
        }
    }

    /// Returns true if an answer says nothing about the present rows of a partition. This is so if the partition has
    /// lost its data, or if a node has read only its own disk, which was restored to an older state.
    fn may_be_outdated(&self, partition: Partition, sent: SentRequest) -> bool {
        let is_set_back = self.hosts[sent.host].health == DiskHealth::SetBack;
        (is_set_back && sent.owners == 1) || self.is_lost(partition)
    }

    fn has_damaged_disk(&self) -> bool {
        self.hosts.iter().any(|host| host.health == DiskHealth::BitRot)
    }

    fn check_row_error(&mut self, op: OpId, sent: SentRequest, error: &Error) -> Result<(), String> {
        let is_rejected = match error.kind {
            ErrorKind::Busy
            | ErrorKind::Unavailable { .. }
            | ErrorKind::Moved
            | ErrorKind::Undecided { .. } => true,
            // A node that has just started may not know the tables yet.
            ErrorKind::NotFound => true,
            _ => false,
        };
        let is_explained = match error.kind {
            ErrorKind::Uncertain { .. } | ErrorKind::BatchNotLogged { .. } => true,
            ErrorKind::Corrupt => sent.had_damage || self.has_damaged_disk(),
            _ => is_rejected,
        };
        if !is_explained {
            return Err(format!("request {op} failed with an error that no fault explains: {error}"));
        }
        self.probes.sometimes(CoveragePoint::RowsRejected, is_rejected);
        self.probes.sometimes(CoveragePoint::RowsUncertain, !is_rejected);
        if !is_rejected {
            return Ok(());
        }
        match sent.purpose {
            Purpose::WriteCells => self.rows.cells.end_write(op, WriteResult::Rejected)?,
            Purpose::AddToCounters => self.rows.counters.end_write(op, WriteResult::Rejected),
            Purpose::WriteRegister(_) | Purpose::ReadRegister(_) => {
                self.rows.registers.on_rejected(op, self.moment);
            }
            Purpose::ReadCells(_) | Purpose::ReadCounters => {}
        }
        Ok(())
    }

    /// Called when a quorum was repaired. From now on, clients use the partitions of which the core has enough owners,
    /// and each host of the core must serve them.
    pub(crate) fn begin_serving_rows(&mut self) {
        let all = Partition::ALL.into_iter();
        let available: Vec<Partition> =
            all.filter(|partition| self.is_available_in_core(*partition)).collect();
        self.rows.use_only(&available);
        self.rows.served.clear();
        self.rows.is_core_alone = self.plan.takes_nodes_away;
    }

    /// Returns true if `host` has served clients of rows in every way since a quorum was repaired. Nothing is demanded
    /// if the core has too few owners of the partitions.
    pub(crate) fn serves_rows(&self, host: usize) -> bool {
        let available = Partition::ALL.into_iter().filter(|partition| self.is_available_in_core(*partition));
        let mut needed = available.flat_map(|partition| match partition {
            Partition::Cells(_) => vec![ServedKind::Write, ServedKind::Read],
            Partition::Register(_) => vec![ServedKind::Paxos],
            Partition::Counters => Vec::new(),
        });
        needed.all(|served_kind| self.rows.served.contains(&(host, served_kind)))
    }

    fn is_available_in_core(&self, partition: Partition) -> bool {
        self.rows.owner_groups(partition).into_iter().all(|owners| {
            let is_owner = |host: &&usize| owners.iter().any(|id| id.0 == self.hosts[**host].id);
            self.core.iter().filter(is_owner).count() * 2 > owners.len()
        })
    }
}

fn served_kind(purpose: Purpose) -> ServedKind {
    match purpose {
        Purpose::WriteCells | Purpose::AddToCounters => ServedKind::Write,
        Purpose::ReadCells(_) | Purpose::ReadCounters => ServedKind::Read,
        Purpose::WriteRegister(_) | Purpose::ReadRegister(_) => ServedKind::Paxos,
    }
}
