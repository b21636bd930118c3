//! Shows partitioned tables and their partitions in the catalog.

use sql_syntax::ast::PartitionStrategy;
use sql_types::{Datum, SqlType, quote_literal, to_text};

use super::{
    layouts::{Rows, column_number},
    session_state::SessionState,
    type_facts::{collation, operator_class},
};
use crate::{
    rows::read_value,
    schema::{PartitionBound, RangeLimit, Table},
};

/// Returns the letter of a strategy in `pg_partitioned_table`, and its keyword.
fn strategy_names(strategy: PartitionStrategy) -> (&'static str, &'static str) {
    match strategy {
        PartitionStrategy::Range => ("r", "RANGE"),
        PartitionStrategy::List => ("l", "LIST"),
        PartitionStrategy::Hash => ("h", "HASH"),
    }
}

/// Spells what follows `PARTITION BY`.
pub(super) fn key_text(state: &SessionState, table: &Table) -> Option<String> {
    let partitioning = table.partitioning.as_ref()?;
    let columns =
        Vec::from_iter(partitioning.key.iter().map(|column| state.index_column_text(table, column, false)));
    Some(format!("{} ({})", strategy_names(partitioning.strategy).1, columns.join(", ")))
}

fn value_text(state: &SessionState, sql_type: SqlType, mut stored: &[u8]) -> String {
    match read_value(&state.schema, sql_type, &mut stored).unwrap_or_default() {
        Datum::Null => "NULL".to_owned(),
        Datum::Bool(value) => value.to_string(),
        Datum::Int(number @ 0..) if sql_type == SqlType::INT4 => number.to_string(),
        other => quote_literal(&to_text(&other, sql_type, state)),
    }
}

/// Spells the bound of a partition.
pub(super) fn bound_text(state: &SessionState, table: &Table) -> Option<String> {
    let parent = state.schema.parent_of(table)?;
    let partitioning = parent.partitioning.as_ref()?;
    let value =
        |place: usize, stored: &[u8]| value_text(state, partitioning.key[place].sql_type(parent), stored);
    let limit = |(place, limit): (usize, &RangeLimit<Vec<u8>>)| match limit {
        RangeLimit::MinValue => "MINVALUE".to_owned(),
        RangeLimit::Value(stored) => value(place, stored),
        RangeLimit::MaxValue => "MAXVALUE".to_owned(),
    };
    Some(match partitioning.partitions.get(&table.oid)? {
        PartitionBound::Default => "DEFAULT".to_owned(),
        PartitionBound::Range(ends) => {
            let [from, to] =
                ends.each_ref().map(|limits| Vec::from_iter(limits.iter().enumerate().map(limit)).join(", "));
            format!("FOR VALUES FROM ({from}) TO ({to})")
        }
        PartitionBound::List(list) => format!(
            "FOR VALUES IN ({})",
            Vec::from_iter(list.iter().map(|stored| value(0, stored))).join(", ")
        ),
        PartitionBound::Hash { modulus, remainder } => {
            format!("FOR VALUES WITH (modulus {modulus}, remainder {remainder})")
        }
    })
}

/// Spells the condition that all rows of a partition meet. Its form can differ from PostgreSQL's.
pub(super) fn condition_text(state: &SessionState, table: &Table) -> Option<String> {
    let (mut conditions, mut child) = (Vec::new(), table.oid);
    for parent in state.schema.ancestors(table) {
        let bound = parent.partitioning.as_ref()?.partitions.get(&child)?;
        conditions.insert(0, bound_condition(state, parent, bound)?);
        child = parent.oid;
    }
    (!conditions.is_empty()).then(|| format!("({})", conditions.join(" AND ")))
}

