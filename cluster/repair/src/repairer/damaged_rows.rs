//! Replaces the rows of a damaged SST by those of the other owners (ADR 81).
//!
//! ```text
//! 1. check      all other owners can read the lost tokens
//! 2. withhold   this node refuses reads of these tokens. It still takes writes
//! 3. check      again: an owner that repairs the same tokens now refuses them too, so at most one goes on
//! 4. remove     all that this node stores of these tokens. An older value must not return without its tombstone
//! 5. wait       until the writes that this node has acknowledged before have reached others, or have timed out
//! 6. copy       from all other owners, because a write at QUORUM may be on only one of them
//! 7. release    this node answers reads again
//! ```
//! From step 4 on, the tokens stay withheld after a restart. After a failure, a restart or a change of the owners, the next
//! attempt begins with step 1. An index needs no other node: its entries are removed, and built again from the rows.

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use api::Ring;
use core_types::{Decoder, Error, ErrorKind, Hlc, NodeId, TableId, Token, is_injected};
use lsm::{RawPage, ReadSpec, TableStore, tree::ReadTier};
use multi_raft::{TICK, settings::InjectedBug};
use tables::{
    IndexBuilder, LONGEST_WRITE_LIMIT,
    background_task::{self, sleep},
    paxos::newest_commit,
    raw_pages::page_spec,
    table_info::{acceptor_table, rows_moved},
};

use super::{Repairer, copying::removed_nodes, message::RequestContent};
use crate::table_range::TableRange;

/// Time for which step 3 waits for a busy owner with a higher id. Of two owners in this step, that one gives way.
const PRECEDENCE: Duration = Duration::from_secs(5);

/// The reason why damaged rows were not replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowRepairError {
    /// No other node has a complete, readable copy. This node keeps what it has.
    NoOtherCopy,
    /// This owner was removed from the cluster, or its copy is damaged too. The others may lack writes at `QUORUM`.
    CopyLost(NodeId),
    /// This owner has not answered.
    OwnerAbsent(NodeId),
    /// This owner is overloaded, or is repairing the same rows.
    OwnerBusy(NodeId),
    /// An index must wait for the repair of its table, which has this id.
    TableDamaged(TableId),
    /// Another attempt may succeed.
    Interrupted(Error),
}

impl From<Error> for RowRepairError {
    fn from(cause: Error) -> RowRepairError {
        RowRepairError::Interrupted(cause)
    }
}

/// Lost tokens that have the same owners. This node is one of them.
struct LostRange {
    range: TableRange,
    /// The owners that have all rows. New owners do not, while the rows are being copied.
    complete_owners: Vec<NodeId>,
}

/// One attempt to replace the damaged rows of a table, or the damaged entries of an index.
struct RowRepair {
    repairer: Arc<Repairer>,
    table: TableId,
    tokens: Vec<RangeInclusive<Token>>,
    /// The part of `tokens` whose rows an earlier attempt has begun to remove.
    removed_earlier: Vec<RangeInclusive<Token>>,
    accepts_loss: bool,
}

impl Repairer {
    /// Makes an attempt to replace the [lost tokens](TableStore::lost_tokens) of a table or index, and passes the outcome
    /// to `done`. With `accepts_loss`, does without the copies that are lost. Does nothing during another attempt.
    pub fn repair_rows(
        self: &Arc<Self>,
        table: TableId,
        accepts_loss: bool,
        done: impl FnOnce(Result<(), RowRepairError>) + Send + 'static,
    ) {
        if !self.row_repairs.lock().insert(table) {
            return;
        }
        let store = &self.context.store;
        let (tokens, removed_earlier) = (store.lost_tokens(table), store.withheld_tokens(table));
        let repair = RowRepair { repairer: self.clone(), table, tokens, removed_earlier, accepts_loss };
        let task = async move {
            let outcome = repair.run().await;
            repair.repairer.row_repairs.lock().remove(&table);
            done(outcome);
        };
        background_task::run(self.context.clone(), Box::pin(task));
    }

    /// Returns the tables and indexes whose repair has begun and not ended. Some may appear twice.
    pub fn unfinished_row_repairs(&self) -> Vec<TableId> {
        // In the other order, an attempt could withhold rows and fail in between.
        let mut tables = Vec::from_iter(self.row_repairs.lock().iter().copied());
        tables.extend(self.context.store.withholding_tables());
        tables
    }
}

