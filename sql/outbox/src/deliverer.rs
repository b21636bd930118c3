//! Chooses the queues that are delivered next, and removes the records that their partitions have taken.
//!
//! Each queue has at most one batch on its way. A partition that takes no records delays no other.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    ops::Bound,
    pin::pin,
    time::Duration,
};

use api::{RangeStore, Store};
use bytes::Bytes;
use core_types::{MemoryPool, MemoryReservation};
use futures_util::{
    FutureExt, StreamExt,
    future::{BoxFuture, Either, select},
    stream::FuturesUnordered,
};
use kv::{KvError, QueueBounds, QueuePosition, Queues};
use runtime::{Clock, time};

use crate::partition_delivery::{Backlog, Destination, InjectedOutboxBug, deliver};

/// Size of all batches that are on their way, in bytes.
const MAX_SENT_BYTES: usize = 32 << 20;
/// Size at which a batch is full, even if its topic allows more, in bytes.
const FULL_BATCH_BYTES: usize = 1 << 20;
/// Size with which each batch counts at least, in bytes. So at most 2,048 are on their way.
///
/// Each failure halves the next batch down to this size, because the partition's node may allow only smaller ones.
const MIN_BATCH_BYTES: usize = 16 << 10;
/// Time after which a batch that has failed is sent again.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// A large batch waits [`RETRY_AFTER`] once more for each multiple of this size, because each try reads and sends it again.
const RETRY_BYTES: usize = 128 << 10;
const MAX_RETRY_FACTOR: usize = 20;
/// Time for which delivered records stay in their queues, so that one entry removes those of many commits.
const REMOVE_AFTER: Duration = Duration::from_millis(100);

/// Delivers the records of all queues, whenever its node leads their Raft group. Each node runs one.
pub struct Deliverer {
    /// The store that has the queues.
    pub source: RangeStore,
    /// The queues.
    pub queues: Queues,
    /// The store with the topics.
    pub store: Store,
    /// Gives the time for topics with `LogAppendTime`.
    pub clock: Clock,
    /// Bug to inject, for tests. Release builds ignore it.
    pub injected_bug: Option<InjectedOutboxBug>,
}

/// The end of a task of the deliverer.
enum Ended {
    /// A batch of this queue has an answer: the position up to which the records are no longer needed. `None` after an error.
    Batch(Bytes, Option<QueuePosition>),
    /// The time for collecting delivered records is over.
    RemovalDelay,
    Removal,
}

type Tasks<'a> = FuturesUnordered<BoxFuture<'a, Ended>>;

/// The state of the deliveries, kept only in memory. A new leader lacks it, and sends some records again.
#[derive(Default)]
struct Progress {
    /// For each queue, the position up to which its records are no longer needed.
    delivered: BTreeMap<Bytes, QueuePosition>,
    /// The queues that have a task.
    busy: BTreeSet<Bytes>,
    /// The size of the next batch, for the queues whose last one has failed.
    reduced_bytes: BTreeMap<Bytes, usize>,
    /// The first queue that found no memory for its batch. The next search begins there, so that all get their turn.
    next_queue: Bytes,
    is_removing: bool,
}

impl Progress {
    fn batch_bytes(&self, queue: &[u8]) -> usize {
        self.reduced_bytes.get(queue).copied().unwrap_or(FULL_BATCH_BYTES)
    }

    fn on_answer(&mut self, queue: Bytes, last: Option<QueuePosition>) {
        self.busy.remove(&queue);
        let Some(last) = last else {
            self.reduced_bytes.insert(queue.clone(), (self.batch_bytes(&queue) / 2).max(MIN_BATCH_BYTES));
            return;
        };
        self.reduced_bytes.remove(&queue);
        self.delivered.insert(queue, last);
    }
}

