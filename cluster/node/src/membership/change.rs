//! Lets etcd's clients add and remove members: see [`MembershipChange`].

use std::sync::Arc;

use api::{Cluster, Completion, MembershipChange, Schema, on_completion};
use catalog::{CatalogCommand, CommandProposer, removal_guard::AcceptedLosses};
use core_types::Error;

use crate::{
    NodeStatus,
    census::report::Reporter,
    event_loop::Event,
    membership::{node_removal, removal_check},
};

/// Executes a change, and answers with the cluster after the change.
pub(crate) fn execute(
    reporter: Reporter,
    catalog: Arc<dyn CommandProposer>,
    change: MembershipChange,
    completion: Completion<Arc<Cluster>>,
) {
    let context = reporter.context.clone();
    let own = context.clone();
    let decide = move |status: Result<NodeStatus, Error>| {
        let cluster = own.published.cluster();
        let schema = own.published.schema();
        let command = status.and_then(|status| next_command(&cluster, &schema, &status, change));
        let applied = on_completion(move |result: Result<u64, Error>| {
            completion.complete(result.map(|_| own.published.cluster()));
        });
        match command {
            Ok(Some(command)) => {
                removal_check::propose(&reporter, catalog, command, AcceptedLosses::default(), applied)
            }
            Ok(None) => applied.complete(Ok(0)),
            Err(error) => applied.complete(Err(error)),
        }
    };
    context.post(Event::GetStatus { completion: on_completion(decide) });
}

/// Returns the command for the catalog that makes a change, or `None` if there is nothing to do.
fn next_command(
    cluster: &Cluster,
    schema: &Schema,
    node_status: &NodeStatus,
    change: MembershipChange,
) -> Result<Option<CatalogCommand>, Error> {
    match change {
        MembershipChange::Announce { address, is_learner } => {
            Ok(Some(CatalogCommand::AnnounceNode { address, is_learner }))
        }
        // A running node would at once register its own address again. Meanwhile, the others could not reach it.
        MembershipChange::SetAddress { node, .. } if node_removal::is_alive(cluster, node_status, node) => {
            Ok(None)
        }
        MembershipChange::SetAddress { node: id, address } => {
            Ok(Some(CatalogCommand::SetNodeAddress { id, address }))
        }
        MembershipChange::Remove(node) => node_removal::remove(cluster, schema, node_status, node),
    }
}
