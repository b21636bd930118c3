//! One znode: its fields, and the Stat that clients see.

use crate::{
    acl::{self, Acl},
    auth::AuthId,
    ephemeral_type::EphemeralType,
    errors::ErrorCode,
    wire::reply::Stat,
};

/// A znode without its path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Znode {
    /// Data of the znode. Null data and empty data are different.
    pub(crate) data: Option<Box<[u8]>>,
    pub(super) acl: Acl,
    pub(super) children: u32,
    pub(super) czxid: i64,
    pub(super) mzxid: i64,
    pub(super) pzxid: i64,
    pub(super) ctime: i64,
    pub(super) mtime: i64,
    pub(super) version: i32,
    /// Number of children that were ever created. The names of sequential children contain this number. The `cversion`
    /// that clients see also counts deletions, and is derived from this number.
    pub(super) creations: i32,
    pub(super) aversion: i32,
    pub(super) owner: i64,
}

impl Znode {
    /// Returns the Stat that clients see.
    pub(crate) fn stat(&self) -> Stat {
        let num_children = self.children as i32;
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            // Every former child was created once and deleted once.
            cversion: self.creations.wrapping_mul(2).wrapping_sub(num_children),
            aversion: self.aversion,
            // Clients see the owner of ephemeral znodes only, not the codes of containers and times to live.
            ephemeral_owner: if let EphemeralType::Session(session) = self.lifetime() { session } else { 0 },
            data_length: self.data_len() as i32,
            num_children,
            pzxid: self.pzxid,
        }
    }

    /// Returns the encoded [`EphemeralType`].
    #[cfg(test)]
    pub(crate) fn owner(&self) -> i64 {
        self.owner
    }

    /// Returns the type of the znode, which says when the server deletes it.
    pub(super) fn lifetime(&self) -> EphemeralType {
        EphemeralType::of_owner(self.owner)
    }

    /// Returns true if the server may delete the znode at this time because it has expired.
    pub(super) fn is_expired(&self, time_ms: i64) -> bool {
        self.children == 0
            && match self.lifetime() {
                EphemeralType::Forever | EphemeralType::Session(_) => false,
                EphemeralType::Container => self.creations != 0,
                EphemeralType::Ttl(ttl_ms) => time_ms.saturating_sub(self.mtime) > ttl_ms,
            }
    }

    /// Returns the time after which the znode expires, if it is not changed before, in milliseconds since 1970. `None`
    /// means that the znode cannot expire without a change.
    pub(super) fn due_after(&self) -> Option<i64> {
        match self.lifetime() {
            EphemeralType::Ttl(ttl_ms) if self.children == 0 => Some(self.mtime.saturating_add(ttl_ms)),
            _ => None,
        }
    }

    /// Returns the access control list.
    pub(crate) fn acl(&self) -> &Acl {
        &self.acl
    }

    /// Fails unless a client with these ids may read the znode.
    pub(crate) fn check_readable<'a>(
        &self,
        ids: impl Iterator<Item = AuthId<'a>> + Clone,
    ) -> Result<(), ErrorCode> {
        self.acl.check(acl::READ, ids)
    }

    /// Returns the length of the data, in bytes.
    pub(crate) fn data_len(&self) -> usize {
        self.data.as_ref().map_or(0, |data| data.len())
    }

    pub(super) fn empty(acl: Acl) -> Znode {
        Znode {
            data: Some(Box::default()),
            acl,
            children: 0,
            czxid: 0,
            mzxid: 0,
            pzxid: 0,
            ctime: 0,
            mtime: 0,
            version: 0,
            creations: 0,
            aversion: 0,
            owner: 0,
        }
    }
}
