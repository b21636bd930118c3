//! Encodes the replicated state as keys and values of the state store, and restores it from them.
//!
//! | key | value, version 2 |
//! |---|---|
//! | `e`, session id i64 big-endian, path | empty; the session owns this ephemeral znode |
//! | `j`, id of a restoration u64 big-endian | first zxid that its jump has skipped i64, zxid of the jump i64 |
//! | `m` | version u8, zxid i64, last session id i64, number of znodes u64, bytes of paths and data u64 |
//! | `n…` | a znode; see `znode_tree/encoding.rs` |
//! | `r`, path | empty; this znode is a container or has a time to live |
//! | `s`, session id i64 big-endian | version u8 (3), timeout u32 in ms, password 16 bytes, connection u64, owner u64 if any |
//!
//! Integers in values are little-endian. A transaction writes the new value of each znode that it touched: a create
//! writes the znode and its parent, a setData only the znode. If several transactions are written in one batch, each
//! touched znode is written once, and so is `m`.
//!
//! Before the first transaction, the store is empty. The first transaction also writes the four permanent znodes. From
//! then on, the store has the whole state.
//!
//! A restart reads `e`, `j`, `m`, `r`, `s` and the keys of the quota znodes. The time for this depends on the number of
//! sessions and of znodes that can expire, but not on the number of other znodes.

use std::{collections::BTreeMap, sync::Arc};

use api::{ReadTier, StateChanges, StateStore};
use core_types::{DecodeError, Decoder, Encoder, Error, RoleId};

use super::{ReplicatedState, Session, lost_zxids::LostZxids};
use crate::{
    transaction,
    znode_tree::{TreeSize, ZnodeTree},
};

/// Key of the counters.
const COUNTERS: u8 = b'm';

/// First byte of a session's key.
const SESSION: u8 = b's';

/// Version of the encoding of the counters.
const VERSION: u8 = 2;

/// Version of the encoding of sessions.
const SESSION_VERSION: u8 = 3;

impl ReplicatedState {
    /// Adds to `changes` everything that has changed in the durable state since the last call. Writes nothing if no
    /// transaction was applied and no session was reattached.
    pub(crate) fn finish_batch(&mut self, changes: &mut StateChanges) {
        if self.zxid == self.saved_zxid && self.touched_sessions.is_empty() {
            return;
        }
        self.saved_zxid = self.zxid;
        self.save_counters(changes);
        self.lost_zxids.finish_batch(changes);
        self.tree.finish_batch(changes);
        for id in self.touched_sessions.drain(..) {
            match self.sessions.get(&id) {
                Some(session) => changes.put(session_key(id), session.encode()),
                None => changes.delete(session_key(id)),
            }
        }
    }

    pub(super) fn save_counters(&self, changes: &mut StateChanges) {
        let TreeSize { znodes, bytes } = self.tree.size();
        changes.put_with([COUNTERS], 33, |out| {
            out.u8(VERSION);
            out.i64(self.zxid);
            out.i64(self.last_session);
            out.u64(znodes);
            out.u64(bytes);
        });
    }

    /// Restores the state from `store`.
    pub(crate) fn restore(store: Arc<dyn StateStore>, cache_bytes: usize) -> Result<ReplicatedState, Error> {
        let Some(counters) = store.get(&[COUNTERS], ReadTier::Disk)? else {
            if store.scan(&[], None, ReadTier::Disk)?.next().is_some() {
                return Err(Error::corrupt("the counters of the ZooKeeper state are missing"));
            }
            return Ok(ReplicatedState::new(store, cache_bytes));
        };
        let (zxid, last_session, size) = decode_counters(&counters)?;
        let mut sessions = BTreeMap::new();
        for record in store.scan(&[SESSION], Some(&[SESSION + 1]), ReadTier::Disk)? {
            let (key, value) = record?;
            let id = key[1..].try_into().map_err(|_| DecodeError("key of a session"))?;
            sessions.insert(i64::from_be_bytes(id), Session::decode(&value)?);
        }
        let lost_zxids = LostZxids::restore(&*store)?;
        let tree = ZnodeTree::restore(store, cache_bytes, size)?;
        if !tree.owners().all(|owner| sessions.contains_key(&owner)) {
            return Err(Error::corrupt("an ephemeral znode has no session"));
        }
        let (saved_zxid, touched_sessions) = (zxid, Vec::new());
        Ok(ReplicatedState {
            zxid,
            tree,
            sessions,
            lost_zxids,
            last_session,
            saved_zxid,
            touched_sessions,
            injected_bug: None,
        })
    }
}

impl Session {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::with_capacity(37);
        out.u8(SESSION_VERSION);
        out.u32(self.timeout_ms);
        out.raw(&self.password);
        out.u64(self.connection);
        if let Some(owner) = self.owner {
            out.u64(owner.0);
        }
        out.into_vec()
    }

    pub(super) fn decode(value: &[u8]) -> Result<Session, DecodeError> {
        let mut input = Decoder::new(value);
        check_version(&mut input, SESSION_VERSION)?;
        let timeout_ms = input.u32("timeout")?;
        let password = transaction::password(&mut input)?;
        let connection = input.u64("connection")?;
        let owner = (!input.is_empty()).then(|| input.u64("owner").map(RoleId)).transpose()?;
        let session = Session { timeout_ms, password, connection, owner };
        input.end("session")?;
        Ok(session)
    }
}

pub(super) fn session_key(id: i64) -> Vec<u8> {
    [&[SESSION][..], &id.to_be_bytes()].concat()
}

fn decode_counters(value: &[u8]) -> Result<(i64, i64, TreeSize), DecodeError> {
    let mut input = Decoder::new(value);
    check_version(&mut input, VERSION)?;
    let (zxid, last_session) = (input.i64("zxid")?, input.i64("last session")?);
    let size = TreeSize { znodes: input.u64("number of znodes")?, bytes: input.u64("bytes of znodes")? };
    input.end("counters")?;
    // Only a damaged state has counters near the maximum. The limit ensures that they can be incremented without
    // overflow.
    let is_valid = |counter| (0..i64::MAX / 2).contains(counter);
    if !(is_valid(&zxid) && is_valid(&last_session)) {
        return Err(DecodeError("counters"));
    }
    Ok((zxid, last_session, size))
}

fn check_version(input: &mut Decoder<'_>, expected: u8) -> Result<(), DecodeError> {
    if input.u8("version")? == expected { Ok(()) } else { Err(DecodeError("version")) }
}
