//! The copy of the schema that one statement changes, and how the statement finds objects in it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kv::LockMode;
use sql_syntax::ast::{QualifiedName, RelationKind, TOPIC_NAMESPACE};
use sql_types::{SqlError, SqlResult, SqlState};

use super::temporary::is_new_temporary;
use crate::{
    access::{Access, Privilege},
    executor::Executor,
    interruption::RunResult,
    keys::{Claim, StorageKind, claim_key},
    privileges::Protected,
    schema::{
        Column, DatabaseSchema, GOOGLESQL_INFORMATION_SCHEMA, INFORMATION_SCHEMA, Index, Namespace,
        OID_COUNT, PG_CATALOG, PG_TEMP, PG_TEMP_NAME, Relation, Sequence, StorageId, Table, is_temporary,
        undefined_relation,
    },
    schema_store::{oid_after, save_schema},
    system::{SessionState, find_relation},
};

/// Identifies a relation by OID, so that the schema can change while a statement holds on to the relation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RelationId {
    Table(u32),
    View(u32),
    MaterializedView(u32),
    Index { table: u32, index: u32 },
    Sequence(u32),
}

impl RelationId {
    pub(super) fn of_table(table: &Table) -> RelationId {
        match table.query {
            None => RelationId::Table(table.oid),
            Some(_) if table.is_materialized_view() => RelationId::MaterializedView(table.oid),
            Some(_) => RelationId::View(table.oid),
        }
    }

    /// Returns the OID of the definition that has the relation.
    pub(super) fn definition(self) -> u32 {
        let (RelationId::Table(oid)
        | RelationId::View(oid)
        | RelationId::MaterializedView(oid)
        | RelationId::Index { table: oid, .. }
        | RelationId::Sequence(oid)) = self;
        oid
    }

    pub(super) fn kind(self) -> RelationKind {
        match self {
            RelationId::Table(_) => RelationKind::Table,
            RelationId::View(_) => RelationKind::View,
            RelationId::MaterializedView(_) => RelationKind::MaterializedView,
            RelationId::Index { .. } => RelationKind::Index,
            RelationId::Sequence(_) => RelationKind::Sequence,
        }
    }
}

/// A schema change in progress.
pub(super) struct Change<'a, 'e> {
    pub(super) executor: &'a mut Executor<'e>,
    /// The session, with the schema before the statement.
    pub(super) state: &'e SessionState,
    pub(super) schema: DatabaseSchema,
    /// The mode in which the statement locks the definitions that it changes.
    pub(super) mode: LockMode,
    /// The table of an `ALTER TABLE` that keeps readers out in PostgreSQL, whatever it changes.
    pub(super) closed_table: Option<u32>,
    pub(super) last_oid: Option<u32>,
    created_storages: Vec<StorageId>,
}

impl<'a, 'e> Change<'a, 'e> {
    pub(super) fn new(executor: &'a mut Executor<'e>, mode: LockMode) -> Self {
        let state = executor.state;
        let schema = DatabaseSchema::clone(&state.schema);
        Change {
            executor,
            state,
            schema,
            mode,
            closed_table: None,
            last_oid: None,
            created_storages: Vec::new(),
        }
    }

    /// Returns an OID for a part of the namespace, the table or the type `whole`.
    pub(super) fn new_oid(&mut self, whole: u32) -> RunResult<u32> {
        let oid = if is_temporary(whole) {
            let next = oid_after(self.schema.next_temporary_oid, PG_TEMP + OID_COUNT)?;
            std::mem::replace(&mut self.schema.next_temporary_oid, next)
        } else {
            self.claim_oid()?
        };
        Ok(*self.last_oid.insert(oid))
    }

    /// Returns the next OID that no open transaction has taken.
    fn claim_oid(&mut self) -> RunResult<u32> {
        for refusals in 0.. {
            let oid = self.schema.next_oid;
            self.schema.next_oid = oid_after(oid, OID_COUNT)?;
            if self.executor.try_claim(claim_key(self.schema.database.oid, &Claim::Oid(oid)))? {
                break;
            }
            // The steps grow, because each try may ask the leader, and a transaction may have thousands of OIDs.
            self.schema.next_oid = self.schema.next_oid.saturating_add(refusals / 8);
        }
        Ok(self.schema.next_oid - 1)
    }

