//! Access control lists (ACLs), which define who has which permissions on a znode.
//!
//! A list is validated when a client sets the list. The entries may contain `world:anyone` and ids of the schemes
//! `digest`, `ip`, `x509` and `sasl`. The scheme `auth` stands for the client that sets the list, and is replaced by
//! the client's authenticated ids. Every stored list can therefore be enforced. Most trees have only a few different
//! lists, so equal lists share their memory ([`AclTable`]).

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

use core_types::{DecodeError, Decoder, Encoder};

use crate::{
    auth::{self, AuthId},
    errors::ErrorCode,
    wire::request::Ace,
};

/// Permission to read data and list children.
pub(crate) const READ: i32 = 1;
/// Permission to set data.
pub(crate) const WRITE: i32 = 1 << 1;
/// Permission to create children.
pub(crate) const CREATE: i32 = 1 << 2;
/// Permission to delete children.
pub(crate) const DELETE: i32 = 1 << 3;
/// Permission to set the ACL.
pub(crate) const ADMIN: i32 = 1 << 4;
/// All permissions.
pub(crate) const ALL: i32 = 31;

/// Maximum number of entries in a list. The validation compares all pairs of entries, which is slow for very long
/// lists.
const MAX_ENTRIES: usize = 64;

/// Maximum total length of the schemes and ids in a list, in bytes. The list is a part of the znode's value in the
/// store.
const MAX_BYTES: usize = 64 << 10;

const WORLD: AuthId<'static> = AuthId { scheme: "world", id: "anyone" };

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AclEntry {
    perms: i32,
    scheme: Box<str>,
    id: Box<str>,
}

impl AclEntry {
    fn new(perms: i32, auth_id: AuthId<'_>) -> AclEntry {
        AclEntry { perms, scheme: auth_id.scheme.into(), id: auth_id.id.into() }
    }

    fn auth_id(&self) -> AuthId<'_> {
        AuthId { scheme: &self.scheme, id: &self.id }
    }

    fn bytes(&self) -> usize {
        self.scheme.len() + self.id.len()
    }
}

/// A valid ACL. Clones share their memory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Acl(Arc<[AclEntry]>);

static OPEN: LazyLock<Acl> = LazyLock::new(|| Acl([AclEntry::new(ALL, WORLD)].into()));
static READ_ONLY: LazyLock<Acl> = LazyLock::new(|| Acl([AclEntry::new(READ, WORLD)].into()));

impl Acl {
    /// Returns the ACL that grants all permissions to everyone.
    pub(crate) fn open() -> Acl {
        OPEN.clone()
    }

    /// Returns the ACL that lets everyone read.
    pub(crate) fn read_only() -> Acl {
        READ_ONLY.clone()
    }

    /// Validates the entries that a client with the ids `client_ids` has sent, and removes duplicates. Fails if there
    /// are no entries or too many, if a scheme is unknown, or if an id does not fit its scheme.
    pub(crate) fn from_entries(entries: &[Ace<'_>], client_ids: &[AuthId<'_>]) -> Result<Acl, ErrorCode> {
        if let [Ace { perms: ALL, scheme: "world", id: "anyone" }] = entries {
            return Ok(Acl::open());
        }
        let mut distinct: Vec<&Ace<'_>> = Vec::new();
        for entry in entries {
            if !distinct.contains(&entry) {
                distinct.push(entry);
            }
            if distinct.len() > MAX_ENTRIES {
                return Err(ErrorCode::INVALID_ACL);
            }
        }
        let mut grants: Vec<AclEntry> = Vec::new();
        for entry in distinct {
            let auth_id = AuthId { scheme: entry.scheme, id: entry.id };
            if auth_id == WORLD || auth::is_valid(auth_id.scheme, auth_id.id) {
                grants.push(AclEntry::new(entry.perms, auth_id));
                continue;
            }
            let authenticated =
                client_ids.iter().filter(|id| auth_id.scheme == "auth" && id.is_authenticated());
            let before = grants.len();
            grants.extend(authenticated.map(|id| AclEntry::new(entry.perms, *id)));
            if grants.len() == before {
                return Err(ErrorCode::INVALID_ACL);
            }
        }
        let bytes: usize = grants.iter().map(AclEntry::bytes).sum();
        if grants.is_empty() || grants.len() > MAX_ENTRIES || bytes > MAX_BYTES {
            return Err(ErrorCode::INVALID_ACL);
        }
        Ok(Acl(grants.into()))
    }

