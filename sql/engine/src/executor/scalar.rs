//! Evaluates expressions. A NULL boolean means "unknown", as SQL's three-valued logic demands.

use std::{sync::LazyLock, time::Duration};

use sql_functions::{FunctionBody, FunctionCall, ResolvedFunction};
use sql_syntax::Dialect;
use sql_types::{
    BaseType, Datum, SqlArray, SqlError, SqlRecord, SqlResult, SqlState, SqlType, apply_modifier, cast,
    check_value_size, count_bytes, count_long_work, count_steps, sort_in_steps, write_key,
};

use super::{
    Executor,
    frame::{Flow, Frame},
};
use crate::{
    interruption::{Interruption, RunResult},
    notifications::Notification,
    plan::{
        Comparison, ElementTest, Layout, Quantified, Scalar, SpecialFunction, StoredFunction, Subquery,
        SubqueryKind,
    },
};

fn compare(comparison: Comparison, left: &Datum, right: &Datum) -> Option<bool> {
    (!left.is_null() && !right.is_null()).then(|| comparison.holds(left.cmp(right)))
}

/// Combines truth values as `OR` does if `decisive` is `true`, and otherwise as `AND` does.
fn combine(decisive: bool, values: impl Iterator<Item = RunResult<Option<bool>>>) -> RunResult<Datum> {
    let mut result = Some(!decisive);
    for value in values {
        match value? {
            Some(value) if value == decisive => return Ok(Datum::Bool(decisive)),
            Some(_) => {}
            None => result = None,
        }
    }
    Ok(result.into())
}

