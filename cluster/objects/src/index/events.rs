//! Adds the events of a bucket to the transactions that change its objects. The outbox delivers them (ADR 85).
//!
//! The key of a record is `BUCKET/KEY`, so the events of an object stay in order. Its value is the JSON of Amazon's
//! "Event message structure", version 2.1.

use std::cell::LazyCell;

use api::{EventKind, EventRule, FileFault, ObjectName, ObjectVersion, VersionId};
use core_types::Error;
use outbox::RecordError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::transaction::{IndexError, IndexResult, IndexTransaction, decode};
use crate::records::{self, Bucket, Entry, NAME_AT};

/// Maximum size of the undelivered events for one partition, in bytes. Further changes then fail as busy.
const MAX_WAITING_BYTES: usize = 64 << 20;
/// Maximum number of entries below a directory whose rename or deletion causes events.
/// One commit holds all events.
const MAX_DIRECTORY_ENTRIES: usize = 5_000;
/// The bytes that are escaped in the key of an event. A space becomes a plus.
const IN_KEY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/').remove(b' ');

/// Returns a key as an event shows it.
fn encoded_key(key: &str) -> String {
    utf8_percent_encode(key, IN_KEY).to_string().replace(' ', "+")
}

/// Returns the texts with which a filter is compared. Amazon takes the encoded key, and MinIO the key itself.
fn filtered_forms(key: &str) -> [String; 2] {
    [encoded_key(key), key.to_owned()]
}

pub(crate) fn rules_of(transaction: &IndexTransaction, bucket: &Bucket) -> IndexResult<Vec<EventRule>> {
    if !bucket.has_events {
        return Ok(Vec::new());
    }
    Ok(transaction.get(&records::event_rules(bucket.root))?.unwrap_or_default())
}

/// Returns the rules of a bucket that select this kind of event. The caller must have checked the bucket's record.
fn rules_for(
    transaction: &IndexTransaction,
    bucket: Option<&Bucket>,
    kind: EventKind,
) -> IndexResult<Vec<EventRule>> {
    let mut rules = bucket.map(|bucket| rules_of(transaction, bucket)).transpose()?.unwrap_or_default();
    rules.retain(|rule| rule.events.iter().any(|pattern| kind.matches(pattern)));
    Ok(rules)
}

/// Adds the event for a version that was added or removed.
pub(super) fn of_version(
    transaction: &mut IndexTransaction,
    (bucket, name): (&Bucket, &ObjectName),
    kind: EventKind,
    version: &ObjectVersion,
) -> IndexResult<()> {
    let rules = rules_for(transaction, Some(bucket), kind)?;
    add(transaction, &rules, name, kind, version)
}

/// Adds the event for a file. Skips a file that is open for writing, unless the event is a deletion.
pub(super) fn of_file(
    transaction: &mut IndexTransaction,
    name: &ObjectName,
    kind: EventKind,
    entry: &Entry,
) -> IndexResult<()> {
    let rules = rules_for(transaction, transaction.get(&records::bucket(&name.bucket))?.as_ref(), kind)?;
    add_of_file(transaction, &rules, name, kind, entry)
}

/// Adds an event for each file below the directory `id`. `name` is the directory's old or new key prefix.
pub(super) fn of_directory(
    transaction: &mut IndexTransaction,
    name: &ObjectName,
    kind: EventKind,
    id: u128,
) -> IndexResult<()> {
    let mut rules = rules_for(transaction, transaction.get(&records::bucket(&name.bucket))?.as_ref(), kind)?;
    let forms = filtered_forms(&name.key);
    rules
        .retain(|rule| forms.iter().any(|key| rule.prefix.starts_with(key) || key.starts_with(&rule.prefix)));
    let mut directories = Vec::from_iter((!rules.is_empty()).then(|| (id, name.key.clone())));
    let mut room = MAX_DIRECTORY_ENTRIES;
    while let Some((id, path)) = directories.pop() {
        let prefix = records::entry(id, &[]);
        // Conflict with transactions that add a file meanwhile, because such a file would get no event.
        transaction.check_prefix(&prefix);
        let entries = transaction.scan(&prefix, &[])?.take(room + 1).collect::<IndexResult<Vec<_>>>()?;
        room = room.checked_sub(entries.len()).ok_or_else(|| {
            FileFault::Impossible.with(format!(
                "The bucket of /{name} has rules for events, so a rename or deletion may have at most {MAX_DIRECTORY_ENTRIES} entries. \
                 Do it in parts, or remove the rules"
            ))
        })?;
        for (key, value) in entries.into_iter().filter(|(key, _)| key.len() > NAME_AT) {
            let key = format!("{path}{}", String::from_utf8_lossy(&key[NAME_AT..]));
            if key.ends_with('/') {
                directories.push((decode(&value)?, key));
            } else {
                add_of_file(
                    transaction,
                    &rules,
                    &ObjectName { bucket: name.bucket.clone(), key },
                    kind,
                    &decode(&value)?,
                )?;
            }
        }
    }
    Ok(())
}

