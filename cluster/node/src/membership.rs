//! Adds nodes to the cluster, and removes them.
//!
//! A request only changes the catalog, which says what the cluster should look like. The leaders of the Raft groups
//! then change the cluster to match, one step at a time. So a change continues after any restart.
//!
//! For example, `holdfast decommission` first checks that the other nodes can take the data. It then marks the node as
//! decommissioning. The leaders move its replicas away, and the catalog's leader removes the node when it has none
//! left.
//!
//! Read [`cluster_controller`] first. Requests come from operators ([`admin_commands`]), from joining nodes
//! ([`peer_authorizer`]) and from clients of etcd ([`change`]). [`removal_check`] checks each request that removes or
//! replaces a node. [`node_removal`] decides when a node has left. A restore uses [`shrinking`].

pub(crate) mod admin_commands;
pub(crate) mod change;
pub(crate) mod cluster_controller;
pub(crate) mod node_removal;
pub(crate) mod peer_authorizer;
pub(crate) mod removal_check;
mod shrinking;
