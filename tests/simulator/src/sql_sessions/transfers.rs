//! Moves amounts between accounts, and records each version that a statement has read.
//!
//! The isolation level says which reads must show one moment. Each such group is a *reader* in the history, so one
//! checker of strict serializability serves all levels:
//!
//! ```text
//! READ COMMITTED    each statement is a reader
//! REPEATABLE READ   all statements are one reader, which ends with the first of them
//! SERIALIZABLE      the transaction itself is the reader, so its reads and its writes have the same moment
//! ```

use std::collections::BTreeMap;

use super::{
    connection::Rows,
    journal::{Receipt, Report},
    transaction::{Failure, Level, SqlTransaction},
};
use crate::{
    coverage::CoveragePoint,
    transactions::checker::{Read, RowVersion, TransactionNumber},
};

/// The first balance of each account. None falls to 0, which stands for a deleted row in the history.
pub(super) const INITIAL_BALANCE: i64 = 1_000_000;

/// Adds `$4` to the account `$2`, and takes it from the account `$3`. Either may name no account.
const UPDATE: &str = "UPDATE accounts SET balance = balance + CASE id WHEN $2 THEN $4 ELSE -$4 END, replaced = writer, \
    writer = $1 WHERE id IN ($2, $3) RETURNING id, replaced, balance";
const NO_ACCOUNT: i64 = -1;

const READS_OF_ONE: [&str; 3] = [
    "SELECT id, writer, balance FROM accounts WHERE id = $1",
    "SELECT id, writer, balance FROM accounts WHERE id = $1 FOR SHARE",
    "SELECT id, writer, balance FROM accounts WHERE id = $1 FOR UPDATE",
];
/// The second query uses the index of the balances while it exists.
pub(super) const READS_OF_ALL: [&str; 2] = [
    "SELECT id, writer, balance FROM accounts ORDER BY id",
    "SELECT id, writer, balance FROM accounts WHERE balance > 0 ORDER BY balance",
];

/// Runs one transaction with reads and transfers.
pub(super) async fn run(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let client = transaction.client;
    let mut teller =
        Teller { transaction, written: BTreeMap::new(), reader: None, commits_at_first_answer: None };

    // A statement outside of BEGIN repeats itself even after its commit has failed.
    match client.below(6) {
        0 => return teller.read_all().await,
        1 => {
            let (to, from) = teller.two_accounts();
            return teller.update(to, from, 1, true).await;
        }
        _ => teller.transaction.run("BEGIN").await?,
    }

    for _ in 0..=client.below(3) {
        match client.below(8) {
            0..3 => teller.read_one().await?,
            3 => teller.read_all().await?,
            4 => teller.transfer_and_roll_back().await?,
            _ => teller.transfer().await?,
        }
        client.hesitate().await;
    }

    if !client.one_in(10) {
        teller.transaction.commit().await?;
    }
    Ok(())
}

/// Checks that `rows` of one of the [`READS_OF_ALL`] have each of the accounts once, and the initial sum.
pub(super) fn check_all(rows: &Rows, accounts: u8) -> Result<(), Failure> {
    let mut ids = Vec::from_iter(rows.iter().map(|row| row[0]));
    ids.sort_unstable();
    let sum: i64 = rows.iter().map(|row| row[2]).sum();

    if ids.into_iter().eq(0..i64::from(accounts)) && sum == INITIAL_BALANCE * i64::from(accounts) {
        return Ok(());
    }
    Err(Failure::Violation(format!("a read of all accounts has found {rows:?} (id, writer, balance)")))
}

/// A transaction on accounts.
struct Teller<'t, 'a> {
    transaction: &'t mut SqlTransaction<'a>,
    /// The balances that the transaction has written.
    written: BTreeMap<i64, i64>,
    /// The reader of the last statement.
    reader: Option<TransactionNumber>,
    /// Number of commits that had been requested when the first statement returned.
    commits_at_first_answer: Option<usize>,
}

impl Teller<'_, '_> {
    fn two_accounts(&self) -> (i64, i64) {
        let client = self.transaction.client;
        let count = i64::from(client.plan.accounts());
        let first = client.below(count);
        (first, (first + 1 + client.below(count - 1)) % count)
    }

    async fn read_one(&mut self) -> Result<(), Failure> {
        let (account, _) = self.two_accounts();
        let text = self.transaction.client.any_of(&READS_OF_ONE);
        self.begin_statement();
        let rows = self.transaction.query(text, &[account]).await?;

        check_accounts(&rows, &[account])?;
        self.end_statement(&rows)
    }

    async fn read_all(&mut self) -> Result<(), Failure> {
        let client = self.transaction.client;
        self.begin_statement();
        let rows = self.transaction.query(client.any_of(&READS_OF_ALL), &[]).await?;

        check_all(&rows, client.plan.accounts())?;
        self.end_statement(&rows)
    }

