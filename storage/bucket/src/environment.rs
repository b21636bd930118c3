//! Reads the environment variables of the tools of AWS: credentials, endpoint, region and certificate authorities.

use std::collections::BTreeMap;

/// A copy of environment variables. An empty variable counts as missing. The type has no `Debug`, because it contains
/// secrets.
pub(crate) struct Environment(BTreeMap<String, String>);

impl Environment {
    pub(crate) fn new(variables: &[(&str, impl AsRef<str>)]) -> Environment {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), value.as_ref().to_owned()));
        Environment(variables.collect())
    }

    /// Copies the variables of this process, except those that are not UTF-8.
    pub(crate) fn of_process() -> Environment {
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        Environment(variables.collect())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the value of the first of `names` that is set.
    pub(crate) fn first(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.get(name))
    }
}
