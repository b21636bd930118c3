//! Reads a process's CPU time, memory and threads from `/proc`, and sends signals to processes.

use std::{collections::BTreeMap, fs, process::Command};

use crate::BenchResult;

/// Clock ticks per second in `/proc`. The value is the same in every Linux ABI (`USER_HZ`).
const TICKS_PER_SECOND: u64 = 100;

/// Processor time, in microseconds. The kernel reports this time in steps of 10 ms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cpu {
    /// Time in user mode.
    pub user_us: u64,
    /// Time in the kernel. Over loopback, this includes part of the other side's network processing.
    pub system_us: u64,
}

impl Cpu {
    /// Returns user and kernel time together.
    pub fn total_us(self) -> u64 {
        self.user_us + self.system_us
    }

    /// Adds the processor time of another process.
    pub fn and(self, other: Cpu) -> Cpu {
        Cpu { user_us: self.user_us + other.user_us, system_us: self.system_us + other.system_us }
    }

    /// Returns the processor time used since `before`.
    pub fn since(self, before: Cpu) -> Cpu {
        Cpu { user_us: self.user_us - before.user_us, system_us: self.system_us - before.system_us }
    }
}

/// Returns the processor time that all threads of process `pid` have used, including threads that have ended.
pub fn cpu(pid: u32) -> BenchResult<Cpu> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    parse_cpu(&stat).ok_or_else(|| format!("/proc/{pid}/stat has an unexpected format").into())
}

/// Works like [`cpu`], and adds the time of the running and the ended children. PostgreSQL has one for each session.
pub fn cpu_with_children(pid: u32) -> BenchResult<Cpu> {
    let ended = parse_times(&fs::read_to_string(format!("/proc/{pid}/stat"))?, 2).unwrap_or_default();
    // A child may end after it was listed.
    let running = children(pid).into_iter().filter_map(|child| cpu(child).ok());
    Ok(running.fold(cpu(pid)?.and(ended), Cpu::and))
}

/// Returns the processes that the first thread of `pid` has started.
pub fn children(pid: u32) -> Vec<u32> {
    let list = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
    list.split_ascii_whitespace().filter_map(|child| child.parse().ok()).collect()
}

/// Returns the processor time of the running threads of `pid` by thread name, in microseconds. Threads of a pool, whose
/// names differ only in a number at the end, are added up.
pub fn threads_us(pid: u32) -> BenchResult<BTreeMap<String, u64>> {
    let mut threads = BTreeMap::new();
    for task in fs::read_dir(format!("/proc/{pid}/task"))? {
        let folder = task?.path();
        // A thread may end after the folder was listed.
        let Ok(stat) = fs::read_to_string(folder.join("stat")) else { continue };
        if let (Some(name), Some(cpu)) = (parse_name(&stat), parse_cpu(&stat)) {
            *threads.entry(name.to_owned()).or_default() += cpu.total_us();
        }
    }
    Ok(threads)
}

/// Returns the second field of a `stat` line, the thread name, without the thread's number in its pool.
fn parse_name(stat: &str) -> Option<&str> {
    let name = stat.get(stat.find('(')? + 1..stat.rfind(')')?)?;
    let pool = name.trim_end_matches(|c: char| c.is_ascii_digit() || "-#:/ ".contains(c));
    Some(if pool.is_empty() || name == "s3" { name } else { pool })
}

/// Parses fields 14 and 15 of a `stat` line. The second field, the name, may contain spaces and parentheses, so the
/// fields are counted from its last closing parenthesis.
fn parse_cpu(stat: &str) -> Option<Cpu> {
    parse_times(stat, 0)
}

/// Works like [`parse_cpu`], for the two fields that come `offset` fields later.
fn parse_times(stat: &str, offset: usize) -> Option<Cpu> {
    let after_name = &stat[stat.rfind(')')? + 1..];
    let mut fields = after_name.split_ascii_whitespace().skip(11 + offset);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    let tick_us = 1_000_000 / TICKS_PER_SECOND;
    Some(Cpu { user_us: user * tick_us, system_us: system * tick_us })
}

