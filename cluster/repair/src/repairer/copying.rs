//! Decides which ranges this node copies to their new owners, and tells the catalog when they are copied.
//!
//! In the stage [`ChangeStage::Copying`], each range whose owners change has a session ([`super::range_copy`]). The
//! first node that gets the range runs it, so the new nodes share the work and each of them limits its own speed.
//! Several sessions run at the same time, independently of the regular ones. None begins while a node is down without
//! which it could not copy everything: it would only read all rows again and again.
//!
//! A session need not reach all old owners. Writes that were sent only to them may still be on their way, but all nodes
//! that take part have rejected these since before the session began. So each such write that reads have to find was
//! stored earlier by a node that takes part, provided that enough of them do: see [`has_copied`].

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use api::{ChangeStage, Cluster, Keyspace, NodeState, OwnerChange, ReplicationFactors, Ring, Schema};
use catalog::{
    CatalogCommand,
    ring_change::{CopiedRange, RingStep},
};
use core_types::{KeyspaceId, NodeId, TableId, Token, is_injected};
use multi_raft::settings::InjectedBug;
use quorum::majority;
use runtime::sync::MutexGuard;
use tables::background_task;

use super::{
    Repairer,
    range_copy::{MovingRange, copy_range},
};
use crate::table_range::{TableRange, ranges_of};

/// Maximum number of sessions that copy rows at the same time. They spend most of their time waiting.
const SESSIONS_MAX: usize = 8;
/// Time between two checks whether rows have to be copied.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Space in a record of the log for each range that a command reports as copied, in bytes. A range needs at most 34.
const COPIED_RANGE_BYTES: usize = 64;
/// Minimum and maximum time after which a session is repeated that has not copied everything. The time doubles with
/// each attempt.
const RETRY_LIMITS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// Identifies a session by the keyspace, the version of its ring, and the last token of the range.
type SessionId = (KeyspaceId, u64, Token);

/// Sessions of this node that copy rows.
#[derive(Default)]
pub(super) struct CopySessions(BTreeMap<SessionId, CopyState>);

/// State of a session that copies rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CopyState {
    /// The session is running. If it fails, it is repeated after this pause.
    Running { retry_pause: Duration },
    /// The new owners have the rows.
    Copied(CopiedRange),
    /// The session was not complete enough. It is repeated at the time `retry_at`, which counts from the start of the
    /// computer.
    Failed { retry_at: Duration, retry_pause: Duration },
}

impl CopySessions {
    /// Chooses the next range to copy, and marks its session as running. Returns `None` if enough sessions run, or if
    /// none is due. `can_begin` says whether this node can now copy a range of a ring.
    fn begin_next(
        &mut self,
        schema: &Schema,
        can_begin: impl Fn(&TableRange, &Ring) -> bool,
        now: Duration,
    ) -> Option<(SessionId, MovingRange)> {
        if self.0.values().filter(|state| matches!(state, CopyState::Running { .. })).count() >= SESSIONS_MAX
        {
            return None;
        }
        for keyspace in schema.keyspaces.values() {
            for range in uncopied_ranges(keyspace) {
                let id = (keyspace.id, range.ring_version, range.last);
                let retry_pause = match self.0.get(&id) {
                    None => RETRY_LIMITS.0,
                    Some(CopyState::Failed { retry_at, retry_pause }) if *retry_at <= now => {
                        RETRY_LIMITS.1.min(*retry_pause * 2)
                    }
                    Some(_) => continue,
                };
                if let Some(change) = range.change.clone().filter(|_| can_begin(&range, &keyspace.ring)) {
                    self.0.insert(id, CopyState::Running { retry_pause });
                    let tables = keyspace.tables.values().map(|table| table.id).collect();
                    return Some((id, MovingRange { range, change, ring: keyspace.ring.clone(), tables }));
                }
            }
        }
        None
    }

