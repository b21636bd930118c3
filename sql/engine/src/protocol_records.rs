//! Gives a protocol what it needs outside of sessions: the names of the databases, records of its own, and timestamps.

use api::Store;
use bytes::Bytes;
use kv::{KvClient, KvError};
use sql_types::{SqlError, SqlResult};

use crate::{
    GROUP, TimedTransaction,
    engine::SqlEngine,
    interruption::{read_with, sql_error},
    keys::{PROTOCOL_RECORDS, fence_key, prefix_range, protection_record, record_key},
    schema_store::{databases, find_database},
};

/// Reads and changes small records that every node has. It checks no permissions.
///
/// All methods fail with 57P03 if no leader answers for ten seconds.
#[derive(Clone)]
pub struct ProtocolRecords(KvClient);

impl SqlEngine {
    /// Returns the records of protocols.
    pub fn protocol_records(&self, store: &Store) -> ProtocolRecords {
        ProtocolRecords(self.client(store, GROUP))
    }
}

impl ProtocolRecords {
    /// Makes `DROP DATABASE` fail for a database, or lets it succeed again.
    pub async fn protect_database(&self, name: &str, is_protected: bool) -> SqlResult<()> {
        self.update(&protection_record(name), |_| Ok(is_protected.then(|| vec![1]))).await
    }

    /// Returns the names of all databases.
    pub async fn database_names(&self) -> SqlResult<Vec<String>> {
        let all = read_with(self.0.begin().await.map_err(sql_error)?, databases).await?.1?;
        Ok(all.into_iter().map(|database| database.name).collect())
    }

    /// Returns whether a database has the dialect GoogleSQL, or `None` if it does not exist.
    pub async fn is_googlesql(&self, name: String) -> SqlResult<Option<bool>> {
        let find = move |transaction: &_, tier| find_database(transaction, &name, tier);
        Ok(read_with(self.0.begin().await.map_err(sql_error)?, find)
            .await?
            .1?
            .map(|database| database.is_googlesql))
    }

    /// Returns the record with this key.
    pub async fn get(&self, key: &str) -> SqlResult<Option<Bytes>> {
        let (transaction, key) = (self.0.begin().await.map_err(sql_error)?, record_key(key));
        read_with(transaction, move |transaction, tier| Ok(transaction.get(&key, tier)?)).await?.1
    }

    /// Returns the records whose keys begin with `prefix` and are greater than `after`, in the order of their keys. The list
    /// ends with the record at which the values exceed `bytes`.
    pub async fn list(&self, prefix: &str, after: &str, bytes: usize) -> SqlResult<Vec<(String, Bytes)>> {
        let (from, to) = prefix_range(record_key(prefix));
        let from = from.max([record_key(after), vec![0]].concat());
        let scan = move |transaction: &kv::KvTransaction, tier| {
            let (mut records, mut size) = (Vec::new(), 0);
            for found in transaction.scan(&from, &to, tier)? {
                let (key, value) = found?;
                size += value.len();
                records.push((String::from_utf8_lossy(&key[PROTOCOL_RECORDS.len()..]).into_owned(), value));
                if size > bytes {
                    break;
                }
            }
            Ok(records)
        };
        read_with(self.0.begin().await.map_err(sql_error)?, scan).await?.1
    }

    /// Replaces a record by what `change` makes of it. `None` stands for no record. After a conflict, it calls `change` again.
    ///
    /// # Errors
    /// Those of `change`, and those of a commit.
    pub async fn update<E: From<SqlError>>(
        &self,
        key: &str,
        change: impl FnMut(Option<Bytes>) -> Result<Option<Vec<u8>>, E>,
    ) -> Result<(), E> {
        self.commit_change(key, change, false).await
    }

    /// Works like [`ProtocolRecords::update`], but a full disk accepts the write too. This is for records without which
    /// a client could not delete data. The caller must limit the number of such records.
    pub async fn update_despite_full_disk<E: From<SqlError>>(
        &self,
        key: &str,
        change: impl FnMut(Option<Bytes>) -> Result<Option<Vec<u8>>, E>,
    ) -> Result<(), E> {
        self.commit_change(key, change, true).await
    }

    async fn commit_change<E: From<SqlError>>(
        &self,
        key: &str,
        mut change: impl FnMut(Option<Bytes>) -> Result<Option<Vec<u8>>, E>,
        counts_as_deletion: bool,
    ) -> Result<(), E> {
        loop {
            let (transaction, own_key) = (self.0.begin().await.map_err(sql_error)?, record_key(key));
            let (mut transaction, old) =
                read_with(transaction, move |transaction, tier| Ok(transaction.get(&own_key, tier)?)).await?;
            let written = match change(old?)? {
                Some(value) => transaction.put(record_key(key), value),
                None => transaction.delete(record_key(key)),
            };
            written.map_err(sql_error)?;
            if counts_as_deletion {
                transaction.count_as_deletion();
            }
            match transaction.commit().await {
                Err(KvError::Conflict) => {}
                committed => return Ok(committed.map_err(sql_error)?),
            }
        }
    }

    /// Returns the timestamp of the latest snapshot that this node knows of, in microseconds since 1970.
    pub fn latest(&self) -> u64 {
        self.0.latest()
    }

    /// Returns whether a wrong clock has moved the timestamps far ahead. A read at a time of the clock then misses later commits.
    pub fn is_ahead_of_clock(&self) -> bool {
        self.0.is_ahead_of_clock()
    }

    /// Returns whether this node leads the first range. One node at a time does so, except around an election.
    pub fn is_leader(&self) -> bool {
        self.0.is_leader()
    }

    /// Returns once a transaction can read at `timestamp`. It waits for a time in the future.
    pub async fn advance_to(&self, timestamp: u64) -> SqlResult<()> {
        self.0.advance_to(timestamp).await.map_err(sql_error)
    }

    /// Returns the timestamp at which a transaction of any node has committed. With `None`, it has not and never will.
    ///
    /// # Errors
    /// 72000 if the transaction has begun before the history. After any error, the outcome is unknown.
    pub async fn decide(&self, transaction: TimedTransaction) -> SqlResult<Option<u64>> {
        let TimedTransaction { id, fence, began_at } = transaction;
        self.0.decide(id, &fence_key(fence), began_at).await.map_err(sql_error)
    }
}
