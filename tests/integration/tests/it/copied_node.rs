//! Tests a copy of a node's data directory that is started while the node is running. The cluster must refuse the copy,
//! and everything else must stay as it was.

use std::{net::SocketAddr, path::Path, process::Command, time::Duration};

use crate::{
    cluster::three,
    cql::replicated_tables::{ask, create_keyspace},
    harness::{
        Server, ServerOptions,
        cluster::{LIMIT, certificates, groups, launch, tool},
        eventually,
        raw_cql::QUORUM,
    },
};

/// Time in which each node has told the others how far its log has grown.
const HEARTBEATS: Duration = Duration::from_secs(2);

/// Copies the data directory of a running node. Returns the options of a server that uses the copy, at addresses of its
/// own.
fn copy(node: &Server, certificates: &Path, join: Option<SocketAddr>) -> ServerOptions {
    let options = launch("copied-node-copy", certificates, "c", join);
    let copied = options.scratch().join("data");
    assert!(Command::new("cp").arg("-r").args([node.data(), &copied]).status().unwrap().success());
    options
}

/// Writes and reads a row through each node, with a majority of the replicas.
fn use_rows<'a>(nodes: impl IntoIterator<Item = &'a Server>) {
    for node in nodes {
        eventually("a majority serves the client", LIMIT, || {
            ask(node, QUORUM, "INSERT INTO s.t (id) VALUES (1)").ok()?;
            ask(node, QUORUM, "SELECT id FROM s.t").ok()
        });
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_copy_of_a_running_node_is_refused_and_changes_nothing() {
    let certificates = certificates("copied-node-certificates");
    let mut nodes = three("copied-node", certificates.path());
    use_table(&nodes);
    let check = |nodes: &[Server]| {
        for node in nodes {
            eventually("the status is ok", LIMIT, || tool(&["status"], node.http()).0.then_some(()));
        }
        use_rows(nodes);
    };
    let [first, copied] = [nodes[0].node(), nodes[2].node()];
    for (join, has_changed) in [(None, false), (None, true), (Some(first), false), (Some(copied), true)] {
        let copy = copy(&nodes[2], certificates.path(), join);
        if has_changed {
            use_rows(&nodes);
        }
        let (code, output) = copy.refused();
        assert!(code == 65 && output.contains("node 3 is already running"), "{code}: {output}");
        assert!(nodes[2].runs());
        check(&nodes);
    }

    // A copy that is too old cannot take the place of a node that is down either.
    let copy = copy(&nodes[2], certificates.path(), None);
    check(&nodes);
    std::thread::sleep(HEARTBEATS);
    nodes[2].kill();
    let (code, output) = copy.refused();
    assert!(code == 65 && output.contains("the disk was set back"), "{code}: {output}");
    nodes[2].restart();
    check(&nodes);

    nodes[0].kill();
    use_rows(&nodes[1..]);
    for node in &nodes[1..] {
        eventually("every group has a leader", LIMIT, || {
            let groups = groups(node.http())?;
            groups.iter().all(|group| group.leader.is_some_and(|leader| leader != 1)).then_some(())
        });
    }
}

/// Creates a table on all nodes, and uses it.
fn use_table(nodes: &[Server]) {
    ask(&nodes[0], QUORUM, &create_keyspace("s")).unwrap();
    ask(&nodes[0], QUORUM, "CREATE TABLE s.t (id int PRIMARY KEY)").unwrap();
    use_rows(nodes);
}
