//! Shows that a process with advisory locks lives, and removes the locks of processes that have become silent.
//!
//! The removal deletes the heartbeat in the same transaction. A process that writes it again gives it a new epoch. So a
//! session still has its lock if the heartbeat still has the epoch at which the lock was stored.

use std::{collections::BTreeMap, time::Duration};

use api::ReadTier;
use bytes::Bytes;
use core_types::NodeId;
use kv::{KvClient, KvTransaction};
use runtime::{Clock, Entropy, time::sleep};
use serde::{Deserialize, Serialize};
use sql_types::SqlResult;

use super::{Holder, read_value, store_holders};
use crate::{
    interruption::{Interruption, RunResult, read_with, sql_error},
    keys::{ADVISORY_LOCKS, HEARTBEATS, prefix_range},
    schema_store::{decode, encode},
};

/// Time between two beats. The tests of this crate use a shorter one.
const INTERVAL: Duration = Duration::from_millis(if cfg!(test) { 100 } else { 2_000 });

/// Number of intervals without a beat after which a process loses its locks. Times without a leader do not count.
const SILENT_INTERVALS: u32 = 5;

/// The value of a heartbeat's key.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Beat {
    epoch: u64,
    /// The writer's time since boot, in milliseconds.
    time_ms: u64,
}

/// The heartbeat of this process.
pub(super) struct Heartbeat {
    clock: Clock,
    entropy: Entropy,
    process: u64,
}

fn node_prefix(node: NodeId) -> Vec<u8> {
    [&HEARTBEATS[..], &node.0.to_be_bytes()].concat()
}

/// Returns the key that is deleted when an epoch ends. It never has a value.
pub(super) fn epoch_key(heartbeat: &[u8], epoch: u64) -> Vec<u8> {
    [heartbeat, &epoch.to_be_bytes()].concat()
}

/// Returns the epoch of a heartbeat in the local replica.
pub(super) async fn epoch(client: &KvClient, key: &[u8]) -> SqlResult<Option<u64>> {
    Ok(read_value::<Beat>(client.begin_local(), key).await?.1.map(|beat| beat.epoch))
}

impl Heartbeat {
    pub(super) fn new(clock: Clock, entropy: Entropy) -> Heartbeat {
        Heartbeat { clock, process: entropy.id(), entropy }
    }

    pub(super) fn key(&self, node: NodeId) -> Vec<u8> {
        [&node_prefix(node)[..], &self.process.to_be_bytes()].concat()
    }

    /// Returns whether a heartbeat belongs to an earlier process of this node, which is certainly dead.
    pub(super) fn is_of_earlier_start(&self, node: NodeId, key: &[u8]) -> bool {
        key.starts_with(&node_prefix(node)) && key != self.key(node)
    }

    fn now_ms(&self) -> u64 {
        self.clock.time_since_boot().as_millis() as u64
    }

    fn write(&self, transaction: &mut KvTransaction, key: &[u8], epoch: u64) -> SqlResult<()> {
        transaction.put(key.to_vec(), encode(&Beat { epoch, time_ms: self.now_ms() })?).map_err(sql_error)?;
        // Otherwise a full disk would make this process seem dead, and take the locks from its sessions.
        transaction.count_as_deletion();
        Ok(())
    }

    /// Lets `transaction` commit only with a recent beat, and returns the epoch.
    pub(super) async fn join(
        &self,
        transaction: KvTransaction,
        key: &[u8],
    ) -> SqlResult<(KvTransaction, u64)> {
        let (mut transaction, beat) = read_value::<Beat>(transaction, key).await?;
        let epoch = beat.map_or_else(|| self.entropy.u64(), |beat| beat.epoch);
        if beat.is_some_and(|beat| self.now_ms() < beat.time_ms + INTERVAL.as_millis() as u64) {
            transaction.check_not_deleted(key);
        } else {
            self.write(&mut transaction, key, epoch)?;
        }
        Ok((transaction, epoch))
    }

