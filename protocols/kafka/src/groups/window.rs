//! Tracks which records of a partition a share group has finished, and how often it has failed to finish the others.

use std::ops::Range;

/// Number of offsets from the first unfinished one on that may be delivered.
pub(crate) const WINDOW_RECORDS: usize = 2000;
/// Stands for a record that is accepted, rejected, or delivered too often, and for an offset without a record.
const FINISHED: u8 = u8::MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Window {
    /// The first offset that is not finished.
    pub(crate) start: i64,
    /// For the offsets from `start` on: the number of failed deliveries, or [`FINISHED`]. Missing ones have 0.
    pub(crate) states: Vec<u8>,
}

/// A window as the coordinator's Raft group has it.
pub(crate) struct StoredWindow {
    pub(crate) window: Window,
    /// Changes whenever the window is stored.
    pub(crate) version: i64,
    /// `true` if an operator has chosen the start, and no member has used the window since.
    pub(crate) is_reset: bool,
}

impl Window {
    pub(crate) fn offsets(&self) -> Range<i64> {
        self.start..self.start.saturating_add(WINDOW_RECORDS as i64)
    }

    /// Returns the number of failed deliveries of a record. Returns `None` if it is finished, or beyond the window.
    pub(crate) fn failures(&self, offset: i64) -> Option<u8> {
        let place = self.offsets().contains(&offset).then(|| (offset - self.start) as usize)?;
        Some(self.states.get(place).copied().unwrap_or(0)).filter(|state| *state != FINISHED)
    }

    /// Returns the number of offsets before `end` that are not finished.
    pub(crate) fn lag(&self, end: i64) -> i64 {
        (end.saturating_sub(self.start)
            - self.states.iter().filter(|state| **state == FINISHED).count() as i64)
            .max(0)
    }

    /// Finishes offsets. Those beyond the window count only if no unfinished offset comes before the range.
    pub(crate) fn finish(&mut self, offsets: Range<i64>) {
        if offsets.start <= self.start && offsets.end > self.start {
            self.states.drain(..self.states.len().min((offsets.end - self.start) as usize));
            self.start = offsets.end;
        }
        (offsets.start.max(self.start)..offsets.end.min(self.offsets().end))
            .for_each(|offset| self.set(offset, FINISHED));
        let finished = self.states.iter().take_while(|state| **state == FINISHED).count();
        self.states.drain(..finished);
        self.start += finished as i64;
    }

    /// Counts a failed delivery. After `limit` of them, the record is finished.
    pub(crate) fn fail(&mut self, offset: i64, limit: u8) {
        match self.failures(offset) {
            Some(failures) if failures + 1 < limit => self.set(offset, failures + 1),
            Some(_) => self.finish(offset..offset + 1),
            None => {}
        }
    }

    fn set(&mut self, offset: i64, state: u8) {
        let place = (offset - self.start) as usize;
        self.states.resize(self.states.len().max(place + 1), 0);
        self.states[place] = state;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_start_moves_only_past_finished_offsets() {
        let mut window = Window { start: 10, states: Vec::new() };
        window.finish(12..1_000_000);
        window.fail(11, 2);
        assert_eq!(
            [9, 10, 11, 12, 2010].map(|offset| window.failures(offset)),
            [None, Some(0), Some(1), None, None]
        );
        assert_eq!((window.start, window.lag(2020)), (10, 12));
        window.fail(11, 2);
        window.finish(10..11);
        assert_eq!(window, Window { start: 2010, states: Vec::new() });
        window.finish(0..1_000_000);
        assert_eq!(window.failures(1_000_000), Some(0));
    }
}
