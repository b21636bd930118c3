//! Tests clients that send wrong or malformed frames, send nothing, or have no certificate.

use bytes::BytesMut;
use rustls::client::UnbufferedClientConnection;

use super::*;
use crate::{
    RequestError,
    frame::{self, ConnectRequest, ConnectResponse, ConnectionType, FORMAT, FRAME_MAX, FrameKind, HELLO_MAX},
    framed_tls::{DisconnectReason, FramedTls},
    one_shot::connect,
};

type Client = FramedTls<UnbufferedClientConnection>;

async fn open_connection(cluster: &TestCluster, node: &Node) -> Client {
    let certificates = cluster.certificates().await;
    connect(node.address, certificates.client_config().unwrap()).await.unwrap()
}

fn connect_request(format: u8) -> Vec<u8> {
    ConnectRequest {
        format,
        connection_type: ConnectionType::Urgent,
        hello: Owner::new(5, 1).hello().encode(),
    }
    .encode()
}

/// Connects as node 5.
async fn connect_as_node(cluster: &TestCluster, node: &Node) -> (Client, [i64; MessageClass::ALL.len()]) {
    let mut connection = open_connection(cluster, node).await;
    connection.send(FrameKind::Hello, &connect_request(FORMAT + 1)).await.unwrap();
    let (kind, bytes) = connection.next(HELLO_MAX).await.unwrap();
    assert_eq!(kind, FrameKind::HelloAccepted);
    let response = ConnectResponse::decode(&bytes).unwrap();
    assert_eq!(response.format, FORMAT, "the highest that both speak");
    assert_eq!(Hello::decode(response.hello).unwrap(), node.owner.hello());
    let credits = response.credits;
    (connection, credits)
}

/// Returns the frames that the other side sends until it closes the connection.
async fn frames_until_close(connection: &mut Client) -> Vec<(FrameKind, Bytes)> {
    let mut frames = Vec::new();
    loop {
        match connection.next(FRAME_MAX).await {
            Ok(frame) => frames.push(frame),
            Err(DisconnectReason::Closed | DisconnectReason::Socket(_)) => return frames,
            Err(other) => panic!("{other}"),
        }
    }
}

fn raw(kind: u8, length: u32, bytes: &[u8]) -> Vec<u8> {
    [&(length | u32::from(kind) << 24).to_le_bytes(), bytes].concat()
}

/// Sends bytes that need not be valid frames. Returns the frames that the other side sends until it closes the
/// connection.
async fn send_raw(connection: &mut Client, bytes: &[u8]) -> Vec<(FrameKind, Bytes)> {
    connection.writer.out.extend_from_slice(bytes);
    while connection.writer.flush().unwrap().is_blocked {
        connection.reader.writable().await.unwrap();
    }
    frames_until_close(connection).await
}

#[test]
fn a_connection_without_a_valid_hello_is_rejected() {
    run(async {
        let cluster = TestCluster::new("no-hello");
        let nodes = cluster.nodes(1).await;
        let hello = FrameKind::Hello;
        let frames = [
            raw(0, 0, &[]),
            raw(0xff, 3, b"abc"),
            raw(1, 0xff_ffff, b"a hello that is too long"),
            raw(0x31, 3, b"log"),
            raw(6, 0, &[]),
            {
                let mut out = Vec::new();
                frame::put(&mut out, hello, &connect_request(FORMAT)[..20]);
                out
            },
            {
                let mut out = Vec::new();
                frame::put(&mut out, hello, &vec![1; HELLO_MAX + 1]);
                out
            },
        ];
        for frame in frames {
            let mut connection = open_connection(&cluster, &nodes[0]).await;
            assert_eq!(send_raw(&mut connection, &frame).await, [], "{frame:?}");
        }
        let mut connection = open_connection(&cluster, &nodes[0]).await;
        connection.send(hello, &connect_request(0)).await.unwrap();
        let answers = frames_until_close(&mut connection).await;
        assert!(
            matches!(&answers[..], [(FrameKind::Rejected, why)] if why.ends_with(b"too old")),
            "{answers:?}"
        );
        let mut connection = open_connection(&cluster, &nodes[0]).await;
        *nodes[0].owner.rejection.lock().unwrap() = Some("your disk was rolled back");
        connection.send(hello, &connect_request(FORMAT)).await.unwrap();
        let answers = frames_until_close(&mut connection).await;
        assert_eq!(answers, [(FrameKind::Rejected, Bytes::from_static(b"your disk was rolled back"))]);
        *nodes[0].owner.rejection.lock().unwrap() = None;
        let mut connection = open_connection(&cluster, &nodes[0]).await;
        let itself = ConnectRequest {
            format: FORMAT,
            connection_type: ConnectionType::Bulk,
            hello: nodes[0].owner.hello().encode(),
        };
        connection.send(hello, &itself.encode()).await.unwrap();
        let answers = frames_until_close(&mut connection).await;
        assert_eq!(answers, [(FrameKind::Rejected, Bytes::from_static(b"node 1 connected to itself"))]);
        assert!(nodes[0].owner.received.lock().unwrap().is_empty());
        connect_as_node(&cluster, &nodes[0]).await;
    });
}

