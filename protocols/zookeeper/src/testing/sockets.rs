//! Tests with real sockets or background tasks.
#![allow(clippy::unwrap_used)]

use std::{net::SocketAddr, time::Duration};

use protocol_common::{ProtocolHost, ProtocolServer};
use runtime::{Clock, Entropy, net::Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{client::*, *};
use crate::wire::{
    jute::{put_bool, put_i32, put_i64},
    request::opcode,
};

/// Timeout of a session that must not expire.
const LONG_TIMEOUT_MS: i32 = 180_000;

/// Starts a server with ticks of 50 ms. Returns its address, the trigger that stops it, and its task.
async fn start_server() -> (SocketAddr, protocol_common::ShutdownTrigger, runtime::task::JoinHandle<()>) {
    let settings =
        Settings { tick_ms: 50, expiry_check_ms: 20, max_session_ticks: 100_000, ..Settings::default() };
    let (machine, server) = crate::serve::create(settings, Clock::real(), Entropy::real());
    let machines = TestGroup::new(machine, MemoryState::default());
    let store = store_of(&machines, Authorizer::allow_all(), Arc::new(RoleCatalog::default()));
    let authenticator = Authenticator::new(&store, Clock::real(), &Entropy::real());
    let listener = runtime::net::listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let address = listener.local_addr().unwrap();
    let (trigger, shutdown) = protocol_common::shutdown();
    let (server, host) =
        (Arc::new(server), ProtocolHost { store, authenticator, metrics: Arc::new(String::new) });
    runtime::task::spawn(server.clone().run_background(host.clone(), shutdown.clone()));
    let serving = runtime::task::spawn(server.serve(listener, host, shutdown));
    (address, trigger, serving)
}

async fn ask(stream: &mut Stream, body: &[u8]) -> Vec<u8> {
    let mut bytes = (body.len() as u32).to_be_bytes().to_vec();
    bytes.extend_from_slice(body);
    stream.write_all(&bytes).await.unwrap();
    next_frame(stream).await
}

async fn next_frame(stream: &mut Stream) -> Vec<u8> {
    let length = stream.read_u32().await.unwrap();
    let mut body = vec![0; length as usize];
    stream.read_exact(&mut body).await.unwrap();
    body
}

async fn session(address: SocketAddr, timeout_ms: i32) -> Stream {
    let mut stream = runtime::net::connect(address).await.unwrap();
    let mut connect = Vec::new();
    put_i32(&mut connect, 0);
    put_i64(&mut connect, 0);
    put_i32(&mut connect, timeout_ms);
    put_i64(&mut connect, 0);
    put_i32(&mut connect, -1);
    put_bool(&mut connect, false);
    let reply = ask(&mut stream, &connect).await;
    assert_eq!(reply.len(), 37);
    stream
}

fn request(xid: i32, code: i32, record: &[u8]) -> Vec<u8> {
    let mut body = Vec::new();
    put_i32(&mut body, xid);
    put_i32(&mut body, code);
    body.extend_from_slice(record);
    body
}

fn error_of(reply: &[u8]) -> i32 {
    i32::from_be_bytes(reply[12..16].try_into().unwrap())
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn an_ephemeral_znode_is_deleted_when_its_session_expires() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let (address, trigger, serving) = start_server().await;
        let mut holder = session(address, 200).await;
        let mut watcher = session(address, 1000).await;
        let clock = Clock::real();
        let silent_since = clock.time_since_boot();
        let made = ask(&mut holder, &request(1, opcode::CREATE, &create("/lock", None, &EVERYONE, 1))).await;
        assert_eq!(error_of(&made), 0);
        let seen = ask(&mut watcher, &request(1, opcode::EXISTS, &look("/lock", true))).await;
        assert_eq!(error_of(&seen), 0);
        let event = next_frame(&mut watcher).await;
        assert_eq!(event[..4], (-1i32).to_be_bytes());
        let silence = clock.time_since_boot() - silent_since;
        assert!(silence >= Duration::from_millis(199), "deleted after {silence:?}");
        let gone = ask(&mut watcher, &request(2, opcode::EXISTS, &look("/lock", false))).await;
        assert_eq!(error_of(&gone), -101);
        assert_eq!(holder.read(&mut [0; 8]).await.unwrap(), 0, "the expired client is disconnected");
        trigger.trigger();
        serving.await.unwrap();
    });
}

