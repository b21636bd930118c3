//! Marks the work for one client, on whichever thread it runs.

use std::{
    cell::RefCell,
    future::{Future, poll_fn},
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::Poll,
    time::Duration,
};

use futures_util::task::AtomicWaker;

use super::CRITICAL_DEPTH;
use crate::clock::read_clock;

/// Duration from which one poll of a client's task counts as slow. Such work belongs on a compute thread.
const SLOW_STEP: Duration = Duration::from_millis(50);

thread_local! {
    /// The innermost scope of this thread, with the number of critical sections around it.
    static CURRENT: RefCell<Option<(ClientScope, usize)>> = const { RefCell::new(None) };
}

/// Contains the panics of the work for one connection. Clones belong to the same connection.
#[derive(Clone, Debug)]
pub struct ClientScope(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    protocol: &'static str,
    has_panicked: AtomicBool,
    /// Wakes the task in [`ClientScope::run_connection`].
    connection: AtomicWaker,
}

impl ClientScope {
    /// Creates the scope of a new connection. `protocol` names it in metrics and in the log.
    pub fn new(protocol: &'static str) -> ClientScope {
        let (has_panicked, connection) = Default::default();
        ClientScope(Arc::new(Shared { protocol, has_panicked, connection }))
    }

    /// Returns the scope in which this thread works. Returns `None` outside of all scopes, and in a critical section.
    pub fn current() -> Option<ClientScope> {
        let innermost = CURRENT.try_with(|current| match &*current.try_borrow().ok()? {
            Some((scope, depth)) if CRITICAL_DEPTH.get() <= *depth => Some(scope.clone()),
            _ => None,
        });
        innermost.ok().flatten()
    }

    /// Returns true from the moment of a panic, before its stack unwinds. The connection must then send nothing more.
    #[inline]
    pub fn has_panicked(&self) -> bool {
        self.0.has_panicked.load(Ordering::Acquire)
    }

    /// Runs `body` in this scope, even within a critical section. Returns `None` if `body` panics.
    pub fn contain<T>(&self, body: impl FnOnce() -> T) -> Option<T> {
        let outer = CURRENT.replace(Some((self.clone(), CRITICAL_DEPTH.get())));
        let result = catch_unwind(AssertUnwindSafe(body));
        CURRENT.set(outer);
        match result {
            Ok(output) => Some(output),
            Err(_) if self.has_panicked() => None,
            // No hook has recorded the panic, so this is a test, which must fail.
            Err(payload) => resume_unwind(payload),
        }
    }

    /// Runs `body` as [`ClientScope::contain`] does, or as it is if there is no `scope`.
    #[inline]
    pub fn contain_in<T>(scope: Option<&ClientScope>, body: impl FnOnce() -> T) -> Option<T> {
        match scope {
            Some(scope) => scope.contain(body),
            None => Some(body()),
        }
    }

    /// Runs the connection's own task, which `start` creates. Returns `None` as soon as any work in this scope panics.
    pub async fn run_connection<F: Future>(&self, start: impl FnOnce() -> F) -> Option<F::Output> {
        // A future that is an argument would take its memory twice.
        let mut future = pin!(Some(start()));
        let output = poll_fn(|context| {
            self.0.connection.register(context.waker());
            match future.as_mut().as_pin_mut().filter(|_| !self.has_panicked()) {
                Some(future) => self.step(|| future.poll(context)),
                None => Poll::Ready(None),
            }
        })
        .await;
        // Destructors may meet the half-changed state of the connection, and panic too.
        self.contain(|| future.set(None));
        output
    }

    /// Polls a future in this scope. The result is `None` if the future panics.
    pub(crate) fn step<T>(&self, poll: impl FnOnce() -> Poll<T>) -> Poll<Option<T>> {
        let began = read_clock(libc::CLOCK_MONOTONIC_COARSE);
        let polled = self.contain(poll);
        let took = read_clock(libc::CLOCK_MONOTONIC_COARSE).saturating_sub(began);
        if took >= SLOW_STEP {
            self.record_slow_step(took);
        }
        polled.map_or(Poll::Ready(None), |polled| polled.map(Some))
    }

    #[cold]
    fn record_slow_step(&self, took: Duration) {
        metrics::counter!("holdfast_protocol_slow_steps_total", "protocol" => self.protocol()).increment(1);
        tracing::info!(protocol = self.protocol(), ?took, "one client has occupied a worker thread");
    }

    pub(super) fn protocol(&self) -> &'static str {
        self.0.protocol
    }

    pub(super) fn record_panic(&self) {
        self.0.has_panicked.store(true, Ordering::Release);
        metrics::counter!("holdfast_panics_total", "protocol" => self.protocol()).increment(1);
        self.0.connection.wake();
    }
}
