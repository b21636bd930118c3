//! Tests the files with a reader that checks them as bbolt does.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use protocol_common::{ConnectionLimits, grpc::ResponseStream};

use super::*;
use crate::{
    Settings,
    bbolt::checker::{Entries, read_database},
    entry::Command,
    messages::{CompactionRequest, DeleteRangeRequest, KeyValue, LeaseGrantRequest, PutRequest},
    testing::{block_on, caller, test_service, test_service_with},
};

/// A client that receives a snapshot.
struct Client {
    responses: ResponseStream<EtcdError>,
    file: Vec<u8>,
    /// Size of the file according to the last response, in bytes.
    file_bytes: u64,
}

impl Client {
    fn start(service: &Arc<EtcdService>) -> Client {
        let start = |responses| snapshot(service.clone(), caller(), Requests::of(Vec::new()), responses);
        Client { responses: ResponseStream::new(start), file: Vec::new(), file_bytes: 0 }
    }

    /// Receives the next part of the file. Returns `false` at the end.
    async fn receive(&mut self) -> Result<bool, EtcdError> {
        let Some(response) = self.responses.next().await else { return Ok(false) };
        let response = SnapshotResponse::decode(response?).unwrap();
        assert_eq!(response.version, schema::STORAGE_VERSION);
        self.file.extend_from_slice(&response.blob);
        self.file_bytes = self.file.len() as u64 + response.remaining_bytes;
        Ok(true)
    }

    /// Receives the rest of the file. Returns the buckets that are not empty.
    async fn finish(mut self) -> Result<BTreeMap<String, Entries>, EtcdError> {
        let file_bytes = self.file_bytes;
        while self.receive().await? {}
        let hash = self.file.split_off(file_bytes as usize);
        assert_eq!(hash, Sha256::digest(&self.file)[..]);
        let mut buckets = read_database(&self.file);
        assert_eq!(buckets.len(), 10);
        buckets.retain(|_, entries| !entries.is_empty());
        Ok(buckets)
    }
}

async fn execute(service: &EtcdService, command: Command) {
    service.propose(&caller(), command).await.unwrap();
}

async fn put(service: &EtcdService, key: &'static str, lease: i64) {
    let request = PutRequest { key: key.into(), value: "v".into(), lease, ..PutRequest::default() };
    execute(service, Command::Put(request)).await;
}

#[test]
fn a_snapshot_is_an_etcd_database_with_the_keys_at_one_revision() {
    let (service, _test) = test_service();
    block_on(async {
        execute(&service, Command::LeaseGrant(LeaseGrantRequest { id: 7, ttl: 60 })).await;
        for (key, lease) in [("b", 0), ("a", 7), ("b", 0), ("c", 0)] {
            put(&service, key, lease).await;
        }
        let delete = DeleteRangeRequest { key: "c".into(), ..DeleteRangeRequest::default() };
        execute(&service, Command::DeleteRange(delete)).await;
        let mut client = Client::start(&service);
        assert!(client.receive().await.unwrap());
        // Later changes are not part of the snapshot.
        put(&service, "a", 0).await;
        put(&service, "d", 0).await;

        let buckets = client.finish().await.unwrap();
        assert_eq!(buckets.keys().collect::<Vec<_>>(), ["key", "lease", "meta"]);
        let keys = buckets["key"].iter().map(|(name, record)| {
            let KeyValue { key, create_revision, mod_revision, version, lease, .. } =
                KeyValue::decode(&record[..]).unwrap();
            assert_eq!(*name, schema::revision_key(mod_revision, 0));
            (key, create_revision, mod_revision, version, lease)
        });
        let expected = [(Bytes::from("a"), 3, 3, 1, 7), (Bytes::from("b"), 2, 4, 2, 0)];
        assert_eq!(keys.collect::<Vec<_>>(), expected);
        assert_eq!(buckets["lease"], [(7_i64.to_be_bytes().to_vec(), b"\x08\x07\x10\x3c".to_vec())]);
        let revision = b"\0\0\0\0\0\0\0\x06_\0\0\0\0\0\0\0\0".to_vec();
        assert_eq!(buckets["meta"][0], (b"finishedCompactRev".to_vec(), revision));
    });
}

#[test]
fn a_snapshot_contains_versions_that_a_compaction_has_removed() {
    let (service, _test) = test_service();
    block_on(async {
        put(&service, "a", 0).await;
        let mut client = Client::start(&service);
        assert!(client.receive().await.unwrap());
        put(&service, "a", 0).await;
        execute(&service, Command::Compact(CompactionRequest { revision: 3, physical: false })).await;
        while let Some(obsolete) = service.keys.obsolete_keys(1000).await.unwrap() {
            execute(&service, Command::RemoveObsolete(obsolete)).await;
        }
        let buckets = client.finish().await.unwrap();
        let records = buckets["key"].iter().map(|(_, record)| KeyValue::decode(&record[..]).unwrap());
        assert_eq!(records.map(|version| version.mod_revision).collect::<Vec<_>>(), [2]);
    });
}

#[test]
fn the_disk_space_of_a_snapshot_is_freed_when_the_client_disconnects() {
    let (service, test) = test_service();
    block_on(async {
        let mut client = Client::start(&service);
        assert!(client.receive().await.unwrap());
        assert_eq!(test.state.snapshots(), 1);
        drop(client);
        let freed = async {
            while test.state.snapshots() > 0 {
                runtime::time::sleep(Duration::from_millis(1)).await;
            }
        };
        assert!(runtime::time::timeout(Duration::from_secs(10), freed).await.is_some());
    });
}

#[test]
fn a_client_that_receives_a_snapshot_too_slowly_gets_an_error() {
    assert_eq!([0, 1 << 30].map(max_duration), [600, 4696].map(Duration::from_secs));
    let (service, _test) = test_service();
    block_on(async {
        let mut responses: ResponseStream<EtcdError> = ResponseStream::new(|responses| {
            Box::pin(async move { send_database(&service, responses, |_| Duration::from_millis(50)).await })
        });
        let error = loop {
            match responses.next().await {
                Some(Ok(_)) => runtime::time::sleep(Duration::from_millis(20)).await,
                Some(Err(error)) => break error,
                None => panic!("the client got the whole snapshot"),
            }
        };
        assert_eq!(error, EtcdError::new(Code::DeadlineExceeded, TOO_SLOW));
    });
}

#[test]
fn a_client_that_stops_reading_does_not_hold_up_the_next_one() {
    let connections = ConnectionLimits { write_timeout_ms: 500, ..ConnectionLimits::default() };
    let settings = Settings { connections, ..Settings::default() };
    let (service, _test) = test_service_with(settings, false, Arc::default());
    block_on(async {
        let (mut slow, mut next) = (Client::start(&service), Client::start(&service));
        assert!(slow.receive().await.unwrap());
        assert!(next.receive().await.unwrap());
        next.finish().await.unwrap();
        assert_eq!(slow.finish().await, Err(errors::TIMEOUT));
    });
}
