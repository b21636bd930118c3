//! Finds the functions from which `CREATE AGGREGATE` builds an aggregate.

use sql_functions::{FunctionBody, resolve_defined, resolve_function};
use sql_syntax::ast::{AggregateClause, ParameterMode, QualifiedName};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType, parse_text};

use super::{change::Change, functions::parameter_type};
use crate::{
    access::Privilege,
    schema::{AggregateSteps, Callee, PSEUDO_TYPES, Parameter, ParameterType},
};

/// Stands for the element of polymorphic types while the functions are looked up. No type has this OID.
const ELEMENT: SqlType = SqlType { base: BaseType::Enum(0), is_array: false };

/// Returns the steps of an aggregate, and the type of its result.
pub(super) fn aggregate_steps(
    change: &Change<'_, '_>,
    clause: &AggregateClause,
    parameters: &[Parameter],
) -> SqlResult<(AggregateSteps, ParameterType)> {
    let invalid = |message: &str| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
    let state = parameter_type(change.state, &clause.state)?;
    if parameters.iter().any(|parameter| parameter.mode != ParameterMode::In || parameter.default.is_some()) {
        return Err(SqlError::unsupported("an aggregate with VARIADIC, outputs or defaults"));
    } else if state.is_polymorphic()
        && !parameters.iter().any(|parameter| parameter.declared.is_polymorphic())
    {
        return invalid("cannot determine transition data type");
    }
    let types = Vec::from_iter(
        [state]
            .into_iter()
            .chain(parameters.iter().map(|own| own.declared))
            .map(|own| own.in_call(ELEMENT).sql_type),
    );
    let (transition, next, is_strict) = find_step(change, &clause.transition, &types)?;
    if next != types[0] {
        return Err(SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            format!("return type of transition function {} is not that of the state", clause.transition.name),
        ));
    } else if is_strict && clause.initial.is_none() && types.get(1) != Some(&next) {
        return invalid(
            "must not omit initial value when transition function is strict and transition type is not compatible with input type",
        );
    }
    clause
        .initial
        .iter()
        .filter(|_| !state.is_polymorphic())
        .try_for_each(|text| parse_text(next, text, change.state).map(drop))?;
    let (finisher, result) = clause
        .finisher
        .as_ref()
        .map(|name| find_step(change, name, &types[..1]))
        .transpose()?
        .map(|(step, own, _)| (step, own))
        .unzip();
    let polymorphic = |own: SqlType| {
        PSEUDO_TYPES
            .iter()
            .map(|pseudo| ParameterType::Pseudo(pseudo.1))
            .filter(|pseudo| pseudo.is_polymorphic())
            .find(|pseudo| pseudo.in_call(ELEMENT).sql_type == own)
    };
    let result = result.map_or(state, |own| polymorphic(own).unwrap_or(ParameterType::Known(own.into())));
    Ok((AggregateSteps { transition, state, initial: clause.initial.clone(), finisher }, result))
}

/// Finds the function that takes values of these types. Also returns the type of its result, and whether it is strict.
fn find_step(
    change: &Change<'_, '_>,
    name: &QualifiedName,
    types: &[SqlType],
) -> SqlResult<(Callee, SqlType, bool)> {
    let mut named = change.schema.functions_named(name, change.state.search_path());
    named.retain(|own| {
        own.inputs().count() == types.len()
            && !(own.returns_set || own.is_procedure || own.aggregate.is_some())
    });
    let overloads = named.iter().map(|own| {
        (own.oid, own.inputs().map(|input| input.declared.accepted()).collect(), own.result.accepted())
    });
    let found = resolve_defined(&name.name, overloads, types)?
        .map_or_else(|| resolve_function(&name.name, types), Ok)?;
    match named.iter().find(|own| Some(own.oid) == found.defined_oid()) {
        Some(own) => change
            .require_privilege(own.namespace, Privilege::Usage)
            .and_then(|()| change.require_privilege(own.oid, Privilege::Execute))
            .map(|()| (Callee::Defined(own.oid), found.result, own.is_strict)),
        None if matches!(found.body, FunctionBody::Scalar(_)) => {
            Ok((Callee::BuiltIn(name.name.clone()), found.result, found.is_strict))
        }
        None => Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("function {} does not return one value for a row", name.name),
        )),
    }
}
