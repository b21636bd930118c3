//! Answers `SPLIT AT` and `SHOW RANGES`.

use std::sync::Arc;

use kv::RangeStatus;
use sql_syntax::ast::{Expr, QualifiedName};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, is_key_readable, quote_identifier, to_text};

use super::SqlSession;
use crate::{
    index_entries::{index_prefix, take_value},
    interruption::{read_only_error, sql_error},
    keys::{owner_of, prefix_range, storage_prefix, table_prefix},
    results::ResultColumn,
    schema::{Index, Relation, Table, is_temporary, undefined_relation},
};

/// Returns the columns of `SHOW RANGES`.
pub(super) fn range_columns() -> Arc<[ResultColumn]> {
    let (number, text) = (SqlType::INT8, SqlType::TEXT);
    let columns = [
        ("range", number),
        ("start_key", text),
        ("end_key", text),
        ("bytes", number),
        ("leader", number),
        ("replicas", text),
    ];
    columns.map(|(name, sql_type)| ResultColumn { sql_type, ..ResultColumn::text(name) }).into()
}

fn wrong_object(name: &QualifiedName, kind: &str) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not {kind}", name.name))
}

impl SqlSession {
    /// Lets a range begin at each of the `keys` of an index, or of a table's primary key. Each split commits by itself.
    pub(super) async fn split(
        &mut self,
        name: &QualifiedName,
        is_index: bool,
        keys: &[Vec<Expr>],
    ) -> SqlResult<()> {
        self.require_alone("SPLIT AT")?;
        if self.state.variables.is_read_only() {
            return Err(read_only_error("SPLIT AT"));
        }
        self.take_snapshot().await?;
        let schema = self.state.schema.clone();
        self.state.rights.require_schema_change(&schema)?;
        let (table, index) =
            match schema.relation(name, self.state.search_path()).ok_or_else(|| undefined_relation(name))? {
                Relation::Table(table) if !is_index => (table, table.primary_key()),
                Relation::Index(table, index) if is_index => (table, Some(index)),
                _ => return Err(wrong_object(name, if is_index { "an index" } else { "a table" })),
            };
        let Some(index) = index.filter(|_| !is_temporary(table.oid)) else {
            return Err(wrong_object(
                name,
                "stored in ranges by a key: it is temporary, or has no primary key",
            ));
        };
        let (types, mut starts) =
            (Vec::from_iter(index.columns.iter().map(|column| column.sql_type(table))), Vec::new());
        for values in keys {
            let Some(types) = types.get(..values.len()) else {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    format!("SPLIT AT has more values than \"{}\" has columns", index.name),
                ));
            };
            let values = self.evaluate_constants(values, types).await?;
            let values = values
                .ok_or_else(|| SqlError::unsupported("a volatile or user-defined function in SPLIT AT"))?;
            starts.push(index_prefix(table, index, &values));
        }
        // From the end, each key is copied only once.
        starts.sort_unstable();
        for start in starts.iter().rev() {
            self.supervisor.wait_for(self.client.split_at(start)).await?.map_err(sql_error)?;
        }
        Ok(())
    }

    /// Returns the rows of `SHOW RANGES`: for all ranges, or for those that can have keys of a table or of its indexes.
    pub(super) async fn show_ranges(&mut self, name: Option<&QualifiedName>) -> SqlResult<Vec<Vec<Datum>>> {
        self.take_snapshot().await?;
        let (from, to) =
            match name.map(|name| (name, self.state.schema.relation(name, self.state.search_path()))) {
                None => prefix_range(Vec::new()),
                Some((_, Some(Relation::Table(table)))) if !is_temporary(table.oid) => {
                    prefix_range(table_prefix(table.storage))
                }
                Some((name, Some(_))) => return Err(wrong_object(name, "a permanent table")),
                Some((name, None)) => return Err(undefined_relation(name)),
            };
        let ranges = self.supervisor.wait_for(self.client.ranges(&from, &to)).await?.map_err(sql_error)?;
        self.supervisor.leave_worker().await?;
        let row = |RangeStatus { number, start, end, replicas, leader }| {
            let nodes = Vec::from_iter(replicas.iter().map(ToString::to_string)).join(",");
            let [start, end] = [start, end]
                .map(|key| if key.is_empty() { Datum::Null } else { self.describe_key(&key).into() });
            let [leader, bytes] = leader.map_or([Datum::Null, Datum::Null], |(node, bytes)| {
                [node.0, bytes].map(|it| Datum::Int(it as i64))
            });
            vec![
                Datum::Int(number.into()),
                start,
                end,
                bytes,
                leader,
                if number == 0 { "all".to_owned() } else { nodes }.into(),
            ]
        };
        Ok(ranges.into_iter().map(row).collect())
    }

    /// Names the table or index of a key. Adds its values, if the client may read them.
    fn describe_key(&self, key: &[u8]) -> String {
        let schema = &self.state.schema;
        let Some((_, owner)) = owner_of(key).filter(|(database, _)| *database == schema.database.oid) else {
            return "another database".to_owned();
        };
        let Some(table) = schema.tables.get(&owner) else { return format!("the relation {owner}") };
        let rest_in =
            |index: &'_ Index| key.strip_prefix(&storage_prefix(index.storage.unwrap_or(table.storage))[..]);
        let Some((index, rest)) = table.indexes.iter().find_map(|index| Some((index, rest_in(index)?)))
        else {
            return quote_identifier(&table.name).to_string();
        };
        let name = quote_identifier(if index.storage.is_some() { &index.name } else { &table.name });
        format!("{name} ({})", self.describe_values(table, index, rest).join(", "))
    }

    /// Returns the column values in `key` as text. Ends with `?` at a value that cannot be decoded, or that the user may not read.
    fn describe_values(&self, table: &Table, index: &Index, mut key: &[u8]) -> Vec<String> {
        let may_read = self.state.rights.may_see_all(&self.state.schema, table);
        let mut texts = Vec::new();
        for column in &index.columns {
            let sql_type = column.sql_type(table);
            if key.is_empty() {
                break;
            }
            match (may_read && is_key_readable(sql_type)).then(|| take_value(column, &mut key)) {
                Some(Ok(Datum::Null)) => texts.push("null".to_owned()),
                Some(Ok(value)) => {
                    texts.push(to_text(&value, sql_type, &self.state).chars().take(256).collect())
                }
                _ => return [texts, vec!["?".to_owned()]].concat(),
            }
        }
        texts
    }
}
