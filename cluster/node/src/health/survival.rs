//! Finds the largest loss that a healthy cluster survives, and what prevents more.
//!
//! The cluster survives a loss if all data keeps a majority of its replicas. Rows of CQL then work at `QUORUM`.

use std::collections::{BTreeMap, BTreeSet};

use api::{Keyspace, NodeDescriptor, RangeStore, ReplicaSet, ReplicationFactors};
use catalog::replica_sets::list_names;
use core_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::census::Census;

/// The remedy for data that the cluster places by itself. It spreads over regions first, which may cost a zone.
const MORE_ZONES: &str = "give each region several zones";

/// Nodes that may fail together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum FailureDomain {
    Node,
    Machine,
    Zone,
    Region,
}

impl FailureDomain {
    fn noun(self) -> &'static str {
        match self {
            FailureDomain::Node => "node",
            FailureDomain::Machine => "machine",
            FailureDomain::Zone => "zone",
            FailureDomain::Region => "region",
        }
    }

    fn name_of(self, node: &NodeDescriptor) -> String {
        match self {
            FailureDomain::Node => node.id.to_string(),
            FailureDomain::Machine => match &node.locality.machine {
                Some(machine) => format!("{}/{machine}", FailureDomain::Zone.name_of(node)),
                None => format!("of node {}", node.id),
            },
            FailureDomain::Zone => format!("{}/{}", node.locality.region, node.locality.zone),
            FailureDomain::Region => node.locality.region.clone(),
        }
    }
}

/// Says which loss a cluster survives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survival {
    /// The cluster survives the loss of any one domain of this kind. `None` if it needs some node.
    survives: Option<FailureDomain>,
    /// The result as a sentence.
    pub summary: String,
    /// The reasons why the cluster does not survive the next larger loss, each with its remedy.
    pub obstacles: Vec<String>,
}

pub(super) fn judge(census: &Census) -> Survival {
    let mut survives = None;
    let mut found = Vec::new();
    let has_machines = census.cluster.remaining_nodes().any(|node| node.locality.machine.is_some());
    let domains = [FailureDomain::Node, FailureDomain::Machine, FailureDomain::Zone, FailureDomain::Region];
    for domain in domains.into_iter().filter(|domain| has_machines || *domain != FailureDomain::Machine) {
        found = obstacles(census, domain);
        if !found.is_empty() {
            break;
        }
        survives = Some(domain);
    }
    let summary = match survives {
        Some(FailureDomain::Region) => {
            let regions =
                BTreeSet::from_iter(census.cluster.remaining_nodes().map(|node| &node.locality.region));
            format!("the cluster survives the loss of any region: {}", list_names(regions))
        }
        Some(domain) => format!("the cluster survives the loss of any {}", domain.noun()),
        None => "the loss of one node can stop the cluster".to_owned(),
    };
    Survival { survives, summary, obstacles: found }
}

