//! Tests that requests are rejected correctly: when memory, the disk or the log's queue is full, when a table was
//! dropped, and after the node has stopped. Every request must get an answer, and a request that is rejected as busy
//! must have had no effect.

use api::{
    Action, BatchRequest, Consistency, NewTable, Resource, SchemaChange, Store, WriteRequest, completion,
    conformance::TALLY_GROUP, future_of,
};
use bytes::Bytes;
use core_types::ErrorKind;
use lsm::TableStore;
use runtime::Disk;
use wal::Log;

use super::{power_cut, real_time_env, simulated_env, stories, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode, Node, Settings, recovery::replay::ReplayResult};

fn change(store: &Store, change: SchemaChange) -> api::CompletionFuture<std::sync::Arc<api::Schema>> {
    let permit = power_cut::permit(store, Action::Alter, Resource::Cluster);
    future_of(|done| store.catalog.change_schema(permit, change, &store.catalog.schema(), done))
}

pub(super) fn drop_table(store: &Store) -> api::CompletionFuture<std::sync::Arc<api::Schema>> {
    change(store, SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() })
}

/// Fills the log's queue with rows until it has no space for another row of 100 bytes.
fn fill_queue(store: &Store, table: core_types::TableId) {
    let mut key = 1_000u64;
    for bytes in [1_000, 100] {
        while !is_rejected(store, table, key, bytes) {
            key += 1;
        }
    }
}

/// Returns a mutation that writes a row with `bytes` bytes.
pub(super) fn row(table: core_types::TableId, key: u64, bytes: usize) -> core_types::Mutation {
    let cells = vec![(core_types::ColumnId(2), core_types::Cell::live(1, Bytes::from(vec![0; bytes])))];
    let change = core_types::PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
    core_types::Mutation { table, key: Bytes::copy_from_slice(&key.to_le_bytes()), changes: vec![change] }
}

pub(super) fn is_rejected(store: &Store, table: core_types::TableId, key: u64, bytes: usize) -> bool {
    let mutation = row(table, key, bytes);
    let (done, mut answer) = completion();
    let permit = power_cut::permit(store, Action::Write, Resource::Table(table));
    store.tables.write(permit, WriteRequest { mutation, consistency: Consistency::One }, done);
    stories::answered(&mut answer)
        .is_some_and(|rejected| rejected.is_err_and(|error| error.kind == ErrorKind::Busy))
}

/// A batch that does not fit into one record of the log is rejected, and none of its rows is written.
#[test]
fn a_batch_that_is_too_long_is_rejected() {
    let env = simulated_env(Disk::in_memory(), 1);
    let mut node = ManualNode::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    let table = power_cut::define(&mut node);
    let permit = power_cut::permit(node.store(), Action::Write, Resource::Table(table));
    let mutations = (0..4).map(|key| row(table, key, 1_000)).collect();
    let batch = BatchRequest { mutations, consistency: Consistency::One, is_atomic: true };
    let answer = future_of(|done| node.store().tables.write_batch(vec![permit], batch, done));
    node.run_until_idle().unwrap();
    assert_eq!(answer.block().unwrap_err().kind, ErrorKind::Invalid);
    for key in 0..4u64 {
        let page = power_cut::read(node.store(), table, Bytes::copy_from_slice(&key.to_le_bytes()));
        assert!(page.partitions.is_empty());
    }
}

/// A node whose state machines exceed the memory budget can still start, and its tables can be dropped.
#[test]
fn a_table_can_be_dropped_when_memory_is_used_up() {
    let disk = Disk::in_memory();
    let mut settings = Settings { memory_budget_bytes: 16 << 10, ..tiny() };
    let mut node = ManualNode::start(
        &simulated_env(disk.clone(), 1),
        settings.clone(),
        tally(),
        AdvertisedAddresses::new(),
    )
    .unwrap();
    power_cut::define(&mut node);
    let rejected = (0..2_000).find_map(|number| stories::propose(&mut node, number).err());
    assert_eq!(rejected.unwrap().kind, ErrorKind::Busy);
    node.stop().unwrap();

    settings.memory_budget_bytes = 8 << 10;
    let mut node =
        ManualNode::start(&simulated_env(disk, 2), settings, tally(), AdvertisedAddresses::new()).unwrap();
    let more = NewTable {
        keyspace: "s".into(),
        name: "u".into(),
        columns: Vec::new(),
        options: Default::default(),
        uuid: 2,
    };
    let rejected = change(node.store(), SchemaChange::CreateTable(more));
    assert_eq!(rejected.block().unwrap_err().kind, ErrorKind::Busy);
    let dropped = drop_table(node.store());
    node.run_until_idle().unwrap();
    dropped.block().unwrap();
}

