//! Tests the protocol by sending encoded requests to a connection handler and checking the encoded responses. The tests
//! use no sockets.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "files and threads of the tests themselves"
)]

mod golden;
mod login;
mod stub_store;
mod version_5;

use std::{sync::Arc, time::Duration};

use api::{Catalog, Cluster, LiveNode, SchemaChange};
use bytes::BytesMut;
use core_types::{NodeId, to_hex};
use proptest::{collection::vec, prelude::*};
use protocol_common::{
    Authenticator, CloseReason, ConnectionContext, ConnectionHandler, MemoryBudget, Outbox,
};
use runtime::{Clock, Entropy};
use tokio::runtime::Runtime;

use stub_store::CORRUPTION;
pub(crate) use stub_store::StubStore;

use crate::{
    CqlServer, Settings,
    fuzzing::{framed, frames_in_segments, segmented},
    handler::CqlConnectionHandler,
    node_events::NodeWatcher,
    schema_events,
    wire::{compression::Compression, segment::SegmentFormat},
};

/// A client that is connected to a server with a [`StubStore`].
struct Client {
    handler: CqlConnectionHandler,
    outbox: Arc<Outbox>,
    input: BytesMut,
    runtime: Runtime,
    /// Format of the segments in which the responses to the last requests arrive.
    response_format: Option<SegmentFormat>,
}

impl Client {
    fn new() -> Client {
        Client::with_store(StubStore::with_options(&[]), usize::MAX)
    }

    fn with_store(store: Arc<StubStore>, budget_bytes: usize) -> Client {
        let server = Arc::new(server_over(&store));
        let outbox = Arc::new(Outbox::detached());
        let budget = Arc::new(MemoryBudget::new(budget_bytes));
        let peer = "127.0.0.1:1".parse().unwrap();
        let (certificate, is_encrypted) = (None, false);
        let context = ConnectionContext { peer, is_encrypted, certificate, outbox: outbox.clone(), budget };
        let handler = CqlConnectionHandler::new(server, context);
        let runtime = runtime::task::runtime(1).unwrap();
        Client { handler, outbox, input: BytesMut::new(), runtime, response_format: None }
    }

    /// Sends frames to the server, waits until all requests are answered, and returns the responses.
    fn request(&mut self, frames: &[u8]) -> Vec<u8> {
        self.send(frames).unwrap();
        self.responses()
    }

    /// Sends frames, in segments if the connection has them.
    fn send(&mut self, frames: &[u8]) -> Result<(), CloseReason> {
        match self.handler.segment_format() {
            Some(format) => self.send_bytes(&segmented(format, frames)),
            None => self.send_bytes(frames),
        }
    }

    fn send_bytes(&mut self, bytes: &[u8]) -> Result<(), CloseReason> {
        self.response_format = self.handler.segment_format();
        let _entered = self.runtime.enter();
        self.input.extend_from_slice(bytes);
        self.handler.on_data(&mut self.input)
    }

    /// Waits until all requests are answered, and returns the frames of the responses.
    fn responses(&self) -> Vec<u8> {
        self.frames_of(self.response_bytes())
    }

    /// Returns the frames in the bytes that the server has sent.
    fn frames_of(&self, bytes: Vec<u8>) -> Vec<u8> {
        match self.response_format {
            Some(format) => frames_in_segments(format, &[&bytes]).unwrap(),
            None => bytes,
        }
    }

