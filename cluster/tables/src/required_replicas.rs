//! Converts a consistency level to the replicas that take part in a request, and the number of them that must answer.
//!
//! While the owners of a range change, some requests must be met among the old owners *and* among the new ones:
//!
//! | stage | writes | Paxos votes, reads with several answers | reads with one answer |
//! |---|---|---|---|
//! | preparing, copying | old and new | old and new | old |
//! | switching | old and new | new | new |
//! | leaving | new | new | new |
//!
//! So quorums of neighbouring stages overlap, and it does no harm if some nodes are one stage behind.

use api::{ChangeStage, Consistency, ReplicationFactors, RequiredReplicas, RingRange};
use core_types::{Error, NodeId, is_injected};
use multi_raft::settings::InjectedBug;
use quorum::{Replicas, Requirement, TooManyReplicas, majority};

use crate::{context::TablesContext, table_info::TableInfo};

/// Kind of a request, as far as it matters while owners change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestKind {
    Write,
    /// A read that needs several answers, or a vote in a Paxos round.
    QuorumRead,
    /// A read that needs one answer, from an owner that has all rows.
    SingleRead,
}

/// Owners among which a request must be met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CountedOwners {
    Old,
    New,
    Both,
}

impl CountedOwners {
    /// Returns the owners that count in this stage of a change. Without a change, the new owners are the only ones.
    fn of(kind: RequestKind, stage: Option<ChangeStage>) -> CountedOwners {
        match (stage, kind) {
            (None | Some(ChangeStage::Leaving), _) => CountedOwners::New,
            (Some(ChangeStage::Switching), RequestKind::Write) => CountedOwners::Both,
            (Some(ChangeStage::Switching), _) => CountedOwners::New,
            (Some(ChangeStage::Preparing | ChangeStage::Copying), RequestKind::SingleRead) => {
                CountedOwners::Old
            }
            (Some(ChangeStage::Preparing | ChangeStage::Copying), _) => CountedOwners::Both,
        }
    }
}

/// A request for rows of one range, which this node coordinates.
struct RangeRequest<'r> {
    level: Consistency,
    info: &'r TableInfo,
    range: &'r RingRange,
    counted: CountedOwners,
    /// This node.
    local: NodeId,
    /// Region of the node to which the client has sent the request.
    region: &'r str,
    /// Nodes with slow disks.
    slow: &'r [NodeId],
}

impl RangeRequest<'_> {
    /// Returns the owners that count, without those that have `failed`, and how many of them must answer.
    fn plan(
        &self,
        failed: &[NodeId],
        is_alive: impl Fn(NodeId) -> bool,
    ) -> Result<(Replicas, Requirement), TooManyReplicas> {
        let replicas = self.replicas(|node| !failed.contains(&node), is_alive)?;
        Ok((replicas, self.requirement(&replicas)?))
    }

    /// Returns the owners that count and are `usable`.
    ///
    /// A read asks the first owners in this order: the local node, the other nodes of its region, all others. Nodes of
    /// one region are in the order of their ids, starting after the local node, so that the coordinators ask different
    /// owners. A node with a slow disk comes last: it often lacks new rows, and the read would wait for their repair.
    fn replicas(
        &self,
        is_usable: impl Fn(NodeId) -> bool,
        is_alive: impl Fn(NodeId) -> bool,
    ) -> Result<Replicas, TooManyReplicas> {
        let owners = &self.range.owners;
        let start = owners.partition_point(|node| *node < self.local);
        let from_local = || owners[start..].iter().chain(&owners[..start]).copied();
        let is_included = |node: NodeId| self.counts(node) && is_usable(node);
        let is_fast = |node: NodeId| is_included(node) && !self.slow.contains(&node);
        let near = from_local().filter(|node| is_fast(*node) && self.is_near(*node));
        let far = from_local().filter(|node| is_fast(*node) && !self.is_near(*node));
        let slow = from_local().filter(|node| self.slow.contains(node) && is_included(*node));
        Replicas::new(near.chain(far).chain(slow).map(|node| (node, node == self.local || is_alive(node))))
    }

    /// Returns how many of these replicas must answer.
    ///
    /// The number follows from the replication factor, even if the cluster has fewer nodes. The request then fails as
    /// unavailable.
    fn requirement(&self, replicas: &Replicas) -> Result<Requirement, TooManyReplicas> {
        let TableInfo { factors, new_factors, .. } = self.info;
        let new_factors = new_factors.as_ref().unwrap_or(factors);
        let among_old = || self.requirement_among(self.range.old_owners(), factors, replicas);
        let among_new = || self.requirement_among(self.range.new_owners(), new_factors, replicas);
        match self.counted {
            CountedOwners::Old => among_old(),
            CountedOwners::New => among_new(),
            CountedOwners::Both => among_old()?.joint(among_new()?),
        }
    }

    /// Returns how many of `owners` must answer if there are as many replicas as `factors` says.
    fn requirement_among(
        &self,
        owners: &[NodeId],
        factors: &ReplicationFactors,
        replicas: &Replicas,
    ) -> Result<Requirement, TooManyReplicas> {
        let is_owner = |node: NodeId| owners.contains(&node);
        match self.level.required_replicas(factors, self.region) {
            RequiredReplicas::InAllRegions(required) => {
                Requirement::of_groups([(replicas.matching(is_owner), required)])
            }
            RequiredReplicas::InLocalRegion(required) => {
                let near = replicas.matching(|node| is_owner(node) && self.is_near(node));
                Requirement::of_groups([(near, required)])
            }
            RequiredReplicas::InEachRegion(regions) => {
                Requirement::of_groups(regions.into_iter().map(|(region, required)| {
                    (replicas.matching(|node| is_owner(node) && self.is_in(node, region)), required)
                }))
            }
        }
    }

    /// Returns whether an owner of the range counts.
    fn counts(&self, owner: NodeId) -> bool {
        match self.counted {
            CountedOwners::Old => self.range.old_owners().contains(&owner),
            CountedOwners::New => self.range.new_owners().contains(&owner),
            CountedOwners::Both => true,
        }
    }

    fn is_near(&self, node: NodeId) -> bool {
        node == self.local || self.is_in(node, self.region)
    }

    fn is_in(&self, node: NodeId, region: &str) -> bool {
        self.info.ring.regions.get(&node).is_some_and(|other| other == region)
    }
}

