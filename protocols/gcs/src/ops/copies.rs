//! Copies, composes and moves objects. The new object shares the bytes of its sources, so each takes one step.

use api::{
    FoundObject, ObjectAction, ObjectDeletion, ObjectDescription, ObjectName, ObjectWrite, WriteConditions,
};
use protocol_common::http_text;
use serde_json::{Value, json};

use crate::{
    call::{Call, Reply},
    conditions,
    failure::{Outcome, invalid},
    hashes::{self, Hashes},
    refusals,
    request::new_name,
    resource::{self, COMPONENT_COUNT},
};

/// Maximum number of sources of a composition.
const MAX_SOURCES: usize = 32;

/// Returns the write of a new object without attributes, if the client may write it.
async fn new_write(call: &mut Call, target: &ObjectName) -> Outcome<ObjectWrite> {
    let name = new_name(&target.bucket, &target.key)?;
    call.allow_early(ObjectAction::PutObject, &name).await?;
    Ok(ObjectWrite { name, conditions: conditions::of_write(&call.request)?, ..ObjectWrite::default() })
}

/// Returns a source of `write`, if the conditions are true for it.
async fn find_source(
    call: &mut Call,
    write: &mut ObjectWrite,
    (name, generation): (&ObjectName, Option<u64>),
    conditions: &WriteConditions,
) -> Outcome<FoundObject> {
    let found = call.find(name, generation).await?;
    match generation {
        // In a bucket with versions, this generation need not be the one that the write replaces.
        Some(_) if found.is_versioned => conditions::check(conditions, &found.version)?,
        _ => conditions::add_source(write, name, conditions, &found.version)?,
    }
    Ok(found)
}

pub(super) async fn copy(call: &mut Call, source: &ObjectName, target: &ObjectName) -> Outcome<Value> {
    let (mut write, fields) = (new_write(call, target).await?, call.json().await?);
    let found = find_source(
        call,
        &mut write,
        (source, call.request.number("sourceGeneration")?),
        &conditions::of_source(&call.request)?,
    )
    .await?;
    let ObjectDescription { etag, checksum, mut attributes, upload, .. } = found.version.description;
    // Clients send the name of the destination even if they change nothing.
    if resource::FIELDS
        .iter()
        .map(|(field, _)| *field)
        .chain(["metadata"])
        .any(|field| field != "storageClass" && !fields[field].is_null())
    {
        resource::clear(&mut attributes);
    }
    resource::patch(&mut attributes, &fields)?;
    write.description =
        ObjectDescription { etag, checksum, attributes, upload, ..ObjectDescription::default() };
    let version = call.objects.copy(write, found.content, found.version.size).await?;
    Ok(call.describe(target, &version))
}

pub(super) async fn rewrite(call: &mut Call, source: &ObjectName, target: &ObjectName) -> Outcome<Reply> {
    let object = copy(call, source, target).await?;
    let size = &object["size"];
    Ok(Reply::ok(
        &json!({ "kind": "storage#rewriteResponse", "totalBytesRewritten": size, "objectSize": size, "done": true, "resource": object }),
    ))
}

pub(super) async fn rename(call: &mut Call, source: ObjectName, target: &ObjectName) -> Outcome<Reply> {
    let write = new_write(call, target).await?;
    if source == *target {
        return Err(invalid("Source and destination object names must be different."));
    }
    let mut conditions = conditions::of_source(&call.request)?;
    // Only the live generation can be moved.
    if let Some(generation) = call.request.number("sourceGeneration")?
        && conditions.generation.equals.replace(generation).is_some_and(|other| other != generation)
    {
        return Err(api::ObjectError::ConditionFailed.into());
    }
    let version = call.objects.rename((source, conditions), (write.name.key, write.conditions)).await?;
    Ok(Reply::ok(&call.describe(target, &version)))
}

/// Reads a generation in JSON, where it may be a string or a number.
fn generation_in(value: &Value) -> Outcome<Option<u64>> {
    resource::text_in("a generation", value)?
        .map(|text| http_text::number(&text).ok_or_else(|| invalid("Invalid generation.")))
        .transpose()
}

pub(super) async fn compose(call: &mut Call, target: &ObjectName) -> Outcome<Reply> {
    let (mut write, fields) = (new_write(call, target).await?, call.json().await?);
    refusals::check_fields(&fields)?;
    resource::patch(&mut write.description.attributes, &fields["destination"])?;
    let sources =
        fields["sourceObjects"].as_array().filter(|sources| (1..=MAX_SOURCES).contains(&sources.len()));
    let sources = sources
        .ok_or_else(|| invalid(format!("The number of source components must be 1 to {MAX_SOURCES}.")))?;
    call.keep_memory(sources.len() * 2 * api::INLINE_OBJECT_BYTES as usize).await?;
    let (mut contents, mut crcs, mut count) = (Vec::new(), Vec::new(), 0_u32);
    let (deletes_sources, mut deletions) = (fields["deleteSourceObjects"] == true, Vec::new());
    for source in sources {
        let name = new_name(&target.bucket, source["name"].as_str().unwrap_or_default())?;
        let mut conditions = WriteConditions::default();
        conditions.generation.equals = generation_in(&source["objectPreconditions"]["ifGenerationMatch"])?;
        let found =
            find_source(call, &mut write, (&name, generation_in(&source["generation"])?), &conditions)
                .await?;
        if deletes_sources && name != *target {
            // A source that changes in the meantime stays.
            let conditions = conditions::unchanged(&found.version);
            deletions.push(ObjectDeletion { key: name.key, conditions, ..ObjectDeletion::default() });
        }
        count = count.saturating_add(resource::components(&found.version)).min(i32::MAX as u32);
        crcs.push((hashes::crc_in(found.version.description.checksum.as_ref()), found.version.size));
        contents.push((found.content, found.version.size));
    }
    let (first_crc, expected) = (crcs[0].0, Hashes::in_resource(&fields["destination"])?.crc);
    let hashes = Hashes { crc: hashes::combined_crc(crcs.into_iter()), md5: None };
    // Python's client sends the hashes of the object that is replaced, and gcloud those of the first source.
    if fields["destination"]["generation"].is_null() && expected != first_crc {
        hashes.check(&Hashes { crc: expected, md5: None })?;
    }
    hashes.describe(&mut write.description, call.server.setup.entropy.uuid());
    write.description.attributes.insert(COMPONENT_COUNT.to_owned(), count.to_string());
    let version = call.objects.compose(write, contents, deletions).await?;
    Ok(Reply::ok(&call.describe(target, &version)))
}
