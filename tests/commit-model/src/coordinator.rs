//! Runs one transaction: its reads, perhaps a refresh, and its attempts to commit.

use std::rc::Rc;

use crate::{
    cluster::Cluster,
    omission::Omission,
    range_state::{Footprint, Verdict},
    reader::{ReadStep, Reader},
    step::{RequestId, RequestKind, Source},
    workload::{Attempt, Key, Program, Timestamp, TransactionId, Value},
};

const MAX_ATTEMPTS: usize = 2;

/// The answer that the client gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Committed(Timestamp),
    /// The transaction has only read, or has failed.
    Unchanged,
    /// The coordinator has died, or has asked too late.
    Unknown,
}

enum Stage {
    New,
    /// It reads these keys, the last one first.
    Reading(Reader, Vec<Key>),
    /// It has read everything, and now refreshes or begins an attempt.
    Ready,
    Preparing,
    Deciding,
    Ended(Ending),
}

pub(crate) struct Coordinator {
    /// The current attempt. Its `checked_at` is the snapshot.
    pub(crate) footprint: Footprint,
    stage: Stage,
    needs_refresh: bool,
    /// The values that the client has seen, each with the timestamp of its snapshot.
    pub(crate) reads: Vec<(Key, Timestamp, Value)>,
}

impl Coordinator {
    pub(crate) fn new(transaction: TransactionId, program: Program) -> Coordinator {
        let (attempt, needs_refresh) = (Attempt { transaction, number: 0 }, program.refreshes);
        let footprint = Footprint { attempt, program: Rc::new(program), checked_at: 0 };
        Coordinator { footprint, stage: Stage::New, needs_refresh, reads: Vec::new() }
    }

    pub(crate) fn id(&self) -> TransactionId {
        self.footprint.attempt.transaction
    }

    pub(crate) fn is_new(&self) -> bool {
        matches!(self.stage, Stage::New)
    }

    pub(crate) fn has_met_prepared_write(&self) -> bool {
        matches!(&self.stage, Stage::Reading(reader, _) if reader.met.is_some())
    }

    pub(crate) fn ending(&self) -> Option<Ending> {
        if let Stage::Ended(ending) = self.stage { Some(ending) } else { None }
    }

    /// Takes the next step. Returns `None` if the coordinator must wait, or has ended.
    pub(crate) fn step(&mut self, source: Source, cluster: &mut Cluster) -> Option<()> {
        let (id, program, rules) = (self.id(), self.footprint.program.clone(), cluster.rules);
        match &self.stage {
            Stage::New => {
                let timestamp = cluster.snapshot(source)?;
                cluster.story.tell(format_args!("{id} begins at {timestamp}: it {program}"));
                self.footprint.checked_at = timestamp;
                self.begin_reads(
                    Reader::new(id, timestamp, rules.have(Omission::AskDecider)),
                    program.keys().collect(),
                );
            }
            Stage::Reading(..) => self.read(source, cluster)?,
            Stage::Ready if self.needs_refresh => {
                let timestamp = cluster.snapshot(source)?;
                cluster.story.tell(format_args!("{id} begins to move its snapshot to {timestamp}"));
                let keys = program
                    .keys()
                    .filter(|key| rules.have(Omission::ValidateWrites) || !program.writes.contains(key));
                self.needs_refresh = false;
                self.begin_reads(
                    Reader::new(id, timestamp, rules.have(Omission::ValidatePrepared)),
                    keys.collect(),
                );
            }
            Stage::Ready if !program.has_changes() => self.end(Ending::Unchanged, "ends", cluster),
            Stage::Ready if program.participants().count() == 0 => self.ask_to_decide(cluster),
            Stage::Ready => {
                for range in program.participants() {
                    cluster.send(RequestKind::Prepare, range, &self.footprint, 0);
                    cluster.story.tell(format_args!("{} asks {range} to prepare", self.footprint.attempt));
                }
                self.stage = Stage::Preparing;
            }
            Stage::Preparing => self.await_prepares(source, cluster)?,
            Stage::Deciding => self.await_decision(source, cluster)?,
            Stage::Ended(_) => return None,
        }
        Some(())
    }

    fn begin_reads(&mut self, reader: Reader, keys: Vec<Key>) {
        if keys.is_empty() {
            (self.footprint.checked_at, self.stage) = (reader.timestamp, Stage::Ready);
        } else {
            self.stage = Stage::Reading(reader, keys);
        }
    }

