//! Sends the store as a file that the tools of etcd can check, and restore to a new cluster of etcd.

pub(crate) mod schema;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use prost::Message;
use protocol_common::{
    BoxFuture,
    grpc::{Code, Disconnected, Requests, Responses},
};
use sha2::{Digest, Sha256};

use crate::{
    bbolt::{BucketSize, DatabaseWriter},
    errors::{self, EtcdError},
    key_store::StoreSnapshot,
    messages::{SnapshotRequest, SnapshotResponse},
    operations::only_request,
    service::{Caller, EtcdService},
};

/// Maximum size of the part of the file in one response, in bytes. Some clients accept no message above 4 MiB.
const BLOB_BYTES: usize = 64 << 10;
/// Time within which every client can receive a small file, in seconds.
const BASE_DURATION_S: u64 = 600;
/// Speed at which clients must receive larger files.
const MIN_BYTES_PER_SECOND: u64 = 256 << 10;
/// Text of the error if a client receives a file too slowly.
const TOO_SLOW: &str = "the snapshot takes too long, because less than 256 KiB per second arrive";

/// Sends the current keys, leases and alarms of this node as a database of etcd. As in etcd, the node needs no leader.
pub(crate) fn snapshot(
    service: Arc<EtcdService>,
    caller: Caller,
    requests: Requests,
    responses: Responses,
) -> BoxFuture<Result<(), EtcdError>> {
    Box::pin(async move {
        let SnapshotRequest {} = only_request(requests).await?;
        service.check_admin(&caller)?;
        // This future does not run while the client accepts no responses. The task does, so that its time limit works.
        // Otherwise, a client that has stalled would hold up all that wait for the next snapshot.
        let sending = runtime::task::spawn_for_client(async move {
            let client = responses.clone();
            runtime::select! {
                result = send_database(&service, responses, max_duration) => result,
                () = client.closed() => Err(Disconnected.into()),
            }
        });
        sending.await.unwrap_or(Err(errors::STOPPED))
    })
}

/// Returns how long it may take to send a file of this size. There must be a limit, because the node cannot free the
/// disk space of replaced and deleted data in the meantime.
fn max_duration(file_bytes: u64) -> Duration {
    Duration::from_secs(BASE_DURATION_S + file_bytes / MIN_BYTES_PER_SECOND)
}

/// Sends the file. Fails after the time that `max_duration` returns for the size of the file.
async fn send_database(
    service: &EtcdService,
    responses: Responses,
    max_duration: fn(u64) -> Duration,
) -> Result<(), EtcdError> {
    let snapshot = StoreSnapshot::take(&service.keys).await;
    let buckets = schema::buckets(&snapshot);
    let writer = DatabaseWriter::new(&buckets);
    let time_limit = Duration::from_millis(service.settings.connections.write_timeout_ms);
    let (hash, remaining_bytes) = (Sha256::new(), writer.file_bytes());
    let sender = FileSender { responses, time_limit, hash, remaining_bytes };
    let sending = send_buckets(&buckets, snapshot, writer, sender);
    let sent = runtime::time::timeout(max_duration(remaining_bytes), sending).await;
    sent.unwrap_or(Err(EtcdError::new(Code::DeadlineExceeded, TOO_SLOW)))
}

/// Sends all buckets, the end of the file, and its hash.
async fn send_buckets(
    buckets: &[BucketSize],
    mut snapshot: StoreSnapshot<'_>,
    mut writer: DatabaseWriter,
    mut sender: FileSender,
) -> Result<(), EtcdError> {
    for bucket in buckets {
        if bucket.name == schema::KEY {
            let (mut revision, mut number) = (0, 0);
            while let Some(page) = snapshot.next_page().await? {
                for version in page {
                    number = if version.mod_revision == revision { number + 1 } else { 0 };
                    revision = version.mod_revision;
                    writer.put(&schema::revision_key(revision, number), &version.encode_to_vec());
                }
                sender.send(writer.take()).await?;
            }
        } else {
            schema::entries(bucket.name, &snapshot).for_each(|(key, value)| writer.put(&key, &value));
        }
        writer.end_bucket(bucket.name);
        sender.send(writer.take()).await?;
    }
    for part in writer.finish()? {
        sender.send(part).await?;
    }
    sender.finish().await
}

/// Sends a file in parts, and then its hash.
struct FileSender {
    responses: Responses,
    /// Time after which the client must have accepted a response.
    time_limit: Duration,
    hash: Sha256,
    /// Size of the rest of the file, in bytes.
    remaining_bytes: u64,
}

impl FileSender {
    async fn send(&mut self, part: Vec<u8>) -> Result<(), EtcdError> {
        let mut part = Bytes::from(part);
        while !part.is_empty() {
            let blob = part.split_to(part.len().min(BLOB_BYTES));
            self.hash.update(&blob);
            // If the file is larger than announced, the writer reports it at the end.
            self.remaining_bytes = self.remaining_bytes.saturating_sub(blob.len() as u64);
            self.respond(blob).await?;
        }
        Ok(())
    }

    /// Sends the hash. Clients recognize it because the size of the file without the hash is a multiple of 512 bytes.
    async fn finish(self) -> Result<(), EtcdError> {
        let hash = Bytes::copy_from_slice(&self.hash.clone().finalize());
        self.respond(hash).await
    }

    async fn respond(&self, blob: Bytes) -> Result<(), EtcdError> {
        let (remaining_bytes, version) = (self.remaining_bytes, schema::STORAGE_VERSION.to_owned());
        let response = SnapshotResponse { header: None, remaining_bytes, blob, version };
        let sent = self.responses.send(response.encode_to_vec().into());
        Ok(runtime::time::timeout(self.time_limit, sent).await.ok_or(errors::TIMEOUT)??)
    }
}
