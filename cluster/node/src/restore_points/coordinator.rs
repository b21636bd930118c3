//! Leads the nodes through the steps of a restore point.
//!
//! The futures of this module need no async runtime, so a simulation can poll them. All their waits are limited.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use api::{BackupSchedule, CATALOG_GROUP, CompletionFuture};
use bytes::Bytes;
use catalog::{CatalogCommand, CommandProposer, join, record};
use core_types::{Error, NodeId};
use rpc::ServiceId;

use super::{
    gaps::{self, Copies},
    message::{PointDescription, Request, Step, UploadStatus},
    participant::{ATTEMPT_LIMIT, CapturedPoint, PAUSE_LIMIT, Participant, PointReceiver},
};
use crate::majorities::has_majority_of_voters;

/// Time limit for `prepare`. The other steps must fit into the rest of the attempt.
const PREPARE_LIMIT: Duration = ATTEMPT_LIMIT.saturating_sub(Duration::from_secs(1));
/// Time limit for requests other than `prepare` that are sent while no WAL is paused.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

/// Makes restore points from one node. Clones refer to the same node.
#[derive(Clone)]
pub struct PointCoordinator {
    pub(crate) local: Arc<Participant>,
    pub(crate) catalog: Arc<dyn CommandProposer>,
}

/// Says why an attempt has made no restore point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PointFailure {
    /// The node whose step has failed, if one has.
    pub node: Option<NodeId>,
    pub cause: Error,
}

/// The nodes of an attempt. Dropping this value cancels the attempt on those that have not kept the point.
struct RunningAttempt<'a> {
    coordinator: &'a PointCoordinator,
    number: u64,
    nodes: &'a BTreeSet<NodeId>,
}

impl PointCoordinator {
    /// Sets the receiver of this node's points. Must be called before the first point. A second call has no effect.
    pub fn set_receiver(&self, receiver: Arc<dyn PointReceiver>) {
        self.local.set_receiver(receiver);
    }

    /// Sets the cluster's schedule of backups, or removes it.
    pub fn set_schedule(&self, schedule: Option<BackupSchedule>) -> CompletionFuture<u64> {
        let command = CatalogCommand::SetBackup { cluster: self.local.identity.cluster, schedule };
        api::future_of(|completion| self.catalog.propose_command(&command, completion))
    }

    /// Asks the members of the cluster how their uploads are doing. The result lacks the nodes that do not answer.
    pub async fn upload_statuses(&self, schedule: u64) -> BTreeMap<NodeId, UploadStatus> {
        let cluster = self.local.context.published.cluster();
        let live = cluster.members().map(|node| node.id).filter(|node| cluster.is_live(*node));
        let calls: Vec<_> =
            live.map(|node| (node, self.call(node, Request::Status { schedule }, ANSWER_LIMIT))).collect();
        let mut statuses = BTreeMap::new();
        for (node, call) in calls {
            let status = call.await.ok().and_then(|answer| record::decode(&answer, "status of uploads").ok());
            statuses.extend(status.map(|status| (node, status)));
        }
        statuses
    }

    /// Makes a restore point of these nodes. Each of them passes its files to its [`PointReceiver`]. The time of the
    /// point is later than `previous_ms`, also if the clock has gone back.
    pub async fn make(
        &self,
        nodes: &BTreeSet<NodeId>,
        schedule: u64,
        previous_ms: u64,
    ) -> Result<PointDescription, PointFailure> {
        let attempt = RunningAttempt { coordinator: self, number: self.local.entropy.u64(), nodes };
        let mut description = attempt.capture().await?;
        description.time_ms = description.time_ms.max(previous_ms + 1);
        attempt.step(Step::Keep { schedule, description: description.clone() }, ANSWER_LIMIT).await?;
        Ok(description)
    }

    /// Makes a restore point of this node alone, and returns its files.
    ///
    /// # Errors
    /// `Busy` if another attempt may succeed. `Unsupported` if the cluster has other nodes. `Corrupt` if the node lacks
    /// data.
    pub async fn capture_alone(&self) -> Result<CapturedPoint, Error> {
        let own = self.local.identity.node;
        if self.local.context.published.cluster().remaining_nodes().any(|node| node.id != own) {
            return Err(Error::unsupported(
                "snapshots are for clusters of one node; `holdfast backup start` saves a cluster of several",
            ));
        }
        let attempt =
            RunningAttempt { coordinator: self, number: self.local.entropy.u64(), nodes: &[own].into() };
        let description = attempt.capture().await.map_err(|failure| failure.cause)?;
        if !description.gaps.is_empty() {
            let gaps = description.gaps.join(", ");
            return Err(Error::corrupt(format!(
                "files of this node are missing, damaged or still being checked ({gaps}): see `holdfast status`"
            )));
        }
        self.local.take(attempt.number, description)
    }

