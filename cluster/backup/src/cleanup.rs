//! Removes expired points from a target, and the pieces that no point needs.
//!
//! The leader of the catalog removes parts. Each node searches for its own unused pieces while its uploads go on. It
//! removes them only between two uploads, and spares those that newer parts name.

use std::collections::BTreeSet;

use core_types::{Error, ErrorKind, NodeId};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::sync::Mutex;

use crate::{
    listing::{ListedPoint, list_points},
    part::Part,
    piece::{Piece, folder_of, pieces_of},
    target::Target,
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
///
/// Unless the node was removed, `uploader` must have uploaded a part for it. Each upload must hold this lock.
///
/// # Errors
/// Also if a part or a list is damaged, because it is unknown then which pieces it needs.
pub(crate) async fn remove_unused_pieces(
    target: &Target,
    node: NodeId,
    uploader: Option<&Mutex<Uploader>>,
) -> Result<(), Error> {
    let path_of = |name: &String| format!("{}/{name}", folder_of(node));
    let Some(uploader) = uploader else {
        return delete_all(
            target,
            find_unused_pieces(target, node, false).await?.iter().map(path_of).collect(),
        )
        .await;
    };
    uploader.lock().await.begin_cleanup();
    let remove = async {
        let unused = Vec::from_iter(find_unused_pieces(target, node, true).await?);
        for names in unused.chunks(REQUESTS_AT_ONCE) {
            let uploader = uploader.lock().await;
            let paths = names.iter().filter(|name| !uploader.needs(name)).map(path_of).collect();
            delete_all(target, paths).await?;
        }
        Ok(())
    };
    let removed = remove.await;
    uploader.lock().await.end_cleanup();
    removed
}

async fn find_unused_pieces(
    target: &Target,
    node: NodeId,
    has_part: bool,
) -> Result<BTreeSet<String>, Error> {
    let mut unused: BTreeSet<String> = target.list(&folder_of(node)).await?.into_iter().collect();
    unused.retain(|name| name == PROBE || Piece::is_name(name.strip_suffix(".new").unwrap_or(name)));
    if unused.is_empty() {
        return Ok(unused);
    }
    let points = list_points(target).await?;
    let paths = points.iter().filter_map(|point| point.parts.get(&node));
    if has_part && paths.clone().next().is_none() {
        return Err(Error::corrupt("the list of the points lacks the one that was just uploaded"));
    }
    let reads: Vec<_> = paths.map(|path| Part::read(target, path)).collect();
    let (mut parts, mut lists) = (stream::iter(reads).buffer_unordered(REQUESTS_AT_ONCE), BTreeSet::new());
    while let Some(part) = parts.next().await {
        match part {
            // The point has expired meanwhile.
            Err(error) if error.kind == ErrorKind::NotFound => {}
            part => {
                let part = part?;
                pieces_of(&part.files).for_each(|piece| _ = unused.remove(&piece.name));
                lists.extend(part.lists);
            }
        }
    }
    let reads =
        stream::iter(lists).map(|list| async move { Ok::<_, Error>((list.read(target, node).await?, list)) });
    let mut lists = reads.buffer_unordered(REQUESTS_AT_ONCE);
    while let Some((files, list)) = lists.try_next().await? {
        pieces_of(&files).chain([list.piece()]).for_each(|piece| _ = unused.remove(&piece.name));
    }
    Ok(unused)
}

async fn delete_all(target: &Target, paths: Vec<String>) -> Result<(), Error> {
    let deletions = stream::iter(paths).map(|path| async move { target.delete(&path).await });
    deletions.buffer_unordered(REQUESTS_AT_ONCE).try_collect().await
}
