//! Access to the operating system: clock, random numbers, disk, sockets, tasks, threads and processes. This is the only
//! crate that calls the system directly.
//!
//! Other crates use the functions and handles of this crate. Clock, random numbers and disk each have a real and a
//! simulated implementation behind the same methods, so simulations run the code that ships. In a build with
//! debug assertions, sockets, tasks and the operator's own files can be simulated too (see the module `simulation`).
//!
//! Clippy's `disallowed-methods` (see `clippy.toml`) stops other crates from calling the system directly.

#![warn(missing_docs)]

#[cfg(debug_assertions)]
pub mod allocation_counts;
mod allocator;
mod boxed;
mod buffer_pool;
mod clock;
mod code_pages;
pub mod compute;
pub mod deferred_wakeups;
mod disk;
mod entropy;
pub mod fuzz_inputs;
mod hybrid_clock;
mod memory_limit;
pub mod net;
pub mod operator_files;
pub mod panics;
pub mod process;
pub mod request_memory;
pub mod request_waits;
pub mod simulation;
pub mod sync;
pub mod task;
pub mod temp_dir;
pub mod terminal;
pub mod testing;
pub mod time;
/// A value that many tasks can watch for changes. This is tokio's `watch`, or in a build with debug assertions
/// a replacement that uses no random numbers.
pub mod watch {
    #[cfg(debug_assertions)]
    pub use crate::simulation::watch::{Receiver, Sender, channel};
    #[cfg(not(debug_assertions))]
    pub use tokio::sync::watch::{Receiver, Sender, channel};
}

pub use allocator::{Allocator, configure_allocator, limit_unused_memory, return_unused_memory};
pub use buffer_pool::{BufferPool, PooledBuffer};
pub use clock::{CLOCK_DIFFERENCE_MAX_US, CLOCK_TOLERANCE_US, Clock, ConfirmedTime, ExpiryTime, TimeSource};
pub use code_pages::use_huge_pages_for_code;
pub use disk::{
    BACKUP_FOLDER, CrashPoint, DirectoryLock, Disk, DiskError, DiskFault, DiskKeys, DiskOperation, DiskSpace,
    FaultEffect, FaultOccurrence, FaultParseError, File, FileId, KEY_FILES, LOCK_FILE, MasterKey,
    OperationFilter, PageWriter, SNAPSHOT_PREFIX, STANDBY_FOLDER, SimDisk,
};
pub use entropy::Entropy;
pub use hybrid_clock::HybridClock;
pub use memory_limit::memory_limit_bytes;

/// Environment of a node: its clock, random numbers and disk.
#[derive(Clone, Debug)]
pub struct Env {
    /// Wall-clock time and monotonic time.
    pub clock: Clock,
    /// Random numbers.
    pub entropy: Entropy,
    /// Directory that the node may write to.
    pub disk: Disk,
}
