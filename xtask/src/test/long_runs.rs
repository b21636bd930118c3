//! Notes the result of each run of a long part, in a file under `target/`.

use std::{fs::OpenOptions, io::Write as _, path::Path, process::Command, time::Duration};

use super::{count::TestCount, size::LongPart, times};
use crate::run;

/// The file with one line for each run. Its columns are the time, the part, the commit, the minutes and the result.
const FILE: &str = "long-runs.tsv";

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

    /// Appends the result to the file.
    pub(crate) fn finish(self, root: &Path, elapsed: Duration, count: TestCount) -> Result<(), String> {
        let time = run::output(Command::new("date").args(["-u", "+%FT%TZ"]))?;
        let minutes = elapsed.as_secs().div_ceil(60);
        let line = format!("{}\t{}\t{}\t{minutes}\t{count}\n", time.trim(), self.part.name, self.commit);
        let file = OpenOptions::new().create(true).append(true).open(crate::target(root).join(FILE));
        file.and_then(|mut file| file.write_all(line.as_bytes())).map_err(|error| format!("{FILE}: {error}"))
    }
}
