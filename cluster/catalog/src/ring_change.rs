//! Changes the owners of a keyspace's rows, one step at a time, while requests go on.
//!
//! A node that joins or leaves causes a change, and so do new replication settings. [`next_step`] compares the
//! ring of a keyspace with the one that [`ring_placement`] would choose now, and returns the next step from the one to
//! the other. [`CatalogState::step_ring`] takes the step. [`ChangeStage`] describes the stages in between.
//!
//! ```text
//! Begin --> preparing --Advance--> copying --Advance--> switching --Advance--> leaving --Advance--> end
//!               \____________________/
//!                     Withdraw --> leaving, back to the old owners --Advance--> end
//! ```
//!
//! Each arrow raises the version of the ring by one. A node accepts requests that were planned with its own version or
//! the one before, so there must be time between two steps. The leader of the catalog's group proposes them.
//!
//! Nodes that have given up ranges are *former owners* until they have removed the rows. Until then, they get no other
//! ranges of the keyspace. Otherwise, an old row could return that was deleted in the meantime.

use std::{collections::BTreeSet, mem, sync::Arc};

use api::{
    ChangeStage, Cluster, Keyspace, NodeDescriptor, NodeState, ReplicationFactors, Ring, StateChanges,
};
use core_types::{Error, ErrorKind, KeyspaceId, NodeId, TableId, Token};
use serde::{Deserialize, Serialize};

use crate::{
    cluster_settings::rebalances_tables,
    durable_state, indexes, lost_ranges,
    ring_placement::{self},
    state::CatalogState,
};

/// A step in the change of a keyspace's owners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RingStep {
    /// Begins a change to the owners that follow from the present nodes and settings.
    Begin,
    /// Goes to the next stage. After the last one, the change has ended.
    Advance,
    /// Goes back to the old owners. This is possible until reads need the new ones.
    Withdraw,
    /// Records that the new owners have all rows of some ranges.
    Copied(Vec<CopiedRange>),
    /// Records that a former owner has no rows any more that it does not own.
    Removed(NodeId),
    /// Lets clients read the ranges whose rows were lost: see [`Ring::lost_ranges`].
    AcceptLoss,
}

/// A range whose new owners have all rows.
///
/// The fields have short names in the log, because one command may contain hundreds of ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopiedRange {
    #[serde(rename = "l")]
    pub last: Token,
    /// Size of the rows in the range, in bytes.
    #[serde(rename = "b")]
    pub bytes: u64,
    /// Time at which their copying began, in microseconds since 1970; 0 if there was nothing to do.
    #[serde(rename = "t")]
    pub began_micros: u64,
}

impl CopiedRange {
    /// Describes a range of which nothing had to be copied.
    pub fn empty(last: Token) -> CopiedRange {
        CopiedRange { last, bytes: 0, began_micros: 0 }
    }
}

/// Observations of the catalog's leader that the catalog does not contain.
pub struct Observed<'o> {
    /// Returns whether a node is alive.
    pub is_alive: &'o dyn Fn(NodeId) -> bool,
    /// True if a node will soon join.
    pub awaits_node: bool,
    /// True if the change has prevented writes for too long.
    pub is_blocked: bool,
}

/// Returns the next step in the change of a keyspace's owners. Returns `None` if they need not change, or if the next
/// step must wait.
pub(crate) fn next_step(cluster: &Cluster, keyspace: &Keyspace, observed: &Observed<'_>) -> Option<RingStep> {
    let (nodes, ring) = (&cluster.nodes, &keyspace.ring);
    if keyspace.tables.is_empty() {
        return None;
    }
    let Some(stage) = ring.stage() else {
        // A node that was removed from the cluster cannot tell that it has removed its rows.
        let removed = ring.former_owners.iter().find(|node| is_in(nodes, **node, NodeState::Removed));
        if let Some(node) = removed {
            return Some(RingStep::Removed(*node));
        }
        if !rebalances_tables(&cluster.settings) && !keyspace.needs_other_owners(nodes) {
            return None;
        }
        // A node that joins changes the owners again, so several new nodes cause one change.
        if observed.awaits_node {
            return None;
        }
        let next = begun(nodes, keyspace)?;
        let is_ready = next.gaining_nodes().into_iter().all(observed.is_alive);
        return (is_ready && !blocks_writes(&next, observed.is_alive)).then_some(RingStep::Begin);
    };
    if can_withdraw(stage) {
        let mut gaining = ring.gaining_nodes().into_iter();
        if observed.is_blocked || !gaining.all(|node| is_in(nodes, node, NodeState::Active)) {
            return Some(RingStep::Withdraw);
        }
        // Waits for the new owners, because the change cannot be withdrawn after the stage `Copying`.
        if blocks_writes(ring, observed.is_alive) {
            return None;
        }
    }
    let (copied, all) = ring.copied_ranges();
    (stage != ChangeStage::Copying || copied == all).then_some(RingStep::Advance)
}

