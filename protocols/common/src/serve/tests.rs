//! Tests this crate with a simple echo protocol over real sockets.
//!
//! A message consists of one length byte and the payload. The server answers with the payload alone. Some payloads have
//! another effect:
//!
//! - `q` is answered with `bye`, and then the server closes the connection.
//! - `big` is answered with 1 MiB.
//! - `slow` is answered after a delay.
//! - `away` is answered by another thread, which pushes the response in two parts.
//! - `far` is answered by another thread with 1 MiB of the byte 8.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, clippy::disallowed_types)]

mod tls;

use std::{
    cell::Cell,
    sync::atomic::{AtomicUsize, Ordering},
};

use api::Principal;
use bytes::{Buf, BytesMut};
use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::{CloseReason, ConnectionQuota, ShutdownTrigger};

struct Echo {
    context: ConnectionContext,
    is_established: bool,
    pending: Arc<AtomicUsize>,
}

impl ConnectionHandler for Echo {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        while let Some(&len) = input.first() {
            if len == 0xff {
                return Err(CloseReason::because("too long"));
            }
            let Some(_) = input.get(..usize::from(len) + 1) else { return Ok(()) };
            input.advance(1);
            let message = input.split_to(usize::from(len));
            self.is_established = true;
            match &message[..] {
                b"q" => {
                    self.context.outbox.push(b"bye");
                    return Err(CloseReason::because("asked to"));
                }
                b"big" => self.context.outbox.push(&vec![7; 1 << 20]),
                b"slow" => {
                    self.pending.fetch_add(1, Ordering::SeqCst);
                    let (outbox, pending) = (self.context.outbox.clone(), self.pending.clone());
                    runtime::task::spawn(async move {
                        runtime::time::sleep(Duration::from_millis(100)).await;
                        outbox.write(|out| {
                            out.extend_from_slice(b"late");
                            pending.fetch_sub(1, Ordering::SeqCst);
                        });
                    });
                }
                b"away" => self.answer_from_thread(b"aw", b"ay"),
                b"far" => self.answer_from_thread(b"", &vec![8; 1 << 20]),
                other => self.context.outbox.push(other),
            }
        }
        Ok(())
    }

    fn principal(&self) -> Option<Principal> {
        self.is_established.then_some(Principal::Anonymous)
    }

    fn in_flight(&self) -> usize {
        self.pending.load(Ordering::SeqCst)
    }
}

impl Echo {
    fn answer_from_thread(&self, first: &[u8], second: &[u8]) {
        let (outbox, pending) = (self.context.outbox.clone(), self.pending.clone());
        let (first, second) = (first.to_vec(), second.to_vec());
        self.pending.fetch_add(1, Ordering::SeqCst);
        runtime::task::spawn_thread("elsewhere", move || {
            runtime::deferred_wakeups::coalesce_wakeups(|| {
                outbox.push(&first);
                outbox.write(|out| {
                    out.extend_from_slice(&second);
                    pending.fetch_sub(1, Ordering::SeqCst);
                });
            });
        })
        .unwrap();
    }
}

pub(crate) struct TestServer {
    pub(crate) address: SocketAddr,
    pub(crate) trigger: ShutdownTrigger,
    pub(crate) done: runtime::task::JoinHandle<()>,
}

async fn start_server(limits: ConnectionLimits) -> TestServer {
    let make = |context| {
        Box::new(Echo { context, is_established: false, pending: Arc::default() })
            as Box<dyn ConnectionHandler>
    };
    start("echo", limits, TlsPolicy::Off, make).await
}

pub(crate) async fn start(
    name: &'static str,
    limits: ConnectionLimits,
    tls: TlsPolicy,
    make: impl Fn(ConnectionContext) -> Box<dyn ConnectionHandler> + Send + Sync + 'static,
) -> TestServer {
    TestServer::start(|listener, shutdown| serve(open_listener(name, listener, limits, tls, shutdown), make))
        .await
}

/// Describes a listener whose clients need not log in.
pub(crate) fn open_listener(
    protocol: &'static str,
    listener: runtime::net::Listener,
    limits: ConnectionLimits,
    tls: TlsPolicy,
    shutdown: Shutdown,
) -> ListenerSetup {
    ListenerSetup { protocol, listener, limits, tls, authorizer: Arc::new(Authorizer::allow_all()), shutdown }
}

