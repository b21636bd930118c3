//! Tests of a server channel and a client without a socket between them: data, buffers and tampered input.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, clippy::disallowed_types)]

use std::{
    io::{Read, Write},
    sync::Arc,
};

use bytes::BytesMut;
use runtime::{Clock, Entropy};
use rustls::{ClientConfig, ClientConnection, ServerConfig, pki_types::ServerName, version};

use crate::{
    CertificateAuthority as ClusterAuthority, CertificateFiles, Certificates, Channel, ClientAuth,
    ClientChannel, ServerChannel, TlsError, TlsSide, config_for_server, create_server_authority,
    create_server_certificate,
    test_certificates::{Authority, Folder, client_config, connection},
};

/// Returns the configurations of a server and a client that both have certificates.
fn server_and_client_configs(name: &str) -> (Arc<ServerConfig>, Arc<ClientConfig>) {
    let (authority, folder) = (Authority::new("an authority"), Folder::new(name));
    folder.put(&authority.sign("the server", 2999));
    folder.write("clients.pem", &authority.pem);
    let runtime = runtime::task::runtime(1).unwrap();
    let loaded = Certificates::load(folder.files(Some(ClientAuth::Need)), Clock::real());
    let pair = authority.sign("a client", 2999);
    let client = client_config(&authority, Some(&pair), &[&version::TLS12, &version::TLS13]);
    (runtime.block_on(loaded).unwrap().server_config(), client)
}

/// Returns everything that the client wants to send.
fn take_output(client: &mut ClientConnection) -> Vec<u8> {
    let mut bytes = Vec::new();
    while client.wants_write() {
        client.write_tls(&mut bytes).unwrap();
    }
    bytes
}

/// Passes all output of the channel to the client. Appends the plaintext to `received`, and returns the number of
/// plaintext bytes that have been sent.
fn deliver_output(
    client: &mut ClientConnection,
    channel: &mut ServerChannel,
    received: &mut Vec<u8>,
) -> usize {
    let mut unsent = channel.unsent();
    let length = unsent.len();
    while !unsent.is_empty() {
        client.read_tls(&mut unsent).unwrap();
        let mut plaintext = vec![0; client.process_new_packets().unwrap().plaintext_bytes_to_read()];
        client.reader().read_exact(&mut plaintext).unwrap();
        received.extend(plaintext);
    }
    channel.sent(length)
}

/// Completes a handshake. Returns both sides, and the messages of the client.
fn handshake(
    server: &Arc<ServerConfig>,
    client: &Arc<ClientConfig>,
) -> (ServerChannel, ClientConnection, Vec<Vec<u8>>) {
    let mut client = connection(client.clone());
    client.set_buffer_limit(None);
    let mut channel = ServerChannel::new(server.clone(), BytesMut::new()).unwrap();
    let mut flights = Vec::new();
    while channel.is_handshaking() || client.is_handshaking() {
        let flight = take_output(&mut client);
        channel.received.extend_from_slice(&flight);
        flights.push(flight);
        channel.decrypt(&mut BytesMut::new()).unwrap();
        assert_eq!(
            deliver_output(&mut client, &mut channel, &mut Vec::new()),
            0,
            "a handshake sends no plaintext"
        );
    }
    (channel, client, flights)
}

#[test]
fn an_idle_channel_releases_its_receive_buffer() {
    let (server, client) = server_and_client_configs("idle-channel");
    let (mut channel, mut client, _) = handshake(&server, &client);
    assert!(channel.peer_certificate().is_some());
    let mut input = BytesMut::new();
    for size in [1, 100_000] {
        client.writer().write_all(&vec![7; size]).unwrap();
        while client.wants_write() {
            channel.received.extend_from_slice(&take_output(&mut client));
            channel.decrypt(&mut input).unwrap();
        }
        let mut answers = vec![8; size];
        let (mut received, mut arrived) = (Vec::new(), 0);
        while !answers.is_empty() {
            let encrypted = channel.encrypt(&answers).unwrap();
            assert!(channel.unsent().len() > encrypted && channel.unsent().len() < 66 << 10);
            answers.drain(..encrypted);
            arrived += deliver_output(&mut client, &mut channel, &mut received);
        }
        assert!(received == vec![8; size]);
        assert_eq!(arrived, size, "all plaintext is reported as sent");
        assert_eq!(channel.received.capacity(), 0);
        assert!(channel.unsent().is_empty());
    }
    assert_eq!(input.len(), 100_001);
    assert!(size_of::<ServerChannel>() <= 2048, "{}", size_of::<ServerChannel>());
}

