//! Schema changes of the random programs: creates, truncates and drops the table and its index.

use std::collections::BTreeMap;

use core_types::{ColumnId, Error, ErrorKind, TableId, Token};

use super::{NOW_SECONDS, Program, TestedStore, ValueIndex, ask, model::Model, permit};
use crate::{
    AccessChange, Action, Column, ColumnKind, Consistency, Index, NewTable, PartitionRows, Permission,
    Permissions, Principal, ReadRequest, Resource, ResourceName, Row, Schema, SchemaChange, Selection, Slice,
    Table, UserType, WriteRequest,
};

/// Column `a`, which the index contains.
const INDEXED: ColumnId = ColumnId(3);

impl Program {
    /// Creates a role, the keyspace and the table.
    pub(super) fn define(&mut self, store: &mut dyn TestedStore) {
        let keyspace = SchemaChange::CreateKeyspace {
            name: "s".into(),
            replication: [
                ("class".into(), "SimpleStrategy".into()),
                ("replication_factor".into(), "1".into()),
            ]
            .into(),
            durable_writes: true,
        };
        self.change(store, keyspace).expect("creating a keyspace succeeds");
        let create_role = SchemaChange::ChangeAccess(AccessChange::CreateRole {
            name: "r".into(),
            is_superuser: false,
            can_login: false,
            verifiers: BTreeMap::new(),
        });
        self.change(store, create_role.clone()).expect("creating a role succeeds");
        let again = self.change(store, create_role).expect_err("the role exists already");
        assert_eq!(again.kind, ErrorKind::AlreadyExists);
        self.make_outdated_changes(store);
        self.create_table(store);
    }

    /// Plans a change, and makes another change first. The plan is then wrong: a new table uses a type that was
    /// dropped, or a type is dropped that a new table uses.
    fn make_outdated_changes(&self, subject: &mut dyn TestedStore) {
        let user_type = UserType { name: "u".into(), fields: vec![("x".into(), "int".into())] };
        let create_type = SchemaChange::CreateType { keyspace: "s".into(), user_type };
        let drop_type = SchemaChange::DropType { keyspace: "s".into(), name: "u".into() };
        let (name, type_name) = ("k".into(), "frozen<u>".into());
        let key = Column { id: ColumnId(0), name, kind: ColumnKind::PartitionKey, type_name };
        let create_table = SchemaChange::CreateTable(NewTable {
            keyspace: "s".into(),
            name: "user".into(),
            columns: vec![key],
            options: BTreeMap::new(),
            uuid: 2,
        });
        for (first, outdated) in [(&drop_type, &create_table), (&create_table, &drop_type)] {
            self.change(subject, create_type.clone()).expect("the type does not exist");
            let planned_on = subject.store().catalog.schema();
            self.change(subject, first.clone()).expect("this plan is not outdated");
            let rejected = self.change_planned_on(subject, &planned_on, outdated.clone());
            assert_eq!(rejected.expect_err("the plan is outdated").kind, ErrorKind::Conflict);
        }
        let drop_table = SchemaChange::DropTable { keyspace: "s".into(), name: "user".into() };
        self.change(subject, drop_table).expect("the table exists");
        self.change(subject, drop_type).expect("the type is no longer in use");
    }

    fn create_table(&mut self, store: &mut dyn TestedStore) {
        let column =
            |name: &str, kind| Column { id: ColumnId(0), name: name.into(), kind, type_name: "blob".into() };
        let draft = NewTable {
            keyspace: "s".into(),
            name: "t".into(),
            columns: vec![
                column("k", ColumnKind::PartitionKey),
                column("c", ColumnKind::Clustering { descending: false }),
                column("a", ColumnKind::Regular),
                column("b", ColumnKind::Regular),
                column("collection", ColumnKind::Regular),
                column("counter", ColumnKind::Regular),
            ],
            // The timestamps in these programs are close to 1970. Without this option, compaction would purge all
            // tombstones at once.
            options: [("gc_grace_seconds".into(), "2000000000".into())].into(),
            uuid: 1,
        };
        self.change(store, SchemaChange::CreateTable(draft.clone())).expect("creating a table succeeds");
        let again =
            self.change(store, SchemaChange::CreateTable(draft)).expect_err("the table exists already");
        assert_eq!(again.kind, ErrorKind::AlreadyExists);
        let schema = store.store().catalog.schema();
        let table = schema.table("s", "t").expect("the new table is in the schema");
        assert!(
            table.columns.iter().map(|column| column.id.0).eq(1..=6),
            "columns get their ids in order, from 1"
        );
        assert_ne!(Some(table.id), self.table, "table ids are never reused");
        self.table = Some(table.id);
        self.model = Model::default();
        self.grant_read(store);
    }

