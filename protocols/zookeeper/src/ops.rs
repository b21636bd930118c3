//! The operations that clients can request, in one table with a row per opcode. Each operation has its own file.
//!
//! A *read* is executed on the local state, once the store has confirmed that this state includes all previously
//! acknowledged writes. A *write* becomes a [`crate::transaction::Transaction`] in the replicated log.
//! [`crate::handler`] rejects requests whose opcode is not in the table.

mod add_watch;
mod close_session;
mod create;
mod delete;
mod exists;
mod get_acl;
mod get_all_children_number;
mod get_children;
mod get_data;
mod get_ephemerals;
mod multi;
mod multi_read;
mod reconfig;
mod set_acl;
mod set_data;
mod set_watches;
mod sync;
mod watches;
mod who_am_i;

use std::{borrow::Cow, sync::Arc};

use protocol_common::MemoryBudget;

use crate::{
    access::ZnodeAccess,
    auth::{AuthId, ConnectionIds},
    errors::ErrorCode,
    shared_state::SharedState,
    transaction::TransactionKind,
    watches::{ConnectionId, WatchKind, WatchMode, Watcher},
    wire::{
        jute::{JuteError, JuteReader},
        reply,
        request::opcode,
    },
    znode_tree::{OperationError, PrefetchItem, SlotIndex, SubtreeCount, Znode},
};

/// An operation, which is a row of [`OPERATIONS`].
pub(crate) struct Operation {
    /// ZooKeeper's opcode for the operation.
    pub(crate) code: i32,
    /// The name in metrics and in the documentation.
    pub(crate) name: &'static str,
    /// Handles the request: executes a read, or decodes a write into a transaction for the log.
    pub(crate) run: OperationHandler,
}

/// Function that executes a read request: it decodes the request's record and appends the record of the response. If
/// the function fails, the caller discards the appended bytes.
///
/// The function must look up all znodes before it sets or removes a watch. If a lookup fails with
/// [`OperationError::WouldBlock`], the caller loads the missing znodes and calls the function again.
pub(crate) type ReadFn = fn(&mut ReadContext<'_>, JuteReader<'_>, &mut Vec<u8>) -> Result<(), OperationError>;

/// Function that checks the permissions for a read request. The server calls it before it executes the request, but
/// only if clients must log in. The function returns the record to execute, which is usually the client's.
pub(crate) type ReadAccessFn =
    for<'a> fn(JuteReader<'a>, &ZnodeAccess<'_>) -> Result<Cow<'a, [u8]>, ErrorCode>;

/// Function that handles the requests of an operation.
#[derive(Clone, Copy)]
pub(crate) enum OperationHandler {
    /// Executes a read request, after a check of the client's permissions.
    Read(ReadFn, ReadAccessFn),
    /// Decodes a write request into the transaction that goes into the log.
    Write(for<'a> fn(&mut JuteReader<'a>) -> Result<TransactionKind<'a>, JuteError>),
}

/// State and limits that a read request works with.
pub(crate) struct ReadContext<'a> {
    /// The server's state, locked.
    pub(crate) state: &'a mut SharedState,
    /// The connection that sent the request.
    pub(crate) connection: ConnectionId,
    /// The session on that connection.
    pub(crate) session: i64,
    /// Receives the events of the watches that the read sets.
    pub(crate) watcher: &'a Arc<Watcher>,
    /// The ids that the connection had when the request arrived.
    pub(crate) identity: &'a ConnectionIds,
    /// Frames of watch events that are sent before the response.
    pub(crate) events: &'a mut Vec<u8>,
    /// Maximum size of a response, in bytes.
    pub(crate) response_bytes: usize,
    pub(crate) budget: &'a MemoryBudget,
    /// Parts of the tree that are not in memory, and must be loaded from disk before the read request is executed
    /// again.
    pub(crate) wants: Vec<PrefetchItem>,
    /// A count of znodes that has to run in the background. The result of the count is the response.
    pub(crate) subtree_count: Option<SubtreeCount>,
    /// The znode whose children were listed. If it has very many children, their names do not stay in memory.
    pub(crate) listed: Option<SlotIndex>,
}

