//! Lists all methods of Spanner's services, and passes each call to the code that answers it.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use protocol_common::grpc::{Code, MethodKind, Responses};

use crate::{
    admin::{databases, definitions, instances, operations},
    caller::Caller,
    commits,
    failure::{Failure, Outcome},
    messages::{BeginTransactionRequest, CommitRequest, ListResponse, NameRequest, RollbackRequest},
    mutations::MUTATIONS,
    queries::{self, Request},
    service::{Service, SessionCall},
    sessions, transactions, wire,
};

macro_rules! methods {
    ($($service:literal { $($name:ident),* ; $($feature:literal: $($refused:ident),*;)* })*) => {
        /// A method that Holdfast has.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Method { $($($name,)*)* }

        /// Each method with its service and its name. For one that is refused, the error names the missing feature.
        pub(crate) const METHODS: &[(&str, &str, Result<Method, &str>)] = &[$(
            $(($service, stringify!($name), Ok(Method::$name)),)*
            $($(($service, stringify!($refused), Err($feature)),)*)*
        )*];
    };
}

methods! {
    "google.spanner.v1.Spanner" {
        CreateSession, BatchCreateSessions, GetSession, ListSessions, DeleteSession, ExecuteSql, ExecuteStreamingSql,
        ExecuteBatchDml, Read, StreamingRead, BeginTransaction, Commit, Rollback, PartitionQuery, PartitionRead, BatchWrite;
        "routing by clients": FetchCacheUpdate;
    }
    "google.spanner.admin.database.v1.DatabaseAdmin" {
        ListDatabases, CreateDatabase, GetDatabase, UpdateDatabase, UpdateDatabaseDdl, DropDatabase, GetDatabaseDdl,
            ListDatabaseOperations;
        "IAM and database roles": SetIamPolicy, GetIamPolicy, TestIamPermissions, ListDatabaseRoles;
        "backups through this protocol": CreateBackup, CopyBackup, GetBackup, UpdateBackup, DeleteBackup, ListBackups,
            RestoreDatabase, ListBackupOperations, CreateBackupSchedule, GetBackupSchedule, UpdateBackupSchedule,
            DeleteBackupSchedule, ListBackupSchedules;
        "split points": AddSplitPoints;
        "graph queries": InternalUpdateGraphOperation;
    }
    "google.spanner.admin.instance.v1.InstanceAdmin" {
        ListInstanceConfigs, GetInstanceConfig, ListInstances, GetInstance, CreateInstance, UpdateInstance, DeleteInstance;
        "IAM and database roles": SetIamPolicy, GetIamPolicy, TestIamPermissions;
        "configurations and partitions of instances": CreateInstanceConfig, UpdateInstanceConfig, DeleteInstanceConfig,
            ListInstanceConfigOperations, ListInstancePartitions, GetInstancePartition, CreateInstancePartition,
            DeleteInstancePartition, UpdateInstancePartition, ListInstancePartitionOperations, MoveInstance;
    }
    "google.longrunning.Operations" {
        GetOperation, ListOperations;
        "cancelling, deleting and awaiting operations": CancelOperation, DeleteOperation, WaitOperation;
    }
}

/// Returns the position of a method in [`METHODS`], and its kind.
pub(crate) fn find(path: &str) -> Option<(usize, MethodKind)> {
    let (service, name) = path.strip_prefix('/')?.split_once('/')?;
    let position = METHODS.iter().position(|method| (method.1, method.0) == (name, service))?;
    Some((position, METHODS[position].2.map_or(MethodKind::Unary, Method::kind)))
}

/// Returns the position of a method in [`METHODS`].
pub(crate) fn position_of(method: Method) -> usize {
    METHODS.iter().position(|own| own.2 == Ok(method)).expect("the macro lists each method")
}

impl Method {
    pub(crate) fn kind(self) -> MethodKind {
        match self {
            Method::ExecuteStreamingSql | Method::StreamingRead | Method::BatchWrite => MethodKind::Streaming,
            _ => MethodKind::Unary,
        }
    }
}

fn encoded(response: Outcome<impl Message>) -> Outcome<Bytes> {
    response.map(|response| response.encode_to_vec().into())
}

