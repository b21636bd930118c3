//! A client that sends random requests for rows, one at a time, and records what the answers say about the rows.
//!
//! - *Plain rows* are written and deleted without conditions, each by only one client. So the client knows from the
//!   answers whether a later read must find the row.
//! - *Registers* are rows that all clients change with conditions. Their histories are checked at the end, so each
//!   register gets only a limited number of requests.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use porcupine_rs::Operation;

use super::register::{Register, RegisterAnswer, RegisterRequest, operation};
use crate::{
    cql::replicated_tables::{ask, create_keyspace},
    harness::{
        SeededRng,
        cluster::Cluster,
        raw_cql::{
            Frame, ONE, OVERLOADED, QUORUM, READ_FAILURE, READ_TIMEOUT, RawCqlConnection, SERIAL,
            UNAVAILABLE, WRITE_FAILURE, WRITE_TIMEOUT,
        },
    },
};

/// Time limit for an answer. A paused node gives none, and then the client continues at the next node.
const ANSWER_LIMIT: Duration = Duration::from_secs(3);
/// Number of requests after which a client continues at the next node. So nodes that were away get requests again.
const REQUESTS_PER_CONNECTION: u32 = 50;
/// Number of requests for each register.
const REQUESTS_PER_REGISTER: u64 = 40;

/// The rows that all clients use, and the clock of their histories.
pub(super) struct TestedRows {
    /// Addresses of all nodes.
    addresses: Vec<SocketAddr>,
    began: Instant,
    /// Number of requests for registers so far.
    register_requests: AtomicU64,
    /// The last value that any client has read from a register.
    latest_value: AtomicU64,
}

impl TestedRows {
    pub(super) fn create(cluster: &Cluster) -> TestedRows {
        for text in [
            create_keyspace("outages").as_str(),
            "CREATE TABLE outages.plain (id text PRIMARY KEY)",
            "CREATE TABLE outages.registers (id text PRIMARY KEY, v text)",
        ] {
            ask(&cluster.nodes[0], ONE, text).unwrap();
        }
        TestedRows {
            addresses: cluster.nodes.iter().map(|node| node.cql()).collect(),
            began: Instant::now(),
            register_requests: AtomicU64::new(0),
            latest_value: AtomicU64::new(0),
        }
    }

    /// Returns the number of registers that clients have used.
    pub(super) fn registers(&self) -> u64 {
        self.register_requests.load(Ordering::Relaxed).div_ceil(REQUESTS_PER_REGISTER)
    }

    fn now_us(&self) -> i64 {
        self.began.elapsed().as_micros() as i64
    }
}

enum Answer {
    Result(Frame),
    /// The request had no effect, and never will.
    Rejected,
    /// The request may have had an effect, or may still have it.
    Unknown,
}

/// The state of a plain row, as far as its client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlainRow {
    Present,
    Absent,
    Unknown,
}

impl PlainRow {
    /// Checks the result of a read.
    fn check(self, id: &str, is_found: bool) {
        let is_right = match self {
            PlainRow::Present => is_found,
            PlainRow::Absent => !is_found,
            PlainRow::Unknown => true,
        };
        assert!(is_right, "the row {id} must be {self:?}");
    }
}

/// A client, and what it knows about the rows.
pub(super) struct RowClient {
    tested_rows: Arc<TestedRows>,
    number: u64,
    random: SeededRng,
    /// Index of the current node's address.
    at: usize,
    connection: Option<RawCqlConnection>,
    /// Number of requests before the client continues at the next node.
    requests_left: u32,
    /// The last value that this client wrote to a register. Each client uses its own range of values.
    value: u64,
    plain_rows: Vec<PlainRow>,
    /// Requests for registers, each with the number of the register.
    pub(super) register_history: Vec<(u64, Operation<Register>)>,
    /// Number of successful requests.
    pub(super) answered: usize,
}

impl RowClient {
    pub(super) fn new(tested_rows: Arc<TestedRows>, number: u64) -> RowClient {
        RowClient {
            at: number as usize % tested_rows.addresses.len(),
            tested_rows,
            number,
            random: SeededRng(number),
            connection: None,
            requests_left: REQUESTS_PER_CONNECTION,
            value: (number + 1) << 32,
            plain_rows: Vec::new(),
            register_history: Vec::new(),
            answered: 0,
        }
    }

    /// Sends one random request.
    pub(super) fn step(&mut self) {
        match self.random.below(10) {
            0..3 => self.insert_plain_row(),
            3..5 => self.use_plain_row(),
            _ => self.use_register(),
        }
    }

    /// Checks all plain rows of this client. `found` contains the ids of the plain rows that a node stores.
    pub(super) fn check_plain_rows(&self, found: &BTreeSet<String>) {
        for (nth, row) in self.plain_rows.iter().enumerate() {
            let id = self.id_of(nth);
            row.check(&id, found.contains(&id));
        }
    }

    fn id_of(&self, plain_row: usize) -> String {
        format!("{}-{plain_row}", self.number)
    }

