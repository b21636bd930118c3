//! Fuzzes the parts of restore points (target `backup_part`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("backup_part", bytes));
