//! Summarizes the failed tests in the output of a test program.
//!
//! libtest prints a failure in the middle of a long log, of which CI may keep only the end. So `cargo xtask test` repeats
//! these summaries before its last lines.

/// Number of lines that a summary keeps from the beginning of a panic message, and from its end. The message of a failed
/// server or Python program ends with the reason.
const KEPT_LINES: usize = 3;
/// Maximum length of a line in a summary, in characters.
const LINE_CHARACTERS: usize = 200;

/// Collects the panics in libtest's reports of failed tests.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// Each panic: the line with the test's name and the place in the code, and then the lines of the message.
    panics: Vec<Vec<String>>,
    position: Position,
}

/// The part of the output to which the next line belongs.
#[derive(Debug, Default, PartialEq, Eq)]
enum Position {
    #[default]
    Elsewhere,
    BeforePanic,
    InMessage,
}

impl Failures {
    /// Reads the next line of the output.
    pub(crate) fn read(&mut self, line: &str) {
        let kept = || line.chars().take(LINE_CHARACTERS).collect::<String>();
        let ends_message = ["stack backtrace:", "note: run with", "last lines of", "kept for", "failures:"];
        if line.starts_with("---- ") && line.ends_with(" stdout ----") {
            self.position = Position::BeforePanic;
        } else if self.position == Position::BeforePanic && line.contains(" panicked at ") {
            self.panics.push(vec![kept()]);
            self.position = Position::InMessage;
        } else if self.position == Position::InMessage {
            if ends_message.iter().any(|start| line.starts_with(start)) {
                self.position = Position::Elsewhere;
            } else if let Some(panic) = self.panics.last_mut().filter(|_| !line.is_empty()) {
                panic.push(kept());
            }
        }
    }

    /// Returns a few lines about each failed test.
    pub(crate) fn summaries(self) -> Vec<String> {
        let summary = |mut lines: Vec<String>| {
            if lines.len() > 2 * KEPT_LINES + 1 {
                lines.splice(KEPT_LINES..lines.len() - KEPT_LINES, ["...".to_owned()]);
            }
            lines.join("\n    ")
        };
        self.panics.into_iter().map(summary).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_the_beginning_and_the_end_of_a_panic_message() {
        let output = "thread 'server' panicked at expected.rs:1:1:\nfailures:\n\n\
            ---- long stdout ----\nprinted\nthread 'long' panicked at a.rs:1:2:\n1\n2\n3\n4\n\n5\n6\n7\n\
            stack backtrace:\n0: main\n\
            ---- short stdout ----\nthread 'short' panicked at b.rs:3:4:\nwrong\n\nfailures:\n    long\n";
        let mut failures = Failures::default();
        output.lines().for_each(|line| failures.read(line));
        let expected = [
            "thread 'long' panicked at a.rs:1:2:\n    1\n    2\n    ...\n    5\n    6\n    7",
            "thread 'short' panicked at b.rs:3:4:\n    wrong",
        ];
        assert_eq!(failures.summaries(), expected);
    }
}
