//! Tests the decoders with malformed requests, and compares encoded responses with their expected bytes.

#![allow(clippy::unwrap_used)]

use std::net::Ipv4Addr;

use bytes::{Bytes, BytesMut};
use proptest::{collection::vec, prelude::*};

use super::{
    Version,
    frame::{Frame, FrameRead, HEADER, read_frame},
    opcode,
    read::BadRequest,
    request::{self, StatementSource},
    response::{self, ErrorCode, ErrorResponse, FailureReason, ResponseHeader, SentColumns, WriteType},
};
use crate::{
    fuzzing::{decoded, framed, full_query, full_query_5, stream},
    messages::{BoundValue, BoundValues, ColumnSpec, ResultMetadata, ResultRows},
    syntax::BatchKind,
    types::{CqlType, Native},
};

const MAX: usize = 1 << 20;

fn frame_of(opcode: u8, body: &[u8]) -> Frame {
    Frame { version: Version::V4, flags: 0, stream: 1, opcode, body: Bytes::copy_from_slice(body) }
}

#[test]
fn a_full_query_is_read() {
    let query = request::query(frame_of(opcode::QUERY, &full_query())).unwrap();
    assert_eq!(query.text.as_str(), "SELECT 1");
    let request = query.parameters.request;
    assert!(query.parameters.skip_metadata);
    let values = vec![BoundValue::Value(Bytes::from_static(b"hi")), BoundValue::Null, BoundValue::Unset];
    assert_eq!(request.values, BoundValues::Positional(values));
    assert_eq!(request.consistency, api::Consistency::LocalQuorum);
    assert_eq!(request.serial_consistency, Some(api::Consistency::Serial));
    assert_eq!(request.page_size, Some(5000));
    assert_eq!(request.paging_state.as_deref(), Some(&[9, 8, 7][..]));
    assert_eq!(request.timestamp_micros, Some(1_700_000_000_000_000));
}

#[test]
fn version_5_has_a_keyspace_and_a_time_for_each_request() {
    let in_version_5 = |opcode, body: &[u8]| Frame { version: Version::V5, ..frame_of(opcode, body) };
    let parameters = request::query(in_version_5(opcode::QUERY, &full_query_5())).unwrap().parameters;
    assert_eq!((parameters.keyspace.as_deref(), parameters.request.now_seconds), (Some("ks"), Some(9)));
    assert_eq!(parameters.request.timestamp_micros, Some(1_700_000_000_000_000));

    let with_keyspace = [0, 0, 0, 1, b'x', 0, 0, 0, 1, 0, 2, b'k', b's'];
    let prepare = request::prepare(in_version_5(opcode::PREPARE, &with_keyspace)).unwrap();
    assert_eq!((prepare.text.as_str(), prepare.keyspace.as_deref()), ("x", Some("ks")));
    let prepare = request::prepare(in_version_5(opcode::PREPARE, &[0, 0, 0, 1, b'x', 0, 0, 0, 0])).unwrap();
    assert_eq!(prepare.keyspace, None);

    let ids = [0, 1, 7, 0, 2, 8, 9];
    let execute = [&ids[..], &[0, 1, 0, 0, 0, 2]].concat();
    let execute = request::execute(in_version_5(opcode::EXECUTE, &execute)).unwrap();
    assert_eq!((&execute.id[..], execute.metadata_id.as_deref()), (&[7][..], Some(&[8, 9][..])));
    assert!(execute.parameters.skip_metadata);

    let batch = [0, 0, 0, 0, 1, 0, 0, 1, 0x80, 0, 2, b'k', b's', 0, 0, 0, 5];
    let batch = request::batch(in_version_5(opcode::BATCH, &batch)).unwrap();
    assert_eq!((batch.keyspace.as_deref(), batch.request.now_seconds), (Some("ks"), Some(5)));
}

