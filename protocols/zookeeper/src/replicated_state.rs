//! The replicated state: the tree of znodes, the sessions, and the zxid, which counts transactions.
//!
//! The state is a pure function of the log entries applied to it. The result of an entry is the response to the client
//! without its length and xid: zxid, error code and record. So the connection only has to copy the result. The effects
//! of an entry are separate from the result, because each node processes them for its own clients.
//!
//! As in ZooKeeper, each transaction takes one zxid, even if it fails. Closing a session takes one zxid for all its
//! ephemeral znodes.

mod durable_state;
mod lost_zxids;

use std::{collections::BTreeMap, sync::Arc};

use api::{ReadTier, StateStore};
use core_types::{Error, RoleId, is_injected};
use replicated_state::counter_after_jump;

use self::lost_zxids::LostZxids;
use crate::{
    InjectedSessionBug,
    errors::ErrorCode,
    transaction::{Transaction, TransactionKind},
    wire::{
        jute::put_str,
        reply,
        request::{CreateForm, ZnodeChange, opcode},
    },
    znode_tree::{NewZnode, OperationError, TransactionContext, TreeEffects, ZnodeTree},
};

/// Approximate memory use of a session in this state and in the session tracker, in bytes.
const SESSION_BYTES: usize = 512;

/// Highest zxid and session id after a jump. The durable state accepts twice as much.
const MAX_JUMP_COUNTER: i64 = i64::MAX / 4;

/// Replicated data of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Session {
    /// Session timeout: the session expires after this time without a heartbeat.
    pub(crate) timeout_ms: u32,
    /// Password that a client must send to reattach the session.
    pub(crate) password: [u8; 16],
    /// Id of the connection that the session is attached to, unique in the cluster; 0 if unknown.
    pub(crate) connection: u64,
    /// The last user that has written in this session. The session ends when this user is dropped.
    pub(crate) owner: Option<RoleId>,
}

/// Effects of a log entry on the clients and sessions of a node.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Effects<'a> {
    /// Events for watches.
    pub(crate) tree_effects: TreeEffects<'a>,
    /// The session that was created.
    pub(crate) opened: Option<i64>,
    /// The session that was reattached.
    pub(crate) reattached: Option<i64>,
    /// The session that was closed.
    pub(crate) closed: Option<i64>,
}

/// The replicated state; see the [module](self).
pub(crate) struct ReplicatedState {
    pub(crate) zxid: i64,
    pub(crate) tree: ZnodeTree,
    pub(crate) sessions: BTreeMap<i64, Session>,
    /// Zxids that only the cluster before a restoration can have issued.
    pub(crate) lost_zxids: LostZxids,
    /// The highest session id used so far.
    last_session: i64,
    /// Zxid of the last transaction in the durable state.
    saved_zxid: i64,
    /// Sessions that were created, changed or closed since the durable state was last written.
    touched_sessions: Vec<i64>,
    /// Bug that a simulator injects, if any.
    pub(crate) injected_bug: Option<InjectedSessionBug>,
}

impl ReplicatedState {
    /// Creates the initial state, before the first log entry. `store` must be empty. The znodes in memory take about
    /// `cache_bytes`.
    pub(crate) fn new(store: Arc<dyn StateStore>, cache_bytes: usize) -> ReplicatedState {
        ReplicatedState {
            zxid: 0,
            tree: ZnodeTree::new(store, cache_bytes),
            sessions: BTreeMap::new(),
            lost_zxids: LostZxids::default(),
            last_session: 0,
            saved_zxid: 0,
            touched_sessions: Vec::new(),
            injected_bug: None,
        }
    }

