//! Runs the steps of a `COPY FROM` whose rows wait in a temporary file.

use std::sync::Arc;

use super::{Executor, modify::rules_of, references::ReferenceQueue};
use crate::{
    interruption::RunResult,
    keys::{prefix_range, storage_prefix},
    plan::{InsertPlan, Plan},
    schema::Table,
    spill::{Extent, RowWriter, read_rows},
};

/// A step of a large `COPY FROM`.
#[derive(Clone)]
pub(crate) enum CopyStep {
    /// Completes and checks the rows of the input, and appends them to the file that has this block.
    Collect(Option<Extent>),
    /// Gives all rows to a table that is empty.
    Load(Arc<[Extent]>),
    /// Inserts the rows of some blocks.
    Insert(Vec<Extent>),
}

impl Executor<'_> {
    pub(crate) fn is_empty(&self, table: &Table) -> RunResult<bool> {
        let (from, to) = prefix_range(storage_prefix(table.storage));
        Ok(self.transaction().scan(&from, &to, self.tier)?.next().transpose()?.is_none())
    }

    /// Appends the rows of the input to the file that has the block `last`, and returns the new blocks.
    pub(crate) fn spill_input(&self, last: Option<&Extent>) -> RunResult<Vec<Extent>> {
        let mut writer = RowWriter::after(&self.services.spill, last);
        self.attempts.purpose.copied_rows().1.iter().try_for_each(|row| writer.push(row))?;
        Ok(writer.end_run()?)
    }

    /// Runs [`CopyStep::Collect`], and returns the new blocks.
    pub(crate) fn collect_copied(
        &self,
        plan: &Plan,
        insert: &InsertPlan,
        last: Option<&Extent>,
    ) -> RunResult<Vec<Extent>> {
        let rules = rules_of(&plan.layout, insert.target.table.oid)?;
        let mut writer = RowWriter::after(&self.services.spill, last);
        for row in self.collect(&insert.source, &mut self.begin(plan)?)?.drain() {
            let mut row = row?;
            self.complete_row(rules, &mut row)?;
            writer.push(&row)?;
        }
        Ok(writer.end_run()?)
    }

    /// Runs [`CopyStep::Insert`].
    pub(crate) fn insert_copied(&self, plan: &Plan, insert: &InsertPlan, blocks: &[Extent]) -> RunResult<()> {
        let (rules, mut queue) =
            (rules_of(&plan.layout, insert.target.table.oid)?, ReferenceQueue::default());
        self.begin_accesses(&plan.layout)?;
        for row in read_rows(blocks) {
            self.write_row(rules, None, row?, &[], &mut queue)?;
        }
        self.follow_references(&plan.layout, queue)?;
        self.run_due_checks(0)
    }
}
