//! Adds jobs to a queue, and takes them with `SKIP LOCKED`. The receipts show that none is lost or finished twice.

use super::{
    journal::Receipt,
    transaction::{Failure, SqlTransaction, only_value},
};
use crate::{coverage::CoveragePoint, transactions::checker::TransactionNumber};

const ADD: &str = "INSERT INTO jobs (producer) VALUES ($1) RETURNING id";
const LOCK_NEXT: &str = "SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
const FINISH: &str = "WITH taken AS (DELETE FROM jobs WHERE id = $2 RETURNING producer) \
    INSERT INTO finished SELECT $1, producer FROM taken RETURNING producer";
const FINISH_NEXT: &str = "WITH taken AS (DELETE FROM jobs \
    WHERE id = (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING producer) \
    INSERT INTO finished SELECT $1, producer FROM taken RETURNING producer";

/// Adds a job, or finishes one.
pub(super) async fn run(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    match transaction.client.below(5) {
        0 | 1 => add(transaction).await,
        2 => finish_at_once(transaction).await,
        _ => lock_and_finish(transaction).await,
    }
}

async fn add(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let writer = transaction.writer();
    only_value(&transaction.commit_query(ADD, &[writer], 1).await?)?;
    transaction.announce(Receipt::Job);
    Ok(())
}

async fn finish_at_once(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let writer = transaction.writer();
    let rows = transaction.commit_query(FINISH_NEXT, &[writer], 1).await?;
    if !rows.is_empty() {
        transaction.announce(Receipt::Finished { producer: only_value(&rows)? as TransactionNumber });
    }
    Ok(())
}

/// Works on a job while its lock keeps other workers away.
async fn lock_and_finish(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let (client, writer) = (transaction.client, transaction.writer());
    transaction.run("BEGIN").await?;
    let locked = transaction.query(LOCK_NEXT, &[]).await?;
    if locked.is_empty() {
        return Ok(());
    }
    client.hesitate().await;

    // The job is still there. If the lock was lost and another worker has taken it, the statement must fail.
    let producer = only_value(&transaction.query(FINISH, &[writer, only_value(&locked)?]).await?)?;
    transaction.announce(Receipt::Finished { producer: producer as TransactionNumber });
    transaction.commit().await?;
    client.reach(CoveragePoint::SqlJobFinished);
    Ok(())
}
