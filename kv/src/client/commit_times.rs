//! Lets clients read at a time of their choice, and tells them when a transaction has committed (ADR 58).
//!
//! A transaction that needs its timestamp deletes a key of the first range that only it uses, its *fence*. That range then decides
//! the commit, and every node finds the timestamp in its history. Whoever else deletes the fence makes the commit impossible.

use std::time::Duration;

use core_types::Error;
use runtime::time;

use crate::{
    client::KvClient,
    error::KvError,
    formats::records::{AttemptId, RangeId, TransactionId},
    group_link::Patience,
    reads::commit_search::find_commit,
    transaction::KvTransaction,
};

impl KvClient {
    /// Returns the timestamp of the latest snapshot that this node knows of, in microseconds since 1970.
    pub fn latest(&self) -> u64 {
        self.link.node.latest()
    }

    /// Returns whether a wrong clock has moved the timestamps far ahead. A read at a time of the clock then misses later commits.
    pub fn is_ahead_of_clock(&self) -> bool {
        self.link.node.time_ahead().is_some()
    }

    /// Returns whether this node leads the first range.
    pub fn is_leader(&self) -> bool {
        self.link.node.replica.is_leader()
    }

    /// Returns once no further commit can get a timestamp up to `timestamp`. A time in the future is awaited, because
    /// otherwise one client could push all timestamps ahead.
    ///
    /// # Errors
    /// `Unavailable` if no leader answers for ten seconds, or if its clock is that far behind.
    pub async fn advance_to(&self, timestamp: u64) -> Result<(), KvError> {
        let link = &self.link;
        let node = &*self.link.node;
        if node.latest() >= timestamp {
            return Ok(());
        }
        if self.is_ahead_of_clock() {
            // The clock may need years to reach this timestamp.
            link.learn_latest().await?;
            let cause = "the time of the read is after the last commit, and far ahead of the clock";
            return if node.latest() >= timestamp {
                Ok(())
            } else {
                Err(KvError::Unavailable(cause.to_owned()))
            };
        }
        while let Some(time_left_us @ 1..) = timestamp.checked_sub(node.clock.wall_micros()) {
            time::sleep(Duration::from_micros(time_left_us)).await;
        }
        link.learn_latest().await?;
        let mut patience = Patience::new(&node.clock);
        loop {
            // One entry serves all readers that wait.
            let turn = node.advance_turn.lock().await;
            if node.latest() < timestamp {
                // The abort of a transaction that does not exist gets a timestamp, and changes nothing else.
                let attempt = AttemptId { transaction: node.next_session(), number: 0 };
                link.force_outcome(RangeId::FIRST, attempt, node.replica.newest()).await?;
            }
            drop(turn);
            if node.latest() >= timestamp {
                return Ok(());
            }
            patience
                .pause(Error::busy("the clock of the leader has not reached the time of the read"))
                .await?;
        }
    }

    /// Begins a transaction that reads exactly the commits up to `timestamp`. Its reads fail if the history has ended.
    ///
    /// # Errors
    /// Those of [`KvClient::advance_to`].
    pub async fn begin_at_time(&self, timestamp: u64) -> Result<KvTransaction, KvError> {
        self.advance_to(timestamp).await?;
        self.link.make_readable(&self.link.node.replica, timestamp).await?;
        Ok(self.begin_at(timestamp))
    }

    /// Returns the timestamp at which a transaction of any node has committed. With `None`, it has not and never will.
    /// The transaction must have deleted `fence` at its first snapshot, `began_at`.
    ///
    /// # Errors
    /// `SnapshotTooOld` if the history since `began_at` has ended. `Unavailable` or `OutcomeUnknown` without a leader.
    pub async fn decide(
        &self,
        transaction: TransactionId,
        fence: &[u8],
        began_at: u64,
    ) -> Result<Option<u64>, KvError> {
        loop {
            let mut fencing = self.begin().await?;
            if let Some(timestamp) = find_commit(&self.link, transaction, began_at).await? {
                return Ok(Some(timestamp));
            }
            fencing.delete(fence.to_vec())?;
            match fencing.commit().await {
                Err(KvError::Conflict) => {}
                fenced => return fenced.map(|()| None),
            }
        }
    }
}