/// Returns the time of a JVM's compiler threads in a result of [`threads_us`].
pub(crate) fn compilers_us(threads_us: &BTreeMap<String, u64>) -> u64 {
    // The kernel truncates the names.
    ["C1 CompilerThre", "C2 CompilerThre"].iter().filter_map(|name| threads_us.get(*name)).sum()
}

/// Memory and number of threads of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// Current resident memory, in bytes (`VmRSS`).
    pub resident_bytes: u64,
    /// Peak resident memory, in bytes (`VmHWM`).
    pub peak_bytes: u64,
    pub threads: u64,
}

/// Returns memory and number of threads of process `pid`.
pub fn size(pid: u32) -> BenchResult<Size> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    parse_size(&status).ok_or_else(|| format!("/proc/{pid}/status has an unexpected format").into())
}

fn parse_size(status: &str) -> Option<Size> {
    let field = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_ascii_whitespace().next()?.parse::<u64>().ok()
    };
    Some(Size {
        resident_bytes: field("VmRSS:")? * 1024,
        peak_bytes: field("VmHWM:")? * 1024,
        threads: field("Threads:")?,
    })
}

/// Sends `signal` (`TERM`, `STOP`, `CONT`) to the process `pid`, not to its children.
pub fn signal(pid: u32, signal: &str) -> BenchResult<()> {
    let status = Command::new("kill").arg(format!("-{signal}")).arg(pid.to_string()).status()?;
    if status.success() { Ok(()) } else { Err(format!("kill -{signal} {pid} failed").into()) }
}

/// Returns the number of cores of this machine, even if this process is pinned to some of them.
pub fn cores() -> usize {
    let cpus = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    cpus.lines().filter(|line| line.starts_with("processor")).count().max(1)
}

/// Pins all threads of `pid` to `cores` (`1`, `0-3`), including the threads and processes that it starts later.
pub fn pin(pid: u32, cores: &str) -> BenchResult<()> {
    let output = Command::new("taskset").args(["-acp", cores, &pid.to_string()]).output()?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("taskset could not pin process {pid}: {}", String::from_utf8_lossy(&output.stderr)).into())
}

/// Runs a program, and returns all its output. Fails with that output unless the program succeeds.
pub(crate) fn output_of(command: &mut Command) -> BenchResult<String> {
    let name = command.get_program().display().to_string();
    let output = command.output().map_err(|error| format!("cannot run {name}: {error}"))?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(format!("{name} has failed: {text}").into()) }
}

/// Returns the first line that `program` prints to standard output, or to standard error if standard output is empty.
/// Returns an empty string if the program cannot be run.
pub fn first_line(program: &str, arguments: &[&str]) -> String {
    let Ok(output) = Command::new(program).args(arguments).output() else { return String::new() };
    let text = if output.stdout.is_empty() { output.stderr } else { output.stdout };
    String::from_utf8_lossy(&text).lines().next().unwrap_or_default().trim().to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_name_with_parentheses_does_not_shift_the_fields() {
        let stat = "7 (a ) b-12) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0 20 0 9 0 1";
        assert_eq!(parse_cpu(stat), Some(Cpu { user_us: 1_500_000, system_us: 500_000 }));
        assert_eq!(parse_name(stat), Some("a ) b"));
        assert_eq!(parse_name("7 (s3) S"), Some("s3"));
        assert_eq!(parse_cpu("7 (a) S 1"), None);
    }

    #[test]
    fn the_current_process_has_memory_threads_and_cpu_time() {
        let size = size(std::process::id()).unwrap();
        assert!(size.threads >= 1 && size.peak_bytes >= size.resident_bytes && size.resident_bytes > 100_000);
        cpu(std::process::id()).unwrap();
        assert!(!threads_us(std::process::id()).unwrap().is_empty());
    }
}
