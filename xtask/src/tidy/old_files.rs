//! Tells new files from those that are older than a check, which the check skips.
//!
//! A list names the old files, because a checkout may have no history. So a file is checked unless someone lists it.

use std::{collections::BTreeSet, path::Path};

use super::sources::Sources;

/// The file that lists the old files, one path in each line.
const OLD_FILES: &str = "xtask/old_files.txt";

/// Returns the paths of the files below `root` that `is_checked` accepts, except for the old ones.
pub(crate) fn new_files(root: &Path, is_checked: fn(&str) -> bool) -> Result<Vec<String>, String> {
    let sources = Sources::read(root).map_err(|error| format!("cannot read the sources: {error}"))?;
    Ok(unlisted(&sources).filter(|path| is_checked(path)).map(str::to_owned).collect())
}

/// Checks that each listed file exists. Otherwise, a new file with its path would escape the checks.
pub(super) fn exist(sources: &Sources) -> Vec<String> {
    let gone = listed(sources).into_iter().filter(|path| sources.file(path).is_none());
    gone.map(|path| format!("{OLD_FILES}: {path} no longer exists")).collect()
}

fn listed(sources: &Sources) -> BTreeSet<&str> {
    let text = sources.file(OLD_FILES).map_or("", |file| &file.text);
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

fn unlisted(sources: &Sources) -> impl Iterator<Item = &str> {
    let old = listed(sources);
    sources.files.iter().map(|file| file.path.as_str()).filter(move |path| !old.contains(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tidy::sources::SourceFile;

    #[test]
    fn an_unlisted_file_is_new_and_a_listed_file_must_exist() {
        let files = [("new.py", ""), ("old.py", ""), (OLD_FILES, "# A comment.\ngone.py\nold.py\n")];
        let files =
            files.map(|(path, text)| SourceFile { path: path.into(), text: text.into(), executable: false });
        let sources = Sources { root: "/".into(), files: files.into() };
        assert_eq!(Vec::from_iter(unlisted(&sources)), ["new.py", OLD_FILES]);
        assert_eq!(exist(&sources), [format!("{OLD_FILES}: gone.py no longer exists")]);
    }
}
