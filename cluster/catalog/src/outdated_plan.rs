//! Recognizes schema changes whose plan is outdated.
//!
//! A protocol plans a change for the schema that its node knows, but other changes may be applied first. For example,
//! another client may drop a user-defined type just before a table with such a column is created. Therefore a change
//! contains the [`fingerprint`] of the definitions that matter to its plan. If the fingerprint is different when the
//! change is applied, the change is rejected, and the protocol plans it again.
//!
//! The fingerprint contains only what matters. So clients that create many tables or types at the same time do not
//! disturb each other.
//!
//! The catalog cannot read the types of columns and fields, because they are text in the language of a protocol. But if
//! such a text refers to a user-defined type, it contains the words of the type's name. If the words have another
//! meaning there, the only harm is that a change may be planned again for no reason.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{ColumnKind, Keyspace, SchemaChange, Table, TableAlteration, UserType};
use core_types::{Encoder, Error, ErrorKind, token_of};

use crate::schema_hash::{self, put_definition};

type Keyspaces = BTreeMap<String, Arc<Keyspace>>;

/// Checks a change before it is applied. `planned` is the fingerprint for the schema on which the change was planned.
///
/// # Errors
/// `Conflict` if a definition that matters to the change is different now.
pub(crate) fn check(planned: Option<u64>, change: &SchemaChange, keyspaces: &Keyspaces) -> Result<(), Error> {
    if planned.is_some() && planned != fingerprint(change, keyspaces) {
        return Err(Error::new(
            ErrorKind::Conflict,
            "another client has changed the schema at the same time; try again",
        ));
    }
    Ok(())
}

/// Returns a hash of all definitions that matter to the plan of a change. Returns `None` if there are none: the change
/// is possible if the objects that it names exist, or do not exist yet. This is checked when it is applied.
///
/// Replicas compare the result with the one in the log. So it must never change for the same schema.
pub(crate) fn fingerprint(change: &SchemaChange, keyspaces: &Keyspaces) -> Option<u64> {
    let mut out = Encoder::new();
    match change {
        SchemaChange::AlterKeyspace { name, .. } => {
            let keyspace = keyspaces.get(name)?;
            schema_hash::put_map(&mut out, &keyspace.replication);
            out.u8(u8::from(keyspace.durable_writes));
        }
        SchemaChange::CreateTable(new_table) => {
            let type_names = new_table.columns.iter().map(|column| column.type_name.as_str());
            put_used_types(&mut out, keyspaces.get(&new_table.keyspace)?, type_names);
        }
        SchemaChange::AlterTable { keyspace, name, alteration } => {
            let keyspace = keyspaces.get(keyspace)?;
            put_table(&mut out, keyspace, keyspace.tables.get(name)?);
            if let TableAlteration::AddColumns(columns) = alteration {
                put_used_types(&mut out, keyspace, columns.iter().map(|column| column.type_name.as_str()));
            }
        }
        SchemaChange::CreateIndex { keyspace, table, .. } => {
            let keyspace = keyspaces.get(keyspace)?;
            put_table(&mut out, keyspace, keyspace.tables.get(table)?);
        }
        SchemaChange::CreateType { keyspace, user_type } => {
            put_used_types(&mut out, keyspaces.get(keyspace)?, field_types(&user_type.fields));
        }
        SchemaChange::AlterType { keyspace, before, fields } => {
            let keyspace = keyspaces.get(keyspace)?;
            put_users(&mut out, keyspace, &before.name);
            put_used_types(&mut out, keyspace, field_types(fields));
        }
        SchemaChange::DropType { keyspace, name } => put_users(&mut out, keyspaces.get(keyspace)?, name),
        SchemaChange::CreateKeyspace { .. }
        | SchemaChange::DropKeyspace { .. }
        | SchemaChange::DropTable { .. }
        | SchemaChange::TruncateTable { .. }
        | SchemaChange::SetIndexReady { .. }
        | SchemaChange::DropIndex { .. }
        | SchemaChange::ChangeAccess(_) => return None,
    }
    Some(token_of(&out.into_vec()) as u64)
}

/// Appends the definition of a table, and the user-defined types that its present and former columns use.
fn put_table(out: &mut Encoder, keyspace: &Keyspace, table: &Table) {
    put_definition(out, table);
    let types = table.present_and_dropped_columns().map(|column| column.type_name.as_str());
    put_used_types(out, keyspace, types);
}

