//! The interface of the store: all requests that a client protocol can make.
//!
//! Protocols and the cluster's implementation depend on this crate, and not on each other. The store offers four kinds
//! of data:
//!
//! - [`Tables`]: wide rows of timestamped cells, replicated by quorum, with Paxos for conditional writes.
//! - [`StateMachines`]: small deterministic state machines, each with one total order of entries, replicated by Raft.
//! - [`Logs`]: topics, whose partitions are sequences of record batches.
//! - [`Objects`]: buckets of named byte sequences of any size.
//!
//! The [`Catalog`] describes the schema, the roles and the cluster.
//!
//! Every request carries a [`Permit`], which only the [`Authorizer`] can create, so code that forgets authorization
//! does not compile. Every request also carries a [`Completion`], which delivers the answer to a queue of the caller. A
//! request therefore needs no task and no boxed future (`docs/adr/0002-completion-queues.md`).

#![warn(missing_docs)]

mod access;
mod authorizer;
mod catalog;
mod completion;
pub mod conformance;
mod deciding_group;
mod files;
mod index_entries;
mod key_interval;
mod logs;
mod objects;
mod replica_set;
mod ring;
mod state_machines;
mod tables;
mod versions;

pub use access::{
    AccessChange, AccessRules, AclKey, NO_INHERIT, Permission, Permissions, ResourceName, Role,
    SESSION_DEFAULT, SYSTEM_KEYSPACES,
};
pub use authorizer::{AccessObserver, Action, Authorizer, Login, LoginSwitch, Permit, Principal, Resource};
pub use catalog::{
    AdvertisedAddresses, AnnouncedNode, BackupSchedule, CATALOG_GROUP, Catalog, Cluster, Column, ColumnKind,
    DiskLevel, DroppedColumn, FULL_REPLICAS, GroupDescriptor, Index, Keyspace, LiveNode, Locality,
    MembershipChange, NewTable, NodeDescriptor, NodeSecurity, NodeState, PeerHandler, Placement,
    ReplicationFactors, Restoration, Schema, SchemaChange, SchemaEvent, Table, TableAlteration, UserType,
};
pub use completion::{Completion, CompletionFuture, CompletionQueue, completion, future_of, on_completion};
pub use core_types::{Page, PagePosition, PartitionRows, Row, Selection, Slice, TableSize};
pub use core_types::{ReadTier, ScanDirection};
pub use deciding_group::{DecidingGroup, DecidingKeys, KeyVersion, KeyWrite, KeysCondition};
pub use files::{
    AttributeChange, CallId, DirectoryPage, FileAppender, FileAttributes, FileCaller, FileChange, FileClient,
    FileFault, FileLease, FilePath, FileStatus, FileSummary, NewFile, RenameMode,
};
pub use index_entries::{EntryOrigin, IndexEntryBuilder};
pub use key_interval::KeyInterval;
pub use logs::{
    AppendOutcome, BatchSelection, CompactionPolicy, Delivery, FoundBatches, LOGS_LISTENER, Logs, NewBatch,
    NewPartitions, PartitionBounds, PartitionLeader, ProducerState, Retention, Topic, TopicChange, Topics,
    TransactionEnd, TransactionStep,
};
pub use objects::{
    ActionScope, BucketChange, BucketDocument, BucketInfo, BucketLock, ContentReader, ContentWriter,
    DeletedObject, EventKind, EventRule, ExpiryRule, FoundObject, INLINE_OBJECT_BYTES, ListQuery, ListedItem,
    ListedObject, MultipartUpload, NewPart, NumberCondition, OBJECTS, OBJECTS_GROUP, ObjectAction,
    ObjectCaller, ObjectChecksum, ObjectClient, ObjectContent, ObjectDeletion, ObjectDescription,
    ObjectError, ObjectListing, ObjectName, ObjectOwnership, ObjectPart, ObjectResult, ObjectVersion,
    ObjectWrite, Objects, PublicAccessBlock, RetentionMode, RetentionPeriod, UploadId, VersionChange,
    VersionId, VersionLock, VersionRetention, Versioning, WriteConditions,
};
pub use replica_set::{DEFAULT_REPLICAS, RangeStore, ReplicaMoves, ReplicaSet};
pub use ring::{ChangeStage, LostRange, OwnerChange, Ring, RingChange, RingRange};
pub use state_machines::{
    BlockingTask, CallHandler, CallerTerm, EmptyStateStore, Proposal, RaftRole, RaftStatus, RangeMachines,
    ReadError, StateChanges, StateIterator, StateMachine, StateMachines, StateStore,
};
pub use tables::{
    BatchRequest, CasCondition, CasOutcome, CasRequest, Consistency, CounterRequest, Increment, ReadRequest,
    RequiredReplicas, SizeRequest, Tables, WriteRequest,
};
pub use versions::{Feature, VersionRange};

use std::sync::Arc;

use core_types::{Error, GroupId};

/// All parts of the store that a protocol may use.
#[derive(Clone)]
pub struct Store {
    /// Decides which requests are allowed.
    pub authorizer: Arc<Authorizer>,
    /// Schema and cluster.
    pub catalog: Arc<dyn Catalog>,
    /// Tables of wide rows.
    pub tables: Arc<dyn Tables>,
    /// Replicated state machines.
    pub state_machines: Arc<dyn StateMachines>,
    /// Topics and their partitions.
    pub logs: Arc<dyn Logs>,
    /// Buckets and their objects. `None` in the stores of tests that need none.
    pub objects: Option<Arc<dyn Objects>>,
    /// The keys of etcd, for transactions of other protocols. Only the store that protocols get from a server has them.
    pub deciding_keys: Option<Arc<dyn DecidingKeys>>,
}

impl Store {
    /// Returns once the catalog on this node contains every change that was acknowledged before this call.
    ///
    /// # Errors
    /// Fails as busy if no leader of the catalog can be reached.
    pub async fn catalog_barrier(&self) -> Result<(), Error> {
        let catalog = Resource::StateMachine(CATALOG_GROUP);
        let permit = self.authorizer.authorize(&Principal::Node, Action::Read, catalog)?;
        future_of(|completion| self.state_machines.barrier(permit, CATALOG_GROUP, completion)).await
    }

    /// Returns the objects.
    ///
    /// # Errors
    /// `Unsupported` in a store without objects.
    pub fn objects(&self) -> Result<&dyn Objects, Error> {
        self.objects.as_deref().ok_or_else(|| Error::unsupported("this node stores no objects"))
    }

    /// Returns [`RaftStatus::is_cut_off`] for a Raft group. A protocol then sends its clients to other nodes.
    pub fn is_cut_off_from(&self, group: GroupId) -> bool {
        self.state_machines.raft_status(group).is_ok_and(|status| status.is_cut_off)
    }

    /// Changes roles or permissions on behalf of `principal`. Returns when all live nodes know the change.
    ///
    /// # Errors
    /// Those of [`Authorizer::authorize_change`] and [`Catalog::change_schema`].
    pub async fn change_access(&self, principal: &Principal, change: AccessChange) -> Result<(), Error> {
        let change = SchemaChange::ChangeAccess(change);
        let permit = self.authorizer.authorize_change(principal, &change)?;
        let (completion, changed) = completion();
        self.catalog.change_schema(permit, change, &self.catalog.schema(), completion);
        changed.await.map(drop)
    }
}
