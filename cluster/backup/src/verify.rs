//! Reads the restore points of a target completely, and reports what is damaged or missing.

use std::collections::BTreeMap;

use core_types::{Error, NodeId};
use futures_util::{StreamExt, stream};

use crate::{
    file_list::FileList,
    history::{PointHistory, split_fault},
    listing::{ListedPoint, read_part},
    piece::{Piece, pieces_of},
    signature::Trust,
    target::Target,
};

/// Number of pieces that are downloaded at once.
const PIECES_AT_ONCE: usize = 8;

/// Selects what [`verify`] reads.
#[derive(Clone, Copy, Debug, Default)]
pub struct VerifyScope {
    /// Selects the point that a restore at this time would use. `None` selects all points.
    pub at_ms: Option<u64>,
    /// Skips this percentage of the order of the reads, which an interrupted run has found intact.
    pub from_percent: u8,
}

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

/// Checks the uploaded points in `scope`. Also reports the lost points, or only those that a restore of the selected
/// point would pass over. Calls `on_intact` with each percentage from which a later run can continue.
///
/// # Errors
/// `NotFound` if there is no such point. Otherwise an error of the target.
pub async fn verify(
    target: &Target,
    scope: VerifyScope,
    trust: &Trust,
    mut on_intact: impl FnMut(u8),
) -> Result<VerifiedBackup, Error> {
    let VerifyScope { at_ms, from_percent } = scope;
    let history = PointHistory::read(target, trust).await?;
    let (cluster, listed, chosen) =
        (history.cluster, &history.listed, history.choose(at_ms.unwrap_or(u64::MAX))?);
    let is_checked = |point: &&ListedPoint| point.is_uploaded() && (at_ms.is_none() || *point == chosen);
    let times_ms = at_ms.map_or(0..=u64::MAX, |at_ms| chosen.time_ms + 1..=at_ms);
    let (unfinished, losses) = (history.count_unfinished(&times_ms), history.losses(times_ms).await?);
    let mut verified = VerifiedBackup { losses, unfinished, ..VerifiedBackup::default() };
    let (mut pieces, mut lists) = (BTreeMap::new(), BTreeMap::new());
    for ListedPoint { time_ms, parts, .. } in listed.iter().filter(is_checked) {
        verified.points += 1;
        for (node, path) in parts {
            let Some(part) =
                verified.note(read_part(target, cluster, path, trust).await, (*time_ms, *time_ms))?
            else {
                continue;
            };
            pieces_of(&part.files)
                .for_each(|piece| add_use(&mut pieces, (*node, piece), (*time_ms, *time_ms)));
            part.lists.into_iter().for_each(|list| add_use(&mut lists, (*node, list), (*time_ms, *time_ms)));
        }
    }
    let read = |((node, list), points_ms): ((NodeId, FileList), _)| async move {
        (list.read(target, node).await, node, points_ms)
    };
    let mut reads = stream::iter(lists).map(read).buffered(PIECES_AT_ONCE);
    while let Some((read, node, points_ms)) = reads.next().await {
        let files = verified.note(read, points_ms)?.unwrap_or_default();
        pieces_of(&files).for_each(|piece| add_use(&mut pieces, (node, piece), points_ms));
    }

    let mut pieces: Vec<_> =
        pieces.into_iter().filter(|((_, piece), _)| percent_of(piece) >= from_percent).collect();
    pieces.sort_by_key(|((_, piece), _)| percent_of(piece));
    let read = |((node, piece), points_ms): ((NodeId, Piece), _)| async move {
        (piece.read(target, node).await, percent_of(&piece), points_ms)
    };
    let mut reads = stream::iter(pieces).map(read).buffered(PIECES_AT_ONCE);
    while let Some((read, percent, points_ms)) = reads.next().await {
        // The progress ends at the first fault, so that a run that continues finds it again.
        if verified.faults.is_empty() {
            on_intact(percent);
        }
        verified.bytes += verified.note(read, points_ms)?.map_or(0, |bytes| bytes.len() as u64);
    }

    // Objects may be missing only because their points have expired meanwhile.
    let PointHistory { listed, lost_ms: mut kept_ms, .. } = PointHistory::read(target, trust).await?;
    kept_ms.extend(listed.iter().filter(|point| point.is_uploaded()).map(|point| point.time_ms));
    let is_needed = |(first, last): (u64, u64)| kept_ms.range(first..=last).next().is_some();
    verified.faults.retain(|fault| is_needed(fault.points_ms));
    Ok(verified)
}

/// Returns the place of a piece in the order of the reads, from 0 to 99. It depends only on the content, so it stays
/// the same while points are added and removed.
fn percent_of(piece: &Piece) -> u8 {
    (piece.checksum % 100) as u8
}

/// Records that the points from the first to the last of these times need an object.
fn add_use<T: Ord>(uses: &mut BTreeMap<T, (u64, u64)>, object: T, (first, last): (u64, u64)) {
    let known = uses.entry(object).or_insert((first, last));
    *known = (known.0.min(first), known.1.max(last));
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