/// Returns whether the rows of a keyspace will move to other nodes, although this has not begun yet.
pub fn is_move_planned(cluster: &Cluster, keyspace: &Keyspace) -> bool {
    let (nodes, ring) = (&cluster.nodes, &keyspace.ring);
    let is_unbalanced = || {
        let target = ring_placement::place(nodes, &keyspace.replication, ring.version);
        !keyspace.tables.is_empty() && target.ranges != ring.ranges
    };
    let rebalances = rebalances_tables(&cluster.settings);
    ring.change.is_none() && (keyspace.needs_other_owners(nodes) || rebalances && is_unbalanced())
}

/// Returns whether [`next_step`] may return a step for a keyspace, now or when other nodes are alive.
pub fn has_steps_left(cluster: &Cluster, keyspace: &Keyspace) -> bool {
    let Ring { change, former_owners, .. } = &*keyspace.ring;
    let is_removed = |node: &NodeId| is_in(&cluster.nodes, *node, NodeState::Removed);
    !keyspace.tables.is_empty()
        && (change.is_some() || former_owners.iter().any(is_removed) || is_move_planned(cluster, keyspace))
}

/// Returns whether a change prevents writes that were possible before: too few new owners of a range are alive for a
/// majority, but enough old ones. Returns `false` as soon as the change cannot be withdrawn any more.
pub fn blocks_writes(ring: &Ring, is_alive: &dyn Fn(NodeId) -> bool) -> bool {
    let Some(change) = ring.change.as_ref().filter(|change| can_withdraw(change.stage)) else { return false };
    // Some consistency levels need a majority in a region.
    let mut regions: BTreeSet<Option<&String>> = [None].into();
    if !ReplicationFactors::of(&change.replication).by_region.is_empty() {
        regions.extend(ring.regions.values().map(Some));
    }
    // `None` if there are no owners in the region.
    let has_majority = |owners: &[NodeId], region: Option<&String>| {
        let is_counted = |owner: &&NodeId| region.is_none() || ring.regions.get(*owner) == region;
        let all = owners.iter().filter(is_counted).count();
        let alive = owners.iter().filter(is_counted).filter(|owner| is_alive(**owner)).count();
        (all > 0).then_some(alive * 2 > all)
    };
    ring.ranges.iter().filter(|range| range.change.is_some()).any(|range| {
        let (old, new) = (range.old_owners(), range.new_owners());
        regions.iter().any(|region| {
            has_majority(old, *region) == Some(true) && has_majority(new, *region) == Some(false)
        })
    })
}

