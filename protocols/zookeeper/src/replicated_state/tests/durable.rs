//! Tests the durable state: its encoding, the detection of corruption, and how much a restart reads.
#![allow(clippy::unwrap_used)]

use bytes::Bytes;
use core_types::{Error, ErrorKind, to_hex};

use super::*;
use crate::{
    replicated_state::durable_state::session_key,
    testing::UnreadableState,
    znode_tree::{OperationError, node_key},
};

/// Returns a full dump of the durable state of `replica`.
pub(super) fn full_dump(replica: &mut ReplicatedState) -> MemoryState {
    let mut changes = StateChanges::new();
    if replica.zxid > 0 {
        replica.save_counters(&mut changes);
        let (mut paths, mut key) = (vec![String::new()], Vec::new());
        replica.tree.set_read_tier(ReadTier::Disk);
        while let Some(path) = paths.pop() {
            let slot_index = replica.tree.find(&path).unwrap().unwrap();
            let names = replica.tree.children(slot_index).unwrap();
            paths.extend(names.iter().map(|name| format!("{path}/{name}")));
            node_key(&path, &mut key);
            let node = replica.tree.node(slot_index);
            changes.put_with(&key, 0, |out| node.encode(out));
            match node.owner() {
                0 => {}
                session if session > 0 => {
                    changes.put([b"e", &session.to_be_bytes()[..], path.as_bytes()].concat(), []);
                }
                _ => changes.put([b"r", path.as_bytes()].concat(), []),
            }
            replica.tree.trim(Some(slot_index));
        }
        replica.tree.set_read_tier(ReadTier::Memory);
        for (id, session) in &replica.sessions {
            changes.put(session_key(*id), session.encode());
        }
    }
    let state = MemoryState::default();
    state.write(&mut changes);
    state
}

/// Creates a replica, a session, and the given znodes with their create modes. Returns the replica, its durable state
/// and the session id.
fn replica_with(nodes: &[(&str, i32)]) -> (ReplicatedState, MemoryState, i64) {
    let state = MemoryState::default();
    let mut replica = ReplicatedState::new(state.handle(), LARGE_CACHE);
    let transaction_kind = TransactionKind::CreateSession { timeout_ms: 9, password: [5; 16] };
    let open = Transaction::plain(0, 0, transaction_kind);
    let session = apply(&mut replica, &state, &open).1.opened.unwrap();
    for (path, mode) in nodes {
        let acl = vec![OPEN_ACL];
        let change =
            ZnodeChange::Create { path, data: Some(b"x"), acl, mode: *mode, form: CreateForm::Plain };
        let entry = Transaction::plain(258, session, TransactionKind::Change(change));
        let (result, _) = apply(&mut replica, &state, &entry);
        assert_eq!(errors_of(&result, false), (0, vec![]), "{path}");
    }
    (replica, state, session)
}

fn corrupt(records: BTreeMap<Bytes, Bytes>) -> Error {
    let state = MemoryState::of(records);
    let Err(cause) = ReplicatedState::restore(state.handle(), LARGE_CACHE) else {
        panic!("a damaged state was restored")
    };
    assert_eq!(cause.kind, ErrorKind::Corrupt, "{cause}");
    cause
}

/// A durable state in version 2, with a session and its ephemeral znode. Each line has a key and its value.
const VERSION_2: &str = include_str!("../../../tests/golden/state-2.txt");

#[test]
fn the_encoding_of_version_2_does_not_change() {
    let (mut replica, state, session) = replica_with(&[("/a", 0), ("/a/b", 1)]);
    let change = ZnodeChange::Create {
        path: "/é",
        data: None,
        acl: vec![Ace { perms: 3, ..OPEN_ACL }],
        mode: 2,
        form: CreateForm::Plain,
    };
    let entry = Transaction::plain(259, session, TransactionKind::Change(change));
    apply(&mut replica, &state, &entry);
    let lines: String =
        state.records().iter().map(|(key, value)| format!("{} {}\n", to_hex(key), to_hex(value))).collect();
    assert_eq!(lines, VERSION_2);
    let stat = |replica: &mut ReplicatedState, path| {
        let slot_index = replica.tree.find(path).unwrap().unwrap();
        replica.tree.node(slot_index).stat()
    };
    let mut restored = restored(&state);
    for path in ["", "/a", "/a/b", "/é0000000001", "/zookeeper/config"] {
        assert_eq!(stat(&mut restored, path), stat(&mut replica, path), "{path}");
    }
    let slot_index = restored.tree.find("/é0000000001").unwrap().unwrap();
    assert_eq!(restored.tree.node(slot_index).data, None);
}

