//! Installs PySpark with its connectors, and runs jobs that use seven protocols.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
};

use super::several_protocols;
use crate::{java, python, target};

const LISTENERS: [&str; 7] = ["hdfs", "webhdfs", "s3", "gcs", "kafka", "postgresql", "cql"];

/// The folder in Cargo's target folder with the downloads, which stay, and with the files of the last run.
const HOME: &str = "applications/spark";

/// Installs PySpark, and returns its Python.
pub(super) fn interpreter(root: &Path) -> Result<PathBuf, Box<dyn Error>> {
    Ok(python::environment_with(root, "requirements/spark.txt", &format!("{HOME}/python"))?)
}

/// Runs the jobs on the server `binary`. Without one, builds the server.
pub(super) fn run(root: &Path, binary: Option<&str>) -> Result<(), Box<dyn Error>> {
    let home = target(root).join(HOME);
    let pom = fs::read_to_string(root.join("tests/applications/spark/pom.xml"))?;
    let jars = java::jars(&home.join("jars"), &pom)?;
    let interpreter = interpreter(root)?;
    several_protocols::run(root, binary, &home, &LISTENERS, |folder| {
        let mut program = python::command(root, &interpreter);
        program.arg(root.join(python::PROGRAMS).join("applications/spark_jobs.py"));
        program.arg(root.join("examples/spark.py")).arg(&jars).arg(folder);
        program
    })
}
