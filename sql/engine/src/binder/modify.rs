//! Binds `INSERT`, `UPDATE`, `DELETE` and `COPY FROM`.

use std::collections::BTreeMap;

use sql_syntax::ast::{
    ColumnName, ConflictAction, ConflictTarget, Delete, Expr, ExprKind, FromItem, Insert, OnConflict,
    Overriding, PolicyCommand, QualifiedName, Query, QueryBody, SelectItem, Update,
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Planned, Typed, bind_index, bind_row_expression,
    query::{BoundQuery, values_width},
    scope::{NamedRelation, table_relation},
    writable::Writable,
};
use crate::{
    access::Privilege,
    plan::{
        Action, ChangePlan, ConflictPlan, ConflictUpdate, InsertPlan, Node, NodeKind, PolicyChecks, Rows,
        Scalar, TableSlots,
    },
    results::ResultColumn,
    schema::{Column, ColumnDefault, Index, IndexKind, Table},
    system::SessionState,
};

/// The values and the columns of `RETURNING`, if the statement has this clause.
type Returning = (Option<Vec<Scalar>>, Option<Vec<ResultColumn>>);

impl Binder<'_> {
    /// Binds `RETURNING`, which is the last clause.
    fn returning(
        &mut self,
        items: &[SelectItem],
        writable: &Writable,
        target: &TableSlots,
    ) -> SqlResult<Returning> {
        self.level().clause = "RETURNING";
        let outputs = self.outputs(items)?;
        if self.reads_target(writable, target) && !target.table.is_topic() {
            self.layout.accesses.push((writable.protected().clone(), Privilege::Select));
        }
        Ok(Some(self.result_columns(outputs)?).filter(|_| !items.is_empty()).unzip())
    }

    /// Returns whether the statement so far reads the rows that it changes.
    fn reads_target(&self, writable: &Writable, target: &TableSlots) -> bool {
        // A column of a view may have a value from another table, without reading the target.
        let has_other_columns = writable
            .view
            .iter()
            .flat_map(|view| &view.columns)
            .any(|column| !column.value.scalar.reads_slots());
        has_other_columns || self.references.iter().any(|slot| target.all().contains(slot))
    }

    /// Applies the policies to the rows that a command finds, and returns the checks for those that it writes.
    fn secure(
        &mut self,
        writable: &Writable,
        target: &TableSlots,
        command: PolicyCommand,
        source: &mut Node,
    ) -> SqlResult<PolicyChecks> {
        let reads = self.reads_target(writable, target);
        self.with_policies_of(writable, |binder| {
            if command != PolicyCommand::Insert {
                binder.hide_rows(source, target, &[command, PolicyCommand::Select][..=reads.into()])?;
            }
            if command == PolicyCommand::Delete {
                Ok(PolicyChecks::default())
            } else {
                binder.policy_checks(target, command, reads)
            }
        })
    }

    /// Binds policies for the role that reads the changed table: the owner of a view, or else the client.
    fn with_policies_of(
        &mut self,
        writable: &Writable,
        bind: impl FnOnce(&mut Self) -> SqlResult<PolicyChecks>,
    ) -> SqlResult<PolicyChecks> {
        match &writable.view {
            None => bind(self),
            // No policies apply to that role.
            Some(view) if view.views.is_empty() => Ok(PolicyChecks::default()),
            Some(view) => {
                let outer = std::mem::replace(&mut self.views, view.views.clone());
                let checks = bind(self);
                self.views = outer;
                checks
            }
        }
    }

    pub(super) fn assign_column(
        &mut self,
        table: &Table,
        position: usize,
        mut value: Typed,
    ) -> SqlResult<Scalar> {
        let column = &table.columns[position];
        // An untyped literal for a key of etcd is parsed as `bytea`, as it is in WHERE.
        let is_key_literal = table.is_etcd() && position == 0 && value.sql_type == SqlType::UNKNOWN;
        if takes_text(table, column) && value.sql_type != SqlType::BYTEA && !is_key_literal {
            let at = value.position;
            let encoding = Typed::new(Scalar::Constant("UTF8".into()), SqlType::TEXT, at);
            let text = self.cast(value, (SqlType::TEXT, -1), at)?;
            value = self.function("convert_to", vec![text, encoding], at)?;
        }
        self.assign(value, (column.sql_type, column.modifier), &format!("column \"{}\"", column.name))
    }

    pub(super) fn insert(&mut self, insert: &Insert) -> SqlResult<Planned> {
        self.push_level("VALUES");
        self.with_clause(insert.with.as_ref())?;

        let action = insert.on_conflict.as_ref().map(|on_conflict| &on_conflict.action);
        let writable = match action {
            Some(ConflictAction::Update { .. }) => {
                self.writable(&insert.table, &[Privilege::Insert, Privilege::Update])?
            }
            _ => self.writable(&insert.table, &[Privilege::Insert])?,
        };
        let (table, mut positions) = (writable.table.clone(), writable.positions(&insert.columns)?);
        let mut outputs: Vec<Scalar> =
            (0..table.columns.len()).map(|at| self.default_of(&table, at)).collect();
        let node = match insert.source.as_deref() {
            None => Node::default(),
            Some(Query { with: None, body: QueryBody::Values(rows), .. })
                if let [row] = &rows[..]
                    && row.iter().any(is_expansion) =>
            {
                let mut given = Vec::new();
                for expr in row {
                    match expr.kind {
                        ExprKind::Default => given.push(None),
                        _ => given.extend(self.row_items(std::slice::from_ref(expr))?.into_iter().map(Some)),
                    }
                }
                fit_positions(&mut positions, given.len(), &insert.columns)?;
                for (position, value) in
                    positions.iter().zip(given).filter_map(|(position, value)| Some((*position, value?)))
                {
                    if accepts_value(&table, position, insert.overriding)? {
                        outputs[position] = self.assign_column(&table, position, value)?;
                    }
                }
                Node::default()
            }
            Some(Query {
                with: None,
                body: QueryBody::Values(rows),
                order_by,
                limit: None,
                offset: None,
                locking,
                ..
            }) if order_by.is_empty() && locking.is_empty() => {
                fit_positions(&mut positions, values_width(rows)?, &insert.columns)?;
                let slots = self.allocate(positions.len())?;
                positions
                    .iter()
                    .zip(slots.clone())
                    .for_each(|(position, slot)| outputs[*position] = Scalar::Slot(slot));
                let row = |row: &Vec<Expr>| self.inserted_row(&table, &positions, row, insert.overriding);
                NodeKind::Values { rows: rows.iter().map(row).collect::<SqlResult<_>>()?, slots }.into()
            }
            Some(query) => {
                let BoundQuery { node, outputs: given } = self.query(query)?;
                fit_positions(&mut positions, given.len(), &insert.columns)?;
                for (position, output) in positions.iter().zip(given) {
                    if accepts_value(&table, *position, insert.overriding)? {
                        outputs[*position] = self.assign_column(&table, *position, output.value)?;
                    }
                }
                node
            }
        };
        let target = self.add_target(&writable, insert.alias.as_deref())?;

        self.written_key_slot = Some(target.key_slot());

        let on_conflict = insert
            .on_conflict
            .as_ref()
            .map(|clause| self.on_conflict(clause, &writable, &target))
            .transpose()?;
        self.is_insert = true;
        let (returning, columns) = self.returning(&insert.returning, &writable, &target)?;
        let mut source = Rows { node, outputs };
        let checks = self.secure(&writable, &target, PolicyCommand::Insert, &mut source.node)?;
        Ok((Action::Insert(InsertPlan { target, source, on_conflict, checks, returning }), columns))
    }

    pub(super) fn inserted_row(
        &mut self,
        table: &Table,
        positions: &[usize],
        row: &[Expr],
        overriding: Option<Overriding>,
    ) -> SqlResult<Vec<Scalar>> {
        let value = |(position, expr): (&usize, &Expr)| {
            if expr.kind == ExprKind::Default || !accepts_value(table, *position, overriding)? {
                let default = self.default_of(table, *position);
                return self.count_work(default.size()).map(|()| default);
            }
            self.assigned_value(expr).and_then(|value| self.assign_column(table, *position, value))
        };
        positions.iter().zip(row).map(value).collect()
    }

    fn on_conflict(
        &mut self,
        clause: &OnConflict,
        writable: &Writable,
        target: &TableSlots,
    ) -> SqlResult<ConflictPlan> {
        if target.table.is_topic() || target.table.is_view() {
            return Err(SqlError::unsupported(
                "ON CONFLICT for a topic, or for a view with INSTEAD OF triggers",
            ));
        }
        let own_key = writable
            .view
            .as_ref()
            .zip(clause.target.as_ref())
            .map(|(view, key)| view.table_key(key))
            .transpose()?;
        // The outcome tells whether a key exists, so the privilege and the policies for reading apply.
        if clause.target.is_some() && self.state.dialect == sql_syntax::Dialect::Postgresql {
            self.references.push(target.key_slot());
        }
        let table = &target.table;
        let mut indexes = BTreeMap::from([(
            table.oid,
            conflict_indexes(self.state, table, own_key.as_ref().or(clause.target.as_ref()))?,
        )]);
        for partition in self.state.schema.descendants(table) {
            let own = match (&clause.target, self.state.schema.parent_of(partition)) {
                (Some(_), Some(parent)) => {
                    let copies = indexes[&parent.oid]
                        .iter()
                        .filter_map(|position| partition.copy_of(parent.indexes[*position].oid));
                    copies
                        .filter_map(|oid| partition.indexes.iter().position(|index| index.oid == oid))
                        .collect()
                }
                _ => conflict_indexes(self.state, partition, None)?,
            };
            indexes.insert(partition.oid, own);
        }
        let ConflictAction::Update { assignments, filter } = &clause.action else {
            return Ok(ConflictPlan { indexes, update: None });
        };
        if indexes[&table.oid].iter().any(|position| table.indexes[*position].is_exclusion()) {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                "ON CONFLICT DO UPDATE not supported with exclusion constraints",
            ));
        }
        let excluded = self.allocate(table.columns.len())?;
        let column_count = self.level().names.columns.len();
        let mut relation = table_relation(self.state, table, "excluded", excluded.start);
        if let Some(view) = &writable.view {
            relation = NamedRelation::new("excluded", view.columns_in(excluded.start));
        }
        self.add_relation(relation)?;
        if self.is_googlesql() {
            // There, a column without a qualifier is that of the table.
            self.level().names.columns.truncate(column_count);
        }
        let assignments = self.assignments(writable, target, assignments)?;
        let condition = filter.as_ref().map(|filter| self.condition("WHERE", filter)).transpose()?;
        let names = &mut self.level().names;
        names.relations.pop();
        names.columns.truncate(column_count);
        let checks = self.with_policies_of(writable, |binder| binder.conflict_checks(target))?;
        Ok(ConflictPlan {
            indexes,
            update: Some(ConflictUpdate { excluded, assignments, condition, checks }),
        })
    }

    /// Binds the step that finds the rows of an `UPDATE` or a `DELETE`.
    fn changed_rows(
        &mut self,
        name: &QualifiedName,
        privilege: Privilege,
        alias: Option<&str>,
        others: &[FromItem],
        filter: Option<&Expr>,
    ) -> SqlResult<(Writable, TableSlots, Node)> {
        let mut writable = self.writable(name, &[privilege])?;
        let target = self.add_target(&writable, alias)?;
        let rows = match &mut writable.view {
            Some(view) => std::mem::take(&mut view.source),
            None if target.table.is_view() => {
                let BoundQuery { node, outputs } = self.view(&target.table)?;
                node.computing(
                    target.columns().zip(outputs.into_iter().map(|output| output.value.scalar)).collect(),
                )
            }
            None => self.scan(target.clone())?,
        };
        let (sources, outer_slots) = self.with_outer_slots(|binder| binder.sources(Some(rows), others))?;
        if outer_slots.iter().any(|slot| target.all().contains(slot)) {
            let message = format!(
                "invalid reference to FROM-clause entry for table \"{}\"",
                alias.unwrap_or(&name.name)
            );
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
        }
        Ok((writable, target, sources.filtered(self.where_clause(filter)?)))
    }

    pub(super) fn update(&mut self, update: &Update) -> SqlResult<Planned> {
        self.push_level("FROM");
        self.with_clause(update.with.as_ref())?;
        let (writable, target, mut source) = self.changed_rows(
            &update.table,
            Privilege::Update,
            update.alias.as_deref(),
            &update.from,
            update.filter.as_ref(),
        )?;
        let assignments = self.assignments(&writable, &target, &update.assignments)?;
        self.check_constant_key(&writable.table, &assignments)?;
        self.written_key_slot = Some(target.key_slot());
        let (returning, columns) = self.returning(&update.returning, &writable, &target)?;
        let checks = self.secure(&writable, &target, PolicyCommand::Update, &mut source)?;
        Ok((
            Action::Change(ChangePlan { target, source, assignments: Some(assignments), checks, returning }),
            columns,
        ))
    }

    pub(super) fn delete(&mut self, delete: &Delete) -> SqlResult<Planned> {
        self.push_level("FROM");
        self.with_clause(delete.with.as_ref())?;
        let (writable, target, mut source) = self.changed_rows(
            &delete.table,
            Privilege::Delete,
            delete.alias.as_deref(),
            &delete.using,
            delete.filter.as_ref(),
        )?;
        let (returning, columns) = self.returning(&delete.returning, &writable, &target)?;
        let checks = self.secure(&writable, &target, PolicyCommand::Delete, &mut source)?;
        Ok((Action::Change(ChangePlan { target, source, assignments: None, checks, returning }), columns))
    }

    /// Binds `COPY FROM` as an `INSERT`. The plan's columns are those that the client sends.
    pub(super) fn copy_from(
        &mut self,
        name: &QualifiedName,
        columns: &[String],
        filter: Option<&Expr>,
    ) -> SqlResult<Planned> {
        self.push_level("COPY");
        let writable = self.writable(name, &[Privilege::Insert])?;
        if writable.view.is_some() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("cannot copy to view \"{}\"", name.name),
            ));
        }
        let table = writable.table.clone();
        let names: Vec<_> = columns
            .iter()
            .map(|column| ColumnName { name: column.clone(), position: name.position })
            .collect();
        let mut positions = writable.positions(&names)?;
        if columns.is_empty() {
            positions
                .retain(|position| !matches!(table.columns[*position].default, ColumnDefault::Generated(_)));
        }
        let mut outputs: Vec<Scalar> =
            (0..table.columns.len()).map(|at| self.default_of(&table, at)).collect();
        let slots = self.allocate(positions.len())?;
        let mut described = Vec::new();
        for (position, slot) in positions.into_iter().zip(slots.clone()) {
            accepts_value(&table, position, Some(Overriding::SystemValue))?;
            let column = &table.columns[position];
            // For `etcd.kv`, COPY FROM reads the `bytea` format that COPY TO writes.
            let is_text = table.is_topic() && takes_text(&table, column);
            let sql_type = if is_text { SqlType::TEXT } else { column.sql_type };
            outputs[position] =
                self.assign_column(&table, position, Typed::new(Scalar::Slot(slot), sql_type, 0))?;
            let modifier = column.modifier;
            described.push(ResultColumn { sql_type, modifier, ..ResultColumn::text(&column.name) });
        }
        let mut source = Rows { node: NodeKind::Input { slots }.into(), outputs };
        let target = self.add_target(&writable, None)?;
        if filter.is_some() {
            // The condition sees the whole new row, with its defaults.
            let conditions = self.where_clause(filter)?;
            if conditions.iter().any(Scalar::has_subquery) {
                let message = "cannot use subquery in COPY FROM WHERE condition";
                return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
            }
            let generated = target.table.generated_positions().map(|position| target.first_slot + position);
            if generated
                .into_iter()
                .any(|slot| conditions.iter().any(|own| own.reads(&(slot..slot + 1).into())))
            {
                let message = "generated columns are not supported in COPY FROM WHERE conditions";
                return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
            }
            let values = target.columns().zip(source.outputs).collect();
            let input = Box::new(NodeKind::Compute { input: Box::new(source.node), values }.into());
            let outputs = target.columns().map(Scalar::Slot).collect();
            source = Rows { node: NodeKind::Filter { input, conditions }.into(), outputs };
        }
        self.refuse_policies(&target, "COPY FROM")?;
        Ok((
            Action::Insert(InsertPlan {
                target,
                source,
                on_conflict: None,
                checks: PolicyChecks::default(),
                returning: None,
            }),
            Some(described),
        ))
    }
}

