//! Finds and decodes the messages of clients.
//!
//! ```text
//! first message  = length i32 | version or request i32 | body
//! later messages = tag u8 | length i32 | body
//! ```
//! A length counts its own four bytes.

use smallvec::{SmallVec, smallvec};
use sql_types::{MAX_VALUE_BYTES, SqlState};

use crate::{failure::Failure, wire::Reader};

/// The complete messages SSLRequest and GSSENCRequest.
pub(crate) const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
pub(crate) const GSS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 48];
/// The numbers that a CancelRequest has in the place of a version.
const CANCEL_REQUEST: (u16, u16) = (1234, 5678);

/// Maximum length of any message before the login, and of the messages that contain no statements or values.
const MAX_SHORT_BYTES: usize = 10_000;
const MAX_LONG_BYTES: usize = MAX_VALUE_BYTES + (1 << 20);
/// Number of bytes before the body of a later message.
pub(crate) const HEADER_BYTES: usize = 5;

#[derive(Clone, Copy)]
pub(crate) struct MessageKind {
    pub(crate) tag: u8,
    pub(crate) name: &'static str,
    max_bytes: usize,
}

pub(crate) const MESSAGE_KINDS: [MessageKind; 14] = {
    const fn kind(tag: u8, name: &'static str, max_bytes: usize) -> MessageKind {
        MessageKind { tag, name, max_bytes }
    }
    [
        kind(b'B', "Bind", MAX_LONG_BYTES),
        kind(b'E', "Execute", MAX_SHORT_BYTES),
        kind(b'S', "Sync", 4),
        kind(b'D', "Describe", MAX_SHORT_BYTES),
        kind(b'P', "Parse", MAX_LONG_BYTES),
        kind(b'Q', "Query", MAX_LONG_BYTES),
        kind(b'd', "CopyData", MAX_LONG_BYTES),
        kind(b'c', "CopyDone", 4),
        kind(b'f', "CopyFail", MAX_SHORT_BYTES),
        kind(b'C', "Close", MAX_SHORT_BYTES),
        kind(b'H', "Flush", 4),
        kind(b'F', "FunctionCall", MAX_LONG_BYTES),
        kind(b'p', "SASLResponse", MAX_SHORT_BYTES),
        kind(b'X', "Terminate", 4),
    ]
};

/// Returns the size of the first message of a connection, or `None` if it is incomplete.
pub(crate) fn first_message_size(input: &[u8]) -> Result<Option<usize>, Failure> {
    let Some(length) = input.first_chunk().map(|length| u32::from_be_bytes(*length) as usize) else {
        return Ok(None);
    };
    if !(8..=MAX_SHORT_BYTES).contains(&length) {
        return Err(Failure::violation("invalid length of startup packet"));
    }
    Ok(Some(length).filter(|size| *size <= input.len()))
}

/// Returns the size of the message at the front of `input`, or `None` if it is incomplete.
pub(crate) fn message_size(input: &[u8], has_login: bool) -> Result<Option<usize>, Failure> {
    let Some(&[tag, length @ ..]) = input.first_chunk::<HEADER_BYTES>() else { return Ok(None) };
    let kind = MESSAGE_KINDS.iter().find(|kind| kind.tag == tag).ok_or_else(|| unknown_tag(tag))?;
    let max_bytes = if has_login { kind.max_bytes } else { kind.max_bytes.min(MAX_SHORT_BYTES) };
    let length = u32::from_be_bytes(length) as usize;
    if !(4..=max_bytes).contains(&length) {
        let message = format!("invalid message length: {} may have 4 to {max_bytes} bytes", kind.name);
        return Err(Failure::violation(message));
    }
    Ok(Some(1 + length).filter(|size| *size <= input.len()))
}

fn unknown_tag(tag: u8) -> Failure {
    Failure::violation(format!("invalid frontend message type {tag}"))
}

/// The first message of a connection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FirstMessage<'a> {
    /// SSLRequest or GSSENCRequest. Another first message follows.
    EncryptionRequest,
    Cancel {
        process_id: i32,
        secret: i32,
    },
    Startup {
        minor_version: u16,
        parameters: Vec<(&'a str, &'a str)>,
    },
}

