//! Checks whether a history of ZooKeeper requests is linearizable. The server's zxids already say in which order the
//! requests took effect. So the checker needs no search, and histories may be long.
//!
//! Every answer carries a zxid. The zxid of a write is the position of the write in the order. The answer to a read
//! shows the state after the transaction with this zxid. So each answer contains observations of znodes at one
//! position. The checker goes through the observations of each znode in this order. Each observation must follow from
//! the previous one:
//! - A znode exists only after a request created it.
//! - A Stat changes only by writes after the previous observation, and each write increases the version by one.
//! - A znode disappears only by a delete, or with the session that owns it.
//!
//! The order must also agree with time: a request comes after all requests that were acknowledged before it began.
//!
//! A write with an unknown outcome may explain an observation that nothing else explains. The checker uses each such
//! write at most once, and only at a position after all requests that were acknowledged before the write began. With a
//! single server, the write also comes before all requests that began after the connection was lost, because the
//! connection was lost when the server was killed. With several nodes, the write may take effect even later, because it
//! may still be in transit.
//!
//! The checker first assigns positions to the unknown writes whose values were observed. Then the checker uses the
//! remaining unknown writes one by one, where a znode has changed without a known write.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{ObservedStat, ObservedZnode, Op, OpKind, OpOutcome, ZnodeChange};

/// Statistics of a history that the checker has accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) acknowledged: usize,
    /// Number of requests that the server answered with an error.
    pub(crate) refused: usize,
    pub(crate) unknown: usize,
    /// Number of writes with an unknown outcome that must have taken effect.
    pub(crate) appeared: usize,
    /// Number of observations of znodes.
    pub(crate) looks: usize,
}

/// The state of a znode at one position, as one request observed it.
#[derive(Clone, Copy, Debug)]
struct Observation {
    zxid: i64,
    observed_znode: ObservedZnode,
    /// True if the request itself created this state. At the same zxid, the write comes before the reads.
    wrote: bool,
    /// Index of the request.
    op: usize,
}

/// A change with an unknown outcome. If it took effect, its zxid is above `after` and at most `until`.
#[derive(Clone, Debug)]
struct UnknownWrite {
    op: usize,
    change: ZnodeChange,
    after: i64,
    until: i64,
    spent: bool,
}

struct Checker<'a> {
    ops: &'a [Op],
    /// True if a request without an answer may still take effect after its connection was lost.
    may_be_late: bool,
    /// Observations of each znode, by path.
    looks: BTreeMap<String, Vec<Observation>>,
    unknown_write: Vec<UnknownWrite>,
    /// For each closed session, the zxid of its close request.
    closed: BTreeMap<i64, i64>,
    /// For each abandoned session, the time at which its last answered request was sent, and the session timeout, both
    /// in microseconds.
    left: BTreeMap<i64, (u64, u64)>,
    /// For each expired session, a time at which the session had certainly expired.
    expired_us: BTreeMap<i64, u64>,
    /// Sessions for which the outcome of the close request is unknown.
    perhaps_closed: BTreeSet<i64>,
}

/// Checks a history of a single server that begins without znodes.
///
/// Errors: an observation that the order does not explain.
pub(crate) fn check(ops: &[Op]) -> Result<Summary, String> {
    check_history(ops, false)
}

/// Checks a history of several nodes.
///
/// Errors: an observation that the order does not explain.
pub(crate) fn check_cluster(ops: &[Op]) -> Result<Summary, String> {
    check_history(ops, true)
}

fn check_history(ops: &[Op], may_be_late: bool) -> Result<Summary, String> {
    real_time(ops)?;
    let mut checker = Checker {
        ops,
        may_be_late,
        looks: BTreeMap::new(),
        unknown_write: Vec::new(),
        closed: BTreeMap::new(),
        left: BTreeMap::new(),
        expired_us: BTreeMap::new(),
        perhaps_closed: BTreeSet::new(),
    };
    checker.sessions();
    checker.collect_observations()?;
    checker.check_values()?;
    checker.add_missing_children();
    checker.check_sequences()?;
    checker.add_closed_sessions();
    let mut looks = std::mem::take(&mut checker.looks);
    for (path, looks) in &mut looks {
        looks.sort_by_key(|look| (look.zxid, !look.wrote));
        checker.check_znode(path, looks)?;
    }
    let count = |is: fn(&OpOutcome) -> bool| ops.iter().filter(|op| is(&op.answer)).count();
    Ok(Summary {
        acknowledged: count(|answer| matches!(answer, OpOutcome::Done { .. })),
        refused: count(|answer| matches!(answer, OpOutcome::Refused { .. })),
        unknown: count(|answer| *answer == OpOutcome::Unknown),
        appeared: checker.unknown_write.iter().filter(|unknown| unknown.spent).count(),
        looks: looks.values().map(Vec::len).sum(),
    })
}

