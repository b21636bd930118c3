//! Tests the restoration of snapshots, from this server and from etcd.
#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, io::Cursor, sync::Arc};

use core_types::ErrorKind;
use http::HeaderMap;
use proptest::{prelude::*, sample::select};
use protocol_common::grpc::{Call, MethodKind, Requests, Responses};

use super::*;
use crate::{
    Settings,
    bbolt::{
        BucketSize, DatabaseWriter,
        checker::{Entries, read_database},
    },
    errors::{COMPACTED, RESTORING},
    http_endpoints,
    key_store::StoreSnapshot,
    messages::{
        AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, KeyValue, LeaseGrantRequest,
        LeaseRevokeRequest, PutRequest, RangeRequest, alarm_request::AlarmAction,
    },
    operations::{OPERATIONS, maintenance::snapshot::schema::revision_key},
    service::EtcdService,
    testing::{block_on, caller, save_snapshot, test_service, test_service_with},
};

/// Size of the hash at the end of a snapshot, in bytes.
const HASH_BYTES: usize = 32;

fn put(key: &'static str, lease: i64) -> Command {
    Command::Put(PutRequest { key: key.into(), value: "v".into(), lease, ..PutRequest::default() })
}

fn delete(key: &'static str) -> Command {
    Command::DeleteRange(DeleteRangeRequest { key: key.into(), ..DeleteRangeRequest::default() })
}

fn grant(id: i64) -> Command {
    Command::LeaseGrant(LeaseGrantRequest { id, ttl: 60 })
}

async fn execute_all(service: &EtcdService, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        // Some random commands are invalid.
        let _ = service.propose(&caller(), command).await;
    }
}

/// Returns a snapshot of a store after these commands.
async fn snapshot_after(commands: impl IntoIterator<Item = Command>) -> Vec<u8> {
    let (service, _test) = test_service();
    execute_all(&service, commands).await;
    save_snapshot(&service).await
}

fn parts(file: &[u8]) -> Vec<Vec<u8>> {
    let (mut file, mut parts) = (SnapshotFile::check(Cursor::new(file)).unwrap(), Vec::new());
    let add = |part| {
        parts.push(part);
        Ok::<(), Error>(())
    };
    file.send_parts(0, add).unwrap();
    parts
}

async fn send_step(service: &EtcdService, restoration: u64, number: u64, part: &[u8]) -> Result<u64, Error> {
    let step = RestoreStep { restoration, number, part: Bytes::copy_from_slice(part) };
    restore(&service.store, &Principal::Anonymous, crate::GROUP, step).await
}

async fn send_steps(service: &EtcdService, restoration: u64, parts: &[Vec<u8>]) -> Result<(), Error> {
    for (number, part) in (0..).zip(parts) {
        while send_step(service, restoration, number, part).await? == number {}
    }
    Ok(())
}

/// Returns the keys, leases and alarms of a store.
async fn contents(service: &Arc<EtcdService>) -> BTreeMap<String, Entries> {
    let mut file = save_snapshot(service).await;
    file.truncate(file.len() - HASH_BYTES);
    let mut buckets = read_database(&file);
    buckets.remove("meta");
    buckets
}

async fn keys(service: &EtcdService) -> Vec<KeyValue> {
    let request = RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() };
    service.keys.range(&request).await.unwrap().1.kvs
}

fn command() -> impl Strategy<Value = Command> {
    let key = || select(vec!["a", "b", "c", "d"]);
    let (action, alarm) = (AlarmAction::Activate as i32, AlarmType::Nospace as i32);
    let compact = |revision| Command::Compact(CompactionRequest { revision, physical: false });
    prop_oneof![
        10 => (key(), 0..3_i64).prop_map(|(key, lease)| put(key, lease)),
        4 => key().prop_map(delete),
        3 => (1..3_i64).prop_map(grant),
        1 => (1..3_i64).prop_map(|id| Command::LeaseRevoke(LeaseRevokeRequest { id })),
        1 => (2..10_i64).prop_map(compact),
        1 => (1..3_u64).prop_map(move |member_id| Command::Alarm(AlarmRequest { action, member_id, alarm })),
    ]
}