    /// Writes the ACL as a part of a znode's value.
    pub(crate) fn write(&self, out: &mut Encoder) {
        if *self == *OPEN {
            return out.varint(0);
        }
        out.varint(self.0.len() as u64);
        for grant in &*self.0 {
            out.u32(grant.perms as u32);
            out.str(&grant.scheme);
            out.str(&grant.id);
        }
    }

    /// Reads an ACL that [`Acl::write`] wrote.
    pub(crate) fn read(input: &mut Decoder<'_>) -> Result<Acl, DecodeError> {
        let count = input.count("acl")?;
        if count == 0 {
            return Ok(Acl::open());
        }
        if count > MAX_ENTRIES {
            return Err(DecodeError("acl"));
        }
        let mut grants = Vec::with_capacity(count);
        for _ in 0..count {
            let perms = input.u32("perms")? as i32;
            grants.push(AclEntry::new(perms, AuthId { scheme: input.str("scheme")?, id: input.str("id")? }));
        }
        Ok(Acl(grants.into()))
    }

    pub(crate) fn entries(&self) -> impl ExactSizeIterator<Item = Ace<'_>> {
        self.0.iter().map(|grant| Ace { perms: grant.perms, scheme: &grant.scheme, id: &grant.id })
    }

    /// Fails unless a client with these ids has at least one of the permissions `perms`.
    pub(crate) fn check<'a>(
        &self,
        perms: i32,
        ids: impl Iterator<Item = AuthId<'a>> + Clone,
    ) -> Result<(), ErrorCode> {
        if self.allows(perms, ids) { Ok(()) } else { Err(ErrorCode::NO_AUTH) }
    }

    /// Returns true if a client with these ids has at least one of the permissions `perms`.
    pub(crate) fn allows<'a>(&self, perms: i32, ids: impl Iterator<Item = AuthId<'a>> + Clone) -> bool {
        let mut grants = self.0.iter().filter(|grant| grant.perms & perms != 0);
        if self.0.first().is_some_and(|first| first.perms & perms != 0 && first.auth_id() == WORLD) {
            return true;
        }
        ids.clone().any(|id| id.scheme == auth::SUPER)
            || grants.any(|grant| {
                let auth_id = grant.auth_id();
                auth_id == WORLD
                    || ids.clone().any(|id| id.scheme == auth_id.scheme && id.matches(auth_id.id))
            })
    }
}

/// The different ACLs of a tree, each with the number of znodes that have it.
#[derive(Debug, Default)]
pub(crate) struct AclTable {
    uses: BTreeMap<Acl, usize>,
    bytes: usize,
}

/// Approximate memory use of an ACL entry without its scheme and id, in bytes.
const GRANT_BYTES: usize = 64;

impl AclTable {
    /// Returns the shared copy of an ACL, and increments the number of znodes that have this ACL.
    pub(crate) fn intern(&mut self, acl: Acl) -> Acl {
        // The open ACL is by far the most common ACL. All trees share one copy of it, which is not counted.
        if Arc::ptr_eq(&acl.0, &OPEN.0) || acl == *OPEN {
            return Acl::open();
        }
        if let Some((kept, _)) = self.uses.get_key_value(&acl) {
            let kept = kept.clone();
            *self.uses.entry(acl).or_default() += 1;
            return kept;
        }
        self.bytes += acl_bytes(&acl);
        self.uses.insert(acl.clone(), 1);
        acl
    }

    /// Decrements the number of znodes that have this ACL. Drops the ACL when the number reaches 0.
    pub(crate) fn release(&mut self, acl: &Acl) {
        if let Some(uses) = self.uses.get_mut(acl) {
            *uses -= 1;
            if *uses == 0 {
                self.uses.remove(acl);
                self.bytes -= acl_bytes(acl);
            }
        }
    }

