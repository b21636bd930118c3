//! Defines the command line. The doc comments of the types and fields are the texts of `--help`.

mod access_args;
mod backup_args;
mod encryption_args;
mod etcd_args;

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    str::FromStr,
};

use clap::{Parser, Subcommand};
use tls::JoinToken;

use crate::{
    exit::{ExitError, invalid_setting},
    protocols::Protocol,
};

pub(crate) use access_args::{
    CertificateArgs, GrantArgs, PasswordArgs, RoleCommand, ShowUserArgs, UserCommand,
};
pub(crate) use backup_args::{
    BackupCommand, ForkArgs, RestoreArgs, SnapshotCommand, StartBackupArgs, TrustArgs,
};
pub(crate) use encryption_args::{ChangeKeyArgs, DataDirectoryArgs, EncryptionCommand};
pub(crate) use etcd_args::{EtcdCommand, RestoreEtcdArgs};

/// A distributed store for clients of Cassandra, ZooKeeper, etcd, Kafka and PostgreSQL.
#[derive(Debug, Parser)]
#[command(name = "holdfast", version, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a node.
    ///
    /// Creates a cluster if the data directory is empty. The node listens on loopback addresses and keeps its data in
    /// ./holdfast-data, unless the options say otherwise.
    Start(StartArgs),
    /// Check all data in a data directory, without changing it.
    ///
    /// Prints a line for each fault: file, offset, owner of the data, and what is wrong. The directory must not be in
    /// use by a node. Exits with 0 if there is no fault, and with 65 if there is one.
    Verify(DataDirectoryArgs),
    /// Run a cluster of several nodes on this machine, to try out crashes, pauses and network failures.
    ///
    /// The data of the nodes is deleted when the demo ends.
    Demo(DemoArgs),
    /// Print a join token, which other nodes need to join this node's cluster.
    ///
    /// Standard output contains only the token. Run this command on the node's machine, because it reads the data
    /// directory. Anyone who can read this directory can add nodes to the cluster.
    Token(TokenArgs),
    /// Create a TLS certificate for a node, so that clients on other machines can connect to it.
    ///
    /// The node uses the certificate if the setting tls.certificate names no other one. Repeat the command to replace a
    /// certificate. The certificate authority, which clients must trust, stays the same.
    Certificate(CertificateArgs),
    /// Encrypt the files of a node.
    #[command(subcommand)]
    Encryption(EncryptionCommand),
    /// Manage users, who can log in with all protocols.
    #[command(subcommand)]
    User(UserCommand),
    /// Manage roles, which give their permissions to their members.
    #[command(subcommand)]
    Role(RoleCommand),
    /// Grant permissions to a user or role.
    Grant(GrantArgs),
    /// Revoke permissions of a user or role.
    Revoke(GrantArgs),
    /// Report whether the cluster is healthy, and list its problems if it is not.
    Status(StatusArgs),
    /// Check data that several nodes store.
    #[command(subcommand)]
    Check(CheckCommand),
    /// List the nodes of the cluster.
    Nodes(QueryArgs),
    /// List leader, voters and learners of each Raft group.
    Groups(QueryArgs),
    /// Keep restore points of the whole cluster in a directory or an S3 bucket.
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Restore a cluster from a backup into an empty data directory, or one keyspace into a running cluster.
    ///
    /// Without --node and --keyspace, --data-dir becomes a single node with all data of the restore point. `holdfast
    /// start` then runs it. A restored cluster is a new one: it rejects the old nodes, and its backups are off.
    Restore(RestoreArgs),
    /// Save the data of a single node on its own disk, and fork new nodes from it.
    #[command(subcommand)]
    Snapshot(SnapshotCommand),
    /// Back up the definitions of keyspaces and tables, or create a cluster from a backup.
    #[command(subcommand)]
    Catalog(CatalogCommand),
    /// Restore the keys of etcd from a snapshot.
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// Show the cluster-wide settings, or change one.
    Settings(SettingsArgs),
    /// Hand over a node's Raft leadership and disconnect its clients.
    ///
    /// The node stays in the cluster. Run this command before you stop a node, so that its clients can finish their
    /// requests and connect to other nodes.
    Drain(NodeArgs),
    /// Recover from a failure that the cluster cannot repair by itself.
    #[command(subcommand)]
    Repair(RepairCommand),
    /// Hand over a node's Raft leadership to other nodes.
    MoveLeaders(NodeArgs),
    /// Move all data away from a node, then remove the node.
    ///
    /// Moving the rows of tables may take hours. The cluster continues if this command is interrupted, and a repeated
    /// command waits for the same work.
    Decommission(TargetNodeArgs),
    /// Remove a node that is permanently dead or has never joined.
    ///
    /// The rows that it has stored are copied from their other replicas.
    Forget(ForgetArgs),
    /// Start a new node that replaces a permanently dead one.
    ///
    /// This is the same as `holdfast start --replace ID`.
    Replace(ReplaceArgs),
}

