//! Resolves the variables of a function within its statements. Each becomes the parameter with its position.

use std::sync::Arc;

use sql_functions::Collation;
use sql_syntax::plpgsql::{NameConflict, Program, Scope};
use sql_types::{Datum, RecordField, SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Output, Typed, collations::Derivation, error_at};
use crate::{plan::Scalar, schema::DeclaredType};

/// The variables that one statement of a function sees.
pub(crate) struct Locals<'a> {
    pub(crate) program: &'a Program,
    pub(crate) scope: Scope,
    pub(crate) types: &'a [DeclaredType],
    pub(crate) values: &'a [Datum],
    /// The names of a trigger's transition tables, each with the variable that has its rows as an array.
    pub(crate) tables: &'a [(&'a str, usize)],
    /// The collation of the call's arguments. All variables with texts have it.
    pub(crate) collation: Collation,
}

/// Holds all that a plan assumes about a variable: its type, the fields of a `record`, and its collation.
#[derive(Debug, PartialEq)]
pub(crate) struct LocalType(DeclaredType, Option<Arc<[RecordField]>>, Collation);

impl<'a> Locals<'a> {
    /// Returns variables with the default collation, outside of a trigger.
    pub(crate) fn without_tables(
        program: &'a Program,
        scope: Scope,
        types: &'a [DeclaredType],
        values: &'a [Datum],
    ) -> Locals<'a> {
        Locals { program, scope, types, values, tables: &[], collation: Collation::default() }
    }

    pub(crate) fn type_of(&self, position: usize) -> LocalType {
        let fields = match &self.values[position] {
            Datum::Record(row) if self.types[position].sql_type == SqlType::RECORD => {
                Some(row.fields().clone())
            }
            _ => None,
        };
        LocalType(self.types[position], fields, self.collation)
    }
}

impl Binder<'_> {
    /// Returns the value of the variable at this position.
    pub(super) fn local(&mut self, locals: &Locals<'_>, position: usize, at: usize) -> SqlResult<Typed> {
        let LocalType(DeclaredType { sql_type, mut modifier, domain }, fields, of_call) =
            locals.type_of(position);
        if let Some(fields) = fields {
            // The modifier of an inner row has a meaning only in the binder that has built it.
            let known = |field: &RecordField| RecordField {
                modifier: if field.sql_type.base.is_row() { -1 } else { field.modifier },
                ..field.clone()
            };
            modifier = self.add_row_type(fields.iter().map(known).collect())?;
        }
        self.read_locals.insert(position);
        let collation = match domain.and_then(|oid| self.state.schema.domain(oid)) {
            _ if sql_type.base.is_string() && of_call != Collation::default() => {
                Derivation::Implicit(of_call)
            }
            domain => Derivation::of_column(domain.and_then(|domain| domain.value.collation.as_deref())),
        };
        Ok(Typed { modifier, collation, ..Typed::new(Scalar::Parameter(position), sql_type, at) })
    }

    /// Returns the variable, or the field of one, that a dotted name stands for.
    pub(super) fn find_local(&mut self, path: &[String], at: usize) -> SqlResult<Option<Typed>> {
        let Some(locals) = self.locals else { return Ok(None) };
        let found = locals.program.find(locals.scope, path)?;
        let Some((position, rest)) =
            found.filter(|(own, rest)| rest.is_empty() || locals.types[*own].sql_type.base.is_row())
        else {
            return Ok(None);
        };
        let mut value = self.local(locals, position, at)?;
        for name in rest {
            let variable = &locals.program.variables[position].name;
            if value.sql_type == SqlType::RECORD && locals.values[position].is_null() {
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("record \"{variable}\" is not assigned yet"),
                ));
            }
            let missing = || {
                error_at(
                    SqlState::UNDEFINED_COLUMN,
                    format!("record \"{variable}\" has no field \"{name}\""),
                    at,
                )
            };
            let field =
                self.fields(&value)?.into_iter().find(|field| field.name == *name).ok_or_else(missing)?;
            value = self.select_field(&value, field)?.value;
        }
        Ok(Some(value))
    }

    /// Returns the column or the variable that a name stands for.
    pub(super) fn column_or_local(&mut self, path: &[String], at: usize) -> SqlResult<Output> {
        let Some(locals) = self.locals else { return self.column(path, at) };
        let (local, references) = (self.find_local(path, at), self.references.len());
        let column = self.column(path, at);
        let is_column = !matches!(&column, Err(error) if [SqlState::UNDEFINED_COLUMN, SqlState::UNDEFINED_TABLE].contains(&error.code));
        let value = match (local, locals.program.conflict) {
            (Ok(None), _) => return column,
            (Err(_), _) | (_, NameConflict::UseColumn) if is_column => return column,
            (_, NameConflict::Error) if is_column => {
                let error = error_at(
                    SqlState::AMBIGUOUS_COLUMN,
                    format!("column reference \"{}\" is ambiguous", path.join(".")),
                    at,
                );
                return Err(
                    error.with_detail("It could refer to either a PL/pgSQL variable or a table column.")
                );
            }
            (Ok(Some(value)), _) => value,
            (Err(error), _) => return Err(error),
        };
        self.references.truncate(references);
        Ok(Output { name: path.last().cloned().unwrap_or_default(), value, origin: (0, 0) })
    }

    /// Returns the variable that stands before `.*`, unless a relation has that name.
    pub(super) fn starred_local(&mut self, qualifier: &[String], at: usize) -> SqlResult<Option<Typed>> {
        if self.locals.is_none() || self.relation(qualifier, at).is_ok() {
            Ok(None)
        } else {
            self.find_local(qualifier, at)
        }
    }
}
