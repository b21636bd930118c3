//! Gives access to the place where backups are kept: a directory or a bucket.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use bucket::Bucket;
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use runtime::{Disk, DiskError, Entropy};
use tokio::sync::Semaphore;

use crate::{empty_directory::LOST_AND_FOUND, url_check};

/// Name of the object with the id of the cluster.
const MARKER: &str = "CLUSTER";
/// Folder with the parts of all points.
pub(crate) const POINTS: &str = "points";
/// Version of the layout of a target, and of its parts.
const FORMAT: u32 = 1;
/// Time limit for one operation on a directory. A network file system may hang for ever.
const DIRECTORY_LIMIT: Duration = Duration::from_secs(60);
/// Number of bytes that are written to a directory at once. Longer writes would delay a WAL on the same device.
const WRITE_BYTES: usize = 512 << 10;
/// Limits the threads that wait for directories. Operations that hang would otherwise use up the blocking threads.
static DIRECTORY_THREADS: Semaphore = Semaphore::const_new(8);

/// A directory or a bucket with the backups of one cluster. Names have the form `FILE` or `FOLDER/FILE`.
///
/// Errors are `NotFound` if an object is missing, and `Corrupt` if it is too long. Other kinds concern the whole
/// target.
#[derive(Clone)]
pub struct Target {
    url: String,
    kind: Kind,
}

#[derive(Clone)]
enum Kind {
    Directory(Disk),
    Bucket(Bucket),
}

impl Target {
    /// Returns whether `url` is the path of a directory.
    pub fn is_directory(url: &str) -> bool {
        !Bucket::is_url(url)
    }

    /// Fails if `url` is a directory that would be lost together with the node's `disk`. Checks the folder of the parts
    /// and the node's folder `pieces` too, because they may be links.
    pub(crate) async fn check_outside(url: &str, pieces: &str, disk: &Disk) -> Result<(), Error> {
        url_check::reject_secrets(url)?;
        if Target::is_directory(url) && !Path::new(url).is_absolute() {
            return Err(Error::invalid("the path of the directory is not absolute"));
        }
        if !Target::is_directory(url) || !disk.is_real() {
            return Ok(());
        }
        let (root, data_dir) = (Path::new(url), PathBuf::from(disk.describe()));
        let paths = [root.to_owned(), root.join(POINTS), root.join(pieces)];
        within_limits(move || paths.iter().try_for_each(|path| url_check::reject_inside(path, &data_dir)))
            .await
    }

    /// Opens a bucket, or an existing directory.
    pub async fn open(url: &str) -> Result<Target, Error> {
        Target::open_with(url, Disk::open_existing).await
    }

    /// Like [`Target::open`], but creates a directory that does not exist.
    pub async fn create(url: &str) -> Result<Target, Error> {
        Target::open_with(url, Disk::real).await
    }

    async fn open_with(url: &str, open: fn(String) -> Result<Disk, DiskError>) -> Result<Target, Error> {
        url_check::reject_secrets(url)?;
        if !Target::is_directory(url) {
            return Ok(Target { url: url.to_owned(), kind: Kind::Bucket(Bucket::open(url).await?) });
        }
        let path = url.to_owned();
        Ok(Target::of_disk(within_limits(move || open(path).map_err(unreachable)).await?))
    }

    /// Uses a disk as a target.
    pub fn of_disk(disk: Disk) -> Target {
        Target { url: disk.describe(), kind: Kind::Directory(disk) }
    }

    /// Returns the URL or the path.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns host and port of a bucket's server.
    pub fn endpoint(&self) -> Option<(String, u16)> {
        match &self.kind {
            Kind::Bucket(bucket) => Some(bucket.endpoint()),
            Kind::Directory(_) => None,
        }
    }

