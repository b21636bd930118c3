//! A consumer group of either protocol. It has the consumer protocol as long as one member has it.
//!
//! A share group keeps its kind until it is deleted.

use std::collections::BTreeSet;

use api::Topics;

use super::{
    classic::{CONSUMER, ClassicGroup, MemberName, Now},
    consumer::{ConsumerGroup, SHARE},
    records::Generation,
};
use crate::errors::ErrorCode;

pub(crate) enum Group {
    Classic(ClassicGroup),
    Consumer(ConsumerGroup),
}

/// Evaluates an expression for the group of either protocol.
macro_rules! either {
    ($self:expr, $group:ident => $expression:expr) => {
        match $self {
            Group::Classic($group) => $expression,
            Group::Consumer($group) => $expression,
        }
    };
}

/// The properties of a group that ListGroups shows.
pub(crate) struct GroupSummary {
    pub(crate) group_type: &'static str,
    pub(crate) protocol_type: String,
    pub(crate) state: &'static str,
}

impl Group {
    /// Continues with a stored generation. Each member has its full session timeout from now on.
    pub(super) fn new(stored: Generation, now: Now) -> Group {
        match stored.consumers {
            Some(members) => {
                let mut group = ConsumerGroup::new(stored.number, members, now);
                group.kind = if stored.protocol_type == SHARE { SHARE } else { CONSUMER };
                Group::Consumer(group)
            }
            None => Group::Classic(ClassicGroup::new(stored, now)),
        }
    }

    /// Returns the group for a member of the classic protocol.
    pub(crate) fn classic(&mut self) -> Result<&mut ClassicGroup, ErrorCode> {
        if self.as_share().is_some() {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        if let Group::Consumer(group) = self
            && group.is_idle()
        {
            *self = Group::new(Generation { number: group.epoch(), ..Generation::default() }, 0);
        }
        match self {
            Group::Classic(group) => Ok(group),
            Group::Consumer(group) if group.is_empty() => Err(ErrorCode::CoordinatorLoadInProgress),
            Group::Consumer(_) => Err(ErrorCode::InconsistentGroupProtocol),
        }
    }

    /// Returns the group for a member of the consumer protocol. A classic group with members is converted if it is stable.
    pub(crate) fn consumer(&mut self, topics: &Topics, now: Now) -> Result<&mut ConsumerGroup, ErrorCode> {
        if let Group::Classic(group) = self
            && !group.is_empty()
        {
            let stable = group.stable_generation().ok_or(ErrorCode::CoordinatorLoadInProgress)?;
            *self = Group::Consumer(
                ConsumerGroup::from_classic(stable, topics, now).ok_or(ErrorCode::GroupIdNotFound)?,
            );
        }
        self.of_kind(CONSUMER)
    }

    /// Returns the group if it has the consumer protocol and members.
    pub(crate) fn with_consumers(&mut self) -> Option<&mut ConsumerGroup> {
        if let Group::Consumer(group) = self {
            Some(group).filter(|group| group.kind == CONSUMER && !group.is_empty())
        } else {
            None
        }
    }

    /// Returns the group for a member of a share group.
    pub(crate) fn share(&mut self) -> Result<&mut ConsumerGroup, ErrorCode> {
        self.of_kind(SHARE)
    }

    /// Returns the group if it already is a share group.
    pub(crate) fn as_share(&self) -> Option<&ConsumerGroup> {
        if let Group::Consumer(group) = self { Some(group).filter(|group| group.kind == SHARE) } else { None }
    }

    fn of_kind(&mut self, kind: &'static str) -> Result<&mut ConsumerGroup, ErrorCode> {
        if let Group::Classic(group) = self
            && group.is_idle()
        {
            let mut converted = ConsumerGroup::new(group.generation(), [].into(), 0);
            converted.kind = kind;
            *self = Group::Consumer(converted);
        }
        match self {
            Group::Consumer(group) if group.kind == kind => Ok(group),
            Group::Consumer(_) => Err(ErrorCode::GroupIdNotFound),
            Group::Classic(group) if group.is_empty() => Err(ErrorCode::CoordinatorLoadInProgress),
            Group::Classic(_) => Err(ErrorCode::GroupIdNotFound),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        either!(self, group => group.is_empty())
    }

    /// Returns whether the stored generation says everything about the group.
    pub(super) fn is_idle(&self) -> bool {
        either!(self, group => group.is_idle())
    }

    pub(super) fn memory_bytes(&self) -> usize {
        either!(self, group => group.memory_bytes())
    }

    pub(super) fn summary(&self) -> GroupSummary {
        let (group_type, protocol_type) = match self {
            Group::Classic(group) => ("classic", group.protocol_type()),
            Group::Consumer(group) => (group.kind, group.kind),
        };
        GroupSummary {
            group_type,
            protocol_type: protocol_type.to_owned(),
            state: either!(self, group => group.state()),
        }
    }

    /// Returns the topics to which the members subscribe, or `None` if these are unknown.
    pub(crate) fn subscribed_topics(&self, topics: &Topics) -> Option<BTreeSet<String>> {
        match self {
            Group::Classic(group) => group.subscribed_topics(),
            Group::Consumer(group) => {
                Some(group.topic_ids().filter_map(|id| Some(topics.with_id(id)?.name.clone())).collect())
            }
        }
    }

    /// Fails unless a client may commit offsets. Returns the current generation.
    pub(crate) fn check_commit(
        &mut self,
        name: MemberName<'_>,
        generation: i32,
        now: Now,
    ) -> Result<i32, ErrorCode> {
        match self {
            Group::Classic(group) => group.check_commit(name, generation, now),
            Group::Consumer(group) => group.check_commit(name.id, generation),
        }
    }

    /// Removes a member. An operator may name a static member by its instance id alone.
    pub(crate) fn leave(&mut self, name: MemberName<'_>, now: Now) -> Result<(), ErrorCode> {
        match self {
            Group::Classic(group) => group.leave(name, now),
            Group::Consumer(group) => group.remove(name),
        }
    }

    /// Returns the generation, if it must be stored. The caller must report the result to [`Group::on_stored`].
    pub(super) fn take_generation(&mut self, wall_ms: u64) -> Option<Generation> {
        either!(self, group => group.take_generation(wall_ms))
    }

    pub(super) fn on_stored(&mut self, is_stored: bool, now: Now) {
        match self {
            Group::Classic(group) => group.on_stored(is_stored, now),
            Group::Consumer(group) => group.on_stored(is_stored),
        }
    }

    /// Gives each member its full session timeout again.
    pub(super) fn renew_sessions(&mut self, now: Now) {
        either!(self, group => group.renew_sessions(now));
    }

    /// Removes the members whose time is over. If only classic members remain, they assign the partitions again themselves.
    pub(crate) fn tick(&mut self, now: Now) {
        either!(self, group => group.tick(now));
        if let Some(generation) = self.with_consumers().and_then(|group| group.to_classic()) {
            let mut group = ClassicGroup::new(generation, now);
            group.rebalance(now, 0);
            *self = Group::Classic(group);
        }
    }
}
