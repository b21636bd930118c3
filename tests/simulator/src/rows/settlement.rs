//! Checks the rows after all nodes were repaired. The owners of each partition must become equal without a command, and
//! their rows must be correct.

use std::collections::BTreeMap;

use api::PartitionRows;
use core_types::{Cell, Mutation, NodeId};

use super::partition::{CellId, Partition, ROWS, cells_of};
use crate::{
    coverage::CoveragePoint, disk_faults::DiskHealth, history::OpId, run::Simulation,
    simulated_node::SimulatedNode,
};

/// Number of the read with which the cells are checked at the end. Clients' requests have higher numbers.
const LAST_READ: OpId = 0;

impl<N: SimulatedNode> Simulation<N> {
    /// Returns the hosts of a partition's owners that have not lost any data.
    fn intact_owners(&self, partition: Partition) -> Vec<usize> {
        self.intact_hosts(self.rows.owners_of(partition))
    }

    /// Returns the hosts of these nodes that have not lost any data.
    fn intact_hosts(&self, owners: &[NodeId]) -> Vec<usize> {
        let is_intact = |host: &usize| {
            let host = &self.hosts[*host];
            host.health == DiskHealth::Sound && owners.iter().any(|owner| owner.0 == host.id)
        };
        (0..self.hosts.len()).filter(is_intact).collect()
    }

    /// Returns true if a partition has lost most of its owners. If they are changing, this means most of the old ones
    /// or most of the new ones.
    pub(super) fn is_lost(&self, partition: Partition) -> bool {
        let mut groups = self.rows.owner_groups(partition).into_iter();
        groups.any(|owners| self.intact_hosts(owners).len() * 2 <= owners.len())
    }

    /// Returns true if the disk of `host` may be damaged: every partition then still has most of its owners, or never
    /// had more than one. If the owners are changing, it has most of the old and most of the new ones.
    pub(crate) fn rows_survive_without(&self, host: usize) -> bool {
        let mut groups = Partition::ALL.into_iter().flat_map(|partition| self.rows.owner_groups(partition));
        groups.all(|owners| {
            let left = self.intact_hosts(owners).into_iter().filter(|owner| *owner != host).count();
            owners.len() <= 1 || left * 2 > owners.len()
        })
    }

    /// Returns a request that a node has not answered, although its process is still running.
    pub(crate) fn unanswered_request(&self) -> Option<String> {
        let is_running = |host: usize, life| self.hosts[host].life == life;
        let (op, sent) = self.rows.sent.iter().find(|(_, sent)| is_running(sent.host, sent.life))?;
        let id = self.hosts[sent.host].id;
        Some(format!("node {id} has not answered request {op} ({:?})", sent.purpose))
    }

    /// Returns a part of a logged batch that a node has not finished. Ignores partitions that have lost most of their
    /// owners.
    fn unfinished_batch(&self) -> Option<String> {
        let is_lost = |part: &Mutation| {
            Partition::ALL.into_iter().any(|partition| partition.key() == part.key && self.is_lost(partition))
        };
        let mut intact = self.hosts.iter().filter(|host| host.health == DiskHealth::Sound);
        intact.find_map(|host| match host.node.as_ref()?.unfinished_batch_parts() {
            Ok(parts) => {
                let part = parts.iter().find(|part| !is_lost(part))?;
                Some(format!("node {} has not finished a part of a batch: {part:?}", host.id))
            }
            Err(error) => Some(format!("node {} cannot read its batch log: {error}", host.id)),
        })
    }

    /// Returns the reason why the rows are not settled yet: a request without an answer, a difference between the
    /// owners of a partition, an unfinished batch, or a deletion that must still be kept in a run that purges.
    pub(crate) fn unsettled_rows(&mut self) -> Option<String> {
        if let Some(request) = self.unanswered_request() {
            return Some(request);
        }
        if let Some(host) = self.hosts.iter().find(|host| host.node.is_none()) {
            return Some(format!("node {} does not run", host.id));
        }
        if let Some(reason) = self.unsettled_ring() {
            return Some(reason);
        }
        let difference = Partition::ALL
            .into_iter()
            .filter(|partition| !self.is_lost(*partition))
            .find_map(|partition| self.compare_owners(partition).err());
        self.probes.sometimes(CoveragePoint::OwnersDiffered, difference.is_some());
        let unfinished = self.unfinished_batch();
        self.probes.sometimes(CoveragePoint::BatchUnfinished, unfinished.is_some());
        difference.or(unfinished).or_else(|| self.kept_deletion())
    }

