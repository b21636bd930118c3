//! The definitions of row level security: the policies of a table, and whether they apply.

use serde::{Deserialize, Serialize};
use sql_syntax::ast::PolicyCommand;

use crate::{access::Holder, stored_expression::StoredExpression};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RowSecurity {
    pub(crate) is_enabled: bool,
    /// `true` if the policies also apply to the table's owner.
    pub(crate) is_forced: bool,
    /// In the order of their names, in which the restrictive ones are checked.
    pub(crate) policies: Vec<Policy>,
}

/// Says which rows some roles may see or write. A row needs one permissive policy, and all restrictive ones.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Policy {
    pub(crate) oid: u32,
    pub(crate) name: String,
    pub(crate) is_restrictive: bool,
    pub(crate) command: PolicyCommand,
    pub(crate) roles: Vec<Holder>,
    /// The condition for existing rows, and for new ones unless there is a `check`.
    pub(crate) using: Option<StoredExpression>,
    pub(crate) check: Option<StoredExpression>,
    pub(crate) comment: Option<String>,
}

impl RowSecurity {
    pub(crate) fn is_default(&self) -> bool {
        *self == RowSecurity::default()
    }
}

impl Policy {
    fn expressions(&self) -> impl Iterator<Item = &StoredExpression> {
        self.using.iter().chain(&self.check)
    }

    /// Returns the OIDs of the definitions that the conditions name.
    pub(crate) fn objects(&self) -> impl Iterator<Item = u32> {
        self.expressions().flat_map(StoredExpression::objects)
    }

    /// Returns whether a condition reads a column, which is given as its table's OID and its position.
    pub(crate) fn reads(&self, column: (u32, usize)) -> bool {
        self.expressions().flat_map(StoredExpression::read_columns).any(|read| read == column)
    }
}
