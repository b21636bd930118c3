//! Coordinates clients' writes, whether one node stores the rows or several.
//!
//! If this node is an owner of the rows, it appends the write to its own log and sends it to all other owners at the
//! same time. The client gets its answer as soon as enough of them have the write on disk. Otherwise, this node
//! forwards the write to an owner, which never forwards it again.
//!
//! If the partitions of a batch have different owners, each of these groups is a write of its own. For a logged batch,
//! [`super::batch_log`] stores a record first.
//!
//! The owners may change at any time. So all messages name the version of the ring from which their receivers were
//! chosen. A second look at the ring could find a later version, whose owners do not all get the write.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    slice,
    sync::Arc,
};

use api::{ChangeStage, Completion, Consistency, CounterRequest, EntryOrigin, RingRange};
use bytes::Bytes;
use core_types::{Error, Hlc, Lsn, MemoryReservation, Mutation, NodeId, TableId};
use multi_raft::wal_records;
use quorum::{MAX_REPLICAS, Replicas, Requirement, WriteRound};

use super::TablesHandle;
use crate::{
    log_record::check_keys,
    replica_writes::{add_ring, planned_schema, with_entries},
    table_info::{TableInfo, range_of, rows_moved},
    write_forwarding::forward,
    write_messages::{StoreRequest, WriteLevel, add_request, write_request},
    write_parts::split_client_completion,
    write_round::{ClientWrite, ReplicatedWrite, limit_counter_time},
};

/// Sender of a client's write: the client itself, or a node that has forwarded it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteOrigin {
    /// A client of this node.
    Client {
        /// `true` to write either all partitions or none, even if different nodes store them.
        is_atomic: bool,
    },
    /// Another node, which has forwarded the write because this node is an owner.
    Forwarded {
        /// Time at which the other node has accepted the write.
        accepted_at: Hlc,
    },
}

/// Owners of a partition, and how many of them must confirm a write.
pub(super) struct OwnerPlan {
    pub(super) info: Arc<TableInfo>,
    /// Range that contains the partition.
    pub(super) range: RingRange,
    /// Owners that count.
    pub(super) replicas: Replicas,
    pub(super) requirement: Requirement,
}

/// Mutations of partitions that have the same owners.
pub(super) struct OwnerGroup {
    pub(super) plan: OwnerPlan,
    pub(super) mutations: Vec<Mutation>,
    /// Version of each table's ring when the owners were chosen.
    pub(super) rings: Vec<(TableId, u64)>,
}

/// Identifies partitions whose writes need the same owners: all of them, and if both the old and the new ones must
/// confirm a write, also these two sets.
type OwnersKey = (Vec<NodeId>, Option<(Vec<NodeId>, Vec<NodeId>)>);

/// A write to partitions with the same owners. It has passed all checks, and is ready to begin.
#[expect(clippy::large_enum_variant, reason = "the usual variant should need no allocation")]
enum PreparedWrite {
    Own(OwnWrite),
    /// This node is no owner, so one of `owners` has to coordinate the write.
    Forwarded {
        request: Bytes,
        owners: Vec<NodeId>,
        required: u32,
        reservation: MemoryReservation,
    },
}

/// A write that this node coordinates.
pub(super) struct OwnWrite {
    pub(super) mutations: Vec<Mutation>,
    /// Mutations that need no hints: see [`ReplicatedWrite::new`].
    pub(super) entries: Vec<Mutation>,
    /// Request for the other owners.
    pub(super) request: Bytes,
    /// Record for this node's log.
    pub(super) record: Bytes,
    pub(super) owners: Vec<NodeId>,
    pub(super) round: WriteRound,
    pub(super) reservation: MemoryReservation,
    /// `false` if this node stores the whole table alone. Its writes then need no timer, and wait as long as the disk does.
    pub(super) has_time_limit: bool,
}

