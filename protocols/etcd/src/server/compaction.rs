//! Removes old history on the Raft leader. History beyond a certain age is compacted: from then on, nobody can read it.
//! Then it is deleted from the store in small steps, so that clients need not wait.

use std::{collections::VecDeque, future, time::Duration};

use bytes::Bytes;

use crate::{
    entry::{Command, RemoveObsolete},
    errors::EtcdError,
    messages::CompactionRequest,
    service::EtcdService,
};

/// Number of times at which the current revision is recorded while history grows old enough.
const SAMPLES: usize = 10;
/// Maximum size of the keys in one step, in bytes.
const STEP_BYTES: usize = 64 << 10;
/// Pause between two steps, in which changes of clients can go into the log.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// Interval between two checks whether there is history to delete. A compaction with `physical` can take this much
/// longer.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Compacts the history that is older than the settings allow. Never returns. All nodes record the revisions, so that a
/// new leader knows the age of the history.
pub(super) async fn run_automatic_compaction(service: &EtcdService) {
    let retention_ms = service.settings.auto_compaction_ms;
    if retention_ms == 0 {
        return future::pending().await;
    }
    let interval = Duration::from_millis((retention_ms / SAMPLES as u64).max(1));
    let mut revisions = VecDeque::with_capacity(SAMPLES);
    let mut cleared = 0;
    loop {
        revisions.push_back(service.keys.revisions().current);
        runtime::time::sleep(interval).await;
        let removed = service.keys.removed();
        let is_idle = revisions.len() == SAMPLES && revisions.iter().all(|revision| *revision == removed);
        if is_idle
            && cleared != removed
            && service.is_leader()
            && remove_replaced(service, removed).await.is_ok()
        {
            cleared = removed;
        }
        if revisions.len() == SAMPLES
            && let Some(oldest) = revisions.pop_front()
            && let Err(error) = compact(service, oldest).await
        {
            tracing::debug!(error = %error.message, "could not compact the history, will try again");
        }
    }
}

/// Compacts the history before a revision, if this node is the leader and there is any.
async fn compact(service: &EtcdService, revision: i64) -> Result<(), EtcdError> {
    // An empty store has the revision 1.
    if service.is_leader() && revision > service.keys.revisions().compacted.max(1) {
        let request = CompactionRequest { revision, physical: false };
        service.propose_as_leader(Command::Compact(request)).await?;
    }
    Ok(())
}

/// Deletes the values that were replaced at `revision`, the newest revision. Compaction removes such values only after
/// a later write.
async fn remove_replaced(service: &EtcdService, revision: i64) -> Result<(), EtcdError> {
    let mut next = Some(Bytes::new());
    while let Some(from) = next {
        let keys;
        (keys, next) = service.keys.replaced_at(revision, from, STEP_BYTES).await?;
        if !keys.is_empty() {
            service
                .propose_as_leader(Command::RemoveObsolete(RemoveObsolete { keys, before: revision }))
                .await?;
        }
    }
    Ok(())
}

/// Deletes compacted history from the store. Never returns.
pub(super) async fn run_removal(service: &EtcdService) {
    loop {
        let pause = match remove_some(service).await {
            Ok(true) => STEP_PAUSE,
            Ok(false) => CHECK_INTERVAL,
            Err(error) => {
                tracing::debug!(error = %error.message, "could not delete old history, will try again");
                CHECK_INTERVAL
            }
        };
        runtime::time::sleep(pause).await;
    }
}

/// Deletes the next part of the compacted history, if this node is the leader. Returns whether there was any.
async fn remove_some(service: &EtcdService) -> Result<bool, EtcdError> {
    if !service.is_leader() {
        return Ok(false);
    }
    let Some(obsolete) = service.keys.obsolete_keys(STEP_BYTES).await? else { return Ok(false) };
    service.propose_as_leader(Command::RemoveObsolete(obsolete)).await?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{
        errors::COMPACTED,
        messages::{PutRequest, RangeRequest},
        testing::{LOCAL, OTHER, block_on, caller, test_service},
    };

    #[test]
    fn only_the_leader_removes_old_history() {
        let (service, test) = test_service();
        block_on(async {
            for _ in 0..10 {
                let request = PutRequest { key: "a".into(), ..PutRequest::default() };
                service.propose(&caller(), Command::Put(request)).await.unwrap();
            }
            let read = RangeRequest { key: "a".into(), revision: 3, ..RangeRequest::default() };
            let records = test.state.records().len();
            test.store.set_leader(Some(OTHER));
            compact(&service, 9).await.unwrap();
            assert!(service.keys.range(&read).await.is_ok());

            test.store.set_leader(Some(LOCAL));
            compact(&service, 9).await.unwrap();
            assert_eq!(service.keys.range(&read).await, Err(COMPACTED));
            assert_eq!(test.state.records().len(), records);
            while remove_some(&service).await.unwrap() {}
            assert!(test.state.records().len() < records);
            service.keys.wait_removed(9).await;
        });
    }
}
