//! Implements `holdfast encryption`: creates master keys, shows how far a node has encrypted its files, and changes
//! keys.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use runtime::{Entropy, MasterKey};

use super::common::{
    data_directory_args::DataDirectoryArgs, node_args::NodeArgs, node_client::NodeClient, output::text,
    private_file::write_private_file,
};
use crate::{
    data_directory,
    exit::{ExitError, ExitReason, system, unusable},
    report::{self, say},
};

/// Commands of `holdfast encryption`.
#[derive(Debug, Subcommand)]
pub(crate) enum EncryptionCommand {
    /// Create a master key, and print it or save it in a file.
    ///
    /// The setting `encryption.key_file` names this file, which should not be in the data directory. Keep a copy on
    /// another machine: without the key, nobody can read the data.
    NewKey {
        /// File to create. The file must not exist yet. Without this argument, standard output contains only the key.
        file: Option<PathBuf>,
    },
    /// Show whether the files of a node are encrypted, and how many still need to be.
    Status(NodeArgs),
    /// Encrypt the files of a node with a new data key, which the node creates.
    ///
    /// Returns when new files use the new key. The node encrypts the other files in the background, and the command
    /// `holdfast encryption status` shows the progress.
    Rotate(NodeArgs),
    /// Replace the master key of a data directory. The node must be stopped.
    ///
    /// This takes only a moment, because the master key encrypts only the data keys. From then on, the node needs the
    /// new master key. Backups of the directory still need the old one.
    ChangeKey(ChangeKeyArgs),
}

/// Arguments of `holdfast encryption change-key`.
#[derive(Debug, clap::Args)]
pub(crate) struct ChangeKeyArgs {
    /// File with the new master key, which `holdfast encryption new-key` has created.
    #[arg(long, value_name = "FILE")]
    new_key_file: PathBuf,
    #[command(flatten)]
    data_directory_args: DataDirectoryArgs,
}

pub(crate) fn encryption(command: &EncryptionCommand) -> Result<(), ExitError> {
    match command {
        EncryptionCommand::NewKey { file } => new_key(file.as_deref()),
        EncryptionCommand::Status(node_args) => status(node_args),
        EncryptionCommand::Rotate(node_args) => rotate(node_args),
        EncryptionCommand::ChangeKey(options) => change_key(options),
    }
}

/// Saves a new master key in `file`, or prints it to standard output.
fn new_key(file: Option<&Path>) -> Result<(), ExitError> {
    let line = format!("{}\n", MasterKey::random(&Entropy::real()).text());
    match file {
        Some(file) => write_private_file(file, line.as_bytes())?,
        None => report::deliver("key", line.trim_end())?,
    }
    eprintln!("Keep a copy of this key on another machine: without the key, nobody can read the data.");
    Ok(())
}

/// Shows whether the files of a node are encrypted.
fn status(node_args: &NodeArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(node_args)?.get_or_record("/encryption")?;
    let Some(response) = response else { return Ok(()) };
    if response["encrypted"] != true {
        say!("the files of this node are not encrypted, because it was started without a master key");
        return Ok(());
    }
    match response["outdated_files"].as_u64() {
        Some(0) => say!("all files of this node are encrypted with its newest data key"),
        Some(files) => say!(
            "{files} files of this node are not encrypted with its newest data key yet. The node encrypts them in the \
             background"
        ),
        None => say!("the files of this node were not counted yet"),
    }
    if !response["damaged_keys"].is_null() {
        say!(
            "one of the two files with the data keys was damaged when the node started, and is written again: {}",
            text(&response["damaged_keys"])
        );
    }
    if !response["error"].is_null() {
        say!("the latest attempt has failed, and will be repeated: {}", text(&response["error"]));
    }
    Ok(())
}

/// Lets a node encrypt its files with a new data key.
fn rotate(node_args: &NodeArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(node_args)?;
    client.post("/encryption/rotate")?;
    say!(
        "the node at {} encrypts new files with a new data key, and the others in the background; `holdfast encryption \
         status` shows the progress",
        client.address()
    );
    Ok(())
}

/// Replaces the master key of a stopped node.
fn change_key(options: &ChangeKeyArgs) -> Result<(), ExitError> {
    let (data_directory_args, new_key_file) = (&options.data_directory_args, &options.new_key_file);
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let master_key = runtime.block_on(data_directory::read_master_key(new_key_file))?;
    let (disk, keys, _lock) = data_directory_args.open_locked()?;
    let keys = keys.ok_or_else(|| {
        let why = "is not encrypted: start its node with a master key to encrypt it";
        ExitError::new(ExitReason::Data, format!("{} {why}", disk.describe()))
    })?;
    keys.set_master_key(&master_key).map_err(unusable)?;
    say!("{} now needs the master key in {}", disk.describe(), new_key_file.display());
    Ok(())
}
