//! Replays the transcripts in `tests/golden`. Only a build with debug assertions can simulate their sockets.

#![cfg(debug_assertions)]

use transcripts::{HttpTranscriptClient, Transcripts};

#[test]
fn the_answers_are_those_of_the_transcripts() {
    let transcripts = Transcripts {
        folder: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden"),
        protocols: const { &[&crate::protocol::<s3::S3Service>()] },
        varying: "x-amz-version-id timeCreated updated timeDeleted timeFinalized timeStorageClassUpdated generation etag id \
                  mediaLink last-modified LastModified Generation x-goog-generation x-guploader-uploadid",
        hidden: "x-amz-request-id RequestId server",
    };
    transcripts.check::<HttpTranscriptClient>();
}
