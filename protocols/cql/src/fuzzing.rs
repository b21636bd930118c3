//! Defines fuzz targets for the code that decodes input from clients (segments, frames, request bodies, statements and
//! type names), the messages with which nodes read each other's traces, and the steps that restore a keyspace.

use bytes::{Bytes, BytesMut};
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    keyspace_restore::fuzzing::{step, steps},
    syntax::{parse, parse_type},
    system_tables::trace_messages::{RowsRequest, decode_rows, encode_rows},
    types::{CqlType, Native},
    wire::{
        Version,
        compression::Compression,
        frame::{Frame, FrameRead, HEADER, read_frame},
        request,
        segment::{CorruptSegment, MAX_PAYLOAD_BYTES, Payload, SegmentFormat},
    },
};

pub const TARGETS: [FuzzTarget; 7] = [
    FuzzTarget { name: "cql_segments", samples: segment_samples, read: segments },
    FuzzTarget { name: "cql_decompression", samples: compressed, read: decompression },
    FuzzTarget { name: "cql_frames", samples: frames, read: stream },
    FuzzTarget { name: "cql_statement", samples: statements, read: statement },
    FuzzTarget { name: "cql_type", samples: types, read: type_name },
    FuzzTarget { name: "cql_traces", samples: trace_messages, read: trace_message },
    FuzzTarget { name: "cql_keyspace_step", samples: steps, read: step },
];

const MAX_BODY: usize = 1 << 20;

/// Encodes a frame. The frame is a request if `version` is below 0x80, and a response otherwise.
pub(crate) fn framed(version: u8, flags: u8, stream: i16, opcode: u8, body: &[u8]) -> Vec<u8> {
    let head = [&[version, flags][..], &stream.to_be_bytes(), &[opcode], &(body.len() as u32).to_be_bytes()];
    [&head.concat(), body].concat()
}

/// Returns the body of a QUERY that contains all optional parameters of version 4.
pub(crate) fn full_query() -> Vec<u8> {
    query(&[0x3f])
}

/// Returns the body of a QUERY that contains all optional parameters of version 5.
pub(crate) fn full_query_5() -> Vec<u8> {
    [&query(&[0, 0, 1, 0xbf])[..], &[0, 2, b'k', b's', 0, 0, 0, 9]].concat()
}

/// Returns the body of a QUERY with `flags` and all optional parameters of version 4.
fn query(flags: &[u8]) -> Vec<u8> {
    let values = [0, 3, 0, 0, 0, 2, b'h', b'i', 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe];
    let pages = [0, 0, 0x13, 0x88, 0, 0, 0, 3, 9, 8, 7];
    let time = 1_700_000_000_000_000_i64.to_be_bytes();
    [&[0, 0, 0, 8][..], b"SELECT 1", &[0, 6], flags, &values, &pages, &[0, 8], &time].concat()
}

/// Puts frames into segments, as the outbox does.
pub(crate) fn segmented(format: SegmentFormat, frames: &[u8]) -> Vec<u8> {
    let sealer = format.sealer();
    let mut out = vec![0; sealer.header_bytes];
    out.extend_from_slice(frames);
    (sealer.seal)(&mut out, 0);
    out
}

/// Decodes segments that arrive in several pieces, and returns the frames in them.
pub(crate) fn frames_in_segments(format: SegmentFormat, pieces: &[&[u8]]) -> Result<Vec<u8>, CorruptSegment> {
    let (mut input, mut long_frame, mut frames) = (BytesMut::new(), BytesMut::new(), Vec::new());
    for piece in pieces {
        input.extend_from_slice(piece);
        while let Some(payload) = format.read(&mut input, &mut long_frame)? {
            match payload {
                Payload::Frames(whole) => frames.extend_from_slice(&whole),
                Payload::Part => frames.extend_from_slice(&long_frame.split()),
            }
        }
    }
    Ok(frames)
}

fn segment_samples() -> Vec<Vec<u8>> {
    let all = frames().swap_remove(0);
    [SegmentFormat::Plain, SegmentFormat::Lz4].map(|format| segmented(format, &all)).to_vec()
}

