//! Finds, adds and removes the versions of an object.
//!
//! Every change writes the object's entry. So two changes of one key conflict, and a condition still holds at the commit.

use api::{
    BucketInfo, DeletedObject, EventKind, FileAttributes, FoundObject, ObjectAction, ObjectContent,
    ObjectDeletion, ObjectDescription, ObjectError, ObjectName, ObjectVersion, ObjectWrite, VersionChange,
    VersionId, VersionLock, Versioning, WriteConditions,
};
use bytes::Bytes;

use super::{
    access::{self, Need},
    buckets, contents, events, locks, modes,
    transaction::{IndexError, IndexResult, IndexTransaction},
    tree,
};
use crate::records::{self, Bucket, Entry, NAME_AT, StoredVersion};

/// An object that has at least one version.
struct Object {
    /// Index keys of the directories on its path.
    path: Vec<Vec<u8>>,
    /// Index key of its entry.
    key: Vec<u8>,
    entry: Entry,
}

impl Object {
    fn find(transaction: &mut IndexTransaction, bucket: &Bucket, key: &str) -> IndexResult<Option<Object>> {
        let Some(mut path) = tree::find(transaction, bucket.root, key)? else { return Ok(None) };
        let key = path.pop().unwrap_or_default();
        Ok(transaction.get_checked(&key)?.map(|entry| Object { path, key, entry }))
    }

    /// Returns the version `id`, by default the newest one.
    fn version(
        &self,
        transaction: &IndexTransaction,
        id: Option<VersionId>,
    ) -> IndexResult<Option<StoredVersion>> {
        let Some(id) = id.filter(|id| *id != self.entry.newest.version.id) else {
            return Ok(Some(self.entry.newest.clone()));
        };
        let Some(time_us) = time_of(&self.entry, id) else { return Ok(None) };
        let older: Option<StoredVersion> = transaction.get(&records::older_version(&self.key, time_us))?;
        Ok(older.filter(|older| older.version.id == id))
    }

    /// Removes a version for good.
    fn remove(mut self, transaction: &mut IndexTransaction, removed: &StoredVersion) -> IndexResult<()> {
        contents::release_version(transaction, removed)?;
        let mut gone = removed.version.clone();
        if removed.version.id == self.entry.newest.version.id {
            let next =
                transaction.records::<StoredVersion>(&records::older_versions(&self.key), &[], 1)?.pop();
            let Some((_, next)) = next else {
                self.path.push(self.key);
                return tree::remove(transaction, &self.path);
            };
            gone = next.version.clone();
            self.entry.newest = next;
        }
        transaction.delete(records::older_version(&self.key, gone.generation))?;
        self.entry.older_null_us.take_if(|_| gone.id == VersionId::NULL);
        transaction.put(self.key, &self.entry)
    }
}

/// Returns the generation that the version `id` has or had. Returns `None` for a null version that does not exist.
pub(super) fn time_of(entry: &Entry, id: VersionId) -> Option<u64> {
    match id {
        _ if id == entry.newest.version.id => Some(entry.newest.version.generation),
        VersionId::NULL => entry.older_null_us,
        VersionId(id) => Some((id >> 64) as u64),
    }
}

fn check(conditions: &WriteConditions, stored: Option<&StoredVersion>) -> Result<(), ObjectError> {
    let version = stored.map(|stored| &stored.version).filter(|version| !version.is_delete_marker);
    match (&conditions.etag, version) {
        (Some(_), None) => Err(ObjectError::NoObject),
        (Some(etag), Some(found)) if etag != "*" && *etag != found.description.etag => {
            Err(ObjectError::ConditionFailed)
        }
        (_, Some(_)) if conditions.is_absent => Err(ObjectError::ConditionFailed),
        _ if !conditions.generation.holds(version.map(|it| it.generation))
            || !conditions.metageneration.holds(version.map(ObjectVersion::metageneration)) =>
        {
            Err(ObjectError::ConditionFailed)
        }
        _ => Ok(()),
    }
}

