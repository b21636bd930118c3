//! Encodes everything that the server sends: the connect response, response headers (zxid, error), Stats, results of a
//! multi, and watch events.

use super::{
    LENGTH_BYTES,
    jute::{put_bool, put_buffer, put_i32, put_i64, put_len, put_str},
    request::{Ace, opcode},
};
use crate::errors::ErrorCode;

pub(crate) const EVENT_XID: i32 = -1;

/// Appends a frame with the content that `encode` appends.
pub(crate) fn frame(out: &mut Vec<u8>, encode: impl FnOnce(&mut Vec<u8>)) {
    let at = out.len();
    out.extend_from_slice(&[0; LENGTH_BYTES]);
    encode(out);
    let length = u32::try_from(out.len() - at - LENGTH_BYTES).expect("a response is smaller than 2 GiB");
    out[at..at + LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
}

/// Appends the header of a response.
pub(crate) fn header(out: &mut Vec<u8>, xid: i32, zxid: i64, code: ErrorCode) {
    put_i32(out, xid);
    tail(out, zxid, code);
}

/// Appends the header without its xid. Results of the state machine begin with these bytes, so that a response consists
/// of a length, an xid and the result.
pub(crate) fn tail(out: &mut Vec<u8>, zxid: i64, code: ErrorCode) {
    put_i64(out, zxid);
    put_i32(out, code.number());
}

/// Appends the connect response for a new or resumed session. If the session cannot be resumed, [`no_session`] is used
/// instead.
pub(crate) fn connected(
    out: &mut Vec<u8>,
    timeout_ms: u32,
    session: i64,
    password: &[u8; 16],
    knows_read_only: bool,
) {
    put_i32(out, 0);
    put_i32(out, i32::try_from(timeout_ms).unwrap_or(i32::MAX));
    put_i64(out, session);
    put_buffer(out, Some(password));
    if knows_read_only {
        put_bool(out, false);
    }
}

/// Appends the connect response for a session that cannot be resumed: timeout and id are 0.
pub(crate) fn no_session(out: &mut Vec<u8>, knows_read_only: bool) {
    connected(out, 0, 0, &[0; 16], knows_read_only);
}

/// Metadata of a znode, as clients receive it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stat {
    /// The zxid of the znode's creation.
    pub(crate) czxid: i64,
    /// The zxid of the last change of the data.
    pub(crate) mzxid: i64,
    /// Time of the creation, in milliseconds since 1970.
    pub(crate) ctime: i64,
    /// Time of the last change of the data, in milliseconds since 1970.
    pub(crate) mtime: i64,
    /// Number of changes of the data.
    pub(crate) version: i32,
    /// Number of changes of the children.
    pub(crate) cversion: i32,
    /// Number of changes of the access control list.
    pub(crate) aversion: i32,
    /// The session that owns the znode, if the znode is ephemeral; otherwise 0.
    pub(crate) ephemeral_owner: i64,
    /// Size of the data, in bytes.
    pub(crate) data_length: i32,
    pub(crate) num_children: i32,
    /// The zxid of the last creation or deletion of a child.
    pub(crate) pzxid: i64,
}

pub(crate) fn stat(out: &mut Vec<u8>, stat: &Stat) {
    put_i64(out, stat.czxid);
    put_i64(out, stat.mzxid);
    put_i64(out, stat.ctime);
    put_i64(out, stat.mtime);
    put_i32(out, stat.version);
    put_i32(out, stat.cversion);
    put_i32(out, stat.aversion);
    put_i64(out, stat.ephemeral_owner);
    put_i32(out, stat.data_length);
    put_i32(out, stat.num_children);
    put_i64(out, stat.pzxid);
}

/// Appends a vector of strings.
pub(crate) fn strings<'a>(out: &mut Vec<u8>, strings: impl ExactSizeIterator<Item = &'a str>) {
    put_len(out, strings.len());
    for string in strings {
        put_str(out, string);
    }
}

/// Appends an access control list.
pub(crate) fn acl<'a>(out: &mut Vec<u8>, entries: impl ExactSizeIterator<Item = Ace<'a>>) {
    put_len(out, entries.len());
    for entry in entries {
        put_i32(out, entry.perms);
        put_str(out, entry.scheme);
        put_str(out, entry.id);
    }
}

/// Type of a watch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventKind {
    /// The znode was created.
    Created = 1,
    /// The znode was deleted.
    Deleted = 2,
    /// The znode's data was set.
    DataChanged = 3,
    /// A child was created or deleted.
    ChildrenChanged = 4,
}

/// The connection state in every watch event.
const SYNC_CONNECTED: i32 = 3;

/// Appends the whole frame of a watch event. Since ZooKeeper 3.9, the header of an event contains the zxid of the
/// change.
pub(crate) fn event(out: &mut Vec<u8>, kind: EventKind, path: &str, zxid: i64) {
    frame(out, |out| {
        header(out, EVENT_XID, zxid, ErrorCode::OK);
        put_i32(out, kind as i32);
        put_i32(out, SYNC_CONNECTED);
        put_str(out, path);
    });
}

/// Appends the header of one result of a multi.
pub(crate) fn multi_header(out: &mut Vec<u8>, code: i32, error: ErrorCode) {
    put_i32(out, code);
    put_bool(out, false);
    put_i32(out, error.number());
}

/// Appends the result of one operation of a failed multi.
pub(crate) fn multi_error(out: &mut Vec<u8>, error: ErrorCode) {
    multi_header(out, opcode::ERROR, error);
    put_i32(out, error.number());
}

/// Appends the end of a multi's results.
pub(crate) fn multi_end(out: &mut Vec<u8>) {
    put_i32(out, -1);
    put_bool(out, true);
    put_i32(out, -1);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_connect_response_has_the_length_the_client_expects() {
        for (knows_read_only, length) in [(false, 36), (true, 37)] {
            let mut out = Vec::new();
            connected(&mut out, 10_000, 7, &[1; 16], knows_read_only);
            assert_eq!(out.len(), length);
        }
    }

    #[test]
    fn a_stat_is_68_bytes() {
        let mut out = Vec::new();
        stat(&mut out, &Stat::default());
        assert_eq!(out.len(), 68);
    }

    #[test]
    fn an_event_is_encoded_as_a_whole_frame() {
        let mut out = Vec::new();
        event(&mut out, EventKind::Deleted, "/a", 0x102);
        let expected = [
            0, 0, 0, 30, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 3,
            0, 0, 0, 2, b'/', b'a',
        ];
        assert_eq!(out, expected);
    }
}
