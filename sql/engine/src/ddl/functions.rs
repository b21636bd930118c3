//! Creates, changes and drops functions and procedures.

use std::{collections::BTreeSet, sync::Arc};

use sql_syntax::{
    ast::{
        CreateFunction, FunctionName, FunctionOptions, FunctionParameter, FunctionStatement, ObjectKind,
        ParameterMode, RoutineWord, SettingChange, TypeSource,
    },
    plpgsql::{Program, Source, Step},
};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use super::{
    aggregates::aggregate_steps,
    change::Change,
    columns::is_assignable,
    dependencies::Object,
    drop::{drop_objects, require_dropper},
    function_bodies::{check_returns, store_body},
    owners::new_access,
};
use crate::{
    access::Access,
    binder::{Locals, bind_in_function, resolve_column_type, resolve_type, store_expression},
    executor::compile_function,
    interruption::RunResult,
    schema::{Function, PSEUDO_TYPES, Parameter, ParameterType, Table},
    system::SessionState,
    variables::setting_text,
};

const MAX_PARAMETERS: usize = 100;
/// Maximum number of functions with one name. A call compares all of them.
const MAX_OVERLOADS: usize = 200;

fn invalid_definition(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
}

pub(super) fn run(change: &mut Change<'_, '_>, statement: &FunctionStatement) -> RunResult<()> {
    let function = match statement {
        FunctionStatement::Create(create) => create_function(change, create)?,
        FunctionStatement::Alter(name, options) => {
            let mut function = Function::clone(require_author(change, find_function(change, name)?)?);
            apply_options(change.state, &mut function, options).map(|()| function)?
        }
        FunctionStatement::Rename(name, new_name) => {
            let function = Function {
                name: new_name.clone(),
                ..Function::clone(require_author(change, find_function(change, name)?)?)
            };
            check_signature(change, &function).map(|()| function)?
        }
        FunctionStatement::Drop { names, if_exists, cascade } => {
            let mut targets = Vec::new();
            for name in names {
                match find_function(change, name) {
                    Ok(found) => require_dropper(change, found.oid)
                        .map(|()| targets.push(Object::Function(found.oid)))?,
                    Err(error) => {
                        let is_missing = ![SqlState::AMBIGUOUS_FUNCTION, SqlState::WRONG_OBJECT_TYPE]
                            .contains(&error.code);
                        change.skip_or_fail(*if_exists && is_missing, error)?;
                    }
                }
            }
            return drop_objects(change, &targets, *cascade);
        }
    };
    change.schema.functions.insert(function.oid, Arc::new(function));
    Ok(())
}

/// Finds the function or the procedure that a statement names.
pub(super) fn find_function<'a>(
    change: &'a Change<'_, '_>,
    wanted: &FunctionName,
) -> SqlResult<&'a Arc<Function>> {
    let name = &wanted.name.name;
    let (noun, is_of_kind): (_, fn(&Function) -> bool) = match wanted.word {
        RoutineWord::Function => ("function", |own| !own.is_procedure),
        RoutineWord::Procedure => ("procedure", |own| own.is_procedure),
        RoutineWord::Aggregate => ("aggregate", |own| own.aggregate.is_some()),
        RoutineWord::Routine => ("function", |_| true),
    };
    let mut found = change.schema.functions_named(&wanted.name, change.state.search_path());
    let mut spelled = format!("\"{name}\"");
    if let Some(parameters) = &wanted.parameters {
        let inputs = parameters
            .iter()
            .filter(|parameter| !matches!(parameter.mode, ParameterMode::Out | ParameterMode::Table));
        let types =
            inputs.map(|input| parameter_type(change.state, &input.source)).collect::<SqlResult<Vec<_>>>()?;
        let oids = Vec::from_iter(types.iter().map(|own| own.oid()));
        // The outputs of a procedure may be listed without their mode.
        let has_all = |function: &Function| {
            function.is_procedure
                && function.parameters.iter().map(|own| own.declared.oid()).eq(oids.iter().copied())
        };
        found.retain(|function| function.input_types() == oids || has_all(function));
        spelled = format!(
            "{name}({})",
            Vec::from_iter(oids.iter().map(|oid| change.state.name_of_type_oid(*oid))).join(", ")
        );
    }
    if wanted.parameters.is_none() {
        found.retain(|function| is_of_kind(function));
    }
    match found[..] {
        [] => {
            let missing =
                SqlError::new(SqlState::UNDEFINED_FUNCTION, format!("{noun} {spelled} does not exist"));
            Err(change.missing_namespace(&wanted.name).unwrap_or(missing))
        }
        [only] if is_of_kind(only) => Ok(only),
        [_] => Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!(
                "{spelled} is not {} {noun}",
                if wanted.word == RoutineWord::Aggregate { "an" } else { "a" }
            ),
        )),
        _ => Err(SqlError::new(SqlState::AMBIGUOUS_FUNCTION, format!("{noun} name {spelled} is not unique"))
            .with_hint(format!("Specify the argument list to select the {noun} unambiguously."))),
    }
}

