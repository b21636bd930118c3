//! Simulates whole nodes under faults of every kind. A seed determines everything that happens in a run.
//!
//! ```text
//!   seed --> scenario --> scheduler                      faults
//!                             |                            |
//!                             | events, ordered by time    |
//!                             v                            v
//!              clients ---- network ---- nodes ---- disks, clocks
//!                 |                        |
//!              history               safety checker (checks every applied entry)
//!                 |                        |
//!                 +--> linearizability <---+
//!                         checkers
//! ```
//! A node is [`node::ManualNode`]: the event loop, Raft, WAL, LSM trees and recovery of the real product, but without
//! threads. The scheduler has one thread and one source of randomness. So a seed and a commit are a complete bug
//! report. A trace records everything that happens, as a hash and, on request, as text.
//!
//! A run has three phases. First, faults happen while clients read and write. Then a quorum of the nodes is repaired,
//! the other nodes are shut down, and the quorum must serve clients again within a time limit. Finally, all nodes are
//! repaired and must reach the same state. Afterwards, two checkers examine what the clients saw.
//!
//! `docs/sim.md` describes what is simulated and checked, and how many seeds it takes to find each injected bug.

mod admission;
mod batch;
mod brokers;
mod clients;
mod clock_faults;
mod coverage;
mod disk_faults;
mod faults;
mod file_checker;
mod history;
mod hosts;
mod injected_bugs;
mod linearizability;
#[cfg(test)]
mod minimal_raft;
mod network;
mod operator;
mod plan;
mod porcupine_checker;
mod register;
mod regression_seeds;
mod restores;
mod rows;
mod run;
mod safety_checker;
mod simulated_node;
mod sql_sessions;
#[cfg(test)]
mod tests;
mod topics;
mod trace;
mod transactions;

pub use batch::{BatchOptions, Totals, run_many};
pub use coverage::{Coverage, CoveragePoint};
pub use history::{Op, OpAnswer, OpId, OpKind, OpOutcome};
pub use injected_bugs::{BUGS_WITH_OWN_TEST, Bug};
pub use linearizability::{RegisterVersion, RegisterVersions, check_linearizable as judge_by_witness};
pub use plan::{FaultKind, LimitProfile, Scenario, SqlActivity, SqlScenario, Workload};
pub use porcupine_checker::check_with_porcupine as judge_without_witness;
pub use regression_seeds::{REGRESSION_SEEDS, RegressionSeed};
pub use run::{Options, RunReport, run, silence_panics};
