//! Fuzzes the three formats of COPY (target `postgresql_copy`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("postgresql_copy", bytes));