impl FirstMessage<'_> {
    pub(crate) fn decode(message: &[u8]) -> Result<FirstMessage<'_>, Failure> {
        if is_encryption_request(message) {
            return Ok(FirstMessage::EncryptionRequest);
        }
        let mut reader = Reader(message);
        reader.i32()?;
        let decoded = match (reader.u16()?, reader.u16()?) {
            CANCEL_REQUEST => FirstMessage::Cancel { process_id: reader.i32()?, secret: reader.i32()? },
            (3, minor_version) => {
                let mut parameters = Vec::new();
                while let Some(name) = Some(reader.string()?).filter(|name| !name.is_empty()) {
                    parameters.push((name, reader.string()?));
                }
                FirstMessage::Startup { minor_version, parameters }
            }
            (major, minor) => {
                let message =
                    format!("unsupported frontend protocol {major}.{minor}: server supports 3.0 to 3.0");
                return Err(Failure::fatal(SqlState::FEATURE_NOT_SUPPORTED, message));
            }
        };
        reader.finish()?;
        Ok(decoded)
    }
}

pub(crate) fn is_encryption_request(message: &[u8]) -> bool {
    message == TLS_REQUEST || message == GSS_REQUEST
}

/// A message after the first one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Message<'a> {
    Query(&'a str),
    Parse {
        name: &'a str,
        query: &'a str,
        type_oids: Vec<u32>,
    },
    Bind(Bind<'a>),
    Describe(Object<'a>),
    /// A `max_rows` of 0 means all rows.
    Execute {
        portal: &'a str,
        max_rows: u64,
    },
    Close(Object<'a>),
    Flush,
    Sync,
    CopyData(&'a [u8]),
    CopyDone,
    CopyFail(&'a str),
    /// Calls a function by its OID. The lists of `call` have the arguments, and the format of the result.
    FunctionCall {
        oid: u32,
        call: Bind<'a>,
    },
    SaslResponse(&'a [u8]),
    Terminate,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Bind<'a> {
    pub(crate) portal: &'a str,
    pub(crate) statement: &'a str,
    pub(crate) parameter_formats: Formats,
    pub(crate) parameters: BoundValues<'a>,
    pub(crate) result_formats: Formats,
}

/// A prepared statement or a portal, by its name.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Object<'a> {
    Statement(&'a str),
    Portal(&'a str),
}

/// The values of parameters, which stay in their message.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BoundValues<'a> {
    count: usize,
    /// Has exactly `count` valid values.
    encoded: &'a [u8],
}

impl<'a> BoundValues<'a> {
    fn read(reader: &mut Reader<'a>) -> Result<BoundValues<'a>, Failure> {
        let count = usize::from(reader.u16()?);
        let rest = reader.0;
        for _ in 0..count {
            reader.value()?;
        }
        Ok(BoundValues { count, encoded: &rest[..rest.len() - reader.0.len()] })
    }

    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// Lists the values. `None` stands for NULL.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Option<&'a [u8]>> + use<'a> {
        let mut reader = Reader(self.encoded);
        (0..self.count).map_while(move |_| reader.value().ok())
    }
}

/// Says which values are binary. No flag means that none is, and a single flag applies to all values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Formats(SmallVec<[bool; 16]>);

impl Formats {
    fn read(reader: &mut Reader<'_>) -> Result<Formats, Failure> {
        let is_binary = |code| match code {
            0 | 1 => Ok(code == 1),
            _ => Err(Failure::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unsupported format code: {code}"),
            )),
        };
        (0..reader.u16()?).map(|_| is_binary(reader.u16()?)).collect::<Result<_, _>>().map(Formats)
    }

    pub(crate) fn is_binary(&self, index: usize) -> bool {
        self.0.get(index).or(self.0.first()).is_some_and(|is_binary| *is_binary)
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn fits(&self, values: usize) -> bool {
        self.count() <= 1 || self.count() == values
    }
}

impl Message<'_> {
    /// Decodes a message whose size [`message_size`] has returned.
    pub(crate) fn decode(message: &[u8]) -> Result<Message<'_>, Failure> {
        let mut reader = Reader(message);
        let [tag, ..] = reader.array::<HEADER_BYTES>()?;
        let decoded = match tag {
            b'Q' => Message::Query(reader.string()?),
            b'P' => Message::Parse {
                name: reader.string()?,
                query: reader.string()?,
                type_oids: reader.list(|reader| reader.array().map(u32::from_be_bytes))?,
            },
            b'B' => Message::Bind(read_bind(&mut reader)?),
            b'D' => Message::Describe(read_object(&mut reader)?),
            b'E' => Message::Execute { portal: reader.string()?, max_rows: reader.i32()?.max(0) as u64 },
            b'C' => Message::Close(read_object(&mut reader)?),
            b'H' => Message::Flush,
            b'S' => Message::Sync,
            b'd' => Message::CopyData(reader.rest()),
            b'c' => Message::CopyDone,
            b'f' => Message::CopyFail(reader.string()?),
            b'F' => Message::FunctionCall {
                oid: reader.array().map(u32::from_be_bytes)?,
                call: read_call(&mut reader)?,
            },
            b'p' => Message::SaslResponse(reader.rest()),
            b'X' => Message::Terminate,
            _ => return Err(unknown_tag(tag)),
        };
        reader.finish()?;
        Ok(decoded)
    }
}

fn read_bind<'a>(reader: &mut Reader<'a>) -> Result<Bind<'a>, Failure> {
    let bind = Bind {
        portal: reader.string()?,
        statement: reader.string()?,
        parameter_formats: Formats::read(reader)?,
        parameters: BoundValues::read(reader)?,
        result_formats: Formats::read(reader)?,
    };
    check_formats(bind)
}

fn read_call<'a>(reader: &mut Reader<'a>) -> Result<Bind<'a>, Failure> {
    let (parameter_formats, parameters) = (Formats::read(reader)?, BoundValues::read(reader)?);
    let result_formats = Formats(smallvec![reader.u16()? == 1]);
    check_formats(Bind { portal: "", statement: "", parameter_formats, parameters, result_formats })
}

