//! Binds `SELECT`. Its steps are, in this order: joins, groups, windows, set-returning functions, sorting,
//! `DISTINCT`, locks.

use std::ops::Range;

use kv::LockMode;
use sql_syntax::ast::{
    Distinct, Expr, ExprKind, GoogleSqlExpr, LockStrength, PolicyCommand, Query, Select, SelectItem,
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Output, Typed, collations::Derivation, error_at, expression::column_name, query::BoundQuery,
};
use crate::{
    access::Privilege,
    plan::{Call, Expand, Node, NodeKind, RowLock, Scalar, Slots, SortKey, Window, WindowCall},
};

/// Maximum number of columns of a result, as in PostgreSQL.
pub(super) const MAX_OUTPUTS: usize = 1664;

/// Names the clauses whose keys may repeat an output.
pub(super) const SORT_KEYS: &str = "ORDER BY or DISTINCT ON";

/// The bound clauses of a `SELECT` after `WHERE`.
struct Clauses {
    outputs: Vec<Output>,
    order: Vec<SortKey>,
    /// The collation and the type of each key of `order`.
    order_types: Vec<(Derivation, SqlType)>,
    /// The keys of `DISTINCT ON`.
    distinct_on: Vec<Scalar>,
    having: Option<Scalar>,
}

/// Lists the expressions that are evaluated after the groups are formed.
fn later_scalars<'a>(
    clauses: &'a mut Clauses,
    set_calls: &'a mut [(Call, Range<usize>)],
    windows: &'a mut [Window],
) -> Vec<&'a mut Scalar> {
    let mut all = Vec::from_iter(clauses.outputs.iter_mut().map(|output| &mut output.value.scalar));
    all.extend(
        clauses
            .order
            .iter_mut()
            .map(|key| &mut key.value)
            .chain(&mut clauses.distinct_on)
            .chain(&mut clauses.having),
    );
    for Window { order, calls, .. } in windows {
        all.extend(order.keys.iter_mut().map(|key| &mut key.value).chain(&mut order.frame_values));
        for (call, _) in calls {
            match call {
                WindowCall::Function(_, arguments) => all.extend(arguments),
                WindowCall::Aggregate { call, filter } => all.extend(call.arguments.iter_mut().chain(filter)),
            }
        }
    }
    all.extend(set_calls.iter_mut().flat_map(|(call, _)| &mut call.arguments));
    all
}

