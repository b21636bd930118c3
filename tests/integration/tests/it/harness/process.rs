//! Child processes that end with their test. A process is killed when its owner is dropped, so a test that fails or
//! times out leaves no process behind.

use std::{
    process::{Child, Command, ExitStatus},
    time::{Duration, Instant},
};

/// Interval between two checks whether a process has ended.
const PAUSE: Duration = Duration::from_millis(10);

/// A child process, killed when dropped.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
}

impl Process {
    /// Starts `command`.
    ///
    /// # Panics
    /// Panics if the program cannot be started.
    pub(crate) fn start(mut command: Command) -> Process {
        let child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        Process { child }
    }

    /// Returns the child process, with its piped standard input and output.
    pub(crate) fn child(&mut self) -> &mut Child {
        &mut self.child
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, signal: &str) {
        super::signal(self.pid(), signal);
    }

    /// Returns the exit status, or `None` if the process still runs.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Waits for the process to end, and returns its exit status. Returns `None` if the process still runs after
    /// `limit`.
    pub(crate) fn ends_within(&mut self, limit: Duration) -> Option<ExitStatus> {
        let deadline = Instant::now() + limit;
        loop {
            let ended = self.ended();
            if ended.is_some() || Instant::now() >= deadline {
                return ended;
            }
            std::thread::sleep(PAUSE);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Killing fails if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_process_is_killed_when_its_owner_is_dropped_or_panics() {
    let sleep = || {
        let mut command = Command::new("sleep");
        command.arg("600");
        Process::start(command)
    };
    let runs = |pid: u32| std::path::Path::new(&format!("/proc/{pid}")).exists();
    let mut owned = sleep();
    let pid = owned.pid();
    assert!(owned.ends_within(Duration::from_millis(30)).is_none() && runs(pid));
    drop(owned);
    assert!(!runs(pid));
    let pid = std::thread::spawn(move || {
        let owned = sleep();
        std::panic::panic_any(owned.pid());
    });
    let pid = *pid.join().unwrap_err().downcast::<u32>().unwrap();
    assert!(!runs(pid));
    let mut killed = sleep();
    killed.signal("TERM");
    assert!(killed.ends_within(Duration::from_secs(30)).is_some_and(|status| !status.success()));
}