    /// Returns the id of the cluster to which the target belongs.
    ///
    /// # Errors
    /// `NotFound` if the target belongs to no cluster, and `Unsupported` if it has another format.
    pub async fn cluster(&self) -> Result<u128, Error> {
        let url = &self.url;
        let marker = self.get(MARKER, 1 << 10).await.map_err(|error| match error.kind {
            ErrorKind::NotFound => {
                Error::not_found(format!("{url} contains no backups: it has no file {MARKER}"))
            }
            _ => error,
        })?;
        let marker = String::from_utf8_lossy(&marker);
        let field = |line: usize, name: &str| marker.lines().nth(line)?.strip_prefix(name);
        let damaged = || Error::corrupt(format!("{url}: the file {MARKER} is damaged, or not from Holdfast"));
        let format: u32 = field(0, "holdfast backup ").and_then(|it| it.parse().ok()).ok_or_else(damaged)?;
        if format != FORMAT {
            return Err(Error::unsupported(format!(
                "{url} has backup format {format}, but this build reads only format {FORMAT}"
            )));
        }
        field(1, "cluster ").and_then(|id| u128::from_str_radix(id, 16).ok()).ok_or_else(damaged)
    }

    /// Fails unless the target belongs to `cluster`.
    pub(crate) async fn check_cluster(&self, cluster: u128) -> Result<(), Error> {
        match self.cluster().await? {
            found if found == cluster => Ok(()),
            found => Err(Error::invalid(format!(
                "{} contains the backups of another cluster ({found:032x}): choose another URL. A restored cluster is \
                 another cluster too",
                self.url
            ))),
        }
    }

    /// Assigns an empty target to `cluster`. Also succeeds if the target already belongs to this cluster.
    pub async fn claim(&self, cluster: u128) -> Result<(), Error> {
        match self.check_cluster(cluster).await {
            Err(error) if error.kind == ErrorKind::NotFound => {}
            checked => return checked,
        }
        let mut names = [self.list("").await?, self.list(POINTS).await?].concat();
        if let Kind::Directory(disk) = &self.kind {
            names.extend(in_directory(disk, "", |disk, _| disk.folders().map_err(unreachable)).await?);
        }
        names.retain(|name| !name.starts_with(MARKER) && !["", LOST_AND_FOUND].contains(&name.as_str()));
        if let Some(name) = names.first() {
            let url = &self.url;
            return Err(Error::invalid(format!("{url} contains {name:?}: choose a URL that is empty")));
        }
        self.put(MARKER, format!("holdfast backup {FORMAT}\ncluster {cluster:032x}\n").into()).await
    }

    /// Stores an object durably. Readers see all of it or nothing.
    pub(crate) async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.put(name, bytes).await,
            Kind::Directory(disk) => {
                in_directory(disk, name, move |disk, name| write(disk, name, &bytes).map_err(unreachable))
                    .await
            }
        }
    }

    /// Works like [`Target::put`], but keeps an existing object. A read then tells which object the target has.
    pub(crate) async fn put_if_absent(
        &self,
        name: &str,
        bytes: Bytes,
        entropy: &Entropy,
    ) -> Result<(), Error> {
        match &self.kind {
            Kind::Bucket(bucket) => match bucket.put_if_absent(name, bytes).await {
                Err(error) if error.kind == ErrorKind::AlreadyExists => Ok(()),
                stored => stored,
            },
            Kind::Directory(disk) => {
                let fresh = format!("{name}.{:x}.new", entropy.u64());
                let link = move |disk: &Disk, name: &str| {
                    write_if_absent(disk, &fresh, name, &bytes).map_err(unreachable)
                };
                in_directory(disk, name, link).await
            }
        }
    }

    pub(crate) async fn get(&self, name: &str, max_bytes: u64) -> Result<Bytes, Error> {
        let read = move |disk: &Disk, name: &str| match disk.read(name, max_bytes) {
            Ok(bytes) => Ok(bytes.into()),
            Err(error @ DiskError::NotFound { .. }) => Err(error.into()),
            Err(error @ DiskError::Failed { op: "read", .. }) => Err(Error::corrupt(error.to_string())),
            Err(error) => Err(unreachable(error)),
        };
        match &self.kind {
            Kind::Bucket(bucket) => bucket.get(name, max_bytes).await,
            Kind::Directory(disk) => in_directory(disk, name, read).await,
        }
    }

    /// Returns the names of the objects in a folder, sorted and without the folder.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        self.list_after(folder, "").await
    }

    /// Works like [`Target::list`], but leaves out the names up to `after`.
    pub(crate) async fn list_after(&self, folder: &str, after: &str) -> Result<Vec<String>, Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.list_after(folder, after).await,
            Kind::Directory(disk) => {
                let names =
                    in_directory(disk, folder, |disk, name| list(disk, name).map_err(unreachable)).await?;
                Ok(names.into_iter().filter(|name| name.as_str() > after).collect())
            }
        }
    }

    /// Removes an object if it exists.
    pub(crate) async fn delete(&self, name: &str) -> Result<(), Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.delete(name).await,
            Kind::Directory(disk) => in_directory(disk, name, remove).await,
        }
    }
}

