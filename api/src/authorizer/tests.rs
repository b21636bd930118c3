//! Tests the decisions of the authorizer.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use runtime::sync::Mutex;

use core_types::NodeId;

use super::*;
use crate::{Index, Keyspace, NewTable, Permissions, Ring, Role, Table, TableAlteration, UserType};

const TABLE: Resource = Resource::Table(TableId(1));
const INDEX: Resource = Resource::Table(TableId(2));
const OTHER_TABLE: Resource = Resource::Table(TableId(3));

/// An authorizer with a schema that a test can change.
struct Setup {
    schema: Arc<Mutex<Schema>>,
    authorizer: Authorizer,
}

impl Setup {
    /// Creates the keyspace `k` with the tables `t`, which has the index `i`, and `u`. The roles are `admin`, a
    /// superuser, `ann` and `bob`.
    fn new() -> Setup {
        let index = Index {
            id: TableId(2),
            name: "i".to_owned(),
            target: "c".to_owned(),
            options: BTreeMap::new(),
            is_ready: true,
            built_on: [].into(),
        };
        let tables = [table(1, "t", vec![index]), table(3, "u", Vec::new())];
        let keyspace = Keyspace {
            id: KeyspaceId(1),
            name: "k".to_owned(),
            replication: BTreeMap::new(),
            durable_writes: true,
            ring: Arc::new(Ring::of_one(NodeId(1), String::new())),
            tables: tables.into_iter().map(|table| (table.name.clone(), Arc::new(table))).collect(),
            types: BTreeMap::new(),
        };
        let keyspaces = [("k".to_owned(), Arc::new(keyspace))].into();
        let schema = Arc::new(Mutex::new(Schema { keyspaces, ..Schema::default() }));
        let current = schema.clone();
        let authorizer = Authorizer::with_roles(move || Arc::new(current.lock().clone()));
        let setup = Setup { schema, authorizer };
        setup.put(Role { is_superuser: true, ..role(1, "admin") });
        setup.put(role(2, "ann"));
        setup.put(role(3, "bob"));
        setup
    }

    /// Creates or replaces a role. Like every change, this begins a new epoch.
    fn put(&self, role: Role) {
        let mut schema = self.schema.lock();
        schema.epoch += 1;
        Arc::make_mut(&mut schema.access).roles.insert(role.name.clone(), Arc::new(role));
    }

    /// Sets the permissions of the role `ann` on one resource, and revokes all others.
    fn grant(&self, resource: &str, permissions: &[Permission]) {
        let grants = [(resource.parse().unwrap(), permissions.iter().copied().collect())].into();
        self.put(Role { grants, ..role(2, "ann") });
    }

    fn log_in(&self, name: &str) -> Principal {
        let role = self.schema.lock().access.roles[name].id;
        let (name, address) = (name.to_owned(), [127, 0, 0, 1].into());
        Principal::User(Arc::new(Login { role, name, protocol: "cql", address }))
    }

    fn is_allowed(&self, principal: &Principal, action: Action, target: Resource) -> bool {
        self.authorizer.authorize(principal, action, target).is_ok()
    }

    /// Returns the message with which a change of roles is refused, or `None` if it is allowed.
    fn refusal(&self, principal: &Principal, change: AccessChange) -> Option<String> {
        let change = SchemaChange::ChangeAccess(change);
        let refused = self.authorizer.authorize_change(principal, &change).err()?;
        assert_eq!(refused.kind, ErrorKind::PermissionDenied);
        Some(refused.message.into_owned())
    }
}

fn table(id: u64, name: &str, indexes: Vec<Index>) -> Table {
    Table {
        id: TableId(id),
        uuid: 1,
        keyspace: "k".to_owned(),
        name: name.to_owned(),
        columns: Vec::new(),
        options: BTreeMap::new(),
        dropped_columns: Vec::new(),
        indexes,
    }
}

