//! Replays recorded conversations between real client libraries and the server.
//!
//! Each file in `tests/golden` contains the conversation of one client library, whose name is in the first line. A line
//! that begins with `=` starts a new connection. `>` marks a recorded request and `<` an expected response, each as one
//! frame in hex. `< end` means that the server closes the connection.
//!
//! Some recorded clients first tried protocol versions that Holdfast did not support then, and went on with version 4.
//! Their later connections are replayed in version 4, although they would use version 5 today. In version 5, the files
//! contain only the frames. The segments around them are added and removed here.
//!
//! The expected responses are Holdfast's own, with a [`StubStore`](super::StubStore). To update them, run the tests
//! with the environment variable `GOLDEN=write`, and review the changes before you commit them.
//!
//! To record a client library, start the following command, and let the library connect to 127.0.0.1:9042. The command
//! writes `tests/golden/new.txt` and ends when the library has disconnected.
//!
//!     HOLDFAST_RECORD=new cargo test -p cql --lib record_a_client -- --ignored

#![allow(clippy::disallowed_types, reason = "records a real client")]

use std::{
    fmt::Write as _,
    fs,
    io::{Read, Write},
    net::{TcpListener, TcpStream},
    path::PathBuf,
    thread,
    time::Duration,
};

use bytes::BytesMut;
use core_types::to_hex;
use proptest::prelude::*;

use super::{Client, frames, unhex};
use crate::wire::segment::Payload;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden");

fn files() -> Vec<PathBuf> {
    let entries = fs::read_dir(FOLDER).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|ext| ext == "txt")).collect();
    files.sort();
    files
}

/// Sends the requests in a recorded conversation, and returns the conversation with the current responses.
fn replay(text: &str) -> String {
    let mut client = Client::new();
    let mut replayed = String::new();
    for line in text.lines() {
        if line.starts_with('<') {
            continue;
        }
        if line.starts_with('=') {
            client = Client::new();
        }
        replayed.push_str(line);
        replayed.push('\n');
        if let Some(request) = line.strip_prefix("> ") {
            let has_ended = client.send(&unhex(request)).is_err();
            write_responses(&mut replayed, &client.responses(), has_ended);
        }
    }
    replayed
}

/// Appends the lines for the responses to a request.
fn write_responses(conversation: &mut String, responses: &[u8], has_ended: bool) {
    for response in split_frames(responses) {
        writeln!(conversation, "< {}", to_hex(&response)).unwrap();
    }
    if has_ended {
        conversation.push_str("< end\n");
    }
}

/// Splits a stream of responses into whole frames.
fn split_frames(mut bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut whole = Vec::new();
    while !bytes.is_empty() {
        let header = if matches!(bytes[0], 0x81 | 0x82) { 8 } else { 9 };
        let length = u32::from_be_bytes(bytes[header - 4..header].try_into().unwrap()) as usize;
        let (frame, rest) = bytes.split_at(header + length);
        whole.push(frame.to_vec());
        bytes = rest;
    }
    whole
}

#[test]
fn recorded_requests_get_the_expected_responses() {
    let files = files();
    assert!(files.len() >= 3, "at least three recordings are expected");
    for path in files {
        let text = fs::read_to_string(&path).unwrap();
        runtime::testing::check_golden(path, &replay(&text));
    }
}

/// Serves a client library, and records its conversation.
#[test]
#[ignore = "not a test: waits for a client library"]
fn record_a_client() {
    let name = std::env::var("HOLDFAST_RECORD").unwrap();
    let listener = TcpListener::bind("127.0.0.1:9042").unwrap();
    listener.set_nonblocking(true).unwrap();
    let mut connections = Vec::new();
    let mut idle_ms = 0;
    // A library may open a new connection shortly after it has closed another.
    while connections.is_empty() || idle_ms < 2_000 {
        if let Ok((socket, _)) = listener.accept() {
            connections.push(thread::spawn(move || record(socket)));
        }
        thread::sleep(Duration::from_millis(10));
        idle_ms = if connections.iter().all(|thread| thread.is_finished()) { idle_ms + 10 } else { 0 };
    }
    let recorded: Vec<String> = connections.into_iter().map(|thread| thread.join().unwrap()).collect();
    fs::write(format!("{FOLDER}/{name}.txt"), format!("# {name}\n{}", recorded.concat())).unwrap();
}

/// Serves one connection and returns its conversation.
fn record(mut socket: TcpStream) -> String {
    // On some systems, the socket is non-blocking like its listener.
    socket.set_nonblocking(false).unwrap();
    let mut client = Client::new();
    let mut conversation = "\n= a connection\n".to_owned();
    let (mut received, mut requests) = (BytesMut::new(), BytesMut::new());
    let mut buffer = vec![0; 64 << 10];
    loop {
        let length = socket.read(&mut buffer).unwrap_or(0);
        if length == 0 {
            return conversation;
        }
        received.extend_from_slice(&buffer[..length]);
        match client.handler.segment_format() {
            None => requests.extend_from_slice(&received.split()),
            Some(format) => {
                while let Some(payload) = format.read(&mut received, &mut requests).unwrap() {
                    if let Payload::Frames(whole) = payload {
                        requests.extend_from_slice(&whole);
                    }
                }
            }
        }
        while let Some(request) = next_frame(&mut requests) {
            writeln!(conversation, "> {}", to_hex(&request)).unwrap();
            let has_ended = client.send(&request).is_err();
            let bytes = client.response_bytes();
            socket.write_all(&bytes).unwrap();
            write_responses(&mut conversation, &client.frames_of(bytes), has_ended);
            if has_ended {
                return conversation;
            }
        }
    }
}

fn next_frame(frames: &mut BytesMut) -> Option<BytesMut> {
    let length = 9 + u32::from_be_bytes(frames.get(5..9)?.try_into().unwrap()) as usize;
    (frames.len() >= length).then(|| frames.split_to(length))
}

/// Returns the requests of all recorded connections, grouped by connection.
fn connections() -> Vec<Vec<Vec<u8>>> {
    let requests = |text: &str| text.lines().filter_map(|line| line.strip_prefix("> ")).map(unhex).collect();
    let texts = files().into_iter().map(|path| fs::read_to_string(path).unwrap());
    texts.flat_map(|text| text.split("\n=").skip(1).map(requests).collect::<Vec<_>>()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    /// Tests corrupted requests: one byte of a recorded request is changed, or the end of the request is missing. The
    /// server must not panic, and each response must still be a valid frame.
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn corrupted_requests_get_valid_responses(
        connection: usize, request: usize, at: usize, byte: u8, drop: bool,
    ) {
        let recorded = connections();
        let mut requests = recorded[connection % recorded.len()].clone();
        let index = request % requests.len();
        let corrupted = &mut requests[index];
        let at = at % corrupted.len();
        if drop { corrupted.truncate(at) } else { corrupted[at] = byte }
        let mut client = Client::new();
        for request in requests {
            let ended = client.send(&request).is_err();
            frames(&client.responses());
            if ended {
                break;
            }
        }
    }
}
