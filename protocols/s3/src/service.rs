//! Takes each request through the steps that all operations share, and passes it to its operation.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use api::{BucketDocument, OBJECTS_GROUP, ObjectError};
use http::{Method, Version};
use protocol_common::{
    BoxFuture, FailureKind, HttpClient, HttpRequest, HttpResponse, HttpService, ObjectServer,
    OperationMetrics, XmlApi, XmlAssignment,
    cors::{Allowance, CorsRule},
    is_from_other_website,
};
use runtime::panics;

use crate::{
    NAME,
    call::{self, Call},
    cors,
    error::{Code, Outcome},
    google, health, ops, protections,
    request::Request,
    response::Response,
    routing::{self, Operation},
    signature::Signature,
    text,
    xml::Element,
};

/// Answers the requests of one listener.
pub struct S3Service {
    server: Arc<ObjectServer>,
    /// Metrics of each [`Operation`].
    metrics: Arc<[OperationMetrics]>,
    next_request: AtomicU64,
}

impl S3Service {
    fn request_id(&self) -> String {
        format!("{:016X}", self.next_request.fetch_add(1, Ordering::Relaxed))
    }
}

impl XmlApi for S3Service {
    fn new(server: Arc<ObjectServer>) -> S3Service {
        let first_request = server.setup.entropy.u64();
        let metrics = routing::NAMES.iter().map(|name| OperationMetrics::of(server.protocol, name)).collect();
        S3Service { server, metrics, next_request: AtomicU64::new(first_request) }
    }

    fn assign(&self, client: &HttpClient, request: &HttpRequest) -> XmlAssignment {
        // The XML API answers cross-origin requests, except a POST, which may begin a resumable upload.
        if is_from_other_website(request) && request.method() != Method::POST {
            return XmlAssignment::XmlApi;
        }
        let mut head = http::Request::new(());
        (*head.method_mut(), *head.uri_mut(), *head.headers_mut()) =
            (request.method().clone(), request.uri().clone(), request.headers().clone());
        let Some(request) = decode(&self.server, head).ok().filter(google::needs_json_api) else {
            return XmlAssignment::XmlApi;
        };
        let assignment = Signature::of_request(&request, call::now_s(&self.server)).and_then(|signature| {
            Ok(match signature {
                None if !self.server.authenticator.is_required() => XmlAssignment::JsonApi(None),
                Some(signature) => XmlAssignment::JsonApi(Some(signature.log_in(&self.server, client)?.0)),
                None if request.header("authorization").is_some() => XmlAssignment::JsonApi(None),
                // The policy of the bucket may allow everyone to read.
                None => XmlAssignment::XmlApi,
            })
        });
        assignment.unwrap_or_else(|failure| {
            XmlAssignment::Refused(Response::of_failure(failure, &self.request_id()).0)
        })
    }

    fn read_cors(&self, document: &[u8]) -> Vec<CorsRule> {
        Element::parse(document).map(|root| cors::rules(&root)).unwrap_or_default()
    }

    fn write_cors(&self, rules: &[CorsRule]) -> String {
        cors::document(rules)
    }
}

fn decode(server: &ObjectServer, head: http::Request<()>) -> Outcome<Request> {
    Request::decode(head, &server.setup.host_names, server.protocol != NAME)
}

impl HttpService for S3Service {
    fn host_names(&self) -> &[String] {
        &self.server.setup.host_names
    }

    fn has_subdomains(&self) -> bool {
        true
    }

    fn checks_origins(&self) -> bool {
        true
    }

    fn forbid(&self, why: String) -> HttpResponse {
        Response::of_failure(Code::AccessDenied.with(why), &self.request_id()).0
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let (server, metrics) = (self.server.clone(), self.metrics.clone());
        let id = self.request_id();
        Box::pin(async move {
            let is_head = request.method() == Method::HEAD;
            let mut response = respond(server.clone(), &metrics, client, request, &id).await;
            if is_head {
                *response.0.body_mut() = protocol_common::ResponseBody::empty();
            }
            let date = text::http_time(server.setup.clock.wall_micros());
            response.header("x-amz-request-id", id).header("date", date).header("server", "Holdfast").0
        })
    }
}

async fn respond(
    server: Arc<ObjectServer>,
    metrics: &[OperationMetrics],
    client: Arc<HttpClient>,
    request: HttpRequest,
    id: &str,
) -> Response {
    panics::inject("s3 decoder");
    let (is_foreign, is_http1) = (is_from_other_website(&request), request.version() < Version::HTTP_2);
    let (head, body) = request.into_parts();
    let decoded = decode(&server, http::Request::from_parts(head, ()));
    let mut call = match decoded.and_then(|request| Call::new(server, client, request, body)) {
        Ok(call) => call,
        Err(failure) => {
            return Response::of_failure(failure, id).header_if("connection", is_http1.then_some("close"));
        }
    };
    let mut allowance = None;
    let mut response =
        execute(&mut call, metrics, is_foreign, &mut allowance).await.unwrap_or_else(|failure| {
            let name = &call.request.name;
            let failure = match failure.code {
                _ if !failure.details.is_empty() => failure,
                Code::NoSuchKey | Code::NoSuchVersion => failure.detail("Key", &name.key),
                Code::PreconditionFailed => {
                    let is_creation = call.request.header("if-none-match").is_some();
                    failure.detail("Condition", if is_creation { "If-None-Match" } else { "If-Match" })
                }
                _ if name.bucket.is_empty() => failure,
                _ => failure.detail("BucketName", &name.bucket),
            };
            // Google's Python client needs this element in some errors.
            let details = call.request.is_for_google.then(|| failure.message.clone());
            Response::of_failure(details.into_iter().fold(failure, |it, text| it.detail("Details", text)), id)
        });
    if let Some(allowance) = allowance {
        response = Response(allowance.add_to(response.0));
    }
    response.0.body_mut().count_in(|| call.server.memory.of(call.user()));
    let has_ended = call.discard_body().await;
    response.header_if("connection", (is_http1 && !has_ended).then_some("close"))
}

