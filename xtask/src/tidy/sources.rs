//! Reads all text files of the workspace once, and finds the crates that contain them.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Folders that contain no sources of this project.
const IGNORED: [&str; 4] = [".git", "target", "holdfast-data", ".venv"];

#[derive(Debug)]
pub(crate) struct SourceFile {
    /// Path relative to the root, with `/` as the separator.
    pub(crate) path: String,
    pub(crate) text: String,
    /// True if the owner may execute the file.
    pub(crate) executable: bool,
}

impl SourceFile {
    pub(crate) fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }

    /// Returns the lines of product code without comments and tests, each with its line number. Tests are either the
    /// last blocks of a file, under `#[cfg(test)]`, or in a file or folder named `tests`.
    pub(crate) fn shipped(&self) -> impl Iterator<Item = (usize, &str)> {
        let tests = self.path.ends_with("/tests.rs") || self.path.contains("/tests/");
        let begins_tests = |(at, mark): &(usize, &str)| {
            // An indented item is within product code.
            let item =
                self.text[at + mark.len()..].lines().find(|line| !line.starts_with('#')).unwrap_or_default();
            ["mod ", "pub(crate) mod ", "pub(super) mod ", "impl"].iter().any(|start| item.starts_with(start))
                && item.ends_with('{')
        };
        let end = self
            .text
            .match_indices("#[cfg(test)]\n")
            .find(begins_tests)
            .map_or(self.text.len(), |(at, _)| at);
        self.text[..end]
            .lines()
            .enumerate()
            .filter(move |_| !tests)
            .map(|(at, line)| (at + 1, line.split_once("//").map_or(line, |(code, _)| code)))
            .filter(|(_, code)| !code.trim().is_empty())
    }
}

/// A crate of the workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Package<'a> {
    /// Folder of the crate relative to the root, such as `storage/wal`.
    pub(crate) folder: &'a str,
    pub(crate) name: &'a str,
}

impl<'a> Package<'a> {
    /// Returns the layer of the crate, which is the name of its folder at the root.
    pub(crate) fn layer(self) -> &'a str {
        self.folder.split('/').next().unwrap_or_default()
    }
}

/// Every text file of the workspace, ordered by path.
pub(crate) struct Sources {
    pub(crate) root: PathBuf,
    pub(crate) files: Vec<SourceFile>,
}

impl Sources {
    /// Reads all files below `root`.
    pub(crate) fn read(root: &Path) -> io::Result<Sources> {
        let mut sources = Sources { root: root.to_owned(), files: Vec::new() };
        let mut folders = vec![root.to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(&folder)? {
                let entry = entry?;
                let path = entry.path();
                let kind = entry.file_type()?;
                if kind.is_dir() && !IGNORED.iter().any(|name| entry.file_name() == *name) {
                    folders.push(path);
                } else if kind.is_file() {
                    sources.files.extend(read_file(root, &path)?);
                }
            }
        }
        sources.files.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(sources)
    }

    pub(crate) fn rust(&self) -> impl Iterator<Item = &SourceFile> {
        self.files.iter().filter(|file| file.is_rust())
    }

    pub(crate) fn file(&self, path: &str) -> Option<&SourceFile> {
        self.files.iter().find(|file| file.path == path)
    }

    /// Returns all crates, ordered by folder. A crate is a folder with a manifest that names a package.
    pub(crate) fn packages(&self) -> impl Iterator<Item = Package<'_>> {
        self.files.iter().filter_map(|file| {
            let folder = file.path.strip_suffix("/Cargo.toml")?;
            let (_, package) = file.text.split_once("[package]")?;
            let name = package.lines().find_map(|line| line.strip_prefix("name = \""))?;
            Some(Package { folder, name: name.trim_end_matches('"') })
        })
    }

    /// Returns the crate to which a file belongs.
    pub(crate) fn package_of(&self, file: &SourceFile) -> Option<Package<'_>> {
        self.packages().find(|package| {
            file.path.strip_prefix(package.folder).is_some_and(|inner| inner.starts_with('/'))
        })
    }
}

/// Reads a file. Returns `None` if the file is not text.
fn read_file(root: &Path, path: &Path) -> io::Result<Option<SourceFile>> {
    use std::os::unix::fs::PermissionsExt;
    let Ok(text) = String::from_utf8(fs::read(path)?) else { return Ok(None) };
    let executable = fs::metadata(path)?.permissions().mode() & 0o100 != 0;
    let path = path.strip_prefix(root).unwrap_or(path).to_string_lossy().into_owned();
    Ok(Some(SourceFile { path, text, executable }))
}
