//! Gives each system relation the function that computes its rows.

use std::sync::LazyLock;

use sql_types::{Datum, SqlType};

use super::{
    dependencies, information_schema,
    layouts::{LAYOUTS, Layout, Rows, SPANNER_LAYOUTS},
    partitions, policies, roles, routines, schema_rows, server_rows,
    session_state::SessionState,
    sessions, spanner_schema,
    stored_rows::{self, StoredFacts},
    triggers, views,
};
use crate::{
    interruption::RunResult,
    schema::{GOOGLESQL_INFORMATION_SCHEMA, INFORMATION_SCHEMA, PG_CATALOG, SPANNER_INFORMATION_SCHEMA},
};

/// A relation of `pg_catalog` or `information_schema`, whose rows are computed for each scan.
#[derive(Debug)]
pub(crate) struct SystemRelation {
    pub(crate) oid: u32,
    pub(crate) namespace: u32,
    pub(crate) name: &'static str,
    pub(crate) columns: &'static [(&'static str, SqlType)],
    layout: &'static Layout,
}

static RELATIONS: LazyLock<Vec<SystemRelation>> = LazyLock::new(|| {
    let relation = |layout: &'static Layout| SystemRelation {
        oid: layout.oid,
        namespace: layout.namespace,
        name: layout.name,
        columns: &layout.columns,
        layout,
    };
    LAYOUTS.iter().chain(&*SPANNER_LAYOUTS).map(relation).collect()
});

pub(crate) fn find_relation(namespace: u32, name: &str) -> Option<&'static SystemRelation> {
    let is_named = |own: &str| {
        own == name || (namespace == GOOGLESQL_INFORMATION_SCHEMA && own.eq_ignore_ascii_case(name))
    };
    RELATIONS.iter().find(|relation| relation.namespace == namespace && is_named(relation.name))
}

/// Returns whether PostgreSQL has this system relation, which is missing here.
pub(crate) fn is_missing_relation(namespace: u32, name: &str) -> bool {
    namespace == if name.starts_with("pg_") { PG_CATALOG } else { INFORMATION_SCHEMA }
        && include_str!("missing.txt").split_ascii_whitespace().any(|missing| missing == name)
}

/// Lists the relations of a namespace that can have rows, or those that are always empty.
#[cfg(test)]
pub(crate) fn relation_names(namespace: u32, has_rows: bool) -> impl Iterator<Item = &'static str> {
    let names = LAYOUTS.iter().filter(move |layout| layout.namespace == namespace).map(|layout| layout.name);
    names.filter(move |name| (stored_source(name).is_some() || row_source(name).is_some()) == has_rows)
}

impl SystemRelation {
    pub(crate) fn is_view(&self) -> bool {
        self.layout.is_view
    }

    pub(crate) fn rows(&self, state: &SessionState, facts: &dyn StoredFacts) -> RunResult<Vec<Vec<Datum>>> {
        let mut rows = Rows::new(self.layout);
        if matches!(self.namespace, GOOGLESQL_INFORMATION_SCHEMA | SPANNER_INFORMATION_SCHEMA) {
            spanner_schema::add_rows(&self.name.to_ascii_uppercase(), state, &mut rows);
        } else if let Some(add_rows) = stored_source(self.name) {
            add_rows(state, facts, &mut rows)?;
        } else if let Some(add_rows) = row_source(self.name) {
            add_rows(state, &mut rows);
        }
        Ok(rows.rows)
    }
}

type StoredSource = fn(&SessionState, &dyn StoredFacts, &mut Rows) -> RunResult<()>;

/// Works like [`row_source`], for the relations that read stored data.
fn stored_source(name: &str) -> Option<StoredSource> {
    Some(match name {
        "pg_class" => schema_rows::pg_class,
        "pg_database" => stored_rows::pg_database,
        "pg_db_role_setting" => roles::pg_db_role_setting,
        "pg_depend" => dependencies::pg_depend,
        "pg_largeobject_metadata" => stored_rows::pg_largeobject_metadata,
        "pg_prepared_statements" => stored_rows::pg_prepared_statements,
        "pg_sequences" => stored_rows::pg_sequences,
        "pg_stat_all_tables" | "pg_stat_user_tables" => stored_rows::pg_stat_tables,
        "pg_shdescription" => stored_rows::pg_shdescription,
        "pg_stat_database" => stored_rows::pg_stat_database,
        _ => return None,
    })
}

