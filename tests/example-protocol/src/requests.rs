//! Answers the requests of clients, and proposes the entries of the leader.

use std::sync::Arc;

use api::{KeyInterval, Permission, Principal, Proposal, ResourceName, completion, future_of, on_completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use http::{HeaderMap, Method, StatusCode};
use protocol_common::{
    BoxFuture, ClientOrigin, FailureKind, HttpClient, HttpRequest, HttpResponse, HttpService,
    OperationMetrics, ProtocolHost, ResponseBody,
};
use replicated_state::GroupClient;

use crate::state::{Notes, expiry_entry, write_entry};

pub(crate) const NAME: &str = "notes";

/// Maximum length of a name, and of a text, in bytes.
const MAX_BYTES: usize = 4096;

/// The notes of a running node.
#[derive(Clone)]
pub(crate) struct NoteService {
    pub(crate) host: ProtocolHost,
    pub(crate) group: GroupClient,
    pub(crate) notes: Notes,
    pub(crate) ttl_ms: u64,
    pub(crate) host_names: Arc<[String]>,
    pub(crate) reads: OperationMetrics,
    pub(crate) writes: OperationMetrics,
}

impl HttpService for NoteService {
    fn host_names(&self) -> &[String] {
        &self.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let service = self.clone();
        Box::pin(async move {
            let operation = if request.method() == Method::GET { service.reads } else { service.writes };
            let timer = operation.begin(client.peer.ip());
            let outcome = service.answer(&client, request).await;
            timer.finish(outcome.as_ref().err().map(FailureKind::of_error));
            let (status, body) = match outcome {
                Ok(text) => (StatusCode::OK, text),
                Err(error) => (status_of(&error), error.to_string().into()),
            };
            let mut response = HttpResponse::new(ResponseBody::full(body));
            *response.status_mut() = status;
            response
        })
    }
}

fn status_of(error: &Error) -> StatusCode {
    match error.kind {
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::Invalid => StatusCode::BAD_REQUEST,
        ErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
        ErrorKind::Uncertain { .. } => StatusCode::GATEWAY_TIMEOUT,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    }
}

impl NoteService {
    async fn answer(&self, client: &HttpClient, request: HttpRequest) -> Result<Bytes, Error> {
        let (head, body) = request.into_parts();
        let principal = self.log_in(client, &head.headers).await?;
        let name = head.uri.path().trim_start_matches('/');
        if name.is_empty() || name.len() > MAX_BYTES {
            return Err(Error::invalid(format!("a name has 1 to {MAX_BYTES} bytes")));
        }
        let note = ResourceName::Data(NAME.to_owned(), KeyInterval::single(name.as_bytes()));
        let check = |permission| self.host.store.authorizer.check(&principal, permission, &note);
        match head.method {
            Method::GET => {
                check(Permission::Read)?;
                future_of(|completion| self.group.barrier(&principal, completion)).await?;
                self.notes.get(name).ok_or_else(|| Error::not_found("there is no such note"))
            }
            Method::POST => {
                check(Permission::Write)?;
                let text =
                    body.read_all(MAX_BYTES).await.map_err(|error| Error::invalid(error.to_string()))?;
                let (completion, applied) = completion();
                self.group.propose(&principal, write_entry(name, self.ttl_ms, &text).into(), completion);
                applied.await
            }
            _ => Err(Error::invalid("only GET and POST are allowed")),
        }
    }

    async fn log_in(&self, client: &HttpClient, headers: &HeaderMap) -> Result<Principal, Error> {
        let authenticator = &self.host.authenticator;
        let mut principal = Principal::Anonymous;
        if authenticator.is_required() {
            let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
            let origin = ClientOrigin { protocol: NAME, address: client.peer.ip() };
            let login = authenticator.log_in(origin, header("user"), header("password").as_bytes()).await;
            principal = login.map_err(|_| Error::new(ErrorKind::PermissionDenied, "the login has failed"))?;
        }
        // The listener closes the connection when this user is dropped.
        client.confirm_login(&principal);
        Ok(principal)
    }

    /// Proposes to remove the notes that have expired. Only the leader finds any.
    pub(crate) fn remove_expired(&self) {
        for (name, version) in self.notes.take_expired() {
            let proposal =
                Proposal { frees_memory: true, leader_only: true, ..expiry_entry(&name, version).into() };
            let notes = self.notes.clone();
            // If the note is gone or was written again, there is nothing to retry.
            let ended = on_completion(move |_| notes.retry(&name));
            self.group.propose(&Principal::Node, proposal, ended);
        }
    }
}
