//! Simulates many hosts in one thread, with simulated time and network. The simulator of whole servers is built on this
//! module. Only a build with debug assertions can run simulated processes, so a release pays nothing for them.
//!
//! ```text
//! simulation::run(async {
//!     let network = Network::new(seed);
//!     let process = network.boot(address, files);     starts a process on a host
//!     process.spawn(server);                          the server may spawn tasks, listen and connect
//!     process.kill();   network.block(..);            injects faults
//! })
//! ```
//!
//! The runtime is tokio's single-threaded runtime with a paused clock: when no task can run, time jumps to the next
//! timer. The code that ships therefore runs unchanged, and simulating an idle hour takes almost no real time.
//!
//! The same seed gives the same run. To ensure this, a simulated process must use no other threads
//! (`task::spawn_thread` panics), no clock except [`Clock::of_simulation`], and only seeded random numbers. It must
//! also use `select!` and `watch` from this crate, because tokio's versions draw random numbers.
//!
//! A simulator with a scheduler of its own uses [`Process::stepped`] instead of a network.

#![cfg_attr(not(debug_assertions), allow(dead_code, reason = "`net` then opens no simulated sockets"))]

pub(crate) mod compute_thread;
mod network;
mod sockets;
#[cfg(all(test, debug_assertions))]
mod tests;
#[cfg(debug_assertions)]
pub(crate) mod watch;

use std::{
    cell::RefCell,
    collections::BTreeMap,
    future::Future,
    io,
    net::{IpAddr, Ipv4Addr},
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use tokio::{
    sync::oneshot,
    task::{AbortHandle, JoinHandle},
};

pub use network::Network;
pub use sockets::{Listener, ReadHalf, Stream, WriteHalf};
#[cfg(debug_assertions)]
pub(crate) use sockets::{connect, listen};

#[cfg(doc)]
use crate::Clock;
use crate::{
    boxed::BoxFuture,
    sync::{Mutex, MutexGuard},
};

/// Files that the operator provides to a process, by path. In a simulation, [`crate::operator_files`] reads these files
/// instead of real ones.
pub type OperatorFiles = BTreeMap<PathBuf, Vec<u8>>;

/// Runs `future`, and all tasks that it spawns, in simulated time until `future` ends. Drops the remaining tasks.
///
/// # Panics
/// If the runtime cannot be created, or if `future` panics.
pub fn run<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime without I/O can always be created").block_on(future)
}

thread_local! {
    /// The process whose task is running.
    static HERE: RefCell<Option<Process>> = const { RefCell::new(None) };
}

/// Returns whether the running task belongs to a simulated process.
pub fn in_simulated_process() -> bool {
    HERE.with_borrow(Option::is_some)
}

/// A process on a simulated host. Clones refer to the same process.
#[derive(Clone)]
pub struct Process(Arc<Inner>);

struct Inner {
    network: Network,
    host: IpAddr,
    operator_files: OperatorFiles,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    tasks: Vec<AbortHandle>,
    /// Length of `tasks` at which finished tasks are next removed from the list.
    prune_at: usize,
    is_dead: bool,
    is_paused: bool,
    /// Wakers of tasks that were polled while the process was paused.
    held: Vec<Waker>,
    panicked: Option<String>,
    /// The tasks that the simulator has not taken yet. `None` unless the process is stepped.
    spawned: Option<Vec<BoxFuture<()>>>,
    has_thread_waited: bool,
}

impl Process {
    pub(crate) fn new(network: Network, host: IpAddr, operator_files: OperatorFiles) -> Process {
        if !cfg!(debug_assertions) {
            panic!("a simulated process needs a build with debug assertions, such as the profile `sim`");
        }
        Process(Arc::new(Inner { network, host, operator_files, state: Mutex::default() }))
    }

    /// Creates a process without peers, whose tasks the caller [takes](Process::take_spawned) and polls. Its compute
    /// threads are real, and take turns with the caller. Call this function within [`run`].
    pub fn stepped() -> Process {
        let process = Network::new(0).boot(Ipv4Addr::LOCALHOST.into(), OperatorFiles::new());
        process.lock().spawned = Some(Vec::new());
        process
    }

    pub(crate) fn is_stepped(&self) -> bool {
        self.lock().spawned.is_some()
    }

