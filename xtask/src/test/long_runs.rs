//! Keeps the table that shows the last run of each long part.

use std::{fs, path::Path, process::Command, time::Duration};

use super::{count::TestCount, size::LongPart, times};
use crate::run;

/// The page with the table. Its columns are the part, its content, and the date, commit, minutes and result of the run.
pub(crate) const PAGE: &str = "docs/testing.md";

/// A run of a long part.
pub(crate) struct LongRun {
    part: LongPart,
    commit: String,
}

impl LongRun {
    /// Notes the commit that is about to be built.
    pub(crate) fn begin(root: &Path, part: LongPart) -> LongRun {
        let git = |args: &[&str]| run::output(Command::new("git").current_dir(root).args(args));
        let changes = git(&["status", "--porcelain", "--", ":!*.md", &format!(":!{}", times::FILE)]);
        let commit = match (git(&["rev-parse", "--short", "HEAD"]), changes) {
            (Ok(id), Ok(changes)) if changes.is_empty() => id.trim().to_owned(),
            (Ok(id), _) => format!("{} with changes", id.trim()),
            (Err(_), _) => "unknown".to_owned(),
        };
        LongRun { part, commit }
    }

    /// Writes the result into the row of the part.
    pub(crate) fn finish(self, root: &Path, elapsed: Duration, count: TestCount) -> Result<(), String> {
        let date = run::output(Command::new("date").args(["-u", "+%F"]))?;
        let cells =
            format!("{} | {} | {} | {count}", date.trim(), self.commit, elapsed.as_secs().div_ceil(60));
        let page = fs::read_to_string(root.join(PAGE)).map_err(|error| format!("{PAGE}: {error}"))?;
        fs::write(root.join(PAGE), with_result(&page, self.part, &cells)?)
            .map_err(|error| format!("{PAGE}: {error}"))
    }
}

/// Returns the row of `part` in `page`.
pub(crate) fn row(page: &str, part: LongPart) -> Result<&str, String> {
    let start = format!("| `{}` | ", part.name);
    page.lines()
        .find(|line| line.starts_with(&start))
        .ok_or_else(|| format!("{PAGE}: no row for `{}`", part.name))
}

fn with_result(page: &str, part: LongPart, cells: &str) -> Result<String, String> {
    let row = row(page, part)?;
    let description: String = row.split_inclusive('|').take(3).collect();
    Ok(page.replacen(row, &format!("{description} {cells} |"), 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::size::{BUGS, MODELS};

    #[test]
    fn only_the_result_of_the_part_changes() {
        let page = "| `release` | a | 1 | 2 |\n| `bugs` | b | never | |\ntext\n";
        let wanted = "| `release` | a | 1 | 2 |\n| `bugs` | b | 3 | 4 |\ntext\n";
        assert_eq!(with_result(page, BUGS, "3 | 4").as_deref(), Ok(wanted));
        assert!(with_result(page, MODELS, "3 | 4").is_err());
    }
}
