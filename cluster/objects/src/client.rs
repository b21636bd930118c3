//! Implements [`api::ObjectClient`]. Most operations are one transaction on the index.

use std::{ops::Range, sync::Arc};

use api::{
    BucketChange, BucketDocument, BucketInfo, ContentReader, ContentWriter, DeletedObject, EventKind,
    EventRule, ExpiryRule, FoundObject, ListQuery, ListedObject, MultipartUpload, ObjectAction, ObjectClient,
    ObjectContent, ObjectDeletion, ObjectDescription, ObjectError, ObjectListing, ObjectName, ObjectPart,
    ObjectResult, ObjectVersion, ObjectWrite, Permission, Topic, UploadId, VersionChange, VersionId,
    WriteConditions,
};
use async_trait::async_trait;
use bytes::Bytes;
use core_types::{Error, is_injected};

use crate::{
    context::Context,
    index::{
        Freshness, Index,
        access::{self, Need},
        buckets, contents, events, extents,
        listing::{self, Shown},
        transaction::{IndexResult, IndexTransaction},
        uploads, versions,
    },
    reader::Reader,
    records::Bucket,
    settings::InjectedObjectBug,
    writer::Writer,
};

/// Total key length at which a batch of deletions ends, in bytes. It bounds the records that a transaction changes.
const DELETED_KEY_BYTES: usize = 8 << 10;
/// Minimum length that a key counts toward [`DELETED_KEY_BYTES`], in bytes.
const KEY_COST_BYTES: usize = 64;

pub(crate) struct Client {
    pub(crate) context: Arc<Context>,
    pub(crate) index: Index,
}

impl Client {
    async fn run<T: Send + 'static>(
        &self,
        body: impl Fn(&mut IndexTransaction) -> IndexResult<T> + Send + Sync + 'static,
    ) -> ObjectResult<T> {
        let is_stale = is_injected!(self.context.local.settings.injected_bug, InjectedObjectBug::StaleIndex);
        self.index.run(if is_stale { Freshness::Local } else { Freshness::Current }, body).await
    }

    /// Runs `body` with the bucket and the key of an upload.
    async fn run_on<T: Send + 'static>(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        body: impl Fn(&mut IndexTransaction, &Bucket, &str) -> IndexResult<T> + Send + Sync + 'static,
    ) -> ObjectResult<T> {
        let name = name.clone();
        self.run(move |it| {
            buckets::find_for(it, action, &name).and_then(|bucket| body(it, &bucket, &name.key))
        })
        .await
    }

    /// Looks up the topics of event rules.
    async fn prepare(&self, changes: &mut [BucketChange]) -> Result<(), Error> {
        for change in changes {
            if let BucketChange::Events(rules) = change {
                self.context.await_catalog().await?;
                rules.iter_mut().try_for_each(|rule| self.find_topic(rule))?;
            }
        }
        Ok(())
    }

    /// Sets [`EventRule::partitions`].
    /// Checks the permission first, so that an unauthorized caller cannot learn whether the topic exists.
    fn find_topic(&self, rule: &mut EventRule) -> Result<(), Error> {
        let caller = &self.index.caller;
        caller.authorizer.check(&caller.principal, Permission::Write, &Topic::resource(&rule.topic))?;
        let topics = self.context.host.store.logs.topics();
        let missing = || {
            Error::invalid(format!(
                "The topic {} does not exist. Create it with a client of Kafka.",
                rule.topic
            ))
        };
        let topic = topics.named(&rule.topic).ok_or_else(missing)?;
        rule.partitions = (topic.id, topic.partitions.len());
        Ok(())
    }
}

#[async_trait]
impl ObjectClient for Client {
    async fn check(&self, action: ObjectAction, name: &ObjectName) -> ObjectResult<()> {
        let name = name.clone();
        self.run(move |it| access::check(it, action, &name)).await
    }

    async fn check_early(&self, action: ObjectAction, name: &ObjectName) -> ObjectResult<()> {
        if Need::of(action, name).is_granted_early(&self.index.caller) {
            Ok(())
        } else {
            self.check(action, name).await
        }
    }

    async fn allows(&self, action: ObjectAction, name: &ObjectName) -> ObjectResult<bool> {
        let name = name.clone();
        self.run(move |it| Ok(access::verdict(it, Need::of(action, &name))?.is_allowed())).await
    }

    async fn buckets(&self) -> ObjectResult<Vec<BucketInfo>> {
        self.run(|it| buckets::list(it)).await
    }