fn role(id: u64, name: &str) -> Role {
    Role {
        id: RoleId(id),
        name: name.to_owned(),
        is_superuser: false,
        can_login: true,
        verifiers: BTreeMap::new(),
        member_of: [].into(),
        options: Default::default(),
        grants: BTreeMap::new(),
    }
}

/// Returns a change of a role's password, and of its other properties if they are given.
fn alter(name: &str, is_superuser: Option<bool>, can_login: Option<bool>) -> AccessChange {
    let verifiers = [("kind".to_owned(), "new".to_owned())].into();
    AccessChange::AlterRole { name: name.to_owned(), is_superuser, can_login, verifiers }
}

/// Returns a change that assigns a certificate to a role.
fn set_certificate(name: &str) -> AccessChange {
    AccessChange::AlterRole {
        name: name.to_owned(),
        is_superuser: None,
        can_login: None,
        verifiers: [(credentials::CERTIFICATE.to_owned(), "CN=bob".to_owned())].into(),
    }
}

fn create(is_superuser: bool) -> AccessChange {
    let (name, verifiers) = ("new".to_owned(), BTreeMap::new());
    AccessChange::CreateRole { name, is_superuser, can_login: true, verifiers }
}

fn drop_role(name: &str) -> AccessChange {
    AccessChange::DropRole { name: name.to_owned() }
}

fn grant_role(name: &str) -> AccessChange {
    AccessChange::GrantRole { role: name.to_owned(), member: "bob".to_owned() }
}

fn grant(resource: &str, permissions: &[Permission]) -> AccessChange {
    let (role, resource) = ("bob".to_owned(), resource.parse().unwrap());
    AccessChange::Grant { role, resource, permissions: permissions.iter().copied().collect() }
}

#[test]
fn a_permit_is_valid_for_one_action_on_one_resource() {
    let authorizer = Authorizer::allow_all();
    let permit = authorizer.authorize(&Principal::Anonymous, Action::Read, TABLE).unwrap();
    assert!(permit.check(Action::Read, TABLE).is_ok());
    assert!(permit.check(Action::Write, TABLE).is_err());
    assert!(permit.check(Action::Read, INDEX).is_err());
}

#[test]
fn without_a_login_everything_is_refused() {
    let setup = Setup::new();
    let drop_keyspace = SchemaChange::DropKeyspace { name: "k".to_owned() };
    for (principal, is_allowed) in [(Principal::Anonymous, false), (Principal::Node, true)] {
        for target in [TABLE, INDEX, Resource::Cluster, Resource::StateMachine(GroupId(1))] {
            for action in [Action::Read, Action::Write, Action::Alter] {
                assert_eq!(setup.is_allowed(&principal, action, target), is_allowed, "{target:?}");
            }
        }
        let authorizer = &setup.authorizer;
        assert_eq!(authorizer.authorize_change(&principal, &drop_keyspace).is_ok(), is_allowed);
        let root = ResourceName::Znodes("/".to_owned());
        assert_eq!(authorizer.check(&principal, Permission::Read, &root).is_ok(), is_allowed);
        assert_eq!(setup.refusal(&principal, alter("ann", None, None)).is_none(), is_allowed);
        assert_eq!(authorizer.is_superuser(&principal), is_allowed);
    }
}

#[test]
fn a_client_without_a_role_may_do_everything_until_the_rules_demand_logins() {
    let setup = Setup::new();
    let schema = setup.schema.clone();
    let authorizer = Authorizer::with_switch(Arc::default(), move || Arc::new(schema.lock().clone()));
    let ann = setup.log_in("ann");
    let may_read = |principal: &Principal| {
        let all_keys = ResourceName::Keys(crate::KeyInterval::all());
        let is_allowed = authorizer.check(principal, Permission::Read, &all_keys).is_ok();
        assert_eq!(authorizer.is_superuser(principal), is_allowed);
        is_allowed
    };
    for is_required in [false, true, false] {
        let protocol = "etcd".to_owned();
        let change = AccessChange::RequireLogin { protocol, is_required };
        assert!(setup.refusal(&ann, change.clone()).is_some(), "only superusers may do this");
        assert_eq!(setup.refusal(&setup.log_in("admin"), change.clone()), None);
        let changed = setup.schema.lock().access.after(&change, RoleId(9)).unwrap();
        authorizer.login_switch().follow_rules(&changed);
        setup.schema.lock().access = Arc::new(changed);
        assert_eq!(authorizer.requires_login(), is_required);
        assert_eq!(may_read(&Principal::Anonymous), !is_required);
        assert!(!may_read(&ann) && may_read(&setup.log_in("admin")));
    }
}