impl Binder<'_> {
    pub(super) fn select(&mut self, select: &Select, query: &Query) -> SqlResult<BoundQuery> {
        if let Some(table) = &select.into {
            return Err(error_at(
                SqlState::SYNTAX_ERROR,
                "SELECT ... INTO is not allowed here",
                table.position,
            ));
        }
        let (first_slot, first_reference) = (self.next_slot(), self.references.len());
        let sources = self.sources(None, &select.from)?;
        let input_slots = first_slot..self.next_slot();
        let mut node = sources.filtered(self.where_clause(select.filter.as_ref())?);
        self.check_null_filters(&input_slots, first_reference)?;

        let level = self.level();
        (level.aggregates, level.set_calls) = (Some(Vec::new()), Some(Vec::new()));
        level.windows = Some(Vec::new());
        self.define_windows(&select.windows)?;
        let mut clauses = self.clauses(select, query)?;
        let mut windows = self.level().windows.take().unwrap_or_default();
        let mut calls = self.level().set_calls.take().unwrap_or_default();
        self.level().clause = "HAVING";
        clauses.having = select.having.as_ref().map(|having| self.condition("HAVING", having)).transpose()?;
        self.level().aliases.clear();
        let aggregates = self.level().aggregates.take().unwrap_or_default();

        let expanded: Slots = calls.iter().map(|(_, slots)| slots.clone()).collect();
        let is_grouped = !aggregates.is_empty()
            || !select.group_by.is_empty()
            || clauses.having.is_some()
            || !self.level().grouping_calls.is_empty();
        if is_grouped {
            let sets = self.grouping_sets(&select.group_by, &clauses.outputs, input_slots.end, &expanded)?;
            let readers = later_scalars(&mut clauses, &mut calls, &mut windows);
            self.check_grouping(&sets, &input_slots, &readers)?;
            node = self.grouped(node, sets, aggregates, readers)?;
            node = node.filtered(clauses.having.take().map_or(Vec::new(), Scalar::into_conjuncts));
        }
        let is_plain =
            !is_grouped && windows.is_empty() && calls.is_empty() && select.distinct == Distinct::No;
        for window in windows {
            node = NodeKind::Window(Box::new(Window { input: node, ..window })).into();
        }
        // As in PostgreSQL, a sorted `DISTINCT ON` chooses its rows before they are expanded, unless a key needs those rows.
        let mut keys = clauses.order.iter().map(|key| &key.value).chain(&clauses.distinct_on);
        let is_late = !clauses.distinct_on.is_empty()
            && !query.order_by.is_empty()
            && !keys.any(|key| key.reads(&expanded));
        let (early_calls, late_calls) = if is_late { (Vec::new(), calls) } else { (calls, Vec::new()) };
        let expand = |input, calls: Vec<_>| match calls.is_empty() {
            true => input,
            false => NodeKind::Expand(Box::new(Expand { input, calls, ordinality: None })).into(),
        };
        let locks = self.row_locks(query, is_plain)?;
        locks
            .iter()
            .try_for_each(|lock| self.hide_rows(&mut node, &lock.target, &[PolicyCommand::Update]))?;
        let mut bound =
            self.sort_and_distinct(expand(node, early_calls), clauses, select.distinct == Distinct::Rows)?;
        bound.node = expand(bound.node, late_calls);
        if !locks.is_empty() {
            bound.node = NodeKind::Lock { input: Box::new(bound.node), locks }.into();
        }
        Ok(bound)
    }

    /// Returns the conditions of a `WHERE` clause, all of which must hold.
    pub(super) fn where_clause(&mut self, filter: Option<&Expr>) -> SqlResult<Vec<Scalar>> {
        self.level().clause = "WHERE";
        Ok(filter
            .map(|filter| self.condition("WHERE", filter))
            .transpose()?
            .map_or(Vec::new(), Scalar::into_conjuncts))
    }

    /// Binds the items of a select list or of `RETURNING`.
    pub(super) fn outputs(&mut self, items: &[SelectItem]) -> SqlResult<Vec<Output>> {
        let mut outputs = Vec::with_capacity(items.len());
        let is_googlesql = self.is_googlesql();
        for SelectItem { expr, alias } in items {
            let name = || {
                alias
                    .as_deref()
                    .unwrap_or_else(|| {
                        if is_googlesql { super::googlesql::implicit_name(expr) } else { column_name(expr) }
                    })
                    .to_owned()
            };
            match &expr.kind {
                ExprKind::Star(_) | ExprKind::Field { name: None, .. } => {
                    outputs.extend(self.expansion(expr)?.into_iter().flatten())
                }
                ExprKind::GoogleSql(own)
                    if let GoogleSqlExpr::Columns { row, excepted, replaced } = &**own =>
                {
                    outputs.extend(self.columns_of_star(row.as_ref(), excepted, replaced, expr.position)?)
                }
                ExprKind::Column(path) => {
                    outputs.push(Output { name: name(), ..self.column_or_local(path, expr.position)? })
                }
                _ => outputs.push(Output { name: name(), value: self.expression(expr)?, origin: (0, 0) }),
            }
            if outputs.len() > MAX_OUTPUTS {
                let message = format!("target lists can have at most {MAX_OUTPUTS} entries");
                return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
            }
        }
        Ok(outputs)
    }

    fn clauses(&mut self, select: &Select, query: &Query) -> SqlResult<Clauses> {
        let outputs = self.outputs(&select.items)?;
        if self.is_googlesql() && (select.having.is_some() || !query.order_by.is_empty()) {
            self.level().aliases.clone_from(&outputs);
        }
        self.level().clause = SORT_KEYS;
        // Each key is compared with the outputs, and with the keys of the other clauses.
        let comparisons = outputs.len() + query.order_by.len() + select.group_by.len();
        let mut key = |expr: &Expr, clause| {
            self.count_work(comparisons)?;
            let value = match self.named_output(&outputs, expr, clause)? {
                Some(position) => self.copy(&outputs[position].value)?,
                None => self.expression(expr)?,
            };
            self.require_comparable(&value).and_then(|()| self.known(value))
        };
        let (mut order, mut order_types) = (Vec::new(), Vec::new());
        for item in &query.order_by {
            let Typed { scalar: value, sql_type, collation, .. } = key(&item.expr, "ORDER BY")?;
            order_types.push((collation, sql_type));
            if select.distinct == Distinct::Rows && !outputs.iter().any(|output| output.value.scalar == value)
            {
                let message = "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
                return Err(error_at(SqlState::INVALID_COLUMN_REFERENCE, message, item.expr.position));
            }
            order.push(SortKey { value, is_descending: item.is_descending, nulls_first: item.nulls_first });
        }
        let mut distinct_on = Vec::new();
        if let Distinct::On(list) = &select.distinct {
            let keys = list.iter().map(|expr| key(expr, "DISTINCT ON")).collect::<SqlResult<Vec<_>>>()?;
            distinct_on = keys.iter().map(|key| key.scalar.clone()).collect();
            let leading = order.iter().take_while(|key| distinct_on.contains(&key.value)).count();
            let is_leading = |value: &Scalar| order[..leading].iter().any(|key| key.value == *value);
            if leading < order.len() && !distinct_on.iter().all(is_leading) {
                let message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
                return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
            }
            // PostgreSQL always sorts by all keys, and programs rely on that order.
            for Typed { scalar: value, sql_type, collation, .. } in keys {
                if order.iter().all(|key| key.value != value) {
                    order_types.push((collation, sql_type));
                    order.push(SortKey { value, is_descending: false, nulls_first: false });
                }
            }
        }
        Ok(Clauses { outputs, order, order_types, distinct_on, having: None })
    }

    fn sort_and_distinct(
        &mut self,
        mut node: Node,
        clauses: Clauses,
        is_distinct: bool,
    ) -> SqlResult<BoundQuery> {
        let Clauses { mut outputs, mut order, order_types, distinct_on: mut keys, .. } = clauses;
        if is_distinct {
            outputs.iter().try_for_each(|output| self.require_comparable(&output.value))?;
            keys = outputs.iter().map(|output| output.value.scalar.clone()).collect();
        }
        // An output that is also a key is computed once, because it may be volatile.
        let mut values = Vec::new();
        for output in outputs.iter_mut().filter(|output| !output.value.scalar.is_simple()) {
            let all_keys = order.iter_mut().map(|key| &mut key.value).chain(&mut keys);
            let same: Vec<&mut Scalar> = all_keys.filter(|key| **key == output.value.scalar).collect();
            if !same.is_empty() {
                let slot = self.allocate(1)?.start;
                same.into_iter().for_each(|key| *key = Scalar::Slot(slot));
                values.push((slot, std::mem::replace(&mut output.value.scalar, Scalar::Slot(slot))));
            }
        }
        node = node.computing(values);
        for (key, (collation, sql_type)) in order.iter_mut().zip(order_types) {
            key.value = collation.sort_key(std::mem::replace(&mut key.value, Scalar::NULL), sql_type)?;
            *key = self.with_nan_first(key.clone(), sql_type)?;
        }
        if !order.is_empty() {
            node = node.sorted(order);
        }
        if is_distinct || !keys.is_empty() {
            node = NodeKind::Distinct { input: Box::new(node), keys }.into();
        }
        Ok(BoundQuery { node, outputs })
    }

    /// Returns the locks of `FOR UPDATE` and its relatives. `is_plain` says that each result row is one joined row.
    fn row_locks(&mut self, query: &Query, is_plain: bool) -> SqlResult<Vec<RowLock>> {
        let mut locks = Vec::new();
        for clause in &query.locking {
            if !is_plain {
                return Err(SqlError::unsupported(
                    "FOR UPDATE with DISTINCT, groups, windows or set-returning functions",
                ));
            }
            let relations = &self.level().names.relations;
            if let Some(name) =
                clause.tables.iter().find(|name| relations.iter().all(|other| other.name != **name))
            {
                let message = format!("relation \"{name}\" in FOR UPDATE clause not found in FROM clause");
                return Err(SqlError::new(SqlState::UNDEFINED_TABLE, message));
            }
            let mode = match clause.strength {
                LockStrength::KeyShare => LockMode::KeyShare,
                LockStrength::Share => LockMode::Share,
                LockStrength::NoKeyUpdate => LockMode::NoKeyUpdate,
                LockStrength::Update => LockMode::Update,
            };
            for relation in
                relations.iter().filter(|r| clause.tables.is_empty() || clause.tables.contains(&r.name))
            {
                let Some(target) = relation.table.clone() else {
                    let feature = format!("FOR UPDATE of \"{}\", which is not a table,", relation.name);
                    return Err(
                        SqlError::unsupported(feature).with_hint("Name the tables with FOR UPDATE OF.")
                    );
                };
                if relation.witness.is_some() {
                    let message = "FOR UPDATE cannot be applied to the nullable side of an outer join";
                    return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
                } else if target.table.is_materialized_view() {
                    let message = format!("cannot lock rows in materialized view \"{}\"", target.table.name);
                    return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
                }
                locks.push(RowLock { target, mode, wait: clause.wait });
            }
        }
        for lock in &locks {
            self.layout.accesses.push((lock.target.table.clone(), Privilege::Update));
            let partitions = self.state.schema.descendants(&lock.target.table).into_iter();
            self.layout.locked_tables.extend(partitions.chain([&lock.target.table]).map(|table| table.oid));
        }
        Ok(locks)
    }
}
