//! Issues the timestamps of this node: those of writes for which the client has set none, those of counters, and those
//! in the ballots of conditional writes.
//!
//! All of them come from the node's [`HybridClock`]. They always increase, even if the wall clock was set back before a
//! restart: the log contains an upper bound, and after a restart, the clock continues there.
//!
//! - The bound is appended to the log before a time above the previous bound is used. So if the log contains a write,
//!   it also contains the bound for its timestamp. Both are written together, so the write needs only one sync.
//! - A ballot must never be used twice, even if it has only reached other nodes. So its bound must be durable first.
//!
//! The bound is raised only when times are issued, so an idle node writes nothing. It is never far ahead, because
//! clients may choose timestamps themselves. After a restart, such a write would lose against earlier ones for as long.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use core_types::{Error, Hlc, Lsn};
use multi_raft::wal_records;
use runtime::HybridClock;
use wal::LogWriter;

use crate::host::{TablesEvent, TablesHost};

/// Distance of a new bound from the current time, in microseconds. When half of it is used up, the next bound is
/// appended. So under load, this happens ten times a second, and usually no ballot has to wait.
const AHEAD_US: u64 = 200_000;

/// Issues the timestamps of a node.
pub struct Timestamps {
    clock: Arc<HybridClock>,
    host: Arc<dyn TablesHost>,
    /// Highest bound that was appended to the log.
    appended_bound: AtomicU64,
    durable_bound: AtomicU64,
    /// LSN of the record that contains `durable_bound`.
    bound_at: AtomicU64,
}

impl Timestamps {
    /// Creates an object that issues times from `clock`, which must continue at `bound`: every lower time may have been
    /// issued before the restart. `bound_at` is the LSN of the record with this bound.
    pub(crate) fn new(
        clock: Arc<HybridClock>,
        host: Arc<dyn TablesHost>,
        bound: Hlc,
        bound_at: Lsn,
    ) -> Timestamps {
        Timestamps {
            clock,
            host,
            appended_bound: bound.0.into(),
            durable_bound: bound.0.into(),
            bound_at: bound_at.0.into(),
        }
    }

    /// Returns the clock of this node, which messages from other nodes advance.
    pub fn clock(&self) -> &HybridClock {
        &self.clock
    }

    /// Returns the timestamp for a write, in microseconds since 1970. It is later than every time that this node has
    /// issued or received before, but a wall clock that is not confirmed counts only until it is corrected. If the write itself
    /// is not appended to the log, the caller must call [`LogWriter::write_now`].
    pub(crate) fn next(&self, log: &LogWriter) -> i64 {
        let Some(time) = self.clock.next() else { return self.clock.now().0 as i64 };
        // If the log accepts no records, it will not accept the write either. The next call tries again.
        let _ = self.raise_bound(log, time);
        time.0 as i64
    }

    /// Returns the time for a ballot, which is later than `floor` and was never used before. Returns `None` if a higher
    /// bound must be durable first. An event then says when it is.
    ///
    /// # Errors
    /// If the log does not accept the next bound, or if this node's clock is not confirmed or far behind `floor`.
    pub(crate) fn next_ballot_time(&self, log: &LogWriter, floor: Hlc) -> Result<Option<Hlc>, Error> {
        let time = self.clock.advance(floor).then(|| self.clock.next()).flatten();
        let time =
            time.ok_or_else(|| Error::busy("the other nodes have not confirmed the clock of this node"))?;
        assert!(time > floor, "a ballot must win against the one that has refused its predecessor");

        let appended = self.raise_bound(log, time);
        if time.0 < self.durable_bound.load(Ordering::Relaxed) {
            return Ok(Some(time));
        }
        log.write_now();
        appended.map(|()| None)
    }

    /// Appends a higher bound to the log if the last one will not suffice for long. The bound becomes durable with the
    /// next write.
    fn raise_bound(&self, log: &LogWriter, time: Hlc) -> Result<(), Error> {
        if time.0 + AHEAD_US / 2 <= self.appended_bound.load(Ordering::Acquire) {
            return Ok(());
        }
        self.append_bound(log, Hlc(time.0 + AHEAD_US))
    }

    fn append_bound(&self, log: &LogWriter, bound: Hlc) -> Result<(), Error> {
        let host = self.host.clone();
        let callback = move |outcome: Result<Lsn, Error>| {
            if let Ok(lsn) = outcome {
                host.post(TablesEvent::ClockBoundDurable { bound, lsn });
            }
        };
        log.append_with_next(wal_records::NODE, &wal_records::encode_clock_bound(bound), Box::new(callback))?;
        self.appended_bound.fetch_max(bound.0, Ordering::Release);
        Ok(())
    }

    /// Called by the event loop when a bound is durable. `lsn` is the LSN of its record.
    pub fn on_bound_durable(&self, log: &LogWriter, bound: Hlc, lsn: Lsn) {
        // Two threads may have appended bounds at the same time. The highest one must stay in the log.
        if bound.0 >= self.durable_bound.load(Ordering::Relaxed) {
            self.durable_bound.store(bound.0, Ordering::Relaxed);
            self.bound_at.store(lsn.0, Ordering::Relaxed);
            log.trim(wal_records::NODE, Lsn(lsn.0 - 1));
        }
    }

    /// Appends the bound again if its record is older than `floor`, so that the log can be truncated.
    pub fn rewrite_record_before(&self, log: &LogWriter, floor: Lsn) {
        let bound_at = Lsn(self.bound_at.load(Ordering::Relaxed));
        if bound_at > Lsn(0) && bound_at < floor {
            // If the log rejects the record, the next call of this method tries again.
            let appended = self.append_bound(log, Hlc(self.durable_bound.load(Ordering::Relaxed)));
            appended.unwrap_or_else(|cause| tracing::warn!("{cause}"));
            log.write_now();
        }
    }
}
