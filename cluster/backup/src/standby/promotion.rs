//! Promotes a standby, or cancels the attempt. Each command may be interrupted and repeated, also beside another one.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

use core_types::{Error, ErrorKind, NodeId};
use node::{FollowerReport, PointDescription};
use runtime::{Clock, Entropy};

use super::{
    AttemptEnd, Promotion, Stage, Standby, decision_path, fence_path, reachable::PieceProof,
    stopwatch::Stopwatch,
};
use crate::{
    history::split_fault,
    listing::{ListedPoint, list_points, list_points_after, read_part},
    part::Part,
    restore::read_parts,
    time_text::format_time,
};

/// Time between two searches for a final point.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Time by which a follower may be behind the newest points when a planned promotion begins, in milliseconds.
const BEHIND_MS_MAX: u64 = 60_000;

/// Says how [`Standby::promote`] chooses its point.
#[derive(Clone, Copy, Debug)]
pub struct PromotionOptions {
    /// `true` to take at once the newest complete point that the followers can reach. All later writes are lost.
    pub force: bool,
    /// Otherwise, the maximum time to wait until all followers have a final point.
    pub wait: Duration,
}

/// A complete point whose parts were read and checked.
struct Candidate {
    description: PointDescription,
    /// The fence of each node at the point.
    fences: Vec<Option<u32>>,
    /// The last report of each node's follower.
    followers: BTreeMap<NodeId, FollowerReport>,
    /// Time of the complete point before this one, in milliseconds since 1970.
    previous_ms: u64,
}

impl Candidate {
    fn is_final(&self, attempt: u32) -> bool {
        self.description.absent_nodes.is_empty() && self.fences.iter().all(|fence| *fence == Some(attempt))
    }

    /// Returns a node whose follower has not reached this point.
    fn late_follower(&self) -> Option<NodeId> {
        let reached_ms = |node| self.followers.get(node).and_then(|follower| follower.point_ms);
        self.description.nodes.keys().find(|node| reached_ms(*node) < Some(self.description.time_ms)).copied()
    }

    /// Returns the addresses of the followers that can start from this point. Fails if these are too few.
    fn peers(&self, force: bool) -> Result<BTreeMap<NodeId, SocketAddr>, Error> {
        let (mut peers, mut obstacles, mut addresses) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
        for node in self.description.nodes.keys() {
            match self.followers.get(node) {
                None => obstacles.push(format!("node {node} has no follower")),
                Some(follower) if follower.disk_format < node::DISK_FORMAT => {
                    obstacles.push(format!(
                        "the follower of node {node} reads disk format {}",
                        follower.disk_format
                    ));
                }
                Some(FollowerReport { address, .. }) if !addresses.insert(*address) => {
                    return Err(Error::invalid(format!(
                        "several followers have the address {address}: restart each with its own --listen node=IP:PORT"
                    )));
                }
                Some(follower) => _ = peers.insert(*node, follower.address),
            }
        }
        let nodes = self.description.nodes.len() + self.description.absent_nodes.len();
        if obstacles.is_empty() || force && 2 * peers.len() > nodes {
            return Ok(peers);
        }
        let advice = "`holdfast standby follow` runs a follower. With --force, a majority of them is enough";
        Err(Error::invalid(format!("{}. {advice}", obstacles.join(", and "))))
    }

    /// Says why a fence would stop the primary for long, or in vain.
    fn obstacle(&self) -> Option<String> {
        if let Some(node) = self.description.absent_nodes.first() {
            return Some(format!("node {node} of the primary takes no part in restore points"));
        }
        let is_behind = |follower: &FollowerReport| {
            follower.point_ms.is_none_or(|time_ms| time_ms.saturating_add(BEHIND_MS_MAX) < self.previous_ms)
        };
        let (node, follower) = self.followers.iter().find(|(_, follower)| is_behind(follower))?;
        let why = follower.failure.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
        Some(format!("the follower of node {node} has not reached a recent restore point{why}"))
    }

    /// Fails unless a planned promotion can begin.
    fn check_planned(&self, clock: &Clock) -> Result<(), Error> {
        self.peers(false)?;
        self.obstacle().map_or(Ok(()), |obstacle| Err(self.refusal(&obstacle, clock)))
    }

    fn refusal(&self, obstacle: &str, clock: &Clock) -> Error {
        let time_ms = self.description.time_ms;
        let (time, age_s) =
            (format_time(time_ms), clock.wall_millis().saturating_sub(time_ms).div_ceil(1_000));
        let why = format!(
            "{obstacle}, so the standby was not promoted. --force takes the restore point {time}, and loses the writes \
             of up to {age_s} seconds"
        );
        Error::new(ErrorKind::Unavailable { required: 1, alive: 0 }, why)
    }
}

