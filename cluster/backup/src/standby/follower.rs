//! Copies the files of one node of the primary from each restore point, and turns them into a node after a promotion.
//!
//! The directory is a cache of the target. Before the follower changes files, it notes their names durably. After a
//! crash, it reads only these files and the small ones again. It compares all files with their hashes before it becomes
//! a node: see `file_check.rs`.

use std::{collections::BTreeSet, net::SocketAddr, pin::pin, time::Duration};

use api::Locality;
use core_types::{Error, NodeId};
use futures_util::future::{Either, select};
use node::{FollowerReport, NewCluster};
use runtime::{Disk, DiskKeys, Env, STANDBY_FOLDER};
use serde::{Deserialize, Serialize};

use super::{
    Promotion, Stage, Standby,
    file_check::{ANSWER_INTERVAL, CheckAnswer},
    notes,
    pacing::Pacing,
    report_path,
};
use crate::{
    empty_directory::check_empty,
    file_list,
    history::split_fault,
    listing::{ListedPoint, is_ahead, list_points_after, read_part},
    mirror::Mirror,
    part::{Part, PartFiles},
    restore::new_cluster_id,
    target::Target,
    time_text::format_time,
};

/// Keeps a directory at the newest restore point of one node.
pub struct Follower {
    standby: Standby,
    env: Env,
    note: FollowerNote,
    /// `None` until the files of the note were looked up.
    mirror: Option<Mirror>,
    /// The last answer to a request for a check of the files.
    check: Option<CheckAnswer>,
    /// `true` once this process has called [`Follower::doubt_files`], for a check or for the promotion.
    has_doubted: bool,
    /// `true` once this process has seen the promotion.
    is_promoting: bool,
    pacing: Pacing,
    report: FollowerReport,
    /// The report that the target has.
    stored_report: Option<FollowerReport>,
}

/// The content of [`notes::FOLLOWER`].
#[derive(Serialize, Deserialize)]
struct FollowerNote {
    cluster: u128,
    node: NodeId,
    /// The last point that the directory has reached.
    part: Option<Part>,
    /// The files of this point that may have changed since.
    changed: BTreeSet<String>,
}

/// Says how a follower starts as a node, now and after each restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PromotedNode {
    /// The target that the follower has followed.
    pub url: String,
    /// Region and zone of the followed node. They have decided which data it stores.
    pub locality: Locality,
    /// Empty, unless the followed node took no part in the point. The new node then joins these nodes, and replaces it.
    pub join: Vec<SocketAddr>,
}

impl PromotedNode {
    /// Returns `None` unless the directory was that of a promoted follower.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn load(disk: &Disk) -> Result<Option<PromotedNode>, Error> {
        notes::load(disk, notes::PROMOTED)
    }
}

/// Fails if the directory belongs to a follower. Its files may be from several points.
///
/// # Errors
/// `Invalid` with the next step for the operator.
pub fn reject_follower(disk: &Disk) -> Result<(), Error> {
    if !notes::exists(disk, notes::FOLLOWER) || notes::exists(disk, notes::PROMOTED) {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "{} belongs to a follower of a standby: `holdfast standby follow` runs it, and `holdfast standby promote` makes \
         it a node",
        disk.describe()
    )))
}

impl Standby {
    /// Checks that `node` can be followed with this master key. Returns `false` if the target has no complete point yet.
    ///
    /// # Errors
    /// `Conflict` for a wrong master key, and `Invalid` if the primary has no such node or no standby.
    pub async fn check_node(&self, node: NodeId) -> Result<bool, Error> {
        let Some(part) = self.newest_part().await? else { return Ok(false) };
        let nodes = &self.standby_part(&part)?.localities;
        if !nodes.contains_key(&node) {
            let nodes = Vec::from_iter(nodes.keys().map(ToString::to_string)).join(", ");
            let time = format_time(part.point.time_ms);
            return Err(Error::invalid(format!(
                "at {time}, the primary had no node {node}, but the nodes {nodes}"
            )));
        }
        part.check_format().map(|()| true)
    }

    /// Fails unless a follower of `node` may use the directory. Changes nothing.
    ///
    /// # Errors
    /// `AlreadyExists` if the directory contains other data.
    pub fn check_directory(&self, disk: &Disk, node: NodeId) -> Result<(), Error> {
        self.load_note(disk, node).map(drop)
    }

