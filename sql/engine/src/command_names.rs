//! Gives each schema change its command tag, such as `CREATE TABLE`.

use sql_syntax::ast::{
    AlterTableAction, FunctionName, FunctionStatement, GrantStatement, GrantTarget, NamedDefinition,
    PolicyAction, RelationKind, RoutineWord, SchemaStatement, TriggerAction,
};

/// Returns the name of a statement that cannot run inside a transaction block, and `None` for other
/// statements.
pub(crate) fn must_run_alone(statement: &SchemaStatement) -> Option<&'static str> {
    match statement {
        SchemaStatement::CreateDatabase { .. } | SchemaStatement::DropDatabase { .. } => {
            Some(command_name(statement))
        }
        SchemaStatement::CreateIndex(create) if create.is_concurrent => Some("CREATE INDEX CONCURRENTLY"),
        SchemaStatement::Drop { is_concurrent: true, .. } => Some("DROP INDEX CONCURRENTLY"),
        SchemaStatement::AlterTable { actions, .. } => {
            let is_concurrent =
                |action: &_| matches!(action, AlterTableAction::DetachPartition { is_concurrent: true, .. });
            actions.iter().any(is_concurrent).then_some("ALTER TABLE ... DETACH CONCURRENTLY")
        }
        _ => None,
    }
}

