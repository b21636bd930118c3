//! Implements `holdfast repair quorum-loss`, which turns one surviving node into a new cluster after a majority of the
//! nodes was lost permanently.

use core_types::GroupId;
use node::SurvivingReplica;
use runtime::{Clock, Entropy, Env};

use super::common::output::table;
use crate::{
    cli::QuorumLossArgs,
    data_directory,
    exit::{ExitError, ExitReason},
    protocols::groups,
};

/// Shows which data the node has. With `--yes`, turns the node into a new cluster.
pub(crate) fn quorum_loss(options: &QuorumLossArgs) -> Result<(), ExitError> {
    let data_directory_args = &options.data_directory_args;
    let (disk, _, _lock) = data_directory::open_locked(data_directory_args)?;
    let identity = node::load_identity(&disk)?.ok_or_else(|| {
        let data_dir = data_directory_args.data_dir.display();
        ExitError::new(ExitReason::Data, format!("{data_dir} contains no node"))
    })?;
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk };
    let names = groups();
    let ids: Vec<GroupId> = names.keys().copied().collect();
    let settings = data_directory_args.settings()?.components()?.node;
    let replicas = node::surviving_replicas(&env, &settings, &ids)?;
    println!("node {} of cluster {:032x} has:\n", identity.node, identity.cluster);
    print!("{}", table(&rows(&replicas, |id| names.get(&id).copied().unwrap_or("-"))));
    if let Some(missing) = names.iter().find(|(id, _)| !replicas.iter().any(|replica| replica.group == **id))
    {
        let why = format!("this node has no data of the group {}: choose another surviving node", missing.1);
        return Err(ExitError::new(ExitReason::Data, why));
    }
    if !options.yes {
        println!(
            "\nNothing was changed. With --yes, this node continues as a new cluster. Later entries than these, which \
             other nodes\nmay have acknowledged, are then lost, and so are all rows that only other nodes store.\n\
             If several nodes have survived, first start them all, and export the tables at the level ONE. Then choose \
             the node\nwith the highest term, and among equal terms the highest last entry. Stop all others first, \
             because they would continue\nas the old cluster. Later they can join the new cluster with empty \
             directories."
        );
        return Ok(());
    }
    let verified = node::verify(&env.disk, &mut |finding| println!("{finding}"))?;
    if verified.faults > 0 {
        let why = "the data of this node is damaged, and no other node could repair it: choose another surviving node";
        return Err(ExitError::new(ExitReason::Data, why));
    }
    node::force_new_cluster(&env, &replicas)?;
    println!(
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
