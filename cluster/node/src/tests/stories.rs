//! Tests single situations on one node.

use api::{Action, CompletionFuture, Principal, Resource, completion, conformance::TALLY_GROUP, future_of};
use bytes::Bytes;
use core_types::ErrorKind;
use runtime::Disk;

use super::{power_cut, real_time_env, simulated_env, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode, Node, Settings};

pub(super) fn offer(node: &ManualNode, number: u64) -> CompletionFuture<Bytes> {
    let permit = node
        .store()
        .authorizer
        .authorize(&Principal::Node, Action::Write, Resource::StateMachine(TALLY_GROUP))
        .unwrap();
    let entry = Bytes::copy_from_slice(&number.to_le_bytes());
    future_of(|done| node.store().state_machines.propose(permit, TALLY_GROUP, entry.into(), done))
}

pub(super) fn propose(node: &mut ManualNode, number: u64) -> Result<Vec<u64>, core_types::Error> {
    let answer = offer(node, number);
    node.run_until_idle()?;
    api::conformance::decode_tally(&answer.block()?)
}

/// Returns the answer if it has already arrived.
pub(super) fn answered<T: Send + 'static>(
    answer: &mut CompletionFuture<T>,
) -> Option<Result<T, core_types::Error>> {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    match Future::poll(std::pin::Pin::new(answer), &mut context) {
        std::task::Poll::Ready(answer) => Some(answer),
        std::task::Poll::Pending => None,
    }
}

/// The log drops the entries of a state machine once SSTs contain its state.
#[test]
fn the_log_of_a_state_machine_stays_short() {
    let env = simulated_env(Disk::in_memory(), 1);
    let mut node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    for number in 0..1_500 {
        assert_eq!(propose(&mut node, number).unwrap().len() as u64, number + 1);
    }
    let stats = node.node_core.log.stats();
    // The log may contain the retained bytes, the active segment, and about as much data again that will soon be
    // removed.
    assert!(stats.bytes > 60 << 10 && stats.segments <= 6, "{stats:?}");
    node.stop().unwrap();

    let mut node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    assert_eq!(propose(&mut node, 1_500).unwrap().len(), 1_501);
}

/// Log records from earlier starts count towards the limit too. So the log stays short even if the node restarts often.
#[test]
#[ignore = "cargo xtask test --long models"]
fn restarts_do_not_make_the_log_grow() {
    let mut settings = tiny();
    settings.tree.memtable_bytes = 1 << 20;
    let env = simulated_env(Disk::in_memory(), 1);
    for incarnation in 0..300 {
        let mut node =
            ManualNode::start(&env, settings.clone(), tally(), AdvertisedAddresses::new()).unwrap();
        // The term and the vote must survive every truncation of the log, so each start begins the next term. Creating
        // the group has already used the first term.
        assert_eq!(node.event_loop.group(TALLY_GROUP).term_and_vote(), (incarnation + 2, 1));
        for number in 0..10 {
            propose(&mut node, incarnation * 10 + number).unwrap();
        }
        let segments = node.node_core.log.stats().segments;
        assert!(segments <= 8, "{segments} segments are left after start {incarnation}");
        node.stop().unwrap();
    }
}

