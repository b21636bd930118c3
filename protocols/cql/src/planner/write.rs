//! Plans INSERT, UPDATE and DELETE statements, and batches of them.
//!
//! A statement that changes and compares only static columns concerns a whole partition, so it needs no clustering key.

mod batch_plan;
mod column_change;
mod condition;
mod insert_json;

use std::{collections::BTreeSet, sync::Arc};

use core_types::TableId;

pub(crate) use self::{
    batch_plan::BatchPlan,
    column_change::{CellOperation, ColumnWrite},
    condition::{ColumnCondition, ColumnPart, WriteCondition},
};
use super::{
    BindScope, StatementPlan, Value,
    row_selection::{ClusteringPlan, KeyValues},
    value::{InList, MarkerBinder},
    where_clause::{GatheredRelations, gather_for_write},
};
use crate::{
    cql_error::CqlError,
    syntax::{Delete, Insert, Statement, TableName, Term, Update, Using},
    table_metadata::TableMetadata,
    types::CqlType,
};

pub(super) use self::batch_plan::batch;

/// The plan of an INSERT, UPDATE or DELETE.
#[derive(Clone, Debug)]
pub(crate) struct WritePlan {
    pub(crate) table: Arc<TableMetadata>,
    pub(crate) table_id: TableId,
    /// Possible values of each partition key column.
    pub(crate) keys: Vec<KeyValues>,
    /// The rows to change. Empty if the statement concerns only static columns, or the whole partition.
    pub(crate) clustering: ClusteringPlan,
    pub(crate) effect: WriteEffect,
    pub(crate) timestamp: Option<Value>,
    pub(crate) ttl: Option<Value>,
    pub(crate) write_condition: WriteCondition,
    /// Indexes of the list columns whose stored values are needed, because the statement refers to elements by their
    /// position or value.
    pub(crate) lists_to_read: Vec<usize>,
}

/// The change that a statement makes to its rows.
#[derive(Clone, Debug)]
pub(crate) enum WriteEffect {
    /// Changes columns. If `marker` is true, the statement also writes a row marker, as every INSERT does unless it
    /// writes only static columns. A row with a row marker exists even if all its cells are null.
    Write { marker: bool, cells: Vec<ColumnWrite> },
    /// Deletes whole rows, or the whole partition if [`WritePlan::clustering`] is empty.
    DeleteRows,
}

impl WritePlan {
    /// Returns true if the statement is a DELETE, of rows or of cells.
    pub(crate) fn only_deletes(&self) -> bool {
        use CellOperation::{Delete, DeleteElement, DeleteField};
        match &self.effect {
            WriteEffect::DeleteRows => true,
            WriteEffect::Write { marker, cells } => {
                !marker
                    && cells
                        .iter()
                        .all(|cell| matches!(cell.operation, Delete | DeleteElement(_) | DeleteField(_)))
            }
        }
    }

    /// Returns true if the statement has an IF clause.
    pub(crate) fn is_conditional(&self) -> bool {
        !matches!(self.write_condition, WriteCondition::None)
    }

    /// Returns true if the statement adds to counters. Deletions of counters are ordinary writes.
    pub(crate) fn adds_to_counters(&self) -> bool {
        self.table.is_counter
            && self.column_writes().iter().any(|write| matches!(write.operation, CellOperation::Add { .. }))
    }

    pub(crate) fn writes_static_columns(&self) -> bool {
        self.column_writes().iter().any(|write| self.table.is_static(write.column))
    }

    /// Returns true if the statement concerns rows, and not only the static columns of a partition.
    pub(crate) fn concerns_rows(&self) -> bool {
        self.table.clustering_len == 0 || !self.clustering.has_all_rows()
    }

    /// Returns true if the WHERE clause has an IN relation on the partition key.
    pub(crate) fn has_several_partitions(&self) -> bool {
        self.keys.iter().any(KeyValues::has_several)
    }

