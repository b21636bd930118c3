//! The names, OIDs and columns of the system relations, and a builder for their rows.

use std::{borrow::Cow, sync::LazyLock};

use sql_types::{Datum, SqlType};

use crate::schema::{
    GOOGLESQL_INFORMATION_SCHEMA, INFORMATION_SCHEMA, PG_CATALOG, SPANNER_INFORMATION_SCHEMA,
};

/// OID of the session's user. It also stands for the owner of the objects that have none with a name.
pub(super) const OWNER: u32 = 10;
/// OIDs of the relations by which `pg_description` and `pg_depend` name the kind of an object.
pub(super) const PG_CLASS: u32 = 1259;
pub(super) const PG_CONSTRAINT: u32 = 2606;
pub(super) const PG_NAMESPACE: u32 = 2615;
pub(super) const PG_TYPE: u32 = 1247;
pub(super) const PG_EXTENSION: u32 = 3079;
pub(super) const PG_ATTRDEF: u32 = 2604;
pub(super) const PG_REWRITE: u32 = 2618;
pub(super) const PG_PROC: u32 = 1255;
pub(super) const PG_TRIGGER: u32 = 2620;
pub(super) const PG_POLICY: u32 = 3256;
pub(super) const PG_OPCLASS: u32 = 2616;

/// A system relation without its rows.
#[derive(Debug)]
pub(super) struct Layout {
    pub(super) oid: u32,
    pub(super) namespace: u32,
    pub(super) name: &'static str,
    pub(super) is_view: bool,
    pub(super) columns: Vec<(&'static str, SqlType)>,
    /// The values with which each new row starts, one for each column.
    defaults: Vec<Datum>,
}

pub(super) static LAYOUTS: LazyLock<Vec<Layout>> =
    LazyLock::new(|| parse_layouts(include_str!("layouts.txt")));

/// The information schemas of both dialects of Spanner.
pub(super) static SPANNER_LAYOUTS: LazyLock<Vec<Layout>> =
    LazyLock::new(|| parse_layouts(include_str!("spanner_layouts.txt")));

fn paragraphs(text: &'static str) -> impl Iterator<Item = &'static str> {
    text.split("\n\n").filter(|paragraph| !paragraph.starts_with('#'))
}

fn parse_layouts(text: &'static str) -> Vec<Layout> {
    paragraphs(text).filter_map(parse_layout).collect()
}

fn parse_layout(paragraph: &'static str) -> Option<Layout> {
    let mut words = paragraph.split_ascii_whitespace();
    let namespace = match words.next()? {
        "pg_catalog" => PG_CATALOG,
        "information_schema" => INFORMATION_SCHEMA,
        "spanner" => SPANNER_INFORMATION_SCHEMA,
        _ => GOOGLESQL_INFORMATION_SCHEMA,
    };
    let (name, oid, is_view) = (words.next()?, words.next()?.parse().ok()?, words.next()? == "view");
    let (columns, defaults) = words.map(parse_column).collect::<Option<_>>()?;
    Some(Layout { oid, namespace, name, is_view, columns, defaults })
}

fn parse_column(word: &'static str) -> Option<((&'static str, SqlType), Datum)> {
    let mut parts = word.split([':', '=']);
    let (name, sql_type) = (parts.next()?, SqlType::from_name(parts.next()?)?);
    let default = match parts.next() {
        None => Datum::Null,
        Some(text) if sql_type == SqlType::BOOL => Datum::Bool(text == "t"),
        Some(text) if sql_type == SqlType::FLOAT4 => Datum::Float(text.parse().ok()?),
        Some(text) if sql_type.category() == b'N' => Datum::Int(text.parse().ok()?),
        Some(text) => text.into(),
    };
    Some(((name, sql_type), default))
}

pub(super) fn find_layout(namespace: u32, name: &str) -> Option<&'static Layout> {
    LAYOUTS.iter().find(|layout| layout.namespace == namespace && layout.name == name)
}

/// Collects the rows of one system relation.
pub(super) struct Rows {
    layout: &'static Layout,
    /// The values with which each new row starts.
    defaults: Cow<'static, [Datum]>,
    pub(super) rows: Vec<Vec<Datum>>,
}

impl Rows {
    pub(super) fn new(layout: &'static Layout) -> Rows {
        Rows { layout, defaults: Cow::from(&layout.defaults), rows: Vec::new() }
    }

    /// Gives the columns for a catalog this default in place of the empty text.
    pub(super) fn name_catalog(&mut self, catalog: &str) {
        for (default, (name, _)) in self.defaults.to_mut().iter_mut().zip(&self.layout.columns) {
            if name.contains("catalog") && !default.is_null() {
                *default = catalog.into();
            }
        }
    }

    /// Adds a row that has the default values, and returns it so that the caller sets the others.
    pub(super) fn add(&mut self) -> Row<'_> {
        let position = self.rows.len();
        self.rows.push(self.defaults.to_vec());
        Row { layout: self.layout, values: &mut self.rows[position] }
    }
}

pub(super) struct Row<'a> {
    layout: &'static Layout,
    values: &'a mut [Datum],
}

impl Row<'_> {
    /// Sets a column, whose name may have any case. A column of text gets `YES` or `NO` for a boolean, as in the SQL standard.
    pub(super) fn set(&mut self, column: &str, value: impl Into<Datum>) -> &mut Self {
        let position = self.layout.columns.iter().position(|(name, _)| name.eq_ignore_ascii_case(column));
        debug_assert!(position.is_some(), "{} has no column {column}", self.layout.name);
        if let Some(position) = position {
            self.values[position] = match value.into() {
                Datum::Bool(is_so) if self.layout.columns[position].1 != SqlType::BOOL => {
                    (if is_so { "YES" } else { "NO" }).into()
                }
                value => value,
            };
        }
        self
    }
}

/// Returns the number by which the catalog names the column at a position.
pub(super) fn column_number(position: usize) -> Datum {
    Datum::Int(position as i64 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_paragraph_is_a_layout() {
        for paragraph in [include_str!("layouts.txt"), include_str!("spanner_layouts.txt")]
            .into_iter()
            .flat_map(paragraphs)
        {
            assert!(parse_layout(paragraph).is_some(), "{paragraph}");
        }
    }
}