    /// Records the end of a session. `copied` is `None` if it has failed.
    fn end(&mut self, id: SessionId, copied: Option<CopiedRange>, now: Duration) {
        if let Some(CopyState::Running { retry_pause }) = self.0.get(&id).copied() {
            let failed = CopyState::Failed { retry_at: now + retry_pause, retry_pause };
            self.0.insert(id, copied.map_or(failed, CopyState::Copied));
        }
    }

    /// Returns the ranges of a keyspace that are copied, although the catalog has not recorded it yet. If all owners of
    /// a range were `removed` from the cluster, there is nothing to copy.
    fn copied_ranges(&self, keyspace: &Keyspace, removed: &BTreeSet<NodeId>) -> Vec<CopiedRange> {
        let copied = |range: TableRange| match self.0.get(&(keyspace.id, range.ring_version, range.last)) {
            Some(CopyState::Copied(copied)) => Some(*copied),
            _ => range
                .owners
                .iter()
                .all(|owner| removed.contains(owner))
                .then(|| CopiedRange::empty(range.last)),
        };
        uncopied_ranges(keyspace).filter_map(copied).collect()
    }

    /// Forgets the sessions that have ended, if their ranges need not be copied any more.
    fn forget_finished(&mut self, schema: &Schema) {
        if self.0.is_empty() {
            return;
        }
        let ids_of = |keyspace: &Arc<Keyspace>| -> Vec<SessionId> {
            uncopied_ranges(keyspace).map(|range| (keyspace.id, range.ring_version, range.last)).collect()
        };
        let uncopied: BTreeSet<SessionId> = schema.keyspaces.values().flat_map(ids_of).collect();
        self.0.retain(|id, state| matches!(state, CopyState::Running { .. }) || uncopied.contains(id));
    }
}

/// Returns the ranges of a keyspace whose rows have to be copied now. Their field `table` has no meaning.
fn uncopied_ranges(keyspace: &Keyspace) -> impl Iterator<Item = TableRange> {
    ranges_of(TableId::default(), &keyspace.ring).filter(|range| range.change.is_some())
}

impl Repairer {
    /// Copies rows from now on, whenever this node has to.
    pub(super) fn copy_later(self: &Arc<Self>) {
        let repairer = self.clone();
        let check = move || {
            let schema = repairer.context.published.schema();
            repairer.copy_sessions().forget_finished(&schema);
            let is_copying = |keyspace: &Arc<Keyspace>| keyspace.ring.stage() == Some(ChangeStage::Copying);
            if !schema.keyspaces.values().any(is_copying) {
                return repairer.copy_later();
            }
            let context = repairer.context.clone();
            let task = async move {
                while let Some(first) = repairer.next_to_copy() {
                    let copying = Box::pin(repairer.clone().copy_ranges(first));
                    background_task::run(repairer.context.clone(), copying);
                }
                repairer.record_copied_ranges(&schema).await;
                repairer.copy_later();
            };
            background_task::run(context, Box::pin(task));
        };
        self.context.rpc.after(CHECK_INTERVAL, Box::new(check));
    }

    /// Tells the catalog which ranges are copied. If this fails, the next check repeats it.
    async fn record_copied_ranges(&self, schema: &Schema) {
        let removed = removed_nodes(&self.context.published.cluster());
        let ranges_per_command =
            (self.context.settings.max_record_bytes as usize / COPIED_RANGE_BYTES).max(1);
        for keyspace in schema.keyspaces.values() {
            let copied = self.copy_sessions().copied_ranges(keyspace, &removed);
            for ranges in copied.chunks(ranges_per_command) {
                let (id, version) = (keyspace.id, keyspace.ring.version);
                let step = RingStep::Copied(ranges.to_vec());
                let command = CatalogCommand::StepRing { keyspace: id, version, step };
                let recorded = api::future_of(|done| self.catalog.propose_command(&command, done));
                if let Err(cause) = recorded.await {
                    tracing::info!("the catalog has not recorded which ranges are copied: {cause}");
                    break;
                }
            }
        }
    }

