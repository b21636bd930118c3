//! Runs `COMMENT ON`.

use std::sync::Arc;

use sql_syntax::ast::CommentTarget;
use sql_types::{SqlError, SqlResult};

use super::{
    change::{Change, RelationId, undefined_namespace, wrong_kind},
    names::{ConstraintPlace, require_constraint},
};

/// Sets a comment. No text and the empty text remove the comment. A key shares its comment with its index.
pub(super) fn comment(
    change: &mut Change<'_, '_>,
    target: &CommentTarget,
    text: Option<&str>,
) -> SqlResult<()> {
    let comment = match target {
        CommentTarget::Database(_) => return Err(SqlError::unsupported("COMMENT ON DATABASE")),
        CommentTarget::Schema(name) => {
            let oid = change.schema.namespace_oid(name).ok_or_else(|| undefined_namespace(name))?;
            let namespace = change.schema.namespaces.get_mut(&oid);
            let namespace = namespace.ok_or_else(|| SqlError::unsupported("a comment on a system schema"))?;
            &mut Arc::make_mut(namespace).comment
        }
        CommentTarget::Relation(kind, name) => match change.require(name)? {
            relation if relation.kind() != *kind => return Err(wrong_kind(name, *kind)),
            RelationId::Table(oid) | RelationId::View(oid) => &mut change.table_mut(oid)?.comment,
            RelationId::Index { table, index } => &mut change.index_mut(table, index)?.comment,
            RelationId::Sequence(oid) => &mut change.sequence_mut(oid)?.comment,
        },
        CommentTarget::Column { table, column } => {
            let table = match change.require(table)? {
                RelationId::View(oid) => change.table(oid)?,
                _ => change.require_table(table)?,
            };
            &mut change.column_mut(table.oid, table.column(column)?)?.comment
        }
        CommentTarget::Constraint { table, constraint } => {
            let table = change.table_mut(change.require_table(table)?.oid)?;
            match require_constraint(table, constraint)? {
                ConstraintPlace::Key(place) => &mut table.indexes[place].comment,
                ConstraintPlace::Check(place) => &mut table.checks[place].comment,
                ConstraintPlace::ForeignKey(place) => &mut table.foreign_keys[place].comment,
            }
        }
    };
    *comment = text.filter(|text| !text.is_empty()).map(str::to_owned);
    Ok(())
}
