//! Lists the operations of the CQL protocol. Each operation has its own file.
//!
//! An operation's function either sends a response at once, or accepts the request
//! ([`crate::connection::Connection::admit`]) and passes it to the executor, which responds later. The executor asks
//! the authorizer for a permit before each request to the store.

mod auth_response;
mod batch;
mod execute;
mod options;
mod prepare;
mod query;
mod register;
mod startup;

use api::Consistency;

use crate::{
    connection::HandleStatement,
    errors,
    handler::{CqlConnectionHandler, HandshakeStage},
    messages::StatementRequest,
    wire::{
        frame::Frame,
        response::{ErrorResponse, ResponseHeader},
    },
};

/// An operation of the CQL protocol.
pub(crate) struct Operation {
    pub(crate) opcode: u8,
    /// Name of the operation in the protocol, and in the metric that counts requests.
    pub(crate) name: &'static str,
    /// The only stage of the handshake in which clients may send this operation. `None` allows all stages.
    pub(crate) stage: Option<HandshakeStage>,
    pub(crate) handle: Handle,
}

/// The function that executes a request. The response may be sent after this function has returned. If the function
/// returns an error, the error is sent to the client as the response, with the given header.
pub(crate) enum Handle {
    /// Changes or describes the connection, on the connection's own task.
    Connection(fn(&mut CqlConnectionHandler, &mut ResponseHeader, Frame) -> Result<(), ErrorResponse>),
    /// Plans or executes statements, on any thread.
    Statement(HandleStatement),
}

/// All operations of the supported protocol versions.
pub(crate) const OPERATIONS: [Operation; 8] = [
    startup::ROW,
    options::ROW,
    query::ROW,
    prepare::ROW,
    execute::ROW,
    batch::ROW,
    register::ROW,
    auth_response::ROW,
];

/// Returns the index of the operation with this opcode in [`OPERATIONS`].
pub(crate) fn find(opcode: u8) -> Option<usize> {
    OPERATIONS.iter().position(|operation| operation.opcode == opcode)
}

/// Returns the parameters of a request for its trace, with the same names as in Cassandra. `query` is the text of the
/// statement.
fn trace_parameters(request: &StatementRequest, query: Option<&str>) -> Vec<(&'static str, String)> {
    let serial = request.serial_consistency.unwrap_or(Consistency::Serial);
    let mut parameters = vec![
        ("consistency_level", errors::name_of(request.consistency).to_owned()),
        ("serial_consistency_level", errors::name_of(serial).to_owned()),
    ];
    parameters.extend(request.page_size.map(|rows| ("page_size", rows.to_string())));
    parameters.extend(query.map(|query| ("query", query.to_owned())));
    parameters
}
