//! Tests that errors name the replicas that could not execute a request, although others could.

use api::Consistency;
use core_types::{Cell, Element, Lsn, Mutation, PartitionChange, ReplicaFailures};

use super::{
    table_setup::{key, write_number},
    tables_read::finds,
    tables_write::{begin_addition, write},
    *,
};

#[test]
fn a_read_names_the_replica_whose_data_is_corrupt() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 3);
    (0..40).for_each(|number| write_number(&mut cluster, 1, table, number));
    cluster.node(2).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
    cluster.run_until_idle();
    cluster.damage_state(2);
    let mut damaged = 0;
    for number in 0..40 {
        if let Err(error) = finds(&mut cluster, 1, table, number, Consistency::All) {
            let failures = *error.replica_failures.unwrap();
            assert_eq!(failures.reasons, [(NodeId(2), ErrorKind::Corrupt)]);
            assert_eq!((error.kind, failures.required), (ErrorKind::Corrupt, 3));
            assert!(failures.received < 3);
            damaged += 1;
        }
        let found = finds(&mut cluster, 1, table, number, Consistency::Quorum);
        assert_eq!(found, Ok(true), "another replica answers instead");
    }
    assert!(damaged > 0, "no read has found the damage");
}

/// The subtotals of all owners are malformed, so none of them can add to the counter.
#[test]
fn a_forwarded_write_names_the_replica_that_has_failed() {
    let (mut cluster, table) = Cluster::with_table(2, 4, 3);
    let owners = cluster.owners(&key(0));
    let malformed = |owner: &u64| Element {
        column: ColumnId(2),
        key: Bytes::copy_from_slice(&owner.to_be_bytes()),
        cell: Cell::live(1, Bytes::from_static(b"malformed")),
    };
    let elements = owners.iter().map(malformed).collect();
    let change = PartitionChange::Row { clustering: Bytes::new(), cells: Vec::new(), elements };
    let mutation = Mutation { table, key: key(0), changes: vec![change] };
    assert_eq!(write(&mut cluster, 1, mutation, Consistency::All), Ok(()));

    let client_node = (1..=4).find(|id| !owners.contains(id)).unwrap();
    let addition = begin_addition(&mut cluster, client_node, table, Consistency::Quorum);
    cluster.run_until_idle();
    let error = addition.result_now().unwrap_err();
    let ReplicaFailures { received, required, reasons } = *error.replica_failures.unwrap();
    assert_eq!((error.kind, received, required), (ErrorKind::Corrupt, 0, 2));
    let [(failed, ErrorKind::Corrupt)] = reasons[..] else { panic!("{reasons:?}") };
    assert!(owners.contains(&failed.0));
}
