//! Tests clients of CQL and ZooKeeper at the same time, while nodes of a cluster are paused, cut off from the others,
//! or away for long. At the end, all answers are checked, and all nodes must store the same rows.
//!
//! `HOLDFAST_AWAY_S` sets for how many seconds the killed node is away, for longer runs than in CI.

mod register;
mod row_client;
pub(crate) mod row_load;

use std::time::{Duration, Instant};

use self::row_load::RowLoad;
use crate::{
    cluster_faults::load::Load,
    cql::replicated_tables::{start, wait_until_healthy},
    harness::{
        cluster::{Cluster, LIMIT, tool},
        eventually,
        raw_zookeeper::RawZooKeeperConnection,
        signal,
    },
};

/// Time for which the killed node is away, in seconds.
const AWAY_S: u64 = 20;
/// Pause of each client between two requests. The pause leaves processor time for other tests, because this test takes
/// long.
const PAUSE: Duration = Duration::from_millis(10);

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn tables_and_znodes_lose_nothing_when_nodes_are_paused_cut_off_or_away_for_long() {
    let away_s =
        std::env::var("HOLDFAST_AWAY_S").map_or(AWAY_S, |seconds| seconds.parse().expect("a number"));
    let mut cluster = start("outages");
    let rows = RowLoad::start(&cluster, PAUSE);
    let znodes = Load::on_znodes(&cluster, PAUSE);
    let leader = cluster.leader("zookeeper");
    let [paused, cut_off, killed] = [0, 1, 2].map(|step| (leader + step) % 3);

    signal(cluster.nodes[paused].pid(), "STOP");
    expect_service_without(paused, &cluster, &rows);
    signal(cluster.nodes[paused].pid(), "CONT");
    wait_until_healthy(&cluster);

    cluster.proxy_network.part(&[cut_off], &[paused, killed]);
    expect_service_without(cut_off, &cluster, &rows);
    cluster.proxy_network.heal();
    wait_until_healthy(&cluster);

    cluster.nodes[killed].kill();
    let killed_at = Instant::now();
    while killed_at.elapsed() < Duration::from_secs(away_s) {
        expect_service_without(killed, &cluster, &rows);
    }
    cluster.nodes[killed].restart();

    znodes.judge(&mut cluster);
    rows.judge(&cluster);
}

/// Waits until the other nodes know that `missing` is away, and all clients are served nevertheless.
fn expect_service_without(missing: usize, cluster: &Cluster, rows: &RowLoad) {
    let other = &cluster.nodes[(missing + 1) % 3];
    let problem = format!("node {} does not respond", missing + 1);
    eventually("the status reports that the node is away", LIMIT, || {
        tool(&["status"], other.http()).1.contains(&problem).then_some(())
    });
    eventually("ZooKeeper clients are served", LIMIT, || {
        RawZooKeeperConnection::can_open(other.zookeeper()).then_some(())
    });
    rows.wait_for_answers();
}
