//! The definition of an index, which may be that of a constraint.

use serde::{Deserialize, Serialize};
use sql_types::{Datum, SqlType};

use super::{Deferral, StorageId, Table};
use crate::stored_expression::StoredExpression;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Index {
    pub(crate) oid: u32,
    /// Name of the index, and of its constraint.
    pub(crate) name: String,
    pub(crate) kind: IndexKind,
    /// The name of the method, unless it is `btree`. Only the catalog shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) method: Option<String>,
    /// `true` if the index only exists in the catalog, because a B-tree cannot do the work of its method.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_no_entries: bool,
    /// `true` after `NULLS NOT DISTINCT`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) nulls_are_equal: bool,
    /// Marks a deferrable unique constraint. Its entries are stored like those of an index that is not unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deferral: Option<Deferral>,
    pub(crate) columns: Vec<IndexedColumn>,
    /// The place in `columns` and the operator of each part of an exclusion constraint. The columns with `=` come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) operators: Vec<(usize, String)>,
    /// Positions of the columns whose values the entries have besides their keys (`INCLUDE`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) included: Vec<usize>,
    /// The condition of a partial index. Only the rows for which it is true have an entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) predicate: Option<StoredExpression>,
    /// `true` if the calls in the expressions and the condition get the collations of their arguments. The entries of an index from
    /// release 0.2.0 were computed without them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) follows_collations: bool,
    /// `None` for the primary key, whose values are the keys of the rows themselves.
    pub(crate) storage: Option<StorageId>,
    /// `true` while `CREATE INDEX CONCURRENTLY` adds the entries of older rows. Writers keep such an index current, but
    /// nobody reads it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_building: bool,
    /// OID of the table after `INTERLEAVE IN`, which only the catalog shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) parent: Option<u32>,
    /// `true` if a database of GoogleSQL has created the index for a foreign key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_managed: bool,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) constraint_comment: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum IndexKind {
    #[default]
    Plain,
    Unique,
    /// A unique constraint, with its OID.
    UniqueConstraint(u32),
    /// An exclusion constraint, with its OID.
    Exclusion(u32),
    /// The primary key, with the OID of its constraint.
    PrimaryKey(u32),
}

/// Names the source of an index column: a column of the table, or an expression.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum IndexValue {
    /// The table's column at this position.
    Column(usize),
    /// An immutable expression, with the type of its result.
    Expression(StoredExpression, SqlType),
}

/// A column of an index, with the order in which its values are stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct IndexedColumn {
    pub(crate) value: IndexValue,
    /// The name after `COLLATE`, which only the catalog shows. Entries always have the order of their bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) collation: Option<String>,
    /// The name of an operator class such as `text_pattern_ops`, which only the catalog shows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) operator_class: Option<String>,
    pub(crate) is_descending: bool,
    pub(crate) nulls_first: bool,
}

impl IndexKind {
    pub(crate) fn is_unique(self) -> bool {
        !matches!(self, IndexKind::Plain | IndexKind::Exclusion(_))
    }

    /// Returns the OID of the constraint that has the index.
    pub(crate) fn constraint(self) -> Option<u32> {
        match self {
            IndexKind::PrimaryKey(oid) | IndexKind::UniqueConstraint(oid) | IndexKind::Exclusion(oid) => {
                Some(oid)
            }
            IndexKind::Plain | IndexKind::Unique => None,
        }
    }
}

impl Index {
    /// Returns whether no two rows have equal values at any time. A deferrable constraint does not promise this.
    pub(crate) fn is_unique(&self) -> bool {
        self.kind.is_unique() && self.deferral.is_none()
    }

    pub(crate) fn is_exclusion(&self) -> bool {
        matches!(self.kind, IndexKind::Exclusion(_))
    }

    /// Lists the columns in the order of the definition. An exclusion constraint stores them in another one.
    pub(crate) fn declared_columns(&self) -> impl Iterator<Item = &IndexedColumn> {
        (0..self.columns.len())
            .map(|given| &self.columns[self.operators.get(given).map_or(given, |(place, _)| *place)])
    }

    /// Returns whether queries may find rows through the index.
    pub(crate) fn is_readable(&self) -> bool {
        !self.is_building && !self.has_no_entries
    }

    /// Returns whether the index belongs to a primary key or a unique constraint.
    pub(crate) fn is_constraint(&self) -> bool {
        self.kind.constraint().is_some()
    }

    /// Returns whether rows with these values would be duplicates of each other.
    pub(crate) fn forbids_duplicates_of(&self, values: &[Datum]) -> bool {
        self.kind.is_unique() && (self.nulls_are_equal || !values.iter().any(Datum::is_null))
    }

    /// Returns the positions of the table's columns among the keys. It leaves out expressions.
    pub(crate) fn positions(&self) -> impl Iterator<Item = usize> + Clone {
        self.columns.iter().filter_map(IndexedColumn::position)
    }

    /// Returns whether the index has an entry for each row, and only columns as keys.
    pub(crate) fn is_plain(&self) -> bool {
        self.expressions().next().is_none()
    }

    /// Returns the expressions among the keys, and the predicate.
    pub(crate) fn expressions(&self) -> impl Iterator<Item = &StoredExpression> {
        let keys = self.columns.iter().filter_map(|column| match &column.value {
            IndexValue::Expression(expression, _) => Some(expression),
            IndexValue::Column(_) => None,
        });
        keys.chain(&self.predicate)
    }

    /// Returns the index for a table that has each column at the position `moved[position]`.
    pub(crate) fn with_positions(&self, moved: &[usize]) -> Index {
        let mut index = Index {
            predicate: self.predicate.as_ref().map(|predicate| predicate.with_positions(moved)),
            ..self.clone()
        };
        index.included.iter_mut().for_each(|position| *position = moved[*position]);
        for column in &mut index.columns {
            match &mut column.value {
                IndexValue::Column(position) => *position = moved[*position],
                IndexValue::Expression(stored, _) => *stored = stored.with_positions(moved),
            }
        }
        index
    }

    /// Returns whether the entry of a row depends on this column.
    pub(crate) fn uses(&self, position: usize) -> bool {
        let mut used = self.positions().chain(self.included.iter().copied());
        used.any(|own| own == position)
            || self.expressions().any(|expression| expression.columns().contains(&position))
    }
}

impl IndexedColumn {
    pub(crate) fn sql_type(&self, table: &Table) -> SqlType {
        match self.value {
            IndexValue::Column(position) => table.columns[position].sql_type,
            IndexValue::Expression(_, sql_type) => sql_type,
        }
    }

    pub(crate) fn position(&self) -> Option<usize> {
        if let IndexValue::Column(position) = self.value { Some(position) } else { None }
    }
}
