//! Lets a protocol answer the requests of a connection in an async function: the request task.
//!
//! The connection's own task still reads the socket, so it notices a client that disconnects during a long request. It
//! calls the protocol's [`RequestSplitter`], and puts the requests into the [`Inbox`] of the request task. The request
//! task writes to the [`Outbox`], and waits for a slow client with [`Outbox::wait_for_room`].
//!
//! Both may be [one task](RequestSplitter::SHARES_TASK), which then reads a request, runs it and answers it in one step.
//!
//! The request task is dropped when the connection ends. The connection is closed when the request task returns or is
//! dropped.

use std::{future::poll_fn, mem, sync::Arc, task::Poll};

use api::Principal;
use bytes::BytesMut;
use core_types::MemoryReservation;
use runtime::sync::{ConnectionMutex, ConnectionMutexGuard};
use tokio::sync::{
    Notify,
    mpsc::{self, error::TryRecvError},
    oneshot,
};

use crate::{BoxFuture, CloseReason, ConnectionContext, ConnectionHandler, MemoryBudget, Outbox};

/// Splits the bytes of a client into requests. The connection's own task calls these methods, so they must not block.
pub trait RequestSplitter: Send + 'static {
    /// A request, as the request task receives it.
    type Request: Send;

    /// True if the request task returns by itself at a shutdown and at the end of the input, perhaps after a last
    /// message. Otherwise, the connection is then closed as soon as no request is in flight.
    const TASK_ENDS_ITSELF: bool = false;

    /// True if the connection's own task also runs the request task. Short requests then cost less, but a long stream of
    /// bytes is no longer read on one core while it is processed on another.
    ///
    /// New requests then call no waker, so each poll of the request task must reach the [`Inbox::receive`] that it awaits.
    const SHARES_TASK: bool = false;

    /// Removes the first request from `input`, and returns it with its memory use in bytes. Returns `None` if the
    /// request is incomplete. The rules for lengths in [`ConnectionHandler::on_data`] apply.
    fn split(&mut self, input: &mut BytesMut) -> Result<Option<(Self::Request, usize)>, CloseReason>;

    /// Returns true if the next request must wait while `requests` with a total of `bytes` are in flight.
    fn is_full(&self, requests: usize, bytes: usize) -> bool;

    /// See [`ConnectionHandler::principal`].
    fn principal(&self) -> Option<Principal>;

    /// See [`ConnectionHandler::on_revoked`].
    fn on_revoked(&mut self, _outbox: &Arc<Outbox>) {}
}

/// Starts `answer` as the request task of a new connection, and returns the handler for [`crate::serve()`].
pub fn spawn_request_task<S: RequestSplitter, F: Future<Output = ()> + Send>(
    context: &ConnectionContext,
    splitter: S,
    answer: impl FnOnce(Inbox<S::Request>) -> F + Send + 'static,
) -> Box<dyn ConnectionHandler> {
    let load = Load { requests: 0, memory: context.budget.pool().reserve(0), is_awaited: false };
    let backlog = Arc::new(Backlog {
        load: ConnectionMutex::new(load),
        shrunk: Notify::new(),
        outbox: context.outbox.clone(),
        budget: context.budget.clone(),
    });
    let (sender, requests) = mpsc::unbounded_channel();
    let inbox = Inbox { requests, backlog: backlog.clone(), shares_task: S::SHARES_TASK };
    let close = CloseOnDrop(context.outbox.clone());
    let work = async move {
        let _close = close;
        answer(inbox).await;
    };

    let (is_open, closed) = oneshot::channel();
    let work: Option<BoxFuture<()>> = if S::SHARES_TASK {
        Some(Box::pin(work))
    } else {
        let work = Box::pin(work);
        runtime::task::spawn_for_client(async move {
            runtime::select! {
                () = work => {}
                _ = closed => {}
            }
        });
        None
    };
    Box::new(TaskHandler {
        splitter,
        backlog,
        work,
        sender: Some(sender),
        has_unread_requests: false,
        has_input_ended: false,
        _is_open: is_open,
    })
}

