//! Replays the transcripts in `tests/golden`. Only a build with debug assertions can simulate their sockets.

#![cfg(debug_assertions)]
#![allow(clippy::unwrap_used)]

mod client;
mod codec;

use transcripts::{HttpTranscriptClient, Transcripts};

#[test]
fn the_answers_are_those_of_the_transcripts() {
    let transcripts = Transcripts {
        folder: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden"),
        protocols: const { &[&crate::PROTOCOL] },
        varying: "modificationTime accessTime fileId poolId blockId generationStamp xferPort",
        hidden: "blockToken",
    };
    transcripts.check::<client::Client>();
}

#[test]
fn the_answers_of_webhdfs_are_those_of_the_transcripts() {
    let transcripts = Transcripts {
        folder: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/web"),
        protocols: const { &[&crate::WEB_PROTOCOL, &crate::PROTOCOL] },
        varying: "modificationTime accessTime fileId location Location",
        hidden: "cache-control expires pragma set-cookie x-content-type-options x-frame-options \
                  x-xss-protection content-type content-length access-control-allow-origin \
                  access-control-allow-methods",
    };
    transcripts.check::<HttpTranscriptClient>();
}
