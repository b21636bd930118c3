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
    xml_api: Box<dyn XmlApi>,
}

impl GcsService {
    pub(crate) fn new<Xml: XmlApi>(server: ObjectServer) -> GcsService {
        let metrics = routing::NAMES.iter().map(|name| OperationMetrics::of(NAME, name)).collect();
        let server = Arc::new(server);
        GcsService { xml_api: Box::new(Xml::new(server.clone())), server, metrics }
    }
}

impl HttpService for GcsService {
    fn host_names(&self) -> &[String] {
        &self.server.setup.host_names
    }

    fn checks_origins(&self) -> bool {
        true
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let is_xml = !is_json_api(request.uri().path());
        let assignment =
            if is_xml { self.xml_api.assign(&client, &request) } else { XmlAssignment::JsonApi(None) };
        let signer = match assignment {
            XmlAssignment::XmlApi => return self.xml_api.call(client, request),
            XmlAssignment::JsonApi(_) if is_from_other_website(&request) => {
                let message =
                    "A page of another website may use only the XML API, as the CORS rules of S3 allow.";
                Err(failure_response(Failure::new(StatusCode::FORBIDDEN, "forbidden", message), false))
            }
            XmlAssignment::JsonApi(signer) => Ok(signer),
            XmlAssignment::Refused(response) => Err(response),
        };
        let (server, metrics) = (self.server.clone(), self.metrics.clone());
        Box::pin(async move {
            runtime::panics::inject("gcs decoder");
            let scheme = if client.is_encrypted { "https" } else { "http" };
            let origin = format!("{scheme}://{}", request_host(&request).unwrap_or_default());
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
                let route = if is_xml { xml::translate(&mut request) } else { routing::route(&request) }?;
                let mut timer = metrics[route.operation as usize].begin(client.peer.ip());
                let outcome =
                    timer.run(pin!(respond(&server, client, (request, route), signer, &mut body))).await;
                timer.finish(outcome.as_ref().err().and_then(|failure| FailureKind::of_http(failure.status)));
                outcome
            };
            let mut response = outcome.await.unwrap_or_else(|failure| failure_response(failure, is_xml));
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
    server: &Arc<ObjectServer>,
    client: Arc<HttpClient>,
    (request, route): (Request, Route),
    signer: Option<Principal>,
    body: &mut UploadBody,
) -> Outcome<HttpResponse> {
    if server.store.is_cut_off_from(OBJECTS_GROUP) {
        return Err(unavailable("This node cannot reach the majority of its cluster: use another node."));
    }
    let principal = match (signer, route.operation) {
        (Some(signer), _) => signer,
        // The id of an upload names its user.
        (None, Operation::ContinueUpload) => Principal::Anonymous,
        (None, _) => {
            let header = request.header("authorization").unwrap_or_default();
            let message = "Invalid Credentials. Send a token from `holdfast user token` as the access token.";
            let refused = |_| Failure::new(StatusCode::UNAUTHORIZED, "authError", message);
            server.log_in(&client, header).await.map_err(refused)?
        }
    };
    refusals::check_request(&request)?;
    let is_gzip = match request.header("content-encoding") {
        // In the XML API, the header describes the object.
        _ if route.operation == Operation::BeginXmlUpload => false,
        None | Some("identity") => false,
        Some("gzip") => true,
        Some(_) => return Err(not_implemented("other codings of a request than gzip")),
    };
    runtime::panics::inject("gcs handler");
    let mut call = Call::new(server.clone(), client, principal, request)?;
    call.body = Body::new(std::mem::take(body), is_gzip);
    let response = ops::execute(&mut call, route).await;
    *body = call.body.network;
    let mut response = response?;
    response.body_mut().count_in(|| server.memory.of(call.principal.user_name()));
    Ok(response)
}
