//! The ranges and the timestamp service, with the messages between them. It ends orphans and releases decisions.

use crate::{
    leader::Range,
    omission::{Omission, Rules},
    range_state::{Entry, Footprint, Verdict},
    step::{RequestId, RequestKind, Source},
    story::Story,
    timestamps::TimestampService,
    workload::{Attempt, FIRST_RANGE, RANGES, RangeId, Timestamp, TransactionId},
};

pub(crate) struct Request {
    pub(crate) id: RequestId,
    footprint: Footprint,
    /// The timestamp of the commit, in a request to finish.
    timestamp: Timestamp,
    pub(crate) arrivals: usize,
    /// The results of all its copies. Any of them can reach the sender.
    answers: Vec<Verdict>,
}

pub(crate) struct Cluster {
    pub(crate) rules: Rules,
    pub(crate) service: TimestampService,
    pub(crate) ranges: [Range; RANGES.len()],
    pub(crate) requests: Vec<Request>,
    /// Every decision to commit, with its timestamp. The invariants take these as the truth.
    pub(crate) commits: Vec<(Timestamp, Footprint)>,
    /// The records that the outbox has delivered.
    pub(crate) partition: Vec<(Timestamp, TransactionId)>,
    pub(crate) story: Story,
}

impl Cluster {
    pub(crate) fn new(rules: Rules, story: Story) -> Cluster {
        let (service, requests, commits, partition) = Default::default();
        Cluster {
            rules,
            service,
            ranges: RANGES.map(|id| Range::new(id, rules)),
            requests,
            commits,
            partition,
            story,
        }
    }

    pub(crate) fn range(&self, id: RangeId) -> &Range {
        &self.ranges[id.0]
    }

    /// Asks the timestamp service for a snapshot.
    pub(crate) fn snapshot(&self, source: Source) -> Option<Timestamp> {
        self.service.snapshot(self.range(FIRST_RANGE).state().newest, source, self.rules)
    }

    pub(crate) fn elect(&mut self, range: RangeId) {
        if range == FIRST_RANGE {
            self.service.elect(self.range(range).state().newest, self.rules);
        }
        self.ranges[range.0].elect();
        self.story.tell(format_args!("{range} elects a new leader"));
    }

    fn request(&mut self, id: RequestId) -> Option<&mut Request> {
        self.requests.iter_mut().find(|request| request.id == id)
    }

    /// Sends a request. Returns `None` if it was sent before.
    pub(crate) fn send(
        &mut self,
        kind: RequestKind,
        range: RangeId,
        footprint: &Footprint,
        timestamp: Timestamp,
    ) -> Option<()> {
        let id = RequestId { kind, attempt: footprint.attempt, range };
        self.request(id).is_none().then(|| {
            self.requests.push(Request {
                id,
                footprint: footprint.clone(),
                timestamp,
                arrivals: 0,
                answers: Vec::new(),
            });
        })
    }

    /// Returns the first or the last answer to a request.
    pub(crate) fn answer(&self, id: RequestId, source: Source) -> Option<Verdict> {
        let answers = &self.requests.iter().find(|request| request.id == id)?.answers;
        if source == Source::Oldest { answers.first() } else { answers.last() }.copied()
    }

    pub(crate) fn arrive(&mut self, id: RequestId) -> Option<()> {
        let request = self.request(id)?;
        let (footprint, timestamp) = (request.footprint.clone(), request.timestamp);
        let again = if request.arrivals > 0 { " again" } else { "" };
        let (RequestId { kind, attempt, range }, leader) = (id, &mut self.ranges[id.range.0]);
        let (what, entry) = match kind {
            RequestKind::Prepare => ("prepare", Some(Entry::Prepare(footprint))),
            RequestKind::Decide => ("decide", leader.begin_commit(footprint, &self.service).map(|()| None)?),
            RequestKind::Outcome => ("tell the outcome of", Some(Entry::Outcome(footprint))),
            RequestKind::Finish => ("finish", Some(Entry::Finish(attempt, timestamp))),
            RequestKind::Withdraw => ("withdraw", Some(Entry::Withdraw(attempt))),
        };
        leader.proposed.extend(entry);
        self.request(id)?.arrivals += 1;
        self.story.tell(format_args!("{range}'s leader gets the request to {what} {attempt}{again}"));
        Some(())
    }

