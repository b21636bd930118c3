//! `cargo xtask console`: formats `console/src`, and builds the committed files in `console/dist`.
//!
//! The tools run in a copy under `target/`, so that the source tree gets no `node_modules`.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use crate::{node, run, test::count::TestCount, tidy::old_files::new_files};

/// Folders that the build writes.
const OUTPUTS: [&str; 2] = ["src", "dist"];

/// Updates the files in `console`, and returns the folder of the built ones.
pub(crate) fn update(root: &Path) -> Result<PathBuf, String> {
    let (source, copy) = folders(root);
    node::modules(&source, &copy)?;
    build(&source, &copy)?;
    copy_files(&copy, &OUTPUTS, &source)?;
    Ok(source.join("dist"))
}

/// Fails if [`update`] would change a file, or if the linter objects to a new file. The check is skipped if the tools
/// cannot be installed.
pub(crate) fn check(root: &Path) -> TestCount {
    let (source, copy) = folders(root);
    if let Err(why) = node::modules(&source, &copy) {
        eprintln!("xtask: the console is not checked: {why}");
        return TestCount::SKIPPED;
    }
    let is_current = |folder: &&str| {
        run::succeeds(Command::new("diff").arg("-rq").arg(source.join(folder)).arg(copy.join(folder)))
    };
    TestCount::of(build(&source, &copy).and_then(|()| match OUTPUTS.iter().all(is_current) {
        true => lint(root, &copy),
        false => Err("the files of the console are outdated: run `cargo xtask console`".to_owned()),
    }))
}

/// Checks the new sources with the recommended rules of Biome, which is installed in `copy`.
fn lint(root: &Path, copy: &Path) -> Result<(), String> {
    let files = new_files(root, |path| {
        let is_code = [".ts", ".tsx", ".mts", ".js", ".jsx", ".mjs", ".css"]
            .iter()
            .any(|ending| path.ends_with(ending));
        is_code && path.starts_with("console/") && !path.starts_with("console/dist/")
    })?;

    // Without paths, Biome would check the whole workspace.
    if files.is_empty() {
        return Ok(());
    }
    let mut biome = Command::new(copy.join("node_modules/.bin/biome"));
    run::require(biome.current_dir(root).args(["lint", "--error-on-warnings"]).args(files))
}

fn folders(root: &Path) -> (PathBuf, PathBuf) {
    (root.join("console"), crate::target(root).join("console"))
}

fn build(source: &Path, copy: &Path) -> Result<(), String> {
    for folder in OUTPUTS {
        crate::empty_folder(&copy.join(folder)).map_err(|error| error.to_string())?;
    }
    copy_files(source, &["src", "build.js", "package.json", "tsconfig.json"], copy)?;
    let is_built = run::succeeds(Command::new("node").arg("build.js").current_dir(copy));
    is_built.then_some(()).ok_or_else(|| "the console does not build".to_owned())
}

fn copy_files(from: &Path, names: &[&str], to: &Path) -> Result<(), String> {
    run::output(Command::new("cp").arg("-R").args(names).arg(to).current_dir(from)).map(drop)
}
