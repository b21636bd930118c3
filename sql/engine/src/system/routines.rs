//! Shows the functions and the procedures of users in the catalog, and spells their definitions.

use sql_functions::function_names;
use sql_syntax::ast::ParameterMode;
use sql_types::{Datum, SqlType, quote_identifier, quote_literal};

use super::{
    information_schema::{add_named, set_declared_type, set_name},
    layouts::{Rows, column_number},
    roles::VisibleRoles,
    session_state::SessionState,
};
use crate::{
    schema::{BUILT_IN_TRIGGERS, Callee, Function, Parameter, ParameterType, Table},
    variables::split_identifiers,
};

/// The OID and the name of the languages SQL and PL/pgSQL.
pub(super) const LANGUAGES: [(u32, &str); 2] = [(14, "sql"), (13_567, "plpgsql")];

fn language(function: &Function) -> (u32, &'static str) {
    LANGUAGES[usize::from(function.is_plpgsql)]
}

/// Returns the letter of a mode in `pg_proc`, its keyword, and its word in the information schema.
fn mode_names(mode: ParameterMode) -> (&'static str, &'static str, &'static str) {
    match mode {
        ParameterMode::In => ("i", "IN", "IN"),
        ParameterMode::Out => ("o", "OUT", "OUT"),
        ParameterMode::InOut => ("b", "INOUT", "INOUT"),
        ParameterMode::Variadic => ("v", "VARIADIC", "IN"),
        ParameterMode::Table => ("t", "", "OUT"),
    }
}

fn default_text(state: &SessionState, parameter: &Parameter) -> Option<String> {
    parameter.default.as_ref().map(|stored| state.expression_text(&Table::default(), stored, false))
}

pub(super) fn add_to_pg_proc(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for function in state.schema.functions.values() {
        let all = &function.parameters;
        let each = |is_shown: bool, value: &dyn Fn(&Parameter) -> Datum| {
            is_shown.then(|| Datum::array(all.iter().map(value).collect()))
        };
        let has_modes = all.iter().any(|parameter| parameter.mode != ParameterMode::In);
        let variadic = all.iter().find(|parameter| parameter.mode == ParameterMode::Variadic);
        let defaults = Vec::from_iter(all.iter().filter_map(|parameter| default_text(state, parameter)));
        let settings = Vec::from_iter(
            shown_settings(function).map(|(name, value)| Datum::from(format!("{name}={value}"))),
        );
        rows.add()
            .set("oid", function.oid)
            .set("proname", function.name.as_str())
            .set("pronamespace", function.namespace)
            .set("proowner", roles.owner(&function.access).0)
            .set("proacl", roles.access_list(&function.access))
            .set("prolang", language(function).0)
            .set("procost", f64::from(function.cost))
            .set("prorows", f64::from(function.rows))
            .set(
                "provariadic",
                variadic
                    .map_or(0, |own| SqlType::from(own.declared.in_call(SqlType::TEXT).sql_type.base).oid()),
            )
            .set(
                "prokind",
                if function.is_procedure {
                    "p"
                } else if function.aggregate.is_some() {
                    "a"
                } else {
                    "f"
                },
            )
            .set("prosecdef", function.is_security_definer)
            .set("proleakproof", function.is_leakproof)
            .set("proisstrict", function.is_strict)
            .set("proretset", function.returns_set)
            .set("provolatile", function.volatility.to_string())
            .set("proparallel", function.parallel.to_string())
            .set("pronargs", function.inputs().count() as i64)
            .set("pronargdefaults", defaults.len() as i64)
            .set("prorettype", function.result.oid())
            .set("proargtypes", Datum::vector(function.input_types().into_iter().map(Datum::from).collect()))
            .set("proallargtypes", each(has_modes, &|parameter| parameter.declared.oid().into()))
            .set("proargmodes", each(has_modes, &|parameter| mode_names(parameter.mode).0.into()))
            .set(
                "proargnames",
                each(all.iter().any(|parameter| !parameter.name.is_empty()), &|parameter| {
                    parameter.name.as_str().into()
                }),
            )
            .set("proargdefaults", (!defaults.is_empty()).then(|| defaults.join(", ")))
            .set("prosrc", if function.printed_body().is_some() { "" } else { function.body.as_str() })
            .set("prosqlbody", body_text(state, function))
            .set("proconfig", (!settings.is_empty()).then(|| Datum::array(settings)));
    }
}