/// Returns an object's version.
fn find_version(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    key: &str,
    id: Option<VersionId>,
) -> IndexResult<(Object, StoredVersion)> {
    let missing = || if id.is_some() { ObjectError::NoVersion } else { ObjectError::NoObject };
    let object = Object::find(transaction, bucket, key)?.ok_or_else(missing)?;
    let stored = object.version(transaction, id)?.ok_or_else(missing)?;
    Ok((object, stored))
}

pub(crate) fn find(
    transaction: &mut IndexTransaction,
    need: Need<'_>,
    id: Option<VersionId>,
) -> IndexResult<FoundObject> {
    find_allowed(transaction, need, |it, bucket| Ok(find_version(it, bucket, &need.name.key, id)?.1))
}

pub(crate) fn find_generation(
    transaction: &mut IndexTransaction,
    need: Need<'_>,
    generation: u64,
) -> IndexResult<FoundObject> {
    find_allowed(transaction, need, |it, bucket| {
        let (object, newest) = find_version(it, bucket, &need.name.key, None)?;
        if newest.version.generation == generation {
            return Ok(newest);
        }
        Ok(it.get(&records::older_version(&object.key, generation))?.ok_or(ObjectError::NoVersion)?)
    })
}

/// Returns the version that `search` finds, if `need` is allowed.
/// Without a Deny, anybody may read a public version.
fn find_allowed(
    transaction: &mut IndexTransaction,
    need: Need<'_>,
    search: impl FnOnce(&mut IndexTransaction, &Bucket) -> IndexResult<StoredVersion>,
) -> IndexResult<FoundObject> {
    let bucket: Option<Bucket> = transaction.get_checked(&records::bucket(&need.name.bucket))?;
    let verdict = access::decide(transaction, bucket.as_ref(), need)?;
    if verdict.is_allowed() {
        let bucket = bucket.ok_or(ObjectError::NoBucket)?;
        return search(transaction, &bucket).and_then(|stored| open(transaction, stored, &bucket.info));
    }
    let is_read = matches!(need.action, ObjectAction::GetObject | ObjectAction::GetObjectVersion);
    if let Some(bucket) = bucket.filter(|bucket| is_read && !verdict.is_denied && bucket.info.obeys_acls()) {
        match search(transaction, &bucket) {
            Ok(stored) if stored.version.description.public_in.as_ref() == Some(&bucket.info.name) => {
                return open(transaction, stored, &bucket.info);
            }
            Ok(_) | Err(IndexError::Object(ObjectError::NoObject | ObjectError::NoVersion)) => {}
            Err(error) => return Err(error),
        }
    }
    Err(need.refuse(&transaction.caller, verdict).into())
}

fn open(
    transaction: &IndexTransaction,
    stored: StoredVersion,
    bucket: &BucketInfo,
) -> IndexResult<FoundObject> {
    let content = match stored.content {
        Some(content) => contents::open(transaction, content, stored.version.size)?,
        None => ObjectContent::Inline(Bytes::new()),
    };
    Ok(FoundObject { version: stored.version, content, is_versioned: bucket.versioning != Versioning::Off })
}

pub(crate) fn check_write(transaction: &mut IndexTransaction, write: &ObjectWrite) -> IndexResult<()> {
    let bucket = buckets::find_for(transaction, ObjectAction::PutObject, &write.name)?;
    locks::of_new_version(transaction, (&bucket, &write.name), &write.description)?;
    let object = Object::find(transaction, &bucket, &write.name.key)?;
    Ok(check(&write.conditions, object.as_ref().map(|object| &object.entry.newest))?)
}

