//! Implements [`api::FileClient`]. Most operations are one transaction on the index.

mod appender;

use std::{
    ops::{ControlFlow, Range},
    sync::Arc,
};

use api::{
    CallId, ContentReader, DirectoryPage, FileAppender, FileCaller, FileChange, FileClient, FileLease,
    FilePath, FileStatus, FileSummary, ObjectAction, ObjectContent, ObjectResult,
};
use async_trait::async_trait;
use bytes::Bytes;

use self::appender::{Appender, Session};
use crate::{
    context::Context,
    index::{
        Freshness, files,
        files::{access, reads},
    },
    reader::Reader,
};

pub(crate) struct Files(Arc<Session>);

impl Files {
    pub(crate) fn new(context: Arc<Context>, caller: FileCaller) -> Files {
        let index = context.index.for_caller(caller.access.clone()).repeating_unknown();
        Files(Arc::new(Session { context, index, caller: Arc::new(caller) }))
    }

    /// Adds what is in and below a path other than the root to `summary`. Fails unless the caller may perform `action` on all of it.
    async fn count(
        &self,
        action: ObjectAction,
        path: &FilePath,
        mut summary: FileSummary,
    ) -> ObjectResult<FileSummary> {
        let mut from: Option<String> = None;
        loop {
            let path = path.clone();
            (summary, from) = self
                .0
                .run(move |it, caller| reads::count(it, caller, (action, &path), (summary, from.as_deref())))
                .await?;
            if from.is_none() {
                return Ok(summary);
            }
            runtime::task::yield_now().await;
        }
    }
}

#[async_trait]
impl FileClient for Files {
    async fn check(&self, action: ObjectAction, path: &FilePath, is_directory: bool) -> ObjectResult<()> {
        let local = path.clone();
        if self
            .0
            .index
            .run(Freshness::Local, move |it| access::is_allowed(it, action, &local, is_directory))
            .await?
        {
            return Ok(());
        }
        let current = path.clone();
        self.0.run(move |it, _| access::allow(it, action, &current, is_directory)).await
    }

    async fn status(&self, path: &FilePath) -> ObjectResult<Option<FileStatus>> {
        let path = path.clone();
        self.0.run(move |it, caller| reads::status(it, caller, &path)).await
    }

    async fn list(&self, path: &FilePath, after: &str, limit: usize) -> ObjectResult<Option<DirectoryPage>> {
        let mut from = Bytes::new();
        loop {
            let (path, after) = (path.clone(), after.to_owned());
            match self.0.run(move |it, caller| reads::list(it, caller, &path, (&after, limit), &from)).await?
            {
                ControlFlow::Break(page) => return Ok(page),
                ControlFlow::Continue(next) => from = next,
            }
            runtime::task::yield_now().await;
        }
    }

    async fn summary(&self, path: &FilePath) -> ObjectResult<FileSummary> {
        if *path != FilePath::default() {
            return self.count(ObjectAction::ListBucket, path, FileSummary::default()).await;
        }
        let mut summary = FileSummary { directories: 1, ..FileSummary::default() };
        for (bucket, _) in self.list(path, "", usize::MAX).await?.into_iter().flat_map(|page| page.entries) {
            summary = self.count(ObjectAction::ListBucket, &path.join(&bucket), summary).await?;
        }
        Ok(summary)
    }

    async fn change(&self, call: CallId, change: FileChange) -> ObjectResult<Option<FileStatus>> {
        // A deletion takes one step for any number of entries, but their modes may need many.
        let api::ObjectCaller { authorizer, principal, .. } = &self.0.caller.access;
        if let FileChange::Delete { path, is_recursive: true } = &change
            && !authorizer.is_superuser(principal)
        {
            match self.count(ObjectAction::DeleteObject, path, FileSummary::default()).await {
                // The change itself tells a missing path from a repeated call.
                Ok(_) | Err(api::ObjectError::File(..)) => {}
                Err(error) => return Err(error),
            }
        }
        self.0.run(move |it, caller| files::change(it, caller, call, &change)).await
    }

    fn read(&self, content: u128, range: Range<u64>) -> Box<dyn ContentReader> {
        Box::new(Reader::new(
            self.0.context.clone(),
            self.0.index.clone(),
            ObjectContent::Stored(content),
            range,
        ))
    }

    async fn appender(
        &self,
        lease: &FileLease,
        generation: Option<u64>,
    ) -> ObjectResult<Box<dyn FileAppender>> {
        Ok(Box::new(Appender::open(self.0.clone(), lease.clone(), generation).await?))
    }
}
