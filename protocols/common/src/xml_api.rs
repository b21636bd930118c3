//! Connects the two protocols that share the listener `gcs`. Google's XML API is a dialect of S3.

use std::sync::Arc;

use api::Principal;

use crate::{
    cors::CorsRule,
    http_server::{HttpClient, HttpRequest, HttpResponse, HttpService},
    object_server::ObjectServer,
};

/// Serves Google's XML API, except for the requests that need the code of the JSON API.
pub trait XmlApi: HttpService {
    /// Creates the service. It shares the memory and the threads of `server` with the JSON API.
    fn new(server: Arc<ObjectServer>) -> Self
    where
        Self: Sized;

    /// Decides which code serves a request. If it is that of the JSON API, this also checks the signature.
    fn assign(&self, client: &HttpClient, request: &HttpRequest) -> XmlAssignment;

    /// Returns the rules in a bucket's [`api::BucketDocument::Cors`], which has the form of S3.
    fn read_cors(&self, document: &[u8]) -> Vec<CorsRule>;

    /// Encodes rules as the document that [`XmlApi::read_cors`] reads.
    fn write_cors(&self, rules: &[CorsRule]) -> String;
}

/// Names the code that serves a request of the XML API.
pub enum XmlAssignment {
    /// [`HttpService::call`] of the [`XmlApi`] serves the request.
    XmlApi,
    /// The code of the JSON API serves a download, a deletion, or the start of a resumable upload. Has the user who has signed it.
    JsonApi(Option<Principal>),
    /// The signature is not valid. The client gets this response.
    Refused(HttpResponse),
}