    fn load_note(&self, disk: &Disk, node: NodeId) -> Result<FollowerNote, Error> {
        let other = |what: String| {
            Error::already_exists(format!("{} {what}: use an empty directory", disk.describe()))
        };
        if notes::exists(disk, notes::PROMOTED) {
            return Err(other("contains a node that was promoted from another URL".to_owned()));
        }
        match notes::load::<FollowerNote>(disk, notes::FOLLOWER)? {
            Some(note) if note.cluster != self.cluster => {
                Err(other(format!("follows another cluster ({:032x})", note.cluster)))
            }
            Some(note) if note.node != node => Err(other(format!("follows node {}", note.node))),
            Some(note) => Ok(note),
            None => {
                // The operator may have created the certificate of the later node.
                check_empty(disk, &[STANDBY_FOLDER, "tls"])?;
                Ok(FollowerNote { cluster: self.cluster, node, part: None, changed: BTreeSet::new() })
            }
        }
    }
}

impl Follower {
    /// Takes the directory `env.disk`, which the caller must have locked. After a promotion, the other nodes will reach
    /// this one at `address`.
    ///
    /// # Errors
    /// See [`Standby::check_directory`].
    pub fn new(standby: Standby, env: Env, node: NodeId, address: SocketAddr) -> Result<Follower, Error> {
        let note = standby.load_note(&env.disk, node)?;
        notes::save(&env.disk, notes::FOLLOWER, &note)?;
        let point_ms = note.part.as_ref().map(|part| part.point.time_ms);
        let report = FollowerReport {
            address,
            disk_format: node::DISK_FORMAT,
            point_ms,
            failure: None,
            is_promoted: false,
        };
        Ok(Follower {
            standby,
            env,
            note,
            mirror: None,
            check: None,
            has_doubted: false,
            is_promoting: false,
            pacing: Pacing::default(),
            report,
            stored_report: None,
        })
    }

    /// Replaces the connection to the target, for example after its credentials have changed.
    pub fn reconnect(&mut self, target: Target) {
        self.standby.target = target;
    }

    /// Returns the time of the last point that the directory has reached, in milliseconds since 1970.
    pub fn point_ms(&self) -> Option<u64> {
        self.report.point_ms
    }

    /// Returns the time to wait before the next call of [`Follower::advance`].
    pub fn pause(&self) -> Duration {
        self.pacing.pause(self.env.clock.time_since_boot())
    }

    /// Goes to the newest complete point, or to that of a promotion, and reports the outcome to the target. Returns `true`
    /// once the directory is that of a node, which [`PromotedNode::load`] describes.
    ///
    /// # Errors
    /// If the target or the disk fails, or if the point has expired meanwhile. The next call continues.
    pub async fn advance(&mut self) -> Result<bool, Error> {
        // The first download may take hours. A target that refuses the report must not stop it.
        let _ = self.store_report().await;
        let advanced = self.follow_stage().await;
        self.report.failure = advanced.as_ref().err().map(ToString::to_string);
        self.report.is_promoted = advanced == Ok(true);
        match (advanced, self.store_report().await) {
            (Ok(false), Err(cause)) => Err(cause),
            (advanced, _) => advanced,
        }
    }

    async fn follow_stage(&mut self) -> Result<bool, Error> {
        // The search begins at the first attempt each time, because the target may have lost the cancelled attempts and
        // reused their numbers.
        let mut attempt = 1;
        let stage = self.standby.stage(&mut attempt).await?;
        if stage != Stage::Open {
            self.pacing.on_promotion_step(self.env.clock.time_since_boot());
        }

        match stage {
            Stage::Promoted(promotion) => return self.become_node(&promotion, attempt).await.map(|()| true),
            Stage::Fenced => self.go_to_newest().await?,
            Stage::Open => match self.open_check().await? {
                Some(number) => self.check_files(number).await?,
                None => self.go_to_newest().await?,
            },
        }
        Ok(false)
    }

