//! Simulates the sessions of a node, which run random transactions through `kv` as the SQL engine does.

use std::{cell::RefCell, rc::Rc, time::Duration};

use api::{ReadTier, Store};
use kv::{KvClient, KvError, KvTransaction, LockInterval, testing::MemoryFile};
use runtime::{Entropy, time};

use super::{
    checker::{Accesses, DeliveredRecord, Outcome, Transaction, TransactionNumber},
    deciding_group::SimulatedGroup,
    records::add_record,
    statement::{Execution, Failure, Statement, TABLES, row_key},
    tickets,
};
use crate::{coverage::CoveragePoint, topics::PARTITIONS};

/// Time between two reads of all rows at the end of a run.
const AUDIT_INTERVAL: Duration = Duration::from_millis(500);

/// Maximum of the usual time for which a client holds the lock of tickets, and of its pause afterwards, in microseconds.
const TICKET_PAUSE_US: u64 = 200_000;

/// A report of a client to the scheduler.
pub(super) enum Report {
    Reached(CoveragePoint),
    /// A transaction has begun with the snapshot at this timestamp.
    Began(u64),
    Ended(TransactionNumber, Result<(), Failure>),
    /// The client has read everything after all other clients had stopped. It has found this number of keys in use.
    Audited(usize),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    #[default]
    Running,
    /// Clients finish their transactions, and begin no others.
    Stopping,
    /// All clients have stopped, and each node reads all rows.
    Auditing,
}

/// The data that all clients share with the scheduler.
#[derive(Default)]
pub(super) struct Journal {
    pub(super) stage: Stage,
    pub(super) history: Vec<Transaction>,
    pub(super) reports: Vec<Report>,
    /// True once a client has seen all planned splits.
    pub(super) has_all_splits: bool,
    last_table: i64,
}

pub(super) struct Session {
    pub(super) client: KvClient,
    /// The store with the topic, if transactions add records.
    pub(super) outbox: Option<Store>,
    pub(super) journal: Rc<RefCell<Journal>>,
    pub(super) entropy: Entropy,
    pub(super) accounts: u8,
    /// True if the first account is metadata. Like a table's definition, most transactions then read it without a lock.
    pub(super) has_metadata: bool,
    pub(super) has_deciding_group: bool,
    /// True if statements sometimes spill their changes, and lock intervals.
    pub(super) has_large_statements: bool,
    pub(super) think_us: u64,
    pub(super) patience_us: u64,
}

impl Session {
    /// Runs one transaction after the other, until the clients must stop.
    pub(super) async fn run(self) {
        while self.journal.borrow().stage == Stage::Running {
            let number = self.record_begin();
            let result = self.transact(number).await;
            self.record_end(number, result);
            time::sleep(self.up_to(self.think_us)).await;
        }
    }

    /// Draws one ticket after the other, until the clients must stop.
    pub(super) async fn draw_tickets(self) {
        while self.journal.borrow().stage == Stage::Running {
            let number = self.record_begin();
            let result = self.draw_ticket().await;
            self.record_end(number, result);
            time::sleep(self.up_to(TICKET_PAUSE_US)).await;
        }
    }

    async fn draw_ticket(&self) -> Result<(), Failure> {
        let mut transaction = self.client.begin().await?;
        tickets::draw(&mut transaction, self.one_in(3)).await?;
        time::sleep(self.random_pause().unwrap_or(self.up_to(TICKET_PAUSE_US))).await;
        if self.one_in(2) {
            transaction.refresh().await?;
        }
        transaction.commit().await?;
        self.reach(CoveragePoint::TicketDrawn);
        Ok(())
    }

    /// Asks for a split at each key in a random order, until it has happened or the clients must stop.
    pub(super) async fn split(self, mut keys: Vec<Vec<u8>>, pause_us: u64) {
        while !keys.is_empty() && self.journal.borrow().stage == Stage::Running {
            time::sleep(self.up_to(pause_us) + Duration::from_millis(10)).await;
            let position = self.entropy.below(keys.len() as u64) as usize;
            if self.client.split_at(&keys[position]).await.is_ok() {
                keys.swap_remove(position);
            }
        }
        self.journal.borrow_mut().has_all_splits |= keys.is_empty();
    }

