//! Answers the methods that open files, give blocks to their writers, and close them.

use api::{FileChange, FileFault, FileLease, FilePath, FileStatus, NewFile};
use core_types::Error;
use prost::Message;

use super::call::{Call, describe, short};
use crate::{
    blocks,
    exception::{self, Exception, Outcome},
    messages::{
        AddBlock, Append, AppendResult, Block, BlockResult, Complete, Create, Datanode, Flag, Fsync,
        GetAdditionalDatanode, LocatedBlock, Status, StatusResult, Text, UpdateBlockForPipeline,
    },
    server::Server,
};

/// Flags of `create`.
pub(crate) const CREATE: u32 = 1;
pub(crate) const OVERWRITE: u32 = 2;

/// Maximum number of nodes that are read from a list in a call.
const MAX_LISTED_NODES: usize = 15;

/// Makes a change that opens a file, and returns the file's status, also as its writer sees it.
async fn open(call: &Call<'_>, holder: &str, change: FileChange) -> Outcome<(FileStatus, Status)> {
    let status = call
        .change(change)
        .await?
        .ok_or_else(|| Error::invalid("the client has used this call id before"))?;
    // A writer replaces the nodes that fail if its file has three copies. Only Java's client accepts a node twice, and
    // the others would fail in a cluster of three. With one copy, they go on with the nodes that are left.
    let replication = if holder.starts_with("DFSClient") { call.replication() } else { 1 };
    Ok((status.clone(), describe(String::new(), status, replication)))
}

pub(crate) async fn create(call: &Call<'_>, request: Create) -> Outcome<StatusResult> {
    let new = new_file(call, request)?;
    let holder = new.holder.clone();
    Ok(StatusResult { status: Some(open(call, &holder, FileChange::Create(new)).await?.1) })
}

/// Checks the arguments of `create`.
pub(crate) fn new_file(call: &Call<'_>, request: Create) -> Outcome<NewFile> {
    let Create { path, mode, holder, flags, makes_parents, block_bytes, erasure_coding } = request;
    if !matches!(&*erasure_coding, "" | "replication") {
        return Err(Exception::refusal("erasure coding"));
    }
    let Server { name, min_block_bytes, .. } = &*call.caller.server;
    if !(*min_block_bytes..1 << 60).contains(&block_bytes) {
        let message = format!(
            "The block size {block_bytes} must be at least {min_block_bytes}: see the setting {name}.min_block_bytes"
        );
        return Err(Exception::new(exception::IO, message));
    }
    let (path, holder, mode) = (FilePath::parse(&path)?, short(holder)?, mode.stored());
    let (overwrites, must_exist) = (flags & OVERWRITE != 0, flags & CREATE == 0);
    Ok(NewFile { path, holder, mode, block_bytes, overwrites, must_exist, makes_parents })
}

pub(crate) async fn append(call: &Call<'_>, Append { path, holder }: Append) -> Outcome<AppendResult> {
    let (holder, locator) = (short(holder)?, call.locator().await?);
    let (file, status) =
        open(call, &holder, FileChange::Append(FilePath::parse(&path)?, holder.clone())).await?;
    let (lease, last) = (
        FileLease { holder, id: status.file_id },
        file.size - file.size % status.block_bytes.max(1)..file.size,
    );
    Ok(AppendResult { last: (!last.is_empty()).then(|| locator.for_writer(lease, &file, 1, last)), status })
}

/// Returns the lease with the id `file_id`. Old clients send none, and name the file by its path.
async fn lease_of(call: &Call<'_>, path: &str, holder: String, file_id: u64) -> Outcome<FileLease> {
    let id =
        if file_id == 0 { call.file(&FilePath::parse(path)?).await?.lease.unwrap_or(0) } else { file_id };
    Ok(FileLease { holder: short(holder)?, id })
}

fn decode_nodes(nodes: &[Vec<u8>]) -> Outcome<Vec<Datanode>> {
    nodes.iter().take(MAX_LISTED_NODES).map(|node| Ok(Datanode::decode(&node[..])?)).collect()
}

