//! Resolves the items of a `FROM` clause, and makes their columns visible.

use std::sync::Arc;

use sql_functions::resolve_function;
use sql_syntax::ast::{
    FromItem, Join, JoinCondition, JoinKind, PolicyCommand, QualifiedName, Query, TableAlias,
};
use sql_types::{MAX_NAME_BYTES, SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Output, Typed, bind_index,
    collations::Derivation,
    error_at,
    function_sources::FunctionItem,
    query::BoundQuery,
    scope::{CommonSource, NamedRelation, find_column, in_slots, rename_columns, table_relation},
};
use crate::{
    access::Privilege,
    etcd_table::etcd_table,
    plan::{
        self, BoundIndex, Call, Node, NodeKind, Scalar, SpecialFunction, StoredFunction, TableSlots,
        ViewAccess,
    },
    schema::{Relation, Table, undefined_relation},
    system::{SystemRelation, is_missing_relation},
    topic_table::only_inserts,
};

/// A relation that has rows.
pub(super) enum Readable {
    /// A table or a view.
    Table(Arc<Table>),
    System(&'static SystemRelation),
    /// The sequence with this OID.
    Sequence(u32),
}

pub(super) fn column_in_slot(name: &str, sql_type: SqlType, slot: usize) -> Output {
    Output { name: name.to_owned(), value: Typed::new(Scalar::Slot(slot), sql_type, 0), origin: (0, 0) }
}

impl Binder<'_> {
    /// Binds the items of a `FROM` clause, and joins them to `first`.
    pub(super) fn sources(&mut self, first: Option<Node>, items: &[FromItem]) -> SqlResult<Node> {
        let mut joined = first;
        for item in items {
            let right = self.source(item)?;
            joined = Some(match joined {
                Some(left) => left.joined(plan::JoinKind::Inner, right, Vec::new()),
                None => right,
            });
        }
        Ok(joined.unwrap_or_default())
    }

    fn source(&mut self, item: &FromItem) -> SqlResult<Node> {
        self.stack.check()?;
        match item {
            FromItem::Table { name, alias, .. } if let Some(array) = self.array_in_from(name) => {
                self.array_source(&array, alias.as_ref().map_or(&name.name, |alias| &alias.name), None)
            }
            FromItem::Function { call, alias: Some(alias), .. } if self.is_googlesql() => {
                self.array_source(&call.arguments[0], &alias.name, alias.columns.first())
            }
            FromItem::Table { name, alias, forced_index } => {
                let node = self.named_source(name, alias.as_ref())?;
                forced_index.iter().try_for_each(|index| self.check_forced_index(&node, index))?;
                Ok(node)
            }
            FromItem::Subquery { query, alias, is_lateral } => {
                self.subquery_source(query, alias, *is_lateral)
            }
            FromItem::Function { call, alias, with_ordinality } => self.function_source(
                call,
                FunctionItem {
                    name: &call.name.name,
                    alias: alias.as_ref(),
                    position: call.name.position,
                    has_ordinality: *with_ordinality,
                },
            ),
            FromItem::Join(join) => self.join_source(join),
        }
    }

    pub(super) fn readable(&self, name: &QualifiedName) -> SqlResult<Readable> {
        let schema = &self.state.schema;
        if schema.names_topic(name) {
            return Err(only_inserts().at(name.position));
        } else if schema.names_etcd(name) && self.notes.is_some() {
            return Err(SqlError::unsupported("etcd.kv in a view").at(name.position));
        } else if schema.names_etcd(name) {
            return Ok(Readable::Table(Arc::new(etcd_table())));
        }
        for namespace in schema.namespaces_for(name, self.state.search_path()) {
            if let Some(relation) = self.system_relation(namespace, &name.name) {
                return Ok(Readable::System(relation));
            }
            // The parser has left the name whole if it might have been that of a topic.
            let kept = if self.is_googlesql() {
                name.name.len()
            } else {
                name.name.floor_char_boundary(MAX_NAME_BYTES)
            };
            match schema.relation_in(namespace, &name.name[..kept]) {
                Some(Relation::Table(table))
                    if table.change_stream.is_some() && !self.state.rights.is_node() =>
                {
                    return Err(error_at(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is a change stream", name.name),
                        name.position,
                    ));
                }
                Some(Relation::Table(table)) if name.is_only && table.partitioning.is_some() => {
                    // A partitioned table has no rows of its own.
                    let mut own = Table::clone(table);
                    own.partitioning.iter_mut().for_each(|partitioning| partitioning.partitions.clear());
                    return Ok(Readable::Table(Arc::new(own)));
                }
                Some(Relation::Table(table) | Relation::View(table)) => {
                    return Ok(Readable::Table(table.clone()));
                }
                Some(Relation::Index(..)) => {
                    let message = format!("\"{}\" is an index", name.name);
                    return Err(error_at(SqlState::WRONG_OBJECT_TYPE, message, name.position));
                }
                Some(Relation::Sequence(_)) if self.notes.is_some() || self.is_googlesql() => {
                    return Err(
                        SqlError::unsupported("a sequence as a table in this place").at(name.position)
                    );
                }
                Some(Relation::Sequence(sequence)) => return Ok(Readable::Sequence(sequence.oid)),
                None if is_missing_relation(namespace, &name.name) => {
                    return Err(
                        SqlError::unsupported(format!("the system relation {}", name.name)).at(name.position)
                    );
                }
                None => {}
            }
        }
        if self.is_googlesql() {
            // Programs look for these words of Spanner.
            return Err(error_at(
                SqlState::UNDEFINED_TABLE,
                format!("Table not found: {}", name.name),
                name.position,
            ));
        }
        Err(undefined_relation(name))
    }

