//! Computes the relations of `information_schema`, the catalog that the SQL standard defines.

use sql_types::{BaseType, SqlType, precision_and_scale};

use super::{
    definitions::{Constraint, Rule, action_names, constraints, default_text},
    layouts::{LAYOUTS, Row, Rows, column_number},
    roles::VisibleRoles,
    schema_rows::{is_identity, namespaces},
    session_state::SessionState,
};
use crate::schema::{Column, ColumnDefault, DeclaredType, Deferral, IndexKind, Table, is_temporary};

/// The modifier of `char` and `varchar` exceeds the length by this number.
const LENGTH_OFFSET: i32 = 4;

/// Sets the three columns that name an object: `PREFIX_catalog`, `PREFIX_schema` and `PREFIX_name`.
pub(super) fn set_name(row: &mut Row<'_>, state: &SessionState, prefix: &str, namespace: u32, name: &str) {
    row.set(&format!("{prefix}_catalog"), state.schema.database.name.as_str());
    row.set(&format!("{prefix}_schema"), state.schema.namespace_name(namespace));
    row.set(&format!("{prefix}_name"), name);
}

/// Adds a row with the name of an object, as `set_name` spells it.
pub(super) fn add_named<'a>(
    rows: &'a mut Rows,
    state: &SessionState,
    prefix: &str,
    namespace: u32,
    name: &str,
) -> Row<'a> {
    let mut row = rows.add();
    set_name(&mut row, state, prefix, namespace, name);
    row
}

/// Adds a row with the names of a constraint and of a table.
fn add_usage<'a>(
    rows: &'a mut Rows,
    state: &SessionState,
    constraint: Constraint<'_>,
    table: &Table,
) -> Row<'a> {
    let mut row = add_named(rows, state, "constraint", constraint.table.namespace, constraint.name);
    set_name(&mut row, state, "table", table.namespace, &table.name);
    row
}

/// Lists the columns that are NOT NULL, each with the name of the check constraint that represents NOT NULL.
fn not_null_checks(state: &SessionState) -> impl Iterator<Item = (&Table, &Column, String)> {
    state.schema.tables.values().flat_map(|table| {
        table.live_columns().filter(|(_, column)| column.is_not_null).map(move |(position, column)| {
            (
                &**table,
                column,
                format!("{}_{}_{}_not_null", table.namespace, table.oid, table.column_number(position)),
            )
        })
    })
}

pub(super) fn schemata(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for oid in namespaces(&state.schema) {
        rows.add()
            .set("catalog_name", state.schema.database.name.as_str())
            .set("schema_name", state.schema.namespace_name(oid))
            .set(
                "schema_owner",
                state.schema.namespaces.get(&oid).map_or(&*state.user, |own| roles.owner(&own.access).1),
            );
    }
}

fn is_insertable(table: &Table) -> bool {
    !table.is_view() || table.updatable_columns.as_ref().is_some_and(|columns| !columns.is_empty())
}

pub(super) fn tables(state: &SessionState, rows: &mut Rows) {
    for table in state.schema.tables.values().filter(|table| !table.is_materialized_view()) {
        let mut row = add_named(rows, state, "table", table.namespace, &table.name);
        let kind = if table.is_view() {
            "VIEW"
        } else if is_temporary(table.oid) {
            "LOCAL TEMPORARY"
        } else {
            "BASE TABLE"
        };
        row.set("table_type", kind).set("is_insertable_into", is_insertable(table));
    }
    for layout in LAYOUTS.iter() {
        let mut row = add_named(rows, state, "table", layout.namespace, layout.name);
        row.set("table_type", if layout.is_view { "VIEW" } else { "BASE TABLE" })
            .set("is_insertable_into", "NO");
    }
}

/// Lists the users' views.
pub(super) fn views(state: &SessionState, rows: &mut Rows) {
    for view in state.schema.tables.values().filter(|table| table.is_view()) {
        add_named(rows, state, "table", view.namespace, &view.name)
            .set("view_definition", state.view_text(view, false))
            .set("is_updatable", is_insertable(view))
            .set("is_insertable_into", is_insertable(view));
    }
}

