//! Binds queries: `WITH`, `VALUES`, set operations, `ORDER BY` and `LIMIT`.

use sql_functions::{Collation, resolve_operator};
use sql_syntax::ast::{
    self, Expr, ExprKind, Literal, Query, QueryBody, SetOperation, SetOperator, Statement, WithClause,
};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Output, Typed, check_height,
    collations::Derivation,
    error_at,
    from::column_in_slot,
    scope::{CommonSource, CommonTable, in_slots, rename_columns},
};
use crate::{
    plan::{
        Call, Combine, Comparison, JoinKind, Node, NodeKind, Recursive, Rows, Scalar, Subplan, Window,
        WindowCall, WindowFunction, WindowOrder,
    },
    results::ResultColumn,
};

/// A query whose outputs may still have the type `unknown`, so that the context can decide their types.
pub(super) struct BoundQuery {
    pub(super) node: Node,
    pub(super) outputs: Vec<Output>,
}

impl BoundQuery {
    fn into_rows(self) -> Rows {
        Rows {
            node: self.node,
            outputs: self.outputs.into_iter().map(|output| output.value.scalar).collect(),
        }
    }
}

impl Binder<'_> {
    pub(super) fn query(&mut self, query: &Query) -> SqlResult<BoundQuery> {
        self.stack.check()?;
        self.push_level("FROM");
        self.with_clause(query.with.as_ref())?;
        let bound = match &query.body {
            QueryBody::Select(select) => self.select(select, query)?,
            QueryBody::Values(rows) => {
                self.values(rows).and_then(|bound| self.order_outputs(bound, query))?
            }
            QueryBody::Change(_) => return Err(SqlError::internal("the query changes rows")),
            QueryBody::SetOperations { first, rest } => {
                let bound = self.set_operations(first, rest)?;
                self.order_outputs(bound, query)?
            }
        };
        let mut bound = self.limit(bound, query)?;
        let subplans = self.renewed_tables();
        if !subplans.is_empty() {
            bound.node = NodeKind::Renew { input: Box::new(bound.node), subplans }.into();
        }
        self.levels.pop();
        check_height(&bound.node).map(|()| bound)
    }

    /// Returns the correlated common tables of the innermost query whose readers must all get the same rows.
    fn renewed_tables(&mut self) -> Vec<usize> {
        let sources: Vec<CommonSource> =
            self.level().common_tables.iter().map(|table| table.source).collect();
        let renew = |source| {
            let CommonSource::Subplan(position) = source else { return None };
            let table = &mut self.layout.subplans[position];
            table.is_renewed = table.is_correlated && (table.is_fixed || table.readers > 1);
            table.is_renewed.then_some(position)
        };
        sources.into_iter().filter_map(renew).collect()
    }

    fn limit(&mut self, mut bound: BoundQuery, query: &Query) -> SqlResult<BoundQuery> {
        if query.limit.is_none() && query.offset.is_none() {
            return Ok(bound);
        }
        self.level().is_hidden = true;
        let mut number = |clause, expr: &Expr| {
            self.level().clause = clause;
            self.expression(expr).and_then(|value| self.argument_of(clause, value, SqlType::INT8))
        };
        let offset = query.offset.as_ref().map(|expr| number("OFFSET", expr)).transpose()?;
        let mut count = query.limit.as_ref().map(|expr| number("LIMIT", expr)).transpose()?;
        if let Some(count) = count.take_if(|_| query.has_ties) {
            if query.order_by.is_empty() {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    "WITH TIES cannot be specified without ORDER BY clause",
                ));
            } else if query.limit.as_ref().is_some_and(|limit| limit.kind == ExprKind::Literal(Literal::Null))
            {
                let message = "row count cannot be null in FETCH FIRST ... WITH TIES clause";
                return Err(SqlError::new(SqlState::INVALID_ROW_COUNT_IN_LIMIT_CLAUSE, message));
            }
            bound.node = self.first_with_ties(bound.node, offset.as_ref(), count)?;
        }
        // The rows before an offset make their volatile calls too.
        let mut values = Vec::new();
        for output in
            bound.outputs.iter_mut().filter(|output| offset.is_some() && output.value.scalar.is_volatile())
        {
            let slot = self.allocate(1)?.start;
            values.push((slot, std::mem::replace(&mut output.value.scalar, Scalar::Slot(slot))));
        }
        Ok(BoundQuery {
            node: NodeKind::Limit { input: Box::new(bound.node.computing(values)), offset, count }.into(),
            ..bound
        })
    }

    /// Keeps the sorted rows whose rank is at most `offset + count`.
    fn first_with_ties(&mut self, sorted: Node, offset: Option<&Scalar>, count: Scalar) -> SqlResult<Node> {
        let is_repeatable = |value: &Scalar| !value.is_volatile() && !value.has_subquery();
        let (NodeKind::Sort(sort), true) =
            (sorted.kind, offset.into_iter().chain([&count]).all(is_repeatable))
        else {
            return Err(SqlError::unsupported("WITH TIES in this query"));
        };
        let (slot, zero) = (self.allocate(1)?.start, Scalar::Constant(0.into()));
        let order = WindowOrder { keys: sort.keys.clone(), ..WindowOrder::default() };
        let window = Window {
            input: sort.input,
            kept: Vec::new(),
            order,
            calls: vec![(WindowCall::Function(WindowFunction::Rank, Vec::new()), slot)],
        };
        let skipped = Scalar::Coalesce(offset.cloned().into_iter().chain([zero.clone()]).collect());
        let function = resolve_operator("-", Some(SqlType::INT8), SqlType::INT8)?;
        let place = Scalar::Call(Box::new(Call { function, arguments: vec![Scalar::Slot(slot), skipped] }));
        let count = Scalar::Coalesce(vec![count, Scalar::Constant(i64::MAX.into())]);
        let conditions = [[zero, count.clone()], [place, count]]
            .into_iter()
            .zip([Comparison::Less, Comparison::LessOrEqual]);
        let conditions =
            conditions.map(|(pair, comparison)| Scalar::Compare(comparison, Box::new(pair))).collect();
        Ok(Node::from(NodeKind::Window(Box::new(window))).filtered(conditions).sorted(sort.keys))
    }

    /// Sorts the result of `VALUES` or of a set operation.
    fn order_outputs(&mut self, bound: BoundQuery, query: &Query) -> SqlResult<BoundQuery> {
        if !query.locking.is_empty() {
            return Err(SqlError::unsupported("FOR UPDATE with VALUES, UNION, INTERSECT or EXCEPT"));
        }
        if query.order_by.is_empty() {
            return Ok(bound);
        }
        self.level().names.columns.clone_from(&bound.outputs);
        let mut keys = Vec::new();
        for item in &query.order_by {
            let value = match self.named_output(&bound.outputs, &item.expr, "ORDER BY")? {
                Some(position) => bound.outputs[position].value.clone(),
                None => self.expression(&item.expr)?,
            };
            keys.push(self.sort_key(value, item)?);
        }
        Ok(BoundQuery { node: bound.node.sorted(keys), ..bound })
    }

    /// Returns the position of the output that a key names, if it names one.
    pub(super) fn named_output(
        &mut self,
        outputs: &[Output],
        key: &Expr,
        clause: &str,
    ) -> SqlResult<Option<usize>> {
        let found = output_position(&self.state.schema, outputs, key, clause)?;
        if let Some((notes, place)) = self.notes.as_mut().zip(found) {
            notes.outputs.insert(key.position, place);
        }
        Ok(found)
    }

    fn values(&mut self, rows: &[Vec<Expr>]) -> SqlResult<BoundQuery> {
        self.level().clause = "VALUES";
        let width = values_width(rows)?;
        let slots = self.allocate(width)?;
        let mut planned: Vec<Vec<Scalar>> = rows.iter().map(|_| Vec::with_capacity(width)).collect();
        let mut outputs = Vec::new();
        for column in 0..width {
            let values: Vec<_> =
                rows.iter().map(|row| self.expression(&row[column])).collect::<SqlResult<_>>()?;
            let collation = Derivation::of(&values)?.implicit();
            let (values, (sql_type, modifier)) = self.unify(values, "VALUES")?;
            planned.iter_mut().zip(values).for_each(|(row, value)| row.push(value));
            let position = rows[0][column].position;
            let value =
                Typed { scalar: Scalar::Slot(slots.start + column), sql_type, modifier, collation, position };
            outputs.push(Output { name: format!("column{}", column + 1), value, origin: (0, 0) });
        }
        Ok(BoundQuery { node: NodeKind::Values { rows: planned, slots }.into(), outputs })
    }

    fn set_operations(&mut self, first: &Query, rest: &[SetOperation]) -> SqlResult<BoundQuery> {
        let mut left = self.query(first)?;
        for SetOperation { operator, is_all, right } in rest {
            let right = self.query(right)?;
            left = self.combine(*operator, *is_all, left, right)?;
            if !extend_union(&mut left.node) {
                check_height(&left.node)?;
            }
        }
        Ok(left)
    }

    fn combine(
        &mut self,
        operator: SetOperator,
        is_all: bool,
        left: BoundQuery,
        right: BoundQuery,
    ) -> SqlResult<BoundQuery> {
        let construct = format!("{operator:?}").to_uppercase();
        if left.outputs.len() != right.outputs.len() {
            let message = format!("each {construct} query must have the same number of columns");
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
        }
        let slots = self.allocate(left.outputs.len())?;
        let mut sides = [left.node, right.node].map(|node| Rows { node, outputs: Vec::new() });
        let mut outputs = Vec::new();
        for ((left, right), slot) in left.outputs.into_iter().zip(right.outputs).zip(slots.clone()) {
            let (position, collation) = (left.value.position, Derivation::of([&left.value, &right.value])?);
            let (values, (sql_type, modifier)) = self.unify(vec![left.value, right.value], &construct)?;
            sides.iter_mut().zip(values).for_each(|(side, value)| side.outputs.push(value));
            let value = Typed { scalar: Scalar::Slot(slot), sql_type, modifier, collation, position };
            if !(is_all && operator == SetOperator::Union) {
                self.require_comparable(&value)?;
            }
            outputs.push(Output { name: left.name, value, origin: (0, 0) });
        }
        let combine = Combine { operator, is_all, sides: sides.into(), slots };
        Ok(BoundQuery { node: NodeKind::Combine(Box::new(combine)).into(), outputs })
    }

    /// Gives the outputs without a type the type `text`.
    pub(super) fn with_known_types(&mut self, bound: BoundQuery) -> SqlResult<BoundQuery> {
        let known = |output: Output| Ok(Output { value: self.known(output.value)?, ..output });
        Ok(BoundQuery { outputs: bound.outputs.into_iter().map(known).collect::<SqlResult<_>>()?, ..bound })
    }

    pub(super) fn with_clause(&mut self, with: Option<&WithClause>) -> SqlResult<()> {
        let Some(with) = with else { return Ok(()) };
        self.count_work(with.tables.len().pow(2))?;
        for table in &with.tables {
            let schema = &self.state.schema;
            if self.level().common_tables.iter().any(|other| schema.is_same_name(&other.name, &table.name)) {
                let message = format!("WITH query name \"{}\" specified more than once", table.name);
                return Err(error_at(SqlState::DUPLICATE_ALIAS, message, table.position));
            }
            if let QueryBody::Change(statement) = &table.query.body {
                self.changing_table(table, statement)?;
                continue;
            }
            let (mut bound, outer_slots) = self.with_outer_slots(|binder| {
                let bound =
                    if with.is_recursive { binder.recursive(table)? } else { binder.query(&table.query)? };
                binder.with_known_types(bound)
            })?;
            rename_columns(&mut bound.outputs, &table.name, &table.columns)?;
            let (columns, source) =
                (in_slots(&bound.outputs, 0), CommonSource::Subplan(self.layout.subplans.len()));
            let rows = bound.into_rows();
            let (is_correlated, is_fixed) =
                (!outer_slots.is_empty(), table.is_materialized || rows.is_volatile());
            let is_lazy = matches!(rows.node.kind, NodeKind::Lock { .. } | NodeKind::Recursive(_))
                && !rows.node.steps().flat_map(Node::scalars).chain(&rows.outputs).any(Scalar::is_volatile);
            self.layout.subplans.push(Subplan {
                rows,
                is_correlated,
                is_fixed,
                is_lazy,
                ..Subplan::default()
            });
            self.level().common_tables.push(CommonTable {
                name: table.name.clone(),
                columns,
                source,
                outer_slots,
            });
        }
        Ok(())
    }

    /// Binds an `INSERT`, an `UPDATE` or a `DELETE` inside `WITH`.
    fn changing_table(&mut self, table: &ast::CommonTable, statement: &Statement) -> SqlResult<()> {
        if self.levels.len() > 1 || self.notes.is_some() {
            let message = "WITH clause containing a data-modifying statement must be at the top level";
            return Err(error_at(SqlState::FEATURE_NOT_SUPPORTED, message, table.position));
        }
        let (action, returned) = self.statement(statement)?;
        self.levels.truncate(1);
        (self.written_key_slot, self.is_insert) = (None, false);
        let describe = |(slot, column): (usize, &ResultColumn)| {
            let mut output = column_in_slot(&column.name, column.sql_type, slot);
            output.value.modifier = column.modifier;
            output.value.collation = Derivation::of_column(column.collation.map(Collation::name).as_deref());
            output
        };
        let mut columns = Vec::from_iter(returned.iter().flatten().enumerate().map(describe));
        rename_columns(&mut columns, &table.name, &table.columns)?;
        let source = if returned.is_some() {
            CommonSource::Subplan(self.layout.subplans.len())
        } else {
            CommonSource::Nothing
        };
        self.layout.subplans.push(Subplan { change: Some(action), is_fixed: true, ..Subplan::default() });
        self.level().common_tables.push(CommonTable {
            name: table.name.clone(),
            columns,
            source,
            outer_slots: Vec::new(),
        });
        Ok(())
    }

    /// Binds a table of `WITH RECURSIVE`, which may refer to itself after `UNION`.
    fn recursive(&mut self, table: &ast::CommonTable) -> SqlResult<BoundQuery> {
        let query = &*table.query;
        let has_clauses = !query.order_by.is_empty() || query.limit.is_some() || query.offset.is_some();
        let QueryBody::SetOperations { first, rest } = &query.body else { return self.query(query) };
        let (Some((SetOperation { operator: SetOperator::Union, is_all, right }, rest)), false, true) =
            (rest.split_last(), has_clauses, query.locking.is_empty())
        else {
            return self.query(query);
        };
        self.push_level("FROM");
        self.with_clause(query.with.as_ref())?;
        let mut initial = self.set_operations(first, rest).and_then(|bound| self.with_known_types(bound))?;
        rename_columns(&mut initial.outputs, &table.name, &table.columns)?;
        let (marker, columns) = (self.allocate(1)?.start, in_slots(&initial.outputs, 0));
        let (name, source) = (table.name.clone(), CommonSource::Working(marker));
        self.level().common_tables.push(CommonTable { name, columns, source, outer_slots: vec![marker] });
        let (step, slots) = self.with_outer_slots(|binder| binder.query(right))?;
        self.levels.pop();
        let initial_outputs = in_slots(&initial.outputs, 0);
        let BoundQuery { node, outputs } = self.combine(SetOperator::Union, *is_all, initial, step)?;
        let node = match node.kind {
            NodeKind::Combine(mut union) if slots.contains(&marker) => {
                check_recursive_types(table, &initial_outputs, &outputs)?;
                let (step, initial) = (union.sides.remove(1), union.sides.remove(0));
                check_recursive_reads(table, &step.node, marker)?;
                NodeKind::Recursive(Box::new(Recursive {
                    marker,
                    initial,
                    step,
                    is_all: *is_all,
                    slots: union.slots,
                }))
            }
            not_recursive => not_recursive,
        };
        let node = node.into();
        Ok(BoundQuery { node, outputs })
    }
}

