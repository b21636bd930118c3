//! Encodes and decodes frames, the units in which a connection carries messages and control information.
//!
//! A frame consists of a little-endian u32 and a payload. The low 24 bits of the u32 are the length of the payload, the
//! high 8 bits the [`FrameKind`]. A long message is sent in several parts
//! ([`Reassembly`](crate::reassembly::Reassembly)), so that messages of other classes can be sent in between on the
//! same connection. There is no checksum, because TLS authenticates every record.

use bytes::{Buf, Bytes, BytesMut};
use core_types::{DecodeError, Decoder, Encoder};

use crate::MessageClass;

/// Size of a frame's header, in bytes.
pub(crate) const HEADER_BYTES: usize = 4;
/// Maximum size of one part of a message, in bytes: two TLS records. An urgent message has to wait for at most a few
/// parts of a longer one.
pub(crate) const PART_MAX: usize = 32 << 10;
/// Maximum payload of a frame on an established connection, in bytes.
pub(crate) const FRAME_MAX: usize = PART_MAX;
/// Maximum payload of a hello or a rejection, in bytes. This limit leaves space for fields of later versions.
pub(crate) const HELLO_MAX: usize = 4 << 10;
/// Maximum payload of a frame of a one-shot request, in bytes. A client without a certificate may send only one.
pub(crate) const ASK_MAX: usize = 64 << 10;
/// Maximum size of a one-shot request from a client with a certificate, in bytes. It may contain the longest value.
pub(crate) const CERTIFIED_ASK_MAX: usize = 20 << 20;
/// Maximum payload of the response to a one-shot request, in bytes.
pub(crate) const ANSWER_MAX: usize = 1 << 20;
/// Number of bytes that each part takes from the flow-control window in addition to its payload. Without this cost, a
/// node could send any number of empty messages.
pub(crate) const PART_COST: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FrameKind {
    /// First frame of the connecting side: a [`ConnectRequest`].
    Hello,
    /// Response to a hello: a [`ConnectResponse`].
    HelloAccepted,
    /// Rejection of the connection, with the reason as text. Either side may send it, and no other frame follows.
    Rejected,
    /// One-shot request, sent instead of a hello. The transport does not interpret its payload.
    Request,
    /// A part of a long one-shot request. The last part is a [`FrameKind::Request`].
    RequestPart,
    /// Response to a one-shot request.
    Response,
    /// Asks for a [relayed connection](crate::relay), instead of a hello: the id of the target as u64, and then a hello.
    Relay,
    /// Says that all further bytes come from the target of a [`FrameKind::Relay`].
    RelayAccepted,
    /// Asks the other side for a pong, to check that it is alive.
    Ping,
    /// Response to a ping.
    Pong,
    /// Additional credit for this class: the number of bytes, as u64.
    Credit(MessageClass),
    /// A part of a message.
    Part {
        /// The class of the message.
        class: MessageClass,
        /// True for the last part of the message.
        last: bool,
    },
}

impl FrameKind {
    fn code(self) -> u8 {
        match self {
            FrameKind::Hello => 1,
            FrameKind::HelloAccepted => 2,
            FrameKind::Rejected => 3,
            FrameKind::Request => 4,
            FrameKind::Response => 5,
            FrameKind::Ping => 6,
            FrameKind::Pong => 7,
            FrameKind::RequestPart => 8,
            FrameKind::Relay => 9,
            FrameKind::RelayAccepted => 10,
            FrameKind::Credit(class) => 0x10 | class as u8,
            FrameKind::Part { class, last: false } => 0x20 | class as u8,
            FrameKind::Part { class, last: true } => 0x30 | class as u8,
        }
    }

    fn of(code: u8) -> Option<FrameKind> {
        let class = || MessageClass::ALL.get(usize::from(code & 0xf)).copied();
        Some(match code {
            1 => FrameKind::Hello,
            2 => FrameKind::HelloAccepted,
            3 => FrameKind::Rejected,
            4 => FrameKind::Request,
            5 => FrameKind::Response,
            6 => FrameKind::Ping,
            7 => FrameKind::Pong,
            8 => FrameKind::RequestPart,
            9 => FrameKind::Relay,
            10 => FrameKind::RelayAccepted,
            0x10..0x20 => FrameKind::Credit(class()?),
            0x20..0x30 => FrameKind::Part { class: class()?, last: false },
            0x30..0x40 => FrameKind::Part { class: class()?, last: true },
            _ => return None,
        })
    }
}

