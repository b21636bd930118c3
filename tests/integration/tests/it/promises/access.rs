//! Tests that logins and the audit log hold for the whole cluster, and for every protocol.

use std::{fs, slice};

use serde_json::{Value, json};

use crate::{
    harness::{
        Server, ServerOptions,
        cluster::{Cluster, LIMIT},
        eventually, http,
        probes::{Probes, SMALL, selected_protocols},
        users::{ADMIN, add_keys, operate},
    },
    need_python,
};

/// Protocols whose probes store their items without a table, a topic or a bucket.
const WITHOUT_DEFINITIONS: [&str; 2] = ["etcd", "zookeeper"];
/// Protocols whose originals let every client do everything while they demand no login.
const WITHOUT_TRUSTED_NAMES: [&str; 3] = ["cql", "etcd", "zookeeper"];

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_joins_with_defaults_demands_the_logins_of_its_cluster() {
    need_python!();
    let mut cluster = Cluster::plan("promise-joined", &["a", "b"]);
    cluster.grow(ServerOptions::requires_login);
    operate(&cluster.nodes[0], &["user", "add", ADMIN, "--superuser"]);
    add_keys(&cluster.nodes[0], ADMIN);
    cluster.grow(|options| options);
    let joined = &cluster.nodes[1];
    assert_eq!(http::get(joined.http(), "/access").unwrap().0, 401);

    let mut admin = Probes::start(&selected_protocols(), slice::from_ref(joined), Some(ADMIN));
    admin.write_megabytes(0);
    admin.run(json!(["write_items", [SMALL]]));
    admin.check();
    admin.run(json!(["check_stranger_reads_nothing"]));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn without_logins_a_client_has_only_the_grants_of_the_role_that_it_names() {
    need_python!();
    let nodes = [Server::start("promise-trust")];
    let mut protocols = selected_protocols();
    protocols.retain(|protocol| !WITHOUT_TRUSTED_NAMES.contains(&&**protocol));
    if protocols.is_empty() {
        return;
    }
    operate(&nodes[0], &["user", "add", ADMIN, "--superuser"]);
    operate(&nodes[0], &["user", "add", "ann"]);
    operate(&nodes[0], &["role", "grant", ADMIN, "ann"]);
    add_keys(&nodes[0], "ann");
    let [mut anybody, mut ann] = [None, Some("ann")].map(|user| Probes::start(&protocols, &nodes, user));
    // Whoever creates a table owns it, and needs no grant.
    anybody.write_megabytes(0);

    operate(&nodes[0], &["role", "revoke", ADMIN, "ann"]);
    ann.run(json!(["start", SMALL]));
    ann.run(json!(["await_refusal"]));
    anybody.run(json!(["write_items", [SMALL]]));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn logins_refusals_and_definitions_are_in_the_audit_log() {
    need_python!();
    let (nodes, protocols) = ([Server::start_with_users("promise-audit")], selected_protocols());
    let node = &nodes[0];
    operate(node, &["user", "add", "ann"]);
    operate(node, &["role", "grant", ADMIN, "ann"]);
    let [mut admin, mut ann] = [ADMIN, "ann"].map(|user| {
        add_keys(node, user);
        Probes::start(&protocols, &nodes, Some(user))
    });
    admin.write_megabytes(0);
    operate(node, &["role", "revoke", ADMIN, "ann"]);
    ann.run(json!(["start", SMALL]));
    ann.run(json!(["await_refusal"]));

    for protocol in &protocols {
        let mut wanted = vec![(ADMIN, "login", "allowed"), ("ann", " on ", "refused")];
        wanted.extend((!WITHOUT_DEFINITIONS.contains(&&**protocol)).then_some((ADMIN, "CREATE ", "allowed")));
        for (who, what, outcome) in wanted {
            let is_wanted = |event: Value| {
                [&event["protocol"], &event["who"], &event["outcome"]] == [&**protocol, who, outcome]
                    && event["what"].as_str().is_some_and(|text| text.contains(what))
            };
            eventually(&format!("the audit log has {protocol}, {who}, {what}, {outcome}"), LIMIT, || {
                let log = fs::read_to_string(node.data().join("audit/audit.jsonl")).unwrap();
                log.lines().filter_map(|line| line.parse().ok()).any(is_wanted).then_some(())
            });
        }
    }
}
