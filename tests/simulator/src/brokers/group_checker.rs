//! Checks that a consumer group fences the former owners of a partition, and that a share group finishes each record once.

use std::collections::BTreeMap;

use super::checker::Checker;
use crate::topics::PARTITIONS;

/// Epoch and number of a member that has committed an offset.
type Owner = (i32, usize);

/// The furthest stage of a record in the share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Delivery {
    Acquired,
    /// A member has sent its acceptance.
    Accepting,
    /// Has the number of confirmed acceptances before this one.
    Accepted(usize),
}

#[derive(Default)]
pub(super) struct GroupChecker {
    owners: [Option<Owner>; PARTITIONS],
    has_last_commit: [bool; PARTITIONS],
    deliveries: [BTreeMap<usize, Delivery>; PARTITIONS],
    acceptances: usize,
}

impl GroupChecker {
    /// Returns the member with the highest epoch whose commit for a partition is confirmed.
    pub(super) fn owner(&self, partition: usize) -> Option<Owner> {
        self.owners[partition]
    }

    /// Checks a confirmed commit. `before` was the owner when the commit began.
    pub(super) fn on_commit(
        &mut self,
        partition: usize,
        before: Option<Owner>,
        own: Owner,
        is_last: bool,
    ) -> Result<(), String> {
        self.owners[partition] = self.owners[partition].max(Some(own));
        self.has_last_commit[partition] |= is_last;
        match before {
            Some(other) if other.1 != own.1 && other.0 >= own.0 => {
                Err(format!("the epoch and member {own:?} commit for partition {partition} after {other:?}"))
            }
            _ => Ok(()),
        }
    }

    /// Returns the number of confirmed acceptances.
    pub(super) fn acceptances(&self) -> usize {
        self.acceptances
    }

    /// Checks the records of a fetch that began after this number of acceptances.
    pub(super) fn on_acquired(
        &mut self,
        partition: usize,
        offsets: impl Iterator<Item = usize>,
        acceptances: usize,
    ) -> Result<(), String> {
        for offset in offsets {
            if matches!(self.deliveries[partition].entry(offset).or_insert(Delivery::Acquired), Delivery::Accepted(number) if *number < acceptances)
            {
                return Err(format!(
                    "offset {offset} of partition {partition} is delivered after its acceptance"
                ));
            }
        }
        Ok(())
    }

    pub(super) fn on_accepting(&mut self, partition: usize, offsets: impl Iterator<Item = usize>) {
        for offset in offsets {
            self.deliveries[partition]
                .entry(offset)
                .and_modify(|stage| *stage = Delivery::Accepting.max(*stage));
        }
    }

    pub(super) fn on_accepted(
        &mut self,
        partition: usize,
        offsets: impl Iterator<Item = usize>,
    ) -> Result<(), String> {
        for offset in offsets {
            if let Some(Delivery::Accepted(_)) =
                self.deliveries[partition].insert(offset, Delivery::Accepted(self.acceptances))
            {
                return Err(format!("offset {offset} of partition {partition} is accepted twice"));
            }
        }
        self.acceptances += 1;
        Ok(())
    }

    /// Checks the history after the consumers have read everything. Returns what must still happen, if there is anything.
    pub(super) fn check_end(&self, transactions: &Checker) -> Result<Option<String>, String> {
        for (partition, deliveries) in self.deliveries.iter().enumerate() {
            if !self.has_last_commit[partition] {
                return Ok(Some(format!("no member of the group commits for partition {partition}")));
            }
            for (offset, is_record) in transactions.records(partition).enumerate() {
                match (is_record, deliveries.get(&offset)) {
                    (true, None | Some(Delivery::Acquired)) => {
                        return Ok(Some(format!(
                            "the share group has not finished offset {offset} of partition {partition}"
                        )));
                    }
                    (false, Some(_)) => {
                        return Err(format!(
                            "the share group got offset {offset} of partition {partition}, which is not committed"
                        ));
                    }
                    _ => {}
                }
            }
        }
        Ok(None)
    }
}
