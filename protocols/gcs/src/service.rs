//! Takes each request through the steps that all operations share, and passes it to its operation.

use std::sync::Arc;

use api::{OBJECTS_GROUP, Principal};
use http::{Method, StatusCode, Version};
use metrics::Counter;
use protocol_common::{
    BoxFuture, ClientOrigin, HttpClient, HttpCredentials, HttpRequest, HttpResponse, HttpService,
    LoginRefused, ObjectServer, ResponseBody, ResponseHead, UploadBody, http_text, request_counter,
    request_host,
};

use crate::{
    NAME,
    body::Body,
    call::{Call, Reply},
    failure::{Failure, Outcome, not_implemented, unavailable},
    ops, refusals,
    request::Request,
    routing::{self, Operation},
};

pub(crate) struct GcsService {
    server: Arc<ObjectServer>,
    /// Counter of each [`Operation`]. A batch counts once.
    counters: Arc<[Counter]>,
}

impl GcsService {
    pub(crate) fn new(server: ObjectServer) -> GcsService {
        let counters = routing::NAMES.iter().map(|name| request_counter(NAME, name)).collect();
        GcsService { server: Arc::new(server), counters }
    }
}

impl HttpService for GcsService {
    fn host_names(&self) -> &[String] {
        &self.server.setup.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let (server, counters) = (self.server.clone(), self.counters.clone());
        Box::pin(async move {
            runtime::panics::inject("gcs decoder");
            let origin = format!(
                "http{}://{}",
                if client.is_encrypted { "s" } else { "" },
                request_host(&request).unwrap_or_default()
            );
            let (head, body) = request.into_parts();
            let (is_head, is_http1, mut body) = (
                head.method == Method::HEAD,
                head.version < Version::HTTP_2,
                UploadBody::new(body, &head.headers),
            );
            let target = head.uri.path_and_query().map_or("/", |it| it.as_str());
            let outcome = async {
                respond(
                    &server,
                    &counters,
                    client,
                    Request::decode(head.method, target, head.headers, origin)?,
                    &mut body,
                )
                .await
            };
            let mut response =
                outcome.await.unwrap_or_else(|failure| Reply::of_failure(failure).into_response());
            if is_head {
                *response.body_mut() = ResponseBody::empty();
            }
            let (has_ended, is_refused) =
                (body.discard().await, response.status() == StatusCode::UNAUTHORIZED);
            response
                .with_header("date", http_text::http_time(server.setup.clock.wall_micros()))
                .with_header_if("www-authenticate", is_refused.then_some("Bearer realm=\"holdfast\""))
                .with_header_if("connection", (is_http1 && !has_ended).then_some("close"))
        })
    }
}

async fn respond(
    server: &Arc<ObjectServer>,
    counters: &[Counter],
    client: Arc<HttpClient>,
    request: Request,
    body: &mut UploadBody,
) -> Outcome<HttpResponse> {
    let route = routing::route(&request)?;
    counters[route.operation as usize].increment(1);
    if server.store.is_cut_off_from(OBJECTS_GROUP) {
        return Err(unavailable("This node cannot reach the majority of its cluster: use another node."));
    }
    // The id of an upload names its user.
    let principal = match route.operation {
        Operation::ContinueUpload => Principal::Anonymous,
        _ => log_in(server, &client, &request).await?,
    };
    refusals::check_request(&request)?;
    let is_gzip = match request.header("content-encoding") {
        None | Some("identity") => false,
        Some("gzip") => true,
        Some(_) => return Err(not_implemented("other codings of a request than gzip")),
    };
    runtime::panics::inject("gcs handler");
    let mut call = Call::new(server.clone(), client, principal, request)?;
    call.body = Body::new(std::mem::take(body), is_gzip);
    let response = ops::execute(&mut call, route).await;
    *body = call.body.network;
    response
}

/// Checks the header `Authorization`. If clients need not log in, it may have any value.
async fn log_in(server: &ObjectServer, client: &HttpClient, request: &Request) -> Outcome<Principal> {
    if !server.authenticator.is_required() {
        client.confirm_login(&Principal::Anonymous);
        return Ok(Principal::Anonymous);
    }
    let (header, origin) = (
        request.header("authorization").unwrap_or_default(),
        ClientOrigin { protocol: NAME, address: client.peer.ip() },
    );
    let log_in = async {
        HttpCredentials::parse(header).ok_or(LoginRefused)?.log_in(&server.authenticator, origin).await
    };
    client.log_in_once(&server.setup.clock, header, log_in).await.map_err(|_| {
        let message = "Invalid Credentials. Send a token from `holdfast user token` as the access token. Signed requests use the listener `s3`.";
        Failure::new(StatusCode::UNAUTHORIZED, "authError", message)
    })
}
