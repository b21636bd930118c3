//! Checks which crates depend on each other, based on their folders and manifests. ARCHITECTURE.md describes the
//! layers.

use std::collections::BTreeMap;

use super::sources::{Package, SourceFile, Sources};

/// Folders at the root that contain the product, highest layer first. A crate uses only crates in folders of lower
/// layers, or in its own folder.
const LAYERS: [&str; 9] =
    ["server", "protocols", "cluster", "sql", "kv", "replicated-state", "api", "storage", "foundation"];

/// Folders at the root with tests and tools. No crate of the product uses their crates.
const TOOLS: [&str; 4] = ["tests", "bench", "fuzz", "xtask"];

/// Allows `tests/comparisons` to use `bench`. No other tool may use a tool in another folder.
const COMPARISONS: (&str, &str) = ("tests/comparisons", "bench");

/// The only crate in the folder `protocols` that protocols may use.
const PROTOCOL_COMMON: &str = "protocols/common";

/// The protocols that work only together with another one.
const PARTNERS: [(&str, &str); 2] =
    [("protocols/gcs", "protocols/s3"), ("protocols/spanner", "protocols/postgresql")];

/// Names that public types of several crates may have.
const COMMON_TYPE_NAMES: [&str; 4] = ["Config", "Error", "Options", "Settings"];

/// Modules with helpers for tests. Many are part of every build, so the compiler does not keep the product from calling them.
const TEST_HELPERS: [&str; 5] =
    ["testing", "fuzzing", "conformance", "simulator_access", "test_certificates"];

/// Crates that may compile C code, each with the reason.
const C_ALLOWED: [(&str, &str); 6] = [
    (
        "alloca",
        "a shim of criterion's, which porcupine-rs names as a dependency and nothing here calls (sim only)",
    ),
    ("generator", "loom's coroutines, which nothing here turns on"),
    ("iana-time-zone-haiku", "compiled on Haiku only"),
    ("libmimalloc-sys", "memory allocator; requests take less CPU time than with that of glibc"),
    ("ring", "cryptography of TLS: assembler and C that others have looked at for years (ADR 0006)"),
    ("zstd-sys", "blocks of the merge tree; the compressors in Rust reach neither its ratio nor its speed"),
];

/// Crates that need C++ or a build tool that is not installed on every machine.
const FOREIGN_BUILDS: [&str; 9] = [
    "autocxx",
    "bindgen",
    "clang-sys",
    "cmake",
    "cxx",
    "cxx-build",
    "librocksdb-sys",
    "link-cplusplus",
    "prost-build",
];

/// Returns whether a crate is part of the product, and no test or tool.
pub(super) fn is_product(package: Package<'_>) -> bool {
    LAYERS.contains(&package.layer())
}

/// Checks that every dependency between crates of the workspace is allowed by [`may_use`].
pub(super) fn dependencies(sources: &Sources) -> Vec<String> {
    let packages: Vec<Package<'_>> = sources.packages().collect();
    if packages.is_empty() {
        return vec!["no crate found: the check would pass whatever the crates use".into()];
    }
    let mut broken = Vec::new();
    for package in &packages {
        let path = format!("{}/Cargo.toml", package.folder);
        if !is_product(*package) && !TOOLS.contains(&package.layer()) {
            broken.push(format!(
                "{path}: the folder `{}` is not a layer; see xtask/src/tidy/layers.rs",
                package.layer()
            ));
        }
        let Some(manifest) = sources.file(&path) else { continue };
        for (line, section, name) in manifest_dependencies(manifest) {
            let Some(used) = packages.iter().find(|known| known.name == name) else { continue };
            if !may_use(package.folder, used.folder, section == "dev-dependencies") {
                broken.push(format!("{path}:{line}: {} must not use {}", package.folder, used.folder));
            }
        }
    }
    broken
}

