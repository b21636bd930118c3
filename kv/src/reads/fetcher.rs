//! Gets what the reads of one transaction need from other nodes: a leader's permission to read a replica, or its answer.
//!
//! Reads are not async. A read from the disk on a compute thread waits for the other node. Any other read notes what it lacks
//! and fails with `WouldBlock`. Its caller fetches that, and repeats the read.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use api::ReadTier;
use bytes::Bytes;
use core_types::is_injected;
use runtime::{
    compute::{block_on, is_compute_thread},
    sync::Mutex,
    time,
};

use crate::{
    error::KvError,
    formats::{
        calls::Call,
        queries::{Page, Query},
        records::{AttemptId, RangeId},
    },
    group_link::GroupLink,
    replica::Replica,
    settings::InjectedKvBug,
};

/// Size of the kept answers at which they are forgotten, in bytes.
const MAX_KEPT_BYTES: usize = 1 << 20;
/// Approximate memory use of a kept answer without its query and content, in bytes.
const ANSWER_BYTES: usize = 128;
/// Time for which a blocking read waits for a range that has not answered the previous one.
const FAILING_PATIENCE: Duration = Duration::from_secs(1);

/// Identifies an answer by its range, its snapshot and its encoded query.
pub(crate) type Question = (RangeId, u64, Bytes);

/// Names what a failed read needs from another node.
enum Missing {
    Permission(Arc<Replica>, u64),
    Answer(Question),
    /// The end of a pending decision.
    Resolution(AttemptId),
}

#[derive(Default)]
struct State {
    missing: Option<Missing>,
    /// The ranges whose local replicas have lagged or failed.
    avoided: BTreeSet<RangeId>,
    /// `true` if the last error has come from the wait for another node, and not from a local replica.
    has_waited_in_vain: bool,
    answers: BTreeMap<Question, Bytes>,
    bytes: usize,
}

pub(crate) struct Fetcher {
    pub(crate) link: Arc<GroupLink>,
    state: Mutex<State>,
}

fn may_wait(tier: ReadTier) -> bool {
    tier == ReadTier::Disk && is_compute_thread()
}

impl Fetcher {
    pub(crate) fn new(link: Arc<GroupLink>) -> Fetcher {
        Fetcher { link, state: Mutex::default() }
    }

    /// Returns the local replica of `range` if it may serve a reader at `timestamp`, and `None` if the leader must do that.
    pub(crate) fn replica(
        &self,
        range: RangeId,
        timestamp: u64,
        tier: ReadTier,
    ) -> Result<Option<Arc<Replica>>, KvError> {
        let is_usable = |replica: &Arc<Replica>| {
            range == RangeId::FIRST || (replica.index() > 0 && !self.state.lock().avoided.contains(&range))
        };
        let Some(replica) = self.link.node.replica_of(range).filter(is_usable) else { return Ok(None) };
        if !replica.was_read.load(Relaxed) {
            replica.was_read.store(true, Relaxed);
        }
        if self.link.make_readable_at_once(&replica, timestamp) {
            Ok(Some(replica))
        } else if may_wait(tier) {
            Ok(self.wait(range, self.get_permission(&replica, timestamp))?.then_some(replica))
        } else {
            Err(self.miss(Missing::Permission(replica, timestamp)))
        }
    }

    /// Handles the error of a read from the local replica. Returns it, unless the leader can take over.
    ///
    /// A replica that moves away, or gets a Raft snapshot, fails the reads that are under way.
    pub(crate) fn avoid(&self, range: RangeId, error: KvError) -> Result<(), KvError> {
        let state = &mut *self.state.lock();
        if mem::take(&mut state.has_waited_in_vain)
            || range == RangeId::FIRST
            || !matches!(error, KvError::Unavailable(_))
        {
            return Err(error);
        }
        state.avoided.insert(range);
        Ok(())
    }