    /// Reads everything again and again, once all clients have stopped.
    pub(super) async fn audit(self) {
        loop {
            time::sleep(AUDIT_INTERVAL).await;
            if self.journal.borrow().stage == Stage::Auditing {
                let number = self.record_begin();
                let result = self.read_all(number).await;
                self.record_end(number, result);
            }
        }
    }

    async fn read_all(&self, number: TransactionNumber) -> Result<(), Failure> {
        let mut transaction = self.client.begin().await?;
        let (keys, accesses) = loop {
            let mut execution = self.execution(&mut transaction, number, ReadTier::Disk, false);
            match execution.read_all().await {
                Err(Failure::Store(KvError::WouldBlock)) => _ = transaction.fetch_missing().await?,
                keys => break (keys?, execution.accesses),
            }
        };
        let mut journal = self.journal.borrow_mut();
        journal.history[number].accesses = accesses;
        journal.reports.push(Report::Audited(keys));
        Ok(())
    }

    fn record_begin(&self) -> TransactionNumber {
        let history = &mut self.journal.borrow_mut().history;
        history.push(Transaction::default());
        history.len() - 1
    }

    fn record_end(&self, number: TransactionNumber, result: Result<(), Failure>) {
        let Journal { history, reports, .. } = &mut *self.journal.borrow_mut();
        history[number].ended_before = (history[number].outcome != Outcome::Unknown).then_some(history.len());
        reports.push(Report::Ended(number, result));
    }

    fn record_outcome(&self, number: TransactionNumber, outcome: Outcome) {
        self.journal.borrow_mut().history[number].outcome = outcome;
    }

    fn reach(&self, point: CoveragePoint) {
        self.journal.borrow_mut().reports.push(Report::Reached(point));
    }

    fn one_in(&self, count: u64) -> bool {
        self.entropy.below(count) == 0
    }

    fn up_to(&self, limit_us: u64) -> Duration {
        Duration::from_micros(1 + self.entropy.below(limit_us))
    }

    /// Sometimes returns a pause. A few pauses are long enough for a restart of others, or for garbage collection.
    fn random_pause(&self) -> Option<Duration> {
        self.one_in(4).then(|| self.up_to(if self.one_in(30) { 3_000_000 } else { 10_000 }))
    }

    fn random_statement(&self) -> Statement {
        let below = |bound: u8| self.entropy.below(bound.into()) as u8;
        let (account, table) = (below(self.accounts), self.accounts + below(TABLES));
        match below(24) {
            0..4 => Statement::Get(account),
            4..6 => Statement::Refer(account),
            6..8 => Statement::Scan { rows: account..self.accounts.min(account + 2), pause: None },
            8 => Statement::Scan { rows: 0..self.accounts, pause: self.random_pause() },
            9 => Statement::ReadTable(table),
            10 => {
                let mut journal = self.journal.borrow_mut();
                journal.last_table += 1;
                Statement::ReplaceTable { row: table, number: journal.last_table }
            }
            _ => {
                let amount = (!self.one_in(3)).then(|| 1 + i64::from(below(3)));
                Statement::Transfer { from: account, to: below(self.accounts), amount }
            }
        }
    }

