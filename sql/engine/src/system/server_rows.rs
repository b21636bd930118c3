//! Computes the relations of `pg_catalog` that describe the server and the session.

use std::collections::BTreeMap;

use sql_functions::Collation;
use sql_syntax::ast::ObjectKind;
use sql_types::{
    BaseType, CastContext, Datum, Interval, RANGE_TYPES, SessionZone, SqlType, calendar::MICROS_PER_SECOND,
    cast_context, search::SearchConfig,
};

use super::{
    definitions::default_text,
    layouts::{LAYOUTS, OWNER, Rows},
    roles::VisibleRoles,
    routines::{LANGUAGES, add_to_pg_proc},
    schema_rows::{HEAP, method_oid},
    session_state::SessionState,
    type_facts::{Procedure, collation, collation_of_column, io_functions, procedures, storage},
};
use crate::{
    operator_classes::{INDEX_METHODS, OPERATOR_CLASSES, find_class, is_for_vectors},
    privileges::Protected,
    schema::{EXTENSIONS, PG_CATALOG, PSEUDO_TYPES, definition_of, find_extension},
    variables::Domain,
};

/// The OID of the extension `plpgsql`, which every database has.
const PLPGSQL_EXTENSION: u32 = 13_563;

pub(super) fn pg_type(state: &SessionState, rows: &mut Rows) {
    let (schema, roles) = (&state.schema, VisibleRoles::new(state));
    let is_installed =
        |sql_type: &SqlType| sql_type.base.extension().is_none_or(|name| schema.extension(name).is_some());
    for shown in SqlType::all()
        .filter(is_installed)
        .chain(schema.user_types().flat_map(|found| [found, found.array()]))
    {
        let (namespace, name) = state.names().type_entry(shown);
        let domain = shown.enum_oid().and_then(|oid| schema.domain(oid)).filter(|_| !shown.is_array);
        // A domain has the properties of the type of its values.
        let sql_type = domain.map_or(shown, |domain| domain.value.sql_type);
        let kind = match shown.base {
            BaseType::Unknown | BaseType::Void | BaseType::Record => "p",
            _ if shown.is_array => "b",
            _ if domain.is_some() => "d",
            base if base.range_subtype().is_some() => "r",
            base if base.range_of_multirange().is_some() => "m",
            BaseType::Enum(_) => "e",
            BaseType::Composite(_) => "c",
            _ => "b",
        };
        let (is_by_value, alignment, strategy) = storage(sql_type);
        let (_, [input, output, receive, send]) = io_functions(sql_type);
        let element = if sql_type == SqlType::NAME { Some(SqlType::CHAR) } else { shown.element() };
        let mut row = rows.add();
        if let Some((oid, found)) =
            definition_of(shown).and_then(|oid| Some((oid, Protected::definition(schema, oid)?)))
        {
            let has_grants = !shown.is_array && found.kind == ObjectKind::Type;
            row.set("typowner", roles.owner(found.access).0)
                .set("typacl", has_grants.then(|| roles.access_list(found.access)))
                .set("typrelid", if kind == "c" { oid } else { 0 });
        }
        row.set("oid", shown.oid())
            .set("typname", name)
            .set("typnamespace", namespace)
            .set("typlen", sql_type.length())
            .set("typbyval", is_by_value)
            .set("typtype", kind)
            .set("typcategory", if kind == "c" { 'C' } else { char::from(sql_type.category()) }.to_string())
            .set("typispreferred", sql_type.is_preferred())
            .set("typelem", element.map_or(0, SqlType::oid))
            .set("typarray", if shown.is_array { 0 } else { shown.array().oid() })
            .set("typinput", input)
            .set("typoutput", output)
            .set("typreceive", receive)
            .set("typsend", send)
            .set("typalign", alignment)
            .set("typstorage", strategy)
            .set("typcollation", collation(sql_type));
        if let Some(domain) = domain {
            let (value, default) = (&domain.value, default_text(state, &domain.table(), &domain.value));
            let (base, modifier) = value.declared().shown();
            row.set("typbasetype", base.oid())
                .set("typtypmod", modifier)
                .set("typndims", i32::from(base.is_array))
                .set("typnotnull", value.is_not_null)
                .set("typispreferred", false)
                .set("typcollation", collation_of_column(value))
                .set("typdefaultbin", default.clone())
                .set("typdefault", default);
        }
    }
    // The row type of a system relation has the OID of that relation. No value can have such a type.
    for layout in LAYOUTS.iter() {
        let mut row = rows.add();
        row.set("oid", layout.oid)
            .set("typname", layout.name)
            .set("typnamespace", layout.namespace)
            .set("typrelid", layout.oid)
            .set("typlen", -1)
            .set("typbyval", false)
            .set("typtype", "c")
            .set("typcategory", "C")
            .set("typispreferred", false);
        row.set("typalign", "d").set("typstorage", "x");
        let (_, functions) = io_functions(SqlType::RECORD);
        for (column, function) in
            ["typinput", "typoutput", "typreceive", "typsend"].into_iter().zip(functions)
        {
            row.set(column, function);
        }
        row.set("typelem", 0).set("typarray", 0).set("typcollation", 0);
    }
    for (name, oid, _) in PSEUDO_TYPES {
        let mut row = rows.add();
        row.set("oid", oid)
            .set("typname", name)
            .set("typlen", 4)
            .set("typbyval", true)
            .set("typtype", "p")
            .set("typcategory", "P")
            .set("typispreferred", false);
        row.set("typalign", "i").set("typstorage", "p");
        for column in
            ["typelem", "typarray", "typinput", "typoutput", "typreceive", "typsend", "typcollation"]
        {
            row.set(column, 0);
        }
    }
}