/// Returns whether the crate in the folder `user` may depend on the crate in the folder `used`.
fn may_use(user: &str, used: &str, for_tests: bool) -> bool {
    // The tests of a protocol replay transcripts, together with the protocols that `server` would give it.
    if for_tests
        && user.starts_with("protocols/")
        && (used == "tests/transcripts" || PARTNERS.contains(&(user, used)))
    {
        return true;
    }
    let layer = |folder: &str| {
        let top = folder.split('/').next().unwrap_or_default();
        LAYERS.iter().position(|name| *name == top)
    };
    let (Some(user_layer), Some(used_layer)) = (layer(user), layer(used)) else {
        // Tools may use every crate of the product, and other tools in the same folder: one simulator takes its limits
        // from the other simulator. The comparisons use `bench` to start Cassandra, ZooKeeper and etcd.
        let is_related = user.split('/').next() == used.split('/').next() || (user, used) == COMPARISONS;
        return layer(user).is_none() && (layer(used).is_some() || is_related);
    };
    let is_protocol = user.starts_with("protocols/");
    if user_layer == used_layer {
        // Crates of the same layer may use each other. Cargo rejects cycles. Exceptions are the protocols and the two
        // storage crates, which must be independent of each other.
        return if is_protocol { used == PROTOCOL_COMMON } else { !user.starts_with("storage/") };
    }
    // Protocols use the store through `api`. Only the tests of a protocol may use a real node.
    let past_api = used.starts_with("cluster/") || used.starts_with("storage/");
    user_layer < used_layer && (for_tests || !(is_protocol && past_api))
}

/// Returns (line, section, name) of every dependency in a manifest.
fn manifest_dependencies(manifest: &SourceFile) -> Vec<(usize, &str, &str)> {
    let mut section = "";
    let mut found = Vec::new();
    for (at, line) in manifest.text.lines().enumerate() {
        if let Some(name) = line.trim().strip_prefix('[') {
            section = name.trim_end_matches(']');
        } else if section.ends_with("dependencies") {
            let end = line.find(['.', ' ', '=']).unwrap_or(0);
            found.push((at + 1, section, &line[..end]));
        }
    }
    found.retain(|(_, _, name)| !name.is_empty());
    found
}

/// Checks that no two public types of the product have the same name, so that the name alone identifies a type.
pub(super) fn type_names(sources: &Sources) -> Vec<String> {
    let mut defined: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let product = |file: &&SourceFile| sources.package_of(file).is_some_and(is_product);
    for file in sources.rust().filter(product) {
        for (line, code) in file.shipped() {
            if let Some(name) = public_type(code) {
                defined.entry(name).or_default().push(format!("{}:{line}", file.path));
            }
        }
    }
    defined.retain(|name, places| places.len() > 1 && !COMMON_TYPE_NAMES.contains(name));
    defined
        .into_iter()
        .map(|(name, places)| format!("{}: `{name}`, also at {}", places[0], places[1..].join(", ")))
        .collect()
}

/// Returns the name of the public type that a line defines at the outermost level of a module.
fn public_type(code: &str) -> Option<&str> {
    let definition = code.strip_prefix("pub ")?;
    let name =
        ["struct ", "enum ", "trait ", "type "].iter().find_map(|kind| definition.strip_prefix(kind))?;
    name.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next()
}

/// Checks that only tests and other helpers name the [`TEST_HELPERS`].
pub(super) fn test_helpers(sources: &Sources) -> Vec<String> {
    let paths = TEST_HELPERS.map(|module| format!("{module}::"));
    let is_test = |file: &SourceFile| {
        file.shipped().any(|(_, code)| code.trim() == "#[test]")
            || TEST_HELPERS.iter().any(|module| file.path.contains(module))
    };
    let mut broken = Vec::new();
    for file in sources.rust().filter(|file| !is_test(file)) {
        for (line, code) in file.shipped() {
            if paths.iter().any(|path| code.contains(path))
                && sources.package_of(file).is_some_and(is_product)
            {
                broken.push(format!("{}:{line}: uses a helper of tests", file.path));
            }
        }
    }
    broken
}

