//! Lets `cargo xtask test` reuse the build of `cargo run`. This crate has only dependencies, and no code.
//!
//! The libraries of tests turn on features in some libraries of the server. Cargo would then compile these again, with
//! all crates that use them. So the server turns on the same features through this crate. `cargo xtask tidy` names the
//! missing ones. Add only features that leave the server's behavior and speed unchanged.
