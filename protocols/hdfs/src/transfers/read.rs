//! Sends the bytes of a block, or its checksum. The checksums of HDFS are computed on the way.

use std::{ops::Range, time::Duration};

use api::{FilePath, ObjectAction};

use super::{Next, Transfer, send, wrong_token};
use crate::{
    exception::{self, Exception, Outcome},
    messages::{BlockChecksumResult, Checksum, Number, OperationResult, ReadStart},
    packet::{self, CHECKED_BYTES, CRC32C, READ_CHECKED_BYTES},
    pieces::Pieces,
};

/// Number of unsent bytes up to which the next packet is added.
const UNSENT_BYTES: usize = 192 << 10;

/// Room for [`UNSENT_BYTES`] and one more packet, in bytes.
const BUFFER_BYTES: usize = UNSENT_BYTES + (72 << 10);

/// Time after which a read gives its memory back if the client takes nothing. Clients ask for more than they read.
const IDLE_LIMIT: Duration = Duration::from_millis(200);

/// Kinds of checksums of a block.
const MD5_OF_CRCS: u64 = 1;
const COMPOSITE_CRC: u64 = 2;

/// Returns a range of the block, if the client may read it.
async fn open<'a>(
    Transfer { caller, block, grant, .. }: &'a Transfer<'_>,
    range: Range<u64>,
) -> Outcome<Pieces<'a>> {
    let read = grant.read.as_ref().ok_or_else(wrong_token)?;
    // A listing can show a path that is too long for a call.
    let path = FilePath::default().join(read.path.trim_start_matches('/'));
    caller.files.check(ObjectAction::GetObject, &path, false).await?;
    if range.end > grant.block_bytes.min(read.size.saturating_sub(block.start())) || block.start() > read.size
    {
        return Err(Exception::new(exception::IO, format!("The block does not have the bytes {range:?}")));
    }
    Ok(Pieces::new(caller, block.content()?, block.start() + range.start..block.start() + range.end))
}

pub(super) async fn read(transfer: Transfer<'_>, offset: u64, length: u64) -> Outcome<Next> {
    let (mut position, end) = (offset - offset % READ_CHECKED_BYTES as u64, offset.saturating_add(length));
    let (mut pieces, outbox) = (open(&transfer, position..end).await?, &transfer.connection.context.outbox);
    // The first piece is read before the result is sent, so that the client learns the cause of a failure.
    let mut piece = pieces.next().await?;
    let read = ReadStart {
        checksum: Checksum { kind: CRC32C, bytes_per_checksum: READ_CHECKED_BYTES as u32 },
        offset: position,
    };
    send(transfer.connection, &OperationResult { read: Some(read), ..OperationResult::default() });
    for number in 0.. {
        let (first, second) = piece;
        outbox.write(|out| {
            // A buffer that grows with each packet would copy its bytes again.
            if out.is_empty() && end - position > BUFFER_BYTES as u64 {
                out.reserve(BUFFER_BYTES);
            }
            packet::put(out, (position, number), [&first, &second]);
        });
        if first.is_empty() && second.is_empty() {
            break;
        }
        position += (first.len() + second.len()) as u64;
        drop(second);
        if outbox.unsent() > UNSENT_BYTES
            && runtime::time::timeout(IDLE_LIMIT, outbox.wait_for_room(UNSENT_BYTES / 2)).await.is_none()
        {
            pieces.pause();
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
    let pieces = open(&transfer, 0..transfer.block.size).await?;
    let (kind, value) = match kind {
        COMPOSITE_CRC => (kind, pieces.composite_crc().await?),
        _ => (MD5_OF_CRCS, pieces.md5_of_crcs().await?),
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
