//! Injects faults into servers, disks and the network.

use std::time::Duration;

use runtime::{DiskFault, DiskOperation, FaultEffect, FaultOccurrence, OperationFilter};

use crate::{
    host::{Host, ServerExit},
    plan::ServerFault,
    run::ServerSimulation,
};

/// Maximum time that a server is down, paused, or without network. ZooKeeper sessions live longer than this time, but
/// most connections do not.
const AWAY_MS: u64 = 6_000;
const DAY_S: i64 = 86_400;
/// Offsets from the right time to which the wall clock of one server may jump, in seconds.
const CLOCK_ERRORS_S: [i64; 7] = [0, 30, -30, DAY_S, -DAY_S, 3_650 * DAY_S, -3_650 * DAY_S];

impl ServerSimulation {
    /// Injects one fault after the other until the fault phase ends.
    pub(crate) async fn storm(&mut self) -> Result<(), String> {
        let until = self.now() + Duration::from_millis(self.plan.storm_ms);
        self.network.set_delay_ms(self.plan.delay_ms);
        let faults: Vec<ServerFault> =
            self.plan.faults.iter().copied().filter(|fault| *fault != ServerFault::LostDisk).collect();
        while self.now() < until {
            self.wait_for_next_fault(2 * self.plan.calm_ms).await?;
            if !faults.is_empty() {
                let fault = faults[self.below(faults.len() as u64) as usize];
                *self.seen.entry(fault).or_default() += 1;
                self.inject(fault);
            }
        }
        Ok(())
    }

    /// Waits for at most `max_ms`. Meanwhile, restarts servers that have stopped because of a fault.
    async fn wait_for_next_fault(&mut self, max_ms: u64) -> Result<(), String> {
        let until = self.now() + Duration::from_millis(self.below(max_ms));
        while self.now() < until {
            self.tend()?;
            self.operate();
            runtime::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    /// Restarts servers that have stopped because of a fault.
    ///
    /// # Errors
    /// Fails if a server has stopped and no fault explains this.
    pub(crate) fn tend(&mut self) -> Result<(), String> {
        for host in self.hosts.clone() {
            match host.end() {
                None => {}
                Some(ServerExit::Unexplained(reason)) => {
                    return Err(format!("server {} stopped: {reason}", host.number()));
                }
                Some(ServerExit::Stopped) => {
                    self.tell(|| format!("server {} has stopped", host.number()));
                    self.stop_for_a_while(&host, false);
                }
                Some(ServerExit::OfDisk(reason)) => {
                    self.tell(|| format!("server {} has stopped: {reason}", host.number()));
                    self.stop_for_a_while(&host, true);
                }
            }
        }
        Ok(())
    }

    /// Kills a server and restarts it after a random time.
    fn stop_for_a_while(&self, host: &Host, with_power: bool) {
        host.kill(with_power);
        let (host, delay) = (host.clone(), Duration::from_millis(self.below(AWAY_MS)));
        self.later(delay, move || host.boot());
    }

    /// Runs `action` after a delay.
    fn later(&self, delay: Duration, action: impl FnOnce() + Send + 'static) {
        runtime::task::spawn(async move {
            runtime::time::sleep(delay).await;
            action();
        });
    }

    /// Removes all blocks of the network after a delay.
    fn heal_after(&mut self, delay: Duration) {
        self.last_heal_at = self.last_heal_at.max(self.now() + delay);
        let network = self.network.clone();
        self.later(delay, move || network.heal());
    }

    fn inject(&mut self, fault: ServerFault) {
        let host = self.any_host();
        let other = self.any_host();
        let time = Duration::from_millis(self.below(AWAY_MS));
        self.tell(|| format!("{fault}: server {}, {time:?}", host.number()));
        let disk_fault = |outcome, occurrence, operations| DiskFault {
            effect: outcome,
            occurrence,
            operations,
            pattern: "*".to_owned(),
        };
        match fault {
            ServerFault::Kill => self.stop_for_a_while(&host, false),
            ServerFault::PowerCut => self.stop_for_a_while(&host, true),
            ServerFault::AllAtOnce => self.hosts.iter().for_each(|host| self.stop_for_a_while(host, true)),
            ServerFault::PowerCutAtWrite => {
                let nth = FaultOccurrence::Nth(1 + self.below(40));
                host.disk().inject(disk_fault(FaultEffect::PowerLoss, nth, OperationFilter::Change));
            }
            ServerFault::SyncFail => {
                let sync = OperationFilter::Only(DiskOperation::Sync);
                host.disk().inject(disk_fault(FaultEffect::Fail, FaultOccurrence::Nth(1), sync));
            }
            ServerFault::Stop => host.stop(),
            ServerFault::Pause => {
                host.pause(true);
                self.later(time, move || host.pause(false));
            }
            ServerFault::SyncStall => host.stall(time),
            ServerFault::DiskFull => {
                host.limit(Some(self.below(4_000)));
                self.later(time, move || host.limit(None));
            }
            ServerFault::Isolate | ServerFault::OneWay => {
                for other in self.hosts.iter().filter(|other| other.number() != host.number()) {
                    self.network.block(host.address(), other.address());
                    if fault == ServerFault::Isolate {
                        self.network.block(other.address(), host.address());
                    }
                }
                self.heal_after(time);
            }
            ServerFault::DeadLink => {
                self.cut_link();
                // Long enough for a relay in most cases.
                self.heal_after(4 * time);
            }
            ServerFault::Reset => self.network.reset(host.address(), other.address()),
            ServerFault::Slow => {
                self.network.set_delay_ms(300);
                let (network, usual) = (self.network.clone(), self.plan.delay_ms);
                self.later(time, move || network.set_delay_ms(usual));
            }
            ServerFault::LostDisk => unreachable!("only the operator takes disks away"),
            // Changes the wall clock by up to an hour, forward or back.
            ServerFault::ClockJump => host.jump(self.below(7_200_000_000) as i64 - 3_600_000_000),
            ServerFault::WrongClock => {
                let error_s = CLOCK_ERRORS_S[self.below(CLOCK_ERRORS_S.len() as u64) as usize];
                // The clock stays wrong after the fault phase.
                let host = &self.hosts[(self.plan.seed / 2 % self.plan.servers) as usize];
                host.set_clock(self.now(), error_s);
            }
        }
    }

    /// Blocks the link between two random servers, in one direction or both.
    pub(crate) fn cut_link(&mut self) {
        let (from, servers) = (self.below(self.plan.servers), self.plan.servers);
        let to = (from + 1 + self.below(servers - 1)) % servers;
        for (from, to) in [(from, to), (to, from)].into_iter().take(1 + self.below(2) as usize) {
            self.tell(|| format!("nothing passes from server {} to server {}", from + 1, to + 1));
            self.network.block(self.hosts[from as usize].address(), self.hosts[to as usize].address());
        }
    }

    /// Ends all faults. Kills the server `absent` with its region, and starts all other servers that are not running.
    pub(crate) fn relent(&self, absent: Option<&Host>) {
        self.network.heal();
        self.network.set_delay_ms(1);
        for host in &self.hosts {
            host.disk().clear_faults();
            host.limit(None);
            host.stall(Duration::ZERO);
            host.pause(false);
            match absent {
                Some(absent) if absent.fails_with(host) => host.kill(true),
                _ => host.boot(),
            }
        }
    }
}
