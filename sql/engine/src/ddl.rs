//! Runs the statements that change the schema.
//!
//! A statement changes a copy of the schema (`change.rs`), and reads or rewrites rows in its own transaction
//! as it goes. `locks.rs` keeps it apart from concurrent changes of the same objects.

mod aggregates;
mod alter_table;
mod audit;
mod change;
mod change_streams;
mod collations;
mod column_types;
mod columns;
mod comments;
mod constraints;
mod copied_definitions;
mod copied_rows;
mod create_table;
mod databases;
mod dependencies;
mod domains;
mod drop;
mod enum_types;
mod exclusions;
mod expressions;
mod extensions;
mod foreign_keys;
mod function_bodies;
mod functions;
mod googlesql;
mod grants;
mod identities;
mod index_methods;
mod indexes;
mod inheritance;
mod locks;
mod materialized_views;
mod names;
mod owners;
mod partition_bounds;
mod partitions;
mod policies;
mod rename;
mod sequences;
mod spanner;
mod spanner_forms;
mod spanner_rules;
mod table_rows;
mod temporary;
mod triggers;
mod truncate;
mod user_types;
mod views;

use std::sync::Arc;

use sql_syntax::{
    Dialect,
    ast::{SchemaStatement, TriggerTiming},
};
use sql_types::SqlResult;

use self::change::Change;
pub(crate) use self::{
    copied_rows::{can_load, load_rows},
    locks::used_by_temporary_objects,
};
use crate::{
    command_names::command_name,
    executor::{CommitStep, Executor, IndexBuild},
    interruption::RunResult,
    role_options::CREATES_DATABASES,
    schema::{Database, DatabaseSchema},
    system::SessionState,
};

pub(crate) struct SchemaChangeOutcome {
    pub(crate) tag: String,
    /// The new schema of the session's database, if the statement has changed that schema.
    pub(crate) schema: Option<Arc<DatabaseSchema>>,
    /// The OID of the object that the statement has created last.
    pub(crate) last_oid: Option<u32>,
}

/// Fails if the client may not run the statement, whatever it names. The owners of objects are checked as it finds them.
pub(crate) fn authorize(state: &SessionState, statement: &SchemaStatement) -> SqlResult<()> {
    state.rights.require_unrestricted(command_name(statement))?;
    match statement {
        SchemaStatement::CreateDatabase { .. } if !state.rights.has_option(CREATES_DATABASES) => {
            Err(state.refusal("permission denied to create database"))
        }
        // Spanner has no owners.
        _ if state.dialect == Dialect::GoogleSql => state.rights.require_schema_change(&state.schema),
        _ if state.dialect == Dialect::SpannerPostgresql => state
            .rights
            .require_schema_change(&state.schema)
            .and_then(|()| spanner_forms::check_statement(statement)),
        _ => Ok(()),
    }
}

/// Runs a statement at the newest snapshot, on a thread that may block.
pub(crate) fn run(
    executor: &mut Executor<'_>,
    statement: &SchemaStatement,
) -> RunResult<SchemaChangeOutcome> {
    authorize(executor.state, statement)?;
    let mut change = Change::new(executor, locks::mode_of(statement));
    let Applied { rows, truncated } = apply(&mut change, statement)?;
    inheritance::update_partitions(&mut change)?;
    exclusions::check_built_exclusions(&change)?;
    googlesql::drop_unused_indexes(&mut change)?;
    spanner::check_row_deletions(&change.schema)?;
    spanner_rules::check_change(&change)?;
    function_bodies::check_names(&change)?;
    change_streams::update_watchers(&mut change)?;
    let tag = rows.map_or(command_name(statement).to_owned(), |count| format!("SELECT {count}"));
    let outcome = finish(change, Some(statement), tag)?;
    executor.fire_truncate(&truncated, TriggerTiming::After).map(|()| outcome)
}

#[derive(Default)]
struct Applied {
    /// Number of the rows of `CREATE TABLE AS`.
    rows: Option<u64>,
    /// The OIDs of the emptied tables.
    truncated: Vec<u32>,
}

