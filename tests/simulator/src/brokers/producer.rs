//! Runs random transactions of version 2, each with records in some partitions, and perhaps with an offset.

use std::time::Duration;

use futures_util::future::join_all;
use runtime::time;

use super::{
    checker::{Outcome, TransactionNumber},
    client::Client,
    messages::{Message, Producer, TIMEOUT_MS},
};
use crate::{coverage::CoveragePoint, topics::PARTITIONS};

/// Time after which a producer stops repeating its batches, and aborts.
const DELIVERY_LIMIT: Duration = Duration::from_secs(3);

/// A producer with its present epoch.
struct Session {
    producer: Producer,
    /// The next sequence number for each partition.
    sequences: [i32; PARTITIONS],
}

/// Runs transactions until the run stops. The last one commits records to all partitions.
pub(super) async fn run(client: Client) {
    let mut session = Session { producer: init(&client).await, sequences: Default::default() };
    let mut offset = -1;
    loop {
        client.think().await;
        let is_last = client.shared.borrow().is_stopping;
        let (transaction, writes) = session.begin(&client, is_last);
        let ended = session.write_and_end(&client, transaction, writes, is_last).await;
        let producer = match ended {
            Some((producer, _)) => producer,
            None => init(&client).await,
        };
        if producer != session.producer {
            session = Session { producer, sequences: Default::default() };
        }
        // The outcome is decided now, even if the producer does not know it.
        if let Some(fetched) = client.call(Message::OffsetFetch).await {
            client.check(|checker| checker.on_offset(transaction, offset, fetched.offset));
            offset = fetched.offset;
        }
        if is_last && ended.is_some_and(|(_, is_committed)| is_committed) {
            return;
        }
    }
}

async fn init(client: &Client) -> Producer {
    loop {
        if let Some(response) = client.call(Message::InitProducerId).await {
            return response.producer;
        }
    }
}

impl Session {
    /// Chooses the writes of a transaction, and tells the checker of them.
    fn begin(&mut self, client: &Client, is_last: bool) -> (TransactionNumber, Vec<Message>) {
        let records = std::array::from_fn(|_| client.entropy.below(3) as usize + usize::from(is_last));
        let has_offset = records == [0; PARTITIONS] || client.entropy.below(2) == 0;
        let (transaction, producer) =
            (client.shared.borrow_mut().checker.begin(records, has_offset), self.producer);
        let mut writes =
            Vec::from_iter(has_offset.then_some(Message::TxnOffsetCommit { producer, transaction }));
        for (partition, next) in self.sequences.iter_mut().enumerate() {
            for _ in 0..records[partition] {
                writes.push(Message::Produce { producer, transaction, partition, sequence: *next });
                *next += 1;
            }
        }
        (transaction, writes)
    }

    /// Returns the next epoch, and whether the transaction is committed. Returns `None` if the producer must start anew.
    async fn write_and_end(
        &self,
        client: &Client,
        transaction: TransactionNumber,
        writes: Vec<Message>,
        is_last: bool,
    ) -> Option<(Producer, bool)> {
        let one_in = |number| !is_last && client.entropy.below(number) == 0;
        let limit = if one_in(10) { Duration::from_millis(client.entropy.below(20)) } else { DELIVERY_LIMIT };
        let written =
            time::timeout(limit, join_all(writes.into_iter().map(|write| client.call(write)))).await;
        if written.is_none() {
            client.reach(CoveragePoint::KafkaAbortedEarly);
        }
        if one_in(20) {
            return None;
        }
        if one_in(40) {
            time::sleep(Duration::from_millis(2 * TIMEOUT_MS)).await;
        }
        let commits = written.is_some_and(|responses| responses.iter().all(Option::is_some)) && !one_in(3);
        if commits {
            client.shared.borrow_mut().checker.set_outcome(transaction, Outcome::Unknown);
        }
        let Some(response) = client.call(Message::EndTxn { producer: self.producer, commits }).await else {
            client.reach(CoveragePoint::KafkaFenced);
            return None;
        };
        if commits {
            client.shared.borrow_mut().checker.set_outcome(transaction, Outcome::Committed);
            client.reach(CoveragePoint::KafkaCommitted);
        }
        Some((response.producer, commits))
    }
}
