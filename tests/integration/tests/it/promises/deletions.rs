//! Tests that deleted data leaves the disk, and does not slow down later requests.

use std::{collections::BTreeSet, fs, slice};

use serde_json::json;

use crate::{
    encryption::files_with,
    harness::{
        Server, ServerOptions,
        cluster::{LIMIT, await_problem},
        eventually, http,
        probes::{Probes, SMALL, selected_protocols, with_features},
        server::can_mount,
        skip,
    },
    need_python,
};

const SHORT_HISTORIES: [&str; 7] = [
    "engine.compression=none",
    "engine.erasure_interval_ms=2000",
    "etcd.auto_compaction_ms=2000",
    "kafka.retention_check_ms=500",
    "objects.history_ms=3000",
    "objects.release_delay_ms=0",
    "postgresql.history_ms=3000",
];

/// The beginnings of the values that each probe writes first.
const FIRST_VALUES: [&str; 2] = ["cd072cd8be6f9f62ac4c", "f5b165224a58b791df6a"];

fn with_short_histories(options: ServerOptions) -> ServerOptions {
    options.flags(&SHORT_HISTORIES.map(|setting| ["--set", setting]).concat())
}

/// Deletes a small and a large item of each probe, and keeps a larger one in the same files. Also drops tables,
/// topics and the like.
fn check_erasure(nodes: &[Server]) {
    let mut probes = Probes::start(&with_features(&selected_protocols()), nodes, None);
    probes.write_megabytes(0);
    probes.run(json!(["store_for_erasure", [SMALL, 30_000, 100_000]]));
    let files = || {
        String::from_iter(
            nodes.iter().flat_map(|node| FIRST_VALUES.map(|value| files_with(value, node.data()))),
        )
    };
    let await_files = |what, is_reached: fn(&str) -> bool| {
        let mut last = String::new();
        eventually(what, LIMIT, || {
            if std::mem::replace(&mut last, files()) != last {
                println!("files with the values:\n{last}");
            }
            is_reached(&last).then_some(())
        });
    };
    await_files("the values move from the WAL to other files", |files| !files.contains("/log/"));
    assert_ne!(files(), "");
    probes.run(json!(["delete_oldest", 2]));
    probes.run(json!(["drop"]));
    await_files("no file has the deleted values", str::is_empty);
    probes.check();
    assert_eq!(files(), "");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn deleted_values_leave_the_disk_without_further_writes() {
    need_python!();
    check_erasure(&[with_short_histories(ServerOptions::new("promise-erasure").small_files()).start()]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn rounds_of_erasure_end_on_a_node_without_data() {
    let node = with_short_histories(ServerOptions::new("promise-rounds").small_files()).start();
    let mut rounds = BTreeSet::new();
    eventually("two rounds end", LIMIT, || {
        rounds.extend(fs::read(node.data().join("ERASED")));
        (rounds.len() > 2).then_some(())
    });
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn deleted_values_leave_the_disks_of_all_nodes() {
    need_python!();
    check_erasure(&super::three_nodes("promise-erasures", with_short_histories).nodes);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_full_disk_takes_the_reads_and_deletions_of_new_clients() {
    need_python!();
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    let options = with_short_histories(ServerOptions::new("promise-full-deletions").small_files());
    let node = options.disk_of(200 << 20).start();
    let mut probes = Probes::start(&selected_protocols(), slice::from_ref(&node), None);
    probes.write_megabytes(0);
    probes.run(json!(["store_for_erasure", [SMALL, 100_000, 100_000]]));

    leave_only_room_for_deletions(&node);
    await_problem(slice::from_ref(&node), "the disk of node 1 is full");

    probes.run(json!(["drop"]));
    probes.connect([&node]);
    probes.check();
    probes.run(json!(["delete_oldest", 2]));
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_node_with_room_does_not_use_up_the_last_space_of_a_full_majority() {
    need_python!();
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    let cluster = super::three_nodes("promise-full-majority", |options| {
        with_short_histories(options).disk_of(400 << 20)
    });
    let mut probes = Probes::start(&selected_protocols(), &cluster.nodes, None);
    // All clients use the node with room. With two addresses, the probe of CQL demands a quorum.
    probes.connect([&cluster.nodes[0]; 2]);
    probes.write_megabytes(0);
    probes.run(json!(["store_for_erasure", [SMALL, 100_000, 100_000]]));
    cluster.nodes[1..].iter().for_each(leave_only_room_for_deletions);
    await_problem(&cluster.nodes, "the disk of node 2 is full");
    await_problem(&cluster.nodes, "the disk of node 3 is full");

    // The full disks could still store all these small writes.
    probes.run(json!(["start", SMALL, 0.3]));
    probes.run(json!(["await_refusal"]));
    probes.stop_writing();

    probes.run(json!(["drop"]));
    probes.connect(&cluster.nodes);
    probes.check();
    probes.run(json!(["delete_oldest", 2]));
    probes.check();
}

/// Adds a file that leaves less space than the node keeps for deletions, as its own data would.
fn leave_only_room_for_deletions(node: &Server) {
    let free_bytes = http::metric(node.http(), "holdfast_disk_free_bytes") as usize;
    fs::write(node.data_seen_from_outside().join("other"), vec![1; free_bytes - (10 << 20)]).unwrap();
}

/// Returns the size of a node's SSTs.
fn sst_bytes(node: &Server) -> u64 {
    let files = fs::read_dir(node.data().join("tree")).unwrap();
    files.filter_map(|file| file.ok()?.metadata().ok()).map(|metadata| metadata.len()).sum()
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn large_deletions_free_the_space_of_ssts_without_a_round_of_erasure() {
    const ITEMS: usize = 200;
    const ITEM_BYTES: usize = 12_000;
    need_python!();
    let options = with_short_histories(ServerOptions::new("promise-space").small_files());
    let node = options.flags(&["--set", "engine.erasure_interval_ms=86400000"]).start();
    let mut probes = Probes::start(&selected_protocols(), slice::from_ref(&node), None);
    probes.write_megabytes(0);
    probes.run(json!(["write_items", vec![ITEM_BYTES; ITEMS]]));
    let half_of_one_probe = (ITEMS * ITEM_BYTES / 2) as u64;
    assert!(sst_bytes(&node) > 2 * half_of_one_probe, "the items have not reached SSTs");
    probes.run(json!(["delete_oldest", ITEMS - 1]));
    eventually("the SSTs shrink", 2 * LIMIT, || (sst_bytes(&node) < half_of_one_probe).then_some(()));
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_list_does_not_visit_what_was_deleted_before() {
    const DELETED: u32 = 2_000;
    need_python!();
    for protocol in selected_protocols() {
        let node = ServerOptions::new(&format!("promise-dead-{protocol}")).start();
        let mut probes = Probes::start(&[&protocol], slice::from_ref(&node), None);
        probes.write_megabytes(0);
        probes.run(json!(["write_items", [SMALL]]));
        let total = || http::metric(node.http(), "holdfast_dead_keys_visited_total");
        let [.., visited] = [DELETED, 1, 1, 1].map(|count| {
            let before = total();
            probes.run(json!(["turn_over", count, SMALL]));
            total() - before
        });
        assert!(visited < f64::from(DELETED / 4), "{protocol} has visited {visited} dead keys");
    }
}
