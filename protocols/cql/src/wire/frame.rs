//! Splits the bytes that a client sends into frames.
//!
//! The first byte of each frame is the protocol version. An unsupported version is recognized by this byte, before the
//! rest of the header is interpreted. Versions 1 and 2 have a header of 8 bytes. Clients of version 5 and later begin a
//! connection with the same frames as in version 4, so that an older server can reject their version. If a client
//! speaks another protocol, such as HTTP or TLS, its first byte is treated as an unsupported version.

use bytes::{Bytes, BytesMut};

use super::{Version, flag};

/// Size of a frame header in version 3 and later, in bytes.
pub(crate) const HEADER: usize = 9;
/// Size of a frame header in versions 1 and 2, in bytes.
const OLD_HEADER: usize = 8;
/// Bit of a frame's first byte that marks a response.
const RESPONSE: u8 = 0x80;

/// A request whose body is not decoded yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) version: Version,
    pub(crate) flags: u8,
    pub(crate) stream: i16,
    pub(crate) opcode: u8,
    pub(crate) body: Bytes,
}

impl Frame {
    /// Returns true if the client asks for a trace of the request.
    pub(crate) fn wants_trace(&self) -> bool {
        self.flags & flag::TRACING != 0
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FrameRead {
    /// The frame has not arrived completely yet.
    Unfinished,
    /// A complete frame, which was removed from the input.
    Frame(Frame),
    /// The header of a frame whose body is too long. The header was removed from the input. The caller has to skip the
    /// next `body_bytes` bytes, which are the body.
    TooLong { version: Version, stream: i16, body_bytes: usize },
    /// A frame of an unsupported version. The position of the next frame is unknown.
    Unsupported { version: u8, stream: i16 },
    /// The client has sent a response, although clients may only send requests.
    WrongDirection,
}

/// Removes the first frame from `input` and returns it, if the frame is complete and its body has at most
/// `max_body_bytes` bytes.
pub(crate) fn read_frame(input: &mut BytesMut, max_body_bytes: usize) -> FrameRead {
    let Some(&first) = input.first() else { return FrameRead::Unfinished };
    if first & RESPONSE != 0 {
        return FrameRead::WrongDirection;
    }
    let Some(version) = Version::from_number(first) else { return unsupported(input, first) };
    let Some(header) = input.first_chunk::<HEADER>() else { return FrameRead::Unfinished };
    let [_, flags, stream_high, stream_low, opcode, length @ ..] = *header;
    let stream = i16::from_be_bytes([stream_high, stream_low]);
    let body_bytes = u32::from_be_bytes(length) as usize;
    if body_bytes > max_body_bytes {
        let _ = input.split_to(HEADER);
        return FrameRead::TooLong { version, stream, body_bytes };
    }
    if input.len() < HEADER + body_bytes {
        return FrameRead::Unfinished;
    }
    let body = input.split_to(HEADER + body_bytes).freeze().split_off(HEADER);
    FrameRead::Frame(Frame { version, flags, stream, opcode, body })
}

/// Returns true for protocol versions 1 and 2, whose header is one byte shorter because a stream id has only one byte.
pub(super) fn is_old(version: u8) -> bool {
    matches!(version, 1 | 2)
}

fn unsupported(input: &[u8], version: u8) -> FrameRead {
    let old = is_old(version);
    if input.len() < if old { OLD_HEADER } else { HEADER } {
        return FrameRead::Unfinished;
    }
    let stream = if old { i16::from(input[2] as i8) } else { i16::from_be_bytes([input[2], input[3]]) };
    FrameRead::Unsupported { version, stream }
}
