//! Tests a ZooKeeper session that moves to another connection while requests are in flight on the first connection.
//! Each of these requests takes effect once, in order and before the move, or never. Every request that was answered on
//! the first connection has taken effect. After the move, none of the old requests takes effect, even if the session
//! ends at once.
//!
//! The test expects the behaviour of ZooKeeper 3.9.5. To run the test on another server, set `HOLDFAST_MOVES_AT` to its
//! address.

use std::{io::Write, net::SocketAddr, time::Duration};

use zookeeper::script::requests;

use crate::harness::{
    Server,
    raw_zookeeper::{RawZooKeeperConnection, connect_as, opcode, read, request},
};

const EPHEMERAL: i32 = 1;
const ROUNDS: usize = 80;

fn create(path: &str, mode: i32) -> Vec<u8> {
    requests::create(path, None, &requests::EVERYONE, mode)
}

/// Opens a new connection for `session`. Returns the connection and the server's ConnectResponse.
fn connected(address: SocketAddr, session: i64, password: &[u8; 16]) -> (RawZooKeeperConnection, Vec<u8>) {
    let mut stream = RawZooKeeperConnection::silent(address);
    stream.write_all(&connect_as(30_000, session, password)).unwrap();
    let response = read(&mut stream).unwrap();
    (RawZooKeeperConnection { stream }, response)
}

/// Returns the sorted names of a znode's children.
fn children(connection: &mut RawZooKeeperConnection, xid: i32, path: &str) -> Vec<String> {
    let (error, body) = connection.call(xid, opcode::GET_CHILDREN, &requests::look(path, false)).unwrap();
    assert_eq!(error, 0);
    let mut rest = &body[4..];
    let mut names = Vec::new();
    while let Some((length, more)) = rest.split_first_chunk() {
        let (name, more) = more.split_at(u32::from_be_bytes(*length) as usize);
        names.push(String::from_utf8(name.to_vec()).unwrap());
        rest = more;
    }
    names.sort();
    names
}

/// Reads from a connection until the server closes it. Returns the xids of all responses.
fn answered(mut conn: RawZooKeeperConnection) -> Vec<i32> {
    let mut xids = Vec::new();
    loop {
        match read(&mut conn.stream) {
            Ok(body) => {
                assert_eq!(body[12..16], [0; 4], "a creation failed");
                xids.push(i32::from_be_bytes(body[..4].try_into().unwrap()));
            }
            Err(error) => {
                let kind = error.kind();
                assert_ne!(
                    kind,
                    std::io::ErrorKind::WouldBlock,
                    "the server did not close the first connection"
                );
                return xids;
            }
        }
    }
}

/// Moves a session while requests for `count` ephemeral znodes below `parent` are in flight. Returns how many of the
/// znodes were created. If `ends` is true, the session is closed right after the move.
fn round(
    address: SocketAddr,
    observer: &mut RawZooKeeperConnection,
    xid: i32,
    parent: &str,
    count: i32,
    ends: bool,
) -> usize {
    assert_eq!(observer.call(xid, opcode::CREATE, &create(parent, 0)).unwrap().0, 0);
    let (mut first, response) = connected(address, 0, &[0; 16]);
    let session = i64::from_be_bytes(response[8..16].try_into().unwrap());
    let password = response[20..36].try_into().unwrap();
    let burst =
        (1..=count).flat_map(|n| request(n, opcode::CREATE, &create(&format!("{parent}/{n:03}"), EPHEMERAL)));
    first.stream.write_all(&burst.collect::<Vec<u8>>()).unwrap();

    let (mut second, response) = connected(address, session, &password);
    assert_eq!(response[8..16], session.to_be_bytes(), "the session continues");
    let created = if ends {
        assert_eq!(second.call(1, opcode::CLOSE, &[]).unwrap().0, 0);
        Vec::new()
    } else {
        assert_eq!(second.call(1, opcode::SYNC, &requests::text(parent)).unwrap().0, 0);
        children(&mut second, 2, parent)
    };
    // The server has answered the first requests without a gap, in order.
    let acknowledged = answered(first);
    assert_eq!(acknowledged, (1..=acknowledged.len() as i32).collect::<Vec<_>>());
    // From now on, nothing may change.
    std::thread::sleep(Duration::from_millis(3));
    assert_eq!(children(observer, xid + 1, parent), created, "{parent} changed after the move");
    if !ends {
        let expected: Vec<String> = (1..=created.len()).map(|n| format!("{n:03}")).collect();
        assert_eq!(created, expected, "only the first requests took effect, without a gap");
        assert!(
            created.len() >= acknowledged.len(),
            "{} creations were acknowledged, but these exist: {created:?}",
            acknowledged.len()
        );
        assert_eq!(second.call(3, opcode::CLOSE, &[]).unwrap().0, 0);
    }
    assert_eq!(
        children(observer, xid + 2, parent),
        Vec::<String>::new(),
        "ephemeral znodes are deleted with their session"
    );
    created.len().max(acknowledged.len())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn requests_in_flight_take_effect_before_the_session_moves_or_never() {
    let (_server, address) = match std::env::var("HOLDFAST_MOVES_AT") {
        Ok(address) => (None, address.parse().expect("an address")),
        Err(_) => {
            let server = Server::start("moves");
            let address = server.zookeeper();
            (Some(server), address)
        }
    };
    let mut observer = RawZooKeeperConnection::open(address);
    assert_eq!(observer.call(1, opcode::CREATE, &create("/moves", 0)).unwrap().0, 0);
    let (mut done, mut sent) = (0, 0);
    for at in 0..ROUNDS {
        let count = 1 + (at as i32 * 37) % 200;
        let parent = format!("/moves/{at:03}");
        done += round(address, &mut observer, 10 + at as i32 * 4, &parent, count, at % 3 == 2);
        sent += count as usize;
    }
    println!("{done} of {sent} requests in flight took effect");
}