/// Decodes segments in both formats, and checks that the frames do not depend on how the bytes are split. Returns true
/// if the segments contain valid frames.
fn segments(bytes: &[u8]) -> bool {
    let pieces: Vec<&[u8]> = bytes.chunks(7).collect();
    [SegmentFormat::Plain, SegmentFormat::Lz4].into_iter().any(|format| {
        let frames = frames_in_segments(format, &[bytes]);
        assert_eq!(frames, frames_in_segments(format, &pieces));
        frames.is_ok_and(|frames| stream(&frames))
    })
}

fn compressed() -> Vec<Vec<u8>> {
    let body = full_query().repeat(20);
    [Compression::Snappy, Compression::Lz4].iter().filter_map(|algorithm| algorithm.compress(&body)).collect()
}

/// Decompresses the body of a frame with each algorithm. Checks that the payload of a segment is decompressed in the
/// same way. Returns true if an algorithm accepts the bytes.
fn decompression(bytes: &[u8]) -> bool {
    let decompress = |algorithm: Compression| {
        let length = algorithm.uncompressed_len(bytes).filter(|length| *length <= MAX_BODY)?;
        let body = algorithm.decompress(bytes)?;
        assert_eq!(body.len(), length);
        Some(body)
    };
    let (snappy, lz4) = (decompress(Compression::Snappy), decompress(Compression::Lz4));
    if let Some(length) = Compression::Lz4.uncompressed_len(bytes)
        && (1..=MAX_PAYLOAD_BYTES).contains(&length)
        && bytes.len() <= MAX_PAYLOAD_BYTES
    {
        let mut segment = vec![0; SegmentFormat::Lz4.sealer().header_bytes];
        segment.extend_from_slice(&bytes[4..]);
        SegmentFormat::Lz4.finish(&mut segment, 0, length, true);
        assert_eq!(frames_in_segments(SegmentFormat::Lz4, &[&segment]).ok(), lz4);
    }
    snappy.is_some() || lz4.is_some()
}

/// Returns sample inputs: first all sample requests in one input, and then each request by itself. The samples include
/// every kind of request.
fn frames() -> Vec<Vec<u8>> {
    let text = |text: &str| [&(text.len() as u32).to_be_bytes()[..], text.as_bytes()].concat();
    let values = [0, 3, 0, 0, 0, 2, b'h', b'i', 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfe];
    let named = [0, 1, 0, 1, b'a', 0, 0, 0, 1, 7];
    let by_name = [&text("SELECT 1")[..], &[0, 1, 0x41], &named].concat();
    let execute = [&[0, 4, 0xa, 0xb, 0xc, 0xd, 0, 1, 1][..], &values].concat();
    let batch = [&[1, 0, 2, 0][..], &text("x"), &values, &[1, 0, 2, 0xab, 0xcd, 0, 0, 0, 1, 0]].concat();
    let startup = [&[0, 1, 0, 11][..], b"CQL_VERSION", &[0, 5], b"3.0.0"].concat();
    let register = [&[0, 1, 0, 13][..], b"SCHEMA_CHANGE"].concat();
    let auth_response = [&[0, 0, 0, 11][..], b"\0ann\0secret"].concat();
    let all = [
        (1, startup),
        (7, full_query()),
        (7, by_name),
        (9, text("SELECT 1")),
        (0xa, execute),
        (0xb, register),
        (0xf, auth_response),
    ];
    let all = all.into_iter().chain([(0xd, batch.clone()), (5, Vec::new())]);
    let mut all: Vec<Vec<u8>> = all.map(|(opcode, body)| framed(4, 0, 1, opcode, &body)).collect();
    let prepare = [&text("SELECT 1")[..], &[0, 0, 0, 1, 0, 2, b'k', b's']].concat();
    let execute = [&[0, 4, 0xa, 0xb, 0xc, 0xd, 0, 2, 9, 9, 0, 1, 0, 0, 0, 1][..], &values].concat();
    let batch = [&batch[..], &[0, 0, 0]].concat();
    let version_5 = [(7, full_query_5()), (9, prepare), (0xa, execute), (0xd, batch)];
    all.extend(version_5.map(|(opcode, body)| framed(5, 0, 1, opcode, &body)));
    [vec![all.concat()], all].concat()
}

