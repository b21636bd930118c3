//! Decides which rows pass `DISTINCT`, `UNION`, `INTERSECT` and `EXCEPT`.
//!
//! Once the memory for keys is full, the rows with other keys are sorted by key and decided at the end. Those that pass are
//! sorted back into the order of their arrival, because `DISTINCT` must keep the order of its input.

use sql_syntax::ast::SetOperator;
use sql_types::{Datum, SqlResult};

use super::key_set::KeySet;
use crate::spill::{KeySorter, SpillSpace, key_of};

/// Holds the state of a set operation for one key.
#[derive(Clone, Default)]
struct KeyState {
    /// Counts the rows of the right side of `INTERSECT` or `EXCEPT` that can still match.
    unmatched: usize,
    is_seen: bool,
}

impl KeyState {
    fn admit(&mut self, operator: SetOperator, is_all: bool) -> bool {
        if !is_all && std::mem::replace(&mut self.is_seen, true) {
            return false;
        }
        let has_match = self.unmatched > 0;
        self.unmatched -= usize::from(has_match);
        has_match == (operator == SetOperator::Intersect)
    }
}

/// Filters the rows of a set operation. `DISTINCT` is a `UNION` with one side.
pub(super) struct DuplicateFilter<'s> {
    space: &'s SpillSpace,
    operator: SetOperator,
    is_all: bool,
    keys: KeySet,
    states: Vec<KeyState>,
    /// Each row is its key, its number and its values. A row of the right side is only its key.
    late: Option<KeySorter<'s>>,
    late_rows: i64,
}

impl<'s> DuplicateFilter<'s> {
    pub(super) fn new(space: &'s SpillSpace, keys: KeySet, operator: SetOperator, is_all: bool) -> Self {
        DuplicateFilter { space, operator, is_all, keys, states: Vec::new(), late: None, late_rows: 0 }
    }

    /// Returns the state of a key, or `None` if the key has no room in memory.
    fn state(&mut self, key: &[u8]) -> SqlResult<Option<&mut KeyState>> {
        if self.late.is_some() || self.space.is_full(self.keys.memory_bytes() + size_of_val(&*self.states)) {
            return Ok(self.keys.find(key).map(|number| &mut self.states[number]));
        }
        let (number, _) = self.keys.insert(key)?;
        self.states.resize(self.keys.len(), KeyState::default());
        Ok(Some(&mut self.states[number]))
    }

    fn put_off(&mut self, key: &[u8], rest: impl Iterator<Item = Datum>) -> SqlResult<()> {
        let row = [Datum::bytes(key)].into_iter().chain(rest).collect();
        self.late.get_or_insert_with(|| KeySorter::by_key(self.space)).push(row)
    }

    /// Adds a row of the right side. All of them must come before the first row of the left side.
    pub(super) fn add_right(&mut self, key: &[u8]) -> SqlResult<()> {
        let Some(state) = self.state(key)? else { return self.put_off(key, std::iter::empty()) };
        state.unmatched += 1;
        Ok(())
    }

    /// Returns whether a row passes now. Otherwise [`DuplicateFilter::finish`] may still return its `values`.
    pub(super) fn admit(&mut self, key: &[u8], values: impl Iterator<Item = Datum>) -> SqlResult<bool> {
        let (operator, is_all) = (self.operator, self.is_all);
        let needs_only_right_keys = is_all || operator == SetOperator::Intersect;
        if needs_only_right_keys && self.late.is_none() && self.keys.find(key).is_none() {
            return Ok(KeyState::default().admit(operator, is_all));
        }
        if let Some(state) = self.state(key)? {
            return Ok(state.admit(operator, is_all));
        }
        self.late_rows += 1;
        self.put_off(key, [Datum::Int(self.late_rows)].into_iter().chain(values)).map(|()| false)
    }

    /// Returns the values of the rows that were put off and pass.
    pub(super) fn finish(self) -> SqlResult<impl Iterator<Item = SqlResult<Vec<Datum>>>> {
        let DuplicateFilter { space, operator, is_all, late, keys, states, .. } = self;
        drop((keys, states));
        let mut passed = KeySorter::by_key(space);
        let (mut key, mut state) = (Vec::new(), KeyState::default());
        for row in late.map(KeySorter::finish).transpose()?.into_iter().flatten() {
            let mut row = row?;
            if key_of(&row) != key {
                key_of(&row).clone_into(&mut key);
                state = KeyState::default();
            }
            if row.len() == 1 {
                state.unmatched += 1;
            } else if state.admit(operator, is_all) {
                passed.push(row.split_off(1))?;
            }
        }
        Ok(passed.finish()?.map(|row| Ok(row?.split_off(1))))
    }
}
