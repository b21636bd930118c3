//! Binds calls of functions, aggregates and set-returning functions.

use sql_functions::{
    ResolvedFunction, comparison_type, extension_of_function, is_aggregate, is_overloaded_by,
    is_set_returning, resolve_function, resolve_variadic,
};
use sql_syntax::ast::CallExpr;
use sql_types::{BaseType, CastContext, Datum, SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Typed,
    coercion::is_allowed,
    collations::{Derivation, chooses_key, distinct_order, order_arguments, text_of_key},
    defined_calls::DefinedCall,
    error_at,
    from::column_in_slot,
    padding::{shown_padding, unify_padding},
    select::SORT_KEYS,
    spanner::{is_shared_function, refuse_commit_timestamp},
    types_of,
    window::{AGGREGATE_ARGUMENTS, is_window_call},
};
use crate::{
    large_objects::LARGE_OBJECT_FUNCTIONS,
    plan::{AdvisoryCall, Aggregate, Call, CatalogFunction, Scalar, SpecialFunction, StoredFunction},
    schema::DatabaseSchema,
    system::{CATALOG_SETS, find_function},
};

/// Name, arguments and result of the functions that have effects on the session, or read stored data.
const SESSION_FUNCTIONS: [(&str, SpecialFunction, &[SqlType], SqlType); 22] = [
    (
        "pg_relation_is_updatable",
        SpecialFunction::UpdatableEvents,
        &[SqlType::REGCLASS, SqlType::BOOL],
        SqlType::INT4,
    ),
    (
        "shobj_description",
        SpecialFunction::Stored(StoredFunction::DatabaseComment),
        &[SqlType::OID, SqlType::NAME],
        SqlType::TEXT,
    ),
    ("pg_export_snapshot", SpecialFunction::ExportSnapshot, &[], SqlType::TEXT),
    ("pg_notify", SpecialFunction::Notify, &[SqlType::TEXT, SqlType::TEXT], SqlType::VOID),
    ("txid_current", SpecialFunction::TransactionNumber { is_optional: false }, &[], SqlType::INT8),
    (
        "txid_current_if_assigned",
        SpecialFunction::TransactionNumber { is_optional: true },
        &[],
        SqlType::INT8,
    ),
    ("pg_current_xact_id", SpecialFunction::TransactionNumber { is_optional: false }, &[], SqlType::XID8),
    (
        "pg_current_xact_id_if_assigned",
        SpecialFunction::TransactionNumber { is_optional: true },
        &[],
        SqlType::XID8,
    ),
    ("pg_trigger_depth", SpecialFunction::TriggerDepth, &[], SqlType::INT4),
    ("nextval", SpecialFunction::NextValue, &[SqlType::REGCLASS], SqlType::INT8),
    ("currval", SpecialFunction::CurrentValue, &[SqlType::REGCLASS], SqlType::INT8),
    ("lastval", SpecialFunction::LastValue, &[], SqlType::INT8),
    ("setval", SpecialFunction::SetValue, &[SqlType::REGCLASS, SqlType::INT8], SqlType::INT8),
    ("setval", SpecialFunction::SetValue, &[SqlType::REGCLASS, SqlType::INT8, SqlType::BOOL], SqlType::INT8),
    ("pg_sleep", SpecialFunction::Sleep, &[SqlType::FLOAT8], SqlType::VOID),
    (
        "pg_relation_size",
        SpecialFunction::Stored(StoredFunction::RelationSize),
        &[SqlType::REGCLASS],
        SqlType::INT8,
    ),
    (
        "pg_table_size",
        SpecialFunction::Stored(StoredFunction::RelationSize),
        &[SqlType::REGCLASS],
        SqlType::INT8,
    ),
    (
        "pg_indexes_size",
        SpecialFunction::Stored(StoredFunction::IndexesSize),
        &[SqlType::REGCLASS],
        SqlType::INT8,
    ),
    (
        "pg_total_relation_size",
        SpecialFunction::Stored(StoredFunction::TotalSize),
        &[SqlType::REGCLASS],
        SqlType::INT8,
    ),
    (
        "pg_database_size",
        SpecialFunction::Stored(StoredFunction::DatabaseSize),
        &[SqlType::NAME],
        SqlType::INT8,
    ),
    (
        "pg_database_size",
        SpecialFunction::Stored(StoredFunction::DatabaseSize),
        &[SqlType::OID],
        SqlType::INT8,
    ),
    (
        "pg_sequence_last_value",
        SpecialFunction::Stored(StoredFunction::LastValue),
        &[SqlType::REGCLASS],
        SqlType::INT8,
    ),
];

