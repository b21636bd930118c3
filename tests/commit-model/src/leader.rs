//! A range with its leader, who proposes entries and answers readers: rules 3 and 4.

use std::collections::{BTreeMap, VecDeque};

use crate::{
    omission::{Omission, Rules},
    range_state::{Entry, Footprint, RangeState, Verdict},
    step::Source,
    story::Story,
    timestamps::TimestampService,
    workload::{Attempt, FIRST_RANGE, RangeId, Timestamp},
};

/// A commit that the leader has begun, and not applied yet.
pub(crate) struct Committing {
    footprint: Footprint,
    /// `Some` while readers wait for the commit. It has the last timestamp of the service before the mark.
    marked_after: Option<Timestamp>,
    timestamp: Option<Timestamp>,
    is_proposed: bool,
}

/// A leader's answer to a reader.
#[derive(Default)]
pub(crate) struct ReadGrant {
    /// A replica with this index has all decisions up to the reader's timestamp, except for those `under_way`.
    pub(crate) index: usize,
    pub(crate) under_way: Vec<Footprint>,
}

pub(crate) struct Range {
    id: RangeId,
    rules: Rules,
    /// The state after each entry. A replica that lags has an earlier one.
    pub(crate) states: Vec<RangeState>,
    /// The entries that the leader has proposed, and that no majority has yet.
    pub(crate) proposed: VecDeque<Entry>,
    pub(crate) committing: BTreeMap<Attempt, Committing>,
    /// The index of the state that the previous leader has.
    deposed: Option<usize>,
}

impl Range {
    pub(crate) fn new(id: RangeId, rules: Rules) -> Range {
        let (proposed, committing) = Default::default();
        Range { id, rules, states: vec![RangeState::new(id, rules)], proposed, committing, deposed: None }
    }

    pub(crate) fn state(&self) -> &RangeState {
        &self.states[self.states.len() - 1]
    }

    /// Takes a request to decide. Returns `None` if the leader is already working on it.
    pub(crate) fn begin_commit(&mut self, footprint: Footprint, service: &TimestampService) -> Option<()> {
        let marked_after = self.rules.have(Omission::MarkFirst).then(|| service.last());
        (!self.committing.contains_key(&footprint.attempt)).then(|| {
            let commit = Committing { footprint, marked_after, timestamp: None, is_proposed: false };
            self.committing.insert(commit.footprint.attempt, commit);
        })
    }

    pub(crate) fn continue_commit(
        &mut self,
        attempt: Attempt,
        service: &mut TimestampService,
        story: &mut Story,
    ) -> Option<()> {
        let commit = self.committing.get_mut(&attempt).filter(|commit| !commit.is_proposed)?;
        let Some(timestamp) = commit.timestamp else {
            let timestamp = service.issue(self.id == FIRST_RANGE);
            commit.timestamp = Some(timestamp);
            story.tell(format_args!("{}'s leader takes the timestamp {timestamp} for {attempt}", self.id));
            return Some(());
        };
        (commit.is_proposed, commit.marked_after) = (true, commit.marked_after.or(Some(0)));
        self.proposed.push_back(Entry::Decide(commit.footprint.clone(), timestamp));
        story.tell(format_args!("{}'s leader proposes the decision of {attempt}", self.id));
        Some(())
    }

    /// Applies the next entry, and returns it with its result.
    pub(crate) fn apply(&mut self) -> Option<(Entry, Verdict)> {
        let (entry, mut state) = (self.proposed.pop_front()?, self.state().clone());
        let verdict = state.apply(&entry);
        self.states.push(state);
        if let Entry::Decide(Footprint { attempt, .. }, _) = &entry
            && let Some(commit) = self.committing.remove(attempt)
            && verdict == Verdict::Late
        {
            self.committing.insert(*attempt, Committing { timestamp: None, is_proposed: false, ..commit });
        }
        Some((entry, verdict))
    }

    pub(crate) fn elect(&mut self) {
        self.deposed = Some(self.states.len() - 1);
        self.proposed.clear();
        // Without the rule, the old leader still proposes its commits, through the new one or when it leads again.
        self.committing.retain(|_, commit| !commit.is_proposed && !self.rules.have(Omission::OneTerm));
        self.committing.values_mut().for_each(|commit| commit.marked_after = None);
    }

    /// Answers a reader at `timestamp`. Returns `None` if it has asked a deposed leader.
    pub(crate) fn answer_reader(&self, timestamp: Timestamp, source: Source) -> Option<ReadGrant> {
        if let (Some(index), Source::Oldest) = (self.deposed, source) {
            return (!self.rules.have(Omission::CurrentLeader))
                .then(|| ReadGrant { index, under_way: Vec::new() });
        }
        // A commit that was marked after `timestamp` was issued gets a later one.
        let may_precede = |commit: &&Committing| {
            commit.marked_after.is_some_and(|issued| issued < timestamp)
                && commit.timestamp.is_none_or(|own| own <= timestamp)
        };
        let under_way = self.committing.values().filter(may_precede).map(|commit| commit.footprint.clone());
        Some(ReadGrant { index: self.states.len() - 1, under_way: under_way.collect() })
    }
}
