//! Decodes requests: the connect request, and then a header (xid, opcode) and a record for each request. As in
//! ZooKeeper, additional bytes after the record are ignored, because newer clients append fields.

use super::{
    LENGTH_BYTES,
    jute::{JuteError, JuteReader},
};

/// Opcodes, with ZooKeeper's names.
pub(crate) mod opcode {
    pub(crate) const CREATE: i32 = 1;
    pub(crate) const DELETE: i32 = 2;
    pub(crate) const EXISTS: i32 = 3;
    pub(crate) const GET_DATA: i32 = 4;
    pub(crate) const SET_DATA: i32 = 5;
    pub(crate) const GET_ACL: i32 = 6;
    pub(crate) const SET_ACL: i32 = 7;
    pub(crate) const GET_CHILDREN: i32 = 8;
    pub(crate) const SYNC: i32 = 9;
    pub(crate) const PING: i32 = 11;
    pub(crate) const GET_CHILDREN2: i32 = 12;
    pub(crate) const CHECK: i32 = 13;
    pub(crate) const MULTI: i32 = 14;
    pub(crate) const CREATE2: i32 = 15;
    pub(crate) const RECONFIG: i32 = 16;
    pub(crate) const CHECK_WATCHES: i32 = 17;
    pub(crate) const REMOVE_WATCHES: i32 = 18;
    pub(crate) const CREATE_CONTAINER: i32 = 19;
    pub(crate) const CREATE_TTL: i32 = 21;
    pub(crate) const MULTI_READ: i32 = 22;
    pub(crate) const AUTH: i32 = 100;
    pub(crate) const SASL: i32 = 102;
    pub(crate) const SET_WATCHES: i32 = 101;
    pub(crate) const GET_EPHEMERALS: i32 = 103;
    pub(crate) const GET_ALL_CHILDREN_NUMBER: i32 = 104;
    pub(crate) const SET_WATCHES2: i32 = 105;
    pub(crate) const ADD_WATCH: i32 = 106;
    pub(crate) const WHO_AM_I: i32 = 107;
    /// Used in statistics only: a connect request has no opcode.
    pub(crate) const CREATE_SESSION: i32 = -10;
    pub(crate) const CLOSE_SESSION: i32 = -11;
    /// Marks an error among the results of a multi.
    pub(crate) const ERROR: i32 = -1;
}

/// The connect request, which is the first frame of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ConnectRequest<'a> {
    /// The highest zxid that the client has seen on any server. A server whose state is older must not serve the
    /// client.
    pub(crate) last_zxid: i64,
    /// The session timeout that the client asks for.
    pub(crate) timeout_ms: i32,
    /// The session to resume. 0 asks for a new session.
    pub(crate) session: i64,
    /// The password of the session to resume.
    pub(crate) password: &'a [u8],
    /// True if the client sent the byte `readOnly` (since ZooKeeper 3.4). The response must then contain this byte too.
    pub(crate) knows_read_only: bool,
}

pub(crate) fn connect(frame: &[u8]) -> Result<ConnectRequest<'_>, JuteError> {
    let mut input = JuteReader::new(frame);
    let _protocol_version = input.i32()?;
    Ok(ConnectRequest {
        last_zxid: input.i64()?,
        timeout_ms: input.i32()?,
        session: input.i64()?,
        password: input.buffer()?.unwrap_or_default(),
        knows_read_only: input.bool().is_ok(),
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestHeader {
    /// The client's number for the request, which the response repeats.
    pub(crate) xid: i32,
    pub(crate) opcode: i32,
}

/// Decodes the header of a request. Afterwards, `input` is at the start of the record.
pub(crate) fn header(input: &mut JuteReader<'_>) -> Result<RequestHeader, JuteError> {
    Ok(RequestHeader { xid: input.i32()?, opcode: input.i32()? })
}

/// Record of a request that reads one znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PathRequest<'a> {
    pub(crate) path: &'a str,
    /// True if the client wants a one-shot watch.
    pub(crate) watch: bool,
}

/// Decodes the record of exists, getData, getChildren and getChildren2.
pub(crate) fn look<'a>(input: &mut JuteReader<'a>) -> Result<PathRequest<'a>, JuteError> {
    Ok(PathRequest { path: input.text()?, watch: input.bool()? })
}

/// An entry of an access control list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ace<'a> {
    /// The permissions, as the bits in [`crate::acl`].
    pub(crate) perms: i32,
    /// The authentication scheme of the id.
    pub(crate) scheme: &'a str,
    /// The user, address or other id that gets the permissions.
    pub(crate) id: &'a str,
}

/// Minimum size of an [`Ace`], in bytes: the permissions and two lengths.
const ACE_BYTES: usize = 12;

/// Returns `true` if the server appends a number to the name of a znode with this create mode.
pub(crate) fn is_sequential(mode: i32) -> bool {
    matches!(mode, 2 | 3 | 6)
}

