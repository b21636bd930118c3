//! Downloads Apache Kafka with MirrorMaker 2, which copies topics and the offsets of groups to another cluster.

use std::{error::Error, fs, path::Path, process::Command};

use crate::{java, python, target};

/// Returns the program that fills a Kafka, runs MirrorMaker, and compares both clusters.
pub(super) fn prepare(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let pom = fs::read_to_string(root.join("tests/applications/kafka/pom.xml"))?;
    let jars = java::jars(&target(root).join("peers/kafka-applications"), &pom)?;
    let mut program = Command::new(python::environment(root)?);
    program.arg(root.join(python::PROGRAMS).join("kafka_mirror_maker.py")).arg(jars).arg(folder);
    Ok(program)
}
