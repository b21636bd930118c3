//! Finds the timestamp of a commit in the history of the first range.

use std::sync::Arc;

use crate::{
    error::KvError,
    formats::records::{AttemptEvent, HistoryRecord, TransactionId},
    group_link::GroupLink,
    reads::snapshot::{Snapshot, read},
};

/// Returns the timestamp of a transaction that has a fence, and has just committed after the timestamp `after`.
pub(crate) async fn commit_timestamp(
    link: &Arc<GroupLink>,
    transaction: TransactionId,
    after: u64,
) -> Result<u64, KvError> {
    let mut found = find_commit(link, transaction, after).await;
    if found == Ok(None) && link.learn_latest().await.is_ok() {
        found = find_commit(link, transaction, after).await;
    }
    let unknown = || KvError::OutcomeUnknown("this node has not got the timestamp of the commit".into());
    found.ok().flatten().ok_or_else(unknown)
}

/// Searches the local history of the first range for the commit of a transaction.
pub(crate) async fn find_commit(
    link: &Arc<GroupLink>,
    transaction: TransactionId,
    after: u64,
) -> Result<Option<u64>, KvError> {
    let timestamp_of = move |record: &HistoryRecord| {
        (record.attempt.transaction == transaction && record.event == AttemptEvent::Committed)
            .then_some(record.timestamp)
    };
    let search = move |snapshot: Snapshot<'_>| {
        snapshot.first().search_history((after, snapshot.timestamp), snapshot.tier, timestamp_of)
    };
    read(link, link.node.replica.newest(), search).await
}
