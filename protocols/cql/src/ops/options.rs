//! OPTIONS: returns the options that the server supports. Drivers also use this request as a heartbeat, so it is
//! answered even under overload.

use super::{Handle, Operation};
use crate::{
    handler::CqlConnectionHandler,
    system_tables::CQL_VERSION,
    wire::{
        Version,
        compression::Compression,
        frame::Frame,
        opcode,
        response::{self, ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation =
    Operation { opcode: opcode::OPTIONS, name: "OPTIONS", stage: None, handle: Handle::Connection(handle) };

/// Supported options with their possible values.
const SUPPORTED: [(&str, &[&str]); 3] = [
    ("PROTOCOL_VERSIONS", &Version::NAMES),
    ("COMPRESSION", &Compression::NAMES),
    ("CQL_VERSION", &[CQL_VERSION]),
];

fn handle(
    handler: &mut CqlConnectionHandler,
    head: &mut ResponseHeader,
    _frame: Frame,
) -> Result<(), ErrorResponse> {
    handler.connection().respond(*head, |out| response::supported(out, *head, &SUPPORTED));
    Ok(())
}
