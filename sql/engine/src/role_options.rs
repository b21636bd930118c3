//! Names the options that SQL keeps in the roles of the store.

/// The options for `BYPASSRLS` and `CREATEDB`. The members of a role do not get them.
pub(crate) const BYPASSES_POLICIES: &str = "bypassrls";
pub(crate) const CREATES_DATABASES: &str = "createdb";

/// Returns how the options begin that hold the defaults of variables, for one database or for all.
pub(crate) fn defaults_prefix(database: Option<&str>) -> String {
    format!("{}postgresql/{}/", api::SESSION_DEFAULT, database.unwrap_or_default())
}

/// Lists the names and the values of a role's defaults, for one database or for all.
pub(crate) fn defaults_of<'a>(
    role: &'a api::Role,
    database: Option<&str>,
) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    let prefix = defaults_prefix(database);
    role.options.iter().filter_map(move |(option, value)| Some((option.strip_prefix(&prefix)?, &**value)))
}