#[test]
#[ignore = "cargo xtask test --more"]
fn malformed_frames_close_only_their_own_connection() {
    run(async {
        let mut cluster = TestCluster::new("garbage");
        cluster.settings.message_bytes = 100_000;
        cluster.settings.log.window_bytes = 64 << 10;
        let nodes = cluster.nodes(2).await;
        let part = |last: bool, bytes: &[u8]| {
            let mut out = Vec::new();
            frame::put(&mut out, FrameKind::Part { class: MessageClass::Log, last }, bytes);
            out
        };
        let long = vec![7; 30_000];
        for (frames, expected) in [
            (raw(0x34, 0, &[]), 0),
            (raw(0x21, FRAME_MAX as u32 + 1, &[]), 0),
            (raw(0x10, 8, &[1; 8]), 0),
            ([part(true, b"whole"), part(false, b"not whole"), connect_request(FORMAT)].concat(), 1),
            (part(false, b"never ends").repeat(20_000), 0),
            ([part(false, &long).repeat(3), part(true, &long)].concat(), 0),
            (part(false, b"").repeat(2), 0),
        ] {
            nodes[0].owner.received.lock().unwrap().clear();
            let (mut connection, _) = connect_as_node(&cluster, &nodes[0]).await;
            let answers = send_raw(&mut connection, &frames).await;
            assert!(answers.iter().all(|(kind, _)| matches!(kind, FrameKind::Credit(_))), "{answers:?}");
            assert_eq!(nodes[0].owner.count(5, MessageClass::Log), expected);
        }
        // Sends more than the flow-control window holds. The node keeps all messages, so it grants no further credit.
        *nodes[0].owner.kept.lock().unwrap() = Some(Vec::new());
        let (mut connection, credits) = connect_as_node(&cluster, &nodes[0]).await;
        assert_eq!(credits[MessageClass::Log as usize], 64 << 10);
        nodes[0].owner.received.lock().unwrap().clear();
        assert_eq!(send_raw(&mut connection, &part(true, &long).repeat(4)).await, []);
        assert_eq!(
            nodes[0].owner.count(5, MessageClass::Log),
            3,
            "the third message began within the window"
        );
        // A new connection gets no additional credit.
        let (mut connection, credits) = connect_as_node(&cluster, &nodes[0]).await;
        assert!(credits[MessageClass::Log as usize] < 0);
        assert_eq!(send_raw(&mut connection, &part(true, b"x")).await, []);

        nodes[1].send(1, MessageClass::Control, "all is well").await;
        until(|| nodes[0].owner.count(2, MessageClass::Control) == 1).await;
        assert_eq!(nodes[0].owner.events(), [Event::Connected(2, 1)]);
    });
}

#[test]
fn incomplete_frames_are_completed_or_lost_with_the_connection() {
    run(async {
        let cluster = TestCluster::new("cut");
        let nodes = cluster.nodes(1).await;
        let mut frames = Vec::new();
        frame::put(&mut frames, FrameKind::Part { class: MessageClass::Log, last: false }, b"to be ");
        frame::put(&mut frames, FrameKind::Part { class: MessageClass::Log, last: true }, b"continued");
        for length in 1..frames.len() {
            let (mut connection, _) = connect_as_node(&cluster, &nodes[0]).await;
            for bytes in [&frames[..length], &frames[length..], &frames[..length]] {
                connection.writer.out.extend_from_slice(bytes);
                assert!(!connection.writer.flush().unwrap().is_blocked);
            }
            until(|| nodes[0].owner.count(5, MessageClass::Log) == length).await;
            connection.lingering_close().await;
        }
        assert!(
            nodes[0].owner.received(5, MessageClass::Log).iter().all(|message| message == "to be continued")
        );
    });
}

