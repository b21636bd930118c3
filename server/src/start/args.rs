//! Defines the flags of `holdfast start`. The doc comments of the fields are the texts of `--help`.

use std::path::PathBuf;

use tls::JoinToken;

use crate::{
    address::{AddressOption, AdvertisedAddress, ListenAddress, PeerAddress},
    exit::{ExitError, invalid_setting},
};

/// Arguments of `holdfast start`.
#[derive(Debug, clap::Parser)]
pub(crate) struct StartArgs {
    /// Directory for the node's data.
    #[arg(long, value_name = "DIR", default_value = "holdfast-data")]
    pub(crate) data_dir: PathBuf,
    /// Keep all data in memory. The data is lost when the process ends.
    #[arg(long, conflicts_with = "data_dir")]
    pub(crate) in_memory: bool,
    /// Address on which a protocol listens. This option can be given several times.
    ///
    /// The banner names the protocols. `node` is that for communication between nodes.
    /// Port 0 selects a free port. `PROTOCOL=off` disables a protocol. `kafka.NAME=IP:PORT` adds a further listener.
    /// `all` stands for the protocols that no other option names, as in `all=10.0.0.1`, `all=127.0.0.1:0` or `all=off`.
    ///
    /// Without this option, a protocol has its standard port on 127.0.0.1, and stays off if this port is in use.
    #[arg(long, value_name = "PROTOCOL=IP[:PORT]")]
    pub(crate) listen: Vec<AddressOption<ListenAddress>>,
    /// Address at which clients or other nodes reach a protocol, if it differs from the listen address.
    ///
    /// `cql`, `zookeeper`, `postgresql`, `spanner` and `node` need an IP address, and the others may have a host name.
    /// `all=HOST` applies to each protocol that can use HOST. Without TLS, clients of HTTP can use only the names of
    /// these options, `localhost` and IP addresses.
    #[arg(long, value_name = "PROTOCOL=HOST[:PORT]")]
    pub(crate) advertise: Vec<AddressOption<AdvertisedAddress>>,
    /// Join a cluster through any of these nodes. Takes the addresses of their listeners `node`, separated by commas.
    ///
    /// The node tries the addresses one after the other. Without this option, a node with an empty data directory
    /// creates a cluster.
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', conflicts_with = "in_memory")]
    pub(crate) join: Vec<PeerAddress>,
    /// Join token, printed by `holdfast token`. Needed only when the node joins for the first time.
    #[arg(long, env = "HOLDFAST_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<String>,
    /// Id of a permanently dead node that this node replaces. Not needed if this node has the address of the dead one.
    #[arg(long, value_name = "ID", requires = "join", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) replace: Option<u64>,
    /// Region, zone and machine of the node, such as `region=eu,zone=a`. Replicas are spread over them.
    ///
    /// Only nodes that share a machine must name it. The same as the settings `cluster.region`, `cluster.zone` and `cluster.machine`.
    #[arg(long, value_name = "region=R,zone=Z,machine=M", value_delimiter = ',')]
    pub(crate) locality: Vec<String>,
    /// Settings file in TOML. See docs/settings.md.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Value of one setting, such as `--set cql.filtering=strict`. Overrides the settings file. This option can be
    /// given several times.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) set: Vec<String>,
    /// Pretend to support cluster versions only up to this one. For tests with different builds; not available in
    /// releases.
    #[cfg(debug_assertions)]
    #[arg(long, value_name = "VERSION", hide = true)]
    pub(crate) pretend_version: Option<u32>,
    /// Allow tests of network failures: the signal SIGUSR1 isolates this node from the other nodes, and SIGUSR2
    /// reconnects it.
    #[arg(long)]
    pub(crate) rehearse: bool,
    /// Allow client protocols to listen on addresses other than loopback without TLS and without a login.
    #[arg(long)]
    pub(crate) insecure: bool,
}

impl StartArgs {
    /// Parses the join token. This is not left to clap, because clap's error messages would show the secret token.
    pub(crate) fn join_token(&self) -> Result<Option<JoinToken>, ExitError> {
        if self.token.is_some() && self.join.is_empty() {
            let why = "a token needs --join. To start without it, leave out --token and unset HOLDFAST_TOKEN";
            return Err(invalid_setting(why.to_owned()));
        }
        let token = self.token.as_deref().map(str::parse).transpose();
        token.map_err(|why: String| invalid_setting(format!("--token: {why}")))
    }

    /// Returns the settings given on the command line, as `NAME=VALUE`.
    pub(crate) fn settings(&self) -> Vec<String> {
        let locality = self.locality.iter().map(|part| format!("cluster.{part}"));
        locality.chain(self.set.iter().cloned()).collect()
    }
}
