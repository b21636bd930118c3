//! Implements leaderless quorum reads, quorum writes and Paxos rounds as pure state machines.
//!
//! A round does no I/O, takes no locks, and reads neither a clock nor random numbers. The crate `tables` passes inputs to
//! the round (replies, failures, timeouts) and executes the effects that the round returns. A simulator can therefore
//! replay any history from a seed, and test thousands of histories in seconds.
//!
//! - [`WriteRound`]: a write to all replicas, complete when enough of them have acknowledged it.
//! - [`ReadRound`]: a read from enough replicas. Every read of `r` replicas sees a write that `w` of the `n` replicas
//!   have acknowledged, provided that `w + r > n` (Gifford, "Weighted Voting for Replicated Data", 1979).
//! - [`Requirement`]: how many replicas must answer, in total, in each region, or among the old and the new owners while
//!   the owners of a partition change.
//! - [`paxos`]: conditional writes and linearizable reads of one partition.
//!
//! All rounds work with 1 to [`MAX_REPLICAS`] replicas. A single replica is the case `n = 1` of the same code, not a
//! separate path.

pub mod paxos;
mod read;
mod replicas;
mod requirement;
#[cfg(test)]
mod tests;
mod write;

pub use read::{ReadRound, ReadStep};
pub use replicas::{MAX_REPLICAS, ReplicaMask, Replicas, TooManyReplicas, Unavailable, majority};
pub use requirement::Requirement;
pub use write::{WriteOutcome, WriteRound};
