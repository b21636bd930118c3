//! Checks the rules for documentation: module comments, links, names of tests, indexes, and the pages of protocols.

use super::sources::{SourceFile, Sources};

/// File with a list of tests, which `cargo xtask sim --table` copies to a document.
const TEST_LIST: &str = "tests/simulator/src/injected_bugs.rs";

/// Checks that every source file begins with a `//!` comment.
pub(super) fn module_comments(sources: &Sources) -> Vec<String> {
    let opens = |file: &&SourceFile| {
        let first = file.text.lines().find(|line| !line.trim().is_empty() && !line.starts_with("#!["));
        first.is_some_and(|line| line.starts_with("//!"))
    };
    sources.rust().filter(|file| !opens(file)).map(|file| format!("{}:1: no `//!`", file.path)).collect()
}

/// Checks that links in Markdown files lead to existing files.
pub(super) fn links(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for file in sources.files.iter().filter(|file| file.path.ends_with(".md")) {
        let folder = file.path.rsplit_once('/').map_or("", |(folder, _)| folder);
        for (at, line) in file.text.lines().enumerate() {
            for target in targets(line) {
                if !sources.root.join(folder).join(target).exists() {
                    broken.push(format!("{}:{}: `{target}` does not exist", file.path, at + 1));
                }
            }
        }
    }
    broken
}

/// Returns the files that a line of Markdown links to, without anchors.
fn targets(line: &str) -> impl Iterator<Item = &str> {
    let links = line.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    let files = links.map(|(target, _)| target.split('#').next().unwrap_or_default());
    files.filter(|target| !target.is_empty() && !target.contains(':') && !target.contains(' '))
}

/// Checks that the tests exist that documents name, such as `tables_read::a_dead_replica_is_replaced`. Other functions
/// and modules are checked too, if their names have this form.
pub(super) fn named_tests(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    let names_tests = |file: &&SourceFile| file.path.ends_with(".md") || file.path == TEST_LIST;
    for file in sources.files.iter().filter(names_tests) {
        for (at, line) in file.text.lines().enumerate() {
            for path in item_paths(line).filter(|path| !exists(sources, path)) {
                broken.push(format!("{}:{}: `{path}` does not exist", file.path, at + 1));
            }
        }
    }
    broken
}

/// Returns the paths of functions and modules that a line contains between backticks or quotation marks.
fn item_paths(line: &str) -> impl Iterator<Item = &str> {
    let is_part =
        |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "_:".contains(letter);
    line.split(['`', '"'])
        .filter(move |text| text.contains("::") && !text.starts_with("arn:") && text.chars().all(is_part))
}

/// Returns whether a module contains the function or module with which `path` ends.
fn exists(sources: &Sources, path: &str) -> bool {
    let mut parts = path.rsplit("::");
    let (name, module) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    sources.rust().any(|file| {
        let file_path = file.path.trim_end_matches(".rs");
        file_path.split('/').any(|folder| folder == module)
            && (file_path.ends_with(&format!("/{name}")) || file.text.contains(&format!("fn {name}(")))
    })
}

/// Returns the names of the protocols, which are also the names of their folders in `protocols` and `docs`.
fn protocols(sources: &Sources) -> impl Iterator<Item = &str> {
    let names = sources.packages().filter_map(|package| package.folder.strip_prefix("protocols/"));
    names.filter(|name| *name != "common")
}

/// Returns the paths of the README and of the compatibility page of a protocol.
fn reference_pages(protocol: &str) -> [String; 2] {
    [format!("protocols/{protocol}/README.md"), format!("docs/{protocol}/compatibility.md")]
}

/// Checks that every protocol has a README, a compatibility page, and a guide for users of the original.
pub(super) fn protocol_pages(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for protocol in protocols(sources) {
        let missing = reference_pages(protocol).into_iter().filter(|path| sources.file(path).is_none());
        broken.extend(missing.map(|path| format!("{path}: missing")));
        let guide = format!("docs/{protocol}/coming-from-");
        if !sources.files.iter().any(|file| file.path.starts_with(&guide) && file.path.ends_with(".md")) {
            broken.push(format!("{guide}ORIGINAL.md: missing"));
        }
    }
    broken
}

/// Checks that the README or the compatibility page of a protocol names each operation. Each file in the protocol's
/// folder `src/ops` is an operation.
pub(super) fn protocol_operations(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for protocol in protocols(sources) {
        let paths = reference_pages(protocol);
        let of_messages = sources.file(&format!("docs/{protocol}/protocol.md"));
        let pages = paths.iter().filter_map(|path| sources.file(path)).chain(of_messages);
        let text: String = pages.map(|page| letters(&page.text)).collect();
        let operations = format!("protocols/{protocol}/src/ops/");
        for file in sources.rust() {
            let name = file.path.strip_prefix(&operations).and_then(|name| name.strip_suffix(".rs"));
            if let Some(name) = name.filter(|name| *name != "tests" && !text.contains(&letters(name))) {
                broken.push(format!("{}: neither names the operation `{name}`", paths.join(", ")));
            }
        }
    }
    broken
}

