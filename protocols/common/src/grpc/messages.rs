//! The requests and responses of a call as streams of messages, and their framing.
//!
//! Each message follows a prefix with a flag for compression and the length of the message.

use bytes::{Buf, Bytes, BytesMut};
use tokio::sync::mpsc;

use super::{Code, Status, read_ahead::ReadAhead};
use crate::RequestBody;

/// Length of the prefix of a message.
pub(crate) const MESSAGE_PREFIX_BYTES: usize = 5;

/// Returns the prefix of an uncompressed message with this length.
pub fn message_prefix(bytes: usize) -> [u8; MESSAGE_PREFIX_BYTES] {
    let [a, b, c, d] = (bytes as u32).to_be_bytes();
    [0, a, b, c, d]
}

/// Removes the first message from `received` and returns it without its prefix. Returns `None` if it is incomplete.
///
/// # Errors
/// If the message is compressed, or longer than `max_bytes`.
pub fn take_message(received: &mut BytesMut, max_bytes: usize) -> Result<Option<Bytes>, Status> {
    let Some(&[flag, a, b, c, d]) = received.first_chunk::<MESSAGE_PREFIX_BYTES>() else { return Ok(None) };
    if flag != 0 {
        // No compression was agreed on.
        let message = "grpc: compressed flag set with identity or empty encoding";
        return Err(Status::new(Code::Internal, message));
    }
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    if length > max_bytes {
        let message = format!("grpc: received message larger than max ({length} vs. {max_bytes})");
        return Err(Status::new(Code::ResourceExhausted, message));
    }
    if received.len() < MESSAGE_PREFIX_BYTES + length {
        return Ok(None);
    }
    received.advance(MESSAGE_PREFIX_BYTES);
    Ok(Some(received.split_to(length).freeze()))
}

/// Error: the client has canceled the call or has disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disconnected;

/// Sends the responses of a call.
#[derive(Clone, Debug)]
pub struct Responses(mpsc::Sender<Bytes>);

impl Responses {
    /// Creates a stream of responses whose receiver is not a client. Up to `capacity` responses wait in the stream.
    pub fn channel(capacity: usize) -> (Responses, mpsc::Receiver<Bytes>) {
        let (sender, receiver) = mpsc::channel(capacity);
        (Responses(sender), receiver)
    }

    /// Sends a response. Waits while the client does not accept earlier ones.
    ///
    /// # Errors
    /// If the client has gone.
    pub async fn send(&self, message: Bytes) -> Result<(), Disconnected> {
        let _wait = (self.0.capacity() == 0).then(runtime::request_waits::IntendedWait::begin);
        self.0.send(message).await.map_err(|_| Disconnected)
    }

    /// Waits until the client has gone.
    pub async fn closed(&self) {
        self.0.closed().await;
    }
}

/// Receives the requests of a call.
pub struct Requests {
    source: Source,
    translate: Option<Translation>,
}

/// Translates a request from the format in which it was received.
type Translation = Box<dyn Fn(Bytes) -> Result<Bytes, Status> + Send>;

enum Source {
    Client(ReadAhead),
    Channel(mpsc::Receiver<Bytes>),
}

impl Requests {
    pub(super) fn receive(body: RequestBody, max_message_bytes: usize) -> Requests {
        Requests { source: Source::Client(ReadAhead::start(body, max_message_bytes)), translate: None }
    }

    /// Creates a stream of these requests, which then ends.
    pub fn of(messages: Vec<Bytes>) -> Requests {
        let (sender, requests) = Requests::channel(messages.len().max(1));
        for message in messages {
            sender.try_send(message).expect("the channel has a place for each message");
        }
        requests
    }

    /// Creates a stream of requests that do not come from a client. It ends when the sender is dropped.
    pub fn channel(capacity: usize) -> (mpsc::Sender<Bytes>, Requests) {
        let (sender, receiver) = mpsc::channel(capacity);
        (sender, Requests { source: Source::Channel(receiver), translate: None })
    }

    /// Translates each request when it is received. If `translate` fails, [`Requests::next`] fails too.
    pub fn translated(self, translate: impl Fn(Bytes) -> Result<Bytes, Status> + Send + 'static) -> Requests {
        Requests { source: self.source, translate: Some(Box::new(translate)) }
    }

    /// Waits for the next request. Returns `None` if the client sends no more. This function is cancel safe.
    ///
    /// # Errors
    /// If the client violates the protocol or a limit.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        let request = match &mut self.source {
            Source::Client(reader) => reader.next().await?,
            Source::Channel(receiver) => receiver.recv().await,
        };
        match (request, &self.translate) {
            (Some(request), Some(translate)) => translate(request).map(Some),
            (request, _) => Ok(request),
        }
    }
}

/// Receives the only request of a unary call. The request counts towards the memory budget until `body` is dropped.
pub(super) async fn receive_one(body: &mut RequestBody, max_bytes: usize) -> Result<Option<Bytes>, Status> {
    let mut received = BytesMut::new();
    loop {
        if let Some(message) = take_message(&mut received, max_bytes)? {
            return Ok(Some(message));
        }
        // Copied, because `part` keeps a much larger buffer of hyper in memory. The service may store parts of the
        // message for long.
        let Some(part) = body.next().await else { return end_after(&received) };
        received.extend_from_slice(&part?);
    }
}

/// Returns the end of a stream of messages, or an error if `rest` has the beginning of another message.
pub(super) fn end_after(rest: &[u8]) -> Result<Option<Bytes>, Status> {
    if rest.is_empty() { Ok(None) } else { Err(Status::new(Code::Internal, "unexpected EOF")) }
}
