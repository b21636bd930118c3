//! Serves members of the classic protocol in a group that has the consumer protocol, and converts between both kinds of groups.
//!
//! The JoinGroup of such a member counts as a heartbeat of the consumer protocol, and its epoch is its generation. SyncGroup
//! returns its partitions. Its Heartbeat tells it to join again whenever it could come nearer to its target.

use std::mem;

use api::Topics;

use super::{ConsumerGroup, Heartbeat, JOINING, MAX_PARTITIONS, Member, Progress};
use crate::{
    errors::ErrorCode,
    groups::{
        assignors::Partitions,
        classic::{CONSUMER, MemberName, Now},
        consumer_format::{ClassicSubscription, read_assignment},
        consumer_record::{ConsumerRecord, Profile, Subscription},
        records::{Generation, MemberRecord},
    },
};

/// Returns the properties of a member of the classic protocol.
pub(crate) fn classic_profile(member: MemberRecord) -> Profile {
    let MemberRecord {
        instance_id,
        client_id,
        host,
        session_timeout_ms,
        rebalance_timeout_ms,
        protocols,
        ..
    } = member;
    Profile { instance_id, rack: None, client_id, host, session_timeout_ms, rebalance_timeout_ms, protocols }
}

impl ConsumerGroup {
    /// Continues a stable classic group. Returns `None` unless its members are consumers whose assignments are only partitions.
    pub(in crate::groups) fn from_classic(
        stable: Generation,
        topics: &Topics,
        now: Now,
    ) -> Option<ConsumerGroup> {
        let epoch = stable.number;
        let convert = |(id, member): (String, MemberRecord)| {
            let (wanted, assigned) = (
                ClassicSubscription::read(&member.protocols)?,
                read_assignment(&member.assignment, &stable.protocol, topics)?,
            );
            // A cooperative member gives up partitions between two generations.
            let revoking = &wanted.owned(topics) - &assigned;
            let ids = wanted.names.iter().filter_map(|name| Some(topics.named(name)?.id)).collect();
            let record = ConsumerRecord {
                profile: classic_profile(member),
                subscription: Subscription { names: wanted.names, topics: ids, ..Subscription::default() },
                epoch,
                oldest_epoch: epoch,
                known_epoch: epoch,
                is_away: false,
                must_sync: false,
                target: assigned.clone(),
                assigned,
                revoking,
            };
            Some((id, record))
        };
        let records = stable.members.into_iter().map(convert).collect::<Option<_>>()?;
        let mut group = ConsumerGroup::new(epoch, records, now);
        let ids = group.records().flat_map(|(_, record)| &record.subscription.topics);
        group.counts =
            ids.filter_map(|id| Some((*id, topics.with_id(*id)?.partitions.len() as i32))).collect();
        let used: usize =
            group.records().map(|(_, record)| record.assigned.len() + record.revoking.len()).sum();
        let fits = group.check_size(&Heartbeat::default(), |id| group.counts.get(&id).copied()).is_ok()
            && used <= MAX_PARTITIONS as usize;
        (fits && stable.protocol_type == CONSUMER).then_some(group)
    }

    /// Returns the members for a classic group, if all have the classic protocol and the group's epoch. They must join again.
    pub(in crate::groups) fn to_classic(&self) -> Option<Generation> {
        let is_ready =
            |(_, record): (_, &ConsumerRecord)| record.profile.is_classic() && record.epoch == self.epoch;
        if self.is_empty() || self.must_store || self.storing.is_some() || !self.records().all(is_ready) {
            return None;
        }
        let convert = |(id, record): (&String, &ConsumerRecord)| {
            let Profile {
                instance_id,
                client_id,
                host,
                session_timeout_ms,
                rebalance_timeout_ms,
                protocols,
                ..
            } = record.profile.clone();
            let assignment = Default::default();
            (
                id.clone(),
                MemberRecord {
                    instance_id,
                    client_id,
                    host,
                    session_timeout_ms,
                    rebalance_timeout_ms,
                    protocols,
                    assignment,
                },
            )
        };
        let members = self.records().map(convert).collect();
        Some(Generation {
            number: self.epoch,
            protocol_type: CONSUMER.to_owned(),
            members,
            ..Generation::default()
        })
    }

