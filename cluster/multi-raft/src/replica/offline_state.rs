//! Computes the state of a replica whose node does not run, for checks of its files.

use api::StateMachine;
use core_types::Error;

use super::{RaftReplica, RecoveredReplica, ReplicaConfig};
use crate::state_store::LsmStateStore;

/// Applies all entries in the log of a replica to `state`, whose memtables the caller must never flush.
///
/// The stored commit index may lag behind the entries that the node has acted on. So the last entries count as
/// committed too, although a later leader may replace them.
///
/// # Errors
/// If the state and the log do not fit together, or if an entry cannot be applied.
pub fn apply_whole_log(
    config: ReplicaConfig,
    machine: Box<dyn StateMachine>,
    mut recovered: RecoveredReplica,
    state: LsmStateStore,
) -> Result<(), Error> {
    let group = config.group;
    let last = recovered.storage.last();
    recovered.storage.hard_state.commit = last;

    // The log may name members from before a recovery of the cluster. The caller does not know of such a recovery, so
    // all entries are treated as older than it.
    let config = ReplicaConfig { recovered_from: last + 1, ..config };
    let mut replica = RaftReplica::new(config, machine, recovered, state)?;

    // This call applies the committed entries. The replica gets no messages and no ticks, so it does nothing else.
    replica.prepare_records(usize::MAX);
    match replica.failed {
        Some(cause) => Err(cause),
        None if replica.applied < last => {
            Err(Error::busy(format!("Raft group {group} is halted or damaged")))
        }
        None => Ok(()),
    }
}
