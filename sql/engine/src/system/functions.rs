//! The functions that read the catalog or the session.

use sql_functions::Collation;
use sql_syntax::ast::ObjectKind::{Database, Function, Schema, Sequence, Table, Type};
use sql_types::{
    BaseType, CastContext, Datum, Environment, Inet, SqlError, SqlResult, SqlState, SqlType, cast_context,
    quote_identifier,
};

use super::{
    comments::comments,
    definitions::{Constraint, Rule, constraint_text, constraints, domain_checks, index_text},
    layouts::{LAYOUTS, PG_CLASS, find_layout},
    partitions,
    privilege_functions::{has_column_privilege, has_privilege, has_role},
    roles::{grant_rows, initial_grants, role_name},
    routines::{arguments_text, body_text, definition_text, result_text},
    session_state::SessionState,
    sessions::{blocking_process_ids, signal},
    triggers::{all_triggers, trigger_text},
    type_facts::procedure,
};
use crate::schema::{self, PG_CATALOG, PG_TEMP_NAME};

/// PostgreSQL's number for the encoding UTF8.
const UTF8: i64 = 6;
/// PostgreSQL's limit for the arguments of a function.
const MAX_ARGUMENTS: usize = 100;

/// A function whose result depends on the session.
#[derive(Debug)]
pub(crate) struct SystemFunction {
    pub(crate) name: &'static str,
    pub(crate) arguments: &'static [SqlType],
    pub(crate) result: SqlType,
    /// Is true if a NULL argument gives NULL without a call.
    pub(crate) is_strict: bool,
    pub(crate) body: fn(&SessionState, &[Datum]) -> SqlResult<Datum>,
}

/// Finds the first function that accepts the arguments through implicit casts.
pub(crate) fn find_function(name: &str, arguments: &[SqlType]) -> Option<&'static SystemFunction> {
    let is_implicit = |(from, to): (&SqlType, &SqlType)| {
        from == to || cast_context(*from, *to) == Some(CastContext::Implicit)
    };
    FUNCTIONS.iter().find(|function| {
        function.name == name
            && function.arguments.len() == arguments.len()
            && arguments.iter().zip(function.arguments).all(is_implicit)
    })
}

const NAMES: SqlType = SqlType::NAME.array();

macro_rules! functions {
    ($($name:ident($($argument:ident),*) -> $result:ident $(, strict $strict:literal)? = $body:expr;)*) => {
        &[$(SystemFunction {
            name: stringify!($name),
            arguments: &[$(functions!(@type $argument)),*],
            result: functions!(@type $result),
            is_strict: true $(&& $strict)?,
            body: $body,
        },)*]
    };
    (@type NAMES) => { NAMES };
    (@type TEXTS) => { SqlType::TEXT.array() };
    (@type INTEGERS) => { SqlType::INT4.array() };
    (@type $result:ident) => { SqlType::$result };
}

