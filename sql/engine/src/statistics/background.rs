//! Renews outdated summaries and stores new ones, one table at a time.

use std::{sync::Arc, time::Duration};

use core_types::ReadTier;
use kv::{KvClient, KvTransaction};
use runtime::{Entropy, compute::ComputeQueue, time::sleep};
use sql_types::{SqlResult, WorkStop, supervise};

use super::{FEW_ROWS, RowChanges, Statistics, TableSummary};
use crate::{
    interruption::{Interruption, RunResult, sql_error},
    keys::{definition_key, summary_key},
    limits::{Canceller, CloseOnDrop},
    schema::{Database, DatabaseSchema, StorageId},
    schema_store::load_schema,
};

/// Time for which changes are collected before their tables are read.
const DELAY: Duration = Duration::from_secs(1);
/// After reading tables, the task pauses this many times as long.
const PAUSE_FACTOR: u32 = 5;

impl Statistics {
    /// Runs for ever. Without changes and new plans, it only waits.
    pub(crate) async fn run_background(
        self: &Arc<Self>,
        client: &KvClient,
        threads: &ComputeQueue,
        entropy: &Entropy,
    ) {
        loop {
            self.has_due.notified().await;
            sleep(DELAY).await;
            let (began, due) = (self.clock.time_since_boot(), std::mem::take(&mut self.tables.lock().due));
            let mut due = Vec::from_iter(due);
            while let Some((_, database)) = due.last().cloned() {
                let storages =
                    due.extract_if(.., |(_, other)| *other == database).map(|(storage, _)| storage).collect();
                // After a failure, the next change or plan makes the tables due again.
                let _ = self.renew(client, threads, entropy, database, storages).await;
            }
            sleep((self.clock.time_since_boot() - began).min(60 * DELAY) * PAUSE_FACTOR).await;
        }
    }

    async fn renew(
        self: &Arc<Self>,
        client: &KvClient,
        threads: &ComputeQueue,
        entropy: &Entropy,
        database: Database,
        storages: Vec<StorageId>,
    ) -> SqlResult<()> {
        let mut transaction = client.begin().await.map_err(sql_error)?;
        let guard = CloseOnDrop(Canceller::default());
        let (statistics, entropy, canceller) = (self.clone(), entropy.clone(), guard.0.clone());
        let job = move || {
            let write = || -> RunResult<()> {
                let schema = load_schema(&transaction, &database, ReadTier::Disk)?;
                for storage in storages {
                    // A table that cannot be read must not keep the others from their summaries.
                    let _ = statistics.write_summary(&mut transaction, &schema, storage, &entropy);
                }
                Ok(())
            };
            let written = supervise(move |_| canceller.check().map_err(WorkStop::Error), write);
            written
                .unwrap_or_else(|stop| Err(stop.into()))
                .map(|()| transaction)
                .map_err(Interruption::into_error)
        };
        match threads.run(None, job).await {
            Some(transaction) => transaction?.commit().await.map_err(sql_error),
            None => Ok(()),
        }
    }

    /// Renews the summary of a table if it is outdated, and writes it unless it is stored already.
    fn write_summary(
        &self,
        transaction: &mut KvTransaction,
        schema: &DatabaseSchema,
        storage: StorageId,
        entropy: &Entropy,
    ) -> RunResult<()> {
        // The table may be dropped, or not committed yet. Its commit makes it due again.
        let Some(table) = schema.tables.values().find(|table| table.storage == storage) else {
            return Ok(());
        };
        self.load(transaction, storage, ReadTier::Disk)?;
        let now_us = self.clock.wall_micros().max(self.started_us);
        let mut tables = self.tables.lock();
        let entry = tables.entry(storage);
        let (is_outdated, is_unstored) =
            (entry.is_outdated(now_us, self.started_us), std::mem::take(&mut entry.is_unstored));
        let (mut summary, before) = (entry.summary.clone().filter(|_| is_unstored), entry.changes);
        drop(tables);
        if is_outdated {
            let gathered = Arc::new(TableSummary::gather(transaction, schema, table, entropy, now_us)?);
            let after = self.tables.lock().entry(storage).changes;
            self.keep_if_newer(storage, summary.insert(gathered).clone());
            // The summary lacks the changes that were committed while the table was read.
            let changed = after.changed.saturating_sub(before.changed);
            let growth = if changed == 0 { 0 } else { after.growth - before.growth };
            self.update(&schema.database, storage, |entry| {
                entry.changes = RowChanges { changed, inserted: 0, growth }
            });
        }
        let key = summary_key(storage);
        let is_stored = transaction.get(&key, ReadTier::Disk)?.is_some();
        if let Some(summary) = summary.filter(|summary| is_stored || summary.rows >= FEW_ROWS) {
            transaction.check_key(&definition_key(schema.database.oid, table.oid));
            transaction.put(key, summary.encode())?;
        }
        Ok(())
    }
}
