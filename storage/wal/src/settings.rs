//! Settings of the write-ahead log.

/// Settings of a disk's log. The comments give the default of each setting, and its allowed range.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// Size of a segment file in bytes, which is preallocated. Default 32 MiB, range 1 KiB to 1 GiB. A segment must
    /// hold the largest record. Larger segments waste more space: at the end of a short log, and in segments that are
    /// kept for a single live record. With smaller segments, files are created more often.
    pub segment_bytes: u64,
    /// Maximum size of a record in bytes. Default 16 MiB; the smallest value is 1, and the largest is what fits into a
    /// segment. Cassandra has the same default for a mutation (half of its 32 MiB segment).
    pub max_record_bytes: u64,
    /// Maximum number of bytes that are accepted but not yet durable. Appends above this limit fail as busy. Default 24
    /// MiB, and at least 84 bytes more than `max_record_bytes`. The effective limit is never more than fits into one
    /// segment, because space on the disk is guaranteed for every accepted record.
    pub queue_bytes: u64,
    /// Number of bytes after a small batch that the log fills with zeros in advance, so that later syncs are
    /// faster. Default 1 MiB, range 0 (never) to 32 MiB. Without these zeros, every batch would be the first write to
    /// its preallocated space, and each sync would also have to write metadata of the file system. Larger values cause
    /// fewer but longer pauses (1 MiB: 0.6 ms).
    pub prewrite_bytes: u64,
    /// Maximum time in microseconds for which the writer waits for more appends, so that they share one sync. Default
    /// 200, range 0 (never) to 10,000. Clients that have just received an answer often send their next request at once.
    /// Without this wait, most of these requests would miss the next sync and have to wait for the one after it.
    /// For large appends, the maximum is five times as long.
    pub group_commit_wait_us: u64,
    /// Bug to inject, for tests.
    #[cfg(test)]
    pub(crate) injected_bug: Option<InjectedBug>,
}

impl Default for LogSettings {
    fn default() -> LogSettings {
        LogSettings {
            segment_bytes: 32 << 20,
            max_record_bytes: 16 << 20,
            queue_bytes: 24 << 20,
            prewrite_bytes: 1 << 20,
            group_commit_wait_us: 200,
            #[cfg(test)]
            injected_bug: None,
        }
    }
}

/// Bugs that tests inject, to check that other tests detect them.
#[cfg(test)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InjectedBug {
    /// Batches are written but not synced.
    BatchUnsynced,
    /// The name of a new segment is not synced.
    NameUnsynced,
    /// Appends are acknowledged before the sync that makes them durable.
    EarlyAck,
}
