//! Estimates which share of the rows a list of conditions keeps.
//!
//! An estimate may use the values of parameters. The plan is right for all values, but it is only good for similar ones. So
//! such an estimate is recorded as an assumption, which the session checks before it uses the plan again. The check costs
//! about as much as a read by key, so a plan keeps only the assumptions that could lead to a better plan.

use std::{
    borrow::Cow,
    cell::{Cell, RefCell},
    collections::BTreeMap,
};

use sql_types::{Datum, SqlResult};

use super::{
    Facts,
    listed_rows::reads_few_listed_rows,
    restrictions::{Restriction, Test, restriction},
};
use crate::{
    plan::{Comparison, NodeKind, Plan, Scalar, Slots, SpecialFunction, TableSlots, pattern_prefix},
    statistics::{ColumnSummary, TableStatistics},
};

// These values stand in where statistics are missing. They let an index win wherever one fits.
pub(crate) const DEFAULT_ROWS: f64 = 1000.0;
const DEFAULT_DISTINCT: f64 = 200.0;
const DEFAULT_LIST_LENGTH: f64 = 10.0;
const DEFAULT_BOUND: f64 = 0.1;
const DEFAULT_OTHER: f64 = 0.3;
/// The share of the rows that a condition keeps if no quantile passes it.
const RARE: f64 = 0.002;
/// Maximum number of expressions of a value or a condition that is evaluated while planning.
const MAX_EVALUATED_SIZE: usize = 32;
/// Factor by which an estimate may differ before a statement is planned again.
const TOLERANCE: f64 = 4.0;
const MAX_ASSUMPTIONS: usize = 32;

/// The tables of a statement, by their first slots.
type Tables = BTreeMap<usize, (TableSlots, Option<TableStatistics>)>;

#[derive(Debug, PartialEq)]
enum Assumption {
    Selectivity(Vec<Scalar>, f64),
    /// Says whether a pattern begins with a fixed text.
    Prefix(Scalar, bool),
    Truth(Scalar, bool),
}

/// The estimates of a plan that depend on its parameters.
#[derive(Debug, Default)]
pub(crate) struct Assumptions {
    list: Vec<Assumption>,
    tables: Tables,
    /// `true` if the plan is good for all contents of its tables.
    pub(crate) ignores_statistics: bool,
}

impl Assumptions {
    pub(crate) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Returns whether the parameters of `facts` give about the same estimates.
    pub(crate) fn hold(&self, facts: &dyn Facts) -> bool {
        let estimator = Estimator::with(Cow::Borrowed(&self.tables), facts);
        self.list.iter().all(|assumption| match assumption {
            Assumption::Selectivity(conditions, assumed) => {
                // Plans for a few rows are all alike.
                let [now, assumed] =
                    [estimator.combined(&Vec::from_iter(conditions)), *assumed].map(|share| share.max(1e-4));
                now.max(assumed) <= TOLERANCE * now.min(assumed)
            }
            Assumption::Truth(condition, assumed) => estimator.is_true(condition) == *assumed,
            Assumption::Prefix(pattern, assumed) => estimator.has_prefix(pattern) == *assumed,
        })
    }
}

/// Holds the statistics of the column in a slot.
#[derive(Clone, Copy, Default)]
struct Column<'a> {
    distinct: Option<f64>,
    summary: Option<&'a ColumnSummary>,
}

impl Column<'_> {
    fn known_share(self) -> f64 {
        1.0 - self.summary.map_or(0.0, |summary| summary.null_share)
    }

    fn quantiles(&self) -> &[Datum] {
        self.summary.map_or(&[], |summary| &summary.quantiles)
    }
}

pub(super) struct Estimator<'a> {
    facts: &'a dyn Facts,
    tables: Cow<'a, Tables>,
    /// Set whenever an estimate asks for a parameter.
    has_used_parameter: Cell<bool>,
    /// `true` once estimates have decided between alternatives whose costs can differ widely.
    has_choice: Cell<bool>,
    assumptions: RefCell<Vec<Assumption>>,
}

