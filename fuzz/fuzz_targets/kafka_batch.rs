//! Fuzzes the checks of Kafka's record batches (target `kafka_batch`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("kafka_batch", bytes));
