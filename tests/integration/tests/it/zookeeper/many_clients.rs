//! Tests the ZooKeeper server under unusual load: thousands of idle sessions with watches, a client that does not
//! receive its watch events, and a `multi` request with ten thousand operations.

use std::{
    io::{ErrorKind, Read, Write},
    time::Duration,
};

use zookeeper::script::requests;

use crate::{
    harness::{
        Program, Server, eventually, http,
        raw_zookeeper::{self, RawZooKeeperConnection, opcode},
    },
    need_python,
};

const SESSIONS: u64 = 5_000;

/// Maximum memory for an idle session, in bytes. A release build needs less than half of this memory.
const SESSION_BYTES_MAX: u64 = 8 << 10;

/// Time limit for a step of `zookeeper/crowd.py`, on a busy machine.
const STEP: Duration = Duration::from_secs(100);

/// Encodes a create request for an empty znode that everyone may access.
fn create_record(path: &str) -> Vec<u8> {
    requests::create(path, Some(b""), &requests::EVERYONE, 0)
}

fn create(connection: &mut RawZooKeeperConnection, xid: i32, path: &str) {
    assert_eq!(connection.call(xid, opcode::CREATE, &create_record(path)).unwrap().0, 0);
}

/// Encodes a setData request for any version.
fn set_data(path: &str) -> Vec<u8> {
    requests::set_data(path, Some(b"x"), -1)
}

