//! Binds calls of window functions, and of aggregates with `OVER`.

use sql_functions::{is_aggregate, resolve_function};
use sql_syntax::ast::{CallExpr, WindowSpec};
use sql_types::{CastContext, SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Typed,
    coercion::is_allowed,
    collations::{chooses_key, text_of_key},
    error_at,
    padding::unify_padding,
    scope::NamedWindow,
    types_of,
};
use crate::plan::{Node, Scalar, SortKey, Window, WindowCall, WindowFunction};

/// The name of the clause in which a window function is a grouping error.
pub(super) const AGGREGATE_ARGUMENTS: &str = "the arguments of an aggregate";

/// Maximum number of different `OVER` clauses in one `SELECT`. Each is a step that keeps all rows.
const MAX_WINDOWS: usize = 64;

fn window_function(name: &str) -> Option<WindowFunction> {
    Some(match name {
        "row_number" => WindowFunction::RowNumber,
        "rank" => WindowFunction::Rank,
        "dense_rank" => WindowFunction::DenseRank,
        "percent_rank" => WindowFunction::PercentRank,
        "cume_dist" => WindowFunction::CumeDist,
        "ntile" => WindowFunction::Ntile,
        "lag" => WindowFunction::Lag,
        "lead" => WindowFunction::Lead,
        "first_value" => WindowFunction::FirstValue,
        "last_value" => WindowFunction::LastValue,
        "nth_value" => WindowFunction::NthValue,
        _ => return None,
    })
}

/// Returns whether the call has `OVER`, or must have it.
pub(super) fn is_window_call(call: &CallExpr) -> bool {
    call.over.is_some() || window_function(&call.name.name).is_some()
}

