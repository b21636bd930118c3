//! Encodes changes of roles and permissions in the log, and roles in the durable state.
//!
//! ```text
//! access-change = 1 name superuser u8 login u8 verifiers   create a role
//!               | 2 name superuser u8 login u8 verifiers   alter a role; superuser and login 2: as before
//!               | 3 name                                   drop a role
//!               | 4 role member                            make a role a member of another one
//!               | 5 role member                            end a membership
//!               | 6 role grant                             grant permissions
//!               | 7 role grant                             revoke permissions
//!               | 8 protocol u8                            1: clients of a protocol must log in; 0: they need not
//! role          = name superuser u8 login u8 verifiers | count | name of a role of which it is a member...
//!                 | count | grant...
//! grant         = resource permissions u8                  bit 0 create, 1 alter, 2 drop, 3 read, 4 write,
//!                                                          5 authorize, 6 describe
//! resource      = 0                                        all keyspaces
//!               | 1 keyspace                               a keyspace
//!               | 2 keyspace                               all tables of a keyspace
//!               | 3 keyspace name                          a table
//!               | 4                                        all roles
//!               | 5 name                                   a role
//!               | 6 path                                   a znode and everything below it
//!               | 7                                        the cluster
//!               | 8 start (0 | 1 end)                      an interval of etcd's keys; 0: without upper bound
//! verifiers     = map
//! ```
//!
//! Strings and maps are encoded as in [`codec`](crate::codec). The numbers are part of the format and must never
//! change.

use api::{AccessChange, KeyInterval, Permissions, ResourceName, Role};
use core_types::{DecodeError, Decoder, Encoder, RoleId};

use crate::codec::{put_choice, put_map, put_names, take_choice, take_pairs, take_string};

/// Appends a change of roles or permissions.
pub(crate) fn put_change(out: &mut Encoder, change: &AccessChange) {
    match change {
        AccessChange::CreateRole { name, is_superuser, can_login, verifiers } => {
            put_name(out, 1, name);
            out.u8(u8::from(*is_superuser));
            out.u8(u8::from(*can_login));
            put_map(out, verifiers);
        }
        AccessChange::AlterRole { name, is_superuser, can_login, verifiers } => {
            put_name(out, 2, name);
            put_choice(out, *is_superuser);
            put_choice(out, *can_login);
            put_map(out, verifiers);
        }
        AccessChange::DropRole { name } => put_name(out, 3, name),
        AccessChange::GrantRole { role, member } => put_names(out, 4, role, member),
        AccessChange::RevokeRole { role, member } => put_names(out, 5, role, member),
        AccessChange::Grant { role, resource, permissions } => {
            put_name(out, 6, role);
            put_grant(out, resource, *permissions);
        }
        AccessChange::Revoke { role, resource, permissions } => {
            put_name(out, 7, role);
            put_grant(out, resource, *permissions);
        }
        AccessChange::RequireLogin { protocol, is_required } => {
            put_name(out, 8, protocol);
            out.u8(u8::from(*is_required));
        }
    }
}

/// Decodes what [`put_change`] wrote.
pub(crate) fn take_change(reader: &mut Decoder<'_>) -> Result<AccessChange, DecodeError> {
    let kind = reader.u8("change of roles")?;
    let name = take_string(reader)?;
    Ok(match kind {
        1 => AccessChange::CreateRole {
            name,
            is_superuser: reader.u8("superuser")? != 0,
            can_login: reader.u8("login")? != 0,
            verifiers: take_pairs(reader)?,
        },
        2 => AccessChange::AlterRole {
            name,
            is_superuser: take_choice(reader, "superuser")?,
            can_login: take_choice(reader, "login")?,
            verifiers: take_pairs(reader)?,
        },
        3 => AccessChange::DropRole { name },
        4 => AccessChange::GrantRole { role: name, member: take_string(reader)? },
        5 => AccessChange::RevokeRole { role: name, member: take_string(reader)? },
        6 | 7 => {
            let (role, (resource, permissions)) = (name, take_grant(reader)?);
            match kind {
                6 => AccessChange::Grant { role, resource, permissions },
                _ => AccessChange::Revoke { role, resource, permissions },
            }
        }
        8 => AccessChange::RequireLogin { protocol: name, is_required: reader.u8("login")? != 0 },
        _ => return Err(DecodeError("change of roles")),
    })
}

/// Appends a role without its id.
pub(crate) fn put_role(out: &mut Encoder, role: &Role) {
    out.str(&role.name);
    out.u8(u8::from(role.is_superuser));
    out.u8(u8::from(role.can_login));
    put_map(out, &role.verifiers);
    out.varint(role.member_of.len() as u64);
    role.member_of.iter().for_each(|name| out.str(name));
    out.varint(role.grants.len() as u64);
    role.grants.iter().for_each(|(resource, permissions)| put_grant(out, resource, *permissions));
}

/// Decodes the role with this id, which [`put_role`] wrote.
pub(crate) fn take_role(id: RoleId, reader: &mut Decoder<'_>) -> Result<Role, DecodeError> {
    Ok(Role {
        id,
        name: take_string(reader)?,
        is_superuser: reader.u8("superuser")? != 0,
        can_login: reader.u8("login")? != 0,
        verifiers: take_pairs(reader)?,
        member_of: reader.list("memberships", take_string)?.into_iter().collect(),
        grants: reader.list("grants", take_grant)?.into_iter().collect(),
    })
}

