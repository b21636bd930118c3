//! Describes, changes and deletes one object.

use api::{ObjectAction, ObjectDeletion, ObjectError, ObjectName, VersionChange, WriteConditions};
use http::Method;

use crate::{
    call::{Call, Reply},
    conditions,
    failure::{Outcome, not_found, unavailable},
    resource,
};

/// Number of times that a change is tried while others change the object too.
const ATTEMPTS: usize = 20;

pub(super) async fn get(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    let version = call.find(name, call.request.number("generation")?).await?.version;
    conditions::check_object_read(&call.request, &version)?;
    Ok(Reply::ok(&call.describe(name, &version)))
}

/// Answers PATCH, and PUT, which replaces all fields.
pub(super) async fn change(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    call.allow_early(ObjectAction::PutObject, name).await?;
    let (generation, conditions, fields) =
        (call.request.number("generation")?, conditions::of_write(&call.request)?, call.json().await?);
    for _ in 0..ATTEMPTS {
        let version = call.find(name, generation).await?.version;
        conditions::check(&conditions, &version)?;
        let mut attributes = version.description.attributes.clone();
        if call.request.method == Method::PUT {
            resource::clear(&mut attributes);
        }
        resource::patch(&mut attributes, &fields)?;
        let change = VersionChange::Attributes(attributes, conditions::unchanged(&version));
        match call.objects.change_version(name, generation.map(|_| version.id), change).await {
            Err(ObjectError::ConditionFailed) => {}
            changed => return Ok(Reply::ok(&call.describe(name, &changed?))),
        }
    }
    Err(unavailable("Too many clients change this object."))
}

pub(super) async fn delete(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    call.allow_early(ObjectAction::DeleteObject, name).await?;
    let conditions = WriteConditions { etag: Some("*".to_owned()), ..conditions::of_write(&call.request)? };
    let mut deletion =
        ObjectDeletion { key: name.key.clone(), conditions, hides_older: true, ..ObjectDeletion::default() };
    if let Some(generation) = call.request.number("generation")? {
        let version = call.find_for(ObjectAction::DeleteObject, name, Some(generation)).await?.version;
        conditions::check(&deletion.conditions, &version)?;
        deletion.conditions.generation = conditions::unchanged(&version).generation;
        deletion.version = Some(version.id);
    }
    match call.objects.delete(&name.bucket, vec![deletion]).await?.pop() {
        Some(Err(ObjectError::NoObject)) => Err(not_found(format!("No such object: {name}"))),
        Some(Err(error)) => Err(error.into()),
        Some(Ok(_)) | None => Ok(Reply::no_content()),
    }
}
