//! Runs a [`Node`] without threads, for the simulator of whole servers. The simulator calls the methods of
//! [`ManualDriver`], which do the work of the threads. Client protocols and the transport use such a node like any
//! other node.

use std::{sync::Arc, time::Duration};

use api::StateMachine;
use core_types::{Error, GroupId};
use runtime::Env;
use wal::LogWorker;

use crate::{
    AdvertisedAddresses, BootstrapConfig, ManualNode, Node, Settings, context::NodeContext,
    maintenance::MaintenanceWorker, scrubber::Scrubber, wake_signal::MaintenanceResult,
};

/// Limits how long idle maintenance sleeps, so that its periodic checks run without a wake-up signal.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// Does the work of a node's threads, one step at a time. Dropping the driver stops the event loop, and unfinished
/// requests get an uncertain outcome.
pub struct ManualDriver {
    event_loop: InstalledEventLoop,
    log: LogWorker,
    maintenance_worker: MaintenanceWorker,
    /// Delays the next maintenance step until this time since boot. A wake-up signal ends the delay early.
    sleeps_until: Duration,
    scrubber: Scrubber,
}

/// Stops the event loop when this value is dropped.
struct InstalledEventLoop(Arc<NodeContext>);

impl Drop for InstalledEventLoop {
    fn drop(&mut self) {
        self.0.runner.stop();
    }
}

impl Node {
    /// Like [`Node::start_in_cluster`], but without threads.
    pub fn start_manual(
        env: &Env,
        settings: Settings,
        machines: Vec<(GroupId, Box<dyn StateMachine>)>,
        addresses: AdvertisedAddresses,
        bootstrap_config: BootstrapConfig,
    ) -> Result<(Node, ManualDriver), Error> {
        let started =
            ManualNode::start_in_cluster(env, settings, machines, addresses.clone(), bootstrap_config)?;
        let ManualNode { node_core, event_loop, log, maintenance_worker, .. } = started;
        let scrubber = Scrubber::new(&node_core);
        let context = node_core.context.clone();
        let own = node_core.describe(addresses);
        context.runner.install(event_loop);
        // Handle the events that arrived before the event loop was installed.
        context.runner.check_clock();
        Ok((
            Node { node_core, own, threads: runtime::sync::Mutex::new(Vec::new()) },
            ManualDriver {
                event_loop: InstalledEventLoop(context),
                log,
                maintenance_worker,
                sleeps_until: Duration::ZERO,
                scrubber,
            },
        ))
    }
}

impl ManualDriver {
    /// Writes and syncs the records that wait for the log. Returns `false` if no record was waiting.
    ///
    /// # Errors
    /// `Busy` if the disk is full; the next call then tries again. Any other error has stopped the node.
    pub fn sync(&mut self) -> Result<bool, Error> {
        let any = self.log.step()? > 0;
        self.event_loop.0.tables.failure().map_or(Ok(any), |cause| Err(cause.clone()))
    }

    /// Runs one step of flushes and compactions. Returns whether there may be more to do.
    ///
    /// After a step without work, does nothing until a wake-up signal arrives or a second has passed.
    ///
    /// # Errors
    /// Like [`ManualDriver::sync`].
    pub fn run_maintenance(&mut self) -> Result<bool, Error> {
        let context = &self.event_loop.0;
        let now = context.clock.time_since_boot();

        // Even a step without work looks at each tree, and a simulator calls this up to a thousand times a second.
        let mut result = MaintenanceResult::Done;
        if context.maintenance.take_wanted() || now >= self.sleeps_until {
            result = self.maintenance_worker.step();
            self.sleeps_until = if result == MaintenanceResult::Done { now + IDLE_PAUSE } else { now };
        }
        context.tables.failure().map_or(Ok(result == MaintenanceResult::More), |cause| Err(cause.clone()))
    }

    /// Runs the ticks and retries of the event loop that are due, and the scrubber. Must be called at least every 50 ms.
    pub fn check_clock(&mut self) {
        while self.scrubber.step().is_zero() {}
        self.event_loop.0.runner.check_clock();
    }

    /// Stops the node like [`Node::stop`], and records the clean shutdown in the log.
    ///
    /// # Errors
    /// If the log could not be closed, or could not record the clean shutdown.
    pub fn stop(self) -> Result<(), Error> {
        drop(self.event_loop);
        Ok(self.log.close()?)
    }
}
