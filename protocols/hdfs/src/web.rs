//! Serves WebHDFS: the methods of HDFS over HTTP, with results in JSON. Source: Hadoop's "WebHDFS REST API".
//!
//! A request that moves bytes is first redirected, as clients expect. The new URL has the same host, and `data=true`.

mod contents;
mod json;
mod names;
mod request;

use std::{pin::pin, sync::Arc};

use api::{CallId, Principal};
use credentials::DelegationToken;
use http::{StatusCode, Version};
use protocol_common::{
    BoxFuture, ClientOrigin, HttpClient, HttpRequest, HttpResponse, HttpService, LoginRefused, ResponseHead,
    UploadBody,
};

use self::request::Request;
use crate::{
    WEB_NAME,
    exception::{self, Exception, Outcome},
    login,
    methods::{self, Call},
    server::{Caller, Server},
};

/// Defines [`NAMES`] and [`execute`] from a list of operations, each with its HTTP method and its function.
macro_rules! operations {
    ($($method:literal $name:literal => $function:path,)*) => {
        /// Names of all operations.
        pub(crate) const NAMES: &[&str] = &[$($name),*];

        async fn execute(call: &mut Call<'_>, request: &mut Request) -> Outcome<HttpResponse> {
            match (request.method.as_str(), request.operation.as_str()) {
                $(($method, $name) => $function(call, request).await,)*
                (method, name) => Err(methods::refusal(name).unwrap_or_else(|| {
                    request::invalid("op", format!("{name} is not a valid {method} operation"))
                })),
            }
        }
    };
}

operations! {
    "GET" "OPEN" => contents::open,
    "PUT" "CREATE" => contents::create,
    "POST" "APPEND" => contents::append,
    "GET" "GETFILECHECKSUM" => contents::checksum,
    "GET" "GETFILESTATUS" => names::status,
    "GET" "GETFILELINKSTATUS" => names::status,
    "GET" "LISTSTATUS" => names::list,
    "GET" "LISTSTATUS_BATCH" => names::list_page,
    "GET" "GETCONTENTSUMMARY" => names::summary,
    "GET" "GETQUOTAUSAGE" => names::quota_usage,
    "GET" "GETFILEBLOCKLOCATIONS" => names::block_locations,
    "GET" "GET_BLOCK_LOCATIONS" => names::located_blocks,
    "GET" "CHECKACCESS" => names::check_access,
    "GET" "GETHOMEDIRECTORY" => names::home,
    "GET" "GETTRASHROOT" => names::trash,
    "GET" "GETSERVERDEFAULTS" => names::defaults,
    "GET" "GETSTATUS" => names::space,
    "GET" "GETDELEGATIONTOKEN" => names::no_token,
    "PUT" "MKDIRS" => names::mkdirs,
    "PUT" "RENAME" => names::rename,
    "PUT" "SETPERMISSION" => names::set_permission,
    "PUT" "SETOWNER" => names::set_owner,
    "PUT" "SETTIMES" => names::set_times,
    "PUT" "SETREPLICATION" => names::set_replication,
    "POST" "TRUNCATE" => names::truncate,
    "POST" "CONCAT" => names::concat,
    "DELETE" "DELETE" => names::delete,
}

pub(crate) struct WebService(pub(crate) Arc<Server>);

impl HttpService for WebService {
    fn host_names(&self) -> &[String] {
        &self.0.setup.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let server = self.0.clone();
        Box::pin(async move {
            runtime::panics::inject("webhdfs decoder");
            let is_java = request
                .headers()
                .get("user-agent")
                .is_some_and(|agent| agent.as_bytes().starts_with(b"Java/"));
            let (is_http1, (head, body)) = (request.version() < Version::HTTP_2, request.into_parts());
            let mut body = UploadBody::new(body, &head.headers);
            let mut response = respond(&server, &client, http::Request::from_parts(head, ()), &mut body)
                .await
                .unwrap_or_else(failure);
            // The shaded client of Hadoop 3.5, which Spark contains, lacks the class that reads this header.
            if is_java {
                response.headers_mut().remove("content-type");
            }
            let has_ended = body.discard().await;
            response.with_header_if("connection", (is_http1 && !has_ended).then_some("close"))
        })
    }
}

