//! Runs one test as a process of its own, and measures it.

use std::{
    fs::{self, File},
    io,
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use super::{count::TestCount, size::Size};

/// A test that cannot run on this machine prints this text, and the reason, to standard output.
const SKIP_MARK: &str = "holdfast-test-skipped: ";

/// Unit of the processor times in `/proc`, which Linux fixes for all programs.
const TICK: Duration = Duration::from_millis(10);

/// The kind of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Unit,
    Integration,
    Simulation,
}

impl Kind {
    pub(crate) const ALL: [Kind; 3] = [Kind::Unit, Kind::Integration, Kind::Simulation];

    /// Returns the name of the kind on the command line.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::Unit => "unit",
            Kind::Integration => "it",
            Kind::Simulation => "sim",
        }
    }
}

/// A test, or a batch of seeds.
pub(crate) struct Job {
    /// `PROGRAM::PATH` for a test, and the command line for a batch of seeds.
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(crate) size: Size,
    pub(crate) command: Command,
}

/// The result of a [`Job`].
pub(crate) struct JobOutcome {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(crate) size: Size,
    pub(crate) count: TestCount,
    pub(crate) elapsed: Duration,
    /// Processor time of the test, and of the servers and clients for whose end it has waited.
    pub(crate) cpu: Duration,
    /// Standard output and standard error.
    pub(crate) output: String,
}

impl JobOutcome {
    /// Returns why the test was skipped, or how many seeds the batch has run.
    pub(crate) fn remark(&self) -> Option<&str> {
        self.output.lines().find_map(|line| {
            let reason = line.split_once(SKIP_MARK);
            let counts_seeds = line.split(' ').nth(1).is_some_and(|word| word.starts_with("seeds"));
            reason.map(|(_, reason)| reason).or(counts_seeds.then_some(line))
        })
    }
}

impl Job {
    /// Runs the job for at most `limit`. Its output passes through the file `log`, because a server that outlives its
    /// test would keep a pipe open.
    pub(crate) fn run(mut self, log: &Path, limit: Duration) -> JobOutcome {
        let started = Instant::now();
        let mut cpu = Duration::ZERO;
        let ended = run_to_end(&mut self.command, log, limit, &mut cpu);
        let mut output = String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned();
        let _ = fs::remove_file(log);
        let count = match ended {
            Ok(()) => count_success(&output),
            Err(error) => {
                output += &format!("\n{error}\n");
                TestCount::one(false)
            }
        };
        JobOutcome {
            name: self.name,
            kind: self.kind,
            size: self.size,
            count,
            elapsed: started.elapsed(),
            cpu,
            output,
        }
    }
}

/// Returns the jobs whose names contain one of `filters`. Without filters, returns all.
///
/// Errors: no job matches.
pub(crate) fn matching(jobs: impl IntoIterator<Item = Job>, filters: &[&str]) -> Result<Vec<Job>, String> {
    let is_named = |job: &Job| filters.is_empty() || filters.iter().any(|filter| job.name.contains(filter));
    let jobs: Vec<Job> = jobs.into_iter().filter(is_named).collect();
    if jobs.is_empty() { Err(format!("no test's name contains {filters:?}")) } else { Ok(jobs) }
}

/// Runs `command`, and sets `cpu` to its processor time.
///
/// Errors: the process does not start, fails, or exceeds `limit`.
fn run_to_end(command: &mut Command, log: &Path, limit: Duration, cpu: &mut Duration) -> io::Result<()> {
    let (started, file) = (Instant::now(), File::create(log)?);
    let mut child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
    // The times of a process that has ended stay in `/proc` until `wait` is called.
    while let Some((has_ended, used)) = process_state(child.id()) {
        *cpu = used;
        if has_ended {
            break;
        }
        if started.elapsed() > limit {
            kill_with_descendants(child.id())?;
            child.wait()?;
            return Err(io::Error::other(format!("killed after {limit:?}")));
        }
        thread::sleep((started.elapsed() / 10).clamp(Duration::from_millis(1), Duration::from_millis(100)));
    }
    let status = child.wait()?;
    if status.success() { Ok(()) } else { Err(io::Error::other(status.to_string())) }
}

