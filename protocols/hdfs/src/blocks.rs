//! Describes ranges of files as blocks, with the nodes that serve them.
//!
//! The id of a block is its offset in the file, plus one. Its pool names the content for a reader, and the lease for a
//! writer. Readers get blocks at multiples of the file's block size. A writer's new block begins at the file's end.

use std::{net::IpAddr, ops::Range};

use api::{Cluster, FileLease, FilePath, FileStatus, Principal};
use core_types::NodeId;

use crate::{
    block_token,
    exception::{self, Exception, Outcome},
    messages::{
        Block, BlockGrant, Datanode, DatanodeId, LocatedBlock, LocatedBlocks, ReadGrant, Token, WriteGrant,
    },
    server::Caller,
};

/// Number of copies of each byte, if the cluster has enough nodes.
const COPIES: usize = 3;

/// The only type of storage.
const DISK: u32 = 1;

/// Memory of a located block, without its token, in bytes. It includes the encoded form.
const LOCATED_BLOCK_BYTES: u64 = 2_500;

/// Returns the number of copies of each byte.
pub(crate) fn replication(cluster: &Cluster) -> u32 {
    cluster.members().count().clamp(1, COPIES) as u32
}

impl Block {
    /// Returns the offset in the file at which the block begins.
    pub(crate) fn start(&self) -> u64 {
        self.id.saturating_sub(1)
    }

    /// Returns the offset in the file at which the block ends.
    pub(crate) fn end(&self) -> u64 {
        self.start().saturating_add(self.size)
    }

    /// Returns the id of the content that a reader's block belongs to.
    pub(crate) fn content(&self) -> Outcome<u128> {
        self.pool
            .strip_prefix("content-")
            .and_then(|id| u128::from_str_radix(id, 16).ok())
            .ok_or_else(unknown_block)
    }

    /// Returns the lease that a writer's block belongs to.
    pub(crate) fn lease(&self, holder: String) -> Outcome<FileLease> {
        let id = self
            .pool
            .strip_prefix("lease-")
            .and_then(|id| u64::from_str_radix(id, 16).ok())
            .ok_or_else(unknown_block)?;
        Ok(FileLease { holder, id })
    }
}

fn unknown_block() -> Exception {
    Exception::new(exception::IO, "The block does not exist")
}

/// Returns the numbers of the blocks of a file that have bytes of `range`.
fn numbers(status: &FileStatus, range: &Range<u64>) -> Range<u64> {
    let block_bytes = status.attributes.block_bytes.max(1);
    let end = if range.start < status.size { range.end.min(status.size).div_ceil(block_bytes) } else { 0 };
    (range.start / block_bytes).min(end)..end
}

/// Returns the memory that [`Locator::for_reader`] and its response need, in bytes.
pub(crate) fn memory_bytes(path: &FilePath, status: &FileStatus, range: &Range<u64>) -> usize {
    let Range { start, end } = numbers(status, range);
    (end - start + 1).saturating_mul(LOCATED_BLOCK_BYTES + 3 * path.to_string().len() as u64) as usize
}

/// Describes blocks to one client.
pub(crate) struct Locator {
    /// The live nodes that the client can reach, this node first.
    pub(crate) nodes: Vec<(NodeId, Datanode)>,
    /// The parts of a grant that are the same for all files.
    grant: BlockGrant,
    key: Option<[u8; 32]>,
}

impl Locator {
    pub(crate) async fn new(Caller { server, address, principal, .. }: &Caller) -> Outcome<Locator> {
        let mut grant = BlockGrant {
            until_ms: server.setup.clock.wall_millis() + block_token::LIFETIME_MS,
            ..BlockGrant::default()
        };
        if let Principal::User(login) = principal {
            (grant.role, grant.user) = (login.role.0, login.name.clone());
        }
        let nodes = reachable_nodes(&server.store.catalog.cluster(), server.name, *address);
        if nodes.is_empty() {
            return Err(core_types::Error::busy("no node has announced its address for HDFS yet").into());
        }
        Ok(Locator { nodes, grant, key: server.signing_key().await? })
    }

