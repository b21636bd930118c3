//! Tests that faulty clients do not disturb other clients. Faulty clients send garbage, absurd lengths, or frames in
//! several pieces, never read their responses, or open thousands of connections.

use std::{
    io::{ErrorKind, Read, Write},
    net::{Shutdown, SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use zookeeper::script::requests;

use crate::{
    harness::{
        Program, SeededRng, Server, ServerOptions, assert_in_time, http,
        raw_cql::{self, RawCqlConnection},
        raw_zookeeper,
    },
    need_python,
};

/// Maximum resident memory, in bytes. This is far above what a node with little data needs, and far below what a node
/// would need if it allocated memory for the lengths that clients claim.
const RESIDENT_BYTES_MAX: u64 = 256 << 20;

/// Checks that the server answers on every protocol, and that its memory is within bounds.
fn serves(server: &mut Server) {
    assert!(server.runs(), "the server died:\n{}", server.said());
    let mut connection = RawCqlConnection::open(server.cql());
    connection.must("SELECT cluster_name FROM system.local WHERE key = 'local'");
    let mut conn = raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper());
    let body = requests::look("/zookeeper", false);
    assert_eq!(conn.call(1, raw_zookeeper::opcode::GET_DATA, &body).unwrap().0, 0);
    for address in [server.http(), server.etcd()] {
        assert_eq!(http::get(address, "/health").unwrap().0, 200);
    }
    let resident = server.resident_bytes();
    assert!(resident < RESIDENT_BYTES_MAX, "{resident} bytes resident");
}

/// Sends `bytes`, closes the sending side, and returns everything that the server sends. The server may answer with an
/// error of the protocol, but it must close the connection.
fn send_and_close(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut stream = RawCqlConnection::silent(address).0;
    // The server may close the connection before it has read everything.
    let _ = stream.write_all(bytes);
    let _ = stream.shutdown(Shutdown::Write);
    let mut answer = Vec::new();
    match stream.read_to_end(&mut answer) {
        Ok(_) => {}
        Err(error) if matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => {}
        Err(error) => panic!("the server did not close the connection: {error}; sent {bytes:02x?}"),
    }
    answer
}

#[test]
fn garbage_on_a_port_does_not_disturb_other_clients() {
    let mut server = Server::start("garbage");
    let mut numbers = SeededRng(1);
    let addresses: Vec<SocketAddr> = server.listeners().values().copied().collect();
    for round in 0..300 {
        let length = numbers.next() as usize % 2_000;
        let bytes = numbers.bytes(length);
        send_and_close(addresses[round % addresses.len()], &bytes);
    }
    // Garbage after a valid handshake request. The server may answer this request before it closes the connection.
    for round in 0..100 {
        let mut bytes = if round % 2 == 0 { raw_cql::startup() } else { raw_zookeeper::connect(10_000) };
        let length = 1 + numbers.next() as usize % 500;
        bytes.extend(numbers.bytes(length));
        send_and_close(if round % 2 == 0 { server.cql() } else { server.zookeeper() }, &bytes);
    }
    // Each protocol is sent to the port of another protocol.
    send_and_close(server.cql(), &raw_zookeeper::connect(10_000));
    send_and_close(server.zookeeper(), &raw_cql::startup());
    send_and_close(server.cql(), b"GET / HTTP/1.1\r\n\r\n");
    send_and_close(server.zookeeper(), b"GET / HTTP/1.1\r\n\r\n");
    send_and_close(server.http(), &raw_cql::startup());
    serves(&mut server);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn requests_with_changed_bytes_do_not_disturb_other_clients() {
    let mut server = Server::start("mutated");
    let mut numbers = SeededRng(2);
    let mut valid_cql = raw_cql::startup();
    valid_cql.extend(raw_cql::query(1, "SELECT * FROM system_schema.tables"));
    valid_cql.extend(raw_cql::query(2, "CREATE KEYSPACE IF NOT EXISTS m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"));
    let mut valid_zk = raw_zookeeper::connect(10_000);
    valid_zk.extend(raw_zookeeper::request(
        1,
        raw_zookeeper::opcode::GET_DATA,
        &requests::look("/zookeeper", true),
    ));
    valid_zk.extend(raw_zookeeper::request(2, 12, &requests::look("/", false)));
    for _ in 0..400 {
        for (valid, address) in [(&valid_cql, server.cql()), (&valid_zk, server.zookeeper())] {
            let mut bytes = valid.clone();
            for _ in 0..1 + numbers.next() % 4 {
                let at = numbers.next() as usize % bytes.len();
                bytes[at] = numbers.next() as u8;
            }
            send_and_close(address, &bytes);
        }
    }
    serves(&mut server);
}

#[test]
fn claimed_lengths_take_no_memory() {
    let mut server = Server::start("absurd");
    let before = server.resident_bytes();
    for length in [0x7fff_ffff_u32, 0x8000_0000, 0xffff_ffff, 0x1000_0000, 0x0fff_ffff] {
        // A CQL frame that claims to have this length, with and without a STARTUP before it.
        let mut claims = vec![4, 0, 0, 1, raw_cql::QUERY];
        claims.extend(length.to_be_bytes());
        claims.extend([0; 64]);
        send_and_close(server.cql(), &claims);
        send_and_close(server.cql(), &[raw_cql::startup(), claims].concat());
        // A ZooKeeper packet that claims to have this length.
        send_and_close(server.zookeeper(), &length.to_be_bytes());
        send_and_close(
            server.zookeeper(),
            &[&raw_zookeeper::connect(10_000)[..], &length.to_be_bytes(), &[0; 64]].concat(),
        );
        // Lengths inside a valid frame: of a query text, of a string map, of bound values, and of a path.
        send_and_close(
            server.cql(),
            &[raw_cql::startup(), raw_cql::frame(1, raw_cql::QUERY, &length.to_be_bytes())].concat(),
        );
        send_and_close(server.cql(), &raw_cql::frame(0, raw_cql::STARTUP, &[0xff, 0xff, 0xff, 0xff]));
        let mut body = 8_u32.to_be_bytes().to_vec();
        body.extend(b"SELECT 1");
        body.extend([0, 1, 1, 0xff, 0xff]);
        body.extend(length.to_be_bytes());
        send_and_close(
            server.cql(),
            &[raw_cql::startup(), raw_cql::frame(1, raw_cql::QUERY, &body)].concat(),
        );
        let bad_path = raw_zookeeper::request(1, raw_zookeeper::opcode::GET_DATA, &length.to_be_bytes());
        send_and_close(server.zookeeper(), &[raw_zookeeper::connect(10_000), bad_path].concat());
    }
    let grown = server.resident_bytes().saturating_sub(before);
    assert!(grown < 64 << 20, "{grown} bytes were allocated for lengths that were only claimed");
    // Statements with so many levels that a recursive parser would overflow its stack.
    let deep = format!("SELECT * FROM t WHERE a = {}1{}", "(".repeat(100_000), ")".repeat(100_000));
    let mut connection = RawCqlConnection::open(server.cql());
    assert!(connection.query(&deep).unwrap().error().is_some());
    let deep =
        format!("CREATE TABLE t (a {}int{} PRIMARY KEY)", "frozen<list<".repeat(20_000), ">>".repeat(20_000));
    assert!(connection.query(&deep).unwrap().error().is_some());
    serves(&mut server);
}

#[test]
fn a_frame_above_the_size_limit_is_rejected() {
    let server = ServerOptions::new("frame-max").flags(&["--set", "cql.max_frame_bytes=1048576"]).start();
    let mut connection = RawCqlConnection::open(server.cql());
    let head = [&[4_u8, 0, 0, 9, raw_cql::QUERY][..], &(2_u32 << 20).to_be_bytes()].concat();
    connection.0.write_all(&head).unwrap();
    // The server must either send an error for the request's stream or close the connection.
    if let Ok(answer) = connection.recv() {
        let (code, text) = answer.error().expect("an ERROR");
        assert!(code == raw_cql::PROTOCOL_ERROR || code == 0x2200, "{code:#x}: {text}");
    }
    let mut conn = raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper());
    conn.stream.write_all(&(2_u32 << 20).to_be_bytes()).unwrap();
    let mut rest = Vec::new();
    let end = conn.stream.read_to_end(&mut rest);
    assert!(rest.is_empty() && end.map_or_else(|error| error.kind() == ErrorKind::ConnectionReset, |_| true));
}

#[test]
fn a_frame_that_arrives_in_pieces_is_read_like_a_whole_one() {
    let mut server = Server::start("split");
    let (hello, ask) =
        (raw_cql::startup(), raw_cql::query(1, "SELECT key FROM system.local WHERE key = 'local'"));
    for at in 1..hello.len().max(ask.len()) {
        let mut connection = RawCqlConnection::silent(server.cql());
        in_two(&mut connection.0, &hello, at.min(hello.len() - 1));
        assert_eq!(connection.recv().unwrap().opcode, raw_cql::READY, "cut at {at}");
        in_two(&mut connection.0, &ask, at.min(ask.len() - 1));
        assert!(connection.recv().unwrap().is_result(), "cut at {at}");
    }
    let get =
        raw_zookeeper::request(1, raw_zookeeper::opcode::GET_DATA, &requests::look("/zookeeper", false));
    let zk_talk = [raw_zookeeper::connect(10_000), get].concat();
    for at in 1..zk_talk.len() {
        let mut stream = raw_zookeeper::RawZooKeeperConnection::silent(server.zookeeper());
        in_two(&mut stream, &zk_talk, at);
        assert_eq!(raw_zookeeper::read(&mut stream).unwrap().len(), 37, "cut at {at}");
        assert_eq!(raw_zookeeper::read(&mut stream).unwrap()[..4], 1_i32.to_be_bytes(), "cut at {at}");
    }
    // The same frame, one byte at a time.
    let mut conn = RawCqlConnection::open(server.cql());
    for byte in &ask {
        conn.0.write_all(&[*byte]).unwrap();
    }
    assert!(conn.recv().unwrap().is_result());
    serves(&mut server);
}

/// Sends `bytes` in two packets, the first of which has `at` bytes.
fn in_two(stream: &mut TcpStream, bytes: &[u8], at: usize) {
    stream.write_all(&bytes[..at]).unwrap();
    std::thread::sleep(Duration::from_millis(2));
    stream.write_all(&bytes[at..]).unwrap();
}

/// Sends `request` repeatedly without reading, until the server accepts no more data or closes the connection. Returns
/// how many requests were sent.
fn send_without_reading(stream: &mut TcpStream, request: &[u8]) -> usize {
    stream.set_write_timeout(Some(Duration::from_secs(2))).unwrap();
    let deadline = Instant::now() + Duration::from_secs(20);
    let mut sent = 0;
    while Instant::now() < deadline && sent < 20_000 {
        match stream.write_all(request) {
            Ok(()) => sent += 1,
            Err(_) => break,
        }
    }
    sent
}

#[test]
fn clients_that_never_read_take_bounded_memory_and_others_are_served() {
    let mut server = Server::start("never-reads");
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE n WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE n.t (id int PRIMARY KEY, v text)");
    connection.must(&format!("INSERT INTO n.t (id, v) VALUES (1, '{}')", "x".repeat(200_000)));

    // Without a limit, the server would have to keep gigabytes of responses for each of these clients.
    let mut stalled_cql: Vec<RawCqlConnection> =
        (0..4).map(|_| RawCqlConnection::open(server.cql())).collect();
    for conn in &mut stalled_cql {
        send_without_reading(&mut conn.0, &raw_cql::query(1, "SELECT v FROM n.t WHERE id = 1"));
    }
    let mut zk = raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper());
    let create = requests::create("/big", Some(&[7; 200_000]), &requests::EVERYONE, 0);
    assert_eq!(zk.call(1, 1, &create).unwrap().0, 0);
    let mut stalled_zk: Vec<raw_zookeeper::RawZooKeeperConnection> =
        (0..4).map(|_| raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper())).collect();
    let get = raw_zookeeper::request(2, raw_zookeeper::opcode::GET_DATA, &requests::look("/big", false));
    for conn in &mut stalled_zk {
        send_without_reading(&mut conn.stream, &get);
    }
    // Meanwhile, other clients are answered at once.
    let asked = Instant::now();
    connection.must("SELECT v FROM n.t WHERE id = 1");
    assert_eq!(zk.call(3, raw_zookeeper::opcode::GET_DATA, &requests::look("/big", false)).unwrap().0, 0);
    assert_in_time("other clients get answers", asked, Duration::from_secs(5));
    serves(&mut server);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_thousand_idle_connections_of_each_protocol_do_not_disturb_others() {
    need_python!();
    const COUNT: u64 = 1_000;
    let mut server = Server::start("idle");
    let before = server.resident_bytes();
    let mut idle = Program::start(&server, "several_protocols/idle.py", &[&COUNT.to_string()]);
    assert_eq!(idle.expect("held", Duration::from_secs(100)), (2 * COUNT).to_string());
    serves(&mut server);
    let each = server.resident_bytes().saturating_sub(before) / (2 * COUNT);
    assert!(each < 32 << 10, "an idle connection costs {each} bytes");
    let output = idle.close_input();
    assert_eq!(output.last().map(String::as_str), Some("answered"));
    serves(&mut server);
}
