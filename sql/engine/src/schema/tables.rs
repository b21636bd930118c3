//! The definitions of tables and views, with their checks and foreign keys.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sql_syntax::ast;
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    Column, ColumnDefault, ETCD, Index, IndexKind, Parentage, Partitioning, RowSecurity, StorageId, TOPICS,
    Trigger,
};
use crate::access::Access;
use crate::stored_expression::StoredExpression;

/// A table or a view.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Table {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: String,
    pub(crate) storage: StorageId,
    /// All columns, also dropped ones. A row has one value for each, and other definitions name them by position.
    pub(crate) columns: Vec<Column>,
    /// The positions of the first columns in the order in which users see them, unless that is the order of `columns`.
    /// A partition has the positions of its parent, but keeps the order with which it was created.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) column_order: Vec<usize>,
    /// All indexes, also those of the primary key and of unique constraints.
    pub(crate) indexes: Vec<Index>,
    pub(crate) checks: Vec<Check>,
    pub(crate) foreign_keys: Vec<ForeignKey>,
    /// In the order of their names, in which they fire.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) triggers: Vec<Trigger>,
    /// `true` after `DISABLE TRIGGER ALL`. Changes of this table then cause no checks and no actions of foreign keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_disabled_triggers: bool,
    /// The query of a view. Unless it is materialized, a view has no rows, indexes or constraints.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) query: Option<StoredExpression>,
    /// Set for a materialized view. It is `false` while the view has no data, and cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) is_populated: Option<bool>,
    #[serde(default, skip_serializing_if = "RowSecurity::is_default")]
    pub(crate) row_security: RowSecurity,
    /// Set for a partitioned table, which has no rows of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) partitioning: Option<Partitioning>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) partition_of: Option<Parentage>,
    /// The positions of the columns that `UPDATE` can set, if the rows of a view can be changed. Only the catalog shows them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) updatable_columns: Option<Vec<usize>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) on_commit: Option<CommitAction>,
    /// `true` if the readers of this view also need privileges on what it reads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_invoker: bool,
    /// `true` if the conditions of this view's readers must not see the rows that it hides.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_barrier: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) row_deletion: Option<RowDeletionPolicy>,
    /// Set if the rows are the records of a change stream. No statement of a client can name such a table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) change_stream: Option<ChangeStream>,
    /// The OIDs of the change streams that watch this table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) watchers: Vec<u32>,
    pub(crate) comment: Option<String>,
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub(crate) access: Access,
}

pub(super) fn live_in_order<'t>(
    columns: &'t [Column],
    order: &'t [usize],
) -> impl Iterator<Item = (usize, &'t Column)> + Clone {
    assert!(order.len() <= columns.len());
    let positions = order.iter().copied().chain(order.len()..columns.len());
    positions.map(|position| (position, &columns[position])).filter(|(_, column)| !column.is_dropped)
}

/// The definition of a change stream of Spanner.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ChangeStream {
    /// The OID of each watched table, with the positions of its watched columns unless all are. `None` stands for `FOR ALL`.
    pub(crate) tables: Option<BTreeMap<u32, Option<Vec<usize>>>>,
    /// The options that the user has set, by their names.
    pub(crate) options: BTreeMap<String, String>,
    /// Microseconds since 2000.
    pub(crate) created_at: i64,
}

/// Lets a row expire this number of days after the timestamp in the column at a position.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RowDeletionPolicy {
    pub(crate) column: usize,
    pub(crate) days: u32,
}

