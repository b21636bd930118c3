//! Decides beyond which size a range is split.
//!
//! A small cluster uses [`SplitSettings::range_bytes`]. In a large one, a store with few ranges would leave most nodes empty.
//! So the limit there follows the size of the whole store, and each node gets six to twelve replicas.

use api::Cluster;
use futures_util::future::try_join_all;

use crate::{
    error::KvError,
    formats::{calls::Call, records::RangeId},
    group_link::GroupLink,
    settings::SplitSettings,
};

/// Number of nodes from which on a cluster is large: a range on three of them halves the cost of a write on all.
const LARGE_NODES: usize = 6;
/// Number of ranges for each node that a store has if all of them are at the limit.
const RANGES_PER_NODE: u64 = 2;
/// Number of ranges for each node from which on the store is spread well enough, whatever their sizes are.
const MAX_SMALL_RANGES_PER_NODE: usize = 16;

/// Returns the number of active nodes, if the cluster is large.
pub(crate) fn nodes_if_large(cluster: &Cluster) -> Option<usize> {
    Some(cluster.active_nodes().count()).filter(|nodes| *nodes >= LARGE_NODES)
}

/// Remembers the limit that the leader of one range has last computed.
#[derive(Default)]
pub(super) struct SizeLimit {
    nodes: usize,
    bytes: u64,
}

impl SizeLimit {
    /// Returns the limit for a range of `range_bytes` bytes. Asks for the size of all ranges only if this one exceeds the
    /// known limit.
    pub(super) async fn get(&mut self, link: &GroupLink, settings: &SplitSettings, range_bytes: u64) -> u64 {
        let map = link.node.replica.map();
        let nodes = nodes_if_large(&link.group.cluster());
        let Some(nodes) = nodes.filter(|nodes| map.len() < MAX_SMALL_RANGES_PER_NODE * nodes) else {
            return settings.range_bytes;
        };
        if nodes != self.nodes {
            *self = SizeLimit { nodes, bytes: settings.min_range_bytes };
        }
        if self.bytes < range_bytes.min(settings.range_bytes) {
            // An unreachable range must not keep the others from splitting at their maximum size.
            let Ok(sizes) = try_join_all(map.ids().chain([RangeId::FIRST]).map(|id| size_of(link, id))).await
            else {
                return settings.range_bytes;
            };
            let share = sizes.iter().sum::<u64>() / (RANGES_PER_NODE * nodes as u64);
            self.bytes = share.clamp(settings.min_range_bytes, settings.range_bytes);
        }
        self.bytes
    }
}

async fn size_of(link: &GroupLink, range: RangeId) -> Result<u64, KvError> {
    let [bytes, _] = link.call(range, Call::Describe).await?.numbers()?;
    Ok(bytes)
}
