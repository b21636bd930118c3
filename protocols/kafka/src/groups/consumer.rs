//! The rules of one group in the consumer protocol (KIP-848). Nothing here reads a clock or waits.
//!
//! The coordinator assigns the partitions. Each change of the members or their topics raises the group's epoch, and gives
//! each member a *target*. A member then approaches its target with its heartbeats, while the others keep consuming:
//!
//! ```text
//! is told to give up partitions -> confirms that -> gets the group's epoch -> gets its partitions when they are free
//! ```
//! A member gets its answer only when the state of the group is stored.
//!
//! A share group has the same members and epochs, but no targets. Each of its members reads all partitions.

mod classic_members;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use tokio::sync::oneshot;

pub(crate) use self::classic_members::classic_profile;
use super::{
    assignors::{self, ASSIGNORS, Partitions},
    classic::{CONSUMER, MAX_BYTES, MemberName, Now},
    consumer_record::{ConsumerRecord, PARTITION_BYTES, Profile, Subscription},
    records::{Generation, PartitionKey},
};
use crate::errors::ErrorCode;

/// The protocol type of share groups.
pub(super) const SHARE: &str = "share";
/// Special epochs in a heartbeat: the member joins, leaves, or is a static member that stops and will return.
pub(crate) const JOINING: i32 = 0;
const LEAVING: i32 = -1;
const AWAY: i32 = -2;
pub(crate) const MAX_MEMBER_ID_BYTES: usize = 255;
/// Maximum number of partitions of all topics of a group. They must fit into one value of the state store.
const MAX_PARTITIONS: i32 = 40_000;

/// A heartbeat, with the complete subscription of its member.
#[derive(Clone, Default)]
pub(crate) struct Heartbeat {
    pub(crate) member_id: String,
    pub(crate) epoch: i32,
    pub(crate) profile: Profile,
    pub(crate) subscription: Subscription,
    /// The partitions that the member uses. `None` if they have not changed since its last heartbeat.
    pub(crate) owned: Option<Partitions>,
}

/// The answer to a heartbeat.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Progress {
    pub(crate) epoch: i32,
    pub(crate) assigned: Partitions,
    /// `true` if the member does not know `assigned` yet.
    pub(crate) has_changed: bool,
    /// `true` if the member waits for partitions that others still use.
    pub(crate) is_waiting: bool,
}

struct Member {
    record: ConsumerRecord,
    heard_at: Now,
    /// Time at which the member was told to give up partitions.
    revoking_since: Now,
}

impl Member {
    /// Lets the member give up the partitions that are not in its target. Returns whether there are further ones.
    fn begin_revoking(&mut self, now: Now) -> bool {
        let ConsumerRecord { assigned, revoking, target, .. } = &mut self.record;
        let before = revoking.len();
        if before == 0 {
            self.revoking_since = now;
        }
        revoking.extend(assigned.extract_if(.., |key| !target.contains(key)));
        revoking.len() > before
    }
}

/// A group with the consumer protocol. `Group` describes the methods that both protocols have.
pub(crate) struct ConsumerGroup {
    /// [`CONSUMER`] or [`SHARE`].
    pub(super) kind: &'static str,
    epoch: i32,
    members: BTreeMap<String, Member>,
    /// Number of partitions of each topic, when the targets were computed.
    counts: BTreeMap<u128, i32>,
    must_store: bool,
    /// Heartbeats that wait for the next generation to be stored, and for the one that is being stored.
    waiting: Vec<oneshot::Sender<()>>,
    storing: Option<Vec<oneshot::Sender<()>>>,
}

impl ConsumerGroup {
    pub(super) fn new(epoch: i32, records: BTreeMap<String, ConsumerRecord>, now: Now) -> ConsumerGroup {
        let mut counts = BTreeMap::new();
        records
            .values()
            .flat_map(|record| &record.target)
            .for_each(|(id, _)| *counts.entry(*id).or_default() += 1);
        let members = records
            .into_iter()
            .map(|(id, record)| (id, Member { record, heard_at: now, revoking_since: now }));
        ConsumerGroup {
            kind: CONSUMER,
            epoch,
            members: members.collect(),
            counts,
            must_store: false,
            waiting: Vec::new(),
            storing: None,
        }
    }

