//! Keeps a *standby*: a restore that follows the target of the *primary*, and can replace that cluster. See ADR 83.
//!
//! ```text
//! standby/follower-2     how far the follower of node 2 is
//! standby/check          asks the followers to check their files before a planned promotion
//! standby/check-2        the progress of this check at the follower of node 2
//! standby/1.fence        begins attempt 1 at a promotion: the nodes of the primary stop serving clients
//! standby/1.decision     ends attempt 1: names the point and the addresses of the new cluster, or cancels the attempt
//! ```
//! The nodes, the followers and the commands talk only through these objects, which the master key signs. A fence or a
//! decision is never replaced, and an attempt begins only after the previous one was cancelled. So there is at most one
//! new cluster.
//!
//! - `fence` runs on each node of the primary.
//! - [`Follower`] copies the files of one node, and turns them into a node of the new cluster.
//! - `promotion` implements [`Standby::promote`] and [`Standby::cancel`].
//! - `file_check` and `reachable` prove that the followers have the bytes of a point, or can get them.
//! - `pacing` decides how often a follower asks the target.
//! - `notes` reads and writes the files that record these roles in a data directory.

mod fence;
mod file_check;
mod follower;
#[cfg(test)]
mod model;
mod notes;
mod pacing;
mod promotion;
mod reachable;
mod stopwatch;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use bytes::Bytes;
use core_types::{Error, ErrorKind, NodeId};
use node::FollowerReport;
use runtime::{Entropy, MasterKey};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

pub(crate) use self::fence::FenceWatch;
pub use self::{
    fence::FenceChange,
    follower::{Follower, PromotedNode, reject_follower},
    promotion::PromotionOptions,
};
use crate::{
    part::{Part, StandbyPart},
    signature::{Envelope, Trust, seal},
    target::Target,
};

/// Folder of the objects above.
const FOLDER: &str = "standby";
/// Maximum length of such an object, in bytes.
const OBJECT_BYTES_MAX: u64 = 1 << 20;

/// The target of a primary, with the master key for its objects.
#[derive(Clone)]
pub struct Standby {
    target: Target,
    /// Id of the primary.
    cluster: u128,
    trust: Trust,
}

/// Says from which point the followers start, and where they find each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promotion {
    /// Time of the restore point, in milliseconds since 1970.
    pub point_ms: u64,
    /// `true` if all nodes of the primary were fenced before the point. It then has all acknowledged writes.
    pub is_final: bool,
    /// Address of each node of the point that has a follower.
    pub peers: BTreeMap<NodeId, SocketAddr>,
}

/// The end of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum AttemptEnd {
    Cancelled,
    Promoted(Promotion),
}

/// The state of the first attempt that is not cancelled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The attempt has not begun.
    Open,
    Fenced,
    Promoted(Promotion),
}

/// The content of an object. The id keeps it from counting in another cluster with the same master key.
#[derive(Serialize, Deserialize)]
struct OfCluster<T> {
    cluster: u128,
    content: T,
}

fn fence_path(attempt: u32) -> String {
    format!("{FOLDER}/{attempt}.fence")
}

fn decision_path(attempt: u32) -> String {
    format!("{FOLDER}/{attempt}.decision")
}

fn report_path(node: NodeId) -> String {
    format!("{FOLDER}/follower-{node}")
}

impl Standby {
    /// Refers to the standby of the cluster to which `target` belongs.
    ///
    /// # Errors
    /// `NotFound` if the target has no backups. Otherwise an error of the target.
    pub async fn open(target: Target, master_key: Option<MasterKey>) -> Result<Standby, Error> {
        let cluster = target.cluster().await?;
        Ok(Standby::new(target, cluster, master_key))
    }

    pub(crate) fn new(target: Target, cluster: u128, master_key: Option<MasterKey>) -> Standby {
        let trust =
            Trust { master_keys: Vec::from_iter(master_key), needs_same_key: true, ..Trust::default() };
        Standby { target, cluster, trust }
    }