    fn next_to_copy(&self) -> Option<(SessionId, MovingRange)> {
        let (schema, now) = (self.context.published.schema(), self.context.clock.time_since_boot());
        let can_begin = |range: &TableRange, ring: &Ring| {
            range.owners.contains(&self.local)
                && self.copier_of(range) == self.local
                && self.can_copy(range, ring)
        };
        self.copy_sessions().begin_next(&schema, can_begin, now)
    }

    /// Returns the node that copies a range: the first one that gets it. If there is none, this is the node that runs
    /// the regular sessions.
    fn copier_of(&self, range: &TableRange) -> NodeId {
        let gaining = range.change.iter().flat_map(|change| change.gaining_nodes());
        gaining.min().unwrap_or_else(|| self.runner_of(range))
    }

    /// Returns whether the rows of a range have to be copied, and enough of its owners are alive for that.
    pub(super) fn can_copy(&self, range: &TableRange, ring: &Ring) -> bool {
        let dead = range.owners.iter().copied().filter(|owner| !self.context.is_alive(*owner)).collect();
        self.is_copied_without(&dead, range, ring)
    }

    /// Returns whether a session without the nodes `absent` copies all rows of a range whose owners change.
    pub(super) fn is_copied_without(
        &self,
        absent: &BTreeSet<NodeId>,
        range: &TableRange,
        ring: &Ring,
    ) -> bool {
        let Some(change) = &range.change else { return false };
        absent.is_empty()
            || is_injected!(self.context.settings.injected_bug, InjectedBug::CopiedFromOneOwner)
            || has_copied(change, ring, absent, &removed_nodes(&self.context.published.cluster()))
    }

    /// Copies a range, and then continues with the next ones as long as there are any.
    async fn copy_ranges(self: Arc<Self>, first: (SessionId, MovingRange)) {
        let mut next = Some(first);
        while let Some((id, moving)) = next {
            let (last, began_micros) = (moving.range.last, self.context.clock.wall_micros());
            let copied =
                copy_range(&self, &moving).await.map(|bytes| CopiedRange { last, bytes, began_micros });
            self.copy_sessions().end(id, copied, self.context.clock.time_since_boot());
            next = self.next_to_copy();
        }
    }

    fn copy_sessions(&self) -> MutexGuard<'_, CopySessions> {
        self.copy_sessions.lock()
    }
}

/// Returns the nodes that were removed from the cluster. They never return.
pub(super) fn removed_nodes(cluster: &Cluster) -> BTreeSet<NodeId> {
    let removed = cluster.nodes.iter().filter(|node| node.state == NodeState::Removed);
    removed.map(|node| node.id).collect()
}

