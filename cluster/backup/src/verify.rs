//! Reads the restore points of a target completely, and reports what is damaged or missing.

use std::collections::BTreeMap;

use core_types::{Error, ErrorKind, NodeId};
use futures_util::{StreamExt, stream};

use crate::{
    listing::{ListedPoint, list_points},
    part::Piece,
    restore::{choose, read_part},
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
}

/// An object that is damaged or missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupFault {
    /// Names the object, and says what is wrong.
    pub reason: String,
    /// Times of the first and the last point that needs the object, in milliseconds since 1970.
    pub points_ms: (u64, u64),
}

/// Checks all uploaded points, or only the one that a restore at the time `at_ms` would use.
///
/// # Errors
/// `NotFound` if there is no such point. Otherwise an error of the target.
pub async fn verify(target: &Target, at_ms: Option<u64>) -> Result<VerifiedBackup, Error> {
    let (cluster, listed) = (target.cluster().await?, list_points(target).await?);
    let chosen = choose(&listed, at_ms, target.url())?;
    let is_checked = |point: &&ListedPoint| point.is_uploaded() && (at_ms.is_none() || *point == chosen);
    let mut verified = VerifiedBackup::default();
    let mut pieces: BTreeMap<(NodeId, Piece), (u64, u64)> = BTreeMap::new();
    for ListedPoint { time_ms, parts, .. } in listed.iter().filter(is_checked) {
        verified.points += 1;
        for (node, path) in parts {
            let Some(part) = verified.note(read_part(target, cluster, path).await, (*time_ms, *time_ms))?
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
        match read {
            Err(fault) if matches!(fault.kind, ErrorKind::NotFound | ErrorKind::Corrupt) => {
                self.faults.push(BackupFault { reason: fault.to_string(), points_ms });
                Ok(None)
            }
            read => read.map(Some),
        }
    }
}
