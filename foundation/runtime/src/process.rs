//! Processes: signals, file descriptor limits and termination of the current process, and child processes.

use std::{
    ffi::OsStr,
    fs::OpenOptions,
    io::{self, IsTerminal},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

use crate::clock::read_clock;

/// Receives SIGINT and SIGTERM. Once this value exists, these signals no longer end the process.
pub struct StopSignals {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
}

impl StopSignals {
    /// Registers for the two signals. Must be called within an async runtime.
    pub fn watch() -> io::Result<StopSignals> {
        use tokio::signal::unix::{SignalKind, signal};
        let interrupt = signal(SignalKind::interrupt())?;
        Ok(StopSignals { interrupt, terminate: signal(SignalKind::terminate())? })
    }

    /// Waits for one of the signals and returns its name.
    pub async fn recv(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}

/// Receives SIGUSR1 and SIGUSR2. Once this value exists, these signals no longer end the process.
pub struct UserSignals {
    first: tokio::signal::unix::Signal,
    second: tokio::signal::unix::Signal,
}

impl UserSignals {
    /// Registers for the two signals. Must be called within an async runtime.
    pub fn watch() -> io::Result<UserSignals> {
        use tokio::signal::unix::{SignalKind, signal};
        let first = signal(SignalKind::user_defined1())?;
        Ok(UserSignals { first, second: signal(SignalKind::user_defined2())? })
    }

    /// Waits for one of the signals. Returns `true` for SIGUSR1 and `false` for SIGUSR2.
    pub async fn recv(&mut self) -> bool {
        tokio::select! {
            _ = self.first.recv() => true,
            _ = self.second.recv() => false,
        }
    }
}

/// A signal that can be sent to a child process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGTERM: asks the process to stop.
    Terminate,
    /// SIGSTOP: pauses the process.
    Pause,
    /// SIGCONT: resumes the process.
    Continue,
    /// SIGUSR1.
    User1,
    /// SIGUSR2.
    User2,
}

/// A child process. It is killed when this value is dropped.
#[derive(Debug)]
pub struct ChildProcess(Child);

impl ChildProcess {
    /// Starts this process's own executable with other arguments, and appends the output of the child to the file
    /// `log`. On Linux the child receives SIGTERM when the thread that started it ends, for whatever reason.
    ///
    /// # Errors
    /// If the system cannot open the file or start the process.
    pub fn start_self(arguments: &[impl AsRef<OsStr>], log: &Path) -> io::Result<ChildProcess> {
        let log = OpenOptions::new().create(true).append(true).open(log)?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(arguments).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        // The child gets its own process group, so that Ctrl-C reaches only the parent.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        #[cfg(target_os = "linux")]
        end_with_parent(&mut command);
        command.spawn().map(ChildProcess)
    }

    /// Sends a signal to the process. Does nothing if the process has ended.
    #[allow(unsafe_code, reason = "std only kills")]
    pub fn signal(&mut self, signal: Signal) {
        if self.exit_status().is_some() {
            return;
        }
        let number = match signal {
            Signal::Terminate => libc::SIGTERM,
            Signal::Pause => libc::SIGSTOP,
            Signal::Continue => libc::SIGCONT,
            Signal::User1 => libc::SIGUSR1,
            Signal::User2 => libc::SIGUSR2,
        };
        // SAFETY: no memory is passed. The process was still running at the check above, and only this object reaps the
        // process, so the process id cannot belong to another process.
        unsafe { libc::kill(self.0.id() as libc::pid_t, number) };
    }

    /// Kills the process and waits until it has ended.
    pub fn kill(&mut self) {
        // `kill` fails if the process has already ended; this error does not matter.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }

    /// Returns the exit status if the process has ended.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().ok().flatten()
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
    }
}

#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "std cannot set a parent death signal")]
fn end_with_parent(command: &mut Command) {
    // SAFETY: between fork and exec, the closure only makes a system call, which allocates no memory.
    unsafe {
        std::os::unix::process::CommandExt::pre_exec(command, || {
            match libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGTERM) {
                0 => Ok(()),
                _ => Err(io::Error::last_os_error()),
            }
        });
    }
}

/// Environment variable in which [`restart`] passes its note.
const RESTARTED: &str = "HOLDFAST_RESTARTED";

/// Runs this program again, with the same arguments and the same process id. Returns only if that fails.
///
/// The next run gets `secret` from [`restart_secret`]. It may have 4 KiB, and passes through a pipe that no other process has.
/// It gets `note` from [`restart_note`].
pub fn restart(secret: &str, note: &str) -> io::Error {
    use std::{io::Write, os::unix::process::CommandExt};
    let run = |program: &Path| -> io::Result<std::convert::Infallible> {
        let (reader, mut writer) = io::pipe()?;
        writer.write_all(secret.as_bytes())?;
        let mut arguments = std::env::args_os();
        let name = arguments.next().unwrap_or_default();
        Err(Command::new(program).arg0(name).args(arguments).env(RESTARTED, note).stdin(reader).exec())
    };
    // The path keeps the name of the process. But an upgrade may have removed the file.
    let _ = std::env::current_exe().and_then(|program| run(&program));
    let Err(error) = run(Path::new("/proc/self/exe"));
    error
}

