//! The definition of a column, and the source of its default.

use serde::{Deserialize, Serialize};
use sql_types::SqlType;

use super::DeclaredType;
use crate::stored_expression::StoredExpression;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) sql_type: SqlType,
    pub(crate) modifier: i32,
    /// The OID of the column's domain. The type and the modifier are then those of the domain's values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) domain: Option<u32>,
    /// The name of the collation, unless it is the default one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) collation: Option<String>,
    pub(crate) is_not_null: bool,
    /// `true` if the type is `spanner.commit_timestamp`: a `timestamptz` that can get the timestamp of its commit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_commit_timestamp: bool,
    /// `true` if `*` and an `INSERT` without names leave the column out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_hidden: bool,
    pub(crate) is_dropped: bool,
    pub(crate) default: ColumnDefault,
    /// The stored form of the value in rows that are older than the column. `None` means NULL.
    pub(crate) missing_value: Option<Vec<u8>>,
    pub(crate) comment: Option<String>,
}

/// The source of a column's value if a statement gives none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ColumnDefault {
    Null,
    Expression(StoredExpression),
    /// The next number of the sequence with this OID: a serial column, or `DEFAULT nextval('name')`.
    Sequence(u32),
    /// The next number of a sequence. With `is_always`, statements must not give a value.
    Identity {
        sequence: u32,
        is_always: bool,
    },
    /// Computes the value from the other columns.
    Generated(StoredExpression),
}

impl Column {
    /// Returns whether the type is `bpchar` without a length. Only such a column stores the trailing spaces of its values.
    pub(crate) fn counts_spaces(&self) -> bool {
        self.sql_type.base == sql_types::BaseType::Bpchar && self.modifier < 0
    }

    /// Returns a column that is nullable and has no default.
    pub(crate) fn new(name: &str, DeclaredType { sql_type, modifier, domain }: DeclaredType) -> Column {
        Column {
            name: name.into(),
            sql_type,
            modifier,
            domain,
            collation: None,
            is_not_null: false,
            is_dropped: false,
            default: ColumnDefault::Null,
            is_commit_timestamp: false,
            is_hidden: false,
            missing_value: None,
            comment: None,
        }
    }

    pub(crate) fn declared(&self) -> DeclaredType {
        DeclaredType { sql_type: self.sql_type, modifier: self.modifier, domain: self.domain }
    }
}

impl ColumnDefault {
    /// Returns the positions of the columns from which a generated column is computed.
    pub(crate) fn source_columns(&self) -> Vec<usize> {
        if let ColumnDefault::Generated(stored) = self { stored.columns() } else { Vec::new() }
    }

    pub(crate) fn expression(&self) -> Option<&StoredExpression> {
        if let ColumnDefault::Expression(stored) | ColumnDefault::Generated(stored) = self {
            Some(stored)
        } else {
            None
        }
    }

    /// Returns the OIDs of the definitions that the default names.
    pub(crate) fn objects(&self) -> Vec<u32> {
        match self {
            ColumnDefault::Sequence(sequence) | ColumnDefault::Identity { sequence, .. } => vec![*sequence],
            _ => self.expression().into_iter().flat_map(StoredExpression::objects).collect(),
        }
    }
}
