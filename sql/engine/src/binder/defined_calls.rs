//! Binds the calls of functions and procedures that users have defined, and `DO`.

use std::{collections::BTreeSet, sync::Arc};

use sql_functions::{
    Declared, ResolvedFunction, extension_of_function, is_aggregate, resolve_defined, resolve_function,
};
use sql_syntax::ast::{CallExpr, ExprKind, ParameterMode};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Planned, Typed, bind_stored, collations::Derivation, error_at, from::column_in_slot,
    padding::kept_padding, types_of,
};
use crate::{
    plan::{Action, Call, Node, Rows, Scalar, SpecialFunction},
    schema::{DeclaredType, Function, Parameter, ParameterType, Table},
    stored_expression::FUNCTION_BY_OID,
    system::find_function,
};

/// A call of a user's function, with the type of its result.
pub(super) struct DefinedCall {
    pub(super) function: Arc<Function>,
    pub(super) call: Call,
    pub(super) modifier: i32,
}

/// Lists the parameters that a call gives values. Those of a procedure include its outputs.
fn given_parameters(function: &Function) -> impl Iterator<Item = (usize, &Parameter)> {
    function
        .parameters
        .iter()
        .enumerate()
        .filter(|(_, parameter)| parameter.is_input() || function.is_procedure)
}

/// Returns the position of the parameter for each argument, or `None` if their number or their names do not fit.
fn match_arguments(function: &Function, call: &CallExpr) -> Option<Vec<usize>> {
    let given = Vec::from_iter(given_parameters(function));
    let variadic = given.last().filter(|(_, last)| {
        last.mode == ParameterMode::Variadic && !call.is_variadic && call.argument_names.is_empty()
    });
    let positional =
        (0..call.arguments.len() - call.argument_names.len()).map(|place| given.get(place).or(variadic));
    let named =
        call.argument_names.iter().map(|name| given.iter().find(|(_, parameter)| parameter.name == *name));
    let positions: Vec<usize> = positional.chain(named).map(|found| Some(found?.0)).collect::<Option<_>>()?;
    let used = BTreeSet::from_iter(positions.iter().copied());
    let is_complete =
        given.iter().all(|(position, parameter)| used.contains(position) || parameter.default.is_some());
    (is_complete && (variadic.is_some() || used.len() == positions.len())).then_some(positions)
}

/// Returns the type that an argument must have. It is an element if the call spreads a variadic parameter.
fn accepted(parameter: &Parameter, call: &CallExpr) -> Declared {
    match parameter.declared.accepted() {
        whole if parameter.mode != ParameterMode::Variadic || call.is_variadic => whole,
        Declared::Type(array) => Declared::Type(array.base.into()),
        Declared::AnyArray => Declared::AnyElement,
        _ => Declared::Compatible,
    }
}