/// Answers a call, and returns its response. A method with a stream sends it to `responses` instead.
pub(crate) async fn call(
    service: Arc<Service>,
    caller: Caller,
    method: Method,
    request: Bytes,
    responses: Option<Responses>,
) -> Outcome<Bytes> {
    let in_session = |name: &str| SessionCall::new(service.clone(), caller.clone(), name);
    let query = match method {
        Method::ExecuteSql | Method::ExecuteStreamingSql => Request::of_sql(request)?,
        Method::Read | Method::StreamingRead => Request::of_read(request)?,
        Method::ExecuteBatchDml => Request::of_batch(request)?,
        Method::PartitionQuery => Request::of_sql(request)?.for_partitions()?,
        Method::PartitionRead => Request::of_read(request)?.for_partitions()?,
        Method::BatchWrite => {
            let session: NameRequest = wire::decode(&request, &[commits::GROUPS])?;
            return Box::pin(commits::write_groups(in_session(&session.name)?, request, responses))
                .await
                .map(|()| Bytes::new());
        }
        Method::Commit => {
            let commit: CommitRequest = wire::decode(&request, &[MUTATIONS])?;
            return encoded(Box::pin(commits::commit(in_session(&commit.session)?, commit, request)).await);
        }
        Method::BeginTransaction => {
            // The request may have one of the mutations of the commit, under the same number.
            let begin: BeginTransactionRequest = wire::decode(&request, &[MUTATIONS])?;
            return encoded(Box::pin(transactions::begin(in_session(&begin.session)?, begin)).await);
        }
        Method::Rollback => {
            let rollback: RollbackRequest = wire::decode(&request, &[])?;
            return encoded(Box::pin(commits::roll_back(in_session(&rollback.session)?, rollback)).await);
        }
        Method::CreateDatabase
        | Method::UpdateDatabaseDdl
        | Method::DropDatabase
        | Method::DeleteInstance => {
            // These changes have several steps, and go on if their client leaves.
            let task = runtime::task::spawn_for_client(administer(service, caller, method, request));
            return task
                .await
                .unwrap_or_else(|_| Err(Failure::new(Code::Unknown, "the task of the request has failed")));
        }
        _ => return Box::pin(administer(service, caller, method, request)).await,
    };
    Box::pin(queries::run(in_session(&query.session)?, query, responses)).await
}

/// Answers a call that concerns no transaction.
async fn administer(service: Arc<Service>, caller: Caller, method: Method, request: Bytes) -> Outcome<Bytes> {
    fn decode<M: Message + Default>(request: &[u8]) -> Outcome<M> {
        Ok(wire::decode(request, &[])?)
    }
    let name = || decode::<NameRequest>(&request).map(|request| request.name);
    match method {
        Method::CreateSession => encoded(
            sessions::create(&service, &caller, decode(&request)?, false).await.map(|mut all| all.remove(0)),
        ),
        Method::BatchCreateSessions => {
            let created = sessions::create(&service, &caller, decode(&request)?, true).await?;
            let items = created.iter().map(|session| session.encode_to_vec().into()).collect();
            encoded(Ok(ListResponse { items, next_page_token: String::new() }))
        }
        Method::GetSession => encoded(sessions::get(SessionCall::new(service, caller, &name()?)?).await),
        Method::ListSessions => encoded(sessions::list(&service, &caller, decode(&request)?).await),
        Method::DeleteSession => encoded(sessions::delete(&SessionCall::new(service, caller, &name()?)?)),
        Method::ListDatabases => encoded(databases::list(&service, decode(&request)?).await),
        Method::CreateDatabase => {
            encoded(Box::pin(databases::create(service, caller, decode(&request)?)).await)
        }
        Method::GetDatabase => encoded(databases::get(&service, &name()?).await),
        Method::UpdateDatabase => {
            encoded(Box::pin(databases::update(&service, &caller, decode(&request)?)).await)
        }
        Method::UpdateDatabaseDdl => {
            encoded(Box::pin(definitions::update(service, caller, decode(&request)?)).await)
        }
        Method::DropDatabase => {
            encoded(Box::pin(databases::drop_database(&service, &caller, &name()?)).await)
        }
        Method::GetDatabaseDdl => encoded(Box::pin(definitions::get(service, caller, &name()?)).await),
        Method::ListInstanceConfigs => encoded(instances::list_configs(&decode(&request)?)),
        Method::GetInstanceConfig => encoded(instances::get_config(&name()?)),
        Method::ListInstances => encoded(instances::list(&service, decode(&request)?).await),
        Method::GetInstance => encoded(instances::get(&service, &name()?).await),
        Method::CreateInstance => {
            encoded(Box::pin(instances::create(&service, &caller, decode(&request)?)).await)
        }
        Method::UpdateInstance => {
            encoded(Box::pin(instances::update(&service, &caller, decode(&request)?)).await)
        }
        Method::DeleteInstance => encoded(Box::pin(instances::delete(&service, &caller, &name()?)).await),
        Method::GetOperation => encoded(operations::get(&service, &caller, &name()?).await),
        Method::ListDatabaseOperations => {
            encoded(operations::list_of_databases(&service, &caller, decode(&request)?).await)
        }
        Method::ListOperations => encoded(operations::list(&service, &caller, decode(&request)?).await),
        _ => Err(Failure::new(Code::Internal, "the method belongs to a transaction")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_compatibility_page_has_the_table_of_all_methods() {
        let mut table = "| service | methods | state |\n|---|---|---|\n".to_owned();
        for group in METHODS.chunk_by(|one, other| (one.0, one.2.err()) == (other.0, other.2.err())) {
            let (service, _, method) = group[0];
            let names = Vec::from_iter(group.iter().map(|(_, name, _)| format!("`{name}`"))).join(", ");
            let state =
                method.map_or_else(|feature| format!("UNIMPLEMENTED: {feature}"), |_| "work".to_owned());
            table += &format!("| {} | {names} | {state} |\n", service.rsplit('.').next().unwrap());
        }
        assert!(
            include_str!("../../../docs/spanner/compatibility.md").contains(&table),
            "the page needs this table:\n{table}"
        );
    }
}
