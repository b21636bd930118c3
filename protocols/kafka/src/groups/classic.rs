//! The rules of one consumer group, in Kafka's classic protocol. Nothing here reads a clock or waits.
//!
//! ```text
//! Empty -> Joining -> Syncing -> Stable
//!            ^-----------+---------+      a member comes, leaves, or changes its subscription
//! ```
//! While the group is *joining*, all members must join again. Then the next generation begins, and one member gets the
//! subscriptions of all. It sends their assignments, which are stored before any member gets its own.

mod description;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use tokio::sync::oneshot;

pub(crate) use self::description::CONSUMER;
use super::records::{Generation, MemberRecord};
use crate::{
    errors::ErrorCode,
    messages::{JoinGroupResponse, SyncGroupRequest, SyncGroupResponse},
};

/// Maximum size of the members of a group, and of their assignments. Both must fit into one value of the state store.
pub(super) const MAX_BYTES: usize = 3 << 20;
/// Maximum number of methods of assignment that a member names.
pub(crate) const MAX_PROTOCOLS: usize = 32;
/// Maximum number of ids that were given to clients which have not joined with them yet.
const MAX_RESERVED_IDS: usize = 10_000;

/// A time of the boot clock, in milliseconds.
pub(crate) type Now = u64;
type Waiter<T> = Option<oneshot::Sender<Result<T, ErrorCode>>>;
/// A response that may have to wait for other members.
pub(crate) type Answer<T> = oneshot::Receiver<Result<T, ErrorCode>>;

/// How a request names its member.
#[derive(Clone, Copy)]
pub(crate) struct MemberName<'a> {
    pub(crate) id: &'a str,
    pub(crate) instance_id: Option<&'a str>,
}

/// A request to join.
#[derive(Clone)]
pub(crate) struct Join {
    /// Empty if the client has no id yet.
    pub(crate) member_id: String,
    /// The id for a client that has none.
    pub(crate) new_id: String,
    pub(crate) protocol_type: String,
    pub(crate) member: MemberRecord,
    /// `true` if a client without an id first gets one, and then joins again.
    pub(crate) asks_for_id: bool,
    /// `true` if the client can be the leader without assigning the partitions again.
    pub(crate) can_skip_assignment: bool,
    /// Time for which an empty group waits for further members.
    pub(crate) initial_delay_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Empty,
    /// Ends when all members have joined, but not before `earliest`. Members that have not joined at `latest` leave.
    Joining {
        earliest: Now,
        latest: Now,
    },
    /// Waits for the assignments until `latest`.
    Syncing {
        latest: Now,
    },
    /// The assignments are being stored.
    Storing,
    Stable,
}

struct Member {
    record: MemberRecord,
    heard_at: Now,
    join: Waiter<JoinGroupResponse>,
    sync: Waiter<SyncGroupResponse>,
    can_skip_assignment: bool,
}

impl Member {
    fn new(record: MemberRecord, now: Now) -> Member {
        Member { record, heard_at: now, join: None, sync: None, can_skip_assignment: false }
    }

    /// Fails the requests that wait.
    fn fail(&mut self, code: ErrorCode) {
        answer(&mut self.join, Err(code));
        answer(&mut self.sync, Err(code));
    }
}

fn answer<T>(waiter: &mut Waiter<T>, result: Result<T, ErrorCode>) {
    if let Some(sender) = waiter.take() {
        // An error means that the client has disconnected.
        let _ = sender.send(result);
    }
}

/// Returns the answer that `waiter` will get. A request that has waited there so far must be repeated.
fn wait<T>(waiter: &mut Waiter<T>) -> Answer<T> {
    answer(waiter, Err(ErrorCode::RebalanceInProgress));
    let (sender, receiver) = oneshot::channel();
    *waiter = Some(sender);
    receiver
}

/// A classic group, as its coordinator knows it. `Group` describes the methods that both protocols have.
pub(crate) struct ClassicGroup {
    phase: Phase,
    generation: i32,
    protocol_type: String,
    protocol: String,
    leader: String,
    members: BTreeMap<String, Member>,
    /// Ids that clients have got and not used yet, each with the time until which it is valid.
    reserved_ids: BTreeMap<String, Now>,
    /// `true` if the generation has changed in a way that must be stored.
    must_store: bool,
    /// Number of generations that are being stored.
    storing: usize,
}

