//! Puts, gets, lists and deletes the objects of a bucket.

use std::{
    fmt,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use bytes::Bytes;
use core_types::{Error, ErrorKind};
use http::{HeaderMap, HeaderValue};
use object_store::{
    ClientOptions, GetOptions, ObjectStore, ObjectStoreExt, PutMode, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder, Checksum},
    list::{PaginatedListOptions, PaginatedListStore},
    path::Path,
};
use runtime::Clock;

use crate::{
    authorities,
    client::{Client, ResponseLimit},
    credentials,
    environment::Environment,
    failure::{self, unavailable},
    location::{self, Location},
    page::ExpectsPage,
    waiting::Waiting,
};

/// Time without progress after which a request fails.
const PATIENCE: Duration = Duration::from_secs(10);
/// Maximum memory for the names in one folder, in bytes. It is enough for several million names.
const LIST_BYTES_MAX: usize = 512 << 20;
/// Maximum number of pages of a list. S3 sends up to 1,000 names in each page.
const PAGES_MAX: usize = 20_000;

/// The objects below one prefix of a bucket. Their names are relative to the prefix: `FILE` or `FOLDER/FILE`. Clones
/// share their connections.
///
/// Each operation may fail with [`ErrorKind::PermissionDenied`] for missing or rejected credentials, with
/// [`ErrorKind::Invalid`] for a missing bucket or a wrong region, and otherwise with [`ErrorKind::Unavailable`].
#[derive(Clone)]
pub struct Bucket {
    location: Arc<Location>,
    store: AmazonS3,
    /// Works like `store`, but announces a checksum in each request, which is valid only for uploads.
    uploads: AmazonS3,
    waiting: Option<Arc<Waiting>>,
}

impl Bucket {
    /// Returns whether `text` begins with a scheme such as `s3://`, and is therefore not the path of a directory.
    pub fn is_url(text: &str) -> bool {
        location::split_scheme(text).is_some()
    }

    /// Parses `url` and reads the credentials. Sends no request. Open the bucket again to use a changed credentials
    /// file.
    ///
    /// # Errors
    /// [`ErrorKind::Invalid`] for a bad URL, and [`ErrorKind::PermissionDenied`] for credentials that are not usable.
    pub async fn open(url: &str) -> Result<Bucket, Error> {
        Bucket::open_in(url, &Environment::of_process(), PATIENCE).await
    }

    /// Works like [`Bucket::open`], with `variables` instead of the environment variables of this process.
    ///
    /// # Errors
    /// See [`Bucket::open`].
    pub async fn open_with(url: &str, variables: &[(&str, impl AsRef<str>)]) -> Result<Bucket, Error> {
        Bucket::open_in(url, &Environment::new(variables), PATIENCE).await
    }

    pub(crate) async fn open_in(
        url: &str,
        environment: &Environment,
        patience: Duration,
    ) -> Result<Bucket, Error> {
        let location = Location::parse(url, environment)?;
        let token =
            credentials::container_token(environment).map_err(|error| about(&location, "", &error))?;
        let builder = AmazonS3Builder::new()
            .with_bucket_name(&location.bucket)
            .with_region(&location.region)
            .with_endpoint(location.endpoint.as_str())
            .with_http_connector(Client::new(environment.first(&authorities::VARIABLES), token, patience))
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            // Some stores do not have the request that deletes many objects.
            .with_disable_bulk_delete(true);
        let builder = Box::pin(credentials::configure(builder, environment)).await;
        let builder = builder.map_err(|error| about(&location, "", &error))?;
        let build = |builder: AmazonS3Builder| builder.build().map_err(|error| Error::bug(error.to_string()));
        let store = build(builder.clone())?;
        let uploads = build(with_checksums(builder).with_credentials(store.credentials().clone()))?;
        Ok(Bucket { location: Arc::new(location), store, uploads, waiting: None })
    }

