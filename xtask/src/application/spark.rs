//! Installs PySpark with its connectors, and runs jobs that use seven protocols, on one node and then on three.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::LIMIT;
use crate::{
    cluster::{ClientProtocol, Cluster},
    java, python, run, target,
    test::programs,
};

const LISTENERS: [&str; 7] = ["hdfs", "webhdfs", "s3", "gcs", "kafka", "postgresql", "cql"];

/// The folder in Cargo's target folder with the downloads, which stay, and with the files of the last run.
const HOME: &str = "applications/spark";

/// Runs the jobs on the server `binary`. Without one, builds the server.
pub(super) fn run(root: &Path, binary: Option<&str>) -> Result<(), Box<dyn Error>> {
    let home = target(root).join(HOME);
    let pom = fs::read_to_string(root.join("tests/applications/spark/pom.xml"))?;
    let jars = java::jars(&home.join("jars"), &pom)?;
    let interpreter = python::environment_with(root, "spark_requirements.txt", &format!("{HOME}/python"))?;
    let binary = binary.map_or_else(|| programs::build_release(root), |path| Ok(PathBuf::from(path)))?;
    let protocols = LISTENERS.map(|name| ClientProtocol { name, port: 0, settings: &[] });
    for nodes in [1, 3] {
        let folder = home.join(format!("nodes-{nodes}"));
        crate::empty_folder(&folder)?;
        let mut cluster = Cluster::start_with_protocols(&binary, &folder, &protocols, nodes)?;
        // The program kills this node itself, because a commit would end before a request to `xtask` is served.
        cluster.put_leader_first("objects")?;
        let mut program = Command::new(&interpreter);
        program.arg(root.join(python::PROGRAMS).join("spark_jobs.py"));
        program.arg(root.join("examples/spark.py")).arg(&jars).arg(&folder);
        program.envs(cluster.variables_of_all_nodes()).env("PYTHONDONTWRITEBYTECODE", "1");
        if !run::lines(&mut program, LIMIT, |line| println!("{line}")) {
            return Err(format!("spark fails; see {}", folder.display()).into());
        }
    }
    Ok(())
}
