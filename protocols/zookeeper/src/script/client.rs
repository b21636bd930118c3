//! A client without a socket: it encodes requests and turns the received messages into lines of text.

use std::collections::VecDeque;

use super::replies::{ReplyNames, record};
use crate::wire::{
    jute::{JuteError, JuteReader, put_bool, put_buffer, put_i32, put_i64},
    request::opcode,
};

/// Everything that a client must send to resume its session.
#[derive(Clone, Copy, Debug, Default)]
pub struct SessionCredentials {
    /// The session's id. 0 asks for a new session.
    pub session: i64,
    pub password: [u8; 16],
    /// The highest zxid that the client has seen.
    pub last_zxid: i64,
}

/// The connection state in watch events.
const CONNECTED: i32 = 3;

/// A ZooKeeper client for scripts.
#[derive(Debug, Default)]
pub struct ScriptClient {
    pub session_credentials: SessionCredentials,
    xid: i32,
    /// The xids and opcodes of the requests in flight.
    sent: VecDeque<(i32, i32)>,
    greeted: bool,
}

/// A message that the client cannot decode, with the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyError(pub &'static str);

impl From<JuteError> for ReplyError {
    fn from(_: JuteError) -> ReplyError {
        ReplyError("the record is malformed")
    }
}

/// Type of a message from the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// The connect response.
    Connect,
    /// A watch event.
    Event,
    /// The response to a request with this opcode.
    Reply(i32),
}

#[derive(Clone, Debug)]
pub struct ReceivedMessage {
    pub kind: MessageKind,
    /// The zxid in the header. 0 in a connect response, which has none.
    pub zxid: i64,
    /// The message as text, without the header's zxid.
    pub text: String,
}

impl ScriptClient {
    /// Creates a client that resumes a session, or asks for a new one if the credentials are empty.
    pub fn new(session_credentials: SessionCredentials) -> ScriptClient {
        ScriptClient { session_credentials, ..ScriptClient::default() }
    }

    /// Encodes the connect request, with its length.
    pub fn connect(&self, timeout_ms: i32) -> Vec<u8> {
        let mut body = Vec::new();
        put_i32(&mut body, 0);
        put_i64(&mut body, self.session_credentials.last_zxid);
        put_i32(&mut body, timeout_ms);
        put_i64(&mut body, self.session_credentials.session);
        put_buffer(&mut body, Some(&self.session_credentials.password));
        put_bool(&mut body, false);
        framed(&body)
    }

    /// Encodes a request, with its length.
    pub fn request(&mut self, code: i32, record: &[u8]) -> Vec<u8> {
        self.xid += 1;
        let xid = match code {
            opcode::PING => -2,
            opcode::AUTH => -4,
            opcode::SET_WATCHES | opcode::SET_WATCHES2 => -8,
            _ => self.xid,
        };
        self.note(xid, code);
        let mut body = Vec::with_capacity(8 + record.len());
        put_i32(&mut body, xid);
        put_i32(&mut body, code);
        body.extend_from_slice(record);
        framed(&body)
    }

    /// Records a request that was sent without [`ScriptClient::request`], so that its response is expected.
    pub fn note(&mut self, xid: i32, code: i32) {
        self.sent.push_back((xid, code));
    }

    /// Returns the opcodes of the requests in flight.
    pub fn in_flight(&self) -> impl Iterator<Item = i32> {
        self.sent.iter().map(|(_, code)| *code)
    }

    /// Returns the number of expected messages: one before the connect response, then one for each request in flight.
    pub fn waits_for(&self) -> usize {
        if self.greeted { self.sent.len() } else { 1 }
    }

    /// Returns `true` if the connect response has arrived.
    pub fn is_connected(&self) -> bool {
        self.greeted
    }

    /// Returns the xid and the zxid of a message, which must not be a connect response. The xid of an event is -1.
    ///
    /// # Errors
    /// If the message has no header.
    pub fn header(body: &[u8]) -> Result<(i32, i64), ReplyError> {
        let mut input = JuteReader::new(body);
        Ok((input.i32()?, input.i64()?))
    }

    /// Decodes a message and formats it as text.
    ///
    /// # Errors
    /// If the message violates the protocol: it has too few or too many bytes, it is not the response to the oldest
    /// request in flight, or its zxid is lower than an earlier one.
    pub fn receive(
        &mut self,
        body: &[u8],
        names: &mut dyn ReplyNames,
    ) -> Result<ReceivedMessage, ReplyError> {
        let mut input = JuteReader::new(body);
        if !self.greeted {
            self.greeted = true;
            let text = self.connect_response(&mut input)?;
            return Ok(ReceivedMessage { kind: MessageKind::Connect, zxid: 0, text });
        }
        let (xid, zxid, error) = (input.i32()?, input.i64()?, input.i32()?);
        if xid == -1 {
            let kinds = ["", "created", "deleted", "changed", "children"];
            let kind = usize::try_from(input.i32()?).ok().and_then(|kind| kinds.get(kind));
            let kind = kind.ok_or(ReplyError("an event has an unknown type"))?;
            if input.i32()? != CONNECTED {
                return Err(ReplyError("an event has a state other than connected"));
            }
            let text = format!("event {kind} {}", input.text()?);
            return Ok(ReceivedMessage { kind: MessageKind::Event, zxid, text });
        }
        let went_back = zxid > 0 && zxid < self.session_credentials.last_zxid;
        let (expected, code) = self.sent.pop_front().ok_or(ReplyError("a response without a request"))?;
        if xid != expected {
            return Err(ReplyError("a response in the wrong order"));
        }
        if went_back {
            return Err(ReplyError("the zxid is lower than an earlier one"));
        }
        self.session_credentials.last_zxid = self.session_credentials.last_zxid.max(zxid);
        let mut text = format!("{xid}: ");
        if error != 0 {
            text.push_str(&format!("error {error}"));
            if code == opcode::SASL {
                // ZooKeeper's only error response with a record.
                input.buffer()?;
            }
        } else {
            record(&mut input, code, names, &mut text)?;
        }
        // An error response has no record, and nothing follows a record.
        if !input.rest().is_empty() {
            return Err(ReplyError("unexpected bytes after the record"));
        }
        Ok(ReceivedMessage { kind: MessageKind::Reply(code), zxid, text })
    }

    fn connect_response(&mut self, input: &mut JuteReader<'_>) -> Result<String, ReplyError> {
        let version = input.i32()?;
        let timeout_ms = input.i32()?;
        let session = input.i64()?;
        let password = input
            .buffer()?
            .and_then(|bytes| bytes.try_into().ok())
            .ok_or(ReplyError("a connect response without a password"))?;
        let _read_only = input.bool();
        if timeout_ms == 0 {
            let is_blank = (version, session, password) == (0, 0, [0; 16]);
            return if is_blank {
                Ok("session expired".to_owned())
            } else {
                Err(ReplyError("a connect response with a session but no timeout"))
            };
        }
        self.session_credentials.session = session;
        self.session_credentials.password = password;
        if version != 0 {
            return Err(ReplyError("a connect response with an unknown protocol version"));
        }
        Ok(format!("connected timeout={timeout_ms}"))
    }
}

/// Puts the length in front of a message.
pub(crate) fn framed(body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(4 + body.len());
    put_buffer(&mut bytes, Some(body));
    bytes
}
