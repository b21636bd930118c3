//! Runs client programs, most of them in Python. A program reports its progress in lines on standard output. It can
//! also wait for a line on standard input, and it reports a failure by its exit code.

use std::{
    fs::File,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{ChildStdin, Command, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    time::{Duration, Instant},
};

use super::{Process, Server, TestDir, root, skip_outside_ci, time_limit};

/// Default time limit for a program. It only ends a hang: beside other tests, a program can take ten times its own time.
const LIMIT: Duration = Duration::from_secs(400);

/// Returns the Python interpreter that has the client libraries. If there is no such interpreter, marks the test as
/// skipped and returns `None`, or panics in CI.
pub(crate) fn interpreter() -> Option<PathBuf> {
    interpreter_of("HOLDFAST_PYTHON", "python")
}

/// Works like [`interpreter`], for the environment that `variable` names, or else the one in this folder of `target`.
pub(crate) fn interpreter_of(variable: &str, folder: &str) -> Option<PathBuf> {
    let named = std::env::var_os(variable).map(PathBuf::from);
    let python = named.unwrap_or_else(|| root().join("target").join(folder).join("bin/python"));
    if python.exists() {
        return Some(python);
    }
    skip_outside_ci("no Python environment; `cargo xtask test` installs it, or `--more` for its tests");
    None
}

/// Skips the running test if there is no Python interpreter for the client programs.
#[macro_export]
macro_rules! need_python {
    () => {
        if $crate::harness::program::interpreter().is_none() {
            return;
        }
    };
}

/// A running program, killed when dropped.
pub(crate) struct Program {
    name: String,
    process: Process,
    input: Option<ChildStdin>,
    lines: Receiver<String>,
    seen: Vec<String>,
    errors: PathBuf,
    started: Instant,
    _scratch: TestDir,
}

impl Program {
    /// Starts `name`, a file in `tests/integration/python` or `examples`, against `server`.
    pub(crate) fn start(server: &Server, name: &str, args: &[&str]) -> Program {
        Program::start_with(server, name, args, &[])
    }

    /// Starts a program as [`Program::start`] does, with additional environment variables.
    pub(crate) fn start_with(server: &Server, name: &str, args: &[&str], env: &[(&str, &str)]) -> Program {
        let python = interpreter().expect("the test calls `need_python!` first");
        Program::start_in(&python, server, name, args, env)
    }

    /// Starts a program as [`Program::start_with`] does, with another interpreter.
    pub(crate) fn start_in(
        python: &Path,
        server: &Server,
        name: &str,
        args: &[&str],
        env: &[(&str, &str)],
    ) -> Program {
        let path = [root().join("tests/integration/python").join(name), root().join("examples").join(name)];
        let path = path.iter().find(|path| path.exists()).unwrap_or_else(|| panic!("no program {name}"));
        let mut command = Command::new(python);
        command.arg("-u").arg(path).args(args);
        // Keeps compiled byte code out of the source tree.
        command.env("PYTHONDONTWRITEBYTECODE", "1");
        command.env("PYTHONPATH", root().join("tests/integration/python"));
        for (listener, address) in server.listeners() {
            command.env(format!("HOLDFAST_{}", listener.to_uppercase()), address.to_string());
        }
        command.envs(env.iter().copied());
        Program::start_command(name, command)
    }

    /// Starts a client program in any language. `name` appears in the text of a failure.
    pub(crate) fn start_command(name: &str, mut command: Command) -> Program {
        let test_dir = TestDir::new(&name.replace('/', "-"));
        let errors = test_dir.path().join("stderr");
        command.current_dir(test_dir.path());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(&errors).unwrap());
        let mut process = Process::start(command);
        let input = process.child().stdin.take();
        let lines = lines_of(process.child().stdout.take().unwrap());
        let (name, started) = (name.to_owned(), Instant::now());
        Program { name, process, input, lines, seen: Vec::new(), errors, started, _scratch: test_dir }
    }

    /// Runs a program to its end and returns the lines that it printed. The program must succeed.
    pub(crate) fn run(server: &Server, name: &str, args: &[&str]) -> Vec<String> {
        Program::start(server, name, args).finish()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.pid()
    }

    pub(crate) fn signal(&self, signal: &str) {
        self.process.signal(signal);
    }

    /// Sends a line to the program's standard input.
    pub(crate) fn tell(&mut self, line: &str) {
        let input = self.input.as_mut().expect("open until `close_input`");
        writeln!(input, "{line}")
            .unwrap_or_else(|error| self.fail(&format!("does not read its input: {error}")));
    }

    /// Closes the program's standard input, then waits as [`Program::finish`] does.
    pub(crate) fn close_input(mut self) -> Vec<String> {
        self.input = None;
        self.finish()
    }

    /// Returns whether the program prints nothing for `time`.
    pub(crate) fn is_silent_for(&mut self, time: Duration) -> bool {
        matches!(self.lines.recv_timeout(time), Err(RecvTimeoutError::Timeout))
    }

    /// Returns the next line that the program prints.
    pub(crate) fn line(&mut self, within: Duration) -> String {
        let within = time_limit(within);
        match self.lines.recv_timeout(within) {
            Ok(line) => {
                self.seen.push(line.clone());
                line
            }
            Err(RecvTimeoutError::Timeout) => self.fail(&format!("printed nothing for {within:?}")),
            Err(RecvTimeoutError::Disconnected) => self.fail("ended too early"),
        }
    }

    /// Checks that the next line begins with `start`, and returns the rest of the line.
    pub(crate) fn expect(&mut self, start: &str, within: Duration) -> String {
        let line = self.line(within);
        match line.strip_prefix(start) {
            Some(rest) => rest.trim().to_owned(),
            None => self.fail(&format!("did not print `{start}`")),
        }
    }

    /// Waits until the program has ended, and returns all lines that it printed. The program must succeed.
    pub(crate) fn finish(self) -> Vec<String> {
        self.finish_within(LIMIT)
    }

    /// Waits as [`Program::finish`] does, but at most for `limit`.
    pub(crate) fn finish_within(mut self, limit: Duration) -> Vec<String> {
        let limit = time_limit(limit);
        let deadline = Instant::now() + limit;
        loop {
            match self.lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(line) => self.seen.push(line),
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => self.fail(&format!("did not end within {limit:?}")),
            }
        }
        let status = self.process.child().wait().unwrap();
        if !status.success() {
            self.fail(&format!("ended with {status} after {:.0?}", self.started.elapsed()));
        }
        std::mem::take(&mut self.seen)
    }

    /// Kills the program with SIGKILL and waits for its end.
    pub(crate) fn kill(&mut self) {
        let _ = self.process.child().kill();
        self.process.child().wait().unwrap();
    }

    fn fail(&self, what: &str) -> ! {
        let errors = std::fs::read_to_string(&self.errors).unwrap_or_default();
        panic!("{} {what}\nstandard output:\n{}\nstandard error:\n{errors}", self.name, self.seen.join("\n"))
    }
}

fn lines_of(output: impl std::io::Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        for line in BufReader::new(output).lines() {
            let Ok(line) = line else { return };
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    receiver
}
