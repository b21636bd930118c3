//! Changes the columns and options of a table.
//!
//! A column that is removed stays in [`Table::dropped_columns`], so that its id is never assigned again. Its cells
//! therefore stay invisible, even if a new column has the same name. They take disk space until their rows are deleted,
//! or the table is truncated or dropped.

use api::{Column, ColumnKind, DroppedColumn, Table, TableAlteration};
use core_types::{ColumnId, Error};

/// Maximum number of columns of a table, including removed ones.
const MAX_COLUMNS: usize = 20_000;

/// Returns a copy of `table` with the change `alteration`.
///
/// # Errors
/// If the change contradicts the current columns, for example because a column already exists.
pub(crate) fn apply(alteration: &TableAlteration, table: &Table) -> Result<Table, Error> {
    let mut altered = table.clone();
    match alteration {
        TableAlteration::AddColumns(columns) => add_columns(&mut altered, columns)?,
        TableAlteration::DropColumns { names, dropped_at_micros } => {
            drop_columns(&mut altered, names, *dropped_at_micros)?;
        }
        TableAlteration::RenameColumns(renames) => rename_columns(&mut altered, renames)?,
        TableAlteration::SetOptions(options) => altered.options.extend(options.clone()),
    }
    // The sort is stable, so the columns of the primary key stay in front, in their order.
    altered.columns.sort_by(|a, b| name_outside_key(a).cmp(&name_outside_key(b)));
    Ok(altered)
}

fn add_columns(table: &mut Table, columns: &[Column]) -> Result<(), Error> {
    // Ids are assigned from 1 without gaps, so the highest id is also the number of columns so far.
    let last = table.present_and_dropped_columns().map(|column| column.id.0).max().unwrap_or(0);
    if last as usize + columns.len() > MAX_COLUMNS {
        return Err(Error::invalid(format!(
            "a table may have at most {MAX_COLUMNS} columns, including those that were dropped"
        )));
    }
    for (column, id) in columns.iter().zip(last + 1..) {
        if is_in_key(column) {
            return Err(Error::invalid(format!(
                "the column {} cannot be added to the primary key of an existing table",
                column.name
            )));
        }
        check_is_new(table, &column.name)?;
        table.columns.push(Column { id: ColumnId(id), ..column.clone() });
    }
    Ok(())
}

fn drop_columns(table: &mut Table, names: &[String], dropped_at_micros: i64) -> Result<(), Error> {
    for name in names {
        let index = find(table, name)?;
        if is_in_key(&table.columns[index]) {
            return Err(Error::invalid(format!(
                "the column {name} is part of the primary key and cannot be dropped"
            )));
        }
        let column = table.columns.remove(index);
        table.dropped_columns.push(DroppedColumn { column, dropped_at_micros });
    }
    Ok(())
}

fn rename_columns(table: &mut Table, renames: &[(String, String)]) -> Result<(), Error> {
    for (old, new) in renames {
        let index = find(table, old)?;
        check_is_new(table, new)?;
        table.columns[index].name.clone_from(new);
    }
    Ok(())
}

/// Returns the position of the column `name` in [`Table::columns`].
fn find(table: &Table, name: &str) -> Result<usize, Error> {
    table.columns.iter().position(|column| column.name == name).ok_or_else(|| {
        Error::not_found(format!("the table {}.{} has no column {name}", table.keyspace, table.name))
    })
}

fn check_is_new(table: &Table, name: &str) -> Result<(), Error> {
    if table.columns.iter().any(|column| column.name == name) {
        return Err(Error::already_exists(format!(
            "the table {}.{} already has a column {name}",
            table.keyspace, table.name
        )));
    }
    Ok(())
}

fn is_in_key(column: &Column) -> bool {
    matches!(column.kind, ColumnKind::PartitionKey | ColumnKind::Clustering { .. })
}

