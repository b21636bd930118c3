//! Tests that the owners of a table compare it earlier if it has many deletions.

use std::time::Duration;

use api::Consistency;

use super::{
    tables_purge::{deletion, end_grace, purge},
    tables_repair::stored,
    tables_write::{row, write},
    *,
};

/// Number of ticks after which the sessions that follow the creation of a table have ended.
const SESSION_TICKS: u32 = 500;

/// Creates three nodes that store the same table, and writes and deletes a few rows. The nodes compare the table once a
/// day, or after a few seconds if `early_deletions` deletions wait for this. Returns how many deletions each
/// node keeps.
fn kept_deletions(early_deletions: u64) -> [usize; 3] {
    let settings = Settings {
        repair: RepairSettings { early_interval: Duration::from_secs(5), early_deletions, ..tiny().repair },
        row_age_max: Duration::from_secs(2),
        ..tiny()
    };
    let mut cluster = Cluster::registered(1, 3, settings);
    let table = cluster.create_table(&[("replication_factor", "3")]);
    end_grace(&mut cluster);
    cluster.run_ticks(SESSION_TICKS);
    // With more rows, some SSTs would be too large to be merged with others during a pause.
    for number in 0..5 {
        assert_eq!(write(&mut cluster, 1, row(table, number), Consistency::All), Ok(()));
        assert_eq!(write(&mut cluster, 2, deletion(row(table, number)), Consistency::All), Ok(()));
    }
    // The session follows during the first call.
    purge(&mut cluster);
    purge(&mut cluster);
    [1, 2, 3].map(|id| stored(&mut cluster, id, table).len())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn many_deletions_are_purged_before_the_next_regular_session() {
    assert_eq!(kept_deletions(3), [0; 3]);
    assert_eq!(kept_deletions(1_000), [5; 3], "too few deletions wait");
}