/// Merges a union with the union on its left, if that gives the same rows. A long chain thus becomes one step.
fn extend_union(node: &mut Node) -> bool {
    let NodeKind::Combine(outer) = &mut node.kind else { return false };
    let Rows { node: Node { kind: NodeKind::Combine(inner), .. }, outputs } = &mut outer.sides[0] else {
        return false;
    };
    let are_unions =
        [outer.operator, inner.operator] == [SetOperator::Union; 2] && (inner.is_all || !outer.is_all);
    if !are_unions
        || !outputs.iter().zip(inner.slots.clone()).all(|(output, slot)| *output == Scalar::Slot(slot))
    {
        return false;
    }
    let mut sides = std::mem::take(&mut inner.sides);
    sides.extend(outer.sides.drain(1..));
    outer.sides = sides;
    true
}

/// Fails if a recursive term needs more than the rows of the last round, which are all that it can read.
fn check_recursive_reads(table: &ast::CommonTable, step: &Node, marker: usize) -> SqlResult<()> {
    let is_read = |node: &&Node| matches!(node.kind, NodeKind::Working { marker: own, .. } if own == marker);
    let has_read = |node: &Node| node.steps().any(|step| is_read(&step));
    let problem = |node: &Node| match &node.kind {
        NodeKind::Join(join) if join.kind == JoinKind::Left && has_read(&join.right) => {
            Some("within an outer join")
        }
        NodeKind::Join(join) if join.kind == JoinKind::Full && has_read(node) => Some("within an outer join"),
        _ => None,
    };
    let is_repeated = step.steps().filter(is_read).count() > 1;
    let Some(problem) = is_repeated.then_some("more than once").or_else(|| step.steps().find_map(problem))
    else {
        return Ok(());
    };
    let message = format!("recursive reference to query \"{}\" must not appear {problem}", table.name);
    Err(error_at(SqlState::INVALID_RECURSION, message, table.position))
}

