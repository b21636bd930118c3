//! Tests schema changes that several clients make at the same time or through different nodes, with a real node.

use std::{sync::Arc, thread};

use api::{
    Catalog, Cluster, Completion, Permit, Proposal, RaftStatus, Schema, SchemaChange, SchemaEvent,
    StateMachines, Store,
};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use runtime::sync::Mutex;
use runtime::{Clock, Disk, Entropy, Env};
use tokio::sync::broadcast::Receiver;

use super::{NOW_MICROS, story::StatementRunner};

const SETUP: &str =
    "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
USE test
CREATE TYPE point (x int, y int)
CREATE TABLE a (k int PRIMARY KEY, v int)
";

fn start_node() -> node::Node {
    let clock = Clock::simulated(NOW_MICROS);
    let env = Env { clock, entropy: Entropy::seeded(7), disk: Disk::in_memory() };
    let node = super::start_node(&env, node::Settings::default());
    client(node.store().clone()).run_script(SETUP);
    node
}

fn client(store: Store) -> StatementRunner {
    let mut runner = StatementRunner::new(store, Clock::simulated(NOW_MICROS));
    runner.run_script("USE test\n");
    runner
}

fn outcome_of(runner: &mut StatementRunner, statement: &str) -> String {
    let output = runner.run_script(&format!("{statement}\n"));
    output.lines().last().unwrap().trim().to_owned()
}

/// Lets another client execute a statement after the next schema change was planned, and before it reaches the store.
struct Interruption {
    store: Store,
    statement: Mutex<Option<&'static str>>,
}

impl Catalog for Interruption {
    fn schema(&self) -> Arc<Schema> {
        self.store.catalog.schema()
    }

    fn cluster(&self) -> Arc<Cluster> {
        self.store.catalog.cluster()
    }

    fn change_schema(
        &self,
        permit: Permit,
        change: SchemaChange,
        planned_on: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        let statement = self.statement.lock().take();
        if let Some(statement) = statement {
            // This thread runs async tasks, so it cannot wait for the tasks of the other client.
            let store = self.store.clone();
            thread::spawn(move || outcome_of(&mut client(store), statement)).join().unwrap();
        }
        self.store.catalog.change_schema(permit, change, planned_on, completion);
    }

    fn events(&self) -> Receiver<SchemaEvent> {
        self.store.catalog.events()
    }

    fn cluster_changes(&self) -> Receiver<Arc<Cluster>> {
        self.store.catalog.cluster_changes()
    }
}

/// Tests that a statement has the same outcome as if the other client's statement had been executed before it.
#[test]
fn an_outdated_change_is_planned_again() {
    for (first, statement, outcome) in [
        (
            "DROP TYPE point",
            "CREATE TABLE b (k int PRIMARY KEY, v frozen<point>)",
            "INVALID Unknown type test.point",
        ),
        (
            "CREATE TABLE b (k int PRIMARY KEY, v frozen<point>)",
            "DROP TYPE point",
            "INVALID Cannot drop user type 'test.point' as it is still used by tables b",
        ),
        ("DROP TYPE point", "CREATE TYPE line (a frozen<point>)", "INVALID Unknown type test.point"),
        (
            "CREATE TYPE line (a frozen<point>)",
            "DROP TYPE point",
            "INVALID Cannot drop user type 'test.point' as it is still used by user types line",
        ),
        (
            "CREATE TABLE b (k frozen<point> PRIMARY KEY)",
            "ALTER TYPE point ADD z int",
            "INVALID Cannot add new field z of type int to user type test.point as the type is being used in \
             partition key by the following tables: test.b",
        ),
        (
            "CREATE INDEX i ON a (v)",
            "ALTER TABLE a DROP v",
            "INVALID Cannot drop column v because it has dependent secondary indexes (i)",
        ),
        (
            "ALTER TABLE a DROP v",
            "CREATE INDEX i ON a (v)",
            "INVALID Undefined column name v in table test.a",
        ),
        ("ALTER TABLE a ADD w int", "ALTER TABLE a ADD x int", "updated test.a"),
        ("DROP TABLE a", "DROP TABLE a", "INVALID Table 'test.a' doesn't exist"),
        ("DROP TABLE a", "DROP TABLE IF EXISTS a", "ok"),
        (
            "CREATE TABLE b (k int PRIMARY KEY)",
            "CREATE TABLE b (k int PRIMARY KEY)",
            "EXISTS Cannot add already existing table \"b\" to keyspace \"test\" [test.b]",
        ),
    ] {
        let node = start_node();
        let store = node.store().clone();
        let interruption = Interruption { store: store.clone(), statement: Mutex::new(Some(first)) };
        let mut runner = client(Store { catalog: Arc::new(interruption), ..store });
        assert_eq!(outcome_of(&mut runner, statement), outcome, "{statement} after {first}");
        drop(runner);
        node.stop().unwrap();
    }
}

