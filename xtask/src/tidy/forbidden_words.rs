//! Finds text that must not appear in source files.
//!
//! Calls that only the crate `runtime` may make are also forbidden by `clippy.toml`. Clippy resolves names, but checks
//! only code that it compiles. The search in this module covers every file, including macros and code for other
//! platforms.

use super::sources::{SourceFile, Sources};

/// Calls and types that product code may use only in the crate `runtime`.
const RUNTIME_ONLY: [&str; 30] = [
    "std::fs",
    "std::net::Tcp",
    "std::net::Udp",
    "std::os::unix::net",
    "std::process::",
    "std::thread::spawn",
    "std::thread::sleep",
    "thread::spawn(",
    "thread::sleep(",
    "thread::Builder",
    "Instant::now",
    "SystemTime::now",
    "tokio::select!",
    "tokio::spawn",
    "tokio::task::spawn",
    "tokio::fs",
    "tokio::time::",
    "tokio::signal",
    "TcpListener::bind",
    "TcpStream::connect",
    "TcpSocket::new",
    "UdpSocket::bind",
    "File::open",
    "File::create",
    "OpenOptions::new",
    "getrandom::",
    "rand::rng()",
    "thread_rng()",
    "from_entropy(",
    "RandomState::new",
];

/// Folders of crates to which the rule for `runtime` does not apply, each with the reason.
const EXEMPT: [(&str, &str); 7] = [
    ("foundation/runtime", "implements these calls for everyone else"),
    ("bench", "a client program that measures with the machine's clock, and starts peers"),
    ("tests/comparisons", "a client program that sends the same requests to Holdfast and to peers"),
    ("tests/integration", "starts servers and clients, and kills them"),
    ("tests/transcripts", "reads the transcripts from the source tree"),
    ("fuzz", "a tool that writes samples to files, and watches its own CPU time"),
    ("xtask", "automation"),
];

/// Single calls that a crate may make in spite of the rule, each with the reason.
const ALLOWED: [(&str, &str, &str); 7] = [
    ("server", "std::process::", "a binary ends with an exit code"),
    ("server", "std::fs", "reads the settings file and writes listen.json, before and after there is a node"),
    (
        "server",
        "OpenOptions::new",
        "writes backups of the catalog and reads snapshots of etcd, in files that the user names, without a node",
    ),
    ("tests/commit-model", "std::process::", "a binary ends with an exit code"),
    ("tests/simulator", "std::process::", "a binary ends with an exit code"),
    ("tests/simulated-servers", "std::process::", "a binary ends with an exit code"),
    ("tests/example-protocol", "std::process::", "a binary ends with an exit code"),
];

/// Checks that product code uses clock, randomness, files, sockets and threads only through `runtime`.
pub(super) fn runtime_calls(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for file in sources.rust() {
        let folder = sources.package_of(file).map_or("", |package| package.folder);
        if is_exempt(folder) {
            continue;
        }
        let allowed = |word: &str| ALLOWED.iter().any(|(user, call, _)| folder == *user && *call == word);
        for (line, code) in file.shipped() {
            for word in RUNTIME_ONLY.iter().filter(|word| code.contains(**word) && !allowed(word)) {
                broken.push(format!("{}:{line}: `{word}`: use `runtime`", file.path));
            }
        }
    }
    broken
}

fn is_exempt(folder: &str) -> bool {
    EXEMPT.iter().any(|(exempt, _)| *exempt == folder)
}

/// Checks that only exempt crates have their own `clippy.toml`. Such a file replaces the `clippy.toml` at the root,
/// which forbids the same calls.
pub(super) fn clippy_files(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for file in sources.files.iter().filter(|file| file.path.ends_with("clippy.toml")) {
        if !sources.package_of(file).is_none_or(|package| is_exempt(package.folder)) {
            broken.push(format!("{}: would lift the rule for `runtime` in its crate", file.path));
        }
    }
    for (folder, _) in EXEMPT {
        if sources.file(&format!("{folder}/clippy.toml")).is_none() {
            broken.push(format!("{folder}/clippy.toml: missing"));
        }
    }
    broken
}

