//! Downloads the Go clients of the tests into `target/go`, and compiles them. Go is optional, like Java.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use crate::run;

/// Returns the folder with the client libraries, which is a module cache of Go. Downloads them if necessary.
///
/// Errors: what is missing on the machine.
pub(crate) fn clients(root: &Path) -> Result<PathBuf, String> {
    run::can_run("go", "version")?;
    let modules = crate::target(root).join("go");
    let go = |args: &[&str]| {
        let mut go = Command::new("go");
        go.current_dir(root.join("tests/integration/go")).env("GOMODCACHE", &modules).env("CGO_ENABLED", "0");
        run::succeeds(go.args(args))
    };
    // Without the flag, the files would be read-only, and `cargo clean` could not delete them.
    if !go(&["mod", "download", "-modcacherw"]) {
        return Err("go could not fetch them".to_owned());
    }
    // The first build also compiles Go's standard library, which takes minutes beside other tests. It fills Go's cache,
    // so the tests only link. They also report a failure.
    go(&["build", "-trimpath", "-buildvcs=false", "./..."]);
    Ok(modules)
}
