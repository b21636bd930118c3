//! Computes the relations of `pg_catalog` that describe the users' views.
//!
//! PostgreSQL keeps the query of a view as a rule. Here that rule has the OID of its view.

use super::{layouts::Rows, roles::VisibleRoles, session_state::SessionState};

pub(super) fn pg_views(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for view in state.schema.tables.values().filter(|table| table.is_view()) {
        rows.add()
            .set("schemaname", state.schema.namespace_name(view.namespace))
            .set("viewname", view.name.as_str())
            .set("viewowner", roles.owner(&view.access).1)
            .set("definition", state.view_text(view, false));
    }
}

pub(super) fn pg_matviews(state: &SessionState, rows: &mut Rows) {
    let roles = VisibleRoles::new(state);
    for view in state.schema.tables.values().filter(|table| table.is_materialized_view()) {
        rows.add()
            .set("schemaname", state.schema.namespace_name(view.namespace))
            .set("matviewname", view.name.as_str())
            .set("matviewowner", roles.owner(&view.access).1)
            .set("hasindexes", !view.indexes.is_empty())
            .set("ispopulated", view.is_populated)
            .set("definition", state.view_text(view, false));
    }
}

pub(super) fn pg_rewrite(state: &SessionState, rows: &mut Rows) {
    for view in state.schema.views_with(|_| true) {
        rows.add()
            .set("oid", view.oid)
            .set("ev_class", view.oid)
            .set("ev_action", state.view_text(view, false));
    }
}
