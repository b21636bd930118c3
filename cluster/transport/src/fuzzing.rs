//! Defines fuzz targets for the decoders of data from other nodes.

use std::sync::Arc;

use bytes::BytesMut;
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    Hello, MessageClass, Settings,
    frame::{
        self, ANSWER_MAX, ConnectRequest, ConnectResponse, ConnectionType, FRAME_MAX, FrameKind,
        HEADER_BYTES, put, take,
    },
    reassembly::Reassembly,
};

pub const TARGETS: [FuzzTarget; 2] = [
    FuzzTarget { name: "transport_frames", samples: streams, read: stream },
    FuzzTarget { name: "transport_hello", samples: hellos, read: hello },
];

/// Maximum size of a message in the test streams.
const LONGEST: usize = 1000;
/// Size of the flow-control window of each class.
const WINDOW: usize = 4000;

fn streams() -> Vec<Vec<u8>> {
    let mut out = vec![7];
    let part = |class, last| FrameKind::Part { class, last };
    put(&mut out, part(MessageClass::Log, false), b"to be ");
    put(&mut out, part(MessageClass::Control, true), b"");
    put(&mut out, part(MessageClass::Log, false), &[7; 300]);
    put(&mut out, FrameKind::Ping, b"");
    put(&mut out, part(MessageClass::Bulk, true), b"a snapshot");
    put(&mut out, part(MessageClass::Log, true), b"continued");
    put(&mut out, part(MessageClass::Rows, true), b"a row");
    put(&mut out, FrameKind::Credit(MessageClass::Log), &500_u64.to_le_bytes());
    vec![out]
}

/// Decodes the bytes of a connection after its hello. The first byte is the size of the chunks in which the other bytes
/// arrive. Every chunk size must produce the same messages. No message may exceed the maximum size, and all messages
/// must be within the windows.
fn stream(bytes: &[u8]) -> bool {
    let Some((&chunk_size, stream)) = bytes.split_first() else { return false };
    let expected = messages(stream, stream.len().max(1));
    assert_eq!(messages(stream, usize::from(chunk_size).max(1)), expected);
    expected.1
}

/// Decodes a stream that arrives in chunks of `chunk_size` bytes. Returns its messages, and whether the entire stream
/// was valid.
fn messages(stream: &[u8], chunk_size: usize) -> (Vec<(MessageClass, Vec<u8>)>, bool) {
    let mut settings = Settings { message_bytes: LONGEST, ..Settings::default() };
    for limits in [
        &mut settings.control,
        &mut settings.log,
        &mut settings.rows,
        &mut settings.batches,
        &mut settings.bulk,
        &mut settings.chunks,
    ] {
        limits.window_bytes = WINDOW;
    }
    let mut reassembly = Reassembly::new(Arc::default(), &settings);
    let (mut input, mut received, mut kept) = (BytesMut::new(), Vec::new(), Vec::new());
    for piece in stream.chunks(chunk_size) {
        input.extend_from_slice(piece);
        loop {
            match take(&mut input, FRAME_MAX) {
                Ok(Some((FrameKind::Part { class, last }, part))) => {
                    match reassembly.add(class, last, part) {
                        Ok(None) => {}
                        Ok(Some(message)) => {
                            received.push((class, message.to_vec()));
                            kept.push(message);
                        }
                        Err(_) => return (received, false),
                    }
                }
                Ok(Some((FrameKind::Credit(_), bytes))) => {
                    if frame::credit(&bytes).is_err() {
                        return (received, false);
                    }
                }
                Ok(Some(_)) => {}
                Ok(None) => break,
                Err(_) => return (received, false),
            }
        }
        assert!(
            input.len() < HEADER_BYTES + FRAME_MAX,
            "an incomplete frame must not exceed the maximum size"
        );
    }
    // One message of each class may have begun within the window and exceeded it.
    let bytes: usize = received.iter().map(|(_, message)| message.len()).sum();
    assert!(bytes <= MessageClass::ALL.len() * (WINDOW + FRAME_MAX.max(LONGEST)));
    (received, input.is_empty())
}

fn hellos() -> Vec<Vec<u8>> {
    let (version_min, version_max) = (1, 2);
    let node = core_types::NodeId(7);
    let hello = Hello { cluster: 1, node, host_uuid: 9, incarnation: 3, version_min, version_max };
    let hello = hello.encode();
    let connect_request = ConnectRequest { format: 1, connection_type: ConnectionType::Bulk, hello: &hello };
    let connect_response =
        ConnectResponse { format: 1, credits: [1, -1, 0, 1 << 40, 1 << 20, 7], hello: &hello };
    let mut frames = Vec::new();
    put(&mut frames, FrameKind::Hello, &connect_request.encode());
    vec![connect_request.encode(), connect_response.encode(), frames]
}

/// Decodes the messages of a handshake. Encoding and decoding the result again must not change it.
fn hello(bytes: &[u8]) -> bool {
    let mut is_good = false;
    if let Ok(connect_request) = ConnectRequest::decode(bytes) {
        assert_eq!(ConnectRequest::decode(&connect_request.encode()), Ok(connect_request.clone()));
        is_good |= same(connect_request.hello);
    }
    if let Ok(connect_response) = ConnectResponse::decode(bytes) {
        assert_eq!(ConnectResponse::decode(&connect_response.encode()), Ok(connect_response.clone()));
        is_good |= same(connect_response.hello);
    }
    if let Ok(Some((kind, payload))) = take(&mut BytesMut::from(bytes), ANSWER_MAX) {
        let mut again = Vec::new();
        put(&mut again, kind, &payload);
        assert!(bytes.starts_with(&again));
        is_good = true;
    }
    is_good
}

fn same(bytes: &[u8]) -> bool {
    let Ok(hello) = Hello::decode(bytes) else { return false };
    assert_eq!(Hello::decode(&hello.encode()).as_ref(), Ok(&hello));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_stream_of_frames_is_decoded_safely() {
        TARGETS[0].run(7, 20_000);
    }

    #[test]
    fn decoded_hellos_round_trip() {
        TARGETS[1].run(7, 20_000);
    }
}