    /// Grants the permission to read the new table to the role. The permission on an earlier table with the same name
    /// must be gone.
    fn grant_read(&self, store: &mut dyn TestedStore) {
        let resource = ResourceName::Table("s".into(), "t".into());
        let before = store.store().catalog.schema();
        assert!(before.access.permissions("r", &resource).is_empty(), "a new table has no permissions");
        let permissions: Permissions = [Permission::Read].into_iter().collect();
        let (role, granted) = ("r".into(), resource.clone());
        let grant = SchemaChange::ChangeAccess(AccessChange::Grant { role, resource: granted, permissions });
        self.change(store, grant).expect("the role and the table exist");
        let after = store.store().catalog.schema();
        assert_eq!(after.access.permissions("r", &resource), permissions);
        assert_eq!(after.version, before.version, "clients need not reload the schema");
    }

    /// Drops the table and creates it again, or truncates it. No old data may remain visible.
    pub(super) fn redefine(&mut self, store: &mut dyn TestedStore) {
        let old = self.table();
        if self.rng.below(2) == 0 {
            self.truncate(store);
            return self.expect_write_rejected(store, old);
        }
        let drop = SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() };
        self.change(store, drop.clone()).expect("dropping a table succeeds");
        assert_eq!(self.change(store, drop).expect_err("the table was dropped").kind, ErrorKind::NotFound);
        self.expect_write_rejected(store, old);
        let truncate = SchemaChange::TruncateTable { keyspace: "s".into(), name: "t".into() };
        assert_eq!(
            self.change(store, truncate).expect_err("the table was dropped").kind,
            ErrorKind::NotFound
        );
        self.create_table(store);
    }

    fn truncate(&mut self, store: &mut dyn TestedStore) {
        let before = store.store().catalog.schema();
        let change = SchemaChange::TruncateTable { keyspace: "s".into(), name: "t".into() };
        self.change(store, change).expect("truncating a table succeeds");
        let after = store.store().catalog.schema();
        assert_eq!(
            after.version, before.version,
            "truncating keeps the version, so clients do not reload the schema"
        );
        let (before, after) = (before.table("s", "t"), after.table("s", "t"));
        let (before, after) =
            (before.expect("the table was in the schema"), after.expect("truncating keeps the table"));
        assert!(after.id > before.id, "table ids are never reused");
        assert_eq!(
            **before,
            Table { id: before.id, indexes: before.indexes.clone(), ..Table::clone(after) },
            "truncating changes only the ids"
        );
        self.table = Some(after.id);
        self.model = Model::default();
    }

    /// Creates an index, builds it, and drops it again. In between, writes rows, and sometimes truncates the table.
    pub(super) fn use_index(&mut self, subject: &mut dyn TestedStore) {
        let create = SchemaChange::CreateIndex {
            keyspace: "s".into(),
            table: "t".into(),
            name: "i".into(),
            target: "a".into(),
            options: BTreeMap::new(),
        };
        self.change(subject, create.clone()).expect("creating an index succeeds");
        let again = self.change(subject, create).expect_err("the index exists already");
        assert_eq!(again.kind, ErrorKind::AlreadyExists);
        let mut index = only_index(subject);
        assert!(!index.is_ready, "a new index has no entries");
        self.write(subject);
        let permit = permit(subject, Action::Write, index.id);
        ask(subject, |store, done| store.tables.build_index(permit, index.id, done))
            .expect("building an index succeeds");
        self.check_entries(subject, index.id);
        let set_ready = SchemaChange::SetIndexReady {
            keyspace: "s".into(),
            table: "t".into(),
            index: index.id,
            node: subject.store().catalog.cluster().local,
        };
        self.change(subject, set_ready.clone()).expect("the index exists");
        assert_eq!(only_index(subject), Index { is_ready: true, ..index.clone() });
        self.write_batch(subject);
        self.compare_and_set(subject);
        if self.rng.below(4) == 0 {
            subject.restart();
        }
        self.check_entries(subject, index.id);
        if self.rng.below(2) == 0 {
            self.truncate(subject);
            self.expect_write_rejected(subject, index.id);
            let outdated = self.change(subject, set_ready).expect_err("the index has a new id");
            assert_eq!(outdated.kind, ErrorKind::NotFound);
            index = only_index(subject);
            assert!(index.is_ready, "the index of an empty table is complete");
            self.write(subject);
            self.check_entries(subject, index.id);
        }
        let drop = SchemaChange::DropIndex { keyspace: "s".into(), name: "i".into() };
        self.change(subject, drop.clone()).expect("dropping an index succeeds");
        let again = self.change(subject, drop).expect_err("the index was dropped");
        assert_eq!(again.kind, ErrorKind::NotFound);
        self.expect_write_rejected(subject, index.id);
    }

    /// Checks that an index has an entry for each value in its column. Values that expire are left out, because their
    /// entries have expired by the clock of the store.
    fn check_entries(&self, subject: &mut dyn TestedStore, index: TableId) {
        let slices = vec![Slice::all()];
        let read = ReadRequest {
            table: index,
            selection: Selection::Partition { key: ValueIndex::partition(), slices, reversed: false },
            after: None,
            columns: None,
            limit_rows: usize::MAX,
            limit_bytes: usize::MAX,
            now_seconds: NOW_SECONDS,
            consistency: Consistency::One,
        };
        let permit = permit(subject, Action::Read, index);
        let page =
            ask(subject, |store, done| store.tables.read(permit, read, done)).expect("a read succeeds");
        let entries: Vec<Row> = page.partitions.into_iter().flat_map(|partition| partition.rows).collect();
        let all = Selection::Tokens { first: Token::MIN, last: Token::MAX };
        for PartitionRows { key, rows } in self.model.read(&all, Some(&[INDEXED]), NOW_SECONDS) {
            for Row { clustering, cells, .. } in rows {
                let lasting = cells.iter().filter(|(_, cell)| cell.expires_at_seconds == 0);
                for value in lasting.filter_map(|(_, cell)| cell.value.as_ref()) {
                    let entry = ValueIndex::entry_key(value, &key, &clustering);
                    let is_there = entries.iter().any(|row| row.clustering == entry);
                    assert!(is_there, "seed {}: no entry for {value:?} in {key:?}", self.seed);
                }
            }
        }
    }

    /// Checks that a write with the old table id fails after the data of the table was deleted.
    fn expect_write_rejected(&mut self, subject: &mut dyn TestedStore, old: TableId) {
        let write = WriteRequest { mutation: self.mutation(old), consistency: Consistency::One };
        let permit = permit(subject, Action::Write, old);
        let rejected = ask(subject, |store, done| store.tables.write(permit, write, done));
        assert_eq!(rejected.expect_err("the data was deleted").kind, ErrorKind::NotFound);
    }

    fn change(&self, subject: &mut dyn TestedStore, change: SchemaChange) -> Result<(), Error> {
        let planned_on = subject.store().catalog.schema();
        self.change_planned_on(subject, &planned_on, change)
    }

    fn change_planned_on(
        &self,
        subject: &mut dyn TestedStore,
        planned_on: &Schema,
        change: SchemaChange,
    ) -> Result<(), Error> {
        let permit =
            subject.store().authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster)?;
        let before = subject.store().catalog.schema().epoch;
        let schema =
            ask(subject, |store, done| store.catalog.change_schema(permit, change, planned_on, done))?;
        assert!(schema.epoch > before, "a change raises the epoch");
        assert_eq!(schema, subject.store().catalog.schema(), "an acknowledged change is visible");
        Ok(())
    }
}

/// Returns the index of the table.
fn only_index(subject: &dyn TestedStore) -> Index {
    let schema = subject.store().catalog.schema();
    let table = schema.table("s", "t").expect("the program creates the table first");
    assert_eq!(table.indexes.len(), 1);
    table.indexes[0].clone()
}