/// Returns the function of advisory locks with this name, the arguments that it can have, and its result.
fn advisory_function(name: &str) -> Option<(AdvisoryCall, &'static [&'static [SqlType]], SqlType)> {
    const KEYS: &[&[SqlType]] = &[&[SqlType::INT8], &[SqlType::INT4, SqlType::INT4]];
    let (stem, is_shared) = name.strip_suffix("_shared").map_or((name, false), |stem| (stem, true));
    let lock = |is_of_transaction, waits| AdvisoryCall::Lock { is_shared, is_of_transaction, waits };
    Some(match stem {
        "pg_advisory_lock" => (lock(false, true), KEYS, SqlType::VOID),
        "pg_advisory_xact_lock" => (lock(true, true), KEYS, SqlType::VOID),
        "pg_try_advisory_lock" => (lock(false, false), KEYS, SqlType::BOOL),
        "pg_try_advisory_xact_lock" => (lock(true, false), KEYS, SqlType::BOOL),
        "pg_advisory_unlock" => (AdvisoryCall::Unlock { is_shared }, KEYS, SqlType::BOOL),
        "pg_advisory_unlock_all" if !is_shared => (AdvisoryCall::UnlockAll, &[&[]], SqlType::VOID),
        _ => return None,
    })
}

/// The functions that see the trailing spaces of a `char(n)`.
const SEE_PADDING: [&str; 10] = [
    "concat",
    "concat_ws",
    "format",
    "octet_length",
    "to_json",
    "to_jsonb",
    "json_build_array",
    "jsonb_build_array",
    "json_build_object",
    "jsonb_build_object",
];

/// The functions and operators that compare the elements of arrays.
const COMPARE_ELEMENTS: [&str; 9] =
    ["@>", "<@", "&&", "array_position", "array_positions", "array_remove", "array_replace", "min", "max"];

