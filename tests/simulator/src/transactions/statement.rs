//! Executes the statements of transactions, and checks the invariants that one statement can observe.
//!
//! ```text
//! r | row               writer and amount of a row whose amount is not 0
//! s | row               the same, but never deleted
//! t | number | index    keys of a table
//! ```
//! The first rows are accounts, whose sum is 0. The amount of each other row is the number of a table, or 0. The key
//! `s` is read without a check. It tells the checker which deletion a reader has seen.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use api::ReadTier;
use bytes::Bytes;
use kv::{KvError, KvTransaction, LockMode};

use super::{
    checker::{Accesses, Read, RowVersion, TransactionNumber, Write},
    tickets,
};

/// Number of rows that name a table.
pub(super) const TABLES: u8 = 2;

/// Numbers of keys in tables. With tiny limits, the larger tables do not fit into one log record.
const TABLE_KEYS: [u8; 4] = [0, 3, 30, 70];

#[derive(Clone, Debug)]
pub(super) enum Statement {
    Get(u8),
    /// Reads a row as a foreign key does.
    Refer(u8),
    /// Reads accounts. A slow thread is simulated by a pause after the first one.
    Scan {
        rows: Range<u8>,
        pause: Option<Duration>,
    },
    /// Moves an amount, or all that the first account has.
    Transfer {
        from: u8,
        to: u8,
        amount: Option<i64>,
    },
    ReadTable(u8),
    /// Drops the table that a row names, and creates the table `number` in its place.
    ReplaceTable {
        row: u8,
        number: i64,
    },
}

/// The reason why a statement or a transaction ends early.
pub(super) enum Failure {
    Store(KvError),
    /// The client has stopped waiting, or rolls back.
    GaveUp,
    Violation(String),
}

impl From<KvError> for Failure {
    fn from(error: KvError) -> Failure {
        Failure::Store(error)
    }
}

/// One run of a statement.
pub(super) struct Execution<'a> {
    pub(super) transaction: &'a mut KvTransaction,
    pub(super) number: TransactionNumber,
    pub(super) accounts: u8,
    pub(super) tier: ReadTier,
    /// True if rows that are written also get a check, which remains when the write is rolled back.
    pub(super) checks_writes: bool,
    /// The accesses of the whole transaction, including this run.
    pub(super) accesses: Accesses,
    /// The locks that the engine would take after this run.
    pub(super) locks: Vec<(Vec<u8>, LockMode)>,
}

pub(super) fn copy_key(row: u8) -> Vec<u8> {
    vec![b's', row]
}

pub(super) fn row_key(row: u8) -> Vec<u8> {
    vec![b'r', row]
}

fn table_prefix(number: i64) -> Vec<u8> {
    [&b"t"[..], &number.to_be_bytes()].concat()
}

fn table_contents(number: i64) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    let keys = 0..TABLE_KEYS[number as usize % TABLE_KEYS.len()];
    keys.map(move |index| ([table_prefix(number), vec![index]].concat(), vec![index; 30]))
}

/// Returns the size of the keys and values of a table, in bytes.
pub(super) fn table_bytes(number: i64) -> usize {
    table_contents(number).map(|(key, value)| key.len() + value.len()).sum()
}

fn encode(version: RowVersion) -> Vec<u8> {
    [(version.writer as i64).to_le_bytes(), version.amount.to_le_bytes()].concat()
}

fn decode(value: &[u8]) -> Result<RowVersion, Failure> {
    let ([writer, amount], []) = value.as_chunks() else {
        return Err(Failure::Violation(format!("nobody has written the value {value:?}")));
    };
    Ok(RowVersion { writer: i64::from_le_bytes(*writer) as usize, amount: i64::from_le_bytes(*amount) })
}

