//! Lists the bugs that the simulator injects into the engine, to check that it finds them.

/// A bug that is injected on purpose. Release builds contain none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedSqlBug {
    /// The removal of a parent misses the new references of transactions whose ids begin with the byte 0xff.
    MissHighReferences,
    /// A function keeps what it has read after its request for a lock, although the holder has changed that meanwhile.
    KeepLateReads,
    /// A step of an index build leaves out the rows that others have locked.
    SkipLockedRows,
}
