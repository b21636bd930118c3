//! Checks short histories a second time, independently of `checker.rs`. The library `porcupine-rs` searches for an
//! order that explains the history of one short-lived znode. The search does not use zxids, only what clients observed
//! and when. If the search rejects a history that `checker.rs` accepts, one of the checkers has a bug, or the server
//! returned a wrong zxid.
//!
//! Tests of other objects search with a model of their own ([`search_each`]).

use std::{collections::BTreeMap, fmt::Display, time::Duration};

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};

use super::{
    client::SHORT,
    history::{ObservedZnode, Op, OpKind, OpOutcome, ZnodeChange},
};

/// Maximum number of unanswered writes in a history. Each such write may take effect at any later time, so a search
/// with more such writes could take too long.
const UNKNOWN_MAX: usize = 8;
/// Time limit for a search, far above the usual time.
const LIMIT: Duration = Duration::from_secs(5);

const NO_NODE: i32 = -101;
const BAD_VERSION: i32 = -103;
const NODE_EXISTS: i32 = -110;

/// The result of all searches.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Found {
    /// Number of linearizable histories, which some order of the requests explains.
    pub(crate) sound: usize,
    /// Number of histories with too many unknown outcomes, or whose search took too long.
    pub(crate) unclear: usize,
    /// Names of the objects whose history is not linearizable. The name of a znode is its path.
    pub(crate) unsound: Vec<String>,
}

/// Checks the history of each short-lived znode in `ops`.
pub(crate) fn search(ops: &[Op]) -> Found {
    let mut znodes: BTreeMap<&str, Vec<Operation<Znode>>> = BTreeMap::new();
    for op in ops {
        let path = match &op.op_kind {
            OpKind::Write(changes) if changes.len() == 1 => changes[0].path(),
            OpKind::Read(path) if op.answer != OpOutcome::Unknown => path,
            _ => continue,
        };
        if path.starts_with(SHORT) {
            znodes.entry(path).or_default().push(operation(op));
        }
    }
    search_each(znodes)
}

/// Checks the history of each object in `histories`. Requests without an answer must have the return time [`i64::MAX`].
pub(crate) fn search_each<M: Model>(histories: BTreeMap<impl Display, Vec<Operation<M>>>) -> Found {
    let mut found = Found::default();
    for (name, ops) in histories {
        let unknown = ops.iter().filter(|op| op.return_time == i64::MAX).count();
        let verdict = (unknown <= UNKNOWN_MAX).then(|| check_operations_timeout::<M>(&ops, LIMIT));
        match verdict {
            Some(CheckResult::Ok) => found.sound += 1,
            Some(CheckResult::Illegal) => found.unsound.push(name.to_string()),
            Some(CheckResult::Unknown) | None => found.unclear += 1,
        }
    }
    found
}

fn operation(op: &Op) -> Operation<Znode> {
    // A request without an answer may take effect at any later time.
    let return_time = if op.answer == OpOutcome::Unknown { i64::MAX } else { op.ended_us as i64 };
    Operation { client_id: None, call_time: op.began_us as i64, return_time, op: op.clone(), metadata: None }
}

/// The model of one znode. Its state is the version and the value, or `None` if the znode does not exist.
#[derive(Clone)]
struct Znode;

type State = Option<(i32, u64)>;

impl Model for Znode {
    type State = State;
    type Op = Op;
    type Metadata = ();

    fn init() -> State {
        None
    }

    fn step(before: &State, op: &Op) -> (bool, State) {
        let (error, after) = match &op.op_kind {
            OpKind::Write(changes) => apply(*before, &changes[0]),
            _ => (0, *before),
        };
        let is_possible = match &op.answer {
            OpOutcome::Unknown => true,
            OpOutcome::Refused { error: returned, .. } => *returned == error,
            OpOutcome::Done { saw, .. } => error == 0 && seen(saw[0].1) == after,
        };
        (is_possible, after)
    }
}

/// Applies a change. Returns the error code, or 0, and the new state.
fn apply(before: State, change: &ZnodeChange) -> (i32, State) {
    match (change, before) {
        (ZnodeChange::Create { value, .. }, None) => (0, Some((0, *value))),
        (ZnodeChange::Create { .. }, Some(_)) => (NODE_EXISTS, before),
        (_, None) => (NO_NODE, None),
        (ZnodeChange::Delete { .. }, Some(_)) => (0, None),
        (ZnodeChange::Set { version: Some(wanted), .. }, Some((version, _))) if *wanted != version => {
            (BAD_VERSION, before)
        }
        (ZnodeChange::Set { value, .. }, Some((version, _))) => (0, Some((version + 1, *value))),
    }
}

fn seen(observed_znode: ObservedZnode) -> State {
    match observed_znode {
        ObservedZnode::There(detail) => Some((detail.version, detail.value)),
        ObservedZnode::Absent | ObservedZnode::Named => None,
    }
}