#[test]
fn a_token_contains_a_name_and_a_password() {
    let credentials = |token: &[u8]| {
        let body = [&(token.len() as u32).to_be_bytes()[..], token].concat();
        request::auth_response(frame_of(opcode::AUTH_RESPONSE, &body))
    };
    for token in [&b"\0ann\0secret"[..], b"other\0ann\0secret"] {
        let read = credentials(token).ok().unwrap();
        assert_eq!((read.name.as_str(), &read.password[..]), ("ann", &b"secret"[..]));
    }
    let cases: [(&[u8], &str); 7] = [
        (&[b'x'; 5000], "Username or password is too long"),
        (b"", "Password must not be null"),
        (b"ann", "Password must not be null"),
        (b"\0ann\0", "Password must not be null"),
        (b"ann\0secret", "Authentication ID must not be null"),
        (b"\0\0secret", "Authentication ID must not be null"),
        (
            b"\0ann\0sec\0ret",
            "Credential format error: username or password is empty or contains NUL(\\0) character",
        ),
    ];
    for (token, message) in cases {
        assert_eq!(credentials(token).err(), Some(BadRequest::Credentials(message)));
    }
}

#[test]
fn version_3_has_no_unset() {
    let frame = Frame { version: Version::V3, ..frame_of(opcode::QUERY, &full_query()) };
    let BoundValues::Positional(values) = request::query(frame).unwrap().parameters.request.values else {
        panic!("positional values were expected");
    };
    assert_eq!(values[2], BoundValue::Null);
}

#[test]
fn named_values_are_read_by_name() {
    let body = [&[0, 0, 0, 1, b'x', 0, 1, 0x41, 0, 1, 0, 1, b'a'][..], &[0, 0, 0, 1, 7]].concat();
    let query = request::query(frame_of(opcode::QUERY, &body)).unwrap();
    let BoundValues::Named(values) = query.parameters.request.values else {
        panic!("named values were expected")
    };
    assert_eq!(values["a"], BoundValue::Value(Bytes::from_static(&[7])));
}

#[test]
fn a_batch_is_read_to_its_end() {
    let statement = [&[0, 0, 0, 0, 1, b'x'][..], &[0, 1, 0, 0, 0, 1, 7]].concat();
    let prepared = [1, 0, 2, 0xab, 0xcd, 0, 0];
    let body = [&[1, 0, 2][..], &statement, &prepared, &[0, 1, 0]].concat();
    let batch = request::batch(frame_of(opcode::BATCH, &body)).unwrap();
    assert_eq!(batch.kind, BatchKind::Unlogged);
    let [first, second] = &batch.statements[..] else { panic!("two statements were expected") };
    assert!(matches!(&first.source, StatementSource::Text(text) if text.as_str() == "x"));
    assert_eq!(first.values, [BoundValue::Value(Bytes::from_static(&[7]))]);
    assert!(matches!(&second.source, StatementSource::Id(id) if **id == [0xab, 0xcd]));
    assert_eq!(batch.request.consistency, api::Consistency::One);
    assert!(request::batch(frame_of(opcode::BATCH, &body[..body.len() - 1])).is_err());
    assert!(request::batch(frame_of(opcode::BATCH, &[3, 0, 0, 0, 1, 0])).is_err());
}

#[test]
fn a_custom_payload_is_skipped() {
    let payload = [0, 1, 0, 1, b'k', 0, 0, 0, 2, 1, 2];
    let body = [&payload[..], &full_query()].concat();
    let frame = Frame { flags: super::flag::CUSTOM_PAYLOAD, ..frame_of(opcode::QUERY, &body) };
    assert_eq!(request::query(frame).unwrap().text.as_str(), "SELECT 1");
}

