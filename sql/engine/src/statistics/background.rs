//! Renews outdated summaries and stores new ones, one table at a time.

use std::{sync::Arc, time::Duration};

use api::Catalog;
use core_types::ReadTier;
use kv::{KvClient, KvTransaction};
use runtime::{
    Entropy,
    compute::ComputeQueue,
    time::{sleep, timeout},
};
use sql_types::{SqlResult, WorkStop, supervise};

use super::{FEW_ROWS, MIN_AGE_US, RowChanges, Statistics, TableSummary};
use crate::{
    interruption::{Interruption, RunResult, sql_error},
    keys::{definition_key, summary_key},
    limits::{Canceller, CloseOnDrop},
    schema::{Database, DatabaseSchema, StorageId},
    schema_store::{databases, load_schema},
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
            self.wait_for_due().await;
            sleep(DELAY).await;
            let (began, mut due) = (self.clock.time_since_boot(), self.take_due());
            while let Some((_, database)) = due.last().cloned() {
                let storages =
                    due.extract_if(.., |(_, other)| *other == database).map(|(storage, _)| storage).collect();
                // After a failure, the next change or plan makes the tables due again.
                let _ = self.renew(client, threads, entropy, database, storages, false).await;
            }
            sleep((self.clock.time_since_boot() - began).min(60 * DELAY) * PAUSE_FACTOR).await;
        }
    }

    /// Waits until the time of a due table has come, or until the due tables have changed.
    async fn wait_for_due(&self) {
        let first_us = self.tables.lock().due.values().map(|(due_us, _)| *due_us).min();
        let Some(first_us) = first_us else { return self.has_due.notified().await };

        // The wall clock may jump during the wait.
        let wait_us = first_us.saturating_sub(self.clock.wall_micros()).min(MIN_AGE_US);
        timeout(Duration::from_micros(wait_us), self.has_due.notified()).await;
    }

    /// Removes and returns the due tables whose time has come.
    fn take_due(&self) -> Vec<(StorageId, Database)> {
        let now_us = self.clock.wall_micros();
        let mut tables = self.tables.lock();
        let due = tables.due.extract_if(.., |_, (due_us, _)| *due_us <= now_us);
        due.map(|(storage, (_, database))| (storage, database)).collect()
    }

    /// Renews all stored summaries after each round of erasure, if this is the first live node. Runs for ever.
    pub(crate) async fn run_erasure(
        self: &Arc<Self>,
        catalog: &dyn Catalog,
        client: &KvClient,
        threads: &ComputeQueue,
        entropy: &Entropy,
    ) {
        let mut rounds = catalog.erasure_rounds();
        while rounds.changed().await.is_ok() {
            let cluster = catalog.cluster();
            let is_first = cluster.live_nodes.keys().all(|node| cluster.local <= *node);
            if is_first && let Err(error) = Box::pin(self.renew_stored(client, threads, entropy)).await {
                tracing::warn!("deleted values may remain in the statistics of SQL: {error}");
            }
        }
        std::future::pending::<()>().await;
    }

    /// Renews all stored summaries, because their samples may have values of deleted rows.
    pub(crate) async fn renew_stored(
        self: &Arc<Self>,
        client: &KvClient,
        threads: &ComputeQueue,
        entropy: &Entropy,
    ) -> SqlResult<()> {
        let transaction = client.begin().await.map_err(sql_error)?;
        let job = move || summarized_tables(&transaction).map_err(Interruption::into_error);
        let tables = threads.run(None, job).await.transpose()?.unwrap_or_default();
        let mut outcome = Ok(());
        for (database, storage) in tables {
            let began = self.clock.time_since_boot();
            outcome = self.renew(client, threads, entropy, database, vec![storage], true).await.and(outcome);
            sleep((self.clock.time_since_boot() - began).min(60 * DELAY) * PAUSE_FACTOR).await;
        }
        outcome
    }

    async fn renew(
        self: &Arc<Self>,
        client: &KvClient,
        threads: &ComputeQueue,
        entropy: &Entropy,
        database: Database,
        storages: Vec<StorageId>,
        is_forced: bool,
    ) -> SqlResult<()> {
        let mut transaction = client.begin().await.map_err(sql_error)?;
        let guard = CloseOnDrop(Canceller::default());
        let (statistics, entropy, canceller) = (self.clone(), entropy.clone(), guard.0.clone());
        let job = move || {
            let write = || -> RunResult<()> {
                let schema = load_schema(&transaction, &database, ReadTier::Disk)?;
                for storage in storages {
                    // A table that cannot be read must not keep the others from their summaries.
                    let written =
                        statistics.write_summary(&mut transaction, &schema, storage, &entropy, is_forced);
                    if is_forced {
                        written?;
                    }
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

    /// Renews the summary of a table if it is outdated or `is_forced`, and writes it unless it is stored already.
    fn write_summary(
        &self,
        transaction: &mut KvTransaction,
        schema: &DatabaseSchema,
        storage: StorageId,
        entropy: &Entropy,
        is_forced: bool,
    ) -> RunResult<()> {
        // The table may be dropped, or not committed yet. Its commit makes it due again.
        let Some(table) = schema.tables.values().find(|table| table.storage == storage) else {
            return Ok(());
        };
        self.load(transaction, storage, ReadTier::Disk)?;
        let now_us = self.clock.wall_micros().max(self.started_us);
        let mut tables = self.tables.lock();
        let entry = tables.entry(storage);
        let is_outdated = entry.outdated_from_us(self.started_us).is_some_and(|from_us| from_us <= now_us);
        let is_unstored = std::mem::take(&mut entry.is_unstored);
        let (mut summary, before) = (entry.summary.clone().filter(|_| is_unstored), entry.changes);
        drop(tables);
        if is_outdated || is_forced {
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
        let stored = transaction.get(&key, ReadTier::Disk)?;
        // A summary that is only forced is not written again with the same values.
        if !(is_outdated || is_unstored)
            && let Some(old) = stored.as_deref().and_then(TableSummary::decode)
        {
            summary = summary.filter(|new| new.columns != old.columns);
        }
        if let Some(summary) = summary.filter(|summary| stored.is_some() || summary.rows >= FEW_ROWS) {
            transaction.check_key(&definition_key(schema.database.oid, table.oid));
            transaction.put(key, summary.encode())?;
        }
        Ok(())
    }
}

/// Returns the tables of all databases that have a stored summary. Waits for the disk.
fn summarized_tables(transaction: &KvTransaction) -> RunResult<Vec<(Database, StorageId)>> {
    let mut tables = Vec::new();
    for database in databases(transaction, ReadTier::Disk)? {
        for table in load_schema(transaction, &database, ReadTier::Disk)?.tables.values() {
            if transaction.get(&summary_key(table.storage), ReadTier::Disk)?.is_some() {
                tables.push((database.clone(), table.storage));
            }
        }
    }
    Ok(tables)
}
