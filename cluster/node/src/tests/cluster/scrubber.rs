//! Tests that the scrubber finds damage in files that nobody reads, and repairs it. `tables_damage` covers rows.

use std::time::Duration;

use api::Consistency;
use core_types::Lsn;

use super::{
    table_setup::write_number,
    tables_read::{all_rows, whole_table},
    tables_repair::stored,
    *,
};
use crate::{DamagedFile, damage_list::DataFile, tests::LOSSES};

/// Number of ticks within which a repair ends. That of rows waits five seconds, and takes a tick for each request.
pub(super) const REPAIR_TICKS: u32 = 2_000;

impl Cluster {
    /// Runs one tick of all nodes, with their scrubbers.
    pub(super) fn tick_scrubbers(&mut self) {
        for id in self.alive() {
            while self.node(id).step_scrubber() {}
        }
        self.run_ticks(1);
    }

    /// Lets all nodes check their files.
    pub(super) fn begin_check(&mut self) {
        let (id, check) = (self.alive()[0], self.members[0].env.entropy.u64());
        self.node(id).check_files(check);
        self.run_until_idle();
        self.tick_scrubbers();
    }

    /// Checks all files, and runs until all repairs have ended or met an obstacle. Returns the files that remain damaged.
    pub(super) fn check_and_repair(&mut self) -> Vec<DamagedFile> {
        self.begin_check();
        self.await_repairs()
    }

    pub(super) fn await_repairs(&mut self) -> Vec<DamagedFile> {
        for tick in 0.. {
            self.tick_scrubbers();
            let damaged: Vec<_> =
                self.alive().into_iter().flat_map(|id| self.node(id).damaged_files()).collect();
            if damaged.iter().all(|file| file.obstacle.is_some()) {
                return damaged;
            }
            assert!(tick < REPAIR_TICKS, "seed {}: {damaged:?}", self.seed);
        }
        unreachable!("the loop has no other end")
    }

    pub(super) fn flush(&mut self, id: u64) {
        self.node(id).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
        self.run_until_idle();
    }

    /// Flips a bit among the bytes of a file that are in use. Zeros at its end may be unused.
    fn flip_some_bit(&self, id: u64, file: &str) {
        let Member { env, sim, .. } = &self.members[id as usize - 1];
        let bytes = env.disk.read(file, 1 << 20).unwrap();
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64;
        sim.flip_bit(file, env.entropy.below(used), env.entropy.below(8) as u8).unwrap();
    }
}

fn flip_and_repair(seed: u64, nth: usize, at_once: bool) {
    damage_and_repair(seed, nth, at_once, |cluster, file| cluster.flip_some_bit(2, file));
}

/// Damages every `nth` file of the second of three nodes, one file at a time, or all at once.
fn damage_and_repair(seed: u64, nth: usize, at_once: bool, damage: impl Fn(&Cluster, &str)) {
    const ROWS: u64 = 40;
    let (mut cluster, table) = Cluster::with_table(seed, 3, 3);
    let index = cluster.create_index();
    (0..ROWS).for_each(|number| write_number(&mut cluster, 1, table, number));
    cluster.run_ticks(60);
    assert_eq!(cluster.check_and_repair(), []);
    cluster.flush(2);
    let disk = cluster.members[1].env.disk.clone();
    let rows = stored(&mut cluster, 2, table);
    let batch_log = Some(lsm::TableStore::table_tree(tables::table_info::BATCH_LOG));
    let lsm = cluster.node(2).shared().tables.store.lsm().clone();
    let ssts = lsm.sst_ids().into_iter().filter(|id| lsm.tree_of_sst(*id) != batch_log).step_by(nth);
    let segments =
        disk.list("log").unwrap().into_iter().filter(|name| name.ends_with(".seg")).rev().step_by(nth);
    let files = ssts.map(lsm::tree::sst_name).chain(segments.map(|name| format!("log/{name}")));
    let files = Vec::from_iter(files.chain(["IDENTITY", "STARTS", "tree/MANIFEST"].map(str::to_owned)));
    for files in files.chunks(if at_once { files.len() } else { 1 }) {
        // An earlier repair may have replaced the file.
        files.iter().filter(|file| disk.open(file).is_ok()).for_each(|file| damage(&cluster, file));
        assert_eq!(cluster.check_and_repair(), [], "seed {seed}, {files:?}");
        assert_eq!(cluster.node(2).faulty_files(), [].into(), "seed {seed}, {files:?}");
    }
    cluster.crash(2);
    cluster.start(2);
    cluster.run_ticks(60);
    assert_eq!(stored(&mut cluster, 2, table), rows, "seed {seed}");
    let entries = cluster.node(2).stored_rows(index, api::conformance::ValueIndex::partition(), 0).unwrap();
    assert_eq!(entries.partitions[0].rows.len() as u64, ROWS, "seed {seed}");
    assert_eq!(all_rows(&mut cluster, 2, &whole_table(table, Consistency::All), 100).len() as u64, ROWS);
}

