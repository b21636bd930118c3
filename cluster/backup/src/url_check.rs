//! Rejects the URLs of targets that may contain a secret, and directories that would be lost with a node's data.

use std::path::{Component, Path, PathBuf};

use bucket::Bucket;
use core_types::Error;

/// Rejects a URL whose path seems to contain credentials, and does not repeat it. A mistyped URL of a bucket would
/// otherwise count as a directory or a prefix, which messages and logs name.
pub(crate) fn reject_secrets(url: &str) -> Result<(), Error> {
    let is_bucket = Bucket::is_url(url);
    // `Bucket::open` checks the user and the query of a bucket's URL.
    let path = url.split_once('?').filter(|_| is_bucket).map_or(url, |(path, _)| path);
    let follows =
        |first: &[char], second: char| path.split_once(first).is_some_and(|(_, rest)| rest.contains(second));
    let is_mistyped =
        if is_bucket { path.contains('#') } else { path.contains(":/") || follows(&[':'], '@') };
    if is_mistyped || follows(&['?', '&', ';', '#', ' '], '=') {
        return Err(Error::invalid(
            "the URL seems to be mistyped, or to contain credentials: write a path or s3://BUCKET/PREFIX, and set \
             AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        ));
    }
    Ok(())
}

/// Rejects a directory that is inside `data_dir`, or will be when it is created. Waits for the disk.
pub(crate) fn reject_inside(directory: &Path, data_dir: &Path) -> Result<(), Error> {
    let (mut real, mut is_certain) = (PathBuf::new(), true);
    // The system resolves only paths that exist, so each component is resolved on its own.
    for component in directory.components() {
        if component == Component::ParentDir {
            is_certain &= real.is_dir();
            real.pop();
            continue;
        }
        real.push(component);
        match real.canonicalize() {
            Ok(resolved) => real = resolved,
            Err(_) => is_certain &= !real.is_symlink(),
        }
    }
    // The folders of a data directory may be links to other devices.
    let folders = node::POINT_FOLDERS.into_iter().chain([""]);
    let why = if folders.flat_map(|name| data_dir.join(name).canonicalize()).any(|own| real.starts_with(own))
    {
        "is in the data directory of the node, and would be lost with it"
    } else if !is_certain {
        "has a link that leads nowhere, or `..` after a folder that does not exist"
    } else {
        return Ok(());
    };
    Err(Error::invalid(format!("{} {why}", directory.display())))
}