    /// Allocates the slots of a table, and returns its columns under the name `alias`.
    pub(super) fn table_slots(
        &mut self,
        table: Arc<Table>,
        alias: &str,
    ) -> SqlResult<(TableSlots, NamedRelation)> {
        let first_slot =
            self.allocate(table.columns.len() + 1 + usize::from(table.partitioning.is_some()))?.start;
        self.note_commit_timestamp_slots(&table, first_slot);
        let hidden = table.live_columns().filter(|(_, column)| column.is_hidden);
        self.hidden_slots.extend(hidden.map(|(position, _)| first_slot + position));
        let relation = table_relation(self.state, &table, alias, first_slot);
        let target = TableSlots { table, first_slot };
        Ok((target.clone(), NamedRelation { oid: Some(target.table.oid), table: Some(target), ..relation }))
    }

    /// Returns a scan of a whole table, which knows the expressions of the table's indexes.
    pub(super) fn scan(&mut self, target: TableSlots) -> SqlResult<Node> {
        if target.table.partitioning.is_some() {
            return self.scan_partitions(&target);
        }
        let indexes = target
            .table
            .indexes
            .iter()
            .map(|index| bind_index(self.state, &target.table, index, target.first_slot));
        let indexes: Arc<[BoundIndex]> = indexes.collect::<SqlResult<_>>()?;
        self.count_work(
            indexes
                .iter()
                .flat_map(|index| index.keys.iter().chain(&index.predicate))
                .map(Scalar::size)
                .sum(),
        )?;
        Ok(Node::scan(target, indexes))
    }

    /// Makes the item of `FROM` at this position visible. `oid` is that of a table, a view or a system relation.
    pub(super) fn add_aliased(
        &mut self,
        mut relation: NamedRelation,
        alias: Option<&TableAlias>,
        (position, oid): (usize, Option<u32>),
    ) -> SqlResult<()> {
        // The stored form of a query has no aliases for the columns of such a relation.
        let own_columns = oid.filter(|_| self.notes.is_some()).map(|_| relation.columns.clone());
        if let Some(alias) = alias {
            rename_columns(&mut relation.columns, &alias.name, &alias.columns)?;
            (relation.name, relation.namespace) = (alias.name.clone(), None);
        }
        relation.position = position;
        if let Some(notes) = &mut self.notes {
            notes.add_relation(&relation, oid, own_columns.as_ref().unwrap_or(&relation.columns));
        }
        self.add_relation(relation)
    }

    /// Gives the outputs of a query slots of their own, and returns them as the columns of a relation.
    fn query_relation(&mut self, bound: BoundQuery, name: &str) -> SqlResult<(Node, NamedRelation)> {
        let slots = self.allocate(bound.outputs.len())?;
        let relation = NamedRelation::new(name, in_slots(&bound.outputs, slots.start));
        let values = slots.zip(bound.outputs.into_iter().map(|output| output.value.scalar));
        Ok((bound.node.computing(values.collect()), relation))
    }