/// Makes the changes that a statement names.
fn apply(change: &mut Change<'_, '_>, statement: &SchemaStatement) -> RunResult<Applied> {
    let mut applied = Applied::default();
    match statement {
        SchemaStatement::CreateDatabase { name, is_googlesql, has_c_locale, owner } => {
            let database = Database {
                name: name.clone(),
                is_googlesql: *is_googlesql,
                has_c_locale: *has_c_locale,
                ..Database::default()
            };
            databases::create_database(change, database, owner.as_ref())?
        }
        SchemaStatement::SetDatabaseDefault { name, change: setting } => {
            databases::set_default(change, name, setting)?
        }
        SchemaStatement::SetViewOptions { name, if_exists, options } => {
            views::set_options(change, name, *if_exists, *options)?
        }
        SchemaStatement::DropDatabase { name, if_exists, is_forced } => {
            databases::drop_database(change.executor, name, *if_exists, *is_forced)?;
        }
        SchemaStatement::SetDatabaseOptions { name, options } => {
            spanner::set_database_options(change, name, options)?
        }
        SchemaStatement::CreateSchema { name, if_not_exists, owner } => {
            databases::create_namespace(change, name.as_deref(), *if_not_exists, owner.as_ref())?;
        }
        SchemaStatement::RenameSchema { name, new_name } => {
            databases::rename_namespace(change, name, new_name)?
        }
        SchemaStatement::SetOwner { object, if_exists, owner } => {
            owners::set_owner(change, object, *if_exists, owner)?
        }
        SchemaStatement::SetOwnerOfLargeObject { oid, owner } => {
            owners::set_owner_of_large_object(change, *oid, owner)?
        }
        SchemaStatement::SetSchema { object, if_exists, schema } => {
            rename::set_namespace(change, object, *if_exists, schema)?
        }
        SchemaStatement::DropSchema { names, if_exists, cascade } => {
            drop::drop_namespaces(change, names, *if_exists, *cascade)?;
        }
        SchemaStatement::CreateTable(create) => create_table::create_table(change, create)?,
        SchemaStatement::CreateTableAs(create) => {
            applied.rows = create_table::create_table_as(change, create)?;
        }
        SchemaStatement::CreatePartition { name, if_not_exists, parent, actions, bound, key } => {
            let created =
                partitions::create_partition(change, (name, *if_not_exists), parent, bound, key.as_ref())?;
            created.into_iter().try_for_each(|oid| alter_table::apply_actions(change, oid, actions))?
        }
        SchemaStatement::AttachIndex { name, partition } => {
            inheritance::attach_index(change, name, partition)?
        }
        SchemaStatement::CreateView(create) => views::create_view(change, create)?,
        SchemaStatement::Refresh { name, is_concurrent, with_data } => {
            materialized_views::refresh(change, name, *is_concurrent, *with_data)?
        }
        SchemaStatement::Policy(statement) => policies::run(change, statement)?,
        SchemaStatement::CreateIndex(create) => indexes::create_index(change, create)?,
        SchemaStatement::SetStoredColumn { index, column, is_stored } => {
            indexes::set_stored_column(change, index, column, *is_stored)?
        }
        SchemaStatement::CreateSequence { name, if_not_exists, options } => {
            sequences::create_sequence(change, name, *if_not_exists, options)?;
        }
        SchemaStatement::AlterSequence { name, if_exists, options } => {
            sequences::alter_sequence(change, name, *if_exists, options)?;
        }
        SchemaStatement::CreateCollation { name, if_not_exists, locale, is_of_icu } => {
            collations::create_collation(change, name, *if_not_exists, (locale, *is_of_icu))?
        }
        SchemaStatement::CreateExtension { name, if_not_exists, schema } => {
            extensions::create_extension(change, name, *if_not_exists, schema)?
        }
        SchemaStatement::SetOwnerOfCollation { name, owner } => {
            // Dumps have this statement. It has no effect, because a collation has no owner of its own.
            collations::owned_collation(change, name)?;
            owners::new_owner(change.state, Some(owner))?;
        }
        SchemaStatement::DropCollation { names, if_exists, cascade } => {
            collations::drop_collations(change, names, *if_exists, *cascade)?
        }
        SchemaStatement::DropExtension { names, if_exists } => {
            extensions::drop_extensions(change, names, *if_exists)?
        }
        SchemaStatement::CreateEnum { name, labels } => enum_types::create_enum(change, name, labels)?,
        SchemaStatement::AddEnumLabel { name, label, if_not_exists, neighbor, is_before } => {
            enum_types::add_label(change, name, label, *if_not_exists, neighbor.as_deref(), *is_before)?;
        }
        SchemaStatement::RenameEnumLabel { name, label, new_label } => {
            enum_types::rename_label(change, name, label, new_label)?
        }
        SchemaStatement::RenameType { name, new_name } => user_types::rename_type(change, name, new_name)?,
        SchemaStatement::DropType { names, if_exists, is_domain, cascade } => {
            user_types::drop_types(change, names, *if_exists, *is_domain, *cascade)?
        }
        SchemaStatement::CreateComposite { name, attributes } => {
            user_types::create_composite(change, name, attributes)?
        }
        SchemaStatement::AddAttribute { name, attribute } => {
            user_types::add_attribute(change, name, attribute)?
        }
        SchemaStatement::ReplaceAttribute { name, attribute, definition, if_exists } => {
            user_types::replace_attribute(change, name, attribute, definition.as_ref(), *if_exists)?
        }
        SchemaStatement::RenameAttribute { name, attribute, new_name } => {
            user_types::rename_attribute(change, name, attribute, new_name)?
        }
        SchemaStatement::CreateDomain { name, value, checks } => {
            domains::create_domain(change, name, value, checks)?
        }
        SchemaStatement::AlterDomain { name, action } => domains::alter_domain(change, name, action)?,
        SchemaStatement::Function(statement) => functions::run(change, statement)?,
        SchemaStatement::Trigger(statement) => triggers::run(change, statement)?,
        SchemaStatement::AlterTable { kind, name, if_exists, actions } => {
            alter_table::alter_table(change, *kind, name, *if_exists, actions)?;
        }
        SchemaStatement::Rename { kind, name, if_exists, new_name } => {
            rename::rename_relation(change, *kind, name, *if_exists, new_name)?;
        }
        SchemaStatement::Drop { kind, names, if_exists, cascade, .. } => {
            drop::drop_relations(change, *kind, names, *if_exists, *cascade)?;
        }
        SchemaStatement::Truncate { tables, restart_identity, cascade } => {
            applied.truncated = truncate::truncate(change, tables, *restart_identity, *cascade)?;
        }
        SchemaStatement::Grant(grant) => grants::grant(change, grant)?,
        SchemaStatement::ChangeStream(statement) => change_streams::run(change, statement)?,
        SchemaStatement::Comment { target, text } => comments::comment(change, target, text.as_deref())?,
    }
    Ok(applied)
}