#[test]
fn a_grant_opens_one_table_with_its_indexes_and_nothing_else() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    setup.grant("table:k.t", &[Permission::Read]);
    let permit = setup.authorizer.authorize(&ann, Action::Read, TABLE).unwrap();
    assert_eq!(permit.role(), Some(RoleId(2)));
    assert!(setup.is_allowed(&ann, Action::Read, INDEX));
    for (action, target) in [
        (Action::Write, TABLE),
        (Action::Alter, TABLE),
        (Action::Read, OTHER_TABLE),
        (Action::Read, Resource::Keyspace(KeyspaceId(1))),
        (Action::Read, Resource::Cluster),
    ] {
        assert!(!setup.is_allowed(&ann, action, target), "{action:?} {target:?}");
    }
    assert!(!setup.is_allowed(&setup.log_in("bob"), Action::Read, TABLE));
    let refused = setup.authorizer.authorize(&ann, Action::Write, TABLE).unwrap_err();
    assert_eq!(refused.kind, ErrorKind::PermissionDenied);
    assert_eq!(refused.message, "User ann has no MODIFY permission on <table k.t> or any of its parents");
}

#[test]
fn a_refusal_names_the_state_of_the_protocol() {
    let (setup, recorder) = (Setup::new(), Arc::new(Recorder::default()));
    setup.authorizer.set_observer(recorder.clone());
    let ann = setup.log_in("ann");
    for state in ["znodes:/", "keys:*"] {
        let authorize = |principal: &Principal| {
            let group = GroupId(1);
            setup.authorizer.authorize_state(principal, Action::Write, group, || state.parse().unwrap())
        };
        assert!(authorize(&ann).is_ok() && authorize(&Principal::Anonymous).is_err());
    }
    assert_eq!(*recorder.0.lock(), ["refused MODIFY on znodes:/", "refused MODIFY on keys:*"]);
}

#[test]
fn a_refusal_names_the_keys() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    setup.grant("keys:/a/*", &[Permission::Read]);
    let check = |permission, keys: &str| setup.authorizer.check(&ann, permission, &keys.parse().unwrap());
    assert!(check(Permission::Read, "keys:/a/b").is_ok());
    let refused = check(Permission::Write, "keys:/a/b").unwrap_err();
    assert_eq!(refused.message, "User ann has no MODIFY permission on <keys /a/b> or any of its parents");
    let refused = check(Permission::Read, "keys:*").unwrap_err();
    assert_eq!(refused.message, "User ann has no SELECT permission on <keys *> or any of its parents");
}

#[test]
fn a_revoked_permission_is_refused_at_once() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    for _ in 0..2 {
        setup.grant("keyspace:k", &[Permission::Read]);
        // The second decision is remembered.
        assert!((0..2).all(|_| setup.is_allowed(&ann, Action::Read, TABLE)));
        setup.grant("keyspace:k", &[Permission::Write]);
        assert!(!setup.is_allowed(&ann, Action::Read, TABLE));
    }
}

