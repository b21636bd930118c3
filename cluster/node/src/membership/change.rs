//! Lets etcd's clients add and remove members: see [`MembershipChange`].

use std::sync::Arc;

use api::{Cluster, Completion, MembershipChange, on_completion};
use catalog::{CatalogCommand, CommandProposer, CurrentCatalog, removal_guard::AcceptedLosses};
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
    let barrier = catalog.clone();
    let decide = move |status: Result<NodeStatus, Error>| {
        let command = status.and_then(|status| next_command(&own.published.current()?, &status, change));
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
    barrier.await_committed(on_completion(move |confirmed| match confirmed {
        Ok(_) => context.post(Event::GetStatus { completion: on_completion(decide) }),
        Err(cause) => decide(Err(cause)),
    }));
}

/// Returns the command for the catalog that makes a change, or `None` if there is nothing to do.
fn next_command(
    current: &CurrentCatalog,
    node_status: &NodeStatus,
    change: MembershipChange,
) -> Result<Option<CatalogCommand>, Error> {
    match change {
        MembershipChange::Announce { address, is_learner } => {
            Ok(Some(CatalogCommand::AnnounceNode { address, is_learner }))
        }
        // A running node would at once register its own address again. Meanwhile, the others could not reach it.
        MembershipChange::SetAddress { node, .. }
            if node_removal::is_alive(current.cluster(), node_status, node) =>
        {
            Ok(None)
        }
        MembershipChange::SetAddress { node: id, address } => {
            Ok(Some(CatalogCommand::SetNodeAddress { id, address }))
        }
        MembershipChange::Remove(node) => node_removal::remove(current, node_status, node),
    }
}
