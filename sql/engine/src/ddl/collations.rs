//! Runs `CREATE COLLATION`, which gives a name to the order of a locale.

use sql_functions::Collation;
use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlState};

use super::change::Change;
use crate::interruption::RunResult;

pub(super) fn create_collation(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    if_not_exists: bool,
    locale: &str,
) -> RunResult<()> {
    let namespace = change.creation_namespace(name)?;
    if change.namespace_mut(namespace)?.collations.contains_key(&name.name) {
        let message = format!("collation \"{}\" already exists", name.name);
        return Ok(change.skip_or_fail(if_not_exists, SqlError::new(SqlState::DUPLICATE_OBJECT, message))?);
    }
    let collation = Collation::created(change.new_oid(namespace)?, locale)
        .ok_or_else(|| SqlError::unsupported(format_args!("a collation with the locale \"{locale}\"")))?;
    change.namespace_mut(namespace)?.collations.insert(name.name.clone(), collation.name());
    Ok(())
}