/// Returns the note of the [`restart`] that has started this run of the program, or `None` for a first run.
pub fn restart_note() -> Option<String> {
    std::env::var(RESTARTED).ok()
}

/// Returns the secret of the [`restart`] that has started this run of the program, or `None` for a first run.
pub fn restart_secret() -> Option<&'static str> {
    static SECRET: std::sync::LazyLock<Option<String>> = std::sync::LazyLock::new(|| {
        std::env::var_os(RESTARTED).map(|_| io::read_to_string(io::stdin()).unwrap_or_default())
    });
    SECRET.as_deref()
}

/// Makes the process ignore SIGHUP, unless it logs to a terminal. In that case, the process ends with its terminal, as
/// other programs do.
///
/// Scripts send this signal to make a server read its settings or reopen its log. systemd counts an exit by SIGHUP as
/// clean, and so would not restart the service.
#[allow(unsafe_code, reason = "std has no signals")]
pub fn ignore_hangups() {
    if !io::stderr().is_terminal() {
        // SAFETY: No memory is passed.
        unsafe { libc::signal(libc::SIGHUP, libc::SIG_IGN) };
    }
}

/// Lets SIGINT and SIGTERM end the process again. No [`StopSignals`] works afterwards.
#[allow(unsafe_code, reason = "std has no signals")]
pub fn end_at_stop_signals() {
    for signal in [libc::SIGINT, libc::SIGTERM] {
        // SAFETY: No memory is passed.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
}

/// Returns the number of open file descriptors and the current limit; `None` if the system does not report them.
pub fn open_descriptors() -> Option<(u64, u64)> {
    let open = std::fs::read_dir("/proc/self/fd").ok()?.count() as u64;
    // One of the descriptors belongs to the directory that is being read.
    Some((open.saturating_sub(1), descriptor_limit().ok()?.rlim_cur))
}

/// Returns how many bytes of this process are in the machine's memory; `None` if the system does not report it.
pub fn resident_memory_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let size = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(size.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1024)
}

/// Returns a number that changes when this program's file is replaced; `None` if the system does not report the file.
pub fn build_id() -> Option<u64> {
    let file = std::fs::metadata(std::env::current_exe().ok()?).ok()?;
    let modified = file.modified().ok()?.duration_since(std::time::UNIX_EPOCH).ok()?;
    Some(file.len().rotate_left(32) ^ modified.as_secs())
}

/// Returns the processor time that all threads of this process together have used.
pub fn cpu_time() -> Duration {
    read_clock(libc::CLOCK_PROCESS_CPUTIME_ID)
}

#[allow(unsafe_code, reason = "std has no getrlimit")]
fn descriptor_limit() -> io::Result<libc::rlimit> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` is a valid `rlimit`, and is written to only during the call.
    if unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit) } == 0 {
        Ok(limit)
    } else {
        Err(io::Error::last_os_error())
    }
}

/// Raises the limit of open file descriptors to the maximum allowed, and returns the new limit. Shells set a limit of
/// 1,024 but allow hundreds of thousands, because programs that use `select` fail with larger numbers. Holdfast does
/// not use `select`, and needs one descriptor per client.
#[allow(unsafe_code, reason = "std has no setrlimit")]
pub fn raise_descriptor_limit() -> io::Result<u64> {
    let mut limit = descriptor_limit()?;
    limit.rlim_cur = limit.rlim_max;
    // SAFETY: `limit` is a valid `rlimit`, and is read only during the call.
    if unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &raw const limit) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(limit.rlim_cur)
}

/// Exit code of a node after its disk has failed: see [`abort`].
pub const EXIT_DISK_FAILED: i32 = 74;

/// Ends the process immediately, without completing open requests. After a failed fsync, the page cache no longer shows
/// what is on disk, so no write may be acknowledged any more (Rebello et al., "Can Applications Recover from fsync
/// Failures?", 2020).
pub fn abort(reason: &str) -> ! {
    tracing::error!("{reason}");
    eprintln!("holdfast: {reason}");
    std::process::exit(EXIT_DISK_FAILED)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn the_descriptor_limit_is_raised_to_the_maximum() {
        let limit = raise_descriptor_limit().unwrap();
        assert_eq!(raise_descriptor_limit().unwrap(), limit);
        let (open, max) = open_descriptors().unwrap();
        assert!(max == limit && (3..=limit).contains(&open), "{open} of {limit}");
    }

    #[test]
    fn a_process_needs_some_megabytes() {
        let bytes = resident_memory_bytes().unwrap();
        assert!((1 << 20..1 << 40).contains(&bytes), "{bytes}");
    }

    #[test]
    fn a_process_needs_processor_time() {
        let before = cpu_time();
        assert!(before > Duration::ZERO && cpu_time() >= before);
    }
}