    /// Returns a member of the classic protocol.
    fn classic_member(&self, name: MemberName<'_>) -> Result<&ConsumerRecord, ErrorCode> {
        if name
            .instance_id
            .and_then(|instance_id| self.static_member(instance_id))
            .is_some_and(|(id, _)| id != name.id)
        {
            return Err(ErrorCode::FencedInstanceId);
        }
        let record = self.members.get(name.id).map(|member| &member.record);
        record.filter(|record| record.profile.is_classic()).ok_or(ErrorCode::UnknownMemberId)
    }

    /// Takes a JoinGroup in the form of a heartbeat with [`JOINING`]. Returns the generation of the member. `is_new` says
    /// that the client has not named the id. The caller must wait for [`ConsumerGroup::stored`] before it answers.
    pub(crate) fn classic_join(
        &mut self,
        (mut beat, is_new): (Heartbeat, bool),
        count: impl Fn(u128) -> Option<i32>,
        now: Now,
    ) -> Result<i32, ErrorCode> {
        // The classic members need a common method of assignment for the time after the others have left.
        let others =
            || self.records().filter(|(id, record)| **id != beat.member_id && record.profile.is_classic());
        let is_shared = |(name, _): &(String, _)| {
            others().all(|(_, other)| other.profile.protocols.iter().any(|(own, _)| own == name))
        };
        if !beat.profile.protocols.iter().any(is_shared) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let name = MemberName { id: &beat.member_id, instance_id: beat.profile.instance_id.as_deref() };
        // A client joins with the id that it has just got. One that still uses partitions was removed, and must drop them.
        let may_begin =
            !self.members.contains_key(name.id) && beat.owned.iter().all(|owned| owned.is_empty());
        beat.epoch = match self.classic_member(name) {
            _ if is_new => JOINING,
            Err(ErrorCode::UnknownMemberId) if may_begin => JOINING,
            known => known?.epoch,
        };
        let (id, profile) = (beat.member_id.clone(), beat.profile.clone());
        let known_epoch = beat.epoch;
        let Progress { epoch, has_changed, .. } = self.heartbeat(beat, count, now)?;
        if let Some(member) = self.members.get_mut(&id) {
            self.must_store |= member.record.profile != profile;
            member.record.profile = profile;
            member.record.must_sync |= has_changed && epoch == known_epoch;
        }
        Ok(epoch)
    }

    /// Returns a member of the classic protocol if it has this generation, and renews its session.
    fn hear_classic(
        &mut self,
        name: MemberName<'_>,
        generation: i32,
        now: Now,
    ) -> Result<&mut Member, ErrorCode> {
        if self.classic_member(name)?.epoch != generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        let member = self.members.get_mut(name.id).ok_or(ErrorCode::UnknownMemberId)?;
        member.heard_at = now;
        Ok(member)
    }

    /// Handles a SyncGroup request, and returns the member's partitions.
    /// The caller must wait for [`ConsumerGroup::stored`] before it answers.
    pub(crate) fn classic_sync(
        &mut self,
        name: MemberName<'_>,
        generation: i32,
        now: Now,
    ) -> Result<Partitions, ErrorCode> {
        let record = &mut self.hear_classic(name, generation, now)?.record;
        let assigned = record.assigned.clone();
        self.must_store |= mem::take(&mut record.must_sync);
        Ok(assigned)
    }

    /// Takes a Heartbeat of the classic protocol. `is_outdated` says whether a subscription lacks topics that exist now.
    pub(crate) fn classic_heartbeat(
        &mut self,
        name: MemberName<'_>,
        generation: i32,
        is_outdated: impl Fn(&Subscription) -> bool,
        now: Now,
    ) -> Result<(), ErrorCode> {
        // From here on, the member has its rebalance timeout to give up partitions.
        self.must_store |= self.hear_classic(name, generation, now)?.begin_revoking(now);
        let record = &self.members[name.id].record;
        let must_join = record.epoch != self.epoch
            || record.must_sync
            || !record.revoking.is_empty()
            || is_outdated(&record.subscription)
            || record.target.difference(&record.assigned).any(|key| self.is_free(key));
        if must_join { Err(ErrorCode::RebalanceInProgress) } else { Ok(()) }
    }
}