/// Returns the function that adds a relation's rows, or `None` if the relation is always empty.
fn row_source(name: &str) -> Option<fn(&SessionState, &mut Rows)> {
    Some(match name {
        "pg_am" => server_rows::pg_am,
        "pg_aggregate" => routines::pg_aggregate,
        "pg_attrdef" => schema_rows::pg_attrdef,
        "pg_attribute" => schema_rows::pg_attribute,
        "pg_auth_members" => roles::pg_auth_members,
        "pg_available_extensions" => server_rows::pg_available_extensions,
        "pg_cast" => server_rows::pg_cast,
        "pg_collation" => server_rows::pg_collation,
        "pg_constraint" => schema_rows::pg_constraint,
        "pg_default_acl" => roles::pg_default_acl,
        "pg_description" => schema_rows::pg_description,
        "pg_enum" => server_rows::pg_enum,
        "pg_extension" => server_rows::pg_extension,
        "pg_index" => schema_rows::pg_index,
        "pg_indexes" => schema_rows::pg_indexes,
        "pg_inherits" => partitions::pg_inherits,
        "pg_language" => server_rows::pg_language,
        "pg_locks" => sessions::pg_locks,
        "pg_matviews" => views::pg_matviews,
        "pg_namespace" => schema_rows::pg_namespace,
        "pg_opclass" => server_rows::pg_opclass,
        "pg_partitioned_table" => partitions::pg_partitioned_table,
        "pg_policies" => policies::pg_policies,
        "pg_policy" => policies::pg_policy,
        "pg_proc" => server_rows::pg_proc,
        "pg_range" => server_rows::pg_range,
        "pg_rewrite" => views::pg_rewrite,
        "pg_roles" => roles::pg_roles,
        "pg_sequence" => schema_rows::pg_sequence,
        "pg_settings" => server_rows::pg_settings,
        "pg_stat_activity" => sessions::pg_stat_activity,
        "pg_stat_all_indexes"
        | "pg_stat_user_indexes"
        | "pg_statio_all_indexes"
        | "pg_statio_user_indexes" => stored_rows::pg_stat_indexes,
        "pg_stat_archiver" | "pg_stat_bgwriter" => stored_rows::pg_stat_process,
        "pg_stat_progress_copy" => sessions::pg_stat_progress_copy,
        "pg_stat_progress_create_index" => sessions::pg_stat_progress_create_index,
        "pg_statio_all_tables" | "pg_statio_user_tables" => stored_rows::pg_statio_tables,
        "pg_tables" => schema_rows::pg_tables,
        "pg_tablespace" => server_rows::pg_tablespace,
        "pg_timezone_names" => server_rows::pg_timezone_names,
        "pg_trigger" => triggers::pg_trigger,
        "pg_ts_config" => server_rows::pg_ts_config,
        "pg_type" => server_rows::pg_type,
        "pg_user" => roles::pg_user,
        "pg_views" => views::pg_views,
        "check_constraints" => information_schema::check_constraints,
        "columns" => information_schema::columns,
        "constraint_column_usage" => information_schema::constraint_column_usage,
        "domains" => information_schema::domains,
        "key_column_usage" => information_schema::key_column_usage,
        "parameters" => routines::parameters,
        "referential_constraints" => information_schema::referential_constraints,
        "routines" => routines::routines,
        "schemata" => information_schema::schemata,
        "sequences" => information_schema::sequences,
        "table_constraints" => information_schema::table_constraints,
        "table_privileges" => roles::table_privileges,
        "tables" => information_schema::tables,
        "triggers" => triggers::triggers,
        "views" => information_schema::views,
        _ => return None,
    })
}
