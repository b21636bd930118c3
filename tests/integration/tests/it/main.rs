//! Integration tests: real clients against real server processes.
//!
//! Each test starts its own server, on free loopback ports and with a data directory of its own. The few tests that run
//! an example program unchanged need the default ports, so they run one at a time. Every wait has a time limit. A
//! failed test keeps its folder, with the data and the server's log output, and prints the path.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

mod archives;
mod authentication;
mod authorization;
mod backups;
mod cluster;
mod cluster_faults;
mod command_line;
mod console;
mod copied_node;
mod cql;
mod durability;
mod encryption;
mod etcd;
mod example_programs;
mod example_protocol;
mod floods;
mod gcs;
mod harness;
mod hdfs;
mod http_api;
mod isolation;
mod join;
mod kafka;
mod largest_values;
mod memory;
mod monitoring;
mod network;
mod node_outages;
mod node_removal;
mod postgresql;
mod promises;
mod robustness;
mod s3;
mod spanner;
mod startup;
mod tls;
mod upgrade;
mod verify;
mod web_pages;
mod zookeeper;