/// Fails unless the client has the privileges of a function's owner. The permission to change the database is not enough,
/// because the code may run as that owner.
fn require_author<'a>(change: &Change<'_, '_>, function: &'a Function) -> SqlResult<&'a Function> {
    change.require_owner(function.oid)?;
    if !change.state.rights.is_member(&change.schema.database, function.access.owner) {
        return Err(change.state.refusal(format!("must be owner of {} {}", function.noun(), function.name)));
    }
    Ok(function)
}

pub(super) fn parameter_type(state: &SessionState, source: &TypeSource) -> SqlResult<ParameterType> {
    let declared = match source {
        TypeSource::Named(name)
            if let Some(pseudo) = PSEUDO_TYPES.iter().find(|own| own.0 == name.name && !name.is_array) =>
        {
            return Ok(ParameterType::Pseudo(pseudo.1));
        }
        TypeSource::Named(name) => resolve_type(state, name)?,
        TypeSource::Like(path) => resolve_column_type(state, path)?,
    };
    // As in PostgreSQL, only a domain limits the length of an argument.
    Ok(ParameterType::Known(if declared.domain.is_some() { declared } else { declared.sql_type.into() }))
}

fn parameters(state: &SessionState, given: &[FunctionParameter]) -> SqlResult<Vec<Parameter>> {
    if given.len() > MAX_PARAMETERS {
        return Err(SqlError::new(
            SqlState::TOO_MANY_ARGUMENTS,
            format!("functions cannot have more than {MAX_PARAMETERS} arguments"),
        ));
    }
    let (mut all, mut names): (Vec<Parameter>, _) = (Vec::new(), BTreeSet::new());
    for FunctionParameter { name, mode, source, default } in given {
        let declared = parameter_type(state, source)?;
        let target = (!declared.is_polymorphic()).then(|| declared.in_call(SqlType::TEXT).target());
        let default = default
            .as_ref()
            .map(|expr| store_expression(state, &Table::default(), expr, target, "DEFAULT expressions"))
            .transpose()?;
        let new = Parameter { name: name.clone().unwrap_or_default(), mode: *mode, declared, default };
        let last_input = all.iter().rfind(|earlier| earlier.is_input()).filter(|_| new.is_input());
        let sides = [(true, new.is_input()), (false, new.is_output())].into_iter().filter(|side| side.1);
        let problem =
            if name.is_some() && sides.into_iter().any(|(side, _)| !names.insert((side, new.name.clone()))) {
                format!("parameter name \"{}\" used more than once", new.name)
            } else if declared == ParameterType::TRIGGER {
                "a parameter cannot have the type trigger".to_owned()
            } else if new.default.is_some() && !new.is_input() {
                "only input parameters can have default values".to_owned()
            } else if new.default.is_none() && last_input.is_some_and(|last| last.default.is_some()) {
                "input parameters after one with a default value must also have defaults".to_owned()
            } else if last_input.is_some_and(|last| last.mode == ParameterMode::Variadic) {
                "VARIADIC parameter must be the last input parameter".to_owned()
            } else if *mode == ParameterMode::Variadic && !declared.in_call(SqlType::TEXT).sql_type.is_array {
                "VARIADIC parameter must be an array".to_owned()
            } else {
                all.push(new);
                continue;
            };
        return Err(invalid_definition(problem));
    }
    Ok(all)
}

