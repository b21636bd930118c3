//! Starts the program `holdfast`.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: runtime::Allocator = runtime::Allocator;

fn main() -> ExitCode {
    runtime::configure_allocator();
    server::main(server::CLIENT_PROTOCOLS)
}
