//! Finds the programs of the workspace that tests start.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    sync::Once,
};

use super::root;

/// Returns the path of a binary that has the same build profile as this test program.
pub(super) fn built_with_tests(name: &str) -> PathBuf {
    static BUILD: Once = Once::new();
    let test_program = env::current_exe().unwrap();
    let folder = test_program.ancestors().nth(2).unwrap();
    // Unlike `cargo xtask test`, plain `cargo test` leaves the binaries of other packages missing or outdated.
    if env::var_os("HOLDFAST_BIN").is_none() {
        BUILD.call_once(|| build_into(folder));
    }
    folder.join(name)
}

fn build_into(folder: &Path) {
    let profile = folder.file_name().filter(|name| *name != "debug").unwrap_or("dev".as_ref());
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .current_dir(root())
        .args(["build", "--package=server", "--package=example-protocol", "--profile"])
        .arg(profile);
    cargo.arg("--target-dir").arg(folder.parent().unwrap());
    // These variables describe the package of this test. The build script of `ring` would run again because of them.
    for (name, _) in
        env::vars().filter(|(name, _)| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_"))
    {
        cargo.env_remove(name);
    }
    assert!(cargo.status().is_ok_and(|status| status.success()), "the server does not compile");
}
