//! Gives access to the place where backups are kept: a directory or a bucket.

mod directory;
mod sharing;

use std::path::{Path, PathBuf};

use bucket::Bucket;
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use runtime::{Disk, Entropy};

pub(crate) use self::directory::list;
use self::directory::{Directory, spread_path, within_limits};
pub(crate) use self::sharing::PIECES_PREFIX;
use crate::url_check;

/// Folder with the parts of all points.
pub(crate) const POINTS: &str = "points";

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
    Directory(Directory),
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
        Target::open_with(url, Directory::open).await
    }

    /// Like [`Target::open`], but creates a directory that does not exist.
    pub async fn create(url: &str) -> Result<Target, Error> {
        Target::open_with(url, Directory::create).await
    }

    async fn open_with(url: &str, open: fn(&Path) -> Result<Directory, Error>) -> Result<Target, Error> {
        url_check::reject_secrets(url)?;
        let path = PathBuf::from(url);
        let kind = match Target::is_directory(url) {
            true => Kind::Directory(within_limits(move || open(&path)).await?),
            false => Kind::Bucket(Bucket::open(url).await?),
        };
        Ok(Target { url: url.to_owned(), kind })
    }

    /// Uses a disk as a target.
    pub fn of_disk(disk: Disk) -> Target {
        Target { url: disk.describe(), kind: Kind::Directory(Directory::private(disk)) }
    }

    /// Lets the requests to a bucket wait for minutes: see [`Bucket::with_waiting`].
    pub fn with_waiting(self, report: fn(&Error)) -> Target {
        match self.kind {
            Kind::Bucket(bucket) => Target { kind: Kind::Bucket(bucket.with_waiting(report)), ..self },
            Kind::Directory(_) => self,
        }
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

    /// Stores an object durably. Readers see all of it or nothing.
    pub(crate) async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.put(name, bytes).await,
            Kind::Directory(directory) => directory.put(name, bytes).await,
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
            Kind::Directory(directory) => directory.put_if_absent(name, bytes, entropy).await,
        }
    }

    pub(crate) async fn get(&self, name: &str, max_bytes: u64) -> Result<Bytes, Error> {
        // The piece of a chunk may be at its plain path or at its `spread_path`, in both kinds of target. Older
        // versions used the plain path in directories too, and operators copy directories to buckets.
        let Some(spread) = spread_path(name) else { return self.get_at(name, max_bytes).await };
        let [usual, other] = match self.kind {
            Kind::Directory(_) => [&spread, name],
            Kind::Bucket(_) => [name, &spread],
        };

        match self.get_at(usual, max_bytes).await {
            Err(missing) if missing.kind == ErrorKind::NotFound => {
                let read = self.get_at(other, max_bytes).await;
                read.map_err(|error| if error.kind == ErrorKind::NotFound { missing } else { error })
            }
            read => read,
        }
    }

    async fn get_at(&self, path: &str, max_bytes: u64) -> Result<Bytes, Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.get(path, max_bytes).await,
            Kind::Directory(directory) => directory.get_at(path, max_bytes).await,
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
            Kind::Directory(directory) => {
                Ok(directory.list(folder).await?.into_iter().filter(|name| name.as_str() > after).collect())
            }
        }
    }

    /// Works like [`Target::list`], and adds the size of each object in bytes. In a directory, this opens each file.
    pub(crate) async fn list_sizes(&self, folder: &str) -> Result<Vec<(String, u64)>, Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.list_sizes(folder, "").await,
            Kind::Directory(directory) => directory.list_sizes(folder).await,
        }
    }

    /// Returns whether the target is a bucket. Unlike a directory, it cannot be a mount point without its device.
    pub(crate) fn is_bucket(&self) -> bool {
        matches!(self.kind, Kind::Bucket(_))
    }

    /// Returns the folders of a directory, including `""`. A bucket has none.
    pub(crate) async fn folders(&self) -> Result<Vec<String>, Error> {
        match &self.kind {
            Kind::Bucket(_) => Ok(Vec::new()),
            Kind::Directory(directory) => directory.folders().await,
        }
    }

    /// Creates a folder in a directory target, before several nodes write to it. Creating it with the first write could
    /// lock other nodes out, because a new folder is private until its permissions are set.
    pub(crate) async fn make_folder(&self, folder: &str) -> Result<(), Error> {
        match &self.kind {
            Kind::Bucket(_) => Ok(()),
            Kind::Directory(directory) => directory.make_folder(folder).await,
        }
    }

    /// Removes an object if it exists.
    pub(crate) async fn delete(&self, name: &str) -> Result<(), Error> {
        match &self.kind {
            Kind::Bucket(bucket) => bucket.delete(name).await,
            Kind::Directory(directory) => directory.delete(name).await,
        }
    }
}
