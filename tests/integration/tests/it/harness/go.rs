//! Compiles client programs that are written in Go.

use std::{process::Command, time::Duration};

use super::{Program, TestDir, optional_clients, root};

/// Time limit for the Go compiler. `cargo xtask test` has compiled the libraries before.
const COMPILER_LIMIT: Duration = Duration::from_secs(300);

/// Compiles the package in the repository's folder `source` into `folder`, and returns the command that runs it. If Go
/// or the client libraries are missing, marks the test as skipped and returns `None`.
pub(crate) fn compile(source: &str, folder: &TestDir) -> Option<Command> {
    let modules = optional_clients("go", "version", "HOLDFAST_GO", "target/go")?;
    let program = folder.path().join("program");
    let mut compiler = Command::new("go");
    compiler.args(["build", "-C"]).arg(root().join(source));
    compiler.args(["-trimpath", "-buildvcs=false", "-o"]).arg(&program);
    compiler.env("GOMODCACHE", modules).env("CGO_ENABLED", "0");
    Program::start_command("go-build", compiler).finish_within(COMPILER_LIMIT);
    Some(Command::new(program))
}
