//! Binds rows as values: `ROW(..)`, the whole row of a relation, and the fields of both.

use std::sync::Arc;

use sql_functions::Collation;
use sql_syntax::ast::{Expr, ExprKind, Query};
use sql_types::{BaseType, Environment, RecordField, SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Output, Typed,
    collations::Derivation,
    error_at,
    query::BoundQuery,
    scope::{NamedRelation, find_column},
    select::MAX_OUTPUTS,
};
use crate::plan::{Rows, Scalar, SpecialFunction, SubqueryKind};

/// Fails unless a subquery has the `wanted` number of columns.
pub(super) fn check_width(width: usize, wanted: usize, at: usize) -> SqlResult<()> {
    if width == wanted {
        return Ok(());
    }
    let amount = if width > wanted { "many" } else { "few" };
    Err(error_at(SqlState::SYNTAX_ERROR, format!("subquery has too {amount} columns"), at))
}

impl Binder<'_> {
    /// Returns the columns that `t.*` or `(row).*` stands for in a list. Other expressions give `None`.
    pub(super) fn expansion(&mut self, expr: &Expr) -> SqlResult<Option<Vec<Output>>> {
        let columns = match &expr.kind {
            ExprKind::Star(qualifier) if let Some(row) = self.starred_local(qualifier, expr.position)? => {
                self.field_values(&row)?
            }
            ExprKind::Star(qualifier) => self.star(qualifier, expr.position)?,
            ExprKind::Field { row, name: None } => {
                let row = self.expression(row)?;
                self.field_values(&row)?
            }
            _ => return Ok(None),
        };
        if let Some(notes) = &mut self.notes {
            notes.expansions.insert(expr.position, columns.clone());
        }
        Ok(Some(columns))
    }

    /// Binds the list of `ROW(..)`.
    pub(super) fn row_items(&mut self, list: &[Expr]) -> SqlResult<Vec<Typed>> {
        let mut values = Vec::new();
        for expr in list {
            match self.expansion(expr)? {
                Some(columns) => values.extend(columns.into_iter().map(|column| column.value)),
                None => values.push(self.expression(expr)?),
            }
        }
        Ok(values)
    }

    /// Builds a row whose fields are named `f1`, `f2` and so on.
    pub(super) fn unnamed_row(&mut self, values: Vec<Typed>, at: usize) -> SqlResult<Typed> {
        let name = |(value, number)| Output { name: format!("f{number}"), value, origin: (0, 0) };
        self.row(values.into_iter().zip(1..).map(name).collect(), None, at)
    }

    /// Builds a row. The whole row is NULL where the condition `is_absent` holds.
    pub(super) fn row(
        &mut self,
        columns: Vec<Output>,
        is_absent: Option<Scalar>,
        at: usize,
    ) -> SqlResult<Typed> {
        if columns.len() > MAX_OUTPUTS {
            let message = format!("a row can have at most {} fields", MAX_OUTPUTS);
            return Err(error_at(SqlState::TOO_MANY_COLUMNS, message, at));
        }
        let has_locales = columns.iter().any(|column| column.value.collation.needs_key());
        let collation = if has_locales { Derivation::Indeterminate } else { Derivation::Default };
        let (mut fields, mut values) = (Vec::new(), Vec::new());
        for Output { name, value, .. } in columns {
            let Typed { scalar, sql_type, modifier, collation, .. } = self.known(value)?;
            fields.push(RecordField {
                name,
                sql_type,
                modifier,
                collation: collation.collation().map(Collation::name),
            });
            values.push(scalar);
        }
        let fields: Arc<[RecordField]> = fields.into();
        let modifier = self.add_row_type(fields.clone())?;
        let scalar = match (is_absent, Scalar::Row(fields, values)) {
            (Some(is_absent), row) => Scalar::Case(vec![[is_absent, Scalar::NULL]], Box::new(row)),
            (None, row) => row,
        };
        Ok(Typed { scalar, sql_type: SqlType::RECORD, modifier, collation, position: at })
    }

    /// Binds a query with `width` columns and at most one row as a value.
    pub(super) fn subquery_row(&mut self, query: &Query, width: usize, at: usize) -> SqlResult<Typed> {
        let (BoundQuery { node, outputs }, outer_slots) = self.inner_query(query, at)?;
        check_width(outputs.len(), width, at)?;
        let mut row = self.row(outputs, None, at)?;
        let outputs = vec![std::mem::replace(&mut row.scalar, Scalar::NULL)];
        Ok(Typed {
            scalar: self.add_subquery(Rows { node, outputs }, outer_slots, SubqueryKind::Value),
            ..row
        })
    }

    /// Returns all fields of a row with their values.
    pub(super) fn field_values(&self, row: &Typed) -> SqlResult<Vec<Output>> {
        self.fields(row)?.into_iter().map(|field| self.select_field(row, field)).collect()
    }

    /// Binds the name of a relation as a value.
    pub(super) fn whole_row(&mut self, qualifier: &[String], at: usize) -> SqlResult<Typed> {
        if let Some(clause) = self.without_subqueries {
            return Err(SqlError::unsupported(format_args!("a whole row in {clause}")).at(at));
        }
        let relation = self.relation(qualifier, at)?;
        let names = relation.columns.iter().map(|column| &column.name);
        if let Some(target) = &relation.table
            && !names.eq(target.table.live_columns().map(|(_, column)| &column.name))
        {
            return Err(SqlError::unsupported("the whole row of a table whose columns have aliases").at(at));
        }
        let NamedRelation { is_scalar, witness, position, .. } = *relation;
        if let Some(notes) = &mut self.notes {
            notes.whole_rows.insert(at, position);
        }
        let mut columns = self.star(qualifier, at)?;
        if is_scalar {
            return Ok(columns.remove(0).value);
        }
        let is_absent = witness.map(|slot| self.is_absent(slot));
        self.row(columns, is_absent, at)
    }

    /// Binds `(row).name`.
    pub(super) fn field(&mut self, row: &Expr, name: &str, at: usize) -> SqlResult<Typed> {
        let row = self.expression(row)?;
        let Some(field) = find_column(&self.state.schema, &self.fields(&row)?, name, at)?.cloned() else {
            let message = format!("could not identify column \"{name}\" in record data type");
            return Err(error_at(SqlState::UNDEFINED_COLUMN, message, at));
        };
        self.select_field(&row, field).map(|field| field.value)
    }

    /// Describes the fields of a row. The slot of each is its position in the row.
    pub(super) fn fields(&self, row: &Typed) -> SqlResult<Vec<Output>> {
        let at = row.position;
        let fields = match (row.sql_type, self.row_type(row.modifier)) {
            (SqlType::RECORD, Some(row_type)) => row_type.fields.clone(),
            (SqlType::RECORD, None) => {
                return Err(SqlError::unsupported("selecting from a row whose fields are not known").at(at));
            }
            (SqlType { base: BaseType::Composite(oid), is_array: false }, _) => self.state.row_fields(oid)?,
            (other, _) => {
                return Err(error_at(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("type {other} is not composite"),
                    at,
                ));
            }
        };
        self.count_work(fields.len())?;
        let describe = |(position, field): (usize, &RecordField)| {
            let collation = Derivation::of_column(field.collation.as_deref());
            let value = Typed {
                modifier: field.modifier,
                collation,
                ..Typed::new(Scalar::Slot(position), field.sql_type, at)
            };
            Output { name: field.name.clone(), value, origin: (0, 0) }
        };
        Ok(fields.iter().enumerate().map(describe).collect())
    }

    /// Makes one of the [fields](Self::fields) of a row read its value.
    pub(super) fn select_field(&self, row: &Typed, mut field: Output) -> SqlResult<Output> {
        let position = field.value.scalar.own_slots()[0];
        field.value.scalar = match &row.scalar {
            Scalar::Row(_, values) => values[position].clone(),
            other => {
                // A function may change the columns of a table while values of its row type exist.
                let expected =
                    [field.name.as_str().into(), field.value.sql_type.oid().into()].map(Scalar::Constant);
                let expected =
                    expected.into_iter().filter(|_| matches!(row.sql_type.base, BaseType::Composite(_)));
                Scalar::Special(
                    SpecialFunction::Field(position),
                    [other.clone()].into_iter().chain(expected).collect(),
                )
            }
        };
        let may_have_collation =
            field.value.sql_type.base.is_string() || field.value.sql_type.base == BaseType::Record;
        if may_have_collation
            && field.value.collation == Derivation::Default
            && row.sql_type == SqlType::RECORD
        {
            field.value.collation = row.collation;
        }
        self.count_work(field.value.scalar.size()).map(|()| field)
    }

    /// Binds `IS NULL` or `IS NOT NULL`. A row in which only some fields are NULL passes neither test.
    pub(super) fn null_test(&mut self, operand: &Expr, is_negated: bool) -> SqlResult<Scalar> {
        let Typed { scalar, sql_type, .. } = self.expression(operand)?;
        Ok(match (sql_type, is_negated) {
            _ if sql_type.is_row() => {
                Scalar::Special(SpecialFunction::RowIsNull { is_negated }, vec![scalar])
            }
            (_, true) => Scalar::IsNull(Box::new(scalar)).negated(),
            (_, false) => Scalar::IsNull(Box::new(scalar)),
        })
    }
}