#[test]
fn many_clients_can_create_tables_and_change_the_same_table() {
    let node = start_node();
    thread::scope(|scope| {
        for number in 0..4 {
            let store = node.store().clone();
            scope.spawn(move || {
                let mut runner = client(store);
                for name in (0..10).map(|change| format!("t{number}_{change}")) {
                    let create = format!("CREATE TABLE {name} (k int PRIMARY KEY, v frozen<point>)");
                    assert_eq!(outcome_of(&mut runner, &create), format!("created test.{name}"));
                    let alter = format!("ALTER TABLE a ADD {name} int");
                    assert_eq!(outcome_of(&mut runner, &alter), "updated test.a");
                }
            });
        }
    });
    assert_eq!(node.store().catalog.schema().table("test", "a").unwrap().columns.len(), 42);
    node.stop().unwrap();
}

/// A node that does not know the latest changes of the schema until it asks the other nodes for them.
struct OutdatedNode {
    store: Store,
    /// The schema that the node knows. `None` once it knows the current one.
    outdated: Mutex<Option<Arc<Schema>>>,
    /// True if the node reaches a majority.
    is_connected: bool,
}

impl OutdatedNode {
    /// Returns a client of a node that has missed the change that `statement` makes.
    fn client(store: &Store, statement: &str, is_connected: bool) -> StatementRunner {
        let outdated = Mutex::new(Some(store.catalog.schema()));
        let mut runner = client(store.clone());
        runner.run_script(&format!("{statement}\n"));
        let node = Arc::new(OutdatedNode { store: store.clone(), outdated, is_connected });
        client(Store { catalog: node.clone(), state_machines: node, ..store.clone() })
    }
}

impl Catalog for OutdatedNode {
    fn schema(&self) -> Arc<Schema> {
        let outdated = self.outdated.lock().clone();
        outdated.unwrap_or_else(|| self.store.catalog.schema())
    }

    fn cluster(&self) -> Arc<Cluster> {
        self.store.catalog.cluster()
    }

    fn change_schema(
        &self,
        permit: Permit,
        change: SchemaChange,
        planned_on: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        self.store.catalog.change_schema(permit, change, planned_on, completion);
    }

    fn events(&self) -> Receiver<SchemaEvent> {
        self.store.catalog.events()
    }

    fn cluster_changes(&self) -> Receiver<Arc<Cluster>> {
        self.store.catalog.cluster_changes()
    }
}

impl StateMachines for OutdatedNode {
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        self.store.state_machines.propose(permit, group, proposal, completion);
    }

    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>) {
        if !self.is_connected {
            return completion.complete(Err(Error::busy("no leader")));
        }
        *self.outdated.lock() = None;
        self.store.state_machines.barrier(permit, group, completion);
    }

    fn notify_leader(&self, permit: Permit, group: GroupId, note: Bytes, completion: Completion<Bytes>) {
        self.store.state_machines.notify_leader(permit, group, note, completion);
    }

    fn raft_status(&self, group: GroupId) -> Result<RaftStatus, Error> {
        self.store.state_machines.raft_status(group)
    }

    fn transfer_leadership(&self, permit: Permit, group: GroupId, to: NodeId, completion: Completion<()>) {
        self.store.state_machines.transfer_leadership(permit, group, to, completion);
    }
}

#[test]
fn a_node_that_has_missed_a_change_plans_no_statement_without_it() {
    for (missed, statement, outcome) in [
        ("DROP TABLE a", "CREATE TABLE IF NOT EXISTS a (k int PRIMARY KEY)", "created test.a"),
        ("DROP TABLE a", "DROP TABLE a", "INVALID Table 'test.a' doesn't exist"),
        ("ALTER TABLE a DROP v", "ALTER TABLE a ADD v int", "updated test.a"),
        ("CREATE TABLE b (k int PRIMARY KEY)", "TRUNCATE b", "ok"),
        ("CREATE TABLE b (k int PRIMARY KEY)", "DROP TABLE IF EXISTS b", "dropped test.b"),
        ("CREATE TABLE b (k int PRIMARY KEY)", "GRANT SELECT ON b TO r", "ok"),
        ("CREATE TYPE line (x int)", "CREATE TABLE b (k frozen<line> PRIMARY KEY)", "created test.b"),
        ("DROP TYPE point", "DROP TYPE IF EXISTS point", "ok"),
    ] {
        let node = start_node();
        let store = node.store().clone();
        assert_eq!(outcome_of(&mut client(store.clone()), "CREATE ROLE r"), "ok");
        let mut runner = OutdatedNode::client(&store, missed, true);
        assert_eq!(outcome_of(&mut runner, statement), outcome, "{statement} after {missed}");
        drop((runner, store));
        node.stop().unwrap();
    }
}

#[test]
fn a_node_without_a_majority_rejects_changes_that_it_could_plan() {
    let node = start_node();
    let mut runner = OutdatedNode::client(node.store(), "DROP TABLE a", false);
    for statement in ["CREATE TABLE IF NOT EXISTS a (k int PRIMARY KEY)", "CREATE ROLE IF NOT EXISTS r"] {
        assert_eq!(outcome_of(&mut runner, statement), "STORE Busy SchemaChange All");
    }
    drop(runner);
    node.stop().unwrap();
}
