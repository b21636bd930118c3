//! Answers WebHDFS's operations on names and attributes. Each calls a method of `ClientProtocol`.

#![allow(clippy::unused_async, reason = "all operations have the same form")]

use api::CallId;
use bytes::Bytes;
use core_types::Error;
use futures_util::{StreamExt, stream};
use protocol_common::{HttpResponse, ResponseBody, ResponseHead};
use serde_json::json;

use super::{
    json,
    request::{Request, invalid},
};
use crate::{
    exception::{self, Exception, Outcome},
    messages::{
        Concat, Delete, GetBlockLocations, GetListing, Listing, LocatedBlocks, Mkdirs, PathAndNumber, Rename,
        SetOwner, SetPermission, SetTimes,
    },
    methods::{Call, changes, cluster, reads},
};

fn not_found(path: &str) -> Exception {
    Exception::new(exception::NOT_FOUND, format!("File does not exist: {path}"))
}

pub(super) async fn status(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let status =
        reads::file_info(call, request.argument()).await?.status.ok_or_else(|| not_found(&request.path))?;
    Ok(json::text_response(format!(r#"{{"FileStatus":{}}}"#, json::status(&status))))
}

async fn page(call: &mut Call<'_>, path: &str, after: &str) -> Outcome<Listing> {
    let request = GetListing { path: path.to_owned(), after: after.to_owned(), needs_locations: false };
    reads::listing(call, request).await?.listing.ok_or_else(|| not_found(path))
}

pub(super) async fn list_page(call: &mut Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let Listing { entries, remaining } =
        page(call, &request.path, request.text("startafter").unwrap_or_default()).await?;
    let listing = format!(r#"{{"FileStatuses":{{"FileStatus":[{}]}}}}"#, json::statuses(&entries));
    Ok(json::text_response(format!(
        r#"{{"DirectoryListing":{{"partialListing":{listing},"remainingEntries":{remaining}}}}}"#
    )))
}

/// Sends a whole directory. Reads the next page when the client has taken the earlier one.
pub(super) async fn list(call: &mut Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    const END: &str = "]}}";
    let next_name =
        |page: &Listing| page.entries.last().filter(|_| page.remaining > 0).map(|last| last.name.clone());
    let first = page(call, &request.path, "").await?;
    let start = format!(r#"{{"FileStatuses":{{"FileStatus":[{}"#, json::statuses(&first.entries));
    let Some(after) = next_name(&first) else { return Ok(json::text_response(start + END)) };
    let rest = stream::try_unfold(
        (call.caller.clone(), request.path.clone(), Some(after)),
        move |(caller, path, after)| async move {
            let Some(after) = after else { return Ok(None) };
            let mut call = Call { caller: &caller, outbox: None, id: CallId::default(), memory: None };
            let page =
                page(&mut call, &path, &after).await.map_err(|exception| Error::busy(exception.message))?;
            let text = format!(
                "{}{}",
                if page.entries.is_empty() { "" } else { "," },
                json::statuses(&page.entries)
            );
            Ok(Some((Bytes::from(text), (caller, path, next_name(&page)))))
        },
    );
    let all = stream::iter([Ok(start.into())]).chain(rest).chain(stream::iter([Ok(END.into())]));
    Ok(HttpResponse::new(ResponseBody::from_source(all.boxed()))
        .with_header("content-type", json::CONTENT_TYPE))
}

pub(super) async fn summary(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let it = reads::content_summary(call, request.argument()).await?.summary;
    Ok(json::response(&json!({ "ContentSummary": {
        "directoryCount": it.directories, "fileCount": it.files, "length": it.bytes, "spaceConsumed": it.used_bytes,
        "quota": -1, "spaceQuota": -1, "typeQuota": {}, "ecPolicy": "",
    } })))
}

pub(super) async fn quota_usage(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let it = reads::quota_usage(call, request.argument()).await?.usage;
    Ok(json::response(&json!({ "QuotaUsage": {
        "fileAndDirectoryCount": it.names, "spaceConsumed": it.used_bytes, "quota": -1, "spaceQuota": -1, "typeQuota": {},
    } })))
}

async fn locations(call: &mut Call<'_>, request: &Request) -> Outcome<LocatedBlocks> {
    let (offset, length) =
        (request.value("offset")?.unwrap_or(0), request.value("length")?.unwrap_or(u64::MAX));
    Ok(reads::block_locations(call, GetBlockLocations { path: request.path.clone(), offset, length })
        .await?
        .locations)
}

pub(super) async fn block_locations(call: &mut Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let blocks = json::array(&locations(call, request).await?.blocks, json::block_location);
    Ok(json::text_response(format!(r#"{{"BlockLocations":{{"BlockLocation":{blocks}}}}}"#)))
}

pub(super) async fn located_blocks(call: &mut Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let LocatedBlocks { size, blocks, is_open, last, .. } = locations(call, request).await?;
    let (blocks, last) =
        (json::array(&blocks, json::located_block), json!(last.as_ref().map(json::located_block)));
    let file = format!(r#""fileLength":{size},"isUnderConstruction":{is_open},"isLastBlockComplete":true"#);
    Ok(json::text_response(format!(
        r#"{{"LocatedBlocks":{{{file},"locatedBlocks":{blocks},"lastLocatedBlock":{last}}}}}"#
    )))
}

pub(super) async fn check_access(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let number = match request.required("fsaction")?.as_bytes() {
        [read @ (b'r' | b'-'), write @ (b'w' | b'-'), b'x' | b'-'] => {
            4 * u64::from(*read == b'r') + 2 * u64::from(*write == b'w')
        }
        _ => return Err(invalid("fsaction", "it must match [r-][w-][x-]")),
    };
    reads::check_access(call, PathAndNumber { path: request.path.clone(), number }).await.map(json::nothing)
}

pub(super) async fn home(_: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    Ok(json::response(&json!({ "Path": format!("/user/{}", request.user) })))
}

pub(super) async fn trash(_: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    Ok(json::response(&json!({ "Path": format!("/user/{}/.Trash", request.user) })))
}

pub(super) async fn defaults(call: &Call<'_>, _: &Request) -> Outcome<HttpResponse> {
    let it = cluster::defaults(call, ()).await?.defaults;
    Ok(json::response(&json!({ "FsServerDefaults": {
        "blockSize": it.block_bytes, "bytesPerChecksum": it.bytes_per_checksum, "writePacketSize": it.packet_bytes,
        "replication": it.replication, "fileBufferSize": it.buffer_bytes, "checksumType": it.checksum_kind,
        "encryptDataTransfer": false, "trashInterval": 0, "keyProviderUri": "", "defaultStoragePolicyId": 0,
    } })))
}

pub(super) async fn space(call: &Call<'_>, _: &Request) -> Outcome<HttpResponse> {
    let it = cluster::space(call, ()).await?;
    Ok(json::response(
        &json!({ "FsStatus": { "capacity": it.total_bytes, "used": it.used_bytes, "remaining": it.free_bytes } }),
    ))
}

/// Says that the server issues no token, as HDFS does without Kerberos.
pub(super) async fn no_token(_: &Call<'_>, _: &Request) -> Outcome<HttpResponse> {
    Ok(json::response(&json!({ "Token": null })))
}

pub(super) async fn mkdirs(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    changes::mkdirs(
        call,
        Mkdirs { path: request.path.clone(), mode: request.mode(0o755)?, makes_parents: true },
    )
    .await
    .map(json::flag)
}

pub(super) async fn rename(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let (from, to) = (request.path.clone(), request.required("destination")?.to_owned());
    let rename = Rename { from, to, overwrites: request.lists("renameoptions", "OVERWRITE") };
    match request.text("renameoptions") {
        Some(_) => changes::rename2(call, rename).await.map(json::nothing),
        None => changes::rename(call, rename).await.map(json::flag),
    }
}

pub(super) async fn set_permission(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    changes::set_permission(call, SetPermission { path: request.path.clone(), mode: request.mode(0o755)? })
        .await
        .map(json::nothing)
}

pub(super) async fn set_owner(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let [owner, group] = ["owner", "group"].map(|name| request.text(name).map(str::to_owned));
    if owner.is_none() && group.is_none() {
        return Err(invalid("owner", "both owner and group are empty"));
    }
    changes::set_owner(call, SetOwner { path: request.path.clone(), owner, group }).await.map(json::nothing)
}

pub(super) async fn set_times(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let time = |name| request.value::<i64>(name).map(|time| time.unwrap_or(-1).cast_unsigned());
    let times = SetTimes {
        path: request.path.clone(),
        modified_ms: time("modificationtime")?,
        accessed_ms: time("accesstime")?,
    };
    changes::set_times(call, times).await.map(json::nothing)
}

pub(super) async fn set_replication(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let number =
        request.value::<std::num::NonZeroU16>("replication")?.map_or(0, |number| number.get().into());
    changes::set_replication(call, PathAndNumber { path: request.path.clone(), number }).await.map(json::flag)
}

pub(super) async fn truncate(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let number = request.value("newlength")?.ok_or_else(|| invalid("newlength", "it is missing"))?;
    changes::truncate(call, PathAndNumber { path: request.path.clone(), number }).await.map(json::flag)
}

pub(super) async fn concat(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let sources = request.required("sources")?.split(',').map(str::to_owned).collect();
    changes::concat(call, Concat { target: request.path.clone(), sources }).await.map(json::nothing)
}

pub(super) async fn delete(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    changes::delete(call, Delete { path: request.path.clone(), is_recursive: request.is_set("recursive")? })
        .await
        .map(json::flag)
}
