//! Passes each call of `ClientProtocol` to its method, and refuses the features that Holdfast lacks.

mod call;
pub(crate) mod changes;
pub(crate) mod cluster;
pub(crate) mod reads;
pub(crate) mod writers;

use bytes::Bytes;
use prost::Message;

pub(crate) use self::call::{Call, DIRECTORY};
use crate::exception::{self, Exception, Outcome};

/// Defines [`NAMES`] and [`execute`] from a list of methods with their functions.
macro_rules! methods {
    ($($name:literal => $function:path,)*) => {
        /// Names of all methods.
        pub(crate) const NAMES: &[&str] = &[$($name),*];

        /// Decodes the arguments of a method, and returns its delimited result.
        pub(crate) async fn execute(call: &mut Call<'_>, method: &str, arguments: Bytes) -> Outcome<Vec<u8>> {
            match method {
                $($name => Ok($function(call, Message::decode_length_delimited(arguments)?).await?.encode_length_delimited_to_vec()),)*
                _ => Err(refusal(method).unwrap_or_else(|| Exception::new(exception::NO_SUCH_METHOD, format!("Unknown method {method} called on ClientProtocol")))),
            }
        }
    };
}

methods! {
    "getFileInfo" => reads::file_info,
    "getFileLinkInfo" => reads::file_info,
    "getLocatedFileInfo" => reads::located_file_info,
    "getListing" => reads::listing,
    "getBlockLocations" => reads::block_locations,
    "getContentSummary" => reads::content_summary,
    "getQuotaUsage" => reads::quota_usage,
    "getPreferredBlockSize" => reads::block_size,
    "isFileClosed" => reads::is_file_closed,
    "checkAccess" => reads::check_access,
    "getReplicaVisibleLength" => reads::visible_length,
    "mkdirs" => changes::mkdirs,
    "rename" => changes::rename,
    "rename2" => changes::rename2,
    "delete" => changes::delete,
    "truncate" => changes::truncate,
    "concat" => changes::concat,
    "setPermission" => changes::set_permission,
    "setOwner" => changes::set_owner,
    "setTimes" => changes::set_times,
    "setReplication" => changes::set_replication,
    "create" => writers::create,
    "append" => writers::append,
    "addBlock" => writers::add_block,
    "getAdditionalDatanode" => writers::additional_datanode,
    "updateBlockForPipeline" => writers::update_block,
    "fsync" => writers::fsync,
    "complete" => writers::complete,
    "renewLease" => writers::renew_lease,
    "recoverLease" => writers::recover_lease,
    "getServerDefaults" => cluster::defaults,
    "getFsStats" => cluster::space,
    "setSafeMode" => cluster::safe_mode,
    "getHAServiceState" => cluster::service_state,
    // Nothing is stored for a block or a pipeline, and each node checks its own copies.
    "abandonBlock" => cluster::nothing,
    "updatePipeline" => cluster::nothing,
    "reportBadBlocks" => cluster::nothing,
    // Every read sees all earlier changes.
    "msync" => cluster::nothing,
    // Clients ask for these things in ordinary work. The empty result says that there are none.
    "getDelegationToken" => cluster::nothing,
    "getEZForPath" => cluster::nothing,
    "getErasureCodingPolicy" => cluster::nothing,
    "getSnapshottableDirListing" => cluster::nothing,
    "unsetErasureCodingPolicy" => cluster::nothing,
    "setErasureCodingPolicy" => cluster::set_erasure_coding,
    "listEncryptionZones" => cluster::no_zones,
}

/// Features that Holdfast lacks, each with the parts of the names of its methods.
const REFUSED: [(&str, &[&str]); 11] = [
    ("snapshots; `holdfast backup` makes restore points", &["Snapshot"]),
    ("quotas", &["Quota"]),
    ("ACLs; `holdfast grant` gives permissions on paths", &["Acl"]),
    ("extended attributes", &["XAttr"]),
    ("erasure coding", &["ErasureCoding", "ECTopology", "ECPolic", "ECCodec", "ECBlock"]),
    ("encryption zones; a node can encrypt all its files", &["Encryption"]),
    ("symbolic links", &["Symlink", "LinkTarget"]),
    ("storage policies", &["StoragePolic"]),
    ("the cache of HDFS", &["Cache"]),
    ("renewing or cancelling tokens; `holdfast user hadoop-token` replaces them", &["DelegationToken"]),
    (
        "dfsadmin, fsck and inotify; see `holdfast status`",
        &[
            "Datanode",
            "Namespace",
            "Edit",
            "Upgrade",
            "refreshNodes",
            "metaSave",
            "Balancer",
            "Storage",
            "Corrupt",
            "OpenFiles",
            "BlockStats",
        ],
    ),
];

/// Returns the exception for a method or an operation of WebHDFS that belongs to a missing feature.
pub(crate) fn refusal(method: &str) -> Option<Exception> {
    let lower = method.to_ascii_lowercase();
    let (feature, _) = REFUSED
        .iter()
        .find(|(_, parts)| parts.iter().any(|part| lower.contains(&part.to_ascii_lowercase())))?;
    Some(Exception::refusal(&format!("{method}, or {feature}")))
}
