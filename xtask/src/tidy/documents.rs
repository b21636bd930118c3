//! Checks the rules for documentation: module comments, links, names of tests, and the READMEs of protocols.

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
    line.split(['`', '"']).filter(move |text| text.contains("::") && text.chars().all(is_part))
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

/// Checks that the README of every protocol names all operations. Each file in the protocol's folder `src/ops` is an
/// operation.
pub(super) fn protocol_readmes(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    let is_protocol = |folder: &str| folder.starts_with("protocols/") && folder != "protocols/common";
    for package in sources.packages().filter(|package| is_protocol(package.folder)) {
        let path = format!("{}/README.md", package.folder);
        let Some(readme) = sources.file(&path) else {
            broken.push(format!("{path}: missing"));
            continue;
        };
        let text = letters(&readme.text);
        let operations = format!("{}/src/ops/", package.folder);
        for file in sources.rust() {
            let name = file.path.strip_prefix(&operations).and_then(|name| name.strip_suffix(".rs"));
            if let Some(name) = name.filter(|name| *name != "tests" && !text.contains(&letters(name))) {
                broken.push(format!("{path}: does not name the operation `{name}`"));
            }
        }
    }
    broken
}

/// Keeps only letters and digits, in lower case: the file `get_data` matches `getData` in a README.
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
        sources.rust().any(|file| is_named(&file.path))
    };
    let mut broken = Vec::new();
    for file in sources.files.iter().filter(|file| file.path.ends_with(".md")) {
        for (at, line) in file.text.lines().enumerate() {
            let names = line
                .split('`')
                .skip(1)
                .step_by(2)
                .filter(|name| name.ends_with(".rs") && !name.contains([' ', '*']));
            let unknown = names.filter(|name| !exists(name));
            broken.extend(unknown.map(|name| format!("{}:{}: `{name}` does not exist", file.path, at + 1)));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_to_files_are_found_and_others_left() {
        let line = "see [a](docs/a.md#top), [b](https://example.org) and [c](#here) and [d](d.md)";
        assert_eq!(targets(line).collect::<Vec<_>>(), ["docs/a.md", "d.md"]);
    }

    #[test]
    fn a_renamed_test_is_reported() {
        let file =
            |path: &str, text: &str| SourceFile { path: path.into(), text: text.into(), executable: false };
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
    fn operations_are_found_however_they_are_written() {
        assert!(letters("- `getData`, `exists`").contains(&letters("get_data")));
    }
}
