//! Lets a commit go on after its client has gone.
//!
//! A proposed commit can take effect at any time. If its locks ended before, their next holder would not see its changes.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::future::BoxFuture;
use kv::KvError;
use runtime::task::{self, RuntimeHandle};
use sql_types::SqlResult;

use crate::{
    executor::{Services, WriterState},
    interruption::sql_error,
};

type Commit<T> = BoxFuture<'static, Result<T, KvError>>;

/// A commit that continues as a task of its own if it is dropped.
pub(super) struct RunningCommit<T: 'static> {
    /// Has the locks of rows and tables. `None` after its end or its panic.
    commit: Option<Commit<T>>,
    /// Keeps the session's advisory locks, and the memory that counts for the changes.
    kept: Option<(Arc<Services>, WriterState)>,
}

impl<T> RunningCommit<T> {
    pub(super) fn new(commit: Commit<T>, services: &Arc<Services>, writer: WriterState) -> RunningCommit<T> {
        RunningCommit { commit: Some(commit), kept: Some((services.clone(), writer)) }
    }
}

impl<T> Future for RunningCommit<T> {
    type Output = SqlResult<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<SqlResult<T>> {
        let mut commit = self.commit.take().expect("nobody polls a future after its end");
        let poll = commit.as_mut().poll(context);
        self.commit = poll.is_pending().then_some(commit);
        poll.map_err(sql_error)
    }
}

impl<T> Drop for RunningCommit<T> {
    fn drop(&mut self) {
        if let Some(commit) = self.commit.take()
            && RuntimeHandle::current().is_some()
        {
            let kept = self.kept.take();
            task::spawn_for_client(async move {
                let _ = commit.await;
                drop(kept);
            });
        }
    }
}
