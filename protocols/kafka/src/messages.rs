//! Defines the requests and responses, with the names that Kafka gives them.
//!
//! A field has the versions in brackets, or all versions. In other versions, it has its default. Tagged fields are
//! optional, and are left out.

mod connection;
mod groups;
mod offsets;
mod records;
mod topics;
mod transactions;

pub(crate) use self::{connection::*, groups::*, offsets::*, records::*, topics::*, transactions::*};
