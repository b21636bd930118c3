//! Time: the wall clock, which may jump, and the boot clock, which never goes back.
//!
//! The wall clock of a node is its system clock, unless the cluster has found that clock wrong: see [`node_time`].

mod node_time;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use self::node_time::NodeTime;
pub use self::node_time::{CLOCK_DIFFERENCE_MAX_US, CLOCK_TOLERANCE_US, TimeSource};

/// A clock, real or simulated. Clones show the same time.
#[derive(Clone, Debug)]
pub struct Clock {
    kind: Kind,
    /// `None` if the wall clock is always the system clock.
    node_time: Option<Arc<NodeTime>>,
}

/// A wall-clock time that the cluster has confirmed. Whatever stores a time that cannot be taken back needs one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConfirmedTime(u64);

impl ConfirmedTime {
    /// Returns the microseconds since 1970.
    pub fn micros(self) -> u64 {
        self.0
    }

    /// Returns the milliseconds since 1970.
    pub fn millis(self) -> u64 {
        self.0 / 1000
    }
}

/// The time by which data is deleted for its age. It follows a jump of the wall clock to the future only after an hour, and
/// is the start of 1970 while the wall clock is not confirmed. Whatever deletes by age starts from this type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiryTime(u64);

impl ExpiryTime {
    /// Returns the microseconds since 1970.
    pub fn micros(self) -> u64 {
        self.0
    }

    /// Returns the milliseconds since 1970.
    pub fn millis(self) -> u64 {
        self.0 / 1000
    }
}

#[derive(Clone, Debug)]
enum Kind {
    Real,
    Sim(Arc<Sim>),
    Run(Arc<Run>),
}

/// Clock of a simulated host: see [`Clock::of_simulation`].
#[derive(Debug)]
struct Run {
    began: tokio::time::Instant,
    /// Wall-clock time at `began`, in microseconds since 1970. Setting the wall clock changes this value.
    wall_micros: AtomicU64,
}

#[derive(Debug)]
struct Sim {
    wall_micros: AtomicU64,
    boot_micros: AtomicU64,
}

impl Clock {
    /// Returns the real clock of this machine.
    pub fn real() -> Clock {
        Clock { kind: Kind::Real, node_time: None }
    }

    /// Creates a clock that stands still until [`Clock::advance`] or [`Clock::set_wall_time`] changes it.
    pub fn simulated(wall_micros: u64) -> Clock {
        Clock {
            kind: Kind::Sim(Arc::new(Sim { wall_micros: wall_micros.into(), boot_micros: 0.into() })),
            node_time: None,
        }
    }

    /// Returns [`Clock::wall_micros`] in milliseconds.
    pub fn wall_millis(&self) -> u64 {
        self.wall_micros() / 1000
    }

    /// Returns the wall-clock time in microseconds since 1970. The clock may jump in either direction.
    pub fn wall_micros(&self) -> u64 {
        let system_us = self.system_micros();
        match self.node_time.as_ref().map(|time| time.source()) {
            Some(TimeSource::Cluster { offset_us }) => {
                node_time::correct(system_us, self.boot_micros() + offset_us)
            }
            _ => system_us,
        }
    }

