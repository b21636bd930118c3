//! Reads the restore points of a target completely, and reports what is damaged or missing.

use std::collections::BTreeMap;

use core_types::{Error, NodeId};
use futures_util::{StreamExt, stream};

use crate::{
    history::{PointHistory, split_fault},
    listing::{ListedPoint, list_points, read_part},
    part::Piece,
    signature::Trust,
    target::Target,
};

/// Number of pieces that are downloaded at once.
const PIECES_AT_ONCE: usize = 8;

/// Result of [`verify`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifiedBackup {
    /// Number of points that were read.
    pub points: usize,
    /// Size of their pieces, in bytes. A piece that several points share counts once.
    pub bytes: u64,
    /// The objects that are damaged or missing.
    pub faults: Vec<BackupFault>,
    /// Names the lost points, and the reasons why some may be lost.
    pub losses: Vec<String>,
    /// Number of points whose upload is running or has failed.
    pub unfinished: usize,
}

/// An object that is damaged or missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupFault {
    /// Names the object, and says what is wrong.
    pub reason: String,
    /// Times of the first and the last point that needs the object, in milliseconds since 1970.
    pub points_ms: (u64, u64),
}

/// Checks all uploaded points, or only the one that a restore at the time `at_ms` would use. Also reports the
/// lost points, or only those that this restore would pass over.
///
/// # Errors
/// `NotFound` if there is no such point. Otherwise an error of the target.
pub async fn verify(target: &Target, at_ms: Option<u64>, trust: &Trust) -> Result<VerifiedBackup, Error> {
    let history = PointHistory::read(target, trust).await?;
    let (cluster, listed, chosen) =
        (history.cluster, &history.listed, history.choose(at_ms.unwrap_or(u64::MAX))?);
    let is_checked = |point: &&ListedPoint| point.is_uploaded() && (at_ms.is_none() || *point == chosen);
    let times_ms = at_ms.map_or(0..=u64::MAX, |at_ms| chosen.time_ms + 1..=at_ms);
    let (unfinished, losses) = (history.count_unfinished(&times_ms), history.losses(times_ms).await?);
    let mut verified = VerifiedBackup { losses, unfinished, ..VerifiedBackup::default() };
    let mut pieces: BTreeMap<(NodeId, Piece), (u64, u64)> = BTreeMap::new();
    for ListedPoint { time_ms, parts, .. } in listed.iter().filter(is_checked) {
        verified.points += 1;
        for (node, path) in parts {
            let Some(part) =
                verified.note(read_part(target, cluster, path, trust).await, (*time_ms, *time_ms))?
            else {
                continue;
            };
            part.pieces()
                .for_each(|it| pieces.entry((*node, it)).or_insert((*time_ms, *time_ms)).1 = *time_ms);
        }
    }
    let reads: Vec<_> = pieces.keys().map(|(node, piece)| piece.read(target, *node)).collect();
    let mut reads = stream::iter(reads).buffered(PIECES_AT_ONCE);
    for points_ms in pieces.values() {
        let Some(read) = reads.next().await else { break };
        verified.bytes += verified.note(read, *points_ms)?.map_or(0, |bytes| bytes.len() as u64);
    }
    // Objects may be missing only because their points have expired meanwhile.
    let listed = list_points(target).await?;
    let is_needed =
        |(first, last)| listed.iter().any(|it| it.is_uploaded() && (first..=last).contains(&it.time_ms));
    verified.faults.retain(|fault| is_needed(fault.points_ms));
    Ok(verified)
}

impl VerifiedBackup {
    /// Records the fault of an object. Returns the errors that concern the whole target.
    fn note<T>(&mut self, read: Result<T, Error>, points_ms: (u64, u64)) -> Result<Option<T>, Error> {
        match split_fault(read)? {
            Err(fault) => {
                self.faults.push(BackupFault { reason: fault.to_string(), points_ms });
                Ok(None)
            }
            Ok(read) => Ok(Some(read)),
        }
    }
}
