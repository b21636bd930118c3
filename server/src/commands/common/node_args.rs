//! Defines the arguments of commands that send requests to a running node.

use std::path::{Path, PathBuf};

use crate::address::PeerAddress;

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
    #[arg(long, value_name = "FILE", env = "HOLDFAST_CA")]
    pub(crate) ca: Option<PathBuf>,
}

impl NodeArgs {
    /// Returns the data directory of the node.
    pub(crate) fn data_dir(&self) -> &Path {
        self.data_dir.as_deref().unwrap_or(Path::new("holdfast-data"))
    }
}
