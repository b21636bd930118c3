//! Fuzz targets for all code that reads bytes from outside: from clients, from the log and from the state store. Each
//! [`FuzzTarget`] has valid samples, and a property that must hold for any bytes.

use std::sync::LazyLock;

use api::StateChanges;
use bytes::Bytes;
use core_types::{Error, from_hex};
use credentials::{DigestResponse, DigestService};
use protocol_common::{certificate_subject, is_distinguished_name};
use runtime::{Clock, Entropy, fuzz_inputs::FuzzTarget};

use crate::{
    Settings,
    ops::OPERATIONS,
    testing::{MemoryState, TestServer, client::*, test_connection::TestConnection},
    transaction::Transaction,
    wire::{
        Frame, LENGTH_BYTES, frame,
        jute::JuteReader,
        request::{self, opcode},
    },
};

pub const TARGETS: [FuzzTarget; 7] = [
    FuzzTarget { name: "zk_session", samples: streams, read: session },
    FuzzTarget { name: "zk_request", samples: requests, read: one_request },
    FuzzTarget { name: "zk_records", samples: records, read: round_trips },
    FuzzTarget { name: "zk_log", samples: entries, read: apply },
    FuzzTarget { name: "zk_state", samples: states, read: restore },
    FuzzTarget { name: "zk_certificate", samples: certificates, read: certificate },
    FuzzTarget { name: "zookeeper_sasl", samples: sasl_responses, read: sasl },
];

/// A connection that sends requests without waiting for the responses.
struct Wire(TestConnection);

impl Wire {
    fn new(server: &TestServer) -> Wire {
        Wire(TestConnection::new(server, 1 << 20))
    }

    fn send(&mut self, bytes: &[u8]) {
        self.0.send(bytes);
    }

    /// Returns the xids of the responses since the last call. A connect response counts as 0.
    fn responses(&self) -> Vec<i32> {
        let bytes = self.0.receive();
        let mut rest = &bytes[..];
        let mut xids = Vec::new();
        while !rest.is_empty() {
            let Frame::Whole(body) = frame(rest, 1 << 30) else { panic!("no frame: {rest:?}") };
            xids.push(JuteReader::new(body).i32().expect("a message is four bytes at least"));
            rest = &rest[LENGTH_BYTES + body.len()..];
        }
        xids
    }
}

fn framed(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes()[..], body].concat()
}

/// Returns the connect request of a new session.
fn hello() -> Vec<u8> {
    let mut body = vec![0; 44];
    body[12..16].copy_from_slice(&10_000_i32.to_be_bytes());
    body[27] = 16;
    framed(&body)
}

fn header(xid: i32, code: i32, record: &[u8]) -> Vec<u8> {
    framed(&[&xid.to_be_bytes()[..], &code.to_be_bytes(), record].concat())
}

