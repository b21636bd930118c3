//! Decides what a caller may do with buckets and objects, for S3, GCS and HDFS alike (ADR 85).
//!
//! An action is *given* by the caller's grants, or by an Allow of the bucket's policy. It is allowed if it is given, and no
//! Deny applies. [`ObjectAction::permissions`] lists the grants of each action.

use std::sync::Arc;

use api::{
    ActionScope, BucketDocument, KeyInterval, ObjectAction, ObjectCaller, ObjectError, ObjectName,
    Permission, Principal, ResourceName,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind};

use super::{
    modes,
    transaction::{IndexResult, IndexTransaction},
};
use crate::{
    policy::{Keys, Policy, Requester},
    records::{self, Bucket},
};

/// Number of policies that a node keeps decoded.
const KEPT_POLICIES: usize = 256;
/// Maximum number of users and roles in a policy.
/// Their ids are in the bucket's record, which each request decodes.
const MAX_POLICY_ROLES: usize = 100;

/// Says which keys the name of a [`Need`] stands for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    /// One key.
    Key,
    /// A prefix. Grants must cover all its keys, but a policy sees only the prefix itself, as in a list.
    Prefix,
    /// All keys with a prefix, as in the rename of a directory.
    Subtree,
}

/// An action that a request needs permission for, and the keys that the action applies to.
#[derive(Clone, Copy)]
pub(crate) struct Need<'a> {
    pub(crate) action: ObjectAction,
    pub(crate) name: &'a ObjectName,
    pub(crate) extent: Extent,
}

impl Need<'_> {
    /// Describes an action on an object, a list or a bucket. For a bucket, the key must be empty.
    pub(crate) fn of(action: ObjectAction, name: &ObjectName) -> Need<'_> {
        let extent = match action.scope() {
            ActionScope::Object if name.key.is_empty() => Extent::Subtree,
            ActionScope::Object => Extent::Key,
            ActionScope::List | ActionScope::Bucket => Extent::Prefix,
        };
        Need { action, name, extent }
    }

    fn resource(&self) -> ResourceName {
        if self.extent == Extent::Key { self.name.resource() } else { prefix_resource(self.name) }
    }

    fn keys(&self) -> Keys<'_> {
        if self.extent == Extent::Subtree { Keys::Below(&self.name.key) } else { Keys::One(&self.name.key) }
    }

    pub(crate) fn is_granted(&self, caller: &ObjectCaller) -> bool {
        // Clients call these two before they use any key, so a grant on any key is enough.
        if matches!(self.action, ObjectAction::HeadBucket | ObjectAction::GetBucketLocation) {
            return has_grant_below(caller, self.name);
        }
        let resource = self.resource();
        self.action.permissions().iter().all(|it| caller.authorizer.has(&caller.principal, *it, &resource))
    }

    /// Returns whether the grants alone pass [`check`], unless a Deny applies.
    pub(crate) fn is_granted_early(&self, caller: &ObjectCaller) -> bool {
        if self.extent == Extent::Subtree {
            has_grant_below(caller, self.name)
        } else {
            self.is_granted(caller)
        }
    }

    /// Returns the error for a refusal, and reports it to the audit log.
    pub(super) fn refuse(&self, caller: &ObjectCaller, verdict: Verdict) -> Error {
        let ObjectCaller { authorizer, principal, .. } = caller;
        let (permissions, resource) = (self.action.permissions(), self.resource());
        // A caller without a grant or an Allow gets the ordinary error, which does not reveal the policy.
        if !verdict.is_given
            && let Err(refusal) =
                permissions.iter().try_for_each(|it| authorizer.check(principal, *it, &resource))
        {
            return refusal;
        }
        authorizer.report_refusal(principal, permissions[0], &resource);
        let (bucket, action) = (&self.name.bucket, self.action);
        let cause = if verdict.is_by_mode { "A mode of HDFS in" } else { "The policy of" };
        denied(format!("{cause} the bucket {bucket} denies s3:{action:?}"))
    }
}

/// The result of checking a [`Need`] against the grants and the policy.
#[derive(Clone, Copy)]
pub(crate) struct Verdict {
    pub(crate) is_given: bool,
    pub(crate) is_denied: bool,
    /// `true` if a mode denies, and not the policy.
    is_by_mode: bool,
}

