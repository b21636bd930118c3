//! Refuses the hints `FORCE_INDEX` that Spanner refuses. The optimizer still chooses the index itself.

use std::ops::Range;

use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    binder::Binder,
    plan::{Node, NodeKind},
};

impl Binder<'_> {
    /// Fails unless the table that `node` scans has an index with this name.
    pub(in crate::binder) fn check_forced_index(&mut self, node: &Node, name: &str) -> SqlResult<()> {
        // The index of a stored query may be gone, and its readers cannot mend the hint.
        let NodeKind::Scan(scan) = &node.kind else { return Ok(()) };
        if name.eq_ignore_ascii_case("_base_table") || !self.views.is_empty() {
            return Ok(());
        }

        let table = &scan.target.table;
        let Some(index) = table.indexes.iter().find(|index| index.name.eq_ignore_ascii_case(name)) else {
            let message = format!("The table {} does not have a secondary index called {name}", table.name);
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
        };

        if index.predicate.is_some() {
            let keys = index.columns.iter().filter_map(|column| column.position());
            let nullable = keys.filter(|position| !table.columns[*position].is_not_null);
            let slots = nullable.map(|position| scan.target.first_slot + position).collect();
            self.forced_indexes.push((index.name.clone(), slots));
        }
        Ok(())
    }

    /// Fails if a forced index lacks the rows with a NULL in some key, and no condition reads that key. The conditions of the
    /// query with the `input` have made the references from `first_reference` on.
    pub(in crate::binder) fn check_null_filters(
        &self,
        input: &Range<usize>,
        first_reference: usize,
    ) -> SqlResult<()> {
        // The conditions for a subquery may stand outside of it.
        if self.levels.len() > 1 {
            return Ok(());
        }

        let is_unfiltered =
            |slot: &usize| input.contains(slot) && !self.references[first_reference..].contains(slot);
        match self.forced_indexes.iter().find(|(_, keys)| keys.iter().any(is_unfiltered)) {
            Some((name, _)) => {
                let message =
                    format!("The index {name} is NULL_FILTERED, so the query must exclude NULLs in its keys");
                Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
            }
            None => Ok(()),
        }
    }
}
