//! Defines [`CqlConnectionHandler`], which processes the requests of one CQL connection.
//!
//! The client must send STARTUP before all other requests except OPTIONS, and then log in if the server asks for it
//! ([`HandshakeStage`]). Each response has the stream id of its request, and responses may be sent in any order.
//!
//! If the body of a request is invalid, the client gets an error, and the connection stays open. The frame header
//! contains the length of the body, so the handler can still find the next frame. The handler closes the connection if
//! a frame has an unsupported or changed protocol version, if the client sends a response, or if a frame of the
//! handshake is too long.
//!
//! In protocol version 5, the frames after STARTUP arrive in segments, and the outbox puts the responses into segments.
//! This includes the frames of the login. If a segment is corrupt, the client gets an error, and the connection is
//! closed.

use std::{collections::BTreeSet, sync::Arc};

use api::Principal;
use bytes::{Buf, BytesMut};
use protocol_common::{CloseReason, ConnectionContext, ConnectionHandler};
use runtime::panics;

use crate::{
    CqlServer,
    clients::ClientEntry,
    connection::Connection,
    event_subscribers::EventSubscription,
    limits::REQUESTS_PER_CONNECTION,
    long_frame::LongFrame,
    messages::EventType,
    ops::{self, Handle, OPERATIONS},
    wire::{
        Version,
        compression::Compression,
        flag,
        frame::{self, Frame, FrameRead},
        read::BadRequest,
        response::{self, ErrorCode, ErrorResponse, ResponseHeader},
        segment::{CorruptSegment, Payload, SegmentFormat},
    },
};

/// Maximum size of a frame's body during the handshake, in bytes. Drivers send only about a kilobyte of options in
/// STARTUP. This lower limit keeps unknown clients from making the server buffer large frames.
const HANDSHAKE_BYTES_MAX: usize = 64 << 10;

/// Progress of a connection's handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandshakeStage {
    /// The client must send STARTUP.
    Established,
    /// The client must log in with AUTH_RESPONSE.
    Authenticating,
    /// The client may send all other requests.
    Ready,
}

impl HandshakeStage {
    /// Returns the error for an operation that clients may not send in this stage.
    fn unexpected(self, operation: &str) -> ErrorResponse {
        let reason = match self {
            HandshakeStage::Established => "expecting STARTUP or OPTIONS",
            HandshakeStage::Authenticating => "expecting SASL_RESPONSE",
            HandshakeStage::Ready => "the connection is already initialized",
        };
        ErrorResponse::protocol(format!("Unexpected message {operation}, {reason}"))
    }
}

/// Processes the requests of one CQL connection.
pub(crate) struct CqlConnectionHandler {
    server: Arc<CqlServer>,
    connection: Arc<Connection>,
    client: ClientEntry,
    /// True after the client has sent a valid STARTUP.
    has_started: bool,
    /// Compression of bodies that the client has chosen in STARTUP. Version 5 compresses segments instead.
    compression: Option<Compression>,
    /// Format of the segments in which the client sends frames. `None` before STARTUP and before version 5.
    segment_format: Option<SegmentFormat>,
    long_frame: LongFrame,
    /// Protocol version of the client's first frame. All later frames must have the same version.
    version: Option<Version>,
    /// Number of remaining bytes of an oversized frame, which the handler skips as they arrive.
    skip_bytes: usize,
    event_subscription: Option<EventSubscription>,
}

impl CqlConnectionHandler {
    pub(crate) fn new(server: Arc<CqlServer>, context: ConnectionContext) -> CqlConnectionHandler {
        let long_frame = LongFrame::new(&context.budget);
        let is_encrypted = context.is_encrypted;
        let connection = Arc::new(Connection::new(context, server.clone()));
        let client = server.clients.add(connection.clone(), is_encrypted);
        CqlConnectionHandler {
            server,
            connection,
            client,
            has_started: false,
            compression: None,
            segment_format: None,
            long_frame,
            version: None,
            skip_bytes: 0,
            event_subscription: None,
        }
    }

    pub(crate) fn server(&self) -> &Arc<CqlServer> {
        &self.server
    }