/// Adds a version with `size` bytes. The version takes over one use of the content.
pub(crate) fn put(
    transaction: &mut IndexTransaction,
    write: &ObjectWrite,
    (content, size): (u128, u64),
    event: EventKind,
) -> IndexResult<ObjectVersion> {
    let bucket = buckets::find_for(transaction, ObjectAction::PutObject, &write.name)?;
    let key = tree::create(transaction, bucket.root, &write.name)?;
    let entry: Option<Entry> = transaction.get(&key)?;
    check(&write.conditions, entry.as_ref().map(|entry| &entry.newest))?;
    let description = locks::of_new_version(transaction, (&bucket, &write.name), &write.description)?;
    let version = add(transaction, &bucket, (key, entry), description, Some((content, size)))?;
    events::of_version(transaction, (&bucket, &write.name), event, &version).map(|()| version)
}

/// Returns the generation of content that replaces that of `entry`.
pub(super) fn next_generation(transaction: &IndexTransaction, entry: Option<&Entry>) -> u64 {
    transaction.now_us().max(entry.map_or(0, |entry| entry.newest.version.generation + 1))
}

fn new_version_id(transaction: &IndexTransaction, generation: u64) -> VersionId {
    VersionId(u128::from(generation) << 64 | u128::from(transaction.new_id() as u64))
}

/// Adds the newest version to an entry. Without content, the version is a delete marker.
fn add(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    (key, entry): (Vec<u8>, Option<Entry>),
    description: ObjectDescription,
    content: Option<(u128, u64)>,
) -> IndexResult<ObjectVersion> {
    let generation = next_generation(transaction, entry.as_ref());
    let id = match bucket.info.versioning {
        Versioning::Enabled => new_version_id(transaction, generation),
        Versioning::Off | Versioning::Suspended => VersionId::NULL,
    };
    let (mut older_null_us, mut attributes) = (None, None);
    if let Some(Entry { newest, older_null_us: before, attributes: earlier, .. }) = entry {
        older_null_us = before;
        // A write must neither open a private file and its older versions, nor take a directory from its owner.
        attributes = earlier
            .filter(|earlier| key.len() == NAME_AT || modes::is_private(earlier.mode, FileAttributes::READ));
        if let Some(time_us) = older_null_us.take_if(|_| id == VersionId::NULL) {
            let older_key = records::older_version(&key, time_us);
            match transaction.get::<StoredVersion>(&older_key)? {
                Some(mut older) if bucket.keeps_older_versions => {
                    older.version.id = new_version_id(transaction, older.version.generation);
                    transaction.put(older_key, &older)?;
                }
                Some(older) => contents::release_version(transaction, &older)
                    .and_then(|()| transaction.delete(older_key))?,
                None => {}
            }
        }
        if newest.version.id == id || bucket.replaces_newest_version {
            debug_assert!(id == VersionId::NULL, "only a bucket that adds no versions replaces one");
            contents::release_version(transaction, &newest)?;
        } else {
            older_null_us =
                older_null_us.or((newest.version.id == VersionId::NULL).then_some(newest.version.generation));
            transaction.put(records::older_version(&key, newest.version.generation), &newest)?;
        }
    }
    let (content, size) = content.unzip();
    let version = ObjectVersion {
        is_delete_marker: content.is_none(),
        // Generations stay ahead after a clock was set back, but clients compare this time with their own clocks.
        modified_us: generation.min(transaction.now_us() + runtime::CLOCK_TOLERANCE_US),
        ..ObjectVersion::new(id, generation, size.unwrap_or(0), description)
    };
    let entry = Entry { newest: StoredVersion { version, content }, older_null_us, attributes, lease: None };
    transaction.put(key, &entry)?;
    Ok(entry.newest.version)
}

/// Deletes an object or a version. Returns a missing grant, a false condition or a lock as the inner error, without any change.
pub(crate) fn delete(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    deletion: &ObjectDeletion,
) -> IndexResult<Result<DeletedObject, ObjectError>> {
    transaction.is_deletion = true;
    delete_with_events(transaction, bucket, deletion, [EventKind::Delete, EventKind::DeleteMarkerCreated])
}