impl Execution<'_> {
    pub(super) async fn run(&mut self, statement: &Statement) -> Result<(), Failure> {
        match *statement {
            Statement::Get(row) => self.get(row).map(drop),
            Statement::Refer(row) => self.refer(row),
            Statement::Scan { ref rows, pause } => self.scan(rows.clone(), pause).await,
            Statement::Transfer { from, to, amount } => {
                let moved = self.update(from, |old| amount.map_or(0, |amount| old - amount))?;
                self.update(to, |old| old + amount.unwrap_or(moved)).map(drop)
            }
            Statement::ReadTable(row) => self.read_table(row),
            Statement::ReplaceTable { row, number } => {
                let old = self.update(row, |_| number)?;
                if old != 0 {
                    self.transaction.drop_prefix(table_prefix(old));
                }
                self.transaction.create_prefix(table_prefix(number));
                Ok(table_contents(number).try_for_each(|(key, value)| self.transaction.put(key, value))?)
            }
        }
    }

    /// Returns the version of a row for which the transaction has found `value`.
    fn identify(
        &mut self,
        row: u8,
        value: Option<Bytes>,
        allows_updates: bool,
    ) -> Result<RowVersion, Failure> {
        let shadow = self.transaction.get(&copy_key(row), self.tier)?;
        let version = shadow.map_or(Ok(RowVersion::default()), |value| decode(&value))?;
        let found = value.map(|value| decode(&value)).transpose()?;
        if found != (version.amount != 0).then_some(version) {
            return Err(Failure::Violation(format!("row {row} is {found:?}, but its copy is {version:?}")));
        }
        let own = self.accesses.writes.get(&row).map(|write| write.amount);
        if own != (version.writer == self.number).then_some(version.amount) {
            return Err(Failure::Violation(format!(
                "row {row} is {version:?} after the own write of {own:?}"
            )));
        }
        if own.is_none() {
            self.accesses.reads.push(Read { row, version, allows_updates });
        }
        Ok(version)
    }

    fn get(&mut self, row: u8) -> Result<RowVersion, Failure> {
        self.transaction.check_key(&row_key(row));
        self.locks.push((row_key(row), LockMode::Share));
        self.identify(row, self.transaction.get(&row_key(row), self.tier)?, false)
    }

    fn refer(&mut self, row: u8) -> Result<(), Failure> {
        let Some(value) = self.transaction.get(&row_key(row), self.tier)? else { return Ok(()) };
        self.transaction.check_not_deleted(&row_key(row));
        self.locks.push((row_key(row), LockMode::KeyShare));
        self.identify(row, Some(value), true).map(drop)
    }

    async fn scan(&mut self, rows: Range<u8>, mut pause: Option<Duration>) -> Result<(), Failure> {
        let (from, to) = (row_key(rows.start), row_key(rows.end));
        self.transaction.check_range(&from, &to);
        let mut values = BTreeMap::new();
        for found in self.transaction.scan(&from, &to, self.tier)? {
            values.extend([found?]);
            if let Some(pause) = pause.take() {
                runtime::time::sleep(pause).await;
            }
        }
        let mut sum = 0;
        for row in rows.clone() {
            sum += self.identify(row, values.remove(&row_key(row)[..]), false)?.amount;
        }
        if !values.is_empty() || (rows == (0..self.accounts) && sum != 0) {
            return Err(Failure::Violation(format!("rows {rows:?} have the sum {sum}, and also {values:?}")));
        }
        Ok(())
    }

    /// Changes the amount of a row. Returns the old amount.
    fn update(&mut self, row: u8, change: impl FnOnce(i64) -> i64) -> Result<i64, Failure> {
        if self.checks_writes {
            self.transaction.check_key(&row_key(row));
        }
        let old = self.identify(row, self.transaction.get(&row_key(row), self.tier)?, false)?;
        let amount = change(old.amount);
        self.accesses.writes.entry(row).or_insert(Write { replaces: old.writer, amount }).amount = amount;
        let value = encode(RowVersion { writer: self.number, amount });
        self.transaction.put(copy_key(row), value.clone())?;
        if amount == 0 {
            self.locks.push((row_key(row), LockMode::Update));
            self.transaction.delete(row_key(row))?;
        } else {
            self.locks.push((row_key(row), LockMode::NoKeyUpdate));
            self.transaction.put(row_key(row), value)?;
        }
        Ok(old.amount)
    }

    fn read_table(&mut self, row: u8) -> Result<(), Failure> {
        let number = self.get(row)?.amount;
        let found = self.transaction.scan(&table_prefix(number), &table_prefix(number + 1), self.tier)?;
        let found: Vec<_> = found.collect::<Result<_, _>>()?;
        if found.iter().map(|(key, value)| (key.to_vec(), value.to_vec())).eq(table_contents(number)) {
            return Ok(());
        }
        Err(Failure::Violation(format!("table {number} has other keys than it got: {found:?}")))
    }

    /// Reads everything. Returns the number of keys in use.
    pub(super) async fn read_all(&mut self) -> Result<usize, Failure> {
        self.scan(0..self.accounts, None).await?;
        (self.accounts..self.accounts + TABLES).try_for_each(|row| self.read_table(row))?;
        let keys_of = |&Read { row, version, .. }: &Read| {
            let table_keys = if row < self.accounts { 0 } else { table_contents(version.amount).count() };
            usize::from(version.writer > 0) + usize::from(version.amount != 0) + table_keys
        };
        Ok(self.accesses.reads.iter().map(keys_of).sum::<usize>() + tickets::audit(self.transaction)?)
    }
}
