//! Fills the store with a snapshot of etcd.
//!
//! The snapshot may be larger than memory, so it arrives in steps, each in an entry of the log. Step 0 deletes what the
//! store still has, such as the remains of an earlier attempt. It is repeated until nothing is left. Each later step
//! adds versions of keys, in the order of their revisions, so that the newest version of each key remains. The last one
//! sets the revision. Until then, the store rejects all other requests, and has no leases.
//!
//! The sender repeats a step if it does not know the outcome. The number of the step shows whether it is new.

use api::{ReadError, ReadTier};
use bytes::Bytes;
use prost::Message;
use protocol_common::grpc::Code;

use super::{
    commands::change_alarms,
    records::{self, COUNTERS},
    state::State,
    transaction::is_storable,
    view::QueryError,
};
use crate::{
    entry::{RestoreStep, SnapshotPart},
    errors::EtcdError,
    messages::{AlarmMember, AlarmRequest, KeyValue, alarm_request::AlarmAction},
};

/// Highest revision of a snapshot. As many revisions are left for later changes.
pub(crate) const MAX_REVISION: i64 = i64::MAX / 2;
/// Maximum size of the records that one step deletes, in bytes.
const DELETED_BYTES: usize = 1 << 20;
/// Number of bytes that each record counts in addition to its key and value. Small records take time too.
const RECORD_BYTES: usize = 256;

/// State of the last restoration.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Restoration {
    /// Random number of the restoration.
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    next_step: u64,
    /// Revision of the snapshot.
    #[prost(int64, tag = "3")]
    pub(super) revision: i64,
    /// Step 0 has deleted all records before this one.
    #[prost(bytes = "bytes", tag = "4")]
    next_deleted: Bytes,
    #[prost(bool, tag = "5")]
    pub(super) is_complete: bool,
}

/// Executes a step. Returns the number of the step that has to follow.
pub(super) fn execute(state: &mut State, step: &RestoreStep) -> Result<u64, QueryError> {
    let part = SnapshotPart::decode(step.part.clone());
    let part = part.map_err(|_| rejection("the part of the snapshot cannot be decoded"))?;
    let last = state.counters.restoration.clone();
    let mut restoration = match last.filter(|last| last.id == step.restoration) {
        Some(restoration) => restoration,
        None if step.number == 0 => begin(state, step.restoration, part.revision)?,
        None => return Err(rejection("another restoration has begun in the meantime").into()),
    };
    if step.number < restoration.next_step {
        return Ok(restoration.next_step);
    }
    if step.number > restoration.next_step || restoration.is_complete {
        return Err(rejection("the steps of the restoration are not in order").into());
    }
    if step.number == 0 {
        let is_empty = delete_some(state, &mut restoration)?;
        restoration.next_step = u64::from(is_empty);
    } else {
        add(state, &part, restoration.revision)?;
        restoration.next_step += 1;
        if part.is_last {
            finish(state, &part.alarms, restoration.revision)?;
            restoration.is_complete = true;
        }
    }
    let next_step = restoration.next_step;
    state.counters.restoration = Some(restoration);
    Ok(next_step)
}

/// Begins a restoration, unless the store is in use.
fn begin(state: &State, id: u64, revision: i64) -> Result<Restoration, EtcdError> {
    if !state.is_restoring() && (state.counters.keys > 0 || !state.leases.is_empty()) {
        return Err(rejection("the store has keys or leases already; a snapshot needs an empty store"));
    }
    if !(1..=MAX_REVISION).contains(&revision) {
        return Err(rejection("the revision of the snapshot is invalid"));
    }
    Ok(Restoration { id, revision, ..Restoration::default() })
}

/// Deletes the next records. Returns whether none is left.
fn delete_some(state: &mut State, restoration: &mut Restoration) -> Result<bool, ReadError> {
    let (from, to) = records::all_from(&restoration.next_deleted);
    let mut bytes = 0;
    for record in state.records.scan(&from, &to, ReadTier::Disk)? {
        let (key, value) = record?;
        if bytes >= DELETED_BYTES {
            restoration.next_deleted = key;
            return Ok(false);
        }
        bytes += RECORD_BYTES + key.len() + value.len();
        if key[..] != COUNTERS {
            state.records.set(key, None);
        }
    }
    // The counters are written with every batch from now on, and need not contain this key.
    restoration.next_deleted = Bytes::new();
    (state.counters.keys, state.counters.bytes) = (0, 0);
    state.counters.alarms.clear();
    Ok(true)
}

/// Adds leases and versions of keys to the store.
fn add(state: &mut State, part: &SnapshotPart, revision: i64) -> Result<(), QueryError> {
    if !part.versions.iter().all(|version| is_restorable(version, revision)) {
        return Err(rejection("the snapshot contains an invalid key").into());
    }
    for lease in &part.leases {
        state.records.set(records::lease(lease.id), Some(lease.encode_to_vec()));
    }
    part.versions.iter().try_for_each(|version| state.adopt(version))?;
    Ok(())
}

/// Returns whether a version can be restored from a snapshot with this revision.
pub(crate) fn is_restorable(version: &KeyValue, revision: i64) -> bool {
    let is_deleted = version.version == 0;
    let has_revisions = (1..=revision).contains(&version.mod_revision)
        && (1..=version.mod_revision).contains(&version.create_revision)
        && (1..=MAX_REVISION).contains(&version.version);
    (is_deleted || has_revisions) && !version.key.is_empty() && is_storable(&version.key, &version.value)
}

/// Adds the alarms and leases, and sets the revision of the store.
///
/// The store has no events of the snapshot's revisions. A client that has seen all of them can continue its watches.
/// Other clients have missed events, and so have those that have seen this store before the restoration. All revisions
/// from which they may continue must be compacted.
fn finish(state: &mut State, alarms: &[AlarmMember], snapshot_revision: i64) -> Result<(), ReadError> {
    for AlarmMember { member_id, alarm } in alarms {
        let (action, member_id, alarm) = (AlarmAction::Activate.into(), *member_id, *alarm);
        change_alarms(&mut state.counters.alarms, &AlarmRequest { action, member_id, alarm });
    }
    let revision = snapshot_revision.max(state.counters.revision + 1) + 1;
    state.counters.revision = revision;
    state.counters.compacted = revision;
    state.counters.previously_compacted = None;
    state.counters.removed = revision;
    state.read_leases()
}

/// Returns the error for a step that cannot be executed.
fn rejection(why: &'static str) -> EtcdError {
    EtcdError::new(Code::FailedPrecondition, why)
}