/// Each of these methods plans a request that this node coordinates. `region` is that of the node to which the client
/// has sent the request. The owners of `range` must ascend.
impl TablesContext {
    /// Returns the nodes that get a write, and how many of them must confirm it.
    pub(crate) fn plan_write(
        &self,
        level: Consistency,
        info: &TableInfo,
        range: &RingRange,
        region: &str,
    ) -> Result<(Replicas, Requirement), Error> {
        let request = self.range_request(RequestKind::Write, level, info, range, region);
        Ok(request.plan(&[], |node| self.peers.exchanges_rows(node))?)
    }

    /// Returns the owners that may answer a read, without those that have `failed`, and how many of them must.
    pub(crate) fn plan_read(
        &self,
        level: Consistency,
        info: &TableInfo,
        range: &RingRange,
        failed: &[NodeId],
        region: &str,
    ) -> Result<(Replicas, Requirement), Error> {
        let kind = if info.needs_one(level) { RequestKind::SingleRead } else { RequestKind::QuorumRead };
        let cluster = self.published.cluster();
        let request = self.range_request(kind, level, info, range, region);
        let request = RangeRequest { slow: &cluster.slow_disks, ..request };
        Ok(request.plan(failed, |node| self.peers.exchanges_rows(node))?)
    }

    /// Returns which `replicas` must agree in each phase of a Paxos round. At the level `LOCAL_SERIAL`, only those in
    /// `region` vote.
    pub(crate) fn plan_votes(
        &self,
        level: Consistency,
        info: &TableInfo,
        range: &RingRange,
        replicas: &Replicas,
        region: &str,
    ) -> Result<Requirement, Error> {
        let request = self.range_request(RequestKind::QuorumRead, level, info, range, region);
        Ok(request.requirement(replicas)?)
    }

    /// Returns the nodes that store the record of a logged batch with this level, and how many of them must confirm it:
    /// a majority. The nodes are the owners that have all rows of the range. For a local level, only those in `region`
    /// get the record, so that the region does not depend on others.
    pub(crate) fn plan_record(
        &self,
        level: Consistency,
        info: &TableInfo,
        range: &RingRange,
        region: &str,
    ) -> Result<(Replicas, Requirement), Error> {
        let request = self.range_request(RequestKind::SingleRead, level, info, range, region);
        let is_local = matches!(level, Consistency::LocalOne | Consistency::LocalQuorum);
        let is_usable = |node| !is_local || request.is_near(node);
        let replicas = request.replicas(is_usable, |node| self.peers.exchanges_rows(node))?;
        Ok((replicas, Requirement::of_all(&replicas, majority(replicas.len()) as u32)))
    }

