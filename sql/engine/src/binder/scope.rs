//! Resolves the names of columns, relations and common tables.

use std::ops::Range;

use sql_types::{SqlError, SqlResult, SqlState};

use super::{Binder, Output, Typed, collations::Derivation, error_at};
use crate::{
    plan::{Aggregate, Call, Scalar, TableSlots, Window, WindowOrder},
    schema::{DatabaseSchema, Table},
    system::SessionState,
};

/// Maximum number of relations in one `FROM` clause.
const MAX_RELATIONS: usize = 128;

/// The names and the collected calls of one query.
#[derive(Default)]
pub(super) struct Level {
    pub(super) names: Names,
    pub(super) common_tables: Vec<CommonTable>,
    /// The first slot of this query. Earlier slots belong to outer queries.
    pub(super) first_slot: usize,
    /// The clause that is being bound, for errors.
    pub(super) clause: &'static str,
    /// The aggregates so far. `None` in clauses that cannot have any.
    pub(super) aggregates: Option<Vec<Aggregate>>,
    /// The calls of set-returning functions so far. `None` in clauses that cannot have any.
    pub(super) set_calls: Option<Vec<(Call, Range<usize>)>>,
    /// The steps for the window functions so far, without their inputs. `None` in clauses that cannot have any.
    pub(super) windows: Option<Vec<Window>>,
    pub(super) named_windows: Vec<NamedWindow>,
    /// The arguments of each call of `GROUPING` so far, with the slot for its result.
    pub(super) grouping_calls: Vec<(usize, Vec<Scalar>)>,
    /// `true` where `names` must not be visible: in `LIMIT`, `OFFSET` and subqueries in `FROM` that are not lateral.
    pub(super) is_hidden: bool,
    /// The outputs whose names `HAVING` and `ORDER BY` of GoogleSQL can use in expressions.
    pub(super) aliases: Vec<Output>,
}

/// A window of a `WINDOW` clause.
#[derive(Clone, Default)]
pub(super) struct NamedWindow {
    pub(super) name: String,
    pub(super) order: WindowOrder,
    /// The values of `ORDER BY`.
    pub(super) ordered_by: Vec<Typed>,
    pub(super) has_frame: bool,
}

/// The relations and columns that items of a `FROM` clause provide.
#[derive(Default)]
pub(super) struct Names {
    pub(super) relations: Vec<NamedRelation>,
    /// The columns that `*` and unqualified names mean. A column of `USING` is here only once.
    pub(super) columns: Vec<Output>,
}

pub(super) struct NamedRelation {
    pub(super) name: String,
    /// The namespace, if the relation has no alias.
    pub(super) namespace: Option<String>,
    pub(super) columns: Vec<Output>,
    pub(super) table: Option<TableSlots>,
    /// The OID of a table or a system table, which have system columns.
    pub(super) oid: Option<u32>,
    /// A slot that is NULL where an outer join has replaced the relation's row with NULLs. `None` if no join does so.
    pub(super) witness: Option<usize>,
    /// `true` for a function with one column, whose name stands for that column and not for a row.
    pub(super) is_scalar: bool,
    /// The value that the name stands for, if the relation has the elements of an array of GoogleSQL.
    pub(super) element: Option<Typed>,
    /// The position of the item of `FROM`.
    pub(super) position: usize,
}

pub(super) struct CommonTable {
    pub(super) name: String,
    /// Names and types of the columns.
    pub(super) columns: Vec<Output>,
    pub(super) source: CommonSource,
    pub(super) outer_slots: Vec<usize>,
}

#[derive(Clone, Copy)]
pub(super) enum CommonSource {
    Subplan(usize),
    /// The last round of the recursive query that is being bound, with its marker.
    Working(usize),
    /// A change without `RETURNING`, which nothing can read.
    Nothing,
}

impl NamedRelation {
    pub(super) fn new(name: &str, columns: Vec<Output>) -> NamedRelation {
        NamedRelation {
            name: name.to_owned(),
            namespace: None,
            columns,
            table: None,
            oid: None,
            witness: None,
            is_scalar: false,
            element: None,
            position: 0,
        }
    }

