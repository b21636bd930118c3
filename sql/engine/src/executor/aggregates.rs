//! Keeps the state of one aggregate for one group of rows, whether it is built in or a user has defined it.

use sql_functions::{Accumulator, FunctionBody, ResolvedFunction, resolve_defined, resolve_function};
use sql_types::{Datum, SqlError, SqlResult, SqlType, cast, parse_text};

use super::Executor;
use crate::{
    access::Privilege, interruption::RunResult, limits::Reservation, plan::Call, privileges::Protected,
    schema::Callee,
};

pub(super) enum Aggregation {
    BuiltIn(Box<dyn Accumulator>),
    Defined(Box<DefinedAggregation>),
}

pub(super) struct DefinedAggregation {
    /// The type of the state, and those of the arguments.
    types: Vec<SqlType>,
    transition: ResolvedFunction,
    finisher: Option<ResolvedFunction>,
    /// `None` while the first argument of the next row must become the state.
    state: Option<Datum>,
}

impl Aggregation {
    fn memory_bytes(&self) -> usize {
        match self {
            Aggregation::BuiltIn(accumulator) => accumulator.memory_bytes(),
            Aggregation::Defined(defined) => {
                defined.state.as_ref().map_or(0, |state| 1024 + state.memory_bytes())
            }
        }
    }
}

impl Executor<'_> {
    pub(super) fn begin_aggregation(&self, call: &Call) -> SqlResult<Aggregation> {
        let function = match call.function.body {
            FunctionBody::Aggregate(create) => return Ok(Aggregation::BuiltIn(create())),
            _ => self.find_function(call.function.defined_oid().unwrap_or_default())?,
        };
        self.state.rights.require(&self.state.schema, Protected::function(&function), Privilege::Execute)?;
        let steps = function
            .aggregate
            .as_ref()
            .ok_or_else(|| SqlError::internal(format!("{} is not an aggregate", function.name)))?;
        let state_type = function.type_in_call(steps.state, &call.function.arguments).sql_type;
        let types = [&[state_type], &call.function.arguments[..]].concat();
        let transition = self.resolve_step(&steps.transition, &types)?;
        let finisher =
            steps.finisher.as_ref().map(|callee| self.resolve_step(callee, &types[..1])).transpose()?;
        let initial =
            steps.initial.as_ref().map(|text| parse_text(state_type, text, self.state)).transpose()?;
        let state = initial.or((!transition.is_strict).then_some(Datum::Null));
        Ok(Aggregation::Defined(Box::new(DefinedAggregation { types, transition, finisher, state })))
    }

    fn resolve_step(&self, callee: &Callee, types: &[SqlType]) -> SqlResult<ResolvedFunction> {
        let function = match callee {
            Callee::BuiltIn(name) => return resolve_function(name, types),
            Callee::Defined(oid) => self.find_function(*oid)?,
        };
        let only = (
            function.oid,
            function.inputs().map(|input| input.declared.accepted()).collect(),
            function.result.accepted(),
        );
        let found = resolve_defined(&function.name, [only].into_iter(), types)?
            .ok_or_else(|| SqlError::internal("a step of an aggregate does not fit"))?;
        Ok(ResolvedFunction { is_strict: function.is_strict, ..found })
    }

    fn call_step(
        &self,
        step: &ResolvedFunction,
        values: impl Iterator<Item = Datum>,
        types: &[SqlType],
    ) -> RunResult<Datum> {
        let convert =
            |(value, (from, to)): (Datum, (&SqlType, &SqlType))| cast(value, *from, *to, self.state);
        self.call(
            step,
            &values.zip(types.iter().zip(&step.arguments)).map(convert).collect::<SqlResult<Vec<_>>>()?,
        )
    }

    pub(super) fn accumulate(
        &self,
        call: &Call,
        aggregation: &mut Aggregation,
        arguments: &[Datum],
        memory: &mut Reservation,
    ) -> RunResult<()> {
        self.count_call(&call.function, arguments)?;
        let before = aggregation.memory_bytes();
        match aggregation {
            Aggregation::BuiltIn(accumulator) => {
                accumulator.add(&self.function_call(&call.function, arguments))?
            }
            Aggregation::Defined(own) if own.transition.is_strict && arguments.iter().any(Datum::is_null) => {
            }
            Aggregation::Defined(own) => {
                own.state = match own.state.take() {
                    Some(state) => Some(self.call_step(
                        &own.transition,
                        [state].into_iter().chain(arguments.iter().cloned()),
                        &own.types,
                    )?),
                    None => arguments.first().cloned(),
                }
            }
        }
        Ok(memory.add(aggregation.memory_bytes().saturating_sub(before))?)
    }

    /// Returns the result for the rows so far. Further rows may follow.
    pub(super) fn aggregate_result(&self, call: &Call, aggregation: &mut Aggregation) -> RunResult<Datum> {
        match aggregation {
            Aggregation::BuiltIn(accumulator) => {
                Ok(accumulator.finish(&self.function_call(&call.function, &[]))?)
            }
            Aggregation::Defined(own) => {
                let state = own.state.clone().unwrap_or_default();
                own.finisher
                    .as_ref()
                    .map_or(Ok(state.clone()), |step| self.call_step(step, [state].into_iter(), &own.types))
            }
        }
    }
}
