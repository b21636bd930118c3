//! A minimal Raft node for testing the simulator: the crate `raft` on Holdfast's WAL, with optional bugs from the
//! literature. This node has fewer features than a real node: it has no state on disk and applies its whole log again
//! after a restart, and it has no snapshots, membership changes, or repeated proposals.

#![allow(clippy::unwrap_used)]

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use api::{Completion, EmptyStateStore, StateChanges, StateMachine};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, ErrorKind, Lsn, NodeId, StreamId};
use raft::{
    Config, RawNode, StateRole,
    eraftpb::{Entry, HardState, Message, MessageType},
    storage::MemStorage,
};
use runtime::Entropy;
use runtime::sync::Mutex;
use transport::{IncomingMessage, MessageClass as LinkClass, MessageHandler, Transport};
use wal::{Log, LogSettings, LogWorker, LogWriter};

use crate::{
    injected_bugs::Bug,
    simulated_node::{NodeSetup, SimulatedNode},
};

const STREAM: StreamId = StreamId(20);

/// Collects received messages.
#[derive(Default)]
struct Inbox(Mutex<Vec<(NodeId, Bytes)>>);

impl MessageHandler for Inbox {
    fn on_message(&self, from: NodeId, _class: LinkClass, message: IncomingMessage) {
        self.0.lock().push((from, message.bytes().clone()));
    }

    fn on_connected(&self, _node: NodeId, _start: u64) {}

    fn on_disconnected(&self, _node: NodeId) {}
}

pub(crate) struct MinimalRaftNode {
    id: u64,
    core: RawNode<MemStorage>,
    machine: Box<dyn StateMachine>,
    link: Arc<dyn Transport>,
    log: LogWriter,
    log_worker: LogWorker,
    inbox: Arc<Inbox>,
    bug: Option<Bug>,
    /// Proposals in progress. The key is the context of the entry, a byte string that identifies the proposal.
    pending: BTreeMap<Vec<u8>, Completion<Bytes>>,
    barriers: BTreeMap<Vec<u8>, (Option<u64>, Completion<()>)>,
    /// Random number of this start of the node. The context of each entry contains this number, so contexts differ
    /// between starts.
    life: u64,
    next: u64,
    applied: u64,
    /// Numbers of the [`raft::Ready`]s whose records have become durable since the last step of the event loop.
    durable: Arc<Mutex<Vec<u64>>>,
    entropy: Entropy,
    /// The current term and its election timeout in ticks. The crate `raft` would otherwise draw the timeout from the
    /// operating system's randomness.
    timeout: (u64, usize),
    /// `Ready`s that are not durable yet, with their messages.
    waiting: VecDeque<PendingReady>,
}

/// A [`raft::Ready`] (new entries, votes and messages of a replica) whose records are not durable yet.
struct PendingReady {
    number: u64,
    writes: bool,
    messages: Vec<Message>,
}