pub(crate) fn put(out: &mut Vec<u8>, kind: FrameKind, bytes: &[u8]) {
    debug_assert!(bytes.len() <= ANSWER_MAX, "callers limit the size of the payload");
    out.extend_from_slice(&(bytes.len() as u32 | u32::from(kind.code()) << 24).to_le_bytes());
    out.extend_from_slice(bytes);
}

/// Removes the first frame from `input`. Returns `None` while it is incomplete. `longest` is the maximum payload.
pub(crate) fn take(input: &mut BytesMut, longest: usize) -> Result<Option<(FrameKind, Bytes)>, DecodeError> {
    let Some(header) = input.first_chunk::<HEADER_BYTES>() else { return Ok(None) };
    let header = u32::from_le_bytes(*header);
    let kind = FrameKind::of((header >> 24) as u8).ok_or(DecodeError("kind of a frame"))?;
    let length = (header & 0xff_ffff) as usize;
    if length > longest {
        return Err(DecodeError("length of a frame"));
    }
    if input.len() < HEADER_BYTES + length {
        return Ok(None);
    }
    input.advance(HEADER_BYTES);
    Ok(Some((kind, input.split_to(length).freeze())))
}

/// Decodes the payload of a credit frame.
pub(crate) fn credit(bytes: &[u8]) -> Result<i64, DecodeError> {
    let credit = Decoder::new(bytes).u64("credit")?;
    i64::try_from(credit).map_err(|_| DecodeError("credit"))
}

/// Type of a connection. A node opens one connection of each type to every other node. Snapshots and rows that fill the
/// buffers of their connections therefore do not delay urgent messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionType {
    /// For control and log messages.
    Urgent,
    /// For messages about rows.
    Rows,
    /// For batches of topics, snapshots and chunks.
    Bulk,
}

impl ConnectionType {
    pub(crate) const ALL: [ConnectionType; 3] =
        [ConnectionType::Urgent, ConnectionType::Rows, ConnectionType::Bulk];

    pub(crate) fn of(class: MessageClass) -> ConnectionType {
        match class {
            MessageClass::Control | MessageClass::Log => ConnectionType::Urgent,
            MessageClass::Rows => ConnectionType::Rows,
            MessageClass::Batches | MessageClass::Bulk | MessageClass::Chunks => ConnectionType::Bulk,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            ConnectionType::Urgent => "urgent",
            ConnectionType::Rows => "rows",
            ConnectionType::Bulk => "bulk",
        }
    }
}

/// Version of the frame format. The connecting side sends the highest version that it supports. The other side chooses
/// this version or a lower one.
pub(crate) const FORMAT: u8 = 4;

/// First message of the connecting side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConnectRequest<H> {
    pub(crate) format: u8,
    pub(crate) connection_type: ConnectionType,
    /// An encoded [`crate::Hello`].
    pub(crate) hello: H,
}

impl<H: AsRef<[u8]>> ConnectRequest<H> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        out.u8(self.format);
        out.u8(self.connection_type as u8);
        out.raw(self.hello.as_ref());
        out.into_vec()
    }
}

impl<'a> ConnectRequest<&'a [u8]> {
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<ConnectRequest<&'a [u8]>, DecodeError> {
        let mut reader = Decoder::new(bytes);
        let format = reader.u8("format")?;
        let connection_type = ConnectionType::ALL
            .get(usize::from(reader.u8("connection type")?))
            .ok_or(DecodeError("connection type"))?;
        Ok(ConnectRequest { format, connection_type: *connection_type, hello: reader.rest() })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConnectResponse<H> {
    pub(crate) format: u8,
    /// Initial credit for each class, in bytes. Zero or negative if messages from an earlier connection still fill the
    /// window.
    pub(crate) credits: [i64; MessageClass::ALL.len()],
    /// An encoded [`crate::Hello`].
    pub(crate) hello: H,
}

impl<H: AsRef<[u8]>> ConnectResponse<H> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        out.u8(self.format);
        for credit in self.credits {
            out.i64(credit);
        }
        out.raw(self.hello.as_ref());
        out.into_vec()
    }
}

impl<'a> ConnectResponse<&'a [u8]> {
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<ConnectResponse<&'a [u8]>, DecodeError> {
        let mut reader = Decoder::new(bytes);
        let format = reader.u8("format")?;
        let mut credits = [0; MessageClass::ALL.len()];
        for credit in &mut credits {
            *credit = reader.i64("credit")?;
        }
        Ok(ConnectResponse { format, credits, hello: reader.rest() })
    }
}