proptest! {
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn a_restored_store_equals_the_saved_one(commands in prop::collection::vec(command(), 0..30)) {
        let (source, _source) = test_service();
        let (target, _target) = test_service();
        block_on(async {
            execute_all(&source, commands).await;
            let file = save_snapshot(&source).await;
            send_steps(&target, 1, &parts(&file)).await.unwrap();
            assert_eq!(contents(&target).await, contents(&source).await);
            assert_eq!(target.keys.stats(), source.keys.stats());
            for lease in source.keys.leases() {
                assert_eq!(target.keys.lease_keys(lease).await, source.keys.lease_keys(lease).await);
            }
            assert!(target.keys.revisions().current > source.keys.revisions().current);
        });
    }
}

#[test]
fn all_requests_are_rejected_until_the_restoration_has_ended() {
    let (service, test) = test_service();
    block_on(async {
        let parts = parts(&snapshot_after([grant(7), put("a", 7)]).await);
        send_steps(&service, 1, &parts[..1]).await.unwrap();
        // A replica that restarts continues in the same way.
        let (restarted, _test) = test_service_with(Settings::default(), false, test.state.clone());
        for service in [&service, &restarted] {
            let all = RangeRequest { key: "a".into(), ..RangeRequest::default() };
            assert_eq!(service.keys.range(&all).await, Err(RESTORING));
            assert_eq!(service.propose(&caller(), put("b", 0)).await, Err(RESTORING));
            for operation in OPERATIONS.iter().filter(|operation| operation.uses_keys()) {
                let call = Call { metadata: HeaderMap::new(), timeout: None, client: caller().client };
                let result = match operation.method_kind() {
                    MethodKind::Unary => service.unary(operation, call, Bytes::new()).await.map(drop),
                    MethodKind::Streaming => {
                        let (responses, _received) = Responses::channel(1);
                        service.streaming(operation, call, Requests::of(Vec::new()), responses).await
                    }
                };
                assert_eq!(result, Err(RESTORING.into()), "{}", operation.path);
            }
            assert_eq!(StoreSnapshot::take(&service.keys).await.next_page().await, Err(RESTORING));
            // Clients should use another node, but the process must not be restarted.
            for (path, status) in [("/livez", 200), ("/readyz", 503)] {
                let (request, ()) = http::Request::get(path).body(()).unwrap().into_parts();
                let answer = http_endpoints::answer(service, &String::new, caller().client, request).await;
                assert_eq!(answer.status().as_u16(), status, "{path}");
            }
        }
        send_steps(&restarted, 1, &parts).await.unwrap();
        assert_eq!(restarted.keys.leases(), [7]);
        assert_eq!(restarted.keys.lease_keys(7).await.unwrap(), ["a"]);
        execute_all(&restarted, [put("b", 0)]).await;
        assert_eq!(keys(&restarted).await.len(), 2);
    });
}

#[test]
fn a_restoration_that_was_interrupted_leaves_nothing() {
    let (service, _test) = test_service();
    block_on(async {
        let first = parts(&snapshot_after([grant(7), put("a", 7), put("b", 0)]).await);
        let second = parts(&snapshot_after([put("c", 0), delete("c"), put("b", 0)]).await);
        // A step with all keys follows the first one, but the last step is missing.
        let mut unfinished = SnapshotPart::decode(&first[1][..]).unwrap();
        unfinished.is_last = false;
        unfinished.versions[0].value = vec![0; 1 << 20].into();
        send_steps(&service, 1, &[first[0].clone(), unfinished.encode_to_vec()]).await.unwrap();

        // One entry of the log does not delete everything.
        assert_eq!(send_step(&service, 2, 0, &second[0]).await, Ok(0));
        assert_eq!(send_step(&service, 2, 0, &second[0]).await, Ok(1));
        send_steps(&service, 2, &second).await.unwrap();
        let found = keys(&service).await;
        assert_eq!(found.iter().map(|version| &version.key[..]).collect::<Vec<_>>(), [b"b"]);
        assert!(service.keys.leases().is_empty());
        let stale = send_step(&service, 1, 1, &first[1]).await;
        assert_eq!(stale.unwrap_err().kind, ErrorKind::Invalid, "another restoration has ended");
        assert_eq!(send_step(&service, 2, 1, &second[1]).await, Ok(2), "the step is repeated");
        assert_eq!(keys(&service).await, found);

        // Without the file, the store can be made available again.
        let (service, _test) = test_service();
        send_steps(&service, 1, &first[..1]).await.unwrap();
        send_steps(&service, 3, &empty_snapshot()).await.unwrap();
        assert!(keys(&service).await.is_empty());
    });
}

