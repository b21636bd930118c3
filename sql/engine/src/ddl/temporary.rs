//! Applies the rules for temporary objects, which only their session knows.

use sql_syntax::ast::{OnCommit, QualifiedName};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{change::Change, dependencies::Object, drop::drop_objects, table_rows::replace_storage};
use crate::{
    interruption::RunResult,
    schema::{CommitAction, is_temporary, names_temporary_namespace},
    system::SessionState,
};

/// Returns whether a new relation with this name is temporary.
pub(super) fn is_new_temporary(state: &SessionState, name: &QualifiedName) -> bool {
    name.schema.as_ref().or(state.search_path().first()).is_some_and(|first| names_temporary_namespace(first))
}

/// Returns what the definition of a new table in `namespace` keeps of its `ON COMMIT`.
pub(super) fn commit_action(namespace: u32, clause: Option<OnCommit>) -> SqlResult<Option<CommitAction>> {
    match clause {
        Some(_) if !is_temporary(namespace) => Err(SqlError::new(
            SqlState::INVALID_TABLE_DEFINITION,
            "ON COMMIT can only be used on temporary tables",
        )),
        None | Some(OnCommit::PreserveRows) => Ok(None),
        Some(OnCommit::DeleteRows) => Ok(Some(CommitAction::DeleteRows)),
        Some(OnCommit::Drop) => Ok(Some(CommitAction::Drop)),
    }
}

/// Fails unless the two tables of a foreign key are both temporary, or both permanent.
pub(super) fn check_reference(child: u32, parent: u32) -> SqlResult<()> {
    if is_temporary(child) != is_temporary(parent) {
        let kind = if is_temporary(child) { "temporary" } else { "permanent" };
        let message = format!("constraints on {kind} tables may reference only {kind} tables");
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
    }
    Ok(())
}

pub(super) fn apply_commit_actions(change: &mut Change<'_, '_>) -> RunResult<()> {
    let schema = &change.state.schema;
    let with_action = |action| schema.temporary_tables().filter(move |table| table.on_commit == Some(action));
    for table in with_action(CommitAction::DeleteRows) {
        if let Some((child, _)) = schema.references_to(table.oid).find(|(child, _)| child.on_commit.is_none())
        {
            let message = "unsupported ON COMMIT and foreign key combination";
            let detail = format!(
                "Table \"{}\" references \"{}\", but they do not have the same ON COMMIT setting.",
                child.name, table.name
            );
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail).into());
        }
        replace_storage(change, table.oid)?;
    }
    drop_objects(
        change,
        &Vec::from_iter(with_action(CommitAction::Drop).map(|table| Object::Table(table.oid))),
        true,
    )
}
