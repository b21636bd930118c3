//! Implements `holdfast catalog`, which saves and restores the definitions of keyspaces and tables.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use runtime::{Clock, Entropy, Env, MasterKey};
use serde_json::json;

use super::common::{
    data_directory_args::DataDirectoryArgs, http_exchange::ANSWER_BYTES_MAX, node_args::NodeArgs,
    node_client::NodeClient, private_file::write_private_file,
};
use crate::{
    data_directory::{missing_master_key, provided_master_key},
    exit::{ExitError, ExitReason, system},
    report::{self, say},
};

/// Commands of `holdfast catalog`.
#[derive(Debug, Subcommand)]
pub(crate) enum CatalogCommand {
    /// Save the definitions of keyspaces and tables to a file. Rows are not saved. A node with a master key
    /// encrypts the file, and `restore` then needs that key.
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

/// Saves the catalog to a backup file, or creates a cluster from such a file.
pub(crate) fn catalog(command: &CatalogCommand) -> Result<(), ExitError> {
    match command {
        CatalogCommand::Backup { file, node_args } => {
            let backup = NodeClient::new(node_args)?.get("/catalog")?;
            write_private_file(file, &backup)?;
            report::record(json!({ "bytes": backup.len() }));
            say!("wrote {} bytes to {}", backup.len(), file.display());
        }
        CatalogCommand::Restore { file, data_directory_args } => {
            let backup = decrypt(read(file)?, file, data_directory_args)?;
            let (disk, _lock) = data_directory_args.create()?;
            let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk };
            let settings = data_directory_args.settings()?.components()?.node;
            node::restore_catalog(&env, settings, &backup)
                .map_err(|cause| ExitError::in_file(file, cause))?;
            say!(
                "created a cluster in {} with the definitions from {}",
                data_directory_args.data_dir.display(),
                file.display()
            );
        }
    }
    Ok(())
}

/// Decrypts the content of `file`, if a node with a master key has written it.
fn decrypt(content: Vec<u8>, file: &Path, options: &DataDirectoryArgs) -> Result<Vec<u8>, ExitError> {
    if !MasterKey::is_sealed(&content) {
        return Ok(content);
    }
    let (runtime, name) = (runtime::task::runtime(1).map_err(system)?, file.display().to_string());
    let master_key = runtime.block_on(provided_master_key(options.settings()?.encryption_key_file()))?;
    master_key.ok_or_else(|| missing_master_key(&name))?.unseal(&content).ok_or_else(|| {
        let why = "is damaged, or needs another master key: that of the node that has written it";
        ExitError::new(ExitReason::Data, format!("{name} {why}"))
    })
}

#[allow(clippy::disallowed_methods, reason = "a file that the user names, outside any data directory")]
fn read(file: &Path) -> Result<Vec<u8>, ExitError> {
    let read_error =
        |error: std::io::Error| ExitError::new(ExitReason::Data, format!("{}: {error}", file.display()));
    if std::fs::metadata(file).map_err(read_error)?.len() > ANSWER_BYTES_MAX {
        return Err(ExitError::new(
            ExitReason::Data,
            format!("{} is too large to be a backup", file.display()),
        ));
    }
    std::fs::read(file).map_err(read_error)
}
