//! Fuzzes the steps that restore a keyspace (target `cql_keyspace_step`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("cql_keyspace_step", bytes));
