//! Spells defaults, indexes and constraints as SQL.

use sql_functions::extension_of_overload;
use sql_types::{quote_identifier, quote_literal};

use super::{names::Names, session_state::SessionState};
use crate::{
    operator_classes::{OPERATOR_CLASSES, OperatorClass},
    schema::{
        Check, Column, ColumnDefault, DatabaseSchema, Deferral, Domain, ForeignKey, ForeignKeyAction, Index,
        IndexKind, IndexedColumn, Table, UserType,
    },
    stored_expression::order_text,
};

/// A constraint of a table.
#[derive(Clone, Copy)]
pub(super) struct Constraint<'a> {
    pub(super) oid: u32,
    pub(super) name: &'a str,
    pub(super) comment: Option<&'a str>,
    pub(super) table: &'a Table,
    pub(super) rule: Rule<'a>,
}

#[derive(Clone, Copy)]
pub(super) enum Rule<'a> {
    PrimaryKey(&'a Index),
    Unique(&'a Index),
    Exclusion(&'a Index),
    Check(&'a Check),
    ForeignKey(&'a ForeignKey),
}

impl Rule<'_> {
    pub(super) fn keyword(self) -> &'static str {
        match self {
            Rule::PrimaryKey(_) => "PRIMARY KEY",
            Rule::Unique(_) => "UNIQUE",
            Rule::Exclusion(_) => "EXCLUDE",
            Rule::Check(_) => "CHECK",
            Rule::ForeignKey(_) => "FOREIGN KEY",
        }
    }

    pub(super) fn deferral(self) -> Option<Deferral> {
        match self {
            Rule::PrimaryKey(index) | Rule::Unique(index) | Rule::Exclusion(index) => index.deferral,
            Rule::Check(_) => None,
            Rule::ForeignKey(key) => key.deferral,
        }
    }

    pub(super) fn is_not_valid(self) -> bool {
        matches!(
            self,
            Rule::Check(Check { is_not_valid: true, .. })
                | Rule::ForeignKey(ForeignKey { is_not_valid: true, .. })
        )
    }

    /// Returns the positions of the constrained columns.
    pub(super) fn positions(self) -> Vec<usize> {
        match self {
            Rule::PrimaryKey(index) | Rule::Unique(index) | Rule::Exclusion(index) => {
                index.declared_columns().filter_map(|column| column.position()).collect()
            }
            Rule::Check(check) => check.expression.columns(),
            Rule::ForeignKey(key) => key.columns.clone(),
        }
    }
}

/// Lists the constraints of all tables.
pub(super) fn constraints(names: Names<'_>) -> impl Iterator<Item = Constraint<'_>> {
    names.schema.tables.values().flat_map(|table| {
        let keys = table.indexes.iter().filter_map(|index| match index.kind {
            IndexKind::PrimaryKey(oid) => {
                Some((oid, &index.name, &index.constraint_comment, Rule::PrimaryKey(index)))
            }
            IndexKind::UniqueConstraint(oid) => {
                Some((oid, &index.name, &index.constraint_comment, Rule::Unique(index)))
            }
            IndexKind::Exclusion(oid) => {
                Some((oid, &index.name, &index.constraint_comment, Rule::Exclusion(index)))
            }
            IndexKind::Plain | IndexKind::Unique => None,
        });
        let checks =
            table.checks.iter().map(|check| (check.oid, &check.name, &check.comment, Rule::Check(check)));
        let references =
            table.foreign_keys.iter().map(|key| (key.oid, &key.name, &key.comment, Rule::ForeignKey(key)));
        keys.chain(checks).chain(references).map(move |(oid, name, comment, rule)| Constraint {
            oid,
            name,
            comment: comment.as_deref(),
            table,
            rule,
        })
    })
}

/// Lists the checks of all domains.
pub(super) fn domain_checks(schema: &DatabaseSchema) -> impl Iterator<Item = (&UserType, &Domain, &Check)> {
    schema.domains().flat_map(|(found, domain)| domain.checks.iter().map(move |check| (found, domain, check)))
}

/// Returns the letter of an action in `pg_constraint`, and its keywords.
pub(super) fn action_names(action: ForeignKeyAction) -> (&'static str, &'static str) {
    match action {
        ForeignKeyAction::NoAction => ("a", "NO ACTION"),
        ForeignKeyAction::Restrict => ("r", "RESTRICT"),
        ForeignKeyAction::Cascade => ("c", "CASCADE"),
        ForeignKeyAction::SetNull => ("n", "SET NULL"),
        ForeignKeyAction::SetDefault => ("d", "SET DEFAULT"),
    }
}

pub(super) fn column_list(table: &Table, positions: &[usize]) -> String {
    let names = positions.iter().map(|position| quote_identifier(&table.columns[*position].name));
    names.collect::<Vec<_>>().join(", ")
}

pub(super) fn constraint_text(state: &SessionState, constraint: Constraint<'_>, is_pretty: bool) -> String {
    let (Constraint { table, rule, .. }, names) = (constraint, state.names());
    let argument = match rule {
        Rule::Check(check) => state.expression_text(table, &check.expression, is_pretty),
        _ => column_list(table, &rule.positions()),
    };
    let nulls = if let Rule::Unique(index) = rule { nulls_clause(index) } else { "" };
    let mut text = match rule {
        Rule::Exclusion(index) => exclusion_text(state, table, index, is_pretty),
        _ => format!("{}{nulls} ({argument})", rule.keyword()),
    };
    if let Rule::ForeignKey(key) = rule
        && let Some(parent) = names.schema.tables.get(&key.parent)
    {
        let parent_name = names.shortest(parent.namespace, &parent.name);
        text += &format!(" REFERENCES {parent_name}({})", column_list(parent, &key.parent_columns));
        for (event, action) in [("UPDATE", key.on_update), ("DELETE", key.on_delete)] {
            if action != ForeignKeyAction::NoAction {
                text += &format!(" ON {event} {}", action_names(action).1);
            }
        }
    }
    text += match rule.deferral() {
        None => "",
        Some(Deferral::InitiallyImmediate) => " DEFERRABLE",
        Some(Deferral::InitiallyDeferred) => " DEFERRABLE INITIALLY DEFERRED",
    };
    text + if rule.is_not_valid() { " NOT VALID" } else { "" }
}

fn exclusion_text(state: &SessionState, table: &Table, index: &Index, is_pretty: bool) -> String {
    let part = |(place, operator): &(usize, String)| {
        let column = &index.columns[*place];
        // The other methods have no operator class for `citext`, and use that of `text`.
        let extension = extension_of_overload(operator, &[column.sql_type(table); 2])
            .filter(|_| matches!(index.method.as_deref(), None | Some("hash")));
        format!(
            "{} WITH {}",
            key_text(state, table, column, is_pretty),
            state.operator_text(extension, operator)
        )
    };
    let (method, parts) =
        (index.method.as_deref().unwrap_or("btree"), Vec::from_iter(index.operators.iter().map(part)));
    let predicate = index
        .predicate
        .as_ref()
        .map(|predicate| format!(" WHERE ({})", state.expression_text(table, predicate, is_pretty)));
    format!(
        "EXCLUDE USING {method} ({}){}{}",
        parts.join(", "),
        included_text(table, index),
        predicate.unwrap_or_default()
    )
}

fn included_text(table: &Table, index: &Index) -> String {
    if index.included.is_empty() {
        String::new()
    } else {
        format!(" INCLUDE ({})", column_list(table, &index.included))
    }
}

fn nulls_clause(index: &Index) -> &'static str {
    if index.nulls_are_equal { " NULLS NOT DISTINCT" } else { "" }
}

pub(super) fn index_text(state: &SessionState, table: &Table, index: &Index, is_pretty: bool) -> String {
    let spell = if is_pretty { Names::shortest } else { Names::qualified };
    index_text_on(
        state,
        table,
        index,
        is_pretty,
        &format!(
            "{}{} USING {}",
            if table.partitioning.is_some() { "ONLY " } else { "" },
            spell(state.names(), table.namespace, &table.name),
            index.method.as_deref().unwrap_or("btree")
        ),
    )
}

/// Spells a column of an index with its collation, its operator class and its order.
fn key_text(state: &SessionState, table: &Table, column: &IndexedColumn, is_pretty: bool) -> String {
    let class = column.operator_class.as_ref().map_or(String::new(), |name| {
        let extension =
            OPERATOR_CLASSES.iter().find(|class| class.name == name).and_then(OperatorClass::extension);
        format!(" {}{name}", extension.map_or(String::new(), |extension| state.extension_prefix(extension)))
    });
    let collation = column
        .collation
        .as_ref()
        .map_or(String::new(), |name| format!(" COLLATE {}", state.collation_text(name)));
    state.index_column_text(table, column, is_pretty)
        + &collation
        + &class
        + order_text(column.is_descending, column.nulls_first)
}

/// Spells an index with `target` between `ON` and its columns.
pub(super) fn index_text_on(
    state: &SessionState,
    table: &Table,
    index: &Index,
    is_pretty: bool,
    target: &str,
) -> String {
    let columns = index.declared_columns().map(|column| key_text(state, table, column, is_pretty));
    let mut text = format!(
        "CREATE {}INDEX {} ON {target} ({})",
        if index.kind.is_unique() { "UNIQUE " } else { "" },
        quote_identifier(&index.name),
        columns.collect::<Vec<_>>().join(", ")
    );
    text += &included_text(table, index);
    text += nulls_clause(index);
    text.extend(
        index
            .predicate
            .iter()
            .map(|predicate| format!(" WHERE {}", state.expression_text(table, predicate, is_pretty))),
    );
    text
}

/// Spells the default of a column, or the expression of a generated column.
pub(super) fn default_text(state: &SessionState, table: &Table, column: &Column) -> Option<String> {
    let names = state.names();
    match &column.default {
        ColumnDefault::Null | ColumnDefault::Identity { .. } => None,
        ColumnDefault::Expression(stored) | ColumnDefault::Generated(stored) => {
            Some(state.expression_text(table, stored, false))
        }
        ColumnDefault::Sequence(oid) => {
            let sequence = names.schema.sequences.get(oid)?;
            Some(format!(
                "nextval({}::regclass)",
                quote_literal(&names.shortest(sequence.namespace, &sequence.name))
            ))
        }
    }
}
