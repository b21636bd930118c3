//! Describes which nodes store the rows of a keyspace, and how far a change of these nodes is. The HTTP API returns the
//! description as a part of `/tables`.

use api::{ChangeStage, Cluster, Keyspace, Ring, RingChange};
use node::ring_status::{lost_tables, stage, waits_for};
use serde_json::{Value, json};

use super::ids;

/// Returns a keyspace with tables as JSON. Nodes are listed by their ids:
///
/// - `owners`: nodes that store rows. During a change, these are the old and the new ones.
/// - `gaining`, `losing`: nodes that get or give up rows by the change
/// - `removing`: nodes that have given up rows, and still have to remove them
/// - `waits_for`: nodes that are down, and without which the change or the removal cannot begin or go on
///
/// `stage` is null if there is no change. Of the `ranges` of tokens that move, `copied` have been copied.
/// `copied_bytes`, `bytes_per_second` and `seconds_left` follow from these ranges and from the time `now_micros`. They are
/// null unless rows are being copied, and until the first range is done. `lost` names the tables that have lost rows.
pub(super) fn describe(keyspace: &Keyspace, cluster: &Cluster, now_micros: u64) -> Value {
    let ring = &keyspace.ring;
    let (copied, ranges) = ring.copied_ranges();
    // A node that was removed from the cluster never removes its rows.
    let removing =
        ring.former_owners.iter().filter(|id| cluster.remaining_nodes().any(|node| node.id == **id));
    let speed = speed(ring, now_micros);
    json!({
        "name": keyspace.name,
        "stage": stage(keyspace, cluster),
        "copied": copied,
        "ranges": ranges,
        "copied_bytes": speed.map(|speed| speed.copied_bytes),
        "bytes_per_second": speed.map(|speed| speed.bytes_per_second),
        "seconds_left": speed.map(|speed| speed.seconds_left),
        "lost": lost_tables(keyspace).collect::<Vec<_>>(),
        "owners": ids(ring.regions.keys()),
        "gaining": ids(&ring.gaining_nodes()),
        "losing": ids(&ring.losing_nodes()),
        "removing": ids(removing),
        "waits_for": ids(&waits_for(keyspace, cluster)),
    })
}

/// Speed of copying, as the average since its beginning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CopySpeed {
    copied_bytes: u64,
    bytes_per_second: u64,
    seconds_left: u64,
}

/// Returns how fast the rows of a ring are being copied. Tokens are hashes, so the time for a range follows from its number
/// of tokens.
fn speed(ring: &Ring, now_micros: u64) -> Option<CopySpeed> {
    let is_measured =
        |change: &&RingChange| change.stage == ChangeStage::Copying && change.copying_since_micros > 0;
    let RingChange { copied_bytes, copying_since_micros, .. } = *ring.change.as_ref().filter(is_measured)?;
    let seconds = (now_micros.saturating_sub(copying_since_micros) as f64 / 1e6).max(0.001);
    let tokens = |is_copied: bool| {
        let ranges = ring.ranges_with_first();
        let ranges =
            ranges.filter(|(_, range)| range.change.as_ref().is_some_and(|it| it.is_copied == is_copied));
        ranges.map(|(first, range)| range.last.abs_diff(first) as f64 + 1.0).sum::<f64>()
    };
    let seconds_left = (seconds * tokens(false) / tokens(true)).round() as u64;
    Some(CopySpeed { copied_bytes, bytes_per_second: (copied_bytes as f64 / seconds) as u64, seconds_left })
}

#[cfg(test)]
mod tests {
    use std::{
        collections::{BTreeMap, BTreeSet},
        sync::Arc,
    };

    use api::{Locality, NodeDescriptor, NodeState, OwnerChange, RingRange, VersionRange};
    use core_types::{KeyspaceId, MAX_TOKEN, MIN_TOKEN, NodeId};
    use node::ring_status::awaited_nodes;

    use super::*;

    fn nodes<C: FromIterator<NodeId>>(ids: &[u64]) -> C {
        ids.iter().copied().map(NodeId).collect()
    }

    /// Returns a ring of one range, which is being copied from the `old` to the `new` owners. Node 1 is in a region of
    /// its own.
    fn copying(old: &[u64], new: &[u64], strategy: &str) -> Ring {
        let settings = [("class", strategy), ("eu", "1"), ("us", "2")];
        let replication: BTreeMap<String, String> =
            settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let owners: BTreeSet<NodeId> = nodes(&[old, new].concat());
        let region = |owner: &NodeId| (*owner, if *owner == NodeId(1) { "eu" } else { "us" }.to_owned());
        let change = OwnerChange { old: nodes(old), new: nodes(new), is_copied: false };
        let range = RingRange::new(MAX_TOKEN, owners.iter().copied().collect());
        Ring {
            ranges: vec![RingRange { change: Some(change), ..range }],
            regions: owners.iter().map(region).collect(),
            replication: replication.clone(),
            change: Some(RingChange::new(ChangeStage::Copying, replication)),
            ..Ring::of_one(NodeId(1), String::new())
        }
    }