/// A node ends when a thread panics, so no input from a client may cause a panic in rustls or in this crate.
#[test]
fn tampered_handshakes_are_rejected_without_a_panic() {
    let (server, client) = server_and_client_configs("tampered");
    let (_, _, flights) = handshake(&server, &client);
    let entropy = Entropy::seeded(16);
    let (mut rejected, mut waiting) = (0, 0);
    for _ in 0..3000 {
        let mut bytes = flights[entropy.below(flights.len() as u64) as usize].clone();
        for _ in 0..=entropy.below(3) {
            let at = entropy.below(bytes.len() as u64) as usize;
            match entropy.below(4) {
                0 => bytes[at] ^= 1 << entropy.below(8),
                1 => bytes[at] = entropy.u64() as u8,
                2 => bytes.truncate(at.max(1)),
                _ => {
                    let piece = bytes[at..].to_vec();
                    bytes.extend(piece);
                }
            }
        }
        let mut channel = ServerChannel::new(server.clone(), BytesMut::new()).unwrap();
        let mut input = BytesMut::new();
        let piece = 1 + entropy.below(bytes.len() as u64) as usize;
        let failed = bytes.chunks(piece).any(|piece| {
            channel.received.extend_from_slice(piece);
            channel.decrypt(&mut input).is_err()
        });
        assert!(channel.is_handshaking() && input.is_empty() && channel.peer_certificate().is_none());
        if failed {
            rejected += 1;
            assert_eq!(channel.received.capacity(), 0);
        } else {
            waiting += 1;
        }
    }
    assert!(rejected > 1000 && waiting > 100, "{rejected} {waiting}");
}

#[test]
fn an_endless_handshake_message_is_rejected() {
    let (server, _) = server_and_client_configs("unending");
    let mut channel = ServerChannel::new(server, BytesMut::new()).unwrap();
    // A handshake message of 64 KiB, in records of one byte.
    let mut head = b"\x16\x03\x01\x00\x04\x01\x00\xff\xff".to_vec();
    let taken = (0..100_000).take_while(|_| {
        channel.received.extend_from_slice(&head);
        head = b"\x16\x03\x01\x00\x01\x00".to_vec();
        channel.decrypt(&mut BytesMut::new()).is_ok()
    });
    let taken = taken.count();
    assert!(taken < 20_000, "{taken}");
}

/// Returns the certificates of a peer that trusts `authority` and presents a certificate of `signed_by`.
fn peer(name: &str, authority: &Authority, signed_by: &Authority) -> Arc<Certificates> {
    let folder = Folder::new(name);
    folder.put(&signed_by.sign("a node", 2999));
    folder.write("clients.pem", &authority.pem);
    let loaded = Certificates::load(folder.files(Some(ClientAuth::Peer)), Clock::real());
    runtime::task::runtime(1).unwrap().block_on(loaded).unwrap()
}

/// Passes the encrypted bytes of `from` to `to`.
fn transfer<A: TlsSide, B: TlsSide>(
    from: &mut Channel<A>,
    to: &mut Channel<B>,
    input: &mut BytesMut,
) -> Result<(), TlsError> {
    to.received.extend_from_slice(from.unsent());
    from.sent(from.unsent().len());
    to.decrypt(input)
}

fn connect(a: &Certificates, b: &Certificates) -> Result<(ClientChannel, ServerChannel), TlsError> {
    connect_with(a.client_config().unwrap(), b)
}

fn connect_with(
    config: Arc<ClientConfig>,
    b: &Certificates,
) -> Result<(ClientChannel, ServerChannel), TlsError> {
    let name = ServerName::from(std::net::IpAddr::from([127, 0, 0, 1]));
    shake_hands(ClientChannel::connect(config, name)?, b)
}

/// Connects `client` to a server with the certificates `b`.
fn shake_hands(
    mut client: ClientChannel,
    b: &Certificates,
) -> Result<(ClientChannel, ServerChannel), TlsError> {
    let mut server = ServerChannel::new(b.server_config(), BytesMut::new())?;
    let mut input = BytesMut::new();
    client.decrypt(&mut input)?;
    for _ in 0..4 {
        let result = transfer(&mut client, &mut server, &mut input);
        transfer(&mut server, &mut client, &mut input)?;
        result?;
    }
    assert!(!client.is_handshaking() && !server.is_handshaking() && input.is_empty());
    Ok((client, server))
}

#[test]
fn peers_trust_each_other_by_authority_and_not_by_name() {
    let (ours, theirs) = (Authority::new("ours"), Authority::new("theirs"));
    let (a, b) = (peer("peer-a", &ours, &ours), peer("peer-b", &ours, &ours));
    let (mut client, mut server) = connect(&a, &b).unwrap();
    assert!(client.peer_certificate().is_some() && server.peer_certificate().is_some());
    let mut input = BytesMut::new();
    client.encrypt(b"ping").unwrap();
    transfer(&mut client, &mut server, &mut input).unwrap();
    server.encrypt(b"pong").unwrap();
    transfer(&mut server, &mut client, &mut input).unwrap();
    assert_eq!(&input[..], b"pingpong");

    // Connections fail if either side presents a certificate of another authority, or trusts only another authority.
    let (foreign, distrustful) = (peer("foreign", &ours, &theirs), peer("distrustful", &theirs, &ours));
    for (from, to, client_sees) in
        [(&a, &foreign, true), (&foreign, &a, false), (&a, &distrustful, false), (&distrustful, &a, true)]
    {
        let Err(error) = connect(from, to) else { panic!("the peers connected") };
        assert!(error.is_unknown_authority() || error.to_string().contains("UnknownCA"), "{error:?}");
        assert!(error.is_unknown_authority() || !client_sees, "{error:?}");
    }
    // An authority with the same name but another key is not trusted either.
    let namesake = Authority::new("ours");
    let Err(error) = connect(&a, &peer("namesake", &namesake, &namesake)) else {
        panic!("the peers connected")
    };
    assert!(error.is_unknown_authority(), "{error:?}");
}

