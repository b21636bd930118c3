//! Leaves out markers and aborted batches, for the readers that cannot leave this to their clients.

use std::collections::BTreeSet;

use record_batch::RecordBatchHeader;

/// Returns whether a batch has records for consumers. `aborted` has the producer and the first offset of each aborted
/// transaction whose marker is still to come.
pub(crate) fn is_deliverable(header: &RecordBatchHeader, aborted: &mut BTreeSet<(i64, i64)>) -> bool {
    let begun = (header.producer_id, i64::MIN)..(header.producer_id, header.end_offset());
    if header.attributes & RecordBatchHeader::CONTROL != 0 {
        aborted.extract_if(begun, |_| true).for_each(drop);
        return false;
    }
    let is_transactional = header.attributes & RecordBatchHeader::TRANSACTIONAL != 0;
    header.records > 0 && !(is_transactional && aborted.range(begun).next().is_some())
}
