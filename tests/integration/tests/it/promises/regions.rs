//! Tests clusters over three regions: the loss of each region, and the round trips of requests.

use std::time::Duration;

use serde_json::json;

use crate::{
    harness::{
        Program, Server,
        cluster::{Cluster, LIMIT, await_health, groups, tool},
        eventually,
        probes::{Probes, SMALL},
        time_limit,
        users::operate,
    },
    need_python,
};

const ROUND_TRIP: Duration = Duration::from_millis(80);
/// Time after the loss of a region within which all protocols must work.
const RECOVERY_LIMIT: Duration = Duration::from_secs(10);

/// Plans a cluster with a node in each of `regions`. Each node has its own zone.
fn plan(name: &str, regions: &str) -> Cluster {
    let zones = Vec::from_iter((1..=regions.len()).map(|number| format!("z{number}")));
    let cluster = Cluster::plan(name, &Vec::from_iter(zones.iter().map(String::as_str)));
    cluster.proxy_network.separate(regions, ROUND_TRIP);
    cluster
}

fn grow(cluster: &mut Cluster, regions: &str, flags: &[&str]) {
    for region in regions.chars() {
        let locality = ["--locality", &format!("region={region}")];
        cluster.grow(|options| options.large_files().flags(&locality).flags(flags));
    }
    await_health(&cluster.nodes[0]);
}

fn status(node: &Server) -> String {
    operate(node, &["status", "--wait", "300"])
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn all_protocols_go_on_after_the_loss_of_each_region() {
    need_python!();
    // Without leases, the three files of HDFS take nine seconds even while all regions are there.
    lose_each_region(&[], |probes, limit| probes.run(json!(["resume", limit.as_secs_f64()])));
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn with_leases_all_protocols_finish_three_writes_soon_after_the_loss_of_each_region() {
    need_python!();
    lose_each_region(&["--set", "cluster.leases=true"], Probes::advance);
}

/// Kills each of three regions in turn. `await_writes` gets the limit for the recovery.
fn lose_each_region(flags: &[&str], await_writes: fn(&mut Probes, Duration)) {
    let regions = "aaabbc";
    let mut cluster = plan("promise-regions", regions);
    // All data begins in one region.
    grow(&mut cluster, &regions[..3], flags);
    let mut probes = Probes::fill(&cluster.nodes);
    assert!(status(&cluster.nodes[0]).contains("it needs 3 regions, but has 1"));
    grow(&mut cluster, &regions[3..], flags);
    let found = status(&cluster.nodes[5]);
    assert!(found.contains("any zone") && found.contains("replace SimpleStrategy"), "{found}");
    probes.connect(&cluster.nodes);
    probes.run(json!(["spread_over", ["a", "b", "c"]]));
    for lost in [0..3, 3..5, 5..6] {
        let found = status(&cluster.nodes[0]);
        assert!(found.contains("survives the loss of any region"), "{found}");
        // Each node adds a reading of all items, and many protocols need round trips for each item.
        probes.connect(cluster.nodes[lost.end..].iter().chain(&cluster.nodes[..lost.start]).take(2));
        probes.start_writing_slowly(SMALL);
        cluster.nodes[lost.clone()].iter_mut().for_each(Server::kill);
        await_writes(&mut probes, time_limit(RECOVERY_LIMIT));
        probes.stop_writing();
        probes.check();
        cluster.nodes[lost].iter_mut().for_each(Server::restart);
    }
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn requests_need_few_round_trips_between_regions() {
    need_python!();
    count_round_trips(false);
    count_round_trips(true);
}

fn count_round_trips(has_leases: bool) {
    let mut cluster = plan("promise-home", "baac");
    grow(&mut cluster, "baac", &["--set", &format!("cluster.leases={has_leases}")]);
    let [away, home, ..] = &cluster.nodes[..] else { unreachable!() };
    let (is_set, answer) = tool(&["settings", "cluster.home_region=z2"], away.http());
    assert!(!is_set && answer.contains("the regions are: a, b, c"), "{answer}");
    operate(away, &["settings", "cluster.home_region=a"]);
    eventually("all leaders are at home", LIMIT, || {
        groups(away.http())?.iter().all(|group| matches!(group.leader, Some(2 | 3))).then_some(())
    });
    let addresses = [home, away].map(|node| json!(node.listeners()).to_string());
    let [at_home, elsewhere] = addresses;
    let arguments = [ROUND_TRIP.as_secs_f64().to_string(), has_leases.to_string(), at_home, elsewhere];
    let lines =
        Program::run(home, "several_protocols/round_trips.py", &arguments.each_ref().map(String::as_str));
    println!("{}", lines.join("\n"));
}
