//! Checks the privileges that a plan needs, before it runs or is shown.

use sql_types::SqlResult;

use crate::{
    plan::{Layout, ViewAccess},
    privileges::Protected,
    system::SessionState,
};

impl SessionState {
    pub(crate) fn require_privileges(&self, layout: &Layout) -> SqlResult<()> {
        // The permissions of `etcd.kv` are those of its keys.
        for (table, privilege) in layout.accesses.iter().filter(|(table, _)| !table.is_etcd()) {
            self.rights.require(&self.schema, Protected::table(table), *privilege)?;
        }
        for ViewAccess { owner, table, privilege, .. } in &layout.view_accesses {
            let schema = &self.schema;
            let of_owner = owner.map(|owner| self.rights.of_owner(owner));
            let rights = of_owner.as_ref().unwrap_or(&self.rights);
            // An owner who may change all definitions could also grant the privilege.
            if owner.is_none() || !rights.may_change_all(&schema.database) {
                rights.require(schema, Protected::table(table), *privilege)?;
            }
        }
        layout.used_namespaces.iter().try_for_each(|oid| self.rights.require_usage(&self.schema, *oid))
    }
}