    /// Returns the time of the operating system in microseconds since 1970, even if it is known to be wrong.
    pub fn system_micros(&self) -> u64 {
        match &self.kind {
            Kind::Real => SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_micros() as u64),
            Kind::Sim(sim) => sim.wall_micros.load(Ordering::Relaxed),
            Kind::Run(run) => {
                run.wall_micros.load(Ordering::Relaxed) + self.time_since_boot().as_micros() as u64
            }
        }
    }

    /// Returns this clock for one start of a node, which may correct it with [`Clock::set_source`].
    pub fn for_node(self) -> Clock {
        Clock { node_time: Some(Arc::default()), ..self }
    }

    /// Says where the wall clock comes from. Has no effect unless [`Clock::for_node`] has created this clock.
    pub fn set_source(&self, source: TimeSource) {
        if let Some(time) = &self.node_time {
            time.set_source(source);
        }
    }

    /// Returns the wall clock, unless the node has started and not compared its clock with the others yet.
    pub fn confirmed(&self) -> Option<ConfirmedTime> {
        let is_confirmed =
            self.node_time.as_ref().is_none_or(|time| time.source() != TimeSource::Unconfirmed);
        is_confirmed.then(|| ConfirmedTime(self.wall_micros()))
    }

    /// Returns the time by which data is deleted for its age.
    pub fn expiry(&self) -> ExpiryTime {
        match (self.confirmed(), &self.node_time) {
            (None, _) => ExpiryTime(0),
            (Some(now), None) => ExpiryTime(now.micros()),
            (Some(now), Some(time)) => ExpiryTime(time.expiry(now, self.boot_micros())),
        }
    }

    /// Passes a value of [`Clock::expiry`] from the node's last run. A start over a day later counts as a jump.
    pub fn resume_expiry(&self, stored_us: u64) {
        if let Some(time) = &self.node_time {
            time.resume_expiry(stored_us, self.boot_micros());
        }
    }

    /// Returns [`Clock::time_since_boot`] in microseconds.
    pub fn boot_micros(&self) -> i64 {
        self.time_since_boot().as_micros() as i64
    }

    /// Returns the time since a fixed point in the past. This time never goes back, and includes the time for which the
    /// machine was suspended.
    ///
    /// The method reads `CLOCK_BOOTTIME`, because std's `Instant` stands still during a suspension. With `Instant`, a
    /// Raft leader that was suspended would still consider its lease valid, although another node may already hold the
    /// lease.
    pub fn time_since_boot(&self) -> Duration {
        match &self.kind {
            Kind::Real => read_clock(libc::CLOCK_BOOTTIME),
            Kind::Sim(sim) => Duration::from_micros(sim.boot_micros.load(Ordering::Relaxed)),
            Kind::Run(run) => run.began.elapsed(),
        }
    }

    /// Returns how long it takes until [`Clock::time_since_boot`] reaches `deadline`, or zero if that time is over.
    pub fn time_until(&self, deadline: Duration) -> Duration {
        deadline.saturating_sub(self.time_since_boot())
    }

    /// Creates the clock of a host in [`crate::simulation`]. It advances with the simulated time.
    pub fn of_simulation(wall_micros: u64) -> Clock {
        let began = tokio::time::Instant::now();
        Clock { kind: Kind::Run(Arc::new(Run { began, wall_micros: wall_micros.into() })), node_time: None }
    }

    /// Advances a clock that [`Clock::simulated`] has created.
    ///
    /// # Panics
    /// If the clock is of another kind.
    pub fn advance(&self, by: Duration) {
        let sim = self.sim();
        sim.wall_micros.fetch_add(by.as_micros() as u64, Ordering::Relaxed);
        sim.boot_micros.fetch_add(by.as_micros() as u64, Ordering::Relaxed);
    }

    /// Sets the system clock of a simulated clock, as an operator or NTP would. The boot clock is not affected.
    ///
    /// # Panics
    /// If the clock is real.
    pub fn set_wall_time(&self, wall_micros: u64) {
        if let Kind::Run(run) = &self.kind {
            let passed = self.time_since_boot().as_micros() as u64;
            return run.wall_micros.store(wall_micros.saturating_sub(passed), Ordering::Relaxed);
        }
        self.sim().wall_micros.store(wall_micros, Ordering::Relaxed);
    }

    fn sim(&self) -> &Sim {
        match &self.kind {
            Kind::Sim(sim) => sim,
            _ => panic!("only a simulated clock can be set or advanced"),
        }
    }
}

/// Reads one of the clocks of Linux.
#[allow(unsafe_code, reason = "std has only two of the clocks")]
pub(crate) fn read_clock(clock: libc::clockid_t) -> Duration {
    let mut now = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `now` is a valid timespec for the call to fill.
    let code = unsafe { libc::clock_gettime(clock, &mut now) };
    assert_eq!(code, 0, "all clocks used here exist since Linux 2.6.39");
    Duration::new(now.tv_sec as u64, now.tv_nsec as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_the_wall_clock_does_not_change_the_boot_clock() {
        let clock = Clock::simulated(1_000_000);
        clock.advance(Duration::from_secs(1));
        clock.set_wall_time(5);
        assert_eq!(clock.wall_micros(), 5);
        assert_eq!(clock.time_since_boot(), Duration::from_secs(1));
    }

    #[test]
    fn the_real_boot_clock_moves_forward() {
        let clock = Clock::real();
        let before = clock.time_since_boot();
        assert!(clock.time_since_boot() >= before);
        assert!(clock.wall_micros() > 1_600_000_000_000_000);
    }
}