/// Returns whether a column is the key or the value of a topic or of etcd. In the syntax of `bytea`, the backslashes
/// of JSON would be lost.
fn takes_text(table: &Table, column: &Column) -> bool {
    (table.is_topic() || table.is_etcd()) && column.sql_type == SqlType::BYTEA
}

/// Returns whether an item of a list stands for all columns of a relation or a row.
fn is_expansion(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Star(_) | ExprKind::Field { name: None, .. })
}

/// Keeps as many target columns as there are values. Only an `INSERT` without a column list may have fewer values.
pub(super) fn fit_positions(
    positions: &mut Vec<usize>,
    values: usize,
    columns: &[ColumnName],
) -> SqlResult<()> {
    let message = if values > positions.len() {
        "INSERT has more expressions than target columns"
    } else if values < columns.len() {
        "INSERT has more target columns than expressions"
    } else {
        positions.truncate(values);
        return Ok(());
    };
    Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
}

/// Returns `true` if the column stores a given value, and `false` if the default replaces that value.
pub(super) fn accepts_value(
    table: &Table,
    position: usize,
    overriding: Option<Overriding>,
) -> SqlResult<bool> {
    let column = &table.columns[position];
    match (&column.default, overriding) {
        (ColumnDefault::Identity { .. }, Some(Overriding::UserValue)) => Ok(false),
        (ColumnDefault::Identity { is_always: true, .. }, None) | (ColumnDefault::Generated(_), _) => {
            let message = format!("cannot insert a non-DEFAULT value into column \"{}\"", column.name);
            Err(SqlError::new(SqlState::GENERATED_ALWAYS, message))
        }
        _ => Ok(true),
    }
}

