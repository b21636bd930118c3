//! Finds the damaged files, and the data of which they hold a copy.

use std::collections::{BTreeMap, BTreeSet};

use api::ReplicaSet;
use catalog::replica_sets::list_names;
use core_types::NodeId;
use tables::table_info::data_table;

use super::halted::describe;
use crate::{census::Census, damage_list::DamagedData, identity::REPLACEMENT_ADVICE};

pub(super) fn problems(census: &Census) -> Vec<String> {
    let mut alike: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
    for (node, report) in &census.reports {
        for damage in &report.damaged {
            let content = list_names(damage.data.iter().filter_map(|data| describe_data(census, *data)));
            alike.entry((node, content, &damage.obstacle)).or_default().insert(&damage.file);
        }
    }
    let problem = |((node, content, obstacle), files): ((_, String, &Option<String>), _)| {
        let content = if content.is_empty() { content } else { format!(" ({content})") };
        let state = obstacle.as_deref().unwrap_or("the node is repairing it");
        format!("node {node} has damage in {}{content}; {state}", list_names(files))
    };
    alike.into_iter().map(problem).collect()
}

/// Says what to do if a repair does not end.
pub(super) fn advice(census: &Census) -> impl Iterator<Item = String> {
    let repairing =
        census.reports.iter().filter(|(_, it)| it.damaged.iter().any(|file| file.obstacle.is_none()));
    repairing.map(|(node, _)| {
        format!(
            "check the disk of node {node}; if its repair does not end although all nodes run, restore a backup, or stop it and \
             {REPLACEMENT_ADVICE}"
        )
    })
}

fn describe_data(census: &Census, data: DamagedData) -> Option<String> {
    match data {
        DamagedData::Table(id) => {
            let table = census.schema.table_of(data_table(id))?;
            let part = if table.id == data_table(id) { "" } else { "an index of " };
            Some(format!("{part}the table {}.{}", table.keyspace, table.name))
        }
        DamagedData::Group(group) => Some(describe(census, group)),
        DamagedData::Volume(_) => Some("objects".to_owned()),
    }
}

/// Returns the nodes whose copy of some data is damaged, by the name that [`catalog::replica_sets::Losses`] gives the data.
pub(crate) fn damaged_copies(census: &Census) -> BTreeMap<String, BTreeSet<NodeId>> {
    let name_of = |data| match data {
        DamagedData::Table(id) => {
            let table = census.schema.table_of(data_table(id)).filter(|table| table.id == data_table(id))?;
            Some(format!("{}.{}", table.keyspace, table.name))
        }
        DamagedData::Group(group) => {
            let topic =
                census.topics.iter().find(|topic| topic.partitions.iter().any(|it| it.group == group));
            let range = ReplicaSet::range_number(group).map(|number| number.to_string());
            topic.map(|topic| topic.name.clone()).or(range).or_else(|| census.group_names().remove(&group))
        }
        DamagedData::Volume(number) => {
            census.cluster.volumes.get(number as usize).map(|it| it.group.to_string())
        }
    };
    let mut copies: BTreeMap<String, BTreeSet<NodeId>> = BTreeMap::new();
    for (node, report) in &census.reports {
        let data: BTreeSet<DamagedData> =
            report.damaged.iter().flat_map(|file| &file.data).copied().collect();
        for name in data.into_iter().filter_map(name_of) {
            copies.entry(name).or_default().insert(*node);
        }
    }
    copies
}
