//! A ZooKeeper client that performs random operations on a few znodes, one at a time, and records the outcomes.
//!
//! All clients write to the same znodes, and each client also has its own ephemeral znode. A client watches the znodes
//! that it reads, and sets its watches again after a reconnect. Sometimes a client takes a lock, and holds the lock for
//! longer than its session lives. The client's later writes must then be rejected because of their old fencing token.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use runtime::net::Stream;
use runtime::sync::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use zookeeper::script::requests;

use crate::{
    client::{ANSWER_TIMEOUT, Client, ClientHost},
    history::{ObservedStat, ObservedZnode, Op, OpKind, OpOutcome, ZnodeChange},
};

/// Prefix of the znodes that represent lock requests. ZooKeeper appends a number.
const LOCK: &str = "/lock-";
/// Number of znodes that all clients write to.
const ZNODES: u64 = 4;
/// The session timeout that clients request.
pub(crate) const SESSION_MS: i32 = 20_000;
/// Maximum time until a server has reported a heartbeat to the leader, in microseconds. If the server crashes before
/// the report, the session may expire earlier by this time.
const UNREPORTED_US: u64 = 1_000_000;
/// Recorded when a client stops using its session. The session may expire once `timeout_us` has passed.
const ABANDONED: OpKind = OpKind::Abandon { timeout_us: SESSION_MS as u64 * 1_000 - UNREPORTED_US };
/// Maximum length of an answer, in bytes.
const ANSWER_MAX: u32 = 1 << 20;

const NO_NODE: i32 = -101;
/// Error codes below this number concern the znodes: the request was processed and changed nothing.
const ZNODE_ERRORS: i32 = -100;
const SESSION_EXPIRED: i32 = -112;
/// Request number (xid) of watch events.
const EVENT: i32 = -1;
/// Request number (xid) of this client's setWatches requests.
const WATCHES_SET: i32 = -8;
const THROTTLED: i32 = -127;

/// The history of all clients. Clones share the same data.
#[derive(Clone, Default)]
pub(crate) struct History {
    pub(crate) ops: Arc<Mutex<Vec<Op>>>,
    /// Number of sessions that expired too early: before the session timeout had passed since the last answered
    /// request.
    pub(crate) lost: Arc<AtomicU64>,
    /// The first violation that a client has noticed.
    pub(crate) wrong: Arc<Mutex<Option<String>>>,
    pub(crate) fenced_resource: Arc<FencedResource>,
}

impl History {
    fn report_violation(&self, violation: String) {
        self.wrong.lock().get_or_insert(violation);
    }
}

/// A resource that only the holder of the lock may write. The resource does not know the lock, and rejects a write if
/// an earlier write had a higher fencing token.
#[derive(Default)]
pub(crate) struct FencedResource {
    highest: AtomicU64,
    written: AtomicU64,
    /// Number of rejected writes, from clients that had lost the lock without noticing.
    refused: AtomicU64,
}

impl FencedResource {
    /// Returns the number of accepted and of rejected writes.
    pub(crate) fn counts(&self) -> (u64, u64) {
        (self.written.load(Ordering::Relaxed), self.refused.load(Ordering::Relaxed))
    }

    fn write(&self, token: u64) {
        let is_stale = self.highest.fetch_max(token, Ordering::Relaxed) > token;
        let count = if is_stale { &self.refused } else { &self.written };
        count.fetch_add(1, Ordering::Relaxed);
    }
}

pub(crate) struct ZooKeeperClient {
    host: ClientHost,
    history: History,
    stream: Option<Stream>,
    session: i64,
    password: [u8; 16],
    last_zxid: i64,
    /// Time at which the client sent its last answered request, in microseconds.
    asked_us: u64,
    xid: i32,
    /// The last value that this client wrote. The ranges of different clients do not overlap.
    value: u64,
    /// Last known version of each znode.
    versions: [i32; ZNODES as usize],
    /// Znodes on which this client has a watch that has not fired, with the state of each znode when the watch was set.
    watched: BTreeMap<String, ObservedZnode>,
    /// Path of this client's ephemeral znode.
    own: String,
}

/// An answer: the zxid, the error code or 0, and the record.
struct Reply {
    zxid: i64,
    error: i32,
    record: Vec<u8>,
}

impl ZooKeeperClient {
    /// Creates a client without a session.
    pub(crate) fn new(host: ClientHost, history: History) -> ZooKeeperClient {
        let number = host.number;
        ZooKeeperClient {
            host,
            history,
            stream: None,
            session: 0,
            password: [0; 16],
            last_zxid: 0,
            asked_us: 0,
            xid: 0,
            value: (number + 1) << 32,
            versions: [0; ZNODES as usize],
            watched: BTreeMap::new(),
            own: format!("/e{number}"),
        }
    }