/// Encodes an addWatch request for a persistent recursive watch.
fn watch_all(path: &str) -> Vec<u8> {
    requests::versioned(path, 1)
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn thousands_of_idle_sessions_need_little_memory_and_all_get_events() {
    need_python!();
    let server = Server::start("crowd");
    let mut first = RawZooKeeperConnection::open(server.zookeeper());
    create(&mut first, 1, "/hot");
    // Without closing it here, this session would expire while the other sessions are opened.
    assert_eq!(first.call(2, opcode::CLOSE, &[]).unwrap().0, 0);
    let before = server.resident_bytes();
    let mut crowd = Program::start(&server, "zookeeper/crowd.py", &[&SESSIONS.to_string()]);
    crowd.expect("held", STEP);
    let each = server.resident_bytes().saturating_sub(before) / SESSIONS;
    assert!(each < SESSION_BYTES_MAX, "an idle session costs {each} bytes");

    let log_bytes = |server: &Server| http::metric(server.http(), "holdfast_wal_bytes_total");
    let logged = log_bytes(&server);
    assert!(logged > 0.0);
    crowd.tell("ping");
    crowd.expect("pinged", STEP);
    assert_eq!(log_bytes(&server), logged, "heartbeats write nothing to the log");

    crowd.tell("watch");
    crowd.expect("watching", STEP);
    let mut connection = RawZooKeeperConnection::open(server.zookeeper());
    for xid in 1..4 {
        assert_eq!(connection.call(xid, opcode::SET_DATA, &set_data("/hot")).unwrap().0, 0);
    }
    crowd.tell("events 3");
    crowd.expect("received", STEP);
    assert!(crowd.close_input().last().is_some());
    // Sessions that have ended must not keep memory. Otherwise a second crowd would need more memory.
    let mut again = Program::start(&server, "zookeeper/crowd.py", &[&SESSIONS.to_string()]);
    again.expect("held", STEP);
    let twice = server.resident_bytes().saturating_sub(before) / SESSIONS;
    assert!(twice < 2 * SESSION_BYTES_MAX, "after a second crowd a session costs {twice} bytes");
}

/// Length of the znode's name, in bytes. Each event of the znode contains the name.
const LONG: usize = 50_000;

/// Number of events. Together, these events are too large for the buffers that the server and the kernel have for one
/// client.
const EVENTS: usize = 1_200;
/// Number of events by which a reader may be behind the writer.
const BEHIND: usize = 50;

#[test]
#[ignore = "cargo xtask test --more"]
fn only_the_watcher_that_does_not_read_is_disconnected() {
    let mut server = Server::start("slow-reader");
    let long = format!("/{}", "n".repeat(LONG));
    let mut connection = RawZooKeeperConnection::open(server.zookeeper());
    create(&mut connection, 1, &long);
    let mut watchers: Vec<RawZooKeeperConnection> =
        (0..3).map(|_| RawZooKeeperConnection::open(server.zookeeper())).collect();
    for watcher in &mut watchers {
        assert_eq!(watcher.call(1, opcode::ADD_WATCH, &watch_all("/")).unwrap().0, 0);
    }
    let mut stalled = watchers.pop().unwrap();
    let (progress, readers): (Vec<_>, Vec<_>) = watchers
        .into_iter()
        .map(|mut watcher| {
            let (has_read, progress) = std::sync::mpsc::channel();
            let reader = std::thread::spawn(move || {
                let mut zxid = 0;
                for nth in 0..EVENTS {
                    // On a busy machine the loop takes longer than the session timeout, so the watcher needs
                    // heartbeats.
                    if nth % 100 == 0 {
                        watcher.stream.write_all(&raw_zookeeper::request(-2, opcode::PING, &[])).unwrap();
                    }
                    let mut event = raw_zookeeper::read(&mut watcher.stream).unwrap();
                    while event[..4] == (-2i32).to_be_bytes() {
                        event = raw_zookeeper::read(&mut watcher.stream).unwrap();
                    }
                    let next = i64::from_be_bytes(event[4..12].try_into().unwrap());
                    assert!(event[..4] == [0xff; 4] && next > zxid, "events in order");
                    zxid = next;
                    has_read.send(()).unwrap();
                }
            });
            (progress, reader)
        })
        .unzip();
    for event in 0..EVENTS {
        assert_eq!(connection.call(2 + event as i32, opcode::SET_DATA, &set_data(&long)).unwrap().0, 0);
        // The writer waits for the readers, which may get no processor time for a while on a busy machine. Only the
        // stalled watcher may fall behind.
        if event >= BEHIND {
            progress.iter().for_each(|reader| reader.recv().unwrap());
        }
    }
    for reader in readers {
        reader.join().unwrap();
    }
    let resident = server.resident_bytes();
    assert!(resident < 256 << 20, "{resident} bytes resident");
    eventually("the stalled watcher is disconnected", Duration::from_secs(10), || {
        let dropped = http::metric(server.http(), "holdfast_protocol_dropped_connections_total");
        (dropped >= 1.0).then_some(())
    });
    // The stalled watcher gets the events that were already sent and then the end of the connection, but never all
    // events.
    let mut got = 0;
    let mut buffer = vec![0; 1 << 20];
    loop {
        match stalled.stream.read(&mut buffer) {
            Ok(0) => break,
            Ok(bytes) => got += bytes,
            Err(error) => {
                assert_eq!(error.kind(), ErrorKind::ConnectionReset);
                break;
            }
        }
    }
    assert!(got < EVENTS * LONG, "{got} bytes");
    assert!(server.runs());
}

const OPERATIONS: i32 = 10_000;

#[test]
#[ignore = "cargo xtask test --more"]
fn a_multi_of_ten_thousand_operations_is_atomic_and_survives_a_crash() {
    let mut server = Server::start("long-multi");
    let mut connection = RawZooKeeperConnection::open(server.zookeeper());
    let mut other = RawZooKeeperConnection::open(server.zookeeper());
    let multi = |paths: &mut dyn Iterator<Item = String>| {
        let operations: Vec<_> = paths.map(|path| (opcode::CREATE, create_record(&path))).collect();
        requests::transaction(&operations)
    };
    let (code, answer) =
        connection.call(1, opcode::MULTI, &multi(&mut (0..OPERATIONS).map(|n| format!("/{n:05}")))).unwrap();
    // Each result in the response consists of a header and the path.
    assert_eq!((code, answer.len()), (0, OPERATIONS as usize * (9 + 4 + 6) + 9));
    let count = |conn: &mut RawZooKeeperConnection, xid| {
        let (code, answer) = conn.call(xid, opcode::COUNT, &requests::text("/")).unwrap();
        assert_eq!(code, 0);
        i32::from_be_bytes(answer.try_into().unwrap())
    };
    // Every server also has three system znodes.
    let all = OPERATIONS + 3;
    assert_eq!(count(&mut other, 1), all);
    // If the last operation fails, none of the other operations takes effect.
    let mut paths = (1..OPERATIONS).map(|n| format!("/again-{n:05}")).chain(["/00000".to_owned()]);
    assert_eq!(
        connection.call(2, opcode::MULTI, &multi(&mut paths)).unwrap().0,
        0,
        "the response is a success that contains the errors"
    );
    assert_eq!(count(&mut other, 2), all);
    server.kill();
    server.restart();
    assert_eq!(count(&mut RawZooKeeperConnection::open(server.zookeeper()), 1), all);
}
