//! Executes admin commands. An operator can send an admin command to any node, which executes it with
//! [`Node::execute`].
//!
//! All commands are idempotent. Most commands only change the desired state in the catalog. The replicas then move one
//! step at a time ([`crate::membership::cluster_controller`]), and the operator can watch the progress in the status of the nodes.

use std::time::Duration;

use api::{Action, Keyspace, Permit, RangeStore, Resource};
use catalog::{
    CatalogCommand, CommandProposer, check_setting, removal_guard::AcceptedLosses, ring_change::RingStep,
};
use core_types::{Error, GroupId, NodeId};
use logs::LogsEvent;
use multi_raft::TICK;

use crate::{
    Node,
    entry_skipping::EntrySkipper,
    event_loop::{Event, resignation::choose_successor},
    membership::{
        node_removal::{confirmed_status, decommission, forget, is_alive},
        removal_check,
    },
    scrubber::service::ScrubRequest,
};

/// Maximum time to wait until the catalog has applied a command. The census before a removal may take half of it.
const LIMIT: Duration = Duration::from_secs(10);
/// Maximum time to wait for the transfer of one group's leadership.
const TRANSFER_LIMIT: Duration = Duration::from_millis(500);
/// Maximum number of attempts to transfer the leadership of all groups that a node leads.
const TRANSFERS_MAX: u32 = 10;
/// Time for which a node that has handed over its leaders does not take them back.
const RESIGNATION: Duration = Duration::from_secs(300);

/// A command of an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminCommand {
    /// Changes a cluster-wide setting. `None` restores the default.
    SetSetting {
        /// Name of the setting (see [`crate::CLUSTER_SETTINGS`]).
        name: String,
        /// New value.
        value: Option<String>,
    },
    /// Moves all replicas and rows of these nodes to other nodes, and then removes them.
    Decommission(Vec<NodeId>),
    /// Removes a node from the cluster permanently. A node that is alive must first be decommissioned, and must have no
    /// data any more.
    Forget {
        /// The node to remove.
        node: NodeId,
        /// The losses that do not prevent the removal.
        accepted: AcceptedLosses,
    },
    /// Lets clients read the ranges of this keyspace whose rows were lost, and lets repairs of its damaged rows go on.
    AcceptLoss(String),
    /// Lets clients use the ranges of this store that have lost most of their replicas.
    AcceptLostRanges(RangeStore),
    /// Transfers the leadership of Raft groups from the node that executes the command to other nodes.
    MoveLeaders,
    /// Discards the entry before which a Raft group is halted, on all nodes.
    SkipEntry {
        /// Id of the group of a state machine or of a partition.
        group: GroupId,
        /// Index of the entry.
        index: u64,
    },
}

