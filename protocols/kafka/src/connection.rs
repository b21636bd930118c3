//! Splits the bytes of a client into requests, and answers these in order.
//!
//! ```text
//! request  = length i32 | API i16 | version i16 | correlation id i32 | client id | body
//! response = length i32 | correlation id i32 | body
//! ```
//! A task executes the requests of a connection one after the other, as Kafka does. But it begins Produce requests
//! before earlier ones are answered, so that they share a sync of the disk. Only a large request, or one that adds
//! partitions to a transaction, holds back the later ones.

use std::{
    collections::VecDeque,
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use api::Principal;
use bytes::{Buf, Bytes, BytesMut};
use core_types::MemoryReservation;
use protocol_common::{
    CloseReason, ConnectionContext, ConnectionHandler, Inbox, Outbox, RequestGuard, RequestSplitter,
    spawn_request_task,
};

use crate::{
    client::Client,
    cut_off::MIN_CONNECTION_AGE,
    ops::{self, Counters, Execution, Response},
    request_work::{MAX_HEADER_BYTES, SHORT_RESPONSE_BYTES},
    service::Service,
    wire::UncopiedPieces,
};

/// Limits for the requests of a connection that have no response yet. Beyond them, the server reads no further ones.
const MAX_REQUESTS: usize = 1024;
const MAX_REQUEST_BYTES: usize = 4 << 20;
/// If less memory is free for all connections, each gets only one request in flight.
const SCARCE_BYTES: usize = 128 << 20;
/// Maximum size of a request of a client that must log in and has not.
const MAX_BYTES_BEFORE_LOGIN: usize = 16 << 10;
/// Size of the unsent responses above which the next request waits.
const MAX_UNSENT_BYTES: usize = 1 << 20;

/// State that the splitter and the request task of a connection share.
struct Connection {
    client: Arc<Client>,
    outbox: Arc<Outbox>,
    /// `true` once the client has logged in, or has sent a request if it need not.
    is_established: AtomicBool,
}

/// Starts the request task of a new connection.
pub(crate) fn start(
    context: &ConnectionContext,
    service: Arc<Service>,
    counters: Arc<Counters>,
) -> Box<dyn ConnectionHandler> {
    let connection = Arc::new(Connection {
        client: Arc::new(Client::new(service, context)),
        outbox: context.outbox.clone(),
        is_established: AtomicBool::new(false),
    });
    spawn_request_task(context, Splitter(connection.clone()), |inbox| async move {
        connection.answer_all(inbox, &counters).await;
    })
}

struct Splitter(Arc<Connection>);

impl RequestSplitter for Splitter {
    type Request = Bytes;

    fn split(&mut self, input: &mut BytesMut) -> Result<Option<(Bytes, usize)>, CloseReason> {
        let Some(length) = input.first_chunk() else { return Ok(None) };
        let (length, client) = (u32::from_be_bytes(*length) as usize, &self.0.client);
        let is_too_large = length > MAX_BYTES_BEFORE_LOGIN && !client.is_admitted();
        if is_too_large || length > client.service.settings.max_request_bytes {
            return Err(CloseReason::because("a request is too large"));
        }
        if input.len() < 4 + length {
            return Ok(None);
        }
        input.advance(4);
        self.0.check_login();
        Ok(Some((input.split_to(length).freeze(), length)))
    }

    fn is_full(&self, requests: usize, bytes: usize) -> bool {
        let Connection { client, is_established, .. } = &*self.0;
        let may_pipeline = !client.budget.is_scarce(SCARCE_BYTES) && is_established.load(Ordering::Relaxed);
        let max_requests = if may_pipeline { MAX_REQUESTS } else { 1 };
        requests >= max_requests || bytes >= MAX_REQUEST_BYTES
    }

    fn principal(&self) -> Option<Principal> {
        self.0.is_established.load(Ordering::Relaxed).then(|| self.0.client.principal())
    }
}

impl Connection {
    /// Executes and answers requests. Returns when the connection must end.
    async fn answer_all(&self, mut inbox: Inbox<Bytes>, counters: &Counters) {
        let mut executions: VecDeque<(Execution, RequestGuard)> = VecDeque::new();
        let service = &self.client.service;
        let kept_until = service.clock.time_since_boot() + MIN_CONNECTION_AGE;
        // The outbox counts only unsent bytes, but keeps the whole buffer of a response until its last byte is sent.
        let mut large_response: Option<MemoryReservation> = None;
        while !self.client.is_dismissed() {
            let throttle_time = self.client.throttle_time();
            let takes_requests = throttle_time.is_none()
                && executions.back().is_none_or(|(execution, _)| execution.lets_next_begin);
            let first_response = async {
                let Some((execution, _)) = executions.front_mut() else { return pending().await };
                self.outbox.wait_for_room(MAX_UNSENT_BYTES).await;
                (&mut execution.response).await
            };
            runtime::select! {
                response = first_response => {
                    let Some((execution, _guard)) = executions.pop_front() else { return };
                    let needs_majority = execution.needs_majority;
                    let bytes = self.answer(execution, response).await;
                    if bytes > large_response.as_ref().map_or(SHORT_RESPONSE_BYTES, MemoryReservation::bytes) {
                        large_response = Some(self.client.budget.pool().reserve(bytes));
                    }
                    if needs_majority && service.is_cut_off() && service.clock.time_until(kept_until).is_zero() {
                        return;
                    }
                }
                Some((request, guard)) = inbox.receive(), if takes_requests => {
                    executions.push_back((ops::begin(&self.client, request, counters).await, guard));
                }
                () = async { runtime::time::sleep(throttle_time.unwrap_or_default()).await }, if throttle_time.is_some() => {}
                () = self.outbox.wait_for_room(0), if large_response.is_some() => large_response = None,
            }
        }
    }

    fn check_login(&self) {
        if !self.is_established.load(Ordering::Relaxed) && self.client.is_admitted() {
            self.is_established.store(true, Ordering::Relaxed);
        }
    }

    /// Passes a response to the outbox, and returns its size.
    async fn answer(&self, Execution { format, work, .. }: Execution, response: Response) -> usize {
        self.check_login();
        let Some(body) = response else {
            format.finish_timer(None);
            return 0;
        };
        if body.max_field_bytes() <= SHORT_RESPONSE_BYTES {
            let mut encoded = Vec::with_capacity(MAX_HEADER_BYTES + body.max_field_bytes());
            let mut uncopied = UncopiedPieces::default();
            format.write(&*body, &mut encoded, Some(&mut uncopied));
            self.outbox.push_parts(&mut uncopied.merge(&encoded));
            return encoded.len() + uncopied.bytes();
        }
        let Some((encoded, _memory)) =
            Box::pin(work.encode(body, move |body, out| format.write(body, out, None))).await
        else {
            self.client.dismiss();
            return 0;
        };
        let bytes = encoded.len();
        self.outbox
            .write(|out| if out.is_empty() { *out = encoded } else { out.extend_from_slice(&encoded) });
        bytes
    }
}