#[test]
fn a_newer_connection_replaces_the_older_one() {
    run(async {
        let cluster = TestCluster::new("seat");
        let nodes = cluster.nodes(1).await;
        let (mut old, _) = connect_as_node(&cluster, &nodes[0]).await;
        let (mut new, _) = connect_as_node(&cluster, &nodes[0]).await;
        assert_eq!(frames_until_close(&mut old).await, []);
        new.send(FrameKind::Ping, &[]).await.unwrap();
        assert_eq!(new.next(FRAME_MAX).await.unwrap().0, FrameKind::Pong);
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn both_sides_close_a_connection_that_is_silent_for_too_long() {
    run(async {
        let mut cluster = TestCluster::new("silent");
        (
            cluster.settings.keepalive_ms,
            cluster.settings.idle_timeout_ms,
            cluster.settings.handshake_timeout_ms,
        ) = (50, 300, 300);
        let nodes = cluster.nodes(1).await;
        // One client has connected as a node, the other has only completed the TLS handshake.
        let (mut connected, _) = connect_as_node(&cluster, &nodes[0]).await;
        let mut unidentified = open_connection(&cluster, &nodes[0]).await;
        assert_eq!(frames_until_close(&mut connected).await, []);
        assert_eq!(frames_until_close(&mut unidentified).await, []);

        // This server accepts hellos and sends nothing after that.
        let listener = runtime::net::listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        nodes[0].transport.set_peers(&[(NodeId(5), listener.local_addr().unwrap())].into());
        let config = cluster.certificates().await.server_config();
        let pings = Arc::new(Mutex::new(0));
        let counted = pings.clone();
        runtime::task::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let connection = FramedTls::new(
                    stream.into_split(),
                    tls::ServerChannel::new(config.clone(), BytesMut::new()).unwrap(),
                );
                let pings = counted.clone();
                runtime::task::spawn(async move { accept_and_stay_silent(connection, &pings).await });
            }
        });
        // The node opens connections of all types repeatedly, and sends one ping on each.
        until(|| *pings.lock().unwrap() >= 4).await;
        let events = nodes[0].owner.events();
        assert_eq!(events[..2], [Event::Connected(5, 3), Event::Disconnected(5)]);
    });
}

async fn accept_and_stay_silent(
    mut framed_tls: FramedTls<rustls::server::UnbufferedServerConnection>,
    pings: &Mutex<u32>,
) {
    // This may fail on a busy machine, because the handshake has a time limit.
    if framed_tls.shake_hands().await.is_err() || framed_tls.next(HELLO_MAX).await.is_err() {
        return;
    }
    let hello = Owner::new(5, 3).hello().encode();
    let connect_response = ConnectResponse { format: FORMAT, credits: [0; MessageClass::ALL.len()], hello };
    if framed_tls.send(FrameKind::HelloAccepted, &connect_response.encode()).await.is_err() {
        return;
    }
    while let Ok((kind, _)) = framed_tls.next(FRAME_MAX).await {
        assert_eq!(kind, FrameKind::Ping);
        *pings.lock().unwrap() += 1;
    }
}

#[test]
fn a_client_without_a_certificate_may_only_send_one_shot_requests() {
    run(async {
        let own = Arc::new(tls::CertificateAuthority::new([7; 32]));
        let cluster = TestCluster { own_authority: Some(own.clone()), ..TestCluster::new("unknown") };
        let node = &cluster.nodes(1).await[0];
        let send = async |question: &[u8]| {
            crate::request_anonymously(node.address, own.public_key(), &Clock::real(), question, 10_000).await
        };
        assert_eq!(send(b"who are you?").await.unwrap(), "an unknown node");
        let error = send(b"?").await.unwrap_err();
        assert!(
            error.to_string().contains("no answer"),
            "only certified clients may send this request: {error:?}"
        );
        let (foreign, clock) = (tls::CertificateAuthority::new([8; 32]), Clock::real());
        let response =
            crate::request_anonymously(node.address, foreign.public_key(), &clock, b"who are you?", 10_000)
                .await;
        assert!(matches!(response, Err(RequestError::ForeignCluster(_))), "{response:?}");

        let mut connection =
            connect(node.address, own.public_key().anonymous_client_config(&Clock::real())).await.unwrap();
        connection.send(FrameKind::Hello, &connect_request(FORMAT)).await.unwrap();
        let (kind, why) = connection.next(HELLO_MAX).await.unwrap();
        assert_eq!((kind, &why[..]), (FrameKind::Rejected, &b"a node must show a certificate"[..]));
        assert!(!node.owner.is_connected(5));
    });
}
