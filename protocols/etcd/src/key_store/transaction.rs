//! Executes transactions, as etcd does: first all comparisons, those of nested transactions too, then all checks, and
//! then the operations. So a transaction that is rejected has changed nothing.

use std::cmp::Ordering;

use api::StateChanges;

use super::{
    ranges::{self, Extent},
    records::{KeyRange, MAX_KEY_BYTES},
    state::State,
    view::{QueryError, View},
};
use crate::{
    errors::{KEY_NOT_FOUND, LEASE_NOT_FOUND, REQUEST_TOO_LARGE},
    messages::{
        Compare, DeleteRangeRequest, DeleteRangeResponse, KeyValue, PutRequest, PutResponse, RangeRequest,
        ResponseHeader, ResponseOp, TxnRequest, TxnResponse,
        compare::{CompareResult, CompareTarget, TargetUnion},
        request_op::Request,
        response_op::Response,
    },
};

/// Maximum size of a key with its value, in bytes. The record has some other fields.
const MAX_KEY_VALUE_BYTES: usize = StateChanges::MAX_VALUE_BYTES - 1024;

/// Returns whether a transaction consists only of ranges, so that it needs no entry in the log.
pub(crate) fn is_read_only(request: &TxnRequest) -> bool {
    let mut operations = request.success.iter().chain(&request.failure);
    operations.all(|operation| matches!(operation.request, Some(Request::RequestRange(_))))
}

/// The operations of a transaction that its comparisons have chosen.
pub(super) struct Branch<'a> {
    succeeded: bool,
    operations: Vec<Operation<'a>>,
}