    /// Returns true if the WHERE clause has an IN relation on clustering columns.
    pub(crate) fn has_several_rows(&self) -> bool {
        self.clustering.prefix.iter().any(KeyValues::has_several)
    }

    /// Returns Cassandra's error for an IN relation on clustering columns, where conditional writes do not allow it.
    pub(crate) fn several_rows_error(&self) -> CqlError {
        CqlError::Invalid(format!(
            "IN on the clustering key columns is not supported with conditional {}",
            self.kind_of_change()
        ))
    }

    fn column_writes(&self) -> &[ColumnWrite] {
        match &self.effect {
            WriteEffect::Write { cells, .. } => cells,
            WriteEffect::DeleteRows => &[],
        }
    }

    /// Returns the word that Cassandra's error messages use for the statement.
    fn kind_of_change(&self) -> &'static str {
        let is_deletion = |write: &ColumnWrite| {
            matches!(
                write.operation,
                CellOperation::Delete | CellOperation::DeleteElement(_) | CellOperation::DeleteField(_)
            )
        };
        if self.column_writes().iter().all(is_deletion) { "deletions" } else { "updates" }
    }
}

type Planned = Result<(StatementPlan, Option<Arc<TableMetadata>>), CqlError>;

/// Plans an INSERT, UPDATE or DELETE that is not part of a batch. Records the markers from which drivers compute the
/// partition key.
pub(super) fn bind(
    statement: &Statement,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Planned {
    let write_plan = plan_write(statement, scope, marker_binder)?;
    marker_binder.route_by(write_plan.keys.iter().map(marker_of));
    let metadata = write_plan.table.clone();
    Ok((StatementPlan::Modify(Arc::new(write_plan)), Some(metadata)))
}

/// Plans an INSERT, UPDATE or DELETE. Fails for all other statements, which cannot be part of a batch.
fn plan_write(
    statement: &Statement,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Result<WritePlan, CqlError> {
    match statement {
        Statement::Insert(insert) => plan_insert(insert, scope, marker_binder),
        Statement::InsertJson(insert) => insert_json::plan(insert, scope, marker_binder),
        Statement::Update(update) => plan_update(update, scope, marker_binder),
        Statement::Delete(delete) => plan_delete(delete, scope, marker_binder),
        _ => Err(BatchPlan::wrong_statement()),
    }
}

fn plan_insert(
    insert: &Insert,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Result<WritePlan, CqlError> {
    let (metadata, table) = target_of_insert(&insert.table, scope)?;
    marker_binder.table = Some(metadata.clone());
    if insert.columns.len() != insert.values.len() {
        return Err(CqlError::invalid("Unmatched column names/values"));
    }
    let mut values: Vec<Option<Value>> = vec![None; metadata.columns.len()];
    for (name, term) in insert.columns.iter().zip(&insert.values) {
        let index = metadata.column(name)?;
        if values[index].is_some() {
            return Err(CqlError::invalid("The column names contains duplicates"));
        }
        values[index] = Some(marker_binder.column_value(term, &metadata.columns[index])?);
    }
    insert_of_values(metadata, table, values, &insert.using, insert.if_not_exists, marker_binder)
}

/// Returns the table to which an INSERT writes. Fails for system tables and counter tables.
fn target_of_insert(
    name: &TableName,
    scope: &BindScope<'_>,
) -> Result<(Arc<TableMetadata>, TableId), CqlError> {
    let (metadata, table) = target(name, scope)?;
    if metadata.is_counter {
        return Err(CqlError::invalid(
            "INSERT statements are not allowed on counter tables, use UPDATE instead",
        ));
    }
    Ok((metadata, table))
}

/// Plans an INSERT of these values. `values` has an element for each column of the table, which is `None` if the
/// statement does not write the column.
fn insert_of_values(
    metadata: Arc<TableMetadata>,
    table: TableId,
    mut values: Vec<Option<Value>>,
    using_clause: &Using,
    if_not_exists: bool,
    marker_binder: &mut MarkerBinder,
) -> Result<WritePlan, CqlError> {
    let missing = |range: std::ops::Range<usize>| -> Vec<&str> {
        range.filter(|index| values[*index].is_none()).map(|index| &*metadata.columns[index].name).collect()
    };
    let absent = missing(0..metadata.partition_len);
    if !absent.is_empty() {
        return Err(CqlError::Invalid(format!(
            "Some partition key parts are missing: {}",
            absent.join(", ")
        )));
    }
    let absent = missing(metadata.partition_len..metadata.key_len());
    let mut written = (metadata.key_len()..metadata.columns.len()).filter(|index| values[*index].is_some());
    // An INSERT may omit all clustering columns if it writes static columns and no regular columns.
    let has_no_row = metadata.clustering_len > 0
        && absent.len() == metadata.clustering_len
        && written.next().is_some_and(|first| metadata.is_static(first))
        && written.all(|index| metadata.is_static(index));
    if !absent.is_empty() && !has_no_row {
        return Err(CqlError::Invalid(format!("Some clustering keys are missing: {}", absent.join(", "))));
    }
    let mut key: Vec<KeyValues> =
        values[..metadata.key_len()].iter_mut().filter_map(Option::take).map(KeyValues::One).collect();
    let prefix = key.split_off(metadata.partition_len);
    let write = |(column, value): (usize, Option<Value>)| {
        Some(ColumnWrite { column, operation: CellOperation::Set(value?) })
    };
    let cells = values.into_iter().enumerate().filter_map(write).collect();
    let (timestamp, ttl) = using(&using_clause.timestamp, &using_clause.ttl, marker_binder)?;
    checked(WritePlan {
        table_id: table,
        keys: key,
        clustering: ClusteringPlan { prefix, range: None },
        effect: WriteEffect::Write { marker: !has_no_row, cells },
        timestamp,
        ttl,
        write_condition: if if_not_exists { WriteCondition::NotExists } else { WriteCondition::None },
        lists_to_read: Vec::new(),
        table: metadata,
    })
}

fn plan_update(
    update: &Update,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Result<WritePlan, CqlError> {
    let (metadata, table) = target(&update.table, scope)?;
    marker_binder.table = Some(metadata.clone());
    let (timestamp, ttl) = using(&update.using.timestamp, &update.using.ttl, marker_binder)?;
    let write_condition = condition::plan(&update.condition, &metadata, marker_binder)?;
    let is_conditional = !matches!(write_condition, WriteCondition::None);
    let mut cells = Vec::with_capacity(update.assignments.len());
    for assignment in &update.assignments {
        let index = metadata.column(&assignment.column)?;
        let column = &metadata.columns[index];
        if column.is_key() {
            return Err(CqlError::Invalid(format!("PRIMARY KEY part {} found in SET part", column.name)));
        }
        let (access, change) = (&assignment.access, &assignment.change);
        let operation = column_change::assignment(column, access, change, is_conditional, marker_binder)?;
        cells.push(ColumnWrite { column: index, operation });
    }
    let gathered = gather_for_write(&update.relations, &metadata, marker_binder)?;
    let keys = gathered.whole_partition_key("UPDATE")?;
    let clustering = match concerns_only_static_columns(&cells, &write_condition, &metadata) {
        true => no_rows(&gathered, "UPDATE")?,
        false => whole_rows(&gathered, &metadata, "UPDATE")?,
    };
    reject_other_columns(&gathered)?;
    checked(WritePlan {
        table_id: table,
        keys,
        clustering,
        effect: WriteEffect::Write { marker: false, cells },
        timestamp,
        ttl,
        write_condition,
        lists_to_read: Vec::new(),
        table: metadata.clone(),
    })
}

fn plan_delete(
    delete: &Delete,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Result<WritePlan, CqlError> {
    let (metadata, table) = target(&delete.table, scope)?;
    marker_binder.table = Some(metadata.clone());
    let (timestamp, _) = using(&delete.timestamp, &None, marker_binder)?;
    let write_condition = condition::plan(&delete.condition, &metadata, marker_binder)?;
    let mut cells = Vec::with_capacity(delete.targets.len());
    for target in &delete.targets {
        let index = metadata.column(&target.column)?;
        let column = &metadata.columns[index];
        if column.is_key() {
            return Err(CqlError::Invalid(format!(
                "Invalid identifier {} for deletion (should not be a PRIMARY KEY part)",
                column.name
            )));
        }
        let operation = column_change::deletion(column, &target.access, marker_binder)?;
        cells.push(ColumnWrite { column: index, operation });
    }
    let gathered = gather_for_write(&delete.relations, &metadata, marker_binder)?;
    let keys = gathered.whole_partition_key("DELETE")?;
    let clustering = match concerns_only_static_columns(&cells, &write_condition, &metadata) {
        true => no_rows(&gathered, "DELETE")?,
        false => {
            let (clustering, rejection) = gathered.clustering();
            if let Some(rejection) = rejection {
                return Err(CqlError::Invalid(rejection));
            }
            check_deleted_rows(&clustering, &cells, &write_condition, &metadata)?;
            clustering
        }
    };
    reject_other_columns(&gathered)?;
    let effect = match cells.is_empty() {
        true => WriteEffect::DeleteRows,
        false => WriteEffect::Write { marker: false, cells },
    };
    checked(WritePlan {
        table_id: table,
        keys,
        clustering,
        effect,
        timestamp,
        ttl: None,
        write_condition,
        lists_to_read: Vec::new(),
        table: metadata.clone(),
    })
}

/// Checks that a DELETE selects single rows if it deletes or compares columns of rows.
fn check_deleted_rows(
    clustering: &ClusteringPlan,
    cells: &[ColumnWrite],
    write_condition: &WriteCondition,
    metadata: &TableMetadata,
) -> Result<(), CqlError> {
    if clustering.range.is_none() && clustering.prefix_width() == metadata.clustering_len {
        return Ok(());
    }
    let deletes_regular = cells.is_empty() || cells.iter().any(|write| !metadata.is_static(write.column));
    if !matches!(write_condition, WriteCondition::None) {
        let purpose = match deletes_regular {
            true => "delete non static columns",
            false => "use IF condition on non static columns",
        };
        return Err(CqlError::Invalid(format!(
            "DELETE statements must restrict all PRIMARY KEY columns with equality relations in order to {purpose}"
        )));
    }
    if cells.is_empty() {
        return Ok(());
    }
    Err(CqlError::invalid("Range deletions are not supported for specific columns"))
}

/// Returns true if a statement changes and compares only static columns. `cells` is empty if the statement deletes
/// whole rows.
fn concerns_only_static_columns(
    cells: &[ColumnWrite],
    write_condition: &WriteCondition,
    metadata: &TableMetadata,
) -> bool {
    let mut columns = cells.iter().map(|write| write.column).chain(write_condition.columns());
    !cells.is_empty() && columns.all(|index| metadata.is_static(index))
}

/// Returns the table to which a statement writes. Fails for system tables.
fn target(name: &TableName, scope: &BindScope<'_>) -> Result<(Arc<TableMetadata>, TableId), CqlError> {
    let metadata = scope.table_metadata(name)?;
    match metadata.id {
        Some(id) => Ok((metadata, id)),
        None => {
            scope.reject_system(&metadata.keyspace)?;
            Err(CqlError::Unauthorized(format!("{} keyspace is not user-modifiable.", metadata.keyspace)))
        }
    }
}

fn using(
    timestamp: &Option<Term>,
    ttl: &Option<Term>,
    marker_binder: &mut MarkerBinder,
) -> Result<(Option<Value>, Option<Value>), CqlError> {
    let timestamp = timestamp
        .as_ref()
        .map(|term| marker_binder.value(term, "[timestamp]", &CqlType::BIGINT))
        .transpose()?;
    let ttl = ttl.as_ref().map(|term| marker_binder.value(term, "[ttl]", &CqlType::INT)).transpose()?;
    Ok((timestamp, ttl))
}

/// Returns the clustering plan of a statement that concerns only static columns. Fails if the WHERE clause restricts
/// clustering columns, because such a statement is probably a mistake.
fn no_rows(gathered: &GatheredRelations<'_>, verb: &str) -> Result<ClusteringPlan, CqlError> {
    let (clustering, rejection) = gathered.clustering();
    if clustering.has_all_rows() && rejection.is_none() {
        return Ok(ClusteringPlan::default());
    }
    Err(CqlError::Invalid(format!(
        "Invalid restrictions on clustering columns since the {verb} statement modifies only static columns"
    )))
}

/// Plans which rows an UPDATE changes. Fails unless every clustering column is restricted by `=` or IN.
fn whole_rows(
    gathered: &GatheredRelations<'_>,
    metadata: &TableMetadata,
    verb: &str,
) -> Result<ClusteringPlan, CqlError> {
    let (clustering, _) = gathered.clustering();
    if clustering.range.is_some() {
        return Err(CqlError::Invalid(format!(
            "Slice restrictions are not supported on the clustering columns in {verb} statements"
        )));
    }
    let given = clustering.prefix_width();
    if given != metadata.clustering_len {
        let missing: Vec<&str> = metadata.clustering()[given..].iter().map(|column| &*column.name).collect();
        return Err(CqlError::Invalid(format!("Some clustering keys are missing: {}", missing.join(", "))));
    }
    Ok(clustering)
}

fn reject_other_columns(gathered: &GatheredRelations<'_>) -> Result<(), CqlError> {
    let others = gathered.restricted_values();
    if others.is_empty() {
        return Ok(());
    }
    Err(CqlError::Invalid(format!("Non PRIMARY KEY columns found in where clause: {} ", others.join(", "))))
}

/// Checks the rules that apply to all kinds of writes, and finds the lists that must be read.
fn checked(mut write_plan: WritePlan) -> Result<WritePlan, CqlError> {
    let refuse = |text: &str| Err(CqlError::invalid(text));
    if write_plan.table.is_counter {
        if write_plan.is_conditional() {
            return refuse("Conditional updates are not supported on counter tables");
        }
        if write_plan.timestamp.is_some() {
            return refuse("Cannot provide custom timestamp for counter updates");
        }
        if write_plan.ttl.is_some() {
            return refuse("Cannot provide custom TTL for counter updates");
        }
    }
    if write_plan.is_conditional() {
        if write_plan.timestamp.is_some() {
            return refuse("Cannot provide custom timestamp for conditional updates");
        }
        if write_plan.has_several_partitions() {
            return Err(CqlError::Invalid(format!(
                "IN on the partition key is not supported with conditional {}",
                write_plan.kind_of_change()
            )));
        }
        if write_plan.has_several_rows() {
            return Err(write_plan.several_rows_error());
        }
    }
    let lists: BTreeSet<usize> = write_plan
        .column_writes()
        .iter()
        .filter(|write| write.needs_stored_list(&write_plan.table))
        .map(|write| write.column)
        .collect();
    write_plan.lists_to_read = lists.into_iter().collect();
    Ok(write_plan)
}

/// Returns the index of the bind marker that supplies a partition key column, if there is one.
pub(super) fn marker_of(key_values: &KeyValues) -> Option<usize> {
    match key_values {
        KeyValues::One(Value::Marker { index, .. }) => Some(*index),
        // If an IN list has several markers, return the last one, as Cassandra does. Drivers then send the statement to
        // a replica of the last key, which coordinates the requests for the other keys.
        KeyValues::In(InList::Values(values)) => values.iter().rev().find_map(|value| match value {
            Value::Marker { index, .. } => Some(*index),
            _ => None,
        }),
        _ => None,
    }
}
