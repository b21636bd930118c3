//! Runs a client whose writes depend on each other: row n, then znode n, then etcd's key n, and so on. A copy of the
//! store from one moment therefore has rows >= znodes >= keys >= rows - 1.

use super::{Program, Server, cluster::LIMIT};

const PROGRAM: &str = "backup/chain.py";

/// The running client.
pub(crate) struct ChainWriter(Program);

/// The progress of a [`ChainWriter`].
#[derive(Clone, Debug)]
pub(crate) struct ChainProgress {
    /// Number of rounds whose three writes were acknowledged.
    pub(crate) rounds: u64,
    /// A time after the last acknowledgement, in the format of restore points.
    pub(crate) time: String,
}

impl ChainWriter {
    /// Starts the client. Of three nodes, it uses the first for rows, the second for znodes, and the third for keys.
    pub(crate) fn start(nodes: &[Server]) -> ChainWriter {
        let addresses = |node: &Server| format!("{},{},{}", node.cql(), node.zookeeper(), node.etcd());
        let arguments: Vec<_> = ["write".to_owned()].into_iter().chain(nodes.iter().map(addresses)).collect();
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        // The test limits each of its steps.
        let limit = [("HOLDFAST_PROGRAM_LIMIT_S", "900")];
        ChainWriter(Program::start_with(&nodes[0], PROGRAM, &arguments, &limit))
    }

    /// Waits until the client has completed further rounds. After errors it may have changed to other nodes. It tries
    /// its own nodes again first.
    pub(crate) fn advance(&mut self) -> ChainProgress {
        self.0.tell("advance");
        let line = self.0.expect("rounds", 2 * LIMIT);
        let (rounds, time) = line.split_once(' ').unwrap();
        ChainProgress { rounds: rounds.parse().unwrap(), time: time.to_owned() }
    }
}

/// Checks that the chain in the cluster of `node` is from one moment and has no gaps, and that the cluster accepts
/// writes beside it. Returns the number of complete rounds.
pub(crate) fn check_chain(node: &Server) -> u64 {
    Program::start(node, PROGRAM, &["check"]).expect("rounds", 2 * LIMIT).parse().unwrap()
}