fn check_formats(bind: Bind<'_>) -> Result<Bind<'_>, Failure> {
    let (formats, parameters) = (&bind.parameter_formats, bind.parameters.len());
    if !formats.fits(parameters) {
        let message =
            format!("bind message has {} parameter formats but {parameters} parameters", formats.count());
        return Err(Failure::violation(message));
    }
    Ok(bind)
}

fn read_object<'a>(reader: &mut Reader<'a>) -> Result<Object<'a>, Failure> {
    match reader.array()? {
        [b'S'] => reader.string().map(Object::Statement),
        [b'P'] => reader.string().map(Object::Portal),
        [kind] => Err(Failure::violation(format!("invalid message subtype {kind}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_is_rejected_before_its_message_has_arrived() {
        assert!(matches!(message_size(b"Q\0\x01\0\0", true), Ok(None)));
        assert!(matches!(message_size(b"S\0\0\0\x04Q", false), Ok(Some(5))));
        assert!(message_size(b"Q\0\x01\0\0", false).is_err());
        for header in [b"Q\x7f\0\0\0", b"Q\xff\xff\xff\xff", b"Q\0\0\0\x03", b"S\0\0\0\x05", b"?\0\0\0\x04"] {
            assert!(message_size(header, true).is_err_and(|failure| failure.is_fatal));
        }
        assert!(first_message_size(b"\0\0\0\x07").is_err() && first_message_size(b"GET ").is_err());
    }

    #[test]
    fn bind_keeps_all_its_values_and_formats() {
        let mut message = b"B....\0\0\0\x01\0\x01\0\x02\xff\xff\xff\xff\0\0\0\x01a\0\x46".to_vec();
        message.extend((0..70).flat_map(|index| [0, u8::from(index % 3 == 1)]));
        let Ok(Message::Bind(bind)) = Message::decode(&message) else { panic!("the message is valid") };

        assert_eq!(Vec::from_iter(bind.parameters.iter()), [None, Some(&b"a"[..])]);
        assert!(bind.parameter_formats.is_binary(1));
        assert!((0..70).all(|index| bind.result_formats.is_binary(index) == (index % 3 == 1)));
    }

    #[test]
    fn wrong_counts_are_fatal_and_wrong_text_is_not() {
        let is_fatal = |message: &[u8]| Message::decode(message).err().map(|failure| failure.is_fatal);
        assert_eq!(is_fatal(b"B....\0\0\0\0\0\x01\xff\xff\xff\xff\0\0"), None);
        assert_eq!(is_fatal(b"B....\0\0\0\0\0\x02\xff\xff\xff\xff\0\0"), Some(true));
        assert_eq!(is_fatal(b"B....\0\0\0\0\0\x01\xff\xff\xff\xfe\0\0"), Some(true));
        assert_eq!(is_fatal(b"P....\0x\0\xff\xff"), Some(true));
        assert_eq!(is_fatal(b"Q....x\0y"), Some(true));
        assert_eq!(is_fatal(b"Q....\xff\0"), Some(false));
    }
}