pub(crate) static FUNCTIONS: &[SystemFunction] = functions! {
    current_database() -> NAME = |state, _| Ok(state.schema.database.name.as_str().into());
    current_schema() -> NAME = |state, _| Ok(path_names(state, false).into_iter().next().into());
    current_schemas(BOOL) -> NAMES = |state, values| Ok(Datum::array(path_names(state, is_true(values, 0))));
    current_user() -> NAME = |state, _| Ok(state.current_user().into());
    session_user() -> NAME = |state, _| Ok(state.variables.session_user().into());
    row_security_active(REGCLASS) -> BOOL = row_security_active;
    pg_backend_pid() -> INT4 = |state, _| Ok(state.process_id.into());
    pg_postmaster_start_time() -> TIMESTAMPTZ = |state, _| Ok(Datum::Timestamp(state.activity.started_at));
    inet_client_addr() -> INET = |state, _| Ok(client_address(state).and_then(|own| Inet::new(own.ip(), None)).map(Inet::to_datum).into());
    inet_client_port() -> INT4 = |state, _| Ok(client_address(state).map(|own| i32::from(own.port())).into());
    current_query() -> TEXT = |state, _| Ok(state.session.as_ref().and_then(|own| own.status.lock().statement.clone()).map(|own| Datum::Text(own.0)).into());
    pg_is_in_recovery() -> BOOL = |_, _| Ok(false.into());
    pg_my_temp_schema() -> OID = |state, _| Ok(state.schema.namespace_oid(PG_TEMP_NAME).unwrap_or(0).into());
    pg_is_other_temp_schema(OID) -> BOOL = |_, _| Ok(false.into());
    pg_relation_is_publishable(REGCLASS) -> BOOL = |_, _| Ok(false.into());
    version() -> TEXT = version;

    current_setting(TEXT) -> TEXT = current_setting;
    current_setting(TEXT, BOOL) -> TEXT = current_setting;
    set_config(TEXT, TEXT, BOOL) -> TEXT, strict false = set_config;
    getdatabaseencoding() -> NAME = |_, _| Ok("UTF8".into());
    pg_client_encoding() -> NAME = |state, _| Ok(state.variables.show("client_encoding")?.1.into());
    pg_encoding_to_char(INT4) -> NAME = encoding_name;

    to_regclass(TEXT) -> REGCLASS = |state, values| find_object(state, BaseType::RegClass, values);
    to_regnamespace(TEXT) -> REGNAMESPACE =
        |state, values| find_object(state, BaseType::RegNamespace, values);
    to_regrole(TEXT) -> REGROLE = |state, values| find_object(state, BaseType::RegRole, values);
    to_regtype(TEXT) -> REGTYPE = |state, values| find_object(state, BaseType::RegType, values);
    to_regproc(TEXT) -> REGPROC = |state, values| find_object(state, BaseType::RegProc, values);
    to_regprocedure(TEXT) -> REGPROCEDURE = |state, values| find_object(state, BaseType::RegProcedure, values);
    pg_table_is_visible(OID) -> BOOL = is_table_visible;
    pg_type_is_visible(OID) -> BOOL = is_type_visible;
    pg_function_is_visible(OID) -> BOOL = is_function_visible;
    pg_collation_is_visible(OID) -> BOOL =
        is_collation_visible;

    format_type(OID, INT4) -> TEXT, strict false = format_type;
    oidvectortypes(OIDVECTOR) -> TEXT = vector_types;
    pg_get_expr(TEXT, OID) -> TEXT = |_, values| Ok(values[0].clone());
    pg_get_expr(TEXT, OID, BOOL) -> TEXT = |_, values| Ok(values[0].clone());
    pg_get_constraintdef(OID) -> TEXT = constraint_definition;
    pg_get_constraintdef(OID, BOOL) -> TEXT = constraint_definition;
    pg_get_indexdef(OID) -> TEXT = index_definition;
    pg_get_indexdef(OID, INT4, BOOL) -> TEXT = index_definition;
    pg_index_column_has_property(REGCLASS, INT4, TEXT) -> BOOL = index_column_property;
    pg_get_viewdef(TEXT) -> TEXT = view_definition;
    pg_get_viewdef(TEXT, BOOL) -> TEXT = view_definition;
    pg_get_viewdef(OID) -> TEXT = view_definition;
    pg_get_viewdef(OID, BOOL) -> TEXT = view_definition;
    pg_get_viewdef(OID, INT4) -> TEXT = |state, values| view_definition(state, &[values[0].clone(), true.into()]);
    pg_get_serial_sequence(TEXT, TEXT) -> TEXT = serial_sequence;
    pg_get_userbyid(OID) -> NAME = user_name;
    has_table_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_table_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_table_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_table_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_table_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_table_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_sequence_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Sequence, values);
    has_sequence_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Sequence, values);
    has_sequence_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Sequence, values);
    has_sequence_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Sequence, values);
    has_sequence_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Sequence, values);
    has_sequence_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Sequence, values);
    has_schema_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Schema, values);
    has_schema_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Schema, values);
    has_schema_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Schema, values);
    has_schema_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Schema, values);
    has_schema_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Schema, values);
    has_schema_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Schema, values);
    has_database_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Database, values);
    has_database_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Database, values);
    has_database_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Database, values);
    has_database_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Database, values);
    has_database_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Database, values);
    has_database_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Database, values);
    has_type_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Type, values);
    has_type_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Type, values);
    has_type_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Type, values);
    has_type_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Type, values);
    has_type_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Type, values);
    has_type_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Type, values);
    has_function_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Function, values);
    has_function_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Function, values);
    has_function_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Function, values);
    has_function_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Function, values);
    has_function_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Function, values);
    has_function_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Function, values);
    has_any_column_privilege(TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_any_column_privilege(OID, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_any_column_privilege(NAME, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_any_column_privilege(NAME, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_any_column_privilege(OID, TEXT, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_any_column_privilege(OID, OID, TEXT) -> BOOL = |state, values| has_privilege(state, Table, values);
    has_column_privilege(TEXT, TEXT, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(TEXT, INT4, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(OID, TEXT, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(OID, INT4, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(NAME, TEXT, TEXT, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(NAME, TEXT, INT4, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(NAME, OID, TEXT, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(NAME, OID, INT4, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(OID, TEXT, TEXT, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(OID, TEXT, INT4, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(OID, OID, TEXT, TEXT) -> BOOL = has_column_privilege;
    has_column_privilege(OID, OID, INT4, TEXT) -> BOOL = has_column_privilege;
    pg_has_role(NAME, TEXT) -> BOOL = has_role;
    pg_has_role(OID, TEXT) -> BOOL = has_role;
    pg_has_role(NAME, NAME, TEXT) -> BOOL = has_role;
    pg_has_role(NAME, OID, TEXT) -> BOOL = has_role;
    pg_has_role(OID, NAME, TEXT) -> BOOL = has_role;
    pg_has_role(OID, OID, TEXT) -> BOOL = has_role;
    acldefault(CHAR, OID) -> TEXTS = |state, values| initial_grants(state, text(values, 0), oid(&values[1..]));
    pg_blocking_pids(INT4) -> INTEGERS = |state, values| blocking_process_ids(state, integer(values, 0));
    pg_cancel_backend(INT4) -> BOOL = |state, values| signal(state, integer(values, 0), false);
    pg_terminate_backend(INT4) -> BOOL = |state, values| signal(state, integer(values, 0), true);
    pg_tablespace_location(OID) -> TEXT = |_, _| Ok("".into());
    obj_description(OID) -> TEXT = |state, values| Ok(comment(state, None, oid(values), 0));
    obj_description(OID, NAME) -> TEXT = object_comment;
    col_description(OID, INT4) -> TEXT = column_comment;

    pg_get_partkeydef(OID) -> TEXT = |state, values| Ok(about_table(state, values, partitions::key_text));
    pg_get_partition_constraintdef(OID) -> TEXT = |state, values| Ok(about_table(state, values, partitions::condition_text));
    pg_partition_root(REGCLASS) -> REGCLASS = |state, values| Ok(about_table(state, values, partitions::root));

    // No such objects exist here. PostgreSQL also returns NULL for an unknown OID.
    pg_get_ruledef(OID) -> TEXT = |_, _| Ok(Datum::Null);
    pg_get_ruledef(OID, BOOL) -> TEXT = |_, _| Ok(Datum::Null);
    pg_get_statisticsobjdef_columns(OID) -> TEXT = |_, _| Ok(Datum::Null);

    pg_get_triggerdef(OID) -> TEXT = trigger_definition;
    pg_get_triggerdef(OID, BOOL) -> TEXT = trigger_definition;
    pg_get_function_sqlbody(OID) -> TEXT = |state, values| describe(state, values, |own| body_text(state, own).into());
    pg_get_functiondef(OID) -> TEXT = |state, values| describe(state, values, |own| definition_text(state, own).into());
    pg_get_function_arguments(OID) -> TEXT = |state, values| describe(state, values, |own| arguments_text(state, own, true).into());
    pg_get_function_identity_arguments(OID) -> TEXT =
        |state, values| describe(state, values, |own| arguments_text(state, own, false).into());
    pg_get_function_result(OID) -> TEXT = |state, values| describe(state, values, |own| result_text(state, own).into());
};

/// Lists the set-returning functions that read the catalog. Each returns the values of all its rows as one array.
pub(crate) static CATALOG_SETS: &[SystemFunction] = functions! {
    aclexplode(TEXTS) -> TEXTS = |state, values| grant_rows(state, values[0].as_array().unwrap_or_default());
    pg_partition_ancestors(REGCLASS) -> INTEGERS = |state, values| Ok(about_table(state, values, partitions::ancestor_rows));
    pg_partition_tree(REGCLASS) -> INTEGERS = |state, values| Ok(about_table(state, values, partitions::tree_rows));
};

/// Returns the first argument, which is an OID.
fn oid(values: &[Datum]) -> u32 {
    integer(values, 0) as u32
}

fn integer(values: &[Datum], position: usize) -> i64 {
    values.get(position).and_then(Datum::as_int).unwrap_or_default()
}

fn text(values: &[Datum], position: usize) -> &str {
    values.get(position).and_then(Datum::as_str).unwrap_or_default()
}

/// Returns a boolean argument, or false if the argument is missing or NULL.
fn is_true(values: &[Datum], position: usize) -> bool {
    values.get(position).and_then(Datum::as_bool).unwrap_or_default()
}

fn refuse(feature: &str) -> SqlResult<Datum> {
    Err(SqlError::unsupported(feature))
}

/// Answers whether a built-in object is visible: it always is, and an unknown object gives NULL.
fn built_in(exists: bool) -> SqlResult<Datum> {
    Ok(exists.then_some(true).into())
}

fn path_names(state: &SessionState, includes_implicit: bool) -> Vec<Datum> {
    let path = state.names().path(includes_implicit);
    path.into_iter().map(|namespace| state.schema.namespace_name(namespace).into()).collect()
}

fn client_address(state: &SessionState) -> Option<std::net::SocketAddr> {
    state.session.as_ref()?.address
}

fn version(state: &SessionState, _: &[Datum]) -> SqlResult<Datum> {
    let (_, version) = state.variables.show("server_version")?;
    Ok(format!("PostgreSQL {version} (Holdfast {})", env!("CARGO_PKG_VERSION")).into())
}

fn current_setting(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    match state.pending_variables()?.show(text(values, 0)) {
        Ok((_, value)) => Ok(value.into()),
        Err(_) if is_true(values, 1) => Ok(Datum::Null),
        Err(error) => Err(error),
    }
}

fn set_config(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let no_name = || SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "SET requires parameter name");
    let name = values[0].as_str().ok_or_else(no_name)?;
    Ok(state.defer_setting(name, values[1].as_str(), is_true(values, 2))?.into())
}

fn encoding_name(_: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    match integer(values, 0) {
        0 => Ok("SQL_ASCII".into()),
        UTF8 => Ok("UTF8".into()),
        other => refuse(&format!("encoding {other}")),
    }
}

/// Looks up a name, and returns NULL if no object has it.
fn find_object(state: &SessionState, kind: BaseType, values: &[Datum]) -> SqlResult<Datum> {
    const MISSING: [SqlState; 5] = [
        SqlState::UNDEFINED_FUNCTION,
        SqlState::AMBIGUOUS_FUNCTION,
        SqlState::UNDEFINED_TABLE,
        SqlState::UNDEFINED_OBJECT,
        SqlState::INVALID_SCHEMA_NAME,
    ];
    match state.object_oid(kind, text(values, 0)) {
        Err(error) if MISSING.contains(&error.code) => Ok(Datum::Null),
        found => found.map(Datum::from),
    }
}

fn is_table_visible(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let names = state.names();
    Ok(names.relation(oid(values)).map(|(namespace, name)| names.is_visible(namespace, name)).into())
}

fn is_type_visible(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    Ok(state.schema.type_with_oid(oid(values)).map(|found| state.names().is_type_visible(found)).into())
}

fn is_collation_visible(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    match state.schema.collations().find(|(.., own)| own.oid() == oid(values)) {
        Some((_, name, own)) => {
            Ok((state.schema.find_collation(name, state.search_path()) == Some(own)).into())
        }
        None => built_in(Collation::all().any(|own| own.oid() == oid(values))),
    }
}

fn is_function_visible(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    match state.schema.functions.get(&oid(values)) {
        Some(function) => Ok(state.names().is_function_visible(function).into()),
        None => built_in(procedure(oid(values)).is_some()),
    }
}

/// Returns a text about a user's function, or NULL for an unknown OID.
fn describe(
    state: &SessionState,
    values: &[Datum],
    text: impl Fn(&schema::Function) -> Datum,
) -> SqlResult<Datum> {
    match state.schema.functions.get(&oid(values)) {
        None if procedure(oid(values)).is_some() => refuse("describing a built-in function"),
        found => Ok(found.map(|function| text(function)).into()),
    }
}

fn trigger_definition(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let found = all_triggers(&state.schema).find(|(_, trigger)| trigger.oid == oid(values));
    Ok(found.map(|(table, trigger)| trigger_text(state, table, trigger, is_true(values, 1))).into())
}

/// Returns a fact about the table that the first argument names, or NULL for an unknown OID.
fn about_table<T: Into<Datum>>(
    state: &SessionState,
    values: &[Datum],
    fact: fn(&SessionState, &schema::Table) -> Option<T>,
) -> Datum {
    state.schema.tables.get(&oid(values)).and_then(|table| fact(state, table)).map_or(Datum::Null, Into::into)
}

fn row_security_active(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    Ok(state
        .schema
        .tables
        .get(&oid(values))
        .is_some_and(|table| state.rights.has_policies(&state.schema.database, table))
        .into())
}

fn format_type(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let modifier = values[1].as_int().map(|modifier| modifier as i32);
    Ok(match state.schema.type_with_oid(oid(values)) {
        _ if values[0].is_null() => Datum::Null,
        Some(found) if modifier == Some(-1) => state.cast_name(found, -1).into(),
        Some(found) => state.names().type_name(found, modifier.unwrap_or(-1)).into(),
        None if oid(values) == 0 => "-".into(),
        None => state.names().object_name(BaseType::RegType, oid(values)).as_deref().unwrap_or("???").into(),
    })
}

fn vector_types(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let type_oids = values[0].as_array().unwrap_or_default();
    if type_oids.len() > MAX_ARGUMENTS {
        return refuse(&format!("spelling more than {MAX_ARGUMENTS} types of arguments"));
    }
    let mut names = Vec::new();
    for type_oid in type_oids {
        let name = format_type(state, &[type_oid.clone(), Datum::Null])?;
        names.extend(name.as_str().map(str::to_owned));
    }
    Ok(names.join(", ").into())
}

fn constraint_definition(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    if let Some((_, domain, check)) =
        domain_checks(&state.schema).find(|(.., check)| check.oid == oid(values))
    {
        let constraint = Constraint {
            oid: check.oid,
            name: &check.name,
            comment: None,
            table: &domain.table(),
            rule: Rule::Check(check),
        };
        return Ok(constraint_text(state, constraint, is_true(values, 1)).into());
    }
    let found = constraints(state.names()).find(|constraint| constraint.oid == oid(values));
    Ok(found.map(|constraint| constraint_text(state, constraint, is_true(values, 1))).into())
}

/// Spells a whole index, or only the column with the number in the second argument.
fn index_definition(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let found = state.names().indexes().find(|(_, index)| index.oid == oid(values));
    let text = found.map(|(table, index)| match integer(values, 1) {
        0 => index_text(state, table, index, is_true(values, 2)),
        number => {
            let keys = index
                .declared_columns()
                .map(|column| state.index_column_text(table, column, is_true(values, 2)));
            let mut all = keys.chain(
                index.included.iter().map(|position| quote_identifier(&table.columns[*position].name)),
            );
            usize::try_from(number - 1).ok().and_then(|place| all.nth(place)).unwrap_or_default()
        }
    });
    Ok(text.into())
}

/// Returns an ordering property of an index column, such as `asc`. Returns NULL for an `INCLUDE` column.
fn index_column_property(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let found = state.names().indexes().find(|(_, index)| index.oid == oid(values));
    let place = usize::try_from(integer(values, 1) - 1).ok();
    let Some((index, column)) =
        found.and_then(|(_, index)| Some((index, index.declared_columns().nth(place?)?)))
    else {
        return Ok(Datum::Null);
    };
    let holds = match &*text(values, 2).to_lowercase() {
        "asc" => !column.is_descending,
        "desc" => column.is_descending,
        "nulls_first" => column.nulls_first,
        "nulls_last" => !column.nulls_first,
        "orderable" => true,
        _ => return refuse("this property of the column of an index"),
    };
    Ok((holds && index.method.is_none()).into())
}

/// Spells the query of a view that is given by its name or by its OID.
fn view_definition(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let view = values[0]
        .as_str()
        .map_or(Ok(oid(values)), |name| state.names().object_oid(BaseType::RegClass, name))?;
    if LAYOUTS.iter().any(|layout| layout.is_view && layout.oid == view) {
        return refuse("showing the query of a system view");
    }
    Ok(state.schema.tables.get(&view).and_then(|view| state.view_text(view, is_true(values, 1))).into())
}

fn serial_sequence(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let oid = state.names().object_oid(BaseType::RegClass, text(values, 0))?;
    let Some(table) = state.schema.tables.get(&oid) else { return Ok(Datum::Null) };
    let owner = Some((oid, table.column(text(values, 1))?));
    let found = state.schema.sequences.values().find(|sequence| sequence.owner == owner);
    Ok(found.map(|sequence| state.names().qualified(sequence.namespace, &sequence.name)).into())
}

fn user_name(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    Ok(role_name(state, oid(values)).unwrap_or_else(|| format!("unknown (OID={})", oid(values))).into())
}

fn comment(state: &SessionState, class: Option<u32>, oid: u32, column_number: i64) -> Datum {
    let found = comments(state.names()).find(|comment| {
        (comment.oid, comment.column_number) == (oid, column_number)
            && class.is_none_or(|class| class == comment.class)
    });
    found.map(|comment| comment.text).into()
}

fn object_comment(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let class = find_layout(PG_CATALOG, text(values, 1));
    Ok(class.map(|class| comment(state, Some(class.oid), oid(values), 0)).into())
}

/// Reads the table directly, because clients call this for every column of the database.
fn column_comment(state: &SessionState, values: &[Datum]) -> SqlResult<Datum> {
    let number @ 1.. = integer(values, 1) else {
        return Ok(comment(state, Some(PG_CLASS), oid(values), integer(values, 1)));
    };
    let column = state.schema.tables.get(&oid(values)).and_then(|table| table.numbered_column(number));
    Ok(column.and_then(|column| column.comment.as_deref()).into())
}
