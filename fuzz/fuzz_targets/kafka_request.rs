//! Fuzzes the decoders of Kafka's requests (target `kafka_request`).
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fuzz::read("kafka_request", bytes));
