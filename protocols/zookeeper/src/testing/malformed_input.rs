//! Tests with malformed and excessive input. Such input must not affect other clients, and a wrong length must not
//! cause a large allocation.
#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::{TestServer, client::*};
use crate::{
    Settings,
    fuzzing::{kazoo, recording},
    wire::request::opcode,
};

/// Sends the requests of [`recording`] in pieces of these sizes, and returns the responses.
fn replies(pieces: impl Iterator<Item = usize>) -> Vec<u8> {
    let server = TestServer::new(Settings::default());
    let mut client = Client::connect(&server, 10_000, SessionCredentials::default());
    client.connection.receive();
    let bytes = recording();
    let mut rest = &bytes[..];
    for piece in pieces {
        let (now, remaining) = rest.split_at(piece.clamp(1, rest.len()));
        client.send(now);
        rest = remaining;
        if rest.is_empty() {
            break;
        }
    }
    client.connection.receive()
}

#[test]
fn requests_may_arrive_in_pieces_of_any_size() {
    let whole = replies(std::iter::repeat(usize::MAX));
    assert!(whole.len() > 500);
    assert_eq!(replies(std::iter::repeat(1)), whole);
    for piece in [2, 3, 5, 7, 64] {
        assert_eq!(replies(std::iter::repeat(piece)), whole, "pieces of {piece}");
    }
}

/// Checks that another client can still use the server.
fn others_are_served(server: &TestServer) {
    let mut other = Client::connect(server, 10_000, SessionCredentials::default());
    other.request(opcode::CREATE, &create("/other", None, &EVERYONE, 0));
    let lines = other.receive();
    assert_eq!(lines[0], "connected timeout=10000");
    assert!(lines[1].starts_with("1: /other zxid="), "{lines:?}");
}

proptest! {
    #[test]
    fn arbitrary_first_bytes_do_not_affect_other_clients(bytes: Vec<u8>) {
        let server = TestServer::new(Settings::default());
        let mut client = Client::silent(&server);
        client.send(&bytes);
        client.send(&bytes);
        others_are_served(&server);
    }

    #[test]
    fn a_mutated_recording_does_not_affect_other_clients(
        flips in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..20),
        piece in 1usize..200,
        real: bool,
    ) {
        let server = TestServer::new(Settings::default());
        let mut client = Client::connect(&server, 10_000, SessionCredentials::default());
        client.receive();
        let mut bytes = if real { kazoo() } else { recording() };
        for (at, byte) in flips {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        for part in bytes.chunks(piece) {
            client.send(part);
        }
        drop(client);
        prop_assert_eq!(server.server_state().lock().watches.len(), 0);
        others_are_served(&server);
    }
}

#[test]
fn a_frame_length_above_the_limit_closes_the_connection() {
    let server = TestServer::new(Settings { max_request_bytes: 1000, ..Settings::default() });
    for length in [1001u32, u32::MAX, 1 << 31] {
        let mut client = Client::connect(&server, 10_000, SessionCredentials::default());
        client.receive();
        client.send(&length.to_be_bytes());
        assert_eq!(client.receive(), ["connection closed"]);
    }
    others_are_served(&server);
}

#[test]
fn a_multi_of_ten_thousand_operations_is_one_transaction() {
    let server = TestServer::new(Settings::default());
    let mut client = Client::connect(&server, 10_000, SessionCredentials::default());
    let mut operations: Vec<_> =
        (0..10_000).map(|n| (opcode::CREATE, create(&format!("/n{n}"), None, &EVERYONE, 0))).collect();
    client.request(opcode::MULTI, &transaction(&operations));
    assert_eq!(server.server_state().lock().replica.zxid, 2);
    assert_eq!(server.server_state().lock().replica.tree.size().znodes, 10_004);
    let memory_bytes = server.server_state().lock().replica.memory_bytes();
    // The last operation of the second multi fails, so none of its operations may have an effect.
    for (n, operation) in operations.iter_mut().enumerate().take(9_999) {
        *operation = (opcode::CREATE, create(&format!("/m{n}"), None, &EVERYONE, 0));
    }
    client.request(opcode::MULTI, &transaction(&operations));
    assert_eq!(server.server_state().lock().replica.tree.size().znodes, 10_004);
    assert_eq!(server.server_state().lock().replica.memory_bytes(), memory_bytes);
    let lines = client.receive();
    assert!(lines[2].starts_with("2: [error 0]") && lines[2].ends_with("[error -110] zxid=3"));
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn no_requests_are_accepted_from_a_client_that_does_not_read() {
    let server = TestServer::new(Settings { in_flight: 100_000, ..Settings::default() });
    let mut client = Client::connect(&server, 10_000, SessionCredentials::default());
    client.request(opcode::CREATE, &create("/big", Some(&[7; 500_000]), &EVERYONE, 0));
    client.receive();
    for _ in 0..100 {
        client.request(opcode::GET_DATA, &look("/big", false));
    }
    assert!(client.holds_back());
    assert!(client.connection.outbox.unsent() < 2_000_000, "{} bytes", client.connection.outbox.unsent());
    // The client reads again and receives all responses.
    let mut got = 0;
    while got < 100 {
        let lines = client.receive();
        assert!(!lines.is_empty());
        got += lines.len();
        client.feed();
    }
}

#[test]
fn requests_in_flight_stay_within_the_memory_budget() {
    let server = TestServer::new(Settings::default());
    let mut client = Client::with_budget(&server, 10_000);
    client.receive();
    server.machine.hold();
    client.request(opcode::DELETE, &versioned("/none", -1));
    for _ in 0..30 {
        client.request(opcode::EXISTS, &look(&"/x".repeat(500), false));
    }
    server.machine.release();
    let answers: Vec<_> = client.receive();
    let throttled = answers.iter().filter(|line| line.contains("error -127")).count();
    let absent = answers.iter().filter(|line| line.contains("error -101")).count();
    assert!(throttled >= 20 && absent >= 9 && throttled + absent == 31, "{throttled} + {absent}");
    // The reserved memory is free again.
    client.request(opcode::EXISTS, &look(&"/x".repeat(4000), false));
    assert!(client.receive()[0].contains("error -101"));
}
