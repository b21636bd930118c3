//! Records what the binder finds out about the text of a new definition, so that the printer can store it without names.
//!
//! Each note has the position of its part of the text as its key.

use std::collections::{BTreeMap, BTreeSet};

use sql_functions::extension_of_overload;
use sql_types::{MAX_NAME_BYTES, SqlType, quote_identifier, write_stored};

use super::{Binder, Output, Typed, scope::NamedRelation};
use crate::{
    plan::Scalar,
    stored_expression::{Piece, StoredExpression},
};

/// The position of a policy's table. No text has this position.
pub(super) const POLICY_ROW: usize = usize::MAX - 2;

#[derive(Default)]
pub(super) struct Notes {
    /// The types between which a literal or a column was converted.
    pub(super) conversions: BTreeMap<usize, Vec<(SqlType, SqlType)>>,
    pub(super) columns: BTreeMap<usize, Typed>,
    /// The position of the relation whose whole row is a value.
    pub(super) whole_rows: BTreeMap<usize, usize>,
    /// The columns of `*`, `t.*` or `(row).*` in a list.
    pub(super) expansions: BTreeMap<usize, Vec<Output>>,
    /// The place of the output that a key of `ORDER BY`, `GROUP BY` or `DISTINCT ON` names.
    pub(super) outputs: BTreeMap<usize, usize>,
    /// The columns that `USING` or `NATURAL` compares, at the position of the join's right side.
    pub(super) merged_columns: BTreeMap<usize, Vec<[Typed; 2]>>,
    pub(super) relations: BTreeMap<usize, NotedRelation>,
    /// The column of a relation in each slot. This key is no position.
    pub(super) slots: BTreeMap<usize, NotedColumn>,
    /// The OIDs of the sequences that GoogleSQL names.
    pub(super) sequences: BTreeSet<u32>,
    /// The OID of the user's function that each call names.
    pub(super) functions: BTreeMap<usize, u32>,
    /// The extension of each operator or function that has one for its types. The key also has the symbol or the name.
    extensions: BTreeMap<(usize, String), &'static str>,
    aliases: BTreeSet<String>,
}

pub(super) struct NotedRelation {
    /// A name that no other relation of the query has, so that no subquery hides it.
    pub(super) alias: String,
    /// `None` for a subquery, a function or a common table.
    pub(super) oid: Option<u32>,
    pub(super) column_names: Vec<String>,
    /// `true` for a function whose name stands for its only column.
    pub(super) is_scalar: bool,
}

pub(super) struct NotedColumn {
    /// The position of the column's relation.
    pub(super) relation: usize,
    pub(super) name: Piece,
    pub(super) sql_type: SqlType,
}

impl Binder<'_> {
    /// Records the extension that has an operator or a function for these types, if there is one.
    pub(super) fn note_overload(&mut self, name: &str, arguments: &[SqlType], at: usize) {
        let Some(extension) = extension_of_overload(name, arguments) else { return };
        self.last_overload = Some(at);
        if let Some(notes) = &mut self.notes {
            notes.extensions.insert((at, name.to_owned()), extension);
        }
    }
}

impl Notes {
    pub(super) fn extension(&self, name: &str, at: usize) -> Option<&'static str> {
        self.extensions.get(&(at, name.to_owned())).copied()
    }

    /// Returns the stored form of a text of GoogleSQL that has read these slots. With `is_of_table`, they are columns of its table.
    pub(super) fn written(&self, text: &str, slots: &[usize], is_of_table: bool) -> StoredExpression {
        let columns = BTreeSet::from_iter(slots).into_iter().filter_map(|slot| match self.slots.get(slot) {
            Some(NotedColumn { name: piece @ Piece::ColumnOf(..), .. }) => Some(piece.clone()),
            _ => is_of_table.then_some(Piece::Column(*slot)),
        });
        let relation = |oid| Piece::Relation { oid, alias: String::new(), is_qualified: false };
        let sequence = |oid: &u32| {
            let mut stored = Vec::new();
            write_stored(&(*oid).into(), &mut stored);
            Piece::Value(SqlType::REGCLASS, stored)
        };
        let objects = self
            .relations
            .values()
            .filter_map(|found| found.oid.map(relation))
            .chain(self.sequences.iter().map(sequence));
        StoredExpression(
            [Piece::Written(text.to_owned())].into_iter().chain(columns).chain(objects).collect(),
        )
    }

    /// Records an item of `FROM` with its columns, which have slots of their own.
    pub(super) fn add_relation(&mut self, relation: &NamedRelation, oid: Option<u32>, columns: &[Output]) {
        let NamedRelation { ref name, position, is_scalar, .. } = *relation;
        let (mut alias, mut number) = (name.to_owned(), 0);
        while !self.aliases.insert(alias.clone()) {
            // Small numbers are PostgreSQL's choice. The number of relations ends the search at once.
            number = if number < 9 { number + 1 } else { self.aliases.len().max(number + 1) };
            alias = format!("{}_{number}", &name[..name.floor_char_boundary(MAX_NAME_BYTES - 10)]);
        }
        for Output { name, value, origin } in columns {
            let Scalar::Slot(slot) = value.scalar else { continue };
            let name = match oid {
                Some(oid) if oid == origin.0 => Piece::ColumnOf(oid, origin.1 as usize - 1),
                _ => Piece::Text(quote_identifier(name)),
            };
            self.slots.insert(slot, NotedColumn { relation: position, name, sql_type: value.sql_type });
        }
        let column_names = columns.iter().map(|column| column.name.clone()).collect();
        self.relations.insert(position, NotedRelation { alias, oid, column_names, is_scalar });
    }
}
