//! Load on the catalog: clients of every node create and drop keyspaces, often the same keyspace at the same time.
//! Afterwards all nodes must have every acknowledged change, and no keyspace may have been created twice.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use crate::harness::{
    Server,
    cluster::LIMIT,
    eventually,
    raw_cql::{self, RawCqlConnection},
};

const ANSWER_LIMIT: Duration = Duration::from_secs(3);
/// Pause between the statements of a client. The pause limits the load, because every definition goes to all nodes and
/// is checked at the end.
const PAUSE: Duration = Duration::from_millis(20);

/// Keyspaces that one client has used, by the answer that the client got.
#[derive(Debug, Default)]
pub(crate) struct DefinitionAnswers {
    /// Keyspaces that the client created.
    made: Vec<String>,
    /// Keyspaces that exist although this client's statement had no effect: another client had created the keyspace, or
    /// the server rejected the drop.
    there: Vec<String>,
    /// Keyspaces that the client dropped. No other client used these names.
    gone: Vec<String>,
    /// Number of statements with an unknown outcome.
    pub(crate) unknown: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Done,
    Exists,
    Refused,
    Unknown,
}

/// Creates and drops keyspaces through one node until `stop` is set.
pub(crate) fn define(node: usize, address: SocketAddr, stop: &AtomicBool) -> DefinitionAnswers {
    let mut definition_answers = DefinitionAnswers::default();
    let mut conn = None;
    for nth in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        // All clients create the `common` keyspaces. The `own` keyspaces belong to one client, which drops half of
        // them.
        let (common, own) = (format!("common_{nth}"), format!("own_{node}_{nth}"));
        for name in [common, own.clone()] {
            match ask(&mut conn, address, &create(&name)) {
                Outcome::Done => definition_answers.made.push(name),
                Outcome::Exists if name == own => panic!("{name} existed before its only client created it"),
                Outcome::Exists => definition_answers.there.push(name),
                Outcome::Refused => {}
                Outcome::Unknown => definition_answers.unknown += 1,
            }
        }
        if nth % 2 == 0 && definition_answers.made.last() == Some(&own) {
            definition_answers.made.pop();
            match ask(&mut conn, address, &format!("DROP KEYSPACE {own}")) {
                Outcome::Done => definition_answers.gone.push(own),
                Outcome::Refused => definition_answers.there.push(own),
                Outcome::Exists => panic!("DROP KEYSPACE was answered with AlreadyExists"),
                Outcome::Unknown => definition_answers.unknown += 1,
            }
        }
        std::thread::sleep(PAUSE);
    }
    definition_answers
}

/// Compares the answers of all clients with the keyspaces that the nodes know. Returns the number of keyspaces.
pub(crate) fn judge(nodes: &[Server], clients: &[DefinitionAnswers]) -> usize {
    let all: Vec<BTreeSet<String>> = eventually("all nodes know the same keyspaces", LIMIT, || {
        let all: Option<Vec<_>> = nodes.iter().map(|node| keyspaces(node.cql())).collect();
        all.filter(|all| all.iter().all(|one| *one == all[0]))
    });
    let mut made = BTreeSet::new();
    for answers in clients {
        for name in &answers.made {
            assert!(made.insert(name), "{name} was created twice");
        }
        for name in answers.made.iter().chain(&answers.there) {
            assert!(all[0].contains(name), "{name} existed and is missing now");
        }
        for name in &answers.gone {
            assert!(!all[0].contains(name), "{name} was dropped and still exists");
        }
    }
    all[0].len()
}

fn create(name: &str) -> String {
    format!(
        "CREATE KEYSPACE {name} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}"
    )
}

fn ask(connection: &mut Option<RawCqlConnection>, address: SocketAddr, statement: &str) -> Outcome {
    if connection.is_none() {
        *connection = RawCqlConnection::start(address, ANSWER_LIMIT).ok();
    }
    let Some(open) = connection else {
        std::thread::sleep(PAUSE);
        return Outcome::Refused;
    };
    let Ok(answer) = open.query(statement) else {
        *connection = None;
        return Outcome::Unknown;
    };
    match answer.error() {
        None => Outcome::Done,
        Some((raw_cql::ALREADY_EXISTS, _)) => Outcome::Exists,
        Some((raw_cql::OVERLOADED | raw_cql::UNAVAILABLE, _)) => Outcome::Refused,
        Some((raw_cql::SERVER_ERROR, _)) => Outcome::Unknown,
        Some(other) => panic!("{statement}: {other:?}"),
    }
}

/// Returns the keyspaces that a node knows, without the system keyspaces.
fn keyspaces(address: SocketAddr) -> Option<BTreeSet<String>> {
    let mut connection = RawCqlConnection::start(address, ANSWER_LIMIT).ok()?;
    let answer = connection.query("SELECT keyspace_name FROM system_schema.keyspaces").ok()?;
    let names = answer.texts()?.into_iter().filter(|name| !name.starts_with("system"));
    Some(names.collect())
}
