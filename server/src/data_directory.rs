//! Opens the data directory of a node, whose files may be encrypted. The submodules handle the files that the server
//! keeps there besides those of the store, and the rotation of data keys.
//!
//! A master key encrypts the keys of the files. The operator provides it in the file `encryption.key_file` or in an
//! environment variable, but not in the data directory. A node with a master key encrypts all files that it writes,
//! also in a directory whose older files are not encrypted. An encrypted directory cannot be used without its master
//! key.

pub(crate) mod audit_log;
pub(crate) mod certificate_files;
pub(crate) mod key_rotation;
pub(crate) mod listen_json;
pub(crate) mod operator_token;

use std::path::Path;

use runtime::{Disk, DiskKeys, Entropy, MasterKey};

use crate::{
    exit::{ExitError, ExitReason, invalid_setting, system, unusable},
    settings::Settings,
};

/// Environment variable with the master key. The setting `encryption.key_file` overrides it.
const KEY_VARIABLE: &str = "HOLDFAST_ENCRYPTION_KEY";
/// Maximum size of a file with a master key, in bytes.
const KEY_BYTES_MAX: u64 = 256;

/// Returns the keys of the data directory `disk`, in which a node starts. Creates them if the operator provides a
/// master key and the directory is not encrypted yet. Returns `None` if there is neither a master key nor an encrypted
/// file.
pub(crate) async fn open_or_create_keys(
    disk: &Disk,
    settings: &Settings,
    entropy: &Entropy,
) -> Result<Option<DiskKeys>, ExitError> {
    let is_encrypted = DiskKeys::exist(disk);
    let Some(master_key) = provided_master_key(settings.encryption_key_file()).await? else {
        return if is_encrypted { Err(missing_master_key(&disk.describe())) } else { Ok(None) };
    };
    // Fails if the data keys are missing. This reason must come first, because no file can be read without them.
    let keys = DiskKeys::open(disk, &master_key, entropy).map_err(unusable)?;
    if !is_encrypted && node::load_identity(disk)?.is_some() {
        crate::logging::notice(&format!(
            "{} was not encrypted until now, and is being encrypted in the background. `holdfast encryption \
             status` shows the progress",
            disk.describe()
        ));
    }
    Ok(Some(keys))
}

/// Returns a disk that shows the decrypted files of `disk`, and encrypts what is written to it.
pub(crate) fn decrypted(disk: Disk, keys: Option<DiskKeys>) -> Disk {
    match keys {
        Some(keys) => disk.encrypted(keys),
        None => disk,
    }
}

/// Returns the master key from `file`, or otherwise from the environment variable. Returns `None` if there is neither.
pub(crate) async fn provided_master_key(file: Option<&Path>) -> Result<Option<MasterKey>, ExitError> {
    if let Some(text) = runtime::process::restart_secret().filter(|text| !text.is_empty()) {
        return parse_master_key(text, "the previous run of this process").map(Some);
    }
    if let Some(file) = file {
        return read_master_key(file).await.map(Some);
    }
    let text = std::env::var_os(KEY_VARIABLE);
    text.map(|text| parse_master_key(&text.to_string_lossy(), KEY_VARIABLE)).transpose()
}

/// Restarts the process, and passes the master key on. The operator may have provided its file only for the first start.
pub(crate) fn restart_with(master_key: Option<&MasterKey>, note: &str) -> ExitError {
    system(runtime::process::restart(&master_key.map(MasterKey::text).unwrap_or_default(), note))
}

pub(crate) async fn read_master_key(file: &Path) -> Result<MasterKey, ExitError> {
    let name = file.display();
    let read = runtime::operator_files::read_text(file, KEY_BYTES_MAX).await;
    let text = read.map_err(|error| invalid_setting(format!("the master key in {name}: {error}")))?;
    parse_master_key(&text, &name.to_string())
}

fn parse_master_key(text: &str, source: &str) -> Result<MasterKey, ExitError> {
    text.trim().parse().map_err(|why: String| {
        let hint = "`holdfast encryption new-key` creates one";
        invalid_setting(format!("{source} contains no master key: {why} ({hint})"))
    })
}

/// Returns the error for encrypted files in `place`.
pub(crate) fn missing_master_key(place: &str) -> ExitError {
    let message = format!(
        "{place} is encrypted, and there is no master key: name its file with the setting encryption.key_file, or set the \
         environment variable {KEY_VARIABLE}"
    );
    ExitError::new(ExitReason::Settings, message)
}

/// Removes a file, unless it does not exist.
fn remove_if_present(disk: &Disk, name: &str) -> Result<(), runtime::DiskError> {
    match disk.remove(name) {
        Err(runtime::DiskError::NotFound { .. }) => Ok(()),
        other => other,
    }
}
