//! Tests the steps that restore a keyspace, on a real node that is both their source and their destination.

use core_types::{Error, ErrorKind};
use runtime::{Clock, Disk, Entropy, Env, fuzz_inputs::FuzzInputs};

use super::{NOW_MICROS, all_pages, start_node, story::StatementRunner};
use crate::{
    KeyspaceDefinitions, KeyspaceStep, KeyspaceStepOutcome, RowPartScan, execute_keyspace_step,
    messages::StatementRequest,
};

const SHOP: [&str; 16] = [
    "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TYPE shop.zone (n int)",
    "CREATE TYPE shop.\"Place\" (zone frozen<zone>)",
    "CREATE TABLE shop.t (k int, c text, s int static, gone int, p \"Place\", d tinyint, PRIMARY KEY(k, c))",
    "ALTER TYPE shop.\"Place\" ADD tags set<text>",
    "CREATE TABLE shop.a (k frozen<\"Place\"> PRIMARY KEY, n counter)",
    "INSERT INTO shop.t (k, c, s, gone, p) VALUES (1, 'a', 2, 3, {zone: {n: 4}, tags: {'x'}}) USING TTL 99",
    "INSERT INTO shop.t (k, s) VALUES (2, 5)",
    "INSERT INTO shop.t JSON '{\"k\": 3, \"c\": \"\", \"d\": \"\"}'",
    "ALTER TABLE shop.t DROP gone",
    "ALTER TABLE shop.t ADD gone int",
    "ALTER TABLE shop.t RENAME c TO name",
    "UPDATE shop.a SET n = n + 7 WHERE k = {zone: {n: 1}}",
    "CREATE INDEX ON shop.t (gone)",
    "CREATE TABLE shop.z (k int, price decimal, s set<decimal>, PRIMARY KEY (k, price))",
    "INSERT INTO shop.z (k, price, s) VALUES (1, 1.50, {2.50})",
];

struct Fixture {
    node: node::Node,
    runner: StatementRunner,
    runtime: tokio::runtime::Runtime,
    entropy: Entropy,
}

impl Fixture {
    fn new() -> Fixture {
        let clock = Clock::simulated(NOW_MICROS);
        let env = Env { clock: clock.clone(), entropy: Entropy::seeded(7), disk: Disk::in_memory() };
        let node = start_node(&env, node::Settings::default());
        let runner = StatementRunner::new(node.store().clone(), clock);
        for statement in SHOP {
            runner.execute(statement, StatementRequest::default()).unwrap();
        }
        Fixture { node, runner, runtime: runtime::task::runtime(1).unwrap(), entropy: Entropy::seeded(8) }
    }

    /// Returns all steps that copy `shop` to `copy`, except for the one that finishes.
    fn steps(&self) -> Vec<KeyspaceStep> {
        let store = self.node.store();
        let shop = store.catalog.schema().keyspaces["shop"].clone();
        let definitions = KeyspaceDefinitions::new(&shop, "copy").unwrap();
        let mut steps = definitions.before_rows;
        for table in shop.tables.values() {
            assert!(RowPartScan::new(&shop, table, &[]).lacks_rows());
            let mut scan = RowPartScan::new(&shop, table, &[store.catalog.cluster().local]);
            while let Some(more) = self.runtime.block_on(scan.next_steps(store, 0)).unwrap() {
                steps.extend(more);
            }
        }
        [steps, definitions.after_rows].concat()
    }

    fn execute_bytes(&self, id: u128, step: Vec<u8>) -> Result<KeyspaceStepOutcome, Error> {
        let (store, step, principal) = (self.node.store(), step.into(), api::Principal::Anonymous);
        self.runtime.block_on(execute_keyspace_step(store, &principal, &self.entropy, ("copy", id), &step))
    }

    fn execute(&self, id: u128, step: &KeyspaceStep) -> Result<(), ErrorKind> {
        self.execute_bytes(id, step.encode()).map(drop).map_err(|error| error.kind)
    }

    fn tables(&self) -> Option<Vec<String>> {
        Some(self.node.store().catalog.schema().keyspaces.get("copy")?.tables.keys().cloned().collect())
    }

