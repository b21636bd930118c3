//! Computes `pg_depend`, from which `pg_dump` learns the order of objects.

use std::collections::BTreeSet;

use sql_types::SqlType;

use super::{
    layouts::{
        PG_ATTRDEF, PG_CLASS, PG_CONSTRAINT, PG_EXTENSION, PG_NAMESPACE, PG_OPCLASS, PG_POLICY, PG_PROC,
        PG_REWRITE, PG_TRIGGER, PG_TYPE, Rows,
    },
    schema_rows::{defaults, is_identity},
    session_state::SessionState,
    stored_rows::StoredFacts,
};
use crate::{
    interruption::RunResult,
    operator_classes::OPERATOR_CLASSES,
    schema::{DatabaseSchema, Domain, Extension, Table, TypeKind, UserType, row_type_of},
    stored_expression::StoredExpression,
};

/// Names an object by the OID of its system relation, its own OID, and 1 more than the position of a column, or 0.
type Address = (u32, u32, usize);

struct Dependencies<'a> {
    schema: &'a DatabaseSchema,
    rows: &'a mut Rows,
}

impl Dependencies<'_> {
    /// Adds a row. The kind is `n` (normal), `a` (dropped automatically), `i` (an internal part) or `e` (of an extension).
    fn add(&mut self, (class, oid, number): Address, (used_class, used, used_number): Address, kind: &str) {
        let shown = |oid, number: usize| {
            let column = self.schema.tables.get(&oid).zip(number.checked_sub(1));
            column.map_or(number as i16, |(table, position)| table.column_number(position))
        };
        let mut row = self.rows.add();
        row.set("classid", class).set("objid", oid).set("objsubid", shown(oid, number)).set("deptype", kind);
        row.set("refclassid", used_class).set("refobjid", used).set("refobjsubid", shown(used, used_number));
    }

    /// Adds a normal dependency on each of these definitions.
    fn add_uses(&mut self, user: Address, oids: impl IntoIterator<Item = u32>) {
        for oid in BTreeSet::from_iter(oids) {
            if let Some(found) = self.schema.types.get(&oid) {
                self.add(user, (PG_TYPE, found.sql_type().oid(), 0), "n");
            }
            let class = match oid {
                _ if self.schema.functions.contains_key(&oid) => PG_PROC,
                _ if self.schema.namespaces.contains_key(&oid) => PG_NAMESPACE,
                _ if self.schema.tables.contains_key(&oid) || self.schema.sequences.contains_key(&oid) => {
                    PG_CLASS
                }
                _ => continue,
            };
            self.add(user, (class, oid, 0), "n");
        }
    }

    /// Adds a dependency on each of these columns, or on the whole table if there are none.
    fn add_columns(
        &mut self,
        user: Address,
        table: u32,
        positions: impl IntoIterator<Item = usize>,
        kind: &str,
    ) {
        let numbers = BTreeSet::from_iter(positions.into_iter().map(|position| position + 1));
        for number in numbers.iter().copied().chain(numbers.is_empty().then_some(0)) {
            self.add(user, (PG_CLASS, table, number), kind);
        }
    }

    fn add_array_type(&mut self, element: SqlType) {
        self.add((PG_TYPE, element.array().oid(), 0), (PG_TYPE, element.oid(), 0), "i");
    }

    fn add_type(&mut self, found: &UserType) {
        let user = (PG_TYPE, found.sql_type().oid(), 0);
        self.add_array_type(found.sql_type());
        self.add_uses(user, [found.namespace]);
        match &found.kind {
            TypeKind::Enum(_) => {}
            TypeKind::Composite(_) => {
                self.add((PG_CLASS, found.oid, 0), user, "i");
                self.add_uses(user, found.objects());
            }
            TypeKind::Domain(Domain { value, checks }) => {
                self.add_uses(user, value.default.objects().into_iter().chain(value.declared().definition()));
                for check in checks {
                    self.add((PG_CONSTRAINT, check.oid, 0), user, "a");
                    self.add_uses((PG_CONSTRAINT, check.oid, 0), check.expression.objects());
                }
            }
        }
    }

    /// Adds the members of an extension, which `pg_dump` then leaves out.
    fn add_extension(&mut self, extension: &Extension, namespace: u32) {
        let (address, name) = ((PG_EXTENSION, extension.oid, 0), Some(&*extension.name));
        self.add_uses(address, [namespace]);
        let types = SqlType::all()
            .filter(|found| found.base.extension() == name)
            .map(|found| (PG_TYPE, found.oid(), 0));
        let classes = OPERATOR_CLASSES
            .iter()
            .filter(|class| class.extension() == name)
            .map(|class| (PG_OPCLASS, class.oid, 0));
        types.chain(classes).for_each(|member| self.add(member, address, "e"));
    }

    fn add_table(&mut self, table: &Table) {
        self.add_uses((PG_CLASS, table.oid, 0), [table.namespace]);
        for (position, column) in table.live_columns() {
            self.add_uses((PG_CLASS, table.oid, position + 1), column.declared().definition());
        }
        self.add_uses(
            (PG_CLASS, table.oid, 0),
            table.partition_key().expressions().flat_map(StoredExpression::objects),
        );
        table
            .partition_of
            .iter()
            .for_each(|own| self.add((PG_CLASS, table.oid, 0), (PG_CLASS, own.parent, 0), "a"));
        self.add_array_type(row_type_of(table.oid));
        self.add((PG_TYPE, row_type_of(table.oid).oid(), 0), (PG_CLASS, table.oid, 0), "i");
        for trigger in &table.triggers {
            self.add((PG_TRIGGER, trigger.oid, 0), (PG_CLASS, table.oid, 0), "a");
            self.add_uses((PG_TRIGGER, trigger.oid, 0), trigger.objects());
        }
        for policy in &table.row_security.policies {
            self.add((PG_POLICY, policy.oid, 0), (PG_CLASS, table.oid, 0), "a");
            self.add_uses((PG_POLICY, policy.oid, 0), policy.objects());
        }
        for index in &table.indexes {
            let mut user = (PG_CLASS, index.oid, 0);
            if let Some(oid) = index.kind.constraint() {
                self.add(user, (PG_CONSTRAINT, oid, 0), "i");
                user = (PG_CONSTRAINT, oid, 0);
            }
            self.add_columns(
                user,
                table.oid,
                (0..table.columns.len()).filter(|position| index.uses(*position)),
                "a",
            );
            self.add_uses(user, index.expressions().flat_map(StoredExpression::objects));
        }
        for check in &table.checks {
            self.add_columns((PG_CONSTRAINT, check.oid, 0), table.oid, check.expression.columns(), "a");
            self.add_uses((PG_CONSTRAINT, check.oid, 0), check.expression.objects());
        }
        for key in &table.foreign_keys {
            let user = (PG_CONSTRAINT, key.oid, 0);
            self.add_columns(user, table.oid, key.columns.iter().copied(), "a");
            self.add_columns(user, key.parent, key.parent_columns.iter().copied(), "n");
            self.add(user, (PG_CLASS, key.parent_index, 0), "n");
        }
        if let Some(query) = &table.query {
            let (rule, columns) = ((PG_REWRITE, table.oid, 0), BTreeSet::from_iter(query.read_columns()));
            columns.iter().for_each(|(oid, position)| self.add(rule, (PG_CLASS, *oid, position + 1), "n"));
            let with_columns = BTreeSet::from_iter(columns.iter().map(|(oid, _)| *oid));
            self.add_uses(rule, query.objects().filter(|oid| !with_columns.contains(oid)).chain([table.oid]));
            self.add(rule, (PG_CLASS, table.oid, 0), "i");
        }
    }
}

