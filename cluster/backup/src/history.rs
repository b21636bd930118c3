//! Finds the restore points that a target has lost.
//!
//! A point is lost if the index names it and some of its parts are gone. The index may itself be gone, or be an old
//! copy. So each point that is later than the index must also find the previous point that its parts name.

use std::{collections::BTreeSet, ops::RangeInclusive};

use core_types::{Error, ErrorKind};

use crate::{
    index::{INDEX, PointIndex},
    listing::{ListedPoint, list_points, read_part},
    signature::Trust,
    target::Target,
    time_text::format_time,
};

/// The points that a target has, and those that it should have.
pub struct PointHistory<'a> {
    target: &'a Target,
    trust: &'a Trust,
    /// Id of the target's cluster.
    pub cluster: u128,
    /// The points of which the target has parts, oldest first.
    pub listed: Vec<ListedPoint>,
    /// Times of the points of the index that lack parts, in milliseconds since 1970.
    pub lost_ms: BTreeSet<u64>,
    /// Time of the newest point of the index, or the reason why the index cannot be used.
    indexed_until_ms: Result<u64, Error>,
}

/// Separates the errors that concern the whole target (outer) from the faults of one object (inner).
pub(crate) fn split_fault<T>(read: Result<T, Error>) -> Result<Result<T, Error>, Error> {
    match read {
        Err(error)
            if !matches!(error.kind, ErrorKind::NotFound | ErrorKind::Corrupt | ErrorKind::Conflict) =>
        {
            Err(error)
        }
        read => Ok(read),
    }
}

impl<'a> PointHistory<'a> {
    /// Lists the points of a target, and compares them with its index.
    pub async fn read(target: &'a Target, trust: &'a Trust) -> Result<PointHistory<'a>, Error> {
        let cluster = trust.cluster_of(target).await?;
        // Points are added and expire meanwhile. Only a point that both reads find must be in the listing.
        let before = split_fault(PointIndex::read(target, cluster, trust).await)?;
        let listed = list_points(target).await?;
        let after = split_fault(PointIndex::read(target, cluster, trust).await)?;
        let mut lost_ms: BTreeSet<u64> =
            after.iter().flat_map(|index| index.points.keys().copied()).collect();
        let indexed_until_ms = after.map(|_| lost_ms.last().copied().unwrap_or(0));
        if let Ok(before) = before {
            lost_ms.retain(|time_ms| before.points.contains_key(time_ms));
        }
        for point in listed.iter().filter(|point| point.is_uploaded()) {
            lost_ms.remove(&point.time_ms);
        }
        Ok(PointHistory { target, trust, cluster, listed, lost_ms, indexed_until_ms })
    }

    fn uploaded(&self) -> impl DoubleEndedIterator<Item = &ListedPoint> {
        self.listed.iter().filter(|point| point.is_uploaded())
    }

    /// Returns the last uploaded point that is not later than `at_ms`.
    pub(crate) fn choose(&self, at_ms: u64) -> Result<&ListedPoint, Error> {
        self.uploaded().rfind(|point| point.time_ms <= at_ms).ok_or_else(|| {
            let (url, at) = (self.target.url(), format_time(at_ms));
            let first = self.uploaded().next().map(|first| format_time(first.time_ms));
            Error::not_found(match (self.lost_ms.range(..=at_ms).count(), first) {
                (0, None) => format!("{url} has no restore point yet"),
                (0, Some(first)) => format!("{url} has no restore point from {at} or before: its first one is from {first}"),
                (lost, None) => format!("{url} has lost {lost} restore points, and has no other"),
                (lost, Some(first)) => format!("{url} has lost all {lost} restore points from {at} or before: its first one is from {first}"),
            })
        })
    }

    /// Counts the points with a time in `times_ms` whose upload is running or has failed.
    pub(crate) fn count_unfinished(&self, times_ms: &RangeInclusive<u64>) -> usize {
        let partial_ms = self.listed.iter().filter(|point| !point.is_uploaded()).map(|point| point.time_ms);
        partial_ms.filter(|time_ms| times_ms.contains(time_ms) && !self.lost_ms.contains(time_ms)).count()
    }

    /// Names the lost points with a time in `times_ms`, and the reasons why further ones may be lost.
    pub(crate) async fn losses(&self, times_ms: RangeInclusive<u64>) -> Result<Vec<String>, Error> {
        if times_ms.is_empty() {
            return Ok(Vec::new());
        }
        let mut lost_ms: BTreeSet<u64> = self.lost_ms.range(times_ms.clone()).copied().collect();
        let unknown = |cause: &str| format!("it is unknown whether restore points are lost: {cause}");
        let mut doubts = Vec::new();
        match &self.indexed_until_ms {
            Ok(until_ms) => doubts = self.gaps_after(*until_ms, &times_ms).await?,
            Err(cause) if cause.kind != ErrorKind::NotFound => doubts.push(cause.to_string()),
            Err(_) => {
                // Older versions wrote neither an index nor previous points. Failed uploads then look like losses.
                let Some(newest) = self.uploaded().next_back() else { return Ok(Vec::new()) };
                if self.previous_ms(newest).await? != Ok(None) {
                    doubts.push(format!("{INDEX} is missing"));
                }
                let partial =
                    self.listed.iter().filter(|it| !it.is_uploaded() && it.time_ms < newest.time_ms);
                lost_ms.extend(partial.map(|it| it.time_ms).filter(|time_ms| times_ms.contains(time_ms)));
            }
        }
        let lost = |time| format!("the restore point {time} is lost: lists of its files are missing");
        Ok(lost_ms
            .into_iter()
            .map(format_time)
            .map(lost)
            .chain(doubts.iter().map(|it| unknown(it)))
            .collect())
    }

    /// Describes the gaps between the points after the end of the index, as far as the gaps overlap `times_ms`.
    async fn gaps_after(
        &self,
        mut last_ms: u64,
        times_ms: &RangeInclusive<u64>,
    ) -> Result<Vec<String>, Error> {
        let mut gaps = Vec::new();
        for point in self.uploaded() {
            if point.time_ms > last_ms.max(*times_ms.start()) && last_ms < *times_ms.end() {
                match self.previous_ms(point).await? {
                    Ok(Some(previous_ms)) if previous_ms > last_ms => {
                        let previous = format_time(previous_ms);
                        gaps.push(format!("{INDEX} is an old copy, and the point {previous} is missing"));
                    }
                    Ok(_) => {}
                    Err(cause) => gaps.push(cause.to_string()),
                }
            }
            last_ms = last_ms.max(point.time_ms);
        }
        Ok(gaps)
    }

    /// Returns the latest previous point that the trusted parts of `point` name, or a fault if no part is trusted.
    async fn previous_ms(&self, point: &ListedPoint) -> Result<Result<Option<u64>, Error>, Error> {
        let (mut named, mut fault) = (None, None);
        for path in point.parts.values() {
            match split_fault(read_part(self.target, self.cluster, path, self.trust).await)? {
                Ok(part) => named = named.max(Some(part.previous_ms)),
                Err(cause) => fault = Some(cause),
            }
        }
        Ok(fault.filter(|_| named.is_none()).map_or(Ok(named.flatten()), Err))
    }
}