    /// Returns the number of a requested check that this follower has not finished.
    async fn open_check(&mut self) -> Result<Option<u64>, Error> {
        let Some(number) = self.standby.requested_check().await? else { return Ok(None) };
        if self.check.is_none() {
            self.check = self.standby.check_answer(self.note.node).await?.filter(|answer| answer.is_done);
        }
        Ok(Some(number).filter(|_| !self.check.is_some_and(|answer| answer.has_finished(number))))
    }

    /// Compares all files with the newest point, and downloads the pieces that differ. After an error, the next call
    /// continues the check.
    async fn check_files(&mut self, number: u64) -> Result<(), Error> {
        let standby = self.standby.clone();
        let (node, clock) = (self.note.node, self.env.clock.clone());
        let answer = async |is_done| {
            let answer = CheckAnswer { number, is_done, time_ms: clock.wall_millis() };
            standby.answer_check(node, answer).await.map(|()| answer)
        };
        if self.check.is_none_or(|begun| begun.number != number) {
            self.check = Some(answer(false).await?);
            self.doubt_files();
        }

        // The first call reads all files, which takes long. The second call catches up with the points that were made
        // meanwhile.
        let mut steps = Box::pin(async {
            self.go_to_newest().await?;
            self.go_to_newest().await
        });
        loop {
            match select(&mut steps, pin!(runtime::time::sleep(ANSWER_INTERVAL))).await {
                Either::Left((checked, _)) => break checked?,
                // A failed answer is ignored, because `steps` must not be dropped while its writes may be running.
                Either::Right(_) => _ = answer(false).await,
            }
        }
        drop(steps);

        self.check = Some(answer(true).await?);
        self.pacing.on_promotion_step(clock.time_since_boot());
        Ok(())
    }

    /// Forgets what this follower knows about its files, so that the next update compares each file with its hashes.
    fn doubt_files(&mut self) {
        self.mirror = None;
        self.note.part = None;
        self.has_doubted = true;
    }

    async fn store_report(&mut self) -> Result<(), Error> {
        if self.stored_report.as_ref() != Some(&self.report) {
            let path = report_path(self.note.node);
            self.stored_report = None;
            self.standby.target.put(&path, self.standby.encode(&path, &self.report)).await?;
            self.stored_report = Some(self.report.clone());
        }
        Ok(())
    }

    async fn go_to_newest(&mut self) -> Result<(), Error> {
        let now_ms = self.env.clock.wall_millis();
        // After a restart or a failure, the directory may have left its point. So that point is listed too.
        let is_in_doubt = self.mirror.is_none() || self.report.failure.is_some();
        let own_ms = self.report.point_ms.filter(|time_ms| !is_ahead(*time_ms, now_ms));
        let after_ms = own_ms.and_then(|time_ms| time_ms.checked_sub(is_in_doubt.into()));
        let points = list_points_after(&self.standby.target, after_ms).await?;
        let is_usable = |point: &&ListedPoint| point.is_whole() && !point.is_ahead_of(now_ms);
        let Some(path) =
            points.iter().rev().filter(is_usable).find_map(|point| point.parts.get(&self.note.node))
        else {
            return Ok(());
        };
        let found_at = self.env.clock.time_since_boot();
        let part = self.read_part(path).await?;
        let interval_ms =
            part.previous_ms.map_or(0, |previous_ms| part.point.time_ms.saturating_sub(previous_ms));
        self.pacing.on_point(found_at, Duration::from_millis(interval_ms));
        self.go_to(Some(part)).await
    }

    async fn read_part(&self, path: &str) -> Result<Part, Error> {
        let Standby { target, cluster, trust } = &self.standby;
        let part = read_part(target, *cluster, path, trust).await?;
        part.check_format().map(|()| part)
    }

    /// Gives the directory the files of a part, or no files.
    async fn go_to(&mut self, part: Option<Part>) -> Result<(), Error> {
        let (target, disk, note) = (&self.standby.target, &self.env.disk, &mut self.note);
        let mirror = match &mut self.mirror {
            Some(mirror) => mirror,
            none => none.insert(mirror_of(note, &self.standby, disk).await?),
        };
        let files = match &part {
            Some(part) => mirror.files_of(target, part).await?,
            None => PartFiles::new(),
        };
        note.changed.extend(mirror.changes(&files)?);
        notes::save(disk, notes::FOLLOWER, note)?;
        mirror.update(target, &files).await?;
        (note.part, note.changed) = (part, BTreeSet::new());
        notes::save(disk, notes::FOLLOWER, note)?;
        self.report.point_ms = note.part.as_ref().map(|part| part.point.time_ms);
        Ok(file_list::remove_copies(disk.below(), note.part.as_ref().map_or(&[], |part| &part.lists))?)
    }