    fn new_value(&mut self) -> u64 {
        self.value += 1;
        self.value
    }

    /// Takes the lock if it is free, writes to the resource that the lock protects, and releases the lock.
    async fn hold_lock(&mut self) -> bool {
        // Removes lock requests that an earlier call created without receiving the answer. Such a request would
        // otherwise keep the lock until the session ends.
        let Ok(Reply { error: 0, record, .. }) = self.ask(&format!("ephemerals {LOCK}")).await else {
            return false;
        };
        for name in names(&record) {
            if self.ask(&format!("delete {name}")).await.is_err() {
                return false;
            }
        }
        let created = self.ask(&format!("create2 {LOCK} data=1 mode=ephemeral-sequential")).await;
        let Ok(Reply { error: 0, record, .. }) = created else { return false };
        let (name, stat) = text(&record);
        let (name, token) = (name.to_owned(), i64::from_be_bytes(stat[..8].try_into().expect("8 bytes")));
        let children = self.ask("children /").await;
        if let Ok(Reply { error: 0, record, .. }) = children
            && names(&record).filter(|other| other.starts_with(&LOCK[1..])).min() == Some(&name[1..])
        {
            // This client's request has the lowest number of all waiting requests, so the client holds the lock. No
            // earlier holder can have had a higher token.
            if self.history.fenced_resource.highest.load(Ordering::Relaxed) > token as u64 {
                self.history.report_violation(format!(
                    "{name} has the lock, but an earlier holder had a higher token"
                ));
            }
            // Sometimes holds the lock for longer than its session lives.
            let max_ms = if self.host.entropy.below(4) == 0 { 60_000 } else { 100 };
            self.host.think(max_ms).await;
            self.history.fenced_resource.write(token as u64);
        }
        // If the request fails, the znode is deleted at the end of the session.
        self.ask(&format!("delete {name}")).await.is_ok()
    }

    /// Abandons the session without closing it. Returns the session id and the path of its ephemeral znode.
    pub(crate) fn leave(mut self) -> (i64, String) {
        self.note_end(ABANDONED);
        self.stream = None;
        (self.session, self.own)
    }

    /// Records that a session must have expired, and reads its ephemeral znode. The checker later reports a violation
    /// if the znode still existed.
    pub(crate) async fn look_for_remains(&mut self, (session, path): (i64, String)) {
        let own = std::mem::replace(&mut self.session, session);
        self.note_end(OpKind::Expired);
        self.session = own;
        while !self.read_path(path.clone()).await {
            self.host.think(100).await;
        }
    }

    fn note_end(&self, op_kind: OpKind) {
        let now_us = self.host.now_us();
        let op = Op {
            session: self.session,
            began_us: now_us,
            ended_us: now_us,
            op_kind,
            answer: OpOutcome::Unknown,
        };
        self.history.ops.lock().push(op);
    }

    /// Reads a znode. Returns true if the answer shows its content or its absence.
    async fn read(&mut self, znode: u64) -> bool {
        self.read_path(format!("/n{znode}")).await
    }

    async fn read_path(&mut self, path: String) -> bool {
        let began_us = self.host.now_us();
        let watches = self.host.entropy.below(2) == 0;
        let reply = self.ask(&format!("get {path}{}", if watches { " watch" } else { "" })).await;
        let Ok(Reply { zxid, error, record }) = reply else { return false };
        let observed = match error {
            0 => {
                let (length, rest) = record.split_first_chunk().expect("a whole record");
                let (data, stat) = rest.split_at(i32::from_be_bytes(*length) as usize);
                let value = std::str::from_utf8(data).ok().and_then(|text| text.parse().ok());
                observed_znode(stat, value.expect("a number was written"))
            }
            NO_NODE => ObservedZnode::Absent,
            _ => return false,
        };
        // ZooKeeper sends an event before any answer that shows the change.
        if let Some(before) = self.watched.get(&path).filter(|before| **before != observed) {
            self.history.report_violation(format!(
                "{path} was {before:?} when a watch was set and is {observed:?} now, but no event has arrived"
            ));
        }
        if let ObservedZnode::There(detail) = observed {
            let znode = path.strip_prefix("/n").and_then(|number| number.parse::<usize>().ok());
            if let Some(znode) = znode {
                self.versions[znode] = detail.version;
            }
            if watches {
                self.watched.insert(path.clone(), observed);
            }
        }
        let saw = vec![(path.clone(), observed)];
        self.note(began_us, OpKind::Read(path), OpOutcome::Done { zxid, saw });
        true
    }