impl TablesHandle {
    /// Writes mutations to all nodes that store the rows.
    pub(super) fn write_to_owners(
        &self,
        mutations: Vec<Mutation>,
        level: WriteLevel<'_>,
        origin: WriteOrigin,
        completion: Completion<()>,
    ) {
        let _preparation = self.context.preparations.begin();
        if let [only] = &mutations[..] {
            // Most writes have one partition, and need no groups and no parts.
            let plan = self.plan_mutation(only, level, origin);
            return match plan.and_then(|plan| self.prepare(OwnerGroup::new(plan, mutations), level, origin)) {
                Ok(write) => write.begin(self, completion),
                Err(cause) => completion.complete(Err(cause)),
            };
        }
        let groups = match self.group_by_owners(mutations, level, origin) {
            Ok(groups) => groups,
            Err(cause) => return completion.complete(Err(cause)),
        };
        match origin {
            WriteOrigin::Client { is_atomic: true } if groups.len() > 1 => {
                return self.write_logged(groups, level, completion);
            }
            // The other node has found the same owners for all partitions, so it has not logged the batch. Since then,
            // some of the partitions have got other owners.
            WriteOrigin::Forwarded { .. } if groups.len() > 1 => {
                return completion.complete(Err(rows_moved()));
            }
            WriteOrigin::Client { .. } | WriteOrigin::Forwarded { .. } => {}
        }
        // All parts are prepared before the first one begins. So if one of them cannot begin, nothing is written.
        let prepare = |group| self.prepare(group, level, origin);
        match groups.into_iter().map(prepare).collect::<Result<Vec<_>, _>>() {
            Ok(writes) => {
                let required = writes.iter().map(PreparedWrite::required);
                let completions = split_client_completion(completion, required);
                writes
                    .into_iter()
                    .zip(completions)
                    .for_each(|(write, completion)| write.begin(self, completion));
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Groups mutations by the owners of their partitions.
    fn group_by_owners(
        &self,
        mutations: Vec<Mutation>,
        level: WriteLevel<'_>,
        origin: WriteOrigin,
    ) -> Result<Vec<OwnerGroup>, Error> {
        let mut groups: BTreeMap<OwnersKey, OwnerGroup> = BTreeMap::new();
        for mutation in mutations {
            let plan = self.plan_mutation(&mutation, level, origin)?;
            let (table, ring_version) = (mutation.table, plan.info.ring.version);
            match groups.entry(plan.owners_key()) {
                Entry::Vacant(new) => _ = new.insert(OwnerGroup::new(plan, vec![mutation])),
                Entry::Occupied(known) => {
                    let group = known.into_mut();
                    // The tables may belong to keyspaces with different replication factors.
                    if plan.requirement.required() > group.plan.requirement.required() {
                        group.plan = plan;
                    }
                    group.mutations.push(mutation);
                    add_ring(&mut group.rings, table, ring_version);
                }
            }
        }
        Ok(groups.into_values().collect())
    }

    /// Checks the keys of a mutation, and plans its write.
    fn plan_mutation(
        &self,
        mutation: &Mutation,
        level: WriteLevel<'_>,
        origin: WriteOrigin,
    ) -> Result<OwnerPlan, Error> {
        check_keys(mutation)?;
        self.plan(mutation.table, &mutation.key, level, origin)
    }

    /// Finds out which nodes store a partition, and how many of them must confirm a write.
    fn plan(
        &self,
        table: TableId,
        key: &[u8],
        level: WriteLevel<'_>,
        origin: WriteOrigin,
    ) -> Result<OwnerPlan, Error> {
        let info = self.context.table_info(table)?;
        let range = range_of(&info, key).into_owned();
        let is_owner = range.owners.contains(&self.local);
        if matches!(origin, WriteOrigin::Forwarded { .. }) && !is_owner {
            return Err(rows_moved());
        }
        // The entries of an index may have more owners than a round can count. One of them must confirm a write.
        let counted = info.index_of.map(|_| {
            let owners = if is_owner { slice::from_ref(&self.local) } else { &range.owners[..] };
            RingRange::new(range.last, owners[..owners.len().min(MAX_REPLICAS)].to_vec())
        });
        let counted = counted.as_ref().unwrap_or(&range);
        let (replicas, requirement) =
            self.context.plan_write(level.consistency, &info, counted, level.region)?;
        Ok(OwnerPlan { info, range, replicas, requirement })
    }

    /// Prepares a write to partitions with the same owners: starts its write round, reserves memory, and encodes it.
    fn prepare(
        &self,
        group: OwnerGroup,
        level: WriteLevel<'_>,
        origin: WriteOrigin,
    ) -> Result<PreparedWrite, Error> {
        let OwnerGroup { plan, mutations, rings } = group;
        let round = WriteRound::begin(plan.replicas, plan.requirement)?;
        let reservation = self.context.admit_mutations(&mutations)?;
        let mut schema = planned_schema(&self.context, rings, self.context.hybrid_now());
        if let WriteOrigin::Forwarded { accepted_at } = origin {
            self.context.check_age(accepted_at)?;
            schema.accepted_at = accepted_at;
        }
        // Even a node that does not store the rows must find out whether an index cannot contain them. Otherwise, an
        // owner could reject one part of a batch after another part was written.
        let entries = self.context.index_entries_of(&mutations, EntryOrigin::NewWrite)?;
        if !plan.range.owners.contains(&self.local) {
            let request = write_request(&schema, level, &mutations);
            let (owners, required) = (plan.receivers(&round, level), plan.requirement.required());
            return Ok(PreparedWrite::Forwarded { request, owners, required, reservation });
        }
        let request = StoreRequest::new(&schema, &mutations);
        let record = with_entries(request.record(), &entries);
        self.check_record(record.len())?;
        let (request, owners, has_time_limit) = (request.bytes, plan.range.owners, !plan.info.is_only_here);
        Ok(PreparedWrite::Own(OwnWrite {
            mutations,
            entries,
            request,
            record,
            owners,
            round,
            reservation,
            has_time_limit,
        }))
    }

    /// Adds to counters at an owner of the partition. The owner changes its own subtotals, and sends them to the other
    /// owners.
    pub(super) fn add_at_owner(
        &self,
        counters: CounterRequest,
        region: &str,
        origin: WriteOrigin,
        completion: Completion<()>,
    ) {
        let level = WriteLevel { consistency: counters.consistency, region };
        let planned = self.plan(counters.table, &counters.key, level, origin);
        let planned =
            planned.and_then(|plan| Ok((WriteRound::begin(plan.replicas, plan.requirement)?, plan)));
        let (round, plan) = match planned {
            Ok(planned) => planned,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let (required, ring_version) = (plan.requirement.required(), plan.info.ring.version);
        if plan.has_subtotals(self.local) {
            let has_time_limit = !plan.info.is_only_here;
            let completion = if has_time_limit {
                limit_counter_time(&self.context, required, completion)
            } else {
                completion
            };
            return self.add_here(counters, round, ring_version, completion);
        }
        if matches!(origin, WriteOrigin::Forwarded { .. }) {
            return completion.complete(Err(rows_moved()));
        }
        let rings = vec![(counters.table, ring_version)];
        let schema = planned_schema(&self.context, rings, self.context.hybrid_now());
        let request = add_request(&schema, region, &counters);
        match self.context.admit(request.len()) {
            Ok(reservation) => {
                let owners = plan.receivers(&round, level);
                forward(&self.context, request, owners, required, (completion, reservation));
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }
}

impl OwnerPlan {
    fn owners_key(&self) -> OwnersKey {
        // In the last stage of a change, only the new owners confirm writes.
        let is_joint = self.info.ring.stage() != Some(ChangeStage::Leaving);
        let change = self.range.change.as_ref().filter(|_| is_joint);
        (self.range.owners.clone(), change.map(|change| (change.old.clone(), change.new.clone())))
    }

    /// Returns the owners that may coordinate a write for this node, nearest first. At a level that counts only the
    /// owners of one region, these are the owners in this region.
    ///
    /// While owners change, only those that have all rows are returned. They still own the range if they have already
    /// reached the next stage.
    fn receivers(&self, round: &WriteRound, level: WriteLevel<'_>) -> Vec<NodeId> {
        let is_regional = matches!(level.consistency, Consistency::LocalOne | Consistency::LocalQuorum);
        let region_of = |owner: &NodeId| self.info.ring.regions.get(owner).map(String::as_str);
        let is_in_region = |owner: &NodeId| !is_regional || region_of(owner) == Some(level.region);
        let readers = self.info.ring.readers(&self.range);
        round.targets().filter(|owner| readers.contains(owner) && is_in_region(owner)).collect()
    }

    /// Returns whether an owner has all subtotals that it has ever written, and may therefore add to counters. A node
    /// that gets a range again may have removed its rows, and must get them back first.
    fn has_subtotals(&self, node: NodeId) -> bool {
        let OwnerPlan { info, range, .. } = self;
        range.owners.contains(&node)
            && (range.old_owners().contains(&node) || info.ring.readers(range).contains(&node))
    }
}

impl OwnerGroup {
    fn new(plan: OwnerPlan, mutations: Vec<Mutation>) -> OwnerGroup {
        let rings =
            mutations.first().map(|first| (first.table, plan.info.ring.version)).into_iter().collect();
        OwnerGroup { plan, mutations, rings }
    }
}

impl PreparedWrite {
    /// Returns the number of owners that must confirm the write.
    fn required(&self) -> u32 {
        match self {
            PreparedWrite::Own(write) => write.round.required(),
            PreparedWrite::Forwarded { required, .. } => *required,
        }
    }

    fn begin(self, tables: &TablesHandle, completion: Completion<()>) {
        match self {
            PreparedWrite::Own(write) => write.begin(tables, completion),
            PreparedWrite::Forwarded { request, owners, required, reservation } => {
                // This node does not append the write to its log, but its timestamp may come from this node.
                tables.log.write_now();
                forward(&tables.context, request, owners, required, (completion, reservation));
            }
        }
    }
}

impl OwnWrite {
    /// Sends the write to the other owners. If this node is an owner, appends the write to the log at the same time.
    pub(super) fn begin(self, tables: &TablesHandle, completion: Completion<()>) {
        let client = ClientWrite { round: self.round, completion, reservation: self.reservation };
        let write =
            ReplicatedWrite::new(&tables.context, tables.local, self.mutations, self.entries, vec![client]);
        if self.owners.contains(&tables.local) {
            let appended = write.clone();
            let callback = move |outcome: Result<Lsn, Error>| appended.on_durable(outcome);
            if let Err(rejected) = tables.log.append(wal_records::TABLES, &self.record, Box::new(callback)) {
                return write.reject(&rejected.error);
            }
        } else {
            // The timestamp of the write may come from this node.
            tables.log.write_now();
        }
        if self.has_time_limit {
            write.limit_time();
        }
        write.send(&self.owners, &self.request);
    }
}

#[cfg(test)]
mod tests {
    use api::{OwnerChange, Ring, RingChange};
    use catalog::testing::ids;
    use core_types::MAX_TOKEN;

    use super::*;
    use crate::table_info::batch_log_info;

    /// Returns the plan of a write while its range moves from node 1 to node 2. Node 3 keeps the range.
    fn plan(stage: ChangeStage) -> OwnerPlan {
        let owners = ids(if stage == ChangeStage::Leaving { &[2, 3] } else { &[1, 2, 3] });
        let moving = OwnerChange { old: ids(&[1, 3]), new: ids(&[2, 3]), is_copied: true };
        let range = RingRange { change: Some(moving), ..RingRange::new(MAX_TOKEN, owners) };
        let change = Some(RingChange::new(stage, BTreeMap::new()));
        let ring = Arc::new(Ring { change, ..Ring::of_one(NodeId(1), String::new()) });
        let info = Arc::new(TableInfo { ring, ..batch_log_info(NodeId(1)) });
        let replicas = Replicas::one(NodeId(1));
        OwnerPlan { info, range, replicas, requirement: Requirement::of_all(&replicas, 1) }
    }

    #[test]
    fn writes_that_need_the_same_owners_belong_together() {
        let [preparing, copying, switching, leaving] =
            [ChangeStage::Preparing, ChangeStage::Copying, ChangeStage::Switching, ChangeStage::Leaving]
                .map(|stage| plan(stage).owners_key());
        assert!(preparing == copying && copying == switching);
        assert_eq!(leaving, (ids(&[2, 3]), None), "the new owners suffice, as after the change");
        assert_eq!(copying, (ids(&[1, 2, 3]), Some((ids(&[1, 3]), ids(&[2, 3])))));
    }

    #[test]
    fn a_new_owner_adds_to_counters_only_when_it_has_all_rows() {
        for (stage, expected) in [
            (ChangeStage::Preparing, &[1, 3][..]),
            (ChangeStage::Copying, &[1, 3]),
            (ChangeStage::Switching, &[1, 2, 3]),
            (ChangeStage::Leaving, &[2, 3]),
        ] {
            let plan = plan(stage);
            let adding: Vec<u64> = (1..=3).filter(|node| plan.has_subtotals(NodeId(*node))).collect();
            assert_eq!(adding, expected, "{stage:?}");
        }
    }
}
