//! Computes the relations of `pg_catalog` that describe the objects of the database.

use std::collections::BTreeSet;

use sql_types::{Datum, SqlType};

use super::{
    comments::comments,
    definitions::{Constraint, Rule, action_names, constraints, default_text, domain_checks, index_text},
    layouts::{LAYOUTS, Row, Rows, column_number},
    partitions::bound_text,
    roles::VisibleRoles,
    session_state::SessionState,
    stored_rows::StoredFacts,
    type_facts::{collation, collation_of_column, named_collation, operator_class, storage},
};
use crate::{
    interruption::RunResult,
    operator_classes::INDEX_METHODS,
    schema::{
        Column, ColumnDefault, DatabaseSchema, Deferral, INFORMATION_SCHEMA, IndexKind, IndexedColumn,
        Namespace, PG_CATALOG, Sequence, Table, TypeKind, UserType, is_temporary, row_type_of,
    },
};

/// Identifies `heap`, the access method of tables, in `pg_am`.
pub(super) const HEAP: u32 = 2;

/// First OID in `pg_attrdef`.
const FIRST_DEFAULT_OID: u32 = 1_500_000_000;

/// Lists the OIDs of all namespaces.
pub(super) fn namespaces(schema: &DatabaseSchema) -> impl Iterator<Item = u32> {
    [PG_CATALOG, INFORMATION_SCHEMA].into_iter().chain(schema.namespaces.keys().copied())
}

/// Returns the tables with triggers, and those at either end of a foreign key. PostgreSQL gives these triggers, and psql looks for
/// foreign keys only in tables with triggers.
fn tables_with_triggers(schema: &DatabaseSchema) -> BTreeSet<u32> {
    let tables = schema.tables.values();
    let own = tables.clone().filter(|table| !table.triggers.is_empty()).map(|table| table.oid);
    tables
        .flat_map(|table| table.foreign_keys.iter().flat_map(|key| [table.oid, key.parent]))
        .chain(own)
        .collect()
}

/// Returns the OID of an index method, by default that of `btree`.
pub(super) fn method_oid(method: Option<&str>) -> u32 {
    INDEX_METHODS.into_iter().find(|(_, name)| Some(*name) == method).unwrap_or(INDEX_METHODS[0]).0
}

fn column_numbers(table: &Table, positions: &[usize]) -> Datum {
    Datum::array(positions.iter().map(|position| table.column_number(*position).into()).collect())
}

pub(super) fn pg_namespace(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for oid in namespaces(&state.schema) {
        let mut row = rows.add();
        row.set("oid", oid).set("nspname", state.schema.namespace_name(oid));
        if let Some(Namespace { access, .. }) = state.schema.namespaces.get(&oid).map(AsRef::as_ref) {
            row.set("nspowner", roles.owner(access).0).set("nspacl", roles.access_list(access));
        }
    }
}

fn add_class<'a>(
    rows: &'a mut Rows,
    oid: u32,
    namespace: u32,
    name: &str,
    kind: &str,
    columns: usize,
) -> Row<'a> {
    let mut row = rows.add();
    row.set("oid", oid).set("relname", name).set("relnamespace", namespace);
    row.set("relkind", kind)
        .set("relnatts", columns as i64)
        .set("relpersistence", if is_temporary(oid) { "t" } else { "p" });
    row
}

