//! Tests HTTP/1.1 over plain sockets, and HTTP/2 with the client of the crate `h2`.
//!
//! The path of a request defines the response:
//!
//! - `/echo`: the body of the request
//! - `/zeros/5`: 5 bytes
//! - `/large/5`: the same, created as a large response
//! - `/delayed/5`: the same, after a delay
//! - `/read/5`: the same, created by a read that takes some time
//! - `/parts`: `abc` in three parts
//! - `/slow`: `late`, after a delay
//! - `/never`: nothing. The service reports when the request is dropped.
//! - `/public`: `ok`, without a login. All other requests count as a login once the service has received them.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, clippy::disallowed_types)]

use std::{
    future::{pending, poll_fn},
    io::{Read, Write},
    pin::Pin,
    sync::LazyLock,
    task::Poll,
};

use ::tls::{
    Certificates,
    test_certificates::{Authority, Folder, client_config, tls},
};
use bytes::Bytes;
use h2::{RecvStream, client::SendRequest};
use http::{HeaderMap, Request, response::Parts};
use runtime::{Clock, net::Stream, task::JoinHandle};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::Notify,
};

use super::*;
use crate::{
    TlsPolicy,
    serve::tests::{TestServer, is_closed, open_listener, run},
    serve_http,
};

#[derive(Clone, Default)]
struct TestService {
    started: Arc<Notify>,
    dropped: Arc<Notify>,
}

struct NotifyOnDrop(Arc<Notify>);

impl Drop for NotifyOnDrop {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

impl HttpService for TestService {
    fn host_names(&self) -> &[String] {
        static NAMES: LazyLock<[String; 1]> = LazyLock::new(|| ["test".to_owned()]);
        &*NAMES
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let TestService { started, dropped } = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let body = body.read_all(8 << 20).await.unwrap_or_default();
            if head.uri.path() == "/public" {
                return HttpResponse::new(ResponseBody::full("ok"));
            }
            if head.uri.path() == "/anonymous" {
                client.admit_anonymous();
                return HttpResponse::new(ResponseBody::empty());
            }
            client.confirm_login(&api::Principal::Anonymous);
            HttpResponse::new(match head.uri.path() {
                "/echo" => ResponseBody::full(body),
                "/parts" => {
                    let (sender, body) = ResponseBody::channel();
                    runtime::task::spawn(async move {
                        for part in ["a", "b", "c"] {
                            sender.send(part.into()).await.unwrap();
                        }
                    });
                    body
                }
                "/slow" => {
                    runtime::time::sleep(Duration::from_millis(100)).await;
                    ResponseBody::full("late")
                }
                "/never" => {
                    let _guard = NotifyOnDrop(dropped);
                    started.notify_one();
                    pending().await
                }
                path => {
                    let (kind, bytes) = path[1..].split_once('/').unwrap();
                    let create = async { vec![0_u8; bytes.parse().unwrap()] };
                    ResponseBody::full(match kind {
                        "large" => client.create_large_response(create).await,
                        "delayed" => {
                            runtime::time::sleep(Duration::from_millis(100)).await;
                            client.wait_until_below_limit().await;
                            create.await
                        }
                        "read" => {
                            let read = async {
                                runtime::time::sleep(Duration::from_millis(5)).await;
                                create.await
                            };
                            client.create_response(read).await
                        }
                        _ => create.await,
                    })
                }
            })
        })
    }
}

async fn start(limits: ConnectionLimits, tls: TlsPolicy, service: TestService) -> TestServer {
    let serve = |listener, shutdown| {
        serve_http(open_listener("http", listener, limits, tls, shutdown), Arc::new(service))
    };
    TestServer::start(serve).await
}

async fn start_plaintext(limits: ConnectionLimits) -> TestServer {
    start(limits, TlsPolicy::Off, TestService::default()).await
}