/// Works like [`delete`], but takes the event kinds for a removed version and for a new delete marker.
pub(super) fn delete_with_events(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    deletion: &ObjectDeletion,
    [of_removal, of_marker]: [EventKind; 2],
) -> IndexResult<Result<DeletedObject, ObjectError>> {
    let name = ObjectName { bucket: bucket.info.name.clone(), key: deletion.key.clone() };
    let mut object = Object::find(transaction, bucket, &name.key)?;
    let stored =
        object.as_ref().map(|object| object.version(transaction, deletion.version)).transpose()?.flatten();
    let versioning = bucket.info.versioning;
    let newest = object.as_ref().map(|object| object.entry.newest.version.id);
    let adds_marker = versioning != Versioning::Off
        && (deletion.version.is_none() || (deletion.hides_older && deletion.version == newest));
    // Unless the bucket adds versions, any write replaces the null version.
    let is_plain = deletion.hides_older
        && deletion.version == Some(VersionId::NULL)
        && newest.is_none_or(|id| id == VersionId::NULL)
        && versioning != Versioning::Enabled;
    let removes_version = deletion.version.is_some() && !is_plain;
    match check_deletion(transaction, (bucket, &name), deletion, stored.as_ref(), removes_version) {
        Err(IndexError::Object(refusal)) => return Ok(Err(refusal)),
        checked => checked?,
    }
    if let Some(object) = object.as_ref().filter(|_| !adds_marker)
        && modes::guards_entries(transaction, &object.key, &object.entry)?
    {
        let why =
            "This object has the mode of a private directory of HDFS. Delete the directory's files first";
        return Ok(Err(access::denied(why.to_owned()).into()));
    }
    if adds_marker {
        let entry = (tree::create(transaction, bucket.root, &name)?, object.map(|object| object.entry));
        let marker = add(transaction, bucket, entry, ObjectDescription::default(), None)?;
        events::of_version(transaction, (bucket, &name), of_marker, &marker)?;
        if !removes_version {
            return Ok(Ok(DeletedObject { delete_marker: Some(marker.id) }));
        } else if let Some(stored) = stored.as_ref().filter(|_| bucket.replaces_newest_version) {
            // The marker has already replaced the version, and has released its content.
            events::of_version(transaction, (bucket, &name), of_removal, &stored.version)?;
            return Ok(Ok(DeletedObject::default()));
        }
        object = Object::find(transaction, bucket, &name.key)?;
    }
    let Some((object, stored)) = object.zip(stored) else { return Ok(Ok(DeletedObject::default())) };
    object.remove(transaction, &stored)?;
    events::of_version(transaction, (bucket, &name), of_removal, &stored.version)?;
    Ok(Ok(DeletedObject { delete_marker: stored.version.is_delete_marker.then_some(stored.version.id) }))
}

/// Fails unless the caller may delete the object and the deletion's conditions hold.
/// If `removes_version`, the version's object lock must allow the removal too.
fn check_deletion(
    transaction: &IndexTransaction,
    (bucket, name): (&Bucket, &ObjectName),
    deletion: &ObjectDeletion,
    stored: Option<&StoredVersion>,
    removes_version: bool,
) -> IndexResult<()> {
    access::allow(
        transaction,
        Some(bucket),
        Need::of(ObjectAction::DeleteObject.for_version(removes_version), name),
    )?;
    check(&deletion.conditions, stored)?;
    let lock = stored.filter(|_| removes_version).map(|it| it.version.description.lock).unwrap_or_default();
    access::check_lock(transaction, (bucket, name), deletion.bypasses_governance, |bypasses| {
        lock.allows_removal(transaction.expiry, bypasses)
    })
}

