//! Replays the transcripts in `tests/golden`. Only a build with debug assertions can simulate their sockets.

#![cfg(debug_assertions)]
#![allow(clippy::unwrap_used)]

mod client;
mod codec;

use transcripts::Transcripts;

#[test]
fn the_answers_are_those_of_the_transcripts() {
    let transcripts = Transcripts {
        folder: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden"),
        protocols: const { &[&crate::PROTOCOL] },
        varying: "TopicId ClusterId Port MemberId ProducerId TransactionStartTimeMs",
        hidden: "ThrottleTimeMs Rack",
    };
    transcripts.check::<client::Client>();
}