impl Standby {
    /// Fences the primary, and decides from which point the followers start. Adopts the decision of another command.
    /// Calls `on_fence` with `true` when the fence is stored, and with `false` if the attempt is cancelled.
    ///
    /// # Errors
    /// `Unavailable` if the followers do not get a final point in time. The attempt is then cancelled. `Invalid` if followers are
    /// missing, and `Conflict` for a wrong master key. After an error of the target, the primary may be fenced.
    pub async fn promote(
        &self,
        PromotionOptions { force, wait }: PromotionOptions,
        (clock, entropy): (&Clock, &Entropy),
        on_fence: &dyn Fn(bool),
    ) -> Result<Promotion, Error> {
        let mut attempt = 1;
        let stage = self.stage(&mut attempt).await?;
        if let Stage::Promoted(promotion) = stage {
            return Ok(promotion);
        }
        let newest = self.newest_candidate(clock).await?;
        newest.peers(force)?;
        if !force && stage == Stage::Open {
            newest.check_planned(clock)?;
        }
        self.create(&fence_path(attempt), &entropy.u64(), entropy).await?;
        on_fence(true);

        // Only a point that is listed after the fence cannot expire.
        let chosen = match force {
            true => Ok(self.newest_reachable(clock).await?),
            false => self.wait_for_final_point(attempt, wait, clock).await?,
        };
        let proposal = match &chosen {
            Ok(point) => AttemptEnd::Promoted(Promotion {
                point_ms: point.description.time_ms,
                is_final: point.is_final(attempt),
                peers: point.peers(true)?,
            }),
            Err(_) => AttemptEnd::Cancelled,
        };
        let was_decided = self.get(&decision_path(attempt)).await?.is_some();
        let end = self.decide(attempt, &proposal, entropy).await?;
        if end == AttemptEnd::Cancelled {
            on_fence(false);
        }
        match (end, chosen) {
            (AttemptEnd::Promoted(promotion), _) => Ok(promotion),
            (AttemptEnd::Cancelled, Err(obstacle)) if !was_decided => {
                let obstacle = format!("{obstacle} within {} seconds", wait.as_secs());
                Err(self.newest_candidate(clock).await?.refusal(&obstacle, clock))
            }
            (AttemptEnd::Cancelled, _) => Err(Error::invalid(
                "another command has cancelled this promotion. To promote the standby, repeat the command",
            )),
        }
    }

    /// Lifts the fence of an interrupted promotion. Returns `false` if there is none.
    ///
    /// # Errors
    /// `Invalid` if the standby is promoted, and `Conflict` for a wrong master key.
    pub async fn cancel(&self, entropy: &Entropy) -> Result<bool, Error> {
        // The nodes would not trust a decision with another signature, and nothing can replace it.
        self.newest_part().await?;
        let mut attempt = 1;
        // A forged fence is cancelled too.
        if split_fault(self.stage(&mut attempt).await)? == Ok(Stage::Open) {
            return Ok(false);
        }
        match self.decide(attempt, &AttemptEnd::Cancelled, entropy).await? {
            AttemptEnd::Cancelled => Ok(true),
            AttemptEnd::Promoted(Promotion { point_ms, .. }) => Err(Error::invalid(format!(
                "the standby was promoted with the restore point {}, which cannot be undone",
                format_time(point_ms)
            ))),
        }
    }

    /// Returns the nodes whose followers a planned promotion needs. Fails if such a promotion cannot begin.
    pub(super) async fn followers_for_planned_promotion(&self, clock: &Clock) -> Result<Vec<NodeId>, Error> {
        let newest = self.newest_candidate(clock).await?;
        newest.check_planned(clock).map(|()| newest.followers.into_keys().collect())
    }

    /// Returns a checked part of the newest complete point.
    pub(super) async fn newest_part(&self) -> Result<Option<Part>, Error> {
        let points = list_points(&self.target).await?;
        let path =
            points.iter().rfind(|point| point.is_whole()).and_then(|point| point.parts.values().next());
        let Some(path) = path else { return Ok(None) };
        read_part(&self.target, self.cluster, path, &self.trust).await.map(Some)
    }

    /// Proposes the end of an attempt, and returns the end that the target has.
    async fn decide(
        &self,
        attempt: u32,
        proposal: &AttemptEnd,
        entropy: &Entropy,
    ) -> Result<AttemptEnd, Error> {
        let path = decision_path(attempt);
        self.create(&path, proposal, entropy).await?;
        self.read(&path)
            .await?
            .ok_or_else(|| Error::not_found(format!("{path} is missing, although it was just stored")))
    }

