//! Converts a parsed statement to an execution plan: resolves names, determines the types of bind markers and literals,
//! and checks the rules of CQL.
//!
//! A plan depends on the schema, but not on the values that the client sends with each execution. Therefore a prepared
//! statement is planned again only after a change of keyspaces, tables or types ([`Schema::definitions_epoch`]). Bind
//! markers and function calls are represented by [`Value`]s in the plan, which the executor evaluates at each
//! execution.
//!
//! Statements that change the schema, roles or permissions are planned only when they are executed. Their plan must be
//! based on the current schema, and this node may have to get that from the other nodes first.

mod access;
mod ddl;
mod functions;
mod options;
mod part_term;
mod row_selection;
mod select;
mod value;
mod where_clause;
mod write;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{Cluster, Schema, SchemaChange};

use self::value::MarkerBinder;
pub(crate) use self::{
    access::{AccessChangePlan, AccessListPlan, plan_change as plan_access_change},
    ddl::{check_keyspace_name, dropped_type, needed_without_change, plan_change as plan_schema_change},
    functions::{AggregateState, EvaluationContext, call as function_call},
    options::{MAX_TTL_SECONDS, TableOptions},
    row_selection::{
        ClusteringPlan, IndexPlan, KeyValues, PartitionPlan, Predicate, RangeBound, RangePlan, TokenPlan,
    },
    select::{Grouping, NearestPlan, SelectPlan, SelectedColumn},
    value::{Evaluated, InList, Value, evaluate, evaluate_list, evaluate_tuples},
    where_clause::NEEDS_ALLOW_FILTERING,
    write::{BatchPlan, CellOperation, ColumnCondition, ColumnPart, WriteCondition, WriteEffect, WritePlan},
};
use crate::{
    cql_error::CqlError,
    messages::{MarkerMetadata, ResultMetadata, VirtualTables},
    syntax::{Describe, Parsed, Statement, TableName, TypeExpr},
    table_metadata::{TableMetadata, TableMetadataCache},
    types::CqlType,
};

/// The definitions that are needed to plan a statement.
pub(crate) struct BindScope<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) metadata_cache: &'a TableMetadataCache,
    pub(crate) cluster: &'a Cluster,
    pub(crate) virtual_tables: &'a dyn VirtualTables,
    /// Keyspace that the client has selected with `USE`.
    pub(crate) keyspace: Option<&'a str>,
}

#[derive(Clone, Debug)]
pub(crate) enum StatementPlan {
    Use(String),
    /// A DESCRIBE statement. The executor looks up the names in it at each execution.
    Describe(Describe),
    /// A schema change or a TRUNCATE. [`plan_schema_change`] plans it at each execution.
    ChangeSchema,
    Modify(Arc<WritePlan>),
    Batch(Arc<BatchPlan>),
    Select(Arc<SelectPlan>),
    /// A change of roles or permissions. [`plan_access_change`] plans it at each execution.
    ChangeAccess,
    ListAccess(AccessListPlan),
}

#[derive(Clone, Debug)]
pub(crate) struct SchemaChangePlan {
    /// The schema change. `None` if nothing must be changed, because of `IF EXISTS` or `IF NOT EXISTS`.
    pub(crate) change: Option<SchemaChange>,
    /// True if the statement has `IF EXISTS` or `IF NOT EXISTS`. Such a statement succeeds even if another client makes
    /// the same change first.
    pub(crate) if_exists: bool,
    pub(crate) warnings: Vec<String>,
}

/// An execution plan, together with the metadata that the client receives for the statement.
#[derive(Clone, Debug)]
pub(crate) struct BoundStatement {
    pub(crate) plan: StatementPlan,
    pub(crate) markers: MarkerMetadata,
    /// Metadata of the result. `None` for statements that return no rows, and for conditional writes, whose result
    /// columns depend on the outcome.
    pub(crate) result: Option<Arc<ResultMetadata>>,
}

/// Name of the result column of SELECT JSON, and of the bind marker of INSERT JSON.
const JSON_COLUMN: &str = "[json]";

/// Maximum number of bind markers in a statement. The protocol has 16 bits for the number of values.
const MAX_MARKERS: usize = u16::MAX as usize;

