//! Converts values for the variables and for the result of a function, and stores them.

use std::sync::Arc;

use sql_functions::resolve_function;
use sql_syntax::{
    ast::TypeSource,
    plpgsql::{AssignedPlace, PlacePart, Sql},
};
use sql_types::{
    BaseType, Datum, Environment, RecordField, SqlArray, SqlError, SqlRecord, SqlResult, SqlState, SqlType,
    assign, assign_fields,
};

use super::interpreter::Interpreter;
use crate::{
    binder::{resolve_column_type, resolve_type},
    interruption::RunResult,
    schema::DeclaredType,
};

/// A [`PlacePart`] whose subscripts are known, each with its type.
enum Part<'a> {
    Field(&'a str),
    Subscripts(Vec<(Datum, SqlType)>),
}

pub(super) fn mismatch(message: &str) -> SqlError {
    SqlError::new(SqlState::DATATYPE_MISMATCH, message)
}

impl Interpreter<'_, '_> {
    /// Converts a value to a declared type, and checks its domain.
    pub(super) fn convert(&self, value: Datum, from: SqlType, to: DeclaredType) -> RunResult<Datum> {
        let value = match (&value, to.sql_type.base) {
            (Datum::Null, _) => value,
            _ if from == to.sql_type && to.modifier < 0 => value,
            (Datum::Record(_), BaseType::Record) => value,
            (Datum::Record(row), BaseType::Composite(oid)) if !to.sql_type.is_array => {
                assign_fields(row, self.state().row_fields(oid)?, self.state())?
            }
            _ if to.sql_type == SqlType::RECORD => {
                return Err(mismatch("cannot assign non-composite value to a record variable").into());
            }
            _ => assign(value, from, to.target(), self.state())?,
        };
        if to.domain.is_some() || to.sql_type.base.is_row() {
            self.with_executor(&self.locals(None), |executor| executor.check_type(&value, to))?;
        }
        Ok(value)
    }

    /// Gives a variable its type and its first value.
    pub(super) fn declare(
        &mut self,
        variable: usize,
        source: Option<&TypeSource>,
        value: Option<&Sql>,
    ) -> RunResult<()> {
        self.refresh_state()?;
        let program = &self.routine.program;
        let declared = match source {
            Some(TypeSource::Named(name)) => {
                Some(resolve_type(self.state(), name).map_err(SqlError::without_position)?)
            }
            Some(TypeSource::Like(path)) => {
                Some(match program.find(program.variables[variable].previous, path)? {
                    Some((other, [])) => self.frame.types[other],
                    _ => resolve_column_type(self.state(), path)?,
                })
            }
            None => None,
        };
        let (value, sql_type) = value.map_or(Ok((Datum::Null, SqlType::TEXT)), |sql| self.value(sql))?;
        self.frame.types[variable] = declared.unwrap_or(sql_type.into());
        self.assign(&AssignedPlace { variable, ..AssignedPlace::default() }, value, sql_type)
    }