/// Lists the columns of the users' tables and views.
pub(super) fn columns(state: &SessionState, rows: &mut Rows) {
    for table in state.schema.tables.values().filter(|table| !table.is_materialized_view()) {
        for (position, column) in table.live_columns() {
            let mut row = add_named(rows, state, "table", table.namespace, &table.name);
            row.set("column_name", column.name.as_str())
                .set("ordinal_position", table.column_number(position));
            row.set("dtd_identifier", table.column_number(position).to_string())
                .set("is_nullable", !column.is_not_null)
                .set(
                    "is_updatable",
                    !table.is_view() || table.updatable_columns.iter().flatten().any(|own| *own == position),
                );
            set_declared_type(&mut row, state, "udt", column.declared());
            if let Some((found, domain)) = state.schema.domains_from(column.domain).next() {
                set_name(&mut row, state, "domain", found.namespace, &found.name);
                row.set("is_nullable", !column.is_not_null && !domain.value.is_not_null);
            }
            set_default(&mut row, state, table, column);
            if let Some(stored) = &column.collation {
                let (namespace, name) = state.schema.name_of_collation(stored);
                set_name(&mut row, state, "collation", namespace, name);
            }
        }
    }
}

pub(super) fn domains(state: &SessionState, rows: &mut Rows) {
    for (found, domain) in state.schema.domains() {
        let mut row = add_named(rows, state, "domain", found.namespace, &found.name);
        set_declared_type(&mut row, state, "udt", domain.value.declared());
        row.set("domain_default", default_text(state, &domain.table(), &domain.value));
    }
}

/// Describes the type of the values. The columns with its name begin with `prefix`.
pub(super) fn set_declared_type(
    row: &mut Row<'_>,
    state: &SessionState,
    prefix: &str,
    declared: DeclaredType,
) {
    let (namespace, name) = state.names().type_entry(declared.sql_type);
    set_name(row, state, prefix, namespace, &name);
    set_type(row, declared.sql_type, declared.modifier);
}

pub(super) fn set_type(row: &mut Row<'_>, sql_type: SqlType, modifier: i32) {
    if sql_type.element().is_some() {
        row.set("data_type", "ARRAY");
        return;
    }
    row.set("data_type", sql_type.to_string());
    let modifier = (modifier >= 0).then_some(modifier);
    match sql_type.base {
        BaseType::Enum(_) | BaseType::Composite(_) => {
            row.set("data_type", "USER-DEFINED");
        }
        BaseType::Text | BaseType::Varchar | BaseType::Bpchar => {
            let length = modifier.map(|modifier| modifier - LENGTH_OFFSET);
            row.set("character_maximum_length", length);
            row.set("character_octet_length", length.map_or(1 << 30, |length| length.saturating_mul(4)));
        }
        BaseType::Int2 | BaseType::Int4 | BaseType::Int8 => {
            row.set("numeric_precision", sql_type.length() * 8).set("numeric_precision_radix", 2);
            row.set("numeric_scale", 0);
        }
        BaseType::Float4 | BaseType::Float8 => {
            let digits =
                if sql_type == SqlType::FLOAT4 { f32::MANTISSA_DIGITS } else { f64::MANTISSA_DIGITS };
            row.set("numeric_precision", digits).set("numeric_precision_radix", 2);
        }
        BaseType::Numeric => {
            let (precision, scale) = modifier.map(precision_and_scale).unzip();
            row.set("numeric_precision", precision)
                .set("numeric_precision_radix", 10)
                .set("numeric_scale", scale);
        }
        BaseType::Date => {
            row.set("datetime_precision", 0);
        }
        BaseType::Time | BaseType::Timestamp | BaseType::TimestampTz | BaseType::Interval => {
            row.set("datetime_precision", modifier.map_or(6, |modifier| (modifier & 0xffff).min(6)));
        }
        _ => {}
    }
}

fn set_default(row: &mut Row<'_>, state: &SessionState, table: &Table, column: &Column) {
    match &column.default {
        ColumnDefault::Generated(_) => {
            row.set("is_generated", "ALWAYS")
                .set("generation_expression", default_text(state, table, column));
        }
        ColumnDefault::Identity { sequence, is_always } => {
            row.set("is_identity", "YES")
                .set("identity_generation", if *is_always { "ALWAYS" } else { "BY DEFAULT" });
            if let Some(sequence) = state.schema.sequences.get(sequence) {
                row.set("identity_start", sequence.start.to_string())
                    .set("identity_increment", sequence.increment.to_string())
                    .set("identity_maximum", sequence.max.to_string())
                    .set("identity_minimum", sequence.min.to_string())
                    .set("identity_cycle", sequence.cycles);
            }
        }
        _ => {
            row.set("column_default", default_text(state, table, column));
        }
    }
}