#[test]
fn false_counts_and_lengths_are_rejected() {
    let bodies: [&[u8]; 6] = [
        // Statements with an announced length of 2 GiB and of -1.
        &[0x7f, 0xff, 0xff, 0xff, b'x'],
        &[0xff, 0xff, 0xff, 0xff],
        // Announce 65,535 values, but contain none: first positional values, then named values.
        &[0, 0, 0, 0, 0, 1, 0x01, 0xff, 0xff],
        &[0, 0, 0, 0, 0, 1, 0x41, 0xff, 0xff],
        // A value with an announced length of 2 GiB, and a value with an invalid length.
        &[0, 0, 0, 0, 0, 1, 0x01, 0, 1, 0x7f, 0xff, 0xff, 0xff],
        &[0, 0, 0, 0, 0, 1, 0x01, 0, 1, 0x80, 0, 0, 0],
    ];
    for body in bodies {
        assert!(request::query(frame_of(opcode::QUERY, body)).is_err(), "{body:?}");
    }
    assert!(request::startup(frame_of(opcode::STARTUP, &[0xff, 0xff])).is_err());
    assert!(request::register(frame_of(opcode::REGISTER, &[0xff, 0xff, 0, 0])).is_err());
    assert!(request::batch(frame_of(opcode::BATCH, &[0, 0xff, 0xff, 0, 0])).is_err());
}

#[test]
fn an_oversized_frame_is_recognized_by_its_header() {
    let mut input = BytesMut::from(&framed(4, 0, 7, opcode::QUERY, &[])[..]);
    input[5..9].copy_from_slice(&u32::MAX.to_be_bytes());
    let too_long = FrameRead::TooLong { version: Version::V4, stream: 7, body_bytes: u32::MAX as usize };
    assert_eq!(read_frame(&mut input, MAX), too_long);
    assert!(input.is_empty());
}

#[test]
fn unsupported_versions_and_other_protocols_are_recognized() {
    let front = |bytes: &[u8]| read_frame(&mut BytesMut::from(bytes), MAX);
    // Versions 1 and 2 have a stream id of one byte and a header of 8 bytes.
    assert_eq!(front(&[1, 0, 5, 5, 0, 0, 0, 0]), FrameRead::Unsupported { version: 1, stream: 5 });
    assert_eq!(front(&framed(0x42, 0, 3, 5, &[])), FrameRead::Unsupported { version: 0x42, stream: 3 });
    assert_eq!(front(b"GET / HTTP/1.1\r\n"), FrameRead::Unsupported { version: b'G', stream: 0x5420 });
    assert_eq!(front(&framed(0x84, 0, 0, 5, &[])), FrameRead::WrongDirection);
    assert_eq!(front(&framed(4, 0, 0, 5, &[])[..8]), FrameRead::Unfinished);
}

fn encoded_error(version: Version, error_code: ErrorCode) -> Vec<u8> {
    let mut out = Vec::new();
    let head = ResponseHeader::uncompressed(version, 2);
    response::error(&mut out, head, &ErrorResponse::new(error_code, "m"));
    out
}

