//! Shows the policies of row level security in the catalog.

use sql_syntax::ast::PolicyCommand;
use sql_types::Datum;

use super::{layouts::Rows, roles::VisibleRoles, session_state::SessionState};
use crate::{
    schema::{Policy, Table},
    stored_expression::StoredExpression,
};

/// Returns the letter of a command in `pg_policy`, and its keyword.
fn command_names(command: PolicyCommand) -> (&'static str, &'static str) {
    match command {
        PolicyCommand::All => ("*", "ALL"),
        PolicyCommand::Select => ("r", "SELECT"),
        PolicyCommand::Insert => ("a", "INSERT"),
        PolicyCommand::Update => ("w", "UPDATE"),
        PolicyCommand::Delete => ("d", "DELETE"),
    }
}

fn condition_text(
    state: &SessionState,
    table: &Table,
    condition: &Option<StoredExpression>,
) -> Option<String> {
    condition.as_ref().map(|stored| state.expression_text(table, stored, false))
}

/// Lists the policies that have a role. One whose roles were all dropped has no effect.
fn shown_policies<'a>(
    state: &'a SessionState,
    roles: &VisibleRoles<'_>,
) -> impl Iterator<Item = (&'a Table, &'a Policy)> {
    state
        .schema
        .policies()
        .filter(|(_, policy)| policy.roles.iter().any(|role| roles.find(*role).is_some()))
        .map(|(table, policy)| (&**table, policy))
}

pub(super) fn pg_policy(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for (table, policy) in shown_policies(state, &roles) {
        let oids = policy.roles.iter().filter_map(|role| roles.find(*role)).map(|(oid, _)| oid.into());
        rows.add()
            .set("oid", policy.oid)
            .set("polname", policy.name.as_str())
            .set("polrelid", table.oid)
            .set("polcmd", command_names(policy.command).0)
            .set("polpermissive", !policy.is_restrictive)
            .set("polroles", Datum::array(oids.collect()))
            .set("polqual", condition_text(state, table, &policy.using))
            .set("polwithcheck", condition_text(state, table, &policy.check));
    }
}

pub(super) fn pg_policies(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for (table, policy) in shown_policies(state, &roles) {
        let names = policy
            .roles
            .iter()
            .filter_map(|role| roles.find(*role))
            .map(|(oid, name)| if oid == 0 { "public" } else { name }.into());
        rows.add()
            .set("schemaname", state.schema.namespace_name(table.namespace))
            .set("tablename", table.name.as_str())
            .set("policyname", policy.name.as_str())
            .set("permissive", if policy.is_restrictive { "RESTRICTIVE" } else { "PERMISSIVE" })
            .set("roles", Datum::array(names.collect()))
            .set("cmd", command_names(policy.command).1)
            .set("qual", condition_text(state, table, &policy.using))
            .set("with_check", condition_text(state, table, &policy.check));
    }
}
