//! Checks and splits the paths of files.

use super::FileFault;
use crate::{ObjectError, ObjectName};

/// Maximum length of a name in bytes, of a path in bytes, and maximum number of names in a path. HDFS has these limits.
const LIMITS: (usize, usize, usize) = (255, 8_000, 1_000);

/// An absolute path. It is shown as `/BUCKET/NAME/NAME`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePath(
    /// The names, each after a slash. The root has none.
    String,
);

impl FilePath {
    /// Maximum length of a path, in bytes.
    pub const MAX_BYTES: usize = LIMITS.1;

    /// Reads a path. It may end with a slash.
    ///
    /// # Errors
    /// [`FileFault::InvalidPath`] if the path is relative or too long, or if one of its names is not valid.
    pub fn parse(text: &str) -> Result<FilePath, ObjectError> {
        if text.len() > LIMITS.1 || text.matches('/').count() > LIMITS.2 {
            let message = format!("A path may have at most {} bytes and {} names", LIMITS.1, LIMITS.2);
            return Err(FileFault::InvalidPath.with(message));
        }
        let path = FilePath(text.strip_suffix('/').unwrap_or(text).to_owned());
        if !text.starts_with('/') || !path.names().all(FilePath::is_valid_name) {
            return Err(FileFault::InvalidPath.with(format!(
                "Invalid path name {text}: a name has 1 to {} bytes and no colon, and is neither `.` nor `..`",
                LIMITS.0
            )));
        }
        Ok(path)
    }

    /// Returns whether a path can have this name.
    pub fn is_valid_name(name: &str) -> bool {
        (1..=LIMITS.0).contains(&name.len()) && !matches!(name, "." | "..") && !name.contains([':', '/'])
    }

    /// Returns the names, the bucket first.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.split('/').skip(1)
    }

    /// Returns the parent and the last name. Returns `None` for the root.
    pub fn split_last(&self) -> Option<(FilePath, &str)> {
        self.0.rsplit_once('/').map(|(parent, name)| (FilePath(parent.to_owned()), name))
    }

    /// Returns the path of an entry of this directory.
    pub fn join(&self, name: &str) -> FilePath {
        FilePath(format!("{}/{name}", self.0))
    }

    /// Returns whether this path is below `ancestor`.
    pub fn is_below(&self, ancestor: &FilePath) -> bool {
        self.0.strip_prefix(&ancestor.0).is_some_and(|rest| rest.starts_with('/'))
    }

    /// Returns the object of a file with this path.
    pub fn object(&self) -> ObjectName {
        let names = self.0.get(1..).unwrap_or_default();
        let (bucket, key) = names.split_once('/').unwrap_or((names, ""));
        ObjectName { bucket: bucket.to_owned(), key: key.to_owned() }
    }

    /// Returns the bucket and the prefix of the objects in a directory with this path. The root has neither.
    pub fn directory(&self) -> ObjectName {
        let mut name = self.object();
        name.key.extend((!name.key.is_empty()).then_some('/'));
        name
    }
}

impl std::fmt::Display for FilePath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.0.is_empty() { "/" } else { &self.0 })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn paths_are_split_into_bucket_and_key() {
        let path = FilePath::parse("/b/x/y/").unwrap();
        assert_eq!((path.to_string(), path.object().key), ("/b/x/y".to_owned(), "x/y".to_owned()));
        let (parent, name) = path.split_last().unwrap();
        assert_eq!(parent.join(name), path);
        assert!(path.is_below(&parent) && path.is_below(&FilePath::parse("/").unwrap()));
        assert!(!path.is_below(&path) && !FilePath::parse("/b/xx").unwrap().is_below(&parent));
        assert_eq!(parent.directory().to_string(), "b/x/");
    }

    #[test]
    fn invalid_paths_are_refused() {
        let long = [format!("/{}", "x".repeat(256)), "/x".repeat(1_001)];
        for text in ["", "b/x", "//", "/b//x", "/b/./x", "/b/..", "/b/a:b", &long[0], &long[1]] {
            assert!(FilePath::parse(text).is_err(), "{text}");
        }
    }
}