impl ClassicGroup {
    pub(super) fn new(stored: Generation, now: Now) -> ClassicGroup {
        ClassicGroup {
            phase: if stored.members.is_empty() { Phase::Empty } else { Phase::Stable },
            generation: stored.number,
            protocol_type: stored.protocol_type,
            protocol: stored.protocol,
            leader: stored.leader,
            members: stored.members.into_iter().map(|(id, record)| (id, Member::new(record, now))).collect(),
            reserved_ids: BTreeMap::new(),
            must_store: false,
            storing: 0,
        }
    }

    pub(super) fn generation(&self) -> i32 {
        self.generation
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.is_empty() && self.reserved_ids.is_empty() && !self.must_store && self.storing == 0
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.members.values().map(|member| member.record.memory_bytes()).sum::<usize>()
            + self.protocol_type.len()
            + 256 * self.reserved_ids.len()
    }

    /// Returns the memory that the group needs in addition after a join. A member that returns unchanged needs none.
    pub(crate) fn growth_by_join(&self, join: &Join) -> usize {
        let replaced =
            join.member.instance_id.as_deref().and_then(|instance_id| self.static_member(instance_id));
        let previous = self.members.get(replaced.unwrap_or(&join.member_id)).map(|member| &member.record);
        let previous_bytes = previous.map_or(0, |record| record.memory_bytes() - record.assignment.len());
        (join.member.memory_bytes() + join.protocol_type.len())
            .saturating_sub(previous_bytes + self.protocol_type.len())
    }

    /// Returns the memory that the group needs in addition for the assignments in a request.
    pub(crate) fn growth_by_sync(&self, request: &SyncGroupRequest) -> usize {
        let given: usize = request.assignments.iter().map(|given| given.assignment.len()).sum();
        if given == 0 {
            return 0;
        }
        given.saturating_sub(self.members.values().map(|member| member.record.assignment.len()).sum())
    }

    pub(crate) fn join(&mut self, join: Join, now: Now) -> Result<Answer<JoinGroupResponse>, ErrorCode> {
        let previous_id = self.check_join(&join)?;
        let is_new_client = join.member_id.is_empty();
        if is_new_client && join.asks_for_id && join.member.instance_id.is_none() {
            self.reserved_ids.insert(join.new_id.clone(), now + join.member.session_timeout_ms);
            let mut waiter = None;
            let (response, error_code) = (wait(&mut waiter), ErrorCode::MemberIdRequired);
            answer(
                &mut waiter,
                Ok(JoinGroupResponse { error_code, member_id: join.new_id, ..Default::default() }),
            );
            return Ok(response);
        }
        let id = if is_new_client { join.new_id } else { join.member_id };
        self.reserved_ids.remove(&id);
        let previous = previous_id.as_ref().and_then(|id| self.members.remove(id));
        let mut member =
            Member { can_skip_assignment: join.can_skip_assignment, ..Member::new(join.member, now) };
        let keeps_generation = previous.is_some_and(|mut previous| {
            previous.fail(if is_new_client {
                ErrorCode::FencedInstanceId
            } else {
                ErrorCode::RebalanceInProgress
            });
            member.record.assignment = previous.record.assignment.clone();
            self.keeps_generation(&id, is_new_client, &previous.record, &member.record)
        });
        let response = wait(&mut member.join);
        if previous_id.as_ref() == Some(&self.leader) {
            self.leader.clone_from(&id);
        }
        self.members.insert(id.clone(), member);
        self.protocol_type = join.protocol_type;
        match (keeps_generation, is_new_client) {
            // A static member has restarted. Its new id must be stored before it is used.
            (true, true) => self.must_store = true,
            (true, false) => self.answer_join(&id, false),
            (false, _) => {
                self.rebalance(now, if self.phase == Phase::Empty { join.initial_delay_ms } else { 0 })
            }
        }
        Ok(response)
    }

