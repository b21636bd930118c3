//! Tests WebSockets over plain sockets. The service returns each message, and ends after the message `bye`.

#![allow(clippy::unwrap_used)]

use std::{future::ready, sync::LazyLock};

use bytes::BytesMut;
use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{
    frames::{CLOSE, CONTINUATION, PING, TEXT},
    *,
};
use crate::{
    ConnectionLimits, HttpClient, HttpService, TlsPolicy,
    serve::tests::{TestServer, is_closed, open_listener, run},
    serve_http,
};

const MAX_MESSAGE_BYTES: usize = 1 << 20;

/// The handshake in the RFC, without the empty line at the end.
const HANDSHAKE: &str = "GET /chat HTTP/1.1\r\n\
                         host: server.example.com\r\n\
                         upgrade: websocket\r\n\
                         connection: keep-alive, Upgrade\r\n\
                         sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
                         sec-websocket-version: 13\r\n";

struct EchoService;

impl HttpService for EchoService {
    fn host_names(&self) -> &[String] {
        static NAMES: LazyLock<[String; 1]> = LazyLock::new(|| ["server.example.com".to_owned()]);
        &*NAMES
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        assert!(is_websocket_handshake(&request));
        client.confirm_login(&api::Principal::Anonymous);
        let serve = |_, requests, responses| -> BoxFuture<()> { Box::pin(echo(requests, responses)) };
        Box::pin(ready(accept_websocket(request, MAX_MESSAGE_BYTES, serve)))
    }
}

async fn echo(mut requests: Requests, responses: Responses) {
    while let Ok(Some(message)) = requests.next().await {
        if message == "bye" || responses.send(message).await.is_err() {
            return;
        }
    }
}

async fn start(limits: ConnectionLimits) -> TestServer {
    let (tls, service) = (TlsPolicy::Off, Arc::new(EchoService));
    let serve =
        |listener, shutdown| serve_http(open_listener("websocket", listener, limits, tls, shutdown), service);
    TestServer::start(serve).await
}

/// Sends a handshake, and what follows it. Returns the connection and the head of the response.
async fn connect(server: &TestServer, handshake: &str, next: &[u8]) -> (Stream, String) {
    let mut client = server.connect().await;
    client.write_all(&[handshake.as_bytes(), b"\r\n", next].concat()).await.unwrap();
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(client.read_u8().await.unwrap());
    }
    (client, String::from_utf8(head).unwrap())
}

/// Encodes a frame of a client. The mask consists of zeros, so it does not change the payload.
fn client_frame(frame_type: u8, is_final: bool, payload: &[u8]) -> Vec<u8> {
    let mut frame = BytesMut::new();
    encode_frame(&mut frame, frame_type, is_final, payload);
    frame[1] |= 0x80;
    let head_bytes = frame.len() - payload.len();
    [&frame[..head_bytes], &[0; 4], payload].concat()
}

/// Receives a frame. Returns its first byte and the payload.
async fn receive(client: &mut Stream) -> (u8, Vec<u8>) {
    let first = client.read_u8().await.unwrap();
    let length = match client.read_u8().await.unwrap() {
        126 => u64::from(client.read_u16().await.unwrap()),
        127 => client.read_u64().await.unwrap(),
        length => u64::from(length),
    };
    let mut payload = vec![0; length as usize];
    client.read_exact(&mut payload).await.unwrap();
    (first, payload)
}

/// Returns the frame that closes a WebSocket, as [`receive`] does.
fn close(code: u16) -> (u8, Vec<u8>) {
    (0x88, code.to_be_bytes().to_vec())
}

