//! Records which session has acquired which records of a partition, and applies acknowledgements. Nothing here waits.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use crate::{
    errors::ErrorCode,
    groups::{WINDOW_RECORDS, Window},
    messages::AcknowledgementBatch,
};

/// The types of acknowledgements. The others, up to `RENEW`, finish their record: a gap, its acceptance, and its rejection.
const RELEASE: u8 = 2;
const RENEW: u8 = 4;

/// Identifies a session. Its locks end when it is dropped.
pub(crate) type Holder = Arc<()>;

struct Lock {
    holder: Weak<()>,
    /// Time since the boot at which the lock ends.
    until: Duration,
}

impl Lock {
    fn has_ended(&self, now: Duration) -> bool {
        self.until <= now || self.holder.strong_count() == 0
    }
}

#[derive(Default)]
pub(crate) struct Locks(BTreeMap<i64, Lock>);

/// The changes of the locks that follow once the new window is stored: the offsets, each with `true` if its lock is renewed.
pub(crate) type LockChanges = Vec<(i64, bool)>;

impl Locks {
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn contains(&self, offset: i64) -> bool {
        self.0.contains_key(&offset)
    }

    pub(crate) fn acquire(&mut self, offset: i64, holder: &Holder, until: Duration) {
        self.0.insert(offset, Lock { holder: Arc::downgrade(holder), until });
    }

    /// Counts a failed delivery for each lock that has ended.
    pub(crate) fn expire(&self, window: &mut Window, limit: u8, now: Duration) -> LockChanges {
        let ended = self.0.iter().filter(|(_, lock)| lock.has_ended(now));
        ended.map(|(offset, _)| (*offset, false)).inspect(|(offset, _)| window.fail(*offset, limit)).collect()
    }

    /// Applies acknowledgements to the window. After an error, the caller must drop the window.
    pub(crate) fn acknowledge(
        &self,
        window: &mut Window,
        batches: &[AcknowledgementBatch],
        (holder, limit, now): (&Holder, u8, Duration),
    ) -> Result<LockChanges, ErrorCode> {
        let (mut changes, mut next) = (LockChanges::new(), 0);
        for AcknowledgementBatch { first_offset, last_offset, acknowledge_types: types } in batches {
            if *first_offset < next || last_offset < first_offset || types.iter().any(|kind| *kind > RENEW) {
                return Err(ErrorCode::InvalidRequest);
            } else if last_offset - first_offset >= WINDOW_RECORDS as i64 {
                return Err(ErrorCode::InvalidRecordState);
            } else if ![1, (last_offset - first_offset + 1) as usize].contains(&types.len()) {
                return Err(ErrorCode::InvalidRequest);
            }
            for (offset, kind) in (*first_offset..=*last_offset).zip(types.iter().cycle()) {
                let is_own =
                    |lock: &&Lock| !lock.has_ended(now) && lock.holder.as_ptr() == Arc::as_ptr(holder);
                self.0.get(&offset).filter(is_own).ok_or(ErrorCode::InvalidRecordState)?;
                match *kind {
                    RELEASE => window.fail(offset, limit),
                    RENEW => {}
                    _ => window.finish(offset..offset + 1),
                }
                changes.push((offset, *kind == RENEW));
            }
            next = last_offset + 1;
        }
        Ok(changes)
    }

    /// Removes locks, or lets them last `until`.
    pub(crate) fn change(&mut self, changes: LockChanges, until: Duration) {
        for (offset, is_renewed) in changes {
            match self.0.get_mut(&offset) {
                Some(lock) if is_renewed => lock.until = until,
                _ => _ = self.0.remove(&offset),
            }
        }
    }
}
