//! Records which restore points a target must have, so that readers can tell a lost point from an expired one.
//!
//! The leader of the catalog adds a point when it has seen all its parts. It takes an expired point out before it
//! removes the parts.

use std::collections::BTreeMap;

use core_types::{Error, ErrorKind};
use runtime::MasterKey;
use serde::{Deserialize, Serialize};

use crate::{
    listing::ListedPoint,
    retention,
    signature::{Envelope, Trust, seal},
    target::Target,
};

/// Name of the index in its target.
pub(crate) const INDEX: &str = "INDEX";
/// Maximum length of the index, in bytes. This is enough for three million points.
const INDEX_BYTES_MAX: u64 = 64 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PointIndex {
    cluster: u128,
    /// Time of each point in milliseconds since 1970, and whether the point is complete.
    pub(crate) points: BTreeMap<u64, bool>,
}

impl PointIndex {
    pub(crate) async fn read(target: &Target, cluster: u128, trust: &Trust) -> Result<PointIndex, Error> {
        let bytes = target.get(INDEX, INDEX_BYTES_MAX).await?;
        let envelope = Envelope::open(INDEX, &bytes)?;
        let index: PointIndex = envelope.content()?;
        if index.cluster != cluster {
            return Err(Error::corrupt(format!("{INDEX} belongs to another cluster")));
        }
        trust.check(&envelope).map(|()| index)
    }
}

/// Keeps the index of a target up to date, while this node leads the catalog.
pub(crate) struct IndexWriter {
    cluster: u128,
    master_key: Option<MasterKey>,
    /// The index that this node has written last. Changes that others make in the target do not reach this copy.
    written: Option<PointIndex>,
}

impl IndexWriter {
    pub(crate) fn new(cluster: u128, master_key: Option<MasterKey>) -> IndexWriter {
        IndexWriter { cluster, master_key, written: None }
    }

    /// Called while another node leads, and so writes the index.
    pub(crate) fn on_other_leader(&mut self) {
        self.written = None;
    }

    /// Adds the uploaded points of a listing.
    pub(crate) async fn add(&mut self, target: &Target, listed: &[ListedPoint]) -> Result<(), Error> {
        let index = self.with_listed(target, listed).await?;
        self.write(target, index).await
    }

    /// Takes out the points that have expired at the time `now_ms`. Returns the points whose parts must be removed.
    pub(crate) async fn expire<'a>(
        &mut self,
        target: &Target,
        listed: &'a [ListedPoint],
        now_ms: u64,
        keep_ms: u64,
    ) -> Result<Vec<&'a ListedPoint>, Error> {
        let mut index = self.with_listed(target, listed).await?;
        // A lost point stays in the index until it would have expired, but never causes another point to expire.
        let indexed: Vec<_> = index
            .points
            .iter()
            .map(|(time_ms, is_complete)| ListedPoint::assumed(*time_ms, *is_complete))
            .collect();
        for point in retention::expired(&indexed, now_ms, keep_ms) {
            index.points.remove(&point.time_ms);
        }
        index.points.extend(entries(listed));
        let mut expired = retention::expired(listed, now_ms, keep_ms);
        for point in expired.iter().filter(|point| point.is_uploaded()) {
            index.points.remove(&point.time_ms);
        }
        // A point enters the index only when all its parts exist. If such a point looks unfinished now, the listing may
        // be incomplete, so the point must not be removed.
        expired.retain(|point| !index.points.contains_key(&point.time_ms));
        self.write(target, index).await.map(|()| expired)
    }

    /// Returns whether the last index that this node has written names the point with this time.
    pub(crate) fn names(&self, time_ms: u64) -> bool {
        self.written.as_ref().is_some_and(|index| index.points.contains_key(&time_ms))
    }

    async fn with_listed(&self, target: &Target, listed: &[ListedPoint]) -> Result<PointIndex, Error> {
        let known = match &self.written {
            Some(written) => Ok(written.clone()),
            // The previous leader may have another master key, so its signature is not checked.
            None => PointIndex::read(target, self.cluster, &Trust::default()).await,
        };
        let mut index = match known {
            Err(cause) if matches!(cause.kind, ErrorKind::NotFound | ErrorKind::Corrupt) => {
                if !listed.is_empty() {
                    tracing::warn!(
                        "{} gets a new index, which names no lost restore points: {cause}",
                        target.url()
                    );
                }
                PointIndex { cluster: self.cluster, points: BTreeMap::new() }
            }
            known => known?,
        };
        index.points.extend(entries(listed));
        Ok(index)
    }

    async fn write(&mut self, target: &Target, index: PointIndex) -> Result<(), Error> {
        if self.written.as_ref() == Some(&index) {
            return Ok(());
        }
        let bytes = seal(INDEX, &index, self.master_key.as_ref());
        // In a directory, a write that began under the previous schedule or leader may take the temporary file away.
        match target.put(INDEX, bytes.clone()).await {
            Err(_) if Target::is_directory(target.url()) => target.put(INDEX, bytes).await?,
            written => written?,
        }
        self.written = Some(index);
        Ok(())
    }
}

fn entries(listed: &[ListedPoint]) -> impl Iterator<Item = (u64, bool)> {
    listed.iter().filter(|point| point.is_uploaded()).map(|point| (point.time_ms, point.is_complete))
}
