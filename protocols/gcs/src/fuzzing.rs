//! Defines the fuzz target for batches, which contain all that a request can have.

use bytes::Bytes;
use futures_util::FutureExt;
use runtime::fuzz_inputs::FuzzTarget;
use serde_json::Value;

use crate::{
    body::Body,
    conditions, cors,
    failure::Outcome,
    glob,
    hashes::Hashes,
    lifecycle,
    multipart::Multipart,
    ops::{ContentRange, decode_call},
    refusals, resource, routing,
    session::Session,
};

pub const TARGETS: [FuzzTarget; 1] = [FuzzTarget { name: "gcs_batch", samples: batches, read: batch }];

fn batches() -> Vec<Vec<u8>> {
    let id = Session::default().encode(&[1; 32]);
    let calls = [
        "PATCH /storage/v1/b/b/o/a%2Fb?ifGenerationMatch=1 HTTP/1.1\r\nx-goog-hash: crc32c=AAAAAA==\r\n\r\n\
         {\"metadata\":{\"a\":\"b\",\"c\":null},\"customTime\":\"2026-01-01T00:00:00Z\",\"acl\":[]}"
            .to_owned(),
        "PATCH /b/b?matchGlob={a,[!b-c]}/**/?\r\n\r\n{\"cors\":[{\"origin\":[\"*\"]}],\"lifecycle\":{\"rule\":[{\"action\":\
         {\"type\":\"Delete\"},\"condition\":{\"age\":1,\"numNewerVersions\":2,\"matchesPrefix\":[\"a\"]}}]}}"
            .to_owned(),
        format!("PUT http://h/upload/storage/v1/b/b/o?upload_id={id}\r\ncontent-range: bytes 1-2/*"),
    ];
    calls.map(|call| format!("--b\r\nContent-ID: <1>\r\n\r\n{call}\r\n--b--").into_bytes()).into()
}

/// Returns whether the bytes are a batch of valid calls.
fn batch(bytes: &[u8]) -> bool {
    decode(Body::of(Bytes::copy_from_slice(bytes)))
        .now_or_never()
        .expect("a body in memory does not wait")
        .is_ok()
}

async fn decode(mut body: Body) -> Outcome<()> {
    let mut multipart = Multipart::open(Some("multipart/mixed; boundary=b"), &mut body).await?;
    while multipart.next_part(&mut body).await?.is_some() {
        let (request, json) = decode_call(multipart.read_part(&mut body, 1 << 20).await?.into(), "")?;
        assert_eq!(request.parameter("upload_id").and_then(|id| Session::decode(id, &[2; 32])), None);
        let _ = (request.header("content-range").map(ContentRange::parse), Hashes::in_headers(&request));
        routing::route(&request)
            .and(refusals::check_request(&request))
            .and(conditions::of_write(&request))?;
        request.parameter("matchGlob").map(glob::parse).transpose()?;
        let fields: Value = serde_json::from_slice(&json).unwrap_or_default();
        resource::patch(&mut Default::default(), &fields)?;
        cors::describe(cors::rules(&fields["cors"])?);
        lifecycle::describe(&lifecycle::rules(
            fields["lifecycle"]["rule"].as_array().map_or(&[], Vec::as_slice),
        )?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_inputs_cause_no_panic() {
        super::TARGETS.iter().for_each(|target| target.run(1, 2_000));
    }
}