impl<'a> Estimator<'a> {
    pub(super) fn new(plan: &mut Plan, facts: &'a dyn Facts) -> SqlResult<Estimator<'a>> {
        let mut tables = Tables::new();
        for position in 0..plan.tree_count() {
            for step in plan.tree(position).0.steps() {
                if let NodeKind::Scan(scan) = &step.kind {
                    tables.insert(
                        scan.target.first_slot,
                        (scan.target.clone(), facts.statistics(&scan.target.table)?),
                    );
                }
            }
        }
        Ok(Estimator::with(Cow::Owned(tables), facts))
    }

    fn with(tables: Cow<'a, Tables>, facts: &'a dyn Facts) -> Estimator<'a> {
        Estimator {
            facts,
            tables,
            has_used_parameter: Cell::new(false),
            has_choice: Cell::new(false),
            assumptions: RefCell::default(),
        }
    }

    /// Records that other estimates of selectivity could lead to a much better plan.
    pub(super) fn note_choice(&self) {
        self.has_choice.set(true);
    }

    /// Returns the assumptions that the chosen `plan` needs.
    pub(super) fn into_assumptions(self, plan: &Plan) -> Assumptions {
        // A long plan starts on a statement thread, which is a choice too.
        let is_short = !plan.is_long();
        if is_short && reads_few_listed_rows(plan) {
            return Assumptions { ignores_statistics: true, ..Assumptions::default() };
        }

        // The other kinds of assumptions decide which alternatives exist at all.
        let mut list = self.assumptions.into_inner();
        if is_short && !self.has_choice.get() {
            list.retain(|assumption| !matches!(assumption, Assumption::Selectivity(..)));
        }
        if list.is_empty() {
            return Assumptions::default();
        }
        Assumptions { list, tables: self.tables.into_owned(), ignores_statistics: false }
    }

    fn table_of(&self, slot: usize) -> Option<&(TableSlots, Option<TableStatistics>)> {
        self.tables
            .range(..=slot)
            .next_back()
            .map(|(_, table)| table)
            .filter(|table| table.0.all().contains(&slot))
    }

    /// Returns the number of rows of the table that has this slot.
    pub(super) fn rows_at(&self, slot: usize) -> Option<f64> {
        Some(self.table_of(slot)?.1.as_ref().map_or(DEFAULT_ROWS, |statistics| statistics.rows.max(1.0)))
    }

    pub(super) fn table_rows(&self, target: &TableSlots) -> f64 {
        self.rows_at(target.first_slot).unwrap_or(DEFAULT_ROWS)
    }