/// Kills a test with its servers and clients. They have no process group of their own, so that Ctrl-C reaches them.
fn kill_with_descendants(pid: u32) -> io::Result<()> {
    let processes =
        fs::read_dir("/proc")?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let parents: Vec<(u32, String)> =
        processes.filter_map(|pid| Some((pid, stat_fields(pid)?.into_iter().nth(1)?))).collect();
    let (mut family, mut next) = (vec![pid.to_string()], 0);
    while let Some(member) = family.get(next).cloned() {
        family.extend(parents.iter().filter(|(_, parent)| *parent == member).map(|(pid, _)| pid.to_string()));
        next += 1;
    }
    Command::new("sh").args(["-c", r#"kill -KILL "$@""#, "sh"]).args(family).status().map(drop)
}

/// Returns the fields of proc_pid_stat(5) that follow the name: the state, the parent, and so on.
fn stat_fields(pid: u32) -> Option<Vec<String>> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(stat.rsplit_once(") ")?.1.split(' ').map(str::to_owned).collect())
}

/// Returns whether a process has ended, and its processor time with that of its ended children.
fn process_state(pid: u32) -> Option<(bool, Duration)> {
    let fields = stat_fields(pid)?;
    let ticks: Option<u32> = fields.get(11..15)?.iter().map(|field| field.parse::<u32>().ok()).sum();
    Some((fields[0] == "Z", TICK * ticks?))
}

/// Counts a process that has exited with code 0.
fn count_success(output: &str) -> TestCount {
    if output.contains(SKIP_MARK) {
        return TestCount::SKIPPED;
    }
    // libtest also succeeds if it finds no test, or if a test ends the process.
    let is_libtest = output.trim_start().starts_with("running ");
    TestCount::one(!is_libtest || output.contains("test result: ok. 1 passed"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(name: &str, script: &str, limit: Duration) -> JobOutcome {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        let log = std::env::temp_dir().join(format!("holdfast-job-{}-{name}", std::process::id()));
        Job { name: name.to_owned(), kind: Kind::Unit, size: Size::Quick, command }.run(&log, limit)
    }

    #[test]
    fn result_lines_and_skips_are_counted() {
        let passed = "\nrunning 1 test\ntest a ... ok\ntest result: ok. 1 passed; 0 failed; 0 ignored";
        assert_eq!(count_success(passed), TestCount::one(true));
        assert_eq!(count_success("40 seeds of whole servers"), TestCount::one(true));
        assert_eq!(count_success(&format!("{passed}\n{SKIP_MARK}no Python")), TestCount::SKIPPED);
        let none = "\nrunning 1 test\ntest result: ok. 0 passed; 0 failed;";
        assert_eq!(count_success(&format!("{none} 1 ignored")), TestCount::one(false));
        assert_eq!(count_success(&format!("{none} 0 ignored")), TestCount::one(false));
        assert_eq!(count_success("\nrunning 1 test\n"), TestCount::one(false));
    }

    #[test]
    fn a_job_fails_by_its_exit_code_by_a_signal_or_by_its_time_limit() {
        for (script, limit, reason) in [
            ("echo why >&2; exit 3", Duration::MAX, "why\n\nexit status: 3"),
            ("kill -9 $$", Duration::MAX, "SIGKILL"),
            ("exec sleep 600", Duration::from_millis(50), "killed after 50ms"),
        ] {
            let outcome = run("fails", script, limit);
            assert!(outcome.count.failed == 1 && outcome.output.contains(reason), "{}", outcome.output);
        }
    }

    #[test]
    fn the_children_of_a_test_are_killed_with_it() -> io::Result<()> {
        let script = "(sleep 600 & echo; wait; echo survived); true";
        let mut test = Command::new("sh").args(["-c", script]).stdout(Stdio::piped()).spawn()?;
        io::Read::read_exact(test.stdout.as_mut().expect("a pipe"), &mut [0])?;
        kill_with_descendants(test.id())?;
        // The pipe stays open while any of the three processes runs.
        assert_eq!(test.wait_with_output()?.stdout, b"");
        Ok(())
    }

    #[test]
    fn the_processor_time_includes_that_of_children() {
        let outcome = run("cpu", "(ulimit -t 1; while :; do :; done); true", Duration::MAX);
        assert_eq!(outcome.count, TestCount::one(true));
        assert!(outcome.cpu > Duration::from_millis(500), "{:?}", outcome.cpu);
    }
}