/// A requested change of one znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ZnodeChange<'a> {
    /// create, create2, createContainer or createTTL.
    Create {
        /// The path. For a sequential znode, without the sequence number.
        path: &'a str,
        /// The data. Null and empty data are different.
        data: Option<&'a [u8]>,
        /// The access control list.
        acl: Vec<Ace<'a>>,
        mode: i32,
        /// Kind of create request that the client sent.
        form: CreateForm,
    },
    /// delete.
    Delete {
        path: &'a str,
        /// The version that the znode must have. -1 means any version.
        version: i32,
    },
    /// setData.
    SetData {
        path: &'a str,
        data: Option<&'a [u8]>,
        /// The version that the znode must have. -1 means any version.
        version: i32,
    },
    /// setACL, which is not allowed in a multi.
    SetAcl {
        path: &'a str,
        /// The new list.
        acl: Vec<Ace<'a>>,
        /// The version that the list must have. -1 means any version.
        version: i32,
    },
    /// check, which is allowed only in a multi.
    Check {
        path: &'a str,
        /// The version that the znode must have. -1 means any version.
        version: i32,
    },
}

/// The requests that create a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CreateForm {
    /// create, which returns only the path.
    Plain,
    /// create2, which returns the path and the Stat. createContainer and createTTL return the same.
    WithStat,
    /// createContainer.
    Container,
    /// createTTL, with the time to live in milliseconds.
    Ttl(i64),
}

fn acl<'a>(input: &mut JuteReader<'a>) -> Result<Vec<Ace<'a>>, JuteError> {
    let count = input.count(ACE_BYTES)?;
    let mut acl = Vec::with_capacity(count);
    for _ in 0..count {
        let perms = input.i32()?;
        // Null is treated like an empty text. No scheme has an empty name, and only `auth` and `x509` accept an empty
        // id.
        let scheme = input.string()?.unwrap_or_default();
        let id = input.string()?.unwrap_or_default();
        acl.push(Ace { perms, scheme, id });
    }
    Ok(acl)
}

/// Decodes the record of create, create2 and createContainer. For createTTL see [`create_ttl`].
pub(crate) fn create<'a>(input: &mut JuteReader<'a>, form: CreateForm) -> Result<ZnodeChange<'a>, JuteError> {
    let path = input.text()?;
    let data = input.buffer()?;
    let acl = acl(input)?;
    Ok(ZnodeChange::Create { path, data, acl, mode: input.i32()?, form })
}

/// Decodes the record of createTTL.
pub(crate) fn create_ttl<'a>(input: &mut JuteReader<'a>) -> Result<ZnodeChange<'a>, JuteError> {
    let mut change = create(input, CreateForm::Ttl(0))?;
    if let ZnodeChange::Create { form: CreateForm::Ttl(ms), .. } = &mut change {
        *ms = input.i64()?;
    }
    Ok(change)
}

/// Decodes a create in a multi. As in ZooKeeper, the create mode takes precedence over the opcode. A record that does
/// not fit the mode is malformed.
fn create_in_multi<'a>(input: &mut JuteReader<'a>, code: i32) -> Result<ZnodeChange<'a>, JuteError> {
    let mut change = match code {
        opcode::CREATE => create(input, CreateForm::Plain)?,
        opcode::CREATE2 => create(input, CreateForm::WithStat)?,
        opcode::CREATE_CONTAINER => create(input, CreateForm::Container)?,
        _ => create_ttl(input)?,
    };
    if let ZnodeChange::Create { mode, form, .. } = &mut change {
        *form = match (*mode, *form) {
            (5 | 6, CreateForm::Ttl(ms)) => CreateForm::Ttl(ms),
            (4, _) => CreateForm::Container,
            (_, CreateForm::Ttl(_)) => CreateForm::Plain,
            (0..=3, form) => form,
            _ => return Err(JuteError),
        };
    }
    Ok(change)
}

/// Decodes the record of delete.
pub(crate) fn delete<'a>(input: &mut JuteReader<'a>) -> Result<ZnodeChange<'a>, JuteError> {
    Ok(ZnodeChange::Delete { path: input.text()?, version: input.i32()? })
}

/// Decodes the record of setData.
pub(crate) fn set_data<'a>(input: &mut JuteReader<'a>) -> Result<ZnodeChange<'a>, JuteError> {
    Ok(ZnodeChange::SetData { path: input.text()?, data: input.buffer()?, version: input.i32()? })
}

/// Decodes the record of setACL.
pub(crate) fn set_acl<'a>(input: &mut JuteReader<'a>) -> Result<ZnodeChange<'a>, JuteError> {
    Ok(ZnodeChange::SetAcl { path: input.text()?, acl: acl(input)?, version: input.i32()? })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Credentials<'a> {
    /// The authentication scheme.
    pub(crate) scheme: &'a str,
    /// The credentials in the format of the scheme. The scheme `ip` needs none.
    pub(crate) auth: Option<&'a [u8]>,
}