/// Arguments of `holdfast replace`.
#[derive(Debug, clap::Args)]
pub(crate) struct ReplaceArgs {
    /// Id of the dead node. `holdfast nodes` lists the ids.
    #[arg(value_name = "ID", requires = "join", value_parser = clap::value_parser!(u64).range(1..))]
    dead: u64,
    #[command(flatten)]
    start: StartArgs,
}

impl ReplaceArgs {
    /// Returns the equivalent arguments of `holdfast start`.
    pub(crate) fn start(self) -> StartArgs {
        StartArgs { replace: Some(self.dead), ..self.start }
    }
}

/// Arguments of `holdfast settings`.
#[derive(Debug, clap::Args)]
pub(crate) struct SettingsArgs {
    /// Setting to change. `NAME=default` restores the default.
    #[arg(value_name = "NAME=VALUE")]
    pub(crate) change: Option<String>,
    #[command(flatten)]
    pub(crate) query_args: QueryArgs,
}

/// Arguments of `holdfast demo`.
#[derive(Debug, clap::Args)]
pub(crate) struct DemoArgs {
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=5))]
    pub(crate) nodes: u8,
    /// IP address of the first node. The other nodes use the next higher addresses. If the system does not have these
    /// addresses, all nodes use the first address with different ports.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    pub(crate) from: Ipv4Addr,
}

/// Arguments of `holdfast token`.
#[derive(Debug, clap::Args)]
pub(crate) struct TokenArgs {
    #[command(flatten)]
    pub(crate) data_directory_args: DataDirectoryArgs,
    /// Number of minutes for which the token is valid.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=43_200))]
    pub(crate) minutes: u64,
    /// Print a token for a new cluster, which does not exist yet.
    ///
    /// Start all nodes of the new cluster with this token and with the same --join, which lists the addresses of all
    /// nodes. The nodes then create the cluster together. The token is the secret of the cluster and does not expire.
    #[arg(long, conflicts_with_all = ["data_dir", "minutes"])]
    pub(crate) new: bool,
}

/// Commands of `holdfast check`.
#[derive(Debug, Subcommand)]
pub(crate) enum CheckCommand {
    /// Compare the replicas of tables, without changing them.
    ///
    /// Exits with 0 if all replicas are equal, with 1 if some differ, and with 69 if a node does not answer. Rows that
    /// clients are writing at the same time may be reported as differences.
    Tables(CheckTablesArgs),
    /// Check that the rows, indexes and foreign keys of all SQL databases agree, without changing them.
    ///
    /// The node reads its own copy at one point in time, so clients may go on writing. Exits with 0 if all is well, with
    /// 1 if there are faults, and with 69 if the check is incomplete.
    Sql(QueryArgs),
}

/// Arguments of `holdfast check tables`.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckTablesArgs {
    /// Tables or keyspaces to check, such as `shop.orders` or `shop`. Without names, all tables are checked.
    #[arg(value_name = "KEYSPACE[.TABLE]")]
    pub(crate) names: Vec<String>,
    #[command(flatten)]
    pub(crate) query_args: QueryArgs,
}

/// Commands of `holdfast repair`.
#[derive(Debug, Subcommand)]
pub(crate) enum RepairCommand {
    /// Turn one surviving node into a new cluster, after a majority of the nodes was lost permanently.
    ///
    /// Run this command on the machine of the surviving node, while the node is stopped.
    QuorumLoss(QuorumLossArgs),
    /// Let clients read a keyspace again, although all copies of some of its rows were lost.
    ///
    /// Until then, reads that could miss such rows fail. Writes succeed, so the rows can be imported first.
    AcceptLoss(AcceptLossArgs),
}

