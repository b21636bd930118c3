//! Runs a replica whose state is not in an LSM tree. Its owner stores the state together with a [`Checkpoint`].
//!
//! Such a replica writes no truncated states, and neither sends nor receives snapshots. So it must be the only member.

use api::StateMachine;
use core_types::{DecodeError, Decoder, Encoder, Error, Lsn};
use raft::eraftpb::{ConfState, HardState};

use super::{RaftReplica, RecoveredReplica, ReplicaConfig, membership::Members};
use crate::wal_records::{
    BOOTSTRAP_INDEX, BOOTSTRAP_TERM, RaftRecord, bootstrap_hard_state, put_hard_state, put_members,
    take_hard_state, take_members,
};

/// The Raft state at the last applied entry. A replica continues from it after a restart.
#[derive(Clone, Debug, PartialEq)]
pub struct Checkpoint {
    index: u64,
    term: u64,
    members: ConfState,
    hard_state: HardState,
}

impl Checkpoint {
    /// Returns the checkpoint of a new group.
    pub fn initial(members: &Members) -> Checkpoint {
        let (members, hard_state) = (members.to_conf(), bootstrap_hard_state());
        Checkpoint { index: BOOTSTRAP_INDEX, term: BOOTSTRAP_TERM, members, hard_state }
    }

    pub fn encode(&self, out: &mut Encoder) {
        out.varint(self.index);
        out.varint(self.term);
        put_members(out, &self.members);
        put_hard_state(out, &self.hard_state);
    }

    pub fn decode(reader: &mut Decoder<'_>) -> Result<Checkpoint, DecodeError> {
        let (index, term) = (reader.varint("applied index")?, reader.varint("applied term")?);
        Ok(Checkpoint { index, term, members: take_members(reader)?, hard_state: take_hard_state(reader)? })
    }
}

impl RaftReplica {
    /// Creates a replica whose `machine` has the state of `checkpoint`. `records` are the last records of the group in
    /// the WAL. They may begin before the checkpoint.
    ///
    /// # Errors
    /// `Corrupt` if entries are missing between the checkpoint and the records.
    pub fn from_checkpoint(
        config: ReplicaConfig,
        machine: Box<dyn StateMachine>,
        checkpoint: Checkpoint,
        records: Vec<(Lsn, RaftRecord)>,
    ) -> Result<RaftReplica, Error> {
        let Checkpoint { index, term, members, hard_state } = checkpoint;
        let mut recovered =
            RecoveredReplica { initial_members: members, has_truncated_state: true, ..Default::default() };
        recovered.storage.hard_state = hard_state;
        recovered.storage.compact(index, term);
        for (lsn, record) in records {
            match record {
                // The state contains this entry, which has replaced all earlier records of later entries.
                RaftRecord::Entry(entry) if entry.index <= index => {
                    recovered.storage.reset_to(index, term);
                    recovered.entry_locations.clear();
                }
                record => recovered.visit(lsn, record)?,
            }
        }
        let recovered = recovered.check(config.group)?;
        RaftReplica::with_tree(config, machine, recovered, None)
    }

    /// Returns the checkpoint for the present state of the state machine.
    pub fn checkpoint(&self) -> Checkpoint {
        let (store, (index, term)) = (self.core.store(), self.truncated_state);
        Checkpoint { index, term, members: store.conf_state.clone(), hard_state: store.hard_state.clone() }
    }

    /// Returns the LSN of the first entry that is in the WAL and not applied yet. The WAL must keep it.
    pub fn first_unapplied_lsn(&self) -> Option<Lsn> {
        self.entry_locations.front().map(|location| location.lsn)
    }

    /// Records that the state in memory contains the entries up to `index`, whose term is `term`.
    pub(super) fn advance_checkpoint(&mut self, index: u64, term: u64) {
        while self.entry_locations.pop_front_if(|location| location.index <= index).is_some() {}
        self.replica_values.clear();
        self.truncated_state = (index, term);
    }
}
