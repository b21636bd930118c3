//! Transactions, which are the entries of the replicated log, and their encoding.
//!
//! Integers are little-endian. Strings and byte arrays begin with their length. Lengths and counts are varints.
//!
//! ```text
//! version      u8    4
//! time         i64   milliseconds since 1970
//! session      i64
//! connection   u64
//! cxid         u32   the client's number of the request, for people who read the log
//! ids          count; each: scheme, id
//! flags        u8    1: hard limits of quotas are enforced; 2: a user follows
//! user         u64   id of the role; only with flag 2
//! kind         u8, then its fields:
//!              1  create a session          timeout u32, password 16 bytes
//!              2  close the session
//!              3  one change                change
//!              4  multi                     count, changes
//!              5  rejected request          error code u32; only takes a zxid
//!              6  delete an expired znode   path
//!              7  reattach the session      timeout u32, password 16 bytes, last zxid that the client has seen i64
//!              8  jump ahead                id of the restoration u64, distance u64
//!
//! change       u8, then its fields:
//!              1  create                    path, data, ACL, mode u32
//!              2  create2                   as create
//!              3  delete                    path, version u32
//!              4  setData                   path, data, version u32
//!              5  check                     path, version u32
//!              7  setACL                    path, ACL, version u32
//!              8  createContainer           as create
//!              9  createTTL                 as create, then the time to live i64 in ms
//!
//! data         u8    0: null; 1: bytes follow
//! ACL          count; each: permissions u32, scheme, id
//! ```

use core_types::{DecodeError, Decoder, Encoder, RoleId};

use crate::{
    auth::AuthId,
    errors::ErrorCode,
    wire::request::{Ace, CreateForm, ZnodeChange},
};

const VERSION: u8 = 4;

/// Flag for [`Transaction::enforces_quotas`].
const ENFORCES_QUOTAS: u8 = 1;
/// Flag for [`Transaction::user`].
const HAS_USER: u8 = 2;

