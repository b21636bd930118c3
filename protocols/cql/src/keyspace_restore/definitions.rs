//! Converts the definition of a keyspace to the steps that create it again under another name.

use std::collections::BTreeMap;

use api::{Keyspace, ReplicationFactors, SYSTEM_KEYSPACES, Table, UserType};
use core_types::Error;

use super::{levels, marker, step::KeyspaceStep};
use crate::{
    executor::{create_text, user_types_in_order},
    planner,
    syntax::quoted_name,
    types::CqlType,
};

/// Checks that a restored keyspace can have this name.
///
/// # Errors
/// `Invalid` if CREATE KEYSPACE would reject the name.
pub fn check_keyspace_name(name: &str) -> Result<(), Error> {
    if SYSTEM_KEYSPACES.contains(&name) {
        return Err(Error::invalid(format!("{name} is the name of a system keyspace")));
    }
    planner::check_keyspace_name(name).map_err(|error| Error::invalid(error.to_string()))
}

/// The steps that define the copy of a keyspace.
#[derive(Debug)]
pub struct KeyspaceDefinitions {
    /// Steps that create the keyspace, its types and its tables.
    pub before_rows: Vec<KeyspaceStep>,
    /// Steps that create the indexes. They follow the rows, because an index rejects some new values that it accepts in
    /// existing rows.
    pub after_rows: Vec<KeyspaceStep>,
}

impl KeyspaceDefinitions {
    /// Returns the steps that define `original` under the name `name`.
    ///
    /// # Errors
    /// `Invalid` if `original` was itself being restored, and `Corrupt` if one of its types is invalid.
    pub fn new(original: &Keyspace, name: &str) -> Result<KeyspaceDefinitions, Error> {
        if original.tables.contains_key(marker::TABLE) {
            let (name, table) = (&original.name, marker::TABLE);
            return Err(Error::invalid(format!(
                "the keyspace {name} has the table {table}, so it was itself being restored and is incomplete"
            )));
        }
        let copy = Keyspace { name: name.to_owned(), ..original.clone() };
        // The replication factor may just have been lowered.
        let copies =
            levels::owners_of(&copy.ring).present.min(ReplicationFactors::of(&copy.replication).total);
        let types = user_types_in_order(&copy).map_err(|error| Error::corrupt(error.to_string()))?;

        let later_fields: BTreeMap<String, usize> = types
            .iter()
            .filter_map(|ty| Some((quoted_name(&ty.name), first_later_field(&copy, ty)?)))
            .collect();
        let (mut statements, mut additions) = (Vec::new(), Vec::new());
        for user_type in types {
            let (type_name, mut first) = (quoted_name(&user_type.name), user_type.clone());
            let later =
                first.fields.split_off(*later_fields.get(&type_name).unwrap_or(&user_type.fields.len()));
            statements.push(create_text::user_type(&copy, &first));
            additions.extend(later.iter().map(|(field, ty)| {
                format!("ALTER TYPE {}.{type_name} ADD {} {ty}", quoted_name(name), quoted_name(field))
            }));
        }
        let tables = || copy.tables.values().map(|table| &**table);
        let is_early =
            |table: &&Table| table.columns.iter().any(|column| later_fields.contains_key(&column.type_name));
        let (early, late): (Vec<&Table>, Vec<&Table>) = tables().partition(is_early);
        let create = |table| create_text::table(&copy, table, false);
        statements.extend(early.into_iter().map(create).chain(additions).chain(late.into_iter().map(create)));

        let mut before_rows = vec![KeyspaceStep::Begin { statement: create_text::keyspace(&copy), copies }];
        before_rows.extend(statements.into_iter().map(KeyspaceStep::Define));
        let indexes = tables().flat_map(|table| table.indexes.iter().map(move |index| (table, index)));
        let indexes =
            indexes.map(|(table, index)| KeyspaceStep::Define(create_text::index(&copy, table, index)));
        Ok(KeyspaceDefinitions { before_rows, after_rows: indexes.collect() })
    }
}

/// Returns the position of the first field that must be added to a type after the tables with this type exist.
///
/// CREATE TABLE rejects a column of a type that is not frozen and contains a collection that is not frozen either. But
/// ALTER TYPE adds such a field to the type of an existing column.
fn first_later_field(keyspace: &Keyspace, user_type: &UserType) -> Option<usize> {
    let is_multi_cell = |(_, ty): &(String, String)| CqlType::parse(ty).is_ok_and(|ty| ty.is_multi_cell());
    let first = user_type.fields.iter().position(is_multi_cell)?;
    let not_frozen = quoted_name(&user_type.name);
    let mut columns = keyspace.tables.values().flat_map(|table| &table.columns);
    columns.any(|column| column.type_name == not_frozen).then_some(first)
}
