//! Checks that counters lose no addition and count none twice.
//!
//! Each addition adds 1 to one counter of a row, and a random number to a second one. The first counter shows *how
//! many* additions took effect. The second shows *which*: only the sum of the right ones gives its value. So an
//! addition that was counted twice is found even if another one was lost.

use std::collections::{BTreeMap, BTreeSet};

use api::PartitionRows;
use core_types::{ColumnId, Element};

use super::{
    cell_checker::WriteResult,
    partition::{A, B, ROWS, clustering_of},
};
use crate::history::OpId;

/// Maximum number of uncertain additions to a row for which the checker looks for the sum of the right ones. The search
/// takes about `2^(n / 2)` steps.
const SEARCHED_MAX: usize = 24;

#[derive(Default)]
pub(crate) struct CounterChecker {
    additions: BTreeMap<OpId, Addition>,
    /// For each read in progress: for each row, the number of additions that it must find.
    reads: BTreeMap<OpId, [usize; ROWS as usize]>,
}

/// An addition to the two counters of a row.
struct Addition {
    row: u8,
    /// Number that is added to the second counter.
    number: i64,
    outcome: WriteResult,
}

impl Addition {
    /// Returns true if more than `others` owners are certain to have the addition.
    fn is_stored_beyond(&self, others: usize) -> bool {
        matches!(self.outcome, WriteResult::Stored(owners) if owners > others)
    }
}

impl CounterChecker {
    /// Called before an addition is sent.
    pub(crate) fn begin_write(&mut self, op: OpId, row: u8, number: i64) {
        self.additions.insert(op, Addition { row, number, outcome: WriteResult::Unknown });
    }

    /// Called with the outcome of an addition.
    pub(crate) fn end_write(&mut self, op: OpId, outcome: WriteResult) {
        if let Some(addition) = self.additions.get_mut(&op) {
            addition.outcome = outcome;
        }
    }

    /// Called before all counters are read. `others` is the number of owners that the read does not ask.
    pub(crate) fn begin_read(&mut self, op: OpId, others: usize) {
        let mut least = [0; ROWS as usize];
        for addition in self.additions.values().filter(|addition| addition.is_stored_beyond(others)) {
            least[usize::from(addition.row)] += 1;
        }
        self.reads.insert(op, least);
    }

    /// Checks the answer to a read.
    ///
    /// # Errors
    /// If the read has missed an addition, or has found more than there are.
    pub(crate) fn end_read(&mut self, op: OpId, found: &[PartitionRows]) -> Result<(), String> {
        let Some(least) = self.reads.remove(&op) else { return Ok(()) };
        for (row, least) in (0..ROWS).zip(least) {
            let (count, _) = counters_of(found, row)?;
            let most = self.possible(row).count();
            if !(least as i64..=most as i64).contains(&count) {
                return Err(format!(
                    "read {op}: row {row} counts {count} additions, but there are {least} to {most}"
                ));
            }
        }
        Ok(())
    }

    /// Checks the counters after all additions have ended and the owners have exchanged everything. `lost` is the
    /// number of owners that have lost their data.
    ///
    /// # Errors
    /// A description of the first wrong counter.
    pub(crate) fn check(&self, found: &[PartitionRows], lost: usize) -> Result<(), String> {
        for row in 0..ROWS {
            let (certain, uncertain): (Vec<&Addition>, Vec<&Addition>) =
                self.possible(row).partition(|addition| addition.is_stored_beyond(lost));
            let (count, sum) = counters_of(found, row)?;
            let expected = certain.iter().fold(0, |sum: i64, addition| sum.wrapping_add(addition.number));
            let numbers: Vec<i64> = uncertain.iter().map(|addition| addition.number).collect();
            let rest = (count - certain.len() as i64, sum.wrapping_sub(expected));
            if !(0..=numbers.len() as i64).contains(&rest.0) || !is_sum_of(&numbers, rest) {
                let certain = certain.len();
                return Err(format!(
                    "row {row} of the counters counts {count} additions with the sum {sum}, but {certain} \
                     with the sum {expected} are certain, and these may have taken effect: {numbers:?}"
                ));
            }
        }
        Ok(())
    }

    /// Returns the additions to a row that may have taken effect.
    fn possible(&self, row: u8) -> impl Iterator<Item = &Addition> {
        let additions = self.additions.values();
        additions.filter(move |addition| addition.row == row && addition.outcome != WriteResult::Rejected)
    }
}

