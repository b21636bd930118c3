//! Sorts rows. An input that is sorted by the first keys already is sorted in parts, so that a limit can stop it early.

use std::cmp::Ordering;

use sql_types::{Datum, SqlResult, sort_in_steps};

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, RowList, for_each},
};
use crate::{
    interruption::RunResult,
    plan::{Sort, SortKey},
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

/// Sorts the rows, and keeps the first `needed`.
fn sort_and_cut(buffer: &mut RowList, keys: &[SortKey], needed: usize) -> SqlResult<()> {
    sort_in_steps(&mut buffer.rows, |left, right| compare_keys(keys, left, right))?;
    buffer.rows.truncate(needed);
    Ok(())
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
        // Each row is its keys, and then its slots. `last_needed` has the keys after which no row is needed.
        let (mut buffer, mut row) = (RowList::new(&self.services.memory), Vec::new());
        let mut last_needed: Option<Vec<Datum>> = None;
        let mut flush = |buffer: &mut RowList, frame: &mut Frame<'p>| {
            sort_and_cut(buffer, keys, needed)?;
            let flow = for_each(buffer.rows.drain(..), |row| {
                self.count_row()?;
                frame.restore(&sort.kept, &row[keys.len()..]);
                consume(frame)
            });
            buffer.memory.clear();
            flow
        };
        let flow = self.run(&sort.input, frame, &mut |frame| {
            row.clear();
            row.reserve_exact(keys.len() + sort.kept.len());
            for key in keys {
                row.push(self.value(&key.value, frame)?);
            }
            let is_new_part = buffer.rows.last().is_some_and(|last| last[..presorted] != row[..presorted]);
            if !is_new_part && last_needed.as_ref().is_some_and(|last| compare_keys(keys, &row, last).is_ge())
            {
                return Ok(Flow::Continue);
            }
            row.extend(frame.save(&sort.kept));
            if is_new_part {
                if flush(&mut buffer, frame)? == Flow::Stop {
                    return Ok(Flow::Stop);
                }
                // The input may go on with some slots of its current row.
                frame.restore(&sort.kept, &row[keys.len()..]);
            }
            buffer.push(std::mem::take(&mut row))?;
            if buffer.rows.len() > needed.saturating_mul(2).saturating_add(256) {
                sort_and_cut(&mut buffer, keys, needed)?;
                last_needed = buffer.rows.last().map(|last| last[..keys.len()].to_vec());
                buffer.memory.clear();
                buffer.rows.iter().try_for_each(|row| buffer.memory.add_row(row))?;
            }
            Ok(Flow::Continue)
        })?;
        if flow == Flow::Stop { Ok(flow) } else { flush(&mut buffer, frame) }
    }
}