impl CatalogState {
    /// Takes a step in the change of a keyspace's owners. `version` is the version of the ring for which the step was
    /// planned.
    ///
    /// # Errors
    /// `Conflict` if the ring has another version, or if the step is not possible now. `Unsupported` if the ring would
    /// have too many ranges.
    pub(crate) fn step_ring(
        &mut self,
        id: KeyspaceId,
        version: u64,
        step: RingStep,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let keyspace = self.keyspaces.values().find(|keyspace| keyspace.id == id);
        let keyspace = keyspace.ok_or_else(|| Error::not_found(format!("there is no keyspace {id}")))?;
        let is_current = keyspace.ring.version == version;
        let is_withdrawn = step == RingStep::Withdraw;
        let next = if is_current { after_step(&self.nodes, keyspace, step) } else { None };
        let mut next = next.ok_or_else(|| {
            let message =
                format!("the owners of the keyspace {} have changed in the meantime", keyspace.name);
            Error::new(ErrorKind::Conflict, message)
        })?;
        if is_withdrawn {
            // The old owners of a range that was already copied may have been removed.
            let (before, after) = ((&*keyspace.ring, &self.nodes[..]), (&next, &self.nodes[..]));
            let lost = lost_ranges::newly_lost(before, after, TableId(self.last_table));
            next.lost_ranges.extend(lost);
        }
        let keyspace = keyspace.clone();
        self.replace_ring(&keyspace, next, changes)
    }

    /// Replaces the ring of a keyspace, and adapts its unfinished indexes to the new owners.
    ///
    /// # Errors
    /// `Unsupported` if the ring has too many ranges.
    pub(crate) fn replace_ring(
        &mut self,
        keyspace: &Keyspace,
        ring: Ring,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let mut altered = keyspace.clone();
        indexes::follow_ring(&mut altered.tables, &keyspace.ring, &ring);
        altered.ring = Arc::new(ring);
        durable_state::replace_keyspace(self, altered, changes)?;
        self.epoch += 1;
        durable_state::put_counters(self, changes);
        Ok(())
    }
}

/// Returns the ring after a step, or `None` if the step is not possible.
fn after_step(nodes: &[NodeDescriptor], keyspace: &Keyspace, step: RingStep) -> Option<Ring> {
    let ring = &*keyspace.ring;
    match (step, ring.stage()) {
        (RingStep::Begin, None) => begun(nodes, keyspace),
        (RingStep::Advance, Some(stage)) => advanced(nodes, ring, stage),
        (RingStep::Withdraw, Some(stage)) if can_withdraw(stage) => Some(withdrawn(ring)),
        (RingStep::Copied(ranges), Some(ChangeStage::Copying)) => Some(with_copied(ring, &ranges)),
        (RingStep::AcceptLoss, _) => Some(Ring { lost_ranges: Vec::new(), ..ring.clone() }),
        (RingStep::Removed(node), _) => {
            let mut next = ring.clone();
            next.former_owners.remove(&node).then_some(next)
        }
        _ => None,
    }
}

/// Returns the ring after some of its ranges were copied. A range that is reported twice counts once.
fn with_copied(ring: &Ring, copied: &[CopiedRange]) -> Ring {
    let mut next = ring.clone();
    for CopiedRange { last, bytes, began_micros } in copied {
        let range = next.ranges.binary_search_by_key(last, |range| range.last).ok();
        let owner_change = range.and_then(|nth| next.ranges[nth].change.as_mut());
        if let (Some(owner_change), Some(change)) = (owner_change, &mut next.change)
            && !mem::replace(&mut owner_change.is_copied, true)
        {
            change.copied_bytes = change.copied_bytes.saturating_add(*bytes);
            let times = [change.copying_since_micros, *began_micros].into_iter().filter(|time| *time > 0);
            change.copying_since_micros = times.min().unwrap_or(0);
        }
    }
    next
}

/// Returns the ring with which a change begins. Returns `None` if nothing needs to change, or if a node may not get
/// ranges yet because it is a former owner.
fn begun(nodes: &[NodeDescriptor], keyspace: &Keyspace) -> Option<Ring> {
    let ring = &*keyspace.ring;
    let target = ring_placement::place(nodes, &keyspace.replication, ring.version);
    let is_reached = target.ranges == ring.ranges && target.replication == ring.replication;
    if is_reached || keyspace.tables.is_empty() {
        return None;
    }
    let next = ring_placement::joint(ring, target);
    let may_gain =
        |node: &NodeId| !ring.former_owners.contains(node) && is_in(nodes, *node, NodeState::Active);
    next.gaining_nodes().iter().all(may_gain).then_some(next)
}

