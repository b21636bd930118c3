//! Polls the [work](crate::ConnectionHandler::take_work) of a handler within the task of its connection.
//!
//! The connections of a listener count how many of them are ready to run. While others are, a connection lets them run before it
//! sends. A thread then runs several requests, and afterwards sends several responses. Each of both steps so finds its code
//! in the processor's caches, from which the other step would push it out. A lone client waits for nobody.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicIsize, Ordering::SeqCst},
    },
    task::{Context, Wake, Waker},
};

use runtime::task::yield_now;

use crate::BoxFuture;

/// Counts the connections of a listener that were woken and have not run yet. It may be negative for a moment.
pub(crate) type ReadyConnections = Arc<AtomicIsize>;

/// Receives the wake-ups of a connection's work and of its socket, and passes them on to its task.
struct Signal {
    is_woken: AtomicBool,
    ready: ReadyConnections,
    task: Waker,
}

impl Signal {
    /// Sets the flag without a wake-up, and takes an earlier wake-up off the count.
    fn replace(&self, is_woken: bool) -> bool {
        let was_woken = self.is_woken.swap(is_woken, SeqCst);
        if was_woken {
            self.ready.fetch_sub(1, SeqCst);
        }
        was_woken
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_woken.swap(true, SeqCst) {
            self.ready.fetch_add(1, SeqCst);
        }
        self.task.wake_by_ref();
    }
}

pub(crate) struct ConnectionWork {
    /// `None` after its end.
    future: Option<BoxFuture<()>>,
    signal: Arc<Signal>,
    /// The waker of `signal`.
    pub(crate) waker: Waker,
    /// True if the handler has got input, or its end, since the last poll.
    pub(crate) has_news: bool,
    /// True if other tasks could run since the last poll.
    pub(crate) has_slept: bool,
}

impl ConnectionWork {
    /// Prepares the work of the connection that `task` wakes.
    pub(crate) fn new(future: BoxFuture<()>, ready: ReadyConnections, task: Waker) -> ConnectionWork {
        let signal = Arc::new(Signal { is_woken: AtomicBool::new(false), ready, task });
        let waker = Waker::from(signal.clone());
        ConnectionWork { future: Some(future), signal, waker, has_news: true, has_slept: true }
    }

    /// Returns whether the task must call [`ConnectionWork::run`] instead of sleeping.
    pub(crate) fn is_due(&self) -> bool {
        self.signal.is_woken.load(SeqCst)
    }

    /// Polls the work if something has happened since the last poll. The caller then sends its responses.
    pub(crate) async fn run(&mut self) {
        if !self.has_news && !self.is_due() {
            return;
        }

        // Work that has yielded must not go on at once, or its client could keep the thread to itself.
        if !self.has_slept {
            yield_now().await;
        }
        self.signal.replace(false);
        self.has_news = false;
        self.future.take_if(|future| future.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready());
        self.has_slept = false;
    }

    /// Lets the other connections run first that are ready now.
    pub(crate) async fn let_others_run(&mut self) {
        if self.signal.ready.load(SeqCst) > isize::from(self.is_due()) {
            yield_now().await;
            self.has_slept = true;
        }
    }
}

impl Drop for ConnectionWork {
    fn drop(&mut self) {
        // The flag stays set, so that a later wake-up does not count.
        self.signal.replace(true);
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, pin::pin, task::Poll};

    use super::*;

    /// Returns work that yields for ever, and counts its polls.
    fn yielding(ready: &ReadyConnections) -> (ConnectionWork, Arc<AtomicIsize>) {
        let polls = Arc::new(AtomicIsize::new(0));
        let counted = polls.clone();
        let future = poll_fn(move |context| {
            counted.fetch_add(1, SeqCst);
            context.waker().wake_by_ref();
            Poll::Pending
        });
        (ConnectionWork::new(Box::pin(future), ready.clone(), Waker::noop().clone()), polls)
    }

    /// Runs a future, and returns how often it has given up its thread.
    fn yields(future: impl Future<Output = ()>) -> usize {
        let mut future = pin!(future);
        (0..)
            .take_while(|_| future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending())
            .count()
    }

    #[test]
    fn work_that_yields_goes_on_only_after_its_task_has_yielded() {
        let (mut work, polls) = yielding(&ReadyConnections::default());
        assert_eq!([yields(work.run()), yields(work.run()), yields(work.run())], [0, 1, 1]);
        assert_eq!(polls.load(SeqCst), 3);
    }

    #[test]
    fn a_connection_waits_only_while_another_one_is_ready() {
        let ready = ReadyConnections::default();
        let (mut own, other) = (yielding(&ready).0, yielding(&ready).0);
        yields(own.run());
        assert_eq!(yields(own.let_others_run()), 0, "its own wake-up does not count");

        let waker = other.waker.clone();
        waker.wake_by_ref();
        waker.wake_by_ref();
        assert_eq!(yields(own.let_others_run()), 1);

        drop(other);
        waker.wake();
        assert_eq!(yields(own.let_others_run()), 0, "a connection that has ended is never ready");
        drop(own);
        assert_eq!(ready.load(SeqCst), 0);
    }
}
