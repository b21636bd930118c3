//! Decides when the owners of a range compare their rows.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    time::Duration,
};

use core_types::{MAX_TOKEN, MIN_TOKEN, NodeId, TableId, Token};

use super::deletion_growth::DeletionGrowth;
use super::message::SessionResult;
use crate::table_range::{RangeId, TableRange};

/// An incomplete session is repeated after this fraction of the interval, if its absent owners have returned. After the
/// same time, the other owners compare their rows if an owner is down. With an interval of one day, this is half an
/// hour.
const RETRIES_PER_INTERVAL: u32 = 48;

/// Ranges that this node stores together with other nodes, and what is known about their sessions.
#[derive(Default)]
pub(super) struct Schedule {
    ranges: BTreeMap<RangeId, RangeState>,
    /// Tables for which sessions have to be requested, each with the owner whose ranges need them.
    pub(super) requests: BTreeSet<(TableId, NodeId, SessionReason)>,
    /// Numbers of deletions in the tables.
    pub(super) deletion_growth: DeletionGrowth,
    /// Version of each table's ring that this node would still know after a crash.
    pub(super) durable_rings: BTreeMap<TableId, u64>,
    /// Owners that are down, each with the time at which this node noticed it.
    down_since: BTreeMap<NodeId, Duration>,
}

/// Reason why a node requests sessions before the regular ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SessionReason {
    /// The owner may lack rows.
    MissedRows = 0,
    /// The owner stores many deletions, which can be purged only after sessions.
    Deletions = 1,
}

/// Latest sessions of one range, and whether another one was requested.
pub(super) struct RangeState {
    /// Version of the ring to which the other fields refer. In another version, the range may have other owners.
    ring_version: u64,
    /// `true` if an owner may lack rows.
    is_requested: bool,
    /// `true` if an owner stores many deletions that wait for a session.
    has_deletions: bool,
    /// Time since the start of the computer at which the latest session began or ended.
    compared_at: Duration,
    /// Time at which the latest complete session began, in microseconds since 1970. `None` if there was none since this
    /// node has started.
    pub(super) completed_micros: Option<u64>,
    /// Owners that did not take part in the latest session.
    pub(super) absent: Vec<NodeId>,
}

/// Order in which sessions begin: first those that were requested, then those whose last session was longest ago.
type Urgency = (bool, Duration);

impl Schedule {
    /// Replaces the set of ranges. `local` is this node. For a new range, a session is requested: this node may have
    /// restarted, and has then forgotten which rows the other owners lack. In a new version of the ring, all ranges
    /// count as new.
    pub(super) fn update(
        &mut self,
        shared: &BTreeMap<TableId, Vec<TableRange>>,
        local: NodeId,
        now: Duration,
    ) {
        let versions: BTreeMap<RangeId, u64> =
            shared.values().flatten().map(|range| (range.id(), range.ring_version)).collect();
        self.ranges.retain(|id, state| versions.get(id) == Some(&state.ring_version));
        self.requests.retain(|(table, ..)| shared.contains_key(table));
        self.deletion_growth.retain_tables(|table| shared.contains_key(&table));
        self.durable_rings.retain(|table, _| shared.contains_key(table));
        for (id, ring_version) in versions {
            if let Entry::Vacant(entry) = self.ranges.entry(id) {
                entry.insert(RangeState {
                    ring_version,
                    is_requested: false,
                    has_deletions: false,
                    compared_at: now,
                    completed_micros: None,
                    absent: Vec::new(),
                });
                self.requests.insert((id.0, local, SessionReason::MissedRows));
            }
        }
    }

    pub(super) fn observe(&mut self, owner: NodeId, is_alive: bool, now: Duration) {
        if is_alive {
            self.down_since.remove(&owner);
        } else {
            self.down_since.entry(owner).or_insert(now);
        }
    }

    /// Requests a session of a range. An unknown range is ignored, because [`Schedule::update`] requests its session.
    pub(super) fn request(&mut self, id: RangeId) {
        if let Some(state) = self.ranges.get_mut(&id) {
            state.is_requested = true;
        }
    }

