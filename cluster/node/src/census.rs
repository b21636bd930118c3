//! Asks all nodes what they have. The health of the cluster and the removal of nodes are decided on such a census.
//!
//! ```text
//! 1. the asking node waits until its catalog is current, and keeps this state of the catalog
//! 2. each node waits until its replicas have applied all committed entries, and reports
//! ```
//! So no report is older than the catalog or the question, and the result does not depend on the node that asks. Both
//! steps have a time limit: a replica or node that is late counts as missing. A census needs no leader and no async runtime.

pub(crate) mod moves;
pub(crate) mod report;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::{CATALOG_GROUP, Cluster, Completion, LiveNode, Schema, Topics};
use bytes::Bytes;
use catalog::replica_sets::{GroupVoters, ReplicaSets};
use core_types::{GroupId, NodeId};
use rpc::ServiceId;

use self::report::{BARRIER_LIMIT, NodeReport, ReplicaReport, Reporter};
use crate::{collector::collect, record_calls::decode_answer};

/// Time limit for the report of a node.
pub(crate) const REPORT_LIMIT: Duration = BARRIER_LIMIT.saturating_add(Duration::from_secs(1));

/// The catalog, and the reports of the nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Census {
    /// The cluster. Its live nodes are those that have reported.
    pub(crate) cluster: Cluster,
    pub(crate) schema: Arc<Schema>,
    pub(crate) topics: Arc<Topics>,
    /// `false` if no leader has confirmed that the three fields above are current.
    pub(crate) is_catalog_current: bool,
    pub(crate) reports: BTreeMap<NodeId, NodeReport>,
}

/// Takes a census. `local` makes the report of this node.
pub(crate) fn take(local: &Reporter, completion: Completion<Census>) {
    let own = local.clone();
    local.await_replicas(
        |group| group == CATALOG_GROUP,
        move |current| ask_nodes(&own, !current.is_empty(), completion),
    );
}

fn ask_nodes(local: &Reporter, is_catalog_current: bool, completion: Completion<Census>) {
    let published = &local.context.published;
    let rpc = &local.context.rpc;
    let mut cluster = Cluster::clone(&published.cluster());
    let schema = published.schema();
    let topics = published.topics();
    let nodes = cluster.remaining_nodes().map(|node| node.id).chain([cluster.local]).collect();
    let ask = |node, completion: Completion<NodeReport>| {
        if node == published.local {
            return local.report(completion);
        }
        rpc.call(
            node,
            ServiceId::Census,
            Bytes::new(),
            REPORT_LIMIT,
            decode_answer("report of a node", completion),
        );
    };
    collect(rpc, REPORT_LIMIT, nodes, ask, move |reports| {
        let live = LiveNode { serves_clients: true, schema_version: schema.version };
        cluster.live_nodes = reports.keys().map(|node| (*node, live)).collect();
        completion.complete(Ok(Census { cluster, schema, topics, is_catalog_current, reports }));
    });
}

impl Census {
    /// Returns the names of the Raft groups of state machines, including those that the catalog does not list yet.
    pub(crate) fn group_names(&self) -> BTreeMap<GroupId, String> {
        let reported = self.reports.values().flat_map(|report| report.replicas.keys());
        let listed = self.cluster.groups.iter().map(|group| (group.id, group.name.clone()));
        let catalog = (CATALOG_GROUP, catalog::GROUP_NAME.to_owned());
        reported.map(|id| (*id, id.to_string())).chain(listed).chain([catalog]).collect()
    }

    /// Returns the reported replicas of a group.
    pub(crate) fn replicas(&self, group: GroupId) -> impl Iterator<Item = &ReplicaReport> {
        self.reports.values().filter_map(move |report| report.replicas.get(&group))
    }

    /// Returns whether the leader of a group has answered during the census.
    pub(crate) fn has_leader(&self, group: GroupId) -> bool {
        self.replicas(group).any(|replica| replica.is_current)
    }

    /// Returns the voters of each group that exists, as the replica with the most applied entries knows them. If no replica
    /// knows any voters, the result has those that the catalog wants.
    pub(crate) fn voters(&self) -> BTreeMap<GroupId, GroupVoters> {
        let voters_of = |(id, name)| {
            let members = self.replicas(id).filter(|replica| !replica.members.voters.is_empty());
            let mut sets = match members.max_by_key(|replica| replica.applied_index) {
                Some(newest) => vec![newest.members.voters.clone(), newest.outgoing_voters.clone()],
                None => vec![self.wanted_voters(id)?],
            };
            sets.retain(|voters| !voters.is_empty());
            Some((id, GroupVoters { name, sets }))
        };
        self.group_names().into_iter().filter_map(voters_of).collect()
    }

    /// Returns the voters that the catalog wants for a group, if the group exists.
    pub(crate) fn wanted_voters(&self, id: GroupId) -> Option<Vec<NodeId>> {
        let group = self.cluster.groups.iter().find(|group| group.id == id && group.creator.is_none())?;
        Some(group.placement.voters.clone())
    }

    /// Returns all data of the cluster, with these voters of the groups.
    pub(crate) fn replica_sets<'a>(&'a self, groups: &'a [GroupVoters]) -> ReplicaSets<'a> {
        ReplicaSets {
            groups,
            keyspaces: &self.schema.keyspaces,
            topics: &self.topics,
            volumes: &self.cluster.volumes,
            ranges: &self.cluster.ranges,
        }
    }

    /// Returns whether the failure detector of any node counts `node` as alive.
    pub(crate) fn is_heard(&self, node: NodeId) -> bool {
        self.reports.values().any(|report| report.live_peers.contains_key(&node))
    }
}
