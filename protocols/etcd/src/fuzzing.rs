//! Defines fuzz targets for everything that arrives from clients and other nodes. [`TARGETS`] lists them.

use std::{
    fmt::Display,
    io::Cursor,
    net::SocketAddr,
    panic,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use api::{RaftRole, ResourceName, StateChanges, StateMachine};
use bytes::Bytes;
use core_types::{Encoder, Error, NodeId};
use credentials::SessionToken;
use http::HeaderMap;
use prost::Message;
use protocol_common::{
    ConnectionLimits,
    grpc::{Call, Code, MethodKind, Requests, Responses, Status, message_prefix},
    protobuf_json::MessageType,
};
use runtime::{Clock, Entropy, fuzz_inputs::FuzzTarget};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    runtime::Runtime,
};

use crate::{
    RestoreStep, Settings, SnapshotFile, empty_snapshot,
    entry::{Command, Condition, Decide, DecisionRequest, Entry, JumpAhead, Outcome, RemoveObsolete},
    messages::{
        ALL, AlarmRequest, AlarmType, AuthRoleGrantPermissionRequest, CampaignRequest, CompactionRequest,
        Compare, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, Permission, PutRequest,
        RangeRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
        alarm_request::AlarmAction,
        compare::{CompareTarget, TargetUnion},
        request_op::Request,
        watch_request::RequestUnion,
    },
    operations::{OPERATIONS, Operation},
    testing::{MemoryState, caller, save_snapshot, test_service, test_service_with},
};

pub const TARGETS: [FuzzTarget; 9] = [
    FuzzTarget { name: "etcd_connection", samples: connections, read: connection },
    FuzzTarget { name: "etcd_request", samples: numbered_requests, read: request },
    FuzzTarget { name: "etcd_message", samples: messages, read: message },
    FuzzTarget { name: "etcd_json", samples: json_texts, read: json },
    FuzzTarget { name: "etcd_entry", samples: entries, read: apply },
    FuzzTarget { name: "etcd_snapshot", samples: snapshots, read: restore },
    FuzzTarget { name: "etcd_lease_questions", samples: lease_questions, read: answer_lease_questions },
    FuzzTarget { name: "etcd_session_token", samples: session_tokens, read: session_token },
    FuzzTarget { name: "etcd_resource", samples: resources, read: resource },
];

/// Time after which a request or a connection is canceled. Most of them end earlier.
const PATIENCE: Duration = Duration::from_millis(1);
/// Time within which a server must serve a client. It is long, because the machine may be busy.
const TIME_LIMIT: Duration = Duration::from_secs(10);
/// Memory that all connections of a server may use for requests, in bytes.
const BUDGET_BYTES: usize = 16 << 10;

/// True if a task on [`RUNTIME`] has panicked. The runtime itself hides such panics.
static HAS_PANICKED: AtomicBool = AtomicBool::new(false);

/// Runs the tasks of the servers, on one thread.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let runtime = runtime::task::runtime(1).expect("the system can start a thread");
    let worker = runtime.block_on(async { runtime::task::spawn(async { thread::current().id() }).await });
    let worker = worker.expect("the task does not panic");
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        HAS_PANICKED.fetch_or(thread::current().id() == worker, Ordering::Relaxed);
        report(info);
    }));
    runtime
});

fn assert_no_panic() {
    assert!(!HAS_PANICKED.load(Ordering::Relaxed), "a task of the server has panicked");
}

/// Returns the bytes of three connections that put a key: with gRPC over HTTP/2, with JSON over HTTP/1.1, and with JSON
/// in a WebSocket.
fn connections() -> Vec<Vec<u8>> {
    let put = PutRequest { key: "a".into(), ..PutRequest::default() }.encode_to_vec();
    let message = [&message_prefix(put.len())[..], &put].concat();
    let (path, content_type) = ("/etcdserverpb.KV/Put", "application/grpc");
    // The method POST, the scheme http, a path and a content type, as in RFC 7541.
    let headers = [
        &[0x83, 0x86, 0x44, path.len() as u8][..],
        path.as_bytes(),
        &[0x5f, content_type.len() as u8],
        content_type.as_bytes(),
    ]
    .concat();
    let frame = |frame_type: u8, flags: u8, stream: u8, payload: &[u8]| {
        [&[0, 0, payload.len() as u8, frame_type, flags, 0, 0, 0, stream][..], payload].concat()
    };
    let http2 = [
        &b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..],
        &frame(4, 0, 0, &[]),
        &frame(1, 4, 1, &headers),
        &frame(0, 1, 1, &message),
    ]
    .concat();
    let json = r#"{"key":"YQ=="}"#;
    let http1 = format!("POST /v3/kv/put HTTP/1.1\r\ncontent-length: {}\r\n\r\n{json}", json.len());
    let handshake = "GET /v3/kv/put HTTP/1.1\r\nupgrade: websocket\r\nconnection: upgrade\r\n\
                     sec-websocket-version: 13\r\nsec-websocket-key: a\r\n\r\n";
    // A text in one frame, whose mask consists of zeros.
    let frame_head = [0x81, 0x80 | json.len() as u8, 0, 0, 0, 0];
    let websocket = [handshake.as_bytes(), &frame_head, json.as_bytes()].concat();
    vec![http2, http1.into_bytes(), websocket]
}

