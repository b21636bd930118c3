//! Divides the memory of a node, the setting `memory.total_bytes`, between its data and its clients.
//!
//! The data has fixed limits, because a replica cannot refuse a committed entry. The memory of all connections and requests has
//! one parent pool, whose parts borrow from each other.

use core_types::MemoryPool;

/// The smallest total within which a node can stay, in bytes.
pub(crate) const MIN_TOTAL_BYTES: usize = 768 << 20;
/// Memory that no pool counts, besides an eighth of the total: the code, the stacks, caches of SQL, and queues to other nodes.
/// The eighth is for watches and producers, for the guarantees of pools, and for what the allocator has not returned yet.
const UNCOUNTED_BYTES: usize = 168 << 20;
/// The clients get this much even if the other settings leave less, in bytes.
const MIN_CLIENT_BYTES: usize = 64 << 20;

/// The most memory that the process of a node may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemoryTotal(pub(crate) usize);

impl MemoryTotal {
    /// Sets no limit. Offline commands and simulations use it, as does a node whose system reports none.
    pub(crate) const UNLIMITED: MemoryTotal = MemoryTotal(usize::MAX);

    /// Returns the memory of this process's cgroup or machine.
    pub(crate) fn of_system() -> MemoryTotal {
        let limit = runtime::memory_limit_bytes(std::path::Path::new("/"));
        limit.and_then(|bytes| usize::try_from(bytes).ok()).map_or(MemoryTotal::UNLIMITED, MemoryTotal)
    }

    /// Lowers the limits of the data that would leave too little for the clients.
    pub(crate) fn limit_data(self, node: &mut node::Settings, is_in_memory: bool) {
        node.memory_budget_bytes = node.memory_budget_bytes.min(self.0 / if is_in_memory { 8 } else { 4 });
        node.catch_up_bytes = node.catch_up_bytes.map(|bytes| bytes.min(self.0 / 8));
    }

    /// Returns the most memory for the cache or the state of one protocol.
    pub(crate) fn max_state_bytes(self) -> usize {
        self.0 / 8
    }

    /// Returns the parent of all memory of the clients: what the data and a disk in memory leave.
    pub(crate) fn of_clients(self, node: &node::Settings, disk_bytes: usize) -> MemoryPool {
        let budget = node.memory_budget_bytes;
        assert!(budget <= self.0 / 4, "the limits of the data come first");

        // The shares of the state machines exceed the budget by a seventh of it, and by the parts that protocols have asked for.
        let of_machines: usize = node.state_machine_bytes.values().sum();
        let data = budget + budget / 7 + of_machines + node.catch_up_bytes.unwrap_or(budget / 2);
        let data = data + node.log.queue_bytes as usize;
        let left = (self.0 - self.0 / 8).saturating_sub(UNCOUNTED_BYTES + data + disk_bytes);
        MemoryPool::new(left.max(MIN_CLIENT_BYTES))
    }
}