impl Binder<'_> {
    /// Lists the functions and procedures of users that the name of a call may stand for.
    pub(super) fn defined_candidates(&self, call: &CallExpr) -> Vec<Arc<Function>> {
        // The arguments of a built-in aggregate must be bound in its own way.
        let is_hidden = call.name.schema.is_none() && is_aggregate(&call.name.name);
        let has_aggregate = !self.defined_aggregates(call).is_empty();
        let may_be_meant = |function: &Arc<Function>| {
            function.aggregate.is_none()
                && !is_hidden
                && (!has_aggregate || match_arguments(function, call).is_some())
        };
        self.defined_with_name(call).filter(may_be_meant).collect()
    }

    pub(super) fn defined_aggregates(&self, call: &CallExpr) -> Vec<Arc<Function>> {
        self.defined_with_name(call).filter(|function| function.aggregate.is_some()).collect()
    }

    fn defined_with_name(&self, call: &CallExpr) -> impl Iterator<Item = Arc<Function>> {
        let schema = &self.state.schema;
        let found = match call.name.schema.as_deref() {
            Some(FUNCTION_BY_OID) if self.is_stored => {
                Vec::from_iter(call.name.name.parse().ok().and_then(|oid| schema.functions.get(&oid)))
            }
            _ if self.is_stored => Vec::new(),
            _ => schema.functions_named(&call.name, self.state.search_path()),
        };
        found.into_iter().cloned()
    }

    /// Binds a call of one of the `candidates`. Returns `None` if a built-in function may be meant instead.
    pub(super) fn defined_call(
        &mut self,
        call: &CallExpr,
        candidates: &[Arc<Function>],
        arguments: &[Typed],
        is_procedure: bool,
    ) -> SqlResult<Option<DefinedCall>> {
        let (name, at, types) = (&call.name.name, call.name.position, types_of(arguments));
        self.count_work(candidates.len() * (1 + arguments.len()))?;
        let mut fitting = Vec::from_iter(
            candidates.iter().filter_map(|function| Some((function, match_arguments(function, call)?))),
        );
        let declared = |(function, positions): &(&Arc<Function>, Vec<usize>)| {
            Vec::from_iter(positions.iter().map(|at| accepted(&function.parameters[*at], call)))
        };
        // A function with the very same parameters wins over a variadic one.
        let is_variadic = |function: &Function| {
            function.inputs().any(|parameter| parameter.mode == ParameterMode::Variadic)
        };
        let plain = Vec::from_iter(fitting.iter().filter(|own| !is_variadic(own.0)).map(declared));
        fitting.retain(|own| !is_variadic(own.0) || !plain.contains(&declared(own)));
        let overloads = fitting.iter().map(|own| (own.0.oid, declared(own), own.0.result.accepted()));
        let resolved = resolve_defined(name, overloads, &types).map_err(|error| error.at(at))?;
        let is_plain = call.name.schema.is_none() && call.argument_names.is_empty() && !is_procedure;
        let lacks_extension =
            extension_of_function(name).is_some_and(|own| self.state.schema.extension(own).is_none());
        let found = resolved.filter(|own| !is_plain || lacks_extension || !is_built_in(name, &types, own));
        let Some((resolved, (function, positions))) = found
            .and_then(|own| Some((own.defined_oid()?, own)))
            .and_then(|(oid, own)| Some((own, fitting.iter().find(|found| found.0.oid == oid)?)))
        else {
            return if is_plain { Ok(None) } else { Err(undefined_routine(call, &types, is_procedure)) };
        };
        check_use(function, call, is_procedure)?;
        self.layout.has_calls = true;
        if !self.is_stored {
            // Definitions and arguments have no plan whose runs would check this.
            self.state.rights.require_usage(&self.state.schema, function.namespace)?;
            self.layout.used_namespaces.insert(function.namespace);
        }
        if let Some(notes) = &mut self.notes {
            notes.functions.insert(at, function.oid);
        }
        self.order_arguments(function, call, resolved, positions, arguments).map(Some)
    }

    /// Gives each input its argument, its default, or the array of the variadic arguments.
    fn order_arguments(
        &mut self,
        function: &Arc<Function>,
        call: &CallExpr,
        mut resolved: ResolvedFunction,
        positions: &[usize],
        given: &[Typed],
    ) -> SqlResult<DefinedCall> {
        // A parameter has no length.
        let passed = given.iter().cloned().zip(&resolved.arguments);
        let passed = passed
            .map(|(value, to)| if to.base == value.sql_type.base { kept_padding(value) } else { value });
        let converted = self.convert_all(passed.collect(), &resolved.arguments)?;
        let (mut arguments, mut types) = (Vec::new(), Vec::new());
        for (position, parameter) in
            function.parameters.iter().enumerate().filter(|(_, parameter)| parameter.is_input())
        {
            let places = Vec::from_iter((0..positions.len()).filter(|place| positions[*place] == position));
            let (scalar, sql_type) = match (places.first(), &parameter.default) {
                (Some(first), _) if parameter.mode == ParameterMode::Variadic && !call.is_variadic => {
                    let elements = places.iter().map(|place| converted[*place].clone()).collect();
                    (Scalar::Special(SpecialFunction::Array, elements), resolved.arguments[*first].array())
                }
                (Some(place), _) => (converted[*place].clone(), resolved.arguments[*place]),
                (None, default) => {
                    let default =
                        default.as_ref().ok_or_else(|| SqlError::internal("an argument is missing"))?;
                    bind_stored(
                        self.state,
                        &Table::default(),
                        default,
                        Some(function.type_in_call(parameter.declared, &types).target()),
                    )?
                }
            };
            self.count_work(scalar.size())?;
            arguments.push(scalar);
            types.push(sql_type);
        }
        let modifier =
            if function.returns_outputs() { self.add_row_type(function.output_fields(&types))? } else { -1 };
        (resolved.arguments, resolved.is_strict) = (types, function.is_strict);
        (resolved.is_volatile, resolved.is_immutable) =
            (function.volatility == 'v', function.volatility == 'i');
        let resolved = self.with_collation(resolved, Derivation::of(given)?);
        let of_result =
            function.result.in_call(SqlType::TEXT).domain.and_then(|oid| self.state.schema.domain(oid));
        if let (Some(domain), Derivation::Default) = (of_result, self.operand_collation) {
            self.operand_collation = Derivation::of_column(domain.value.collation.as_deref());
        }
        Ok(DefinedCall { function: function.clone(), call: Call { function: resolved, arguments }, modifier })
    }

    /// Binds `CALL` as a query whose only row has the outputs of the procedure.
    pub(super) fn procedure_call(&mut self, call: &CallExpr) -> SqlResult<Planned> {
        self.push_level("CALL arguments");
        self.without_subqueries = Some("CALL argument");
        let (candidates, arguments) = (self.defined_candidates(call), self.expressions(&call.arguments)?);
        let found = self.defined_call(call, &candidates, &arguments, true)?;
        let DefinedCall { function, call: bound, modifier } =
            found.ok_or_else(|| undefined_routine(call, &types_of(&arguments), true))?;
        let slot = self.allocate(1)?.start;
        let mut result = column_in_slot("", bound.function.result, slot).value;
        result.modifier = modifier;
        let mut outputs = if function.returns_outputs() { self.field_values(&result)? } else { Vec::new() };
        if self.locals.is_some() {
            // A function stores each output in the variable whose dotted name is that of the column.
            let positions = match_arguments(&function, call).unwrap_or_default();
            let targets =
                (0..function.parameters.len()).filter(|position| function.parameters[*position].is_output());
            for (output, position) in outputs.iter_mut().zip(targets) {
                let argument = positions
                    .iter()
                    .position(|own| *own == position)
                    .map(|place| &call.arguments[place].kind);
                let Some(ExprKind::Column(path)) = argument else {
                    let message = format!(
                        "procedure parameter \"{}\" is an output parameter but corresponding argument is not writable",
                        output.name
                    );
                    return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
                };
                output.name = path.join(".");
            }
        }
        let (outputs, columns) = self.result_columns(outputs)?;
        self.layout.routine_command = Some("CALL");
        let node = Node::default().computing(vec![(slot, Scalar::Call(Box::new(bound)))]);
        Ok((Action::Select(Rows { node, outputs }), function.returns_outputs().then_some(columns)))
    }

    /// Binds `DO` or `NOTIFY` as a query without a result, which calls a function with some texts.
    pub(super) fn command(
        &mut self,
        name: &'static str,
        function: SpecialFunction,
        texts: &[&str],
    ) -> Planned {
        (self.layout.routine_command, self.layout.has_calls) = (Some(name), true);
        let outputs = vec![Scalar::Special(
            function,
            texts.iter().map(|text| Scalar::Constant((*text).into())).collect(),
        )];
        (Action::Select(Rows { node: Node::default(), outputs }), None)
    }

    /// Lets a value of a declared type be checked against the domains in that type.
    pub(super) fn checked(&mut self, value: Typed, declared: DeclaredType) -> Typed {
        if declared.domain.is_none() && !self.state.schema.has_domains_in(declared.sql_type) {
            return value;
        }
        self.layout.has_calls |= !self.state.schema.functions.is_empty();
        let of_domain =
            declared.domain.and_then(|oid| self.state.schema.domain(oid)?.value.collation.as_deref());
        let collation = match (value.collation, of_domain) {
            (own @ Derivation::Explicit(_), _) | (own, None) => own,
            (_, of_domain) => Derivation::of_column(of_domain),
        };
        let scalar = Scalar::Special(SpecialFunction::CheckType(declared), vec![value.scalar]);
        Typed { scalar, collation, ..value }
    }
}

