//! Writes secrets to a file that the user names.

use std::path::Path;

use crate::exit::{ExitError, ExitReason};

/// Creates a file that only its owner may read. Backups contain the verifiers of passwords.
#[allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a file that the user names, outside any data directory"
)]
pub(crate) fn write_private_file(file: &Path, bytes: &[u8]) -> Result<(), ExitError> {
    use std::{io::Write, os::unix::fs::OpenOptionsExt};
    let mut options = std::fs::OpenOptions::new();
    let opened = options.write(true).create_new(true).mode(0o600).open(file);
    let written = opened.and_then(|mut out| {
        out.write_all(bytes)?;
        out.sync_all()?;
        // The name must be durable too: after a power cut, nobody could read encrypted data without its master key.
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        std::fs::OpenOptions::new().read(true).open(folder.unwrap_or(Path::new(".")))?.sync_all()
    });
    written.map_err(|error| ExitError::new(ExitReason::System, format!("{}: {error}", file.display())))
}

/// Removes a file that [`write_private_file`] has created for a command that has then failed.
#[allow(clippy::disallowed_methods, reason = "a file that the user names, outside any data directory")]
pub(crate) fn remove_private_file(file: &Path) {
    // The command reports its own failure, and the file's secret is of no use.
    let _ = std::fs::remove_file(file);
}
