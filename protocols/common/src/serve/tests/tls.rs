//! Tests the echo protocol of the parent module over TLS, together with plaintext clients.

use std::{
    io::{ErrorKind, Read, Write},
    sync::{Mutex, mpsc},
};

use bytes::Bytes;
use runtime::Clock;
use rustls::{ClientConfig, version};

use super::*;
use ::tls::{
    Certificates, ClientAuth,
    test_certificates::{Authority, Folder, Pair, TlsStream, ask, client_config, connection, dial, tls},
};

/// A server with certificates, the runtime that executes it, and the certificate authority that its clients trust.
struct TlsServer {
    runtime: tokio::runtime::Runtime,
    server: TestServer,
    authority: Authority,
    folder: Folder,
    certificates: Arc<Certificates>,
    /// Client certificates that the connection handlers received.
    client_certificates: Mutex<mpsc::Receiver<Option<Bytes>>>,
}

#[derive(Default)]
struct ServerOptions {
    limits: ConnectionLimits,
    required: bool,
    clients: Option<ClientAuth>,
    clock: Option<Clock>,
}

fn start_tls_server(name: &str, options: ServerOptions) -> TlsServer {
    let (authority, folder) = (Authority::new("an authority"), Folder::new(name));
    folder.put(&authority.sign("the server", 2999));
    folder.write("clients.pem", &authority.pem);
    let runtime = runtime::task::runtime(2).unwrap();
    let clock = options.clock.unwrap_or_else(Clock::real);
    let certificates = runtime.block_on(Certificates::load(folder.files(options.clients), clock)).unwrap();
    let offer = if options.required {
        TlsPolicy::Required(certificates.clone())
    } else {
        TlsPolicy::Optional(certificates.clone())
    };
    let (sender, client_certificates) = mpsc::channel();
    let make = move |context: ConnectionContext| {
        let _ = sender.send(context.certificate.clone());
        Box::new(Echo { context, is_established: false, pending: Arc::default() })
            as Box<dyn ConnectionHandler>
    };
    let server = runtime.block_on(start("tls-test", options.limits, offer, make));
    TlsServer {
        runtime,
        server,
        authority,
        folder,
        certificates,
        client_certificates: Mutex::new(client_certificates),
    }
}

impl TlsServer {
    fn config(&self, pair: Option<&Pair>) -> Arc<ClientConfig> {
        client_config(&self.authority, pair, &[&version::TLS12, &version::TLS13])
    }

    fn connect(&self) -> TlsStream {
        tls(self.server.address, self.config(None))
    }
}

/// Reads until the server closes the connection. Panics if the server does not close the connection before the socket's
/// read timeout.
fn read_to_end(stream: &mut impl Read) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Err(error) = stream.read_to_end(&mut bytes) {
        assert_ne!(error.kind(), ErrorKind::WouldBlock, "not closed in time");
    }
    bytes
}

#[test]
fn plaintext_and_tls_share_a_port() {
    let tls_server = start_tls_server("both", ServerOptions::default());
    let (mut plaintext, mut encrypted) = (dial(tls_server.server.address), tls_server.connect());
    for _ in 0..3 {
        ask(&mut plaintext, b"\x03abc\x01d", b"abcd").unwrap();
        ask(&mut encrypted, b"\x03abc\x01d", b"abcd").unwrap();
    }
    assert_eq!(encrypted.conn.protocol_version(), Some(rustls::ProtocolVersion::TLSv1_3));
    let old = client_config(&tls_server.authority, None, &[&version::TLS12]);
    ask(&mut tls(tls_server.server.address, old), b"\x01a", b"a").unwrap();
    let certificates: Vec<_> = tls_server.client_certificates.lock().unwrap().try_iter().collect();
    assert_eq!(certificates, [None, None, None], "no client was asked for a certificate");
}

#[test]
fn large_responses_arrive_and_requests_may_arrive_in_pieces() {
    let tls_server = start_tls_server("large", ServerOptions::default());
    let mut client = tls_server.connect();
    let big = vec![7; 1 << 20];
    ask(&mut client, b"\x03big", &big).unwrap();
    let many: Vec<u8> = [&big[..], b"x", &big, &big].concat();
    ask(&mut client, b"\x03big\x01x\x03big\x03big", &many).unwrap();
    for piece in [b"\x03", b"a", b"b"] {
        client.write_all(piece).unwrap();
        client.flush().unwrap();
    }
    ask(&mut client, b"c", b"abc").unwrap();
}

