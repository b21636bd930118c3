//! Simulates the clients of the topic. Each has one idempotent producer for one partition, and also reads.
//!
//! A client asks a random node for the leader, and sends its request there directly. A producer has up to three batches
//! without an answer, and repeats them after an error or a timeout.

use std::{ops::Range, sync::Arc};

use api::{
    Action, AppendOutcome, BatchSelection, CompactionPolicy, Completion, FoundBatches, NewBatch, Permit,
    Principal, Resource, Retention, Store, on_completion,
};
use core_types::{Error, ErrorKind, GroupId};
use runtime::{CLOCK_DIFFERENCE_MAX_US, sync::Mutex};

use super::{
    COMPACTED, PARTITIONS,
    checker::{BatchId, encode_batch},
};
use crate::{
    coverage::CoveragePoint,
    run::{Event, Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// Maximum number of batches from the first unacknowledged one on that a producer sends.
const WINDOW: i64 = 3;

/// Compacts everything, and removes tombstones as soon as that is allowed.
const POLICY: CompactionPolicy = CompactionPolicy {
    min_lag_ms: 0,
    max_lag_ms: 0,
    min_dirty_ratio: 0.0,
    min_dirty_bytes: 0,
    min_dirty_ms: 0,
    tombstone_ms: 0,
};

#[derive(Default)]
pub(super) struct Producer {
    /// Number of the first batch that is not acknowledged.
    acknowledged: i64,
    /// Number of the batch that is sent next.
    next: i64,
    /// Number of batches that were sent at least once.
    begun: i64,
    sent_at_us: u64,
}

impl Producer {
    pub(super) fn has_unacknowledged(&self) -> bool {
        self.acknowledged < self.begun
    }
}

pub(super) enum Answer {
    /// `is_first` is true if all earlier batches were acknowledged when this one was sent.
    Append {
        id: BatchId,
        is_first: bool,
        outcome: Result<AppendOutcome, Error>,
    },
    Read {
        offset: i64,
        found: FoundBatches,
    },
    /// The offsets after a barrier, and the offsets that clients knew before it.
    Bounds {
        offsets: Range<i64>,
        known: Range<i64>,
    },
    Trimmed(i64),
}

/// The answers that nodes have given, each with the number of its partition.
#[derive(Clone, Default)]
pub(super) struct Answers(Arc<Mutex<Vec<(usize, Answer)>>>);

impl Answers {
    fn completion<T>(
        &self,
        partition: usize,
        answer: impl FnOnce(Result<T, Error>) -> Option<Answer> + Send + 'static,
    ) -> Completion<T> {
        let answers = self.0.clone();
        on_completion(move |result| {
            let answer = answer(result).map(|answer| (partition, answer));
            answers.lock().extend(answer);
        })
    }
}

fn permit(store: &Store, action: Action, group: GroupId) -> Permit {
    let permit = store.authorizer.authorize(&Principal::Node, action, Resource::StateMachine(group));
    permit.expect("a node has all permissions")
}

impl<N: SimulatedNode> Simulation<N> {
    /// Lets a client send its next request.
    pub(crate) fn ask_topic(&mut self, client: usize) {
        self.within(self.plan.think_us.max(20_000), Event::AskTopic { client });
        let partition = client % PARTITIONS;
        let Some((host, group)) = self.find_leader(partition) else { return };
        self.touch(host);
        let Some(store) = self.topic_on(host).map(|(node, _)| node.store().clone()) else { return };
        let (answers, known) = (self.topics.answers.clone(), self.topics.checkers[partition].known_offsets());
        let offset = self.between(known.start.min(known.end) as u64, known.end as u64) as i64;
        let request = if self.phase == Phase::Storm { self.entropy.below(40) } else { u64::MAX };
        match request {
            0 => {
                // Compaction needs old records.
                let offset = if partition == COMPACTED { offset / 8 } else { offset };
                self.topics.checkers[partition].on_trim_requested(offset);
                let trimmed = answers.completion(partition, |start| start.ok().map(Answer::Trimmed));
                store.logs.trim(
                    permit(&store, Action::Write, group),
                    group,
                    Retention::FromOffset(offset),
                    trimmed,
                );
                store.logs.free_space();
            }
            1..7 => {
                let found = answers
                    .completion(partition, move |found| Some(Answer::Read { offset, found: found.ok()? }));
                let selection = BatchSelection::From { offset, max_bytes: 500, is_stable: false };
                store.logs.read(permit(&store, Action::Read, group), group, selection, found);
            }
            7..10 => {
                let (logs, reader) = (store.logs.clone(), permit(&store, Action::Read, group));
                let bounds = answers.completion(partition, move |reached: Result<(), Error>| {
                    Some(Answer::Bounds {
                        offsets: reached.and_then(|()| logs.bounds(reader, group)).ok()?.offsets,
                        known,
                    })
                });
                store.logs.barrier(permit(&store, Action::Read, group), group, bounds);
            }
            10..14 if partition == COMPACTED => {
                store.logs.compact(permit(&store, Action::Write, group), group, POLICY, on_completion(drop));
                store.logs.free_space();
                self.free_space_somewhere();
            }
            14..18 if self.plan.has_far_jumps() => {
                // The timestamps of the records are near 0, so they expire only by a time that is too far ahead.
                let age_ms = Some((self.true_micros() + CLOCK_DIFFERENCE_MAX_US) / 1_000);
                let retention = Retention::Limits { age_ms, bytes: None };
                store.logs.trim(permit(&store, Action::Write, group), group, retention, on_completion(drop));
            }
            _ => self.produce(client, &store, group),
        }
        self.topics.requests += 1;
        self.trace.note(self.now_us, "ask topic", &[client as u64, host as u64, request], String::new);
        self.schedule_event_loop(host);
    }

    /// Lets a random node compact its replicas.
    pub(crate) fn free_space_somewhere(&mut self) {
        let Some(host) = self.any_running_host().filter(|host| !self.is_paused(*host)) else { return };
        self.touch(host);
        self.topic_on(host).inspect(|(node, _)| node.store().logs.free_space());
        self.schedule_event_loop(host);
    }

    /// Returns the host that a random node regards as the leader of a partition, and the partition's group.
    fn find_leader(&self, partition: usize) -> Option<(usize, GroupId)> {
        let (node, topic) = self.topic_on(self.any_running_host()?)?;
        let group = topic.partitions[partition].group;
        let leader = node.store().logs.leader(group)?.node;
        let host = self.hosts.iter().position(|host| host.id == leader.0)?;
        (!self.is_paused(host)).then_some((host, group))
    }

    fn produce(&mut self, client: usize, store: &Store, group: GroupId) {
        let producer = &mut self.topics.producers[client];
        if self.now_us > producer.sent_at_us + self.plan.patience_us {
            producer.next = producer.acknowledged;
        }
        let end = if self.phase == Phase::Storm { producer.acknowledged + WINDOW } else { producer.begun };
        let (id, is_first) = ((client, producer.next), producer.next == producer.acknowledged);
        if producer.next >= end {
            return;
        }
        let follows_first = producer.acknowledged == 0 && !is_first;
        producer.next += 1;
        (producer.begun, producer.sent_at_us) = (producer.begun.max(producer.next), self.now_us);
        let answer = move |outcome| Some(Answer::Append { id, is_first, outcome });
        let outcome = self.topics.answers.completion(client % PARTITIONS, answer);
        let batch = NewBatch { bytes: &encode_batch(id), follows_first };
        store.logs.append(permit(store, Action::Write, group), group, batch, outcome);
    }

    /// Takes the answers that nodes have given, and passes them to the checkers.
    pub(crate) fn take_topic_answers(&mut self) {
        let answers = std::mem::take(&mut *self.topics.answers.0.lock());
        for (partition, answer) in answers {
            let checker = &mut self.topics.checkers[partition];
            let checked = match answer {
                Answer::Append { id, is_first, outcome } => self.on_append_answer(id, is_first, outcome),
                Answer::Read { offset, found } => checker.on_read(offset, found).map(drop),
                Answer::Bounds { offsets, known } => checker.check_offsets(&offsets, &known),
                Answer::Trimmed(start) => {
                    checker.on_trimmed(start);
                    Ok(())
                }
            };
            if let Err(violation) = checked {
                self.violated(format!("partition {partition}: {violation}"));
            }
        }
    }

    fn on_append_answer(
        &mut self,
        id @ (client, number): BatchId,
        is_first: bool,
        outcome: Result<AppendOutcome, Error>,
    ) -> Result<(), String> {
        self.trace.note(self.now_us, "batch", &[client as u64, number as u64], || {
            format!("the batch {id:?}: {outcome:?}")
        });
        let is_uncertain = matches!(outcome, Err(Error { kind: ErrorKind::Uncertain { .. }, .. }));
        self.probes.sometimes(CoveragePoint::BatchUncertain, is_uncertain);
        let producer = &mut self.topics.producers[client];
        match outcome {
            Ok(AppendOutcome::Stored(offset)) => {
                producer.acknowledged = producer.acknowledged.max(number + 1);
                producer.next = producer.next.max(producer.acknowledged);
                self.topics.checkers[client % PARTITIONS].on_stored(id, offset)
            }
            _ if number < producer.acknowledged => Ok(()),
            Ok(outcome) if is_first => {
                Err(format!("the batch {id:?} follows an acknowledged one, but is {outcome:?}"))
            }
            _ => {
                producer.next = producer.acknowledged;
                Ok(())
            }
        }
    }
}
