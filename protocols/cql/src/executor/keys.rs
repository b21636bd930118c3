//! Computes the keys that a statement reads or writes, from its plan and the values that the client sent. The result
//! consists of partition keys, clustering keys and slices, which are ranges of clustering keys.

use std::collections::BTreeMap;

use api::Slice;
use bytes::Bytes;
use core_types::{MAX_CLUSTERING_KEY_BYTES, key_encoding::after_components};

use crate::{
    cql_error::CqlError,
    planner::{
        ClusteringPlan, Evaluated, EvaluationContext, KeyValues, RangeBound, RangePlan, Value, evaluate,
        evaluate_list, evaluate_tuples,
    },
    table_metadata::{ColumnMetadata, TableMetadata},
    types::{
        compare,
        composite::join_tuple,
        keys,
        partition_key::{check_key_length, check_partition_key, partition_key},
        written_forms::written_form,
    },
};

/// Maximum number of combinations of key values that the IN relations of a statement may produce.
const MAX_COMBINATIONS: usize = 65_536;
/// Maximum total size of the combinations of key values that the IN relations of a statement may produce, in bytes.
const MAX_COMBINATIONS_BYTES: usize = 64 << 20;

/// Skips the values of `columns` at the beginning of a clustering key, and returns the rest of the key. Returns `None`
/// if the key does not begin with such values.
pub(super) fn after_columns<'k>(columns: &[ColumnMetadata], mut key: &'k [u8]) -> Option<&'k [u8]> {
    for column in columns {
        key = keys::take(&column.ty, column.is_descending(), key)?.1;
    }
    Some(key)
}

/// Decodes the values of a clustering key. Returns `None` if the key is not valid for these columns.
pub(super) fn split_clustering(columns: &[ColumnMetadata], mut key: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut values = Vec::with_capacity(columns.len());
    for column in columns {
        let (value, rest) = keys::take(&column.ty, column.is_descending(), key)?;
        values.push(value);
        key = rest;
    }
    key.is_empty().then_some(values)
}

/// Returns the value of a key column. Fails if the value is null or unset.
fn required(evaluated: Evaluated, column: &ColumnMetadata) -> Result<Bytes, CqlError> {
    match evaluated {
        Evaluated::Value(bytes) => Ok(bytes),
        Evaluated::Null => {
            Err(CqlError::Invalid(format!("Invalid null value in condition for column {}", column.name)))
        }
        Evaluated::Unset => Err(CqlError::Invalid(format!("Invalid unset value for column {}", column.name))),
    }
}

/// Evaluates the possible values of one or more consecutive key columns. Each element of the result has one value for
/// each of these columns.
fn alternatives(
    key_values: &KeyValues,
    columns: &[ColumnMetadata],
    context: &EvaluationContext<'_>,
) -> Result<Vec<Vec<Bytes>>, CqlError> {
    match key_values {
        KeyValues::One(value) => Ok(vec![vec![required(evaluate(value, context)?, &columns[0])?]]),
        KeyValues::In(list) => evaluate_list(list, &columns[0].name, context)?
            .into_iter()
            .map(|value| Ok(vec![required(value, &columns[0])?]))
            .collect(),
        KeyValues::Tuples(rows) => rows.iter().map(|row| tuple(row, columns, context)).collect(),
        KeyValues::TupleMarker { index, tuple } => {
            let row = |row: Vec<Evaluated>| -> Result<Vec<Bytes>, CqlError> {
                row.into_iter().zip(columns).map(|(value, column)| required(value, column)).collect()
            };
            evaluate_tuples(*index, tuple, context)?.into_iter().map(row).collect()
        }
    }
}

fn tuple(
    row: &[Value],
    columns: &[ColumnMetadata],
    context: &EvaluationContext<'_>,
) -> Result<Vec<Bytes>, CqlError> {
    row.iter().zip(columns).map(|(value, column)| required(evaluate(value, context)?, column)).collect()
}

/// Returns the values of the key columns, if each column has exactly one possible value. Nearly all statements have
/// single values, so callers have a faster path for them.
fn single(choices: &[KeyValues]) -> Option<impl Iterator<Item = &Value>> {
    let one = |key_values: &KeyValues| matches!(key_values, KeyValues::One(_));
    choices.iter().all(one).then(|| {
        choices.iter().filter_map(|choice| match choice {
            KeyValues::One(value) => Some(value),
            KeyValues::In(_) | KeyValues::Tuples(_) | KeyValues::TupleMarker { .. } => None,
        })
    })
}