#[test]
fn messages_and_pings_are_answered_until_the_client_closes_the_websocket() {
    run(async {
        let server = start(ConnectionLimits::default()).await;
        // Some clients send a message before they have received the response to the handshake.
        let (mut client, head) = connect(&server, HANDSHAKE, &client_frame(TEXT, true, b"first")).await;
        assert!(head.starts_with("HTTP/1.1 101 Switching Protocols\r\n"), "{head}");
        assert!(head.contains("sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"), "{head}");
        assert_eq!(receive(&mut client).await, (0x81, b"first".to_vec()));
        let frames = [
            client_frame(TEXT, false, b"a"),
            client_frame(PING, true, b"?"),
            client_frame(CONTINUATION, true, b"b"),
        ];
        client.write_all(&frames.concat()).await.unwrap();
        assert_eq!(receive(&mut client).await, (0x8a, b"?".to_vec()));
        assert_eq!(receive(&mut client).await, (0x81, b"ab".to_vec()));
        client.write_all(&client_frame(CLOSE, true, &4000_u16.to_be_bytes())).await.unwrap();
        assert_eq!(receive(&mut client).await, close(4000));
        assert!(is_closed(&mut client).await);
    });
}

#[test]
fn a_long_message_is_sent_in_several_frames() {
    run(async {
        let server = start(ConnectionLimits::default()).await;
        let message = "0123456789".repeat(20_000).into_bytes();
        let (mut client, _) = connect(&server, HANDSHAKE, &client_frame(TEXT, true, &message)).await;
        let mut received = Vec::new();
        for (expected, bytes) in [(0x01, 65_536), (0x00, 65_536), (0x00, 65_536), (0x80, 3392)] {
            let (first, payload) = receive(&mut client).await;
            assert_eq!((first, payload.len()), (expected, bytes));
            received.extend(payload);
        }
        assert!(received == message);
    });
}

#[test]
fn the_server_closes_a_websocket_with_the_reason() {
    run(async {
        let server = start(ConnectionLimits { budget_bytes: 1 << 19, ..ConnectionLimits::default() }).await;
        let long = |bytes| vec![b'x'; bytes];
        for (message, code) in [(b"bye".to_vec(), 1000), (long(2 << 20), 1009), (long(1 << 20), 1013)] {
            let (mut client, _) = connect(&server, HANDSHAKE, b"").await;
            // The server closes the connection before it has received everything. The rest of the frame is not sent,
            // because the client would lose the response if the machine is slow.
            let mut frame = client_frame(TEXT, true, &message);
            frame.truncate(600_000);
            client.write_all(&frame).await.unwrap();
            assert_eq!(receive(&mut client).await, close(code));
        }
        let (mut client, _) = connect(&server, HANDSHAKE, b"").await;
        server.trigger.trigger();
        assert_eq!(receive(&mut client).await, close(1001));
        drop(client);
        server.done.await.unwrap();
    });
}

#[test]
fn a_client_that_does_not_read_is_disconnected() {
    run(async {
        let limits = ConnectionLimits { write_timeout_ms: 200, ..ConnectionLimits::default() };
        let server = start(limits).await;
        let (mut client, _) = connect(&server, HANDSHAKE, b"").await;
        let frame = client_frame(TEXT, true, &vec![b'x'; 100_000]);
        while client.write_all(&frame).await.is_ok() {}
    });
}

#[test]
fn a_handshake_that_is_invalid_or_from_another_website_is_rejected() {
    run(async {
        let server = start(ConnectionLimits::default()).await;
        let host = "host: server.example.com";
        for (text, replacement, status) in [
            (host, "host: server.example.com\r\norigin: https://server.example.com", "101"),
            (host, "host: server.example.com\r\norigin: https://example.com", "403"),
            (host, "host: server.example.com\r\norigin: null", "403"),
            ("GET", "POST", "400"),
            ("HTTP/1.1", "HTTP/1.0", "400"),
            (host, "content-length: 1", "400"),
            ("sec-websocket-key", "another-key", "400"),
            ("version: 13", "version: 8", "426"),
        ] {
            let handshake = HANDSHAKE.replace(text, replacement);
            let (_, head) = connect(&server, &handshake, b"").await;
            assert_eq!(&head[9..12], status, "{handshake}");
        }
    });
}
