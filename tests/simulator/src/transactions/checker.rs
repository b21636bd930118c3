//! Checks that a history of transactions is strictly serializable, using only the clients' observations.
//!
//! Each version of a row names its writer, and each writer has read the version that it replaces. So the order of
//! all versions is known. A transaction must follow the writers of the versions that it read, and precede the
//! writers that replaced them. It must also follow all transactions that ended before it began. The history is correct
//! if this graph has no cycle (Adya, 1999).
//!
//! A partition must have exactly the records of the transactions that took effect. Their order adds edges to the graph.

use std::collections::BTreeMap;

/// Position of a transaction in the history. The first transaction stands for the empty initial state.
pub(crate) type TransactionNumber = usize;

/// A version of a row. The amount 0 stands for a deleted row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RowVersion {
    pub(crate) writer: TransactionNumber,
    pub(crate) amount: i64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Read {
    pub(crate) row: u8,
    pub(crate) version: RowVersion,
    /// True if the reader demands only that the row is not deleted.
    pub(crate) allows_updates: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    /// Writer of the replaced version.
    pub(crate) replaces: TransactionNumber,
    pub(crate) amount: i64,
}

/// A record in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DeliveredRecord {
    pub(crate) writer: TransactionNumber,
    /// Position in the writer's [`Accesses::records`].
    pub(crate) sequence: usize,
}

/// The reads and writes of the finished statements of a transaction. Reads of its own writes are left out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Accesses {
    pub(crate) reads: Vec<Read>,
    pub(crate) writes: BTreeMap<u8, Write>,
    /// The partition of each record that the transaction has added.
    pub(crate) records: Vec<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The client has not asked for a commit, or was told that the commit has failed.
    #[default]
    Aborted,
    Unknown,
    Committed,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Transaction {
    pub(crate) accesses: Accesses,
    pub(crate) outcome: Outcome,
    /// Number of transactions that had begun when this one ended with a known outcome.
    pub(crate) ended_before: Option<TransactionNumber>,
}

/// Checks a history whose transactions are in the order of their beginning, and whose last ones have read all rows.
/// Returns for each transaction whether it took effect. The others count as transactions that only read.
pub(crate) fn check(
    history: &[Transaction],
    partitions: &[Vec<DeliveredRecord>],
) -> Result<Vec<bool>, String> {
    let mut took_effect: Vec<bool> = history.iter().map(|it| it.outcome == Outcome::Committed).collect();
    for (reader, Read { row, version, .. }) in reads(history).filter(|(_, read)| read.version.writer > 0) {
        let writer = &history[version.writer];
        let written = writer.accesses.writes.get(&row).map(|write| write.amount);
        if writer.outcome == Outcome::Aborted || written != Some(version.amount) {
            return Err(format!(
                "transaction {reader} has read {version:?} of row {row}, which was not committed: {writer:?}"
            ));
        }
        took_effect[version.writer] = true;
    }
    check_records(history, partitions, &mut took_effect)?;
    let mut successors = BTreeMap::new();
    for (writer, transaction) in history.iter().enumerate().filter(|(writer, _)| took_effect[*writer]) {
        for (row, Write { replaces, amount }) in &transaction.accesses.writes {
            if let Some((other, _)) = successors.insert((*row, *replaces), (writer, *amount)) {
                return Err(format!(
                    "transactions {other} and {writer} have both replaced row {row} of transaction {replaces}"
                ));
            }
        }
    }
    // The vertex `count + n` is the moment at which transaction `n` began.
    let count = history.len();
    let mut predecessors = vec![Vec::new(); 2 * count + 1];
    for (number, transaction) in history.iter().enumerate() {
        predecessors[number].push(count + number);
        predecessors[count + number + 1].push(count + number);
        if let Some(later) = transaction.ended_before {
            predecessors[count + later].push(number);
        }
    }
    for (reader, Read { row, version, allows_updates }) in reads(history) {
        predecessors[reader].push(version.writer);
        let successor_of = |writer| successors.get(&(row, writer)).copied();
        let mut later =
            std::iter::successors(successor_of(version.writer), |it| successor_of(it.0)).take(count);
        if let Some((writer, _)) = later.find(|(_, amount)| !allows_updates || *amount == 0)
            && writer != reader
        {
            predecessors[writer].push(reader);
        }
    }
    for pair in
        partitions.iter().flat_map(|records| records.windows(2)).filter(|it| it[0].writer != it[1].writer)
    {
        predecessors[pair[1].writer].push(pair[0].writer);
    }
    let Some(cycle) = find_cycle(&predecessors) else { return Ok(took_effect) };
    let members = cycle.into_iter().filter(|vertex| *vertex < count);
    let members: Vec<_> = members.map(|number| format!("{number}: {:?}", history[number])).collect();
    Err(format!(
        "each of these transactions must precede the next, and the last the first: {}",
        members.join("; ")
    ))
}