/// A transaction that a node proposes to the replicated log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Transaction<'a> {
    /// Time of the proposal in milliseconds since 1970, by the proposer's clock.
    pub(crate) time_ms: i64,
    /// Session that sent the request; 0 if the transaction creates the session.
    pub(crate) session: i64,
    /// Id of the connection that sent the request, unique in the cluster; 0 if unknown. A session is attached to one
    /// connection at a time. Requests of the session from other connections are rejected.
    pub(crate) connection: u64,
    /// Number that the client has given to the request.
    pub(crate) cxid: i32,
    /// Authentication ids that the connection had when it sent the request.
    pub(crate) ids: Vec<AuthId<'a>>,
    /// The user that has sent the request, if the client has logged in.
    pub(crate) user: Option<RoleId>,
    /// True if hard limits of quotas are enforced. This is a setting of the proposer.
    pub(crate) enforces_quotas: bool,
    /// Kind of the transaction, with the parameters of that kind.
    pub(crate) transaction_kind: TransactionKind<'a>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TransactionKind<'a> {
    CreateSession {
        /// Session timeout: the session expires after this time without a heartbeat.
        timeout_ms: u32,
        /// Password that a client must send to reattach the session.
        password: [u8; 16],
    },
    /// Closes the session and deletes its ephemeral znodes.
    CloseSession,
    /// Applies one change to a znode.
    Change(ZnodeChange<'a>),
    /// Applies all of these changes or none.
    Multi(Vec<ZnodeChange<'a>>),
    /// Deletes a container or a znode with a time to live, if the znode is still expired when the transaction is
    /// applied.
    DeleteExpired(&'a str),
    /// Attaches the session to another connection, without taking a zxid. Earlier requests of the session are applied
    /// before this entry or never.
    ReattachSession {
        /// New session timeout.
        timeout_ms: u32,
        /// Password of the session.
        password: [u8; 16],
        /// Last zxid that the client has seen. The request fails if the state is older.
        last_zxid: i64,
    },
    /// Takes a zxid and has no other effect. The client's request was rejected with this error code before it was
    /// proposed. ZooKeeper also assigns a zxid to some rejected requests.
    Error(ErrorCode),
    /// Moves the zxid and the ids of sessions ahead, because the cluster was restored or forked. The time of this
    /// transaction is that of the restore point.
    JumpAhead {
        /// Id of the restoration. Only its first jump has an effect.
        restoration: u64,
        /// Number of zxids that are skipped, and of microseconds that the ids of sessions skip.
        distance: u64,
    },
}

impl TransactionKind<'_> {
    /// Returns true if the transaction does not make the tree larger. Such transactions are accepted even if memory is
    /// used up.
    pub(crate) fn frees_memory(&self) -> bool {
        let frees = |change: &ZnodeChange<'_>| {
            matches!(change, ZnodeChange::Delete { .. } | ZnodeChange::Check { .. })
        };
        match self {
            TransactionKind::CreateSession { .. } => false,
            TransactionKind::CloseSession
            | TransactionKind::DeleteExpired(_)
            | TransactionKind::ReattachSession { .. }
            | TransactionKind::JumpAhead { .. }
            | TransactionKind::Error(_) => true,
            TransactionKind::Change(change) => frees(change),
            TransactionKind::Multi(changes) => changes.iter().all(frees),
        }
    }
}

impl Transaction<'_> {
    /// Encodes the transaction as an entry of the log.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::with_capacity(self.size_hint());
        out.u8(VERSION);
        out.i64(self.time_ms);
        out.i64(self.session);
        out.u64(self.connection);
        out.u32(self.cxid as u32);
        out.varint(self.ids.len() as u64);
        for id in &self.ids {
            out.str(id.scheme);
            out.str(id.id);
        }
        let quota_flag = if self.enforces_quotas { ENFORCES_QUOTAS } else { 0 };
        out.u8(quota_flag | self.user.map_or(0, |_| HAS_USER));
        if let Some(user) = self.user {
            out.u64(user.0);
        }
        match &self.transaction_kind {
            TransactionKind::CreateSession { timeout_ms, password } => {
                out.u8(1);
                out.u32(*timeout_ms);
                out.raw(password);
            }
            TransactionKind::CloseSession => out.u8(2),
            TransactionKind::Change(change) => {
                out.u8(3);
                write_change(&mut out, change);
            }
            TransactionKind::Multi(changes) => {
                out.u8(4);
                out.varint(changes.len() as u64);
                for change in changes {
                    write_change(&mut out, change);
                }
            }
            TransactionKind::DeleteExpired(path) => {
                out.u8(6);
                out.str(path);
            }
            TransactionKind::ReattachSession { timeout_ms, password, last_zxid } => {
                out.u8(7);
                out.u32(*timeout_ms);
                out.raw(password);
                out.i64(*last_zxid);
            }
            TransactionKind::Error(code) => {
                out.u8(5);
                out.u32(code.number() as u32);
            }
            TransactionKind::JumpAhead { restoration, distance } => {
                out.u8(8);
                out.u64(*restoration);
                out.u64(*distance);
            }
        }
        out.into_vec()
    }

    fn size_hint(&self) -> usize {
        const FIXED: usize = 64;
        match &self.transaction_kind {
            TransactionKind::Change(ZnodeChange::Create { path, data, acl, .. }) => {
                FIXED + path.len() + data.map_or(0, <[u8]>::len) + acl.len() * 32
            }
            TransactionKind::Change(ZnodeChange::SetData { path, data, .. }) => {
                FIXED + path.len() + data.map_or(0, <[u8]>::len)
            }
            TransactionKind::Change(ZnodeChange::Delete { path, .. }) => FIXED + path.len(),
            TransactionKind::Multi(changes) => FIXED * (1 + changes.len()),
            _ => FIXED,
        }
    }
}

