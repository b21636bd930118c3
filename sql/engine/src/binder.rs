//! Turns the tree of a statement into its first [`Plan`]: resolves names and types, and keeps the written order of steps.

mod arrays;
mod assignments;
mod call;
mod coercion;
mod collations;
mod comparison;
mod defined_calls;
mod definitions;
mod expression;
mod frames;
mod from;
mod function_bodies;
mod function_sources;
mod googlesql;
mod grouping;
mod grouping_sets;
mod locals;
mod merge;
mod modify;
mod named_arguments;
mod notes;
mod padding;
mod partitions;
mod policies;
mod printer;
mod query;
mod row_types;
mod rows;
mod rules;
mod scope;
mod select;
mod spanner;
mod system_columns;
mod view_changes;
mod views;
mod window;
mod witnesses;
mod writable;

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use sql_syntax::ast::{self, Statement};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType, TypeTree, count_steps};

use self::{collations::Derivation, notes::Notes, row_types::RowType, scope::Level};
pub(crate) use self::{
    collations::resolve_collation,
    definitions::{
        bind_index, bind_row_expression, bind_stored, bind_trigger_condition, store_expression,
        store_trigger_condition,
    },
    expression::{column_name, number_literal},
    function_bodies::store_statement,
    locals::{LocalType, Locals},
    partitions::{partition_conditions, range_limits},
    policies::store_policy_condition,
    rules::{bind_changed_tables, table_rules},
    views::{bind_view, grouping_keys, store_query, updatable_columns},
};
use crate::{
    limits::StackLimit,
    plan::{Action, EXPRESSION_BYTES, Layout, Node, Plan, Rows, Scalar, SpecialFunction},
    results::ResultColumn,
    schema::{ColumnDefault, DeclaredType, Table},
    system::SessionState,
};

/// Maximum number of columns that a statement reads and computes.
const MAX_SLOTS: usize = 100_000;

/// Maximum number of steps that depend on each other in a chain. Copying and dropping a plan need stack for each.
const MAX_HEIGHT: usize = 400;
/// Maximum number of expressions that the binder copies or compares. A short text can otherwise cause very many.
const MAX_WORK: usize = 2_000_000;

/// Resolves the names and the types of one statement.
struct Binder<'a> {
    state: &'a SessionState,
    layout: Layout,
    /// The type of each parameter, once it is known. `None` if the statement cannot have parameters.
    parameters: Option<Vec<Option<SqlType>>>,
    /// The types that the client has declared for the parameters, with their fields.
    declared: &'a [Option<TypeTree>],
    /// The text of each literal with a point in GoogleSQL, by its position. It may have more digits than a float.
    decimals: BTreeMap<usize, String>,
    /// The queries around the expression that is being bound, innermost last.
    levels: Vec<Level>,
    /// The slot of each reference to a column so far. It shows which outer columns a subquery reads.
    references: Vec<usize>,
    /// The variables of the function whose statement is being bound.
    locals: Option<&'a Locals<'a>>,
    /// The positions of the variables that the statement reads.
    read_locals: BTreeSet<usize>,
    /// `true` in a stored expression. It names the functions of users by OID, so every other name is that of a built-in one.
    is_stored: bool,
    /// The name of the clause, if it is one that cannot have subqueries.
    without_subqueries: Option<&'static str>,
    /// The values of a stored expression, whose text has parameters in their places.
    constants: Vec<Typed>,
    /// Records the resolved names and the types of literals. Only a new definition needs this.
    notes: Option<Notes>,
    /// The position of the last operator or function that has turned out to be that of an extension.
    last_overload: Option<usize>,
    /// `true` if the query is only checked for a definition, and never runs.
    is_defining: bool,
    /// The OIDs of the views whose queries are being bound, innermost last.
    views: Vec<u32>,
    /// The OIDs of the tables whose policies are being bound.
    secured_tables: Vec<u32>,
    /// The first slot of each scan that policies have put behind a barrier, with the views around that scan.
    policy_barriers: std::collections::BTreeMap<usize, Vec<u32>>,
    /// Combines the collations of the current expression's operands that are already bound.
    operand_collation: Derivation,
    /// `true` in an index whose entries were computed as if all arguments had the default collation.
    ignores_collations: bool,
    /// The session whose zone and styles give literals their values, unless that is left to each run.
    literal_state: Option<&'a SessionState>,
    /// The fields of the rows that are values so far.
    row_types: Vec<RowType>,
    /// The slots of the computed [witnesses] that no expression reads so far.
    unread_witnesses: BTreeSet<usize>,
    /// The slots of the columns with commit timestamps so far, each with the OID of its table.
    commit_timestamp_slots: Vec<(usize, u32)>,
    /// The partitioned tables that are scanned so far.
    partitioned_scans: Vec<crate::plan::TableSlots>,
    /// The hints so far that name an index without NULLs, each with the slots of its keys that can be NULL.
    forced_indexes: Vec<(String, Vec<usize>)>,
    /// The slots of the columns so far that `*` leaves out.
    hidden_slots: BTreeSet<usize>,
    /// The key slot of the table whose new rows are visible. These have no key yet.
    written_key_slot: Option<usize>,
    /// `true` in `RETURNING` of an `INSERT`, where that slot is 1 for an updated row, and otherwise 0.
    is_insert: bool,
    /// The part of [`MAX_WORK`] that is used.
    work: Cell<usize>,
    stack: StackLimit,
}

