//! Implements [`Outbox`], which collects the responses for one client until they are sent.
//!
//! Any thread may push responses. The first push wakes the connection's task. Until the task runs, later pushes only
//! append to the buffer, and the task sends all of them with one write. The task takes the whole buffer and leaves an
//! empty one, so a push never waits for the socket.
//!
//! A thread may complete many responses in one batch of work ([`runtime::deferred_wakeups`]). At the end of the batch,
//! the thread wakes each connection's task once.
//!
//! There is one exception: if all responses of the batch are for one connection, and the task of this connection sleeps
//! and has nothing to do but send them, the thread sends the responses itself ([`DirectWriter`]). A client that sends
//! one request at a time then gets its response earlier, because no other thread has to wake up first. If the responses
//! are for several connections, the thread wakes the tasks instead. Writing to many sockets would delay the thread's
//! next batch, which is often the next batch of the write-ahead log. [`Outbox::push_parts`] also sends a large response
//! itself, to save its copy.
//!
//! The responses are in one byte buffer and not in a bounded queue of messages. Such a queue would need an allocation
//! for each message, and would limit the number of messages instead of their memory.
//!
//! In some protocols, responses that are sent together have a common header and checksum. A [`Sealer`] adds them just
//! before the responses are sent. The outbox leaves space for the header, so that the responses need not be moved.

use std::{
    io::{self, IoSlice},
    mem,
    sync::{Arc, Weak},
    task::{Context, Poll, Waker},
};

use core_types::MemoryReservation;
use runtime::{
    deferred_wakeups::{self, DeferredWakeup},
    net::WriteHalf,
    panics::ClientScope,
    request_memory,
    sync::{ConnectionMutex, ConnectionMutexGuard},
};
use tokio::sync::Notify;

use crate::{MemoryBudget, counters::ConnectionMetrics};

/// Maximum capacity of an empty buffer that is kept for the next response, in bytes. A larger buffer is freed.
pub(crate) const KEEP: usize = 1 << 10;
/// Maximum number of bytes that are sealed while the outbox is locked. Sealing may include compression, and other
/// threads must not wait long for the outbox.
const SEAL_LOCKED_MAX: usize = 32 << 10;
/// Size from which on copying a response costs more than a system call of its own, in bytes.
const UNCOPIED_BYTES: usize = 64 << 10;

/// Collects the responses for one client until they are sent.
pub struct Outbox {
    budget: Arc<MemoryBudget>,
    /// See [`crate::ConnectionLimits::max_unsent_bytes`].
    limit: usize,
    /// See [`crate::ConnectionLimits::read_pause_bytes`].
    pause: usize,
    direct_writer: Option<DirectWriter>,
    /// After a panic in this scope, the responses may be incomplete or wrong, and are not sent.
    scope: Option<ClientScope>,
    state: ConnectionMutex<State>,
    /// Wakes the tasks in [`Outbox::wait_for_room`].
    room: Notify,
}

/// Adds a common header and checksum to the responses that an outbox sends together.
#[derive(Clone, Copy, Debug)]
pub struct Sealer {
    /// Number of bytes that the outbox leaves free before the first response, for a header.
    pub header_bytes: usize,
    /// Adds header and checksum to the bytes after the given position, which are the free bytes and the responses. The
    /// function may change the number of bytes.
    pub seal: fn(&mut Vec<u8>, usize),
}

/// Writes plaintext responses directly to the socket, from any thread. The reference to the socket is weak, because the
/// connection's task owns the socket.
pub(crate) struct DirectWriter {
    pub(crate) socket: Weak<WriteHalf>,
    pub(crate) metrics: Arc<ConnectionMetrics>,
}

/// Says which events wake the connection's task while it sleeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WakeCondition {
    /// Only the end of the connection wakes the task. Used while the socket is blocked, because the task could not send
    /// new responses anyway.
    CloseOnly,
    /// Every pushed response wakes the task.
    Pushes,
    /// Every pushed response wakes the task, unless the pushing thread can send the response itself. Used while the
    /// task has nothing to do but send responses.
    Sending,
}

struct State {
    /// Responses that the connection's task has not taken yet.
    waiting: Vec<u8>,
    sealer: Option<Sealer>,
    /// Number of bytes at the front of `waiting` that the sealer must not change any more.
    sealed: usize,
    /// Number of bytes that the task has taken but not sent yet.
    taken: usize,
    /// Memory of the waiting and the taken bytes.
    memory: MemoryReservation,
    /// True if the socket did not accept all bytes at the last attempt.
    blocked: bool,
    close_state: CloseState,
    /// Waker of the connection's task, if the task sleeps.
    sleeper: Option<Waker>,
    wake_condition: WakeCondition,
    /// True if a wake-up is deferred until the end of a batch of work.
    is_wakeup_deferred: bool,
    /// True if the connection's task must look at its handler again, although there may be no response.
    has_handler_changed: bool,
    /// Highest number of unsent bytes for which a task waits in [`Outbox::wait_for_room`].
    awaited_bytes: Option<usize>,
}

