//! The history of a test: the requests that clients sent to ZooKeeper, and their outcomes.

/// One request of one client, from just before it was sent until its answer arrived.
#[derive(Clone, Debug)]
pub(crate) struct Op {
    /// Id of the client's session.
    pub(crate) session: i64,
    /// Time just before the request was sent, in microseconds. All clients use the same clock.
    pub(crate) began_us: u64,
    /// Time at which the answer had arrived, or at which the client noticed the loss of its connection.
    pub(crate) ended_us: u64,
    pub(crate) op_kind: OpKind,
    pub(crate) answer: OpOutcome,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OpKind {
    /// A create, setData or delete, or a multi of several changes to different znodes.
    Write(Vec<ZnodeChange>),
    /// A getData request.
    Read(String),
    /// A getChildren request for a parent whose children are all sequential.
    List(String),
    /// A request to close the session.
    Close,
    /// No request: the client abandons its session without closing it. The session expires after the timeout
    /// `timeout_us`.
    Abandon { timeout_us: u64 },
    /// No request: an abandoned session has certainly expired by now.
    Expired,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ZnodeChange {
    /// Creates the znode. The name of a sequential znode is `path` followed by a number.
    Create {
        path: String,
        value: u64,
        ephemeral: bool,
        sequential: bool,
    },
    /// Sets the data if the znode has this version, or in any case if `version` is `None`.
    Set {
        path: String,
        value: u64,
        version: Option<i32>,
    },
    Delete {
        path: String,
    },
}

impl ZnodeChange {
    pub(crate) fn path(&self) -> &str {
        match self {
            ZnodeChange::Create { path, .. }
            | ZnodeChange::Set { path, .. }
            | ZnodeChange::Delete { path } => path,
        }
    }

    /// Returns whether the change may affect the znode at `path`.
    pub(crate) fn is_of(&self, path: &str) -> bool {
        match self {
            ZnodeChange::Create { path: asked, sequential: true, .. } => path.starts_with(asked.as_str()),
            change => change.path() == path,
        }
    }

    /// Returns the value that the change writes. No two changes of a history write the same value.
    pub(crate) fn value(&self) -> Option<u64> {
        match self {
            ZnodeChange::Create { value, .. } | ZnodeChange::Set { value, .. } => Some(*value),
            ZnodeChange::Delete { .. } => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OpOutcome {
    /// The request succeeded. A write took effect at this zxid. A read shows the state after this zxid.
    Done { zxid: i64, saw: Vec<(String, ObservedZnode)> },
    /// The server returned an error and changed nothing.
    Refused { zxid: i64, error: i32 },
    /// The connection was lost before the answer arrived. The request may have taken effect or not.
    Unknown,
}

impl OpOutcome {
    pub(crate) fn zxid(&self) -> Option<i64> {
        match self {
            OpOutcome::Done { zxid, .. } | OpOutcome::Refused { zxid, .. } => Some(*zxid),
            OpOutcome::Unknown => None,
        }
    }
}

/// The state of a znode that a request observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObservedZnode {
    Absent,
    /// The znode exists: its name was in a list of children.
    Named,
    There(ObservedStat),
}

/// The part of a znode's Stat that the checker uses, and the znode's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ObservedStat {
    pub(crate) czxid: i64,
    pub(crate) mzxid: i64,
    pub(crate) version: i32,
    /// The session that owns the znode if it is ephemeral, else 0.
    pub(crate) owner: i64,
    pub(crate) value: u64,
}