pub(super) fn pg_depend(state: &SessionState, facts: &dyn StoredFacts, rows: &mut Rows) -> RunResult<()> {
    let schema = &*state.schema;
    let mut all = Dependencies { schema, rows };
    for table in schema.tables.values() {
        all.add_table(table);
        let keys =
            facts.grouping_keys(table).into_iter().filter_map(|oid| schema.tables.get(&oid)?.primary_key());
        for oid in keys.filter_map(|key| key.kind.constraint()) {
            all.add((PG_REWRITE, table.oid, 0), (PG_CONSTRAINT, oid, 0), "n");
        }
    }
    for (oid, table, position) in defaults(schema) {
        all.add_columns((PG_ATTRDEF, oid, 0), table.oid, [position], "a");
        all.add_uses((PG_ATTRDEF, oid, 0), table.columns[position].default.objects());
    }
    for sequence in schema.sequences.values() {
        all.add_uses((PG_CLASS, sequence.oid, 0), [sequence.namespace]);
        if let Some((table, position)) = sequence.owner {
            all.add_columns(
                (PG_CLASS, sequence.oid, 0),
                table,
                [position],
                if is_identity(schema, sequence) { "i" } else { "a" },
            );
        }
    }
    schema.types.values().for_each(|found| all.add_type(found));
    for function in schema.functions.values() {
        all.add_uses((PG_PROC, function.oid, 0), function.objects().chain([function.namespace]));
    }
    for namespace in schema.namespaces.values() {
        namespace.extensions.iter().for_each(|found| all.add_extension(found, namespace.oid));
    }
    Ok(())
}