impl Binder<'_> {
    pub(super) fn call(&mut self, call: &CallExpr, at: usize) -> SqlResult<Typed> {
        let name = call.name.name.as_str();
        let candidates = self.defined_candidates(call);
        if !candidates.is_empty() && (call.name.schema.is_some() || !is_set_returning(name)) {
            let arguments = self.expressions(&call.arguments)?;
            return match self.defined_call(call, &candidates, &arguments, false)? {
                Some(DefinedCall { function, call, modifier }) if function.returns_set => {
                    self.add_set_call(at, |_| Ok((call, modifier)))
                }
                Some(DefinedCall { call, modifier, .. }) => Ok(call_value(call, modifier, at)),
                None => check_form(&self.state.schema, call, at)
                    .and_then(|()| self.built_in_call(call, arguments, at)),
            };
        }
        let is_defined_aggregate = !self.defined_aggregates(call).is_empty();
        if !is_defined_aggregate {
            check_form(&self.state.schema, call, at)?;
        }
        if is_window_call(call) {
            return self.window_call(call, at);
        }
        if is_defined_aggregate || is_aggregate(name) {
            return self.aggregate(call, at);
        }
        if name == "grouping" {
            return self.grouping_call(&call.arguments, at);
        }
        if is_set_returning(name) {
            let value = self.add_set_call(at, |binder| binder.resolve_call(call, at))?;
            return Ok(if fills_rows(name) { self.checked_row(value) } else { value });
        }
        self.expressions(&call.arguments).and_then(|arguments| self.built_in_call(call, arguments, at))
    }

    /// Fails if a conditional `construct` reads a set-returning function, which would run also where its branch is not taken.
    pub(super) fn require_no_sets(&mut self, construct: &str, value: Typed) -> SqlResult<Typed> {
        let mut calls = self.level().set_calls.iter().flatten();
        if calls.any(|(_, slots)| value.scalar.reads(&slots.clone().into())) {
            let message = format!("set-returning functions are not allowed in {construct}");
            return Err(error_at(SqlState::FEATURE_NOT_SUPPORTED, message, value.position));
        }
        Ok(value)
    }

    /// Binds a call of a built-in function that returns one value.
    pub(super) fn built_in_call(
        &mut self,
        call: &CallExpr,
        arguments: Vec<Typed>,
        at: usize,
    ) -> SqlResult<Typed> {
        let (name, arguments) = (call.name.name.as_str(), self.in_positions(call, arguments)?);
        match (name, arguments.len()) {
            _ if call.is_variadic => {
                let function = resolve_variadic(name, &types_of(&arguments)).map_err(|error| error.at(at))?;
                self.scalar_call(function, arguments, at)
            }
            ("coalesce", 1..) => {
                self.choice(name, arguments, at).and_then(|value| self.require_no_sets("COALESCE", value))
            }
            ("greatest" | "least", 1..) => self.choice(name, arguments, at),
            ("enum_range" | "enum_first" | "enum_last", 1) if arguments[0].sql_type.category() == b'E' => {
                self.enum_labels(name, arguments[0].sql_type, at)
            }
            _ if is_shared_function(call) => self.shared_function(name, arguments, at),
            ("nullif", 2) => self.null_if(arguments, at),
            ("pg_typeof", 1) => {
                Ok(Typed::new(Scalar::Constant(arguments[0].sql_type.oid().into()), SqlType::REGTYPE, at))
            }
            _ if fills_rows(name) => self.function(name, arguments, at).map(|row| self.checked_row(row)),
            _ if SEE_PADDING.contains(&name) => {
                self.function(name, arguments.into_iter().map(shown_padding).collect(), at)
            }
            _ => self.function(name, arguments, at),
        }
    }

    /// Lets a row that was filled from JSON be checked against the domains of its fields.
    pub(super) fn checked_row(&mut self, row: Typed) -> Typed {
        let declared = row.sql_type.into();
        self.checked(row, declared)
    }

    pub(super) fn function(&mut self, name: &str, mut arguments: Vec<Typed>, at: usize) -> SqlResult<Typed> {
        let types = types_of(&arguments);
        let accepts = |needed: &[SqlType]| {
            needed.len() == types.len()
                && types.iter().zip(needed).all(|(from, to)| is_allowed(*from, *to, CastContext::Implicit))
        };
        if let Some((_, function, needed, result)) =
            SESSION_FUNCTIONS.iter().find(|f| f.0 == name && accepts(f.2))
        {
            let arguments = self.convert_all(arguments, needed)?;
            let scalar = Scalar::Special(*function, arguments);
            return Ok(Typed::new(scalar, *result, at));
        }
        if let Some((call, signatures, result)) = advisory_function(name)
            && let Some(needed) = signatures.iter().find(|needed| accepts(needed))
        {
            let scalar =
                Scalar::Special(SpecialFunction::Advisory(call), self.convert_all(arguments, needed)?);
            return Ok(Typed::new(scalar, result, at));
        }
        if let Some(function) =
            LARGE_OBJECT_FUNCTIONS.iter().find(|own| own.name == name && accepts(own.arguments))
        {
            // Like a user-defined function, this function may write while the statement reads.
            self.layout.has_calls = true;
            let arguments = self.convert_all(arguments, function.arguments)?;
            return Ok(Typed::new(
                Scalar::Special(SpecialFunction::LargeObject(function.call), arguments),
                function.result,
                at,
            ));
        }
        if let Some(function) = find_function(name, &types) {
            let arguments = self.convert_all(arguments, function.arguments)?;
            return Ok(Typed::new(Scalar::System(CatalogFunction(function), arguments), function.result, at));
        }
        let resolve = |types: &[SqlType]| resolve_function(name, types).map_err(|error| error.at(at));
        let function = self.resolve_with_integers(&mut arguments, false, resolve)?;
        self.scalar_call(function, arguments, at)
    }

    /// Binds `enum_range`, `enum_first` or `enum_last`, which depend only on the type of their argument.
    fn enum_labels(&self, name: &str, sql_type: SqlType, at: usize) -> SqlResult<Typed> {
        let labels = sql_type
            .enum_oid()
            .and_then(|oid| self.state.schema.types.get(&oid))
            .into_iter()
            .flat_map(|found| found.labels());
        self.count_work(labels.clone().count())?;
        let mut values = labels.map(|label| match self.is_defining {
            true => Ok(Datum::enum_value(label.rank, &label.text)),
            false => self.state.value_of_label(label),
        });
        let (value, result) = match name {
            "enum_range" => (Some(Datum::array(values.collect::<SqlResult<_>>()?)), sql_type.array()),
            "enum_first" => (values.next().transpose()?, sql_type),
            _ => (values.next_back().transpose()?, sql_type),
        };
        let message = format!("enum {sql_type} contains no values");
        let value =
            value.ok_or_else(|| SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message))?;
        // The cast changes nothing. It shows that the value depends on the schema, so that no index can use it.
        Ok(Typed::new(
            Scalar::Cast { operand: Box::new(Scalar::Constant(value)), from: result, to: result },
            result,
            at,
        ))
    }

    pub(super) fn convert_all(&mut self, values: Vec<Typed>, types: &[SqlType]) -> SqlResult<Vec<Scalar>> {
        values.into_iter().zip(types).map(|(value, to)| self.convert(value, *to)).collect()
    }

    pub(super) fn scalar_call(
        &mut self,
        function: ResolvedFunction,
        values: Vec<Typed>,
        at: usize,
    ) -> SqlResult<Typed> {
        self.note_overload(function.name, &function.arguments, at);
        self.bind_arguments(function, values).map(|(call, modifier)| call_value(call, modifier, at))
    }

    /// Returns a call, and the modifier of the rows or padded texts that it passes from its arguments to its result.
    pub(super) fn bind_arguments(
        &mut self,
        function: ResolvedFunction,
        mut values: Vec<Typed>,
    ) -> SqlResult<(Call, i32)> {
        if COMPARE_ELEMENTS.contains(&function.name) {
            self.require_similar_rows(&values)?;
        }
        let modifier = match function.result.base {
            BaseType::Record => self.common_row_type(&values)?,
            // A `char(n)` is kept without its padding, so a result that is one of the arguments needs their length.
            base if base == SqlType::BPCHAR.base => {
                let passed =
                    values.iter_mut().zip(&function.arguments).filter(|(_, needed)| needed.base == base);
                unify_padding(passed.map(|(value, _)| value))
            }
            _ => -1,
        };
        let collation = Derivation::of(&values)?;
        let function = self.with_collation(function, collation);
        let call = Call { arguments: self.convert_all(values, &function.arguments)?, function };
        Ok((order_arguments(call, collation)?, modifier))
    }

    /// Binds a call of a function of the crate `sql-functions`, and also returns the modifier of its result.
    pub(super) fn resolve_call(&mut self, call: &CallExpr, at: usize) -> SqlResult<(Call, i32)> {
        let mut arguments = self.expressions(&call.arguments)?;
        for item in call.order_by.iter().filter(|_| call.is_within_group) {
            arguments.push(self.expression(&item.expr)?);
        }
        let defined = self.defined_aggregates(call);
        if !defined.is_empty()
            && let Some(found) = self.defined_call(call, &defined, &arguments, false)?
        {
            return Ok((found.call, found.modifier));
        }
        arguments = self.in_positions(call, arguments)?;
        let function = match self.is_googlesql() {
            true => super::googlesql::resolve(&call.name.name, &arguments, at)?,
            false => {
                resolve_function(&call.name.name, &types_of(&arguments)).map_err(|error| error.at(at))?
            }
        };
        if call.is_distinct {
            arguments.iter().try_for_each(|value| self.require_comparable(value))?;
        }
        self.note_overload(function.name, &function.arguments, at);
        let (mut bound, modifier) = self.bind_arguments(function, arguments)?;
        if let Some(rows) = CATALOG_SETS.iter().find(|set| set.name == bound.function.name) {
            bound.arguments = vec![Scalar::System(CatalogFunction(rows), bound.arguments)];
        }
        Ok((bound, modifier))
    }

    /// Binds `COALESCE`, `GREATEST` or `LEAST`.
    fn choice(&mut self, name: &str, arguments: Vec<Typed>, at: usize) -> SqlResult<Typed> {
        if name != "coalesce" {
            arguments.iter().try_for_each(|value| self.require_comparable(value))?;
            self.require_similar_rows(&arguments)?;
        }
        let collation = Derivation::of(&arguments)?;
        let (arguments, (sql_type, modifier)) = self.unify(arguments, &name.to_uppercase())?;
        let function = if name == "greatest" { SpecialFunction::Greatest } else { SpecialFunction::Least };
        let scalar = if name == "coalesce" {
            Scalar::Coalesce(arguments)
        } else if collation.needs_key() {
            let keys = arguments.into_iter().map(|value| collation.sort_key(value, sql_type));
            text_of_key(Scalar::Special(function, keys.collect::<SqlResult<_>>()?), sql_type)
        } else {
            Scalar::Special(function, arguments)
        };
        Ok(Typed { scalar, sql_type, modifier, collation, position: at })
    }

    fn null_if(&mut self, mut arguments: Vec<Typed>, at: usize) -> SqlResult<Typed> {
        let (mut first, second) = (arguments.remove(0), arguments.remove(0));
        if first.sql_type == SqlType::UNKNOWN {
            let to = if second.sql_type == SqlType::UNKNOWN { SqlType::TEXT } else { second.sql_type };
            first = self.cast(first, (to, -1), at)?;
        }
        // The result has the type that PostgreSQL's `=` takes on its left. Some types have `=` for mixed operands.
        let compared = comparison_type("=", first.sql_type, second.sql_type).map_err(|error| error.at(at))?;
        let has_mixed_operator = matches!(first.sql_type, SqlType::FLOAT4 | SqlType::NAME)
            || matches!(compared, SqlType::INT4 | SqlType::INT8 | SqlType::TIMESTAMP | SqlType::TIMESTAMPTZ);
        if !has_mixed_operator && compared != first.sql_type {
            first = self.cast(first, (compared, -1), at)?;
        }
        let (sql_type, modifier) = (first.sql_type, first.modifier);
        let scalar = self.sharing(first, |binder, first| {
            let equal = binder.compare("=", first.clone(), second, at)?;
            Ok(Scalar::Case(vec![[equal, Scalar::NULL]], Box::new(first.scalar.clone())))
        })?;
        Ok(Typed { modifier, ..Typed::new(scalar, sql_type, at) })
    }

    pub(super) fn aggregate(&mut self, call: &CallExpr, at: usize) -> SqlResult<Typed> {
        let level = self.level();
        let aggregates = level.aggregates.take();
        let outer = (std::mem::replace(&mut level.clause, AGGREGATE_ARGUMENTS), level.set_calls.take());
        let windows = level.windows.take();
        let ((mut aggregate, modifier), slots) =
            self.with_outer_slots(|binder| binder.aggregate_parts(call, at))?;
        if slots.last().is_some_and(|slot| *slot < self.level().first_slot) {
            return Err(SqlError::unsupported("an aggregate of only an outer query's columns").at(at));
        }
        let Some(mut aggregates) = aggregates else {
            let message = format!("aggregate functions are not allowed in {}", outer.0);
            return Err(error_at(SqlState::GROUPING_ERROR, message, at));
        };
        self.count_work(aggregates.len())?;
        let (result, has_keys) = (aggregate.call.function.result, chooses_key(&aggregate.call));
        let is_same = |other: &&Aggregate| {
            (&other.call, &other.order, &other.filter)
                == (&aggregate.call, &aggregate.order, &aggregate.filter)
                && (other.is_distinct, other.takes_first_peers)
                    == (aggregate.is_distinct, aggregate.takes_first_peers)
        };
        // Each aggregate makes its own volatile calls, but a sort key stands for the equal output.
        let is_shared = outer.0 == SORT_KEYS
            || !aggregate.call.arguments.iter().chain(&aggregate.filter).any(Scalar::is_volatile);
        let slot = match aggregates.iter().find(is_same).filter(|_| is_shared) {
            Some(same) => same.slot,
            None => {
                let slot = self.allocate(1)?.start;
                aggregate.slot = slot;
                aggregates.push(aggregate);
                slot
            }
        };
        let level = self.level();
        (level.clause, level.set_calls) = outer;
        (level.aggregates, level.windows) = (Some(aggregates), windows);
        let scalar = if has_keys { text_of_key(Scalar::Slot(slot), result) } else { Scalar::Slot(slot) };
        Ok(Typed { modifier, ..Typed::new(scalar, result, at) })
    }

    /// Binds an aggregate, except for its slot, and also returns the modifier of its result.
    fn aggregate_parts(&mut self, call: &CallExpr, at: usize) -> SqlResult<(Aggregate, i32)> {
        let (bound, modifier) = self.resolve_call(call, at)?;
        if call.is_within_group
            && bound
                .arguments
                .iter()
                .take(call.arguments.len())
                .any(|value| value.reads(&(self.level().first_slot..usize::MAX).into()))
        {
            return Err(SqlError::unsupported("a fraction that depends on the rows").at(at));
        }
        let mut order = Vec::new();
        if call.is_distinct && call.order_by.is_empty() {
            order = distinct_order(&bound, self.operand_collation)?;
        }
        for item in &call.order_by {
            let value = self.call_key(&item.expr)?;
            let is_argument = |argument: &Scalar| match argument {
                Scalar::Cast { operand, .. } if **operand == value.scalar => true,
                _ => *argument == value.scalar,
            };
            if call.is_distinct && !bound.arguments.iter().any(is_argument) {
                let message =
                    "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
                return Err(error_at(SqlState::INVALID_COLUMN_REFERENCE, message, item.expr.position));
            }
            order.push(self.sort_key(value, item)?);
        }
        let filter = call.filter.as_ref().map(|filter| self.condition("FILTER", filter)).transpose()?;
        let (is_distinct, takes_first_peers) = (call.is_distinct, call.has_having);
        Ok((Aggregate { call: bound, is_distinct, order, takes_first_peers, filter, slot: 0 }, modifier))
    }

    /// Adds a set-returning function to the select list. `bind` returns its call, and the modifier of its result.
    fn add_set_call(
        &mut self,
        at: usize,
        bind: impl FnOnce(&mut Self) -> SqlResult<(Call, i32)>,
    ) -> SqlResult<Typed> {
        let level = self.level();
        let Some(mut calls) = level.set_calls.take() else {
            let message = format!("set-returning functions are not allowed in {}", level.clause);
            return Err(error_at(SqlState::FEATURE_NOT_SUPPORTED, message, at));
        };
        let clause = std::mem::replace(&mut level.clause, "the arguments of a set-returning function");
        let (bound, modifier) = bind(self)?;
        let (result, columns) = (bound.function.result, bound.function.columns.clone());
        self.count_work(calls.len())?;
        let slots = match calls.iter().find(|(other, _)| *other == bound) {
            Some((_, slots)) => slots.clone(),
            None => {
                let slots = self.allocate(columns.len().max(1))?;
                calls.push((bound, slots.clone()));
                slots
            }
        };
        let level = self.level();
        (level.clause, level.set_calls) = (clause, Some(calls));
        if slots.len() == 1 {
            return Ok(Typed { modifier, ..Typed::new(Scalar::Slot(slots.start), result, at) });
        }
        // All columns are NULL only after the end of the set, while a longer set beside it goes on.
        let has_ended = slots.clone().map(|slot| Scalar::IsNull(Box::new(Scalar::Slot(slot)))).collect();
        let columns =
            columns.iter().zip(slots).map(|((name, sql_type), slot)| column_in_slot(name, *sql_type, slot));
        self.row(columns.collect(), Some(Scalar::And(has_ended)), at)
    }
}

