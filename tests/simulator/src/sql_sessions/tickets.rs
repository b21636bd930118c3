//! Draws numbered tickets: a transaction reads the highest number of a *gate*, and inserts a row with the next one.
//!
//! No two transactions write the same ticket row. So each gate has only its own protection against equal numbers.

use runtime::time;

use super::{
    journal::Receipt,
    transaction::{Failure, Level, SqlTransaction, only_value},
};
use crate::coverage::CoveragePoint;

/// The protection of a gate. The functions in `schema.sql` know these numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Gate {
    /// `FOR UPDATE` of a row that nobody changes.
    RowLock = 0,
    AdvisoryLock = 1,
    /// The update of a row, whose trigger draws.
    Trigger = 2,
    /// Only the checks of SERIALIZABLE.
    Unlocked = 3,
}

/// Maximum times for which a client keeps the row lock, in microseconds.
const SHORT_HOLD_US: u64 = 40_000;
const LONG_HOLD_US: u64 = 1_500_000;

const DRAW: &str = "SELECT draw($1, $2, $3)";
const DRAW_BY_TRIGGER: &str = "UPDATE gates SET writer = $1 WHERE id = $2 RETURNING number";
const LOCK_ROW: &str = "SELECT id FROM gates WHERE id = 0 FOR UPDATE";
const INSERT_NEXT: &str = "INSERT INTO tickets SELECT $2, coalesce(max(number), 0) + 1, $1 FROM tickets WHERE gate = $2 RETURNING number";

/// Draws a ticket at a gate that is safe at the transaction's level.
pub(super) async fn run(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let (client, writer) = (transaction.client, transaction.writer());

    // A mere lock is not enough at REPEATABLE READ, whose snapshot is older than the wait. PostgreSQL is the same.
    let gate = client.any_of(match transaction.level {
        Level::ReadCommitted => {
            &[Gate::RowLock, Gate::RowLock, Gate::RowLock, Gate::AdvisoryLock, Gate::Trigger][..]
        }
        Level::RepeatableRead => &[Gate::Trigger][..],
        Level::Serializable => {
            &[Gate::RowLock, Gate::AdvisoryLock, Gate::Trigger, Gate::Unlocked, Gate::Unlocked][..]
        }
    });
    if gate == Gate::RowLock && client.one_in(2) {
        return draw_with_statements(transaction).await;
    }

    let (text, parameters) = match gate {
        Gate::Trigger => (DRAW_BY_TRIGGER, vec![writer, gate as i64]),
        _ => (DRAW, vec![writer, gate as i64, client.any_of(&[0, 0, 20])]),
    };
    if client.one_in(2) {
        let number = only_value(&transaction.commit_query(text, &parameters, 1).await?)?;
        transaction.announce(Receipt::Ticket { gate: gate as i64, number });
    } else {
        transaction.run("BEGIN").await?;
        let number = only_value(&transaction.query(text, &parameters).await?)?;
        transaction.announce(Receipt::Ticket { gate: gate as i64, number });
        match gate {
            Gate::RowLock => hold_row_lock(transaction).await,
            _ => client.hesitate().await,
        }
        transaction.commit().await?;
    }

    client.reach(match gate {
        Gate::RowLock | Gate::Unlocked => CoveragePoint::SqlFunctionDrew,
        Gate::AdvisoryLock => CoveragePoint::SqlAdvisoryLockUsed,
        Gate::Trigger => CoveragePoint::SqlTriggerDrew,
    });
    Ok(())
}

/// Takes the row lock with a statement of its own. The next statement has a new snapshot, and needs no repeated run.
async fn draw_with_statements(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let (writer, gate) = (transaction.writer(), Gate::RowLock as i64);
    transaction.run("BEGIN").await?;
    only_value(&transaction.query(LOCK_ROW, &[]).await?)?;

    let number = only_value(&transaction.query(INSERT_NEXT, &[writer, gate]).await?)?;
    transaction.announce(Receipt::Ticket { gate, number });
    hold_row_lock(transaction).await;
    Ok(transaction.commit().await?)
}

/// Keeps the row lock for a while, and sometimes long enough for a change of the leader.
async fn hold_row_lock(transaction: &mut SqlTransaction<'_>) {
    let client = transaction.client;
    client.journal.lock().last_locker = transaction.number;
    time::sleep(client.up_to(if client.one_in(4) { LONG_HOLD_US } else { SHORT_HOLD_US })).await;

    // Another holder before the own commit proves that the leader has forgotten the lock of one of the two.
    let has_rival = client.journal.lock().last_locker != transaction.number;
    if has_rival {
        client.reach(CoveragePoint::SqlLockLost);
    }
}