/// Returns the reasons why the cluster does not survive the loss of each domain of one kind.
fn obstacles(census: &Census, domain: FailureDomain) -> Vec<String> {
    let mut domains: BTreeMap<String, BTreeSet<NodeId>> = BTreeMap::new();
    for node in census.cluster.remaining_nodes() {
        domains.entry(domain.name_of(node)).or_default().insert(node.id);
    }
    let noun = domain.noun();
    if domains.len() < 3 {
        return vec![format!(
            "to survive the loss of a {noun}, it needs 3 {noun}s, but has {}",
            domains.len()
        )];
    }
    if let Some(obstacle) = unnamed_nodes(census, domain) {
        return vec![obstacle];
    }
    let groups = census.voters();
    // For each kind of data and remedy: the names of the data, and those of the domains that it needs.
    let mut needs: BTreeMap<(&str, &str), [BTreeSet<&str>; 2]> = BTreeMap::new();
    for (domain_name, lost) in &domains {
        let is_left = |node: NodeId| !lost.contains(&node);
        let mut add = |kind, remedy, name| {
            let [names, domain_names] = needs.entry((kind, remedy)).or_default();
            names.insert(name);
            domain_names.insert(domain_name);
        };
        let stops = |sets: &[ReplicaSet]| !sets.iter().all(|set| set.has_majority(is_left));
        for group in groups.values().filter(|group| !group.has_majority(is_left)) {
            let remedy = if domain == FailureDomain::Node { "set `groups.voters` to 3" } else { MORE_ZONES };
            add("the Raft group", remedy, group.name.as_str());
        }
        if stops(&census.cluster.volumes) {
            add("some data of", MORE_ZONES, RangeStore::Objects.name());
        }
        for range in census.cluster.ranges.iter().filter(|range| !range.has_majority(is_left)) {
            add("some data of", MORE_ZONES, RangeStore::of(range.group).name());
        }
        for topic in census.topics.iter().filter(|topic| stops(&topic.partitions)) {
            add("the topic", "reassign its partitions to three replicas in different places", &topic.name);
        }
        for keyspace in census.schema.keyspaces.values().filter(|keyspace| !keyspace.tables.is_empty()) {
            // `QUORUM` counts the copies that the keyspace asks for, even if there are fewer nodes.
            let factor = ReplicationFactors::of(&keyspace.replication).total as usize;
            let keeps_most = |owners: &[NodeId]| {
                2 * owners.iter().filter(|node| is_left(**node)).count() > factor.max(owners.len())
            };
            if !keyspace.ring.ranges.iter().all(|range| keeps_most(&range.owners)) {
                add("the keyspace", remedy_for(keyspace, domain), &keyspace.name);
            }
        }
    }
    let describe = |((kind, remedy), [names, domain_names]): (_, [_; 2])| {
        format!("{kind} {} needs {noun} {}: {remedy}", list_names(names), list_names(domain_names))
    };
    needs.into_iter().map(describe).collect()
}

/// Returns a message about the nodes that were started without the name of their zone or region, depending on `domain`.
/// Such a node may share its domain with any other node.
fn unnamed_nodes(census: &Census, domain: FailureDomain) -> Option<String> {
    let unnamed =
        |node: &NodeDescriptor| census.reports.get(&node.id).map(|report| report.unnamed).unwrap_or_default();
    let nodes = || census.cluster.remaining_nodes();
    let names_zones =
        |region: &str| nodes().any(|node| node.locality.region == region && !unnamed(node).zone);

    // A region in which no node names a zone is one zone.
    let is_unknown = |node: &&NodeDescriptor| match domain {
        FailureDomain::Node | FailureDomain::Machine => false,
        FailureDomain::Zone if !unnamed(node).zone => false,
        FailureDomain::Zone if unnamed(node).region => true,
        FailureDomain::Zone => names_zones(&node.locality.region),
        FailureDomain::Region => unnamed(node).region,
    };
    let names = list_names(nodes().filter(is_unknown).map(|node| node.id));
    let noun = domain.noun();
    (!names.is_empty()).then(|| {
        format!("node {names} was started without its {noun}, so it may share that of others: see --locality")
    })
}