fn result_type(
    state: &SessionState,
    create: &CreateFunction,
    parameters: &[Parameter],
) -> SqlResult<ParameterType> {
    let of_outputs = match Vec::from_iter(parameters.iter().filter(|parameter| parameter.is_output()))[..] {
        [] => create.is_procedure.then_some(ParameterType::Known(SqlType::VOID.into())),
        [only] if !create.is_procedure => Some(only.declared),
        _ => Some(ParameterType::Known(SqlType::RECORD.into())),
    };
    let result =
        match (create.result.as_ref().map(|source| parameter_type(state, source)).transpose()?, of_outputs) {
            (Some(named), Some(needed)) if named != needed => {
                return Err(invalid_definition(format!(
                    "function result type must be {} because of OUT parameters",
                    state.name_of_type_oid(needed.oid())
                )));
            }
            (named, needed) => named
                .or(needed)
                .ok_or_else(|| invalid_definition("function result type must be specified"))?,
        };
    let is_open = |declared: ParameterType| {
        declared.is_polymorphic()
            && !parameters.iter().any(|own| own.is_input() && own.declared.is_in_family_of(declared))
    };
    if parameters.iter().map(|own| own.declared).chain([result]).any(is_open) {
        return Err(invalid_definition("cannot determine result data type"));
    } else if result == ParameterType::TRIGGER && !create.is_plpgsql {
        return Err(invalid_definition("SQL functions cannot return type trigger"));
    } else if result == ParameterType::TRIGGER && (!parameters.is_empty() || create.returns_set) {
        return Err(invalid_definition("trigger functions cannot have declared arguments"));
    }
    Ok(result)
}

fn create_function(change: &mut Change<'_, '_>, create: &CreateFunction) -> RunResult<Function> {
    let (namespace, parameters) =
        (change.creation_namespace(&create.name)?, parameters(change.state, &create.parameters)?);
    // A call of a procedure has an argument for each output too.
    let is_last_input = |own: &Parameter| own.default.is_some() || own.mode == ParameterMode::Variadic;
    let later = parameters.iter().skip_while(|own| !is_last_input(own));
    if create.is_procedure && later.into_iter().any(|own| !own.is_input()) {
        return Err(
            invalid_definition("procedure OUT parameters cannot appear after a default or VARIADIC").into()
        );
    } else if create.is_inline && parameters.iter().any(|own| own.declared.is_polymorphic()) {
        return Err(invalid_definition(
            "SQL function with unquoted function body cannot have polymorphic arguments",
        )
        .into());
    }
    let aggregate =
        create.aggregate.as_ref().map(|clause| aggregate_steps(change, clause, &parameters)).transpose()?;
    let (aggregate, result) = aggregate.map_or_else(
        || result_type(change.state, create, &parameters).map(|own| (None, own)),
        |(steps, own)| Ok((Some(steps), own)),
    )?;
    let mut function = Function {
        oid: 0,
        aggregate,
        body_path: create.is_inline.then(|| change.state.fixed_search_path()),
        stored_body: None,
        namespace,
        name: create.name.name.clone(),
        is_procedure: create.is_procedure,
        result,
        parameters,
        returns_set: create.returns_set,
        is_plpgsql: create.is_plpgsql,
        body: create.body.clone(),
        volatility: 'v',
        is_strict: false,
        is_security_definer: false,
        settings: Vec::new(),
        is_leakproof: false,
        parallel: 'u',
        cost: 100.0,
        rows: if create.returns_set { 1000.0 } else { 0.0 },
        comment: None,
        access: Access::default(),
    };
    apply_options(change.state, &mut function, &create.options)?;
    if let Some(old) = overloads(change, &function)
        .find(|old| old.input_types() == function.input_types() && create.may_replace)
    {
        check_replacement(change, require_author(change, old)?, &function)?;
        (function.oid, function.comment, function.access) =
            (old.oid, old.comment.clone(), old.access.clone());
    } else {
        check_signature(change, &function)?;
        (function.oid, function.access) =
            (change.new_oid(namespace)?, new_access(change, ObjectKind::Function, namespace)?);
    }
    if function.aggregate.is_some() {
        return Ok(function);
    }
    check_defaults(change, &function)?;
    if create.is_inline || change.state.variables.show("check_function_bodies")?.1 == "on" {
        match check_body(change, &function) {
            Ok(Some(state)) if create.is_inline => {
                function.stored_body = Some(store_body(&state, &function)?)
            }
            Ok(_) => {}
            // As in PL/pgSQL, a missing feature matters only if the function is called.
            Err(error) if error.code == SqlState::FEATURE_NOT_SUPPORTED && !function.is_plpgsql => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(function)
}

/// Fails if binding a default would need the defaults of further functions, which could go on without end.
fn check_defaults(change: &Change<'_, '_>, function: &Function) -> SqlResult<()> {
    let all = &change.schema.functions;
    let is_in_default = all.values().any(|other| other.objects_of_signature().any(|oid| oid == function.oid));
    let mut called = function.objects_of_signature().filter_map(|oid| all.get(&oid));
    if called.any(|other| {
        is_in_default || other.oid == function.oid || other.has_calls_in_defaults(&change.schema)
    }) {
        return Err(SqlError::unsupported("a chain of defaults that call functions"));
    }
    Ok(())
}

/// Lists the other functions with the same name in the same namespace.
fn overloads<'a>(
    change: &'a Change<'_, '_>,
    function: &Function,
) -> impl Iterator<Item = &'a Arc<Function>> + use<'a> {
    let (oid, namespace, name) = (function.oid, function.namespace, function.name.clone());
    change
        .schema
        .functions
        .values()
        .filter(move |other| other.namespace == namespace && other.name == name && other.oid != oid)
}

/// Fails if another function has the same name and the same inputs.
pub(super) fn check_signature(change: &Change<'_, '_>, function: &Function) -> SqlResult<()> {
    if overloads(change, function).any(|other| other.input_types() == function.input_types()) {
        let message = format!("function \"{}\" already exists with same argument types", function.name);
        return Err(SqlError::new(SqlState::DUPLICATE_FUNCTION, message));
    } else if overloads(change, function).count() >= MAX_OVERLOADS {
        return Err(SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("at most {MAX_OVERLOADS} functions can have the same name"),
        ));
    }
    Ok(())
}

