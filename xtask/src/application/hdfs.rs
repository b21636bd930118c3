//! Installs a real HDFS, and compares its answers or its speed with those of Holdfast.

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{java, python};

/// Returns the program that runs random operations on both servers.
pub(super) fn differential(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    prepare(root, folder, "differential", &python::environment(root)?)
}

/// Returns the program that measures the same workloads on both servers.
pub(super) fn speed(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    prepare(root, folder, "speed", &python::environment(root)?)
}

/// Returns the program that measures the same job of Spark on both servers.
pub(super) fn spark(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    prepare(root, folder, "spark", &super::spark::interpreter(root)?)
}

/// Returns the folder with the jars of a NameNode and its DataNodes.
pub(crate) fn server_jars(root: &Path) -> Result<PathBuf, String> {
    java::jars(&crate::target(root).join("hdfs"), &java::hadoop_pom(&["api", "runtime", "minicluster"]))
}

fn prepare(root: &Path, folder: &Path, name: &str, interpreter: &Path) -> Result<Command, Box<dyn Error>> {
    let jars = server_jars(root)?;
    let mut program = python::command(root, interpreter);
    program.arg(root.join(python::PROGRAMS).join("hdfs/beside.py")).arg(name).arg(jars).arg(folder);
    Ok(program)
}
