//! Reads files that the operator provides and names in the settings, such as certificates and keys. These files are
//! outside of the data directory. Holdfast reads them as a whole and never writes to them.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

/// Returns the content of the file at `path`. Reads on a thread for blocking work, because the file may be on a network
/// file system.
///
/// # Errors
/// If the file cannot be read, is not a regular file, or is longer than `max_bytes`.
pub async fn read(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    if let Some(process) = crate::simulation::Process::current() {
        return process.operator_file(path);
    }
    let path = path.to_owned();
    let read = tokio::task::spawn_blocking(move || read_blocking(path, max_bytes));
    read.await.map_err(io::Error::other)?
}

/// Works like [`read`], for text as editors save it: in UTF-8, or in UTF-16 with a byte order mark. Invalid bytes become U+FFFD.
///
/// # Errors
/// See [`read`].
pub async fn read_text(path: &Path, max_bytes: u64) -> io::Result<String> {
    let bytes = read(path, max_bytes).await?;
    // A bundle that `cat` has made of several files has the mark of each one.
    Ok(encoding_rs::UTF_8.decode(&bytes).0.replace('\u{feff}', ""))
}

fn read_blocking(path: PathBuf, max_bytes: u64) -> io::Result<Vec<u8>> {
    // Rejects a pipe here, because opening it would block until another process writes to it.
    if !fs::metadata(&path)?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(&path)?.take(max_bytes.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        return Err(io::Error::other(format!("longer than {max_bytes} bytes")));
    }
    Ok(bytes)
}
