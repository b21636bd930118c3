//! Searches all orders of the steps of a promotion, in a small model: two nodes, two commands, two attempts.
//!
//! Each step is one request to the target, or one action of a process. A command may stop after each step. Each planted bug
//! must break an invariant, so each rule of the protocol is needed.

use std::collections::BTreeSet;

const ATTEMPTS: usize = 2;
const WRITES_MAX: u8 = 1;
const POINTS_MAX: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlantedBug {
    DecisionOverwritten,
    /// A node counts as fenced once it has stored the fence, although it still has a connection.
    FinalWithOpenConnection,
    FinalPointOfCancelledAttempt,
    FollowerStartsAtOwnPoint,
    FenceLostAtRestart,
    /// A forced promotion takes the point that it has listed before its fence.
    PointListedBeforeFence,
    /// The leader looks for a fence before it lists the points, and not afterwards.
    FenceCheckedBeforeListing,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Point {
    number: u8,
    writes: u8,
    fences: [Option<usize>; 2],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Cancelled,
    Promoted { point: Point, is_forced: bool },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Node {
    stored_fence: Option<usize>,
    /// The fence that was stored at the start of the process.
    fence: Option<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Command {
    #[default]
    Idle,
    /// It has read the first attempt that is not cancelled. With a bug, it has chosen its point too.
    Checked(usize, Option<Point>),
    Fenced(usize, Option<Point>),
    Proposing(usize, End),
    Done,
}

/// The leader's removal of old points.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Expiry {
    #[default]
    Idle,
    /// It has done one of listing and looking for a fence. The number is that of the newest point.
    Begun(u8),
    Removing(u8),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct World {
    /// Number of acknowledged writes.
    writes: u8,
    nodes: [Node; 2],
    points: Vec<Point>,
    /// Number of attempts that have a fence.
    fences: usize,
    ends: [Option<End>; ATTEMPTS],
    commands: [Command; 2],
    expiry: Expiry,
    /// The points from which followers have started.
    started: BTreeSet<Point>,
}

impl World {
    /// Returns the first attempt that is not cancelled.
    fn attempt(&self) -> usize {
        self.ends.iter().take_while(|end| **end == Some(End::Cancelled)).count()
    }

    fn fence(&self) -> Option<usize> {
        Some(self.attempt()).filter(|attempt| *attempt < self.fences)
    }

    fn newest(&self) -> Point {
        self.points[self.points.len() - 1]
    }

    fn with(&self, change: impl FnOnce(&mut World)) -> World {
        let mut next = self.clone();
        change(&mut next);
        next
    }

    fn steps_of_primary(&self, bug: Option<PlantedBug>) -> Vec<World> {
        let mut next = Vec::new();
        if self.writes < WRITES_MAX && self.nodes.iter().any(|node| node.fence.is_none()) {
            next.push(self.with(|it| it.writes += 1));
        }
        for at in 0..self.nodes.len() {
            next.push(self.with(|it| it.nodes[at].stored_fence = self.fence()));
            next.push(self.with(|it| it.nodes[at].fence = it.nodes[at].stored_fence));
            if bug == Some(PlantedBug::FenceLostAtRestart) {
                next.push(self.with(|it| it.nodes[at] = Node::default()));
            }
        }
        let number = self.newest().number;
        if number < POINTS_MAX {
            let is_early = bug == Some(PlantedBug::FinalWithOpenConnection);
            let fences = self.nodes.map(|node| if is_early { node.stored_fence } else { node.fence });
            next.push(
                self.with(|it| it.points.push(Point { number: number + 1, writes: it.writes, fences })),
            );
        }
        let is_open = self.fence().is_none();
        next.push(self.with(|it| match (self.expiry, bug == Some(PlantedBug::FenceCheckedBeforeListing)) {
            (Expiry::Idle, false) => it.expiry = Expiry::Begun(number),
            (Expiry::Begun(listed), false) if is_open => it.expiry = Expiry::Removing(listed),
            (Expiry::Idle, true) if is_open => it.expiry = Expiry::Begun(0),
            (Expiry::Begun(_), true) => it.expiry = Expiry::Removing(number),
            (Expiry::Removing(listed), _) => {
                it.points.retain(|point| point.number >= listed);
                it.expiry = Expiry::Idle;
            }
            _ => it.expiry = Expiry::Idle,
        }));
        next
    }

    fn steps_of_command(&self, at: usize, bug: Option<PlantedBug>) -> Vec<World> {
        let go = |command| self.with(|it| it.commands[at] = command);
        match self.commands[at] {
            Command::Idle if self.ends.get(self.attempt()) == Some(&None) => {
                let listed = (bug == Some(PlantedBug::PointListedBeforeFence)).then(|| self.newest());
                vec![go(Command::Checked(self.attempt(), listed))]
            }
            Command::Checked(attempt, listed) => vec![self.with(|it| {
                (it.fences, it.commands[at]) = (it.fences.max(attempt + 1), Command::Fenced(attempt, listed));
            })],
            Command::Fenced(attempt, listed) => {
                let is_any_attempt = bug == Some(PlantedBug::FinalPointOfCancelledAttempt);
                let is_fenced =
                    |fence: &Option<usize>| fence.is_some_and(|fence| fence == attempt || is_any_attempt);
                let last = self.points.iter().rfind(|point| point.fences.iter().all(is_fenced));
                let forced = listed.unwrap_or(self.newest());
                let ends = [End::Cancelled, End::Promoted { point: forced, is_forced: true }];
                let planned = last.map(|&point| End::Promoted { point, is_forced: false });
                ends.into_iter().chain(planned).map(|end| go(Command::Proposing(attempt, end))).collect()
            }
            Command::Proposing(attempt, end) => vec![self.with(|it| {
                if it.ends[attempt].is_none() || bug == Some(PlantedBug::DecisionOverwritten) {
                    it.ends[attempt] = Some(end);
                }
                it.commands[at] = Command::Done;
            })],
            Command::Idle | Command::Done => Vec::new(),
        }
    }

    fn step_of_follower(&self, bug: Option<PlantedBug>) -> Option<World> {
        let End::Promoted { point, .. } = (*self.ends.get(self.attempt())?)? else { return None };
        let point = if bug == Some(PlantedBug::FollowerStartsAtOwnPoint) { self.newest() } else { point };
        Some(self.with(|it| _ = it.started.insert(point)))
    }

    fn violation(&self) -> Option<&'static str> {
        if self.started.len() > 1 {
            return Some("followers start from different points");
        }
        self.ends.iter().find_map(|end| match *end {
            Some(End::Promoted { point, .. }) if !self.points.contains(&point) => {
                Some("the point has expired")
            }
            Some(End::Promoted { point, is_forced: false }) if point.writes < self.writes => {
                Some("a write is lost")
            }
            _ => None,
        })
    }
}

/// Returns the first violation that the search finds.
fn search(bug: Option<PlantedBug>) -> Option<&'static str> {
    let first = World { points: vec![Point::default()], ..World::default() };
    let (mut seen, mut unvisited) = (BTreeSet::from([first.clone()]), vec![first]);
    while let Some(world) = unvisited.pop() {
        if let Some(violation) = world.violation() {
            return Some(violation);
        }
        let of_commands = (0..world.commands.len()).flat_map(|at| world.steps_of_command(at, bug));
        let next =
            world.steps_of_primary(bug).into_iter().chain(of_commands).chain(world.step_of_follower(bug));
        unvisited.extend(next.filter(|next| seen.insert(next.clone())));
    }
    None
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn no_order_of_steps_loses_a_write_or_creates_two_clusters() {
    assert_eq!(search(None), None);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn each_planted_bug_is_found() {
    for (bug, violation) in [
        (PlantedBug::DecisionOverwritten, None),
        (PlantedBug::FinalWithOpenConnection, Some("a write is lost")),
        (PlantedBug::FinalPointOfCancelledAttempt, Some("a write is lost")),
        (PlantedBug::FollowerStartsAtOwnPoint, Some("followers start from different points")),
        (PlantedBug::FenceLostAtRestart, Some("a write is lost")),
        (PlantedBug::PointListedBeforeFence, Some("the point has expired")),
        (PlantedBug::FenceCheckedBeforeListing, Some("the point has expired")),
    ] {
        let found = search(Some(bug));
        assert!(found.is_some() && (violation.is_none() || found == violation), "{bug:?}: {found:?}");
    }
}
