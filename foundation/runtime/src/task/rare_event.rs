//! Lets a busy task also wait for events that seldom happen, such as a shutdown, at nearly no cost.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    task::{Context, Poll, Wake, Waker},
};

/// Notes that the future has asked for a poll, and passes the wake-up on to its task.
struct Signal {
    is_woken: AtomicBool,
    task: Waker,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.task.wake_by_ref();
    }
}

/// Awaits `future`, but polls it only after its own wake-ups. A task otherwise polls all that it waits for, whatever has
/// woken it, and most signals take a shared lock for each poll.
pub fn rare_event<F: Future>(mut future: Pin<&mut F>) -> impl Future<Output = F::Output> + Unpin {
    let mut last = None::<Arc<Signal>>;
    poll_fn(move |context| {
        if last.as_ref().is_some_and(|it| !it.is_woken.load(SeqCst) && it.task.will_wake(context.waker())) {
            return Poll::Pending;
        }

        // Each poll has its own signal, so no flag must be cleared while another thread sets it.
        let signal = last.insert(Arc::new(Signal { is_woken: false.into(), task: context.waker().clone() }));
        future.as_mut().poll(&mut Context::from_waker(&Waker::from(signal.clone())))
    })
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, pin::pin};

    use super::*;

    #[test]
    fn the_future_is_polled_only_after_its_own_wakeup_or_for_another_task() {
        let new_task = || Arc::new(Signal { is_woken: false.into(), task: Waker::noop().clone() });
        let (first, second, wakers) = (new_task(), new_task(), RefCell::new(Vec::new()));
        let counted = pin!(poll_fn(|context| {
            wakers.borrow_mut().push(context.waker().clone());
            Poll::<()>::Pending
        }));
        let mut event = rare_event(counted);
        let mut polls_after = |waker: &Waker| {
            assert!(Pin::new(&mut event).poll(&mut Context::from_waker(waker)).is_pending());
            wakers.borrow().len()
        };

        let waker = Waker::from(first.clone());
        assert_eq!([polls_after(&waker), polls_after(&waker)], [1, 1]);
        wakers.borrow()[0].wake_by_ref();
        assert!(first.is_woken.load(SeqCst));
        assert_eq!([polls_after(&waker), polls_after(&waker)], [2, 2]);

        assert_eq!(polls_after(&Waker::from(second.clone())), 3);
        wakers.borrow()[2].wake_by_ref();
        assert!(second.is_woken.load(SeqCst));
    }
}
