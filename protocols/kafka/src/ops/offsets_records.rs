//! Makes the records of the [topic of offsets](crate::offsets_topic), in Kafka's format.

use api::FoundBatches;
use bytes::Bytes;
use core_types::Encoder;
use record_batch::{RecordBatchHeader, records};

use crate::{
    client::Client,
    errors::{ErrorCode, KafkaError},
    groups::{Generation, LogRecord, LogValue},
    service::Service,
    target::Target,
    wire::{Encode, Writer},
};

/// The versions of the keys, which also say their kind, and the version of both kinds of values.
const OFFSET_KEY: i16 = 1;
const GROUP_KEY: i16 = 2;
const VALUE_VERSION: i16 = 3;

/// Returns the offset after the last record. It includes all acknowledged changes.
pub(super) async fn confirmed_end(service: &Service) -> Result<i64, KafkaError> {
    service.coordinator.confirm_leadership().await.map_err(|_| ErrorCode::NotLeaderOrFollower)?;
    Ok(service.coordinator.offsets_log_end())
}

/// Returns the offset and the time of the first visible record from `timestamp` on.
pub(super) async fn find_time(client: &Client, timestamp: i64) -> Option<(i64, i64)> {
    let (coordinator, mut from) = (&client.service.coordinator, 0);
    while from < coordinator.offsets_log_end() {
        let (found, next) = coordinator.read_offsets_log(from);
        for record in found {
            client.pause().await;
            if let Some(time) = time_of(&record).filter(|time| *time >= timestamp)
                && encode(client, &record).is_some()
            {
                return Some((record.position, time));
            }
        }
        from = next;
    }
    None
}

/// Returns one batch from `offset` on. It covers the hidden records too, so that the client gets past them.
/// A negative offset reads only the bounds.
pub(super) async fn read(client: &Client, offset: i64, max_bytes: usize) -> Result<FoundBatches, KafkaError> {
    let coordinator = &client.service.coordinator;
    coordinator.check_leading().map_err(|_| ErrorCode::NotLeaderOrFollower)?;
    if offset > coordinator.offsets_log_end() {
        confirmed_end(&client.service).await?;
    }
    let (found, mut next) = coordinator.read_offsets_log(if offset < 0 { i64::MAX } else { offset });
    let base_offset = found.first().map_or(next - 1, |first| first.position);
    next = next.min(base_offset + i64::from(i32::MAX));
    let base_timestamp =
        found.iter().find_map(time_of).unwrap_or_else(|| client.service.clock.wall_millis() as i64);
    let mut header =
        RecordBatchHeader { base_offset, base_timestamp, leader_epoch: -1, ..Default::default() };
    (header.producer_id, header.producer_epoch, header.base_sequence, header.max_timestamp) =
        (-1, -1, -1, base_timestamp);
    let mut body = Encoder::new();
    for record in found {
        client.pause().await;
        let Some(content) = encode(client, &record) else { continue };
        if record.position >= next
            || (header.records > 0 && RecordBatchHeader::BYTES + body.len() + content.len() + 32 > max_bytes)
        {
            next = next.min(record.position);
            break;
        }
        let timestamp = time_of(&record).unwrap_or(header.max_timestamp);
        records::put(&mut body, record.position - base_offset, timestamp - base_timestamp, &content);
        (header.records, header.max_timestamp) = (header.records + 1, header.max_timestamp.max(timestamp));
    }
    header.last_offset_delta = (next - 1 - base_offset) as i32;
    let end = coordinator.offsets_log_end();
    let pieces = (0..next)
        .contains(&offset)
        .then(|| Bytes::from(header.encode(&body.into_vec())))
        .into_iter()
        .collect();
    Ok(FoundBatches { offsets: 0..end, stable_end: end, aborted: Vec::new(), pieces, has_more: next < end })
}

/// Returns the time of a record, unless it is a deletion.
fn time_of(record: &LogRecord) -> Option<i64> {
    match &record.value {
        LogValue::Offset(_, offset) => offset.as_ref().map(|offset| offset.committed_ms as i64),
        LogValue::Generation(generation) => {
            generation.as_ref().map(|generation| generation.completed_ms as i64)
        }
    }
}

fn fields(values: &[&dyn Encode]) -> Vec<u8> {
    let mut out = Vec::new();
    values.iter().for_each(|value| value.encode(&mut Writer::new(&mut out, 0, false)));
    out
}

/// Returns the key and the value as a record has them. Returns `None` if the client does not get the record.
fn encode(client: &Client, LogRecord { group, value, .. }: &LogRecord) -> Option<Vec<u8>> {
    let group = Some(group.to_string()).filter(|group| client.may_see(Target::Group(group)))?;
    let (key, value) = match value {
        LogValue::Offset((topic_id, partition), offset) => {
            let topic = client
                .service
                .topic_with_id(*topic_id)
                .filter(|topic| client.may_see(Target::Topic(&topic.name)))?;
            let value = offset.as_ref().map(|own| {
                fields(&[
                    &VALUE_VERSION,
                    &own.offset,
                    &own.leader_epoch,
                    &own.metadata,
                    &(own.committed_ms as i64),
                ])
            });
            (fields(&[&OFFSET_KEY, &group, &topic.name, partition]), value)
        }
        // Kafka has other kinds of records for the consumer protocol.
        LogValue::Generation(Some(generation)) if generation.consumers.is_some() => return None,
        LogValue::Generation(generation) => {
            (fields(&[&GROUP_KEY, &group]), generation.as_ref().map(encode_generation))
        }
    };
    let mut content = Encoder::new();
    records::put_content(&mut content, Some(&key), value.as_deref(), &[]);
    Some(content.into_vec())
}

fn encode_generation(generation: &Generation) -> Vec<u8> {
    let Generation { number, protocol_type, protocol, leader, members, completed_ms, .. } = generation;
    let [chosen, leader] = [protocol, leader].map(|name| (!members.is_empty()).then(|| name.clone()));
    let mut value = fields(&[
        &VALUE_VERSION,
        protocol_type,
        number,
        &chosen,
        &leader,
        &(*completed_ms as i64),
        &(members.len() as i32),
    ]);
    for (id, member) in members {
        let [rebalance_ms, session_ms] =
            [member.rebalance_timeout_ms, member.session_timeout_ms].map(|ms| ms as i32);
        let subscription = member.metadata(protocol).cloned().unwrap_or_default();
        value.extend(fields(&[
            id,
            &member.instance_id,
            &member.client_id,
            &member.host,
            &rebalance_ms,
            &session_ms,
        ]));
        value.extend(fields(&[&subscription, &member.assignment]));
    }
    value
}
