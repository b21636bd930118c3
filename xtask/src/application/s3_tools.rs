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

/// Returns the program that sets buckets up with OpenTofu, Terraform's provider for AWS, and MinIO's client.
pub(super) fn administration(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let home = crate::target(root).join("s3-admin-programs");
    if !home.join("bin/tofu").exists() {
        s3::install(
            &home,
            &["opentofu=1.11.5", "terraform-provider-aws=6.46.0", "minio-client=2025.08.13.08.35.41"],
        )?;
    }
    let mut program = python::command(root, python::environment(root)?);
    program.arg(root.join(python::PROGRAMS).join("s3/administration.py")).arg(home).arg(folder);
    Ok(program)
}
