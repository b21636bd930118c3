//! Runs the work that may take long on compute threads, and limits its memory.

use std::sync::Arc;

use api::Principal;
use core_types::{MemoryPool, MemoryShares};
use runtime::{
    compute::{ComputeQueue, is_compute_thread},
    request_memory::RequestMeter,
    task::{self, RuntimeHandle},
};

use crate::limits::LONG_WORK_BYTES;

/// The threads and the memory for long requests.
pub(crate) struct LongWork {
    queue: Arc<ComputeQueue>,
    memory: MemoryShares,
    /// The protocol's async runtime. `None` in tests that create the executor outside of a runtime.
    runtime: Option<RuntimeHandle>,
}

impl LongWork {
    pub(super) fn new() -> LongWork {
        LongWork {
            queue: Arc::new(ComputeQueue::new(2 * task::cores())),
            memory: MemoryShares::new(MemoryPool::new(LONG_WORK_BYTES)),
            runtime: RuntimeHandle::current(),
        }
    }

    /// Returns true if long work must leave the calling thread, because other clients need this thread.
    pub(crate) fn must_leave_thread(&self) -> bool {
        self.runtime.is_some() && !is_compute_thread()
    }

    /// Starts `work` as a task of a client. Any thread may call this method.
    pub(crate) fn spawn(&self, principal: &Principal, work: impl Future<Output = ()> + Send + 'static) {
        let (queue, principal) = (self.queue.clone(), principal.clone());
        let meter = RequestMeter::new(&self.memory.of(principal.user_name()));
        let measured =
            async move { meter.measure_future(queue.run_future(principal.user_name(), work)).await };
        super::on_runtime(self.runtime.as_ref(), || task::spawn_for_client(measured));
    }
}
