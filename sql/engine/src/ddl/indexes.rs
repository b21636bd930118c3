//! Creates indexes, also those of primary keys and unique constraints, and builds them from the table's rows.

use sql_functions::Collation;
use sql_syntax::ast::{self, CreateIndex, Expr, ExprKind};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, RelationId},
    columns::check_column_type,
    expressions::{CONDITION, condition_error},
    index_methods::apply_method,
    names::{NamedObject, check_constraint_name, default_name},
    table_rows::{as_failed_build, rewrite_with},
};
use crate::{
    binder::{bind_stored, column_name, store_expression},
    executor::{IndexBuild, Loader},
    interruption::RunResult,
    schema::{Deferral, Index, IndexKind, IndexValue, IndexedColumn, Table},
    stored_expression::{Piece, StoredExpression},
};

/// An index or a foreign key has at most this many columns.
pub(super) const MAX_KEY_COLUMNS: usize = 32;

pub(super) fn create_index(change: &mut Change<'_, '_>, create: &CreateIndex) -> RunResult<()> {
    let (RelationId::Table(oid) | RelationId::MaterializedView(oid)) = change.require(&create.table)? else {
        let message = format!("cannot create index on relation \"{}\"", create.table.name);
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).into());
    };
    let table = change.table(oid)?;
    change.executor.require_no_deferred_checks(&table, "CREATE INDEX")?;
    let parts = index_parts(change, &table, &create.columns, &create.included, create.predicate.as_deref())?;
    let name = create.name.clone().unwrap_or_else(|| {
        name_after_columns(change, &table, &create.columns, &create.included, NamedObject::Index)
    });
    if !change.is_name_free(table.namespace, &name, create.if_not_exists)? {
        return Ok(());
    }
    let kind = if create.is_unique { IndexKind::Unique } else { IndexKind::Plain };
    if create.is_concurrent && table.partitioning.is_some() {
        return Err(SqlError::unsupported("CREATE INDEX CONCURRENTLY for a partitioned table").into());
    }
    let is_building = create.is_concurrent || (create.table.is_only && table.partitions().next().is_some());
    let mut index = Index {
        oid: change.new_oid(oid)?,
        name,
        kind,
        method: create.method.clone(),
        has_no_entries: create.method.is_some(),
        nulls_are_equal: create.nulls_are_equal,
        // Spanner checks a unique index at the end of a statement, or after all mutations.
        deferral: (create.is_unique && change.schema.database.is_googlesql)
            .then_some(Deferral::InitiallyImmediate),
        is_building,
        parent: create
            .parent
            .as_ref()
            .map(|parent| change.require_table(parent))
            .transpose()?
            .map(|parent| parent.oid),
        ..parts
    };
    super::googlesql::check_index(&change.schema, &table, &index)?;
    check_expressions(change, &table, &mut index)?;
    apply_method(change, &table, &mut index)?;
    add_secondary_index(change, oid, index)
}

/// Returns an index that has only its columns and its condition.
pub(super) fn index_parts(
    change: &Change<'_, '_>,
    table: &Table,
    keys: &[ast::IndexedColumn],
    included: &[String],
    predicate: Option<&Expr>,
) -> SqlResult<Index> {
    check_column_count(keys.len() + included.len())?;
    let mut columns = Vec::new();
    for ast::IndexedColumn { value, operator_class, is_descending, nulls_first } in keys {
        let (value, collation) = index_value(change, table, value)?;
        columns.push(IndexedColumn {
            value,
            collation,
            operator_class: operator_class.clone(),
            is_descending: *is_descending,
            nulls_first: *nulls_first,
        });
    }
    let included = included.iter().map(|name| position_of(table, name)).collect::<SqlResult<_>>()?;
    let store = |predicate| store_expression(change.state, table, predicate, CONDITION, "index predicates");
    let predicate = predicate
        .map(store)
        .transpose()
        .map_err(|error| condition_error(error, "WHERE", "index predicates"))?;
    let index = Index { columns, included, predicate, ..Index::default() };
    Ok(Index { follows_collations: !index.is_plain(), ..index })
}

pub(super) fn name_after_columns(
    change: &Change<'_, '_>,
    table: &Table,
    keys: &[ast::IndexedColumn],
    included: &[String],
    object: NamedObject,
) -> String {
    let keys = keys
        .iter()
        .map(|column| column_name(&column.value))
        .map(|name| if name == "?column?" { "expr" } else { name });
    default_name(
        &change.schema,
        table,
        &Vec::from_iter(keys.chain(included.iter().map(String::as_str))),
        object,
    )
}