    fn call(&self, node: NodeId, request: Request, limit: Duration) -> CompletionFuture<Bytes> {
        let (completion, answer) = api::completion();
        let rpc = &self.local.context.rpc;
        if node != self.local.identity.node {
            rpc.call(node, ServiceId::RestorePoints, record::encode(&request).into(), limit, completion);
            return answer;
        }
        // The disk of this node may hang too. So a timer fails the request if it expires before the answer.
        let completion = Arc::new(runtime::sync::Mutex::new(Some(completion)));
        let complete = move |outcome| {
            let first = completion.lock().take();
            first.into_iter().zip([outcome]).for_each(|(completion, outcome)| completion.complete(outcome));
        };
        let on_timer = complete.clone();
        rpc.after(limit, Box::new(move || on_timer(Err(Error::busy("the disk did not answer in time")))));
        self.local.handle(request, api::on_completion(complete));
        answer
    }
}

impl RunningAttempt<'_> {
    /// Takes all steps before `keep`.
    async fn capture(&self) -> Result<PointDescription, PointFailure> {
        let context = &self.coordinator.local.context;
        let is_present = |node| self.nodes.contains(&node);
        let status = context.status().await.map_err(|cause| PointFailure { node: None, cause })?;
        if status
            .groups
            .iter()
            .any(|it| it.group == CATALOG_GROUP && !has_majority_of_voters(it, &is_present))
        {
            let cause = Error::busy("too few nodes can take part: a restored cluster would have no majority");
            return Err(PointFailure { node: None, cause });
        }
        if context.clock.confirmed().is_none() {
            return Err(PointFailure {
                node: None,
                cause: Error::busy("the clocks of the nodes do not agree"),
            });
        }
        self.step(Step::Prepare, PREPARE_LIMIT).await?;
        self.step(Step::Mark, PAUSE_LIMIT).await?;
        let time_ms = context.clock.wall_millis();
        let published = &context.published;
        let cluster = published.cluster();
        let schema = published.schema();
        let topics = published.topics();
        let mut copies = Copies::default();
        for (node, answer) in self.step(Step::Resume, PAUSE_LIMIT).await? {
            copies.add(node, &answer).map_err(|cause| PointFailure { node: Some(node), cause })?;
        }

        let (present, absent): (Vec<_>, Vec<_>) =
            cluster.remaining_nodes().partition(|node| is_present(node.id));
        let mut nodes: BTreeMap<_, _> = self.nodes.iter().map(|node| (*node, None)).collect();
        nodes.extend(present.into_iter().map(|node| (node.id, join::address_of(node))));
        let gaps = gaps::find(&status.groups, &schema, &topics, &cluster, &copies);
        Ok(PointDescription {
            time_ms,
            nodes,
            absent_nodes: absent.iter().map(|node| node.id).collect(),
            gaps,
        })
    }

    /// Sends a step to all nodes, and waits for their answers.
    async fn step(&self, step: Step, limit: Duration) -> Result<Vec<(NodeId, Bytes)>, PointFailure> {
        let mut answers = Vec::new();
        for (node, answer) in self.send(&step, limit) {
            answers.push((node, answer.await.map_err(|cause| PointFailure { node: Some(node), cause })?));
        }
        Ok(answers)
    }

    fn send(&self, step: &Step, limit: Duration) -> Vec<(NodeId, CompletionFuture<Bytes>)> {
        let request = || Request::Step { attempt: self.number, step: step.clone() };
        self.nodes.iter().map(|node| (*node, self.coordinator.call(*node, request(), limit))).collect()
    }
}

impl Drop for RunningAttempt<'_> {
    fn drop(&mut self) {
        // A node that does not get this request ends the attempt by itself.
        drop(self.send(&Step::Cancel, ANSWER_LIMIT));
    }
}
