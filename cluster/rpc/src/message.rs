//! Encodes the messages of which calls consist.
//!
//! ```text
//! message = kind u8 | sender's incarnation: number u64, nonce u64 | nonce of the receiver's incarnation u64
//!           | call u64 | time u64 | content
//! 16 request        service u8 | time limit in ms u32 | body
//! 17 answer         body
//! 18 failure        error
//! 19 rejection
//! ```
//! Frames of Raft groups have other kinds, so that no program confuses the two.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, Hlc};

use crate::{IncarnationKey, ServiceId};

/// Size of the part that all messages have, in bytes.
const HEADER_BYTES: usize = 41;
/// Size of the fields that only requests have, in bytes.
const REQUEST_BYTES: usize = 5;

const REQUEST: u8 = 16;
const ANSWER: u8 = 17;
const FAILURE: u8 = 18;
const REJECTION: u8 = 19;

/// A message without its body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    /// Incarnation of the node that sends the message.
    pub(crate) sender: IncarnationKey,
    /// Nonce of the incarnation for which the message is meant.
    pub(crate) receiver: u64,
    pub(crate) call: u64,
    /// Time of the sender's hybrid clock.
    pub(crate) time: Hlc,
    pub(crate) content: Content,
}

/// Content of a message about a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    /// Begins the call. The body is the request.
    Request {
        /// Code of a [`ServiceId`].
        service: u8,
        /// Time that the caller waits for the answer, in milliseconds.
        timeout_ms: u32,
    },
    /// Ends the call. The body is the answer.
    Answer,
    /// Ends the call with an error.
    Failure(Error),
    /// Says that this copy of the request was not handled, because it was meant for an earlier incarnation of the
    /// receiver, or the receiver does not know the sender's incarnation.
    Rejection,
}

impl Message {
    /// Encodes the message and its body into one buffer.
    pub(crate) fn encode(&self, body: &[u8]) -> Bytes {
        let (kind, fields) = match self.content {
            Content::Request { .. } => (REQUEST, REQUEST_BYTES),
            Content::Answer => (ANSWER, 0),
            Content::Failure(_) => (FAILURE, 0),
            Content::Rejection => (REJECTION, 0),
        };
        let mut out = Encoder::with_capacity(HEADER_BYTES + fields + body.len());
        out.u8(kind);
        out.u64(self.sender.0);
        out.u64(self.sender.1);
        out.u64(self.receiver);
        out.u64(self.call);
        out.u64(self.time.0);
        match &self.content {
            Content::Request { service, timeout_ms } => {
                out.u8(*service);
                out.u32(*timeout_ms);
            }
            Content::Failure(error) => error.encode(&mut out),
            Content::Answer | Content::Rejection => {}
        }
        out.raw(body);
        out.into_vec().into()
    }

    /// Decodes a message. Also returns the position of its body.
    pub(crate) fn decode(bytes: &[u8]) -> Result<(Message, usize), DecodeError> {
        let mut reader = Decoder::new(bytes);
        let kind = reader.u8("message kind")?;
        let sender = (reader.u64("incarnation number")?, reader.u64("incarnation nonce")?);
        let (receiver, call) = (reader.u64("receiver")?, reader.u64("call")?);
        let time = Hlc(reader.u64("time")?);
        let content = match kind {
            REQUEST => {
                Content::Request { service: reader.u8("service")?, timeout_ms: reader.u32("time limit")? }
            }
            ANSWER => Content::Answer,
            FAILURE => Content::Failure(Error::decode(&mut reader)?),
            REJECTION => Content::Rejection,
            _ => return Err(DecodeError("message kind")),
        };
        if !matches!(kind, REQUEST | ANSWER) {
            reader.end("message")?;
        }
        Ok((Message { sender, receiver, call, time, content }, bytes.len() - reader.rest().len()))
    }
}

/// Describes a message in words, for the traces of the simulator. Returns `None` if the bytes are not a message of this
/// crate.
pub fn explain(bytes: &[u8]) -> Option<String> {
    let (message, body_at) = Message::decode(bytes).ok()?;
    let body_bytes = bytes.len() - body_at;
    let what = match message.content {
        Content::Request { service, .. } => {
            let service = ServiceId::of(service).map_or("unknown".to_owned(), |known| format!("{known:?}"));
            format!("request to the service {service}, {body_bytes} bytes")
        }
        Content::Answer => format!("answer, {body_bytes} bytes"),
        Content::Failure(error) => format!("failure: {error}"),
        Content::Rejection => "rejected: one of the two nodes has restarted".to_owned(),
    };
    Some(format!("call {}: {what}", message.call))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn messages_round_trip(numbers: [u64; 5], service: u8, timeout_ms: u32, body: Vec<u8>) {
            let [number, nonce, receiver, call, time] = numbers;
            let message =
                |content| Message { sender: (number, nonce), receiver, call, time: Hlc(time), content };
            for content in [Content::Request { service, timeout_ms }, Content::Answer] {
                let message = message(content);
                let bytes = message.encode(&body);
                let (decoded, body_at) = Message::decode(&bytes).expect("the message is valid");
                prop_assert_eq!((decoded, &bytes[body_at..]), (message, &body[..]));
            }
            for content in [Content::Failure(Error::busy("full")), Content::Rejection] {
                let message = message(content);
                let bytes = message.encode(&[]);
                prop_assert_eq!(Message::decode(&bytes), Ok((message, bytes.len())));
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(kind in REQUEST - 1..=REJECTION + 1, bytes: Vec<u8>) {
            let _ = explain(&[&[kind], &bytes[..]].concat());
        }
    }
}
