//! Lets clients use a partition as a register with conditional writes, and checks that it is linearizable.
//!
//! The register is one row. Column `A` contains its version, and column `B` its value: the number of the operation that
//! wrote it. Each write increases the version by one. So the history has the same form as that of the registers of a
//! Raft group, and the same two checkers examine it. The version takes the place of the log index.
//!
//! The row contains only the last version. But every writer knows the value that it replaces. So the earlier versions
//! follow from the last one, one by one ([`RegisterChecker::versions`]).

use std::{collections::BTreeMap, sync::Arc};

use api::{CasCondition, PartitionRows};
use bytes::Bytes;
use core_types::{Cell, Error, Mutation, PartitionChange, TableId};
use runtime::sync::{Mutex, MutexGuard};

use super::partition::{A, B, Partition, clustering_of};
use crate::{
    history::{Op, OpAnswer, OpId, OpKind, OpOutcome},
    linearizability::{RegisterVersion, RegisterVersions, check_linearizable},
    porcupine_checker::check_with_porcupine,
};

/// Version and value of a register. A register that was never written has version 0 and value 0.
type RegisterContent = (u64, OpId);

/// Operations of the clients on the registers.
#[derive(Default)]
pub(crate) struct RegisterChecker {
    history: BTreeMap<OpId, Op>,
    replaced: ReplacedValues,
    /// Highest version of each register that a client has seen.
    newest: BTreeMap<u8, u64>,
}

/// For each version that an operation may have written: the value that it replaced. Shared with the conditions, which
/// the nodes evaluate.
#[derive(Clone, Default)]
struct ReplacedValues(Arc<Mutex<BTreeMap<RegisterContent, OpId>>>);

impl ReplacedValues {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<RegisterContent, OpId>> {
        self.0.lock()
    }
}

impl RegisterChecker {
    /// Returns the highest version of a register that a client has seen.
    pub(crate) fn newest_version(&self, register: u8) -> u64 {
        self.newest.get(&register).copied().unwrap_or(0)
    }

    /// Called before an operation is sent.
    pub(crate) fn begin(&mut self, op: Op) {
        self.history.insert(op.id, op);
    }

    /// Returns the condition of a write. If the register has the expected version, the condition returns the mutation
    /// that writes the next one.
    pub(crate) fn condition_of(&self, op: &Op, table: TableId) -> CasCondition {
        let (op, replaced) = (*op, self.replaced.clone());
        Box::new(move |timestamp, page| {
            let (version, value) = content_of(&page.partitions)?;
            if matches!(op.op_kind, OpKind::CompareAndSet { expected } if expected != version) {
                return Ok(None);
            }
            replaced.lock().insert((version + 1, op.id), value);
            let cell = |number: u64| Cell::live(timestamp, Bytes::copy_from_slice(&number.to_be_bytes()));
            let row = PartitionChange::Row {
                clustering: clustering_of(0),
                cells: vec![(A, cell(version + 1)), (B, cell(op.id))],
                elements: Vec::new(),
            };
            Ok(Some(Mutation { table, key: Partition::Register(op.key).key(), changes: vec![row] }))
        })
    }

    /// Called when a conditional write was answered. `found` is the content on which its condition was evaluated.
    ///
    /// # Errors
    /// If the condition was met, but nothing was written.
    pub(crate) fn on_write(
        &mut self,
        id: OpId,
        is_applied: bool,
        found: &[PartitionRows],
        moment: u64,
    ) -> Result<(), String> {
        let (version, value) = content_of(found).map_err(|error| error.to_string())?;
        let Some(op) = self.history.get_mut(&id) else { return Ok(()) };
        if is_applied {
            let answer = OpAnswer { index: version + 1, wrote: true, version: version + 1, value: id };
            self.end(id, moment, answer);
            return Ok(());
        }
        if !matches!(op.op_kind, OpKind::CompareAndSet { expected } if expected != version) {
            return Err(format!("{op}: wrote nothing, although the register had version {version}"));
        }
        // A write whose condition is not met is a read.
        op.op_kind = OpKind::Read;
        self.end(id, moment, OpAnswer { index: version, wrote: false, version, value });
        Ok(())
    }

    /// Called when a serial read was answered.
    ///
    /// # Errors
    /// If the answer is not the content of a register.
    pub(crate) fn on_read(&mut self, id: OpId, found: &[PartitionRows], moment: u64) -> Result<(), String> {
        let (version, value) = content_of(found).map_err(|error| error.to_string())?;
        self.end(id, moment, OpAnswer { index: version, wrote: false, version, value });
        Ok(())
    }

    fn end(&mut self, id: OpId, moment: u64, op_answer: OpAnswer) {
        let Some(op) = self.history.get_mut(&id) else { return };
        (op.answered, op.outcome) = (moment, OpOutcome::Answered(op_answer));
        let newest = self.newest.entry(op.key).or_default();
        *newest = op_answer.version.max(*newest);
    }

