//! Plans CREATE TABLE.

use std::collections::{BTreeMap, BTreeSet};

use api::{Column, ColumnKind, NewTable, SchemaChange};

use super::{
    already_exists, check_column_count, column, column_type, define, has_unfrozen_field, is_name, keyspace,
    no_change,
};
use crate::{
    cql_error::CqlError,
    messages::ChangeTarget,
    planner::{BindScope, SchemaChangePlan, TableOptions, first_duplicate, options},
    syntax::CreateTable,
    types::{CqlType, Native, uuid},
};

/// Maximum length of a table name (Cassandra's `TABLE_NAME_LENGTH`).
const MAX_TABLE_NAME_LEN: usize = 222;

/// The data type of a new column, and a flag that is true if the column is static.
struct ColumnType {
    ty: CqlType,
    is_static: bool,
}

pub(super) fn bind(create: &CreateTable, scope: &BindScope<'_>) -> Result<SchemaChangePlan, CqlError> {
    let (keyspace, name) = scope.resolve(&create.table)?;
    scope.reject_system(keyspace)?;
    check_clauses(create)?;
    if !scope.schema.keyspaces.contains_key(keyspace) {
        return Err(keyspace::unknown_keyspace(keyspace));
    }
    if scope.schema.table(keyspace, name).is_some() {
        let exists = already_exists(keyspace, &ChangeTarget::Table(name.to_owned()));
        return no_change(create.if_not_exists, exists);
    }
    if create.compact_storage {
        return Err(CqlError::unsupported("COMPACT STORAGE"));
    }
    let options = options::table_options(&create.properties)?;
    let types = column_types(create, keyspace, scope)?;
    let columns = columns(create, keyspace, name, types, &options)?;
    if !is_name(name) {
        return Err(CqlError::Config(format!(
            "{keyspace}.{name}: Table name must not be empty or not contain non-alphanumeric-underscore characters (got \"{name}\")"
        )));
    }
    if name.len() > MAX_TABLE_NAME_LEN {
        return Err(CqlError::Config(format!(
            "{keyspace}.{name}: Table name must not be more than {MAX_TABLE_NAME_LEN} characters long (got {} characters for \"{name}\")",
            name.len()
        )));
    }
    let uuid = options::table_id(&create.properties)?;
    check_id(uuid, scope)?;
    let new_table = NewTable { keyspace: keyspace.to_owned(), name: name.to_owned(), columns, options, uuid };
    Ok(define(Some(SchemaChange::CreateTable(new_table)), create.if_not_exists))
}

/// Checks that no other table has the id that the statement defines. 0 means that it defines none.
fn check_id(uuid: u128, scope: &BindScope<'_>) -> Result<(), CqlError> {
    match scope.schema.tables().find(|table| uuid != 0 && table.uuid == uuid) {
        Some(table) => Err(CqlError::Config(format!(
            "The table id {} is already used by {}.{}",
            uuid::to_text(uuid),
            table.keyspace,
            table.name
        ))),
        None => Ok(()),
    }
}

/// Checks the rules that do not depend on the schema: nothing may be defined twice, and there must be exactly one
/// PRIMARY KEY clause.
fn check_clauses(create: &CreateTable) -> Result<(), CqlError> {
    let table = match &create.table.keyspace {
        Some(keyspace) => format!("{keyspace}.{}", create.table.name),
        None => create.table.name.clone(),
    };
    if let Some(column) = first_duplicate(create.columns.iter().map(|column| &column.name)) {
        return Err(CqlError::Invalid(format!(
            "Duplicate column '{column}' declaration for table '{table}'"
        )));
    }
    let problem = match create.primary_keys.as_slice() {
        [_] => None,
        [] => Some("No PRIMARY KEY specifed"),
        _ => Some("Multiple PRIMARY KEY specified"),
    };
    if let Some(problem) = problem {
        return Err(CqlError::Invalid(format!("{problem} for table '{table}' (exactly one required)")));
    }
    if let Some(column) = first_duplicate(create.clustering_order.iter().map(|(column, _)| column)) {
        return Err(CqlError::Invalid(format!(
            "Duplicate column '{column}' in CLUSTERING ORDER BY clause for table '{table}'"
        )));
    }
    options::reject_duplicates(&create.properties)
}

/// Returns the data type of each column, by column name.
fn column_types(
    create: &CreateTable,
    keyspace: &str,
    scope: &BindScope<'_>,
) -> Result<BTreeMap<String, ColumnType>, CqlError> {
    check_column_count(create.columns.len())?;
    let mut types = BTreeMap::new();
    for column in &create.columns {
        let ty = column_type(column, keyspace, scope)?;
        types.insert(column.name.clone(), ColumnType { ty, is_static: column.is_static });
    }
    if types.values().any(|column| has_unfrozen_field(&column.ty)) {
        return Err(CqlError::invalid(
            "Non-frozen UDTs with nested non-frozen collections are not supported",
        ));
    }
    Ok(types)
}

