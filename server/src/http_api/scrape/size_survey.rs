//! Measures databases and buckets in the background, because no counter has their sizes.
//!
//! Only a scrape starts a survey, so a node that nobody watches does no work. A pause follows each survey.

use std::{sync::Arc, time::Duration};

use api::{ListQuery, ListedItem, ObjectClient, ObjectError, ObjectResult, Store};
use postgresql::SqlChecker;
use runtime::{Clock, sync::Mutex, time};
use tokio::sync::Notify;

/// A pause is this many times as long as its survey, so surveys take at most 2 % of one core.
const PAUSE_FACTOR: u32 = 50;
const MIN_PAUSE: Duration = Duration::from_secs(5);
/// Time for which a scrape waits for the survey that it has started.
const WAIT_LIMIT: Duration = Duration::from_millis(200);
/// Number of versions of objects that are read at once.
const PAGE_VERSIONS: usize = 1000;

/// Names and their bytes. A list is empty if its data could not be read.
#[derive(Clone, Default)]
pub(super) struct SurveyedSizes {
    pub(super) databases: Vec<(String, u64)>,
    pub(super) buckets: Vec<(String, u64)>,
}

pub(crate) struct SizeSurvey {
    store: Store,
    sql: Option<SqlChecker>,
    clock: Clock,
    latest: Mutex<SurveyedSizes>,
    /// Time from which the next survey may start. `None` during a survey.
    due: Mutex<Option<Duration>>,
    requested: Notify,
    ended: Notify,
}

impl SizeSurvey {
    pub(crate) fn new(store: Store, sql: Option<SqlChecker>, clock: Clock) -> SizeSurvey {
        let (latest, requested, ended) = Default::default();
        SizeSurvey { store, sql, clock, latest, due: Mutex::new(Some(Duration::ZERO)), requested, ended }
    }

    /// Starts a survey if one is due, and returns the latest sizes.
    pub(super) async fn sizes(&self) -> SurveyedSizes {
        // Without a majority, a survey would wait long and fail, and a long pause would follow.
        let may_start = !self.store.is_cut_off_from(api::CATALOG_GROUP);
        if may_start && self.due.lock().take_if(|due| *due <= self.clock.time_since_boot()).is_some() {
            let ended = self.ended.notified();
            self.requested.notify_one();
            time::timeout(WAIT_LIMIT, ended).await;
        }
        self.latest.lock().clone()
    }

    /// Runs the requested surveys. Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.requested.notified().await;
            let began = self.clock.time_since_boot();
            let sizes = Box::pin(self.measure()).await;
            let now = self.clock.time_since_boot();
            *self.latest.lock() = sizes;
            *self.due.lock() = Some(now + MIN_PAUSE.max((now - began) * PAUSE_FACTOR));
            self.ended.notify_waiters();
        }
    }

    async fn measure(&self) -> SurveyedSizes {
        let databases = match &self.sql {
            Some(sql) => sql.database_sizes(&self.store).await,
            None => Ok(Vec::new()),
        };
        let databases =
            databases.inspect_err(|cause| tracing::info!("cannot measure the databases: {cause}"));
        let buckets = bucket_sizes(&self.store)
            .await
            .inspect_err(|cause| tracing::info!("cannot measure the buckets: {cause:?}"));
        SurveyedSizes { databases: databases.unwrap_or_default(), buckets: buckets.unwrap_or_default() }
    }
}

async fn bucket_sizes(store: &Store) -> ObjectResult<Vec<(String, u64)>> {
    let (objects, mut sizes) = (store.objects()?.client(api::ObjectCaller::node()), Vec::new());
    for bucket in objects.buckets().await? {
        match bucket_bytes(&*objects, &bucket.name).await {
            Err(ObjectError::NoBucket) => {}
            bytes => sizes.push((bucket.name, bytes?)),
        }
    }
    Ok(sizes)
}

/// Returns the total size of all versions in a bucket.
async fn bucket_bytes(objects: &dyn ObjectClient, bucket: &str) -> ObjectResult<u64> {
    let mut query = ListQuery { bucket: bucket.to_owned(), limit: PAGE_VERSIONS, ..ListQuery::default() };
    let (mut after_version, mut bytes) = (None, 0);
    loop {
        let page = objects.list_versions(query.clone(), after_version).await?;
        for item in page.items {
            if let ListedItem::Key(key, object) = item {
                (query.after, after_version) = (key, Some(object.version.id));
                bytes += object.version.size;
            }
        }
        if !page.is_truncated {
            return Ok(bytes);
        }
    }
}