/// Decodes the record of auth.
pub(crate) fn credentials<'a>(input: &mut JuteReader<'a>) -> Result<Credentials<'a>, JuteError> {
    let _type = input.i32()?;
    // No scheme has an empty name, so null is treated like an unknown scheme.
    let scheme = input.string()?.unwrap_or_default();
    Ok(Credentials { scheme, auth: input.buffer()? })
}

fn check<'a>(input: &mut JuteReader<'a>) -> Result<ZnodeChange<'a>, JuteError> {
    Ok(ZnodeChange::Check { path: input.text()?, version: input.i32()? })
}

/// Decodes a vector of strings, none of them null.
pub(crate) fn texts<'a>(input: &mut JuteReader<'a>) -> Result<Vec<&'a str>, JuteError> {
    let count = input.count(LENGTH_BYTES)?;
    (0..count).map(|_| input.text()).collect()
}

/// Decodes a header in a multi: the opcode of the next operation, or `None` at the end.
pub(crate) fn multi_header(input: &mut JuteReader<'_>) -> Result<Option<i32>, JuteError> {
    let (code, done, _error) = (input.i32()?, input.bool()?, input.i32()?);
    Ok((!done).then_some(code))
}

/// Decodes the record of multi: a list of operations, each after a header.
pub(crate) fn multi<'a>(input: &mut JuteReader<'a>) -> Result<Vec<ZnodeChange<'a>>, JuteError> {
    let mut changes = Vec::new();
    while let Some(code) = multi_header(input)? {
        changes.push(match code {
            opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
                create_in_multi(input, code)?
            }
            opcode::DELETE => delete(input)?,
            opcode::SET_DATA => set_data(input)?,
            opcode::CHECK => check(input)?,
            _ => return Err(JuteError),
        });
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::{super::jute::*, *};

    fn connect_bytes(tail: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        put_i32(&mut out, 0);
        put_i64(&mut out, 77);
        put_i32(&mut out, 10_000);
        put_i64(&mut out, 5);
        put_buffer(&mut out, Some(&[9; 16]));
        out.extend_from_slice(tail);
        out
    }

    #[test]
    fn the_read_only_byte_of_a_connect_request_is_optional() {
        for (tail, knows_read_only) in [(&[][..], false), (&[0][..], true)] {
            let bytes = connect_bytes(tail);
            assert_eq!(bytes.len(), 44 + tail.len());
            let expected = ConnectRequest {
                last_zxid: 77,
                timeout_ms: 10_000,
                session: 5,
                password: &[9; 16],
                knows_read_only,
            };
            assert_eq!(connect(&bytes), Ok(expected));
            for len in 0..44 {
                assert_eq!(connect(&bytes[..len]), Err(JuteError), "{len} bytes");
            }
        }
    }

    #[test]
    fn a_multi_without_its_end_is_malformed() {
        let mut out = Vec::new();
        put_i32(&mut out, opcode::DELETE);
        put_bool(&mut out, false);
        put_i32(&mut out, -1);
        put_str(&mut out, "/a");
        put_i32(&mut out, 3);
        assert_eq!(multi(&mut JuteReader::new(&out)), Err(JuteError));
        put_i32(&mut out, -1);
        put_bool(&mut out, true);
        put_i32(&mut out, -1);
        assert_eq!(
            multi(&mut JuteReader::new(&out)),
            Ok(vec![ZnodeChange::Delete { path: "/a", version: 3 }])
        );
    }

    #[test]
    fn a_huge_number_of_acl_entries_allocates_no_memory() {
        let mut out = Vec::new();
        put_str(&mut out, "/a");
        put_buffer(&mut out, None);
        put_i32(&mut out, i32::MAX);
        out.extend_from_slice(&[0; 64]);
        assert_eq!(create(&mut JuteReader::new(&out), CreateForm::Plain), Err(JuteError));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = connect(&bytes);
            let input = JuteReader::new(&bytes);
            let _ = header(&mut input.clone());
            let _ = look(&mut input.clone());
            let _ = create_ttl(&mut input.clone());
            let _ = delete(&mut input.clone());
            let _ = set_data(&mut input.clone());
            let _ = set_acl(&mut input.clone());
            let _ = credentials(&mut input.clone());
            let _ = texts(&mut input.clone());
            if let Ok(changes) = multi(&mut input.clone()) {
                prop_assert!(changes.len() <= bytes.len() / 9);
            }
        }

        #[test]
        fn a_mutated_multi_never_panics(flips in prop::collection::vec((0usize..200, any::<u8>()), 1..6)) {
            let mut out = Vec::new();
            for version in 0..4 {
                put_i32(&mut out, opcode::SET_DATA);
                put_bool(&mut out, false);
                put_i32(&mut out, -1);
                put_str(&mut out, "/a/b");
                put_buffer(&mut out, Some(b"data"));
                put_i32(&mut out, version);
            }
            put_i32(&mut out, -1);
            put_bool(&mut out, true);
            put_i32(&mut out, -1);
            for (at, byte) in flips {
                let at = at % out.len();
                out[at] = byte;
            }
            let _ = multi(&mut JuteReader::new(&out));
        }
    }
}
