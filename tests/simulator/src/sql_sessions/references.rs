//! Adds children while other clients remove their parents, and checks that no snapshot has a child without its parent.
//!
//! The id of a parent is never used again, and only a cascade deletes children. So an orphan stays until it is found.

use sql_types::SqlState;

use super::transaction::{Failure, SqlTransaction, succeeded};
use crate::coverage::CoveragePoint;

pub(super) const ORPHANS: &str = "SELECT parent FROM orphans";
const ADD_CHILD: [&str; 3] = [
    "INSERT INTO children VALUES ($1)",
    "INSERT INTO cascading_children VALUES ($1)",
    "INSERT INTO deferred_children VALUES ($1)",
];

/// Adds a parent, or gives the newest parent a child, or removes it.
pub(super) async fn run(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let client = transaction.client;
    let newest = client.journal.lock().parents.last().copied();
    let Some(parent) = newest.filter(|_| !client.one_in(4)) else { return add_parent(transaction).await };

    transaction.run("BEGIN").await?;
    if client.one_in(2) { add_child(transaction, parent).await } else { remove(transaction, parent).await }
}

async fn add_parent(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let parent = transaction.writer();
    transaction.query("INSERT INTO parents VALUES ($1)", &[parent]).await?;
    transaction.client.journal.lock().parents.push(parent);
    Ok(())
}

async fn add_child(transaction: &mut SqlTransaction<'_>, parent: i64) -> Result<(), Failure> {
    let client = transaction.client;
    if !change_and_commit(transaction, client.any_of(&ADD_CHILD), parent).await? {
        client.reach(CoveragePoint::SqlChildRefused);
    }
    Ok(())
}

async fn remove(transaction: &mut SqlTransaction<'_>, parent: i64) -> Result<(), Failure> {
    let client = transaction.client;

    // Above READ COMMITTED, the first statement fixes a snapshot, which lacks the children that come during the pause.
    if client.one_in(4) {
        let orphans = transaction.query(ORPHANS, &[]).await?;
        if !orphans.is_empty() {
            return Err(Failure::Violation(format!("the children of {orphans:?} have no parent")));
        }
    } else {
        transaction.query("SELECT id FROM parents WHERE id = $1", &[parent]).await?;
    }
    client.hesitate().await;

    if !change_and_commit(transaction, "DELETE FROM parents WHERE id = $1", parent).await? {
        client.reach(CoveragePoint::SqlParentKept);
    }
    Ok(())
}

/// Returns false if a foreign key refuses the change. A deferred one does so only at the commit.
async fn change_and_commit(
    transaction: &mut SqlTransaction<'_>,
    text: &'static str,
    parent: i64,
) -> Result<bool, Failure> {
    let refusal = [SqlState::FOREIGN_KEY_VIOLATION];
    if !succeeded(transaction.query(text, &[parent]).await, &refusal)? {
        return Ok(false);
    }
    transaction.client.hesitate().await;
    Ok(succeeded(transaction.commit().await, &refusal)?)
}
