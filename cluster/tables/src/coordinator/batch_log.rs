//! Coordinates logged batches whose partitions are stored on different nodes.
//!
//! If the same nodes store all partitions, a single record in the log of each node makes the batch atomic. Otherwise,
//! the coordinator takes three steps:
//!
//! 1. It stores a *record* of the whole batch on the owners of one of the partitions, and waits until a majority of
//!    them has it on disk.
//! 2. It writes the parts of the batch like any other write, at the client's consistency level.
//! 3. It deletes the record.
//!
//! If the coordinator does not finish, the nodes with the record write the parts ([`super::batch_log_search`]). All
//! changes keep their timestamps, so it does no harm to write them again. Nothing is written before the first step has
//! succeeded. So every part reaches its owners, or none does if no node has kept the record.

use std::{slice, sync::Weak};

use api::{Completion, Consistency, EntryOrigin, on_completion};
use core_types::{Error, ErrorKind, Mutation, NodeId};
use quorum::WriteRound;

use super::{
    TablesHandle,
    write::{OwnWrite, OwnerGroup, WriteOrigin},
};
use crate::{
    batch_log_record::BatchId,
    replica_writes::{add_ring, append_mutations, planned_schema, send_mutations},
    write_messages::{StoreRequest, WriteLevel},
    write_parts::split_completion,
    write_round::WRITE_LIMIT,
};

/// A logged batch whose record is being stored.
struct LoggedBatch {
    tables: Weak<TablesHandle>,
    id: BatchId,
    parts: Vec<Mutation>,
    consistency: Consistency,
    /// Number of replicas that must confirm each part. The highest one, if the parts need different numbers.
    required: u32,
    /// Epoch of the schema that contains the tables.
    schema_epoch: u64,
    completion: Completion<()>,
}

