//! Downloads the server of Zipkin, which stores and searches traces of requests, with Maven.

use std::{error::Error, path::Path, process::Command};

use crate::{python, run, target};

const VERSION: &str = "3.5.1";

/// Returns the program that uses Zipkin.
pub(super) fn prepare(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    run::can_run("java", "-version")?;
    let lib = target(root).join("peers").join(format!("zipkin-{VERSION}"));
    let jar = lib.join(format!("zipkin-server-{VERSION}-exec.jar"));
    if !jar.exists() {
        run::can_run("mvn", "-version")?;
        let mut maven = Command::new("mvn");
        // The folder of the tests contains no Maven project.
        maven.current_dir(folder).args(["-q", "-B", "-Dstyle.color=never", "dependency:copy"]);
        maven.arg(format!("-Dartifact=io.zipkin:zipkin-server:{VERSION}:jar:exec"));
        maven.arg(format!("-DoutputDirectory={}", lib.display()));
        if !run::succeeds(&mut maven) {
            return Err("mvn could not fetch Zipkin".into());
        }
    }
    let (interpreter, _) = python::interpreter()?;
    let mut program = python::command(root, interpreter);
    program.arg(root.join(python::PROGRAMS).join("applications/zipkin_search.py")).arg(jar).arg(folder);
    Ok(program)
}
