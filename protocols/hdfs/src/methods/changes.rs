//! Answers the methods that change names, attributes and closed files.

use api::{
    AttributeChange, FileChange, FileFault, FilePath, ObjectAction, ObjectError, ObjectResult, RenameMode,
};

use super::call::{Call, short};
use crate::{
    exception::Outcome,
    messages::{Concat, Delete, Flag, Mkdirs, PathAndNumber, Rename, SetOwner, SetPermission, SetTimes},
};

/// The value with which a client leaves a time unchanged.
const NO_TIME: u64 = u64::MAX;

/// Returns whether a change has succeeded. The older methods of HDFS report these faults by `false`.
fn has_succeeded<T>(outcome: ObjectResult<T>, faults: &[FileFault]) -> Outcome<Flag> {
    match outcome {
        Err(ObjectError::File(fault, _)) if faults.contains(&fault) => Ok(Flag { value: false }),
        outcome => Ok(outcome.map(|_| Flag { value: true })?),
    }
}

pub(crate) async fn mkdirs(call: &Call<'_>, Mkdirs { path, mode, makes_parents }: Mkdirs) -> Outcome<Flag> {
    let change =
        FileChange::MakeDirectory { path: FilePath::parse(&path)?, mode: mode.stored(), makes_parents };
    has_succeeded(call.change(change).await, &[])
}

pub(crate) async fn rename(call: &Call<'_>, Rename { from, to, .. }: Rename) -> Outcome<Flag> {
    let change =
        FileChange::Rename(FilePath::parse(&from)?, FilePath::parse(&to)?, RenameMode::IntoDirectory);
    has_succeeded(call.change(change).await, &[FileFault::NotFound, FileFault::Exists, FileFault::Impossible])
}

pub(crate) async fn rename2(call: &Call<'_>, Rename { from, to, overwrites }: Rename) -> Outcome<()> {
    let mode = if overwrites { RenameMode::Overwrite } else { RenameMode::Keep };
    Ok(call
        .change(FileChange::Rename(FilePath::parse(&from)?, FilePath::parse(&to)?, mode))
        .await
        .map(drop)?)
}

pub(crate) async fn delete(call: &Call<'_>, Delete { path, is_recursive }: Delete) -> Outcome<Flag> {
    let change = FileChange::Delete { path: FilePath::parse(&path)?, is_recursive };
    has_succeeded(call.change(change).await, &[FileFault::NotFound, FileFault::Impossible])
}

/// Returns `true`, which says that the client need not wait for the truncation.
pub(crate) async fn truncate(
    call: &Call<'_>,
    PathAndNumber { path, number }: PathAndNumber,
) -> Outcome<Flag> {
    has_succeeded(call.change(FileChange::Truncate(FilePath::parse(&path)?, number)).await, &[])
}

pub(crate) async fn concat(call: &Call<'_>, Concat { target, sources }: Concat) -> Outcome<()> {
    let sources = sources.iter().map(|source| FilePath::parse(source)).collect::<Result<_, _>>()?;
    Ok(call.change(FileChange::Concat(FilePath::parse(&target)?, sources)).await.map(drop)?)
}

async fn set_attributes(call: &Call<'_>, path: &str, change: AttributeChange) -> Outcome<()> {
    Ok(call.change(FileChange::SetAttributes(FilePath::parse(path)?, change)).await.map(drop)?)
}

pub(crate) async fn set_permission(
    call: &Call<'_>,
    SetPermission { path, mode }: SetPermission,
) -> Outcome<()> {
    set_attributes(call, &path, AttributeChange { mode: Some(mode.stored()), ..AttributeChange::default() })
        .await
}

pub(crate) async fn set_owner(call: &Call<'_>, SetOwner { path, owner, group }: SetOwner) -> Outcome<()> {
    let (owner, group) = (owner.map(short).transpose()?, group.map(short).transpose()?);
    set_attributes(call, &path, AttributeChange { owner, group, ..AttributeChange::default() }).await
}

pub(crate) async fn set_times(
    call: &Call<'_>,
    SetTimes { path, modified_ms, accessed_ms }: SetTimes,
) -> Outcome<()> {
    let [modified_us, accessed_us] =
        [modified_ms, accessed_ms].map(|ms| (ms != NO_TIME).then_some(ms.saturating_mul(1_000)));
    set_attributes(call, &path, AttributeChange { modified_us, accessed_us, ..AttributeChange::default() })
        .await
}

/// Returns whether the path is a file. Its number of copies stays, as its status then shows. Spark and MapReduce ask for
/// more copies of their programs, and must not fail.
pub(crate) async fn set_replication(call: &Call<'_>, request: PathAndNumber) -> Outcome<Flag> {
    let path = FilePath::parse(&request.path)?;
    let is_file = call.caller.files.status(&path).await?.is_some_and(|status| status.content.is_some());
    if is_file {
        call.caller.files.check(ObjectAction::PutObject, &path, false).await?;
    }
    Ok(Flag { value: is_file })
}