impl TablesHandle {
    /// Writes a logged batch. `groups` contains its mutations, by the owners of their partitions.
    pub(super) fn write_logged(
        &self,
        groups: Vec<OwnerGroup>,
        level: WriteLevel<'_>,
        completion: Completion<()>,
    ) {
        let schema_epoch = self.context.published.schema().epoch;
        let required = groups.iter().map(|group| group.plan.requirement.required()).max().unwrap_or(1);
        let (id, parts, record) = match self.prepare_logged(groups, level) {
            Ok(prepared) => prepared,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let (tables, consistency) = (self.own.clone(), level.consistency);
        let batch = LoggedBatch { tables, id, parts, consistency, required, schema_epoch, completion };
        record.begin(self, on_completion(move |recorded: Result<(), Error>| batch.on_recorded(recorded)));
    }

    /// Checks a batch, and prepares the write of its record. The client must get most errors before anything is
    /// written.
    fn prepare_logged(
        &self,
        groups: Vec<OwnerGroup>,
        level: WriteLevel<'_>,
    ) -> Result<(BatchId, Vec<Mutation>, OwnWrite), Error> {
        for OwnerGroup { plan, .. } in &groups {
            WriteRound::begin(plan.replicas, plan.requirement)?;
        }
        let (owners, round) = self.plan_record(&groups, level)?;
        // The owners of the record must know all tables, because they may have to write the parts.
        let mut rings = Vec::new();
        let known_rings = groups.iter().flat_map(|group| &group.rings);
        known_rings.for_each(|(table, version)| add_ring(&mut rings, *table, *version));
        let parts: Vec<Mutation> = groups.into_iter().flat_map(|group| group.mutations).collect();
        self.context.check_room_for(&parts)?;
        // The batch is in memory twice: as parts, and in the record.
        let bytes = parts.iter().map(Mutation::memory_bytes).sum::<usize>();
        let reservation = self.context.admit(2 * bytes)?;
        let entries = self.context.index_entries_of(&parts, EntryOrigin::NewWrite)?;
        let time = self.context.timestamps.next(&self.log);
        let id = BatchId { time, coordinator: self.local, owners };
        let record = id.record_of(&parts);
        let schema = planned_schema(&self.context, rings, self.context.hybrid_now());
        let request = StoreRequest::new(&schema, slice::from_ref(&record));
        // No owner of a part may reject it later because it is too long together with its index entries.
        let entries_bytes = entries.iter().map(Mutation::memory_bytes).sum::<usize>();
        self.check_record(request.record().len() + entries_bytes)?;
        let write = OwnWrite {
            mutations: Vec::new(),
            entries: vec![record],
            record: request.record(),
            request: request.bytes,
            owners: id.owners.clone(),
            round,
            reservation,
            has_time_limit: true,
        };
        Ok((id, parts, write))
    }

    /// Chooses the nodes that store the record of a batch: the owners of one of its partitions, as many as possible.
    ///
    /// The record names its nodes for as long as it exists, whatever the ring says. A majority of them must confirm it,
    /// even while owners change. Otherwise, [`super::batch_log_search`] could take the batch for a finished one.
    fn plan_record(
        &self,
        groups: &[OwnerGroup],
        level: WriteLevel<'_>,
    ) -> Result<(Vec<NodeId>, WriteRound), Error> {
        let begin = |OwnerGroup { plan, .. }: &OwnerGroup| -> Result<(Vec<NodeId>, WriteRound), Error> {
            let (replicas, requirement) =
                self.context.plan_record(level.consistency, &plan.info, &plan.range, level.region)?;
            let round = WriteRound::begin(replicas, requirement)?;
            Ok((replicas.members(replicas.all()).collect(), round))
        };
        // If this node is among the owners, it need not wait for as many others.
        let rank = |(owners, _): &(Vec<NodeId>, WriteRound)| (owners.len(), owners.contains(&self.local));
        let mut chosen = Err(Error::bug("a batch has no partitions"));
        for group in groups {
            let possible = begin(group);
            if possible.as_ref().ok().map(rank) >= chosen.as_ref().ok().map(rank) {
                chosen = possible;
            }
        }
        chosen
    }

    /// Stores a mutation on each of these nodes, which may include this one. They accept the mutation without checks,
    /// because it is a part of a recorded batch, or a change of the record. `completion` gets an error if a node has
    /// not confirmed the mutation.
    pub(super) fn store_on(&self, nodes: &[NodeId], mutation: &Mutation, completion: Completion<()>) {
        for (node, completion) in nodes.iter().zip(split_completion(completion, nodes.len())) {
            let done = move |outcome: Result<(), Error>| completion.complete(outcome);
            if *node == self.local {
                append_mutations(&self.context, &self.log, vec![mutation.clone()], done);
            } else {
                send_mutations(&self.context, *node, slice::from_ref(mutation), WRITE_LIMIT, done);
            }
        }
    }
}

impl LoggedBatch {
    /// Writes the parts if enough nodes have the record.
    fn on_recorded(self, recorded: Result<(), Error>) {
        // Without the tables, the node is stopping. Dropping the completion reports this.
        let Some(tables) = self.tables.upgrade() else { return };
        let LoggedBatch { tables: own, id, parts, consistency, required, schema_epoch, completion } = self;
        match recorded {
            Ok(()) => {}
            // If a table was truncated, the protocol repeats the batch with the new id. So this node must know this id
            // first.
            Err(cause) if cause.kind == ErrorKind::NotFound => {
                let context = &tables.context;
                return context.after_schema(
                    schema_epoch + 1,
                    WRITE_LIMIT,
                    Box::new(move |_| completion.complete(Err(cause))),
                );
            }
            Err(cause) => return completion.complete(Err(not_logged(cause))),
        }
        // If this node was suspended meanwhile, the others have finished the batch.
        if let Err(cause) = tables.context.check_age(id.accepted_at()) {
            return completion.complete(Err(unfinished(cause, required)));
        }
        let written = on_completion(move |written: Result<(), Error>| {
            let is_written = written.is_ok();
            completion.complete(written.map_err(|cause| unfinished(cause, required)));
            // After an error, the nodes with the record will write the parts again.
            if is_written && let Some(tables) = own.upgrade() {
                tables.store_on(&id.owners, &id.deletion(), on_completion(|_: Result<(), Error>| ()));
            }
        });
        let level = WriteLevel { consistency, region: &tables.context.settings.region };
        tables.write_to_owners(parts, level, WriteOrigin::Client { is_atomic: false }, written);
    }
}

/// Returns the error for the client of a batch whose record was not confirmed by enough nodes.
fn not_logged(cause: Error) -> Error {
    match cause.kind {
        ErrorKind::Uncertain { received, required } => {
            Error { kind: ErrorKind::BatchNotLogged { received, required }, ..cause }
        }
        // No node has the record, so the batch has no effect.
        _ => cause,
    }
}

/// Returns the error for the client of a batch that was recorded, but not written in time. Whatever has happened, the
/// batch will take effect. `required` replicas had to confirm each part.
fn unfinished(cause: Error, required: u32) -> Error {
    let kind = match cause.kind {
        kind @ ErrorKind::Uncertain { .. } => kind,
        ErrorKind::Unavailable { required, .. } => ErrorKind::Uncertain { received: 0, required },
        _ => ErrorKind::Uncertain { received: 0, required },
    };
    Error { kind, ..cause }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_its_record_is_stored_a_batch_is_never_reported_as_rejected() {
        let uncertain = ErrorKind::Uncertain { received: 1, required: 2 };
        let reported = |kind| unfinished(Error::new(kind, "?"), 2).kind;
        assert_eq!(reported(uncertain), uncertain);
        let unavailable = ErrorKind::Unavailable { required: 3, alive: 2 };
        assert_eq!(reported(unavailable), ErrorKind::Uncertain { received: 0, required: 3 });
        for kind in [ErrorKind::Busy, ErrorKind::NotFound, ErrorKind::Moved, ErrorKind::Invalid] {
            assert_eq!(reported(kind), ErrorKind::Uncertain { received: 0, required: 2 });
        }
        let unrecorded = |kind| not_logged(Error::new(kind, "?")).kind;
        assert_eq!(unrecorded(uncertain), ErrorKind::BatchNotLogged { received: 1, required: 2 });
        assert_eq!(unrecorded(ErrorKind::Busy), ErrorKind::Busy);
    }
}
