//! Simulates Paxos: acceptors with disks, proposers with clocks, crashes at random times, and a network that loses,
//! repeats and reorders messages.
//!
//! Clients increment a register by compare-and-set. Some increment it only if it is odd, and some only read it. The
//! register is linearizable under three conditions: there is one sequence of increments, every answer fits this
//! sequence, and no answer contradicts an answer that was given before its request began. For a counter, comparing
//! numbers is enough to check this ([`Sim::check`]). No search over possible orders is necessary.
//!
//! In some runs, the owners change: in the epochs 1 and 2, majorities of the old and of the new owners are required, and
//! later one of the new owners. Nodes and proposers learn of a new epoch late, and nodes may forget it in a crash.

#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, ops::Range};

use bytes::Bytes;
use core_types::{Encoder, Hlc, NodeId};

use super::*;
use crate::{
    replicas::{ReplicaMask, Replicas, majority},
    requirement::Requirement,
};

/// Bug that a test injects to check that the simulator finds it.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Bug {
    None,
    /// Replies are sent before their record is on disk.
    ReplyBeforeSync,
    /// A promise does not contain the accepted decree.
    HideAccepted,
    /// An acceptor forgets its promise before it handles an accept request.
    IgnorePromise,
    /// A proposer forgets that it sent a decree, and decides again.
    ForgetOwnDecree,
    /// A promise does not contain the newest commit.
    HideCommitted,
    /// An acceptor accepts requests of all epochs.
    AcceptAnyEpoch,
}

/// The replicated register. `operation` wrote `number`, based on the value that `parent` had written.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
struct Register {
    timestamp: i64,
    number: u64,
    operation: u64,
    parent: u64,
}

impl Register {
    fn encode(self) -> Bytes {
        let mut out = Encoder::new();
        out.i64(self.timestamp);
        out.u64(self.number);
        out.u64(self.operation);
        out.u64(self.parent);
        out.into_vec().into()
    }

    fn decode(bytes: &[u8]) -> Register {
        let mut reader = core_types::Decoder::new(bytes);
        Register {
            timestamp: reader.i64("").unwrap(),
            number: reader.u64("").unwrap(),
            operation: reader.u64("").unwrap(),
            parent: reader.u64("").unwrap(),
        }
    }

    fn newest(self, other: Register) -> Register {
        if other.timestamp > self.timestamp { other } else { self }
    }
}

#[derive(Default)]
struct Node {
    acceptor: Acceptor,
    /// Records that are not on disk yet, oldest first.
    unsynced: Vec<(u64, AcceptorRecord)>,
    /// Replies that wait for a sync, each with its client and operation.
    held: Vec<(usize, u64, HeldReply)>,
    disk: Option<Vec<u8>>,
    register: Register,
    epoch: u64,
    /// Epoch that the node still knows after a crash.
    durable_epoch: u64,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Wish {
    Increment,
    IncrementIfOdd,
    Read,
}

struct Client {
    clock: Hlc,
    /// Time by which this client's clock is ahead of the simulated time.
    skew: u64,
    epoch: u64,
    running: Option<Running>,
}

struct Running {
    proposer: Proposer<Register>,
    config: ProposerConfig,
    operation: u64,
    wish: Wish,
    began: u64,
    read_by: ReplicaMask,
    read: Register,
}

#[derive(Clone)]
enum Packet {
    Request { client: usize, operation: u64, node: usize, request: Request },
    Reply { client: usize, operation: u64, node: usize, reply: Reply },
    Read { client: usize, operation: u64, ballot: Ballot, node: usize },
    Wake { client: usize, operation: u64, above: Ballot },
}

/// An operation that has ended, with its outcome.
#[derive(Debug)]
struct Answered {
    operation: u64,
    began: u64,
    ended: u64,
    outcome: Outcome<Register>,
}

/// Epoch after which a change of owners has ended.
const LAST_EPOCH: u64 = 5;

struct Sim {
    seed: u64,
    bug: Bug,
    nodes: Vec<Node>,
    clients: Vec<Client>,
    wire: Vec<Packet>,
    now: u64,
    operations: u64,
    answered: Vec<Answered>,
    /// For each number that any replica applied: the operation that wrote it, the parent operation, and the timestamp.
    chain: BTreeMap<u64, (u64, u64, i64)>,
    without_faults: bool,
    /// Nodes that own the register before and after the change. They are equal if there is no change.
    owners: [Range<usize>; 2],
    /// Newest epoch of the electorate.
    epoch: u64,
    /// True if the old owners keep the register, although the change has begun.
    is_withdrawn: bool,
    /// True if a read has ended that began after most of the old owners rejected the first epoch for good.
    is_settled: bool,
}

impl Sim {
    fn new(seed: u64, owners: [Range<usize>; 2], bug: Bug) -> Sim {
        let mut sim = Sim {
            seed,
            bug,
            nodes: (0..node_count(&owners)).map(|_| Node::default()).collect(),
            clients: Vec::new(),
            wire: Vec::new(),
            now: 1,
            operations: 0,
            answered: Vec::new(),
            chain: BTreeMap::new(),
            without_faults: false,
            owners,
            epoch: 0,
            is_withdrawn: false,
            is_settled: false,
        };
        for _ in 0..3 {
            let skew = sim.random(40);
            sim.clients.push(Client { clock: Hlc(0), skew, epoch: 0, running: None });
        }
        sim
    }

