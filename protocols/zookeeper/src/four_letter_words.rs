//! Four-letter words: commands that operators and monitoring tools send instead of a connect request.
//!
//! The server recognises a word by the first four bytes of a connection. As the length of a frame, these bytes would be
//! far above the limit, so they cannot belong to a connect request. If a word is not in the whitelist, the server
//! responds with ZooKeeper's message for this case. The responses have ZooKeeper's lines and field names. `mntr` and
//! `cons` contain only the fields that apply to this server.
//!
//! If clients must log in, everyone gets an answer to [`PUBLIC`] words. The other words show paths, addresses and
//! sessions, or change something. They need a permission on the cluster. A word is the first thing that a client sends,
//! so a client can only log in with its certificate.

mod dump;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::{self, Write},
    sync::{Arc, atomic::Ordering},
};

use api::{Permission, RaftRole, ReadTier};
use core_types::Error;
use protocol_common::DataFolders;

use crate::{
    client_connection::{ClientConnection, ConnectionPhase, Service},
    quota,
    watches::ConnectionId,
    wire::request::opcode,
};

/// Version that clients and tools see. Clients enable features according to this version, so it is the version of
/// ZooKeeper with which this server is compatible.
const VERSION: &str = concat!("3.9.5-holdfast-", env!("CARGO_PKG_VERSION"), ", built on an unknown day");

/// Function that appends the response to a word.
type CommandFn = fn(&Service, &mut String) -> fmt::Result;

/// Every word that ZooKeeper 3.9 knows, with the function that answers it.
const WORDS: [(&str, CommandFn); 18] = [
    ("conf", configuration),
    ("cons", connections),
    ("crst", reset_connections),
    ("dirs", directories),
    ("dump", dump::dump),
    ("envi", environment),
    ("gtmk", trace_mask),
    ("hash", digests),
    ("isro", |_, text| text.write_str("rw")),
    ("mntr", monitor),
    ("ruok", |_, text| text.write_str("imok")),
    ("srst", reset),
    ("srvr", server),
    ("stat", statistics),
    ("stmk", trace_mask),
    ("wchc", watches_by_session),
    ("wchp", watches_by_path),
    ("wchs", watches),
];

/// Words that are answered without a login. Clients and load balancers use them to find out whether a server works.
const PUBLIC: [&str; 3] = ["isro", "ruok", "srvr"];

/// Words that change something on the server.
const CHANGING: [&str; 3] = ["crst", "srst", SETS_MASK];

/// The word that sets the trace mask. No other word has an argument. The argument is eight bytes, big-endian.
const SETS_MASK: &str = "stmk";

/// Result of looking for a four-letter word at the start of the input.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CommandInput {
    /// There is no word, or fewer than four bytes have arrived.
    Nothing,
    /// The word's argument is incomplete.
    Unfinished,
    /// The response to a word.
    Word(String),
}

/// Executes the four-letter word at the start of `input`, if there is one. `check` fails unless the client has a
/// permission on the cluster.
pub(crate) fn parse_command(
    service: &Service,
    input: &[u8],
    check: impl Fn(Permission) -> Result<(), Error>,
) -> CommandInput {
    let server = &service.server;
    let Some((first, rest)) = input.split_first_chunk::<4>() else { return CommandInput::Nothing };
    let Some((word, answer)) = WORDS.into_iter().find(|(word, _)| word.as_bytes() == first) else {
        return CommandInput::Nothing;
    };
    let named = |entry: &String| entry == word || entry == "*";
    if word != "srvr" && !server.settings.four_letter_words.iter().any(named) {
        return CommandInput::Word(format!("{word} is not executed because it is not in the whitelist.\n"));
    }
    let permission = if CHANGING.contains(&word) { Permission::Alter } else { Permission::Describe };
    if !PUBLIC.contains(&word)
        && let Err(error) = check(permission)
    {
        return CommandInput::Word(format!("{word} is not executed: {}.\n", error.message));
    }
    if word == SETS_MASK {
        let Some(mask) = rest.first_chunk() else { return CommandInput::Unfinished };
        server.trace_mask.store(i64::from_be_bytes(*mask), Ordering::Relaxed);
    }
    let mut text = String::new();
    answer(service, &mut text).expect("writing to a string does not fail");
    CommandInput::Word(text)
}