impl Node {
    /// Executes a command. Needs an `Alter` permit on the cluster.
    ///
    /// # Errors
    /// Returns the reason if the command cannot be executed, and `Uncertain` if the command may still take effect.
    pub async fn execute(&self, permit: Permit, admin_command: AdminCommand) -> Result<(), Error> {
        permit.check(Action::Alter, Resource::Cluster)?;
        let accepted = match admin_command {
            AdminCommand::Forget { accepted, .. } => accepted,
            _ => AcceptedLosses::default(),
        };
        let command = match admin_command {
            AdminCommand::SetSetting { name, value } => {
                let value = value.unwrap_or_default();
                if !value.is_empty() {
                    check_setting(&self.store().catalog.cluster(), &name, &value)?;
                }
                Some(CatalogCommand::SetSetting { name, value })
            }
            AdminCommand::MoveLeaders => return self.move_leaders().await,
            AdminCommand::SkipEntry { group, index } => {
                self.store().catalog_barrier().await?;
                let (completion, skipped) = api::completion();
                EntrySkipper(self.shared().clone()).skip(group, index, completion);
                return skipped.await;
            }
            AdminCommand::Decommission(ids) => {
                let current = api::future_of(|done| self.node_core.catalog.await_committed(done)).await?;
                decommission(&current, &ids)?
            }
            AdminCommand::AcceptLostRanges(RangeStore::Sql) => Some(CatalogCommand::AcceptLostRanges),
            AdminCommand::AcceptLostRanges(RangeStore::Objects) => Some(CatalogCommand::AcceptLostObjects),
            AdminCommand::AcceptLoss(name) => {
                self.store().catalog_barrier().await?;
                let schema = self.store().catalog.schema();
                let missing = || Error::not_found(format!("the keyspace {name} does not exist"));
                let Keyspace { id, ring, tables, .. } = &**schema.keyspaces.get(&name).ok_or_else(missing)?;
                let request = ScrubRequest::AcceptLoss(tables.values().map(|table| table.id).collect());
                api::future_of(|done| self.node_core.ask_scrubbers(&request, done)).await?;
                let version = ring.version;
                let step = RingStep::AcceptLoss;
                (!ring.lost_ranges.is_empty()).then_some(CatalogCommand::StepRing {
                    keyspace: *id,
                    version,
                    step,
                })
            }
            AdminCommand::Forget { node: id, .. } => {
                let current = api::future_of(|done| self.node_core.catalog.await_committed(done)).await?;
                let status = self.status().await?;
                match forget(&current, &status, id)? {
                    Some(_) if is_alive(current.cluster(), &status, id) => {
                        let status = confirmed_status(self.shared()).await?;
                        forget(&self.shared().published.current()?, &status, id)?
                    }
                    command => command,
                }
            }
        };
        let Some(command) = command else { return Ok(()) };
        let (done, applied) = api::completion();
        let catalog = &self.node_core.catalog;
        removal_check::propose(&catalog.reporter, catalog.clone(), command, accepted, done);
        let late = || {
            Err(Error::uncertain("the catalog has not answered in time; the command may still take effect"))
        };
        runtime::time::timeout(LIMIT, applied).await.unwrap_or_else(late).map(drop)
    }

    /// Transfers the leadership of every group and partition that has other voters. Afterwards, this node can stop without causing
    /// elections.
    ///
    /// # Errors
    /// `Busy` if this node still leads such a group after several attempts.
    pub async fn move_leaders(&self) -> Result<(), Error> {
        *self.shared().resigned_until.lock() = self.shared().clock.time_since_boot() + RESIGNATION;
        let partitions = self.move_partition_leaders().await;
        self.move_group_leaders().await.and(partitions)
    }

    async fn move_partition_leaders(&self) -> Result<(), Error> {
        for _ in 0..(TRANSFER_LIMIT * TRANSFERS_MAX).div_duration_f64(TICK) as u32 {
            let (completion, is_transferring) = api::completion();
            self.shared().post(Event::Logs(LogsEvent::move_leaders(completion)));
            if !is_transferring.await? {
                return Ok(());
            }
            runtime::time::sleep(TICK).await;
        }
        Err(Error::busy(
            "this node still leads some partitions, because no other voter has taken over; try again later",
        ))
    }

    async fn move_group_leaders(&self) -> Result<(), Error> {
        for _ in 0..TRANSFERS_MAX {
            let status = self.status().await?;
            let led = || {
                status
                    .groups
                    .iter()
                    .chain(&status.ranges)
                    .filter(|group| group.is_leader && group.members.voters.len() > 1)
            };
            if led().next().is_none() {
                return Ok(());
            }
            for group in led() {
                if let Some(successor) = choose_successor(group, |node| status.is_alive(node)) {
                    let transfer = self.transfer_leadership(group.group, successor);
                    // The next iteration of the loop checks whether the transfer has succeeded.
                    let _ = runtime::time::timeout(TRANSFER_LIMIT, transfer).await;
                }
            }
        }
        Err(Error::busy(
            "this node still leads some Raft groups, because no other voter has taken over; try again later",
        ))
    }
}
