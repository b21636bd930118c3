//! Checks that the scrubber finds all flipped bits and lost files at the end of a run, and repairs all that can be
//! repaired (ADR 81).

use crate::{
    coverage::CoveragePoint, disk_faults::DiskHealth, run::Simulation, simulated_node::SimulatedNode,
};

/// Id of the last check of files. Earlier checks have the simulated time as their id.
const LAST_CHECK: u64 = u64::MAX;

impl<N: SimulatedNode> Simulation<N> {
    /// Lets the nodes with flipped bits check their files. Returns what has not happened yet, if there is anything.
    pub(crate) fn unsettled_files(&mut self) -> Option<String> {
        let damaged = Vec::from_iter(
            (0..self.hosts.len()).filter(|host| self.hosts[*host].health == DiskHealth::BitRot),
        );
        let has_good_copies =
            damaged.len() == 1 && self.predecessors.is_empty() && self.plan.replicates_all_data();
        damaged.into_iter().find_map(|host| {
            let reason = self.unsettled_files_of(host, has_good_copies)?;
            // A repair copies batches only from a replica that has compacted at least as far. Real servers compact on a timer.
            self.free_space_somewhere();
            Some(format!("node {} {reason}", self.hosts[host].id))
        })
    }

    /// Reports a violation if `holdfast verify` finds a fault that `holdfast status` does not name.
    fn unsettled_files_of(&mut self, host: usize, has_good_copies: bool) -> Option<String> {
        let Some(node) = self.hosts[host].node.as_ref().and_then(N::as_manual) else {
            return Some("does not run".to_owned());
        };
        let check = node.check_own_files(LAST_CHECK);
        if check.is_running {
            return Some("has not checked all its files".to_owned());
        }
        // No other node has the states of Paxos acceptors and the logged batches.
        let is_final = |obstacle: &String| !has_good_copies || obstacle.contains(node::REPLACEMENT_ADVICE);
        if let Some(file) = check.damaged.iter().find(|file| !file.obstacle.as_ref().is_some_and(is_final)) {
            return Some(format!("has not repaired {file:?}"));
        }
        let mut unnamed = node.faulty_files();
        unnamed.retain(|name| check.damaged.iter().all(|file| file.file != *name));
        if !unnamed.is_empty() {
            self.violated(format!("node {} has not found the damage in {unnamed:?}", self.hosts[host].id));
        }
        self.probes.sometimes(CoveragePoint::FilesRepaired, check.damaged.is_empty());
        None
    }

    /// Returns whether a node can read all its data. Call this once [`Simulation::unsettled_files`] has returned `None`.
    pub(crate) fn has_only_good_files(&self, host: usize) -> bool {
        let node = self.hosts[host].node.as_ref().and_then(N::as_manual);
        match self.hosts[host].health {
            DiskHealth::Sound => true,
            DiskHealth::BitRot => node.is_some_and(|node| node.damaged_files().is_empty()),
            DiskHealth::SetBack => false,
        }
    }
}
