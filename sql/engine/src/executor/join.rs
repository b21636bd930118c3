//! Runs joins, and the hash tables in which they look up the rows of their right side.

use std::rc::Rc;

use sql_types::SqlError;

use super::{
    Executor,
    frame::{Consumer, Flow, Frame, for_each},
    hash_table::{HashState, HashedRows},
};
use crate::{
    interruption::RunResult,
    plan::{Hash, Join, JoinKind, NodeKind},
};

/// Identifies the table of a step within a run.
fn address(hash: &Hash) -> usize {
    std::ptr::from_ref(hash).addr()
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
            frame.hash_tables.remove(&address(hash));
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
            let rows = self
                .holds(&hash.preconditions, frame)?
                .then(|| self.matching_rows(hash, &table, frame))
                .transpose()?;
            let flow = for_each(rows.into_iter().flatten(), |row| {
                self.count_row()?;
                frame.restore(&hash.kept, table.row(row));
                if !self.holds(&join.conditions, frame)? {
                    return Ok(Flow::Continue);
                }
                (has_match, is_matched[row]) = (true, true);
                consume(frame)
            })?;
            if has_match {
                return Ok(flow);
            }
            frame.set_null(join.kept[1].iter().copied());
            consume(frame)
        })?;
        if flow == Flow::Stop {
            return Ok(flow);
        }
        for_each((0..table.len()).filter(|row| !is_matched[*row]), |row| {
            self.count_row()?;
            frame.set_null(join.kept[0].iter().copied());
            frame.restore(&hash.kept, table.row(row));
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
        let table = match frame.hash_tables.entry(address(hash)).or_insert(HashState::Unbuilt { runs: 0 }) {
            HashState::Built(table) => table.clone(),
            HashState::Unbuilt { runs } if *runs < hash.direct_runs => {
                *runs += 1;
                return self.search_input(hash, frame, consume);
            }
            HashState::Unbuilt { .. } => {
                let table = Rc::new(self.build_table(hash, false, frame)?);
                frame.hash_tables.insert(address(hash), HashState::Built(table.clone()));
                table
            }
        };
        for_each(self.matching_rows(hash, &table, frame)?, |row| {
            self.count_row()?;
            frame.restore(&hash.kept, table.row(row));
            consume(frame)
        })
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
            (HashedRows::new(self.key_set(), hash.kept.len(), &self.services.memory), Vec::new());
        self.run(&hash.input, frame, &mut |frame| {
            let is_known = self.write_key(hash.keys.iter().map(|[_, key]| key), frame, &mut key)?;
            if is_known || keeps_all {
                table.push(&key, frame.save(&hash.kept))?;
            }
            Ok(Flow::Continue)
        })?;
        Ok(table)
    }

    fn matching_rows<'t>(
        &self,
        hash: &Hash,
        table: &'t HashedRows,
        frame: &mut Frame<'_>,
    ) -> RunResult<impl Iterator<Item = usize> + use<'t>> {
        let mut key = std::mem::take(&mut frame.key);
        let is_known =
            table.len() > 0 && self.write_key(hash.keys.iter().map(|[wanted, _]| wanted), frame, &mut key)?;
        let rows = table.rows_of(is_known.then_some(&key));
        frame.key = key;
        Ok(rows)
    }
}