pub(super) fn pg_enum(state: &SessionState, rows: &mut Rows) {
    for enum_type in state.schema.types.values() {
        for (label, number) in enum_type.labels().iter().zip(1u32..) {
            let mut row = rows.add();
            row.set("oid", label.oid).set("enumtypid", enum_type.oid);
            row.set("enumsortorder", f64::from(number)).set("enumlabel", label.text.as_str());
        }
    }
}

/// Lists the users' functions, and the few built-in ones that have an OID. Of these, only the name and a single argument are known.
pub(super) fn pg_proc(state: &SessionState, rows: &mut Rows) {
    add_to_pg_proc(state, rows);
    let types = BTreeMap::from_iter(SqlType::all().map(|sql_type| (sql_type.to_string(), sql_type.oid())));
    for Procedure { oid, name, arguments } in procedures() {
        let oids = Vec::from_iter(
            arguments.split_terminator(',').map(|name| types.get(name).map(|oid| Datum::from(*oid))),
        );
        let kind = if sql_functions::is_aggregate(name) { "a" } else { "f" };
        let mut row = rows.add();
        row.set("oid", *oid)
            .set("proname", name.as_str())
            .set("prokind", kind)
            .set("pronargs", oids.len() as i64);
        row.set("proargtypes", oids.into_iter().collect::<Option<_>>().map(Datum::vector));
    }
}

/// Lists the casts between built-in types, without those that only pass through the text of a value.
pub(super) fn pg_cast(_: &SessionState, rows: &mut Rows) {
    let types = || {
        SqlType::all().filter(|sql_type| {
            !sql_type.is_array && *sql_type != SqlType::UNKNOWN && sql_type.base.extension().is_none()
        })
    };
    for (from, to) in
        types().flat_map(|from| types().map(move |to| (from, to))).filter(|(from, to)| from != to)
    {
        let context = match cast_context(from, to) {
            Some(CastContext::Implicit) => "i",
            Some(_) if from.base.is_string() != to.base.is_string() => continue,
            Some(CastContext::Assignment) => "a",
            Some(CastContext::Explicit) => "e",
            None => continue,
        };
        rows.add().set("castsource", from.oid()).set("casttarget", to.oid()).set("castcontext", context);
    }
}

pub(super) fn pg_extension(state: &SessionState, rows: &mut Rows) {
    rows.add()
        .set("oid", PLPGSQL_EXTENSION)
        .set("extname", "plpgsql")
        .set("extnamespace", PG_CATALOG)
        .set("extversion", "1.0")
        .set("extrelocatable", false);
    for namespace in state.schema.namespaces.values() {
        for extension in &namespace.extensions {
            let version = find_extension(&extension.name).map(|(_, version, _)| version);
            rows.add()
                .set("oid", extension.oid)
                .set("extname", extension.name.as_str())
                .set("extnamespace", namespace.oid)
                .set("extversion", version);
        }
    }
}

pub(super) fn pg_available_extensions(state: &SessionState, rows: &mut Rows) {
    for (name, version, comment) in EXTENSIONS {
        let installed = state.schema.extension(name).map(|_| version);
        rows.add()
            .set("name", name)
            .set("default_version", version)
            .set("installed_version", installed)
            .set("comment", comment);
    }
}

pub(super) fn pg_am(state: &SessionState, rows: &mut Rows) {
    let methods = INDEX_METHODS
        .into_iter()
        .filter(|(_, name)| !is_for_vectors(name) || state.schema.extension("vector").is_some());
    for (oid, name, kind) in
        [(HEAP, "heap", "t")].into_iter().chain(methods.map(|(oid, name)| (oid, name, "i")))
    {
        rows.add().set("oid", oid).set("amname", name).set("amhandler", 0).set("amtype", kind);
    }
}