async fn in_directory<T: Send + 'static>(
    disk: &Disk,
    name: &str,
    work: impl FnOnce(&Disk, &str) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let (own, name) = (disk.clone(), name.to_owned());
    let work = move || work(&own, &name);
    if disk.is_real() { within_limits(work).await } else { work() }
}

/// Runs an operation on a real directory, with limits for its time and for the number of such operations.
async fn within_limits<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let run = async {
        let permit = DIRECTORY_THREADS.acquire().await;
        runtime::task::spawn_blocking(move || (work(), permit).0).await.ok()
    };
    let outcome = runtime::time::timeout(DIRECTORY_LIMIT, run).await.flatten();
    outcome.unwrap_or_else(|| Err(unreachable("the directory of the backups does not answer")))
}

fn write(disk: &Disk, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
    let fresh = format!("{name}.new");
    fill(disk, &fresh, bytes)?;
    disk.rename(&fresh, name)?;
    disk.sync_folder(folder_of(name))
}

/// Creates the file `name` unless it exists. No other writer may use the temporary name `fresh`.
fn write_if_absent(disk: &Disk, fresh: &str, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
    fill(disk, fresh, bytes)?;
    let linked = disk.link(fresh, name);
    disk.remove(fresh)?;
    match linked {
        Ok(()) | Err(DiskError::AlreadyExists { .. }) => disk.sync_folder(folder_of(name)),
        failed => failed,
    }
}

fn folder_of(name: &str) -> &str {
    name.split_once('/').map_or("", |(folder, _)| folder)
}

/// Creates or replaces the temporary file `fresh`, and syncs its content.
fn fill(disk: &Disk, fresh: &str, bytes: &[u8]) -> Result<(), DiskError> {
    let create = || disk.create(fresh, bytes.len() as u64);
    let file = match create() {
        Err(DiskError::NotFound { .. }) => disk.make_folder(folder_of(fresh)).and_then(|()| create()),
        Err(DiskError::AlreadyExists { .. }) => disk.remove(fresh).and_then(|()| create()),
        created => created,
    }?;
    for (chunk, offset) in bytes.chunks(WRITE_BYTES).zip((0..).step_by(WRITE_BYTES)) {
        file.write_at(chunk, offset)?;
        file.write_back(offset, chunk.len() as u64)?;
    }
    file.sync_data()
}

/// Lists a folder. A folder that does not exist is empty.
pub(crate) fn list(disk: &Disk, folder: &str) -> Result<Vec<String>, DiskError> {
    match disk.list(folder) {
        Err(DiskError::NotFound { .. }) if !disk.folders()?.iter().any(|known| known == folder) => {
            Ok(Vec::new())
        }
        // On some network file systems, a listing fails if another node removes a file meanwhile.
        Err(DiskError::NotFound { .. }) => disk.list(folder),
        listed => listed,
    }
}

fn remove(disk: &Disk, name: &str) -> Result<(), Error> {
    match disk.remove(name) {
        Err(DiskError::NotFound { .. }) => Ok(()),
        removed => removed.map_err(unreachable),
    }
}

fn unreachable(cause: impl ToString) -> Error {
    Error::new(ErrorKind::Unavailable { required: 1, alive: 0 }, cause.to_string())
}