    pub(super) fn new_storage(&mut self, owner: u32) -> StorageId {
        let storage = self.executor.create_storage(owner, StorageKind::Rows);
        self.created_storages.push(storage);
        storage
    }

    pub(super) fn new_index_storage(&mut self, table: u32) -> StorageId {
        let storage = self.executor.create_storage(table, StorageKind::Index);
        self.created_storages.push(storage);
        storage
    }

    /// Returns true if this statement has created the table.
    pub(super) fn is_new(&self, table: u32) -> bool {
        !self.state.schema.tables.contains_key(&table)
    }

    /// Returns the table as it is now. The result does not follow later changes.
    pub(super) fn table(&self, oid: u32) -> SqlResult<Arc<Table>> {
        self.schema.table(oid).cloned()
    }

    pub(super) fn table_mut(&mut self, oid: u32) -> SqlResult<&mut Table> {
        self.schema.tables.get_mut(&oid).map(Arc::make_mut).ok_or_else(|| lacks(oid))
    }

    pub(super) fn column_mut(&mut self, table: u32, position: usize) -> SqlResult<&mut Column> {
        self.table_mut(table)?.columns.get_mut(position).ok_or_else(|| lacks(table))
    }

    pub(super) fn index_mut(&mut self, table: u32, oid: u32) -> SqlResult<&mut Index> {
        self.table_mut(table)?.indexes.iter_mut().find(|index| index.oid == oid).ok_or_else(|| lacks(oid))
    }

    pub(super) fn sequence(&self, oid: u32) -> SqlResult<Arc<Sequence>> {
        self.schema.sequences.get(&oid).cloned().ok_or_else(|| lacks(oid))
    }

    pub(super) fn sequence_mut(&mut self, oid: u32) -> SqlResult<&mut Sequence> {
        self.schema.sequences.get_mut(&oid).map(Arc::make_mut).ok_or_else(|| lacks(oid))
    }

    pub(super) fn namespace_mut(&mut self, oid: u32) -> SqlResult<&mut Namespace> {
        self.schema.namespaces.get_mut(&oid).map(Arc::make_mut).ok_or_else(|| lacks(oid))
    }

    /// Returns the parts that every kind of definition has.
    pub(super) fn common_mut(&mut self, oid: u32) -> SqlResult<(&mut Access, &mut Option<String>)> {
        let DatabaseSchema { namespaces, tables, sequences, types, functions, .. } = &mut self.schema;
        (tables.get_mut(&oid).map(Arc::make_mut).map(|own| (&mut own.access, &mut own.comment)))
            .or_else(|| {
                sequences.get_mut(&oid).map(Arc::make_mut).map(|own| (&mut own.access, &mut own.comment))
            })
            .or_else(|| {
                functions.get_mut(&oid).map(Arc::make_mut).map(|own| (&mut own.access, &mut own.comment))
            })
            .or_else(|| types.get_mut(&oid).map(Arc::make_mut).map(|own| (&mut own.access, &mut own.comment)))
            .or_else(|| {
                namespaces.get_mut(&oid).map(Arc::make_mut).map(|own| (&mut own.access, &mut own.comment))
            })
            .ok_or_else(|| lacks(oid))
    }