/// Arguments of `holdfast repair accept-loss`.
#[derive(Debug, clap::Args)]
pub(crate) struct AcceptLossArgs {
    /// Name of the keyspace.
    pub(crate) keyspace: String,
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
}

/// Arguments of `holdfast repair quorum-loss`.
#[derive(Debug, clap::Args)]
pub(crate) struct QuorumLossArgs {
    #[command(flatten)]
    pub(crate) data_directory_args: DataDirectoryArgs,
    /// Create the new cluster. Without this option, the command only shows the data that the new cluster would have.
    #[arg(long)]
    pub(crate) yes: bool,
}

/// Arguments of commands that a running node executes.
#[derive(Debug, clap::Args)]
pub(crate) struct NodeArgs {
    /// HTTP address of the node that executes the command. Without it, the node that uses --data-dir does.
    #[arg(long, value_name = "HOST:PORT", value_parser = PeerAddress::of_http)]
    pub(crate) http: Option<PeerAddress>,
    /// Data directory of a node on this machine. Whoever can read it needs no user.
    ///
    /// The default is `holdfast-data`. If this directory does not exist, the default of --http is 127.0.0.1:7070.
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// User to log in as. The password comes from the environment variable HOLDFAST_PASSWORD, or is asked for.
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// File with the password of --user.
    #[arg(long, value_name = "FILE", requires = "user")]
    pub(crate) user_password_file: Option<PathBuf>,
    /// Certificate authorities that may have signed the node's certificate, in PEM. The default is the authority that
    /// `holdfast certificate` has created in the data directory.
    #[arg(long, value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,
}

impl NodeArgs {
    /// Returns the data directory of the node.
    pub(crate) fn data_dir(&self) -> &Path {
        self.data_dir.as_deref().unwrap_or(Path::new("holdfast-data"))
    }
}

/// Arguments of commands that remove a node.
#[derive(Debug, clap::Args)]
pub(crate) struct TargetNodeArgs {
    /// Id of the node to remove, which must not be the node that executes the command. `holdfast nodes` lists the ids.
    pub(crate) node: u64,
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
}

/// Arguments of `holdfast forget`.
#[derive(Debug, clap::Args)]
pub(crate) struct ForgetArgs {
    #[command(flatten)]
    pub(crate) target_node_args: TargetNodeArgs,
    /// Remove the node even if rows or partitions of topics lose their last copy, or most copies. Writes may be lost.
    #[arg(long)]
    pub(crate) discard_rows: bool,
    /// Remove the node even if Raft groups lose their majority.
    ///
    /// Such a group, for example that of ZooKeeper, etcd or SQL, serves no client until `holdfast repair quorum-loss`.
    #[arg(long)]
    pub(crate) discard_groups: bool,
}

/// Arguments of `holdfast status`.
#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
    /// Wait until the cluster is healthy, for at most this number of seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    pub(crate) wait: u64,
    /// Fail also after a warning that the cluster would not survive the loss of some node.
    #[arg(long)]
    pub(crate) strict: bool,
}

/// Commands of `holdfast catalog`.
#[derive(Debug, Subcommand)]
pub(crate) enum CatalogCommand {
    /// Save the definitions of keyspaces and tables to a file. Rows are not saved.
    Backup {
        /// File to create. The file must not exist yet.
        file: PathBuf,
        #[command(flatten)]
        node_args: NodeArgs,
    },
    /// Create a cluster in an empty data directory, with the keyspaces and tables from a backup.
    Restore {
        /// File that `holdfast catalog backup` has written.
        file: PathBuf,
        #[command(flatten)]
        data_directory_args: DataDirectoryArgs,
    },
}

/// Arguments of commands that query a node.
#[derive(Debug, clap::Args)]
pub(crate) struct QueryArgs {
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
    /// Print JSON.
    #[arg(long)]
    pub(crate) json: bool,
}

