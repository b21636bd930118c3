//! Binds the `SET` of `UPDATE`, `ON CONFLICT` and `MERGE`.

use sql_syntax::ast::{AssignedValue, Assignment, ColumnName, Expr, ExprKind};
use sql_types::{Datum, Jsonb, SqlError, SqlResult, SqlState, SqlType};

use super::{Binder, Typed, error_at, modify::accepts_value, writable::Writable};
use crate::{
    plan::{Scalar, TableSlots},
    schema::fields_of,
};

impl Binder<'_> {
    /// Returns the position and the new value of each assigned column.
    pub(super) fn assignments(
        &mut self,
        writable: &Writable,
        target: &TableSlots,
        list: &[Assignment],
    ) -> SqlResult<Vec<(usize, Scalar)>> {
        let table = &writable.table;
        self.level().clause = "UPDATE";
        let (mut assignments, mut replaced) = (Vec::<(usize, Scalar)>::new(), Vec::new());
        for Assignment { column, value } in list {
            let (position, name, at) = (writable.position(column)?, &column.name, column.position);
            let earlier = assignments
                .iter()
                .position(|(other, _)| *other == position)
                .map(|place| assignments.remove(place).1);
            let is_element = matches!(value, AssignedValue::Element(..) | AssignedValue::Field(..));
            if earlier.is_some() && (!is_element || replaced.contains(&position)) {
                return Err(error_at(
                    SqlState::SYNTAX_ERROR,
                    format!("multiple assignments to same column \"{name}\""),
                    at,
                ));
            }
            replaced.extend((!is_element).then_some(position));
            let value = match value {
                AssignedValue::Whole(Expr { kind: ExprKind::Default, .. }) => {
                    assignments.push((position, self.default_of(table, position)));
                    continue;
                }
                _ if accepts_value(table, position, None).is_err() => {
                    return Err(SqlError::new(
                        SqlState::GENERATED_ALWAYS,
                        format!("column \"{name}\" can only be updated to DEFAULT"),
                    ));
                }
                AssignedValue::Whole(value) => self.assigned_value(value)?,
                AssignedValue::Element(subscripts, value) => {
                    let old = earlier.unwrap_or(Scalar::Slot(target.first_slot + position));
                    self.with_element(
                        Typed::new(old, table.columns[position].sql_type, at),
                        subscripts,
                        value,
                    )?
                }
                AssignedValue::Field(field, value) => {
                    let old = earlier.unwrap_or(Scalar::Slot(target.first_slot + position));
                    self.with_field(Typed::new(old, table.columns[position].sql_type, at), field, value)?
                }
                AssignedValue::Output { query, place, width } => {
                    // Each column runs the query, so all runs must find the same row.
                    let (first_subplan, row) =
                        (self.layout.subplans.len(), self.subquery_row(query, *width, at)?);
                    if *width > 1
                        && self.layout.subplans[first_subplan..]
                            .iter()
                            .any(|subplan| subplan.rows.is_volatile())
                    {
                        return Err(SqlError::unsupported("a volatile subquery for several columns").at(at));
                    }
                    self.select_field(&row, self.fields(&row)?.swap_remove(*place))?.value
                }
            };
            assignments.push((position, self.assign_column(table, position, value)?));
        }
        Ok(assignments)
    }

    /// Returns a row that has a new value in one field.
    fn with_field(
        &mut self,
        whole: Typed,
        ColumnName { name, position: at }: &ColumnName,
        value: &Expr,
    ) -> SqlResult<Typed> {
        if !whole.sql_type.is_row() {
            return Err(error_at(
                SqlState::DATATYPE_MISMATCH,
                format!("cannot assign to field \"{name}\" because its column is not of a composite type"),
                *at,
            ));
        }
        let fields = fields_of(self.state.schema.attributes(whole.sql_type)?);
        // Each assignment to the same column copies the earlier ones for each field.
        self.count_work(whole.scalar.size() * fields.len())?;
        let missing = || {
            error_at(
                SqlState::UNDEFINED_COLUMN,
                format!("cannot assign to field \"{name}\" because its type has no such column"),
                *at,
            )
        };
        let place = fields.iter().position(|field| field.name == *name).ok_or_else(missing)?;
        let mut values =
            Vec::from_iter(self.field_values(&whole)?.into_iter().map(|output| output.value.scalar));
        let value = self.expression(value)?;
        values[place] = self.assign(value, (fields[place].sql_type, fields[place].modifier), "the field")?;
        Ok(Typed::new(Scalar::Row(fields, values), whole.sql_type, *at))
    }

    /// Returns an array or a `jsonb` that has a new value at the subscripts.
    fn with_element(&mut self, whole: Typed, subscripts: &[Expr], value: &Expr) -> SqlResult<Typed> {
        let (of, at) = (whole.sql_type, whole.position);
        if value.kind == ExprKind::Default {
            return Err(SqlError::unsupported("DEFAULT for an element").at(at));
        } else if !of.is_array && of != SqlType::JSONB {
            return Err(super::arrays::lacks_subscripts(of, at));
        }
        // Each assignment to the same column nests the earlier ones.
        self.count_work(whole.scalar.size().pow(2))?;
        let (element, value) = (SqlType::from(of.base), self.expression(value)?);
        let mut arguments =
            vec![whole, Typed::new(self.assign(value, (element, -1), "the element")?, element, at)];
        for (place, subscript) in self.expressions(subscripts)?.into_iter().enumerate() {
            if of.is_array {
                arguments.push(Typed::new(
                    self.argument_of("a subscript", subscript, SqlType::INT4)?,
                    SqlType::INT4,
                    at,
                ));
                continue;
            } else if place == 0 {
                // The type of the first subscript decides what NULL becomes.
                let empty = if subscript.sql_type.base.is_integer() {
                    Jsonb::array(Vec::new())
                } else {
                    Jsonb::object(Vec::new())
                };
                arguments[0].scalar = Scalar::Coalesce(vec![
                    arguments[0].scalar.clone(),
                    Scalar::Constant(Datum::jsonb(empty)?),
                ]);
            }
            arguments.push(self.jsonb_subscript(subscript)?);
        }
        self.function(if of.is_array { "array_set_element" } else { "jsonb_set_element" }, arguments, at)
    }
}
