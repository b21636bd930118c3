//! Tests calls of gRPC with the HTTP/2 client of the crate `h2`.

#![allow(clippy::unwrap_used)]

use std::{
    future::pending,
    sync::{
        LazyLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use h2::{RecvStream, SendStream, client::SendRequest};
use http::{Request, response::Parts};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::{
    ConnectionLimits, HttpService, TlsPolicy,
    http_server::tests::{connect_http2, read_rest},
    serve::tests::{TestServer, open_listener, run},
};

const MAX_MESSAGE_BYTES: usize = 100;

/// The method `Unary` returns its request, and `Echo` returns each request. Some requests have another effect: `fail`
/// causes an error, and `wait` is never answered. `Flood` sends responses without end.
#[derive(Clone, Default)]
struct TestService {
    /// Number of responses that `Flood` has sent.
    sent: Arc<AtomicUsize>,
}

async fn answer(request: Bytes) -> Result<Bytes, Status> {
    match &request[..] {
        b"fail" => Err(Status::new(Code::NotFound, "no käse: 100 %\n")),
        b"wait" => pending().await,
        _ => Ok(request),
    }
}

impl GrpcService for TestService {
    type Method = &'static str;

    fn find_method(&self, path: &str) -> Option<(&'static str, MethodKind)> {
        match path {
            "/test.Test/Unary" => Some(("Unary", MethodKind::Unary)),
            "/test.Test/Echo" => Some(("Echo", MethodKind::Streaming)),
            "/test.Test/Flood" => Some(("Flood", MethodKind::Streaming)),
            _ => None,
        }
    }

    fn unary(&self, _: &'static str, _: Call, request: Bytes) -> BoxFuture<Result<Bytes, Status>> {
        Box::pin(answer(request))
    }

    fn streaming(
        &self,
        method: &'static str,
        _: Call,
        mut requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>> {
        let sent = self.sent.clone();
        Box::pin(async move {
            if method == "Flood" {
                loop {
                    responses.send(vec![7_u8; 10_000].into()).await?;
                    sent.fetch_add(1, Ordering::SeqCst);
                }
            }
            while let Some(request) = requests.next().await? {
                responses.send(answer(request).await?).await?;
            }
            Ok(())
        })
    }
}

impl HttpService for TestService {
    fn host_names(&self) -> &[String] {
        static NAMES: LazyLock<[String; 1]> = LazyLock::new(|| ["test".to_owned()]);
        &*NAMES
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let service = self.clone();
        Box::pin(async move {
            assert!(is_grpc(&request));
            handle(&service, client, request, MAX_MESSAGE_BYTES).await
        })
    }
}

async fn start(service: TestService) -> (TestServer, SendRequest<Bytes>) {
    let server = TestServer::start(|listener, shutdown| {
        let limits = ConnectionLimits::default();
        crate::serve_http(
            open_listener("grpc", listener, limits, TlsPolicy::Off, shutdown),
            Arc::new(service),
        )
    });
    let server = server.await;
    let client = connect_http2(&server).await;
    (server, client)
}

/// Begins a call. Returns the sender of its requests, and the response.
async fn call(
    client: &SendRequest<Bytes>,
    method: &str,
    header: (&str, &str),
) -> (SendStream<Bytes>, BoxFuture<(Parts, RecvStream)>) {
    let request = Request::post(format!("http://test/test.Test/{method}"))
        .header("content-type", "application/grpc+proto")
        .header(header.0, header.1)
        .body(())
        .unwrap();
    let (response, sender) = client.clone().ready().await.unwrap().send_request(request, false).unwrap();
    (sender, Box::pin(async move { response.await.unwrap().into_parts() }))
}

fn frame(message: &[u8]) -> Bytes {
    [&message_prefix(message.len())[..], message].concat().into()
}

#[test]
fn a_unary_call_returns_a_message_and_a_status() {
    run(async {
        let (_server, client) = start(TestService::default()).await;
        let (mut sender, response) = call(&client, "Unary", ("te", "trailers")).await;
        sender.send_data(frame(b"hello"), true).unwrap();
        let (head, body) = response.await;
        assert_eq!((head.status.as_u16(), head.headers.len()), (200, 1));
        assert_eq!(head.headers["content-type"], "application/grpc");
        let (content, trailers) = read_rest(body).await;
        assert_eq!((&content[..], trailers.len()), (&frame(b"hello")[..], 1));
        assert_eq!(trailers["grpc-status"], "0");
    });
}

#[test]
fn errors_have_the_codes_and_texts_that_clients_know() {
    run(async {
        let (_server, client) = start(TestService::default()).await;
        let none = ("te", "trailers");
        let too_long = Bytes::from_static(b"\0\0\0\0\x65");
        for (method, header, body, code, message) in [
            ("Unary", none, frame(b"fail"), 5, "no k%C3%A4se: 100 %25%0A"),
            ("None", none, frame(b""), 12, "unknown method None for service test.Test"),
            ("Unary", none, too_long, 8, "grpc: received message larger than max (101 vs. 100)"),
            (
                "Unary",
                ("grpc-encoding", "gzip"),
                frame(b"a"),
                12,
                "grpc: Decompressor is not installed for grpc-encoding \"gzip\"",
            ),
            ("Unary", none, Bytes::from_static(b"\0\0\0\0\x05abcd"), 13, "unexpected EOF"),
            ("Unary", ("grpc-timeout", "20m"), frame(b"wait"), 4, "context deadline exceeded"),
            ("Unary", ("grpc-timeout", "20"), frame(b"a"), 13, "malformed grpc-timeout: \"20\""),
        ] {
            let (mut sender, response) = call(&client, method, header).await;
            // The server may have answered already.
            let _ = sender.send_data(body, true);
            // The response consists only of its headers.
            let headers = response.await.0.headers;
            assert_eq!(headers["grpc-message"], message);
            assert_eq!(headers["grpc-status"], code.to_string());
        }
    });
}

#[test]
fn a_stream_returns_each_response_at_once_and_then_the_status() {
    run(async {
        let (_server, client) = start(TestService::default()).await;
        for end in [&b"fail"[..], b""] {
            let (mut sender, response) = call(&client, "Echo", ("te", "trailers")).await;
            // The headers arrive before the first request is complete.
            sender.send_data(Bytes::from_static(b"\0\0\0"), false).unwrap();
            let mut body = response.await.1;
            sender.send_data(Bytes::from_static(b"\0\x01a\0\0\0\0\x02b"), false).unwrap();
            assert_eq!(body.data().await.unwrap().unwrap(), frame(b"a"));
            sender.send_data(Bytes::from_static(b"c"), false).unwrap();
            assert_eq!(body.data().await.unwrap().unwrap(), frame(b"bc"));
            let last = if end.is_empty() { Bytes::new() } else { frame(end) };
            sender.send_data(last, true).unwrap();
            let (content, trailers) = read_rest(body).await;
            assert!(content.is_empty());
            assert_eq!(trailers["grpc-status"], if end.is_empty() { "0" } else { "5" });
        }
    });
}

/// Checks that a connection still takes calls.
async fn check_open(client: &SendRequest<Bytes>) {
    let (mut sender, response) = call(client, "Unary", ("te", "trailers")).await;
    sender.send_data(frame(b"open"), true).unwrap();
    assert_eq!(read_rest(response.await.1).await.0, frame(b"open"));
}

#[test]
fn calls_that_are_cancelled_together_leave_their_connection_open() {
    run(async {
        let (server, _) = start(TestService::default()).await;
        // The frames are built by hand, because the client of `h2` would not send a call that is cancelled so early.
        let frame = |kind: u8, flags: u8, stream: u32, payload: &[u8]| {
            [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload]
                .concat()
        };
        // These bytes are `POST http://test/` in HPACK.
        let cancelled =
            |stream| [frame(1, 4, stream, b"\x83\x86\x84\x01\x04test"), frame(3, 0, stream, &[0, 0, 0, 8])];
        let mut bytes = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(4, 0, 0, &[])].concat();
        bytes.extend((1..2_000).step_by(2).flat_map(cancelled).flatten().chain(frame(6, 0, 0, b"still up")));
        let mut socket = server.connect().await;
        socket.write_all(&bytes).await.unwrap();

        let mut received = Vec::new();
        while !received.ends_with(b"still up") {
            assert_ne!(socket.read_buf(&mut received).await.unwrap(), 0, "{}", received.escape_ascii());
        }
    });
}

#[test]
fn small_messages_that_wait_for_a_busy_service_leave_their_connection_open() {
    run(async {
        let (_server, client) = start(TestService::default()).await;
        let (mut sender, _response) = call(&client, "Echo", ("te", "trailers")).await;
        sender.send_data(frame(b"wait"), false).unwrap();
        // If these messages waited in `h2` as frames, they would exceed its limit even with the largest window.
        for _ in 0..70 {
            (0..1_000).for_each(|_| sender.send_data(frame(b"a"), false).unwrap());
            check_open(&client).await;
        }
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_stream_pauses_while_the_client_accepts_no_responses() {
    run(async {
        let service = TestService::default();
        let (_server, client) = start(service.clone()).await;
        let (sender, response) = call(&client, "Flood", ("te", "trailers")).await;
        let mut body = response.await.1;
        let sent = async || {
            runtime::time::sleep(Duration::from_millis(50)).await;
            service.sent.load(Ordering::SeqCst)
        };
        // The client accepts 64 KiB, and a few more responses are ready.
        let before = sent().await;
        assert!((7..15).contains(&before), "{before}");
        for _ in 0..100 {
            let bytes = body.data().await.unwrap().unwrap().len();
            body.flow_control().release_capacity(bytes).unwrap();
        }
        assert!(sent().await > before + 20);
        drop((sender, body));
        let after = sent().await;
        assert_eq!(sent().await, after, "the call has ended");
    });
}

#[test]
fn requests_can_come_from_the_server_itself() {
    run(async {
        let mut requests = Requests::of(vec![Bytes::from_static(b"a"), Bytes::from_static(b"b")]);
        assert_eq!(requests.next().await, Ok(Some(Bytes::from_static(b"a"))));
        assert_eq!(requests.next().await, Ok(Some(Bytes::from_static(b"b"))));
        assert_eq!(requests.next().await, Ok(None));
    });
}