impl Executor<'_> {
    /// Applies a type modifier, such as a length.
    /// PostgreSQL trims excess trailing spaces of a `varchar`, but Spanner fails.
    pub(crate) fn fit(
        &self,
        value: Datum,
        (to, modifier): (SqlType, i32),
        is_explicit: bool,
    ) -> SqlResult<Datum> {
        if is_explicit || to.base != BaseType::Varchar || self.state.dialect == Dialect::Postgresql {
            return apply_modifier(value, to, modifier, is_explicit);
        }
        let fitted = apply_modifier(value.clone(), to, modifier, false)?;
        let message = || format!("value too long for type {}", to.display(modifier));
        (fitted == value)
            .then_some(fitted)
            .ok_or_else(|| SqlError::new(SqlState::STRING_DATA_RIGHT_TRUNCATION, message()))
    }

    pub(super) fn value(&self, scalar: &Scalar, frame: &mut Frame<'_>) -> RunResult<Datum> {
        count_steps(1)?;
        match scalar {
            Scalar::Constant(value) => Ok(value.clone()),
            Scalar::Slot(slot) => Ok(frame.slots[*slot].clone()),
            Scalar::Parameter(number) => Ok(self.parameters.get(*number).cloned().unwrap_or_default()),
            Scalar::Operand => Ok(frame.operand.clone()),
            Scalar::Compare(comparison, pair) => {
                Ok(compare(*comparison, &self.value(&pair[0], frame)?, &self.value(&pair[1], frame)?).into())
            }
            Scalar::Call(call) => match &call.arguments[..] {
                [left, right] => {
                    self.call(&call.function, &[self.value(left, frame)?, self.value(right, frame)?])
                }
                arguments => self.call(&call.function, &self.values(arguments, frame)?),
            },
            Scalar::Once(number, inner) => {
                if let Some(value) = self.stored(scalar, frame) {
                    return Ok(value.clone());
                }
                let value = self.value(inner, frame)?;
                frame.constants.resize(frame.constants.len().max(number + 1), None);
                Ok(frame.constants[*number].insert(value).clone())
            }
            _ => {
                self.stack.check()?;
                let value = self.composite_value(scalar, frame)?;
                self.count_value(&value).map(|()| value)
            }
        }
    }

    fn composite_value(&self, scalar: &Scalar, frame: &mut Frame<'_>) -> RunResult<Datum> {
        match scalar {
            Scalar::Let(steps) => {
                let outer = frame.operand.clone();
                let outcome = steps
                    .iter()
                    .try_for_each(|step| self.value(step, frame).map(|value| frame.operand = value));
                let last = std::mem::replace(&mut frame.operand, outer);
                outcome.map(|()| last)
            }
            Scalar::System(function, arguments) => {
                let values = self.values(arguments, frame)?;
                // Functions with arguments search the schema or the settings.
                if !values.is_empty() {
                    count_long_work()?;
                }
                let is_null = function.0.is_strict && values.iter().any(Datum::is_null);
                Ok(if is_null { Datum::Null } else { (function.0.body)(self.state, &values)? })
            }
            Scalar::Special(SpecialFunction::Safe, list) if let [Scalar::Call(call)] = &list[..] => {
                match self.call(&call.function, &self.values(&call.arguments, frame)?) {
                    Err(Interruption::Error(error)) if error.code.0.starts_with(b"22") => Ok(Datum::Null),
                    result => result,
                }
            }
            Scalar::Special(function, arguments) => self.special(*function, self.values(arguments, frame)?),
            Scalar::Row(fields, list) => {
                Ok(SqlRecord::new(fields.clone(), self.values(list, frame)?)?.into())
            }
            Scalar::NextValue(sequence) => self.next_value(sequence).map(Datum::Int),
            Scalar::Cast { operand, from, to } => {
                Ok(cast(self.value(operand, frame)?, *from, *to, self.state)?)
            }
            Scalar::Fit { operand, sql_type, modifier, is_explicit } => {
                Ok(self.fit(self.value(operand, frame)?, (*sql_type, *modifier), *is_explicit)?)
            }
            Scalar::CompareRows(comparison, pairs) => self.compare_rows(*comparison, pairs, frame),
            Scalar::IsDistinct(pair) => {
                Ok((self.value(&pair[0], frame)? != self.value(&pair[1], frame)?).into())
            }
            Scalar::IsNull(operand) => Ok(self.value(operand, frame)?.is_null().into()),
            Scalar::Not(operand) => Ok(self.truth(operand, frame)?.map(|value| !value).into()),
            Scalar::And(list) => combine(false, list.iter().map(|operand| self.truth(operand, frame))),
            Scalar::Or(list) => combine(true, list.iter().map(|operand| self.truth(operand, frame))),
            Scalar::Case(branches, otherwise) => self.case(branches, otherwise, frame),
            Scalar::Coalesce(list) => {
                let mut values = list.iter().map(|operand| self.value(operand, frame));
                values.find(|value| !matches!(value, Ok(Datum::Null))).unwrap_or(Ok(Datum::Null))
            }
            Scalar::Quantified(quantified) => self.quantified(quantified, frame),
            Scalar::Subquery(subquery) => self.subquery(subquery, frame),
            simple => self.value(simple, frame),
        }
    }

    pub(super) fn values(&self, list: &[Scalar], frame: &mut Frame<'_>) -> RunResult<Vec<Datum>> {
        let mut values = Vec::with_capacity(list.len());
        for scalar in list {
            values.push(self.value(scalar, frame)?);
        }
        Ok(values)
    }

    /// Replaces the content of `key` with the values of `scalars`. Returns `false` if one of them is NULL.
    pub(super) fn write_key<'s>(
        &self,
        scalars: impl IntoIterator<Item = &'s Scalar>,
        frame: &mut Frame<'_>,
        key: &mut Vec<u8>,
    ) -> RunResult<bool> {
        key.clear();
        let mut is_known = true;
        for scalar in scalars {
            let mut add = |value: &Datum| {
                is_known &= !value.is_null();
                write_key(value, key);
            };
            match self.stored(scalar, frame) {
                Some(value) => add(value),
                None => add(&self.value(scalar, frame)?),
            }
            count_bytes(key.len())?;
        }
        Ok(is_known)
    }

    /// Returns the value of an expression without a copy, if it is stored somewhere.
    #[inline]
    pub(super) fn stored<'v>(&'v self, scalar: &'v Scalar, frame: &'v Frame<'_>) -> Option<&'v Datum> {
        match scalar {
            Scalar::Slot(slot) => Some(&frame.slots[*slot]),
            Scalar::Constant(value) => Some(value),
            Scalar::Parameter(number) => self.parameters.get(*number),
            Scalar::Once(number, _) => frame.constants.get(*number)?.as_ref(),
            _ => None,
        }
    }

    fn truth(&self, condition: &Scalar, frame: &mut Frame<'_>) -> RunResult<Option<bool>> {
        if let Scalar::Compare(comparison, pair) = condition
            && let (Some(left), Some(right)) = (self.stored(&pair[0], frame), self.stored(&pair[1], frame))
        {
            count_steps(1)?;
            return Ok(compare(*comparison, left, right));
        }
        Ok(self.value(condition, frame)?.as_bool())
    }

    /// Returns whether all conditions are true.
    pub(super) fn holds(&self, conditions: &[Scalar], frame: &mut Frame<'_>) -> RunResult<bool> {
        for condition in conditions {
            if self.truth(condition, frame)? != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Evaluates an expression of a table's definition, whose slots are the values of `row`.
    pub(super) fn value_for_row(&self, scalar: &Scalar, row: &mut Vec<Datum>) -> RunResult<Datum> {
        static NO_LAYOUT: LazyLock<Layout> = LazyLock::new(Layout::default);
        let mut frame = Frame { slots: std::mem::take(row), ..Frame::new(&NO_LAYOUT) };
        let value = self.value(scalar, &mut frame);
        *row = frame.slots;
        value
    }

    pub(super) fn function_call<'c>(
        &'c self,
        function: &'c ResolvedFunction,
        values: &'c [Datum],
    ) -> FunctionCall<'c> {
        FunctionCall {
            values,
            types: &function.arguments,
            result: function.result,
            collation: function.collation,
            environment: self.state,
        }
    }

    pub(super) fn call(&self, function: &ResolvedFunction, values: &[Datum]) -> RunResult<Datum> {
        if function.is_strict && values.iter().any(Datum::is_null) {
            return Ok(Datum::Null);
        }
        let value = match function.body {
            FunctionBody::Scalar(body)
                if let (true, [first @ .., array]) = (function.spreads_last, values) =>
            {
                // Only `format` takes NULL for an empty list.
                let Some(elements) = array.as_array().or((function.name == "format").then_some(&[])) else {
                    return Ok(Datum::Null);
                };
                let (values, mut types) = ([first, elements].concat(), function.arguments.clone());
                let element = types.pop().and_then(SqlType::element).unwrap_or(SqlType::TEXT);
                types.resize(values.len(), element);
                self.count_call(function, &values)?;
                body(&FunctionCall { types: &types, ..self.function_call(function, &values) })?
            }
            FunctionBody::Scalar(body) => {
                self.count_call(function, values)?;
                let value = body(&self.function_call(function, values))?;
                if function.is_volatile && values.is_empty() {
                    self.as_in_earlier_runs(function.name, value)
                } else {
                    value
                }
            }
            FunctionBody::Defined(oid) => self.call_defined(oid, function, values)?,
            _ => return Err(SqlError::internal(format!("{} returns no single value", function.name)).into()),
        };
        self.count_value(&value).map(|()| value)
    }

    fn case(&self, branches: &[[Scalar; 2]], otherwise: &Scalar, frame: &mut Frame<'_>) -> RunResult<Datum> {
        for [condition, result] in branches {
            if self.truth(condition, frame)? == Some(true) {
                return self.value(result, frame);
            }
        }
        self.value(otherwise, frame)
    }

    fn compare_rows(
        &self,
        comparison: Comparison,
        pairs: &[[Scalar; 2]],
        frame: &mut Frame<'_>,
    ) -> RunResult<Datum> {
        for [left, right] in pairs {
            let (left, right) = (self.value(left, frame)?, self.value(right, frame)?);
            if compare(Comparison::Equal, &left, &right) != Some(true) {
                return Ok(compare(comparison, &left, &right).into());
            }
        }
        Ok(comparison.holds(std::cmp::Ordering::Equal).into())
    }

    fn quantified(&self, quantified: &Quantified, frame: &mut Frame<'_>) -> RunResult<Datum> {
        let (left, array) = (self.value(&quantified.left, frame)?, self.value(&quantified.array, frame)?);
        let Some(elements) = array.as_array() else { return Ok(Datum::Null) };
        let decisive = !quantified.is_all;
        match &quantified.test {
            ElementTest::Search if !left.is_null() && elements.binary_search(&left).is_ok() => {
                Ok(true.into())
            }
            ElementTest::Search => {
                let is_unknown = elements.last().is_some_and(|last| last.is_null() || left.is_null());
                Ok((!is_unknown).then_some(false).into())
            }
            ElementTest::Compare(comparison) => {
                let test = |element| self.count_row().map(|()| compare(*comparison, &left, element));
                combine(decisive, elements.iter().map(test))
            }
            ElementTest::Operator(call) => {
                let test = |element: &Datum| {
                    self.count_row()?;
                    Ok(self.call(&call.function, &[left.clone(), element.clone()])?.as_bool())
                };
                combine(decisive, elements.iter().map(test))
            }
        }
    }

    fn subquery(&self, subquery: &Subquery, frame: &mut Frame<'_>) -> RunResult<Datum> {
        if let Some((value, _)) = frame.kept.values.get(&subquery.subplan) {
            return Ok(value.clone());
        }
        let subplan = &frame.layout.subplans[subquery.subplan];
        let (rows, mut memory) = (&subplan.rows, self.services.memory.reservation());
        let value = match &subquery.kind {
            SubqueryKind::Exists => {
                (self.run(&rows.node, frame, &mut |_| Ok(Flow::Stop))? == Flow::Stop).into()
            }
            SubqueryKind::Any(values) => {
                for (slot, value) in values {
                    frame.slots[*slot] = self.value(value, frame)?;
                }
                let mut result = Some(false);
                self.run(&rows.node, frame, &mut |frame| {
                    result = self
                        .truth(&rows.outputs[0], frame)?
                        .and_then(|is_true| if is_true { Some(true) } else { result });
                    Ok(if result == Some(true) { Flow::Stop } else { Flow::Continue })
                })?;
                result.into()
            }
            kind => {
                let mut elements = Vec::new();
                self.run(&rows.node, frame, &mut |frame| {
                    if *kind == SubqueryKind::Value && !elements.is_empty() {
                        let message = "more than one row returned by a subquery used as an expression";
                        return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message).into());
                    }
                    let value = self.value(&rows.outputs[0], frame)?;
                    memory.add(size_of::<Datum>() + value.memory_bytes())?;
                    elements.push(value);
                    Ok(Flow::Continue)
                })?;
                if *kind == SubqueryKind::SortedArray {
                    sort_in_steps(&mut elements, Datum::cmp)?;
                }
                if *kind == SubqueryKind::Value {
                    elements.pop().unwrap_or_default()
                } else {
                    Datum::array(elements)
                }
            }
        };
        if !subplan.is_correlated {
            frame.kept.values.insert(subquery.subplan, (value.clone(), memory));
        }
        Ok(value)
    }

    fn special(&self, function: SpecialFunction, values: Vec<Datum>) -> RunResult<Datum> {
        let known = |values: Vec<Datum>| values.into_iter().filter(|value| !value.is_null());
        Ok(match function {
            SpecialFunction::CommitTimestamp => self.writer().placeholder(),
            SpecialFunction::Greatest => {
                known(values).reduce(|best, next| next.max(best)).unwrap_or_default()
            }
            SpecialFunction::Least => known(values).min().unwrap_or_default(),
            SpecialFunction::Array => {
                check_value_size(values.iter().map(Datum::memory_bytes).sum())?;
                Datum::array(values)
            }
            SpecialFunction::RowIsNull { is_negated } => {
                let fields = if let Datum::Record(row) = &values[0] { row.values() } else { &values };
                fields.iter().all(|field| field.is_null() != is_negated).into()
            }
            SpecialFunction::Notify => {
                let [channel, payload] = [0, 1].map(|position| values[position].as_str().unwrap_or_default());
                let notification = Notification::new(channel, payload, self.state.process_id)?;
                if self.effects.borrow().rare.notifications.last() != Some(&notification) {
                    self.memory.borrow_mut().add(notification.memory_bytes())?;
                    self.rare_effects().notifications.push(notification);
                }
                "".into()
            }
            SpecialFunction::CheckType(declared) => {
                self.check_type(&values[0], declared).map(|()| values[0].clone())?
            }
            _ if values.iter().any(Datum::is_null) => Datum::Null,
            SpecialFunction::Reshape => self.reshape(&values[0], &values[1])?,
            SpecialFunction::UpdatableEvents => {
                self.updatable_events(&values[0], values[1] == true.into())?.into()
            }
            SpecialFunction::LargeObject(call) => self.call_large_object(call, &values)?,
            SpecialFunction::RunBlock => self.run_block(values[0].as_str().unwrap_or_default())?,
            SpecialFunction::TriggerDepth => Datum::Int(self.nesting.trigger_depth as i64),
            SpecialFunction::Sort => {
                let mut elements = values[0].as_array().unwrap_or_default().to_vec();
                sort_in_steps(&mut elements, Datum::cmp).map(|()| Datum::array(elements))?
            }
            SpecialFunction::Nest => SqlArray::nest(values[0].as_array().unwrap_or_default())?.into(),
            SpecialFunction::Accumulate => {
                SqlArray::accumulate(values[0].as_array().unwrap_or_default())?.into()
            }
            SpecialFunction::Subscript | SpecialFunction::Slice | SpecialFunction::Field(_) => {
                part(function, &values)?
            }
            // Of the objects that all databases share, only they themselves have comments.
            SpecialFunction::Stored(StoredFunction::DatabaseComment)
                if values[1].as_str() != Some("pg_database") =>
            {
                Datum::Null
            }
            SpecialFunction::Stored(function) => self.call_stored(function, &values[0])?,
            SpecialFunction::TransactionNumber { is_optional } => {
                self.transaction_number(is_optional)?.into()
            }
            SpecialFunction::ExportSnapshot => self.export_snapshot().into(),
            SpecialFunction::Sleep => {
                let seconds = if let Datum::Float(seconds) = values[0] { seconds.min(1e8) } else { 0.0 };
                self.sleep(Duration::try_from_secs_f64(seconds).unwrap_or_default())?;
                Datum::from("")
            }
            SpecialFunction::Advisory(call) => self.call_advisory(call, &values)?,
            sequence_function => Datum::Int(self.call_sequence(sequence_function, &values)?),
        })
    }
}

/// Selects a field, a slice or an element from the first of `values`. The others are subscripts.
fn part(function: SpecialFunction, values: &[Datum]) -> SqlResult<Datum> {
    let subscripts: Vec<i64> = values[1..].iter().filter_map(Datum::as_int).collect();
    Ok(match (function, &values[0]) {
        (SpecialFunction::Field(position), Datum::Record(row)) => {
            if let ([_, name, oid], Some(field)) = (values, row.fields().get(position))
                && (name.as_str(), oid.as_int()) != (Some(&field.name), Some(field.sql_type.oid().into()))
            {
                return Err(SqlError::new(
                    SqlState::DATATYPE_MISMATCH,
                    "the type of a row has changed since the row was made",
                ));
            }
            row.values().get(position).cloned().into()
        }
        (SpecialFunction::Slice, Datum::Array(array)) => array.slice(subscripts.as_chunks().0)?.into(),
        (SpecialFunction::Subscript, Datum::Array(array)) => array.element(&subscripts).cloned().into(),
        _ => return Err(SqlError::internal("the value has no such parts")),
    })
}