/// Returns the columns of the new table, in the order that [`NewTable`] requires: partition key, clustering key, all
/// other columns.
fn columns(
    create: &CreateTable,
    keyspace: &str,
    table: &str,
    mut types: BTreeMap<String, ColumnType>,
    options: &BTreeMap<String, String>,
) -> Result<Vec<Column>, CqlError> {
    let (partition, clustering) = create.primary_keys.first().expect("check_clauses has found one clause");
    let mut seen = BTreeSet::new();
    for name in partition.iter().chain(clustering) {
        let Some(column) = types.get(name) else {
            return Err(CqlError::Invalid(format!(
                "Unknown column '{name}' referenced in PRIMARY KEY for table '{table}'"
            )));
        };
        if !seen.insert(name) {
            return Err(CqlError::Invalid(format!(
                "Duplicate column '{name}' in PRIMARY KEY clause for table '{table}'"
            )));
        }
        check_key_column(name, column, keyspace)?;
    }
    let directions = clustering_order(&create.clustering_order, clustering)?;
    let mut columns = Vec::with_capacity(types.len());
    let mut push_key = |name: &String, kind: ColumnKind| {
        let key = types.remove(name).expect("the loop above checked every key column");
        columns.push(column(name, kind, &key.ty));
    };
    for name in partition {
        push_key(name, ColumnKind::PartitionKey);
    }
    for name in clustering {
        let descending = directions.get(name).copied().unwrap_or(false);
        push_key(name, ColumnKind::Clustering { descending });
    }
    if clustering.is_empty() && types.values().any(|column| column.is_static) {
        return Err(static_without_clustering());
    }
    check_counters(&types, options)?;
    for (name, ColumnType { ty, is_static }) in &types {
        columns.push(column(name, if *is_static { ColumnKind::Static } else { ColumnKind::Regular }, ty));
    }
    Ok(columns)
}

/// Returns Cassandra's error for a static column in a table without clustering columns.
pub(super) fn static_without_clustering() -> CqlError {
    CqlError::invalid(
        "Static columns are only useful (and thus allowed) if the table has at least one clustering column",
    )
}

/// Checks that a column can be part of the primary key.
fn check_key_column(name: &str, column: &ColumnType, keyspace: &str) -> Result<(), CqlError> {
    let ty = &column.ty;
    let problem = match ty {
        CqlType::Udt(udt) => format!(
            "Invalid non-frozen user-defined type \"{keyspace}.{}\" for PRIMARY KEY column '{name}'",
            udt.name
        ),
        CqlType::Native(Native::Counter) => {
            format!("counter type is not supported for PRIMARY KEY column '{name}'")
        }
        _ if ty.is_multi_cell() => {
            format!("Invalid non-frozen collection type {ty} for PRIMARY KEY column '{name}'")
        }
        _ if ty.references_duration() => {
            format!("duration type is not supported for PRIMARY KEY column '{name}'")
        }
        _ if column.is_static => format!("Static column '{name}' cannot be part of the PRIMARY KEY"),
        _ => return Ok(()),
    };
    Err(CqlError::Invalid(problem))
}

/// Checks the rules for tables with counters. `types` contains the columns outside the primary key, which must all be
/// counters if any of them is a counter.
fn check_counters(
    types: &BTreeMap<String, ColumnType>,
    options: &BTreeMap<String, String>,
) -> Result<(), CqlError> {
    let is_counter = |column: &ColumnType| column.ty.native() == Some(Native::Counter);
    if !types.values().any(is_counter) {
        return Ok(());
    }
    if !types.values().all(is_counter) {
        return Err(CqlError::invalid("Cannot mix counter and non counter columns in the same table"));
    }
    check_counter_options(options)
}

/// Checks the options of a table with counters. Counters cannot expire.
pub(super) fn check_counter_options(options: &BTreeMap<String, String>) -> Result<(), CqlError> {
    if TableOptions::read(options).default_time_to_live > 0 {
        return Err(CqlError::invalid("Cannot set default_time_to_live on a table with counters"));
    }
    Ok(())
}

fn clustering_order(
    given: &[(String, bool)],
    clustering: &[String],
) -> Result<BTreeMap<String, bool>, CqlError> {
    let directions: BTreeMap<String, bool> = given.iter().cloned().collect();
    let others: Vec<&str> = given
        .iter()
        .map(|(name, _)| name.as_str())
        .filter(|name| !clustering.iter().any(|c| c == name))
        .collect();
    if !others.is_empty() {
        return Err(CqlError::Invalid(format!(
            "Only clustering key columns can be defined in CLUSTERING ORDER directive: [{}] are not clustering columns",
            others.join(", ")
        )));
    }
    for ((name, _), column) in given.iter().zip(clustering) {
        if name == column {
            continue;
        }
        return Err(CqlError::Invalid(if directions.contains_key(column) {
            format!(
                "The order of columns in the CLUSTERING ORDER directive must match that of the clustering columns ({column} must appear before {name})"
            )
        } else {
            format!("Missing CLUSTERING ORDER for column {column}")
        }));
    }
    Ok(directions)
}
