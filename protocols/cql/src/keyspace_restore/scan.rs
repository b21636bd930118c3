//! Reads all rows of a table from all replicas that are present, as steps for another store.
//!
//! A quorum would not be enough, because a write at the level `ONE` may be on any single replica.

use api::{
    Action, ChangeStage, Consistency, Keyspace, Principal, ReadRequest, ReplicationFactors, Resource, Ring,
    RingRange, Selection, Store, Table, future_of,
};
use core_types::{Error, NodeId, PagePosition, TableId, Token};

use super::{
    levels::{self, OwnerCount},
    row_parts::PartEncoder,
    step::KeyspaceStep,
};

/// Size of the rows that are read at once, in bytes. A single row may be larger.
const PAGE_BYTES: usize = 512 << 10;

/// Reads the rows of one table, page by page.
pub struct RowPartScan {
    table: TableId,
    name: String,
    /// First token, last token and level of the ranges that are not read completely. The last range is read first.
    ranges: Vec<(Token, Token, Consistency)>,
    after: Option<PagePosition>,
    encoder: PartEncoder,
    rows: u64,
    lacks_rows: bool,
}

impl RowPartScan {
    /// Prepares the scan of a table in a store of which only the nodes `present` run.
    pub fn new(keyspace: &Keyspace, table: &Table, present: &[NodeId]) -> RowPartScan {
        let (mut ranges, mut lacks_rows) = (Vec::<(Token, Token, Consistency)>::new(), false);
        for (first, range) in keyspace.ring.ranges_with_first() {
            match (level_for(&keyspace.ring, range, present), ranges.last_mut()) {
                (None, _) => lacks_rows = true,
                (Some(level), Some((_, last, previous))) if *previous == level && *last == first - 1 => {
                    *last = range.last;
                }
                (Some(level), _) => ranges.push((first, range.last, level)),
            }
        }
        let (name, encoder) = (table.name.clone(), PartEncoder::new(table));
        RowPartScan { table: table.id, name, ranges, after: None, encoder, rows: 0, lacks_rows }
    }

    /// Returns whether the scan skips ranges of tokens, because none of their owners is present.
    pub fn lacks_rows(&self) -> bool {
        self.lacks_rows
    }

    /// Reads the next page, and returns the steps that are complete with it. Returns `None` after the last page.
    /// `now_seconds` decides which cells have expired.
    ///
    /// # Errors
    /// Those of [`api::Tables::read`]. After a transient error, the call may be repeated.
    pub async fn next_steps(
        &mut self,
        store: &Store,
        now_seconds: u32,
    ) -> Result<Option<Vec<KeyspaceStep>>, Error> {
        let Some(&(first, last, consistency)) = self.ranges.last() else { return Ok(None) };
        let read = ReadRequest {
            table: self.table,
            selection: Selection::Tokens { first, last },
            after: self.after.clone(),
            columns: None,
            limit_rows: usize::MAX,
            limit_bytes: PAGE_BYTES,
            now_seconds,
            consistency,
        };
        let permit =
            store.authorizer.authorize(&Principal::Node, Action::Read, Resource::Table(self.table))?;
        let page = future_of(|done| store.tables.read(permit, read, done)).await?;
        let parts = self.encoder.add_page(&page)?;
        self.rows += page.partitions.iter().map(|partition| partition.rows.len() as u64).sum::<u64>();
        self.after = page.resume_from;
        if self.after.is_none() {
            self.ranges.pop();
        }
        Ok(Some(
            parts
                .into_iter()
                .map(|part| KeyspaceStep::WriteRows { table: self.name.clone(), part })
                .collect(),
        ))
    }

    /// Returns the number of rows that were read so far. The static columns of a partition count as a row.
    pub fn rows(&self) -> u64 {
        self.rows
    }
}

/// Returns the level at which a read of `range` asks as many of the nodes `present` as possible.
fn level_for(ring: &Ring, range: &RingRange, present: &[NodeId]) -> Option<Consistency> {
    let count = |owners: &[NodeId], replication| OwnerCount {
        replication_factor: ReplicationFactors::of(replication).total,
        present: owners.iter().filter(|owner| present.contains(owner)).count() as u32,
    };
    let old = count(range.old_owners(), &ring.replication);
    let Some(change) = &ring.change else { return levels::strongest(&[old]) };
    let new = count(range.new_owners(), &change.replication);
    match change.stage {
        // A read with one answer needs none of the new owners.
        ChangeStage::Preparing | ChangeStage::Copying => {
            levels::strongest(&[old, new]).or((old.present > 0).then_some(Consistency::One))
        }
        ChangeStage::Switching | ChangeStage::Leaving => levels::strongest(&[new]),
    }
}
