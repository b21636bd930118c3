//! Runs the statements of one transaction, and records in the journal what its client knows of the outcome.

use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    client::Client,
    connection::{Connection, Rows},
    journal::{Receipt, Report},
};
use crate::{
    coverage::CoveragePoint,
    transactions::checker::{Outcome, TransactionNumber},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Level {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

impl Level {
    pub(super) const ALL: [Level; 3] = [Level::ReadCommitted, Level::RepeatableRead, Level::Serializable];

    pub(super) fn name(self) -> &'static str {
        match self {
            Level::ReadCommitted => "read committed",
            Level::RepeatableRead => "repeatable read",
            Level::Serializable => "serializable",
        }
    }

    fn commit_point(self) -> CoveragePoint {
        match self {
            Level::ReadCommitted => CoveragePoint::SqlReadCommitted,
            Level::RepeatableRead => CoveragePoint::SqlRepeatableRead,
            Level::Serializable => CoveragePoint::SqlSerializable,
        }
    }
}

/// The reason why an activity has ended early.
pub(super) enum Failure {
    Sql(SqlError),
    /// An answer is wrong.
    Violation(String),
}

impl From<SqlError> for Failure {
    fn from(error: SqlError) -> Failure {
        Failure::Sql(error)
    }
}

/// Returns whether `result` is a success. An error with one of the `expected` codes is no failure of the activity.
pub(super) fn succeeded<T>(result: SqlResult<T>, expected: &[SqlState]) -> SqlResult<bool> {
    match result {
        Err(error) if expected.contains(&error.code) => Ok(false),
        other => other.map(|_| true),
    }
}

/// Returns the value of a result that must have exactly one.
pub(super) fn only_value(rows: &Rows) -> Result<i64, Failure> {
    match &rows[..] {
        [row] if row.len() == 1 => Ok(row[0]),
        _ => Err(Failure::Violation(format!("a statement has returned {rows:?} instead of one value"))),
    }
}

/// A transaction of a client. It counts as aborted until it asks for its commit.
pub(super) struct SqlTransaction<'a> {
    pub(super) client: &'a Client,
    connection: &'a mut Connection,
    pub(super) level: Level,
    pub(super) number: TransactionNumber,
}

impl<'a> SqlTransaction<'a> {
    pub(super) fn new(
        client: &'a Client,
        connection: &'a mut Connection,
        level: Level,
    ) -> SqlTransaction<'a> {
        let number = client.journal.lock().begin();
        SqlTransaction { client, connection, level, number }
    }

    /// Returns the transaction id that rows store as their writer.
    pub(super) fn writer(&self) -> i64 {
        self.number as i64
    }

    /// Runs statements without parameters and rows, such as `BEGIN`.
    pub(super) async fn run(&mut self, text: &str) -> SqlResult<()> {
        let result = self.connection.run(text).await;
        self.note(text, &[], result.as_ref().map(|()| &[][..]));
        result
    }

    /// Runs a prepared statement. Outside of `BEGIN`, it must change no receipts.
    pub(super) async fn query(&mut self, text: &'static str, parameters: &[i64]) -> SqlResult<Rows> {
        let result = self.connection.query(text, parameters).await;
        self.note(text, parameters, result.as_deref());
        result
    }

    /// Runs a statement that commits by itself. It adds `receipt_count` receipts or none, and the caller announces them.
    pub(super) async fn commit_query(
        &mut self,
        text: &'static str,
        parameters: &[i64],
        receipt_count: usize,
    ) -> SqlResult<Rows> {
        assert!(!self.connection.is_in_transaction(), "only a statement outside of BEGIN commits");
        self.client.journal.lock().unanswered.insert(self.number, receipt_count);
        self.record_request();

        let result = self.query(text, parameters).await;
        if result.is_ok() {
            self.client.journal.lock().unanswered.remove(&self.number);
        }
        self.record_answer(result.as_ref().err(), result.as_ref().is_ok_and(|rows| !rows.is_empty()));
        result
    }

    pub(super) async fn commit(&mut self) -> SqlResult<()> {
        assert!(self.connection.is_in_transaction(), "only a transaction with BEGIN needs COMMIT");
        self.record_request();

        let result = self.run("COMMIT").await;
        self.record_answer(result.as_ref().err(), self.receipt_count() > 0);
        result
    }

    /// Announces a row that must exist at the end if this transaction takes effect.
    pub(super) fn announce(&self, receipt: Receipt) {
        self.client.journal.lock().receipts.entry(self.number).or_default().push(receipt);
    }

    pub(super) fn receipt_count(&self) -> usize {
        self.client.journal.lock().receipts.get(&self.number).map_or(0, Vec::len)
    }

    /// Withdraws all receipts after the first `count`, as a rollback to a savepoint does.
    pub(super) fn keep_receipts(&self, count: usize) {
        self.client.journal.lock().receipts.entry(self.number).or_default().truncate(count);
    }

    fn record(&self, outcome: Outcome) {
        self.client.journal.lock().history[self.number].outcome = outcome;
    }

    /// Records that the transaction may take effect from now on.
    fn record_request(&self) {
        self.record(Outcome::Unknown);
        self.client.journal.lock().commit_requests.push(self.number);
    }

    /// Records the answer to a commit. An error means an abort, unless it reports an unknown outcome.
    fn record_answer(&self, error: Option<&SqlError>, has_changes: bool) {
        match error {
            Some(error) if error.code == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => return,
            Some(_) => self.record(Outcome::Aborted),
            None => self.record(Outcome::Committed),
        }
        self.client.journal.lock().end(self.number);

        if error.is_none() && has_changes {
            self.client.report(Report::Wrote(self.number));
            self.client.reach(self.level.commit_point());
        }
    }

    fn note(&self, text: &str, parameters: &[i64], answer: Result<&[Vec<i64>], &SqlError>) {
        let answer = answer
            .map_or_else(|error| format!("{} {}", error.code, error.message), |rows| format!("{rows:?}"));
        let note = format!(
            "transaction {} at {}: {text} {parameters:?} -> {answer}",
            self.number,
            self.level.name()
        );

        let mut journal = self.client.journal.lock();
        journal.statements += 1;
        journal.reports.push(Report::Note(note));
    }
}