/// Checks a request whose record begins with a path, or with a prefix of paths.
fn one_path<'a>(
    mut record: JuteReader<'a>,
    znode_access: &ZnodeAccess<'_>,
) -> Result<Cow<'a, [u8]>, ErrorCode> {
    let whole = record.rest();
    znode_access.check_read(record.string()?.unwrap_or_default())?;
    Ok(Cow::Borrowed(whole))
}

/// Checks a request that needs no permission, only a login.
fn no_path<'a>(record: JuteReader<'a>, _: &ZnodeAccess<'_>) -> Result<Cow<'a, [u8]>, ErrorCode> {
    Ok(Cow::Borrowed(record.rest()))
}

/// Maximum size of a response that is sent even if the memory budget is used up, in bytes.
const SMALL_BYTES: usize = 64 << 10;

impl ReadContext<'_> {
    /// Returns the client's authentication ids, for checks of access control lists.
    fn ids(&self) -> impl Iterator<Item = AuthId<'_>> + Clone {
        self.identity.ids()
    }

    /// Returns the slot of the znode at `path`, or `None` if there is no such znode.
    fn find(&mut self, path: &str) -> Result<Option<SlotIndex>, OperationError> {
        let found = self.state.replica.tree.find(path);
        if found == Err(OperationError::WouldBlock) {
            self.wants.push(PrefetchItem::Znode(path.into()));
        }
        found
    }

    /// Returns the slot of the znode at `path`. Fails if there is no such znode, or if the client may not read it.
    fn readable(&mut self, path: &str) -> Result<SlotIndex, OperationError> {
        let slot_index = self.find(path)?.ok_or(ErrorCode::NO_NODE)?;
        self.node(slot_index).check_readable(self.ids())?;
        Ok(slot_index)
    }

    /// Returns the znode in a slot that [`ReadContext::find`] returned.
    fn node(&self, slot_index: SlotIndex) -> &Znode {
        self.state.replica.tree.node(slot_index)
    }

    /// Appends the names of the children of the znode at `path`, which is in the slot `slot_index`.
    fn list(&mut self, path: &str, slot_index: SlotIndex, out: &mut Vec<u8>) -> Result<(), OperationError> {
        self.listed = Some(slot_index);
        match self.state.replica.tree.children(slot_index) {
            Ok(names) => reply::strings(out, names.iter().map(|name| &**name)),
            Err(error) => {
                if error == OperationError::WouldBlock {
                    self.wants.push(PrefetchItem::Names(path.into()));
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Fails if a response of this size exceeds the limit or the free memory. Must be called before a watch is set, so
    /// that a failed request sets no watch.
    fn check_answer(&self, bytes: usize) -> Result<(), ErrorCode> {
        if bytes > self.response_bytes {
            return Err(ErrorCode::MARSHALLING_ERROR);
        }
        if bytes > SMALL_BYTES && !self.budget.has_room(bytes) { Err(ErrorCode::THROTTLED) } else { Ok(()) }
    }

    /// Sets a one-shot watch for the client.
    fn watch(&mut self, kind: WatchKind, path: &str) {
        self.add_watch(kind, WatchMode::Standard, path);
    }

    fn add_watch(&mut self, kind: WatchKind, mode: WatchMode, path: &str) {
        self.state.watches.add(kind, mode, path, self.connection, self.watcher);
    }
}

impl From<JuteError> for ErrorCode {
    fn from(_: JuteError) -> ErrorCode {
        ErrorCode::MARSHALLING_ERROR
    }
}

impl From<JuteError> for OperationError {
    fn from(jute_error: JuteError) -> OperationError {
        OperationError::Code(jute_error.into())
    }
}

/// All operations, in ascending order of their opcodes.
pub(crate) static OPERATIONS: [Operation; 25] = [
    Operation {
        code: opcode::CLOSE_SESSION,
        name: "closeSession",
        run: OperationHandler::Write(close_session::decode),
    },
    Operation { code: opcode::CREATE, name: "create", run: OperationHandler::Write(create::decode) },
    Operation { code: opcode::DELETE, name: "delete", run: OperationHandler::Write(delete::decode) },
    Operation { code: opcode::EXISTS, name: "exists", run: OperationHandler::Read(exists::read, one_path) },
    Operation {
        code: opcode::GET_DATA,
        name: "getData",
        run: OperationHandler::Read(get_data::read, one_path),
    },
    Operation { code: opcode::SET_DATA, name: "setData", run: OperationHandler::Write(set_data::decode) },
    Operation { code: opcode::GET_ACL, name: "getACL", run: OperationHandler::Read(get_acl::read, one_path) },
    Operation { code: opcode::SET_ACL, name: "setACL", run: OperationHandler::Write(set_acl::decode) },
    Operation {
        code: opcode::GET_CHILDREN,
        name: "getChildren",
        run: OperationHandler::Read(get_children::read, one_path),
    },
    Operation { code: opcode::SYNC, name: "sync", run: OperationHandler::Read(sync::read, one_path) },
    Operation {
        code: opcode::GET_CHILDREN2,
        name: "getChildren2",
        run: OperationHandler::Read(get_children::read_with_stat, one_path),
    },
    Operation { code: opcode::MULTI, name: "multi", run: OperationHandler::Write(multi::decode) },
    Operation {
        code: opcode::CREATE2,
        name: "create2",
        run: OperationHandler::Write(create::decode_with_stat),
    },
    Operation { code: opcode::RECONFIG, name: "reconfig", run: OperationHandler::Write(reconfig::decode) },
    Operation {
        code: opcode::CHECK_WATCHES,
        name: "checkWatches",
        run: OperationHandler::Read(watches::check, one_path),
    },
    Operation {
        code: opcode::REMOVE_WATCHES,
        name: "removeWatches",
        run: OperationHandler::Read(watches::remove, one_path),
    },
    Operation {
        code: opcode::CREATE_CONTAINER,
        name: "createContainer",
        run: OperationHandler::Write(create::decode_container),
    },
    Operation {
        code: opcode::CREATE_TTL,
        name: "createTTL",
        run: OperationHandler::Write(create::decode_ttl),
    },
    Operation {
        code: opcode::MULTI_READ,
        name: "multiRead",
        run: OperationHandler::Read(multi_read::read, multi_read::check),
    },
    Operation {
        code: opcode::SET_WATCHES,
        name: "setWatches",
        run: OperationHandler::Read(set_watches::read, set_watches::check),
    },
    Operation {
        code: opcode::GET_EPHEMERALS,
        name: "getEphemerals",
        run: OperationHandler::Read(get_ephemerals::read, one_path),
    },
    Operation {
        code: opcode::GET_ALL_CHILDREN_NUMBER,
        name: "getAllChildrenNumber",
        run: OperationHandler::Read(get_all_children_number::read, one_path),
    },
    Operation {
        code: opcode::SET_WATCHES2,
        name: "setWatches2",
        run: OperationHandler::Read(set_watches::read_all, set_watches::check_all),
    },
    Operation {
        code: opcode::ADD_WATCH,
        name: "addWatch",
        run: OperationHandler::Read(add_watch::read, one_path),
    },
    Operation {
        code: opcode::WHO_AM_I,
        name: "whoAmI",
        run: OperationHandler::Read(who_am_i::read, no_path),
    },
];

/// Returns the operation with this opcode and its index in [`OPERATIONS`].
pub(crate) fn find(code: i32) -> Option<(usize, &'static Operation)> {
    let row = OPERATIONS.binary_search_by_key(&code, |operation| operation.code).ok()?;
    Some((row, &OPERATIONS[row]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_sorted_by_opcode() {
        assert!(OPERATIONS.windows(2).all(|pair| pair[0].code < pair[1].code));
        assert_eq!(find(opcode::MULTI).map(|(_, operation)| operation.name), Some("multi"));
        assert!(find(opcode::CHECK).is_none(), "check is allowed only in a multi");
    }
}
