//! Encodes responses and appends them to a buffer (section 4.2 of the protocol specification).

use std::{
    borrow::Cow,
    net::{IpAddr, SocketAddr},
};

use api::Consistency;
use bytes::Bytes;
use protocol_common::{FailureKind, RequestTimer};

use super::{
    Version,
    compression::Compression,
    flag,
    frame::{self, HEADER},
    read::consistency_code,
    types, write,
};
use crate::messages::{
    ChangeKind, ChangeTarget, ColumnSpec, EventType, MarkerMetadata, NodeChange, ResultMetadata, ResultRows,
    SchemaChanged,
};

/// Opcodes of responses.
mod opcode {
    pub(super) const ERROR: u8 = 0x00;
    pub(super) const READY: u8 = 0x02;
    pub(super) const AUTHENTICATE: u8 = 0x03;
    pub(super) const SUPPORTED: u8 = 0x06;
    pub(super) const RESULT: u8 = 0x08;
    pub(super) const EVENT: u8 = 0x0c;
    pub(super) const AUTH_SUCCESS: u8 = 0x10;
}

/// Kinds of RESULT.
mod kind {
    pub(super) const VOID: i32 = 1;
    pub(super) const ROWS: i32 = 2;
    pub(super) const SET_KEYSPACE: i32 = 3;
    pub(super) const PREPARED: i32 = 4;
    pub(super) const SCHEMA_CHANGE: i32 = 5;
}

/// Bits of the flags of result metadata.
mod bit {
    pub(super) const GLOBAL_TABLE: i32 = 1;
    pub(super) const MORE_PAGES: i32 = 2;
    pub(super) const NO_METADATA: i32 = 4;
    pub(super) const METADATA_CHANGED: i32 = 8;
}

/// Stream id of events. No request has this id, because the server rejects negative ids.
const EVENT_STREAM: i16 = -1;

/// Length of a null value.
const NULL: i32 = -1;

/// Protocol version, stream id, compression and trace of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResponseHeader {
    pub(crate) version: Version,
    /// Stream id of the request, which the response repeats.
    pub(crate) stream: i16,
    /// Algorithm that compresses the body, if the client has chosen one in STARTUP.
    pub(crate) compression: Option<Compression>,
    /// Id of the request's trace, if the client has asked for one.
    pub(crate) trace_id: Option<u128>,
    /// Timer of the request, once its operation is known.
    pub(crate) timer: Option<RequestTimer>,
}

impl ResponseHeader {
    /// Returns the header of a response without compression, to a request without tracing.
    pub(crate) fn uncompressed(version: Version, stream: i16) -> ResponseHeader {
        ResponseHeader { version, stream, compression: None, trace_id: None, timer: None }
    }

    /// Records the end of the request in the metrics.
    pub(crate) fn finish_timer(self, failure: Option<&ErrorResponse>) {
        if let Some(timer) = self.timer {
            timer.finish(failure.map(|failure| failure.error_code.failure_kind()));
        }
    }
}

/// Column metadata in a response with rows. The response always contains the number of columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SentColumns {
    /// Names and types.
    All,
    /// Nothing, because the client knows them.
    None,
    /// Names and types, because they have changed since the client has received them, and their new id.
    Changed { id: [u8; 16] },
}

/// An ERROR response: a message for people, and a code that drivers act on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ErrorResponse {
    pub(crate) message: Cow<'static, str>,
    pub(crate) error_code: ErrorCode,
}

/// An error code with the fields that the protocol defines for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ErrorCode {
    Server,
    Protocol,
    BadCredentials,
    Unavailable {
        consistency: Consistency,
        required: u32,
        alive: u32,
    },
    Overloaded,
    Truncate,
    WriteTimeout {
        consistency: Consistency,
        received: u32,
        required: u32,
        write_type: WriteType,
    },
    ReadTimeout {
        consistency: Consistency,
        received: u32,
        required: u32,
        data_present: bool,
    },
    ReadFailure {
        consistency: Consistency,
        received: u32,
        required: u32,
        /// Addresses of the replicas that have failed, each with the reason.
        failed: Vec<(IpAddr, FailureReason)>,
    },
    /// A native function failed. All native functions belong to the keyspace `system`.
    FunctionFailure {
        function: String,
        argument_types: Vec<String>,
    },
    WriteFailure {
        consistency: Consistency,
        received: u32,
        required: u32,
        /// Addresses of the replicas that have failed, each with the reason.
        failed: Vec<(IpAddr, FailureReason)>,
        write_type: WriteType,
    },
    /// A conditional write may have taken effect, or may still do so.
    CasWriteUnknown {
        consistency: Consistency,
        received: u32,
        required: u32,
    },
    Syntax,
    Unauthorized,
    Invalid,
    Config,
    AlreadyExists {
        keyspace: String,
        table: String,
    },
    Unprepared {
        id: Bytes,
    },
}