/// Appends the trace mask. In ZooKeeper, the mask selects log lines of the level TRACE. This server has no such lines
/// and only stores the mask.
fn trace_mask(service: &Service, text: &mut String) -> fmt::Result {
    write!(text, "{}", service.server.trace_mask.load(Ordering::Relaxed))
}

/// Lists the last transactions whose zxid is a multiple of 128, each with a digest of the tree. The digest is always 0,
/// as in a ZooKeeper with `zookeeper.digest.enabled=false`. Real digests would cost two checksums of a path and its
/// data for every write.
fn digests(service: &Service, text: &mut String) -> fmt::Result {
    let server = &service.server;
    const EVERY: i64 = 128;
    const KEPT: i64 = 1024;
    let last = server.lock().replica.zxid / EVERY;
    let first = (server.restored_zxid.load(Ordering::Relaxed) / EVERY).max(last.saturating_sub(KEPT));
    (first..last).try_for_each(|before| writeln!(text, "{:x}: 0", (before + 1) * EVERY))
}

/// Lists the size of the data on disk, in bytes. The data of other protocols is included.
fn directories(service: &Service, text: &mut String) -> fmt::Result {
    let (data_bytes, log_bytes) = service.server.settings.folders.as_ref().map_or((0, 0), DataFolders::bytes);
    writeln!(text, "datadir_size: {data_bytes}\nlogdir_size: {log_bytes}")
}

fn server(service: &Service, text: &mut String) -> fmt::Result {
    writeln!(text, "Zookeeper version: {VERSION}")?;
    counts(service, text)
}

fn statistics(service: &Service, text: &mut String) -> fmt::Result {
    writeln!(text, "Zookeeper version: {VERSION}\nClients:")?;
    for connection in service.connections.all() {
        write_connection(&connection, text)?;
        text.push_str(")\n");
    }
    text.push('\n');
    counts(service, text)
}

/// Appends the lines at the end of `srvr` and `stat`.
fn counts(service: &Service, text: &mut String) -> fmt::Result {
    let server = &service.server;
    let (zxid, nodes, mode) = {
        let state = server.lock();
        (state.replica.zxid, state.replica.tree.size().znodes, mode(state.role))
    };
    let stats = &server.request_stats;
    let latency = stats.latency();
    writeln!(
        text,
        "Latency min/avg/max: {}/{:?}/{}\nReceived: {}\nSent: {}\nConnections: {}\nOutstanding: {}\n\
         Zxid: 0x{zxid:x}\nMode: {mode}\nNode count: {}",
        latency.least_ms,
        latency.average_ms,
        latency.most_ms,
        stats.received.load(Ordering::Relaxed),
        stats.sent.load(Ordering::Relaxed),
        stats.connections.load(Ordering::Relaxed),
        stats.outstanding.load(Ordering::Relaxed),
        node_count(nodes),
    )
}

/// Returns ZooKeeper's name for a Raft role.
fn mode(raft_role: RaftRole) -> &'static str {
    match raft_role {
        RaftRole::Standalone => "standalone",
        RaftRole::Leader => "leader",
        RaftRole::Follower => "follower",
        RaftRole::Learner => "observer",
    }
}

/// Returns the number of znodes as ZooKeeper counts them. ZooKeeper stores the root under two names, and counts it
/// twice.
fn node_count(nodes: u64) -> u64 {
    nodes + 1
}

