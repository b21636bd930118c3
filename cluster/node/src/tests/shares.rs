//! Tests that tables, each state machine, topics and the operator keep their shares of the memory budget.

use api::{
    AccessChange, Action, CompletionFuture, NewPartitions, Resource, SchemaChange, TopicChange, completion,
    conformance::{RecordingStateMachine, TALLY_GROUP},
    future_of,
};
use bytes::Bytes;
use catalog::{CatalogCommand, FIRST_NODE, Growth};
use core_types::{Error, ErrorKind, GroupId};
use runtime::Disk;

use super::{power_cut, rejections::is_rejected, simulated_env, stories::answered, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode, Settings};

const OTHER_GROUP: GroupId = GroupId(8);

/// Starts a node with two state machines, each of which takes eight bytes for an entry.
fn start(settings: Settings) -> ManualNode {
    let mut machines = tally();
    machines.push((OTHER_GROUP, Box::new(RecordingStateMachine::default())));
    let env = simulated_env(Disk::in_memory(), 1);
    ManualNode::start(&env, settings, machines, AdvertisedAddresses::new()).unwrap()
}

fn offer(node: &ManualNode, group: GroupId) -> CompletionFuture<Bytes> {
    let (done, answer) = completion();
    let permit = power_cut::permit(node.store(), Action::Write, Resource::StateMachine(group));
    node.store().state_machines.propose(permit, group, Bytes::from_static(&[0; 8]).into(), done);
    answer
}

/// Proposes entries until the share of a state machine is used up. Returns the bytes that they take.
fn fill(node: &mut ManualNode, group: GroupId) -> usize {
    let refusal = (0..2_000).find_map(|count| {
        let answer = offer(node, group);
        node.run_until_idle().unwrap();
        answer.block().err().map(|error| (count, error))
    });
    let (count, error) = refusal.unwrap();
    assert!(error.kind == ErrorKind::Busy && error.message.contains("share"), "{error}");
    8 * count
}

fn create_role(name: &str, is_superuser: bool) -> SchemaChange {
    let (name, verifiers) = (name.to_owned(), [].into());
    SchemaChange::ChangeAccess(AccessChange::CreateRole { name, is_superuser, can_login: true, verifiers })
}

fn change_schema(node: &mut ManualNode, change: SchemaChange) -> Result<(), Error> {
    let (store, (done, answer)) = (node.store(), completion());
    let permit = power_cut::permit(store, Action::Alter, Resource::Cluster);
    store.catalog.change_schema(permit, change, &store.catalog.schema(), done);
    node.run_until_idle().unwrap();
    answer.block().map(drop)
}

#[test]
fn a_state_machine_leaves_the_guaranteed_share_and_a_part_of_the_common_pool_to_another() {
    // Each is guaranteed 300 bytes and its setting. The common pool has 3,200.
    let state_machine_bytes = [(OTHER_GROUP, 1_000)].into();
    let mut node = start(Settings { memory_budget_bytes: 9_600, state_machine_bytes, ..tiny() });
    assert_eq!(fill(&mut node, TALLY_GROUP).div_euclid(10), (300 + 2_400) / 10);
    assert_eq!(fill(&mut node, OTHER_GROUP).div_euclid(10), (1_300 + 600) / 10);
}

#[test]
fn rows_and_the_operator_have_room_when_all_shares_are_used_up() {
    let mut node = start(Settings { memory_budget_bytes: 16 << 10, ..tiny() });
    let table = power_cut::define(&mut node);
    fill(&mut node, TALLY_GROUP);
    for number in 0..20 {
        change_schema(&mut node, create_role(&format!("role{number}"), number == 0)).unwrap();
    }
    // The roles have taken more than the whole budget.
    assert!(fill(&mut node, OTHER_GROUP) > (16 << 10) / 32);
    assert!(!is_rejected(node.store(), table, 1, 100));
    let replication = [("replication_factor".to_owned(), "1".to_owned())].into();
    let keyspace = SchemaChange::CreateKeyspace { name: "k".into(), replication, durable_writes: true };
    assert_eq!(change_schema(&mut node, keyspace).unwrap_err().kind, ErrorKind::Busy);

    let schema = node.store().catalog.schema();
    let growth = ["role0", "role1"].map(|author| {
        let author = Some(schema.access.roles[author].id);
        CatalogCommand::change_schema(create_role("new", false), &schema, author).growth(&schema.access)
    });
    assert_eq!(growth, [Growth::Unlimited, Growth::Definitions], "only a superuser counts as the operator");
}

#[test]
fn partitions_count_from_their_proposal_on_and_leave_room_for_tables() {
    // The share has room for 48 partitions.
    let mut node = start(Settings { memory_budget_bytes: 1 << 20, ..tiny() });
    let create = |node: &ManualNode, id: u128, count| {
        let partitions = NewPartitions { replicas: vec![vec![FIRST_NODE]; count], is_assigned: false };
        let (name, settings) = (id.to_string(), [].into());
        let change = TopicChange::Create { name, id, settings, replication_factor: None, partitions };
        let permit = power_cut::permit(node.store(), Action::Alter, Resource::Cluster);
        future_of(|done| node.store().logs.change_topics(permit, change, done))
    };
    let answers = [(1, 50), (2, 30), (3, 30), (4, 17)].map(|(id, count)| create(&node, id, count));
    node.run_until_idle().unwrap();
    let errors = answers.map(|answer| answer.block().err().map(|error| error.kind));
    assert_eq!(errors, [Some(ErrorKind::Busy), None, Some(ErrorKind::Busy), None]);
    assert_eq!(create(&node, 5, 2).block().unwrap_err().kind, ErrorKind::Busy);
    power_cut::define(&mut node);
}

#[test]
fn a_flood_of_proposals_leaves_an_allowance_to_other_state_machines_and_to_tables() {
    let mut node = start(Settings { in_flight_bytes: 16 << 10, ..tiny() });
    let table = power_cut::define(&mut node);
    // The event loop does not run, so the proposals stay in flight.
    let refusal = (0..3_000).find_map(|_| answered(&mut offer(&node, TALLY_GROUP)));
    assert_eq!(refusal.unwrap().unwrap_err().message, "too many requests are in flight");
    assert!(answered(&mut offer(&node, OTHER_GROUP)).is_none());
    assert!(!is_rejected(node.store(), table, 1, 100));
    assert!(is_rejected(node.store(), table, 2, 1_000), "this row exceeds the allowance");
}