/// Says what each commit does with a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum CommitAction {
    DeleteRows,
    Drop,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Check {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) expression: StoredExpression,
    /// `true` if older rows may violate the constraint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_not_valid: bool,

    pub(crate) comment: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ForeignKey {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) columns: Vec<usize>,
    /// OID of the referenced table.
    pub(crate) parent: u32,
    /// The parent's column for each of `columns`. Equal values of both columns have the same key encoding.
    pub(crate) parent_columns: Vec<usize>,
    /// OID of the parent's unique index on `parent_columns`, whose order may differ.
    pub(crate) parent_index: u32,
    pub(crate) on_delete: ForeignKeyAction,
    pub(crate) on_update: ForeignKeyAction,
    /// `true` if the clause `INTERLEAVE IN PARENT` has created this foreign key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_interleave: bool,
    /// `true` if older rows may violate the constraint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_not_valid: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deferral: Option<Deferral>,
    pub(crate) comment: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ForeignKeyAction {
    NoAction,
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

/// Says when a deferrable constraint is checked, unless `SET CONSTRAINTS` chooses another time.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Deferral {
    InitiallyImmediate,
    InitiallyDeferred,
}

impl From<ast::Deferral> for Deferral {
    fn from(deferral: ast::Deferral) -> Deferral {
        match deferral {
            ast::Deferral::InitiallyImmediate => Deferral::InitiallyImmediate,
            ast::Deferral::InitiallyDeferred => Deferral::InitiallyDeferred,
        }
    }
}

impl ForeignKeyAction {
    /// Returns whether the action never changes the referring rows.
    pub(crate) fn only_checks(self) -> bool {
        matches!(self, ForeignKeyAction::NoAction | ForeignKeyAction::Restrict)
    }
}

impl Table {
    /// Returns whether this is a view that is not materialized.
    pub(crate) fn is_view(&self) -> bool {
        self.query.is_some() && !self.is_materialized_view()
    }

    pub(crate) fn is_materialized_view(&self) -> bool {
        self.is_populated.is_some()
    }

    /// Returns the word by which messages call the relation.
    pub(crate) fn noun(&self) -> &'static str {
        match self.query {
            None => "table",
            Some(_) if self.is_materialized_view() => "materialized view",
            Some(_) => "view",
        }
    }

    pub(crate) fn is_topic(&self) -> bool {
        self.namespace == TOPICS
    }

    pub(crate) fn is_etcd(&self) -> bool {
        self.namespace == ETCD
    }

    /// Returns the columns that are not dropped, with their positions, in the order in which users see them.
    pub(crate) fn live_columns(&self) -> impl Iterator<Item = (usize, &Column)> + Clone {
        live_in_order(&self.columns, &self.column_order)
    }

    /// Returns the number by which the catalog names the column at a position. It counts from 1.
    pub(crate) fn column_number(&self, position: usize) -> i16 {
        self.column_order.iter().position(|own| *own == position).unwrap_or(position) as i16 + 1
    }

    /// Returns the column with a [number](Table::column_number), unless it is dropped.
    pub(crate) fn numbered_column(&self, number: i64) -> Option<&Column> {
        let place = usize::try_from(number.checked_sub(1)?).ok()?;
        self.columns.get(*self.column_order.get(place).unwrap_or(&place)).filter(|column| !column.is_dropped)
    }

    /// Lists the positions of the generated columns.
    pub(crate) fn generated_positions(&self) -> impl Iterator<Item = usize> {
        let generated =
            self.live_columns().filter(|(_, column)| matches!(column.default, ColumnDefault::Generated(_)));
        generated.map(|(position, _)| position)
    }

    /// Returns the position of a column.
    pub(crate) fn column(&self, name: &str) -> SqlResult<usize> {
        let found = self.live_columns().find(|(_, column)| column.name == name);
        found.map(|(position, _)| position).ok_or_else(|| {
            let message = format!("column \"{name}\" of relation \"{}\" does not exist", self.name);
            SqlError::new(SqlState::UNDEFINED_COLUMN, message)
        })
    }

    pub(crate) fn primary_key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| matches!(index.kind, IndexKind::PrimaryKey(_)))
    }

    /// Returns the positions of the columns of the primary key.
    pub(crate) fn key_positions(&self) -> impl Iterator<Item = usize> + Clone {
        self.primary_key().into_iter().flat_map(Index::positions)
    }

    pub(crate) fn index(&self, oid: u32) -> Option<&Index> {
        self.indexes.iter().find(|index| index.oid == oid)
    }
}
