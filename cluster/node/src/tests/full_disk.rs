//! Tests that a single node whose disk is full of data still reads, deletes and starts.

use api::{Action, Consistency, Proposal, Resource, WriteRequest, conformance::TALLY_GROUP, future_of};
use bytes::Bytes;
use core_types::{Error, Mutation, PartitionChange, TableId};
use lsm::tree::Compression;
use runtime::{Disk, SimDisk};

use super::{
    power_cut::{self, permit},
    rejections::{drop_table, row},
    simulated_env, stories, tally, tiny,
};
use crate::{AdvertisedAddresses, ManualNode, Settings};

const CAPACITY_BYTES: u64 = 256 << 10;

fn start(disk: &Disk) -> ManualNode {
    let mut settings: Settings = tiny();
    settings.tree.compression = Compression::None;
    settings.tree.all_memtables_bytes = 16_000;
    let env = simulated_env(disk.clone(), 1);
    let mut node = ManualNode::start(&env, settings, tally(), AdvertisedAddresses::new()).unwrap();
    node.remove_deleted();
    node
}

fn start_on_small_disk() -> (ManualNode, TableId, SimDisk) {
    let (disk, sim) = Disk::simulated(1);
    sim.set_capacity(CAPACITY_BYTES);
    let mut node = start(&disk);
    let table = power_cut::define(&mut node);
    (node, table, sim)
}

fn write(node: &mut ManualNode, mutation: Mutation) -> Result<(), Error> {
    let writer = permit(node.store(), Action::Write, Resource::Table(mutation.table));
    let request = WriteRequest { mutation, consistency: Consistency::One };
    let answer = future_of(|done| node.store().tables.write(writer, request, done));
    node.run_until_idle().and_then(|()| answer.block())
}

fn deletion(table: TableId, key: u64) -> Mutation {
    Mutation { changes: vec![PartitionChange::delete_partition(2)], ..row(table, key, 0) }
}

fn propose(node: &mut ManualNode, proposal: Proposal) -> Result<Bytes, Error> {
    let writer = permit(node.store(), Action::Write, Resource::StateMachine(TALLY_GROUP));
    let answer = future_of(|done| node.store().state_machines.propose(writer, TALLY_GROUP, proposal, done));
    node.run_until_idle().and_then(|()| answer.block())
}

fn has_row(node: &ManualNode, table: TableId, key: u64) -> bool {
    !power_cut::read(node.store(), table, row(table, key, 0).key).partitions.is_empty()
}

/// Writes ever smaller rows until ten of the smallest are rejected one after the other.
fn fill(node: &mut ManualNode, table: TableId) {
    let mut keys = 0..;
    for bytes in [1_000, 100, 0] {
        while keys.by_ref().take(10).any(|key| write(node, row(table, key, bytes)).is_ok()) {}
    }
}

#[test]
fn a_disk_that_rows_have_filled_takes_deletions_and_becomes_free_again() {
    let (mut node, table, sim) = start_on_small_disk();
    fill(&mut node, table);
    assert!(node.shared().lacks_space() && sim.used_bytes() > CAPACITY_BYTES * 3 / 4);
    assert!(stories::propose(&mut node, 1).unwrap_err().message.contains("disk of this node is full"));

    let entry = Proposal::from(Bytes::from_static(&[0; 8]));
    propose(&mut node, Proposal { frees_memory: true, ..entry.clone() }).unwrap();
    propose(&mut node, Proposal { admits_readers: true, ..entry }).unwrap();
    write(&mut node, deletion(table, 0)).unwrap();
    assert_eq!([0, 1].map(|key| has_row(&node, table, key)), [false, true]);

    let dropped = drop_table(node.store());
    node.run_until_idle().unwrap();
    dropped.block().unwrap();
    node.run_until_idle().unwrap();
    assert!(!node.shared().lacks_space());
    stories::propose(&mut node, 1).unwrap();
}

#[test]
fn a_node_starts_and_drops_a_table_after_deletions_and_another_program_have_taken_all_space() {
    let (mut node, table, sim) = start_on_small_disk();
    (0..20).for_each(|key| write(&mut node, row(table, key, 1_000)).unwrap());
    let disk = sim.disk();
    let mut foreign_files = 0..;
    let mut take_all_space = || {
        let name = format!("foreign-{}", foreign_files.next().unwrap());
        disk.create(&name, disk.space().unwrap().free_bytes).unwrap();
    };

    for key in 20.. {
        take_all_space();
        if write(&mut node, deletion(table, key)).is_err() {
            break;
        }
    }
    for _ in 0..2 {
        drop(node);
        take_all_space();
        node = start(&disk);
        assert!(has_row(&node, table, 0));
    }

    take_all_space();
    let dropped = drop_table(node.store());
    node.run_until_idle().unwrap();
    dropped.block().unwrap();
    assert!(disk.space().unwrap().free_bytes > 10_000, "the SSTs of the table are gone");
}