/// Connections between nodes last for weeks, and their keys change often.
#[test]
fn a_connection_survives_changes_of_keys() {
    let authority = Authority::new("ours");
    let (a, b) = (peer("keys-a", &authority, &authority), peer("keys-b", &authority, &authority));
    let (mut client, mut server) = connect(&a, &b).unwrap();
    let mut input = BytesMut::new();
    for round in 0..10 {
        if round % 3 != 0 {
            client.change_keys();
        }
        if round % 3 != 1 {
            server.change_keys();
        }
        // A key update is sent when something is decrypted, or together with the next encrypted data.
        transfer(&mut client, &mut server, &mut input).unwrap();
        assert_eq!(client.encrypt(b"ping").unwrap(), 4);
        transfer(&mut client, &mut server, &mut input).unwrap();
        transfer(&mut server, &mut client, &mut input).unwrap();
        assert_eq!(server.encrypt(b"pong").unwrap(), 4);
        transfer(&mut server, &mut client, &mut input).unwrap();
    }
    assert_eq!(input, b"pingpong".repeat(10)[..]);
}

#[test]
fn nodes_with_the_same_secret_trust_each_other_and_detect_anonymous_clients() {
    let clock = Clock::simulated(1_800_000_000_000_000);
    let of = |secret: u8, seed: u64| {
        let authority = Arc::new(ClusterAuthority::new([secret; 32]));
        Certificates::from_authority(authority, clock.clone(), Entropy::seeded(seed))
    };
    let (a, b, other) = (of(1, 1), of(1, 2), of(2, 3));
    let (client, server) = connect(&a, &b).unwrap();
    assert!(client.peer_certificate().is_some() && server.peer_certificate().is_some());
    for (from, to) in [(&a, &other), (&other, &a)] {
        assert!(connect(from, to).is_err());
    }

    // A client without a certificate can connect, but only to a server of the authority that it knows.
    let id = ClusterAuthority::new([1; 32]).public_key();
    let (_, server) = connect_with(id.anonymous_client_config(&clock), &b).unwrap();
    assert!(server.peer_certificate().is_none());
    assert!(connect_with(id.anonymous_client_config(&clock), &other).is_err());
}

#[test]
fn a_clusters_certificates_are_renewed_before_they_expire() {
    let day = std::time::Duration::from_secs(24 * 3600);
    let clock = Clock::simulated(1_800_000_000_000_000);
    let authority = Arc::new(ClusterAuthority::new([1; 32]));
    let of = |seed| Certificates::from_authority(authority.clone(), clock.clone(), Entropy::seeded(seed));
    let (a, away) = (of(1), of(2));
    let runtime = runtime::task::runtime(1).unwrap();
    let mut renewed = 0;
    for _ in 0..80 {
        clock.advance(day / 2);
        renewed += u32::from(runtime.block_on(a.refresh()).is_some());
    }
    assert_eq!(renewed, 40);
    assert!(connect(&a, &of(3)).is_ok());
    // An expired certificate is rejected until it is renewed.
    assert!(connect(&away, &a).is_err() && connect(&a, &away).is_err());
    runtime.block_on(away.refresh()).unwrap().unwrap();
    assert!(connect(&away, &a).is_ok());
}

#[test]
fn clients_that_trust_an_authority_accept_its_servers_only_under_their_names() {
    let (folder, clock) = (Folder::new("own-authority"), Clock::real());
    let authority = create_server_authority(clock.wall_micros());
    let sign =
        |host: &str| create_server_certificate(&authority.key, &[host.to_owned()], clock.wall_micros());
    let runtime = runtime::task::runtime(1).unwrap();
    folder.write("ca.pem", &authority.certificate);
    folder.write("foreign.pem", &create_server_authority(clock.wall_micros()).certificate);
    for name in ["store-1", "10.0.0.1", "::1"] {
        // One file may contain the certificate and the key.
        let server = sign(name).unwrap();
        folder.write("server.pem", &(server.certificate + &server.key));
        let file = folder.path("server.pem");
        let files = CertificateFiles { certificate: file.clone(), key: file, client_auth: None };
        let certificates = runtime.block_on(Certificates::load(files, clock.clone())).unwrap();
        let is_accepted = |host: &str, authorities: &str| {
            let authorities = folder.path(authorities);
            let (config, name) = runtime.block_on(config_for_server(host, &authorities, &clock)).unwrap();
            shake_hands(ClientChannel::connect(config, name).unwrap(), &certificates).is_ok()
        };
        assert!(is_accepted(name, "ca.pem") && !is_accepted("store-2", "ca.pem"), "{name}");
        assert!(!is_accepted(name, "foreign.pem"), "{name}");
    }
    assert!(sign("store 1").is_err() && create_server_certificate("", &[], 0).is_err());
}