#[test]
fn a_disk_counts_as_full_while_it_has_space_for_the_log_but_not_for_the_memtables() {
    let ((disk, sim), mut settings) = (Disk::simulated(1), tiny());
    settings.tree.all_memtables_bytes = 8_000;
    let mut node =
        ManualNode::start(&simulated_env(disk, 1), settings, tally(), AdvertisedAddresses::new()).unwrap();
    let table = power_cut::define(&mut node);
    for key in 0.. {
        if is_rejected(node.store(), table, key, 100) {
            break;
        }
        node.step_event_loop();
        while node.step_log().unwrap() {}
    }
    for (capacity, is_full) in [(0, true), (u64::MAX, false)] {
        sim.set_capacity(capacity);
        node.step_maintenance();
        assert!(node.node_core.log.stats().has_reserve);
        assert_eq!(node.node_core.context.lacks_space(), is_full);
    }
}

/// A node that crashed with full memtables accepts writes right after its restart, because the replay of the log
/// flushes the memtables.
#[test]
fn writes_are_accepted_after_a_crash_with_full_memtables() {
    let env = simulated_env(Disk::in_memory(), 1);
    let mut settings = tiny();
    settings.tree.all_memtables_bytes = 8_000;
    let mut node = ManualNode::start(&env, settings.clone(), tally(), AdvertisedAddresses::new()).unwrap();
    let table = power_cut::define(&mut node);
    // Maintenance does not run here, so the memtables are not flushed.
    let accepted = (0..).find(|&key| {
        let rejected = is_rejected(node.store(), table, key, 100);
        node.step_event_loop();
        node.step_log().unwrap();
        rejected
    });
    assert!(accepted.unwrap() > 20);
    assert!(is_rejected(node.store(), table, 0, 100), "the memtables are full, not the log's queue");
    drop(node);
    let tables = TableStore::open(env.disk.clone(), settings.tree_settings()).unwrap();
    let mut recovered = ReplayResult::new(&settings);
    let mut visit = |position, stream, payload: &[u8]| recovered.visit(&tables, position, stream, payload);
    drop(Log::open(env.disk.clone(), settings.log.clone(), &env.entropy, &mut visit).unwrap());
    let left = tables.lsm().compaction_debt().memtable_bytes as usize;
    assert!(
        (1..settings.tables_settings().memtables_max / 2).contains(&left),
        "{left} bytes in memtables: writes are neither rejected nor delayed"
    );
}

