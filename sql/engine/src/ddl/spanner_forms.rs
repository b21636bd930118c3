//! Refuses the statements and clauses of PostgreSQL that Spanner's dialect of it lacks.
//!
//! This module looks only at the statement. `spanner_rules.rs` looks at the schema that results from it.

use sql_syntax::ast::{
    AlterTableAction, ColumnDefinition, CreateIndex, CreateTable, DefaultClause, Expr, ExprKind,
    ForeignKeyClause, IndexedColumn, IsTest, ReferentialAction, RelationKind, SchemaStatement,
    SequenceOptions, TableConstraint, TableConstraintKind,
};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::command_names::command_name;

/// The name of the first part that Spanner lacks, if there is one.
type Lacking = Option<&'static str>;

pub(super) fn check_statement(statement: &SchemaStatement) -> SqlResult<()> {
    in_statement(statement).map_or(Ok(()), |part| {
        Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, format!("Spanner does not support {part}")))
    })
}

fn in_statement(statement: &SchemaStatement) -> Lacking {
    match statement {
        SchemaStatement::CreateTable(create) => in_table(create),
        SchemaStatement::CreateIndex(create) => in_index(create),
        SchemaStatement::CreateView(create) => {
            (!create.columns.is_empty()).then_some("a list of columns for a view")
        }
        SchemaStatement::CreateSequence { options, .. } | SchemaStatement::AlterSequence { options, .. } => {
            in_sequence(options)
        }
        SchemaStatement::AlterTable { actions, .. } => in_actions(actions),
        SchemaStatement::Drop { cascade: true, .. } | SchemaStatement::DropSchema { cascade: true, .. } => {
            Some("DROP with CASCADE")
        }
        SchemaStatement::Drop { names, .. } => (names.len() > 1).then_some("DROP of several objects"),
        SchemaStatement::Rename { kind, .. } => {
            (*kind != RelationKind::Table).then_some("RENAME of anything but a table")
        }
        SchemaStatement::CreateDatabase { .. }
        | SchemaStatement::DropDatabase { .. }
        | SchemaStatement::SetDatabaseOptions { .. } => None,
        SchemaStatement::CreateSchema { .. }
        | SchemaStatement::DropSchema { .. }
        | SchemaStatement::ChangeStream(_)
        | SchemaStatement::Grant(_) => None,
        _ => Some(command_name(statement)),
    }
}

fn in_table(create: &CreateTable) -> Lacking {
    (create.partition_key.is_some().then_some("PARTITION BY"))
        .or((!create.models.is_empty()).then_some("LIKE"))
        .or_else(|| create.columns.iter().find_map(in_column))
        .or_else(|| create.constraints.iter().find_map(in_constraint))
}

fn in_column(column: &ColumnDefinition) -> Lacking {
    match &column.default {
        _ if column.collation.is_some() => Some("COLLATE"),
        Some(DefaultClause::Identity { is_always: true, .. }) => Some("GENERATED ALWAYS AS IDENTITY"),
        Some(DefaultClause::Identity { options, .. }) => in_sequence(options),
        _ => None,
    }
}

fn in_constraint(constraint: &TableConstraint) -> Lacking {
    match &constraint.kind {
        _ if constraint.deferral.is_some() => Some("DEFERRABLE"),
        _ if constraint.is_not_valid => Some("NOT VALID"),
        TableConstraintKind::PrimaryKey(_) if constraint.name.is_some() => Some("a name for the primary key"),
        TableConstraintKind::Unique { .. } => Some("UNIQUE constraints. Create a unique index instead"),
        TableConstraintKind::Exclusion(_) => Some("EXCLUDE"),
        TableConstraintKind::ForeignKey(key) if !key.is_interleave => in_foreign_key(key),
        _ => None,
    }
}

fn in_foreign_key(key: &ForeignKeyClause) -> Lacking {
    match (key.on_delete, key.on_update) {
        _ if key.referenced_columns.is_empty() => Some("a foreign key that names no referenced columns"),
        (ReferentialAction::NoAction | ReferentialAction::Cascade, ReferentialAction::NoAction) => None,
        _ => Some("actions of a foreign key other than ON DELETE CASCADE"),
    }
}

fn in_index(create: &CreateIndex) -> Lacking {
    let has_order = |key: &IndexedColumn| {
        key.operator_class.is_some() || matches!(key.value.kind, ExprKind::Collate { .. })
    };
    let parts = [
        (create.name.is_none(), "an index without a name"),
        (create.method.is_some(), "USING in an index"),
        (create.nulls_are_equal, "NULLS NOT DISTINCT"),
        (create.columns.iter().any(has_order), "COLLATE or an operator class in an index"),
        (
            !create.predicate.as_deref().is_none_or(only_excludes_nulls),
            "a condition of an index other than IS NOT NULL",
        ),
    ];
    parts.into_iter().find_map(|(is_there, part)| is_there.then_some(part))
}

fn only_excludes_nulls(condition: &Expr) -> bool {
    match &condition.kind {
        ExprKind::And(parts) => parts.iter().all(only_excludes_nulls),
        ExprKind::Is { operand, test: IsTest::Null, is_negated: true } => {
            matches!(operand.kind, ExprKind::Column(_))
        }
        _ => false,
    }
}

fn in_sequence(options: &SequenceOptions) -> Lacking {
    let has_limits = options.min_value.flatten().or(options.max_value.flatten()).is_some();
    let has_other = options.increment.or(options.cache).is_some() || options.type_name.is_some();
    let has_owner = matches!(options.owned_by, Some(Some(_)));
    (has_limits || has_other || has_owner || options.cycle == Some(true))
        .then_some("this option of a sequence")
}

fn in_actions(actions: &[AlterTableAction]) -> Lacking {
    use AlterTableAction::*;
    let alters_column = |action: &_| matches!(action, SetType { .. } | SetNotNull { .. } | SetDefault { .. });
    if actions.len() > 1 && !actions.iter().all(alters_column) {
        return Some("several actions in one ALTER TABLE");
    }
    actions.iter().find_map(|action| match action {
        AddColumn { column, constraints, .. } => {
            in_column(column).or_else(|| constraints.iter().find_map(in_constraint))
        }
        AddConstraint(constraint) => in_constraint(constraint),
        DropColumn { cascade, .. } | DropConstraint { cascade, .. } => cascade.then_some("DROP with CASCADE"),
        SetType { collation: Some(_), .. } | SetType { using: Some(_), .. } => {
            Some("COLLATE or USING for a new type")
        }
        AlterIdentity { is_always: None, options, .. } => in_sequence(options),
        SetType { .. }
        | SetNotNull { .. }
        | SetDefault { .. }
        | SetRowDeletion { .. }
        | SetParentAction(_) => None,
        _ => Some("this action of ALTER TABLE"),
    })
}