struct CloseOnDrop(Arc<Outbox>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Gives the request task the requests of its client, in order.
pub struct Inbox<R> {
    requests: mpsc::UnboundedReceiver<(R, RequestGuard)>,
    backlog: Arc<Backlog>,
    shares_task: bool,
}

impl<R> Inbox<R> {
    /// Returns the next request, or `None` at the end of the input. Dropping the future loses no request.
    pub async fn receive(&mut self) -> Option<(R, RequestGuard)> {
        poll_fn(|context| {
            if !self.shares_task {
                return self.requests.poll_recv(context);
            }

            // A wake-up would make the task run a second time for each request.
            match self.requests.try_recv() {
                Err(TryRecvError::Empty) => Poll::Pending,
                received => Poll::Ready(received.ok()),
            }
        })
        .await
    }

    /// Makes the connection's own task ask the splitter again for its principal, and whether it is full.
    pub fn report_login(&self) {
        self.backlog.outbox.report_handler_change();
    }

    /// Returns a future that waits until no request is in flight. The future does not borrow the inbox.
    pub fn wait_until_idle(&self) -> impl Future<Output = ()> + use<R> {
        let backlog = self.backlog.clone();
        async move {
            loop {
                let shrunk = backlog.shrunk.notified();
                if backlog.watch_requests() == 0 {
                    return;
                }
                shrunk.await;
            }
        }
    }
}

/// Keeps a request in flight, and its memory reserved. Drop the guard after [`Outbox::write`] has returned with the
/// response. Dropping it may lock the outbox.
pub struct RequestGuard {
    backlog: Arc<Backlog>,
    bytes: usize,
}

impl RequestGuard {
    fn new(backlog: &Arc<Backlog>, bytes: usize) -> RequestGuard {
        let load = &mut *backlog.lock();
        load.requests += 1;
        load.memory.move_to(backlog.budget.pool());
        load.memory.resize(load.memory.bytes() + bytes);
        RequestGuard { backlog: backlog.clone(), bytes }
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        let is_awaited = {
            let load = &mut *self.backlog.lock();
            load.requests -= 1;
            load.memory.resize(load.memory.bytes() - self.bytes);
            mem::take(&mut load.is_awaited)
        };
        if is_awaited {
            self.backlog.outbox.report_handler_change();
            self.backlog.shrunk.notify_waiters();
        }
    }
}

/// Counts the requests in flight, for both tasks.
struct Backlog {
    load: ConnectionMutex<Load>,
    shrunk: Notify,
    outbox: Arc<Outbox>,
    budget: Arc<MemoryBudget>,
}

struct Load {
    requests: usize,
    memory: MemoryReservation,
    /// True if a task waits for the end of a request. Most requests end without a wake-up.
    is_awaited: bool,
}

impl Backlog {
    /// Returns the number of requests in flight, and asks for a wake-up when the next one ends.
    fn watch_requests(&self) -> usize {
        let mut load = self.lock();
        load.is_awaited = true;
        load.requests
    }

    fn lock(&self) -> ConnectionMutexGuard<'_, Load> {
        self.load.lock()
    }
}

struct TaskHandler<S: RequestSplitter> {
    splitter: S,
    backlog: Arc<Backlog>,
    /// The request task, until the connection's own task takes it.
    work: Option<BoxFuture<()>>,
    /// `None` after the client's last request.
    sender: Option<mpsc::UnboundedSender<(S::Request, RequestGuard)>>,
    has_unread_requests: bool,
    has_input_ended: bool,
    /// Ends the request task when it is dropped.
    _is_open: oneshot::Sender<()>,
}

impl<S: RequestSplitter> ConnectionHandler for TaskHandler<S> {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        self.has_unread_requests = false;
        while !input.is_empty()
            && let Some(sender) = &self.sender
        {
            if self.is_full() {
                self.has_unread_requests = true;
                return Ok(());
            }
            let Some((request, bytes)) = self.splitter.split(input)? else { break };
            // Sending fails only if the request task wants no more requests.
            let _ = sender.send((request, RequestGuard::new(&self.backlog, bytes)));
        }
        if self.has_input_ended {
            self.sender = None;
        }
        Ok(())
    }

    fn take_work(&mut self) -> Option<BoxFuture<()>> {
        self.work.take()
    }

    fn on_end_of_input(&mut self) {
        self.has_input_ended = true;
        if !self.has_unread_requests {
            self.sender = None;
        }
    }

    fn principal(&self) -> Option<Principal> {
        self.splitter.principal()
    }

    fn on_revoked(&mut self) {
        self.splitter.on_revoked(&self.backlog.outbox);
    }

    fn in_flight(&self) -> usize {
        self.backlog.watch_requests() + usize::from(S::TASK_ENDS_ITSELF || self.has_unread_requests)
    }

    fn is_full(&self) -> bool {
        let mut load = self.backlog.lock();
        let is_full = self.splitter.is_full(load.requests, load.memory.bytes());
        load.is_awaited |= is_full;
        is_full
    }

    fn has_unread_requests(&self) -> bool {
        self.has_unread_requests
    }
}

#[cfg(test)]
mod tests;
