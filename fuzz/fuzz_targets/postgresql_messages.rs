//! Fuzzes the messages of PostgreSQL's clients (target `postgresql_messages`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("postgresql_messages", bytes));