    fn random(&mut self, below: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        ((self.seed >> 33) * below) >> 31
    }

    fn run(&mut self, steps: u64) -> Result<(), String> {
        for _ in 0..steps {
            self.step()?;
        }
        self.heal()?;
        self.check()
    }

    fn step(&mut self) -> Result<(), String> {
        self.now += 1;
        let node = self.random(self.nodes.len() as u64) as usize;
        let client = self.random(self.clients.len() as u64) as usize;
        match self.random(1000) {
            0..650 => self.deliver(),
            650..850 => self.sync(node),
            850..960 => {
                self.start(client, None);
                Ok(())
            }
            960..970 if !self.without_faults => {
                self.crash(node);
                Ok(())
            }
            970..974 if !self.without_faults => {
                self.kill(client);
                Ok(())
            }
            974..980 if !self.without_faults => {
                self.input(client, Input::Timeout);
                Ok(())
            }
            980.. => {
                self.begin_epoch();
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Begins the next epoch of a change of owners, if there is one.
    ///
    /// In epoch 2, most of the old and of the new owners begin to copy the register. From now on, they reject the first
    /// epoch for good. After a read has ended, they copy it, and then the new owners decide alone.
    fn begin_epoch(&mut self) {
        let must_wait = self.epoch == 2 && !self.is_settled && !self.is_withdrawn;
        if self.owners[0] == self.owners[1] || self.epoch == LAST_EPOCH || must_wait {
            return;
        }
        self.epoch += 1;
        if self.epoch == 2 {
            self.is_withdrawn = self.random(4) == 0;
            let absent = self.random(self.nodes.len() as u64) as usize;
            let may_be_absent = self.owners.iter().all(|owners| owners.contains(&absent) && owners.len() > 2);
            for (number, node) in self.nodes.iter_mut().enumerate() {
                if number != absent || !may_be_absent {
                    (node.epoch, node.durable_epoch) = (2, 2);
                }
            }
        }
        if self.epoch == 3 && !self.is_withdrawn {
            let copying = |node: &Node| node.durable_epoch == 2;
            let registers = self.nodes.iter().filter(|node| copying(node)).map(|node| node.register);
            let newest = registers.fold(Register::default(), Register::newest);
            self.nodes.iter_mut().filter(|node| copying(node)).for_each(|node| node.register = newest);
        }
    }

    /// Returns the replicas in an epoch, and which of them must agree.
    fn electorate(&self, epoch: u64) -> (Replicas, Requirement) {
        let [old, new] = &self.owners;
        let sets = match epoch {
            0 => vec![old],
            1 | 2 => vec![old, new],
            _ => vec![if self.is_withdrawn { old } else { new }],
        };
        let nodes = (0..self.nodes.len()).filter(|node| sets.iter().any(|owners| owners.contains(node)));
        let replicas = Replicas::new(nodes.map(|node| (NodeId(node as u64), true))).unwrap();
        let majorities = sets.iter().map(|owners| {
            let members = replicas.matching(|node| owners.contains(&(node.0 as usize)));
            Requirement::of_groups([(members, majority(owners.len()) as u32)]).unwrap()
        });
        (replicas, majorities.reduce(|old, new| old.joint(new).unwrap()).unwrap())
    }

    /// Ends all operations, and then checks that a read without faults sees the last write.
    fn heal(&mut self) -> Result<(), String> {
        for client in 0..self.clients.len() {
            self.kill(client);
        }
        self.without_faults = true;
        self.wire.clear();
        self.clients[0].epoch = self.epoch;
        let before = self.answered.len();
        self.start(0, Some(Wish::Read));
        for _ in 0..20_000 {
            self.now += 1;
            if self.clients[0].running.is_none() {
                break;
            }
            let node = self.random(self.nodes.len() as u64) as usize;
            if self.random(2) == 0 { self.deliver()? } else { self.sync(node)? }
        }
        match self.answered.get(before).map(|answered| &answered.outcome) {
            Some(Outcome::Read { rows }) if rows.number == self.chain.len() as u64 => Ok(()),
            other => Err(format!(
                "the last read returned {other:?}, but {} numbers were written",
                self.chain.len()
            )),
        }
    }

    fn start(&mut self, client: usize, wish: Option<Wish>) {
        if self.clients[client].running.is_some() {
            return;
        }
        let wish = wish.unwrap_or(match self.random(4) {
            0 => Wish::Read,
            1 => Wish::IncrementIfOdd,
            _ => Wish::Increment,
        });
        self.operations += 1;
        if self.clients[client].epoch != self.epoch && self.random(2) == 0 {
            self.clients[client].epoch = self.epoch;
        }
        let epoch = self.clients[client].epoch;
        let (replicas, required) = self.electorate(epoch);
        let commits = 1 + self.random(majority(replicas.len()) as u64) as u32;
        let config = ProposerConfig {
            replicas,
            majority: required,
            epoch,
            kind: if wish == Wish::Read { OperationKind::Read } else { OperationKind::Write },
            commit_required: Some(Requirement::of_all(&replicas, commits)),
            attempts: 12,
            seed: self.seed,
        };
        let ballot = self.ballot(client, Ballot::ZERO);
        let (proposer, effects) = Proposer::begin(config.clone(), ballot).unwrap();
        let (read_by, read) = (ReplicaMask::default(), Register::default());
        let (operation, began) = (self.operations, self.now);
        self.clients[client].running =
            Some(Running { proposer, config, operation, wish, began, read_by, read });
        self.effects(client, effects);
    }

    fn ballot(&mut self, client: usize, floor: Ballot) -> Ballot {
        let now = self.now;
        let owner = &mut self.clients[client];
        let ballot = Ballot::above(floor, owner.clock.next(now + owner.skew), NodeId(client as u64));
        owner.clock = ballot.time;
        ballot
    }

    fn input(&mut self, client: usize, input: Input<Register>) {
        if let Some(running) = &mut self.clients[client].running {
            if self.bug == Bug::ForgetOwnDecree && matches!(input, Input::Wake(_)) {
                running.proposer.sent.clear();
            }
            let effects = running.proposer.step(input);
            self.effects(client, effects);
        }
    }

    fn effects(&mut self, client: usize, effects: Vec<Effect<Register>>) {
        for effect in effects {
            let running = self.clients[client].running.as_mut().unwrap();
            let operation = running.operation;
            match effect {
                Effect::Send { to, request } => {
                    self.wire.push(Packet::Request { client, operation, node: to.0 as usize, request });
                }
                Effect::Read => {
                    (running.read_by, running.read) = (ReplicaMask::default(), Register::default());
                    let replicas = running.config.replicas;
                    let ballot = Ballot { time: self.clients[client].clock, node: NodeId(client as u64) };
                    for node in replicas.members(replicas.all()) {
                        self.wire.push(Packet::Read { client, operation, ballot, node: node.0 as usize });
                    }
                }
                Effect::Decide { timestamp, rows } => {
                    let met = running.wish == Wish::Increment || rows.number % 2 == 1;
                    let next =
                        Register { timestamp, number: rows.number + 1, operation, parent: rows.operation };
                    let verdict = Ok(met.then(|| next.encode()));
                    self.input(client, Input::Decided { rows, verdict });
                }
                Effect::WakeAt { above, .. } => self.wire.push(Packet::Wake { client, operation, above }),
                Effect::Finish(outcome) => {
                    let running = self.clients[client].running.take().unwrap();
                    assert!(running.proposer.is_over());
                    self.is_settled |= running.config.epoch == 2 && matches!(outcome, Outcome::Read { .. });
                    let (began, ended) = (running.began, self.now);
                    self.answered.push(Answered { operation, began, ended, outcome });
                }
            }
        }
    }

    fn deliver(&mut self) -> Result<(), String> {
        if self.wire.is_empty() {
            return Ok(());
        }
        let which = self.random(self.wire.len() as u64) as usize;
        let packet = self.wire.swap_remove(which);
        let fate = if self.without_faults { 99 } else { self.random(100) };
        let wake = matches!(packet, Packet::Wake { .. });
        if fate < 4 && !wake {
            return Ok(());
        }
        if fate < 12 {
            self.wire.push(packet.clone());
        }
        // If a connection breaks, the sender is notified, but can't know whether the message was received.
        if let Packet::Request { client, operation, node, request } = &packet
            && (12..15).contains(&fate)
        {
            let (client, operation, from) = (*client, *operation, NodeId(*node as u64));
            let lost = Input::Lost { from, ballot: request.ballot() };
            if self.is_running(client, operation) {
                self.input(client, lost);
            }
            if fate == 12 {
                return Ok(());
            }
        }
        match packet {
            Packet::Request { client, operation, node, request } => {
                self.handle(client, operation, node, request);
            }
            Packet::Reply { client, operation, node, mut reply } => {
                if let ReplyBody::Promised { accepted, committed } = &mut reply.body {
                    match self.bug {
                        Bug::HideAccepted => *accepted = None,
                        Bug::HideCommitted => *committed = None,
                        _ => {}
                    }
                }
                if self.is_running(client, operation) {
                    self.input(client, Input::Reply { from: NodeId(node as u64), reply });
                }
            }
            Packet::Read { client, operation, ballot, node } => {
                let current = Ballot { time: self.clients[client].clock, node: NodeId(client as u64) };
                if self.is_running(client, operation) && ballot == current {
                    let register = self.nodes[node].register;
                    let running = self.clients[client].running.as_mut().unwrap();
                    running.read = running.read.newest(register);
                    let number = running.config.replicas.number(NodeId(node as u64)).unwrap();
                    if running.read_by.insert(number) && running.config.majority.is_met(running.read_by) {
                        let rows = running.read;
                        self.input(client, Input::Rows(rows));
                    }
                }
            }
            Packet::Wake { client, operation, above } => {
                if self.is_running(client, operation) {
                    let ballot = self.ballot(client, above);
                    self.input(client, Input::Wake(ballot));
                }
            }
        }
        Ok(())
    }

    fn is_running(&self, client: usize, operation: u64) -> bool {
        self.clients[client].running.as_ref().is_some_and(|running| running.operation == operation)
    }

    fn handle(&mut self, client: usize, operation: u64, node: usize, request: Request) {
        let is_alone = self.nodes.len() == 1;
        let at = &mut self.nodes[node];
        if self.bug == Bug::IgnorePromise && matches!(request, Request::Accept { .. }) {
            at.acceptor.promised = Ballot::ZERO;
        }
        let epoch = match request {
            Request::Prepare { epoch, .. } | Request::Accept { epoch, .. } => {
                // The request waits until the node knows its epoch.
                at.epoch = at.epoch.max(epoch);
                if self.bug == Bug::AcceptAnyEpoch { epoch } else { at.epoch }
            }
            Request::Commit { .. } | Request::Inform { .. } => at.epoch,
        };
        match at.acceptor.handle(request, epoch, is_alone) {
            AcceptorAnswer::Immediate(reply) => {
                self.wire.push(Packet::Reply { client, operation, node, reply })
            }
            AcceptorAnswer::AfterSync(held) => {
                at.unsynced.push((held.version(), held.record().clone()));
                if self.bug == Bug::ReplyBeforeSync && held.record().apply.is_none() {
                    let proof = at.acceptor.clone().synced(held.version());
                    let reply = held.release(proof);
                    self.wire.push(Packet::Reply { client, operation, node, reply });
                } else {
                    at.held.push((client, operation, held));
                }
            }
        }
    }

    fn sync(&mut self, node: usize) -> Result<(), String> {
        let at = &mut self.nodes[node];
        let Some(version) = at.unsynced.last().map(|(version, _)| *version) else { return Ok(()) };
        for (_, record) in at.unsynced.drain(..) {
            at.disk = Some(record.state);
            if let Some(mutation) = record.apply {
                let written = Register::decode(&mutation);
                at.register = at.register.newest(written);
                let entry = (written.operation, written.parent, written.timestamp);
                let known = self.chain.entry(written.number).or_insert(entry);
                if *known != entry {
                    return Err(format!("{} was written by {known:?} and {entry:?}", written.number));
                }
            }
        }
        let proof = at.acceptor.synced(version);
        for (client, operation, held) in at.held.drain(..) {
            let reply = held.release(proof);
            self.wire.push(Packet::Reply { client, operation, node, reply });
        }
        Ok(())
    }

    /// Kills a proposer. Its client gets no answer, which counts as an uncertain outcome.
    fn kill(&mut self, client: usize) {
        if let Some(running) = self.clients[client].running.take() {
            let outcome = Outcome::Uncertain { received: 0, required: 0 };
            let (operation, began, ended) = (running.operation, running.began, self.now);
            self.answered.push(Answered { operation, began, ended, outcome });
        }
    }

    /// Crashes and restarts a node, which loses everything that is not on disk.
    fn crash(&mut self, node: usize) {
        let at = &mut self.nodes[node];
        at.unsynced.clear();
        at.held.clear();
        at.acceptor = at.disk.as_ref().map_or_else(Acceptor::new, |disk| Acceptor::decode(disk).unwrap());
        at.epoch = at.durable_epoch;
    }

    fn check(&self) -> Result<(), String> {
        let (mut parent, mut newest) = (0, 0);
        let mut written = BTreeMap::new();
        for (number, (operation, upon, timestamp)) in &self.chain {
            if *upon != parent {
                return Err(format!("{number} is based on operation {upon}, not on {parent}"));
            }
            if let Some(before) = written.insert(*operation, *number) {
                return Err(format!("operation {operation} wrote {before} and {number}"));
            }
            if *timestamp <= newest {
                return Err(format!("{number} has timestamp {timestamp}, the number before it has {newest}"));
            }
            (parent, newest) = (*operation, *timestamp);
        }
        // `known` lists the register's value when an operation ended, and `said` the value that an answer reported. An
        // uncertain write must take effect before the next operation begins, or never. To ensure this, reads propose an
        // empty decree.
        let (mut known, mut said) = (Vec::new(), Vec::new());
        for answered in &self.answered {
            let number = written.get(&answered.operation);
            let says = match answered.outcome {
                Outcome::Applied { rows } if number == Some(&(rows.number + 1)) => (rows.number + 1, true),
                Outcome::NotMet { rows } | Outcome::Read { rows } if number.is_none() => (rows.number, false),
                Outcome::Uncertain { .. } => {
                    known.extend(number.map(|number| (answered, *number)));
                    continue;
                }
                Outcome::Contended | Outcome::TooFewAnswers { .. } | Outcome::ElectorateChanged
                    if number.is_none() =>
                {
                    continue;
                }
                _ => return Err(format!("{answered:?}, but it wrote {number:?}")),
            };
            known.push((answered, says.0));
            said.push((answered, says));
        }
        for (early, before) in &known {
            for (late, (after, wrote)) in &said {
                if early.ended < late.began && (after < before || (*wrote && after == before)) {
                    return Err(format!("{late:?} began after {early:?} ended at {before}"));
                }
            }
        }
        Ok(())
    }
}

/// Number of steps of a run: enough for sequences of ten writes and more.
const STEPS: u64 = 1500;
/// Number of steps of a run in which the owners change.
const CHANGE_STEPS: u64 = 3000;

/// Returns owners that do not change.
fn constant(nodes: usize) -> [Range<usize>; 2] {
    [0..nodes, 0..nodes]
}

fn node_count(owners: &[Range<usize>; 2]) -> usize {
    owners[0].end.max(owners[1].end)
}

fn first_failure(owners: &[Range<usize>; 2], bug: Bug, seeds: u64) -> Option<(u64, String)> {
    let steps = if owners[0] == owners[1] { STEPS } else { CHANGE_STEPS };
    (0..seeds).find_map(|seed| {
        let mut sim = Sim::new(seed * 7919 + node_count(owners) as u64, owners.clone(), bug);
        sim.run(steps).err().map(|error| (seed, error))
    })
}

#[test]
fn one_acceptor_is_linearizable() {
    assert_eq!(first_failure(&constant(1), Bug::None, 1000), None);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn three_acceptors_are_linearizable() {
    assert_eq!(first_failure(&constant(3), Bug::None, 3000), None);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn five_acceptors_are_linearizable() {
    assert_eq!(first_failure(&constant(5), Bug::None, 1000), None);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn changing_acceptors_are_linearizable() {
    for owners in [[0..3, 1..4], [0..1, 1..2], [0..1, 0..3], [0..3, 2..3]] {
        assert_eq!(first_failure(&owners, Bug::None, 500), None, "{owners:?}");
    }
}

#[test]
fn most_simulated_changes_end() {
    let ends = |seed: &u64| {
        let mut sim = Sim::new(*seed, [0..3, 1..4], Bug::None);
        sim.run(CHANGE_STEPS).unwrap();
        sim.epoch == LAST_EPOCH
    };
    assert!((0..100).filter(ends).count() > 50);
}

#[test]
fn the_simulator_finds_injected_bugs() {
    let bugs = [
        Bug::ReplyBeforeSync,
        Bug::HideAccepted,
        Bug::IgnorePromise,
        Bug::ForgetOwnDecree,
        Bug::HideCommitted,
    ];
    for bug in bugs {
        let found = first_failure(&constant(3), bug, 3000);
        assert!(found.is_some(), "{bug:?} was not found");
    }
    assert!(first_failure(&[0..3, 1..4], Bug::AcceptAnyEpoch, 3000).is_some());
}

/// Checks that the simulator produces all kinds of outcomes and long sequences of writes.
#[test]
fn the_simulator_produces_all_outcomes() {
    let (mut applied, mut not_met, mut uncertain, mut contended, mut longest) = (0, 0, 0, 0, 0);
    for seed in 0..200 {
        let mut sim = Sim::new(seed, constant(3), Bug::None);
        sim.run(STEPS).unwrap();
        longest = longest.max(sim.chain.len());
        for answered in &sim.answered {
            match answered.outcome {
                Outcome::Applied { .. } => applied += 1,
                Outcome::NotMet { .. } => not_met += 1,
                Outcome::Uncertain { .. } => uncertain += 1,
                Outcome::Contended | Outcome::TooFewAnswers { .. } => contended += 1,
                _ => {}
            }
        }
    }
    println!(
        "{applied} applied, {not_met} not met, {uncertain} uncertain, {contended} not done, longest chain {longest}"
    );
    assert!(applied > 1000 && not_met > 200 && uncertain > 200 && contended > 200 && longest > 10);
}
