//! Implements `holdfast token`, which prints a join token.

use runtime::{Clock, Entropy};
use tls::{CertificateAuthority, JoinToken};

use super::common::data_directory_args::DataDirectoryArgs;
use crate::{
    data_directory::listen_json,
    exit::{ExitError, ExitReason},
    report,
};

/// Arguments of `holdfast token`.
#[derive(Debug, clap::Args)]
pub(crate) struct TokenArgs {
    #[command(flatten)]
    data_directory_args: DataDirectoryArgs,
    /// Number of minutes for which the token is valid.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=43_200))]
    minutes: u64,
    /// Print a token for a new cluster, which does not exist yet.
    ///
    /// Start all nodes of the new cluster with this token and with the same --join, which lists the addresses of all
    /// nodes. The nodes then create the cluster together. The token is the secret of the cluster and does not expire.
    #[arg(long, conflicts_with_all = ["data_dir", "minutes"])]
    new: bool,
}

/// Prints the token to standard output, and instructions to standard error.
pub(crate) fn token(options: &TokenArgs) -> Result<(), ExitError> {
    let (token, instructions) = if options.new { for_new_cluster() } else { for_cluster_of_node(options)? };
    eprintln!("{instructions}");
    report::deliver("token", &token.to_string())
}

fn for_new_cluster() -> (JoinToken, String) {
    let instructions = "Nodes that are started with this token and the same --join create a cluster together, once all \
                        of them are running:\n\n    \
                        holdfast start --listen node=IP:7071 --join A,B,C --token TOKEN\n\n\
                        IP is the address of the node itself. The token is the secret of the cluster: whoever \
                        has it can add nodes.\n";
    (JoinToken::Bootstrap { secret: Entropy::real().bytes() }, instructions.to_owned())
}

fn for_cluster_of_node(options: &TokenArgs) -> Result<(JoinToken, String), ExitError> {
    let disk = options.data_directory_args.open()?;
    let secret = node::load_secret(&disk)?.ok_or_else(|| {
        let data = options.data_directory_args.data_dir.display();
        let why = "either no node has started there, or its cluster uses certificates from files (node.certificate) \
                   and no join tokens";
        ExitError::new(ExitReason::Data, format!("{data} contains no secret of a cluster: {why}"))
    })?;
    let until_s = Clock::real().wall_micros() / 1_000_000 + options.minutes * 60;
    let token = CertificateAuthority::new(secret).issue_join_token(until_s);
    let address = listen_json::listen_address(&disk, crate::protocols::Protocol::Node);
    let (listen, hint) = match address.is_some_and(|address| address.ip().is_loopback()) {
        true => (
            "",
            "Only nodes on this machine can reach this address. Before nodes on other machines can join, restart this \
             node with\n--listen node=IP:7071, where IP is its own address.",
        ),
        false => ("--listen node=IP:7071 ", "IP is the address of the new node."),
    };
    let address = address.filter(|address| !address.ip().is_unspecified());
    let address = address.map_or_else(|| "HOST:PORT".to_owned(), |address| address.to_string());
    let minutes = options.minutes;
    let instructions = format!(
        "Within {minutes} minutes, a node can join with:\n\n    \
         holdfast start {listen}--join {address} --token TOKEN\n\n{hint}\n"
    );
    Ok((token, instructions))
}