    /// Returns the tasks that a stepped process has spawned since the last call. The caller drops them after a kill.
    pub fn take_spawned(&self) -> Vec<Pin<Box<dyn Future<Output = ()> + Send>>> {
        self.lock().spawned.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Returns whether a job of a stepped process has waited on its compute thread.
    pub fn has_thread_waited(&self) -> bool {
        self.lock().has_thread_waited
    }

    /// Returns the simulated process whose task is running, if there is one.
    pub(crate) fn current() -> Option<Process> {
        HERE.with_borrow(Option::clone)
    }

    pub(crate) fn host(&self) -> IpAddr {
        self.0.host
    }

    pub(crate) fn network(&self) -> &Network {
        &self.0.network
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    /// Runs `future` as a task of the process.
    pub fn spawn<F>(&self, future: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.spawn_boxed(Box::pin(future))
    }

    pub(crate) fn spawn_boxed<T: Send + 'static>(&self, future: BoxFuture<T>) -> JoinHandle<T> {
        let future = if self.is_stepped() { self.leave_to_simulator(future) } else { future };
        let task = ProcessTask { process: self.clone(), future: Some(future) };
        let task = tokio::spawn(Box::pin(task) as BoxFuture<T>);
        let mut state = self.lock();
        if state.is_dead {
            // A destructor of the dead process tried to spawn a task.
            task.abort();
            return task;
        }
        if state.tasks.len() >= state.prune_at {
            state.tasks.retain(|task| !task.is_finished());
            state.prune_at = 2 * state.tasks.len() + 16;
        }
        state.tasks.push(task.abort_handle());
        task
    }

    /// Adds `future` to the spawned tasks, and returns a future that only waits for its output. A [`JoinHandle`] needs a
    /// task of tokio. Dropping the returned future ends the task, as an abort must.
    fn leave_to_simulator<T: Send + 'static>(&self, future: BoxFuture<T>) -> BoxFuture<T> {
        let (mut sender, receiver) = oneshot::channel();
        let work = async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                output = future => drop(sender.send(output)),
            }
        };
        let task = ProcessTask { process: self.clone(), future: Some(Box::pin(work) as BoxFuture<()>) };

        // A dead process drops the task instead. Its destructors may spawn again, so they must run without the lock.
        let mut state = self.lock();
        if !state.is_dead {
            state.spawned.as_mut().expect("the process is stepped").push(Box::pin(task));
        }
        drop(state);

        Box::pin(async move {
            match receiver.await {
                Ok(output) => output,
                Err(_) => std::future::pending().await,
            }
        })
    }

    /// Ends the process at once. The host keeps running, and closes the connections of the process. Peers therefore
    /// notice the end.
    pub fn kill(&self) {
        self.end(false);
    }

    /// Cuts the power of the host. Peers notice nothing until the next [`Network::boot`] on the host.
    pub fn cut_power(&self) {
        self.end(true);
    }

    fn end(&self, loses_power: bool) {
        let (tasks, held) = {
            let mut state = self.lock();
            state.is_dead = true;
            (std::mem::take(&mut state.tasks), std::mem::take(&mut state.held))
        };
        self.0.network.close_host(self.0.host, loses_power);
        tasks.iter().for_each(AbortHandle::abort);
        drop((held, self.take_spawned()));
    }

    /// Pauses the process until [`Process::resume`], as SIGSTOP or the suspension of a machine does.
    pub fn pause(&self) {
        self.lock().is_paused = true;
    }

    /// Resumes a paused process.
    pub fn resume(&self) {
        let held = {
            let mut state = self.lock();
            state.is_paused = false;
            std::mem::take(&mut state.held)
        };
        held.into_iter().for_each(Waker::wake);
    }

    /// Returns the panic message of the first task that panicked.
    pub fn panicked(&self) -> Option<String> {
        self.lock().panicked.clone()
    }

    /// Returns the content of a file that the operator provided.
    pub(crate) fn operator_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.0.operator_files.get(path).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn enter(&self) -> CurrentProcess {
        CurrentProcess(HERE.replace(Some(self.clone())))
    }
}

/// Marks the thread as running a task of a process, until this value is dropped.
struct CurrentProcess(Option<Process>);

impl Drop for CurrentProcess {
    fn drop(&mut self) {
        HERE.set(self.0.take());
    }
}

/// A task of a simulated process.
struct ProcessTask<T> {
    process: Process,
    /// `Some` until the task is dropped. The destructor then drops the future while this process is marked as the
    /// current one.
    future: Option<BoxFuture<T>>,
}

impl<T> Future for ProcessTask<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let process = self.process.clone();
        {
            let mut state = process.lock();
            if state.is_dead {
                return Poll::Pending;
            }
            if state.is_paused {
                state.held.push(context.waker().clone());
                return Poll::Pending;
            }
        }
        let _here = process.enter();
        let future = self.future.as_mut().expect("the future exists until the task is dropped");
        match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(polled) => polled,
            Err(panic) => {
                let text = panic.downcast_ref::<String>().map(String::as_str);
                let text = text
                    .or_else(|| panic.downcast_ref::<&str>().copied())
                    .unwrap_or("a panic without a message");
                process.lock().panicked.get_or_insert_with(|| text.to_owned());
                resume_unwind(panic)
            }
        }
    }
}

impl<T> Drop for ProcessTask<T> {
    fn drop(&mut self) {
        let _here = self.process.enter();
        self.future = None;
    }
}