/// Returns the requests of a session that uses every operation.
pub(crate) fn lively() -> Vec<(i32, Vec<u8>)> {
    let multi = transaction(&[
        (opcode::CREATE2, create("/m", Some(b"1"), &EVERYONE, 0)),
        (opcode::SET_DATA, set_data("/m", Some(b"22"), 0)),
        (opcode::CHECK, versioned("/m", 1)),
        (opcode::DELETE, versioned("/m", -1)),
    ]);
    let reads = [(opcode::GET_DATA, look("/t", false)), (opcode::GET_CHILDREN, look("/a", false))];
    vec![
        (opcode::CREATE, create("/a", Some(b"x"), &EVERYONE, 0)),
        (opcode::CREATE2, create("/a/b-", None, &EVERYONE, 3)),
        (opcode::EXISTS, look("/none", true)),
        (opcode::GET_DATA, look("/a", true)),
        (opcode::GET_CHILDREN, look("/a", true)),
        (opcode::GET_CHILDREN2, look("/a", true)),
        (opcode::SYNC, look("/a", false)),
        (opcode::MULTI, multi),
        (opcode::CREATE_CONTAINER, create("/c", None, &EVERYONE, 4)),
        (opcode::CREATE_TTL, [create("/t", None, &EVERYONE, 5), vec![0, 0, 0, 0, 0, 0, 1, 0]].concat()),
        (opcode::AUTH, auth("digest", Some(&"pat:pass"))),
        (opcode::SET_ACL, set_acl("/t", &[(31, "auth", ""), (1, "ip", "127.0.0.0/8")], 0)),
        (opcode::GET_ACL, text("/t")),
        (opcode::ADD_WATCH, versioned("/", 1)),
        (opcode::SET_WATCHES, set_watches(1, &["/a", "/b", "/a"])),
        (opcode::SET_WATCHES2, set_watches(1, &["/a", "/b", "/a", "/c", "/d"])),
        (opcode::CHECK_WATCHES, versioned("/d", 5)),
        (opcode::REMOVE_WATCHES, versioned("/c", 3)),
        (opcode::MULTI_READ, transaction(&reads)),
        (opcode::GET_EPHEMERALS, text("/")),
        (opcode::GET_ALL_CHILDREN_NUMBER, text("/")),
        (opcode::WHO_AM_I, vec![]),
        (opcode::RECONFIG, vec![0xff; 20]),
        (opcode::SASL, vec![0, 0, 0, 2, 1, 2]),
        (opcode::CREATE, create("/zookeeper/quota/a", None, &EVERYONE, 0)),
        (opcode::PING, vec![]),
        (opcode::SET_DATA, set_data("/a", Some(&[7; 300]), -1)),
        (opcode::DELETE, versioned("/a", 9)),
        (opcode::CLOSE_SESSION, vec![]),
    ]
}

/// Returns the requests of [`lively`] as one stream of bytes, without the connect request.
pub(crate) fn recording() -> Vec<u8> {
    let requests = lively().into_iter().enumerate();
    requests.flat_map(|(n, (code, record))| header(n as i32 + 1, code, &record)).collect()
}

/// Returns the bytes that `kazoo` sent in the transcript `kazoo.story`, without the connect request.
pub(crate) fn kazoo() -> Vec<u8> {
    let story = include_str!("../tests/golden/kazoo.story");
    let frames = story.lines().filter_map(|line| line.strip_prefix("first> sends ")).skip(1);
    from_hex(&frames.collect::<String>()).expect("a sample is hexadecimal")
}

fn streams() -> Vec<Vec<u8>> {
    let hello = hello();
    let words = ["ruok", "mntr"].map(|word| [&[0], word.as_bytes()].concat());
    [vec![[&[7], &hello[..], &recording()].concat(), [&[200], &hello[..], &kazoo()].concat()], words.into()]
        .concat()
}

/// Sends a stream of bytes over one connection. The first byte is the size of the pieces in which the remaining bytes
/// are sent. The server must answer with valid frames. Another client must be served before and after the stream, and
/// no watch of the closed connection may remain.
fn session(bytes: &[u8]) -> bool {
    let Some((&piece, stream)) = bytes.split_first() else { return false };
    let server = TestServer::new(Settings::default());
    let mut other = Wire::new(&server);
    other.send(&hello());
    other.send(&header(1, opcode::ADD_WATCH, &versioned("/", 1)));
    assert_eq!(other.responses(), [0, 1]);
    let mut wire = Wire::new(&server);
    for part in stream.chunks(usize::from(piece).max(1)) {
        wire.send(part);
    }
    // If the stream begins with a four-letter word, the response is plain text and cannot be decoded as frames.
    let is_good = stream.first() != Some(&0) || wire.responses().first() == Some(&0);
    drop(wire);
    assert_eq!(server.server_state().lock().watches.len(), 1, "a closed connection still has watches");
    other.send(&header(2, opcode::CREATE, &create("/other", None, &EVERYONE, 0)));
    let xids = other.responses();
    assert!(xids.ends_with(&[2]) && xids.iter().rev().skip(1).all(|xid| *xid == -1), "{xids:?}");
    is_good
}

fn requests() -> Vec<Vec<u8>> {
    let row = |code| OPERATIONS.iter().position(|operation| operation.code == code);
    let numbered = |(code, record): (i32, Vec<u8>)| Some([&[row(code)? as u8][..], &record].concat());
    lively().into_iter().filter_map(numbered).collect()
}

