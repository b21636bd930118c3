//! Receives the packets of a block. This node acknowledges them for the whole pipeline, after they are durable.
//!
//! `hflush` has no flag: the client sends what it has, and waits. So every acknowledgement needs a flush, which takes all
//! packets that have arrived. After a full packet, the flush waits a moment for more, so that chunks get large.

use std::time::Duration;

use api::FileAppender;
use bytes::Bytes;
use core_types::MemoryReservation;
use futures_util::FutureExt;
use prost::Message;
use protocol_common::Inbox;

use super::{ERROR, ERROR_CHECKSUM, Next, SUCCESS, Transfer, send, wrong_token};
use crate::{
    exception::{Exception, Outcome},
    frames::Frame,
    messages::{Ack, Checksum, OperationResult, PacketHeader},
    packet::{self, CHECKED_BYTES, PacketFault},
};

/// Maximum number of packets in one flush. Java's client stops after 80 without an acknowledgement.
const BATCH_PACKETS: usize = 64;

/// Minimum size of a full packet, in bytes. Clients send 63 or 64 KiB.
const FULL_BYTES: usize = 60 << 10;

/// Time for which a flush waits for the packet after a full one.
const LINGER: Duration = Duration::from_millis(20);

/// Smallest number of packets that can be the limit of a client. Go's client stops after six.
const MIN_WINDOW: usize = 4;

/// Maximum number of nodes in a pipeline.
const MAX_NODES: usize = 16;

/// Number of a packet that only keeps the connection open.
const HEARTBEAT: i64 = -1;

/// Number in the acknowledgement of a failure that belongs to no packet.
const UNKNOWN: i64 = -2;

struct BlockWriter<'a> {
    transfer: Transfer<'a>,
    appender: Box<dyn FileAppender>,
    checksum: Checksum,
    /// `true` if another node gets the same packets, and stores them.
    is_follower: bool,
    /// Size of the file with the bytes that are not flushed.
    size: u64,
    /// Numbers of the packets since the last flush.
    unacknowledged: Vec<i64>,
    /// Reserved while there are bytes that are not flushed.
    memory: Option<MemoryReservation>,
    /// `true` after the last packet of the block.
    has_ended: bool,
}

/// Says why a write has ended early: the status for the client, and the cause for the log.
struct Failure(u32, String);

impl<E: Into<Exception>> From<E> for Failure {
    fn from(error: E) -> Failure {
        Failure(ERROR, error.into().message)
    }
}

/// Writes a block whose client expects acknowledgements of `nodes` nodes.
pub(super) async fn write(
    transfer: Transfer<'_>,
    inbox: &mut Inbox<Frame>,
    nodes: usize,
    checksum: Checksum,
) -> Outcome<Next> {
    let grant = transfer
        .grant
        .write
        .clone()
        .filter(|grant| grant.block_id == transfer.block.id)
        .ok_or_else(wrong_token)?;
    if !checksum.is_supported() || nodes > MAX_NODES {
        return Err(Exception::refusal(
            "checksums of fewer than 32 bytes, unknown checksums, and such long pipelines",
        ));
    }
    let (connection, lease) = (transfer.connection, transfer.block.lease(grant.holder)?);
    let appender = transfer.caller.files.appender(&lease, Some(grant.generation)).await?;
    let local = connection.server.store.catalog.cluster().local.0;
    let mut writer = BlockWriter {
        is_follower: nodes == 1 && grant.writer.is_some_and(|writer| writer != local),
        size: appender.status().size,
        unacknowledged: Vec::new(),
        memory: None,
        has_ended: false,
        transfer,
        appender,
        checksum,
    };
    send(connection, &OperationResult::default());
    if let Err(Failure(status, cause)) = writer.receive(inbox, nodes).await {
        // An acknowledgement has no room for the cause.
        tracing::warn!(peer = %connection.context.peer, "a write of HDFS has failed: {cause}");
        let statuses = [status].into_iter().chain(std::iter::repeat_n(SUCCESS, nodes - 1)).collect();
        send(connection, &Ack { number: UNKNOWN, statuses });
    }
    Ok(Next::Close)
}

