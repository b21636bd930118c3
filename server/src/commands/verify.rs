//! Implements `holdfast verify`, which checks all data in a data directory.

use std::io::Write;

use runtime::DiskKeys;

use super::common::data_directory_args::DataDirectoryArgs;
use crate::exit::{ExitError, ExitReason};

/// Checks the data directory. Prints each fault as soon as it is found, and a summary at the end.
pub(crate) fn verify(options: &DataDirectoryArgs) -> Result<(), ExitError> {
    let (disk, keys, _lock) = options.open_locked()?;
    // Errors of standard output are ignored: the exit code still reports the result.
    let mut out = std::io::stdout().lock();
    let damaged_keys = keys.as_ref().and_then(DiskKeys::damage);
    if let Some(damage) = damaged_keys {
        let _ = writeln!(out, "damaged: {damage}");
    }
    let verified = node::verify(&disk, &mut |finding| drop(writeln!(out, "{finding}")))?;
    let node::VerifyStats { files, bytes, trees, records, faults } = verified;
    let faults = faults + u64::from(damaged_keys.is_some());
    let read = format!("{files} files, {bytes} bytes, {trees} trees, {records} records in the log");
    let _ = writeln!(out, "{read}: {faults} faults");
    if faults > 0 {
        return Err(ExitError::new(ExitReason::Data, format!("{} is damaged", options.data_dir.display())));
    }
    Ok(())
}
