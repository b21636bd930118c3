//! Runs `CREATE EXTENSION` and `DROP EXTENSION`, which only change what `pg_extension` lists.

use std::sync::Arc;

use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState};

use super::change::Change;
use crate::{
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
    if find_extension(name).is_none() {
        return Err(SqlError::unsupported(format_args!("the extension \"{name}\"")).into());
    }
    if change.schema.extension(name).is_some() {
        let error = SqlError::new(SqlState::DUPLICATE_OBJECT, format!("extension \"{name}\" already exists"));
        return Ok(change.skip_or_fail(if_not_exists, error)?);
    }
    let namespace = change.creation_namespace(&QualifiedName {
        schema: schema.clone(),
        name: name.to_owned(),
        position: 0,
    })?;
    let extension = Extension { oid: change.new_oid(namespace)?, name: name.to_owned() };
    change
        .schema
        .namespaces
        .entry(namespace)
        .and_modify(|namespace| Arc::make_mut(namespace).extensions.push(extension));
    Ok(())
}

pub(super) fn drop_extensions(
    change: &mut Change<'_, '_>,
    names: &[String],
    if_exists: bool,
) -> SqlResult<()> {
    for name in names {
        match change.schema.extension(name).and_then(|oid| change.schema.namespaces.get_mut(&oid)) {
            Some(namespace) => {
                Arc::make_mut(namespace).extensions.retain(|extension| extension.name != *name)
            }
            None => change.skip_or_fail(
                if_exists,
                SqlError::new(SqlState::UNDEFINED_OBJECT, format!("extension \"{name}\" does not exist")),
            )?,
        }
    }
    Ok(())
}