impl BlockWriter<'_> {
    /// Receives, flushes and acknowledges packets until the end of the block or of the connection.
    async fn receive(&mut self, inbox: &mut Inbox<Frame>, nodes: usize) -> Result<(), Failure> {
        let (mut window, mut last_stop) = (BATCH_PACKETS, 0);
        while !self.has_ended
            && let Some(first) = inbox.receive().await
        {
            // A client may close its direction after its last packet. The guard keeps the connection open for the flush.
            let (mut next, mut in_flight) = (Some(first), None);
            while let Some((frame, guard)) = next.take() {
                let is_full = self.add(frame).await?;
                in_flight = Some(guard);
                let count = self.unacknowledged.len();
                if self.has_ended || count >= window {
                    break;
                }
                next = if is_full {
                    runtime::time::timeout(LINGER, inbox.receive()).await
                } else {
                    inbox.receive().now_or_never()
                }
                .flatten();
                // A client that stops twice after the same number of packets waits for their acknowledgements.
                if next.is_none()
                    && is_full
                    && std::mem::replace(&mut last_stop, count) == count
                    && count >= MIN_WINDOW
                {
                    window = count;
                }
            }
            self.flush(nodes).await?;
            drop(in_flight);
        }
        Ok(())
    }

    /// Adds the bytes of a packet that the file lacks. Returns whether the client will probably send more at once.
    async fn add(&mut self, frame: Frame) -> Result<bool, Failure> {
        let Frame::Packet { header, body } = frame else {
            return Err(Failure(ERROR, "a packet is too long".to_owned()));
        };
        let header = PacketHeader::decode(header)?;
        self.unacknowledged.push(header.number);
        if header.number == HEARTBEAT {
            return Ok(false);
        }
        let data = packet::data(&header, &body, &self.checksum).map_err(|fault| match fault {
            PacketFault::Malformed => Failure(ERROR, "the lengths of a packet do not match".to_owned()),
            PacketFault::WrongChecksum => Failure(ERROR_CHECKSUM, "a packet has a wrong checksum".to_owned()),
        })?;
        let (offset, size, block_bytes) =
            (header.offset.cast_unsigned(), data.len(), self.transfer.grant.block_bytes);
        // A client sends bytes again after a flush within a checksum, and after the failure of a node.
        let known = self.size.checked_sub(self.transfer.block.start().saturating_add(offset));
        let known = known.ok_or_else(|| Failure(ERROR, "a packet leaves a gap".to_owned()))?;
        self.append(data.slice(size.min(known as usize)..)).await?;
        self.has_ended = header.is_last;
        Ok(size >= FULL_BYTES
            && size.is_multiple_of(CHECKED_BYTES)
            && header.syncs != Some(true)
            && offset + size as u64 != block_bytes)
    }

    async fn append(&mut self, bytes: Bytes) -> Result<(), Failure> {
        self.size += bytes.len() as u64;
        if self.is_follower || bytes.is_empty() {
            return Ok(());
        }
        if self.memory.is_none() {
            self.memory = Some(self.transfer.caller.reserve_transfer().await?);
        }
        Ok(self.appender.write(&bytes).await?)
    }

    async fn flush(&mut self, nodes: usize) -> Result<(), Failure> {
        if self.is_follower {
            self.appender.await_size(self.size).await?
        } else {
            self.appender.flush().await?
        }
        self.memory = None;
        let acks = self.unacknowledged.drain(..).map(|number| Ack { number, statuses: vec![SUCCESS; nodes] });
        let encoded: Vec<u8> = acks.flat_map(|ack| ack.encode_length_delimited_to_vec()).collect();
        self.transfer.connection.context.outbox.push(&encoded);
        Ok(())
    }
}