/// Sends the bytes of a connection to a server. Afterwards, another client must get all memory that connections may
/// use. Returns true if the connection has put a key.
fn connection(bytes: &[u8]) -> bool {
    let connections = connections();
    let patience = if connections.iter().any(|sample| sample == bytes) { TIME_LIMIT } else { PATIENCE };
    let limits = ConnectionLimits { budget_bytes: BUDGET_BYTES, ..ConnectionLimits::default() };
    let settings = Settings { connections: limits, ..Settings::default() };
    let (service, test) = test_service_with(settings, false, Arc::default());
    let has_put = RUNTIME.block_on(async {
        let address = test.listen(&service).await;
        let mut client = runtime::net::connect(address).await.expect("the server accepts connections");
        // The server may close the connection before it has received everything.
        let _ = client.write_all(bytes).await;
        let put = async {
            while service.keys.revisions().current == 1 {
                runtime::time::sleep(PATIENCE).await;
            }
        };
        let has_put = runtime::time::timeout(patience, put).await.is_some();
        drop(client);

        // The connection may take a moment to end.
        let served = async {
            while !is_served(address).await {
                runtime::time::sleep(PATIENCE).await;
            }
        };
        runtime::time::timeout(TIME_LIMIT, served).await.expect("another client gets all memory");
        has_put
    });
    assert_no_panic();
    has_put
}

/// Sends a request that needs all memory of the server's connections. Returns whether the server executes it.
async fn is_served(address: SocketAddr) -> bool {
    let head = "POST /v3/kv/range HTTP/1.1\r\nconnection: close";
    let body = r#"{"key":"YQ=="}"#;
    let request = format!("{head}\r\ncontent-length: {BUDGET_BYTES}\r\n\r\n{body:BUDGET_BYTES$}");
    let mut client = runtime::net::connect(address).await.expect("the server accepts connections");
    let mut response = Vec::new();
    // A server without memory closes the connection early.
    let _ = client.write_all(request.as_bytes()).await;
    let _ = client.read_to_end(&mut response).await;
    response.starts_with(b"HTTP/1.1 200 ")
}

/// Returns a command of each kind. The first three grant a lease and put two keys.
fn commands() -> Vec<Command> {
    let put = |key: &'static str, lease| {
        Command::Put(PutRequest { key: key.into(), value: "v".into(), lease, ..PutRequest::default() })
    };
    let is_new = Compare {
        target: CompareTarget::Create as i32,
        key: "c".into(),
        target_union: Some(TargetUnion::CreateRevision(0)),
        ..Compare::default()
    };
    let operation = |request| RequestOp { request: Some(request) };
    let new = PutRequest { key: "c".into(), prev_kv: true, ..PutRequest::default() };
    let txn = TxnRequest {
        compare: vec![is_new],
        success: vec![operation(Request::RequestPut(new)), operation(Request::RequestRange(range()))],
        failure: vec![operation(Request::RequestTxn(TxnRequest::default()))],
    };
    let (action, alarm) = (AlarmAction::Activate as i32, AlarmType::Nospace as i32);
    let history = Bytes::from_static(b"R\0\0\0\0\0\0\0\x02\0\0\0\0");
    let [first_part, _] = empty_snapshot();
    vec![
        Command::LeaseGrant(LeaseGrantRequest { ttl: 60, id: 7 }),
        put("a", 7),
        put("b", 0),
        Command::Txn(txn),
        Command::DeleteRange(DeleteRangeRequest { key: "a".into(), range_end: "c".into(), prev_kv: true }),
        Command::Compact(CompactionRequest { revision: 3, physical: false }),
        Command::RemoveObsolete(RemoveObsolete { keys: vec![history], before: 3 }),
        Command::LeaseRevoke(LeaseRevokeRequest { id: 7 }),
        Command::Alarm(AlarmRequest { action, member_id: 1, alarm }),
        Command::Restore(RestoreStep { restoration: 1, number: 0, part: first_part.into() }),
        Command::JumpAhead(JumpAhead { restoration: 1, distance: 1 << 30 }),
        Command::Decide(Decide {
            timestamp: 9,
            oldest_pending: 9,
            request: Some(DecisionRequest {
                conditions: vec![Condition { key: "a".into(), range_end: "c".into(), revision: 9, count: 0 }],
                puts: vec![PutRequest { key: "d".into(), ..PutRequest::default() }],
                deleted: vec!["e".into()],
            }),
        }),
    ]
}