pub(crate) async fn add_block(call: &Call<'_>, request: AddBlock) -> Outcome<BlockResult> {
    let lease = lease_of(call, &request.path, request.holder, request.file_id).await?;
    let (file, mut locator) = (call.caller.files.appender(&lease, None).await?, call.locator().await?);
    let size = file.status().size;
    if request.previous.is_some_and(|previous| previous.end() > size) {
        return Err(FileFault::Impossible
            .with(format!("The previous block of {} was not written to its end", request.path))
            .into());
    }
    let excluded = decode_nodes(&request.excluded)?;
    let is_excluded = |(_, node): &(_, Datanode)| excluded.iter().any(|it| it.id.has_address_of(&node.id));
    if !locator.nodes.iter().all(is_excluded) {
        locator.nodes.retain(|node| !is_excluded(node));
    }
    Ok(BlockResult { block: locator.for_writer(lease, file.status(), file.generation(), size..size) })
}

/// Returns a writer's block with the present generation of its lease, on which any node may write.
async fn current_block(call: &Call<'_>, block: &Block, lease: FileLease) -> Outcome<LocatedBlock> {
    let file = call.caller.files.appender(&lease, None).await?;
    Ok(call.locator().await?.for_writer(lease, file.status(), file.generation(), block.start()..block.end()))
}

/// Adds a node to the end of a pipeline. Without a further live node, one of the pipeline gets a second id.
pub(crate) async fn additional_datanode(
    call: &Call<'_>,
    request: GetAdditionalDatanode,
) -> Outcome<BlockResult> {
    let located = current_block(call, &request.block, request.block.lease(short(request.holder)?)?).await?;
    let mut nodes = decode_nodes(&request.nodes)?;
    let uses =
        |candidate: &&Datanode| nodes.iter().filter(|node| node.id.has_address_of(&candidate.id)).count();
    let mut added = located.nodes.iter().min_by_key(uses).cloned().unwrap_or_default();
    added.id.uuid = format!("{:032x}", call.caller.server.setup.entropy.uuid());
    nodes.push(added);
    Ok(BlockResult { block: blocks::located(request.block, nodes, located.token) })
}

/// Begins a new generation of a block. Packets that the client's earlier connections still carry are then refused.
pub(crate) async fn update_block(
    call: &Call<'_>,
    UpdateBlockForPipeline { block, holder }: UpdateBlockForPipeline,
) -> Outcome<BlockResult> {
    let lease = block.lease(short(holder)?)?;
    call.change(FileChange::Fence(lease.clone(), block.generation.saturating_add(1))).await?;
    Ok(BlockResult { block: current_block(call, &block, lease).await? })
}

/// Checks the lease. All acknowledged bytes are durable already.
pub(crate) async fn fsync(call: &Call<'_>, Fsync { path, holder, file_id }: Fsync) -> Outcome<()> {
    Ok(call.caller.files.appender(&lease_of(call, &path, holder, file_id).await?, None).await.map(drop)?)
}

pub(crate) async fn complete(
    call: &Call<'_>,
    Complete { path, holder, last, file_id }: Complete,
) -> Outcome<Flag> {
    let lease = lease_of(call, &path, holder, file_id).await?;
    call.change(FileChange::Close(lease, last.map_or(0, |last| last.end()))).await?;
    Ok(Flag { value: true })
}

pub(crate) async fn renew_lease(call: &Call<'_>, holder: Text) -> Outcome<()> {
    Ok(call.change(FileChange::Renew(short(holder.text)?)).await.map(drop)?)
}

/// Returns `true`, which says that the file is closed.
pub(crate) async fn recover_lease(call: &Call<'_>, path: Text) -> Outcome<Flag> {
    call.change(FileChange::Recover(FilePath::parse(&path.text)?)).await?;
    Ok(Flag { value: true })
}
