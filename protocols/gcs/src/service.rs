//! Takes each request through the steps that all operations share, and passes it to its operation.

use std::{pin::pin, sync::Arc};

use api::{OBJECTS_GROUP, Principal};
use http::{Method, StatusCode, Version};
use protocol_common::{
    BoxFuture, FailureKind, HttpClient, HttpRequest, HttpResponse, HttpService, ObjectServer,
    OperationMetrics, ResponseBody, ResponseHead, UploadBody, XmlApi, XmlAssignment, http_text,
    is_from_other_website, request_host,
};

use crate::{
    NAME,
    body::Body,
    call::{Call, failure_response},
    cors,
    failure::{Failure, Outcome, not_implemented, unavailable},
    ops, refusals,
    request::{Request, is_json_api},
    routing::{self, Operation, Route},
    xml,
};

pub(crate) struct GcsService {
    server: Arc<ObjectServer>,
    /// Metrics of each [`Operation`]. A batch counts once.
    metrics: Arc<[OperationMetrics]>,
    xml_api: Arc<dyn XmlApi>,
}

impl GcsService {
    pub(crate) fn new<Xml: XmlApi>(server: ObjectServer) -> GcsService {
        let metrics = routing::NAMES.iter().map(|name| OperationMetrics::of(NAME, name)).collect();
        let server = Arc::new(server);
        GcsService { xml_api: Arc::new(Xml::new(server.clone())), server, metrics }
    }
}

impl HttpService for GcsService {
    fn host_names(&self) -> &[String] {
        &self.server.setup.host_names
    }

    fn checks_origins(&self) -> bool {
        true
    }

    fn forbid(&self, why: String) -> HttpResponse {
        failure_response(Failure::new(StatusCode::FORBIDDEN, "forbidden", why), false)
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let is_xml = !is_json_api(request.uri().path());
        let assignment =
            if is_xml { self.xml_api.assign(&client, &request) } else { XmlAssignment::JsonApi(None) };
        let signer = match assignment {
            XmlAssignment::XmlApi => return self.xml_api.call(client, request),
            XmlAssignment::JsonApi(signer) => Ok(signer),
            XmlAssignment::Refused(response) => Err(response),
        };
        let (server, metrics) = (self.server.clone(), self.metrics.clone());
        let xml_api = self.xml_api.clone();
        Box::pin(async move {
            runtime::panics::inject("gcs decoder");
            let scheme = if client.is_encrypted { "https" } else { "http" };
            let origin = format!("{scheme}://{}", request_host(&request).unwrap_or_default());
            let is_foreign = is_from_other_website(&request);
            let mut allowance = None;
            let (head, body) = request.into_parts();
            let (is_head, is_http1) = (head.method == Method::HEAD, head.version < Version::HTTP_2);
            let mut body = UploadBody::new(body, &head.headers);
            let target = head.uri.path_and_query().map_or("/", |it| it.as_str());
            let outcome = async {
                let signer = match signer {
                    Ok(signer) => signer,
                    Err(refusal) => return Ok(refusal),
                };
                let mut request = Request::decode(head.method, target, head.headers, origin)?;
                let is_preflight = is_foreign && request.follow_preflight();
                let route = if is_xml { xml::translate(&mut request) } else { routing::route(&request) }?;
                let mut call = Call::new((server.clone(), xml_api), client, Principal::Anonymous, request)?;
                if is_foreign {
                    allowance = Some(cors::admit(&mut call, &route, is_preflight, signer.is_some()).await?);
                }
                if is_preflight {
                    return Ok(HttpResponse::new(ResponseBody::empty()));
                }
                let mut timer = metrics[route.operation as usize].begin(call.client.peer.ip());
                let outcome = timer.run(pin!(respond(call, route, signer, &mut body))).await;
                timer.finish(outcome.as_ref().err().and_then(|failure| FailureKind::of_http(failure.status)));
                outcome
            };
            let mut response = outcome.await.unwrap_or_else(|failure| failure_response(failure, is_xml));
            if let Some(allowance) = allowance {
                response = allowance.add_to(response);
            }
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

/// Executes a request. `signer` is the user who has signed it.
async fn respond(
    mut call: Call,
    route: Route,
    signer: Option<Principal>,
    body: &mut UploadBody,
) -> Outcome<HttpResponse> {
    let server = call.server.clone();
    if server.store.is_cut_off_from(OBJECTS_GROUP) {
        return Err(unavailable("This node cannot reach the majority of its cluster: use another node."));
    }
    let header = call.request.header("authorization").map(str::to_owned);
    let is_public_read =
        matches!(route.operation, Operation::GetObject | Operation::Download | Operation::ListObjects)
            && signer.is_none()
            && header.is_none()
            && server.authenticator.is_required();
    match signer {
        Some(signer) => call.log_in(signer)?,
        // The id of an upload names its user.
        None if route.operation == Operation::ContinueUpload || is_public_read => {}
        None => {
            let principal = server.log_in(&call.client, &header.unwrap_or_default()).await;
            call.log_in(principal.map_err(|_| needs_token())?)?;
        }
    }
    refusals::check_request(&call.request)?;
    let is_gzip = match call.request.header("content-encoding") {
        // In the XML API, the header describes the object.
        _ if route.operation == Operation::BeginXmlUpload => false,
        None | Some("identity") => false,
        Some("gzip") => true,
        Some(_) => return Err(not_implemented("other codings of a request than gzip")),
    };
    runtime::panics::inject("gcs handler");
    call.body = Body::new(std::mem::take(body), is_gzip);
    let response = ops::execute(&mut call, route).await;
    *body = std::mem::take(&mut call.body.network);
    let mut response = response.map_err(|failure| match failure.status {
        StatusCode::FORBIDDEN if is_public_read => needs_token(),
        _ => failure,
    })?;
    if is_public_read {
        call.client.admit_anonymous();
    }
    response.body_mut().count_in(|| call.memory());
    Ok(response)
}

fn needs_token() -> Failure {
    let message = "Invalid Credentials. Send a token from `holdfast user token` as the access token.";
    Failure::new(StatusCode::UNAUTHORIZED, "authError", message)
}