/// Returns all combinations of the possible values in `choices`. For each combination, `extend` adds the values to a
/// copy of `start`, one column at a time.
fn combinations<T: Clone>(
    start: T,
    choices: &[KeyValues],
    columns: &[ColumnMetadata],
    context: &EvaluationContext<'_>,
    mut extend: impl FnMut(&mut T, &ColumnMetadata, &Bytes) -> Result<(), CqlError>,
) -> Result<Vec<T>, CqlError> {
    let mut results = vec![start];
    let mut bytes = 0usize;
    let mut at = 0;
    for choice in choices {
        let columns = &columns[at..at + choice.width()];
        at += choice.width();
        let alternatives = alternatives(choice, columns, context)?;
        let added: usize = alternatives.iter().flatten().map(Bytes::len).sum();
        bytes = bytes.saturating_mul(alternatives.len()).saturating_add(results.len().saturating_mul(added));
        if results.len().saturating_mul(alternatives.len()) > MAX_COMBINATIONS
            || bytes > MAX_COMBINATIONS_BYTES
        {
            return Err(CqlError::Invalid(format!(
                "IN restrictions produce more than {MAX_COMBINATIONS} combinations of key values, or \
                 {MAX_COMBINATIONS_BYTES} bytes"
            )));
        }
        let mut extended = Vec::with_capacity(results.len() * alternatives.len());
        for result in &results {
            for alternative in &alternatives {
                let mut result = result.clone();
                for (column, value) in columns.iter().zip(alternative) {
                    extend(&mut result, column, value)?;
                }
                extended.push(result);
            }
        }
        results = extended;
    }
    Ok(results)
}

/// Returns the keys of the partitions to write, sorted by their values and without duplicates. Fails if a key is empty
/// or too long.
pub(super) fn partition_keys(
    metadata: &TableMetadata,
    choices: &[KeyValues],
    context: &EvaluationContext<'_>,
) -> Result<Vec<Bytes>, CqlError> {
    let keys = unchecked_keys(metadata, choices, context)?;
    keys.iter().try_for_each(check_partition_key)?;
    Ok(keys)
}

/// Returns the partition keys in a statement, sorted by their values and without duplicates. Does not check the length
/// of the keys.
pub(super) fn unchecked_keys(
    metadata: &TableMetadata,
    choices: &[KeyValues],
    context: &EvaluationContext<'_>,
) -> Result<Vec<Bytes>, CqlError> {
    let columns = metadata.partition();
    if let Some(values) = single(choices) {
        let components =
            values.zip(columns).map(|(value, column)| required(evaluate(value, context)?, column));
        return Ok(vec![partition_key(&components.collect::<Result<Vec<_>, _>>()?)?]);
    }
    let start = Vec::with_capacity(columns.len());
    let mut keys = combinations(start, choices, columns, context, |key: &mut Vec<Bytes>, _, value| {
        key.push(value.clone());
        Ok(())
    })?;
    if keys.len() > 1 {
        keys.sort_by(|a, b| {
            let orders = a.iter().zip(b).zip(columns).map(|((a, b), column)| compare(&column.ty, a, b));
            orders.fold(std::cmp::Ordering::Equal, std::cmp::Ordering::then)
        });
        keys.dedup();
    }
    keys.iter().map(|key| partition_key(key)).collect()
}

/// The encoded beginning of a clustering key, and the total length of the values in it.
#[derive(Clone, Default)]
struct Prefix {
    key: Vec<u8>,
    value_bytes: usize,
    /// Number of values in `key`.
    width: usize,
    /// The written forms of the values, up to the last value that needs one.
    forms: Vec<Option<Bytes>>,
}

fn extend(prefix: &mut Prefix, column: &ColumnMetadata, value: &Bytes) -> Result<(), CqlError> {
    let max_len = keys::max_len(&column.ty).unwrap_or(usize::MAX);
    if value.len() > max_len {
        return Err(CqlError::Invalid(format!(
            "The value of clustering column {} is too long ({} > {max_len})",
            column.name,
            value.len()
        )));
    }
    if let Some(form) = written_form(&column.ty, value) {
        prefix.forms.resize(prefix.width, None);
        prefix.forms.push(Some(form));
    }
    prefix.width += 1;
    prefix.value_bytes += value.len();
    keys::put(&column.ty, column.is_descending(), value, &mut prefix.key);
    Ok(())
}

