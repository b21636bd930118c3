//! Lets a node that was removed from the cluster hand over the writes that only it has.
//!
//! A node may acknowledge writes at the level `ONE` while it is cut off, and be replaced meanwhile. When it learns this,
//! it reads its recent writes and sends them to the remaining nodes ([`Handover`]). These are not its peers any more, so
//! each page is a one-shot request like a join request. The receiver writes what is new, like a write of a client.
//!
//! Old writes must not be handed over: they may have been deleted since, and the deletion may be purged. A deletion is
//! kept for `gc_grace_seconds` after its timestamp at least, and hides only earlier timestamps. So a change is safe if its
//! own timestamp is less than `gc_grace_seconds` old: see [`recent_timestamps`].
//!
//! ```text
//! request  = 2 | cluster u128 | node varint | host u128 | count | mutation...
//! response = 4 number of new partitions varint
//!          | any response to a join request, with the reason why nothing was written
//! ```

use std::{ops::RangeInclusive, sync::Arc};

use api::{Completion, Consistency, NodeState, on_completion};
use catalog::{NodeIdentity, join::JoinResponse};
use core_types::{
    Cell, DecodeError, Decoder, Encoder, Error, MAX_TOKEN, MIN_TOKEN, Mutation, NodeId, PartitionChange,
    Selection, is_injected, token_of,
};
use lsm::{RawPage, ReadSpec, merge_answers, tree::ReadTier};
use multi_raft::settings::InjectedBug;
use runtime::CLOCK_DIFFERENCE_MAX_US;
use tables::{
    TablesContext, TablesHandle,
    hints::changed_rows,
    raw_pages::page_spec,
    replica_writes::{in_parts, part_bytes_max},
    table_info::{BATCH_LOG, TableInfo, data_table},
    write_parts::split_completion,
};

/// First byte of a request. Join requests begin with another one.
pub const REQUEST: u8 = 2;
/// First byte of the response to a request that has succeeded. Responses to join requests begin with other ones.
const STORED: u8 = 4;

/// Reads the recent writes of a removed node, page by page.
pub struct Handover {
    context: Arc<TablesContext>,
    identity: NodeIdentity,
    /// First or next page of each range that was not read completely, with the other owners of the range.
    pages: Vec<(ReadSpec, Vec<NodeId>)>,
}

/// A page of recent writes.
pub struct HandoverPage {
    /// Requests that any node of the cluster accepts. There are none if the page contains no recent writes.
    pub requests: Vec<Vec<u8>>,
    /// Nodes that have stored the same rows. They should get the requests, because they can tell what is new.
    pub owners: Vec<NodeId>,
}

impl Handover {
    /// Begins with all ranges that this node owns, as far as it knows.
    pub fn new(context: Arc<TablesContext>, identity: NodeIdentity) -> Handover {
        let tables = context.store.tables().into_iter();
        let mut pages = Vec::new();
        for table in tables.filter(|table| data_table(*table) == *table && *table != BATCH_LOG) {
            match context.table_info(table) {
                Ok(info) if info.index_of.is_some() => {}
                Ok(info) => {
                    let own = info.ring.ranges_with_first().filter(|(_, range)| range.accepts(identity.node));
                    pages.extend(own.map(|(first, range)| {
                        let others = info.ring.readers(range).iter().filter(|node| **node != identity.node);
                        (page_spec(table, (first, range.last), None), others.copied().collect())
                    }));
                }
                // After a restart, this node may not know its newest tables.
                Err(_) => pages.push((page_spec(table, (MIN_TOKEN, MAX_TOKEN), None), Vec::new())),
            }
        }
        Handover { context, identity, pages }
    }

    /// Reads the next page, and may wait for the disk. Returns `None` after the last page.
    ///
    /// # Errors
    /// If the rows cannot be read. The next call continues with another range.
    pub fn next_page(&mut self) -> Result<Option<HandoverPage>, Error> {
        let Some((spec, owners)) = self.pages.pop() else { return Ok(None) };
        let RawPage { mut mutations, resume_from, .. } =
            self.context.store.read_raw(&spec, ReadTier::Disk)?;
        // The receiver checks this too, with the present options of the table.
        if let Ok(info) = self.context.table_info(spec.table) {
            let recent = recent_timestamps(&self.context, &info);
            mutations.retain_mut(|mutation| retain_changes(mutation, &recent));
        }
        self.pages.extend(resume_from.map(|end| (ReadSpec { after: Some(end), ..spec }, owners.clone())));
        let parts = in_parts(mutations, part_bytes_max(&self.context));
        let requests = parts.iter().map(|part| encode_request(&self.identity, part)).collect();
        Ok(Some(HandoverPage { requests, owners }))
    }

