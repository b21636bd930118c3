//! Filters rows by the predicates of a WHERE clause.

use std::cmp::Ordering;

use bytes::Bytes;

use super::{RowParts, collection::Entries, holds};
use crate::{
    cql_error::CqlError,
    executor::index_entries::map_entry,
    planner::{Evaluated, EvaluationContext, Predicate, SelectPlan, Value, evaluate, evaluate_list},
    sai::TextFolding,
    sasi::{LikeOperator, TermFilter},
    syntax::Operator,
    table_metadata::{IndexTarget, TableMetadata},
    types::compare,
};

/// A [`Predicate`] whose values are evaluated for one execution.
pub(in crate::executor) struct RowFilter {
    column: usize,
    test: Test,
}

/// The test that the value of a column must pass.
enum Test {
    Compare(Operator, Bytes),
    In(Vec<Bytes>),
    /// LIKE, or `=` if a SASI index determines which texts are equal.
    Terms(TermFilter),
    /// `=`, CONTAINS or CONTAINS KEY on texts that a storage-attached index folds.
    /// Holds the folded search term.
    Folded(IndexTarget, TextFolding, Bytes),
    Contains(Bytes),
    ContainsKey(Bytes),
    Entry {
        key: Bytes,
        value: Bytes,
    },
}

impl RowFilter {
    /// Evaluates the values of all predicates in a plan.
    ///
    /// # Errors
    /// Fails if a value is null or unset. Null is allowed in a list after IN.
    pub(in crate::executor) fn all(
        plan: &SelectPlan,
        context: &EvaluationContext<'_>,
    ) -> Result<Vec<RowFilter>, CqlError> {
        plan.predicates.iter().map(|predicate| RowFilter::new(predicate, plan, context)).collect()
    }

    fn new(
        predicate: &Predicate,
        plan: &SelectPlan,
        context: &EvaluationContext<'_>,
    ) -> Result<RowFilter, CqlError> {
        let column = predicate.column();
        let name = &plan.table.columns[column].name;
        let evaluated = |value: &Value, what: &str| required(evaluate(value, context)?, what, name);
        let sasi = plan.table.sasi(column);
        let equality = match predicate {
            Predicate::Compare { operator: Operator::Eq, value, .. } => Some((IndexTarget::Value, value)),
            Predicate::Contains { value, .. } => Some((IndexTarget::Values, value)),
            Predicate::ContainsKey { key, .. } => Some((IndexTarget::Keys, key)),
            _ => None,
        };
        let test = match predicate {
            _ if let Some((target, value)) = equality
                && let Some(folding) = plan.table.folding(column, target) =>
            {
                Test::Folded(target, folding, folding.apply(&evaluated(value, "value")?).into())
            }
            Predicate::Compare { operator, value, .. } => {
                let value = evaluated(value, "value")?;
                match sasi.filter(|sasi| *operator == Operator::Eq && sasi.has_own_equality()) {
                    Some(sasi) => Test::Terms(sasi.term_filter(LikeOperator::Matches, &value)?),
                    None => Test::Compare(*operator, value),
                }
            }
            Predicate::In { list, .. } => {
                // Ignore null, because no value equals null.
                let values = evaluate_list(list, name, context)?.into_iter();
                let values = values.filter(|value| *value != Evaluated::Null);
                Test::In(values.map(|value| required(value, "value", name)).collect::<Result<_, _>>()?)
            }
            Predicate::Like { pattern, .. } => {
                let pattern = evaluated(pattern, "value")?;
                let (operator, text) = LikeOperator::split(&pattern)?;
                let Some(sasi) = sasi.filter(|sasi| sasi.supports(operator)) else {
                    return Err(CqlError::Invalid(format!(
                        "{name} {} {} is only supported on properly indexed columns",
                        operator.text(),
                        String::from_utf8_lossy(text)
                    )));
                };
                Test::Terms(sasi.term_filter(operator, text)?)
            }
            Predicate::Contains { value, .. } => Test::Contains(evaluated(value, "value")?),
            Predicate::ContainsKey { key, .. } => Test::ContainsKey(evaluated(key, "value")?),
            Predicate::Entry { key, value, .. } => {
                Test::Entry { key: evaluated(key, "map key")?, value: evaluated(value, "map value")? }
            }
        };
        Ok(RowFilter { column, test })
    }

    /// Returns the value to search for in an index, which all rows that pass the filter have. Returns `None` if rows
    /// with different values may pass.
    pub(in crate::executor) fn indexed_value(&self) -> Option<Bytes> {
        match &self.test {
            Test::Compare(Operator::Eq, value)
            | Test::Contains(value)
            | Test::ContainsKey(value)
            | Test::Folded(.., value) => Some(value.clone()),
            Test::Entry { key, value } => Some(map_entry(key, value)),
            Test::Terms(terms) if terms.operator == LikeOperator::Matches => {
                terms.indexed_term().map(Bytes::copy_from_slice)
            }
            Test::Compare(..) | Test::In(_) | Test::Terms(_) => None,
        }
    }

    /// Returns the test for the terms of a text, if the predicate is such a test.
    pub(in crate::executor) fn terms(&self) -> Option<&TermFilter> {
        if let Test::Terms(terms) = &self.test { Some(terms) } else { None }
    }

    /// Returns the bound that the predicate sets for the values of `column`, with its operator. Returns `None` if the
    /// predicate sets no such bound.
    pub(in crate::executor) fn bound(&self, column: usize) -> Option<(Operator, &Bytes)> {
        match &self.test {
            Test::Compare(operator, value) if self.column == column && operator.is_range() => {
                Some((*operator, value))
            }
            _ => None,
        }
    }

    /// Returns true if the row satisfies the predicate. If the column is null, the result is always false.
    pub(in crate::executor) fn passes(&self, metadata: &TableMetadata, row: &RowParts<'_>) -> bool {
        let Some(stored) = row.value(metadata, self.column) else {
            return false;
        };
        let ty = &metadata.columns[self.column].ty;
        let entries = || Entries::split(ty, &Bytes::copy_from_slice(&stored));
        match &self.test {
            Test::Compare(operator, wanted) => holds(*operator, compare(ty, &stored, wanted)),
            Test::In(values) => values.iter().any(|wanted| compare(ty, &stored, wanted) == Ordering::Equal),
            Test::Terms(terms) => terms.passes(&stored),
            Test::Folded(IndexTarget::Value, folding, term) => folding.apply(&stored) == *term,
            Test::Folded(target, folding, term) => {
                entries().any(*target == IndexTarget::Keys, |text| folding.apply(text) == *term)
            }
            Test::Contains(value) => entries().has_value(value),
            Test::ContainsKey(key) => entries().position(key).is_some(),
            Test::Entry { key, value } => entries().has_entry(key, value),
        }
    }
}

/// Returns an evaluated value. Fails if it is null or unset. `what` tells in the error message what the value is for.
fn required(value: Evaluated, what: &str, column: &str) -> Result<Bytes, CqlError> {
    let problem = match value {
        Evaluated::Value(bytes) => return Ok(bytes),
        Evaluated::Null => "null",
        Evaluated::Unset => "unset",
    };
    Err(CqlError::Invalid(format!("Unsupported {problem} {what} for column {column}")))
}
