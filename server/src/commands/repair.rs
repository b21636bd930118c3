//! Implements `holdfast repair`, which lets a cluster continue after a permanent loss of nodes.
//!
//! `quorum-loss` turns one surviving node into a new cluster. `accept-loss` lets clients read a keyspace that has lost
//! rows. `skip-entry` lets a halted Raft group continue.

use clap::Subcommand;
use core_types::GroupId;
use node::SurvivingReplica;
use runtime::{Clock, Entropy, Env};
use serde_json::json;

use super::common::{
    data_directory_args::DataDirectoryArgs,
    node_args::NodeArgs,
    node_client::{NodeClient, is_plain},
    output::table,
};
use crate::{
    exit::{ExitError, ExitReason},
    protocols::groups,
    report::{self, say},
};

/// Commands of `holdfast repair`.
#[derive(Debug, Subcommand)]
pub(crate) enum RepairCommand {
    /// Turn one surviving node into a new cluster, after a majority of the nodes was lost permanently.
    ///
    /// Run this command on the machine of the surviving node, while the node is stopped.
    QuorumLoss(QuorumLossArgs),
    /// Let clients use a keyspace or the ranges of SQL again, although some of their rows were lost.
    ///
    /// Until then, reads that could miss such rows fail. Writes to a keyspace succeed, so its rows can be imported first.
    /// A lost range of SQL takes no writes either. The command also lets a node repair damaged rows from the copies that remain.
    AcceptLoss(AcceptLossArgs),
    /// Skip the entry before which a Raft group is halted, so that the group serves clients again.
    ///
    /// `holdfast status` prints this command with its arguments. The write in the entry is lost. All nodes must run.
    SkipEntry(SkipEntryArgs),
}

/// Arguments of `holdfast repair quorum-loss`.
#[derive(Debug, clap::Args)]
pub(crate) struct QuorumLossArgs {
    #[command(flatten)]
    data_directory_args: DataDirectoryArgs,
    /// Create the new cluster. Without this option, the command only shows the data that the new cluster would have.
    #[arg(long)]
    yes: bool,
}

/// Arguments of `holdfast repair accept-loss`.
#[derive(Debug, clap::Args)]
pub(crate) struct AcceptLossArgs {
    /// Name of the keyspace.
    #[arg(required_unless_present_any = ["sql", "objects"], conflicts_with_all = ["sql", "objects"])]
    keyspace: Option<String>,
    /// Accept instead that ranges of SQL have lost commits. Transactions over several ranges may then be incomplete.
    #[arg(long)]
    sql: bool,
    /// Accept instead that ranges of the index of objects have lost commits. Objects may then be missing or unreadable.
    #[arg(long, conflicts_with = "sql")]
    objects: bool,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Arguments of `holdfast repair skip-entry`.
#[derive(Debug, clap::Args)]
pub(crate) struct SkipEntryArgs {
    /// Number of the Raft group.
    group: u64,
    /// Index of the entry.
    index: u64,
    #[command(flatten)]
    node_args: NodeArgs,
}

pub(crate) fn repair(command: &RepairCommand) -> Result<(), ExitError> {
    match command {
        RepairCommand::QuorumLoss(options) => quorum_loss(options),
        RepairCommand::AcceptLoss(options) => accept_loss(options),
        RepairCommand::SkipEntry(options) => skip_entry(options),
    }
}

/// Shows which data the node has. With `--yes`, turns the node into a new cluster.
fn quorum_loss(options: &QuorumLossArgs) -> Result<(), ExitError> {
    let data_directory_args = &options.data_directory_args;
    let (disk, _, _lock) = data_directory_args.open_locked()?;
    let identity = node::load_identity(&disk)?.ok_or_else(|| {
        let data_dir = data_directory_args.data_dir.display();
        ExitError::new(ExitReason::Data, format!("{data_dir} contains no node"))
    })?;
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk };
    let names = groups();
    let ids: Vec<GroupId> = names.keys().copied().collect();
    let settings = data_directory_args.settings()?.components()?.node;
    let replicas = node::surviving_replicas(&env, &settings, &ids)?;
    say!("node {} of cluster {:032x} has:\n", identity.node, identity.cluster);
    report::show(table(&rows(&replicas, |id| names.get(&id).copied().unwrap_or("-"))));
    let describe = |it: &SurvivingReplica| json!({ "name": names.get(&it.group), "term": it.last.1, "last_entry": it.last.0 });
    report::record(json!({ "groups": Vec::from_iter(replicas.iter().map(describe)) }));
    if let Some(missing) = names.iter().find(|(id, _)| !replicas.iter().any(|replica| replica.group == **id))
    {
        let why = format!("this node has no data of the group {}: choose another surviving node", missing.1);
        return Err(ExitError::new(ExitReason::Data, why));
    }
    if !options.yes {
        say!(
            "\nNothing was changed. With --yes, this node continues as a new cluster. Later entries than these, which \
             other nodes\nmay have acknowledged, are then lost, and so are all rows and objects that only other nodes store.\n\
             If several nodes have survived, first start them all, and export the tables at the level ONE. Then choose \
             the node\nwith the highest term, and among equal terms the highest last entry. Stop all others first, \
             because they would continue\nas the old cluster. Later they can join the new cluster with empty \
             directories."
        );
        return Ok(());
    }
    let verified = node::verify(&env.disk, &mut |finding| say!("{finding}"))?;
    // Missing chunks do not prevent the repair. Each one loses only one object, as does a chunk that only other nodes
    // store.
    if verified.faults > verified.missing_chunks {
        let why = "the data of this node is damaged, and no other node could repair it: choose another surviving node";
        return Err(ExitError::new(ExitReason::Data, why));
    }
    node::force_new_cluster(&env, &replicas)?;
    say!(
        "\nThis node is now a cluster of its own. Start it, and let other nodes join it with empty directories.\n\
         `holdfast status` then names the tables that have lost rows."
    );
    Ok(())
}