impl Verdict {
    pub(crate) fn is_allowed(self) -> bool {
        self.is_given && !self.is_denied
    }
}

pub(super) fn denied(message: String) -> Error {
    Error::new(ErrorKind::PermissionDenied, message)
}

/// Returns the resource of all keys with a prefix. Without a bucket, these are the keys of all buckets.
fn prefix_resource(name: &ObjectName) -> ResourceName {
    match name.bucket.is_empty() {
        true => ResourceName::Data(api::OBJECTS.to_owned(), KeyInterval::prefix(&[])),
        false => name.prefix_resource(),
    }
}

/// Returns the name that stands for a whole bucket.
pub(super) fn whole(bucket: &str) -> ObjectName {
    ObjectName { bucket: bucket.to_owned(), key: String::new() }
}

/// Returns whether the caller has any permission on any key with a prefix.
pub(super) fn has_grant_below(caller: &ObjectCaller, prefix: &ObjectName) -> bool {
    caller.authorizer.has_any_within(&caller.principal, &prefix_resource(prefix))
}

/// Checks a [`Need`] of S3 or GCS against the caller's grants, the bucket's policy, and the modes of files.
/// `bucket` is `None` for a missing bucket.
pub(super) fn decide(
    transaction: &IndexTransaction,
    bucket: Option<&Bucket>,
    need: Need<'_>,
) -> IndexResult<Verdict> {
    let verdict = decide_without_modes(transaction, bucket, need)?;
    let Some(bucket) = bucket.filter(|_| verdict.is_allowed()) else { return Ok(verdict) };
    let is_closed = modes::closes(transaction, bucket, need)?;
    Ok(Verdict { is_denied: is_closed, is_by_mode: is_closed, ..verdict })
}

/// Works like [`decide`] for a file system, which has its own rules for modes.
pub(super) fn decide_without_modes(
    transaction: &IndexTransaction,
    bucket: Option<&Bucket>,
    need: Need<'_>,
) -> IndexResult<Verdict> {
    use ObjectAction::{DeleteBucketPolicy, GetBucketPolicy, PutBucketPolicy};
    let caller = &*transaction.caller;
    let is_granted = need.is_granted(caller);
    // A superuser can always replace a policy that locks everybody out, as the owner of an account can at Amazon.
    let is_exempt = || {
        let is_on_policy = matches!(need.action, GetBucketPolicy | PutBucketPolicy | DeleteBucketPolicy);
        caller.principal == Principal::Node
            || (is_on_policy && caller.authorizer.is_superuser(&caller.principal))
    };
    let Some(bucket) = bucket.filter(|bucket| !is_granted || (bucket.has_denials && !is_exempt())) else {
        return Ok(Verdict { is_given: is_granted, is_denied: false, is_by_mode: false });
    };
    ask_policy(transaction, bucket, &caller.principal, |policy, requester, may_allow| Verdict {
        is_given: is_granted || (may_allow && policy.allows(requester, need.action, need.keys())),
        is_denied: ObjectAction::ALL
            .iter()
            .any(|other| need.action.is_denied_with(*other) && policy.denies(requester, *other, need.keys())),
        is_by_mode: false,
    })
}

/// Fails unless the grants or the policy allow `need`, and no Deny applies.
pub(super) fn allow(
    transaction: &IndexTransaction,
    bucket: Option<&Bucket>,
    need: Need<'_>,
) -> IndexResult<()> {
    let verdict = decide(transaction, bucket, need)?;
    if verdict.is_allowed() { Ok(()) } else { Err(need.refuse(&transaction.caller, verdict).into()) }
}

/// Fails unless a grant or an Allow gives the caller an action on the whole bucket. Ignores Deny statements.
/// Used for settings that give this action to others.
pub(super) fn require_given(
    transaction: &IndexTransaction,
    bucket: &Bucket,
    action: ObjectAction,
) -> IndexResult<()> {
    let name = whole(&bucket.info.name);
    let need = Need::of(action, &name);
    let verdict = decide(transaction, Some(bucket), need)?;
    if verdict.is_given { Ok(()) } else { Err(need.refuse(&transaction.caller, verdict).into()) }
}