fn put_grant(out: &mut Encoder, resource: &ResourceName, permissions: Permissions) {
    match resource {
        ResourceName::Keyspaces => out.u8(0),
        ResourceName::Keyspace(name) => put_name(out, 1, name),
        ResourceName::TablesOf(keyspace) => put_name(out, 2, keyspace),
        ResourceName::Table(keyspace, name) => put_names(out, 3, keyspace, name),
        ResourceName::Roles => out.u8(4),
        ResourceName::Role(name) => put_name(out, 5, name),
        ResourceName::Znodes(path) => put_name(out, 6, path),
        ResourceName::Cluster => out.u8(7),
        ResourceName::Keys(KeyInterval { start, end }) => {
            out.u8(8);
            out.bytes(start);
            out.option(end.as_ref(), |out, end| out.bytes(end));
        }
    }
    out.u8(permissions.0);
}

fn take_grant(reader: &mut Decoder<'_>) -> Result<(ResourceName, Permissions), DecodeError> {
    let resource = match reader.u8("resource")? {
        0 => ResourceName::Keyspaces,
        1 => ResourceName::Keyspace(take_string(reader)?),
        2 => ResourceName::TablesOf(take_string(reader)?),
        3 => ResourceName::Table(take_string(reader)?, take_string(reader)?),
        4 => ResourceName::Roles,
        5 => ResourceName::Role(take_string(reader)?),
        6 => ResourceName::Znodes(take_string(reader)?),
        7 => ResourceName::Cluster,
        8 => ResourceName::Keys(KeyInterval {
            start: reader.bytes("keys")?.to_vec(),
            end: reader.option("keys", |reader| reader.bytes("keys").map(<[u8]>::to_vec))?,
        }),
        _ => return Err(DecodeError("resource")),
    };
    Ok((resource, Permissions(reader.u8("permissions")?)))
}

/// Appends the number of a variant and a name.
fn put_name(out: &mut Encoder, number: u8, name: &str) {
    out.u8(number);
    out.str(name);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Existing logs contain changes in this encoding, so it must not change.
    #[test]
    fn the_encoding_of_changes_does_not_change() {
        let (name, member) = (|| "r".to_owned(), || "m".to_owned());
        let verifiers = || [("k".to_owned(), "v".to_owned())].into();
        let grant = |resource| AccessChange::Grant { role: name(), resource, permissions: Permissions(0x5a) };
        let create = AccessChange::CreateRole {
            name: name(),
            is_superuser: false,
            can_login: true,
            verifiers: verifiers(),
        };
        let alter = AccessChange::AlterRole {
            name: name(),
            is_superuser: None,
            can_login: Some(false),
            verifiers: verifiers(),
        };
        let revoke = AccessChange::Revoke {
            role: name(),
            resource: ResourceName::Cluster,
            permissions: Permissions(1),
        };
        let changes: [(AccessChange, &[u8]); 16] = [
            (create, b"\x01\x01r\0\x01\x01\x01k\x01v"),
            (alter, b"\x02\x01r\x02\0\x01\x01k\x01v"),
            (AccessChange::DropRole { name: name() }, b"\x03\x01r"),
            (AccessChange::GrantRole { role: name(), member: member() }, b"\x04\x01r\x01m"),
            (AccessChange::RevokeRole { role: name(), member: member() }, b"\x05\x01r\x01m"),
            (AccessChange::RequireLogin { protocol: name(), is_required: true }, b"\x08\x01r\x01"),
            (grant(ResourceName::Keyspaces), b"\x06\x01r\0\x5a"),
            (grant(ResourceName::Keyspace("s".to_owned())), b"\x06\x01r\x01\x01s\x5a"),
            (grant(ResourceName::TablesOf("s".to_owned())), b"\x06\x01r\x02\x01s\x5a"),
            (grant(ResourceName::Table("s".to_owned(), "t".to_owned())), b"\x06\x01r\x03\x01s\x01t\x5a"),
            (grant(ResourceName::Roles), b"\x06\x01r\x04\x5a"),
            (grant(ResourceName::Role(member())), b"\x06\x01r\x05\x01m\x5a"),
            (grant(ResourceName::Znodes("/".to_owned())), b"\x06\x01r\x06\x01/\x5a"),
            (revoke, b"\x07\x01r\x07\x01"),
            (grant(ResourceName::Keys(KeyInterval::prefix(b"/a"))), b"\x06\x01r\x08\x02/a\x01\x02/b\x5a"),
            (grant(ResourceName::Keys(KeyInterval::all())), b"\x06\x01r\x08\x01\0\0\x5a"),
        ];
        for (change, bytes) in changes {
            let mut out = Encoder::new();
            put_change(&mut out, &change);
            assert_eq!(out.into_vec(), bytes, "{change:?}");
            let mut reader = Decoder::new(bytes);
            assert_eq!(take_change(&mut reader), Ok(change));
            assert!(reader.is_empty());
            assert!((0..bytes.len()).all(|cut| take_change(&mut Decoder::new(&bytes[..cut])).is_err()));
        }
    }
}