pub(super) fn sequences(state: &SessionState, rows: &mut Rows) {
    for sequence in state.schema.sequences.values().filter(|sequence| !is_identity(&state.schema, sequence)) {
        add_named(rows, state, "sequence", sequence.namespace, &sequence.name)
            .set("data_type", sequence.sql_type.to_string())
            .set("numeric_precision", sequence.sql_type.length() * 8)
            .set("start_value", sequence.start.to_string())
            .set("minimum_value", sequence.min.to_string())
            .set("maximum_value", sequence.max.to_string())
            .set("increment", sequence.increment.to_string())
            .set("cycle_option", sequence.cycles);
    }
}

/// Lists the constraints of the kinds that the standard has.
fn standard_constraints(state: &SessionState) -> impl Iterator<Item = Constraint<'_>> {
    constraints(state.names()).filter(|constraint| !matches!(constraint.rule, Rule::Exclusion(_)))
}

pub(super) fn table_constraints(state: &SessionState, rows: &mut Rows) {
    for constraint in standard_constraints(state) {
        let (mut row, deferral) =
            (add_usage(rows, state, constraint, constraint.table), constraint.rule.deferral());
        row.set("constraint_type", constraint.rule.keyword())
            .set("is_deferrable", deferral.is_some())
            .set("initially_deferred", deferral == Some(Deferral::InitiallyDeferred));
        if let Rule::Unique(index) = constraint.rule {
            row.set("nulls_distinct", !index.nulls_are_equal);
        }
    }
    for (table, _, name) in not_null_checks(state) {
        let mut row = add_named(rows, state, "constraint", table.namespace, &name);
        set_name(&mut row, state, "table", table.namespace, &table.name);
        row.set("constraint_type", "CHECK");
    }
}

pub(super) fn check_constraints(state: &SessionState, rows: &mut Rows) {
    for table in state.schema.tables.values().filter(|table| !table.is_materialized_view()) {
        for check in &table.checks {
            let clause = format!("({})", state.expression_text(table, &check.expression, false));
            add_named(rows, state, "constraint", table.namespace, &check.name).set("check_clause", clause);
        }
    }
    for (table, column, name) in not_null_checks(state) {
        let clause = format!("{} IS NOT NULL", column.name);
        add_named(rows, state, "constraint", table.namespace, &name).set("check_clause", clause);
    }
}

pub(super) fn key_column_usage(state: &SessionState, rows: &mut Rows) {
    for constraint in standard_constraints(state).filter(|found| !matches!(found.rule, Rule::Check(_))) {
        for (place, position) in constraint.rule.positions().into_iter().enumerate() {
            let mut row = add_usage(rows, state, constraint, constraint.table);
            row.set("column_name", constraint.table.columns[position].name.as_str());
            row.set("ordinal_position", column_number(place));
            if let Rule::ForeignKey(key) = constraint.rule {
                let index =
                    state.schema.tables.get(&key.parent).and_then(|parent| parent.index(key.parent_index));
                let found = index
                    .and_then(|index| index.positions().position(|own| own == key.parent_columns[place]));
                row.set("position_in_unique_constraint", found.map(column_number));
            }
        }
    }
}

/// Lists the columns that each constraint uses. For a foreign key, they are those of the referenced table.
pub(super) fn constraint_column_usage(state: &SessionState, rows: &mut Rows) {
    for constraint in standard_constraints(state) {
        let (table, positions) = match constraint.rule {
            Rule::ForeignKey(key) => (key.parent, key.parent_columns.clone()),
            rule => (constraint.table.oid, rule.positions()),
        };
        let Some(table) = state.schema.tables.get(&table) else { continue };
        for position in positions {
            add_usage(rows, state, constraint, table)
                .set("column_name", table.columns[position].name.as_str());
        }
    }
}

pub(super) fn referential_constraints(state: &SessionState, rows: &mut Rows) {
    for table in state.schema.tables.values().filter(|table| !table.is_materialized_view()) {
        for key in &table.foreign_keys {
            let mut row = add_named(rows, state, "constraint", table.namespace, &key.name);
            row.set("update_rule", action_names(key.on_update).1)
                .set("delete_rule", action_names(key.on_delete).1);
            if let Some(parent) = state.schema.tables.get(&key.parent)
                && let Some(index) =
                    parent.index(key.parent_index).filter(|index| index.kind != IndexKind::Unique)
            {
                set_name(&mut row, state, "unique_constraint", parent.namespace, &index.name);
            }
        }
    }
}
