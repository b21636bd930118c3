//! Runs the work that may take long on compute threads, and limits its memory.

use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::Poll,
};

use api::Principal;
use core_types::{MemoryPool, MemoryShares};
use runtime::{
    compute::{ComputeQueue, is_compute_thread},
    request_memory::RequestMeter,
    task::{self, RuntimeHandle},
};

/// The threads and the memory for long requests.
#[derive(Clone)]
pub(crate) struct LongWork {
    queue: Arc<ComputeQueue>,
    memory: MemoryShares,
    /// The protocol's async runtime. `None` in tests that create the executor outside of a runtime.
    runtime: Option<RuntimeHandle>,
}

impl LongWork {
    pub(super) fn new(memory: MemoryPool) -> LongWork {
        LongWork {
            queue: Arc::new(ComputeQueue::new(2 * task::cores())),
            memory: MemoryShares::new(memory),
            runtime: RuntimeHandle::current(),
        }
    }

    /// Returns true if long work must leave the calling thread, because other clients need this thread.
    pub(crate) fn must_leave_thread(&self) -> bool {
        self.runtime.is_some() && !is_compute_thread()
    }

    /// Runs `work` until it ends, or until the returned future is dropped. Returns `None` after a panic.
    pub(crate) fn run<F>(
        &self,
        principal: Principal,
        work: F,
    ) -> impl Future<Output = Option<F::Output>> + use<F>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (queue, meter) = (self.queue.clone(), RequestMeter::new(&self.memory.of(principal.user_name())));
        async move { meter.measure_future(queue.run_future(principal.user_name(), work)).await }
    }

    /// Starts `work` as a task of a client. Any thread may call this method.
    pub(crate) fn spawn(&self, principal: &Principal, work: impl Future<Output = ()> + Send + 'static) {
        let measured = self.run(principal.clone(), work);
        super::on_runtime(self.runtime.as_ref(), || task::spawn_for_client(measured));
    }

    /// Starts `work` on a worker thread. It continues on compute threads after it has awaited [`ThreadChange::request`].
    pub(crate) fn spawn_on_worker(
        &self,
        principal: Principal,
        change: ThreadChange,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let (long_work, mut work) = (self.clone(), Box::pin(work));
        task::spawn_for_client(async move {
            let is_done = poll_fn(|context| match work.as_mut().poll(context) {
                Poll::Pending if !change.is_requested() => Poll::Pending,
                polled => Poll::Ready(polled.is_ready()),
            });
            if !is_done.await {
                long_work.spawn(&principal, work);
            }
        });
    }
}

/// Lets work that turns out to be long leave its worker thread. See [`LongWork::spawn_on_worker`].
#[derive(Clone, Default)]
pub(crate) struct ThreadChange(Arc<AtomicBool>);

impl ThreadChange {
    /// Returns on a compute thread.
    pub(crate) async fn request(&self) {
        self.0.store(true, Ordering::Relaxed);
        task::yield_now().await;
    }

    fn is_requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::disallowed_methods)]

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn work_leaves_its_worker_thread_only_when_it_asks() {
        let (change, (sender, receiver)) = (ThreadChange::default(), oneshot::channel());
        LongWork::new(MemoryPool::default()).spawn_on_worker(
            Principal::Anonymous,
            change.clone(),
            async move {
                task::yield_now().await;
                let before = is_compute_thread();
                change.request().await;
                sender.send((before, is_compute_thread())).unwrap();
            },
        );
        assert_eq!(receiver.await, Ok((false, true)));
    }
}