#[test]
fn a_handshake_may_arrive_byte_by_byte() {
    let tls_server = start_tls_server("bytewise", ServerOptions::default());
    let mut socket = dial(tls_server.server.address);
    socket.set_nodelay(true).unwrap();
    let mut client = connection(tls_server.config(None));
    let mut hello = Vec::new();
    client.write_tls(&mut hello).unwrap();
    for byte in hello {
        socket.write_all(&[byte]).unwrap();
    }
    ask(&mut rustls::StreamOwned::new(client, socket), b"\x01a", b"a").unwrap();
}

/// Tests that the server acknowledges the end of the handshake immediately. Most clients, except Java's, use Nagle's
/// algorithm: they send their first request only after this acknowledgement, which the kernel may delay by 40 ms.
#[test]
#[ignore = "cargo xtask test --long delays"]
fn the_end_of_a_handshake_is_acknowledged_at_once() {
    let tls_server = start_tls_server("prompt", ServerOptions::default());
    let mut took: Vec<_> = (0..31)
        .map(|_| {
            let mut client = tls_server.connect();
            client.conn.complete_io(&mut client.sock).unwrap();
            let began = Clock::real().time_since_boot();
            ask(&mut client, b"\x01a", b"a").unwrap();
            Clock::real().time_since_boot() - began
        })
        .collect();
    took.sort();
    assert!(took[15] < Duration::from_millis(35), "{took:?}");
}

#[test]
fn a_plaintext_client_gets_no_response_if_tls_is_required() {
    let tls_server =
        start_tls_server("required", ServerOptions { required: true, ..ServerOptions::default() });
    let mut plaintext = dial(tls_server.server.address);
    plaintext.write_all(b"\x01a").unwrap();
    assert_eq!(read_to_end(&mut plaintext), b"");
    ask(&mut tls_server.connect(), b"\x01a", b"a").unwrap();
    assert_eq!(
        tls_server.client_certificates.lock().unwrap().try_iter().count(),
        1,
        "no handler was created for the plaintext client"
    );
}

#[test]
fn the_handler_receives_the_required_client_certificate() {
    let tls_server = start_tls_server(
        "need",
        ServerOptions { clients: Some(ClientAuth::Need), ..ServerOptions::default() },
    );
    let error = ask(&mut tls_server.connect(), b"\x01a", b"a").unwrap_err();
    assert!(error.to_string().contains("CertificateRequired"), "{error}");
    let foreign = Authority::new("another").sign("another client", 2999);
    let error = ask(&mut tls(tls_server.server.address, tls_server.config(Some(&foreign))), b"\x01a", b"a")
        .unwrap_err();
    assert!(error.to_string().contains("UnknownCA"), "{error}");
    assert_eq!(tls_server.client_certificates.lock().unwrap().try_iter().count(), 0);

    let client = tls_server.authority.sign("a client", 2999);
    ask(&mut tls(tls_server.server.address, tls_server.config(Some(&client))), b"\x01a", b"a").unwrap();
    let certificates: Vec<_> = tls_server.client_certificates.lock().unwrap().try_iter().collect();
    let [Some(certificate)] = &certificates[..] else { panic!("{certificates:?}") };
    use rustls::pki_types::{CertificateDer, pem::PemObject};
    assert_eq!(certificate[..], *CertificateDer::from_pem_slice(client.certificate.as_bytes()).unwrap());
}

#[test]
fn an_optional_client_certificate_must_be_valid() {
    // The simulated clock begins in January 2001, so a certificate that expires at the end of 2001 is still valid.
    let clock = Clock::simulated(980_000_000_000_000);
    let plan = ServerOptions {
        clients: Some(ClientAuth::Want),
        clock: Some(clock.clone()),
        ..ServerOptions::default()
    };
    let tls_server = start_tls_server("want", plan);
    ask(&mut tls_server.connect(), b"\x01a", b"a").unwrap();
    let pair = tls_server.authority.sign("a client", 2001);
    let connect = || ask(&mut tls(tls_server.server.address, tls_server.config(Some(&pair))), b"\x01a", b"a");
    connect().unwrap();
    clock.set_wall_time(1_100_000_000_000_000);
    let error = connect().unwrap_err();
    assert!(error.to_string().contains("CertificateExpired"), "{error}");
}

#[test]
fn clients_reject_an_expired_server_certificate() {
    let tls_server = start_tls_server("expired", ServerOptions::default());
    tls_server.folder.put(&tls_server.authority.sign("the server of old", 2001));
    tls_server.runtime.block_on(tls_server.certificates.refresh()).unwrap().unwrap();
    let error = ask(&mut tls_server.connect(), b"\x01a", b"a").unwrap_err();
    assert!(error.to_string().contains("certificate expired"), "{error}");
    ask(&mut dial(tls_server.server.address), b"\x01a", b"a").unwrap();
}

