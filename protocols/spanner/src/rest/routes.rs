//! Finds the method for the verb and the path of a request, and builds its message from the URL and the body.

use protocol_common::{
    http_text,
    protobuf_json::{Described, MessageType},
};
use serde_json::{Map, Value, json};

use super::messages;
use crate::{
    failure::{Failure, Outcome},
    methods::Method,
};

/// A method of the REST API.
pub(crate) struct Route {
    verb: &'static str,
    /// The end of the path, in which `*` stands for each id.
    ending: &'static str,
    pub(crate) method: Method,
    pub(crate) request: &'static MessageType,
    /// The field of the request that gets the name in the path. If it is a message, its field `name` does.
    name_field: &'static str,
    pub(super) response: &'static MessageType,
}

macro_rules! routes {
    ($($verb:ident $ending:literal $method:ident($request:ident.$field:ident) -> $response:ident;)*) => {
        pub(crate) const ROUTES: &[Route] = &[$(Route {
            verb: stringify!($verb),
            ending: $ending,
            method: Method::$method,
            request: messages::$request::TYPE,
            name_field: stringify!($field),
            response: messages::$response::TYPE,
        }),*];
    };
}

routes! {
    GET "/instanceConfigs" ListInstanceConfigs(ListRequest.parent) -> ListInstanceConfigsResponse;
    GET "/instanceConfigs/*" GetInstanceConfig(NameRequest.name) -> InstanceConfig;
    GET "/instances" ListInstances(ListRequest.parent) -> ListInstancesResponse;
    POST "/instances" CreateInstance(CreateInstanceRequest.parent) -> Operation;
    GET "/instances/*" GetInstance(NameRequest.name) -> Instance;
    PATCH "/instances/*" UpdateInstance(UpdateInstanceRequest.instance) -> Operation;
    DELETE "/instances/*" DeleteInstance(NameRequest.name) -> Empty;
    GET "/databases" ListDatabases(ListDatabasesRequest.parent) -> ListDatabasesResponse;
    POST "/databases" CreateDatabase(CreateDatabaseRequest.parent) -> Operation;
    GET "/databases/*" GetDatabase(NameRequest.name) -> Database;
    PATCH "/databases/*" UpdateDatabase(UpdateDatabaseRequest.database) -> Operation;
    DELETE "/databases/*" DropDatabase(NameRequest.name) -> Empty;
    GET "/ddl" GetDatabaseDdl(NameRequest.name) -> GetDatabaseDdlResponse;
    PATCH "/ddl" UpdateDatabaseDdl(UpdateDatabaseDdlRequest.database) -> Operation;
    GET "/databaseOperations" ListDatabaseOperations(ListDatabaseOperationsRequest.parent) -> ListOperationsResponse;
    GET "/operations" ListOperations(ListOperationsRequest.name) -> ListOperationsResponse;
    GET "/operations/*" GetOperation(NameRequest.name) -> Operation;
    GET "/sessions" ListSessions(ListRequest.parent) -> ListSessionsResponse;
    POST "/sessions" CreateSession(CreateSessionRequest.database) -> Session;
    POST "/sessions:batchCreate" BatchCreateSessions(BatchCreateSessionsRequest.database) -> BatchCreateSessionsResponse;
    GET "/sessions/*" GetSession(NameRequest.name) -> Session;
    DELETE "/sessions/*" DeleteSession(NameRequest.name) -> Empty;
    POST "/sessions/*:executeSql" ExecuteSql(ExecuteSqlRequest.session) -> ResultSet;
    POST "/sessions/*:executeStreamingSql" ExecuteStreamingSql(ExecuteSqlRequest.session) -> PartialResultSet;
    POST "/sessions/*:executeBatchDml" ExecuteBatchDml(ExecuteBatchDmlRequest.session) -> ExecuteBatchDmlResponse;
    POST "/sessions/*:read" Read(ReadRequest.session) -> ResultSet;
    POST "/sessions/*:streamingRead" StreamingRead(ReadRequest.session) -> PartialResultSet;
    POST "/sessions/*:beginTransaction" BeginTransaction(BeginTransactionRequest.session) -> Transaction;
    POST "/sessions/*:commit" Commit(CommitRequest.session) -> CommitResponse;
    POST "/sessions/*:rollback" Rollback(RollbackRequest.session) -> Empty;
    POST "/sessions/*:partitionQuery" PartitionQuery(PartitionQueryRequest.session) -> PartitionResponse;
    POST "/sessions/*:partitionRead" PartitionRead(PartitionReadRequest.session) -> PartitionResponse;
    POST "/sessions/*:batchWrite" BatchWrite(BatchWriteRequest.session) -> BatchWriteResponse;
}