impl SimulatedNode for MinimalRaftNode {
    fn start(node_setup: NodeSetup) -> Result<MinimalRaftNode, Error> {
        let voters: Vec<u64> = node_setup.founders.iter().map(|node| node.0).collect();
        let storage = MemStorage::new_with_conf_state((voters, vec![]));
        let mut visit = |_: Lsn, stream: StreamId, payload: &[u8]| {
            if stream == STREAM { Ok(replay(&storage, payload)?) } else { Ok(()) }
        };
        // The limits are large, because this node cannot handle a WAL that rejects records.
        let settings = LogSettings {
            segment_bytes: 1 << 20,
            queue_bytes: 900 << 10,
            max_record_bytes: 64 << 10,
            ..node_setup.settings.log.clone()
        };
        let log = Log::open(node_setup.env.disk.clone(), settings, &node_setup.env.entropy, &mut visit)?;
        let (log, log_worker) = LogWriter::manual(log);
        let config = Config {
            id: node_setup.node.0,
            election_tick: 10,
            heartbeat_tick: 2,
            check_quorum: true,
            pre_vote: true,
            max_size_per_msg: 1_000,
            max_inflight_msgs: 16,
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let core = RawNode::new(&config, storage, &logger).map_err(|error| Error::bug(error.to_string()))?;
        let mut machine = node_setup.machine;
        machine.restore(Arc::new(EmptyStateStore))?;
        Ok(MinimalRaftNode {
            id: node_setup.node.0,
            core,
            machine,
            link: node_setup.link,
            log,
            log_worker,
            inbox: Arc::default(),
            bug: node_setup.bug,
            pending: BTreeMap::new(),
            barriers: BTreeMap::new(),
            life: node_setup.env.entropy.u64(),
            next: 0,
            applied: 0,
            durable: Arc::default(),
            entropy: node_setup.env.entropy,
            timeout: (u64::MAX, 10),
            waiting: VecDeque::new(),
        })
    }

    fn receiver(&self) -> Option<Arc<dyn MessageHandler>> {
        Some(self.inbox.clone())
    }

    fn start_number(&self) -> u64 {
        self.life
    }

    fn turn(&mut self) -> Result<bool, Error> {
        let received = std::mem::take(&mut *self.inbox.0.lock());
        for (_, bytes) in received {
            match decode(&bytes)? {
                Received::Raft(message) => _ = self.core.step(message),
                Received::Propose { context, entry } => _ = self.core.propose(context, entry),
            }
            self.draw_timeout();
        }
        let durable = std::mem::take(&mut *self.durable.lock());
        for number in durable {
            self.persisted(number);
        }
        let any = self.core.has_ready();
        while self.core.has_ready() {
            self.take_ready()?;
        }
        Ok(any)
    }

    fn step_log(&mut self) -> Result<bool, Error> {
        Ok(self.log_worker.step()? > 0)
    }

    fn step_upkeep(&mut self) -> Result<bool, Error> {
        Ok(false)
    }

    fn tick(&mut self) -> Result<(), Error> {
        self.draw_timeout();
        self.core.tick();
        self.draw_timeout();
        for context in
            self.barriers.iter().filter(|(_, (index, _))| index.is_none()).map(|(context, _)| context)
        {
            self.core.read_index(context.clone());
        }
        Ok(())
    }

    fn propose(&mut self, entry: Bytes, completion: Completion<Bytes>) {
        let context = self.context();
        let leader = self.core.raft.leader_id;
        if leader == self.id {
            if let Err(error) = self.core.propose(context.clone(), entry.to_vec()) {
                return completion.complete(Err(Error::busy(error.to_string())));
            }
        } else if leader == 0 {
            return completion.complete(Err(Error::new(ErrorKind::Moved, "there is no leader")));
        } else {
            let mut out = Encoder::new();
            out.u8(PROPOSE);
            out.bytes(&context);
            out.bytes(&entry);
            let message = Bytes::from(out.into_vec());
            for _ in 0..1 + usize::from(self.bug == Some(Bug::DuplicateApply)) {
                let _ = self.link.send(NodeId(leader), LinkClass::Log, message.clone());
            }
        }
        self.pending.insert(context, completion);
    }

    fn describe(message: &[u8]) -> String {
        match decode(message) {
            Ok(Received::Raft(m)) => {
                format!("{:?} of term {}, {} entries", m.msg_type, m.term, m.entries.len())
            }
            Ok(Received::Propose { entry, .. }) => format!("forwarded proposal of {} bytes", entry.len()),
            Err(error) => error.to_string(),
        }
    }

    fn is_vote(message: &[u8]) -> bool {
        matches!(decode(message), Ok(Received::Raft(m)) if m.msg_type == MessageType::MsgRequestVoteResponse && !m.reject)
    }

    fn barrier(&mut self, completion: Completion<()>) {
        if self.bug == Some(Bug::ReadBeforeOwnTerm) {
            // The effect is worse than that of the bug in a real node, because this node does not contact any other
            // node.
            return completion.complete(Ok(()));
        }
        let context = self.context();
        self.core.read_index(context.clone());
        self.barriers.insert(context, (None, completion));
    }
}

impl MinimalRaftNode {
    fn context(&mut self) -> Vec<u8> {
        self.next += 1;
        let mut out = Encoder::new();
        out.u64(self.life);
        out.u64(self.next);
        out.into_vec()
    }

