//! Proves that a follower can reach a restore point: the target has each piece that the follower still lacks.
//!
//! A forced promotion cannot be undone. If its point had lost a piece, the followers would wait for this piece for
//! ever.

use std::collections::BTreeSet;

use core_types::{Error, NodeId};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::Standby;
use crate::{
    file_list::FileList,
    history::split_fault,
    listing::{ListedPoint, read_part},
    part::Part,
    piece::{Piece, pieces_of},
};

/// Number of pieces that are downloaded at once.
const PIECES_AT_ONCE: usize = 8;

/// Checks that pieces are intact by reading them from the target. Remembers the intact ones, so that each is read only
/// once.
pub(super) struct PieceProof<'a> {
    standby: &'a Standby,
    intact: BTreeSet<(NodeId, Piece)>,
}

impl<'a> PieceProof<'a> {
    pub(super) fn new(standby: &'a Standby) -> PieceProof<'a> {
        PieceProof { standby, intact: BTreeSet::new() }
    }

    /// Reads the pieces that the follower of `node` needs to get from the point `held` to the point `wanted`.
    ///
    /// # Errors
    /// `NotFound` or `Corrupt` with the name of an object that is missing or damaged. Otherwise an error of the target.
    pub(super) async fn check(
        &mut self,
        node: NodeId,
        held: Option<&ListedPoint>,
        wanted: &ListedPoint,
    ) -> Result<(), Error> {
        if held == Some(wanted) {
            return Ok(());
        }
        let Some(wanted) = self.part_of(node, Some(wanted)).await? else { return Ok(()) };
        let held = split_fault(self.part_of(node, held).await)?.unwrap_or_default();

        // Lists that both points share are skipped, because they may name millions of pieces.
        let mut needed = self.pieces_outside(&wanted, held.as_ref().map_or(&[], |held| &held.lists)).await?;
        if let Some(held) = held {
            needed =
                &needed - &split_fault(self.pieces_outside(&held, &wanted.lists).await)?.unwrap_or_default();
        }
        needed.retain(|piece| !self.intact.contains(&(node, piece.clone())));

        let target = &self.standby.target;
        let read = |piece: Piece| async move { piece.read(target, node).await.map(|_| piece) };
        let mut reads = stream::iter(needed).map(read).buffer_unordered(PIECES_AT_ONCE);
        while let Some(piece) = reads.try_next().await? {
            self.intact.insert((node, piece));
        }
        Ok(())
    }

    async fn part_of(&self, node: NodeId, point: Option<&ListedPoint>) -> Result<Option<Part>, Error> {
        let Standby { target, cluster, trust } = self.standby;
        let Some(path) = point.and_then(|point| point.parts.get(&node)) else { return Ok(None) };
        read_part(target, *cluster, path, trust).await.map(Some)
    }

    /// Returns the pieces of a part, except those in the lists `shared`.
    async fn pieces_outside(&self, part: &Part, shared: &[FileList]) -> Result<BTreeSet<Piece>, Error> {
        let shared = BTreeSet::from_iter(shared);
        let mut pieces = BTreeSet::from_iter(pieces_of(&part.files));
        for list in part.lists.iter().filter(|list| !shared.contains(list)) {
            pieces.extend(pieces_of(&list.read(&self.standby.target, part.node).await?));
        }
        Ok(pieces)
    }
}
