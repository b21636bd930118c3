//! Fuzzes the parser of SQL (target `sql_statement`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("sql_statement", bytes));