/// A statement's action, and the columns of its result if it has one.
type Planned = (Action, Option<Vec<ResultColumn>>);

/// An expression with its type.
#[derive(Clone, Debug)]
struct Typed {
    scalar: Scalar,
    sql_type: SqlType,
    modifier: i32,
    collation: Derivation,
    /// Byte offset in the statement, for errors.
    position: usize,
}

impl Typed {
    fn new(scalar: Scalar, sql_type: SqlType, position: usize) -> Typed {
        Typed { scalar, sql_type, modifier: -1, collation: Derivation::Default, position }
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
    /// Names the table column that supplies the values, by the table's OID and the 1-based storage position. Otherwise `(0, 0)`.
    origin: (u32, i16),
}

/// Binds a query, an `INSERT`, an `UPDATE`, a `DELETE` or a `COPY`. Types of parameters that are `None` in `declared`
/// follow from their use. With `declared` of `None`, the statement cannot have parameters.
pub(crate) fn bind_statement(
    state: &SessionState,
    statement: &Statement,
    declared: Option<&[Option<TypeTree>]>,
) -> SqlResult<Plan> {
    bind_with_literals_of(None, state, statement, declared)
}

/// Works like [`bind_statement`]. With a `literal_state`, dates and times have the values that they have in that session.
pub(crate) fn bind_with_literals_of(
    literal_state: Option<&SessionState>,
    state: &SessionState,
    statement: &Statement,
    declared: Option<&[Option<TypeTree>]>,
) -> SqlResult<Plan> {
    let mut binder = Binder { literal_state, ..Binder::new(state) };
    binder.declared = declared.unwrap_or_default();
    let of_values = |tree: &Option<TypeTree>| {
        tree.as_ref().map(|tree| Ok(state.schema.declared(tree.sql_type)?.sql_type)).transpose()
    };
    binder.parameters =
        declared.map(|all| all.iter().map(of_values).collect::<SqlResult<_>>()).transpose()?;
    let (action, columns) = binder.statement(statement)?;
    binder.into_plan(action, columns)
}

/// Binds a statement of a function, whose variables become its parameters. Also returns the variables that it reads.
pub(crate) fn bind_in_function(
    state: &SessionState,
    statement: &Statement,
    locals: &Locals<'_>,
) -> SqlResult<(Plan, BTreeSet<usize>)> {
    let mut binder = Binder { locals: Some(locals), ..Binder::new(state) };
    let (action, columns) = binder.statement(statement)?;
    let read = std::mem::take(&mut binder.read_locals);
    Ok((binder.into_plan(action, columns)?, read))
}

/// Finds the table and the position of the column that an [`Output::origin`] names.
fn source_column(state: &SessionState, (oid, place): (u32, i16)) -> Option<(&Table, usize)> {
    Some((state.schema.tables.get(&oid)?, usize::try_from(place - 1).ok()?))
}

fn is_generated(state: &SessionState, output: &Output) -> bool {
    let column =
        source_column(state, output.origin).and_then(|(table, position)| table.columns.get(position));
    column.is_some_and(|column| matches!(column.default, ColumnDefault::Generated(_)))
}

/// Binds a query without parameters, which may stand in a function with these variables.
pub(crate) fn bind_query(
    state: &SessionState,
    query: &ast::Query,
    locals: Option<&Locals<'_>>,
) -> SqlResult<Plan> {
    let mut binder = Binder { locals, ..Binder::new(state) };
    let (action, columns) = binder.result(query)?;
    binder.into_plan(action, columns)
}

/// Binds the arguments of `EXECUTE`.
pub(crate) fn bind_arguments(
    state: &SessionState,
    arguments: &[ast::Expr],
    types: &[SqlType],
) -> SqlResult<Vec<Scalar>> {
    let plan = |(argument, to): (_, &SqlType)| {
        bind_row_expression(state, None, argument, Some((*to, -1)), "EXECUTE parameters")
            .map(|(scalar, _)| scalar)
    };
    arguments.iter().zip(types).map(plan).collect()
}

/// Returns the type that a name stands for.
pub(crate) fn resolve_type(state: &SessionState, name: &ast::TypeName) -> SqlResult<DeclaredType> {
    let base = state
        .schema
        .find_type(&name.name, state.search_path())
        .filter(|found| found.base != BaseType::Unknown)
        .ok_or_else(|| {
            error_at(
                SqlState::UNDEFINED_OBJECT,
                format!("type \"{}\" does not exist", name.name),
                name.position,
            )
        })?;
    let modifier = match name.modifiers[..] {
        // The parser has checked the length.
        [length] if state.schema.database.is_googlesql => length as i32,
        _ => base.modifier(&name.modifiers).map_err(|error| error.at(name.position))?,
    };
    let declared = state
        .schema
        .declared(if name.is_array { base.array() } else { base })
        .map_err(|error| error.at(name.position))?;
    Ok(DeclaredType { modifier: modifier.max(declared.modifier), ..declared })
}

/// Returns the type of the column that a dotted name before `%TYPE` stands for.
pub(crate) fn resolve_column_type(state: &SessionState, path: &[String]) -> SqlResult<DeclaredType> {
    let [table @ .., column] = path else { return Err(SqlError::internal("a name is empty")) };
    let found = state
        .schema
        .find_type(&table.join("."), state.search_path())
        .filter(|found| matches!(found.base, BaseType::Composite(_)));
    let missing =
        |code, kind| SqlError::new(code, format!("the {kind} of \"{}%TYPE\" does not exist", path.join(".")));
    let mut columns =
        state.schema.attributes(found.ok_or_else(|| missing(SqlState::UNDEFINED_TABLE, "relation"))?)?;
    let found = columns.find(|own| own.name == *column);
    found.map(|own| own.declared()).ok_or_else(|| missing(SqlState::UNDEFINED_COLUMN, "column"))
}

impl<'a> Binder<'a> {
    fn new(state: &'a SessionState) -> Binder<'a> {
        Binder {
            state,
            layout: Layout::default(),
            parameters: None,
            declared: &[],
            decimals: BTreeMap::new(),
            levels: Vec::new(),
            references: Vec::new(),
            locals: None,
            read_locals: BTreeSet::new(),
            is_stored: false,
            without_subqueries: None,
            constants: Vec::new(),
            notes: None,
            last_overload: None,
            is_defining: false,
            views: Vec::new(),
            secured_tables: Vec::new(),
            policy_barriers: Default::default(),
            operand_collation: Derivation::Default,
            ignores_collations: false,
            literal_state: None,
            row_types: Vec::new(),
            unread_witnesses: BTreeSet::new(),
            commit_timestamp_slots: Vec::new(),
            partitioned_scans: Vec::new(),
            forced_indexes: Vec::new(),
            hidden_slots: BTreeSet::new(),
            written_key_slot: None,
            is_insert: false,
            work: Cell::new(0),
            stack: StackLimit::here(),
        }
    }

    fn statement(&mut self, statement: &Statement) -> SqlResult<Planned> {
        match statement {
            Statement::CopyTo { query, table: Some(table), is_whole_table, .. } => {
                self.copy_to(query, table, *is_whole_table)
            }
            Statement::Query(query) | Statement::Declare { query, .. } | Statement::CopyTo { query, .. } => {
                self.result(query)
            }
            Statement::Insert(insert) => self.assert_rows(&insert.asserted_rows)?.insert(insert),
            Statement::Update(update) => self.assert_rows(&update.asserted_rows)?.update(update),
            Statement::Delete(delete) => self.assert_rows(&delete.asserted_rows)?.delete(delete),
            Statement::CopyFrom { table, columns, filter, .. } => {
                self.copy_from(table, columns, filter.as_deref())
            }
            Statement::Call(call) => self.procedure_call(call),
            Statement::Do(body) => Ok(self.command("DO", SpecialFunction::RunBlock, &[body])),
            Statement::Notify { channel, payload } => {
                Ok(self.command("NOTIFY", SpecialFunction::Notify, &[channel, payload]))
            }
            Statement::Merge(merge) => self.merge(merge),
            Statement::Explain(explained, _) => self.statement(explained),
            _ => Err(SqlError::internal("the statement has no plan")),
        }
    }

    /// Binds a query whose rows are the statement's result.
    fn result(&mut self, query: &ast::Query) -> SqlResult<Planned> {
        self.query(query).and_then(|bound| self.selection(bound))
    }

    /// Binds the query by which `COPY` reads a table. It has no generated columns, so that `COPY FROM` accepts its rows.
    fn copy_to(
        &mut self,
        query: &ast::Query,
        name: &ast::QualifiedName,
        is_whole: bool,
    ) -> SqlResult<Planned> {
        if matches!(self.readable(name)?, from::Readable::Table(table) if table.is_view()) {
            let error = SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("cannot copy from view \"{}\"", name.name),
            );
            return Err(error.with_hint("Try the COPY (SELECT ...) TO variant."));
        }

        let mut bound = self.query(query)?;
        let generated =
            Vec::from_iter(bound.outputs.extract_if(.., |output| is_generated(self.state, output)));
        match generated.first().filter(|_| !is_whole) {
            Some(named) => Err(SqlError::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("column \"{}\" is a generated column", named.name),
            )),
            None => self.selection(bound),
        }
    }

