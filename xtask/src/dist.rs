//! `cargo xtask dist`: builds a static server and its packages, and checks them. See `deploy/README.md`.

use std::{error::Error, fs, path::Path, process::Command};

use crate::{python, run, target};

/// Builds the packages into `target/dist`.
pub(crate) fn build(root: &Path) -> Result<(), Box<dyn Error>> {
    // These flags reach only the last step, so the build shares all libraries with `cargo build --release`.
    let mut cargo = run::cargo(root);
    cargo.args(["rustc", "--release", "--locked", "--package", "server", "--bin", "holdfast"]);
    run::require(cargo.args(["--", "-Ctarget-feature=+crt-static", "-Cstrip=symbols"]))?;
    let folder = target(root).join("dist");
    crate::empty_folder(&folder)?;
    fs::copy(target(root).join("release/holdfast"), folder.join("holdfast"))?;
    let mut package = Command::new(python::interpreter()?.0);
    Ok(run::require(package.current_dir(root).arg("deploy/package.py").arg(folder))?)
}

/// Installs and starts the packages with these names, or all of them.
pub(crate) fn check(root: &Path, names: &[&str]) -> Result<(), Box<dyn Error>> {
    // The kernel ends all processes and mounts of these namespaces together with the program.
    let mut program = Command::new("unshare");
    program
        .args(["--mount", "--pid", "--fork", "--kill-child", "--mount-proc"])
        .arg(python::environment(root)?);
    program.args(["-B", "-Wignore", "-m", "packages"]).arg(target(root).join("dist")).args(names);
    Ok(run::require(program.current_dir(root.join(python::PROGRAMS)))?)
}
