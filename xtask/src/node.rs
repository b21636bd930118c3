//! Downloads the Node.js clients of the tests into `target/node`, with npm. Node.js is optional, like Java.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::run;

/// Returns the folder with the client libraries. Downloads them if necessary.
///
/// Errors: what is missing on the machine.
pub(crate) fn clients(root: &Path) -> Result<PathBuf, String> {
    modules(&root.join("tests/integration/node"), &crate::target(root).join("node"))
}

/// Returns a folder in `home` with the dependencies of the package in `source`. Downloads them if necessary.
pub(crate) fn modules(source: &Path, home: &Path) -> Result<PathBuf, String> {
    run::can_run("node", "--version")?;
    let (modules, stamp) = (home.join("node_modules"), home.join("stamp"));
    let lock = fs::read_to_string(source.join("package-lock.json")).map_err(|error| error.to_string())?;
    if fs::read_to_string(&stamp).is_ok_and(|was| was == lock) {
        return Ok(modules);
    }
    run::can_run("npm", "--version")?;
    eprintln!("xtask: fetching the Node.js clients into {}", home.display());
    fs::create_dir_all(home).map_err(|error| error.to_string())?;
    for file in ["package.json", "package-lock.json"] {
        fs::copy(source.join(file), home.join(file)).map_err(|error| error.to_string())?;
    }
    let mut npm = Command::new("npm");
    npm.current_dir(home).args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
    if !run::succeeds(&mut npm) {
        return Err("npm could not fetch them".to_owned());
    }
    fs::write(&stamp, lock).map_err(|error| error.to_string())?;
    Ok(modules)
}
