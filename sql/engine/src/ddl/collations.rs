//! Creates and drops collations, which give a name to the order of a locale. A collation belongs to the owner of its schema.

use sql_functions::Collation;
use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState};

use super::change::Change;
use crate::{interruption::RunResult, schema::is_temporary};

pub(super) fn create_collation(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_not_exists: bool,
    locale: &str,
) -> RunResult<()> {
    let namespace = change.creation_namespace(name)?;
    if is_temporary(namespace) {
        return Err(SqlError::unsupported("a temporary collation").into());
    } else if change.namespace_mut(namespace)?.collations.contains_key(&name.name) {
        let message = format!("collation \"{}\" already exists", name.name);
        return Ok(change.skip_or_fail(if_not_exists, SqlError::new(SqlState::DUPLICATE_OBJECT, message))?);
    }
    let collation = Collation::created(change.new_oid(namespace)?, locale)
        .ok_or_else(|| SqlError::unsupported(format_args!("a collation with the locale \"{locale}\"")))?;
    change.namespace_mut(namespace)?.collations.insert(name.name.clone(), collation.name());
    Ok(())
}

/// Returns the namespace and the stored name of a collation that the client owns.
pub(super) fn owned_collation(change: &Change<'_, '_>, name: &QualifiedName) -> SqlResult<(u32, String)> {
    let namespaces = change.schema.namespaces_for(name, change.state.search_path());
    let find =
        |oid: &u32| Some((*oid, change.schema.namespaces.get(oid)?.collations.get(&name.name)?.clone()));
    let missing =
        || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("collation \"{}\" does not exist", name.name));
    let found = namespaces.iter().find_map(find).ok_or_else(missing)?;
    change.require_owner(found.0).map(|()| found)
}

pub(super) fn drop_collations(
    change: &mut Change<'_, '_>,
    names: &[QualifiedName],
    if_exists: bool,
) -> SqlResult<()> {
    for name in names {
        match owned_collation(change, name) {
            Ok((namespace, stored)) => {
                check_unused(change, &name.name, &stored)?;
                change.namespace_mut(namespace)?.collations.remove(&name.name);
            }
            Err(error) => {
                change.skip_or_fail(if_exists && error.code == SqlState::UNDEFINED_OBJECT, error)?
            }
        }
    }
    Ok(())
}

/// Fails if a column or an index has a collation.
fn check_unused(change: &Change<'_, '_>, name: &str, stored: &str) -> SqlResult<()> {
    let user = change.schema.tables.values().find(|table| {
        let of_indexes = table.indexes.iter().flat_map(|index| &index.columns).map(|key| &key.collation);
        let mut all = table.live_columns().map(|(_, column)| &column.collation).chain(of_indexes);
        all.any(|own| own.as_deref() == Some(stored))
    });
    user.map_or(Ok(()), |table| {
        let message = format!("cannot drop collation {name} because other objects depend on it");
        let detail = format!("{} {} depends on collation {name}", table.noun(), table.name);
        Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message).with_detail(detail))
    })
}