/// Adds a column to those that the entries of an index have besides their keys, or removes one. It builds the index again.
pub(super) fn set_stored_column(
    change: &mut Change<'_, '_>,
    name: &ast::QualifiedName,
    column: &str,
    is_stored: bool,
) -> RunResult<()> {
    let RelationId::Index { table: oid, index } = change.require(name)? else {
        return Err(super::change::wrong_kind(name, ast::RelationKind::Index).into());
    };
    let (table, mut index) = (change.table(oid)?, change.index_mut(oid, index)?.clone());
    let position = table.column(column)?;
    if index.included.contains(&position) == is_stored || index.storage.is_none() || index.is_managed {
        let message = format!(
            "index \"{}\" cannot {} the column \"{column}\"",
            index.name,
            if is_stored { "add" } else { "drop" }
        );
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message).into());
    }
    index.included.retain(|other| *other != position);
    index.included.extend(is_stored.then_some(position));
    super::googlesql::check_index(&change.schema, &table, &index)?;
    change.table_mut(oid)?.indexes.retain(|other| other.oid != index.oid);
    add_secondary_index(change, oid, index)
}

/// Returns the columns of a partition key, which follow the rules for those of an index.
pub(super) fn key_columns_of(
    change: &Change<'_, '_>,
    table: &Table,
    values: &[Expr],
) -> SqlResult<Vec<IndexedColumn>> {
    check_column_count(values.len())?;
    let column = |expr| {
        let (value, collation) = index_value(change, table, expr)?;
        Ok(IndexedColumn { value, collation, operator_class: None, is_descending: false, nulls_first: false })
    };
    let mut index =
        Index { columns: values.iter().map(column).collect::<SqlResult<_>>()?, ..Index::default() };
    check_expressions(change, table, &mut index).map(|()| index.columns)
}

fn position_of(table: &Table, name: &str) -> SqlResult<usize> {
    table.column(name).map_err(|error| SqlError::new(error.code, format!("column \"{name}\" does not exist")))
}

/// Returns what a column of a new index holds, and its collation. [`check_expressions`] finds the type of an expression.
fn index_value(
    change: &Change<'_, '_>,
    table: &Table,
    value: &Expr,
) -> SqlResult<(IndexValue, Option<String>)> {
    let store = |value| store_expression(change.state, table, value, None, "index expressions");
    let (stored, collation) = match (&value.kind, store(value)?) {
        (ExprKind::Collate { operand, name }, _) => (
            store(operand)?,
            change.schema.find_collation(name, change.state.search_path()).map(Collation::name),
        ),
        (_, stored) => (stored, None),
    };
    Ok(match stored.0[..] {
        [Piece::Column(position)] => (IndexValue::Column(position), collation),
        _ => (IndexValue::Expression(stored, SqlType::UNKNOWN), collation),
    })
}

/// Checks the keys and the predicate of an index against the types of the table's columns, and sets the types of the keys.
pub(super) fn check_expressions(change: &Change<'_, '_>, table: &Table, index: &mut Index) -> SqlResult<()> {
    let type_of = |stored: &StoredExpression, target, kind: &str| {
        let (scalar, sql_type) = bind_stored(change.state, table, stored, target)?;
        let message = format!("functions in index {kind} must be marked IMMUTABLE");
        scalar
            .is_immutable()
            .then_some(sql_type)
            .ok_or_else(|| SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message))
    };
    for column in &mut index.columns {
        if let IndexValue::Expression(stored, sql_type) = &mut column.value {
            *sql_type = type_of(stored, None, "expression")?;
            check_column_type("expr", *sql_type)?;
        }
        if !index.has_no_entries {
            check_key_type(column.sql_type(table))?;
        }
    }
    index.predicate.iter().try_for_each(|predicate| type_of(predicate, CONDITION, "predicate").map(drop))
}

/// Checks the indexes of a table whose columns have new types.
pub(super) fn check_indexes(change: &mut Change<'_, '_>, oid: u32) -> SqlResult<()> {
    let table = change.table(oid)?;
    let mut indexes = table.indexes.clone();
    indexes.iter_mut().try_for_each(|index| check_expressions(change, &table, index))?;
    change.table_mut(oid)?.indexes = indexes;
    Ok(())
}

/// Ends `CREATE INDEX CONCURRENTLY`: lets readers use the index if it is complete, and otherwise removes it.
pub(super) fn end_build(change: &mut Change<'_, '_>, build: &IndexBuild, is_complete: bool) -> SqlResult<()> {
    build.definitions(&change.schema)?;
    if is_complete {
        change.index_mut(build.table, build.index)?.is_building = false;
    } else {
        change.table_mut(build.table)?.indexes.retain(|index| index.oid != build.index);
    }
    Ok(())
}