/// Fails if a Deny applies to `need`. The caller needs no grant and no Allow.
pub(super) fn refuse_if_denied(
    transaction: &IndexTransaction,
    bucket: Option<&Bucket>,
    need: Need<'_>,
) -> IndexResult<()> {
    let verdict = Verdict { is_given: true, ..decide_without_modes(transaction, bucket, need)? };
    if verdict.is_denied { Err(need.refuse(&transaction.caller, verdict).into()) } else { Ok(()) }
}

/// Returns whether the caller has a grant on a key with a prefix, or else what `ask` says of the Allow statements.
pub(super) fn reaches_below(
    transaction: &IndexTransaction,
    bucket: Option<&Bucket>,
    prefix: &ObjectName,
    ask: impl FnOnce(&Policy, Requester<'_>) -> bool,
) -> IndexResult<bool> {
    let caller = &*transaction.caller;
    match bucket {
        _ if has_grant_below(caller, prefix) => Ok(true),
        None => Ok(false),
        Some(bucket) => ask_policy(transaction, bucket, &caller.principal, |policy, requester, may_allow| {
            may_allow && ask(policy, requester)
        }),
    }
}

/// Implements [`api::ObjectClient::check`].
pub(crate) fn check(
    transaction: &IndexTransaction,
    action: ObjectAction,
    name: &ObjectName,
) -> IndexResult<()> {
    let bucket = transaction.get::<Bucket>(&records::bucket(&name.bucket))?;
    let need = Need::of(action, name);
    if need.extent == Extent::Subtree
        && reaches_below(transaction, bucket.as_ref(), name, |policy, requester| {
            policy.allows_somewhere(requester, action)
        })?
    {
        return Ok(());
    }
    allow(transaction, bucket.as_ref(), need)
}

/// Works like [`decide`], and reads the bucket itself.
pub(crate) fn verdict(transaction: &IndexTransaction, need: Need<'_>) -> IndexResult<Verdict> {
    decide(transaction, transaction.get::<Bucket>(&records::bucket(&need.name.bucket))?.as_ref(), need)
}

/// Fails unless a version's lock allows a change.
/// `allows` receives `true` if the change bypasses GOVERNANCE mode.
///
/// A bypass without its permission is ignored, because many clients request the bypass with each deletion.
pub(super) fn check_lock(
    transaction: &IndexTransaction,
    (bucket, name): (&Bucket, &ObjectName),
    asks_bypass: bool,
    allows: impl FnOnce(bool) -> bool,
) -> IndexResult<()> {
    let need = Need::of(ObjectAction::BypassGovernanceRetention, name);
    if allows(asks_bypass && decide(transaction, Some(bucket), need)?.is_allowed()) {
        return Ok(());
    }
    let caller = &transaction.caller;
    caller.authorizer.report_refusal(&caller.principal, Permission::Authorize, &name.resource());
    Err(ObjectError::Locked.into())
}

/// Returns [`api::ObjectDescription::public_in`] for a version that the caller wants to make public with `action`.
pub(super) fn make_public(
    transaction: &IndexTransaction,
    (bucket, name): (&Bucket, &ObjectName),
    action: ObjectAction,
) -> IndexResult<Option<String>> {
    if bucket.info.public_access_block.is_some_and(|block| block.blocks_acls) {
        return Err(denied(format!(
            "The setting BlockPublicAcls of the bucket {} denies public objects",
            name.bucket
        ))
        .into());
    }
    if bucket.info.ownership.has_acls() {
        return allow(transaction, Some(bucket), Need::of(action, name)).map(|()| Some(name.bucket.clone()));
    }
    // Accept `public-read` for a key that the policy makes public: programs set up for MinIO send it.
    let is_public =
        ask_policy(transaction, bucket, &Principal::Anonymous, |policy, requester, may_allow| {
            may_allow && policy.allows(requester, ObjectAction::GetObject, Keys::One(&name.key))
        })?;
    if is_public { Ok(None) } else { Err(ObjectError::NoAcls.into()) }
}

/// Validates a new policy, or its removal, and stores a summary of the policy in `bucket` for later requests.
pub(super) fn admit_policy(
    transaction: &IndexTransaction,
    bucket: &mut Bucket,
    json: Option<&Bytes>,
) -> IndexResult<()> {
    let parsed = json.map(|json| Policy::parse(json, &bucket.info.name)).transpose();
    let policy = parsed.map_err(ObjectError::InvalidPolicy)?.unwrap_or_default();
    policy.validate().map_err(ObjectError::InvalidPolicy)?;
    // The caller must have each action that the policy gives to others.
    let allowed = Vec::from_iter(policy.allowed_actions());
    for action in
        ObjectAction::ALL.iter().filter(|it| allowed.contains(it) && **it != ObjectAction::CreateBucket)
    {
        require_given(transaction, bucket, *action)?;
    }
    if policy.is_public() && bucket.info.public_access_block.is_some_and(|block| block.blocks_policy) {
        let message = format!(
            "The setting BlockPublicPolicy of the bucket {} denies a public policy",
            bucket.info.name
        );
        return Err(denied(message).into());
    }
    let authorizer = &transaction.caller.authorizer;
    bucket.policy_roles.clear();
    for name in policy.roles().filter(|_| authorizer.requires_login()) {
        let missing =
            || ObjectError::InvalidPolicy(format!("Invalid principal in policy: there is no user {name}"));
        bucket.policy_roles.insert(name.clone(), authorizer.role_id(name).ok_or_else(missing)?.0);
    }
    if bucket.policy_roles.len() > MAX_POLICY_ROLES {
        let message = format!("A policy may name at most {MAX_POLICY_ROLES} users. Give them a role");
        return Err(ObjectError::InvalidPolicy(message).into());
    }
    bucket.has_denials = policy.has_denials();
    bucket.info.has_private_policy = json.is_some() && !policy.is_public();
    Ok(())
}

/// Calls `ask` with the bucket's policy, and with `principal` on the caller's connection as the requester.
/// The last argument of `ask` is `false` if the public access block disables all Allow statements.
fn ask_policy<T>(
    transaction: &IndexTransaction,
    bucket: &Bucket,
    principal: &Principal,
    ask: impl FnOnce(&Policy, Requester<'_>, bool) -> T,
) -> IndexResult<T> {
    let ObjectCaller { authorizer, address, is_encrypted, .. } = &*transaction.caller;
    let roles = authorizer.roles_of(principal);
    // A policy that was stored while logins were off has no role ids, so names alone match.
    let is_meant = |role: &api::Role| bucket.policy_roles.get(&role.name).is_none_or(|id| *id == role.id.0);
    let names = Vec::from_iter(roles.iter().map(|role| (role.name.as_str(), is_meant(role))));
    let is_restricted = bucket.info.public_access_block.is_some_and(|block| block.restricts_policy);
    let may_allow = !(is_restricted && names.is_empty() && !bucket.info.has_private_policy);
    let requester = Requester { roles: &names, address: *address, is_encrypted: *is_encrypted };
    Ok(ask(&*policy_of(transaction, bucket)?, requester, may_allow))
}

fn policy_of(transaction: &IndexTransaction, bucket: &Bucket) -> IndexResult<Arc<Policy>> {
    let Some(json) = transaction.get::<Bytes>(&records::document(bucket.root, BucketDocument::Policy))?
    else {
        return Ok(Arc::default());
    };
    let kept = &transaction.state.policies;
    if let Some((_, policy)) = kept.lock().get(&bucket.root).filter(|(text, _)| *text == json) {
        return Ok(policy.clone());
    }
    let policy = Arc::new(match Policy::parse(&json, &bucket.info.name) {
        Ok(policy) => policy,
        // Release 0.1.0 accepted some fields that are now errors.
        // Its policies have no Deny, so ignoring one is safe.
        Err(cause) if !bucket.has_denials => {
            tracing::warn!(
                bucket = bucket.info.name,
                cause,
                "the policy of a bucket cannot be parsed, and allows nothing; store it again"
            );
            Policy::default()
        }
        Err(cause) => return Err(Error::corrupt(cause).into()),
    });
    let mut kept = kept.lock();
    if kept.len() >= KEPT_POLICIES {
        kept.clear();
    }
    kept.insert(bucket.root, (json, policy.clone()));
    Ok(policy)
}