#[test]
fn an_entry_writes_only_the_keys_that_it_changed() {
    let (mut replica, _, session) = replica_with(&[("/a", 0), ("/a/b", 0), ("/a/c", 1)]);
    let mut keys = |transaction_kind| {
        let mut changes = StateChanges::new();
        let entry = Transaction::plain(0, session, transaction_kind);
        replica.apply(&entry, &mut Effects::default()).unwrap();
        replica.finish_batch(&mut changes);
        let keys = changes.drain().map(|(key, value)| {
            let sign = if value.is_some() { '+' } else { '-' };
            format!("{sign}{}", String::from_utf8_lossy(&key).replace('\0', "|"))
        });
        keys.collect::<Vec<_>>()
    };
    let set = ZnodeChange::SetData { path: "/a/b", data: Some(b"y"), version: -1 };
    assert_eq!(keys(TransactionKind::Change(set.clone())), ["+m", "+n/a|b"]);
    let delete = ZnodeChange::Delete { path: "/a/b", version: -1 };
    assert_eq!(keys(TransactionKind::Change(delete.clone())), ["+m", "-n/a|b", "+n|a"]);
    assert_eq!(keys(TransactionKind::Change(delete.clone())), ["+m"], "the znode no longer exists");
    assert_eq!(
        keys(TransactionKind::Multi(vec![set, delete])),
        ["+m"],
        "the multi fails and changes no znode"
    );
    let close = keys(TransactionKind::CloseSession);
    assert_eq!(close[..3], ["+m", "-n/a|c", "+n|a"]);
    assert!(close[3].starts_with("-e") && close[4].starts_with("-s") && close.len() == 5, "{close:?}");
    assert_eq!(keys(TransactionKind::CloseSession), [""; 0], "a rejected entry writes nothing");
}

#[test]
fn a_batch_writes_each_changed_key_once() {
    let (mut replica, state, session) = replica_with(&[("/a", 0), ("/a/b", 0)]);
    let mut changes = StateChanges::new();
    for (nth, data) in ["x", "y", "z"].into_iter().enumerate() {
        let set = ZnodeChange::SetData { path: "/a/b", data: Some(data.as_bytes()), version: nth as i32 };
        let entry = Transaction::plain(0, session, TransactionKind::Change(set));
        assert_eq!(errors_of(&replica.apply(&entry, &mut Effects::default()).unwrap(), false), (0, vec![]));
    }
    replica.finish_batch(&mut changes);
    let mut keys = changes.clone();
    let keys: Vec<_> = keys.drain().map(|(key, _)| key).collect();
    assert_eq!(keys, [&b"m"[..], b"n/a\0b"]);
    state.write(&mut changes);
    assert_eq!(full_dump(&mut replica), state);
}

#[test]
fn paths_and_data_that_are_too_long_are_rejected() {
    let (mut replica, state, session) = replica_with(&[("/a", 0)]);
    let (long, large) = (format!("/{}", "x".repeat(60_000)), vec![0; (7 << 20) + 1]);
    let create = |path, data| ZnodeChange::Create {
        path,
        data,
        acl: vec![OPEN_ACL],
        mode: 0,
        form: CreateForm::Plain,
    };
    let changes = [
        create(&long, None),
        create("/b", Some(&large)),
        ZnodeChange::SetData { path: "/a", data: Some(&large), version: -1 },
    ];
    for change in changes {
        let entry = Transaction::plain(0, session, TransactionKind::Change(change));
        let (result, _) = apply(&mut replica, &state, &entry);
        assert_eq!(errors_of(&result, false), (-8, vec![]));
    }
    let longest = &long[..60_000];
    let entry = Transaction::plain(0, session, TransactionKind::Change(create(longest, Some(&large[1..]))));
    assert_eq!(errors_of(&apply(&mut replica, &state, &entry).0, false), (0, vec![]));
    assert!(state.records().keys().all(|key| key.len() < StateChanges::MAX_KEY_BYTES));
    assert!(state.records().values().all(|value| value.len() < StateChanges::MAX_VALUE_BYTES));
}