/// A primary key or a unique constraint of a statement.
pub(super) struct Key<'a> {
    pub(super) name: Option<&'a str>,
    pub(super) columns: &'a [String],
    /// The direction of each column, for a primary key of GoogleSQL.
    pub(super) descending: Option<&'a [bool]>,
    pub(super) is_primary: bool,
    pub(super) nulls_are_equal: bool,
    pub(super) deferral: Option<Deferral>,
}

pub(super) fn add_key(change: &mut Change<'_, '_>, oid: u32, key: &Key<'_>) -> RunResult<()> {
    let Key { name, columns: names, descending, is_primary, nulls_are_equal, deferral } = *key;
    let table = change.table(oid)?;
    let mut columns = key_columns(change, &table, names, is_primary)?;
    for (column, is_descending) in columns.iter_mut().zip(descending.unwrap_or_default()) {
        (column.is_descending, column.nulls_first) = (*is_descending, !is_descending);
    }
    let name = match name {
        Some(name) => name.to_owned(),
        None if is_primary => default_name(&change.schema, &table, &[], NamedObject::PrimaryKey),
        None => {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            default_name(&change.schema, &table, &names, NamedObject::UniqueConstraint)
        }
    };
    change.is_name_free(table.namespace, &name, false)?;
    check_constraint_name(&table, &name)?;
    let (index_oid, constraint) = (change.new_oid(oid)?, change.new_oid(oid)?);
    let kind =
        if is_primary { IndexKind::PrimaryKey(constraint) } else { IndexKind::UniqueConstraint(constraint) };
    let index = Index { oid: index_oid, name, kind, nulls_are_equal, deferral, columns, ..Index::default() };
    super::googlesql::check_index(&change.schema, &table, &index)?;
    if is_primary { add_primary_key(change, oid, index) } else { add_secondary_index(change, oid, index) }
}

/// Gives a table its primary key, and rewrites it with the new keys.
pub(super) fn add_primary_key(change: &mut Change<'_, '_>, oid: u32, index: Index) -> RunResult<()> {
    let table = change.table(oid)?;
    if table.primary_key().is_some() {
        let message = format!("multiple primary keys for table \"{}\" are not allowed", table.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message).into());
    }
    for position in index.positions().filter(|_| !index.nulls_are_equal) {
        change.column_mut(oid, position)?.is_not_null = true;
    }
    change.table_mut(oid)?.indexes.push(index);
    change.executor.show_index_build(&table, None, 0)?;
    rewrite_with(change, &table, |executor, row| {
        executor.services.progress.add(1, 0);
        Ok(row)
    })
}

fn key_columns(
    change: &Change<'_, '_>,
    table: &Table,
    names: &[String],
    is_primary: bool,
) -> SqlResult<Vec<IndexedColumn>> {
    check_column_count(names.len())?;
    let mut columns: Vec<IndexedColumn> = Vec::new();
    for name in names {
        let position = table.column(name).map_err(|error| {
            if is_primary && !change.is_new(table.oid) {
                return error;
            }
            SqlError::new(error.code, format!("column \"{name}\" named in key does not exist"))
        })?;
        if columns.iter().any(|column| column.position() == Some(position)) {
            let kind = if is_primary { "primary key" } else { "unique" };
            let message = format!("column \"{name}\" appears twice in {kind} constraint");
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
        }
        check_key_type(table.columns[position].sql_type)?;
        columns.push(IndexedColumn {
            value: IndexValue::Column(position),
            collation: None,
            operator_class: None,
            is_descending: false,
            nulls_first: false,
        });
    }
    Ok(columns)
}

pub(super) fn add_secondary_index(change: &mut Change<'_, '_>, oid: u32, index: Index) -> RunResult<()> {
    let index = Index { storage: Some(change.new_index_storage(oid)), ..index };
    change.table_mut(oid)?.indexes.push(index.clone());
    if !index.is_readable() || change.is_new(oid) {
        return Ok(());
    }
    let table = change.table(oid)?;
    change.executor.show_index_build(&table, None, 0)?;
    let add_entries = |loader: &mut Loader<'_, '_>| {
        loader.executor.for_each_row(&table, |row| {
            loader.executor.services.progress.add(1, 0);
            loader.add_entry(&index, &row.values, &row.key)
        })
    };
    change.executor.load(&table, add_entries).map(drop).map_err(as_failed_build)
}

fn check_column_count(count: usize) -> SqlResult<()> {
    if count > MAX_KEY_COLUMNS {
        let message = format!("cannot use more than {MAX_KEY_COLUMNS} columns in an index");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
    }
    Ok(())
}

fn check_key_type(sql_type: SqlType) -> SqlResult<()> {
    if sql_type.base.is_row() {
        return Err(SqlError::unsupported("an index on values of a composite type"));
    }
    if !sql_type.is_comparable() {
        let message =
            format!("data type {sql_type} has no default operator class for access method \"btree\"");
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
    }
    Ok(())
}