    /// Sends a notice that reports no problem.
    pub(super) fn inform(&self, message: String) {
        self.executor.notice(SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message));
    }

    /// Fails with `error`, or only mentions it in a notice if the statement says `IF [NOT] EXISTS`.
    pub(super) fn skip_or_fail(&self, may_skip: bool, error: SqlError) -> SqlResult<()> {
        if !may_skip {
            return Err(error);
        }
        let is_duplicate =
            [SqlState::DUPLICATE_TABLE, SqlState::DUPLICATE_SCHEMA, SqlState::DUPLICATE_COLUMN]
                .contains(&error.code);
        let code = if is_duplicate { error.code } else { SqlState::SUCCESSFUL_COMPLETION };
        self.executor.notice(SqlError::new(code, format!("{}, skipping", error.message)));
        Ok(())
    }

    /// Returns the namespace in which an object with this name is created. The client must have the privilege for that.
    pub(super) fn creation_namespace(&mut self, name: &QualifiedName) -> SqlResult<u32> {
        if is_new_temporary(self.state, name) {
            self.state.rights.require_on_database(&self.schema.database, Privilege::Temporary)?;
            let new = || {
                Arc::new(Namespace { oid: PG_TEMP, name: PG_TEMP_NAME.to_owned(), ..Namespace::default() })
            };
            return Ok(self.schema.namespaces.entry(PG_TEMP).or_insert_with(new).oid);
        }
        let found = match name.schema.as_deref() {
            Some(namespace) => {
                self.schema.namespace_oid(namespace).ok_or_else(|| undefined_namespace(namespace))
            }
            None => {
                let first = self.state.search_path().iter().find_map(|name| self.schema.namespace_oid(name));
                let message = "no schema has been selected to create in";
                first.ok_or_else(|| SqlError::new(SqlState::INVALID_SCHEMA_NAME, message))
            }
        };
        match found.map_err(|error| error.at(name.position))? {
            oid @ (PG_CATALOG | INFORMATION_SCHEMA | GOOGLESQL_INFORMATION_SCHEMA) => {
                let namespace = self.schema.namespace_name(oid);
                let message = format!("permission denied to create \"{namespace}.{}\"", name.name);
                Err(self
                    .state
                    .refusal(message)
                    .with_detail("System catalog modifications are currently disallowed."))
            }
            oid => self.require_privilege(oid, Privilege::Create).map(|()| oid),
        }
    }

    /// Returns true if no relation of the namespace has this name. Otherwise it skips or fails.
    pub(super) fn is_name_free(&self, namespace: u32, name: &str, if_not_exists: bool) -> SqlResult<bool> {
        if self.schema.relation_in(namespace, name).is_none() {
            return Ok(true);
        }
        let error = SqlError::new(SqlState::DUPLICATE_TABLE, format!("relation \"{name}\" already exists"));
        self.skip_or_fail(if_not_exists, error).map(|()| false)
    }

    /// Fails if a type of the namespace has this name, which a new type or table then cannot have.
    pub(super) fn check_type_name(&self, namespace: u32, name: &str) -> SqlResult<()> {
        if self.schema.types.values().any(|other| other.namespace == namespace && other.name == name) {
            return Err(duplicate_type(name));
        }
        Ok(())
    }

    /// Searches a relation along the search path. It fails for system relations, which no statement may
    /// change.
    pub(super) fn look_up(&self, name: &QualifiedName) -> SqlResult<Option<RelationId>> {
        for namespace in self.schema.namespaces_for(name, self.state.search_path()) {
            if find_relation(namespace, &name.name).is_some() {
                let message = format!("permission denied: \"{}\" is a system catalog", name.name);
                return Err(self.state.refusal(message));
            }
            if let Some(relation) = self.schema.relation_in(namespace, &name.name) {
                return Ok(Some(match relation {
                    Relation::Table(table) if table.change_stream.is_some() => {
                        return Err(wrong_kind(name, RelationKind::Table));
                    }
                    Relation::Table(table) | Relation::View(table) => RelationId::of_table(table),
                    Relation::Index(table, index) => RelationId::Index { table: table.oid, index: index.oid },
                    Relation::Sequence(sequence) => RelationId::Sequence(sequence.oid),
                }));
            }
        }
        Ok(None)
    }

    /// Works like [`Change::look_up`], for a relation that the client must own.
    pub(super) fn find(&self, name: &QualifiedName) -> SqlResult<Option<RelationId>> {
        self.look_up(name)?.map(|found| self.require_owner(found.definition()).map(|()| found)).transpose()
    }

    /// Returns the definition with this OID, as far as privileges concern it.
    pub(super) fn protected(&self, oid: u32) -> SqlResult<Protected<'_>> {
        Protected::definition(&self.schema, oid).ok_or_else(|| lacks(oid))
    }

    /// Fails unless the client owns a definition. Only an owner may keep writers waiting while the statement fails.
    pub(super) fn require_owner(&self, oid: u32) -> SqlResult<()> {
        self.state.rights.require_owner(&self.schema, self.protected(oid)?)?;
        self.executor.lock_after_failure(oid, self.mode);
        Ok(())
    }

    pub(super) fn require_privilege(&self, oid: u32, privilege: Privilege) -> SqlResult<()> {
        self.state.rights.require(&self.schema, self.protected(oid)?, privilege)
    }

    /// Finds a relation that the client need not own. If it is a table, the client needs a privilege on it.
    pub(super) fn require_with(&self, name: &QualifiedName, privilege: Privilege) -> SqlResult<RelationId> {
        let found = self.look_up(name)?.ok_or_else(|| self.missing_relation(name))?;
        if let RelationId::Table(oid) = found {
            self.require_privilege(oid, privilege)?;
            self.executor.lock_after_failure(oid, self.mode);
        }
        Ok(found)
    }

    fn missing_relation(&self, name: &QualifiedName) -> SqlError {
        self.missing_namespace(name).unwrap_or_else(|| undefined_relation(name).without_position())
    }

    /// Returns the error for a name whose namespace does not exist.
    pub(super) fn missing_namespace(&self, name: &QualifiedName) -> Option<SqlError> {
        let namespace = name.schema.as_deref()?;
        self.schema.namespace_oid(namespace).is_none().then(|| undefined_namespace(namespace))
    }

    pub(super) fn require(&self, name: &QualifiedName) -> SqlResult<RelationId> {
        self.find(name)?.ok_or_else(|| self.missing_relation(name))
    }

    pub(super) fn require_table(&self, name: &QualifiedName) -> SqlResult<Arc<Table>> {
        match self.require(name)? {
            RelationId::Table(oid) => self.table(oid),
            _ => Err(wrong_kind(name, RelationKind::Table)),
        }
    }

    /// Finds the relation of an `ALTER` statement. Returns `None` if the statement is skipped.
    pub(super) fn find_altered(
        &self,
        name: &QualifiedName,
        if_exists: bool,
    ) -> SqlResult<Option<RelationId>> {
        if if_exists && self.find(name)?.is_none() {
            self.inform(format!("relation \"{}\" does not exist, skipping", name.name));
            return Ok(None);
        }
        self.require(name).map(Some)
    }

    /// Stores the changed definitions, and drops the storage that no definition uses any more. Returns their OIDs.
    pub(super) fn save(&mut self) -> RunResult<Vec<u32>> {
        let old = &*self.state.schema;
        if old.database == self.schema.database
            && is_shared(&old.namespaces, &self.schema.namespaces)
            && is_shared(&old.tables, &self.schema.tables)
            && is_shared(&old.sequences, &self.schema.sequences)
            && is_shared(&old.types, &self.schema.types)
            && is_shared(&old.functions, &self.schema.functions)
        {
            return Ok(Vec::new());
        }
        for oid in tables_with_changed_references(old, &self.schema) {
            if let Some(table) = self.schema.tables.get_mut(&oid) {
                *table = Arc::new(Table::clone(table));
            }
        }
        let kept: BTreeSet<StorageId> = storages(&self.schema).collect();
        for storage in storages(old)
            .chain(std::mem::take(&mut self.created_storages))
            .filter(|storage| !kept.contains(storage))
        {
            self.executor.drop_storage(storage);
        }
        self.schema.version = self.state.entropy.u64();
        let changed =
            save_schema(&mut self.executor.transaction_mut(), old, &mut self.schema, self.executor.tier)?;
        if self.schema.stored_bytes > old.stored_bytes && changed.iter().any(|oid| is_temporary(*oid)) {
            self.executor.check_free_memory(self.schema.stored_bytes - old.stored_bytes)?;
        }
        changed.iter().try_for_each(|oid| self.require_types(*oid))?;
        Ok(changed)
    }

    /// Fails without `USAGE` on a type that a definition has begun to use. Such a use keeps the type's owner from dropping it.
    fn require_types(&self, oid: u32) -> SqlResult<()> {
        for used in used_by(&self.schema, oid).difference(&used_by(&self.state.schema, oid)) {
            if let Some(found) = self.schema.types.get(used) {
                self.state.rights.require(&self.schema, Protected::user_type(found), Privilege::Usage)?;
            }
        }
        Ok(())
    }
}