/// Returns both counters of a row. The value of a counter is the sum of its elements.
fn counters_of(found: &[PartitionRows], row: u8) -> Result<(i64, i64), String> {
    let clustering = clustering_of(row);
    let rows = found.iter().flat_map(|partition| &partition.rows).filter(|row| row.clustering == clustering);
    let elements: Vec<&Element> = rows.flat_map(|row| &row.elements).collect();
    let value_of = |column: ColumnId| {
        let mut sum = 0_i64;
        for Element { key, cell, .. } in elements.iter().filter(|element| element.column == column) {
            let subtotal = cell.value.as_deref().and_then(|value| <[u8; 8]>::try_from(value).ok());
            let subtotal = subtotal.ok_or_else(|| format!("the subtotal {key:?} of a counter is damaged"))?;
            sum = sum.wrapping_add(i64::from_be_bytes(subtotal));
        }
        Ok::<i64, String>(sum)
    };
    Ok((value_of(A)?, value_of(B)?))
}

/// Returns true if some of `numbers` have this count and this sum. Also returns true if there are too many numbers to
/// search.
fn is_sum_of(numbers: &[i64], (count, sum): (i64, i64)) -> bool {
    if numbers.len() > SEARCHED_MAX {
        return true;
    }
    let (one, other) = numbers.split_at(numbers.len() / 2);
    let others = sums(other);
    sums(one).iter().any(|(part, part_sum)| others.contains(&(count - part, sum.wrapping_sub(*part_sum))))
}

/// Returns the count and the sum of each subset.
fn sums(numbers: &[i64]) -> BTreeSet<(i64, i64)> {
    let mut sums = BTreeSet::from([(0, 0)]);
    for number in numbers {
        let with_number: Vec<_> =
            sums.iter().map(|(count, sum): &(i64, i64)| (count + 1, sum.wrapping_add(*number))).collect();
        sums.extend(with_number);
    }
    sums
}

#[cfg(test)]
mod tests {
    use api::Row;
    use bytes::Bytes;
    use core_types::Cell;

    use super::*;
    use crate::rows::partition::Partition;

    /// Returns row 0 with these counters, each stored as two subtotals.
    fn counters(count: i64, sum: i64) -> Vec<PartitionRows> {
        let element = |column, node: u8, subtotal: i64| Element {
            column,
            key: Bytes::copy_from_slice(&[node]),
            cell: Cell::live(5, Bytes::copy_from_slice(&subtotal.to_be_bytes())),
        };
        let elements = vec![
            element(A, 1, count - 1),
            element(A, 2, 1),
            element(B, 1, sum.wrapping_sub(7)),
            element(B, 2, 7),
        ];
        let rows = vec![Row { clustering: clustering_of(0), cells: Vec::new(), elements }];
        vec![PartitionRows { key: Partition::Counters.key(), rows }]
    }

    #[test]
    fn only_the_sum_of_possible_additions_is_correct() {
        let mut checker = CounterChecker::default();
        let outcomes =
            [WriteResult::Stored(2), WriteResult::Unknown, WriteResult::Unknown, WriteResult::Rejected];
        for ((op, number), outcome) in (1..).zip([100, 20, 3, 5_000]).zip(outcomes) {
            checker.begin_write(op, 0, number);
            checker.end_write(op, outcome);
        }
        let check = |count, sum, lost| checker.check(&counters(count, sum), lost).is_ok();
        for (count, sum) in [(1, 100), (2, 120), (2, 103), (3, 123)] {
            assert!(check(count, sum, 0), "{count} additions with the sum {sum}");
        }
        assert!(!check(0, 0, 0), "the acknowledged addition is lost");
        assert!(!check(2, 200, 0), "the acknowledged addition was counted twice");
        assert!(!check(3, 140, 0), "an uncertain addition was counted twice");
        assert!(!check(2, 5_100, 0), "the rejected addition was counted");
        assert!(!check(0, 0, 1), "one of two owners still has the addition");
        assert!(check(0, 0, 2), "both owners have lost their data");
    }

    #[test]
    fn a_read_finds_the_additions_that_enough_owners_have() {
        let mut checker = CounterChecker::default();
        checker.begin_write(1, 0, 100);
        checker.end_write(1, WriteResult::Stored(2));
        let mut read = |others, count| {
            checker.begin_read(9, others);
            checker.end_read(9, &counters(count, 0)).is_ok()
        };
        assert!(read(1, 1) && !read(1, 0) && !read(1, 2));
        assert!(read(2, 0));
    }
}
