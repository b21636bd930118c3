//! Reads the master keys with which `holdfast restore` and `backup verify` check the signatures of a backup.

use backup::Trust;
use runtime::MasterKey;

use crate::{cli::TrustArgs, data_directory, exit::ExitError, settings::Settings};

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
        only_node: None,
    };
    Ok((settings, master_key, trust))
}