/// Returns the name of a column, or `None` if the column is part of the primary key.
fn name_outside_key(column: &Column) -> Option<&str> {
    (!is_in_key(column)).then_some(column.name.as_str())
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeSet;

    use core_types::{ErrorKind, TableId};
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;

    fn column(name: &str, kind: ColumnKind) -> Column {
        Column { id: ColumnId(0), name: name.to_owned(), kind, type_name: "int".to_owned() }
    }

    /// Returns changes of a table that has the columns `a`, `b` and `c`, of which `c` is outside the primary key.
    pub(crate) fn alteration() -> impl Strategy<Value = TableAlteration> {
        let name = || select(vec!["a", "b", "c", "d", "e"]).prop_map(str::to_owned);
        let kind = select(vec![ColumnKind::Regular, ColumnKind::Static]);
        let new_column = (name(), kind).prop_map(|(name, kind)| column(&name, kind));
        prop_oneof![
            4 => vec(new_column, 1..3).prop_map(TableAlteration::AddColumns),
            3 => (vec(name(), 1..3), any::<i64>()).prop_map(|(names, dropped_at_micros)| {
                TableAlteration::DropColumns { names, dropped_at_micros }
            }),
            2 => vec((name(), name()), 1..3).prop_map(TableAlteration::RenameColumns),
            1 => (name(), name()).prop_map(|option| TableAlteration::SetOptions([option].into())),
        ]
    }

    /// Returns a table with the columns `b` and `a` as its key, and a column `c`.
    fn table() -> Table {
        let kinds =
            [ColumnKind::PartitionKey, ColumnKind::Clustering { descending: true }, ColumnKind::Regular];
        let columns = (1..).zip(["b", "a", "c"]).zip(kinds);
        let numbered = |((id, name), kind)| Column { id: ColumnId(id), ..column(name, kind) };
        Table {
            id: TableId(1),
            uuid: 1,
            keyspace: "s".to_owned(),
            name: "t".to_owned(),
            columns: columns.map(numbered).collect(),
            options: [].into(),
            dropped_columns: Vec::new(),
            indexes: Vec::new(),
        }
    }

    /// Returns the ids of all columns that the table has or had, ascending.
    fn ids(table: &Table) -> Vec<u32> {
        let mut ids: Vec<u32> = table.present_and_dropped_columns().map(|column| column.id.0).collect();
        ids.sort_unstable();
        ids
    }

    proptest! {
        #[test]
        fn ids_are_never_reused_and_columns_stay_in_order(alterations in vec(alteration(), 0..40)) {
            let mut table = table();
            for alteration in alterations {
                let Ok(altered) = apply(&alteration, &table) else { continue };
                let count = altered.columns.len() + altered.dropped_columns.len();
                prop_assert_eq!(ids(&altered), (1..=count as u32).collect::<Vec<_>>());
                prop_assert!(altered.dropped_columns.starts_with(&table.dropped_columns));
                let key: Vec<u32> = altered.columns[..2].iter().map(|column| column.id.0).collect();
                prop_assert_eq!(key, [1, 2]);
                prop_assert!(altered.columns[2..].is_sorted_by(|a, b| a.name < b.name));
                let names: BTreeSet<&String> = altered.columns.iter().map(|column| &column.name).collect();
                prop_assert_eq!(names.len(), altered.columns.len());
                table = altered;
            }
        }
    }

    #[test]
    fn a_column_that_is_added_again_has_a_new_id() {
        let drop = TableAlteration::DropColumns { names: vec!["c".to_owned()], dropped_at_micros: 7 };
        let dropped = apply(&drop, &table()).expect("the column exists");
        let add = TableAlteration::AddColumns(vec![column("c", ColumnKind::Static)]);
        let added = apply(&add, &dropped).expect("the name is free");
        assert_eq!(added.columns[2], Column { id: ColumnId(4), ..column("c", ColumnKind::Static) });
        let old = Column { id: ColumnId(3), ..column("c", ColumnKind::Regular) };
        assert_eq!(added.dropped_columns, [DroppedColumn { column: old, dropped_at_micros: 7 }]);
    }

    #[test]
    fn impossible_changes_are_rejected() {
        let drop =
            |name: &str| TableAlteration::DropColumns { names: vec![name.to_owned()], dropped_at_micros: 7 };
        let rename =
            |old: &str, new: &str| TableAlteration::RenameColumns(vec![(old.to_owned(), new.to_owned())]);
        let add = |name: &str, kind| TableAlteration::AddColumns(vec![column(name, kind)]);
        let many =
            (0..MAX_COLUMNS).map(|number| column(&format!("c{number}"), ColumnKind::Regular)).collect();
        for (alteration, kind) in [
            (drop("a"), ErrorKind::Invalid),
            (drop("d"), ErrorKind::NotFound),
            (rename("d", "e"), ErrorKind::NotFound),
            (rename("a", "c"), ErrorKind::AlreadyExists),
            (add("a", ColumnKind::Regular), ErrorKind::AlreadyExists),
            (add("d", ColumnKind::PartitionKey), ErrorKind::Invalid),
            (TableAlteration::AddColumns(many), ErrorKind::Invalid),
        ] {
            assert_eq!(apply(&alteration, &table()).map_err(|error| error.kind), Err(kind), "{alteration:?}");
        }
    }
}