fn range() -> RangeRequest {
    RangeRequest { key: "a".into(), range_end: "\0".into(), limit: 1, revision: 2, ..RangeRequest::default() }
}

/// Returns requests for the operations that read more than a name or a number.
fn requests() -> Vec<(&'static Operation, Vec<u8>)> {
    let writes = commands().into_iter().filter_map(|command| match command {
        Command::Put(request) => Some(("/etcdserverpb.KV/Put", request.encode_to_vec())),
        Command::DeleteRange(request) => Some(("/etcdserverpb.KV/DeleteRange", request.encode_to_vec())),
        Command::Txn(request) => Some(("/etcdserverpb.KV/Txn", request.encode_to_vec())),
        Command::Alarm(request) => Some(("/etcdserverpb.Maintenance/Alarm", request.encode_to_vec())),
        _ => None,
    });
    let keys = WatchCreateRequest { key: "a".into(), start_revision: 1, ..WatchCreateRequest::default() };
    let watch = WatchRequest { request_union: Some(RequestUnion::CreateRequest(keys)) };
    let permission = Permission { perm_type: 2, key: "a".into(), range_end: "b".into() };
    let grant = AuthRoleGrantPermissionRequest { name: "r".into(), perm: Some(permission) };
    let campaign = CampaignRequest { name: "e".into(), lease: 7, value: "v".into() };
    let others = [
        ("/etcdserverpb.KV/Range", range().encode_to_vec()),
        ("/etcdserverpb.Watch/Watch", watch.encode_to_vec()),
        ("/etcdserverpb.Auth/RoleGrantPermission", grant.encode_to_vec()),
        ("/v3electionpb.Election/Campaign", campaign.encode_to_vec()),
    ];
    let find = |path| Operation::find(path).expect("the table has the operation");
    writes.chain(others).map(|(path, request)| (find(path), request)).collect()
}

/// Returns the requests, each after the row of its operation in the table.
fn numbered_requests() -> Vec<Vec<u8>> {
    let numbered = |(operation, request): (&Operation, Vec<u8>)| {
        let row = OPERATIONS.iter().position(|other| other.path == operation.path);
        after_row(row.unwrap_or_default(), &request)
    };
    requests().into_iter().map(numbered).collect()
}

fn after_row(row: usize, rest: &[u8]) -> Vec<u8> {
    [&[row as u8], rest].concat()
}

/// Executes one request. The first byte selects the operation by its row in the table. The gateway must be able to
/// translate every response. Returns false if the request cannot be decoded.
fn request(bytes: &[u8]) -> bool {
    let Some((&row, message)) = bytes.split_first() else { return false };
    let operation = &OPERATIONS[usize::from(row) % OPERATIONS.len()];
    if matches!(operation.name(), "Auth/Authenticate" | "Auth/UserAdd" | "Auth/UserChangePassword") {
        // Their hashes of passwords take too much time.
        return false;
    }
    let (service, _test) = test_service();
    let call = Call { metadata: HeaderMap::new(), timeout: None, client: caller().client };
    let message = Bytes::copy_from_slice(message);
    let (responses, mut received) = Responses::channel(100);
    let result = RUNTIME.block_on(async {
        for command in commands().into_iter().take(3) {
            service.propose_as_leader(command).await.expect("the command is valid");
        }
        let respond = async {
            match operation.method_kind() {
                MethodKind::Unary => {
                    let response = service.unary(operation, call, message).await?;
                    responses.send(response).await.map_err(Status::from)
                }
                MethodKind::Streaming => {
                    service.streaming(operation, call, Requests::of(vec![message]), responses).await
                }
            }
        };
        // Some operations wait for others, or for the client.
        runtime::time::timeout(PATIENCE, respond).await
    });
    assert_no_panic();
    while let Ok(response) = received.try_recv() {
        unless_nested(operation.response.to_json(&response));
    }
    !matches!(result, Some(Err(status)) if status.code == Code::Internal)
}

