//! Keeps the results of calls for some time, so that a repeated call has no second effect.

use api::{CallId, FileStatus};

use crate::{
    index::transaction::{IndexResult, IndexTransaction},
    records::{self, CALLS, FIRST_CALL_PERIOD},
};

/// Length of a period, in microseconds. A result stays until the end of the period after its own.
const PERIOD_US: u64 = 600_000_000;

/// Runs `body` and stores its result, unless the call has a result already.
pub(super) fn once(
    transaction: &mut IndexTransaction,
    user: &str,
    call: CallId,
    body: impl FnOnce(&mut IndexTransaction) -> IndexResult<Option<FileStatus>>,
) -> IndexResult<Option<FileStatus>> {
    let now = transaction.now_us() / PERIOD_US;
    // The clock of the node that has got the first attempt may be ahead.
    for period in now.saturating_sub(1)..=now + 1 {
        if let Some(result) = transaction.get_checked(&records::call(period, user, call))? {
            return Ok(result);
        }
    }
    let result = body(transaction)?;
    if transaction.kv.has_changes() {
        transaction.put(records::call(now, user, call), &result)?;
    }
    Ok(result)
}

/// Drops the results of the oldest period, if it has ended long enough ago. Returns whether it has.
pub(crate) fn drop_old(transaction: &mut IndexTransaction) -> IndexResult<bool> {
    let from = records::calls(transaction.get(FIRST_CALL_PERIOD)?.unwrap_or(0));
    let first = transaction.scan(CALLS, &from)?.next().transpose()?;
    let period =
        first.and_then(|(key, _)| key[CALLS.len()..].first_chunk().map(|it| u64::from_be_bytes(*it)));
    let Some(period) = period.filter(|period| period + 1 < transaction.expiry.micros() / PERIOD_US) else {
        return Ok(false);
    };
    transaction.kv.drop_prefix(records::calls(period));
    transaction.put(FIRST_CALL_PERIOD, &(period + 1)).map(|()| true)
}
