//! Stands in for etcd as the group that decides transactions. It never fails, but its requests and answers get lost.

use std::{collections::BTreeMap, mem, time::Duration};

use api::DecidingGroup;
use async_trait::async_trait;
use bytes::Bytes;
use core_types::Error;
use runtime::{Entropy, sync::Mutex, time};

use super::checker::TransactionNumber;

/// Maximum time of a request, and of its answer, in microseconds.
const MAX_DELAY_US: u64 = 20_000;

/// The group that all nodes of a run share.
pub(super) struct SimulatedGroup {
    entropy: Entropy,
    /// The outcome of each timestamp that may still be pending.
    outcomes: Mutex<BTreeMap<u64, bool>>,
    agreed: Mutex<Vec<TransactionNumber>>,
}

impl SimulatedGroup {
    pub(super) fn new(seed: u64) -> SimulatedGroup {
        SimulatedGroup {
            entropy: Entropy::seeded(seed),
            outcomes: Mutex::default(),
            agreed: Mutex::default(),
        }
    }

    /// Returns the request of a transaction. Unless its conditions `hold`, the group refuses it.
    pub(super) fn request(number: TransactionNumber, hold: bool) -> Bytes {
        if hold { Bytes::copy_from_slice(&number.to_le_bytes()) } else { Bytes::new() }
    }

    /// Returns the transactions to which the group has agreed since the last call.
    pub(super) fn take_agreed(&self) -> Vec<TransactionNumber> {
        mem::take(&mut self.agreed.lock())
    }

    async fn travel(&self) -> Result<(), Error> {
        time::sleep(Duration::from_micros(self.entropy.below(MAX_DELAY_US))).await;
        if self.entropy.below(10) == 0 { Err(Error::busy("the message was lost")) } else { Ok(()) }
    }

    fn execute(&self, timestamp: u64, oldest_pending: u64, request: &[u8]) -> bool {
        let mut outcomes = self.outcomes.lock();
        if outcomes.last_key_value().is_some_and(|(last, _)| timestamp <= *last) {
            return outcomes.get(&timestamp) == Some(&true);
        }
        let agreed = request.try_into().ok().map(TransactionNumber::from_le_bytes);
        self.agreed.lock().extend(agreed);
        outcomes.retain(|known, _| *known >= oldest_pending);
        outcomes.insert(timestamp, agreed.is_some());
        agreed.is_some()
    }
}

#[async_trait]
impl DecidingGroup for SimulatedGroup {
    async fn decide(&self, timestamp: u64, oldest_pending: u64, request: Bytes) -> Result<bool, Error> {
        self.travel().await?;
        let has_committed = self.execute(timestamp, oldest_pending, &request);
        self.travel().await.map(|()| has_committed)
    }
}
