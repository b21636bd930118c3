//! Splits the bytes of a client into frames. Numbers are big-endian, and a *delimited* message follows its length as a
//! varint.
//!
//! ```text
//! calls      "hrpc" | version u8 | service class u8 | auth u8     once
//!            length u32 | delimited messages                      for each call
//! transfers  version u16 | operation u8 | delimited message       then packets, if the operation writes
//!            delimited status                                     after a read
//! packet     4 + length of body u32 | length of header u16 | header | body
//! ```

use std::sync::Arc;

use api::Principal;
use bytes::{Buf, Bytes, BytesMut};
use protocol_common::{CloseReason, MemoryBudget, RequestSplitter};
use runtime::sync::Mutex;

/// Code of the operation after which a client sends packets.
pub(crate) const WRITE_BLOCK: u8 = 80;

/// Maximum size of a call, in bytes.
const MAX_MESSAGE_BYTES: usize = 256 << 10;

/// Maximum size of a call or packet before the login, and of the message of an operation, in bytes.
const MAX_EARLY_BYTES: usize = 16 << 10;

/// Maximum size of a packet, in bytes. HDFS has the same limit.
const MAX_PACKET_BYTES: usize = 16 << 20;

/// Memory that one byte of a call can take after decoding, in bytes. Two bytes can be an element of a list.
const DECODED_BYTES: usize = 24;

/// Maximum number of frames in flight on one connection, and their total memory in bytes.
const MAX_IN_FLIGHT: (usize, usize) = (128, 1 << 20);

/// Memory that frames leave free in the budget, in bytes. A connection ends if there is none for its incomplete frame.
const INPUT_BYTES: usize = 48 << 20;

/// The value of `auth` with which a client asks for SASL.
const SASL: u8 = 0xdf;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Frame {
    /// The beginning of a connection for calls.
    Hello {
        version: u8,
        uses_sasl: bool,
    },
    Call(Bytes),
    Operation {
        version: u16,
        code: u8,
        message: Bytes,
    },
    /// Says how a read has ended. The client may then begin another operation.
    ReadStatus,
    Packet {
        header: Bytes,
        body: Bytes,
    },
    /// The client has broken the framing in this way. No frame follows.
    Malformed(&'static str),
}

/// Says which frames may follow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Expected {
    #[default]
    First,
    Calls,
    Operations,
    Packets,
    Nothing,
}

impl Expected {
    /// Removes the first frame from `input`. Returns `None` if it is incomplete.
    pub(crate) fn split(&mut self, input: &mut BytesMut, has_logged_in: bool) -> Option<Frame> {
        let limit = |limit| if has_logged_in { limit } else { MAX_EARLY_BYTES };
        let frame = match (*self, *input.first()?) {
            (Expected::Nothing, _) => {
                input.clear();
                return None;
            }
            (Expected::First, b'h') => match *input.first_chunk()? {
                [b'h', b'r', b'p', b'c', version, _, auth] => {
                    input.advance(7);
                    Frame::Hello { version, uses_sasl: auth == SASL }
                }
                _ => Frame::Malformed("the client speaks another protocol"),
            },
            (Expected::First | Expected::Operations, 0) => {
                let [high, low, code] = *input.first_chunk()?;
                let operation =
                    |message| Frame::Operation { version: u16::from_be_bytes([high, low]), code, message };
                take_delimited(input, 3)?.map_or_else(Frame::Malformed, operation)
            }
            (Expected::First, _) => {
                Frame::Malformed("the client speaks another protocol, or asks for SASL in a transfer")
            }
            (Expected::Operations, _) => {
                take_delimited(input, 0)?.map_or_else(Frame::Malformed, |_| Frame::ReadStatus)
            }
            (Expected::Calls, _) => {
                let length = u32::from_be_bytes(*input.first_chunk()?) as usize;
                take(input, 4, length, limit(MAX_MESSAGE_BYTES))?.map_or_else(Frame::Malformed, Frame::Call)
            }
            (Expected::Packets, _) => {
                let mut lengths = input.get(..6)?;
                let (body, header) =
                    ((lengths.get_u32() as usize).wrapping_sub(4), usize::from(lengths.get_u16()));
                let packet = |mut all: Bytes| Frame::Packet { header: all.split_to(header), body: all };
                take(input, 6, body.saturating_add(header), limit(MAX_PACKET_BYTES))?
                    .map_or_else(Frame::Malformed, packet)
            }
        };
        *self = match frame {
            Frame::Hello { .. } | Frame::Call(_) => Expected::Calls,
            Frame::Operation { code: WRITE_BLOCK, .. } | Frame::Packet { .. } => Expected::Packets,
            Frame::Operation { .. } | Frame::ReadStatus => Expected::Operations,
            Frame::Malformed(_) => Expected::Nothing,
        };
        Some(frame)
    }
}

/// Removes `skipped` bytes and `length` further ones, and returns the latter. Returns `None` if some are missing.
fn take(
    input: &mut BytesMut,
    skipped: usize,
    length: usize,
    limit: usize,
) -> Option<Result<Bytes, &'static str>> {
    if length > limit {
        return Some(Err("the length of a message exceeds the limit"));
    }
    (input.len() >= skipped + length).then(|| Ok(input.split_to(skipped + length).freeze().slice(skipped..)))
}

/// Works like [`take`], for a delimited message of a transfer.
fn take_delimited(input: &mut BytesMut, skipped: usize) -> Option<Result<Bytes, &'static str>> {
    let mut length = 0;
    for at in 0..4 {
        let byte = *input.get(skipped + at)?;
        length |= usize::from(byte & 0x7f) << (7 * at);
        if byte < 0x80 {
            return take(input, skipped + at + 1, length, MAX_EARLY_BYTES);
        }
    }
    take(input, skipped, usize::MAX, 0)
}

pub(crate) struct Splitter {
    expected: Expected,
    budget: Arc<MemoryBudget>,
    /// The request task sets the client after its login.
    pub(crate) principal: Arc<Mutex<Option<Principal>>>,
}

impl Splitter {
    pub(crate) fn new(budget: Arc<MemoryBudget>) -> Splitter {
        Splitter { expected: Expected::default(), budget, principal: Arc::default() }
    }
}

impl RequestSplitter for Splitter {
    type Request = Frame;

    fn split(&mut self, input: &mut BytesMut) -> Result<Option<(Frame, usize)>, CloseReason> {
        runtime::panics::inject("hdfs decoder");
        let has_logged_in = self.principal.lock().is_some();
        Ok(self.expected.split(input, has_logged_in).map(|frame| {
            let bytes = match &frame {
                Frame::Call(message) | Frame::Operation { message, .. } => message.len() * DECODED_BYTES,
                Frame::Packet { header, body } => header.len() + body.len(),
                Frame::Hello { .. } | Frame::ReadStatus | Frame::Malformed(_) => 0,
            };
            (frame, bytes)
        }))
    }

    fn is_full(&self, requests: usize, bytes: usize) -> bool {
        // A frame that follows the login must wait for it, because the login raises the limits.
        requests > 0
            && (requests >= MAX_IN_FLIGHT.0
                || bytes >= MAX_IN_FLIGHT.1
                || !self.budget.has_room(INPUT_BYTES)
                || self.principal.lock().is_none())
    }

    fn principal(&self) -> Option<Principal> {
        self.principal.lock().clone()
    }
}
