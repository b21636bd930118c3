//! Tests roles on several nodes, whose clients must log in.

use api::{AccessChange, Login, Principal};
use core_types::RoleId;

use super::*;
use crate::tests::stories::answered;

/// Creates a cluster of three nodes with the role `ann`, which has the id 1.
fn cluster_with_role(seed: u64) -> Cluster {
    let mut cluster = Cluster::registered(seed, 3, Settings { requires_login: Some(true), ..tiny() });
    cluster.change_schema(SchemaChange::ChangeAccess(AccessChange::CreateRole {
        name: "ann".to_owned(),
        is_superuser: false,
        can_login: true,
        verifiers: [("kind".to_owned(), "old".to_owned())].into(),
    }));
    cluster
}

/// So a client that has changed a password on one node can use the new password on all nodes at once.
#[test]
fn all_nodes_know_a_changed_role_before_the_answer() {
    for seed in 0..5 {
        let mut cluster = cluster_with_role(seed);
        let store = cluster.node(2).store().clone();
        let change = SchemaChange::ChangeAccess(AccessChange::AlterRole {
            name: "ann".to_owned(),
            is_superuser: None,
            can_login: None,
            verifiers: [("kind".to_owned(), "new".to_owned())].into(),
        });
        let permit = store.authorizer.authorize_change(&Principal::Node, &change).unwrap();
        let (done, mut answer) = completion();
        store.catalog.change_schema(permit, change, &store.catalog.schema(), done);
        let is_answered = (1..=3).cycle().take(1_000).any(|id| {
            if !cluster.step(id, true) {
                cluster.tick(id);
            }
            answered(&mut answer).is_some()
        });
        assert!(is_answered, "seed {seed}");
        for id in 1..=3 {
            let schema = cluster.node(id).store().catalog.schema();
            assert_eq!(schema.access.roles["ann"].verifiers["kind"], "new", "seed {seed}, node {id}");
        }
    }
}

#[test]
fn all_nodes_refuse_clients_without_a_login_and_with_a_dropped_role() {
    let mut cluster = cluster_with_role(1);
    let (name, address) = ("ann".to_owned(), [127, 0, 0, 1].into());
    let ann = Principal::User(Arc::new(Login { role: RoleId(1), name, protocol: "cql", address }));
    let machine = Resource::StateMachine(TALLY_GROUP);
    let is_allowed = |cluster: &mut Cluster, principal: &Principal| {
        [1, 2, 3].map(|id| {
            cluster.node(id).store().authorizer.authorize(principal, Action::Write, machine).is_ok()
        })
    };
    assert_eq!(is_allowed(&mut cluster, &Principal::Anonymous), [false; 3]);
    assert_eq!(is_allowed(&mut cluster, &ann), [true; 3]);
    cluster.change_schema(SchemaChange::ChangeAccess(AccessChange::DropRole { name: "ann".to_owned() }));
    assert_eq!(is_allowed(&mut cluster, &ann), [false; 3]);
}
