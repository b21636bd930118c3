//! Checks that the test commands stay short.

use std::collections::BTreeSet;

use super::sources::Sources;
use crate::{
    run,
    test::{
        size::{LONG_PARTS, Size},
        times::{self, TestTimes},
    },
};

/// Checks the recorded times of each size against its budget.
pub(super) fn budgets(sources: &Sources) -> Vec<String> {
    TestTimes::read(&sources.root).map_or_else(|why| vec![why], |times| exceeded_budgets(&times))
}

fn exceeded_budgets(times: &TestTimes) -> Vec<String> {
    let exceeded = |size: Size| {
        let (seconds, budget_s) = (times.estimate(size).as_secs(), size.budget_s());
        let advice = "shorten tests, or move some to a larger size";
        (seconds > budget_s)
            .then(|| format!("{}: `{}` takes {seconds} s of {budget_s}; {advice}", times::FILE, size.name()))
    };
    Size::all().filter_map(exceeded).collect()
}

/// Checks that the page about tests has a row for each long part.
pub(super) fn long_parts(sources: &Sources) -> Vec<String> {
    let path = "docs/testing.md";
    let page = sources.file(path).map_or("", |file| &file.text);
    let missing = LONG_PARTS.into_iter().filter(|part| !page.contains(&format!("\n| `{}` | ", part.name)));
    missing.map(|part| format!("{path}: no row for `{}`", part.name)).collect()
}

/// Checks that the tests use each crate of the server with the same features. Otherwise they would compile it again.
pub(super) fn shared_build(sources: &Sources) -> Vec<String> {
    let crates = |selection: &[&str]| {
        run::output(
            run::cargo(&sources.root).args(["tree", "--prefix=none", "--format={p}|{f}"]).args(selection),
        )
    };
    match (crates(&["--edges=no-dev"]), crates(&["--workspace"])) {
        (Ok(server), Ok(tests)) => changed_crates(&server, &tests),
        (Err(why), _) | (_, Err(why)) => vec![why],
    }
}

/// Compares two outputs of `cargo tree`.
fn changed_crates(server: &str, tests: &str) -> Vec<String> {
    let [server, tests] = [server, tests].map(|tree| {
        BTreeSet::from_iter(tree.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once('|')))
    });
    let describe = |(name, features): &(&str, &str)| {
        let wanted =
            Vec::from_iter(tests.iter().filter(|(other, _)| other == name).map(|(_, features)| *features));
        format!(
            "foundation/workspace-hack/Cargo.toml: {name} has the features {features:?}, but in tests {wanted:?}"
        )
    };
    server.difference(&tests).map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_waits_and_a_single_slow_test_each_exceed_a_budget() -> Result<(), String> {
        let budget_s = Size::Quick.budget_s();
        for (tests, elapsed_s, cpu_s, exceeded) in [
            (2, budget_s, budget_s, 0),
            (3, budget_s, budget_s, 1),
            (9, budget_s, 0, 1),
            (1, budget_s + 1, 0, 1),
        ] {
            let lines = Vec::from_iter((0..tests).map(|name| format!("quick\t{name}\t{elapsed_s}\t{cpu_s}")));
            assert_eq!(exceeded_budgets(&TestTimes::parse(&lines.join("\n"))?).len(), exceeded, "{lines:?}");
        }
        Ok(())
    }

    #[test]
    fn a_feature_that_only_tests_turn_on_is_named() {
        let changed = changed_crates("a v1|std\nb v1|\nb v1| (*)\n", "a v1|io,std\n\nb v1|\nc v1|\n");
        assert!(
            matches!(&changed[..], [one] if one.ends_with(r#"a v1 has the features "std", but in tests ["io,std"]"#))
        );
    }
}