impl ErrorCode {
    fn failure_kind(&self) -> FailureKind {
        match self {
            Self::Unprepared { .. } => FailureKind::NotFound,
            Self::AlreadyExists { .. } => FailureKind::Conflict,
            Self::Protocol | Self::Syntax | Self::Invalid | Self::Config | Self::FunctionFailure { .. } => {
                FailureKind::Invalid
            }
            Self::BadCredentials | Self::Unauthorized => FailureKind::Denied,
            Self::Overloaded => FailureKind::Overloaded,
            Self::Unavailable { .. } | Self::Truncate => FailureKind::Unavailable,
            Self::WriteTimeout { .. } | Self::ReadTimeout { .. } | Self::CasWriteUnknown { .. } => {
                FailureKind::Timeout
            }
            Self::Server | Self::ReadFailure { .. } | Self::WriteFailure { .. } => FailureKind::Internal,
        }
    }
}

/// Reason for the failure of a replica. The codes are those of Cassandra.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureReason {
    /// A reason without a code of its own, for example corrupt data.
    Unknown = 0,
    /// The replica was late or overloaded.
    Timeout = 2,
    /// The replica does not have the table, or not in this version.
    IncompatibleSchema = 3,
}

/// Kind of a failed write, for error responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteType {
    Simple,
    Batch,
    /// The record of a logged batch. The batch itself has not begun.
    BatchLog,
    UnloggedBatch,
    Counter,
    /// A conditional write.
    Cas {
        /// Number of other writes that have interfered.
        contentions: u16,
    },
}

impl WriteType {
    fn name(self) -> &'static str {
        match self {
            WriteType::Simple => "SIMPLE",
            WriteType::Batch => "BATCH",
            WriteType::BatchLog => "BATCH_LOG",
            WriteType::UnloggedBatch => "UNLOGGED_BATCH",
            WriteType::Counter => "COUNTER",
            WriteType::Cas { .. } => "CAS",
        }
    }
}

impl ErrorResponse {
    pub(crate) fn new(error_code: ErrorCode, message: impl Into<Cow<'static, str>>) -> ErrorResponse {
        ErrorResponse { message: message.into(), error_code }
    }

    /// Creates an error for a request that violates the protocol.
    pub(crate) fn protocol(message: impl Into<Cow<'static, str>>) -> ErrorResponse {
        ErrorResponse::new(ErrorCode::Protocol, message)
    }
}

/// Appends a response frame to `out`. `encode` appends the body of the frame, which is then compressed if the client
/// has chosen a compression.
fn put(
    out: &mut Vec<u8>,
    head: ResponseHeader,
    opcode: u8,
    warnings: &[String],
    encode: impl FnOnce(&mut Vec<u8>),
) {
    let start = out.len();
    // Protocol version 3 has no warnings.
    let has_warnings = !warnings.is_empty() && head.version >= Version::V4;
    let flags = if has_warnings { flag::WARNING } else { 0 }
        | if head.trace_id.is_some() { flag::TRACING } else { 0 };
    out.extend_from_slice(&[0x80 | head.version as u8, flags]);
    out.extend_from_slice(&head.stream.to_be_bytes());
    out.extend_from_slice(&[opcode, 0, 0, 0, 0]);
    if let Some(trace_id) = head.trace_id {
        out.extend_from_slice(&trace_id.to_be_bytes());
    }
    if has_warnings {
        write::string_list(out, warnings.iter().map(String::as_str));
    }
    encode(out);
    let compressed = head.compression.and_then(|compression| compression.compress(&out[start + HEADER..]));
    if let Some(body) = compressed {
        out[start + 1] |= flag::COMPRESSED;
        out.truncate(start + HEADER);
        out.extend_from_slice(&body);
    }
    let length = out.len() - start - HEADER;
    let length = u32::try_from(length).expect("the size of pages is limited to far less than 4 GiB");
    out[start + HEADER - 4..start + HEADER].copy_from_slice(&length.to_be_bytes());
}

pub(crate) fn ready(out: &mut Vec<u8>, head: ResponseHeader) {
    put(out, head, opcode::READY, &[], |_| {});
}