/// Checks that an index links to every page in `docs`. The design decisions have an index of their own.
pub(super) fn indexes(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for file in sources.files.iter().filter(|file| file.path.ends_with(".md")) {
        let is_decision = file.path.starts_with("docs/adr/") && file.path != "docs/adr/README.md";
        let folder = if is_decision { "docs/adr/" } else { "docs/" };
        let Some(page) = file.path.strip_prefix(folder) else { continue };
        let index = format!("{folder}README.md");
        let text = sources.file(&index).map_or("", |index| index.text.as_str());
        if file.path != index && !text.lines().flat_map(targets).any(|target| target == page) {
            broken.push(format!("{index}: no link to `{page}`"));
        }
    }
    broken
}

/// Keeps only letters and digits, in lower case: the file `get_data` matches `getData` on a page.
fn letters(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Checks that files that start with `#!/` are executable.
pub(super) fn scripts(sources: &Sources) -> Vec<String> {
    let is_script = |file: &&SourceFile| file.text.starts_with("#!/");
    let scripts = sources.files.iter().filter(is_script);
    scripts.filter(|file| !file.executable).map(|file| format!("{}: chmod +x", file.path)).collect()
}

/// Reports file names in backticks in the documents that match no source file. A name may be the end of a path.
pub(super) fn named_files(sources: &Sources) -> Vec<String> {
    let exists = |name: &str| {
        let is_named =
            |path: &str| path.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'));
        sources.files.iter().any(|file| is_named(&file.path))
    };
    let mut broken = Vec::new();
    for file in sources.files.iter().filter(|file| file.path.ends_with(".md")) {
        for (at, line) in file.text.lines().enumerate() {
            let names = line.split('`').skip(1).step_by(2).filter(|name| {
                (name.ends_with(".rs") || name.ends_with(".py")) && !name.contains([' ', '*'])
            });
            let unknown = names.filter(|name| !exists(name));
            broken.extend(unknown.map(|name| format!("{}:{}: `{name}` does not exist", file.path, at + 1)));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str, text: &str) -> SourceFile {
        SourceFile { path: path.into(), text: text.into(), executable: false }
    }

    #[test]
    fn links_to_files_are_found_and_others_left() {
        let line = "see [a](docs/a.md#top), [b](https://example.org) and [c](#here) and [d](d.md)";
        assert_eq!(targets(line).collect::<Vec<_>>(), ["docs/a.md", "d.md"]);
    }

    #[test]
    fn a_renamed_test_is_reported() {
        let files = vec![
            file("api/src/tests/leases.rs", "fn a_lease_ends() {}"),
            file("docs/a.md", "`leases::a_lease_ends`, `tests::leases`\n`leases::old_name` of `api::Leases`"),
            file(TEST_LIST, "(\"text\", \"other::a_lease_ends\")"),
        ];
        let broken = named_tests(&Sources { root: "/".into(), files });
        let list = format!("{TEST_LIST}:1: `other::a_lease_ends` does not exist");
        assert_eq!(broken, ["docs/a.md:2: `leases::old_name` does not exist".to_owned(), list]);
    }

    #[test]
    fn the_missing_pages_of_a_protocol_are_reported() {
        let files = vec![
            file("protocols/common/Cargo.toml", "[package]\nname = \"protocol-common\""),
            file("protocols/s3/Cargo.toml", "[package]\nname = \"s3\""),
            file("protocols/s3/README.md", ""),
            file("docs/etcd/coming-from-etcd.md", ""),
        ];
        let broken = protocol_pages(&Sources { root: "/".into(), files });
        assert_eq!(broken, ["docs/s3/compatibility.md: missing", "docs/s3/coming-from-ORIGINAL.md: missing"]);
    }

    #[test]
    fn a_page_that_its_index_lacks_is_reported() {
        let files = vec![
            file("CHANGELOG.md", ""),
            file("docs/README.md", "[a](a.md#top), [decisions](adr/README.md)"),
            file("docs/a.md", ""),
            file("docs/adr/1.md", ""),
            file("docs/adr/2.md", ""),
            file("docs/adr/README.md", "[first](1.md)"),
            file("docs/s3/a.md", ""),
        ];
        let broken = indexes(&Sources { root: "/".into(), files });
        assert_eq!(broken, ["docs/adr/README.md: no link to `2.md`", "docs/README.md: no link to `s3/a.md`"]);
    }

    #[test]
    fn operations_are_found_however_they_are_written() {
        assert!(letters("- `getData`, `exists`").contains(&letters("get_data")));
    }
}