/// Fails if the calls in stored expressions might not fit the new definition.
fn check_replacement(change: &Change<'_, '_>, old: &Function, new: &Function) -> SqlResult<()> {
    let outputs = |function: &Function| function.returns_outputs().then(|| function.output_fields(&[]));
    let inputs = || old.inputs().zip(new.inputs());
    let problem = if (old.is_procedure, old.aggregate.is_some())
        != (new.is_procedure, new.aggregate.is_some())
    {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot change routine kind"));
    } else if (old.result, old.returns_set, outputs(old)) != (new.result, new.returns_set, outputs(new)) {
        "cannot change return type of existing function".to_owned()
    } else if let Some((own, _)) = inputs().find(|(old, new)| !old.name.is_empty() && old.name != new.name) {
        format!("cannot change name of input parameter \"{}\"", own.name)
    } else if inputs().any(|(old, new)| old.default.is_some() && new.default.is_none()) {
        "cannot remove parameter defaults from existing function".to_owned()
    } else {
        return Ok(());
    };
    Err(invalid_definition(problem).with_hint(format!(
        "Use DROP {} {} first.",
        old.noun().to_uppercase(),
        change.state.function_signature(old.oid)
    )))
}

fn apply_options(state: &SessionState, function: &mut Function, options: &FunctionOptions) -> SqlResult<()> {
    if options.is_leakproof == Some(true) && !state.rights.is_superuser() {
        return Err(state.refusal("only superuser can define a leakproof function"));
    }
    let has_function_option =
        options.volatility.is_some() || options.is_strict.is_some() || options.parallel.is_some();
    if function.is_procedure && has_function_option {
        return Err(invalid_definition("invalid attribute in procedure definition"));
    }
    function.volatility = options.volatility.unwrap_or(function.volatility);
    function.is_strict = options.is_strict.unwrap_or(function.is_strict);
    function.is_security_definer = options.is_security_definer.unwrap_or(function.is_security_definer);
    function.is_leakproof = options.is_leakproof.unwrap_or(function.is_leakproof);
    function.parallel = options.parallel.unwrap_or(function.parallel);
    (function.cost, function.rows) =
        (options.cost.unwrap_or(function.cost), options.rows.unwrap_or(function.rows));
    let mut variables = state.variables.clone();
    for setting in &options.settings {
        match setting {
            SettingChange::Reset(name) => function
                .settings
                .retain(|(own, _)| name.as_ref().is_some_and(|name| !own.eq_ignore_ascii_case(name))),
            SettingChange::Set(name, values) => {
                if !values.is_empty() {
                    variables.set_text(name, setting_text(name, Some(values))?.as_deref(), true)?;
                }
                let (name, value) = variables.show(name)?;
                function.settings.retain(|(own, _)| *own != name);
                function.settings.push((name, value));
            }
        }
    }
    Ok(())
}

