//! Gives a job of a [stepped process](Process::stepped) a real thread, so that the job can wait in its middle.
//!
//! The thread takes turns with the simulation: it runs only during a poll of its task, and that poll waits for it. So
//! the two never run at the same time, and the system's scheduler has no influence on a run.

use std::{
    cell::RefCell,
    future::poll_fn,
    panic::resume_unwind,
    pin::pin,
    sync::mpsc::{self, Receiver, Sender},
    task::{Context, Poll, Waker},
    thread,
};

use super::Process;
use crate::boxed::BoxJob;

/// Lets the thread run, with the waker of its task. `None` tells the thread that its process has ended.
type Turn = Option<Waker>;

/// The task's side of a job.
struct JobTask<T> {
    turns: Sender<Turn>,
    /// Gets a message whenever the job waits, and closes when the thread ends.
    waits: Receiver<()>,
    thread: Option<thread::JoinHandle<T>>,
}

/// The thread's side of a job.
struct JobThread {
    turns: Receiver<Turn>,
    waits: Sender<()>,
    waker: Waker,
}

thread_local! {
    static JOB: RefCell<Option<JobThread>> = const { RefCell::new(None) };
}

/// Returns the result of `job`, which may call [`block_on`]. A panic of the job becomes a panic of this future.
pub(crate) async fn run<T: Send + 'static>(process: Process, stack_bytes: usize, job: BoxJob<T>) -> T {
    let (turn_sender, turns) = mpsc::channel();
    let (waits, wait_receiver) = mpsc::channel();

    // The thread does nothing before its first turn, which follows at once.
    let own_process = process.clone();
    let body = move || {
        let waker = await_turn(&turns);
        JOB.set(Some(JobThread { turns, waits, waker }));
        let _here = own_process.enter();
        job()
    };
    let thread = thread::Builder::new().stack_size(stack_bytes).spawn(body);
    let thread = Some(thread.expect("the system can start a thread"));

    let mut task = JobTask { turns: turn_sender, waits: wait_receiver, thread };
    poll_fn(move |context| {
        let poll = task.give_turn(context.waker());
        process.lock().has_thread_waited |= poll.is_pending();
        poll
    })
    .await
}

impl<T> JobTask<T> {
    /// Lets the thread run until it waits or ends.
    fn give_turn(&mut self, waker: &Waker) -> Poll<T> {
        self.turns.send(Some(waker.clone())).expect("the thread waits for its turn");
        if self.waits.recv().is_ok() {
            return Poll::Pending;
        }

        let thread = self.thread.take().expect("nobody polls a future after its end");
        Poll::Ready(thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
    }
}

/// Unwinds the stack of a job that still waits. Its destructors must end before the simulation goes on.
impl<T> Drop for JobTask<T> {
    fn drop(&mut self) {
        if let Some(thread) = self.thread.take() {
            let _ = self.turns.send(None);
            let _ = thread.join();
        }
    }
}

/// Waits for `future` in a job. Meanwhile the simulation goes on.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    JOB.with_borrow_mut(|job| {
        let job = job.as_mut().expect("only the thread of a job waits");
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&job.waker)) {
                return output;
            }
            job.waits.send(()).expect("the task waits for the end of this turn");
            job.waker = await_turn(&job.turns);
        }
    })
}

/// Waits until the task is polled. Unwinds the thread if the task was dropped instead, without calling the panic hook.
fn await_turn(turns: &Receiver<Turn>) -> Waker {
    turns.recv().ok().flatten().unwrap_or_else(|| resume_unwind(Box::new("the process has ended")))
}