/// Plans a statement.
///
/// # Errors
/// Fails if the statement violates a rule of CQL or uses an unsupported feature.
pub(crate) fn bind(parsed: &Parsed, scope: &BindScope<'_>) -> Result<BoundStatement, CqlError> {
    if parsed.marker_count > MAX_MARKERS {
        return Err(CqlError::Invalid(format!(
            "Too many markers(?). {} markers exceed the allowed maximum of {MAX_MARKERS}",
            parsed.marker_count
        )));
    }
    let mut marker_binder = MarkerBinder::new(parsed.marker_count);
    let (plan, metadata) = match &parsed.statement {
        Statement::Use(keyspace) => {
            scope.require_keyspace(keyspace)?;
            (StatementPlan::Use(keyspace.clone()), None)
        }
        Statement::Describe(describe) => (StatementPlan::Describe(describe.clone()), None),
        Statement::CreateKeyspace { .. }
        | Statement::AlterKeyspace { .. }
        | Statement::DropKeyspace { .. }
        | Statement::CreateTable(_)
        | Statement::AlterTable { .. }
        | Statement::DropTable { .. }
        | Statement::CreateType { .. }
        | Statement::AlterType { .. }
        | Statement::DropType { .. }
        | Statement::CreateIndex(_)
        | Statement::DropIndex { .. }
        | Statement::Truncate(_) => {
            if parsed.marker_count > 0 {
                return Err(CqlError::invalid("Bind variables are not supported in definition statements"));
            }
            (StatementPlan::ChangeSchema, None)
        }
        Statement::Insert(_) | Statement::InsertJson(_) | Statement::Update(_) | Statement::Delete(_) => {
            write::bind(&parsed.statement, scope, &mut marker_binder)?
        }
        Statement::Batch(batch) => write::batch(batch, scope, &mut marker_binder)?,
        Statement::Select(select) => select::bind(select, scope, &mut marker_binder)?,
        Statement::Access(access) => (access::bind(access, scope)?, None),
    };
    let result = match &plan {
        StatementPlan::Select(select) => Some(select.result.clone()),
        _ => None,
    };
    Ok(BoundStatement { plan, markers: marker_binder.finish(metadata.as_deref())?, result })
}

/// Returns the first item that is equal to an earlier item.
fn first_duplicate<T: Copy + Ord>(items: impl IntoIterator<Item = T>) -> Option<T> {
    let mut seen = BTreeSet::new();
    items.into_iter().find(|item| !seen.insert(*item))
}

impl BindScope<'_> {
    /// Returns the keyspace and the name of a table. If the statement does not name a keyspace, the current keyspace of
    /// the connection is used.
    fn resolve<'n>(&'n self, table: &'n TableName) -> Result<(&'n str, &'n str), CqlError> {
        match table.keyspace.as_deref().or(self.keyspace) {
            Some(keyspace) => Ok((keyspace, &table.name)),
            None => Err(CqlError::invalid(
                "No keyspace has been specified. USE a keyspace, or explicitly specify keyspace.tablename",
            )),
        }
    }

    /// Returns the metadata of the table that a statement reads or writes.
    fn table_metadata(&self, table: &TableName) -> Result<Arc<TableMetadata>, CqlError> {
        let (keyspace, name) = self.resolve(table)?;
        if let Some(keyspace) = self.schema.keyspaces.get(keyspace)
            && let Some(table) = keyspace.tables.get(name)
        {
            return self.metadata_cache.get(self.schema.definitions_epoch, keyspace, table);
        }
        if let Some(metadata) = self.virtual_tables.table(keyspace, name) {
            return Ok(metadata);
        }
        if !self.schema.keyspaces.contains_key(keyspace) && !self.virtual_tables.has_keyspace(keyspace) {
            return Err(CqlError::Invalid(format!("keyspace {keyspace} does not exist")));
        }
        Err(CqlError::Invalid(format!("table {name} does not exist")))
    }

    /// Converts a parsed data type, and fills in the user-defined types of `keyspace` that it refers to.
    ///
    /// # Errors
    /// Fails if the data type is invalid, or refers to a type that does not exist in `keyspace`.
    pub(crate) fn resolve_type(&self, keyspace: &str, ty: &TypeExpr) -> Result<CqlType, CqlError> {
        let none = BTreeMap::new();
        let types = self.schema.keyspaces.get(keyspace).map_or(&none, |keyspace| &keyspace.types);
        CqlType::from_expr(ty)?.with_user_types(keyspace, types)
    }

    fn require_keyspace(&self, keyspace: &str) -> Result<(), CqlError> {
        if self.schema.keyspaces.contains_key(keyspace) || self.virtual_tables.has_keyspace(keyspace) {
            Ok(())
        } else {
            Err(CqlError::Invalid(format!("Keyspace '{keyspace}' does not exist")))
        }
    }

    /// Returns an error if `keyspace` is a keyspace of system tables, which clients must not change.
    fn reject_system(&self, keyspace: &str) -> Result<(), CqlError> {
        if self.virtual_tables.has_keyspace(keyspace) {
            Err(CqlError::Unauthorized(format!("{keyspace} keyspace is not user-modifiable.")))
        } else {
            Ok(())
        }
    }
}