/// Splits a stream of bytes into frames, and passes the body of each frame to every decoder. Returns true if the bytes
/// consist of complete frames and each body is valid for its opcode.
pub(crate) fn stream(bytes: &[u8]) -> bool {
    let mut input = BytesMut::from(bytes);
    let mut is_good = true;
    loop {
        let before = input.len();
        match read_frame(&mut input, MAX_BODY) {
            FrameRead::Frame(frame) => {
                assert_eq!(before - input.len(), HEADER + frame.body.len());
                is_good &= decoded(&frame);
                decoded(&Frame { version: Version::V3, ..frame.clone() });
                decoded(&Frame { version: Version::V5, ..frame });
            }
            FrameRead::TooLong { body_bytes, .. } => {
                assert!(body_bytes > MAX_BODY && before - input.len() == HEADER);
                is_good = false;
            }
            FrameRead::Unfinished => {
                assert_eq!(input.len(), before, "an incomplete frame stays in the input");
                return is_good && before == 0;
            }
            FrameRead::Unsupported { .. } | FrameRead::WrongDirection => return false,
        }
    }
}

/// Passes the body of a frame to every decoder. Returns true if the decoder for the frame's opcode accepts the body.
pub(crate) fn decoded(frame: &Frame) -> bool {
    let as_one = [
        (1, request::startup(frame.clone()).is_ok()),
        (7, request::query(frame.clone()).is_ok()),
        (9, request::prepare(frame.clone()).is_ok()),
        (0xa, request::execute(frame.clone()).is_ok()),
        (0xd, request::batch(frame.clone()).is_ok()),
        (0xb, request::register(frame.clone()).is_ok()),
        (0xf, request::auth_response(frame.clone()).is_ok()),
        (5, true),
    ];
    as_one.iter().any(|(opcode, is_ok)| frame.opcode == *opcode && *is_ok)
}

/// Returns the valid statements in `syntax/statements.txt` as sample inputs.
fn statements() -> Vec<Vec<u8>> {
    let lines = include_str!("syntax/statements.txt").lines().filter(|line| parse(line).is_ok());
    let found: Vec<Vec<u8>> = lines.map(|line| line.as_bytes().to_vec()).collect();
    assert!(found.len() > 30, "the golden file has more than 30 valid statements");
    found
}

/// Parses a statement, prints the syntax tree as CQL, and checks that the printed text has the same syntax tree.
/// Returns true if the statement is valid.
fn statement(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let Ok(parsed) = parse(&text) else { return false };
    let printed = parsed.statement.to_string();
    assert_eq!(parse(&printed), Ok(parsed), "{printed}");
    true
}

fn types() -> Vec<Vec<u8>> {
    let types =
        ["int", "frozen<map<text, list<frozen<tuple<int, uuid>>>>>", "vector<float, 3>", "ks.\"Type\""];
    types.map(|text| text.as_bytes().to_vec()).to_vec()
}

/// Parses the name of a data type. Returns true if the name is valid.
fn type_name(bytes: &[u8]) -> bool {
    parse_type(&String::from_utf8_lossy(bytes)).is_ok()
}

/// Returns a request for traces, and an answer with one row.
fn trace_messages() -> Vec<Vec<u8>> {
    let id = Bytes::from_static(&[7; 16]);
    let request = RowsRequest { table: "sessions".to_owned(), ids: Some(vec![id.clone()]) };
    let row = vec![Some(id), Some(Bytes::from_static(b"QUERY")), None];
    vec![request.encode().to_vec(), encode_rows(std::iter::once(vec![row])).to_vec()]
}

/// Decodes a message as a request for traces and as an answer, and checks that encoding and decoding the result again
/// changes nothing. Returns true if the message is valid.
fn trace_message(bytes: &[u8]) -> bool {
    let message = Bytes::copy_from_slice(bytes);
    let request = RowsRequest::decode(&message);
    if let Some(request) = &request {
        assert_eq!(RowsRequest::decode(&request.encode()).as_ref(), Some(request));
    }
    let columns = [Native::Uuid, Native::Text, Native::Int].map(CqlType::Native);
    let rows = decode_rows(&columns, &message);
    if let Some(rows) = &rows {
        let encoded = encode_rows(std::iter::once(rows.clone()));
        assert_eq!(decode_rows(&columns, &encoded).as_ref(), Some(rows));
    }
    request.is_some() || rows.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn no_decoder_panics_on_arbitrary_bytes() {
        for target in TARGETS {
            target.run(5, 10_000);
        }
    }
}
