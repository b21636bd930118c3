//! Lists the restore points of a target. The names of the parts contain all listed facts, so a listing reads no part.

use std::collections::BTreeMap;

use core_types::{Error, NodeId};

use crate::{
    part::{PART_BYTES_MAX, Part},
    piece::PartFile,
    signature::Trust,
    target::{POINTS, Target},
    time_text::{format_time, parse_time},
};

/// Time by which a point may be ahead of the clock before it counts as a point from the future, in milliseconds.
const CLOCKS_APART_MS: u64 = 60_000;

/// A restore point, as far as its parts are uploaded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListedPoint {
    /// Time of the point, in milliseconds since 1970.
    pub time_ms: u64,
    /// Number of nodes that took part.
    pub node_count: usize,
    /// Size of the files in the uploaded parts, in bytes. Points share most of these bytes.
    pub bytes: u64,
    /// `false` if so many nodes were absent that acknowledged writes may be missing.
    pub is_complete: bool,
    /// Path of each uploaded part.
    pub parts: BTreeMap<NodeId, String>,
}

impl ListedPoint {
    /// Returns a point that counts as uploaded, but has no parts. It stands for a lost or a coming point.
    pub(crate) fn assumed(time_ms: u64, is_complete: bool) -> ListedPoint {
        ListedPoint { time_ms, is_complete, ..ListedPoint::default() }
    }

    /// Returns whether all parts are there, so that the point can be restored.
    pub fn is_uploaded(&self) -> bool {
        self.parts.len() == self.node_count
    }

    /// Returns whether a restore of the point loses no write that was acknowledged before it.
    pub fn is_whole(&self) -> bool {
        self.is_uploaded() && self.is_complete
    }

    /// Returns whether the point is from the future, as seen at the time `now_ms`. Then a clock was wrong, or is wrong
    /// now.
    pub(crate) fn is_ahead_of(&self, now_ms: u64) -> bool {
        is_ahead(self.time_ms, now_ms)
    }
}

/// Returns whether the time of a point is later than `now_ms` by more than clocks may differ.
pub fn is_ahead(time_ms: u64, now_ms: u64) -> bool {
    time_ms > now_ms.saturating_add(CLOCKS_APART_MS)
}

/// Returns the points of a target, oldest first. Ignores other objects.
pub async fn list_points(target: &Target) -> Result<Vec<ListedPoint>, Error> {
    list_points_after(target, None).await
}

/// Works like [`list_points`], but leaves out the points up to the time `after_ms`.
pub(crate) async fn list_points_after(
    target: &Target,
    after_ms: Option<u64>,
) -> Result<Vec<ListedPoint>, Error> {
    // `~` sorts after the `_` that follows the time.
    let after = after_ms.map(|time_ms| time_in_name(time_ms) + "~").unwrap_or_default();
    let mut points: BTreeMap<u64, ListedPoint> = BTreeMap::new();
    for mut found in target.list_after(POINTS, &after).await?.iter().filter_map(|name| parse(name)) {
        if let Some(known) = points.remove(&found.time_ms) {
            found.bytes = found.bytes.saturating_add(known.bytes);
            found.parts.extend(known.parts);
        }
        points.insert(found.time_ms, found);
    }
    Ok(points.into_values().collect())
}

/// Adds the new points of a target to those of an earlier listing. Leaves out the points that are from the future at the
/// time `now_ms`. Does not notice changes before the newest uploaded point.
pub(crate) async fn list_new_points(
    target: &Target,
    points: &mut Vec<ListedPoint>,
    now_ms: u64,
) -> Result<(), Error> {
    while points.pop_if(|point| !point.is_uploaded() || point.is_ahead_of(now_ms)).is_some() {}
    let new = list_points_after(target, points.last().map(|point| point.time_ms)).await?;
    points.extend(new.into_iter().filter(|point| !point.is_ahead_of(now_ms)));
    Ok(())
}

/// Downloads a listed part. Checks its signature, and that its content fits its path and the cluster.
pub(crate) async fn read_part(
    target: &Target,
    cluster: u128,
    path: &str,
    trust: &Trust,
) -> Result<Part, Error> {
    let bytes = target.get(path, PART_BYTES_MAX).await?;
    let (part, envelope) = Part::decode(path, &bytes)?;
    if part.cluster != cluster || path_of(&part) != path {
        return Err(Error::corrupt(format!("{path} belongs to another cluster or to another restore point")));
    }
    trust.check(&envelope).map(|()| part)
}

/// Returns the path of a part in its target.
pub(crate) fn path_of(part: &Part) -> String {
    let time = time_in_name(part.point.time_ms);
    let in_lists = part.lists.iter().map(|list| list.file_bytes);
    let bytes = part.files.iter().map(PartFile::body_len).chain(in_lists).fold(0, u64::saturating_add);
    let state = if part.point.gaps.is_empty() { "complete" } else { "incomplete" };
    format!("{POINTS}/{time}_node{}_of{}_{bytes}_{state}", part.node, part.point.nodes.len())
}

fn time_in_name(time_ms: u64) -> String {
    // Some file systems allow no colons.
    format_time(time_ms).replace(':', "-")
}

/// Returns a point with only the part of this name.
fn parse(name: &str) -> Option<ListedPoint> {
    let [time, node, count, bytes, state] = name.split('_').collect::<Vec<_>>()[..] else { return None };
    let (date, time) = time.split_once('T')?;
    Some(ListedPoint {
        time_ms: parse_time(&format!("{date}T{}", time.replace('-', ":"))).ok()?,
        node_count: count.strip_prefix("of")?.parse().ok()?,
        bytes: bytes.parse().ok()?,
        is_complete: ["complete", "incomplete"].iter().position(|known| *known == state)? == 0,
        parts: [(NodeId(node.strip_prefix("node")?.parse().ok()?), format!("{POINTS}/{name}"))].into(),
    })
}