    pub(crate) fn epoch(&self) -> i32 {
        self.epoch
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = (&String, &ConsumerRecord)> {
        self.members.iter().map(|(id, member)| (id, &member.record))
    }

    pub(super) fn topic_ids(&self) -> impl Iterator<Item = u128> {
        self.counts.keys().copied()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.is_empty() && !self.must_store && self.storing.is_none()
    }

    /// Returns the memory of the group when all its partitions are assigned.
    pub(super) fn memory_bytes(&self) -> usize {
        let partitions = self.counts.values().sum::<i32>() as usize;
        self.records().map(|(_, record)| record.base_bytes()).sum::<usize>()
            + 2 * PARTITION_BYTES * partitions
    }

    /// Returns the memory that the group needs in addition after a heartbeat. `count` is as for the heartbeat itself.
    pub(crate) fn growth(&self, beat: &Heartbeat, count: impl Fn(u128) -> Option<i32>) -> usize {
        let known = self.members.get(&beat.member_id).map(|member| &member.record);
        let profile = match known {
            _ if beat.epoch == JOINING => &beat.profile,
            Some(record) if beat.epoch > JOINING => &record.profile,
            _ => return 0,
        };
        let own = profile.memory_bytes() + beat.subscription.memory_bytes();
        let new_topics = beat.subscription.topics.iter().filter(|id| !self.counts.contains_key(id));
        let partitions = new_topics.filter_map(|id| count(*id)).sum::<i32>() as usize;
        own.saturating_sub(known.map_or(0, ConsumerRecord::base_bytes)) + 2 * PARTITION_BYTES * partitions
    }

    /// Returns Kafka's name for the state of the group.
    pub(crate) fn state(&self) -> &'static str {
        let is_settled =
            self.records().all(|(_, record)| record.epoch == self.epoch && record.assigned == record.target);
        if self.is_empty() {
            "Empty"
        } else if is_settled || self.kind == SHARE {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Returns the assignor that most members have named.
    pub(crate) fn assignor(&self) -> &'static str {
        let votes = |name: &&str| {
            self.records().filter(|(_, record)| record.subscription.assignor.as_deref() == Some(name)).count()
        };
        ASSIGNORS.into_iter().rev().max_by_key(votes).unwrap_or_default()
    }

    pub(crate) fn subscription_of(&self, member_id: &str) -> Option<Subscription> {
        Some(self.members.get(member_id)?.record.subscription.clone())
    }

    /// Takes a heartbeat. `count` returns the number of partitions of a topic, if it exists. The caller must wait for
    /// [`ConsumerGroup::stored`] before it answers.
    pub(crate) fn heartbeat(
        &mut self,
        beat: Heartbeat,
        count: impl Fn(u128) -> Option<i32>,
        now: Now,
    ) -> Result<Progress, ErrorCode> {
        let (id, known_epoch) = (&beat.member_id, beat.epoch);
        if known_epoch != JOINING {
            self.check_sender(&beat)?;
        }
        if matches!(known_epoch, LEAVING | AWAY) {
            self.on_leaving(id, known_epoch == AWAY, now);
            return Ok(Progress {
                epoch: known_epoch,
                assigned: Partitions::new(),
                has_changed: false,
                is_waiting: false,
            });
        }
        self.check_size(&beat, &count)?;
        if known_epoch == JOINING {
            self.join(id, beat.profile, now)?;
        }
        let is_changed = self.subscribe(id, beat.subscription);
        let ids: BTreeSet<_> = self.records().flat_map(|(_, record)| &record.subscription.topics).collect();
        let counts = ids.into_iter().filter_map(|id| Some((*id, count(*id)?))).collect();
        if is_changed || counts != self.counts || self.members[id].record.epoch == JOINING {
            self.counts = counts;
            self.assign();
        }
        let mut member = self.members.remove(id).ok_or(ErrorCode::UnknownMemberId)?;
        let before = member.record.clone();
        self.reconcile(&mut member, beat.owned.as_ref(), now);
        let record = &mut member.record;
        if record.epoch != before.epoch {
            record.known_epoch = known_epoch;
        }
        self.must_store |= *record != before;
        let progress = Progress {
            epoch: record.epoch,
            assigned: record.assigned.clone(),
            has_changed: known_epoch != before.epoch
                || known_epoch == JOINING
                || record.assigned != before.assigned,
            is_waiting: !record.target.is_subset(&record.assigned),
        };
        self.members.insert(beat.member_id, Member { heard_at: now, ..member });
        Ok(progress)
    }

    fn static_member(&self, instance_id: &str) -> Option<(&String, &ConsumerRecord)> {
        self.records().find(|(_, record)| record.profile.instance_id.as_deref() == Some(instance_id))
    }

    /// Fails unless a heartbeat is from a member, with an epoch that it can have.
    fn check_sender(&self, beat: &Heartbeat) -> Result<(), ErrorCode> {
        let successor =
            beat.profile.instance_id.as_ref().and_then(|instance_id| self.static_member(instance_id));
        if successor.is_some_and(|(id, _)| *id != beat.member_id) {
            return Err(ErrorCode::FencedInstanceId);
        }
        let record = &self.members.get(&beat.member_id).ok_or(ErrorCode::UnknownMemberId)?.record;
        let has_missed_answer = beat.epoch == record.known_epoch
            && beat.owned.as_ref().is_some_and(|owned| owned.is_subset(&record.assigned));
        let is_valid = matches!(beat.epoch, LEAVING | AWAY)
            || (!record.is_away && (beat.epoch == record.epoch || has_missed_answer));
        is_valid.then_some(()).ok_or(ErrorCode::FencedMemberEpoch)
    }

    /// Fails if the group would be too large to be stored. Members that change nothing pass, unless topics have grown.
    fn check_size(&self, beat: &Heartbeat, count: impl Fn(u128) -> Option<i32>) -> Result<(), ErrorCode> {
        let own = beat.profile.memory_bytes() + beat.subscription.memory_bytes();
        let others = || self.records().filter(|(id, _)| **id != beat.member_id).map(|(_, record)| record);
        let ids: BTreeSet<_> = others()
            .flat_map(|record| &record.subscription.topics)
            .chain(&beat.subscription.topics)
            .collect();
        let fits = own + others().map(ConsumerRecord::base_bytes).sum::<usize>() <= MAX_BYTES
            && ids.into_iter().filter_map(|id| count(*id)).sum::<i32>() <= MAX_PARTITIONS;
        fits.then_some(()).ok_or(ErrorCode::GroupMaxSizeReached)
    }

    /// Adds a member. One that joins again, or that succeeds a static member, keeps the place of the former one.
    fn join(&mut self, id: &str, profile: Profile, now: Now) -> Result<(), ErrorCode> {
        // Static members of the classic protocol stop without a request.
        let is_released =
            |former: &ConsumerRecord| former.is_away || former.profile.is_classic() || profile.is_classic();
        let former_id =
            match profile.instance_id.as_ref().and_then(|instance_id| self.static_member(instance_id)) {
                Some((other, record))
                    if other != id && (!is_released(record) || self.members.contains_key(id)) =>
                {
                    return Err(ErrorCode::UnreleasedInstanceId);
                }
                Some((other, _)) => other.clone(),
                None => id.to_owned(),
            };
        let former = self.members.remove(&former_id).map(|member| member.record).unwrap_or_default();
        // A member that joins uses no partitions.
        let record = ConsumerRecord {
            profile,
            subscription: former.subscription,
            target: former.target,
            epoch: former.epoch,
            oldest_epoch: self.epoch,
            ..ConsumerRecord::default()
        };
        self.members.insert(id.to_owned(), Member { record, heard_at: now, revoking_since: now });
        self.must_store = true;
        Ok(())
    }

    fn on_leaving(&mut self, id: &str, will_return: bool, now: Now) {
        match self.members.get_mut(id) {
            Some(Member { record, heard_at, .. }) if will_return && record.profile.instance_id.is_some() => {
                (record.is_away, *heard_at, self.must_store) = (true, now, true);
                (record.assigned, record.revoking) = Default::default();
            }
            _ => {
                self.members.remove(id);
                self.assign();
            }
        }
    }

    /// Sets the subscription of a member. Returns whether it has changed.
    fn subscribe(&mut self, id: &str, subscription: Subscription) -> bool {
        if self.members[id].record.subscription == subscription {
            return false;
        }
        // Members that subscribe to the same names get the same topic ids. Otherwise the first one to see a new topic
        // would get all its partitions.
        for (other_id, Member { record, .. }) in &mut self.members {
            let Subscription { names, regex, topics, .. } = &mut record.subscription;
            if other_id == id {
                record.subscription = subscription.clone();
            } else if *names == subscription.names && regex.is_empty() && subscription.regex.is_empty() {
                topics.clone_from(&subscription.topics);
            }
        }
        true
    }

    /// Begins the next epoch, with new targets.
    fn assign(&mut self) {
        let assignor = self.assignor();
        let mut records: Vec<_> = self.members.values_mut().map(|member| &mut member.record).collect();
        // Static members keep their order when they restart with other ids.
        records.sort_by(|one, other| one.profile.instance_id.cmp(&other.profile.instance_id));
        self.counts.retain(|id, _| records.iter().any(|record| record.subscription.topics.contains(id)));
        let wishes: Vec<_> =
            records.iter().map(|record| (&record.subscription.topics, &record.target)).collect();
        let targets =
            if self.kind == SHARE { Vec::new() } else { assignors::assign(assignor, &self.counts, &wishes) };
        records.into_iter().zip(targets).for_each(|(record, target)| record.target = target);
        (self.epoch, self.must_store) = (self.epoch + 1, true);
    }

    /// Brings a member nearer to its target. `self` must have only the other members.
    fn reconcile(&self, member: &mut Member, owned: Option<&Partitions>, now: Now) {
        member.begin_revoking(now);
        let record = &mut member.record;
        if !record.revoking.is_empty() {
            if !owned.is_some_and(|owned| owned.is_disjoint(&record.revoking)) {
                return;
            }
            (record.revoking, record.oldest_epoch) = (Partitions::new(), self.epoch);
        }
        record.epoch = self.epoch;
        let free: Vec<_> =
            record.target.difference(&record.assigned).filter(|key| self.is_free(key)).copied().collect();
        record.assigned.extend(free);
    }

    fn is_free(&self, key: &PartitionKey) -> bool {
        self.records().all(|(_, record)| !record.assigned.contains(key) && !record.revoking.contains(key))
    }

    pub(super) fn check_commit(&self, id: &str, epoch: i32) -> Result<i32, ErrorCode> {
        if self.kind == SHARE {
            return Err(ErrorCode::GroupIdNotFound);
        }
        // Tools, and consumers that choose their partitions themselves, are no members.
        if epoch < 0 && self.is_empty() {
            return Ok(self.epoch);
        }
        let record = &self
            .members
            .get(id)
            .filter(|member| !member.record.is_away)
            .ok_or(ErrorCode::UnknownMemberId)?
            .record;
        (record.oldest_epoch..=record.epoch).contains(&epoch).then_some(self.epoch).ok_or(
            if record.profile.is_classic() {
                ErrorCode::IllegalGeneration
            } else {
                ErrorCode::StaleMemberEpoch
            },
        )
    }

    pub(super) fn remove(&mut self, name: MemberName<'_>) -> Result<(), ErrorCode> {
        let id = name
            .instance_id
            .map_or(Some(name.id), |instance_id| self.static_member(instance_id).map(|(id, _)| id.as_str()));
        let id = id
            .filter(|id| name.id.is_empty() || name.id == *id)
            .ok_or(ErrorCode::UnknownMemberId)?
            .to_owned();
        self.members.remove(&id).ok_or(ErrorCode::UnknownMemberId)?;
        self.assign();
        Ok(())
    }

    /// Lets a group without members be stored, so that its kind is known.
    pub(crate) fn store_if_empty(&mut self) {
        self.must_store |= self.is_empty();
    }

    /// Returns a future that ends when the present state is stored. It ends with an error if that is not certain.
    pub(crate) fn stored(&mut self) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        match &mut self.storing {
            _ if self.must_store => self.waiting.push(sender),
            Some(storing) => storing.push(sender),
            None => _ = sender.send(()),
        }
        receiver
    }

