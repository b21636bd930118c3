//! Checks and applies the values that `ALTER DATABASE` and `ALTER ROLE` give to the variables of new sessions.

use sql_syntax::ast::SettingChange;
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{
    privileges::Rights,
    role_options::defaults_of,
    schema::Database,
    system::SessionState,
    variables::{Variables, setting_text},
};

/// Returns the name of the variable unless all are reset, and its value unless it is reset.
pub(crate) fn checked_default(
    state: &SessionState,
    change: &SettingChange,
) -> SqlResult<(Option<String>, Option<String>)> {
    let (name, values) = match change {
        SettingChange::Reset(name) => {
            return Ok((
                name.as_ref().map(|name| state.variables.show(name).map_or(name.clone(), |own| own.0)),
                None,
            ));
        }
        SettingChange::Set(name, values) => (name, values),
    };
    if name == "session_authorization" || name.starts_with("transaction_") {
        return Err(SqlError::new(
            SqlState::CANT_CHANGE_RUNTIME_PARAM,
            format!("parameter \"{name}\" cannot have such a default"),
        ));
    }
    let mut variables = state.variables.clone();
    if !values.is_empty() {
        variables.set_text(name, setting_text(name, Some(values))?.as_deref(), true)?;
    }
    state.rights.authorize_variables(Some(&state.variables), &variables)?;
    variables.show(name).map(|(name, value)| (Some(name), Some(value)))
}

/// Returns the variables of a new session. The client's `parameters` win over the defaults of its role, and these over those of
/// the database. A default that the client may not set is left out, so that it cannot prevent a login.
pub(crate) fn first_variables(
    rights: &Rights,
    user: &str,
    database: &Database,
    parameters: Vec<(String, String)>,
) -> SqlResult<Variables> {
    let (roles, is_superuser) = (rights.roles(), rights.is_superuser());
    let of_role = roles
        .roles
        .get(user)
        .into_iter()
        .flat_map(|role| defaults_of(role, None).chain(defaults_of(role, Some(&database.name))));
    let all = database.defaults.iter().map(|(name, value)| (&**name, &**value)).chain(of_role);
    let build = |parameters: &[(String, String)]| {
        Variables::new(user, is_superuser, parameters)
            .and_then(|variables| rights.authorize_variables(None, &variables).map(|()| variables))
    };
    let allowed = all
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .filter(|one| build(std::slice::from_ref(one)).is_ok());
    build(&[Vec::from_iter(allowed), parameters.clone()].concat()).or_else(|_| build(&parameters))
}
