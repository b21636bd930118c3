//! Implements the part of Kafka's protocol that the demo needs: one record for the first partition of the topic `demo`.

use std::{io, net::SocketAddr};

use bytes::BufMut;
use record_batch::{RecordBatchHeader, records};

use super::frames::exchange;

/// Headers of requests: the API key, its version, the correlation id 0, and an empty client id.
const METADATA_V1: &[u8] = &[0, 3, 0, 1, 0, 0, 0, 0, 0, 0];
const PRODUCE_V3: &[u8] = &[0, 0, 0, 3, 0, 0, 0, 0, 0, 0];
/// The beginning of an array with one topic.
const TOPICS: &[u8] = b"\0\0\0\x01\0\x04demo";
/// The beginning of an array with the partition 0.
const PARTITIONS: &[u8] = &[0, 0, 0, 1, 0, 0, 0, 0];
/// Precedes the leader's id in a response to Metadata, if the topic has one partition and no error.
const BEFORE_LEADER: &[u8] = b"\0\0\0\x04demo\0\0\0\0\x01\0\0\0\0\0\0";
const TIMEOUT_MS: i32 = 2000;

/// Appends a record through the node at `address`. Returns `false` if this node does not lead the partition.
pub(super) async fn produce(address: SocketAddr, node: u64, value: &str, now_ms: i64) -> io::Result<bool> {
    let mut stream = runtime::net::connect(address).await?;
    // This request also creates the topic. Only the leader gets the record, because a follower would count an error.
    let metadata = exchange(&mut stream, &[METADATA_V1, TOPICS].concat()).await?;
    if leader(&metadata).ok_or_else(|| io::Error::other("the partition has no leader"))? != node {
        return Ok(false);
    }
    let response = exchange(&mut stream, &produce_request(value, now_ms)).await?;
    // The error code follows the correlation id, the topic and the partition.
    match response.get(4 + TOPICS.len() + PARTITIONS.len()..) {
        Some([0, 0, ..]) => Ok(true),
        _ => Err(io::Error::other("the node has rejected the record")),
    }
}

/// Returns the id of the node that leads the partition, from a response to Metadata.
fn leader(metadata: &[u8]) -> Option<u64> {
    let found = metadata.windows(BEFORE_LEADER.len() + 4).find_map(|it| it.strip_prefix(BEFORE_LEADER))?;
    i32::from_be_bytes(found.try_into().ok()?).try_into().ok()
}

fn produce_request(value: &str, now_ms: i64) -> Vec<u8> {
    let header = RecordBatchHeader {
        base_timestamp: now_ms,
        max_timestamp: now_ms,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        records: 1,
        ..RecordBatchHeader::default()
    };
    let batch = header.encode(&records::encode(0, None, Some(value.as_bytes())));
    let (no_transaction, all_replicas) = (-1, -1);
    let mut request = PRODUCE_V3.to_vec();
    request.put_i16(no_transaction);
    request.put_i16(all_replicas);
    request.put_i32(TIMEOUT_MS);
    [&request[..], TOPICS, PARTITIONS, &(batch.len() as u32).to_be_bytes(), &batch].concat()
}
