//! Checks that each known difference from an original stands under a heading that says why it may stay.

use super::sources::{SourceFile, Sources};

/// The kinds of differences that cannot give a program a wrong answer without an error.
const KINDS: [&str; 4] = ["Refused", "Limits and costs", "Shown differently", "Also allowed by the original"];

/// Heading of the requests that succeed although the original rejects them.
const ACCEPTED: &str = "Accepted only here";
/// The pages that may have the heading [`ACCEPTED`]. This list only shrinks.
const PAGES_WITH_ACCEPTED: [&str; 3] =
    ["docs/postgresql/differences.md", "docs/spanner/compatibility.md", REGRESSION_PAGE];

const REGRESSION_PAGE: &str = "tests/applications/sql-regression/differences.md";

pub(super) fn headings(sources: &Sources) -> Vec<String> {
    let is_page = |file: &&SourceFile| {
        let is_list = ["/compatibility.md", "/protocol.md"].iter().any(|name| file.path.ends_with(name));
        is_whole_page(file) || file.path.starts_with("docs/") && is_list
    };
    sources.files.iter().filter(is_page).flat_map(misplaced_lines).collect()
}

/// Returns whether a page consists only of differences.
fn is_whole_page(file: &SourceFile) -> bool {
    file.path.ends_with("/differences.md")
}

fn misplaced_lines(file: &SourceFile) -> Vec<String> {
    let is_whole_page = is_whole_page(file);
    let kind_mark = if is_whole_page { "## " } else { "### " };
    let is_kind =
        |name| KINDS.contains(&name) || name == ACCEPTED && PAGES_WITH_ACCEPTED.contains(&file.path.as_str());

    let (mut is_in_section, mut has_kind, mut broken) = (is_whole_page, false, Vec::new());
    for (number, line) in (1..).zip(file.text.lines()) {
        if let Some(name) = line.strip_prefix(kind_mark).filter(|_| is_in_section) {
            has_kind = true;
            if !is_kind(name) {
                broken.push(format!("{}:{number}: a difference may stay only under {KINDS:?}", file.path));
            }
        } else if let Some(title) = line.strip_prefix("## ") {
            (is_in_section, has_kind) = (title.to_lowercase().contains("differ"), false);
        } else if is_in_section && !has_kind && line.starts_with("- ") {
            broken.push(format!("{}:{number}: this difference stands under none of {KINDS:?}", file.path));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_needs_one_of_the_headings() {
        let text = "## What works\n- a\n## What differs\n- b\n### Refused\n- c\n### Accepted only here\n- d\n## Limits\n### Other\n- e";
        let lines = |path: &str| {
            let broken =
                misplaced_lines(&SourceFile { path: path.into(), text: text.into(), executable: false });
            Vec::from_iter(broken.iter().filter_map(|line| line.split(':').nth(1)?.parse::<usize>().ok()))
        };
        assert_eq!(lines("docs/s3/compatibility.md"), [4, 7]);
        assert_eq!(lines("docs/spanner/compatibility.md"), [4]);
    }
}