    pub(super) fn is_named(&self, schema: &DatabaseSchema, qualifier: &[String]) -> bool {
        match qualifier {
            [name] => schema.is_same_name(&self.name, name),
            [namespace, name] => self.name == *name && self.namespace.as_ref() == Some(namespace),
            _ => false,
        }
    }
}

/// Returns the columns of a table under the name `alias`.
pub(super) fn table_relation(
    state: &SessionState,
    table: &Table,
    alias: &str,
    first_slot: usize,
) -> NamedRelation {
    let columns = table.live_columns().map(|(position, column)| {
        let scalar = Scalar::Slot(first_slot + position);
        let value = Typed {
            scalar,
            sql_type: column.sql_type,
            modifier: column.modifier,
            collation: Derivation::of_column(column.collation.as_deref()),
            position: 0,
        };
        Output { name: column.name.clone(), value, origin: (table.oid, position as i16 + 1) }
    });
    let namespace = (alias == table.name).then(|| state.schema.namespace_name(table.namespace).to_owned());
    NamedRelation { namespace, ..NamedRelation::new(alias, columns.collect()) }
}

impl Binder<'_> {
    pub(super) fn push_level(&mut self, clause: &'static str) {
        self.levels.push(Level { first_slot: self.next_slot(), clause, ..Level::default() });
    }

    /// Returns the innermost query. Every statement has at least one.
    pub(super) fn level(&mut self) -> &mut Level {
        let last = self.levels.len() - 1;
        &mut self.levels[last]
    }

    pub(super) fn add_relation(&mut self, relation: NamedRelation) -> SqlResult<()> {
        let schema = &self.state.schema;
        let names = &mut self.level().names;
        if names.relations.len() >= MAX_RELATIONS {
            let message = format!("a query can join at most {MAX_RELATIONS} relations");
            return Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, message));
        }
        let is_same = |other: &NamedRelation| {
            let namespaces = other.namespace.as_ref().zip(relation.namespace.as_ref());
            !other.name.is_empty()
                && schema.is_same_name(&other.name, &relation.name)
                && namespaces.is_none_or(|(one, other)| one == other)
        };
        if names.relations.iter().any(is_same) {
            let message = format!("table name \"{}\" specified more than once", relation.name);
            return Err(SqlError::new(SqlState::DUPLICATE_ALIAS, message));
        }
        names.columns.extend_from_slice(&relation.columns);
        names.relations.push(relation);
        Ok(())
    }

    pub(super) fn visible_names(&self) -> impl Iterator<Item = &Names> {
        self.levels.iter().rev().filter(|level| !level.is_hidden).map(|level| &level.names)
    }

    pub(super) fn relation(&self, qualifier: &[String], position: usize) -> SqlResult<&NamedRelation> {
        let name = qualifier.last().map_or("", String::as_str);
        for names in self.visible_names() {
            let mut found =
                names.relations.iter().filter(|relation| relation.is_named(&self.state.schema, qualifier));
            match (found.next(), found.next()) {
                (Some(relation), None) => return Ok(relation),
                (Some(_), Some(_)) => {
                    let message = format!("table reference \"{name}\" is ambiguous");
                    return Err(error_at(SqlState::AMBIGUOUS_ALIAS, message, position));
                }
                _ => {}
            }
        }
        Err(error_at(
            SqlState::UNDEFINED_TABLE,
            format!("missing FROM-clause entry for table \"{name}\""),
            position,
        ))
    }

    /// Returns the column with this name, from the innermost query that has one, or else the row of such a relation.
    pub(super) fn column(&mut self, path: &[String], position: usize) -> SqlResult<Output> {
        if self.is_googlesql() {
            return self.path(path, position);
        }
        let Some((name, qualifier)) = path.split_last() else {
            return Err(SqlError::internal("a name is empty"));
        };
        let found = if qualifier.is_empty() {
            let mut each = self
                .visible_names()
                .map(|names| find_column(&self.state.schema, &names.columns, name, position));
            each.find_map(Result::transpose).transpose()?
        } else {
            find_column(&self.state.schema, &self.relation(qualifier, position)?.columns, name, position)?
        };
        match found.cloned() {
            Some(column) => {
                if let Some(notes) = &mut self.notes {
                    notes.columns.insert(position, column.value.clone());
                }
                self.refer_to(column, position)
            }
            None if let Some(value) = self.system_column(qualifier, name, position)? => {
                Ok(Output { name: name.clone(), value, origin: (0, 0) })
            }
            None if qualifier.is_empty() && self.relation(path, position).is_ok() => {
                Ok(Output { name: name.clone(), value: self.whole_row(path, position)?, origin: (0, 0) })
            }
            None => {
                let shown = if qualifier.is_empty() { format!("\"{name}\"") } else { path.join(".") };
                Err(error_at(SqlState::UNDEFINED_COLUMN, format!("column {shown} does not exist"), position))
            }
        }
    }

    /// Returns the columns of `*` or `qualifier.*`.
    pub(super) fn star(&mut self, qualifier: &[String], position: usize) -> SqlResult<Vec<Output>> {
        let mut columns = if !qualifier.is_empty() {
            self.relation(qualifier, position)?.columns.clone()
        } else if self.level().names.relations.is_empty() {
            return Err(error_at(
                SqlState::SYNTAX_ERROR,
                "SELECT * with no tables specified is not valid",
                position,
            ));
        } else {
            self.level().names.columns.clone()
        };
        columns.retain(
            |column| !matches!(column.value.scalar, Scalar::Slot(slot) if self.hidden_slots.contains(&slot)),
        );
        columns.into_iter().map(|column| self.refer_to(column, position)).collect()
    }

    /// Notes that the statement reads a column.
    pub(super) fn refer_to(&mut self, mut column: Output, position: usize) -> SqlResult<Output> {
        self.count_work(column.value.scalar.size())?;
        column.value.scalar.for_each_slot(&mut |slot| self.references.push(slot));
        column.value.position = position;
        Ok(column)
    }

    pub(super) fn common_table(&self, name: &str) -> Option<&CommonTable> {
        let mut all = self.levels.iter().rev().flat_map(|level| level.common_tables.iter().rev());
        all.find(|table| self.state.schema.is_same_name(&table.name, name))
    }
}

