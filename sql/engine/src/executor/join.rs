//! Runs joins, and the hash tables in which they look up the rows of their right side.

use std::rc::Rc;

use sql_types::{Datum, SqlError};

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, for_each},
    hash_table::{HashBuilder, HashState, HashedRows, SpilledRows},
};
use crate::{
    interruption::RunResult,
    plan::{Hash, Join, JoinKind, NodeKind},
};

/// Identifies the table of a step within a run.
fn address(hash: &Hash) -> usize {
    std::ptr::from_ref(hash).addr()
}

/// Calls `body` with the number and the values of rows of a table, first for those in memory.
#[inline]
fn for_each_row<'t>(
    rows: impl Iterator<Item = (usize, &'t [Datum])>,
    spilled: Option<SpilledRows<'_>>,
    mut body: impl FnMut(usize, &[Datum]) -> RunResult<Flow>,
) -> RunResult<Flow> {
    match (for_each(rows, |(number, row)| body(number, row))?, spilled) {
        (Flow::Continue, Some(spilled)) => for_each(spilled, |found| {
            let (number, row) = found?;
            body(number, &row)
        }),
        (flow, _) => Ok(flow),
    }
}

impl Executor<'_> {
    pub(super) fn join<'p>(
        &self,
        join: &Join,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        if join.kind == JoinKind::Full {
            return self.full_join(join, frame, consume);
        }
        let needs_one_match = matches!(join.kind, JoinKind::Semi | JoinKind::Anti);
        let flow = self.run(&join.left, frame, &mut |frame| {
            let mut has_match = false;
            let flow = self.run(&join.right, frame, &mut |frame| {
                if !self.holds(&join.conditions, frame)? {
                    return Ok(Flow::Continue);
                }
                has_match = true;
                if needs_one_match { Ok(Flow::Stop) } else { consume(frame) }
            })?;
            match (join.kind, has_match) {
                (JoinKind::Left | JoinKind::Anti, false) | (JoinKind::Semi, true) => {
                    frame.set_null(join.kept[1].iter().copied());
                    consume(frame)
                }
                _ => Ok(if needs_one_match { Flow::Continue } else { flow }),
            }
        });
        if let NodeKind::Hash(hash) = &join.right.kind
            && !hash.is_shared
        {
            frame.kept.hash_tables.remove(&address(hash));
        }
        flow
    }

    fn full_join<'p>(
        &self,
        join: &Join,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let NodeKind::Hash(hash) = &join.right.kind else {
            return Err(SqlError::internal("a full join has no hash table").into());
        };
        let table = self.build_table(hash, true, frame)?;
        let mut is_matched = vec![false; table.len()];
        let flow = self.run(&join.left, frame, &mut |frame| {
            let mut has_match = false;
            if self.holds(&hash.preconditions, frame)? {
                let flow = self.for_each_match(hash, &table, frame, |number, frame| {
                    if !self.holds(&join.conditions, frame)? {
                        return Ok(Flow::Continue);
                    }
                    (has_match, is_matched[number]) = (true, true);
                    consume(frame)
                })?;
                if has_match {
                    return Ok(flow);
                }
            }
            frame.set_null(join.kept[1].iter().copied());
            consume(frame)
        })?;
        if flow == Flow::Stop {
            return Ok(flow);
        }
        for_each_row(table.rows(), table.spilled_rows(None), |number, row| {
            self.count_row()?;
            if is_matched[number] {
                return Ok(Flow::Continue);
            }
            frame.set_null(join.kept[0].iter().copied());
            frame.restore(&hash.kept, row);
            consume(frame)
        })
    }

    /// Produces the rows of the input whose keys have the current values.
    pub(super) fn look_up<'p>(
        &self,
        hash: &Hash,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        if !self.holds(&hash.preconditions, frame)? {
            return Ok(Flow::Continue);
        }
        let table =
            match frame.kept.hash_tables.entry(address(hash)).or_insert(HashState::Unbuilt { runs: 0 }) {
                HashState::Built(table) => table.clone(),
                HashState::Unbuilt { runs } if *runs < hash.direct_runs => {
                    *runs += 1;
                    return self.search_input(hash, frame, consume);
                }
                HashState::Unbuilt { .. } => {
                    let table = Rc::new(self.build_table(hash, false, frame)?);
                    frame.kept.hash_tables.insert(address(hash), HashState::Built(table.clone()));
                    table
                }
            };
        self.for_each_match(hash, &table, frame, |_, frame| consume(frame))
    }

    fn search_input<'p>(
        &self,
        hash: &Hash,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        self.run(&hash.input, frame, &mut |frame| {
            for [wanted, key] in &hash.keys {
                let key = self.value(key, frame)?;
                if key.is_null() || key != self.value(wanted, frame)? {
                    return Ok(Flow::Continue);
                }
            }
            consume(frame)
        })
    }

    /// Reads the input. A key with a NULL matches nothing, so its row is kept only with `keeps_all`.
    fn build_table(&self, hash: &Hash, keeps_all: bool, frame: &mut Frame<'_>) -> RunResult<HashedRows> {
        let (mut table, mut key) =
            (HashBuilder::new(&self.services.spill, self.key_set(), hash.kept.len()), Vec::new());
        self.run(&hash.input, frame, &mut |frame| {
            let is_known = self.write_key(hash.keys.iter().map(|[_, key]| key), frame, &mut key)?;
            if is_known || keeps_all {
                table.push(&key, frame.save(&hash.kept))?;
            }
            Ok(Flow::Continue)
        })?;
        Ok(table.finish()?)
    }

    /// Puts each row whose keys have the current values into the slots, and calls `body` with its number.
    fn for_each_match<'p>(
        &self,
        hash: &Hash,
        table: &HashedRows,
        frame: &mut Frame<'p>,
        mut body: impl FnMut(usize, &mut Frame<'p>) -> RunResult<Flow>,
    ) -> RunResult<Flow> {
        let mut key = std::mem::take(&mut frame.key);
        let is_known =
            table.len() > 0 && self.write_key(hash.keys.iter().map(|[wanted, _]| wanted), frame, &mut key)?;
        let found = is_known.then(|| (table.rows_of(&key), table.spilled_rows(Some(&key))));
        frame.key = key;
        let Some((rows, spilled)) = found else { return Ok(Flow::Continue) };
        for_each_row(rows, spilled, |number, row| {
            self.count_row()?;
            frame.restore(&hash.kept, row);
            body(number, frame)
        })
    }
}
