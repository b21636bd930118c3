//! Turns the tree of a statement into a [`Plan`]: resolves names and types, and chooses indexes and joins by rule.

mod access_path;
mod call;
mod coercion;
mod comparison;
mod expression;
mod from;
mod grouping;
mod joins;
mod modify;
mod query;
mod rules;
mod scope;
mod select;
mod window;

use std::{cell::Cell, ops::Range};

use sql_syntax::ast::{self, Statement};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType, count_steps};

use self::{query::BoundQuery, scope::Level};
use crate::{
    limits::StackLimit,
    plan::{Action, EXPRESSION_BYTES, Layout, Plan, PlannedQuery, Rows, Scalar},
    results::ResultColumn,
    schema::{ColumnDefault, Table},
    system::SessionState,
};

/// Maximum number of columns that a statement reads and computes.
const MAX_SLOTS: usize = 100_000;

/// Maximum number of expressions that the planner copies or compares. A short text can otherwise cause very many.
const MAX_WORK: usize = 2_000_000;

/// Holds what is known while one statement is planned.
struct Planner<'a> {
    state: &'a SessionState,
    layout: Layout,
    /// The type of each parameter, once it is known. `None` if the statement cannot have parameters.
    parameters: Option<Vec<Option<SqlType>>>,
    /// The queries around the expression that is being planned, innermost last.
    levels: Vec<Level>,
    /// The slot of each reference to a column so far. It shows which outer columns a subquery reads.
    references: Vec<usize>,
    /// The OID of each table in a `FROM` clause so far.
    read_tables: Vec<u32>,
    /// The name of the clause, if it is one that cannot have subqueries.
    without_subqueries: Option<&'static str>,
    /// The part of [`MAX_WORK`] that is used.
    work: Cell<usize>,
    stack: StackLimit,
}

/// An expression with its type.
#[derive(Clone, Debug)]
struct Typed {
    scalar: Scalar,
    sql_type: SqlType,
    modifier: i32,
    /// Byte offset in the statement, for errors.
    position: usize,
}

impl Typed {
    fn new(scalar: Scalar, sql_type: SqlType, position: usize) -> Typed {
        Typed { scalar, sql_type, modifier: -1, position }
    }
}

fn types_of(values: &[Typed]) -> Vec<SqlType> {
    values.iter().map(|value| value.sql_type).collect()
}

/// A named column of a relation or a result.
#[derive(Clone, Debug)]
struct Output {
    name: String,
    value: Typed,
    /// The table's OID and the column's number, if the values are those of a table's column.
    origin: (u32, i16),
}

/// Plans a query, an `INSERT`, an `UPDATE`, a `DELETE` or a `COPY`. Types of parameters that are `None` in `declared`
/// follow from their use. With `declared` of `None`, the statement cannot have parameters.
pub(crate) fn plan_statement(
    state: &SessionState,
    statement: &Statement,
    declared: Option<&[Option<SqlType>]>,
) -> SqlResult<Plan> {
    let mut planner = Planner::new(state);
    planner.parameters = declared.map(<[_]>::to_vec);
    let (action, columns) = match statement {
        Statement::Query(query) | Statement::Declare { query, .. } | Statement::CopyTo { query, .. } => {
            let mut bound = planner.query(query)?;
            if matches!(statement, Statement::CopyTo { is_whole_table: true, .. }) {
                bound.outputs.retain(|output| !is_generated(state, output));
            }
            let (outputs, columns) = planner.result_columns(bound.outputs)?;
            (Action::Select(Rows { node: bound.node, outputs }), Some(columns))
        }
        Statement::Insert(insert) => planner.insert(insert)?,
        Statement::Update(update) => planner.update(update)?,
        Statement::Delete(delete) => planner.delete(delete)?,
        Statement::CopyFrom { table, columns, .. } => planner.copy_from(table, columns)?,
        Statement::Explain(explained) => return plan_statement(state, explained, declared),
        _ => return Err(SqlError::internal("the statement has no plan")),
    };
    let expanded_bytes = planner.expanded_bytes();
    let parameters = planner.parameters.into_iter().flatten();
    let parameter_types = parameters.map(|known| known.unwrap_or(SqlType::TEXT)).collect();
    Ok(Plan {
        action,
        layout: planner.layout,
        parameter_types,
        columns: columns.map(Into::into),
        expanded_bytes,
    })
}

fn is_generated(state: &SessionState, output: &Output) -> bool {
    let (oid, number) = output.origin;
    let column =
        state.schema.tables.get(&oid).and_then(|table| table.columns.get(usize::try_from(number - 1).ok()?));
    column.is_some_and(|column| matches!(column.default, ColumnDefault::Generated(_)))
}

/// Plans a query without parameters.
pub(crate) fn plan_query(state: &SessionState, query: &ast::Query) -> SqlResult<PlannedQuery> {
    let mut planner = Planner::new(state);
    let BoundQuery { node, outputs } = planner.query(query)?;
    let (outputs, columns) = planner.result_columns(outputs)?;
    Ok(PlannedQuery { rows: Rows { node, outputs }, layout: planner.layout, columns })
}

/// Plans the arguments of `EXECUTE`.
pub(crate) fn plan_arguments(
    state: &SessionState,
    arguments: &[ast::Expr],
    types: &[SqlType],
) -> SqlResult<Vec<Scalar>> {
    let plan = |(argument, to): (_, &SqlType)| {
        plan_row_expression(state, None, argument, (*to, -1), "EXECUTE parameters")
    };
    arguments.iter().zip(types).map(plan).collect()
}

