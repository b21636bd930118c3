//! Collects the fuzz targets of all crates. The module `fuzzing` of each crate defines and describes its targets.

use std::sync::LazyLock;

use runtime::fuzz_inputs::FuzzTarget;

/// All fuzz targets.
pub static TARGETS: LazyLock<Vec<FuzzTarget>> = LazyLock::new(|| {
    let protocols = zookeeper::fuzzing::TARGETS.into_iter().chain(cql::fuzzing::TARGETS);
    let protocols = protocols.chain(etcd::fuzzing::TARGETS).chain(protocol_common::fuzzing::TARGETS);
    let protocols = protocols.chain(kafka::fuzzing::TARGETS).chain(postgresql::fuzzing::TARGETS);
    let protocols = protocols.chain(server::fuzzing::TARGETS);
    let tables = lsm::fuzzing::TREE.into_iter().chain(lsm::fuzzing::ROWS).chain(lsm::fuzzing::WIRE);
    let storage = tables.chain(wal::fuzzing::TARGETS);
    let cluster = node::fuzzing::TARGETS.into_iter().chain(transport::fuzzing::TARGETS);
    protocols.chain(storage).chain(cluster).chain(backup::fuzzing::TARGETS).collect()
});

/// Runs the fuzz target `name` with the input `bytes`.
///
/// # Panics
/// If there is no target with this name, or if the target detects an error.
pub fn read(name: &str, bytes: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name);
    let _ = (target.expect("a target of this name").read)(bytes);
}