/// Executes a request. Sets `allowance` if a CORS rule applies, because errors need its headers too.
async fn execute(
    call: &mut Call,
    metrics: &[OperationMetrics],
    is_foreign: bool,
    allowance: &mut Option<Allowance>,
) -> Outcome<Response> {
    if let Some(status) =
        health::status_of(&call.request, || call.server.store.is_cut_off_from(OBJECTS_GROUP))
    {
        return Ok(Response::empty(status));
    }
    let signature = Signature::of_request(&call.request, call.now_s());
    if call.request.is_for_google {
        google::translate(&mut call.request)?;
    }
    let operation = routing::route(&call.request)?;
    let mut timer = metrics[operation as usize].begin(call.client.peer.ip());
    let outcome = timer.run(pin!(execute_operation(call, operation, signature, is_foreign, allowance))).await;
    timer.finish(outcome.as_ref().err().and_then(|failure| match failure.code {
        Code::SlowDown => Some(FailureKind::Overloaded),
        code => FailureKind::of_http(code.status()),
    }));
    outcome
}

async fn execute_operation(
    call: &mut Call,
    operation: Operation,
    signature: Outcome<Option<Signature>>,
    is_foreign: bool,
    allowance: &mut Option<Allowance>,
) -> Outcome<Response> {
    if call.server.store.is_cut_off_from(OBJECTS_GROUP) {
        return Err(Code::ServiceUnavailable
            .with("This node cannot reach the majority of its cluster: use another node."));
    }
    *allowance = find_allowance(call, operation).await?;
    // Without logins, each cross-origin request needs a CORS rule.
    // With logins, a change by any page needs a rule or a signature, because each bucket can hold a page of this origin.
    let is_from_page = call.server.authenticator.is_required() && call.request.header("origin").is_some();
    call.needs_login =
        is_from_page && allowance.is_none() && !matches!(call.request.method.as_str(), "GET" | "HEAD");
    let needs_rule =
        operation == Operation::Preflight || (is_foreign && !call.server.authenticator.is_required());
    if needs_rule && allowance.is_none() {
        return Err(
            Code::AccessForbidden.with("CORSResponse: No CORS rule of this bucket allows this request.")
        );
    }
    // A preflight request has the URL of the request that follows, and so its signature does not fit.
    if operation != Operation::Preflight {
        match (signature?, call.request.header("authorization").map(str::to_owned)) {
            (None, Some(header)) => call.log_in_with_header(header).await?,
            (signature, _) => call.log_in(signature)?,
        }
    }
    // The signature of a form is in its body.
    if operation != Operation::PostObject {
        call.check_login()?;
    }
    if call.request.is_for_google {
        google::prepare(&mut call.request, operation)?;
    } else {
        google::refuse(&call.request)?;
    }
    protections::check(&call.request, call.server.encrypts_objects())?;
    if is_foreign
        && call.principal == api::Principal::Anonymous
        && call.request.header("x-amz-copy-source").is_some()
    {
        return Err(
            Code::AccessForbidden.with("Without a login, a page of another website may not copy objects.")
        );
    }
    panics::inject("s3 handler");
    ops::execute(call, operation).await
}

/// Returns the headers of the CORS rule that allows a request with the header `Origin`.
async fn find_allowance(call: &mut Call, operation: Operation) -> Outcome<Option<Allowance>> {
    let request = &call.request;
    let (method, headers) = match operation {
        Operation::Preflight => (
            request.header("access-control-request-method"),
            request.header("access-control-request-headers"),
        ),
        _ => (Some(request.method.as_str()), None),
    };
    let Some((origin, method)) = request.header("origin").zip(method) else {
        let missing = Code::BadRequest
            .with("Insufficient information. Origin and Access-Control-Request-Method are needed.");
        return if operation == Operation::Preflight { Err(missing) } else { Ok(None) };
    };
    let (origin, method, headers) =
        (origin.to_owned(), method.to_owned(), headers.unwrap_or_default().to_owned());
    let document = match call.objects.bucket_document(&call.request.name.bucket, BucketDocument::Cors).await {
        Ok(Some(document)) => document,
        Ok(None) | Err(ObjectError::NoBucket) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    call.compute(document.len(), move || {
        Ok(Allowance::find(&cors::rules(&Element::parse(&document)?), &origin, &method, &headers))
    })
    .await
}
