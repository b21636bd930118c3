//! Installs the client libraries and the S3 servers for the integration tests.

use std::path::{Path, PathBuf};

use crate::{go, in_ci, java, node, python, run, s3};

/// The tools that a command installs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tools {
    None,
    /// The Python clients of all protocols.
    Python,
    All,
}

/// Finds or installs a tool. Returns its path, or what is missing on the machine.
type Install = fn(&Path) -> Result<PathBuf, String>;

/// Each tool beyond the Python clients: its name, the variable that gives its path to the tests, its installation, and whether CI requires it.
const TOOLS: [(&str, &str, Install, bool); 10] = [
    ("spanner", "HOLDFAST_SPANNER_PYTHON", python::spanner_environment, true),
    ("procrastinate", "HOLDFAST_PROCRASTINATE", python::procrastinate_environment, true),
    ("moto", "HOLDFAST_MOTO", s3::moto, true),
    ("minio", "HOLDFAST_MINIO", s3::minio, false),
    ("promtool", "HOLDFAST_PROMTOOL", promtool, false),
    ("java", "HOLDFAST_JAVA", java::clients, false),
    ("hadoop", "HOLDFAST_HADOOP", java::hadoop_client, false),
    ("hibernate", "HOLDFAST_HIBERNATE", java::hibernate, false),
    ("node", "HOLDFAST_NODE", node::clients, false),
    ("go", "HOLDFAST_GO", go::clients, false),
];

/// Installs the Python clients or one of [`TOOLS`], and returns its path.
pub(crate) fn install(root: &Path, name: &str) -> Result<PathBuf, String> {
    match TOOLS.into_iter().find(|(known, ..)| *known == name) {
        Some((_, _, install, _)) => install(root),
        None if name == "python" => python::environment(root),
        None => Err(format!("the tools are python, {}", TOOLS.map(|(name, ..)| name).join(", "))),
    }
}

/// Finds `promtool` on the `PATH`. The package `prometheus` of Debian has it, but not that of conda-forge.
fn promtool(_: &Path) -> Result<PathBuf, String> {
    run::can_run("promtool", "--version")
        .map(|()| "promtool".into())
        .map_err(|_| "it is not on the PATH".to_owned())
}

/// The paths of the installed tools. A test whose tool is missing reports that it is skipped.
pub(crate) struct Clients(Vec<(&'static str, PathBuf)>);

impl Clients {
    /// Installs those of `tools` that this machine can have.
    ///
    /// Errors: why the Python clients are missing, or in CI another required tool.
    pub(crate) fn install(root: &Path, tools: Tools) -> Result<Clients, String> {
        let mut paths = Vec::new();
        if tools != Tools::None {
            paths.push(("HOLDFAST_PYTHON", python::environment(root)?));
        }
        for (name, variable, install, is_required) in TOOLS.into_iter().filter(|_| tools == Tools::All) {
            match install(root) {
                Ok(path) => paths.push((variable, path)),
                Err(why) if is_required && in_ci() => return Err(format!("cannot install {name}: {why}")),
                Err(why) => eprintln!("xtask: cannot install {name}: {why}"),
            }
        }
        Ok(Clients(paths))
    }

    pub(crate) fn variables(&self) -> impl Iterator<Item = (&str, &PathBuf)> {
        self.0.iter().map(|(variable, path)| (*variable, path))
    }
}