/// The rows that a statement writes.
#[derive(Default)]
pub(super) struct WrittenRows {
    /// The clustering keys, in ascending order and without duplicates.
    pub(super) keys: Vec<Bytes>,
    /// The [written forms](crate::types::written_forms) of the keys that need one.
    pub(super) forms: BTreeMap<Bytes, Bytes>,
}

/// Returns the clustering keys of the rows to write.
///
/// # Errors
/// Fails if a key is too long.
pub(super) fn clustering_keys(
    metadata: &TableMetadata,
    plan: &ClusteringPlan,
    context: &EvaluationContext<'_>,
) -> Result<WrittenRows, CqlError> {
    let prefixes = prefixes(metadata, plan, context)?;
    prefixes.iter().try_for_each(|prefix| check_key_length(prefix.value_bytes))?;
    let with_forms = prefixes.iter().filter(|prefix| !prefix.forms.is_empty());
    let forms =
        with_forms.map(|prefix| (prefix.key.clone().into(), join_tuple(&prefix.forms).into())).collect();
    Ok(WrittenRows { keys: ascending(prefixes), forms })
}

/// Returns the possible prefixes of the clustering keys, from the values of the leading clustering columns. Does not
/// check the total length of the values: no stored key exceeds the limit, so a read with a longer prefix finds nothing.
fn prefixes(
    metadata: &TableMetadata,
    plan: &ClusteringPlan,
    context: &EvaluationContext<'_>,
) -> Result<Vec<Prefix>, CqlError> {
    let columns = metadata.clustering();
    if let Some(values) = single(&plan.prefix) {
        let mut prefix = Prefix::default();
        for (value, column) in values.zip(columns) {
            extend(&mut prefix, column, &required(evaluate(value, context)?, column)?)?;
        }
        return Ok(vec![prefix]);
    }
    combinations(Prefix::default(), &plan.prefix, columns, context, extend)
}