/// Connects with HTTP/2. The client accepts 64 KiB of each response before it reads the response.
pub(crate) async fn connect_http2(server: &TestServer) -> SendRequest<Bytes> {
    let mut settings = h2::client::Builder::new();
    // By default, the unread part of one response could hold up all others.
    settings.initial_connection_window_size(1 << 30);
    let (client, connection) = settings.handshake(server.connect().await).await.unwrap();
    runtime::task::spawn(async move {
        let _ = connection.await;
    });
    client
}

/// Sends a request of HTTP/2. Returns the beginning of the response.
async fn send(client: &SendRequest<Bytes>, path: &str, body: Bytes) -> (Parts, RecvStream) {
    let request = Request::post(format!("http://test{path}")).body(()).unwrap();
    let is_whole = body.is_empty();
    let mut client = client.clone().ready().await.unwrap();
    let (response, mut sender) = client.send_request(request, is_whole).unwrap();
    if !is_whole {
        sender.send_data(body, true).unwrap();
    }
    response.await.unwrap().into_parts()
}

/// Requests a large response, of which the server can send only a small part until [`read_rest`] is called.
async fn hold_response(client: &SendRequest<Bytes>, bytes: usize) -> RecvStream {
    let mut body = send(client, &format!("/zeros/{bytes}"), Bytes::new()).await.1;
    // The headers can arrive before the server has counted the body.
    while body.flow_control().used_capacity() == 0 {
        runtime::time::sleep(Duration::from_millis(1)).await;
    }
    body
}

/// Reads the rest of a response, and its trailers.
pub(crate) async fn read_rest(mut body: RecvStream) -> (Vec<u8>, HeaderMap) {
    let mut content = Vec::new();
    while let Some(part) = body.data().await {
        let part = part.unwrap();
        body.flow_control().release_capacity(part.len()).unwrap();
        content.extend_from_slice(&part);
    }
    (content, body.trailers().await.unwrap().unwrap_or_default())
}

