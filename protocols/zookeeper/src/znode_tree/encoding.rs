//! Encodes znodes as keys and values of the state store.
//!
//! The key of a znode consists of `n`, the parent's path, a zero byte and the znode's name. The key of the root is `n`,
//! and the root's path is empty. No path contains a zero byte. Therefore, the children of a znode are adjacent and
//! sorted by name, and a parent comes before its children. If whole paths were keys, other znodes could be between a
//! parent and its children: `/a`, `/a-b`, `/a/b`.
//!
//! The value, version 2, with little-endian integers:
//!
//! ```text
//! version    u8   2
//! czxid, mzxid, pzxid, ctime, mtime, owner   i64 each
//! version, creations, aversion, children     u32 each
//! acl        varint count; each entry: perms u32, scheme and id as varint length and UTF-8.
//!            No entries mean "everyone may do everything", which nearly every znode has.
//! data       u8   0: null, nothing follows; 1: the rest of the value
//! ```

use core_types::{DecodeError, Decoder, Encoder};

use super::Znode;
use crate::acl::Acl;

/// First byte of a znode's key.
pub(crate) const NODE: u8 = b'n';

/// Separates the parent's path from the name.
const SEPARATOR: u8 = 0;

const VERSION: u8 = 2;

/// Size of a value without data and with the open ACL, which nearly every znode has, in bytes.
const FIXED_BYTES: usize = 67;

/// Replaces the content of `key` by the key of the znode at `path`.
pub(crate) fn node_key(path: &str, key: &mut Vec<u8>) {
    key.clear();
    key.push(NODE);
    if let Some((parent, name)) = path.rsplit_once('/')
        && !name.is_empty()
    {
        key.extend_from_slice(parent.as_bytes());
        key.push(SEPARATOR);
        key.extend_from_slice(name.as_bytes());
    }
}

/// Returns the range of keys of the children of the znode at `path`, with an exclusive end. Each key is the start of
/// the range followed by the child's name.
pub(super) fn children_keys(path: &str) -> (Vec<u8>, Vec<u8>) {
    let key = |end: u8| [&[NODE], path.as_bytes(), &[end]].concat();
    (key(SEPARATOR), key(SEPARATOR + 1))
}

/// Returns the range of keys of all descendants of the znode at `path` except its children, with an exclusive end.
pub(super) fn deeper_keys(path: &str) -> (Vec<u8>, Vec<u8>) {
    let key = |end: u8| [&[NODE], path.as_bytes(), &[end]].concat();
    (key(b'/'), key(b'/' + 1))
}

/// Decodes the path of a znode from its key. The key of the root is an error.
pub(super) fn path_of(key: &[u8]) -> Result<String, DecodeError> {
    const INVALID: DecodeError = DecodeError("key of a znode");
    let rest = std::str::from_utf8(key).map_err(|_| INVALID)?.strip_prefix(NODE as char).ok_or(INVALID)?;
    let (parent, name) = rest.split_once(SEPARATOR as char).ok_or(INVALID)?;
    Ok(format!("{parent}/{name}"))
}

impl Znode {
    /// Estimates the size of the value that [`Znode::encode`] writes, in bytes.
    pub(crate) fn encoded_len(&self) -> usize {
        FIXED_BYTES + self.data_len()
    }

    /// Writes the value of the znode.
    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.u8(VERSION);
        for value in [self.czxid, self.mzxid, self.pzxid, self.ctime, self.mtime, self.owner] {
            out.i64(value);
        }
        for value in [self.version, self.creations, self.aversion] {
            out.u32(value as u32);
        }
        out.u32(self.children);
        self.acl.write(out);
        match &self.data {
            None => out.u8(0),
            Some(data) => {
                out.u8(1);
                out.raw(data);
            }
        }
    }

    pub(super) fn decode(value: &[u8]) -> Result<Znode, DecodeError> {
        let mut input = Decoder::new(value);
        if input.u8("version of a znode")? != VERSION {
            return Err(DecodeError("version of a znode"));
        }
        let mut node = Znode {
            czxid: input.i64("czxid")?,
            mzxid: input.i64("mzxid")?,
            pzxid: input.i64("pzxid")?,
            ctime: input.i64("ctime")?,
            mtime: input.i64("mtime")?,
            owner: input.i64("owner")?,
            version: input.u32("version")? as i32,
            creations: input.u32("creations")? as i32,
            aversion: input.u32("aversion")? as i32,
            children: input.u32("children")?,
            data: None,
            ..Znode::empty(Acl::read(&mut input)?)
        };
        // Clients get this number as an `i32`. The limit also ensures that one more child can be added.
        if i32::try_from(node.children).is_err() {
            return Err(DecodeError("children"));
        }
        match input.u8("data")? {
            0 => input.end("null data")?,
            1 => node.data = Some(input.rest().into()),
            _ => return Err(DecodeError("data")),
        }
        Ok(node)
    }
}
