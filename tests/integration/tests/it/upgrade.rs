//! Tests that this build runs in a cluster with earlier builds. See ADR 68.

use std::{env, path::PathBuf, thread, time::Duration};

use serde_json::json;

use crate::{
    harness::{
        cluster::{LIMIT, await_health, await_status},
        probes::{Probes, client_protocols, with_features},
        server::binary,
        users::operate,
    },
    need_python,
    promises::{SMALL_OBJECT_RANGES, three_nodes_of_any_build},
};

/// Size of the items that the clients write during an upgrade, in bytes.
const LOAD_BYTES: usize = 2_000;
/// Time for which the clients use each mix of builds.
const MIXED: Duration = Duration::from_secs(5);

/// `cargo xtask upgrade` names the earlier build. Without it, both builds are the same.
#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_cluster_under_load_gets_a_new_build_node_by_node() {
    need_python!();
    let earlier = env::var_os("HOLDFAST_EARLIER_BIN").map_or_else(binary, PathBuf::from);
    let mut cluster = three_nodes_of_any_build("upgrade", |options| options.build(&earlier));
    let protocols = client_protocols();
    let names = with_features(&protocols);
    let mut probes = Probes::start(&names, &cluster.nodes, None);
    probes.write_megabytes(1);
    for node in &mut cluster.nodes {
        probes.start_writing(LOAD_BYTES);
        assert!(node.stop("TERM").success());
        probes.advance(LIMIT);
        node.use_build(&binary());
        node.add_flags(&SMALL_OBJECT_RANGES);
        node.restart();
        await_health(node);
        thread::sleep(MIXED);
        probes.advance(LIMIT);
        // Writes during a check would make each further check longer, by minutes on a busy machine.
        probes.stop_writing();
        probes.check();
    }
    probes.start_writing(LOAD_BYTES);
    await_status(&cluster.nodes[0], "ranges of objects");
    probes.advance(LIMIT);
    probes.stop_writing();
    probes.check();
    if let Ok(file) = env::var("HOLDFAST_UPGRADE_SUMMARY") {
        probes.run(json!(["summarize", file]));
    }
    operate(&cluster.nodes[0], &["check", "sql"]);
}
