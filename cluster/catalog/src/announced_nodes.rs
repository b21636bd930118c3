//! Applies changes of announced nodes to the catalog's state.
//!
//! Clients of etcd add a member to the cluster before its node starts, and know the member by its id from then on. So
//! the catalog reserves a node id for the address of the new node. The node that joins with this address gets the
//! reserved id ([`CatalogState::join`]). No process can have used this id before, because only a joining node learns
//! its id.
//!
//! An announced node is not in the list of nodes, so nothing else in the cluster depends on it.

use std::net::IpAddr;

use api::{AnnouncedNode, NodeDescriptor, NodeState, StateChanges};
use core_types::{Error, NodeId};

use crate::{durable_state, join::NODE_LISTENER, state::CatalogState};

impl CatalogState {
    /// Reserves an id for a node that will join with this address, and returns the id.
    pub(crate) fn announce_node(
        &mut self,
        address: (IpAddr, u16),
        is_learner: bool,
        changes: &mut StateChanges,
    ) -> Result<NodeId, Error> {
        self.check_address(address, None)?;
        self.check_node_count()?;
        let id = self.assign_node_id(changes);
        let node = AnnouncedNode { id, address, is_learner };
        durable_state::put_announced_node(&node, changes);
        self.announced_nodes.push(node);
        Ok(id)
    }

    /// Sets the address at which the other nodes reach a node, or with which an announced node will join.
    pub(crate) fn set_node_address(
        &mut self,
        id: NodeId,
        address: (IpAddr, u16),
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        self.check_address(address, Some(id))?;
        if let Some(node) = self.announced_nodes.iter_mut().find(|node| node.id == id) {
            node.address = address;
            durable_state::put_announced_node(node, changes);
            return Ok(());
        }
        let mut node = self.find_node(id)?.clone();
        if node.state == NodeState::Removed {
            return Err(Error::not_found(format!("node {id} was removed from the cluster")));
        }
        node.addresses.insert(NODE_LISTENER.to_owned(), address);
        self.put_node(node, changes);
        Ok(())
    }

    pub(crate) fn reserved_id(&self, node: &NodeDescriptor) -> Option<NodeId> {
        let address = node.addresses.get(NODE_LISTENER)?;
        self.announced_nodes.iter().find(|announced| announced.address == *address).map(|found| found.id)
    }

    /// Removes an announced node. Returns whether there was one with this id.
    pub(crate) fn withdraw_announcement(&mut self, id: NodeId, changes: &mut StateChanges) -> bool {
        let position = self.announced_nodes.iter().position(|node| node.id == id);
        if let Some(position) = position {
            self.announced_nodes.remove(position);
            durable_state::delete_announced_node(id, changes);
        }
        position.is_some()
    }

    /// Removes all announced nodes.
    pub(crate) fn withdraw_announcements(&mut self, changes: &mut StateChanges) {
        for node in std::mem::take(&mut self.announced_nodes) {
            durable_state::delete_announced_node(node.id, changes);
        }
    }

    /// Fails if a node other than `except` has this address.
    fn check_address(&self, address: (IpAddr, u16), except: Option<NodeId>) -> Result<(), Error> {
        let nodes = self.nodes.iter().filter(|node| node.state != NodeState::Removed);
        let nodes = nodes.filter(|node| node.addresses.get(NODE_LISTENER) == Some(&address));
        let announced = self.announced_nodes.iter().filter(|node| node.address == address);
        let mut ids = nodes.map(|node| node.id).chain(announced.map(|node| node.id));
        match ids.find(|id| Some(*id) != except) {
            Some(id) => Err(Error::already_exists(format!("node {id} already has this address"))),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::placement::tests::node;

    fn address(port: u16) -> (IpAddr, u16) {
        ([127, 0, 0, 1].into(), port)
    }

    /// Returns the descriptor of a node whose port for other nodes is 7000 plus its host UUID.
    fn host(host_uuid: u16) -> NodeDescriptor {
        let addresses = [(NODE_LISTENER.to_owned(), address(7000 + host_uuid))].into();
        NodeDescriptor { host_uuid: host_uuid.into(), addresses, ..node(1, "a", NodeState::Joining) }
    }

    fn with_first_node() -> (CatalogState, StateChanges) {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        state.register(5, "c".to_owned(), host(1), &mut changes).unwrap();
        (state, changes)
    }

    #[test]
    fn a_node_that_joins_with_an_announced_address_gets_the_reserved_id() {
        let (mut state, mut changes) = with_first_node();
        let reserved = state.announce_node(address(7003), true, &mut changes).unwrap();
        let other = state.join(host(2), None, &mut changes).unwrap();
        assert_eq!(
            (reserved, other),
            (NodeId(2), NodeId(3)),
            "a node that was not announced joins as before"
        );
        assert_eq!(state.nodes.len(), 2, "an announced node is not one of the nodes");
        assert_eq!(state.join(host(3), None, &mut changes), Ok(reserved));
        assert_eq!(state.join(host(3), None, &mut changes), Ok(reserved), "the request was repeated");
        assert_eq!((state.nodes[1].id, state.nodes[1].state), (reserved, NodeState::Joining));
        assert_eq!(state.announced_nodes, []);
        let replacement = NodeDescriptor { host_uuid: 4, ..host(3) };
        assert_eq!(state.join(replacement, Some(reserved), &mut changes), Ok(NodeId(4)), "the id was used");
    }

    #[test]
    fn no_id_is_reserved_before_the_first_node_has_registered() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        assert!(state.announce_node(address(7001), false, &mut changes).is_err(), "it would be the id 1");
        assert!(changes.is_empty());
    }

    #[test]
    fn an_address_belongs_to_one_node_until_it_is_removed() {
        let (mut state, mut changes) = with_first_node();
        assert!(state.announce_node(address(7001), false, &mut changes).is_err(), "the address of node 1");
        let announced = state.announce_node(address(7002), false, &mut changes).unwrap();
        assert!(state.announce_node(address(7002), true, &mut changes).is_err());
        assert!(state.set_node_address(NodeId(1), address(7002), &mut changes).is_err());
        state.set_node_address(announced, address(7003), &mut changes).unwrap();
        state.set_node_address(NodeId(1), address(7002), &mut changes).unwrap();
        assert_eq!(state.nodes[0].addresses[NODE_LISTENER], address(7002));
        assert_eq!(state.reserved_id(&host(3)), Some(announced));

        assert!(state.set_node_state(announced, NodeState::Active, &mut changes).is_err());
        state.set_node_state(announced, NodeState::Removed, &mut changes).unwrap();
        assert!(state.set_node_address(announced, address(7004), &mut changes).is_err());
        assert_eq!(state.announce_node(address(7003), false, &mut changes), Ok(NodeId(3)), "a new id");
    }

    #[test]
    fn a_node_that_continues_alone_withdraws_the_announcements_of_the_old_cluster() {
        let (mut state, mut changes) = with_first_node();
        state.announce_node(address(7002), false, &mut changes).unwrap();
        state.register(6, "c".to_owned(), host(1), &mut changes).unwrap();
        assert_eq!(state.announced_nodes, []);
        assert_eq!(
            state.join(host(2), None, &mut changes),
            Ok(NodeId(3)),
            "the old cluster may have used id 2"
        );
    }
}
