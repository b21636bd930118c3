//! Runs async functions in steps, without a thread or an async runtime of their own.
//!
//! A repair session is a long series of requests, so it is easiest to read as an async function. But a node without
//! threads, as in tests and simulations, has no async runtime. And such work should not compete with clients.

use std::{
    future::Future,
    pin::Pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    task::{Context, Wake, Waker},
    time::Duration,
};

use runtime::sync::Mutex;

use crate::context::TablesContext;

/// An async function that runs in the background.
pub(crate) type BackgroundTask = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Runs a task until it has finished, or until the node stops. A thread that may wait for the disk continues the task
/// whenever it can go on. Each step waits behind the reads of clients.
///
/// A node without threads continues the task only at each tick (50 ms). Otherwise, the task would run in the middle of
/// the code that has woken it.
pub fn run(context: Arc<TablesContext>, task: BackgroundTask) {
    let task = Arc::new(RunningTask {
        context,
        future: Mutex::new(Some(task)),
        wakeups: AtomicUsize::new(0),
        is_finished: AtomicBool::new(false),
    });
    task.wake_on_thread();
    task.continue_each_tick();
}

/// A task that has not finished.
struct RunningTask {
    context: Arc<TablesContext>,
    /// `None` after the end.
    future: Mutex<Option<BackgroundTask>>,
    /// Number of wake-ups that no step has handled yet. While it is not 0, a step is running or waits for a thread.
    wakeups: AtomicUsize,
    is_finished: AtomicBool,
}

impl RunningTask {
    /// Continues the task at each tick. The timer owns the task: when the node stops, it drops its timers, and the task
    /// with them.
    fn continue_each_tick(self: Arc<Self>) {
        let rpc = self.context.rpc.clone();
        let on_tick = move || {
            self.wake();
            if !self.is_finished.load(SeqCst) {
                self.continue_each_tick();
            }
        };
        rpc.after(Duration::ZERO, Box::new(on_tick));
    }

    fn wake_on_thread(self: &Arc<Self>) {
        if self.context.read_pool.has_threads() {
            self.wake();
        }
    }

    fn wake(self: &Arc<Self>) {
        if !self.is_finished.load(SeqCst) && self.wakeups.fetch_add(1, SeqCst) == 0 {
            self.clone().submit_step();
        }
    }

    fn submit_step(self: Arc<Self>) {
        let read_pool = self.context.read_pool.clone();
        read_pool.submit_background(Box::new(move |turn| match turn {
            Ok(()) => self.step(),
            // The next tick tries again.
            Err(_) => self.wakeups.store(0, SeqCst),
        }));
    }

    /// Continues the task up to the next `await` whose result is missing.
    fn step(self: Arc<Self>) {
        let handled = self.wakeups.load(SeqCst);
        let waker = Waker::from(Arc::new(TaskWaker(Arc::downgrade(&self))));
        let mut future = self.future.lock();
        let finished = future.take_if(|task| task.as_mut().poll(&mut Context::from_waker(&waker)).is_ready());
        self.is_finished.fetch_or(finished.is_some(), SeqCst);
        drop((future, finished));
        if self.wakeups.fetch_sub(handled, SeqCst) > handled {
            self.submit_step();
        }
    }
}

/// Wakes a task. It does not own the task, because the task owns its wakers.
struct TaskWaker(Weak<RunningTask>);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        if let Some(task) = self.0.upgrade() {
            task.wake_on_thread();
        }
    }
}

/// Waits for this time. Never returns if the node is stopping.
pub async fn sleep(context: &TablesContext, duration: Duration) {
    let passed = api::future_of(|done| context.rpc.after(duration, Box::new(move || done.complete(Ok(())))));
    if passed.await.is_err() {
        // Lets the caller's loop end with the task, instead of running on without pauses.
        std::future::pending::<()>().await;
    }
}