/// Sends one request. The first byte selects the operation by its row in the table. The server must respond exactly
/// once, and keep the connection open unless the request closes the session.
fn one_request(bytes: &[u8]) -> bool {
    let Some((&row, record)) = bytes.split_first() else { return false };
    let operation = &OPERATIONS[usize::from(row) % OPERATIONS.len()];
    let (_server, mut wire) = server_after(6);
    wire.responses();
    wire.send(&header(77, operation.code, record));
    wire.send(&header(-2, opcode::PING, &[]));
    let mut responses = wire.responses();
    responses.retain(|xid| *xid != -1);
    let expected: &[i32] = if operation.code == opcode::CLOSE_SESSION { &[77] } else { &[77, -2] };
    assert_eq!(responses, expected, "{}", operation.name);
    true
}

fn records() -> Vec<Vec<u8>> {
    // Operations whose records have their own format. All other records are empty, or contain only numbers and strings.
    const READ: [i32; 9] = [
        opcode::CREATE,
        opcode::CREATE_CONTAINER,
        opcode::CREATE_TTL,
        opcode::DELETE,
        opcode::SET_DATA,
        opcode::SET_ACL,
        opcode::AUTH,
        opcode::GET_DATA,
        opcode::MULTI,
    ];
    let records = lively().into_iter().filter(|(code, _)| READ.contains(code)).map(|(_, record)| record);
    let texts = [0, 0, 0, 2, 0, 0, 0, 1, b'a', 0, 0, 0, 0];
    records.chain([texts.to_vec(), hello()[LENGTH_BYTES..].to_vec()]).collect()
}

/// Decodes the bytes as every kind of record. If a record can be decoded, encoding and decoding it again must not
/// change it.
fn round_trips(bytes: &[u8]) -> bool {
    let mut is_good = request::connect(bytes).is_ok();
    let input = JuteReader::new(bytes);
    if let Ok(look_at) = request::look(&mut input.clone()) {
        let again = look(look_at.path, look_at.watch);
        assert_eq!(request::look(&mut JuteReader::new(&again)), Ok(look_at));
        is_good = true;
    }
    if let Ok(credentials) = request::credentials(&mut input.clone())
        && let Ok(shown) = std::str::from_utf8(credentials.auth.unwrap_or_default())
    {
        let again = auth(credentials.scheme, credentials.auth.map(|_| &shown));
        assert_eq!(request::credentials(&mut JuteReader::new(&again)), Ok(credentials));
        is_good = true;
    }
    if let Ok(texts) = request::texts(&mut input.clone()) {
        assert!(texts.len() <= bytes.len() / LENGTH_BYTES);
        is_good = true;
    }
    if let Ok(changes) = request::multi(&mut input.clone()) {
        assert!(changes.len() <= bytes.len() / 9, "an operation has a header of nine bytes");
        // A createTTL with an unknown mode can be decoded, but not encoded again. The server rejects such a request
        // later.
        let is_known = |change: &request::ZnodeChange<'_>| !matches!(change, request::ZnodeChange::Create { mode, .. } if !(0..=6).contains(mode));
        if changes.iter().all(is_known) {
            let again = multi_bytes(&changes);
            assert_eq!(request::multi(&mut JuteReader::new(&again)), Ok(changes));
        }
        is_good = true;
    }
    let one = [
        request::create(&mut input.clone(), request::CreateForm::Plain),
        request::create_ttl(&mut input.clone()),
        request::delete(&mut input.clone()),
        request::set_data(&mut input.clone()),
        request::set_acl(&mut input.clone()),
    ];
    for change in one.into_iter().flatten() {
        let again = change_bytes(&change);
        let mut input = JuteReader::new(&again);
        let read = match &change {
            request::ZnodeChange::Create { form: request::CreateForm::Ttl(_), .. } => {
                request::create_ttl(&mut input)
            }
            request::ZnodeChange::Create { form, .. } => request::create(&mut input, *form),
            request::ZnodeChange::Delete { .. } | request::ZnodeChange::Check { .. } => {
                request::delete(&mut input)
            }
            request::ZnodeChange::SetData { .. } => request::set_data(&mut input),
            request::ZnodeChange::SetAcl { .. } => request::set_acl(&mut input),
        };
        assert_eq!(read, Ok(change));
        assert!(input.rest().is_empty());
        is_good = true;
    }
    is_good
}