/// The log may reject any record of a Paxos round. If the log rejects the commit, the decree is already chosen, but the
/// client cannot know this. The next round finishes the decree, with or without a restart of the node.
#[test]
fn a_commit_that_the_log_rejected_is_finished_by_the_next_round() {
    let mut node =
        ManualNode::start(&simulated_env(Disk::in_memory(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let table = power_cut::define(&mut node);
    let first = future_of(|done| power_cut::count_with(node.store(), table, 600, done));
    let second = future_of(|done| power_cut::count_with(node.store(), table, 600, done));
    // The bound of the ballot clock, the promise and the acceptance are separate records. Each is synced before the
    // next one is written.
    for _ in 0..3 {
        node.step_event_loop();
        assert!(node.step_log().unwrap());
    }
    fill_queue(node.store(), table);
    node.step_event_loop();
    assert!(matches!(first.block().unwrap_err().kind, ErrorKind::Uncertain { .. }));
    // The queue has space for the promise of an idle partition, but not for a promise that contains the decree. So the
    // second round may be rejected.
    node.run_until_idle().unwrap();
    let second = second.block();
    if let Err(error) = &second {
        assert_eq!(error.kind, ErrorKind::Busy, "{error}");
    }
    let third = future_of(|done| power_cut::count_with(node.store(), table, 600, done));
    node.run_until_idle().unwrap();
    let rounds_before = 1 + u64::from(second.is_ok());
    assert_eq!(
        power_cut::count_of(&third.block().unwrap().page),
        rounds_before,
        "the first round was finished"
    );
}

/// When a table is dropped, a round in progress must fail. The round must not treat the table as empty.
#[test]
fn a_round_fails_if_its_table_is_dropped() {
    let mut node =
        ManualNode::start(&simulated_env(Disk::in_memory(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let table = power_cut::define(&mut node);
    let answer = future_of(|done| power_cut::count_with(node.store(), table, 600, done));
    node.step_event_loop();
    node.step_log().unwrap();
    node.step_event_loop();
    let dropped = drop_table(node.store());
    node.run_until_idle().unwrap();
    dropped.block().unwrap();
    assert_eq!(answer.block().unwrap_err().kind, ErrorKind::NotFound);
}

/// A node that cannot write its first records returns an error instead of waiting forever. The test writes to the log
/// directly, because clients cannot fill it completely: see `full_disk`.
#[test]
#[ignore = "cargo xtask test --long models"]
fn a_start_on_a_full_disk_fails() {
    let (disk, sim) = Disk::simulated(1);
    let mut node =
        ManualNode::start(&simulated_env(disk.clone(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    sim.set_capacity(30 << 10);
    // Fill the disk until it has no space even for the smallest record.
    while node.node_core.log.append(multi_raft::wal_records::TABLES, &[], Box::new(drop)).is_ok() {
        node.step_log().unwrap();
    }
    drop(node);
    let started = Node::start(&real_time_env(disk, 2), tiny(), tally(), AdvertisedAddresses::new());
    assert_eq!(started.map(|_| ()).unwrap_err().kind, ErrorKind::Busy);
}

/// Requests are still answered after the node has stopped. The outcome of such a request is reported as uncertain,
/// because the node cannot promise that the request had no effect.
#[test]
fn requests_after_the_stop_are_answered() {
    let node = Node::start(&real_time_env(Disk::in_memory(), 1), tiny(), tally(), AdvertisedAddresses::new())
        .unwrap();
    let store = node.store().clone();
    node.stop().unwrap();
    let (done, answer) = completion();
    let permit = power_cut::permit(&store, Action::Write, Resource::StateMachine(TALLY_GROUP));
    store.state_machines.propose(permit, TALLY_GROUP, Bytes::from_static(&[0; 8]).into(), done);
    assert!(matches!(answer.block().unwrap_err().kind, ErrorKind::Uncertain { .. }));
}

/// Some proposals free memory, for example by releasing the locks of a disconnected client. Such proposals must be
/// accepted even if memory is used up.
#[test]
fn proposals_that_free_memory_are_accepted_when_it_is_used_up() {
    let settings = Settings { memory_budget_bytes: 100, ..tiny() };
    let mut node = ManualNode::start(
        &simulated_env(Disk::in_memory(), 1),
        settings,
        tally(),
        AdvertisedAddresses::new(),
    )
    .unwrap();
    let mut propose = |frees| {
        let entry = Bytes::from_static(&[1; 200]);
        let permit = node
            .store()
            .authorizer
            .authorize(&api::Principal::Node, Action::Write, Resource::StateMachine(TALLY_GROUP))
            .unwrap();
        let (done, answer) = completion();
        node.store().state_machines.propose(
            permit,
            TALLY_GROUP,
            api::Proposal { frees_memory: frees, ..entry.into() },
            done,
        );
        node.run_until_idle().unwrap();
        answer.block()
    };
    assert_eq!(propose(false).unwrap_err().kind, ErrorKind::Busy);
    assert!(propose(true).is_ok());
}

/// Proposals that arrive together are appended to the log in as few calls as possible. If some of them do not fit into
/// the log's queue, they wait. All proposals are applied in order.
#[test]
fn proposals_that_exceed_the_queue_of_the_log_stay_in_order() {
    let mut node =
        ManualNode::start(&simulated_env(Disk::in_memory(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let batches = |node: &ManualNode| node.node_core.log.stats().batches;
    let offer = |node: &ManualNode, numbers: std::ops::Range<u64>| -> Vec<_> {
        numbers.map(|number| stories::offer(node, number)).collect()
    };
    let before = batches(&node);
    let few = offer(&node, 0..20);
    node.step_event_loop();
    node.step_log().unwrap();
    assert_eq!(batches(&node), before + 1);
    let many = offer(&node, 20..1_000);
    node.run_until_idle().unwrap();
    for (nth, answer) in few.into_iter().chain(many).enumerate() {
        let numbers = api::conformance::decode_tally(&answer.block().unwrap()).unwrap();
        assert_eq!(numbers, (0..=nth as u64).collect::<Vec<_>>());
    }
}

/// If the log has no space for all proposals that arrived together, it accepts single proposals until its queue is
/// full.
#[test]
fn proposals_are_accepted_one_by_one_when_the_queue_is_nearly_full() {
    let mut node =
        ManualNode::start(&simulated_env(Disk::in_memory(), 1), tiny(), tally(), AdvertisedAddresses::new())
            .unwrap();
    let table = power_cut::define(&mut node);
    fill_queue(node.store(), table);
    // The queue has no space for a row of 100 bytes, but it has space for several entries, which are smaller.
    let answers: Vec<_> = (0..20).map(|number| stories::offer(&node, number)).collect();
    let queued = node.node_core.log.queued_bytes();
    node.step_event_loop();
    let added = node.node_core.log.queued_bytes() - queued;
    assert!((1..20 * 40).contains(&added), "{added} bytes were added: some of the entries, but not all");
    node.run_until_idle().unwrap();
    let last = answers.into_iter().next_back().unwrap().block().unwrap();
    assert_eq!(api::conformance::decode_tally(&last).unwrap().len(), 20);
}
