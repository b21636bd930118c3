//! Answers the operations that read or write the bytes of a file.

use std::time::Duration;

use api::{CallId, FileAttributes, FileChange, FileLease, FilePath};
use bytes::Bytes;
use core_types::{hex_digits, to_hex};
use http::StatusCode;
use md5::{Digest, Md5};
use protocol_common::{HttpResponse, ResponseBody, ResponseHead, UploadBatch, UploadFault};
use runtime::Clock;
use serde_json::json;

use super::{json, request::Request};
use crate::{
    exception::{self, Exception, Outcome},
    messages::{Append, Create},
    methods::{Call, writers},
    packet::CHECKED_BYTES,
    pieces::Pieces,
    server::Caller,
};

/// Number of bytes after which a write is flushed. They fill one chunk.
const FLUSH_BYTES: usize = 64_000_000;

/// Time after which a write is flushed, and its lease is renewed.
const FLUSH_INTERVAL: Duration = Duration::from_secs(20);

/// Time for which a client may send no bytes. It keeps one request open as long as its program writes the file.
const IDLE_LIMIT: Duration = Duration::from_secs(3_600);

/// Returns the redirect to the same URL with `data=true`, unless the request has this parameter.
fn redirect(request: &Request) -> Outcome<Option<HttpResponse>> {
    if request.is_set("data")? {
        return Ok(None);
    }
    let location = format!("{}&data=true", request.url);
    Ok(Some(match request.is_set("noredirect")? {
        true => json::response(&json!({ "Location": location })),
        false => {
            json::nothing(()).with_status(StatusCode::TEMPORARY_REDIRECT).with_header("location", location)
        }
    }))
}

pub(super) async fn open(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let (offset, length): (u64, u64) =
        (request.value("offset")?.unwrap_or(0), request.value("length")?.unwrap_or(u64::MAX));
    let file = call.readable_file(&FilePath::parse(&request.path)?).await?;
    if offset > file.size {
        return Err(Exception::new(
            exception::IO,
            format!("Offset={offset} out of the range [0, {}); OPEN, path={}", file.size, request.path),
        ));
    }
    if let Some(response) = redirect(request)? {
        return Ok(response);
    }
    let length = length.min(file.size - offset);
    let Caller { server, principal, files, .. } = call.caller.clone();
    let memory = server.transfer_memory.of(principal.user_name());
    let open = move |range| files.read(file.content.unwrap_or_default(), range);
    Ok(HttpResponse::new(
        ResponseBody::download(server.downloads.clone(), memory, offset..offset + length, open).await?,
    )
    .with_header("content-length", length)
    .with_header("content-type", "application/octet-stream")
    .with_header("x-content-type-options", "nosniff"))
}

/// Returns a name under which this request alone holds a lease.
fn holder(call: &Call<'_>) -> String {
    "webhdfs-".chars().chain(hex_digits(&call.id.client)).collect()
}

pub(super) async fn create(call: &Call<'_>, request: &mut Request) -> Outcome<HttpResponse> {
    if request.lists("createflag", "append") {
        return Err(Exception::refusal("the flag APPEND in CREATE; use the operation APPEND"));
    }
    let overwrites = request.is_set("overwrite")? || request.lists("createflag", "overwrite");
    let may_be_new = request.text("createflag").is_none() || request.lists("createflag", "create");
    let create = Create {
        path: FilePath::parse(&request.path)?.to_string(),
        mode: request.mode(0o644)?,
        holder: holder(call),
        flags: if overwrites { writers::OVERWRITE } else { 0 } | if may_be_new { writers::CREATE } else { 0 },
        makes_parents: request.value("createparent")?.unwrap_or(true),
        block_bytes: request.value("blocksize")?.unwrap_or(FileAttributes::DEFAULT_BLOCK_BYTES),
        erasure_coding: String::new(),
    };
    if let Some(response) = redirect(request)? {
        return Ok(response);
    }
    let batch = UploadBatch::new(call.caller.reserve_transfer().await?, &call.caller.server.uploads);
    // The old file stays until all bytes have arrived. So an upload that fails or comes late cannot empty it.
    let new = writers::new_file(call, create)?;
    let staged = call.caller.files.change(call.id, FileChange::Stage(new.clone())).await?;
    let file = OpenFile::new(call, staged.and_then(|status| status.lease).unwrap_or_default());
    file.receive(request, batch, |lease| FileChange::Publish(lease, new)).await?;
    Ok(json::nothing(()).with_status(StatusCode::CREATED))
}

pub(super) async fn append(call: &Call<'_>, request: &mut Request) -> Outcome<HttpResponse> {
    if let Some(response) = redirect(request)? {
        return Ok(response);
    }
    let batch = UploadBatch::new(call.caller.reserve_transfer().await?, &call.caller.server.uploads);
    let lease = writers::append(call, Append { path: request.path.clone(), holder: holder(call) })
        .await?
        .status
        .file_id;
    OpenFile::new(call, lease)
        .receive(request, batch, |lease| FileChange::Close(lease, 0))
        .await
        .map(json::nothing)
}