/// Returns the result of a translation. The only valid reason for an error is that messages are nested too deeply.
fn unless_nested<T>(result: Result<T, impl Display>) -> Option<T> {
    result
        .inspect_err(|error| {
            let error = error.to_string();
            assert!(error.contains("nested too deeply") || error.contains("recursion limit"), "{error}");
        })
        .ok()
}

/// Returns the requests, each with its type, and with the row of the type in the list of all messages.
fn typed_requests() -> impl Iterator<Item = (usize, &'static MessageType, Vec<u8>)> {
    requests().into_iter().map(|(operation, request)| {
        let message_type = operation.request;
        let row = ALL.iter().position(|(other, _)| other.name == message_type.name);
        (row.unwrap_or_default(), message_type, request)
    })
}

fn messages() -> Vec<Vec<u8>> {
    typed_requests().map(|(row, _, request)| after_row(row, &request)).collect()
}

fn json_texts() -> Vec<Vec<u8>> {
    let text = |(row, message_type, request): (usize, &'static MessageType, Vec<u8>)| {
        let json = message_type.to_json(&request).expect("the message is valid");
        after_row(row, json.as_bytes())
    };
    typed_requests().map(text).collect()
}

/// Decodes a message, whose type the first byte selects. The translation to JSON and back must not change it.
fn message(bytes: &[u8]) -> bool {
    let Some((&row, message)) = bytes.split_first() else { return false };
    let (message_type, reencode) = ALL[usize::from(row) % ALL.len()];
    let Ok(message) = reencode(message) else { return false };
    if let Some(json) = unless_nested(message_type.to_json(&message))
        && let Some(again) = unless_nested(message_type.from_json(json.as_bytes()))
    {
        assert_eq!(reencode(&again), Ok(message), "{json}");
    }
    true
}

/// Translates JSON to a message, whose type the first byte selects. The message must be valid.
fn json(bytes: &[u8]) -> bool {
    let Some((&row, text)) = bytes.split_first() else { return false };
    let (message_type, _) = ALL[usize::from(row) % ALL.len()];
    let Ok(translated) = message_type.from_json(text) else { return false };
    assert!(message(&after_row(row.into(), &translated)), "the message is invalid");
    true
}

fn entries() -> Vec<Vec<u8>> {
    commands().into_iter().map(|command| Entry::from(command).encode_to_vec()).collect()
}

/// Starts a replica from its durable state.
fn replica(state: &Arc<MemoryState>) -> Box<dyn StateMachine> {
    let (mut machine, _) =
        crate::server::create(Settings::default(), Clock::simulated(0), Entropy::seeded(1));
    machine.restore(state.clone()).expect("a replica can read its own state");
    machine
}

/// Applies an entry twice, after some others. One replica restarts after each entry, and another one applies all in one
/// batch. Both must return the same results and have the same state.
fn apply(bytes: &[u8]) -> bool {
    let mut log = entries();
    log.truncate(3);
    log.extend([bytes.to_vec(), bytes.to_vec()]);
    let replay = |restarts: bool| {
        let state = Arc::default();
        let (mut machine, mut changes, mut results) = (replica(&state), StateChanges::new(), Vec::new());
        for (index, entry) in (1..).zip(&log) {
            results.push(machine.apply(index, entry, &mut changes));
            if restarts {
                machine.finish_batch(&mut changes);
                state.write(&mut changes);
                machine = replica(&state);
            }
        }
        machine.finish_batch(&mut changes);
        state.write(&mut changes);
        (results, state.records())
    };
    assert_eq!(replay(false), replay(true));
    Entry::decode(bytes).is_ok_and(|entry| entry.command.is_some())
}

/// Returns a snapshot without its hash, so that damage reaches the code behind it.
fn snapshots() -> Vec<Vec<u8>> {
    let (service, _test) = test_service();
    let mut file = RUNTIME.block_on(async {
        for command in commands().into_iter().take(3) {
            service.propose_as_leader(command).await.expect("the command is valid");
        }
        save_snapshot(&service).await
    });
    file.truncate(file.len() / 512 * 512);
    vec![file]
}

