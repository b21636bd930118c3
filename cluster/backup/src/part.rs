//! Defines the part of a restore point that one node uploads: the list of its files and of their pieces.
//!
//! `signature.rs` defines how a part is stored.

use std::{collections::BTreeMap, sync::Arc};

use api::Locality;
use core_types::{Error, NodeId};
use node::PointDescription;
use serde::{Deserialize, Serialize};

use crate::{
    file_list::FileList,
    piece::{PartFile, check_files},
    signature::{Envelope, damaged},
    target::Target,
};

/// Maximum length of a part, in bytes. This is enough for the pieces of 20 TB.
pub(crate) const PART_BYTES_MAX: u64 = 256 << 20;

/// Files of a node, by their names.
pub(crate) type PartFiles = BTreeMap<String, Arc<PartFile>>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    /// Format of the files: see [`node::DISK_FORMAT`].
    pub(crate) disk_format: u32,
    pub(crate) cluster: u128,
    pub(crate) node: NodeId,
    pub(crate) point: PointDescription,
    /// Time of the newest uploaded point that the node had seen before, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) previous_ms: Option<u64>,
    /// The files that are in no list.
    pub(crate) files: Vec<PartFile>,
    /// The lists of the SSTs, batch files and chunks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lists: Vec<FileList>,
    /// Set if the backups have a standby.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) standby: Option<StandbyPart>,
}

/// What a promotion must know of the node that has uploaded a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StandbyPart {
    /// See [`node::StandbyStatus::fence`]. The same run of the node has made and uploaded the point.
    pub(crate) fence: Option<u32>,
    /// Region and zone of each node of the cluster.
    pub(crate) localities: BTreeMap<NodeId, Locality>,
}

impl Part {
    /// Downloads the part with this path. Does not check its signature.
    pub(crate) async fn read(target: &Target, path: &str) -> Result<Part, Error> {
        Ok(Part::decode(path, &target.get(path, PART_BYTES_MAX).await?)?.0)
    }

    /// Fails if this build cannot read the files.
    pub(crate) fn check_format(&self) -> Result<(), Error> {
        if node::READABLE_DISK_FORMATS.contains(&self.disk_format) {
            return Ok(());
        }
        Err(Error::unsupported(format!(
            "the restore point has disk format {}, but this build reads only released formats up to {}",
            self.disk_format,
            node::DISK_FORMAT
        )))
    }

    /// Returns those files outside the lists whose names are wanted.
    pub(crate) fn files_where(&self, is_wanted: impl Fn(&str) -> bool) -> PartFiles {
        let files = self.files.iter().filter(|file| is_wanted(&file.name));
        files.map(|file| (file.name.clone(), Arc::new(file.clone()))).collect()
    }

    /// Returns a part, and the envelope with its signature.
    pub(crate) fn decode<'a>(path: &'a str, bytes: &'a [u8]) -> Result<(Part, Envelope<'a>), Error> {
        let envelope = Envelope::open(path, bytes)?;
        let part: Part = envelope.content()?;
        check_files(path, &part.files)?;
        if part.lists.iter().all(FileList::is_valid) { Ok((part, envelope)) } else { Err(damaged(path)) }
    }
}
