//! Plans the IF clause of a conditional write.

use super::column_change::is_counter;
use crate::{
    cql_error::CqlError,
    planner::{
        InList, Value,
        part_term::PartTerm,
        value::MarkerBinder,
        where_clause::{in_list, with_durations},
    },
    syntax::{ColumnAccess, ColumnTarget, Condition, ConditionValue, Operator, RelationValue},
    table_metadata::{ColumnMetadata, TableMetadata},
    types::CqlType,
};

#[derive(Clone, Debug)]
pub(crate) enum WriteCondition {
    None,
    NotExists,
    Exists,
    Columns(Vec<ColumnCondition>),
}

/// One comparison in an IF clause.
#[derive(Clone, Debug)]
pub(crate) struct ColumnCondition {
    /// Index of the column in the table.
    pub(crate) column: usize,
    /// The part of the column's value that is compared.
    pub(crate) part: ColumnPart,
    /// Data type of the compared value. For `CONTAINS` this is the type of an element, and for `CONTAINS KEY` that of
    /// a key.
    pub(crate) ty: CqlType,
    pub(crate) operator: Operator,
    /// The value to compare the column with, or a list of values for IN.
    pub(crate) values: InList,
}

/// The part of a column's value that a condition compares.
#[derive(Clone, Debug)]
pub(crate) enum ColumnPart {
    Whole,
    /// The element of a list or a map with this position or key.
    Element(Value),
    /// The field with this index of a user-defined type.
    Field(u16),
}

impl WriteCondition {
    /// Returns the indexes of the columns in the IF clause.
    pub(crate) fn columns(&self) -> impl Iterator<Item = usize> {
        let conditions = match self {
            WriteCondition::Columns(conditions) => conditions.as_slice(),
            WriteCondition::None | WriteCondition::NotExists | WriteCondition::Exists => &[],
        };
        conditions.iter().map(|condition| condition.column)
    }
}

pub(super) fn plan(
    condition: &Condition,
    metadata: &TableMetadata,
    marker_binder: &mut MarkerBinder,
) -> Result<WriteCondition, CqlError> {
    let conditions = match condition {
        Condition::None => return Ok(WriteCondition::None),
        Condition::Exists => return Ok(WriteCondition::Exists),
        Condition::Columns(conditions) => conditions,
    };
    let mut planned = Vec::with_capacity(conditions.len());
    for (ColumnTarget { column, access }, operator, value) in conditions {
        let index = metadata.column(column)?;
        let column = &metadata.columns[index];
        if column.is_key() {
            return Err(CqlError::Invalid(format!(
                "PRIMARY KEY column '{}' cannot have IF conditions",
                column.name
            )));
        }
        if is_counter(column) {
            return Err(CqlError::invalid("Conditions on counters are not supported"));
        }
        let (part, compared) = compared_part(column, access, *operator, marker_binder)?;
        check_durations(&compared.ty, *operator)?;
        let values = match value {
            ConditionValue::One(term) => InList::Values(vec![compared.bind(term, marker_binder)?]),
            ConditionValue::List(terms) => {
                let list = RelationValue::List(terms.clone());
                in_list(&list, "", &compared.name, &compared.ty, marker_binder)?
            }
            ConditionValue::Marker(marker) => {
                let marker = RelationValue::Marker(marker.clone());
                let marker_name = format!("in({})", compared.name);
                in_list(&marker, &marker_name, &compared.name, &compared.ty, marker_binder)?
            }
        };
        planned.push(ColumnCondition { column: index, part, ty: compared.ty, operator: *operator, values });
    }
    Ok(WriteCondition::Columns(planned))
}

/// Returns which part of a column a condition compares, and describes the term on the right-hand side.
fn compared_part(
    column: &ColumnMetadata,
    access: &ColumnAccess,
    operator: Operator,
    marker_binder: &mut MarkerBinder,
) -> Result<(ColumnPart, PartTerm), CqlError> {
    let ColumnMetadata { name, ty, .. } = column;
    match access {
        ColumnAccess::Whole => {
            let compared = match operator {
                Operator::Contains | Operator::ContainsKey => PartTerm::contained(column, operator)?,
                _ => PartTerm { name: name.to_string(), ty: ty.clone() },
            };
            Ok((ColumnPart::Whole, compared))
        }
        ColumnAccess::Element(key) => {
            let (Some(key_part), Some(element)) = (PartTerm::key(name, ty), PartTerm::element(name, ty))
            else {
                return Err(CqlError::Invalid(format!(
                    "Invalid element access syntax for non-collection column {name}"
                )));
            };
            if matches!(ty.unfrozen(), CqlType::Set(_)) {
                return Err(CqlError::Invalid(format!(
                    "Invalid element access syntax for set column {name}"
                )));
            }
            Ok((ColumnPart::Element(key_part.bind(key, marker_binder)?), element))
        }
        ColumnAccess::Field(field) => match PartTerm::field(column, field) {
            Some((index, part)) => Ok((ColumnPart::Field(index), part)),
            None => Err(CqlError::Invalid(format!("Unknown field {field} for column {name}"))),
        },
    }
}

/// Returns an error if a condition orders values that contain durations.
fn check_durations(ty: &CqlType, operator: Operator) -> Result<(), CqlError> {
    let Some(values) = with_durations(ty).filter(|_| operator.is_range()) else {
        return Ok(());
    };
    Err(CqlError::Invalid(match ty.unfrozen() {
        CqlType::Native(_) | CqlType::Vector(..) => {
            format!("Slice conditions ( {} ) are not supported on durations", operator.text())
        }
        _ => format!("Slice conditions are not supported on {values}"),
    }))
}