#[test]
fn a_node_repairs_all_its_files_at_once() {
    flip_and_repair(1, 1, true);
}

#[test]
fn a_node_repairs_files_that_are_missing_or_cut_short() {
    for lose in LOSSES {
        damage_and_repair(1, 1, true, |cluster, file| lose(&cluster.members[1].env.disk, file));
    }
}

#[test]
fn a_missing_closed_segment_is_found_and_dropped() {
    let (mut cluster, table) = Cluster::with_table(1, 1, 1);
    for number in 0.. {
        write_number(&mut cluster, 1, table, number);
        if cluster.node(1).node_core.log.stats().segments > 1 {
            break;
        }
    }
    let closed = wal::segment_name(cluster.node(1).node_core.log.stats().first_segment);
    let disk = cluster.members[0].env.disk.clone();
    [&closed, "log/reserve"].into_iter().for_each(|file| disk.remove(file).unwrap());

    assert_eq!(cluster.check_and_repair(), []);
    assert_eq!(cluster.node(1).faulty_files(), [].into());
    (0..100).for_each(|number| write_number(&mut cluster, 1, table, number));
    cluster.crash(1);
    cluster.start(1);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_node_repairs_a_flipped_bit_in_any_file() {
    (0..200).for_each(|seed| flip_and_repair(seed, 1 + seed as usize % 3, seed % 2 == 0));
}

#[test]
fn a_state_that_is_damaged_on_all_nodes_is_kept_and_served() {
    let mut cluster = Cluster::registered(1, 3, tiny());
    drop(cluster.node(1).change_members(TALLY_GROUP, Members::of((1..=3).map(NodeId))));
    cluster.run_ticks(20);
    cluster.count(0..60);
    for id in 1..=3 {
        cluster.flush(id);
        let lsm = cluster.node(id).shared().tables.store.lsm().clone();
        let tree = Some(lsm::TableStore::state_machine_tree(TALLY_GROUP, 0));
        let sst = lsm.sst_ids().into_iter().find(|sst| lsm.tree_of_sst(*sst) == tree).unwrap();
        cluster.flip_some_bit(id, &lsm::tree::sst_name(sst));
    }
    let damaged = cluster.check_and_repair();
    assert_eq!(damaged.len(), 3);
    assert!(
        damaged.iter().all(|file| file.obstacle.as_ref().unwrap().contains("restore a backup")),
        "{damaged:?}"
    );
    assert_eq!(cluster.tally(1, 60), Vec::from_iter(0..=60));
}

#[test]
fn a_round_goes_on_after_a_restart_and_is_repeated_after_two_weeks() {
    let (mut cluster, table) = Cluster::with_table(1, 1, 1);
    (0..40).for_each(|number| write_number(&mut cluster, 1, table, 2 * number));
    let clock = cluster.members[0].env.clock.clone();
    let run_minutes = |cluster: &mut Cluster, minutes| {
        for _ in 0..minutes {
            cluster.tick_scrubbers();
            clock.advance(Duration::from_secs(60));
        }
    };
    let lsm = cluster.node(1).shared().tables.store.lsm().clone();
    let of_table = |id: &u64| lsm.tree_of_sst(*id) == Some(lsm::TableStore::table_tree(table));
    let last = lsm.sst_ids().into_iter().filter(of_table).max().unwrap();
    drop(lsm);
    cluster.flip_some_bit(1, &lsm::tree::sst_name(last));
    // Each start has time for only a few files.
    for starts in 0.. {
        run_minutes(&mut cluster, 5);
        cluster.crash(1);
        cluster.start(1);
        cluster.tick_scrubbers();
        if cluster.node(1).shared().damage.files() == [DataFile::Sst(last)] {
            break;
        }
        assert!(starts < 20, "the round makes no progress");
    }
    run_minutes(&mut cluster, 30);
    cluster.flip_some_bit(1, "IDENTITY");
    run_minutes(&mut cluster, 70);
    assert!(cluster.node(1).faulty_files().contains("IDENTITY"), "no round is due");
    clock.advance(Duration::from_hours(14 * 24));
    run_minutes(&mut cluster, 5);
    assert_eq!(cluster.node(1).faulty_files(), [lsm::tree::sst_name(last)].into());
}