#[test]
fn sessions_get_a_full_timeout_after_the_process_was_suspended() {
    runtime::simulation::run(async {
        let server = TestServer::new(Settings { tick_ms: 50, ..Settings::default() });
        let mut client = Client::connect(&server, 100, SessionCredentials::default());
        assert_eq!(client.receive(), ["connected timeout=100"]);
        let expiry = runtime::task::spawn(crate::serve::run_session_expiry(server.service.clone()));
        let pause = || runtime::time::sleep(Duration::from_millis(120));
        pause().await;
        server.clock.advance(Duration::from_secs(3600));
        pause().await;
        assert_eq!(client.receive(), [""; 0], "after an hour in which the process was suspended");
        let mut received = Vec::new();
        for _ in 0..6 {
            server.clock.advance(Duration::from_millis(30));
            pause().await;
            received = client.receive();
            if !received.is_empty() {
                break;
            }
        }
        assert_eq!(received, ["connection closed"], "after a full timeout without a request");
        expiry.abort();
    });
}

#[test]
fn every_request_of_a_pipelined_burst_gets_a_response() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let (address, trigger, serving) = start_server().await;
        let client = session(address, LONG_TIMEOUT_MS).await;
        let mut burst = Vec::new();
        for xid in 0..5000 {
            let body = if xid % 2 == 0 {
                request(xid, opcode::CREATE, &create("/n-", Some(&[1; 100]), &EVERYONE, 2))
            } else {
                request(xid, opcode::GET_CHILDREN2, &look("/zookeeper", false))
            };
            burst.extend_from_slice(&(body.len() as u32).to_be_bytes());
            burst.extend_from_slice(&body);
        }
        let (mut reading, mut writing) = tokio::io::split(client);
        let write = async { writing.write_all(&burst).await.unwrap() };
        let read = async {
            for xid in 0..5000i32 {
                let length = reading.read_u32().await.unwrap();
                let mut body = vec![0; length as usize];
                reading.read_exact(&mut body).await.unwrap();
                assert_eq!((body[..4].to_vec(), error_of(&body)), (xid.to_be_bytes().to_vec(), 0));
            }
        };
        tokio::join!(write, read);
        trigger.trigger();
        serving.await.unwrap();
    });
}

#[test]
fn an_empty_container_is_deleted() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let (address, trigger, serving) = start_server().await;
        let mut client = session(address, LONG_TIMEOUT_MS).await;
        for (path, code, mode) in [("/c", opcode::CREATE_CONTAINER, 4), ("/c/x", opcode::CREATE, 0)] {
            let made = ask(&mut client, &request(1, code, &create(path, None, &EVERYONE, mode))).await;
            assert_eq!(error_of(&made), 0);
        }
        runtime::time::sleep(Duration::from_millis(100)).await;
        let seen = ask(&mut client, &request(2, opcode::EXISTS, &look("/c", true))).await;
        assert_eq!(error_of(&seen), 0, "the container has a child");
        let deleted = ask(&mut client, &request(3, opcode::DELETE, &versioned("/c/x", -1))).await;
        assert_eq!(error_of(&deleted), 0);
        let event = next_frame(&mut client).await;
        assert_eq!(event[..4], (-1i32).to_be_bytes(), "the container is deleted without a request");
        let gone = ask(&mut client, &request(4, opcode::EXISTS, &look("/c", false))).await;
        assert_eq!(error_of(&gone), -101);
        trigger.trigger();
        serving.await.unwrap();
    });
}

#[test]
fn the_connection_is_closed_after_a_four_letter_word() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let (address, trigger, serving) = start_server().await;
        let mut stream = runtime::net::connect(address).await.unwrap();
        stream.write_all(b"ruok").await.unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.unwrap();
        assert_eq!(answer, b"imok");
        trigger.trigger();
        serving.await.unwrap();
    });
}