/// Checks that a session passes interruptions to `session/retry.rs`, and makes no errors of them (ADR 70). The two
/// exempt files run work that cannot be repeated.
pub(super) fn unanswered_interruptions(sources: &Sources) -> Vec<String> {
    let is_checked = |file: &SourceFile| {
        file.path
            .strip_prefix("sql/engine/src/session")
            .is_some_and(|rest| !["/streams.rs", "/supervisor.rs"].contains(&rest))
    };
    find(sources, is_checked, &["into_error".to_owned()])
}

/// Checks that there are no marks of unfinished work. The marks are joined at run time, so that this file passes its
/// own rule.
pub(super) fn unfinished(sources: &Sources) -> Vec<String> {
    let marks =
        [["FIX", "ME"], ["TO", "DO:"], ["TO", "DO("], ["XX", "X:"], ["to", "do!("], ["unimple", "mented!("]]
            .map(|halves| halves.concat());
    find(sources, |file| file.is_rust() || file.path.ends_with(".md") || file.path.ends_with(".py"), &marks)
}

/// Checks that no file contains a path of this machine or the host name of a package registry. Cargo's lock file is
/// exempt, because it always names its registry.
pub(super) fn machines(sources: &Sources) -> Vec<String> {
    let mut marks = vec![
        ["index.crates", ".io"].concat(),
        ["static.crates", ".io"].concat(),
        ["pypi", ".org"].concat(),
        ["pythonhosted", ".org"].concat(),
        ["proxy.golang", ".org"].concat(),
        ["maven", ".org/maven2"].concat(),
        ["registry.npmjs", ".org"].concat(),
        ["deb.debian", ".org"].concat(),
    ];
    marks.push(format!("{}/", sources.root.display()));
    if let Ok(home) = std::env::var("HOME") {
        marks.push(format!("{home}/."));
    }
    find(sources, |file| file.path != "Cargo.lock", &marks)
}

fn find(sources: &Sources, wanted: impl Fn(&SourceFile) -> bool, marks: &[String]) -> Vec<String> {
    let mut found = Vec::new();
    for file in sources.files.iter().filter(|file| wanted(file)) {
        for mark in marks {
            for (at, line) in file.text.lines().enumerate().filter(|(_, line)| line.contains(mark.as_str())) {
                found.push(format!("{}:{}: `{mark}` in `{}`", file.path, at + 1, clipped(line)));
            }
        }
    }
    found
}

fn clipped(line: &str) -> String {
    line.trim().chars().take(80).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(path: &str, text: &str) -> Sources {
        let file =
            |path: &str, text: &str| SourceFile { path: path.into(), text: text.into(), executable: false };
        let manifest = |name: &str| format!("[package]\nname = \"{name}\"\n");
        let files = vec![
            file("api/Cargo.toml", &manifest("api")),
            file("foundation/runtime/Cargo.toml", &manifest("runtime")),
            file(path, text),
        ];
        Sources { root: "/somewhere/holdfast".into(), files }
    }

    #[test]
    fn only_runtime_and_tests_read_the_clock() {
        let slip = "//! A file.\n\nfn now() { std::time::Instant::now(); }\n";
        assert_eq!(
            runtime_calls(&sources("api/src/a.rs", slip)),
            ["api/src/a.rs:3: `Instant::now`: use `runtime`"]
        );
        assert!(runtime_calls(&sources("foundation/runtime/src/a.rs", slip)).is_empty());
        assert!(runtime_calls(&sources("api/src/a.rs", "// says Instant::now\n")).is_empty());
        let in_tests = format!("#[cfg(test)]\nmod tests {{\n{slip}}}\n");
        assert!(runtime_calls(&sources("api/src/a.rs", &in_tests)).is_empty());
        let after_tests = format!("#[cfg(test)]\nmod tests;\n{slip}");
        assert_eq!(runtime_calls(&sources("api/src/a.rs", &after_tests)).len(), 1);
    }

    #[test]
    fn unfinished_work_and_paths_are_reported_with_their_line() {
        let text = ["one\n// FIX", "ME later\n"].concat();
        assert_eq!(unfinished(&sources("a.rs", &text)).len(), 1);
        let found = machines(&sources("docs/a.md", "see /somewhere/holdfast/x"));
        assert!(found[0].starts_with("docs/a.md:1:"), "{found:?}");
    }
}
