//! Holds the replicas of a partition in arrays of fixed size, so that a round copies them without allocating memory.

use std::fmt;

use core_types::{Error, ErrorKind, NodeId};

/// Maximum number of replicas of a partition: enough for five datacenters with three replicas each, even while all of
/// them are replaced by others.
pub const MAX_REPLICAS: usize = 32;

/// Returns the size of a majority: the smallest number such that any two sets of that size share a replica.
pub fn majority(replicas: usize) -> usize {
    replicas / 2 + 1
}

/// Error: more than [`MAX_REPLICAS`] replicas, or the same replica twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyReplicas;

impl fmt::Display for TooManyReplicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a partition can have at most {MAX_REPLICAS} replicas, all of them different")
    }
}

impl std::error::Error for TooManyReplicas {}

impl From<TooManyReplicas> for Error {
    fn from(error: TooManyReplicas) -> Error {
        Error::unsupported(error.to_string())
    }
}

/// Error: too few replicas are alive to start a round. Nothing was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unavailable {
    /// Number of replicas that the round needs.
    pub required: u32,
    /// Number of replicas that are known to be alive.
    pub alive: u32,
}

impl From<Unavailable> for Error {
    fn from(Unavailable { required, alive }: Unavailable) -> Error {
        let message = format!("{required} replicas are required but {alive} are alive");
        Error::new(ErrorKind::Unavailable { required, alive }, message)
    }
}

/// Set of replicas. A replica is represented by its index in [`Replicas`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaMask(u32);

impl ReplicaMask {
    /// Adds a replica. Returns false if the set already contained it.
    pub fn insert(&mut self, number: usize) -> bool {
        let before = self.0;
        self.0 |= 1 << number;
        self.0 != before
    }

    pub fn contains(self, number: usize) -> bool {
        self.0 & (1 << number) != 0
    }

    pub fn count(self) -> usize {
        self.0.count_ones() as usize
    }

    #[must_use]
    pub fn difference(self, other: ReplicaMask) -> ReplicaMask {
        ReplicaMask(self.0 & !other.0)
    }

    #[must_use]
    pub fn intersection(self, other: ReplicaMask) -> ReplicaMask {
        ReplicaMask(self.0 & other.0)
    }

    /// Returns the replicas that are in at least one of the two sets.
    #[must_use]
    pub fn union(self, other: ReplicaMask) -> ReplicaMask {
        ReplicaMask(self.0 | other.0)
    }

    #[must_use]
    pub(crate) fn without(self, number: usize) -> ReplicaMask {
        ReplicaMask(self.0 & !(1 << number))
    }
}

/// Lists the replicas of a partition, nearest first, and tracks which of them are known to be alive.
#[derive(Clone, Copy, Debug)]
pub struct Replicas {
    nodes: [NodeId; MAX_REPLICAS],
    len: u8,
    alive: ReplicaMask,
}

impl Replicas {
    /// Creates a list of one replica, which is alive.
    pub fn one(node: NodeId) -> Replicas {
        let mut nodes = [NodeId(0); MAX_REPLICAS];
        nodes[0] = node;
        Replicas { nodes, len: 1, alive: ReplicaMask(1) }
    }

    /// Creates a list from replicas and their liveness (true: known to be alive).
    pub fn new(nodes: impl IntoIterator<Item = (NodeId, bool)>) -> Result<Replicas, TooManyReplicas> {
        let mut replicas = Replicas { nodes: [NodeId(0); MAX_REPLICAS], len: 0, alive: ReplicaMask(0) };
        for (node, alive) in nodes {
            let number = replicas.len();
            if number == MAX_REPLICAS || replicas.number(node).is_some() {
                return Err(TooManyReplicas);
            }
            replicas.nodes[number] = node;
            replicas.len += 1;
            if alive {
                replicas.alive.insert(number);
            }
        }
        Ok(replicas)
    }

    pub fn len(&self) -> usize {
        usize::from(self.len)
    }

    /// Returns true if there are no replicas.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn alive(&self) -> ReplicaMask {
        self.alive
    }

    /// Returns the index of a replica.
    pub fn number(&self, node: NodeId) -> Option<usize> {
        self.nodes[..self.len()].iter().position(|replica| *replica == node)
    }

    /// Returns the members of a set in the order of this list.
    pub fn members(&self, mask: ReplicaMask) -> impl Iterator<Item = NodeId> + use<'_> {
        let numbered = self.nodes[..self.len()].iter().enumerate();
        numbered.filter(move |(number, _)| mask.contains(*number)).map(|(_, node)| *node)
    }

    pub fn all(&self) -> ReplicaMask {
        ReplicaMask(((1u64 << self.len) - 1) as u32)
    }

    pub fn matching(&self, is_member: impl Fn(NodeId) -> bool) -> ReplicaMask {
        let mut mask = ReplicaMask::default();
        for (number, node) in self.nodes[..self.len()].iter().enumerate() {
            if is_member(*node) {
                mask.insert(number);
            }
        }
        mask
    }
}
