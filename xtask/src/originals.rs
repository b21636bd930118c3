//! `cargo xtask diff kafka|hdfs|spanner`: sends the golden transcripts of a protocol to its original too.

use std::{env, error::Error, path::Path};

use crate::{
    application::{hdfs, kafka},
    python, run, target,
};

/// Checks the recorded answers of the original, or replaces them if `is_recording` is true.
pub(crate) fn compare(root: &Path, protocol: &str, is_recording: bool) -> Result<(), Box<dyn Error>> {
    let installed = match protocol {
        "kafka" => kafka::broker_jars(root)?,
        "hdfs" => hdfs::server_jars(root)?,
        _ => env::var_os("SPANNER_GATEWAY")
            .ok_or("SPANNER_GATEWAY must name `gateway_main` of Spanner's emulator")?
            .into(),
    };
    let folder = target(root).join("originals").join(protocol);
    crate::empty_folder(&folder)?;
    let mut program = python::command(root, python::environment(root)?);
    program.arg(root.join(python::PROGRAMS).join("several_protocols/with_original.py"));
    program.arg(protocol).arg(installed).arg(folder);
    program.arg(env::current_exe()?).args(["test", "unit", &format!("{protocol}::tests::")]);
    Ok(run::require(program.envs(is_recording.then_some(("GOLDEN", "write"))))?)
}