/// Checks that each transaction has all its records in the partitions, once and in order, or none and no other effect.
fn check_records(
    history: &[Transaction],
    partitions: &[Vec<DeliveredRecord>],
    took_effect: &mut [bool],
) -> Result<(), String> {
    let mut found = vec![Vec::new(); history.len()];
    for (partition, records) in partitions.iter().enumerate() {
        records.iter().for_each(|record| found[record.writer].push((partition, record.sequence)));
    }
    for (number, (transaction, found)) in history.iter().zip(found).enumerate() {
        took_effect[number] |= transaction.outcome == Outcome::Unknown && !found.is_empty();
        let mut expected = Vec::from_iter(transaction.accesses.records.iter().copied().zip(0..));
        expected.retain(|_| took_effect[number]);
        expected.sort_unstable();
        if found != expected {
            return Err(format!(
                "transaction {number} has the records {found:?} (partition, sequence) instead of {expected:?}: {transaction:?}"
            ));
        }
    }
    Ok(())
}

fn reads(history: &[Transaction]) -> impl Iterator<Item = (TransactionNumber, Read)> {
    history
        .iter()
        .enumerate()
        .flat_map(|(reader, it)| it.accesses.reads.iter().map(move |read| (reader, *read)))
}

/// Returns the vertices of a cycle, each before its successor.
fn find_cycle(predecessors: &[Vec<usize>]) -> Option<Vec<usize>> {
    let (mut visited_edges, mut is_on_path) = (vec![0; predecessors.len()], vec![false; predecessors.len()]);
    for start in 0..predecessors.len() {
        let mut path = vec![start];
        while let Some(&vertex) = path.last() {
            is_on_path[vertex] = true;
            let Some(&next) = predecessors[vertex].get(visited_edges[vertex]) else {
                is_on_path[vertex] = false;
                path.pop();
                continue;
            };
            if is_on_path[next] {
                return Some(path.into_iter().rev().take_while(|it| *it != next).chain([next]).collect());
            }
            visited_edges[vertex] += 1;
            path.push(next);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{Outcome::*, *};

    /// Returns a transaction that reads `(row, writer)` and sets the rows `written` to 1.
    fn transaction(read: &[(u8, usize)], written: &[u8], outcome: Outcome) -> Transaction {
        let mut accesses = Accesses::default();
        for &(row, writer) in read {
            let version = RowVersion { writer, amount: i64::from(writer > 0) };
            accesses.reads.push(Read { row, version, allows_updates: false });
            if written.contains(&row) {
                accesses.writes.insert(row, Write { replaces: writer, amount: 1 });
            }
        }
        Transaction { accesses, outcome, ended_before: None }
    }

    fn is_correct(first: &Transaction, second: &Transaction) -> bool {
        check(&[Transaction::default(), first.clone(), second.clone()], &[]).is_ok()
    }

    #[test]
    fn anomalies_are_found() {
        let writer = |outcome| transaction(&[(0, 0), (1, 0)], &[0], outcome);
        let (reader, stale) = (transaction(&[(0, 1)], &[], Aborted), transaction(&[(0, 0)], &[], Committed));
        assert!(is_correct(&writer(Committed), &reader) && is_correct(&writer(Unknown), &reader));
        assert!(!is_correct(&writer(Aborted), &reader), "read of an aborted write");
        assert!(is_correct(&writer(Committed), &writer(Unknown)));
        assert!(!is_correct(&writer(Committed), &writer(Committed)), "lost update");
        assert!(is_correct(&writer(Committed), &stale));
        assert!(
            !is_correct(&Transaction { ended_before: Some(2), ..writer(Committed) }, &stale),
            "stale read"
        );
        let half = transaction(&[(0, 1), (1, 0)], &[], Committed);
        assert!(!is_correct(&transaction(&[(0, 0), (1, 0)], &[0, 1], Unknown), &half), "half a commit");
        let mut skewed = transaction(&[(0, 0), (1, 0)], &[1], Committed);
        assert!(!is_correct(&writer(Committed), &skewed), "write skew");
        skewed.accesses.reads[0].allows_updates = true;
        assert!(is_correct(&writer(Committed), &skewed));
    }

    #[test]
    fn missing_repeated_and_reordered_records_are_found() {
        let is_correct = |outcome, writers: &[TransactionNumber]| {
            let mut history = [
                Transaction::default(),
                transaction(&[(0, 0)], &[0], Committed),
                transaction(&[(0, 1)], &[], outcome),
            ];
            history[1..].iter_mut().for_each(|transaction| transaction.accesses.records.push(0));
            check(
                &history,
                &[writers.iter().map(|&writer| DeliveredRecord { writer, sequence: 0 }).collect()],
            )
            .is_ok()
        };
        assert!(is_correct(Committed, &[1, 2]) && is_correct(Unknown, &[1, 2]) && is_correct(Unknown, &[1]));
        for (outcome, writers) in
            [(Committed, &[1][..]), (Aborted, &[1, 2]), (Committed, &[1, 2, 2]), (Committed, &[2, 1])]
        {
            assert!(!is_correct(outcome, writers), "{outcome:?} {writers:?}");
        }
    }
}