    /// Fails if the target replaces an object in spite of the condition, or if it has a fence in force.
    pub(crate) async fn check_target(&self, entropy: &Entropy) -> Result<(), Error> {
        let (url, path) = (self.target.url(), format!("{FOLDER}/probe-{:x}", entropy.u64()));
        self.create(&path, &1, entropy).await?;
        self.create(&path, &2, entropy).await?;
        let stored = self.read(&path).await?;
        self.target.delete(&path).await?;
        if stored != Some(1) {
            let why =
                "does not support conditional writes (If-None-Match), so two promotions could both succeed";
            return Err(Error::invalid(format!("{url} {why}")));
        }
        if self.stage(&mut 1).await? != Stage::Open {
            return Err(Error::invalid(format!("the standby of {url} is promoted, or is being promoted")));
        }
        Ok(())
    }

    /// Advances `attempt` past the cancelled attempts, and returns the state of the next one.
    pub(crate) async fn stage(&self, attempt: &mut u32) -> Result<Stage, Error> {
        self.stage_without(attempt, &mut BTreeSet::new()).await
    }

    /// Works like [`Standby::stage`], and adds the random number of each cancelled fence to `cancelled`. These fences stay
    /// cancelled even if somebody removes their decisions.
    async fn stage_without(&self, attempt: &mut u32, cancelled: &mut BTreeSet<u64>) -> Result<Stage, Error> {
        loop {
            let (fence_path, decision_path) = (fence_path(*attempt), decision_path(*attempt));
            let Some(fence) = self.get(&fence_path).await? else { return Ok(Stage::Open) };
            let number: Result<u64, Error> = self.decode(&fence_path, &fence, &self.trust);
            match self.get(&decision_path).await? {
                None if cancelled.contains(&number.clone()?) => {}
                None => return Ok(Stage::Fenced),
                Some(decision) => {
                    // An earlier master key may have signed a cancellation.
                    if self.decode(&decision_path, &decision, &Trust::default()) != Ok(AttemptEnd::Cancelled)
                        && let AttemptEnd::Promoted(promotion) =
                            self.decode(&decision_path, &decision, &self.trust)?
                    {
                        return Ok(Stage::Promoted(promotion));
                    }
                    cancelled.extend(number);
                }
            }
            *attempt += 1;
        }
    }

    /// Returns the last report of the follower of a node, if it has one.
    pub async fn report_of(&self, node: NodeId) -> Result<Option<FollowerReport>, Error> {
        self.read(&report_path(node)).await
    }

    /// Returns what a part says for promotions. Fails if its node has made it without a standby.
    fn standby_part<'a>(&self, part: &'a Part) -> Result<&'a StandbyPart, Error> {
        part.standby.as_ref().ok_or_else(|| {
            let url = self.target.url();
            Error::invalid(format!(
                "the backups have no standby: run `holdfast backup start {url} --standby` at the primary"
            ))
        })
    }

    async fn get(&self, path: &str) -> Result<Option<Bytes>, Error> {
        match self.target.get(path, OBJECT_BYTES_MAX).await {
            Err(cause) if cause.kind == ErrorKind::NotFound => Ok(None),
            read => read.map(Some),
        }
    }

    async fn read<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Error> {
        self.get(path).await?.map(|bytes| self.decode(path, &bytes, &self.trust)).transpose()
    }

    /// Stores an object, unless it exists.
    async fn create(&self, path: &str, content: &impl Serialize, entropy: &Entropy) -> Result<(), Error> {
        self.target.put_if_absent(path, self.encode(path, content), entropy).await
    }

    fn encode(&self, path: &str, content: &impl Serialize) -> Bytes {
        seal(path, &OfCluster { cluster: self.cluster, content }, self.trust.master_keys.first())
    }

    fn decode<T: DeserializeOwned>(&self, path: &str, bytes: &[u8], trust: &Trust) -> Result<T, Error> {
        let envelope = Envelope::open(path, bytes)?;
        trust.check(&envelope)?;
        match envelope.content()? {
            OfCluster { cluster, content } if cluster == self.cluster => Ok(content),
            _ => Err(Error::corrupt(format!("{path} belongs to another cluster"))),
        }
    }
}