/// Spells a body that is stored without names, as `pg_get_function_sqlbody` does.
pub(super) fn body_text(state: &SessionState, function: &Function) -> Option<String> {
    let statements = state.expression_text(&Table::default(), function.printed_body()?, false);
    Some(format!("BEGIN ATOMIC\n {statements}END"))
}

/// Lists the variables that a function sets. If a body after `BEGIN ATOMIC` is shown as text, a dump needs its search path too.
fn shown_settings(function: &Function) -> impl Iterator<Item = (&str, &str)> {
    let own = function.settings.iter().map(|(name, value)| (&**name, &**value));
    let path = function
        .body_path
        .as_deref()
        .filter(|_| function.printed_body().is_none())
        .map(|path| ("search_path", path));
    own.filter(move |(name, _)| path.is_none() || *name != "search_path").chain(path)
}

/// The OID of the first of all names of built-in functions. Only the steps of aggregates show these OIDs.
const FIRST_NAME_OID: u32 = 9000;

/// Returns the name of a built-in function that a trigger or an aggregate can call.
pub(super) fn built_in_name(oid: u32) -> Option<&'static str> {
    let of_trigger = BUILT_IN_TRIGGERS.into_iter().find(|own| own.0 == oid).map(|own| own.1);
    of_trigger.or_else(|| function_names().nth(oid.checked_sub(FIRST_NAME_OID)? as usize))
}

pub(super) fn pg_aggregate(state: &SessionState, rows: &mut Rows) {
    let oid_of = |callee: &Callee| match callee {
        Callee::Defined(oid) => *oid,
        Callee::BuiltIn(name) => function_names()
            .position(|own| own == name)
            .map_or(0, |position| FIRST_NAME_OID + position as u32),
    };
    for (oid, steps) in
        state.schema.functions.iter().filter_map(|(oid, function)| Some((*oid, function.aggregate.as_ref()?)))
    {
        rows.add()
            .set("aggfnoid", oid)
            .set("aggtransfn", oid_of(&steps.transition))
            .set("aggfinalfn", steps.finisher.as_ref().map_or(0, oid_of))
            .set("aggtranstype", steps.state.oid())
            .set("agginitval", steps.initial.as_deref());
    }
}

/// Spells the columns of `RETURNS TABLE`, or else the other parameters.
fn parameter_list(state: &SessionState, function: &Function, is_table: bool, has_defaults: bool) -> String {
    let spell = |parameter: &Parameter| {
        let mode = if parameter.mode == ParameterMode::In && !function.is_procedure {
            ""
        } else {
            mode_names(parameter.mode).1
        };
        let name = if parameter.name.is_empty() { String::new() } else { quote_identifier(&parameter.name) };
        let default = default_text(state, parameter)
            .filter(|_| has_defaults)
            .map_or(String::new(), |text| format!("DEFAULT {text}"));
        let words = [mode.to_owned(), name, state.name_of_type_oid(parameter.declared.oid()), default];
        Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join(" ")
    };
    Vec::from_iter(
        function.parameters.iter().filter(|own| (own.mode == ParameterMode::Table) == is_table).map(spell),
    )
    .join(", ")
}

pub(super) fn arguments_text(state: &SessionState, function: &Function, has_defaults: bool) -> String {
    parameter_list(state, function, false, has_defaults)
}

/// Spells what follows `RETURNS`. A procedure has no such clause.
pub(super) fn result_text(state: &SessionState, function: &Function) -> Option<String> {
    let (columns, name) =
        (parameter_list(state, function, true, false), state.name_of_type_oid(function.result.oid()));
    match function.returns_set {
        _ if function.is_procedure => None,
        _ if !columns.is_empty() => Some(format!("TABLE({columns})")),
        true => Some(format!("SETOF {name}")),
        false => Some(name),
    }
}