#[test]
fn a_store_that_is_in_use_is_not_replaced() {
    let (service, _test) = test_service();
    block_on(async {
        let parts = parts(&snapshot_after([put("a", 0)]).await);
        execute_all(&service, [put("b", 0)]).await;
        let error = send_steps(&service, 1, &parts).await.unwrap_err();
        assert!(error.kind == ErrorKind::Invalid && error.message.contains("has keys"), "{error}");
        execute_all(&service, [delete("b"), grant(1)]).await;
        assert!(send_steps(&service, 1, &parts).await.is_err());
        execute_all(&service, [Command::LeaseRevoke(LeaseRevokeRequest { id: 1 })]).await;
        // The deleted key is still in the history, which the snapshot replaces.
        send_steps(&service, 1, &parts).await.unwrap();
        assert_eq!(keys(&service).await.len(), 1);
        assert_eq!(service.keys.events(4, 1000).await, Err(COMPACTED));
    });
}

/// Returns a database with one bucket.
fn database(name: &'static str, entries: Entries) -> Vec<u8> {
    let bytes = entries.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum();
    let mut writer = DatabaseWriter::new(&[BucketSize { name, entries: entries.len() as u64, bytes }]);
    entries.iter().for_each(|(key, value)| writer.put(key, value));
    writer.end_bucket(name);
    let mut file = writer.take();
    writer.finish().unwrap().for_each(|mut part| file.append(&mut part));
    file
}

/// Returns a file with these changes, as etcd writes them, each with its revision. An empty value is a deletion.
fn file_of_etcd(changes: &[(i64, &'static str, &'static str)]) -> Vec<u8> {
    let entry = |(revision, key, value): &(i64, &'static str, &'static str)| {
        let (mut name, mut version) = (revision_key(*revision, 0), KeyValue::default());
        version.key = (*key).into();
        if value.is_empty() {
            name.push(b't');
        } else {
            (version.create_revision, version.mod_revision, version.version) = (*revision, *revision, 1);
            version.value = (*value).into();
        }
        (name, version.encode_to_vec())
    };
    database("key", changes.iter().map(entry).collect())
}

#[test]
fn only_the_newest_versions_of_a_file_with_history_remain() {
    let (service, _test) = test_service();
    block_on(async {
        // `etcdutl snapshot restore --bump-revision` has added the last entry.
        let changes = [(2, "a", "1"), (3, "b", "1"), (4, "a", "2"), (5, "b", ""), (9, "c", ""), (70, "", "")];
        let file = file_of_etcd(&changes);
        assert_eq!(SnapshotFile::check(Cursor::new(&file)).unwrap().revision(), 70);
        send_steps(&service, 1, &parts(&file)).await.unwrap();
        let found = keys(&service).await;
        assert_eq!((found.len(), found[0].mod_revision, &found[0].value[..]), (1, 4, &b"2"[..]));
        assert_eq!(service.keys.revisions().current, 71);
    });
}

#[test]
fn a_damaged_file_is_rejected() {
    let mut file = block_on(snapshot_after([put("a", 0)]));
    let check = |file: &[u8]| SnapshotFile::check(Cursor::new(file)).err().map(|error| error.kind);
    assert_eq!(check(&file), None);
    assert_eq!(check(&file[..file.len() - HASH_BYTES]), None, "databases of a server have no hash");
    assert_eq!(check(&file[..file.len() / 2]), Some(ErrorKind::Corrupt));
    assert_eq!(check(b"no database"), Some(ErrorKind::Corrupt));
    file[5000] ^= 1;
    assert_eq!(check(&file), Some(ErrorKind::Corrupt));
    // Without a hash, only the contents show the damage.
    let file = file_of_etcd(&[(3, "a", "1"), (2, "a", "2")]);
    assert_eq!(check(&file), Some(ErrorKind::Corrupt));
    let lease = |value: &[u8]| database("lease", vec![(7_i64.to_be_bytes().to_vec(), value.to_vec())]);
    assert_eq!(check(&lease(b"\x08\x07\x10\x3c")), None);
    assert_eq!(check(&lease(b"\x08")), Some(ErrorKind::Corrupt));
    let users = (0..100_000_u32).map(|number| (number.to_be_bytes().to_vec(), Vec::new()));
    assert_eq!(check(&database("authUsers", users.collect())), Some(ErrorKind::Corrupt));
}