fn remedy_for(keyspace: &Keyspace, domain: FailureDomain) -> &'static str {
    let ReplicationFactors { total, by_region } = ReplicationFactors::of(&keyspace.replication);
    match domain {
        _ if keyspace.ring.ranges.iter().any(|range| range.owners.len() < total as usize) => {
            "add nodes, because it asks for more copies than they can have"
        }
        FailureDomain::Node => "raise its replication factor to 3",
        FailureDomain::Machine => "give it three copies, in a region with three machines",
        _ if by_region.is_empty() => {
            "replace SimpleStrategy, which ignores zones and regions, by NetworkTopologyStrategy"
        }
        FailureDomain::Zone => {
            "give it three copies in a region with three zones, or copies in three regions"
        }
        FailureDomain::Region => "give it equally many copies in three regions",
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use api::{Locality, Ring, RingRange};
    use catalog::testing::{ids, schema};
    use core_types::MAX_TOKEN;

    use super::*;
    use crate::health::tests::{add_topic, healthy};

    /// Returns a census whose groups vote on the first three nodes. Each place has a letter for the region and one for the zone.
    fn nodes_in(places: &[&str]) -> Census {
        let mut census = healthy(places.len() as u64);
        for (node, (region, zone)) in
            census.cluster.nodes.iter_mut().zip(places.iter().map(|place| place.split_at(1)))
        {
            node.locality = Locality::new(region, zone);
        }
        census
    }

    fn check(census: &Census, survives: Option<FailureDomain>, obstacles: &[&str]) {
        let survival = judge(census);
        assert_eq!(
            (survival.survives, survival.obstacles.len()),
            (survives, obstacles.len()),
            "{survival:?}"
        );
        assert!(
            survival.obstacles.iter().zip(obstacles).all(|(found, text)| found.contains(text)),
            "{survival:?}"
        );
    }

    #[test]
    fn each_kind_of_loss_needs_three_domains() {
        use FailureDomain::{Node, Region, Zone};
        check(&nodes_in(&["ax", "ay"]), None, &["3 nodes, but has 2"]);
        check(&nodes_in(&["ax", "ax", "ay"]), Some(Node), &["3 zones, but has 2"]);
        check(&nodes_in(&["ax", "ay", "bx"]), Some(Zone), &["3 regions, but has 2"]);
        check(&nodes_in(&["ax", "bx", "cx"]), Some(Region), &[]);
        assert!(judge(&nodes_in(&["bx", "ax", "cx", "ay"])).summary.ends_with("any region: a, b, c"));
    }

    #[test]
    fn the_default_of_a_forgotten_name_counts_as_no_region_and_no_zone() {
        use FailureDomain::{Node, Region, Zone};
        let forgetting = |places, region, zone| {
            let mut census = nodes_in(places);
            census.reports.get_mut(&NodeId(3)).expect("it has reported").unnamed =
                crate::UnnamedPlaces { region, zone };
            census
        };
        check(
            &forgetting(&["ax", "bx", "cx"], true, false),
            Some(Zone),
            &["node 3 was started without its region"],
        );
        check(
            &forgetting(&["ax", "bx", "cz"], true, true),
            Some(Node),
            &["node 3 was started without its zone"],
        );
        check(
            &forgetting(&["ax", "ay", "az"], false, true),
            Some(Node),
            &["node 3 was started without its zone"],
        );
        check(&forgetting(&["ax", "bx", "cz"], false, true), Some(Region), &[]);
    }

    #[test]
    fn each_kind_of_data_that_needs_a_region_is_named() {
        check(
            &nodes_in(&["ax", "ay", "bx", "cx"]),
            Some(FailureDomain::Zone),
            &["the Raft group catalog, sql needs region a:"],
        );
        let mut census = nodes_in(&["ax", "bx", "cx", "cy"]);
        add_topic(&mut census, &[1, 3, 4]);
        let set = ReplicaSet {
            group: core_types::GroupId(0),
            replicas: ids(&[2, 3, 4]),
            moves: Default::default(),
        };
        (census.cluster.volumes, census.cluster.ranges) = ([set.clone()].into(), [set].into());
        let ranges = vec![RingRange::new(MAX_TOKEN, ids(&[2, 3, 4]))];
        census.schema = Arc::new(schema(Ring { ranges, ..Ring::of_one(NodeId(1), String::new()) }));
        let obstacles = [
            "of SQL, objects needs region c",
            "keyspace t needs region c: replace SimpleStrategy",
            "topic t needs region c",
        ];
        check(&census, Some(FailureDomain::Zone), &obstacles);
        let Keyspace { replication, .. } =
            Arc::make_mut(Arc::make_mut(&mut census.schema).keyspaces.get_mut("t").expect("it exists"));
        replication.insert("replication_factor".to_owned(), "4".to_owned());
        add_topic(&mut census, &[1]);
        check(&census, None, &["the keyspace t needs node 2, 3, 4: add nodes", "the topic t needs node 1"]);
    }
}
