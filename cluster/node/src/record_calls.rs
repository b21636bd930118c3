//! Encodes and decodes the answers of services that reply to other nodes with a [record].

use api::{Completion, on_completion};
use bytes::Bytes;
use catalog::record;
use core_types::Error;
use rpc::Responder;
use serde::{Serialize, de::DeserializeOwned};

/// Returns a completion that sends its result to the calling node.
pub(crate) fn encode_answer<T: Serialize + Send + 'static>(responder: Responder) -> Completion<T> {
    on_completion(|result: Result<T, Error>| {
        responder.respond(result.map(|answer| record::encode(&answer).into()))
    })
}

/// Returns a completion for a call, which passes the decoded answer to `completion`. `name` names the answer in errors.
pub(crate) fn decode_answer<T: DeserializeOwned + Send + 'static>(
    name: &'static str,
    completion: Completion<T>,
) -> Completion<Bytes> {
    on_completion(move |answer: Result<Bytes, Error>| {
        completion.complete(answer.and_then(|answer| Ok(record::decode(&answer, name)?)));
    })
}