/// A file that a request has opened. It is closed even if the request is dropped.
struct OpenFile {
    caller: Caller,
    /// Id of the call that closes the file.
    id: CallId,
    lease: FileLease,
    is_closed: bool,
}

impl OpenFile {
    fn new(call: &Call<'_>, id: u64) -> OpenFile {
        OpenFile {
            caller: call.caller.clone(),
            id: CallId { number: 1, ..call.id },
            lease: FileLease { holder: holder(call), id },
            is_closed: false,
        }
    }

    /// Appends the body of the request, and closes the file with the change that `close` returns.
    async fn receive(
        mut self,
        request: &mut Request,
        mut batch: UploadBatch,
        close: impl FnOnce(FileLease) -> FileChange,
    ) -> Outcome<()> {
        let (files, clock) = (&self.caller.files, &self.caller.server.setup.clock);
        let (mut appender, mut unflushed, mut flushed_at) =
            (files.appender(&self.lease, None).await?, 0, clock.time_since_boot());
        let mut received_at = flushed_at;
        loop {
            while batch.gather(next_bytes(request, clock, &mut received_at), appender.pause()).await? {}
            let Some(pieces) = batch.take().await? else { break };
            for bytes in pieces {
                appender.write(&bytes).await?;
                unflushed += bytes.len();
            }
            if unflushed >= FLUSH_BYTES || clock.time_since_boot() >= flushed_at + FLUSH_INTERVAL {
                appender.flush().await?;
                files.change(self.id, FileChange::Renew(self.lease.holder.clone())).await?;
                (unflushed, flushed_at) = (0, clock.time_since_boot());
            }
        }
        appender.flush().await?;
        files.change(self.id, close(self.lease.clone())).await?;
        self.is_closed = true;
        Ok(())
    }
}

/// Receives the next bytes of a body, and records the time in `received_at`.
/// Returns empty bytes if the client is idle, and fails after [`IDLE_LIMIT`].
async fn next_bytes(
    request: &mut Request,
    clock: &Clock,
    received_at: &mut Duration,
) -> Outcome<Option<Bytes>> {
    match request.body.next_bytes().await {
        Ok(bytes) => {
            *received_at = clock.time_since_boot();
            Ok(bytes)
        }
        Err(UploadFault::Idle) if clock.time_since_boot() < *received_at + IDLE_LIMIT => {
            Ok(Some(Bytes::new()))
        }
        Err(_) => Err(Exception::new(exception::IO, "The body of the request has ended early")),
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        let Some(runtime) = runtime::task::RuntimeHandle::current().filter(|_| !self.is_closed) else {
            return;
        };
        let (files, id, lease) = (self.caller.files.clone(), self.id, self.lease.clone());
        // If this fails too, the lease expires.
        runtime.enter(|| {
            runtime::task::spawn(async move { drop(files.change(id, FileChange::Close(lease, 0)).await) })
        });
    }
}

/// Returns the default checksum of HDFS: the MD5 hash of the checksums of the blocks.
pub(super) async fn checksum(call: &Call<'_>, request: &Request) -> Outcome<HttpResponse> {
    let file = call.readable_file(&FilePath::parse(&request.path)?).await?;
    if let Some(response) = redirect(request)? {
        return Ok(response);
    }
    let (block_bytes, mut md5) = (file.attributes.block_bytes.max(1), Md5::new());
    let blocks = file.size.div_ceil(block_bytes);
    for start in (0..blocks).map(|number| number * block_bytes) {
        let block = Pieces::new(
            call.caller,
            file.content.unwrap_or_default(),
            start..file.size.min(start + block_bytes),
        );
        md5.update(block.md5_of_crcs().await?);
    }
    // Hadoop also hashes the unused end of its buffer, which begins with 32 bytes and doubles.
    (blocks..blocks.next_power_of_two().max(2)).for_each(|_| md5.update([0; 16]));
    let (checked, kind) = if blocks == 0 { (0, "CRC32") } else { (CHECKED_BYTES as u32, "CRC32C") };
    let per_block = if blocks > 1 { block_bytes / CHECKED_BYTES as u64 } else { 0 };
    let bytes = [&checked.to_be_bytes()[..], &per_block.to_be_bytes(), &md5.finalize()].concat();
    let (algorithm, digits) = (format!("MD5-of-{per_block}MD5-of-{checked}{kind}"), to_hex(&bytes));
    Ok(json::response(
        &json!({ "FileChecksum": { "algorithm": algorithm, "bytes": digits, "length": bytes.len() } }),
    ))
}