/// Returns the ring after the next stage has begun, or after the change has ended.
fn advanced(nodes: &[NodeDescriptor], ring: &Ring, stage: ChangeStage) -> Option<Ring> {
    match stage {
        ChangeStage::Preparing => Some(at_stage(ring, ChangeStage::Copying)),
        ChangeStage::Copying => {
            let (copied, all) = ring.copied_ranges();
            (copied == all).then(|| at_stage(ring, ChangeStage::Switching))
        }
        ChangeStage::Switching => Some(at_stage(ring, ChangeStage::Leaving)),
        ChangeStage::Leaving => {
            let mut next = ring_placement::ended(ring);
            next.former_owners.retain(|node| !is_in(nodes, *node, NodeState::Removed));
            Some(next)
        }
    }
}

/// Returns the ring after a change was withdrawn. Its last stage remains, with the old owners as the new ones.
fn withdrawn(ring: &Ring) -> Ring {
    let mut next = ring.clone();
    for change in next.ranges.iter_mut().filter_map(|range| range.change.as_mut()) {
        mem::swap(&mut change.old, &mut change.new);
    }
    if let Some(change) = &mut next.change {
        change.replication.clone_from(&ring.replication);
    }
    at_stage(&next, ChangeStage::Leaving)
}

fn at_stage(ring: &Ring, stage: ChangeStage) -> Ring {
    let mut next = Ring { version: ring.version + 1, ..ring.clone() };
    if let Some(change) = &mut next.change {
        change.stage = stage;
    }
    if stage == ChangeStage::Leaving {
        for range in &mut next.ranges {
            range.owners = range.new_owners().to_vec();
        }
    }
    next
}

/// Returns whether a change can still be withdrawn: the old owners have all rows, also the latest ones.
fn can_withdraw(stage: ChangeStage) -> bool {
    stage <= ChangeStage::Copying
}

