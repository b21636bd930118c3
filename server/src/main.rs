//! Starts the program `holdfast`.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: runtime::Allocator = runtime::Allocator;

fn main() -> ExitCode {
    runtime::configure_allocator();
    #[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
    runtime::net::use_built_in_resolver();
    server::main(server::CLIENT_PROTOCOLS)
}