/// Sends a request of HTTP/1.1, and returns the response without its headers. The server then closes the connection.
async fn get_http1(stream: &mut Stream, path: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 200 OK\r\n"), "{response}");
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

#[test]
fn both_versions_share_a_port() {
    run(async {
        let server = start_plaintext(ConnectionLimits::default()).await;
        let mut http1 = server.connect().await;
        // The first letter could also be the beginning of HTTP/2.
        for piece in ["P", "OST /echo HTTP/1.1\r\nhost: test\r\ncontent-le", "ngth: 3\r\n\r\na", "bc"] {
            http1.write_all(piece.as_bytes()).await.unwrap();
            runtime::time::sleep(Duration::from_millis(5)).await;
        }
        let rest = get_http1(&mut http1, "/zeros/2").await;
        assert!(rest.starts_with("abcHTTP/1.1 200 OK\r\n") && rest.ends_with("\r\n\r\n\0\0"), "{rest:?}");
        let parts = get_http1(&mut server.connect().await, "/parts").await;
        assert_eq!(parts, "1\r\na\r\n1\r\nb\r\n1\r\nc\r\n0\r\n\r\n");

        let http2 = connect_http2(&server).await;
        let body: Bytes = (0..3_000_000_u32).map(|number| (number % 251) as u8).collect();
        let (head, response) = send(&http2, "/echo", body.clone()).await;
        assert_eq!(head.headers["content-length"], "3000000");
        assert!(read_rest(response).await.0 == body);
        assert_eq!(read_rest(send(&http2, "/parts", Bytes::new()).await.1).await.0, b"abc");
    });
}

#[test]
fn clients_with_tls_negotiate_the_version() {
    let (authority, folder) = (Authority::new("an authority"), Folder::new("http"));
    folder.put(&authority.sign("the server", 2999));
    let runtime = runtime::task::runtime(2).unwrap();
    let certificates = runtime.block_on(Certificates::load(folder.files(None), Clock::real())).unwrap();
    let policy = TlsPolicy::Required(certificates);
    let server = runtime.block_on(start(ConnectionLimits::default(), policy, TestService::default()));
    // With HTTP/2, both sides begin with a frame of settings.
    let settings = b"\0\0\0\x04\0\0\0\0\0";
    for (version, request, response) in [
        ("h2", [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], settings].concat(), b"\x04\0\0\0\0\0"),
        ("http/1.1", b"GET /zeros/1 HTTP/1.1\r\n\r\n".to_vec(), b"P/1.1 "),
    ] {
        let mut config = (*client_config(&authority, None, &[&rustls::version::TLS13])).clone();
        config.alpn_protocols = vec![version.as_bytes().to_vec()];
        let mut client = tls(server.address, Arc::new(config));
        client.write_all(&request).unwrap();
        let mut received = [0; 9];
        client.read_exact(&mut received).unwrap();
        assert_eq!(client.conn.alpn_protocol(), Some(version.as_bytes()));
        assert_eq!(&received[3..], response);
    }
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn clients_must_log_in_in_time() {
    run(async {
        let limits =
            ConnectionLimits { login_timeout_ms: 200, drain_timeout_ms: 100, ..ConnectionLimits::default() };
        let server = start_plaintext(limits).await;
        let (logged_in, silent) = (connect_http2(&server).await, connect_http2(&server).await);
        assert_eq!(send(&logged_in, "/zeros/1", Bytes::new()).await.0.status, 200);
        assert_eq!(send(&silent, "/public", Bytes::new()).await.0.status, 200);
        let anonymous = connect_http2(&server).await;
        assert_eq!(send(&anonymous, "/anonymous", Bytes::new()).await.0.status, 200);
        let mut clients = Vec::new();
        for (sent, received) in [
            ("", ""),
            ("GET /zeros/1 HT", ""),
            ("POST /echo HTTP/1.1\r\nhost: test\r\ncontent-length: 9\r\n\r\nabc", ""),
            ("GET /public HTTP/1.1\r\nhost: test\r\n\r\n", "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"),
        ] {
            let mut client = server.connect().await;
            client.write_all(sent.as_bytes()).await.unwrap();
            clients.push((client, received));
        }
        let mut http1 = server.connect().await;
        http1.write_all(b"GET /zeros/1 HTTP/1.1\r\nhost: test\r\n\r\n").await.unwrap();
        for (mut client, expected) in clients {
            let mut received = String::new();
            let _ = client.read_to_string(&mut received).await;
            assert_eq!(received, expected);
        }
        // Clients with HTTP/2 have more time.
        runtime::time::sleep(Duration::from_millis(800)).await;
        assert!(silent.ready().await.is_err(), "the connection has ended");
        assert_eq!(send(&anonymous, "/anonymous", Bytes::new()).await.0.status, 200);
        assert_eq!(read_rest(send(&logged_in, "/zeros/1", Bytes::new()).await.1).await.0, b"\0");
        assert!(get_http1(&mut http1, "/zeros/1").await.ends_with('\0'));
    });
}

#[test]
fn anonymous_clients_keep_only_the_connections_that_no_user_needs() {
    run(async {
        let limits =
            ConnectionLimits { quota: crate::ConnectionQuota::new(4), ..ConnectionLimits::default() };
        let server = start_plaintext(limits).await;
        let connect = async |path| {
            let client = connect_http2(&server).await;
            assert_eq!(send(&client, path, Bytes::new()).await.0.status, 200);
            client
        };
        let later_user = connect("/anonymous").await;
        assert_eq!(send(&later_user, "/zeros/1", Bytes::new()).await.0.status, 200);
        let before_login = connect("/public").await;
        let mut anonymous = Vec::new();
        for _ in 0..10 {
            anonymous.push(connect("/anonymous").await);
        }
        for user in [later_user, before_login, connect("/zeros/1").await, connect("/zeros/1").await] {
            assert_eq!(send(&user, "/zeros/1", Bytes::new()).await.0.status, 200);
        }
    });
}

#[test]
fn requests_of_other_websites_are_rejected() {
    run(async {
        let server = start_plaintext(ConnectionLimits::default()).await;
        for (headers, status) in [
            ("host: test\r\n", "200"),
            ("host: 127.0.0.1:80\r\norigin: http://127.0.0.1:80\r\n", "200"),
            ("host: 127.0.0.1\r\norigin: https://example.com\r\n", "403"),
            ("host: example.com\r\norigin: https://example.com\r\n", "403"),
            ("host: example.com\r\n", "403"),
        ] {
            let mut client = server.connect().await;
            let request = format!("GET /zeros/1 HTTP/1.1\r\n{headers}connection: close\r\n\r\n");
            client.write_all(request.as_bytes()).await.unwrap();
            let mut response = String::new();
            client.read_to_string(&mut response).await.unwrap();
            assert_eq!(&response[9..12], status, "{headers}");
        }
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn clients_that_accept_no_bytes_are_disconnected() {
    run(async {
        let limits = ConnectionLimits { write_timeout_ms: 200, ..ConnectionLimits::default() };
        let server = start_plaintext(limits).await;
        let http2 = connect_http2(&server).await;
        let mut http1 = server.connect().await;
        http1.write_all(b"GET /zeros/50000000 HTTP/1.1\r\n\r\n").await.unwrap();
        // The client reads from its socket, but does not allow the server to send more than the first 64 KiB.
        let mut body = hold_response(&http2, 2_000_000).await;
        let mut received = 0;
        while let Some(Ok(part)) = body.data().await {
            received += part.len();
        }
        assert_eq!(received, 65_535);
        runtime::time::sleep(Duration::from_millis(400)).await;
        let mut rest = Vec::new();
        let _ = http1.read_to_end(&mut rest).await;
        assert!(rest.len() < 50_000_000, "{}", rest.len());
    });
}

#[test]
fn a_client_that_reads_a_large_response_gets_others_meanwhile() {
    run(async {
        let (max_unsent_bytes, budget_bytes) = (1 << 20, 1 << 20);
        let low = ConnectionLimits { max_unsent_bytes, budget_bytes, ..ConnectionLimits::default() };
        // The second response also exceeds the memory budget.
        for (limits, bytes) in [(ConnectionLimits::default(), 40_000_000), (low, 2_000_000)] {
            let server = start_plaintext(limits).await;
            let client = connect_http2(&server).await;
            let large = hold_response(&client, bytes).await;
            for _ in 0..3 {
                assert_eq!(read_rest(send(&client, "/zeros/1", Bytes::new()).await.1).await.0, b"\0");
            }
            assert_eq!(read_rest(large).await.0.len(), bytes);
        }
    });
}

#[test]
fn a_client_that_does_not_read_gets_a_limited_number_of_responses() {
    run(async {
        let limits = ConnectionLimits { max_unsent_bytes: 1 << 20, ..ConnectionLimits::default() };
        let server = start_plaintext(limits).await;
        let client = connect_http2(&server).await;
        // The other responses count as 32 KiB each. Several threads may exceed the limit at the same time.
        for (path, requests, created) in [
            ("/large/2000000", 10, 1..5),
            ("/zeros/100000", 100, 33..50),
            ("/delayed/100000", 100, 33..50),
            // 32 reads at the same time may exceed the limit.
            ("/read/100000", 100, 33..70),
        ] {
            let request = |_| {
                let client = client.clone();
                runtime::task::spawn(async move { send(&client, path, Bytes::new()).await.1 })
            };
            let responses: Vec<_> = (0..requests).map(request).collect();
            let finished = || responses.iter().filter(|response| response.is_finished()).count();
            while finished() < created.start {
                runtime::time::sleep(Duration::from_millis(1)).await;
            }
            // The service must not create the others now.
            runtime::time::sleep(Duration::from_millis(100)).await;
            assert!(finished() < created.end, "{path}: {}", finished());
            // The client must read all of them at the same time, because the next ones wait for that.
            let read = |response: JoinHandle<RecvStream>| {
                runtime::task::spawn(async move { read_rest(response.await.unwrap()).await.0.len() })
            };
            for length in responses.into_iter().map(read).collect::<Vec<_>>() {
                assert!(path.ends_with(&format!("/{}", length.await.unwrap())));
            }
        }
    });
}

#[test]
fn only_a_client_that_exceeds_the_memory_budget_is_rejected() {
    run(async {
        let server =
            start_plaintext(ConnectionLimits { budget_bytes: 1 << 20, ..ConnectionLimits::default() }).await;
        let (hoarder, other) = (connect_http2(&server).await, connect_http2(&server).await);
        let large = hold_response(&hoarder, 2_000_000).await;
        assert_eq!(send(&hoarder, "/zeros/1", Bytes::new()).await.0.status, 503);
        assert_eq!(send(&other, "/echo", Bytes::from_static(b"abc")).await.0.status, 200);
        assert_eq!(read_rest(large).await.0.len(), 2_000_000);
        assert_eq!(send(&hoarder, "/zeros/1", Bytes::new()).await.0.status, 200);
    });
}

#[test]
fn a_client_cannot_fill_the_memory_with_requests_that_never_end() {
    run(async {
        let server =
            start_plaintext(ConnectionLimits { budget_bytes: 1 << 20, ..ConnectionLimits::default() }).await;
        let (mut hoarder, other) = (connect_http2(&server).await, connect_http2(&server).await);
        let mut endless = Vec::new();
        for _ in 0..300 {
            hoarder = hoarder.ready().await.unwrap();
            let request = Request::post("http://test/never").body(()).unwrap();
            endless.push(hoarder.send_request(request, true).unwrap());
        }
        // Requests are counted in any order. From the first rejected one on, the memory stays used.
        let rejected = poll_fn(|context| {
            let mut responses = endless.iter_mut().map(|(response, _)| Pin::new(response).poll(context));
            responses.find(Poll::is_ready).unwrap_or(Poll::Pending)
        });
        assert_eq!(rejected.await.unwrap().status(), 503);
        assert_eq!(send(&hoarder, "/zeros/1", Bytes::new()).await.0.status, 503);
        assert_eq!(send(&other, "/zeros/1", Bytes::new()).await.0.status, 200);
    });
}

#[test]
fn the_service_drops_requests_whose_client_has_gone() {
    run(async {
        let service = TestService::default();
        let server = start(ConnectionLimits::default(), TlsPolicy::Off, service.clone()).await;
        let mut http1 = server.connect().await;
        http1.write_all(b"GET /never HTTP/1.1\r\n\r\n").await.unwrap();
        service.started.notified().await;
        drop(http1);
        service.dropped.notified().await;

        let http2 = connect_http2(&server).await;
        runtime::select! {
            _ = send(&http2, "/never", Bytes::new()) => panic!("the request has an answer"),
            () = service.started.notified() => {}
        }
        service.dropped.notified().await;
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn requests_in_flight_have_a_limited_time_to_end_at_shutdown() {
    run(async {
        let service = TestService::default();
        let limits = ConnectionLimits { drain_timeout_ms: 500, ..ConnectionLimits::default() };
        let server = start(limits, TlsPolicy::Off, service.clone()).await;
        let (mut idle, mut http1) = (server.connect().await, server.connect().await);
        let http2 = connect_http2(&server).await;
        let endless = connect_http2(&server).await;
        let slow = runtime::task::spawn(async move { send(&http2, "/slow", Bytes::new()).await.1 });
        let never = runtime::task::spawn(async move { send(&endless, "/never", Bytes::new()).await });
        let http1 = runtime::task::spawn(async move { get_http1(&mut http1, "/slow").await });
        runtime::time::sleep(Duration::from_millis(50)).await;
        server.trigger.trigger();
        assert!(is_closed(&mut idle).await);
        assert_eq!(http1.await.unwrap(), "late");
        assert_eq!(read_rest(slow.await.unwrap()).await.0, b"late");
        server.done.await.unwrap();
        service.dropped.notified().await;
        assert!(never.await.is_err(), "the client gets an error");
    });
}