    /// Returns the blocks of a file that have bytes of `range`. Returns `None` for a directory.
    pub(crate) fn for_reader(
        &self,
        path: &FilePath,
        status: &FileStatus,
        range: &Range<u64>,
    ) -> Option<LocatedBlocks> {
        let (content, size, block_bytes) =
            (status.content?, status.size, status.attributes.block_bytes.max(1));
        let (pool, read) = (format!("content-{content:x}"), Some(ReadGrant { path: path.to_string(), size }));
        let token = block_token::sign(
            &BlockGrant { pool: pool.clone(), block_bytes, read, ..self.grant.clone() },
            self.key,
        );
        let locate = |number: u64| {
            let start = number * block_bytes;
            let block = Block {
                pool: pool.clone(),
                id: start + 1,
                generation: 1,
                size: block_bytes.min(size - start),
            };
            // Blocks begin with different nodes, so that schedulers spread their tasks.
            let first = ((content >> 64) as usize).wrapping_add(number as usize) % self.nodes.len();
            let nodes = self.nodes.iter().cycle().skip(first).take(self.nodes.len().min(COPIES));
            located(block, nodes.map(|(_, node)| node.clone()).collect(), token.clone())
        };
        Some(LocatedBlocks {
            size,
            blocks: numbers(status, range).map(locate).collect(),
            is_open: status.lease.is_some(),
            last: size.checked_sub(1).map(|last| locate(last / block_bytes)),
            // The size is exact, so the client need not ask a DataNode for that of the last block.
            is_last_complete: true,
        })
    }

    /// Returns the block of an open file that has the bytes `range`, with this node first.
    pub(crate) fn for_writer(
        &self,
        lease: FileLease,
        status: &FileStatus,
        generation: u64,
        range: Range<u64>,
    ) -> LocatedBlock {
        let block = Block {
            pool: format!("lease-{:x}", lease.id),
            id: range.start + 1,
            generation,
            size: range.end - range.start,
        };
        // Only HBase sends its packets to all nodes, and it never continues a block.
        let writer = self
            .nodes
            .first()
            .filter(|_| range.is_empty() && generation == 1 && self.nodes.len() > 1)
            .map(|(id, _)| id.0);
        let write = Some(WriteGrant { holder: lease.holder, block_id: block.id, generation, writer });
        let grant = BlockGrant {
            pool: block.pool.clone(),
            block_bytes: status.attributes.block_bytes,
            write,
            ..self.grant.clone()
        };
        let nodes = self.nodes.iter().take(COPIES).map(|(_, node)| node.clone());
        located(block, nodes.collect(), block_token::sign(&grant, self.key))
    }
}

pub(crate) fn located(block: Block, nodes: Vec<Datanode>, token: Token) -> LocatedBlock {
    let storage_ids = nodes.iter().map(|node| node.id.uuid.clone()).collect();
    LocatedBlock {
        offset: block.start(),
        block,
        storage_types: vec![DISK; nodes.len()],
        storage_ids,
        nodes,
        is_corrupt: false,
        token,
    }
}

/// Returns the live nodes with a listener that a client at `client` can reach, this node first.
fn reachable_nodes(cluster: &Cluster, listener: &str, client: IpAddr) -> Vec<(NodeId, Datanode)> {
    let mut members: Vec<_> = cluster.remaining_nodes().filter(|node| cluster.is_live(node.id)).collect();
    members.sort_by_key(|node| node.id != cluster.local);
    let mut nodes: Vec<(NodeId, Datanode)> = Vec::new();
    for node in members {
        let (Some(address), Some((_, port))) = (node.client_address(listener), node.addresses.get(listener))
        else {
            continue;
        };
        let host = address.rsplit_once(':').map_or("", |(host, _)| host).to_owned();
        let is_loopback = address.parse::<std::net::SocketAddr>().is_ok_and(|it| it.ip().is_loopback());
        let (uuid, port) = (format!("{:032x}", node.host_uuid), u32::from(*port));
        let id = DatanodeId {
            address: host.clone(),
            host_name: host,
            uuid,
            transfer_port: port,
            http_port: 0,
            ipc_port: port,
        };
        // Nodes on different machines may have the same loopback address. That of this node may be a forwarded port, as with Docker.
        if (node.id == cluster.local || client.is_loopback() || !is_loopback)
            && !nodes.iter().any(|(_, known)| known.id.has_address_of(&id))
        {
            nodes.push((node.id, Datanode { id, rack: format!("/{}", node.locality.zone) }));
        }
    }
    nodes
}

impl DatanodeId {
    pub(crate) fn has_address_of(&self, other: &DatanodeId) -> bool {
        (&self.address, self.transfer_port) == (&other.address, other.transfer_port)
    }
}
