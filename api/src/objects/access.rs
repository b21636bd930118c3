//! Describes who uses objects, and the actions that grants and bucket policies decide on.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{Authorizer, Permission, Principal};

/// The party for which an [`ObjectClient`](super::ObjectClient) acts, with its connection.
#[derive(Clone, Debug)]
pub struct ObjectCaller {
    /// Checks the caller's grants on `data:objects:BUCKET/PREFIX*`.
    pub authorizer: Arc<Authorizer>,
    /// The caller.
    pub principal: Principal,
    /// Address of the client.
    pub address: IpAddr,
    /// `true` if the connection uses TLS.
    pub is_encrypted: bool,
}

impl ObjectCaller {
    /// Returns the caller for the node's own work.
    /// Grants and policies do not limit this caller, but object locks do.
    pub fn node() -> ObjectCaller {
        ObjectCaller {
            authorizer: Arc::new(Authorizer::allow_all()),
            principal: Principal::Node,
            address: Ipv4Addr::LOCALHOST.into(),
            is_encrypted: true,
        }
    }
}

/// Says how an [`ObjectAction`] interprets the key of the name that is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionScope {
    /// The key of an object.
    Object,
    /// The prefix of a list.
    List,
    /// Nothing: the action concerns the bucket.
    Bucket,
}

macro_rules! actions {
    ($($scope:ident [$($permission:ident),+]: $($name:ident)+;)+) => {
        /// An action on a bucket or an object.
        /// The variants have Amazon's names, which policies prefix with `s3:`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(missing_docs, reason = "Amazon documents the names")]
        pub enum ObjectAction {
            $($($name,)+)+
        }

        impl ObjectAction {
            /// All actions.
            pub const ALL: &[ObjectAction] = &[$($(ObjectAction::$name,)+)+];

            /// Returns what the action concerns.
            pub fn scope(self) -> ActionScope {
                match self {
                    $($(ObjectAction::$name)|+ => ActionScope::$scope,)+
                }
            }

            /// Returns the permissions that together allow the action.
            pub fn permissions(self) -> &'static [Permission] {
                match self {
                    $($(ObjectAction::$name)|+ => &[$(Permission::$permission),+],)+
                }
            }
        }
    };
}

actions! {
    Object [Read]: GetObject GetObjectVersion GetObjectAcl GetObjectVersionAcl GetObjectAttributes GetObjectVersionAttributes
        GetObjectTagging GetObjectVersionTagging GetObjectRetention GetObjectLegalHold;
    Object [Write]: PutObject DeleteObject PutObjectAcl PutObjectVersionAcl PutObjectTagging PutObjectVersionTagging
        DeleteObjectTagging DeleteObjectVersionTagging AbortMultipartUpload ListMultipartUploadParts;
    // Versioning protects data from writers, so `Write` alone cannot remove a version.
    Object [Write, Drop]: DeleteObjectVersion;
    // A lock needs more than `Write`, because it can keep a disk full for years.
    Object [Alter]: PutObjectRetention PutObjectLegalHold;
    Object [Authorize]: BypassGovernanceRetention;
    List [Read]: ListBucket ListBucketVersions ListBucketMultipartUploads;
    Bucket [Create]: CreateBucket;
    Bucket [Drop]: DeleteBucket;
    Bucket [Describe]: HeadBucket GetBucketLocation GetAccelerateConfiguration GetBucketAcl GetBucketCORS GetBucketLogging
        GetBucketNotification GetBucketObjectLockConfiguration GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus
        GetBucketPublicAccessBlock GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite
        GetEncryptionConfiguration GetLifecycleConfiguration GetReplicationConfiguration;
    Bucket [Alter]: DeleteBucketPolicy PutAccelerateConfiguration PutBucketAcl PutBucketCORS PutBucketLogging
        PutBucketNotification PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy
        PutBucketPublicAccessBlock PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite
        PutEncryptionConfiguration PutLifecycleConfiguration PutReplicationConfiguration;
}

impl ObjectAction {
    /// Returns the action's variant for a specific version if `names_version`, such as `GetObjectVersion` for
    /// `GetObject`. An action without such a variant stays the same.
    #[must_use]
    pub fn for_version(self, names_version: bool) -> ObjectAction {
        use ObjectAction::*;
        match self {
            _ if !names_version => self,
            GetObject => GetObjectVersion,
            GetObjectAcl => GetObjectVersionAcl,
            GetObjectAttributes => GetObjectVersionAttributes,
            GetObjectTagging => GetObjectVersionTagging,
            DeleteObject => DeleteObjectVersion,
            PutObjectAcl => PutObjectVersionAcl,
            PutObjectTagging => PutObjectVersionTagging,
            DeleteObjectTagging => DeleteObjectVersionTagging,
            _ => self,
        }
    }

    /// Returns whether a Deny of `other` also denies this action. A Deny covers requests for specific
    /// versions too. That of `GetObject` covers `GetObjectAttributes`, and that of `ListBucket` all lists.
    pub fn is_denied_with(self, other: ObjectAction) -> bool {
        let is_covered = |action: ObjectAction| self == action || self == action.for_version(true);
        is_covered(other)
            || (other == ObjectAction::ListBucket && self.scope() == ActionScope::List)
            || (other == ObjectAction::GetObject && is_covered(ObjectAction::GetObjectAttributes))
    }
}

/// Settings that keep a bucket from becoming public. They have no effect on a node without logins, which is open anyway.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicAccessBlock {
    /// `true` if requests that make an object public fail.
    pub blocks_acls: bool,
    /// `true` if the bucket treats objects with a public ACL as private.
    pub ignores_acls: bool,
    /// `true` if the bucket cannot get a public policy.
    pub blocks_policy: bool,
    /// `true` if a public policy allows nothing to clients without a login.
    pub restricts_policy: bool,
}

/// Says whether the writers of a bucket may make single objects public. The variants have Amazon's names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectOwnership {
    /// Writers cannot make objects public.
    #[default]
    BucketOwnerEnforced,
    /// The setting was deleted. Writers cannot make objects public.
    Deleted,
    /// Writers may make objects public.
    BucketOwnerPreferred,
    /// Works like `BucketOwnerPreferred`, because objects have no owners.
    ObjectWriter,
}

impl ObjectOwnership {
    /// Returns whether writers may make objects public.
    pub fn has_acls(self) -> bool {
        matches!(self, ObjectOwnership::BucketOwnerPreferred | ObjectOwnership::ObjectWriter)
    }
}