/// Reads a snapshot, and restores it to an empty store. The store must accept all parts of a valid file.
fn restore(bytes: &[u8]) -> bool {
    let Ok(mut file) = SnapshotFile::check(Cursor::new(bytes)) else { return false };
    let (mut replica, mut changes, mut number) = (replica(&Arc::default()), StateChanges::new(), 0);
    let restored = file.send_parts(0, |part| {
        let step = RestoreStep { restoration: 1, number, part: part.into() };
        number += 1;
        let entry = Entry::from(Command::Restore(step)).encode_to_vec();
        let outcome = Outcome::decode(replica.apply(number, &entry, &mut changes)?)?;
        outcome.response.map(drop).map_err(|error| Error::invalid(error.message))
    });
    restored.expect("a snapshot that was checked can be restored");
    true
}

/// Returns a notification that renews a lease, and asks for the remaining time of another one.
fn lease_questions() -> Vec<Vec<u8>> {
    let mut notification = Encoder::new();
    for (renews, lease) in [(1, 7), (0, 8)] {
        notification.u8(renews);
        notification.i64(lease);
    }
    vec![notification.into_vec()]
}

/// Lets the leader answer a notification of another node. Each question in it must get one answer.
fn answer_lease_questions(bytes: &[u8]) -> bool {
    const QUESTION_BYTES: usize = 9;
    const ANSWER_BYTES: usize = 16;
    let mut leader = replica(&Arc::default());
    leader.on_role_change(RaftRole::Leader);
    leader.apply(1, &entries()[0], &mut StateChanges::new()).expect("the entry is valid");
    let answers = leader.on_notification(NodeId(1), bytes);
    assert_eq!(answers.len(), bytes.len() / QUESTION_BYTES * ANSWER_BYTES);
    bytes.len().is_multiple_of(QUESTION_BYTES)
}

/// Verifier of the password in the tests of session tokens.
const VERIFIER: &str = "verifier";

fn session_tokens() -> Vec<Vec<u8>> {
    ["ann", "jürgen"].map(|role| SessionToken::issue(role, 1000, VERIFIER).encode().into_bytes()).to_vec()
}

/// Reads a session token. It must be valid only if it is exactly one that was issued.
fn session_token(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let Some(token) = SessionToken::decode(text) else { return false };
    assert_eq!(token.encode(), text);
    let is_issued = session_tokens().iter().any(|issued| issued == bytes);
    assert_eq!(token.is_valid(VERIFIER, 0), is_issued);
    true
}

fn resources() -> Vec<Vec<u8>> {
    let names = ["keys:*", "keys:/a/*", "keys:/a%20b", "keys:[/a,/c)", "keys:[/a,)", "table:ks.t"];
    names.map(|name| name.as_bytes().to_vec()).to_vec()
}

/// Parses the name of a resource in a grant, such as an interval of keys. Printing and parsing it again must not change
/// it.
fn resource(bytes: &[u8]) -> bool {
    let Ok(name) = std::str::from_utf8(bytes) else { return false };
    let Ok(resource) = name.parse::<ResourceName>() else { return false };
    assert_eq!(resource.to_string().parse::<ResourceName>(), Ok(resource));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_target(name: &str, rounds: usize) {
        let target = TARGETS.iter().find(|target| target.name == name).expect("an unknown fuzz target");
        target.run(8, rounds);
    }

    #[test]
    fn a_malformed_connection_leaves_all_memory_to_others() {
        run_target("etcd_connection", 60);
    }

    #[test]
    fn a_malformed_request_does_not_cause_a_panic() {
        run_target("etcd_request", 500);
    }

    #[test]
    fn messages_and_their_json_have_the_same_content() {
        run_target("etcd_message", 10_000);
        run_target("etcd_json", 10_000);
    }

    #[test]
    fn replicas_have_the_same_state_after_any_entry() {
        run_target("etcd_entry", 500);
    }

    #[test]
    fn a_snapshot_is_rejected_or_restored_completely() {
        run_target("etcd_snapshot", 3000);
    }

    #[test]
    fn each_question_about_a_lease_gets_one_answer() {
        run_target("etcd_lease_questions", 2000);
    }

    #[test]
    fn a_session_token_is_valid_only_if_it_was_issued() {
        run_target("etcd_session_token", 10_000);
    }

    #[test]
    fn the_names_of_resources_are_printed_and_parsed() {
        run_target("etcd_resource", 20_000);
    }
}