    fn draw_timeout(&mut self) {
        if self.timeout.0 != self.core.raft.term {
            self.timeout = (self.core.raft.term, 10 + self.entropy.below(10) as usize);
        }
        self.core.raft.set_randomized_election_timeout(self.timeout.1);
    }

    fn take_ready(&mut self) -> Result<(), Error> {
        let mut ready = self.core.ready();
        self.send(ready.take_messages());
        for state in ready.take_read_states() {
            if let Some((index, _)) = self.barriers.get_mut(&state.request_ctx) {
                *index = Some(state.index);
            }
        }
        let committed = ready.take_committed_entries();
        let entries = ready.take_entries();
        let hard_state = ready.hs().cloned();
        let afterwards = ready.take_persisted_messages();
        let number = ready.number();
        let mut records = Vec::new();
        if let Some(state) = hard_state {
            let vote = if self.bug == Some(Bug::VoteNotPersisted) { 0 } else { state.vote };
            records.push(hard_state_record(state.term, vote, state.commit));
            self.core.mut_store().wl().set_hardstate(state);
        }
        records.extend(entries.iter().map(entry_record));
        self.core.mut_store().wl().append(&entries).map_err(|error| Error::bug(error.to_string()))?;
        self.core.advance_append_async(ready);
        let mut messages = afterwards;
        if self.bug == Some(Bug::AckBeforeFsync) {
            self.send(std::mem::take(&mut messages));
        }
        if self.bug == Some(Bug::LeaderCountsItselfEarly) && self.core.raft.state == StateRole::Leader {
            self.core.on_persist_ready(number);
        }
        self.waiting.push_back(PendingReady { number, writes: !records.is_empty(), messages });
        if records.is_empty() {
            // There are no records to wait for, except those of earlier `Ready`s.
            self.persisted(0);
        } else {
            self.append(number, &records)?;
        }
        self.apply(committed)
    }

    /// Appends the records of a `Ready` to the WAL.
    fn append(&mut self, number: u64, records: &[Vec<u8>]) -> Result<(), Error> {
        let durable = self.durable.clone();
        let on_durable = Box::new(move |outcome: Result<Lsn, Error>| {
            if outcome.is_ok() {
                durable.lock().push(number);
            }
        });
        let records: Vec<_> = records.iter().map(|record| (STREAM, &record[..])).collect();
        match self.log.append_many(&records, on_durable) {
            Ok(_) => Ok(()),
            Err(rejected) => Err(Error::bug(rejected.error.message)),
        }
    }

    /// Marks a `Ready` as durable, and also the following `Ready`s if they have no records.
    fn persisted(&mut self, number: u64) {
        while let Some(ready) = self.waiting.pop_front_if(|ready| ready.number <= number || !ready.writes) {
            self.core.on_persist_ready(ready.number);
            self.send(ready.messages);
        }
    }

    fn apply(&mut self, committed: Vec<Entry>) -> Result<(), Error> {
        for entry in committed {
            self.applied = entry.index;
            if !entry.data.is_empty() {
                let answer = self.machine.apply(entry.index, &entry.data, &mut StateChanges::new())?;
                if let Some(completion) = self.pending.remove(&entry.context[..]) {
                    completion.complete(Ok(answer));
                }
            }
        }
        self.core.advance_apply_to(self.applied);
        let applied = self.applied;
        for (_, (_, completion)) in
            self.barriers.extract_if(.., |_, (index, _)| index.is_some_and(|i| i <= applied))
        {
            completion.complete(Ok(()));
        }
        Ok(())
    }

