//! Runs an application that uses several protocols, on one node, on three, and on six.

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::Command,
};

use super::LIMIT;
use crate::{
    cluster::{ClientProtocol, Cluster},
    run,
    test::programs,
};

/// The setting with which the index of objects splits while an application runs.
const SMALL_RANGES: &str = "objects.range_bytes=65536";

/// Runs the program that `program_in` returns for a new folder in `home`. Without a `binary`, builds the server.
///
/// Variables such as `HOLDFAST_HDFS` list the addresses of all nodes. The first node leads the Raft group of the files.
pub(super) fn run(
    root: &Path,
    binary: Option<&str>,
    home: &Path,
    listeners: &[&'static str],
    program_in: impl Fn(&Path) -> Command,
) -> Result<(), Box<dyn Error>> {
    let binary = binary.map_or_else(|| programs::build_release(root), |path| Ok(PathBuf::from(path)))?;
    for (nodes, settings) in [(1, &[][..]), (3, &[]), (6, &[SMALL_RANGES])] {
        let protocols =
            Vec::from_iter(listeners.iter().map(|name| ClientProtocol { name, port: 0, settings }));
        let folder = home.join(format!("nodes-{nodes}"));
        crate::empty_folder(&folder)?;
        let mut cluster = Cluster::start_with_protocols(&binary, &folder, &protocols, nodes)?;
        // The program kills this node itself, because the right moment would pass before `xtask` serves a request.
        cluster.put_leader_first("objects")?;
        let mut program = program_in(&folder);
        program.envs(cluster.variables_of_all_nodes());
        if !run::lines(&mut program, LIMIT, |line| println!("{line}")) {
            return Err(format!("the application fails; see {}", folder.display()).into());
        }
    }
    Ok(())
}