impl<'a> Transaction<'a> {
    /// Creates a transaction without a connection, a cxid, ids or enforced quotas.
    pub(crate) fn plain(
        time_ms: i64,
        session: i64,
        transaction_kind: TransactionKind<'a>,
    ) -> Transaction<'a> {
        Transaction {
            time_ms,
            session,
            connection: 0,
            cxid: 0,
            ids: Vec::new(),
            user: None,
            enforces_quotas: false,
            transaction_kind,
        }
    }

    /// Decodes an entry of the log.
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<Transaction<'a>, DecodeError> {
        let mut input = Decoder::new(bytes);
        if input.u8("version")? != VERSION {
            return Err(DecodeError("transaction version, perhaps from a newer release"));
        }
        let time_ms = input.i64("time")?;
        let session = input.i64("session")?;
        let connection = input.u64("connection")?;
        let cxid = input.u32("cxid")? as i32;
        let mut ids = Vec::new();
        for _ in 0..input.count("ids")? {
            ids.push(AuthId { scheme: input.str("scheme")?, id: input.str("id")? });
        }
        let flags = input.u8("flags")?;
        if flags & !(ENFORCES_QUOTAS | HAS_USER) != 0 {
            return Err(DecodeError("flags"));
        }
        let user = (flags & HAS_USER != 0).then(|| input.u64("user").map(RoleId)).transpose()?;
        let transaction_kind = match input.u8("kind")? {
            1 => TransactionKind::CreateSession {
                timeout_ms: input.u32("timeout")?,
                password: password(&mut input)?,
            },
            2 => TransactionKind::CloseSession,
            3 => TransactionKind::Change(read_change(&mut input)?),
            4 => {
                let count = input.count("changes")?;
                let mut changes = Vec::new();
                for _ in 0..count {
                    changes.push(read_change(&mut input)?);
                }
                TransactionKind::Multi(changes)
            }
            5 => TransactionKind::Error(ErrorCode::from_number(input.u32("code")? as i32)),
            6 => TransactionKind::DeleteExpired(input.str("path")?),
            7 => TransactionKind::ReattachSession {
                timeout_ms: input.u32("timeout")?,
                password: password(&mut input)?,
                last_zxid: input.i64("zxid")?,
            },
            8 => TransactionKind::JumpAhead {
                restoration: input.u64("restoration")?,
                distance: input.u64("distance")?,
            },
            _ => return Err(DecodeError("kind")),
        };
        input.end("entry")?;
        Ok(Transaction {
            time_ms,
            session,
            connection,
            cxid,
            ids,
            user,
            enforces_quotas: flags & ENFORCES_QUOTAS != 0,
            transaction_kind,
        })
    }
}

/// Reads the 16 bytes of a session's password.
pub(crate) fn password(input: &mut Decoder<'_>) -> Result<[u8; 16], DecodeError> {
    input.take(16, "password")?.try_into().map_err(|_| DecodeError("password"))
}

fn write_data(out: &mut Encoder, data: Option<&[u8]>) {
    match data {
        None => out.u8(0),
        Some(data) => {
            out.u8(1);
            out.bytes(data);
        }
    }
}

fn read_data<'a>(input: &mut Decoder<'a>) -> Result<Option<&'a [u8]>, DecodeError> {
    match input.u8("data")? {
        0 => Ok(None),
        1 => input.bytes("data").map(Some),
        _ => Err(DecodeError("data")),
    }
}

fn write_acl(out: &mut Encoder, acl: &[Ace<'_>]) {
    out.varint(acl.len() as u64);
    for entry in acl {
        out.u32(entry.perms as u32);
        out.str(entry.scheme);
        out.str(entry.id);
    }
}

fn read_acl<'a>(input: &mut Decoder<'a>) -> Result<Vec<Ace<'a>>, DecodeError> {
    let mut acl = Vec::new();
    for _ in 0..input.count("acl")? {
        let perms = input.u32("perms")? as i32;
        acl.push(Ace { perms, scheme: input.str("scheme")?, id: input.str("id")? });
    }
    Ok(acl)
}

fn write_change(out: &mut Encoder, change: &ZnodeChange<'_>) {
    match change {
        ZnodeChange::Create { path, data, acl, mode, form } => {
            out.u8(match form {
                CreateForm::Plain => 1,
                CreateForm::WithStat => 2,
                CreateForm::Container => 8,
                CreateForm::Ttl(_) => 9,
            });
            out.str(path);
            write_data(out, *data);
            write_acl(out, acl);
            out.u32(*mode as u32);
            if let CreateForm::Ttl(ms) = form {
                out.i64(*ms);
            }
        }
        ZnodeChange::Delete { path, version } => {
            out.u8(3);
            out.str(path);
            out.u32(*version as u32);
        }
        ZnodeChange::SetData { path, data, version } => {
            out.u8(4);
            out.str(path);
            write_data(out, *data);
            out.u32(*version as u32);
        }
        ZnodeChange::Check { path, version } => {
            out.u8(5);
            out.str(path);
            out.u32(*version as u32);
        }
        ZnodeChange::SetAcl { path, acl, version } => {
            out.u8(7);
            out.str(path);
            write_acl(out, acl);
            out.u32(*version as u32);
        }
    }
}

