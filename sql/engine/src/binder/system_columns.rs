//! Binds the system columns of tables, which `*` leaves out.

use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Typed, error_at, scope::NamedRelation};
use crate::plan::Scalar;

impl Binder<'_> {
    /// Returns the value of a system column, or `None` if no visible table has one of this name.
    pub(super) fn system_column(
        &mut self,
        qualifier: &[String],
        name: &str,
        at: usize,
    ) -> SqlResult<Option<Typed>> {
        if !matches!(name, "tableoid" | "ctid" | "xmin" | "xmax" | "cmin" | "cmax") {
            return Ok(None);
        }
        let Some(NamedRelation { oid: Some(oid), table, witness, .. }) =
            self.table_with_column(qualifier, name, at)?
        else {
            return Ok(None);
        };
        let (constant, witness) = (Scalar::Constant((*oid).into()), *witness);
        let key_slot =
            table.as_ref().filter(|target| !target.table.is_topic()).map(|target| target.key_slot());
        let partition_slot = table.as_ref().and_then(|target| target.partition_slot());
        let is_written = key_slot.is_some() && key_slot == self.written_key_slot;
        let (scalar, sql_type) = match (name, key_slot, witness) {
            _ if self.notes.is_some() => {
                return Err(SqlError::unsupported("a system column in a definition").at(at));
            }
            ("tableoid", ..) if let Some(slot) = partition_slot => (Scalar::Slot(slot), SqlType::OID),
            ("tableoid", _, None) => (constant, SqlType::OID),
            ("tableoid", _, Some(witness)) => (
                Scalar::Case(vec![[self.is_absent(witness), Scalar::NULL]], Box::new(constant)),
                SqlType::OID,
            ),
            ("ctid", Some(slot), _) if !is_written => (Scalar::Slot(slot), SqlType::TID),
            ("xmax", Some(slot), _) if is_written && self.is_insert => (Scalar::Slot(slot), SqlType::OID),
            _ => {
                return Err(
                    SqlError::unsupported(format_args!("the system column {name} in this place")).at(at)
                );
            }
        };
        // The constant for `tableoid` counts as a read of the row too.
        self.references.extend(scalar.own_slots().iter().copied().chain(key_slot.filter(|_| is_written)));
        Ok(Some(Typed::new(scalar, sql_type, at)))
    }

    /// Returns the named relation, or else the only table of the innermost query that has any.
    fn table_with_column(
        &self,
        qualifier: &[String],
        name: &str,
        at: usize,
    ) -> SqlResult<Option<&NamedRelation>> {
        if !qualifier.is_empty() {
            return self.relation(qualifier, at).map(Some);
        }
        for names in self.visible_names() {
            let mut tables = names.relations.iter().filter(|relation| relation.oid.is_some());
            match (tables.next(), tables.next()) {
                (None, _) => {}
                (only, None) => return Ok(only),
                _ => {
                    return Err(error_at(
                        SqlState::AMBIGUOUS_COLUMN,
                        format!("column reference \"{name}\" is ambiguous"),
                        at,
                    ));
                }
            }
        }
        Ok(None)
    }
}