pub(crate) fn rename(
    transaction: &mut IndexTransaction,
    (from, conditions): &(ObjectName, WriteConditions),
    (key, new_conditions): &(String, WriteConditions),
) -> IndexResult<ObjectVersion> {
    let FoundObject { version, content, .. } =
        find(transaction, Need::of(ObjectAction::GetObject, from), None)?;
    if version.is_delete_marker {
        return Err(ObjectError::NoObject.into());
    }
    let (bucket, content) =
        (buckets::find(transaction, &from.bucket)?, contents::share(transaction, &content)?);
    access::refuse_if_denied(transaction, Some(&bucket), Need::of(ObjectAction::GetObjectTagging, from))?;
    let deletion =
        ObjectDeletion { key: from.key.clone(), conditions: conditions.clone(), ..ObjectDeletion::default() };
    let attributes =
        Object::find(transaction, &bucket, &from.key)?.and_then(|object| object.entry.attributes);
    delete(transaction, &bucket, &deletion)??;
    let name = ObjectName { bucket: from.bucket.clone(), key: key.clone() };
    let mut description = ObjectDescription { lock: VersionLock::default(), ..version.description };
    description.public_in.take_if(|public_in| *public_in != from.bucket || !bucket.info.obeys_acls());
    let write = ObjectWrite { name, description, conditions: new_conditions.clone(), is_posted: false };
    let renamed = put(transaction, &write, (content, version.size), EventKind::Copy)?;

    if let Some(attributes) = attributes.filter(|own| modes::is_private(own.mode, FileAttributes::READ))
        && let Some(Object { key, entry, .. }) = Object::find(transaction, &bucket, key)?
    {
        transaction.put(key, &Entry { attributes: Some(attributes), ..entry })?;
    }
    Ok(renamed)
}

pub(crate) fn change(
    transaction: &mut IndexTransaction,
    name: &ObjectName,
    id: Option<VersionId>,
    change: &VersionChange,
) -> IndexResult<ObjectVersion> {
    let action = match change {
        VersionChange::Tags(Some(_)) => ObjectAction::PutObjectTagging,
        VersionChange::Tags(None) => ObjectAction::DeleteObjectTagging,
        VersionChange::Public(_) => ObjectAction::PutObjectAcl,
        VersionChange::Attributes(..) => ObjectAction::PutObject,
        VersionChange::LegalHold(_) => ObjectAction::PutObjectLegalHold,
        VersionChange::Retention { .. } => ObjectAction::PutObjectRetention,
    }
    .for_version(id.is_some());
    let bucket = &buckets::find_for(transaction, action, name)?;
    let (mut object, mut stored) = find_version(transaction, bucket, &name.key, id)?;
    let lock = stored.version.description.lock;
    if let VersionChange::Attributes(_, conditions) = change {
        check(conditions, Some(&stored))?;
        // Attributes such as the encoding or a wrapped key decide what a reader gets from the bytes.
        access::check_lock(transaction, (bucket, name), false, |bypasses| {
            lock.allows_removal(transaction.expiry, bypasses)
        })?;
        stored.version.patches = Some((stored.version.metageneration(), transaction.now_us()));
    }
    if !stored.version.is_delete_marker {
        let description = &mut stored.version.description;
        match *change {
            VersionChange::Tags(ref tags) => description.tags = tags.clone().unwrap_or_default(),
            VersionChange::Public(false) => description.public_in = None,
            VersionChange::Public(true) => {
                // Require read access, or a writer could read any object by making it public.
                let read = Need::of(ObjectAction::GetObject.for_version(id.is_some()), name);
                access::allow(transaction, Some(bucket), read)?;
                description.public_in = access::make_public(transaction, (bucket, name), action)?;
            }
            VersionChange::Attributes(ref attributes, _) => description.attributes.clone_from(attributes),
            _ if bucket.info.lock.is_none() => return Err(ObjectError::NoBucketLock.into()),
            VersionChange::LegalHold(is_on) => description.lock.legal_hold = Some(is_on),
            VersionChange::Retention { retention, bypasses_governance } => {
                access::check_lock(transaction, (bucket, name), bypasses_governance, |bypasses| {
                    lock.allows_retention(retention, transaction.expiry, bypasses)
                })?;
                description.lock.retention = retention;
            }
        }
        if stored.version.id == object.entry.newest.version.id {
            object.entry.newest = stored.clone();
        } else {
            transaction.put(records::older_version(&object.key, stored.version.generation), &stored)?;
        }
        transaction.put(object.key, &object.entry)?;
    }
    Ok(stored.version)
}
