//! Decides which tests the changed files can have broken.
//!
//! | change | tests |
//! |---|---|
//! | any package | its unit tests, and those of the packages that use it |
//! | a package that the server uses only through protocols | also the tests of these protocols, and the quick tests of all |
//! | any other package of the server | also all integration tests and simulations |
//! | an integration test, a client program or a document | the tests that contain or name it |
//! | a package for users, or a page whose commands a client program runs | these commands, and the examples |
//! | the console | its tests in a browser |
//! | the settings of the workspace | all |

use std::collections::BTreeSet;

use super::packages::Packages;

/// Files on which every package depends.
const WORKSPACE_FILES: [&str; 3] = ["Cargo.toml", "Cargo.lock", ".cargo/config.toml"];

/// Folder of the modules with integration tests.
pub(crate) const INTEGRATION_TESTS: &str = "tests/integration/tests/it/";

/// Protocols that have clients in a simulator, and the beginning of the names of these simulations.
const SIMULATIONS: [(&str, &str); 6] = [
    ("kafka", "simulator --kafka"),
    ("kafka", "simulator::tests::every_bug_of_kafka"),
    ("zookeeper", "simulated-servers"),
    ("etcd", "simulated-servers"),
    ("s3", "simulated-servers"),
    ("hdfs", "simulated-servers --files"),
];

/// Maximum recorded time of a test over all protocols that runs after a change of one protocol, in seconds.
const SHARED_SECONDS: u64 = 20;

/// A set of tests.
pub(crate) struct Selection {
    packages: Packages,
    /// Beginnings of the names of selected tests.
    prefixes: BTreeSet<String>,
    /// Protocols whose code has changed.
    protocols: BTreeSet<String>,
}

impl Selection {
    pub(crate) fn new(packages: Packages) -> Selection {
        Selection { packages, prefixes: BTreeSet::new(), protocols: BTreeSet::new() }
    }

    /// Selects the tests for a changed file. `readers` are the Rust files that name it.
    pub(crate) fn add(&mut self, file: &str, readers: &[String]) {
        readers.iter().for_each(|reader| self.add_tests_in(reader));
        if WORKSPACE_FILES.contains(&file) {
            self.prefixes.insert(String::new());
        } else if ["README", "deploy/", "docs/production", "docs/security"]
            .iter()
            .any(|start| file.starts_with(start))
        {
            self.prefixes.extend(["it::network::the_commands", "it::example_programs::"].map(str::to_owned));
        } else if file.ends_with(".md") {
            // Only its readers depend on a document.
        } else if file.starts_with("console/") {
            self.prefixes.insert("it::console::".to_owned());
        } else if !file.starts_with("tests/integration/") {
            self.add_users_of(file);
        } else if file.ends_with(".rs") || !readers.iter().any(|reader| reader.starts_with(INTEGRATION_TESTS))
        {
            self.add_tests_in(file);
        }
    }

    /// Selects the module of integration tests that contains `file`, or else all tests of its package.
    fn add_tests_in(&mut self, file: &str) {
        let module = file.strip_prefix(INTEGRATION_TESTS).and_then(|path| path.split(['/', '.']).next());
        if let Some(module) = module.filter(|module| !["main", "harness"].contains(module)) {
            self.prefixes.insert(format!("it::{module}::"));
        } else if let Some(package) = self.packages.owner(file) {
            // The name of a batch of seeds continues with a space.
            self.prefixes.extend(
                package.targets.iter().flat_map(|target| [format!("{target}::"), format!("{target} ")]),
            );
        }
    }

    /// Selects the tests that run the code in `file`.
    fn add_users_of(&mut self, file: &str) {
        let Some(changed) = self.packages.owner(file) else { return };
        let targets = self.packages.users(changed, |_| true).into_iter().flat_map(|user| &user.targets);
        let with_unit_tests = targets.filter(|target| !["it", "simulator"].contains(&target.as_str()));
        self.prefixes.extend(with_unit_tests.map(|target| format!("{target}::")));
        for user in self.packages.users(changed, |package| !package.is_protocol()) {
            match user.name.as_str() {
                "server" => _ = self.prefixes.insert("it::".to_owned()),
                "example-protocol" => _ = self.prefixes.insert("it::example_protocol::".to_owned()),
                "simulator" | "simulated-servers" => _ = self.prefixes.insert(user.name.clone()),
                protocol if user.is_protocol() => {
                    let simulations = SIMULATIONS.iter().filter(|(simulated, _)| *simulated == protocol);
                    self.prefixes.extend(simulations.map(|(_, prefix)| (*prefix).to_owned()));
                    self.protocols.insert(protocol.to_owned());
                }
                _ => {}
            }
        }
    }