/// Spells the statement that defines a function, as `pg_get_functiondef` does.
pub(super) fn definition_text(state: &SessionState, function: &Function) -> String {
    let (noun, name) = (function.noun(), state.names().qualified(function.namespace, &function.name));
    let mut text = format!(
        "CREATE OR REPLACE {} {name}({})\n",
        noun.to_uppercase(),
        arguments_text(state, function, true)
    );
    text.extend(result_text(state, function).map(|result| format!(" RETURNS {result}\n")));
    text += &format!(" LANGUAGE {}\n", language(function).1);
    let options = [
        (function.volatility == 'i', " IMMUTABLE".to_owned()),
        (function.volatility == 's', " STABLE".to_owned()),
        (function.parallel == 's', " PARALLEL SAFE".to_owned()),
        (function.parallel == 'r', " PARALLEL RESTRICTED".to_owned()),
        (function.is_strict, " STRICT".to_owned()),
        (function.is_security_definer, " SECURITY DEFINER".to_owned()),
        (function.is_leakproof, " LEAKPROOF".to_owned()),
        (function.cost != 100.0, format!(" COST {}", function.cost)),
        (function.rows > 0.0 && function.rows != 1000.0, format!(" ROWS {}", function.rows)),
    ];
    let options: String = options.into_iter().filter(|option| option.0).map(|option| option.1).collect();
    text.extend((!options.is_empty()).then(|| options + "\n"));
    for (name, value) in shown_settings(function) {
        let values = split_identifiers(value, ',')
            .filter(|_| name == "search_path")
            .unwrap_or_else(|| vec![value.to_owned()]);
        text += &format!(
            " SET {} TO {}\n",
            quote_identifier(name),
            Vec::from_iter(values.iter().map(|own| quote_literal(own))).join(", ")
        );
    }
    if let Some(body) = body_text(state, function) {
        return format!("{text}{body}\n");
    }
    let mut quote = format!("${noun}");
    while function.body.contains(&quote) {
        quote.push('x');
    }
    format!("{text}AS {quote}${}{quote}$\n", function.body)
}

fn specific_name(function: &Function) -> String {
    format!("{}_{}", function.name, function.oid)
}

pub(super) fn routines(state: &SessionState, rows: &mut Rows) {
    for function in state.schema.functions.values() {
        let mut row = add_named(rows, state, "specific", function.namespace, &specific_name(function));
        set_name(&mut row, state, "routine", function.namespace, &function.name);
        row.set("routine_type", function.noun().to_uppercase())
            .set("routine_body", if function.is_plpgsql { "EXTERNAL" } else { "SQL" })
            .set("routine_definition", function.body.as_str())
            .set("external_language", language(function).1.to_uppercase())
            .set("parameter_style", "GENERAL")
            .set("is_deterministic", function.volatility == 'i')
            .set("sql_data_access", "MODIFIES")
            .set("schema_level_routine", true)
            .set("security_type", if function.is_security_definer { "DEFINER" } else { "INVOKER" });
        match function.result {
            _ if function.is_procedure => continue,
            ParameterType::Known(declared) => set_declared_type(&mut row, state, "type_udt", declared),
            ParameterType::Pseudo(oid) => _ = row.set("data_type", state.name_of_type_oid(oid)),
        }
        row.set("is_null_call", function.is_strict);
    }
}

pub(super) fn parameters(state: &SessionState, rows: &mut Rows) {
    for function in state.schema.functions.values() {
        for (position, parameter) in function.parameters.iter().enumerate() {
            let mut row = add_named(rows, state, "specific", function.namespace, &specific_name(function));
            row.set("ordinal_position", column_number(position))
                .set("parameter_mode", mode_names(parameter.mode).2)
                .set("is_result", false)
                .set("as_locator", false)
                .set("parameter_name", Some(parameter.name.as_str()).filter(|name| !name.is_empty()))
                .set("parameter_default", default_text(state, parameter));
            match parameter.declared {
                ParameterType::Known(declared) => set_declared_type(&mut row, state, "udt", declared),
                ParameterType::Pseudo(oid) => _ = row.set("data_type", state.name_of_type_oid(oid)),
            }
        }
    }
}
