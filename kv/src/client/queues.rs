//! Reads and removes the values that transactions have [added to queues](crate::KvTransaction::enqueue).

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc};

use api::{Proposal, ReadTier};
use bytes::Bytes;
use core_types::ErrorKind;
use replicated_state::read_blocking;

use crate::{
    error::KvError,
    formats::{
        entry::Entry,
        records::{QueueBounds, QueuePosition, RangeId},
    },
    group_link::GroupLink,
    machine::queue_changes::{queued_bytes, scan_queue},
};

/// Maximum number of queues that one entry names.
const QUEUES_PER_ENTRY: usize = 256;

/// Gives the leader the committed values of all queues. Only one task of a node may use it.
#[derive(Clone)]
pub struct Queues {
    pub(crate) link: Arc<GroupLink>,
}

impl Queues {
    /// Returns the queues that are not empty, by their names. Returns none unless this node leads.
    ///
    /// No later commit adds a value up to `last`. While a decision is pending, `last` may therefore be below `first`.
    pub fn list(&self) -> BTreeMap<Bytes, QueueBounds> {
        let replica = &self.link.node.replica;
        if replica.is_leader() { replica.settled_queues() } else { BTreeMap::new() }
    }

    /// Returns when [`Queues::list`] may have got new values since the last call, or the leader has changed.
    pub async fn changed(&self) {
        self.link.node.replica.queues_changed.notified().await;
    }

    /// Returns the first values with these `positions`: as many as fit into `max_bytes`, but at least one if there is any.
    /// Each value counts as in [`QueueBounds::bytes`].
    ///
    /// If another node removes values meanwhile, the result may have a gap. It then begins with a removed value.
    ///
    /// # Errors
    /// `WouldBlock` only with `ReadTier::Memory`. `Failed` if the values cannot be read.
    pub fn read(
        &self,
        queue: &[u8],
        positions: RangeInclusive<QueuePosition>,
        max_bytes: usize,
        tier: ReadTier,
    ) -> Result<Vec<(QueuePosition, Bytes)>, KvError> {
        let mut values = Vec::new();
        let mut bytes = 0;
        for found in scan_queue(&self.link.node.replica, queue, positions, tier)? {
            let (position, value) = found?;
            bytes += queued_bytes(&value);
            if bytes > max_bytes && !values.is_empty() {
                break;
            }
            values.push((position, value));
        }
        Ok(values)
    }

    /// Runs `job` on a thread that may wait for the disk.
    ///
    /// # Errors
    /// Those of `job`, and `Unavailable` if no thread can take it.
    pub async fn read_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Queues) -> Result<T, KvError> + Send + 'static,
    ) -> Result<T, KvError> {
        let queues = self.clone();
        read_blocking(&self.link.node.replica.store(), move |_| job(&queues)).await?
    }

    /// Removes the values of each queue up to a position, in as many entries as that takes.
    ///
    /// # Errors
    /// `Unavailable` if this node no longer leads. Some of the values may be removed then.
    pub async fn remove(&self, until: &BTreeMap<Bytes, QueuePosition>) -> Result<(), KvError> {
        let has_values = |(queue, until): &(&[u8], QueuePosition)| {
            self.link.node.replica.queue(queue).is_some_and(|bounds| bounds.first <= *until)
        };
        let all = Vec::from_iter(until.iter().map(|(queue, until)| (&queue[..], *until)));
        let mut rest = &all[..];
        let mut part_length = QUEUES_PER_ENTRY;
        while !rest.is_empty() {
            let (part, later) = rest.split_at(part_length.min(rest.len()));
            if !part.iter().any(has_values) {
                rest = later;
                continue;
            }
            let entry = Entry::Dequeue(part.to_vec()).encode();
            match self
                .link
                .propose(RangeId::FIRST, Proposal { frees_memory: true, leader_only: true, ..entry.into() })
                .await
            {
                // The records of the log are smaller than usual.
                Err(cause) if cause.kind == ErrorKind::Invalid && part.len() > 1 => {
                    part_length = part.len() / 2
                }
                Err(cause) => return Err(cause.into()),
                Ok(_) => runtime::task::yield_now().await,
            }
        }
        Ok(())
    }
}