pub(super) fn pg_class(state: &SessionState, facts: &dyn StoredFacts, rows: &mut Rows) -> RunResult<()> {
    let roles = VisibleRoles::new(state);
    let with_triggers = tables_with_triggers(&state.schema);
    for table in state.schema.tables.values() {
        let counts = (!table.is_view()).then(|| facts.counts(table)).transpose()?;
        let estimate = counts
            .filter(|counts| counts.summary_time_us.is_some())
            .map_or(-1.0, |counts| counts.rows.max(0.0));
        let (kind, method, identity) = match table.query {
            None if table.partitioning.is_some() => ("p", 0, "d"),
            None => ("r", HEAP, "d"),
            Some(_) if table.is_view() => ("v", 0, "n"),
            Some(_) => ("m", HEAP, "d"),
        };
        let options =
            [("security_barrier=true", table.is_barrier), ("security_invoker=true", table.is_invoker)];
        let options = Vec::from_iter(
            options.into_iter().filter(|(_, is_set)| *is_set).map(|(text, _)| Datum::from(text)),
        );
        let owner = roles.owner(&table.access).0;
        add_class(rows, table.oid, table.namespace, &table.name, kind, table.columns.len())
            .set("relam", method)
            .set("reltype", row_type_of(table.oid).oid())
            .set("reltuples", f64::from(estimate as f32))
            .set("relhasrules", table.query.is_some())
            .set("relispopulated", table.is_populated != Some(false))
            .set("relrowsecurity", table.row_security.is_enabled)
            .set("relforcerowsecurity", table.row_security.is_forced)
            .set("relhasindex", !table.indexes.is_empty())
            .set("relchecks", table.checks.len() as i64)
            .set("relhastriggers", with_triggers.contains(&table.oid))
            .set("relowner", owner)
            .set("relacl", roles.access_list(&table.access))
            .set("reloptions", (!options.is_empty()).then(|| Datum::array(options)))
            .set("relhassubclass", table.partitions().next().is_some())
            .set("relispartition", table.partition_of.is_some())
            .set("relpartbound", bound_text(state, table))
            .set("relreplident", identity);
        for index in &table.indexes {
            add_class(
                rows,
                index.oid,
                table.namespace,
                &index.name,
                if table.partitioning.is_some() { "I" } else { "i" },
                index.columns.len() + index.included.len(),
            )
            .set("relowner", owner)
            .set("relispartition", table.original_of(index.oid).is_some())
            .set("relam", method_oid(index.method.as_deref()));
        }
    }
    for sequence in state.schema.sequences.values() {
        add_class(rows, sequence.oid, sequence.namespace, &sequence.name, "S", 0)
            .set("relowner", roles.owner(&sequence.access).0)
            .set("relacl", roles.access_list(&sequence.access));
    }
    for (found, attributes) in composite_types(&state.schema) {
        add_class(rows, found.oid, found.namespace, &found.name, "c", attributes.len())
            .set("reltype", found.sql_type().oid())
            .set("relowner", roles.owner(&found.access).0);
    }
    for layout in LAYOUTS.iter() {
        let (kind, method) = if layout.is_view { ("v", 0) } else { ("r", HEAP) };
        add_class(rows, layout.oid, layout.namespace, layout.name, kind, layout.columns.len())
            .set("reltype", layout.oid)
            .set("relam", method);
    }
    Ok(())
}

fn add_attribute<'a>(
    rows: &'a mut Rows,
    relation: u32,
    position: usize,
    name: &str,
    sql_type: SqlType,
) -> Row<'a> {
    let (is_by_value, alignment, strategy) = storage(sql_type);
    let mut row = rows.add();
    row.set("attrelid", relation).set("attname", name).set("attnum", column_number(position));
    row.set("atttypid", sql_type.oid())
        .set("attlen", sql_type.length())
        .set("attcollation", collation(sql_type));
    row.set("attndims", i32::from(sql_type.is_array));
    row.set("attbyval", is_by_value).set("attalign", alignment).set("attstorage", strategy);
    row
}

fn add_column<'a>(rows: &'a mut Rows, relation: u32, position: usize, column: &Column) -> Row<'a> {
    let (mut row, (shown, modifier)) =
        (add_attribute(rows, relation, position, &column.name, column.sql_type), column.declared().shown());
    row.set("atttypid", shown.oid())
        .set("atttypmod", modifier)
        .set("attcollation", collation_of_column(column));
    row
}

pub(super) fn composite_types(schema: &DatabaseSchema) -> impl Iterator<Item = (&UserType, &[Column])> {
    schema.types.values().filter_map(|found| {
        if let TypeKind::Composite(attributes) = &found.kind {
            Some((&**found, &attributes[..]))
        } else {
            None
        }
    })
}

pub(super) fn pg_attribute(state: &SessionState, rows: &mut Rows) {
    for (found, attributes) in composite_types(&state.schema) {
        attributes
            .iter()
            .enumerate()
            .for_each(|(position, column)| _ = add_column(rows, found.oid, position, column));
    }
    for table in state.schema.tables.values() {
        for place in 0..table.columns.len() {
            let column = &table.columns[*table.column_order.get(place).unwrap_or(&place)];
            let mut row = add_column(rows, table.oid, place, column);
            if column.is_dropped {
                row.set("atttypid", 0).set("attstattarget", 0).set("attisdropped", true);
                continue;
            }
            row.set("attnotnull", column.is_not_null).set("atthasmissing", column.missing_value.is_some());
            row.set("attislocal", table.partition_of.is_none())
                .set("attinhcount", i32::from(table.partition_of.is_some()));
            match column.default {
                ColumnDefault::Null => &mut row,
                ColumnDefault::Expression(_) | ColumnDefault::Sequence(_) => row.set("atthasdef", true),
                ColumnDefault::Generated(_) => row.set("atthasdef", true).set("attgenerated", "s"),
                ColumnDefault::Identity { is_always, .. } => {
                    row.set("attidentity", if is_always { "a" } else { "d" })
                }
            };
        }
        for index in &table.indexes {
            let keys = index.declared_columns().map(|key| (key.position(), key.sql_type(table)));
            let included =
                index.included.iter().map(|position| (Some(*position), table.columns[*position].sql_type));
            for (place, (position, sql_type)) in keys.chain(included).enumerate() {
                let column = position.map(|position| &table.columns[position]);
                add_attribute(rows, index.oid, place, column.map_or("expr", |column| &column.name), sql_type)
                    .set("atttypmod", column.map_or(-1, |column| column.modifier))
                    .set("attcollation", column.map_or(collation(sql_type), collation_of_column));
            }
        }
    }
    for layout in LAYOUTS.iter() {
        for (position, (name, sql_type)) in layout.columns.iter().enumerate() {
            add_attribute(rows, layout.oid, position, name, *sql_type);
        }
    }
}