    /// Goes to exactly the point of the promotion, and gives the node the identity of the new cluster.
    async fn become_node(&mut self, promotion: &Promotion, attempt: u32) -> Result<(), Error> {
        // Only a planned promotion has just had the files checked. Otherwise, they are compared now. If this method is
        // repeated after an error, the comparison continues and does not start over.
        let is_checked = promotion.is_final && self.has_doubted;
        if !std::mem::replace(&mut self.is_promoting, true) && !is_checked {
            self.doubt_files();
        }

        let (node, disk, Promotion { point_ms, peers, .. }) =
            (self.note.node, self.env.disk.clone(), promotion);
        let time = format_time(*point_ms);
        let points = list_points_after(&self.standby.target, point_ms.checked_sub(1)).await?;
        let parts = points.iter().find(|point| point.time_ms == *point_ms).map(|point| &point.parts);
        let path = parts.and_then(|parts| parts.get(&node).or(parts.values().next()));
        let part = self
            .read_part(path.ok_or_else(|| Error::not_found(format!("the restore point {time} is missing")))?)
            .await?;
        let locality = self.standby.standby_part(&part)?.localities.get(&node).cloned();
        let locality = locality.ok_or_else(|| {
            Error::invalid(format!("the promoted cluster has no node {node}: stop this follower"))
        })?;
        let cluster = NewCluster {
            id: new_cluster_id(self.standby.cluster, *point_ms, peers, attempt),
            peers: peers.clone(),
        };
        let point_us = point_ms.saturating_mul(1_000);

        let mut join = Vec::new();
        if part.node == node {
            self.go_to(Some(part)).await?;
            // The next step changes small files, and cannot be repeated on them.
            self.mirror = None;
            node::join_new_cluster(&self.decrypted(&disk)?, &cluster, point_us)?;
        } else {
            // The older files of this node may contradict the other nodes. It needs only the secret of the new cluster.
            let other = Disk::in_memory();
            Mirror::new(&other, part.node).update(&self.standby.target, &part.files_where(is_small)).await?;
            let other = self.decrypted(&other)?;
            node::join_new_cluster(&other, &cluster, point_us)?;
            self.go_to(None).await?;
            let own = self.decrypted(&disk)?;
            node::load_secret(&other)?.iter().try_for_each(|secret| node::save_secret(&own, secret))?;
            join.extend(peers.values());
        }
        let promoted = PromotedNode { url: self.standby.target.url().to_owned(), locality, join };
        notes::save(&disk, notes::PROMOTED, &promoted)?;
        // Nothing reads these files any more, so a failure to remove them does no harm.
        let _ = file_list::remove_copies(disk.below(), &[]);
        let _ = notes::remove(&disk, notes::FOLLOWER);
        Ok(())
    }

    /// Returns a disk that shows the decrypted files of `disk`. Creates data keys if it has none.
    fn decrypted(&self, disk: &Disk) -> Result<Disk, Error> {
        let Some(master_key) = self.standby.trust.master_keys.first() else { return Ok(disk.clone()) };
        Ok(disk.encrypted(DiskKeys::open(disk, master_key, &self.env.entropy)?))
    }
}

/// Returns whether a file is outside of all folders. A promotion and the commands of an operator may change such files.
fn is_small(name: &str) -> bool {
    !name.contains('/')
}

/// Returns the mirror of a directory after a restart.
async fn mirror_of(note: &mut FollowerNote, standby: &Standby, disk: &Disk) -> Result<Mirror, Error> {
    let mut mirror = Mirror::of_follower(disk, note.node);
    let Some(part) = &note.part else { return Ok(mirror) };
    let Ok(mut files) = split_fault(mirror.files_of(&standby.target, part).await)? else {
        // The lists of the point have expired, so the content of all files is unknown.
        note.part = None;
        return Ok(mirror);
    };
    files.retain(|name, _| !is_small(name) && !note.changed.contains(name));
    mirror.assume(files);
    Ok(mirror)
}
