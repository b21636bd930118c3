//! Answers the methods that describe files and directories.

use std::ops::Range;

use api::{FileAttributes, FileFault, FilePath, FileStatus, ObjectAction, ObjectError};

use super::call::{Call, describe};
use crate::{
    blocks,
    exception::Outcome,
    messages::{
        BlocksResult, ContentSummary, Flag, GetBlockLocations, GetListing, GetVisibleLength, Listing,
        ListingResult, LocatedBlocks, Number, PathAndNumber, QuotaUsage, Status, StatusResult, SummaryResult,
        Text, UsageResult,
    },
};

/// Number of entries in a page of a listing, as in HDFS.
const PAGE_ENTRIES: usize = 1_000;

/// Memory of a page without locations, in bytes. The locations of a page take about as much.
const PAGE_BYTES: usize = 2 << 20;

/// Memory up to which locations need no reservation, in bytes.
const FEW_LOCATIONS_BYTES: usize = 32 << 10;

const WHOLE_FILE: Range<u64> = 0..u64::MAX;

/// The value of a quota that is not set.
const NO_QUOTA: u64 = u64::MAX;

/// Returns the status of a path. A path below a file has none.
async fn find(call: &Call<'_>, path: &FilePath) -> Outcome<Option<FileStatus>> {
    match call.caller.files.status(path).await {
        Err(ObjectError::File(FileFault::BelowFile, _)) => Ok(None),
        found => Ok(found?),
    }
}

pub(crate) async fn file_info(call: &Call<'_>, path: Text) -> Outcome<StatusResult> {
    let status = find(call, &FilePath::parse(&path.text)?).await?;
    Ok(StatusResult { status: status.map(|status| describe(String::new(), status, call.replication())) })
}

async fn locate(
    call: &mut Call<'_>,
    path: &FilePath,
    status: &FileStatus,
    range: Range<u64>,
) -> Outcome<Option<LocatedBlocks>> {
    if status.content.is_some() {
        call.check_mode(path, status, FileAttributes::READ)?;
    }
    let bytes = blocks::memory_bytes(path, status, &range);
    if bytes > FEW_LOCATIONS_BYTES {
        call.reserve(bytes).await?;
    }
    Ok(call.locator().await?.for_reader(path, status, &range))
}

pub(crate) async fn located_file_info(call: &mut Call<'_>, path: Text) -> Outcome<StatusResult> {
    let path = FilePath::parse(&path.text)?;
    let Some(status) = find(call, &path).await? else { return Ok(StatusResult::default()) };
    let locations = locate(call, &path, &status, WHOLE_FILE).await?;
    Ok(StatusResult {
        status: Some(Status { locations, ..describe(String::new(), status, call.replication()) }),
    })
}

pub(crate) async fn block_locations(
    call: &mut Call<'_>,
    request: GetBlockLocations,
) -> Outcome<BlocksResult> {
    let (path, range) =
        (FilePath::parse(&request.path)?, request.offset..request.offset.saturating_add(request.length));
    let status = call.file(&path).await?;
    Ok(BlocksResult { locations: locate(call, &path, &status, range).await?.unwrap_or_default() })
}

pub(crate) async fn listing(call: &mut Call<'_>, request: GetListing) -> Outcome<ListingResult> {
    let path = FilePath::parse(&request.path)?;
    call.reserve(PAGE_BYTES).await?;
    let Some(mut page) = call.caller.files.list(&path, &request.after, PAGE_ENTRIES).await? else {
        return Ok(ListingResult::default());
    };
    let path_of = |name: &str| if name.is_empty() { path.clone() } else { path.join(name) };
    let mut locator = None;
    if request.needs_locations {
        let (mut bytes, mut count) = (0, 0);
        while let Some((name, status)) = page.entries.get(count).filter(|_| bytes < PAGE_BYTES) {
            (bytes, count) =
                (blocks::memory_bytes(&path_of(name), status, &WHOLE_FILE).saturating_add(bytes), count + 1);
        }
        page.is_truncated |= count < page.entries.len();
        page.entries.truncate(count);
        call.reserve(bytes.saturating_add(PAGE_BYTES)).await?;
        locator = Some(call.locator().await?);
    }
    let replication = call.replication();
    let (authorizer, principal) = (&call.caller.server.store.authorizer, &call.caller.principal);
    let entries = page.entries.into_iter().map(|(name, status)| {
        // Locations have tokens that open the bytes.
        let is_readable = status.attributes.permits(authorizer, principal, FileAttributes::READ);
        let locations =
            locator.as_ref().and_then(|locator| locator.for_reader(&path_of(&name), &status, &WHOLE_FILE));
        let without_blocks = || LocatedBlocks { size: status.size, ..LocatedBlocks::default() };
        let locations = locations.map(|all| if is_readable { all } else { without_blocks() });
        Status { locations, ..describe(name, status, replication) }
    });
    // Clients only ask whether entries remain.
    Ok(ListingResult {
        listing: Some(Listing { entries: entries.collect(), remaining: page.is_truncated.into() }),
    })
}

pub(crate) async fn content_summary(call: &Call<'_>, path: Text) -> Outcome<SummaryResult> {
    let api::FileSummary { files, directories, bytes } =
        call.caller.files.summary(&FilePath::parse(&path.text)?).await?;
    let used_bytes = bytes.saturating_mul(call.replication().into());
    Ok(SummaryResult {
        summary: ContentSummary {
            bytes,
            files,
            directories,
            quota: NO_QUOTA,
            used_bytes,
            space_quota: NO_QUOTA,
        },
    })
}

pub(crate) async fn quota_usage(call: &Call<'_>, path: Text) -> Outcome<UsageResult> {
    let ContentSummary { files, directories, quota, used_bytes, space_quota, .. } =
        content_summary(call, path).await?.summary;
    Ok(UsageResult { usage: QuotaUsage { names: files + directories, quota, used_bytes, space_quota } })
}

pub(crate) async fn block_size(call: &Call<'_>, path: Text) -> Outcome<Number> {
    Ok(Number { value: call.file(&FilePath::parse(&path.text)?).await?.attributes.block_bytes })
}

pub(crate) async fn is_file_closed(call: &Call<'_>, path: Text) -> Outcome<Flag> {
    Ok(Flag { value: call.file(&FilePath::parse(&path.text)?).await?.lease.is_none() })
}

/// Checks the access for the bits of a mode: 4 for reading, 2 for writing, and 1 for executing.
pub(crate) async fn check_access(call: &Call<'_>, request: PathAndNumber) -> Outcome<()> {
    let path = FilePath::parse(&request.path)?;
    let status = call
        .caller
        .files
        .status(&path)
        .await?
        .ok_or_else(|| FileFault::NotFound.with(format!("Path not found: {path}")))?;
    for (bit, action) in [(4, ObjectAction::ListBucket), (2, ObjectAction::PutObject)] {
        if request.number & bit != 0 {
            call.caller.files.check(action, &path, status.content.is_none()).await?;
        }
    }
    call.check_mode(&path, &status, (request.number & 7) as u16)
}

/// Returns the length of a block as the request states it, because [`block_locations`] gives exact lengths.
///
/// Go's client asks for the last block of an open file.
pub(super) async fn visible_length(_: &Call<'_>, request: GetVisibleLength) -> Outcome<Number> {
    Ok(Number { value: request.block.size })
}
