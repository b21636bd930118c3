//! Reads all tables at the end of a run, and checks their indexes and foreign keys.

use std::time::Duration;

use api::Principal;
use runtime::time;
use sql::with_statement_threads;

use super::{
    client::Client,
    connection::{Connection, Rows},
    journal::{Receipt, Receipts, Report, Stage},
    references::ORPHANS,
    transaction::Failure,
    transfers::{self, READS_OF_ALL},
};
use crate::{simulated_node::GROUP, transactions::checker::TransactionNumber};

/// Time between two audits of a node.
const AUDIT_INTERVAL: Duration = Duration::from_millis(500);

/// Converts a row that begins with its writer.
type ToReceipt = fn(&[i64]) -> Receipt;

/// The queries for all receipts.
const RECEIPTS: [(&str, ToReceipt); 4] = [
    ("TABLE ledger", |row| Receipt::Booking {
        account: row[1] as u8,
        replaced: row[2] as TransactionNumber,
        old_balance: row[3],
        new_balance: row[4],
    }),
    ("SELECT producer FROM jobs UNION ALL SELECT producer FROM finished", |_| Receipt::Job),
    ("TABLE finished", |row| Receipt::Finished { producer: row[1] as TransactionNumber }),
    ("SELECT writer, gate, number FROM tickets", |row| Receipt::Ticket { gate: row[1], number: row[2] }),
];

/// The content of one snapshot after all clients have stopped.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Audit {
    /// The id, writer and balance of each account.
    pub(super) accounts: Rows,
    /// The receipts of each transaction, sorted.
    pub(super) receipts: Receipts,
}

/// Reads all tables again and again, once all clients have stopped.
pub(super) async fn run(client: Client) {
    let audit = async move {
        loop {
            time::sleep(AUDIT_INTERVAL).await;
            if client.stage() != Stage::Auditing {
                continue;
            }
            match Box::pin(read_and_check(&client)).await {
                Ok(None) => {}
                Ok(Some(audit)) => client.report(Report::Audited(audit)),
                Err(Failure::Sql(error)) => {
                    client.report(Report::Note(format!("the audit has failed: {error}")));
                    client.report(Report::Failed(error));
                }
                Err(Failure::Violation(violation)) => client.report(Report::Violation(violation)),
            }
        }
    };
    let _: Option<()> = with_statement_threads(audit).await;
}

/// Returns `None` if the check of the tables has stayed incomplete.
async fn read_and_check(client: &Client) -> Result<Option<Audit>, Failure> {
    let mut connection = Connection::open(&client.engine, &client.store, &[]).await?;
    connection.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;

    let accounts = connection.query(READS_OF_ALL[0], &[]).await?;
    transfers::check_all(&accounts, client.plan.accounts())?;
    let orphans = connection.query(ORPHANS, &[]).await?;
    if !orphans.is_empty() {
        return Err(Failure::Violation(format!("the children of {orphans:?} have no parent")));
    }

    let mut receipts = Receipts::new();
    for (text, to_receipt) in RECEIPTS {
        for row in connection.query(text, &[]).await? {
            receipts.entry(row[0] as TransactionNumber).or_default().push(to_receipt(&row));
        }
    }
    receipts.values_mut().for_each(|receipts| receipts.sort_unstable());

    Ok(check_tables(client).await?.then_some(Audit { accounts, receipts }))
}

/// Compares each index with its table and each child with its parent, as `holdfast check sql` does. Returns false if the
/// check has stayed incomplete.
pub(super) async fn check_tables(client: &Client) -> Result<bool, Failure> {
    let tables = match Box::pin(client.engine.check_tables(&client.store, GROUP, &Principal::Node)).await {
        Ok(tables) => tables,
        Err(error) => {
            client.report(Report::Note(error.to_string()));
            return Ok(false);
        }
    };

    match tables.into_iter().find(|table| table.faults > 0) {
        Some(table) => Err(Failure::Violation(format!("in {}, {}", table.name, table.examples.join("; ")))),
        None => Ok(true),
    }
}
