//! Makes restore points while faults happen, and restores one of them.
//!
//! ```text
//! points      lets random nodes make points, and uploads them later
//! rollback    chooses an uploaded point, and replaces all disks by its files
//! ```
//! A seed runs twice. The first run makes and uploads the points. The second run is the same up to the *moment* of one
//! of them: the event in which its coordinator would send `resume`. Instead, all nodes lose power, and get the files
//! that the first run has uploaded. So clients and checkers know nothing of what came after the point.

mod points;
mod rollback;

use std::collections::BTreeMap;

use backup::Target;
use futures_util::FutureExt;
use runtime::Disk;

pub(crate) use points::PointEvent;
use points::PointProcess;
pub(crate) use rollback::Rollback;

/// Id of the cluster with which a run begins.
const FIRST_CLUSTER: u128 = 0x51d;

/// The restore points of a run.
pub(crate) struct RestorePoints {
    /// Id of the cluster, which a rollback changes.
    pub(crate) cluster: u128,
    target: Target,
    processes: BTreeMap<usize, PointProcess>,
    /// The events that may be the moment of a point, by the coordinator's wall time in milliseconds. `None` if a point
    /// with this time cannot be restored.
    moments: BTreeMap<u64, Option<Moment>>,
    /// The rollback that is still to come.
    rollback: Option<Rollback>,
    /// True from a rollback until the catalog has the id of the new cluster. No node may join meanwhile.
    pub(crate) is_registering: bool,
}

/// An event of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Moment {
    number: u64,
    /// Hash of the trace before the event.
    trace_hash: u64,
}

impl RestorePoints {
    pub(crate) fn new(rollback: Option<Rollback>) -> RestorePoints {
        RestorePoints::of_cluster(FIRST_CLUSTER, rollback)
    }

    fn of_cluster(cluster: u128, rollback: Option<Rollback>) -> RestorePoints {
        let target = Target::of_disk(Disk::in_memory());
        at_once(target.claim(cluster)).expect("an empty target belongs to no cluster");
        let (processes, moments) = Default::default();
        RestorePoints { cluster, target, processes, moments, rollback, is_registering: false }
    }

    /// Drops the attempt and the waiting points of a host whose process ends.
    pub(crate) fn on_crash(&mut self, host: usize) {
        self.processes.remove(&host);
    }
}

/// Runs an operation of the crate `backup` in one poll. Turns off the budget of `tokio`, which would make a long one yield.
fn at_once<T>(operation: impl Future<Output = T>) -> T {
    tokio::task::unconstrained(operation).now_or_never().expect("nothing waits for a disk in memory")
}
