//! A client for buckets of S3, and of other stores that speak its protocol.
//!
//! A [`Bucket`] puts, gets, lists and deletes whole objects below the prefix of a URL:
//! `s3://BUCKET/PREFIX[?endpoint=http://HOST:PORT&region=R]`. The library `object_store` writes and signs the requests.
//! This crate adds what a node needs around the library:
//!
//! - `location` and `credentials` read the URL, the environment variables of AWS, and its shared credentials file.
//! - `client` and `connection` send the requests through `runtime`, with limits for memory and for time without
//!   progress.
//! - `page` rejects a response to a listing that may be incomplete.
//! - `waiting` lets a command outlast a store that is overloaded.
//! - `failure` turns each failure into one line for an operator, without secrets.
//!
//! The libraries read the machine's clock for signatures and certificates, so a simulation cannot use this crate.

#![warn(missing_docs)]

mod authorities;
mod bucket;
mod client;
mod connection;
mod credentials;
mod environment;
mod failure;
mod location;
mod page;
mod waiting;

pub use bucket::Bucket;
pub use failure::is_temporary;
pub use waiting::WAIT_MAX;

#[cfg(test)]
mod tests;
