//! Defines the arguments of commands that read a data directory themselves, and opens this directory.

use std::path::PathBuf;

use runtime::{DirectoryLock, Disk, DiskKeys, Entropy};

use crate::{
    data_directory::{decrypted, open_or_create_keys},
    exit::{ExitError, system, unusable},
    settings::Settings,
};

/// Arguments of commands that read the data directory of a node.
#[derive(Debug, clap::Args)]
pub(crate) struct DataDirectoryArgs {
    /// Data directory of the node.
    #[arg(long, value_name = "DIR", default_value = "holdfast-data")]
    pub(crate) data_dir: PathBuf,
    /// Settings file of the node, if it has one. If the directory is encrypted, the setting `encryption.key_file` names
    /// the master key.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Value of one setting, such as `--set encryption.key_file=FILE`. Overrides the settings file. This option can be
    /// given several times.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) set: Vec<String>,
}

impl DataDirectoryArgs {
    /// Reads the settings of the node.
    pub(crate) fn settings(&self) -> Result<Settings, ExitError> {
        Settings::read(self.config.as_deref(), &self.set)
    }

    /// Opens an existing data directory for a command that changes nothing. A node may be using the directory.
    pub(crate) fn open(&self) -> Result<Disk, ExitError> {
        let disk = Disk::open_existing(&self.data_dir).map_err(unusable)?;
        let keys = self.open_keys(&disk)?;
        Ok(decrypted(disk, keys))
    }

    /// Opens and locks the existing data directory of a stopped node. Also returns its keys, if it is encrypted.
    pub(crate) fn open_locked(&self) -> Result<(Disk, Option<DiskKeys>, DirectoryLock), ExitError> {
        let disk = Disk::open_existing(&self.data_dir).map_err(unusable)?;
        let lock = disk.lock().map_err(unusable)?;
        let keys = self.open_keys(&disk)?;
        Ok((decrypted(disk, keys.clone()), keys, lock))
    }

    /// Opens and locks a data directory for a command that creates a node there. Creates the directory if it does not
    /// exist.
    pub(crate) fn create(&self) -> Result<(Disk, DirectoryLock), ExitError> {
        let disk = Disk::real(&self.data_dir).map_err(unusable)?;
        let lock = disk.lock().map_err(unusable)?;
        // The command rejects a directory that has a node already, so this function does not begin to encrypt it.
        if !DiskKeys::exist(&disk) && node::load_identity(&disk)?.is_some() {
            return Ok((disk, lock));
        }
        let runtime = runtime::task::runtime(1).map_err(system)?;
        let keys = runtime.block_on(open_or_create_keys(&disk, &self.settings()?, &Entropy::real()))?;
        Ok((decrypted(disk, keys), lock))
    }

    /// Returns the keys of the data directory `disk`, or `None` if the directory is not encrypted.
    fn open_keys(&self, disk: &Disk) -> Result<Option<DiskKeys>, ExitError> {
        if !DiskKeys::exist(disk) {
            return Ok(None);
        }
        let runtime = runtime::task::runtime(1).map_err(system)?;
        runtime.block_on(open_or_create_keys(disk, &self.settings()?, &Entropy::real()))
    }
}