impl TestServer {
    /// Starts a server on a free port.
    pub(crate) async fn start<F: Future<Output = ()> + Send + 'static>(
        serve: impl FnOnce(runtime::net::Listener, Shutdown) -> F,
    ) -> TestServer {
        let listener = runtime::net::listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = listener.local_addr().unwrap();
        let (trigger, shutdown) = crate::shutdown();
        let done = runtime::task::spawn(serve(listener, shutdown));
        TestServer { address, trigger, done }
    }

    pub(crate) async fn connect(&self) -> Stream {
        runtime::net::connect(self.address).await.unwrap()
    }
}

pub(crate) fn run(test: impl Future<Output = ()>) {
    runtime::task::runtime(2).unwrap().block_on(async {
        runtime::time::timeout(Duration::from_secs(20), test).await.expect("the test hangs");
    });
}

async fn read_exactly(stream: &mut Stream, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    stream.read_exact(&mut bytes).await.unwrap();
    bytes
}

pub(crate) async fn is_closed(stream: &mut Stream) -> bool {
    let mut rest = Vec::new();
    matches!(stream.read_to_end(&mut rest).await, Ok(0) | Err(_))
}

#[test]
fn messages_may_arrive_in_any_number_of_pieces() {
    run(async {
        let server = start_server(ConnectionLimits::default()).await;
        let mut client = server.connect().await;
        for piece in [&b"\x03a"[..], b"bc\x02", b"de\x01f\x05"] {
            client.write_all(piece).await.unwrap();
            runtime::time::sleep(Duration::from_millis(5)).await;
        }
        client.write_all(b"ghijk").await.unwrap();
        assert_eq!(read_exactly(&mut client, 11).await, b"abcdefghijk");
    });
}

/// Is full after each request, and answers it just after it has said so. Another thread could do that at this moment.
struct LateEcho {
    context: ConnectionContext,
    request: Cell<Option<BytesMut>>,
}

impl ConnectionHandler for LateEcho {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        self.request.set(Some(input.split()));
        Ok(())
    }

    fn principal(&self) -> Option<Principal> {
        Some(Principal::Anonymous)
    }

    fn in_flight(&self) -> usize {
        0
    }

    fn is_full(&self) -> bool {
        let Some(request) = self.request.take() else { return false };
        runtime::deferred_wakeups::coalesce_wakeups(|| self.context.outbox.push(&request));
        true
    }
}

#[test]
fn a_connection_reads_again_if_its_response_comes_just_before_its_task_sleeps() {
    run(async {
        let make =
            |context| Box::new(LateEcho { context, request: Cell::default() }) as Box<dyn ConnectionHandler>;
        let server = start("late", ConnectionLimits::default(), TlsPolicy::Off, make).await;
        let mut client = server.connect().await;
        for request in [b"a", b"b", b"c"] {
            client.write_all(request).await.unwrap();
            assert_eq!(read_exactly(&mut client, 1).await, request);
            runtime::time::sleep(Duration::from_millis(20)).await;
        }
    });
}

#[test]
fn responses_are_sent_before_the_handler_closes_the_connection() {
    run(async {
        let server = start_server(ConnectionLimits::default()).await;
        let mut client = server.connect().await;
        client.write_all(b"\x01q\x05after").await.unwrap();
        assert_eq!(read_exactly(&mut client, 3).await, b"bye");
        assert!(is_closed(&mut client).await);
    });
}

#[test]
fn connections_above_the_limit_are_closed_until_another_one_ends() {
    run(async {
        let server =
            start_server(ConnectionLimits { max_connections: 1, ..ConnectionLimits::default() }).await;
        let mut first = server.connect().await;
        first.write_all(b"\x01a").await.unwrap();
        read_exactly(&mut first, 1).await;
        assert!(is_closed(&mut server.connect().await).await);
        drop(first);
        loop {
            let mut next = server.connect().await;
            let _ = next.write_all(b"\x01a").await;
            if next.read_u8().await.is_ok() {
                break;
            }
        }
    });
}

#[test]
fn a_new_client_takes_the_place_of_the_oldest_one_without_a_login() {
    run(async {
        let quota = ConnectionQuota::new(3);
        let limits = || ConnectionLimits { quota: quota.clone(), ..ConnectionLimits::default() };
        let (server, other) = (start_server(limits()).await, start_server(limits()).await);
        let mut logged_in = server.connect().await;
        logged_in.write_all(b"\x01a").await.unwrap();
        read_exactly(&mut logged_in, 1).await;
        let (mut oldest, mut second) = (server.connect().await, other.connect().await);
        let mut newest = server.connect().await;
        newest.write_all(b"\x01b").await.unwrap();
        assert_eq!(read_exactly(&mut newest, 1).await, b"b");
        assert!(is_closed(&mut oldest).await);
        second.write_all(b"\x01c").await.unwrap();
        assert_eq!(read_exactly(&mut second, 1).await, b"c");
        logged_in.write_all(b"\x01d").await.unwrap();
        assert_eq!(read_exactly(&mut logged_in, 1).await, b"d");
    });
}

