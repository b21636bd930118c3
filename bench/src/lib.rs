//! Benchmarks that compare Holdfast with the originals of its protocols.
//!
//! Results are only comparable if the same client measures both servers on the same machine at about the same time. So
//! one program downloads the other systems (the *peers*), starts all servers, and applies the same closed-loop load to
//! each in turn ([`alternation`]). The main result is the processor time that a server needs for an operation, because
//! on a small machine the client limits the operations per second.
//!
//! `bench/README.md` explains how to run the benchmarks and how to read their results.
//!
//! `tests/comparisons` starts its servers with this crate too.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "benchmarks measure time, start processes and open sockets themselves, outside the server"
)]

pub mod alternation;
pub mod cluster;
mod constant_load;
pub mod cpu_share;
pub mod cql_features;
pub mod cql_load;
pub mod cql_moves;
pub mod cql_outage;
pub mod cql_three;
pub mod etcd_keys;
pub mod etcd_load;
pub mod failover;
pub mod fsync;
mod hdfs_load;
pub mod holdfast;
pub mod kafka_batches;
pub mod kafka_produce;
mod latencies;
pub mod load;
pub mod many_rows;
pub mod measured_server;
pub mod options;
pub mod overview;
mod page_cache;
pub mod paths;
pub mod peers;
mod pgbench;
pub mod process;
pub mod raft_groups;
pub mod report;
pub mod results;
mod running_transport;
pub mod s3_load;
pub mod s3_names;
pub mod sessions;
pub mod startup;
pub mod three_servers;
pub mod znodes;
pub mod zookeeper_load;

/// Result of a benchmark step. The error is a message for the person who runs the benchmark.
pub type BenchResult<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Runs `client` on an async runtime of its own. If SIGINT or SIGTERM arrives, drops `client` and returns an error.
pub fn run_until_stopped<T>(client: impl Future<Output = BenchResult<T>>) -> BenchResult<T> {
    // The client has only one thread, because on two cores a second thread would compete with the server.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    runtime.block_on(async {
        let mut signals = runtime::process::StopSignals::watch()?;
        tokio::select! {
            result = client => result,
            // Returning drops the servers, which kills them.
            signal = signals.recv() => Err(format!("stopped by {signal}").into()),
        }
    })
}