    pub(crate) fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }

    /// Returns the entry of this client in the list of connected clients.
    pub(crate) fn client(&self) -> &ClientEntry {
        &self.client
    }

    fn stage(&self) -> HandshakeStage {
        match self.connection.principal() {
            _ if !self.has_started => HandshakeStage::Established,
            None => HandshakeStage::Authenticating,
            Some(_) => HandshakeStage::Ready,
        }
    }

    /// Returns the format of the segments in which frames are sent, or `None` if frames are sent without segments.
    #[cfg(test)]
    pub(crate) fn segment_format(&self) -> Option<SegmentFormat> {
        self.segment_format
    }

    /// Called when the response to a successful STARTUP was sent. From now on, requests and responses may be compressed
    /// with `compression`, and have segments in version 5.
    pub(crate) fn on_startup(&mut self, version: Version, compression: Option<Compression>) {
        self.has_started = true;
        if version < Version::V5 {
            self.compression = compression;
            return;
        }
        let format = if compression.is_some() { SegmentFormat::Lz4 } else { SegmentFormat::Plain };
        self.segment_format = Some(format);
        self.connection.outbox().seal_with(format.sealer());
    }

    /// Subscribes the client to these types of events, in addition to earlier ones.
    pub(crate) fn subscribe(&mut self, version: Version, event_types: BTreeSet<EventType>) {
        let add = || self.server.subscribers.add(version, self.connection.outbox().clone());
        self.event_subscription.get_or_insert_with(add).extend(event_types);
    }

    fn response_header(&self, version: Version, stream: i16) -> ResponseHeader {
        ResponseHeader { version, stream, compression: self.compression, trace_id: None, timer: None }
    }

    /// Sends an error that does not belong to a request, and returns the reason to close the connection.
    fn fail(&self, message: String) -> CloseReason {
        let head = self.response_header(self.version.unwrap_or(Version::HIGHEST), 0);
        self.connection.reject(head, &ErrorResponse::protocol(message.clone()));
        CloseReason::because(message)
    }

    fn take(&mut self, frame: Frame) -> Result<(), CloseReason> {
        panics::inject("cql decoder");
        let mut head = self.response_header(frame.version, frame.stream);
        if *self.version.get_or_insert(frame.version) != frame.version {
            let message = "Invalid message version, previous messages on this connection had another";
            self.connection.reject(head, &ErrorResponse::protocol(message));
            return Err(CloseReason::because(message));
        }
        if let Err(failure) = self.dispatch(&mut head, frame) {
            self.connection.reject(head, &failure);
        }
        Ok(())
    }

    fn dispatch(&mut self, head: &mut ResponseHeader, frame: Frame) -> Result<(), ErrorResponse> {
        if head.stream < 0 {
            return Err(ErrorResponse::protocol(format!(
                "Invalid stream {}: negative stream ids are reserved for the server",
                head.stream
            )));
        }
        let Some(index) = ops::find(frame.opcode) else {
            return Err(ErrorResponse::protocol(format!("Unknown opcode {}", frame.opcode)));
        };
        let (operation, stage) = (&OPERATIONS[index], self.stage());
        if operation.stage.is_some_and(|needed| needed != stage) {
            return Err(stage.unexpected(operation.name));
        }
        head.timer = Some(self.server.metrics[index].begin(self.connection.peer().ip()));
        self.client.count_request();
        let frame = self.decompress(frame)?;
        match operation.handle {
            Handle::Connection(handle) => handle(self, head, frame),
            Handle::Statement(handle) => self.connection.handle_statement(handle, head, frame),
        }
    }

    /// Decompresses the body of a frame if the client has compressed it. If the connection uses no compression, the
    /// frame remains unchanged, and the decoder of its body rejects it.
    fn decompress(&self, frame: Frame) -> Result<Frame, ErrorResponse> {
        let Some(compression) = self.compression.filter(|_| frame.flags & flag::COMPRESSED != 0) else {
            return Ok(frame);
        };
        let invalid = || ErrorResponse::protocol("The body of the frame cannot be decompressed");
        let body_bytes = compression.uncompressed_len(&frame.body).ok_or_else(invalid)?;
        if body_bytes > self.max_frame_bytes() {
            return Err(self.too_big(body_bytes));
        }
        let body = compression.decompress(&frame.body).ok_or_else(invalid)?;
        Ok(Frame { flags: frame.flags & !flag::COMPRESSED, body: body.into(), ..frame })
    }

    fn too_big(&self, body_bytes: usize) -> ErrorResponse {
        let max = self.max_frame_bytes();
        let message = match self.segment_format {
            None => format!("Request is too big: length {body_bytes} exceeds maximum allowed length {max}"),
            Some(_) => {
                format!("CQL Message of size {body_bytes} bytes exceeds allowed maximum of {max} bytes")
            }
        };
        ErrorResponse::new(ErrorCode::Invalid, message)
    }

    fn reject_oversized(&mut self, head: ResponseHeader, body_bytes: usize) -> Result<(), CloseReason> {
        self.connection.reject(head, &self.too_big(body_bytes));
        if self.stage() != HandshakeStage::Ready {
            return Err(CloseReason::because("a frame of the handshake is too long"));
        }
        self.skip_bytes = body_bytes;
        Ok(())
    }

    fn max_frame_bytes(&self) -> usize {
        let max = self.server.max_frame_bytes;
        if self.stage() == HandshakeStage::Ready { max } else { max.min(HANDSHAKE_BYTES_MAX) }
    }

    /// Removes all complete frames from `input` and processes them. Returns early after a STARTUP if the client sends
    /// segments from then on.
    fn take_frames(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        let segment_format = self.segment_format;
        while self.segment_format == segment_format {
            let skipped = self.skip_bytes.min(input.len());
            input.advance(skipped);
            self.skip_bytes -= skipped;
            match frame::read_frame(input, self.max_frame_bytes()) {
                FrameRead::Unfinished => return Ok(()),
                FrameRead::Frame(frame) => self.take(frame)?,
                FrameRead::TooLong { version, stream, body_bytes } => {
                    self.reject_oversized(self.response_header(version, stream), body_bytes)?;
                }
                FrameRead::Unsupported { version, stream } => {
                    self.connection.send(|out| response::unsupported_version(out, version, stream));
                    return Err(CloseReason::because(format!("protocol version {version} is not supported")));
                }
                FrameRead::WrongDirection => {
                    let message = "Wrong protocol direction: a response was sent to a server";
                    return Err(self.fail(message.to_owned()));
                }
            }
        }
        Ok(())
    }

    /// Removes all complete segments from `input` and processes the frames in them.
    fn take_segments(&mut self, format: SegmentFormat, input: &mut BytesMut) -> Result<(), CloseReason> {
        loop {
            let payload = format.read(input, &mut self.long_frame.bytes);
            match payload.map_err(|cause| self.fail(self.describe(cause)))? {
                None => return Ok(()),
                Some(Payload::Frames(frames)) => self.take_whole_frames(frames)?,
                Some(Payload::Part) => {
                    let mut bytes = std::mem::take(&mut self.long_frame.bytes);
                    self.take_frames(&mut bytes)?;
                    self.long_frame.keep(bytes)?;
                }
            }
        }
    }

    /// Processes the frames of a segment that contains only whole frames. Such a segment may arrive between the parts
    /// of a long frame.
    fn take_whole_frames(&mut self, mut frames: BytesMut) -> Result<(), CloseReason> {
        let skip_later = std::mem::take(&mut self.skip_bytes);
        self.take_frames(&mut frames)?;
        if !frames.is_empty() || self.skip_bytes > 0 {
            return Err(self.fail("The last frame of a segment is incomplete".to_owned()));
        }
        self.skip_bytes = skip_later;
        Ok(())
    }

    /// Returns the error message for a corrupt segment. Cassandra also names the connection and shows signed numbers.
    fn describe(&self, corrupt_segment: CorruptSegment) -> String {
        match corrupt_segment {
            CorruptSegment::Checksum { part, received, computed } => format!(
                "{} invalid, unrecoverable CRC mismatch detected in frame {part}. Read {}, Computed {}",
                self.connection.peer(),
                received.cast_signed(),
                computed.cast_signed()
            ),
            CorruptSegment::Compression => "The payload of a segment cannot be decompressed".to_owned(),
        }
    }
}

impl ConnectionHandler for CqlConnectionHandler {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        if self.segment_format.is_none() {
            self.take_frames(input)?;
        }
        match self.segment_format {
            Some(format) => self.take_segments(format, input),
            None => Ok(()),
        }
    }

    fn principal(&self) -> Option<Principal> {
        self.connection.principal().filter(|_| self.has_started).cloned()
    }

    fn in_flight(&self) -> usize {
        self.connection.in_flight()
    }

    fn is_full(&self) -> bool {
        self.connection.in_flight() >= REQUESTS_PER_CONNECTION
    }
}

impl From<BadRequest> for ErrorResponse {
    fn from(bad_request: BadRequest) -> ErrorResponse {
        match bad_request {
            BadRequest::Protocol(message) => ErrorResponse::protocol(message),
            BadRequest::Invalid(message) => ErrorResponse::new(ErrorCode::Invalid, message),
            BadRequest::Credentials(message) => ErrorResponse::new(ErrorCode::BadCredentials, message),
        }
    }
}
