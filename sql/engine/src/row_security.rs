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
    let of_owner = owner.map(|owner| state.rights.of_owner(database, owner));
    let rights = of_owner.as_ref().unwrap_or(&state.rights);
    if !rights.is_restricted(database, table) {
        return Ok(None);
    } else if !state.variables.allows_row_security() {
        let message =
            format!("query would be affected by row-level security policy for table \"{}\"", table.name);
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    let policies = table.row_security.policies.iter().enumerate();
    let chosen = policies.filter(|(_, policy)| {
        policy.roles.iter().any(|role| *role == Holder::Public || rights.is_member(database, *role))
    });
    Ok(Some(chosen.map(|(position, _)| position).collect()))
}