pub(super) fn pg_language(_: &SessionState, rows: &mut Rows) {
    rows.add().set("oid", 12).set("lanname", "internal");
    for (oid, name) in LANGUAGES {
        rows.add()
            .set("oid", oid)
            .set("lanname", name)
            .set("lanpltrusted", true)
            .set("lanispl", name == "plpgsql");
    }
}

pub(super) fn pg_opclass(state: &SessionState, rows: &mut Rows) {
    for class in OPERATOR_CLASSES {
        let Some(namespace) = class.extension().map_or(Some(PG_CATALOG), |name| state.schema.extension(name))
        else {
            continue;
        };
        rows.add()
            .set("oid", class.oid)
            .set("opcmethod", method_oid(Some(class.method)))
            .set("opcname", class.name)
            .set("opcnamespace", namespace)
            .set("opcfamily", class.family)
            .set("opcintype", class.input)
            .set("opcdefault", class.is_default);
    }
}

pub(super) fn pg_range(_: &SessionState, rows: &mut Rows) {
    for [subtype, range, multirange] in RANGE_TYPES {
        rows.add()
            .set("rngtypid", range.oid())
            .set("rngsubtype", subtype.oid())
            .set("rngmultitypid", multirange.oid())
            .set("rngcollation", 0)
            .set("rngsubopc", find_class("btree", None, subtype).map(|class| class.oid))
            .set("rngcanonical", 0)
            .set("rngsubdiff", 0);
    }
}

pub(super) fn pg_ts_config(_: &SessionState, rows: &mut Rows) {
    for config in SearchConfig::all() {
        rows.add()
            .set("oid", config.oid())
            .set("cfgname", config.name())
            .set("cfgnamespace", PG_CATALOG)
            .set("cfgowner", OWNER)
            .set("cfgparser", 0);
    }
}

pub(super) fn pg_collation(state: &SessionState, rows: &mut Rows) {
    for (namespace, name, collation) in state.schema.collations() {
        let mut row = rows.add();
        row.set("oid", collation.oid()).set("collname", name).set("collnamespace", namespace);
        match collation.libc_locale() {
            Some(locale) => {
                row.set("collprovider", "c").set("collcollate", &*locale).set("collctype", &*locale)
            }
            None => row.set("collprovider", "i").set("colliculocale", collation.locale()),
        };
    }
    for collation in Collation::all() {
        let (mut row, name) = (rows.add(), collation.name());
        row.set("oid", collation.oid()).set("collname", name.as_str());
        let locale = if name == "POSIX" { "POSIX" } else { "C" };
        match collation.language_tag() {
            Some(tag) => row.set("collprovider", "i").set("colliculocale", tag),
            None if collation == Collation::default() => row.set("collprovider", "d"),
            None => row.set("collprovider", "c").set("collcollate", locale).set("collctype", locale),
        };
    }
}

pub(super) fn pg_timezone_names(state: &SessionState, rows: &mut Rows) {
    let now = state.transaction_time;
    for zone in SessionZone::all() {
        let offset = Interval {
            micros: i64::from(zone.offset_seconds(now)) * MICROS_PER_SECOND,
            ..Interval::default()
        };
        let mut row = rows.add();
        row.set("name", zone.name()).set("abbrev", zone.abbreviation(now));
        row.set("utc_offset", offset).set("is_dst", zone.is_daylight_time(now));
    }
}

pub(super) fn pg_tablespace(_: &SessionState, rows: &mut Rows) {
    rows.add().set("oid", 1663).set("spcname", "pg_default");
}

pub(super) fn pg_settings(state: &SessionState, rows: &mut Rows) {
    for (definition, value, initial) in state.variables.stored_values() {
        let mut row = rows.add();
        row.set("name", definition.name).set("setting", value).set("unit", definition.unit());
        row.set("short_desc", definition.description)
            .set("boot_val", definition.default)
            .set("reset_val", initial);
        row.set("context", if definition.domain == Domain::Constant { "internal" } else { "user" });
        match definition.domain {
            Domain::Bool | Domain::DefaultBool => row.set("vartype", "bool"),
            Domain::Milliseconds | Domain::Kilobytes | Domain::Pages | Domain::FloatDigits => {
                row.set("vartype", "integer")
            }
            Domain::Words(words, _) => row
                .set("vartype", "enum")
                .set("enumvals", Datum::array(words.iter().copied().map(Datum::from).collect())),
            _ => row.set("vartype", "string"),
        };
    }
}