#[test]
fn clients_without_a_login_share_half_of_the_memory() {
    run(async {
        let server =
            start_server(ConnectionLimits { budget_bytes: 400, ..ConnectionLimits::default() }).await;
        let mut clients = Vec::new();
        for _ in 0..3 {
            let mut client = server.connect().await;
            client.write_all(&[&[150][..], &[0; 79]].concat()).await.unwrap();
            runtime::time::sleep(Duration::from_millis(20)).await;
            clients.push(client);
        }
        assert!(is_closed(&mut clients[0]).await, "together, they have sent 240 bytes");
        clients[2].write_all(&[0; 71]).await.unwrap();
        read_exactly(&mut clients[2], 150).await;
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_silent_connection_is_closed_only_before_the_handshake() {
    run(async {
        let server =
            start_server(ConnectionLimits { login_timeout_ms: 100, ..ConnectionLimits::default() }).await;
        let (mut silent, mut idle) = (server.connect().await, server.connect().await);
        idle.write_all(b"\x01a").await.unwrap();
        assert_eq!(read_exactly(&mut idle, 1).await, b"a");
        assert!(is_closed(&mut silent).await);
        runtime::time::sleep(Duration::from_millis(200)).await;
        idle.write_all(b"\x01b").await.unwrap();
        assert_eq!(read_exactly(&mut idle, 1).await, b"b");
    });
}

#[test]
fn a_client_that_never_reads_is_dropped_and_others_are_served() {
    run(async {
        let limits = ConnectionLimits {
            max_unsent_bytes: 3 << 20,
            read_pause_bytes: 3 << 20,
            ..ConnectionLimits::default()
        };
        let server = start_server(limits).await;
        let (mut stuck, mut reading) = (server.connect().await, server.connect().await);
        // The responses to these 100 requests do not fit into the buffers of the kernel and the server.
        let many = b"\x03big".repeat(100);
        let mut was_closed = false;
        for _ in 0..1000 {
            if stuck.write_all(&many).await.is_err() {
                was_closed = true;
                break;
            }
            reading.write_all(b"\x01a").await.unwrap();
            assert_eq!(read_exactly(&mut reading, 1).await, b"a");
        }
        assert!(was_closed, "the client that does not read was not disconnected");
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_connection_with_a_blocked_write_is_closed() {
    run(async {
        let limits = ConnectionLimits {
            write_timeout_ms: 200,
            read_pause_bytes: 1 << 20,
            ..ConnectionLimits::default()
        };
        let server = start_server(limits).await;
        let mut stuck = server.connect().await;
        for _ in 0..20 {
            stuck.write_all(b"\x03big").await.unwrap();
        }
        runtime::time::sleep(Duration::from_millis(600)).await;
        let mut rest = Vec::new();
        // The client receives only the responses that the kernel had accepted before the server closed the connection.
        let _ = stuck.read_to_end(&mut rest).await;
        assert!(rest.len() < 20 << 20, "{}", rest.len());
    });
}

#[test]
fn requests_in_flight_are_answered_before_the_server_stops() {
    run(async {
        let server = start_server(ConnectionLimits::default()).await;
        let (mut busy, mut idle) = (server.connect().await, server.connect().await);
        busy.write_all(b"\x01a\x04slow").await.unwrap();
        idle.write_all(b"\x01a").await.unwrap();
        assert_eq!(read_exactly(&mut busy, 1).await, b"a");
        assert_eq!(read_exactly(&mut idle, 1).await, b"a");
        server.trigger.trigger();
        assert!(is_closed(&mut idle).await);
        assert_eq!(read_exactly(&mut busy, 4).await, b"late");
        assert!(is_closed(&mut busy).await);
        server.done.await.unwrap();
        assert!(runtime::net::connect(server.address).await.is_err(), "the listener is closed");
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn responses_arrive_even_if_the_client_still_sends_during_shutdown() {
    run(async {
        let server = start_server(ConnectionLimits::default()).await;
        let mut client = server.connect().await;
        client.write_all(b"\x04slow").await.unwrap();
        runtime::time::sleep(Duration::from_millis(20)).await;
        server.trigger.trigger();
        runtime::time::sleep(Duration::from_millis(20)).await;
        // The server no longer processes these messages, but it must not reset the connection. A reset would make a
        // later write fail.
        client.write_all(b"\x01a").await.unwrap();
        runtime::time::sleep(Duration::from_millis(150)).await;
        client.write_all(b"\x01a").await.unwrap();
        runtime::time::sleep(Duration::from_millis(20)).await;
        client.write_all(b"\x01a").await.unwrap();
        assert_eq!(read_exactly(&mut client, 4).await, b"late");
    });
}

#[test]
fn a_client_that_closed_its_sending_direction_gets_its_responses() {
    run(async {
        let server = start_server(ConnectionLimits::default()).await;
        let mut client = server.connect().await;
        client.write_all(b"\x04slow").await.unwrap();
        client.shutdown().await.unwrap();
        assert_eq!(read_exactly(&mut client, 4).await, b"late");
        assert!(is_closed(&mut client).await);
    });
}

/// Tests that a response is sent even if another thread pushes it and closes the outbox just after the connection's
/// task has found nothing to send. The handler simulates this thread in `has_unread_requests`, which is called at that
/// moment.
#[test]
fn a_response_pushed_just_before_the_end_is_sent() {
    struct Late(Arc<Outbox>);
    impl ConnectionHandler for Late {
        fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
            input.clear();
            Ok(())
        }
        fn principal(&self) -> Option<Principal> {
            Some(Principal::Anonymous)
        }
        fn in_flight(&self) -> usize {
            0
        }
        fn has_unread_requests(&self) -> bool {
            self.0.push(b"bye");
            self.0.close();
            false
        }
    }
    run(async {
        let make = |context: ConnectionContext| Box::new(Late(context.outbox)) as Box<dyn ConnectionHandler>;
        let server = start("late", ConnectionLimits::default(), TlsPolicy::Off, make).await;
        let mut client = runtime::net::connect(server.address).await.unwrap();
        client.write_all(b"a").await.unwrap();
        assert_eq!(read_exactly(&mut client, 3).await, b"bye");
        assert!(is_closed(&mut client).await);
    });
}

#[test]
fn an_incomplete_message_is_limited_by_the_memory_budget() {
    struct NeverComplete;
    impl ConnectionHandler for NeverComplete {
        fn on_data(&mut self, _input: &mut BytesMut) -> Result<(), CloseReason> {
            Ok(())
        }
        fn principal(&self) -> Option<Principal> {
            Some(Principal::Anonymous)
        }
        fn in_flight(&self) -> usize {
            0
        }
    }
    run(async {
        let limits = ConnectionLimits { budget_bytes: 1 << 20, ..ConnectionLimits::default() };
        let server = start("hoard", limits, TlsPolicy::Off, |_| Box::new(NeverComplete)).await;
        let mut client = runtime::net::connect(server.address).await.unwrap();
        let chunk = vec![0; 64 << 10];
        let mut sent = 0;
        while client.write_all(&chunk).await.is_ok() {
            sent += chunk.len();
            assert!(sent < 64 << 20, "the memory for an incomplete message must be limited");
        }
    });
}

#[test]
fn another_thread_may_send_the_response() {
    run(async {
        let server = start_server(ConnectionLimits::default()).await;
        let mut client = server.connect().await;
        for _ in 0..200 {
            client.write_all(b"\x04away").await.unwrap();
            assert_eq!(read_exactly(&mut client, 4).await, b"away");
            client.write_all(b"\x02in").await.unwrap();
            assert_eq!(read_exactly(&mut client, 2).await, b"in");
        }
        client.write_all(b"\x04away").await.unwrap();
        assert_eq!(read_exactly(&mut client, 2).await, b"aw");
        server.trigger.trigger();
        assert_eq!(read_exactly(&mut client, 2).await, b"ay");
        assert!(is_closed(&mut client).await);
    });
}

#[test]
fn the_task_sends_what_the_socket_did_not_accept_from_another_thread() {
    run(async {
        let limits = ConnectionLimits {
            max_unsent_bytes: 64 << 20,
            read_pause_bytes: 64 << 20,
            ..ConnectionLimits::default()
        };
        let server = start_server(limits).await;
        let mut client = server.connect().await;
        for _ in 0..10 {
            client.write_all(b"\x03far").await.unwrap();
            runtime::time::sleep(Duration::from_millis(10)).await;
        }
        client.write_all(b"\x03end").await.unwrap();
        let answers = read_exactly(&mut client, (10 << 20) + 3).await;
        // All responses of the other threads arrive complete. The response `end` may arrive between them, but not
        // within one.
        let eights = answers.iter().filter(|byte| **byte == 8).count();
        let end = answers.windows(3).position(|part| part == b"end").unwrap();
        assert_eq!((eights, end % (1 << 20)), (10 << 20, 0));
    });
}
