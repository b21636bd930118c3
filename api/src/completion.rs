//! Completions: each delivers the answer of one request to a [`CompletionQueue`].
//!
//! A client connection has one queue for all its requests in flight and identifies each request by a tag, so thousands
//! of requests share one allocation and one wake-up. Code that makes one request at a time uses [`completion()`]
//! instead.
//!
//! A completion remembers the [`ClientScope`] in which it was created. So a panic in the code that receives the answer
//! closes only that client's connection, even on the thread of the WAL.

use std::{
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use core_types::Error;
use runtime::panics::ClientScope;
use tokio::sync::oneshot;

/// Receives the answers to requests. Each request is answered once, from any thread, possibly before the call that made
/// the request has returned. The methods must not block, because they run on threads that serve all clients.
pub trait CompletionQueue<T>: Send + Sync {
    /// Receives the answer to the request with this `tag`.
    fn complete(&self, tag: u64, answer: Result<T, Error>);

    /// Called for a proposal just before its entry is applied. [`CompletionQueue::complete`] follows.
    ///
    /// At this point the state machine on this node includes every entry that was acknowledged to any client before the
    /// request was made. It includes no entry that the same thread proposed after this request.
    fn before_apply(&self, tag: u64) {
        let _ = tag;
    }

    /// Returns whether the caller still needs the answers. Long operations check this between their steps, and stop
    /// when the client has disconnected.
    fn is_open(&self) -> bool {
        true
    }
}

/// Answers one request exactly once. A completion that is dropped without an answer reports
/// [`core_types::ErrorKind::Uncertain`], because the request may have taken effect.
pub struct Completion<T: 'static> {
    completions: Option<Arc<dyn CompletionQueue<T>>>,
    tag: u64,
    scope: Option<ClientScope>,
}

impl<T: 'static> Completion<T> {
    /// Creates a completion that delivers its answer to `queue` under `tag`.
    pub fn new(queue: Arc<dyn CompletionQueue<T>>, tag: u64) -> Completion<T> {
        Completion { completions: Some(queue), tag, scope: ClientScope::current() }
    }

    /// Returns whether the caller still waits for the answer ([`CompletionQueue::is_open`]). The request must be
    /// answered in any case.
    pub fn is_awaited(&self) -> bool {
        self.completions.as_ref().is_some_and(|queue| queue.is_open())
    }

    /// Reports that the request's entry is applied next ([`CompletionQueue::before_apply`]).
    pub fn before_apply(&self) {
        if let Some(queue) = &self.completions {
            ClientScope::contain_in(self.scope.as_ref(), || queue.before_apply(self.tag));
        }
    }

    /// Delivers the answer.
    pub fn complete(mut self, answer: Result<T, Error>) {
        self.deliver(answer);
    }

    fn deliver(&mut self, answer: Result<T, Error>) {
        if let Some(queue) = self.completions.take() {
            let tag = self.tag;
            ClientScope::contain_in(self.scope.as_ref(), move || queue.complete(tag, answer));
        }
    }
}

impl<T: 'static> Drop for Completion<T> {
    fn drop(&mut self) {
        // While its own panic unwinds, the client may still hold the lock that its queue needs.
        let is_unwinding =
            || std::thread::panicking() && self.scope.as_ref().is_some_and(ClientScope::has_panicked);
        if self.completions.is_some() && !is_unwinding() {
            self.deliver(Err(Error::uncertain("the node stopped before the outcome was known")));
        }
    }
}

/// Creates a [`Completion`] and the future that receives its answer.
pub fn completion<T: Send + 'static>() -> (Completion<T>, CompletionFuture<T>) {
    let (sender, receiver) = oneshot::channel();
    (
        Completion::new(Arc::new(Single(runtime::sync::ConnectionMutex::new(Some(sender)))), 0),
        CompletionFuture(receiver),
    )
}

/// Calls `request` with a new [`Completion`] at once, and returns the future that receives its answer.
pub fn future_of<T: Send + 'static>(request: impl FnOnce(Completion<T>)) -> CompletionFuture<T> {
    let (completion, future) = completion();
    request(completion);
    future
}

/// Returns a [`Completion`] that calls `next` with the answer, on the thread that delivers it. `next` must not block.
pub fn on_completion<T, F>(next: F) -> Completion<T>
where
    T: 'static,
    F: FnOnce(Result<T, Error>) + Send + 'static,
{
    Completion::new(Arc::new(Continuation(runtime::sync::ConnectionMutex::new(Some(next)))), 0)
}

struct Continuation<F>(runtime::sync::ConnectionMutex<Option<F>>);

impl<T, F: FnOnce(Result<T, Error>) + Send> CompletionQueue<T> for Continuation<F> {
    fn complete(&self, _tag: u64, answer: Result<T, Error>) {
        let next = self.0.lock().take();
        if let Some(next) = next {
            next(answer);
        }
    }
}

struct Single<T>(runtime::sync::ConnectionMutex<Option<oneshot::Sender<Result<T, Error>>>>);

impl<T: Send> CompletionQueue<T> for Single<T> {
    fn complete(&self, _tag: u64, answer: Result<T, Error>) {
        let sender = self.0.lock().take();
        if let Some(sender) = sender {
            // An error means that the receiver was dropped, so nobody needs the answer.
            let _ = sender.send(answer);
        }
    }
}

/// Resolves to the answer of one request.
pub struct CompletionFuture<T>(oneshot::Receiver<Result<T, Error>>);

impl<T> CompletionFuture<T> {
    /// Returns the answer, and blocks the thread until it arrives. For tests and start-up only, never for serving
    /// clients.
    pub fn block(mut self) -> Result<T, Error> {
        if let Ok(answer) = self.0.try_recv() {
            return answer;
        }
        self.0.blocking_recv().unwrap_or_else(|_| Err(lost()))
    }
}

impl<T> Future for CompletionFuture<T> {
    type Output = Result<T, Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map(|received| received.unwrap_or_else(|_| Err(lost())))
    }
}

fn lost() -> Error {
    Error::bug("the answer to a request was lost")
}

#[cfg(test)]
mod tests {
    use core_types::ErrorKind;

    use super::*;

    #[test]
    fn a_dropped_completion_reports_an_uncertain_outcome() {
        let (done, answer) = completion::<()>();
        drop(done);
        assert!(matches!(answer.block(), Err(Error { kind: ErrorKind::Uncertain { .. }, .. })));
    }

    #[test]
    fn an_answer_arrives_once() {
        let (done, answer) = completion();
        done.complete(Ok(7));
        assert_eq!(answer.block(), Ok(7));
    }
}