    fn insert_plain_row(&mut self) {
        let id = self.id_of(self.plain_rows.len());
        let row = match self.ask(QUORUM, &format!("INSERT INTO outages.plain (id) VALUES ('{id}')")) {
            Answer::Result(_) => PlainRow::Present,
            Answer::Rejected => PlainRow::Absent,
            Answer::Unknown => PlainRow::Unknown,
        };
        self.plain_rows.push(row);
    }

    /// Reads one of this client's plain rows, or deletes it.
    fn use_plain_row(&mut self) {
        if self.plain_rows.is_empty() {
            return;
        }
        let nth = self.random.below(self.plain_rows.len() as u64) as usize;
        let (id, row) = (self.id_of(nth), self.plain_rows[nth]);
        // Rows whose state is unknown are never deleted. A paused node may still execute the insertion, and its
        // timestamp would then be later than that of the deletion.
        if row == PlainRow::Present && self.random.below(2) == 0 {
            match self.ask(QUORUM, &format!("DELETE FROM outages.plain WHERE id = '{id}'")) {
                Answer::Result(_) => self.plain_rows[nth] = PlainRow::Absent,
                Answer::Rejected => {}
                Answer::Unknown => self.plain_rows[nth] = PlainRow::Unknown,
            }
        } else if let Answer::Result(found) =
            self.ask(QUORUM, &format!("SELECT id FROM outages.plain WHERE id = '{id}'"))
        {
            row.check(&id, !texts(&found).is_empty());
        }
    }

    /// Sends a random request for the current register.
    fn use_register(&mut self) {
        let nth = self.tested_rows.register_requests.fetch_add(1, Ordering::Relaxed);
        self.value += 1;
        let request = match self.random.below(10) {
            0..2 => RegisterRequest::Create(self.value),
            2..6 => {
                let latest = self.tested_rows.latest_value.load(Ordering::Relaxed);
                RegisterRequest::Replace(latest, self.value)
            }
            6 => RegisterRequest::Delete,
            _ => RegisterRequest::Read,
        };
        self.ask_register(nth / REQUESTS_PER_REGISTER, request);
    }

    /// Sends a request for a register, and records it. Returns whether it was successful.
    pub(super) fn ask_register(&mut self, register: u64, request: RegisterRequest) -> bool {
        let is_read = request == RegisterRequest::Read;
        let began_us = self.tested_rows.now_us();
        let received = self.ask(if is_read { SERIAL } else { QUORUM }, &statement(register, request));
        let ended_us = self.tested_rows.now_us();
        let answer = match received {
            Answer::Result(result) if is_read => {
                RegisterAnswer::Found(texts(&result).first().map(|value| value.parse().expect("a number")))
            }
            // The result has one row. If the change was applied, the row contains only the value `true`.
            Answer::Result(result) => RegisterAnswer::Applied(result.body.ends_with(&[0, 0, 0, 1, 1])),
            Answer::Unknown if !is_read => RegisterAnswer::Unknown,
            Answer::Rejected | Answer::Unknown => return false,
        };
        if let RegisterAnswer::Found(Some(value)) = answer {
            self.tested_rows.latest_value.store(value, Ordering::Relaxed);
        }
        self.register_history.push((register, operation(began_us, ended_us, request, answer)));
        answer != RegisterAnswer::Unknown
    }

    /// Executes a statement at the current node. Unless it succeeds, the client continues at the next node.
    fn ask(&mut self, level: u16, text: &str) -> Answer {
        if self.requests_left == 0 {
            self.change_node();
        }
        self.requests_left -= 1;
        if self.connection.is_none() {
            self.connection = RawCqlConnection::start(self.tested_rows.addresses[self.at], ANSWER_LIMIT).ok();
        }
        let Some(connection) = &mut self.connection else {
            self.change_node();
            return Answer::Rejected;
        };
        let Ok(frame) = connection.query_at(level, text) else {
            self.change_node();
            return Answer::Unknown;
        };
        let Some((code, message)) = frame.error() else {
            self.answered += 1;
            return Answer::Result(frame);
        };
        self.change_node();
        match code {
            UNAVAILABLE | OVERLOADED => Answer::Rejected,
            // If a request takes longer than a change of the owners of its row, some of them reject it.
            WRITE_TIMEOUT | READ_TIMEOUT | WRITE_FAILURE | READ_FAILURE => Answer::Unknown,
            _ => panic!("{text}: error {code:#x}: {message}"),
        }
    }

    fn change_node(&mut self) {
        self.at = (self.at + 1) % self.tested_rows.addresses.len();
        self.connection = None;
        self.requests_left = REQUESTS_PER_CONNECTION;
    }
}

fn statement(register: u64, request: RegisterRequest) -> String {
    match request {
        RegisterRequest::Create(value) => {
            format!("INSERT INTO outages.registers (id, v) VALUES ('{register}', '{value}') IF NOT EXISTS")
        }
        RegisterRequest::Replace(old, new) => {
            format!("UPDATE outages.registers SET v = '{new}' WHERE id = '{register}' IF v = '{old}'")
        }
        RegisterRequest::Delete => format!("DELETE FROM outages.registers WHERE id = '{register}' IF EXISTS"),
        RegisterRequest::Read => format!("SELECT v FROM outages.registers WHERE id = '{register}'"),
    }
}

fn texts(result: &Frame) -> Vec<String> {
    result.texts().expect("a column of texts")
}
