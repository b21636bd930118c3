//! `cargo xtask tidy`: checks project rules that the compiler does not check.
//!
//! Each rule was added after a violation had cost data or time. A rule is a function that searches the source files and
//! returns the violations that it finds. Statistics are printed at the end and never count as a failure.

mod bindings;
mod differences;
mod documents;
mod forbidden_words;
mod fuzz_targets;
mod import_cycles;
mod layers;
pub(crate) mod old_files;
mod sources;
mod stats;
mod test_costs;

use std::path::Path;

use crate::test::count::TestCount;
use sources::Sources;

/// Name of a rule, and the function that returns its violations in the form `file:line: reason`.
type Rule = (&'static str, fn(&Sources) -> Vec<String>);

const RULES: [Rule; 26] = [
    ("a crate uses only crates in folders further down", layers::dependencies),
    ("modules import each other only in the listed cycles", import_cycles::cycles),
    ("a public type's name is used once in the workspace", layers::type_names),
    ("the product calls no helpers of tests", layers::test_helpers),
    ("one integration-test binary", layers::test_binaries),
    ("only `runtime` uses clock, randomness, files, sockets and threads", forbidden_words::runtime_calls),
    ("only tests, tools and `runtime` have a clippy.toml of their own", forbidden_words::clippy_files),
    ("a session of SQL answers each interruption", forbidden_words::unanswered_interruptions),
    ("each `let` of the core binds one value", bindings::joined_bindings),
    ("no marks of unfinished work", forbidden_words::unfinished),
    ("no path of a machine, no host of a package registry", forbidden_words::machines),
    ("a source file begins with a module comment", documents::module_comments),
    ("links between documents lead to files", documents::links),
    ("source files that documents name exist", documents::named_files),
    ("tests that documents name exist", documents::named_tests),
    ("every protocol has a README, a guide and a compatibility page", documents::protocol_pages),
    ("the pages of a protocol name its operations", documents::protocol_operations),
    ("each known difference says why it may stay", differences::headings),
    ("an index links to every page in `docs`", documents::indexes),
    ("the fuzzer has every fuzz target, and its README too", fuzz_targets::listed),
    ("no C++, and C only from listed crates", layers::compilers),
    ("scripts are executable", documents::scripts),
    ("the files that linters skip for their age exist", old_files::exist),
    ("the recorded times of each size of tests fit its budget", test_costs::budgets),
    ("the page about tests lists every long part", test_costs::long_parts),
    ("the tests reuse the build of the server", test_costs::shared_build),
];

/// Checks every rule in the workspace at `root`, then prints statistics.
pub(crate) fn run(root: &Path) -> TestCount {
    let sources = match Sources::read(root) {
        Ok(sources) => sources,
        Err(error) => {
            eprintln!("tidy: {error}");
            return TestCount::one(false);
        }
    };
    let mut count = TestCount::default();
    for (name, rule) in RULES {
        let broken = rule(&sources);
        println!("{} {name}", if broken.is_empty() { "ok    " } else { "BROKEN" });
        for place in &broken {
            println!("         {place}");
        }
        count += TestCount::one(broken.is_empty());
    }
    stats::print(&sources);
    count
}
