//! Serves the clients of Google Cloud Storage, on [`api::Objects`]. `docs/gcs/compatibility.md` lists what is supported.
//!
//! `service` decodes a `request`, checks its login, and passes it to a module of `ops`. That module
//! gets a `call::Call`. `resource` translates between objects and their JSON. Source: Google's "Cloud Storage JSON API".
//!
//! The code of S3 serves most of the XML API. `xml` translates the rest into requests of the JSON API.

mod body;
mod call;
mod conditions;
mod cors;
mod failure;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod glob;
mod gzip;
mod hashes;
mod lifecycle;
mod multipart;
mod ops;
mod protocol;
mod refusals;
mod request;
mod resource;
mod routing;
mod service;
mod session;
#[cfg(test)]
mod tests;
mod xml;

pub use protocol::protocol;

/// Name of the protocol in settings, metrics and the audit log.
const NAME: &str = "gcs";
