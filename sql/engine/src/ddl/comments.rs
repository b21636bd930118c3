//! Runs `COMMENT ON`.

use sql_syntax::ast::{CommentTarget, NamedDefinition};

use super::{
    change::{Change, RelationId, wrong_kind},
    databases::change_database,
    extensions::owned_extension,
    names::{ConstraintPlace, require_constraint},
    owners::owned_definition,
    triggers::owned_trigger,
};
use crate::interruption::RunResult;

/// Sets a comment, or removes it if there is no text.
pub(super) fn comment(
    change: &mut Change<'_, '_>,
    target: &CommentTarget,
    text: Option<&str>,
) -> RunResult<()> {
    let text = text.map(str::to_owned);
    let comment = match target {
        CommentTarget::Object(NamedDefinition::Database(name)) => {
            return change_database(change, name, |database| database.comment = text);
        }
        CommentTarget::Object(NamedDefinition::Relation(kind, name)) => match change.require(name)? {
            relation if relation.kind() != *kind => return Err(wrong_kind(name, *kind).into()),
            RelationId::Index { table, index } => &mut change.index_mut(table, index)?.comment,
            relation => change.common_mut(relation.definition())?.1,
        },
        CommentTarget::Object(object) => change.common_mut(owned_definition(change, object)?)?.1,
        CommentTarget::Extension(name) => {
            let (namespace, position) = owned_extension(change, name)?;
            &mut change.namespace_mut(namespace)?.extensions[position].comment
        }
        CommentTarget::Column { table, column } => {
            let table = match change.require(table)? {
                RelationId::View(oid) | RelationId::MaterializedView(oid) => change.table(oid)?,
                _ => change.require_table(table)?,
            };
            &mut change.column_mut(table.oid, table.column(column)?)?.comment
        }
        CommentTarget::Policy { table, policy } => {
            let table = change.require_table(table)?;
            &mut change.table_mut(table.oid)?.row_security.policies
                [super::policies::position(&table, policy)?]
            .comment
        }
        CommentTarget::Trigger { table, trigger } => {
            let (oid, place) = owned_trigger(change, table, trigger)?;
            &mut change.table_mut(oid)?.triggers[place].comment
        }
        CommentTarget::Constraint { table, constraint } => {
            let table = change.table_mut(change.require_table(table)?.oid)?;
            match require_constraint(table, constraint)? {
                ConstraintPlace::Key(place) => &mut table.indexes[place].constraint_comment,
                ConstraintPlace::Check(place) => &mut table.checks[place].comment,
                ConstraintPlace::ForeignKey(place) => &mut table.foreign_keys[place].comment,
            }
        }
    };
    *comment = text;
    Ok(())
}