    async fn bucket(&self, bucket: &str) -> ObjectResult<BucketInfo> {
        let name = bucket.to_owned();
        self.run(move |it| Ok(buckets::find(it, &name)?.info)).await
    }

    async fn create_bucket(&self, bucket: &str, mut settings: Vec<BucketChange>) -> ObjectResult<()> {
        self.prepare(&mut settings).await?;
        let name = bucket.to_owned();
        self.run(move |it| buckets::create(it, &name, &settings)).await
    }

    async fn delete_bucket(&self, bucket: &str) -> ObjectResult<()> {
        loop {
            let name = bucket.to_owned();
            if self.run(move |it| buckets::delete(it, &name)).await? {
                return Ok(());
            }
        }
    }

    async fn change_bucket(&self, bucket: &str, mut changes: Vec<BucketChange>) -> ObjectResult<()> {
        self.prepare(&mut changes).await?;
        let name = bucket.to_owned();
        self.run(move |it| buckets::change(it, &name, &changes)).await
    }

    async fn bucket_document(&self, bucket: &str, kind: BucketDocument) -> ObjectResult<Option<Bytes>> {
        let name = bucket.to_owned();
        self.run(move |it| buckets::document(it, &name, kind)).await
    }

    async fn expiry_rules(&self, bucket: &str) -> ObjectResult<Vec<ExpiryRule>> {
        let name = bucket.to_owned();
        self.run(move |it| buckets::expiry_rules(it, &name)).await
    }

    async fn event_rules(&self, bucket: &str) -> ObjectResult<Vec<EventRule>> {
        let name = bucket.to_owned();
        let mut rules = self
            .run(move |it| buckets::find(it, &name).and_then(|bucket| events::rules_of(it, &bucket)))
            .await?;
        if !rules.is_empty() {
            self.context.await_catalog().await?;
            let topics = self.context.host.store.logs.topics();
            rules.retain(|rule| topics.with_id(rule.partitions.0).is_some());
        }
        Ok(rules)
    }

    async fn find(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        version: Option<VersionId>,
    ) -> ObjectResult<FoundObject> {
        let name = name.clone();
        self.run(move |it| versions::find(it, Need::of(action, &name), version)).await
    }

    async fn find_generation(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        generation: u64,
    ) -> ObjectResult<FoundObject> {
        let name = name.clone();
        self.run(move |it| versions::find_generation(it, Need::of(action, &name), generation)).await
    }

    fn read(&self, content: ObjectContent, range: Range<u64>) -> Box<dyn ContentReader> {
        Box::new(Reader::new(self.context.clone(), self.index.clone(), content, range))
    }

    async fn parts_of(&self, content: &ObjectContent) -> ObjectResult<Vec<ObjectPart>> {
        let ObjectContent::Stored(id) = *content else { return Ok(Vec::new()) };
        self.index.run(Freshness::Local, move |it| contents::parts(it, id)).await
    }

    async fn check_write(&self, write: &ObjectWrite) -> ObjectResult<()> {
        let write = write.clone();
        self.run(move |it| versions::check_write(it, &write)).await
    }

    async fn write(&self, name: &ObjectName, expected_bytes: u64) -> ObjectResult<Box<dyn ContentWriter>> {
        Ok(Box::new(
            Writer::begin(self.context.clone(), self.index.clone(), name.clone(), expected_bytes).await?,
        ))
    }

    async fn copy(
        &self,
        write: ObjectWrite,
        content: ObjectContent,
        size: u64,
    ) -> ObjectResult<ObjectVersion> {
        self.run(move |it| {
            contents::share(it, &content)
                .and_then(|id| versions::put(it, &write, (id, size), EventKind::Copy))
        })
        .await
    }

    async fn compose(
        &self,
        write: ObjectWrite,
        contents: Vec<(ObjectContent, u64)>,
        deletions: Vec<ObjectDeletion>,
    ) -> ObjectResult<ObjectVersion> {
        self.run(move |it| {
            let all = extents::compose(it, &contents)?;
            let bucket = buckets::find(it, &write.name.bucket)?;
            for deletion in &deletions {
                match versions::delete(it, &bucket, deletion)? {
                    Ok(_) | Err(ObjectError::ConditionFailed | ObjectError::NoObject) => {}
                    Err(refusal) => return Err(refusal.into()),
                }
            }
            versions::put(it, &write, (all.content, all.size), EventKind::Copy)
        })
        .await
    }