    fn range_request<'r>(
        &self,
        kind: RequestKind,
        level: Consistency,
        info: &'r TableInfo,
        range: &'r RingRange,
        region: &'r str,
    ) -> RangeRequest<'r> {
        let counted = match CountedOwners::of(kind, info.ring.stage()) {
            CountedOwners::Both
                if is_injected!(self.settings.injected_bug, InjectedBug::NewOwnersNotCounted) =>
            {
                CountedOwners::Old
            }
            counted => counted,
        };
        RangeRequest { level, info, range, counted, local: self.published.local, region, slow: &[] }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::{collections::BTreeMap, sync::Arc};

    use api::{OwnerChange, Ring, RingChange};
    use catalog::testing::ids;
    use core_types::MAX_TOKEN;
    use quorum::Unavailable;

    use super::{
        RequestKind::{QuorumRead, SingleRead, Write},
        *,
    };

    fn factors(total: u32, by_region: &[(&str, u32)]) -> ReplicationFactors {
        let by_region = by_region.iter().map(|(region, factor)| ((*region).to_owned(), *factor));
        ReplicationFactors { total, by_region: by_region.collect() }
    }

    /// Describes a table of a cluster in which nodes 1 to 3 are in region `a`, and nodes 4 and 5 in region `b`.
    fn table(total: u32, by_region: &[(&str, u32)]) -> TableInfo {
        let region = |node: u64| if node <= 3 { "a" } else { "b" };
        let regions = (1..=5).map(|node| (NodeId(node), region(node).to_owned())).collect();
        TableInfo {
            factors: factors(total, by_region),
            new_factors: None,
            has_replicas: true,
            deletions_kept_seconds: 0,
            dropped_columns: Arc::default(),
            ring: Arc::new(Ring { regions, ..Ring::of_one(NodeId(1), "a".to_owned()) }),
            is_only_here: false,
            index_of: None,
            has_indexes: false,
        }
    }

    /// Returns a request of node 2.
    fn request<'r>(
        kind: RequestKind,
        level: Consistency,
        info: &'r TableInfo,
        range: &'r RingRange,
    ) -> RangeRequest<'r> {
        let counted = CountedOwners::of(kind, info.ring.stage());
        RangeRequest { level, info, range, counted, local: NodeId(2), region: "a", slow: &[] }
    }

    /// Returns the number of answers that a request of node 2 needs if the nodes `dead` are dead.
    fn needed(
        level: Consistency,
        info: &TableInfo,
        owners: std::ops::RangeInclusive<u64>,
        dead: &[u64],
    ) -> Result<u32, Unavailable> {
        let range = RingRange::new(MAX_TOKEN, owners.map(NodeId).collect());
        let is_alive = |node: NodeId| !dead.contains(&node.0);
        let (replicas, requirement) = request(Write, level, info, &range).plan(&[], is_alive).unwrap();
        requirement.unavailable(replicas.alive()).map(|()| requirement.required())
    }

    #[test]
    fn quorums_overlap_and_all_means_every_replica() {
        for factor in 1..=7 {
            let quorum = Consistency::Quorum.required(factor);
            assert!(quorum * 2 > factor && quorum <= factor);
            assert_eq!(Consistency::All.required(factor), factor);
            assert_eq!(Consistency::LocalOne.required(factor), 1);
        }
    }

    #[test]
    fn every_level_needs_the_same_numbers_as_in_cassandra() {
        let (simple, by_region) = (table(3, &[]), table(5, &[("a", 3), ("b", 2)]));
        for (level, in_simple, in_regions) in [
            (Consistency::Any, 1, 1),
            (Consistency::One, 1, 1),
            (Consistency::Two, 2, 2),
            (Consistency::Three, 3, 3),
            (Consistency::Quorum, 2, 3),
            (Consistency::All, 3, 5),
            (Consistency::LocalOne, 1, 1),
            (Consistency::LocalQuorum, 2, 2),
            (Consistency::EachQuorum, 2, 4),
            (Consistency::Serial, 2, 3),
            (Consistency::LocalSerial, 2, 2),
        ] {
            assert_eq!(needed(level, &simple, 1..=3, &[]), Ok(in_simple), "{level:?}");
            assert_eq!(needed(level, &by_region, 1..=5, &[]), Ok(in_regions), "{level:?}");
        }
    }

    #[test]
    fn regions_are_counted_separately() {
        let info = table(5, &[("a", 3), ("b", 2)]);
        let lacking = |required, alive| Err(Unavailable { required, alive });
        assert_eq!(needed(Consistency::LocalQuorum, &info, 1..=5, &[1, 3]), lacking(2, 1));
        assert_eq!(needed(Consistency::Quorum, &info, 1..=5, &[1, 3]), Ok(3));
        assert_eq!(needed(Consistency::LocalQuorum, &info, 1..=5, &[4, 5]), Ok(2));
        assert_eq!(needed(Consistency::EachQuorum, &info, 1..=5, &[4]), lacking(2, 1));
        assert_eq!(needed(Consistency::LocalOne, &table(2, &[("b", 2)]), 4..=5, &[]), lacking(1, 0));
    }

    #[test]
    fn the_replication_factor_may_exceed_the_number_of_nodes() {
        let (simple, by_region) = (table(3, &[]), table(5, &[("a", 5)]));
        let lacking = |required, alive| Err(Unavailable { required, alive });
        assert_eq!(needed(Consistency::One, &simple, 2..=2, &[]), Ok(1));
        assert_eq!(needed(Consistency::Quorum, &simple, 2..=2, &[]), lacking(2, 1));
        assert_eq!(needed(Consistency::LocalQuorum, &by_region, 1..=3, &[]), Ok(3));
        assert_eq!(needed(Consistency::All, &by_region, 1..=3, &[]), lacking(5, 3));
    }

    #[test]
    fn the_nearest_owners_come_first() {
        let info = table(5, &[("a", 3), ("b", 2)]);
        let range = RingRange::new(MAX_TOKEN, ids(&[1, 2, 3, 4, 5]));
        let order = |local, region, failed: &[u64]| {
            let request = request(QuorumRead, Consistency::Quorum, &info, &range);
            let request = RangeRequest { local: NodeId(local), region, ..request };
            let (replicas, _) = request.plan(&ids(failed), |_| true).unwrap();
            replicas.members(replicas.all()).map(|node| node.0).collect::<Vec<_>>()
        };
        assert_eq!(order(2, "a", &[]), [2, 3, 1, 4, 5]);
        assert_eq!(order(5, "b", &[]), [5, 4, 1, 2, 3]);
        assert_eq!(order(9, "b", &[]), [4, 5, 1, 2, 3], "node 9 is no owner");
        assert_eq!(order(5, "b", &[5, 2]), [4, 1, 3]);
    }

    #[test]
    fn an_owner_with_a_slow_disk_comes_last() {
        let (info, range) = (table(3, &[]), RingRange::new(MAX_TOKEN, ids(&[1, 2, 3])));
        let request = request(QuorumRead, Consistency::Quorum, &info, &range);
        let (replicas, _) = RangeRequest { slow: &[NodeId(3)], ..request }.plan(&[], |_| true).unwrap();
        assert_eq!(Vec::from_iter(replicas.members(replicas.all())), ids(&[2, 1, 3]));
    }

    /// Nodes that answer. Also says in which of the stages copying, switching and leaving their answers suffice.
    type Case<'c> = (&'c [u64], [bool; 3]);

    /// A change of the owners of one range.
    struct Change {
        /// Numbers of replicas before and after the change.
        factors: [ReplicationFactors; 2],
        old: Vec<NodeId>,
        new: Vec<NodeId>,
    }

    impl Change {
        /// Returns what clients see as the required number of answers. Also returns which of the sets of nodes suffice.
        fn outcome(
            &self,
            stage: ChangeStage,
            kind: RequestKind,
            level: Consistency,
            answered: &[&[u64]],
        ) -> (u32, Vec<bool>) {
            let [factors, new_factors] = self.factors.clone();
            let stable = table(1, &[]);
            let change = Some(RingChange::new(stage, BTreeMap::new()));
            let ring = Arc::new(Ring { change, ..Ring::clone(&stable.ring) });
            let info = TableInfo { factors, new_factors: Some(new_factors), ring, ..stable };
            let mut owners = self.new.clone();
            if stage != ChangeStage::Leaving {
                owners.extend(&self.old);
                owners.sort_unstable();
                owners.dedup();
            }
            let moving = OwnerChange { old: self.old.clone(), new: self.new.clone(), is_copied: false };
            let range = RingRange { change: Some(moving), ..RingRange::new(MAX_TOKEN, owners) };
            let request = request(kind, level, &info, &range);
            let (replicas, requirement) = request.plan(&[], |_| true).unwrap();
            let suffice =
                |nodes: &&[u64]| requirement.is_met(replicas.matching(|node| nodes.contains(&node.0)));
            (requirement.required(), answered.iter().map(suffice).collect())
        }

        /// Checks whose answers suffice, and how many answers clients see as required in each of these stages.
        fn check(&self, kind: RequestKind, level: Consistency, required: [u32; 3], cases: &[Case<'_>]) {
            let answered: Vec<&[u64]> = cases.iter().map(|(nodes, _)| *nodes).collect();
            let outcome = |stage| self.outcome(stage, kind, level, &answered);
            assert_eq!(outcome(ChangeStage::Preparing), outcome(ChangeStage::Copying));
            let stages = [ChangeStage::Copying, ChangeStage::Switching, ChangeStage::Leaving];
            for (nth, stage) in stages.into_iter().enumerate() {
                let expected =
                    (required[nth], cases.iter().map(|(_, suffice)| suffice[nth]).collect::<Vec<_>>());
                assert_eq!(outcome(stage), expected, "{kind:?} at {level:?} while {}", stage.name());
            }
        }
    }

    const ALWAYS: [bool; 3] = [true; 3];
    const NEVER: [bool; 3] = [false; 3];
    /// After the stage copying.
    const LATER: [bool; 3] = [false, true, true];
    /// In the stage leaving.
    const AT_LAST: [bool; 3] = [false, false, true];
    /// In the stage copying.
    const AT_FIRST: [bool; 3] = [true, false, false];

    #[test]
    fn a_replication_factor_rises_from_one_to_three() {
        let change =
            Change { factors: [factors(1, &[]), factors(3, &[])], old: ids(&[1]), new: ids(&[1, 2, 3]) };
        change.check(Write, Consistency::One, [1; 3], &[(&[1], ALWAYS), (&[2], AT_LAST)]);
        let quorum: &[Case<'_>] = &[(&[1, 2], ALWAYS), (&[2, 3], AT_LAST), (&[1], NEVER)];
        change.check(Write, Consistency::Quorum, [2; 3], quorum);
        change.check(Write, Consistency::All, [3; 3], &[(&[1, 2, 3], ALWAYS), (&[1, 2], NEVER)]);
        change.check(SingleRead, Consistency::One, [1; 3], &[(&[1], ALWAYS), (&[2], LATER)]);
        let quorum: &[Case<'_>] = &[(&[1, 2], ALWAYS), (&[2, 3], LATER), (&[1], NEVER)];
        change.check(QuorumRead, Consistency::Quorum, [2; 3], quorum);
        change.check(QuorumRead, Consistency::Serial, [2; 3], quorum);
    }

    #[test]
    fn one_of_three_owners_is_replaced() {
        let change = Change {
            factors: [3, 3].map(|total| factors(total, &[])),
            old: ids(&[1, 2, 3]),
            new: ids(&[2, 3, 4]),
        };
        change.check(
            Write,
            Consistency::One,
            [1; 3],
            &[(&[2], ALWAYS), (&[1], NEVER), (&[4], AT_LAST), (&[1, 4], ALWAYS)],
        );
        change.check(
            Write,
            Consistency::Quorum,
            [2; 3],
            &[(&[2, 3], ALWAYS), (&[1, 2], NEVER), (&[3, 4], AT_LAST), (&[1, 3, 4], ALWAYS)],
        );
        change.check(Write, Consistency::All, [3; 3], &[(&[2, 3, 4], AT_LAST), (&[1, 2, 3, 4], ALWAYS)]);
        change.check(SingleRead, Consistency::LocalOne, [1; 3], &[(&[1], AT_FIRST), (&[3], ALWAYS)]);
        change.check(
            QuorumRead,
            Consistency::Quorum,
            [2; 3],
            &[(&[2, 3], ALWAYS), (&[1, 2], NEVER), (&[3, 4], LATER)],
        );
    }

    #[test]
    fn a_region_is_added() {
        let change = Change {
            factors: [factors(3, &[("a", 3)]), factors(5, &[("a", 3), ("b", 2)])],
            old: ids(&[1, 2, 3]),
            new: ids(&[1, 2, 3, 4, 5]),
        };
        change.check(Write, Consistency::LocalQuorum, [2; 3], &[(&[1, 2], ALWAYS), (&[1, 4, 5], NEVER)]);
        let each: &[Case<'_>] = &[(&[1, 2, 4, 5], ALWAYS), (&[1, 2, 3], NEVER)];
        change.check(Write, Consistency::EachQuorum, [4; 3], each);
        let quorum: &[Case<'_>] = &[(&[1, 2, 4], ALWAYS), (&[1, 4, 5], AT_LAST), (&[1, 2], NEVER)];
        change.check(Write, Consistency::Quorum, [3; 3], quorum);
        change.check(QuorumRead, Consistency::LocalSerial, [2; 3], &[(&[2, 3], ALWAYS), (&[3, 4], NEVER)]);
    }
}
