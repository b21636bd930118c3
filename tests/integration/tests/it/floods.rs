//! Tests that clients without a login cannot keep others from being served, however many connections and requests they
//! begin.
//!
//! `HOLDFAST_FLOOD_S=600 cargo xtask test --long delays floods` lets the mixed flood last ten minutes, and also checks how long
//! another client waits.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

use crate::harness::{
    SeededRng, Server, ServerOptions, eventually, http, raw_cql::RawCqlConnection, raw_zookeeper,
};

/// Maximum resident memory during a flood, in bytes. Requests may use 128 MiB for each protocol.
const RESIDENT_BYTES_MAX: u64 = 512 << 20;
/// Size of the values that a client writes during the floods, in bytes.
const VALUE_BYTES: usize = 100_000;
/// Time that a client has for its login, with some time for a busy machine.
const LOGIN_LIMIT: Duration = Duration::from_secs(60);

/// The beginning of a connection with HTTP/2, up to the client's settings.
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Returns a frame of HTTP/2.
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Returns the headers of a put with gRPC, whose message never follows.
fn unfinished_put(stream: u32) -> Vec<u8> {
    let mut headers = Vec::new();
    for (name, value) in [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/etcdserverpb.KV/Put"),
        ("content-type", "application/grpc"),
    ] {
        for text in [name, value] {
            if text == name {
                headers.push(0);
            }
            headers.push(text.len() as u8);
            headers.extend(text.as_bytes());
        }
    }
    frame(1, 4, stream, &headers)
}

/// Sends a request with a body on an open connection to etcd's port, and returns the status.
fn post(client: &mut TcpStream, path: &str, body: &str) -> u16 {
    let head = format!("POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n", body.len());
    client.write_all(&[head.as_bytes(), body.as_bytes()].concat()).unwrap();
    let mut response = Vec::new();
    while !response.ends_with(b"}") {
        let mut part = [0; 4096];
        let read = client.read(&mut part).unwrap();
        assert!(read > 0, "the server has closed the connection: {}", String::from_utf8_lossy(&response));
        response.extend(&part[..read]);
    }
    String::from_utf8_lossy(&response[9..12]).parse().unwrap()
}

