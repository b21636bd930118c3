//! Implements [`RoleCatalog`], a catalog whose roles tests can change.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use api::{
    AccessRules, Action, AnnouncedNode, Catalog, Cluster, Completion, LoginSwitch, MembershipChange, Permit,
    Resource, Schema, SchemaChange, SchemaEvent,
};
use core_types::{NodeId, RoleId};
use runtime::sync::Mutex;
use tokio::sync::broadcast;

/// A catalog with roles, and without tables. Changes of the nodes take effect at once. Subscribers get no events.
#[derive(Default)]
pub struct RoleCatalog {
    schema: Mutex<Arc<Schema>>,
    cluster: Mutex<Arc<Cluster>>,
    /// Follows the changes of the roles.
    pub login_switch: Arc<LoginSwitch>,
}

impl RoleCatalog {
    /// Creates a catalog without roles.
    pub fn new(cluster: Cluster) -> RoleCatalog {
        RoleCatalog { cluster: Mutex::new(Arc::new(cluster)), ..RoleCatalog::default() }
    }

    /// Replaces all roles.
    pub fn set_roles(&self, access_rules: AccessRules) {
        let mut schema = self.schema.lock();
        let epoch = schema.epoch + 1;
        *schema = Arc::new(Schema { epoch, access: Arc::new(access_rules), ..Schema::default() });
    }
}

impl Catalog for RoleCatalog {
    fn schema(&self) -> Arc<Schema> {
        self.schema.lock().clone()
    }

    fn cluster(&self) -> Arc<Cluster> {
        self.cluster.lock().clone()
    }

    fn change_schema(
        &self,
        permit: Permit,
        change: SchemaChange,
        _: &Schema,
        completion: Completion<Arc<Schema>>,
    ) {
        permit.check(Action::Alter, Resource::Cluster).unwrap();
        let SchemaChange::ChangeAccess(change) = change else { panic!("there are no tables") };
        let mut current = self.schema.lock();
        let mut schema = Schema::clone(&current);
        schema.epoch += 1;
        let changed = schema.access.after(&change, RoleId(schema.epoch));
        completion.complete(changed.map(|access| {
            self.login_switch.follow_rules(&access);
            schema.access = Arc::new(access);
            *current = Arc::new(schema);
            current.clone()
        }));
    }

    fn change_membership(
        &self,
        permit: Permit,
        change: MembershipChange,
        completion: Completion<Arc<Cluster>>,
    ) {
        permit.check(Action::Alter, Resource::Cluster).unwrap();
        let mut current = self.cluster.lock();
        let mut cluster = Cluster::clone(&current);
        match change {
            MembershipChange::Announce { address, is_learner } => {
                let id = NodeId((cluster.nodes.len() + cluster.announced_nodes.len() + 1) as u64);
                cluster.announced_nodes.push(AnnouncedNode { id, address, is_learner });
            }
            MembershipChange::SetAddress { node: id, address } => {
                let announced = cluster.announced_nodes.iter_mut().filter(|node| node.id == id);
                announced.for_each(|node| node.address = address);
            }
            MembershipChange::Remove(id) => {
                cluster.nodes.retain(|node| node.id != id);
                cluster.announced_nodes.retain(|node| node.id != id);
            }
        }
        *current = Arc::new(cluster);
        completion.complete(Ok(current.clone()));
    }

    fn events(&self) -> broadcast::Receiver<SchemaEvent> {
        broadcast::channel(1).1
    }

    fn cluster_changes(&self) -> broadcast::Receiver<Arc<Cluster>> {
        broadcast::channel(1).1
    }
}