    fn named_source(&mut self, name: &QualifiedName, alias: Option<&TableAlias>) -> SqlResult<Node> {
        let first_slot = self.next_slot();
        if let Some(common) = self.common_table(&name.name).filter(|_| name.schema.is_none()) {
            let (columns, outer_slots) = (in_slots(&common.columns, first_slot), common.outer_slots.clone());
            let (source, slots) = (common.source, self.allocate(columns.len())?);
            self.references.extend(&outer_slots);
            let kind = match source {
                CommonSource::Subplan(subplan) => {
                    let read = &mut self.layout.subplans[subplan];
                    read.readers += 1;
                    NodeKind::Common {
                        subplan,
                        slots,
                        outer_slots,
                        is_volatile: read.is_correlated && read.is_fixed,
                    }
                }
                CommonSource::Working(marker) => NodeKind::Working { marker, slots },
                CommonSource::Nothing => {
                    let message = format!("WITH query \"{}\" does not have a RETURNING clause", name.name);
                    return Err(error_at(SqlState::FEATURE_NOT_SUPPORTED, message, name.position));
                }
            };
            self.add_aliased(NamedRelation::new(&name.name, columns), alias, (name.position, None))?;
            return Ok(kind.into());
        }
        if let Some(locals) = self.locals.filter(|_| name.schema.is_none())
            && let Some((_, variable)) = locals.tables.iter().find(|(own, _)| *own == name.name)
        {
            let rows = self.local(locals, *variable, name.position)?;
            let call = Call {
                function: resolve_function("unnest", &[rows.sql_type])?,
                arguments: vec![rows.scalar],
            };
            let item =
                FunctionItem { name: &name.name, alias, position: name.position, has_ordinality: false };
            return self.set_source(vec![(call, -1)], &name.name, item);
        }
        let (oid, node, relation) = match self.readable(name)? {
            Readable::Table(table) => {
                let (node, relation) = if table.is_view() {
                    let (node, relation) =
                        self.view(&table).and_then(|bound| self.query_relation(bound, &name.name))?;
                    let namespace = Some(self.state.schema.namespace_name(table.namespace).to_owned());
                    (node, NamedRelation { namespace, ..relation })
                } else {
                    if table.is_populated == Some(false) && !self.is_defining {
                        return Err(SqlError::new(
                            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                            format!("materialized view \"{}\" has not been populated", table.name),
                        )
                        .with_hint("Use the REFRESH MATERIALIZED VIEW command."));
                    }
                    let (target, relation) = self.table_slots(table.clone(), &name.name)?;
                    let mut node = self.scan(target.clone())?;
                    self.hide_rows(&mut node, &target, &[PolicyCommand::Select])?;
                    (node, relation)
                };
                let (oid, privilege, slots) = (table.oid, Privilege::Select, first_slot..self.next_slot());
                let owner = self.view_owner();
                self.layout.accesses.extend(owner.is_none().then(|| (table.clone(), privilege)));
                if !self.views.is_empty() && (owner.is_some() || !table.is_etcd()) {
                    self.layout.view_accesses.push(ViewAccess { owner, table, privilege, slots });
                }
                (oid, node, relation)
            }
            Readable::Sequence(oid) => {
                let slots = self.allocate(3)?;
                let call = |function| {
                    Scalar::Special(SpecialFunction::Stored(function), vec![Scalar::Constant(oid.into())])
                };
                let is_called = Scalar::IsNull(Box::new(call(StoredFunction::LastValue))).negated();
                let rows = vec![vec![call(StoredFunction::Position), Scalar::Constant(0.into()), is_called]];
                let columns =
                    [("last_value", SqlType::INT8), ("log_cnt", SqlType::INT8), ("is_called", SqlType::BOOL)];
                let columns = columns
                    .into_iter()
                    .zip(slots.clone())
                    .map(|((name, sql_type), slot)| column_in_slot(name, sql_type, slot));
                (
                    oid,
                    NodeKind::Values { rows, slots }.into(),
                    NamedRelation::new(&name.name, columns.collect()),
                )
            }
            Readable::System(relation) => {
                let slots = self.allocate(relation.columns.len())?;
                let columns = relation.columns.iter().zip(slots.clone());
                let columns = columns.map(|((name, sql_type), slot)| column_in_slot(name, *sql_type, slot));
                let namespace = Some(self.state.schema.namespace_name(relation.namespace).to_owned());
                let named = NamedRelation {
                    namespace,
                    oid: Some(relation.oid).filter(|_| !relation.is_view()),
                    ..NamedRelation::new(&name.name, columns.collect())
                };
                (relation.oid, NodeKind::System { relation, slots }.into(), named)
            }
        };
        self.add_aliased(relation, alias, (name.position, Some(oid)))?;
        Ok(node)
    }

    fn subquery_source(&mut self, query: &Query, alias: &TableAlias, is_lateral: bool) -> SqlResult<Node> {
        self.level().is_hidden = !is_lateral;
        let bound = self.query(query).and_then(|bound| self.with_known_types(bound))?;
        self.level().is_hidden = false;
        let (node, relation) = self.query_relation(bound, &alias.name)?;
        self.add_aliased(relation, Some(alias), (alias.position, None)).map(|()| node)
    }

