//! Lists the keys that a command reads when it is applied.

use bytes::Bytes;

use crate::{
    entry::Command,
    messages::{RequestOp, TxnRequest, request_op::Request},
};

/// Returns the keys that a command names, each with the end of its range. The end is empty for a single key.
pub(super) fn needed_keys(command: &Command) -> Vec<(Bytes, Bytes)> {
    let mut keys = Vec::new();
    match command {
        Command::Put(request) => keys.push((request.key.clone(), Bytes::new())),
        Command::DeleteRange(request) => keys.push((request.key.clone(), request.range_end.clone())),
        Command::Txn(request) => add_keys(request, &mut keys),
        Command::Compact(_)
        | Command::LeaseGrant(_)
        | Command::LeaseRevoke(_)
        | Command::Alarm(_)
        | Command::RemoveObsolete(_)
        | Command::Restore(_)
        | Command::JumpAhead(_) => {}
    }
    keys
}

/// Adds all keys to `keys` that a transaction may need, each with the end of its range.
fn add_keys(request: &TxnRequest, keys: &mut Vec<(Bytes, Bytes)>) {
    keys.extend(request.compare.iter().map(|compare| (compare.key.clone(), compare.range_end.clone())));
    for RequestOp { request } in request.success.iter().chain(&request.failure) {
        match request {
            Some(Request::RequestRange(range)) => keys.push((range.key.clone(), range.range_end.clone())),
            Some(Request::RequestPut(put)) => keys.push((put.key.clone(), Bytes::new())),
            Some(Request::RequestDeleteRange(delete)) => {
                keys.push((delete.key.clone(), delete.range_end.clone()));
            }
            Some(Request::RequestTxn(nested)) => add_keys(nested, keys),
            None => {}
        }
    }
}
