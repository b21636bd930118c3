//! The owner of an object, and the privileges that `GRANT` has given on it (ADR 60).

use std::collections::{BTreeMap, BTreeSet};

use core_types::RoleId;
use serde::{Deserialize, Serialize};
use sql_syntax::ast::ObjectKind;
use sql_types::{SqlError, SqlResult};

/// Name of the role [`Holder::DatabaseOwner`].
pub(crate) const DATABASE_OWNER: &str = "pg_database_owner";

/// The OIDs and the names of PostgreSQL's roles that scripts grant privileges to. They have no members here.
pub(crate) const PREDEFINED_ROLES: [(u32, &str); 7] = [
    (3373, "pg_monitor"),
    (3374, "pg_read_all_settings"),
    (3375, "pg_read_all_stats"),
    (3377, "pg_stat_scan_tables"),
    (4200, "pg_signal_backend"),
    (6181, "pg_read_all_data"),
    (6182, "pg_write_all_data"),
];

/// Owns an object, or has privileges on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Holder {
    /// Stands for a client that has not logged in, or for a client of Spanner. It has no members.
    /// Its privileges are all those within its database, and elsewhere those of the client.
    #[default]
    Unnamed,
    /// Every user.
    Public,
    /// Whoever owns the database.
    DatabaseOwner,
    /// Ids are never used again, so the grants of a dropped role have no effect.
    Role(RoleId),
    /// One of the [`PREDEFINED_ROLES`], by its OID.
    Predefined(u32),
}

/// A privilege on an object. The variants have the order in which the catalog lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Privilege {
    Insert,
    Select,
    Update,
    Delete,
    Truncate,
    References,
    Trigger,
    Execute,
    Usage,
    Create,
    Temporary,
    Connect,
}

impl Privilege {
    /// Returns the privileges that objects of a kind have.
    pub(crate) fn of(kind: ObjectKind) -> &'static [Privilege] {
        use Privilege::*;
        match kind {
            ObjectKind::Database => &[Create, Temporary, Connect],
            ObjectKind::Schema => &[Usage, Create],
            ObjectKind::Table => &[Insert, Select, Update, Delete, Truncate, References, Trigger],
            ObjectKind::Sequence => &[Select, Update, Usage],
            ObjectKind::Type => &[Usage],
            ObjectKind::Function => &[Execute],
        }
    }

    /// Returns the name in SQL, and the letter in the catalog.
    pub(crate) fn names(self) -> (&'static str, char) {
        match self {
            Privilege::Insert => ("INSERT", 'a'),
            Privilege::Select => ("SELECT", 'r'),
            Privilege::Update => ("UPDATE", 'w'),
            Privilege::Delete => ("DELETE", 'd'),
            Privilege::Truncate => ("TRUNCATE", 'D'),
            Privilege::References => ("REFERENCES", 'x'),
            Privilege::Trigger => ("TRIGGER", 't'),
            Privilege::Execute => ("EXECUTE", 'X'),
            Privilege::Usage => ("USAGE", 'U'),
            Privilege::Create => ("CREATE", 'C'),
            Privilege::Temporary => ("TEMPORARY", 'T'),
            Privilege::Connect => ("CONNECT", 'c'),
        }
    }

    /// Finds the privilege of a kind of object by its name, in upper or lower case.
    pub(crate) fn named(name: &str, kind: ObjectKind) -> SqlResult<Option<Privilege>> {
        let name = name.to_ascii_uppercase();
        if name.ends_with(" GRANT OPTION") {
            return Err(SqlError::unsupported(format_args!("the privilege {name}")));
        }
        let name = if name == "TEMP" { "TEMPORARY" } else { &name };
        Ok(Privilege::of(kind).iter().copied().find(|privilege| privilege.names().0 == name))
    }
}

/// Returns the word by which errors call a kind of object, and its letter in `pg_default_acl`.
pub(crate) fn kind_names(kind: ObjectKind) -> (&'static str, char) {
    match kind {
        ObjectKind::Database => ("database", 'd'),
        ObjectKind::Schema => ("schema", 'n'),
        ObjectKind::Table => ("table", 'r'),
        ObjectKind::Sequence => ("sequence", 'S'),
        ObjectKind::Type => ("type", 'T'),
        ObjectKind::Function => ("function", 'f'),
    }
}

/// The privileges of each holder, in the order of their first grants.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Grants(pub(crate) Vec<(Holder, BTreeSet<Privilege>)>);