    /// Returns whether `test` is selected. `seconds` is its recorded time, if it is slow.
    pub(crate) fn contains(&self, test: &str, seconds: Option<u64>) -> bool {
        if self.has_prefix_of(test) {
            return true;
        }
        let Some(path) = test.strip_prefix("it::").filter(|_| !self.protocols.is_empty()) else {
            return false;
        };
        match path.split("::").find(|module| self.packages.is_protocol(module)) {
            Some(protocol) => self.protocols.contains(protocol),
            None => {
                path.starts_with("example_programs::")
                    || seconds.is_none_or(|seconds| seconds <= SHARED_SECONDS)
            }
        }
    }

    /// Returns the protocol whose probe suffices for the tests of the promises.
    pub(crate) fn only_protocol(&self) -> Option<&String> {
        self.protocols.first().filter(|_| self.protocols.len() == 1 && !self.has_prefix_of("it::promises::"))
    }

    fn has_prefix_of(&self, test: &str) -> bool {
        self.prefixes.iter().any(|prefix| test.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Names of tests. Those that end with `slow` are slow.
    const TESTS: &str = "wal::a sql::a postgresql::a kafka::a server::a simulator::a it::kafka::slow \
                         it::postgresql::a it::authorization::kafka::a it::tls::a it::tls::slow";

    fn selection(file: &str, readers: &[&str]) -> Selection {
        let packages = [
            ("wal", "storage/wal", ""),
            ("sql", "sql/engine", ""),
            ("postgresql", "protocols/postgresql", "sql"),
            ("kafka", "protocols/kafka", ""),
            ("server", "server", "wal postgresql kafka"),
            ("simulator", "tests/simulator", "wal kafka"),
            ("it", "tests/integration", "kafka"),
        ];
        let packages = packages.map(|(name, folder, dependencies)| {
            let dependencies: Vec<_> = dependencies.split(' ').map(|name| json!({"name": name})).collect();
            let manifest = format!("/x/{folder}/Cargo.toml");
            json!({"name": name, "manifest_path": manifest, "targets": [{"name": name}], "dependencies": dependencies})
        });
        let metadata = json!({"workspace_root": "/x", "packages": packages}).to_string();
        let mut selection = Selection::new(Packages::parse(&metadata).expect("valid metadata"));
        selection.add(file, &readers.iter().map(|reader| (*reader).to_owned()).collect::<Vec<_>>());
        selection
    }

    fn selected(file: &str, readers: &[&str]) -> String {
        let selection = selection(file, readers);
        let tests =
            TESTS.split(' ').filter(|test| selection.contains(test, test.ends_with("slow").then_some(99)));
        tests.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_change_in_a_protocol_selects_its_tests_and_the_quick_tests_of_all_protocols() {
        let file = "protocols/kafka/src/lib.rs";
        assert_eq!(
            selected(file, &[]),
            "kafka::a server::a it::kafka::slow it::authorization::kafka::a it::tls::a"
        );
        assert!(selection(file, &[]).contains("simulator --kafka --at-least 1", None));
        assert!(!selection(file, &[]).contains("simulator --at-least 1", None));
        let file = "sql/engine/src/lib.rs";
        assert_eq!(selected(file, &[]), "sql::a postgresql::a server::a it::postgresql::a it::tls::a");
        assert_eq!(selection(file, &[]).only_protocol().map(String::as_str), Some("postgresql"));
    }

    #[test]
    fn a_change_below_the_protocols_selects_all_tests_with_servers() {
        assert_eq!(
            selected("storage/wal/src/lib.rs", &[]),
            TESTS.replace("sql::a postgresql::a kafka::a ", "")
        );
        assert_eq!(selected("Cargo.lock", &[]), TESTS);
    }

    #[test]
    fn other_files_select_the_tests_that_contain_or_name_them() {
        let (tls, of_tls) = ("tests/integration/tests/it/tls.rs", "it::tls::a it::tls::slow");
        assert_eq!(selected(tls, &[]), of_tls);
        assert_eq!(selected("tests/integration/python/tls.py", &[tls]), of_tls);
        assert_eq!(selected("docs/a.md", &["sql/engine/src/tests.rs"]), "sql::a");
        assert_eq!(selected("storage/wal/README.md", &[]), "");
        let integration = &TESTS[TESTS.find("it::").expect("a test")..];
        assert_eq!(selected("tests/integration/python/imported.py", &[]), integration);
        assert_eq!(selected("tests/integration/tests/it/harness/server.rs", &[]), integration);
    }
}
