//! Tests the records that transactions add to topics. The test of histories checks them while nodes fail.

use super::passes;
use crate::{
    harness::{
        Program,
        cluster::{Cluster, LIMIT, await_health, await_problem},
        eventually, http,
    },
    need_python,
};

#[test]
#[ignore = "cargo xtask test --more"]
fn a_consumer_gets_the_records_of_committed_transactions() {
    passes("postgresql/outbox.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn records_wait_for_a_partition_that_is_down_and_delay_no_other() {
    need_python!();
    let mut cluster = Cluster::plan("outbox-waits", &["a", "b", "c"]);
    // Node 3 refuses a batch with all records that have waited for it, so they must come in smaller ones.
    for wal_limit in
        ["log.max_record_bytes=524288", "log.max_record_bytes=524288", "log.max_record_bytes=65536"]
    {
        cluster
            .grow(|options| options.flags(&["--set", "postgresql.outbox_bytes=100000", "--set", wal_limit]));
    }
    await_health(&cluster.nodes[0]);
    let waiting_bytes = |cluster: &Cluster, nodes: usize| -> f64 {
        cluster.nodes[..nodes].iter().map(|node| http::metric(node.http(), "holdfast_sql_outbox_bytes")).sum()
    };
    let mut program = Program::start(&cluster.nodes[0], "postgresql/outbox_waits.py", &[]);
    program.expect("kill node 3", LIMIT);
    cluster.nodes[2].kill();
    program.tell("killed");
    program.expect("restart all", 2 * LIMIT);
    await_problem(&cluster.nodes[..2], "node 3 does not respond");
    assert!(waiting_bytes(&cluster, 2) >= 100_000.0);
    cluster.nodes[..2].iter_mut().for_each(|node| node.kill());
    cluster.nodes.iter_mut().for_each(|node| node.restart());
    await_health(&cluster.nodes[0]);
    program.tell("restarted");
    assert_eq!(program.finish().last().unwrap(), "done");
    eventually("the outbox is empty", LIMIT, || (waiting_bytes(&cluster, 3) == 0.0).then_some(()));
}