/// Checks that the zxids agree with time: if request A was acknowledged before request B began, B does not have a lower
/// zxid than A. Also checks that no two writes have the same zxid.
fn real_time(ops: &[Op]) -> Result<(), String> {
    let mut given = BTreeMap::new();
    let mut ends: Vec<(u64, i64)> =
        ops.iter().filter_map(|op| Some((op.ended_us, op.answer.zxid()?))).collect();
    ends.sort_unstable();
    let mut begins: Vec<&Op> = ops.iter().collect();
    begins.sort_unstable_by_key(|op| op.began_us);
    let (mut next, mut latest) = (0, 0);
    for op in begins {
        while next < ends.len() && ends[next].0 < op.began_us {
            latest = latest.max(ends[next].1);
            next += 1;
        }
        let Some(zxid) = op.answer.zxid() else { continue };
        let writes = matches!(op.op_kind, OpKind::Write(_) | OpKind::Close);
        if zxid < latest || (writes && zxid == latest) {
            return Err(format!("zxid {latest} was acknowledged before {op:?} began"));
        }
        if writes && let Some(other) = given.insert(zxid, op) {
            return Err(format!("two writes have the same zxid: {other:?} and {op:?}"));
        }
    }
    Ok(())
}

impl Checker<'_> {
    fn sessions(&mut self) {
        for op in self.ops {
            match (&op.op_kind, &op.answer) {
                (OpKind::Close, OpOutcome::Done { zxid, .. }) => {
                    self.closed.insert(op.session, *zxid);
                }
                (OpKind::Close, _) => {
                    self.perhaps_closed.insert(op.session);
                }
                (OpKind::Abandon { timeout_us }, _) => {
                    let requests = self.ops.iter().filter(|other| other.session == op.session);
                    let answered =
                        requests.filter(|other| other.answer.zxid().is_some()).map(|other| other.began_us);
                    self.left.insert(op.session, (answered.max().unwrap_or(op.began_us), *timeout_us));
                }
                (OpKind::Expired, _) => {
                    self.expired_us.insert(op.session, op.began_us);
                }
                _ => {}
            }
        }
    }

    fn add(&mut self, path: &str, observation: Observation) {
        self.looks.entry(path.to_owned()).or_default().push(observation);
    }

    /// Collects the observations in all answers, and the writes without an answer.
    fn collect_observations(&mut self) -> Result<(), String> {
        for (at, op) in self.ops.iter().enumerate() {
            match (&op.op_kind, &op.answer) {
                (OpKind::Write(changes), OpOutcome::Done { zxid, saw }) => {
                    for (change, (path, seen)) in changes.iter().zip(saw) {
                        self.acknowledged(op, *zxid, change, path, seen)?;
                        self.add(
                            path,
                            Observation { zxid: *zxid, observed_znode: *seen, wrote: true, op: at },
                        );
                    }
                }
                (_, OpOutcome::Done { zxid, saw }) => {
                    for (path, seen) in saw {
                        self.add(
                            path,
                            Observation { zxid: *zxid, observed_znode: *seen, wrote: false, op: at },
                        );
                    }
                }
                (OpKind::Write(changes), OpOutcome::Unknown) => {
                    let (after, until) = self.window(op);
                    let unknown = changes.iter().cloned();
                    self.unknown_write.extend(unknown.map(|change| UnknownWrite {
                        op: at,
                        change,
                        after,
                        until,
                        spent: false,
                    }));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that the answer to a write matches the request.
    fn acknowledged(
        &self,
        op: &Op,
        zxid: i64,
        change: &ZnodeChange,
        path: &str,
        observed_znode: &ObservedZnode,
    ) -> Result<(), String> {
        let is_right = match (change, observed_znode) {
            (
                ZnodeChange::Create { path: asked, value, ephemeral, sequential },
                ObservedZnode::There(made),
            ) => {
                let owner = if *ephemeral { op.session } else { 0 };
                let expected = ObservedStat { czxid: zxid, mzxid: zxid, version: 0, owner, value: *value };
                *made == expected && (if *sequential { path.starts_with(asked) } else { path == asked })
            }
            (ZnodeChange::Set { value, version, .. }, ObservedZnode::There(set)) => {
                (set.mzxid, set.value) == (zxid, *value)
                    && version.is_none_or(|version| set.version == version + 1)
            }
            (ZnodeChange::Delete { .. }, ObservedZnode::Absent) => true,
            _ => false,
        };
        if is_right { Ok(()) } else { Err(format!("{path}: the answer does not match the request: {op:?}")) }
    }

    /// Returns the range of zxids at which a request without an answer may have taken effect: above the first number,
    /// and at most the second.
    fn window(&self, op: &Op) -> (i64, i64) {
        let zxids = |is: &dyn Fn(&&Op) -> bool| -> Vec<i64> {
            self.ops.iter().filter(is).filter_map(|other| other.answer.zxid()).collect()
        };
        let before = zxids(&|other| other.ended_us < op.began_us);
        let later = zxids(&|other| !self.may_be_late && other.began_us > op.ended_us);
        (before.into_iter().max().unwrap_or(0), later.into_iter().min().unwrap_or(i64::MAX))
    }

    /// Checks that a request wrote each observed value, and that no write took effect at two positions. Also assigns
    /// positions to the unknown writes whose values were observed.
    fn check_values(&mut self) -> Result<(), String> {
        let mut writers: BTreeMap<u64, (usize, &ZnodeChange)> = BTreeMap::new();
        for (at, op) in self.ops.iter().enumerate() {
            if let OpKind::Write(changes) = &op.op_kind {
                writers.extend(changes.iter().filter_map(|change| Some((change.value()?, (at, change)))));
            }
        }
        let mut placed: BTreeMap<u64, (String, Observation)> = BTreeMap::new();
        for (path, looks) in &self.looks {
            for look in looks {
                let ObservedZnode::There(detail) = look.observed_znode else { continue };
                let reader = &self.ops[look.op];
                let Some((writer, change)) = writers.get(&detail.value) else {
                    return Err(format!("no request wrote what {reader:?} saw in {path}"));
                };
                let is_its = change.is_of(path);
                let writer = &self.ops[*writer];
                let is_possible = match &writer.answer {
                    OpOutcome::Done { zxid, .. } => *zxid == detail.mzxid,
                    OpOutcome::Refused { .. } => false,
                    OpOutcome::Unknown => writer.began_us < reader.ended_us,
                };
                if !is_its || !is_possible || detail.mzxid > look.zxid || detail.czxid > detail.mzxid {
                    return Err(format!("{path}: {reader:?} saw what {writer:?} cannot have written"));
                }
                if writer.answer == OpOutcome::Unknown {
                    let made = Observation { zxid: detail.mzxid, wrote: true, ..*look };
                    let (_, first) = placed.entry(detail.value).or_insert((path.clone(), made));
                    if first.zxid != detail.mzxid {
                        return Err(format!("{path}: {writer:?} took effect twice"));
                    }
                }
            }
        }
        self.assign_positions(placed)
    }

    /// Assigns positions to the unknown writes whose values were observed. All changes of a multi get the same
    /// position.
    fn assign_positions(&mut self, placed: BTreeMap<u64, (String, Observation)>) -> Result<(), String> {
        let mut multis: BTreeMap<usize, i64> = BTreeMap::new();
        for (value, (path, look)) in placed {
            let unknown = self.unknown_write.iter_mut().find(|unknown| unknown.change.value() == Some(value));
            let unknown = unknown.expect("the write has an unknown outcome");
            if look.zxid <= unknown.after || look.zxid > unknown.until {
                let (op, UnknownWrite { after, until, .. }) = (&self.ops[unknown.op], &unknown);
                return Err(format!("{path}: {op:?} took effect at {}, not in {after}..={until}", look.zxid));
            }
            unknown.spent = true;
            let op = unknown.op;
            if *multis.entry(op).or_insert(look.zxid) != look.zxid {
                return Err(format!("{:?} took effect at two positions", self.ops[op]));
            }
            self.add(&path, look);
        }
        for (op, zxid) in multis {
            // The other changes of the multi took effect at the same zxid, although no request observed their values.
            // From this zxid on, no request may observe an older value.
            for unknown in self.unknown_write.iter_mut().filter(|unknown| unknown.op == op && !unknown.spent)
            {
                (unknown.after, unknown.until) = (zxid - 1, zxid);
                let path = unknown.change.path();
                let later = self.looks.get(path).into_iter().flatten().filter(|look| look.zxid >= zxid);
                let is_older = |observation: &Observation| match observation.observed_znode {
                    ObservedZnode::There(detail) => detail.mzxid < zxid,
                    _ => false,
                };
                if let Some(look) = later.into_iter().find(|look| is_older(look)) {
                    let reader = &self.ops[look.op];
                    return Err(format!(
                        "{path}: {reader:?} saw only a part of the multi {:?}",
                        self.ops[op]
                    ));
                }
            }
        }
        Ok(())
    }

    /// Adds the observations that children are absent. A list names all children of a znode, so it also shows which
    /// known children are missing. An absence is added only if it can reveal an error: after the creation of a child,
    /// and before the child's deletion or the end of its session.
    fn add_missing_children(&mut self) {
        let mut absent = Vec::new();
        for (at, op) in self.ops.iter().enumerate() {
            let (OpKind::List(parent), OpOutcome::Done { zxid, saw }) = (&op.op_kind, &op.answer) else {
                continue;
            };
            let named: BTreeSet<&str> = saw.iter().map(|(path, _)| path.as_str()).collect();
            for (path, _) in below(&self.looks, parent).filter(|(path, _)| !named.contains(path.as_str())) {
                let observation =
                    Observation { zxid: *zxid, observed_znode: ObservedZnode::Absent, wrote: false, op: at };
                absent.push((path.clone(), observation));
            }
        }
        let mut lifetimes: BTreeMap<String, (i64, i64)> = BTreeMap::new();
        for (path, look) in absent {
            let (made, gone) = *lifetimes.entry(path.clone()).or_insert_with(|| self.lifetime(&path));
            if (made..gone).contains(&look.zxid) {
                self.add(&path, look);
            }
        }
    }

    /// Returns the zxid from which a sequential znode may exist, and the zxid from which the znode certainly does not
    /// exist any more.
    fn lifetime(&self, path: &str) -> (i64, i64) {
        let (mut made, mut gone) = (0, i64::MAX);
        for look in self.looks.get(path).into_iter().flatten().filter(|look| look.wrote) {
            match look.observed_znode {
                ObservedZnode::There(detail) => {
                    made = detail.czxid;
                    gone = gone.min(self.closed.get(&detail.owner).copied().unwrap_or(i64::MAX));
                }
                _ => gone = gone.min(look.zxid),
            }
        }
        (made, gone)
    }

    /// Checks that the numbers of sequential znodes increase with the zxids of their creation.
    fn check_sequences(&self) -> Result<(), String> {
        let mut made: BTreeMap<(&str, i64), &str> = BTreeMap::new();
        for op in self.ops {
            let (OpKind::Write(changes), OpOutcome::Done { zxid, saw }) = (&op.op_kind, &op.answer) else {
                continue;
            };
            for (change, (path, _)) in changes.iter().zip(saw) {
                if let ZnodeChange::Create { path: asked, sequential: true, .. } = change {
                    made.insert((asked, *zxid), path);
                }
            }
        }
        let made: Vec<_> = made.into_iter().collect();
        for pair in made.windows(2) {
            let [((asked, before), first), ((other, later), second)] = pair else { continue };
            // All names have the same length, so comparing two names compares their numbers.
            if asked == other && first >= second {
                return Err(format!(
                    "{second}, created at {later}, has no higher number than {first}, created at {before}"
                ));
            }
        }
        Ok(())
    }

    /// Adds the deletion of ephemeral znodes at the zxid that closed their session.
    fn add_closed_sessions(&mut self) {
        for looks in self.looks.values_mut() {
            let owners: BTreeSet<i64> = looks.iter().filter_map(|look| owner(look.observed_znode)).collect();
            let mut ends = Vec::new();
            for (session, zxid) in owners.iter().filter_map(|owner| Some((owner, self.closed.get(owner)?))) {
                let before = looks
                    .iter()
                    .filter(|look| look.zxid < *zxid && look.observed_znode != ObservedZnode::Named);
                if let Some(last) = before.max_by_key(|look| (look.zxid, !look.wrote))
                    && owner(last.observed_znode) == Some(*session)
                {
                    ends.push(Observation {
                        zxid: *zxid,
                        observed_znode: ObservedZnode::Absent,
                        wrote: true,
                        op: last.op,
                    });
                }
            }
            looks.extend(ends);
        }
    }

    /// Finds a write to `path` with an unknown outcome that `is` accepts, and whose zxid may be above `after` and at
    /// most `until`. Marks this write as used. Returns false if there is no such write.
    fn use_up(&mut self, path: &str, after: i64, until: i64, is: fn(&ZnodeChange) -> bool) -> bool {
        let fits = |unknown: &&mut UnknownWrite| {
            !unknown.spent
                && unknown.change.is_of(path)
                && is(&unknown.change)
                && unknown.after < until
                && unknown.until > after
        };
        let found = self.unknown_write.iter_mut().filter(fits).min_by_key(|unknown| unknown.until);
        found.map(|unknown| unknown.spent = true).is_some()
    }

    /// Checks the observations of one znode in their order.
    fn check_znode(&mut self, path: &str, looks: &[Observation]) -> Result<(), String> {
        // The position of the previous observation, and the state of the znode there.
        let (mut at, mut now) = (0, ObservedZnode::Absent);
        for look in looks {
            let problem = self.contradiction(look).or_else(|| match (now, look.observed_znode) {
                (ObservedZnode::Absent, ObservedZnode::Absent) => None,
                (ObservedZnode::Absent, ObservedZnode::There(made)) => self.check_new(path, at, look, made),
                (ObservedZnode::Absent, ObservedZnode::Named) => {
                    let is_made = self.use_up(path, at, look.zxid, is_create);
                    (!is_made).then_some("no request created the listed znode")
                }
                (ObservedZnode::There(was), ObservedZnode::There(is)) => {
                    self.check_change(path, at, was, look, is)
                }
                (ObservedZnode::Named, ObservedZnode::There(_)) | (_, ObservedZnode::Named) => None,
                (was, ObservedZnode::Absent) => self.check_deletion(path, at, was, look),
            });
            if let Some(problem) = problem {
                return Err(format!(
                    "{path}: {problem}: {now:?} at {at}, and then {:?} at {}",
                    self.ops[look.op], look.zxid
                ));
            }
            now = if look.observed_znode == ObservedZnode::Named && now != ObservedZnode::Absent {
                now
            } else {
                look.observed_znode
            };
            at = look.zxid;
        }
        Ok(())
    }

    /// Returns an error if an observation is impossible regardless of all earlier observations.
    fn contradiction(&self, observation: &Observation) -> Option<&'static str> {
        let ObservedZnode::There(detail) = observation.observed_znode else { return None };
        if detail.version == 0 && detail.czxid != detail.mzxid {
            return Some("a changed znode has version 0");
        }
        let owner = owner(observation.observed_znode)?;
        if self.closed.get(&owner).is_some_and(|zxid| observation.zxid >= *zxid) {
            return Some("an ephemeral znode exists after its session was closed");
        }
        let expired_us = self.expired_us.get(&owner)?;
        (self.ops[observation.op].began_us >= *expired_us)
            .then_some("an ephemeral znode exists after its session expired")
    }

    fn check_new(
        &mut self,
        path: &str,
        at: i64,
        observation: &Observation,
        made: ObservedStat,
    ) -> Option<&'static str> {
        if made.czxid <= at {
            return Some("a znode is seen that was already deleted, or that an earlier read missed");
        }
        if observation.wrote && made.czxid == observation.zxid {
            return None;
        }
        if !self.use_up(path, at, made.czxid, is_create) {
            return Some("no request created the znode");
        }
        self.use_unknown_sets(path, made.czxid, made.version - i32::from(observation.wrote), observation.zxid)
    }

    /// Checks two consecutive observations of an existing znode.
    fn check_change(
        &mut self,
        path: &str,
        at: i64,
        was: ObservedStat,
        observation: &Observation,
        is: ObservedStat,
    ) -> Option<&'static str> {
        if was.czxid != is.czxid {
            let gone = self.check_deletion(path, at, ObservedZnode::There(was), observation);
            return gone.or_else(|| self.check_new(path, at, observation, is));
        }
        if is.mzxid < was.mzxid {
            return Some("a stale read, or a lost write");
        }
        if is.mzxid == was.mzxid {
            return (is != was).then_some("two observations of the same write differ");
        }
        if is.mzxid <= at {
            return Some("an earlier observation missed this write");
        }
        self.use_unknown_sets(
            path,
            at,
            is.version - was.version - i32::from(observation.wrote),
            observation.zxid,
        )
    }

    /// Explains `count` increments of a version by unknown setData requests, and marks these requests as used. Returns
    /// an error if there are too few such requests.
    fn use_unknown_sets(&mut self, path: &str, after: i64, count: i32, until: i64) -> Option<&'static str> {
        if count < 0 {
            return Some("a version did not increase");
        }
        let all = (0..count)
            .all(|_| self.use_up(path, after, until, |change| matches!(change, ZnodeChange::Set { .. })));
        (!all).then_some("a version gap")
    }

    /// Returns whether `path`, which was seen only in lists, may have been deleted at the end of its session. This is
    /// possible if a create request for an ephemeral znode has an unknown outcome, and its session ended at a zxid
    /// above `after` and at most `until`.
    fn may_have_ended_with_session(&self, path: &str, after: i64, until: i64) -> bool {
        self.unknown_write.iter().any(|unknown| {
            let ZnodeChange::Create { path: asked, ephemeral: true, sequential: true, .. } = &unknown.change
            else {
                return false;
            };
            let session = self.ops[unknown.op].session;
            let closed = self.closed.get(&session).is_some_and(|zxid| (after + 1..=until).contains(zxid));
            path.starts_with(asked.as_str()) && (closed || self.perhaps_closed.contains(&session))
        })
    }

    fn check_deletion(
        &mut self,
        path: &str,
        at: i64,
        was: ObservedZnode,
        observation: &Observation,
    ) -> Option<&'static str> {
        if observation.wrote && observation.observed_znode == ObservedZnode::Absent {
            return None;
        }
        if self.use_up(path, at, observation.zxid, |change| matches!(change, ZnodeChange::Delete { .. })) {
            return None;
        }
        let Some(owner) = owner(was) else {
            let is_named = was == ObservedZnode::Named;
            return (!is_named || !self.may_have_ended_with_session(path, at, observation.zxid))
                .then_some("a znode is gone, but nothing deleted it");
        };
        if self.perhaps_closed.contains(&owner) {
            return None;
        }
        match self.left.get(&owner) {
            Some((answered_us, timeout_us))
                if self.ops[observation.op].ended_us >= answered_us + timeout_us =>
            {
                None
            }
            _ => Some("an ephemeral znode is gone while its session exists"),
        }
    }
}

/// Returns the observations of all znodes below `parent`.
fn below<'a>(
    looks: &'a BTreeMap<String, Vec<Observation>>,
    parent: &str,
) -> impl Iterator<Item = (&'a String, &'a Vec<Observation>)> {
    let prefix = format!("{parent}/");
    looks.range(prefix.clone()..).take_while(move |(path, _)| path.starts_with(&prefix))
}

/// Returns the session that owns an observed ephemeral znode.
fn owner(observed_znode: ObservedZnode) -> Option<i64> {
    match observed_znode {
        ObservedZnode::There(ObservedStat { owner, .. }) if owner != 0 => Some(owner),
        _ => None,
    }
}

fn is_create(change: &ZnodeChange) -> bool {
    matches!(change, ZnodeChange::Create { .. })
}
