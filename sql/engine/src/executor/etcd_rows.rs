//! Reads and writes the rows of `etcd.kv`. Each read becomes a condition of the commit.

use std::collections::{BTreeMap, BTreeSet};

use api::{KeyInterval, KeyVersion, KeysCondition, Permission, ReadError};
use bytes::Bytes;
use core_types::{ErrorKind, ScanDirection};
use kv::KvError;
use sql_types::{SqlError, SqlState, count_bytes};

use super::{
    Executor,
    frame::{Flow, for_each},
    scan::RowVisitor,
};
use crate::{
    etcd_table::{interval_of, row_key, stored_row, write_of},
    interruption::{Interruption, RunResult, Wait},
};

/// Number of keys, and their size in bytes, after which an ascending scan passes on its rows and may stop.
const PAGE_KEYS: u64 = 256;
const PAGE_BYTES: usize = 256 << 10;

/// Size of the conditions that a transaction keeps, in bytes. No request to etcd is larger.
const MAX_CONDITION_BYTES: usize = 8 << 20;
/// Approximate memory use of a condition without its keys, in bytes.
const CONDITION_BYTES: usize = 128;

/// Rows by their keys, and the key of etcd from which a further page must be read.
type Page = (BTreeMap<Bytes, Bytes>, Option<Vec<u8>>);

/// The reads of etcd's keys that must still stand at the commit. They outlast a rollback to a savepoint.
#[derive(Default)]
pub(crate) struct EtcdReads {
    pub(crate) conditions: BTreeSet<KeysCondition>,
    bytes: usize,
}

impl EtcdReads {
    /// Returns the memory that the condition takes.
    fn add(&mut self, condition: KeysCondition) -> usize {
        let bytes =
            CONDITION_BYTES + condition.keys.start.len() + condition.keys.end.as_ref().map_or(0, Vec::len);
        let added = if self.is_complete() && self.conditions.insert(condition) { bytes } else { 0 };
        self.bytes += added;
        added
    }

    /// Returns `false` if there were too many reads to keep all.
    pub(crate) fn is_complete(&self) -> bool {
        self.bytes <= MAX_CONDITION_BYTES
    }
}

impl Executor<'_> {
    /// Returns the revision that all reads of the statement see. It has every change from before the statement.
    fn etcd_revision(&self) -> RunResult<i64> {
        if let Some(revision) = self.attempts.remembered.etcd_revision.get() {
            return Ok(revision);
        } else if !self.attempts.remembered.has_etcd_barrier.get() {
            self.wait(Wait::Etcd)?;
        }
        let revision = self.state.rights.etcd()?.revision();
        self.attempts.remembered.etcd_revision.set(Some(revision));
        Ok(revision)
    }

    /// Returns the row with this key.
    pub(super) fn read_etcd_key(&self, key: &[u8]) -> RunResult<Option<Bytes>> {
        let mut found = None;
        self.read_etcd_range((key, &[key, &[0]].concat()), ScanDirection::Forward, &mut |_, row| {
            found = Some(row);
            Ok(Flow::Continue)
        })?;
        Ok(found)
    }

    /// Visits the rows with `from <= key < to`, with the changes of this transaction.
    pub(super) fn read_etcd_range(
        &self,
        (from, to): (&[u8], &[u8]),
        direction: ScanDirection,
        visit: RowVisitor<'_>,
    ) -> RunResult<Flow> {
        let Some(mut keys) = interval_of(from, to) else { return Ok(Flow::Continue) };
        self.state.rights.require_keys(Permission::Read, &keys)?;
        loop {
            // The reservation lasts while the rows are visited.
            let mut memory = self.services.memory.reservation();
            let (mut rows, rest) = self.read_page(&keys, direction, &mut |bytes| memory.add(bytes))?;
            let end = rest.as_deref().map_or_else(|| to.to_vec(), row_key);
            for change in self.transaction().scan(&row_key(&keys.start), &end, self.tier)? {
                self.count_row()?;
                let (key, row) = change?;
                rows.insert(key, row);
            }
            let present = direction.arrange(rows.into_iter()).filter(|(_, row)| !row.is_empty());
            match (for_each(present, |(key, row)| visit(key, row))?, rest) {
                (Flow::Continue, Some(rest)) => keys.start = rest,
                (flow, _) => return Ok(flow),
            }
        }
    }

    /// Returns the first rows of `keys`. A descending scan gets all rows, because etcd reads only in ascending order.
    fn read_page(
        &self,
        keys: &KeyInterval,
        direction: ScanDirection,
        reserve: &mut dyn FnMut(usize) -> Result<(), SqlError>,
    ) -> RunResult<Page> {
        let (revision, mut rows, mut bytes) = (self.etcd_revision()?, BTreeMap::new(), 0);
        let mut add = |found: KeyVersion| -> RunResult<Option<Vec<u8>>> {
            if direction == ScanDirection::Forward && (rows.len() as u64 == PAGE_KEYS || bytes >= PAGE_BYTES)
            {
                return Ok(Some(found.key.to_vec()));
            }
            let size = CONDITION_BYTES + 2 * found.key.len() + found.value.len();
            self.count_row()?;
            count_bytes(size).and_then(|()| reserve(size))?;
            bytes += size;
            rows.insert(row_key(&found.key).into(), stored_row(&found)?);
            Ok(None)
        };
        let mut rest = Ok(None);
        let visit = &mut |found| {
            rest = add(found);
            matches!(rest, Ok(None))
        };
        self.state.rights.etcd()?.visit(keys, revision, self.tier, visit).map_err(read_error)?;
        let rest = rest?;
        let keys = KeyInterval { start: keys.start.clone(), end: rest.clone().or_else(|| keys.end.clone()) };
        let condition = KeysCondition { keys, revision, count: rows.len() as u64 };
        let writer = self.writer();
        let (reads, memory) = &mut *writer.rare.etcd_reads.lock();
        memory.get_or_insert_with(|| self.services.memory.reservation()).add(reads.add(condition))?;
        Ok((rows, rest))
    }

    /// Checks a change of the row with this key, and returns the value of its private key.
    pub(super) fn etcd_change(&self, key: &[u8], row: Option<Vec<u8>>) -> RunResult<Vec<u8>> {
        let (row, rights) = (row.unwrap_or_default(), &self.state.rights);
        let write = write_of(key, &row)?;
        rights.require_keys(Permission::Write, &KeyInterval::single(&write.key))?;
        if write.lease != 0 {
            self.etcd_revision()?;
            rights.authorize_lease(write.lease, self.tier)?.map_err(read_error)?;
        }
        Ok(row)
    }
}

fn read_error(error: ReadError) -> Interruption {
    let ReadError::Failed(cause) = &error else { return Interruption::NeedsThread };
    let (code, message) = match cause.kind {
        ErrorKind::NotFound => (SqlState::FOREIGN_KEY_VIOLATION, "the lease does not exist"),
        ErrorKind::PermissionDenied => {
            (SqlState::INSUFFICIENT_PRIVILEGE, "permission denied for the keys of the lease")
        }
        ErrorKind::Conflict => {
            (SqlState::SNAPSHOT_TOO_OLD, "etcd has compacted the revision of the statement")
        }
        _ => return KvError::from(error).into(),
    };
    SqlError::new(code, message).with_detail(cause.to_string()).into()
}