    fn read(&mut self, source: Source, cluster: &mut Cluster) -> Option<()> {
        let Stage::Reading(reader, keys) = &mut self.stage else { return None };
        let (key, timestamp) = (*keys.last()?, reader.timestamp);
        match reader.step(key, source, cluster)? {
            ReadStep::Pending => {}
            ReadStep::TooOld => self.end(Ending::Unchanged, "fails: its snapshot is too old", cluster),
            ReadStep::Found(value) if self.reads.iter().any(|read| read.0 == key && read.2 != value) => {
                self.end(Ending::Unchanged, "fails: a key has changed", cluster);
            }
            ReadStep::Found(value) => {
                self.reads.push((key, timestamp, value));
                keys.pop();
                if keys.is_empty() {
                    (self.footprint.checked_at, self.stage) = (timestamp, Stage::Ready);
                }
            }
        }
        Some(())
    }

    fn await_prepares(&mut self, source: Source, cluster: &mut Cluster) -> Option<()> {
        let Footprint { attempt, program, .. } = &self.footprint;
        let answer = |range| {
            cluster.answer(RequestId { kind: RequestKind::Prepare, attempt: *attempt, range }, source)
        };
        let answers = Vec::from_iter(program.participants().map(answer));
        if answers.iter().flatten().any(|verdict| *verdict != Verdict::Done) {
            self.withdraw(cluster);
        } else if answers.contains(&None) {
            return None;
        } else {
            self.ask_to_decide(cluster);
        }
        Some(())
    }

    fn ask_to_decide(&mut self, cluster: &mut Cluster) {
        let decider = self.footprint.program.decider;
        cluster.send(RequestKind::Decide, decider, &self.footprint, 0);
        cluster.story.tell(format_args!("{} asks {decider} to decide", self.footprint.attempt));
        self.stage = Stage::Deciding;
    }

    fn await_decision(&mut self, source: Source, cluster: &mut Cluster) -> Option<()> {
        let (attempt, range) = (self.footprint.attempt, self.footprint.program.decider);
        let answer = |kind| cluster.answer(RequestId { kind, attempt, range }, source);
        let (decided, asked) = (answer(RequestKind::Decide), answer(RequestKind::Outcome));
        match if source == Source::Oldest { decided.or(asked) } else { asked.or(decided) }? {
            Verdict::Committed(timestamp) => {
                for range in self.footprint.program.participants() {
                    cluster.send(RequestKind::Finish, range, &self.footprint, timestamp);
                }
                self.end(Ending::Committed(timestamp), "tells its client that it has committed", cluster);
            }
            Verdict::TooOld if cluster.rules.have(Omission::UnknownWhenForgotten) => {
                self.end(Ending::Unknown, "tells its client that the outcome is unknown", cluster);
            }
            _ => self.withdraw(cluster),
        }
        Some(())
    }

    /// Gives up the current attempt, which cannot commit.
    fn withdraw(&mut self, cluster: &mut Cluster) {
        for range in self.footprint.program.participants() {
            cluster.send(RequestKind::Withdraw, range, &self.footprint, 0);
        }
        if self.footprint.attempt.number + 1 == MAX_ATTEMPTS {
            return self.end(
                Ending::Unchanged,
                "withdraws, and tells its client that it has failed",
                cluster,
            );
        }
        cluster.story.tell(format_args!("{} withdraws, and will try again", self.footprint.attempt));
        self.footprint.attempt.number += 1;
        (self.stage, self.needs_refresh) = (Stage::Ready, self.footprint.program.refreshes);
    }

    pub(crate) fn time_out(&mut self, cluster: &mut Cluster) -> Option<()> {
        match self.stage {
            Stage::Deciding if cluster.rules.have(Omission::ConfirmAbort) => {
                let decider = self.footprint.program.decider;
                cluster.send(RequestKind::Outcome, decider, &self.footprint, 0)?;
                cluster.story.tell(format_args!(
                    "{} has no answer, and asks {decider} for its outcome",
                    self.footprint.attempt
                ));
            }
            Stage::Preparing | Stage::Deciding => self.withdraw(cluster),
            _ => return None,
        }
        Some(())
    }

    pub(crate) fn die(&mut self, cluster: &mut Cluster) -> Option<()> {
        let is_running = !self.is_new() && self.ending().is_none();
        is_running.then(|| self.end(Ending::Unknown, "loses its coordinator, who dies", cluster))
    }

    fn end(&mut self, ending: Ending, how: &str, cluster: &mut Cluster) {
        cluster.story.tell(format_args!("{} {how}", self.id()));
        self.stage = Stage::Ended(ending);
    }
}