/// Returns the positions of the unique indexes that `ON CONFLICT` names.
fn conflict_indexes(
    state: &SessionState,
    table: &Table,
    target: Option<&ConflictTarget>,
) -> SqlResult<Vec<usize>> {
    // All unique indexes of GoogleSQL are deferrable.
    let is_unique = |index: &Index| {
        index.is_unique() || (state.schema.database.is_googlesql && index.kind == IndexKind::Unique)
    };
    let takes_exclusions = !matches!(target, Some(ConflictTarget::Index { .. }));
    let is_usable = |index: &Index| {
        (is_unique(index) || (takes_exclusions && index.is_exclusion() && index.deferral.is_none()))
            && !index.is_building
    };
    let matching = |test: &dyn Fn(&Index) -> bool| -> Vec<usize> {
        (0..table.indexes.len())
            .filter(|at| is_usable(&table.indexes[*at]) && test(&table.indexes[*at]))
            .collect()
    };
    let (found, code, message) = match target {
        None => return Ok(matching(&|_| true)),
        Some(ConflictTarget::PrimaryKey) => return Ok(matching(&|index| index.storage.is_none())),
        Some(ConflictTarget::Constraint(name)) => (
            matching(&|index| {
                state.schema.is_same_name(&index.name, name)
                    && (index.kind != IndexKind::Unique || state.schema.database.is_googlesql)
            }),
            SqlState::UNDEFINED_OBJECT,
            format!("constraint \"{name}\" for table \"{}\" does not exist", table.name),
        ),
        Some(ConflictTarget::Index { keys, predicate }) => {
            let bind = |expr, target| {
                bind_row_expression(state, Some(table), expr, target, "index expressions")
                    .map(|bound| bound.0)
            };
            let keys: Vec<Scalar> = keys.iter().map(|key| bind(key, None)).collect::<SqlResult<_>>()?;
            let predicate =
                predicate.as_ref().map(|predicate| bind(predicate, Some((SqlType::BOOL, -1)))).transpose()?;
            let conditions = predicate.as_ref().map_or(Vec::new(), Scalar::conjuncts);
            let has_columns = |index: &Index| {
                // The target has collations, also if it names an index whose entries have none.
                bind_index(state, table, &Index { follows_collations: true, ..index.clone() }, 0).is_ok_and(
                    |own| {
                        own.keys.iter().all(|key| keys.contains(key))
                            && keys.iter().all(|key| own.keys.contains(key))
                            && own.has_all_rows_of(&conditions)
                    },
                )
            };
            let message = "there is no unique or exclusion constraint matching the ON CONFLICT specification";
            (matching(&has_columns), SqlState::INVALID_COLUMN_REFERENCE, message.to_owned())
        }
    };
    if found.is_empty() { Err(SqlError::new(code, message)) } else { Ok(found) }
}
