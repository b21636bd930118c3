//! Defines the requests for restore points, and their answers. Both are MessagePack records.

use std::{collections::BTreeMap, net::SocketAddr};

use core_types::NodeId;
use serde::{Deserialize, Serialize};

/// A request to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Request {
    /// Asks for the [`UploadStatus`] under the schedule that was started at this time.
    Status { schedule: u64 },
    /// Takes a step of the attempt with this random number. The answer to `Resume` lists the data of which the node has
    /// no whole copy. This answer is empty if the node lacks nothing. The answers to all other steps are always empty.
    Step { attempt: u64, step: Step },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Step {
    Prepare,
    Mark,
    Resume,
    Keep { schedule: u64, description: PointDescription },
    Cancel,
}

/// Describes a restore point. All its nodes get the same description.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointDescription {
    /// Time at which the WALs of all nodes were paused, in milliseconds since 1970.
    pub time_ms: u64,
    /// The nodes whose files the point contains, each with its address for other nodes.
    pub nodes: BTreeMap<NodeId, Option<SocketAddr>>,
    /// The other members of the cluster.
    pub absent_nodes: Vec<NodeId>,
    /// Names the data that may lack acknowledged writes, because too many of its replicas are absent or damaged. The
    /// restore point is *complete* if this list is empty.
    pub gaps: Vec<String>,
}

/// Says how the uploads of one node are doing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadStatus {
    /// `true` if the node can upload another point now.
    pub is_ready: bool,
    /// Number of the point's files that are uploaded, and number of all its files. `None` between two uploads.
    pub progress: Option<(u64, u64)>,
    /// Set from a failure until the next success.
    pub failure: Option<UploadFailure>,
    /// Time of the newest restore point that the node has seen in the target, in milliseconds since 1970.
    pub last_point_ms: Option<u64>,
    /// Like `last_point_ms`, for the points that are complete.
    pub last_complete_ms: Option<u64>,
    /// `true` once the target has a point that was made under the current schedule.
    pub has_new_point: bool,
    /// What the node knows of the standby.
    pub standby: StandbyStatus,
    /// Size of this node's files in the target, for all restore points together, in bytes.
    #[serde(default)]
    pub kept_bytes: Option<u64>,
    /// Number of bytes that this node uploads in a day, at its recent rate.
    #[serde(default)]
    pub daily_bytes: Option<u64>,
    /// Says what the target has lost, or why the node cannot remove its unused files there.
    #[serde(default)]
    pub target_problem: Option<String>,
}

/// Says what a node knows of the standby of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandbyStatus {
    /// Number of the promotion attempt that has fenced this node. If it is set, this process serves no clients.
    pub fence: Option<u32>,
    /// `true` if this attempt has promoted the standby.
    pub is_promoted: bool,
    /// The last report of the node's follower.
    pub follower: Option<FollowerReport>,
    /// Says why the node cannot read the fence or the report.
    pub failure: Option<String>,
}

/// Says how far the follower of one node is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerReport {
    /// Address at which other nodes will reach the follower after a promotion.
    pub address: SocketAddr,
    /// See [`crate::DISK_FORMAT`].
    pub disk_format: u32,
    /// Time of the last restore point that the follower has reached, in milliseconds since 1970.
    pub point_ms: Option<u64>,
    /// Says why the follower has not reached the next point.
    pub failure: Option<String>,
    /// `true` if the follower has become a node.
    pub is_promoted: bool,
}

/// Says why a node makes or uploads no restore points.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadFailure {
    /// Time of the first failure since the last success, in milliseconds since 1970.
    pub since_ms: u64,
    /// The latest error.
    pub reason: String,
}
