//! Installs the S3 servers to which the tests upload backups: moto into `target/moto`, and MinIO into `target/minio`.
//! MinIO is optional, like Java.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use crate::{python, run};

/// Package of conda-forge with the program `minio`.
const MINIO_PACKAGE: &str = "minio-server=2025.01.20.14.49.07";

/// Returns the Python interpreter that has moto. Installs moto if necessary.
///
/// Errors: what is missing on the machine.
pub(crate) fn moto(root: &Path) -> Result<PathBuf, String> {
    python::environment_with(root, "requirements/moto.txt", "moto")
}

/// Returns the program `minio`. Installs it with `micromamba`, unless it is installed already or on the `PATH`.
///
/// Errors: what is missing on the machine.
pub(crate) fn minio(root: &Path) -> Result<PathBuf, String> {
    let home = crate::target(root).join("minio");
    let program = home.join("bin/minio");
    if program.exists() {
        return Ok(program);
    }
    if run::can_run("minio", "--version").is_ok() {
        return Ok("minio".into());
    }
    install(&home, &[MINIO_PACKAGE]).map(|()| program)
}

/// Installs packages of conda-forge into the folder `home`.
///
/// Errors: what is missing on the machine.
pub(crate) fn install(home: &Path, packages: &[&str]) -> Result<(), String> {
    run::can_run("micromamba", "--version")
        .map_err(|_| format!("{packages:?} needs micromamba on the PATH"))?;
    eprintln!("xtask: installing {packages:?} into {}", home.display());
    let mut micromamba = Command::new("micromamba");
    micromamba.args(["create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]);
    micromamba.arg("--prefix").arg(home).args(packages);
    if run::succeeds(&mut micromamba) { Ok(()) } else { Err("micromamba could not fetch it".to_owned()) }
}
