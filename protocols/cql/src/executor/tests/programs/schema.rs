//! Random tables. All their values are made from small numbers, so that writes often have equal keys and values.

use std::{collections::BTreeMap, iter};

use proptest::{collection::vec, prelude::*, sample::select};

/// Maximum number of columns outside the primary key.
pub(super) const MAX_COLUMNS: usize = 5;

/// Data type of a column. A value made from a larger number is also larger in the order of its serialized bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Int,
    Text,
    FrozenList,
    List,
    Set,
    Map,
    UserType,
}

const KINDS: &[Kind] =
    &[Kind::Int, Kind::Text, Kind::FrozenList, Kind::List, Kind::Set, Kind::Map, Kind::UserType];

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Int => "int",
            Kind::Text => "text",
            Kind::FrozenList => "frozen<list<int>>",
            Kind::List => "list<int>",
            Kind::Set => "set<int>",
            Kind::Map => "map<int, text>",
            Kind::UserType => "u",
        }
    }

    /// Returns true if every element of a value is a cell of its own.
    pub(super) fn has_elements(self) -> bool {
        !matches!(self, Kind::Int | Kind::Text | Kind::FrozenList)
    }

    /// Returns the CQL text of a value with these elements, by their keys. A value without elements is null.
    pub(super) fn text(self, elements: &BTreeMap<i64, i32>) -> String {
        let Some(first) = elements.values().next() else {
            return "null".to_owned();
        };
        let entry = |(key, value): (&i64, &i32)| format!("{key}: {}", self.element_text(*key, *value));
        let field = |key: i64| {
            let value = elements.get(&key).map(|value| self.element_text(key, *value));
            format!("f{key}: {}", value.unwrap_or("null".to_owned()))
        };
        match self {
            Kind::Int | Kind::Text => self.element_text(0, *first),
            Kind::FrozenList => format!("{:?}", vec![*first; *first as usize]),
            Kind::List => format!("[{}]", joined(elements.values().map(i32::to_string))),
            Kind::Set => format!("{{{}}}", joined(elements.keys().map(i64::to_string))),
            Kind::Map => format!("{{{}}}", joined(elements.iter().map(entry))),
            Kind::UserType => format!("{{{}}}", joined((0..3).map(field))),
        }
    }

    pub(super) fn element_text(self, key: i64, value: i32) -> String {
        match (self, key) {
            (Kind::Text | Kind::Map, _) | (Kind::UserType, 1) => format!("'{}'", "x".repeat(value as usize)),
            _ => value.to_string(),
        }
    }

    /// Returns the name of one element of a column in a statement, such as `v1[2]`.
    pub(super) fn element_name(self, column: usize, key: i64) -> String {
        if self == Kind::UserType { format!("v{column}.f{key}") } else { format!("v{column}[{key}]") }
    }
}

pub(super) fn joined(texts: impl Iterator<Item = String>) -> String {
    Vec::from_iter(texts).join(", ")
}

pub(super) fn direction(descending: bool) -> &'static str {
    if descending { "DESC" } else { "ASC" }
}

/// The columns of a table. The partition key is `k`, the clustering columns are `c0` and `c1`, and the other columns
/// are `v0`, `v1`, and so on.
#[derive(Clone, Debug)]
pub(super) struct Schema {
    /// Flags of the clustering columns. The order of a column is descending if its flag is true.
    pub(super) clustering: Vec<bool>,
    /// Data types of the other columns, each with a flag that is true for a static column. In a table without
    /// clustering columns, the flags have no effect.
    columns: Vec<(Kind, bool)>,
}

impl Schema {
    pub(super) fn column_count(&self) -> usize {
        self.columns.len()
    }

    pub(super) fn kind(&self, column: usize) -> Kind {
        self.columns[column].0
    }

    pub(super) fn is_static(&self, column: usize) -> bool {
        self.columns[column].1 && !self.clustering.is_empty()
    }

    /// Returns a value by which the rows of a partition are sorted.
    pub(super) fn sort_key(&self, clustering: &[i32]) -> Vec<i32> {
        let values = clustering.iter().zip(&self.clustering);
        values.map(|(value, descending)| if *descending { -value } else { *value }).collect()
    }

    /// Returns the statements that create the table.
    pub(super) fn definition(&self) -> String {
        let keys: Vec<String> = (0..self.clustering.len()).map(|column| format!("c{column}")).collect();
        let column = |column: usize| {
            let suffix = if self.is_static(column) { " static" } else { "" };
            format!("v{column} {}{suffix}", self.kind(column).name())
        };
        let columns = keys.iter().map(|key| format!("{key} int")).chain((0..self.columns.len()).map(column));
        let columns = joined(columns);
        let primary_key = joined(iter::once("k".to_owned()).chain(keys.iter().cloned()));
        let directions = keys.iter().zip(&self.clustering);
        let order = joined(directions.map(|(key, descending)| format!("{key} {}", direction(*descending))));
        let option = match keys.is_empty() {
            true => String::new(),
            false => format!(" WITH CLUSTERING ORDER BY ({order})"),
        };
        format!(
            "CREATE KEYSPACE test WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}\n\
             USE test\n\
             CREATE TYPE u (f0 int, f1 text, f2 int)\n\
             CREATE TABLE t (k int, {columns}, PRIMARY KEY ({primary_key})){option}\n"
        )
    }
}

pub(super) fn schema() -> impl Strategy<Value = Schema> {
    let columns = vec((select(KINDS), any::<bool>()), 1..=MAX_COLUMNS);
    (vec(any::<bool>(), 0..3), columns).prop_map(|(clustering, columns)| Schema { clustering, columns })
}
