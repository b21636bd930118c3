//! Renders the metrics of topics and the lag of groups. They are made for each request, so those of deleted topics vanish.
//!
//! Each node reports the partitions that it leads, so a sum over the nodes gives the value of the cluster.

use std::{collections::BTreeMap, fmt::Write, sync::Arc};

use api::{Action, Principal, ReplicaSet, Resource, Store, Topics};
use runtime::sync::Mutex;

use crate::{
    groups::{GroupCoordinator, LogRecord, LogValue},
    quotas::Direction,
};

/// Maximum number of lines for the lag of groups, and the maximum length of a name in them.
const MAX_LAG_LINES: usize = 20_000;
const MAX_GROUP_BYTES: usize = 256;

/// The bytes of batches that this node has received and sent, by the id of their topic.
#[derive(Default)]
pub(crate) struct Traffic(Mutex<BTreeMap<u128, [u64; 2]>>);

impl Traffic {
    pub(crate) fn count(&self, topic: u128, direction: Direction, bytes: usize) {
        self.0.lock().entry(topic).or_default()[usize::from(direction == Direction::Fetch)] += bytes as u64;
    }

    pub(crate) fn remove_deleted(&self, topics: &Topics) {
        self.0.lock().retain(|id, _| topics.with_id(*id).is_some());
    }
}

const TOPIC_METRICS: [(&str, &str); 5] = [
    ("holdfast_kafka_topic_received_bytes_total", "counter"),
    ("holdfast_kafka_topic_sent_bytes_total", "counter"),
    ("holdfast_kafka_topic_stored_bytes", "gauge"),
    ("holdfast_kafka_topic_leaders", "gauge"),
    ("holdfast_kafka_topic_end_offsets", "gauge"),
];

/// Returns the end of a partition, if this node leads it.
fn end_of(store: &Store, partition: &ReplicaSet) -> Option<i64> {
    let permit = store
        .authorizer
        .authorize(&Principal::Node, Action::Read, Resource::StateMachine(partition.group))
        .ok()?;
    Some(store.logs.bounds(permit, partition.group).ok()?.offsets.end)
}

pub(crate) fn render(store: &Store, traffic: &Traffic, coordinator: Option<&GroupCoordinator>) -> String {
    let (topics, traffic, mut text) = (store.logs.topics(), traffic.0.lock().clone(), String::new());
    let ends = BTreeMap::from_iter(
        topics
            .iter()
            .map(|topic| (topic.id, Vec::from_iter(topic.partitions.iter().map(|own| end_of(store, own))))),
    );
    let values = Vec::from_iter(topics.iter().map(|topic| {
        let ([received, sent], led) =
            (traffic.get(&topic.id).copied().unwrap_or_default(), ends[&topic.id].iter().flatten());
        let stored = topic.partitions.iter().filter_map(|own| store.logs.replica_bytes(own.group)).sum();
        (&topic.name, [received, sent, stored, led.clone().count() as u64, led.sum::<i64>() as u64])
    }));
    for (place, (metric, kind)) in TOPIC_METRICS.into_iter().enumerate().filter(|_| !values.is_empty()) {
        let _ = writeln!(text, "# TYPE {metric} {kind}");
        values
            .iter()
            .for_each(|(name, own)| _ = writeln!(text, "{metric}{{topic=\"{name}\"}} {}", own[place]));
    }
    let (lags, omitted) = coordinator.map(|coordinator| lags(coordinator, &ends)).unwrap_or_default();
    let _ = writeln!(
        text,
        "# TYPE holdfast_kafka_omitted_offsets gauge\nholdfast_kafka_omitted_offsets {omitted}"
    );
    text.push_str(if lags.is_empty() { "" } else { "# TYPE holdfast_kafka_group_lag gauge\n" });
    for ((group, topic), lag) in lags {
        let group = protocol_common::escape_label(&group);
        let topic = topics.with_id(topic).map_or("", |topic| &topic.name);
        let _ = writeln!(text, "holdfast_kafka_group_lag{{group=\"{group}\",topic=\"{topic}\"}} {lag}");
    }
    text
}

/// The number of records after the committed offsets, for each group and topic.
type Lags = BTreeMap<(Arc<str>, u128), i64>;

/// Returns the lags in the partitions with these `ends`, and the number of committed offsets that the limits leave out.
fn lags(coordinator: &GroupCoordinator, ends: &BTreeMap<u128, Vec<Option<i64>>>) -> (Lags, usize) {
    // An offset that is committed meanwhile comes a second time. The limit ends a read that never catches up.
    let (mut latest, mut from, mut omitted) = (BTreeMap::new(), 0, 0);
    let limit = 2 * coordinator.offsets_log_end();
    while from < limit.min(coordinator.offsets_log_end()) {
        let records;
        (records, from) = coordinator.read_offsets_log(from);
        for LogRecord { group, value, .. } in records {
            let LogValue::Offset((topic, index), Some(offset)) = value else { continue };
            let Some(Some(end)) = ends.get(&topic).and_then(|ends| ends.get(index as usize)) else {
                continue;
            };
            if group.len() > MAX_GROUP_BYTES {
                omitted += 1;
            } else {
                latest.insert(((group, topic), index), offset.window().lag(*end));
            }
        }
    }
    let mut lags = Lags::new();
    for ((key, _), lag) in latest {
        if lags.len() < MAX_LAG_LINES || lags.contains_key(&key) {
            *lags.entry(key).or_default() += lag;
        } else {
            omitted += 1;
        }
    }
    (lags, omitted)
}