#[test]
fn a_login_ends_with_its_role() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    let machine = Resource::StateMachine(GroupId(1));
    let grants: BTreeMap<ResourceName, Permissions> =
        [(ResourceName::Keyspaces, ResourceName::Keyspaces.applicable())].into();
    let new_role = Role { grants: grants.clone(), ..role(7, "ann") };
    let locked = Role { grants: grants.clone(), can_login: false, ..role(2, "ann") };
    for (current, is_valid) in [(Role { grants, ..role(2, "ann") }, true), (new_role, false), (locked, false)]
    {
        setup.put(current);
        assert_eq!(setup.authorizer.is_valid(&ann), is_valid);
        assert_eq!(setup.is_allowed(&ann, Action::Read, TABLE), is_valid);
        assert_eq!(setup.is_allowed(&ann, Action::Read, machine), is_valid);
        assert_eq!(setup.refusal(&ann, alter("ann", None, None)).is_none(), is_valid);
    }
}

/// Truncating a table changes its id. The protocol then repeats the request with the new id.
#[test]
fn a_table_that_was_dropped_is_not_found() {
    let setup = Setup::new();
    setup.grant("table:k.t", &[Permission::Read]);
    let (ann, dropped) = (setup.log_in("ann"), Resource::Table(TableId(9)));
    let refused = setup.authorizer.authorize(&ann, Action::Read, dropped).unwrap_err();
    assert_eq!(refused.kind, ErrorKind::NotFound);
}

#[test]
fn everyone_may_change_only_their_own_password() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    assert_eq!(setup.refusal(&ann, alter("ann", None, None)), None);
    for change in [
        set_certificate("ann"),
        alter("ann", None, Some(true)),
        alter("ann", Some(true), None),
        alter("bob", None, None),
        alter("admin", None, None),
    ] {
        assert!(setup.refusal(&ann, change.clone()).is_some(), "{change:?}");
    }
    setup.grant("roles", &[Permission::Alter]);
    assert_eq!(setup.refusal(&ann, alter("bob", None, Some(false))), None);
    assert!(setup.refusal(&ann, alter("admin", None, None)).is_some());
}

#[test]
fn only_superusers_create_change_and_grant_superusers() {
    let setup = Setup::new();
    let (admin, ann) = (setup.log_in("admin"), setup.log_in("ann"));
    let with_superusers =
        || [create(true), alter("bob", Some(true), None), grant_role("admin"), set_certificate("bob")];
    let with_others = || [create(false), drop_role("bob"), grant_role("bob")];
    for change in with_superusers().into_iter().chain(with_others()) {
        assert!(setup.refusal(&ann, change.clone()).is_some(), "{change:?} without permissions");
        assert_eq!(setup.refusal(&admin, change), None);
    }
    setup.grant("roles", &Permission::ALL);
    for change in with_superusers().into_iter().chain([drop_role("admin")]) {
        let message = setup.refusal(&ann, change).unwrap();
        assert!(message.starts_with("Only superusers"), "{message}");
    }
    for change in with_others() {
        assert_eq!(setup.refusal(&ann, change), None);
    }
    for change in [drop_role("admin"), alter("admin", Some(false), None)] {
        assert!(setup.refusal(&admin, change).is_some(), "the last superuser cannot lock everyone out");
    }
}

#[test]
fn nobody_grants_a_permission_without_having_it() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    setup.grant("keyspace:k", &[Permission::Read, Permission::Authorize]);
    assert_eq!(setup.refusal(&ann, grant("table:k.t", &[Permission::Read])), None);
    assert!(setup.refusal(&ann, grant("table:k.t", &[Permission::Read, Permission::Write])).is_some());
    assert!(setup.refusal(&ann, grant("keyspaces", &[Permission::Read])).is_some());
    let on_znodes = grant("znodes:/a", &[Permission::Read]);
    setup.grant("znodes:/", &[Permission::Read, Permission::Write]);
    assert!(setup.refusal(&ann, on_znodes.clone()).is_some());
    assert_eq!(setup.refusal(&setup.log_in("admin"), on_znodes), None);
}