    /// Makes each request wait for up to [`crate::WAIT_MAX`] while the store is overloaded or silent. Once the store
    /// has served a request, requests also wait while it is unreachable. Calls `report` with the reason now and then.
    pub fn with_waiting(self, report: impl Fn(&Error) + Send + Sync + 'static) -> Bucket {
        Bucket { waiting: Some(Arc::new(Waiting::new(report, Clock::real()))), ..self }
    }

    /// Returns the host and port to which requests go.
    pub fn endpoint(&self) -> (String, u16) {
        let (host, port) = location::host_and_port(&self.location.endpoint);
        (host.to_owned(), port)
    }

    /// Stores `bytes` as the object `name`, and replaces an existing object.
    ///
    /// # Errors
    /// See [`Bucket`]. The object may have been stored in spite of an error.
    pub async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        self.send(name, || self.put_once(name, bytes.clone(), PutMode::Overwrite)).await
    }

    /// Works like [`Bucket::put`], but keeps an existing object. Some stores ignore this condition.
    ///
    /// # Errors
    /// [`ErrorKind::AlreadyExists`] if the object exists. This call may have stored it, if a response was lost.
    pub async fn put_if_absent(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        self.send(name, || self.put_once(name, bytes.clone(), PutMode::Create)).await
    }

    async fn put_once(&self, name: &str, bytes: Bytes, mode: PutMode) -> Result<(), Error> {
        let key = self.key(name)?;
        let store = self.uploads.clone();
        let mut put = Box::pin(async move { store.put_opts(&key, bytes.into(), mode.into()).await });
        // The first poll hashes the whole object. On a worker, it would delay other tasks by tens of milliseconds.
        let started = runtime::task::spawn_blocking(move || {
            (put.as_mut().poll(&mut Context::from_waker(Waker::noop())), put)
        });
        let stored = match started.await {
            Ok((Poll::Ready(stored), _)) => stored,
            Ok((Poll::Pending, put)) => put.await,
            Err(error) => return Err(about(&self.location, name, &unavailable(error.to_string()))),
        };
        stored.map(drop).map_err(|error| self.explain(name, &error))
    }

    /// Returns the content of the object `name`.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`] if the bucket exists but the object does not, and [`ErrorKind::Corrupt`] if the object
    /// is longer than `max_bytes`. See also [`Bucket`].
    pub async fn get(&self, name: &str, max_bytes: u64) -> Result<Bytes, Error> {
        let key = self.key(name)?;
        let get = || async {
            let mut options = GetOptions::default();
            options.extensions.insert(ResponseLimit(max_bytes));
            let content = async { self.store.get_opts(&key, options).await?.bytes().await };
            content.await.map_err(|error| self.explain(name, &error))
        };
        self.send(name, get).await
    }

    /// Returns the sorted names of the objects directly in `folder`, without the folder. `""` is the top folder.
    ///
    /// # Errors
    /// See [`Bucket`].
    pub async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        self.list_after(folder, "").await
    }

    /// Works like [`Bucket::list`], but leaves out the names up to `after`.
    ///
    /// # Errors
    /// See [`Bucket`].
    pub async fn list_after(&self, folder: &str, after: &str) -> Result<Vec<String>, Error> {
        Ok(self.list_sizes(folder, after).await?.into_iter().map(|(name, _)| name).collect())
    }

    /// Works like [`Bucket::list_after`], and adds the size of each object in bytes.
    ///
    /// # Errors
    /// See [`Bucket`].
    pub async fn list_sizes(&self, folder: &str, after: &str) -> Result<Vec<(String, u64)>, Error> {
        let prefix = match folder {
            "" => self.location.prefix.clone(),
            _ => format!("{}/", self.key(folder)?),
        };
        let mut names = Vec::new();
        let mut bytes = 0;
        let mut page_token = None;
        for _ in 0..PAGES_MAX {
            let offset = (page_token.is_none() && !after.is_empty()).then(|| format!("{prefix}{after}"));
            let mut options = PaginatedListOptions {
                delimiter: Some("/".into()),
                offset,
                page_token,
                ..Default::default()
            };
            options.extensions.insert(ExpectsPage);
            let read_page = || async {
                let page = self.store.list_paginated(Some(&prefix), options.clone()).await;
                page.map_err(|error| self.explain(folder, &error))
            };
            let page = self.send(folder, read_page).await?;

            // Web consoles store a folder as an empty object, whose key lacks the last `/` of the prefix here.
            for object in &page.result.objects {
                let Some(name) = object.location.as_ref().strip_prefix(&prefix) else { continue };
                bytes += size_of::<String>() + name.len();
                names.push((name.to_owned(), object.size));
            }
            page_token = page.page_token.filter(|token| !token.is_empty());
            if page_token.is_none() {
                names.retain(|(name, _)| after.is_empty() || name.as_str() > after);
                names.sort_unstable();
                return Ok(names);
            }
            if bytes > LIST_BYTES_MAX {
                break;
            }
        }
        Err(about(&self.location, folder, &unavailable("the list of objects is too long".into())))
    }

    /// Deletes the object `name`. Succeeds also if the object does not exist.
    ///
    /// # Errors
    /// See [`Bucket`].
    pub async fn delete(&self, name: &str) -> Result<(), Error> {
        let key = self.key(name)?;
        let delete = || async { self.store.delete(&key).await.map_err(|error| self.explain(name, &error)) };
        match self.send(name, delete).await {
            Err(error) if error.kind == ErrorKind::NotFound => Ok(()),
            deleted => deleted,
        }
    }

    /// Sends a request about `name`. Each repetition gets a new signature, because signatures and credentials expire.
    async fn send<T, F: Future<Output = Result<T, Error>>>(
        &self,
        name: &str,
        request: impl Fn() -> F,
    ) -> Result<T, Error> {
        let attempt = || async {
            self.check_credentials(name).await?;
            Box::pin(request()).await
        };
        match &self.waiting {
            Some(waiting) => waiting.repeat(attempt).await,
            None => attempt().await,
        }
    }

    fn key(&self, name: &str) -> Result<Path, Error> {
        let key = format!("{}{name}", self.location.prefix);
        let path = Path::parse(&key).ok().filter(|path| !name.is_empty() && path.as_ref() == key);
        path.ok_or_else(|| Error::invalid(format!("{name:?} is not a valid name of an object")))
    }

    /// Fetches the credentials of a role unless they are cached. Inside of a request, a failure of this step would look
    /// like a failure of the bucket.
    async fn check_credentials(&self, name: &str) -> Result<(), Error> {
        let has_served = self.waiting.as_ref().is_some_and(|waiting| waiting.has_served());
        let checked = match self.store.credentials().get_credential().await {
            Ok(credential) => credentials::check(&credential),
            Err(error) => Err(match failure::cause(&error) {
                // An earlier request has succeeded, so the role exists. Only the renewal of its credentials has failed.
                Some(cause) if has_served => cause.clone(),
                Some(cause) => credentials::missing(failure::without_mark(&cause.message)),
                None => credentials::missing("its token or credentials are not readable"),
            }),
        };
        checked.map_err(|error| about(&self.location, name, &error))
    }

    /// Replaces an error of `object_store`, whose text may contain a whole response.
    fn explain(&self, name: &str, error: &object_store::Error) -> Error {
        let malformed =
            unavailable(format!("the response of {} is not valid for S3", self.location.endpoint));
        about(&self.location, name, failure::cause(error).unwrap_or(&malformed))
    }
}

/// Makes uploads carry a checksum and the name of its algorithm. A bucket with Object Lock requires both.
fn with_checksums(builder: AmazonS3Builder) -> AmazonS3Builder {
    let mut headers = HeaderMap::new();
    headers.insert("x-amz-sdk-checksum-algorithm", HeaderValue::from_static("SHA256"));
    let options = ClientOptions::new().with_default_headers(headers);
    builder.with_checksum_algorithm(Checksum::SHA256).with_client_options(options)
}

/// Puts the URL of the object or folder `name` before the message of `error`.
fn about(location: &Location, name: &str, error: &Error) -> Error {
    Error::new(error.kind, format!("{}: {error}", location.describe(name)))
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.location.describe(""))
    }
}
