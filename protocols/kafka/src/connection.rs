//! Splits the bytes of a client into requests, and answers these in order.
//!
//! ```text
//! request  = length i32 | API i16 | version i16 | correlation id i32 | client id | body
//! response = length i32 | correlation id i32 | body
//! ```
//! A task executes the requests of a connection one after the other, as Kafka does. But it begins Produce requests
//! before earlier ones are answered, so that they share a sync of the disk. Only a request that adds partitions to a
//! transaction holds back the later ones.

use std::{
    collections::VecDeque,
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use api::Principal;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use protocol_common::{CloseReason, ConnectionContext, ConnectionHandler, Outbox};
use tokio::sync::{mpsc, oneshot};

use crate::{
    client::Client,
    cut_off::MIN_CONNECTION_AGE,
    ops::{self, Counters, Execution, Response},
    service::Service,
    wire::Writer,
};

/// Limits for the requests of a connection that have no response yet. Beyond them, the server reads no further ones.
const MAX_REQUESTS: usize = 1024;
const MAX_REQUEST_BYTES: usize = 4 << 20;
/// If less memory is free for all connections, each gets only one request in flight.
const SCARCE_BYTES: usize = 128 << 20;
/// Maximum size of a request of a client that must log in and has not.
const MAX_BYTES_BEFORE_LOGIN: usize = 16 << 10;
/// Size of the unsent responses above which the next request waits, and the time after which it checks again.
const MAX_UNSENT_BYTES: usize = 1 << 20;
const UNSENT_CHECK: Duration = Duration::from_millis(5);

/// State that the handler and the task of a connection share.
struct Connection {
    client: Arc<Client>,
    outbox: Arc<Outbox>,
    requests: AtomicUsize,
    request_bytes: AtomicUsize,
    /// `true` once the client has logged in, or has sent a request if it need not.
    is_established: AtomicBool,
}

pub(crate) struct KafkaConnectionHandler {
    connection: Arc<Connection>,
    requests: mpsc::UnboundedSender<Bytes>,
    has_unread_requests: bool,
    /// Ends the task when it is dropped.
    _is_open: oneshot::Sender<()>,
}

impl KafkaConnectionHandler {
    pub(crate) fn new(
        context: &ConnectionContext,
        service: Arc<Service>,
        counters: Arc<Counters>,
    ) -> KafkaConnectionHandler {
        let connection = Arc::new(Connection {
            client: Arc::new(Client::new(service, context)),
            outbox: context.outbox.clone(),
            requests: AtomicUsize::new(0),
            request_bytes: AtomicUsize::new(0),
            is_established: AtomicBool::new(false),
        });
        let ((requests, received), (is_open, closed)) = (mpsc::unbounded_channel(), oneshot::channel());
        let answering = connection.clone();
        runtime::task::spawn(async move {
            runtime::select! {
                () = answering.answer_all(received, &counters) => answering.outbox.close(),
                _ = closed => {}
            }
        });
        KafkaConnectionHandler { connection, requests, has_unread_requests: false, _is_open: is_open }
    }
}

impl ConnectionHandler for KafkaConnectionHandler {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        self.has_unread_requests = false;
        while let Some(length) = input.first_chunk().map(|length| u32::from_be_bytes(*length) as usize) {
            let client = &self.connection.client;
            let is_too_large = length > MAX_BYTES_BEFORE_LOGIN && !client.is_admitted();
            if is_too_large || length > client.service.settings.max_request_bytes {
                return Err(CloseReason::because("a request is too large"));
            }
            if input.len() < 4 + length {
                break;
            }
            if self.is_full() {
                self.has_unread_requests = true;
                break;
            }
            input.advance(4);
            self.connection.check_login();
            client.budget.take(length);
            self.connection.requests.fetch_add(1, Ordering::SeqCst);
            self.connection.request_bytes.fetch_add(length, Ordering::SeqCst);
            self.requests
                .send(input.split_to(length).freeze())
                .map_err(|_| CloseReason::because("a request has failed"))?;
        }
        Ok(())
    }

    fn principal(&self) -> Option<Principal> {
        self.connection.is_established.load(Ordering::Relaxed).then(|| self.connection.client.principal())
    }

    fn in_flight(&self) -> usize {
        self.connection.requests.load(Ordering::SeqCst)
    }

    fn is_full(&self) -> bool {
        let Connection { client, request_bytes, is_established, .. } = &*self.connection;
        let max_requests = if client.budget.has_room(SCARCE_BYTES) && is_established.load(Ordering::Relaxed) {
            MAX_REQUESTS
        } else {
            1
        };
        self.in_flight() >= max_requests || request_bytes.load(Ordering::SeqCst) >= MAX_REQUEST_BYTES
    }

    fn has_unread_requests(&self) -> bool {
        self.has_unread_requests
    }
}

impl Connection {
    /// Executes and answers requests. Returns when the connection must end.
    async fn answer_all(&self, mut requests: mpsc::UnboundedReceiver<Bytes>, counters: &Counters) {
        // Each execution has the size of its request.
        let mut executions: VecDeque<(Execution, usize)> = VecDeque::new();
        let service = &self.client.service;
        let kept_until = service.clock.time_since_boot() + MIN_CONNECTION_AGE;
        while !self.client.is_dismissed() {
            let throttle_time = self.client.throttle_time();
            let takes_requests = throttle_time.is_none()
                && executions.back().is_none_or(|(execution, _)| execution.lets_next_begin);
            let first_response = async {
                let Some((execution, _)) = executions.front_mut() else { return pending().await };
                while self.outbox.unsent() > MAX_UNSENT_BYTES {
                    runtime::time::sleep(UNSENT_CHECK).await;
                }
                (&mut execution.response).await
            };
            runtime::select! {
                response = first_response => {
                    let Some((execution, bytes)) = executions.pop_front() else { return };
                    self.answer(&execution, response, bytes);
                    if execution.needs_majority && service.is_cut_off() && service.clock.time_until(kept_until).is_zero() {
                        return;
                    }
                }
                Some(request) = requests.recv(), if takes_requests => {
                    let bytes = request.len();
                    executions.push_back((ops::begin(&self.client, request, counters).await, bytes));
                }
                () = async { runtime::time::sleep(throttle_time.unwrap_or_default()).await }, if throttle_time.is_some() => {}
            }
        }
    }

    fn check_login(&self) {
        if !self.is_established.load(Ordering::Relaxed) && self.client.is_admitted() {
            self.is_established.store(true, Ordering::Relaxed);
        }
    }

    fn answer(&self, execution: &Execution, response: Response, request_bytes: usize) {
        self.check_login();
        self.client.budget.release(request_bytes);
        self.outbox.write(|out| {
            if let Some(response) = &response {
                let start = out.len();
                out.put_u32(0);
                execution.write_header(out);
                response.encode(&mut Writer {
                    out,
                    version: execution.version,
                    is_flexible: execution.is_flexible,
                });
                let length = (out.len() - start - 4) as u32;
                out[start..][..4].copy_from_slice(&length.to_be_bytes());
            }
            self.request_bytes.fetch_sub(request_bytes, Ordering::SeqCst);
            self.requests.fetch_sub(1, Ordering::SeqCst);
        });
        if response.is_none() {
            self.outbox.skip_response();
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.client.budget.release(*self.request_bytes.get_mut());
    }
}
