//! Limits the compute threads of one protocol, and keeps some of them free for other users.

use std::{
    collections::BTreeMap,
    future::Future,
    sync::{Arc, Weak},
    task::{Context, Poll, Wake, Waker},
};

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::{sync::Mutex, task::RuntimeHandle};

/// Runs jobs on compute threads, in the order of their arrival. One user gets at most three quarters of the threads.
#[derive(Debug)]
pub struct ComputeQueue {
    threads: Arc<Semaphore>,
    threads_per_user: usize,
    /// The threads that each user with a job may still take.
    users: Mutex<BTreeMap<String, Weak<Semaphore>>>,
}

/// Allows one job. The next job of the queue may start when this value is dropped.
#[derive(Debug)]
pub struct ComputePermit {
    _of_user: Option<OwnedSemaphorePermit>,
    _of_queue: Option<OwnedSemaphorePermit>,
}

impl ComputeQueue {
    /// Creates a queue that runs up to `threads` jobs at a time.
    pub fn new(threads: usize) -> ComputeQueue {
        let threads_per_user = (threads * 3 / 4).max(1);
        ComputeQueue { threads: Arc::new(Semaphore::new(threads)), threads_per_user, users: Mutex::default() }
    }

    /// Waits until `user` may start a job. Clients without a login, and the node itself, may take all threads.
    pub async fn acquire(&self, user: Option<&str>) -> ComputePermit {
        let of_user = match user {
            Some(user) => self.threads_of(user).acquire_owned().await.ok(),
            None => None,
        };
        ComputePermit { _of_user: of_user, _of_queue: self.threads.clone().acquire_owned().await.ok() }
    }

    fn threads_of(&self, user: &str) -> Arc<Semaphore> {
        let mut users = self.users.lock();
        users.get(user).and_then(Weak::upgrade).unwrap_or_else(|| {
            let threads = Arc::new(Semaphore::new(self.threads_per_user));
            users.retain(|_, threads| threads.strong_count() > 0);
            users.insert(user.to_owned(), Arc::downgrade(&threads));
            threads
        })
    }

    /// Returns the result of `job`, or `None` if it panics. A job that has begun keeps its thread even if this future is
    /// dropped. Outside of an async runtime, the calling thread runs the job.
    pub async fn run<T: Send + 'static>(
        &self,
        user: Option<&str>,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        if RuntimeHandle::current().is_none() {
            return Some(job());
        }
        let permit = self.acquire(user).await;
        super::spawn(move || (job(), permit).0).await.ok()
    }

    /// Runs each poll of `future` as a job. The future takes no thread while it waits.
    pub async fn run_future<F>(&self, user: Option<&str>, future: F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (mut future, wakeup) = (Box::pin(future), Arc::new(Wakeup(Notify::new())));
        loop {
            let waker = Waker::from(wakeup.clone());
            let poll = move || match future.as_mut().poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(output) => Ok(output),
                Poll::Pending => Err(future),
            };
            match self.run(user, poll).await? {
                Ok(output) => return Some(output),
                Err(pending) => future = pending,
            }
            wakeup.0.notified().await;
        }
    }
}

/// Remembers that a future wants its next poll.
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use futures_util::FutureExt;

    use super::*;
    use crate::compute::is_compute_thread;

    #[test]
    fn one_user_leaves_a_thread_to_the_others() {
        let queue = ComputeQueue::new(4);
        let acquire = |user| queue.acquire(Some(user)).now_or_never();
        let mut first: Vec<_> = std::iter::from_fn(|| acquire("first")).collect();
        let second: Vec<_> = std::iter::from_fn(|| acquire("second")).collect();
        assert_eq!((first.len(), second.len()), (3, 1));
        first.pop();
        assert!(acquire("second").is_some());
    }

    #[test]
    fn a_future_runs_on_compute_threads_before_and_after_it_waits() {
        let future = async {
            let before = is_compute_thread();
            crate::time::sleep(Duration::from_millis(1)).await;
            crate::task::yield_now().await;
            before && is_compute_thread()
        };
        let output = crate::task::runtime(1).unwrap().block_on(ComputeQueue::new(1).run_future(None, future));
        assert_eq!(output, Some(true));
    }
}