    /// Moves an amount with one statement or with two. Two can deadlock, because their order is random.
    async fn transfer(&mut self) -> Result<(), Failure> {
        let client = self.transaction.client;
        let ((to, from), amount) = (self.two_accounts(), 1 + client.below(9));
        if client.one_in(2) {
            return self.update(to, from, amount, false).await;
        }

        self.update(to, NO_ACCOUNT, amount, false).await?;
        client.hesitate().await;
        self.update(NO_ACCOUNT, from, amount, false).await
    }

    /// Undoes a transfer. Its reads stay in the history, because the client has seen them.
    async fn transfer_and_roll_back(&mut self) -> Result<(), Failure> {
        let (written, receipt_count) = (self.written.clone(), self.transaction.receipt_count());
        self.transaction.run("SAVEPOINT s").await?;
        self.transfer().await?;
        self.transaction.run("ROLLBACK TO s").await?;

        self.written = written;
        self.transaction.keep_receipts(receipt_count);
        self.transaction.client.reach(CoveragePoint::SqlRolledBack);
        Ok(())
    }

    /// Runs [`UPDATE`]. With `commits`, it is the only statement of its transaction.
    async fn update(&mut self, to: i64, from: i64, amount: i64, commits: bool) -> Result<(), Failure> {
        let parameters = [self.transaction.writer(), to, from, amount];
        self.begin_statement();
        let new_rows = match commits {
            true => self.transaction.commit_query(UPDATE, &parameters, 2).await?,
            false => self.transaction.query(UPDATE, &parameters).await?,
        };
        check_accounts(&new_rows, &[to, from])?;

        // Each new version shows the version that the statement has read.
        let added = |account| if account == to { amount } else { -amount };
        let old_rows =
            Rows::from_iter(new_rows.iter().map(|row| vec![row[0], row[1], row[2] - added(row[0])]));
        self.end_statement(&old_rows)?;

        for (old, new) in old_rows.iter().zip(&new_rows) {
            self.written.insert(new[0], new[2]);
            self.transaction.announce(Receipt::Booking {
                account: new[0] as u8,
                replaced: old[1] as TransactionNumber,
                old_balance: old[2],
                new_balance: new[2],
            });
        }
        self.transaction.client.reach(CoveragePoint::SqlTransferred);
        Ok(())
    }

    /// Chooses the reader of the next statement. A reader must begin before its snapshot is taken.
    fn begin_statement(&mut self) {
        self.reader = Some(match (self.transaction.level, self.reader) {
            (Level::Serializable, _) => self.transaction.number,
            (Level::RepeatableRead, Some(reader)) => reader,
            _ => self.transaction.client.journal.lock().begin(),
        });
    }

    /// Records the versions (id, writer, balance) that a statement has read.
    fn end_statement(&mut self, versions: &Rows) -> Result<(), Failure> {
        let SqlTransaction { client, number, level, .. } = *self.transaction;
        let reader = self.reader.expect("the statement has begun");

        // The history leaves out the reads of own writes, and does not know the initial balances.
        let mut reads = Vec::new();
        for row in versions {
            let version = RowVersion { writer: row[1] as TransactionNumber, amount: row[2] };
            let is_right = match self.written.get(&row[0]) {
                Some(&amount) => version == RowVersion { writer: number, amount },
                None => version.writer != number && (version.writer > 0 || version.amount == INITIAL_BALANCE),
            };
            if !is_right {
                let written = &self.written;
                return Err(Failure::Violation(format!("it has written {written:?}, and reads {row:?}")));
            }
            if version.writer != number {
                reads.push(Read { row: row[0] as u8, version, allows_updates: false });
            }
        }

        // At SERIALIZABLE, only a repeated run moves the snapshot past a commit that was requested after the first answer.
        let mut journal = client.journal.lock();
        let earlier = *self.commits_at_first_answer.get_or_insert(journal.commit_requests.len());
        let is_newer = |read: &Read| journal.commit_requests[earlier..].contains(&read.version.writer);
        if level == Level::Serializable && reads.iter().any(is_newer) {
            journal.reports.push(Report::Reached(CoveragePoint::SqlRepeated));
        }

        journal.history[reader].accesses.reads.extend(reads);
        if reader != number {
            journal.end(reader);
        }
        Ok(())
    }
}

/// Checks that a statement has returned one row for each of the `accounts` that exist.
fn check_accounts(rows: &Rows, accounts: &[i64]) -> Result<(), Failure> {
    let wanted = Vec::from_iter(accounts.iter().filter(|account| **account != NO_ACCOUNT));
    if rows.len() == wanted.len() && wanted.iter().all(|account| rows.iter().any(|row| row[0] == **account)) {
        return Ok(());
    }
    Err(Failure::Violation(format!("a statement for the accounts {wanted:?} has returned {rows:?}")))
}
