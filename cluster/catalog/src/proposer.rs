//! Defines the trait through which other crates call the catalog's Raft group.

use api::Completion;

use crate::{CatalogCommand, CurrentCatalog};

/// Proposes commands to the catalog's Raft group, and waits until committed commands are applied.
pub trait CommandProposer: Send + Sync {
    /// Completes when this node has applied the command. The result is the id that the command has assigned, or 0.
    fn propose_command(&self, command: &CatalogCommand, completion: Completion<u64>);

    /// Completes when this node has applied all commands that were committed before the call. Fails without a majority.
    fn await_committed(&self, completion: Completion<CurrentCatalog>);
}
