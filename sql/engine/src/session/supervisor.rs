//! Runs the pieces of a statement's work within its limits, and decides on which thread each piece runs.
//!
//! A piece begins on the connection's worker thread. If it turns out to be long, it is repeated on a statement thread.

use std::{
    future::{Future, poll_fn},
    pin::pin,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use futures_util::future::BoxFuture;
use runtime::{compute::is_compute_thread, request_memory, task};
use sql_types::{LONG_WORK_STEPS, SqlError, SqlResult, WorkStop, supervise};

use super::boxing::boxed;
use crate::{
    executor::Services,
    interruption::Interruption,
    limits::{Canceller, timeout_error},
    statement_threads::{is_turn_over, move_to_thread},
};

/// Number of steps from which work on a worker thread also reads the clock. A read by key has fewer.
const TIMED_STEPS: usize = 2048;
/// Time after which work leaves its worker thread, even if it has counted few steps.
const MAX_WORKER_TIME: Duration = Duration::from_millis(5);

/// Applies the limits of one statement or message: its time, its memory, and requests to cancel it.
#[derive(Clone)]
pub struct Supervisor {
    pub(super) services: Arc<Services>,
    /// Replaces the canceller of the session for a query that runs beside the session's statements.
    own_canceller: Option<Canceller>,
    /// The time since boot at which the work must stop.
    pub(super) deadline: Option<Duration>,
    /// `false` if only the end of the connection stops the work.
    is_cancellable: bool,
}

impl Supervisor {
    pub(super) fn new(services: Arc<Services>) -> Supervisor {
        Supervisor { services, own_canceller: None, deadline: None, is_cancellable: true }
    }

    /// Returns the supervisor of a query that only `canceller` stops. The statements that read its rows have the timeouts.
    pub(super) fn of_stream(services: Arc<Services>, canceller: Canceller) -> Supervisor {
        Supervisor { own_canceller: Some(canceller), ..Supervisor::new(services) }
    }

    fn canceller(&self) -> &Canceller {
        self.own_canceller.as_ref().unwrap_or(&self.services.canceller)
    }

    /// Returns the supervisor for work after a commit, which neither a timeout nor a request to cancel may stop.
    pub fn after_commit(self) -> Supervisor {
        Supervisor { deadline: None, is_cancellable: false, ..self }
    }

    /// Runs `work`, which counts its steps with [`sql_types::count_steps`]. A first call of `work` may be stopped at any
    /// count, and is then followed by a second call on a statement thread.
    ///
    /// # Errors
    /// Those of `work`, 57014 after a cancellation or a timeout, and 53200 if memory is short.
    pub async fn run<T, E: From<SqlError>>(&self, mut work: impl FnMut() -> Result<T, E>) -> Result<T, E> {
        match self.attempt(!is_compute_thread(), &mut work) {
            Ok(result) => return result,
            Err(WorkStop::Error(error)) => return Err(error.into()),
            Err(WorkStop::NeedsThread) => {}
        }
        self.run_once(work).await
    }

    /// Runs `work`, which cannot be repeated, on a statement thread.
    pub(super) async fn run_once<T, E: From<SqlError>>(
        &self,
        work: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        self.leave_worker().await?;
        self.attempt(false, work).unwrap_or_else(|stop| Err(Interruption::from(stop).into_error().into()))
    }

    /// Runs `work` once on this thread, with a meter for its memory.
    pub(super) fn attempt<T>(&self, must_be_short: bool, work: impl FnOnce() -> T) -> Result<T, WorkStop> {
        let (supervisor, mut timed_since) = (self.clone(), None);
        let check = move |steps| {
            supervisor.check_stop().map_err(WorkStop::Error)?;
            if !must_be_short || steps < TIMED_STEPS {
                return Ok(());
            }
            let now = supervisor.services.clock.time_since_boot();
            let is_long =
                steps >= LONG_WORK_STEPS || now >= *timed_since.get_or_insert(now) + MAX_WORKER_TIME;
            if is_long { Err(WorkStop::NeedsThread) } else { Ok(()) }
        };

        // Long work needs a meter of its own, because it may run beside the session's statements.
        let own_meter = (!must_be_short).then(|| self.services.memory.meter());
        own_meter.as_ref().unwrap_or(&self.services.short_work_meter).measure(|| {
            let outcome = supervise(check, work);
            request_memory::exclude_all();
            outcome
        })
    }

    /// Lets other sessions run, if this one has had its worker thread for long enough.
    pub async fn share_worker(&self) {
        if is_turn_over(&self.services.clock) {
            task::yield_now().await;
        }
    }

    /// Returns on a statement thread, as soon as the user may take one. The next wait of the caller ends its stay.
    ///
    /// # Errors
    /// 57014 after a cancellation or a timeout.
    pub async fn leave_worker(&self) -> SqlResult<()> {
        if !is_compute_thread() {
            let Services { threads, user, canceller, .. } = &*self.services;
            let permit = boxed(|| self.wait_for(threads.acquire(user.as_deref()))).await?;
            move_to_thread(permit, canceller.clone()).await;
        }
        Ok(())
    }

    /// Fails if the statement must stop.
    pub(super) fn check_stop(&self) -> SqlResult<()> {
        let (canceller, clock) = (self.canceller(), &self.services.clock);
        if self.is_cancellable {
            canceller.check()?
        } else {
            canceller.check_open()?
        }
        if self.deadline.is_some_and(|deadline| clock.time_since_boot() >= deadline) {
            return Err(timeout_error());
        }
        Ok(())
    }

    /// Waits for `future`, unless the statement must stop before.
    pub(super) async fn wait_for<T>(&self, future: impl Future<Output = T>) -> SqlResult<T> {
        let mut future = pin!(future);
        // Most futures are ready at once, and need no timer and no place among those that a cancellation wakes.
        let mut stop: Option<BoxFuture<'_, SqlError>> = None;
        poll_fn(|context| {
            if let Poll::Ready(output) = future.as_mut().poll(context) {
                return Poll::Ready(Ok(output));
            }
            stop.get_or_insert_with(|| boxed(|| self.stopped())).as_mut().poll(context).map(Err)
        })
        .await
    }

    /// Waits until the statement must stop, and returns its error.
    async fn stopped(&self) -> SqlError {
        let time_left = self.deadline.map(|deadline| self.services.clock.time_until(deadline));
        let deadline = async move {
            match time_left {
                Some(time) => runtime::time::sleep(time).await,
                None => std::future::pending().await,
            }
        };
        runtime::select! {
            error = self.canceller().cancelled(), if self.is_cancellable => error,
            () = deadline => timeout_error(),
        }
    }
}