fn monitor(service: &Service, text: &mut String) -> fmt::Result {
    let server = &service.server;
    let (ephemerals, size, sessions, watches, mode) = {
        let state = server.lock();
        let tree = &state.replica.tree;
        (tree.ephemeral_len(), tree.size(), state.sessions.len(), state.watches.len(), mode(state.role))
    };
    let stats = &server.request_stats;
    let latency = stats.latency();
    let load = |count: &std::sync::atomic::AtomicU64| count.load(Ordering::Relaxed);
    writeln!(text, "zk_version\t{VERSION}\nzk_server_state\t{mode}")?;
    writeln!(text, "zk_avg_latency\t{:?}", latency.average_ms)?;
    for (name, value) in [
        ("ephemerals_count", ephemerals as u64),
        ("num_alive_connections", load(&stats.connections)),
        ("outstanding_requests", load(&stats.outstanding)),
        ("znode_count", node_count(size.znodes)),
        ("global_sessions", sessions as u64),
        ("local_sessions", 0),
        ("packets_sent", load(&stats.sent)),
        ("packets_received", load(&stats.received)),
        ("watch_count", watches as u64),
        ("auth_failed_count", load(&stats.auth_failed)),
        ("min_latency", latency.least_ms),
        ("max_latency", latency.most_ms),
        ("approximate_data_size", size.bytes + 1),
        ("uptime", server.now_ms().saturating_sub(server.since_ms)),
    ] {
        writeln!(text, "zk_{name}\t{value}")?;
    }
    if let Some((open, most)) = runtime::process::open_descriptors() {
        writeln!(text, "zk_open_file_descriptor_count\t{open}\nzk_max_file_descriptor_count\t{most}")?;
    }
    let sums = {
        let tree = &mut server.lock().replica.tree;
        // The znodes that hold the quotas are few and small, so reading them from disk takes little time.
        tree.set_read_tier(ReadTier::Disk);
        let sums = quota::sums(tree);
        tree.set_read_tier(ReadTier::Memory);
        tree.trim(None);
        sums
    };
    for (namespace, sums) in sums {
        for (name, value) in [
            ("count_limit", sums.count_limit),
            ("bytes_limit", sums.bytes_limit),
            ("count_usage", sums.count),
            ("bytes_usage", sums.bytes),
            ("exceeded_error", sums.refused as i64),
        ] {
            writeln!(text, "zk_{namespace}_quota_{name}_per_namespace\t{value}")?;
        }
    }
    Ok(())
}

fn configuration(service: &Service, text: &mut String) -> fmt::Result {
    let server = &service.server;
    let settings = &server.settings;
    if let Some(port) = server.port.get() {
        writeln!(text, "clientPort={port}")?;
    }
    writeln!(
        text,
        "tickTime={}\nmaxClientCnxns=0\nminSessionTimeout={}\nmaxSessionTimeout={}\nserverId=0",
        settings.tick_ms,
        settings.session_timeout_ms(0),
        settings.session_timeout_ms(i32::MAX),
    )
}

fn environment(_: &Service, text: &mut String) -> fmt::Result {
    let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
    writeln!(text, "Environment:\nzookeeper.version={VERSION}\nos.name={os}\nos.arch={arch}")
}

fn connections(service: &Service, text: &mut String) -> fmt::Result {
    for connection in service.connections.all() {
        write_connection(&connection, text)?;
        if let ConnectionPhase::Live(live) = connection.phase() {
            let timeout_ms = service.server.lock().sessions.timeout_ms(live.session).unwrap_or(0);
            let (last, latency) = (&connection.last, connection.request_stats.latency());
            let operation = last_operation(last.opcode.load(Ordering::Relaxed));
            write!(
                text,
                ",sid=0x{:x},lop={operation},est={},to={timeout_ms}",
                live.session, connection.since_ms
            )?;
            // Pings and some other requests have fixed negative xids, which are not shown.
            let xid = last.xid.load(Ordering::Relaxed);
            if xid >= 0 {
                write!(text, ",lcxid=0x{xid:x}")?;
            }
            write!(
                text,
                ",lzxid=0x{:x},lresp={},llat={},minlat={},avglat={},maxlat={}",
                last.zxid.load(Ordering::Relaxed),
                last.at_ms.load(Ordering::Relaxed),
                last.latency_ms.load(Ordering::Relaxed),
                latency.least_ms,
                latency.average_ms as u64,
                latency.most_ms,
            )?;
        }
        text.push_str(")\n");
    }
    text.push('\n');
    Ok(())
}

/// Returns ZooKeeper's abbreviation for an operation.
fn last_operation(code: i32) -> &'static str {
    match code {
        opcode::CREATE_SESSION => "SESS",
        opcode::PING => "PING",
        opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => "CREA",
        opcode::DELETE => "DELE",
        opcode::EXISTS => "EXIS",
        opcode::GET_DATA => "GETD",
        opcode::SET_DATA => "SETD",
        opcode::GET_ACL => "GETA",
        opcode::SET_ACL => "SETA",
        opcode::GET_CHILDREN | opcode::GET_CHILDREN2 => "GETC",
        opcode::SYNC => "SYNC",
        opcode::MULTI => "MULT",
        opcode::MULTI_READ => "MLTR",
        opcode::RECONFIG => "RECO",
        opcode::SET_WATCHES => "SETW",
        opcode::SET_WATCHES2 => "STW2",
        opcode::ADD_WATCH => "ADDW",
        opcode::CHECK_WATCHES => "CHKW",
        opcode::REMOVE_WATCHES => "REMW",
        opcode::GET_EPHEMERALS => "GETE",
        opcode::GET_ALL_CHILDREN_NUMBER => "GETACN",
        opcode::WHO_AM_I => "HOMI",
        opcode::CLOSE_SESSION => "CLOS",
        _ => "NA",
    }
}