    fn send(&self, messages: Vec<Message>) {
        for message in messages {
            let class = match message.msg_type {
                MessageType::MsgAppend | MessageType::MsgAppendResponse => LinkClass::Log,
                _ => LinkClass::Control,
            };
            let _ = self.link.send(NodeId(message.to), class, encode(&message));
        }
    }
}

// Records.

fn hard_state_record(term: u64, vote: u64, commit: u64) -> Vec<u8> {
    let mut out = Encoder::new();
    out.u8(0);
    [term, vote, commit].into_iter().for_each(|number| out.u64(number));
    out.into_vec()
}

fn entry_record(entry: &Entry) -> Vec<u8> {
    let mut out = Encoder::new();
    out.u8(1);
    put_entry(&mut out, entry);
    out.into_vec()
}

fn replay(storage: &MemStorage, record: &[u8]) -> Result<(), DecodeError> {
    let mut reader = Decoder::new(record);
    if reader.u8("kind")? == 1 {
        storage.wl().append(&[take_entry(&mut reader)?]).map_err(|_| DecodeError("order of entries"))
    } else {
        let (term, vote, commit) = (reader.u64("term")?, reader.u64("vote")?, reader.u64("commit")?);
        let mut state = HardState { term, vote, ..HardState::default() };
        state.commit = commit;
        storage.wl().set_hardstate(state);
        Ok(())
    }
}

// Messages.

const RAFT: u8 = 0;
const PROPOSE: u8 = 1;

enum Received {
    Raft(Message),
    Propose { context: Vec<u8>, entry: Vec<u8> },
}

fn put_entry(out: &mut Encoder, entry: &Entry) {
    out.u64(entry.index);
    out.u64(entry.term);
    out.bytes(&entry.context);
    out.bytes(&entry.data);
}

fn take_entry(reader: &mut Decoder<'_>) -> Result<Entry, DecodeError> {
    let mut entry = Entry { index: reader.u64("index")?, term: reader.u64("term")?, ..Entry::default() };
    entry.context = Bytes::copy_from_slice(reader.bytes("context")?);
    entry.data = Bytes::copy_from_slice(reader.bytes("data")?);
    Ok(entry)
}

fn encode(m: &Message) -> Bytes {
    let mut out = Encoder::new();
    out.u8(RAFT);
    let numbers = [m.msg_type as u64, m.to, m.from, m.term, m.log_term, m.index, m.commit, m.commit_term];
    let more = [m.reject.into(), m.reject_hint, m.entries.len() as u64, m.priority as u64];
    numbers.into_iter().chain(more).for_each(|number| out.u64(number));
    out.bytes(&m.context);
    m.entries.iter().for_each(|entry| put_entry(&mut out, entry));
    out.into_vec().into()
}

fn decode(bytes: &[u8]) -> Result<Received, DecodeError> {
    let mut reader = Decoder::new(bytes);
    if reader.u8("kind")? == PROPOSE {
        let context = reader.bytes("context")?.to_vec();
        return Ok(Received::Propose { context, entry: reader.bytes("entry")?.to_vec() });
    }
    let mut next = || reader.u64("number");
    let kind = next()? as i32;
    let mut m =
        Message { to: next()?, from: next()?, term: next()?, log_term: next()?, ..Message::default() };
    (m.index, m.commit, m.commit_term) = (next()?, next()?, next()?);
    (m.reject, m.reject_hint) = (next()? == 1, next()?);
    let entries = next()?;
    m.priority = next()? as i64;
    m.msg_type =
        TYPES.iter().copied().find(|message_type| *message_type as i32 == kind).ok_or(DecodeError("type"))?;
    m.context = Bytes::copy_from_slice(reader.bytes("context")?);
    m.entries = (0..entries).map(|_| take_entry(&mut reader)).collect::<Result<Vec<_>, _>>()?.into();
    Ok(Received::Raft(m))
}

const TYPES: [MessageType; 15] = [
    MessageType::MsgPropose,
    MessageType::MsgAppend,
    MessageType::MsgAppendResponse,
    MessageType::MsgRequestVote,
    MessageType::MsgRequestVoteResponse,
    MessageType::MsgSnapshot,
    MessageType::MsgHeartbeat,
    MessageType::MsgHeartbeatResponse,
    MessageType::MsgUnreachable,
    MessageType::MsgTransferLeader,
    MessageType::MsgTimeoutNow,
    MessageType::MsgReadIndex,
    MessageType::MsgReadIndexResp,
    MessageType::MsgRequestPreVote,
    MessageType::MsgRequestPreVoteResponse,
];
