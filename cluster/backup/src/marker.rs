//! Reads and writes the *marker*: the object `CLUSTER`, which assigns a target to one cluster.

use core_types::{Error, ErrorKind};

use crate::{
    empty_directory::LOST_AND_FOUND,
    history::split_fault,
    listing::list_points,
    part::Part,
    target::{POINTS, Target},
};

/// Name of the object with the id of the cluster.
const MARKER: &str = "CLUSTER";
/// Version of the layout of a target, and of its parts.
const FORMAT: u32 = 1;

impl Target {
    /// Returns the id of the cluster to which the target belongs.
    ///
    /// # Errors
    /// `NotFound` if the target belongs to no cluster, and `Unsupported` if it has another format.
    pub async fn cluster(&self) -> Result<u128, Error> {
        let url = self.url();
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

    /// Fails unless the target belongs to `cluster`. Returns `true` if the marker was missing, and this call has stored
    /// it again.
    ///
    /// The marker is the oldest object, so a bucket's rule that expires old objects removes the marker first.
    pub(crate) async fn renew_claim(&self, cluster: u128) -> Result<bool, Error> {
        match self.cluster().await {
            Ok(found) if found == cluster => Ok(false),
            Ok(found) => Err(Error::invalid(format!(
                "{} contains the backups of another cluster ({found:032x}): choose another URL. A restored cluster is \
                 another cluster too",
                self.url()
            ))),
            // Only a part of this cluster proves that the target is the right one. An empty target may be the mount
            // point of a file system that is not mounted.
            Err(missing) if missing.kind == ErrorKind::NotFound && self.has_last_part_of(cluster).await? => {
                tracing::warn!("{} has lost the file {MARKER}, which is stored again", self.url());
                self.put_marker(cluster).await.map(|()| true)
            }
            Err(error) => Err(error),
        }
    }

    async fn has_last_part_of(&self, cluster: u128) -> Result<bool, Error> {
        let points = list_points(self).await?;
        let Some(path) = points.last().and_then(|point| point.parts.values().next()) else {
            return Ok(false);
        };
        Ok(split_fault(Part::read(self, path).await)?.is_ok_and(|part| part.cluster == cluster))
    }

    /// Assigns an empty target to `cluster`. Also succeeds if the target already belongs to this cluster.
    pub async fn claim(&self, cluster: u128) -> Result<(), Error> {
        match self.renew_claim(cluster).await {
            Err(error) if error.kind == ErrorKind::NotFound => {
                self.check_empty().await?;
                self.put_marker(cluster).await?;
            }
            renewed => _ = renewed?,
        }
        self.make_folder(POINTS).await
    }

    async fn check_empty(&self) -> Result<(), Error> {
        let mut names = [self.list("").await?, self.list(POINTS).await?, self.folders().await?].concat();
        names.retain(|name| !name.starts_with(MARKER) && !["", LOST_AND_FOUND].contains(&name.as_str()));
        let Some(name) = names.first() else { return Ok(()) };
        Err(Error::invalid(format!("{} contains {name:?}: choose a URL that is empty", self.url())))
    }

    async fn put_marker(&self, cluster: u128) -> Result<(), Error> {
        self.put(MARKER, format!("holdfast backup {FORMAT}\ncluster {cluster:032x}\n").into()).await
    }
}
