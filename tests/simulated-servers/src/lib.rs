//! Simulates whole servers, with their command line, listeners, connections between nodes, and disks. `docs/sim.md`
//! describes what is simulated and checked.

mod client;
mod etcd_checker;
mod etcd_client;
mod faults;
mod hdfs_client;
#[path = "../../integration/tests/it/zookeeper/linearizability/history.rs"]
#[allow(dead_code, reason = "only the tests of real processes use everything")]
mod history;
mod host;
mod http_client;
#[path = "../../integration/tests/it/zookeeper/linearizability/checker.rs"]
#[allow(dead_code, reason = "only the tests of real processes use everything")]
mod linearizability;
mod operator;
mod plan;
mod run;
mod s3_checker;
mod s3_client;
mod sql_client;
mod zookeeper_client;

pub use host::certificates;
pub use plan::{ProtocolBug, ServerFault, ServerScenario};
pub use run::{
    ServerRunReport, run,
    scale::{ScaleReport, run_at_scale},
};
