//! Computes the rows of `system.size_estimates`, `system.table_estimates` and `system_views.disk_usage`.
//!
//! Tools such as Spark and Trino split a table into parts of similar size with these estimates. As in Cassandra, a
//! table has one row for each range of tokens of which this node is the first replica. Unlike in Cassandra, the
//! estimates are always up to date, and include data that is only in memory.

use api::{Action, Cluster, Principal, Resource, Ring, SizeRequest, Store, Table, TableSize, future_of};
use bytes::Bytes;
use core_types::{Error, ErrorKind, MAX_TOKEN, MIN_TOKEN, Token};

use super::values::{VirtualRow, bigint, row, text};
use crate::{table_metadata::TableMetadata, token_replicas::replicas_by_token};

/// Values of the column `range_type` in `system.table_estimates`. Cassandra distinguishes them for clusters with
/// several datacenters. Here both types have the same ranges.
const RANGE_TYPES: [&str; 2] = ["primary", "local_primary"];

/// A range of tokens from `start` (exclusive) to `end` (inclusive). The lowest token is also the end of the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TokenRange {
    start: Token,
    end: Token,
}

const ALL_TOKENS: TokenRange = TokenRange { start: MIN_TOKEN, end: MIN_TOKEN };

/// Returns the rows of `system.size_estimates`, or those of `system.table_estimates`, which has one more column. `keys`
/// contains the names of the keyspaces whose tables are needed, or is `None` if all tables are needed.
pub(super) async fn estimates(
    metadata: &TableMetadata,
    store: &Store,
    keys: Option<&[Bytes]>,
) -> Result<Vec<VirtualRow>, Error> {
    let (schema, cluster) = (store.catalog.schema(), store.catalog.cluster());
    let mut rows = Vec::new();
    for keyspace in schema.keyspaces.values() {
        if keys.is_some_and(|keys| keys.iter().all(|key| **key != *keyspace.name.as_bytes())) {
            continue;
        }
        let mut ranges = first_replica_ranges(&cluster, &keyspace.ring);
        ranges.push(ALL_TOKENS);
        for table in keyspace.tables.values() {
            if let Some(size) = table_size(store, table, &ranges).await? {
                rows.extend(estimates_of(metadata, table, &ranges, &size));
            }
        }
    }
    Ok(rows)
}

/// Returns the rows of one table, one for each of the `ranges` except the last. The last range contains everything that
/// this node stores, also as a further replica.
fn estimates_of(
    metadata: &TableMetadata,
    table: &Table,
    ranges: &[TokenRange],
    size: &TableSize,
) -> Vec<VirtualRow> {
    let Some((all_partitions, partitions)) = size.partitions.split_last() else { return Vec::new() };
    let partition_bytes = (size.memory_bytes + size.disk_bytes).checked_div(*all_partitions).unwrap_or(0);
    let estimates = ranges.iter().zip(partitions).map(|(range, partitions)| {
        let values = [
            ("keyspace_name", text(&table.keyspace)),
            ("table_name", text(&table.name)),
            ("range_start", text(&range.start.to_string())),
            ("range_end", text(&range.end.to_string())),
            ("mean_partition_size", bigint(partition_bytes)),
            ("partitions_count", bigint(*partitions)),
        ];
        row(metadata, values)
    });
    let Some(column) = metadata.find("range_type") else { return estimates.collect() };
    let with_types = estimates.flat_map(|estimate| {
        RANGE_TYPES.map(|range_type| {
            let mut estimate = estimate.clone();
            estimate[column] = text(range_type);
            estimate
        })
    });
    with_types.collect()
}

/// Returns the rows of `system_views.disk_usage`. Indexes are not included.
pub(super) async fn disk_usage(metadata: &TableMetadata, store: &Store) -> Result<Vec<VirtualRow>, Error> {
    let mut rows = Vec::new();
    for table in store.catalog.schema().tables() {
        let Some(size) = table_size(store, table, &[]).await? else { continue };
        let values = [
            ("keyspace_name", text(&table.keyspace)),
            ("table_name", text(&table.name)),
            ("mebibytes", bigint(size.disk_bytes.div_ceil(1 << 20))),
        ];
        rows.push(row(metadata, values));
    }
    Ok(rows)
}

/// Returns the estimated size of a table, with its number of partitions in each of `ranges`. Returns `None` if the
/// table was truncated or dropped in the meantime.
async fn table_size(store: &Store, table: &Table, ranges: &[TokenRange]) -> Result<Option<TableSize>, Error> {
    // Let other tasks run, because there may be many tables.
    tokio::task::yield_now().await;
    let resource = Resource::Table(table.id);
    // The client needs the permission to read the system table, but not for the tables that it describes.
    let permit = store.authorizer.authorize(&Principal::Node, Action::Read, resource)?;
    let tokens = |range: &TokenRange| {
        let last = if range.end == MIN_TOKEN { MAX_TOKEN } else { range.end };
        range.start.saturating_add(1)..=last
    };
    let request = SizeRequest { table: table.id, ranges: ranges.iter().map(tokens).collect() };
    let waiter = future_of(|done| store.tables.estimate_size(permit, request, done));
    match waiter.await {
        Ok(size) => Ok(Some(size)),
        Err(cause) if cause.kind == ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(cause),
    }
}

/// Returns the token ranges of a keyspace of which this node is the first replica. A range that contains the end of the
/// ring is split there.
fn first_replica_ranges(cluster: &Cluster, ring: &Ring) -> Vec<TokenRange> {
    let replicas = replicas_by_token(cluster, ring);
    let mut ranges = Vec::new();
    let Some(&(mut start, _)) = replicas.last() else { return ranges };
    for (end, nodes) in replicas {
        let is_first = nodes.first().is_some_and(|node| node.id == cluster.local);
        if is_first && start < end {
            ranges.push(TokenRange { start, end });
        } else if is_first {
            ranges.push(TokenRange { start, end: MIN_TOKEN });
            ranges.push(TokenRange { start: MIN_TOKEN, end });
        }
        start = end;
    }
    ranges
}

#[cfg(test)]
mod tests {
    use api::{Catalog, RingRange};
    use core_types::NodeId;

    use super::*;
    use crate::tests::StubStore;

    #[test]
    fn a_range_that_contains_the_end_of_the_ring_is_split() {
        // The other node has the token 7.
        let cluster = StubStore::with_options(&[]).cluster();
        let all = vec![RingRange::new(MAX_TOKEN, vec![NodeId(1), NodeId(2)])];
        let ranges =
            first_replica_ranges(&cluster, &Ring { ranges: all, ..Ring::of_one(NodeId(1), String::new()) });
        let expected = [(300, MIN_TOKEN), (MIN_TOKEN, -5), (7, 300)];
        assert_eq!(ranges, expected.map(|(start, end)| TokenRange { start, end }));
    }
}
