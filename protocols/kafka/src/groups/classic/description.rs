//! Describes a consumer group to its members and to operators.

use std::collections::BTreeSet;

use super::{ClassicGroup, Member, Phase};
use crate::{
    groups::{consumer_format::ClassicSubscription, records::MemberRecord},
    messages::{DescribedGroup, DescribedGroupMember, JoinGroupResponse, JoinGroupResponseMember},
};

/// The protocol type of consumers. Their subscriptions begin with a version and the names of topics.
pub(crate) const CONSUMER: &str = "consumer";

impl ClassicGroup {
    pub(crate) fn protocol_type(&self) -> &str {
        &self.protocol_type
    }

    /// Returns Kafka's name for the phase.
    pub(crate) fn state(&self) -> &'static str {
        match self.phase {
            Phase::Empty => "Empty",
            Phase::Joining { .. } => "PreparingRebalance",
            Phase::Syncing { .. } | Phase::Storing => "CompletingRebalance",
            Phase::Stable => "Stable",
        }
    }

    /// Describes the group. Subscriptions and assignments are shown only while it is stable.
    pub(crate) fn describe(&self) -> DescribedGroup {
        let is_stable = self.phase == Phase::Stable;
        let describe = |(id, Member { record, .. }): (&String, &Member)| DescribedGroupMember {
            member_id: id.clone(),
            group_instance_id: record.instance_id.clone(),
            client_id: record.client_id.clone(),
            client_host: record.host.clone(),
            member_metadata: record
                .metadata(&self.protocol)
                .filter(|_| is_stable)
                .cloned()
                .unwrap_or_default(),
            member_assignment: if is_stable { record.assignment.clone() } else { Default::default() },
        };
        DescribedGroup {
            group_state: self.state().to_owned(),
            protocol_type: self.protocol_type.clone(),
            protocol_data: if is_stable { self.protocol.clone() } else { String::new() },
            members: self.members.iter().map(describe).collect(),
            ..Default::default()
        }
    }

    /// Returns the response to a member that has joined. A static member that `has_restarted` must not assign the
    /// partitions again, even if it is the leader.
    pub(super) fn join_response(&self, id: &str, has_restarted: bool) -> JoinGroupResponse {
        let can_skip = self.members.get(id).is_some_and(|member| member.can_skip_assignment);
        let leads = id == self.leader && (!has_restarted || can_skip);
        let describe = |(id, Member { record, .. }): (&String, &Member)| JoinGroupResponseMember {
            member_id: id.clone(),
            group_instance_id: record.instance_id.clone(),
            metadata: record.metadata(&self.protocol).cloned().unwrap_or_default(),
        };
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: Some(self.protocol_type.clone()),
            protocol_name: Some(self.protocol.clone()),
            // A client that cannot skip the assignment must not learn that it is the leader.
            leader: if id == self.leader && !leads { format!("former-{id}") } else { self.leader.clone() },
            skip_assignment: leads && has_restarted,
            member_id: id.to_owned(),
            members: if leads { self.members.iter().map(describe).collect() } else { Vec::new() },
            ..Default::default()
        }
    }

    /// Returns the topics to which a member subscribes. `None` if it is no consumer, or its subscription is not valid.
    pub(super) fn topics_of(&self, member: &MemberRecord) -> Option<BTreeSet<String>> {
        ClassicSubscription::read(&member.protocols)
            .filter(|_| self.protocol_type == CONSUMER)
            .map(|own| own.names)
    }

    /// Returns the topics to which the members subscribe, or `None` if these are unknown.
    pub(crate) fn subscribed_topics(&self) -> Option<BTreeSet<String>> {
        let topics: Option<Vec<_>> =
            self.members.values().map(|member| self.topics_of(&member.record)).collect();
        Some(topics?.into_iter().flatten().collect())
    }
}