    fn column(&self, value: &Scalar) -> Column<'_> {
        let slot = match value {
            Scalar::Slot(slot) => *slot,
            Scalar::Cast { operand, .. } => return Column { summary: None, ..self.column(operand) },
            _ => return Column::default(),
        };
        let Some((target, statistics)) = self.table_of(slot) else { return Column::default() };
        let (position, rows) = (slot - target.first_slot, self.table_rows(target));
        let whole = statistics.as_ref().and_then(|statistics| statistics.summary.as_deref());
        let summary = whole.and_then(|whole| whole.columns.get(position));
        let mut keys = target.table.indexes.iter().filter(|index| index.is_unique() && index.is_plain());
        let distinct = match (whole, summary) {
            _ if keys.any(|index| index.positions().eq([position])) => Some(rows),
            // A column with many different values gets more of them as the table grows.
            (Some(whole), Some(column)) if column.distinct > whole.rows / 10.0 => {
                Some(column.distinct * rows / whole.rows)
            }
            _ => summary.map(|column| column.distinct),
        };
        Column { distinct: distinct.map(|count| count.max(1.0)), summary }
    }

    /// Returns the number of different values of `keys` among `rows` rows.
    pub(super) fn groups(&self, keys: &[Scalar], rows: f64) -> f64 {
        let each = keys.iter().map(|key| self.column(key).distinct.unwrap_or(DEFAULT_DISTINCT));
        each.product::<f64>().min(rows).max(1.0)
    }

    /// Evaluates a small expression that has no effects. Its slots are the values of `row`.
    fn value(&self, scalar: &Scalar, row: &[Datum]) -> Option<Datum> {
        if let Scalar::Constant(value) = scalar {
            return Some(value.clone());
        }
        let (mut size, mut has_parameter) = (0, false);
        let is_unfit = scalar.any(&mut |part| {
            (size, has_parameter) = (size + 1, has_parameter || matches!(part, Scalar::Parameter(_)));
            match part {
                Scalar::Slot(slot) => *slot >= row.len(),
                Scalar::Call(call) => !call.function.is_cheap,
                Scalar::Subquery(_) | Scalar::System(..) => true,
                _ => size > MAX_EVALUATED_SIZE,
            }
        });
        if is_unfit || scalar.is_volatile() {
            return None;
        }
        self.has_used_parameter.set(self.has_used_parameter.get() || has_parameter);
        self.facts.value(scalar, row)
    }

    /// Runs `estimate`, and records its result if it has used a parameter.
    fn recorded<T: Copy>(&self, estimate: impl FnOnce() -> T, assumption: impl FnOnce(T) -> Assumption) -> T {
        self.has_used_parameter.set(false);
        let (result, mut list) = (estimate(), self.assumptions.borrow_mut());
        if self.has_used_parameter.get() && list.len() < MAX_ASSUMPTIONS {
            let assumption = assumption(result);
            if !list.contains(&assumption) {
                list.push(assumption);
            }
        }
        result
    }

    /// Returns `false` if a pattern of `LIKE` is known to begin with a wildcard.
    pub(super) fn has_prefix(&self, pattern: &Scalar) -> bool {
        let estimate = || self.prefix(pattern).is_none_or(|prefix| !prefix.is_empty());
        self.recorded(estimate, |has_prefix| Assumption::Prefix(pattern.clone(), has_prefix))
    }

    /// Returns whether a condition without slots is known to be true.
    pub(super) fn is_true(&self, condition: &Scalar) -> bool {
        let estimate = || self.value(condition, &[]).is_some_and(|value| value.as_bool() == Some(true));
        self.recorded(estimate, |is_true| Assumption::Truth(condition.clone(), is_true))
    }

    fn prefix(&self, pattern: &Scalar) -> Option<String> {
        Some(String::from_utf8_lossy(&pattern_prefix(&self.value(pattern, &[])?)?).into_owned())
    }

    /// Returns the number of elements of an array whose elements are looked up in a table.
    pub(super) fn array_length(&self, array: &Scalar, target: &TableSlots) -> f64 {
        let has_statistics = self.table_of(target.first_slot).is_some_and(|table| table.1.is_some());
        let length = match array {
            Scalar::Special(SpecialFunction::Array, elements) => Some(elements.len()),
            _ => has_statistics.then(|| Some(self.value(array, &[])?.as_array()?.len())).flatten(),
        };
        let length = length.map_or(DEFAULT_LIST_LENGTH, |length| length as f64);
        if has_statistics { length } else { length.min(DEFAULT_LIST_LENGTH) }
    }

    /// Returns the share of the rows for which all conditions hold, from 0 to 1.
    pub(super) fn selectivity(&self, conditions: &[&Scalar]) -> f64 {
        let assumption =
            |share| Assumption::Selectivity(conditions.iter().copied().cloned().collect(), share);
        self.recorded(|| self.combined(conditions), assumption)
    }

    /// Treats conditions as independent, except for the bounds of one column.
    fn combined(&self, conditions: &[&Scalar]) -> f64 {
        let (mut share, mut ranges) = (1.0, BTreeMap::<usize, [Option<Option<f64>>; 2]>::new());
        for condition in conditions {
            let Some((slot, found)) = first_restriction(condition) else {
                share *= self.unrestricted(condition);
                continue;
            };
            match found.test.as_bound() {
                Some((is_lower, is_inclusive)) => {
                    let known = &mut ranges.entry(slot).or_default()[usize::from(!is_lower)];
                    let both = known.flatten().into_iter().chain(self.below(found, is_lower != is_inclusive));
                    *known = Some(both.reduce(if is_lower { f64::max } else { f64::min }));
                }
                None => share *= self.restricted(slot, found),
            }
        }
        for (slot, bounds) in ranges {
            let [lower, upper] = bounds.map(Option::flatten);
            let unknown = bounds.iter().filter(|bound| **bound == Some(None)).count();
            let known = (upper.unwrap_or(1.0) - lower.unwrap_or(0.0)).max(1e-5);
            share *=
                known * DEFAULT_BOUND.powi(unknown as i32) * self.column(&Scalar::Slot(slot)).known_share();
        }
        share.clamp(0.0, 1.0)
    }

    /// Returns the share of a column's values that are less than the value of a bound, or with `with_equal` not greater.
    fn below(&self, bound: Restriction<'_>, with_equal: bool) -> Option<f64> {
        let column = self.column(bound.subject);
        let (quantiles @ [_, _, ..], test) = (column.quantiles(), bound.test) else { return None };
        let value = match test {
            Test::Compare(_, value) => self.value(value, &[])?,
            Test::CompareRows(_, pairs, side) => self.value(&pairs[0][1 - side], &[])?,
            _ => return None,
        };
        let count = quantiles
            .partition_point(|quantile| if with_equal { *quantile <= value } else { *quantile < value });
        let (Some(low), Some(high)) = (count.checked_sub(1).map(|at| &quantiles[at]), quantiles.get(count))
        else {
            return Some(if count == 0 { 0.0 } else { 1.0 });
        };
        let within = match [low, &value, high].map(position) {
            [Some(low), Some(value), Some(high)] if (high - low).is_normal() => (value - low) / (high - low),
            _ => 0.5,
        };
        Some((count as f64 - 1.0 + within) / (quantiles.len() - 1) as f64)
    }

    fn restricted(&self, slot: usize, found: Restriction<'_>) -> f64 {
        let column = self.column(found.subject);
        let null_share = column.summary.map_or(1.0 / DEFAULT_DISTINCT, |summary| summary.null_share);
        match found.test {
            Test::IsNull => null_share,
            Test::IsNotNull => 1.0 - null_share,
            Test::Compare(_, value) => self.equal(column, value),
            Test::AnyOf(Scalar::Constant(Datum::Array(elements)))
                if elements.len() <= MAX_EVALUATED_SIZE && column.summary.is_some() =>
            {
                elements
                    .iter()
                    .map(|element| self.equal(column, &Scalar::Constant(element.clone())))
                    .sum::<f64>()
                    .min(1.0)
            }
            Test::AnyOf(array) => {
                let length = self
                    .table_of(slot)
                    .map_or(DEFAULT_LIST_LENGTH, |table| self.array_length(array, &table.0));
                (length / column.distinct.unwrap_or(DEFAULT_DISTINCT)).min(1.0)
            }
            Test::Like(_) | Test::CompareRows(..) => {
                self.sampled(found.condition).unwrap_or(1.0 / DEFAULT_DISTINCT)
            }
        }
    }

    /// Returns the share of the rows whose column equals `value`.
    fn equal(&self, column: Column<'_>, value: &Scalar) -> f64 {
        let (quantiles, other) = (column.quantiles(), self.column(value));
        let distinct =
            column.distinct.into_iter().chain(other.distinct).reduce(f64::max).unwrap_or(DEFAULT_DISTINCT);
        let common = || quantiles.chunk_by(Datum::eq).filter(|run| run.len() > 1);
        let share = |count: usize| count as f64 / quantiles.len() as f64;
        let is_skewed = distinct < 100.0 * DEFAULT_DISTINCT && common().next().is_some();
        let of_known = match is_skewed.then(|| self.value(value, &[])).flatten() {
            None => 1.0 / distinct,
            Some(value) => {
                common().find(|run| run[0] == value).map(|run| share(run.len())).unwrap_or_else(|| {
                    let rest = (1.0 - share(common().map(<[_]>::len).sum())).max(RARE);
                    let share = rest / (distinct - common().count() as f64).max(1.0);
                    if quantiles.contains(&value) { share } else { share.min(RARE) }
                })
            }
        };
        of_known * column.known_share() * other.known_share()
    }

    fn unrestricted(&self, condition: &Scalar) -> f64 {
        match condition {
            Scalar::And(list) => self.combined(&Vec::from_iter(list)),
            Scalar::Or(list) => {
                1.0 - list.iter().map(|branch| 1.0 - self.combined(&[branch])).product::<f64>()
            }
            Scalar::Not(operand) => (1.0 - self.combined(&[operand])).max(RARE),
            _ if !condition.reads_slots() => 1.0,
            Scalar::Compare(comparison @ (Comparison::Equal | Comparison::NotEqual), pair) => {
                let equal = || self.equal(self.column(&pair[0]), &pair[1]);
                self.sampled(condition)
                    .unwrap_or_else(|| if *comparison == Comparison::Equal { equal() } else { 1.0 - equal() })
            }
            _ => self.sampled(condition).unwrap_or(DEFAULT_OTHER),
        }
    }

    /// Evaluates a condition on the quantiles of the only column that it reads.
    fn sampled(&self, condition: &Scalar) -> Option<f64> {
        let mut slots = Vec::new();
        condition.for_each_slot(&mut |slot| slots.push(slot));
        slots.dedup();
        let [slot] = slots[..] else { return None };
        let column = self.column(&Scalar::Slot(slot));
        if column.quantiles().is_empty() || condition.size() > MAX_EVALUATED_SIZE || condition.has_subquery()
        {
            return None;
        }
        let (mut test, first, mut passed) = (condition.clone(), Scalar::Slot(0), 0.0);
        test.substitute(&|_| Some(&first));
        for quantile in column.quantiles() {
            passed += f64::from(self.value(&test, std::slice::from_ref(quantile))?.as_bool() == Some(true));
        }
        Some((passed / column.quantiles().len() as f64).max(RARE) * column.known_share())
    }
}

/// Returns what a condition says about the first slot that it can restrict.
fn first_restriction(condition: &Scalar) -> Option<(usize, Restriction<'_>)> {
    let (direct, inner) = match condition {
        Scalar::And(_) | Scalar::Or(_) => return None,
        Scalar::Not(operand) => (vec![&**operand], operand.children()),
        _ => (vec![condition], condition.children()),
    };
    let slots =
        direct.into_iter().chain(inner.into_iter().take(2)).filter(|part| matches!(part, Scalar::Slot(_)));
    slots.flat_map(Scalar::own_slots).find_map(|slot| {
        let found = restriction(condition, &Slots::from(*slot..slot + 1))?;
        (*found.subject == Scalar::Slot(*slot)).then_some((*slot, found))
    })
}

/// Returns the place of a value on a line, for the types whose values have distances.
fn position(value: &Datum) -> Option<f64> {
    match value {
        Datum::Int(number)
        | Datum::Time(number)
        | Datum::Timestamp(number)
        | Datum::PreciseTimestamp(number, _) => Some(*number as f64),
        Datum::Date(days) => Some(f64::from(*days)),
        Datum::Float(number) => Some(*number).filter(|number| number.is_finite()),
        _ => None,
    }
}
