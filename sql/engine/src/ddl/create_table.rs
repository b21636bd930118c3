//! Runs `CREATE TABLE`, `CREATE TABLE AS` and `CREATE MATERIALIZED VIEW`.

use std::sync::Arc;

use sql_syntax::ast::{
    CreateTable, CreateTableAs, ObjectKind, OnCommit, QualifiedName, Statement, TableSource,
};
use sql_types::{SqlError, SqlState};

use super::{
    change::Change,
    columns::{check_column_name, check_stored_type, define_columns, push_result_columns},
    constraints::add_constraints,
    copied_definitions::copy_columns,
    owners::new_access,
    partition_bounds::set_partition_key,
    temporary::commit_action,
};
use crate::{
    binder::{bind_query, store_query},
    interruption::RunResult,
    planner::complete_plan,
    schema::{Table, is_temporary},
};

pub(super) fn create_table(change: &mut Change<'_, '_>, create: &CreateTable) -> RunResult<()> {
    let Some(oid) = add_table(change, &create.name, create.if_not_exists, create.on_commit)? else {
        return Ok(());
    };
    let (mut defined, mut copies) = (0, Vec::new());
    for clause in &create.models {
        define_columns(
            change,
            oid,
            &create.columns[std::mem::replace(&mut defined, clause.place)..clause.place],
        )?;
        copies.push(copy_columns(change, oid, clause)?);
    }
    define_columns(change, oid, &create.columns[defined..])?;
    create.partition_key.iter().try_for_each(|key| set_partition_key(change, oid, key))?;
    copies.iter().try_for_each(|copy| copy.add_constraints(change, oid))?;
    add_constraints(change, oid, &create.constraints.iter().collect::<Vec<_>>())?;
    Ok(super::spanner::set_row_deletion(change, oid, create.row_deletion.as_ref(), false)?)
}

/// Creates a table from a query. Returns the number of rows if the query has run.
pub(super) fn create_table_as(change: &mut Change<'_, '_>, create: &CreateTableAs) -> RunResult<Option<u64>> {
    let prepared;
    let (source, locals) = match &create.source {
        TableSource::Query(query) => (query, change.executor.locals()),
        TableSource::Prepared(name) => {
            prepared = change.executor.named_statement(name)?;
            let Some(Statement::Query(query)) = prepared.statement() else {
                return Err(
                    SqlError::new(SqlState::WRONG_OBJECT_TYPE, "prepared statement is not a SELECT").into()
                );
            };
            (query, None)
        }
    };
    let bind = || bind_query(change.state, source, locals);
    let stored = create.is_materialized_view.then(|| store_query(change.state, source, None)).transpose()?;
    let query = (create.with_data || stored.is_none()).then(bind).transpose()?;
    let columns = match (&stored, &query) {
        (Some((_, columns)), _) => columns.clone(),
        (None, query) => {
            query.iter().flat_map(|query| query.columns.iter().flat_map(|columns| columns.to_vec())).collect()
        }
    };
    let Some(oid) = add_table(change, &create.name, create.if_not_exists, create.on_commit)? else {
        return Ok(None);
    };
    if create.columns.len() > columns.len() {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "too many column names were specified").into());
    }
    push_result_columns(change.table_mut(oid)?, &create.columns, &columns)?;
    for (position, column) in columns.iter().enumerate() {
        // A result has the base type of a domain, so only its source column tells the domain.
        let source = change
            .state
            .schema
            .tables
            .get(&column.table_oid)
            .and_then(|table| table.numbered_column(column.column_number.into()));
        change.column_mut(oid, position)?.domain =
            source.filter(|source| source.sql_type == column.sql_type).and_then(|source| source.domain);
    }
    change.table(oid)?.columns.iter().try_for_each(|column| {
        check_column_name(&change.schema, &column.name)
            .and_then(|()| check_stored_type(&change.schema, column.sql_type))
    })?;
    if let Some((stored, _)) = stored {
        if is_temporary(oid) || stored.objects().any(is_temporary) {
            return Err(SqlError::unsupported(
                "a materialized view that is temporary, or uses temporary relations,",
            )
            .into());
        }
        let view = change.table_mut(oid)?;
        (view.query, view.is_populated) = (Some(stored), Some(create.with_data));
    }
    let Some(mut query) = query.filter(|_| create.with_data) else { return Ok(None) };
    let table = change.table(oid)?;
    complete_plan(&mut query, change.state.variables.switches(), change.executor)?;
    change
        .executor
        .load(&table, |loader| loader.executor.query_rows(&query, &mut |row| loader.add_row(&row)))
        .map(Some)
}

/// Adds a table without columns and returns its OID, or `None` if the statement is skipped.
pub(super) fn add_table(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_not_exists: bool,
    on_commit: Option<OnCommit>,
) -> RunResult<Option<u32>> {
    let namespace = change.creation_namespace(name)?;
    change.check_type_name(namespace, &name.name)?;
    if !change.is_name_free(namespace, &name.name, if_not_exists)? {
        return Ok(None);
    }
    let oid = change.new_oid(namespace)?;
    let table = Table {
        oid,
        namespace,
        name: name.name.clone(),
        storage: change.new_storage(oid),
        on_commit: commit_action(namespace, on_commit)?,
        access: new_access(change, ObjectKind::Table, namespace)?,
        ..Table::default()
    };
    change.schema.tables.insert(oid, Arc::new(table));
    Ok(Some(oid))
}