pub(crate) fn is_in(nodes: &[NodeDescriptor], id: NodeId, state: NodeState) -> bool {
    nodes.iter().any(|node| node.id == id && node.state == state)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeMap;

    use api::{Locality, NewTable, OwnerChange, RingChange, RingRange, SchemaChange};
    use core_types::MAX_TOKEN;
    use proptest::{
        collection::{btree_set, vec},
        prelude::*,
        sample::select,
    };

    use super::*;
    use crate::{
        placement::tests::node,
        ring_placement::{is_settled, place, tests::settings},
        token_placement,
    };

    const KEYSPACE: KeyspaceId = KeyspaceId(1);

    fn simple(factor: &str) -> BTreeMap<String, String> {
        settings(&[("class", "SimpleStrategy"), ("replication_factor", factor)])
    }

    fn change(state: &mut CatalogState, change: SchemaChange) -> Result<(), Error> {
        state.change(&change, &mut StateChanges::new()).map(drop)
    }

    fn alter(state: &mut CatalogState, replication: BTreeMap<String, String>) -> Result<(), Error> {
        let (replication, durable_writes) = (Some(replication), None);
        change(state, SchemaChange::AlterKeyspace { name: "s".to_owned(), replication, durable_writes })
    }

    /// Adds an active node with tokens.
    fn add_node(nodes: &mut Vec<NodeDescriptor>, region: &str, zone: &str) {
        let locality = Locality::new(region, zone);
        let tokens = token_placement::place(nodes, region);
        let id = nodes.len() as u64 + 1;
        nodes.push(NodeDescriptor { locality, tokens, ..node(id, zone, NodeState::Active) });
    }

    /// Returns a state with a keyspace that has a table.
    fn with_table(nodes: Vec<NodeDescriptor>, replication: BTreeMap<String, String>) -> CatalogState {
        let mut state = CatalogState { nodes, ..CatalogState::default() };
        let name = || "s".to_owned();
        let create = SchemaChange::CreateKeyspace { name: name(), replication, durable_writes: true };
        change(&mut state, create).unwrap();
        let (keyspace, columns, options) = (name(), Vec::new(), BTreeMap::new());
        let table = NewTable { keyspace, name: name(), columns, options, uuid: 1 };
        change(&mut state, SchemaChange::CreateTable(table)).unwrap();
        state
    }

    /// Returns a state in which node 1 owns everything, and node 2 has just become active.
    fn with_new_node() -> CatalogState {
        let mut nodes = Vec::new();
        add_node(&mut nodes, "r", "a");
        let mut state = with_table(nodes, simple("1"));
        add_node(&mut state.nodes, "r", "a");
        state
    }

    fn ring(state: &CatalogState) -> &Ring {
        &state.keyspaces["s"].ring
    }

    fn take(state: &mut CatalogState, step: RingStep) -> Result<(), Error> {
        let version = ring(state).version;
        state.step_ring(KEYSPACE, version, step, &mut StateChanges::new())
    }

    /// Returns the next step of the catalog's leader. The nodes `dead` are dead.
    fn leaders_step(state: &CatalogState, dead: &BTreeSet<NodeId>, is_blocked: bool) -> Option<RingStep> {
        let is_alive = |node: NodeId| !dead.contains(&node);
        let observed = Observed { is_alive: &is_alive, awaits_node: false, is_blocked };
        next_step(&state.cluster(NodeId(1)), &state.keyspaces["s"], &observed)
    }

    /// Returns the next step of the nodes that copy and remove rows.
    fn owners_step(state: &CatalogState, dead: &BTreeSet<NodeId>) -> Option<RingStep> {
        let ring = ring(state);
        if ring.change.is_none() {
            return ring.former_owners.difference(dead).next().map(|node| RingStep::Removed(*node));
        }
        let is_uncopied = |range: &&RingRange| range.change.as_ref().is_some_and(|change| !change.is_copied);
        let lasts: Vec<_> =
            ring.ranges.iter().filter(is_uncopied).map(|range| CopiedRange::empty(range.last)).collect();
        let may_copy = ring.stage() == Some(ChangeStage::Copying) && !lasts.is_empty();
        may_copy.then_some(RingStep::Copied(lasts))
    }

    /// Takes all steps that are possible. Returns the ring before each step, and the last one.
    fn run(state: &mut CatalogState, dead: &BTreeSet<NodeId>) -> Vec<Ring> {
        let mut rings = vec![ring(state).clone()];
        while let Some(step) = leaders_step(state, dead, false).or_else(|| owners_step(state, dead)) {
            take(state, step).unwrap();
            rings.push(ring(state).clone());
            assert!(rings.len() < 40, "the steps do not end: {:?}", rings.last());
        }
        rings
    }

    /// Returns the sets of owners of which requests for a token need majorities: for writes, and for reads and votes.
    fn majorities(ring: &Ring, token: Token) -> [Vec<&[NodeId]>; 2] {
        let range = ring.range_of(token);
        let (old, new) = (range.old_owners(), range.new_owners());
        match ring.stage() {
            None | Some(ChangeStage::Leaving) => [vec![new], vec![new]],
            Some(ChangeStage::Preparing | ChangeStage::Copying) => [vec![old, new], vec![old, new]],
            Some(ChangeStage::Switching) => [vec![old, new], vec![new]],
        }
    }

    /// Checks a step. Nodes with the one ring accept requests that were planned with the other. So for each token, the
    /// majorities of the one must overlap with those of the other.
    fn check_step(before: &Ring, after: &Ring) {
        let has_new_version = before.stage() != after.stage();
        assert_eq!(after.version, before.version + u64::from(has_new_version));
        for range in before.ranges.iter().chain(&after.ranges) {
            let [writes_before, reads_before] = majorities(before, range.last);
            let [writes_after, reads_after] = majorities(after, range.last);
            let overlap = |one: &[&[NodeId]], other: &[&[NodeId]]| one.iter().any(|set| other.contains(set));
            assert!(overlap(&writes_before, &reads_after), "{before:?} {after:?}");
            assert!(overlap(&writes_after, &reads_before), "{before:?} {after:?}");
            assert!(overlap(&reads_before, &reads_after), "{before:?} {after:?}");
        }
        for range in &after.ranges {
            let both = range.old_owners().iter().chain(range.new_owners()).copied();
            let both: Vec<NodeId> = both.collect::<BTreeSet<_>>().into_iter().collect();
            let is_leaving = after.stage() == Some(ChangeStage::Leaving);
            assert_eq!(range.owners, if is_leaving { range.new_owners() } else { &both[..] });
        }
    }

    fn replication() -> impl Strategy<Value = BTreeMap<String, String>> {
        let by_region =
            |factors: &[(&str, &str)]| settings(&[&[("class", "NetworkTopologyStrategy")], factors].concat());
        let all = vec![
            simple("1"),
            simple("2"),
            simple("3"),
            by_region(&[("r", "1")]),
            by_region(&[("r", "3")]),
            by_region(&[("r", "2"), ("q", "2")]),
        ];
        select(all)
    }

    proptest! {
        /// From any owners to any others, the steps are safe, and their number is finite. If all nodes are alive, the
        /// owners are then the same as in a new keyspace.
        #[test]
        #[ignore = "cargo xtask test --more"]
        fn the_owners_follow_the_nodes_and_settings(
            localities in vec((select(vec!["r", "r", "q"]), select(vec!["a", "b"])), 1..7),
            new_count in 0..4usize,
            lost in btree_set(1..7u64, 0..3),
            dead in btree_set(1..7u64, 0..3),
            old in replication(),
            new in replication(),
        ) {
            let mut nodes = Vec::new();
            localities.iter().for_each(|(region, zone)| add_node(&mut nodes, region, zone));
            let mut state = with_table(nodes, old);
            (0..new_count).for_each(|_| add_node(&mut state.nodes, "r", "c"));
            // The last node stays.
            let (_, others) = state.nodes.split_last_mut().unwrap();
            for node in others.iter_mut().filter(|node| lost.contains(&node.id.0)) {
                node.state = if node.id.0 % 2 == 0 { NodeState::Removed } else { NodeState::Decommissioning };
            }
            alter(&mut state, new.clone()).unwrap();

            let dead: BTreeSet<NodeId> = dead.into_iter().map(NodeId).collect();
            let mut rings = run(&mut state, &dead);
            // The dead nodes return.
            rings.extend(run(&mut state, &BTreeSet::new()).split_off(1));
            rings.windows(2).for_each(|pair| check_step(&pair[0], &pair[1]));
            prop_assert_eq!(ring(&state), &place(&state.nodes, &new, ring(&state).version));
        }
    }

    #[test]
    fn a_change_is_withdrawn_if_a_new_owner_leaves() {
        let mut state = with_new_node();
        let before = ring(&state).clone();
        for step in [RingStep::Begin, RingStep::Advance] {
            assert_eq!(leaders_step(&state, &BTreeSet::new(), false), Some(step.clone()));
            take(&mut state, step).unwrap();
        }
        assert_eq!(ring(&state).gaining_nodes(), BTreeSet::from([NodeId(2)]));
        state.set_node_state(NodeId(2), NodeState::Decommissioning, &mut StateChanges::new()).unwrap();
        assert_eq!(leaders_step(&state, &BTreeSet::new(), false), Some(RingStep::Withdraw));
        let rings = run(&mut state, &BTreeSet::new());
        rings.windows(2).for_each(|pair| check_step(&pair[0], &pair[1]));
        assert!(rings.iter().any(|ring| ring.former_owners.contains(&NodeId(2))), "it has some rows");
        assert_eq!(*ring(&state), Ring { version: before.version + 4, ..before });
    }

    #[test]
    fn a_former_owner_gets_no_rows_before_it_has_removed_the_old_ones() {
        let mut state = with_new_node();
        let keyspace = state.keyspace_mut("s").unwrap();
        Arc::make_mut(&mut keyspace.ring).former_owners.insert(NodeId(2));
        assert_eq!(leaders_step(&state, &BTreeSet::new(), false), None);
        assert_eq!(take(&mut state, RingStep::Begin).map_err(|error| error.kind), Err(ErrorKind::Conflict));
        take(&mut state, RingStep::Removed(NodeId(2))).unwrap();
        assert_eq!(leaders_step(&state, &BTreeSet::new(), false), Some(RingStep::Begin));
    }

    #[test]
    fn a_change_waits_for_a_dead_owner_and_is_withdrawn_if_it_blocks_writes() {
        let (mut state, dead) = (with_new_node(), BTreeSet::from([NodeId(2)]));
        assert_eq!(leaders_step(&state, &dead, false), None, "the new owner is dead");
        take(&mut state, RingStep::Begin).unwrap();
        assert!(blocks_writes(ring(&state), &|node| node == NodeId(1)));
        assert!(!blocks_writes(ring(&state), &|_| true) && !blocks_writes(ring(&state), &|_| false));
        assert_eq!(leaders_step(&state, &dead, false), None);
        assert_eq!(leaders_step(&state, &dead, true), Some(RingStep::Withdraw));
        take(&mut state, RingStep::Withdraw).unwrap();
        assert!(!blocks_writes(ring(&state), &|node| node == NodeId(1)));
    }

    #[test]
    fn a_dead_new_owner_can_block_the_writes_of_its_region() {
        let (old, new) = ([1, 2, 3, 4].map(NodeId).to_vec(), [1, 2, 3, 5].map(NodeId).to_vec());
        let ring = |replication| {
            let change = OwnerChange { old: old.clone(), new: new.clone(), is_copied: false };
            let all = RingRange::new(MAX_TOKEN, (1..=5).map(NodeId).collect());
            let region = |node: u64| if node <= 3 { "r" } else { "q" };
            Ring {
                ranges: vec![RingRange { change: Some(change), ..all }],
                regions: (1..=5).map(|node| (NodeId(node), region(node).to_owned())).collect(),
                change: Some(RingChange::new(ChangeStage::Copying, replication)),
                ..Ring::of_one(NodeId(1), String::new())
            }
        };
        let is_alive = |node: NodeId| node != NodeId(5);
        let by_region = settings(&[("class", "NetworkTopologyStrategy"), ("r", "3"), ("q", "1")]);
        assert!(blocks_writes(&ring(by_region), &is_alive), "`LOCAL_QUORUM` needs node 5");
        assert!(!blocks_writes(&ring(simple("4")), &is_alive), "three of four owners are enough");
    }

    #[test]
    fn reads_need_the_new_owners_only_after_all_ranges_are_copied() {
        let mut state = with_new_node();
        take(&mut state, RingStep::Begin).unwrap();
        let last = ring(&state).ranges.iter().find(|range| range.change.is_some()).unwrap().last;
        let last = CopiedRange { last, bytes: 500, began_micros: 7 };
        assert!(take(&mut state, RingStep::Copied(vec![last])).is_err(), "old writes may still arrive");
        take(&mut state, RingStep::Advance).unwrap();
        let (version, epoch) = (ring(&state).version, state.epoch);
        take(&mut state, RingStep::Copied(vec![last])).unwrap();
        assert_eq!((ring(&state).version, state.epoch), (version, epoch + 1));
        take(&mut state, RingStep::Copied(vec![last])).unwrap();
        let RingChange { copied_bytes, copying_since_micros, .. } = ring(&state).change.clone().unwrap();
        assert_eq!((ring(&state).copied_ranges().0, copied_bytes, copying_since_micros), (1, 500, 7));
        assert!(take(&mut state, RingStep::Advance).is_err());
        let outdated = state.step_ring(KEYSPACE, version - 1, RingStep::Withdraw, &mut StateChanges::new());
        assert_eq!(outdated.map_err(|error| error.kind), Err(ErrorKind::Conflict));
    }

    #[test]
    fn a_move_is_planned_from_the_joining_of_a_node_until_it_begins() {
        let mut state = with_new_node();
        let is_planned =
            |state: &CatalogState| is_move_planned(&state.cluster(NodeId(1)), &state.keyspaces["s"]);
        assert!(is_planned(&state));
        state.settings.insert("tables.rebalance".to_owned(), "0".to_owned());
        assert!(!is_planned(&state));
        state.settings.clear();
        run(&mut state, &BTreeSet::new());
        assert!(!is_planned(&state) && !has_steps_left(&state.cluster(NodeId(1)), &state.keyspaces["s"]));
    }

    #[test]
    fn ranges_without_a_copy_count_as_lost_until_the_loss_is_accepted() {
        let mut state = with_new_node();
        run(&mut state, &BTreeSet::new());
        let before = ring(&state).clone();
        state.set_node_state(NodeId(2), NodeState::Removed, &mut StateChanges::new()).unwrap();
        run(&mut state, &BTreeSet::new());
        assert!(ring(&state).has_only(NodeId(1)));
        for (first, range) in before.ranges_with_first() {
            let is_lost =
                |table| [first, range.last].map(|token| ring(&state).is_lost(TableId(table), token..=token));
            assert_eq!(is_lost(1), [range.owners == [NodeId(2)]; 2]);
            assert_eq!(is_lost(2), [false; 2], "later tables had no rows");
        }
        take(&mut state, RingStep::AcceptLoss).unwrap();
        assert!(is_settled(&state.keyspaces["s"]));
    }

    #[test]
    fn a_withdrawn_change_loses_the_copied_ranges_of_removed_nodes() {
        let mut state = with_new_node();
        [RingStep::Begin, RingStep::Advance].into_iter().for_each(|step| take(&mut state, step).unwrap());
        let copied = ring(&state).ranges.iter().find(|range| range.change.is_some()).unwrap().last;
        take(&mut state, RingStep::Copied(vec![CopiedRange::empty(copied)])).unwrap();
        state.set_node_state(NodeId(1), NodeState::Removed, &mut StateChanges::new()).unwrap();
        assert!(!ring(&state).is_lost(TableId(1), copied..=copied));
        take(&mut state, RingStep::Withdraw).unwrap();
        assert!(ring(&state).is_lost(TableId(1), copied..=copied));
    }

    #[test]
    fn settings_that_move_no_rows_hold_at_once() {
        let mut state = with_new_node();
        state.nodes.truncate(1);
        let before = ring(&state).clone();
        alter(&mut state, simple("3")).unwrap();
        assert_eq!(*ring(&state), Ring { replication: simple("3"), ..before });
    }

    #[test]
    fn a_keyspace_without_tables_has_no_change() {
        let mut state = with_new_node();
        take(&mut state, RingStep::Begin).unwrap();
        let version = ring(&state).version;
        change(&mut state, SchemaChange::DropTable { keyspace: "s".to_owned(), name: "s".to_owned() })
            .unwrap();
        assert_eq!(*ring(&state), place(&state.nodes, &simple("1"), version + 1));
        assert_eq!(leaders_step(&state, &BTreeSet::new(), false), None);
    }

    #[test]
    fn a_node_can_leave_if_its_rows_keep_their_copies() {
        let mut state = with_new_node();
        let set_state =
            |state: &mut CatalogState, to| state.set_node_state(NodeId(1), to, &mut StateChanges::new());
        alter(&mut state, simple("2")).unwrap();
        let rejected = set_state(&mut state, NodeState::Decommissioning).unwrap_err();
        assert!(rejected.message.contains("add another node first"), "{rejected}");
        alter(&mut state, simple("1")).unwrap();
        set_state(&mut state, NodeState::Decommissioning).unwrap();
        set_state(&mut state, NodeState::Decommissioning).unwrap();
        assert!(set_state(&mut state, NodeState::Active).is_err(), "it could still have old rows");
    }

    #[test]
    fn with_a_setting_new_nodes_get_no_rows_until_a_change_is_necessary() {
        let mut state = with_new_node();
        state.settings.insert("tables.rebalance".to_owned(), "0".to_owned());
        let next = |state: &CatalogState| leaders_step(state, &BTreeSet::new(), false);
        assert_eq!(next(&state), None);
        let mut altered = CatalogState { settings: state.settings.clone(), ..with_new_node() };
        alter(&mut altered, simple("2")).unwrap();
        assert_eq!(next(&altered), Some(RingStep::Begin));
        state.set_node_state(NodeId(1), NodeState::Decommissioning, &mut StateChanges::new()).unwrap();
        assert_eq!(next(&state), Some(RingStep::Begin));
    }
}
