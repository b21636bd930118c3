//! Applies the rules for schema changes that only GoogleSQL has. `spanner.rs` applies some to both dialects.
//!
//! Nothing is dropped together with another object. A foreign key gets the indexes that it needs, and they go with it.

use std::{collections::BTreeSet, sync::Arc};

use sql_syntax::{
    ast::{Expr, ExprKind, GoogleSqlExpr, TableConstraint},
    googlesql::parse_query,
};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::Change,
    dependencies::Object,
    indexes::add_secondary_index,
    names::{NamedObject, constraints, default_name},
};
use crate::{
    binder::{store_query, updatable_columns},
    interruption::RunResult,
    schema::{Column, DatabaseSchema, Index, IndexKind, IndexValue, IndexedColumn, Table},
    stored_expression::StoredExpression,
    system::SessionState,
};

fn in_use(message: String) -> SqlResult<()> {
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message))
}

pub(super) fn check_new_column(schema: &DatabaseSchema, table: &Table, name: &str) -> SqlResult<()> {
    match table
        .live_columns()
        .find(|(_, column)| column.name != name && schema.is_same_name(&column.name, name))
    {
        Some(_) => Err(super::columns::duplicate_column(table, name)),
        None => Ok(()),
    }
}

/// Fails if a new constraint has the name of another one in the database.
pub(super) fn check_constraint_names(schema: &DatabaseSchema, new: &[&TableConstraint]) -> SqlResult<()> {
    for name in new
        .iter()
        .filter_map(|constraint| constraint.name.as_deref())
        .filter(|_| schema.database.is_googlesql)
    {
        sql_types::count_steps(schema.tables.len())?;
        if schema
            .tables
            .values()
            .flat_map(|table| constraints(table))
            .any(|(other, _)| schema.is_same_name(other, name))
        {
            return Err(SqlError::new(
                SqlState::DUPLICATE_OBJECT,
                format!("constraint \"{name}\" already exists"),
            ));
        }
    }
    Ok(())
}

/// Checks the columns of a new index or primary key.
pub(super) fn check_index(schema: &DatabaseSchema, table: &Table, index: &Index) -> SqlResult<()> {
    let refuse =
        |code, problem: &str| Err(SqlError::new(code, format!("index \"{}\" {problem}", index.name)));
    if let Some(parent) = index.parent.map(|oid| schema.table(oid)).transpose()? {
        let names = index
            .positions()
            .map(|position| &table.columns[position].name)
            .take(parent.key_positions().count());
        if !names.eq(parent.key_positions().map(|position| &parent.columns[position].name)) {
            return refuse(
                SqlState::INVALID_TABLE_DEFINITION,
                "must begin with the primary key of its parent",
            );
        }
    }
    if schema.database.is_googlesql
        && index.positions().any(|position| table.columns[position].sql_type.is_array)
    {
        return refuse(SqlState::INVALID_OBJECT_DEFINITION, "cannot have an array in its key");
    }
    Ok(())
}

/// Returns whether an index finds the rows with given values in these columns.
fn begins_with(index: &Index, columns: &[usize]) -> bool {
    index.is_plain()
        && index.positions().take(columns.len()).collect::<BTreeSet<_>>() == columns.iter().copied().collect()
}

/// Gives a table an index on the columns of a foreign key, unless its primary key or another managed index is one.
pub(super) fn add_managed_index(
    change: &mut Change<'_, '_>,
    oid: u32,
    columns: &[usize],
    is_unique: bool,
) -> RunResult<()> {
    let table = change.table(oid)?;
    let is_lasting =
        |index: &Index| index.storage.is_none() || (index.is_managed && index.is_unique() == is_unique);
    let fits =
        |index: &Index| begins_with(index, columns) && (!is_unique || index.columns.len() == columns.len());
    if table.indexes.iter().any(|index| is_lasting(index) && fits(index)) {
        return Ok(());
    }
    let column = |position: &usize| IndexedColumn {
        value: IndexValue::Column(*position),
        collation: None,
        operator_class: None,
        is_descending: false,
        nulls_first: true,
    };
    let names = Vec::from_iter(columns.iter().map(|position| table.columns[*position].name.as_str()));
    let index = Index {
        name: default_name(&change.schema, &table, &names, NamedObject::Index),
        oid: change.new_oid(oid)?,
        operators: Vec::new(),
        kind: if is_unique { IndexKind::Unique } else { IndexKind::Plain },
        nulls_are_equal: false,
        deferral: None,
        columns: columns.iter().map(column).collect(),
        included: Vec::new(),
        predicate: None,
        follows_collations: false,
        storage: None,
        is_building: false,
        method: None,
        has_no_entries: false,
        parent: None,
        is_managed: true,
        constraint_comment: None,
        comment: None,
    };
    if columns
        .iter()
        .map(|position| table.columns[*position].sql_type)
        .any(|key| key.is_array || !key.is_comparable())
    {
        return Err(
            SqlError::new(SqlState::INVALID_FOREIGN_KEY, "a foreign key cannot have arrays or JSON").into()
        );
    }
    add_secondary_index(change, oid, index)
}