    /// Returns the approximate memory use, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.tree.memory_bytes() + self.sessions.len() * SESSION_BYTES
    }

    /// Applies a log entry, records its effects in `effects` and returns its result. Waits for the disk if necessary.
    ///
    /// # Errors
    /// If the state store cannot be read. The entry may then be partially applied, so the state must not be used any
    /// more.
    pub(crate) fn apply<'a>(
        &mut self,
        entry: &'a Transaction<'a>,
        effects: &mut Effects<'a>,
    ) -> Result<Vec<u8>, Error> {
        self.tree.set_read_tier(ReadTier::Disk);
        let result = self.transact(entry, effects);
        self.tree.set_read_tier(ReadTier::Memory);
        result
    }

    fn transact<'a>(
        &mut self,
        entry: &'a Transaction<'a>,
        effects: &mut Effects<'a>,
    ) -> Result<Vec<u8>, Error> {
        // This capacity is enough for a Stat and a path of usual length.
        let mut out = Vec::with_capacity(192);
        if let Some(code) = self.rejection(entry) {
            reply::tail(&mut out, self.zxid, code);
            return Ok(out);
        }
        if let Some(user) = entry.user
            && let Some(session) = self.sessions.get_mut(&entry.session)
            && session.owner.replace(user) != Some(user)
        {
            self.touched_sessions.push(entry.session);
        }
        match &entry.transaction_kind {
            TransactionKind::CreateSession { timeout_ms, password } => {
                let (timeout_ms, password, connection) = (*timeout_ms, *password, entry.connection);
                let session = Session { timeout_ms, password, connection, owner: None };
                let id = self.open(entry.time_ms, session);
                self.touched_sessions.push(id);
                effects.opened = Some(id);
                reply::tail(&mut out, self.zxid, ErrorCode::OK);
                crate::wire::jute::put_i64(&mut out, id);
            }
            TransactionKind::DeleteExpired(path) => {
                let transaction_context = self.begin_transaction(entry);
                let deleted = self.tree.delete_expired(transaction_context, path, &mut effects.tree_effects);
                reply::tail(&mut out, self.zxid, client_error(deleted)?.unwrap_or(ErrorCode::OK));
            }
            TransactionKind::CloseSession => {
                self.close(entry.session, effects)?;
                reply::tail(&mut out, self.zxid, ErrorCode::OK);
            }
            TransactionKind::Change(change) => {
                let transaction_context = self.begin_transaction(entry);
                reply::tail(&mut out, self.zxid, ErrorCode::OK);
                let changed = self.change(transaction_context, change, effects, &mut out);
                if let Some(code) = client_error(changed)? {
                    out.clear();
                    reply::tail(&mut out, self.zxid, code);
                }
            }
            TransactionKind::Multi(changes) => {
                let transaction_context = self.begin_transaction(entry);
                // The header of the response has no error code, even if the multi fails. The record has an error code
                // for each operation.
                reply::tail(&mut out, self.zxid, ErrorCode::OK);
                self.multi(transaction_context, changes, effects, &mut out)?;
            }
            // Watch events could correct the client's cache, but only the end of its session tells the client that its
            // ephemeral znodes may be missing.
            TransactionKind::ReattachSession { last_zxid, .. } if self.lost_zxids.contains(*last_zxid) => {
                self.close(entry.session, effects)?;
                reply::tail(&mut out, self.zxid, ErrorCode::SESSION_EXPIRED);
            }
            TransactionKind::ReattachSession { timeout_ms, password, .. } => {
                let (timeout_ms, password, connection) = (*timeout_ms, *password, entry.connection);
                let owner = self.sessions.get(&entry.session).and_then(|session| session.owner);
                self.sessions.insert(entry.session, Session { timeout_ms, password, connection, owner });
                self.touched_sessions.push(entry.session);
                effects.reattached = Some(entry.session);
                reply::tail(&mut out, self.zxid, ErrorCode::OK);
            }
            TransactionKind::Error(code) => {
                self.zxid += 1;
                reply::tail(&mut out, self.zxid, *code);
            }
            TransactionKind::JumpAhead { restoration, distance } => {
                self.jump_ahead(*restoration, entry.time_ms, *distance);
                reply::tail(&mut out, self.zxid, ErrorCode::OK);
            }
        }
        Ok(out)
    }

    /// Returns an error code if the entry must be rejected without taking a zxid. An entry is rejected if its session
    /// is closed or attached to another connection, or if the client may not reattach the session.
    fn rejection(&self, entry: &Transaction<'_>) -> Option<ErrorCode> {
        if matches!(
            entry.transaction_kind,
            TransactionKind::CreateSession { .. }
                | TransactionKind::DeleteExpired(_)
                | TransactionKind::JumpAhead { .. }
        ) {
            return None;
        }
        let Some(session) = self.sessions.get(&entry.session) else {
            return Some(ErrorCode::SESSION_EXPIRED);
        };
        if let TransactionKind::ReattachSession { password, last_zxid, .. } = &entry.transaction_kind {
            let is_allowed = session.password == *password && *last_zxid <= self.zxid;
            return (!is_allowed).then_some(ErrorCode::SESSION_EXPIRED);
        }
        let is_known = entry.connection != 0 && session.connection != 0;
        (is_known && session.connection != entry.connection).then_some(ErrorCode::SESSION_MOVED)
    }

    fn begin_transaction<'a>(&mut self, entry: &'a Transaction<'a>) -> TransactionContext<'a> {
        self.zxid += 1;
        TransactionContext {
            zxid: self.zxid,
            time_ms: entry.time_ms,
            session: entry.session,
            ids: &entry.ids,
            enforces_quotas: entry.enforces_quotas,
        }
    }

    /// Creates a session and returns its id. The ids always increase and contain the time. So no id is used twice, even
    /// after all data was deleted.
    fn open(&mut self, time_ms: i64, session: Session) -> i64 {
        self.last_session = first_session_id(time_ms).max(self.last_session + 1);
        self.zxid += 1;
        self.sessions.insert(self.last_session, session);
        self.last_session
    }

    /// Closes a session and deletes its ephemeral znodes.
    fn close(&mut self, session: i64, effects: &mut Effects<'_>) -> Result<(), Error> {
        self.zxid += 1;
        self.sessions.remove(&session);
        if !is_injected!(self.injected_bug, InjectedSessionBug::LeaveEphemerals) {
            self.tree.remove_ephemerals(session, self.zxid, &mut effects.tree_effects)?;
        }
        self.touched_sessions.push(session);
        effects.closed = Some(session);
        Ok(())
    }

    /// Skips the zxids and session ids that the old cluster may have issued after the restore point at `point_ms`. Does
    /// nothing if this restoration has had its jump.
    fn jump_ahead(&mut self, restoration: u64, point_ms: i64, distance: u64) {
        if self.lost_zxids.has_jumped(restoration) {
            return;
        }
        let first_lost = self.zxid + 1;
        self.zxid = counter_after_jump(first_lost, distance, MAX_JUMP_COUNTER);
        self.lost_zxids.insert(restoration, first_lost..self.zxid);
        // The old cluster has taken its ids from the time, or has counted them if they were ahead of the time.
        let by_time = first_session_id(point_ms.saturating_add_unsigned(distance / 1000));
        self.last_session = by_time.max(counter_after_jump(self.last_session, distance, MAX_JUMP_COUNTER));
    }

    /// Applies one change and appends the record of its response to `out`.
    fn change<'a>(
        &mut self,
        transaction_context: TransactionContext<'a>,
        change: &'a ZnodeChange<'a>,
        effects: &mut Effects<'a>,
        out: &mut Vec<u8>,
    ) -> Result<(), OperationError> {
        let tree_effects = &mut effects.tree_effects;
        match change {
            ZnodeChange::Create { path, data, acl, mode, form } => {
                let new_znode = NewZnode { path, data: *data, acl, mode: *mode, form: *form };
                let created_path = self.tree.create(transaction_context, new_znode, tree_effects)?;
                put_str(out, &created_path);
                if *form != CreateForm::Plain {
                    let slot_index = self.tree.find(&created_path)?.expect("the znode was just created");
                    let node = self.tree.node(slot_index);
                    // The Stat must contain the length of the data that the client sent. If the znode holds the usage
                    // of a quota, the server has already replaced the client's data.
                    let data_length = data.map_or(0, <[u8]>::len) as i32;
                    reply::stat(out, &reply::Stat { data_length, ..node.stat() });
                }
            }
            ZnodeChange::Delete { path, version } => {
                self.tree.delete(transaction_context, path, *version, tree_effects)?
            }
            ZnodeChange::SetData { path, data, version } => {
                let stat = self.tree.set_data(transaction_context, path, *data, *version, tree_effects)?;
                reply::stat(out, &stat);
            }
            ZnodeChange::SetAcl { path, acl, version } => {
                let stat = self.tree.set_acl(transaction_context, path, acl, *version)?;
                reply::stat(out, &stat);
            }
            ZnodeChange::Check { path, version } => self.tree.check(transaction_context, path, *version)?,
        }
        Ok(())
    }

    fn multi<'a>(
        &mut self,
        transaction_context: TransactionContext<'a>,
        changes: &'a [ZnodeChange<'a>],
        effects: &mut Effects<'a>,
        out: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let start = out.len();
        self.tree.begin_undo();
        for (index, change) in changes.iter().enumerate() {
            reply::multi_header(out, opcode_of(change), ErrorCode::OK);
            let changed = self.change(transaction_context, change, effects, out);
            if let Some(code) = client_error(changed)? {
                self.tree.roll_back();
                effects.tree_effects.events.clear();
                out.truncate(start);
                for other in 0..changes.len() {
                    reply::multi_error(
                        out,
                        match other.cmp(&index) {
                            std::cmp::Ordering::Less => ErrorCode::OK,
                            std::cmp::Ordering::Equal => code,
                            std::cmp::Ordering::Greater => ErrorCode::RUNTIME_INCONSISTENCY,
                        },
                    );
                }
                break;
            }
        }
        self.tree.commit();
        reply::multi_end(out);
        Ok(())
    }
}