/// Lists the columns that have a row in `pg_attrdef`, each with the OID of that row. These OIDs change with the schema.
pub(super) fn defaults(schema: &DatabaseSchema) -> impl Iterator<Item = (u32, &Table, usize)> {
    let columns = schema
        .tables
        .values()
        .flat_map(|table| table.live_columns().map(move |(position, _)| (&**table, position)));
    let has_row = |(table, position): &(&Table, usize)| {
        !matches!(table.columns[*position].default, ColumnDefault::Null | ColumnDefault::Identity { .. })
    };
    columns.filter(has_row).zip(FIRST_DEFAULT_OID..).map(|((table, position), oid)| (oid, table, position))
}

pub(super) fn pg_attrdef(state: &SessionState, rows: &mut Rows) {
    for (oid, table, position) in defaults(&state.schema) {
        let text = default_text(state, table, &table.columns[position]);
        rows.add()
            .set("oid", oid)
            .set("adrelid", table.oid)
            .set("adnum", table.column_number(position))
            .set("adbin", text);
    }
}

pub(super) fn pg_index(state: &SessionState, rows: &mut Rows) {
    for (table, index) in state.names().indexes() {
        let by_key = |fact: &dyn Fn(&IndexedColumn) -> u32| {
            Datum::vector(index.declared_columns().map(|key| fact(key).into()).collect())
        };
        let collation_of = |key: &IndexedColumn| {
            let of_column = key.position().map(|position| collation_of_column(&table.columns[position]));
            named_collation(key.collation.as_deref()).or(of_column).unwrap_or(collation(key.sql_type(table)))
        };
        let number = |position| Datum::from(table.column_number(position));
        let keys = index.declared_columns().map(|key| key.position().map_or(Datum::Int(0), number));
        let text = |stored| state.expression_text(table, stored, false);
        let expressions: Vec<String> =
            index.expressions().take(index.columns.len() - index.positions().count()).map(text).collect();
        let options = index
            .columns
            .iter()
            .map(|column| i64::from(column.is_descending) + 2 * i64::from(column.nulls_first));
        rows.add()
            .set("indexrelid", index.oid)
            .set("indrelid", table.oid)
            .set("indnatts", (index.columns.len() + index.included.len()) as i64)
            .set("indnkeyatts", index.columns.len() as i64)
            .set("indisunique", index.kind.is_unique())
            .set("indisexclusion", index.is_exclusion())
            .set("indnullsnotdistinct", index.nulls_are_equal)
            .set("indimmediate", index.deferral.is_none())
            .set("indisvalid", !index.is_building)
            .set("indisprimary", matches!(index.kind, IndexKind::PrimaryKey(_)))
            .set("indkey", Datum::vector(keys.chain(index.included.iter().copied().map(number)).collect()))
            .set("indexprs", (!expressions.is_empty()).then(|| expressions.join(", ")))
            .set("indpred", index.predicate.as_ref().map(text))
            .set("indcollation", by_key(&collation_of))
            .set(
                "indclass",
                by_key(&|key| operator_class(index, key.sql_type(table), key.operator_class.as_deref())),
            )
            .set("indoption", Datum::vector(options.map(Datum::Int).collect()));
    }
}

/// Returns the OID of the partitioned table's constraint of which this one is a copy.
fn original_constraint(
    schema: &DatabaseSchema,
    Constraint { oid, table, rule, .. }: Constraint<'_>,
) -> Option<u32> {
    let (Rule::PrimaryKey(index) | Rule::Unique(index)) = rule else { return table.original_of(oid) };
    schema.parent_of(table)?.index(table.original_of(index.oid)?)?.kind.constraint()
}