fn read_change<'a>(input: &mut Decoder<'a>) -> Result<ZnodeChange<'a>, DecodeError> {
    let kind = input.u8("change")?;
    Ok(match kind {
        1 | 2 | 8 | 9 => {
            let path = input.str("path")?;
            let data = read_data(input)?;
            let acl = read_acl(input)?;
            let mode = input.u32("mode")? as i32;
            let form = match kind {
                1 => CreateForm::Plain,
                2 => CreateForm::WithStat,
                8 => CreateForm::Container,
                _ => CreateForm::Ttl(input.i64("time to live")?),
            };
            ZnodeChange::Create { path, data, acl, mode, form }
        }
        3 => ZnodeChange::Delete { path: input.str("path")?, version: input.u32("version")? as i32 },
        4 => {
            let (path, data) = (input.str("path")?, read_data(input)?);
            ZnodeChange::SetData { path, data, version: input.u32("version")? as i32 }
        }
        5 => ZnodeChange::Check { path: input.str("path")?, version: input.u32("version")? as i32 },
        7 => {
            let (path, acl) = (input.str("path")?, read_acl(input)?);
            ZnodeChange::SetAcl { path, acl, version: input.u32("version")? as i32 }
        }
        _ => return Err(DecodeError("change")),
    })
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    pub(crate) const OPEN_ACL: Ace<'static> = Ace { perms: 31, scheme: "world", id: "anyone" };

    fn samples() -> Vec<TransactionKind<'static>> {
        let make = |form| {
            let (data, acl) = (Some(&b"x"[..]), vec![OPEN_ACL]);
            ZnodeChange::Create { path: "/a/b", data, acl, mode: -3, form }
        };
        let create = make(CreateForm::WithStat);
        let set = ZnodeChange::SetData { path: "/ä", data: None, version: -1 };
        let delete = ZnodeChange::Delete { path: "/", version: i32::MIN };
        let check = ZnodeChange::Check { path: "", version: 3 };
        vec![
            TransactionKind::CreateSession { timeout_ms: 4000, password: [7; 16] },
            TransactionKind::CloseSession,
            TransactionKind::Change(create.clone()),
            TransactionKind::Change(set.clone()),
            TransactionKind::Multi(vec![]),
            TransactionKind::Multi(vec![create, set, delete, check]),
            TransactionKind::Multi(vec![
                make(CreateForm::Plain),
                make(CreateForm::Container),
                make(CreateForm::Ttl(-9)),
            ]),
            TransactionKind::DeleteExpired("/ü"),
            TransactionKind::JumpAhead { restoration: u64::MAX, distance: 3 },
            TransactionKind::Error(ErrorCode::MARSHALLING_ERROR),
            TransactionKind::ReattachSession { timeout_ms: 4000, password: [7; 16], last_zxid: -1 },
            TransactionKind::Change(ZnodeChange::SetAcl { path: "/a", acl: vec![OPEN_ACL], version: 7 }),
        ]
    }

    #[test]
    fn encoded_transactions_are_decoded_and_truncated_ones_rejected() {
        for transaction_kind in samples() {
            let ids = vec![AuthId { scheme: "ip", id: "127.0.0.1" }, AuthId { scheme: "digest", id: "u:h" }];
            let (time_ms, session, connection) = (-5, i64::MIN, u64::MAX);
            let entry = Transaction {
                time_ms,
                session,
                connection,
                cxid: -1,
                ids,
                user: Some(RoleId(7)),
                enforces_quotas: true,
                transaction_kind,
            };
            let bytes = entry.encode();
            assert_eq!(Transaction::decode(&bytes), Ok(entry));
            for len in 0..bytes.len() {
                assert!(Transaction::decode(&bytes[..len]).is_err());
            }
        }
    }

    #[test]
    fn the_encoding_does_not_change() {
        let transaction_kind =
            TransactionKind::Change(ZnodeChange::SetData { path: "/a", data: Some(b"v"), version: 2 });
        let ids = vec![AuthId { scheme: "ip", id: "::1" }];
        let (time_ms, session, connection) = (1, 2, 0);
        let entry = Transaction {
            time_ms,
            session,
            connection,
            cxid: 3,
            ids,
            user: None,
            enforces_quotas: false,
            transaction_kind,
        };
        let time_and_session = [1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0];
        let ids = [1, 2, b'i', b'p', 3, b':', b':', b'1'];
        let tail = [3, 4, 2, b'/', b'a', 1, 1, b'v', 2, 0, 0, 0];
        assert_eq!(
            entry.encode(),
            [&[4], &time_and_session[..], &[0; 8], &[3, 0, 0, 0], &ids, &[0], &tail].concat()
        );
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(mut bytes: Vec<u8>) {
            let _ = Transaction::decode(&bytes);
            if let Some(first) = bytes.first_mut() {
                *first = VERSION;
                let _ = Transaction::decode(&bytes);
            }
        }
    }
}