fn add_of_file(
    transaction: &mut IndexTransaction,
    rules: &[EventRule],
    name: &ObjectName,
    kind: EventKind,
    entry: &Entry,
) -> IndexResult<()> {
    if entry.lease.is_some() && kind != EventKind::Delete {
        return Ok(());
    }
    add(transaction, rules, name, kind, &entry.newest.version)
}

/// Adds one record to each topic that has a rule for this key.
fn add(
    transaction: &mut IndexTransaction,
    rules: &[EventRule],
    name: &ObjectName,
    kind: EventKind,
    version: &ObjectVersion,
) -> IndexResult<()> {
    let (mut topics, forms) = (Vec::new(), LazyCell::new(|| filtered_forms(&name.key)));
    let matches = |rule: &&EventRule| {
        forms.iter().any(|key| key.starts_with(&rule.prefix) && key.ends_with(&rule.suffix))
    };
    for rule in rules.iter().filter(matches) {
        if topics.contains(&rule.partitions.0) {
            continue;
        }
        topics.push(rule.partitions.0);
        let value = message(transaction, rule, name, kind, version).to_string();
        let key = name.to_string();
        outbox::add_keyed_record(
            &mut transaction.kv,
            rule.partitions,
            (key.as_bytes(), value.as_bytes()),
            MAX_WAITING_BYTES,
        )
        .map_err(|cause| match cause {
            RecordError::Transaction(cause) => IndexError::from(cause),
            cause => Error::busy(format!("cannot add an event for the topic {}: {cause}", rule.topic)).into(),
        })?;
    }
    Ok(())
}

fn message(
    transaction: &IndexTransaction,
    rule: &EventRule,
    name: &ObjectName,
    kind: EventKind,
    version: &ObjectVersion,
) -> Value {
    let caller = &transaction.caller;
    let time = jiff::Timestamp::from_microsecond(transaction.now_us() as i64).unwrap_or_default();
    // Two changes of a key conflict, so the later change has a later snapshot.
    // The work counter orders the events within one transaction.
    let sequencer = format!("{:016X}{:08X}", transaction.kv.snapshot_timestamp(), transaction.work());
    let mut object = json!({ "key": encoded_key(&name.key), "sequencer": sequencer });
    if kind.matches("s3:ObjectCreated:*") {
        object["size"] = version.size.into();
        object["eTag"] = version.description.etag.as_str().into();
    }
    if version.id != VersionId::NULL {
        object["versionId"] = format!("{:032x}", version.id.0).into();
    }
    json!({ "Records": [{
        "eventVersion": "2.1",
        "eventSource": "aws:s3",
        "awsRegion": rule.region,
        "eventTime": format!("{time:.3}"),
        "eventName": kind.name(),
        "userIdentity": { "principalId": caller.principal.user_name().unwrap_or("Anonymous") },
        "requestParameters": { "sourceIPAddress": caller.address.to_canonical().to_string() },
        "responseElements": { "x-amz-request-id": "", "x-amz-id-2": "" },
        "s3": {
            "s3SchemaVersion": "1.0",
            "configurationId": rule.id,
            "bucket": {
                "name": name.bucket,
                "ownerIdentity": { "principalId": "holdfast" },
                "arn": format!("arn:aws:s3:::{}", name.bucket),
            },
            "object": object,
        },
    }] })
}