fn bound_condition(state: &SessionState, parent: &Table, bound: &PartitionBound) -> Option<String> {
    let partitioning = parent.partitioning.as_ref()?;
    let key =
        Vec::from_iter(partitioning.key.iter().map(|column| state.index_column_text(parent, column, false)));
    let value = |place: usize, stored: &[u8]| {
        let sql_type = partitioning.key[place].sql_type(parent);
        let text = value_text(state, sql_type, stored);
        if text.starts_with('\'') { format!("{text}::{}", state.type_name(sql_type)) } else { text }
    };
    let row = |parts: &[String]| {
        if let [only] = parts { only.clone() } else { format!("ROW({})", parts.join(", ")) }
    };
    let beyond = |limits: &[RangeLimit<Vec<u8>>], [usual, after_values]: [&str; 2]| {
        let values = Vec::from_iter(limits.iter().enumerate().map_while(|(place, limit)| match limit {
            RangeLimit::Value(stored) => Some(value(place, stored)),
            _ => None,
        }));
        let operator =
            if limits.get(values.len()) == Some(&RangeLimit::MaxValue) { after_values } else { usual };
        (!values.is_empty()).then(|| format!("({} {operator} {})", row(&key[..values.len()]), row(&values)))
    };
    Some(match bound {
        PartitionBound::Default => {
            let others = partitioning.partitions.values().filter(|other| **other != PartitionBound::Default);
            let others = others.map(|other| Some(format!("({})", bound_condition(state, parent, other)?)));
            let others = others.collect::<Option<Vec<_>>>().filter(|others| !others.is_empty());
            others.map_or("true".to_owned(), |others| format!("NOT ({})", others.join(" OR ")))
        }
        PartitionBound::Range([lower, upper]) => {
            let known = key.iter().map(|column| format!("({column} IS NOT NULL)"));
            Vec::from_iter(known.chain(beyond(lower, [">=", ">"])).chain(beyond(upper, ["<", "<="])))
                .join(" AND ")
        }
        PartitionBound::List(list) => {
            let (nulls, values): (Vec<_>, Vec<_>) =
                list.iter().map(|stored| value(0, stored)).partition(|text| text == "NULL");
            let (column, values) = (&key[0], values.join(", "));
            match (nulls.is_empty(), values.is_empty()) {
                (true, _) => format!("({column} IS NOT NULL) AND ({column} = ANY (ARRAY[{values}]))"),
                (false, true) => format!("({column} IS NULL)"),
                (false, false) => format!("(({column} IS NULL) OR ({column} = ANY (ARRAY[{values}])))"),
            }
        }
        PartitionBound::Hash { modulus, remainder } => {
            format!("(hash_partition_remainder({modulus}, {}) = {remainder})", key.join(", "))
        }
    })
}

/// Lists a table and its ancestors. It is empty for a table that neither is a partition nor can have any.
fn lineage(state: &SessionState, table: &Table) -> Vec<u32> {
    let own = (table.partitioning.is_some() || table.partition_of.is_some()).then_some(table.oid);
    own.into_iter().chain(state.schema.ancestors(table).map(|parent| parent.oid)).collect()
}

pub(super) fn root(state: &SessionState, table: &Table) -> Option<u32> {
    lineage(state, table).pop()
}

/// Returns the rows of `pg_partition_ancestors` as one array.
pub(super) fn ancestor_rows(state: &SessionState, table: &Table) -> Option<Datum> {
    Some(Datum::array(lineage(state, table).into_iter().map(Datum::from).collect()))
}

/// Returns the rows of `pg_partition_tree` as one array.
pub(super) fn tree_rows(state: &SessionState, table: &Table) -> Option<Datum> {
    let top_level = lineage(state, table).len().checked_sub(1)?;
    let all =
        [table].into_iter().chain(state.schema.descendants(table).into_iter().map(|partition| &**partition));
    let row = |own: &Table| -> [Datum; 4] {
        let level = (state.schema.ancestors(own).count() - top_level) as i64;
        [
            own.oid.into(),
            own.partition_of.as_ref().map(|link| link.parent).into(),
            own.partitioning.is_none().into(),
            level.into(),
        ]
    };
    Some(Datum::array(all.flat_map(row).collect()))
}

pub(super) fn pg_inherits(state: &SessionState, rows: &mut Rows) {
    for table in state.schema.tables.values() {
        let Some(parent) = state.schema.parent_of(table) else { continue };
        let indexes =
            table.indexes.iter().filter_map(|index| Some((index.oid, table.original_of(index.oid)?)));
        for (child, parent) in [(table.oid, parent.oid)].into_iter().chain(indexes) {
            rows.add()
                .set("inhrelid", child)
                .set("inhparent", parent)
                .set("inhseqno", 1)
                .set("inhdetachpending", false);
        }
    }
}

pub(super) fn pg_partitioned_table(state: &SessionState, rows: &mut Rows) {
    for table in state.schema.tables.values() {
        let (Some(partitioning), key) = (&table.partitioning, table.partition_key()) else { continue };
        let default = partitioning.partitions.iter().find(|(_, bound)| **bound == PartitionBound::Default);
        let by_type = |fact: &dyn Fn(SqlType) -> u32| {
            Datum::vector(key.columns.iter().map(|column| fact(column.sql_type(table)).into()).collect())
        };
        let expressions =
            Vec::from_iter(key.expressions().map(|stored| state.expression_text(table, stored, false)));
        rows.add()
            .set("partrelid", table.oid)
            .set("partstrat", strategy_names(partitioning.strategy).0)
            .set("partnatts", key.columns.len() as i64)
            .set("partdefid", default.map_or(0, |(oid, _)| *oid))
            .set(
                "partattrs",
                Datum::vector(
                    key.columns
                        .iter()
                        .map(|column| column.position().map_or(Datum::Int(0), column_number))
                        .collect(),
                ),
            )
            .set("partclass", by_type(&|sql_type| operator_class(&key, sql_type, None)))
            .set("partcollation", by_type(&collation))
            .set("partexprs", (!expressions.is_empty()).then(|| expressions.join(", ")));
    }
}