/// Appends everything that contains the user-defined type `name`: types, and the types of columns.
fn put_users(out: &mut Encoder, keyspace: &Keyspace, name: &str) {
    // The first words of the names of these types.
    let mut users = BTreeSet::from([first_word(name)]);
    loop {
        let known = users.len();
        for user_type in keyspace.types.values() {
            if field_types(&user_type.fields).flat_map(words).any(|word| users.contains(word)) {
                users.insert(first_word(&user_type.name));
            }
        }
        if users.len() == known {
            break;
        }
    }
    // Many tables may have equal columns. So creating another one usually does not change the result.
    let columns = keyspace.tables.values().flat_map(|table| &table.columns);
    let columns = columns.filter(|column| words(&column.type_name).any(|word| users.contains(word)));
    let columns: BTreeSet<(bool, &str)> =
        columns.map(|column| (column.kind == ColumnKind::PartitionKey, column.type_name.as_str())).collect();
    for (is_in_partition_key, type_name) in &columns {
        out.u8(u8::from(*is_in_partition_key));
        out.str(type_name);
    }
    // A type may contain a limited number of fields, so the other types that are used together with it matter too.
    let type_names = columns.iter().map(|(_, type_name)| *type_name);
    put_used_types(out, keyspace, type_names.chain(users.iter().copied()));
}

/// Appends the user-defined types to which the data types `type_names` refer, also through other types.
fn put_used_types<'t>(out: &mut Encoder, keyspace: &'t Keyspace, type_names: impl Iterator<Item = &'t str>) {
    let mut found: BTreeSet<&str> = type_names.flat_map(words).collect();
    let mut used: BTreeMap<&str, &UserType> = BTreeMap::new();
    loop {
        let known = used.len();
        for (name, user_type) in &keyspace.types {
            if !used.contains_key(name.as_str()) && found.contains(first_word(name)) {
                found.extend(field_types(&user_type.fields).flat_map(words));
                used.insert(name, user_type);
            }
        }
        if used.len() == known {
            break;
        }
    }
    used.values().for_each(|user_type| schema_hash::put_user_type(out, user_type));
}

fn field_types(fields: &[(String, String)]) -> impl Iterator<Item = &str> {
    fields.iter().map(|(_, type_name)| type_name.as_str())
}

/// Returns the words of a name, or of the text of a data type. Some of them may be empty.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_ascii() && !c.is_ascii_alphanumeric() && c != '_')
}

