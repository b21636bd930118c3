//! Decides when and where the leader of a range splits it: at a key that a client has named, or because of its size.
//!
//! In a large cluster, the first range also gives away all keys that it may, because each of its writes reaches all nodes.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::Error;
use runtime::{sync::Mutex, time};
use tokio::sync::Notify;

use crate::{
    error::KvError,
    formats::{entry::Entry, records::RangeId},
    group_link::GroupLink,
    ranges::Range,
    replica::Replica,
    settings::SplitSettings,
    split::{
        size_limit::{SizeLimit, nodes_if_large},
        split,
        split_point::{SplitPoints, has_movable_keys},
    },
};

/// Time between two checks of the size of the range.
const INTERVAL: Duration = Duration::from_secs(1);
/// Number of intervals for which a range is left alone, after it could not be split.
const PAUSE_INTERVALS: u32 = 10;

#[derive(Default)]
struct Request {
    /// The key that a client has asked for, until the try has ended.
    key: Option<Bytes>,
    /// The key and the error of the last failed try, until a client has got it.
    failure: Option<(Bytes, Error)>,
}

/// Holds what earlier checks of the range have found.
#[derive(Default)]
struct SplitPlans {
    limit: SizeLimit,
    points: SplitPoints,
    /// The key of a split that has failed, so that the next try need not read the range again.
    chosen: Option<Bytes>,
    /// The newest commit with which the first range had no keys that may move.
    was_empty_at: u64,
}

pub(crate) struct Splitter<'a> {
    link: &'a Arc<GroupLink>,
    replica: &'a Arc<Replica>,
    request: Mutex<Request>,
    requested: Notify,
}

impl<'a> Splitter<'a> {
    pub(crate) fn new(link: &'a Arc<GroupLink>, replica: &'a Arc<Replica>) -> Splitter<'a> {
        Splitter { link, replica, request: Mutex::default(), requested: Notify::new() }
    }

    /// Asks for a split at `key`, unless another request waits. Returns the error of the last try for this key instead, once.
    pub(crate) fn request(&self, key: Bytes) -> Result<(), Error> {
        let request = &mut *self.request.lock();
        if let Some((_, cause)) = request.failure.take_if(|(failed, _)| *failed == key) {
            return Err(cause);
        }
        if request.key.is_none() {
            request.key = Some(key);
            self.requested.notify_one();
        }
        Ok(())
    }

    /// Splits the range when a client asks for it, when it is too large, or when it is on too many nodes. Never returns.
    pub(crate) async fn run(&self) {
        let mut pause = 0_u32;
        let mut plans = SplitPlans::default();
        loop {
            time::timeout(INTERVAL, self.requested.notified()).await;
            let requested = self.request.lock().key.clone();
            if let Some(key) = requested {
                let failure =
                    split(self.link, self.replica, key.clone()).await.err().map(|error| (key, error.into()));
                *self.request.lock() = Request { key: None, failure };
            } else if let Some(settings) = self.link.splits().filter(|_| self.replica.is_leader()) {
                // After an error, the next interval tries again.
                let _ = self.adopt_bounds().await;
                pause = pause.saturating_sub(1);
                while pause == 0 {
                    match self.split_if_due(settings, &mut plans).await {
                        Ok(true) => {}
                        Ok(false) => break,
                        Err(_) => pause = PAUSE_INTERVALS,
                    }
                }
            }
        }
    }

    /// Returns `false` if no split is due.
    async fn split_if_due(&self, settings: &SplitSettings, plans: &mut SplitPlans) -> Result<bool, KvError> {
        let range_bytes = plans.limit.get(self.link, settings, self.replica.progress().bytes).await;
        let is_too_large = self.replica.progress().bytes > range_bytes;
        if !is_too_large {
            plans.points = SplitPoints::default();
            plans.chosen = None;
        }
        // A range with intents refuses a split, so copying its keys now would be wasted.
        if self.replica.prepared().iter().any(|part| part.intents.is_some()) {
            return Ok(false);
        }
        if is_too_large && plans.chosen.is_none() {
            let settings = SplitSettings { range_bytes, ..settings.clone() };
            plans.chosen = plans.points.find(self.replica, &settings).await?;
        }
        let key = match plans.chosen.clone() {
            Some(key) => key,
            None if self.is_on_too_many_nodes(settings, plans).await? => settings.lowest_split.clone().into(),
            None => return Ok(false),
        };
        split(self.link, self.replica, key.clone()).await?;
        plans.chosen = None;
        Ok(self.replica.bounds().is_some_and(|bounds| bounds.end == key))
    }

    /// Returns whether this is the first range of a large cluster, and has keys that three nodes could store.
    async fn is_on_too_many_nodes(
        &self,
        settings: &SplitSettings,
        plans: &mut SplitPlans,
    ) -> Result<bool, KvError> {
        let newest = self.replica.newest();
        if self.replica.id != RangeId::FIRST
            || plans.was_empty_at == newest
            || nodes_if_large(&self.link.group.cluster()).is_none()
        {
            return Ok(false);
        }
        let has_keys = has_movable_keys(self.replica, settings).await?;
        if !has_keys {
            plans.was_empty_at = newest;
        }
        Ok(has_keys)
    }

    /// Gives the range the bounds that the first range has for it. They differ only if one of both has lost a split with most
    /// of its replicas.
    async fn adopt_bounds(&self) -> Result<(), KvError> {
        let node = &self.link.node;
        let replica = self.replica;
        let differing = |timestamp| {
            let map = node.replica.map();
            let mapped = map.of_key(map.start_of(replica.id)?, timestamp);
            let is_known =
                replica.bounds().is_some_and(|own| (&own.start, &own.end) == (&mapped.start, &mapped.end));
            (mapped.id == replica.id
                && !is_known
                && replica.prepared().iter().all(|part| part.split_key.is_none()))
            .then_some(mapped)
        };
        if replica.id == RangeId::FIRST || differing(u64::MAX).is_none() {
            return Ok(());
        }
        self.link.learn_latest().await?;
        let timestamp = node.latest();
        self.link.make_readable(&node.replica, timestamp).await?;
        if let Some(Range { start, end, .. }) = differing(timestamp) {
            self.link
                .propose(replica.id, Entry::Adopt { start: &start, end: &end, timestamp }.freeing())
                .await?;
        }
        Ok(())
    }
}
