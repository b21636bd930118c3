//! Decodes the bodies of requests (section 4.1 of the protocol specification).

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{
    Version, flag,
    frame::Frame,
    read::{BadRequest, BodyReader, Text},
};
use crate::{
    messages::{BoundValue, BoundValues, StatementRequest},
    syntax::BatchKind,
};

#[derive(Clone, Debug)]
pub(crate) struct Query {
    pub(crate) text: Text,
    pub(crate) parameters: Parameters,
}

#[derive(Clone, Debug)]
pub(crate) struct Prepare {
    pub(crate) text: Text,
    /// Keyspace for this statement. `None` means the keyspace of the connection.
    pub(crate) keyspace: Option<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Execute {
    pub(crate) id: Bytes,
    /// Id of the result metadata that the client has. `None` before version 5.
    pub(crate) metadata_id: Option<Bytes>,
    pub(crate) parameters: Parameters,
}

#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub(crate) kind: BatchKind,
    pub(crate) statements: Vec<BatchedStatement>,
    /// Parameters of the whole batch, without values for bind markers.
    pub(crate) request: StatementRequest,
    /// See [`Parameters::keyspace`].
    pub(crate) keyspace: Option<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct BatchedStatement {
    pub(crate) source: StatementSource,
    /// Values for the bind markers, in the order of the markers.
    pub(crate) values: Vec<BoundValue>,
}

/// The text of a statement in a BATCH, or the id of a prepared statement.
#[derive(Clone, Debug)]
pub(crate) enum StatementSource {
    Text(Text),
    /// Id of a prepared statement.
    Id(Bytes),
}

/// An AUTH_RESPONSE request.
pub(crate) struct Credentials {
    pub(crate) name: String,
    pub(crate) password: Vec<u8>,
}

/// Maximum length of the token in an AUTH_RESPONSE, in bytes. Many unknown clients may wait for their login at the same
/// time, so they must need little memory.
const TOKEN_BYTES_MAX: usize = 4 << 10;

/// Parameters of a QUERY or EXECUTE.
#[derive(Clone, Debug)]
pub(crate) struct Parameters {
    pub(crate) request: StatementRequest,
    pub(crate) skip_metadata: bool,
    /// Keyspace for this request. `None` means the keyspace of the connection.
    pub(crate) keyspace: Option<String>,
}

/// Bits of the flags in a QUERY, EXECUTE or BATCH.
mod bit {
    pub(super) const VALUES: u32 = 0x01;
    pub(super) const SKIP_METADATA: u32 = 0x02;
    pub(super) const PAGE_SIZE: u32 = 0x04;
    pub(super) const PAGING_STATE: u32 = 0x08;
    pub(super) const SERIAL_CONSISTENCY: u32 = 0x10;
    pub(super) const TIMESTAMP: u32 = 0x20;
    pub(super) const NAMES: u32 = 0x40;
    pub(super) const KEYSPACE: u32 = 0x80;
    pub(super) const NOW: u32 = 0x100;
}

/// Bit of the flags in a PREPARE of version 5 that marks a keyspace.
const PREPARE_KEYSPACE: i32 = 0x01;

/// Maximum number of entries in a map or list, such as the options of STARTUP. No known client sends that many.
const MAX_ENTRIES: usize = 1024;

/// Returns a reader for the body of a request. If the body begins with a custom payload, the reader starts after the
/// payload.
fn body(frame: Frame) -> Result<BodyReader, BadRequest> {
    // In version 5, segments are compressed, and the flag of the frame has no meaning.
    if frame.flags & flag::COMPRESSED != 0 && frame.version < Version::V5 {
        return Err(BadRequest::Protocol(
            "Frame is compressed, but the connection uses no compression".to_owned(),
        ));
    }
    let mut body = BodyReader::new(frame.body);
    if frame.flags & flag::CUSTOM_PAYLOAD != 0 && frame.version >= Version::V4 {
        skip_payload(&mut body)?;
    }
    Ok(body)
}

/// Decodes a STARTUP and returns its options.
pub(crate) fn startup(frame: Frame) -> Result<BTreeMap<String, String>, BadRequest> {
    string_map(&mut body(frame)?)
}

pub(crate) fn query(frame: Frame) -> Result<Query, BadRequest> {
    let version = frame.version;
    let mut body = body(frame)?;
    Ok(Query { text: body.long_string()?, parameters: parameters(&mut body, version)? })
}

pub(crate) fn prepare(frame: Frame) -> Result<Prepare, BadRequest> {
    let version = frame.version;
    let mut body = body(frame)?;
    let text = body.long_string()?;
    let has_keyspace = version >= Version::V5 && body.int()? & PREPARE_KEYSPACE != 0;
    Ok(Prepare { text, keyspace: if has_keyspace { Some(body.string()?) } else { None } })
}

pub(crate) fn execute(frame: Frame) -> Result<Execute, BadRequest> {
    let version = frame.version;
    let mut body = body(frame)?;
    let id = body.short_bytes()?;
    let metadata_id = if version >= Version::V5 { Some(body.short_bytes()?) } else { None };
    Ok(Execute { id, metadata_id, parameters: parameters(&mut body, version)? })
}

pub(crate) fn batch(frame: Frame) -> Result<Batch, BadRequest> {
    let version = frame.version;
    let mut body = body(frame)?;
    let kind = match body.byte()? {
        0 => BatchKind::Logged,
        1 => BatchKind::Unlogged,
        2 => BatchKind::Counter,
        other => return Err(BadRequest::Protocol(format!("Invalid BATCH message type {other}"))),
    };
    // The smallest statement has 5 bytes: its kind (1), the length of an empty id (2) and the number of values (2).
    let count = body.count(5)?;
    let mut statements = Vec::with_capacity(count);
    for _ in 0..count {
        let source = match body.byte()? {
            0 => StatementSource::Text(body.long_string()?),
            1 => StatementSource::Id(body.short_bytes()?),
            other => {
                let must = "Invalid query kind in BATCH messages. Must be 0 or 1 but got";
                return Err(BadRequest::Protocol(format!("{must} {other}")));
            }
        };
        statements.push(BatchedStatement { source, values: positional(&mut body, version)? });
    }
    let mut request = StatementRequest { consistency: body.consistency()?, ..StatementRequest::default() };
    let flags = flags(&mut body, version)?;
    if flags & bit::NAMES != 0 {
        // The flag for named values comes after the values in a BATCH, so named values cannot be decoded
        // (CASSANDRA-10246).
        return Err(BadRequest::Protocol("Named values are not supported in BATCH".to_owned()));
    }
    let keyspace = tail(&mut body, flags, &mut request)?;
    Ok(Batch { kind, statements, request, keyspace })
}

/// Decodes an AUTH_RESPONSE. Its token has the format of the SASL mechanism PLAIN (RFC 4616): an optional name that has
/// no meaning here, a zero byte, the name, a zero byte, and the password. The errors are those of Cassandra.
pub(crate) fn auth_response(frame: Frame) -> Result<Credentials, BadRequest> {
    let token = body(frame)?.bytes()?.unwrap_or_default();
    if token.len() > TOKEN_BYTES_MAX {
        return Err(BadRequest::Credentials("Username or password is too long"));
    }
    let parts: Vec<&[u8]> = token.rsplitn(4, |byte| *byte == 0).collect();
    let (name, password) = match parts[..] {
        [password, name, _] => (name, password),
        [password, _] => (&[][..], password),
        [_] | [] => (&[][..], &[][..]),
        _ => {
            return Err(BadRequest::Credentials(
                "Credential format error: username or password is empty or contains NUL(\\0) character",
            ));
        }
    };
    if password.is_empty() {
        return Err(BadRequest::Credentials("Password must not be null"));
    }
    if name.is_empty() {
        return Err(BadRequest::Credentials("Authentication ID must not be null"));
    }
    Ok(Credentials { name: String::from_utf8_lossy(name).into_owned(), password: password.to_vec() })
}

/// Decodes a REGISTER and returns its event types.
pub(crate) fn register(frame: Frame) -> Result<Vec<String>, BadRequest> {
    string_list(&mut body(frame)?)
}

/// Decodes the flags of a QUERY, EXECUTE or BATCH.
fn flags(body: &mut BodyReader, version: Version) -> Result<u32, BadRequest> {
    if version >= Version::V5 { Ok(body.int()?.cast_unsigned()) } else { Ok(u32::from(body.byte()?)) }
}

fn parameters(body: &mut BodyReader, version: Version) -> Result<Parameters, BadRequest> {
    let consistency = body.consistency()?;
    let flags = flags(body, version)?;
    let values = match flags & (bit::VALUES | bit::NAMES) {
        bit::VALUES => BoundValues::Positional(positional(body, version)?),
        both if both == bit::VALUES | bit::NAMES => named(body, version)?,
        _ => BoundValues::Positional(Vec::new()),
    };
    let page_size = if flags & bit::PAGE_SIZE != 0 { Some(body.int()?) } else { None };
    if page_size == Some(0) {
        return Err(BadRequest::Protocol("The page size cannot be 0".to_owned()));
    }
    let paging_state = if flags & bit::PAGING_STATE != 0 { body.bytes()? } else { None };
    let mut request = StatementRequest {
        values,
        consistency,
        // As in Cassandra, a negative page size disables paging.
        page_size: page_size.and_then(|rows| u32::try_from(rows).ok()),
        paging_state,
        ..StatementRequest::default()
    };
    let keyspace = tail(body, flags, &mut request)?;
    Ok(Parameters { request, skip_metadata: flags & bit::SKIP_METADATA != 0, keyspace })
}

/// Decodes the optional fields that come last in the parameters of a QUERY, EXECUTE or BATCH, and returns the keyspace.
/// Only version 5 specifies a keyspace and a current time. Like Cassandra, accept a keyspace in all versions.
fn tail(
    body: &mut BodyReader,
    flags: u32,
    request: &mut StatementRequest,
) -> Result<Option<String>, BadRequest> {
    if flags & bit::SERIAL_CONSISTENCY != 0 {
        request.serial_consistency = Some(body.consistency()?);
    }
    if flags & bit::TIMESTAMP != 0 {
        let timestamp = body.long()?;
        if timestamp == i64::MIN {
            return Err(BadRequest::Protocol(format!(
                "Out of bound timestamp, must be in [{}, {}] (got {timestamp})",
                i64::MIN + 1,
                i64::MAX
            )));
        }
        request.timestamp_micros = Some(timestamp);
    }
    let keyspace = if flags & bit::KEYSPACE != 0 { Some(body.string()?) } else { None };
    if flags & bit::NOW != 0 {
        request.now_seconds = Some(body.int()?);
    }
    Ok(keyspace)
}

fn positional(body: &mut BodyReader, version: Version) -> Result<Vec<BoundValue>, BadRequest> {
    let count = body.count(4)?;
    let mut values = Vec::with_capacity(count);
    for _ in 0..count {
        values.push(body.value(version >= Version::V4)?);
    }
    Ok(values)
}

fn named(body: &mut BodyReader, version: Version) -> Result<BoundValues, BadRequest> {
    let mut values = BTreeMap::new();
    for _ in 0..body.count(6)? {
        let name = body.string()?;
        values.insert(name, body.value(version >= Version::V4)?);
    }
    Ok(BoundValues::Named(values))
}

fn string_map(body: &mut BodyReader) -> Result<BTreeMap<String, String>, BadRequest> {
    let count = bounded(body.count(4)?)?;
    let mut map = BTreeMap::new();
    for _ in 0..count {
        let key = body.string()?;
        map.insert(key, body.string()?);
    }
    Ok(map)
}

fn string_list(body: &mut BodyReader) -> Result<Vec<String>, BadRequest> {
    let count = bounded(body.count(2)?)?;
    (0..count).map(|_| body.string()).collect()
}

/// Skips a custom payload, because Holdfast does not use any.
fn skip_payload(body: &mut BodyReader) -> Result<(), BadRequest> {
    for _ in 0..bounded(body.count(6)?)? {
        body.short_bytes()?;
        body.bytes()?;
    }
    Ok(())
}

fn bounded(count: usize) -> Result<usize, BadRequest> {
    if count > MAX_ENTRIES {
        return Err(BadRequest::Protocol(format!(
            "Too many elements: {count}, the maximum is {MAX_ENTRIES}"
        )));
    }
    Ok(count)
}
