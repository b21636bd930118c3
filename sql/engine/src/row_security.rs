//! Chooses the policies of a table that apply to a statement.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::{access::Holder, schema::Table, system::SessionState};

/// Returns the positions of the policies for the client, or for the `owner` of a view. Returns `None` if that role is exempt.
pub(crate) fn chosen_policies(
    state: &SessionState,
    table: &Table,
    owner: Option<Holder>,
) -> SqlResult<Option<Vec<usize>>> {
    let database = &state.schema.database;
    let of_owner = owner.map(|owner| state.rights.of_owner(owner));
    let rights = of_owner.as_ref().unwrap_or(&state.rights);
    let policies = rights.policies(database, table)?;
    if policies.is_some() && !state.variables.allows_row_security() {
        let message =
            format!("query would be affected by row-level security policy for table \"{}\"", table.name);
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    Ok(policies)
}
