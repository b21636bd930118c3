//! Runs reads by keys and mutations like statements: with their locks, and again after a conflict.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use sql_types::{SqlError, SqlResult};

use super::{
    SqlSession,
    jobs::{Job, JobOutput, Work},
};
use crate::{
    executor::{Attempts, BoundRead, Purpose},
    interruption::read_only_error,
    key_operations::{KeyRead, Mutations},
    results::ResultRows,
};

impl SqlSession {
    /// Reads rows by their keys, in the current transaction.
    ///
    /// # Errors
    /// 42P01, 42703 or 42704 for an unknown table, column or index. Those of decoding the keys, and those of a query.
    pub async fn read(&mut self, read: &Arc<KeyRead>) -> SqlResult<ResultRows> {
        let is_exclusive = read.is_exclusive && !self.state.variables.is_read_only();
        let purpose = if is_exclusive { Purpose::ExclusiveRead } else { Purpose::Plain };
        match self.run_operation(Work::Read(read), Attempts::new(Vec::new(), purpose)).await? {
            JobOutput::Stream(rows) => Ok(rows),
            _ => Err(SqlError::internal("the read has returned no rows")),
        }
    }

    /// Applies mutations in the current transaction, which must be one that may write.
    ///
    /// # Errors
    /// Those of decoding the mutations, and those of statements that change rows. The caller must then roll back.
    pub async fn apply_mutations(&mut self, mutations: Arc<dyn Mutations>) -> SqlResult<()> {
        if self.state.variables.is_read_only() {
            return Err(read_only_error("a mutation"));
        }
        self.run_operation(Work::Job(Job::Mutations(mutations)), Attempts::default()).await.map(drop)
    }

    /// Returns the number of mutations that Spanner counts for the statements of the open transaction.
    pub fn mutations_of_statements(&self) -> u64 {
        self.block.as_ref().map_or(0, |block| block.mutation_count)
    }

    fn run_operation<'a>(
        &'a mut self,
        work: Work<'a>,
        mut attempts: Attempts,
    ) -> BoxFuture<'a, SqlResult<JobOutput>> {
        Box::pin(async move {
            self.begin_work(false)?;
            let result = self.run_until_valid(work, &mut attempts).await;
            let block = self.block();
            block.has_results |= block.open.is_some();
            let (output, effects) = result?;
            self.apply(effects).await.map(|()| output)
        })
    }

    /// Resolves the names of a read in the schema of the current snapshot.
    pub(super) async fn bind_read(&self, read: &Arc<KeyRead>) -> SqlResult<Arc<BoundRead>> {
        self.supervisor.run(|| BoundRead::new(&self.state, read.clone()).map(Arc::new)).await
    }
}
