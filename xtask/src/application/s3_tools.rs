//! Installs programs and libraries that keep their data in S3.

use std::{error::Error, path::Path, process::Command};

use crate::{python, s3};

/// Packages of conda-forge.
const PROGRAMS: [&str; 2] = ["rclone=1.73.3", "restic=0.18.1"];

/// Returns the program that uses them all.
pub(super) fn prepare(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let home = crate::target(root).join("s3-programs");
    if !home.join("bin/restic").exists() {
        s3::install(&home, &PROGRAMS)?;
    }
    let mut program =
        python::command(root, python::environment_with(root, "requirements/s3_tools.txt", "s3-tools")?);
    program.arg(root.join(python::PROGRAMS).join("s3/tools.py")).arg(home.join("bin")).arg(folder);
    Ok(program)
}