fn rows(replicas: &[SurvivingReplica], name: impl Fn(GroupId) -> &'static str) -> Vec<[String; 5]> {
    let mut rows = vec![["group", "term", "last entry", "known committed", "members"].map(str::to_owned)];
    for replica in replicas {
        let members = replica.members.voters.iter().chain(&replica.members.learners);
        rows.push([
            name(replica.group).to_owned(),
            replica.last.1.to_string(),
            replica.last.0.to_string(),
            replica.committed.to_string(),
            members.map(ToString::to_string).collect::<Vec<_>>().join(","),
        ]);
    }
    rows
}

/// Tells the operator what follows an accepted loss in the index of objects.
pub(super) const AFTER_LOST_OBJECTS: &str = "Nodes now keep the chunks that the index does not name, but no longer repair or move \
    them. Download the objects that you need, and upload them again: a copy within the cluster shares their chunks. \
    Then run `holdfast settings objects.sweeps=1`";

/// Lets clients read the ranges of a keyspace whose rows were lost.
fn accept_loss(options: &AcceptLossArgs) -> Result<(), ExitError> {
    if options.objects {
        NodeClient::new(&options.node_args)?.post("/objects/accept-loss")?;
        say!("clients can use all objects that still exist. {AFTER_LOST_OBJECTS}");
        return Ok(());
    }
    let Some(keyspace) = &options.keyspace else {
        NodeClient::new(&options.node_args)?.post("/ranges/accept-loss")?;
        say!(
            "clients can use all rows of SQL that still exist; `holdfast check sql` finds the rows that disagree"
        );
        return Ok(());
    };
    if !is_plain(keyspace) {
        return Err(ExitError::new(
            ExitReason::Settings,
            format!("{keyspace:?} is not the name of a keyspace"),
        ));
    }
    NodeClient::new(&options.node_args)?.post(&format!("/keyspaces/{keyspace}/accept-loss"))?;
    say!("clients can read all rows of {keyspace} that still exist");
    Ok(())
}

/// Skips the entry before which a Raft group is halted.
fn skip_entry(SkipEntryArgs { group, index, node_args }: &SkipEntryArgs) -> Result<(), ExitError> {
    NodeClient::new(node_args)?.post(&format!("/groups/{group}/skip-entry/{index}"))?;
    say!("all nodes have skipped the entry {index} of Raft group {group}");
    Ok(())
}