/// Arguments of `holdfast start`.
#[derive(Debug, clap::Args)]
pub(crate) struct StartArgs {
    /// Directory for the node's data.
    #[arg(long, value_name = "DIR", default_value = "holdfast-data")]
    pub(crate) data_dir: PathBuf,
    /// Keep all data in memory. The data is lost when the process ends.
    #[arg(long, conflicts_with = "data_dir")]
    pub(crate) in_memory: bool,
    /// Address on which a protocol listens. This option can be given several times.
    ///
    /// The protocols are `cql`, `zookeeper`, `etcd`, `kafka`, `postgresql`, `http`, and `node` for communication
    /// between nodes. Port 0 selects a free port. `PROTOCOL=off` disables a protocol.
    #[arg(long, value_name = "PROTOCOL=IP:PORT")]
    pub(crate) listen: Vec<ListenAddress>,
    /// Address at which clients or other nodes reach a protocol, if it differs from the listen address.
    ///
    /// `etcd`, `kafka` and `http` may have a host name, and the other protocols need an IP address. Without TLS,
    /// clients of HTTP can use only these names, `localhost` and IP addresses.
    #[arg(long, value_name = "PROTOCOL=HOST:PORT")]
    pub(crate) advertise: Vec<AdvertisedAddress>,
    /// Join a cluster through any of these nodes. Takes the addresses of their listeners `node`, separated by commas.
    ///
    /// The node tries the addresses one after the other. Without this option, a node with an empty data directory
    /// creates a cluster.
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', conflicts_with = "in_memory")]
    pub(crate) join: Vec<PeerAddress>,
    /// Join token, printed by `holdfast token`. Needed only when the node joins for the first time.
    #[arg(long, env = "HOLDFAST_TOKEN", hide_env_values = true, requires = "join")]
    pub(crate) token: Option<String>,
    /// Id of a permanently dead node that this node replaces. Not needed if this node has the address of the dead one.
    #[arg(long, value_name = "ID", requires = "join", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) replace: Option<u64>,
    /// Region and zone of the node, such as `region=eu,zone=a`. Replicas are spread over zones.
    ///
    /// The same as the settings `cluster.region` and `cluster.zone`.
    #[arg(long, value_name = "region=R,zone=Z", value_delimiter = ',')]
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
        let token = self.token.as_deref().map(str::parse).transpose();
        token.map_err(|why: String| invalid_setting(format!("--token: {why}")))
    }

    /// Returns the settings given on the command line, as `NAME=VALUE`.
    pub(crate) fn settings(&self) -> Vec<String> {
        let locality = self.locality.iter().map(|part| format!("cluster.{part}"));
        locality.chain(self.set.iter().cloned()).collect()
    }
}

/// Address of a node: a host name or IP address, and the port of a listener. The default is the standard port of the
/// listener `node`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerAddress {
    host: String,
    port: u16,
}

impl PeerAddress {
    /// Parses the address of a listener `http`.
    pub(crate) fn of_http(text: &str) -> Result<PeerAddress, String> {
        PeerAddress::parse(text, Protocol::Http.standard_port())
    }

    /// Returns the host name or IP address.
    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    /// Resolves the host name. One name may have the addresses of several nodes.
    pub(crate) async fn resolve(&self) -> std::io::Result<Vec<SocketAddr>> {
        runtime::net::resolve(&self.host, self.port).await
    }

    fn parse(text: &str, standard: u16) -> Result<PeerAddress, String> {
        if let Ok(ip) = text.trim_matches(['[', ']']).parse::<IpAddr>() {
            return Ok(PeerAddress { host: ip.to_string(), port: standard });
        }
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) => (host, port.parse().map_err(|_| format!("{port:?} is not a port number"))?),
            None => (text, standard),
        };
        let host = host.trim_matches(['[', ']']);
        if host.is_empty() || (host.contains(':') && host.parse::<IpAddr>().is_err()) {
            return Err(format!("{text:?} is not a host and a port, such as store-1:7071"));
        }
        Ok(PeerAddress { host: host.to_owned(), port })
    }
}

impl From<SocketAddr> for PeerAddress {
    fn from(address: SocketAddr) -> PeerAddress {
        PeerAddress { host: address.ip().to_string(), port: address.port() }
    }
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<PeerAddress, String> {
        PeerAddress::parse(text, Protocol::Node.standard_port())
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// Address of a protocol, written as `PROTOCOL=IP:PORT` or `PROTOCOL=off`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListenAddress {
    pub(crate) protocol: Protocol,
    /// `None` if the protocol is disabled.
    pub(crate) address: Option<SocketAddr>,
}

impl FromStr for ListenAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<ListenAddress, String> {
        let (protocol, address) = Protocol::parse_with_address(text)?;
        let address = match address {
            "off" => None,
            _ => Some(parse_ip_and_port(address)?),
        };
        Ok(ListenAddress { protocol, address })
    }
}