/// Appends the beginning of a connection's line.
fn write_connection(connection: &ClientConnection, text: &mut String) -> fmt::Result {
    let stats = &connection.request_stats;
    write!(
        text,
        " /{}[1](queued={},recved={},sent={}",
        connection.context.peer,
        connection.in_flight(),
        stats.received.load(Ordering::Relaxed),
        stats.sent.load(Ordering::Relaxed),
    )
}

fn watches(service: &Service, text: &mut String) -> fmt::Result {
    let state = service.server.lock();
    let (mut connections, mut total) = (BTreeSet::new(), 0);
    let paths = state.watches.paths();
    let path_count = paths.len();
    for (_, ids) in paths {
        for id in ids {
            connections.insert(id);
            total += 1;
        }
    }
    let connections = connections.len();
    writeln!(text, "{connections} connections watching {path_count} paths\nTotal watches:{total}")
}

fn watches_by_session(service: &Service, text: &mut String) -> fmt::Result {
    let sessions = sessions(service);
    let state = service.server.lock();
    let mut by_connection: BTreeMap<ConnectionId, Vec<&str>> = BTreeMap::new();
    for (path, ids) in state.watches.paths() {
        ids.for_each(|id| by_connection.entry(id).or_default().push(path));
    }
    for (id, paths) in by_connection {
        writeln!(text, "0x{:x}", sessions.get(&id).copied().unwrap_or(0))?;
        paths.iter().try_for_each(|path| writeln!(text, "\t{path}"))?;
    }
    text.push('\n');
    Ok(())
}

fn watches_by_path(service: &Service, text: &mut String) -> fmt::Result {
    let sessions = sessions(service);
    let state = service.server.lock();
    for (path, mut ids) in state.watches.paths() {
        writeln!(text, "{path}")?;
        ids.try_for_each(|id| writeln!(text, "\t0x{:x}", sessions.get(&id).copied().unwrap_or(0)))?;
    }
    text.push('\n');
    Ok(())
}

/// Returns the session of every connection that has a session. Must be called before the state is locked, because the
/// locks of connections must be taken first.
fn sessions(service: &Service) -> BTreeMap<ConnectionId, i64> {
    let session_of = |connection: &Arc<ClientConnection>| match connection.phase() {
        ConnectionPhase::Live(live) => Some((connection.id, live.session)),
        ConnectionPhase::Connecting | ConnectionPhase::Over => None,
    };
    service.connections.all().iter().filter_map(session_of).collect()
}

fn reset(service: &Service, text: &mut String) -> fmt::Result {
    service.server.request_stats.reset();
    text.write_str("Server stats reset.\n")
}

