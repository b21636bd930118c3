//! Runs `REFRESH MATERIALIZED VIEW`. It gives the view new storage, as `TRUNCATE` does for a table.

use sql_syntax::ast::{QualifiedName, RelationKind};
use sql_types::{SqlError, SqlState};

use super::{
    change::{Change, RelationId, wrong_kind},
    table_rows::{as_failed_build, replace_storage},
};
use crate::{binder::bind_view, interruption::RunResult, planner::complete_plan};

pub(super) fn refresh(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    is_concurrent: bool,
    with_data: bool,
) -> RunResult<()> {
    let RelationId::MaterializedView(oid) = change.require(name)? else {
        return Err(wrong_kind(name, RelationKind::MaterializedView).into());
    };
    let view = change.table(oid)?;
    if is_concurrent && !with_data {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            "CONCURRENTLY and WITH NO DATA options cannot be used together",
        )
        .into());
    } else if is_concurrent && view.is_populated == Some(false) {
        let message = "CONCURRENTLY cannot be used when the materialized view is not populated";
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
    } else if is_concurrent && !view.indexes.iter().any(|index| index.is_unique() && index.is_plain()) {
        let message = format!("cannot refresh materialized view \"{}\" concurrently", view.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .with_hint(
                "Create a unique index with no WHERE clause on one or more columns of the materialized view.",
            )
            .into());
    }
    replace_storage(change, oid)?;
    change.table_mut(oid)?.is_populated = Some(with_data);
    if with_data {
        let (view, executor) = (change.table(oid)?, &*change.executor);
        // The query gets the privileges of the owner, and not those of a superuser who refreshes the view.
        executor
            .as_owner(&view, |executor| {
                let mut query = bind_view(executor.state, &view)?;
                complete_plan(&mut query, executor.state.variables.switches(), executor)?;
                executor.load(&view, |loader| executor.query_rows(&query, &mut |row| loader.add_row(&row)))
            })
            .map_err(as_failed_build)?;
    }
    Ok(())
}
