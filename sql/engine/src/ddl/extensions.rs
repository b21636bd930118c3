//! Runs `CREATE EXTENSION` and `DROP EXTENSION`.
//! They update `pg_extension`, and show or hide the extension's types.

use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState};

use super::change::Change;
use crate::{
    access::Privilege,
    interruption::RunResult,
    schema::{Extension, find_extension},
};

pub(super) fn create_extension(
    change: &mut Change<'_, '_>,
    name: &str,
    if_not_exists: bool,
    schema: &Option<String>,
) -> RunResult<()> {
    // Every database of PostgreSQL has this one, so dumps name it although they may have no functions.
    if name == "plpgsql" && if_not_exists {
        change.inform("extension \"plpgsql\" is not available, skipping".to_owned());
        return Ok(());
    }
    let (.., comment) = find_extension(name)
        .ok_or_else(|| SqlError::unsupported(format_args!("the extension \"{name}\"")))?;
    if change.schema.extension(name).is_some() {
        let error = SqlError::new(SqlState::DUPLICATE_OBJECT, format!("extension \"{name}\" already exists"));
        return Ok(change.skip_or_fail(if_not_exists, error)?);
    }
    change.state.rights.require_on_database(&change.schema.database, Privilege::Create)?;
    let namespace = change.creation_namespace(&QualifiedName::new(schema.clone(), name.to_owned(), 0))?;
    let extension = Extension {
        oid: change.new_oid(namespace)?,
        name: name.to_owned(),
        comment: Some(comment.to_owned()),
    };
    change.namespace_mut(namespace)?.extensions.push(extension);
    Ok(())
}

pub(super) fn drop_extensions(
    change: &mut Change<'_, '_>,
    names: &[String],
    if_exists: bool,
) -> SqlResult<()> {
    for name in names {
        match owned_extension(change, name) {
            Ok((namespace, position)) => {
                check_unused(change, name)?;
                change.namespace_mut(namespace)?.extensions.remove(position);
            }
            Err(error) => {
                change.skip_or_fail(if_exists && error.code == SqlState::UNDEFINED_OBJECT, error)?
            }
        }
    }
    Ok(())
}

/// Fails if a column has a type of the extension.
fn check_unused(change: &Change<'_, '_>, name: &str) -> SqlResult<()> {
    let mut columns = change
        .schema
        .tables
        .values()
        .flat_map(|table| table.live_columns().map(move |(_, column)| (table, column)));
    columns.find(|(_, column)| column.sql_type.base.extension() == Some(name)).map_or(
        Ok(()),
        |(table, column)| {
            Err(SqlError::new(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("cannot drop extension {name} because other objects depend on it"),
            )
            .with_detail(format!(
                "column {} of {} {} depends on type {name}",
                column.name,
                table.noun(),
                table.name
            )))
        },
    )
}

/// Returns the namespace of an extension, and its position there. Whoever may create extensions counts as their owner.
pub(super) fn owned_extension(change: &Change<'_, '_>, name: &str) -> SqlResult<(u32, usize)> {
    let mut namespaces = change.schema.namespaces.values();
    let found = namespaces
        .find_map(|own| Some((own.oid, own.extensions.iter().position(|found| found.name == name)?)));
    let missing =
        || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("extension \"{name}\" does not exist"));
    let found = found.ok_or_else(missing)?;
    change.state.rights.require_on_database(&change.schema.database, Privilege::Create).map(|()| found)
}
