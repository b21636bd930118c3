//! Executes the operations on keys.

mod access;
mod changed_keys;
#[cfg(test)]
mod tests;
mod validation;

use std::sync::Arc;

use api::Permission;
use bytes::Bytes;
use core_types::is_injected;
use prost::Message;
use protocol_common::{
    BoxFuture,
    grpc::{Requests, Responses},
};

use super::{decode, key_interval, only_request};
use crate::{
    InjectedEtcdBug,
    entry::Command,
    errors::EtcdError,
    key_store::is_read_only,
    messages::{
        CompactionRequest, DeleteRangeRequest, PutRequest, RangeRequest, RangeStreamResponse, RequestOp,
        TxnRequest, request_op::Request,
    },
    service::{Caller, EtcdService},
};

/// Reads keys.
pub(crate) fn range(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: RangeRequest = decode(request)?;
        validation::check_range(&request)?;
        begin_range(&service, &caller, &request).await?;
        // One key, or the number of keys, is never a large response.
        let (revision, response) = match request.range_end.is_empty() || request.count_only {
            true => service.keys.range(&request).await?,
            false => service.keys.large_range(&caller.client, &request).await?,
        };
        Ok(service.answer(revision, &response))
    })
}

/// Reads keys in several responses, which all show the same revision. Only the last one has a header and the count.
pub(crate) fn range_stream(
    service: Arc<EtcdService>,
    caller: Caller,
    requests: Requests,
    responses: Responses,
) -> BoxFuture<Result<(), EtcdError>> {
    Box::pin(async move {
        let mut request: RangeRequest = only_request(requests).await?;
        validation::check_range(&request)?;
        validation::check_range_stream(&request)?;
        begin_range(&service, &caller, &request).await?;
        let is_limited = request.limit > 0;
        let (mut first_revision, mut count) = (None, 0);
        loop {
            let (revision, mut chunk) = match request.count_only {
                true => service.keys.range(&request).await?,
                false => service.keys.range_chunk(&request).await?,
            };
            let first_revision = *first_revision.get_or_insert(revision);
            if request.revision <= 0 {
                request.revision = first_revision;
            }
            count += std::mem::take(&mut chunk.count);
            if let Some(last) = chunk.kvs.last() {
                request.key = [&last.key[..], &[0]].concat().into();
            }
            if is_limited {
                request.limit -= chunk.kvs.len() as i64;
            }
            let is_last = !chunk.more || (is_limited && request.limit == 0);
            if is_last {
                if chunk.more {
                    request.count_only = true;
                    count += service.keys.range(&request).await?.1.count;
                }
                chunk.header = Some(service.header(first_revision));
                chunk.count = count;
            } else {
                chunk.more = false;
            }
            let response = RangeStreamResponse { range_response: Some(chunk) };
            responses.send(response.encode_to_vec().into()).await?;
            if is_last {
                return Ok(());
            }
        }
    })
}

/// Waits until the local state is recent enough for a read and the client can get its response, and checks the
/// permission.
async fn begin_range(
    service: &EtcdService,
    caller: &Caller,
    request: &RangeRequest,
) -> Result<(), EtcdError> {
    let reads_locally = is_injected!(service.settings.injected_bug, InjectedEtcdBug::ReadLocally);
    if !request.serializable && !reads_locally {
        service.barrier(caller).await?;
    }
    // Waits again, because the barrier releases many requests at once. Their responses might not fit into memory.
    caller.client.wait_until_below_limit().await;
    service.check(caller, Permission::Read, key_interval(&request.key, &request.range_end))
}

/// Sets the value of a key.
pub(crate) fn put(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: PutRequest = decode(request)?;
        validation::check_put(&request)?;
        access::check(&service, &caller, |needed| needed.add_put(&request)).await?;
        let (revision, response) = service.propose(&caller, Command::Put(request)).await?;
        Ok(service.respond(revision, &response))
    })
}

/// Deletes keys.
pub(crate) fn delete_range(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: DeleteRangeRequest = decode(request)?;
        validation::check_delete_range(&request)?;
        access::check(&service, &caller, |needed| needed.add_delete_range(&request)).await?;
        let (revision, response) = service.propose(&caller, Command::DeleteRange(request)).await?;
        Ok(service.respond(revision, &response))
    })
}

/// Executes a transaction. If it only reads, this node answers without an entry in the log.
pub(crate) fn txn(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: TxnRequest = decode(request)?;
        validation::check_txn(&request, service.settings.max_txn_ops)?;
        changed_keys::check_txn(&request)?;
        let is_read_only = is_read_only(&request);
        if is_read_only && !is_serializable(&request) {
            service.barrier(&caller).await?;
        }
        access::check(&service, &caller, |needed| needed.add_txn(&request)).await?;
        if is_read_only {
            caller.client.wait_until_below_limit().await;
            let (revision, response) = service.keys.read_txn(&caller.client, &request).await?;
            return Ok(service.answer(revision, &response));
        }
        let (revision, response) = service.propose(&caller, Command::Txn(request)).await?;
        Ok(service.respond(revision, &response))
    })
}

/// Returns whether a transaction may read outdated keys. In etcd, this is also true of transactions that only compare.
/// But clients use them to check whether they still hold a lock.
fn is_serializable(request: &TxnRequest) -> bool {
    let mut operations = request.success.iter().chain(&request.failure).peekable();
    let allows_old_keys = |operation: &RequestOp| match &operation.request {
        Some(Request::RequestRange(range)) => range.serializable,
        _ => false,
    };
    operations.peek().is_some() && operations.all(allows_old_keys)
}

/// Removes the history before a revision. With `physical`, waits until the store has really removed it.
pub(crate) fn compact(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
) -> BoxFuture<Result<Bytes, EtcdError>> {
    Box::pin(async move {
        let request: CompactionRequest = decode(request)?;
        let CompactionRequest { revision: compacted, physical } = request;
        service.check_admin(&caller)?;
        let (revision, response) = service.propose(&caller, Command::Compact(request)).await?;
        if physical {
            service.keys.wait_removed(compacted).await;
        }
        Ok(service.respond(revision, &response))
    })
}
