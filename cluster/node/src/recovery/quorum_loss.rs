//! Recovery from the permanent loss of a majority: one surviving node continues as a new cluster. The file `RECOVERY`
//! describes the recovery.
//!
//! ```text
//! cluster <uuid, 32 hex digits>\n          id of the new cluster
//! group <id> from <index>\n ...            for each group, the first entry that the new cluster decides
//! ...                                      the same for the recovery before this one, if there was one
//! checksum <crc-32c of the lines above, 8 hex digits>\n
//! ```
//! [`force_new_cluster`] makes a surviving node a cluster of its own. The new cluster keeps all entries in the node's
//! log, whether committed or not. Other nodes may have committed and acknowledged entries that this node does not know
//! to be committed. The node becomes the only member of each group, whatever these entries say about members.
//!
//! The cluster gets a new id, because the other nodes may have committed different entries. Because of the new id,
//! nodes of the old and the new cluster reject each other. The old nodes can join the new cluster with empty
//! directories.
//!
//! The file is kept after the recovery. A later start may find a flushed state from before the recovery. The start then
//! applies the old entries again, and must again ignore what they say about members.

use std::{collections::BTreeMap, fmt::Write, sync::Arc};

use core_types::{Decoder, Error, GroupId};
use lsm::TableStore;
use multi_raft::{
    replica::{apply::MEMBERS_KEY, membership::Members},
    state_store::LsmStateStore,
    wal_records::take_members,
};
use runtime::{Disk, Env};
use wal::Log;

use crate::{
    NodeIdentity, Settings,
    identity::{self, damaged, field, unusable, with_checksum},
    load_identity,
    recovery::replay::ReplayResult,
};

pub(crate) const FILE: &str = "RECOVERY";

/// Describes the replica of a Raft group on a stopped node, to help choose the node that continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SurvivingReplica {
    pub group: GroupId,
    /// Index and term of the last entry in the log. The node whose last entry has the highest term has the most data;
    /// if terms are equal, the highest index decides.
    pub last: (u64, u64),
    /// Index of the last entry that this node knows to be committed.
    pub committed: u64,
    /// Members of the group, as of the last flushed state.
    pub members: Members,
}

/// Recovery of a cluster from the permanent loss of a majority.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct QuorumLossRecovery {
    cluster: u128,
    /// For each group, the index of the first entry that the new cluster decides.
    pub(crate) from: BTreeMap<GroupId, u64>,
}

impl QuorumLossRecovery {
    /// Reads the recovery that belongs to the node's identity. If a recovery was interrupted before it changed the
    /// identity, it is ignored.
    pub(crate) fn load(disk: &Disk, identity: &NodeIdentity) -> Result<QuorumLossRecovery, Error> {
        let all = identity::read(disk, FILE, QuorumLossRecovery::parse)?.unwrap_or_default();
        Ok(all.into_iter().find(|found| found.cluster == identity.cluster).unwrap_or_default())
    }

    /// Saves this recovery under the id `cluster` of the new cluster, which is restored from the node's files.
    pub(crate) fn pass_to(self, disk: &Disk, cluster: u128) -> Result<(), Error> {
        if self.from.is_empty() {
            return Ok(());
        }
        let text = QuorumLossRecovery::print(&[QuorumLossRecovery { cluster, ..self }]);
        disk.replace_atomically(FILE, text.as_bytes()).map_err(unusable)
    }

    fn print(all: &[QuorumLossRecovery]) -> String {
        let mut body = String::new();
        for QuorumLossRecovery { cluster, from } in all {
            // Writing to a string cannot fail.
            let _ = writeln!(body, "cluster {cluster:032x}");
            for (group, from) in from {
                let _ = writeln!(body, "group {group} from {from}");
            }
        }
        with_checksum(body)
    }

    pub(crate) fn parse(bytes: &[u8]) -> Result<Vec<QuorumLossRecovery>, Error> {
        let text = std::str::from_utf8(bytes).map_err(|_| damaged())?;
        let mut all: Vec<QuorumLossRecovery> = Vec::new();
        for line in text.lines().take_while(|line| !line.starts_with("checksum ")) {
            if let Ok(cluster) = field(Some(line), "cluster") {
                let cluster = u128::from_str_radix(cluster, 16).map_err(|_| damaged())?;
                all.push(QuorumLossRecovery { cluster, from: BTreeMap::new() });
                continue;
            }
            let (group, index) = field(Some(line), "group")?.split_once(" from ").ok_or_else(damaged)?;
            let group = GroupId(group.parse().map_err(|_| damaged())?);
            let index = index.parse().map_err(|_| damaged())?;
            all.last_mut().ok_or_else(damaged)?.from.insert(group, index);
        }
        if QuorumLossRecovery::print(&all).as_bytes() == bytes { Ok(all) } else { Err(damaged()) }
    }
}