fn ascending(prefixes: Vec<Prefix>) -> Vec<Bytes> {
    let mut keys: Vec<Bytes> = prefixes.into_iter().map(|prefix| prefix.key.into()).collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Returns the slices that a DELETE removes.
///
/// # Errors
/// Fails if a bound is longer than any valid clustering key. Cassandra accepts such bounds.
pub(super) fn slices_to_delete(
    metadata: &TableMetadata,
    plan: &ClusteringPlan,
    context: &EvaluationContext<'_>,
) -> Result<Vec<Slice>, CqlError> {
    if plan.range.is_none() && plan.prefix_width() == metadata.clustering_len {
        return Ok(clustering_keys(metadata, plan, context)?.keys.into_iter().map(Slice::row).collect());
    }
    let slices = slices(metadata, plan, context)?;
    for end in slices.iter().flat_map(|slice| std::iter::once(&slice.from).chain(&slice.to)) {
        if end.len() > MAX_CLUSTERING_KEY_BYTES {
            check_key_length(end.len())?;
        }
    }
    Ok(slices)
}

/// Returns the slices that a statement selects, in ascending order and without overlap.
pub(super) fn slices(
    metadata: &TableMetadata,
    plan: &ClusteringPlan,
    context: &EvaluationContext<'_>,
) -> Result<Vec<Slice>, CqlError> {
    let prefixes = ascending(prefixes(metadata, plan, context)?);
    let width = plan.prefix_width();
    let Some(range) = &plan.range else {
        if width == metadata.clustering_len {
            return Ok(prefixes.into_iter().map(Slice::row).collect());
        }
        return Ok(prefixes.into_iter().map(|prefix| Slice { to: end_of(&prefix), from: prefix }).collect());
    };
    let columns = &metadata.clustering()[width..];
    let bound = |bound: &RangeBound| -> Result<Option<(Vec<u8>, bool)>, CqlError> {
        let Some((values, inclusive)) = bound else {
            return Ok(None);
        };
        let mut key = Prefix::default();
        for (column, value) in columns.iter().zip(tuple(values, columns, context)?) {
            extend(&mut key, column, &value)?;
        }
        Ok(Some((key.key, *inclusive)))
    };
    let directions: Vec<bool> = columns.iter().map(ColumnMetadata::is_descending).collect();
    let widest = [&range.lower, &range.upper].into_iter().flatten().map(|(values, _)| values.len()).max();
    if directions[..widest.unwrap_or(0)].windows(2).any(|pair| pair[0] != pair[1]) {
        return mixed_slices(&prefixes, columns, range, context);
    }
    // In a descending column, larger values come first, so the upper bound is the beginning of the slice.
    let (mut first, mut last) = (bound(&range.lower)?, bound(&range.upper)?);
    if columns.first().is_some_and(ColumnMetadata::is_descending) {
        std::mem::swap(&mut first, &mut last);
    }
    let mut slices = Vec::with_capacity(prefixes.len());
    for prefix in prefixes {
        let within = |bound: &Option<(Vec<u8>, bool)>, after_when: bool| {
            bound.as_ref().map(|(key, inclusive)| {
                let key = [&prefix[..], key].concat();
                if *inclusive == after_when { after_components(&key) } else { key }
            })
        };
        let from: Bytes = within(&first, false).map_or_else(|| prefix.clone(), Bytes::from);
        let to = within(&last, true).map(Bytes::from).or_else(|| end_of(&prefix));
        if to.as_ref().is_none_or(|to| from < *to) {
            slices.push(Slice { from, to });
        }
    }
    Ok(slices)
}

/// Returns the slices for a range over several columns, if some of the columns are ascending and others descending.
///
/// The rows above `(a, b)` form two sets: rows whose first column is above `a`, and rows whose first column equals `a`
/// and whose second column is above `b`. If the columns have different directions, the two sets are not adjacent in key
/// order, so each set needs its own slice.
fn mixed_slices(
    prefixes: &[Bytes],
    columns: &[ColumnMetadata],
    range: &RangePlan,
    context: &EvaluationContext<'_>,
) -> Result<Vec<Slice>, CqlError> {
    let bound = |bound: &RangeBound| -> Result<Option<(Vec<Bytes>, bool)>, CqlError> {
        let evaluated = bound
            .as_ref()
            .map(|(values, inclusive)| Ok::<_, CqlError>((tuple(values, columns, context)?, *inclusive)));
        evaluated.transpose()
    };
    let (lower, upper) = (bound(&range.lower)?, bound(&range.upper)?);
    let mut slices = Vec::new();
    for prefix in prefixes {
        let from_lower = slices_beyond(prefix, columns, lower.as_ref(), true)?;
        let to_upper = slices_beyond(prefix, columns, upper.as_ref(), false)?;
        for a in &from_lower {
            slices.extend(to_upper.iter().filter_map(|b| intersection(a, b)));
        }
    }
    slices.sort_by(|a, b| a.from.cmp(&b.from));
    Ok(slices)
}

/// Returns the slices that contain all keys above `bound`, or below `bound` if `above` is false. All keys begin with
/// `prefix`.
fn slices_beyond(
    prefix: &Bytes,
    columns: &[ColumnMetadata],
    bound: Option<&(Vec<Bytes>, bool)>,
    above: bool,
) -> Result<Vec<Slice>, CqlError> {
    let Some((values, inclusive)) = bound else {
        return Ok(vec![Slice { to: end_of(prefix), from: prefix.clone() }]);
    };
    let mut slices = Vec::with_capacity(values.len() + 1);
    let mut equal = Prefix { key: prefix.to_vec(), value_bytes: 0, ..Prefix::default() };
    for (column, value) in columns.iter().zip(values) {
        let before: Bytes = equal.key.clone().into();
        extend(&mut equal, column, value)?;
        // In a descending column, larger values come first.
        slices.push(if above != column.is_descending() {
            Slice { from: after_components(&equal.key).into(), to: end_of(&before) }
        } else {
            Slice { from: before, to: Some(equal.key.clone().into()) }
        });
    }
    if *inclusive {
        slices.push(Slice { to: end_of(&equal.key), from: equal.key.into() });
    }
    Ok(slices)
}

/// Returns the intersection of two slices, or `None` if the intersection is empty.
fn intersection(a: &Slice, b: &Slice) -> Option<Slice> {
    let from = a.from.clone().max(b.from.clone());
    let to = match (&a.to, &b.to) {
        (Some(a), Some(b)) => Some(a.min(b).clone()),
        (one, other) => one.clone().or_else(|| other.clone()),
    };
    to.as_ref().is_none_or(|to| from < *to).then_some(Slice { from, to })
}

/// Returns the upper bound (exclusive) of all keys that begin with `prefix`. Returns `None` if there is no bound
/// because the prefix is empty.
fn end_of(prefix: &[u8]) -> Option<Bytes> {
    (!prefix.is_empty()).then(|| after_components(prefix).into())
}
