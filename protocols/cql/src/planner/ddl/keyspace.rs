//! Plans CREATE KEYSPACE and ALTER KEYSPACE.

use std::collections::{BTreeMap, BTreeSet};

use api::{Keyspace, SchemaChange};

use super::{already_exists, define, is_name, no_change};
use crate::{
    cql_error::CqlError,
    messages::ChangeTarget,
    planner::{BindScope, SchemaChangePlan, options},
    syntax::Property,
};

/// Maximum length of a keyspace name (Cassandra's `NAME_LENGTH`).
pub(super) const MAX_NAME_LEN: usize = 48;

/// The properties in the WITH clause of CREATE KEYSPACE or ALTER KEYSPACE.
struct Properties<'a> {
    replication: Option<&'a [(String, String)]>,
    /// An invalid value is kept as an error, because Cassandra reports the errors of all other properties first.
    durable_writes: Option<Result<bool, CqlError>>,
}

impl Properties<'_> {
    fn read(properties: &[(String, Property)]) -> Result<Properties<'_>, CqlError> {
        let mut read = Properties { replication: None, durable_writes: None };
        let mut seen = BTreeSet::new();
        for (property, value) in properties {
            if !seen.insert(property) {
                return Err(CqlError::Syntax(format!("Multiple definitions for property '{property}'")));
            }
            match (property.as_str(), value) {
                ("replication", Property::Map(entries)) => read.replication = Some(entries),
                ("durable_writes", Property::Text(text)) => {
                    read.durable_writes = Some(options::boolean(property, text));
                }
                ("replication", _) => return Err(options::not_a_map(property)),
                ("durable_writes", _) => read.durable_writes = Some(Err(options::not_a_string(property))),
                ("fast_path", _) => return Err(CqlError::unsupported("fast_path")),
                _ => return Err(CqlError::Syntax(format!("Unknown property '{property}'"))),
            }
        }
        Ok(read)
    }
}

/// Checks the characters and the length of a new keyspace's name.
pub(crate) fn check_name(name: &str) -> Result<(), CqlError> {
    if !is_name(name) {
        return Err(CqlError::Invalid(format!(
            "Keyspace name must not be empty and must contain alphanumeric or underscore characters only (got \"{name}\")"
        )));
    }
    if name.len() > MAX_NAME_LEN {
        return Err(CqlError::Invalid(format!(
            "Keyspace name must not be more than {MAX_NAME_LEN} characters long (got {} characters for \"{name}\")",
            name.len()
        )));
    }
    Ok(())
}

pub(super) fn create(
    name: &str,
    if_not_exists: bool,
    properties: &[(String, Property)],
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    check_name(name)?;
    if matches!(name, "system" | "system_schema") {
        return Err(CqlError::Invalid(format!("System keyspace '{name}' is not user-modifiable")));
    }
    scope.reject_system(name)?;
    let properties = Properties::read(properties)?;
    let Some(given) = properties.replication else {
        return Err(CqlError::invalid("Missing mandatory option 'replication'"));
    };
    if scope.schema.keyspaces.contains_key(name) {
        return no_change(if_not_exists, already_exists(name, &ChangeTarget::Keyspace));
    }
    let durable_writes = properties.durable_writes.unwrap_or(Ok(true))?;
    let (replication, warnings) = options::replication(name, given, &BTreeMap::new(), &datacenters(scope))?;
    let change = SchemaChange::CreateKeyspace { name: name.to_owned(), replication, durable_writes };
    Ok(SchemaChangePlan { change: Some(change), if_exists: if_not_exists, warnings })
}

pub(super) fn alter(
    name: &str,
    if_exists: bool,
    properties: &[(String, Property)],
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    scope.reject_system(name)?;
    let properties = Properties::read(properties)?;
    // An empty map of replication options changes nothing.
    let given = properties.replication.filter(|given| !given.is_empty());
    if given.is_some_and(|given| given.iter().all(|(option, _)| option != "class")) {
        return Err(options::missing_class());
    }
    let Some(keyspace) = scope.schema.keyspaces.get(name) else {
        return no_change(if_exists, unknown_keyspace(name));
    };
    let durable_writes = properties.durable_writes.transpose()?;
    let mut altered = Keyspace::clone(keyspace);
    altered.durable_writes = durable_writes.unwrap_or(keyspace.durable_writes);
    let mut warnings = Vec::new();
    if let Some(given) = given {
        (altered.replication, warnings) =
            options::replication(name, given, &keyspace.replication, &datacenters(scope))?;
    }
    if altered == **keyspace {
        return Ok(define(None, if_exists));
    }
    let replication = given.map(|_| altered.replication);
    let change = SchemaChange::AlterKeyspace { name: name.to_owned(), replication, durable_writes };
    Ok(SchemaChangePlan { change: Some(change), if_exists, warnings })
}

/// Returns Cassandra's error for a keyspace that does not exist.
pub(super) fn unknown_keyspace(name: &str) -> CqlError {
    CqlError::Invalid(format!("Keyspace '{name}' doesn't exist"))
}

/// Returns the number of nodes in each datacenter.
fn datacenters(scope: &BindScope<'_>) -> BTreeMap<String, u32> {
    let mut datacenters = BTreeMap::new();
    for node in &scope.cluster.nodes {
        *datacenters.entry(node.locality.region.clone()).or_default() += 1;
    }
    datacenters
}