/// Appends an AUTHENTICATE response, which asks the client to log in. `authenticator` is the name of the Java class
/// that checks the credentials.
pub(crate) fn authenticate(out: &mut Vec<u8>, head: ResponseHeader, authenticator: &str) {
    put(out, head, opcode::AUTHENTICATE, &[], |out| write::string(out, authenticator));
}

/// Appends an AUTH_SUCCESS response without a token.
pub(crate) fn auth_success(out: &mut Vec<u8>, head: ResponseHeader) {
    put(out, head, opcode::AUTH_SUCCESS, &[], |out| write::int(out, NULL));
}

/// Appends a SUPPORTED response, which lists options and their possible values.
pub(crate) fn supported(out: &mut Vec<u8>, head: ResponseHeader, options: &[(&str, &[&str])]) {
    put(out, head, opcode::SUPPORTED, &[], |out| {
        write::short(out, options.len() as u16);
        for (key, values) in options {
            write::string(out, key);
            write::string_list(out, values.iter().copied());
        }
    });
}

pub(crate) fn void(out: &mut Vec<u8>, head: ResponseHeader, warnings: &[String]) {
    put(out, head, opcode::RESULT, warnings, |out| write::int(out, kind::VOID));
}

pub(crate) fn set_keyspace(out: &mut Vec<u8>, head: ResponseHeader, warnings: &[String], keyspace: &str) {
    put(out, head, opcode::RESULT, warnings, |out| {
        write::int(out, kind::SET_KEYSPACE);
        write::string(out, keyspace);
    });
}

pub(crate) fn schema_change(
    out: &mut Vec<u8>,
    head: ResponseHeader,
    warnings: &[String],
    changed: &SchemaChanged,
) {
    put(out, head, opcode::RESULT, warnings, |out| {
        write::int(out, kind::SCHEMA_CHANGE);
        change(out, changed);
    });
}

/// Appends an EVENT that notifies a subscriber of a schema change.
pub(crate) fn schema_event(out: &mut Vec<u8>, version: Version, changed: &SchemaChanged) {
    event(out, version, EventType::Schema, |out| change(out, changed));
}

/// Appends an EVENT that notifies a subscriber of a change of the node that serves clients at `address`.
pub(crate) fn node_event(out: &mut Vec<u8>, version: Version, change: NodeChange, address: SocketAddr) {
    let name = match change {
        NodeChange::Added => "NEW_NODE",
        NodeChange::Removed => "REMOVED_NODE",
        NodeChange::Up => "UP",
        NodeChange::Down => "DOWN",
    };
    event(out, version, change.event_type(), |out| {
        write::string(out, name);
        write::address(out, address.ip());
        write::int(out, i32::from(address.port()));
    });
}

fn event(out: &mut Vec<u8>, version: Version, event_type: EventType, encode: impl FnOnce(&mut Vec<u8>)) {
    // An event is too short to be compressed.
    let head = ResponseHeader::uncompressed(version, EVENT_STREAM);
    put(out, head, opcode::EVENT, &[], |out| {
        write::string(out, event_type.name());
        encode(out);
    });
}

fn change(out: &mut Vec<u8>, changed: &SchemaChanged) {
    let change = match changed.change {
        ChangeKind::Created => "CREATED",
        ChangeKind::Updated => "UPDATED",
        ChangeKind::Dropped => "DROPPED",
    };
    let (target, name) = match &changed.target {
        ChangeTarget::Keyspace => ("KEYSPACE", None),
        ChangeTarget::Table(name) => ("TABLE", Some(name)),
        ChangeTarget::Type(name) => ("TYPE", Some(name)),
    };
    write::string(out, change);
    write::string(out, target);
    write::string(out, &changed.keyspace);
    if let Some(name) = name {
        write::string(out, name);
    }
}

/// Appends a RESULT of kind Rows.
pub(crate) fn rows(
    out: &mut Vec<u8>,
    head: ResponseHeader,
    warnings: &[String],
    rows: &ResultRows,
    sent_columns: SentColumns,
) {
    out.reserve(rows.cells.len() + 128);
    put(out, head, opcode::RESULT, warnings, |out| {
        write::int(out, kind::ROWS);
        let paging_state = rows.paging_state.as_deref();
        result_metadata(out, head.version, Some(&rows.metadata), paging_state, sent_columns);
        write::number(out, rows.count as usize);
        out.extend_from_slice(&rows.cells);
    });
}