    pub(super) fn assign(&mut self, target: &AssignedPlace, value: Datum, from: SqlType) -> RunResult<()> {
        let mut path = Vec::new();
        for part in &target.path {
            path.push(match part {
                PlacePart::Field(name) => Part::Field(name),
                PlacePart::Subscripts(list) => {
                    Part::Subscripts(list.iter().map(|sql| self.value(sql)).collect::<RunResult<_>>()?)
                }
            });
        }
        let (old, declared) = (self.frame.values[target.variable].clone(), self.frame.types[target.variable]);
        let variable = &self.routine.program.variables[target.variable];
        let new = self.with_part((old, declared), (&variable.name, &path), (value, from))?;
        if new.is_null() && variable.is_not_null {
            let message =
                format!("null value cannot be assigned to variable \"{}\" declared NOT NULL", variable.name);
            return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message).into());
        }
        self.frame.values[target.variable] = new;
        Ok(())
    }

    /// Returns what an array or a `jsonb` becomes if the item at some subscripts is replaced. `change` gets the old item.
    fn with_item(
        &self,
        (whole, declared): (Datum, DeclaredType),
        subscripts: &[(Datum, SqlType)],
        change: impl FnOnce((Datum, DeclaredType)) -> RunResult<Datum>,
    ) -> RunResult<Datum> {
        let convert_all = |to: SqlType| {
            subscripts
                .iter()
                .map(|(value, from)| self.convert(value.clone(), *from, to.into()))
                .collect::<RunResult<Vec<_>>>()
        };
        let changed = if declared.sql_type.is_array {
            let numbers = convert_all(SqlType::INT4)?.iter().map(Datum::as_int).collect::<Option<Vec<_>>>();
            let numbers = numbers.ok_or_else(|| {
                SqlError::new(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    "array subscript in assignment must not be null",
                )
            })?;
            let old = if let Datum::Array(array) = &whole { array.element(&numbers).cloned() } else { None };
            let element = DeclaredType { sql_type: declared.sql_type.base.into(), domain: None, ..declared };
            SqlArray::with_element(&whole, &numbers, change((old.into(), element))?)?.into()
        } else if declared.sql_type == SqlType::JSONB {
            let types = [vec![SqlType::JSONB; 2], vec![SqlType::TEXT; subscripts.len()]].concat();
            let arguments =
                [vec![whole, change((Datum::Null, SqlType::JSONB.into()))?], convert_all(SqlType::TEXT)?]
                    .concat();
            self.executor.call(&resolve_function("jsonb_set_element", &types)?, &arguments)?
        } else {
            return Err(mismatch(&format!(
                "cannot subscript type {} because it does not support subscripting",
                declared.sql_type
            ))
            .into());
        };
        self.convert(changed, declared.sql_type, DeclaredType { modifier: -1, ..declared })
    }

    /// Returns what a value with a name becomes if the part at a path gets a new value.
    fn with_part(
        &self,
        (whole, declared): (Datum, DeclaredType),
        (name, path): (&str, &[Part<'_>]),
        (value, from): (Datum, SqlType),
    ) -> RunResult<Datum> {
        let (first, rest) = match path {
            [] => return self.convert(value, from, declared),
            [Part::Subscripts(list), rest @ ..] => {
                return self.with_item((whole, declared), list, |old| {
                    self.with_part(old, (name, rest), (value, from))
                });
            }
            [Part::Field(first), rest @ ..] => (*first, rest),
        };
        let (fields, mut values) = match (&whole, declared.sql_type.base) {
            (Datum::Record(row), _) => (row.fields().clone(), row.values().to_vec()),
            (_, BaseType::Composite(oid)) if declared.sql_type.is_row() => {
                (self.state().row_fields(oid)?, Vec::new())
            }
            _ => {
                return Err(SqlError::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("record \"{name}\" is not assigned yet"),
                )
                .into());
            }
        };
        let position = fields.iter().position(|field| field.name == first);
        let position = position.ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_COLUMN, format!("record \"{name}\" has no field \"{first}\""))
        })?;
        values.resize(fields.len(), Datum::Null);
        let RecordField { sql_type, modifier, .. } = fields[position];
        let mut attributes = self.state().schema.attributes(declared.sql_type).into_iter().flatten();
        let domain = attributes.find(|column| column.name == first).and_then(|column| column.domain);
        let part = (std::mem::take(&mut values[position]), DeclaredType { sql_type, modifier, domain });
        values[position] = self.with_part(part, (first, rest), (value, from))?;
        Ok(SqlRecord::new(fields, values)?.into())
    }

    /// Gives one variable a whole row, or each target one of its values. Without a row, all values are NULL.
    pub(super) fn assign_row(
        &mut self,
        targets: &[AssignedPlace],
        fields: Arc<[RecordField]>,
        row: Option<Vec<Datum>>,
    ) -> RunResult<()> {
        let row = row.unwrap_or_else(|| vec![Datum::Null; fields.len()]);
        if let [only @ AssignedPlace { variable, path }] = targets
            && path.is_empty()
            && self.frame.types[*variable].sql_type.is_row()
        {
            return self.assign(only, SqlRecord::new(fields, row)?.into(), SqlType::RECORD);
        }
        let mut values = row.into_iter().zip(fields.iter().map(|field| field.sql_type));
        targets.iter().try_for_each(|target| {
            let (value, sql_type) = values.next().unwrap_or((Datum::Null, SqlType::TEXT));
            self.assign(target, value, sql_type)
        })
    }

    /// Converts the value after `RETURN` to the function's result.
    pub(super) fn result_of_value(&self, value: Datum, from: SqlType) -> RunResult<Datum> {
        let expected = match (&self.frame.outputs, self.frame.result.sql_type.base) {
            (Some(outputs), _) => Some(outputs.clone()),
            (None, BaseType::Composite(oid)) => Some(self.state().row_fields(oid)?),
            _ => None,
        };
        match (&value, expected) {
            (Datum::Record(row), Some(fields)) if row.values().len() != fields.len() => {
                let detail = format!(
                    "Number of returned columns ({}) does not match expected column count ({}).",
                    row.values().len(),
                    fields.len()
                );
                Err(mismatch("returned record type does not match expected record type")
                    .with_detail(detail)
                    .into())
            }
            // The row type of a table may have changed since the row was made.
            (Datum::Record(row), Some(fields)) if *row.fields() != fields => {
                let row = assign_fields(row, fields, self.state())?;
                self.convert(row, self.frame.result.sql_type, self.frame.result)
            }
            _ => self.convert(value, from, self.frame.result),
        }
    }

    /// Converts a row of a query to the function's result.
    pub(super) fn result_of_row(&self, fields: &Arc<[RecordField]>, mut row: Vec<Datum>) -> RunResult<Datum> {
        let result = self.frame.result.sql_type;
        match &fields[..] {
            [only]
                if !result.is_row()
                    || (only.sql_type.is_row()
                        && !self.is_plpgsql()
                        && [only.sql_type, SqlType::RECORD].contains(&result))
                    || (only.sql_type == SqlType::RECORD && !self.is_plpgsql()) =>
            {
                self.result_of_value(row.remove(0), only.sql_type)
            }
            _ if !result.is_row() => {
                Err(mismatch("structure of query does not match function result type").into())
            }
            _ => self.result_of_value(SqlRecord::new(fields.clone(), row)?.into(), SqlType::RECORD),
        }
    }

    /// Returns the result that the output parameters have now, or `None` if there are none.
    pub(super) fn result_of_outputs(&self) -> SqlResult<Option<Datum>> {
        let parameters =
            self.routine.function.iter().flat_map(|function| &function.parameters).zip(&self.frame.values);
        let mut values =
            parameters.filter(|(parameter, _)| parameter.is_output()).map(|(_, value)| value.clone());
        match &self.frame.outputs {
            Some(fields) => Ok(Some(SqlRecord::new(fields.clone(), values.collect())?.into())),
            None => Ok(values.next()),
        }
    }
}
