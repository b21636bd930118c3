//! Async tasks and named threads.

mod rare_event;

use std::{
    cell::Cell,
    future::{self, Future},
    io, mem,
    sync::atomic::{AtomicUsize, Ordering},
    task::Poll,
    thread,
};

pub use tokio::task::JoinHandle;

pub use self::rare_event::rare_event;
use crate::{
    boxed::{BoxFuture, BoxJob},
    panics::{self, ClientScope},
};

thread_local! {
    /// True on the threads of protocols and on compute threads.
    static SERVES_CLIENTS: Cell<bool> = const { Cell::new(false) };
}

/// Runs `future` as a task on the current async runtime. A panic of the task is fatal.
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    spawn_boxed(Box::pin(future))
}

fn spawn_boxed<T: Send + 'static>(future: BoxFuture<T>) -> JoinHandle<T> {
    #[cfg(debug_assertions)]
    if let Some(process) = crate::simulation::Process::current() {
        return process.spawn_boxed(future);
    }
    tokio::spawn(future)
}

/// Runs `future` as a task in the caller's [`ClientScope`]. If the task panics, the client's connection is closed, and
/// the handle returns an error. So no other client may depend on the task.
pub fn spawn_for_client<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    spawn_in_scope(Box::pin(future))
}

fn spawn_in_scope<T: Send + 'static>(mut future: BoxFuture<T>) -> JoinHandle<T> {
    let Some(scope) = ClientScope::current() else { return spawn_boxed(future) };
    spawn(future::poll_fn(move |context| {
        scope
            .step(|| future.as_mut().poll(context))
            .map(|output| output.unwrap_or_else(|| panics::fail_task()))
    }))
}

/// Runs `body` on a thread that may wait, for example for the disk. The caller limits how many run at the same time.
/// Computations for clients belong to [`crate::compute`].
///
/// A simulated process has no such threads. There, `body` runs as a task.
pub fn spawn_blocking<T: Send + 'static>(body: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    #[cfg(debug_assertions)]
    if let Some(process) = crate::simulation::Process::current() {
        return process.spawn(async move { body() });
    }
    tokio::task::spawn_blocking(Box::new(body) as BoxJob<T>)
}

/// Lets other tasks run before the caller continues. A task that is woken by the first of many events can call this
/// function so that more events arrive, and then handle all of them together.
pub async fn yield_now() {
    let mut has_yielded = false;
    future::poll_fn(|context| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Returns whether this thread runs the node's own async tasks. If so, such a task that it wakes can run on this thread
/// as soon as the current task yields, and no other thread has to be woken.
pub fn is_node_worker() -> bool {
    !SERVES_CLIENTS.get() && tokio::runtime::Handle::try_current().is_ok()
}

/// Marks this thread as one that runs none of the node's own tasks.
pub(crate) fn leave_node_runtime() {
    SERVES_CLIENTS.set(true);
}

/// Handle of an async runtime. Threads that do not belong to the runtime can use the handle to start tasks there.
#[derive(Clone, Debug)]
pub struct RuntimeHandle(tokio::runtime::Handle);

impl RuntimeHandle {
    /// Returns the runtime of the calling thread, or `None` if this thread runs no async tasks.
    pub fn current() -> Option<RuntimeHandle> {
        tokio::runtime::Handle::try_current().ok().map(RuntimeHandle)
    }

    /// Calls `body`. If `body` calls [`spawn`], the task runs on this runtime.
    pub fn enter<T>(&self, body: impl FnOnce() -> T) -> T {
        let _context = self.context();
        body()
    }

    pub(crate) fn context(&self) -> tokio::runtime::EnterGuard<'_> {
        self.0.enter()
    }
}

/// The worker threads of one protocol. No other protocol can occupy them.
#[derive(Debug)]
pub struct ProtocolRuntime(Option<tokio::runtime::Runtime>);

impl ProtocolRuntime {
    /// Starts `workers` threads that have the name of `protocol`.
    pub fn start(protocol: &str, workers: usize) -> io::Result<ProtocolRuntime> {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        builder.worker_threads(workers).thread_name(protocol).on_thread_start(leave_node_runtime);
        builder.enable_all().build().map(|runtime| ProtocolRuntime(Some(runtime)))
    }

    /// Returns the handle with which tasks start on these threads.
    pub fn handle(&self) -> RuntimeHandle {
        RuntimeHandle(self.0.as_ref().expect("only `drop` takes the runtime").handle().clone())
    }
}

/// Ends the tasks, but waits only for a second for a thread that is stuck.
impl Drop for ProtocolRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_timeout(std::time::Duration::from_secs(1));
        }
    }
}

/// Runs `body` on a new thread. Debuggers and `/proc` show `name` for this thread.
pub fn spawn_thread<T: Send + 'static>(
    name: &str,
    body: impl FnOnce() -> T + Send + 'static,
) -> io::Result<thread::JoinHandle<T>> {
    assert!(
        crate::simulation::Process::current().is_none(),
        "a simulated process cannot start threads, because simulated time does not wait for them"
    );
    thread::Builder::new().name(name.to_owned()).spawn(Box::new(body) as BoxJob<T>)
}

/// Creates an async runtime with `workers` threads, for the node itself or for a command.
pub fn runtime(workers: usize) -> io::Result<tokio::runtime::Runtime> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    #[cfg(debug_assertions)]
    builder.on_thread_start(crate::allocation_counts::exclude_thread);
    builder.worker_threads(workers).thread_name("holdfast-worker").enable_all().build()
}

/// Returns the number of this thread. Threads are numbered from 0 on, in the order in which they first call this
/// function. Code that is called by many threads can give each of them another counter, so that they do not have to
/// wait for each other's cache lines.
pub fn thread_number() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static OWN: usize = NEXT.fetch_add(1, Ordering::Relaxed);
    }
    OWN.with(|number| *number)
}

/// Returns the number of cores that this process may use.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Waits for the first of several futures, as `tokio::select!` does. tokio polls the branches from a random start, so
/// that no branch starves. In a simulation ([`crate::simulation`]), the branches are polled in order, because a random
/// start would make runs differ.
#[cfg(not(debug_assertions))]
#[macro_export]
macro_rules! select {
    ($($branches:tt)*) => { tokio::select! { $($branches)* } };
}

/// Waits for the first of several futures, as `tokio::select!` does. tokio polls the branches from a random start, so
/// that no branch starves. In a simulation ([`crate::simulation`]), the branches are polled in order, because a random
/// start would make runs differ.
#[cfg(debug_assertions)]
#[macro_export]
macro_rules! select {
    ($($branches:tt)*) => {
        if $crate::simulation::in_simulated_process() {
            tokio::select! { biased; $($branches)* }
        } else {
            tokio::select! { $($branches)* }
        }
    };
}
