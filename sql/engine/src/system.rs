//! Provides `pg_catalog`, `information_schema`, and the functions that read the catalog or the session.
//!
//! The relations are computed from the session's schema on each scan, so they show uncommitted changes too.

mod comments;
mod definitions;
mod dependencies;
mod expression_text;
mod functions;
mod googlesql_definitions;
mod information_schema;
mod layouts;
mod names;
mod partitions;
mod policies;
mod privilege_functions;
mod relations;
mod roles;
mod routines;
mod schema_rows;
mod server_rows;
mod session_state;
mod sessions;
mod spanner_definitions;
mod spanner_schema;
mod stored_rows;
mod triggers;
mod type_facts;
mod views;

#[cfg(test)]
pub(crate) use self::{functions::FUNCTIONS, relations::relation_names};
pub(crate) use self::{
    functions::{CATALOG_SETS, SystemFunction, find_function},
    googlesql_definitions::googlesql_definitions,
    relations::{SystemRelation, find_relation, is_missing_relation},
    session_state::{SessionState, Setting, sql_time},
    spanner_definitions::spanner_definitions,
    stored_rows::{PreparedFacts, StoredFacts},
};