/// Stores and locks what has changed. The audit log records the `statement` of a client.
fn finish(
    mut change: Change<'_, '_>,
    statement: Option<&SchemaStatement>,
    tag: String,
) -> RunResult<SchemaChangeOutcome> {
    let changed = change.save()?;
    let audited =
        statement.and_then(|statement| audit::describe(change.state, statement, &change.schema, &changed));
    change.executor.audit(audited);
    locks::lock_changes(&mut change, &changed)?;
    let is_changed = !changed.is_empty() || change.schema.database != change.state.schema.database;
    let schema = is_changed.then(|| Arc::new(change.schema));
    schema.iter().try_for_each(|schema| change.executor.set_schema(schema.clone(), &changed))?;
    Ok(SchemaChangeOutcome { tag, last_oid: change.last_oid, schema })
}

/// Runs a schema change that a commit causes.
pub(crate) fn run_before_commit(
    executor: &mut Executor<'_>,
    step: &CommitStep,
) -> RunResult<SchemaChangeOutcome> {
    let mut change = Change::new(executor, kv::LockMode::ShareRowExclusive);
    match step {
        CommitStep::TemporaryTables => temporary::apply_commit_actions(&mut change)?,
        CommitStep::NewRoles(ids) => grants::replace_placeholders(&mut change, ids)?,
    }
    finish(change, None, "COMMIT".to_owned())
}

/// Runs one step of `CREATE INDEX CONCURRENTLY` that adds entries, and returns the next step.
pub(crate) fn continue_index_build(executor: &mut Executor<'_>, build: &IndexBuild) -> RunResult<IndexBuild> {
    executor.fill_index(build).map_err(table_rows::as_failed_build)
}

/// Runs the last step of `CREATE INDEX CONCURRENTLY`, which removes the index unless it is complete.
pub(crate) fn end_index_build(
    executor: &mut Executor<'_>,
    build: &IndexBuild,
    is_complete: bool,
) -> RunResult<SchemaChangeOutcome> {
    let mut change = Change::new(executor, kv::LockMode::ShareRowExclusive);
    indexes::end_build(&mut change, build, is_complete)?;
    finish(change, None, "CREATE INDEX".to_owned())
}