    pub(crate) fn apply(&mut self, range: RangeId) -> Option<()> {
        let was_decided = match self.range(range).proposed.front()? {
            Entry::Decide(footprint, _) => {
                self.range(range).state().decisions.contains_key(&footprint.attempt)
            }
            _ => false,
        };
        let (entry, verdict) = self.ranges[range.0].apply()?;
        let (kind, what, attempt) = match &entry {
            Entry::Prepare(footprint) => (Some(RequestKind::Prepare), "prepare", footprint.attempt),
            Entry::Decide(footprint, _) => (Some(RequestKind::Decide), "decision", footprint.attempt),
            Entry::Outcome(footprint) => (Some(RequestKind::Outcome), "outcome", footprint.attempt),
            Entry::Finish(attempt, _) => (Some(RequestKind::Finish), "finish", *attempt),
            Entry::Withdraw(attempt) => (None, "withdrawal", *attempt),
            Entry::Release(attempt, _) => (None, "release", *attempt),
            Entry::Collect(until) => {
                self.story.tell(format_args!("{range} drops its history before {until}"));
                return Some(());
            }
        };
        self.story.tell(format_args!("{range} logs the {what} of {attempt}{verdict}"));
        if let Some(kind) = kind.filter(|_| verdict != Verdict::Late) {
            self.request(RequestId { kind, attempt, range })?.answers.push(verdict);
        }
        if let (Entry::Decide(footprint, _), Verdict::Committed(timestamp), false) =
            (entry, verdict, was_decided)
        {
            self.commits.push((timestamp, footprint));
        }
        Some(())
    }

    /// Lets a prepared range ask for the outcome, and later act on the answer.
    pub(crate) fn resolve(&mut self, range: RangeId, attempt: Attempt) -> Option<()> {
        let prepared = self
            .range(range)
            .state()
            .prepared
            .get(&attempt)
            .filter(|_| self.rules.have(Omission::EndOrphans))?;
        let (footprint, decider) = (prepared.footprint.clone(), prepared.footprint.program.decider);
        let Some(verdict) =
            self.answer(RequestId { kind: RequestKind::Outcome, attempt, range: decider }, Source::Newest)
        else {
            self.send(RequestKind::Outcome, decider, &footprint, 0)?;
            self.story.tell(format_args!(
                "{range}'s leader has waited a second, and asks {decider} about {attempt}"
            ));
            return Some(());
        };
        match verdict {
            Verdict::Committed(timestamp) => self.send(RequestKind::Finish, range, &footprint, timestamp)?,
            // A decision to commit would still be there, unless this range had finished it before.
            _ => self.send(RequestKind::Withdraw, range, &footprint, 0)?,
        }
        self.story.tell(format_args!("{range}'s leader hears of {attempt}{verdict}"));
        Some(())
    }

    /// Lets the deciding range ask all others to finish, and later note that they have.
    pub(crate) fn release(&mut self, range: RangeId, attempt: Attempt) -> Option<()> {
        let leader = self.range(range);
        let is_proposed =
            leader.proposed.iter().any(|entry| matches!(entry, Entry::Release(own, _) if *own == attempt));
        let decision =
            leader.state().decisions.get(&attempt).filter(|it| it.kept_until.is_none() && !is_proposed)?;
        let timestamp = decision.committed_at?;
        let footprint =
            self.request(RequestId { kind: RequestKind::Decide, attempt, range })?.footprint.clone();
        let has_finished = |range| {
            self.answer(RequestId { kind: RequestKind::Finish, attempt, range }, Source::Newest).is_some()
        };
        if footprint.program.participants().all(has_finished) {
            let now = self.service.issue(false);
            self.ranges[range.0].proposed.push_back(Entry::Release(attempt, now));
            self.story.tell(format_args!(
                "{range}'s leader knows at {now} that all ranges have finished {attempt}"
            ));
            return Some(());
        }
        let sent = footprint
            .program
            .participants()
            .filter_map(|to| self.send(RequestKind::Finish, to, &footprint, timestamp));
        (sent.count() > 0)
            .then(|| self.story.tell(format_args!("{range}'s leader asks the others to finish {attempt}")))
    }

    pub(crate) fn collect(&mut self, range: RangeId, timestamps_ago: usize) -> Option<()> {
        let until = *self.service.issued.iter().rev().nth(timestamps_ago)?;
        (until > self.range(range).state().horizon)
            .then(|| self.ranges[range.0].proposed.push_back(Entry::Collect(until)))
    }

    /// Delivers the first record after the partition's position.
    pub(crate) fn deliver(&mut self) -> Option<()> {
        let (state, position) =
            (self.range(FIRST_RANGE).state(), self.partition.last().map_or(0, |last| last.0));
        let next = state.outbox.iter().find(|record| record.0 > position);
        let record = *next.filter(|record| record.0 <= state.deliverable_until())?;
        self.partition.push(record);
        self.story.tell(format_args!("the outbox delivers the record of {}", record.1));
        Some(())
    }
}