enum Operation<'a> {
    Range(&'a RangeRequest),
    Put(&'a PutRequest),
    DeleteRange(&'a DeleteRangeRequest),
    Txn(Branch<'a>),
}

impl<'a> Branch<'a> {
    /// Evaluates all comparisons of a transaction.
    pub(super) fn choose(view: &View<'_>, request: &'a TxnRequest) -> Result<Branch<'a>, QueryError> {
        let mut succeeded = true;
        for compare in &request.compare {
            if !holds(view, compare)? {
                succeeded = false;
                break;
            }
        }
        let chosen = if succeeded { &request.success } else { &request.failure };
        let mut operations = Vec::with_capacity(chosen.len());
        for operation in chosen {
            operations.push(match &operation.request {
                Some(Request::RequestRange(range)) => Operation::Range(range),
                Some(Request::RequestPut(put)) => Operation::Put(put),
                Some(Request::RequestDeleteRange(delete)) => Operation::DeleteRange(delete),
                Some(Request::RequestTxn(nested)) => Operation::Txn(Branch::choose(view, nested)?),
                None => return Err(KEY_NOT_FOUND.into()),
            });
        }
        Ok(Branch { succeeded, operations })
    }

    /// Fails if one of the operations cannot be executed.
    pub(super) fn check(&self, state: &State) -> Result<(), QueryError> {
        self.operations.iter().try_for_each(|operation| match operation {
            Operation::Range(range) => View::of_entry(state).check_revision(range.revision).map(drop),
            Operation::Put(put) => check_put(state, put),
            Operation::DeleteRange(_) => Ok(()),
            Operation::Txn(nested) => nested.check(state),
        })
    }

    /// Executes the operations. Each sees the changes of those before it. The response has no header.
    pub(super) fn execute(&self, state: &mut State) -> Result<TxnResponse, QueryError> {
        let mut responses = Vec::with_capacity(self.operations.len());
        for operation in &self.operations {
            let mut response = match operation {
                Operation::Range(range) => {
                    Response::ResponseRange(ranges::range(&View::of_entry(state), range, Extent::Whole)?)
                }
                Operation::Put(request) => Response::ResponsePut(put(state, request)?),
                Operation::DeleteRange(request) => {
                    Response::ResponseDeleteRange(delete_range(state, request)?)
                }
                Operation::Txn(nested) => Response::ResponseTxn(nested.execute(state)?),
            };
            add_header(&mut response, state.revisions().current);
            responses.push(ResponseOp { response: Some(response) });
        }
        Ok(TxnResponse { header: None, succeeded: self.succeeded, responses })
    }

    /// Executes the ranges of a transaction that changes nothing. The response has no header.
    pub(super) fn read(&self, view: &View<'_>) -> Result<TxnResponse, QueryError> {
        let mut responses = Vec::with_capacity(self.operations.len());
        for operation in &self.operations {
            if let Operation::Range(range) = operation {
                let mut response = Response::ResponseRange(ranges::range(view, range, Extent::Whole)?);
                add_header(&mut response, view.revisions()?.current);
                responses.push(ResponseOp { response: Some(response) });
            }
        }
        Ok(TxnResponse { header: None, succeeded: self.succeeded, responses })
    }
}

/// Adds the header to the response of an operation. As in etcd, it contains only the revision, and for a nested
/// transaction it is empty.
fn add_header(response: &mut Response, revision: i64) {
    let header = Some(ResponseHeader { revision, ..ResponseHeader::default() });
    match response {
        Response::ResponseRange(response) => response.header = header,
        Response::ResponsePut(response) => response.header = header,
        Response::ResponseDeleteRange(response) => response.header = header,
        Response::ResponseTxn(response) => response.header = Some(ResponseHeader::default()),
    }
}

/// Returns whether the state store can have a key with this value.
pub(crate) fn is_storable(key: &[u8], value: &[u8]) -> bool {
    key.len() <= MAX_KEY_BYTES && key.len() + value.len() <= MAX_KEY_VALUE_BYTES
}

/// Fails if a put cannot be executed.
pub(super) fn check_put(state: &State, request: &PutRequest) -> Result<(), QueryError> {
    if !is_storable(&request.key, &request.value) {
        return Err(REQUEST_TOO_LARGE.into());
    }
    if request.lease != 0 && !state.leases.contains_key(&request.lease) {
        return Err(LEASE_NOT_FOUND.into());
    }
    let needs_key = request.ignore_value || request.ignore_lease;
    if needs_key && View::of_entry(state).version(&request.key, None)?.is_none() {
        return Err(KEY_NOT_FOUND.into());
    }
    Ok(())
}

/// Executes a put that was checked. The response has no header.
pub(super) fn put(state: &mut State, request: &PutRequest) -> Result<PutResponse, QueryError> {
    let previous = state.put(request)?;
    Ok(PutResponse { header: None, prev_kv: previous.filter(|_| request.prev_kv) })
}

/// Deletes keys. The response has no header.
pub(super) fn delete_range(
    state: &mut State,
    request: &DeleteRangeRequest,
) -> Result<DeleteRangeResponse, QueryError> {
    let mut prev_kvs = state.delete_range(KeyRange::new(&request.key, &request.range_end))?;
    let deleted = prev_kvs.len() as i64;
    if !request.prev_kv {
        prev_kvs.clear();
    }
    Ok(DeleteRangeResponse { header: None, deleted, prev_kvs })
}

/// Returns whether a comparison holds for all keys of its range.
fn holds(view: &View<'_>, compare: &Compare) -> Result<bool, QueryError> {
    let (mut is_missing, mut all_hold) = (true, true);
    view.visit(KeyRange::new(&compare.key, &compare.range_end), None, |version| {
        is_missing = false;
        all_hold = is_true(compare, &version);
        all_hold
    })?;
    if is_missing {
        // A missing key has no value, not even an empty one. Its numbers are 0.
        return Ok(compare.target() != CompareTarget::Value && is_true(compare, &KeyValue::default()));
    }
    Ok(all_hold)
}

/// Returns whether a comparison holds for one version. A missing operand, or one of the wrong type, stands for 0 or an
/// empty value.
fn is_true(compare: &Compare, version: &KeyValue) -> bool {
    let value = match &compare.target_union {
        Some(TargetUnion::Value(value)) => &value[..],
        _ => &[],
    };
    let number = match (compare.target(), &compare.target_union) {
        (CompareTarget::Version, Some(TargetUnion::Version(number)))
        | (CompareTarget::Create, Some(TargetUnion::CreateRevision(number)))
        | (CompareTarget::Mod, Some(TargetUnion::ModRevision(number)))
        | (CompareTarget::Lease, Some(TargetUnion::Lease(number))) => *number,
        _ => 0,
    };
    let ordering = match compare.target() {
        CompareTarget::Value => version.value[..].cmp(value),
        CompareTarget::Version => version.version.cmp(&number),
        CompareTarget::Create => version.create_revision.cmp(&number),
        CompareTarget::Mod => version.mod_revision.cmp(&number),
        CompareTarget::Lease => version.lease.cmp(&number),
    };
    match compare.result() {
        CompareResult::Equal => ordering == Ordering::Equal,
        CompareResult::NotEqual => ordering != Ordering::Equal,
        CompareResult::Greater => ordering == Ordering::Greater,
        CompareResult::Less => ordering == Ordering::Less,
    }
}
