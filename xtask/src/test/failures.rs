//! Summarizes the output of a failed test.
//!
//! A failure is printed in the middle of a long log, of which CI may keep only the end. So `cargo xtask test` repeats a
//! summary before its last line.

/// Number of lines that a summary keeps from the beginning of a panic message, and from its end. The message of a failed
/// server or Python program ends with the reason.
const KEPT_LINES: usize = 3;
/// Maximum length of a line in a summary, in characters.
const LINE_CHARACTERS: usize = 200;
/// Beginnings of the lines that follow a panic message.
const AFTER_MESSAGE: [&str; 5] =
    ["stack backtrace:", "note: run with", "last lines of", "kept for", "failures:"];

/// Returns a few lines of the first panic in libtest's report. Without a report, returns the last lines of the output.
pub(crate) fn summary(output: &str) -> Vec<String> {
    let all: Vec<&str> = output.lines().filter(|line| !line.is_empty()).collect();
    let report = all.iter().copied().skip_while(|line| !line.ends_with(" stdout ----"));
    let panic = report.skip_while(|line| !line.contains(" panicked at "));
    let mut lines: Vec<&str> =
        panic.take_while(|line| !AFTER_MESSAGE.iter().any(|start| line.starts_with(start))).collect();
    if lines.is_empty() {
        lines.extend(&all[all.len().saturating_sub(2 * KEPT_LINES)..]);
    } else if lines.len() > 2 * KEPT_LINES + 1 {
        lines.splice(KEPT_LINES..lines.len() - KEPT_LINES, ["..."]);
    }
    lines.iter().map(|line| line.chars().take(LINE_CHARACTERS).collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_the_beginning_and_the_end_of_a_panic_message() {
        let long = "thread 'server' panicked at expected.rs:1:1:\nfailures:\n\n\
            ---- long stdout ----\nprinted\nthread 'long' panicked at a.rs:1:2:\n1\n2\n3\n4\n\n5\n6\n7\n\
            stack backtrace:\n0: main\n";
        assert_eq!(summary(long), ["thread 'long' panicked at a.rs:1:2:", "1", "2", "...", "5", "6", "7"]);
        let short =
            "---- short stdout ----\nthread 'short' panicked at b.rs:3:4:\nwrong\n\nfailures:\n    short\n";
        assert_eq!(summary(short), ["thread 'short' panicked at b.rs:3:4:", "wrong"]);
        assert_eq!(summary("1\n2\n3\n4\n5\n6\nVIOLATION\n"), ["2", "3", "4", "5", "6", "VIOLATION"]);
    }
}