/// Returns whether a built-in function fits the arguments at least as well as the user's function `own`.
fn is_built_in(name: &str, types: &[SqlType], own: &ResolvedFunction) -> bool {
    let needed = resolve_function(name, types)
        .ok()
        .map(|found| found.arguments)
        .or_else(|| Some(find_function(name, types)?.arguments.to_vec()));
    needed.is_some_and(|needed| needed == types || own.arguments != types)
}

/// Fails if a call has a form that the function does not accept.
fn check_use(function: &Function, call: &CallExpr, is_procedure: bool) -> SqlResult<()> {
    let (name, at) = (&function.name, call.name.position);
    let problem = match (function.is_procedure, is_procedure) {
        (true, false) => "is a procedure",
        (false, true) => "is not a procedure",
        _ if function.aggregate.is_some() => return Ok(()),
        _ if call.is_star
            || call.is_distinct
            || !call.order_by.is_empty()
            || call.filter.is_some()
            || call.over.is_some() =>
        {
            "is not an aggregate function"
        }
        _ if function.result == ParameterType::TRIGGER => {
            return Err(error_at(
                SqlState::FEATURE_NOT_SUPPORTED,
                "trigger functions can only be called as triggers",
                at,
            ));
        }
        _ => return Ok(()),
    };
    Err(error_at(SqlState::WRONG_OBJECT_TYPE, format!("{name} {problem}"), at))
}

fn undefined_routine(call: &CallExpr, types: &[SqlType], is_procedure: bool) -> SqlError {
    let (noun, types) = (
        if is_procedure { "procedure" } else { "function" },
        Vec::from_iter(types.iter().map(SqlType::to_string)),
    );
    let namespace = call.name.schema.as_ref().map_or(String::new(), |name| format!("{name}."));
    error_at(
        SqlState::UNDEFINED_FUNCTION,
        format!("{noun} {namespace}{}({}) does not exist", call.name.name, types.join(", ")),
        call.name.position,
    )
}