    /// Waits for a final point, and until all followers have it. Says what is missing after the time `wait`, or if another
    /// command has ended the attempt.
    async fn wait_for_final_point(
        &self,
        attempt: u32,
        wait: Duration,
        clock: &Clock,
    ) -> Result<Result<Candidate, String>, Error> {
        let mut stopwatch = Stopwatch::start(clock);
        let (mut after_ms, mut found): (_, Option<Candidate>) = (None, None);
        loop {
            found = match found {
                None => self.find_final_point(attempt, &mut after_ms, clock).await?,
                Some(point) => {
                    Some(Candidate { followers: self.reports_of(&point.description).await?, ..point })
                }
            };
            if let Some(point) = found.take_if(|point| point.late_follower().is_none()) {
                return Ok(Ok(point));
            }
            let obstacle = match found.as_ref().and_then(Candidate::late_follower) {
                Some(node) => format!("the follower of node {node} has not downloaded the last writes"),
                None => "the primary has not uploaded its last writes".to_owned(),
            };
            if stopwatch.read() >= wait || self.get(&decision_path(attempt)).await?.is_some() {
                return Ok(Err(obstacle));
            }
            runtime::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Searches the points after the time `after_ms`, and advances this time.
    async fn find_final_point(
        &self,
        attempt: u32,
        after_ms: &mut Option<u64>,
        clock: &Clock,
    ) -> Result<Option<Candidate>, Error> {
        let mut points = list_points_after(&self.target, *after_ms).await?;
        points.retain(|point| point.is_whole() && !point.is_ahead_of(clock.wall_millis()));
        *after_ms = points.last().map(|point| point.time_ms).or(*after_ms);
        for point in points.iter().rev() {
            let candidate = self.candidate(point, 0).await?;
            if candidate.is_final(attempt) {
                return Ok(Some(candidate));
            } else if !candidate.fences.contains(&Some(attempt)) {
                break;
            }
        }
        Ok(None)
    }

    /// Returns the complete points, oldest first. A point that is ahead of the local clock counts only if a follower
    /// has reached a point of about that time.
    async fn complete_points(&self, clock: &Clock) -> Result<Vec<ListedPoint>, Error> {
        let mut points = list_points(&self.target).await?;
        points.retain(ListedPoint::is_whole);
        let mut now_ms = clock.wall_millis();
        for node in points
            .last()
            .filter(|point| point.is_ahead_of(now_ms))
            .into_iter()
            .flat_map(|point| point.parts.keys())
        {
            now_ms =
                now_ms.max(self.report_of(*node).await?.and_then(|follower| follower.point_ms).unwrap_or(0));
        }
        points.retain(|point| !point.is_ahead_of(now_ms));
        Ok(points)
    }

    async fn newest_candidate(&self, clock: &Clock) -> Result<Candidate, Error> {
        let mut points = self.complete_points(clock).await?;
        let newest = points.pop().ok_or_else(|| self.no_point())?;
        self.candidate(&newest, points.last().map_or(0, |point| point.time_ms)).await
    }

    fn no_point(&self) -> Error {
        Error::not_found(format!("{} has no complete restore point", self.target.url()))
    }

    /// Returns the newest complete point that enough followers have or can download. A new cluster needs a majority of
    /// the nodes.
    async fn newest_reachable(&self, clock: &Clock) -> Result<Candidate, Error> {
        let points = self.complete_points(clock).await?;
        let mut proof = PieceProof::new(self);
        let mut first_fault = None;
        for point in points.iter().rev() {
            let candidate = self.candidate(point, 0).await?;
            let PointDescription { nodes, absent_nodes, .. } = &candidate.description;
            let mut lacking = nodes.len().min((nodes.len() + absent_nodes.len()) / 2 + 1);

            // The followers with the newest points are checked first, because they need the fewest pieces.
            let mut followers =
                Vec::from_iter(candidate.followers.iter().map(|(node, it)| (it.point_ms, *node)));
            followers.sort_unstable();
            while let Some((held_ms, node)) = followers.pop().filter(|_| lacking > 0) {
                let held = points.iter().find(|held| Some(held.time_ms) == held_ms);
                match split_fault(proof.check(node, held, point).await)? {
                    Ok(()) => lacking -= 1,
                    Err(fault) => _ = first_fault.get_or_insert(fault),
                }
            }
            if lacking == 0 {
                return Ok(candidate);
            }
        }
        Err(first_fault.unwrap_or_else(|| self.no_point()))
    }

    async fn candidate(&self, point: &ListedPoint, previous_ms: u64) -> Result<Candidate, Error> {
        let (description, parts) = read_parts(&self.target, self.cluster, point, &self.trust).await?;
        let fences =
            parts.values().map(|part| Ok(self.standby_part(part)?.fence)).collect::<Result<_, Error>>()?;
        let followers = self.reports_of(&description).await?;
        Ok(Candidate { description, fences, followers, previous_ms })
    }

    async fn reports_of(&self, point: &PointDescription) -> Result<BTreeMap<NodeId, FollowerReport>, Error> {
        let mut followers = BTreeMap::new();
        for node in point.nodes.keys() {
            // A report with another signature counts as none.
            let report = split_fault(self.report_of(*node).await)?.unwrap_or_default();
            followers.extend(report.map(|report| (*node, report)));
        }
        Ok(followers)
    }
}
