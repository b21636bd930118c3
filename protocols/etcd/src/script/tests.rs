//! Executes recorded operations on this server, and compares the answers with those of etcd 3.7.3.
//!
//! `cargo xtask diff etcd --record` writes the recording. It contains only the seed of each program and the answers,
//! because the seed determines the operations.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests read the recording")]

use std::{collections::BTreeMap, fs, path::Path, sync::Arc};

use protocol_common::ProtocolServer;

use super::*;
use crate::testing::{block_on, host_of, test_service};

const RECORDING: &str = "tests/golden/etcd-3.7.3.json.zst";
/// Size limit for the decompressed recording, in bytes. The recording is much smaller.
const MAX_RECORDING_BYTES: usize = 64 << 20;

/// Executes the operations of a program on a new server. The answers must be the recorded ones.
async fn replay(seed: u64, recorded_answers: &[String]) {
    let (service, test) = test_service();
    // Some reads have to wait for the disk.
    test.state.set_cold(20);
    // Removes compacted history.
    runtime::task::spawn(
        Arc::new(test.server.clone()).run_background(host_of(&service), service.shutdown.clone()),
    );
    let mut clients = ScriptClients::connect(test.listen(&service).await).await.unwrap();
    let mut generator = ScriptGenerator::new(seed, recorded_answers.len());
    for (index, recorded_answer) in recorded_answers.iter().enumerate() {
        let step = generator.next_step(&clients).unwrap();
        let answer = clients.execute(&step).await;
        if let Some(difference) = find_difference(&answer, recorded_answer) {
            let number = index + 1;
            panic!(
                "seed {seed}, operation {number}:\n{step}\n{difference}\
                 If generator.rs has changed, record the answers again."
            );
        }
    }
}

#[test]
fn answers_equal_those_recorded_with_etcd() {
    let packed = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(RECORDING)).unwrap_or_else(|error| {
        panic!("{RECORDING}: {error}. `cargo xtask diff etcd --record` writes this file.")
    });
    let json = zstd::bulk::decompress(&packed, MAX_RECORDING_BYTES).unwrap();
    let programs: BTreeMap<u64, Vec<String>> = serde_json::from_slice(&json).unwrap();
    let operations: usize = programs.values().map(Vec::len).sum();
    assert!(operations >= 6000, "only {operations} operations");
    for (seed, recorded_answers) in programs {
        block_on(replay(seed, &recorded_answers));
    }
}

#[test]
#[should_panic(expected = "seed 7, operation 1:")]
fn a_different_answer_is_detected() {
    block_on(replay(7, &["a recorded event".to_owned()]));
}

#[test]
fn the_first_line_that_differs_is_shown() {
    let difference = |ours, theirs| find_difference(ours, theirs).unwrap();
    assert_eq!(difference("a\nb\nc", "a\nx\nc"), "etcd:     x\nHoldfast: b\n");
    assert_eq!(difference("a", "a\nx"), "etcd:     x\nHoldfast: nothing\n");
    assert_eq!(find_difference("a\nb", "a\nb"), None);
}