impl Grants {
    /// Returns the privileges that every user has on a new object.
    fn public(kind: ObjectKind) -> &'static [Privilege] {
        match kind {
            ObjectKind::Database => &[Privilege::Temporary, Privilege::Connect],
            ObjectKind::Type | ObjectKind::Function => Privilege::of(kind),
            _ => &[],
        }
    }

    /// Returns the grants of a new object.
    pub(crate) fn initial(kind: ObjectKind, owner: Holder) -> Grants {
        let mut grants = Grants::default();
        grants.add(Holder::Public, Grants::public(kind));
        grants.add(owner, Privilege::of(kind));
        grants
    }

    pub(crate) fn add<'a>(&mut self, holder: Holder, privileges: impl IntoIterator<Item = &'a Privilege>) {
        match self.0.iter_mut().find(|(own, _)| *own == holder) {
            Some((_, own)) => own.extend(privileges),
            None => self.0.push((holder, privileges.into_iter().copied().collect())),
        }
        self.0.retain(|(_, own)| !own.is_empty());
    }

    pub(crate) fn remove(&mut self, holder: Holder, privileges: &[Privilege]) {
        self.0.retain_mut(|(own, held)| {
            held.retain(|privilege| *own != holder || !privileges.contains(privilege));
            !held.is_empty()
        });
    }

    fn replace_holders(&mut self, replacements: &BTreeMap<Holder, Holder>) {
        for (holder, privileges) in std::mem::take(&mut self.0) {
            self.add(*replacements.get(&holder).unwrap_or(&holder), &privileges);
        }
    }

    /// Sorts the holders as PostgreSQL does where it combines default privileges.
    pub(crate) fn sort(&mut self) {
        self.0.sort_by_key(|(holder, _)| (*holder != Holder::Public, *holder));
    }
}

/// Says who owns an object, and who may use it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Access {
    pub(crate) owner: Holder,
    /// `None` stands for the [initial grants](Grants::initial).
    pub(crate) grants: Option<Grants>,
}

impl Access {
    pub(crate) fn is_default(&self) -> bool {
        *self == Access::default()
    }

    /// Returns the access of the namespace `public` in a new database.
    pub(crate) fn of_public() -> Access {
        let mut grants = Grants::initial(ObjectKind::Schema, Holder::DatabaseOwner);
        grants.add(Holder::Public, &[Privilege::Usage]);
        Access { owner: Holder::DatabaseOwner, grants: Some(grants) }
    }

    /// Returns the access of a new object. `global` has the default privileges of its database, and `local` those of its
    /// namespace.
    pub(crate) fn new(
        kind: ObjectKind,
        owner: Holder,
        global: &[DefaultGrants],
        local: &[DefaultGrants],
    ) -> Access {
        let [global, local] = [global, local].map(|all| all.iter().find(|own| own.applies_to(kind, owner)));
        let mut initial = Grants::initial(kind, owner);
        let mut grants = global.map_or(&initial, |global| &global.grants).clone();
        local
            .iter()
            .flat_map(|local| &local.grants.0)
            .for_each(|(holder, privileges)| grants.add(*holder, privileges));
        grants.sort();
        initial.sort();
        Access { owner, grants: (grants != initial).then_some(grants) }
    }

    /// Returns whether a holder that passes `test` has a privilege.
    pub(crate) fn allows(
        &self,
        kind: ObjectKind,
        privilege: Privilege,
        test: impl Fn(Holder) -> bool,
    ) -> bool {
        match &self.grants {
            None => Grants::public(kind).contains(&privilege) || test(self.owner),
            Some(grants) => grants.0.iter().any(|(holder, own)| own.contains(&privilege) && test(*holder)),
        }
    }

    /// Gives the ownership and the privileges of each key of `replacements` to its value.
    pub(crate) fn replace_holders(&mut self, replacements: &BTreeMap<Holder, Holder>) {
        self.owner = *replacements.get(&self.owner).unwrap_or(&self.owner);
        self.grants.iter_mut().for_each(|grants| grants.replace_holders(replacements));
    }

    pub(crate) fn set_owner(&mut self, owner: Holder) {
        self.replace_holders(&BTreeMap::from([(self.owner, owner)]));
    }

    /// Lists the owner, and everyone who has a privilege.
    pub(crate) fn holders(&self) -> impl Iterator<Item = Holder> {
        self.grants.iter().flat_map(|grants| &grants.0).map(|(holder, _)| *holder).chain([self.owner])
    }
}

/// The grants that `ALTER DEFAULT PRIVILEGES` has chosen for the later objects of one kind and one creator.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DefaultGrants {
    pub(crate) oid: u32,
    pub(crate) creator: Holder,
    /// The [letter](kind_names) of the kind.
    pub(crate) kind: char,
    /// In a database, these replace the initial grants. In a namespace, they are added.
    pub(crate) grants: Grants,
}

impl DefaultGrants {
    pub(crate) fn applies_to(&self, kind: ObjectKind, creator: Holder) -> bool {
        (self.kind, self.creator) == (kind_names(kind).1, creator)
    }

    /// Works like [`Access::replace_holders`].
    pub(crate) fn replace_holders(&mut self, replacements: &BTreeMap<Holder, Holder>) {
        self.creator = *replacements.get(&self.creator).unwrap_or(&self.creator);
        self.grants.replace_holders(replacements);
    }
}
