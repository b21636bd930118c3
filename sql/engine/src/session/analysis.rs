//! Answers `EXPLAIN` and `ANALYZE`.

use sql_syntax::ast::{ExplainOptions, QualifiedName};
use sql_types::{SqlError, SqlResult, count_long_work};

use super::{PreparedSql, SqlSession, control::OpenTransaction, jobs::JobOutput};
use crate::{
    access::Privilege,
    executor::{Attempts, Executor, Purpose},
    plan::{Layout, explain},
    privileges::Protected,
    schema::{Relation, undefined_relation},
    statistics::TableSummary,
};

impl SqlSession {
    /// Returns the rows of `EXPLAIN`. With `ANALYZE`, the statement runs with all its effects.
    pub(super) async fn explain(
        &mut self,
        prepared: &PreparedSql,
        options: ExplainOptions,
        mut attempts: Attempts,
    ) -> SqlResult<Vec<String>> {
        let (plan, measurements) = if options.analyzes {
            attempts.purpose = Purpose::Measure;
            let JobOutput::Plan(plan, output) = self.run_job(prepared, attempts, false).await? else {
                return Err(SqlError::internal("the statement has no plan"));
            };
            let mut measurements = output.measurements;
            if self.hides_rows(&plan.layout) {
                measurements.iter_mut().for_each(|all| all.keep_only(plan.action.parts().1));
            }
            (plan, measurements)
        } else {
            self.take_snapshot().await?;
            let plan = self.plan(prepared, &mut attempts).await?;
            self.state.require_privileges(&plan.layout)?;
            (plan, None)
        };
        self.supervisor.leave_worker().await?;
        Ok(explain(&plan, options, measurements))
    }

    /// Returns whether the inner steps of a plan may count rows that a policy or a security barrier hides from the user.
    fn hides_rows(&self, layout: &Layout) -> bool {
        let (schema, rights) = (&self.state.schema, &self.state.rights);
        let mut tables = layout
            .used_tables()
            .chain(layout.changed_views.iter().copied())
            .filter_map(|oid| schema.tables.get(&oid));
        let has_barrier = tables.any(|table| table.is_barrier)
            && layout.view_accesses.iter().any(|access| !rights.may_see_all(schema, &access.table));
        (has_barrier || layout.secured_tables.iter().any(|table| table.policies.is_some()))
            && !rights.is_login_superuser()
    }

    /// Checks that the relations exist. With `gathers`, renews the summaries of those tables that the user may read, or of
    /// all such tables if none is named.
    pub(super) async fn analyze(&mut self, names: &[QualifiedName], gathers: bool) -> SqlResult<()> {
        self.take_snapshot().await?;
        let schema = self.state.schema.clone();
        let mut tables = if names.is_empty() { schema.tables.values().collect() } else { Vec::new() };
        for name in names {
            let relation =
                schema.relation(name, self.state.search_path()).ok_or_else(|| undefined_relation(name))?;
            tables.extend(if let Relation::Table(table) = relation { Some(table) } else { None });
        }
        tables.retain(|table| {
            gathers
                && !table.is_view()
                && self.state.rights.has(&schema, Protected::table(table), Privilege::Select)
        });
        for table in tables {
            let gather = |executor: &Executor<'_>| {
                count_long_work()?;
                let (entropy, now_us) = (&executor.state.entropy, executor.state.clock.wall_micros());
                TableSummary::gather(&executor.transaction(), &executor.state.schema, table, entropy, now_us)
            };
            let summary = self.with_executor(&mut Attempts::default(), gather).await?;
            if let Some(OpenTransaction { writer, .. }) = &mut self.block().open {
                // The summary has the transaction's own changes already.
                writer.row_changes.remove(&table.storage);
                writer.rare.summaries.insert(table.storage, summary.into());
            }
            self.services.statistics.outdate_plans();
        }
        Ok(())
    }
}