pub(super) fn pg_constraint(state: &SessionState, rows: &mut Rows) {
    for (found, domain, check) in domain_checks(&state.schema) {
        let mut row = rows.add();
        row.set("oid", check.oid)
            .set("conname", check.name.as_str())
            .set("connamespace", found.namespace)
            .set("contype", "c");
        row.set("conrelid", 0)
            .set("contypid", found.oid)
            .set("convalidated", !check.is_not_valid)
            .set("connoinherit", false);
        row.set("confupdtype", " ")
            .set("confdeltype", " ")
            .set("confmatchtype", " ")
            .set("conbin", state.expression_text(&domain.table(), &check.expression, false));
    }
    for constraint in constraints(state.names()) {
        let positions = constraint.rule.positions();
        let mut row = rows.add();
        row.set("oid", constraint.oid).set("conname", constraint.name);
        row.set("connamespace", constraint.table.namespace).set("conrelid", constraint.table.oid);
        row.set("conkey", (!positions.is_empty()).then(|| column_numbers(constraint.table, &positions)));
        row.set("convalidated", !constraint.rule.is_not_valid());
        let original = original_constraint(&state.schema, constraint);
        row.set("conislocal", original.is_none()).set("coninhcount", i32::from(original.is_some()));
        row.set("conparentid", original.filter(|_| !matches!(constraint.rule, Rule::Check(_))).unwrap_or(0));
        let deferral = constraint.rule.deferral();
        row.set("condeferrable", deferral.is_some())
            .set("condeferred", deferral == Some(Deferral::InitiallyDeferred));
        row.set("confupdtype", " ").set("confdeltype", " ").set("confmatchtype", " ");
        match constraint.rule {
            Rule::PrimaryKey(index) => row.set("contype", "p").set("conindid", index.oid),
            Rule::Unique(index) => row.set("contype", "u").set("conindid", index.oid),
            Rule::Exclusion(index) => row.set("contype", "x").set("conindid", index.oid),
            Rule::Check(check) => row
                .set("contype", "c")
                .set("connoinherit", false)
                .set("conbin", state.expression_text(constraint.table, &check.expression, false)),
            Rule::ForeignKey(key) => row
                .set("contype", "f")
                .set("conindid", key.parent_index)
                .set("confrelid", key.parent)
                .set(
                    "confkey",
                    state
                        .schema
                        .tables
                        .get(&key.parent)
                        .map(|parent| column_numbers(parent, &key.parent_columns)),
                )
                .set("confupdtype", action_names(key.on_update).0)
                .set("confdeltype", action_names(key.on_delete).0)
                .set("confmatchtype", "s"),
        };
    }
}

pub(super) fn pg_sequence(state: &SessionState, rows: &mut Rows) {
    for sequence in state.schema.sequences.values() {
        rows.add()
            .set("seqrelid", sequence.oid)
            .set("seqtypid", sequence.sql_type.oid())
            .set("seqstart", sequence.start)
            .set("seqincrement", sequence.increment)
            .set("seqmax", sequence.max)
            .set("seqmin", sequence.min)
            .set("seqcache", sequence.cache.unwrap_or(1))
            .set("seqcycle", sequence.cycles);
    }
}

/// Returns true for the sequence of an identity column.
pub(super) fn is_identity(schema: &DatabaseSchema, sequence: &Sequence) -> bool {
    let column =
        sequence.owner.and_then(|(table, position)| schema.tables.get(&table)?.columns.get(position));
    let default = column.map(|column| &column.default);
    matches!(default, Some(ColumnDefault::Identity { sequence: oid, .. }) if *oid == sequence.oid)
}

pub(super) fn pg_description(state: &SessionState, rows: &mut Rows) {
    for comment in comments(state.names()) {
        let mut row = rows.add();
        row.set("objoid", comment.oid).set("classoid", comment.class);
        row.set("objsubid", comment.column_number).set("description", comment.text);
    }
}

pub(super) fn pg_tables(state: &SessionState, rows: &mut Rows) {
    let (roles, with_triggers) = (VisibleRoles::new(state), tables_with_triggers(&state.schema));
    let tables = state.schema.tables.values().filter(|table| table.query.is_none());
    let tables =
        tables.map(|table| (table.oid, table.namespace, table.name.as_str(), !table.indexes.is_empty()));
    let layouts = LAYOUTS.iter().filter(|layout| !layout.is_view);
    for (oid, namespace, name, has_indexes) in
        tables.chain(layouts.map(|layout| (layout.oid, layout.namespace, layout.name, false)))
    {
        rows.add()
            .set("schemaname", state.schema.namespace_name(namespace))
            .set("tablename", name)
            .set(
                "tableowner",
                state.schema.tables.get(&oid).map_or(&*state.user, |table| roles.owner(&table.access).1),
            )
            .set("hasindexes", has_indexes)
            .set(
                "rowsecurity",
                state.schema.tables.get(&oid).is_some_and(|table| table.row_security.is_enabled),
            )
            .set("hastriggers", with_triggers.contains(&oid));
    }
}

pub(super) fn pg_indexes(state: &SessionState, rows: &mut Rows) {
    for (table, index) in state.names().indexes() {
        rows.add()
            .set("schemaname", state.schema.namespace_name(table.namespace))
            .set("tablename", table.name.as_str())
            .set("indexname", index.name.as_str())
            .set("indexdef", index_text(state, table, index, false));
    }
}