/// Returns the OIDs on which a definition depends. For a relation, returns only those of its column types.
fn used_by(schema: &DatabaseSchema, oid: u32) -> BTreeSet<u32> {
    let columns = schema.tables.get(&oid).into_iter().flat_map(|table| &table.columns);
    (columns.filter(|column| !column.is_dropped).filter_map(|column| column.declared().definition()))
        .chain(schema.types.get(&oid).into_iter().flat_map(|found| found.objects()))
        .chain(schema.functions.get(&oid).into_iter().flat_map(|found| found.objects()))
        .collect()
}

fn is_shared<T>(old: &BTreeMap<u32, Arc<T>>, new: &BTreeMap<u32, Arc<T>>) -> bool {
    old.len() == new.len() && old.values().zip(new.values()).all(|(old, new)| Arc::ptr_eq(old, new))
}

/// Returns both tables of each foreign key that was added or dropped, or one of whose tables has new storage.
/// A foreign key to a partitioned table counts once for each partition.
///
/// Their definitions are stored again. A concurrent writer of either table then conflicts, rather than miss
/// the foreign key or look for the other table's rows in the old storage.
fn tables_with_changed_references(old: &DatabaseSchema, new: &DatabaseSchema) -> BTreeSet<u32> {
    let references = |schema: &DatabaseSchema| {
        let mut references = BTreeSet::new();
        for table in schema.tables.values() {
            for key in &table.foreign_keys {
                let parents =
                    schema.tables.get(&key.parent).into_iter().flat_map(|own| schema.with_descendants(own));
                references.extend(
                    parents.map(|parent| ([table.oid, parent.oid], key.oid, table.storage, parent.storage)),
                );
            }
        }
        references
    };
    references(old).symmetric_difference(&references(new)).flat_map(|reference| reference.0).collect()
}

