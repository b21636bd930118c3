//! Stores long-running operations. A call returns only when its operation is done, so clients need not poll.
//!
//! A client that repeats a call names its operation. It then gets ALREADY_EXISTS, and asks for the stored one.
//! An error may have values of rows, so only superusers and the user who has started an operation see it.

use api::{Permission, Principal, ResourceName};
use prost::Message;
use protocol_common::grpc::Code;

use super::{decode_record, filter::Filter, instances, page_of_records};
use crate::{
    caller::Caller,
    failure::{Failure, Outcome},
    messages::{
        Any, ListDatabaseOperationsRequest, ListOperationsRequest, ListRequest, ListResponse, Operation,
    },
    service::Service,
};

/// Number of the operations of one instance or database that are kept.
const MAX_KEPT: usize = 32;
/// Time after which an operation that is not done counts as lost with its node, in microseconds.
const MAX_RUNNING_US: u64 = 3_600_000_000;

/// An operation as it is stored.
#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(message, optional, tag = "1")]
    operation: Option<Operation>,
    #[prost(uint64, tag = "2")]
    stored_at: u64,
    /// Id of the role that has started the operation. Version 0.1.0 has not stored it.
    #[prost(uint64, optional, tag = "3")]
    starter: Option<u64>,
}

fn role_of(caller: &Caller) -> Option<u64> {
    match &caller.principal {
        Principal::User(login) => Some(login.role.0),
        Principal::Anonymous | Principal::Node => None,
    }
}

impl Record {
    fn is_shown_to(&self, service: &Service, caller: &Caller) -> bool {
        (self.starter.is_some() && self.starter == role_of(caller))
            || service.store.authorizer.is_superuser(&caller.principal)
    }

    fn into_operation(self, now: u64) -> Operation {
        let operation = self.operation.unwrap_or_default();
        if operation.done || now < self.stored_at + MAX_RUNNING_US {
            return operation;
        }
        let lost =
            Failure::new(Code::Unknown, "the operation has not ended for an hour; its node may have stopped");
        Operation { done: true, error: Some(lost.to_message()), ..operation }
    }
}

fn key(name: &str) -> String {
    format!("spanner/operation/{name}")
}

fn prefix(resource: &str) -> String {
    key(&format!("{resource}/operations/"))
}

/// Returns the name of a new operation on a resource. Without an `id`, it gets one.
pub(super) fn name(service: &Service, resource: &str, id: &str) -> String {
    let automatic = || format!("_auto{:016x}", service.entropy.u64());
    format!("{resource}/operations/{}", if id.is_empty() { automatic() } else { id.to_owned() })
}

/// Stores an operation. With `is_new`, fails with ALREADY_EXISTS if another one has its name.
pub(super) async fn store(
    service: &Service,
    caller: &Caller,
    operation: &Operation,
    is_new: bool,
) -> Outcome<()> {
    let record = Record {
        operation: Some(operation.clone()),
        stored_at: service.clock.wall_micros(),
        starter: role_of(caller),
    }
    .encode_to_vec();
    let replace = |old: Option<_>| match old {
        Some(_) if is_new => {
            Err(Failure::new(Code::AlreadyExists, format!("Operation already exists: {}", operation.name)))
        }
        _ => Ok(Some(record.clone())),
    };
    // The record must be stored even on a full disk, because the operation may free space by dropping a table.
    service.records.update_despite_full_disk(&key(&operation.name), replace).await?;
    match operation.name.rsplit_once("/operations/") {
        Some((resource, _)) if is_new => keep_newest(service, resource, MAX_KEPT).await,
        _ => Ok(()),
    }
}

/// Returns and stores an operation that has succeeded. The work is done, so a failure to store it does not fail the call.
pub(super) async fn done(
    service: &Service,
    caller: &Caller,
    resource: &str,
    metadata: Any,
    response: Any,
) -> Operation {
    let operation = Operation {
        name: name(service, resource, ""),
        metadata: Some(metadata),
        done: true,
        error: None,
        response: Some(response),
    };
    let _ = store(service, caller, &operation, true).await;
    operation
}

/// Deletes the operations of a resource, except for the newest `count` ones.
pub(super) async fn keep_newest(service: &Service, resource: &str, count: usize) -> Outcome<()> {
    let records = service.records.list(&prefix(resource), "", usize::MAX).await?;
    let dated =
        records.into_iter().map(|(key, record)| Ok((decode_record::<Record>(&record)?.stored_at, key)));
    let mut keys: Vec<_> = dated.collect::<Outcome<_>>()?;
    keys.sort_unstable();
    for (_, key) in keys.iter().rev().skip(count) {
        service.records.update(key, |_| Outcome::Ok(None)).await?;
    }
    Ok(())
}

pub(crate) async fn get(service: &Service, caller: &Caller, name: &str) -> Outcome<Operation> {
    let record = service.records.get(&key(name)).await?;
    let record =
        record.ok_or_else(|| Failure::new(Code::NotFound, format!("Operation not found: {name}")))?;
    let record = decode_record::<Record>(&record)?;
    if !record.is_shown_to(service, caller) {
        service.store.authorizer.report_refusal(
            &caller.principal,
            Permission::Describe,
            &ResourceName::Cluster,
        );
        return Err(Failure::new(
            Code::PermissionDenied,
            "only a superuser may read the operations of other users",
        ));
    }
    Ok(record.into_operation(service.clock.wall_micros()))
}

/// Answers `ListOperations`.
pub(crate) async fn list(
    service: &Service,
    caller: &Caller,
    request: ListOperationsRequest,
) -> Outcome<ListResponse> {
    let ListOperationsRequest { filter, page_size, page_token, name } = request;
    let prefix = prefix(name.strip_suffix("/operations").unwrap_or(&name));
    page(service, caller, &prefix, ListRequest { parent: name, page_size, page_token, filter }).await
}

/// Answers `ListDatabaseOperations`. Java's client asks for this list before it repeats `CreateDatabase`.
pub(crate) async fn list_of_databases(
    service: &Service,
    caller: &Caller,
    request: ListDatabaseOperationsRequest,
) -> Outcome<ListResponse> {
    let ListDatabaseOperationsRequest { parent, filter, page_size, page_token } = request;
    instances::get(service, &parent).await?;
    let prefix = key(&format!("{parent}/databases/"));
    page(service, caller, &prefix, ListRequest { parent, page_size, page_token, filter }).await
}

/// Returns a page of the operations whose keys begin with `prefix`. A filter may leave a page empty that is not the last.
async fn page(
    service: &Service,
    caller: &Caller,
    prefix: &str,
    mut request: ListRequest,
) -> Outcome<ListResponse> {
    let filter = Filter::parse(&std::mem::take(&mut request.filter), &["name", "metadata.@type"])?;
    let (records, next_page_token) = page_of_records(service, prefix, &request).await?;
    let mut items = Vec::new();
    for record in records {
        let record = decode_record::<Record>(&record)?;
        if !record.is_shown_to(service, caller) {
            continue;
        }
        let operation = record.into_operation(service.clock.wall_micros());
        let metadata_type = operation.metadata.as_ref().map(|metadata| &metadata.type_url);
        if filter.admits(|field| if field == "name" { Some(&operation.name) } else { metadata_type }) {
            items.push(operation.encode_to_vec().into());
        }
    }
    Ok(ListResponse { items, next_page_token })
}
