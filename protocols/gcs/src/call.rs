//! Gives an operation its request, its user and its body.

use std::{sync::Arc, time::Duration};

use api::{FoundObject, ObjectAction, ObjectClient, ObjectError, ObjectName, ObjectVersion, Principal};
use bytes::Bytes;
use core_types::{MemoryPool, MemoryReservation};
use http::StatusCode;
use protocol_common::{
    HttpClient, HttpResponse, ObjectServer, ResponseBody, ResponseHead, XmlApi, wait_for_memory,
};
use serde_json::Value;

use crate::{
    body::Body,
    failure::{Failure, Outcome, invalid, not_found},
    hashes::Hasher,
    request::Request,
    resource,
};

/// Maximum size of a body of JSON, in bytes.
pub(crate) const MAX_JSON_BYTES: usize = 64 << 10;

/// Memory that one byte of JSON can take after decoding, in bytes.
const DECODED_BYTES: usize = 32;

/// Size up to which bytes are hashed on the connection's thread.
const SMALL_BYTES: usize = 32 << 10;

/// Time for which a request waits for memory.
const MEMORY_LIMIT: Duration = Duration::from_secs(2);

/// A response in JSON, which a batch can contain. An empty text stands for no body.
pub(crate) struct Reply(pub(crate) StatusCode, pub(crate) String);

impl Reply {
    pub(crate) fn ok(value: &Value) -> Reply {
        Reply(StatusCode::OK, value.to_string())
    }

    pub(crate) fn no_content() -> Reply {
        Reply(StatusCode::NO_CONTENT, String::new())
    }

    pub(crate) fn of_failure(failure: Failure) -> Reply {
        Reply(
            failure.status,
            if failure.status == StatusCode::NOT_MODIFIED {
                String::new()
            } else {
                failure.json().to_string()
            },
        )
    }

    pub(crate) fn into_response(self) -> HttpResponse {
        let content_type = (!self.1.is_empty()).then_some("application/json; charset=UTF-8");
        HttpResponse::new(ResponseBody::full(self.1))
            .with_status(self.0)
            .with_header_if("content-type", content_type)
    }
}

/// One request in progress.
pub(crate) struct Call {
    pub(crate) server: Arc<ObjectServer>,
    pub(crate) xml_api: Arc<dyn XmlApi>,
    pub(crate) client: Arc<HttpClient>,
    pub(crate) principal: Principal,
    pub(crate) objects: Arc<dyn ObjectClient>,
    pub(crate) request: Request,
    pub(crate) body: Body,
    /// Memory that the call keeps until its end.
    reservations: Vec<MemoryReservation>,
}

impl Call {
    /// Creates a call that has no body yet.
    pub(crate) fn new(
        (server, xml_api): (Arc<ObjectServer>, Arc<dyn XmlApi>),
        client: Arc<HttpClient>,
        principal: Principal,
        request: Request,
    ) -> Outcome<Call> {
        let objects = server.objects(&client, &principal)?;
        Ok(Call {
            server,
            xml_api,
            client,
            principal,
            objects,
            request,
            body: Body::default(),
            reservations: Vec::new(),
        })
    }

    /// Continues the call as `principal`.
    pub(crate) fn log_in(&mut self, principal: Principal) -> Outcome<()> {
        self.objects = self.server.objects(&self.client, &principal)?;
        self.principal = principal;
        Ok(())
    }

    /// Refuses an unauthorized client before a change.
    /// The store checks again: see [`ObjectClient::check_early`].
    pub(crate) async fn allow_early(&mut self, action: ObjectAction, name: &ObjectName) -> Outcome<()> {
        Ok(self.objects.check_early(action, name).await?)
    }

    /// Returns the name under which the client gets memory and threads.
    pub(crate) fn user(&self) -> Option<&str> {
        self.server.store.authorizer.share_name(&self.principal)
    }

    pub(crate) fn memory(&self) -> MemoryPool {
        self.server.memory.of(self.user())
    }