/// Returns whether the node in this data directory has continued as a new cluster after the loss of a majority.
///
/// # Errors
/// `Corrupt` if the file is damaged, otherwise an error of the disk.
pub fn was_forced_new_cluster(disk: &Disk, identity: &NodeIdentity) -> Result<bool, Error> {
    Ok(!QuorumLossRecovery::load(disk, identity)?.from.is_empty())
}

/// Describes the replicas of `groups` on a stopped node. The result does not contain groups of which the node has no
/// replica. The caller must hold the lock of the data directory.
///
/// # Errors
/// If the log is damaged, or if the disk fails.
pub fn surviving_replicas(
    env: &Env,
    settings: &Settings,
    groups: &[GroupId],
) -> Result<Vec<SurvivingReplica>, Error> {
    let tables = TableStore::open(env.disk.clone(), settings.tree_settings())?;
    let mut recovered = ReplayResult::new(settings);
    let mut visit = |lsn, stream, payload: &[u8]| recovered.visit(&tables, lsn, stream, payload);
    drop(Log::open(env.disk.clone(), settings.log.clone(), &env.entropy, &mut visit)?);
    let mut replicas = Vec::new();
    for group in groups {
        let replayed = recovered.take_group(*group)?;
        let storage = &replayed.storage;
        if storage.is_new() {
            continue;
        }
        let state = LsmStateStore::new(tables.lsm().clone(), *group, replayed.generation, Arc::default());
        let members = match state.replica_value(&MEMBERS_KEY)? {
            Some(members) => take_members(&mut Decoder::new(&members))?,
            None => replayed.initial_members.clone(),
        };
        replicas.push(SurvivingReplica {
            group: *group,
            last: (storage.last(), storage.last_term()),
            committed: storage.hard_state.commit.max(state.applied()?),
            members: Members::of_conf(&members),
        });
    }
    Ok(replicas)
}

/// Makes a stopped node a cluster of its own, which continues with the data of this node. Data that only other nodes
/// have is lost. The change is durable when this function returns. An interrupted call has either its full effect or
/// none.
///
/// # Errors
/// If the disk fails.
pub fn force_new_cluster(env: &Env, replicas: &[SurvivingReplica]) -> Result<(), Error> {
    let disk = &env.disk;
    let identity =
        load_identity(disk)?.ok_or_else(|| Error::not_found("the data directory contains no node"))?;
    let from = replicas.iter().map(|replica| (replica.group, replica.last.0 + 1)).collect();
    let cluster = env.entropy.uuid();
    // The previous recovery stays valid until the new identity is stored.
    let before = QuorumLossRecovery::load(disk, &identity)?;
    let all: Vec<QuorumLossRecovery> = [QuorumLossRecovery { cluster, from }, before]
        .into_iter()
        .filter(|one| !one.from.is_empty())
        .collect();
    disk.replace_atomically(FILE, QuorumLossRecovery::print(&all).as_bytes()).map_err(unusable)?;
    identity::save_identity(disk, NodeIdentity { cluster, ..identity })
}

#[cfg(test)]
mod tests {
    use core_types::NodeId;

    use super::*;

    #[test]
    fn a_recovery_counts_only_with_its_identity_and_damage_is_detected() {
        let disk = Disk::in_memory();
        let before = NodeIdentity { cluster: 1, node: NodeId(3), host_uuid: 7 };
        assert_eq!(QuorumLossRecovery::load(&disk, &before), Ok(QuorumLossRecovery::default()));
        let recovery = QuorumLossRecovery { cluster: 2, from: [(GroupId(0), 17), (GroupId(1), 5)].into() };
        let next = QuorumLossRecovery { cluster: 3, from: [(GroupId(0), 20)].into() };
        let text = QuorumLossRecovery::print(&[next, recovery.clone()]);
        disk.replace_atomically(FILE, text.as_bytes()).expect("enough space");
        assert_eq!(
            QuorumLossRecovery::load(&disk, &before),
            Ok(QuorumLossRecovery::default()),
            "both recoveries were interrupted"
        );
        assert_eq!(
            QuorumLossRecovery::load(&disk, &NodeIdentity { cluster: 2, ..before }),
            Ok(recovery),
            "the second recovery was interrupted"
        );
        for offset in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[offset] ^= 1;
            assert!(QuorumLossRecovery::parse(&bytes).is_err(), "bit flipped at {offset}");
        }
    }
}