/// Returns the first session id of a millisecond. Ids have the same form as in ZooKeeper: server 1, time, counter.
fn first_session_id(time_ms: i64) -> i64 {
    const SERVER: i64 = 1 << 56;
    SERVER | (time_ms << 16) & (SERVER - 1)
}

/// Returns the error code for the client, if there is one. Fails if the state store could not be read.
fn client_error(result: Result<(), OperationError>) -> Result<Option<ErrorCode>, Error> {
    match result {
        Ok(()) => Ok(None),
        Err(OperationError::Code(code)) => Ok(Some(code)),
        Err(error) => Err(error.into()),
    }
}

fn opcode_of(change: &ZnodeChange<'_>) -> i32 {
    match change {
        ZnodeChange::Create { form: CreateForm::Plain, .. } => opcode::CREATE,
        // A multi reports every create that returns a Stat as `create2`.
        ZnodeChange::Create { .. } => opcode::CREATE2,
        ZnodeChange::Delete { .. } => opcode::DELETE,
        ZnodeChange::SetData { .. } => opcode::SET_DATA,
        // Not used, because the decoder of a multi does not accept setACL.
        ZnodeChange::SetAcl { .. } => opcode::SET_ACL,
        ZnodeChange::Check { .. } => opcode::CHECK,
    }
}

#[cfg(test)]
mod tests;
