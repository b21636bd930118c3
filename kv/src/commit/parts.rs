//! Reads the changes of a transaction in parts, each of which fits into one entry.

use std::sync::Arc;

use api::{ReadTier, ScanDirection};
use bytes::Bytes;
use replicated_state::read_blocking;

use crate::{
    error::KvError,
    formats::{entry::Write, queries::bound_after},
    group_link::GroupLink,
    ranges::Range,
    uncommitted::{changes::Changes, write_map::entry_bytes},
};

/// Selects the changes with `from <= key < to` that a part may have.
#[derive(Clone)]
pub(crate) struct PartLimits {
    /// `true` selects the keys under new prefixes, and `false` all others.
    pub(crate) has_new_keys: bool,
    pub(crate) from: Bytes,
    pub(crate) to: Bytes,
    pub(crate) max_keys: usize,
    /// Maximum size of a part. A single change may be larger.
    pub(crate) max_bytes: usize,
}

/// Changes in ascending order.
#[derive(Default)]
pub(crate) struct Part {
    pub(crate) changes: Vec<(Bytes, Option<Bytes>)>,
    /// Size of `changes`, plus the size of the first change that did not fit.
    pub(crate) bytes: usize,
}

impl Part {
    pub(crate) fn writes(&self) -> Vec<Write<'_>> {
        self.changes.iter().map(|(key, value)| (&key[..], value.as_deref())).collect()
    }

    /// Returns the bound from which the next part continues. Returns `None` if this one is empty.
    pub(crate) fn end(&self) -> Option<Bytes> {
        self.changes.last().map(|(key, _)| bound_after(ScanDirection::Forward, key))
    }
}

impl PartLimits {
    /// Selects the changes in `range` that are not under new prefixes.
    pub(crate) fn of_writes(range: &Range, max_keys: usize, max_bytes: usize) -> PartLimits {
        let from = range.start.clone();
        let to = Bytes::copy_from_slice(range.limit());
        PartLimits { has_new_keys: false, from, to, max_keys, max_bytes }
    }

    /// Reads the first part: from memory, or else on a thread that may wait for the disk.
    pub(crate) async fn read<C: AsRef<Changes> + Send + Sync + 'static>(
        &self,
        link: &GroupLink,
        source: &Arc<C>,
    ) -> Result<Part, KvError> {
        match self.take(C::as_ref(source), ReadTier::Memory) {
            Err(KvError::WouldBlock) => {
                let limits = self.clone();
                let source = source.clone();
                read_blocking(&link.node.replica.store(), move |_| {
                    limits.take(C::as_ref(&source), ReadTier::Disk)
                })
                .await?
            }
            outcome => outcome,
        }
    }

    fn take(&self, changes: &Changes, tier: ReadTier) -> Result<Part, KvError> {
        let found = match self.has_new_keys {
            true => changes.scan_new_keys(ScanDirection::Forward, &self.from, &self.to, tier)?,
            false => changes.writes.scan(ScanDirection::Forward, &self.from, &self.to, tier)?,
        };
        let mut part = Part::default();
        for change in
            found.filter(|change| !(self.has_new_keys && matches!(change, Ok((_, None))))).take(self.max_keys)
        {
            let (key, value) = change?;
            part.bytes += entry_bytes(&key, value.as_deref());
            if part.bytes > self.max_bytes && !part.changes.is_empty() {
                break;
            }
            part.changes.push((key, value));
        }
        Ok(part)
    }
}
