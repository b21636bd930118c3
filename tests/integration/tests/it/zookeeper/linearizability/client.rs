//! A client that sends random requests for a few znodes, one at a time, and records their outcomes. After the loss of
//! its connection, the client continues its session. If there are several nodes, the client opens a new session at the
//! next node instead.

use std::{
    io::{self, Write},
    net::{SocketAddr, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use zookeeper::script::requests;

use super::history::{ObservedStat, ObservedZnode, Op, OpKind, OpOutcome, ZnodeChange};
use crate::harness::{
    SeededRng,
    raw_zookeeper::{RawZooKeeperConnection, connect_as, opcode, read, request},
};

/// Path of an ephemeral znode that belongs to the abandoned session.
pub(crate) const LEFT: &str = "/w/left";
/// Start of the paths of short-lived znodes.
pub(crate) const SHORT: &str = "/w/s";
/// Number of znodes that all clients change.
const NODES: u64 = 5;
/// Number of ephemeral znodes that all clients create and delete.
const EPHEMERALS: u64 = 3;
/// Parents of sequential znodes: one for persistent znodes, one for ephemeral znodes.
const PARENTS: [&str; 2] = ["/q", "/m"];

/// Maximum number of sequential znodes that a client keeps. The limit keeps lists short in long tests.
const MINE_MAX: usize = 20;

/// Number of requests for each short-lived znode.
const SHORT_OPS: u64 = 60;

const ERROR: i32 = -1;

const NO_NODE: i32 = -101;
const THROTTLED: i32 = -127;

/// Time limit for an answer of a single server. With several nodes, [`ANSWER_LIMIT_IN_CLUSTER`] applies.
const ANSWER_LIMIT: Duration = Duration::from_secs(20);
const ANSWER_LIMIT_IN_CLUSTER: Duration = Duration::from_secs(3);

/// The tested tree of znodes: the addresses of its servers, and the clock of the history.
pub(crate) struct TestedTree {
    /// Addresses of all nodes that serve the tree.
    addresses: Vec<SocketAddr>,
    began: Instant,
    /// Number of requests for short-lived znodes so far.
    short: AtomicU64,
}

impl TestedTree {
    pub(crate) fn new(addresses: &[SocketAddr], began: Instant) -> TestedTree {
        TestedTree { addresses: addresses.to_vec(), began, short: AtomicU64::new(0) }
    }

    fn has_many(&self) -> bool {
        self.addresses.len() > 1
    }

    pub(crate) fn now_us(&self) -> u64 {
        self.began.elapsed().as_micros() as u64
    }

    /// Creates the parents of all tested znodes.
    pub(crate) fn plant(&self) {
        let mut connection = RawZooKeeperConnection::open(self.addresses[0]);
        for (xid, path) in ["/w", "/q", "/m"].iter().enumerate() {
            let record = requests::create(path, None, &requests::EVERYONE, 0);
            assert_eq!(connection.call(xid as i32 + 1, opcode::CREATE2, &record).unwrap().0, 0);
        }
    }
}

pub(crate) struct Client {
    tree: Arc<TestedTree>,
    /// Index of the client's current address.
    at: usize,
    timeout: Duration,
    stream: Option<TcpStream>,
    session: i64,
    password: [u8; 16],
    xid: i32,
    random: SeededRng,
    /// The last value that this client wrote. Each client uses its own range of values, so all values are different.
    value: u64,
    /// Sequential znodes that this client created and has not deleted.
    mine: Vec<String>,
    /// The last known version of each shared znode.
    versions: [i32; NODES as usize],
    pub(crate) ops: Vec<Op>,
}

impl Client {
    pub(crate) fn new(tree: Arc<TestedTree>, seed: u64, timeout: Duration) -> Client {
        Client {
            at: seed as usize % tree.addresses.len(),
            tree,
            timeout,
            stream: None,
            session: 0,
            password: [0; 16],
            xid: 0,
            random: SeededRng(seed),
            value: (seed + 1) << 32,
            mine: Vec::new(),
            versions: [0; NODES as usize],
            ops: Vec::new(),
        }
    }

    fn new_value(&mut self) -> u64 {
        self.value += 1;
        self.value
    }

    /// Sends one random request.
    pub(crate) fn step(&mut self) {
        if self.mine.len() > MINE_MAX {
            let path = self.mine.remove(0);
            return self.write(vec![ZnodeChange::Delete { path }]);
        }
        let node = self.random.below(NODES);
        let path = format!("/w/n{node}");
        let ephemeral = format!("/w/e{}", self.random.below(EPHEMERALS));
        match self.random.below(100) {
            0..28 => {
                let set = self.set(node);
                self.write(vec![set]);
            }
            28..35 => self.create(path),
            // Only the last two of the shared znodes are ever deleted.
            35..38 if node >= 3 => self.write(vec![ZnodeChange::Delete { path }]),
            35..60 => self.read(&path),
            60..67 => {
                let value = self.new_value();
                self.write(vec![ZnodeChange::Create {
                    path: ephemeral,
                    value,
                    ephemeral: true,
                    sequential: false,
                }]);
            }
            67..70 => self.write(vec![ZnodeChange::Delete { path: ephemeral }]),
            70..76 => {
                let of_left = self.random.below(4) == 0;
                self.read(if of_left { LEFT } else { &ephemeral });
            }
            76..82 => {
                let parent = self.random.below(2) as usize;
                let create = self.sequential(parent);
                self.write(vec![create]);
            }
            82..86 if !self.mine.is_empty() => {
                let path = self.mine.remove(0);
                self.write(vec![ZnodeChange::Delete { path }]);
            }
            82..86 => self.list(PARENTS[0]),
            86..89 => {
                let parent = self.random.below(2) as usize;
                self.list(PARENTS[parent]);
            }
            89..99 => {
                let other = (node + 1) % NODES;
                let changes = vec![self.set(node), self.sequential(0), self.set(other)];
                self.write(changes);
            }
            _ => self.close(),
        }
    }

    /// Sends one random request. Unlike [`Client::step`], this never uses ephemeral znodes, and sometimes uses
    /// short-lived znodes.
    pub(crate) fn step_without_session(&mut self) {
        if self.mine.len() > MINE_MAX {
            let path = self.mine.remove(0);
            return self.write(vec![ZnodeChange::Delete { path }]);
        }
        let node = self.random.below(NODES);
        let path = format!("/w/n{node}");
        match self.random.below(100) {
            0..30 => {
                let set = self.set(node);
                self.write(vec![set]);
            }
            30..36 => self.create(path),
            36..39 if node >= 3 => self.write(vec![ZnodeChange::Delete { path }]),
            36..66 => self.read(&path),
            66..74 => {
                let create = self.sequential(0);
                self.write(vec![create]);
            }
            74..78 => self.list(PARENTS[0]),
            78..88 => {
                let other = (node + 1) % NODES;
                let changes = vec![self.set(node), self.sequential(0), self.set(other)];
                self.write(changes);
            }
            _ => self.step_short(),
        }
    }

    /// Sends a request for the current short-lived znode. Each of these znodes gets only a limited number of requests,
    /// so that the search in `porcupine_checker.rs` can check its history.
    fn step_short(&mut self) {
        let nth = self.tree.short.fetch_add(1, Ordering::Relaxed);
        let path = format!("{SHORT}{}", nth / SHORT_OPS);
        match self.random.below(10) {
            0..2 => self.create(path),
            2 => self.write(vec![ZnodeChange::Delete { path }]),
            3..7 => {
                let version = (self.random.below(2) == 0).then(|| self.random.below(8) as i32);
                let value = self.new_value();
                self.write(vec![ZnodeChange::Set { path, value, version }]);
            }
            _ => self.read(&path),
        }
    }

    fn create(&mut self, path: String) {
        let value = self.new_value();
        self.write(vec![ZnodeChange::Create { path, value, ephemeral: false, sequential: false }]);
    }

    /// Returns a setData request that either requires the last known version or accepts any version.
    fn set(&mut self, node: u64) -> ZnodeChange {
        let version = (self.random.below(2) == 0).then_some(self.versions[node as usize]);
        ZnodeChange::Set { path: format!("/w/n{node}"), value: self.new_value(), version }
    }

    fn sequential(&mut self, parent: usize) -> ZnodeChange {
        let (path, value) = (format!("{}/s-", PARENTS[parent]), self.new_value());
        ZnodeChange::Create { path, value, ephemeral: parent == 1, sequential: true }
    }

    /// Creates the ephemeral znodes of the session that will be abandoned.
    pub(crate) fn make_what_is_left(&mut self) {
        let value = self.new_value();
        self.write(vec![ZnodeChange::Create {
            path: LEFT.to_owned(),
            value,
            ephemeral: true,
            sequential: false,
        }]);
        let create = self.sequential(1);
        self.write(vec![create]);
    }

    /// Reads every znode, and lists the sequential znodes.
    pub(crate) fn look_at_everything(&mut self) {
        for node in 0..NODES {
            self.read(&format!("/w/n{node}"));
        }
        for ephemeral in 0..EPHEMERALS {
            self.read(&format!("/w/e{ephemeral}"));
        }
        self.read(LEFT);
        PARENTS.iter().for_each(|parent| self.list(parent));
    }

    pub(crate) fn read(&mut self, path: &str) {
        let answer = |response: &mut Response<'_>, error: i32| match error {
            NO_NODE => Some(vec![(path.to_owned(), ObservedZnode::Absent)]),
            0 => {
                let value = response.value();
                Some(vec![(path.to_owned(), response.stat(value))])
            }
            _ => None,
        };
        let asked = OpKind::Read(path.to_owned());
        let Some(Op { answer: OpOutcome::Done { saw, .. }, .. }) =
            self.ask(asked, opcode::GET_DATA, &requests::look(path, false), answer)
        else {
            return;
        };
        let sight = saw[0].1;
        if let (Some(node), ObservedZnode::There(detail)) = (path.strip_prefix("/w/n"), sight) {
            self.versions[node.parse::<usize>().expect("a number")] = detail.version;
        }
    }

    fn list(&mut self, parent: &str) {
        let answer = |response: &mut Response<'_>, error: i32| {
            if error == THROTTLED {
                return None;
            }
            assert_eq!(error, 0, "{parent} always exists");
            let count = response.i32();
            Some(
                (0..count).map(|_| (format!("{parent}/{}", response.text()), ObservedZnode::Named)).collect(),
            )
        };
        self.ask(
            OpKind::List(parent.to_owned()),
            opcode::GET_CHILDREN,
            &requests::look(parent, false),
            answer,
        );
    }

    fn write(&mut self, changes: Vec<ZnodeChange>) {
        let requests: Vec<_> = changes.iter().map(encode).collect();
        let is_multi = changes.len() > 1;
        let (code, record) = match &requests[..] {
            [(code, record)] => (*code, record.clone()),
            _ => (opcode::MULTI, requests::transaction(&requests)),
        };
        let asked = changes.clone();
        let answer = |response: &mut Response<'_>, error: i32| {
            if error != 0 {
                return None;
            }
            let mut saw = Vec::new();
            for change in &asked {
                if is_multi {
                    let (code, _done, _error) = (response.i32(), response.byte(), response.i32());
                    if code == ERROR {
                        return None;
                    }
                }
                saw.push(response.change(change));
            }
            Some(saw)
        };
        let Some(Op { op_kind: OpKind::Write(changes), answer: OpOutcome::Done { saw, .. }, .. }) =
            self.ask(OpKind::Write(changes), code, &record, answer)
        else {
            return;
        };
        let is_sequential =
            |change: &ZnodeChange| matches!(change, ZnodeChange::Create { sequential: true, .. });
        let made = changes.iter().zip(saw).filter(|(change, _)| is_sequential(change));
        let made: Vec<String> = made.map(|(_, (path, _))| path.clone()).collect();
        self.mine.extend(made);
    }

    /// Closes the session. The next request opens a new session.
    fn close(&mut self) {
        self.ask(OpKind::Close, opcode::CLOSE, &[], |_, _| Some(vec![]));
        self.stream = None;
        self.session = 0;
        self.password = [0; 16];
        self.mine.retain(|path| path.starts_with(PARENTS[0]));
    }

    /// Sends a request and waits for its answer. Records the request and its outcome, unless the server throttled the
    /// request.
    fn ask(
        &mut self,
        op_kind: OpKind,
        code: i32,
        record: &[u8],
        answer: impl FnOnce(&mut Response<'_>, i32) -> Option<Vec<(String, ObservedZnode)>>,
    ) -> Option<&Op> {
        while self.stream.is_none() {
            if self.connect().is_err() {
                self.change_node();
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        self.xid += 1;
        let (xid, session, began_us) = (self.xid, self.session, self.tree.now_us());
        let stream = self.stream.as_mut().expect("connected");
        let received = stream.write_all(&request(xid, code, record)).and_then(|()| read(stream));
        let ended_us = self.tree.now_us();
        let answer = match received {
            Err(_) => {
                self.stream = None;
                self.change_node();
                OpOutcome::Unknown
            }
            Ok(body) => {
                let mut response = Response(&body);
                assert_eq!(response.i32(), xid, "responses arrive in order");
                let (zxid, error) = (response.i64(), response.i32());
                answer(&mut response, error)
                    .map_or(OpOutcome::Refused { zxid, error }, |saw| OpOutcome::Done { zxid, saw })
            }
        };
        // The server rejected the request before executing it, so the answer is not recorded. If the request took
        // effect nevertheless, the checker finds a value that no request wrote.
        if matches!(answer, OpOutcome::Refused { error: THROTTLED, .. }) {
            return None;
        }
        self.ops.push(Op { session, began_us, ended_us, op_kind, answer });
        self.ops.last()
    }

    /// If there are several nodes, makes the next request open a new session at the next node.
    fn change_node(&mut self) {
        if self.tree.has_many() {
            self.at = (self.at + 1) % self.tree.addresses.len();
            (self.session, self.password) = (0, [0; 16]);
        }
    }

    fn connect(&mut self) -> io::Result<()> {
        let mut stream = TcpStream::connect(self.tree.addresses[self.at])?;
        stream.set_nodelay(true)?;
        let limit = if self.tree.has_many() { ANSWER_LIMIT_IN_CLUSTER } else { ANSWER_LIMIT };
        stream.set_read_timeout(Some(limit))?;
        stream.write_all(&connect_as(self.timeout.as_millis() as i32, self.session, &self.password))?;
        let body = read(&mut stream)?;
        let mut response = Response(&body[4..]);
        let (timeout_ms, session) = (response.i32(), response.i64());
        assert!(timeout_ms > 0, "the session {:x} ended before its timeout", self.session);
        assert!(self.session == 0 || self.session == session);
        self.session = session;
        self.password = response.buffer().try_into().expect("16 bytes");
        self.stream = Some(stream);
        Ok(())
    }
}

/// Encodes a change as a request. The data is the value as a decimal number.
fn encode(change: &ZnodeChange) -> requests::EncodedRequest {
    match change {
        ZnodeChange::Create { path, value, ephemeral, sequential } => {
            let mode = i32::from(*ephemeral) + 2 * i32::from(*sequential);
            (
                opcode::CREATE2,
                requests::create(path, Some(value.to_string().as_bytes()), &requests::EVERYONE, mode),
            )
        }
        ZnodeChange::Set { path, value, version } => {
            let data = value.to_string();
            (opcode::SET_DATA, requests::set_data(path, Some(data.as_bytes()), version.unwrap_or(-1)))
        }
        ZnodeChange::Delete { path } => (opcode::DELETE, requests::versioned(path, -1)),
    }
}

/// The unread part of a response. An incomplete response fails the test.
struct Response<'a>(&'a [u8]);

impl<'a> Response<'a> {
    fn take<const N: usize>(&mut self) -> [u8; N] {
        let (head, rest) = self.0.split_first_chunk().expect("a whole record");
        self.0 = rest;
        *head
    }

    fn byte(&mut self) -> u8 {
        self.take::<1>()[0]
    }

    fn i32(&mut self) -> i32 {
        i32::from_be_bytes(self.take())
    }

    fn i64(&mut self) -> i64 {
        i64::from_be_bytes(self.take())
    }

    fn buffer(&mut self) -> &'a [u8] {
        let length = usize::try_from(self.i32()).expect("not null");
        let (head, rest) = self.0.split_at(length);
        self.0 = rest;
        head
    }

    fn text(&mut self) -> &'a str {
        std::str::from_utf8(self.buffer()).unwrap()
    }

    fn value(&mut self) -> u64 {
        self.text().parse().expect("the data is a number")
    }

    /// Reads the Stat of a znode with the data `value`.
    fn stat(&mut self, value: u64) -> ObservedZnode {
        let (czxid, mzxid, _ctime, _mtime) = (self.i64(), self.i64(), self.i64(), self.i64());
        let (version, _cversion, _aversion) = (self.i32(), self.i32(), self.i32());
        let owner = self.i64();
        let (_length, _children, _pzxid) = (self.i32(), self.i32(), self.i64());
        ObservedZnode::There(ObservedStat { czxid, mzxid, version, owner, value })
    }

    /// Reads the result of a successful change.
    fn change(&mut self, change: &ZnodeChange) -> (String, ObservedZnode) {
        match change {
            ZnodeChange::Create { value, .. } => {
                let path = self.text().to_owned();
                (path, self.stat(*value))
            }
            ZnodeChange::Set { path, value, .. } => (path.clone(), self.stat(*value)),
            ZnodeChange::Delete { path } => (path.clone(), ObservedZnode::Absent),
        }
    }
}
