//! Replays the transcripts in `tests/golden`. Only a build with debug assertions can simulate their sockets.

#![cfg(debug_assertions)]

use transcripts::{HttpTranscriptClient, Transcripts};

#[test]
fn the_answers_are_those_of_the_transcripts() {
    let transcripts = Transcripts {
        folder: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden"),
        protocols: const { &[&crate::PROTOCOL, &postgresql::PROTOCOL] },
        varying: "createTime updateTime startTime endTime earliestVersionTime approximateLastUseTime \
                  commitTimestamp commitTimestamps readTimestamp resumeToken partitionToken precommitToken",
        hidden: "content-type grpc-metadata-content-type grpc-metadata-grpc-accept-encoding",
    };
    transcripts.check::<HttpTranscriptClient>();
}