    /// Sends a write. Returns true if the server processed the request, even if the znodes did not allow the change.
    async fn write(&mut self, change: ZnodeChange) -> bool {
        let command = match &change {
            ZnodeChange::Create { path, value, ephemeral, .. } => {
                format!("create2 {path} data={value} mode={}", i32::from(*ephemeral))
            }
            ZnodeChange::Set { path, value, version } => {
                format!("set {path} data={value} version={}", version.unwrap_or(-1))
            }
            ZnodeChange::Delete { path } => format!("delete {path}"),
        };
        let began_us = self.host.now_us();
        let answer = match self.ask(&command).await {
            Err(_) => OpOutcome::Unknown,
            Ok(Reply { zxid, error: 0, record }) => {
                let observed = match &change {
                    ZnodeChange::Create { path, value, .. } => {
                        observed_znode(&record[4 + path.len()..], *value)
                    }
                    ZnodeChange::Set { value, .. } => observed_znode(&record, *value),
                    ZnodeChange::Delete { .. } => ObservedZnode::Absent,
                };
                OpOutcome::Done { zxid, saw: vec![(change.path().to_owned(), observed)] }
            }
            Ok(Reply { zxid, error, .. })
                if error < ZNODE_ERRORS && ![THROTTLED, SESSION_EXPIRED].contains(&error) =>
            {
                OpOutcome::Refused { zxid, error }
            }
            // The answer has no position in the order of transactions. The request must have had no effect; if its
            // value appears anyway, the checker reports a value that nobody wrote.
            Ok(_) => return false,
        };
        let is_answered = answer != OpOutcome::Unknown;
        self.note(began_us, OpKind::Write(vec![change]), answer);
        is_answered
    }

    fn note(&self, began_us: u64, op_kind: OpKind, answer: OpOutcome) {
        // A write without an answer may still be forwarded between servers, and take effect at any later time.
        let ended_us = if answer == OpOutcome::Unknown { u64::MAX } else { self.host.now_us() };
        let op = Op { session: self.session, began_us, ended_us, op_kind, answer };
        self.history.ops.lock().push(op);
    }

    /// Sends a request and waits for the answer. Connects to a server first if necessary. After an error, the outcome
    /// of the request is unknown.
    async fn ask(&mut self, command: &str) -> io::Result<Reply> {
        while self.stream.is_none() {
            if self.connect().await.is_err() {
                self.stream = None;
                self.host.pause().await;
            }
        }
        let (code, record) = requests::request(command);
        self.xid += 1;
        let body = [&self.xid.to_be_bytes()[..], &code.to_be_bytes(), &record].concat();
        let asked_us = self.host.now_us();
        let result = runtime::time::timeout(ANSWER_TIMEOUT, self.exchange(&body)).await;
        let result = result.unwrap_or(Err(io::ErrorKind::TimedOut.into()));
        let answer = match result {
            Ok(answer) if answer.len() >= 16 => answer,
            Ok(_) => return Err(io::ErrorKind::InvalidData.into()),
            Err(error) => {
                self.stream = None;
                return Err(error);
            }
        };
        let (xid, rest) = answer.split_at(4);
        assert_eq!(xid, self.xid.to_be_bytes(), "answers must arrive in the order of requests");
        let zxid = i64::from_be_bytes(rest[..8].try_into().expect("8 bytes"));
        let error = i32::from_be_bytes(rest[8..12].try_into().expect("4 bytes"));
        if zxid > 0 && zxid < self.last_zxid {
            self.history.report_violation(format!(
                "a client that had seen zxid {} got an answer with zxid {zxid}",
                self.last_zxid
            ));
        }
        self.last_zxid = self.last_zxid.max(zxid);
        if error != SESSION_EXPIRED {
            self.asked_us = asked_us;
        }
        Ok(Reply { zxid, error, record: rest[12..].to_vec() })
    }

    async fn exchange(&mut self, body: &[u8]) -> io::Result<Vec<u8>> {
        let stream = self.stream.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        stream.write_all(&[&(body.len() as u32).to_be_bytes(), body].concat()).await?;
        loop {
            let length = stream.read_u32().await?;
            if length > ANSWER_MAX {
                return Err(io::ErrorKind::InvalidData.into());
            }
            let mut answer = vec![0; length as usize];
            stream.read_exact(&mut answer).await?;
            if answer.get(..4) != Some(&EVENT.to_be_bytes()) {
                return Ok(answer);
            }
            // The event's path follows the header, the event's type and the state of the connection.
            self.watched.remove(text(&answer[24..]).0);
        }
    }