/// Tests that each error response has the fields that section 9 of the protocol specification defines for its code.
#[test]
fn errors_have_the_fields_of_the_specification() {
    let consistency = api::Consistency::LocalQuorum;
    let (keyspace, table) = ("k".to_owned(), "t".to_owned());
    let write_type = WriteType::Simple;
    let failed = vec![(Ipv4Addr::LOCALHOST.into(), FailureReason::Unknown)];
    let (function, argument_types) = ("f".to_owned(), vec!["int".to_owned()]);
    let cases: [(ErrorCode, i32, Vec<u8>); 16] = [
        (ErrorCode::Server, 0x0000, vec![]),
        (ErrorCode::Protocol, 0x000a, vec![]),
        (
            ErrorCode::Unavailable { consistency, required: 2, alive: 1 },
            0x1000,
            vec![0, 6, 0, 0, 0, 2, 0, 0, 0, 1],
        ),
        (ErrorCode::Overloaded, 0x1001, vec![]),
        (ErrorCode::Truncate, 0x1003, vec![]),
        (
            ErrorCode::WriteTimeout { consistency, received: 1, required: 2, write_type: CONTENDED },
            0x1100,
            vec![0, 6, 0, 0, 0, 1, 0, 0, 0, 2, 0, 3, b'C', b'A', b'S'],
        ),
        (
            ErrorCode::ReadTimeout { consistency, received: 1, required: 2, data_present: true },
            0x1200,
            vec![0, 6, 0, 0, 0, 1, 0, 0, 0, 2, 1],
        ),
        (
            ErrorCode::ReadFailure { consistency, received: 0, required: 1, failed: failed.clone() },
            0x1300,
            vec![0, 6, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0],
        ),
        (
            ErrorCode::FunctionFailure { function, argument_types },
            0x1400,
            [&[0u8, 6][..], b"system", &[0, 1, b'f', 0, 1, 0, 3], b"int"].concat(),
        ),
        (
            ErrorCode::WriteFailure { consistency, received: 0, required: 1, failed, write_type },
            0x1500,
            [&[0, 6, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 6][..], b"SIMPLE"].concat(),
        ),
        (ErrorCode::Syntax, 0x2000, vec![]),
        (ErrorCode::Unauthorized, 0x2100, vec![]),
        (ErrorCode::Invalid, 0x2200, vec![]),
        (ErrorCode::Config, 0x2300, vec![]),
        (ErrorCode::AlreadyExists { keyspace, table }, 0x2400, vec![0, 1, b'k', 0, 1, b't']),
        (ErrorCode::Unprepared { id: Bytes::from_static(&[1, 2]) }, 0x2500, vec![0, 2, 1, 2]),
    ];
    for (error_code, code, fields) in cases {
        let body = [&code.to_be_bytes()[..], &[0, 1, b'm'], &fields].concat();
        assert_eq!(encoded_error(Version::V4, error_code), framed(0x84, 0, 2, 0, &body), "{code:#06x}");
    }
}

/// A conditional write that two other writes have hindered.
const CONTENDED: WriteType = WriteType::Cas { contentions: 2 };

#[test]
fn version_5_has_more_fields_in_errors() {
    let consistency = api::Consistency::LocalQuorum;
    let failed = vec![
        (Ipv4Addr::LOCALHOST.into(), FailureReason::Timeout),
        (std::net::Ipv6Addr::LOCALHOST.into(), FailureReason::Unknown),
    ];
    let counts = [0, 6, 0, 0, 0, 1, 0, 0, 0, 3];
    let ipv6 = [&[16_u8][..], &[0; 15], &[1, 0, 0]].concat();
    let reasons = [&counts[..], &[0, 0, 0, 2, 4, 127, 0, 0, 1, 0, 2], &ipv6, &[1]].concat();
    let cases: [(ErrorCode, i32, Vec<u8>); 3] = [
        (
            ErrorCode::WriteTimeout { consistency, received: 1, required: 3, write_type: CONTENDED },
            0x1100,
            [&counts[..], &[0, 3, b'C', b'A', b'S', 0, 2]].concat(),
        ),
        (ErrorCode::ReadFailure { consistency, received: 1, required: 3, failed }, 0x1300, reasons),
        (ErrorCode::CasWriteUnknown { consistency, received: 1, required: 3 }, 0x1700, counts.to_vec()),
    ];
    for (error_code, code, fields) in cases {
        let body = [&code.to_be_bytes()[..], &[0, 1, b'm'], &fields].concat();
        assert_eq!(encoded_error(Version::V5, error_code), framed(0x85, 0, 2, 0, &body), "{code:#06x}");
    }
}

#[test]
fn older_versions_get_the_errors_that_they_have() {
    let consistency = api::Consistency::One;
    let failed = vec![(Ipv4Addr::LOCALHOST.into(), FailureReason::Unknown)];
    let failure = ErrorCode::ReadFailure { consistency, received: 0, required: 1, failed };
    let timeout = [0, 0, 0x12, 0, 0, 1, b'm', 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0];
    assert_eq!(encoded_error(Version::V3, failure), framed(0x83, 0, 2, 0, &timeout));
    let unknown = ErrorCode::CasWriteUnknown { consistency, received: 0, required: 1 };
    let timeout = [&[0, 0, 0x11, 0, 0, 1, b'm', 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 3][..], b"CAS"].concat();
    assert_eq!(encoded_error(Version::V4, unknown), framed(0x84, 0, 2, 0, &timeout));
}