    async fn transact(&self, number: TransactionNumber) -> Result<(), Failure> {
        let mut transaction = self.client.begin().await?;
        self.journal.borrow_mut().reports.push(Report::Began(transaction.snapshot_timestamp()));
        let takes_locks = self.one_in(2);
        if self.has_metadata && !self.one_in(4) {
            let accesses = self.execute(&mut transaction, number, Statement::Get(0), false, false).await?;
            self.journal.borrow_mut().history[number].accesses = accesses;
        }
        for _ in 0..=self.entropy.below(3) {
            if self.one_in(10) {
                transaction.barrier().await?;
                transaction.refresh().await?;
            }
            let (savepoint, rolls_back) = (transaction.savepoint(), self.one_in(12));
            let mut accesses = self
                .execute(&mut transaction, number, self.random_statement(), takes_locks, rolls_back)
                .await?;
            self.add_records(&mut transaction, number, &mut accesses)?;
            if rolls_back {
                transaction.roll_back_to(savepoint);
                let before = &self.journal.borrow().history[number].accesses;
                (accesses.writes, accesses.records) = (before.writes.clone(), before.records.clone());
            }
            self.journal.borrow_mut().history[number].accesses = accesses;
            if let Some(pause) = self.random_pause() {
                time::sleep(pause).await;
            }
        }
        if self.one_in(30) {
            return Err(Failure::GaveUp);
        }
        self.record_outcome(number, Outcome::Unknown);
        let holds = (self.has_deciding_group && self.one_in(3)).then(|| !self.one_in(5));
        let commit = async {
            match holds {
                Some(holds) => transaction.commit_if(SimulatedGroup::request(number, holds)).await,
                None => transaction.commit().await,
            }
        };
        if holds == Some(false) {
            self.record_outcome(number, Outcome::Aborted);
        }
        let result = if self.one_in(30) {
            time::timeout(self.up_to(50_000), commit).await.ok_or(Failure::GaveUp)?
        } else {
            commit.await
        };
        match result {
            Ok(()) if holds == Some(false) => {
                return Err(Failure::Violation(
                    "it has committed, although the deciding group has refused".to_owned(),
                ));
            }
            Ok(()) => self.record_outcome(number, Outcome::Committed),
            Err(KvError::OutcomeUnknown(_)) => {}
            Err(_) => self.record_outcome(number, Outcome::Aborted),
        }
        Ok(result?)
    }

    /// Adds up to two records for random partitions, if the run has an outbox.
    fn add_records(
        &self,
        transaction: &mut KvTransaction,
        writer: TransactionNumber,
        accesses: &mut Accesses,
    ) -> Result<(), Failure> {
        let Some(store) = &self.outbox else { return Ok(()) };
        for _ in 0..self.entropy.below(3) {
            let (partition, sequence) =
                (self.entropy.below(PARTITIONS as u64) as usize, accesses.records.len());
            if add_record(store, transaction, partition, DeliveredRecord { writer, sequence })? {
                accesses.records.push(partition);
            }
        }
        Ok(())
    }

    fn execution<'a>(
        &self,
        transaction: &'a mut KvTransaction,
        number: TransactionNumber,
        tier: ReadTier,
        checks_writes: bool,
    ) -> Execution<'a> {
        let accesses = self.journal.borrow().history[number].accesses.clone();
        Execution {
            transaction,
            number,
            accounts: self.accounts,
            tier,
            checks_writes,
            accesses,
            locks: Vec::new(),
        }
    }

    /// Runs a statement, takes its locks, and runs it again after a conflict.
    async fn execute(
        &self,
        transaction: &mut KvTransaction,
        number: TransactionNumber,
        statement: Statement,
        takes_locks: bool,
        checks_writes: bool,
    ) -> Result<Accesses, Failure> {
        let (start, mut tier) = (transaction.savepoint(), ReadTier::Memory);
        if self.has_large_statements && self.one_in(4) {
            // A discarded run may have changed other rows than the next one.
            transaction.delete(row_key(1))?;
            transaction.spill(MemoryFile::default)?;
            transaction.undo(start);
        }
        loop {
            let mut execution = self.execution(transaction, number, tier, checks_writes);
            let result = execution.run(&statement).await;
            let Execution { accesses, mut locks, .. } = execution;
            if matches!(result, Err(Failure::Store(KvError::WouldBlock))) {
                transaction.undo(start);
                match transaction.fetch_missing().await? {
                    true => self.reach(CoveragePoint::LeaderAsked),
                    false => tier = ReadTier::Disk,
                }
                continue;
            }
            result?;
            if self.has_large_statements && self.one_in(3) {
                transaction.spill(MemoryFile::default)?;
                let rows = locks.iter().map(|(key, mode)| LockInterval::of_key(key, *mode));
                locks = Vec::from_iter(rows.reduce(|all, next| all.union(&next)).map(|all| all.to_lock()));
            }
            if !takes_locks || locks.is_empty() {
                return Ok(accesses);
            }
            let locked =
                time::timeout(self.up_to(2 * self.patience_us), transaction.lock(&locks, !self.one_in(8)));
            locked.await.ok_or(Failure::GaveUp)??;
            match transaction.validate().await {
                Err(KvError::Conflict) => transaction.undo(start),
                result => return Ok(result.map(|()| accesses)?),
            }
            transaction.refresh().await?;
            self.reach(CoveragePoint::StatementRepeated);
        }
    }
}
