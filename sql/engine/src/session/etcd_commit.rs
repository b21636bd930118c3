//! Commits a transaction together with its reads and changes of etcd's keys (ADR 57).

use std::mem;

use core_types::{ErrorKind, ReadTier};
use kv::KvTransaction;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{SqlSession, running_commit::RunningCommit};
use crate::{
    etcd_table::{STORAGE, write_of},
    executor::WriterState,
    interruption::sql_error,
    keys::{prefix_range, storage_prefix},
    variables::Isolation,
};

/// Number of changed keys that the commit collects at most. It exceeds the highest `etcd.max_txn_ops`, so etcd refuses them.
const MAX_WRITES: usize = 100_001;

impl SqlSession {
    /// Commits a transaction that has read `etcd.kv`. Every change of that table is also a read.
    pub(super) async fn commit_with_etcd(
        &mut self,
        mut transaction: KvTransaction,
        mut writer: WriterState,
    ) -> SqlResult<()> {
        let (from, to) = prefix_range(storage_prefix(STORAGE));
        let changes = transaction.scan(&from, &to, ReadTier::Memory).map_err(sql_error)?.take(MAX_WRITES);
        let writes =
            changes.map(|change| change.map_err(sql_error).and_then(|(key, row)| write_of(&key, &row)));
        let writes: Vec<_> = writes.collect::<SqlResult<_>>()?;
        // The statements of a transaction read at several revisions, which only READ COMMITTED permits.
        let is_repeatable =
            self.block().is_explicit && self.state.variables.isolation() != Isolation::ReadCommitted;
        if writes.is_empty() && !transaction.has_changes() && !is_repeatable {
            return transaction.commit().await.map_err(sql_error);
        }
        let reads = mem::take(&mut writer.rare.etcd_reads.get_mut().0);
        if !reads.is_complete() {
            return Err(too_large("the transaction has read too many keys"));
        }
        let request = self.state.rights.etcd()?.request(Vec::from_iter(reads.conditions), writes).await;
        let request = request.map_err(|cause| match cause.kind {
            ErrorKind::Invalid => too_large(&cause.message),
            _ => sql_error(cause.into()),
        })?;
        transaction.drop_prefix(from);
        self.has_committed_changes = true;
        let commit = Box::pin(transaction.commit_if(request));
        RunningCommit::new(commit, &self.services, writer).await.map_err(|error| match error.code {
            SqlState::SERIALIZATION_FAILURE => {
                error.with_detail("A row has changed, or a key of etcd that the transaction has read.")
            }
            _ => error,
        })
    }
}

fn too_large(reason: &str) -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("etcd cannot take the transaction: {reason}"))
}
