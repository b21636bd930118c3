//! Runs `CREATE INDEX CONCURRENTLY` as a series of transactions, between which clients go on writing.
//!
//! The first one adds an index that is only written. The next ones add the entries of older rows. The last one lets
//! readers use the index, or removes it after an error. If the node dies before, the index stays invalid, as in
//! PostgreSQL, until somebody drops it.

use sql_types::SqlResult;

use super::{PreparedSql, SqlSession, StatementOutcome, jobs::JobOutput};
use crate::{
    ddl::SchemaChangeOutcome,
    executor::{Attempts, BuildStage, IndexBuild, Purpose},
};

impl SqlSession {
    pub(super) async fn build_index(&mut self, statement: &PreparedSql) -> SqlResult<StatementOutcome> {
        let first = match self.run_job(statement, Attempts::default(), true).await? {
            JobOutput::SchemaChange(SchemaChangeOutcome {
                schema: Some(schema),
                last_oid: Some(index),
                ..
            }) => IndexBuild::first(&schema, index),
            _ => None,
        };
        if let Some(first) = first
            && let Err(error) = self.run_build_steps(statement, first.clone()).await
        {
            self.fail();
            self.services.canceller.reset();
            self.supervisor.deadline = None;
            // The client needs the first error. If the removal fails too, the index stays invalid.
            let removal = IndexBuild { stage: BuildStage::End { is_complete: false }, ..first };
            let _ = self.run_build_steps(statement, removal).await;
            return Err(error);
        }
        Ok(StatementOutcome::done("CREATE INDEX"))
    }

    async fn run_build_steps(&mut self, statement: &PreparedSql, mut step: IndexBuild) -> SqlResult<()> {
        loop {
            self.supervisor.check_stop()?;
            let attempts = Attempts::new(Vec::new(), Purpose::BuildIndex(step));
            let JobOutput::IndexBuild(next) = self.run_job(statement, attempts, true).await? else {
                return Ok(());
            };
            step = next;
            runtime::task::yield_now().await;
        }
    }
}
