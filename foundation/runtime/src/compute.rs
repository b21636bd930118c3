//! Runs the long computations of clients on threads with a lower priority than those that serve connections.
//!
//! Threads start when they are needed, and end after ten idle seconds. Each protocol has its own [`ComputeQueue`], so no
//! protocol waits for the jobs of another.

mod queue;

use std::{
    cell::Cell,
    sync::{
        LazyLock,
        atomic::{AtomicBool, Ordering},
    },
};

pub use self::queue::{ComputePermit, ComputeQueue};
use crate::{
    boxed::BoxJob,
    panics::ClientScope,
    request_memory::RequestMeter,
    task::{JoinHandle, RuntimeHandle, leave_node_runtime},
};

/// Added to the niceness of the process. A compute thread then gets a third of the time of a busy worker thread.
const NICENESS: libc::c_int = 5;

/// Size of the stack of a compute thread. Only the part that a job reaches takes memory.
pub const STACK_BYTES: usize = 8 << 20;

/// Only the blocking threads of this runtime are used.
static POOL: LazyLock<tokio::runtime::Runtime> = LazyLock::new(|| {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.thread_name("holdfast-compute").thread_stack_size(STACK_BYTES).on_thread_start(|| {
        IS_COMPUTE_THREAD.set(true);
        leave_node_runtime();
        lower_priority();
    });
    builder.build().expect("a runtime without sockets and timers needs nothing from the system")
});

/// Set by [`stop`].
static IS_STOPPED: AtomicBool = AtomicBool::new(false);

thread_local! {
    static IS_COMPUTE_THREAD: Cell<bool> = const { Cell::new(false) };
}

/// Runs `body` on a compute thread, with the caller's [`ClientScope`], [`RequestMeter`] and async runtime. The caller
/// limits how many jobs run at the same time. The handle returns an error if `body` panics.
///
/// Of the simulated processes, only [stepped ones](crate::simulation::Process::stepped) have such threads. The others
/// run `body` as a task, because their event loop has no thread that a job could wake.
pub fn spawn<T: Send + 'static>(body: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    spawn_boxed(Box::new(body))
}

fn spawn_boxed<T: Send + 'static>(body: BoxJob<T>) -> JoinHandle<T> {
    let (scope, meter, runtime) = (ClientScope::current(), RequestMeter::current(), RuntimeHandle::current());
    let job = move || {
        let _context = runtime.as_ref().map(RuntimeHandle::context);
        let measured = || match meter {
            Some(meter) => meter.measure(body),
            None => body(),
        };
        ClientScope::contain_in(scope.as_ref(), measured).unwrap_or_else(|| crate::panics::fail_task())
    };
    #[cfg(debug_assertions)]
    if let Some(process) = crate::simulation::Process::current() {
        if !process.is_stepped() {
            return process.spawn(async move { job() });
        }
        let job: BoxJob<T> = Box::new(move || {
            IS_COMPUTE_THREAD.set(true);
            leave_node_runtime();
            job()
        });
        return process.spawn(crate::simulation::compute_thread::run(process.clone(), STACK_BYTES, job));
    }
    POOL.spawn_blocking(job)
}

/// Returns true on a compute thread. Such a thread may wait long for a core, so it must not do the work of the node.
pub fn is_compute_thread() -> bool {
    IS_COMPUTE_THREAD.get()
}

/// Waits for `future` on this compute thread. All protocols share 512 such threads, so the caller limits its waits.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    struct Unpark(std::thread::Thread);
    impl std::task::Wake for Unpark {
        fn wake(self: std::sync::Arc<Self>) {
            self.0.unpark();
        }
    }
    assert!(is_compute_thread(), "only a compute thread may wait");
    #[cfg(debug_assertions)]
    if crate::simulation::in_simulated_process() {
        return crate::simulation::compute_thread::block_on(future);
    }
    let (waker, mut future) =
        (std::sync::Arc::new(Unpark(std::thread::current())).into(), std::pin::pin!(future));
    loop {
        match future.as_mut().poll(&mut std::task::Context::from_waker(&waker)) {
            std::task::Poll::Ready(output) => return output,
            std::task::Poll::Pending => std::thread::park(),
        }
        while IS_STOPPED.load(Ordering::SeqCst) {
            std::thread::park();
        }
    }
}

/// Parks each thread that waits in [`block_on`] until the process ends.
/// Call this before the async runtimes end, because their timers panic from then on.
pub fn stop() {
    IS_STOPPED.store(true, Ordering::SeqCst);
}

/// Lowers the priority of this thread. On Linux, each thread has its own. A failure leaves the priority as it is.
#[allow(unsafe_code, reason = "std has no priorities")]
fn lower_priority() {
    // SAFETY: No memory is passed.
    unsafe {
        let of_process = libc::getpriority(libc::PRIO_PROCESS, std::process::id());
        libc::setpriority(libc::PRIO_PROCESS, 0, of_process + NICENESS);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn niceness() -> i32 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        stat.rsplit(") ").next().unwrap().split(' ').nth(16).unwrap().parse().unwrap()
    }

    #[test]
    fn a_job_has_a_lower_priority_and_the_scope_of_its_caller() {
        let observe = || (is_compute_thread(), niceness(), ClientScope::current().is_some());
        let job = ClientScope::new("test").contain(|| spawn(observe)).unwrap();
        let observed = crate::task::runtime(1).unwrap().block_on(job).unwrap();
        assert_eq!(observed, (true, (niceness() + NICENESS).min(19), true));
    }
}
