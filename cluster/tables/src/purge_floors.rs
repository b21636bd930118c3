//! Determines which deletions may be purged in tables with several owners.
//!
//! A deletion may only be purged when it hides nothing any more, on no node and in no message. Otherwise, deleted rows
//! could return. So each range of tokens has a *purge floor*: a time before which everything that has died may be
//! purged. The floor follows from a complete repair session (in the crate `repair`):
//!
//! ```text
//!   floor          session begins           session ends, owners learn the floor      floor is used
//! ----|-------------------|------------------------------|-------------------------------|-------------> time
//!     |<-- row_age_max -->|                              |<-------- row_age_max -------->|
//! ```
//! - After the session, all owners have everything that one of them had accepted before its start.
//! - Rows that were accepted before the floor cannot arrive after the start: nodes reject older rows than
//!   [`Settings::row_age_max`](crate::TablesSettings::row_age_max).
//! - An owner may have read some of these rows again, and sent them just before it got the deletion in the session.
//!   Such rows cannot arrive any more when the floor is used.
//! - Before a floor is used, the catalog's majority confirms that the range still has the owners of the session.
//!
//! Floors are only in memory. If a node restarts, it purges nothing until the next session. The same is true after each
//! step of a change of the owners, because new owners must take part in a session too.

use std::collections::BTreeMap;

use api::{Ring, RingRange};
use core_types::{Hlc, NodeId, TableId, Token};
use runtime::sync::RwLock;

/// Purge floors of the tables that this node stores together with other nodes.
#[derive(Default)]
pub struct PurgeFloors(RwLock<BTreeMap<TableId, TableFloors>>);

#[derive(Default)]
struct TableFloors {
    /// Version of the ring in which the sessions took place. In another version, the ranges have other owners.
    ring_version: u64,
    /// Floor of each range, by its last token.
    ranges: BTreeMap<Token, Hlc>,
    /// Lowest floor of the ranges that this node stores; 0 if one of them has none.
    lowest: Hlc,
}

impl PurgeFloors {
    /// Raises the floor of the range whose last token is `last`. `local` is this node.
    pub fn raise(&self, table: TableId, ring: &Ring, local: NodeId, last: Token, floor: Hlc) {
        let mut tables = self.0.write();
        let floors = tables.entry(table).or_default();
        if floors.ring_version != ring.version {
            *floors = TableFloors { ring_version: ring.version, ..TableFloors::default() };
        }
        let known = floors.ranges.entry(last).or_default();
        *known = floor.max(*known);
        let own_ranges = ring.ranges.iter().filter(|range| range.owners.contains(&local));
        let floor_of = |range: &RingRange| floors.ranges.get(&range.last).copied().unwrap_or_default();
        floors.lowest = own_ranges.map(floor_of).min().unwrap_or_default();
    }

    /// Returns the lowest floor of a table's ranges on this node; 0 if one of them has none in this ring version.
    pub fn lowest(&self, table: TableId, ring_version: u64) -> Hlc {
        let tables = self.0.read();
        let floors = tables.get(&table).filter(|floors| floors.ring_version == ring_version);
        floors.map_or(Hlc(0), |floors| floors.lowest)
    }

    /// Forgets the floors of tables that do not exist any more.
    pub fn retain_tables(&self, exists: impl Fn(TableId) -> bool) {
        self.0.write().retain(|table, _| exists(*table));
    }
}

#[cfg(test)]
mod tests {
    use core_types::MAX_TOKEN;

    use super::*;

    const TABLE: TableId = TableId(7);
    const LOCAL: NodeId = NodeId(1);

    #[test]
    fn the_lowest_floor_of_all_own_ranges_counts_within_one_version_of_the_ring() {
        let range = |last, owners: [u64; 2]| RingRange::new(last, owners.map(NodeId).into());
        let ranges = vec![range(-5, [1, 2]), range(0, [2, 3]), range(MAX_TOKEN, [1, 3])];
        let mut ring = Ring { version: 4, ranges, ..Ring::of_one(LOCAL, String::new()) };
        let floors = PurgeFloors::default();
        floors.raise(TABLE, &ring, LOCAL, -5, Hlc(50));
        assert_eq!(floors.lowest(TABLE, 4), Hlc(0), "a range has no floor yet");
        floors.raise(TABLE, &ring, LOCAL, MAX_TOKEN, Hlc(30));
        floors.raise(TABLE, &ring, LOCAL, MAX_TOKEN, Hlc(20));
        assert_eq!(floors.lowest(TABLE, 4), Hlc(30), "a floor never falls");
        assert_eq!((floors.lowest(TABLE, 5), floors.lowest(TableId(8), 4)), (Hlc(0), Hlc(0)));
        ring.version = 5;
        floors.raise(TABLE, &ring, LOCAL, MAX_TOKEN, Hlc(90));
        assert_eq!((floors.lowest(TABLE, 4), floors.lowest(TABLE, 5)), (Hlc(0), Hlc(0)));
        floors.raise(TABLE, &ring, LOCAL, -5, Hlc(80));
        assert_eq!(floors.lowest(TABLE, 5), Hlc(80));
        floors.retain_tables(|table| table != TABLE);
        assert_eq!(floors.lowest(TABLE, 5), Hlc(0));
    }
}
