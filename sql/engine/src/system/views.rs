//! Computes the relations of `pg_catalog` that describe the users' views.
//!
//! PostgreSQL keeps the query of a view as a rule. Here that rule has the OID of its view.

use std::collections::BTreeSet;

use super::{
    layouts::{PG_CLASS, Rows},
    session_state::SessionState,
};

/// OID of `pg_rewrite`.
const PG_REWRITE: u32 = 2618;

pub(super) fn pg_views(state: &SessionState, rows: &mut Rows) {
    for view in state.schema.views_with(|_| true) {
        rows.add()
            .set("schemaname", state.schema.namespace_name(view.namespace))
            .set("viewname", view.name.as_str())
            .set("viewowner", state.user.as_str())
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

/// Adds the rows of `pg_depend` for the rule of each view. A rule depends on a whole relation if it reads none of its columns.
pub(super) fn add_dependencies(state: &SessionState, rows: &mut Rows) {
    for (view, query) in state.schema.tables.values().filter_map(|view| Some((view, view.query.as_ref()?))) {
        let mut used: BTreeSet<_> =
            query.read_columns().map(|(oid, position)| (oid, position as i64 + 1, "n")).collect();
        let with_columns: BTreeSet<u32> = used.iter().map(|(oid, ..)| *oid).collect();
        let others = query
            .objects()
            .filter(|oid| state.schema.tables.contains_key(oid) && !with_columns.contains(oid));
        used.extend(others.map(|oid| (oid, 0, "n")).chain(["i", "n"].map(|kind| (view.oid, 0, kind))));
        for (oid, column_number, kind) in used {
            let mut row = rows.add();
            row.set("classid", PG_REWRITE).set("objid", view.oid).set("deptype", kind);
            row.set("refclassid", PG_CLASS).set("refobjid", oid).set("refobjsubid", column_number);
        }
    }
}