/// Encodes a change as clients do.
fn change_bytes(change: &request::ZnodeChange<'_>) -> Vec<u8> {
    match change {
        request::ZnodeChange::Create { path, data, acl, mode, form } => {
            let mut out = create(path, *data, &entries_of(acl), *mode);
            if let request::CreateForm::Ttl(ms) = form {
                out.extend_from_slice(&ms.to_be_bytes());
            }
            out
        }
        request::ZnodeChange::Delete { path, version } | request::ZnodeChange::Check { path, version } => {
            versioned(path, *version)
        }
        request::ZnodeChange::SetData { path, data, version } => set_data(path, *data, *version),
        request::ZnodeChange::SetAcl { path, acl, version } => set_acl(path, &entries_of(acl), *version),
    }
}

fn entries_of<'a>(acl: &[request::Ace<'a>]) -> Vec<(i32, &'a str, &'a str)> {
    acl.iter().map(|ace| (ace.perms, ace.scheme, ace.id)).collect()
}

/// Encodes a multi as clients do.
fn multi_bytes(changes: &[request::ZnodeChange<'_>]) -> Vec<u8> {
    let code = |change: &request::ZnodeChange<'_>| match change {
        request::ZnodeChange::Create { form: request::CreateForm::Plain, .. } => opcode::CREATE,
        request::ZnodeChange::Create { form: request::CreateForm::WithStat, .. } => opcode::CREATE2,
        request::ZnodeChange::Create { form: request::CreateForm::Container, .. } => opcode::CREATE_CONTAINER,
        request::ZnodeChange::Create { form: request::CreateForm::Ttl(_), .. } => opcode::CREATE_TTL,
        request::ZnodeChange::Delete { .. } => opcode::DELETE,
        request::ZnodeChange::SetData { .. } => opcode::SET_DATA,
        request::ZnodeChange::Check { .. } => opcode::CHECK,
        request::ZnodeChange::SetAcl { .. } => opcode::SET_ACL,
    };
    let operations: Vec<_> = changes.iter().map(|change| (code(change), change_bytes(change))).collect();
    transaction(&operations)
}

/// Returns a server that has processed the first `requests` requests of [`lively`], and the connection that sent them.
fn server_after(requests: usize) -> (TestServer, Wire) {
    let server = TestServer::new(Settings::default());
    let mut wire = Wire::new(&server);
    wire.send(&hello());
    for (n, (code, record)) in lively().into_iter().take(requests).enumerate() {
        wire.send(&header(n as i32 + 1, code, &record));
    }
    (server, wire)
}

/// Returns a server that has processed all requests of [`lively`] except the last, which closes the session.
fn server_before_close() -> TestServer {
    server_after(lively().len() - 1).0
}

fn entries() -> Vec<Vec<u8>> {
    server_before_close().machine.log().iter().map(|entry| entry.to_vec()).collect()
}

/// Applies a log entry on two servers with the same state. The results and the changes must be equal, whatever the
/// entry contains. If the entry can be decoded, encoding and decoding it again must not change it.
fn apply(bytes: &[u8]) -> bool {
    if let Ok(entry) = Transaction::decode(bytes) {
        assert_eq!(Transaction::decode(&entry.encode()), Ok(entry));
    }
    let apply = || {
        let (server, _wire) = server_after(6);
        let mut changes = StateChanges::new();
        let result = server.server_state().apply(bytes);
        server.server_state().lock().replica.finish_batch(&mut changes);
        (result, changes)
    };
    assert_eq!(apply(), apply());
    Transaction::decode(bytes).is_ok()
}

/// Returns the durable state that a session left: keys and values, each after its length in two bytes.
fn states() -> Vec<Vec<u8>> {
    let mut out = Vec::new();
    for (key, value) in server_before_close().machine.state().records() {
        for part in [&key, &value] {
            out.extend_from_slice(&(part.len() as u16).to_be_bytes());
            out.extend_from_slice(part);
        }
    }
    vec![out]
}

