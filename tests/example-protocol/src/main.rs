//! The server with one more client protocol, `notes`. It shows that a new protocol needs only its own folder and an
//! entry in the list of protocols. `docs/adding-a-protocol.md` uses it as the example. The tests are in
//! `tests/integration/tests/it/example_protocol.rs`.
//!
//! A note is a text with a name, which expires unless it is written again:
//!
//! ```text
//! POST /NAME    stores the body as the note      needs the permission WRITE on data:notes:NAME
//! GET /NAME     returns the note, or 404         needs the permission READ
//! ```
//! If clients must log in, they send the headers `user` and `password`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod protocol;
mod requests;
mod state;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: runtime::Allocator = runtime::Allocator;

fn main() -> ExitCode {
    server::main(&[server::CLIENT_PROTOCOLS, &[&protocol::PROTOCOL]].concat())
}