#[test]
fn a_missing_key_is_detected_as_corruption() {
    let (_, state, session) = replica_with(&[("/a", 0), ("/a/b", 0), ("/a/b/c", 1), ("/q", 4)]);
    let whole = state.records();
    for key in whole.keys() {
        let mut records = whole.clone();
        records.remove(key);
        let is_permanent =
            key.starts_with(b"n\0zookeeper") || key.starts_with(b"n/zookeeper") || **key == *b"n";
        if matches!(key[0], b'm' | b's') || is_permanent {
            corrupt(records);
            continue;
        }
        // A restart does not read these records, so it does not notice a missing record. The first operation that needs
        // the record fails. If a leaf is missing and no index refers to it, only the recorded number of children is
        // wrong.
        let state = MemoryState::of(records);
        let mut replica = ReplicatedState::restore(state.handle(), LARGE_CACHE).unwrap();
        let slot_index = replica.tree.find("/a").unwrap();
        let names = slot_index.map(|slot_index| replica.tree.children(slot_index).map(|_| ()));
        let close = Transaction::plain(0, session, TransactionKind::CloseSession);
        let closed = replica.apply(&close, &mut Effects::default()).map(|_| ());
        match &**key {
            b"n\0a" => assert_eq!(names, None),
            b"n/a\0b" => assert!(matches!(names, Some(Err(OperationError::Failed(_)))) && closed.is_err()),
            b"n/a/b\0c" => assert_eq!(closed.unwrap_err().kind, ErrorKind::Corrupt),
            _ => assert_eq!((names, closed), (Some(Ok(())), Ok(())), "{}", to_hex(key)),
        }
    }
}

#[test]
fn a_restart_fails_on_invalid_keys_and_read_errors() {
    let (_, state, _) = replica_with(&[("/a", 0), ("/a/e", 1)]);
    for key in [&b"e123"[..], b"e12345678/nobody", b"s123", b"r\xff", b"n/zookeeper/quota\0\xff"] {
        let mut records = state.records();
        records.insert(Bytes::copy_from_slice(key), Bytes::new());
        corrupt(records);
    }
    let Err(cause) = ReplicatedState::restore(Arc::new(UnreadableState), LARGE_CACHE) else {
        panic!("a state that cannot be read was restored")
    };
    assert_eq!(cause, Error::corrupt("a bad block"));
}

#[test]
fn a_restart_reads_only_the_permanent_znodes() {
    let names: Vec<String> = (0..50).map(|nth| format!("/{nth}")).collect();
    let nodes: Vec<(&str, i32)> = names.iter().map(|name| (&**name, 0)).chain([("/e", 1)]).collect();
    let (_, state, session) = replica_with(&nodes);
    let mut records = state.records();
    // Makes the values of these znodes unreadable.
    let is_znode = |key: &[u8]| key.starts_with(b"n\0") && !key.ends_with(b"zookeeper");
    records
        .iter_mut()
        .filter(|(key, _)| is_znode(key))
        .for_each(|(_, value)| *value = Bytes::from_static(b"?"));
    let state = MemoryState::of(records);
    let mut replica = ReplicatedState::restore(state.handle(), LARGE_CACHE).unwrap();
    assert_eq!(replica.tree.ephemerals(session).collect::<Vec<_>>(), ["/e"]);
    assert_eq!(replica.tree.size().znodes, 4 + 51);
    assert!(matches!(replica.tree.find("/7"), Err(OperationError::Failed(_))));
}

