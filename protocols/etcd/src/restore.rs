//! Restores a snapshot of etcd, which an operator sends in parts.
//!
//! [`SnapshotFile`] checks the file and divides it into parts. The node that receives a part proposes it as an entry of
//! the log ([`restore`]), so all replicas get it. `key_store/restoration.rs` explains the steps.

mod snapshot_file;
#[cfg(test)]
mod tests;

use api::{Action, KeyInterval, Permission, Principal, ResourceName, StateChanges, Store, future_of};
use bytes::Bytes;
use core_types::{Decoder, Error, GroupId};
use prost::Message;

use crate::entry::{Command, Entry, Outcome, RestoreStep, SnapshotPart};

pub use snapshot_file::SnapshotFile;

/// Size at which a part is complete, in bytes. Entries of other Raft groups wait while a part is applied.
const PART_BYTES: usize = 128 << 10;
/// Maximum size of a part, in bytes. It may end with a key that has the largest possible value.
pub const MAX_SNAPSHOT_PART_BYTES: usize = StateChanges::MAX_VALUE_BYTES + 2 * PART_BYTES;

/// Executes a step for an operator, who needs the permission to write all keys. `group` is the Raft group of the keys.
/// Returns the number of the step that has to follow: the same step again, or the next one.
///
/// # Errors
/// `Invalid` if the store rejects the step. After `Busy` and `Uncertain`, the caller should repeat the step.
pub async fn restore(
    store: &Store,
    principal: &Principal,
    group: GroupId,
    step: RestoreStep,
) -> Result<u64, Error> {
    let all_keys = || ResourceName::Keys(KeyInterval::all());
    store.authorizer.check(principal, Permission::Write, &all_keys())?;
    let permit = store.authorizer.authorize_state(principal, Action::Write, group, all_keys)?;
    let entry = Bytes::from(Entry::from(Command::Restore(step)).encode_to_vec());
    let result = future_of(|done| store.state_machines.propose(permit, group, entry.into(), done));
    let response = Outcome::decode(result.await?)?.response;
    let next_step = response.map_err(|error| Error::invalid(error.message))?;
    Ok(Decoder::new(&next_step).u64("number of a step")?)
}

/// Returns the parts of a snapshot without keys. They end a restoration of which the rest is missing.
pub fn empty_snapshot() -> [Vec<u8>; 2] {
    let first = SnapshotPart { revision: 1, ..SnapshotPart::default() };
    let last = SnapshotPart { is_last: true, ..SnapshotPart::default() };
    [first, last].map(|part| part.encode_to_vec())
}