    /// Requests a session of a range, after which its owners can purge deletions. All owners request it at about the
    /// same time, so nothing happens if the latest session was less than `pause` ago. Nothing happens either while an
    /// owner is down, because the session would be incomplete.
    pub(super) fn request_for_deletions(&mut self, range: &TableRange, now: Duration, pause: Duration) {
        let are_alive = range.owners.iter().all(|owner| !self.down_since.contains_key(owner));
        if let Some(state) = self.ranges.get_mut(&range.id()) {
            state.has_deletions |= are_alive && now.saturating_sub(state.compared_at) >= pause;
        }
    }

    /// Returns how urgent the next session of a range is, or `None` if it is not due. `owners` store the range.
    pub(super) fn urgency(
        &self,
        id: RangeId,
        owners: &[NodeId],
        now: Duration,
        interval: Duration,
    ) -> Option<Urgency> {
        let state = self.ranges.get(&id)?;
        let passed = now.saturating_sub(state.compared_at);
        let retry = interval / RETRIES_PER_INTERVAL;
        let is_alive = |node: &NodeId| !self.down_since.contains_key(node);
        let have_returned = !state.absent.is_empty() && state.absent.iter().all(is_alive);
        // An owner that has died may have been the only node that knew which rows the others lack.
        let mut dead_since = owners.iter().filter_map(|owner| self.down_since.get(owner));
        let has_died = dead_since.any(|since| (state.compared_at..=now).contains(&(*since + retry)));
        let is_due = state.is_requested
            || state.has_deletions
            || passed >= interval_of(id, interval)
            || (have_returned && passed >= retry)
            || has_died;
        is_due.then_some((!state.is_requested, state.compared_at))
    }

    /// Records that a session begins. If another session is requested from now on, it follows later.
    pub(super) fn begin(&mut self, id: RangeId, now: Duration) {
        if let Some(state) = self.ranges.get_mut(&id) {
            (state.is_requested, state.has_deletions, state.compared_at) = (false, false, now);
        }
    }

    /// Records the result of a session.
    pub(super) fn end(&mut self, table: TableId, result: SessionResult, now: Duration) {
        let Some(state) = self.ranges.get_mut(&(table, result.last)) else { return };
        (state.has_deletions, state.compared_at) = (false, now);
        if result.absent.is_empty() {
            state.completed_micros = Some(result.started_micros);
        }
        state.absent = result.absent;
    }

    /// Returns what is known about the ranges of a table.
    pub(super) fn states_of(&self, table: TableId) -> impl Iterator<Item = &RangeState> {
        self.ranges.range((table, MIN_TOKEN)..=(table, MAX_TOKEN)).map(|(_, state)| state)
    }
}

