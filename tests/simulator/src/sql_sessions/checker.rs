//! Compares the journal of the clients with the tables at the end of a run.
//!
//! The receipts in the tables decide each unknown outcome. Their bookings are then the writes of the history, and the
//! [checker of transactions](crate::transactions::checker) searches that history for a cycle.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    audit::Audit,
    journal::{Journal, Receipt, Receipts},
};
use crate::{
    coverage::CoveragePoint,
    transactions::checker::{self, Accesses, Outcome, Read, RowVersion, TransactionNumber, Write},
};

/// Checks a run whose clients have stopped before the audit. Returns the coverage points of the unknown outcomes.
pub(super) fn check(journal: &mut Journal, audit: &Audit) -> Result<BTreeSet<CoveragePoint>, String> {
    let points = check_receipts(journal, &audit.receipts)?;
    check_tickets(&audit.receipts)?;

    for (number, receipts) in &audit.receipts {
        add_writes(&mut journal.history[*number].accesses, *number, receipts)?;
    }

    // The audit is the last reader, so it must have the newest version of each account.
    let auditor = journal.begin();
    for row in &audit.accounts {
        let version = RowVersion { writer: row[1] as TransactionNumber, amount: row[2] };
        journal.history[auditor].accesses.reads.push(Read {
            row: row[0] as u8,
            version,
            allows_updates: false,
        });
    }
    checker::check(&journal.history, &[]).map(|_| points)
}

/// Checks that each transaction has all its receipts or none, as its outcome says. Decides the unknown outcomes.
fn check_receipts(journal: &mut Journal, stored: &Receipts) -> Result<BTreeSet<CoveragePoint>, String> {
    if let Some((writer, receipts)) = stored.range(journal.history.len()..).next() {
        return Err(format!("no transaction has the number {writer}, but the tables have {receipts:?}"));
    }

    let mut points = BTreeSet::new();
    for number in 0..journal.history.len() {
        let found = stored.get(&number).map_or(&[][..], Vec::as_slice);
        let mut announced = journal.receipts.get(&number).cloned().unwrap_or_default();
        announced.sort_unstable();

        // Without an answer, the client knows only how many receipts its statement adds.
        let unanswered = journal.unanswered.get(&number).copied();
        let is_complete = unanswered.map_or(found == announced, |count| found.len() == count);
        let outcome = journal.history[number].outcome;
        let is_right = match outcome {
            Outcome::Committed => is_complete,
            Outcome::Aborted => found.is_empty(),
            Outcome::Unknown => is_complete || found.is_empty(),
        };
        if !is_right {
            return Err(format!(
                "transaction {number} has the outcome {outcome:?} and has announced {announced:?}, but the tables have {found:?}"
            ));
        }

        if outcome == Outcome::Unknown && !found.is_empty() {
            journal.history[number].outcome = Outcome::Committed;
            journal.end(number);
            points.insert(CoveragePoint::SqlUnknownTookEffect);
        } else if outcome == Outcome::Unknown && !announced.is_empty() {
            points.insert(CoveragePoint::SqlUnknownLeftNoTrace);
        }
    }
    Ok(points)
}

/// Checks that the tickets of each gate have the numbers from 1 on, each once.
fn check_tickets(stored: &Receipts) -> Result<(), String> {
    let mut gates = BTreeMap::<i64, Vec<(i64, TransactionNumber)>>::new();
    for (writer, receipts) in stored {
        for receipt in receipts {
            if let Receipt::Ticket { gate, number } = *receipt {
                gates.entry(gate).or_default().push((number, *writer));
            }
        }
    }

    for (gate, mut tickets) in gates {
        tickets.sort_unstable();
        if let Some((expected, (number, writer))) =
            (1..).zip(tickets).find(|(expected, it)| it.0 != *expected)
        {
            return Err(format!(
                "transaction {writer} has drawn the ticket {number} of gate {gate} instead of {expected}"
            ));
        }
    }
    Ok(())
}

/// Adds the writes that the bookings of the transaction `writer` show.
fn add_writes(
    accesses: &mut Accesses,
    writer: TransactionNumber,
    receipts: &[Receipt],
) -> Result<(), String> {
    let mut added = BTreeMap::<u8, i64>::new();
    for receipt in receipts {
        let Receipt::Booking { account, replaced, old_balance, new_balance } = *receipt else { continue };
        *added.entry(account).or_default() += new_balance - old_balance;
        if replaced == writer {
            continue;
        }

        // The first update of an account follows the version that it replaces, whatever the isolation level is.
        let version = RowVersion { writer: replaced, amount: old_balance };
        accesses.reads.push(Read { row: account, version, allows_updates: true });
        if accesses.writes.insert(account, Write { replaces: replaced, amount: old_balance }).is_some() {
            return Err(format!(
                "transaction {writer} has replaced two versions of one account: {receipts:?}"
            ));
        }
    }

    for (account, write) in &mut accesses.writes {
        write.amount += added[account];
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Outcome::*, *};

    const TICKET: Receipt = Receipt::Ticket { gate: 0, number: 1 };

    /// Returns the booking that adds 1 to the version of account 0 whose writer is `replaced`.
    fn booking(replaced: TransactionNumber) -> Receipt {
        let old_balance = 10 + replaced as i64;
        Receipt::Booking { account: 0, replaced, old_balance, new_balance: old_balance + 1 }
    }

    /// Checks transactions that have each announced one receipt, of which the tables have the given number of copies.
    fn is_correct(transactions: &[(Outcome, Receipt, usize)], accounts: &[[i64; 3]]) -> bool {
        let mut journal = Journal::default();
        let mut audit =
            Audit { accounts: accounts.iter().map(|row| row.to_vec()).collect(), ..Audit::default() };
        for &(outcome, receipt, copies) in transactions {
            let number = journal.begin();
            journal.history[number].outcome = outcome;
            journal.receipts.insert(number, vec![receipt]);
            audit.receipts.insert(number, vec![receipt; copies]);
        }
        check(&mut journal, &audit).is_ok()
    }

    #[test]
    fn lost_repeated_and_aborted_receipts_are_found() {
        for (outcome, allowed) in
            [(Committed, [false, true]), (Aborted, [true, false]), (Unknown, [true, true])]
        {
            let verdicts = [0, 1, 2].map(|copies| is_correct(&[(outcome, Receipt::Job, copies)], &[]));
            assert_eq!(verdicts, [allowed[0], allowed[1], false], "{outcome:?}");
        }
    }

    #[test]
    fn a_ticket_that_was_drawn_twice_is_found() {
        assert!(is_correct(&[(Committed, TICKET, 1), (Unknown, TICKET, 0)], &[]));
        assert!(!is_correct(&[(Committed, TICKET, 1), (Unknown, TICKET, 1)], &[]));
    }

    #[test]
    fn lost_updates_and_bookings_without_their_update_are_found() {
        let first = (Committed, booking(0), 1);
        assert!(is_correct(&[first, (Unknown, booking(1), 1)], &[[0, 2, 12]]));
        assert!(!is_correct(&[first, (Committed, booking(0), 1)], &[[0, 2, 11]]));
        assert!(!is_correct(&[first, (Unknown, booking(1), 1)], &[[0, 1, 11]]));
        assert!(!is_correct(&[first, (Unknown, booking(1), 0)], &[[0, 2, 12]]));
    }
}