    /// Returns the approximate memory use, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}

fn acl_bytes(acl: &Acl) -> usize {
    acl.0.iter().map(|grant| GRANT_BYTES + grant.bytes()).sum()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const PAT: AuthId<'static> = AuthId { scheme: "digest", id: "pat:hash" };
    const LOCALHOST: AuthId<'static> = AuthId { scheme: "ip", id: "127.0.0.1" };

    fn ace(perms: i32, auth_id: AuthId<'static>) -> Ace<'static> {
        Ace { perms, scheme: auth_id.scheme, id: auth_id.id }
    }

    fn allows(acl: &Acl, perms: i32, ids: &[AuthId<'static>]) -> bool {
        acl.allows(perms, ids.iter().copied())
    }

    #[test]
    fn lists_that_cannot_be_enforced_are_rejected() {
        let of = |scheme, id| ace(ALL, AuthId { scheme, id });
        for list in [
            &[][..],
            &[of("digest", "nobody")],
            &[ace(1, WORLD), of("ip", "somewhere")],
            &[of("world", "someone")],
            &[of("", "")],
            &[of("sasl", "a@b@c")],
            &[of("auth", "")],
        ] {
            assert_eq!(Acl::from_entries(list, &[LOCALHOST]), Err(ErrorCode::INVALID_ACL), "{list:?}");
        }
        let texts: Vec<String> = (0..=MAX_ENTRIES).map(|n| format!("u{n}:h")).collect();
        let many: Vec<_> = texts.iter().map(|id| Ace { perms: 1, scheme: "digest", id }).collect();
        assert_eq!(Acl::from_entries(&many, &[]), Err(ErrorCode::INVALID_ACL));
        let mut longest = Encoder::new();
        Acl::from_entries(&many[1..], &[]).unwrap().write(&mut longest);
        assert_eq!(Acl::read(&mut Decoder::new(&longest.into_vec())).unwrap().entries().len(), MAX_ENTRIES);
        let long = format!("u:{}", "h".repeat(MAX_BYTES));
        assert_eq!(
            Acl::from_entries(&[Ace { perms: 1, scheme: "digest", id: &long }], &[]),
            Err(ErrorCode::INVALID_ACL)
        );
    }

    #[test]
    fn one_matching_entry_is_enough() {
        let acl = Acl::from_entries(&[ace(READ, WORLD), ace(CREATE, PAT), ace(READ, WORLD)], &[]).unwrap();
        assert_eq!(acl.entries().collect::<Vec<_>>(), [ace(READ, WORLD), ace(CREATE, PAT)]);
        assert!(
            allows(&acl, READ, &[])
                && !allows(&acl, CREATE, &[LOCALHOST])
                && allows(&acl, CREATE, &[LOCALHOST, PAT])
        );
        assert!(!allows(&acl, WRITE, &[PAT]) && allows(&acl, WRITE | READ, &[]));
        assert!(allows(&acl, ADMIN, &[AuthId { scheme: "super", id: "" }]));
        let closed = Acl::from_entries(&[ace(0, WORLD)], &[]).unwrap();
        assert_eq!(closed.check(READ, [PAT].into_iter()), Err(ErrorCode::NO_AUTH));
    }

    #[test]
    fn auth_is_replaced_by_the_ids_of_the_client_that_sets_the_list() {
        let auth = ace(ALL, AuthId { scheme: "auth", id: "whatever" });
        let acl = Acl::from_entries(&[auth, ace(READ, LOCALHOST)], &[LOCALHOST, PAT]).unwrap();
        assert_eq!(acl.entries().collect::<Vec<_>>(), [ace(ALL, PAT), ace(READ, LOCALHOST)]);
    }

    #[test]
    fn equal_lists_share_memory_until_no_znode_has_them() {
        let mut table = AclTable::default();
        let list = || Acl::from_entries(&[ace(READ, PAT)], &[]).unwrap();
        let (one, two) = (table.intern(list()), table.intern(list()));
        assert!(Arc::ptr_eq(&one.0, &two.0) && table.memory_bytes() > 0);
        table.release(&one);
        assert!(Arc::ptr_eq(&table.intern(list()).0, &one.0));
        table.release(&one);
        table.release(&two);
        assert_eq!((table.uses.len(), table.memory_bytes()), (0, 0));
        table.intern(Acl::open());
        table.release(&Acl::open());
        assert_eq!(table.uses.len(), 0);
    }

    #[test]
    fn encoded_lists_are_decoded_to_the_same_lists() {
        for acl in [
            Acl::open(),
            Acl::read_only(),
            Acl::from_entries(&[ace(3, PAT), ace(-1, LOCALHOST)], &[]).unwrap(),
        ] {
            let mut out = Encoder::new();
            acl.write(&mut out);
            let bytes = out.into_vec();
            assert_eq!(Acl::read(&mut Decoder::new(&bytes)), Ok(acl));
        }
        let mut many = vec![65];
        many.resize(1000, 0);
        assert!(Acl::read(&mut Decoder::new(&many)).is_err());
    }
}
