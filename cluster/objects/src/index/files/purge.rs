//! Removes the entries of deleted directories, a few at a time. Nothing else reaches these entries any more.

use api::MultipartUpload;
use bytes::Bytes;

use crate::{
    index::{
        contents, key_lengths,
        transaction::{IndexResult, IndexTransaction, decode},
        uploads,
    },
    records::{self, Entry, PURGES},
};

/// Maximum number of directories that one step reads from the queue, and of entries that it reads from each.
const BATCH: usize = 200;

/// Number of records after which a step ends.
const STEP_WORK: usize = 1_000;

/// Takes one step. Returns whether there was anything to do.
pub(crate) fn step(transaction: &mut IndexTransaction) -> IndexResult<bool> {
    let queued = transaction.records::<Bytes>(PURGES, &[], BATCH)?;
    for (task, from) in &queued {
        let directory = records::id_in(task);
        // Only the root of a deleted bucket has uploads.
        if let Some((_, upload)) =
            transaction.records::<MultipartUpload>(&records::all_uploads(directory), &[], 1)?.pop()
        {
            uploads::abort(transaction, directory, &upload.key, upload.id)?;
            break;
        }
        let entries = transaction
            .scan(&records::entry(directory, &[]), from)?
            .take(BATCH)
            .collect::<IndexResult<Vec<_>>>()?;
        for (key, value) in &entries {
            if key[records::NAME_AT..].ends_with(b"/") {
                transaction.delete(records::directory_link(decode(value)?))?;
                transaction.put(records::purge(decode(value)?), &Bytes::new())?;
            } else {
                contents::release_version(transaction, &decode::<Entry>(value)?.newest)?;
            }
            transaction.delete(&key[..])?;
        }
        match entries.get(BATCH - 1) {
            Some((last, _)) => transaction.put(&task[..], last)?,
            None => {
                key_lengths::forget(transaction, directory)?;
                transaction.delete(&task[..])?;
            }
        }
        if transaction.work() > STEP_WORK {
            break;
        }
    }
    Ok(!queued.is_empty())
}
