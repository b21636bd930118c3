//! Answers the calls for instances, databases and long-running operations.
//!
//! An instance is only a group of databases, which all share the cluster. It is stored as its message, in a record of the engine.
//! So are the options of a database, and operations. Every user may read them, and only a superuser may change them.

pub(crate) mod databases;
pub(crate) mod definitions;
mod filter;
pub(crate) mod instances;
pub(crate) mod operations;

use std::collections::BTreeMap;

use protocol_common::grpc::Code;

use crate::{
    caller::Caller,
    failure::{Failure, Outcome},
    messages::ListRequest,
    service::Service,
};

/// Maximum number of the items in a page.
const MAX_PAGE_ITEMS: usize = 200;
/// Size of the stored records after which a page ends, in bytes.
const PAGE_BYTES: usize = 1 << 20;

fn require_superuser(service: &Service, caller: &Caller) -> Outcome<()> {
    let message = "only a superuser may create, change or delete instances and databases";
    if service.store.authorizer.is_superuser(&caller.principal) {
        Ok(())
    } else {
        service.store.authorizer.report_refusal(
            &caller.principal,
            api::Permission::Alter,
            &api::ResourceName::Cluster,
        );
        Err(Failure::new(Code::PermissionDenied, message))
    }
}

fn decode_record<M: prost::Message + Default>(record: &[u8]) -> Outcome<M> {
    M::decode(record)
        .map_err(|error| Failure::new(Code::Internal, format!("a stored record is damaged: {error}")))
}

/// Returns the items of the page that a request asks for, and the token of the next page. A token is the key of the last item.
pub(crate) fn page_of<T>(items: BTreeMap<String, T>, request: &ListRequest) -> Outcome<(Vec<T>, String)> {
    if !request.filter.is_empty() {
        return Err(Failure::unsupported("a filter for this list"));
    }
    let size = usize::try_from(request.page_size)
        .ok()
        .filter(|size| (1..MAX_PAGE_ITEMS).contains(size))
        .unwrap_or(MAX_PAGE_ITEMS);
    let mut later = items.into_iter().filter(|(key, _)| *key > request.page_token);
    let (mut keys, page): (Vec<_>, _) = later.by_ref().take(size).unzip();
    Ok((page, later.next().and(keys.pop()).unwrap_or_default()))
}

/// Returns a page of the records whose keys begin with `prefix`.
async fn page_of_records(
    service: &Service,
    prefix: &str,
    request: &ListRequest,
) -> Outcome<(Vec<bytes::Bytes>, String)> {
    let records = service.records.list(prefix, &request.page_token, PAGE_BYTES).await?;
    let is_cut = records.iter().map(|(_, value)| value.len()).sum::<usize>() > PAGE_BYTES;
    let last_key = records.last().filter(|_| is_cut).map(|(key, _)| key.clone());
    let (page, token) = page_of(records.into_iter().collect(), request)?;
    Ok((page, if token.is_empty() { last_key.unwrap_or_default() } else { token }))
}
