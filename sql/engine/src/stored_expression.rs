//! The form in which definitions keep an expression or a query: as text with gaps for relations, columns, types and values.
//!
//! The gaps hold positions, OIDs and stored values. So an expression needs no change when something is renamed, and
//! means the same in every session. `binder/definitions.rs` writes and binds it, and `system/expression_text.rs` spells it.

use serde::{Deserialize, Serialize};
use sql_types::{BaseType, SqlType, read_stored};

use crate::type_oids::definition_of;

/// The namespace by which the binder gets a [`Piece::Function`]. The name is then its OID.
pub(crate) const FUNCTION_BY_OID: &str = "pg_function";

/// The alias by which the binder gets a [`Piece::OwnTable`]. It does not change with the table's name.
pub(crate) const OWN_TABLE: &str = "the table of the policy";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredExpression(pub(crate) Vec<Piece>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Piece {
    Text(String),
    /// A parenthesis that changes no meaning. PostgreSQL leaves these out if it is asked for pretty text.
    Optional(char),
    /// The column of the definition's table at this position.
    Column(usize),
    /// A type with its modifier.
    Type(SqlType, i32),
    /// A constant in its stored form.
    Value(SqlType, Vec<u8>),
    /// A relation in `FROM`, with the alias by which the query names it. With `is_qualified`, a common table could hide it.
    Relation {
        oid: u32,
        alias: String,
        is_qualified: bool,
    },
    /// The column of another table or view, by its OID and its position.
    ColumnOf(u32, usize),
    /// `AS` with this name. It is left out if the piece before it spells the same name.
    Alias(Box<Piece>),
    /// The name of the user's function with this OID.
    Function(u32),
    /// Qualifies the next function with the namespace of this extension, unless the search path has that namespace.
    Extension(String),
    /// The name of the table of a policy.
    OwnTable,
    /// The whole text in GoogleSQL. It is the first piece, and the others only name what it depends on.
    Written(String),
    /// A collation of a user, by its stored name.
    Collation(String),
    /// An operator of an extension. Without its namespace, PostgreSQL would restore it as another operator.
    Operator {
        extension: String,
        symbol: String,
    },
}

impl StoredExpression {
    /// Returns the text, if it is GoogleSQL.
    pub(crate) fn written(&self) -> Option<&str> {
        if let Some(Piece::Written(text)) = self.0.first() { Some(text) } else { None }
    }

    /// Returns the positions of the columns that the expression reads, in ascending order.
    pub(crate) fn columns(&self) -> Vec<usize> {
        let position =
            |piece: &Piece| if let Piece::Column(position) = piece { Some(*position) } else { None };
        let mut positions: Vec<usize> = self.0.iter().filter_map(position).collect();
        positions.sort_unstable();
        positions.dedup();
        positions
    }

    /// Returns the expression for a table that has each column at the position `moved[position]`.
    pub(crate) fn with_positions(&self, moved: &[usize]) -> StoredExpression {
        let pieces = self.0.iter().map(|piece| {
            if let Piece::Column(position) = piece { Piece::Column(moved[*position]) } else { piece.clone() }
        });
        StoredExpression(pieces.collect())
    }

    /// Returns the columns of other relations that a query reads, each as the relation's OID and a position.
    pub(crate) fn read_columns(&self) -> impl Iterator<Item = (u32, usize)> {
        self.0.iter().filter_map(|piece| {
            if let Piece::ColumnOf(oid, position) = piece { Some((*oid, *position)) } else { None }
        })
    }

    /// Returns whether the whole expression is a call. Any other one with operands begins with a parenthesis or a keyword.
    pub(crate) fn is_call(&self) -> bool {
        let has_name = match self.0.first() {
            Some(Piece::Text(first)) => !first.starts_with(['(', '\n']),
            first => matches!(first, Some(Piece::Function(_) | Piece::Extension(_))),
        };
        has_name && matches!(self.0.last(), Some(Piece::Text(last)) if last.ends_with(')'))
    }

    /// Returns the OIDs of the definitions that the expression names.
    pub(crate) fn objects(&self) -> impl Iterator<Item = u32> {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Value(sql_type, stored) if sql_type.base == BaseType::RegClass => {
                read_stored(&mut &stored[..]).ok()?.as_int()?.try_into().ok()
            }
            Piece::Type(sql_type, _) | Piece::Value(sql_type, _) => definition_of(*sql_type),
            Piece::Relation { oid, .. } | Piece::Function(oid) => Some(*oid),
            Piece::Collation(stored) => {
                sql_functions::Collation::from_name(stored).map(sql_functions::Collation::oid)
            }
            _ => None,
        })
    }
}

/// Spells the direction of a key and the place of its NULLs, without the defaults.
pub(crate) fn order_text(is_descending: bool, nulls_first: bool) -> &'static str {
    match (is_descending, nulls_first) {
        (false, false) => "",
        (false, true) => " NULLS FIRST",
        (true, false) => " DESC NULLS LAST",
        (true, true) => " DESC",
    }
}