impl RowRepair {
    async fn run(&self) -> Result<(), RowRepairError> {
        let context = &self.repairer.context;
        context.published.require_current()?;
        let info = context.table_info(self.table)?;
        match info.index_of {
            _ if self.tokens.is_empty() => return Ok(()),
            Some(table) if !context.store.lost_tokens(table).is_empty() => {
                return Err(RowRepairError::TableDamaged(table));
            }
            Some(_) => self.rebuild_index().await?,
            None => self.copy_rows(&info.ring).await?,
        }
        Ok(self.withhold_durably(&[])?)
    }

    async fn rebuild_index(&self) -> Result<(), Error> {
        let Repairer { context, log, .. } = &*self.repairer;
        self.withhold_durably(&self.tokens)?;
        self.remove(|| true).await?;
        let builder = Arc::new(IndexBuilder::new(context.clone(), log.clone()));
        api::future_of(|completion| builder.build(self.table, completion)).await
    }

    async fn copy_rows(&self, ring: &Ring) -> Result<(), RowRepairError> {
        let context = &self.repairer.context;
        let has_same_ring = || context.with_info(self.table, |info| info.ring.version) == Ok(ring.version);
        let ranges = lost_ranges(self.table, &self.tokens, ring, self.repairer.local);
        self.read_other_owners(&ranges, false).await?;
        context.store.withhold_tokens(self.table, &self.tokens);
        let claimed = self.claim(&ranges).await;
        claimed.inspect_err(|_| context.store.withhold_tokens(self.table, &self.removed_earlier))?;
        self.remove(has_same_ring).await?;
        if !is_injected!(context.settings.injected_bug, InjectedBug::DamagedRowsCopiedEarly) {
            sleep(context, LONGEST_WRITE_LIMIT).await;
        }
        self.read_other_owners(&ranges, true).await?;
        for LostRange { range, .. } in &ranges {
            self.apply_recent_commits(range).await?;
        }
        if has_same_ring() { Ok(()) } else { Err(rows_moved().into()) }
    }

    /// Takes step 3, and withholds the tokens durably.
    async fn claim(&self, ranges: &[LostRange]) -> Result<(), RowRepairError> {
        let Repairer { context, local, .. } = &*self.repairer;
        let deadline = context.clock.time_since_boot() + PRECEDENCE;
        while let Err(error) = self.read_other_owners(ranges, false).await {
            let has_precedence = matches!(error, RowRepairError::OwnerBusy(owner) if *local < owner);
            if !has_precedence || context.clock.time_until(deadline).is_zero() {
                return Err(error);
            }
            sleep(context, TICK).await;
        }
        Ok(self.withhold_durably(&self.tokens)?)
    }

    fn withhold_durably(&self, tokens: &[RangeInclusive<Token>]) -> Result<(), Error> {
        let context = &self.repairer.context;
        if is_injected!(context.settings.injected_bug, InjectedBug::WithheldRowsForgotten) {
            context.store.withhold_tokens(self.table, tokens);
            return Ok(());
        }
        Ok(context.store.withhold_tokens_durably(self.table, tokens)?)
    }

    /// Removes all that this node stores of the lost tokens, if `confirm` allows it.
    async fn remove(&self, confirm: impl FnOnce() -> bool) -> Result<(), Error> {
        let context = &self.repairer.context;
        if !context.store.remove_tokens(self.table, &self.tokens, confirm) {
            return Err(rows_moved());
        }
        context.wake_maintenance();
        while context.store.is_removing_tokens(self.table) {
            if context.store.lsm().is_unreadable(TableStore::table_tree(self.table)) {
                return Err(Error::busy("more rows of the table cannot be read"));
            }
            sleep(context, TICK).await;
        }
        Ok(())
    }

