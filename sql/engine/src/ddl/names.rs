//! Chooses the names that PostgreSQL gives to indexes, constraints and sequences, and finds constraints by
//! name.

use std::collections::BTreeSet;

use sql_types::{MAX_NAME_BYTES, SqlError, SqlResult, SqlState};

use crate::schema::{DatabaseSchema, Table};

/// Identifies a constraint of a table by its place in the table's indexes, checks or foreign keys.
#[derive(Clone, Copy, Debug)]
pub(super) enum ConstraintPlace {
    Key(usize),
    Check(usize),
    ForeignKey(usize),
}

pub(super) fn constraints(table: &Table) -> impl Iterator<Item = (&str, ConstraintPlace)> {
    let indexes = table.indexes.iter().enumerate();
    let keys = indexes.filter(|(_, index)| index.is_constraint());
    let checks = table.checks.iter().enumerate();
    let foreign_keys = table.foreign_keys.iter().enumerate();
    keys.map(|(place, index)| (&*index.name, ConstraintPlace::Key(place)))
        .chain(checks.map(|(place, check)| (&*check.name, ConstraintPlace::Check(place))))
        .chain(foreign_keys.map(|(place, key)| (&*key.name, ConstraintPlace::ForeignKey(place))))
}

pub(super) fn find_constraint(table: &Table, name: &str) -> Option<ConstraintPlace> {
    constraints(table).find(|(found, _)| *found == name).map(|(_, place)| place)
}

pub(super) fn require_constraint(table: &Table, name: &str) -> SqlResult<ConstraintPlace> {
    find_constraint(table, name).ok_or_else(|| {
        let message = format!("constraint \"{name}\" for table \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UNDEFINED_OBJECT, message)
    })
}

/// Fails if the table has a constraint with this name.
pub(super) fn check_constraint_name(table: &Table, name: &str) -> SqlResult<()> {
    if find_constraint(table, name).is_some() {
        let message = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
    }
    Ok(())
}

/// The kinds of objects that get a default name.
#[derive(Clone, Copy, Debug)]
pub(super) enum NamedObject {
    PrimaryKey,
    UniqueConstraint,
    Exclusion,
    Index,
    Sequence,
    Check,
    ForeignKey,
}

/// Returns a name such as `table_column_key`. It ends with a number if the namespace has that name already.
pub(super) fn default_name(
    schema: &DatabaseSchema,
    table: &Table,
    columns: &[&str],
    object: NamedObject,
) -> String {
    let (suffix, is_relation, is_constraint) = match object {
        NamedObject::PrimaryKey => ("pkey", true, true),
        NamedObject::UniqueConstraint => ("key", true, true),
        NamedObject::Exclusion => ("excl", true, true),
        NamedObject::Index => ("idx", true, false),
        NamedObject::Sequence => ("seq", true, false),
        NamedObject::Check => ("check", false, true),
        NamedObject::ForeignKey => ("fkey", false, true),
    };
    let mut taken: BTreeSet<&str> = BTreeSet::new();
    for other in schema.tables.values().filter(|other| other.namespace == table.namespace) {
        if is_relation {
            taken.insert(&other.name);
            taken.extend(other.indexes.iter().map(|index| &*index.name));
        }
        if is_constraint {
            taken.extend(constraints(other).map(|(name, _)| name));
        }
    }
    if is_relation {
        let sequences = schema.sequences.values().filter(|sequence| sequence.namespace == table.namespace);
        taken.extend(sequences.map(|sequence| &*sequence.name));
    }
    let columns = join_columns(columns);
    let mut name = join_parts(&table.name, &columns, suffix);
    let mut number = 0_usize;
    while taken.contains(&*name) {
        number += 1;
        name = join_parts(&table.name, &columns, &format!("{suffix}{number}"));
    }
    name
}

/// Joins the names of columns with underscores, and numbers a name that repeats.
fn join_columns(columns: &[&str]) -> String {
    let numbered = columns.iter().enumerate().map(|(place, column)| {
        match columns[..place].iter().filter(|earlier| *earlier == column).count() {
            0 => (*column).to_owned(),
            repeats => format!("{column}{repeats}"),
        }
    });
    numbered.collect::<Vec<_>>().join("_")
}

/// Joins the parts of a name, and shortens the longer of the first two parts until the name fits.
fn join_parts(table: &str, columns: &str, suffix: &str) -> String {
    let separator = if columns.is_empty() { "" } else { "_" };
    let room_bytes = MAX_NAME_BYTES - separator.len() - 1 - suffix.len();
    let columns_bytes = columns.len().min(room_bytes.saturating_sub(table.len()).max(room_bytes / 2));
    let table = &table[..table.floor_char_boundary(room_bytes - columns_bytes)];
    let columns = &columns[..columns.floor_char_boundary(columns_bytes)];
    format!("{table}{separator}{columns}_{suffix}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_lose_the_end_of_their_longer_part() {
        let (t, c) = (|count| "t".repeat(count), |count| "c".repeat(count));
        assert_eq!(join_parts("t", "", "pkey"), "t_pkey");
        assert_eq!(join_parts(&t(63), "", "pkey"), format!("{}_pkey", t(58)));
        assert_eq!(join_parts(&t(63), "c", "key"), format!("{}_c_key", t(57)));
        assert_eq!(join_parts("t", &c(200), "key"), format!("t_{}_key", c(57)));
        assert_eq!(join_parts(&t(63), &c(63), "key1"), format!("{}_{}_key1", t(29), c(28)));
        assert_eq!(join_parts(&"é".repeat(31), "c", "key"), format!("{}_c_key", "é".repeat(28)));
    }
}
