//! Lists bugs that the simulator has found, each with the seed that found it.
//!
//! A seed leads to a different run as soon as a change of the simulator affects its random choices. An old entry then
//! only documents the bug. So an important bug also gets its own test next to the fixed code.

/// A seed that once found a bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RegressionSeed {
    /// Seed of the run in which the bug was found.
    pub seed: u64,
    /// Number of nodes in the cluster.
    pub nodes: u64,
    /// Description of the bug.
    pub story: &'static str,
}

/// All seeds that once found a bug, the oldest first.
pub const REGRESSION_SEEDS: &[RegressionSeed] = &[
    RegressionSeed {
        seed: 5,
        nodes: 5,
        story: "a lost forwarded proposal was not sent again while later ones were sent, and all of them waited for it",
    },
    RegressionSeed { seed: 32, nodes: 3, story: "the same bug, with three nodes and lost messages" },
    RegressionSeed {
        seed: 181,
        nodes: 5,
        story: "entries that arrived together with a snapshot were stored before it, although they follow it in the log",
    },
    RegressionSeed {
        seed: 309,
        nodes: 5,
        story: "a replica started an election before its installed snapshot was durable, and looked for entries that no longer existed",
    },
    RegressionSeed {
        seed: 28,
        nodes: 3,
        story: "a leader that was no longer a member kept leading until others could take over, and panicked when it committed an entry",
    },
    RegressionSeed {
        seed: 845,
        nodes: 5,
        story: "a replica that had installed a snapshot immediately needed the next one, again and again, because its leader kept writing",
    },
    RegressionSeed {
        seed: 373,
        nodes: 3,
        story: "an owner could purge a deletion after a session among the old owners, because it had not learned of a new one",
    },
    RegressionSeed {
        seed: 2405,
        nodes: 5,
        story: "a replica without a batch file began its log with the partition's present nodes instead of the first ones",
    },
    RegressionSeed {
        seed: 3218,
        nodes: 5,
        story: "a partition returned to a node whose former replica acknowledged entries, and was then deleted",
    },
    RegressionSeed {
        seed: 16752,
        nodes: 3,
        story: "a follower rejected the state of a new leader that had not applied the last move, and could not without it",
    },
];
