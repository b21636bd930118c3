//! Installs HBase, and runs it on Holdfast's HDFS and ZooKeeper while servers are killed.

use std::{error::Error, fs, path::Path, process::Command};

use super::several_protocols;
use crate::{java, target};

/// Runs HBase on the server `binary`. Without one, builds the server.
pub(super) fn run(root: &Path, binary: Option<&str>) -> Result<(), Box<dyn Error>> {
    let (home, sources) = (target(root).join("applications/hbase"), root.join("tests/applications/hbase"));
    let jars = java::jars(&home.join("jars"), &fs::read_to_string(sources.join("pom.xml"))?)?;
    several_protocols::run(root, binary, &home, &["hdfs", "zookeeper"], |folder| {
        let mut program = Command::new("java");
        program.args([
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
            "--add-opens=java.base/java.nio=ALL-UNNAMED",
        ]);
        program.arg("-cp").arg(jars.join("*")).arg(sources.join("Failures.java")).arg(folder);
        program
    })
}
