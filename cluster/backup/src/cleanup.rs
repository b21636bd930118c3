//! Removes expired points from a target, and the pieces that no point needs.
//!
//! The leader of the catalog removes parts. Each node searches for its own unused pieces while its uploads go on. It
//! removes them only between two uploads, and spares those that newer parts name.
//!
//! A piece counts as unused if the search finds no part that names it, so an incomplete listing could cause data loss.
//! The search therefore lists the parts twice, and gives up if a listing lacks a point that the index names. The search
//! also notices the pieces that the target has lost.

use std::collections::{BTreeMap, BTreeSet};

use core_types::{Error, ErrorKind, NodeId};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::sync::Mutex;

use crate::{
    file_list::FileList,
    history::PointHistory,
    listing::ListedPoint,
    part::Part,
    piece::{Piece, folder_of, pieces_of},
    signature::Trust,
    target::Target,
    time_text::format_time,
    uploader::Uploader,
};

/// Name of the object with which a node checks that it can write to its folder.
pub(crate) const PROBE: &str = "probe";
/// Number of requests that are sent at once.
const REQUESTS_AT_ONCE: usize = 6;

pub(crate) async fn remove_points(target: &Target, points: &[&ListedPoint]) -> Result<(), Error> {
    delete_all(target, points.iter().flat_map(|point| point.parts.values().cloned()).collect()).await
}

/// Removes the pieces of `node` that none of its parts names. Objects whose names are not those of pieces stay.
/// Returns the names of the pieces that a part names, and that the target lacks or has with a wrong size.
///
/// Unless the node was removed, `uploader` must have uploaded a part for it. Each upload must hold this lock.
///
/// # Errors
/// `NotFound` or `Corrupt` if a part or a list is lost or damaged, because it is unknown then which pieces it needs.
/// Otherwise an error of the target.
pub(crate) async fn remove_unused_pieces(
    target: &Target,
    node: NodeId,
    uploader: Option<&Mutex<Uploader>>,
) -> Result<BTreeSet<String>, Error> {
    let path_of = |name: &str| format!("{}/{name}", folder_of(node));
    let Some(uploader) = uploader else {
        let search = PieceSearch::run(target, node, false, &mut BTreeSet::new()).await?;
        delete_all(target, search.unused().map(path_of).collect()).await?;
        return Ok(search.missing);
    };

    uploader.lock().await.begin_cleanup();
    let mut damaged = BTreeSet::new();
    let remove = async {
        let search = PieceSearch::run(target, node, true, &mut damaged).await?;
        for names in Vec::from_iter(search.unused()).chunks(REQUESTS_AT_ONCE) {
            let uploader = uploader.lock().await;
            let paths = names.iter().filter(|name| !uploader.needs(name)).map(|name| path_of(name)).collect();
            delete_all(target, paths).await?;
        }
        Ok(search.missing)
    };
    let removed = remove.await;
    uploader.lock().await.end_cleanup(damaged);
    removed
}

/// Compares the pieces that a node has in the target with those that its parts name.
struct PieceSearch<'a> {
    target: &'a Target,
    node: NodeId,
    /// The name of each stored piece, and whether a part names it.
    stored: BTreeMap<String, bool>,
    missing: BTreeSet<String>,
    read_parts: BTreeSet<String>,
    read_lists: BTreeSet<FileList>,
}