    async fn rename(
        &self,
        from: (ObjectName, WriteConditions),
        to: (String, WriteConditions),
    ) -> ObjectResult<ObjectVersion> {
        self.run(move |it| versions::rename(it, &from, &to)).await
    }

    async fn delete(
        &self,
        bucket: &str,
        deletions: Vec<ObjectDeletion>,
    ) -> ObjectResult<Vec<ObjectResult<DeletedObject>>> {
        let (mut deletions, mut outcomes) = (deletions.into_iter().peekable(), Vec::new());
        while deletions.peek().is_some() {
            let (mut batch, mut bytes, name) = (Vec::new(), 0, bucket.to_owned());
            while let Some(deletion) = deletions.next_if(|_| bytes < DELETED_KEY_BYTES) {
                bytes += KEY_COST_BYTES.max(deletion.key.len());
                batch.push(deletion);
            }
            let count = batch.len();
            let delete = move |it: &mut IndexTransaction| {
                let bucket = buckets::find(it, &name)?;
                batch
                    .iter()
                    .map(|deletion| versions::delete(it, &bucket, deletion))
                    .collect::<IndexResult<Vec<_>>>()
            };
            match self.run(delete).await {
                Ok(done) => outcomes.extend(done),
                Err(error) if outcomes.is_empty() => return Err(error),
                // The earlier deletions have happened, so the caller needs their outcomes.
                Err(error) => {
                    outcomes.extend(std::iter::repeat_n(Err(error), count + deletions.by_ref().count()))
                }
            }
        }
        Ok(outcomes)
    }

    async fn change_version(
        &self,
        name: &ObjectName,
        version: Option<VersionId>,
        change: VersionChange,
    ) -> ObjectResult<ObjectVersion> {
        let name = name.clone();
        self.run(move |it| versions::change(it, &name, version, &change)).await
    }

    async fn list(&self, query: ListQuery) -> ObjectResult<ObjectListing<ListedObject>> {
        self.run(move |it| listing::objects(it, &query, Shown::Objects)).await
    }

    async fn list_versions(
        &self,
        query: ListQuery,
        after: Option<VersionId>,
    ) -> ObjectResult<ObjectListing<ListedObject>> {
        self.run(move |it| listing::objects(it, &query, Shown::Versions { after })).await
    }

    async fn list_generations(
        &self,
        query: ListQuery,
        after: Option<u64>,
    ) -> ObjectResult<ObjectListing<ListedObject>> {
        self.run(move |it| listing::objects(it, &query, Shown::Generations { after })).await
    }

    async fn create_upload(
        &self,
        name: &ObjectName,
        description: ObjectDescription,
        lifetime: Option<std::time::Duration>,
    ) -> ObjectResult<UploadId> {
        self.run_on(ObjectAction::PutObject, name, move |it, bucket, key| {
            uploads::create(it, bucket, key, description.clone(), lifetime)
        })
        .await
    }

    async fn find_upload(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        upload: UploadId,
        after: u32,
        limit: usize,
    ) -> ObjectResult<(MultipartUpload, Vec<ObjectPart>)> {
        let find = move |it: &mut IndexTransaction, bucket: &Bucket, key: &str| {
            Ok((uploads::find(it, bucket.root, key, upload)?, uploads::parts(it, upload, after, limit)?))
        };
        self.run_on(action, name, find).await
    }

    async fn complete_upload(
        &self,
        write: ObjectWrite,
        upload: UploadId,
        parts: Vec<ObjectPart>,
    ) -> ObjectResult<ObjectVersion> {
        let (name, size) = (write.name.clone(), parts.iter().map(|part| part.size).sum());
        let complete = move |it: &mut IndexTransaction, bucket: &Bucket, key: &str| {
            let content = uploads::complete(it, bucket.root, key, upload, &parts)?;
            versions::put(it, &write, (content, size), EventKind::CompleteMultipartUpload)
        };
        self.run_on(ObjectAction::PutObject, &name, complete).await
    }

    async fn abort_upload(&self, name: &ObjectName, upload: UploadId) -> ObjectResult<()> {
        self.run_on(ObjectAction::AbortMultipartUpload, name, move |it, bucket, key| {
            uploads::abort(it, bucket.root, key, upload)
        })
        .await
    }

    async fn list_uploads(
        &self,
        query: ListQuery,
        after: Option<UploadId>,
    ) -> ObjectResult<ObjectListing<MultipartUpload>> {
        self.run(move |it| listing::uploads(it, &query, after)).await
    }
}
