//! Reads a partition with `read_committed`, and skips aborted batches by the rule of Kafka's consumers.

use std::{collections::BTreeSet, time::Duration};

use bytes::Buf;
use record_batch::{RecordBatchHeader, records};

use super::{
    checker::Record,
    client::Client,
    messages::{Message, Response},
};
use crate::coverage::CoveragePoint;

const FETCH_INTERVAL: Duration = Duration::from_millis(50);
/// Key of the marker of an aborted transaction.
const ABORT: u32 = 0;

/// Reads new records, and sometimes old ones again. Never returns.
pub(super) async fn run(client: Client, partition: usize) {
    loop {
        runtime::time::sleep(FETCH_INTERVAL).await;
        let position = client.shared.borrow().checker.position(partition) as u64;
        let offset = if client.entropy.below(4) == 0 { client.entropy.below(position + 1) } else { position };
        if let Some(response) = client.call(Message::Fetch { partition, offset: offset as i64 }).await {
            read(&client, partition, response);
        }
    }
}

fn read(client: &Client, partition: usize, Response { offset, mut aborted, batches, .. }: Response) {
    client.shared.borrow_mut().checker.on_high_watermark(partition, offset as usize);
    let mut skipped_producers = BTreeSet::new();
    for (header, batch) in RecordBatchHeader::split(batches) {
        let begun = aborted.extract_if(.., |(_, first_offset)| *first_offset <= header.base_offset);
        skipped_producers.extend(begun.map(|(producer, _)| producer));
        let mut key = 0;
        records::visit(&header, &batch[RecordBatchHeader::BYTES..], |record| {
            key = record.key.unwrap_or_default().get_u32()
        })
        .expect("a fetched batch has valid records");
        let record = if header.attributes & RecordBatchHeader::CONTROL != 0 {
            if key == ABORT {
                skipped_producers.remove(&header.producer_id);
            }
            None
        } else if skipped_producers.contains(&header.producer_id) {
            client.reach(CoveragePoint::KafkaBatchSkipped);
            None
        } else {
            Some(Record { transaction: key as usize, sequence: header.base_sequence })
        };
        client.check(|checker| checker.on_batch(partition, header.base_offset as usize, record));
    }
}