    /// Reads the lost rows from all other owners. With `stores`, this node also stores them.
    async fn read_other_owners(&self, ranges: &[LostRange], stores: bool) -> Result<(), RowRepairError> {
        let Repairer { context, local, .. } = &*self.repairer;
        let removed = removed_nodes(&context.published.cluster());
        for LostRange { range, complete_owners } in ranges {
            let (mut has_copy, mut lost_copy) = (false, None);
            for &owner in range.owners.iter().filter(|owner| *owner != local) {
                if removed.contains(&owner) || !self.read_owner(owner, range, stores).await? {
                    lost_copy = Some(owner);
                    continue;
                }
                has_copy |= complete_owners.contains(&owner);
                if is_injected!(context.settings.injected_bug, InjectedBug::DamagedRowsFromOneOwner) {
                    break;
                }
            }
            let is_removed =
                self.removed_earlier.iter().any(|it| it.contains(&range.first) && it.contains(&range.last));
            if !has_copy && !is_removed {
                return Err(RowRepairError::NoOtherCopy);
            }
            if let Some(owner) = lost_copy.or((!has_copy).then_some(*local)).filter(|_| !self.accepts_loss) {
                return Err(RowRepairError::CopyLost(owner));
            }
        }
        Ok(())
    }

    /// Reads the rows of a range from one owner. Returns `false` if they are damaged there.
    async fn read_owner(
        &self,
        owner: NodeId,
        range: &TableRange,
        stores: bool,
    ) -> Result<bool, RowRepairError> {
        let repairer = &self.repairer;
        let mut next = Some(page_spec(self.table, (range.first, range.last), None));
        while let Some(spec) = next.take() {
            let read_at = repairer.context.hybrid_now();
            let answer = match repairer
                .send(owner, range.table_version(), RequestContent::Read(spec.clone()))
                .await
            {
                Ok(answer) => answer,
                Err(cause) if cause.kind == ErrorKind::Corrupt => return Ok(false),
                Err(_) if !repairer.context.is_alive(owner) => {
                    return Err(RowRepairError::OwnerAbsent(owner));
                }
                Err(cause) if cause.kind == ErrorKind::Busy => return Err(RowRepairError::OwnerBusy(owner)),
                Err(cause) => return Err(cause.into()),
            };
            let page = RawPage::decode(&mut Decoder::new(&answer)).map_err(Error::from)?;
            if stores && !page.mutations.is_empty() {
                repairer.store(repairer.local, range, &page.mutations, read_at).await?;
            }
            next = page.resume_from.map(|position| ReadSpec { after: Some(position), ..spec });
        }
        Ok(true)
    }

    /// Applies the newest commit of each local acceptor again. It may have reached no other owner, but a proposer counts this
    /// node as having its rows. Proposers do not repeat older commits, because their rows may have been deleted since.
    async fn apply_recent_commits(&self, range: &TableRange) -> Result<(), Error> {
        let Repairer { context, local, .. } = &*self.repairer;
        let max_age = context.settings.row_age_max.as_micros() as u64 / 2;
        let mut next = Some(page_spec(acceptor_table(self.table), (range.first, range.last), None));
        while let Some(spec) = next.take() {
            let page = match context.store.read(&spec, ReadTier::Disk).map_err(Error::from) {
                // With damaged acceptors, the operator must replace this node.
                Err(cause) if cause.kind == ErrorKind::Corrupt => return Ok(()),
                page => page?,
            };
            for partition in &page.partitions {
                let is_recent =
                    |(_, time): &(_, Hlc)| context.hybrid_now().0 <= time.0.saturating_add(max_age);
                if let Some((mutation, time)) = newest_commit(partition)?.filter(is_recent) {
                    self.repairer.store(*local, range, &[mutation], time).await?;
                }
            }
            next = page.resume_from.map(|position| ReadSpec { after: Some(position), ..spec });
        }
        Ok(())
    }
}

/// Divides lost tokens by their owners. Leaves out those that the node `local` does not own any more.
fn lost_ranges(
    table: TableId,
    tokens: &[RangeInclusive<Token>],
    ring: &Ring,
    local: NodeId,
) -> Vec<LostRange> {
    let mut lost = Vec::new();
    for (first, owned) in ring.ranges_with_first().filter(|(_, range)| range.accepts(local)) {
        for tokens in tokens {
            let (first, last) = (first.max(*tokens.start()), owned.last.min(*tokens.end()));
            if first <= last {
                let owners = owned.owners.clone();
                let range =
                    TableRange { table, ring_version: ring.version, first, last, owners, change: None };
                lost.push(LostRange { range, complete_owners: ring.readers(owned).to_vec() });
            }
        }
    }
    lost
}