    /// Decodes the response to a request. Returns the number of partitions with changes that were written.
    ///
    /// # Errors
    /// The reason why the request has failed. It may be repeated, also at another node.
    pub fn decode_response(response: &[u8]) -> Result<u64, String> {
        if let Some((&STORED, count)) = response.split_first() {
            return Decoder::new(count).varint("number of partitions").map_err(|error| error.to_string());
        }
        match JoinResponse::decode(response) {
            Ok(JoinResponse::Rejected(why) | JoinResponse::Retry(why)) => Err(why),
            _ => Err("the node does not belong to the cluster".to_owned()),
        }
    }
}

fn encode_request(identity: &NodeIdentity, mutations: &[Mutation]) -> Vec<u8> {
    let mut out = Encoder::new();
    out.u8(REQUEST);
    out.u128(identity.cluster);
    out.varint(identity.node.0);
    out.u128(identity.host_uuid);
    out.list(mutations, |out, mutation| mutation.encode(out));
    out.into_vec()
}

fn decode_request(request: &[u8]) -> Result<(NodeIdentity, Vec<Mutation>), DecodeError> {
    let mut reader = Decoder::new(request);
    reader.u8("kind of request")?;
    let (cluster, node) = (reader.u128("cluster id")?, NodeId(reader.varint("node id")?));
    let identity = NodeIdentity { cluster, node, host_uuid: reader.u128("host uuid")? };
    let mutations = reader.list("mutations", Mutation::decode)?;
    reader.end("handover")?;
    Ok((identity, mutations))
}

/// Writes what is new in the request of a removed node, and calls `respond` with the response.
pub fn receive(
    context: &Arc<TablesContext>,
    tables: &Arc<TablesHandle>,
    request: bytes::Bytes,
    respond: impl FnOnce(Vec<u8>) + Send + 'static,
) {
    let answered = on_completion(move |stored: Result<u64, Error>| match stored {
        Ok(partitions) => {
            let mut out = Encoder::new();
            out.u8(STORED);
            out.varint(partitions);
            respond(out.into_vec());
        }
        Err(cause) => respond(JoinResponse::rejection(&cause).encode()),
    });
    let (own, tables) = (context.clone(), Arc::downgrade(tables));
    context.read_pool.submit_background(Box::new(move |turn| {
        // Without the tables, the node is stopping. Dropping the completion reports this.
        let Some(tables) = tables.upgrade() else { return };
        match turn.and_then(|()| new_writes(&own, &request)) {
            Ok(mutations) => write(&own, &tables, mutations, answered),
            Err(cause) => answered.complete(Err(cause)),
        }
    }));
}

/// Writes mutations at the level `ONE`, at which their clients have written them. The answer is their number.
fn write(
    context: &TablesContext,
    tables: &TablesHandle,
    mutations: Vec<Mutation>,
    completion: Completion<u64>,
) {
    let count = mutations.len() as u64;
    let written =
        on_completion(move |outcome: Result<(), Error>| completion.complete(outcome.map(|()| count)));
    let parts = in_parts(mutations, part_bytes_max(context));
    let completions = split_completion(written, parts.len());
    for (part, completion) in parts.into_iter().zip(completions) {
        tables.write_unchecked(part, Consistency::One, completion);
    }
}

/// Returns the changes in a request that are recent enough, without those that this node has. May wait for the disk.
fn new_writes(context: &TablesContext, request: &[u8]) -> Result<Vec<Mutation>, Error> {
    let (sender, mutations) = decode_request(request)?;
    let cluster = context.published.current()?.cluster().clone();
    let known =
        cluster.nodes.iter().find(|node| (node.id, node.host_uuid) == (sender.node, sender.host_uuid));
    if cluster.id != sender.cluster || known.is_none_or(|node| node.state != NodeState::Removed) {
        return Err(Error::invalid(format!("node {} was not removed from this cluster", sender.node)));
    }
    let mut new = Vec::new();
    for mut mutation in mutations {
        // The table may have been dropped or truncated.
        let Ok(info) = context.table_info(mutation.table) else { continue };
        let has_rows = info.index_of.is_none() && mutation.table != BATCH_LOG;
        if has_rows && retain_changes(&mut mutation, &recent_timestamps(context, &info)) {
            new.extend(without_stored(context, &info, sender.node, mutation)?);
        }
    }
    new.iter_mut().for_each(forget_times_of_death);
    Ok(new)
}

