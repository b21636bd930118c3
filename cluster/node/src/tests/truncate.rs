//! Tests tables that are truncated while requests are in progress.

use std::sync::atomic::{AtomicBool, Ordering};

use api::{Action, Resource, SchemaChange, Store, future_of};
use core_types::{ErrorKind, TableId};
use runtime::Disk;

use super::{power_cut, real_time_env, simulated_env, stories, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode, Node};

fn truncate(store: &Store) -> api::CompletionFuture<std::sync::Arc<api::Schema>> {
    let change = SchemaChange::TruncateTable { keyspace: "s".into(), name: "t".into() };
    let permit = power_cut::permit(store, Action::Alter, Resource::Cluster);
    future_of(|done| store.catalog.change_schema(permit, change, &store.catalog.schema(), done))
}

fn id_of(node: &ManualNode) -> TableId {
    node.store().catalog.schema().table("s", "t").unwrap().id
}

fn is_empty(node: &ManualNode, table: TableId, number: u64) -> bool {
    let key = bytes::Bytes::copy_from_slice(&number.to_le_bytes());
    power_cut::read(node.store(), table, key).partitions.is_empty()
}

fn start(disk: &Disk, seed: u64) -> ManualNode {
    ManualNode::start(&simulated_env(disk.clone(), seed), tiny(), tally(), AdvertisedAddresses::new())
        .unwrap()
}

#[test]
fn writes_in_progress_are_discarded_when_their_table_is_truncated() {
    let disk = Disk::in_memory();
    let mut node = start(&disk, 1);
    let old = power_cut::define(&mut node);
    for number in 0..20 {
        let answer = future_of(|done| power_cut::write(node.store(), old, number, done));
        node.run_until_idle().unwrap();
        answer.block().unwrap();
    }
    let counted = future_of(|done| power_cut::count(node.store(), old, done));
    node.run_until_idle().unwrap();
    assert_eq!(power_cut::count_of(&counted.block().unwrap().page), 0);

    // This write is accepted before the table is truncated, and is durable only afterwards.
    let truncated = truncate(node.store());
    let late = future_of(|done| power_cut::write(node.store(), old, 20, done));
    node.run_until_idle().unwrap();
    truncated.block().unwrap();
    late.block().unwrap();
    let new = id_of(&node);
    assert!(new > old);
    assert!((0..=20).all(|number| is_empty(&node, new, number)));

    // Requests with the old table id are rejected.
    let rejected = future_of(|done| power_cut::write(node.store(), old, 21, done));
    assert_eq!(rejected.block().unwrap_err().kind, ErrorKind::NotFound);
    let rejected = future_of(|done| power_cut::count(node.store(), old, done));
    node.run_until_idle().unwrap();
    assert_eq!(rejected.block().unwrap_err().kind, ErrorKind::NotFound);

    // The Paxos state of the partition was removed too.
    let counted = future_of(|done| power_cut::count(node.store(), new, done));
    let written = future_of(|done| power_cut::write(node.store(), new, 30, done));
    node.run_until_idle().unwrap();
    assert_eq!(power_cut::count_of(&counted.block().unwrap().page), 0);
    written.block().unwrap();

    // The same must hold after a restart, which replays the late write from the log.
    node.stop().unwrap();
    let mut node = start(&disk, 2);
    assert_eq!(id_of(&node), new);
    assert!((0..=20).all(|number| is_empty(&node, new, number)) && !is_empty(&node, new, 30));
    let counted = future_of(|done| power_cut::count(node.store(), new, done));
    node.run_until_idle().unwrap();
    assert_eq!(power_cut::count_of(&counted.block().unwrap().page), 1);
    let again = truncate(node.store());
    node.run_until_idle().unwrap();
    again.block().unwrap();
    assert!(id_of(&node) > new && is_empty(&node, id_of(&node), 30));
}

/// Truncating a table is allowed even when memory is used up, because it frees memory, like dropping the table.
#[test]
fn a_table_can_be_truncated_when_memory_is_used_up() {
    let settings = crate::Settings { memory_budget_bytes: 16 << 10, ..tiny() };
    let env = simulated_env(Disk::in_memory(), 1);
    let mut node = ManualNode::start(&env, settings, tally(), AdvertisedAddresses::new()).unwrap();
    power_cut::define(&mut node);
    let rejected = (0..2_000).find_map(|number| stories::propose(&mut node, number).err());
    assert_eq!(rejected.unwrap().kind, ErrorKind::Busy);
    let truncated = truncate(node.store());
    node.run_until_idle().unwrap();
    truncated.block().unwrap();
}

/// If a request fails because its table id is outdated, the schema already contains the new id. So at any time, either
/// the old or the new id can be used.
#[test]
#[ignore = "cargo xtask test --more"]
fn a_table_can_be_used_at_any_time_while_it_is_truncated() {
    let env = real_time_env(Disk::in_memory(), 1);
    let node = Node::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    let store = node.store();
    power_cut::define_by(store, &mut || {});
    let id = || store.catalog.schema().table("s", "t").unwrap().id;
    let ends = AtomicBool::new(false);
    let key = bytes::Bytes::from_static(b"k");
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while !ends.load(Ordering::Relaxed) {
                    let table = id();
                    if let Err(error) = power_cut::try_read(store, table, key.clone()) {
                        assert_eq!(error.kind, ErrorKind::NotFound, "{error}");
                        assert_ne!(id(), table, "{error}");
                    }
                }
            });
        }
        for _ in 0..1_000 {
            truncate(store).block().unwrap();
        }
        ends.store(true, Ordering::Relaxed);
    });
    node.stop().unwrap();
}
