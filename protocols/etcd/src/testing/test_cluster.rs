//! Describes the cluster of a server under test, which has two nodes.

use std::net::{IpAddr, Ipv4Addr};

use api::{Cluster, Locality, NodeDescriptor, NodeState, VersionRange};
use core_types::NodeId;

pub(crate) const LOCAL: NodeId = replicated_state::testing::TestGroup::LOCAL;
pub(crate) const OTHER: NodeId = NodeId(2);

pub(super) fn test_cluster() -> Cluster {
    let address = |id: NodeId| IpAddr::V4(Ipv4Addr::new(10, 0, 0, id.0 as u8));
    let ports = [("node", 2380), ("etcd", 2379)];
    let node = |id: NodeId| NodeDescriptor {
        id,
        host_uuid: (0xabc << 64) | u128::from(id.0),
        locality: Locality::default(),
        state: NodeState::Active,
        version_range: VersionRange::BUILD,
        tokens: Vec::new(),
        addresses: ports.map(|(name, port)| (name.to_owned(), (address(id), port))).into(),
        security: None,
    };
    Cluster {
        id: (0xdef << 64) | 77,
        name: "test".to_owned(),
        local: LOCAL,
        nodes: vec![node(LOCAL), node(OTHER)],
        ..Cluster::default()
    }
}