#[test]
fn certificates_are_reloaded_and_invalid_ones_are_ignored() {
    let tls_server = start_tls_server("reload", ServerOptions::default());
    let shown = |client: &mut TlsStream| {
        ask(client, b"\x01a", b"a").unwrap();
        client.conn.peer_certificates().unwrap()[0].to_vec()
    };
    let mut early = tls_server.connect();
    let first = shown(&mut early);
    let refresh = || tls_server.runtime.block_on(tls_server.certificates.refresh());
    assert_eq!(refresh(), None, "nothing has changed");

    let second = tls_server.authority.sign("the server", 2999);
    tls_server.folder.write("server.pem", &second.certificate);
    let error = refresh().unwrap().unwrap_err().to_string();
    assert!(error.contains("server.pem: does not go with"), "{error}");
    assert_eq!(refresh(), None, "each error is reported once");
    assert_eq!(shown(&mut tls_server.connect()), first);
    std::fs::remove_file(tls_server.folder.path("server.key")).unwrap();
    assert!(refresh().unwrap().unwrap_err().to_string().contains("server.key: "));

    tls_server.folder.write("server.key", &second.key);
    assert_eq!(refresh(), Some(Ok(())));
    assert_ne!(shown(&mut tls_server.connect()), first);
    assert_eq!(shown(&mut early), first, "existing connections keep their certificate");
}

#[test]
fn certificates_are_reloaded_periodically_until_shutdown() {
    let tls_server = start_tls_server("timer", ServerOptions::default());
    let (trigger, mut shutdown) = crate::shutdown();
    let end = async move { shutdown.wait().await };
    let renewal = tls_server.certificates.clone().run_renewal(Duration::from_millis(10), end);
    let renewal = tls_server.runtime.spawn(renewal);
    tls_server.folder.put(&tls_server.authority.sign("the server of old", 2001));
    let changed = (0..1000).any(|_| {
        std::thread::sleep(Duration::from_millis(10));
        ask(&mut tls_server.connect(), b"\x01a", b"a").is_err()
    });
    assert!(changed, "the new certificate was not used");
    trigger.trigger();
    tls_server.runtime.block_on(renewal).unwrap();
}

#[test]
fn errors_name_the_invalid_file_and_the_reason() {
    let (authority, folder) = (Authority::new("an authority"), Folder::new("faults"));
    let good = authority.sign("the server", 2999);
    let runtime = runtime::task::runtime(1).unwrap();
    let error = |clients| {
        let loaded = runtime.block_on(Certificates::load(folder.files(clients), Clock::real()));
        loaded.unwrap_err().to_string()
    };
    let assert_mentions = |error: String, wanted: [&str; 2]| {
        assert!(wanted.iter().all(|part| error.contains(part)), "{error} does not mention {wanted:?}");
    };
    folder.write("server.key", &good.key);
    assert_mentions(error(None), ["server.pem", "No such file"]);
    folder.write("server.pem", "nothing of the kind");
    assert_mentions(error(None), ["server.pem", "no certificate in PEM"]);
    folder.write("server.pem", &good.certificate.replace("MII", "!!!"));
    assert_mentions(error(None), ["server.pem", "base64"]);
    folder.write("server.pem", &"x".repeat(2 << 20));
    assert_mentions(error(None), ["server.pem", "longer than"]);
    folder.write("server.pem", &good.certificate);
    folder.write("server.key", &good.certificate);
    assert_mentions(error(None), ["server.key", "no private key"]);
    folder.write("server.key", &authority.sign("another", 2999).key);
    assert_mentions(error(None), ["server.pem", "does not go with"]);
    folder.write("server.key", &good.key);
    assert_mentions(error(Some(ClientAuth::Need)), ["clients.pem", "No such file"]);
    folder.write("clients.pem", "");
    assert_mentions(error(Some(ClientAuth::Need)), ["clients.pem", "no certificate in PEM"]);
    folder.write("clients.pem", &authority.pem);
    assert!(
        runtime.block_on(Certificates::load(folder.files(Some(ClientAuth::Need)), Clock::real())).is_ok()
    );
    assert!(!format!("{:?}", folder.files(None)).is_empty());
}

