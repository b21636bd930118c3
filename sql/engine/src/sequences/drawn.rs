//! Keeps the numbers of sequences that the runs of one statement have drawn, so that a repeated run leaves no gaps.
//!
//! After a conflict or a wait for a lock, the statement commits after other transactions. It then needs later numbers than theirs.

use std::{collections::BTreeMap, sync::Arc};

use super::{Sequences, StoredState};
use crate::{
    interruption::{Interruption, RunResult},
    schema::{Sequence, StorageId},
};

/// Number of times that a statement may get other numbers. Later runs get the same ones, so that they lock the same rows.
const MAX_REDRAWS: u8 = 3;

#[derive(Default)]
struct Drawn {
    numbers: Vec<i64>,
    /// `None` until a run has read the state, and has compared the numbers with it.
    state: Option<StoredState>,
}

#[derive(Default)]
pub(crate) struct DrawnNumbers {
    by_sequence: BTreeMap<StorageId, Drawn>,
    redraws: u8,
}

impl DrawnNumbers {
    /// Returns the next number for a run that has `used` numbers of the sequence. `read` reads its state in the snapshot.
    pub(crate) fn next(
        &mut self,
        sequences: &Sequences,
        sequence: &Arc<Sequence>,
        used: usize,
        read: impl FnOnce() -> RunResult<StoredState>,
    ) -> RunResult<i64> {
        let Drawn { numbers, state: known } = self.by_sequence.entry(sequence.storage).or_default();
        let state = known.map_or_else(read, Ok)?;
        if known.replace(state).is_none()
            && sequence.is_ordered()
            && !sequences.are_latest(sequence, state, numbers)
        {
            numbers.clear();
        }
        if used == numbers.len() {
            // Asking for as many again keeps the number of runs logarithmic.
            let lack = || Interruption::NeedsNumbers(sequence.clone(), used);
            numbers.push(sequences.take(sequence, state).ok_or_else(lack)?);
        }
        Ok(numbers[used])
    }

    /// Adds numbers that were reserved for this statement alone.
    pub(crate) fn add(&mut self, sequence: StorageId, numbers: Vec<i64>) {
        self.by_sequence.entry(sequence).or_default().numbers.extend(numbers);
    }

    /// Lets the next run draw new numbers from each sequence that others have used or set meanwhile.
    pub(crate) fn redraw(&mut self) {
        if self.redraws < MAX_REDRAWS && !self.by_sequence.is_empty() {
            self.redraws += 1;
            self.by_sequence.values_mut().for_each(|drawn| drawn.state = None);
        }
    }
}
