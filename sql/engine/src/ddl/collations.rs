//! Creates and drops collations, which give a name to the order of a locale. A collation belongs to the owner of its schema.

use sql_functions::Collation;
use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{change::Change, dependencies::Object, drop::drop_objects};
use crate::{interruption::RunResult, schema::is_temporary};

pub(super) fn create_collation(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_not_exists: bool,
    (locale, is_of_icu): (&str, bool),
) -> RunResult<()> {
    let namespace = change.creation_namespace(name)?;
    if is_temporary(namespace) {
        return Err(SqlError::unsupported("a temporary collation").into());
    } else if change.namespace_mut(namespace)?.collations.contains_key(&name.name) {
        let message = format!("collation \"{}\" already exists", name.name);
        return Ok(change.skip_or_fail(if_not_exists, SqlError::new(SqlState::DUPLICATE_OBJECT, message))?);
    }
    let collation = Collation::created(change.new_oid(namespace)?, locale, is_of_icu)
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
    cascade: bool,
) -> RunResult<()> {
    let mut targets = Vec::new();
    for name in names {
        match owned_collation(change, name) {
            Ok((_, stored)) => {
                targets.extend(Collation::from_name(&stored).map(|own| Object::Collation(own.oid())))
            }
            Err(error) => {
                change.skip_or_fail(if_exists && error.code == SqlState::UNDEFINED_OBJECT, error)?
            }
        }
    }
    drop_objects(change, &targets, cascade)
}