    /// Only one generation is stored at a time. So the heartbeats of a large group share their writes.
    pub(super) fn take_generation(&mut self, wall_ms: u64) -> Option<Generation> {
        if self.storing.is_some() || !mem::take(&mut self.must_store) {
            return None;
        }
        self.storing = Some(mem::take(&mut self.waiting));
        Some(Generation {
            number: self.epoch,
            protocol_type: self.kind.to_owned(),
            consumers: Some(self.records().map(|(id, record)| (id.clone(), record.clone())).collect()),
            completed_ms: wall_ms,
            ..Generation::default()
        })
    }

    pub(super) fn on_stored(&mut self, is_stored: bool) {
        self.must_store |= !is_stored;
        // An error means that the client has disconnected.
        self.storing
            .take()
            .into_iter()
            .flatten()
            .filter(|_| is_stored)
            .for_each(|waiter| _ = waiter.send(()));
    }

    pub(super) fn renew_sessions(&mut self, now: Now) {
        self.members.values_mut().for_each(|member| (member.heard_at, member.revoking_since) = (now, now));
    }

    pub(super) fn tick(&mut self, now: Now) {
        let before = self.members.len();
        self.members.retain(|_, Member { record, heard_at, revoking_since }| {
            now < *heard_at + record.profile.session_timeout_ms
                && (record.revoking.is_empty() || now < *revoking_since + record.profile.rebalance_timeout_ms)
        });
        if self.members.len() < before {
            self.assign();
        }
    }
}