/// Returns the timestamps of the changes that cannot bring back anything that was deleted, in microseconds since 1970.
/// The changes may be on their way for [`tables::TablesSettings::row_age_max`]. Timestamps in the future
/// are excluded, because they come from a wrong clock and would win against later writes.
fn recent_timestamps(context: &TablesContext, info: &TableInfo) -> RangeInclusive<i64> {
    if is_injected!(context.settings.injected_bug, InjectedBug::OldRowsHandedOver) {
        return i64::MIN..=i64::MAX;
    }
    let now = context.clock.wall_micros();
    let margin = context.settings.row_age_max.as_micros() as u64 + CLOCK_DIFFERENCE_MAX_US;
    let oldest = (now + margin).saturating_sub(info.deletions_kept_seconds.saturating_mul(1_000_000));
    oldest as i64..=(now + CLOCK_DIFFERENCE_MAX_US) as i64
}

/// Keeps only the cells and deletions with these timestamps. Returns `false` if nothing is left.
fn retain_changes(mutation: &mut Mutation, timestamps: &RangeInclusive<i64>) -> bool {
    mutation.changes.retain_mut(|change| match change {
        PartitionChange::Row { cells, elements, .. } => {
            cells.retain(|(_, cell)| timestamps.contains(&cell.timestamp));
            elements.retain(|element| timestamps.contains(&element.cell.timestamp));
            !cells.is_empty() || !elements.is_empty()
        }
        PartitionChange::DeleteRows { timestamp, .. }
        | PartitionChange::DeletePartition { timestamp, .. } => timestamps.contains(timestamp),
    });
    !mutation.changes.is_empty()
}

/// Lets the deletions in a mutation die when they are written again. With their earlier times, they could be purged
/// before all owners have them.
fn forget_times_of_death(mutation: &mut Mutation) {
    for change in &mut mutation.changes {
        match change {
            PartitionChange::Row { cells, elements, .. } => {
                let cells = cells.iter_mut().map(|(_, cell)| cell);
                let all = cells.chain(elements.iter_mut().map(|element| &mut element.cell));
                all.filter(|cell| cell.value.is_none())
                    .for_each(|cell| *cell = Cell::tombstone(cell.timestamp));
            }
            PartitionChange::DeleteRows { died_at_seconds, .. }
            | PartitionChange::DeletePartition { died_at_seconds, .. } => *died_at_seconds = 0,
        }
    }
}

/// Returns the parts of a mutation that this node lacks. Returns the whole mutation if this node does not have all rows
/// of the partition, or if too many rows would have to be compared.
fn without_stored(
    context: &TablesContext,
    info: &TableInfo,
    sender: NodeId,
    mutation: Mutation,
) -> Result<Vec<Mutation>, Error> {
    let (local, token) = (context.published.local, token_of(&mutation.key));
    if !info.ring.readers(info.ring.range_of(token)).contains(&local) {
        return Ok(vec![mutation]);
    }
    let (key, slices) = (mutation.key.clone(), changed_rows(&mutation));
    let selection = Selection::Partition { key: key.clone(), slices, reversed: false };
    let page = page_spec(mutation.table, (token, token), None);
    // The sender has read the rows as one page. Newer ones may lie in between.
    let (limit_bytes, scan_rows) = (2 * page.limit_bytes, 2 * page.scan_rows);
    let limited = ReadSpec { selection: selection.clone(), limit_bytes, scan_rows, ..page };
    let own = context.store.read_raw(&limited, ReadTier::Disk)?;
    if own.resume_from.is_some() {
        return Ok(vec![mutation]);
    }
    let unlimited = ReadSpec { selection, ..ReadSpec::partition(mutation.table, key, 0) };
    let theirs = RawPage { mutations: vec![mutation], ..RawPage::default() };
    let repairs = merge_answers(&unlimited, vec![(local, own), (sender, theirs)]).repairs;
    Ok(repairs.into_iter().filter(|(node, _)| *node == local).flat_map(|(_, lacking)| lacking).collect())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = decode_request(&[&[REQUEST][..], &[1; 33], &bytes].concat());
            let _ = Handover::decode_response(&bytes);
        }
    }
}