/// Returns whether the new owners of a range have all rows after a session in which the nodes `absent` did not take
/// part.
///
/// - Each new owner that was none before took part.
/// - Each old owner that will be none any more took part, because it may have the only copy of a row. It cannot do so
///   if it was `removed` from the cluster.
/// - A majority of the old owners took part, and a majority of the new ones. If replicas are counted by region, the
///   same is true for each region. If too few are left after removals, all of them took part.
///
/// The actual owners are counted. There may be fewer than the replication factor says. `ring` contains the range.
fn has_copied(
    change: &OwnerChange,
    ring: &Ring,
    absent: &BTreeSet<NodeId>,
    removed: &BTreeSet<NodeId>,
) -> bool {
    let OwnerChange { old, new, .. } = change;
    let took_part = |node: &NodeId| !absent.contains(node);
    let has_group = |group: &[NodeId]| {
        group.iter().filter(|node| took_part(node)).count() >= majority(group.len())
            || group.iter().all(|node| took_part(node) || removed.contains(node))
    };
    let has_majority = |owners: &[NodeId], replication: &BTreeMap<String, String>| {
        if ReplicationFactors::of(replication).by_region.is_empty() {
            return has_group(owners);
        }
        let mut regions: BTreeMap<Option<&String>, Vec<NodeId>> = BTreeMap::new();
        for owner in owners {
            regions.entry(ring.regions.get(owner)).or_default().push(*owner);
        }
        regions.values().all(|group| has_group(group))
    };
    let new_replication = ring.change.as_ref().map_or(&ring.replication, |next| &next.replication);
    new.iter().all(|node| took_part(node) || old.contains(node))
        && old.iter().all(|node| took_part(node) || new.contains(node) || removed.contains(node))
        && has_majority(old, &ring.replication)
        && has_majority(new, new_replication)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::{RingChange, RingRange, Table};
    use catalog::testing::{ids, schema};
    use core_types::MAX_TOKEN;
    use tables::{
        table_info::{BATCH_LOG, TableInfo},
        testing::TestTables,
    };

    use super::*;

    /// Old and new owners of a range.
    type Owners = (&'static [u64], &'static [u64]);

    fn moving(last: Token, old: &[u64], new: &[u64]) -> RingRange {
        let change = OwnerChange { old: ids(old), new: ids(new), is_copied: false };
        let owners = ids(&[old, new].concat()).into_iter().collect::<BTreeSet<_>>();
        RingRange { change: Some(change), ..RingRange::new(last, owners.into_iter().collect()) }
    }

    /// Returns a ring whose owners change, with these replication settings. Nodes below 10 are in region `a`, and the
    /// others in region `b`.
    fn copying(ranges: Vec<RingRange>, replication: &[(&str, &str)]) -> Ring {
        let region = |node: u64| if node < 10 { "a" } else { "b" };
        let replication = replication.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let replication: BTreeMap<String, String> = replication.collect();
        Ring {
            ranges,
            regions: (1..20).map(|node| (NodeId(node), region(node).to_owned())).collect(),
            change: Some(RingChange::new(ChangeStage::Copying, replication.clone())),
            replication,
            ..Ring::of_one(NodeId(1), String::new())
        }
    }

    /// Returns whether a range is copied after a session without the nodes `absent`.
    fn is_copied((old, new): Owners, absent: &[u64], removed: &[u64], replication: &[(&str, &str)]) -> bool {
        let ring = copying(vec![moving(MAX_TOKEN, old, new)], replication);
        let set = |nodes| ids(nodes).into_iter().collect();
        has_copied(ring.ranges[0].change.as_ref().unwrap(), &ring, &set(absent), &set(removed))
    }

    #[test]
    fn a_range_is_copied_if_all_joining_and_leaving_nodes_and_enough_others_took_part() {
        let moved: Owners = (&[1, 2, 3], &[2, 3, 4]);
        let grown: Owners = (&[1], &[1, 2, 3]);
        let shrunk: Owners = (&[1, 2, 3], &[1]);
        let cases: [(Owners, &[u64], &[u64], bool); 12] = [
            (moved, &[], &[], true),
            (moved, &[2], &[], true),
            (moved, &[2, 3], &[], false),
            // The new owner would lack everything.
            (moved, &[4], &[], false),
            // The old owner may have the only copy of a row, unless it will never return.
            (moved, &[1], &[], false),
            (moved, &[1], &[1], true),
            (moved, &[1, 2], &[1], false),
            (moved, &[1, 2], &[1, 2], true),
            // Node 1 still answers after its removal, but only node 2 may have the rows of node 3.
            ((&[1, 2, 3], &[2, 4, 5]), &[2, 3], &[1, 3], false),
            (grown, &[1], &[], false),
            (grown, &[1], &[1], true),
            (shrunk, &[2], &[], false),
        ];
        for (owners, absent, removed, expected) in cases {
            let actual = is_copied(owners, absent, removed, &[]);
            assert_eq!(actual, expected, "{owners:?} without {absent:?}, removed: {removed:?}");
        }
    }

    #[test]
    fn a_majority_in_each_region_must_take_part_if_replicas_are_counted_by_region() {
        let by_region = [("class", "NetworkTopologyStrategy"), ("a", "3"), ("b", "2")];
        let owners: Owners = (&[1, 2, 3, 11, 12], &[1, 2, 4, 11, 12]);
        assert!(is_copied(owners, &[2], &[], &by_region));
        assert!(!is_copied(owners, &[11], &[], &by_region));
        assert!(is_copied(owners, &[11], &[], &[]));
    }

    #[test]
    fn each_range_has_one_session_and_failed_ones_are_repeated_less_and_less_often() {
        let ranges = vec![moving(0, &[1], &[2]), RingRange::new(5, ids(&[1])), moving(MAX_TOKEN, &[1], &[2])];
        let mut schema = schema(copying(ranges, &[]));
        let keyspace = Arc::make_mut(schema.keyspaces.get_mut("t").unwrap());
        let second = Table { id: TableId(2), ..Table::clone(&keyspace.tables["t"]) };
        keyspace.tables.insert("u".to_owned(), Arc::new(second));

        let (mut sessions, seconds) = (CopySessions::default(), Duration::from_secs);
        let begin = |sessions: &mut CopySessions, now| {
            let (id, moving) = sessions.begin_next(&schema, |_, _| true, seconds(now))?;
            assert_eq!((moving.range.last, &moving.tables[..]), (id.2, &[TableId(1), TableId(2)][..]));
            Some(id)
        };
        let begun: Vec<SessionId> = (0..3).filter_map(|_| begin(&mut sessions, 0)).collect();
        let [first @ (_, _, 0), second @ (_, _, MAX_TOKEN)] = begun[..] else { panic!("{begun:?}") };
        let copied = CopiedRange { last: 0, bytes: 7, began_micros: 1 };
        sessions.end(first, Some(copied), seconds(10));
        let mut now = 10;
        for pause in [1, 2, 4, 8, 16, 30, 30] {
            sessions.end(second, None, seconds(now));
            now += pause;
            assert_eq!((begin(&mut sessions, now - 1), begin(&mut sessions, now)), (None, Some(second)));
        }
        let copied_ranges = |removed: &[u64]| {
            sessions.copied_ranges(&schema.keyspaces["t"], &ids(removed).into_iter().collect())
        };
        assert_eq!(copied_ranges(&[1]), [copied]);
        assert_eq!(copied_ranges(&[1, 2]), [copied, CopiedRange::empty(MAX_TOKEN)], "the rows are lost");
    }

    #[test]
    fn while_a_new_owner_is_down_the_others_only_have_regular_sessions() {
        let node = TestTables::start();
        let (context, repairer) = (&node.context, Repairer::for_test(&node));
        let (table, local) = (TableId(1), context.published.local.0);
        let any = context.table_info(BATCH_LOG).unwrap();
        for (new, can_copy) in [(vec![local], true), (vec![local, local + 1], false)] {
            let ring = Arc::new(copying(vec![moving(MAX_TOKEN, &[local], &new)], &[]));
            let range = ranges_of(table, &ring).next().unwrap();
            let info = TableInfo { ring: ring.clone(), ..TableInfo::clone(&any) };
            context.publish_tables(0, [(table, Arc::new(info))].into());
            let shared = BTreeMap::from([(table, vec![range.clone()])]);
            repairer.schedule().update(&shared, NodeId(local), Duration::ZERO);
            repairer.schedule().request(range.id());
            assert_eq!(repairer.can_copy(&range, &ring), can_copy);
            let regular = if can_copy { Vec::new() } else { vec![range] };
            assert_eq!(repairer.due_ranges(&shared), regular);
        }
    }

    #[test]
    fn sessions_are_forgotten_when_their_range_is_copied() {
        let mut copied = moving(0, &[1], &[2]);
        copied.change.as_mut().unwrap().is_copied = true;
        let schema = schema(copying(vec![copied, moving(MAX_TOKEN, &[1], &[2])], &[]));
        let (keyspace, version) = (schema.keyspaces["t"].id, schema.keyspaces["t"].ring.version);
        let all = [(version, 0), (version, MAX_TOKEN), (version + 1, MAX_TOKEN)];
        let all = all
            .map(|(version, last)| ((keyspace, version, last), CopyState::Copied(CopiedRange::empty(last))));
        let mut sessions = CopySessions(all.into());
        sessions.forget_finished(&schema);
        assert_eq!(sessions.0, BTreeMap::from([all[1]]));
    }
}
