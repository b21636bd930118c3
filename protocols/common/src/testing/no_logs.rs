//! Implements [`NoLogs`], for protocols that do not use topics.

use std::{
    ops::Range,
    sync::{Arc, Weak},
};

use api::{
    AppendOutcome, BatchSelection, Completion, FoundBatches, Logs, Permit, Retention, TopicChange, Topics,
};
use core_types::{Error, GroupId};
use tokio::sync::Notify;

/// A replacement for the logs, which rejects all requests.
pub struct NoLogs;

fn rejection<T>() -> Result<T, Error> {
    Err(Error::unsupported("there are no topics"))
}

impl Logs for NoLogs {
    fn topics(&self) -> Arc<Topics> {
        Arc::default()
    }

    fn change_topics(&self, _: Permit, _: TopicChange, completion: Completion<()>) {
        completion.complete(rejection());
    }

    fn append(&self, _: Permit, _: GroupId, _: &[u8], completion: Completion<AppendOutcome>) {
        completion.complete(rejection());
    }

    fn offsets(&self, _: Permit, _: GroupId) -> Result<Range<i64>, Error> {
        rejection()
    }

    fn read(&self, _: Permit, _: GroupId, _: BatchSelection, completion: Completion<FoundBatches>) {
        completion.complete(rejection());
    }

    fn notify_on_append(&self, _: GroupId, _: Weak<Notify>) {}

    fn trim(&self, _: Permit, _: GroupId, _: Retention, completion: Completion<i64>) {
        completion.complete(rejection());
    }

    fn free_space(&self) {}
}