/// Log entries of a session.
static ENTRIES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(entries);

/// Restores a state from keys and values. The state must either be rejected or work.
fn restore(bytes: &[u8]) -> bool {
    restored(bytes).is_ok()
}

/// Restores a state and applies the log entries of a session to it. Returns the memory use of the restored state.
fn restored(bytes: &[u8]) -> Result<usize, Error> {
    let mut rest = bytes;
    let mut part = || -> Option<Bytes> {
        let (len, remaining) = rest.split_first_chunk::<2>()?;
        let (part, remaining) = remaining.split_at_checked(usize::from(u16::from_be_bytes(*len)))?;
        rest = remaining;
        Some(Bytes::copy_from_slice(part))
    };
    // A state store returns each key once, in ascending order.
    let mut state = std::collections::BTreeMap::new();
    while let (Some(key), Some(value)) = (part(), part()) {
        state.insert(key, value);
    }
    let clock = Clock::simulated(1_700_000_000_000_000);
    let (mut machine, _server) = crate::serve::create(Settings::default(), clock, Entropy::seeded(1));
    machine.restore(MemoryState::of(state).handle())?;
    let memory_bytes = machine.memory_bytes();
    // Most records are read only when a transaction needs them, so transactions are applied here.
    for (index, entry) in ENTRIES.iter().enumerate() {
        machine.apply(index as u64 + 1, entry, &mut StateChanges::new())?;
        machine.finish_batch(&mut StateChanges::new());
    }
    Ok(memory_bytes)
}

/// Returns the part of certificates that the parser reads: a serial number, three fields that it skips, and the
/// subject.
fn certificates() -> Vec<Vec<u8>> {
    // The subjects are CN=client,OU=test,O=Org,C=DE and CN=a+OU=b,O=c.
    let names = [
        "303b310b3009060355040613024445310c300a060355040a13034f7267310d300b060355040b130474657374310f300d060355040\
         31306636c69656e74",
        "3022310a3008060355040a1301633114300806035504031301613008060355040b130162",
    ];
    let sequence =
        |content: &[u8]| [&[0x30, 0x82][..], &(content.len() as u16).to_be_bytes(), content].concat();
    let certificate = |name: &str| {
        let before = [0xa0, 3, 2, 1, 2, 2, 1, 5, 0x30, 0, 0x30, 0, 0x30, 0];
        sequence(&sequence(&[&before[..], &from_hex(name).expect("a sample is hexadecimal")].concat()))
    };
    names.map(certificate).to_vec()
}

/// Reads a client's certificate. Either it has no subject, or access control lists must accept the subject's name.
fn certificate(bytes: &[u8]) -> bool {
    let Some(name) = certificate_subject(bytes) else { return false };
    // Java writes a carriage return at the end of a value, but does not accept it there. This server does the same.
    assert!(is_distinguished_name(&name) || name.contains('\r'), "{name}");
    true
}

/// The server's nonce in [`SASL_RESPONSES`].
pub(crate) const SASL_NONCE: &str = "000102030405060708090a0b0c0d0e0f";

/// Responses to a SASL challenge for the user `jaasuser` with the password `jaas_password`: of Java's client, and of
/// the Python package `pure-sasl`, which `kazoo` uses.
pub(crate) const SASL_RESPONSES: [&str; 2] = [
    "charset=utf-8,username=\"jaasuser\",realm=\"zk-sasl-md5\",nonce=\"000102030405060708090a0b0c0d0e0f\",\
     nc=00000001,cnonce=\"Iig2P4juQTlFgi9S7TyAimlQr5stjCVcQ4sEeY8J\",digest-uri=\"zookeeper/zk-sasl-md5\",\
     maxbuf=65536,response=393fa1db6b7f3c5d343b2ebf71d34100,qop=auth,authzid=\"jaasuser\"",
    "qop=auth,realm=\"zk-sasl-md5\",username=\"jaasuser\",nonce=\"000102030405060708090a0b0c0d0e0f\",\
     cnonce=\"07400219566906319\",nc=00000001,digest-uri=\"zookeeper/zk-sasl-md5\",\
     response=bce5d39c1f4276059b4089f639a0d469",
];