    fn selection(&mut self, bound: query::BoundQuery) -> SqlResult<Planned> {
        let (outputs, columns) = self.result_columns(bound.outputs)?;
        Ok((Action::Select(Rows { node: bound.node, outputs }), Some(columns)))
    }

    fn into_plan(mut self, action: Action, columns: Option<Vec<ResultColumn>>) -> SqlResult<Plan> {
        self.note_read_commit_timestamps();
        let expanded_bytes = self.expanded_bytes();
        let parameters = self.parameters.into_iter().flatten();
        let parameter_types = parameters.map(|known| known.unwrap_or(SqlType::TEXT)).collect();
        let mut plan = Plan {
            action,
            layout: self.layout,
            parameter_types,
            columns: columns.map(Into::into),
            expanded_bytes,
        };
        witnesses::remove_witnesses(&mut plan, &self.unread_witnesses).map(|()| plan)
    }

    /// Splits outputs into their expressions and their descriptions.
    fn result_columns(&mut self, outputs: Vec<Output>) -> SqlResult<(Vec<Scalar>, Vec<ResultColumn>)> {
        let describe = |Output { name, value, origin: (table_oid, place) }: Output| {
            let source = source_column(self.state, (table_oid, place));
            let column_number = source.map_or(place, |(table, position)| table.column_number(position));
            let Typed { scalar, sql_type, modifier, collation, position } = self.known(value)?;
            let fields = self.result_fields((sql_type, modifier), position)?;
            // The modifier of a row has a meaning only in the binder.
            let modifier = if sql_type.base == BaseType::Record { -1 } else { modifier };
            Ok((
                scalar,
                ResultColumn {
                    name,
                    sql_type,
                    modifier,
                    collation: collation.collation(),
                    fields,
                    table_oid,
                    column_number,
                },
            ))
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
            rules
                .defaults
                .iter()
                .chain(generated.map(|pair| &pair.1))
                .chain(checks.map(|pair| &pair.1))
                .chain(&rules.bounds)
        });
        EXPRESSION_BYTES * (self.work.get() + self.next_slot())
            + of_rules.map(Scalar::memory_bytes).sum::<usize>()
    }

    fn copy(&self, value: &Typed) -> SqlResult<Typed> {
        self.count_work(value.scalar.size()).map(|()| value.clone())
    }

    fn next_slot(&self) -> usize {
        self.layout.slot_count
    }

    fn allocate(&mut self, count: usize) -> SqlResult<Range<usize>> {
        let slots = self.next_slot()..self.next_slot() + count;
        if slots.end > MAX_SLOTS {
            let message = format!("a statement can use at most {MAX_SLOTS} columns");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        count_steps(16 * count)?;
        self.layout.slot_count = slots.end;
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

fn check_height(node: &Node) -> SqlResult<()> {
    if node.height() > MAX_HEIGHT {
        let error = SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "statement is nested too deeply");
        return Err(error.with_detail(format!("A plan may have a chain of at most {MAX_HEIGHT} steps.")));
    }
    Ok(())
}
