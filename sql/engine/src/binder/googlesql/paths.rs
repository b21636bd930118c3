//! Resolves the names of GoogleSQL. A path begins with a relation, an alias or a column, and goes on with fields.

use sql_functions::googlesql::type_name;
use sql_syntax::ast::{Expr, ExprKind, QualifiedName};
use sql_types::{SqlResult, SqlState, SqlType};

use super::constant;
use crate::binder::{Binder, Output, Typed, error_at, scope::find_column, window::AGGREGATE_ARGUMENTS};

/// Returns the name of a column or a field without an alias. It may be empty.
pub(in crate::binder) fn implicit_name(expr: &Expr) -> &str {
    match &expr.kind {
        ExprKind::Column(path) => path.last().map_or("", String::as_str),
        ExprKind::Field { name, .. } => name.as_deref().unwrap_or_default(),
        _ => "",
    }
}

/// The beginning of a path.
enum Root {
    Relation,
    Column(Output),
}

impl Binder<'_> {
    /// Searches a name from the innermost query outwards.
    fn root(&self, name: &String, is_alone: bool, at: usize) -> SqlResult<Option<Root>> {
        let schema = &self.state.schema;
        for level in self.levels.iter().rev().filter(|level| !level.is_hidden) {
            // The arguments of an aggregate read the columns before the grouping.
            let has_column =
                || level.names.columns.iter().any(|column| schema.is_same_name(&column.name, name));
            if !(level.clause == AGGREGATE_ARGUMENTS && has_column()) && is_alone {
                let mut aliases = level.aliases.iter().filter(|alias| schema.is_same_name(&alias.name, name));
                if let Some(alias) = aliases.next() {
                    if aliases.any(|other| other.value.scalar != alias.value.scalar) {
                        find_column(schema, &level.aliases, name, at)?;
                    }
                    return Ok(Some(Root::Column(alias.clone())));
                }
            }
            if level
                .names
                .relations
                .iter()
                .any(|relation| relation.is_named(schema, std::slice::from_ref(name)))
            {
                return Ok(Some(Root::Relation));
            } else if let Some(column) = find_column(schema, &level.names.columns, name, at)? {
                return Ok(Some(Root::Column(column.clone())));
            }
        }
        Ok(None)
    }

    pub(in crate::binder) fn path(&mut self, path: &[String], at: usize) -> SqlResult<Output> {
        let (first, mut fields) = path.split_at(1);
        let unknown = |name| error_at(SqlState::UNDEFINED_COLUMN, format!("Unrecognized name: {name}"), at);
        let column = match self.root(&first[0], fields.is_empty(), at)?.ok_or_else(|| unknown(&first[0]))? {
            Root::Column(column) => column,
            Root::Relation => match (self.relation(first, at)?, fields.split_first()) {
                (relation, _) if let Some(element) = &relation.element => {
                    Output { name: String::new(), value: element.clone(), origin: (0, 0) }
                }
                (relation, Some((name, rest))) => {
                    fields = rest;
                    find_column(&self.state.schema, &relation.columns, name, at)?
                        .cloned()
                        .ok_or_else(|| unknown(name))?
                }
                (_, None) => {
                    Output { name: String::new(), value: self.whole_row(first, at)?, origin: (0, 0) }
                }
            },
        };
        if let Some(notes) = &mut self.notes {
            notes.columns.insert(at, column.value.clone());
        }
        let mut column = self.refer_to(column, at)?;
        for name in fields {
            column =
                Output { name: name.clone(), value: self.member(column.value, name, at)?, origin: (0, 0) };
        }
        Ok(column)
    }

    /// Selects a field of a struct, or a member of JSON.
    pub(super) fn member(&mut self, value: Typed, name: &str, at: usize) -> SqlResult<Typed> {
        if value.sql_type == SqlType::JSON {
            return self.googlesql_operator("[]", vec![value, constant(name, SqlType::TEXT, at)], at);
        }
        let fields = if value.sql_type == SqlType::RECORD { self.fields(&value)? } else { Vec::new() };
        let missing = || {
            error_at(
                SqlState::UNDEFINED_COLUMN,
                format!("the {} has no field {name}", type_name(value.sql_type)),
                at,
            )
        };
        let field = find_column(&self.state.schema, &fields, name, at)?.ok_or_else(missing)?;
        self.select_field(&value, field.clone()).map(|field| field.value)
    }

    /// Returns the path that a name in `FROM` stands for, if it begins with a relation or a column.
    pub(in crate::binder) fn array_in_from(&self, name: &QualifiedName) -> Option<Expr> {
        let first = name.schema.as_ref().filter(|_| self.is_googlesql())?;
        let path = ExprKind::Column(vec![first.clone(), name.name.clone()]);
        self.root(first, false, name.position)
            .ok()
            .flatten()
            .map(|_| Expr { kind: path, position: name.position })
    }

    /// Returns the columns of `*` or `row.*`, without the `excepted` ones, and with new values for the `replaced` ones.
    pub(in crate::binder) fn columns_of_star(
        &mut self,
        row: Option<&Expr>,
        excepted: &[String],
        replaced: &[(Expr, String)],
        at: usize,
    ) -> SqlResult<Vec<Output>> {
        if self.notes.is_some() {
            return Err(error_at(
                SqlState::SYNTAX_ERROR,
                "a definition must name its columns instead of *",
                at,
            ));
        }
        let mut columns = match row {
            None => self.star(&[], at)?,
            Some(Expr { kind: ExprKind::Column(path), .. })
                if path.len() == 1 && self.relation(path, at).is_ok_and(|found| !found.is_scalar) =>
            {
                self.star(path, at)?
            }
            Some(row) => self.expression(row).and_then(|row| self.field_values(&row))?,
        };
        self.count_work(columns.len() * (excepted.len() + replaced.len()))?;
        let missing = |name| error_at(SqlState::UNDEFINED_COLUMN, format!("* has no column {name}"), at);
        for name in excepted {
            columns
                .extract_if(.., |column| column.name.eq_ignore_ascii_case(name))
                .last()
                .ok_or_else(|| missing(name))?;
        }
        for (expr, name) in replaced {
            find_column(&self.state.schema, &columns, name, at)?;
            let column = columns
                .iter_mut()
                .find(|column| column.name.eq_ignore_ascii_case(name))
                .ok_or_else(|| missing(name))?;
            *column = Output { name: name.clone(), value: self.expression(expr)?, origin: (0, 0) };
        }
        if columns.is_empty() {
            Err(error_at(SqlState::SYNTAX_ERROR, "* has no columns", at))
        } else {
            Ok(columns)
        }
    }
}
