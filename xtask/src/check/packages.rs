//! Describes the packages of the workspace, and which of them use each other.

use std::path::{Path, PathBuf};

use serde_json::Value;

/// A package of the workspace.
pub(crate) struct Package {
    pub(crate) name: String,
    /// Names of the targets, with which the names of their tests begin.
    pub(crate) targets: Vec<String>,
    /// Folder, relative to the workspace.
    folder: PathBuf,
    /// Names of all dependencies, including those of tests.
    dependencies: Vec<String>,
}

impl Package {
    /// Returns whether the package is a client protocol.
    pub(crate) fn is_protocol(&self) -> bool {
        self.folder == Path::new("protocols").join(&self.name)
    }
}

/// All packages of the workspace.
pub(crate) struct Packages(Vec<Package>);

impl Packages {
    /// Parses the output of `cargo metadata --no-deps`.
    pub(crate) fn parse(metadata: &str) -> Option<Packages> {
        let metadata: Value = serde_json::from_str(metadata).ok()?;
        let root = metadata["workspace_root"].as_str()?;
        let name = |value: &Value| value["name"].as_str().map(str::to_owned);
        let names = |list: &Value| list.as_array()?.iter().map(name).collect::<Option<Vec<_>>>();
        let package = |value: &Value| {
            let manifest = Path::new(value["manifest_path"].as_str()?);
            Some(Package {
                name: name(value)?,
                targets: names(&value["targets"])?,
                folder: manifest.parent()?.strip_prefix(root).ok()?.to_owned(),
                dependencies: names(&value["dependencies"])?,
            })
        };
        metadata["packages"].as_array()?.iter().map(package).collect::<Option<_>>().map(Packages)
    }

    /// Returns the package whose folder contains `file`.
    pub(crate) fn owner(&self, file: &str) -> Option<&Package> {
        self.0.iter().find(|package| Path::new(file).starts_with(&package.folder))
    }

    pub(crate) fn is_protocol(&self, name: &str) -> bool {
        self.0.iter().any(|package| package.name == name && package.is_protocol())
    }

    /// Returns `first` and the packages that use it, directly or through others. The search continues only through
    /// packages that `continues` accepts.
    pub(crate) fn users<'a>(
        &'a self,
        first: &'a Package,
        continues: fn(&Package) -> bool,
    ) -> Vec<&'a Package> {
        let (mut found, mut next) = (vec![first], 0);
        while let Some(&used) = found.get(next) {
            next += 1;
            for user in self.0.iter().filter(|user| continues(used) && user.dependencies.contains(&used.name))
            {
                if found.iter().all(|known| known.name != user.name) {
                    found.push(user);
                }
            }
        }
        found
    }
}
