//! Chooses the consistency level that involves as many replicas as there are.
//!
//! `ALL` is not always possible: a restore point lacks the nodes that were down, and a cluster may have fewer nodes
//! than the replication factor.

use api::{Consistency, ReplicationFactors, Ring};

/// A set of owners that must answer a request.
#[derive(Clone, Copy)]
pub(super) struct OwnerCount {
    pub(super) replication_factor: u32,
    /// Number of the owners that can answer.
    pub(super) present: u32,
}

/// Returns the level that needs the most answers, among those that each of these sets of owners can meet.
pub(super) fn strongest(sets: &[OwnerCount]) -> Option<Consistency> {
    use Consistency::{All, One, Quorum, Three, Two};
    let is_met =
        |level: &Consistency| sets.iter().all(|set| level.required(set.replication_factor) <= set.present);
    let answers =
        |level: &Consistency| sets.iter().map(|set| level.required(set.replication_factor)).sum::<u32>();
    [One, Two, Three, Quorum, All].into_iter().filter(is_met).max_by_key(answers)
}

/// Returns the number of nodes that store each row.
pub(super) fn owners_of(ring: &Ring) -> OwnerCount {
    let fewest = ring.ranges.iter().map(|range| ring.readers(range).len()).min().unwrap_or(0);
    OwnerCount { replication_factor: ReplicationFactors::of(&ring.replication).total, present: fewest as u32 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_level_involves_all_present_owners_if_there_is_such_a_level() {
        let level = |sets: &[(u32, u32)]| {
            let count = |&(replication_factor, present)| OwnerCount { replication_factor, present };
            strongest(&sets.iter().map(count).collect::<Vec<_>>())
        };
        assert_eq!(level(&[(1, 1)]), Some(Consistency::All));
        assert_eq!(level(&[(3, 3)]), Some(Consistency::All));
        assert_eq!(level(&[(3, 2)]), Some(Consistency::Quorum));
        assert_eq!(level(&[(3, 1)]), Some(Consistency::One));
        assert_eq!(level(&[(6, 3)]), Some(Consistency::Three));
        assert_eq!(level(&[(3, 3), (3, 2)]), Some(Consistency::Quorum));
        assert_eq!(level(&[(3, 0)]), None);
    }
}