    fn response_bytes(&self) -> Vec<u8> {
        for _ in 0..5_000 {
            if self.handler.in_flight() == 0 {
                return self.outbox.drain();
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        panic!("a request was not answered within 5 seconds");
    }

    /// Sends STARTUP and returns the client, which can then send all other requests.
    fn started(mut self) -> Client {
        assert_eq!(self.request(&unhex(STARTUP)), unhex("840000000200000000"));
        self
    }
}

/// Creates a server with a [`StubStore`].
pub(crate) fn test_server() -> CqlServer {
    server_over(&StubStore::with_options(&[]))
}

fn server_over(store: &Arc<StubStore>) -> CqlServer {
    let settings = Settings { max_frame_bytes: 1 << 20, ..Settings::default() };
    let (clock, entropy) = (Clock::simulated(1_700_000_000_000_000), Entropy::seeded(1));
    let store = store.store();
    let authenticator = Authenticator::new(&store, clock.clone(), &entropy);
    CqlServer::new(store, authenticator, clock, entropy, &settings)
}

/// A frame with a STARTUP request that has `CQL_VERSION` 3.0.0, in hex.
const STARTUP: &str = "0400000001000000160001000b43514c5f56455253494f4e0005332e302e30";
const OPTIONS: &str = "040000070500000000";

fn unhex(hex: &str) -> Vec<u8> {
    core_types::from_hex(hex).unwrap()
}

fn query(stream: u8, text: &str) -> Vec<u8> {
    let mut bytes = vec![4, 0, 0, stream, 7];
    bytes.extend_from_slice(&(text.len() as u32 + 7).to_be_bytes());
    bytes.extend_from_slice(&(text.len() as u32).to_be_bytes());
    bytes.extend_from_slice(text.as_bytes());
    bytes.extend_from_slice(&[0, 1, 0]);
    bytes
}

/// Splits a stream of responses into frames. Returns the opcode, stream id and body of each frame.
fn frames(mut bytes: &[u8]) -> Vec<(u8, i16, Vec<u8>)> {
    let mut frames = Vec::new();
    while !bytes.is_empty() {
        if matches!(bytes[0], 0x81 | 0x82) {
            // Versions 1 and 2 have a stream id of one byte.
            let length = u32::from_be_bytes(bytes[4..8].try_into().unwrap()) as usize;
            frames.push((bytes[3], i16::from(bytes[2].cast_signed()), bytes[8..8 + length].to_vec()));
            bytes = &bytes[8 + length..];
            continue;
        }
        assert!(matches!(bytes[0], 0x83..=0x85), "this is not a version: {}", to_hex(bytes));
        let length = u32::from_be_bytes(bytes[5..9].try_into().unwrap()) as usize;
        let stream = i16::from_be_bytes([bytes[2], bytes[3]]);
        frames.push((bytes[4], stream, bytes[9..9 + length].to_vec()));
        bytes = &bytes[9 + length..];
    }
    frames
}

fn error_code(body: &[u8]) -> u32 {
    u32::from_be_bytes(body[..4].try_into().unwrap())
}

/// Tests the responses to unsupported protocol versions. The expected responses were recorded from Cassandra 5.0.6, but
/// contain Holdfast's supported versions.
#[test]
fn unsupported_versions_get_the_response_that_makes_drivers_fall_back() {
    for (version, answered) in [(1, 1), (2, 2), (6, 5), (0x41, 5), (0x42, 5)] {
        let mut client = Client::new();
        let old = version <= 2;
        let probe =
            if old { vec![version, 0, 3, 5, 0, 0, 0, 0] } else { vec![version, 0, 0, 3, 5, 0, 0, 0, 0] };
        assert!(client.send(&probe).is_err(), "the connection must be closed");
        let text = format!(
            "Invalid or unsupported protocol version ({version}); supported versions are (3/v3, 4/v4, 5/v5)"
        );
        let mut expected = vec![0x80 | answered, 0];
        expected.extend_from_slice(if old { &[3, 0] } else { &[0, 3, 0] });
        expected.extend_from_slice(&(text.len() as u32 + 6).to_be_bytes());
        expected.extend_from_slice(&[0, 0, 0, 10]);
        expected.extend_from_slice(&(text.len() as u16).to_be_bytes());
        expected.extend_from_slice(text.as_bytes());
        assert_eq!(to_hex(&client.responses()), to_hex(&expected), "version {version}");
    }
}

#[test]
fn before_startup_only_options_and_startup_are_accepted() {
    let mut client = Client::new();
    let answer = frames(&client.request(&query(9, "SELECT key FROM system.local")));
    assert_eq!((answer[0].0, answer[0].1, error_code(&answer[0].2)), (0, 9, 0x0a));
    // The connection stays open.
    assert_eq!(frames(&client.request(&unhex(OPTIONS)))[0].0, 6);
    let mut client = client.started();
    assert_eq!(frames(&client.request(&query(9, "SELECT key FROM system.local")))[0].0, 8);
    let again = frames(&client.request(&unhex(STARTUP)));
    assert_eq!(error_code(&again[0].2), 0x0a);
}

#[test]
fn requests_that_arrive_together_are_all_answered_on_their_streams() {
    let mut client = Client::new().started();
    let mut bytes = Vec::new();
    for stream in 0..100 {
        bytes.extend_from_slice(&query(stream, "SELECT key FROM system.local"));
    }
    let mut streams: Vec<i16> = frames(&client.request(&bytes)).iter().map(|frame| frame.1).collect();
    streams.sort_unstable();
    assert_eq!(streams, (0..100).collect::<Vec<i16>>());
}

#[test]
fn the_version_of_a_connection_cannot_change() {
    let mut client = Client::new().started();
    let mut bytes = unhex(OPTIONS);
    bytes[0] = 3;
    assert!(client.send(&bytes).is_err());
    assert_eq!(error_code(&frames(&client.responses())[0].2), 0x0a);
}

#[test]
fn version_3_is_supported() {
    let mut client = Client::new();
    let mut startup = unhex(STARTUP);
    startup[0] = 3;
    assert_eq!(client.request(&startup), unhex("830000000200000000"));
    let mut select = query(2, "SELECT key FROM system.local");
    select[0] = 3;
    let answer = client.request(&select);
    assert_eq!((answer[0], answer[4]), (0x83, 8));
}

#[test]
fn bodies_are_compressed_if_the_client_asks_for_it() {
    let text = |text: &str| [&(text.len() as u16).to_be_bytes()[..], text.as_bytes()].concat();
    for (name, compression) in [("snappy", Compression::Snappy), ("lz4", Compression::Lz4)] {
        let mut client = Client::new();
        let options = ["CQL_VERSION", "3.0.0", "COMPRESSION", name].map(text).concat();
        let startup = framed(4, 0, 0, 1, &[&[0, 2][..], &options].concat());
        assert_eq!(client.request(&startup), unhex("840000000200000000"));

        // The spaces make the request long enough for compression.
        let select = query(1, &format!("SELECT * FROM system_schema.columns{}", " ".repeat(1000)));
        let compressed = framed(4, 1, 1, 7, &compression.compress(&select[9..]).unwrap());
        let answer = client.request(&compressed);
        assert_eq!(answer[..5], [0x84, 1, 0, 1, 8]);
        let uncompressed = Client::new().started().request(&select);
        assert_eq!(compression.decompress(&answer[9..]).unwrap(), uncompressed[9..]);

        // First an announced length of 4 GiB, then invalid data.
        for (body, code) in [([0xff, 0xff, 0xff, 0xff, 0x0f], 0x2200), ([0, 0, 0, 9, 0xff], 0x000a)] {
            let answer = frames(&client.request(&framed(4, 1, 1, 7, &body)));
            assert_eq!((answer[0].0, error_code(&answer[0].2)), (0, code), "{name}");
        }
        assert_eq!(frames(&client.request(&unhex(OPTIONS)))[0].0, 6, "the connection must stay open");
    }
}

#[test]
fn an_oversized_frame_is_skipped_and_rejected() {
    let mut client = Client::new().started();
    let mut bytes = query(5, &" ".repeat(2 << 20));
    bytes.extend_from_slice(&unhex(OPTIONS));
    let mut answers = Vec::new();
    for piece in bytes.chunks(100_000) {
        answers.extend(client.request(piece));
        assert!(client.input.len() < 100_000, "skipped bytes must not be buffered");
    }
    let answers = frames(&answers);
    assert_eq!((answers[0].0, answers[0].1, error_code(&answers[0].2)), (0, 5, 0x2200));
    assert_eq!((answers[1].0, answers[1].1), (6, 7));
}

#[test]
fn an_oversized_frame_before_startup_closes_the_connection() {
    let mut client = Client::new();
    let header = [4, 0, 0, 0, 1, 0, 0x0f, 0, 0];
    assert!(client.send(&header).is_err());
}

#[test]
fn an_overloaded_server_rejects_queries_and_answers_heartbeats() {
    let mut client = Client::with_store(StubStore::with_options(&[]), 100).started();
    let answer = frames(&client.request(&query(1, "SELECT key FROM system.local")));
    assert_eq!((answer[0].0, error_code(&answer[0].2)), (0, 0x1001));
    assert_eq!(frames(&client.request(&unhex(OPTIONS)))[0].0, 6);
}

#[test]
fn an_overloaded_store_is_reported_as_overloaded() {
    let mut client = Client::new().started();
    let answer = frames(&client.request(&query(1, "SELECT * FROM sample.t WHERE a = 1 AND b = 'x'")));
    assert_eq!((answer[0].0, error_code(&answer[0].2)), (0, 0x1001));
}

/// Tests the codes 11 and 12. Code 11 is a consistency level that Cassandra also rejects, and code 12 does not exist.
#[test]
fn unsupported_consistency_levels_are_rejected() {
    let mut client = Client::new().started();
    let mut select = query(1, "SELECT key FROM system.local");
    let level = select.len() - 2;
    for (code, error) in [(11, 0x2200), (12, 0x000a)] {
        select[level] = code;
        let answer = frames(&client.request(&select));
        assert_eq!((answer.len(), answer[0].0, error_code(&answer[0].2)), (1, 0, error));
    }
}

/// Tests that the error message names the corrupt file, and that the connection stays open.
#[test]
fn corruption_is_reported_as_a_failed_read() {
    let store = StubStore::with_options(&[]);
    store.corrupt();
    for (version, code) in [(4, 0x1300), (3, 0x1200)] {
        let mut client = Client::with_store(store.clone(), usize::MAX);
        let mut startup = unhex(STARTUP);
        startup[0] = version;
        client.request(&startup);
        // The first query reads one partition, and the second query reads all partitions.
        for text in ["SELECT d FROM sample.t WHERE a = 1 AND b = 'x'", "SELECT d FROM sample.t"] {
            let mut select = query(1, text);
            select[0] = version;
            let answer = frames(&client.request(&select));
            let body = &answer[0].2;
            assert_eq!((answer.len(), answer[0].0, error_code(body)), (1, 0, code), "{text}");
            let length = usize::from(u16::from_be_bytes([body[4], body[5]]));
            assert_eq!(std::str::from_utf8(&body[6..6 + length]), Ok(CORRUPTION));
            // The fields of the error are the consistency level ONE, 0 responses received and 1 required. In version 4,
            // the number of failures (1) follows. The last byte is 0 because no data was returned.
            let numbers: &[u8] = if version == 4 { &[0, 0, 0, 1, 0] } else { &[0] };
            assert_eq!(body[6 + length..], [&[0, 1, 0, 0, 0, 0, 0, 0, 0, 1], numbers].concat());
        }
        let mut select = query(2, "SELECT key FROM system.local");
        select[0] = version;
        assert_eq!(frames(&client.request(&select))[0].0, 8, "the connection must stay open");
    }
}

#[test]
fn execute_accepts_the_id_of_a_prepared_statement_and_rejects_others() {
    let mut client = Client::new().started();
    let text = "SELECT key FROM system.local WHERE key = ?";
    let mut prepare = vec![4, 0, 0, 1, 9];
    prepare.extend_from_slice(&(text.len() as u32 + 4).to_be_bytes());
    prepare.extend_from_slice(&(text.len() as u32).to_be_bytes());
    prepare.extend_from_slice(text.as_bytes());
    let prepared = frames(&client.request(&prepare));
    assert_eq!((prepared[0].0, &prepared[0].2[..6]), (8, &[0, 0, 0, 4, 0, 16][..]));
    let id = prepared[0].2[6..22].to_vec();
    assert_eq!(id, crate::prepared_statements::id_of(None, text));

    let execute = |id: &[u8]| {
        let tail = [&[0, 1, 0x03, 0, 1, 0, 0, 0, 5][..], b"local"].concat();
        let mut bytes = vec![4, 0, 0, 2, 0x0a];
        bytes.extend_from_slice(&((2 + id.len() + tail.len()) as u32).to_be_bytes());
        bytes.extend_from_slice(&(id.len() as u16).to_be_bytes());
        bytes.extend_from_slice(id);
        bytes.extend_from_slice(&tail);
        bytes
    };
    let rows = frames(&client.request(&execute(&id)));
    // The result has one row with the value "local", and no metadata, because the request has asked to skip it.
    let expected = [&[0, 0, 0, 2, 0, 0, 0, 4, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 5][..], b"local"].concat();
    assert_eq!((rows[0].0, to_hex(&rows[0].2)), (8, to_hex(&expected)));

    for unknown in [&[7; 16][..], &[1, 2, 3]] {
        let answer = frames(&client.request(&execute(unknown)));
        assert_eq!(error_code(&answer[0].2), 0x2500);
        assert!(answer[0].2.ends_with(unknown), "the error must contain the id");
    }
}

#[test]
fn subscribers_receive_changes_of_the_schema_and_of_nodes() {
    let store = StubStore::with_options(&[]);
    let mut client = Client::with_store(store.clone(), usize::MAX).started();
    let (_trigger, shutdown) = protocol_common::shutdown();
    let (subscribers, statements) =
        (client.handler.server().subscribers.clone(), client.handler.server().statements.clone());
    client.runtime.spawn(schema_events::notify_subscribers(
        subscribers.clone(),
        statements,
        store.events(),
        shutdown.clone(),
    ));
    client.runtime.spawn(NodeWatcher::new(&*store).notify_subscribers(subscribers, shutdown));
    let events = ["SCHEMA_CHANGE", "STATUS_CHANGE", "TOPOLOGY_CHANGE"];
    let mut register = vec![4, 0, 0, 1, 0x0b, 0, 0, 0, 49, 0, 3];
    for event in events {
        register.extend_from_slice(&(event.len() as u16).to_be_bytes());
        register.extend_from_slice(event.as_bytes());
    }
    register[8] = (register.len() - 9) as u8;
    assert_eq!(frames(&client.request(&register))[0].0, 2);

    // TRUNCATE causes no event.
    store.announce(SchemaChange::TruncateTable { keyspace: "sample".to_owned(), name: "t".to_owned() });
    store.announce(SchemaChange::DropTable { keyspace: "sample".to_owned(), name: "t".to_owned() });
    let next_event = || {
        let event = (0..1000).find_map(|_| {
            std::thread::sleep(Duration::from_millis(1));
            Some(client.responses()).filter(|bytes| !bytes.is_empty())
        });
        frames(&event.unwrap())
    };
    let body = b"\0\x0dSCHEMA_CHANGE\0\x07DROPPED\0\x05TABLE\0\x06sample\0\x01t".to_vec();
    assert_eq!(next_event(), [(0x0c, -1, body)]);

    let live_nodes = [(NodeId(2), LiveNode { serves_clients: true, schema_version: 0 })].into();
    store.announce_cluster(Cluster { live_nodes, ..Cluster::clone(&store.cluster()) });
    let body = b"\0\x0dSTATUS_CHANGE\0\x02UP\x04\x7f\0\0\x02\0\0\x23\x52".to_vec();
    assert_eq!(next_event(), [(0x0c, -1, body)]);
}

#[test]
fn unknown_and_unsupported_operations_are_rejected() {
    let mut client = Client::new().started();
    let cases = [
        // In order: an unknown opcode, the opcode of a response, an AUTH_RESPONSE of a client that need not log in,
        // a BATCH with an unknown prepared statement, a negative stream id (reserved for the server), and a compressed
        // frame on a connection without compression.
        ("040000017700000000", 0x0a),
        ("040000010200000000", 0x0a),
        ("040000010f00000004ffffffff", 0x0a),
        ("040000010d0000000d000001010002abcd0000000100", 0x2500),
        ("0400ffff0500000000", 0x0a),
        ("04010001070000000100", 0x0a),
    ];
    for (request, code) in cases {
        let answer = frames(&client.request(&unhex(request)));
        assert_eq!((answer.len(), answer[0].0, error_code(&answer[0].2)), (1, 0, code), "{request}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn arbitrary_bytes_get_valid_responses_or_none(bytes in vec(any::<u8>(), 0..200), after_startup: bool) {
        let mut client = Client::new();
        if after_startup {
            client = client.started();
        }
        let _ = client.send(&bytes);
        let answer = client.responses();
        if !matches!(answer.first(), Some(0x81 | 0x82)) {
            frames(&answer);
        }
    }
}