fn reset_connections(service: &Service, text: &mut String) -> fmt::Result {
    service.connections.all().iter().for_each(|connection| connection.request_stats.reset());
    text.write_str("Connection stats reset.\n")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use core_types::ErrorKind;

    use super::*;
    use crate::{Settings, testing::TestServer};

    fn server_with(whitelist: &[&str]) -> Arc<Service> {
        let four_letter_words = whitelist.iter().map(|word| (*word).to_owned()).collect();
        let settings = Settings { four_letter_words, ..Settings::default() };
        let service = TestServer::new(settings).service;
        service.server.on_role_change(RaftRole::Standalone);
        service
    }

    fn parse(service: &Service, input: &[u8]) -> CommandInput {
        parse_command(service, input, |_| Ok(()))
    }

    fn answer(service: &Service, word: &str) -> String {
        match parse(service, word.as_bytes()) {
            CommandInput::Word(answer) => answer,
            other => panic!("{word}: {other:?}"),
        }
    }

    #[test]
    fn most_words_need_a_permission() {
        let service = server_with(&["*"]);
        for (word, _) in WORDS {
            let answer_with = |granted: &[Permission]| {
                let check = |permission| match granted.contains(&permission) {
                    true => Ok(()),
                    false => Err(Error::new(ErrorKind::PermissionDenied, "You have not logged in")),
                };
                parse_command(&service, format!("{word}01234567").as_bytes(), check)
            };
            let refused = CommandInput::Word(format!("{word} is not executed: You have not logged in.\n"));
            let is_changing = ["crst", "srst", "stmk"].contains(&word);
            assert_eq!(answer_with(&[]) != refused, ["isro", "ruok", "srvr"].contains(&word), "{word}");
            assert_eq!(answer_with(&[Permission::Describe]) == refused, is_changing, "{word}");
            assert_ne!(answer_with(&[Permission::Describe, Permission::Alter]), refused, "{word}");
        }
    }

    #[test]
    fn only_whitelisted_words_are_answered() {
        let some = server_with(&["ruok"]);
        assert_eq!(parse(&some, b"nope"), CommandInput::Nothing);
        assert_eq!(parse(&some, b"ruo"), CommandInput::Nothing);
        assert_eq!(answer(&some, "ruok"), "imok");
        assert_eq!(answer(&some, "envi"), "envi is not executed because it is not in the whitelist.\n");
        let srvr = answer(&some, "srvr");
        assert!(srvr.starts_with("Zookeeper version: 3.9.5-"), "{srvr}");
        assert!(srvr.ends_with("\nZxid: 0x0\nMode: standalone\nNode count: 5\n"), "{srvr}");
        let all = server_with(&["*"]);
        for (word, _) in WORDS {
            assert!(!answer(&all, &format!("{word}01234567")).contains("whitelist"), "{word}");
            assert!(word == "ruok" || word == "srvr" || answer(&some, word).contains("whitelist"), "{word}");
        }
    }

    /// ZooKeeper 3.9.5 responds in the same way: with the mask and nothing else.
    #[test]
    fn the_trace_mask_can_be_set() {
        let service = server_with(&["gtmk", "stmk"]);
        assert_eq!(answer(&service, "gtmk"), "306");
        for mask in [2, -1, i64::MIN, 306] {
            let bytes = [&b"stmk"[..], &mask.to_be_bytes()].concat();
            for missing in 1..=8 {
                assert_eq!(parse(&service, &bytes[..bytes.len() - missing]), CommandInput::Unfinished);
            }
            assert_eq!(parse(&service, &bytes), CommandInput::Word(mask.to_string()));
            assert_eq!(answer(&service, "gtmk"), mask.to_string());
        }
    }

    /// A ZooKeeper 3.9.5 with `zookeeper.digest.enabled=false` responds in this way after 0x130 transactions.
    #[test]
    fn digests_are_always_zero() {
        let service = server_with(&["hash"]);
        let after = |zxid| {
            service.server.lock().replica.zxid = zxid;
            answer(&service, "hash")
        };
        assert_eq!((after(127).as_str(), after(128).as_str()), ("", "80: 0\n"));
        assert_eq!(after(0x130), "80: 0\n100: 0\n");
        let many = after(5000 * 128);
        assert_eq!(many.lines().count(), 1024);
        assert!(many.starts_with("7c480: 0\n") && many.ends_with("\n9c400: 0\n"), "{many}");
        service.server.restored_zxid.store(4999 * 128 + 5, Ordering::Relaxed);
        assert_eq!(after(5000 * 128), "9c400: 0\n", "transactions before the start are not listed");
    }

    #[test]
    fn dirs_reports_the_total_size_of_the_files() {
        let disk = runtime::Disk::in_memory();
        for (name, bytes) in [("data/a", 30), ("data/b", 12), ("journal/a", 5)] {
            disk.make_folder(name.split_once('/').unwrap().0).unwrap();
            disk.create(name, bytes).unwrap();
        }
        let folders = DataFolders { disk, data: "data", log: "journal" };
        let settings = Settings {
            four_letter_words: vec!["dirs".to_owned()],
            folders: Some(folders),
            ..Settings::default()
        };
        let service = TestServer::new(settings).service;
        assert_eq!(answer(&service, "dirs"), "datadir_size: 42\nlogdir_size: 5\n");
    }
}