/// Plans an expression of a definition, and converts it to the type and modifier `target`. Its slots are the positions
/// of the table's columns. `clause` names the kind of expression in errors.
pub(crate) fn plan_row_expression(
    state: &SessionState,
    table: Option<&Table>,
    expression: &ast::Expr,
    target: (SqlType, i32),
    clause: &'static str,
) -> SqlResult<Scalar> {
    let mut planner = Planner::new(state);
    planner.without_subqueries = Some(clause);
    planner.push_level(clause);
    if let Some(table) = table {
        let first_slot = planner.allocate_unused(table.columns.len())?.start;
        planner.add_relation(scope::table_relation(state, table, &table.name, first_slot))?;
    }
    let value = planner.expression(expression)?;
    planner.assign(value, target, "the value")
}

/// Returns the type and the modifier that a name stands for.
pub(crate) fn resolve_type(state: &SessionState, name: &ast::TypeName) -> SqlResult<(SqlType, i32)> {
    let base = state
        .schema
        .find_type(&name.name, state.search_path())
        .filter(|found| found.base != BaseType::Unknown)
        .ok_or_else(|| {
            const MISSING: [&str; 22] = [
                "bit",
                "varbit",
                "box",
                "cidr",
                "circle",
                "daterange",
                "inet",
                "int4range",
                "int8range",
                "line",
                "macaddr",
                "money",
                "numrange",
                "point",
                "polygon",
                "record",
                "timetz",
                "tsquery",
                "tsrange",
                "tstzrange",
                "tsvector",
                "xml",
            ];
            match MISSING.contains(&name.name.as_str()) {
                true => SqlError::unsupported(format_args!("the type {}", name.name)),
                false => SqlError::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("type \"{}\" does not exist", name.name),
                ),
            }
            .at(name.position)
        })?;
    let modifier = base.modifier(&name.modifiers).map_err(|error| error.at(name.position))?;
    Ok((if name.is_array { base.array() } else { base }, modifier))
}

impl<'a> Planner<'a> {
    fn new(state: &'a SessionState) -> Planner<'a> {
        Planner {
            state,
            layout: Layout::default(),
            parameters: None,
            levels: Vec::new(),
            references: Vec::new(),
            read_tables: Vec::new(),
            without_subqueries: None,
            work: Cell::new(0),
            stack: StackLimit::here(),
        }
    }

    /// Splits outputs into their expressions and their descriptions.
    fn result_columns(&mut self, outputs: Vec<Output>) -> SqlResult<(Vec<Scalar>, Vec<ResultColumn>)> {
        let describe = |Output { name, value, origin: (table_oid, column_number) }| {
            let Typed { scalar, sql_type, modifier, .. } = self.known(value)?;
            Ok((scalar, ResultColumn { name, sql_type, modifier, table_oid, column_number }))
        };
        outputs.into_iter().map(describe).collect()
    }

    /// Counts expressions that are copied or compared.
    fn count_work(&self, expressions: usize) -> SqlResult<()> {
        self.work.set(self.work.get().saturating_add(expressions));
        if self.work.get() > MAX_WORK {
            return Err(SqlError::new(
                SqlState::STATEMENT_TOO_COMPLEX,
                "the statement is too complex to plan",
            ));
        }
        count_steps(4 * expressions)
    }

    fn expanded_bytes(&self) -> usize {
        let of_rules = self.layout.rules.values().flat_map(|rules| {
            let (generated, checks) = (rules.generated.iter(), rules.checks.iter());
            rules.defaults.iter().chain(generated.map(|pair| &pair.1)).chain(checks.map(|pair| &pair.1))
        });
        EXPRESSION_BYTES * (self.work.get() + self.next_slot())
            + of_rules.map(Scalar::memory_bytes).sum::<usize>()
    }

    fn copy(&self, value: &Typed) -> SqlResult<Typed> {
        self.count_work(value.scalar.size()).map(|()| value.clone())
    }

    fn next_slot(&self) -> usize {
        self.layout.is_used.len()
    }

    /// Allocates slots for columns that are decoded only if something refers to them.
    fn allocate_unused(&mut self, count: usize) -> SqlResult<Range<usize>> {
        let slots = self.next_slot()..self.next_slot() + count;
        if slots.end > MAX_SLOTS {
            let message = format!("a statement can use at most {MAX_SLOTS} columns");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        count_steps(16 * count)?;
        self.layout.is_used.resize(slots.end, false);
        Ok(slots)
    }

    /// Allocates slots for computed values.
    fn allocate(&mut self, count: usize) -> SqlResult<Range<usize>> {
        let slots = self.allocate_unused(count)?;
        self.layout.is_used[slots.clone()].fill(true);
        Ok(slots)
    }

    /// Runs `plan`, and also returns the earlier slots that it has referred to.
    fn with_outer_slots<T>(
        &mut self,
        plan: impl FnOnce(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<(T, Vec<usize>)> {
        let (first_slot, first_reference) = (self.next_slot(), self.references.len());
        let planned = plan(self)?;
        let mut slots = self.references[first_reference..].to_vec();
        slots.retain(|slot| *slot < first_slot);
        slots.sort_unstable();
        slots.dedup();
        Ok((planned, slots))
    }
}

fn error_at(code: SqlState, message: impl Into<String>, position: usize) -> SqlError {
    SqlError::new(code, message).at(position)
}
