//! Starts the program `holdfast`.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: runtime::Allocator = runtime::Allocator;

fn main() -> ExitCode {
    runtime::return_unused_memory_at_once();
    server::main(server::CLIENT_PROTOCOLS)
}
