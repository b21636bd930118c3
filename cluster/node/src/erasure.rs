//! Removes deleted data from all files of a node at intervals, even if nobody writes (ADR 77).
//!
//! A *round* sweeps all LSM trees, replaces the batch files with removed records, and drops all segments of the WAL.
//! The file `ERASED` has the time at which the last complete round began, in seconds since 1970.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use core_types::Lsn;
use metrics::gauge;
use runtime::{Disk, DiskError};
use wal::LogWriter;

use crate::{
    context::NodeContext,
    event_loop::Event,
    stored_time::{read_seconds, write_seconds},
};

const FILE: &str = "ERASED";
/// Age before which an incomplete round is not replaced by the next one, even if the interval is shorter.
const MIN_ROUND_TIME: Duration = Duration::from_hours(12);

struct Round {
    began: Duration,
    /// The time at which the sweeps were last requested.
    swept_at: Duration,
    /// Id of the last segment that the WAL must drop.
    last_segment: u64,
    /// An LSN after all records of `last_segment`. `None` until the WAL has begun the next segment.
    floor: Option<Lsn>,
    are_batches_erased: Arc<AtomicBool>,
}

/// Runs the rounds of one node. All times count from 1970.
pub(crate) struct Erasure {
    disk: Disk,
    erased_at: Duration,
    round: Option<Round>,
}

impl Erasure {
    /// Reads the time of the last round. Without the file, the first interval begins now. A damaged file makes a round due.
    pub(crate) fn load(disk: Disk, now: Duration) -> Erasure {
        let stored = read_seconds(&disk, FILE);
        let erased_at = stored.as_ref().ok().copied().flatten().unwrap_or_default();
        let mut erasure = Erasure { disk, erased_at, round: None };
        if matches!(stored, Err(DiskError::NotFound { .. })) {
            erasure.record(now);
        }
        erasure
    }

    fn record(&mut self, time: Duration) {
        self.erased_at = time;
        write_seconds(&self.disk, FILE, time);
    }

    /// Begins, continues or ends a round. Returns the LSN before which the WAL must still drop its records.
    pub(crate) fn advance(&mut self, context: &NodeContext, log: &LogWriter, now: Duration) -> Option<Lsn> {
        gauge!("holdfast_erasure_age_seconds").set(now.saturating_sub(self.erased_at));
        let lsm = context.tables.store.lsm();
        let stats = log.stats();
        let interval = context.settings.erasure_interval;
        if self.round.is_none() && now.abs_diff(self.erased_at) >= interval {
            let round = Round {
                began: now,
                swept_at: now,
                last_segment: stats.active_segment,
                floor: None,
                are_batches_erased: Arc::default(),
            };
            lsm.sweep_all();
            context.post(Event::EraseRemovedRecords(round.are_batches_erased.clone()));
            self.round = Some(round);
        }
        let round = self.round.as_mut()?;
        let began = round.began;
        let has_old_segment = stats.first_segment <= round.last_segment;
        match lsm.sweep_outcome() {
            Some(true) if !has_old_segment && round.are_batches_erased.load(Ordering::Acquire) => {
                self.round = None;
                self.record(began);
                context.erasure_rounds.0.send_replace(());
            }
            Some(_) if now.abs_diff(began) >= interval.max(MIN_ROUND_TIME) => {
                tracing::warn!(
                    "could not erase all deleted data, will try again. The disk may be full or damaged"
                );
                self.round = None;
            }
            Some(false) if now.abs_diff(round.swept_at) >= interval.min(MIN_ROUND_TIME) => {
                tracing::warn!(
                    "could not erase the deleted data of all LSM trees, will try again. The disk may be full or damaged"
                );
                round.swept_at = now;
                lsm.repeat_failed_sweeps();
            }
            _ if stats.active_segment == round.last_segment => log.end_segment(round.last_segment),
            _ => return has_old_segment.then(|| *round.floor.get_or_insert(stats.next_lsn)),
        }
        None
    }
}
