//! Finishes the conditional writes of a range whose owners change, so that the new owners can vote on later ones.
//!
//! The states of Paxos acceptors are not copied. Instead, each old owner makes a serial read of every partition for
//! which it has such a state. The read finishes a decree that was begun, and makes the newest commit known to a
//! majority of the old owners and to a majority of the new ones.
//!
//! An acceptor that has only promised something counts too. Without the read, the new owners would not know the
//! promise, and could decide something else than a late decree of the old ones.
//!
//! This happens before the owners compare their rows. A late commit may still reach an old owner afterwards, but a
//! majority then has its rows already.

use std::{collections::BTreeSet, sync::Arc};

use api::{CompletionFuture, Consistency, PartitionRows, ReplicationFactors};
use core_types::{Error, ErrorKind, NodeId, TableId, token_of};
use lsm::{ReadSpec, tree::ReadTier};
use tables::{TablesContext, paxos::settle, table_info::TableInfo};

use super::{copying::removed_nodes, decree_search::DecreeSearch};

/// Maximum number of partitions that are settled for one request. Each Paxos round takes two seconds at most, so the
/// answer comes in time.
const PARTITIONS_MAX: usize = 64;
/// Maximum number of partitions that are settled at the same time.
const PARTITIONS_AT_ONCE: usize = 16;

/// Settles the next partitions of a search. Runs in a background task, which may wait for the disk.
///
/// # Errors
/// If a partition could not be settled. The same request may be repeated.
pub(super) async fn settle_next(
    context: &Arc<TablesContext>,
    table: TableId,
    mut search: DecreeSearch,
) -> Result<DecreeSearch, Error> {
    let info = context.table_info(table)?;
    let removed = removed_nodes(&context.published.cluster());
    let region = &context.settings.region;
    let spec = ReadSpec { limit_rows: PARTITIONS_MAX, ..search.next_page(table) };
    let page = context.store.read(&spec, ReadTier::Disk)?;
    for partitions in page.partitions.chunks(PARTITIONS_AT_ONCE) {
        let mut answers: Vec<CompletionFuture<()>> = Vec::new();
        for PartitionRows { key, .. } in partitions {
            for level in levels(&info, key, region, &removed) {
                let answer = api::future_of(|done| settle(context, (table, key.clone()), level, done));
                answers.push(answer);
            }
        }
        for answer in answers {
            answer.await.map_err(as_transient)?;
        }
    }
    search.continue_after(page.resume_from);
    Ok(search)
}

/// Returns the levels at which a partition has to be settled. `region` is that of this node.
///
/// At `LOCAL_SERIAL`, only the owners of one region vote. If replicas are counted by region, a majority of all owners
/// may not contain any of them. A level is left out if too few of its voters exist: clients cannot use it either, and
/// the change of owners must not wait for nodes that were `removed` from the cluster.
fn levels(info: &TableInfo, key: &[u8], region: &str, removed: &BTreeSet<NodeId>) -> Vec<Consistency> {
    let range = info.ring.range_of(token_of(key));
    let new_factors = info.new_factors.as_ref().unwrap_or(&info.factors);
    let sides = [(range.old_owners(), &info.factors), (range.new_owners(), new_factors)];
    let is_here = |node: &NodeId| info.ring.regions.get(node).is_some_and(|other| other == region);
    let has_voters = |level: Consistency, owners: &[NodeId], factors: &ReplicationFactors| {
        let is_voter =
            |node: &&NodeId| !removed.contains(*node) && (level != Consistency::LocalSerial || is_here(node));
        let required = level.required_replicas(factors, region).total();
        owners.iter().filter(is_voter).count() >= required as usize
    };
    let by_region = sides.iter().any(|(_, factors)| !factors.by_region.is_empty());
    let levels = [Consistency::Serial, Consistency::LocalSerial].into_iter().take(1 + usize::from(by_region));
    levels.filter(|level| sides.iter().all(|(owners, factors)| has_voters(*level, owners, factors))).collect()
}

/// Marks an error as transient if other conditional writes were faster, so that the request is repeated.
fn as_transient(cause: Error) -> Error {
    if matches!(cause.kind, ErrorKind::Undecided { .. }) { Error::busy(cause.message) } else { cause }
}
