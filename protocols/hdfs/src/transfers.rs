//! Serves a connection of `DataTransferProtocol`: one operation after the other, each with a block token.

mod read;
mod write;

use std::{pin::pin, sync::Arc};

use api::{Login, Principal};
use bytes::Bytes;
use core_types::RoleId;
use prost::Message;
use protocol_common::{Inbox, RequestGuard};

use crate::{
    NAME, block_token,
    exception::{self, Exception, Outcome},
    frames::{Frame, WRITE_BLOCK},
    messages::{
        BaseHeader, Block, BlockChecksum, BlockGrant, OperationResult, ReadBlock, TransferBlock, WriteBlock,
    },
    server::{Caller, Connection},
};

/// Names of the operations, in metrics.
pub(crate) const NAMES: [&str; 4] = ["WRITE_BLOCK", "READ_BLOCK", "BLOCK_CHECKSUM", "TRANSFER_BLOCK"];
/// Codes of the operations, in the same order.
const CODES: [u8; 4] = [WRITE_BLOCK, READ_BLOCK, BLOCK_CHECKSUM, TRANSFER_BLOCK];

pub(crate) const VERSION: u16 = 28;
pub(crate) const READ_BLOCK: u8 = 81;
const BLOCK_CHECKSUM: u8 = 85;
const TRANSFER_BLOCK: u8 = 86;

/// Statuses of an operation or a packet.
const SUCCESS: u32 = 0;
const ERROR: u32 = 1;
const ERROR_CHECKSUM: u32 = 2;
const ERROR_ACCESS_TOKEN: u32 = 5;
const ERROR_UNSUPPORTED: u32 = 7;

/// An operation whose token is valid.
struct Transfer<'a> {
    connection: &'a Connection,
    caller: Caller,
    block: Block,
    grant: BlockGrant,
}

/// Says whether another operation may follow on the connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    Operation,
    Close,
}

pub(crate) async fn serve(connection: &Connection, mut inbox: Inbox<Frame>, first: (Frame, RequestGuard)) {
    let mut next = Some(first);
    while let Some((frame, guard)) = next {
        let outcome = match frame {
            Frame::Operation { version: VERSION, code, message } => {
                let name = CODES.iter().position(|own| *own == code).map_or("", |at| NAMES[at]);
                let work = pin!(execute(connection, &mut inbox, (code, message, guard)));
                connection.server.run_request(name, connection.context.peer.ip(), work).await
            }
            Frame::Operation { .. } => Err(Exception::refusal("this version of DataTransferProtocol")),
            Frame::Malformed(why) => Err(Exception::new(exception::MALFORMED, why)),
            _ => {
                drop(guard);
                Ok(Next::Operation)
            }
        };
        match outcome {
            Ok(Next::Operation) => next = inbox.receive().await,
            Ok(Next::Close) => return,
            Err(Exception { class, message, .. }) => {
                let status = match class {
                    exception::ACCESS_CONTROL => ERROR_ACCESS_TOKEN,
                    exception::UNSUPPORTED => ERROR_UNSUPPORTED,
                    _ => ERROR,
                };
                return send(
                    connection,
                    &OperationResult { status, message: Some(message), ..OperationResult::default() },
                );
            }
        }
    }
}

/// Executes an operation. It returns an exception only before it has sent its result.
async fn execute(
    connection: &Connection,
    inbox: &mut Inbox<Frame>,
    (code, message, guard): (u8, Bytes, RequestGuard),
) -> Outcome<Next> {
    match code {
        WRITE_BLOCK => {
            let WriteBlock { header, targets, checksum } = WriteBlock::decode(message)?;
            let (transfer, nodes) = (begin(connection, inbox, header.base).await?, targets.len() + 1);
            drop((targets, guard));
            write::write(transfer, inbox, nodes, checksum).await
        }
        READ_BLOCK => {
            let ReadBlock { header, offset, length } = ReadBlock::decode(message)?;
            read::read(begin(connection, inbox, header.base).await?, offset, length).await
        }
        BLOCK_CHECKSUM => {
            let BlockChecksum { base, kind } = BlockChecksum::decode(message)?;
            read::checksum(begin(connection, inbox, base).await?, kind.value).await
        }
        // A client gives a block to a new node of its pipeline. Every node can continue every block, so nothing is copied.
        TRANSFER_BLOCK => {
            let transfer = begin(connection, inbox, TransferBlock::decode(message)?.header.base).await?;
            transfer.grant.write.ok_or_else(wrong_token)?;
            send(connection, &OperationResult::default());
            Ok(Next::Operation)
        }
        _ => Err(Exception::refusal(&format!(
            "the operation {code}: short-circuit reads, erasure coding and the balancer"
        ))),
    }
}

/// Checks the token of an operation.
async fn begin<'a>(
    connection: &'a Connection,
    inbox: &Inbox<Frame>,
    BaseHeader { block, token }: BaseHeader,
) -> Outcome<Transfer<'a>> {
    let server = &connection.server;
    let grant = block_token::check(
        &token,
        &block.pool,
        server.signing_key().await?,
        server.setup.clock.wall_millis(),
    );
    let grant = grant.ok_or_else(wrong_token)?;
    let principal = if grant.user.is_empty() {
        Principal::Anonymous
    } else {
        let role = RoleId(grant.role);
        Principal::User(Arc::new(Login {
            role,
            name: grant.user.clone(),
            protocol: NAME,
            address: connection.context.peer.ip(),
        }))
    };
    connection.confirm_login(inbox, principal.clone());
    Ok(Transfer {
        connection,
        caller: Caller::new(server.clone(), connection.link(), principal, String::new())?,
        block,
        grant,
    })
}

fn wrong_token() -> Exception {
    Exception::new(
        exception::ACCESS_CONTROL,
        "The block token is not valid for this operation, or has expired",
    )
}

fn send(connection: &Connection, message: &impl Message) {
    connection.context.outbox.push(&message.encode_length_delimited_to_vec());
}
