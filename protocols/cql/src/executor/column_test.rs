//! Evaluates the comparisons of an IF clause, by Cassandra's rules for null.
//!
//! Null equals null and differs from every other value, and `<`, `<=`, `>` and `>=` are false for null. A list, set or
//! map that is not frozen cannot be stored if it is empty. So if such a column is null, it also equals an empty
//! collection.

use bytes::Bytes;

use super::row_projection::{Entries, RowParts, holds};
use crate::{
    cql_error::CqlError,
    messages::BoundValue,
    planner::{ColumnCondition, ColumnPart, Evaluated, EvaluationContext, InList, evaluate, evaluate_list},
    syntax::Operator,
    table_metadata::TableMetadata,
    types::{CqlType, compare, composite::split_tuple},
};

/// A serialized collection without elements.
const EMPTY_COLLECTION: [u8; 4] = [0; 4];

/// One comparison of an IF clause, with evaluated values.
pub(super) struct ColumnTest {
    column: usize,
    part: TestedPart,
    /// Data type of the compared value.
    ty: CqlType,
    operator: Operator,
    /// The values to compare with. Only IN can have several values. `CONTAINS` has none if its value is unset.
    values: Vec<Option<Bytes>>,
}

/// The part of a column's value that is compared.
enum TestedPart {
    Whole,
    /// The list element at this position.
    Position(usize),
    /// The map value with this key.
    Key(Bytes),
    Field(usize),
}

impl ColumnTest {
    /// Evaluates the values of a condition.
    ///
    /// # Errors
    /// Fails if a value is unset, or if the operator does not support null.
    pub(super) fn new(
        condition: &ColumnCondition,
        metadata: &TableMetadata,
        context: &EvaluationContext<'_>,
    ) -> Result<ColumnTest, CqlError> {
        let column = &metadata.columns[condition.column];
        let operator = condition.operator;
        let part = match &condition.part {
            ColumnPart::Whole => TestedPart::Whole,
            ColumnPart::Field(field) => TestedPart::Field(usize::from(*field)),
            ColumnPart::Element(key) => element(column.ty.unfrozen(), evaluate(key, context)?)?,
        };
        let unset = || CqlError::invalid("Invalid 'unset' value in condition");
        if let InList::Marker { index, .. } = &condition.values {
            match context.values.get(*index) {
                Some(BoundValue::Null) => return Err(CqlError::invalid("Invalid null list in IN condition")),
                Some(BoundValue::Unset) => return Err(unset()),
                _ => {}
            }
        }
        let mut values = Vec::new();
        for value in evaluate_list(&condition.values, &column.name, context)? {
            let needs_value = operator.is_range() || is_containment(operator);
            values.push(match value {
                Evaluated::Value(bytes) => Some(bytes),
                Evaluated::Null if needs_value => {
                    return Err(CqlError::Invalid(format!(
                        "Invalid comparison with null for operator \"{}\"",
                        operator.text()
                    )));
                }
                Evaluated::Null => None,
                // In a list of values after IN, unset values are ignored.
                Evaluated::Unset if operator == Operator::In || is_containment(operator) => continue,
                Evaluated::Unset => return Err(unset()),
            });
        }
        Ok(ColumnTest { column: condition.column, part, ty: condition.ty.clone(), operator, values })
    }

    pub(super) fn is_static(&self, metadata: &TableMetadata) -> bool {
        metadata.is_static(self.column)
    }

    /// Evaluates the comparison. `row` is `None` if the row does not exist.
    pub(super) fn is_met(&self, metadata: &TableMetadata, row: Option<&RowParts<'_>>) -> bool {
        let column = &metadata.columns[self.column];
        let whole = row.and_then(|row| row.value(metadata, self.column));
        let whole = whole.map(|value| Bytes::from(value.into_owned()));
        if is_containment(self.operator) {
            return whole.is_some_and(|whole| self.is_contained(&column.ty, &whole));
        }
        let stored = whole.and_then(|whole| self.part_of(&column.ty, whole));
        let is_unfrozen_collection = column.is_multi_cell() && column.ty.is_collection();
        let null_is_empty = is_unfrozen_collection && matches!(self.part, TestedPart::Whole);
        let matches = |operator: Operator, wanted: &Option<Bytes>| match (stored.as_deref(), wanted) {
            (Some(stored), Some(wanted)) => holds(operator, compare(&self.ty, stored, wanted)),
            (None, Some(wanted)) if null_is_empty => {
                holds(operator, compare(&self.ty, &EMPTY_COLLECTION, wanted))
            }
            (None, None) => operator == Operator::Eq,
            (Some(_), None) | (None, Some(_)) => operator == Operator::Ne,
        };
        match self.operator {
            Operator::In => self.values.iter().any(|wanted| matches(Operator::Eq, wanted)),
            operator => self.values.iter().all(|wanted| matches(operator, wanted)),
        }
    }

    /// Returns the part of a column's value that the condition compares. Returns `None` if this part is null.
    fn part_of(&self, ty: &CqlType, whole: Bytes) -> Option<Bytes> {
        match &self.part {
            TestedPart::Whole => Some(whole),
            TestedPart::Position(index) => Entries::split(ty, &whole).value(*index).cloned(),
            TestedPart::Field(index) => split_tuple(&whole)?.into_iter().nth(*index)?,
            TestedPart::Key(key) => {
                let entries = Entries::split(ty, &whole);
                entries.value(entries.position(key)?).cloned()
            }
        }
    }

    /// Evaluates `CONTAINS` and `CONTAINS KEY` for the value of a collection.
    fn is_contained(&self, ty: &CqlType, whole: &Bytes) -> bool {
        let entries = Entries::split(ty, whole);
        self.values.iter().flatten().any(|wanted| match self.operator {
            Operator::ContainsKey => entries.position(wanted).is_some(),
            _ => entries.has_value(wanted),
        })
    }
}

fn is_containment(operator: Operator) -> bool {
    matches!(operator, Operator::Contains | Operator::ContainsKey)
}

/// Returns the element of a list or map that a condition compares.
fn element(ty: &CqlType, key: Evaluated) -> Result<TestedPart, CqlError> {
    let is_map = matches!(ty, CqlType::Map(..));
    let key = match key {
        Evaluated::Value(key) => key,
        Evaluated::Null => {
            let kind = if is_map { "map" } else { "list" };
            return Err(CqlError::Invalid(format!("Invalid null value for {kind} element access")));
        }
        Evaluated::Unset => return Err(CqlError::invalid("Invalid 'unset' value in condition")),
    };
    if is_map {
        return Ok(TestedPart::Key(key));
    }
    let Ok(index) = key.as_ref().try_into().map(i32::from_be_bytes) else {
        return Err(CqlError::invalid("Invalid empty value for list index"));
    };
    match usize::try_from(index) {
        Ok(index) => Ok(TestedPart::Position(index)),
        Err(_) => Err(CqlError::Invalid(format!("Invalid negative list index {index}"))),
    }
}
