//! Lists the keys that a command reads when it is applied, and finds out what this costs.

use bytes::Bytes;

use super::{
    records::KeyRange,
    view::{QueryError, View},
};
use crate::{
    entry::{Command, Decide, DecisionRequest},
    messages::{RequestOp, TxnRequest, request_op::Request},
};

/// Factor for the cost of keys that an entry only reads. A client can repeat such an entry at once, but deletes a key
/// only once.
const READ_FACTOR: usize = 4;

/// One key or a range of keys that a command names.
pub(super) struct NeededKeys {
    pub(super) key: Bytes,
    /// Empty for a single key.
    pub(super) range_end: Bytes,
    /// The revision at which the command reads. 0 stands for the newest one. `None` if the command changes the keys.
    read_at: Option<i64>,
}

impl NeededKeys {
    pub(super) fn changed(key: &Bytes, range_end: &Bytes) -> NeededKeys {
        NeededKeys { key: key.clone(), range_end: range_end.clone(), read_at: None }
    }

    fn read(key: &Bytes, range_end: &Bytes, revision: i64) -> NeededKeys {
        NeededKeys { read_at: Some(revision), ..NeededKeys::changed(key, range_end) }
    }
}

/// Returns the keys that a command names.
pub(super) fn needed_keys(command: &Command) -> Vec<NeededKeys> {
    let mut keys = Vec::new();
    match command {
        Command::Put(request) => keys.push(NeededKeys::changed(&request.key, &Bytes::new())),
        Command::DeleteRange(request) => keys.push(NeededKeys::changed(&request.key, &request.range_end)),
        Command::Txn(request) => add_keys(request, &mut keys),
        Command::Decide(Decide { request: Some(DecisionRequest { conditions, puts, deleted }), .. }) => {
            keys.extend(conditions.iter().map(|read| NeededKeys::read(&read.key, &read.range_end, 0)));
            let written = puts.iter().map(|put| &put.key).chain(deleted);
            keys.extend(written.map(|key| NeededKeys::changed(key, &Bytes::new())));
        }
        Command::Decide(_)
        | Command::Compact(_)
        | Command::LeaseGrant(_)
        | Command::LeaseRevoke(_)
        | Command::Alarm(_)
        | Command::RemoveObsolete(_)
        | Command::Restore(_)
        | Command::JumpAhead(_) => {}
    }
    keys
}

/// Adds all keys to `keys` that a transaction may need, in either branch.
fn add_keys(request: &TxnRequest, keys: &mut Vec<NeededKeys>) {
    keys.extend(request.compare.iter().map(|compare| NeededKeys::read(&compare.key, &compare.range_end, 0)));
    for RequestOp { request } in request.success.iter().chain(&request.failure) {
        match request {
            Some(Request::RequestRange(range)) => {
                keys.push(NeededKeys::read(&range.key, &range.range_end, range.revision));
            }
            Some(Request::RequestPut(put)) => keys.push(NeededKeys::changed(&put.key, &Bytes::new())),
            Some(Request::RequestDeleteRange(delete)) => {
                keys.push(NeededKeys::changed(&delete.key, &delete.range_end));
            }
            Some(Request::RequestTxn(nested)) => add_keys(nested, keys),
            None => {}
        }
    }
}

/// Reads `keys`, so that they are in memory afterwards. Returns false as soon as they cost more than `max_bytes`.
pub(super) fn load_within(
    view: &View<'_>,
    keys: &[NeededKeys],
    max_bytes: usize,
) -> Result<bool, QueryError> {
    let mut left = max_bytes;
    for NeededKeys { key, range_end, read_at } in keys {
        let (before, factor) = (view.work_bytes(), if read_at.is_some() { READ_FACTOR } else { 1 });
        let cost = || (view.work_bytes() - before).saturating_mul(factor);
        // Without a revision, the newest version of each key is needed, not that of the view.
        let at = read_at.filter(|revision| *revision > 0).unwrap_or(i64::MAX);
        match view.visit(KeyRange::new(key, range_end), Some(at), |_| cost() <= left) {
            // A compacted revision fails only if the entry takes this branch.
            Ok(()) | Err(QueryError::Rejected(_)) => {}
            Err(error) => return Err(error),
        }
        let Some(rest) = left.checked_sub(cost()) else { return Ok(false) };
        left = rest;
    }
    Ok(true)
}