    /// Checks a request to join. Returns the id of the existing member that rejoins or is replaced, if there is one.
    fn check_join(&self, join: &Join) -> Result<Option<String>, ErrorCode> {
        let name = MemberName { id: &join.member_id, instance_id: join.member.instance_id.as_deref() };
        let previous_id = match name.id {
            "" => name.instance_id.and_then(|instance_id| self.static_member(instance_id)),
            id if name.instance_id.is_none() && self.reserved_ids.contains_key(id) => None,
            id => self.check_member(name).map(|()| Some(id))?,
        };
        let others = || {
            self.members
                .iter()
                .filter(|(id, _)| Some(id.as_str()) != previous_id)
                .map(|(_, other)| &other.record)
        };
        let is_shared =
            |(protocol, _): &(String, _)| others().all(|other| other.metadata(protocol).is_some());
        let has_other_type = join.protocol_type != self.protocol_type && others().next().is_some();
        let protocols = &join.member.protocols;
        if join.protocol_type.is_empty()
            || has_other_type
            || protocols.len() > MAX_PROTOCOLS
            || !protocols.iter().any(is_shared)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let bytes: usize = others()
            .chain([&join.member])
            .map(|record| record.memory_bytes() - record.assignment.len())
            .sum();
        if bytes > MAX_BYTES || (name.id.is_empty() && self.reserved_ids.len() >= MAX_RESERVED_IDS) {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        Ok(previous_id.map(str::to_owned))
    }

    /// Returns whether a member that joins again needs no rebalance.
    fn keeps_generation(
        &self,
        id: &str,
        has_restarted: bool,
        before: &MemberRecord,
        after: &MemberRecord,
    ) -> bool {
        match self.phase {
            // The subscription of a restarted consumer differs anyway, because it no longer names owned partitions.
            Phase::Stable if has_restarted => {
                after.metadata(&self.protocol).is_some() && self.topics_of(before) == self.topics_of(after)
            }
            // The leader joins again when the partitions of a topic have changed.
            Phase::Stable => id != self.leader && before.protocols == after.protocols,
            Phase::Syncing { .. } | Phase::Storing => !has_restarted && before.protocols == after.protocols,
            Phase::Empty | Phase::Joining { .. } => false,
        }
    }

    fn static_member(&self, instance_id: &str) -> Option<&str> {
        let mut members = self.members.iter();
        members
            .find(|(_, member)| member.record.instance_id.as_deref() == Some(instance_id))
            .map(|(id, _)| id.as_str())
    }

    fn check_member(&self, name: MemberName<'_>) -> Result<(), ErrorCode> {
        match (self.members.get(name.id), name.instance_id) {
            (Some(_), None) => Ok(()),
            (Some(member), instance_id) if member.record.instance_id.as_deref() == instance_id => Ok(()),
            (_, Some(instance_id)) if self.static_member(instance_id).is_some() => {
                Err(ErrorCode::FencedInstanceId)
            }
            _ => Err(ErrorCode::UnknownMemberId),
        }
    }

    /// Fails unless the sender is a member of the current generation. Renews its session.
    fn hear(&mut self, name: MemberName<'_>, generation: i32, now: Now) -> Result<(), ErrorCode> {
        self.check_member(name)?;
        if generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        self.members.get_mut(name.id).into_iter().for_each(|member| member.heard_at = now);
        Ok(())
    }

    /// Lets all members join again, unless they are doing so.
    pub(super) fn rebalance(&mut self, now: Now, delay_ms: u64) {
        if !matches!(self.phase, Phase::Joining { .. }) {
            for member in self.members.values_mut().filter(|member| member.sync.is_some()) {
                member.heard_at = now;
                answer(&mut member.sync, Err(ErrorCode::RebalanceInProgress));
            }
            self.phase =
                Phase::Joining { earliest: now + delay_ms, latest: now + self.rebalance_timeout_ms() };
        }
        self.finish_joining(now);
    }

    fn rebalance_timeout_ms(&self) -> u64 {
        self.members.values().map(|member| member.record.rebalance_timeout_ms).max().unwrap_or(0)
    }

    /// Begins the next generation, if the members have joined or their time is over.
    fn finish_joining(&mut self, now: Now) {
        let Phase::Joining { earliest, latest } = self.phase else { return };
        if now >= latest {
            // A static member stays until its session ends.
            self.members.retain(|_, member| member.join.is_some() || member.record.instance_id.is_some());
        } else if !self.is_empty()
            && (now < earliest || self.members.values().any(|member| member.join.is_none()))
        {
            return;
        }
        let joined: Vec<String> = self
            .members
            .iter()
            .filter(|(_, member)| member.join.is_some())
            .map(|(id, _)| id.clone())
            .collect();
        if self.is_empty() {
            (self.phase, self.must_store) = (Phase::Empty, true);
        } else if let Some(first) = joined.first() {
            self.phase = Phase::Syncing { latest: now + self.rebalance_timeout_ms() };
            if !joined.contains(&self.leader) {
                self.leader.clone_from(first);
            }
        } else {
            return;
        }
        self.generation += 1;
        self.protocol = self.choose_protocol();
        for id in &joined {
            self.members.get_mut(id).into_iter().for_each(|member| member.heard_at = now);
            self.answer_join(id, false);
        }
    }

    /// Returns the method of assignment that most members prefer, among those that all of them know.
    fn choose_protocol(&self) -> String {
        let records = || self.members.values().map(|member| &member.record);
        let candidates = records().take(1).flat_map(|record| &record.protocols).map(|(name, _)| name);
        let shared: Vec<_> =
            candidates.filter(|name| records().all(|record| record.metadata(name).is_some())).collect();
        let votes = |name: &String| {
            records()
                .filter(|record| {
                    record.protocols.iter().map(|(name, _)| name).find(|name| shared.contains(name))
                        == Some(name)
                })
                .count()
        };
        shared.iter().rev().max_by_key(|name| votes(name)).map(|name| (*name).clone()).unwrap_or_default()
    }

    fn answer_join(&mut self, id: &str, has_restarted: bool) {
        let response = self.join_response(id, has_restarted);
        self.members
            .get_mut(id)
            .into_iter()
            .for_each(|member| answer(&mut member.join, Ok(response.clone())));
    }

    pub(crate) fn sync(
        &mut self,
        request: SyncGroupRequest,
        now: Now,
    ) -> Result<Answer<SyncGroupResponse>, ErrorCode> {
        let name = MemberName { id: &request.member_id, instance_id: request.group_instance_id.as_deref() };
        self.hear(name, request.generation_id, now)?;
        if request.protocol_type.is_some_and(|protocol_type| protocol_type != self.protocol_type)
            || request.protocol_name.is_some_and(|protocol| protocol != self.protocol)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        match self.phase {
            Phase::Empty | Phase::Joining { .. } => return Err(ErrorCode::RebalanceInProgress),
            Phase::Syncing { .. } if name.id == self.leader => {
                let mut assignments: BTreeMap<_, _> = request
                    .assignments
                    .into_iter()
                    .map(|given| (given.member_id, given.assignment))
                    .collect();
                if assignments.values().map(|assignment| assignment.len()).sum::<usize>() > MAX_BYTES {
                    return Err(ErrorCode::GroupMaxSizeReached);
                }
                for (id, member) in &mut self.members {
                    member.record.assignment = assignments.remove(id).unwrap_or_default();
                }
                (self.phase, self.must_store) = (Phase::Storing, true);
            }
            Phase::Syncing { .. } | Phase::Storing | Phase::Stable => {}
        }
        let response = wait(&mut self.members.get_mut(name.id).ok_or(ErrorCode::UnknownMemberId)?.sync);
        if self.phase == Phase::Stable {
            self.answer_syncs(now);
        }
        Ok(response)
    }

    fn answer_syncs(&mut self, now: Now) {
        for member in self.members.values_mut().filter(|member| member.sync.is_some()) {
            let (protocol_type, protocol_name) =
                (Some(self.protocol_type.clone()), Some(self.protocol.clone()));
            let assignment = member.record.assignment.clone();
            member.heard_at = now;
            answer(
                &mut member.sync,
                Ok(SyncGroupResponse { protocol_type, protocol_name, assignment, ..Default::default() }),
            );
        }
    }

    /// Only one generation with members is stored at a time, because a short request can cause a large entry.
    pub(super) fn take_generation(&mut self, wall_ms: u64) -> Option<Generation> {
        let may_store = match self.phase {
            Phase::Empty => true,
            Phase::Joining { .. } | Phase::Syncing { .. } => false,
            Phase::Storing | Phase::Stable => self.storing == 0,
        };
        if !may_store || !std::mem::take(&mut self.must_store) {
            return None;
        }
        self.storing += 1;
        Some(self.snapshot(wall_ms))
    }

    /// Returns the members and their assignments, if these are complete and stored.
    pub(super) fn stable_generation(&self) -> Option<Generation> {
        (self.phase == Phase::Stable && self.storing == 0 && !self.must_store).then(|| self.snapshot(0))
    }

    fn snapshot(&self, wall_ms: u64) -> Generation {
        Generation {
            number: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            members: self.members.iter().map(|(id, member)| (id.clone(), member.record.clone())).collect(),
            consumers: None,
            completed_ms: wall_ms,
        }
    }

    pub(super) fn on_stored(&mut self, is_stored: bool, now: Now) {
        self.storing -= 1;
        match self.phase {
            Phase::Empty => self.must_store |= !is_stored,
            Phase::Joining { .. } | Phase::Syncing { .. } => {}
            Phase::Storing | Phase::Stable if !is_stored => self.rebalance(now, 0),
            Phase::Storing | Phase::Stable if self.storing > 0 || self.must_store => {}
            Phase::Storing | Phase::Stable => {
                self.phase = Phase::Stable;
                self.answer_syncs(now);
                let restarted: Vec<_> = self
                    .members
                    .iter()
                    .filter(|(_, member)| member.join.is_some())
                    .map(|(id, _)| id.clone())
                    .collect();
                restarted.iter().for_each(|id| self.answer_join(id, true));
            }
        }
    }

    pub(crate) fn heartbeat(
        &mut self,
        name: MemberName<'_>,
        generation: i32,
        now: Now,
    ) -> Result<(), ErrorCode> {
        self.hear(name, generation, now)?;
        if matches!(self.phase, Phase::Joining { .. }) { Err(ErrorCode::RebalanceInProgress) } else { Ok(()) }
    }

    pub(crate) fn check_commit(
        &mut self,
        name: MemberName<'_>,
        generation: i32,
        now: Now,
    ) -> Result<i32, ErrorCode> {
        // Tools, and consumers that choose their partitions themselves, are no members.
        if generation >= 0 || !self.is_empty() {
            self.hear(name, generation, now)?;
        }
        match self.phase {
            Phase::Syncing { .. } | Phase::Storing => Err(ErrorCode::RebalanceInProgress),
            _ => Ok(self.generation),
        }
    }

    pub(crate) fn leave(&mut self, name: MemberName<'_>, now: Now) -> Result<(), ErrorCode> {
        if self.reserved_ids.remove(name.id).is_some() {
            return Ok(());
        }
        let id = match (name.id, name.instance_id) {
            ("", Some(instance_id)) => {
                self.static_member(instance_id).ok_or(ErrorCode::UnknownMemberId)?.to_owned()
            }
            (id, _) => self.check_member(name).map(|()| id.to_owned())?,
        };
        self.members.remove(&id).iter_mut().for_each(|member| member.fail(ErrorCode::UnknownMemberId));
        self.rebalance(now, 0);
        Ok(())
    }

    pub(super) fn renew_sessions(&mut self, now: Now) {
        self.members.values_mut().for_each(|member| member.heard_at = now);
    }

    pub(super) fn tick(&mut self, now: Now) {
        self.reserved_ids.retain(|_, valid_until| *valid_until > now);
        let (before, is_late) =
            (self.members.len(), matches!(self.phase, Phase::Syncing { latest } if now >= latest));
        self.members.retain(|_, member| {
            let is_alive = !is_late && now < member.heard_at + member.record.session_timeout_ms;
            is_alive || member.join.is_some() || member.sync.is_some()
        });
        if self.members.len() < before {
            self.rebalance(now, 0);
        }
        self.finish_joining(now);
    }
}
