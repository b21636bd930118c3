//! Reads and writes the subscriptions and assignments that consumers exchange in the classic protocol.

use std::collections::{BTreeMap, BTreeSet};

use api::Topics;
use bytes::Bytes;

use super::assignors::Partitions;
use crate::{
    messages::{AssignedTopic, TopicPartitions},
    wire::{Encode, Reader, Writer},
};

/// Methods of assignment that need no further data in an assignment, although librdkafka sends some.
const STICKY: [&str; 2] = ["sticky", "cooperative-sticky"];

/// The subscription of a consumer.
pub(crate) struct ClassicSubscription {
    pub(crate) names: BTreeSet<String>,
    /// The partitions that the consumer keeps using while it joins.
    owned: Vec<TopicPartitions>,
}

impl ClassicSubscription {
    /// Reads the subscription for the preferred method of assignment. Returns `None` if it is not valid.
    pub(crate) fn read(protocols: &[(String, Bytes)]) -> Option<ClassicSubscription> {
        let mut reader = Reader::new(protocols.first()?.1.clone());
        let (version, names): (i16, Vec<String>) = (reader.read().ok()?, reader.read().ok()?);
        let owned = match version {
            ..=0 => Vec::new(),
            _ => reader.read::<Option<Bytes>>().and_then(|_user_data| reader.read()).ok()?,
        };
        Some(ClassicSubscription { names: names.into_iter().collect(), owned })
    }

    pub(crate) fn owned(&self, topics: &Topics) -> Partitions {
        existing(&self.owned, topics)
    }
}

fn existing(named: &[TopicPartitions], topics: &Topics) -> Partitions {
    let known = named.iter().filter_map(|own| Some((topics.named(&own.name)?, &own.partitions)));
    let keys = known.flat_map(|(topic, indexes)| {
        let all = 0..topic.partitions.len() as i32;
        indexes.iter().filter(move |index| all.contains(index)).map(|index| (topic.id, *index))
    });
    keys.collect()
}

/// Returns the partitions of an assignment. Returns `None` if it is not valid, or has data that `protocol` may need.
pub(super) fn read_assignment(assignment: &Bytes, protocol: &str, topics: &Topics) -> Option<Partitions> {
    if assignment.is_empty() {
        return Some(Partitions::new());
    }
    let mut reader = Reader::new(assignment.clone());
    let (_version, named, user_data): (i16, Vec<_>, Bytes) =
        (reader.read().ok()?, reader.read().ok()?, reader.read().ok()?);
    (user_data.is_empty() || STICKY.contains(&protocol)).then(|| existing(&named, topics))
}

/// Writes an assignment in version 0.
pub(crate) fn write_assignment(partitions: &Partitions, topics: &Topics) -> Bytes {
    let named = by_topic(partitions).filter_map(|(id, partitions)| {
        Some(AssignedTopic { name: topics.with_id(id)?.name.clone(), partitions })
    });
    let (fields, mut out): ([&dyn Encode; 3], _) =
        ([&0_i16, &Vec::from_iter(named), &Bytes::new()], Vec::new());
    fields.iter().for_each(|field| field.encode(&mut Writer::new(&mut out, 0, false)));
    out.into()
}

/// Returns the numbers of the partitions of each topic.
pub(crate) fn by_topic(partitions: &Partitions) -> impl Iterator<Item = (u128, Vec<i32>)> {
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    partitions.iter().for_each(|(id, index)| topics.entry(*id).or_default().push(*index));
    topics.into_iter()
}
