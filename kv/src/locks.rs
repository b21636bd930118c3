//! Makes transactions wait for each other, so that fewer of them fail at their commit.
//!
//! The leader of the first range keeps all locks, and only in memory. So a lock costs no log entry, and a new leader
//! knows none. Writes stay safe, because each replica checks each commit. A transaction that only locks a key needs a
//! fence: see `transaction/lock_fence.rs`.
//!
//! For example, A and B both add to a counter. Without locks, both read 5, and the second commit fails. With them, B
//! waits in the queue of the key until A has committed, and then reads 6. If A's node fails, its locks are not renewed,
//! and expire.
//!
//! Read [`modes`] first, then [`table`], which has the queues and finds deadlocks. [`notes`] are the requests of other
//! nodes, and [`node_locks`] passes them to the table. [`report`] lists locks for monitoring. An [`interval`] locks many rows.

pub(crate) mod interval;
pub(crate) mod modes;
pub(crate) mod node_locks;
pub(crate) mod notes;
pub(crate) mod report;
pub(crate) mod table;
