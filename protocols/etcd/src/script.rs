//! Clients of etcd's API, for programs that test or measure servers.
//!
//! [`GrpcClient`] calls any method of a server that speaks etcd v3.
//!
//! [`ScriptClients`] execute the random operations of a [`ScriptGenerator`], and return answers that can be compared
//! with those of other servers. `cargo xtask diff etcd` compares Holdfast with etcd in this way, and can record the
//! answers of etcd. The tests of this module execute the same operations again, and compare the answers with the
//! recorded ones.

mod clients;
mod generator;
mod grpc_client;
#[cfg(test)]
mod tests;

pub use prost::Message;
pub use protocol_common::grpc::{Code, Status};

pub use self::{
    clients::{ScriptClients, find_difference},
    generator::{ScriptGenerator, ScriptStep},
    grpc_client::{GrpcCall, GrpcClient},
};

/// The messages of etcd's API.
pub mod messages {
    pub use crate::messages::*;
}
