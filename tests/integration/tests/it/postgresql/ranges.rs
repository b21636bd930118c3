//! Tests tables in several ranges: splits, moves to new nodes, and the loss of replicas. The probe of SQL has two ranges too.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use super::{is_installed, output_of, psql, run};
use crate::{
    harness::{
        Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT, await_health, await_problem, tool},
        eventually, http,
    },
    need_python,
};

const SMALL_RANGES: [&str; 2] = ["--set", "postgresql.range_bytes=1048576"];

/// Runs a command of `holdfast`, which must succeed. Returns its output.
fn succeed(node: &Server, arguments: &[&str]) -> String {
    let (has_succeeded, output) = tool(arguments, node.http());
    assert!(has_succeeded, "{arguments:?}: {output}");
    output
}

/// Returns the leader and the nodes of each range that begins within a table.
pub(super) fn ranges_of(node: &Server, table: &str) -> Vec<(String, Vec<String>)> {
    let range = |line: &str| {
        let fields: Vec<String> = line.split('|').map(str::to_owned).collect();
        (fields[4].clone(), fields[5].split(',').map(str::to_owned).collect())
    };
    psql(node, &format!("SHOW RANGES FROM TABLE {table}")).lines().skip(1).map(range).collect()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn statements_work_over_the_ranges_of_one_node_and_after_its_crash() {
    need_python!();
    let mut server = ServerOptions::new("ranges").flags(&SMALL_RANGES).start();
    assert_eq!(Program::run(&server, "postgresql/ranges.py", &[]), ["done"]);
    let checked = succeed(&server, &["check", "sql", "--json"]);
    server.kill();
    server.restart();
    assert_eq!(succeed(&server, &["check", "sql", "--json"]), checked);
    await_health(&server);
    let ranges = psql(&server, "SHOW RANGES").lines().count() as f64;
    eventually("the metrics count the ranges, and no unfinished transaction", LIMIT, || {
        let [leaders, prepared] = ["range_leaders", "prepared_parts"]
            .map(|name| http::metric(server.http(), &format!("holdfast_sql_{name}")));
        (leaders >= ranges && prepared == 0.0).then_some(())
    });
}

#[test]
#[ignore = "cargo xtask test --more"]
fn one_of_two_commits_that_block_each_other_succeeds_on_a_slow_disk() {
    need_python!();
    let server = ServerOptions::new("ranges-crossed").with_slow_syncs().start();
    let mut program = Program::start(&server, "postgresql/crossed_commits.py", &[]);
    program.expect("ready", LIMIT);
    server.delay_syncs(Duration::from_millis(100));
    program.tell("commit");
    program.expect("done", LIMIT);
    program.finish();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_golden_scripts_pass_on_a_node_that_lacks_the_range_of_their_tables() {
    need_python!();
    let cluster = Cluster::start("ranges-scripts", &["a", "b", "c", "d"]);
    let replicas = Program::run(&cluster.nodes[0], "postgresql/split.py", &[]).concat();
    let (_, node) = (1..).zip(&cluster.nodes).find(|(id, _)| !replicas.contains(&format!("{id}"))).unwrap();
    let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/../../sql/engine/tests/golden");
    assert_eq!(Program::run(node, "postgresql/scripts.py", &[scripts]), ["done"]);
}

/// Creates the tables of `pgbench` with 1,000 accounts, which are in ten ranges.
fn create_accounts(node: &Server) {
    run(node, "pgbench", &["--initialize", "--init-steps=dtp", "--quiet"]);
    psql(
        node,
        "INSERT INTO pgbench_branches VALUES (1, 0); INSERT INTO pgbench_tellers SELECT generate_series(1, 10), 1, 0",
    );
    psql(node, "INSERT INTO pgbench_accounts SELECT generate_series(100, 100000, 100), 1, 0");
    let keys: Vec<String> = (0..10).map(|number| format!("({})", number * 10_000)).collect();
    psql(node, &format!("ALTER TABLE pgbench_accounts SPLIT AT VALUES {}", keys.join(", ")));
}

/// The built-in script of `pgbench`, for the accounts that exist.
const SCRIPT: &str = r"\set aid 100 * random(1, 1000)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = 1;
INSERT INTO pgbench_history (bid, aid, delta) VALUES (1, :aid, :delta);
END;";

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn pgbench_goes_on_while_three_nodes_become_five_and_lost_ranges_give_errors() {
    need_python!();
    if !is_installed("pgbench") || !is_installed("psql") {
        return;
    }
    let mut cluster = Cluster::plan("ranges-grow", &["a"; 5]);
    (0..3).for_each(|_| cluster.grow(|options| options.flags(&SMALL_RANGES)));
    await_health(&cluster.nodes[0]);
    create_accounts(&cluster.nodes[0]);
    let (address, script) = (cluster.nodes[1].postgresql(), cluster.nodes[1].scratch().join("script.sql"));
    std::fs::write(&script, SCRIPT).unwrap();
    let has_grown = AtomicBool::new(false);
    let transactions = thread::scope(|scope| {
        let load = scope.spawn(|| {
            let options = [
                "--no-vacuum",
                "--client=2",
                "--transactions=10",
                "--rate=10",
                "--file",
                script.to_str().unwrap(),
            ];
            let rounds = (0..100).take_while(|_| !has_grown.load(Ordering::Relaxed));
            rounds
                .map(|_| output_of(address, "pgbench", &options).1)
                .inspect(|output| assert!(output.contains("processed: 20/20"), "{output}"))
                .count()
                * 20
        });
        (3..5).for_each(|_| cluster.grow(|options| options.flags(&SMALL_RANGES)));
        await_health(&cluster.nodes[0]);
        has_grown.store(true, Ordering::Relaxed);
        load.join().unwrap()
    });
    let status = succeed(&cluster.nodes[0], &["status"]);
    assert!((1..=5).all(|id| status.contains(&format!("6 on node {id}"))), "{status}");
    let sum = psql(&cluster.nodes[4], "SELECT sum(delta) FROM pgbench_history");
    assert_eq!(psql(&cluster.nodes[4], "SELECT count(*) FROM pgbench_history"), format!("{transactions}\n"));
    assert_eq!(psql(&cluster.nodes[3], "SELECT sum(abalance) FROM pgbench_accounts"), sum);
    assert_eq!(psql(&cluster.nodes[2], "SELECT sum(bbalance) FROM pgbench_branches"), sum);

    // This node lacks two fifths of the ranges.
    assert_eq!(Program::run(&cluster.nodes[4], "postgresql/ranges.py", &[]), ["done"]);
    await_health(&cluster.nodes[0]);
    lose_two_nodes(&mut cluster.nodes);
}

/// Removes the last two of five nodes, which have most replicas of some ranges.
fn lose_two_nodes(nodes: &mut [Server]) {
    let ranges = ranges_of(&nodes[0], "pgbench_accounts");
    let [lost, intact] = [true, false].map(|is_lost| {
        let position =
            ranges.iter().position(|(_, nodes)| nodes.ends_with(&["4", "5"].map(str::to_owned)) == is_lost);
        format!("UPDATE pgbench_accounts SET bid = 2 WHERE aid = {}", position.unwrap() * 10_000 + 100)
    });
    let error_of = |node: &Server, statement: &str| {
        output_of(node.postgresql(), "psql", &["--set=VERBOSITY=verbose", "--command", statement]).1
    };
    nodes[3..].iter_mut().for_each(Server::kill);
    await_problem(&nodes[..3], "of SQL (number");
    let unavailable = error_of(&nodes[0], &lost);
    assert!(unavailable.contains("57P03"), "{unavailable}");
    assert_eq!(psql(&nodes[0], &intact), "UPDATE 1\n");

    let (is_removed, refusal) = tool(&["forget", "4"], nodes[0].http());
    assert!(!is_removed && refusal.contains("rows of SQL, of the range"), "{refusal}");
    for id in ["4", "5"] {
        succeed(&nodes[0], &["forget", id, "--discard-rows"]);
    }
    await_problem(&nodes[..3], "accept-loss --sql");
    eventually("the range says that it is lost", LIMIT, || {
        let error = error_of(&nodes[1], &lost);
        (error.contains("XX001") && error.contains("accept-loss --sql")).then_some(())
    });
    succeed(&nodes[2], &["repair", "accept-loss", "--sql"]);
    await_health(&nodes[0]);
    assert_eq!(psql(&nodes[1], &lost), "UPDATE 1\n");
    assert_eq!(psql(&nodes[2], "SELECT count(*) FROM pgbench_accounts"), "1000\n");
    succeed(&nodes[0], &["check", "sql"]);
}