/// Drops the managed indexes that no foreign key needs any more.
pub(super) fn drop_unused_indexes(change: &mut Change<'_, '_>) -> SqlResult<()> {
    if !change.schema.database.is_googlesql {
        return Ok(());
    }
    let tables = Vec::from_iter(change.schema.tables.values().cloned());
    let referenced =
        BTreeSet::from_iter(tables.iter().flat_map(|table| &table.foreign_keys).map(|key| key.parent_index));
    for table in tables {
        let is_used = |index: &Index| {
            let finds_children = || {
                index.kind == IndexKind::Plain
                    && table.foreign_keys.iter().any(|key| begins_with(index, &key.columns))
            };
            !index.is_managed || referenced.contains(&index.oid) || finds_children()
        };
        if !table.indexes.iter().all(is_used) {
            change.table_mut(table.oid)?.indexes.retain(is_used);
        }
    }
    Ok(())
}

pub(super) fn check_drop(schema: &DatabaseSchema, object: Object) -> SqlResult<()> {
    match object {
        Object::Table(oid) => {
            let table = schema.table(oid)?;
            let own = table
                .indexes
                .iter()
                .find(|index| index.storage.is_some() && !index.is_managed && !index.is_constraint());
            own.map_or(Ok(()), |index| {
                in_use(format!("table \"{}\" still has the index \"{}\"", table.name, index.name))
            })
        }
        Object::Index(oid, index)
            if schema.table(oid)?.index(index).is_some_and(|index| index.is_managed) =>
        {
            in_use("a foreign key needs the index".to_owned())
        }
        Object::Constraint(oid, index)
            if schema.table(oid)?.primary_key().is_some_and(|key| key.oid == index) =>
        {
            in_use("a table needs its primary key".to_owned())
        }
        Object::Column(oid, position) => check_drop_of_column(schema.table(oid)?, position),
        _ => Ok(()),
    }
}

fn check_drop_of_column(table: &Table, position: usize) -> SqlResult<()> {
    let name = &table.columns[position].name;
    if table.key_positions().any(|own| own == position) {
        return Err(SqlError::new(
            SqlState::INVALID_OBJECT_DEFINITION,
            format!("column \"{name}\" is in the primary key"),
        ));
    }
    let indexes = table.indexes.iter().filter(|index| index.uses(position)).map(|index| &index.name);
    let checks = table
        .checks
        .iter()
        .filter(|check| check.expression.columns().contains(&position))
        .map(|check| &check.name);
    indexes.chain(checks).next().map_or(Ok(()), |user| in_use(format!("\"{user}\" uses column \"{name}\"")))
}

/// Returns the views of GoogleSQL that read a relation. They name it and its columns in their text.
fn readers(schema: &DatabaseSchema, oid: u32) -> impl Iterator<Item = &Arc<Table>> {
    schema.views_with(move |query| query.written().is_some() && query.objects().any(|read| read == oid))
}

/// Fails if a view reads this relation by its name.
pub(super) fn refuse_if_read(schema: &DatabaseSchema, oid: u32) -> SqlResult<()> {
    readers(schema, oid)
        .next()
        .map_or(Ok(()), |view| in_use(format!("view \"{}\" reads the table", view.name)))
}

/// Fails if a view has new columns with which another view no longer works.
pub(super) fn check_readers(change: &Change<'_, '_>, oid: u32) -> SqlResult<()> {
    require_of_readers(change, oid, |state, view| updatable_columns(state, view).is_ok())
}

/// Fails if a name in a view would now mean the new column at this position, or be ambiguous.
pub(super) fn check_unread_column(change: &Change<'_, '_>, oid: u32, position: usize) -> SqlResult<()> {
    require_of_readers(change, oid, |state, view| {
        let text = view.query.as_ref().and_then(StoredExpression::written).unwrap_or_default();
        let stored = parse_query(text).and_then(|query| store_query(state, &query, Some(text)));
        stored.is_ok_and(|(stored, _)| stored.read_columns().all(|read| read != (oid, position)))
    })
}

/// Fails unless all readers of a relation pass a test with the changed schema.
fn require_of_readers(
    change: &Change<'_, '_>,
    oid: u32,
    works: impl Fn(&SessionState, &Arc<Table>) -> bool,
) -> SqlResult<()> {
    let mut readers = readers(&change.schema, oid).peekable();
    if readers.peek().is_none() {
        return Ok(());
    }
    let state = SessionState { schema: Arc::new(change.schema.clone()), ..change.state.copy() };
    let broken = readers.find(|view| !works(&state, view));
    broken.map_or(Ok(()), |view| in_use(format!("view \"{}\" would no longer work as before", view.name)))
}

/// Returns whether a column of one type may get the other one.
pub(super) fn are_convertible(old: SqlType, new: SqlType) -> bool {
    let is_string = |own: SqlType| matches!(own.base, BaseType::Text | BaseType::Varchar);
    let is_scalar = |own: SqlType| (is_string(own) || own.base == BaseType::Bytea) && !own.is_array;
    (is_scalar(old) && is_scalar(new)) || (is_string(old) && is_string(new) && old.is_array == new.is_array)
}

/// Returns the expression that converts a column from its old to its new type, if it needs a cast.
pub(super) fn conversion(schema: &DatabaseSchema, column: &Expr, [old, new]: [&Column; 2]) -> Option<Expr> {
    (schema.database.is_googlesql && old.sql_type != new.sql_type).then(|| {
        let cast = GoogleSqlExpr::Cast { operand: column.clone(), to: new.sql_type.into(), is_safe: false };
        Expr { kind: ExprKind::GoogleSql(Box::new(cast)), position: 0 }
    })
}