fn sasl_responses() -> Vec<Vec<u8>> {
    SASL_RESPONSES.map(|response| response.as_bytes().to_vec()).to_vec()
}

/// Decodes a client's response to a SASL challenge. A response must not be valid for two different keys. Returns `true`
/// if the bytes are a response.
pub fn sasl(bytes: &[u8]) -> bool {
    let Some(response) = DigestResponse::parse(DigestService::ZOOKEEPER, bytes, SASL_NONCE.to_owned()) else {
        return false;
    };
    let is_valid = |key: u8| response.verify(&[key; 16]).is_some();
    assert!(!is_valid(0) || !is_valid(1), "the role {:?} has two keys", response.name);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_target(name: &str, rounds: usize) {
        let target = TARGETS.iter().find(|target| target.name == name).expect("an unknown fuzz target");
        target.run(6, rounds);
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn a_malformed_stream_does_not_affect_other_clients() {
        run_target("zk_session", 3000);
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn every_request_gets_exactly_one_response() {
        run_target("zk_request", 6000);
    }

    #[test]
    fn encoding_a_decoded_record_does_not_change_it() {
        run_target("zk_records", 50_000);
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn log_entries_have_the_same_result_on_every_replica() {
        run_target("zk_log", 3000);
    }

    #[test]
    fn the_subject_of_a_certificate_is_valid_or_missing() {
        run_target("zk_certificate", 100_000);
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn a_response_to_a_sasl_challenge_is_valid_for_one_key_only() {
        run_target("zookeeper_sasl", 100_000);
    }

    #[test]
    fn a_damaged_state_is_restored_or_rejected() {
        let (whole, empty) = (restored(&states()[0]), restored(&[]));
        assert!(whole.expect("the state of a session is valid") > empty.expect("an empty state is valid"));
        run_target("zk_state", 3000);
    }

    /// A fuzzer has found a state with the maximum number of children. One more child then caused an overflow.
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn a_state_with_wrong_numbers_is_restored_or_rejected() {
        let state = states().remove(0);
        for number in [&[0xff; 4][..], &[0; 4], &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]] {
            for at in 0..=state.len() - number.len() {
                let mut state = state.clone();
                state[at..at + number.len()].copy_from_slice(number);
                restore(&state);
            }
        }
    }

    fn parse_sasl(token: &str) -> Option<DigestResponse> {
        DigestResponse::parse(DigestService::ZOOKEEPER, token.as_bytes(), SASL_NONCE.to_owned())
    }

    #[test]
    fn sasl_responses_of_known_clients_are_valid() {
        let key = DigestService::ZOOKEEPER.key("jaasuser", "jaas_password");
        let proofs = ["331b34483317bf39ed18d402de6cbc84", "1243e48a7362969b3134d8b0269ed605"];
        for (token, proof) in SASL_RESPONSES.into_iter().zip(proofs) {
            let response = parse_sasl(token).expect("a valid response");
            assert_eq!(response.name, "jaasuser");
            assert_eq!(response.verify(&key), Some(format!("rspauth={proof}")));
            assert_eq!(response.verify(&[0; 16]), None);
        }
    }

    #[test]
    fn sasl_responses_to_another_challenge_are_rejected() {
        let valid = SASL_RESPONSES[1];
        for (from, to) in [
            (SASL_NONCE, "100102030405060708090a0b0c0d0e0f"),
            ("nc=00000001", "nc=00000002"),
            ("zookeeper/", "imap/"),
            ("realm=\"zk-sasl-md5\"", "realm=\"\""),
            ("qop=auth", "qop=auth-conf"),
            ("qop=auth", "nc=00000001"),
            ("cnonce=", "other="),
            ("username=\"jaasuser\"", "username=\"jaasuser\"x"),
        ] {
            let changed = valid.replace(from, to);
            assert_ne!(changed, valid);
            assert!(parse_sasl(&changed).is_none(), "{changed}");
        }
        assert!(parse_sasl(&format!("{valid},x={}", "x".repeat(4096))).is_none());
    }
}