/// Tests the order of the elements that precede the body of a response.
#[test]
fn the_id_of_a_trace_comes_first() {
    let head = ResponseHeader { trace_id: Some(0x0102), ..ResponseHeader::uncompressed(Version::V5, 1) };
    let mut out = Vec::new();
    response::void(&mut out, head, &["w".to_owned()]);
    let body = [&[0; 14][..], &[1, 2, 0, 1, 0, 1, b'w', 0, 0, 0, 1]].concat();
    assert_eq!(out, framed(0x85, 2 | 8, 1, 8, &body));
}

#[test]
fn changed_columns_have_a_new_id() {
    let columns = vec![ColumnSpec { name: "a".into(), ty: CqlType::Native(Native::Int) }];
    let metadata = ResultMetadata { keyspace: "k".into(), table: "t".into(), columns };
    let rows = ResultRows { metadata: metadata.into(), count: 0, cells: Vec::new(), paging_state: None };
    let encoded = |sent_columns| {
        let mut out = Vec::new();
        response::rows(&mut out, ResponseHeader::uncompressed(Version::V5, 1), &[], &rows, sent_columns);
        out[HEADER..].to_vec()
    };
    let described = [0, 1, b'k', 0, 1, b't', 0, 1, b'a', 0, 9, 0, 0, 0, 0];
    assert_eq!(encoded(SentColumns::None), [0, 0, 0, 2, 0, 0, 0, 4, 0, 0, 0, 1, 0, 0, 0, 0]);
    assert_eq!(encoded(SentColumns::All), [&[0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 1][..], &described].concat());
    assert_eq!(
        encoded(SentColumns::Changed { id: [7; 16] }),
        [&[0, 0, 0, 2, 0, 0, 0, 9, 0, 0, 0, 1, 0, 16][..], &[7; 16], &described].concat()
    );
}

#[test]
fn warnings_precede_the_body_and_are_omitted_in_version_3() {
    let warnings = ["careful".to_owned()];
    let head = |version| ResponseHeader::uncompressed(version, 1);
    let mut out = Vec::new();
    response::void(&mut out, head(Version::V4), &warnings);
    assert_eq!(out, framed(0x84, 8, 1, 8, &[&[0, 1, 0, 7][..], b"careful", &[0, 0, 0, 1]].concat()));
    out.clear();
    response::void(&mut out, head(Version::V3), &warnings);
    assert_eq!(out, framed(0x83, 0, 1, 8, &[0, 0, 0, 1]));
}

proptest! {
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in vec(any::<u8>(), 0..300)) {
        stream(&bytes);
    }

    #[test]
    fn arbitrary_bodies_do_not_panic(flags: u8, version in 3..=5u8, body in vec(any::<u8>(), 0..200)) {
        let version = Version::from_number(version).unwrap();
        decoded(&Frame { version, flags, stream: 0, opcode: 0, body: body.into() });
    }

    #[test]
    fn corrupted_queries_do_not_panic(at in 0..60usize, byte: u8, keep in 0..60usize) {
        let mut body = full_query();
        let index = at.min(body.len() - 1);
        body[index] = byte;
        body.truncate(keep.max(1));
        decoded(&frame_of(opcode::QUERY, &body));
    }

    #[test]
    fn a_frame_that_arrives_in_two_parts_is_read(body in vec(any::<u8>(), 0..100), at in 0..109usize) {
        let bytes = framed(4, 0, 9, opcode::QUERY, &body);
        let mut input = BytesMut::from(&bytes[..at.min(bytes.len())]);
        let mut found = read_frame(&mut input, MAX);
        if found == FrameRead::Unfinished {
            input.extend_from_slice(&bytes[at.min(bytes.len())..]);
            found = read_frame(&mut input, MAX);
        }
        let FrameRead::Frame(frame) = found else { panic!("{found:?}") };
        prop_assert_eq!((frame.stream, &frame.body[..]), (9, &body[..]));
    }
}