    /// Reserves memory, and waits up to two seconds for it.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> Outcome<MemoryReservation> {
        let pool = self.memory();
        let reserved = wait_for_memory(&pool, bytes, MEMORY_LIMIT).await;
        reserved.ok_or_else(|| {
            Failure::new(
                StatusCode::TOO_MANY_REQUESTS,
                "rateLimitExceeded",
                "The node has too many transfers in progress.",
            )
        })
    }

    /// Reserves memory until the end of the call.
    pub(crate) async fn keep_memory(&mut self, bytes: usize) -> Outcome<()> {
        let reservation = self.reserve(bytes).await?;
        self.reservations.push(reservation);
        Ok(())
    }

    /// Receives a body that is an object of JSON. No body counts as an object without fields.
    pub(crate) async fn json(&mut self) -> Outcome<Value> {
        let _buffers = self.reserve(6 * MAX_JSON_BYTES).await?;
        let text = self.body.read_all(MAX_JSON_BYTES).await?;
        self.parse(&text).await
    }

    /// Works like [`Call::json`], for bytes that were received already.
    pub(crate) async fn parse(&mut self, text: &[u8]) -> Outcome<Value> {
        self.keep_memory(text.len() * DECODED_BYTES).await?;
        let text = if matches!(text.trim_ascii(), b"" | b"null") { b"{}" } else { text };
        let fields = serde_json::from_slice(text).map_err(|error| {
            Failure::new(StatusCode::BAD_REQUEST, "parseError", format!("Parse Error: {error}"))
        });
        Some(fields?).filter(Value::is_object).ok_or_else(|| invalid("The body must be an object of JSON."))
    }

    /// Adds bytes to a hash. Unless they are few, this runs on a thread of lower priority.
    pub(crate) async fn hash(&mut self, mut hasher: Hasher, batch: Vec<Bytes>) -> Outcome<Hasher> {
        let is_small = batch.iter().map(Bytes::len).sum::<usize>() <= SMALL_BYTES;
        let job = move || {
            hasher.update(&batch);
            hasher
        };
        if is_small { Ok(job()) } else { self.compute(job).await }
    }

    /// Runs `job` on a thread of lower priority.
    pub(crate) async fn compute<T: Send + 'static>(
        &mut self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Outcome<T> {
        let user = self.server.store.authorizer.share_name(&self.principal);
        let output = self.server.threads.run(user, job).await;
        Ok(output.ok_or_else(|| core_types::Error::busy("the request was interrupted"))?)
    }

    /// Returns an object that the client may read: the live one, or that with this generation.
    pub(crate) async fn find(&mut self, name: &ObjectName, generation: Option<u64>) -> Outcome<FoundObject> {
        let Some(generation) = generation else {
            return self.find_for(ObjectAction::GetObject, name, None).await;
        };
        // Clients also name the generation of the live object, and reading that needs only `GetObject`.
        if !self.objects.allows(ObjectAction::GetObjectVersion, name).await? {
            let live = self.find_for(ObjectAction::GetObject, name, None).await?;
            if live.version.generation == generation {
                return Ok(live);
            }
        }
        self.find_for(ObjectAction::GetObjectVersion, name, Some(generation)).await
    }

    /// Works like [`Call::find`], for another action.
    pub(crate) async fn find_for(
        &mut self,
        action: ObjectAction,
        name: &ObjectName,
        generation: Option<u64>,
    ) -> Outcome<FoundObject> {
        let found = match generation {
            Some(generation) => self.objects.find_generation(action, name, generation).await,
            None => self.objects.find(action, name, None).await,
        };
        match found {
            Ok(found) if !found.version.is_delete_marker => Ok(found),
            Ok(_) | Err(ObjectError::NoObject | ObjectError::NoVersion) => {
                Err(not_found(format!("No such object: {name}")))
            }
            Err(error) => Err(error.into()),
        }
    }

    pub(crate) fn describe(&self, name: &ObjectName, version: &ObjectVersion) -> Value {
        resource::describe(&self.request.origin, name, version)
    }
}

/// Returns the response to a failed request, in the form of the XML API or of the JSON API.
pub(crate) fn failure_response(failure: Failure, is_xml: bool) -> HttpResponse {
    if is_xml && failure.status != StatusCode::NOT_MODIFIED {
        Reply(failure.status, failure.xml()).into_response().with_header("content-type", "application/xml")
    } else {
        Reply::of_failure(failure).into_response()
    }
}
