//! Runs Google's Go client of Cloud Storage. Its first build takes two minutes, so the test command leaves it out.

use std::{error::Error, path::Path, process::Command};

use crate::run;

pub(super) fn prepare(root: &Path, _folder: &Path) -> Result<Command, Box<dyn Error>> {
    run::can_run("go", "version")?;
    let mut program = Command::new("go");
    program
        .current_dir(root.join("tests/integration/go-gcs"))
        .env("GOMODCACHE", crate::target(root).join("go"));
    program.env("CGO_ENABLED", "0").args(["run", "-modcacherw", "-trimpath", "-buildvcs=false", "."]);
    Ok(program)
}
