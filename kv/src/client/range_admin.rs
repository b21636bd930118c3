//! Lets a client list the ranges, and ask for splits.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::{ErrorKind, NodeId};
use futures_util::future::join_all;
use runtime::time;

use crate::{
    client::KvClient,
    error::KvError,
    formats::calls::Call,
    group_link::GroupLink,
    ranges::{Range, RangeMap},
    uncommitted::changes::check_sizes,
};

/// Time between two checks whether a split has ended.
const SPLIT_POLL: Duration = Duration::from_millis(20);
/// Number of failed tries after which a client gives up its split.
const MAX_SPLIT_FAILURES: u32 = 3;
/// Number of ranges at which [`KvClient::split_at`] begins to fail. This leaves room for splits by size, since ranges never merge.
const MAX_RANGES_ON_REQUEST: usize = 1_024;
/// Time for which [`KvClient::ranges`] waits for the leader of each range.
const DESCRIBE_LIMIT: Duration = Duration::from_secs(2);

/// Describes a range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeStatus {
    /// Number of the range. The first one has the number 0.
    pub number: u32,
    /// Its lowest key. Empty for the first range.
    pub start: Bytes,
    /// The lowest key of the next range. Empty for the last one.
    pub end: Bytes,
    /// The nodes with its replicas, ascending. Empty for the first range, which is on all nodes.
    pub replicas: Vec<NodeId>,
    /// Its leader, and the size of its current keys and values in bytes. `None` if no leader has answered.
    pub leader: Option<(NodeId, u64)>,
}

impl KvClient {
    /// Lists the ranges that may have keys with `from <= key < to`, in the order of their keys.
    ///
    /// # Errors
    /// `Unavailable` if no leader of the first range answers for ten seconds.
    pub async fn ranges(&self, from: &[u8], to: &[u8]) -> Result<Vec<RangeStatus>, KvError> {
        let ranges = current_map(&self.link).await?.between(from, to, u64::MAX);
        let descriptions = Vec::from_iter(ranges.into_iter().map(|range| describe(&self.link, range)));
        Ok(join_all(descriptions).await)
    }

    /// Lets a new range begin at `key`, unless one does. Returns when the split has committed, however long its copy takes.
    /// If the future is dropped, the split may still happen.
    ///
    /// # Errors
    /// `TooLarge` if there are too many ranges, or `key` cannot begin one. `Unavailable` if the split has failed several times.
    pub async fn split_at(&self, key: &[u8]) -> Result<(), KvError> {
        self.link.split_at(key, || Ok(())).await
    }
}

impl GroupLink {
    /// Works like [`KvClient::split_at`], but stops waiting when `check_cancel` fails.
    pub(crate) async fn split_at(
        &self,
        key: &[u8],
        check_cancel: impl Fn() -> Result<(), KvError>,
    ) -> Result<(), KvError> {
        check_sizes(key, &[])?;
        if self.splits().is_none_or(|splits| key < &splits.lowest_split[..]) {
            return Err(KvError::TooLarge("this key must stay in the first range".into()));
        }
        let key = Bytes::copy_from_slice(key);
        let mut failures = 0;
        let mut has_asked = false;
        loop {
            check_cancel()?;
            let map = current_map(self).await?;
            let range = map.of_key(&key, u64::MAX);
            if range.start == key {
                return Ok(());
            } else if !has_asked && map.len() + 1 >= MAX_RANGES_ON_REQUEST {
                return Err(KvError::TooLarge(format!(
                    "the cluster has {MAX_RANGES_ON_REQUEST} ranges or more, so they split only because of their size"
                )));
            }
            has_asked = true;
            match self.call(range.id, Call::Split(key.clone())).await {
                Ok(_) => time::sleep(SPLIT_POLL).await,
                Err(cause) if cause.kind == ErrorKind::Invalid => {
                    return Err(KvError::TooLarge(cause.message.into()));
                }
                Err(cause) if failures == MAX_SPLIT_FAILURES => return Err(cause.into()),
                Err(_) => {
                    failures += 1;
                    // An election does not use up the tries.
                    self.call_repeatedly(range.id, Call::Describe).await?;
                }
            }
        }
    }
}

/// Returns a map with all splits that were acknowledged before the call.
async fn current_map(link: &GroupLink) -> Result<Arc<RangeMap>, KvError> {
    link.learn_latest().await?;
    Ok(link.node.replica.map())
}

async fn describe(link: &GroupLink, Range { id, start, end, .. }: Range) -> RangeStatus {
    let answer = time::timeout(DESCRIBE_LIMIT, link.call_repeatedly(id, Call::Describe)).await;
    let leader =
        answer.and_then(|answer| answer.ok()?.numbers().ok()).map(|[bytes, node]| (NodeId(node), bytes));
    let mut replicas = link.replica_set(id).map(|set| set.replicas).unwrap_or_default();
    replicas.sort_unstable();
    RangeStatus { number: id.0, start, end, replicas, leader }
}
