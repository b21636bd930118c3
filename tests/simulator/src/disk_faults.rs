//! Injects disk faults that change stored data: lost disks, disks that are restored to an older state, and flipped
//! bits.
//!
//! These faults only affect hosts outside the core (see [`crate::operator`]), because no system survives when a
//! majority forgets data. A node must never participate again under its id with less data than it had. Either its peers
//! reject it, or it finds the damage itself. Then a new node with an empty disk and a new id replaces it.
//!
//! Peers recognise a restored disk if they remember a later incarnation of its node. Otherwise they cannot reject the
//! node. So a disk is restored only after all peers have durably recorded a later incarnation.

use runtime::{CrashPoint, Disk, DiskError};

use crate::{
    coverage::CoveragePoint,
    hosts::CrashKind,
    injected_bugs::Bug,
    run::{Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// The condition of a host's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DiskHealth {
    /// The disk holds what was written.
    Sound,
    /// Bits were flipped, which the node may or may not notice.
    BitRot,
    /// The disk was restored to an older state or emptied. The peers remember a later incarnation, so they will reject
    /// the node.
    SetBack,
}

/// An older state of a disk.
pub(crate) struct DiskBackup {
    crash_point: CrashPoint,
    /// Number of the incarnation that was running when the copy was made.
    start: u64,
}

impl<N: SimulatedNode> Simulation<N> {
    /// Returns true if the disk of `host` may be damaged now. The host must be outside the core. While some node runs
    /// with a restored disk, no disk may be damaged: that node's peers must reject it, and a peer that has lost its
    /// data could not do so. Rows and partitions must keep most of their replicas.
    pub(crate) fn may_damage_disk(&self, host: usize) -> bool {
        self.phase == Phase::Storm
            && !self.core.contains(&host)
            && self.hosts.iter().all(|host| host.health != DiskHealth::SetBack)
            && self.rows_survive_without(host)
            && self.topic_survives_without(host)
    }

    /// Returns true if all other nodes will reject the node of `host` if it claims to be in incarnation `start`.
    fn all_remember(&self, host: usize, start: u64) -> bool {
        let id = self.hosts[host].id;
        let others = self.hosts.iter().filter(|other| other.id != id);
        others.into_iter().all(|other| other.remembers.get(&id).is_some_and(|known| *known >= start))
    }

    /// Replaces the disk of a host by an empty one. Sometimes the node restarts under its old id, as after an
    /// operator's mistake.
    pub(crate) fn lose_disk(&mut self, host: usize) {
        if !self.may_damage_disk(host) {
            return;
        }
        self.probes.sometimes(CoveragePoint::DiskLost, true);
        let keeps_id = self.entropy.below(2) == 0 || self.bug == Some(Bug::WipedVotes);
        if keeps_id && self.all_remember(host, 1) {
            self.crash(host, CrashKind::PowerCut);
            self.new_disk(host);
            self.hosts[host].health = DiskHealth::SetBack;
            let id = self.hosts[host].id;
            self.trace.note(self.now_us, "wiped", &[id], || {
                format!("node {id} has lost its disk and restarts with an empty one under its old id")
            });
            let limit_us = self.absence_us(1_000_000);
            self.boot_within(host, limit_us);
        } else {
            self.renew(host);
        }
    }

    /// Restores the disk of a host to an earlier copy and restarts the host, if all peers will then reject its node.
    /// Otherwise, copies the disk if there is no copy yet.
    pub(crate) fn set_back(&mut self, host: usize) {
        let host_state = &self.hosts[host];
        let will_be_rejected =
            host_state.older.as_ref().is_some_and(|older| self.all_remember(host, older.start + 1));
        if !will_be_rejected || !self.may_damage_disk(host) {
            if host_state.older.is_none()
                && host_state.node.is_some()
                && host_state.health == DiskHealth::Sound
            {
                host_state.sim.record_crash_points();
                let start = host_state.start_number();
                let crash_point = host_state.sim.take_crash_points().pop();
                self.hosts[host].older = crash_point.map(|crash_point| DiskBackup { crash_point, start });
            }
            return;
        }
        let Some(DiskBackup { crash_point, start }) = self.hosts[host].older.take() else { return };
        self.crash(host, CrashKind::PowerCut);
        let (disk, sim) = crash_point.crash(self.entropy.u64());
        let host_state = &mut self.hosts[host];
        (host_state.disk, host_state.sim, host_state.health) = (disk, sim, DiskHealth::SetBack);
        let id = host_state.id;
        self.trace.note(self.now_us, "set back", &[id, start], || {
            format!("the disk of node {id} is restored to its state in incarnation {start}")
        });
        let limit_us = self.absence_us(1_000_000);
        self.boot_within(host, limit_us);
    }

    /// Flips bits on the disk of a host or lets it lose files, whether or not its node is running.
    pub(crate) fn rot(&mut self, host: usize) {
        if !self.may_damage_disk(host) {
            return;
        }
        let disk = self.hosts[host].disk.clone();
        // Usually damages SSTs and batch files, whose content other nodes have too.
        let files = files_to_damage(&disk, self.entropy.below(4) > 0);
        if files.is_empty() {
            return;
        }
        self.hosts[host].health = DiskHealth::BitRot;
        let id = self.hosts[host].id;
        for _ in 0..self.between(1, 4) {
            let name = &files[self.entropy.below(files.len() as u64) as usize];
            let Ok(bytes) = disk.open(name).and_then(|file| file.len()) else { continue };
            let (offset, bit) = (self.entropy.below(bytes.max(1)), self.entropy.below(8) as u8);
            // Only files in folders are lost. A node cannot tell a lost file in the root from one that was never
            // written.
            if bit < 2 && name.contains('/') && !self.hosts[host].cut_armed {
                let kept_bytes = (bit == 1).then_some(offset);
                if lose_file(&disk, name, kept_bytes).is_ok() {
                    self.probes.sometimes(CoveragePoint::FileLost, true);
                    self.trace.note(self.now_us, "lose", &[id, offset, bit.into()], || match kept_bytes {
                        Some(bytes) => format!("{name} of node {id} is cut to {bytes} bytes"),
                        None => format!("{name} of node {id} is deleted"),
                    });
                }
            } else if self.hosts[host].sim.flip_bit(name, offset, bit).is_ok() {
                self.trace.note(self.now_us, "rot", &[id, offset, bit.into()], || {
                    format!("a bit flips on the disk of node {id}: {name}, byte {offset}")
                });
            }
        }
        // In the other cases, only reads and compactions find the damage.
        if self.now_us.is_multiple_of(2) && !self.is_paused(host) {
            self.touch(host);
            self.hosts[host].node.iter_mut().for_each(|node| node.check_files(self.now_us));
        }
    }

    /// Replaces the node of a host whose disk has lost or changed data. The new node gets an empty disk and a new id.
    pub(crate) fn renew(&mut self, host: usize) {
        self.probes.sometimes(CoveragePoint::SetBackRefused, self.hosts[host].health == DiskHealth::SetBack);
        self.probes.sometimes(CoveragePoint::RotNoticed, self.hosts[host].health == DiskHealth::BitRot);
        self.crash(host, CrashKind::PowerCut);
        self.new_disk(host);
        let new_id = self.next_id;
        self.next_id += 1;
        let old_id = std::mem::replace(&mut self.hosts[host].id, new_id);
        self.predecessors.insert(new_id, old_id);
        self.rows.on_node_replaced(old_id);
        self.hosts[host].health = DiskHealth::Sound;
        self.trace.note(self.now_us, "renew", &[old_id, new_id], || {
            format!("node {new_id} replaces node {old_id}, with an empty disk")
        });
        for other in 0..self.hosts.len() {
            self.hang_up(other, old_id);
        }
        self.take_place(old_id, new_id);
        self.boot_within(host, 500_000);
    }

    pub(crate) fn new_disk(&mut self, host: usize) {
        let (disk, sim) = Disk::simulated(self.entropy.u64());
        let host_state = &mut self.hosts[host];
        (host_state.disk, host_state.sim, host_state.older) = (disk, sim, None);
        host_state.remembers.clear();
    }
}

/// Cuts a file to `kept_bytes`, or deletes it, durably.
fn lose_file(disk: &Disk, name: &str, kept_bytes: Option<u64>) -> Result<(), DiskError> {
    match kept_bytes {
        Some(bytes) => disk.replace_atomically(name, &disk.open(name)?.read_to_vec(bytes as usize, 0)?),
        None => disk.remove(name).and_then(|()| disk.sync_folder(name.split_once('/').unwrap_or_default().0)),
    }
}

/// Returns the files in which a flipped bit is either noticed or harmless. The last segment of the WAL is excluded: a
/// damaged record there looks like a write that a power cut has torn (`docs/fault-model.md`).
fn files_to_damage(disk: &Disk, has_copies: bool) -> Vec<String> {
    let list = |folder: &str| disk.list(folder).unwrap_or_default();
    if has_copies {
        let mut files = list(node::TREE_FOLDER);
        files.retain(|name| name.ends_with(".tree"));
        let batches =
            list(node::BATCH_FOLDER).into_iter().map(|name| format!("{}/{name}", node::BATCH_FOLDER));
        return files
            .into_iter()
            .map(|name| format!("{}/{name}", node::TREE_FOLDER))
            .chain(batches)
            .collect();
    }
    let mut segments = list(node::LOG_FOLDER);
    segments.retain(|name| name.ends_with(".seg"));
    segments.pop();
    let segments = segments.into_iter().map(|name| format!("{}/{name}", node::LOG_FOLDER));
    list("").into_iter().chain(segments).collect()
}
