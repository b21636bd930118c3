//! Sends the bytes of a block, or its checksum. The checksums of HDFS are computed on the way.

use std::{ops::Range, time::Duration};

use api::{ContentReader, FilePath, Permission};
use bytes::Bytes;
use core_types::{Error, MemoryReservation};
use crc_fast::CrcAlgorithm;
use md5::{Digest, Md5};

use super::{MEMORY_BYTES, Next, Transfer, send, wrong_token};
use crate::{
    exception::{self, Exception, Outcome},
    messages::{BlockChecksumResult, Checksum, Number, OperationResult, ReadStart},
    packet::{self, CHECKED_BYTES, CRC32C},
};

/// Number of unsent bytes up to which the next packet is added.
const UNSENT_BYTES: usize = 192 << 10;

/// Time after which a read gives its memory back if the client takes nothing. Clients ask for more than they read.
const IDLE_LIMIT: Duration = Duration::from_millis(200);

/// Kinds of checksums of a block: the MD5 hash of the checksums of its pieces, and one CRC-32C of all bytes.
const MD5_OF_CRCS: u64 = 1;
const COMPOSITE_CRC: u64 = 2;

/// Reads a range of a file, in pieces that end at multiples of [`CHECKED_BYTES`].
struct Pieces<'a> {
    transfer: &'a Transfer<'a>,
    content: u128,
    /// The bytes that the reader has not returned yet.
    rest: Range<u64>,
    reader: Option<(Box<dyn ContentReader>, MemoryReservation)>,
    /// Fewer than [`CHECKED_BYTES`] bytes that belong to the next piece.
    carried: Vec<u8>,
}

impl<'a> Pieces<'a> {
    /// Checks that the client may read this range of its block.
    fn new(transfer: &'a Transfer<'a>, range: Range<u64>) -> Outcome<Pieces<'a>> {
        let Transfer { connection, principal, block, grant, .. } = transfer;
        let read = grant.read.as_ref().ok_or_else(wrong_token)?;
        // A listing can show a path that is too long for a call.
        let path = FilePath::default().join(read.path.trim_start_matches('/'));
        connection.server.store.authorizer.check(principal, Permission::Read, &path.object().resource())?;
        if range.end > grant.block_bytes.min(read.size.saturating_sub(block.start()))
            || block.start() > read.size
        {
            return Err(Exception::new(
                exception::IO,
                format!("The block does not have the bytes {range:?}"),
            ));
        }
        let rest = block.start() + range.start..block.start() + range.end;
        Ok(Pieces { transfer, content: block.content()?, rest, reader: None, carried: Vec::new() })
    }

    /// Returns the next piece in two parts. It is empty at the end of the range.
    async fn next(&mut self) -> Result<(Vec<u8>, Bytes), Error> {
        while !self.rest.is_empty() {
            let Transfer { connection, principal, files, .. } = self.transfer;
            let (reader, _) = match &mut self.reader {
                Some(reader) => reader,
                unopened => {
                    let memory = connection.server.reserve(principal, MEMORY_BYTES).await?;
                    unopened.insert((files.read(self.content, self.rest.clone()), memory))
                }
            };
            let mut bytes =
                reader.next().await?.ok_or_else(|| Error::corrupt("a file is shorter than its size"))?;
            self.rest.start += bytes.len() as u64;
            let total = self.carried.len() + bytes.len();
            let kept = if self.rest.is_empty() { 0 } else { total % CHECKED_BYTES };
            if kept < total {
                let next = bytes.split_off(bytes.len() - kept).to_vec();
                return Ok((std::mem::replace(&mut self.carried, next), bytes));
            }
            self.carried.extend(bytes);
        }
        Ok(Default::default())
    }
}

pub(super) async fn read(transfer: Transfer<'_>, offset: u64, length: u64) -> Outcome<Next> {
    let mut position = offset - offset % CHECKED_BYTES as u64;
    let (mut pieces, outbox) = (
        Pieces::new(&transfer, position..offset.saturating_add(length))?,
        &transfer.connection.context.outbox,
    );
    // The first piece is read before the result is sent, so that the client learns the cause of a failure.
    let mut piece = pieces.next().await?;
    let read = ReadStart {
        checksum: Checksum { kind: CRC32C, bytes_per_checksum: CHECKED_BYTES as u32 },
        offset: position,
    };
    send(transfer.connection, &OperationResult { read: Some(read), ..OperationResult::default() });
    for number in 0.. {
        let (first, second) = piece;
        outbox.write(|out| packet::put(out, (position, number), [&first, &second]));
        if first.is_empty() && second.is_empty() {
            break;
        }
        position += (first.len() + second.len()) as u64;
        drop(second);
        if outbox.unsent() > UNSENT_BYTES
            && runtime::time::timeout(IDLE_LIMIT, outbox.wait_for_room(UNSENT_BYTES / 2)).await.is_none()
        {
            pieces.reader = None;
            outbox.wait_for_room(0).await;
        }
        piece = match pieces.next().await {
            Ok(piece) => piece,
            Err(cause) => {
                tracing::warn!("a read of HDFS has failed, so its connection is closed: {cause}");
                return Ok(Next::Close);
            }
        };
    }
    Ok(Next::Operation)
}

/// Sends the checksum of the first [`Block::size`](crate::messages::Block) bytes of the block.
pub(super) async fn checksum(transfer: Transfer<'_>, kind: u64) -> Outcome<Next> {
    let mut pieces = Pieces::new(&transfer, 0..transfer.block.size)?;
    let (mut md5, mut crc) = (Md5::new(), crc_fast::Digest::new(CrcAlgorithm::Crc32Iscsi));
    loop {
        let (mut piece, rest) = pieces.next().await?;
        piece.extend_from_slice(&rest);
        match kind {
            _ if piece.is_empty() => break,
            COMPOSITE_CRC => crc.update(&piece),
            _ => piece.chunks(CHECKED_BYTES).for_each(|checked| md5.update(packet::crc32c(checked))),
        }
        runtime::task::yield_now().await;
    }
    let (kind, value) = match kind {
        COMPOSITE_CRC => (kind, (crc.finalize() as u32).to_be_bytes().to_vec()),
        _ => (MD5_OF_CRCS, md5.finalize().to_vec()),
    };
    let result = BlockChecksumResult {
        bytes_per_checksum: CHECKED_BYTES as u32,
        checksums: transfer.block.size.div_ceil(CHECKED_BYTES as u64),
        value,
        checksum_kind: CRC32C,
        kind: Number { value: kind },
    };
    send(
        transfer.connection,
        &OperationResult { block_checksum: Some(result), ..OperationResult::default() },
    );
    Ok(Next::Operation)
}