/// Returns the interval between the sessions of one range: `interval`, shortened by up to a quarter. Each range has
/// another interval, so that their sessions spread over time.
fn interval_of((table, last): (TableId, Token), interval: Duration) -> Duration {
    // Multiples of this number, which comes from the golden ratio, are evenly distributed.
    let distributed = (table.0 ^ last as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    interval - interval / 1024 * (distributed >> 56) as u32
}

#[cfg(test)]
mod tests {
    use core_types::Hlc;

    use super::*;

    const TABLE: TableId = TableId(7);
    const ID: RangeId = (TABLE, MAX_TOKEN);
    const INTERVAL: Duration = Duration::from_secs(4_800);

    fn range() -> TableRange {
        let owners = vec![NodeId(1), NodeId(2)];
        TableRange { table: TABLE, ring_version: 1, first: MIN_TOKEN, last: MAX_TOKEN, owners, change: None }
    }

    /// Creates a schedule with one range, at the time 0.
    fn schedule() -> Schedule {
        let mut schedule = Schedule::default();
        schedule.update(&[(TABLE, vec![range()])].into(), NodeId(1), Duration::ZERO);
        schedule
    }

    fn is_due(schedule: &mut Schedule, seconds: u64, alive: &[u64]) -> bool {
        let (now, owners) = (Duration::from_secs(seconds), [NodeId(1), NodeId(2)]);
        owners.iter().for_each(|owner| schedule.observe(*owner, alive.contains(&owner.0), now));
        schedule.urgency(ID, &owners, now, INTERVAL).is_some()
    }

    fn end(schedule: &mut Schedule, seconds: u64, absent: &[u64]) {
        let absent = absent.iter().copied().map(NodeId).collect();
        let purge_floor = Hlc(0);
        let result = SessionResult { last: MAX_TOKEN, started_micros: seconds, absent, purge_floor };
        schedule.end(TABLE, result, Duration::from_secs(seconds));
    }

    #[test]
    fn sessions_run_on_request_and_once_per_interval() {
        let mut schedule = schedule();
        let requests = BTreeSet::from([(TABLE, NodeId(1), SessionReason::MissedRows)]);
        assert_eq!(schedule.requests, requests, "the node has just started");
        assert!(!is_due(&mut schedule, 0, &[1, 2]));
        schedule.request(ID);
        assert!(is_due(&mut schedule, 0, &[1, 2]));
        schedule.begin(ID, Duration::ZERO);
        schedule.request(ID);
        end(&mut schedule, 10, &[]);
        assert!(is_due(&mut schedule, 10, &[1, 2]), "a request during a session leads to another one");
        schedule.begin(ID, Duration::from_secs(10));
        end(&mut schedule, 10, &[]);
        assert!(!is_due(&mut schedule, 3_000, &[1, 2]) && is_due(&mut schedule, 4_810, &[1, 2]));
        assert_eq!(schedule.states_of(TABLE).map(|state| state.completed_micros).max(), Some(Some(10)));
    }

    #[test]
    fn several_requests_for_deletions_lead_to_one_session() {
        let mut schedule = schedule();
        end(&mut schedule, 10, &[]);
        let request = |schedule: &mut Schedule, seconds| {
            schedule.request_for_deletions(&range(), Duration::from_secs(seconds), Duration::from_secs(100));
        };
        request(&mut schedule, 109);
        assert!(!is_due(&mut schedule, 109, &[1, 2]), "the last session was too recent");
        request(&mut schedule, 110);
        assert!(is_due(&mut schedule, 110, &[1, 2]));
        schedule.begin(ID, Duration::from_secs(110));
        request(&mut schedule, 111);
        end(&mut schedule, 300, &[]);
        assert!(!is_due(&mut schedule, 1_000, &[1, 2]), "another owner has requested the same session");
        assert!(!is_due(&mut schedule, 1_000, &[1]));
        request(&mut schedule, 1_000);
        assert!(!is_due(&mut schedule, 1_000, &[1, 2]), "the session would have been incomplete");
    }

    #[test]
    fn an_incomplete_session_is_repeated_when_the_absent_owner_returns() {
        let mut schedule = schedule();
        end(&mut schedule, 10, &[2]);
        assert!(!is_due(&mut schedule, 1_000, &[1]) && is_due(&mut schedule, 1_000, &[1, 2]));
        assert!(!is_due(&mut schedule, 20, &[1, 2]), "it may be busy, so some time must pass");
        end(&mut schedule, 1_000, &[]);
        assert!(!is_due(&mut schedule, 2_000, &[1, 2]));
    }

    #[test]
    fn the_other_owners_compare_their_rows_once_after_an_owner_has_died() {
        let mut schedule = schedule();
        end(&mut schedule, 10, &[]);
        assert!(!is_due(&mut schedule, 20, &[1]) && !is_due(&mut schedule, 119, &[1]));
        assert!(is_due(&mut schedule, 120, &[1]));
        end(&mut schedule, 125, &[2]);
        assert!(!is_due(&mut schedule, 3_000, &[1]));
    }

    #[test]
    fn all_ranges_are_new_in_another_version_of_the_ring() {
        let mut schedule = schedule();
        end(&mut schedule, 10, &[]);
        let shared = BTreeMap::from([(TABLE, vec![TableRange { ring_version: 2, ..range() }])]);
        for requests in [1, 0] {
            schedule.requests.clear();
            schedule.update(&shared, NodeId(1), Duration::from_secs(20));
            assert_eq!(schedule.requests.len(), requests, "a session is requested once");
            assert_eq!(schedule.states_of(TABLE).map(|state| state.completed_micros).max(), Some(None));
        }
    }

    #[test]
    fn dropped_tables_are_forgotten() {
        let mut schedule = schedule();
        schedule.update(&BTreeMap::new(), NodeId(1), Duration::ZERO);
        assert!(schedule.requests.is_empty() && schedule.states_of(TABLE).next().is_none());
    }
}
