//! Runs child processes with a time limit, and reads their output line by line.

use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
    sync::mpsc,
    time::{Duration, Instant},
};

/// Returns a command that runs cargo in the workspace. This is the same cargo that started this program.
pub(crate) fn cargo(root: &Path) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root);
    // Cargo describes the package `xtask` to this program. With these variables, it would compile the crate `ring` and
    // everything that uses it again, because the build script of `ring` depends on them.
    for (name, _) in std::env::vars_os() {
        let is_about_xtask =
            |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
        if name.to_str().is_some_and(is_about_xtask) {
            command.env_remove(name);
        }
    }
    command
}

/// Checks that a program is installed, by asking for its version.
///
/// Errors: the name of the missing program.
pub(crate) fn can_run(program: &str, version_flag: &str) -> Result<(), String> {
    let ran = Command::new(program).arg(version_flag).stdout(Stdio::null()).stderr(Stdio::null()).status();
    if ran.is_ok_and(|status| status.success()) { Ok(()) } else { Err(format!("no {program}")) }
}

/// Runs `command` to its end and returns whether it succeeded.
pub(crate) fn succeeds(command: &mut Command) -> bool {
    match command.status() {
        Ok(status) => status.success(),
        Err(error) => {
            eprintln!("xtask: {:?} does not start: {error}", command.get_program());
            false
        }
    }
}

/// Works like [`succeeds`], but returns a failure as an error.
pub(crate) fn require(command: &mut Command) -> Result<(), String> {
    if succeeds(command) { Ok(()) } else { Err(format!("{command:?} failed")) }
}

/// Runs `command` to its end and returns its standard output.
///
/// Errors: the command with its standard error, if it does not start or fails.
pub(crate) fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| format!("{:?}: {error}", command.get_program()))?;
    if !output.status.success() {
        return Err(format!(
            "{:?}: {}",
            command.get_program(),
            String::from_utf8_lossy(&output.stderr).trim()
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs `command`, passes every line of its standard output to `line`, and returns whether it succeeded within `limit`.
/// After that time, the process is killed.
pub(crate) fn lines(command: &mut Command, limit: Duration, mut line: impl FnMut(&str)) -> bool {
    let mut child = match command.stdout(Stdio::piped()).spawn() {
        Ok(child) => child,
        Err(error) => {
            eprintln!("xtask: {:?} does not start: {error}", command.get_program());
            return false;
        }
    };
    let Some(stdout) = child.stdout.take() else { return false };
    let (sender, receiver) = mpsc::channel();
    // The reading thread ends when the pipe closes. The thread is not joined, because a grandchild that outlives a
    // killed child could keep the pipe open.
    std::thread::spawn(move || {
        for text in BufReader::new(stdout).split(b'\n') {
            let Ok(text) = text else { return };
            if sender.send(String::from_utf8_lossy(&text).into_owned()).is_err() {
                return;
            }
        }
    });
    let deadline = Instant::now() + limit;
    loop {
        match receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(text) => line(&text),
            Err(mpsc::RecvTimeoutError::Disconnected) => break,
            Err(mpsc::RecvTimeoutError::Timeout) => {
                eprintln!("xtask: {:?} took longer than {limit:?} and is killed", command.get_program());
                let _ = child.kill();
                let _ = child.wait();
                return false;
            }
        }
    }
    child.wait().is_ok_and(|status| status.success())
}