/// Returns the route of a request, and the name of the resource in its path. Names alternate between collections and ids.
pub(super) fn find(verb: &str, path: &str) -> Option<(&'static Route, String)> {
    let path = http_text::unescape(path.strip_prefix("/v1/")?)?;
    let (path, action) =
        path.split_at(path.rfind([':', '/']).filter(|at| path[*at..].starts_with(':')).unwrap_or(path.len()));
    let (before, last) = path.rsplit_once('/')?;
    let (name, ending) = match path.matches('/').count() % 2 {
        0 => (before, format!("/{last}{action}")),
        _ => (path, format!("/{}/*{action}", before.rsplit('/').next()?)),
    };
    let route = ROUTES.iter().find(|route| (route.verb, route.ending) == (verb, &ending))?;
    Some((route, name.to_owned()))
}

impl Route {
    /// Returns the encoded request. Parameters that it lacks, such as `alt`, are ignored.
    pub(crate) fn request(&self, name: &str, query: &str, body: &[u8]) -> Outcome<Vec<u8>> {
        let translate = |message_type: &'static MessageType, text: &[u8]| {
            let message = message_type.from_json(text);
            message.map_err(|error| Failure::invalid(format!("Invalid JSON payload received: {error}")))
        };
        let mut message = Vec::new();
        if self.method == Method::UpdateDatabase {
            // Only this method has one of its fields as the body.
            crate::wire::put_bytes(1, &translate(messages::Database::TYPE, body)?, &mut message);
        } else {
            message = translate(self.request, body)?;
        }
        let parameters =
            http_text::parameters(query).ok_or_else(|| Failure::invalid("the URL is not UTF-8"))?;
        let known =
            parameters.into_iter().filter_map(|(name, value)| Some((self.request.field(&name)?.name, value)));
        let mut in_url: Map<_, _> =
            known.map(|(name, value)| (name.to_owned(), Value::from(value))).collect();
        let is_nested = matches!(self.method, Method::UpdateDatabase | Method::UpdateInstance);
        in_url.insert(
            self.name_field.to_owned(),
            if is_nested { json!({ "name": name }) } else { name.into() },
        );
        // In Protocol Buffers, later fields replace earlier ones, and messages merge.
        message.extend(translate(self.request, Value::from(in_url).to_string().as_bytes())?);
        Ok(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::methods::METHODS;

    #[test]
    fn every_method_that_works_has_a_route() {
        for method in METHODS.iter().filter_map(|(.., method)| method.ok()) {
            let route =
                ROUTES.iter().find(|route| route.method == method).unwrap_or_else(|| panic!("{method:?}"));
            let path = format!("/v1/projects/google.com:p{}", route.ending.replace('*', "id"));
            let (found, name) = find(route.verb, &path).unwrap();
            assert!(found.method == method && name.starts_with("projects/google.com:p"), "{path}");
            assert!(route.request(&name, "alt=json", b"{}").is_ok(), "{path}");
        }
        assert!(find("GET", "/v1/projects/p/instances/i/backups").is_none());
    }
}
