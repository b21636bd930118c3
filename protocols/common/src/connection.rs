//! Runs one client connection as one task.
//!
//! The task sends the responses in the outbox and then sleeps until an event wakes it: bytes arrived, the socket
//! accepts more bytes, a response was pushed, the server shuts down, or a deadline has passed. The same task reads and
//! writes, so an idle connection needs only one small future and no large buffers. With TLS ([`Encryption`]), the task
//! decrypts received bytes before it passes them to the handler, and encrypts responses before it sends them.
//!
//! If the handler has [work](ConnectionHandler::take_work), the task polls that future between reading and sending.

use std::{
    future::{Future, pending, poll_fn},
    io,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::BytesMut;
use core_types::MemoryReservation;
use runtime::{
    deferred_wakeups,
    net::{ReadHalf, WriteHalf, next_read_size},
    task::{rare_event, yield_now},
};
use tokio::io::{AsyncRead, AsyncReadExt, Interest, Ready};

use ::tls::{ServerChannel, TlsError};

use crate::{
    ConnectionHandler, ConnectionLimits, MemoryBudget, Outbox, Shutdown,
    connection_quota::{LoginDeadline, LoginFailure},
    connection_work::ConnectionWork,
    counters::ConnectionMetrics,
    deadline::{Deadline, after, expiry},
    outbox::{CloseState, KEEP, WakeCondition},
    revocation::{ConnectionUsers, REVOKED},
};

/// Size of a connection's first read, and minimum size of its later reads, in bytes.
pub(crate) const READ_MIN: usize = 4 << 10;
/// Maximum size of a read, in bytes, unless the buffer already contains a longer incomplete message. The first
/// `READ_MAX` bytes of an incomplete message do not count towards the memory budget, once the client has logged in.
const READ_MAX: usize = 64 << 10;
/// Maximum number of bytes by which the buffer for an incomplete message grows in one step. The buffer grows only as
/// bytes arrive. A client cannot make the server allocate memory by announcing a long message.
const GROW_MAX: usize = 1 << 20;
/// Maximum time to wait for the client to close the connection after the last response.
const LINGER: Duration = Duration::from_millis(500);

/// Reason why a connection ended.
pub(crate) enum DisconnectReason {
    /// The client closed the connection, or the server closed the connection after sending all responses.
    Graceful,
    /// The server closed the connection because of an error or a limit. The text names the reason, in the log and as a
    /// label of a metric.
    ClosedByServer(&'static str),
    /// TLS failed with this error message. The message is logged, but is not the label of a metric, because there are
    /// too many different messages.
    Tls(String),
    /// The socket failed.
    Socket(io::Error),
}

impl From<io::Error> for DisconnectReason {
    fn from(error: io::Error) -> DisconnectReason {
        DisconnectReason::Socket(error)
    }
}

impl From<LoginFailure> for DisconnectReason {
    fn from(failure: LoginFailure) -> DisconnectReason {
        DisconnectReason::ClosedByServer(failure.text())
    }
}

impl From<TlsError> for DisconnectReason {
    fn from(tls_error: TlsError) -> DisconnectReason {
        DisconnectReason::Tls(tls_error.to_string())
    }
}

/// Encryption of a connection.
pub(crate) enum Encryption {
    /// No encryption.
    Plaintext,
    /// TLS. The TLS state is boxed, so that plaintext connections do not need memory for it.
    Tls(Box<ServerChannel>),
}

/// Event that wakes the connection's task.
enum Event {
    Socket(io::Result<Ready>),
    /// The outbox or the handler's work needs the task.
    Other,
    Drain,
    Login(LoginFailure),
    Late(&'static str),
}

/// Waits until the client must leave because it has not logged in. Waits for ever if it has.
pub(crate) async fn login_failure(login: &mut Option<Box<LoginDeadline>>) -> LoginFailure {
    match login {
        Some(login) => login.wait().await,
        None => pending().await,
    }
}

/// Waits until the socket is readable (if `reading`) or writable (if `writing`).
async fn ready(stream: &ReadHalf, reading: bool, writing: bool) -> io::Result<Ready> {
    let interest = match (reading, writing) {
        (true, true) => Interest::READABLE | Interest::WRITABLE,
        (true, false) => Interest::READABLE,
        (false, true) => Interest::WRITABLE,
        (false, false) => return pending().await,
    };
    stream.ready(interest).await
}

pub(crate) struct ConnectionDriver<'a> {
    pub(crate) stream: ReadHalf,
    /// Writing half of the socket. `None` once the connection is closing.
    pub(crate) writer: Option<Arc<WriteHalf>>,
    pub(crate) encryption: Encryption,
    pub(crate) handler: Box<dyn ConnectionHandler>,
    /// See [`ConnectionHandler::take_work`].
    pub(crate) work: Option<ConnectionWork>,
    pub(crate) outbox: Arc<Outbox>,
    /// Memory of an incomplete message.
    pub(crate) input_memory: MemoryReservation,
    pub(crate) budget: &'a MemoryBudget,
    pub(crate) users: &'a ConnectionUsers,
    pub(crate) limits: &'a ConnectionLimits,
    pub(crate) metrics: Arc<ConnectionMetrics>,
}

/// Buffers between the socket and the handler.
#[derive(Default)]
struct Buffers {
    input: BytesMut,
    /// Size of the next read, in bytes.
    read_size: usize,
    output: Vec<u8>,
    /// Number of bytes of `output` that were sent already.
    sent: usize,
}

impl ConnectionDriver<'_> {
    /// Runs the connection until it ends. `first` contains the bytes that were received before this call. `login` is the
    /// deadline for the client's login.
    pub(crate) async fn run(
        &mut self,
        first: BytesMut,
        login: Box<LoginDeadline>,
        shutdown: Shutdown,
    ) -> DisconnectReason {
        let mut buffers = Buffers { input: first, read_size: READ_MIN, ..Buffers::default() };
        let users = self.users;
        let revoked = pin!(users.revoked());
        runtime::select! {
            () = rare_event(revoked) => {
                self.handler.on_revoked();
                // The connection ends even if the client reads nothing, or has requests in flight.
                let _ = self.flush(&mut buffers, &mut None);
                DisconnectReason::ClosedByServer(REVOKED)
            }
            ended = self.run_loop(&mut buffers, login, shutdown) => ended.err().unwrap_or(DisconnectReason::Graceful),
        }
    }

    async fn run_loop(
        &mut self,
        buffers: &mut Buffers,
        login: Box<LoginDeadline>,
        mut shutdown: Shutdown,
    ) -> Result<(), DisconnectReason> {
        let mut login = Some(login);
        let mut stall = None;
        let mut drain = None;
        let closing = pin!(shutdown.wait());
        let mut closing = rare_event(closing);
        if !buffers.input.is_empty() {
            self.process_input(buffers)?;
        }
        if self.encryption.is_ended() {
            self.handler.on_end_of_input();
            drain = Some(after(self.limits.drain_timeout_ms));
        }
        loop {
            if let Some(work) = &mut self.work {
                work.run().await;
                if self.outbox.unsent() > 0 {
                    work.let_others_run().await;
                }
            }
            self.flush(buffers, &mut stall)?;
            if self.handler.has_unread_requests() && !self.handler.is_full() && !self.outbox.is_closed() {
                self.process_input(buffers)?;
                continue;
            }
            let blocked = self.is_blocked(buffers);
            let (close_state, unsent) = self.outbox.status();
            match close_state {
                CloseState::Open => {}
                // Another thread may have pushed responses and closed the outbox since `flush`. Send these responses
                // before closing the connection.
                CloseState::AfterSending if blocked || unsent > 0 => {}
                // Boxed, because every connection's task would otherwise reserve memory for the state of this future.
                CloseState::AfterSending => return Box::pin(self.close_gracefully()).await,
                CloseState::Overflow => {
                    return Err(DisconnectReason::ClosedByServer("client does not read its answers"));
                }
                CloseState::Gone => return Ok(()),
            }
            // Check `in_flight` before `unsent`. A request stays in flight until its response is in the outbox, so a
            // response is always found by one of the two checks.
            if drain.is_some() && !blocked && self.handler.in_flight() == 0 && self.outbox.unsent() == 0 {
                return Box::pin(self.close_gracefully()).await;
            }
            // Some protocols allow a second login, as another user.
            if let Some(principal) = self.handler.principal() {
                self.users.add(&principal);
                self.budget.assign_to(&principal);
                if let Some(login) = login.take() {
                    login.pending_login.finish();
                }
            }
            let reading = drain.is_none()
                && close_state == CloseState::Open
                && unsent <= self.limits.read_pause_bytes
                && !self.handler.is_full();
            if buffers.input.is_empty() {
                // Free the input buffer, because an idle connection does not need it. Requests in flight that refer to
                // parts of the buffer keep its memory allocated.
                buffers.input = BytesMut::new();
            }
            let wake_condition = match blocked {
                true => WakeCondition::CloseOnly,
                // When a response is pushed, this task would only have to send it. The pushing thread may do that
                // itself, without waking this task.
                false if reading && login.is_none() => WakeCondition::Sending,
                false => WakeCondition::Pushes,
            };

            // The order is fixed. No event starves another, because each round sends, and a deadline ends the connection.
            let event = {
                let mut socket = pin!(ready(&self.stream, reading, blocked));
                let mut failure = pin!(login_failure(&mut login));
                let (mut stalled, mut drained) = (pin!(expiry(&mut stall)), drain.as_mut());
                poll_fn(|context| {
                    let waker = self.work.as_ref().map_or(context.waker(), |work| &work.waker);
                    let for_socket = &mut Context::from_waker(waker);
                    let event = if drained.is_none() && Pin::new(&mut closing).poll(context).is_ready() {
                        Event::Drain
                    } else if let Poll::Ready(failure) = failure.as_mut().poll(context) {
                        Event::Login(failure)
                    } else if stalled.as_mut().poll(context).is_ready() {
                        Event::Late("write stalled")
                    } else if drained.as_mut().is_some_and(|it| it.as_mut().poll(context).is_ready()) {
                        Event::Late("drain took too long")
                    } else if let Poll::Ready(ready) = socket.as_mut().poll(for_socket) {
                        Event::Socket(ready)
                    } else if self.work.as_ref().is_some_and(ConnectionWork::is_due)
                        || self.outbox.poll(context, wake_condition).is_ready()
                    {
                        Event::Other
                    } else {
                        self.work.iter_mut().for_each(|work| work.has_slept = true);
                        return Poll::Pending;
                    };
                    Poll::Ready(event)
                })
                .await
            };
            self.outbox.mark_awake();
            match event {
                Event::Socket(ready) => {
                    let ready = ready?;
                    if reading && ready.is_readable() {
                        let (read, is_open) = self.read(buffers).await?;
                        if let Some(login) = &login {
                            login.pending_login.use_memory(read);
                        }
                        if !is_open {
                            self.handler.on_end_of_input();
                            self.work.iter_mut().for_each(|work| work.has_news = true);
                            drain = Some(after(self.limits.drain_timeout_ms));
                        }
                    }
                }
                Event::Other => {}
                Event::Drain => drain = Some(after(self.limits.drain_timeout_ms)),
                Event::Login(failure) => return Err(failure.into()),
                Event::Late(reason) => return Err(DisconnectReason::ClosedByServer(reason)),
            }
        }
    }

    /// Returns true if the socket has not accepted all bytes that this task has tried to send.
    fn is_blocked(&self, buffers: &Buffers) -> bool {
        buffers.sent < buffers.output.len() || !self.encryption.unsent().is_empty()
    }

    /// Closes the connection. The caller must have sent all responses.
    async fn close_gracefully(&mut self) -> Result<(), DisconnectReason> {
        if let Encryption::Tls(channel) = &mut self.encryption {
            channel.close();
            // The socket has accepted all earlier bytes, so it has space for this short TLS message (`close_notify`).
            let _ = try_write(&self.writer, channel.unsent());
        }
        // Dropping the last reference to the writing half closes the socket's sending direction. Another thread may
        // still have a reference for a moment, while it writes a response.
        self.writer = None;
        lingering_close(&mut self.stream).await;
        Ok(())
    }

    /// Reads the available bytes and passes them to the handler. Returns their number, and false if the client has closed
    /// its sending direction.
    async fn read(&mut self, buffers: &mut Buffers) -> Result<(usize, bool), DisconnectReason> {
        let size = buffers.read_size;
        let into = match &mut self.encryption {
            Encryption::Plaintext => {
                // Double the buffer of an incomplete message, so that the total time for copying the message stays
                // linear.
                buffers.input.reserve(size.max(buffers.input.len().min(GROW_MAX)));
                &mut buffers.input
            }
            Encryption::Tls(channel) => {
                channel.received.reserve(size);
                &mut channel.received
            }
        };
        // Poll `read_buf` once instead of calling `try_read`. If a read does not fill the buffer, the socket is empty,
        // and `read_buf` tells Tokio so. After `try_read`, Tokio would wake this task once more, just for a read that
        // finds nothing.
        let stream = &mut self.stream;
        let polled = poll_fn(|context| Poll::Ready(pin!(stream.read_buf(into)).poll(context))).await;
        let read = match polled {
            Poll::Ready(Ok(0)) => return Ok((0, false)),
            Poll::Ready(read) => read?,
            // The task may have used up Tokio's budget. The socket then stays ready, and only a yield renews the budget.
            Poll::Pending => {
                yield_now().await;
                0
            }
        };
        self.metrics.received.increment(read as u64);
        buffers.read_size = next_read_size(size, read, READ_MIN..=READ_MAX);
        if let Encryption::Tls(channel) = &mut self.encryption
            && let Err(error) = channel.decrypt(&mut buffers.input)
        {
            // Try to send the TLS alert that tells the client the reason. The connection ends even if the alert cannot
            // be sent.
            let _ = try_write(&self.writer, channel.unsent());
            return Err(error.into());
        }
        if read > 0 && !buffers.input.is_empty() {
            self.process_input(buffers)?;
        }
        Ok((read, !self.encryption.is_ended()))
    }

    fn process_input(&mut self, buffers: &mut Buffers) -> Result<(), DisconnectReason> {
        // Defer the wake-ups that these messages cause, so that each receiver is woken once for all messages.
        let processed = deferred_wakeups::coalesce_wakeups(|| self.handler.on_data(&mut buffers.input));
        self.work.iter_mut().for_each(|work| work.has_news = true);
        if let Err(close) = processed {
            tracing::debug!(reason = %close, "the protocol closes the connection");
            self.outbox.close();
            buffers.input.clear();
        }
        self.input_memory.move_to(self.budget.pool());
        if !self.input_memory.try_resize(buffers.input.len().saturating_sub(READ_MAX)) {
            return Err(DisconnectReason::ClosedByServer("no memory for an unfinished message"));
        }
        Ok(())
    }

    /// Writes as much as the socket accepts without blocking. While the socket is blocked, `stall` is the deadline by
    /// which the socket must accept more bytes.
    fn flush(&mut self, buffers: &mut Buffers, stall: &mut Option<Deadline>) -> Result<(), DisconnectReason> {
        loop {
            if !self.prepare_output(buffers)? {
                *stall = None;
                return Ok(());
            }
            let bytes = match &self.encryption {
                Encryption::Plaintext => &buffers.output[buffers.sent..],
                Encryption::Tls(channel) => channel.unsent(),
            };
            match try_write(&self.writer, bytes) {
                Ok(written) => {
                    let answered = match &mut self.encryption {
                        Encryption::Plaintext => {
                            buffers.sent += written;
                            written
                        }
                        Encryption::Tls(channel) => channel.sent(written),
                    };
                    self.outbox.sent(answered);
                    self.metrics.sent.increment(written as u64);
                    self.metrics.writes.increment(1);
                    *stall = None;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.outbox.mark_blocked();
                    stall.get_or_insert_with(|| after(self.limits.write_timeout_ms));
                    return Ok(());
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Prepares the next bytes to send, unless earlier ones are still unsent: takes responses from the outbox and
    /// encrypts them if the connection uses TLS. Returns false if there is nothing to send.
    fn prepare_output(&mut self, buffers: &mut Buffers) -> Result<bool, DisconnectReason> {
        if !self.encryption.unsent().is_empty() {
            return Ok(true);
        }
        if buffers.sent == buffers.output.len() {
            buffers.sent = 0;
            if buffers.output.capacity() > KEEP {
                buffers.output = Vec::new();
            }
            buffers.output.clear();
            if !self.outbox.take(&mut buffers.output) {
                return Ok(false);
            }
        }
        if let Encryption::Tls(channel) = &mut self.encryption {
            buffers.sent += channel.encrypt(&buffers.output[buffers.sent..])?;
        }
        Ok(true)
    }
}

impl Drop for ConnectionDriver<'_> {
    fn drop(&mut self) {
        self.outbox.finish();
    }
}

impl Encryption {
    /// Returns the encrypted records that the socket has not accepted yet.
    fn unsent(&self) -> &[u8] {
        match self {
            Encryption::Plaintext => &[],
            Encryption::Tls(channel) => channel.unsent(),
        }
    }

    /// Returns true if the client has sent a TLS message that announces the end of its data (`close_notify`).
    pub(crate) fn is_ended(&self) -> bool {
        match self {
            Encryption::Plaintext => false,
            Encryption::Tls(channel) => channel.is_ended(),
        }
    }
}

fn try_write(writer: &Option<Arc<WriteHalf>>, bytes: &[u8]) -> io::Result<usize> {
    writer.as_ref().expect("the writing half exists until the connection is closing").try_write(bytes)
}

/// Waits a short time for the client to close the connection, after the server has closed its sending direction.
/// Meanwhile, this function reads and discards the bytes that the client still sends. Closing a socket with unread
/// bytes would send a TCP reset, and a client that receives a reset loses the responses that it has not read yet.
pub(crate) async fn lingering_close(stream: &mut (impl AsyncRead + Unpin)) {
    let discard_input = async {
        // Allocated on the heap, because every connection's task would otherwise reserve memory for this buffer.
        let mut discarded = vec![0; READ_MIN];
        while stream.read(&mut discarded).await.is_ok_and(|read| read > 0) {}
    };
    // If the client does not close the connection in time, the server closes the socket anyway.
    let _ = runtime::time::timeout(LINGER, discard_input).await;
}