#[test]
fn a_tree_ten_times_the_cache_limit_works_with_bounded_memory() {
    const ZNODES: usize = 1000;
    const CACHE_BYTES: usize = ZNODES * 350 / 10;
    let state = MemoryState::default();
    let mut replica = ReplicatedState::new(state.handle(), CACHE_BYTES);
    let mut apply = |transaction_kind| {
        let entry = Transaction::plain(0, 0, transaction_kind);
        let session = replica.sessions.keys().next().copied().unwrap_or(0);
        let entry = Transaction { session, ..entry };
        let (_, effects) = apply(&mut replica, &state, &entry);
        assert_eq!(effects.tree_effects.events.len(), usize::from(session != 0));
        assert!(replica.memory_bytes() < CACHE_BYTES + 4000, "{}", replica.memory_bytes());
    };
    apply(TransactionKind::CreateSession { timeout_ms: 9, password: [5; 16] });
    let paths: Vec<String> = (0..ZNODES).map(|nth| format!("/{:03}", nth * 7 % ZNODES)).collect();
    let acl = || vec![OPEN_ACL];
    for path in &paths {
        let data = Some(path.as_bytes());
        apply(TransactionKind::Change(ZnodeChange::Create {
            path,
            data,
            acl: acl(),
            mode: 0,
            form: CreateForm::Plain,
        }));
    }
    for path in paths.iter().step_by(3) {
        apply(TransactionKind::Change(ZnodeChange::SetData { path, data: None, version: 0 }));
    }
    for (nth, path) in paths.iter().enumerate() {
        let slot_index = replica.tree.find(path).unwrap().unwrap();
        let expected = (nth % 3 != 0).then_some(path.as_bytes());
        assert_eq!(replica.tree.node(slot_index).data.as_deref(), expected, "{path}");
        replica.tree.trim(None);
        assert!(replica.memory_bytes() < CACHE_BYTES + 4000);
    }
    let root = replica.tree.find("/").unwrap().unwrap();
    assert_eq!(replica.tree.children(root).unwrap().len(), ZNODES + 1);
    replica.tree.trim(Some(root));
    assert!(replica.memory_bytes() < CACHE_BYTES + 4000, "such a long list of names does not stay in memory");
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_deep_tree_neither_overflows_the_stack_nor_loses_a_node() {
    let mut nodes = vec![String::new()];
    for depth in 0..3000 {
        nodes.push(format!("{}/d", nodes[depth]));
    }
    let modes = nodes[1..].iter().enumerate().map(|(at, path)| (&**path, i32::from(at == 2999)));
    let (_, state, session) = replica_with(&modes.collect::<Vec<_>>());
    let mut restored_replica = restored(&state);
    assert_eq!(full_dump(&mut restored_replica), state);
    let close = Transaction::plain(0, session, TransactionKind::CloseSession);
    let (_, effects) = apply(&mut restored_replica, &state.clone(), &close);
    assert_eq!(effects.tree_effects.events.len(), 1);
    assert_eq!(effects.tree_effects.events[0].path, nodes[3000]);
}

proptest! {
    #[test]
    fn arbitrary_states_are_corrupt_or_work(
        records in prop::collection::btree_map(
            prop::collection::vec(prop::sample::select(b"emnrs\0/ab\xff".to_vec()), 0..6),
            prop::collection::vec(any::<u8>(), 0..90),
            0..6,
        ),
        flips in prop::collection::vec((any::<prop::sample::Index>(), any::<prop::sample::Index>(), any::<u8>()), 0..4),
        keep: bool,
    ) {
        let (_, state, session) = replica_with(&[("/a", 0), ("/a/b", 1), ("/c", 0)]);
        let mut given: Vec<_> =
            state.records().into_iter().map(|(key, value)| (key.to_vec(), value.to_vec())).collect();
        for (which, at, byte) in flips {
            let which = which.index(given.len());
            let (key, value) = given[which].clone();
            let mut bytes = [key.clone(), value].concat();
            let at = at.index(bytes.len());
            bytes[at] = byte;
            let value = bytes.split_off(key.len());
            given[which] = (bytes, value);
        }
        if !keep {
            given.clear();
        }
        given.extend(records);
        let records = given.into_iter().map(|(key, value)| (Bytes::from(key), Bytes::from(value)));
        let state = MemoryState::of(records.collect());
        match ReplicatedState::restore(state.handle(), LARGE_CACHE) {
            Err(cause) => prop_assert_eq!(cause.kind, ErrorKind::Corrupt),
            Ok(mut replica) => {
                for transaction_kind in [
                    TransactionKind::Change(ZnodeChange::SetData { path: "/a", data: None, version: -1 }),
                    TransactionKind::Change(ZnodeChange::Delete { path: "/a/b", version: -1 }),
                    TransactionKind::Change(ZnodeChange::Create { path: "/c/d", data: None, acl: vec![OPEN_ACL], mode: 3, form: CreateForm::WithStat }),
                    TransactionKind::CloseSession,
                ] {
                    let entry =
                        Transaction::plain(0, session, transaction_kind);
                    let mut changes = StateChanges::new();
                    if let Err(cause) = replica.apply(&entry, &mut Effects::default()) {
                        prop_assert_eq!(cause.kind, ErrorKind::Corrupt);
                        return Ok(());
                    }
                    replica.finish_batch(&mut changes);
                    state.write(&mut changes);
                }
            }
        }
    }
}