    /// Called when an operation was rejected, so that it has had no effect and will have none.
    pub(crate) fn on_rejected(&mut self, id: OpId, moment: u64) {
        if let Some(op) = self.history.get_mut(&id) {
            (op.answered, op.outcome) = (moment, OpOutcome::Rejected);
        }
    }

    /// Checks the history of one register. `found` contains its row after all operations have ended. Returns true if
    /// the history was short enough for the second checker.
    ///
    /// # Errors
    /// A description of the first violation.
    pub(crate) fn check(&self, register: u8, found: &[PartitionRows]) -> Result<bool, String> {
        let history: Vec<Op> = self.history.values().filter(|op| op.key == register).copied().collect();
        let last = content_of(found).map_err(|error| error.to_string())?;
        let in_words = |violation: String| format!("{}: {violation}", Partition::Register(register));
        let versions = RegisterVersions::from([(register, self.versions(last).map_err(in_words)?)]);
        check_linearizable(&history, &versions).map_err(in_words)?;
        match check_with_porcupine(&history) {
            Some(false) => Err(in_words("no order of operations explains what clients saw".to_owned())),
            verdict => Ok(verdict.is_some()),
        }
    }

    /// Returns all versions of a register, in ascending order. `last` is the newest one.
    fn versions(&self, last: RegisterContent) -> Result<Vec<RegisterVersion>, String> {
        let (replaced, mut versions) = (self.replaced.lock(), Vec::new());
        let (mut version, mut value) = last;
        while version > 0 {
            versions.push(RegisterVersion { index: version, value });
            let Some(before) = replaced.get(&(version, value)) else {
                return Err(format!("operation {value} has not written version {version}"));
            };
            (version, value) = (version - 1, *before);
        }
        versions.reverse();
        Ok(versions)
    }
}

fn content_of(found: &[PartitionRows]) -> Result<RegisterContent, Error> {
    let mut cells = found.iter().flat_map(|partition| &partition.rows).flat_map(|row| &row.cells);
    let mut number = |expected| match cells.next() {
        None => Ok(None),
        Some((column, Cell { value: Some(value), .. })) if *column == expected => {
            let bytes = <[u8; 8]>::try_from(&value[..]);
            let number = bytes.map(u64::from_be_bytes).map_err(|_| Error::corrupt("not a register"))?;
            Ok(Some(number))
        }
        Some(other) => Err(Error::corrupt(format!("unexpected cell of a register: {other:?}"))),
    };
    match (number(A)?, number(B)?) {
        (None, None) => Ok((0, 0)),
        (Some(version), Some(value)) => Ok((version, value)),
        _ => Err(Error::corrupt("a register has a version without a value")),
    }
}

#[cfg(test)]
mod tests {
    use api::{Page, Row};

    use super::*;

    const TABLE: TableId = TableId(1);

    /// Clients of register 0, whose row is in `page`.
    #[derive(Default)]
    struct Clients {
        checker: RegisterChecker,
        page: Page,
        moment: u64,
    }

    impl Clients {
        /// Makes a conditional write. A write without an answer takes effect too.
        fn write(&mut self, id: OpId, expected: u64, is_answered: bool) -> Result<(), String> {
            self.moment += 2;
            let op = Op {
                id,
                client: 0,
                key: 0,
                op_kind: OpKind::CompareAndSet { expected },
                asked: self.moment,
                answered: u64::MAX,
                outcome: OpOutcome::Unknown,
            };
            self.checker.begin(op);
            let before = self.page.clone();
            let written = self.checker.condition_of(&op, TABLE)(id as i64, &before).expect("a valid row");
            let is_applied = written.is_some();
            for change in written.into_iter().flat_map(|mutation| mutation.changes) {
                let PartitionChange::Row { clustering, cells, elements } = change else { continue };
                let rows = vec![Row { clustering, cells, elements }];
                self.page.partitions = vec![PartitionRows { key: Partition::Register(0).key(), rows }];
            }
            if !is_answered {
                return Ok(());
            }
            self.checker.on_write(id, is_applied, &before.partitions, self.moment + 1)
        }
    }

    #[test]
    fn every_version_is_found_again_from_the_last_one() {
        let mut clients = Clients::default();
        for (id, expected, is_answered) in [(11, 0, true), (12, 0, true), (13, 1, false), (14, 2, true)] {
            assert_eq!(clients.write(id, expected, is_answered), Ok(()));
        }
        assert_eq!(clients.checker.check(0, &clients.page.partitions), Ok(true));
        let values: Vec<OpId> =
            clients.checker.versions((3, 14)).expect("known").iter().map(|version| version.value).collect();
        assert_eq!(values, [11, 13, 14]);
        assert!(clients.checker.check(0, &[]).is_err(), "the register has lost its content");
    }

    #[test]
    fn a_lost_update_is_found() {
        let mut clients = Clients::default();
        assert_eq!(clients.write(11, 0, true), Ok(()));
        clients.page = Page::default();
        assert_eq!(clients.write(12, 0, true), Ok(()));
        assert!(clients.checker.check(0, &clients.page.partitions).is_err());
    }
}
