//! Draws numbered tickets under a row lock, as programs do at READ COMMITTED.
//!
//! ```text
//! u                     the locked row, which only some holders write
//! v | ticket | writer   a ticket
//! ```
//! A holder reads the highest ticket without a conflict check, and writes a key of its own. So only the lock keeps the tickets distinct.

use api::{ReadTier, ScanDirection};
use kv::{KvError, KvTransaction, LockMode};

use super::statement::Failure;

/// See [`kv::Settings::lock_fence`]. It is below all splits.
pub(super) const LOCK_FENCE: &[u8] = b"f";
const LOCKED_ROW: &[u8] = b"u";
const TICKETS: &[u8] = b"v";
const TICKETS_END: &[u8] = b"w";

fn ticket_of(key: &[u8]) -> u32 {
    u32::from_be_bytes(*key[TICKETS.len()..].first_chunk().expect("only `draw` writes these keys"))
}

/// Takes the lock, and writes the next ticket. The caller commits.
pub(super) async fn draw(transaction: &mut KvTransaction, writes_row: bool) -> Result<(), KvError> {
    transaction.rely_on_locks();
    // A release that arrives late must not undo the next request.
    let savepoint = transaction.savepoint();
    transaction.lock(&[(TICKETS.to_vec(), LockMode::Share)], true).await?;
    transaction.release_locks(savepoint);
    transaction.lock(&[(LOCKED_ROW.to_vec(), LockMode::Update)], true).await?;
    // The next statement of a session begins in this way.
    transaction.barrier().await?;
    transaction.refresh().await?;
    // Like `FOR UPDATE`, the holder checks its row. A writer that has lost the lock may still commit before this holder.
    transaction.check_key(LOCKED_ROW);
    let highest = loop {
        let descending = transaction.scan_in(ScanDirection::Backward, TICKETS, TICKETS_END, ReadTier::Disk);
        match descending.and_then(|mut keys| keys.next().transpose()) {
            Err(KvError::WouldBlock) => _ = transaction.fetch_missing().await?,
            highest => break highest?,
        }
    };
    if writes_row {
        transaction.delete(LOCKED_ROW.to_vec())?;
    }
    let ticket = highest.map_or(0, |(key, _)| ticket_of(&key) + 1);
    transaction.put([TICKETS, &ticket.to_be_bytes(), &transaction.id().to_be_bytes()].concat(), Vec::new())
}

/// Checks that each ticket was drawn once. Returns the number of keys that tickets and fences account for.
pub(super) fn audit(transaction: &KvTransaction) -> Result<usize, Failure> {
    let read = |from, to| transaction.scan(from, to, ReadTier::Disk)?.collect::<Result<Vec<_>, _>>();
    let tickets = read(TICKETS, TICKETS_END)?;
    for (expected, ticket) in (0..).zip(tickets.iter().map(|(key, _)| ticket_of(key))) {
        if ticket != expected {
            return Err(Failure::Violation(format!(
                "a holder of the lock has drawn the ticket {ticket} instead of {expected}"
            )));
        }
    }
    Ok(tickets.len() + read(LOCK_FENCE, b"g")?.len())
}