fn check_recursive_types(table: &ast::CommonTable, initial: &[Output], outputs: &[Output]) -> SqlResult<()> {
    // The recursive term was bound with the fields of the initial rows.
    let has_other_fields = |(Output { value: one, .. }, all): (&Output, &Output)| {
        one.sql_type.base == BaseType::Record && one.modifier >= 0 && one.modifier != all.value.modifier
    };
    if initial.iter().zip(outputs).any(has_other_fields) {
        return Err(
            SqlError::unsupported("a recursive query that changes the fields of a row").at(table.position)
        );
    }
    let initial = initial.iter().map(|output| output.value.sql_type);
    let differing = initial.zip(outputs).enumerate().find(|(_, (one, all))| *one != all.value.sql_type);
    let Some((column, (initial, overall))) = differing else { return Ok(()) };
    let (name, number, overall) = (&table.name, column + 1, overall.value.sql_type);
    let message = format!(
        "recursive query \"{name}\" column {number} has type {initial} in non-recursive term but type {overall} overall"
    );
    Err(error_at(SqlState::DATATYPE_MISMATCH, message, table.position))
}

/// Returns the length that all rows of `VALUES` must have.
pub(super) fn values_width(rows: &[Vec<Expr>]) -> SqlResult<usize> {
    if let Some(star) = rows.iter().flatten().find(|expr| matches!(expr.kind, ExprKind::Star(_))) {
        return Err(SqlError::unsupported("table.* in VALUES").at(star.position));
    }
    let width = rows.first().map_or(0, Vec::len);
    if rows.iter().any(|row| row.len() != width) {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "VALUES lists must all be the same length"));
    }
    Ok(width)
}

/// Returns the position of the output that `expr` names by its number or by its name.
fn output_position(
    schema: &crate::schema::DatabaseSchema,
    outputs: &[Output],
    expr: &Expr,
    clause: &str,
) -> SqlResult<Option<usize>> {
    let error = |code, message: String| Err(error_at(code, message, expr.position));
    match &expr.kind {
        ExprKind::Literal(Literal::Integer(text)) => match text.parse::<usize>() {
            Ok(number) if (1..=outputs.len()).contains(&number) => Ok(Some(number - 1)),
            _ => error(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("{clause} position {text} is not in select list"),
            ),
        },
        ExprKind::Literal(_) => error(SqlState::SYNTAX_ERROR, format!("non-integer constant in {clause}")),
        ExprKind::Column(path) if path.len() == 1 => {
            let mut named =
                outputs.iter().enumerate().filter(|(_, output)| schema.is_same_name(&output.name, &path[0]));
            let Some((position, first)) = named.next() else { return Ok(None) };
            if named.any(|(_, other)| other.value.scalar != first.value.scalar) {
                return error(SqlState::AMBIGUOUS_COLUMN, format!("{clause} \"{}\" is ambiguous", path[0]));
            }
            Ok(Some(position))
        }
        _ => Ok(None),
    }
}