/// Appends a RESULT of kind Prepared. `result` has the metadata of the rows that the statement returns, and is `None`
/// if the statement returns no rows. `metadata_id` is the id of this metadata, for version 5.
pub(crate) fn prepared(
    out: &mut Vec<u8>,
    head: ResponseHeader,
    id: &[u8; 16],
    metadata_id: &[u8; 16],
    markers: &MarkerMetadata,
    result: Option<&ResultMetadata>,
) {
    put(out, head, opcode::RESULT, &[], |out| {
        write::int(out, kind::PREPARED);
        write::short_bytes(out, id);
        if head.version >= Version::V5 {
            write::short_bytes(out, metadata_id);
        }
        write::int(out, if markers.markers.is_empty() { 0 } else { bit::GLOBAL_TABLE });
        write::number(out, markers.markers.len());
        if head.version >= Version::V4 {
            write::number(out, markers.partition_key_markers.len());
            for &marker in &markers.partition_key_markers {
                write::short(out, marker);
            }
        }
        if !markers.markers.is_empty() {
            write::string(out, &markers.keyspace);
            write::string(out, &markers.table);
            columns(out, head.version, &markers.markers);
        }
        result_metadata(out, head.version, result, None, SentColumns::All);
    });
}

fn result_metadata(
    out: &mut Vec<u8>,
    version: Version,
    metadata: Option<&ResultMetadata>,
    paging_state: Option<&[u8]>,
    sent_columns: SentColumns,
) {
    let new_id = match sent_columns {
        SentColumns::Changed { id } => Some(id),
        SentColumns::All | SentColumns::None => None,
    };
    let sent = metadata.filter(|_| sent_columns != SentColumns::None);
    let flags = if sent.is_some() { bit::GLOBAL_TABLE } else { bit::NO_METADATA }
        | if paging_state.is_some() { bit::MORE_PAGES } else { 0 }
        | if new_id.is_some() { bit::METADATA_CHANGED } else { 0 };
    write::int(out, flags);
    write::number(out, metadata.map_or(0, |metadata| metadata.columns.len()));
    if let Some(paging_state) = paging_state {
        write::bytes(out, paging_state);
    }
    if let Some(id) = new_id {
        write::short_bytes(out, &id);
    }
    if let Some(metadata) = sent {
        write::string(out, &metadata.keyspace);
        write::string(out, &metadata.table);
        columns(out, version, &metadata.columns);
    }
}

/// Returns the names and types of the result columns, as clients receive them.
pub(crate) fn encoded_columns(metadata: &ResultMetadata) -> Vec<u8> {
    let mut out = Vec::new();
    columns(&mut out, Version::V5, &metadata.columns);
    out
}

fn columns(out: &mut Vec<u8>, version: Version, columns: &[ColumnSpec]) {
    for column in columns {
        write::string(out, &column.name);
        types::option(out, version, &column.ty);
    }
}

/// Appends an ERROR response.
pub(crate) fn error(out: &mut Vec<u8>, head: ResponseHeader, failure: &ErrorResponse) {
    let error_code = supported_code(&failure.error_code, head.version);
    put(out, head, opcode::ERROR, &[], |out| {
        write::int(out, code(&error_code));
        write::string(out, &failure.message);
        fields(out, &error_code, head.version);
    });
}

/// Appends the ERROR response to a request of an unsupported protocol version. Clients of versions 1 and 2 get the
/// response in the format of their version, which has a shorter header. All other clients get the response in the
/// highest supported version, which tells them which version to use.
pub(crate) fn unsupported_version(out: &mut Vec<u8>, version: u8, stream: i16) {
    let supported = Version::NAMES.join(", ");
    let message =
        format!("Invalid or unsupported protocol version ({version}); supported versions are ({supported})");
    if !frame::is_old(version) {
        let head = ResponseHeader::uncompressed(Version::HIGHEST, stream);
        return error(out, head, &ErrorResponse::protocol(message));
    }
    out.extend_from_slice(&[0x80 | version, 0, stream as u8, opcode::ERROR]);
    write::number(out, 4 + 2 + message.len());
    write::int(out, code(&ErrorCode::Protocol));
    write::string(out, &message);
}

