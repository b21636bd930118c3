//! Changes the schema and splits ranges while other clients use the tables. No change may alter their answers.

use sql_types::SqlState;

use super::{
    audit::check_tables,
    transaction::{Failure, SqlTransaction, succeeded},
};
use crate::coverage::CoveragePoint;

/// A schema change, and the statement that removes its earlier result.
#[derive(Clone, Copy)]
struct Change {
    removal: &'static str,
    text: &'static str,
}

const DROP_CODE_INDEX: &str = "DROP INDEX IF EXISTS items_code";
const REWRITE: &str = "ALTER TABLE accounts ALTER balance TYPE bigint USING balance + 0";

const CHANGES: [Change; 12] = [
    Change { removal: DROP_CODE_INDEX, text: "CREATE INDEX CONCURRENTLY items_code ON items (code)" },
    Change { removal: DROP_CODE_INDEX, text: "CREATE UNIQUE INDEX CONCURRENTLY items_code ON items (code)" },
    Change {
        removal: DROP_CODE_INDEX,
        text: "CREATE UNIQUE INDEX items_code ON items (code) INCLUDE (account)",
    },
    Change {
        removal: "DROP INDEX CONCURRENTLY IF EXISTS items_half",
        text: "CREATE INDEX CONCURRENTLY items_half ON items ((code / 2)) WHERE account > 0",
    },
    Change {
        removal: "DROP INDEX CONCURRENTLY IF EXISTS accounts_balance",
        text: "CREATE INDEX CONCURRENTLY accounts_balance ON accounts (balance)",
    },
    Change {
        removal: "DROP INDEX IF EXISTS children_parent",
        text: "CREATE INDEX CONCURRENTLY children_parent ON children (parent)",
    },
    Change {
        removal: "ALTER TABLE items DROP CONSTRAINT IF EXISTS items_account",
        text: "DELETE FROM items WHERE account NOT IN (SELECT id FROM accounts); \
            ALTER TABLE items ADD CONSTRAINT items_account FOREIGN KEY (account) REFERENCES accounts",
    },
    Change {
        removal: "ALTER TABLE jobs DROP COLUMN IF EXISTS priority",
        text: "ALTER TABLE jobs ADD priority float DEFAULT random()",
    },
    Change { removal: "", text: REWRITE },
    Change { removal: "", text: "REINDEX TABLE items" },
    Change {
        removal: "",
        text: "TRUNCATE items; INSERT INTO items SELECT id, id, 0 FROM generate_series(0, 11) id",
    },
    // No update may fall between the two statements, or its booking would be missing.
    Change {
        removal: "",
        text: "DROP TRIGGER book ON accounts; \
            CREATE TRIGGER book AFTER UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION book()",
    },
];

/// The errors that the rows, or the same change on another node, can cause.
const REFUSALS: [SqlState; 6] = [
    SqlState::UNIQUE_VIOLATION,
    SqlState::FOREIGN_KEY_VIOLATION,
    SqlState::DUPLICATE_TABLE,
    SqlState::DUPLICATE_COLUMN,
    SqlState::DUPLICATE_OBJECT,
    SqlState::UNDEFINED_OBJECT,
];

/// Makes a random schema change, and checks all indexes and foreign keys.
pub(super) async fn run(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let client = transaction.client;
    let Change { removal, text } = client.any_of(&CHANGES);
    if !removal.is_empty() {
        transaction.run(removal).await?;
    }

    let commits_before = client.journal.lock().item_commits;
    if !succeeded(transaction.run(text).await, &REFUSALS)? {
        return Ok(());
    }
    let has_writers = client.journal.lock().item_commits > commits_before;
    if has_writers && text.contains("CONCURRENTLY items") {
        client.reach(CoveragePoint::SqlIndexBuilt);
    } else if text == REWRITE {
        client.reach(CoveragePoint::SqlTableRewritten);
    }

    // The next change may drop a wrong index before the end of the run.
    check_tables(client).await.map(drop)
}

/// Asks for one of the planned splits, unless it has happened.
pub(super) async fn split(transaction: &mut SqlTransaction<'_>) -> Result<(), Failure> {
    let client = transaction.client;
    let text = client.any_of(&client.plan.sql.splits);
    let has_happened = client.journal.lock().splits.contains(text);
    if !has_happened {
        transaction.run(text).await?;
        client.journal.lock().splits.insert(text);
        client.reach(CoveragePoint::SqlSplit);
    }
    Ok(())
}