    #[test]
    fn a_change_waits_for_nodes_that_move_and_for_majorities() {
        let (simple, by_region) = ("SimpleStrategy", "NetworkTopologyStrategy");
        let awaited = |ring: &Ring, down: &[u64], removed: &[u64]| {
            let is_alive = |id: &u64| !down.contains(id) && !removed.contains(id);
            let alive: Vec<u64> = (1..=4).filter(is_alive).collect();
            ids(&awaited_nodes(ring, &nodes(&alive), &nodes(down)))
        };
        let mut ring = copying(&[1, 2, 3], &[1, 2, 4], simple);
        for (down, removed, expected) in [
            (vec![1], vec![], vec![]),
            (vec![4], vec![], vec![4]),
            (vec![3], vec![], vec![3]),
            (vec![1, 2], vec![], vec![1, 2]),
            (vec![], vec![3], vec![]),
            (vec![1], vec![3], vec![1]),
        ] {
            assert_eq!(awaited(&ring, &down, &removed), expected, "without {down:?}");
        }
        assert_eq!(awaited(&copying(&[1, 2, 3], &[1, 2, 4], by_region), &[1], &[]), [1]);
        assert_eq!(awaited(&copying(&[1], &[1, 2, 3], simple), &[1], &[]), [1]);
        ring.ranges[0].change.as_mut().expect("the range moves").is_copied = true;
        assert_eq!(awaited(&ring, &[4], &[]), [0; 0]);
    }

    #[test]
    fn the_time_left_follows_from_the_tokens_that_are_copied() {
        let mut ring = copying(&[1], &[2], "SimpleStrategy");
        assert_eq!(speed(&ring, 30_000_000), None);
        let mut first_quarter = RingRange { last: MIN_TOKEN / 2, ..ring.ranges[0].clone() };
        first_quarter.change.as_mut().expect("the range moves").is_copied = true;
        ring.ranges.insert(0, first_quarter);
        let change = ring.change.as_mut().expect("the owners change");
        (change.copied_bytes, change.copying_since_micros) = (500, 20_000_000);
        let expected = CopySpeed { copied_bytes: 500, bytes_per_second: 50, seconds_left: 30 };
        assert_eq!(speed(&ring, 30_000_000), Some(expected));
    }

    #[test]
    fn a_keyspace_is_described_before_during_and_after_a_change() {
        let node = |id| NodeDescriptor {
            id: NodeId(id),
            host_uuid: id.into(),
            locality: Locality::default(),
            state: NodeState::Active,
            version_range: VersionRange::BUILD,
            tokens: Vec::new(),
            addresses: BTreeMap::new(),
            security: None,
        };
        let nodes_of_cluster = (1..=3).map(node).collect();
        let mut cluster = Cluster { local: NodeId(1), nodes: nodes_of_cluster, ..Cluster::default() };
        let mut keyspace = Keyspace {
            id: KeyspaceId(1),
            name: "shop".to_owned(),
            replication: BTreeMap::new(),
            durable_writes: true,
            ring: Arc::new(Ring::of_one(NodeId(1), String::new())),
            tables: BTreeMap::new(),
            types: BTreeMap::new(),
        };
        let stable = describe(&keyspace, &cluster, 0);
        assert_eq!((&stable["stage"], &stable["owners"]), (&Value::Null, &json!([1])));

        keyspace.replication = [("class".to_owned(), "SimpleStrategy".to_owned())].into();
        assert_eq!(describe(&keyspace, &cluster, 0)["stage"], "waiting");
        keyspace.replication.clear();
        [0, 2].into_iter().for_each(|at| cluster.nodes[at].state = NodeState::Decommissioning);
        let waiting = describe(&keyspace, &cluster, 0);
        assert_eq!((&waiting["stage"], &waiting["waits_for"]), (&json!("waiting"), &json!([2])));

        // Node 4 was removed from the cluster, and the others are down.
        let former_owners = nodes(&[3, 4]);
        keyspace.ring = Arc::new(Ring { former_owners, ..copying(&[1], &[2], "SimpleStrategy") });
        let expected = json!({
            "name": "shop",
            "stage": "copying",
            "copied": 0,
            "ranges": 1,
            "copied_bytes": null,
            "bytes_per_second": null,
            "seconds_left": null,
            "lost": [],
            "owners": [1, 2],
            "gaining": [2],
            "losing": [1],
            "removing": [3],
            "waits_for": [2, 3],
        });
        assert_eq!(describe(&keyspace, &cluster, 0), expected);
    }
}