/// Compiles the body. In the language SQL, it also resolves the names and checks the type of the result.
/// It then returns the session in which it has done so.
fn check_body(change: &Change<'_, '_>, function: &Function) -> SqlResult<Option<SessionState>> {
    let program = compile_function(change.state, function)?;
    if function.is_plpgsql {
        return check_returns(function, &program).map(|()| None);
    } else if function.inputs().any(|parameter| parameter.declared.is_polymorphic()) {
        return Ok(None);
    }
    let mut schema = change.schema.clone();
    schema.functions.insert(function.oid, Arc::new(function.clone()));
    // Only a call needs the rows. A dump fills its materialized views after it has created the functions.
    for view in schema.tables.values_mut().filter(|table| table.is_populated == Some(false)) {
        Arc::make_mut(view).is_populated = Some(true);
    }
    let mut state = SessionState {
        schema: Arc::new(schema),
        function_settings: function.settings.clone(),
        new_labels: Vec::new(),
        ..change.state.copy()
    };
    state.variables = state.pending_variables()?;
    if let Some(path) = &function.body_path {
        state = state.with_search_path(path)?;
    }
    check_result(&state, function, &program).map(|()| Some(state))
}

fn check_result(state: &SessionState, function: &Function, program: &Program) -> SqlResult<()> {
    let columns = result_columns(state, function, program).map_err(SqlError::without_position)?;
    let result = function.result.in_call(SqlType::TEXT).sql_type;
    let expected = match result.is_row() {
        _ if function.returns_nothing() => return Ok(()),
        true if matches!(columns[..], [only] if only.base.is_row()) => return Ok(()),
        true if function.returns_outputs() => {
            function.output_fields(&[]).iter().map(|field| field.sql_type).collect()
        }
        true if result == SqlType::RECORD && !columns.is_empty() => return Ok(()),
        true if result != SqlType::RECORD => {
            state.schema.attributes(result)?.map(|column| column.sql_type).collect()
        }
        _ => vec![result],
    };
    // A literal without a type has become text. Only in a stored body, it gets the type of the result.
    let may_be_literal = |from: SqlType| from == SqlType::TEXT && function.body_path.is_some();
    if columns.len() != expected.len()
        || columns.iter().zip(expected).any(|(from, to)| !may_be_literal(*from) && !is_assignable(*from, to))
    {
        return Err(invalid_definition(format!(
            "return type mismatch in function declared to return {}",
            state.type_name(result)
        )));
    }
    Ok(())
}

/// Binds the statements of a body in SQL, and returns the types that the last one gives.
fn result_columns(state: &SessionState, function: &Function, program: &Program) -> SqlResult<Vec<SqlType>> {
    let types = Vec::from_iter(function.inputs().map(|parameter| parameter.declared.in_call(SqlType::TEXT)));
    let (values, mut last) = (vec![Datum::Null; types.len()], Vec::new());
    for instruction in &program.instructions {
        let (Step::Perform(Source::Static(sql)) | Step::ReturnQuery(Source::Static(sql))) = &instruction.step
        else {
            continue;
        };
        last.clear();
        if let Ok(statement) = sql.statement.as_deref()
            && statement.is_query_or_change()
        {
            let (plan, _) = bind_in_function(
                state,
                statement,
                &Locals::without_tables(program, sql.scope, &types, &values),
            )?;
            last.extend(plan.columns.as_deref().unwrap_or_default().iter().map(|column| column.sql_type));
        }
    }
    Ok(last)
}
