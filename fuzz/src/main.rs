//! Runs the fuzz target that `HOLDFAST_FUZZ_TARGET` names under libFuzzer. Without this variable, lists the targets.
//!
//! The module `fuzzing` of each crate defines and describes its targets.
#![no_main]

mod memory_limit;
mod time_limit;

use std::{env, fs, path::Path, process, sync::LazyLock};

use runtime::fuzz_inputs::FuzzTarget;

fn targets() -> impl Iterator<Item = FuzzTarget> {
    let protocols = zookeeper::fuzzing::TARGETS.into_iter().chain(cql::fuzzing::TARGETS);
    let protocols = protocols.chain(etcd::fuzzing::TARGETS).chain(protocol_common::fuzzing::TARGETS);
    let protocols = protocols.chain(kafka::fuzzing::TARGETS).chain(postgresql::fuzzing::TARGETS);
    let protocols = protocols.chain(sql::fuzzing::TARGETS).chain(server::fuzzing::TARGETS).chain(s3::fuzzing::TARGETS);
    let protocols = protocols.chain(gcs::fuzzing::TARGETS).chain(hdfs::fuzzing::TARGETS).chain(spanner::fuzzing::TARGETS);
    let tables = lsm::fuzzing::TREE.into_iter().chain(lsm::fuzzing::ROWS).chain(lsm::fuzzing::WIRE);
    let storage = tables.chain(wal::fuzzing::TARGETS);
    let cluster = node::fuzzing::TARGETS.into_iter().chain(transport::fuzzing::TARGETS);
    protocols.chain(storage).chain(cluster).chain(objects::fuzzing::TARGETS).chain(backup::fuzzing::TARGETS)
}

static TARGET: LazyLock<FuzzTarget> = LazyLock::new(|| {
    let Ok(name) = env::var("HOLDFAST_FUZZ_TARGET") else {
        targets().for_each(|target| println!("{}", target.name));
        process::exit(0);
    };
    targets().find(|target| target.name == name).expect("a target has this name")
});

/// Writes the valid inputs of the target to `corpus/TARGET`, where the fuzzer begins.
fn write_samples() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(TARGET.name);
    fs::create_dir_all(&folder).expect("the folder can be created");
    for (number, sample) in (TARGET.samples)().iter().enumerate() {
        fs::write(folder.join(format!("sample-{number}")), sample).expect("the file can be written");
    }
}

libfuzzer_sys::fuzz_target!(
    init: {
        write_samples();
        time_limit::watch();
    },
    |bytes: &[u8]| {
        let limit_bytes = memory_limit::of_input(TARGET.name, bytes.len());
        time_limit::enforce(|| memory_limit::enforce(limit_bytes, || (TARGET.read)(bytes)));
    }
);