impl Deliverer {
    /// Delivers records. Never returns.
    pub async fn run(&self) {
        let memory = MemoryPool::new(MAX_SENT_BYTES);
        let (mut tasks, mut progress) = (Tasks::new(), Progress::default());
        loop {
            let queues = self.queues.list();
            let waiting_bytes: usize = queues.values().map(|bounds| bounds.bytes).sum();
            match self.source {
                RangeStore::Sql => metrics::gauge!("holdfast_sql_outbox_bytes"),
                RangeStore::Objects => metrics::gauge!("holdfast_objects_outbox_bytes"),
            }
            .set(waiting_bytes as f64);
            progress
                .delivered
                .retain(|queue, last| queues.get(queue).is_some_and(|bounds| bounds.first <= *last));
            progress.reduced_bytes.retain(|queue, _| queues.contains_key(queue));
            self.begin_batches(&queues, &memory, &mut progress, &tasks);
            if !progress.delivered.is_empty() && !std::mem::replace(&mut progress.is_removing, true) {
                tasks.push(time::sleep(REMOVE_AFTER).map(|()| Ended::RemovalDelay).boxed());
            }
            for ended in self.wait(&mut tasks).await {
                match ended {
                    Ended::Batch(queue, last) => progress.on_answer(queue, last),
                    Ended::RemovalDelay => tasks.push(self.remove(progress.delivered.clone()).boxed()),
                    Ended::Removal => progress.is_removing = false,
                }
            }
            runtime::task::yield_now().await;
        }
    }

    /// Waits until the queues have changed, or tasks have ended. Returns these tasks.
    async fn wait(&self, tasks: &mut Tasks<'_>) -> Vec<Ended> {
        let first = {
            let next = async { if tasks.is_empty() { pending().await } else { tasks.next().await } };
            match select(pin!(next), pin!(self.queues.changed())).await {
                Either::Left((ended, _)) => ended,
                Either::Right(_) => None,
            }
        };
        first.into_iter().chain(std::iter::from_fn(|| tasks.next().now_or_never().flatten())).collect()
    }

    /// Begins a task for each queue that needs one, as far as the memory allows.
    fn begin_batches<'a>(
        &'a self,
        queues: &BTreeMap<Bytes, QueueBounds>,
        memory: &'a MemoryPool,
        progress: &mut Progress,
        tasks: &Tasks<'a>,
    ) {
        let start = std::mem::take(&mut progress.next_queue);
        let parts =
            [(Bound::Included(&start), Bound::Unbounded), (Bound::Unbounded, Bound::Excluded(&start))];
        for (queue, bounds) in parts.into_iter().flat_map(|part| queues.range::<Bytes, _>(part)) {
            let first = progress.delivered.get(queue).map_or(bounds.first, |last| last.next());
            if first > bounds.last || progress.busy.contains(queue) {
                continue;
            }
            let batch_bytes = bounds.bytes.clamp(MIN_BATCH_BYTES, progress.batch_bytes(queue));
            let Some(reservation) = memory.try_reserve(batch_bytes) else {
                progress.next_queue = queue.clone();
                return;
            };
            progress.busy.insert(queue.clone());
            let backlog = Backlog {
                source: self.source,
                queue: queue.clone(),
                positions: first..=bounds.last,
                bytes: bounds.bytes,
                batch_bytes,
            };
            tasks.push(self.send(backlog, memory, reservation).boxed());
        }
    }

    fn destination(&self, queue: &[u8]) -> Option<Destination> {
        Destination::find(&self.store, queue, self.clock.wall_millis() as i64)
    }

    async fn send(&self, backlog: Backlog, memory: &MemoryPool, reservation: MemoryReservation) -> Ended {
        let queue = backlog.queue.clone();
        let result = match self.destination(&queue) {
            Some(found) => {
                deliver(&self.queues, &self.store, memory, backlog, found, self.injected_bug).await
            }
            None => self.confirm_deletion(&backlog).await,
        };
        let bytes = reservation.bytes();
        drop(reservation);
        let pause = match result {
            Ok(Some(last)) => return Ended::Batch(queue, Some(last)),
            Ok(None) => RETRY_AFTER,
            Err(error) => {
                if let KvError::Failed(_) = error {
                    tracing::warn!(%error, "cannot deliver records of {} to their topic, will try again", self.source.name());
                }
                RETRY_AFTER * (1 + bytes / RETRY_BYTES).min(MAX_RETRY_FACTOR) as u32
            }
        };
        time::sleep(pause).await;
        Ended::Batch(queue, None)
    }

    /// Returns the end of `backlog` if its topic was deleted, and `None` if this node had only not learned of it yet.
    async fn confirm_deletion(&self, backlog: &Backlog) -> Result<Option<QueuePosition>, KvError> {
        self.store.catalog_barrier().await?;
        Ok(self.destination(&backlog.queue).is_none().then(|| *backlog.positions.end()))
    }

    async fn remove(&self, delivered: BTreeMap<Bytes, QueuePosition>) -> Ended {
        // After an error, the records stay in `Progress::delivered`, or the next leader learns of their delivery.
        let _ = self.queues.remove(&delivered).await;
        Ended::Removal
    }
}
