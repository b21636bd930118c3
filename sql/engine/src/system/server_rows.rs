//! Computes the relations of `pg_catalog` that describe the server and the session.

use sql_types::{BaseType, Datum, SqlType};

use super::{
    layouts::Rows,
    schema_rows::{BTREE, HEAP},
    session_state::SessionState,
    type_facts::{
        ARRAY_OPERATOR_CLASS, COLLATIONS, DEFAULT_COLLATION, ENUM_OPERATOR_CLASS, OPERATOR_CLASSES,
        PATTERN_CLASSES, collation, io_functions, procedures, storage,
    },
};
use crate::variables::Domain;

pub(super) fn pg_type(state: &SessionState, rows: &mut Rows) {
    let enums = state.schema.enums.values().flat_map(|found| [found.sql_type(), found.sql_type().array()]);
    for sql_type in SqlType::all().chain(enums) {
        let (namespace, name) = state.names().type_entry(sql_type);
        let kind = match sql_type.base {
            BaseType::Unknown | BaseType::Void | BaseType::Record => "p",
            BaseType::Enum(_) if !sql_type.is_array => "e",
            _ => "b",
        };
        let (is_by_value, alignment, strategy) = storage(sql_type);
        let (_, [input, output, receive, send]) = io_functions(sql_type);
        let element = if sql_type == SqlType::NAME { Some(SqlType::CHAR) } else { sql_type.element() };
        rows.add()
            .set("oid", sql_type.oid())
            .set("typname", name)
            .set("typnamespace", namespace)
            .set("typlen", sql_type.length())
            .set("typbyval", is_by_value)
            .set("typtype", kind)
            .set("typcategory", char::from(sql_type.category()).to_string())
            .set("typispreferred", sql_type.is_preferred())
            .set("typelem", element.map_or(0, SqlType::oid))
            .set("typarray", if sql_type.is_array { 0 } else { sql_type.array().oid() })
            .set("typinput", input)
            .set("typoutput", output)
            .set("typreceive", receive)
            .set("typsend", send)
            .set("typalign", alignment)
            .set("typstorage", strategy)
            .set("typcollation", collation(sql_type));
    }
}

pub(super) fn pg_enum(state: &SessionState, rows: &mut Rows) {
    for enum_type in state.schema.enums.values() {
        for (label, number) in enum_type.labels.iter().zip(1u32..) {
            let mut row = rows.add();
            row.set("oid", label.oid).set("enumtypid", enum_type.oid);
            row.set("enumsortorder", f64::from(number)).set("enumlabel", label.text.as_str());
        }
    }
}

/// Lists only the functions that `pg_type` refers to, without their signatures.
pub(super) fn pg_proc(_: &SessionState, rows: &mut Rows) {
    for (oid, name) in procedures() {
        rows.add().set("oid", oid).set("proname", name);
    }
}

pub(super) fn pg_am(_: &SessionState, rows: &mut Rows) {
    for (oid, name, kind) in [(HEAP, "heap", "t"), (BTREE, "btree", "i")] {
        rows.add().set("oid", oid).set("amname", name).set("amhandler", 0).set("amtype", kind);
    }
}

pub(super) fn pg_opclass(_: &SessionState, rows: &mut Rows) {
    const ANY_ARRAY: u32 = 2277;
    const ANY_ENUM: u32 = 3500;
    let classes = OPERATOR_CLASSES.into_iter().chain(PATTERN_CLASSES);
    for (oid, name, family, input) in
        classes.map(|(oid, name, family, sql_type)| (oid, name, family, sql_type.oid())).chain([
            (ARRAY_OPERATOR_CLASS, "array_ops", 397, ANY_ARRAY),
            (ENUM_OPERATOR_CLASS, "enum_ops", 3522, ANY_ENUM),
        ])
    {
        rows.add()
            .set("oid", oid)
            .set("opcname", name)
            .set("opcfamily", family)
            .set("opcintype", input)
            .set("opcdefault", PATTERN_CLASSES.iter().all(|class| class.0 != oid));
    }
}

pub(super) fn pg_collation(_: &SessionState, rows: &mut Rows) {
    for (oid, name) in COLLATIONS {
        let locale = (oid != DEFAULT_COLLATION).then_some(if name == "POSIX" { name } else { "C" });
        let mut row = rows.add();
        row.set("oid", oid)
            .set("collname", name)
            .set("collprovider", if locale.is_some() { "c" } else { "d" });
        row.set("collcollate", locale).set("collctype", locale);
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
            Domain::Milliseconds | Domain::Kilobytes | Domain::FloatDigits => row.set("vartype", "integer"),
            Domain::Words(words, _) => row
                .set("vartype", "enum")
                .set("enumvals", Datum::array(words.iter().copied().map(Datum::from).collect())),
            _ => row.set("vartype", "string"),
        };
    }
}
