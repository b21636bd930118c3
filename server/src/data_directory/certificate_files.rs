//! Creates and finds the files of `holdfast certificate`.
//!
//! The folder `tls` of the data directory has three files. Only their owner can read them:
//!
//! - `ca.pem`: certificate of the authority, which clients must trust
//! - `ca.key`: private key of the authority
//! - `server.pem`: certificate of the node with its private key. Both are in one file, so that they are replaced
//!   together
//!
//! All nodes of a cluster should have the same authority, so operators copy this folder to the other nodes.

use std::path::{Path, PathBuf};

use runtime::{Disk, DiskError};

use crate::exit::{ExitError, ExitReason, invalid_setting, unusable};

pub(crate) const FOLDER: &str = "tls";
const AUTHORITY: &str = "tls/ca.pem";
const AUTHORITY_KEY: &str = "tls/ca.key";
const SERVER: &str = "tls/server.pem";
/// Maximum size of these files, in bytes.
const BYTES_MAX: u64 = 64 << 10;

/// Writes a certificate for the hosts, and an authority if there is none yet.
pub(crate) fn create(disk: &Disk, hosts: &[String], now_us: u64) -> Result<(), ExitError> {
    disk.make_folder(FOLDER).map_err(unusable)?;
    let authority_key = match disk.read(AUTHORITY_KEY, BYTES_MAX) {
        Ok(key) => String::from_utf8_lossy(&key).into_owned(),
        Err(DiskError::NotFound { .. }) => create_authority(disk, now_us)?,
        Err(error) => return Err(unusable(error)),
    };
    let server = tls::create_server_certificate(&authority_key, hosts, now_us).map_err(invalid_setting)?;
    disk.replace_atomically(SERVER, (server.certificate + &server.key).as_bytes()).map_err(unusable)
}

/// Creates an authority, and returns its private key.
fn create_authority(disk: &Disk, now_us: u64) -> Result<String, ExitError> {
    if disk.open(AUTHORITY).is_ok() {
        let why = format!(
            "{0} contains {AUTHORITY} without the private key {AUTHORITY_KEY}, so it cannot sign certificates. Run \
             this command on the node where the authority was created, or copy the key from there",
            disk.describe()
        );
        return Err(ExitError::new(ExitReason::Data, why));
    }
    let authority = tls::create_server_authority(now_us);
    disk.replace_atomically(AUTHORITY, authority.certificate.as_bytes()).map_err(unusable)?;
    disk.replace_atomically(AUTHORITY_KEY, authority.key.as_bytes()).map_err(unusable)?;
    Ok(authority.key)
}

pub(crate) fn authority_path(data_dir: &Path) -> PathBuf {
    data_dir.join(AUTHORITY)
}

/// Returns the path of the node's certificate and key, or `None` if the file does not exist.
pub(crate) async fn server_path(data_dir: &Path) -> Option<PathBuf> {
    let path = data_dir.join(SERVER);
    let read = runtime::operator_files::read(&path, BYTES_MAX).await;
    // Other errors are reported when the certificate is loaded.
    let is_missing = read.is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
    (!is_missing).then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_certificate_keeps_the_authority() {
        let (disk, hosts) = (Disk::in_memory(), ["store-1".to_owned()]);
        let read = |name| disk.read(name, BYTES_MAX).expect("the file exists");
        create(&disk, &hosts, 1_800_000_000_000_000).expect("a certificate");
        let before = [AUTHORITY, AUTHORITY_KEY, SERVER].map(read);
        create(&disk, &hosts, 1_800_000_000_000_000).expect("another certificate");
        let after = [AUTHORITY, AUTHORITY_KEY, SERVER].map(read);
        assert_eq!(before[..2], after[..2]);
        assert_ne!(before[2], after[2]);

        disk.remove(AUTHORITY_KEY).expect("the key exists");
        let error = create(&disk, &hosts, 1_800_000_000_000_000).expect_err("the authority has no key");
        assert!(error.message.contains(AUTHORITY_KEY), "{}", error.message);
        assert_eq!(read(AUTHORITY), after[0], "the authority is not replaced");
    }
}
