//! Executes the steps that restore a keyspace, with the permissions of the client that sends them.

use std::sync::Arc;

use api::{
    Action, BatchRequest, CompletionFuture, Consistency, Keyspace, Principal, Resource, SYSTEM_KEYSPACES,
    Schema, SchemaChange, Store, future_of,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, Mutation, TableId};
use runtime::Entropy;

use super::{
    definitions::check_keyspace_name,
    levels, marker,
    row_parts::decode_part,
    step::{KeyspaceStep, KeyspaceStepOutcome},
};
use crate::{
    cql_error::CqlError,
    messages::{PendingRows, VirtualTables},
    planner::{self, BindScope},
    syntax::{self, Statement, TypeAlteration},
    table_metadata::{TableMetadata, TableMetadataCache},
};

/// Number of batches that a step writes at the same time.
const CONCURRENT_BATCHES: usize = 32;
/// Size above which a part is written at once at the level `QUORUM`, in bytes. Such a part is one large cell. The
/// slowest owner may need too long for the cell, and a second write would only add to the load.
const LARGE_PART_BYTES: usize = 2 << 20;

/// Executes an encoded [`KeyspaceStep`] of the restoration with the random id `id`, which creates the keyspace `name`.
///
/// # Errors
/// `Invalid`, `PermissionDenied`, `AlreadyExists` or `NotFound` if the step is refused. After other errors, repeating
/// the step may succeed.
pub async fn execute_keyspace_step(
    store: &Store,
    principal: &Principal,
    entropy: &Entropy,
    (name, id): (&str, u128),
    encoded: &Bytes,
) -> Result<KeyspaceStepOutcome, Error> {
    let step = KeyspaceStep::decode(encoded).map_err(|error| Error::invalid(error.to_string()))?;
    check_keyspace_name(name)?;
    store.catalog_barrier().await?;
    let (restoration, schema) = (Restoration { store, principal, name, id }, store.catalog.schema());
    match step {
        KeyspaceStep::Check => restoration.check(&schema)?,
        KeyspaceStep::Begin { statement, copies } => restoration.begin(schema, &statement, copies).await?,
        KeyspaceStep::Define(statement) => restoration.define(&schema, &statement, entropy).await?,
        KeyspaceStep::WriteRows { table, part } => restoration.write_rows(&schema, &table, part).await?,
        KeyspaceStep::Finish => restoration.finish(&schema).await?,
        KeyspaceStep::Cancel => restoration.cancel(&schema).await?,
        KeyspaceStep::InspectIndex(index) => return restoration.inspect_index(&schema, &index),
    }
    Ok(KeyspaceStepOutcome::Done)
}

/// The restoration to which a step belongs.
struct Restoration<'a> {
    store: &'a Store,
    principal: &'a Principal,
    /// Name of the new keyspace.
    name: &'a str,
    id: u128,
}

