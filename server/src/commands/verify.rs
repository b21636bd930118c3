//! Implements `holdfast verify`, which checks all data in a data directory.

use runtime::DiskKeys;
use serde_json::json;

use super::common::data_directory_args::DataDirectoryArgs;
use crate::{
    exit::{ExitError, ExitReason},
    report::{self, say},
};

/// Checks the data directory. Prints each fault as soon as it is found, and a summary at the end.
pub(crate) fn verify(options: &DataDirectoryArgs) -> Result<(), ExitError> {
    let (disk, keys, _lock) = options.open_locked()?;
    let damaged_keys = keys.as_ref().and_then(DiskKeys::damage);
    if let Some(damage) = damaged_keys {
        say!("damaged: {damage}");
    }
    let verified = node::verify(&disk, &mut |finding| say!("{finding}"))?;
    let node::VerifyStats { files, bytes, trees, records, faults, .. } = verified;
    let faults = faults + u64::from(damaged_keys.is_some());
    report::record(json!({ "files": files, "bytes": bytes, "records": records, "faults": faults }));
    let read = format!("{files} files, {bytes} bytes, {trees} trees, {records} records in the log");
    say!("{read}: {faults} faults");
    if faults > 0 {
        return Err(ExitError::new(ExitReason::Data, format!("{} is damaged", options.data_dir.display())));
    }
    Ok(())
}
