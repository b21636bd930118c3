//! Decides when and where the leader of a range splits it: at a key that a client has named, or because of its size.

use std::{sync::Arc, time::Duration};

use api::{ReadTier, ScanDirection};
use bytes::Bytes;
use core_types::Error;
use replicated_state::read_blocking;
use runtime::{sync::Mutex, time};
use tokio::sync::Notify;

use crate::{
    error::KvError,
    formats::{
        entry::Entry,
        records::{PREFIXES, RangeId, Version, current_key},
    },
    group_link::GroupLink,
    ranges::Range,
    replica::Replica,
    settings::SplitSettings,
    split::split,
};

/// Time between two checks of the size of the range.
const INTERVAL: Duration = Duration::from_secs(1);
/// Number of intervals for which a range that is too large is left alone, after it could not be split.
const PAUSE_INTERVALS: u32 = 10;
/// Limits how much one job reads while it searches for the key of a split, in bytes.
const SEARCH_BYTES: u64 = 4 << 20;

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
                pause = pause.saturating_sub(1);
                while pause == 0 && self.replica.progress().bytes > settings.range_bytes {
                    if !matches!(self.split_by_size(settings).await, Ok(true)) {
                        pause = PAUSE_INTERVALS;
                    }
                }
            }
        }
    }

    /// Moves the highest keys, about half of `range_bytes`, to a new range. Returns `false` if there was no split, for example
    /// because the range is small enough without its dropped keys.
    async fn split_by_size(&self, settings: &SplitSettings) -> Result<bool, KvError> {
        let Some(mut rest) = self.replica.bounds() else { return Ok(false) };
        rest.start = rest.start.max(settings.lowest_split.clone().into());
        let mut bytes = 0;
        let mut found = None;
        while bytes <= settings.range_bytes {
            let wanted = if found.is_none() { settings.range_bytes / 2 + 1 - bytes } else { u64::MAX };
            let replica = self.replica.clone();
            let part = rest.clone();
            let measure = move |_: &dyn Fn() -> bool| measure_end(&replica, &part, wanted.min(SEARCH_BYTES));
            let measured = read_blocking(&self.replica.store(), measure).await??;
            let Some((lowest, more)) = measured.filter(|(lowest, _)| !lowest.is_empty()) else {
                return Ok(false);
            };
            (bytes, rest.end) = (bytes + more, lowest);
            found = found.or((bytes > settings.range_bytes / 2).then(|| rest.end.clone()));
        }
        let Some(key) = found.filter(|key| rest.start < key) else { return Ok(false) };
        split(self.link, self.replica, key.clone()).await?;
        Ok(self.replica.bounds().is_some_and(|bounds| bounds.end == key))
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

/// Reads about `max_bytes` of the highest keys of `range`. Returns the lowest key that it has read, and the size of those in use.
/// Returns `None` if there are no keys.
fn measure_end(replica: &Replica, range: &Range, max_bytes: u64) -> Result<Option<(Bytes, u64)>, KvError> {
    let unused = replica
        .scan(&[PREFIXES], &[PREFIXES + 1], ReadTier::Disk)?
        .map(|found| found.map(|(key, _)| key.slice(1..)));
    let unused: Vec<Bytes> = unused.collect::<Result<_, _>>()?;
    let from = current_key(&range.start);
    let to = current_key(range.limit());
    let mut lowest = None;
    let mut bytes = 0;
    let mut read_bytes = 0;
    for found in replica.scan_in(ScanDirection::Backward, &from, &to, ReadTier::Disk)? {
        let (record_key, version) = found?;
        let key = &record_key[1..];
        if let Some(prefix) = unused[..unused.partition_point(|prefix| prefix <= key)]
            .last()
            .filter(|prefix| key.starts_with(prefix))
        {
            return Ok(Some((Bytes::copy_from_slice(prefix), bytes)));
        }
        (bytes, read_bytes) =
            (bytes + Version::size(key, &version) as u64, read_bytes + (key.len() + version.len()) as u64);
        lowest = Some(record_key);
        if read_bytes >= max_bytes {
            break;
        }
    }
    Ok(lowest.map(|record_key| (Bytes::copy_from_slice(&record_key[1..]), bytes)))
}