/// An old record of an idle state machine does not keep later records in the log.
#[test]
#[ignore = "cargo xtask test --more"]
fn an_idle_state_machine_keeps_no_old_log() {
    let disk = Disk::in_memory();
    let mut node =
        ManualNode::start(&simulated_env(disk.clone(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let table = power_cut::define(&mut node);
    propose(&mut node, 1).unwrap();
    let (done, counted) = completion();
    // The record with the bound of the ballot clock is another old record that the log still needs.
    power_cut::count_with(node.store(), table, 0, done);
    node.run_until_idle().unwrap();
    counted.block().unwrap();
    for number in 0..3_000 {
        let answer = future_of(|done| power_cut::write(node.store(), table, number % 50, done));
        node.run_until_idle().unwrap();
        answer.block().unwrap();
        let stats = node.node_core.log.stats();
        assert!(stats.segments <= 6, "{stats:?}");
    }
    assert!(node.node_core.log.stats().bytes > 10 * tiny().log_retained_bytes);
    node.stop().unwrap();
    let mut node =
        ManualNode::start(&simulated_env(disk, 2), tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    assert_eq!(propose(&mut node, 2).unwrap(), [1, 2]);
}

/// A dropped table frees its disk space at once, and does not reappear after a restart.
#[test]
#[ignore = "cargo xtask test --more"]
fn a_dropped_table_frees_its_disk_space() {
    let (disk, sim) = Disk::simulated(1);
    let mut node =
        ManualNode::start(&simulated_env(disk.clone(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let table = power_cut::define(&mut node);
    for number in 0..2_000 {
        let answer = future_of(|done| power_cut::write(node.store(), table, number, done));
        node.run_until_idle().unwrap();
        answer.block().unwrap();
    }
    let before = disk.list("tree").unwrap().len();
    assert!(before > 20, "{before} files");
    let (done, dropped) = completion();
    let permit = power_cut::permit(node.store(), Action::Alter, Resource::Cluster);
    let change = api::SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() };
    node.store().catalog.change_schema(permit, change, &node.store().catalog.schema(), done);
    node.run_until_idle().unwrap();
    dropped.block().unwrap();
    let left = disk.list("tree").unwrap().len();
    let store = node.node_core.context.tables.store.lsm();
    let states = store.trees().into_iter().filter(|tree| lsm::TableStore::state_machine_of(*tree).is_some());
    let of_states: usize = states.map(|tree| store.tree_stats(tree).files).sum();
    assert_eq!(left, 1 + of_states, "only the manifest and the SSTs of state machines stay");
    assert!(sim.change_count() > 0);
    node.stop().unwrap();
    let node =
        ManualNode::start(&simulated_env(disk, 2), tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    assert!(!node.node_core.context.tables.store.tables().contains(&table));
}

/// An idle node writes nothing, so that the disk can spin down.
#[test]
fn an_idle_node_writes_nothing() {
    let (disk, sim) = Disk::simulated(1);
    let mut node =
        ManualNode::start(&simulated_env(disk, 1), Settings::default(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let ops = sim.change_count();
    for _ in 0..100 {
        node.run_until_idle().unwrap();
    }
    assert_eq!(sim.change_count(), ops);
}

/// If the disk is full, writes are rejected and have no effect. The node continues as soon as there is space again.
#[test]
#[ignore = "cargo xtask test --more"]
fn a_full_disk_causes_busy_errors_until_there_is_space() {
    let (disk, sim) = Disk::simulated(1);
    let mut node =
        ManualNode::start(&simulated_env(disk, 1), tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    sim.set_capacity(60 << 10);
    let (mut accepted, mut waiting, mut rejected) = (0, None, None);
    for number in 0..10_000 {
        let mut answer = offer(&node, number);
        node.run_until_idle().unwrap();
        match answered(&mut answer) {
            Some(Ok(recorded)) => accepted = api::conformance::decode_tally(&recorded).unwrap().len(),
            Some(Err(error)) => {
                rejected = Some(error);
                break;
            }
            // The disk became full while this entry was being written. The answer will arrive when there is space
            // again.
            None => waiting = waiting.or(Some(answer)),
        }
    }
    assert_eq!(rejected.expect("the disk becomes full").kind, ErrorKind::Busy);
    sim.set_capacity(u64::MAX);
    // First the log notices the free space. Then the Raft group appends its rejected record again.
    node.run_until_idle().unwrap();
    while node.event_loop.needs_own_thread() {
        node.event_loop.retry_rejected_records();
        node.run_until_idle().unwrap();
    }
    accepted += usize::from(waiting.is_some());
    let late = waiting.map(|answer| answer.block().unwrap());
    assert!(late.is_none_or(|recorded| api::conformance::decode_tally(&recorded).unwrap().len() == accepted));
    let recorded = propose(&mut node, 77).unwrap();
    assert_eq!((recorded.len(), recorded.last()), (accepted + 1, Some(&77)));
}

/// A write that exceeds the memory budget is rejected, and the node continues.
#[test]
fn a_write_over_the_memory_budget_is_rejected() {
    let settings = Settings { memory_budget_bytes: 1 << 20, ..Settings::default() };
    let node =
        Node::start(&real_time_env(Disk::in_memory(), 1), settings, tally(), AdvertisedAddresses::new())
            .unwrap();
    let entry = Bytes::from(vec![0; 2 << 20]);
    let permit = node
        .store()
        .authorizer
        .authorize(&Principal::Node, Action::Write, Resource::StateMachine(TALLY_GROUP))
        .unwrap();
    let (done, answer) = completion();
    node.store().state_machines.propose(permit, TALLY_GROUP, entry.into(), done);
    assert_eq!(answer.block().unwrap_err().kind, ErrorKind::Busy);
}

/// After a restart, the catalog contains the same node with its new addresses.
#[test]
fn a_node_keeps_its_identity_and_tokens() {
    let env = simulated_env(Disk::in_memory(), 1);
    let addresses =
        |port| AdvertisedAddresses::from([("cql".to_owned(), ("127.0.0.1".parse().unwrap(), port))]);
    let node = ManualNode::start(&env, tiny(), tally(), addresses(1)).unwrap();
    let first = node.store().catalog.cluster();
    node.stop().unwrap();
    let node = ManualNode::start(&env, tiny(), tally(), addresses(2)).unwrap();
    let second = node.store().catalog.cluster();
    assert_eq!(first.nodes[0].host_uuid, second.nodes[0].host_uuid);
    assert_eq!(first.nodes[0].tokens, second.nodes[0].tokens);
    assert_eq!(second.nodes[0].addresses["cql"].1, 2);
}

/// New conditional writes replace all earlier values, even if the clock was set back between the writes.
#[test]
fn no_conditional_write_is_lost_after_the_clock_was_set_back() {
    let env = simulated_env(Disk::in_memory(), 1);
    let mut node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    let table = power_cut::define(&mut node);
    for incarnation in 0..3 {
        for step in 0..3 {
            let answer = future_of(|done| power_cut::count_with(node.store(), table, 0, done));
            node.run_until_idle().unwrap();
            assert_eq!(power_cut::count_of(&answer.block().unwrap().page), incarnation * 3 + step);
        }
        node.stop().unwrap();
        env.clock.set_wall_time(1_000_000 - incarnation);
        node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    }
}

/// The first conditional write to a table creates a second table for the Paxos state. If the disk is full when the
/// table is dropped, both tables remain on disk until there is space again.
#[test]
fn tables_dropped_on_a_full_disk_are_removed_once_there_is_space() {
    let (disk, sim) = Disk::simulated(1);
    let mut node =
        ManualNode::start(&simulated_env(disk, 1), tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    let table = power_cut::define(&mut node);
    let counted = future_of(|done| power_cut::count_with(node.store(), table, 0, done));
    node.run_until_idle().unwrap();
    counted.block().unwrap();
    let (done, dropped) = completion();
    let permit = power_cut::permit(node.store(), Action::Alter, Resource::Cluster);
    let change = api::SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() };
    sim.set_capacity(0);
    node.store().catalog.change_schema(permit, change, &node.store().catalog.schema(), done);
    node.run_until_idle().unwrap();
    dropped.block().unwrap();
    assert_eq!(
        node.node_core.context.tables.store.tables().len(),
        2,
        "there is no space to record that they were dropped"
    );
    sim.set_capacity(u64::MAX);
    node.run_until_idle().unwrap();
    assert_eq!(node.node_core.context.tables.store.tables(), []);
}

#[test]
fn a_backup_of_the_catalog_is_restored_into_an_empty_directory() {
    let settings = || Settings { cluster_name: "first".to_owned(), ..tiny() };
    let from = Disk::in_memory();
    let mut node =
        ManualNode::start(&simulated_env(from, 1), settings(), tally(), AdvertisedAddresses::new()).unwrap();
    power_cut::define(&mut node);
    let (schema, id) = (node.store().catalog.schema(), node.identity().cluster);
    let file = catalog::backup::write(&node.store().catalog.schema(), &node.store().catalog.cluster());
    node.stop().unwrap();

    let to = Disk::in_memory();
    let env = simulated_env(to, 2);
    crate::restore_catalog(&env, tiny(), &file).unwrap();
    let rejected = crate::restore_catalog(&env, tiny(), &file).unwrap_err();
    assert_eq!(rejected.kind, core_types::ErrorKind::AlreadyExists);
    node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    assert_eq!(node.store().catalog.schema(), schema);
    let cluster = node.store().catalog.cluster();
    assert_eq!((cluster.name.as_str(), cluster.nodes.len()), ("first", 1));
    assert_ne!(cluster.id, id, "the directory belongs to a new cluster");
    node.stop().unwrap();
}