    /// Connects to a random server. Continues the existing session, or creates a new one.
    async fn connect(&mut self) -> io::Result<()> {
        self.stream = Some(self.host.connect().await?);
        let mut body = vec![0; 4];
        body.extend(self.last_zxid.to_be_bytes());
        body.extend(SESSION_MS.to_be_bytes());
        body.extend(self.session.to_be_bytes());
        body.extend(16_i32.to_be_bytes());
        body.extend(self.password);
        body.push(0);
        let response = runtime::time::timeout(ANSWER_TIMEOUT, self.exchange(&body)).await;
        let connect_response = response.unwrap_or(Err(io::ErrorKind::TimedOut.into()))?;
        let session = i64::from_be_bytes(connect_response[8..16].try_into().expect("8 bytes"));
        if session == 0 {
            // The session has expired.
            let is_early = self.host.now_us() + UNREPORTED_US < self.asked_us + SESSION_MS as u64 * 1_000;
            self.history.lost.fetch_add(is_early.into(), Ordering::Relaxed);
            self.note_end(ABANDONED);
            (self.session, self.password) = (0, [0; 16]);
            self.watched.clear();
            return Err(io::ErrorKind::NotFound.into());
        }
        self.session = session;
        self.password = connect_response[20..36].try_into().expect("16 bytes");
        if self.watched.is_empty() {
            return Ok(());
        }
        let paths: Vec<&str> = self.watched.keys().map(String::as_str).collect();
        let command = format!("setwatches zxid={} data={}", self.last_zxid, paths.join(","));
        let (code, record) = requests::request(&command);
        let body = [&WATCHES_SET.to_be_bytes()[..], &code.to_be_bytes(), &record].concat();
        let set = runtime::time::timeout(ANSWER_TIMEOUT, self.exchange(&body)).await;
        match set.unwrap_or(Err(io::ErrorKind::TimedOut.into()))?.get(12..16) {
            Some([0, 0, 0, 0]) => Ok(()),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }
}

impl Client for ZooKeeperClient {
    async fn step(&mut self) {
        let znode = self.host.entropy.below(ZNODES);
        let path = format!("/n{znode}");
        match self.host.entropy.below(100) {
            0..40 => {
                let version = (self.host.entropy.below(2) == 0).then_some(self.versions[znode as usize]);
                let value = self.new_value();
                self.write(ZnodeChange::Set { path, value, version }).await
            }
            40..55 => {
                let value = self.new_value();
                self.write(ZnodeChange::Create { path, value, ephemeral: false, sequential: false }).await
            }
            55..60 => self.write(ZnodeChange::Delete { path }).await,
            60..64 => {
                let (path, value) = (self.own.clone(), self.new_value());
                self.write(ZnodeChange::Create { path, value, ephemeral: true, sequential: false }).await
            }
            64..66 => self.write(ZnodeChange::Delete { path: self.own.clone() }).await,
            66..70 => self.read_path(self.own.clone()).await,
            70..73 => self.hold_lock().await,
            _ => self.read(znode).await,
        };
    }

    async fn look_at_everything(&mut self) {
        loop {
            let value = self.new_value();
            let change = ZnodeChange::Set { path: "/n0".to_owned(), value, version: None };
            if self.write(change).await {
                break;
            }
            self.host.think(100).await;
        }
        for znode in 0..ZNODES {
            while !self.read(znode).await {
                self.host.think(100).await;
            }
        }
    }
}

/// Returns the text at the start of a record, and the rest of the record.
fn text(record: &[u8]) -> (&str, &[u8]) {
    let (length, rest) = record.split_first_chunk().expect("a whole record");
    let (text, rest) = rest.split_at(i32::from_be_bytes(*length) as usize);
    (std::str::from_utf8(text).expect("paths are UTF-8"), rest)
}

/// Decodes a list of texts.
fn names(record: &[u8]) -> impl Iterator<Item = &str> {
    let (count, mut rest) = record.split_first_chunk().expect("a whole record");
    (0..i32::from_be_bytes(*count)).map(move |_| {
        let (name, remaining) = text(rest);
        rest = remaining;
        name
    })
}

/// Decodes the Stat of a znode that contains `value`.
fn observed_znode(stat: &[u8], value: u64) -> ObservedZnode {
    let number = |at: usize| i64::from_be_bytes(stat[at..at + 8].try_into().expect("8 bytes"));
    let version = i32::from_be_bytes(stat[32..36].try_into().expect("4 bytes"));
    ObservedZnode::There(ObservedStat {
        czxid: number(0),
        mzxid: number(8),
        version,
        owner: number(44),
        value,
    })
}
