//! Moves partitions to the nodes that the catalog has chosen: see [`catalog::replica_moves`].
//!
//! The catalog's leader plans the moves. The leader of each partition first commits the number of the move in its own
//! log. So a later leader with an older catalog knows that it must not change the members.

use std::collections::BTreeMap;

use api::{ReplicaSet, on_completion};
use catalog::{
    CatalogCommand,
    move_timer::MoveTimer,
    reconcile::{MembershipStep, ObservedGroup},
    replica_moves::{MoveAction, MoveStep},
    replica_placement::Movable,
};
use core_types::{GroupId, is_injected};
use multi_raft::settings::InjectedBug;

use super::Partitions;
use crate::{context::PendingEntry, entry};

/// Number of ticks after which a proposal without effect is repeated: one second.
const REPEAT_TICKS: u64 = 20;

#[derive(Default)]
pub(super) struct Moves {
    /// The partitions of this node that move, each with the tick of its next step.
    moving: BTreeMap<GroupId, u64>,
    timer: MoveTimer,
}

impl Moves {
    pub(super) fn set_moving(&mut self, group: GroupId, is_moving: bool) {
        if is_moving {
            self.moving.entry(group).or_default();
        } else {
            self.moving.remove(&group);
        }
    }
}

/// The next step of a partition's leader.
enum LeaderStep {
    Begin(u32),
    Change(MembershipStep),
    Finish(MoveStep),
}

impl Partitions {
    /// Begins the moves that the cluster needs. Plans on another thread, because all partitions are visited.
    pub(super) fn plan_moves(&mut self) {
        let Ok(current) = self.context.published.current() else { return };
        let cluster = current.cluster();
        let topics = current.topics().clone();
        if topics.partitions() == 0
            || !self.moves.timer.take_turn(&[cluster.clone(), topics.clone()], self.ticks)
        {
            return;
        }
        let catalog = self.context.catalog.clone();
        self.context.read_pool.submit(Box::new(move |ready| {
            let steps = ready.map(|()| current.next_moves(Movable::Partitions(&topics))).unwrap_or_default();
            if !steps.is_empty() {
                catalog.propose_command(&CatalogCommand::MoveReplicas(steps), on_completion(drop));
            }
        }));
    }

    /// Takes the next step in each move that this node leads. A step that fails is found again later.
    pub(super) fn continue_moves(&mut self) {
        let due = self.moves.moving.iter().filter(|(_, due)| **due <= self.ticks);
        let steps: Vec<_> = due.filter_map(|(group, _)| Some((*group, self.next_step(*group)?))).collect();
        let mut finished = Vec::new();
        for (group, (epoch, step)) in steps {
            match (step, self.touch(group)) {
                (LeaderStep::Change(step), Some(partition)) => step.execute(&mut partition.replica),
                (LeaderStep::Change(_), None) => {}
                (LeaderStep::Begin(number), _) => {
                    let entry = entry::encode_begin_move(number);
                    self.propose(PendingEntry { group, epoch, entry, completion: on_completion(drop) });
                }
                (LeaderStep::Finish(step), _) => {
                    self.moves.moving.insert(group, self.ticks + REPEAT_TICKS);
                    finished.push(step);
                }
            }
        }
        if !finished.is_empty() {
            self.context
                .catalog
                .propose_command(&CatalogCommand::MoveReplicas(finished), on_completion(drop));
        }
    }

    /// Returns the leader epoch and the next step, if this node leads the partition and need not wait.
    fn next_step(&self, group: GroupId) -> Option<(i32, LeaderStep)> {
        let partition = self.replicas.get(&group).filter(|partition| !partition.replica.is_changing())?;
        let epoch = partition.leading_epoch()?;
        let moves = &partition.record(&self.topics).moves;
        let begun = partition.log.lock().state.move_number;
        let status = partition.replica.status();
        if begun != moves.number {
            // Under load, some entries are always unapplied. Then the entry may be proposed twice, which does no harm.
            let is_due = status.applied_index == status.last_index || self.ticks.is_multiple_of(REPEAT_TICKS);
            return (begun < moves.number && is_due).then_some((epoch, LeaderStep::Begin(moves.number)));
        }
        let mut actual = ObservedGroup::new(&status, self.local());
        // The leader has all batches, even while its own disk lags.
        actual.caught_up.insert(actual.leader);
        let is_done = actual.has_moved_to(&moves.target);
        if is_done || is_injected!(self.context.settings.injected_bug, InjectedBug::MoveFinishedEarly) {
            let (topic, partition) = partition.topic;
            let action = MoveAction::Finish(status.applied_index);
            return Some((
                epoch,
                LeaderStep::Finish(MoveStep { topic: Some(topic), partition, group, number: begun, action }),
            ));
        }
        let live = self.live_nodes.iter().copied().chain([actual.leader]).collect();
        let current = self.context.published.current().ok()?;
        let step = current.next_member_step(&ReplicaSet::placement_of(&moves.target), &actual, &live)?;
        Some((epoch, LeaderStep::Change(step)))
    }
}
