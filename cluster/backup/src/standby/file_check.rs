//! Lets the followers compare all their files with the restore point, before a planned promotion stops the primary.
//!
//! A follower does not read its files again while it follows, so damage on its disk can go unnoticed for long. Without
//! this check, a follower compares its files after the promotion, while clients wait. The check moves that work to a
//! time at which the primary still serves them.

use std::time::Duration;

use core_types::{Error, ErrorKind, NodeId};
use runtime::{Clock, Entropy};
use serde::{Deserialize, Serialize};

use super::{FOLDER, Stage, Standby, stopwatch::Stopwatch};
use crate::history::split_fault;

/// Time between two reads of the answers.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time for which the command waits for a follower that shows no progress. A follower notices a request only
/// after it has finished downloading its current point.
const SILENCE_MIN: Duration = Duration::from_secs(30);
/// Time after which a follower that still checks its files answers again.
pub(super) const ANSWER_INTERVAL: Duration = Duration::from_secs(5);

/// A follower's progress with a check. `number` is the random number that identifies the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckAnswer {
    pub(super) number: u64,
    pub(super) is_done: bool,
    /// Time of the answer, in milliseconds since 1970. A change shows that the follower still works.
    pub(super) time_ms: u64,
}

impl CheckAnswer {
    pub(super) fn has_finished(self, number: u64) -> bool {
        self.number == number && self.is_done
    }
}

fn request_path() -> String {
    format!("{FOLDER}/check")
}

fn answer_path(node: NodeId) -> String {
    format!("{FOLDER}/check-{node}")
}

impl Standby {
    /// Asks the followers to check and repair their files, and waits for them. Calls `on_request` once the request is
    /// stored. Does nothing if a promotion has begun.
    ///
    /// # Errors
    /// `Unavailable` if a follower shows no sign of work for the time `wait`, or for 30 seconds if this is longer. See
    /// also [`Standby::promote`].
    pub async fn check_followers(
        &self,
        wait: Duration,
        (clock, entropy): (&Clock, &Entropy),
        on_request: &dyn Fn(),
    ) -> Result<(), Error> {
        if self.stage(&mut 1).await? != Stage::Open {
            return Ok(());
        }
        let nodes = self.followers_for_planned_promotion(clock).await?;
        self.request_check(entropy).await?;
        on_request();

        let mut last_seen = None;
        let mut silence = Stopwatch::start(clock);
        while let Some(seen @ (node, _)) = self.first_unchecked(&nodes).await? {
            // Another command may have begun a promotion meanwhile. The followers then no longer answer.
            if self.stage(&mut 1).await? != Stage::Open {
                break;
            }

            // The duration of a check depends on the size of the files. So the wait has no overall limit, and fails
            // only if a follower stops answering.
            if last_seen.replace(seen) != Some(seen) {
                silence = Stopwatch::start(clock);
            } else if silence.read() >= wait.max(SILENCE_MIN) {
                let failure = self.report_of(node).await?.and_then(|report| report.failure);
                let why = failure.as_deref().unwrap_or("it does not run, or has an older version");
                let why = format!(
                    "the follower of node {node} has not checked its files ({why}), so the standby was not promoted"
                );
                return Err(Error::new(ErrorKind::Unavailable { required: 1, alive: 0 }, why));
            }
            runtime::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Replaces the request by deleting and creating it. A plain `put` to a directory is not safe while another command
    /// writes the same object.
    pub(crate) async fn request_check(&self, entropy: &Entropy) -> Result<(), Error> {
        self.target.delete(&request_path()).await?;
        self.create(&request_path(), &entropy.u64(), entropy).await
    }

    /// Returns a node whose follower has not finished the newest check, and the last answer of this follower.
    pub(crate) async fn first_unchecked(
        &self,
        nodes: &[NodeId],
    ) -> Result<Option<(NodeId, Option<CheckAnswer>)>, Error> {
        let requested = self.requested_check().await?;
        for node in nodes {
            let answer = self.check_answer(*node).await?;
            if !answer.zip(requested).is_some_and(|(answer, number)| answer.has_finished(number)) {
                return Ok(Some((*node, answer)));
            }
        }
        Ok(None)
    }

    /// Returns the number of the newest request. A forged request counts as none.
    pub(super) async fn requested_check(&self) -> Result<Option<u64>, Error> {
        Ok(split_fault(self.read(&request_path()).await)?.unwrap_or_default())
    }

    pub(super) async fn check_answer(&self, node: NodeId) -> Result<Option<CheckAnswer>, Error> {
        Ok(split_fault(self.read(&answer_path(node)).await)?.unwrap_or_default())
    }

    pub(super) async fn answer_check(&self, node: NodeId, answer: CheckAnswer) -> Result<(), Error> {
        let path = answer_path(node);
        self.target.put(&path, self.encode(&path, &answer)).await
    }
}