/// Returns the only column with this name.
pub(super) fn find_column<'a>(
    schema: &DatabaseSchema,
    columns: &'a [Output],
    name: &str,
    position: usize,
) -> SqlResult<Option<&'a Output>> {
    let mut found = columns.iter().filter(|column| schema.is_same_name(&column.name, name));
    match (found.next(), found.next()) {
        (first, None) => Ok(first),
        _ => Err(error_at(
            SqlState::AMBIGUOUS_COLUMN,
            format!("column reference \"{name}\" is ambiguous"),
            position,
        )),
    }
}

/// Gives the first columns the names of an alias.
pub(super) fn rename_columns(columns: &mut [Output], relation: &str, names: &[String]) -> SqlResult<()> {
    if names.len() > columns.len() {
        let (available, specified) = (columns.len(), names.len());
        let message = format!(
            "table \"{relation}\" has {available} columns available but {specified} columns specified"
        );
        return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
    }
    for (column, name) in columns.iter_mut().zip(names) {
        column.name.clone_from(name);
    }
    Ok(())
}

/// Returns columns with the same names and types whose values are in consecutive slots.
pub(super) fn in_slots(columns: &[Output], first_slot: usize) -> Vec<Output> {
    let relocate = |(column, slot): (&Output, usize)| {
        let value = Typed {
            scalar: Scalar::Slot(slot),
            collation: column.value.collation.implicit(),
            ..column.value
        };
        Output { name: column.name.clone(), value, origin: column.origin }
    };
    columns.iter().zip(first_slot..).map(relocate).collect()
}
