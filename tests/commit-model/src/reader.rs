//! Reads the keys of a transaction at one timestamp: rules 4 and 5. A validation is such a read at its new timestamp.

use crate::{
    cluster::Cluster,
    leader::ReadGrant,
    omission::Omission,
    range_state::Footprint,
    step::Source,
    workload::{Key, RANGES, Timestamp, TransactionId, Value},
};

pub(crate) enum ReadStep {
    /// The read needs further steps.
    Pending,
    Found(Value),
    /// A range has dropped the history that the read needs.
    TooOld,
}

pub(crate) struct Reader {
    transaction: TransactionId,
    pub(crate) timestamp: Timestamp,
    /// `false` if the reader ignores all prepared writes.
    asks_deciders: bool,
    /// The last answer of each range's leader.
    grants: [Option<ReadGrant>; RANGES.len()],
    /// A prepared write of the current key, and the value below it.
    pub(crate) met: Option<(Footprint, Value)>,
}

impl Reader {
    pub(crate) fn new(transaction: TransactionId, timestamp: Timestamp, asks_deciders: bool) -> Reader {
        Reader { transaction, timestamp, asks_deciders, grants: Default::default(), met: None }
    }

    /// Takes the next step towards the value of `key`. Returns `None` if the reader must wait.
    pub(crate) fn step(&mut self, key: Key, source: Source, cluster: &mut Cluster) -> Option<ReadStep> {
        let (id, timestamp, range) = (self.transaction, self.timestamp, key.range());
        if self.met.is_some() {
            return self.ask_decider(key, source, cluster);
        }
        let rules = cluster.rules;
        let grant = &mut self.grants[range.0];
        if !rules.have(Omission::AskLeader) {
            *grant = Some(ReadGrant::default());
        }
        let covers_key = |grant: &ReadGrant| {
            !rules.have(Omission::AwaitCommits)
                || grant.under_way.iter().all(|commit| !commit.program.writes.contains(&key))
        };
        let Some(index) = grant.as_ref().filter(|grant| covers_key(grant)).map(|grant| grant.index) else {
            let index =
                grant.insert(cluster.range(range).answer_reader(timestamp, source).filter(covers_key)?).index;
            cluster
                .story
                .tell(format_args!("{id} asks {range}'s leader, who answers with the log index {index}"));
            return Some(ReadStep::Pending);
        };
        let states = &cluster.ranges[range.0].states;
        let state = &states[if source == Source::Oldest { index } else { states.len() - 1 }];
        if timestamp < state.horizon {
            return Some(ReadStep::TooOld);
        }
        let value = state.value_at(key, timestamp);
        let Some(footprint) = state.prepared_write(key).filter(|_| self.asks_deciders) else {
            cluster.story.tell(format_args!("{id} reads {key} at {timestamp}: {value}"));
            return Some(ReadStep::Found(value));
        };
        cluster.story.tell(format_args!("{id} meets a prepared write of {} in {key}", footprint.attempt));
        self.met = Some((footprint.clone(), value));
        Some(ReadStep::Pending)
    }

    fn ask_decider(&mut self, key: Key, source: Source, cluster: &mut Cluster) -> Option<ReadStep> {
        let (id, timestamp) = (self.transaction, self.timestamp);
        let (attempt, range) =
            self.met.as_ref().map(|(footprint, _)| (footprint.attempt, footprint.program.decider))?;
        let ReadGrant { index, under_way } = cluster.range(range).answer_reader(timestamp, source)?;
        if cluster.rules.have(Omission::AwaitDecision)
            && under_way.iter().any(|commit| commit.attempt == attempt)
        {
            return None;
        }
        let (state, (_, below)) = (&cluster.range(range).states[index], self.met.take()?);
        if timestamp < state.horizon && cluster.rules.have(Omission::RefuseOldReads) {
            return Some(ReadStep::TooOld);
        }
        let committed_at = state.decisions.get(&attempt).and_then(|decision| decision.committed_at);
        let value = if committed_at.is_some_and(|own| own <= timestamp) {
            Value(Some(attempt.transaction))
        } else {
            below
        };
        cluster
            .story
            .tell(format_args!("{id} asks {range} about {attempt}, and reads {key} at {timestamp}: {value}"));
        Some(ReadStep::Found(value))
    }
}