    /// Checks that all intact or repaired owners of a partition have the same live rows.
    fn compare_owners(&self, partition: Partition) -> Result<(), String> {
        let mut first: Option<(u64, Vec<PartitionRows>)> = None;
        let is_owner = |host: usize| self.rows.owners_of(partition).contains(&NodeId(self.hosts[host].id));
        for host in (0..self.hosts.len()).filter(|host| is_owner(*host) && self.has_only_good_files(*host)) {
            let (id, rows) = (self.hosts[host].id, self.stored_rows(host, partition)?);
            match &first {
                None => first = Some((id, rows)),
                Some((_, others)) if *others == rows => {}
                Some((other, others)) => {
                    return Err(format!(
                        "the owners of the partition `{partition}` have different rows: \
                         node {other} has {others:?}, node {id} has {rows:?}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Returns the live rows of a partition on the disk of one host.
    fn stored_rows(&self, host: usize, partition: Partition) -> Result<Vec<PartitionRows>, String> {
        let id = self.hosts[host].id;
        let Some(node) = &self.hosts[host].node else { return Err(format!("node {id} does not run")) };
        let page = node.stored_rows(self.rows.table_of(partition), partition.key(), self.true_seconds());
        page.map(|page| page.partitions).map_err(|error| format!("node {id} cannot read its rows: {error}"))
    }

    /// Checks the rows after the owners have become equal.
    ///
    /// # Errors
    /// A description of the first violation.
    pub(crate) fn check_settled_rows(&mut self) -> Result<(), String> {
        let mut cells: BTreeMap<u8, BTreeMap<CellId, Cell>> = BTreeMap::new();
        let settled: Vec<Partition> =
            Partition::ALL.into_iter().filter(|partition| !self.is_lost(*partition)).collect();
        for partition in &settled {
            self.probes.sometimes(CoveragePoint::OwnerLost, self.lost_owners(*partition) > 0);
            let rows = self.stored_rows(self.intact_owners(*partition)[0], *partition)?;
            match *partition {
                Partition::Cells(number) => _ = cells.insert(number, cells_of(number, &rows)?),
                Partition::Register(register) => {
                    let is_judged_twice = self.rows.registers.check(register, &rows)?;
                    self.probes.sometimes(CoveragePoint::RowsJudgedTwice, is_judged_twice);
                }
                Partition::Counters => {
                    let lost = self.rows.owners - self.reliable_owners(*partition);
                    self.rows.counters.check(&rows, lost)?;
                }
            }
        }
        let seconds = self.true_seconds();
        let has_all_owners =
            |number: &u8| self.reliable_owners(Partition::Cells(*number)) == self.rows.owners;
        let whole: Vec<u8> = cells.keys().copied().filter(has_all_owners).collect();
        whole.iter().for_each(|number| self.rows.cells.complete_writes(&whole, &cells[number]));
        for (number, found) in &cells {
            // A write that only a lost owner had on disk may be gone.
            let asked_owners = self.reliable_owners(Partition::Cells(*number));
            let all = CellId::in_rows(*number, 0, ROWS - 1);
            self.rows.cells.begin_read(LAST_READ, all, asked_owners);
            let checked = self.rows.cells.end_read(LAST_READ, found, |_| true, seconds);
            checked.map_err(|violation| format!("after the owners have become equal: {violation}"))?;
        }
        Ok(())
    }

    /// Returns the number of owners of a partition that have lost data.
    fn lost_owners(&self, partition: Partition) -> usize {
        self.rows.owners_of(partition).len() - self.intact_owners(partition).len()
    }

    /// Returns on how many owners of a partition a read of all of them can rely.
    fn reliable_owners(&self, partition: Partition) -> usize {
        self.rows.reliable_owners(partition, self.rows.owners - self.lost_owners(partition))
    }
}