    fn join_source(&mut self, join: &Join) -> SqlResult<Node> {
        let counts =
            |binder: &mut Self| (binder.level().names.relations.len(), binder.level().names.columns.len());
        let before = counts(self);
        let (first_slot, left) = (self.next_slot(), self.source(&join.left)?);
        let middle = counts(self);
        let (right, outer_slots) = self.with_outer_slots(|binder| binder.source(&join.right))?;
        let (keeps_left, keeps_right) = match join.kind {
            JoinKind::Inner => (false, false),
            JoinKind::Left => (true, false),
            JoinKind::Right => (false, true),
            JoinKind::Full => (true, true),
        };
        if keeps_right && outer_slots.iter().any(|slot| *slot >= first_slot) {
            let message = "the combining JOIN type must be INNER or LEFT for a LATERAL reference";
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
        }
        let end = counts(self).0;
        let left = if keeps_right { self.nullable_side(left, before.0..middle.0)? } else { left };
        let right = if keeps_left { self.nullable_side(right, middle.0..end)? } else { right };
        // The condition sees only the relations of this join.
        let names = &mut self.level().names;
        let earlier: (Vec<_>, Vec<_>) =
            (names.relations.drain(..before.0).collect(), names.columns.drain(..before.1).collect());
        self.level().clause = "JOIN conditions";
        let left_count = middle.1 - before.1;
        let conditions = match &join.condition {
            JoinCondition::Cross => Vec::new(),
            JoinCondition::On(condition) => self.condition("JOIN/ON", condition)?.into_conjuncts(),
            JoinCondition::Using(names) => self.merge_columns(names, left_count, join)?,
            JoinCondition::Natural => {
                let (left, right) = self.level().names.columns.split_at(left_count);
                let common = left.iter().filter(|column| right.iter().any(|other| other.name == column.name));
                let names: Vec<String> = common.map(|column| column.name.clone()).collect();
                self.merge_columns(&names, left_count, join)?
            }
        };
        let names = &mut self.level().names;
        names.relations.splice(..0, earlier.0);
        names.columns.splice(..0, earlier.1);
        Ok(match join.kind {
            JoinKind::Inner => left.joined(plan::JoinKind::Inner, right, conditions),
            JoinKind::Left => left.joined(plan::JoinKind::Left, right, conditions),
            JoinKind::Right => right.joined(plan::JoinKind::Left, left, conditions),
            JoinKind::Full => left.joined(plan::JoinKind::Full, right, conditions),
        })
    }

    /// Replaces each pair of columns of `USING` with one column, and returns the conditions of the join.
    fn merge_columns(&mut self, names: &[String], left_count: usize, join: &Join) -> SqlResult<Vec<Scalar>> {
        let mut columns = std::mem::take(&mut self.level().names.columns);
        let (mut merged, mut conditions) = (Vec::new(), Vec::new());
        for name in names {
            let mut find =
                |columns: &[Output], side: &str| match find_column(&self.state.schema, columns, name, 0)? {
                    Some(column) => Ok(self.refer_to(column.clone(), 0)?.value),
                    None => {
                        let message = format!(
                            "column \"{name}\" specified in USING clause does not exist in {side} table"
                        );
                        Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message))
                    }
                };
            let (left, right) =
                (find(&columns[..left_count], "left")?, find(&columns[left_count..], "right")?);
            let collation = match join.kind {
                JoinKind::Inner | JoinKind::Left => left.collation,
                JoinKind::Right => right.collation,
                JoinKind::Full => Derivation::of([&left, &right])?,
            };
            let (mut both, (sql_type, modifier)) =
                self.unify(vec![left.clone(), right.clone()], "JOIN/USING")?;
            if let Some(notes) = &mut self.notes {
                notes
                    .merged_columns
                    .entry(join.right.position())
                    .or_default()
                    .push([left.clone(), right.clone()]);
            }
            conditions.push(self.compare("=", left, right, 0)?);
            let scalar = match join.kind {
                JoinKind::Inner | JoinKind::Left => both.remove(0),
                JoinKind::Right => both.remove(1),
                JoinKind::Full => Scalar::Coalesce(both),
            };
            merged.push(Output {
                name: name.clone(),
                value: Typed { scalar, sql_type, modifier, collation, position: 0 },
                origin: (0, 0),
            });
        }
        columns.retain(|column| !names.iter().any(|name| self.state.schema.is_same_name(name, &column.name)));
        merged.append(&mut columns);
        self.level().names.columns = merged;
        Ok(conditions)
    }
}