impl<'a> PieceSearch<'a> {
    /// Finds the unused and the missing pieces of `node`. A piece with a wrong size counts as missing. Its name goes into
    /// `damaged`, even if the search fails afterwards.
    async fn run(
        target: &'a Target,
        node: NodeId,
        has_part: bool,
        damaged: &mut BTreeSet<String>,
    ) -> Result<PieceSearch<'a>, Error> {
        // A node uploads its pieces before its part. Listing the parts first thus ensures that the listing of the
        // pieces contains all that these parts need.
        let trust = Trust::default();
        let first = PointHistory::read(target, &trust).await?;
        let mut names = Vec::new();
        for (name, size) in target.list_sizes(&folder_of(node)).await? {
            if Piece::len_in_name(&name).is_some_and(|len| len != size) {
                damaged.insert(name);
            } else if name == PROBE || Piece::is_name(name.strip_suffix(".new").unwrap_or(&name)) {
                names.push(name);
            }
        }
        let mut search = PieceSearch {
            target,
            node,
            stored: names.into_iter().map(|name| (name, false)).collect(),
            missing: BTreeSet::new(),
            read_parts: BTreeSet::new(),
            read_lists: BTreeSet::new(),
        };
        if search.stored.is_empty() && !has_part {
            return Ok(search);
        }

        // A listed part that cannot be found may have expired meanwhile. In that case, the second listing lacks the
        // part.
        search.read_new_parts(&first).await?;
        let missing = std::mem::take(&mut search.missing);
        let second = PointHistory::read(target, &trust).await?;
        if let Some(path) = search.read_new_parts(&second).await? {
            return Err(Error::busy(format!("{path} is listed, but cannot be read")));
        }

        if has_part && search.read_parts.is_empty() {
            return Err(Error::corrupt("the list of the points lacks the one that was just uploaded"));
        }
        Ok(PieceSearch { missing, ..search })
    }

    /// Reads the listed parts that are new to this search, and marks their pieces as used. Returns the path of a listed
    /// part that could not be found, if any.
    async fn read_new_parts(&mut self, history: &PointHistory<'_>) -> Result<Option<String>, Error> {
        let (target, node) = (self.target, self.node);
        let paths = history.listed.iter().filter_map(|point| Some((point.time_ms, point.parts.get(&node)?)));
        let paths = BTreeMap::from_iter(paths);
        if let Some(time_ms) = history.lost_ms.iter().find(|time_ms| !paths.contains_key(time_ms)) {
            let time = format_time(*time_ms);
            return Err(Error::not_found(format!("the restore point {time} is lost, but may return")));
        }

        let new_paths = paths.into_values().filter(|path| !self.read_parts.contains(*path)).cloned();
        let reads =
            Vec::from_iter(new_paths.map(|path| async move { (Part::read(target, &path).await, path) }));
        let mut reads = stream::iter(reads).buffer_unordered(REQUESTS_AT_ONCE);
        let mut new_lists = Vec::new();
        let mut gone = None;
        while let Some((part, path)) = reads.next().await {
            match part {
                Err(error) if error.kind == ErrorKind::NotFound => gone = Some(path),
                part => {
                    let part = part?;
                    self.note_use(pieces_of(&part.files));
                    new_lists
                        .extend(part.lists.into_iter().filter(|list| self.read_lists.insert(list.clone())));
                    self.read_parts.insert(path);
                }
            }
        }

        let read = |list: FileList| async move { Ok::<_, Error>((list.read(target, node).await?, list)) };
        let mut reads = stream::iter(new_lists).map(read).buffer_unordered(REQUESTS_AT_ONCE);
        while let Some((files, list)) = reads.try_next().await? {
            self.note_use(pieces_of(&files).chain([list.piece()]));
        }
        Ok(gone)
    }

    fn note_use(&mut self, pieces: impl Iterator<Item = Piece>) {
        for piece in pieces {
            match self.stored.get_mut(&piece.name) {
                Some(is_used) => *is_used = true,
                None => _ = self.missing.insert(piece.name),
            }
        }
    }

    fn unused(&self) -> impl Iterator<Item = &str> {
        self.stored.iter().filter(|(_, is_used)| !**is_used).map(|(name, _)| name.as_str())
    }
}

async fn delete_all(target: &Target, paths: Vec<String>) -> Result<(), Error> {
    let deletions = stream::iter(paths).map(|path| async move { target.delete(&path).await });
    deletions.buffer_unordered(REQUESTS_AT_ONCE).try_collect().await
}