/// Address at which clients or other nodes reach a protocol, written as `PROTOCOL=HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AdvertisedAddress {
    pub(crate) protocol: Protocol,
    pub(crate) host: AdvertisedHost,
    /// Port 0 stands for the port on which the protocol listens.
    pub(crate) port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AdvertisedHost {
    Ip(IpAddr),
    /// Only for protocols over HTTP.
    Name(String),
}

impl FromStr for AdvertisedAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<AdvertisedAddress, String> {
        let (protocol, address) = Protocol::parse_with_address(text)?;
        let (host, port) = match parse_ip_and_port(address) {
            Ok(address) => (AdvertisedHost::Ip(address.ip()), address.port()),
            Err(reason) if !protocol.sends_urls() => return Err(reason),
            Err(_) => {
                let PeerAddress { host, port } = PeerAddress::parse(address, protocol.standard_port())?;
                let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
                if host.len() > 253 || !host.chars().all(is_valid) {
                    return Err(format!("{host:?} is not a host name"));
                }
                (AdvertisedHost::Name(host), port)
            }
        };
        Ok(AdvertisedAddress { protocol, host, port })
    }
}

fn parse_ip_and_port(text: &str) -> Result<SocketAddr, String> {
    let address = text.replace("localhost:", "127.0.0.1:").parse();
    address.map_err(|_| format!("{text:?} is not an IP address and a port, such as 127.0.0.1:9042"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_definition_is_valid() {
        use clap::CommandFactory;
        Cli::command().debug_assert();
    }

    #[test]
    fn replace_is_start_with_the_option_replace() {
        let parse = |line: &str| Cli::try_parse_from(line.split(' '));
        let parsed = parse("holdfast replace 3 --join store-1 --data-dir new").map(|cli| cli.command);
        let Ok(Command::Replace(replace)) = parsed else { panic!("{parsed:?}") };
        let start = replace.start();
        assert_eq!((start.replace, start.join.len(), start.data_dir), (Some(3), 1, "new".into()));
        assert!(parse("holdfast replace 3").is_err(), "replace needs --join");
    }

    #[test]
    fn node_addresses_are_parsed_and_invalid_ones_are_rejected() {
        for (text, shown) in [
            ("10.0.0.1", "10.0.0.1:7071"),
            ("10.0.0.1:71", "10.0.0.1:71"),
            ("store-1", "store-1:7071"),
            ("store-1.store:71", "store-1.store:71"),
            ("::1", "[::1]:7071"),
            ("[::1]:71", "[::1]:71"),
        ] {
            assert_eq!(text.parse::<PeerAddress>().map(|address| address.to_string()), Ok(shown.to_owned()));
        }
        for wrong in ["", ":71", "store-1:http", "a:b:71"] {
            assert!(wrong.parse::<PeerAddress>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn listen_addresses_are_parsed_and_invalid_ones_are_rejected() {
        let read: ListenAddress = "cql=127.0.0.1:0".parse().expect("an address");
        assert_eq!(
            read,
            ListenAddress {
                protocol: Protocol::of(&cql::PROTOCOL),
                address: Some(([127, 0, 0, 1], 0).into())
            }
        );
        assert_eq!("http=off".parse(), Ok(ListenAddress { protocol: Protocol::Http, address: None }));
        for wrong in ["cql", "gopher=off", "cql=9042", "cql=example.org:9042"] {
            assert!(wrong.parse::<ListenAddress>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_protocols_over_http_are_advertised_with_a_host_name() {
        let parse = |text: &str| text.parse::<AdvertisedAddress>().map(|read| (read.host, read.port));
        let name = || AdvertisedHost::Name("db1.example.com".to_owned());
        assert_eq!(parse("etcd=db1.example.com:23"), Ok((name(), 23)));
        assert_eq!(parse("etcd=db1.example.com"), Ok((name(), 2379)));
        assert_eq!(parse("http=db1.example.com"), Ok((name(), 7070)));
        assert_eq!(parse("etcd=[::1]:0"), Ok((AdvertisedHost::Ip([0, 0, 0, 0, 0, 0, 0, 1].into()), 0)));
        for wrong in ["cql=db1.example.com:9042", "etcd=db1/x:23", "etcd=a:b:23", "etcd=:23", "db1:23"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