    /// Returns the answer of the leader of `range` to a query at `timestamp`.
    pub(crate) fn ask(
        &self,
        range: RangeId,
        timestamp: u64,
        query: Query<'_>,
        tier: ReadTier,
    ) -> Result<Page, KvError> {
        let question = (range, timestamp, query.encode());
        let kept = self.state.lock().answers.get(&question).cloned();
        match kept {
            Some(content) => Page::decode(&content),
            None if may_wait(tier) => Page::decode(&self.wait(range, get_answer(&self.link, question))?),
            None => Err(self.miss(Missing::Answer(question))),
        }
    }

    /// Returns once the decision of `attempt` is no longer pending.
    pub(crate) fn await_resolution(&self, attempt: AttemptId, tier: ReadTier) -> Result<(), KvError> {
        if may_wait(tier) {
            self.wait(RangeId::FIRST, self.link.resolution(attempt))
        } else {
            Err(self.miss(Missing::Resolution(attempt)))
        }
    }

    /// Waits on this thread for a request to `range`. It gives up early while the range is known to fail, so that the readers of
    /// that range leave the threads to others.
    fn wait<T>(
        &self,
        range: RangeId,
        request: impl Future<Output = Result<T, KvError>>,
    ) -> Result<T, KvError> {
        let failing = &self.link.node.failing_ranges;
        let is_failing = failing.lock().contains(&range);
        let outcome = if is_failing {
            block_on(time::timeout(FAILING_PATIENCE, request))
        } else {
            Some(block_on(request))
        };
        let outcome = outcome.unwrap_or_else(|| {
            Err(KvError::Unavailable(format!("the range {} has no leader that answers", range.0)))
        });
        if matches!(outcome, Err(KvError::Unavailable(_))) {
            failing.lock().insert(range);
            self.state.lock().has_waited_in_vain = true;
        } else if is_failing {
            failing.lock().remove(&range);
        }
        outcome
    }

    fn miss(&self, missing: Missing) -> KvError {
        self.state.lock().missing = Some(missing);
        KvError::WouldBlock
    }

    /// Gets what the last failed read has lacked. Returns `false` if it has lacked nothing from another node.
    pub(crate) async fn fetch_missing(&self) -> Result<bool, KvError> {
        let missing = self.state.lock().missing.take();
        match missing {
            None => return Ok(false),
            Some(Missing::Permission(replica, timestamp)) => {
                self.get_permission(&replica, timestamp).await?;
            }
            Some(Missing::Resolution(attempt)) => self.link.resolution(attempt).await?,
            Some(Missing::Answer(question)) => {
                // An answer shares its memory with other messages.
                let content = Bytes::copy_from_slice(&get_answer(&self.link, question.clone()).await?);
                let State { answers, bytes, .. } = &mut *self.state.lock();
                if *bytes > MAX_KEPT_BYTES {
                    (*answers, *bytes) = Default::default();
                }
                *bytes += ANSWER_BYTES + question.2.len() + content.len();
                answers.insert(question, content);
            }
        }
        Ok(true)
    }

    async fn get_permission(&self, replica: &Replica, timestamp: u64) -> Result<bool, KvError> {
        let is_readable = self.link.make_readable(replica, timestamp).await?;
        self.state.lock().avoided.extend((!is_readable).then_some(replica.id));
        Ok(is_readable)
    }

    /// Drops the cached answers and all other state, because the transaction has a new snapshot.
    pub(crate) fn clear(&mut self) {
        self.state = Mutex::default();
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.state.lock().bytes
    }
}

pub(crate) async fn get_answer(
    link: &GroupLink,
    (range, timestamp, query): Question,
) -> Result<Bytes, KvError> {
    let call = Call::Query { timestamp, query };
    if is_injected!(link.node.settings.injected_bug, InjectedKvBug::ReadUnreachableAsEmpty) {
        return Ok(link.call(range, call).await.map_or_else(|_| Page::default().encode(), |it| it.content));
    }
    Ok(link.call_repeatedly(range, call).await?.content)
}