impl State {
    fn unsent(&self) -> usize {
        self.waiting.len() + self.taken
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseState {
    /// The connection is open.
    Open,
    /// The connection must be closed after all responses were sent.
    AfterSending,
    /// Too many bytes are unsent. The connection must be closed at once.
    Overflow,
    /// The connection has ended. Pushes are ignored.
    Gone,
}

impl Outbox {
    /// Creates an outbox. With a `direct_writer`, the threads that push responses may also send them.
    pub(crate) fn new(
        budget: Arc<MemoryBudget>,
        limit: usize,
        pause: usize,
        direct_writer: Option<DirectWriter>,
    ) -> Outbox {
        let state = State {
            waiting: Vec::new(),
            sealer: None,
            sealed: 0,
            taken: 0,
            memory: budget.pool().reserve(0),
            blocked: false,
            close_state: CloseState::Open,
            sleeper: None,
            wake_condition: WakeCondition::Pushes,
            is_wakeup_deferred: false,
            has_handler_changed: false,
            awaited_bytes: None,
        };
        budget.join();
        Outbox {
            budget,
            limit,
            pause,
            direct_writer,
            scope: ClientScope::current(),
            state: ConnectionMutex::new(state),
            room: Notify::new(),
        }
    }

    /// Creates an outbox without a connection, for tests of connection handlers. [`Outbox::drain`] returns the pushed
    /// bytes.
    pub fn detached() -> Outbox {
        Outbox::new(Arc::new(MemoryBudget::new(usize::MAX)), usize::MAX, usize::MAX, None)
    }

    /// Removes and returns all bytes that were pushed. Only for an outbox created by [`Outbox::detached`].
    pub fn drain(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.take(&mut bytes);
        self.sent(bytes.len());
        bytes
    }

    /// Appends `bytes` to the responses that will be sent.
    pub fn push(self: &Arc<Self>, bytes: &[u8]) {
        self.write(|out| out.extend_from_slice(bytes));
    }

    /// Appends a response that consists of `parts`. If it is large and no other response waits, this thread
    /// sends it, and copies only what the socket does not accept.
    pub fn push_parts(self: &Arc<Self>, mut parts: &mut [IoSlice<'_>]) {
        let size = |parts: &[IoSlice<'_>]| parts.iter().map(|part| part.len()).sum::<usize>();
        let state = self.lock();
        if size(parts) >= UNCOPIED_BYTES
            && state.waiting.is_empty()
            && state.sealer.is_none()
            && self.may_write_directly(&state)
            && let Some(sent) = self.write_directly(|socket| socket.try_write_vectored(parts))
        {
            IoSlice::advance_slices(&mut parts, sent);
        }
        self.append(state, |out| {
            out.reserve(size(parts));
            parts.iter().for_each(|part| out.extend_from_slice(part));
        });
    }

    /// Lets `encode` append a response directly to the outbox's buffer. Compared with [`Outbox::push`], this saves a
    /// copy if the response is built piece by piece. `encode` must only append, and runs while the outbox is locked.
    pub fn write<R>(self: &Arc<Self>, encode: impl FnOnce(&mut Vec<u8>) -> R) -> R {
        self.append(self.lock(), encode)
    }

    fn append<R>(
        self: &Arc<Self>,
        mut state: ConnectionMutexGuard<'_, State>,
        encode: impl FnOnce(&mut Vec<u8>) -> R,
    ) -> R {
        let (before, capacity) = (state.waiting.len(), state.waiting.capacity());
        if let Some(sealer) = state.sealer
            && state.sealed == before
        {
            state.waiting.resize(before + sealer.header_bytes, 0);
        }
        let result = encode(&mut state.waiting);
        let must_wake = match state.close_state {
            CloseState::Open => {
                self.count_unsent(&mut state);
                let unsent = before + state.taken;
                // Disconnect the client if its unsent bytes exceed the limit, or if it reads too slowly while the
                // memory budget is exceeded. The new response does not count, because a single response may be larger
                // than the limit.
                let reads_too_slowly = unsent > self.pause || (state.blocked && unsent > self.budget.share());
                if unsent > self.limit || (reads_too_slowly && self.budget.is_over()) {
                    state.close_state = CloseState::Overflow;
                    self.drop_waiting(&mut state);
                }
                state.sleeper.is_some() && !mem::replace(&mut state.is_wakeup_deferred, true)
            }
            // The connection is closing or has ended, so the new response is discarded.
            CloseState::AfterSending | CloseState::Overflow | CloseState::Gone => {
                state.waiting.truncate(before);
                false
            }
        };
        // The buffer counts in the budget of the connections, and another task frees it.
        request_memory::exclude(state.waiting.capacity().cast_signed() - capacity.cast_signed());
        drop(state);
        if must_wake {
            deferred_wakeups::defer_wakeup(self.clone());
        }
        result
    }

    /// Makes the connection's task look at its handler again, which may no longer be full or have requests in flight.
    pub fn report_handler_change(&self) {
        let mut state = self.lock();
        state.has_handler_changed = true;
        let sleeper = state.sleeper.take();
        drop(state);
        sleeper.into_iter().for_each(Waker::wake);
    }

    /// Sets the sealer, which adds headers and checksums to all responses that are pushed from now on.
    pub fn seal_with(&self, sealer: Sealer) {
        let mut state = self.lock();
        state.sealed = state.waiting.len();
        state.sealer = Some(sealer);
    }

    /// Closes the connection after the responses that were pushed so far have been sent.
    pub fn close(&self) {
        let mut state = self.lock();
        if state.close_state == CloseState::Open {
            state.close_state = CloseState::AfterSending;
        }
        let wake = state.sleeper.take();
        drop(state);
        if let Some(waker) = wake {
            waker.wake();
        }
    }

    /// Returns true if the outbox ignores further responses, because the connection is closing or has ended.
    pub fn is_closed(&self) -> bool {
        self.lock().close_state != CloseState::Open
    }

    /// Returns the number of bytes that were pushed but not sent yet.
    pub fn unsent(&self) -> usize {
        self.lock().unsent()
    }

    /// Waits until at most `max_unsent_bytes` are unsent. A connection that has ended has no unsent bytes.
    pub async fn wait_for_room(&self, max_unsent_bytes: usize) {
        loop {
            let room = {
                let mut state = self.lock();
                if state.unsent() <= max_unsent_bytes {
                    return;
                }
                state.awaited_bytes = state.awaited_bytes.max(Some(max_unsent_bytes));
                // The future is created under the lock, so it gets every later notification.
                self.room.notified()
            };
            let _wait = runtime::request_waits::IntendedWait::begin();
            room.await;
        }
    }

    /// Moves the waiting responses into `buffer`, which must be empty. Returns false if no responses wait. The caller
    /// must report the bytes that it has sent with [`Outbox::sent`].
    pub(crate) fn take(&self, buffer: &mut Vec<u8>) -> bool {
        debug_assert!(
            buffer.is_empty(),
            "the buffer must be empty, or its bytes would be sent in the wrong order"
        );
        let mut state = self.lock();
        mem::swap(&mut state.waiting, buffer);
        state.taken += buffer.len();
        let sealed = mem::take(&mut state.sealed);
        if let Some(sealer) = state.sealer
            && sealed < buffer.len()
        {
            drop(state);
            let before = buffer.len();
            (sealer.seal)(buffer, sealed);
            let mut state = self.lock();
            state.taken = state.taken - before + buffer.len();
            self.count_unsent(&mut state);
        }
        !buffer.is_empty()
    }

    /// Records that the task has sent `bytes` bytes of the responses that it took with [`Outbox::take`].
    pub(crate) fn sent(&self, bytes: usize) {
        let mut state = self.lock();
        state.taken -= bytes;
        state.blocked = false;
        self.count_unsent(&mut state);
    }

    /// Records that the socket accepts no more bytes at present.
    pub(crate) fn mark_blocked(&self) {
        self.lock().blocked = true;
    }

    /// Returns whether the connection must end, and the number of [unsent](Outbox::unsent) bytes at that moment.
    pub(crate) fn status(&self) -> (CloseState, usize) {
        let state = self.lock();
        (state.close_state, state.unsent())
    }

    /// Completes when the connection's task must act: when responses wait and `wake_condition` includes them, or when
    /// the connection must be closed. Until then, the task sleeps, and the next event of this kind wakes it.
    pub(crate) fn poll(&self, context: &mut Context<'_>, wake_condition: WakeCondition) -> Poll<()> {
        let takes_bytes = wake_condition != WakeCondition::CloseOnly;
        let mut state = self.lock();
        let ready = match state.close_state {
            CloseState::Open => {
                mem::take(&mut state.has_handler_changed) || (takes_bytes && !state.waiting.is_empty())
            }
            CloseState::AfterSending => takes_bytes,
            CloseState::Overflow | CloseState::Gone => true,
        };
        if ready {
            state.sleeper = None;
            return Poll::Ready(());
        }
        state.wake_condition = wake_condition;
        if !state.sleeper.as_ref().is_some_and(|sleeper| sleeper.will_wake(context.waker())) {
            state.sleeper = Some(context.waker().clone());
        }
        Poll::Pending
    }

    /// Records that the connection's task is awake, so that it sends all responses itself until it sleeps again.
    ///
    /// Otherwise it could find its handler full, miss the response that changes this, and never read again.
    pub(crate) fn mark_awake(&self) {
        self.lock().sleeper = None;
    }

    /// Marks the connection as ended. Frees the outbox's memory, and makes later pushes have no effect.
    pub(crate) fn finish(&self) {
        let mut state = self.lock();
        state.close_state = CloseState::Gone;
        state.sleeper = None;
        state.taken = 0;
        self.drop_waiting(&mut state);
    }

    /// Sends the waiting responses from the calling thread, if the connection's task sleeps and has nothing else to do.
    /// Returns false if the task must be woken, because it has to send some of the responses or to close the
    /// connection.
    fn send(&self, state: &mut State) -> bool {
        if !self.may_write_directly(state) || !self.seal_waiting(state) {
            return false;
        }
        // If the write fails, wake the task. The task will get the same error and end the connection.
        let Some(sent) = self.write_directly(|socket| socket.try_write(&state.waiting)) else { return false };
        state.waiting.drain(..sent);
        self.count_unsent(state);
        state.sealed = state.sealed.saturating_sub(sent);
        if !state.waiting.is_empty() {
            return false;
        }
        if state.waiting.capacity() > KEEP {
            state.waiting = Vec::new();
        }
        true
    }

    /// Returns true if the connection is plaintext, and its task sleeps and has nothing to do but send new responses.
    fn may_write_directly(&self, state: &State) -> bool {
        // The task may have been woken by its socket in the meantime. If the task has taken responses that are still
        // unsent, it must send them before the waiting ones.
        let is_asleep =
            state.wake_condition == WakeCondition::Sending && state.sleeper.is_some() && state.taken == 0;
        is_asleep && state.close_state == CloseState::Open && self.direct_writer.is_some()
    }

    /// Calls `write` with the socket. Returns the number of written bytes, or `None` after an error.
    fn write_directly(&self, write: impl FnOnce(&WriteHalf) -> io::Result<usize>) -> Option<usize> {
        let writer = self.direct_writer.as_ref()?;
        let sent = write(&*writer.socket.upgrade()?).ok()?;
        writer.metrics.sent.increment(sent as u64);
        writer.metrics.writes.increment(1);
        Some(sent)
    }

    /// Seals the waiting responses. Returns false if there are too many, so that the connection's task must seal them.
    fn seal_waiting(&self, state: &mut State) -> bool {
        let before = state.waiting.len();
        let Some(sealer) = state.sealer.filter(|_| state.sealed < before) else { return true };
        if before - state.sealed > SEAL_LOCKED_MAX {
            return false;
        }
        (sealer.seal)(&mut state.waiting, state.sealed);
        state.sealed = state.waiting.len();
        self.count_unsent(state);
        true
    }

    fn drop_waiting(&self, state: &mut State) {
        state.sealed = 0;
        state.waiting = Vec::new();
        self.count_unsent(state);
    }

    /// Updates the reservation after the number of unsent bytes has changed, and wakes the tasks that have room now.
    fn count_unsent(&self, state: &mut State) {
        let unsent = state.unsent();
        state.memory.move_to(self.budget.pool());
        state.memory.resize(unsent);
        if state.awaited_bytes.take_if(|awaited| unsent <= *awaited).is_some() {
            self.room.notify_waiters();
        }
    }

    fn lock(&self) -> ConnectionMutexGuard<'_, State> {
        let mut state = self.state.lock();
        if self.scope.as_ref().is_some_and(ClientScope::has_panicked) {
            state.close_state = CloseState::Gone;
            self.drop_waiting(&mut state);
        }
        state
    }
}

/// Sends the waiting responses from the calling thread if possible. Otherwise wakes the connection's task.
impl DeferredWakeup for Outbox {
    fn wake(self: Arc<Self>, alone: bool) {
        let mut state = self.lock();
        state.is_wakeup_deferred = false;
        let nothing_to_do = state.waiting.is_empty() && state.close_state == CloseState::Open;
        // Sending may call the protocol's sealer.
        let mut send =
            || ClientScope::contain_in(self.scope.as_ref(), || self.send(&mut state)) == Some(true);
        if nothing_to_do || alone && send() {
            return;
        }
        let wake = state.sleeper.take();
        drop(state);
        if let Some(waker) = wake {
            waker.wake();
        }
    }
}

impl Drop for Outbox {
    fn drop(&mut self) {
        self.budget.leave();
    }
}

#[cfg(test)]
mod tests;