async fn respond(
    server: &Arc<Server>,
    client: &HttpClient,
    head: http::Request<()>,
    body: &mut UploadBody,
) -> Outcome<HttpResponse> {
    let request = Request::decode(&head, client.is_encrypted)?;
    let name = NAMES.iter().copied().find(|name| *name == request.operation).unwrap_or_default();
    server.run_request(name, client.peer.ip(), pin!(answer(server, client, &head, request, body))).await
}

async fn answer(
    server: &Arc<Server>,
    client: &HttpClient,
    head: &http::Request<()>,
    mut request: Request,
    body: &mut UploadBody,
) -> Outcome<HttpResponse> {
    let caller = log_in(server, client, head, &mut request).await?;
    // A client of WebHDFS repeats no call by its id.
    let id = CallId { client: server.setup.entropy.bytes(), number: 0 };
    runtime::panics::inject("webhdfs handler");
    request.body = std::mem::take(body);
    let response = execute(&mut Call { caller: &caller, outbox: None, id, memory: None }, &mut request).await;
    *body = request.body;
    let mut response = response?;
    response.body_mut().count_in(|| server.result_memory.of(caller.principal.user_name()));
    Ok(response)
}

/// Checks the parameter `delegation` or the header `Authorization`, and sets [`Request::user`].
async fn log_in(
    server: &Arc<Server>,
    client: &HttpClient,
    head: &http::Request<()>,
    request: &mut Request,
) -> Outcome<Caller> {
    let (authenticator, origin) =
        (&server.authenticator, ClientOrigin { protocol: WEB_NAME, address: client.peer.ip() });
    let header = head.headers().get("authorization").and_then(|value| value.to_str().ok());
    let principal = match (request.text("delegation"), header) {
        (_, None) | (Some(_), _) if !authenticator.is_required() => Ok(Principal::Anonymous),
        (Some(text), _) => {
            let log_in = async {
                let (token, password) = DelegationToken::of_url(text).ok_or(LoginRefused)?;
                let check = |key: &str| token.has_password(key, &password).then_some(());
                Ok(authenticator.log_in_with_delegation_token(origin, &token, check).await?.0)
            };
            Ok(client
                .log_in_once(&server.setup.clock, text, log_in)
                .await
                .map_err(|_| login::invalid_token())?)
        }
        (None, Some(text)) => {
            client.log_in_with_header(&server.setup.clock, authenticator, origin.protocol, text).await
        }
        (None, None) => Err(LoginRefused),
    };
    let message = "Log in with a password (Basic), a token (Bearer), or a delegation token. Holdfast does not support Kerberos";
    let principal = principal.map_err(|_| Exception::new(exception::SECURITY, message))?;
    let stated = request.text("doas").or(request.text("user.name")).unwrap_or("dr.who");
    if request.text("doas").zip(principal.user_name()).is_some_and(|(other, user)| other != user) {
        return Err(Exception::refusal("acting as another user (doas)"));
    }
    request.user = principal.user_name().unwrap_or(stated).to_owned();
    let link = (origin.address, client.is_encrypted);
    login::caller_of(server, link, principal, request.user.clone())
        .inspect(|caller| client.confirm_login(&caller.principal))
}

fn failure(Exception { class, message, .. }: Exception) -> HttpResponse {
    // A request that a client repeats has a new id, and could have a second effect.
    let class = if message.starts_with(exception::UNKNOWN_OUTCOME) { exception::IO } else { class };
    let status = match class {
        exception::NOT_FOUND => StatusCode::NOT_FOUND,
        exception::SECURITY => StatusCode::UNAUTHORIZED,
        exception::ILLEGAL_ARGUMENT
        | exception::HADOOP_ILLEGAL_ARGUMENT
        | exception::INVALID_PATH
        | exception::UNSUPPORTED => StatusCode::BAD_REQUEST,
        _ => StatusCode::FORBIDDEN,
    };
    let name = class.rsplit(['.', '$']).next();
    json::response(&serde_json::json!({ "RemoteException": { "exception": name, "javaClassName": class, "message": message } }))
        .with_status(status)
        .with_header_if("www-authenticate", (class == exception::SECURITY).then_some("Basic realm=\"holdfast\""))
}
