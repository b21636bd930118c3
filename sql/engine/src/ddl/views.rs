//! Runs `CREATE VIEW`.

use sql_syntax::ast::{CreateView, QualifiedName, RelationKind, TEMPORARY_NAMESPACE, ViewOptions};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, RelationId, wrong_kind},
    columns::push_result_columns,
    create_table::add_table,
};
use crate::{
    binder::{store_query, updatable_columns},
    interruption::RunResult,
    schema::{Column, Relation, Table, is_temporary},
};

pub(super) fn create_view(change: &mut Change<'_, '_>, create: &CreateView) -> RunResult<()> {
    let (query, columns) = store_query(change.state, &create.query, create.text.as_deref())?;
    let name = &view_name(change, &create.name, query.objects().any(is_temporary))?;
    let namespace = change.creation_namespace(name)?;
    let oid = match change.schema.relation_in(namespace, &name.name).filter(|_| create.may_replace) {
        Some(Relation::View(view)) => change.require_owner(view.oid).map(|()| view.oid)?,
        Some(_) => return Err(wrong_kind(name, RelationKind::View).into()),
        None => match add_table(change, name, false, None)? {
            Some(oid) => oid,
            None => return Ok(()),
        },
    };
    if create.columns.len() > columns.len() {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "CREATE VIEW specifies more column names than columns",
        )
        .into());
    }
    let is_spanner = change.state.dialect != sql_syntax::Dialect::Postgresql;
    let view = change.table_mut(oid)?;
    let old_columns = std::mem::take(&mut view.columns);
    push_result_columns(view, &create.columns, &columns)?;
    match create.text {
        None => keep_columns(view, old_columns)?,
        Some(_) if columns.iter().any(|column| column.name.is_empty()) => {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "each column of a view needs a name").into());
        }
        Some(_) => {}
    }
    (view.query, view.is_invoker) = (Some(query), create.is_invoker);
    view.is_barrier = create.is_barrier || (is_spanner && !create.is_invoker);
    // The stored form is longer than the statement, and may exceed a limit. It also shows a view that reads itself.
    change.table_mut(oid)?.updatable_columns = updatable_columns(change.state, &change.table(oid)?)?;
    Ok(super::googlesql::check_readers(change, oid)?)
}

/// Runs `ALTER VIEW` with `SET` or `RESET`.
pub(super) fn set_options(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_exists: bool,
    options: ViewOptions,
) -> SqlResult<()> {
    let view = match change.find_altered(name, if_exists)? {
        Some(RelationId::View(oid)) => change.table_mut(oid)?,
        other => return other.map_or(Ok(()), |_| Err(wrong_kind(name, RelationKind::View))),
    };
    (view.is_invoker, view.is_barrier) =
        (options.is_invoker.unwrap_or(view.is_invoker), options.is_barrier.unwrap_or(view.is_barrier));
    Ok(())
}

/// Returns the name of a new view. A view that reads temporary relations goes into the temporary namespace.
fn view_name(
    change: &Change<'_, '_>,
    name: &QualifiedName,
    reads_temporary: bool,
) -> SqlResult<QualifiedName> {
    match &name.schema {
        None if reads_temporary => {
            change.inform(format!("view \"{}\" will be a temporary view", name.name));
            Ok(QualifiedName { schema: Some(TEMPORARY_NAMESPACE.to_owned()), ..name.clone() })
        }
        Some(namespace)
            if reads_temporary && !change.schema.namespace_oid(namespace).is_none_or(is_temporary) =>
        {
            let message = "cannot create temporary relation in non-temporary schema";
            Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
        }
        _ => Ok(name.clone()),
    }
}

/// Fails unless a view begins with the columns that it had before. These keep their comments.
fn keep_columns(view: &mut Table, old_columns: Vec<Column>) -> SqlResult<()> {
    let refuse = |message: String| Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
    if view.columns.len() < old_columns.len() {
        return refuse("cannot drop columns from view".to_owned());
    }
    for (new, old) in view.columns.iter_mut().zip(old_columns) {
        let name = &old.name;
        if new.name != *name {
            return refuse(format!("cannot change name of view column \"{name}\" to \"{}\"", new.name));
        }
        if (new.sql_type, new.modifier) != (old.sql_type, old.modifier) {
            let [from, to] = [&old, new].map(|column| column.sql_type.display(column.modifier));
            return refuse(format!("cannot change data type of view column \"{name}\" from {from} to {to}"));
        }
        if new.collation != old.collation {
            return refuse(format!("cannot change collation of view column \"{name}\""));
        }
        new.comment = old.comment;
    }
    Ok(())
}
