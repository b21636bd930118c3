//! Names the cluster version from which each feature may be used (ADR 68).
//!
//! The cluster version ([`Cluster::version`](crate::Cluster::version)) rises when every node supports a higher one.
//! Release 0.1.0 has version 3, and 0.2.0 has version 4.

use serde::{Deserialize, Serialize};

/// Something that the nodes of an earlier release cannot read, or do differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// The catalog's rules for ranges, machines, the number of nodes, and `AUTHORIZE` on objects. No node without them can connect,
    /// but a stored entry must have the same effect when it is applied again.
    CatalogRules,
    /// The catalog stores the [`NodeSecurity`](crate::NodeSecurity) of each node.
    NodeSecurity,
    /// Heartbeats report the time of a sync, and a disk that is completely full.
    DiskReports,
    /// Rows of CQL have annotations, such as the written form of a key.
    RowAnnotations,
    /// An ACL of Kafka gives only the operation that it names.
    ExactAcls,
    /// The offset in a transaction of Kafka does not replace a later one.
    OrderedOffsets,
    /// SQL stores the padding of `char(n)`, and a partition's own order of columns.
    PaddingAndColumnOrder,
    /// Calls for snapshots and timestamps name their [`CallerTerm`](crate::CallerTerm), and the ranges that a commit changes.
    CallerTerms,
}

impl Feature {
    /// Returns whether a cluster of this version may use the feature.
    pub fn is_in(self, version: u32) -> bool {
        let first_version = match self {
            Feature::CatalogRules => 4,
            Feature::NodeSecurity
            | Feature::DiskReports
            | Feature::RowAnnotations
            | Feature::ExactAcls
            | Feature::OrderedOffsets
            | Feature::PaddingAndColumnOrder
            | Feature::CallerTerms => 5,
        };
        assert!(
            VersionRange::BUILD.supports(first_version),
            "a new feature needs a new version of the build"
        );
        version >= first_version
    }
}

/// Range of cluster versions that a build supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionRange {
    /// Lowest supported version.
    pub min: u32,
    /// Highest supported version.
    pub max: u32,
}

impl VersionRange {
    /// Versions whose data this build opens.
    pub const BUILD: VersionRange = VersionRange { min: 3, max: 5 };

    /// Highest version of the oldest release that can run in one cluster with this build.
    pub const OLDEST_PEER: u32 = 4;

    /// Returns whether a build with this range can join a cluster of this `version`.
    pub fn supports(self, version: u32) -> bool {
        (self.min..=self.max).contains(&version)
    }
}
