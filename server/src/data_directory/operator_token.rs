//! The operator's token: a secret in the data directory, with which commands such as `holdfast user add` log in.
//!
//! Whoever can read the data directory can read all data anyway, so this access is proof enough. The node writes a new
//! token at each start, and removes it at a clean stop.

use runtime::{Disk, DiskError, Entropy};

const FILE: &str = "operator-token";
/// Maximum size of the file, in bytes.
const BYTES_MAX: u64 = 256;

/// Creates a token, and stores it in the data directory `disk`.
pub(crate) fn create(disk: &Disk, entropy: &Entropy) -> Result<String, DiskError> {
    let token = credentials::new_token(entropy.bytes());
    disk.replace_atomically(FILE, token.as_bytes())?;
    Ok(token)
}

/// Reads the token. Returns `None` if there is none, or if the caller may not read it.
pub(crate) fn read(disk: &Disk) -> Option<String> {
    String::from_utf8(disk.read(FILE, BYTES_MAX).ok()?).ok()
}

/// Removes the token when the node stops.
pub(crate) fn remove(disk: &Disk) -> Result<(), DiskError> {
    super::remove_if_present(disk, FILE)
}
