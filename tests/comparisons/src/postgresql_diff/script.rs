//! Writes a server's answers into a script. `sql/engine/src/tests/scripts.rs` describes the format.

use std::fmt::Write;

use bench::BenchResult;

use super::connection::Connection;

/// Executes the statements of a script, and returns the script with the new answers in place of the old ones.
pub(super) async fn with_answers(script: &str, connection: &mut Connection) -> BenchResult<String> {
    let (mut recorded, mut statement) = (String::new(), Vec::new());
    for line in script.lines() {
        if statement.is_empty() && line.starts_with('>') {
            continue;
        }
        writeln!(recorded, "{line}")?;
        if statement.is_empty() && (line.is_empty() || line.starts_with("--") || line.starts_with('~')) {
            continue;
        }
        statement.push(line);
        if line.ends_with(';') {
            for part in connection.execute(&statement.join("\n")).await?.lines {
                writeln!(recorded, "{}", format!("> {part}").trim_end())?;
            }
            statement.clear();
        }
    }
    Ok(recorded)
}
