//! Decides when and where the leader of a range splits it: at a key that a client has named, or because of its size.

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
    split::{split, split_point::SplitPoints},
};

/// Time between two checks of the size of the range.
const INTERVAL: Duration = Duration::from_secs(1);
/// Number of intervals for which a range that is too large is left alone, after it could not be split.
const PAUSE_INTERVALS: u32 = 10;

#[derive(Default)]
struct Request {
    /// The key that a client has asked for, until the try has ended.
    key: Option<Bytes>,
    /// The key and the error of the last failed try, until a client has got it.
    failure: Option<(Bytes, Error)>,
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

    /// Splits the range when a client asks for it, or when it is too large. Never returns.
    pub(crate) async fn run(&self) {
        let Some(settings) = &self.link.node.settings.splits else { return std::future::pending().await };
        let mut pause = 0_u32;
        let mut points = SplitPoints::default();
        let mut chosen = None;
        loop {
            time::timeout(INTERVAL, self.requested.notified()).await;
            let requested = self.request.lock().key.clone();
            if let Some(key) = requested {
                let failure =
                    split(self.link, self.replica, key.clone()).await.err().map(|error| (key, error.into()));
                *self.request.lock() = Request { key: None, failure };
            } else if self.replica.is_leader() {
                // After an error, the next interval tries again.
                let _ = self.adopt_bounds().await;
                if self.replica.progress().bytes <= settings.range_bytes {
                    (points, chosen) = Default::default();
                }
                pause = pause.saturating_sub(1);
                while pause == 0 && self.replica.progress().bytes > settings.range_bytes {
                    if !matches!(self.split_by_size(settings, &mut points, &mut chosen).await, Ok(true)) {
                        pause = PAUSE_INTERVALS;
                    }
                }
            }
        }
    }

    /// Moves the highest keys to a new range if there are too many. Returns `false` if there was no split.
    /// `chosen` keeps the key after a failure, so that the next try need not read the range again.
    async fn split_by_size(
        &self,
        settings: &SplitSettings,
        points: &mut SplitPoints,
        chosen: &mut Option<Bytes>,
    ) -> Result<bool, KvError> {
        // A range with intents refuses a split, so copying its keys now would be wasted.
        if self.replica.prepared().iter().any(|part| part.intents.is_some()) {
            return Ok(false);
        } else if chosen.is_none() {
            *chosen = points.find(self.replica, settings).await?;
        }
        let Some(key) = chosen.clone() else { return Ok(false) };
        split(self.link, self.replica, key).await?;
        Ok(self.replica.bounds().map(|bounds| bounds.end) == chosen.take())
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