/// Lists the storage ids of all tables, indexes and sequences.
pub(super) fn storages(schema: &DatabaseSchema) -> impl Iterator<Item = StorageId> {
    let indexes = schema.tables.values().flat_map(|table| &table.indexes).filter_map(|index| index.storage);
    let sequences = schema.sequences.values().map(|sequence| sequence.storage);
    schema.tables.values().map(|table| table.storage).chain(indexes).chain(sequences)
}

fn lacks(oid: u32) -> SqlError {
    SqlError::internal(format!("the schema lacks object {oid}"))
}

pub(super) fn duplicate_type(name: &str) -> SqlError {
    SqlError::new(SqlState::DUPLICATE_OBJECT, format!("type \"{name}\" already exists"))
}

pub(super) fn undefined_namespace(name: &str) -> SqlError {
    let error = SqlError::new(SqlState::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"));
    if name != TOPIC_NAMESPACE {
        return error;
    }
    error.with_hint("This name stands for the topics, which take only INSERT and COPY FROM. Manage them with a client of Kafka.")
}

/// Returns the kind's name with its article.
pub(super) fn kind_with_article(kind: RelationKind) -> &'static str {
    match kind {
        RelationKind::Table => "a table",
        RelationKind::View => "a view",
        RelationKind::MaterializedView => "a materialized view",
        RelationKind::Index => "an index",
        RelationKind::Sequence => "a sequence",
    }
}

pub(super) fn wrong_kind(name: &QualifiedName, expected: RelationKind) -> SqlError {
    let message = format!("\"{}\" is not {}", name.name, kind_with_article(expected));
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
}
