//! Sorts rows. An input that is sorted by the first keys already is sorted in parts, so that a limit can stop it early.

use std::cmp::Ordering;

use sql_types::Datum;

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, for_each},
};
use crate::{
    interruption::RunResult,
    plan::{Sort, SortKey},
    spill::{RowOrder, Sorter},
};

/// Compares the values of sort keys.
pub(super) fn compare_keys(keys: &[SortKey], left: &[Datum], right: &[Datum]) -> Ordering {
    let mut each = keys.iter().zip(left.iter().zip(right)).map(|(key, (left, right))| {
        // NULL is the largest value.
        let is_reversed = if left.is_null() || right.is_null() { key.nulls_first } else { key.is_descending };
        if is_reversed { right.cmp(left) } else { left.cmp(right) }
    });
    each.find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}

/// Returns the order of rows that begin with the values of `keys`.
pub(super) fn order_of(keys: &[SortKey]) -> impl RowOrder {
    move |left: &[Datum], right: &[Datum]| compare_keys(keys, left, right)
}

impl Executor<'_> {
    /// Produces the rows in order, at least the first `needed`. It keeps at most about twice as many in memory.
    pub(super) fn sort<'p>(
        &self,
        sort: &Sort,
        needed: usize,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (keys, presorted) = (&sort.keys, sort.presorted_keys);
        let new_sorter = || Sorter::new(&self.services.spill, order_of(keys));
        // Each row is its keys, and then its slots. `last_needed` has the keys after which no row is needed.
        let (mut sorter, mut row) = (new_sorter(), Vec::new());
        let (mut part, mut last_needed): (Vec<Datum>, Option<Vec<Datum>>) = (Vec::new(), None);
        let mut flush = |sorter: Sorter<'_, _>, frame: &mut Frame<'p>| {
            for_each(sorter.finish()?.take(needed), |row| {
                self.count_row()?;
                frame.restore(&sort.kept, &row?[keys.len()..]);
                consume(frame)
            })
        };
        let flow = self.run(&sort.input, frame, &mut |frame| {
            row.clear();
            row.reserve_exact(keys.len() + sort.kept.len());
            for key in keys {
                row.push(self.value(&key.value, frame)?);
            }
            let is_new_part = part != row[..presorted];
            if !is_new_part && last_needed.as_ref().is_some_and(|last| compare_keys(keys, &row, last).is_ge())
            {
                return Ok(Flow::Continue);
            }
            row.extend(frame.save(&sort.kept));
            if is_new_part {
                row[..presorted].clone_into(&mut part);
                if flush(std::mem::replace(&mut sorter, new_sorter()), frame)? == Flow::Stop {
                    return Ok(Flow::Stop);
                }
                // The input may go on with some slots of its current row.
                frame.restore(&sort.kept, &row[keys.len()..]);
            }
            sorter.push(std::mem::take(&mut row))?;
            if let Some(last) = sorter.cut(needed)? {
                last_needed = Some(last[..keys.len()].to_vec());
            }
            Ok(Flow::Continue)
        })?;
        if flow == Flow::Stop { Ok(flow) } else { flush(sorter, frame) }
    }
}
