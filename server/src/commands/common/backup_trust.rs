//! Reads the master keys with which `holdfast restore` and `backup verify` check the signatures of a backup.

use std::path::PathBuf;

use backup::Trust;
use runtime::MasterKey;

use crate::{data_directory, exit::ExitError, settings::Settings};

/// Arguments that say which backups a command trusts.
#[derive(Debug, clap::Args)]
pub(crate) struct TrustArgs {
    /// Settings file of the node. If the backup is encrypted, the setting `encryption.key_file` names the master key.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Value of one setting, such as `--set encryption.key_file=FILE`. This option can be given several times.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) set: Vec<String>,
    /// File with another master key whose signatures are valid: an earlier key, or that of another node. This option
    /// can be given several times.
    #[arg(long, value_name = "FILE")]
    pub(crate) trust_key: Vec<PathBuf>,
    /// Accept points without a signature although a master key is set. Nodes without a master key and older versions
    /// make such points. Whoever can write to the backup can forge them.
    #[arg(long)]
    pub(crate) accept_unsigned: bool,
    /// Refuse the backups of other clusters than the one with this id. Use it if clusters share a master key.
    #[arg(long, value_name = "ID", value_parser = |text: &str| u128::from_str_radix(text, 16))]
    pub(crate) cluster: Option<u128>,
}

/// Returns the settings, the master key that decrypts files, and the rules for signatures.
pub(crate) async fn read(options: &TrustArgs) -> Result<(Settings, Option<MasterKey>, Trust), ExitError> {
    let settings = Settings::read(options.config.as_deref(), &options.set)?;
    let master_key = data_directory::provided_master_key(settings.encryption_key_file()).await?;
    let mut master_keys = Vec::from_iter(master_key.clone());
    for file in &options.trust_key {
        master_keys.push(data_directory::read_master_key(file).await?);
    }
    let trust = Trust {
        master_keys,
        accepts_unsigned: options.accept_unsigned,
        cluster: options.cluster,
        ..Trust::default()
    };
    Ok((settings, master_key, trust))
}
