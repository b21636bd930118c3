//! Says whether the clients of a node must log in now.
//!
//! One open node would open the whole cluster, because its clients could change all users. So the demand of any node holds
//! for all of them, and so does etcd's `auth enable`. The catalog sets the switch whenever it changes.

use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::watch;

use crate::{AccessRules, Cluster, NodeState};

/// Follows the demands for logins. Each request reads it, so reading takes no lock.
#[derive(Debug, Default)]
pub struct LoginSwitch {
    /// The setting of this node. `None` if the operator has not chosen.
    own_setting: Option<bool>,
    is_demanded_by_peer: AtomicBool,
    is_demanded_by_client: AtomicBool,
    turned_on: watch::Sender<()>,
}

impl LoginSwitch {
    /// Creates the switch of a node with this setting.
    pub fn new(own_setting: Option<bool>) -> LoginSwitch {
        LoginSwitch { own_setting, ..LoginSwitch::default() }
    }

    /// Returns whether clients must log in.
    pub fn is_on(&self) -> bool {
        self.is_demanded_by_node() || self.is_demanded_by_client.load(Ordering::SeqCst)
    }

    /// Returns whether the settings of some node demand logins. No client can end such a demand.
    pub fn is_demanded_by_node(&self) -> bool {
        self.own_setting == Some(true) || self.is_demanded_by_peer.load(Ordering::SeqCst)
    }

    /// Takes over the demands of the other nodes.
    pub fn follow_nodes(&self, cluster: &Cluster) {
        // The removal of a node must not open the cluster. So its demand stays until the operator turns logins off.
        let counts = |state| state != NodeState::Removed || self.own_setting != Some(false);
        let mut peers = cluster.nodes.iter().filter(|node| node.id != cluster.local && counts(node.state));
        let is_demanded = peers.any(|node| node.security.is_some_and(|security| security.requires_login));
        self.set(&self.is_demanded_by_peer, is_demanded);
    }

    /// Takes over the demands of clients.
    pub fn follow_rules(&self, access_rules: &AccessRules) {
        self.set(&self.is_demanded_by_client, !access_rules.protocols_with_login.is_empty());
    }

    /// Returns a receiver that sees a change each time that logins begin.
    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.turned_on.subscribe()
    }

    fn set(&self, demand: &AtomicBool, is_demanded: bool) {
        let was_on = self.is_on();
        demand.store(is_demanded, Ordering::SeqCst);
        if is_demanded && !was_on {
            self.turned_on.send_replace(());
        }
    }
}

#[cfg(test)]
mod tests {
    use core_types::NodeId;

    use super::*;
    use crate::{Locality, NodeDescriptor, NodeSecurity, VersionRange};

    #[test]
    fn the_demand_of_another_node_counts_also_after_its_removal_unless_logins_are_turned_off() {
        for (own_setting, id, state, expected) in [
            (None, 2, NodeState::Active, true),
            (Some(false), 2, NodeState::Joining, true),
            (None, 2, NodeState::Removed, true),
            (Some(false), 2, NodeState::Removed, false),
            (None, 1, NodeState::Active, false),
        ] {
            let demanding = NodeDescriptor {
                id: NodeId(id),
                host_uuid: 0,
                locality: Locality::default(),
                state,
                version_range: VersionRange::BUILD,
                tokens: Vec::new(),
                addresses: [].into(),
                security: Some(NodeSecurity {
                    requires_login: true,
                    ends_logins: false,
                    is_encrypted: false,
                }),
            };
            let switch = LoginSwitch::new(own_setting);
            let turned_on = switch.subscribe();
            switch.follow_nodes(&Cluster { local: NodeId(1), nodes: vec![demanding], ..Cluster::default() });
            let got = (switch.is_on(), turned_on.has_changed().ok());
            assert_eq!(got, (expected, Some(expected)), "{own_setting:?}, node {id}, {state:?}");
        }
    }
}