/// Replaces an error code that `version` does not have. Version 3 has no codes for read and write failures, so they are
/// reported as timeouts. The failure of a function is reported as an invalid statement. Before version 5, a conditional
/// write with an unknown outcome is reported as a timeout.
fn supported_code(error_code: &ErrorCode, version: Version) -> Cow<'_, ErrorCode> {
    match *error_code {
        ErrorCode::ReadFailure { consistency, received, required, .. } if version < Version::V4 => {
            Cow::Owned(ErrorCode::ReadTimeout { consistency, received, required, data_present: false })
        }
        ErrorCode::WriteFailure { consistency, received, required, write_type, .. }
            if version < Version::V4 =>
        {
            Cow::Owned(ErrorCode::WriteTimeout { consistency, received, required, write_type })
        }
        ErrorCode::FunctionFailure { .. } if version < Version::V4 => Cow::Owned(ErrorCode::Invalid),
        ErrorCode::CasWriteUnknown { consistency, received, required } if version < Version::V5 => {
            let write_type = WriteType::Cas { contentions: 0 };
            Cow::Owned(ErrorCode::WriteTimeout { consistency, received, required, write_type })
        }
        _ => Cow::Borrowed(error_code),
    }
}

fn code(error_code: &ErrorCode) -> i32 {
    match error_code {
        ErrorCode::Server => 0x0000,
        ErrorCode::Protocol => 0x000a,
        ErrorCode::BadCredentials => 0x0100,
        ErrorCode::Unavailable { .. } => 0x1000,
        ErrorCode::Overloaded => 0x1001,
        ErrorCode::Truncate => 0x1003,
        ErrorCode::WriteTimeout { .. } => 0x1100,
        ErrorCode::ReadTimeout { .. } => 0x1200,
        ErrorCode::ReadFailure { .. } => 0x1300,
        ErrorCode::FunctionFailure { .. } => 0x1400,
        ErrorCode::WriteFailure { .. } => 0x1500,
        ErrorCode::CasWriteUnknown { .. } => 0x1700,
        ErrorCode::Syntax => 0x2000,
        ErrorCode::Unauthorized => 0x2100,
        ErrorCode::Invalid => 0x2200,
        ErrorCode::Config => 0x2300,
        ErrorCode::AlreadyExists { .. } => 0x2400,
        ErrorCode::Unprepared { .. } => 0x2500,
    }
}

fn fields(out: &mut Vec<u8>, error_code: &ErrorCode, version: Version) {
    let counts = |out: &mut Vec<u8>, consistency: Consistency, numbers: &[u32]| {
        write::short(out, consistency_code(consistency));
        for &number in numbers {
            write::number(out, number as usize);
        }
    };
    match error_code {
        ErrorCode::Unavailable { consistency, required, alive } => {
            counts(out, *consistency, &[*required, *alive])
        }
        ErrorCode::WriteTimeout { consistency, received, required, write_type } => {
            counts(out, *consistency, &[*received, *required]);
            write::string(out, write_type.name());
            if let WriteType::Cas { contentions } = write_type
                && version >= Version::V5
            {
                write::short(out, *contentions);
            }
        }
        ErrorCode::CasWriteUnknown { consistency, received, required } => {
            counts(out, *consistency, &[*received, *required]);
        }
        ErrorCode::ReadTimeout { consistency, received, required, data_present } => {
            counts(out, *consistency, &[*received, *required]);
            out.push(u8::from(*data_present));
        }
        ErrorCode::ReadFailure { consistency, received, required, failed } => {
            counts(out, *consistency, &[*received, *required]);
            failures(out, version, failed);
            out.push(u8::from(*received > 0));
        }
        ErrorCode::WriteFailure { consistency, received, required, failed, write_type } => {
            counts(out, *consistency, &[*received, *required]);
            failures(out, version, failed);
            write::string(out, write_type.name());
        }
        ErrorCode::FunctionFailure { function, argument_types } => {
            write::string(out, "system");
            write::string(out, function);
            write::string_list(out, argument_types.iter().map(String::as_str));
        }
        ErrorCode::AlreadyExists { keyspace, table } => {
            write::string(out, keyspace);
            write::string(out, table);
        }
        ErrorCode::Unprepared { id } => write::short_bytes(out, id),
        ErrorCode::Server
        | ErrorCode::Protocol
        | ErrorCode::BadCredentials
        | ErrorCode::Overloaded
        | ErrorCode::Truncate
        | ErrorCode::Syntax => {}
        ErrorCode::Unauthorized | ErrorCode::Invalid | ErrorCode::Config => {}
    }
}

/// Appends the number of replicas that have failed. In version 5, the reason for the failure of each of them follows.
fn failures(out: &mut Vec<u8>, version: Version, failed: &[(IpAddr, FailureReason)]) {
    write::number(out, failed.len());
    if version >= Version::V5 {
        for (address, reason) in failed {
            write::address(out, *address);
            write::short(out, *reason as u16);
        }
    }
}
