//! Changes the rows whose indexes and constraints come and go, and compares an index with its table.

use sql_types::SqlState;

use super::transaction::{Failure, SqlTransaction, succeeded};

/// Number of the possible ids of items.
const IDS: i64 = 16;
/// Number of the possible codes. All items have different codes for about half of the time, so a unique index may fail.
const CODES: i64 = 200;

/// The changes of items. The parameters are an id, a code and an account.
const CHANGES: [&str; 6] = [
    "INSERT INTO items VALUES ($1, $2, $3) ON CONFLICT (id) DO UPDATE SET code = excluded.code",
    "INSERT INTO items VALUES ($1, $2, $3)",
    "UPDATE items SET account = $3 WHERE id = $1",
    "UPDATE items SET id = $2 % 16 WHERE id = $1",
    "UPDATE items SET code = (code + $2) % 200 WHERE id >= $1",
    "DELETE FROM items WHERE id = $1",
];

/// Returns the rows that only one of two reads finds. The first read can use an index of the codes, and the second cannot.
const DIFFERENCES: &str = "SELECT id, code, sum(side)::bigint FROM (SELECT id, code, 1 AS side FROM items WHERE code >= 0 \
    UNION ALL SELECT id, code, -1 FROM items WHERE id >= 0) sides GROUP BY id, code HAVING sum(side) <> 0";

/// Runs a transaction with some changes. It may compare the index before it ends, with its own entries.
pub(super) async fn run(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let client = transaction.client;
    transaction.run("BEGIN").await?;

    // One of the accounts does not exist, which matters only while items have their foreign key.
    for _ in 0..=client.below(2) {
        let accounts = i64::from(client.plan.accounts()) + i64::from(client.one_in(4));
        let parameters = [client.below(IDS), client.below(CODES), client.below(accounts)];
        let result = transaction.query(client.any_of(&CHANGES), &parameters).await;
        if !succeeded(result, &[SqlState::UNIQUE_VIOLATION, SqlState::FOREIGN_KEY_VIOLATION])? {
            return Ok(());
        }
        client.hesitate().await;
    }

    if client.one_in(3) {
        let differences = transaction.query(DIFFERENCES, &[]).await?;
        if !differences.is_empty() {
            let message =
                format!("an index and its table differ in {differences:?} (id, code, surplus of the index)");
            return Err(Failure::Violation(message));
        }
    }

    // A build must also add the entries of rows whose writers give up.
    if !client.one_in(4) {
        transaction.commit().await?;
        client.journal.lock().item_commits += 1;
    }
    Ok(())
}
