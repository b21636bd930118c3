//! Gives the simulator a client that sends single calls and packets. A broken connection is an [`io::Error`].

use std::io;

use bytes::Bytes;
use prost::Message;
use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{
    calls::{CLIENT_PROTOCOL, VERSION},
    frames::WRITE_BLOCK,
    messages::{
        Ack, AddBlock, Append, AppendResult, BaseHeader, BlockResult, BlocksResult, CallHeader, Checksum,
        Complete, Create, Delete, GetBlockLocations, IpcContext, LocatedBlock, MethodHeader, OperationHeader,
        OperationResult, PacketHeader, ReadBlock, Rename, ResponseHeader, Text, UpdateBlockForPipeline,
        WriteBlock,
    },
    packet::{self, CRC32C, READ_CHECKED_BYTES},
    transfers::{self, READ_BLOCK},
};

/// A call to a NameNode. The methods that take a holder act for the writer with this name.
pub struct NameCall(&'static str, Vec<u8>);

impl NameCall {
    fn of(method: &'static str, arguments: impl Message) -> NameCall {
        NameCall(method, arguments.encode_length_delimited_to_vec())
    }

    /// Creates a file whose first block has room for all bytes.
    pub fn create(path: String, holder: String) -> NameCall {
        NameCall::of(
            "create",
            Create { path, holder, flags: 1, makes_parents: true, block_bytes: 1 << 40, ..Create::default() },
        )
    }

    /// Opens a file. See [`NameResult::file_id`].
    pub fn append(path: String, holder: String) -> NameCall {
        NameCall::of("append", Append { path, holder })
    }

    /// Begins a block. See [`NameResult::block`].
    pub fn add_block(file_id: u64, holder: String) -> NameCall {
        NameCall::of("addBlock", AddBlock { file_id, holder, ..AddBlock::default() })
    }

    /// Begins a new generation of a block. See [`NameResult::block`].
    pub fn update_block(block: &BlockHandle, holder: String) -> NameCall {
        NameCall::of(
            "updateBlockForPipeline",
            UpdateBlockForPipeline { block: block.0.block.clone(), holder },
        )
    }

    /// Closes a file.
    pub fn complete(file_id: u64, holder: String) -> NameCall {
        NameCall::of("complete", Complete { file_id, holder, ..Complete::default() })
    }

    /// Takes a file from its writer.
    pub fn recover_lease(path: String) -> NameCall {
        NameCall::of("recoverLease", Text { text: path })
    }

    /// Renames a file or directory, or fails with an exception.
    pub fn rename(from: String, to: String) -> NameCall {
        NameCall::of("rename2", Rename { from, to, overwrites: false })
    }

    /// Deletes a directory with all its files.
    pub fn delete(path: String) -> NameCall {
        NameCall::of("delete", Delete { path, is_recursive: true })
    }

    /// Asks where a file is. See [`NameResult::first_block`].
    pub fn locate(path: String) -> NameCall {
        NameCall::of("getBlockLocations", GetBlockLocations { path, offset: 0, length: u64::MAX })
    }

    /// Sends the call on a new connection, with the ids of its client and of itself. An exception is the name of its class.
    pub async fn send(
        &self,
        stream: &mut Stream,
        (client, number): (u128, i32),
    ) -> io::Result<Result<NameResult, String>> {
        let frame = |call_id, rest: &[u8]| {
            let header = CallHeader { call_id, client_id: client.to_be_bytes().into(), retry_count: None }
                .encode_length_delimited_to_vec();
            [&((header.len() + rest.len()) as u32).to_be_bytes()[..], &header, rest].concat()
        };
        let method = MethodHeader { method: self.0.to_owned(), protocol: CLIENT_PROTOCOL.to_owned() }
            .encode_length_delimited_to_vec();
        let context = frame(-3, &IpcContext::default().encode_length_delimited_to_vec());
        stream
            .write_all(
                &[&b"hrpc"[..], &[VERSION, 0, 0], &context, &frame(number, &[&method[..], &self.1].concat())]
                    .concat(),
            )
            .await?;
        let length = stream.read_u32().await? as usize;
        let mut response = receive(stream, length).await?;
        Ok(ResponseHeader::decode_length_delimited(&mut response)?
            .exception
            .map_or(Ok(NameResult(response)), Err))
    }
}

/// The result of a call. Each method panics for the result of another call.
pub struct NameResult(Bytes);

impl NameResult {
    fn decode<M: Message + Default>(self) -> M {
        M::decode_length_delimited(self.0).expect("the result of this call")
    }

    /// Returns the id of the file that was opened.
    pub fn file_id(self) -> u64 {
        self.decode::<AppendResult>().status.file_id
    }

    /// Returns a writer's block.
    pub fn block(self) -> BlockHandle {
        BlockHandle(self.decode::<BlockResult>().block)
    }

    /// Returns the first block of a file, unless the file is empty.
    pub fn first_block(self) -> Option<BlockHandle> {
        self.decode::<BlocksResult>().locations.blocks.into_iter().next().map(BlockHandle)
    }
}

/// A block with its token.
pub struct BlockHandle(LocatedBlock);

impl BlockHandle {
    /// Returns the offset in the file at which the block begins.
    pub fn start(&self) -> u64 {
        self.0.offset
    }

    /// Returns the size of a reader's block, in bytes.
    pub fn size(&self) -> u64 {
        self.0.block.size
    }

    fn header(&self) -> OperationHeader {
        OperationHeader { base: BaseHeader { block: self.0.block.clone(), token: self.0.token.clone() } }
    }

    /// Begins to write the block, as the first node of a pipeline of two.
    pub async fn begin_write(&self, stream: &mut Stream) -> io::Result<()> {
        let checksum = Checksum { kind: CRC32C, bytes_per_checksum: READ_CHECKED_BYTES as u32 };
        begin(stream, WRITE_BLOCK, WriteBlock { header: self.header(), targets: vec![Vec::new()], checksum })
            .await
    }

    /// Sends one packet at this offset of the block, and waits for its acknowledgement.
    pub async fn flush(stream: &mut Stream, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut out = Vec::new();
        packet::put(&mut out, (offset, 0), [bytes, &[]]);
        stream.write_all(&out).await?;
        let ack: Ack = receive_delimited(stream).await?;
        if ack.statuses == [0, 0] { Ok(()) } else { Err(io::Error::other("the packet was refused")) }
    }

    /// Reads the block from `offset` on.
    pub async fn read(&self, stream: &mut Stream, offset: u64) -> io::Result<Vec<u8>> {
        begin(stream, READ_BLOCK, ReadBlock { header: self.header(), offset, length: self.size() - offset })
            .await?;
        let mut all = Vec::new();
        loop {
            let (body, header) = (stream.read_u32().await? as usize - 4, stream.read_u16().await?.into());
            let (header, body) =
                (PacketHeader::decode(receive(stream, header).await?)?, receive(stream, body).await?);
            if header.is_last {
                return Ok(all.split_off(offset as usize % READ_CHECKED_BYTES));
            }
            all.extend_from_slice(&body[body.len() - header.size as usize..]);
        }
    }
}

async fn begin(stream: &mut Stream, code: u8, operation: impl Message) -> io::Result<()> {
    stream
        .write_all(
            &[&transfers::VERSION.to_be_bytes()[..], &[code], &operation.encode_length_delimited_to_vec()]
                .concat(),
        )
        .await?;
    receive_delimited::<OperationResult>(stream)
        .await?
        .message
        .map_or(Ok(()), |message| Err(io::Error::other(message)))
}

pub(crate) async fn receive(stream: &mut Stream, length: usize) -> io::Result<Bytes> {
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes.into())
}

async fn receive_delimited<M: Message + Default>(stream: &mut Stream) -> io::Result<M> {
    Ok(M::decode(receive_with_length(stream).await?)?)
}

pub(crate) async fn receive_with_length(stream: &mut Stream) -> io::Result<Bytes> {
    let mut length = vec![stream.read_u8().await?];
    while length.last() >= Some(&0x80) {
        length.push(stream.read_u8().await?);
    }
    receive(stream, prost::decode_length_delimiter(&length[..])?).await
}
