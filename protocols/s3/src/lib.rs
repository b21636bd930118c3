//! Serves the clients of Amazon S3, on [`api::Objects`]. `docs/s3/compatibility.md` lists what is supported.
//!
//! `service` takes a request through these steps:
//!
//! 1. `request` decodes its bucket, key and parameters, and `routing` finds its operation.
//! 2. `cors` decides on requests from browsers, `signature` checks the login, and `protections` refuses headers that the
//!    server would not obey.
//! 3. A module of `ops` checks the permissions and executes the operation. It gets a `call::Call`.
//!
//! No step reads the body before the one that needs it. So a client that waits for "100 Continue" sends no bytes in vain.
//! `payload` decodes and checks bodies. Sources: Amazon's "S3 API Reference", and its pages on Signature Version 4.
//!
//! The listener `gcs` uses the same service for Google's XML API. `google` translates that dialect.

mod acl;
mod browser;
mod call;
mod checksum;
mod conditions;
mod cors;
mod description;
mod error;
mod events;
mod form;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod google;
mod health;
mod lifecycle;
mod object_lock;
mod ops;
mod payload;
mod protections;
mod protocol;
mod request;
mod response;
mod routing;
mod service;
mod signature;
#[cfg(test)]
mod tests;
mod text;
mod xml;

pub use protocol::PROTOCOL;
pub use service::S3Service;

/// Name of the protocol in settings, metrics and the audit log.
const NAME: &str = "s3";