fn put(client: &mut TcpStream) {
    let value = "QUJD".repeat(VALUE_BYTES / 3);
    assert_eq!(post(client, "/v3/kv/put", &format!(r#"{{"key":"YQ==","value":"{value}"}}"#)), 200);
}

fn connect(address: SocketAddr) -> TcpStream {
    let client = TcpStream::connect_timeout(&address, Duration::from_secs(10)).unwrap();
    client.set_read_timeout(Some(LOGIN_LIMIT)).unwrap();
    client
}

#[test]
#[ignore = "cargo xtask test --more"]
fn idle_connections_leave_the_node_its_files() {
    let mut server = ServerOptions::new("idle-flood").small_files().open_files(256).start();
    let ports = [server.cql(), server.zookeeper(), server.etcd(), server.postgresql()];
    let mut writer = connect(server.etcd());
    put(&mut writer);
    let mut idle = Vec::new();
    for number in 0..400 {
        idle.push(connect(ports[number % ports.len()]));
        if number % 10 == 0 {
            put(&mut writer);
        }
    }
    // New clients are served too, and operators have connections of their own.
    RawCqlConnection::open(server.cql()).must("SELECT key FROM system.local");
    raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper());
    put(&mut connect(server.etcd()));
    assert_eq!(http::get(server.http(), "/ready").unwrap().0, 200);
    assert!(http::metric(server.http(), "process_open_fds") < 256.0);
    assert!(server.runs(), "{}", server.said());
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn clients_that_say_too_little_are_disconnected() {
    let server = ServerOptions::new("slow-logins").flags(&["--set", "zookeeper.tick_ms=500"]).start();
    let drip = [
        (server.cql(), &b"\x04\0\0\0\x01\0\0\0\x10"[..]),
        (server.zookeeper(), b"\0\0\0\x2c\0\0\0\0"),
        (server.etcd(), b"POST /v3/kv/put HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1000\r\n\r\n"),
        (server.http(), b"POST /access HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1000\r\n\r\n"),
        (server.etcd(), HTTP2),
        (server.postgresql(), b"\0\0\x27\x10\0\x03\0\0"),
    ];
    let mut dripping: Vec<_> = drip.map(|(address, first)| (connect(address), first)).into();
    for (client, first) in &mut dripping {
        client.write_all(first).unwrap();
    }
    // The bytes of an unfinished request do not keep a session of ZooKeeper alive.
    let session = raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper()).stream;
    dripping.push((session, b""));
    let mut idle = Vec::new();
    for address in [server.http(), server.etcd()] {
        let mut client = connect(address);
        client.write_all(b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
        idle.push(client);
    }
    eventually("all slow clients are disconnected", LOGIN_LIMIT, || {
        for (client, first) in &mut dripping {
            client.set_nonblocking(true).unwrap();
            let _ = client.write(if *first == HTTP2 { b"" } else { b"\0" });
        }
        dripping.retain_mut(|(client, _)| !has_ended(client));
        dripping.is_empty().then_some(())
    });
    for client in &mut idle {
        client.read_to_end(&mut Vec::new()).unwrap();
    }
}

/// Returns whether the server has closed the connection.
fn has_ended(client: &mut TcpStream) -> bool {
    loop {
        match client.read(&mut [0; 4096]) {
            Ok(0) => return true,
            Ok(_) => {}
            Err(error) => return error.kind() != std::io::ErrorKind::WouldBlock,
        }
    }
}

/// Opens a connection, and does something on it that takes memory or time and does not end. Returns when the server has
/// closed the connection, or after some seconds.
fn annoy(server: &[SocketAddr], numbers: &mut SeededRng, end: Instant) -> std::io::Result<()> {
    let mut pick = |count: u64| numbers.next() % count;
    let address = server[pick(server.len() as u64) as usize];
    let mut client = TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
    client.set_write_timeout(Some(Duration::from_secs(1)))?;
    client.set_read_timeout(Some(Duration::from_millis(1)))?;
    let until = Instant::now() + Duration::from_millis(pick(2_000));
    let kind = pick(8);
    if kind < 5 {
        client.write_all(HTTP2)?;
    }
    let mut stream = 1;
    while Instant::now() < until.min(end) {
        let mut bytes = Vec::new();
        for _ in 0..100 {
            match kind {
                // Requests without an end.
                0 | 1 => bytes.extend(unfinished_put(stream)),
                // Requests that are canceled at once.
                2 => bytes.extend([unfinished_put(stream), frame(3, 0, stream, &[0, 0, 0, 8])].concat()),
                // Pings and settings, which the server has to acknowledge.
                3 => bytes.extend([frame(6, 0, 0, &[7; 8]), frame(4, 0, 0, &[])].concat()),
                // Headers without an end.
                4 if stream == 1 => bytes.extend(frame(1, 0, 1, &[0x83])),
                4 => bytes.extend(frame(9, 0, 1, &[0x40, 1, b'a', 1, b'b'])),
                // HTTP/1.1 with endless headers, or a WebSocket with endless messages.
                5 if stream == 1 => bytes.extend(b"GET / HTTP/1.1\r\n"),
                5 => bytes.extend(b"a: b\r\n"),
                6 if stream == 1 => bytes.extend(
                    b"GET /v3/watch HTTP/1.1\r\nhost: localhost\r\nupgrade: websocket\r\nconnection: upgrade\r\n\
                      sec-websocket-version: 13\r\nsec-websocket-key: a\r\n\r\n",
                ),
                6 => bytes.extend([0x01, 0x84, 0, 0, 0, 0, b'a', b'b', b'c', b'd']),
                _ => bytes.extend(numbers.bytes(20)),
            }
            stream += 2;
        }
        client.write_all(&bytes)?;
        let _ = client.read(&mut [0; 65536]);
    }
    Ok(())
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn other_clients_are_served_during_a_flood() {
    let chosen_s = std::env::var("HOLDFAST_FLOOD_S").ok().map(|text| text.parse().unwrap());
    let seconds = chosen_s.unwrap_or(5);
    let mut server = Server::start("flood");
    let (end, connections) = (Instant::now() + Duration::from_secs(seconds), AtomicU64::new(0));
    let ports = [server.etcd(), server.http(), server.cql(), server.zookeeper(), server.postgresql()];
    let (etcd, mut latencies) = (server.etcd(), Vec::new());
    let resident = thread::scope(|scope| {
        for seed in 0..4 {
            let (connections, ports) = (&connections, &ports);
            scope.spawn(move || {
                let mut numbers = SeededRng(seed + 1);
                while Instant::now() < end {
                    let _ = annoy(ports, &mut numbers, end);
                    connections.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        let (mut client, mut resident) = (connect(etcd), 0);
        while latencies.is_empty() || Instant::now() < end {
            let asked = Instant::now();
            assert_eq!(post(&mut client, "/v3/kv/range", r#"{"key":"YQ=="}"#), 200);
            latencies.push(asked.elapsed());
            if latencies.len() % 100 == 0 {
                assert_eq!(http::get(etcd, "/health").unwrap().0, 200);
                resident = resident.max(server.resident_bytes());
            }
            thread::sleep(Duration::from_millis(1));
        }
        resident
    });
    latencies.sort();
    let p99 = latencies[latencies.len() * 99 / 100];
    println!(
        "{} connections, {} requests of another client, p99 {p99:?}, {} MB resident",
        connections.load(Ordering::Relaxed),
        latencies.len(),
        resident >> 20
    );
    // Otherwise, the other tests that run at the same time decide how long a request takes.
    assert!(p99 < Duration::from_millis(100) || chosen_s.is_none(), "{p99:?}");
    assert!(resident < RESIDENT_BYTES_MAX, "{resident} bytes resident");
    assert!(server.runs(), "{}", server.said());
}
