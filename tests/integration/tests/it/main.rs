//! Integration tests: real clients against real server processes.
//!
//! Each test starts its own server, on free loopback ports and with a data directory of its own. The few tests that run
//! an example program unchanged need the default ports, so they run one at a time. Every wait has a time limit. A
//! failed test keeps its folder, with the data and the server's log output, and prints the path.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

mod authentication;
mod authorization;
mod backup_cluster;
mod backup_keyspace;
mod backup_merge;
mod backups;
mod buckets;
mod cluster;
mod cluster_faults;
mod cluster_sessions;
mod copied_node;
mod cql_drivers;
mod curator;
mod durability;
mod encryption;
mod etcd;
mod example_programs;
mod example_protocol;
mod filtering;
mod floods;
mod four_letter_words;
mod harness;
mod join;
mod kafka;
mod kazoo;
mod kazoo_test_suite;
mod linearizability;
mod locks;
mod many_clients;
mod memory;
mod network;
mod node_outages;
mod node_removal;
mod node_restarts;
mod postgresql;
mod postgresql_drivers;
mod promises;
mod python_cql;
mod replicated_tables;
mod ring_changes;
mod robustness;
mod rust_cql;
mod rust_zookeeper;
mod rust_zookeeper_rest;
mod rust_zookeeper_wide;
mod schema_changes;
mod session_moves;
mod snapshots;
mod startup;
mod tls;
mod verify;
mod web_pages;
mod zkcli;