/// Returns the name by which command tags and errors call the statement.
pub(crate) fn command_name(statement: &SchemaStatement) -> &'static str {
    use RelationKind::{Index, MaterializedView, Sequence, Table, View};
    match statement {
        SchemaStatement::CreateDatabase { .. } => "CREATE DATABASE",
        SchemaStatement::DropDatabase { .. } => "DROP DATABASE",
        SchemaStatement::SetViewOptions { .. } => "ALTER VIEW",
        SchemaStatement::SetDatabaseOptions { .. } | SchemaStatement::SetDatabaseDefault { .. } => {
            "ALTER DATABASE"
        }
        SchemaStatement::CreateSchema { .. } => "CREATE SCHEMA",
        SchemaStatement::DropSchema { .. } => "DROP SCHEMA",
        SchemaStatement::CreateTable(_) | SchemaStatement::CreatePartition { .. } => "CREATE TABLE",
        SchemaStatement::CreateTableAs(create) if create.is_materialized_view => "CREATE MATERIALIZED VIEW",
        SchemaStatement::Refresh { .. } => "REFRESH MATERIALIZED VIEW",
        SchemaStatement::Drop { kind: MaterializedView, .. } => "DROP MATERIALIZED VIEW",
        SchemaStatement::AlterTable { kind: MaterializedView, .. }
        | SchemaStatement::Rename { kind: MaterializedView, .. } => "ALTER MATERIALIZED VIEW",
        SchemaStatement::Policy(statement) => match statement.action {
            PolicyAction::Create { .. } => "CREATE POLICY",
            PolicyAction::Alter(_) | PolicyAction::Rename(_) => "ALTER POLICY",
            PolicyAction::Drop { .. } => "DROP POLICY",
        },
        SchemaStatement::CreateTableAs(_) => "CREATE TABLE AS",
        SchemaStatement::CreateView(_) => "CREATE VIEW",
        SchemaStatement::Drop { kind: View, .. } => "DROP VIEW",
        SchemaStatement::CreateIndex(_) => "CREATE INDEX",
        SchemaStatement::SetOwnerOfLargeObject { .. } => "ALTER LARGE OBJECT",
        SchemaStatement::CreateCollation { .. } => "CREATE COLLATION",
        SchemaStatement::SetOwnerOfCollation { .. } => "ALTER COLLATION",
        SchemaStatement::DropCollation { .. } => "DROP COLLATION",
        SchemaStatement::CreateExtension { .. } => "CREATE EXTENSION",
        SchemaStatement::DropExtension { .. } => "DROP EXTENSION",
        SchemaStatement::CreateEnum { .. } | SchemaStatement::CreateComposite { .. } => "CREATE TYPE",
        SchemaStatement::CreateDomain { .. } => "CREATE DOMAIN",
        SchemaStatement::AlterDomain { .. } => "ALTER DOMAIN",
        SchemaStatement::DropType { is_domain: true, .. } => "DROP DOMAIN",
        SchemaStatement::Function(FunctionStatement::Create(create)) if create.is_procedure => {
            "CREATE PROCEDURE"
        }
        SchemaStatement::Function(FunctionStatement::Create(create)) if create.aggregate.is_some() => {
            "CREATE AGGREGATE"
        }
        SchemaStatement::Function(FunctionStatement::Create(_)) => "CREATE FUNCTION",
        SchemaStatement::Function(FunctionStatement::Alter(name, _) | FunctionStatement::Rename(name, _)) => {
            alter_command(name)
        }
        SchemaStatement::Function(FunctionStatement::Drop { names, .. }) => {
            match names.first().map(|name| name.word) {
                Some(RoutineWord::Function) => "DROP FUNCTION",
                Some(RoutineWord::Procedure) => "DROP PROCEDURE",
                Some(RoutineWord::Aggregate) => "DROP AGGREGATE",
                Some(RoutineWord::Routine) | None => "DROP ROUTINE",
            }
        }
        SchemaStatement::Trigger(statement) => match statement.action {
            TriggerAction::Create(_) => "CREATE TRIGGER",
            TriggerAction::Rename(_) => "ALTER TRIGGER",
            TriggerAction::Drop { .. } => "DROP TRIGGER",
        },
        SchemaStatement::AddEnumLabel { .. }
        | SchemaStatement::RenameEnumLabel { .. }
        | SchemaStatement::AddAttribute { .. }
        | SchemaStatement::ReplaceAttribute { .. }
        | SchemaStatement::RenameAttribute { .. }
        | SchemaStatement::RenameType { .. } => "ALTER TYPE",
        SchemaStatement::DropType { .. } => "DROP TYPE",
        SchemaStatement::CreateSequence { .. } => "CREATE SEQUENCE",
        SchemaStatement::AlterTable { kind: View, .. } | SchemaStatement::Rename { kind: View, .. } => {
            "ALTER VIEW"
        }
        SchemaStatement::AlterTable { .. } | SchemaStatement::Rename { kind: Table, .. } => "ALTER TABLE",
        SchemaStatement::Rename { kind: Index, .. }
        | SchemaStatement::SetStoredColumn { .. }
        | SchemaStatement::AttachIndex { .. } => "ALTER INDEX",
        SchemaStatement::AlterSequence { .. } | SchemaStatement::Rename { kind: Sequence, .. } => {
            "ALTER SEQUENCE"
        }
        SchemaStatement::Drop { kind: Table, .. } => "DROP TABLE",
        SchemaStatement::Drop { kind: Index, .. } => "DROP INDEX",
        SchemaStatement::Drop { kind: Sequence, .. } => "DROP SEQUENCE",
        SchemaStatement::Truncate { .. } => "TRUNCATE TABLE",
        SchemaStatement::RenameSchema { .. } => "ALTER SCHEMA",
        SchemaStatement::SetOwner { object, .. } | SchemaStatement::SetSchema { object, .. } => {
            match object {
                NamedDefinition::Database(_) => "ALTER DATABASE",
                NamedDefinition::Schema(_) => "ALTER SCHEMA",
                NamedDefinition::Relation(Table, _) => "ALTER TABLE",
                NamedDefinition::Relation(View, _) => "ALTER VIEW",
                NamedDefinition::Relation(MaterializedView, _) => "ALTER MATERIALIZED VIEW",
                NamedDefinition::Relation(Index, _) => "ALTER INDEX",
                NamedDefinition::Relation(Sequence, _) => "ALTER SEQUENCE",
                NamedDefinition::Type(_) => "ALTER TYPE",
                NamedDefinition::Function(name) => alter_command(name),
            }
        }
        SchemaStatement::Grant(GrantStatement { target: GrantTarget::Later { .. }, .. }) => {
            "ALTER DEFAULT PRIVILEGES"
        }
        SchemaStatement::Grant(grant) if grant.is_revoke => "REVOKE",
        SchemaStatement::Grant(_) => "GRANT",
        SchemaStatement::ChangeStream(_) => "CHANGE STREAM",
        SchemaStatement::Comment { .. } => "COMMENT",
    }
}

fn alter_command(name: &FunctionName) -> &'static str {
    match name.word {
        RoutineWord::Function => "ALTER FUNCTION",
        RoutineWord::Procedure => "ALTER PROCEDURE",
        RoutineWord::Aggregate => "ALTER AGGREGATE",
        RoutineWord::Routine => "ALTER ROUTINE",
    }
}