    fn contents(&self, keyspace: &str) -> String {
        let queries = [
            "DESCRIBE KEYSPACE KS",
            "SELECT k, name, s, gone, p, WRITETIME(s), TTL(s), WRITETIME(d) FROM KS.t",
            "SELECT * FROM KS.a",
            "SELECT * FROM KS.z",
        ];
        let rows = queries.map(|query| all_pages(&self.runner, &query.replace("KS", keyspace), 0));
        format!("{rows:?}").replace(keyspace, "KS")
    }
}

#[test]
fn the_copy_equals_the_original_even_if_every_step_is_repeated() {
    let fixture = Fixture::new();
    for step in [vec![KeyspaceStep::Check], fixture.steps(), vec![KeyspaceStep::Finish]].concat() {
        for _ in 0..2 {
            fixture.execute_bytes(1, step.encode()).unwrap_or_else(|error| panic!("{step:?}: {error}"));
        }
    }
    assert_eq!(fixture.contents("copy"), fixture.contents("shop"));

    // A finished keyspace is safe from all restorations.
    assert_eq!(fixture.execute(2, &KeyspaceStep::Check), Err(ErrorKind::AlreadyExists));
    assert!(fixture.steps().iter().all(|step| fixture.execute(1, step).is_err()));
    assert_eq!(fixture.execute(1, &KeyspaceStep::Cancel), Ok(()));
    assert_eq!(fixture.tables().unwrap(), ["a", "t", "z"]);
    fixture.node.stop().unwrap();
}

#[test]
fn an_unfinished_keyspace_is_marked_and_the_next_restoration_replaces_it() {
    let fixture = Fixture::new();
    let steps = fixture.steps();
    steps.iter().for_each(|step| fixture.execute(1, step).unwrap());
    assert_eq!(fixture.tables().unwrap(), ["a", "holdfast_unfinished_restore", "t", "z"]);
    let unfinished = fixture.node.store().catalog.schema().keyspaces["copy"].clone();
    assert!(KeyspaceDefinitions::new(&unfinished, "third").is_err());

    assert_eq!(fixture.execute(2, &KeyspaceStep::Check), Ok(()));
    assert_eq!(fixture.execute(2, &steps[0]), Ok(()));
    for step in steps[1..].iter().chain([&KeyspaceStep::Finish]) {
        assert_eq!(fixture.execute(1, step), Err(ErrorKind::NotFound));
    }
    assert_eq!(fixture.execute(1, &KeyspaceStep::Cancel), Ok(()));
    assert_eq!(fixture.tables().unwrap(), ["holdfast_unfinished_restore"]);
    assert_eq!(fixture.execute(2, &KeyspaceStep::Cancel), Ok(()));
    assert_eq!(fixture.tables(), None);
    fixture.node.stop().unwrap();
}

#[test]
fn steps_change_no_other_keyspace_and_damaged_ones_do_no_harm() {
    let fixture = Fixture::new();
    let (before, steps) = (fixture.contents("shop"), fixture.steps());
    let begin = |name: &str, replication: &str, copies| KeyspaceStep::Begin {
        statement: format!("CREATE KEYSPACE {name} WITH replication = {{'class': {replication}}}"),
        copies,
    };
    let define = |statement: &str| KeyspaceStep::Define(statement.to_owned());
    let refused = [
        begin("other", "'SimpleStrategy'", 1),
        begin("copy", "'NetworkTopologyStrategy', 'mars': 1", 1),
        begin("copy", "'SimpleStrategy', 'replication_factor': 3", 3),
        define("DROP KEYSPACE shop"),
        define("CREATE TABLE shop.new (k int PRIMARY KEY)"),
        define("ALTER TYPE shop.zone ADD m int"),
        define("CREATE TABLE copy.new (k list<int> PRIMARY KEY)"),
    ];
    for step in &refused {
        assert_eq!(fixture.execute(1, step), Err(ErrorKind::Invalid), "{step:?}");
    }
    steps.iter().for_each(|step| fixture.execute(1, step).unwrap());
    let samples = steps.iter().filter(|step| matches!(step, KeyspaceStep::WriteRows { .. }));
    let damaged = FuzzInputs::new(1, samples.map(KeyspaceStep::encode).collect());
    for step in damaged.filter(|step| step.len() > 1).take(1_000) {
        let error = fixture.execute_bytes(1, step).err();
        assert!(error.is_none_or(|error| matches!(error.kind, ErrorKind::Invalid | ErrorKind::NotFound)));
    }
    fixture.contents("copy");
    assert_eq!(fixture.contents("shop"), before);
    fixture.node.stop().unwrap();
}