/// Returns whether a function is `json_populate_record` or one of its relatives.
pub(super) fn fills_rows(name: &str) -> bool {
    name.starts_with("json") && name.contains("_populate_")
}

pub(super) fn call_value(call: Call, modifier: i32, at: usize) -> Typed {
    let sql_type = call.function.result;
    Typed { modifier, ..Typed::new(Scalar::Call(Box::new(call)), sql_type, at) }
}

/// Fails if a call names the wrong schema, or has a clause that its function does not accept.
pub(super) fn check_form(schema: &DatabaseSchema, call: &CallExpr, at: usize) -> SqlResult<()> {
    refuse_commit_timestamp(call, at)?;
    let name = &call.name.name;
    let home = match name.as_str() {
        "_pg_expandarray" => "information_schema",
        _ if is_shared_function(call) => "spanner",
        _ => "pg_catalog",
    };
    // The functions of an extension are in whichever namespace has the extension.
    let has_overloads = |namespace: &str| {
        let found = schema.namespace_oid(namespace).and_then(|oid| schema.namespaces.get(&oid));
        found.is_some_and(|found| found.extensions.iter().any(|own| is_overloaded_by(name, &own.name)))
    };
    if let Some(namespace) = call.name.schema.as_ref().filter(|namespace| {
        *namespace != home && extension_of_function(name).is_none() && !has_overloads(namespace)
    }) {
        return Err(error_at(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {namespace}.{name} does not exist"),
            at,
        ));
    }

    if call.is_variadic && (is_aggregate(name) || is_set_returning(name)) {
        return Err(error_at(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {name} does not take VARIADIC"),
            at,
        ));
    }
    if call.is_within_group != ["mode", "percentile_cont", "percentile_disc"].contains(&name.as_str()) {
        let message =
            format!("{name} {} WITHIN GROUP", if call.is_within_group { "does not take" } else { "needs" });
        return Err(match name.as_str() {
            "rank" | "dense_rank" | "percent_rank" | "cume_dist" => {
                SqlError::unsupported(format_args!("{name} with WITHIN GROUP")).at(at)
            }
            _ => error_at(SqlState::WRONG_OBJECT_TYPE, message, at),
        });
    }
    let has_clauses = call.is_star || call.is_distinct || !call.order_by.is_empty() || call.filter.is_some();
    if has_clauses && call.over.is_none() && !is_aggregate(name) {
        return Err(error_at(
            SqlState::WRONG_OBJECT_TYPE,
            format!("{name} is not an aggregate function"),
            at,
        ));
    }
    if name == "count" && call.arguments.is_empty() && !call.is_star {
        let message = "count(*) must be used to call a parameterless aggregate function";
        return Err(error_at(SqlState::WRONG_OBJECT_TYPE, message, at));
    }
    Ok(())
}