#[test]
fn each_change_of_the_schema_needs_a_permission() {
    let setup = Setup::new();
    let ann = setup.log_in("ann");
    let (k, t, i) = (|| "k".to_owned(), || "t".to_owned(), || "i".to_owned());
    let options = BTreeMap::<String, String>::new;
    let user_type = || UserType { name: t(), fields: Vec::new() };
    let new_table = NewTable { keyspace: k(), name: i(), columns: Vec::new(), options: options(), uuid: 1 };
    let alteration = TableAlteration::SetOptions(options());
    for (change, resource, permission) in [
        (
            SchemaChange::CreateKeyspace { name: i(), replication: options(), durable_writes: true },
            "keyspaces",
            Permission::Create,
        ),
        (
            SchemaChange::AlterKeyspace { name: k(), replication: None, durable_writes: None },
            "keyspace:k",
            Permission::Alter,
        ),
        (SchemaChange::DropKeyspace { name: k() }, "keyspace:k", Permission::Drop),
        (SchemaChange::CreateTable(new_table), "tables:k", Permission::Create),
        (SchemaChange::AlterTable { keyspace: k(), name: t(), alteration }, "table:k.t", Permission::Alter),
        (SchemaChange::DropTable { keyspace: k(), name: t() }, "table:k.t", Permission::Drop),
        (SchemaChange::TruncateTable { keyspace: k(), name: t() }, "table:k.t", Permission::Write),
        (SchemaChange::CreateType { keyspace: k(), user_type: user_type() }, "tables:k", Permission::Create),
        (
            SchemaChange::AlterType { keyspace: k(), before: user_type(), fields: Vec::new() },
            "tables:k",
            Permission::Alter,
        ),
        (SchemaChange::DropType { keyspace: k(), name: t() }, "tables:k", Permission::Drop),
        (
            SchemaChange::CreateIndex {
                keyspace: k(),
                table: t(),
                name: k(),
                target: k(),
                options: options(),
            },
            "table:k.t",
            Permission::Alter,
        ),
        (SchemaChange::DropIndex { keyspace: k(), name: i() }, "table:k.t", Permission::Alter),
    ] {
        let others = Permission::ALL.into_iter().filter(|other| *other != permission);
        setup.grant(resource, &others.collect::<Vec<_>>());
        assert!(setup.authorizer.authorize_change(&ann, &change).is_err(), "{change:?}");
        setup.grant(resource, &[permission]);
        let permit = setup.authorizer.authorize_change(&ann, &change).unwrap();
        assert!(permit.check(Action::Alter, Resource::Cluster).is_ok());
        assert_eq!(permit.role(), Some(RoleId(2)), "the creator gets the permissions on what is created");
    }
}

/// Records refused requests and allowed changes as text.
#[derive(Default)]
struct Recorder(Mutex<Vec<String>>);

impl AccessObserver for Recorder {
    fn on_login(&self, _: &Login, _: bool) {}

    fn on_refused(&self, _: &Principal, permission: Permission, resource: &ResourceName) {
        self.0.lock().push(format!("refused {} on {resource}", permission.name()));
    }

    fn on_change(&self, _: &Principal, change: &SchemaChange) {
        self.0.lock().push(format!("{change:?}"));
    }

    fn on_other_change(&self, _: &Principal, _: &str) {}
}

#[test]
fn the_observer_sees_refusals_and_changes_but_no_verifiers() {
    let (setup, recorder) = (Setup::new(), Arc::new(Recorder::default()));
    setup.authorizer.set_observer(recorder.clone());
    let ann = setup.log_in("ann");
    assert!(!setup.is_allowed(&ann, Action::Read, TABLE));
    assert!(setup.refusal(&ann, alter("ann", Some(true), None)).is_some());
    assert_eq!(setup.refusal(&ann, alter("ann", None, None)), None);
    let records = recorder.0.lock();
    assert_eq!(records[..2], ["refused SELECT on table:k.t", "refused ALTER on role:ann"]);
    assert!(records[2].contains("AlterRole") && records[2].contains("kind"), "{records:?}");
    assert!(records.len() == 3 && !records[2].contains("new"), "{records:?}");
}
