//! Runs the tasks of a node that last until its shutdown.

use std::future::Future;

use protocol_common::{Shutdown, ShutdownTrigger};
use runtime::task::JoinHandle;

use crate::exit::{ExitError, ExitReason};

/// The running tasks of a node, with the signal that ends them.
pub(super) struct BackgroundTasks {
    trigger: ShutdownTrigger,
    shutdown: Shutdown,
    handles: Vec<JoinHandle<()>>,
}

impl BackgroundTasks {
    pub(super) fn new() -> BackgroundTasks {
        let (trigger, shutdown) = protocol_common::shutdown();
        BackgroundTasks { trigger, shutdown, handles: Vec::new() }
    }

    /// Returns the signal at which a task must end.
    pub(super) fn shutdown(&self) -> Shutdown {
        self.shutdown.clone()
    }

    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.add(runtime::task::spawn(task));
    }

    /// Adds a task that is running already.
    pub(super) fn add(&mut self, handle: JoinHandle<()>) {
        self.handles.push(handle);
    }

    /// Gives the signal, and waits until all tasks have ended.
    pub(super) async fn stop(self) -> Result<(), ExitError> {
        self.trigger.trigger();
        for handle in self.handles {
            handle.await.map_err(|error| {
                ExitError::new(ExitReason::Bug, format!("a task of the server failed: {error}"))
            })?;
        }
        Ok(())
    }
}
