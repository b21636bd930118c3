//! Moves the task of a session to a compute thread for its long work, and back to a worker thread when it waits.
//!
//! The whole future moves, so long work can borrow whatever the session or its connection has. A session that waits for a
//! lock or for its client occupies no thread. Only a run that needs an answer in its middle waits on its thread.

use std::{
    cell::RefCell,
    future::{Future, poll_fn},
    ops::ControlFlow,
    pin::pin,
    task::{Context, Poll},
    time::Duration,
};

use runtime::{
    Clock,
    compute::{self, ComputePermit},
    panics, task,
};

use sql_types::SqlResult;

use crate::limits::{Canceller, CloseOnDrop};

/// Time after which a session with many short statements lets other sessions use its worker thread.
const TURN: Duration = Duration::from_millis(2);

/// The state of one poll on a worker thread.
#[derive(Default)]
struct Turn {
    /// The time since boot at which the first work of this poll began.
    began: Option<Duration>,
    /// The request to run the next poll on a compute thread.
    handover: Option<(ComputePermit, Canceller)>,
}

thread_local! {
    static CURRENT: RefCell<Option<Turn>> = const { RefCell::new(None) };
    /// The permit with which this compute thread runs a statement.
    static PERMIT: RefCell<Option<ComputePermit>> = const { RefCell::new(None) };
}

/// Ends the turn of this thread when it is dropped, also after a panic.
struct TurnEnd;

impl Drop for TurnEnd {
    fn drop(&mut self) {
        CURRENT.set(None);
        PERMIT.set(None);
    }
}

/// Runs `future`, which uses one session at a time. Elsewhere, a session does its long work on the thread that polls it.
///
/// Returns `None` after a panic on a statement thread. Dropping the returned future stops the running statement.
pub async fn with_statement_threads<F>(future: F) -> Option<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    let (mut future, mut close) = (Box::pin(future), None);
    let output = loop {
        let on_worker = poll_fn(|context| {
            CURRENT.set(Some(Turn::default()));
            let _end = TurnEnd;
            match (future.as_mut().poll(context), CURRENT.take().and_then(|turn| turn.handover)) {
                (Poll::Ready(output), _) => Poll::Ready(ControlFlow::Break(output)),
                (Poll::Pending, None) => Poll::Pending,
                (Poll::Pending, Some(handover)) => {
                    Poll::Ready(ControlFlow::Continue((handover, context.waker().clone())))
                }
            }
        });
        let ((permit, canceller), waker) = match on_worker.await {
            ControlFlow::Break(output) => break output,
            ControlFlow::Continue(handover) => handover,
        };
        close.get_or_insert_with(|| CloseOnDrop(Canceller::default())).0 = canceller;
        let job =
            spawn_on_thread(permit, move || match future.as_mut().poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(output) => ControlFlow::Break(output),
                Poll::Pending => ControlFlow::Continue(future),
            });
        // The next round polls the future at once, so a wake-up during the job is not lost.
        future = match job.await.ok()? {
            ControlFlow::Break(output) => break output,
            ControlFlow::Continue(waiting) => waiting,
        };
    };
    // The session may serve further requests.
    close.iter_mut().for_each(|close| close.0 = Canceller::default());
    Some(output)
}

/// Returns on a compute thread. The caller keeps that thread until it waits for something.
pub(crate) async fn move_to_thread(permit: ComputePermit, canceller: Canceller) {
    CURRENT.with_borrow_mut(|turn| {
        if let Some(turn) = turn {
            turn.handover = Some((permit, canceller));
        }
    });
    task::yield_now().await;
}

/// Runs `body` on a statement thread, which holds `permit` except while it waits.
pub(crate) fn spawn_on_thread<T: Send + 'static>(
    permit: ComputePermit,
    body: impl FnOnce() -> T + Send + 'static,
) -> task::JoinHandle<T> {
    compute::spawn(move || {
        PERMIT.set(Some(permit));
        let _end = TurnEnd;
        panics::inject("postgresql statement thread");
        body()
    })
}

/// Waits for `future` on this statement thread. Meanwhile another statement may use its permit, because the holder of an
/// awaited lock may need one. `permit` waits for the next permit.
pub(crate) fn wait_on_thread<T>(
    future: impl Future<Output = SqlResult<T>>,
    permit: impl Future<Output = SqlResult<ComputePermit>>,
) -> SqlResult<T> {
    let (mut future, mut has_waited) = (pin!(future), false);
    let output = compute::block_on(poll_fn(|context| {
        let poll = future.as_mut().poll(context);
        has_waited |= poll.is_pending() && PERMIT.take().is_some();
        poll
    }));
    if has_waited {
        PERMIT.set(Some(compute::block_on(permit)?));
    }
    output
}

/// Returns true if the caller has had its worker thread for long enough.
pub(crate) fn is_turn_over(clock: &Clock) -> bool {
    CURRENT.with_borrow_mut(|turn| {
        turn.as_mut().is_some_and(|turn| {
            let now = clock.time_since_boot();
            now >= *turn.began.get_or_insert(now) + TURN
        })
    })
}