impl Restoration<'_> {
    fn check(&self, schema: &Schema) -> Result<(), Error> {
        let (name, authorizer) = (self.name.to_owned(), &self.store.authorizer);
        let creation = SchemaChange::CreateKeyspace { name, replication: [].into(), durable_writes: true };
        authorizer.check_change(self.principal, &creation)?;
        match schema.keyspaces.get(self.name).map(|keyspace| marker::restoration_of(keyspace)) {
            None => Ok(()),
            Some(None) => Err(self.name_taken()),
            Some(Some(_)) => authorizer.check_change(self.principal, &self.removal()),
        }
    }

    async fn begin(&self, mut schema: Arc<Schema>, statement: &str, copies: u32) -> Result<(), Error> {
        let cannot_place = |why: String| {
            Error::invalid(format!(
                "the running cluster cannot store the keyspace with its replication: {why}"
            ))
        };
        let statement = syntax::parse(statement).map_err(invalid)?.statement;
        let creation =
            self.plan(&statement, &Schema::default()).map_err(|error| cannot_place(error.to_string()))?;
        let (creation, replication) = match &creation {
            Some(creation @ SchemaChange::CreateKeyspace { name, replication, .. }) if name == self.name => {
                (creation, replication)
            }
            _ => return Err(self.foreign_statement()),
        };
        let existing = schema.keyspaces.get(self.name).cloned();
        match existing.as_deref().map(|keyspace| (keyspace, marker::restoration_of(keyspace))) {
            None => schema = self.change(creation.clone(), &schema).await?,
            Some((_, Some(id))) if id == self.id => {}
            Some((_, Some(_))) => {
                schema = self.change(self.removal(), &schema).await?;
                schema = self.change(creation.clone(), &schema).await?;
            }
            // An earlier attempt at this step has created the keyspace, but not the marker.
            Some((empty, None))
                if empty.tables.is_empty() && empty.types.is_empty() && empty.replication == *replication => {
            }
            Some((_, None)) => return Err(self.name_taken()),
        }
        if self.own_keyspace(&schema).is_err() {
            schema = self.change(marker::creation(self.name, self.id), &schema).await?;
        }
        match levels::owners_of(&self.own_keyspace(&schema)?.ring).present {
            placed if placed < copies => Err(cannot_place(format!(
                "each row had {copies} copies, but there are only nodes for {placed}"
            ))),
            _ => Ok(()),
        }
    }

    async fn define(&self, schema: &Schema, statement: &str, entropy: &Entropy) -> Result<(), Error> {
        self.own_keyspace(schema)?;
        let mut statement = syntax::parse(statement).map_err(invalid)?.statement;
        // The step may be a repetition.
        match &mut statement {
            Statement::CreateType { if_not_exists, .. }
            | Statement::AlterType { alteration: TypeAlteration::Add { if_not_exists, .. }, .. } => {
                *if_not_exists = true;
            }
            Statement::CreateTable(create) => create.if_not_exists = true,
            Statement::CreateIndex(create) => create.if_not_exists = true,
            _ => return Err(self.foreign_statement()),
        }
        let Some(mut change) = self.plan(&statement, schema).map_err(invalid)? else { return Ok(()) };
        match &mut change {
            SchemaChange::CreateTable(table) if table.keyspace == self.name => table.uuid = entropy.uuid(),
            SchemaChange::CreateType { keyspace, .. }
            | SchemaChange::AlterType { keyspace, .. }
            | SchemaChange::CreateIndex { keyspace, .. }
                if keyspace == self.name => {}
            _ => return Err(self.foreign_statement()),
        }
        self.change(change, schema).await.map(drop)
    }

    async fn write_rows(&self, schema: &Schema, table: &str, part: Bytes) -> Result<(), Error> {
        let keyspace = self.own_keyspace(schema)?;
        let missing = || Error::not_found(format!("the keyspace {} lacks a table", self.name));
        let table = keyspace.tables.get(table).ok_or_else(missing)?;
        let (metadata, id) = (TableMetadata::of(keyspace, table).map_err(invalid)?, table.id);
        let is_large = part.len() > LARGE_PART_BYTES;
        let decoded = runtime::compute::spawn(move || decode_part(&metadata, id, &part)).await;
        let batches = decoded.map_err(|_| Error::bug("the rows could not be checked"))??;
        let owners = levels::owners_of(&keyspace.ring);
        let strongest = levels::strongest(&[owners]).unwrap_or(Consistency::One);
        let required = |level: Consistency| level.required(owners.replication_factor);
        let level =
            if required(Consistency::Quorum) < required(strongest) { Consistency::Quorum } else { strongest };
        // If all owners have the rows, clients find them at every level as soon as the command has ended.
        let tries_all = level != strongest && !is_large;
        for batches in batches.chunks(CONCURRENT_BATCHES) {
            if !tries_all || self.write_all(id, batches, strongest).await.is_err() {
                self.write_all(id, batches, level).await?;
            }
        }
        Ok(())
    }

    /// Writes batches at the same time. Returns when all of them are answered.
    async fn write_all(
        &self,
        table: TableId,
        batches: &[Vec<Mutation>],
        level: Consistency,
    ) -> Result<(), Error> {
        let begin = |mutations: &Vec<Mutation>| -> Result<CompletionFuture<()>, Error> {
            let permit =
                self.store.authorizer.authorize(self.principal, Action::Write, Resource::Table(table))?;
            let batch = BatchRequest { mutations: mutations.clone(), consistency: level, is_atomic: false };
            let written = future_of(|done| self.store.tables.write_batch(vec![permit], batch, done));
            Ok(written)
        };
        let mut outcome = Ok(());
        for written in batches.iter().map(begin).collect::<Result<Vec<_>, _>>()? {
            outcome = outcome.and(written.await);
        }
        outcome
    }

    async fn finish(&self, schema: &Schema) -> Result<(), Error> {
        // The step may be a repetition.
        if schema.keyspaces.get(self.name).is_some_and(|keyspace| marker::restoration_of(keyspace).is_none())
        {
            return Ok(());
        }
        self.own_keyspace(schema)?;
        self.change(marker::removal(self.name), schema).await.map(drop)
    }

    async fn cancel(&self, schema: &Schema) -> Result<(), Error> {
        match self.own_keyspace(schema) {
            Ok(_) => self.change(self.removal(), schema).await.map(drop),
            Err(_) => Ok(()),
        }
    }

    fn inspect_index(&self, schema: &Schema, name: &str) -> Result<KeyspaceStepOutcome, Error> {
        let dropped = || Error::not_found(format!("an index of the keyspace {} was dropped", self.name));
        let keyspace = schema.keyspaces.get(self.name).ok_or_else(dropped)?;
        let mut indexes = keyspace.tables.values().flat_map(|table| &table.indexes);
        let index = indexes.find(|index| index.name == name).ok_or_else(dropped)?;
        let cluster = self.store.catalog.cluster();
        let mut builders = keyspace.ring.regions.keys().filter(|node| !index.built_on.contains(node));
        Ok(match index.is_ready {
            true => KeyspaceStepOutcome::Done,
            false if builders.any(|node| cluster.is_live(*node)) => KeyspaceStepOutcome::IndexBuilding,
            false => KeyspaceStepOutcome::IndexWaitsForNode,
        })
    }

    /// Returns the keyspace if this restoration has created and not finished it.
    fn own_keyspace<'s>(&self, schema: &'s Schema) -> Result<&'s Keyspace, Error> {
        match schema.keyspaces.get(self.name) {
            Some(keyspace) if marker::restoration_of(keyspace) == Some(self.id) => Ok(keyspace),
            _ => Err(Error::not_found(format!(
                "a client has dropped the unfinished keyspace {}, or another restore has replaced it",
                self.name
            ))),
        }
    }

    fn plan(&self, statement: &Statement, schema: &Schema) -> Result<Option<SchemaChange>, CqlError> {
        let scope = BindScope {
            schema,
            metadata_cache: &TableMetadataCache::default(),
            cluster: &self.store.catalog.cluster(),
            virtual_tables: &SystemKeyspaces,
            keyspace: None,
        };
        Ok(planner::plan_schema_change(statement, &scope)?.change)
    }

    /// Makes a change that was planned on `schema`, and returns the new schema.
    async fn change(&self, change: SchemaChange, schema: &Schema) -> Result<Arc<Schema>, Error> {
        let permit = self.store.authorizer.authorize_change(self.principal, &change)?;
        let changed = future_of(|done| self.store.catalog.change_schema(permit, change, schema, done));
        changed.await.map_err(|error| match error.kind {
            // Another change came first, perhaps an earlier attempt at this step. The next attempt sees that change.
            ErrorKind::Conflict | ErrorKind::AlreadyExists | ErrorKind::NotFound => {
                Error::busy(error.message)
            }
            _ => error,
        })
    }

    fn removal(&self) -> SchemaChange {
        SchemaChange::DropKeyspace { name: self.name.to_owned() }
    }

    fn name_taken(&self) -> Error {
        Error::already_exists(format!(
            "the keyspace {} already exists; choose another name, or drop it",
            self.name
        ))
    }

    fn foreign_statement(&self) -> Error {
        Error::invalid(format!("the statement does not define the keyspace {} or a part of it", self.name))
    }
}

fn invalid(error: CqlError) -> Error {
    Error::invalid(error.to_string())
}

/// Tells the planner the names of the system keyspaces. Definitions need no system tables, and only a node with a
/// listener for CQL has them.
struct SystemKeyspaces;

impl VirtualTables for SystemKeyspaces {
    fn has_keyspace(&self, keyspace: &str) -> bool {
        SYSTEM_KEYSPACES.contains(&keyspace)
    }

    fn keyspaces(&self) -> Vec<Keyspace> {
        Vec::new()
    }

    fn table(&self, _: &str, _: &str) -> Option<Arc<TableMetadata>> {
        None
    }

    fn rows<'a>(&'a self, _: &'a TableMetadata, _: Option<&'a [Bytes]>) -> PendingRows<'a> {
        Box::pin(std::future::ready(Ok(Vec::new())))
    }
}