impl Binder<'_> {
    pub(super) fn window_call(&mut self, call: &CallExpr, at: usize) -> SqlResult<Typed> {
        let Some(spec) = &call.over else {
            let message = format!("window function {} requires an OVER clause", call.name.name);
            return Err(error_at(SqlState::WRONG_OBJECT_TYPE, message, at));
        };
        let level = self.level();
        let Some(mut windows) = level.windows.take() else {
            let message = format!("window functions are not allowed in {}", level.clause);
            let is_in_aggregate = level.clause == AGGREGATE_ARGUMENTS;
            let code = if is_in_aggregate { SqlState::GROUPING_ERROR } else { SqlState::WINDOWING_ERROR };
            return Err(error_at(code, message, at));
        };
        let outer =
            (std::mem::replace(&mut level.clause, "a call of a window function"), level.set_calls.take());
        let (bound, (result, modifier)) = self.bind_window_call(call, at)?;
        let has_keys = matches!(&bound, WindowCall::Aggregate { call, .. } if chooses_key(call));
        let order = self.window(spec, at)?.order;
        let place = windows.iter().position(|window| window.order == order).unwrap_or_else(|| {
            windows.push(Window { input: Node::default(), kept: Vec::new(), order, calls: Vec::new() });
            windows.len() - 1
        });
        if place >= MAX_WINDOWS {
            let message = format!("a query can have at most {MAX_WINDOWS} different windows");
            return Err(error_at(SqlState::PROGRAM_LIMIT_EXCEEDED, message, at));
        }
        let calls = &mut windows[place].calls;
        self.count_work(calls.len())?;
        let slot = match calls.iter().find(|(other, _)| *other == bound) {
            Some((_, slot)) => *slot,
            None => {
                calls.push((bound, self.allocate(1)?.start));
                self.next_slot() - 1
            }
        };
        let level = self.level();
        (level.clause, level.set_calls) = outer;
        level.windows = Some(windows);
        let scalar = if has_keys { text_of_key(Scalar::Slot(slot), result) } else { Scalar::Slot(slot) };
        let modifier = if result.base == SqlType::BPCHAR.base { modifier } else { -1 };
        Ok(Typed { modifier, ..Typed::new(scalar, result, at) })
    }

    /// Binds the windows of a `WINDOW` clause. Each may extend an earlier one.
    pub(super) fn define_windows(&mut self, windows: &[(String, WindowSpec)]) -> SqlResult<()> {
        self.count_work(windows.len().pow(2))?;
        let level = self.level();
        let outer = (
            std::mem::replace(&mut level.clause, "window definitions"),
            level.windows.take(),
            level.set_calls.take(),
        );
        for (name, spec) in windows {
            if self.level().named_windows.iter().any(|other| other.name == *name) {
                return Err(SqlError::new(
                    SqlState::WINDOWING_ERROR,
                    format!("window \"{name}\" is already defined"),
                ));
            }
            let window = NamedWindow { name: name.clone(), ..self.window(spec, 0)? };
            self.level().named_windows.push(window);
        }
        let level = self.level();
        (level.clause, level.windows, level.set_calls) = outer;
        Ok(())
    }

    /// Binds a window. The result has no name.
    fn window(&mut self, spec: &WindowSpec, at: usize) -> SqlResult<NamedWindow> {
        let mut window =
            spec.base.as_ref().map(|name| self.base_window(name, spec, at)).transpose()?.unwrap_or_default();
        for expr in &spec.partition_by {
            window.order.keys.push(SortKey {
                value: self.call_key(expr)?.scalar,
                is_descending: false,
                nulls_first: false,
            });
            window.order.partition_keys += 1;
        }
        for item in &spec.order_by {
            let value = self.call_key(&item.expr)?;
            window.ordered_by.push(value.clone());
            window.order.keys.push(SortKey {
                value: self.sort_value(value)?,
                is_descending: item.is_descending,
                nulls_first: item.nulls_first,
            });
        }
        if let Some(frame) = &spec.frame {
            let is_descending = window.order.keys.last().is_some_and(|key| key.is_descending);
            window.order.frame_values = self.frame_values(frame, &window.ordered_by, is_descending, at)?;
            (window.order.frame, window.has_frame) = (frame.shape, true);
        }
        Ok(window)
    }

    /// Returns the named window that `spec` extends or stands for.
    fn base_window(&mut self, name: &str, spec: &WindowSpec, at: usize) -> SqlResult<NamedWindow> {
        let Some(base) = self.level().named_windows.iter().find(|window| window.name == name).cloned() else {
            return Err(error_at(
                SqlState::UNDEFINED_OBJECT,
                format!("window \"{name}\" does not exist"),
                at,
            ));
        };
        self.count_work(
            base.order
                .keys
                .iter()
                .map(|key| &key.value)
                .chain(&base.order.frame_values)
                .map(Scalar::size)
                .sum(),
        )?;
        let message = if !spec.partition_by.is_empty() {
            format!("cannot override PARTITION BY clause of window \"{name}\"")
        } else if !spec.order_by.is_empty() && !base.ordered_by.is_empty() {
            format!("cannot override ORDER BY clause of window \"{name}\"")
        } else if base.has_frame && !spec.is_reference {
            format!("cannot copy window \"{name}\" because it has a frame clause")
        } else {
            return Ok(base);
        };
        Err(error_at(SqlState::WINDOWING_ERROR, message, at))
    }

    /// Returns the call, and the type of its result with the modifier.
    fn bind_window_call(&mut self, call: &CallExpr, at: usize) -> SqlResult<(WindowCall, (SqlType, i32))> {
        let name = call.name.name.as_str();
        if call.is_distinct || !call.order_by.is_empty() {
            return Err(
                SqlError::unsupported("DISTINCT or ORDER BY in the arguments of a window function").at(at)
            );
        }
        if is_aggregate(name) || !self.defined_aggregates(call).is_empty() {
            let (bound, modifier) = self.resolve_call(call, at)?;
            let filter = call.filter.as_ref().map(|filter| self.condition("FILTER", filter)).transpose()?;
            let result = bound.function.result;
            return Ok((WindowCall::Aggregate { call: bound, filter }, (result, modifier)));
        }
        let mut values = self.expressions(&call.arguments)?;
        let types = types_of(&values);
        let Some(function) = window_function(name) else {
            resolve_function(name, &types).map_err(|error| error.at(at))?;
            let message =
                format!("OVER specified, but {name} is not a window function nor an aggregate function");
            return Err(error_at(SqlState::WRONG_OBJECT_TYPE, message, at));
        };
        if call.filter.is_some() {
            return Err(SqlError::unsupported("FILTER for a window function that is no aggregate").at(at));
        }
        let Some((needed, result)) = signature(function, &types) else {
            let types: Vec<_> = types.iter().map(SqlType::to_string).collect();
            let message = format!("function {name}({}) does not exist", types.join(", "));
            return Err(error_at(SqlState::UNDEFINED_FUNCTION, message, at));
        };
        if result == SqlType::UNKNOWN {
            let message = "could not determine polymorphic type because input has type unknown";
            return Err(error_at(SqlState::DATATYPE_MISMATCH, message, at));
        }
        let passed = values.iter_mut().zip(&needed).filter(|(_, needed)| **needed == result);
        let modifier = unify_padding(passed.map(|(value, _)| value));
        Ok((WindowCall::Function(function, self.convert_all(values, &needed)?), (result, modifier)))
    }
}

/// Returns the types of the arguments and of the result, if the function accepts arguments of the types `given`.
fn signature(function: WindowFunction, given: &[SqlType]) -> Option<(Vec<SqlType>, SqlType)> {
    use WindowFunction::*;
    let (needed, result) = match (function, given) {
        (RowNumber | Rank | DenseRank, []) => (vec![], SqlType::INT8),
        (PercentRank | CumeDist, []) => (vec![], SqlType::FLOAT8),
        (Ntile, [_]) => (vec![SqlType::INT4], SqlType::INT4),
        (Lag | Lead | FirstValue | LastValue, &[value]) => (vec![value], value),
        (Lag | Lead | NthValue, &[value, _]) => (vec![value, SqlType::INT4], value),
        (Lag | Lead, &[value, _, default]) => {
            let common = sql_types::common_type(&[value, default], "lag").ok()?;
            (vec![common, SqlType::INT4, common], common)
        }
        _ => return None,
    };
    let fits = given.iter().zip(&needed).all(|(from, to)| is_allowed(*from, *to, CastContext::Implicit));
    fits.then_some((needed, result))
}
