//! Downloads Apache Kafka with MirrorMaker 2 and its tools, and Flink with its connector for Kafka.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{java, python, target};

const FOLDER: &str = "tests/applications/kafka";

fn jars(root: &Path, project: &str, home: &str) -> Result<PathBuf, Box<dyn Error>> {
    let pom = fs::read_to_string(root.join(FOLDER).join(project))?;
    Ok(java::jars(&target(root).join(home), &pom)?)
}

/// Returns the folder with the jars of Kafka's broker and tools.
pub(crate) fn broker_jars(root: &Path) -> Result<PathBuf, Box<dyn Error>> {
    jars(root, "pom.xml", "peers/kafka-applications")
}

fn beside_kafka(name: &str, root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let jars = broker_jars(root)?;
    let mut program = python::command(root, python::environment(root)?);
    program.arg(root.join(python::PROGRAMS).join(name)).arg(jars).arg(folder);
    Ok(program)
}

/// Returns the program that fills a Kafka, runs MirrorMaker, and compares both clusters.
pub(super) fn mirror_maker(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    beside_kafka("kafka/mirror_maker.py", root, folder)
}

/// Returns the program that runs Kafka's tools against a real Kafka and against Holdfast.
pub(super) fn tools(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    beside_kafka("kafka/tools.py", root, folder)
}

/// Returns the job of Flink that writes each record once, although it fails in between.
pub(super) fn flink(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let classes = format!("{}/*:{}", jars(root, "flink/pom.xml", "peers/flink")?.display(), folder.display());
    // Flink does not find the classes of a program that runs from its source.
    let mut compiler = Command::new("javac");
    compiler.args(["-cp", &classes, "-d"]).arg(folder).arg(root.join(FOLDER).join("flink/ExactlyOnce.java"));
    if !compiler.status()?.success() {
        return Err("cannot compile the job".into());
    }
    let mut program = Command::new("java");
    program.args(["-cp", &classes, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "ExactlyOnce"]);
    Ok(program)
}