#[test]
fn an_invalid_tls_record_gets_an_alert() {
    let tls_server = start_tls_server("garbage", ServerOptions::default());
    for garbage in [
        &b"\x16garbage that is no record of anything"[..],
        b"\x16\x03\x01\xff\xff a record that is too long",
        b"\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00 a hello of one byte",
        b"\x16\x03\x01\x00\x04\x02\x00\x00\x00 the wrong message",
    ] {
        let mut client = dial(tls_server.server.address);
        client.write_all(garbage).unwrap();
        let answer = read_to_end(&mut client);
        assert_eq!(answer.first(), Some(&0x15), "expected an alert for {garbage:?}, got {answer:?}");
    }
    // This record announces a handshake message of 16 MB. Any response is acceptable, but the server must close the
    // connection.
    let mut client = dial(tls_server.server.address);
    client.write_all(b"\x16\x03\x01\x00\x04\x01\xff\xff\xff\x16\x03\x01\x00\x01\x00").unwrap();
    read_to_end(&mut client);
    // Send an invalid record after the handshake.
    let mut client = tls_server.connect();
    ask(&mut client, b"\x01a", b"a").unwrap();
    client.sock.write_all(b"\x17\x03\x03\x00\x20garbage that nobody has sealed..").unwrap();
    let mut answer = [0; 1];
    let error = client.read(&mut answer).unwrap_err();
    assert!(error.to_string().contains("BadRecordMac"), "{error}");
    ask(&mut tls_server.connect(), b"\x01a", b"a").unwrap();
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn an_endless_handshake_is_closed_and_frees_its_permit() {
    let limits =
        ConnectionLimits { login_timeout_ms: 3_000, max_tls_handshakes: 2, ..ConnectionLimits::default() };
    let tls_server = start_tls_server("endless", ServerOptions { limits, ..ServerOptions::default() });
    let mut silent = dial(tls_server.server.address);
    let mut slow: Vec<_> = (0..5).map(|_| dial(tls_server.server.address)).collect();
    for client in &mut slow {
        // Send only the header of a TLS record, so that the handshake never completes.
        client.write_all(b"\x16\x03\x01\x02\x00").unwrap();
    }
    let is_limited = (0..200).any(|_| {
        std::thread::sleep(Duration::from_millis(10));
        slow.iter().filter(|client| is_open(client)).count() == 2
    });
    assert!(is_limited, "only two of five handshakes may run at the same time");
    ask(&mut dial(tls_server.server.address), b"\x01a", b"a").unwrap();
    for client in &mut slow {
        read_to_end(client);
    }
    ask(&mut tls_server.connect(), b"\x01a", b"a").unwrap();
    // The server also closes the connection of a client that has not sent a single byte.
    assert_eq!(read_to_end(&mut silent), b"");
    // The server also closes the connection of a client that sends nothing after the TLS handshake.
    let mut idle = tls_server.connect();
    idle.conn.complete_io(&mut idle.sock).unwrap();
    assert_eq!(read_to_end(&mut idle), b"");
}

fn is_open(stream: &std::net::TcpStream) -> bool {
    stream.set_nonblocking(true).unwrap();
    let open = stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
    stream.set_nonblocking(false).unwrap();
    open
}

#[test]
fn both_sides_announce_the_end_of_a_tls_connection() {
    let tls_server = start_tls_server("ends", ServerOptions::default());
    let mut client = tls_server.connect();
    ask(&mut client, b"\x01q", b"bye").unwrap();
    // The server has announced the end of the connection (`close_notify`). Without this message, the client would
    // report an unexpected end.
    assert_eq!(client.read(&mut [0]).unwrap(), 0);

    // The client sends `close_notify` directly after its requests, and still gets all responses.
    let mut client = tls_server.connect();
    client.conn.complete_io(&mut client.sock).unwrap();
    client.conn.writer().write_all(b"\x01a\x04slow").unwrap();
    client.conn.send_close_notify();
    client.conn.write_tls(&mut client.sock).unwrap();
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).unwrap();
    assert_eq!(answer, b"alate");

    // A server that shuts down also sends `close_notify`.
    let mut client = tls_server.connect();
    ask(&mut client, b"\x01a", b"a").unwrap();
    tls_server.server.trigger.trigger();
    assert_eq!(client.read(&mut [0]).unwrap(), 0);
    tls_server.runtime.block_on(tls_server.server.done).unwrap();
}

#[test]
fn a_tls_client_that_never_reads_is_disconnected() {
    let limits = ConnectionLimits {
        max_unsent_bytes: 3 << 20,
        read_pause_bytes: 3 << 20,
        ..ConnectionLimits::default()
    };
    let tls_server = start_tls_server("deaf", ServerOptions { limits, ..ServerOptions::default() });
    let (mut stuck, mut reading) = (tls_server.connect(), tls_server.connect());
    let many = b"\x03big".repeat(100);
    // The test pauses between the batches of requests, because the server needs more time to produce the responses than
    // the client needs to send the requests.
    let dropped = (0..2000).any(|_| {
        std::thread::sleep(Duration::from_millis(5));
        ask(&mut reading, b"\x01a", b"a").unwrap();
        stuck.write_all(&many).and_then(|()| stuck.flush()).is_err()
    });
    assert!(dropped, "the client that does not read was not disconnected");
}