/// Checks that only `tests/integration` has a test binary. Each test binary links the whole workspace again, which
/// takes seconds.
pub(super) fn test_binaries(sources: &Sources) -> Vec<String> {
    let mut broken = Vec::new();
    for package in sources.packages().filter(|package| package.folder != "tests/integration") {
        let folder = format!("{}/tests/", package.folder);
        for file in sources.rust() {
            let Some(inner) = file.path.strip_prefix(&folder) else { continue };
            if !inner.contains('/') || inner.ends_with("/main.rs") {
                broken
                    .push(format!("{}: belongs in tests/integration or beside the code it tests", file.path));
            }
        }
    }
    broken
}

/// Checks that every package in the lock file can be built with only Rust and a linker. Listed packages may also
/// compile C.
pub(super) fn compilers(sources: &Sources) -> Vec<String> {
    let Some(lock) = sources.file("Cargo.lock") else { return vec!["Cargo.lock: missing".into()] };
    let mut broken = Vec::new();
    for package in lock.text.split("[[package]]").skip(1) {
        let name = package.split('"').nth(1).unwrap_or_default();
        if FOREIGN_BUILDS.contains(&name) {
            broken.push(format!("Cargo.lock: {name} needs more than Rust and a linker"));
        }
        let builds_c = package.lines().any(|line| line.trim().trim_end_matches(',') == "\"cc\"");
        if builds_c && !C_ALLOWED.iter().any(|(allowed, _)| *allowed == name) {
            broken.push(format!("Cargo.lock: {name} compiles C; list it with its reason or do without"));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crates_use_only_lower_layers() {
        assert!(may_use("server", "protocols/cql", false) && !may_use("protocols/cql", "server", true));
        assert!(
            may_use("cluster/node", "storage/wal", false) && !may_use("storage/wal", "cluster/node", true)
        );
        assert!(
            may_use("cluster/node", "cluster/quorum", false) && !may_use("storage/wal", "storage/lsm", false)
        );
        assert!(
            may_use("foundation/tls", "foundation/runtime", false)
                && !may_use("foundation/tls", "api", false)
        );
    }

    #[test]
    fn protocols_know_the_api_and_only_their_tests_a_node() {
        assert!(
            may_use("protocols/cql", "protocols/common", false) && may_use("protocols/cql", "api", false)
        );
        assert!(!may_use("protocols/cql", "protocols/zookeeper", true));
        assert!(
            !may_use("protocols/cql", "cluster/node", false)
                && may_use("protocols/cql", "cluster/node", true)
        );
        assert!(!may_use("protocols/common", "storage/wal", false));
    }

    #[test]
    fn nothing_uses_tools_but_tools_beside_them() {
        assert!(!may_use("server", "bench", true) && !may_use("xtask", "bench", false));
        assert!(
            may_use("tests/simulated-servers", "tests/simulator", false)
                && may_use("bench", "storage/lsm", false)
        );
    }

    #[test]
    fn a_workspace_without_crates_breaks_the_rule() {
        assert_eq!(dependencies(&Sources { root: "/".into(), files: Vec::new() }).len(), 1);
    }

    #[test]
    fn dependencies_are_read_with_their_sections() {
        let text = "[package]\nname = \"x\"\n[dependencies]\napi.workspace = true\nraft = \"1\"\n\n[dev-dependencies]\nnode = { path = \"../node\" }\n";
        let manifest = SourceFile { path: "api/Cargo.toml".into(), text: text.into(), executable: false };
        assert_eq!(
            manifest_dependencies(&manifest),
            [(4, "dependencies", "api"), (5, "dependencies", "raft"), (8, "dev-dependencies", "node")]
        );
    }

    #[test]
    fn public_types_are_found_at_the_outermost_level() {
        assert_eq!(public_type("pub struct Lsn(u64);"), Some("Lsn"));
        assert_eq!(public_type("pub enum Step<T> {"), Some("Step"));
        assert_eq!(public_type("pub(crate) struct Inner;"), None);
        assert_eq!(public_type("    pub type Item = u8;"), None);
    }
}