/// Returns the first word in the name of a user-defined type. Every text that refers to the type contains this word.
/// The word is empty if the name consists of punctuation. Then the name is in quotes, so the text has empty words.
fn first_word(name: &str) -> &str {
    words(name).find(|word| !word.is_empty()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use api::{Column, NewTable, StateChanges};
    use core_types::ColumnId;

    use super::*;
    use crate::state::CatalogState;

    fn column(name: &str, kind: ColumnKind, type_name: &str) -> Column {
        Column { id: ColumnId(0), name: name.into(), kind, type_name: type_name.into() }
    }

    /// Returns the creation of a table with a column `v` of the given type.
    fn create_table(name: &str, type_name: &str) -> SchemaChange {
        let columns =
            vec![column("k", ColumnKind::PartitionKey, "int"), column("v", ColumnKind::Regular, type_name)];
        let (keyspace, name) = ("s".into(), name.into());
        SchemaChange::CreateTable(NewTable { keyspace, name, columns, options: [].into(), uuid: 1 })
    }

    fn user_type(name: &str, field: &str) -> UserType {
        UserType { name: name.into(), fields: vec![("x".into(), field.into())] }
    }

    fn create_type(name: &str, field: &str) -> SchemaChange {
        SchemaChange::CreateType { keyspace: "s".into(), user_type: user_type(name, field) }
    }

    /// Returns a change of a type that has a single field.
    fn alter_type(name: &str, field: &str) -> SchemaChange {
        let fields = vec![("y".into(), field.into())];
        SchemaChange::AlterType { keyspace: "s".into(), before: user_type(name, field), fields }
    }

    fn drop_type(name: &str) -> SchemaChange {
        SchemaChange::DropType { keyspace: "s".into(), name: name.into() }
    }

    fn alter_table(alteration: TableAlteration) -> SchemaChange {
        SchemaChange::AlterTable { keyspace: "s".into(), name: "t".into(), alteration }
    }

    fn add_column(type_name: &str) -> SchemaChange {
        alter_table(TableAlteration::AddColumns(vec![column("w", ColumnKind::Regular, type_name)]))
    }

    fn create_index(target: &str) -> SchemaChange {
        let (keyspace, table, name) = ("s".into(), "t".into(), "i".into());
        SchemaChange::CreateIndex { keyspace, table, name, target: target.into(), options: [].into() }
    }

    fn alter_keyspace() -> SchemaChange {
        SchemaChange::AlterKeyspace { name: "s".into(), replication: None, durable_writes: Some(false) }
    }

    fn apply(state: &mut CatalogState, change: &SchemaChange) {
        state.change(change, &mut StateChanges::new()).expect("the change is possible");
    }

    /// Returns a state with a few types, one of which contains another, and a table that uses it.
    fn state() -> CatalogState {
        let mut state = CatalogState::default();
        let (name, replication) = ("s".into(), [].into());
        apply(&mut state, &SchemaChange::CreateKeyspace { name, replication, durable_writes: true });
        for (name, field) in [("point", "int"), ("line", "frozen<point>"), ("other", "int")] {
            apply(&mut state, &create_type(name, field));
        }
        apply(&mut state, &create_table("t", "frozen<line>"));
        state
    }

    /// Returns whether `change` is rejected if it was planned before `first` is applied.
    fn is_outdated(mut state: CatalogState, change: &SchemaChange, first: &SchemaChange) -> bool {
        let planned = fingerprint(change, &state.keyspaces);
        assert_eq!(check(planned, change, &state.keyspaces), Ok(()));
        apply(&mut state, first);
        assert_eq!(check(None, change, &state.keyspaces), Ok(()), "old log entries have no fingerprint");
        check(planned, change, &state.keyspaces).is_err()
    }

    #[test]
    fn a_change_is_outdated_if_what_it_depends_on_has_changed() {
        let drop_column =
            || alter_table(TableAlteration::DropColumns { names: vec!["v".into()], dropped_at_micros: 1 });
        for (change, first) in [
            (create_table("a", "frozen<point>"), drop_type("point")),
            (create_table("a", "frozen<line>"), alter_type("point", "int")),
            (create_type("a", "frozen<point>"), drop_type("point")),
            (drop_type("point"), create_table("a", "frozen<point>")),
            (drop_type("other"), create_type("a", "list<frozen<other>>")),
            (drop_type("other"), add_column("other")),
            (alter_type("point", "int"), create_table("a", "list<frozen<line>>")),
            (alter_type("point", "int"), alter_type("line", "frozen<point>")),
            (add_column("other"), drop_type("other")),
            (add_column("int"), create_index("v")),
            (drop_column(), create_index("v")),
            (create_index("v"), drop_column()),
            (alter_keyspace(), alter_keyspace()),
        ] {
            assert!(is_outdated(state(), &change, &first), "{change:?} after {first:?}");
        }
    }

    #[test]
    fn independent_changes_do_not_disturb_each_other() {
        let truncate = SchemaChange::TruncateTable { keyspace: "s".into(), name: "t".into() };
        for (change, first) in [
            (create_table("a", "frozen<point>"), create_table("b", "frozen<point>")),
            (create_table("a", "frozen<point>"), drop_type("other")),
            (create_type("a", "frozen<point>"), create_type("b", "frozen<point>")),
            (drop_type("other"), create_table("a", "frozen<point>")),
            (alter_type("point", "int"), create_table("a", "frozen<line>")),
            (add_column("int"), create_table("a", "int")),
            (add_column("int"), truncate.clone()),
            (truncate, add_column("int")),
        ] {
            assert!(!is_outdated(state(), &change, &first), "{change:?} after {first:?}");
        }
    }

    #[test]
    fn names_in_quotes_are_found() {
        for name in ["Two words", "\"", "a\"b", "été"] {
            let mut state = state();
            apply(&mut state, &create_type(name, "int"));
            let create_table = create_table("a", &format!("frozen<\"{}\">", name.replace('"', "\"\"")));
            assert!(is_outdated(state.clone(), &create_table, &drop_type(name)), "{name}");
            assert!(is_outdated(state, &drop_type(name), &create_table), "{name}");
        }
    }

    /// Existing logs contain fingerprints, so they must not change.
    #[test]
    fn fingerprints_do_not_change() {
        let keyspaces = state().keyspaces;
        for (change, expected) in [
            (alter_keyspace(), 0x7cb3_f5c5_8dab_264c),
            (create_table("a", "frozen<line>"), 0xb741_1b67_6d00_5f9b),
            (drop_type("point"), 0x347c_0738_e218_7eb4),
            (add_column("frozen<other>"), 0xcd73_9a87_308c_6844),
        ] {
            assert_eq!(fingerprint(&change, &keyspaces), Some(expected), "{change:?}");
        }
    }
}