    /// Writes the heartbeat while `has_locks` returns `true`, and watches those of all processes. It never returns.
    pub(super) async fn run(&self, client: &KvClient, node: NodeId, has_locks: impl Fn() -> bool) {
        let mut silent = BTreeMap::new();
        loop {
            let has_beaten = !has_locks() || self.beat(client, node).await.is_ok();
            if !has_beaten || self.watch(client, node, &mut silent).await.is_err() {
                silent.clear();
            }
            sleep(INTERVAL).await;
        }
    }

    async fn beat(&self, client: &KvClient, node: NodeId) -> SqlResult<()> {
        let key = self.key(node);
        let (mut transaction, beat) =
            read_value::<Beat>(client.begin().await.map_err(sql_error)?, &key).await?;
        beat.map_or(Ok(()), |beat| self.write(&mut transaction, &key, beat.epoch))?;
        transaction.commit().await.map_err(sql_error)
    }

    /// Counts for how many intervals each heartbeat has had its value, and removes the locks of silent processes.
    async fn watch(
        &self,
        client: &KvClient,
        node: NodeId,
        silent: &mut BTreeMap<Bytes, (Bytes, u32)>,
    ) -> SqlResult<()> {
        // An idle node reads only its replica. An interval counts only if a leader has answered within it.
        let transaction = client.begin_local();
        if !silent.is_empty() {
            let began = self.clock.time_since_boot();
            client.begin().await.map_err(sql_error)?;
            if self.clock.time_since_boot() > began + INTERVAL {
                silent.clear();
            }
        }
        let beats = read_with(transaction, |it, tier| records(it, HEARTBEATS, tier)).await?.1?;
        let earlier = std::mem::take(silent);
        for (key, value) in beats {
            let intervals =
                earlier.get(&key).filter(|(known, _)| *known == value).map_or(0, |(_, count)| count + 1);
            if intervals >= SILENT_INTERVALS || self.is_of_earlier_start(node, &key) {
                remove_locks(client, key, value).await?;
            } else {
                silent.insert(key, (value, intervals));
            }
        }
        Ok(())
    }
}

fn records(transaction: &KvTransaction, prefix: [u8; 1], tier: ReadTier) -> RunResult<Vec<(Bytes, Bytes)>> {
    let (from, to) = prefix_range(prefix.to_vec());
    Ok(transaction.scan(&from, &to, tier)?.collect::<Result<_, _>>()?)
}

/// Removes a heartbeat and all locks of its process, unless the heartbeat has another `value` by now.
async fn remove_locks(client: &KvClient, heartbeat: Bytes, value: Bytes) -> SqlResult<()> {
    let (key, beat): (_, Beat) = (heartbeat.clone(), decode(&value)?);
    let find = move |it: &KvTransaction, tier| {
        // The locks of all nodes are too many for a worker thread.
        if tier == ReadTier::Memory {
            return Err(Interruption::NeedsThread);
        }
        let mut changed = Vec::new();
        for (lock, stored) in records(it, ADVISORY_LOCKS, tier)? {
            let mut holders: Vec<Holder> = decode(&stored)?;
            if holders.extract_if(.., |holder| holder.heartbeat == key).count() > 0 {
                changed.push((lock, holders));
            }
        }
        Ok((it.get(&key, tier)? == Some(value.clone())).then_some(changed))
    };
    let (mut transaction, changed) = read_with(client.begin().await.map_err(sql_error)?, find).await?;
    let Some(changed) = changed? else { return Ok(()) };
    changed.iter().try_for_each(|(lock, holders)| store_holders(&mut transaction, lock, holders))?;
    for key in [heartbeat.to_vec(), epoch_key(&heartbeat, beat.epoch)] {
        transaction.delete(key).map_err(sql_error)?;
    }
    transaction.commit().await.map_err(sql_error)
}
